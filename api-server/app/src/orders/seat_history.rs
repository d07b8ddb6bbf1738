//! The history of a seat, as the bookings of its event store it. The audit trail has every step.

use api_base::problem::Problem;
use api_domain::movements;
use api_domain::moves::RefundKind;
use api_domain::owner::{Owner, StoredOrder};
use api_domain::ticket::last_holder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::doors::TicketVisit;
use rowlock_client::seat_history::SeatEntry;
use rowlock_client::types::{BookingState, EventId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::access::find::optional;
use crate::app::App;
use crate::tickets::people::PersonView;

/// Limit of bookings on a page.
const PAGE_MAX: usize = 100;
const READS_MAX: usize = 16;

/// The outcome of a seat in one booking. `GIVEN_UP`: it was exchanged or dropped, and the booking went on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SeatOutcome {
    Held,
    Sold,
    Expired,
    Released,
    Refunded,
    Moved,
    GivenUp,
}

#[derive(Debug)]
pub struct Entry {
    pub place: SeatEntry,
    pub order: StoredOrder,
    pub buyer: Option<PersonView>,
    /// The last holder of the ticket, if it was sent on.
    pub holder: Option<PersonView>,
    /// The last admission that has ended.
    pub visit: Option<TicketVisit>,
}

impl Entry {
    /// Returns the outcome, and its time if that is stored.
    pub fn outcome(&self) -> (SeatOutcome, Option<u64>) {
        let Self { place, order, .. } = self;
        let ledger = &order.ledger;
        if let Some(refund) =
            movements::refunds(order).find(|it| it.places(ledger).contains(&place.place))
        {
            let outcome = match refund.kind(ledger) {
                RefundKind::Move => SeatOutcome::Moved,
                RefundKind::Exchange => SeatOutcome::GivenUp,
                _ => SeatOutcome::Refunded,
            };
            return (outcome, Some(refund.decided_ms));
        }
        match place.state {
            _ if place.gone => (SeatOutcome::GivenUp, None),
            BookingState::Held | BookingState::Paying | BookingState::Capturing => {
                (SeatOutcome::Held, None)
            }
            BookingState::Confirmed => (SeatOutcome::Sold, None),
            BookingState::Expired => (SeatOutcome::Expired, Some(order.expires_ms)),
            BookingState::Released => (SeatOutcome::Released, None),
            BookingState::RefundDue | BookingState::Refunded => (SeatOutcome::Refunded, None),
        }
    }
}

/// Returns a page of entries in the order of their bookings, and the booking's number to continue after.
pub async fn read(
    app: &App,
    event: EventId,
    seat: u32,
    after: u32,
) -> Result<(Vec<Entry>, Option<u32>), Problem> {
    let (mut places, mut next) = (Vec::new(), Some(after));
    while let Some(after) = next.filter(|_| places.len() < PAGE_MAX) {
        let page = app.inventory.seat_history(event, &[seat], after).await?.value;
        places.extend(page.entries);
        next = page.next;
    }
    let seq = |it: &SeatEntry| it.booking.locator().seq();
    if places.len() > PAGE_MAX {
        next = Some(seq(&places[PAGE_MAX - 1]));
        places.retain(|it| Some(seq(it)) <= next);
    }
    let visits =
        &app.inventory.visits(event, &Vec::from_iter(places.iter().map(|it| it.booking))).await?;
    let reads = stream::iter(places).map(|place| entry(app, place, visits));
    let entries: Vec<_> = reads.buffered(READS_MAX).try_collect().await?;
    Ok((entries.into_iter().flatten().collect(), next))
}

/// Returns `None` if the booking was collected meanwhile.
async fn entry(
    app: &App,
    place: SeatEntry,
    visits: &[TicketVisit],
) -> Result<Option<Entry>, Error> {
    let Some(found) = optional(app.inventory.order(place.booking).await)? else { return Ok(None) };
    let order = found.value;
    let buyer = match (PersonView::of_buyer(&order), Owner::of(&order).customer()) {
        (None, Some(user)) => Some(PersonView::of(app, user).await?),
        (named, _) => named,
    };
    let holder = match last_holder(&order, place.place) {
        user if user == order.user => None,
        user => Some(PersonView::of(app, user).await?),
    };
    let visit = visits.iter().find(|it| (it.booking, it.place) == (order.id, place.place)).cloned();
    Ok(Some(Entry { place, order, buyer, holder, visit }))
}
