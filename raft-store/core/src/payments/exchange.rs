//! Exchanges of a booking's places for others, in one command.
//!
//! The old places are returned while the new ones are searched, so that the two may overlap, and taken again if the
//! exchange is refused. No other command comes between. The code handles these failures:
//! - The new places are not available: nothing changes, and the refusal says why (P2).
//! - Staff have reserved them for the booking: the terms of sale are not checked again (`sales/reservations.rs`).
//! - The new places have another price: a surplus is refunded by the same command. A shortfall is paid at the desk, or
//!   the exchange is refused.
//! - Prices have changed since the sale: a new place of the same category and ticket type keeps the price that was paid.
//! - The ticket type was taken off sale: from version 4 on, such a place keeps it too. No other place can get it.
//! - A customer exchanges two places for one, to get around the refund policy: the policy applies to the surplus, with
//!   its fee for each place that is given up. A place whose ticket was transferred can't be given up this way.
//! - A complimentary ticket could be exchanged for any place at no cost: only the organiser may exchange it.
//! - Moved places have taken a part of a discount for the whole booking: from version 4 on, no exchange uses it again.
//! - The command arrives twice: its idempotency key finds the original exchange (P4).
//! - The ticket of an old place was redeemed or voided: the exchange is refused.
//! - The ticket of an old place was transferred: its holder gets the ticket of the place that replaces it.
//! - The buyer orders the places so that this holder would get a cheaper one: the exchange is refused.
//! - A failed payment of the hold succeeds after the exchange: its intent was cleared, so the payment is refunded.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::{DirectSale, ExchangeOrder, Receipt};
use rowlock_types::moves::MoveState;
use rowlock_types::reservations::{Reservation, WantedPlaces};
use rowlock_types::stored_texts::EXCHANGED_REASON;
use rowlock_types::terms::{Discount, TaxLine, signed};
use rowlock_types::{
    Answer, AreaLine, BookingTerms, ChangeKind, EventState, MoneyChange, Refusal, Reply,
    SEATS_PER_HOLD_MAX, SYSTEM, Tender, Ticket, duplicates, invalid,
};

use super::{Cause, NewRefund};
use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::{check_seller, fingerprint, refuse, reject, require};
use crate::sales::buyers::Step;
use crate::sales::cart::{Buyer, Choice, When, cart_fingerprint};
use crate::sales::terms::ticket_type::places_with_types;
use crate::sales::terms::validate::ExistingBooking;
use crate::seats::booking::{Booking, Place, Places};
use crate::seats::ledger::Exchanged;
use crate::seats::reserved::Gain;

/// Limit of exchanges of one booking.
const EXCHANGES_MAX: usize = 32;
/// Maximum number of places of one booking, former ones included: a ticket's ID has eight bits for the number of its
/// place.
const PLACES_EVER_MAX: u32 = 256;

/// The validated part of an exchange that is known before the new places are chosen.
struct Swap {
    seq: u32,
    user: UserId,
    terms: BookingTerms,
    stays: ExistingBooking,
    when: When,
    /// Numbers of the places that are given up.
    given: Vec<u32>,
    /// For each place that is given up, the user to whom its ticket was transferred.
    holders: Vec<Option<UserId>>,
    /// Number of the first new place.
    next: u32,
    /// True if the booking may take seats that other seasons keep.
    may_share: bool,
}

impl Swap {
    /// Returns the old places that are not among the new ones. Each comes with the user to whom its ticket was
    /// transferred, if any.
    fn places_given_up(
        &self,
        booking: &Booking,
        seats: &[u32],
        areas: &[AreaLine],
    ) -> Vec<(u32, Option<UserId>)> {
        let gone = places_not_taken_again(booking, &self.given, seats, areas);
        let given = self.given.iter().copied().zip(self.holders.iter().copied());
        given.filter(|(number, _)| gone.contains(number)).collect()
    }

    /// Finds a transferred ticket whose holder would get a cheaper place, and returns the number of its place. Old and
    /// new places are paired in the order of the request.
    fn downgraded_transfer(&self, booking: &Booking, added: &[(Place, u64)]) -> Option<u32> {
        let cost = |no: u32| booking.all_places().find(|it| it.0 == no).map_or(0, |it| it.2);
        let mut pairs = self.given.iter().zip(&self.holders).zip(added);
        let worse = pairs.find(|((no, to), (_, price))| to.is_some() && *price < cost(**no));
        worse.map(|((&no, _), _)| no)
    }
}

