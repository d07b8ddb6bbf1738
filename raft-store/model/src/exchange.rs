//! Exchanges of a booking's places. Each is tried on a copy of the event from which the old places are removed.

use rowlock_proto::error_code::ErrorCode;

use super::hold::{check_availability, check_duplicate_seats, check_user_limit};
use super::refunds::{applicable_refund_policy, return_fee};
use crate::data::{
    Booking, BookingState, Cart, Channel, Event, EventState, Exchange, Exchanges, Model, Place,
    Response, SEATS_PER_HOLD_MAX, Tender, refuse,
};

const EXCHANGES_PER_BOOKING_MAX: usize = 32;
/// Maximum number of places of one booking, including those that were removed.
const PLACES_PER_BOOKING_MAX: usize = 256;

/// A reason why a new place gets the price of an old one of its ticket type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pairing {
    SamePlace,
    /// The old place was priced by the new one's category.
    PricedAlike,
    SameCategory,
}

impl Exchanges {
    pub fn any(&self) -> bool {
        !self.added.is_empty()
    }
}

fn refuse_with_limit(code: ErrorCode, bound: u64) -> Response {
    Response::Refused(code, Vec::new(), bound)
}

fn refused<T>(code: ErrorCode, limit: u64) -> Result<T, Box<Response>> {
    Err(Box::new(refuse_with_limit(code, limit)))
}

impl Exchange {
    fn quantity(&self) -> usize {
        self.cart.quantity()
    }

    /// Refuses an exchange that is invalid whatever the state is.
    fn check_shape(&self) -> Option<Response> {
        if (1..self.give.len()).any(|at| self.give[..at].contains(&self.give[at])) {
            return Some(refuse(ErrorCode::Invalid));
        }
        if let Some(response) = check_duplicate_seats(&self.give_seats) {
            return Some(response);
        }
        if let Some(response) = self.cart.check_shape() {
            return Some(response);
        }
        let invalid =
            |paid: &(Tender, u64, String)| matches!(paid.0, Tender::Free | Tender::Complimentary);
        self.paid.as_ref().is_some_and(invalid).then(|| refuse(ErrorCode::Invalid))
    }
}

impl Booking {
    /// Returns the numbers of the places to give up, or the reason for a refusal.
    pub(super) fn places_to_remove(&self, exchange: &Exchange) -> Result<Vec<u32>, Box<Response>> {
        let current: Vec<u32> = self.places().iter().map(|(number, ..)| *number).collect();
        let all = exchange.give.is_empty() && exchange.give_seats.is_empty();
        let mut removed = if all { current.clone() } else { exchange.give.clone() };
        if let Some(&invalid) = removed.iter().find(|number| !current.contains(number)) {
            return refused(ErrorCode::PlaceUnknown, invalid.into());
        }
        let mut unknown = Vec::new();
        for &seat in &exchange.give_seats {
            match self.places().iter().find(|(_, place, _)| *place == Place::Seat(seat)) {
                Some((number, ..)) => removed.push(*number),
                None => unknown.push(seat),
            }
        }
        if !unknown.is_empty() {
            return Err(Box::new(Response::Refused(ErrorCode::SeatUnknown, unknown, 0)));
        }
        if (1..removed.len()).any(|at| removed[..at].contains(&removed[at])) {
            return refused(ErrorCode::Invalid, 0);
        }
        let ticket = |number: &u32| self.tickets.get(number).cloned().unwrap_or_default();
        if let Some(&scanned) = removed.iter().find(|&&number| self.is_used(number)) {
            return refused(ErrorCode::TicketRedeemed, scanned.into());
        }
        if let Some(&void) = removed.iter().find(|number| self.check_ins.voids.contains_key(number))
        {
            return refused(ErrorCode::TicketVoid, void.into());
        }
        let rest = removed.iter().skip(exchange.quantity());
        let mut others = rest.filter(|number| ticket(number).0.is_some_and(|it| it != self.user));
        match others.next() {
            Some(&number) => refused(ErrorCode::TicketPassedOn, number.into()),
            None if self.all_places().len() + exchange.quantity() > PLACES_PER_BOOKING_MAX => {
                refused(ErrorCode::ExchangeLimitReached, PLACES_PER_BOOKING_MAX as u64)
            }
            None if current.len() - removed.len() + exchange.quantity() > SEATS_PER_HOLD_MAX => {
                refused(ErrorCode::TooManySeats, SEATS_PER_HOLD_MAX as u64)
            }
            None => Ok(removed),
        }
    }
}

