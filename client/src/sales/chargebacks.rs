//! Decides which refund deducts a chargeback that is spread over several bookings.
//!
//! A booking's refunds deduct only the parts that it records itself, or has taken from another. The core's
//! `payments/chargeback_shifts.rs` has that protocol. Each booking is read at another moment, so a decision may be out of
//! date. That is harmless, because a booking gives only what it has, and can give on what it has taken.
//!
//! The *holders* of a payment are the bookings that it has paid, and those to which moves have taken its money.

use std::collections::BTreeSet;

use rowlock_proto::{BookingId, ErrorCode};

use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::principal::CLUSTER;
use crate::model::types::BookingState;
use crate::sales::buyers::Order;
use crate::sales::ledger::ChargebackShift;
use crate::sales::money::Chargeback;
use crate::sales::moves::MoveState;
use crate::transport::client::Client;

/// One round gives, and one takes. Only concurrent changes need more.
pub const SHIFT_ROUNDS_MAX: usize = 8;

/// Says whether the refunds of an order may be paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Payable {
    /// They may be paid with the amounts that the caller has read.
    AsRead,
    /// They have changed, so the caller must read the order, and ask again.
    Changed,
    /// They would pay money that a bank has returned already.
    Withheld,
}

#[doc(hidden)]
impl Client {
    /// Cuts the refunds that an order owes by the chargebacks which other dates of its payment record. Call it just before
    /// paying one. An order that shares no payment costs no query.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    pub async fn deduct_chargebacks(&self, order: &Order) -> Result<Payable, Error> {
        if linked_by_payment(order).is_empty() {
            return Ok(Payable::AsRead);
        }

        for _ in 0..SHIFT_ROUNDS_MAX {
            let holders = Box::pin(self.read_holders(order.id)).await?;
            let holders: Vec<&Order> = holders.iter().collect();
            let current = holders[0];

            let shifts = next_shifts(&holders, current);
            if shifts.is_empty() {
                return Ok(if current.extras.refunds != order.extras.refunds {
                    Payable::Changed
                } else if must_withhold_refunds(&holders, order.id) {
                    Payable::Withheld
                } else {
                    Payable::AsRead
                });
            }

            // After a crash between two commands the refund is still owed, so its next payer finishes the shift.
            for (booking, shift) in shifts {
                Box::pin(self.shift_chargeback(booking, shift, CLUSTER, request_key())).await?;
            }
        }
        Ok(Payable::Withheld)
    }

    /// Returns the holders of a booking's payment, that booking first.
    async fn read_holders(&self, id: BookingId) -> Result<Vec<Order>, Error> {
        let mut holders = vec![self.order(id).await?.value];

        let mut visited = 0;
        while let Some(holder) = holders.get(visited) {
            let (own_id, linked) = (holder.id, linked_by_payment(holder));
            for id in linked {
                if holders.iter().any(|known| known.id == id) {
                    continue;
                }

                // A restore can lose a booking, or one end of a link.
                match self.order(id).await {
                    Ok(found) if linked_by_payment(&found.value).contains(&own_id) => {
                        holders.push(found.value);
                    }
                    Ok(_) => {}
                    Err(error) if error.code() == Some(ErrorCode::BookingNotFound) => {}
                    Err(error) => return Err(error),
                }
            }
            visited += 1;
        }
        Ok(holders)
    }
}

/// Returns the order's lead or parts, and the bookings to or from which a move has taken money.
fn linked_by_payment(order: &Order) -> Vec<BookingId> {
    let lead = order.as_part().map(|payment| payment.lead);
    let parts = order.as_lead().into_iter().flat_map(|payment| payment.parts());

    let done = order.ledger.moves.iter().filter(|it| it.state == MoveState::Done);
    let plans = done.map(|it| &it.plan);
    let with_money =
        plans.filter(|plan| plan.carried > 0 || (plan.payout.is_some() && plan.value > 0));
    let moved = with_money.map(|plan| if plan.old == order.id { plan.new } else { plan.old });

    lead.into_iter().chain(parts.map(|part| part.booking)).chain(moved).collect()
}

/// True if the buyer has got money back from their bank that another booking records, and that no refund was reduced by.
/// The refunds of booking `id` would pay that money a second time.
pub fn must_withhold_refunds(holders: &[&Order], id: BookingId) -> bool {
    holders.iter().any(|order| order.id != id && undeducted(order) > 0)
        || !unfinished_shifts(holders).is_empty()
}

/// Returns the commands that finish the shifts which have begun, or else begin those that the owed refunds of `taker` need.
/// Send each to its booking, read the holders again, and repeat until there are none.
pub fn next_shifts(holders: &[&Order], taker: &Order) -> Vec<(BookingId, ChargebackShift)> {
    let unfinished = unfinished_shifts(holders);
    if unfinished.is_empty() { new_shifts(holders, taker) } else { unfinished }
}

