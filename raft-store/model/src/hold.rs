//! Holding seats: the cart, the checks in the order in which they apply, and the grant.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingState, BookingTerms, Cart, CheckIns, Event, EventState, Exchanges, Ledger,
    Model, PastRequests, Place, Purchase, REFUSAL_TTL_MS, REFUSALS_PER_USER_MAX, Response,
    SEATS_PER_HOLD_MAX, refuse,
};

/// A place with its price and its ticket type.
pub(super) type PricedPlace = (Place, u64, String);

impl Cart {
    /// Returns a cart of exactly these places, each with its ticket type.
    pub(super) fn of_places(places: &[Place], ticket_types: Vec<String>) -> Self {
        let mut seats = Vec::new();
        let mut areas: BTreeMap<u16, u32> = BTreeMap::new();
        for place in places {
            match *place {
                Place::Seat(seat) => seats.push(seat),
                Place::Area(area) => *areas.entry(area).or_default() += 1,
            }
        }

        Self {
            seats_only: false,
            seats,
            party: None,
            areas: areas.into_iter().collect(),
            ticket_types,
            access_code: String::new(),
            desk: false,
            season: None,
        }
    }

    pub fn quantity(&self) -> usize {
        let areas: usize = self.areas.iter().map(|&(_, count)| count as usize).sum();
        let party = self.party.as_ref().map_or(0, |party| party.size as usize);
        self.seats.len() + party + areas
    }

    /// Returns these seats, followed by the cart's places in areas.
    pub(super) fn places_with(&self, seats: &[u32]) -> Vec<Place> {
        let open = self
            .areas
            .iter()
            .flat_map(|&(area, count)| std::iter::repeat_n(Place::Area(area), count as usize));
        seats.iter().copied().map(Place::Seat).chain(open).collect()
    }

    pub(super) fn check_shape(&self) -> Option<Response> {
        if self.quantity() == 0 {
            return Some(refuse(ErrorCode::NoSeats));
        }
        if self.quantity() > SEATS_PER_HOLD_MAX {
            let max = SEATS_PER_HOLD_MAX as u64;
            return Some(Response::Refused(ErrorCode::TooManySeats, Vec::new(), max));
        }
        let invalid = !self.ticket_types.is_empty() && self.ticket_types.len() != self.quantity();
        check_duplicate_seats(&self.seats).or_else(|| invalid.then(|| refuse(ErrorCode::Invalid)))
    }
}

/// Refuses seats that are named more than once.
pub(super) fn check_duplicate_seats(seats: &[u32]) -> Option<Response> {
    let mut duplicates = Vec::new();
    for seat in seats {
        if seats.iter().filter(|&other| other == seat).count() > 1 && !duplicates.contains(seat) {
            duplicates.push(*seat);
        }
    }
    (!duplicates.is_empty()).then_some(Response::Refused(ErrorCode::SeatRepeated, duplicates, 0))
}

impl Model {
    pub(super) fn hold(&mut self, event_no: usize, user: u64, key: u64, cart: &Cart) -> Response {
        let now = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        // A retry gets the original response.
        let granted =
            (1_u32..).zip(&event.bookings).find(|(_, booking)| booking.has_key(user, key));
        if let Some((number, booking)) = granted {
            let booking = as_granted(booking);
            if booking.cart != *cart {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            return Response::Booking((event_no, number, booking));
        }
        if let Some(response) = event.cached_refusal(now, (user, key), cart) {
            return response;
        }
        // Refusals of malformed requests are not cached.
        let (seats, quantity) = (&cart.seats, cart.quantity());
        if let Some(response) = cart.check_shape() {
            return response;
        }
        if !cart.desk && event.needs_queue_pass(user) {
            return refuse(ErrorCode::QueuePassNeeded);
        }
        let channel = event.channel_for_code(&cart.access_code).unwrap_or_default();
        let found = match check_hold(event, now, user, cart, quantity) {
            Some(response) => Err(Box::new(response)),
            None => match &cart.party {
                Some(party) => event.best_seats(party, (&cart.seats, &cart.areas), &channel),
                None => Ok(Vec::new()),
            },
        };
        let found = found.and_then(|best| {
            let seats: Vec<u32> = seats.iter().copied().chain(best).collect();
            let ticket_types = event.ticket_types_of(cart, now)?;
            let typed = cart.places_with(&seats).into_iter().zip(ticket_types.iter().cloned());
            let typed: Vec<_> = typed.collect();
            match event
                .check_ticket_type_limits(&[], &typed)
                .or_else(|| event.check_capacities(&typed))
            {
                Some(response) => Err(Box::new(response)),
                None => Ok((seats, ticket_types)),
            }
        });
        let (seats, ticket_types): (Vec<u32>, Vec<String>) = match found {
            Ok(found) => found,
            Err(response) => {
                event.cache_refusal(now, (user, key), cart, &response);
                return *response;
            }
        };
        let priced = |(place, ticket_type): (Place, String)| {
            (place, event.price_of(place, &ticket_type), ticket_type)
        };
        let places = cart.places_with(&seats).into_iter().zip(ticket_types);
        let places: Vec<PricedPlace> = places.map(priced).collect();

        let mut booking = event.new_hold(now, (user, key), cart, &places);
        booking.terms.channel = channel;
        event.bookings.push(booking.clone());
        let number = u32::try_from(event.bookings.len()).unwrap_or(u32::MAX);
        Response::Booking((event_no, number, booking))
    }
}

impl Event {
    /// Returns the response to a request whose key was refused before.
    pub(super) fn cached_refusal(
        &self,
        now: u64,
        (user, key): (u64, u64),
        cart: &Cart,
    ) -> Option<Response> {
        let (_, _, earlier, _, response) =
            self.refusals.iter().rfind(|(its_user, its_key, _, at, _)| {
                *its_user == user && *its_key == key && at + REFUSAL_TTL_MS >= now
            })?;
        Some(if earlier == cart {
            response.clone()
        } else {
            refuse(ErrorCode::IdempotencyKeyReused)
        })
    }