impl Event {
    /// Gives new places the prices of `removed` places of the same category and ticket type. Refuses any other new place
    /// whose type is not on sale.
    fn keep_prices_paid(
        &self,
        old: &Booking,
        removed: &[u32],
        new: &mut [(Place, u64, String)],
    ) -> Option<Response> {
        let default = self.terms.types_on_sale.first().cloned().unwrap_or_default();
        let (mut left, mut is_paired) = (removed.to_vec(), vec![false; new.len()]);
        for pairing in [Pairing::SamePlace, Pairing::PricedAlike, Pairing::SameCategory] {
            for (new, is_paired) in new.iter_mut().zip(&mut is_paired).filter(|it| !*it.1) {
                let fits = |&number: &u32| {
                    let place = old.all_places()[number as usize].0;
                    let name = &old.terms.ticket_types[number as usize];
                    let paid_as = match pairing {
                        Pairing::SamePlace | Pairing::SameCategory => place,
                        Pairing::PricedAlike => old.substituted_seat(number).unwrap_or(place),
                    };
                    (pairing != Pairing::SamePlace || place == new.0)
                        && self.category_of(paid_as) == self.category_of(new.0)
                        && new.2 == *if name.is_empty() { &default } else { name }
                };
                if let Some(at) = left.iter().position(fits) {
                    (new.1, *is_paired) = (old.all_places()[left.remove(at) as usize].1, true);
                }
            }
        }

        let is_off_sale =
            |name: &String| !name.is_empty() && !self.terms.types_on_sale.contains(name);
        let is_refused =
            new.iter().zip(is_paired).any(|(place, is_paired)| !is_paired && is_off_sale(&place.2));
        is_refused.then(|| refuse(ErrorCode::TicketTypeUnknown))
    }

    /// Returns the new places of a booking whose old places were already removed.
    fn places_to_add(
        &self,
        now: u64,
        old: &Booking,
        exchange: &Exchange,
        (by_organiser, grows): (bool, bool),
    ) -> Result<Vec<(Place, u64, String)>, Box<Response>> {
        let paid = old.state == BookingState::Confirmed;
        // Only staff may give one date a seat that is kept for a whole season.
        let channel =
            if old.is_season() && !by_organiser { "" } else { old.terms.channel.as_str() };
        // A booking from a closed channel follows the rules of the general sale.
        let is_over = |known: &Channel| known.released || known.has_closed(now);
        let released =
            self.terms.channels.iter().any(|known| known.name == channel && is_over(known));
        let through = if released { "" } else { channel };
        let (opens_ms, closes_ms) = (self.opens_ms_for(through), self.closes_ms_for(through));
        let desk = old.cart.desk;
        let is_desk_hold = desk && !paid;
        let closes_ms = if is_desk_hold { self.desk_closes_ms_for(through) } else { closes_ms };
        match self.state {
            EventState::Cancelled => return refused(ErrorCode::SaleClosed, 0),
            _ if paid && by_organiser && self.grace.is_some() => {
                return refused(ErrorCode::SalePaused, 0);
            }
            _ if paid && by_organiser => {}
            EventState::Draft => return refused(ErrorCode::EventStateConflict, 0),
            EventState::Ended if !(is_desk_hold && self.is_desk_only()) => {
                return refused(ErrorCode::SaleClosed, 0);
            }
            _ if self.grace.is_some() => return refused(ErrorCode::SalePaused, 0),
            EventState::Paused if !desk => return refused(ErrorCode::SalePaused, 0),
            EventState::Paused | EventState::OnSale if now < opens_ms && !desk => {
                return refused(ErrorCode::SaleNotOpen, opens_ms);
            }
            EventState::Paused | EventState::OnSale | EventState::Ended if now >= closes_ms => {
                return refused(ErrorCode::SaleClosed, closes_ms);
            }
            EventState::Paused | EventState::OnSale | EventState::Ended => {}
        }
        let cart = &Cart { desk, ..exchange.cart.clone() };
        let limited =
            || check_user_limit(self, old.user, cart, exchange.quantity()).filter(|_| grows);
        if let Some(response) = check_availability(self, cart).or_else(limited) {
            return Err(Box::new(response));
        }
        let keeps = u32::try_from(old.places().len()).unwrap_or(u32::MAX);
        let quantity = u32::try_from(exchange.quantity()).unwrap_or(u32::MAX);
        let plain = Cart { access_code: String::new(), ..cart.clone() };
        if let Some(response) =
            self.check_terms(old.user, &plain, quantity, Some((channel, keeps, paid, grows)))
        {
            return Err(Box::new(response));
        }
        let mut seats = cart.seats.clone();
        if let Some(party) = &cart.party {
            seats.extend(self.best_seats(party, (&cart.seats, &cart.areas), channel)?);
        }
        let seats = seats.into_iter().map(Place::Seat);
        let open = cart
            .areas
            .iter()
            .flat_map(|&(area, count)| std::iter::repeat_n(Place::Area(area), count as usize));
        let types = if paid {
            self.known_ticket_types_of(cart, now)?
        } else {
            self.ticket_types_of(cart, now)?
        };
        let typed: Vec<_> = seats.chain(open).zip(types).collect();
        if let Some(response) = self.check_capacities(&typed) {
            return Err(Box::new(response));
        }
        let priced = |(place, ticket_type): (Place, String)| {
            (place, self.price_of(place, &ticket_type), ticket_type)
        };
        Ok(typed.into_iter().map(priced).collect())
    }
}

