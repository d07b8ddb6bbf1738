//! Moves tickets to another date. The core's `payments/moves.rs` has the protocol; this file checks a request and makes
//! its plan.
//!
//! The code handles these failures:
//! - The old tickets can't be moved, the caller may not, or the hold names another buyer: nothing changes.
//! - The request fails after the plan was stored: a repeat or any server's reconciler goes on by that plan.
//! - A correction of the buyer has not reached the old order: it is finished first, since the move copies the buyer.
//! - The old order changes meanwhile: the move is abandoned, and the hold is a hold again.
//! - The request fails after the hold's code was removed: a repeat carries the same discount onto the hold without it.
//! - Stored data has a move whose sale was made, but not its return: the request is refused, and says what staff must do.
#![expect(clippy::disallowed_methods, reason = "the protocol of moves, and its repairs")]

mod discount;
pub mod repair;

use api_base::i18n::Language;
use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::moves::{moved_from, moved_to};
use api_domain::order::Order;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::places::place_count;
use api_domain::stored_texts::{credit_reference, move_origin, moved_reason};
use api_domain::ticket::{Action, Refusal};
use rowlock_client::moves::{DeskPayment, MovePlan};
use rowlock_client::types::{Booking, BookingId, DirectSale, Event, Tender};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::{cash_step, round_cash};
use serde_json::json;

use self::discount::MovedDiscount;
use crate::access::{self, Permission, find, load, moves};
use crate::app::{App, Call};
use crate::brand::language;
use crate::identity::caller::Caller;
use crate::money::payment::{after_restore, unfinished};
use crate::orders::pending_changes::current_order;
use crate::request::Request;

#[derive(Debug)]
pub struct Instruction {
    /// The id or reference of a hold for the other date.
    pub to: String,
    /// No places stand for all.
    pub places: Vec<u32>,
    pub tender: Option<Tender>,
    pub reference: Option<String>,
    pub payment: Payment,
    pub is_dry_run: bool,
}

/// The treatment of the old places' money.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Payment {
    /// It stays paid, and pays for the new order.
    Carried,
    /// It is refunded at the desk, and set against a desk sale.
    SetOff,
    /// It is refunded the way it was paid, and the new order is paid in full.
    Separate,
}

/// The amounts of a move, in minor units.
#[derive(Debug)]
pub struct Settlement {
    pub to: BookingId,
    pub price: u64,
    pub returned: u64,
    pub carried: u64,
    pub to_pay: u64,
    pub to_pay_out: u64,
    pub to_refund: u64,
    /// What the new places cost more because they can't keep the old ones' discount. Only a dry run reports it.
    pub discount_lost: u64,
    pub moved: bool,
}

pub async fn move_order(
    call: &Call,
    found: &Answered<Booking>,
    instruction: Instruction,
) -> Result<Settlement, Problem> {
    let Call { app, caller, .. } = call;
    access::booking(app, &instruction.to, caller, Permission::Sell).await?;
    after_restore::check_booking(app, found).await;
    // In this order, a concurrent repeat that sees the return also sees the sale.
    let old = app.inventory.order(found.value.id).await?;
    let old = Box::pin(current_order(call, old)).await?;
    let old = load::order(app, old).await?.value;
    let new = find::order(app, &instruction.to).await?.value;
    let old_event = find::event_of(app, &old).await?;
    let new_event = find::event_of(app, &new).await?;

    // A move records its own steps, and after it was abandoned it begins again under the same key. So only a finished
    // request is left to the journal.
    let app = &app.without_record_unless_replay();
    let mut moving = Move {
        app,
        caller,
        old,
        new,
        old_event,
        new_event,
        instruction,
        goodwill: 0,
        discount: MovedDiscount::default(),
    };
    Box::pin(moving.carry_out()).await
}

struct Move<'a> {
    app: &'a App,
    caller: &'a Caller,
    old: Order,
    new: StoredOrder,
    old_event: Event,
    new_event: Event,
    instruction: Instruction,
    /// What refunds of an amount took off the old places, if the move carries that, as an exchange does.
    goodwill: u64,
    /// Like `goodwill`, it is known once the old places are priced.
    discount: MovedDiscount,
}

fn conflict(code: ErrorCode, detail: &str) -> Result<(), Problem> {
    Err(Problem::new(code, detail))
}

