//! Ticket types, such as adult, child and carer: their prices, and how many of each an order may have.
//!
//! A type's number never changes. Bookings refer to types by number, and store their own prices. So nothing that is held
//! or sold changes with the types. Only a season needs some of them to stay (`seasons.rs`).
//!
//! The code handles these failures:
//! - A request names no types: its places get the first type that is on sale and has not expired.
//! - On Saturday, a buyer asks for Friday's ticket: refused. A pass is sold until its last day is over.
//! - A ticket's last day ends while it is held: the hold can't be paid or extended while it has that ticket.
//! - A buyer takes a wheelchair place to get a carer's ticket for nothing, and gives the place back: refused. Only
//!   the organiser may leave more such tickets than there are wheelchair places.
//! - Limits are lowered after a sale: a change of the booking is refused only if it adds tickets over the limit.

use rowlock_proto::currency::steps;
use rowlock_proto::error_code::ErrorCode;
use rowlock_types::terms::{TicketType, TypePrice, WHOLE, about, round_to_step};
use rowlock_types::{Answer, AreaLine, Refusal, Reply};

use crate::events::catalogue::price_count_mismatch;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::record_key::RecordKey;
use crate::replay::Rules;
use crate::request::{refuse, reject};
use crate::seats::booking::{Place, Typed};
use crate::seats::priced_seats::PricedSeats;

/// Maximum number of ticket types of one event, old ones included: bookings store the number in a byte.
const TYPES_MAX: usize = 200;

/// Returns the places of a cart with the numbers of their ticket types; 0 if none is given.
pub(crate) fn places_with_types(seats: &[u32], areas: &[AreaLine], types: &[u8]) -> Vec<Typed> {
    let standing = areas.iter().flat_map(|line| {
        let count = usize::try_from(line.count).unwrap_or(usize::MAX);
        std::iter::repeat_n(Place::Area(line.area), count)
    });
    let types = types.iter().copied().chain(std::iter::repeat(0));
    seats.iter().map(|&seat| Place::Seat(seat)).chain(standing).zip(types).collect()
}

impl Terms {
    /// Returns the number of the ticket type `name`, if it is on sale.
    fn type_no(&self, name: &str) -> Option<u8> {
        let named =
            |no: &u8| self.ticket_type(*no).is_some_and(|ticket_type| ticket_type.name == name);
        self.types_on_sale.iter().copied().find(named)
    }

    /// Returns true if the ticket type is valid on certain days, and the last one is over at `cutoff_ms`.
    pub(super) fn is_expired(&self, no: u8, cutoff_ms: u64) -> bool {
        let capacities = self.capacities.iter().filter(|capacity| capacity.types.contains(&no));
        let last_ms = capacities.filter_map(|capacity| Some(capacity.day?.until_ms)).max();
        last_ms.is_some_and(|until_ms| until_ms <= cutoff_ms)
    }

    /// Refuses if one of the ticket types has expired at `cutoff_ms`.
    pub(crate) fn check_none_expired(
        &self,
        mut types: impl Iterator<Item = u8>,
        cutoff_ms: u64,
    ) -> Result<(), Refusal> {
        let expired = types.find(|&no| self.is_expired(no, cutoff_ms));
        match expired.and_then(|no| self.ticket_type(no)) {
            Some(ticket_type) => Err(about(ErrorCode::TicketTypeExpired, &ticket_type.name)),
            None => Ok(()),
        }
    }

    /// Returns the type of places that name none. It has expired only if all types have.
    fn default_type(&self, cutoff_ms: u64) -> Option<u8> {
        let current = self.types_on_sale.iter().find(|&&no| !self.is_expired(no, cutoff_ms));
        current.or(self.types_on_sale.first()).copied()
    }
}

impl Event {
    /// Returns the current price of ticket type `no` in `category`.
    pub(crate) fn price_for_type(&self, category: u8, no: u8) -> u64 {
        let category = usize::from(category);
        let full = self.spec.prices.get(category).copied().unwrap_or(0);
        let ticket_type = self.terms.as_deref().and_then(|terms| terms.ticket_type(no));

        match ticket_type.map(|ticket_type| &ticket_type.price) {
            None => full,
            Some(TypePrice::Fixed(prices)) => prices.get(category).copied().unwrap_or(full),
            Some(TypePrice::Share(hundredths)) => {
                let part = u128::from(full) * u128::from(*hundredths);
                round_to_step(part, WHOLE.into(), steps(&self.spec.currency).charged)
            }
        }
    }

