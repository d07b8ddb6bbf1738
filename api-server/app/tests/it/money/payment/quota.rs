//! Tests of the division of the provider's quota, which `src/money/payment/quota.rs` takes from `src/app/payment_quota.rs`.

use std::time::Duration;

use rowlock_api_server_app::app::duties::{Duties, Duty};
use rowlock_api_server_app::app::payment_quota::{Lane, PaymentQuota, Situation};
use rowlock_client::types::ShardId;
use tokio::time::Instant;

const SHARDS: u32 = 3;

/// Returns the duties of a server that holds the leases of these shards.
fn holding(held: &[u32]) -> Duties {
    let duties = Duties::default();
    for shard in (0..SHARDS).filter(|shard| !held.contains(shard)) {
        duties.set(ShardId(shard), Duty::Off);
    }
    duties
}

fn situation(servers: u32, reconciled_shards: &Duties) -> Situation<'_> {
    Situation {
        servers,
        shards: SHARDS,
        reconciled_shards,
        is_restore_pending: false,
        is_rate_limited: false,
    }
}

/// Returns the turns a second of all servers together. The first ones hold one lease each.
fn fleet_rate(quota: &PaymentQuota, servers: u32, like: &Situation<'_>, now: Instant) -> f64 {
    let of_server = |server: u32| {
        let held = Vec::from_iter((0..SHARDS).filter(|shard| shard % servers == server));
        let duties = holding(&held);
        let own = Situation { servers, reconciled_shards: &duties, ..*like };

        let restores = server == 0 && own.is_restore_pending;
        let restore = if restores { quota.rate(Lane::Restore, &own, now) } else { 0.0 };
        quota.rate(Lane::Reconciler, &own, now) + quota.rate(Lane::Webhooks, &own, now) + restore
    };
    (0..servers).map(of_server).sum()
}

#[track_caller]
fn assert_near(actual: f64, expected: f64) {
    assert!((actual - expected).abs() < 0.1, "{actual} instead of {expected}");
}

#[test]
fn background_work_of_any_fleet_takes_what_payments_leave_and_at_least_a_fifth() {
    let (duties, now) = (Duties::default(), Instant::now());
    for (payments, left) in [(0, 25.0), (10, 15.0), (100, 5.0)] {
        let quota = PaymentQuota::default();
        (0..payments).for_each(|_| quota.note_payment(ShardId(1), now));

        let usual = situation(1, &duties);
        let restoring = Situation { is_restore_pending: true, ..usual };
        for servers in [1, 4, 500] {
            assert_near(fleet_rate(&quota, servers, &usual, now), left);
            assert_near(fleet_rate(&quota, servers, &restoring, now), left);
        }
        assert_near(fleet_rate(&quota, 4, &usual, now + Duration::from_secs(1)), 25.0);
    }
}

#[test]
fn rate_limit_lowers_background_work_to_its_minimum() {
    let (quota, duties) = (PaymentQuota::default(), Duties::default());
    let limited = Situation { is_rate_limited: true, ..situation(1, &duties) };
    assert_near(fleet_rate(&quota, 4, &limited, Instant::now()), 5.0);
}

#[test]
fn shard_of_a_cancelled_date_gets_most_of_the_quota_among_500_servers() {
    let (quota, now) = (PaymentQuota::default(), Instant::now());
    let rate_of =
        |shard, now| quota.rate(Lane::Reconciler, &situation(500, &holding(&[shard])), now);
    assert_near(rate_of(0, now), 6.7);

    (0..50_000).for_each(|_| quota.note_refund(ShardId(0), now));
    assert_near(rate_of(0, now), 17.3);
    assert_near(rate_of(1, now), 1.3);

    assert_near(rate_of(1, now + Duration::from_secs(600)), 6.7);
}

#[test]
fn servers_that_reconcile_without_leases_divide_the_quota() {
    let duties = Duties::default();
    (0..SHARDS).for_each(|shard| duties.set(ShardId(shard), Duty::Shared));
    let rate =
        PaymentQuota::default().rate(Lane::Reconciler, &situation(4, &duties), Instant::now());
    assert_near(rate, 5.0);
}
