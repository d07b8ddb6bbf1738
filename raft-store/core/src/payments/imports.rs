//! Imports orders that were sold in another system. Each becomes a desk sale of the user [`IMPORTED`], whose first
//! receipt has the old order number. Its places are taken by `Seats::hold`, like those of every booking (P1).
//!
//! The code handles these failures, and `tests/it/imports.rs` has a test for each:
//! - A seat is held, sold, blocked or kept for a channel, perhaps only since the dry run: the order is refused whole
//!   (P2). The other orders of the batch are imported.
//! - Two orders of one batch have the same seat or barcode: each order is checked after the earlier ones were sold.
//! - An area, a capacity or a quota has no room: the order is refused. Limits for buyers, such as the size of an
//!   order or the time of sale, don't apply, since the sale has already happened.
//! - A due hold still has a seat: it is retired first. If its payment succeeds late, it is refunded.
//! - An order arrives again, from a retry, a second run or another server: its number finds the booking, and nothing
//!   changes (P4). This lasts as long as the event, so a repeat does not sell a seat that was refunded meanwhile.
//! - An order arrives again with other tickets or another buyer: it is refused.
//! - A barcode belongs to another order, even a refunded one: the order is refused, or one code would mean two tickets.
//! - The event is cancelled, or about to be: the batch is refused. Otherwise the refund scan might miss its orders.
//! - The money was taken elsewhere: it is in no till, and refunds are owed by the organiser, never by a provider.
//! - A replica restarts, or the event is cold: the barcodes are in a stored record, and the numbers in the bookings.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::RequestKey;
use rowlock_types::imports::{
    EarlierImport, IMPORTED, ImportOutcome, ImportedOrder, ImportedTicket, buyer_digest,
    check_batch,
};
use rowlock_types::money::Receipt;
use rowlock_types::{
    Answer, AreaLine, BookingTerms, ChangeKind, Command, EventState, MoneyChange, Refusal, Reply,
    Tender,
};
use sha2::{Digest as _, Sha256};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::imports::Imports;
use crate::events::keys::KeyOwner;
use crate::record_key::RecordKey;
use crate::request::{check_seller, refuse, require};
use crate::sales::cart::check_areas;
use crate::sales::hold::{check_seats_free, next_booking_id};
use crate::seats::booking::{Booking, Extras, Grant, Place, Places};
use crate::seats::priced_seats::PricedSeats;

/// Reason in the receipt of an imported booking, for readers that don't know [`IMPORTED`].
const IMPORTED_REASON: &str = "imported";

