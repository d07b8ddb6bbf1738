//! Season tickets: holds at the season's prices, which are paid only together, as one order.

use std::collections::BTreeSet;

use rowlock_proto::error_code::ErrorCode;

use super::bookings_in;
use crate::data::{
    Booking, BookingNo, BookingState, Cart, Event, EventState, Model, Order, Place, Response,
    SeasonHold, SeasonPlaces, SeasonPrices, SeasonStep, TypedPrice, refuse,
};
use crate::hold::{PricedPlace, check_availability, check_state, check_user_limit};
use crate::moves::{Outcome, require};
use crate::terms::{Purpose, count_of};

/// Longest time for which a hold keeps its places.
pub(super) const SEASON_HOLD_MS_MAX: u64 = 90 * 86_400_000;

/// A seat of a sold season ticket: the booking, the number of the place, and the seat.
type SubscribedSeat = (BookingNo, u32, u32);

pub(super) fn check(refusal: Option<Response>) -> Outcome {
    refusal.map_or(Ok(()), |refusal| Err(Box::new(refusal)))
}

impl SeasonPlaces {
    /// Returns the standing places, after these seats.
    pub(super) fn with_seats(&self, seats: &[u32]) -> Vec<Place> {
        let standing = self.standing.iter().copied().map(Place::Area);
        seats.iter().copied().map(Place::Seat).chain(standing).collect()
    }
}

impl SeasonPrices {
    pub(super) fn ticket_types(&self) -> Vec<String> {
        self.by_place.iter().map(|(ticket_type, _)| ticket_type.clone()).collect()
    }
}

impl Booking {
    pub(crate) const fn is_season(&self) -> bool {
        self.ledger.season.is_some()
    }

    /// Returns false if the order would divide this booking's season ticket.
    pub(super) fn stays_whole_in(&self, own: BookingNo, order: &Order) -> bool {
        let Some(date) = &self.ledger.season else { return true };
        match date.lead {
            Some(lead) => order.lead == lead,
            None => {
                let linked: BTreeSet<BookingNo> = date.parts.iter().copied().collect();
                order.lead == own && bookings_in(&order.parts()) == linked
            }
        }
    }

    /// True if this is a further date of the same renewal under another lead, with the places that `hold` asks for.
    fn precedes(&self, hold: &SeasonHold) -> bool {
        let (Some(own), new) = (&self.ledger.season, &hold.date) else { return false };
        let is_same_renewal =
            own.is_renewal && new.is_renewal && own.season == new.season && self.user == hold.user;
        let has_places =
            self.seats == new.places.seats && own.places.standing == new.places.standing;
        let has_other_lead = own.lead.is_some() && own.lead != new.lead;
        self.state == BookingState::Held && is_same_renewal && has_places && has_other_lead
    }

    /// Returns the seat of the season ticket that a place stands in for, if it is a substitute.
    pub(crate) fn substituted_seat(&self, number: u32) -> Option<Place> {
        let own = &self.ledger.season.as_ref()?.places.seats;
        let held = self.seats.get(number as usize)?;
        (!own.contains(held)).then(|| Place::Seat(own[number as usize]))
    }

    pub(super) fn priced_places_with_types(&self) -> Vec<PricedPlace> {
        let places = self.all_places().into_iter().zip(self.terms.ticket_types.iter().cloned());
        places.map(|((place, price), ticket_type)| (place, price, ticket_type)).collect()
    }
}

impl Event {
    /// Returns those of `seats` that are allocated to one of the `shared` channels.
    pub(crate) fn shared_seats(&self, seats: &[u32], shared: &[String]) -> Vec<u32> {
        let allocated = self.terms.allocated.iter();
        let found =
            allocated.filter(|(seat, channel)| seats.contains(seat) && shared.contains(channel));
        found.map(|(seat, _)| *seat).collect()
    }

