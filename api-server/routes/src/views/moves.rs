//! The API's view of the other booking of a move, and of the kind of a refund.

use api_app::access::moves::Linked;
use api_base::money::Amount;
use api_domain::moves::RefundKind;
use serde::Serialize;
use utoipa::ToSchema;

/// The other booking of a move to another date.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MovedView {
    booking_id: String,
    booking_reference: String,
    event_id: String,
    /// The moved places, by their number in the old booking. Empty if the move was stored without them.
    places: Vec<u32>,
    /// The part of the old booking's payment that now pays for the new one. 0 without `carryPayment`.
    #[schema(value_type = f64)]
    carried: Amount,
}

impl MovedView {
    pub(crate) fn of(Linked { link, order }: Linked) -> Self {
        Self {
            booking_id: order.id.to_string(),
            booking_reference: link.order.to_string(),
            event_id: order.event.to_string(),
            places: link.places,
            carried: Amount::new(link.carried.total(), &order.currency),
        }
    }
}

/// The cause of a refund. PLACES and AMOUNT are the organiser's refunds, and RETURN is the customer's. MOVE is the value
/// of places that went to another date, and MOVE_SURPLUS the part of a carried payment that was left over. A refund that
/// was stored without its kind may be OTHER. Later releases add kinds.
#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[schema(as = RefundKind)]
pub(crate) enum RefundKindView {
    Places,
    Amount,
    Return,
    Exchange,
    Cancellation,
    ChargebackWon,
    Rejection,
    Restored,
    LatePayment,
    Move,
    MoveSurplus,
    Other,
}

impl RefundKindView {
    pub(crate) const fn of(kind: RefundKind) -> Self {
        match kind {
            RefundKind::Places => Self::Places,
            RefundKind::Amount => Self::Amount,
            RefundKind::Return => Self::Return,
            RefundKind::Exchange => Self::Exchange,
            RefundKind::Cancellation => Self::Cancellation,
            RefundKind::ChargebackWon => Self::ChargebackWon,
            RefundKind::Rejection => Self::Rejection,
            RefundKind::Restored => Self::Restored,
            RefundKind::LatePayment => Self::LatePayment,
            RefundKind::Move => Self::Move,
            RefundKind::MoveSurplus => Self::MoveSurplus,
            _ => Self::Other,
        }
    }
}

/// The money that moves have carried between dates, in a report. Each amount is missing if it is 0.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MovedSums {
    /// Money that came along with tickets that were moved here. It is part of the sales.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    moved_in: Option<Amount>,
    /// Money that went along to another date. It is no refund, but is taken off the sales, like its tickets and its tax.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    moved_out: Option<Amount>,
}

impl MovedSums {
    pub(crate) fn of<T: Into<i128>>(moved_in: T, moved_out: T, currency: &str) -> Self {
        let amount = |minor: i128| (minor != 0).then(|| Amount::signed(minor, currency));
        Self { moved_in: amount(moved_in.into()), moved_out: amount(moved_out.into()) }
    }
}
