//! The terms of an event as an organiser sees them.

use super::{AccessCode, Capacity, Channel, Fee, Limits, Promotion, RefundPolicy, Tax, TicketType};

/// Free places that a buyer without an access code can't have.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KeptPlaces {
    /// Seats and places in areas together.
    pub total: u32,
    /// Kept places of each area, whatever is bought elsewhere; empty: none in any area.
    pub areas: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TermsView {
    pub limits: Limits,
    /// Fees in force.
    pub fees: Vec<Fee>,
    pub taxes: Vec<Tax>,
    /// Ticket types on sale, in order, each with its price for a place of each category.
    pub types: Vec<(TicketType, Vec<u64>)>,
    /// Each capacity, with the tickets held or sold.
    pub capacities: Vec<(Capacity<String>, u32)>,
    pub refund_policy: Option<RefundPolicy>,
    pub promotions: Vec<PromotionView>,
    pub channels: Vec<ChannelView>,
    /// A page of the access codes.
    pub codes: Vec<CodeView>,
    pub more_codes: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PromotionView {
    pub promotion: Promotion,
    /// Live bookings that have it.
    pub uses: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelView {
    pub channel: Channel,
    /// Places that are held or sold through it.
    pub places: u32,
    /// Seats that are kept for it by name.
    pub kept: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CodeView {
    pub code: AccessCode,
    pub channel: String,
    pub uses: u32,
}