    /// Returns the price of each seat, and the places in areas as lines with one price each.
    pub(crate) fn price_places(
        &self,
        seats: &[u32],
        areas: &[AreaLine],
        types: &[u8],
    ) -> (PricedSeats, Vec<AreaLine>) {
        // Each call of `price` consumes one type, so places are priced in their order: seats first, then areas.
        let mut types = types.iter().copied().chain(std::iter::repeat(0));
        let mut price = |place| {
            let no = types.next().unwrap_or(0);
            self.category(place).map_or(0, |category| self.price_for_type(category, no))
        };
        let seated = PricedSeats::new(seats, seats.iter().map(|&seat| price(Place::Seat(seat))));

        let mut lines: Vec<AreaLine> = Vec::new();
        for &AreaLine { area, count, .. } in areas {
            for _ in 0..count {
                let price = price(Place::Area(area));
                match lines.last_mut().filter(|line| (line.area, line.price) == (area, price)) {
                    Some(line) => line.count += 1,
                    None => lines.push(AreaLine { area, count: 1, price }),
                }
            }
        }

        (seated, lines)
    }

    /// Returns the type numbers of `count` places. `names` has one name for each place, or none at all; an empty name
    /// stands for the default type. Returns nothing if the event has no types. Refuses types that have expired at
    /// `cutoff_ms`.
    pub(crate) fn resolve_type_names(
        &self,
        names: &[String],
        count: u32,
        cutoff_ms: u64,
    ) -> Result<Vec<u8>, Refusal> {
        let terms = self.terms.as_deref();
        let default_type = terms.and_then(|terms| terms.default_type(cutoff_ms));
        let number = |name: &String| {
            let known = terms.and_then(|terms| terms.type_no(name));
            let known = if name.is_empty() { default_type } else { known };
            known.ok_or_else(|| about(ErrorCode::TicketTypeUnknown, name))
        };

        let types: Vec<u8> = match default_type {
            None if names.iter().all(String::is_empty) => return Ok(Vec::new()),
            Some(default_type) if names.is_empty() => {
                vec![default_type; usize::try_from(count).unwrap_or(usize::MAX)]
            }
            Some(_) | None => names.iter().map(number).collect::<Result<_, _>>()?,
        };

        if let Some(terms) = terms {
            terms.check_none_expired(types.iter().copied(), cutoff_ms)?;
        }
        Ok(types)
    }

    /// Like [`Self::resolve_type_names`], but also accepts types that were taken off sale.
    pub(crate) fn resolve_known_type_names(
        &self,
        names: &[String],
        count: u32,
        cutoff_ms: u64,
    ) -> Result<Vec<u8>, Refusal> {
        let names_a_type = names.iter().any(|name| !name.is_empty());
        let Some(terms) = self.terms.as_deref().filter(|_| names_a_type) else {
            return self.resolve_type_names(names, count, cutoff_ms);
        };

        let default_type = terms.default_type(cutoff_ms).unwrap_or(0);
        let number = |name: &String| {
            if name.is_empty() {
                return Ok(default_type);
            }
            let known = (1..=u8::MAX).zip(&terms.types).find(|(_, known)| known.name == *name);
            known.map(|(no, _)| no).ok_or_else(|| about(ErrorCode::TicketTypeUnknown, name))
        };
        let types: Vec<u8> = names.iter().map(number).collect::<Result<_, _>>()?;

        terms.check_none_expired(types.iter().copied(), cutoff_ms)?;
        Ok(types)
    }

    /// Refuses if one of the ticket types was taken off sale.
    pub(crate) fn check_types_on_sale(&self, types: &[u8]) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref() else { return Ok(()) };

