//! Season tickets: orders for several dates (`combined.rs`) whose holds have the season's prices.
//!
//! ```text
//! lead  HoldForSeason    holds the first date, for which buyers compete
//! part  HoldForSeason    holds another date, and names the lead
//! lead  LinkSeason       names all parts. From here on it is paid like any order
//! ```
//!
//! Invariants:
//! - A lead is paid only with exactly its parts, and a part only with its lead.
//! - Such a hold takes no promotion, and keeps its places. Its buyer can't return them.
//! - Until it is paid, its places can get other ticket types, each with a price that the seller names.
//! - From version 5 on, each new lead has a subscription, unless it is a renewal whose terms are in attributes.
//! - No hold begins for a season that its date has closed.
//! - A card admits only once its booking is sold, and stands for the first code of its place, until
//!   `events/purchases/cards.rs` records it.
//!
//! The code handles these failures:
//! - The server crashes before the link: the lead can't be paid. A repeat finds the holds by their keys, or they expire.
//! - A date is cancelled before the payment: its hold ends, and the lead is linked again without it.
//! - A delayed link names that date again: the order can't begin, or its part can't join. The lead is linked again.
//! - A sold seat is given up on one date: it leaves the channel, in which nobody could buy that date alone.

use std::collections::BTreeSet;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::imports::BarcodeHash;
use rowlock_types::money::combined::CombinedOrder;
use rowlock_types::money::season_records::Subscription;
use rowlock_types::money::seasons::{
    RENEWAL_MS_MAX, SeasonHold, SeasonOptions, TypedPrice, check_cards, check_typed_prices,
};
use rowlock_types::terms::about;
use rowlock_types::{
    Answer, BookingTerms, Cart, ChangeKind, Command, EventState, Refusal, TermsChange, invalid,
};

use crate::events::catalogue::price_count_mismatch;
use crate::events::context::Context;
use crate::events::imports::Imports;
use crate::events::keys::KeyOwner;
use crate::events::terms::window::check_state;
use crate::record_key::RecordKey;
use crate::request::{check_seller, fingerprint, require};
use crate::sales::cart::{Buyer, Choice, cart_fingerprint};
use crate::sales::hold::price_each_place;
use crate::sales::terms::ticket_type::places_with_types;
use crate::seats::booking::{Booking, Place};

/// Refuses an order that divides a season ticket.
pub(super) fn check_order(booking: &Booking, order: &CombinedOrder) -> Result<(), Refusal> {
    let Some(date) = booking.season() else { return Ok(()) };
    let has_parts = || {
        BTreeSet::from_iter(order.parts().map(|it| it.booking))
            == date.parts.iter().copied().collect()
    };
    let is_whole = date
        .lead
        .map_or_else(|| order.lead == booking.id && has_parts(), |lead| lead == order.lead);
    require(is_whole, ErrorCode::SeasonIndivisible)
}

pub(super) fn type_names(types: &[TypedPrice]) -> Vec<String> {
    types.iter().map(|place| place.ticket_type.clone()).collect()
}

