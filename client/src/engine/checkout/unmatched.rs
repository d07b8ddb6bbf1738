//! Writes an own shop's entries in the list of money that no booking takes, which operators and reports read.
//!
//! The code handles these failures:
//! - Two processes write at once: an entry is written only if its place in the list is still as it was read.
//! - A shop's ids have spaces: they are replaced, since an unreadable entry would block the list for everybody.
//! - The upgrade is not finalised: programs of 0.3.0 can't read such entries, so none is written.

use std::time::{SystemTime, UNIX_EPOCH};

use rowlock_proto::Slot;
use rowlock_proto::lost_sales::{LostSale, page_name};
use rowlock_proto::version::ClusterVersion;

use crate::engine::error::{Error, Raw};
use crate::engine::order::Order;
use crate::transport::client::Client;

/// Returns an open entry about a payment of `order`. `intent` has the form in which the cluster stores payments.
pub(super) fn entry(order: &Order, intent: &str, amount: u64, currency: &str) -> LostSale {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX);

    let intent = intent.replace(|it: char| it.is_whitespace() || it.is_control(), "_");
    let is_code = currency.len() == 3 && currency.bytes().all(|it| it.is_ascii_alphabetic());
    let currency = if is_code { currency } else { order.currency.as_str() };
    LostSale::open(&intent, order.id, amount, currency, now_ms)
}

/// Stores the entry that `change` returns for the one that `is_same` finds, if there is any. Returns false if the
/// upgrade is not finalised.
pub(super) async fn update(
    order: &Order,
    is_same: impl Fn(&LostSale) -> bool + Sync,
    change: impl Fn(Option<&LostSale>) -> Option<LostSale> + Sync,
) -> Result<bool, Error> {
    let engine = &order.scope.engine;
    engine.read(|| Box::pin(try_update(&engine.client, &is_same, &change))).await
}

async fn try_update(
    client: &Client,
    is_same: &(dyn Fn(&LostSale) -> bool + Sync),
    change: &(dyn Fn(Option<&LostSale>) -> Option<LostSale> + Sync),
) -> Raw<bool> {
    let shard = client.shard_of(Slot::of(&page_name(0)));
    if client.cluster_version(shard).await? < ClusterVersion::V5 {
        return Ok(false);
    }

    loop {
        let all = client.lost_sales(0).await?;
        let known = all.iter().find(|it| is_same(it));
        let Some(mut new) = change(known) else { return Ok(true) };

        if known.is_none() {
            new.number = all.last().map_or(0, |last| last.number + 1);
        }
        if client.put_lost_sale(known, &new).await? {
            return Ok(true);
        }
    }
}
