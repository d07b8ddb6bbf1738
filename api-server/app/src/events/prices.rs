//! Full prices: the amounts that buyers pay, with all fees and added taxes. The code that prices a booking in the
//! cluster computes them, so they equal what is charged.
//!
//! A ticket's full price is the total of an order of that ticket alone. It includes any fee per order, so an order of
//! several tickets can cost less than the sum of their full prices.

use api_base::i18n::{decimal, t};
use api_base::ticket_days::remove_expired_types;
use api_base::{money, time};
use rowlock_client::terms::{EventTerms, Sum, TicketType};
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Answered, Error};
use rowlock_proto::currency::steps;
pub use rowlock_types::terms::Price;
use rowlock_types::terms::{self as stored, Priced, Tariff};

use crate::access::max_age::{MaxAge, Reads};
use crate::app::App;
use crate::app::sellable::{self, Categories};
use crate::events::taxes::Taxes;
use crate::layout::Layout;

/// The prices of new bookings of one event.
#[derive(Clone, Debug)]
pub struct PriceList {
    currency: String,
    /// Price of each category, for an event without ticket types.
    categories: Vec<u64>,
    types: Vec<(TicketType, Vec<u64>)>,
    /// Tickets that are left of each of `types`; `None` if there is no such limit.
    left: Vec<Option<u32>>,
    fees: Vec<stored::Fee>,
    /// `fees` with each fee per order set to 0.
    ticket_fees: Vec<stored::Fee>,
    taxes: Vec<stored::Tax>,
    rules: stored::PriceRules,
    /// The taxes that are added to some price, such as `GST 5 %`.
    added_taxes: Vec<String>,
}

/// Reads an event's terms without their access codes and kept seats.
pub async fn read_terms(reads: &Reads<'_>, id: EventId) -> Result<Answered<EventTerms>, Error> {
    reads.read(|client| async move { client.terms_summary(id).await }).await
}

fn narrow(categories: &[u32]) -> Vec<u8> {
    categories.iter().filter_map(|&category| u8::try_from(category).ok()).collect()
}

impl PriceList {
    /// Returns the prices of an event as if it had no terms.
    pub fn plain(event: &Event) -> Self {
        Self {
            currency: event.spec.currency.clone(),
            categories: event.spec.prices.clone(),
            types: Vec::new(),
            left: Vec::new(),
            fees: Vec::new(),
            ticket_fees: Vec::new(),
            taxes: Vec::new(),
            rules: stored::PriceRules::default(),
            added_taxes: Vec::new(),
        }
    }

    /// Returns the prices under the event's terms, with all their ticket types.
    pub fn of(event: &Event, terms: &EventTerms) -> Self {
        let rules = &terms.price_rules;
        let fees = terms.fees.iter().map(|fee| stored::Fee {
            name: fee.name.clone(),
            kind: fee.sum,
            categories: narrow(&fee.categories),
        });
        let ticket_fees = fees.clone().map(|fee| match fee.kind {
            Sum::PerBooking(_) => stored::Fee { kind: Sum::PerBooking(0), ..fee },
            Sum::PerPlace(_) | Sum::Share(_) | Sum::RoundedShare(_) => fee,
        });
        let taxes = terms.taxes.iter().map(|tax| stored::Tax {
            name: tax.name.as_str().into(),
            rate: tax.rate,
            included: tax.included,
            categories: narrow(&tax.categories),
            fees: tax.fees.clone(),
        });
        Self {
            types: terms.ticket_types.clone(),
            left: terms.ticket_types.iter().map(|(it, _)| terms.tickets_left(&it.name)).collect(),
            fees: fees.collect(),
            ticket_fees: ticket_fees.collect(),
            taxes: taxes.collect(),
            rules: stored::PriceRules {
                additional_taxes: rules.additional_taxes.clone(),
                waived_fees: rules.waived_fees.clone(),
            },
            added_taxes: Taxes::of(terms).added(),
            ..Self::plain(event)
        }
    }

