//! Lists the money that a customer lacks because a refund from the provider's dashboard failed after it was deducted.
//!
//! The order's own refund is settled by then, perhaps under the id of a smaller refund that was paid, so it can't be owed
//! again. A person settles it from the list of money that no booking takes.
//!
//! The code handles these failures:
//! - The failure is reported twice, or to two processes: a payment has one entry, which only ever grows. So a shop that
//!   reports ever new failures can't fill the list either.
//! - The upgrade is not finalised: programs of 0.3.0 can't read such an entry, so the failure is logged.

use std::time::{SystemTime, UNIX_EPOCH};

use rowlock_proto::Slot;
use rowlock_proto::lost_sales::{LostSale, LostSaleState, MoneyKind, page_name};
use rowlock_proto::version::ClusterVersion;

use super::refunds_elsewhere;
use crate::engine::error::Error;
use crate::engine::order::Order;
use crate::engine::provider::{PaymentDetails, RefundStatus};
use crate::model::error::Error as CallError;
use crate::transport::client::Client;

const NOTE: &str =
    "an own shop had deducted it from a refund; have it pay the buyer, unless it has done so";

/// Lists what the orders of a payment have deducted, and the customer has not got.
pub(super) async fn list(payment: &PaymentDetails, order: &Order) -> Result<(), Error> {
    let mut elsewhere = payment.refunds.iter().filter(|refund| refund.key.is_none());
    let Some(failed) = elsewhere.find(|refund| refund.status == RefundStatus::Failed) else {
        return Ok(());
    };

    // The checkout may just have made a refund owed again, which then deducts nothing.
    let orders = Box::pin(order.reload().await?.orders_of_payment()).await?;
    let missing = refunds_elsewhere::deducted_but_unpaid(payment, &orders);
    if missing == 0 {
        return Ok(());
    }

    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now_ms = u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX);
    let intent = order.details.intent.replace(char::is_whitespace, "_");
    let entry = LostSale::open(&intent, order.id, missing, &order.details.currency, now_ms);
    let entry = entry.about(MoneyKind::FailedRefund, &failed.id);

    let engine = &order.scope.engine;
    engine.read(|| Box::pin(store(&engine.client, &entry))).await
}

async fn store(client: &Client, entry: &LostSale) -> Result<(), CallError> {
    let shard = client.shard_of(Slot::of(&page_name(0)));
    if client.cluster_version(shard).await? < ClusterVersion::V5 {
        tracing::error!(order = %entry.booking, amount = entry.amount, currency = entry.currency,
            "a refund from the provider's dashboard has failed after it was deducted; pay the customer by hand");
        return Ok(());
    }

    loop {
        let all = client.lost_sales(0).await?;
        let known = all.iter().find(|it| it.kind == entry.kind && it.booking == entry.booking);
        if known.is_some_and(|known| known.amount >= entry.amount) {
            return Ok(());
        }

        let mut new = known.unwrap_or(entry).changed(LostSaleState::Open, NOTE, entry.changed_ms);
        new.amount = entry.amount;
        if known.is_none() {
            new.number = all.last().map_or(0, |last| last.number + 1);
        }
        if client.put_lost_sale(known, &new).await? {
            return Ok(());
        }
    }
}