    /// Gives `channel` those of `seats` that are allocated. This is only for a copy on which a request is tried: a
    /// shared seat stays with its own season.
    pub(crate) fn lend(&mut self, seats: &[u32], channel: &str) {
        for (seat, its_channel) in &mut self.terms.allocated {
            if seats.contains(seat) {
                channel.clone_into(its_channel);
            }
        }
    }

    /// Returns a copy of the event in which a booking has given its places back.
    pub(super) fn without_booking(&self, number: u32) -> Self {
        let mut copy = self.clone();
        copy.bookings[number as usize - 1].state = BookingState::Released;
        copy
    }

    /// Returns the price of each place of a season ticket. The places must exist.
    pub(super) fn season_prices(&self, places: &SeasonPlaces, prices: &SeasonPrices) -> Vec<u64> {
        if !prices.by_place.is_empty() {
            return prices.by_place.iter().map(|(_, price)| *price).collect();
        }

        let places = places.with_seats(&places.seats).into_iter();
        places.map(|place| prices.by_category[self.category_of(place)]).collect()
    }

    /// Replaces all places of a hold, as if it had been granted with these.
    pub(super) fn regrant(&mut self, number: u32, places: &[PricedPlace]) {
        let at = number as usize - 1;
        let fresh = self.new_hold(0, (0, 0), &self.bookings[at].cart, places);

        let hold = &mut self.bookings[at];
        hold.seats = fresh.seats;
        hold.prices = fresh.prices;
        hold.areas = fresh.areas;
        hold.terms.categories = fresh.terms.categories;
        hold.terms.ticket_types = fresh.terms.ticket_types;
    }

    /// Season tickets are sold before single ones, so the start of the sale does not apply. A pause stops no renewal.
    fn check_season_sale(&self, now_ms: u64, hold: &SeasonHold) -> Outcome {
        let is_only_paused = self.state == EventState::Paused && self.grace.is_none();
        if !(hold.date.is_renewal && is_only_paused) {
            check(check_state(self, hold.desk))?;
        }

        let desk_closes_ms = self.desk_closes_ms_for("");
        require(!hold.desk || now_ms < desk_closes_ms, ErrorCode::SaleClosed, desk_closes_ms)?;
        require(now_ms < self.date_ms, ErrorCode::SaleClosed, self.date_ms)?;

        let is_public = !hold.desk && !hold.date.is_renewal;
        require(!(is_public && self.needs_queue_pass(hold.user)), ErrorCode::QueuePassNeeded, 0)?;

        require(hold.until_ms == 0 || hold.until_ms > now_ms, ErrorCode::BookingExpired, 0)?;
        require(hold.until_ms <= now_ms + SEASON_HOLD_MS_MAX, ErrorCode::Invalid, 0)?;

        let has_channel = self.terms.channels.iter().any(|channel| channel.name == hold.channel);
        require(has_channel, ErrorCode::ChannelNotFound, 0)
    }

    /// Returns the ticket types of a new season ticket's places. All limits for buyers apply.
    fn check_new_subscription(
        &self,
        now_ms: u64,
        hold: &SeasonHold,
        cart: &Cart,
    ) -> Result<Vec<String>, Box<Response>> {
        let at_desk = Purpose::Change { keeps: 0, paid: true, grows: true };
        let purpose = if hold.desk { at_desk } else { Purpose::NewHold };
        let quantity = cart.quantity();
        check(check_availability(self, cart))?;
        check(check_user_limit(self, hold.user, cart, quantity))?;
        check(self.check_terms_in(&hold.channel, hold.user, cart, count_of(quantity), purpose))?;

        let ticket_types = self.ticket_types_of(cart, now_ms)?;
        let typed =
            Vec::from_iter(cart.places_with(&cart.seats).into_iter().zip(ticket_types.clone()));
        check(self.check_ticket_type_limits(&[], &typed))?;
        check(self.check_capacities(&typed))?;
        Ok(ticket_types)
    }

