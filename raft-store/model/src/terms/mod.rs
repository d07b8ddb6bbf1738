//! An event's terms of sale: limits, channels, access codes and promotions.
//!
//! A booking stores a copy of the terms that it was made under.

mod best_available;
mod capacities;
mod plan_change;
mod price;
mod seasons;
mod taxes;
mod ticket_types;

use rowlock_proto::error_code::ErrorCode;

use self::ticket_types::TypedPlace;
use crate::data::{
    AccessCode, Booking, BookingState, BookingTerms, Cart, Channel, Event, Model, Place, Promotion,
    Response, Terms, TermsRequest, refuse,
};

impl Channel {
    pub(super) fn has_closed(&self, now_ms: u64) -> bool {
        self.closes_ms != 0 && self.closes_ms <= now_ms
    }
}

pub(super) fn count_of(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Why places are requested. This decides which limits apply.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    NewHold,
    /// A change to an existing booking, which keeps `keeps` of its places.
    Change {
        keeps: u32,
        paid: bool,
        /// True if the booking ends up with more places than before.
        grows: bool,
    },
    /// Joining the waitlist. Current holds don't count, since they may end before an offer is made.
    Waitlist,
}

impl Event {
    fn live(&self) -> impl Iterator<Item = &Booking> {
        self.bookings.iter().filter(|booking| booking.is_live())
    }

    /// Returns true if the seat is allocated to another channel.
    pub(super) fn is_allocated_to_other(&self, seat: u32, channel: &str) -> bool {
        self.terms.allocated.iter().any(|(of, its_channel)| *of == seat && its_channel != channel)
    }

    pub(super) fn category_of(&self, place: Place) -> usize {
        match place {
            Place::Seat(seat) => self.seats[seat as usize],
            Place::Area(area) => self.areas[usize::from(area)].0,
        }
    }

    pub(super) fn is_allocated(&self, place: Place) -> bool {
        matches!(place, Place::Seat(seat) if self.terms.allocated.iter().any(|(of, _)| *of == seat))
    }

    /// Returns how many places of a category this channel may take, or `None` if no other channel has an unused quota.
    fn left_for_channel(&self, category: usize, channel: &str) -> Option<u32> {
        let mut promised = 0;
        for other in self.terms.channels.iter().filter(|other| other.name != channel) {
            let quota: u32 =
                other.quotas.iter().filter(|(of, _)| *of == category).map(|(_, count)| count).sum();
            let in_channel = self.live().filter(|booking| booking.terms.channel == other.name);
            let used = in_channel.flat_map(Booking::places).filter(|&(_, place, _)| {
                self.category_of(place) == category && !self.is_allocated(place)
            });
            promised += quota.saturating_sub(count_of(used.count()));
        }
        (promised > 0).then(|| self.free_unallocated(category).saturating_sub(promised))
    }

    /// Counts the free places of a category, without allocated seats.
    fn free_unallocated(&self, category: usize) -> u32 {
        let seats = (0..count_of(self.seats.len())).map(Place::Seat);
        let free = seats.filter(|&seat| {
            self.category_of(seat) == category && self.is_free(seat, 1) && !self.is_allocated(seat)
        });
        let mut free = count_of(free.count());
        for (area, &(of, room)) in (0_u16..).zip(&self.areas) {
            free += if of == category { room - self.taken(area) } else { 0 };
        }
        free
    }

    /// Returns the categories in which other channels' quotas leave too few places for a party of this size.
    pub(super) fn unavailable_categories(&self, channel: &str, size: u32) -> Vec<usize> {
        let closed = |category: &usize| {
            let mut own = self.terms.allocated.iter().filter(|(seat, its_channel)| {
                let seat = Place::Seat(*seat);
                its_channel == channel
                    && self.category_of(seat) == *category
                    && self.is_free(seat, 1)
            });
            self.left_for_channel(*category, channel).is_some_and(|left| left < size)
                && own.next().is_none()
        };
        (0..self.prices.len()).filter(closed).collect()
    }

    /// Refuses places that the quotas of other channels reserve.
    pub(super) fn check_quotas(
        &self,
        seats: &[u32],
        areas: &[(u16, u32)],
        channel: &str,
    ) -> Option<Response> {
        for category in 0..self.prices.len() {
            let wanted = self.count_against_quotas(category, seats, areas);
            if let Some(left) =
                self.left_for_channel(category, channel).filter(|left| wanted > *left)
            {
                return Some(Response::Refused(ErrorCode::QuotaKept, Vec::new(), left.into()));
            }
        }
        None
    }

