//! Terms of sale of an event: limits, fees, taxes, ticket types, promotions, channels and refund policies.

mod command;
mod price;
pub mod settings_history;
mod tax;
mod view;

pub use self::command::*;
pub use self::price::{Price, Priced, Tariff, signed};
pub use self::view::*;
pub use crate::limits::TYPE_BYTES_MAX;
use crate::wire::{FromWire, IntoWire};

use std::sync::Arc;

use bincode::{Decode, Encode};
use rowlock_proto::currency::{Steps, steps};

/// 100 %, in thousandths of a percent.
pub const WHOLE_RATE: u32 = 100_000;

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Capacity, instance = Capacity<String>)]
pub struct Capacity<Type> {
    pub name: String,
    /// Tickets that may be held or sold at one time.
    pub places: u32,
    /// Ticket types that count towards this capacity. Requests and views use their names, and the state their numbers.
    #[wire(name = ticket_types)]
    pub types: Vec<Type>,
    /// Period in which these tickets are valid. `None` means that this capacity does not restrict their validity.
    pub day: Option<Day>,
}

/// A period in which a ticket can be admitted once, such as one day of a festival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Day)]
pub struct Day {
    pub from_ms: u64,
    pub until_ms: u64,
}

impl Channel {
    /// Returns true if the channel's closing time has passed. A channel without a closing time stays open for as long
    /// as the event is on sale.
    pub const fn has_closed(&self, clock_ms: u64) -> bool {
        self.closes_ms != 0 && self.closes_ms <= clock_ms
    }
}

/// Limits on what one user may order and hold; 0 means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Limits, or_default)]
pub struct Limits {
    /// Most places in one hold.
    pub places_per_order_max: u32,
    /// Places that one user may have on hold at one time, including those in payment.
    pub held_places_max: u32,
    /// Number of unpaid, ended holds after which a user's new holds are refused.
    pub lapsed_holds_max: u32,
    /// If true, a hold of specific seats is refused if it would leave an avoidable orphan (single free) seat.
    pub no_single_seats: bool,
}

/// A charge on top of the prices of places.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Fee)]
pub struct Fee {
    pub name: String,
    pub kind: FeeKind,
    /// Categories of places that it applies to; empty means all.
    pub categories: Vec<u8>,
}

/// An amount of money, in minor units or as a share of another amount.
// The order of the variants and of their fields is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(oneof = fee::Kind)]
#[wire(oneof = promotion::Discount)]
#[wire(oneof = refund_policy::Fee)]
pub enum FeeKind {
    /// Minor units for each place.
    PerPlace(u64),
    /// An amount in minor units, charged once if the booking has any place that the fee applies to.
    PerBooking(u64),
    /// Hundredths of a percent of what the places cost after the discount, rounded half up.
    Share(u32),
    /// Like `Share`, but rounded to an amount that can be charged in the currency.
    RoundedShare(u32),
}

/// A discount code. Its terms never change, since bookings refer to it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Promotion)]
pub struct Promotion {
    pub code: String,
    pub discount: Discount,
    /// Categories of places that it applies to; empty means all.
    pub categories: Vec<u8>,
    /// Most live bookings that may use the code; 0 means no limit.
    pub uses_max: u32,
    /// Most live bookings of one user that may use the code; 0 means no limit.
    pub uses_per_user_max: u32,
    /// Fewest places that a booking needs to qualify.
    pub places_min: u32,
    /// Start and end of the period in which the promotion may be applied. A time of 0 means no limit.
    pub from_ms: u64,
    pub until_ms: u64,
    #[wire(output_only)]
    pub closed: bool,
}

impl Promotion {
    /// Returns the fewest places that a booking needs to qualify: at least 1.
    pub const fn effective_places_min(&self) -> u32 {
        if self.places_min == 0 { 1 } else { self.places_min }
    }
}

// The order of the variants and of their fields is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(oneof = promotion::Discount)]
pub enum Discount {
    /// A share of the price of the eligible places, in hundredths of a percent. The discount is rounded down.
    Share(u32),
    /// Minor units off each place, at most its price.
    PerPlace(u64),
    /// Minor units off all eligible places together, at most their price.
    PerBooking(u64),
    /// Like `Share`, but rounded so that the discounted price can be charged in the currency.
    RoundedShare(u32),
}

/// A sales channel, such as a presale, a sponsor's allocation or the box office.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Channel, or_default)]
pub struct Channel {
    pub name: String,
    /// Start of sale through this channel; 0 means the event's start of sale.
    pub opens_ms: u64,
    /// End of sale through this channel, when its allocated places open to all buyers; 0 means the event's date.
    pub closes_ms: u64,
    /// Most places that may be held or sold through the channel at one time; 0 means no limit.
    pub places_max: u32,
    /// Places that are allocated to the channel, as (category, count) pairs.
    pub quotas: Vec<(u8, u32)>,
    /// True if the channel was closed and its allocated places were opened to all buyers.
    #[wire(output_only)]
    pub released: bool,
}

