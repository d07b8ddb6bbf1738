//! Changes of purchases, and season cards. Each rule reads one booking only.
//!
//! The model sells season tickets without cards, so a booking gets its first cards from a change or a move.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingNo, BookingState, Card, ChangeAction, Model, MoveState, NewCard, Purchase,
    PurchaseStep, Response, refuse,
};

const CHANGE_KEYS_MAX: usize = 8;
const CARD_VERSIONS_MAX: usize = 4;

impl Purchase {
    pub(super) fn note_departure(&mut self, new: BookingNo, places: &[u32]) {
        let last_card_of = |place: &u32| self.cards.iter().rfind(|card| card.place == *place);
        let numbers = places.iter().filter_map(last_card_of).map(|card| card.number).collect();
        if self.epoch > 0 || !self.cards.is_empty() {
            self.departures.push((new, self.epoch, numbers));
        }
    }

    fn has_valid_card_for(&self, place: u32) -> bool {
        self.cards.iter().any(|card| card.place == place && !card.ended)
    }

    fn last_place_of(&self, number: u32) -> Option<u32> {
        self.cards.iter().rfind(|card| card.number == number).map(|card| card.place)
    }

    fn add_card(&mut self, (number, version): NewCard, place: u32) {
        self.cards.push(Card { number, version, place, ended: false });

        let versions: Vec<usize> =
            (0..self.cards.len()).filter(|&at| self.cards[at].number == number).collect();
        if versions.len() > CARD_VERSIONS_MAX {
            self.cards.remove(versions[0]);
        }
    }
}

impl Booking {
    fn is_with_friend(&self, place: u32) -> bool {
        let holder = self.tickets.get(&place).and_then(|ticket| ticket.0);
        holder.is_some_and(|holder| holder != self.user)
    }

    /// True for a sold booking that is linked to others, whose buyer and codes only change together with theirs.
    pub(super) fn is_part_of_purchase(&self) -> bool {
        let ledger = &self.ledger;
        let has_moved_out = ledger.moves_out.iter().any(|known| known.state == MoveState::Done);
        let has_moved = has_moved_out || ledger.move_in.is_some();
        self.was_sold() && (has_moved || ledger.order.is_some() || ledger.season.is_some())
    }

    /// The buyer has replaced one code. Cards of tickets that friends hold end too.
    pub(super) fn end_cards_with_code_of(&mut self, place: u32) {
        for at in 0..self.purchase.cards.len() {
            let own_place = self.purchase.cards[at].place;
            let ends = own_place == place || self.is_with_friend(own_place);
            self.purchase.cards[at].ended |= ends;
        }
    }

    /// Sets or deletes the address. Returns true if it takes the place of another. If it `renews`, the links end even
    /// if the address stays.
    pub(super) fn set_address(&mut self, address: Option<&str>, renews: bool) -> bool {
        let old = std::mem::replace(&mut self.address, address.map(str::to_owned));
        let is_changed = old != self.address;

        // The link of a renewal's first date is emailed before the sale.
        let ends_offer = self.ledger.season.as_ref().is_some_and(|date| {
            date.is_renewal && (renews || (is_changed && old.is_some() && date.lead.is_none()))
        });
        self.link_version += u32::from((self.was_sold() && (is_changed || renews)) || ends_offer);

        let last_known = old.or(self.deleted_address.take());
        if address.is_none() {
            self.deleted_address = last_known;
            return false;
        }
        last_known.is_some() && last_known != self.address
    }

    fn issue_cards(&mut self, cards: &[NewCard]) {
        let current: Vec<u32> = self.places().iter().map(|place| place.0).collect();
        let purchase = &mut self.purchase;

        let mut waiting = cards.to_vec();
        waiting.retain(|&(number, version)| {
            !purchase.cards.iter().any(|card| card.number == number && card.version >= version)
        });
        for card in &mut purchase.cards {
            card.ended |= waiting.iter().any(|new| new.0 == card.number);
        }

        // First, cards get the places of their predecessors.
        let mut without_place = Vec::new();
        for new in waiting {
            match purchase.last_place_of(new.0) {
                Some(place) if current.contains(&place) && !purchase.has_valid_card_for(place) => {
                    purchase.add_card(new, place);
                }
                Some(_) | None => without_place.push(new),
            }
        }

        // The others get any place without a card, or else stay with a place that is gone.
        for new in without_place {
            let mut candidates = current.iter().copied().chain(purchase.last_place_of(new.0));
            if let Some(place) = candidates.find(|&place| !purchase.has_valid_card_for(place)) {
                purchase.add_card(new, place);
            }
        }
    }

    fn is_paid(&self) -> bool {
        self.was_sold() || self.state == BookingState::RefundDue
    }
}

impl Model {
    pub(super) fn known_booking(&mut self, (event_no, number): BookingNo) -> &mut Booking {
        self.find_booking(event_no, number, 0).expect("was found before")
    }

