//! Moves of places to another booking, and changes of a booking's owner and buyer. Each rule reads one booking only.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{
    Booking, BookingNo, BookingState, Handover, Model, Move, MovePlan, MoveState, Response,
    SeasonStep, SellerAction, Tender, refuse,
};

/// The key of the commands of moves and orders that recognise a repeat by its contents.
pub(super) const MOVE_KEY: u64 = 1_000;
/// The reference of a move's sale and payout, and of an order's sale.
pub(super) const TILL: &str = "till";

pub(super) type Outcome = Result<(), Box<Response>>;

pub(super) fn require(condition: bool, code: ErrorCode, limit: u64) -> Outcome {
    if condition { Ok(()) } else { Err(Box::new(Response::Refused(code, Vec::new(), limit))) }
}

/// Returns the reference of a refund or payment that is money carried to or from `other`.
pub(super) fn carried_reference(other: BookingNo) -> String {
    format!("carried {other:?}")
}

impl Booking {
    pub(super) fn was_sold(&self) -> bool {
        matches!(self.state, BookingState::Confirmed | BookingState::Refunded)
    }

    pub(super) fn next_refund(&self) -> u32 {
        u32::try_from(self.refunds.len()).unwrap_or(u32::MAX)
    }

    pub(super) fn pending_move(&self) -> Option<&MovePlan> {
        self.ledger.move_in.as_ref().filter(|it| it.state == MoveState::Pending).map(|it| &it.plan)
    }

    /// Returns the old booking's decision about an attempt.
    pub(super) fn decision(&self, plan: &MovePlan) -> Option<&Move> {
        self.ledger
            .moves_out
            .iter()
            .find(|it| (it.plan.new, it.plan.attempt) == (plan.new, plan.attempt))
    }

    /// Returns the price of some places. None stand for all.
    pub(super) fn value_of(&self, places: &[u32]) -> u64 {
        let is_all = places.is_empty() || places.len() == self.places().len();
        self.total() - if is_all { 0 } else { self.total_without(places) }
    }

    /// Refuses unless the booking is a live hold, with no payment in progress.
    pub(super) fn check_unsold(&self) -> Outcome {
        let code = match self.state {
            BookingState::Paying | BookingState::Capturing => ErrorCode::PaymentInProgress,
            BookingState::Expired => ErrorCode::BookingExpired,
            _ => ErrorCode::BookingStateConflict,
        };
        require(self.state == BookingState::Held, code, 0)
    }

    fn begin_move(&mut self, plan: &MovePlan, reduction: u64, closed: Option<Response>) -> Outcome {
        if self.ledger.move_in.as_ref().is_some_and(|it| it.plan.old == plan.old) {
            return Ok(());
        }
        self.check_unsold()?;
        require(!self.is_season(), ErrorCode::SeasonIndivisible, 0)?;
        require(self.cart.desk, ErrorCode::NotAllowed, 0)?;
        require(plan.attempt == self.attempt + 1, ErrorCode::PaymentFenced, 0)?;
        closed.map_or(Ok(()), |it| Err(Box::new(it)))?;
        let (tender, amount) = plan.sale.unwrap_or((Tender::Free, 0));
        let price = if tender == Tender::Complimentary { 0 } else { self.total() };
        let reduction = reduction.min(price);
        require(
            plan.carried + amount + reduction == price,
            ErrorCode::AmountMismatch,
            price - reduction,
        )?;
        self.ledger.reduction = reduction;
        self.start_attempt(MOVE_KEY);
        self.ledger.move_in =
            Some(Move { plan: plan.clone(), state: MoveState::Pending, funds: [0; 4] });
        Ok(())
    }

    /// Returns the numbers of the places that a plan moves.
    fn movable_places(&self, plan: &MovePlan) -> Result<Vec<u32>, Box<Response>> {
        require(self.state == BookingState::Confirmed, ErrorCode::BookingStateConflict, 0)?;
        require(self.ledger.open_chargebacks() == 0, ErrorCode::BookingDisputed, 0)?;
        let is_all_deducted = self.ledger.deductible(None) == self.ledger.chargeback_offset;
        require(is_all_deducted, ErrorCode::BookingDisputed, 0)?;
        let all: Vec<u32> = self.places().iter().map(|it| it.0).collect();
        let going = if plan.places.is_empty() { &all } else { &plan.places };
        let each = |is_fine: &dyn Fn(&u32) -> bool, code| {
            going.iter().try_for_each(|it| require(is_fine(it), code, (*it).into()))
        };
        let holder = |place: &u32| self.tickets.get(place).and_then(|it| it.0).unwrap_or(self.user);
        each(&|it| all.contains(it), ErrorCode::PlaceUnknown)?;
        each(&|it| !self.is_used(*it), ErrorCode::TicketRedeemed)?;
        each(&|it| !self.check_ins.voids.contains_key(it), ErrorCode::TicketVoid)?;
        each(&|it| holder(it) == self.user, ErrorCode::TicketPassedOn)?;
        let value = self.value_of(going);
        require(value == plan.value, ErrorCode::AmountMismatch, value)?;
        Ok(going.clone())
    }