    /// Returns the index of the booking that the request has made before.
    fn earlier_season_hold(
        &self,
        hold: &SeasonHold,
        request: &Cart,
    ) -> Result<Option<usize>, Box<Response>> {
        let found = self.bookings.iter().position(|booking| booking.has_key(hold.user, hold.key));
        let Some(at) = found else { return Ok(None) };
        let earlier = &self.bookings[at];

        // A renewal is recognised whatever places it has, since it may have been amended.
        let was_renewal = earlier.ledger.season.as_ref().is_some_and(|date| date.is_renewal);
        let is_same_renewal =
            hold.date.is_renewal && was_renewal && earlier.cart.season == request.season;
        let is_same_request = (&earlier.cart.season, &earlier.cart.seats, &earlier.cart.areas)
            == (&request.season, &request.seats, &request.areas);

        require(is_same_renewal || is_same_request, ErrorCode::IdempotencyKeyReused, 0)?;
        Ok(Some(at))
    }

    /// Returns the index of the booking.
    fn hold_for_season(&mut self, now_ms: u64, hold: &SeasonHold) -> Result<usize, Box<Response>> {
        let SeasonHold { user, key, date, .. } = hold;
        let places = date.places.with_seats(&date.places.seats);

        // A retry may name other prices and ticket types, and another expiry.
        let season = Some(Box::new((date.season.clone(), date.lead)));
        let request = Cart { season, ..Cart::of_places(&places, Vec::new()) };
        if let Some(at) = self.earlier_season_hold(hold, &request)? {
            return Ok(at);
        }
        check(self.cached_refusal(now_ms, (*user, *key), &request))?;
        require(!self.is_season_closed(&date.season), ErrorCode::SalePaused, 0)?;
        self.check_season_sale(now_ms, hold)?;

        let cart =
            Cart { desk: hold.desk, ticket_types: hold.prices.ticket_types(), ..request.clone() };
        let predecessor = self.bookings.iter().rposition(|booking| booking.precedes(hold));
        let mut trial = self.clone();
        match predecessor {
            Some(at) => {
                trial.bookings[at].state = BookingState::Released;
                trial.lend(&cart.seats, &hold.channel);
            }
            None => trial.lend(&self.shared_seats(&cart.seats, &hold.shared), &hold.channel),
        }

        // A renewal always has the same key, so its refusal is not cached.
        let ticket_types = if date.is_renewal {
            trial.check_renewal(now_ms, &hold.channel, &cart)?
        } else {
            trial.check_new_subscription(now_ms, hold, &cart).inspect_err(|refusal| {
                self.cache_refusal(now_ms, (*user, *key), &request, refusal)
            })?
        };

        let prices = self.season_prices(&date.places, &hold.prices);
        let places = priced(places, prices, ticket_types);
        let mut booking = self.new_hold(now_ms, (*user, *key), &cart, &places);
        booking.ledger.season = Some(date.clone());
        booking.terms.channel.clone_from(&hold.channel);
        if hold.until_ms != 0 {
            booking.expires_ms = hold.until_ms;
        }

        // No fees are added to a season's price, and its buyer can't return single dates.
        booking.remove_fees();
        booking.terms.refund_policy = None;

        if let Some(at) = predecessor {
            self.bookings[at].state = BookingState::Released;
        }
        self.bookings.push(booking);
        Ok(self.bookings.len() - 1)
    }

    fn set_season_types(&mut self, now_ms: u64, number: u32, wanted: &[TypedPrice]) -> Outcome {
        let hold = &self.bookings[number as usize - 1];
        let Some(date) = &hold.ledger.season else {
            return Err(Box::new(refuse(ErrorCode::Invalid)));
        };
        hold.check_unsold()?;
        let before = hold.typed_places(&[]);
        require(wanted.len() == before.len(), ErrorCode::Invalid, 0)?;

        let places: Vec<Place> = before.iter().map(|(place, _)| *place).collect();
        let (names, prices): (Vec<String>, Vec<u64>) = wanted.iter().cloned().unzip();
        let ticket_types = self.ticket_types_of(&Cart::of_places(&places, names), now_ms)?;
        let after = Vec::from_iter(places.iter().copied().zip(ticket_types.clone()));
        let places = priced(places, prices, ticket_types);
        if places == hold.priced_places_with_types() {
            return Ok(());
        }

        if !date.is_renewal {
            check(self.check_ticket_type_limits(&before, &after))?;
        }
        check(self.without_booking(number).check_capacities(&after))?;
        self.regrant(number, &places);
        Ok(())
    }
}

