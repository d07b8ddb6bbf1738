//! Bookings and counts as readers see them. A due hold reads as ended, whether or not it was retired (P5).

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_types::ledger::LedgerView;
use rowlock_types::{AreaCounts, AreaLine, BookingView, MoneyView, SeatCounts};

use super::event::Event;
use crate::clock::Clock;
use crate::seats::booking::{Booking, Extras, Place};

impl Event {
    /// Returns a booking as it is now.
    pub(crate) fn view(&self, clock: Clock, booking: &Booking) -> BookingView {
        let mut view = view_as_granted(self, booking);
        (view.user, view.desk) = (booking.user, booking.terms.desk);
        view.state = if booking.is_due(clock) { BookingState::Expired } else { booking.state() };
        if let Some(payment) = &booking.payment {
            view.payment_deadline_ms = payment.deadline_ms;
            view.attempt = payment.attempt;
            view.intent.clone_from(&payment.intent);
            view.confirmed_ms = payment.confirmed_ms;
            view.decline_reason.clone_from(&payment.decline_reason);
        }
        if let Some(extras) = &booking.extras {
            add_extras(&mut view, self, booking, extras);
        }
        view.money = money_view(booking);
        view.ledger = self.ledger_view(booking);
        if let Some(sale) = booking.direct_sale() {
            view.confirmed_ms = sale.at_ms;
        }
        let is_another = booking.extras.is_some() || booking.money.is_some();
        if is_another || booking.terms.promotion != 0 {
            let price = self.price_of(booking);
            (view.total, view.discount, view.fees) = (price.total(), price.discount, price.fees);
            view.taxes = price.taxes;
        }
        view.charged = booking.charged_by_provider(view.total);
        let seq = booking.id.locator().seq();
        view.buyer = self.buyers.get(seq).cloned().map(Box::new);
        view.access = self.access_view(seq);
        view.purchase = self.purchases.get(seq).cloned().map(Box::new);
        view.pending_change = self.pending_changes.get(&seq).cloned().map(Box::new);
        view.risk = self.risk.notes.get(&seq).cloned().map(Box::new);
        let terms = self.terms.as_ref();
        let promotion = terms.and_then(|terms| terms.promotion(booking.terms.promotion));
        view.promotion = promotion.map(|promotion| promotion.code.clone()).unwrap_or_default();
        let voids = self.doors.voids_of(seq);
        view.voids = voids.map(|(place, void)| (place, void.clone())).collect();
        view.waiter = self.waitlist.as_ref().and_then(|list| list.offered_entry(seq));
        view
    }

    /// Returns the details of a sold booking's money, unless it paid just the prices of its places.
    fn ledger_view(&self, booking: &Booking) -> Option<Box<LedgerView>> {
        let has_terms = booking.terms.fees != 0 || booking.terms.promotion != 0;
        let is_plain = !has_terms && booking.extras.is_none() && booking.money.is_none();
        if is_plain
            || !(booking.state().was_sold()
                || booking.awaits_move()
                || booking.season().is_some()
                || booking.open_order().is_some())
        {
            // The refund of a late payment has reports, although nothing was sold.
            let refund_reports = booking.refund_reports().to_vec();
            return (!refund_reports.is_empty())
                .then(|| Box::new(LedgerView { refund_reports, ..LedgerView::default() }));
        }
        let (price, by) = (self.price_of(booking), booking.adjustments());
        let exchanges = booking.money.iter().flat_map(|money| &money.exchanges);
        Some(Box::new(LedgerView {
            cash_rounding: price.rounding,
            reduction: price.reduction,
            amount_refunds: by.map(|by| by.amount_refunds.clone()).unwrap_or_default(),
            payouts: by.map(|by| by.payouts.clone()).unwrap_or_default(),
            former_places: self.former_places_of(booking),
            tax_overlap: price.tax_overlap,
            shares: self.shares_of(booking),
            refund_details: booking.links().map(|it| it.refunds.clone()).unwrap_or_default(),
            moves: booking.moves().to_vec(),
            charged_for: booking.links().and_then(|it| it.charged_for),
            held_by: booking.held_by(),
            combined: booking.combined().cloned(),
            season: booking.season().cloned(),
            chargeback_shifts: booking.chargeback_shifts().to_vec(),
            refund_reports: booking.refund_reports().to_vec(),
            refund_keys: booking.refunds().iter().map(|refund| refund.key).collect(),
            exchange_keys: exchanges.map(|exchange| exchange.key).collect(),
            is_no_move: booking.money.as_ref().is_some_and(|money| money.is_no_move),
        }))
    }

    /// Returns the event's counts as readers see them. Seats of due holds count as available, unless they are reserved
    /// for the waitlist.
    pub(crate) fn counts_now(&self, clock: Clock) -> SeatCounts {
        let mut counts = self.counts();
        if self.reserves_for_waitlist(clock.now_ms) {
            if self.is_waitlist_pending(clock.now_ms) {
                counts.held += std::mem::take(&mut counts.available);
            }
            return counts;
        }
        for deadline in self.due_holds(clock.now_ms) {
            let seats = self.booking(deadline.seq).map_or(0, Booking::current_seat_count);
            counts.held -= seats;
            counts.available += seats;
        }
        counts
    }

