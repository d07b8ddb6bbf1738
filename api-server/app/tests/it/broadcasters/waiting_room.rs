//! Tests of `src/broadcasters/waiting_room.rs`.

use std::time::Duration;

use rowlock_api_server_app::broadcasters::waiting_room::{
    CachedPosition, POSITION_TTL_MAX, POSITION_TTL_MIN, READ_INTERVAL_MIN, Snapshot,
    UPDATE_INTERVAL_MAX,
};
use rowlock_client::queue::{QueuePhase, QueuePlace, QueueStanding};
use rowlock_client::types::{EventId, UserId};

fn cached_position(position: u32, revision: u64) -> CachedPosition {
    let place = QueuePlace {
        event: EventId(7),
        user: UserId(1),
        entry: 3,
        standing: QueueStanding::Waiting,
        position,
        ahead: position - 1,
        wait_ms: Some(u64::from(position) * 60),
        admitted_until_ms: 0,
    };
    CachedPosition { place, revision, admitted: None, drawn: false }
}

const fn snapshot(revision: u64, admitted: u64) -> Option<Snapshot> {
    let phase = QueuePhase::Admitting;
    Some(Snapshot { revision, phase, admitted, paused: false, entries: 9_000 })
}

#[test]
fn position_drops_by_the_number_of_admitted_users() {
    let mut last_read = cached_position(5_000, 40);
    let mut at = |latest| last_read.extrapolate(latest).position;
    assert_eq!(at(None), 5_000);
    // A read that is older than the position says nothing of later changes.
    assert_eq!(at(snapshot(39, 900)), 5_000);
    assert_eq!(at(snapshot(41, 1_000)), 5_000);
    assert_eq!(at(snapshot(50, 1_400)), 4_600);
    assert_eq!(at(snapshot(60, 90_000)), 1);
    let place = last_read.extrapolate(snapshot(70, 3_500));
    assert_eq!((place.ahead, place.wait_ms), (2_499, Some(150_000)));
    let paused = snapshot(80, 3_500).map(|latest| Snapshot { paused: true, ..latest });
    assert_eq!(last_read.extrapolate(paused).wait_ms, None);
}

#[test]
fn position_near_the_front_is_reloaded_more_often() {
    assert_eq!(cached_position(1, 1).ttl(), POSITION_TTL_MIN);
    assert_eq!(cached_position(1_000, 1).ttl(), Duration::from_secs(15));
    assert_eq!(cached_position(100_000, 1).ttl(), POSITION_TTL_MAX);
}

#[test]
fn position_near_the_front_is_updated_more_often() {
    let step = |position| {
        let mut last_read = cached_position(position, 1);
        assert_eq!(
            last_read.update_interval(),
            READ_INTERVAL_MIN,
            "there is no snapshot to count from"
        );
        last_read.extrapolate(snapshot(1, 0));
        last_read.update_interval()
    };
    assert_eq!(step(100), READ_INTERVAL_MIN);
    assert_eq!(step(10_000), Duration::from_secs(10));
    assert_eq!(step(100_000), UPDATE_INTERVAL_MAX);
}

#[test]
fn only_phase_or_pause_changes_wake_all_waiters() {
    let [before, after] = [snapshot(1, 100), snapshot(2, 300)].map(Option::unwrap);
    assert!(!after.is_urgent_after(&before));
    assert!(Snapshot { paused: true, ..after }.is_urgent_after(&before));
    assert!(Snapshot { phase: QueuePhase::Closed, ..after }.is_urgent_after(&before));
}