    fn move_out(&mut self, plan: &MovePlan) -> Outcome {
        if let Some(known) = self.decision(plan) {
            return require(known.state == MoveState::Done, ErrorCode::PaymentFenced, 0);
        }
        let going = self.movable_places(plan)?;
        self.purchase.note_departure(plan.new, &going);
        if going.len() == self.places().len() {
            self.record_refund_taxes(&self.tax_lines(&[]), &[]);
            self.state = BookingState::Refunded;
        } else {
            self.record_refund_taxes(&self.tax_lines(&[]), &self.tax_lines(&going));
            self.removed.extend(going);
        }
        self.ledger.reduction = self.ledger.reduction.min(self.full_total(&[]));
        let (mut own, mut funds) = (self.ledger.own_funds(), [0; 4]);
        own[0] = self.left_at_provider(|_| true);
        // The provider's money goes first, and the card's before the cash.
        for way in [0, 2, 1, 3] {
            funds[way] = own[way].min(plan.carried - funds.iter().sum::<u64>());
        }
        assert_eq!(funds.iter().sum::<u64>(), plan.carried, "the places were paid for");
        self.ledger.moves_out.push(Move { plan: plan.clone(), state: MoveState::Done, funds });
        if plan.carried > 0 {
            self.ledger.desk_refunds.insert(self.next_refund());
            self.refunds.push((MOVE_KEY, plan.carried, carried_reference(plan.new)));
        }
        if plan.carried == 0 || plan.value > plan.carried {
            self.refund_surplus(plan.value - plan.carried, plan.pays_out);
        }
        Ok(())
    }

    fn refund_surplus(&mut self, price: u64, pays_out: bool) {
        let number = self.next_refund();
        self.split_refund(
            MOVE_KEY,
            price,
            if pays_out { 0 } else { self.left_at_provider(|_| true) },
        );
        let (_, amount, reference) = &mut self.refunds[number as usize];
        if *amount == 0 {
            "nothing to pay".clone_into(reference);
        } else if pays_out {
            TILL.clone_into(reference);
            self.ledger.payouts.push((number, Tender::Cash));
        }
    }

    fn abandon_move(&mut self, plan: &MovePlan) -> Outcome {
        require(self.was_sold(), ErrorCode::BookingStateConflict, 0)?;
        if self.decision(plan).is_none() {
            self.ledger.moves_out.push(Move {
                plan: plan.clone(),
                state: MoveState::Abandoned,
                funds: [0; 4],
            });
        }
        Ok(())
    }

    fn refund_move(&mut self, plan: &MovePlan) -> Outcome {
        let known = self.decision(plan).cloned();
        let carried: u64 = known.iter().flat_map(|it| it.funds).sum();
        if carried == 0 {
            let is_repeat = known.is_some_and(|it| it.state == MoveState::Refunded);
            return require(is_repeat, ErrorCode::BookingStateConflict, 0);
        }
        for it in self.ledger.moves_out.iter_mut().filter(|it| Some(&**it) == known.as_ref()) {
            (it.state, it.funds) = (MoveState::Refunded, [0; 4]);
        }
        let (credit, next) = ((MOVE_KEY, carried, carried_reference(plan.new)), self.next_refund());
        let number =
            (0..next).rfind(|&it| self.refunds[it as usize] == credit).expect("it was recorded");
        self.refunds[number as usize] = (MOVE_KEY, 0, "nothing to pay".to_owned());
        let taxes = self.ledger.refund_taxes.remove(&number);
        self.ledger.refund_taxes.extend(taxes.map(|it| (next, it)));
        self.refund_surplus(carried, false);
        Ok(())
    }

    fn take_over(&mut self, plan: MovePlan, handover: &Handover, now_ms: u64) -> Outcome {
        let funds @ [provider, at_desk @ ..] = handover.funds;
        require(
            funds.iter().sum::<u64>() == plan.carried,
            ErrorCode::AmountMismatch,
            plan.carried,
        )?;
        (self.state, self.confirmed_ms) = (BookingState::Confirmed, now_ms);
        self.address.clone_from(&handover.address);
        let carried = [Tender::Cash, Tender::Card, Tender::Invoice]
            .into_iter()
            .zip(at_desk)
            .filter(|it| it.1 > 0);
        self.ledger.desk.extend(carried.map(|it| (it.0, it.1, carried_reference(plan.old))));
        self.ledger.desk.extend(plan.sale.map(|it| (it.0, it.1, TILL.to_owned())));
        if provider > 0 {
            (self.ledger.provider, self.ledger.charged_for) =
                (provider, Some(handover.charged_for));
            self.intent.clone_from(&handover.intent);
        } else {
            self.ledger.direct = Some(MOVE_KEY);
        }
        self.ledger.move_in = Some(Move { plan, state: MoveState::Done, funds });
        handover.owner.map_or(Ok(()), |owner| self.set_owner(owner))
    }