    /// Counts the places of a category that count against quotas.
    fn count_against_quotas(&self, category: usize, seats: &[u32], areas: &[(u16, u32)]) -> u32 {
        let of = |place: Place| self.category_of(place) == category && !self.is_allocated(place);
        let seat_count = seats.iter().filter(|&&seat| of(Place::Seat(seat))).count();
        let open = areas.iter().filter(|(area, _)| of(Place::Area(*area)));
        count_of(seat_count) + open.map(|(_, it)| it).sum::<u32>()
    }

    /// Returns the channel that an access code unlocks. The empty name stands for the general sale.
    pub(super) fn channel_for_code(&self, access_code: &str) -> Option<String> {
        if access_code.is_empty() {
            return Some(String::new());
        }
        let known = self
            .terms
            .access_codes
            .iter()
            .find(|known| known.access_code == access_code && !known.void);
        known.map(|known| known.channel.clone())
    }

    pub(super) fn opens_ms_for(&self, channel: &str) -> u64 {
        let known = self.terms.channels.iter().find(|known| known.name == channel);
        known.map(|known| known.opens_ms).filter(|&at| at != 0).unwrap_or(self.opens_ms)
    }

    /// Refuses a hold if its channel is full or its access code is used up.
    pub(super) fn check_channel_limits(
        &self,
        channel: &str,
        access_code: &str,
        quantity: u32,
    ) -> Option<Response> {
        let refusal = |code, max: u32| Some(Response::Refused(code, Vec::new(), max.into()));
        if let Some(known) =
            self.terms.access_codes.iter().find(|known| known.access_code == access_code)
        {
            let uses =
                self.live().filter(|booking| booking.terms.access_code == access_code).count();
            if known.uses != 0 && uses >= known.uses as usize {
                return refusal(ErrorCode::AccessCodeUsedUp, known.uses);
            }
        }
        if let Some(known) = self.terms.channels.iter().find(|known| known.name == channel) {
            let in_channel = self.live().filter(|booking| booking.terms.channel == channel);
            let places: usize = in_channel.map(|booking| booking.places().len()).sum();
            if known.max != 0 && places + quantity as usize > known.max as usize {
                return refusal(ErrorCode::ChannelFull, known.max);
            }
        }
        None
    }

    fn exhausted_promotion_limit(&self, promotion: &Promotion, of: &Booking) -> Option<u32> {
        let using = self.live().filter(|booking| {
            booking.terms.promotion.as_ref().is_some_and(|its| its.code == promotion.code)
        });
        let using: Vec<&Booking> = using.collect();
        let own =
            using.iter().filter(|booking| booking.user == of.user && !booking.cart.desk).count();
        if promotion.uses != 0 && using.len() >= promotion.uses as usize {
            return Some(promotion.uses);
        }
        let each = if of.cart.desk { 0 } else { promotion.uses_per_user };
        (each != 0 && own >= each as usize).then_some(each)
    }

    /// Refuses a hold or a change that the terms forbid. For a change, `old` gives the booking's channel, how many
    /// places it keeps, whether it is paid, and whether it grows.
    pub(super) fn check_terms(
        &self,
        user: u64,
        cart: &Cart,
        quantity: u32,
        old: Option<(&str, u32, bool, bool)>,
    ) -> Option<Response> {
        let (channel, keeps, paid, grows) = match old {
            Some((channel, keeps, paid, grows)) => (channel.to_owned(), keeps, paid, grows),
            None => (self.channel_for_code(&cart.access_code)?, 0, false, true),
        };
        // Only the limit per order applies to desk sales and paid bookings.
        let paid = paid || cart.desk;
        let new = old.is_none() && !cart.desk;
        let purpose = if new { Purpose::NewHold } else { Purpose::Change { keeps, paid, grows } };
        self.check_terms_in(&channel, user, cart, quantity, purpose)
    }