        let mut off_sale = types.iter().filter(|&no| !terms.types_on_sale.contains(no));
        match off_sale.find_map(|&no| terms.ticket_type(no)) {
            Some(ticket_type) => Err(about(ErrorCode::TicketTypeUnknown, &ticket_type.name)),
            None => Ok(()),
        }
    }

    /// Returns the ticket types of a new booking's places. Refuses types that exceed their limits or a capacity.
    pub(crate) fn check_new_types(
        &self,
        names: &[String],
        seats: &[u32],
        areas: &[AreaLine],
        cutoff_ms: u64,
    ) -> Result<Vec<u8>, Refusal> {
        let count = areas.iter().fold(seats.len(), |sum, line| sum + line.count as usize);
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        let types = self.resolve_type_names(names, count, cutoff_ms)?;

        let has_limits = |terms: &Terms| !terms.types.is_empty() || !terms.capacities.is_empty();
        if self.terms.as_deref().is_some_and(has_limits) {
            let typed = places_with_types(seats, areas, &types);
            self.check_types(&[], &typed)?;
            self.check_capacities(&typed)?;
        }
        Ok(types)
    }

    /// Refuses a customer's change of a booking if `after` exceeds a ticket type's limit by more than `before` did.
    pub(crate) fn check_types(&self, before: &[Typed], after: &[Typed]) -> Result<(), Refusal> {
        let Some(terms) = self.terms.as_deref() else {
            return Ok(());
        };

        let refused = |ticket_type: &TicketType, limit: u32| {
            let limit = limit.into();
            reject(Refusal { limit, ..about(ErrorCode::TicketTypeLimit, &ticket_type.name) })
        };
        let count = |places: &[Typed], pick: &dyn Fn(&Typed) -> bool| {
            u32::try_from(places.iter().filter(|place| pick(place)).count()).unwrap_or(u32::MAX)
        };
        let is_wheelchair = |(place, _): &Typed| match place {
            Place::Seat(seat) => self.layout.wheelchairs.binary_search(seat).is_ok(),
            Place::Area(_) => false,
        };

        for (no, ticket_type) in (1..).zip(&terms.types) {
            let has_type = |(_, type_no): &Typed| *type_no == no;
            let had = count(before, &has_type);
            let has = count(after, &has_type);
            if ticket_type.per_booking_max != 0 && has > ticket_type.per_booking_max.max(had) {
                return refused(ticket_type, ticket_type.per_booking_max);
            }

            // A companion may sit on a wheelchair place, but that place then allows no companion ticket.
            let wheelchairs =
                |places| count(places, &|place| is_wheelchair(place) && !has_type(place));
            let unaccompanied = |count: u32, places| count.saturating_sub(wheelchairs(places));
            if ticket_type.companion && unaccompanied(has, after) > unaccompanied(had, before) {
                return refused(ticket_type, wheelchairs(after));
            }
        }
        Ok(())
    }
}

/// Returns the time against which ticket types are checked for expiry. It is 0 in cluster version 1, which also sells
/// days that are over.
pub(crate) fn days_cutoff_ms(clock_ms: u64, rules: Rules) -> u64 {
    if rules.ticket_types_expire() { clock_ms } else { 0 }
}

impl Context<'_> {
    pub(crate) fn days_cutoff_ms(&self) -> u64 {
        days_cutoff_ms(self.outbox.clock.now_ms, self.outbox.rules())
    }

    /// Puts these types on sale, in this order. Places that are held or sold keep their types.
    pub(crate) fn set_ticket_types(&mut self, types: &[TicketType]) -> Answer {
        self.check_types_of_seasons(types)?;

        let event = self.event_with_editable_terms()?;
        let categories = event.spec.prices.len();
        for it in types {
            if let TypePrice::Fixed(prices) = &it.price
                && prices.len() != categories
            {
                return price_count_mismatch(categories, prices.len());
            }
        }
        let terms = event.terms_mut();
        let (mut all, mut on_sale) = (terms.types.clone(), Vec::new());
        for new in types {
            let known = all.iter().position(|known| known.name == new.name);
            match known.and_then(|at| all.get_mut(at)) {
                Some(known) => known.clone_from(new),
                None => all.push(new.clone()),
            }
            let number = known.map_or(all.len(), |at| at + 1);
            on_sale.push(u8::try_from(number).unwrap_or(u8::MAX));
        }
        if all.len() > TYPES_MAX {
            return refuse(ErrorCode::TermsFull);
        }
        if (&all, &on_sale) != (&terms.types, &terms.types_on_sale) {
            (terms.types, terms.types_on_sale) = (all, on_sale);
            let no = event.no();
            self.outbox.touch(RecordKey::Terms(no));
            self.event_changed();
        }
        Ok(Reply::Done)
    }
}
