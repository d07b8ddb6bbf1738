//! The settings of a date as single fields with names, such as `prices.Stalls` or `fees.Service.amount`.
//!
//! One walk over the settings both lists the fields and copies them, so the two can't disagree. Times are distances from
//! the date's start, so that dates can be compared. Items of lists are matched by name; the second of a name is `VAT#2`.

use std::collections::{BTreeMap, BTreeSet};

use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::time;
use rowlock_client::terms::{Day, Sum, TypePrice};
use rowlock_client::types::EventSpec;
use rowlock_facts::attributes::Copying;
use rowlock_facts::attributes::keys::event::TRANSFERS_OFF;
use serde::Serialize;
use serde_json::{Value, json};

use super::settings::{Part, Settings};
use super::shift::Shift;
use crate::layout::Layout;

const MINUTE_MS: u64 = 60_000;
const DAY_MINUTES: i64 = 24 * 60;

/// The part and value of each field.
pub(super) struct Fields(pub(super) BTreeMap<String, (Part, Value)>);

/// For each field that has changed, true if a date takes the new value, and false if it keeps its own.
pub(super) type Choice<'a> = BTreeMap<&'a str, bool>;

impl Fields {
    pub(super) fn of(settings: &Settings, layout: &Layout) -> Self {
        let choice = Choice::new();
        let mut walk = Walk::new(layout, settings.spec(), &choice);
        walk.settings(settings, &mut settings.clone());
        Self(walk.fields)
    }

    /// Returns null for a field that is absent.
    pub(super) fn get(&self, name: &str) -> &Value {
        self.0.get(name).map_or(&Value::Null, |(_, value)| value)
    }

    /// Returns true if the field exists, or may belong to an item that was removed.
    pub(super) fn may_have_had(&self, name: &str) -> bool {
        let lists = ["ticketTypes.", "capacities.", "fees.", "taxes.", "refundPolicy."];
        let item = name.trim_end_matches(|it| it != '.');
        self.0.contains_key(name)
            || (lists.iter().any(|list| name.starts_with(list))
                && !self.0.keys().any(|it| it.starts_with(item)))
    }
}

/// Compares values, of which `18` and `18.00` are the same.
pub(super) fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        (Value::Object(one), Value::Object(all)) => {
            one.len() == all.len() && one.iter().all(|(key, value)| is_same(value, &other[key]))
        }
        _ => one == other,
    }
}

/// Returns the settings of `to` with the chosen fields of `from`, and the parts that have those fields.
pub(super) fn merge(
    from: &Settings,
    to: &Settings,
    layout: &Layout,
    choice: &Choice<'_>,
) -> Result<(Box<Settings>, BTreeSet<Part>), Problem> {
    let shift = Shift { from: &from.event, to: to.spec() };
    let mut moved = from.clone();
    for ms in [&mut moved.event.desk_ends_ms, &mut moved.event.life.sale_ends_ms] {
        *ms = shift.with_date(*ms)?;
    }
    let days: Vec<Day> = from.terms.capacities.iter().filter_map(|(it, _)| it.day).collect();
    for day in moved.terms.capacities.iter_mut().filter_map(|(it, _)| it.day.as_mut()) {
        *day = shift.day(*day, &days)?;
    }
    let (mut walk, mut merged) = (Walk::new(layout, to.spec(), choice), Box::new(to.clone()));
    walk.settings(&moved, &mut merged);
    Ok((merged, walk.changed))
}

/// Visits members of two structs, each as `name: member => function that returns its value`.
macro_rules! fields {
    ($walk:ident, $from:expr, $to:expr, { $($name:literal: $($member:tt).+ => $value:expr),+ $(,)? }) => {{
        $($walk.field($name, &$from.$($member).+, &mut $to.$($member).+, $value);)+
    }};
}

fn plain(value: &impl Serialize) -> Value {
    json!(value)
}

/// 0 means that there is no limit.
fn limit(max: &u32) -> Value {
    json!((*max != 0).then_some(max))
}

