//! Amends an unpaid renewal, one date at a time, from version 4 on. Each booking keeps its id, key and fingerprint.
//!
//! ```text
//! part  AmendSeasonHold  changes a further date
//! lead  AmendSeasonHold  changes the first date, and forgets the parts, so that no payment can begin
//! lead  LinkSeason       names the parts again
//! ```
//!
//! The code handles these failures:
//! - A new place is not free: nothing changes (P2).
//! - A payment has begun: the amendment is refused. One that begins later finds no parts, and is refused.
//! - A failed payment succeeds after the amendment: its intent was cleared, so it is refunded.
//! - The command arrives twice: it changes nothing, and leaves the lead linked.
//! - It arrives after another change of the places: it has seen other places, and is refused.
//! - A payment begins while an operation amends the dates: it is refused, from version 5 on.
//! - The lead's date is cancelled: from version 5 on, the holds of a new lead take over the places of the old one's parts.
//! - The server crashes between two dates: a repeat of `HoldForSeason` finds each part, whatever places it has by then.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::seasons::{RENEWAL_MS_MAX, SeasonAmendment, SeasonDate};
use rowlock_types::{
    Answer, AreaLine, BookingTerms, Cart, ChangeKind, Command, Refusal, SYSTEM, invalid,
};

use super::seasons::type_names;
use crate::events::catalogue::price_count_mismatch;
use crate::events::context::Context;
use crate::events::deadlines::Deadline;
use crate::events::keys::KeyOwner;
use crate::request::{check_seller, require};
use crate::sales::cart::{Buyer, Choice};
use crate::sales::hold::{next_booking_id, price_by_category, price_each_place};
use crate::sales::terms::ticket_type::places_with_types;
use crate::seats::booking::{Booking, Place, Places};
use crate::seats::priced_seats::PricedSeats;
use crate::seats::reserved::Gain;