impl Context<'_> {
    pub(crate) fn import_orders(&mut self, command: &Command, orders: &[ImportedOrder]) -> Answer {
        check_seller(command.principal)?;
        check_batch(orders)?;
        if self.event.state == EventState::Cancelled || self.event.retention.is_archived() {
            return refuse(ErrorCode::EventStateConflict);
        }
        self.event.check_no_grace_period()?;
        while self.retire_some_due() {}
        self.check_no_due_holds()?;
        let outcome = |order| match self.import_order(command.key, order) {
            Ok(repeat) => ImportOutcome { repeat, refusal: None },
            Err(refusal) => ImportOutcome { repeat: false, refusal: Some(refusal) },
        };
        Ok(Reply::Imported(orders.iter().map(outcome).collect()))
    }

    /// Imports one order, or none of it. Returns true if it was imported before.
    fn import_order(
        &mut self,
        request: RequestKey,
        order: &ImportedOrder,
    ) -> Result<bool, Refusal> {
        let tickets = self.event.in_booking_order(&order.tickets);
        let (key, digest) = (derive_key(&[], &order.number), buyer_digest(order.buyer.as_ref()));
        if let Some(KeyOwner::Booking(seq)) = self.event.key_owner((IMPORTED, key)) {
            let is_same = |it: EarlierImport| it.tickets == tickets && it.buyer_digest == digest;
            let is_repeat = self.event.earlier_import(seq).is_some_and(is_same);
            return require(is_repeat, ErrorCode::OrderDiffers).map(|()| true);
        }
        let (seated, standing) = tickets.split_at(tickets.partition_point(|it| !it.standing));
        let seats: Vec<u32> = seated.iter().map(|it| it.index).collect();
        check_seats_free(self.event, &seats)?;
        let types = self.event.check_room(&tickets)?;
        let mut barcodes = tickets.iter().filter_map(|it| it.barcode);
        let is_taken = barcodes.any(|barcode| self.event.imports.booking_with(&barcode).is_some());
        require(!is_taken, ErrorCode::BarcodeTaken)?;
        // The id must not follow from the order number, nor from the id of another order in the batch.
        let seed = derive_key(&request.to_bytes(), &order.number);
        let id = next_booking_id(self, IMPORTED, seed)
            .ok_or_else(|| Refusal::of(ErrorCode::BookingLimitReached))?;

        let created_ms = self.outbox.clock.now_ms;
        let mut booking = Booking::new(Grant {
            id,
            user: IMPORTED,
            seats: PricedSeats::new(&seats, seated.iter().map(|it| it.price)),
            key,
            fingerprint: digest,
            index: self.outbox.index,
            created_ms,
            expires_ms: created_ms.saturating_add(self.event.spec.hold_ttl_ms),
        });
        // Version 0 of the fees has neither fees nor taxes, so the booking costs exactly what was paid.
        booking.terms = BookingTerms { desk: true, ..BookingTerms::default() };
        let (no, seq) = (self.event.no(), booking.seq());
        if !standing.is_empty() || !types.is_empty() {
            let areas = area_lines(standing);
            booking.extras = Some(Box::new(Extras { areas, types, ..Extras::default() }));
            self.touch_extras(seq);
        }
        self.touch_terms(seq);
        self.event.imports.insert(seq, tickets.iter().map(|it| it.barcode).collect());
        self.outbox.touch(RecordKey::Imports(no, Imports::block(seq)));
        self.put_buyer(seq, order.buyer.as_ref());
        self.hold_and_sell(booking, &order.number);
        Ok(false)
    }

    /// Adds a booking and sells it at once, with the same changes in the feed as a sale at the desk.
    fn hold_and_sell(&mut self, booking: Booking, number: &str) {
        let (event, id, seq, key) = (self.event.id, booking.id, booking.seq(), booking.key);
        let (amount, expires_ms) = (self.event.total_of(&booking), booking.expires_ms);
        let Places { seats, areas, .. } = self.add_hold(booking);
        if !areas.is_empty() {
            let state = BookingState::Held;
            self.outbox.note(ChangeKind::PlacesChanged { event, booking: id, areas, state });
        }
        let user = IMPORTED;
        self.outbox.note(ChangeKind::SeatsHeld { event, booking: id, user, seats, expires_ms });
        // There is no other tender for money that is in no drawer and at no provider.
        let tender = if amount == 0 { Tender::Free } else { Tender::Invoice };
        let (reference, reason) = (number.to_owned(), IMPORTED_REASON.to_owned());
        let at_ms = self.outbox.clock.now_ms;
        self.change_money(seq, |money| {
            let (reference, reason) = (reference.clone(), reason.clone());
            money.direct = true;
            money.receipts.push(Receipt { key, tender, amount, reference, reason, at_ms });
        });
        self.sell(seq, "");
        let change = MoneyChange::SoldDirect { booking: id, tender, amount, reference, reason };
        self.outbox.note(ChangeKind::Money(change));
    }
}

impl Event {
    /// Returns the tickets in the order in which a booking numbers its places, each with the name of its type.
    fn in_booking_order(&self, tickets: &[ImportedTicket]) -> Vec<ImportedTicket> {
        let first = self.terms.as_deref().and_then(|terms| terms.types_on_sale.first().copied());
        let mut tickets = tickets.to_vec();
        for ticket in tickets.iter_mut().filter(|it| it.ticket_type.is_empty()) {
            ticket.ticket_type = self.type_name(first.unwrap_or(0));
        }
        tickets.sort_unstable();
        tickets
    }

