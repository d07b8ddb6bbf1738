//! A caller's access to an order that is open to both its owner and the event's staff.

use api_base::problem::Problem;
use api_domain::order::part_given_to;
use api_domain::owner::{Owner, StoredOrder};
use rowlock_client::Answered;
use rowlock_client::types::Booking;

use super::{Permission, find, is_allowed_for_event, owns};
use crate::app::App;
use crate::identity::caller::Caller;

/// An order that the caller owns, or for whose event they have a permission.
#[derive(Debug)]
pub struct OrderAccess {
    pub order: Answered<StoredOrder>,
    /// An error only for the owner, who is served even if the permission can't be read.
    is_staff: Result<bool, Problem>,
}

impl OrderAccess {
    pub async fn find(
        app: &App,
        id: &str,
        caller: &Caller,
        permission: Permission,
    ) -> Result<Self, Problem> {
        let order = find::order(app, id).await?;
        let is_owner = owns(app, caller, &order.value).await?;
        match is_allowed_for_event(app, caller, permission, order.value.event).await {
            Ok(false) if !is_owner => Err(Problem::booking_not_found()),
            Err(problem) if !is_owner => Err(problem),
            is_staff => Ok(Self { order, is_staff }),
        }
    }

    /// Returns the order, and whether the caller has the permission. One that could not be read counts as missing, unless
    /// the request needs it.
    pub(crate) fn resolve(
        self,
        needs_staff: bool,
    ) -> Result<(Answered<StoredOrder>, bool), Problem> {
        let is_staff = if needs_staff { self.is_staff? } else { self.is_staff.unwrap_or(false) };
        Ok((self.order, is_staff))
    }
}

/// As much of an order as the caller may see.
#[derive(Debug)]
pub struct VisibleOrder {
    pub booking: Answered<Booking>,
    /// If false, `booking` has only the tickets that the caller was given.
    pub is_whole: bool,
    pub is_desk_sale: bool,
}

impl VisibleOrder {
    pub async fn of(
        app: &App,
        found: Answered<StoredOrder>,
        caller: &Caller,
    ) -> Result<Self, Problem> {
        let Answered { value: order, at } = found;
        let is_desk_sale = Owner::of(&order).is_organiser();
        let is_whole = owns(app, caller, &order).await?
            || is_allowed_for_event(app, caller, Permission::Sell, order.event).await?;
        let part = if is_whole { Some(order.booking) } else { part_given_to(&order, caller.user) };
        let value = part.ok_or_else(Problem::booking_not_found)?;
        Ok(Self { booking: Answered { value, at }, is_whole, is_desk_sale })
    }
}
