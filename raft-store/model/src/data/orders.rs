//! Orders that pay several bookings together.

use super::{BookingNo, Tender};

/// A booking of an order, and its price when the payment began.
pub type OrderShare = (BookingNo, u64);

/// An order, as one of its bookings records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The booking whose sale decides the order. The others are its parts.
    pub lead: BookingNo,
    /// The lead's payment attempt.
    pub attempt: u32,
    /// The lead lists all, beginning with its own. A part lists only its own.
    pub shares: Vec<OrderShare>,
    /// True in the lead once all parts have joined.
    pub is_prepared: bool,
    /// Present once this booking is sold.
    pub payment: Option<OrderPayment>,
}

/// The payment of a whole order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderPayment {
    Intent(String),
    Sale(Tender, u64),
}

/// A request to one booking of an order.
#[derive(Clone, Debug)]
pub enum OrderStep {
    Begin { key: u64, shares: Vec<OrderShare> },
    Join { lead: BookingNo, attempt: u32, amount: u64 },
    Prepare { attempt: u32 },
    Sell { attempt: u32, tender: Tender, amount: u64 },
    Settle { lead: BookingNo, attempt: u32, payment: Option<OrderPayment> },
    RefundPart { part: BookingNo },
}
