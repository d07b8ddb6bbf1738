//! Collects all that is stored about a person, for their export.

use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::order::part_given_to;
use api_domain::owner::{Claim, Owner, StoredOrder};
use api_domain::status::BookingRole;
use rowlock_client::accounts::Account;
use rowlock_client::organisations::{MemberRole, Organisation};
use rowlock_client::types::{Booking, Event, UserEntry, UserId};

use super::api_keys::{Key, KeyRing};
use crate::access::{Permission, find, purchases};
use crate::app::App;
use crate::auth::identities::{self, Identity};
use crate::auth::orders;
use crate::identity::caller::Caller;
use crate::layout::Layout;
use crate::orders::personal_data::unpaid_orders_of_account;
use crate::seasons::records::subscription;
use crate::tickets::friends;

/// Limit of a user's own bookings in an export, and of those with their address.
const BOOKINGS_MAX: usize = 5_000;

#[derive(Debug, Default)]
pub struct PersonalData {
    /// `None` for guests, and for users of an external identity provider.
    pub user: Option<UserEntry>,
    /// `None` for guests.
    pub account: Option<Account>,
    pub api_keys: Vec<Key>,
    pub identities: Vec<Identity>,
    pub memberships: Vec<(MemberRole, Organisation)>,
    pub bookings: Vec<ExportedBooking>,
    /// True if older bookings are left out.
    pub incomplete: bool,
}

#[derive(Debug)]
pub struct ExportedBooking {
    pub booking: Booking,
    pub role: BookingRole,
    pub event: Arc<Event>,
    pub layout: Arc<Layout>,
    pub subscriber_reference: Option<String>,
}

impl PersonalData {
    /// Collects the data of the caller's account, or only of the purchase whose secret link they have.
    pub async fn collect(app: &App, caller: &Caller) -> Result<Self, Problem> {
        let mut data = Self::default();
        if let Some(id) = caller.order {
            let purchase = purchases::read(app, id).await?;
            let actor = purchases::actor(app, caller, &purchase, (Permission::Sell, false)).await?;
            if purchase.is_link_outdated(&actor) {
                return Err(orders::link_replaced());
            }

            for order in purchase.buyers_bookings().collect::<Vec<_>>() {
                data.add_booking(app, order.booking.clone(), BookingRole::Buyer).await?;
            }
            return Ok(data);
        }
        let user = caller.user;
        let account = app.inventory.account(user).await?;
        data.user = find::optional(app.inventory.user(user).await)?.map(|found| found.value);
        data.api_keys = KeyRing::of_account(user, &account).list(app).await?;
        data.identities = identities::list(app, user).await?;
        data.account = Some(account.value);
        let organisations = find::organisations_of(app, user).await?.into_iter();
        data.memberships = organisations.filter_map(|it| Some((it.role_of(user)?, it))).collect();
        Box::pin(data.add_bookings(app, user)).await?;
        Ok(data)
    }

    async fn add_bookings(&mut self, app: &App, user: UserId) -> Result<(), Problem> {
        let is_not_sold_by_user =
            |order: &StoredOrder| Owner::of(order).claim_of(user) != Claim::WhileSeller;
        let own = orders::listed_bookings(app, user, BOOKINGS_MAX, is_not_sold_by_user).await?;
        let email = orders::verified_email(app, user).await?.value;
        let (by_address, friends) = match &email {
            Some(email) => (
                orders::all_bookings_of_address(app, email, BOOKINGS_MAX).await?,
                friends::with_address(app, email).await?,
            ),
            None => (Vec::new(), Vec::new()),
        };
        self.incomplete = own.len().max(by_address.len()) >= BOOKINGS_MAX;
        for (_, StoredOrder { booking, .. }) in &own {
            if booking.user == user {
                self.add_booking(app, booking.clone(), BookingRole::Buyer).await?;
            } else if let Some(part) = part_given_to(booking, user) {
                self.add_booking(app, part, BookingRole::Holder).await?;
            }
        }
        for (_, StoredOrder { booking, .. }) in by_address {
            if booking.user != user || own.iter().all(|(_, it)| it.id != booking.id) {
                self.add_booking(app, booking, BookingRole::Buyer).await?;
            }
        }
        for order in Box::pin(unpaid_orders_of_account(app, user, email.as_deref())).await? {
            if self.bookings.iter().all(|known| known.booking.id != order.id) {
                self.add_booking(app, order.booking, BookingRole::Buyer).await?;
            }
        }
        for friend in friends {
            for (_, order) in orders::listed_bookings(app, friend, BOOKINGS_MAX, |_| true).await? {
                if let Some(part) = part_given_to(&order, friend) {
                    self.add_booking(app, part, BookingRole::Holder).await?;
                }
            }
        }
        Ok(())
    }

    async fn add_booking(
        &mut self,
        app: &App,
        booking: Booking,
        role: BookingRole,
    ) -> Result<(), Problem> {
        let event = app.cached_event(booking.event).await?;
        let layout = app.layout_of(&event).await?;
        let subscriber_reference = if matches!(role, BookingRole::Buyer) {
            Box::pin(subscription::reference_of(app, &booking)).await?
        } else {
            None
        };
        self.bookings.push(ExportedBooking { booking, role, event, layout, subscriber_reference });
        Ok(())
    }
}