    pub(super) fn cache_refusal(
        &mut self,
        now: u64,
        (user, key): (u64, u64),
        cart: &Cart,
        response: &Response,
    ) {
        self.refusals.retain(|(_, _, _, at, _)| at + REFUSAL_TTL_MS >= now);
        let count = self.refusals.iter().filter(|(its_user, ..)| *its_user == user).count();
        if count < REFUSALS_PER_USER_MAX {
            self.refusals.push((user, key, cart.clone(), now, response.clone()));
        }
    }

    /// Returns a hold under the current terms of the general sale. In `places`, the seats must come first.
    pub(super) fn new_hold(
        &self,
        now: u64,
        (user, key): (u64, u64),
        cart: &Cart,
        places: &[PricedPlace],
    ) -> Booking {
        let terms = BookingTerms {
            categories: places.iter().map(|(place, ..)| self.category_of(*place)).collect(),
            ticket_types: places.iter().map(|(.., ticket_type)| ticket_type.clone()).collect(),
            fees: self.terms.fees.clone(),
            taxes: self.terms.taxes.clone(),
            price_rules: self.terms.price_rules.clone(),
            can_waive_fees: self.terms.had_fees_or_taxes,
            refund_policy: self.terms.refund_policy,
            access_code: cart.access_code.clone(),
            ..BookingTerms::default()
        };

        // Places are listed singly, because two in one area may have different prices.
        let (mut seats, mut prices, mut areas) = (Vec::new(), Vec::new(), Vec::new());
        for &(place, price, _) in places {
            match place {
                Place::Seat(seat) => {
                    seats.push(seat);
                    prices.push(price);
                }
                Place::Area(area) => areas.push((area, 1, price)),
            }
        }

        Booking {
            terms,
            user,
            key,
            state: BookingState::Held,
            prices,
            seats,
            created_ms: now,
            expires_ms: now + self.ttl_ms,
            payment_until_ms: 0,
            attempt: 0,
            intent: String::new(),
            confirmed_ms: 0,
            decline_reason: String::new(),
            areas,
            removed: BTreeSet::new(),
            extended_from_ms: 0,
            refunds: Vec::new(),
            tickets: BTreeMap::new(),
            check_ins: CheckIns::default(),
            ledger: Ledger::default(),
            exchanges: Exchanges::default(),
            collected: false,
            cart: cart.clone(),
            address: None,
            deleted_address: None,
            link_version: 0,
            purchase: Purchase::default(),
            past_requests: PastRequests::default(),
        }
    }
}

/// Returns a booking as it was when it was granted, which is the response to a retry.
fn as_granted(booking: &Booking) -> Booking {
    let clerk = booking.ledger.held_by;
    Booking {
        user: clerk.unwrap_or(booking.user),
        cart: Cart { desk: booking.cart.desk || clerk.is_some(), ..booking.cart.clone() },
        address: None,
        deleted_address: None,
        link_version: 0,
        purchase: Purchase::default(),
        state: BookingState::Held,
        payment_until_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        past_requests: PastRequests::default(),
        removed: BTreeSet::new(),
        expires_ms: if booking.extended_from_ms == 0 {
            booking.expires_ms
        } else {
            booking.extended_from_ms
        },
        extended_from_ms: 0,
        refunds: Vec::new(),
        tickets: BTreeMap::new(),
        check_ins: CheckIns::default(),
        ledger: Ledger::default(),
        exchanges: Exchanges::default(),
        terms: BookingTerms { promotion: None, ..booking.terms.clone() },
        ..booking.clone()
    }
}

/// Refuses a new hold, online or at the `desk`, if the event's state allows none.
pub(super) fn check_state(event: &Event, desk: bool) -> Option<Response> {
    match event.visible_state() {
        EventState::OnSale => None,
        EventState::Paused if desk && event.grace.is_none() => None,
        EventState::Ended if desk && event.is_desk_only() => {
            event.grace.map(|_| refuse(ErrorCode::SalePaused))
        }
        EventState::Draft => Some(refuse(ErrorCode::EventStateConflict)),
        EventState::Cancelled | EventState::Ended => Some(refuse(ErrorCode::SaleClosed)),
        EventState::Paused => Some(refuse(ErrorCode::SalePaused)),
    }
}

fn check_hold(
    event: &Event,
    now: u64,
    user: u64,
    cart: &Cart,
    quantity: usize,
) -> Option<Response> {
    if let Some(response) = check_state(event, cart.desk) {
        return Some(response);
    }
    let Some(channel) = event.channel_for_code(&cart.access_code) else {
        return Some(refuse(ErrorCode::AccessCodeUnknown));
    };
    if event
        .terms
        .channels
        .iter()
        .any(|it| it.name == channel && it.released && !it.has_closed(now))
    {
        return Some(refuse(ErrorCode::ChannelClosed));
    }
    let opens_ms = event.opens_ms_for(&channel);
    if now < opens_ms && !cart.desk {
        return Some(Response::Refused(ErrorCode::SaleNotOpen, Vec::new(), opens_ms));
    }
    let closes_ms =
        if cart.desk { event.desk_closes_ms_for(&channel) } else { event.closes_ms_for(&channel) };
    if now >= closes_ms {
        return Some(Response::Refused(ErrorCode::SaleClosed, Vec::new(), closes_ms));
    }
    check_availability(event, cart)
        .or_else(|| check_user_limit(event, user, cart, quantity))
        .or_else(|| {
            let quantity = u32::try_from(quantity).unwrap_or(u32::MAX);
            event.check_terms(user, cart, quantity, None)
        })
}

/// Refuses places that don't exist or are not free.
pub(super) fn check_availability(event: &Event, cart: &Cart) -> Option<Response> {
    if let Some(response) = check_seats_free(event, &cart.seats) {
        return Some(response);
    }
    for &(area, count) in &cart.areas {
        let Some(&(_, capacity)) = event.areas.get(usize::from(area)) else {
            return Some(Response::Refused(ErrorCode::AreaUnknown, Vec::new(), area.into()));
        };
        let room = capacity - event.taken(area);
        if room < count {
            return Some(Response::Refused(ErrorCode::NotEnoughSeats, Vec::new(), room.into()));
        }
    }
    None
}

/// Refuses a hold that exceeds the event's limit per user.
pub(super) fn check_user_limit(
    event: &Event,
    user: u64,
    cart: &Cart,
    quantity: usize,
) -> Option<Response> {
    let limit = if cart.desk { 0 } else { event.limit };
    let owned = event.places_owned_by(user) + quantity;
    if limit != 0 && u32::try_from(owned).unwrap_or(u32::MAX) > limit {
        return Some(Response::Refused(ErrorCode::LimitExceeded, Vec::new(), limit.into()));
    }
    None
}

/// Refuses seats that don't exist or are not free.
pub(super) fn check_seats_free(event: &Event, seats: &[u32]) -> Option<Response> {
    let exists = |seat: u32| usize::try_from(seat).is_ok_and(|seat| seat < event.seats.len());
    let unknown: Vec<u32> = seats.iter().copied().filter(|&seat| !exists(seat)).collect();
    if !unknown.is_empty() {
        return Some(Response::Refused(ErrorCode::SeatUnknown, unknown, 0));
    }
    let taken: Vec<u32> =
        seats.iter().copied().filter(|&seat| !event.is_free(Place::Seat(seat), 1)).collect();
    if !taken.is_empty() {
        return Some(Response::Refused(ErrorCode::SeatTaken, taken, 0));
    }
    None
}