    /// Reads the event's terms. Ticket types whose last day is over are left out.
    pub async fn read(reads: &Reads<'_>, event: &Event) -> Result<Self, Error> {
        Ok(Self::on_sale(event, read_terms(reads, event.id).await?))
    }

    /// Like [`Self::read`], for terms from [`read_terms`].
    pub fn on_sale(event: &Event, found: Answered<EventTerms>) -> Self {
        let mut terms = found.value;
        remove_expired_types(&mut terms, time::now(found.at).ms());
        Self::of(event, &terms)
    }

    /// Returns the ticket types, each with its price in every category before fees and added taxes.
    pub fn types(&self) -> &[(TicketType, Vec<u64>)] {
        &self.types
    }

    pub fn is_sold_out(&self, ticket_type: &str) -> bool {
        let mut all = self.types.iter().zip(&self.left);
        all.any(|((it, _), left)| it.name == ticket_type && *left == Some(0))
    }

    /// Chooses a ticket type for each of `count` places: the first one that is left and within its limit per order.
    /// Returns nothing if the event has no types, or too few such tickets.
    pub fn usual_types(&self, count: usize) -> Vec<&str> {
        let types = self.types.iter().zip(&self.left).filter(|((it, _), _)| !it.companion);
        let tickets = types.flat_map(|((it, _), left)| {
            let limit = Some(it.per_booking_max).filter(|max| *max != 0);
            let most = limit.into_iter().chain(*left).min();
            std::iter::repeat_n(it.name.as_str(), most.map_or(count, |most| most as usize))
        });
        let chosen: Vec<&str> = tickets.take(count).collect();
        if chosen.len() == count { chosen } else { Vec::new() }
    }

    /// Returns a price before fees and added taxes. An empty `ticket_type` stands for the usual one.
    pub fn face_value(&self, category: usize, ticket_type: &str) -> u64 {
        let usual = || self.usual_types(1).first().copied().unwrap_or("");
        let name = if ticket_type.is_empty() { usual() } else { ticket_type };
        let its = self.types.iter().find(|(it, _)| it.name == name).or(self.types.first());
        let prices = its.map_or(&self.categories, |(_, prices)| prices);
        prices.get(category).copied().unwrap_or(0)
    }

    fn price_with(
        &self,
        fees: &[stored::Fee],
        places: impl Iterator<Item = (usize, u64)>,
    ) -> Price {
        let places = places.map(|(category, price)| (u8::try_from(category).ok(), price));
        let places: Vec<Priced> = places.collect();
        let steps = steps(self.currency.as_bytes());
        Tariff { promotion: None, fees, taxes: &self.taxes, rules: &self.rules, steps }
            .price(&places)
    }

    /// Prices places, each given by its category and face value, with a discount that applies to all categories.
    pub(crate) fn with_discount(&self, discount: Sum, places: &[(u32, u64)]) -> Price {
        let discount = match discount {
            Sum::PerPlace(minor) => stored::Discount::PerPlace(minor),
            Sum::PerBooking(minor) => stored::Discount::PerBooking(minor),
            Sum::Share(hundredths) => stored::Discount::Share(hundredths),
            Sum::RoundedShare(hundredths) => stored::Discount::RoundedShare(hundredths),
        };
        let promotion = stored::Promotion {
            code: String::new(),
            discount,
            categories: Vec::new(),
            uses_max: 0,
            uses_per_user_max: 0,
            places_min: 0,
            from_ms: 0,
            until_ms: 0,
            closed: false,
        };

        let places = places.iter().map(|&(category, price)| (u8::try_from(category).ok(), price));
        let places: Vec<Priced> = places.collect();
        let Self { fees, taxes, rules, .. } = self;
        let steps = steps(self.currency.as_bytes());
        Tariff { promotion: Some(&promotion), fees, taxes, rules, steps }.price(&places)
    }