    pub(super) fn apply_purchase(&mut self, id: BookingNo, step: &PurchaseStep) -> Response {
        let outcome = match step {
            PurchaseStep::Begin { seen, epoch, key } => self.begin_change(id, *seen, *epoch, *key),
            PurchaseStep::Follow { epoch, action, cards } => {
                self.follow_change(id, *epoch, action, cards)
            }
            PurchaseStep::Finish { epoch } => self.finish_change(id, *epoch),
            PurchaseStep::Carry { cards } => {
                let hold = self.known_booking(id);
                if hold.pending_move().is_some() {
                    hold.issue_cards(cards);
                }
                Ok(())
            }
        };
        outcome.map_or_else(refuse, |()| Response::Booking(self.snapshot(id.0, id.1)))
    }

    fn begin_change(
        &mut self,
        id: BookingNo,
        seen: u32,
        epoch: u32,
        key: u64,
    ) -> Result<(), ErrorCode> {
        let root = self.known_booking(id);
        if root.purchase.change_keys.contains(&key) {
            return Ok(());
        }
        if !root.is_paid() {
            return Err(ErrorCode::BookingStateConflict);
        }
        if root.purchase.pending.is_some() || root.purchase.epoch != seen {
            return Err(ErrorCode::PaymentFenced);
        }

        root.purchase.pending = Some(epoch);
        root.purchase.change_keys.push(key);
        if root.purchase.change_keys.len() > CHANGE_KEYS_MAX {
            root.purchase.change_keys.remove(0);
        }
        self.events[id.0].retention.archived_ms = 0;
        Ok(())
    }

    fn follow_change(
        &mut self,
        id: BookingNo,
        epoch: u32,
        action: &ChangeAction,
        cards: &[NewCard],
    ) -> Result<(), ErrorCode> {
        let booking = self.known_booking(id);
        if matches!(booking.state, BookingState::Paying | BookingState::Capturing) {
            return Err(ErrorCode::PaymentInProgress);
        }
        if !booking.is_paid() {
            return Err(ErrorCode::BookingStateConflict);
        }
        if epoch == 0 && matches!(action, ChangeAction::Erase) {
            self.apply_action(id, action);
            return Ok(());
        }
        if booking.purchase.epoch >= epoch {
            return Ok(());
        }

        booking.purchase.epoch = epoch;
        booking.purchase.pending.take_if(|pending| *pending < epoch);
        match action {
            ChangeAction::Skip | ChangeAction::NewCodes => {}
            ChangeAction::Erase => booking.purchase.erased_in = epoch,
            ChangeAction::SetBuyer(_)
            | ChangeAction::KeepCodes(_)
            | ChangeAction::Renew(_)
            | ChangeAction::Recall(_) => booking.purchase.erased_in = 0,
        }

        if self.apply_action(id, action) {
            self.renew_codes(id, matches!(action, ChangeAction::Recall(_)));
            if matches!(action, ChangeAction::NewCodes) {
                self.renew_codes_of_friends(id);
            }

            let booking = self.known_booking(id);
            booking.purchase.cards.iter_mut().for_each(|card| card.ended |= card.version < epoch);
            booking.issue_cards(cards);
        }
        Ok(())
    }

    /// Changes the address and the links. Returns true if the codes must be replaced.
    fn apply_action(&mut self, id: BookingNo, action: &ChangeAction) -> bool {
        let is_archived = self.events[id.0].retention.archived_ms != 0;
        let booking = self.known_booking(id);
        match action {
            ChangeAction::Skip => false,
            ChangeAction::NewCodes => {
                booking.link_version += 1;
                true
            }
            ChangeAction::SetBuyer(address) => booking.set_address(Some(address), false),
            ChangeAction::KeepCodes(address) => {
                booking.set_address(Some(address), false);
                false
            }
            ChangeAction::Renew(address) | ChangeAction::Recall(address) => {
                booking.set_address(Some(address), true);
                true
            }
            ChangeAction::Erase => {
                booking.set_address(None, false);
                booking.deleted_address.take_if(|_| is_archived);
                false
            }
        }
    }

    /// Gives new codes to the buyer's tickets and, if it `recalls`, to those of friends.
    pub(super) fn renew_codes(&mut self, id: BookingNo, recalls: bool) {
        let booking = self.known_booking(id).clone();
        for (place, ..) in booking.places() {
            if recalls || !booking.is_with_friend(place) {
                self.reissue((id.0, id.1, place), booking.user);
            }
        }
    }

    fn renew_codes_of_friends(&mut self, id: BookingNo) {
        let booking = self.known_booking(id).clone();
        for (&place, ticket) in &booking.tickets {
            if let Some(friend) = ticket.0.filter(|&holder| holder != booking.user) {
                self.reissue((id.0, id.1, place), friend);
            }
        }
    }

    fn finish_change(&mut self, id: BookingNo, epoch: u32) -> Result<(), ErrorCode> {
        let purchase = &mut self.known_booking(id).purchase;
        if purchase.pending == Some(epoch) {
            if purchase.epoch != epoch {
                return Err(ErrorCode::BookingStateConflict);
            }
            purchase.pending = None;
        }
        Ok(())
    }
}