    /// Refuses unless the event's areas, channels and capacities have room for all these tickets together. Returns the
    /// numbers of their types.
    pub(crate) fn check_room(&self, tickets: &[ImportedTicket]) -> Result<Vec<u8>, Refusal> {
        let names: Vec<String> = tickets.iter().map(|it| it.ticket_type.clone()).collect();
        // No day counts as over: a festival's import may have tickets for yesterday.
        let types =
            self.resolve_type_names(&names, u32::try_from(names.len()).unwrap_or(u32::MAX), 0)?;
        let (mut seats, mut areas, mut typed) =
            (Vec::new(), BTreeMap::<u16, u32>::new(), Vec::new());
        for (ticket, no) in tickets.iter().zip(types.iter().copied().chain(std::iter::repeat(0))) {
            let place = if ticket.standing {
                let area =
                    u16::try_from(ticket.index).or(Err(Refusal::of(ErrorCode::AreaUnknown)))?;
                *areas.entry(area).or_default() += 1;
                Place::Area(area)
            } else {
                seats.push(ticket.index);
                Place::Seat(ticket.index)
            };
            typed.push((place, no));
        }
        let areas: Vec<(u16, u32)> = areas.into_iter().collect();
        check_areas(self, &areas)?;
        if let Some(&seat) = seats.iter().find(|&&seat| self.is_allocated_to_other(seat, 0)) {
            return Err(Refusal { seats: vec![seat], ..Refusal::of(ErrorCode::SeatKept) });
        }
        self.check_quotas(&seats, &areas, 0)?;
        self.check_capacities(&typed)?;
        Ok(types)
    }

    /// Returns the order that booking `seq` was imported from, or its season cards without a number.
    pub(crate) fn earlier_import(&self, seq: u32) -> Option<EarlierImport> {
        let (booking, barcodes) = (self.booking(seq)?, self.imports.barcodes_of(seq)?);
        let (mut tickets, mut ended) = (Vec::new(), Vec::new());
        for ((number, place, price), &barcode) in booking.all_places().zip(barcodes) {
            let (standing, index) = match place {
                Place::Seat(seat) => (false, seat),
                Place::Area(area) => (true, area.into()),
            };
            let ticket_type = self.type_name(booking.type_of(number));
            tickets.push(ImportedTicket { standing, index, price, barcode, ticket_type });
            let is_void = booking.is_gone(number) || self.doors.void(seq, number).is_some();
            if is_void || booking.state() != BookingState::Confirmed {
                ended.push(number);
            }
        }
        let number = booking
            .direct_sale()
            .filter(|_| booking.is_imported())
            .map(|it| it.reference.clone())
            .unwrap_or_default();
        Some(EarlierImport::new(booking.id, number, tickets, booking.fingerprint, ended))
    }
}

/// Returns a key that follows from an order's number. It is a cryptographic hash, because two numbers must never share
/// a key.
fn derive_key(salt: &[u8], number: &str) -> RequestKey {
    let hash: [u8; 32] = Sha256::new().chain_update(salt).chain_update(number).finalize().into();
    RequestKey::from_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
}

/// Groups sorted standing tickets, whose areas exist, by area and price.
fn area_lines(standing: &[ImportedTicket]) -> Vec<AreaLine> {
    let line = |same: &[ImportedTicket]| {
        let &ImportedTicket { index, price, .. } = same.first()?;
        Some(AreaLine { area: index.try_into().ok()?, count: same.len().try_into().ok()?, price })
    };
    standing.chunk_by(|a, b| (a.index, a.price) == (b.index, b.price)).filter_map(line).collect()
}

/// Checks that the barcodes agree with the bookings.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    for (seq, barcodes) in event.imports.after(0) {
        let fits = |booking: &Booking| {
            (booking.is_imported() || booking.season().is_some())
                && booking.granted_places().count() == barcodes.len()
        };
        if !event.booking(seq).is_some_and(fits) {
            found.push(format!(
                "{}: the barcodes of booking {seq} do not match its places",
                event.id
            ));
        }
        if barcodes.iter().flatten().any(|it| event.imports.booking_with(it) != Some(seq)) {
            found.push(format!("{}: booking {seq} shares a barcode with another", event.id));
        }
    }
}