/// Returns those of the `given` places that are not among the new seats and areas.
pub(super) fn places_not_taken_again(
    booking: &Booking,
    given: &[u32],
    seats: &[u32],
    areas: &[AreaLine],
) -> Vec<u32> {
    let mut open: BTreeMap<u16, u32> = areas.iter().map(|it| (it.area, it.count)).collect();
    let mut comes_again = |number: u32| match booking.all_places().find(|it| it.0 == number) {
        Some((_, Place::Seat(seat), _)) => seats.contains(&seat),
        Some((_, Place::Area(area), _)) => {
            let left = open.get_mut(&area).filter(|left| **left > 0);
            left.map(|left| *left -= 1).is_some()
        }
        None => false,
    };
    given.iter().copied().filter(|&number| !comes_again(number)).collect()
}

/// Places gained in an exchange, and the difference in price.
struct Found {
    added: Vec<(Place, u64)>,
    /// The ticket type number of each added place.
    types: Vec<u8>,
    /// Amount owed to the customer, after the fee.
    surplus: u64,
    taxes: Vec<TaxLine>,
    /// Part of the surplus that the refund policy keeps.
    fee: u64,
    /// Receipt for a shortfall that was paid at the desk.
    paid: Option<Receipt>,
    /// Amount by which that payment was rounded.
    rounding: i64,
}

