//! Payments: the fence around a charge (P6, `fence.rs`), sales at the desk and without money, payments with a separate
//! capture, refunds, chargebacks, exchanges, and places that customers give back.
//!
//! Changes a booking's `Money` (`seats/ledger.rs`) and its event's `Revenue` (`events/revenue.rs`). Every rule that
//! changes what was charged, refunded or charged back does so between `revenue_of` and `update_revenue`.
//!
//! The code handles these failures:
//! - A hold is sold at the desk while its customer pays online: the first command wins, and the other is refused. If a
//!   failed payment succeeds later, its intent was cleared, so it is refunded.
//! - The price of a hold changes after a failed payment: the intent is cleared too, so a late success is refunded.
//! - A booking is exchanged for places at other prices: a surplus is refunded. A shortfall is paid at the desk, or the
//!   exchange is refused.
//! - A refund exceeds what the provider charged: the rest is paid at the desk.

pub(crate) mod cancellation;
pub(crate) mod capture;
pub(crate) mod cash;
pub(crate) mod chargeback;
mod chargeback_shifts;
mod combined;
pub(crate) mod direct;
pub(crate) mod exchange;
pub(crate) mod fence;
mod if_held;
pub(crate) mod imports;
pub(crate) mod lost_refunds;
pub mod members;
pub(crate) mod moves;
pub(crate) mod organiser_refunds;
pub mod quotes;
pub(crate) mod receipts;
mod refund_reports;
pub(crate) mod refunds;
mod renewals;
pub(crate) mod returns;
mod seasons;
pub mod shares;

use rowlock_proto::ids::{BookingId, OrganisationId, RequestKey};
use rowlock_types::ledger::{RefundDetail, RefundKind};
use rowlock_types::shifts::Till;
use rowlock_types::terms::TaxLine;
use rowlock_types::{ChangeKind, MoneyChange, Refund, Tender};

use crate::directory::organisations::shifts::change_till;
use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::revenue::Revenue;
use crate::record_key::RecordKey;
use crate::seats::booking::Booking;
use crate::seats::ledger::Money;

/// Reference that marks a refund of zero as settled.
pub(crate) const NOTHING_TO_PAY: &str = "nothing to pay";

/// A refund to be recorded.
#[derive(Clone, Debug)]
pub(crate) struct NewRefund {
    pub key: RequestKey,
    pub reason: String,
    /// The price of what is given up.
    pub price: u64,
    /// Tax in the amount.
    pub taxes: Vec<TaxLine>,
    /// True if a refund of zero is settled as soon as it is recorded.
    pub settle_if_zero: bool,
    pub cause: Cause,
}

/// The division of the price of what a booking gives up.
struct RefundParts {
    /// The part that a bank has returned already.
    absorbed: u64,
    by_provider: u64,
    by_desk: u64,
}

impl RefundParts {
    fn of(booking: &Booking, price: u64, left_at_provider: u64) -> Self {
        let absorbed = price.min(booking.chargeback_to_offset());
        let by_provider = (price - absorbed).min(left_at_provider);
        Self { absorbed, by_provider, by_desk: price - absorbed - by_provider }
    }
}

/// A [`RefundDetail`] without its number.
#[derive(Clone, Debug)]
pub(crate) struct Cause {
    kind: RefundKind,
    places: Vec<u32>,
    counterpart: Option<BookingId>,
}

impl Cause {
    fn new(kind: RefundKind, places: &[u32]) -> Self {
        Self { kind, places: places.to_vec(), counterpart: None }
    }
}

