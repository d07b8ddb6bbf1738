//! Tests of `src/notify/trigger.rs`.

use rowlock_api_server_app::notify::ticket_change::TicketChange;
use rowlock_api_server_app::notify::trigger::{Batch, Reschedule, Trigger};
use rowlock_client::exchange;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{
    BookingId, BookingState, Change, ChangeKind, EventId, EventState, UserId,
};

fn change(revision: u64, command: &str, kind: ChangeKind) -> Change {
    Change {
        revision,
        index: revision,
        time_ms: 7,
        principal: None,
        command: command.to_owned(),
        key: None,
        encoded: None,
        kind,
    }
}

#[test]
fn duplicate_changes_notify_once_and_an_exchange_is_no_sale() {
    let (booking, event) = (BookingId(5), EventId(9));
    let sold = |user| ChangeKind::SeatsSold {
        event,
        booking,
        user,
        seats: vec![1],
        amount: 1,
        intent: String::new(),
    };
    let areas = vec![(0, 1)];
    let state = BookingState::Confirmed;
    let standing = ChangeKind::PlacesChanged { event, booking, areas, state };
    let batch = Batch::of(&[
        change(1, "confirm-payment", standing),
        change(2, "confirm-payment", sold(UserId(3))),
        change(3, exchange::COMMAND, sold(UserId(4))),
    ]);
    let triggers: Vec<_> = batch.bookings.into_keys().collect();
    let exchanged = Trigger::Changed(TicketChange::Exchanged { index: 3, refund: None });
    assert_eq!(triggers, [(booking, Trigger::Sold), (booking, exchanged)]);
    assert!(batch.reschedules.is_empty());
}

#[test]
fn event_rescheduled_twice_notifies_of_the_last_date() {
    let event = EventId(9);
    let moved = |revision, from_ms, to_ms| {
        let moved = TermsChange::DateMoved { from_ms, to_ms };
        change(revision, "update-event", ChangeKind::Terms { event, change: moved })
    };
    let state = EventState::Published;
    let other = change(3, "update-event", ChangeKind::EventChanged { event, state });
    let batch = Batch::of(&[moved(1, 10_000, 20_000), moved(2, 20_000, 30_000), other.clone()]);
    let last = Reschedule { revision: 2, at_ms: 7, from_ms: 20_000, to_ms: 30_000 };
    assert_eq!(batch.reschedules.into_iter().collect::<Vec<_>>(), [(event, last)]);
    assert!(Batch::of(&[other]).is_empty());
}