/// Returns a duration in a unit, with a fraction only if it needs one.
fn duration(ms: u64, unit_ms: u64) -> Value {
    if ms.is_multiple_of(unit_ms) { json!(ms / unit_ms) } else { json!(ms as f64 / unit_ms as f64) }
}

/// Returns the minutes since 1970 by the clocks of the venue.
fn local_minutes(ms: u64, spec: &EventSpec) -> i64 {
    (ms / MINUTE_MS).cast_signed() + i64::from(time::utc_offset_min(ms, &spec.time_zone))
}

/// Pairs each item with true if `marked` has its index.
fn with_marks<T: Clone>(items: &[T], marked: &[u32]) -> Vec<(T, bool)> {
    (0..).zip(items).map(|(at, it)| (it.clone(), marked.contains(&at))).collect()
}

fn without_marks<T>(items: Vec<(T, bool)>) -> (Vec<T>, Vec<u32>) {
    let marked = (0..).zip(&items).filter(|(_, it)| it.1).map(|(at, _)| at).collect();
    (items.into_iter().map(|(it, _)| it).collect(), marked)
}

struct Walk<'a> {
    layout: &'a Layout,
    spec: &'a EventSpec,
    choice: &'a Choice<'a>,
    /// The part that is being visited, and the beginning of its fields' names.
    part: Part,
    prefix: String,
    fields: BTreeMap<String, (Part, Value)>,
    changed: BTreeSet<Part>,
}

impl<'a> Walk<'a> {
    fn new(layout: &'a Layout, spec: &'a EventSpec, choice: &'a Choice<'a>) -> Self {
        let (fields, changed) = (BTreeMap::new(), BTreeSet::new());
        Self { layout, spec, choice, part: Part::Details, prefix: String::new(), fields, changed }
    }

    fn enter(&mut self, part: Part, prefix: &str) {
        (self.part, self.prefix) = (part, prefix.to_owned());
    }

    fn field<T: Clone>(&mut self, name: &str, from: &T, to: &mut T, value: impl Fn(&T) -> Value) {
        let name = format!("{}{name}", self.prefix);
        if self.choice.get(name.as_str()) == Some(&true) {
            to.clone_from(from);
            self.changed.insert(self.part);
        }
        self.fields.insert(name, (self.part, value(to)));
    }

    /// Decides on values that can only be added, removed or replaced whole: true if some of their fields are taken, and
    /// none is kept.
    fn takes_whole<T: Clone>(
        &mut self,
        values: &[&T],
        visit: impl Fn(&mut Self, &T, &mut T),
    ) -> bool {
        let mut walk =
            Self { prefix: self.prefix.clone(), ..Self::new(self.layout, self.spec, self.choice) };
        for &value in values {
            visit(&mut walk, value, &mut value.clone());
        }
        let chosen = walk.fields.keys().filter_map(|name| self.choice.get(name.as_str()));
        let takes = chosen.min() == Some(&true);
        self.changed.extend(takes.then_some(self.part));
        takes
    }

    fn list<T: Clone>(
        &mut self,
        part: Part,
        (from, to): (&[T], &mut Vec<T>),
        name: impl Fn(&T) -> String,
        visit: impl Fn(&mut Self, &T, &mut T),
    ) {
        let prefixes = |items: &[T]| -> Vec<String> {
            let mut counts: BTreeMap<String, usize> = BTreeMap::new();
            let prefix =
                |it: &T| match *counts.entry(name(it)).and_modify(|count| *count += 1).or_insert(1)
                {
                    1 => format!("{}.", name(it)),
                    count => format!("{}#{count}.", name(it)),
                };
            items.iter().map(prefix).collect()
        };
        let (new, old) = (prefixes(from), prefixes(to));
        for (prefix, mut item) in old.iter().zip(std::mem::take(to)) {
            self.enter(part, prefix);
            match new.iter().zip(from).find(|(known, _)| *known == prefix) {
                Some((_, same)) => visit(self, same, &mut item),
                None if self.takes_whole(&[&item], &visit) => continue,
                None => {}
            }
            to.push(item);
        }
        for (at, (prefix, item)) in new.iter().zip(from).enumerate() {
            self.enter(part, prefix);
            if !old.contains(prefix) && self.takes_whole(&[item], &visit) {
                to.insert(at.min(to.len()), item.clone());
            }
        }
    }