impl Context<'_> {
    /// Staff may give a date of a paid season ticket seats that the `shared` channels keep.
    pub(crate) fn exchange(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        order: &ExchangeOrder,
        shared: &[String],
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let print = order_fingerprint(order);
        let mut done = booking.money.iter().flat_map(|money| &money.exchanges);
        if let Some(done) = done.find(|done| done.key == key) {
            return if done.fingerprint == print {
                self.exchange_answer(id, done.refund)
            } else {
                refuse(ErrorCode::IdempotencyKeyReused)
            };
        }
        let (swap, going) = self.offer_places(principal, id, order)?;
        let reservation = self.reservation_for(principal, id, &going, &order.take);
        let choice = match reservation {
            Some(reservation) => {
                require(self.event.state != EventState::Cancelled, ErrorCode::SaleClosed)
                    .and_then(|()| self.choose_reserved((id, reservation), &order.take, swap.terms))
            }
            None => self.find_new_places(&swap, order, shared),
        };
        match choice.and_then(|choice| self.check_price(&swap, key, order, choice)) {
            Ok(found) => {
                if let Some(reservation) = reservation {
                    self.free_reserved(id, reservation);
                }
                let done = Exchanged { key, fingerprint: print, refund: None };
                let refund = self.complete_exchange(id, swap, going, found, done);
                self.exchange_answer(id, refund)
            }
            Err(refusal) => {
                self.event.cancel_exchange(swap.seq, &swap.given);
                Err(refusal)
            }
        }
    }

    /// Checks the exchange of a paid booking, or the amendment of an unpaid renewal, and reserves the places that it gains.
    pub(crate) fn reserve_places(
        &mut self,
        principal: UserId,
        id: BookingId,
        reservation: Reservation,
        wanted: &WantedPlaces,
    ) -> Answer {
        check_seller(principal)?;
        if self.is_reserved_already(id, reservation)? {
            return Ok(Reply::Done);
        }
        wanted.check()?;

        let order = wanted.exchange();
        let booking = self.event.find_booking(id)?;
        let is_renewal = booking.season().is_some_and(|date| date.renewal);
        let gain = if is_renewal && booking.state() != BookingState::Confirmed {
            self.check_unsold(booking)?;
            self.gain_of_amendment(id, &order.take)?
        } else {
            self.gain_of_exchange(principal, id, &order, &wanted.shared_channels)?
        };
        self.reserve(id, reservation, gain)
    }

    /// Runs all checks of an exchange, without making it.
    fn gain_of_exchange(
        &mut self,
        principal: UserId,
        id: BookingId,
        order: &ExchangeOrder,
        shared: &[String],
    ) -> Result<Gain, Refusal> {
        let (swap, going) = self.offer_places(principal, id, order)?;
        let gain = self.find_new_places(&swap, order, shared).and_then(|choice| {
            let new = places_with_types(&choice.seats, &choice.areas, &choice.types);
            self.check_price(&swap, RequestKey(0), order, choice)?;
            Ok(Gain::between(&going, &new))
        });
        self.event.cancel_exchange(swap.seq, &swap.given);
        gain
    }

    /// Checks the booking, and frees the places that it gives up. The caller must finish or cancel the exchange.
    fn offer_places(
        &mut self,
        principal: UserId,
        id: BookingId,
        order: &ExchangeOrder,
    ) -> Result<(Swap, Places), Refusal> {
        order.check()?;
        let booking = self.event.owned_booking(principal, id)?;
        let swap = self.check_swap(principal, booking, order)?;
        let places = swap.stays.places.saturating_add(order.take.count());
        self.check_address_limits(booking, Step::Exchange(places))?;

        self.serve_waitlist_first()?;
        let going = self.event.begin_exchange(swap.seq, &swap.given);
        Ok((swap, going))
    }

    fn exchange_answer(&self, id: BookingId, refund: Option<u32>) -> Answer {
        match refund {
            Some(refund) => self.refund_answer(id, refund),
            None => self.booking_answer(id),
        }
    }

    /// Refuses unless the booking may exchange the places that `order` gives up.
    fn check_swap(
        &self,
        principal: UserId,
        booking: &Booking,
        order: &ExchangeOrder,
    ) -> Result<Swap, Refusal> {
        let sold = self.check_exchangeable(booking)?;
        if !sold {
            booking.check_no_season()?;
        }
        let money = booking.money.as_deref();
        if money.is_some_and(|money| money.standing_chargebacks() > 0) {
            return Err(Refusal::of(ErrorCode::BookingDisputed));
        }
        if money.is_some_and(|money| money.exchanges.len() >= EXCHANGES_MAX) {
            let limit = EXCHANGES_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ExchangeLimitReached) });
        }
        if order.paid.is_some() || booking.is_complimentary() {
            check_seller(principal)?;
        }
        let here = booking.all_places().filter(|(number, ..)| !booking.is_gone(*number));
        let here: Vec<(u32, Place)> = here.map(|(number, place, _)| (number, place)).collect();
        let going = resolve_given_places(&here, &order.give, &order.give_seats)?;
        let given: Vec<u32> = going.iter().map(|(number, _)| *number).collect();
        let seq = booking.seq();
        let comes = order.take.count();
        let holders = check_tickets(self.event, booking, &given, comes)?;
        let next = booking.place_count();
        if next.saturating_add(comes) > PLACES_EVER_MAX {
            let limit = PLACES_EVER_MAX.into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::ExchangeLimitReached) });
        }
        let stays = count(here.len()).saturating_sub(count(given.len()));
        if u64::from(stays) + u64::from(comes) > SEATS_PER_HOLD_MAX as u64 {
            let limit = SEATS_PER_HOLD_MAX as u64;
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::TooManySeats) });
        }
        // An exchange for more places than before counts as a new purchase.
        if count(given.len()) < comes && principal != SYSTEM {
            // Only the desk may enlarge a desk hold, since no per-user limit applies to it.
            if booking.terms.desk {
                check_seller(principal)?;
            }
            self.check_pass(booking.user)?;
        }
        let organiser = sold && principal == SYSTEM;
        // Only staff may give one date a seat that is kept for the whole season.
        let may_take_kept_seats = booking.season().is_none()
            || (organiser && self.outbox.rules().staff_may_take_kept_seats());
        let channel = if may_take_kept_seats { booking.terms.channel } else { 0 };
        Ok(Swap {
            seq,
            user: booking.user,
            terms: BookingTerms { channel, ..booking.terms },
            stays: ExistingBooking { places: stays, given: count(given.len()), sold },
            when: if organiser { When::UnlessCancelled } else { When::OnSale },
            given,
            holders,
            next,
            may_share: booking.season().is_some() && channel != 0,
        })
    }

    /// Refuses unless the booking is a live hold or is paid. Returns true if it is paid.
    fn check_exchangeable(&self, booking: &Booking) -> Result<bool, Refusal> {
        let code = match booking.state() {
            BookingState::Held if !booking.is_due(self.outbox.clock) => return Ok(false),
            BookingState::Confirmed => return Ok(true),
            BookingState::Held | BookingState::Expired => ErrorCode::BookingExpired,
            BookingState::Paying | BookingState::Capturing => ErrorCode::PaymentInProgress,
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                ErrorCode::BookingStateConflict
            }
        };
        Err(Refusal::of(code))
    }

    /// Finds the new places, after the old ones were returned.
    fn find_new_places(
        &mut self,
        swap: &Swap,
        order: &ExchangeOrder,
        shared: &[String],
    ) -> Result<Choice, Refusal> {
        let (user, under) = (swap.user, swap.terms);
        let shared = if swap.may_share { shared } else { &[] };
        let buyer = Buyer::Owner { user, under, stays: swap.stays, when: swap.when };
        self.choose_with_shared_seats(buyer, &order.take, under, shared)
    }

    /// Prices the exchange. Refuses if a shortfall is not paid exactly, or if the terms forbid the change.
    fn check_price(
        &self,
        swap: &Swap,
        key: RequestKey,
        order: &ExchangeOrder,
        Choice { seats, areas, types, .. }: Choice,
    ) -> Result<Found, Refusal> {
        let Some(booking) = self.event.booking(swap.seq) else {
            return Err(Refusal::of(ErrorCode::BookingNotFound));
        };
        let mut added = self.event.at_current_prices(&seats, &areas, &types);
        if swap.stays.sold && self.outbox.rules().exchange_keeps_price_paid() {
            let priced_anew = self.event.keep_prices_paid(booking, &swap.given, &mut added, &types);
            self.event.check_types_on_sale(&priced_anew)?;
        }
        let after = booking.after_exchange(&swap.given, &added, &types);
        if matches!(swap.when, When::OnSale) {
            self.event.check_types(
                &booking.typed_places_without(&[]),
                &after.typed_places_without(&[]),
            )?;
        }
        let (was, is) = (self.event.price_of(booking), self.event.price_of(&after));
        if self.outbox.rules().moved_discount_is_spent()
            && is.discount > was.discount
            && self.event.may_have_moved_discount(booking)
        {
            return Err(invalid(
                "moved tickets have taken the rest of the booking's discount; choose places that cost no more, or sell a new order",
            ));
        }
        let taxes = was.taxes_without(&is);
        let (was, is) = (was.total(), is.total());
        let shortfall = if swap.stays.sold { is.saturating_sub(was) } else { 0 };
        let surplus = if swap.stays.sold { was.saturating_sub(is) } else { 0 };
        let paid = match &order.paid {
            None if shortfall == 0 => None,
            None => {
                reject(Refusal { limit: shortfall, ..Refusal::of(ErrorCode::ExchangeDearer) })?;
                None
            }
            // A payment of zero gets no receipt.
            Some(sale) if !self.pays(sale, shortfall) || shortfall == 0 => {
                let limit = shortfall;
                return Err(Refusal { limit, ..Refusal::of(ErrorCode::AmountMismatch) });
            }
            Some(sale) => {
                let DirectSale { tender, amount, reference, reason } = sale.as_ref().clone();
                let at_ms = self.outbox.clock.now_ms;
                Some(Receipt { key, tender, amount, reference, reason, at_ms })
            }
        };
        if swap.stays.sold && matches!(swap.when, When::OnSale) {
            self.event.check_promotion_minimum(booking, &after)?;
        }
        if matches!(swap.when, When::OnSale)
            && let Some(place) = swap.downgraded_transfer(booking, &added)
        {
            return Err(refusal_for_place(ErrorCode::TicketPassedOn, place));
        }
        let fee = match swap.when {
            When::OnSale if surplus > 0 => {
                let back = swap.places_given_up(booking, &seats, &areas);
                if let Some(&(place, _)) = back.iter().find(|(_, holder)| holder.is_some()) {
                    return Err(refusal_for_place(ErrorCode::TicketPassedOn, place));
                }
                let policy = self.check_returnable(booking)?;
                self.event.return_fee(booking, policy, surplus, back.len().max(1))
            }
            When::OnSale | When::UnlessCancelled => 0,
        };
        let rounding = paid.as_ref().map_or(0, |it| signed(it.amount) - signed(shortfall));
        Ok(Found { added, types, surplus: surplus - fee, taxes, fee, paid, rounding })
    }

    /// Gives the new places to the booking, and records a refund of any surplus. Returns the number of the
    /// refund.
    fn complete_exchange(
        &mut self,
        id: BookingId,
        swap: Swap,
        going: Places,
        found: Found,
        done: Exchanged,
    ) -> Option<u32> {
        let Swap { seq, user, stays: ExistingBooking { sold, .. }, given, holders, next, .. } =
            swap;
        let Found { added, types, surplus, taxes, fee, paid, rounding } = found;
        let before = self.revenue_of(seq);
        let booking = self.event.booking(seq)?;
        let was = self.event.total_of(booking);
        let left_at_provider = booking.left_at_provider(was);
        let by_provider = booking.charged_by_provider(was);
        let (tried, expires_ms) = (booking.payment.is_some(), booking.expires_ms);
        let places = self.event.finish_exchange(seq, &given, &added, &types);
        self.touch_seats(&going.seats);
        self.touch_seats(&places.seats);
        let came: Vec<u32> = (next..).take(added.len()).collect();
        self.exchange_cards(seq, &given, &came);
        let passed_on: Vec<(u32, UserId)> =
            came.iter().zip(holders).filter_map(|(&place, to)| Some((place, to?))).collect();
        self.change_extras(seq, |extras| {
            for &(place, to) in &passed_on {
                let ticket = Ticket { holder: Some(to), version: 1, redeemed: None };
                extras.tickets.insert(place, ticket);
            }
        });
        let amount = paid.as_ref().map_or(0, |receipt| receipt.amount);
        if let Some(Receipt { tender, amount, .. }) = &paid {
            self.record_till_sale(*tender, *amount);
        }
        self.change_money(seq, |money| {
            // From now on the charged amount can't be derived from the price of the places.
            if sold && !money.direct {
                money.charged = Some(by_provider);
            }
            money.receipts.extend(paid);
            money.adjustments.rounding += rounding;
            money.exchanges.push(done);
            money.return_fees = money.return_fees.saturating_add(fee);
        });
        if tried && !sold {
            self.change_booking(seq, Booking::clear_intent);
        }
        let gone = if sold { BookingState::Refunded } else { BookingState::Released };
        self.leave_season_channel(seq, &given);
        self.note_returned(id, going, gone);
        self.note_new_places(id, places, (user, sold), (amount, expires_ms));
        for (place, to) in passed_on {
            self.outbox.note(ChangeKind::TicketTransferred { booking: id, place, to, version: 1 });
        }
        let cause = Cause::new(RefundKind::Exchange, &given);
        let change = MoneyChange::PlacesExchanged { booking: id, gone: given, came, amount };
        self.outbox.note(ChangeKind::Money(change));
        let refund = (surplus > 0).then(|| {
            let (key, reason) = (done.key, EXCHANGED_REASON.to_owned());
            let back =
                NewRefund { key, reason, price: surplus, taxes, cause, settle_if_zero: false };
            let (refund, amount) = self.record_refund_owed(seq, left_at_provider, back);
            let places = Vec::new();
            self.outbox.note(ChangeKind::PlacesRefunded { booking: id, refund, places, amount });
            refund
        });
        if refund.is_some() {
            self.change_money(seq, |money| {
                if let Some(done) = money.exchanges.last_mut() {
                    done.refund = refund;
                }
            });
        }
        self.update_revenue(seq, &before);
        if !sold {
            self.drop_promotion_below_minimum(id);
        }
        self.mark_waitlist_dirty();
        refund
    }

    /// Records that a booking has new places.
    pub(super) fn note_new_places(
        &mut self,
        booking: BookingId,
        Places { seats, areas, .. }: Places,
        (user, sold): (UserId, bool),
        (amount, expires_ms): (u64, u64),
    ) {
        if !areas.is_empty() {
            let state = if sold { BookingState::Confirmed } else { BookingState::Held };
            self.outbox.note(ChangeKind::PlacesChanged {
                event: self.event.id,
                booking,
                areas,
                state,
            });
        }
        if seats.is_empty() {
            return;
        }
        self.outbox.note(if sold {
            // `amount` is only the extra payment, since the original sale already reported the rest in the feed.
            ChangeKind::SeatsSold {
                event: self.event.id,
                booking,
                user,
                seats,
                amount,
                intent: String::new(),
            }
        } else {
            ChangeKind::SeatsHeld { event: self.event.id, booking, user, seats, expires_ms }
        });
    }
}