    /// Prices an order without a promotion. Each ticket is given by its category and its type.
    pub fn quote<'a>(&self, tickets: impl IntoIterator<Item = (usize, &'a str)>) -> Price {
        let priced = |(category, name): (usize, &str)| (category, self.face_value(category, name));
        self.price_with(&self.fees, tickets.into_iter().map(priced))
    }

    /// Returns the total of [`quote`](Self::quote).
    pub fn total<'a>(&self, tickets: impl IntoIterator<Item = (usize, &'a str)>) -> u64 {
        self.quote(tickets).total()
    }

    /// Returns the full price of a ticket. An empty `ticket_type` stands for the usual one.
    pub fn full_of(&self, category: usize, ticket_type: &str) -> u64 {
        self.total([(category, ticket_type)])
    }

    /// Returns the full price of a ticket of the usual type.
    pub fn full(&self, category: usize) -> u64 {
        self.full_of(category, "")
    }

    /// Returns the full price of each category.
    pub fn all(&self) -> Vec<u64> {
        (0..self.categories.len()).map(|category| self.full(category)).collect()
    }

    /// Returns the lowest and the highest full price of the categories that [`sellable::categories`] has found.
    pub fn range(&self, categories: &Categories) -> Option<(u64, u64)> {
        let prices: Vec<u64> = categories.iter().map(|&it| self.full(it.into())).collect();
        Some((*prices.iter().min()?, *prices.iter().max()?))
    }

    /// Returns the total of places, each given by its category and face value, without the fees per order.
    pub fn without_order_fees(&self, places: &[(usize, u64)]) -> u64 {
        self.price_with(&self.ticket_fees, places.iter().copied()).total()
    }

    /// Returns the names of the fees per order that these places pay, and their sum with the taxes added to them.
    pub fn order_fees(&self, places: &[(usize, u64)]) -> (Vec<&str>, u64) {
        let applies = |fee: &&stored::Fee| {
            let is_its = |it: &u8| places.iter().any(|place| place.0 == usize::from(*it));
            matches!(fee.kind, Sum::PerBooking(1..))
                && (fee.categories.is_empty() || fee.categories.iter().any(is_its))
        };
        let names = self.fees.iter().filter(applies).map(|fee| fee.name.as_str());
        let total = self.price_with(&self.fees, places.iter().copied()).total();
        (names.collect(), total.saturating_sub(self.without_order_fees(places)))
    }

    /// Returns true if every order costs the sum of its tickets' full prices.
    pub fn adds_up(&self) -> bool {
        self.added_taxes.is_empty()
            && self.fees.iter().all(|it| matches!(it.kind, Sum::PerPlace(_)))
    }

    /// Returns the sentence that names the fees and added taxes in the full prices; empty if there are none.
    pub fn note(&self, layout: &Layout) -> String {
        let fee = |fee: &stored::Fee| {
            let sum = match fee.kind {
                Sum::PerPlace(minor) => t!("{0} per ticket", money::display(minor, &self.currency)),
                Sum::PerBooking(minor) => {
                    t!("{0}, once per order", money::display(minor, &self.currency))
                }
                Sum::Share(part) | Sum::RoundedShare(part) => {
                    format!("{} %", decimal(&money::percentage(part)))
                }
            };
            let only = fee.categories.iter().map(|&it| layout.category_name(it.into()));
            let parts: Vec<&str> = std::iter::once(sum.as_str()).chain(only).collect();
            format!("{} ({})", fee.name, parts.join(", "))
        };
        let all: Vec<String> =
            self.fees.iter().map(fee).chain(self.added_taxes.iter().cloned()).collect();
        if all.is_empty() { String::new() } else { t!("Prices include {0}.", all.join(", ")) }
    }
}

/// Returns the lowest and the highest full price of an event from stale reads, or `None` if it can't be read.
pub async fn range_of(app: &App, id: EventId) -> Option<(u64, u64)> {
    let reads = MaxAge::default_for(false).reads(app, id);
    // The cached event may have old prices.
    let event = reads.read(|client| async move { client.event(id).await }).await.ok()?.value;
    let prices = PriceList::read(&reads, &event).await.ok()?;
    prices.range(&sellable::categories(app, &event).await)
}