impl Context<'_> {
    /// Returns the booking's contribution to its event's revenue.
    pub(crate) fn revenue_of(&self, seq: u32) -> Revenue {
        let booking = self.event.booking(seq);
        booking
            .map(|booking| Revenue::of(booking, self.event.total_of(booking)))
            .unwrap_or_default()
    }

    /// Updates the event's revenue after a change of the booking. `before` is the booking's previous contribution.
    pub(crate) fn update_revenue(&mut self, seq: u32, before: &Revenue) {
        let after = self.revenue_of(seq);
        self.event.revenue.remove(before);
        self.event.revenue.add(&after);
        if after.owed != before.owed {
            self.index_unfinished_money();
        }

        // The reconciler finds unpaid refunds only in events that are not archived.
        if self.event.revenue.owed > 0 && self.event.retention.is_archived() {
            self.leave_archive();
            self.event_changed();
        }
    }

    /// Records a refund, reduced by the amount that was already charged back. `left_at_provider` must be computed
    /// before the places are given up. A refund may be split in two, so this returns the number of the first part, and
    /// the total amount.
    pub(crate) fn record_refund_owed(
        &mut self,
        seq: u32,
        left_at_provider: u64,
        new_refund: NewRefund,
    ) -> (u32, u64) {
        let Some(booking) = self.event.booking(seq) else {
            return (0, 0);
        };
        let id = booking.id;
        let money = booking.money.as_deref();

        let RefundParts { absorbed, by_provider, by_desk } =
            RefundParts::of(booking, new_refund.price, left_at_provider);
        let amount = by_provider + by_desk;
        let direct = money.is_some_and(|money| money.direct);

        let first = booking.next_refund();
        let decided_ms = self.outbox.clock.now_ms;
        let NewRefund { key, reason, mut taxes, settle_if_zero, cause, .. } = new_refund;
        let mut refund = |amount: u64| {
            let settled = amount == 0 && (settle_if_zero || direct);
            let reference = if settled { NOTHING_TO_PAY } else { "" }.to_owned();
            // The first part takes all the taxes, so that a split refund counts them once.
            let reason = reason.clone();
            let taxes = std::mem::take(&mut taxes);
            Refund { key, amount, decided_ms, reason, reference, taxes }
        };

        // Each part is an amount, and true if the desk pays it. There are two only if the provider and the desk both
        // pay.
        let (first_part, second_part) = match (by_provider, by_desk) {
            (0, 0) => ((0, direct), None),
            (0, desk) => ((desk, true), None),
            (provider, 0) => ((provider, false), None),
            (provider, desk) => ((provider, false), Some((desk, true))),
        };
        let parts: Vec<(u64, bool)> = std::iter::once(first_part).chain(second_part).collect();
        let at_desk: Vec<(u32, u64)> = (first..)
            .zip(&parts)
            .filter(|(_, (_, desk))| *desk)
            .map(|(number, (amount, _))| (number, *amount))
            .collect();

        self.change_extras(seq, |extras| {
            extras.refunds.extend(parts.iter().map(|&(amount, _)| refund(amount)));
        });
        self.record_cause(seq, first, cause);
        if absorbed > 0 || !at_desk.is_empty() {
            self.change_money(seq, |money| {
                money.absorbed = money.absorbed.saturating_add(absorbed);
                money.desk_refunds.extend(at_desk.iter().map(|&(number, _)| number));
            });
        }

        for (refund, amount) in at_desk.into_iter().filter(|&(_, amount)| amount > 0) {
            let owed = MoneyChange::DeskRefundOwed { booking: id, refund, amount };
            self.outbox.note(ChangeKind::Money(owed));
        }
        (first, amount)
    }

    /// Records the cause of the booking's refunds from number `first` on.
    fn record_cause(&mut self, seq: u32, first: u32, cause: Cause) {
        if !self.outbox.rules().records_refund_causes() {
            return;
        }

        let Cause { kind, mut places, counterpart } = cause;
        let end = self.event.booking(seq).map_or(first, |booking| booking.next_refund());
        let detail =
            |refund| RefundDetail::new(refund, kind, std::mem::take(&mut places), counterpart);
        self.change_money(seq, |money| money.links.refunds.extend((first..end).map(detail)));
    }

    /// Adds money that was paid at the desk to the till of the clerk who took it, if that till is open.
    fn record_till_sale(&mut self, tender: Tender, amount: u64) {
        self.change_own_till(|till| till.add_sale(tender, amount));
    }

    /// Records a desk refund in the till of the clerk who paid it, if that till is open.
    fn record_till_refund(&mut self, tender: Tender, amount: u64) {
        self.change_own_till(|till| till.add_refund(tender, amount));
    }

    fn change_own_till(&mut self, change: impl FnOnce(&mut Till)) {
        let spec = &self.event.spec;
        let seller = spec.organisation.unwrap_or(OrganisationId(0));
        change_till(self.tills, self.outbox, (seller, spec.currency), change);
    }

    fn change_money(&mut self, seq: u32, change: impl FnOnce(&mut Money)) {
        let no = self.event.no();
        if let Some(booking) = self.event.booking_mut(seq) {
            change(booking.money_mut());
            self.outbox.touch(RecordKey::Money(no, self.block_of_booking(seq)));
        }
    }
}

/// Checks that every booking balances, and that the event's sums are those of its bookings.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let mut sums = Revenue::default();
    for booking in event.bookings().iter() {
        let total = event.total_of(booking);
        sums.add(&Revenue::of(booking, total));
        if !booking.is_balanced(total) {
            found.push(format!("booking {}: its payments and refunds do not balance", booking.id));
        }
        if booking.shares_given() > booking.charged_by_provider(total) {
            found.push(format!("booking {}: its shares exceed its charge", booking.id));
        }
        if !combined::is_consistent(booking, total) {
            found.push(format!(
                "booking {}: its state or price disagrees with its order",
                booking.id
            ));
        }
        if !refund_reports::is_consistent(event, booking) {
            found.push(format!("booking {}: its refunds and their reports disagree", booking.id));
        }
        if !exchange::is_consistent(booking) {
            found.push(format!("booking {}: its exchanges and its places disagree", booking.id));
        }
    }
    if sums != event.revenue {
        found.push(format!("{}: revenue {:?}, bookings say {sums:?}", event.id, event.revenue));
    }
}
