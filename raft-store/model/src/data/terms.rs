//! Terms of sale.

use super::RefundPolicy;

/// The current terms of an event.
#[derive(Clone, Debug, Default)]
pub struct Terms {
    /// Limits on places per order, places on hold, and holds that ended unpaid; 0 means no limit.
    pub order_max: u32,
    pub held_max: u32,
    pub lapsed_max: u32,
    pub no_orphans: bool,
    pub fees: Vec<Fee>,
    pub taxes: Vec<Tax>,
    pub price_rules: PriceRules,
    /// True if the event has ever had a fee or a tax.
    pub had_fees_or_taxes: bool,
    /// Every ticket type that was ever defined, and the names of those on sale.
    pub ticket_types: Vec<TicketType>,
    pub types_on_sale: Vec<String>,
    pub capacities: Vec<Capacity>,
    /// The policy for new bookings; `None` if customers may not return places.
    pub refund_policy: Option<RefundPolicy>,
    pub promotions: Vec<Promotion>,
    pub channels: Vec<Channel>,
    pub access_codes: Vec<AccessCode>,
    /// Allocated seats, each with its channel.
    pub allocated: Vec<(u32, String)>,
    pub seasons: Vec<DateSeason>,
    pub are_transfers_off: bool,
    /// The time that the event has claimed, if it is a date of a run.
    pub run_time_ms: Option<u64>,
}

/// A season, as one of its dates records it. Its channel has its name.
#[derive(Clone, Debug)]
pub struct DateSeason {
    pub name: String,
    pub concessions: Vec<String>,
    /// True if no hold or payment of the season may begin.
    pub is_closed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amount {
    PerPlace(u64),
    PerBooking(u64),
    /// A share of the price, in hundredths of a percent.
    Share(u64),
}

/// A fee, and the category that it is limited to, if any.
pub type Fee = (Amount, Option<usize>);

/// Indexes of the fees and taxes that follow a rule of their own.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PriceRules {
    /// These fees are not charged for places that cost nothing.
    pub waivable_fees: Vec<usize>,
    /// These taxes are charged besides the first other tax that fits.
    pub additional_taxes: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promotion {
    pub code: String,
    pub discount: Amount,
    pub category: Option<usize>,
    pub uses: u32,
    pub uses_per_user: u32,
    pub places_min: u32,
    pub until_ms: u64,
    pub closed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Channel {
    pub name: String,
    pub opens_ms: u64,
    /// The channel closes and its allocated places are freed at this time. If 0, it closes at the event's date.
    pub closes_ms: u64,
    pub max: u32,
    pub quotas: Vec<(usize, u32)>,
    pub released: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessCode {
    pub access_code: String,
    pub channel: String,
    pub uses: u32,
    pub void: bool,
}

/// The terms that a booking was made under.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct BookingTerms {
    /// Category of each place that was granted.
    pub categories: Vec<usize>,
    /// Ticket type of each place. The name is empty if the place has no type.
    pub ticket_types: Vec<String>,
    pub fees: Vec<Fee>,
    pub taxes: Vec<Tax>,
    pub price_rules: PriceRules,
    /// False if the fees were waived, or if the booking was made without fees and taxes.
    pub can_waive_fees: bool,
    pub refund_policy: Option<RefundPolicy>,
    pub promotion: Option<Promotion>,
    pub channel: String,
    pub access_code: String,
    /// Discount, fees and promotion code. Only set in bookings that are normalised for comparison.
    pub displayed: (u64, u64, String),
    pub tax_lines: Vec<TaxLine>,
}

/// A fact that other rules read. An event takes it in every state.
#[derive(Clone, Debug)]
pub enum EventRecord {
    Season(DateSeason),
    TransfersOff(bool),
    RunTime(Option<u64>),
}

#[derive(Clone, Debug)]
pub enum TermsRequest {
    Limits { order: u32, held: u32, lapsed: u32, no_orphans: bool },
    Fees(Vec<Fee>),
    Taxes(Vec<Tax>),
    WaivableFees { fees: Vec<Fee>, waivable: Vec<usize> },
    AdditionalTaxes { taxes: Vec<Tax>, additional: Vec<usize> },
    TicketTypes(Vec<TicketType>),
    Capacities(Vec<Capacity>),
    RefundPolicy(Option<RefundPolicy>),
    Prices(Vec<u64>),
    Channel(Channel),
    AllocateSeats { channel: String, seats: Vec<u32> },
    DeallocateSeats { seats: Vec<u32> },
    ReleaseChannel { channel: String },
    AddCodes { channel: String, uses: u32, access_codes: Vec<String> },
    RevokeCode { access_code: String },
    AddPromotion(Promotion),
    ClosePromotion { code: String },
    ApplyPromotion { number: u32, user: u64, code: String },
    Record(EventRecord),
}

/// A limit for some ticket types, on one day or without a day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capacity {
    pub name: String,
    /// Maximum number of tickets that may be held or sold.
    pub max: u32,
    /// Ticket types that count towards the limit.
    pub ticket_types: Vec<String>,
    /// Start and end of the time in which these tickets are valid.
    pub day: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaxScope {
    All,
    Category(usize),
    Fees,
}

/// A tax: its rate in thousandths of a percent, whether it is added to the price, and what it applies to.
pub type Tax = (u64, bool, TaxScope);

/// Tax rate, whether the tax is added to the price, the gross amount, and the tax in it.
pub type TaxLine = (u64, bool, i64, i64);

/// A ticket type, such as adult, child or carer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TicketType {
    pub name: String,
    /// Price by category. If empty, the price is `share` of the category's price.
    pub fixed: Vec<u64>,
    pub share: u64,
    pub max: u32,
    /// True if the type is only for companions of wheelchair users.
    pub companion: bool,
}
