//! Holds of carts with several kinds of places, and changes to a hold before it is paid.
//!
//! The code handles these failures:
//! - One part of the cart is not available: nothing is taken (P2). Everything is checked before the first seat is
//!   granted.
//! - Two parties ask for the best seats at once: each command searches what earlier ones have left.
//! - Due holds occupy places: some are retired first, oldest first. More are retired while the cart is not available,
//!   up to the limit of the log entry (`expiry.rs`).
//! - The command arrives twice: its idempotency key finds the original booking, refusal or extension (P4).

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::{
    Answer, AreaLine, BookingTerms, Cart, ChangeKind, Command, EventState, Refusal, Together,
    check_cart,
};

use super::hold::{check_seats_free, check_user_limit};
use super::terms::search::search_within_quotas;
use super::terms::ticket_type::places_with_types;
use super::terms::validate::{ExistingBooking, HoldRequest};
use crate::events::context::Context;
use crate::events::deadlines::Deadline;
use crate::events::event::Event;
use crate::events::terms::window::{check_sale, check_sale_period, check_state};
use crate::replay::Rules;
use crate::request::{fingerprint, refuse, require};
use crate::seats::booking::{Booking, Request, RequestFingerprint, seat_count};

impl Context<'_> {
    /// Makes a hold for a user with or without an access code.
    pub(crate) fn hold_with_code(&mut self, command: &Command, cart: &Cart, code: &str) -> Answer {
        let buyer = Buyer::New { user: command.principal, code };
        self.hold_for(buyer, command, cart, cart_fingerprint(cart, code))
    }

    /// Makes a hold for a clerk at the desk, who owns it until it is sold. The caller has checked that the sender is a
    /// seller.
    ///
    /// A clerk sells to many customers, so the hold needs no pass, counts towards no user's limit, and may be made
    /// while the sale is paused or before it opens. Order limits and allocations apply, and an open sale serves its
    /// waitlist first.
    pub(crate) fn hold_at_desk(
        &mut self,
        command: &Command,
        seller: UserId,
        cart: &Cart,
        code: &str,
    ) -> Answer {
        let own = Command { principal: seller, ..command.clone() };
        let print = fingerprint(5, std::iter::once(cart_fingerprint(cart, code)));
        self.hold_for(Buyer::AtDesk { seller, code }, &own, cart, print)
    }

    fn hold_for(
        &mut self,
        buyer: Buyer<'_>,
        command: &Command,
        cart: &Cart,
        fingerprint: u64,
    ) -> Answer {
        if let Some(answer) = self.remembered_answer(command, fingerprint) {
            return answer;
        }

        check_cart(cart)?;
        // Desk sales need no pass: their customers queue at the desk, not in the waiting room.
        if matches!(buyer, Buyer::New { .. }) {
            self.check_pass(buyer.user())?;
        }

        self.serve_waitlist_first()?;
        match self.choose_places(buyer, cart) {
            Ok(Choice { seats, areas, types, under }) => {
                self.grant_hold(command, fingerprint, (&seats, &areas, &types), under)
            }
            Err(refusal) => self.refuse_hold(command, fingerprint, refusal),
        }
    }

    /// Returns the places for a cart, or the reason why it is not available. Retires due holds as needed.
    pub(crate) fn choose_places(
        &mut self,
        buyer: Buyer<'_>,
        cart: &Cart,
    ) -> Result<Choice, Refusal> {
        self.retire_due_owners(&cart.seats);
        self.retire_due_over_limit(buyer.user(), cart.count())?;
        self.retire_for_buyer(buyer.user(), &cart.seats)?;
        if cart.best.is_some() {
            self.retire_some_due();
        }

        loop {
            match self.choose_free_places(buyer, cart) {
                Ok(found) => return Ok(found),
                // Due holds still occupy places. If the cart was refused for lack of places, retire some and try again.
                Err(refusal) => {
                    if !is_lack_of_places(refusal.code) || !self.retire_some_due() {
                        return Err(self.overloaded_if_holds_due(refusal));
                    }
                }
            }
        }
    }

    fn choose_free_places(&mut self, buyer: Buyer<'_>, cart: &Cart) -> Result<Choice, Refusal> {
        let clock_ms = self.outbox.clock.now_ms;
        let under = buyer.check_sale(self.event, clock_ms, self.outbox.rules())?;
        let user = buyer.user();
        let cutoff_ms = self.days_cutoff_ms();
        check_seats_free(self.event, &cart.seats)?;
        let areas = check_areas(self.event, &cart.areas)?;

        if matches!(buyer, Buyer::Subscriber { is_renewal: true, .. }) {
            // These were the buyer's places before, so only the room for them counts.
            self.event.check_allocations(&cart.seats, under.channel)?;
            self.event.check_quotas(&cart.seats, &cart.areas, under.channel)?;
            let types = self.event.resolve_type_names(&cart.types, cart.count(), cutoff_ms)?;
            self.event.check_capacities(&places_with_types(&cart.seats, &areas, &types))?;
            return Ok(Choice { seats: cart.seats.clone(), areas, types, under });
        }

        // An exchange that does not add places can't exceed the user's limit, so it skips that check.
        let grows = buyer.existing_booking().is_none_or(|stays| cart.count() > stays.given);
        if grows && !under.desk {
            check_user_limit(self.event, user, cart.count())?;
        }

        let seats = &cart.seats[..];
        let count = cart.count();
        let stays = buyer.existing_booking();
        self.event.check_terms(&HoldRequest {
            user,
            under,
            seats,
            areas: &cart.areas,
            count,
            stays,
        })?;

        let mut seats = cart.seats.clone();
        if let Some(wanted) = &cart.best {
            let besides = (&cart.seats[..], &cart.areas[..]);
            seats.extend(search_within_quotas(self.event, wanted, besides, under.channel)?);
        }

        let types = match stays {
            None => self.event.check_new_types(&cart.types, &seats, &areas, cutoff_ms)?,
            // Ticket types are checked later, together with those of the places that stay.
            Some(stays) => {
                // The exchange accepts a type that is off sale only for a place that keeps the price that was paid.
                let types = if stays.sold && self.outbox.rules().exchange_keeps_type_off_sale() {
                    self.event.resolve_known_type_names(&cart.types, count, cutoff_ms)?
                } else {
                    self.event.resolve_type_names(&cart.types, count, cutoff_ms)?
                };
                self.event.check_capacities(&places_with_types(&seats, &areas, &types))?;
                types
            }
        };
        Ok(Choice { seats, areas, types, under })
    }

    /// Refuses unless the booking is a live hold.
    pub(crate) fn check_live_hold(&self, booking: &Booking) -> Result<(), Refusal> {
        match booking.state() {
            BookingState::Held if !booking.is_due(self.outbox.clock) => Ok(()),
            BookingState::Held | BookingState::Expired => {
                Err(Refusal::of(ErrorCode::BookingExpired))
            }
            BookingState::Paying
            | BookingState::Capturing
            | BookingState::Confirmed
            | BookingState::Released
            | BookingState::RefundDue
            | BookingState::Refunded => Err(Refusal::of(ErrorCode::BookingStateConflict)),
        }
    }

    /// Extends a hold, at most once. `key` is the request's idempotency key, or 0 for an internal extension.
    pub(crate) fn extend_hold(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let request = Request::extension(key);
        if booking.requests().contains(&request) {
            return self.booking_answer(id);
        }

        let ttl_ms = self.event.spec.hold_ttl_ms;
        self.check_live_hold(booking)?;
        self.check_sale_continues(booking, booking.terms.desk)?;
        let seq = booking.seq();
        if booking.extras.as_ref().is_some_and(|extras| extras.extended_from_ms != 0) {
            return refuse(ErrorCode::HoldAlreadyExtended);
        }

        let old_expires_ms = booking.expires_ms;
        // Never move the expiry earlier: the organiser may have reduced the event's hold time meanwhile.
        let expires_ms = self.outbox.clock.now_ms.saturating_add(ttl_ms).max(old_expires_ms);

        let old_due_ms = self.outbox.clock.due_at(old_expires_ms);
        let new_due_ms = self.outbox.clock.due_at(expires_ms);
        self.remove_deadline(Deadline { at_ms: old_due_ms, event: self.event.id, seq });
        self.add_deadline(Deadline { at_ms: new_due_ms, event: self.event.id, seq });
        self.change_booking(seq, |booking| booking.expires_ms = expires_ms);
        self.change_extras(seq, |extras| {
            extras.extended_from_ms = old_expires_ms;
            extras.requests.extend((key != RequestKey(0)).then_some(request));
        });

        self.outbox.note(ChangeKind::HoldExtended { booking: id, expires_ms });
        self.booking_answer(id)
    }

    pub(crate) fn release_places(
        &mut self,
        principal: UserId,
        key: RequestKey,
        id: BookingId,
        places: &[u32],
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        let named = places.iter().map(|&place| u64::from(place));
        let request = RequestFingerprint { key, fingerprint: fingerprint(6, named) };
        if let Some(is_repeat) = booking.is_retry_of_stored_request(request) {
            require(is_repeat, ErrorCode::IdempotencyKeyReused)?;
            // A retry succeeds, whatever has happened to the hold since.
            return self.booking_answer(id);
        }

        let seq = booking.seq();
        self.check_live_hold(booking)?;
        booking.check_no_season()?;
        if let Some(place) = places.iter().find(|&&place| place >= booking.place_count()) {
            let limit = (*place).into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::PlaceUnknown) });
        }

        // Places that were released before are ignored.
        let released: Vec<u32> =
            places.iter().copied().filter(|&place| !booking.is_gone(place)).collect();
        let owned = booking.places().count();
        let had_payment = booking.payment.is_some();
        if seat_count(&released) >= owned {
            return refuse(ErrorCode::BookingStateConflict);
        }

        if !released.is_empty() {
            self.event.check_types(
                &booking.typed_places_without(&[]),
                &booking.typed_places_without(&released),
            )?;
            self.check_remaining_seats(seq, &released)?;

            let places = self.free_places(seq, &released);
            self.remember_fingerprint(seq, request);
            // The price has changed, so a late success of the failed payment must be refunded, not confirmed.
            if had_payment {
                self.change_booking(seq, Booking::clear_intent);
            }
            self.note_returned(id, places, BookingState::Released);
            self.drop_promotion_below_minimum(id);
        }
        self.booking_answer(id)
    }
}

