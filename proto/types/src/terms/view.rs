//! The terms of an event as an organiser sees them.

use super::{AccessCode, Capacity, Channel, Fee, Limits, Promotion, RefundPolicy, Tax, TicketType};
use crate::wire::IntoWire;

/// Free places that only buyers with an access code can buy.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct KeptPlaces {
    /// Seats and places in areas together.
    pub total: u32,
    /// For each area, the free places that stay allocated regardless of sales elsewhere. Empty if no area has any.
    pub areas: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default, IntoWire)]
#[wire(message = EventTerms)]
pub struct TermsView {
    pub limits: Limits,
    /// Fees in force.
    pub fees: Vec<Fee>,
    pub taxes: Vec<Tax>,
    pub price_rules: Option<super::PriceRules>,
    /// Ticket types on sale, in order, each with its price for a place of each category.
    #[wire(name = ticket_types)]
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

#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = PromotionUse)]
pub struct PromotionView {
    pub promotion: Promotion,
    /// Number of live bookings that use the promotion.
    pub uses: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = ChannelUse)]
pub struct ChannelView {
    pub channel: Channel,
    /// Number of places held or sold through the channel.
    pub places: u32,
    /// Individual seats that are allocated to the channel.
    pub kept: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = CodeUse)]
pub struct CodeView {
    #[wire(flatten)]
    pub code: AccessCode,
    pub channel: String,
    pub uses: u32,
}
