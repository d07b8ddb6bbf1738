//! Refunds of an amount, of used tickets, and with another tender, which need the cluster's own
//! principal; and reports of refunds that are pending or have failed.

use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, v1};

use crate::model::principal::Principal;
use crate::model::types::{Booking, RefundDecided};
use crate::sales::buyers::Order;
use crate::sales::money::{Tender, money};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking, case};

/// An organiser's refund. Start from `default()`, which refunds all places, and set fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct BookingRefund {
    /// Places to refund, by their number in the booking and by seat.
    pub places: Vec<u32>,
    pub seats: Vec<u32>,
    pub reason: String,
    /// If true, the places are blocked instead of going back on sale.
    pub block: bool,
    /// If true, tickets that were used are refunded too.
    pub include_used: bool,
    /// If not 0, this amount is refunded, and the booking keeps its places.
    pub amount: u64,
    /// Tender and reference, if the refund is paid at the desk now, however the booking was paid.
    pub paid: Option<(Tender, String)>,
}

fn desk_payment((tender, reference): (Tender, String)) -> v1::DeskPayment {
    v1::DeskPayment { tender: tender.into_wire(), reference }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Refunds places or an amount. An amount is refused with `refund-too-much` if less is left of the payment.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn refund_booking(id: BookingId, order: BookingRefund) -> RefundDecided {
            let BookingRefund { places, seats, reason, block, include_used, amount, paid } = order;
            let paid = paid.map(desk_payment);
            let order = v1::RefundBooking { places, seats, reason, block, include_used, amount, paid };
            money(id, Deed::RefundBooking(order))
        } => case!(Reply::Refund);

        /// Records that a refund was paid at the desk, with this tender and reference.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn settle_at_desk(id: BookingId, refund: u32, paid: (Tender, String)) -> Booking {
            let settle = v1::SettleAtDesk { refund, paid: Some(desk_payment(paid)) };
            money(id, Deed::SettleAtDesk(settle))
        } => booking;

        /// Records that the provider's attempt `reference` to pay a refund is pending, or has failed. The order's
        /// [`Ledger`](crate::ledger::Ledger) lists the attempts, and has the key for the next one. It is safe to repeat.
        ///
        /// A pending refund stays owed. It is refused with `booking-state-conflict` if another attempt is pending or has
        /// settled the refund. A failed refund is owed again, also if this attempt had settled it, but nothing changes if
        /// another one is pending or has settled it. The ninth failure of a refund is refused with `refund-limit-reached`.
        ///
        /// Rights: the cluster accepts `CLUSTER` and also the booking's user, so check that a seller is asking.
        pub async fn report_refund(id: BookingId, refund: u32, reference: &str, is_failed: bool) -> Order {
            let report = v1::RefundReport { refund, reference: reference.to_owned(), is_failed };
            money(id, Deed::ReportRefund(report))
        } => case!(Reply::Booking);
    }
}