impl Model {
    /// A date of a season ticket may get seats of the `shared` channels.
    pub(super) fn exchange(
        &mut self,
        (event_no, number): (usize, u32),
        user: u64,
        key: u64,
        exchange: &Exchange,
        shared: &[String],
    ) -> Response {
        let now = self.clock_ms;
        let Some(booking) =
            self.find_booking(event_no, number, user).map(|booking| booking.clone())
        else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if let Some((_, earlier, refund)) =
            booking.exchanges.history.iter().find(|done| done.0 == key)
        {
            if earlier != exchange {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            let snapshot = self.snapshot(event_no, number);
            return refund.map_or(Response::Booking(snapshot.clone()), |refund| {
                Response::Refund(snapshot, refund)
            });
        }
        if let Some(response) = exchange.check_shape() {
            return response;
        }
        match booking.state {
            BookingState::Held if booking.is_season() => {
                return refuse(ErrorCode::SeasonIndivisible);
            }
            BookingState::Held | BookingState::Confirmed => {}
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Paying | BookingState::Capturing => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                return refuse(ErrorCode::BookingStateConflict);
            }
        }
        if booking.ledger.open_chargebacks() > 0 {
            return refuse(ErrorCode::BookingDisputed);
        }
        if booking.exchanges.history.len() == EXCHANGES_PER_BOOKING_MAX {
            return refuse_with_limit(
                ErrorCode::ExchangeLimitReached,
                EXCHANGES_PER_BOOKING_MAX as u64,
            );
        }
        if (exchange.paid.is_some() || booking.is_complimentary()) && user != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        let removed = match booking.places_to_remove(exchange) {
            Ok(removed) => removed,
            Err(response) => return *response,
        };
        let more = exchange.quantity() > removed.len() && user != 0;
        if more && booking.cart.desk {
            return refuse(ErrorCode::NotAllowed);
        }
        if more && self.events[event_no].needs_queue_pass(booking.user) {
            return refuse(ErrorCode::QueuePassNeeded);
        }
        let at = number as usize - 1;
        let mut event = self.events[event_no].clone();
        event.bookings[at].removed.extend(&removed);
        if booking.is_season() {
            let seats = event.shared_seats(&exchange.cart.seats, shared);
            event.lend(&seats, &booking.terms.channel);
        }
        let grows = exchange.quantity() > removed.len();
        let mut typed =
            match event.places_to_add(now, &event.bookings[at], exchange, (user == 0, grows)) {
                Ok(added) => added,
                Err(response) => return *response,
            };
        if booking.state == BookingState::Confirmed
            && let Some(response) = event.keep_prices_paid(&booking, &removed, &mut typed)
        {
            return response;
        }
        let added: Vec<(Place, u64)> = typed.iter().map(|it| (it.0, it.1)).collect();
        let mut after = event.bookings[at].clone();
        after.terms.categories.extend(added.iter().map(|&(place, _)| event.category_of(place)));
        after.terms.ticket_types.extend(typed.into_iter().map(|it| it.2));
        after.exchanges.added.extend(&added);
        let paid = booking.state == BookingState::Confirmed;
        let by_organiser = paid && user == 0;
        let over_type_limit =
            event.check_ticket_type_limits(&booking.typed_places(&[]), &after.typed_places(&[]));
        if let Some(response) = over_type_limit.filter(|_| !by_organiser) {
            return response;
        }
        if booking.regains_moved_discount(&after) {
            return refuse(ErrorCode::Invalid);
        }
        let (old_total, new_total) = (booking.total(), after.total());
        let shortfall = if paid { new_total.saturating_sub(old_total) } else { 0 };
        match &exchange.paid {
            None if shortfall > 0 => {
                return refuse_with_limit(ErrorCode::ExchangeDearer, shortfall);
            }
            Some((_, amount, _)) if *amount != shortfall || shortfall == 0 => {
                return refuse_with_limit(ErrorCode::AmountMismatch, shortfall);
            }
            None | Some(_) => after.ledger.desk.extend(exchange.paid.clone()),
        }
        if paid
            && user != 0
            && let Some(response) = booking.check_promotion_minimum(&after)
        {
            return response;
        }
        // A buyer must not exchange a transferred ticket for a cheaper one and keep the difference.
        let is_transferred = |number: &u32| {
            let owner = booking.tickets.get(number).and_then(|ticket| ticket.0);
            owner.is_some_and(|owner| owner != booking.user)
        };
        for (&number, &(_, price)) in removed.iter().zip(&added) {
            if !by_organiser
                && is_transferred(&number)
                && price < booking.all_places()[number as usize].1
            {
                return refuse_with_limit(ErrorCode::TicketPassedOn, number.into());
            }
        }
        let mut return_fees = 0;
        if paid && old_total > new_total && user != 0 {
            // Places that are both given up and taken again don't count as returned.
            let mut retaken: Vec<Place> = added.iter().map(|(place, _)| *place).collect();
            let mut returned = Vec::new();
            for &number in &removed {
                let current = booking.places();
                let place = current.iter().find(|(its, ..)| *its == number).map(|it| it.1);
                match retaken.iter().position(|it| Some(*it) == place) {
                    Some(at) => drop(retaken.remove(at)),
                    None => returned.push(number),
                }
            }
            if let Some(number) = returned.iter().copied().find(is_transferred) {
                return refuse_with_limit(ErrorCode::TicketPassedOn, number.into());
            }
            let refund_policy =
                match applicable_refund_policy(now, self.events[event_no].date_ms, &booking) {
                    Ok(refund_policy) => refund_policy,
                    Err(response) => return *response,
                };
            return_fees = return_fee(refund_policy, old_total - new_total, returned.len().max(1));
        }
        let first = booking.all_places().len();
        for (number, place) in (first..).take(added.len()).zip(&removed) {
            let holder = booking.tickets.get(place).and_then(|ticket| ticket.0);
            if let Some(holder) = holder.filter(|&holder| holder != booking.user) {
                let number = u32::try_from(number).unwrap_or(u32::MAX);
                after.tickets.insert(number, (Some(holder), 1, None));
            }
        }
        for card in &mut after.purchase.cards {
            let mut pairs = removed.iter().zip(first..first + added.len());
            if let Some((_, new)) = pairs.find(|(old, _)| **old == card.place) {
                card.place = u32::try_from(new).unwrap_or(u32::MAX);
            }
        }
        let mut refund = None;
        after.ledger.return_fees += return_fees;
        if paid && old_total - return_fees > new_total {
            refund = u32::try_from(after.refunds.len()).ok();
            after.record_refund_taxes(&booking.tax_lines(&[]), &after.tax_lines(&[]));
            after.add_refund(key, old_total - return_fees - new_total);
        }
        if !paid {
            after.intent.clear();
            after.drop_promotion_below_minimum();
        }
        after.exchanges.history.push((key, exchange.clone(), refund));
        self.events[event_no].bookings[at] = after;
        let snapshot = self.snapshot(event_no, number);
        refund.map_or(Response::Booking(snapshot.clone()), |refund| {
            Response::Refund(snapshot, refund)
        })
    }
}