/// Places that were chosen for a cart.
pub(crate) struct Choice {
    pub seats: Vec<u32>,
    pub areas: Vec<AreaLine>,
    /// One ticket type number per place. Empty if the event has no types.
    pub types: Vec<u8>,
    pub under: BookingTerms,
}

/// Buyer of the places in a cart.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Buyer<'a> {
    /// A new buyer, with or without an access code.
    New { user: UserId, code: &'a str },
    /// A clerk at the desk, with or without an access code.
    AtDesk { seller: UserId, code: &'a str },
    /// The buyer of a season ticket, whose terms the caller has checked.
    Subscriber { user: UserId, under: BookingTerms, is_renewal: bool },
    /// The owner of an existing booking, in an exchange. The booking keeps its terms.
    Owner { user: UserId, under: BookingTerms, stays: ExistingBooking, when: When },
}

/// The period in which the owner of a booking may exchange places.
#[derive(Clone, Copy, Debug)]
pub(crate) enum When {
    OnSale,
    /// Allowed even while the event is not on sale, so that the organiser can reseat customers who have paid.
    UnlessCancelled,
}

impl Buyer<'_> {
    const fn user(self) -> UserId {
        match self {
            Self::New { user, .. } | Self::Subscriber { user, .. } | Self::Owner { user, .. } => {
                user
            }
            Self::AtDesk { seller, .. } => seller,
        }
    }

    const fn existing_booking(self) -> Option<ExistingBooking> {
        match self {
            Self::New { .. } | Self::AtDesk { .. } | Self::Subscriber { .. } => None,
            Self::Owner { stays, .. } => Some(stays),
        }
    }

    fn check_sale(
        self,
        event: &Event,
        clock_ms: u64,
        rules: Rules,
    ) -> Result<BookingTerms, Refusal> {
        let desk_has_own_end = rules.desk_has_own_end();
        match self {
            Self::New { code, .. } => check_sale(event, clock_ms, code),
            Self::Subscriber { under, .. } => Ok(under),
            Self::AtDesk { code, .. } if desk_has_own_end => event.check_desk_sale(clock_ms, code),
            Self::Owner { under, stays, .. } if desk_has_own_end && under.desk && !stays.sold => {
                event.check_desk_state(clock_ms)?;
                event
                    .check_desk_period(clock_ms, event.terms_for_change(under, clock_ms).channel)?;
                Ok(under)
            }
            Self::AtDesk { code, .. } => {
                check_state(event, clock_ms, true)?;
                let under = BookingTerms { desk: true, ..event.terms_for(code)? };
                check_sale_period(event, clock_ms, under)
            }
            Self::Owner { under, when: When::OnSale, .. } => {
                check_state(event, clock_ms, under.desk)?;
                check_sale_period(event, clock_ms, event.terms_for_change(under, clock_ms))?;
                Ok(under)
            }
            Self::Owner { under, when: When::UnlessCancelled, .. } => match event.state {
                EventState::Cancelled => Err(Refusal::of(ErrorCode::SaleClosed)),
                EventState::Draft
                | EventState::Published
                | EventState::Paused
                | EventState::Ended => event.check_no_grace_period().map(|()| under),
            },
        }
    }
}