/// A test for whether a new place gets the price of a place that is given back.
#[derive(Clone, Copy)]
enum Pairing {
    SamePlace,
    /// The old place was priced by the new one's category and ticket type.
    PricedAlike,
    /// Both places have the same category and ticket type.
    SameKind,
}

impl Event {
    /// True if the booking has one discount for all its places, and some of those were moved to another date.
    fn may_have_moved_discount(&self, booking: &Booking) -> bool {
        let promotion = self.terms.as_deref().and_then(|it| it.promotion(booking.terms.promotion));
        let is_fixed = promotion.is_some_and(|it| matches!(it.discount, Discount::PerBooking(_)));

        let mut moves = booking.moves().iter();
        is_fixed && moves.any(|it| it.plan.old == booking.id && it.state == MoveState::Done)
    }

    /// Lists new places one by one, each with what it costs now.
    pub(super) fn at_current_prices(
        &self,
        seats: &[u32],
        areas: &[AreaLine],
        types: &[u8],
    ) -> Vec<(Place, u64)> {
        let (seated, lines) = self.price_places(seats, areas, types);
        let priced = seated.iter().map(|(seat, price)| (Place::Seat(seat), price));
        let open = lines.iter().flat_map(|line| {
            let count = usize::try_from(line.count).unwrap_or(usize::MAX);
            std::iter::repeat_n((Place::Area(line.area), line.price), count)
        });
        priced.chain(open).collect()
    }