/// Returns a command for each shift whose two bookings disagree.
fn unfinished_shifts(holders: &[&Order]) -> Vec<(BookingId, ChargebackShift)> {
    let mut commands = Vec::new();
    for order in holders {
        for shift in &order.ledger.chargeback_shifts {
            let is_giver = shift.from == order.id;
            let other_id = if is_giver { shift.to } else { shift.from };
            let other = holders.iter().find(|other| other.id == other_id && other.state.was_sold());
            let Some(other) = other else { continue };

            let known = record_of(other, shift);
            let is_behind = known.is_none_or(|known| known.amount < shift.amount);
            let must_send = if is_giver {
                is_behind || (shift.is_reversed && known.is_some_and(|known| !known.is_reversed))
            } else {
                // The giver was read too early, or a restore has lost its record.
                is_behind && !shift.is_reversed && can_give(other, &shift.reference) > 0
            };
            commands.extend(must_send.then(|| (other.id, shift.clone())));
        }
    }
    commands
}

/// Returns the commands by which other bookings give as much as `taker` owes.
fn new_shifts(holders: &[&Order], taker: &Order) -> Vec<(BookingId, ChargebackShift)> {
    let owed = taker.extras.refunds.iter().filter(|refund| refund.reference.is_empty());
    let mut wanted: u64 = owed.map(|refund| refund.amount).sum();

    // A pending refund is not cut, so it would want the same amount in every round. Its booking takes everything at once,
    // and deducts it if the refund fails.
    if taker.ledger.refund_reports.iter().any(|report| !report.is_failed) {
        wanted = u64::MAX;
    }

    let mut commands = Vec::new();
    for giver in holders.iter().filter(|order| order.id != taker.id) {
        let own = own_parts(giver).map(|part| &part.order.reference);
        let taken = giver.ledger.chargeback_shifts.iter().map(|shift| &shift.reference);
        let references: BTreeSet<_> = own.chain(taken).collect();

        let mut left = undeducted(giver);
        for reference in references {
            // A reversal that has reached only some bookings will reach this one too.
            let is_reversed = holders.iter().any(|order| knows_reversal(order, reference));
            let more = can_give(giver, reference).min(left).min(wanted);
            if is_reversed || more == 0 {
                continue;
            }

            let mut shift = ChargebackShift::new(reference, giver.id, taker.id, more);
            shift.amount += record_of(giver, &shift).map_or(0, |known| known.amount);
            commands.push((giver.id, shift));
            left -= more;
            wanted -= more;
        }
    }
    commands
}

fn own_parts(order: &Order) -> impl Iterator<Item = &Chargeback> {
    order.extras.money.iter().flat_map(|money| &money.chargebacks)
}

fn record_of<'a>(order: &'a Order, shift: &ChargebackShift) -> Option<&'a ChargebackShift> {
    order.ledger.chargeback_shifts.iter().find(|known| known.is_same(shift))
}

fn knows_reversal(order: &Order, reference: &str) -> bool {
    let mut shifts = order.ledger.chargeback_shifts.iter();
    own_parts(order).any(|part| part.order.reference == reference && part.reversed_ms.is_some())
        || shifts.any(|shift| shift.reference == reference && shift.is_reversed)
}

fn can_give(order: &Order, reference: &str) -> u64 {
    if knows_reversal(order, reference) {
        return 0;
    }
    deductible(order, |other| other == reference).min(undeducted(order))
}

/// Returns the standing parts that a booking records or has taken, less those that it has given.
fn deductible(order: &Order, counts: impl Fn(&str) -> bool) -> u64 {
    let standing = own_parts(order).filter(|part| part.reversed_ms.is_none());
    let own = standing.filter(|part| counts(&part.order.reference));
    let own: u64 = own.map(|part| part.order.amount).sum();

    let shifted = |is_taken: bool| -> u64 {
        let shifts = order.ledger.chargeback_shifts.iter().filter(|shift| {
            !shift.is_reversed && counts(&shift.reference) && (shift.to == order.id) == is_taken
        });
        shifts.map(|shift| shift.amount).sum()
    };
    (own + shifted(true)).saturating_sub(shifted(false))
}

/// Returns the part of a booking's deductible chargebacks by which none of its refunds was reduced.
fn undeducted(order: &Order) -> u64 {
    let money = order.extras.money.as_deref();
    let receipts = money.into_iter().flat_map(|money| &money.receipts);
    let online = if money.is_some_and(|money| money.direct) { 0 } else { order.extras.charged };
    let paid = online + receipts.map(|receipt| receipt.amount).sum::<u64>();

    let refunded: u64 = order.extras.refunds.iter().map(|refund| refund.amount).sum();
    let return_fees = money.map_or(0, |money| money.return_fees);
    let kept_places = if order.state == BookingState::Confirmed { order.total } else { 0 };

    // Money is conserved, so whatever else is missing of the payment was deducted.
    let deducted = paid.saturating_sub(refunded + return_fees + kept_places);
    deductible(order, |_| true).saturating_sub(deducted)
}
