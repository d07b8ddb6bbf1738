//! Terms of sale of an event: limits, fees, promotion codes, refund policies, and channels with the places allocated to
//! them.
//!
//! All terms are stored with the event. The terms of an existing booking never change: fees, taxes, ticket types and
//! promotions are append-only, and bookings refer to them by number. Refund policies are append-only too, and a booking
//! uses the one that was in force when it was made.
//!
//! Invariants (checked by `sales/terms/audit.rs`):
//! - No promotion, access code, channel or capacity is used beyond its limit.
//! - Derived values (uses, places taken, free seats by category) follow from the bookings alone.
//! - A place that is allocated to a channel is sold through no other: seats by name, places by number.
//!
//! The code handles these failures:
//! - Two buyers race for the last use of a code: uses are counted when seats are granted, so the second is refused.
//! - A due hold still counts as a use, so an event with terms retires its due holds first. If they are too many for one
//!   log entry, the refusal is *overloaded*, and the client retries.
//! - Prices or fees change under a cart: a booking keeps its prices and the fees it was made under.
//! - A payment succeeds late, when its promotion is used up: it is refunded.
//! - A presale ends with places still allocated to it: they go on general sale automatically
//!   (`sales/terms/closing.rs`).

pub(crate) mod days;
pub(crate) mod limits;
pub(crate) mod price;
pub(crate) mod refund_policy;
pub(crate) mod shares;
pub(crate) mod usage;
pub(crate) mod window;

use std::collections::BTreeMap;

use rowlock_types::terms::{
    AccessCode, Capacity, Channel, Fee, Limits, PriceRules, Promotion, Tax, TicketType,
};

use self::refund_policy::PolicySet;
use self::usage::Used;
use super::event::Event;

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Terms {
    pub limits: Limits,
    /// All versions of the fees. The last one is in force. Bookings refer to a version by its number, counted from 1.
    pub fees: Vec<Vec<Fee>>,
    pub promotions: Vec<Promotion>,
    pub channels: Vec<Channel>,
    pub codes: Vec<AccessCode>,
    /// Number of the channel that a seat is allocated to.
    pub allocated: BTreeMap<u32, u8>,
    /// Refund policies in the order in which they were set; the last one is in force.
    pub policies: Vec<PolicySet>,
    /// Every ticket type that the event ever had. Bookings refer to a type by its number, counted from 1.
    pub types: Vec<TicketType>,
    /// Numbers of the types on sale, in order; places without a named type get the first.
    pub types_on_sale: Vec<u8>,
    pub capacities: Vec<Capacity<u8>>,
    /// Each set of taxes, with the first version of the fees that it applies to.
    pub taxes: Vec<(u16, Vec<Tax>)>,
    /// Price rules by version of the fees. Versions without any have no entry.
    pub rules: BTreeMap<u16, PriceRules>,

    /// Derived: usage of the terms by live bookings.
    pub used: Used,
    pub numbers: Numbers,
}

/// Index from promotion codes and access codes to their numbers.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Numbers {
    promotions: BTreeMap<String, u16>,
    codes: BTreeMap<String, u32>,
}

impl Terms {
    pub fn has_quotas(&self) -> bool {
        self.channels.iter().any(|channel| !channel.quotas.is_empty())
    }

    /// Returns the version of the fees for bookings that are made now.
    pub fn current_fee_version(&self) -> u16 {
        u16::try_from(self.fees.len()).unwrap_or(u16::MAX)
    }

    /// Returns the price rules of bookings under this version of the fees.
    pub fn rules_of(&self, version: u16) -> &PriceRules {
        static NONE: PriceRules =
            PriceRules { additional_taxes: Vec::new(), waived_fees: Vec::new() };
        self.rules.get(&version).unwrap_or(&NONE)
    }

    /// Adds a version of the fees with its price rules, and returns its number.
    pub(crate) fn add_fee_version(&mut self, fees: Vec<Fee>, rules: PriceRules) -> u16 {
        self.fees.push(fees);
        let version = self.current_fee_version();
        if rules != PriceRules::default() {
            self.rules.insert(version, rules);
        }
        version
    }

    /// Number of the channel with this name, from 1.
    pub fn channel_no(&self, name: &str) -> Option<u8> {
        let index = self.channels.iter().position(|channel| channel.name == name)?;
        u8::try_from(index + 1).ok()
    }

    pub fn ticket_type(&self, no: u8) -> Option<&TicketType> {
        self.types.get(usize::from(no).checked_sub(1)?)
    }

    pub fn channel(&self, no: u8) -> Option<&Channel> {
        self.channels.get(usize::from(no).checked_sub(1)?)
    }

    pub fn promotion(&self, no: u16) -> Option<&Promotion> {
        self.promotions.get(usize::from(no).checked_sub(1)?)
    }

    pub fn code(&self, no: u32) -> Option<&AccessCode> {
        self.codes.get(usize::try_from(no.checked_sub(1)?).ok()?)
    }

    /// Number of the promotion with this code, from 1.
    pub fn promotion_no(&self, code: &str) -> Option<u16> {
        self.numbers.promotions.get(code).copied()
    }

    /// Number of the access code, from 1.
    pub fn code_no(&self, code: &str) -> Option<u32> {
        self.numbers.codes.get(code).copied()
    }

    /// Adds new access codes, which get the next numbers.
    pub(crate) fn add_codes(&mut self, codes: Vec<AccessCode>) {
        let next = u32::try_from(self.codes.len()).unwrap_or(u32::MAX).saturating_add(1);
        self.numbers.codes.extend((next..).zip(&codes).map(|(no, it)| (it.code.clone(), no)));
        self.codes.extend(codes);
    }

    pub(crate) fn add_promotion(&mut self, promotion: Promotion) {
        let next = u16::try_from(self.promotions.len()).unwrap_or(u16::MAX).saturating_add(1);
        self.numbers.promotions.insert(promotion.code.clone(), next);
        self.promotions.push(promotion);
    }

    /// Revokes an access code. Returns false if there is none, or it was revoked before.
    pub(crate) fn revoke(&mut self, code: &str) -> bool {
        let index = self.code_no(code).and_then(|no| usize::try_from(no.checked_sub(1)?).ok());
        let code = index.and_then(|index| self.codes.get_mut(index));
        code.is_some_and(|code| !std::mem::replace(&mut code.revoked, true))
    }

    fn number_codes(&mut self) {
        let promotions = (1..).zip(&self.promotions);
        let codes = (1..).zip(&self.codes);
        self.numbers = Numbers {
            promotions: promotions.map(|(no, it)| (it.code.clone(), no)).collect(),
            codes: codes.map(|(no, it)| (it.code.clone(), no)).collect(),
        };
    }
}

impl Event {
    pub(crate) fn terms_mut(&mut self) -> &mut Terms {
        self.terms.get_or_insert_default()
    }

    /// Returns the name of ticket type `no`, or an empty string if there is no such type.
    pub(crate) fn type_name(&self, no: u8) -> String {
        let known = self.terms.as_deref().and_then(|terms| terms.ticket_type(no));
        known.map(|it| it.name.clone()).unwrap_or_default()
    }
}
