//! Ticket types: their prices and limits.

use rowlock_proto::error_code::ErrorCode;

use super::count_of;
use crate::data::{Booking, Cart, Event, Place, Response, refuse};

/// A place and its ticket type.
pub(super) type TypedPlace = (Place, String);

impl Event {
    /// Returns the ticket type of each place in a cart.
    pub(crate) fn ticket_types_of(
        &self,
        cart: &Cart,
        now_ms: u64,
    ) -> Result<Vec<String>, Box<Response>> {
        self.ticket_types_among(&self.terms.types_on_sale, cart, now_ms)
    }

    /// Like [`Self::ticket_types_of`], but also accepts types that were taken off sale.
    pub(crate) fn known_ticket_types_of(
        &self,
        cart: &Cart,
        now_ms: u64,
    ) -> Result<Vec<String>, Box<Response>> {
        let known: Vec<String> = self.terms.ticket_types.iter().map(|it| it.name.clone()).collect();
        self.ticket_types_among(&known, cart, now_ms)
    }

    fn ticket_types_among(
        &self,
        accepted: &[String],
        cart: &Cart,
        now_ms: u64,
    ) -> Result<Vec<String>, Box<Response>> {
        let on_sale = &self.terms.types_on_sale;
        let mut names = cart.ticket_types.clone();
        names.resize(cart.quantity(), String::new());
        if names.iter().any(|name| !name.is_empty() && !accepted.contains(name)) {
            return Err(Box::new(refuse(ErrorCode::TicketTypeUnknown)));
        }
        let current = on_sale.iter().find(|name| !self.has_expired(name, now_ms));
        if let Some(first) = current.or(on_sale.first()) {
            names.iter_mut().filter(|it| it.is_empty()).for_each(|it| it.clone_from(first));
        }
        if names.iter().any(|name| self.has_expired(name, now_ms)) {
            return Err(Box::new(refuse(ErrorCode::TicketTypeExpired)));
        }
        Ok(names)
    }

    /// Returns true if the ticket type has days, and all of them are over.
    pub(crate) fn has_expired(&self, ticket_type: &str, now_ms: u64) -> bool {
        let its = self.terms.capacities.iter();
        let its = its.filter(|it| it.ticket_types.iter().any(|name| name == ticket_type));
        let days: Vec<(u64, u64)> = its.filter_map(|it| it.day).collect();
        !days.is_empty() && days.iter().all(|&(_, until_ms)| until_ms <= now_ms)
    }

    pub(crate) fn price_of(&self, place: Place, ticket_type: &str) -> u64 {
        let category = self.category_of(place);
        match self.terms.ticket_types.iter().find(|known| known.name == ticket_type) {
            None => self.prices[category],
            Some(known) if known.fixed.is_empty() => {
                (self.prices[category] * known.share + 5_000) / 10_000
            }
            Some(known) => known.fixed[category],
        }
    }

    /// Refuses a change from `before` to `after` that newly breaks a limit of a ticket type.
    pub(crate) fn check_ticket_type_limits(
        &self,
        before: &[TypedPlace],
        after: &[TypedPlace],
    ) -> Option<Response> {
        let is_wheelchair = |place: Place| match place {
            Place::Seat(seat) => self.seat_info[seat as usize].wheelchair,
            Place::Area(_) => false,
        };
        let refused =
            |max: u32| Some(Response::Refused(ErrorCode::TicketTypeLimit, Vec::new(), max.into()));
        for ticket_type in &self.terms.ticket_types {
            let of = |all: &[TypedPlace]| {
                count_of(all.iter().filter(|it| it.1 == ticket_type.name).count())
            };
            let others = |all: &[TypedPlace]| {
                count_of(
                    all.iter().filter(|it| it.1 != ticket_type.name && is_wheelchair(it.0)).count(),
                )
            };
            if ticket_type.max != 0 && of(after) > ticket_type.max && of(after) > of(before) {
                return refused(ticket_type.max);
            }
            let unaccompanied = |all: &[TypedPlace]| of(all).saturating_sub(others(all));
            if ticket_type.companion && unaccompanied(after) > unaccompanied(before) {
                return refused(others(after));
            }
        }
        None
    }
}

impl Booking {
    /// Returns the booking's places with their ticket types, leaving out the places `without`.
    pub(crate) fn typed_places(&self, without: &[u32]) -> Vec<TypedPlace> {
        let current = self.places().into_iter().filter(|(number, ..)| !without.contains(number));
        current
            .map(|(number, place, _)| (place, self.terms.ticket_types[number as usize].clone()))
            .collect()
    }
}
