//! Tests of `src/caches/report_index.rs`.

use rowlock_api_server_app::caches::report_index::{EventSummary, ReportIndex, ShardIndex};
use rowlock_client::types::{EventId, ShardId};

const EVENT: EventId = EventId(7);

/// Tries to store a summary that was read at `revision`, and returns true if the index has one then.
fn stores(index: &mut ShardIndex, revision: u64) -> bool {
    index.store(EventSummary {
        id: EVENT,
        name: String::new(),
        date_ms: 0,
        time_zone: String::new(),
        currency: String::new(),
        created_ms: 0,
        run: None,
        active_hours_ms: None,
        revision,
    });
    index.summary(EVENT).is_some()
}

#[tokio::test(start_paused = true)]
async fn lagging_feed_leaves_nothing_that_is_older_than_the_report() {
    let index = ReportIndex::default();
    index.with(ShardId(0), |it| {
        it.follow_from(5);
        it.numbers.extend([(EVENT, (0, 1)), (EventId(8), (0, 1))]);
        it.mark_listed(5);
        assert!(it.summary(EVENT).is_none() && stores(it, 5) && it.is_listed());
        assert!(it.summary(EventId(8)).is_none(), "a restore has lost this event");
    });
    index.catch_up(ShardId(0), 9).await;
    index.with(ShardId(0), |it| {
        assert!(it.summary(EVENT).is_none() && !it.is_listed());
        assert!(!stores(it, 8) && stores(it, 9));
    });
}
