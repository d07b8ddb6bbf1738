//! Lists an event's settings as named values, and compares two such lists.
//!
//! The names are stored in the history, so renaming or adding one changes the replicated state. Once a cluster version is
//! released, that needs a predicate in `replay.rs`. Access codes are left out, since they are secrets.

use std::collections::BTreeMap;

use rowlock_types::EventSpec;
use rowlock_types::attributes::{SOLD_BY_API, TRANSFERS_OFF};
use rowlock_types::terms::settings_history::SettingValue::{
    Amount, DurationMs, Flag, Number, Share, Text, TimeMs,
};
use rowlock_types::terms::settings_history::{SettingChange, SettingValue};
use rowlock_types::terms::{FeeKind, Limits, TypePrice};

use crate::events::event::Event;
use crate::events::terms::Terms;

/// Longest text that is kept whole, in characters.
const TEXT_CHARS_MAX: usize = 200;
/// Characters that an excerpt shows before the first difference.
const CONTEXT_CHARS: usize = 40;

/// The subject of the event's own settings.
const EVENT: &str = "";

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    subject: String,
    setting: &'static str,
    category: Option<u32>,
    /// Tells apart fees or taxes that have the same name.
    repetition: u32,
}

/// The settings of an event that have a value.
#[derive(Debug, Default)]
pub(super) struct Values(BTreeMap<Name, SettingValue>);

impl Values {
    pub(super) fn of(event: &Event) -> Self {
        let mut values = Self::default();
        values.add_details(&event.spec);
        values.add_lifecycle(event);
        values.add_access(event);

        if let Some(terms) = event.terms.as_deref() {
            values.add_limits(terms.limits);
            values.add_ticket_types(terms);
            values.add_fees(terms);
            values.add_taxes(terms);
            values.add_capacities(terms);
            values.add_channels(terms);
        }
        values
    }

    /// Returns the settings whose values differ in `new`.
    pub(super) fn changes_to(self, new: Self) -> Vec<SettingChange> {
        let mut pairs = BTreeMap::new();
        for (name, old) in self.0 {
            pairs.insert(name, (Some(old), None));
        }
        for (name, value) in new.0 {
            pairs.entry(name).or_insert((None, None)).1 = Some(value);
        }

        let changed = pairs.into_iter().filter(|(_, (old, new))| old != new);
        changed.map(|(name, (old, new))| change(name, old, new)).collect()
    }

    fn add_details(&mut self, spec: &EventSpec) {
        let texts = [
            ("name", &spec.name),
            ("description", &spec.description),
            ("kind of event", &spec.category),
            ("picture", &spec.image_url),
            ("venue", &spec.venue_name),
            ("city", &spec.city),
            ("country", &spec.country),
            ("time zone", &spec.time_zone),
        ];
        for (setting, text) in texts {
            self.add(EVENT, setting, Text(text.clone()));
        }

        self.add(EVENT, "date", TimeMs(spec.date_ms));
        self.add(EVENT, "start of the sale", TimeMs(spec.sale_start_ms));
        self.add(EVENT, "length of a hold", DurationMs(spec.hold_ttl_ms));
        self.add_limit(EVENT, "limit of places per user", spec.max_seats_per_user);
        self.add_prices(EVENT, "price", &spec.prices);
    }

    fn add_lifecycle(&mut self, event: &Event) {
        let lifecycle = &event.lifecycle;
        self.add(EVENT, "reason of the pause", Text(lifecycle.pause_reason.clone()));
        self.add(EVENT, "end of the online sale", TimeMs(lifecycle.sale_ends_ms));
        self.add(EVENT, "end of the desk's sale", TimeMs(lifecycle.desk_ends_ms));
        self.add(EVENT, "time between doors and start", DurationMs(lifecycle.doors_before_ms));
        self.add(EVENT, "length of the event", DurationMs(lifecycle.lasts_ms));

        if let Some(pending) = event.grace_period {
            self.add(EVENT, "time of the cancellation", TimeMs(pending.deadline_ms));
        }
    }

