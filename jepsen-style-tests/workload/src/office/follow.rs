//! Changes of the office's events, as the change feed has them.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rowlock_client::types::{Change as Fed, ChangeKind, EventState, SeatsReturned};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::office::{Change, Lifecycle, What};
use rowlock_proto::{BookingId, EventId};

pub(super) const fn life(state: EventState) -> Lifecycle {
    match state {
        EventState::Draft => Lifecycle::Draft,
        EventState::Published => Lifecycle::Published,
        EventState::Paused => Lifecycle::Paused,
        EventState::Ended => Lifecycle::Ended,
        EventState::Cancelled => Lifecycle::Cancelled,
    }
}

/// Picks the changes of events. Many name only a booking, whose hold named its event.
pub(super) fn pick() -> impl Fn(&Fed) -> Vec<(EventId, Change)> + Send + Sync {
    let bookings: Mutex<BTreeMap<BookingId, EventId>> = Mutex::default();
    move |change| {
        let mut bookings = lock(&bookings);
        if let ChangeKind::SeatsHeld { event, booking, .. } = &change.kind {
            bookings.insert(*booking, *event);
        }
        let event_of = |booking: &BookingId| bookings.get(booking).copied();
        let key = change.key.filter(|key| key.0 != 0).map(|key| key.to_string());
        let line = |(event, what): (Option<EventId>, What)| {
            Some((event?, Change { revision: change.revision, key: key.clone(), what }))
        };
        read(&change.kind, event_of).into_iter().filter_map(line).collect()
    }
}

fn back(back: &SeatsReturned) -> (Option<EventId>, What) {
    let (booking, seats) = (back.booking.to_string(), back.seats.clone());
    (Some(back.event), What::Back { booking, seats })
}

#[deny(clippy::wildcard_enum_match_arm, reason = "a new kind of change must be decided here")]
fn read(
    kind: &ChangeKind,
    event_of: impl Fn(&BookingId) -> Option<EventId>,
) -> Vec<(Option<EventId>, What)> {
    let ticket = |id: &BookingId, what: fn(String, u32) -> What, place: &u32| {
        (event_of(id), what(id.to_string(), *place))
    };
    let one = match kind {
        ChangeKind::HoldsExpired(holds) => return holds.iter().map(back).collect(),
        ChangeKind::SeatsReturned(returned) => back(returned),
        ChangeKind::EventChanged { event, state } => (Some(*event), What::Is(life(*state))),
        ChangeKind::SeatsHeld { event, booking, seats, .. } => {
            (Some(*event), What::Held { booking: booking.to_string(), seats: seats.clone() })
        }
        ChangeKind::SeatsSold { event, booking, seats, .. } => {
            (Some(*event), What::Sold { booking: booking.to_string(), seats: seats.clone() })
        }
        ChangeKind::SeatsBlocked { event, seats, reason } => {
            (Some(*event), What::Blocked { seats: seats.clone(), reason: reason.clone() })
        }
        ChangeKind::SeatsUnblocked { event, seats } => {
            (Some(*event), What::Unblocked { seats: seats.clone() })
        }
        ChangeKind::PlacesBlocked { event, area, count, reason } => {
            let (area, count, reason) = (*area, *count, reason.clone());
            (Some(*event), What::PlacesBlocked { area, count, reason })
        }
        ChangeKind::TicketVoided { booking, place, .. } => {
            ticket(booking, |booking, place| What::Void { booking, place }, place)
        }
        ChangeKind::TicketRedeemed { booking, place, .. } => {
            ticket(booking, |booking, place| What::In { booking, place }, place)
        }
        ChangeKind::TicketUnredeemed { booking, place } => {
            ticket(booking, |booking, place| What::Out { booking, place }, place)
        }
        ChangeKind::PlacesChanged { event, .. }
        | ChangeKind::Queue { event, .. }
        | ChangeKind::Waitlist { event, .. }
        | ChangeKind::Terms { event, .. } => (Some(*event), What::Other),
        ChangeKind::PaymentStarted { booking, .. }
        | ChangeKind::IntentAttached { booking, .. }
        | ChangeKind::PaymentFailed { booking, .. }
        | ChangeKind::RefundOwed { booking, .. }
        | ChangeKind::HoldExtended { booking, .. }
        | ChangeKind::PlacesRefunded { booking, .. }
        | ChangeKind::RefundSettled { booking, .. }
        | ChangeKind::TicketTransferred { booking, .. }
        | ChangeKind::ScanConflict { booking, .. }
        | ChangeKind::Money { booking, .. } => (event_of(booking), What::Other),
        ChangeKind::VenuePut { .. }
        | ChangeKind::UserChanged { .. }
        | ChangeKind::SeatMapSealed { .. }
        | ChangeKind::Consumer { .. }
        | ChangeKind::Organisation(_)
        | ChangeKind::Other => return Vec::new(),
        _ => return Vec::new(),
    };
    vec![one]
}
