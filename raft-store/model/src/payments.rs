//! Payments: attempts, desk sales, chargebacks, and the ledger of a booking.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingState, EARLIER_ATTEMPTS_MAX, Event, EventState, Funds, Ledger, Model,
    NO_INTENT, OrderPayment, PAYMENT_EXTRA_MS, PaymentRequest, Place, Refund, Response, Tender,
    refuse,
};

impl Ledger {
    pub(super) fn open_chargebacks(&self) -> u64 {
        self.chargebacks.iter().filter(|it| !it.3).map(|it| it.1).sum()
    }

    /// Returns all payments, less the money that moves have carried away.
    pub(super) fn own_funds(&self) -> Funds {
        let at_desk = |tender| self.desk.iter().filter(|it| it.0 == tender).map(|it| it.1).sum();
        let paid =
            [self.provider, at_desk(Tender::Cash), at_desk(Tender::Card), at_desk(Tender::Invoice)];
        std::array::from_fn(|way| {
            paid[way] - self.moves_out.iter().map(|it| it.funds[way]).sum::<u64>()
        })
    }

    pub(super) fn voids_tickets(&self) -> bool {
        self.chargebacks.iter().any(|it| it.2 && !it.3)
    }
}

impl Booking {
    /// Returns true if the bank has taken back all that the seller still had when the last open chargeback came.
    pub(super) fn is_wholly_charged_back(&self) -> bool {
        let ledger = &self.ledger;
        let open = ledger.chargebacks.iter().zip(&ledger.chargeback_times).filter(|(it, _)| !it.3);
        let Some(last_ms) = open.map(|(_, at_ms)| at_ms).max() else { return false };

        let mut kept = ledger.provider + ledger.desk.iter().map(|it| it.1).sum::<u64>();
        for (refund, at_ms) in self.refunds.iter().zip(&ledger.refund_times) {
            if at_ms <= last_ms {
                kept = kept.saturating_sub(refund.1);
            }
        }
        ledger.open_chargebacks() >= kept.saturating_sub(ledger.return_fees).max(1)
    }

    pub(super) fn start_attempt(&mut self, key: u64) {
        self.state = BookingState::Paying;
        self.attempt += 1;
        self.past_requests.payment_keys.push(key);
        self.payment_until_ms = self.expires_ms + PAYMENT_EXTRA_MS;
        self.intent.clear();
        self.ledger.requested = self.total();
        self.decline_reason.clear();
    }

    /// Returns the payment attempt that a request began, if its key is still remembered.
    fn attempt_begun_by(&self, key: u64) -> Option<u32> {
        let attempts = (1_u32..).zip(&self.past_requests.payment_keys);
        let mut remembered =
            attempts.filter(|(attempt, _)| attempt + EARLIER_ATTEMPTS_MAX >= self.attempt);
        remembered.find(|(_, its_key)| **its_key == key).map(|(attempt, _)| attempt)
    }

    pub fn is_complimentary(&self) -> bool {
        self.ledger.direct.is_some()
            && self.ledger.desk.first().is_some_and(|it| it.0 == Tender::Complimentary)
    }

    /// Returns true if the payment arrived after the places were lost, and its refund is not settled yet.
    pub fn owes_full_refund(&self) -> bool {
        self.state == BookingState::RefundDue && self.refunds.is_empty()
    }

    /// Returns the provider's part of the booking's own money, less its chargebacks and the refunds that `count`.
    pub(super) fn left_at_provider(&self, count: impl Fn(&Refund) -> bool) -> u64 {
        self.unrefunded_at_provider(count).saturating_sub(self.ledger.deductible(None))
    }

    fn unrefunded_at_provider(&self, count: impl Fn(&Refund) -> bool) -> u64 {
        let all = (0_u32..).zip(&self.refunds);
        let refunds =
            all.filter(|(number, it)| !self.ledger.desk_refunds.contains(number) && count(it));
        let gone = refunds.map(|(_, it)| it.1).sum::<u64>();
        self.ledger.own_funds()[0].saturating_sub(gone)
    }