    fn set_owner(&mut self, owner: u64) -> Outcome {
        if !self.cart.desk {
            return require(self.user == owner, ErrorCode::NotAllowed, 0);
        }
        require(self.was_sold(), ErrorCode::BookingStateConflict, 0)?;
        for ticket in self.tickets.values_mut().filter(|it| it.0 == Some(self.user)) {
            ticket.0 = Some(owner);
        }
        (self.ledger.held_by, self.user, self.cart.desk) = (Some(self.user), owner, false);
        Ok(())
    }
}

impl Model {
    pub(super) fn apply_seller(
        &mut self,
        (event_no, number): BookingNo,
        user: u64,
        action: &SellerAction,
    ) -> Response {
        // These refuse customers before they look for the booking.
        let is_for_sellers = matches!(
            action,
            SellerAction::Purchase(_)
                | SellerAction::WaiveFees
                | SellerAction::Season(SeasonStep::Exchange { .. })
        );
        if user != 0 && is_for_sellers {
            return refuse(ErrorCode::NotAllowed);
        }
        let now_ms = self.clock_ms;
        let paused = self.events[event_no].grace.map(|_| refuse(ErrorCode::SalePaused));
        let closed = self.closed_for_hold(event_no, number, true).or(paused);
        // A correction refuses customers before it looks for the booking.
        let reader = if matches!(action, SellerAction::CorrectBuyer { .. }) { 0 } else { user };
        let Some(booking) = self.find_booking(event_no, number, reader) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let outcome = match action {
            SellerAction::ReportRefund { refund, name, is_failed } => {
                return self.report_refund((event_no, number), user, (*refund, name, *is_failed));
            }
            SellerAction::Order(step) => self.apply_order((event_no, number), user, step),
            _ if user != 0 => return refuse(ErrorCode::NotAllowed),
            SellerAction::BeginMove(plan) => booking.begin_move(plan, 0, closed),
            SellerAction::BeginReducedMove(plan, reduction) => {
                booking.begin_move(plan, *reduction, closed)
            }
            SellerAction::GiveChargeback(_) | SellerAction::TakeChargeback(_)
                if !booking.was_sold() =>
            {
                return refuse(ErrorCode::BookingStateConflict);
            }
            SellerAction::GiveChargeback(shift) => {
                booking.give_chargeback(shift);
                Ok(())
            }
            SellerAction::TakeChargeback(shift) => {
                booking.take_chargeback(shift);
                Ok(())
            }
            SellerAction::RecordRefund { key, places, amount } => {
                return self.record_lost_refund((event_no, number), *key, places, *amount);
            }
            SellerAction::SettleAtDesk { refund, tender, name } => booking
                .settle_at_desk(*refund, *tender, name)
                .map_err(|code| Box::new(refuse(code))),
            SellerAction::MoveOut(plan) => booking.move_out(plan),
            SellerAction::AbandonMove(plan) => booking.abandon_move(plan),
            SellerAction::RefundMove(plan) => booking.refund_move(plan),
            SellerAction::WaiveFees => return self.waive_fees((event_no, number)),
            SellerAction::SetOwner(owner) => booking.set_owner(*owner),
            SellerAction::SettleMove { attempt, handover } => {
                match (booking.pending_move().cloned(), handover) {
                    _ if *attempt != booking.attempt => return refuse(ErrorCode::PaymentFenced),
                    (None, _) => require(
                        booking.ledger.move_in.is_some() == handover.is_some(),
                        ErrorCode::PaymentFenced,
                        0,
                    ),
                    (Some(plan), Some(handover)) => booking.take_over(plan, handover, now_ms),
                    (Some(_), None) => {
                        (booking.ledger.move_in, booking.ledger.reduction) = (None, 0);
                        booking.purchase.cards.clear();
                        let reason = "the move was not possible";
                        return self.fail_payment(event_no, number, 0, *attempt, reason);
                    }
                }
            }
            SellerAction::CorrectBuyer { address, recalls } => {
                return self.correct_buyer((event_no, number), address, *recalls);
            }
            SellerAction::Season(step) => return self.apply_season((event_no, number), step),
            SellerAction::Purchase(step) => return self.apply_purchase((event_no, number), step),
        };
        outcome.map_or_else(
            |refusal| *refusal,
            |()| Response::Booking(self.snapshot(event_no, number)),
        )
    }

    fn correct_buyer(
        &mut self,
        (event_no, number): BookingNo,
        address: &str,
        recalls: bool,
    ) -> Response {
        let booking = self.find_booking(event_no, number, 0).expect("was found before");
        // A seller must not get at a customer's codes, nor at the tickets of an account.
        let had_buyer = booking.address.is_some() || booking.deleted_address.is_some();
        if !(booking.cart.desk || (recalls && had_buyer)) || booking.is_part_of_purchase() {
            return refuse(ErrorCode::NotAllowed);
        }

        booking.set_address(Some(address), recalls);
        if recalls {
            booking.purchase.cards.iter_mut().for_each(|card| card.ended = true);
            self.renew_codes((event_no, number), true);
        }
        Response::Done
    }
}