    fn settings(&mut self, from: &Settings, to: &mut Settings) {
        self.details(from, to);
        self.tickets(from, to);
        self.charges(from, to);
        self.rules(from, to);
    }

    fn details(&mut self, from: &Settings, to: &mut Settings) {
        let spec = self.spec;
        let minutes = |&ms: &u64| json!((ms != 0).then(|| duration(ms, MINUTE_MS)));
        let after_start = |&ms: &u64| {
            json!((ms != 0).then(|| local_minutes(ms, spec) - local_minutes(spec.date_ms, spec)))
        };
        self.enter(Part::Details, "");
        fields!(self, from.spec(), to.event.spec, {
            "name": name => plain,
            "description": description => plain,
            "category": category => plain,
            "imageUrl": image_url => |url| json!((!url.is_empty()).then_some(url)),
        });
        self.enter(Part::SaleStart, "");
        fields!(self, from.spec(), to.event.spec, {
            "saleStartDate": sale_start_ms => |&ms| json!(time::rfc3339(ms)),
        });
        self.enter(Part::Times, "times.");
        fields!(self, from, to, {
            "doorsMinutesBefore": event.life.doors_before_ms => minutes,
            "endMinutesAfter": event.life.lasts_ms => minutes,
            "saleEndMinutesAfter": event.life.sale_ends_ms => after_start,
            "deskSaleEndMinutesAfter": event.desk_ends_ms => after_start,
        });
    }

    fn prices(&mut self, from: &[u64], to: &mut [u64]) {
        let (layout, currency) = (self.layout, &self.spec.currency);
        let used = layout.categories_with_places();
        let mut unused = Vec::new();
        let mut lowest = u64::MAX;
        for ((number, from), to) in (0..=u8::MAX).zip(from).zip(to) {
            if used.contains(&number) {
                let name = format!("prices.{}", layout.category_name(number.into()));
                self.field(&name, from, to, |&minor| json!(Amount::new(minor, currency)));
                lowest = lowest.min(*to);
            } else {
                unused.push(to);
            }
        }
        // A category without places must not widen the range of prices.
        for price in unused {
            *price = lowest;
        }
    }

    fn type_price(&mut self, from: &TypePrice, to: &mut TypePrice) {
        match (from, &mut *to) {
            (TypePrice::Fixed(from), TypePrice::Fixed(to)) => self.prices(from, to),
            (TypePrice::Share(from), TypePrice::Share(to)) => {
                self.field("percent", from, to, |&share| json!(Amount::percent(share)));
            }
            (TypePrice::Fixed(_), TypePrice::Share(_))
            | (TypePrice::Share(_), TypePrice::Fixed(_)) => {
                if self.takes_whole(&[from, &*to], Self::type_price) {
                    to.clone_from(from);
                }
            }
        }
    }

    fn tickets(&mut self, from: &Settings, to: &mut Settings) {
        self.enter(Part::Prices, "");
        self.prices(&from.spec().prices, &mut to.event.spec.prices);
        let types = (&*from.terms.ticket_types, &mut to.terms.ticket_types);
        self.list(
            Part::TicketTypes,
            types,
            |it| format!("ticketTypes.{}", it.0.name),
            |walk, (from, _), (to, _)| {
                walk.type_price(&from.price, &mut to.price);
                fields!(walk, from, to, {
                    "condition": condition => plain,
                    "maxPerBooking": per_booking_max => limit,
                    "companion": companion => plain,
                });
            },
        );
        let spec = self.spec;
        let day_of = |ms| local_minutes(ms, spec).div_euclid(DAY_MINUTES);
        let capacities = (&*from.terms.capacities, &mut to.terms.capacities);
        self.list(Part::Capacities, capacities, |it| format!("capacities.{}", it.0.name), |walk, (from, _), (to, _)| {
            fields!(walk, from, to, {
                "places": places => plain,
                "ticketTypes": ticket_types => plain,
                "daysAfter": day => |day| json!(day.map(|it| day_of(it.from_ms) - day_of(spec.date_ms))),
            });
        });
    }