    /// Like [`Self::check_terms`], for a known channel and purpose.
    pub(super) fn check_terms_in(
        &self,
        channel: &str,
        user: u64,
        cart: &Cart,
        quantity: u32,
        purpose: Purpose,
    ) -> Option<Response> {
        let seats = &cart.seats;
        self.check_allocations(seats, channel)
            .or_else(|| self.check_limits(user, quantity, purpose))
            .or_else(|| self.check_channel_limits(channel, &cart.access_code, quantity))
            .or_else(|| self.check_quotas(seats, &cart.areas, channel))
            .or_else(|| {
                let orphans = if self.terms.no_orphans {
                    self.orphans(seats, channel, &[])
                } else {
                    Vec::new()
                };
                let refused = Response::Refused(ErrorCode::SingleSeatLeft, orphans.clone(), 0);
                (!orphans.is_empty()).then_some(refused)
            })
    }

    /// Refuses seats that are allocated to another channel.
    pub(super) fn check_allocations(&self, seats: &[u32], channel: &str) -> Option<Response> {
        let allocated: Vec<u32> = seats
            .iter()
            .copied()
            .filter(|&seat| self.is_allocated_to_other(seat, channel))
            .collect();
        (!allocated.is_empty()).then_some(Response::Refused(ErrorCode::SeatKept, allocated, 0))
    }

    /// Refuses `quantity` more places if they exceed the limit per order, on held places, or on lapsed holds.
    pub(super) fn check_limits(
        &self,
        user: u64,
        quantity: u32,
        purpose: Purpose,
    ) -> Option<Response> {
        let terms = &self.terms;
        let keeps = match purpose {
            // A booking that does not grow is accepted, even if the limits were lowered since it was made.
            Purpose::Change { grows: false, .. } => return None,
            Purpose::Change { keeps, .. } => keeps,
            Purpose::NewHold | Purpose::Waitlist => 0,
        };
        let refusal = |code, max: u32, count: u32| {
            (max != 0 && count > max).then(|| Response::Refused(code, Vec::new(), max.into()))
        };
        let own =
            || self.bookings.iter().filter(|booking| booking.user == user && !booking.cart.desk);
        let held = own().filter(|booking| {
            matches!(
                booking.state,
                BookingState::Held | BookingState::Paying | BookingState::Capturing
            )
        });
        let held: usize = held.map(|booking| booking.places().len()).sum();
        let lapsed = own()
            .filter(|booking| {
                matches!(booking.state, BookingState::Released | BookingState::Expired)
            })
            .filter(|booking| !booking.collected)
            .count();
        refusal(ErrorCode::OrderLimitExceeded, terms.order_max, keeps + quantity)
            .or_else(|| {
                let held = match purpose {
                    Purpose::Change { paid: true, .. } => 0,
                    Purpose::Change { .. } | Purpose::NewHold => count_of(held) + quantity,
                    Purpose::Waitlist => quantity,
                };
                refusal(ErrorCode::HeldLimitExceeded, terms.held_max, held)
            })
            .or_else(|| {
                let more = matches!(purpose, Purpose::Change { .. });
                let lapsed = if more { 0 } else { count_of(lapsed) + 1 };
                refusal(ErrorCode::TooManyLapsedHolds, terms.lapsed_max, lapsed)
            })
    }

    /// Refuses a partial release that leaves avoidable orphan seats.
    pub(super) fn check_partial_release(
        &self,
        had: &[u32],
        remaining: &[u32],
        channel: &str,
    ) -> Option<Response> {
        let mut orphans =
            if self.terms.no_orphans { self.orphans(remaining, channel, had) } else { Vec::new() };
        orphans.retain(|seat| had.contains(seat));
        let refused = Response::Refused(ErrorCode::SingleSeatLeft, orphans.clone(), 0);
        (!orphans.is_empty()).then_some(refused)
    }

    /// Returns the avoidable orphan seats that taking `seats` would leave. The buyer's `own` seats count as free.
    fn orphans(&self, seats: &[u32], channel: &str, own: &[u32]) -> Vec<u32> {
        let all = 0..count_of(self.seats.len());
        let is_free = |seat: u32| {
            let free =
                self.is_free(Place::Seat(seat), 1) && !self.is_allocated_to_other(seat, channel);
            free || own.contains(&seat)
        };
        let side = |seat: u32, other: Option<u32>| {
            other.filter(|&other| {
                let same = |at: u32| self.seat_info.get(at as usize).map(|info| info.stretch);
                same(other).is_some() && same(other) == same(seat) && is_free(other)
            })
        };
        // Collects the run of adjacent free seats around a seat.
        let run = |seat: u32| {
            let mut run = vec![seat];
            while let Some(more) = run
                .iter()
                .flat_map(|&at| [side(at, at.checked_sub(1)), side(at, Some(at + 1))])
                .flatten()
                .find(|other| !run.contains(other))
            {
                run.push(more);
            }
            run
        };
        let isolated = all.filter(|&seat| {
            let run = run(seat);
            let left = run.iter().filter(|at| !seats.contains(at)).count();
            let next = [side(seat, seat.checked_sub(1)), side(seat, Some(seat + 1))];
            is_free(seat)
                && !seats.contains(&seat)
                && run.len() > left
                && left > 1
                && next.into_iter().flatten().all(|other| seats.contains(&other))
        });
        isolated.collect()
    }