    /// Gives each `added` place the price of a `given` place of the same category and ticket type, if one is left.
    /// Places that are taken again are paired first, and the others in order. A renewal's substitute was priced as the seat
    /// that it stands for, so it is paired by that seat's category first, and only then by its own.
    ///
    /// Returns the ticket types of the added places that are left without a pair.
    pub(super) fn keep_prices_paid(
        &self,
        booking: &Booking,
        given: &[u32],
        added: &mut [(Place, u64)],
        types: &[u8],
    ) -> Vec<u8> {
        // A place that was sold before the event had ticket types counts as one of the default type.
        let default = self.terms.as_deref().and_then(|terms| terms.types_on_sale.first().copied());
        let kind =
            |place: Place, no: u8| (self.category(place), if no == 0 { default } else { Some(no) });
        let all: Vec<(u32, Place, u64)> = booking.all_places().collect();
        let old = given.iter().filter_map(|&number| all.get(number as usize));
        let own_seats = booking.season().map_or(&[][..], |date| date.seats.as_slice());
        let priced_as = |no: u32, place: Place| match (place, own_seats.get(no as usize)) {
            (Place::Seat(held), Some(&own)) if !own_seats.contains(&held) => Place::Seat(own),
            (Place::Seat(_) | Place::Area(_), _) => place,
        };
        let mut old: Vec<_> = old
            .map(|&(no, place, price)| {
                let kind_of = |place| kind(place, booking.type_of(no));
                (place, kind_of(priced_as(no, place)), kind_of(place), price)
            })
            .collect();
        let types = types.iter().copied().chain(std::iter::repeat(0));
        let mut new: Vec<_> = added.iter_mut().zip(types).collect();
        for pairing in [Pairing::SamePlace, Pairing::PricedAlike, Pairing::SameKind] {
            new.retain_mut(|(added, no)| {
                let wanted = kind(added.0, *no);
                let at = old.iter().position(|&(place, priced_kind, own_kind, _)| match pairing {
                    Pairing::SamePlace => place == added.0 && own_kind == wanted,
                    Pairing::PricedAlike => priced_kind == wanted,
                    Pairing::SameKind => own_kind == wanted,
                });
                if let Some(at) = at {
                    added.1 = old.remove(at).3;
                }
                at.is_none()
            });
        }
        new.into_iter().map(|(_, no)| no).collect()
    }
}

