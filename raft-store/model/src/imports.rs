//! Imports of orders that were sold in another system. Each order is sold whole or refused, after those before it.
//!
//! The sale has already happened, so only the room for the tickets counts: no limit for buyers, and no time of sale.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    BookingState, Cart, Event, EventState, IMPORTED, ImportedOrder, Model, Place, Response, Tender,
    refuse,
};
use crate::hold::{PricedPlace, check_availability, check_seats_free};

/// The key of an import's hold and sale. No request has it.
const IMPORT_KEY: u64 = u64::MAX;

impl ImportedOrder {
    fn barcodes(&self) -> Vec<u8> {
        self.tickets.iter().filter_map(|ticket| ticket.barcode).collect()
    }

    fn cart(&self) -> Cart {
        let places: Vec<Place> = self.tickets.iter().map(|ticket| ticket.place).collect();
        let ticket_types = self.tickets.iter().map(|ticket| ticket.ticket_type.clone()).collect();
        Cart { desk: true, ..Cart::of_places(&places, ticket_types) }
    }

    fn is_valid(&self) -> bool {
        let barcodes = self.barcodes();
        let repeats_barcode = (1..barcodes.len()).any(|at| barcodes[..at].contains(&barcodes[at]));
        self.cart().check_shape().is_none() && !repeats_barcode
    }
}

impl Event {
    /// Refuses an order unless its tickets fit into what is left for the general sale.
    fn check_room(&self, order: &ImportedOrder) -> Option<Response> {
        let cart = order.cart();
        let kept = || {
            let seat = cart.seats.iter().find(|&&seat| self.is_allocated_to_other(seat, ""))?;
            Some(Response::Refused(ErrorCode::SeatKept, vec![*seat], 0))
        };
        let typed = order.tickets.iter().map(|ticket| (ticket.place, ticket.ticket_type.clone()));
        let typed = Vec::from_iter(typed);

        // The time is 0 because tickets for a day that is over are imported too.
        check_seats_free(self, &cart.seats)
            .or_else(|| self.ticket_types_of(&cart, 0).err().map(|refusal| *refusal))
            .or_else(|| check_availability(self, &cart))
            .or_else(kept)
            .or_else(|| self.check_quotas(&cart.seats, &cart.areas, ""))
            .or_else(|| self.check_capacities(&typed))
    }

    /// Returns true if the order was imported before.
    fn import(&mut self, now_ms: u64, mut order: ImportedOrder) -> Result<bool, Box<Response>> {
        let first_type = self.terms.types_on_sale.first().cloned().unwrap_or_default();
        for ticket in order.tickets.iter_mut().filter(|ticket| ticket.ticket_type.is_empty()) {
            ticket.ticket_type.clone_from(&first_type);
        }
        order.tickets.sort();

        match self.imports.iter().find(|earlier| earlier.number == order.number) {
            Some(earlier) if *earlier == order => return Ok(true),
            Some(_) => return Err(Box::new(refuse(ErrorCode::OrderDiffers))),
            None => {}
        }
        if let Some(refusal) = self.check_room(&order) {
            return Err(Box::new(refusal));
        }
        let taken: Vec<u8> = self.imports.iter().flat_map(ImportedOrder::barcodes).collect();
        if order.barcodes().iter().any(|barcode| taken.contains(barcode)) {
            return Err(Box::new(refuse(ErrorCode::BarcodeTaken)));
        }

        self.sell_imported(now_ms, &order);
        self.imports.push(order);
        Ok(false)
    }

    fn sell_imported(&mut self, now_ms: u64, order: &ImportedOrder) {
        let tickets = order.tickets.iter();
        let places: Vec<PricedPlace> = tickets
            .map(|ticket| (ticket.place, ticket.price, ticket.ticket_type.clone()))
            .collect();
        let mut booking = self.new_hold(now_ms, (IMPORTED, IMPORT_KEY), &order.cart(), &places);

        // The prices already have all fees and taxes in them.
        booking.remove_fees();
        booking.terms.taxes.clear();

        let amount = booking.total();
        let tender = if amount == 0 { Tender::Free } else { Tender::Invoice };
        booking.state = BookingState::Confirmed;
        booking.confirmed_ms = now_ms;
        booking.ledger.direct = Some(IMPORT_KEY);
        booking.ledger.desk.push((tender, amount, order.number.clone()));
        booking.address.clone_from(&order.address);
        self.bookings.push(booking);
    }
}

impl Model {
    pub(super) fn import(
        &mut self,
        event_no: usize,
        user: u64,
        orders: &[ImportedOrder],
    ) -> Response {
        let now_ms = self.clock_ms;
        let event = &mut self.events[event_no];
        if user != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        if orders.is_empty() || !orders.iter().all(ImportedOrder::is_valid) {
            return refuse(ErrorCode::Invalid);
        }
        if event.state == EventState::Cancelled || event.retention.archived_ms != 0 {
            return refuse(ErrorCode::EventStateConflict);
        }
        if event.grace.is_some() {
            return refuse(ErrorCode::SalePaused);
        }

        Response::Imported(orders.iter().map(|order| event.import(now_ms, order.clone())).collect())
    }
}
