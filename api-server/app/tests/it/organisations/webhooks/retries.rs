//! Tests of `src/organisations/webhooks/retries.rs`.

use std::collections::BTreeSet;
use std::time::Duration;

use rowlock_api_server_app::delivery::webhook_sender::Target;
use rowlock_api_server_app::organisations::webhooks::retries::{
    Backlog, Lagging, PAUSE_MS_MAX, RETENTION_MS_MAX, ROUND_PAUSE_MAX, ROUND_PAUSE_MIN, add_jitter,
    backoff_ms,
};
use rowlock_client::types::{OrganisationId, ShardId};
use rowlock_client::webhooks::{Endpoint, Late};

const NOW_MS: u64 = 10 * RETENTION_MS_MAX;

/// An endpoint of shard 3 that was last tried `ago_ms` ago, and `tries` times in all.
fn lagging(after: u64, ago_ms: u64, tries: u32) -> Lagging {
    let (url, kinds) = ("https://example.org/hook".to_owned(), Vec::new());
    let endpoint = Endpoint { edition: 1, url, kinds, enabled: true, secrets: vec![(1, 0)] };
    let target = Target { organisation: OrganisationId(7), webhook: 8, endpoint };
    let at_ms = NOW_MS - ago_ms;
    let lag = Late { after, until: after + 1, since_ms: at_ms, tried_ms: at_ms, tries };
    Lagging { target, shard: ShardId(3), lag, paused_until_ms: 0 }
}

#[test]
fn feed_is_retained_for_lagging_endpoints_and_the_dispatcher() {
    let endpoints = vec![lagging(60, 0, 0), lagging(50, 0, 0), lagging(40, RETENTION_MS_MAX, 9)];
    let backlog = Backlog { endpoints, now_ms: NOW_MS };
    assert_eq!(backlog.releasable_revision(ShardId(3), 100), 50);
    assert_eq!(
        backlog.releasable_revision(ShardId(3), 30),
        30,
        "undispatched changes may still be missed"
    );
    assert_eq!(backlog.releasable_revision(ShardId(4), 100), 100);
}

#[test]
fn pause_lasts_until_the_next_endpoint_is_due() {
    let rest = |endpoints| Backlog { endpoints, now_ms: NOW_MS }.next_pause();
    let hourly = || lagging(60, 1_000, 7);
    assert_eq!(rest(vec![]), ROUND_PAUSE_MAX);
    assert_eq!(rest(vec![hourly()]), ROUND_PAUSE_MAX);
    let soon = rest(vec![hourly(), lagging(60, 8_000, 1)]).as_secs();
    assert!((12..=17).contains(&soon), "{soon}");
    let asked = Lagging { paused_until_ms: NOW_MS + 25_000, ..lagging(60, 20_000, 1) };
    assert_eq!(rest(vec![asked]), Duration::from_secs(25));
    assert_eq!(rest(vec![hourly(), lagging(60, 26_000, 1)]), ROUND_PAUSE_MIN);
}

#[test]
fn pauses_grow_from_seconds_to_an_hour() {
    let pauses: Vec<u64> = (0..8).map(|tries| backoff_ms(tries) / 1_000).collect();
    assert_eq!(pauses, [5, 20, 80, 320, 1_280, 3_600, 3_600, 3_600]);
    assert_eq!(backoff_ms(u32::MAX), PAUSE_MS_MAX);
    let some: BTreeSet<u64> = (0..100).map(|seed| add_jitter(20_000, seed)).collect();
    assert!(some.len() > 50 && some.iter().all(|it| (20_000..=25_000).contains(it)), "{some:?}");
}
