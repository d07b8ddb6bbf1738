//! Orders that pay several bookings together. The lead decides, and its parts follow. Each rule reads one booking only.

mod renewals;
mod seasons;

use std::collections::BTreeSet;

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingNo, BookingState, Model, NO_INTENT, Order, OrderPayment, OrderShare, OrderStep,
    Response, Tender, refuse,
};
use crate::moves::{MOVE_KEY, Outcome, TILL, require};

fn bookings_in(shares: &[OrderShare]) -> BTreeSet<BookingNo> {
    shares.iter().map(|(booking, _)| *booking).collect()
}

/// Returns the key that all joins of one attempt have. No other request has it.
fn join_key((event_no, number): BookingNo, attempt: u32) -> u64 {
    ((event_no as u64 + 1) << 48) | (u64::from(number) << 24) | u64::from(attempt)
}

impl Order {
    fn new(lead: BookingNo, attempt: u32, shares: Vec<OrderShare>) -> Self {
        Self { lead, attempt, shares, is_prepared: false, payment: None }
    }

    /// Returns the listed shares except the lead's.
    pub(crate) fn parts(&self) -> Vec<OrderShare> {
        self.shares.iter().copied().filter(|(booking, _)| *booking != self.lead).collect()
    }

    fn own_share(&self) -> u64 {
        self.shares[0].1
    }

    /// Returns what a sale of the whole order must take. The record must be the lead's.
    pub(crate) fn amount_due(&self, tender: Tender) -> u64 {
        let sum: u64 = self.shares.iter().map(|(_, amount)| amount).sum();
        if tender == Tender::Complimentary { 0 } else { sum }
    }
}

impl Booking {
    /// Returns the order that the running payment attempt belongs to.
    pub(crate) fn open_order(&self) -> Option<&Order> {
        self.ledger.order.as_ref().filter(|order| order.payment.is_none())
    }

    /// Returns the booking's record of this attempt of the lead.
    pub(crate) fn order_of(&self, lead: BookingNo, attempt: u32) -> Option<&Order> {
        self.ledger.order.as_ref().filter(|order| (order.lead, order.attempt) == (lead, attempt))
    }

    /// Returns true if the booking has joined an order, and waits for the lead's decision.
    pub(crate) fn is_waiting_part(&self) -> bool {
        self.open_order().is_some_and(|order| order.shares[0].0 != order.lead)
    }

    /// Only the lead of an order is charged, and not before all parts have joined.
    pub(crate) fn order_takes_intent(&self, intent: &str) -> bool {
        let is_early = self.open_order().is_some_and(|order| !order.is_prepared);
        !self.is_waiting_part() && (!is_early || intent == NO_INTENT)
    }

    fn prepare_order(&mut self, own: BookingNo, attempt: u32) -> Outcome {
        require(self.order_of(own, attempt).is_some(), ErrorCode::PaymentFenced, 0)?;
        self.ledger.order.as_mut().expect("was checked").is_prepared = true;
        Ok(())
    }

    /// Adds the share of a part that was paid but not booked to the lead's payment, and refunds it.
    fn refund_part(&mut self, own: BookingNo, part: BookingNo) -> Outcome {
        let is_gift = self.is_complimentary();
        let order = self.ledger.order.as_mut();
        let Some(order) = order.filter(|order| order.lead == own && order.payment.is_some()) else {
            return Err(Box::new(refuse(ErrorCode::BookingStateConflict)));
        };

        let share = order.shares.iter().find(|(booking, _)| *booking == part);
        let amount = share.map_or(0, |(_, amount)| *amount);
        order.shares.retain(|(booking, _)| *booking != part);
        if is_gift || amount == 0 {
            return Ok(());
        }

        if self.ledger.direct.is_some() {
            self.ledger.desk[0].1 += amount;
        } else {
            self.ledger.provider += amount;
        }
        self.add_refund(MOVE_KEY, amount);
        self.settle_last_refund_if_zero();
        Ok(())
    }
}

impl Model {
    /// Applies a request to a booking that `user` may see.
    pub(crate) fn apply_order(&mut self, id: BookingNo, user: u64, step: &OrderStep) -> Outcome {
        let needs_seller = match step {
            OrderStep::Begin { .. } | OrderStep::Join { .. } | OrderStep::Prepare { .. } => false,
            OrderStep::Sell { tender, .. } => *tender != Tender::Free,
            OrderStep::Settle { .. } | OrderStep::RefundPart { .. } => true,
        };
        require(user == 0 || !needs_seller, ErrorCode::NotAllowed, 0)?;

        match step {
            OrderStep::Begin { key, shares } => self.begin_order(id, *key, shares),
            OrderStep::Join { lead, attempt, amount } => {
                self.join_order(id, Order::new(*lead, *attempt, vec![(id, *amount)]))
            }
            OrderStep::Prepare { attempt } => self.known_booking(id).prepare_order(id, *attempt),
            OrderStep::Sell { attempt, tender, amount } => {
                self.sell_order(id, *attempt, *tender, *amount)
            }
            OrderStep::Settle { lead, attempt, payment } => {
                self.settle_part(id, (*lead, *attempt), payment.as_ref())
            }
            OrderStep::RefundPart { part } => self.known_booking(id).refund_part(id, *part),
        }
    }

