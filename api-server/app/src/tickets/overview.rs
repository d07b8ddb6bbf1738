//! A visitor's tickets: their account's orders, tickets that were sent to it, and their guest orders.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::ticket_days::{DaysByType, TicketDays};
use api_base::time;
use api_domain::card;
use api_domain::now::Now;
use api_domain::owner::{Owner, StoredOrder};
use api_domain::status::BookingStatus;
use api_domain::ticket::Ticket;
use rowlock_client::types::{BookingId, Event, TicketId, UserId};
use rowlock_client::{Answered, Error};

use super::moved::{NewDate, new_dates};
use crate::app::App;
use crate::auth::orders;
use crate::identity::caller::Caller;

/// Orders of an account on one page.
const PAGE_BOOKINGS: u32 = 20;

#[derive(Default)]
#[expect(missing_debug_implementations, reason = "secret links must not be printed")]
pub struct Overview {
    pub orders: Vec<Listed>,
    pub has_more: bool,
    /// The account's bookings on the page before. A season ticket that has one of them is shown there.
    pub shown_before: Vec<BookingId>,
    /// True if some orders are known only by the visitor's own tokens.
    pub has_guest_orders: bool,
}

/// The way in which the visitor has an order.
#[expect(missing_debug_implementations, reason = "secret links must not be printed")]
pub enum Relation {
    Buyer,
    /// This user sees only the tickets that were sent to them.
    Holder(UserId),
    /// A guest order with the account's address, which this token opens.
    Link(String),
}

#[expect(missing_debug_implementations, reason = "secret links must not be printed")]
pub struct Listed {
    pub id: BookingId,
    pub relation: Relation,
    pub status: BookingStatus,
    pub event: Arc<Event>,
    pub first_ticket: TicketId,
    pub ticket_count: usize,
    pub days: TicketDays,
    pub new_dates: Vec<NewDate>,
    pub now: Now,
    /// The order, if it is a date of the visitor's season ticket.
    pub season_date: Option<Box<StoredOrder>>,
}

impl Overview {
    /// Reads a page, counted from 1. Each has its share of the guest orders with the account's address, and the first
    /// also those of `tokens`.
    pub async fn read(
        app: &App,
        account: Option<&Caller>,
        tokens: &[String],
        page: u32,
    ) -> Result<Self, Problem> {
        let mut overview = Self::default();
        if let Some(caller) = account {
            let skip = (page - 1) * PAGE_BOOKINGS;
            let found =
                app.inventory.user_list(caller.user, None, skip, PAGE_BOOKINGS).await?.value;
            overview.has_more = found.more;
            if let Some(skip) = skip.checked_sub(PAGE_BOOKINGS) {
                let before =
                    app.inventory.user_list(caller.user, None, skip, PAGE_BOOKINGS).await?;
                overview.shown_before = before.value.items.iter().map(|it| it.booking).collect();
            }
            for it in &found.items {
                let relation =
                    if it.buyer { Relation::Buyer } else { Relation::Holder(caller.user) };
                overview.add(app, it.booking, relation).await?;
            }

            let limit = page as usize * PAGE_BOOKINGS as usize;
            let guest =
                orders::guest_bookings_of_account(app, caller, None, limit, true).await?.value;
            overview.has_more |= guest.next.is_some();
            for (listing, token) in guest.bookings.into_iter().skip(skip as usize) {
                // An order of the account may name its address too.
                let is_own = |it: &Listed| matches!(it.relation, Relation::Buyer);
                if !overview.orders.iter().any(|it| it.id == listing.booking && is_own(it)) {
                    overview.add(app, listing.booking, Relation::Link(token)).await?;
                }
            }
        }
        let known = overview.orders.len();
        for token in tokens.iter().filter(|_| page == 1) {
            let access = orders::authenticate(app, token).await?;
            if let Some(id) = access.and_then(|access| access.caller.order)
                && overview.orders.iter().all(|listed| listed.id != id)
            {
                overview.add(app, id, Relation::Buyer).await?;
            }
        }
        // The browser has not seen the links of the orders that these were moved to.
        let moved = overview.orders.iter_mut().skip(known).flat_map(|it| &mut it.new_dates);
        let moved: Vec<_> = moved.map(|it| (it.order, it.relation.take())).collect();
        for (id, relation) in moved {
            if let Some(Relation::Link(token)) = relation
                && overview.orders.iter().all(|listed| listed.id != id)
                && orders::authenticate(app, &token).await?.is_some()
            {
                overview.add(app, id, Relation::Link(token)).await?;
            }
        }
        overview.has_guest_orders = overview.orders.len() > known;
        Ok(overview)
    }

    /// Adds an order, unless it ended unpaid or has nothing to show.
    async fn add(&mut self, app: &App, id: BookingId, relation: Relation) -> Result<(), Problem> {
        let Answered { value: booking, at } = match app.inventory.order(id).await {
            Err(Error::Refused(_)) => return Ok(()),
            found => found?,
        };
        let mut tickets: Vec<_> = Ticket::as_stored(&booking).collect();
        if let Relation::Holder(user) = relation {
            tickets.retain(|ticket| ticket.holder() == user);
        }
        let status = BookingStatus::of(booking.state);
        if let Some(first_ticket) = tickets.first().map(Ticket::id)
            && !matches!(status, BookingStatus::Cancelled | BookingStatus::Expired)
        {
            let event = app.cached_event(booking.event).await?;
            let ticket_count = tickets.len();
            let days = DaysByType::read(&app.inventory, &booking).await?.of(tickets);
            let new_dates = match relation {
                Relation::Holder(_) => Vec::new(),
                Relation::Buyer | Relation::Link(_) => {
                    new_dates(app, (&booking, &booking.ledger, Owner::of(&booking)), true).await?
                }
            };
            let is_subscribers =
                !matches!(relation, Relation::Holder(_)) && card::is_of_subscriber(&booking);
            self.orders.push(Listed {
                id,
                relation,
                status,
                event,
                first_ticket,
                ticket_count,
                days,
                new_dates,
                now: time::now(at),
                season_date: is_subscribers.then(|| Box::new(booking.clone())),
            });
        }
        Ok(())
    }
}