    fn charges(&mut self, from: &Settings, to: &mut Settings) {
        let (layout, currency) = (self.layout, &self.spec.currency);
        let names =
            |all: &Vec<u32>| all.iter().map(|&it| layout.category_name(it)).collect::<Value>();
        let sum = |sum: &Sum| match *sum {
            Sum::PerPlace(minor) => json!({"perPlace": Amount::new(minor, currency)}),
            Sum::PerBooking(minor) => json!({"perBooking": Amount::new(minor, currency)}),
            Sum::Share(share) | Sum::RoundedShare(share) => {
                json!({"percent": Amount::percent(share)})
            }
        };
        let [new, mut fees] =
            [from, &*to].map(|it| with_marks(&it.terms.fees, &it.terms.price_rules.waived_fees));
        self.list(Part::Fees, (&new, &mut fees), |it| format!("fees.{}", it.0.name), |walk, from, to| {
            fields!(walk, from.0, to.0, { "amount": sum => sum, "categories": categories => names });
            walk.field("waivedIfFree", &from.1, &mut to.1, plain);
        });
        (to.terms.fees, to.terms.price_rules.waived_fees) = without_marks(fees);
        let [new, mut taxes] = [from, &*to]
            .map(|it| with_marks(&it.terms.taxes, &it.terms.price_rules.additional_taxes));
        self.list(
            Part::Taxes,
            (&new, &mut taxes),
            |it| format!("taxes.{}", it.0.name),
            |walk, from, to| {
                fields!(walk, from.0, to.0, {
                    "percent": rate => |&rate| json!(Amount::rate(rate)),
                    "included": included => plain,
                    "categories": categories => names,
                    "fees": fees => plain,
                });
                walk.field("additional", &from.1, &mut to.1, plain);
            },
        );
        (to.terms.taxes, to.terms.price_rules.additional_taxes) = without_marks(taxes);
        let mut policy = Vec::from_iter(to.terms.refund_policy);
        let policies = (from.terms.refund_policy.as_slice(), &mut policy);
        self.list(
            Part::RefundPolicy,
            policies,
            |_| "refundPolicy".to_owned(),
            |walk, from, to| {
                fields!(walk, from, to, {
                    "hoursBefore": notice_ms => |&ms| duration(ms, 60 * MINUTE_MS),
                    "fee": fee => sum,
                });
            },
        );
        to.terms.refund_policy = policy.pop();
    }

    fn rules(&mut self, from: &Settings, to: &mut Settings) {
        let seconds = |&ms: &u64| duration(ms, 1_000);
        self.enter(Part::Transfers, "transfers.");
        let copied = to
            .attributes
            .copied_from(&from.attributes, |copying| copying == Copying::WithTransfers);
        self.field("allowed", &copied, &mut to.attributes, |attributes| {
            json!(attributes.get_or_log(TRANSFERS_OFF).is_none())
        });
        self.enter(Part::Limits, "");
        fields!(self, from, to, {
            "holdSeconds": event.spec.hold_ttl_ms => seconds,
            "maxSeatsPerUser": event.spec.max_seats_per_user => limit,
            "limits.maxPlacesPerOrder": terms.limits.places_per_order_max => limit,
            "limits.maxHeldPlaces": terms.limits.held_places_max => limit,
            "limits.maxLapsedHolds": terms.limits.lapsed_holds_max => limit,
            "limits.noSingleSeats": terms.limits.no_single_seats => plain,
            "limits.accountsOnly": buyer_rules.accounts_only => plain,
            "limits.verifiedOnly": buyer_rules.verified_only => plain,
        });
        self.enter(Part::Risk, "risk.");
        fields!(self, from.risk, to.risk, { "lookFrom": look_from => limit, "refuseFrom": refuse_from => limit });
        self.enter(Part::Waitlist, "waitlist.");
        fields!(self, from.waitlist, to.waitlist, {
            "open": closed => |closed| json!(!closed),
            "offerSeconds": offer_ms => seconds,
        });
    }
}
