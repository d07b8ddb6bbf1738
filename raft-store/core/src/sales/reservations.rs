//! Keeps places for one booking, so that a change of several dates gets its new places on all of them or on none.
//!
//! ```text
//! ReservePlaces                checks the booking's change, and blocks the places that it would gain
//! Exchange, AmendSeasonHold    takes them without checking the terms of sale again, and ends the reservation
//! EndReservation               frees them, if they were not taken
//! ```
//!
//! A reservation does not expire, since the change may be decided and wait for an unavailable shard. The code handles
//! these failures:
//! - `ReservePlaces` arrives twice: the second changes nothing.
//! - It arrives after `EndReservation`: the ended reservation is remembered, and refuses it. Once that is forgotten, the
//!   command is too old.
//! - Staff block, unblock or remove a reserved place, or change its category: they are refused, as for a held one.
//! - A restore keeps a reservation and loses its change: after a day, staff can unblock its places.

use std::sync::Arc;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::reservations::{RESERVING_MS_MAX, Reservation};
use rowlock_types::stored_texts::RESERVED_REASON;
use rowlock_types::{Answer, BookingTerms, Cart, ChangeKind, Refusal, Reply, SYSTEM};

use super::cart::{Choice, check_areas};
use super::hold::check_seats_free;
use super::terms::ticket_type::places_with_types;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::request::{check_seller, require};
use crate::seats::blocked::AreaReason;
use crate::seats::booking::{Place, Places};
use crate::seats::reserved::{Gain, Reserved};

/// Age from which staff may take places out of a reservation.
const PROTECTED_MS: u64 = 24 * 60 * 60 * 1_000;

const fn is_too_late(reservation: Reservation, now_ms: u64) -> bool {
    reservation.begun_ms.saturating_add(RESERVING_MS_MAX) < now_ms
}

impl Context<'_> {
    /// Returns true if the reservation was made before. Refuses if it has ended, or can't be made any more.
    pub(crate) fn is_reserved_already(
        &self,
        booking: BookingId,
        reservation: Reservation,
    ) -> Result<bool, Refusal> {
        match self.event.find_reserved(booking, reservation) {
            Some(known) => {
                require(known.gain.is_some(), ErrorCode::BookingStateConflict).map(|()| true)
            }
            None => {
                let is_in_time = !is_too_late(reservation, self.outbox.clock.now_ms);
                require(is_in_time, ErrorCode::BookingStateConflict).map(|()| false)
            }
        }
    }

    /// Blocks the places of `gain` for a booking. The caller has checked that they are free.
    pub(crate) fn reserve(
        &mut self,
        booking: BookingId,
        reservation: Reservation,
        gain: Gain,
    ) -> Answer {
        // A block covers all days, whereas the change may need a place on only some.
        for (area, count) in gain.areas() {
            let free = self.event.count_free_on_every_day(area).unwrap_or(0);
            if free < count {
                return Err(Refusal {
                    limit: free.into(),
                    ..Refusal::of(ErrorCode::NotEnoughSeats)
                });
            }
        }

        self.event.set_reserved(&gain, true);
        if !gain.seats.is_empty() {
            let (seats, reason) = (gain.seats.clone(), RESERVED_REASON.to_owned());
            self.outbox.note(ChangeKind::SeatsBlocked { event: self.event.id, seats, reason });
        }
        self.note_reserved_areas(&gain);

        self.event.reservations.push(Reserved { booking, reservation, gain: Some(gain) });
        self.reservations_changed();
        Ok(Reply::Done)
    }

    /// Needs no booking, since a renewal may have expired and been collected.
    pub(crate) fn end_reservation(
        &mut self,
        principal: UserId,
        booking: BookingId,
        reservation: Reservation,
    ) -> Answer {
        check_seller(principal)?;

        if self.event.find_reserved(booking, reservation).is_none() {
            self.event.reservations.push(Reserved { booking, reservation, gain: None });
        }
        self.free_reserved(booking, reservation);
        Ok(Reply::Done)
    }

    /// Ends a reservation, and puts its places back on sale.
    pub(crate) fn free_reserved(&mut self, booking: BookingId, reservation: Reservation) {
        if let Some(gain) = self.event.replace_gain(booking, reservation, None) {
            self.event.set_reserved(&gain, false);
            if !gain.seats.is_empty() {
                let seats = gain.seats.clone();
                self.outbox.note(ChangeKind::SeatsUnblocked { event: self.event.id, seats });
            }
            self.note_reserved_areas(&gain);
            self.mark_waitlist_dirty();
        }
        self.reservations_changed();
    }

    /// Returns the reservation from which a booking that has offered the `old` places gets all of `cart`.
    pub(crate) fn reservation_for(
        &self,
        principal: UserId,
        booking: BookingId,
        old: &Places,
        cart: &Cart,
    ) -> Option<Reservation> {
        // A customer must not get around the terms of sale with the places that staff have reserved.
        if principal != SYSTEM || cart.best.is_some() {
            return None;
        }

        let serves = |reserved: &&Reserved| {
            reserved.booking == booking
                && reserved
                    .gain
                    .as_ref()
                    .is_some_and(|gain| gain.serves(old, &cart.seats, &cart.areas))
        };
        self.event.reservations.iter().find(serves).map(|reserved| reserved.reservation)
    }

    /// Chooses the places of `cart` as if the reservation had ended, and changes nothing. The terms of sale were checked
    /// when it was made.
    pub(crate) fn choose_reserved(
        &mut self,
        (booking, reservation): (BookingId, Reservation),
        cart: &Cart,
        under: BookingTerms,
    ) -> Result<Choice, Refusal> {
        let gain = self.event.replace_gain(booking, reservation, None).unwrap_or_default();
        self.event.set_reserved(&gain, false);

        let choice = choose_named(self.event, cart, under, self.days_cutoff_ms());

        self.event.set_reserved(&gain, true);
        self.event.replace_gain(booking, reservation, Some(gain));
        choice
    }

    /// Refuses a change by staff that affects a reserved place. An abandoned reservation is ended instead.
    pub(crate) fn check_unreserved(
        &mut self,
        is_affected: impl Fn(&Event, Place) -> bool,
    ) -> Result<(), Refusal> {
        let mut abandoned = Vec::new();
        for Reserved { booking, reservation, gain } in &self.event.reservations {
            let places = gain.iter().flat_map(Gain::places);
            let affected = places.filter(|&place| is_affected(self.event, place));
            let affected = Places::of(affected.map(|place| (place, 0)));
            if affected.count() == 0 {
                continue;
            }

            if self.outbox.clock.now_ms < reservation.begun_ms.saturating_add(PROTECTED_MS) {
                return Err(Refusal { seats: affected.seats, ..Refusal::of(ErrorCode::SeatTaken) });
            }
            abandoned.push((*booking, *reservation));
        }

        for (booking, reservation) in abandoned {
            self.free_reserved(booking, reservation);
        }
        Ok(())
    }

    /// Like [`Self::check_unreserved`], for a change of these seats.
    pub(crate) fn check_seats_unreserved(&mut self, seats: &[u32]) -> Result<(), Refusal> {
        self.check_unreserved(
            |_, place| matches!(place, Place::Seat(seat) if seats.contains(&seat)),
        )
    }

    fn note_reserved_areas(&mut self, gain: &Gain) {
        self.outbox.touch(RecordKey::Blocked(self.event.no()));
        for (area, _) in gain.areas() {
            let count = self.event.blocked().places_for(&(area, RESERVED_REASON.into()));
            let (event, reason) = (self.event.id, RESERVED_REASON.to_owned());
            self.outbox.note(ChangeKind::PlacesBlocked { event, area, count, reason });
        }
    }

    /// Also forgets the ended reservations that no command can make again.
    fn reservations_changed(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        let is_needed = |it: &Reserved| it.gain.is_some() || !is_too_late(it.reservation, now_ms);
        self.event.reservations.retain(is_needed);
        self.outbox.touch(RecordKey::Reservations(self.event.no()));
    }
}

