//! Season cards from cluster version 4 on: each stands for whatever ticket its buyer holds on a date.
//!
//! A card is sold as a second code for its ticket's first version (`events/imports.rs`). It is recorded with its place just
//! before anything changes that ticket. From then on, only the record says whether it admits.
//!
//! | what happens | the card |
//! |---|---|
//! | The place is exchanged. | It stands for the new place. |
//! | The ticket is sent to a friend. | It stays, and admits again once the buyer has the ticket back. |
//! | The place is moved to another date. | The old booking notes it, and `CarryCards` gives it to the new one. |
//! | The buyer's codes are replaced. | It ends. A change of the whole purchase brings its successor. |
//!
//! The code handles these failures:
//! - A card had ended under an earlier version, perhaps because it was lost: it is recorded as ended.
//! - A delayed `CarryCards` brings a card that was replaced since: only a hold that waits for its move takes cards,
//!   and only later versions than it has.
//! - A change reaches the old booking during a move, whose hold may then be sold with the new buyer. It would see no new
//!   address when it follows, so it takes the new cards by `CarryCards`. A change does not end its own cards.
//!
//! Invariants: no command makes an ended card valid again. No place has two valid cards.

use std::collections::BTreeSet;

use rowlock_proto::ids::BookingId;
use rowlock_types::Answer;
use rowlock_types::purchases::{Card, Departure, NewCard};

use crate::events::context::Context;
use crate::seats::booking::Booking;

/// Versions of one card that a booking remembers, so that a door can say why it refuses them.
const VERSIONS_MAX: usize = 4;