    /// Returns true if the terms allow a late payment to confirm a released or expired booking.
    pub(super) fn can_reinstate(&self, booking: &Booking) -> bool {
        let BookingTerms { channel, access_code, promotion, .. } = &booking.terms;
        let (mut seats, mut areas) = (Vec::new(), Vec::new());
        for (_, place, _) in booking.places() {
            match place {
                Place::Seat(seat) => seats.push(seat),
                Place::Area(area) => areas.push((area, 1)),
            }
        }
        let quantity = count_of(booking.places().len());
        !seats.iter().any(|&seat| self.is_allocated_to_other(seat, channel))
            && self.check_channel_limits(channel, access_code, quantity).is_none()
            && self.check_quotas(&seats, &areas, channel).is_none()
            && self.check_capacities(&booking.typed_places(&[])).is_none()
            && promotion.as_ref().is_none_or(|promotion| {
                self.exhausted_promotion_limit(promotion, booking).is_none()
            })
    }

    /// Counts the free places that need an access code or have no tickets left, in total and for each area. Returns
    /// `None` if the event has no allocations, quotas or capacities.
    pub fn withheld(&self) -> Option<(u32, Vec<u32>)> {
        let Terms { allocated, channels, capacities, .. } = &self.terms;
        if allocated.is_empty()
            && channels.iter().all(|channel| channel.quotas.is_empty())
            && capacities.is_empty()
        {
            return None;
        }
        let free_allocated =
            self.terms.allocated.iter().filter(|(seat, _)| self.is_free(Place::Seat(*seat), 1));
        let mut allocated = count_of(free_allocated.count());
        for category in 0..self.prices.len() {
            allocated += self
                .left_for_channel(category, "")
                .map_or(0, |left| self.free_unallocated(category) - left);
        }
        let of_area = |(area, &(category, room)): (u16, &(usize, u32))| {
            let free = room - self.taken(area);
            free - self.left_for_channel(category, "").unwrap_or(free).min(free)
        };
        let areas = (0..).zip(&self.areas).map(of_area).collect();
        Some(self.add_withheld_by_capacity((allocated, areas)))
    }

    pub(super) fn closes_ms_for(&self, channel: &str) -> u64 {
        let known = self.terms.channels.iter().find(|known| known.name == channel);
        known.map(|known| known.closes_ms).filter(|&at| at != 0).unwrap_or(self.date_ms)
    }

    /// Frees the places that are allocated to closed channels.
    pub(super) fn release_closed_channels(&mut self, now_ms: u64) {
        if self.retention.archived_ms != 0 {
            return;
        }
        let Terms { channels, allocated, .. } = &mut self.terms;
        for channel in channels.iter_mut().filter(|channel| channel.has_closed(now_ms)) {
            if !channel.quotas.is_empty()
                || allocated.iter().any(|(_, its_channel)| *its_channel == channel.name)
            {
                channel.released = true;
                channel.quotas.clear();
                allocated.retain(|(_, its_channel)| *its_channel != channel.name);
            }
        }
    }
}

impl Model {
    pub(super) fn apply_terms(&mut self, event_no: usize, request: &TermsRequest) -> Response {
        if let TermsRequest::ApplyPromotion { number, user, code } = request {
            return self.apply_promotion(event_no, *number, *user, code);
        }
        let now_ms = self.clock_ms;
        let Some(event) = self.events.get_mut(event_no) else {
            return refuse(ErrorCode::EventNotFound);
        };
        if let Some(refusal) = event.check_seasons(request, now_ms) {
            return refusal;
        }
        if event.is_closed_for_good() && !matches!(request, TermsRequest::Record(_)) {
            return refuse(ErrorCode::EventStateConflict);
        }
        match event.set_terms(request, now_ms) {
            Ok(()) => Response::Done,
            Err(response) => *response,
        }
    }

