//! Cancels events, and measures how long the API servers take to refund their buyers.

use std::time::Duration;

use anyhow::Context as _;
use rowlock_client::types::EventId;
use rowlock_client::{CLUSTER, Client, key};
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time without a further refund after which the rest counts as stuck.
const STANDSTILL_MAX: Duration = Duration::from_secs(60);

/// Returns the time from the cancellation until all money is paid back.
pub(super) async fn cancel_and_wait(
    client: &Client,
    events: &[EventId],
) -> anyhow::Result<Duration> {
    let began = Instant::now();
    for &event in events {
        client.cancel_event(event, CLUSTER, key::request_key()).await.context("cancel an event")?;
    }
    let (mut before, mut progressed) = (u64::MAX, began);
    loop {
        let mut left = 0;
        for &event in events {
            let money = client.event_money(event).await.context("read an event's money")?.value;
            left += money.provider.saturating_sub(money.refunded) + money.owed;
        }
        if left == 0 {
            return Ok(began.elapsed());
        } else if left < before {
            (before, progressed) = (left, Instant::now());
        }
        anyhow::ensure!(
            progressed.elapsed() < STANDSTILL_MAX,
            "refunds are owed, but none was paid for a minute"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