    /// Refunds `price` less any chargebacks: through the provider as far as possible, and the rest at the desk.
    pub(super) fn add_refund(&mut self, key: u64, price: u64) {
        self.split_refund(key, price, self.left_at_provider(|_| true));
    }

    /// A refund of zero is not sent to the provider.
    pub(super) fn settle_last_refund_if_zero(&mut self) {
        if let Some((_, 0, name)) = self.refunds.last_mut() {
            "nothing to pay".clone_into(name);
        }
    }

    pub(super) fn split_refund(&mut self, key: u64, price: u64, refundable: u64) {
        let unused_offset = self.ledger.deductible(None) - self.ledger.chargeback_offset;
        let amount = price.saturating_sub(unused_offset);
        self.ledger.chargeback_offset += price - amount;
        let next = u32::try_from(self.refunds.len()).unwrap_or(u32::MAX);
        let direct = self.ledger.direct.is_some();
        let name = if amount == 0 && direct { "nothing to pay" } else { "" };
        let by_provider = amount.min(refundable);
        if by_provider > 0 || (amount == 0 && !direct) {
            self.refunds.push((key, by_provider, name.to_owned()));
        }
        if amount > by_provider || (amount == 0 && direct) {
            let number = u32::try_from(self.refunds.len()).unwrap_or(next);
            self.ledger.desk_refunds.insert(number);
            self.refunds.push((key, amount - by_provider, name.to_owned()));
        }
    }

    /// Returns true if the payments equal the refunds, the return fees and the price of the remaining places.
    pub fn is_balanced(&self) -> bool {
        let owned = if self.state == BookingState::Confirmed { self.total() } else { 0 };
        let desk: u64 = self.ledger.desk.iter().map(|it| it.1).sum();
        let refunded: u64 = self.refunds.iter().map(|it| it.1).sum();
        match self.state {
            BookingState::Confirmed | BookingState::Refunded => {
                self.ledger.provider + desk
                    == owned + refunded + self.ledger.chargeback_offset + self.ledger.return_fees
            }
            BookingState::RefundDue => {
                let expected = if self.owes_full_refund() { 0 } else { self.ledger.provider };
                self.ledger.provider == self.total() && (desk, refunded) == (0, expected)
            }
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Released
            | BookingState::Expired => self.ledger.provider + desk + refunded == 0,
        }
    }
}

impl Event {
    /// Returns totals (provider, cash, card, invoice, refunded, owed, charged back) and counts (sold bookings,
    /// complimentary bookings, chargebacks).
    pub fn revenue(&self) -> ([u64; 7], [u64; 3]) {
        let mut sums = ([0; 7], [0; 3]);
        for booking in &self.bookings {
            for (sum, own) in sums.0.iter_mut().zip(booking.ledger.own_funds()) {
                *sum += own;
            }
            sums.0[6] += booking.ledger.open_chargebacks();
            let open = booking.ledger.chargebacks.iter().filter(|it| !it.3);
            sums.1[2] += open.count() as u64;
            match booking.state {
                BookingState::Confirmed | BookingState::Refunded => {
                    sums.0[4] += booking.refunds.iter().map(|it| it.1).sum::<u64>();
                    sums.0[4] -=
                        booking.ledger.moves_out.iter().flat_map(|it| it.funds).sum::<u64>();
                    let owed = booking.refunds.iter().filter(|it| it.2.is_empty());
                    sums.0[5] += owed.map(|it| it.1).sum::<u64>();
                    sums.1[0] += 1;
                    sums.1[1] += u64::from(booking.is_complimentary());
                }
                BookingState::RefundDue => {
                    sums.0[4] += booking.ledger.provider;
                    sums.0[5] +=
                        if booking.owes_full_refund() { booking.ledger.provider } else { 0 };
                }
                BookingState::Held
                | BookingState::Paying
                | BookingState::Capturing
                | BookingState::Released
                | BookingState::Expired => {}
            }
        }
        sums
    }
}