const fn is_money(tender: Tender) -> bool {
    matches!(tender, Tender::Cash | Tender::Card | Tender::Invoice)
}

impl Move<'_> {
    fn request(&self) -> Request {
        Request::of_move(self.old.id, self.new.id)
    }

    /// Tickets that were given away are given away on the other date too.
    fn is_gift(&self) -> bool {
        movements::is_complimentary(&self.old)
    }

    fn is_going(&self, place: u32) -> bool {
        self.instruction.places.is_empty() || self.instruction.places.contains(&place)
    }

    /// Returns the amount by which the move lowers the hold's price.
    const fn reduction(&self) -> u64 {
        self.goodwill.saturating_add(self.discount.carried)
    }

    fn price(&self) -> u64 {
        let of_hold = self.discount.price_without_code.unwrap_or_else(|| self.price_of(&self.new));
        of_hold.saturating_sub(self.reduction())
    }

    fn price_of(&self, hold: &Booking) -> u64 {
        if self.is_gift() { 0 } else { hold.total }
    }

    /// Returns the amount that changes hands for `amount` at the desk of `event`.
    fn in_tender(tender: Option<Tender>, amount: u64, event: &Event) -> u64 {
        match tender {
            Some(Tender::Cash) => {
                round_cash(amount, cash_step(event.spec.currency.as_bytes(), &event.spec.time_zone))
            }
            _ => amount,
        }
    }

    fn carried(&self, returned: u64) -> u64 {
        if self.instruction.payment == Payment::Carried { returned.min(self.price()) } else { 0 }
    }

    /// Returns the amounts that a dry run reports.
    fn quote(&self, returned: u64) -> Settlement {
        let tender = self.instruction.tender;
        let carried = self.carried(returned);
        let taken = Self::in_tender(tender, self.price() - carried, &self.new_event);
        let (credit, to_refund) = match (self.instruction.payment, tender) {
            (Payment::Separate, _) | (Payment::Carried, None) => (0, returned - carried),
            (Payment::SetOff, _) | (Payment::Carried, Some(_)) => (returned - carried, 0),
        };
        let credit = Self::in_tender(tender, credit, &self.old_event);
        Settlement {
            to: self.new.id,
            price: self.price(),
            returned,
            carried,
            to_refund,
            to_pay: taken.saturating_sub(credit),
            to_pay_out: credit.saturating_sub(taken),
            discount_lost: self.discount.lost,
            moved: false,
        }
    }

    /// Refuses the repeat of a move that has no plan, and says how far that move got.
    ///
    /// Stored data has such moves: a sale whose text names the old order, and then a return. Nothing can finish one that
    /// stopped in between, so the visitor has both orders until staff refund one.
    fn check_stored_move(&self) -> Result<(), Problem> {
        let origin = moved_from(&self.new, &self.new.ledger);
        if origin.is_none_or(|origin| origin.order != self.old.id.reference()) {
            return Ok(());
        }

        let returns = moved_to(&self.old, &self.old.ledger);
        let detail = if returns.iter().any(|link| link.order == self.new.id.reference()) {
            "the tickets were moved to this booking already"
        } else {
            "an interrupted move has sold the new booking without taking back the old tickets; \
             if the visitor still has both, refund one of them"
        };
        conflict(ErrorCode::BookingStateConflict, detail)
    }

    fn check_bookings(&self) -> Result<(), Problem> {
        let (old, new) = (&self.old_event, &self.new_event);
        let wrong = if !Owner::of(&self.new).is_organiser() {
            "must be a hold that was made at the desk"
        } else if old.id == new.id {
            "must be for another event; within an event, exchange the places"
        } else if (old.spec.organisation, &old.spec.currency)
            != (new.spec.organisation, &new.spec.currency)
        {
            "must be for an event of the same organisation and currency"
        } else if self
            .old
            .ledger
            .moves
            .iter()
            .any(|it| it.plan.new == self.new.id && it.plan.attempt > self.new.attempt)
        {
            "was part of a move that a restore has lost; hold the places again"
        } else if self.new.state.was_sold() {
            let detail = "the new booking is sold already; hold the places again";
            return conflict(ErrorCode::BookingStateConflict, detail);
        } else {
            return Ok(());
        };
        Err(Problem::field("toBookingId", wrong))
    }

    /// Refuses old tickets that don't admit their buyer: new ones would.
    fn check_tickets(&self) -> Result<(), Problem> {
        for ticket in self.old.tickets() {
            let place = ticket.place.number;
            match ticket.can(Action::Move) {
                Err(
                    of_order @ (Refusal::NoTickets | Refusal::Disputed | Refusal::PaidInTestMode),
                ) => {
                    return Err(of_order.into());
                }
                Err(refusal) if self.is_going(place) => {
                    return Err(Problem::from(refusal).with("place", json!(place)));
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// Refuses a seller who may not refund, if money or places would go back.
    async fn check_permission(&self, returned: u64) -> Result<(), Problem> {
        let going = u32::try_from(self.instruction.places.len()).unwrap_or(u32::MAX);
        let going = if going == 0 { place_count(&self.old) } else { going };
        let is_refund = self.instruction.payment == Payment::Separate
            || returned > self.price()
            || going > place_count(&self.new);
        let manages =
            access::is_allowed_for_event(self.app, self.caller, Permission::Manage, self.old.event);
        if is_refund && !manages.await? {
            let detail = "only managers can move an order to fewer or cheaper tickets";
            return conflict(ErrorCode::NotAllowed, detail);
        }
        Ok(())
    }

    /// Returns the payment that the desk records for the hold; `None` if the carried money pays it all.
    fn sale(&self, returned: u64) -> Result<Option<DirectSale>, Problem> {
        let origin = |own| move_origin(own, self.old.id.reference());
        let due = self.price() - self.carried(returned);
        let is_even = due == if self.instruction.payment == Payment::SetOff { returned } else { 0 };
        let unpaid = |tender, reason| {
            Ok(Some(DirectSale { tender, amount: 0, reference: String::new(), reason }))
        };
        let tender = match self.instruction.tender {
            _ if self.is_gift() => return unpaid(Tender::Complimentary, origin(None)),
            None if !is_even => {
                return Err(Problem::field("tender", "is required because the amounts differ"));
            }
            _ if self.price() == 0 => return unpaid(Tender::Free, String::new()),
            _ if due == 0 => return Ok(None),
            // No money changes hands: the refund is a credit on the new order.
            None => Tender::Invoice,
            Some(tender) => tender,
        };
        let amount = Self::in_tender(Some(tender), due, &self.new_event);
        let reference = match self.instruction.reference.as_deref() {
            // The difference is new money.
            own if self.carried(returned) > 0 => {
                own.map_or_else(|| format!("desk {}", self.new.id.reference()), str::to_owned)
            }
            own => origin(own),
        };
        Ok(Some(DirectSale { tender, amount, reference, reason: String::new() }))
    }

    /// Refuses a hold that would send the tickets to somebody else.
    async fn check_buyer(&self) -> Result<(), Problem> {
        // The desk may name any buyer for its own orders.
        let named = buyer_email(&self.new).filter(|_| !self.old.owner.is_organiser());
        let Some(named) = named else { return Ok(()) };
        let own = moves::address_of(self.app, self.old.owner, &self.old).await?;
        if own.is_some_and(|own| own.eq_ignore_ascii_case(named)) {
            return Ok(());
        }
        Err(Problem::field("toBookingId", "names another buyer; hold the places without one"))
    }

    fn plan(&self, sale: Option<DirectSale>, returned: u64) -> MovePlan {
        let Self { old, new, instruction, .. } = self;
        let (spec, reference) = (&self.new_event.spec, new.id.reference());
        let mut plan =
            MovePlan::new(old.id, new.id, new.attempt.saturating_add(1), self.caller.user);
        plan.places.clone_from(&instruction.places);
        (plan.value, plan.carried) = (returned, self.carried(returned));
        let date = time::display_at_venue(spec.date_ms, &spec.time_zone);
        plan.reason = moved_reason(Language::current().tag(), &date, reference);
        plan.payout = match instruction.payment {
            Payment::Separate => None,
            Payment::SetOff => {
                let tender = sale
                    .as_ref()
                    .map(|it| it.tender)
                    .filter(|&it| is_money(it))
                    .or(instruction.tender);
                tender.map(|tender| DeskPayment { tender, reference: credit_reference(reference) })
            }
            Payment::Carried => {
                instruction.tender.filter(|_| returned > plan.carried).map(|tender| {
                    let reference =
                        instruction.reference.clone().unwrap_or_else(|| reference.to_string());
                    DeskPayment { tender, reference }
                })
            }
        };
        plan.sale = sale;
        plan
    }

    /// Takes the promotion off the hold.
    async fn remove_code(&self) -> Result<(), Problem> {
        let (hold, key) = (&self.new, self.request().step_key());
        match self.app.inventory.apply_promotion(hold.id, "", hold.user, key).await {
            // The hold has ended, or a concurrent repeat has begun the move. The next command tells those apart.
            Ok(_) | Err(Error::Refused(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Finishes the move that `hold` has stored, and returns the amounts of its plan.
    async fn finish(&self, hold: &StoredOrder) -> Result<Settlement, Problem> {
        let is_dry_run = self.instruction.is_dry_run;
        if !is_dry_run
            && let Some(refusal) = Box::pin(unfinished::finish_move(self.app, hold)).await?
        {
            return Err(match refusal.code {
                ErrorCode::AmountMismatch | ErrorCode::PaymentFenced => changed_meanwhile(),
                _ => Problem::of_booking(Error::Refused(refusal), &self.old),
            });
        }
        let plan = &hold.incoming_move().ok_or_else(changed_meanwhile)?.plan;
        let (taken, refund) =
            (plan.sale.as_ref().map_or(0, |it| it.amount), plan.value - plan.carried);
        let paid_out = plan
            .payout
            .as_ref()
            .map(|it| Self::in_tender(Some(it.tender), refund, &self.old_event));
        Ok(Settlement {
            to: hold.id,
            price: self.price_of(hold),
            returned: plan.value,
            carried: plan.carried,
            to_pay: taken.saturating_sub(paid_out.unwrap_or(0)),
            to_pay_out: paid_out.unwrap_or(0).saturating_sub(taken),
            to_refund: paid_out.map_or(refund, |_| 0),
            discount_lost: 0,
            moved: !is_dry_run || hold.pending_move().is_none(),
        })
    }

    async fn carry_out(&mut self) -> Result<Settlement, Problem> {
        let app = self.app;
        let Self { old, new, instruction, .. } = &*self;
        if new.incoming_move().is_some_and(|it| it.plan.old == old.id) {
            return self.finish(new).await.map_err(Problem::after_side_effect);
        }

        self.check_stored_move()?;
        self.check_bookings()?;
        self.check_tickets()?;
        self.check_buyer().await?;

        let (returned, goodwill) =
            match app.inventory.quote_return(old.id, &instruction.places).await {
                Ok(Answered { value: quote, .. }) => {
                    (quote.amount.saturating_add(quote.fee), quote.reduction)
                }
                Err(error) => {
                    // A concurrent repeat may just have made the move.
                    let new = app.inventory.order(new.id).await?.value;
                    if new.incoming_move().is_some_and(|it| it.plan.old == old.id) {
                        return self.finish(&new).await.map_err(Problem::after_side_effect);
                    }
                    return Err(Problem::of_booking(error, old));
                }
            };
        if instruction.payment == Payment::Carried {
            self.goodwill = goodwill;
        }
        self.discount = Box::pin(self.moved_discount()).await?;

        self.check_permission(returned).await?;
        if self.instruction.is_dry_run {
            return Ok(self.quote(returned));
        }

        let Self { old, new, .. } = &*self;
        let plan = self.plan(self.sale(returned)?, returned);
        if self.discount.price_without_code.is_some() {
            Box::pin(self.remove_code()).await?;
        }
        language::carry_over(app, old, new, self.request().step_key()).await;

        let seller = Principal::seller(self.caller.user);
        let key = self.request().key();
        let hold = match self.reduction() {
            0 => app.inventory.begin_move(new.id, plan, seller, key).await,
            reduction => {
                app.inventory.begin_reduced_move(new.id, plan, reduction, seller, key).await
            }
        };
        let hold = hold.map_err(|error| Problem::of_booking(error, new))?.value;
        self.finish(&hold).await
    }
}

fn changed_meanwhile() -> Problem {
    let detail =
        "the booking changed during the move, and keeps its tickets; check it and try again";
    Problem::new(ErrorCode::BookingStateConflict, detail)
}