    /// Adds the settings that decide who may buy, and when.
    fn add_access(&mut self, event: &Event) {
        self.add(EVENT, "ban on transfers", Flag(event.attributes.has(TRANSFERS_OFF)));
        self.add(EVENT, "sale by the own shop only", Flag(event.attributes.has(SOLD_BY_API)));

        let buyers = event.buyers.rules;
        self.add(EVENT, "need for an account", Flag(buyers.accounts_only));
        self.add(EVENT, "need for a verified address", Flag(buyers.verified_only));

        let risk = event.risk.limits;
        self.add_limit(EVENT, "fraud score for a review", risk.look_from);
        self.add_limit(EVENT, "fraud score for a refusal", risk.refuse_from);

        if let Some(waitlist) = &event.waitlist {
            self.add(EVENT, "entry to the waitlist", Flag(!waitlist.rules.closed));
            self.add(EVENT, "length of a waitlist offer", DurationMs(waitlist.rules.offer_ms));
        }
        if let Some(room) = &event.waiting_room {
            let admission = room.rules.admission;
            self.add(EVENT, "opening of the waiting room", TimeMs(room.rules.opens_ms));
            self.add_limit(EVENT, "limit of admissions per minute", admission.rate_per_minute);
            self.add_limit(EVENT, "limit of users who shop at once", admission.shopping_max);
            self.add(EVENT, "length of a waiting room's pass", DurationMs(admission.pass_ms));
            self.add(EVENT, "pause of admissions", Flag(admission.paused));
        }
    }

    fn add_limits(&mut self, limits: Limits) {
        self.add_limit(EVENT, "limit of places per order", limits.places_per_order_max);
        self.add_limit(EVENT, "limit of held places per user", limits.held_places_max);
        self.add_limit(EVENT, "limit of unpaid holds per user", limits.lapsed_holds_max);
        self.add(EVENT, "ban on leaving single seats", Flag(limits.no_single_seats));
    }

    fn add_ticket_types(&mut self, terms: &Terms) {
        let on_sale = terms.types_on_sale.iter().filter_map(|&no| terms.ticket_type(no));
        if let Some(first) = on_sale.clone().next() {
            self.add(EVENT, "default ticket type", Text(first.name.clone()));
        }

        for ticket_type in on_sale {
            let name = &ticket_type.name;
            let setting = "price of the ticket type";
            match &ticket_type.price {
                TypePrice::Fixed(prices) => self.add_prices(name, setting, prices),
                TypePrice::Share(hundredths) => self.add(name, setting, share(*hundredths)),
            }
            self.add(name, "condition of the ticket type", Text(ticket_type.condition.clone()));
            self.add_limit(name, "limit per order of the ticket type", ticket_type.per_booking_max);
            self.add(name, "companion rule of the ticket type", Flag(ticket_type.companion));
        }
    }

    fn add_fees(&mut self, terms: &Terms) {
        let waived = &terms.rules_of(terms.current_fee_version()).waived_fees;
        for (index, fee) in (0..).zip(terms.fees.last().into_iter().flatten()) {
            let (setting, value) = match fee.kind {
                FeeKind::PerPlace(minor) => ("amount per place of the fee", Amount(minor)),
                FeeKind::PerBooking(minor) => ("amount per order of the fee", Amount(minor)),
                FeeKind::Share(part) | FeeKind::RoundedShare(part) => {
                    ("rate of the fee", share(part))
                }
            };
            self.add(&fee.name, setting, value);
            self.add_categories(&fee.name, "restriction of the fee", &fee.categories);
            self.add(&fee.name, "waiver for free places of the fee", Flag(waived.contains(&index)));
        }

        let Some(policy) = terms.refund_policy() else { return };
        let (setting, value) = match policy.fee {
            FeeKind::PerPlace(minor) => ("fee per returned place", Amount(minor)),
            FeeKind::PerBooking(minor) => ("fee per return", Amount(minor)),
            FeeKind::Share(part) | FeeKind::RoundedShare(part) => {
                ("fee rate of returns", share(part))
            }
        };
        self.add(EVENT, setting, value);
        self.add(EVENT, "notice for returns", DurationMs(policy.notice_ms));
    }

    fn add_taxes(&mut self, terms: &Terms) {
        let version = terms.current_fee_version();
        let additional = &terms.rules_of(version).additional_taxes;

        for (index, tax) in (0..).zip(terms.taxes_of(version)) {
            let name = &*tax.name;
            self.add(name, "rate of the tax", Share(tax.rate.into()));
            self.add(name, "inclusion in prices of the tax", Flag(tax.included));
            self.add(name, "charging beside others of the tax", Flag(additional.contains(&index)));
            self.add(name, "list of fees under the tax", Text(tax.fees.join(", ")));
            self.add_categories(name, "restriction of the tax", &tax.categories);
        }
    }