/// Selects from `here` the places that `give` lists by number or `give_seats` lists by seat. Selects all places if both
/// lists are empty.
pub(crate) fn resolve_given_places(
    here: &[(u32, Place)],
    give: &[u32],
    give_seats: &[u32],
) -> Result<Vec<(u32, Place)>, Refusal> {
    if give.is_empty() && give_seats.is_empty() {
        return Ok(here.to_vec());
    }
    let at = |number: u32| here.iter().find(|(its, _)| *its == number).copied();
    let on = |seat: u32| here.iter().find(|(_, place)| *place == Place::Seat(seat)).copied();
    if let Some(&number) = give.iter().find(|&&number| at(number).is_none()) {
        return Err(refusal_for_place(ErrorCode::PlaceUnknown, number));
    }
    let unknown = give_seats.iter().copied().filter(|&seat| on(seat).is_none());
    let seats: Vec<u32> = unknown.collect();
    if !seats.is_empty() {
        return Err(Refusal { seats, ..Refusal::of(ErrorCode::SeatUnknown) });
    }
    let named = give_seats.iter().filter_map(|&seat| on(seat));
    let going: Vec<_> = give.iter().filter_map(|&number| at(number)).chain(named).collect();
    let numbers: Vec<u32> = going.iter().map(|(number, _)| *number).collect();
    match duplicates(&numbers).first() {
        None => Ok(going),
        Some(number) => Err(invalid(format!("place {number} is named twice"))),
    }
}