impl Context<'_> {
    /// Records the cards of a sold season ticket, if it has no record of them yet. Returns true if it has cards.
    pub(crate) fn record_cards(&mut self, seq: u32) -> bool {
        if !self.outbox.rules().records_season_cards() {
            return false;
        }
        if self.event.purchases.get(seq).is_some_and(|record| !record.cards.is_empty()) {
            return true;
        }
        let Some(booking) = self.event.booking(seq).filter(|booking| booking.season().is_some())
        else {
            return false;
        };

        let hashes = self.event.imports.barcodes_of(seq).into_iter().flatten();
        let card_of = |(place, hash): (u32, &Option<_>)| {
            let ticket = booking.extras.as_ref().and_then(|extras| extras.tickets.get(&place));
            let mut card = Card::new(NewCard::new(place, 0, (*hash)?), place);
            card.ended = ticket.is_some_and(|ticket| ticket.version != 0);
            Some(card)
        };
        let cards: Vec<_> = (0..).zip(hashes).filter_map(card_of).collect();

        let has_cards = !cards.is_empty();
        if has_cards {
            self.change_purchase(seq, |record| record.cards = cards);
        }
        has_cards
    }

    fn change_cards(&mut self, seq: u32, change: impl FnMut(&mut Card)) {
        if self.record_cards(seq) {
            self.change_purchase(seq, |record| record.cards.iter_mut().for_each(change));
        }
    }

    pub(crate) fn end_all_cards(&mut self, seq: u32) {
        self.change_cards(seq, |card| card.ended = true);
    }

    pub(crate) fn end_cards_before(&mut self, seq: u32, version: u32) {
        self.change_cards(seq, |card| card.ended |= card.version < version);
    }

    /// Ends the card of a ticket whose code the buyer has replaced. The cards of tickets that friends hold end too,
    /// because the buyer can't replace those codes, and may take the tickets back.
    pub(crate) fn end_card_of(&mut self, seq: u32, place: u32) {
        let Some(booking) = self.event.booking(seq) else { return };
        let tickets = booking.extras.iter().flat_map(|extras| &extras.tickets);
        let sent: BTreeSet<u32> = tickets
            .filter(|(_, ticket)| ticket.holder.is_some_and(|holder| holder != booking.user))
            .map(|(&place, _)| place)
            .collect();

        self.change_cards(seq, |card| {
            card.ended |= card.place == place || sent.contains(&card.place)
        });
    }

    /// Lets the cards of the places that an exchange gave up stand for the new ones, in order.
    pub(crate) fn exchange_cards(&mut self, seq: u32, gone: &[u32], came: &[u32]) {
        self.change_cards(seq, |card| {
            if let Some((_, &new)) = gone.iter().zip(came).find(|(old, _)| **old == card.place) {
                card.place = new;
            }
        });
    }

    /// Notes the epoch and the cards that the booking `new` takes along with these places.
    pub(crate) fn note_departure(&mut self, seq: u32, new: BookingId, places: &[u32]) {
        if !self.record_cards(seq) && self.event.purchases.epoch_of(seq) == 0 {
            return;
        }

        self.change_purchase(seq, |record| {
            let card_of = |place: &u32| record.cards.iter().rfind(|card| card.place == *place);
            let cards = places.iter().filter_map(card_of).map(|card| card.number).collect();
            record.departures.push(Departure::new(new, record.epoch, cards));
        });
    }

    pub(crate) fn carry_cards(&mut self, id: BookingId, cards: &[NewCard]) -> Answer {
        let hold = self.event.find_booking(id)?;
        if hold.awaits_move() {
            self.issue_cards(hold.seq(), cards);
        }
        self.booking_answer(id)
    }

    /// A restore can make a move fail after its cards were carried, and the hold may then be sold to somebody else.
    pub(crate) fn drop_carried_cards(&mut self, seq: u32) {
        if self.event.purchases.get(seq).is_some() {
            self.change_purchase(seq, |record| record.cards.clear());
        }
    }

    /// Gives a booking new cards, and ends their earlier versions.
    pub(crate) fn issue_cards(&mut self, seq: u32, cards: &[NewCard]) {
        let Some(booking) = self.event.booking(seq) else { return };
        let known = self.event.purchases.get(seq).map_or(&[][..], |record| &record.cards);

        // A card that the booking has had before is left out, since it may have ended.
        let is_new = |new: &NewCard| {
            known.iter().all(|card| card.number != new.number || card.version < new.version)
        };
        let new_cards: Vec<NewCard> = cards.iter().copied().filter(is_new).collect();
        if new_cards.is_empty() {
            return;
        }

        let mut cards = known.to_vec();
        for card in &mut cards {
            card.ended |= new_cards.iter().any(|new| new.number == card.number);
        }

        for card in place_cards(booking, &cards, &new_cards) {
            let is_earlier = |other: &Card| other.number == card.number;
            let versions = cards.iter().filter(|other| is_earlier(other)).count();
            if let Some(oldest) = cards.iter().position(is_earlier)
                && versions >= VERSIONS_MAX
            {
                cards.remove(oldest);
            }
            cards.push(card);
        }
        self.change_purchase(seq, |record| record.cards = cards);
    }
}

/// Gives each new card the place of its predecessor. The others get the places that are left, in order: those of a moved
/// booking, and those that came by an exchange before version 4.
fn place_cards(booking: &Booking, known: &[Card], new_cards: &[NewCard]) -> Vec<Card> {
    let last_place =
        |new: &NewCard| Some(known.iter().rfind(|card| card.number == new.number)?.place);

    let has_valid_card = |place: &u32| known.iter().any(|card| !card.ended && card.place == *place);
    let (mut gone, mut free): (BTreeSet<u32>, BTreeSet<u32>) = (0..booking.place_count())
        .filter(|place| !has_valid_card(place))
        .partition(|&place| booking.is_gone(place));

    let mut placed = Vec::new();
    let mut unplaced = Vec::new();
    for new in new_cards {
        match last_place(new).filter(|place| free.remove(place)) {
            Some(place) => placed.push(Card::new(*new, place)),
            None => unplaced.push(new),
        }
    }

    // A card whose place is gone is recorded too, so that the door can say what became of its ticket.
    for new in unplaced {
        let place = free.pop_first().or_else(|| last_place(new).filter(|place| gone.remove(place)));
        placed.extend(place.map(|place| Card::new(*new, place)));
    }
    placed
}