fn choose_named(
    event: &Event,
    cart: &Cart,
    under: BookingTerms,
    cutoff_ms: u64,
) -> Result<Choice, Refusal> {
    check_seats_free(event, &cart.seats)?;
    let areas = check_areas(event, &cart.areas)?;
    let types = event.resolve_known_type_names(&cart.types, cart.count(), cutoff_ms)?;
    event.check_capacities(&places_with_types(&cart.seats, &areas, &types))?;
    Ok(Choice { seats: cart.seats.clone(), areas, types, under })
}

impl Event {
    fn find_reserved(&self, booking: BookingId, reservation: Reservation) -> Option<&Reserved> {
        self.assert_whole();
        self.reservations.iter().find(|it| (it.booking, it.reservation) == (booking, reservation))
    }

    /// Returns the gain that the reservation had before.
    fn replace_gain(
        &mut self,
        booking: BookingId,
        reservation: Reservation,
        gain: Option<Gain>,
    ) -> Option<Gain> {
        let mut all = self.reservations.iter_mut();
        let reserved = all.find(|it| (it.booking, it.reservation) == (booking, reservation))?;
        std::mem::replace(&mut reserved.gain, gain)
    }

    /// Blocks or unblocks the places of a reservation.
    fn set_reserved(&mut self, gain: &Gain, is_reserved: bool) {
        let reason: Arc<str> = RESERVED_REASON.into();
        for &seat in &gain.seats {
            if is_reserved {
                self.block(seat, Arc::clone(&reason));
            } else {
                self.unblock(seat);
            }
        }

        for (area, count) in gain.areas() {
            let reason: AreaReason = (area, Arc::clone(&reason));
            let before = self.blocked().places_for(&reason);
            let after = if is_reserved {
                before.saturating_add(count)
            } else {
                before.saturating_sub(count)
            };
            self.set_blocked(reason, after);
        }
    }
}