impl Context<'_> {
    /// A repeat is answered with the booking as it is now, whatever prices, expiry and subscription it asks for.
    pub(crate) fn hold_for_season(
        &mut self,
        command: &Command,
        hold: &SeasonHold,
        options: &SeasonOptions,
        subscription: Option<&Subscription>,
    ) -> Answer {
        check_seller(command.principal)?;
        let (date, mut cart) = (&hold.date, hold.date.cart());
        let own = Command { principal: hold.user, ..command.clone() };
        if let Some(known) = self.repeated_renewal(&own, date) {
            return self.booking_answer(known);
        }
        let lead = date.lead.map_or(0, |it| hash64(&it.to_bytes()));
        let print = fingerprint(32, [cart_fingerprint(&cart, &date.season), lead].into_iter());
        if let Some(answer) = self.remembered_answer(&own, print) {
            let known = match self.event.key_owner((hold.user, own.key)) {
                Some(KeyOwner::Booking(seq)) => {
                    self.event.booking(seq).filter(|it| it.fingerprint == print)
                }
                Some(KeyOwner::Refusal(_)) | None => None,
            };
            return known.map_or(answer, |it| self.booking_answer(it.id));
        }
        if hold.prices.len() != self.event.spec.prices.len() {
            return price_count_mismatch(self.event.spec.prices.len(), hold.prices.len());
        }
        self.event.check_season_open(&date.season)?;
        let under = self.season_terms(hold)?;
        self.serve_waitlist_first()?;
        let buyer = Buyer::Subscriber { user: hold.user, under, is_renewal: date.renewal };
        cart.types = type_names(&options.types);
        let chosen = match self.predecessor_of(hold.user, date) {
            Some(predecessor) => self.take_over_places(predecessor, (&own, under), &cart),
            None => self.choose_with_shared_seats(buyer, &cart, under, &options.shared_channels),
        };
        let Choice { seats, areas, types, .. } = match chosen {
            Ok(choice) => choice,
            // A renewal always has the same key, and is tried again once its obstacle has gone.
            Err(refusal) if date.renewal => return Err(refusal),
            Err(refusal) => return self.refuse_hold(&own, print, refusal),
        };
        let id = self.create_hold(&own, print, (&seats, &areas, &types), under)?;
        let seq = id.locator().seq();
        self.change_money(seq, |money| money.links.season = Some(Box::new(date.clone())));
        self.put_buyer(seq, hold.buyer.as_ref());

        // A renewal that brings no subscription comes from a server that has not seen version 5 yet. That server has
        // stored the terms in attributes, which an empty record would hide.
        let has_known_terms = subscription.is_some() || !date.renewal;
        if date.lead.is_none() && has_known_terms && self.outbox.rules().new_lead_has_subscription()
        {
            self.store_subscription(seq, subscription.cloned().unwrap_or_default());
        }
        self.booking_answer(id)
    }

    /// Chooses places as if the cart's seats that the `shared` channels keep were kept for the buyer's own. They stay
    /// allocated as they are, so a hold that ends gives them back to their season.
    pub(super) fn choose_with_shared_seats(
        &mut self,
        buyer: Buyer<'_>,
        cart: &Cart,
        under: BookingTerms,
        shared: &[String],
    ) -> Result<Choice, Refusal> {
        let kept_elsewhere = |&seat: &u32| {
            let terms = self.event.terms.as_deref()?;
            let channel = *terms.allocated.get(&seat)?;
            shared.contains(&terms.channel(channel)?.name).then_some((seat, channel))
        };
        let borrowed: Vec<(u32, u8)> = cart.seats.iter().filter_map(kept_elsewhere).collect();
        self.choose_with_borrowed_seats(buyer, cart, under, &borrowed)
    }

    /// Chooses places as if the `borrowed` seats, each given with the channel that keeps it, were kept for the buyer's own.
    pub(super) fn choose_with_borrowed_seats(
        &mut self,
        buyer: Buyer<'_>,
        cart: &Cart,
        under: BookingTerms,
        borrowed: &[(u32, u8)],
    ) -> Result<Choice, Refusal> {
        for &(seat, _) in borrowed {
            self.event.allocate(seat, Some(under.channel));
        }
        let choice = self.choose_places(buyer, cart);
        for &(seat, channel) in borrowed {
            self.event.allocate(seat, Some(channel));
        }
        choice
    }

    /// Changes the ticket types and prices of an unpaid date. Its places keep their numbers, and so their cards.
    pub(crate) fn set_season_types(
        &mut self,
        principal: UserId,
        id: BookingId,
        wanted: &[TypedPrice],
    ) -> Answer {
        self.retire_for_terms();
        let booking = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let date = booking.season();
        let date = date.ok_or_else(|| invalid("the booking is not a date of a season ticket"))?;
        self.check_unsold(booking)?;
        let before = booking.typed_places_without(&[]);
        check_typed_prices(wanted, before.len())?;

        let (seq, count) = (booking.seq(), booking.place_count());
        let types =
            self.event.resolve_type_names(&type_names(wanted), count, self.days_cutoff_ms())?;
        let lines = booking.extras.as_ref().map_or(&[][..], |extras| &extras.areas);
        let after = places_with_types(booking.granted_seats(), lines, &types);
        let (seats, areas) = price_each_place(booking.granted_seats(), lines, wanted);
        if after == before && seats.prices() == booking.prices() && areas == lines {
            return self.booking_answer(id);
        }
        if !date.renewal {
            self.event.check_types(&before, &after)?;
        }

        // The places are returned meanwhile, so that the capacities count them with their new types only.
        let numbers = Vec::from_iter(0..count);
        self.event.begin_exchange(seq, &numbers);
        let fits = self.event.check_capacities(&after);
        if fits.is_ok() {
            if after != before || !areas.is_empty() {
                self.change_extras(seq, |extras| (extras.areas, extras.types) = (areas, types));
            }
            self.change_booking(seq, |booking| {
                booking.set_prices(seats);
                // A failed payment that succeeds late has the old price, and must be refunded.
                booking.clear_intent();
            });
        }
        self.event.cancel_exchange(seq, &numbers);
        fits?;

        self.mark_waitlist_dirty();
        self.booking_answer(id)
    }

    /// Season tickets are sold before single ones, so the event's start of sale does not apply.
    fn season_terms(&self, hold: &SeasonHold) -> Result<BookingTerms, Refusal> {
        let (event, now_ms) = (&*self.event, self.outbox.clock.now_ms);
        let is_public = !hold.desk && !hold.date.renewal;
        if hold.desk && self.outbox.rules().desk_sells_seasons_until_own_end() {
            event.check_desk_state(now_ms)?;
            event.check_desk_period(now_ms, 0)?;
        } else {
            check_state(event, now_ms, !is_public)?;
        }
        if now_ms >= event.spec.date_ms {
            return Err(Refusal {
                limit: event.spec.date_ms,
                ..Refusal::of(ErrorCode::SaleClosed)
            });
        }
        if is_public {
            self.check_pass(hold.user)?;
        }
        require(hold.until_ms == 0 || hold.until_ms > now_ms, ErrorCode::BookingExpired)?;
        if hold.until_ms > now_ms.saturating_add(RENEWAL_MS_MAX) {
            return Err(invalid("a season hold must end within 90 days"));
        }
        let channel = event.terms.as_deref().and_then(|terms| terms.channel_no(&hold.channel));
        let channel = channel.ok_or_else(|| about(ErrorCode::ChannelNotFound, &hold.channel))?;
        Ok(BookingTerms { channel, desk: hold.desk, no_fees: true, ..event.terms_for("")? })
    }

    pub(crate) fn link_season(
        &mut self,
        principal: UserId,
        id: BookingId,
        parts: &[BookingId],
        cards: &[BarcodeHash],
    ) -> Answer {
        let lead = self.event.owned_booking(principal, id)?;
        check_seller(principal)?;
        let date = lead.season().filter(|it| it.lead.is_none());
        let mut date =
            date.ok_or_else(|| invalid("the booking is not the lead of a season ticket"))?.clone();
        if date.parts != parts {
            self.check_unsold(lead)?;
            check_cards(cards, date.place_count())?;
            date.parts = parts.to_vec();
            if date.cards.is_empty() {
                date.cards = cards.to_vec();
            }
            self.change_money(lead.seq(), |money| money.links.season = Some(Box::new(date)));
        }
        self.booking_answer(id)
    }

    /// Lets the cards of a booking that was just sold admit. One that another booking has already does not.
    pub(super) fn activate_cards(&mut self, seq: u32) {
        let date = self.event.booking(seq).and_then(Booking::season);
        let Some(date) = date.filter(|it| !it.cards.is_empty()) else { return };
        let unused =
            |card: &BarcodeHash| self.event.imports.booking_with(card).is_none().then_some(*card);
        let barcodes = date.cards.iter().map(unused).collect();
        self.event.imports.insert(seq, barcodes);
        self.outbox.touch(RecordKey::Imports(self.event.no(), Imports::block(seq)));
    }

    /// Takes the seats that a sold season ticket gives up out of its channel. From version 4 on, a seat that another season
    /// has shared with it stays kept for that season.
    pub(super) fn leave_season_channel(&mut self, seq: u32, numbers: &[u32]) {
        let booking = self.event.booking(seq).filter(|it| it.season().is_some());
        let Some(booking) = booking.filter(|_| self.event.state != EventState::Cancelled) else {
            return;
        };
        let mut seats =
            Vec::from_iter(booking.all_places().filter_map(|(number, place, _)| match place {
                Place::Seat(seat) => numbers.contains(&number).then_some(seat),
                Place::Area(_) => None,
            }));
        if self.outbox.rules().shared_seats_stay_kept() {
            let channel_of = |seat: &u32| self.event.terms.as_deref()?.allocated.get(seat).copied();
            seats.retain(|seat| channel_of(seat) == Some(booking.terms.channel));
        }

        seats.retain(|&seat| self.event.allocate(seat, None));
        if !seats.is_empty() {
            self.allocations_changed();
            self.outbox.note(ChangeKind::Terms {
                event: self.event.id,
                change: TermsChange::SeatsFreed { seats },
            });
        }
    }
}