/// Refuses unless the tickets of the `given` places may be exchanged for `comes` new places. Returns, for each given
/// place, the user to whom its ticket was transferred.
pub(super) fn check_tickets(
    event: &Event,
    booking: &Booking,
    given: &[u32],
    comes: u32,
) -> Result<Vec<Option<UserId>>, Refusal> {
    let seq = booking.id.locator().seq();
    let tickets = booking.extras.as_ref().map(|extras| &extras.tickets);
    let ticket = |place: &u32| tickets.and_then(|tickets| tickets.get(place));
    if let Some(&place) = given.iter().find(|&&place| event.is_used(booking, place)) {
        return Err(refusal_for_place(ErrorCode::TicketRedeemed, place));
    }
    if let Some(&place) = given.iter().find(|&&it| event.doors.void(seq, it).is_some()) {
        return Err(refusal_for_place(ErrorCode::TicketVoid, place));
    }
    let holder = |place| {
        let holder = ticket(place).and_then(|ticket| ticket.holder);
        holder.filter(|holder| *holder != booking.user)
    };
    let holders: Vec<Option<UserId>> = given.iter().map(holder).collect();
    let rest = given.iter().zip(&holders).skip(usize::try_from(comes).unwrap_or(usize::MAX));
    match rest.into_iter().find(|(_, holder)| holder.is_some()) {
        Some((&place, _)) => Err(refusal_for_place(ErrorCode::TicketPassedOn, place)),
        None => Ok(holders),
    }
}

/// Returns true if exchanges are consistent: places are numbered without gaps, each is given up at most once, and what
/// is owed for an exchange is one of the booking's refunds.
pub(super) fn is_consistent(booking: &Booking) -> bool {
    let gone = booking.extras.as_ref().map_or(&[][..], |extras| &extras.gone);
    let each_once = gone.is_sorted_by(|one, next| one < next);
    let known = gone.last().is_none_or(|&last| last < booking.place_count());
    let Some(money) = booking.money.as_deref() else { return each_once && known };
    let owed = money.exchanges.iter().filter_map(|it| it.refund);
    let refunds = count(booking.refunds().len());
    each_once
        && known
        && money.exchanges.len() <= EXCHANGES_MAX
        && money.exchanges.len() <= money.added.len()
        && booking.place_count() <= PLACES_EVER_MAX
        && money.exchanges.is_empty() == money.added.is_empty()
        && owed.into_iter().all(|refund| refund < refunds)
        && u64::from(booking.places().count()) <= SEATS_PER_HOLD_MAX as u64
}

pub(crate) fn refusal_for_place(code: ErrorCode, place: u32) -> Refusal {
    Refusal { limit: place.into(), ..Refusal::of(code) }
}

fn count(places: usize) -> u32 {
    u32::try_from(places).unwrap_or(u32::MAX)
}

fn order_fingerprint(order: &ExchangeOrder) -> u64 {
    let tender = |tender| match tender {
        Tender::Free => 0,
        Tender::Complimentary => 1,
        Tender::Cash => 2,
        Tender::Card => 3,
        Tender::Invoice => 4,
    };
    let paid = order.paid.iter().flat_map(|sale| {
        let words = [&sale.reference, &sale.reason].map(|word| hash64(word.as_bytes()));
        [tender(sale.tender), sale.amount].into_iter().chain(words)
    });
    let take = [cart_fingerprint(&order.take, ""), order.give.len() as u64];
    let give = order.give.iter().chain(&order.give_seats).map(|&it| u64::from(it));
    fingerprint(4, take.into_iter().chain(give).chain(paid))
}