    fn apply_promotion(&mut self, event_no: usize, number: u32, user: u64, code: &str) -> Response {
        let now_ms = self.clock_ms;
        let Some(booking) =
            self.find_booking(event_no, number, user).map(|booking| booking.clone())
        else {
            return refuse(ErrorCode::BookingNotFound);
        };
        match booking.state {
            BookingState::Held if booking.is_season() => {
                return refuse(ErrorCode::SeasonIndivisible);
            }
            BookingState::Held => {}
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            _ => return refuse(ErrorCode::BookingStateConflict),
        }
        let event = &self.events[event_no];
        let promotion =
            event.terms.promotions.iter().find(|promotion| promotion.code == code).cloned();
        let same = booking.terms.promotion.as_ref().is_some_and(|its| its.code == code);
        match &promotion {
            None if code.is_empty() => {}
            None => return refuse(ErrorCode::PromotionUnknown),
            Some(_) if same => {}
            Some(promotion) => {
                if promotion.closed || (promotion.until_ms != 0 && promotion.until_ms <= now_ms) {
                    return refuse(ErrorCode::PromotionNotNow);
                }
                if booking.eligible_places(promotion) < promotion.places_min.max(1) {
                    let least = promotion.places_min.max(1).into();
                    return Response::Refused(ErrorCode::PromotionDoesNotFit, Vec::new(), least);
                }
                if let Some(max) = event.exhausted_promotion_limit(promotion, &booking) {
                    return Response::Refused(ErrorCode::PromotionUsedUp, Vec::new(), max.into());
                }
            }
        }
        let booking = self.find_booking(event_no, number, user).expect("was found before");
        if !(same || code.is_empty() && booking.terms.promotion.is_none()) {
            booking.intent.clear();
        }
        booking.terms.promotion = promotion;
        Response::Booking(self.snapshot(event_no, number))
    }
}

