//! Tests of `src/broadcasters/seats.rs`.

use std::sync::Arc;

use api_domain::status::EventStatus;
use futures_util::FutureExt as _;
use rowlock_api_server_app::broadcasters::message::{Encoding, Message};
use rowlock_api_server_app::broadcasters::seats::{
    HISTORY_MAX, SeatBroadcaster, State, Viewer, read_interval,
};
use rowlock_client::types::EventId;
use tokio::sync::Semaphore;

use super::snapshot_of;

fn state_after_read(before: Option<&State>, states: &str, read: u64) -> State {
    State::advance(before, snapshot_of(states), read)
}

fn kinds_and_revisions(messages: &[Message]) -> Vec<(&'static str, u64)> {
    messages.iter().map(|message| (message.kind, message.revision)).collect()
}

#[test]
fn reconnecting_viewer_gets_changes_and_new_viewer_gets_full_state() {
    let first = state_after_read(None, "AAA", 3);
    let same = state_after_read(Some(&first), "AAA", 5);
    let second = state_after_read(Some(&same), "ARA", 8);
    let third = state_after_read(Some(&second), "AAA", 9);
    assert_eq!((same.revision, same.read_revision), (3, 5));
    assert_eq!(
        kinds_and_revisions(&third.messages_since_revision(Some(3), Encoding::Letters)),
        [("change", 8), ("change", 9)]
    );
    assert_eq!(
        kinds_and_revisions(&third.messages_since_revision(Some(8), Encoding::Letters)),
        [("change", 9)]
    );
    // This broadcaster has shown nothing at revision 5, but another server may have.
    for seen in [None, Some(5), Some(1), Some(20)] {
        assert_eq!(
            kinds_and_revisions(&third.messages_since_revision(seen, Encoding::Letters)),
            [("state", 9)],
            "{seen:?}"
        );
    }
}

#[test]
fn sale_opening_is_broadcast_without_a_seat_change() {
    let (broadcaster, permits) =
        (Arc::new(SeatBroadcaster::new(EventId(7))), Arc::new(Semaphore::new(3)));
    let subscribe = |seen| {
        SeatBroadcaster::subscribe(
            &broadcaster,
            seen,
            Encoding::Letters,
            Arc::clone(&permits).try_acquire_owned().unwrap(),
        )
    };
    let show = |states: &str, status: EventStatus, read: u64| {
        let mut snapshot = snapshot_of(states);
        snapshot.status = status;
        broadcaster.publish(snapshot, read);
    };
    let received = |viewer: &mut Viewer| {
        let mut received = Vec::new();
        while let Some(Some(message)) = viewer.next().now_or_never() {
            received.push(message);
        }
        kinds_and_revisions(&received)
    };
    let (mut new, mut back) = (subscribe(None), subscribe(Some(3)));
    show("AAA", EventStatus::Upcoming, 3);
    assert_eq!((received(&mut new), received(&mut back)), (vec![("state", 3)], vec![]));
    show("AAA", EventStatus::OnSale, 3);
    for viewer in [&mut new, &mut back, &mut subscribe(Some(3))] {
        assert_eq!(received(viewer), [("change", 3)]);
    }
    show("ARA", EventStatus::OnSale, 5);
    assert_eq!(
        (received(&mut new), received(&mut back)),
        (vec![("change", 5)], vec![("change", 5)])
    );
}

#[test]
fn viewers_get_the_full_state_after_a_change_of_the_plan() {
    let (first, mut larger) = (state_after_read(None, "AA", 3), snapshot_of("AAA"));
    larger.map.0[0] = 1;
    let now = state_after_read(Some(&first), "AR", 4);
    let now = State::advance(Some(&now), larger, 5);
    for messages in [
        now.messages_after_count(1, Encoding::Letters),
        now.messages_since_revision(Some(4), Encoding::Letters),
    ] {
        assert_eq!(kinds_and_revisions(&messages), [("state", 5)]);
    }
}

#[test]
fn old_changes_are_dropped_from_history() {
    let mut now = state_after_read(None, "A", 1);
    for (read, states) in (2..600).zip(["R", "A"].iter().cycle()) {
        now = state_after_read(Some(&now), states, read);
    }
    assert_eq!(now.changes.len(), HISTORY_MAX);
    assert_eq!(
        kinds_and_revisions(&now.messages_since_revision(Some(2), Encoding::Letters)),
        [("state", 599)]
    );
}

#[test]
fn change_that_the_last_read_includes_causes_no_other_read() {
    let broadcaster = SeatBroadcaster::new(EventId(7));
    let must_read = || broadcaster.outdated().now_or_never().is_some();

    // The read is ahead of the feed.
    broadcaster.publish(snapshot_of("RR"), 9);
    broadcaster.mark_changed(8);
    broadcaster.mark_changed(9);
    assert!(!must_read());

    // A change is reported while a read that lacks it is under way.
    broadcaster.mark_changed(11);
    broadcaster.publish(snapshot_of("RR"), 10);
    assert!(must_read());
    broadcaster.publish(snapshot_of("SR"), 11);
    assert!(!must_read());

    // The feed had a gap, so no revision is known.
    broadcaster.mark_dirty();
    assert!(must_read());
    assert!(!must_read());
}

#[test]
fn only_a_large_fleet_reads_a_large_hall_less_often() {
    let interval_ms = |seats, servers| read_interval(seats, servers).as_millis();
    assert_eq!(interval_ms(100_000, 100), 200);
    assert_eq!(interval_ms(20_000, 500), 200);
    assert_eq!(interval_ms(50_000, 500), 500);
    assert_eq!(interval_ms(100_000, 500), 1_000);
    assert_eq!(interval_ms(1_000_000, 500), 1_000);
}
