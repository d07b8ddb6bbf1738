//! Money in the view of a booking: sales without a payment provider, chargebacks and refunds.

use api_base::money::Amount;
use api_base::time;
use rowlock_client::types::{Booking, Chargeback, Receipt, Refund, Tender};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::taxes::TaxLineView;
use crate::values;

/// Returns the total paid for a booking by any method, and what remains after refunds, in minor
/// units.
pub(crate) fn paid_and_remaining(booking: &Booking) -> (u64, u64) {
    let receipts = booking.extras.money.as_deref().map_or(&[][..], |money| &money.receipts);
    let is_money = |it: &&Receipt| !matches!(it.tender, Tender::Free | Tender::Complimentary);
    let at_desk: u64 = receipts.iter().filter(is_money).map(|it| it.amount).sum();
    let paid = booking.extras.charged.saturating_add(at_desk);
    let refunded: u64 = booking.extras.refunds.iter().map(|refund| refund.amount).sum();
    (paid, paid.saturating_sub(refunded))
}

/// Payment method at the desk. free: it costs nothing. complimentary: given away, whatever its price.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = Tender)]
pub(crate) enum TenderKind {
    Free,
    Complimentary,
    Cash,
    Card,
    Invoice,
}

impl TenderKind {
    pub(crate) const fn of(tender: Tender) -> Self {
        match tender {
            Tender::Free => Self::Free,
            Tender::Complimentary => Self::Complimentary,
            Tender::Cash => Self::Cash,
            Tender::Card => Self::Card,
            Tender::Invoice => Self::Invoice,
        }
    }

    pub(crate) const fn tender(self) -> Tender {
        match self {
            Self::Free => Tender::Free,
            Self::Complimentary => Tender::Complimentary,
            Self::Cash => Tender::Cash,
            Self::Card => Tender::Card,
            Self::Invoice => Tender::Invoice,
        }
    }
}

/// A sale without a payment provider.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ReceiptView {
    tender: TenderKind,
    #[schema(value_type = f64)]
    amount: Amount,
    at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    /// Only shown to organisers.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

impl ReceiptView {
    pub(crate) fn all(booking: &Booking, is_manager: bool) -> Vec<Self> {
        let non_empty = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let view = |it: &Receipt| Self {
            tender: TenderKind::of(it.tender),
            amount: Amount::new(it.amount, &booking.currency),
            at: time::rfc3339(it.at_ms),
            reference: non_empty(&it.reference),
            reason: non_empty(&it.reason).filter(|_| is_manager),
        };
        let money = booking.extras.money.as_deref();
        money.map_or_else(Vec::new, |money| money.receipts.iter().map(view).collect())
    }
}

/// Money that a bank took back from the organiser.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ChargebackView {
    reference: String,
    #[schema(value_type = f64)]
    amount: Amount,
    reason: String,
    tickets_void: bool,
    at: String,
    /// When the money was returned. Missing while the chargeback stands.
    #[serde(skip_serializing_if = "Option::is_none")]
    reversed_at: Option<String>,
}

impl ChargebackView {
    pub(crate) fn all(booking: &Booking) -> Vec<Self> {
        let view = |it: &Chargeback| Self {
            reference: it.order.reference.clone(),
            amount: Amount::new(it.order.amount, &booking.currency),
            reason: it.order.reason.clone(),
            tickets_void: it.order.void && it.reversed_ms.is_none(),
            at: time::rfc3339(it.at_ms),
            reversed_at: it.reversed_ms.map(time::rfc3339),
        };
        let money = booking.extras.money.as_deref();
        money.map_or_else(Vec::new, |money| money.chargebacks.iter().map(view).collect())
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RefundView {
    #[schema(value_type = f64)]
    amount: Amount,
    #[schema(value_type = values::RefundStatus)]
    status: &'static str,
    reason: String,
    decided_at: String,
    /// The payment provider's id of the refund. It says so if the refund, or a part of it, was made
    /// on the provider's own pages.
    #[serde(skip_serializing_if = "Option::is_none")]
    refund_id: Option<String>,
    /// Price of the returned places, by rate of tax: `amount`, and what a refund policy or a bank kept of it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    taxes: Vec<TaxLineView>,
}

impl RefundView {
    pub(crate) fn of(refund: &Refund, currency: &str) -> Self {
        let paid = !refund.reference.is_empty();
        Self {
            amount: Amount::new(refund.amount, currency),
            status: if paid { "PAID" } else { "OWED" },
            reason: refund.reason.clone(),
            decided_at: time::rfc3339(refund.decided_ms),
            refund_id: paid.then(|| refund.reference.clone()),
            taxes: TaxLineView::all(&refund.taxes, currency),
        }
    }
}
