//! The answer to the dry run of a refund or an exchange.

use api_base::money::Amount;
use rowlock_client::exchange::ChangeQuote;
use serde::Serialize;
use utoipa::ToSchema;

/// The sums that a refund or an exchange would record, with fees, discounts and taxes.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ChangeQuoteView {
    /// The amount by which the new places cost more.
    #[schema(value_type = f64)]
    to_pay: Amount,
    /// The refund, after `returnFee` and the booking's chargebacks. Those against other dates of its payment can lower it.
    #[schema(value_type = f64)]
    to_refund: Amount,
    /// The part of the refund that the payment provider pays.
    #[schema(value_type = f64)]
    by_provider: Amount,
    /// The part that the organiser pays. It is owed until it is settled.
    #[schema(value_type = f64)]
    at_desk: Amount,
    /// The fee of the booking's `refundPolicy`, if that applies to the caller.
    #[schema(value_type = f64)]
    return_fee: Amount,
    /// Cash is rounded half up to a multiple of this. Missing if coins can pay any amount.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    cash_step: Option<Amount>,
}

impl ChangeQuoteView {
    pub(crate) fn of(quote: ChangeQuote, currency: &str) -> Self {
        let amount = |minor: u64| Amount::new(minor, currency);
        Self {
            to_pay: amount(quote.to_pay),
            to_refund: amount(quote.by_provider + quote.at_desk),
            by_provider: amount(quote.by_provider),
            at_desk: amount(quote.at_desk),
            return_fee: amount(quote.fee),
            cash_step: (quote.cash_step > 1).then(|| amount(quote.cash_step)),
        }
    }
}