impl Context<'_> {
    /// Returns the date of a renewal that this request has held before. Its places may have been amended since.
    pub(super) fn repeated_renewal(
        &mut self,
        command: &Command,
        asked: &SeasonDate,
    ) -> Option<BookingId> {
        if !self.outbox.rules().recognises_amended_renewal() || !asked.renewal {
            return None;
        }
        let KeyOwner::Booking(seq) = self.event.key_owner((command.principal, command.key))? else {
            return None;
        };

        let booking = self.event.booking(seq)?;
        let known = booking.season()?;
        if !known.renewal || known.season != asked.season || known.lead != asked.lead {
            return None;
        }
        self.outbox.first_index = booking.index;
        Some(booking.id)
    }

    /// Refuses to begin the payment of a renewal while an operation changes it, since its dates may differ until then.
    pub(crate) fn check_renewal_settled(
        &self,
        principal: UserId,
        id: BookingId,
        has_operation: bool,
    ) -> Result<(), Refusal> {
        if !has_operation {
            return Ok(());
        }

        // A payment that began before the operation has its dates already, and may be repeated.
        let lead = self.event.owned_booking(principal, id)?;
        let is_open_renewal =
            lead.state() == BookingState::Held && lead.season().is_some_and(|date| date.renewal);
        require(!is_open_renewal, ErrorCode::BookingStateConflict)
    }

    /// Returns the hold whose places a renewal's new one takes over: a further date of the same subscriber's renewal,
    /// which has another lead and exactly these places.
    pub(super) fn predecessor_of(&self, user: UserId, new: &SeasonDate) -> Option<u32> {
        if !self.outbox.rules().renewal_succeeds_earlier_hold() || !new.renewal {
            return None;
        }

        let precedes = |booking: &&Booking| {
            let Some(old) = booking.season() else { return false };
            let is_same_renewal = old.renewal && old.season == new.season;
            let has_other_lead = old.lead.is_some() && old.lead != new.lead;
            let has_places =
                booking.granted_seats() == new.seats.as_slice() && old.standing == new.standing;
            is_same_renewal && has_other_lead && has_places && self.check_unsold(booking).is_ok()
        };
        self.event.bookings().of_user(user).find(precedes).map(Booking::seq)
    }

    /// Chooses the places of the hold `predecessor` for its successor, and releases that hold only if they are granted.
    pub(super) fn take_over_places(
        &mut self,
        predecessor: u32,
        (successor, under): (&Command, BookingTerms),
        cart: &Cart,
    ) -> Result<Choice, Refusal> {
        // There is no rollback, so a successor that can't get a number must be refused before the release.
        let user = successor.principal;
        let has_number = next_booking_id(self, user, successor.key).is_some();
        require(has_number, ErrorCode::BookingLimitReached)?;

        let count = self.event.booking(predecessor).map_or(0, Booking::place_count);
        let own = Vec::from_iter(0..count);

        let old = self.event.begin_exchange(predecessor, &own);
        let chosen = self.choose_amended((user, under), &old, cart);
        self.event.cancel_exchange(predecessor, &own);

        let choice = chosen?;
        self.end_single_hold(predecessor, BookingState::Released);
        Ok(choice)
    }

    pub(crate) fn amend_season_hold(
        &mut self,
        principal: UserId,
        id: BookingId,
        amendment: &SeasonAmendment,
    ) -> Answer {
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        self.check_unsold(booking)?;
        let date = booking.season().filter(|date| date.renewal);
        let mut date = date.ok_or_else(|| invalid("the booking is not a renewal"))?.clone();

        if amendment.prices.len() != self.event.spec.prices.len() {
            return price_count_mismatch(self.event.spec.prices.len(), amendment.prices.len());
        }
        self.check_amendment(&date, amendment)?;

        let seq = booking.seq();
        let is_later = amendment.until_ms > booking.expires_ms;
        let has_places = self.has_amended_places(booking, amendment);
        if has_places && !is_later && date.seats == amendment.seats {
            return self.booking_answer(id);
        }

        // Only this step can still refuse, so it comes first.
        if !has_places {
            self.replace_places(id, amendment)?;
        }
        if is_later {
            self.postpone_expiry(id, amendment.until_ms)?;
        }

        date.seats.clone_from(&amendment.seats);
        date.standing.clone_from(&amendment.standing);
        date.cards.clone_from(&amendment.cards);
        date.parts.clear();
        self.change_money(seq, |money| money.links.season = Some(Box::new(date)));
        self.change_booking(seq, Booking::clear_intent);
        self.booking_answer(id)
    }

    fn check_amendment(
        &self,
        date: &SeasonDate,
        amendment: &SeasonAmendment,
    ) -> Result<(), Refusal> {
        amendment.check()?;
        if amendment.until_ms > self.outbox.clock.now_ms.saturating_add(RENEWAL_MS_MAX) {
            return Err(invalid("a season hold must end within 90 days"));
        }
        let are_known = amendment.seats.iter().all(|&seat| self.event.owner(seat).is_some());
        require(are_known, ErrorCode::SeatUnknown)?;

        let has =
            |seats: &[u32], standing: &[u32]| date.seats == seats && date.standing == standing;
        let is_current = has(&amendment.seen_seats, &amendment.seen_standing)
            || has(&amendment.seats, &amendment.standing);
        require(is_current, ErrorCode::BookingStateConflict)
    }

    /// A substitute costs as much as the seat that it stands for.
    fn price_amended(
        &self,
        amendment: &SeasonAmendment,
        areas: &[AreaLine],
    ) -> (PricedSeats, Vec<AreaLine>) {
        if !amendment.types.is_empty() {
            return price_each_place(&amendment.held_seats, areas, &amendment.types);
        }

        let (own, areas) =
            price_by_category(self.event, &amendment.seats, areas, &amendment.prices);
        (PricedSeats::new(&amendment.held_seats, own.prices().iter().copied()), areas)
    }

    /// Returns true if the booking has the amendment's places, with its prices and ticket types.
    fn has_amended_places(&self, booking: &Booking, amendment: &SeasonAmendment) -> bool {
        let (seats, _) = self.price_amended(amendment, &[]);
        let seated = seats.iter().map(|(seat, price)| (Place::Seat(seat), price));
        let standing = amendment.standing.iter().enumerate().map(|(at, &area)| {
            let place = Place::Area(u16::try_from(area).unwrap_or(u16::MAX));
            let category = self.event.category(place);
            let price = category.and_then(|category| amendment.prices.get(usize::from(category)));
            let listed = amendment.types.get(amendment.seats.len() + at).map(|it| &it.price);
            (place, listed.or(price).copied().unwrap_or(0))
        });
        let has_prices =
            booking.all_places().map(|(_, place, price)| (place, price)).eq(seated.chain(standing));

        let (names, count) = (type_names(&amendment.types), booking.place_count());
        let types = self.event.resolve_type_names(&names, count, self.days_cutoff_ms());
        let has_types = types.is_ok_and(|types| {
            let wanted = types.into_iter().chain(std::iter::repeat(0));
            (0..count).zip(wanted).all(|(number, wanted)| booking.type_of(number) == wanted)
        });
        has_prices && has_types
    }

    /// Runs the checks of places for an amendment to `cart`, without making it.
    pub(super) fn gain_of_amendment(
        &mut self,
        id: BookingId,
        cart: &Cart,
    ) -> Result<Gain, Refusal> {
        let booking = self.event.find_booking(id)?;
        let (seq, user, under) = (booking.seq(), booking.user, booking.terms);
        let own = Vec::from_iter(0..booking.place_count());
        self.serve_waitlist_first()?;

        let old = self.event.begin_exchange(seq, &own);
        let chosen = self.choose_amended((user, under), &old, cart);
        self.event.cancel_exchange(seq, &own);

        let Choice { seats, areas, types, .. } = chosen?;
        Ok(Gain::between(&old, &places_with_types(&seats, &areas, &types)))
    }

    /// Chooses the places of a renewal that has offered its `old` ones.
    fn choose_amended(
        &mut self,
        (user, under): (UserId, BookingTerms),
        old: &Places,
        cart: &Cart,
    ) -> Result<Choice, Refusal> {
        // A renewal keeps the seats that another season has shared with it.
        let kept_elsewhere = |&seat: &u32| {
            let channel = *self.event.terms.as_deref()?.allocated.get(&seat)?;
            (channel != under.channel && cart.seats.contains(&seat)).then_some((seat, channel))
        };
        let borrowed: Vec<(u32, u8)> = old.seats.iter().filter_map(kept_elsewhere).collect();

        let buyer = Buyer::Subscriber { user, under, is_renewal: true };
        self.choose_with_borrowed_seats(buyer, cart, under, &borrowed)
    }

    fn replace_places(
        &mut self,
        id: BookingId,
        amendment: &SeasonAmendment,
    ) -> Result<(), Refusal> {
        let booking = self.event.find_booking(id)?;
        let (seq, user, expires_ms) = (booking.seq(), booking.user, booking.expires_ms);
        let under = booking.terms;
        let own = Vec::from_iter(0..booking.place_count());
        let mut cart = amendment.cart();
        cart.types = type_names(&amendment.types);
        self.serve_waitlist_first()?;

        // The old places are free during the search, so that the new ones may overlap with them.
        let old = self.event.begin_exchange(seq, &own);

        let reservation = self.reservation_for(SYSTEM, id, &old, &cart);
        let chosen = match reservation {
            Some(reservation) => self.choose_reserved((id, reservation), &cart, under),
            None => self.choose_amended((user, under), &old, &cart),
        };
        let Choice { areas, types, .. } = match chosen {
            Ok(choice) => choice,
            Err(refusal) => {
                self.event.cancel_exchange(seq, &own);
                return Err(refusal);
            }
        };
        if let Some(reservation) = reservation {
            self.free_reserved(id, reservation);
        }

        let (seats, areas) = self.price_amended(amendment, &areas);
        let new = self.event.regrant(seq, seats, areas, types);
        self.touch_seats(&old.seats);
        self.touch_seats(&new.seats);
        self.touch_booking(seq);
        self.touch_extras(seq);

        self.note_returned(id, old, BookingState::Released);
        self.note_new_places(id, new, (user, false), (0, expires_ms));
        self.mark_waitlist_dirty();
        Ok(())
    }

    fn postpone_expiry(&mut self, id: BookingId, expires_ms: u64) -> Result<(), Refusal> {
        let booking = self.event.find_booking(id)?;
        let (event, seq) = (self.event.id, booking.seq());
        let old_due_ms = self.outbox.clock.due_at(booking.expires_ms);
        let new_due_ms = self.outbox.clock.due_at(expires_ms);

        self.remove_deadline(Deadline { at_ms: old_due_ms, event, seq });
        self.add_deadline(Deadline { at_ms: new_due_ms, event, seq });
        self.change_booking(seq, |booking| booking.expires_ms = expires_ms);
        self.outbox.note(ChangeKind::HoldExtended { booking: id, expires_ms });
        Ok(())
    }
}