    fn add_capacities(&mut self, terms: &Terms) {
        for capacity in &terms.capacities {
            let name = &capacity.name;
            let types = capacity.types.iter().filter_map(|&no| terms.ticket_type(no));
            let types: Vec<&str> = types.map(|ticket_type| ticket_type.name.as_str()).collect();
            self.add(name, "size of the capacity", Number(capacity.places.into()));
            self.add(name, "list of ticket types of the capacity", Text(types.join(", ")));

            if let Some(day) = capacity.day {
                self.add(name, "start of the capacity", TimeMs(day.from_ms));
                self.add(name, "end of the capacity", TimeMs(day.until_ms));
            }
        }
    }

    fn add_channels(&mut self, terms: &Terms) {
        for channel in &terms.channels {
            let name = &channel.name;
            self.add(name, "opening of the channel", TimeMs(channel.opens_ms));
            self.add(name, "closing of the channel", TimeMs(channel.closes_ms));
            self.add_limit(name, "limit of places of the channel", channel.places_max);

            for &(category, places) in &channel.quotas {
                let places = Number(places.into());
                self.insert(name, "quota of the channel", Some(category.into()), places);
            }
        }
    }

    fn add_prices(&mut self, subject: &str, setting: &'static str, prices: &[u64]) {
        for (category, &price) in (0..).zip(prices) {
            self.insert(subject, setting, Some(category), Amount(price));
        }
    }

    fn add_categories(&mut self, subject: &str, setting: &'static str, categories: &[u8]) {
        // A command may name a category hundreds of times, and `insert` searches past each repetition.
        let mut distinct = categories.to_vec();
        distinct.sort_unstable();
        distinct.dedup();

        for category in distinct {
            self.insert(subject, setting, Some(category.into()), Flag(true));
        }
    }

    /// Adds a limit, unless it is 0, which turns it off.
    fn add_limit(&mut self, subject: &str, setting: &'static str, limit: u32) {
        if limit != 0 {
            self.add(subject, setting, Number(limit.into()));
        }
    }

    /// Adds a value, unless it stands for "not set". A new ticket type would otherwise list all that it does not use.
    fn add(&mut self, subject: &str, setting: &'static str, value: SettingValue) {
        let is_set = match &value {
            Text(text) => !text.is_empty(),
            TimeMs(ms) | DurationMs(ms) => *ms != 0,
            Flag(is_on) => *is_on,
            Number(_) | Amount(_) | Share(_) => true,
        };
        if is_set {
            self.insert(subject, setting, None, value);
        }
    }

    fn insert(
        &mut self,
        subject: &str,
        setting: &'static str,
        category: Option<u32>,
        value: SettingValue,
    ) {
        let mut name = Name { subject: subject.to_owned(), setting, category, repetition: 0 };
        while self.0.contains_key(&name) {
            name.repetition += 1;
        }
        self.0.insert(name, value);
    }
}

/// Converts hundredths of a percent.
fn share(hundredths: u32) -> SettingValue {
    Share(u64::from(hundredths) * 10)
}

fn change(name: Name, old: Option<SettingValue>, new: Option<SettingValue>) -> SettingChange {
    let (old, new) = match (old, new) {
        // A flag that is off is not listed, but it has a value all the same.
        (None, Some(Flag(is_on))) => (Some(Flag(false)), Some(Flag(is_on))),
        (Some(Flag(is_on)), None) => (Some(Flag(is_on)), Some(Flag(false))),
        (old, new) => {
            let same_chars = if let (Some(Text(old)), Some(Text(new))) = (&old, &new) {
                old.chars().zip(new.chars()).take_while(|(old, new)| old == new).count()
            } else {
                0
            };
            (old.map(|old| shorten(old, same_chars)), new.map(|new| shorten(new, same_chars)))
        }
    };

    let Name { subject, setting, category, .. } = name;
    SettingChange { setting: setting.to_owned(), subject, category, old, new }
}

/// Cuts a long text to an excerpt around its first difference, which follows `same_chars` characters. A few edits of a
/// long description would otherwise push all prices out of the history.
fn shorten(value: SettingValue, same_chars: usize) -> SettingValue {
    let Text(text) = &value else { return value };
    let length = text.chars().count();
    if length <= TEXT_CHARS_MAX {
        return value;
    }

    let skipped = same_chars.saturating_sub(CONTEXT_CHARS);
    let excerpt: String = text.chars().skip(skipped).take(TEXT_CHARS_MAX).collect();
    let before = if skipped > 0 { "…" } else { "" };
    let after = if skipped + TEXT_CHARS_MAX < length { "…" } else { "" };
    Text(format!("{before}{excerpt}{after}"))
}