fn is_lack_of_places(code: ErrorCode) -> bool {
    code == ErrorCode::NotEnoughSeats || code == ErrorCode::NotTogether
}

/// Returns a priced line for each requested area. Refuses if an area is unknown or lacks room.
pub(crate) fn check_areas(event: &Event, wanted: &[(u16, u32)]) -> Result<Vec<AreaLine>, Refusal> {
    let line = |&(area, count): &(u16, u32)| {
        let known =
            event.layout.areas.get(usize::from(area)).zip(event.areas().get(usize::from(area)));
        let Some((&(category, _), counts)) = known else {
            let limit = area.into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::AreaUnknown) });
        };

        if counts.available() < count {
            let limit = counts.available().into();
            return Err(Refusal { limit, ..Refusal::of(ErrorCode::NotEnoughSeats) });
        }
        let price = event.spec.prices.get(usize::from(category)).copied().unwrap_or(0);
        Ok(AreaLine { area, count, price })
    };
    wanted.iter().map(line).collect()
}

pub(crate) fn cart_fingerprint(cart: &Cart, code: &str) -> u64 {
    let count = |len: usize| len as u64;
    let seats = cart.seats.iter().map(|&seat| u64::from(seat));
    let areas = cart.areas.iter().flat_map(|&(area, places)| [area.into(), u64::from(places)]);
    let best = cart.best.iter().flat_map(|best| {
        let together = match best.together {
            Together::Preferred => 0,
            Together::SameRow => 1,
            Together::Adjacent => 2,
        };
        let price = best.price_max.map_or([0, 0], |price| [1, price]);
        [u64::from(best.quantity), together, best.accessible.into(), count(best.categories.len())]
            .into_iter()
            .chain(price)
            .chain(best.categories.iter().map(|&category| category.into()))
            .chain(best.sections.iter().map(|&section| section.into()))
    });

    let lengths = [count(cart.seats.len()), count(cart.areas.len())];
    let types = cart.types.iter().map(|name| hash64(name.as_bytes()));
    let plain = lengths.into_iter().chain(seats).chain(areas).chain(best).chain(types);
    if code.is_empty() {
        fingerprint(2, plain)
    } else {
        fingerprint(3, plain.chain([hash64(code.as_bytes())]))
    }
}