    fn begin_order(&mut self, id: BookingNo, key: u64, shares: &[OrderShare]) -> Outcome {
        let lead = self.known_booking(id);
        let is_retry = lead.past_requests.payment_keys.last() == Some(&key);
        let has_begun = lead.ledger.order.as_ref().is_some_and(|order| {
            bookings_in(&order.shares) == bookings_in(shares)
                && (is_retry || order.payment.is_some())
        });
        if has_begun {
            return Ok(());
        }

        let order = Order::new(id, lead.attempt + 1, shares.to_vec());
        self.enter_order(id, key, order)
    }

    fn join_order(&mut self, id: BookingNo, order: Order) -> Outcome {
        if self.known_booking(id).order_of(order.lead, order.attempt).is_some() {
            return Ok(());
        }

        // A join that was undone must not reserve the hold again.
        self.enter_order(id, join_key(order.lead, order.attempt), order)?;
        require(self.known_booking(id).ledger.order.is_some(), ErrorCode::PaymentFenced, 0)
    }

    /// Begins an ordinary payment attempt for the hold's share. Changes nothing if `key` began an earlier attempt.
    fn enter_order(&mut self, id: BookingNo, key: u64, order: Order) -> Outcome {
        let hold = self.known_booking(id);
        hold.check_unsold()?;
        require(hold.stays_whole_in(id, &order), ErrorCode::SeasonIndivisible, 0)?;

        let response = self.begin_attempt(id.0, id.1, 0, key, order.own_share());
        if matches!(response, Response::Refused(..)) {
            return Err(Box::new(response));
        }

        let hold = self.known_booking(id);
        if hold.state == BookingState::Paying {
            hold.ledger.order = Some(order);
        }
        Ok(())
    }

    fn sell_order(&mut self, id: BookingNo, attempt: u32, tender: Tender, amount: u64) -> Outcome {
        let lead = self.known_booking(id);
        let Some(order) = lead.order_of(id, attempt).filter(|order| order.is_prepared) else {
            return Err(Box::new(refuse(ErrorCode::PaymentFenced)));
        };
        let sale = OrderPayment::Sale(tender, amount);
        if let Some(earlier) = &order.payment {
            return require(*earlier == sale, ErrorCode::BookingStateConflict, 0);
        }

        // An attached intent may still be charged.
        require(lead.intent.is_empty(), ErrorCode::PaymentInProgress, 0)?;
        let due = order.amount_due(tender);
        require(amount == due, ErrorCode::AmountMismatch, due)?;

        self.sell_for_share(id, sale);
        Ok(())
    }

    /// Applies the lead's decision to a part. `payment` is `None` if the attempt has failed.
    fn settle_part(
        &mut self,
        id: BookingNo,
        (lead, attempt): (BookingNo, u32),
        payment: Option<&OrderPayment>,
    ) -> Outcome {
        let part = self.known_booking(id);
        let order = part.order_of(lead, attempt);
        let Some(share) = order.filter(|order| order.payment.is_none()).map(Order::own_share)
        else {
            // The part is settled already, or has never joined. The request must agree with that.
            let settled = order.and_then(|order| order.payment.as_ref());
            return require(settled == payment, ErrorCode::PaymentFenced, 0);
        };

        let Some(payment) = payment else {
            let own_attempt = part.attempt;
            part.ledger.order = None;
            self.fail_payment(id.0, id.1, 0, own_attempt, "canceled");
            return Ok(());
        };

        let is_free = matches!(payment, OrderPayment::Sale(Tender::Free, _));
        require(!is_free || share == 0, ErrorCode::AmountMismatch, 0)?;
        self.sell_for_share(id, payment.clone());
        Ok(())
    }

    /// Sells a booking of an open order. It books only its own share of the payment.
    fn sell_for_share(&mut self, id: BookingNo, payment: OrderPayment) {
        let now_ms = self.clock_ms;
        let booking = self.known_booking(id);
        let order = booking.ledger.order.take().expect("the order is open");

        match &payment {
            OrderPayment::Intent(intent) => {
                booking.ledger.provider = order.own_share();
                booking.ledger.charged_for = Some(order.lead);
                booking.intent.clone_from(intent);
            }
            OrderPayment::Sale(tender, _) => {
                let amount = if *tender == Tender::Complimentary { 0 } else { order.own_share() };
                booking.ledger.direct = Some(MOVE_KEY);
                booking.ledger.desk.push((*tender, amount, TILL.to_owned()));
            }
        }
        booking.ledger.order = Some(Order { payment: Some(payment), ..order });
        booking.state = BookingState::Confirmed;
        booking.confirmed_ms = now_ms;

        let (buyer, desk) = (booking.user, booking.cart.desk);
        self.events[id.0].end_pass_after_purchase(buyer, desk);
    }
}