impl Model {
    pub(super) fn begin_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        amount: u64,
    ) -> Response {
        if self.find_booking(event_no, number, user).is_some_and(|booking| booking.is_season()) {
            return refuse(ErrorCode::SeasonIndivisible);
        }
        self.begin_attempt(event_no, number, user, key, amount)
    }

    pub(super) fn begin_attempt(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        amount: u64,
    ) -> Response {
        let in_grace = self.events.get(event_no).is_some_and(|event| event.grace.is_some());
        let closed = self.closed_for_hold(event_no, number, false);
        let date =
            self.find_booking(event_no, number, user).and_then(|it| it.ledger.season.clone());
        let is_paused = in_grace
            || date.is_some_and(|date| self.events[event_no].is_season_closed(&date.season));
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if booking.open_order().is_some() {
            return refuse(ErrorCode::PaymentInProgress);
        }

        let total = booking.total();
        let before = booking.attempt_begun_by(key);
        let begun = match booking.state {
            BookingState::Confirmed => None,
            BookingState::Held if before.is_some() => before,
            BookingState::Paying | BookingState::Capturing if before == Some(booking.attempt) => {
                before
            }
            BookingState::Paying | BookingState::Capturing => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Released | BookingState::RefundDue | BookingState::Refunded => {
                return refuse(ErrorCode::BookingStateConflict);
            }
            BookingState::Held if closed.is_some() => return closed.expect("it is some"),
            BookingState::Held if is_paused => return refuse(ErrorCode::SalePaused),
            BookingState::Held if amount != total => {
                return Response::Refused(ErrorCode::AmountMismatch, Vec::new(), total);
            }
            BookingState::Held => {
                booking.start_attempt(key);
                Some(booking.attempt)
            }
        };
        let snapshot = self.snapshot(event_no, number);
        begun.map_or(Response::Booking(snapshot.clone()), |attempt| {
            Response::PaymentBegun(snapshot, attempt)
        })
    }

    pub(super) fn confirm_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        attempt: u32,
        intent: &str,
    ) -> Response {
        let now = self.clock_ms;
        let Some(booking) =
            self.find_booking(event_no, number, user).map(|booking| booking.clone())
        else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if attempt == 0
            || booking.attempt != attempt
            || intent.is_empty()
            || booking.intent != intent
        {
            return refuse(ErrorCode::PaymentFenced);
        }
        if booking.open_order().is_some() && intent == NO_INTENT {
            return refuse(ErrorCode::PaymentFenced);
        }
        let event = self.events.get(event_no).expect("its booking was found");
        let places = booking.places();
        let count_of = |of: Place| {
            let same = places.iter().filter(|(_, place, _)| *place == of).count();
            u32::try_from(same).unwrap_or(u32::MAX)
        };
        let free = event.state != EventState::Cancelled
            && event.can_reinstate(&booking)
            && places.iter().all(|&(_, place, _)| event.is_free(place, count_of(place)));
        let state = match booking.state {
            BookingState::Confirmed => BookingState::Confirmed,
            BookingState::Refunded => BookingState::Refunded,
            BookingState::Held | BookingState::Paying | BookingState::Capturing => {
                BookingState::Confirmed
            }
            BookingState::Released | BookingState::Expired if free => BookingState::Confirmed,
            BookingState::Released | BookingState::Expired | BookingState::RefundDue => {
                BookingState::RefundDue
            }
        };
        let changed = booking.state != state;
        let booking = self.find_booking(event_no, number, user).expect("was found");
        booking.state = state;
        if changed {
            booking.ledger.provider += booking.ledger.requested;
        }
        if changed && state == BookingState::Confirmed {
            booking.confirmed_ms = now;
            if let Some(order) = &mut booking.ledger.order {
                order.payment = Some(OrderPayment::Intent(intent.to_owned()));
            }
            let (buyer, desk) = (booking.user, booking.cart.desk);
            self.events[event_no].end_pass_after_purchase(buyer, desk);
        }
        let snapshot = self.snapshot(event_no, number);
        if state == BookingState::RefundDue {
            Response::RefundDue(snapshot)
        } else {
            Response::Booking(snapshot)
        }
    }

    pub(super) fn fail_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        attempt: u32,
        reason: &str,
    ) -> Response {
        let (now, bound) = (self.clock_ms, self.bound_ms);
        let cancelled =
            self.events.get(event_no).is_some_and(|event| event.state == EventState::Cancelled);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let paid = matches!(booking.state, BookingState::Confirmed | BookingState::Refunded);
        let follows_another = booking.pending_move().is_some() || booking.is_waiting_part();
        if attempt == 0 || booking.attempt != attempt || paid || follows_another {
            return refuse(ErrorCode::PaymentFenced);
        }
        if matches!(booking.state, BookingState::Paying | BookingState::Capturing) {
            // The failure of an order is final, so a late charge must not find its intent.
            if booking.ledger.order.take().is_some() {
                booking.intent.clear();
            }
            reason.clone_into(&mut booking.decline_reason);
            booking.state = if booking.expires_ms + 2 * bound <= now {
                BookingState::Expired
            } else if cancelled {
                BookingState::Released
            } else {
                BookingState::Held
            };
        }
        Response::Booking(self.snapshot(event_no, number))
    }

    pub(super) fn apply_payment(&mut self, request: &PaymentRequest) -> Response {
        match request {
            PaymentRequest::ConfirmDirect { event_no, number, user, key, tender, amount, name } => {
                self.confirm_direct(*event_no, *number, (*user, *key), (*tender, *amount, name))
            }
            PaymentRequest::Commit { event_no, number, user, attempt, intent } => {
                self.commit_payment(*event_no, *number, *user, (*attempt, intent))
            }
            PaymentRequest::Chargeback { event_no, number, user, name, amount, void } => {
                self.chargeback(*event_no, *number, *user, (name, *amount, *void))
            }
            PaymentRequest::ReverseChargeback { event_no, number, user, key, name } => {
                self.reverse_chargeback(*event_no, *number, *user, (*key, name))
            }
            PaymentRequest::Exchange { event_no, number, user, key, exchange } => {
                self.exchange((*event_no, *number), *user, *key, exchange, &[])
            }
            PaymentRequest::RefundAmount { event_no, number, user, key, amount } => {
                self.refund_amount((*event_no, *number), *user, *key, *amount)
            }
            PaymentRequest::Return { event_no, number, user, key, places } => {
                self.return_places((*event_no, *number), *user, *key, places)
            }
        }
    }

    fn commit_payment(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        (attempt, intent): (u32, &str),
    ) -> Response {
        let cancelled =
            self.events.get(event_no).is_some_and(|event| event.state == EventState::Cancelled);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if attempt == 0
            || booking.attempt != attempt
            || intent.is_empty()
            || booking.intent != intent
        {
            return refuse(ErrorCode::PaymentFenced);
        }
        match booking.state {
            BookingState::Paying if cancelled => return refuse(ErrorCode::SaleClosed),
            BookingState::Paying => booking.state = BookingState::Capturing,
            BookingState::Capturing | BookingState::Confirmed | BookingState::Refunded => {}
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue => {
                return refuse(ErrorCode::PaymentFenced);
            }
        }
        Response::Booking(self.snapshot(event_no, number))
    }

    fn chargeback(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        (name, amount, void): (&str, u64, bool),
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if user != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        if let Some(known) = booking.ledger.chargebacks.iter().find(|it| it.0 == name) {
            if (known.1, known.2) != (amount, void) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            return Response::Booking(self.snapshot(event_no, number));
        }
        if !matches!(booking.state, BookingState::Confirmed | BookingState::Refunded) {
            return refuse(ErrorCode::BookingStateConflict);
        }
        if booking.ledger.chargebacks.len() == 8 {
            return Response::Refused(ErrorCode::ChargebackLimitReached, Vec::new(), 8);
        }
        let received: u64 =
            booking.ledger.provider + booking.ledger.desk.iter().map(|it| it.1).sum::<u64>();
        let paid_back = booking.refunds.iter().filter(|it| !it.2.is_empty()).map(|it| it.1);
        // A bank can take a provider's whole charge, whatever was refunded.
        let disputable =
            received.saturating_sub(paid_back.sum::<u64>()).max(booking.ledger.own_funds()[0]);
        let max = disputable.saturating_sub(booking.ledger.open_chargebacks());
        if amount > max {
            return Response::Refused(ErrorCode::ChargebackTooMuch, Vec::new(), max);
        }
        booking.ledger.chargebacks.push((name.to_owned(), amount, void, false));
        booking.cut_owed_refunds();
        Response::Booking(self.snapshot(event_no, number))
    }

    fn reverse_chargeback(
        &mut self,
        event_no: usize,
        number: u32,
        user: u64,
        (key, name): (u64, &str),
    ) -> Response {
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        if user != 0 {
            return refuse(ErrorCode::NotAllowed);
        }
        let Some(known) = booking.ledger.chargebacks.iter().find(|it| it.0 == name) else {
            return refuse(ErrorCode::ChargebackNotFound);
        };
        if !known.3 {
            booking.undo_chargeback(key, name);
        }
        Response::Booking(self.snapshot(event_no, number))
    }

    fn confirm_direct(
        &mut self,
        event_no: usize,
        number: u32,
        (user, key): (u64, u64),
        (tender, amount, name): (Tender, u64, &str),
    ) -> Response {
        let now = self.clock_ms;
        let in_grace = self.events.get(event_no).is_some_and(|event| event.grace.is_some());
        let closed = self.closed_for_hold(event_no, number, user == 0);
        let Some(booking) = self.find_booking(event_no, number, user) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let payment = (tender, amount, name.to_owned());
        if booking.ledger.direct == Some(key) {
            if booking.ledger.desk.first() != Some(&payment) {
                return refuse(ErrorCode::IdempotencyKeyReused);
            }
            return Response::Booking(self.snapshot(event_no, number));
        }
        if user != 0 && tender != Tender::Free {
            return refuse(ErrorCode::NotAllowed);
        }
        match booking.state {
            BookingState::Held if booking.is_season() => {
                return refuse(ErrorCode::SeasonIndivisible);
            }
            BookingState::Held if closed.is_some() => return closed.expect("it is some"),
            BookingState::Held if in_grace => return refuse(ErrorCode::SalePaused),
            BookingState::Held => {}
            BookingState::Paying | BookingState::Capturing => {
                return refuse(ErrorCode::PaymentInProgress);
            }
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            BookingState::Confirmed
            | BookingState::Released
            | BookingState::RefundDue
            | BookingState::Refunded => {
                return refuse(ErrorCode::BookingStateConflict);
            }
        }
        let price = if tender == Tender::Complimentary { 0 } else { booking.total() };
        if amount != price {
            return Response::Refused(ErrorCode::AmountMismatch, Vec::new(), price);
        }
        booking.state = BookingState::Confirmed;
        booking.confirmed_ms = now;
        booking.intent.clear();
        booking.ledger.direct = Some(key);
        booking.ledger.desk.push(payment);
        let (buyer, desk) = (booking.user, booking.cart.desk);
        if let Some(event) = self.events.get_mut(event_no) {
            event.end_pass_after_purchase(buyer, desk);
        }
        Response::Booking(self.snapshot(event_no, number))
    }
}
