//! Tests of `src/risk/watch.rs`.

use rowlock_api_server_app::risk::rules::Signals;
use rowlock_api_server_app::risk::watch::{HOUR, Tracker};
use rowlock_client::seasons::AMEND_COMMAND;
use rowlock_client::types::{
    BookingId, BookingState, Change, ChangeKind, EventId, SeatsReturned, UserId,
};

const EVENT: EventId = EventId(7);

fn change(kind: ChangeKind) -> Change {
    Change {
        revision: 1,
        index: 1,
        time_ms: 1,
        principal: None,
        command: String::new(),
        key: None,
        encoded: None,
        kind,
    }
}

fn hold_and_end(tracker: &Tracker, number: u128, user: UserId, ends: BookingState) {
    let (booking, seats) = (BookingId(number), vec![1, 2]);
    let held =
        ChangeKind::SeatsHeld { event: EVENT, booking, user, seats: seats.clone(), expires_ms: 1 };
    let back = SeatsReturned { event: EVENT, booking, seats, state: ends };
    tracker.observe(&[change(held), change(ChangeKind::SeatsReturned(back))]);
}

#[tokio::test(start_paused = true)]
async fn unpaid_holds_count_for_an_hour() {
    let (tracker, bot, other) = (Tracker::default(), UserId(1), UserId(2));
    tracker.record_address(bot, 99);
    tracker.record_address(other, 99);
    for number in 0..6 {
        hold_and_end(&tracker, number, bot, BookingState::Released);
    }
    hold_and_end(&tracker, 10, other, BookingState::Refunded);
    let seen = tracker.signals(bot, EVENT);
    assert_eq!((seen.unpaid, seen.address_unpaid, seen.address_paid), (6, 6, 1));
    assert_eq!(tracker.signals(bot, EventId(8)).unpaid, 0);
    assert_eq!(tracker.signals(other, EVENT).unpaid, 0);
    tokio::time::advance(HOUR).await;
    assert_eq!(tracker.signals(bot, EVENT), Signals::default());
}

#[tokio::test(start_paused = true)]
async fn amended_renewal_is_not_an_unpaid_hold() {
    let (tracker, user, booking) = (Tracker::default(), UserId(1), BookingId(1));
    let held = ChangeKind::SeatsHeld { event: EVENT, booking, user, seats: vec![1], expires_ms: 1 };
    let state = BookingState::Released;
    let back = SeatsReturned { event: EVENT, booking, seats: vec![1], state };
    let mut amended = change(ChangeKind::SeatsReturned(back));
    AMEND_COMMAND.clone_into(&mut amended.command);

    tracker.observe(&[change(held), amended]);
    assert_eq!(tracker.signals(user, EVENT).unpaid, 0);
}