pub(super) fn priced(
    places: Vec<Place>,
    prices: Vec<u64>,
    ticket_types: Vec<String>,
) -> Vec<PricedPlace> {
    let all = places.into_iter().zip(prices).zip(ticket_types);
    all.map(|((place, price), ticket_type)| (place, price, ticket_type)).collect()
}

impl Model {
    pub(crate) fn hold_for_season(
        &mut self,
        event_no: usize,
        sender: u64,
        hold: &SeasonHold,
    ) -> Response {
        if sender != 0 {
            return refuse(ErrorCode::NotAllowed);
        }

        let now_ms = self.clock_ms;
        match self.events[event_no].hold_for_season(now_ms, hold) {
            Ok(at) => Response::Booking(self.snapshot(event_no, count_of(at + 1))),
            Err(refusal) => *refusal,
        }
    }

    /// Applies a seller's request to a booking that exists.
    pub(crate) fn apply_season(&mut self, id: BookingNo, step: &SeasonStep) -> Response {
        let (event_no, number) = id;
        let now_ms = self.clock_ms;

        let outcome = match step {
            SeasonStep::Link(parts) => self.link_season(id, parts),
            SeasonStep::SetTypes(wanted) => {
                self.events[event_no].set_season_types(now_ms, number, wanted)
            }
            SeasonStep::Amend(amendment) => {
                self.events[event_no].amend_renewal(now_ms, number, amendment)
            }
            SeasonStep::Exchange { key, exchange, shared } => {
                return self.exchange(id, 0, *key, exchange, shared);
            }
        };
        outcome.map_or_else(
            |refusal| *refusal,
            |()| Response::Booking(self.snapshot(event_no, number)),
        )
    }

    fn link_season(&mut self, id: BookingNo, parts: &[BookingNo]) -> Outcome {
        let lead = self.known_booking(id);
        let unsold = lead.check_unsold();
        let Some(date) = lead.ledger.season.as_mut().filter(|date| date.lead.is_none()) else {
            return Err(Box::new(refuse(ErrorCode::Invalid)));
        };

        // A retry is accepted whatever has happened since.
        if date.parts != parts {
            unsold?;
            date.parts = parts.to_vec();
        }
        Ok(())
    }

    pub(crate) fn subscribed_seats(&self) -> Vec<SubscribedSeat> {
        let mut found = Vec::new();
        for (event_no, event) in self.events.iter().enumerate() {
            for (number, booking) in (1..).zip(&event.bookings) {
                if !booking.is_season() || booking.state != BookingState::Confirmed {
                    continue;
                }
                for (place_no, place, _) in booking.places() {
                    if let Place::Seat(seat) = place {
                        found.push(((event_no, number), place_no, seat));
                    }
                }
            }
        }
        found
    }

    /// Takes the seats that were given up since `before` out of their season's channel, in which nobody could buy one
    /// date alone. A seat that another season has shared stays with that season.
    pub(crate) fn deallocate_given_up(&mut self, before: &[SubscribedSeat]) {
        let after = self.subscribed_seats();
        for &((event_no, number), _, seat) in before.iter().filter(|seat| !after.contains(seat)) {
            let event = &mut self.events[event_no];
            let own = (seat, event.bookings[number as usize - 1].terms.channel.clone());
            if event.state != EventState::Cancelled {
                event.terms.allocated.retain(|allocation| *allocation != own);
            }
        }
    }
}
