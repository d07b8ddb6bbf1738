//! Tests of `src/indexer/pending.rs`.

use rowlock_api_server_app::indexer::pending::Pending;
use rowlock_client::types::EventId;

const ONE: EventId = EventId(1);
const TWO: EventId = EventId(2);

#[test]
fn position_stays_before_the_oldest_unwritten_change() {
    let mut pending = Pending::new(true);
    assert_eq!(pending.indexed_revision(9), 9);
    pending.mark_changed(TWO, 10);
    pending.mark_changed(ONE, 11);
    pending.mark_changed(TWO, 12);
    assert_eq!(pending.indexed_revision(12), 9);
    // The event with the oldest change comes first, unless another is stale.
    assert_eq!(pending.next_batch(1), [TWO]);
    pending.mark_stale(ONE);
    assert_eq!(pending.next_batch(5), [ONE, TWO]);
    pending.mark_written(TWO);
    assert_eq!(pending.indexed_revision(12), 10);
    pending.mark_written(ONE);
    assert_eq!((pending.indexed_revision(13), pending.next_batch(5)), (13, vec![]));
}

#[test]
fn event_stays_edited_until_a_read_succeeds() {
    let mut pending = Pending::new(false);
    pending.mark_edited(ONE);
    // The read failed.
    pending.mark_stale(ONE);
    assert_eq!((pending.next_batch(5), pending.is_edited(ONE)), (vec![ONE], true));
    pending.mark_written(ONE);
    assert!(!pending.is_edited(ONE));
}

#[test]
fn in_memory_index_tracks_no_unwritten_changes() {
    let mut pending = Pending::new(false);
    pending.mark_changed(ONE, 3);
    assert_eq!((pending.indexed_revision(3), pending.next_batch(5)), (3, vec![]));
}

#[test]
fn large_fleet_reads_counts_no_more_often_than_twenty_servers() {
    for (servers, reads_of_each) in [(1, 100), (20, 100), (40, 50), (500, 4)] {
        let mut pending = Pending::new(false);
        pending.mark_stale(ONE);
        let reads: usize = (0..100).map(|_| pending.next_refresh(servers, 5).len()).sum();
        assert_eq!(reads, reads_of_each, "{servers} servers");
    }
}

#[test]
fn edited_event_is_read_at_the_next_refresh_in_any_fleet() {
    let mut pending = Pending::new(false);
    pending.mark_stale(ONE);
    pending.mark_edited(TWO);
    assert_eq!(pending.next_refresh(500, 5), [TWO]);
}