/// Code that lets a buyer into a channel.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, IntoWire)]
#[wire(message = CodeUse, except(channel, uses))]
pub struct AccessCode {
    pub code: String,
    /// Number of the channel, counted from 1.
    #[wire(skip)]
    pub channel: u8,
    /// Most live bookings that may use the code; 0 means no limit.
    pub uses_max: u32,
    pub revoked: bool,
}

/// Returns `numerator / denominator`, rounded half up to a multiple of `step`.
pub fn round_to_step(numerator: u128, denominator: u128, step: u64) -> u64 {
    let whole = denominator * u128::from(step);
    let count = (numerator + whole / 2) / whole;
    u64::try_from(count * u128::from(step)).unwrap_or(u64::MAX)
}

/// Returns a share of `amount`, given in hundredths of a percent and rounded half up to a multiple of `step`.
pub fn share_of(amount: u64, hundredths: u32, step: u64) -> u64 {
    round_to_step(u128::from(amount) * u128::from(hundredths), WHOLE.into(), step)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = RefundPolicy)]
pub struct RefundPolicy {
    /// Returns are accepted until this long before the event's date.
    pub notice_ms: u64,
    /// Fee for each return of places, capped at their price.
    pub fee: FeeKind,
}

impl RefundPolicy {
    /// Returns the fee for returning `places` places whose total price is `price`.
    #[doc(hidden)]
    pub fn fee_of(&self, price: u64, places: usize, currency: [u8; 3]) -> u64 {
        let fee = match self.fee {
            FeeKind::PerPlace(minor) => minor.saturating_mul(places as u64),
            FeeKind::PerBooking(minor) => minor,
            FeeKind::Share(hundredths) => share_of(price, hundredths, 1),
            FeeKind::RoundedShare(hundredths) => {
                share_of(price, hundredths, steps(&currency).charged)
            }
        };
        fee.min(price)
    }
}

/// Options of the taxes and fees of one version, as ascending indexes into them.
#[derive(Clone, Debug, PartialEq, Eq, Default, Encode, Decode, IntoWire)]
#[wire(message = PriceRules)]
pub struct PriceRules {
    /// Taxes that are charged besides the first other tax that fits.
    pub additional_taxes: Vec<u32>,
    /// Fees that are not charged for places that cost nothing.
    pub waived_fees: Vec<u32>,
}

/// A tax rate, and the places and fees that it applies to. If several taxes match, only the first is applied, unless
/// [`PriceRules`] add others.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Tax)]
pub struct Tax {
    pub name: Arc<str>,
    /// Thousandths of a percent.
    pub rate: u32,
    /// True if prices and fees include the tax; otherwise it comes on top.
    pub included: bool,
    /// The categories of places and the names of fees that are taxed. If both lists are empty, the tax applies to all
    /// places and fees.
    pub categories: Vec<u8>,
    pub fees: Vec<String>,
}

/// Amount that is paid or refunded at one rate.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, IntoWire)]
#[wire(message = TaxLine)]
pub struct TaxLine {
    pub name: Arc<str>,
    /// Thousandths of a percent.
    pub rate: u32,
    pub included: bool,
    /// Amount in minor units, including the tax. It is negative if an exchange added more expensive places at this
    /// rate.
    pub gross: i64,
    pub tax: i64,
}

impl TaxLine {
    pub fn has_same_rate(&self, other: &Self) -> bool {
        (&self.name, self.rate, self.included) == (&other.name, other.rate, other.included)
    }
}

impl Tax {
    pub fn applies_to_place(&self, category: Option<u8>) -> bool {
        let is_named = category.is_some_and(|category| self.categories.contains(&category));
        is_named || self.applies_to_all()
    }

    pub fn applies_to_fee(&self, fee: &Fee) -> bool {
        self.fees.contains(&fee.name) || self.applies_to_all()
    }

    const fn applies_to_all(&self) -> bool {
        self.categories.is_empty() && self.fees.is_empty()
    }

    pub fn has_same_rate(&self, other: &Self) -> bool {
        (&self.name, self.rate, self.included) == (&other.name, other.rate, other.included)
    }

    /// Returns the tax that is included in `amount`, or that comes on top of it.
    pub fn amount_for(&self, amount: u64, steps: Steps) -> u64 {
        let part = u128::from(amount) * u128::from(self.rate);
        if self.included {
            let whole = u128::from(WHOLE_RATE) + u128::from(self.rate);
            round_to_step(part, whole, steps.counted).min(amount)
        } else {
            round_to_step(part, WHOLE_RATE.into(), steps.charged)
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = TicketType)]
pub struct TicketType {
    pub name: String,
    /// Condition for using this ticket type, as shown to buyers.
    pub condition: String,
    pub price: TypePrice,
    /// Most places of this type in one booking; 0 means no limit.
    pub per_booking_max: u32,
    /// For companions of wheelchair users: a booking can't have more of these than wheelchair places.
    pub companion: bool,
}

// The order of the variants and of their fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(oneof = ticket_type::Price)]
pub enum TypePrice {
    /// Minor units, for each category of the map.
    #[wire(message = PriceList)]
    Fixed(#[wire(name = prices)] Vec<u64>),
    /// A share of the category's price, in hundredths of a percent. It is rounded half up to an amount that can be
    /// charged in the currency.
    Share(u32),
}