    /// Returns the counts of the areas as readers see them, by the same rule as `counts_now`.
    pub(crate) fn areas_now(&self, clock: Clock) -> Vec<AreaCounts> {
        let mut areas = self.areas().to_vec();
        if areas.is_empty() {
            return areas;
        }
        if self.reserves_for_waitlist(clock.now_ms) {
            if self.is_waitlist_pending(clock.now_ms) {
                areas.iter_mut().for_each(|area| area.held += area.available());
            }
            return areas;
        }
        for deadline in self.due_holds(clock.now_ms) {
            let places = self.booking(deadline.seq).map(Booking::places).unwrap_or_default();
            for (area, count) in places.areas {
                if let Some(area) = areas.get_mut(usize::from(area)) {
                    area.held -= count;
                }
            }
        }
        areas
    }
}

/// Returns the booking as it was when it was granted. This is the answer to a retry of its request (P4).
pub(crate) fn view_as_granted(event: &Event, booking: &Booking) -> BookingView {
    let price = event.original_price(booking);
    let mut view = BookingView {
        booking: booking.id,
        event: event.id,
        user: booking.hold_request().0,
        state: BookingState::Held,
        seats: booking.granted_seats().to_vec(),
        prices: booking.prices().to_vec(),
        total: price.total(),
        currency: event.spec.currency,
        created_ms: booking.created_ms,
        expires_ms: original_expiry_ms(booking),
        payment_deadline_ms: 0,
        attempt: 0,
        intent: String::new(),
        confirmed_ms: 0,
        decline_reason: String::new(),
        areas: booking.extras.as_ref().map(|extras| extras.areas.clone()).unwrap_or_default(),
        gone: Vec::new(),
        numbers: Vec::new(),
        types: Vec::new(),
        extended: false,
        refunds: Vec::new(),
        tickets: Vec::new(),
        voids: Vec::new(),
        money: None,
        ledger: None,
        waiter: None,
        discount: price.discount,
        fees: price.fees,
        taxes: price.taxes,
        promotion: String::new(),
        channel: channel_of(event, booking),
        refund_policy: event.refund_policy_of(booking),
        charged: 0,
        buyer: None,
        desk: booking.terms.desk || booking.held_by().is_some(),
        access: None,
        purchase: None,
        pending_change: None,
        risk: None,
    };
    let granted = || (0..).zip(booking.granted_places());
    if granted().any(|(number, _)| booking.type_of(number) != 0) {
        let places = granted().map(|(number, (place, price))| (number, place, price));
        list_places(&mut view, event, booking, places);
    }
    view
}

fn channel_of(event: &Event, booking: &Booking) -> String {
    let channel = event.terms.as_ref().and_then(|terms| terms.channel(booking.terms.channel));
    channel.map(|channel| channel.name.clone()).unwrap_or_default()
}

/// Fills in the view's seats, areas, place numbers and ticket types from `places`.
fn list_places(
    view: &mut BookingView,
    event: &Event,
    booking: &Booking,
    places: impl Iterator<Item = (u32, Place, u64)>,
) {
    let mut areas: BTreeMap<(u16, u64), Vec<u32>> = BTreeMap::new();
    let (mut kept, mut numbers) = (Vec::new(), Vec::new());
    for (number, place, price) in places {
        match place {
            Place::Seat(seat) => {
                kept.push((seat, price));
                numbers.push(number);
            }
            Place::Area(area) => areas.entry((area, price)).or_default().push(number),
        }
    }
    (view.seats, view.prices) = kept.into_iter().unzip();
    let line = |(&(area, price), of): (&(u16, u64), &Vec<u32>)| {
        let count = u32::try_from(of.len()).unwrap_or(u32::MAX);
        AreaLine { area, count, price }
    };
    view.areas = areas.iter().map(line).collect();
    let typed = booking.extras.as_ref().is_some_and(|extras| !extras.types.is_empty());
    if typed || booking.is_exchanged() {
        numbers.extend(areas.into_values().flatten());
        view.numbers = numbers;
    }
    if typed {
        let types = view.numbers.iter().map(|&number| event.type_name(booking.type_of(number)));
        view.types = types.collect();
    }
}

/// Adds a booking's extras to its view.
fn add_extras(view: &mut BookingView, event: &Event, booking: &Booking, extras: &Extras) {
    let here = booking.all_places().filter(|(number, ..)| !booking.is_gone(*number));
    list_places(view, event, booking, here);
    view.gone.clone_from(&extras.gone);
    view.extended = extras.extended_from_ms != 0;
    view.expires_ms = booking.expires_ms;
    view.refunds.clone_from(&extras.refunds);
    view.tickets = extras.tickets.iter().map(|(&place, it)| (place, it.clone())).collect();
}

fn original_expiry_ms(booking: &Booking) -> u64 {
    let extended = booking.extras.as_ref().map_or(0, |extras| extras.extended_from_ms);
    if extended == 0 { booking.expires_ms } else { extended }
}

/// Returns a booking's desk payments, chargebacks and return fees for its view. Returns `None` if it has only an
/// ordinary provider payment.
fn money_view(booking: &Booking) -> Option<Box<MoneyView>> {
    let money = booking.money.as_deref().filter(|money| !money.has_only_documents())?;
    Some(Box::new(MoneyView {
        direct: money.direct,
        receipts: money.receipts.clone(),
        desk_refunds: money.desk_refunds.clone(),
        chargebacks: money.chargebacks.clone(),
        return_fees: money.return_fees,
    }))
}
