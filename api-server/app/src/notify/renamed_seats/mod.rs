//! Emails the holders of seats that a change of the plan has renamed.
//!
//! The feed does not name the old map, so an attribute of the event does. It is advanced after the last email: a server
//! that takes over sends the same emails again, with the same Message-IDs. A change of several dates is announced by
//! `hall` instead.

pub(crate) mod hall;

use std::collections::BTreeSet;

use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use api_domain::ticket::Ticket;
use futures_util::FutureExt as _;
use rowlock_client::key::request_key;
use rowlock_client::plan_changes::renamed_seats;
use rowlock_client::types::{BookingId, Event, EventId, UserId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::ANNOUNCED_MAP;
use tokio::time::Instant;

use super::notice::read_order;
use super::notifier::run_in_turn;
use super::ticket_change::TicketChange;
use super::trigger::Trigger;
use super::{NOBODY, Notifier, PAGE_BOOKINGS, Transport, none_if_missing};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::app::App;

impl Notifier {
    pub(super) async fn notify_renamed(&self, id: EventId, revision: u64) -> Result<(), Error> {
        let (Transport::Email, app) = (&self.transport, &self.app) else { return Ok(()) };
        let Some(event) = none_if_missing(app.inventory.event(id).await)? else { return Ok(()) };
        let Some(seats) = unannounced_seats(app, &event).await? else { return Ok(()) };

        self.notify_holders(&event, &seats, revision).await?;
        set_announced(app, &event).await
    }

    async fn notify_holders(
        &self,
        event: &Event,
        seats: &BTreeSet<u32>,
        revision: u64,
    ) -> Result<(), Error> {
        let mut next = (!seats.is_empty()).then_some(0);
        while let Some(after) = next {
            let began = Instant::now();
            let orders;
            (orders, next) = read_orders(&self.app, event.id, after, PAGE_BOOKINGS).await?;

            let mut tasks = Vec::new();
            for order in orders {
                if !holders_of(&order, seats).is_empty() {
                    tasks.push(self.notify_order_of_names(order.id, seats, revision).boxed());
                }
            }
            self.run_until_stop(tasks).await?;
            self.pause_if_overloaded(began).await;
        }
        Ok(())
    }

    /// Reads the order again, since its codes may have changed while it waited for its turn.
    async fn notify_order_of_names(
        &self,
        id: BookingId,
        seats: &BTreeSet<u32>,
        revision: u64,
    ) -> Result<(), Error> {
        let _lock = self.locks.lock(id).await;
        let Some((order, event)) = read_order(&self.app, id).await? else { return Ok(()) };

        let mut tasks = Vec::new();
        for holder in holders_of(&order, seats) {
            let trigger = Trigger::Changed(TicketChange::Renamed { revision, holder });
            tasks.push(self.notify_recipients(&order, &event, trigger, NOBODY).boxed());
        }
        run_in_turn(tasks).await
    }
}

/// Returns the seats that were renamed since the last announcement; `None` if the event's map is the announced one.
async fn unannounced_seats(app: &App, event: &Event) -> Result<Option<BTreeSet<u32>>, Error> {
    // An error would hold up all later mailings of the shard.
    let announced = app.fresh_attributes(event.id).await?.get_or_log(ANNOUNCED_MAP);
    let Some(announced) = announced.filter(|it| *it != event.spec.map) else { return Ok(None) };

    let Some(before) = optional(app.layout(event.id.slot(), announced).await)? else {
        tracing::warn!(event = %event.id, "renamed seats are not announced: the earlier map is gone");
        return Ok(Some(BTreeSet::new()));
    };
    Ok(Some(renamed_seats(&before.map, &app.layout_of(event).await?.map)))
}

async fn set_announced(app: &App, event: &Event) -> Result<(), Error> {
    let patch = Patch::default().set(ANNOUNCED_MAP, event.spec.map);
    optional(app.set_attributes(event.id, patch, CLUSTER, request_key()).await).map(drop)
}

/// Returns the users who have a valid ticket of the order for one of these seats.
fn holders_of(order: &StoredOrder, seats: &BTreeSet<u32>) -> BTreeSet<UserId> {
    let renamed = Ticket::as_stored(order).filter(|ticket| {
        !ticket.is_void()
            && matches!(ticket.place.kind, PlaceKind::Seat(seat) if seats.contains(&seat))
    });
    renamed.map(|ticket| ticket.holder()).collect()
}
