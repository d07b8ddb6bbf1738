//! Lists the money that a customer lacks because a refund from the provider's dashboard failed after it was deducted.
//!
//! The order's own refund is settled by then, perhaps under the id of a smaller refund that was paid, so it can't be owed
//! again. A person settles it from the list of money that no booking takes.
//!
//! The code handles these failures:
//! - The failure is reported twice, or to two processes: a payment has one entry, which only ever grows. So a shop that
//!   reports ever new failures can't fill the list either.
//! - The upgrade is not finalised: the list takes no such entry yet, so the failure is logged.

use rowlock_proto::lost_sales::{LostSale, LostSaleState, MoneyKind};

use super::{refunds_elsewhere, unmatched};
use crate::engine::error::Error;
use crate::engine::order::Order;
use crate::engine::provider::{PaymentDetails, RefundStatus};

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

    let entry = unmatched::entry(order, &order.details.intent, missing, &order.details.currency)
        .about(MoneyKind::FailedRefund, &failed.id);

    let is_same = |it: &LostSale| it.kind == entry.kind && it.booking == entry.booking;
    let change = |known: Option<&LostSale>| {
        let mut new = known.unwrap_or(&entry).changed(LostSaleState::Open, NOTE, entry.changed_ms);
        new.amount = missing;
        known.is_none_or(|known| known.amount < missing).then_some(new)
    };
    if !Box::pin(unmatched::update(order, is_same, change)).await? {
        tracing::error!(order = %order.id, amount = missing, currency = entry.currency,
            "a refund from the provider's dashboard has failed after it was deducted; pay the customer by hand");
    }
    Ok(())
}