impl Event {
    fn set_terms(&mut self, request: &TermsRequest, now_ms: u64) -> Result<(), Box<Response>> {
        let terms = &mut self.terms;
        let open =
            |terms: &Terms, name: &str| match terms.channels.iter().find(|it| it.name == name) {
                None => Err(Box::new(refuse(ErrorCode::ChannelNotFound))),
                Some(channel) if channel.released => {
                    Err(Box::new(refuse(ErrorCode::ChannelClosed)))
                }
                Some(_) => Ok(()),
            };
        match request.clone() {
            TermsRequest::Limits { order, held, lapsed, no_orphans } => {
                (terms.order_max, terms.held_max) = (order, held);
                (terms.lapsed_max, terms.no_orphans) = (lapsed, no_orphans);
            }
            TermsRequest::Fees(fees) => terms.set_fees(fees, Vec::new()),
            TermsRequest::Taxes(taxes) => terms.set_taxes(taxes, Vec::new()),
            TermsRequest::WaivableFees { fees, waivable } => terms.set_fees(fees, waivable),
            TermsRequest::AdditionalTaxes { taxes, additional } => {
                terms.set_taxes(taxes, additional)
            }
            TermsRequest::TicketTypes(ticket_types) => {
                terms.types_on_sale =
                    ticket_types.iter().map(|ticket_type| ticket_type.name.clone()).collect();
                for ticket_type in ticket_types {
                    match terms.ticket_types.iter_mut().find(|known| known.name == ticket_type.name)
                    {
                        Some(known) => *known = ticket_type,
                        None => terms.ticket_types.push(ticket_type),
                    }
                }
            }
            TermsRequest::Capacities(capacities) => return self.set_capacities(capacities),
            TermsRequest::RefundPolicy(refund_policy) => terms.refund_policy = refund_policy,
            TermsRequest::Prices(prices) => self.set_prices(prices),
            TermsRequest::Record(record) => self.store_record(record),
            TermsRequest::Channel(channel) => {
                match terms.channels.iter_mut().find(|it| it.name == channel.name) {
                    None => terms.channels.push(channel),
                    // The quotas of a released channel were cleared, so they can't be compared.
                    Some(known) if known.released && known.has_closed(now_ms) => {
                        let quotas = known.quotas.clone();
                        if (Channel { released: true, quotas, ..channel }) != *known {
                            return Err(Box::new(refuse(ErrorCode::ChannelExists)));
                        }
                    }
                    Some(known) => {
                        let (opens_ms, closes_ms) = (channel.opens_ms, channel.closes_ms);
                        let moved = Channel { opens_ms, closes_ms, ..known.clone() };
                        if moved != channel {
                            return Err(Box::new(refuse(ErrorCode::ChannelExists)));
                        }
                        *known = moved;
                    }
                }
            }
            TermsRequest::AllocateSeats { channel, seats } => {
                open(terms, &channel)?;
                if terms
                    .channels
                    .iter()
                    .any(|known| known.name == channel && known.has_closed(now_ms))
                {
                    return Err(Box::new(refuse(ErrorCode::ChannelClosed)));
                }
                let rest = |pick: &dyn Fn(u32) -> bool| -> Vec<u32> {
                    seats.iter().copied().filter(|&seat| pick(seat)).collect()
                };
                let unknown = rest(&|seat| self.seats.len() <= seat as usize);
                let others = rest(&|seat| self.is_allocated_to_other(seat, &channel));
                let taken = rest(&|seat| {
                    !self.is_allocated(Place::Seat(seat)) && self.owner(seat).is_some()
                });
                for (code, seats) in [
                    (ErrorCode::SeatUnknown, unknown),
                    (ErrorCode::SeatKept, others),
                    (ErrorCode::SeatTaken, taken),
                ] {
                    if !seats.is_empty() {
                        return Err(Box::new(Response::Refused(code, seats, 0)));
                    }
                }
                for seat in seats {
                    if !self.terms.allocated.contains(&(seat, channel.clone())) {
                        self.terms.allocated.push((seat, channel.clone()));
                    }
                }
            }
            TermsRequest::DeallocateSeats { seats } => {
                let seat_count = self.seats.len();
                let unknown = seats.iter().copied().filter(|&seat| seat as usize >= seat_count);
                let unknown: Vec<u32> = unknown.collect();
                if !unknown.is_empty() {
                    return Err(Box::new(Response::Refused(ErrorCode::SeatUnknown, unknown, 0)));
                }
                terms.allocated.retain(|(seat, _)| !seats.contains(seat));
            }
            TermsRequest::ReleaseChannel { channel: name } => {
                let Some(channel) = terms.channels.iter_mut().find(|channel| channel.name == name)
                else {
                    return Err(Box::new(refuse(ErrorCode::ChannelNotFound)));
                };
                channel.released = true;
                channel.quotas.clear();
                terms.allocated.retain(|(_, its_channel)| *its_channel != name);
            }
            TermsRequest::AddCodes { channel, uses, access_codes } => {
                open(terms, &channel)?;
                for access_code in &access_codes {
                    let known =
                        terms.access_codes.iter().find(|known| known.access_code == *access_code);
                    if known.is_some_and(|it| it.channel != channel || it.uses != uses) {
                        return Err(Box::new(refuse(ErrorCode::CodeExists)));
                    }
                }
                for access_code in access_codes {
                    if !terms.access_codes.iter().any(|known| known.access_code == access_code) {
                        terms.access_codes.push(AccessCode {
                            access_code,
                            channel: channel.clone(),
                            uses,
                            void: false,
                        });
                    }
                }
            }
            TermsRequest::RevokeCode { access_code } => {
                match terms.access_codes.iter_mut().find(|known| known.access_code == access_code) {
                    None => return Err(Box::new(refuse(ErrorCode::AccessCodeUnknown))),
                    Some(known) => known.void = true,
                }
            }
            TermsRequest::AddPromotion(promotion) => {
                match terms.promotions.iter().find(|known| known.code == promotion.code) {
                    None => terms.promotions.push(promotion),
                    Some(known)
                        if Promotion { closed: known.closed, ..promotion.clone() } == *known => {}
                    Some(_) => return Err(Box::new(refuse(ErrorCode::CodeExists))),
                }
            }
            TermsRequest::ClosePromotion { code } => {
                match terms.promotions.iter_mut().find(|known| known.code == code) {
                    None => return Err(Box::new(refuse(ErrorCode::PromotionUnknown))),
                    Some(known) => known.closed = true,
                }
            }
            TermsRequest::ApplyPromotion { .. } => {}
        }
        Ok(())
    }
}
