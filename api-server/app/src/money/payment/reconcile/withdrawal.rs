//! Makes a server that can't use a payment provider leave its shards to servers that can.
//!
//! A server can't tell a fault of its own, such as a revoked key, from an outage of the provider. Each handover costs a
//! scan, so an outage must cause few. The code handles these cases:
//! - Only this server fails: it withdraws, and hands its shards over after a minute.
//! - All servers fail: each withdraws before any hands over, so the shards stay where they are.
//! - Idle servers have not noticed the outage: they get shards, but each server that fails lengthens the time until the
//!   next handover.
//! - The outage ends: the servers notice that at different times, and the first must not get all shards.
//! - A server makes no calls after its handover: its provider forgets the failures in the end, and it gets shards again.

use std::time::Duration;

use tokio::time::Instant;

use crate::app::App;
use crate::app::fleet::standing::Standing;

const INTERVAL: Duration = Duration::from_secs(2);
const WITHDRAW_AFTER: Duration = Duration::from_secs(30);
/// A server hands over when its calls have failed for this long for each server that has withdrawn.
const PATIENCE_PER_SERVER: Duration = Duration::from_secs(60);
const PATIENCE_MAX: Duration = Duration::from_secs(10 * 60);
/// Time in which all busy servers notice the end of an outage. A circuit breaker stays open for up to a minute.
const RECOVERY_SPREAD: Duration = Duration::from_secs(90);

/// Keeps this server's standing for `consumer` up to date, and never returns.
pub(super) async fn watch_providers(app: &App, consumer: &str) {
    let mut last_failing: Option<Instant> = None;
    loop {
        tokio::time::sleep(INTERVAL).await;

        let failing_for = app.provider.failing_for();
        let standing = if failing_for >= WITHDRAW_AFTER {
            last_failing = Some(Instant::now());
            while_failing(failing_for, app.fleet.withdrawn_servers(consumer))
        } else {
            last_failing.map_or(Standing::Usual, |at| after_recovery(at.elapsed()))
        };

        if standing == Standing::Resigning && app.fleet.standing(consumer) != standing {
            tracing::warn!(
                "calls to a payment provider keep failing; offering this server's shards to other reconcilers"
            );
        }
        app.fleet.set_standing(consumer, standing);
    }
}

fn while_failing(failing_for: Duration, withdrawn_servers: u32) -> Standing {
    let patience = (PATIENCE_PER_SERVER * withdrawn_servers.max(1)).min(PATIENCE_MAX);
    if failing_for < patience { Standing::Withdrawn } else { Standing::Resigning }
}

fn after_recovery(elapsed: Duration) -> Standing {
    if elapsed < RECOVERY_SPREAD {
        Standing::Withdrawn
    } else if elapsed < 2 * RECOVERY_SPREAD {
        Standing::Returning
    } else {
        Standing::Usual
    }
}
