//! Spreads a chargeback over the bookings that hold its money now: those that it paid, and those that it was moved to.

use rowlock_client::types::{BookingId, Chargeback, ChargebackOrder};
use rowlock_client::{Principal, Refusal};
use rowlock_proto::ErrorCode;

use super::{Command, Member, Purchase, PurchaseChange, Step};
use crate::movements::{self, Totals};
use crate::moves::{Link, moved_to};
use crate::owner::StoredOrder;

/// The core's limit of the chargebacks of one booking.
const CHARGEBACKS_MAX: usize = 8;

/// The part of a payment that chargebacks may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disputable {
    /// Only the money that no provider has paid back. Before version 5, the cluster records no more.
    Remainder,
    /// A provider's whole charge, since a bank can take that despite its refunds.
    WholeCharge,
}

impl Purchase {
    /// Returns the bookings that a chargeback of the named booking's payment may reach, in the order in which it does.
    pub fn holding_payment(&self) -> impl Iterator<Item = &StoredOrder> {
        self.holders().into_iter().map(|holder| holder.order)
    }

    /// True while chargebacks void the tickets, or have taken all money that was not paid back.
    pub fn is_charged_back(&self) -> bool {
        let holders = self.holders();
        let mut standing = self.bookings().flat_map(|order| movements::standing_chargebacks(order));

        standing.any(|chargeback| chargeback.order.void)
            || (holders.iter().any(|holder| holder.charged_back() > 0)
                && holders.iter().all(|holder| holder.kept() == 0))
    }

    /// Returns the one command of a chargeback, unless several bookings hold the payment. The cluster checks that command.
    pub fn charge_back_alone(
        &self,
        order: &ChargebackOrder,
        by: Principal,
    ) -> Option<PurchaseChange> {
        let holders = self.holders();
        let [only] = holders.as_slice() else { return None };

        let step = Step::new(only.order.id, by, Command::Chargeback(order.clone()));
        Some(PurchaseChange::under_one_key(vec![step]))
    }

    /// Refuses a chargeback unless its bookings can record all that is missing of it.
    pub fn check_chargeback(
        &self,
        order: &ChargebackOrder,
        disputable: Disputable,
    ) -> Result<(), Refusal> {
        let holders = self.holders();
        let refusal = |code, limit| {
            Err(Refusal { code, limit, seats: Vec::new(), detail: String::new(), at: None })
        };

        // A refunded date has no part of a smaller chargeback. Its room would let a known reference take another amount.
        let known = Vec::from_iter(holders.iter().filter_map(|it| it.part(&order.reference)));
        let disputable = if known.is_empty() { disputable } else { Disputable::Remainder };

        let recorded = self.recorded_of(&order.reference);
        let rest = order.amount.saturating_sub(recorded);
        let (_, limit) = rooms_for(&holders, &order.reference, disputable);

        let is_of_another = |part: &&Chargeback| {
            !has_terms_of(part, order) || (rest > 0 && (limit == 0 || part.reversed_ms.is_some()))
        };
        if recorded > order.amount || known.iter().any(is_of_another) {
            return refusal(ErrorCode::IdempotencyKeyReused, 0);
        }
        if rest > limit && holders.iter().any(Holder::is_full) {
            return refusal(ErrorCode::ChargebackLimitReached, CHARGEBACKS_MAX as u64);
        }
        if rest > limit {
            return refusal(ErrorCode::ChargebackTooMuch, recorded + limit);
        }
        Ok(())
    }

    /// Records the missing parts of a chargeback, as far as the bookings have room. Returns `None` if there are none.
    pub fn charge_back(
        &self,
        order: &ChargebackOrder,
        disputable: Disputable,
        by: Principal,
    ) -> Option<PurchaseChange> {
        let holders = self.holders();
        let mut known = holders.iter().filter_map(|holder| holder.part(&order.reference));
        if known.any(|part| part.reversed_ms.is_some() || !has_terms_of(part, order)) {
            return None;
        }

        let rest = order.amount.saturating_sub(self.recorded_of(&order.reference));
        let (rooms, limit) = rooms_for(&holders, &order.reference, disputable);

        let step = |(booking, amount)| {
            Step::new(booking, by, Command::Chargeback(ChargebackOrder { amount, ..order.clone() }))
        };
        let steps = Vec::from_iter(spread(rest.min(limit), &rooms).into_iter().map(step));
        (!steps.is_empty()).then(|| PurchaseChange::under_one_key(steps))
    }

    /// Returns the sum of the parts of a chargeback, whether or not it was reversed.
    pub fn recorded_of(&self, reference: &str) -> u64 {
        let holders = self.holders();
        holders.iter().filter_map(|it| it.part(reference)).map(|part| part.order.amount).sum()
    }

    pub fn reverse_chargeback(&self, reference: &str, by: Principal) -> PurchaseChange {
        let reached = self.holders().into_iter().filter(|holder| holder.part(reference).is_some());
        let mut bookings: Vec<_> = reached.map(|holder| holder.order.id).collect();
        if bookings.is_empty() {
            // The cluster words the refusal.
            bookings.push(self.named().id);
        }

        let step =
            |booking| Step::new(booking, by, Command::ReverseChargeback(reference.to_owned()));
        PurchaseChange::under_one_key(bookings.into_iter().map(step).collect())
    }

    /// Like [`Self::holding_payment`], for any booking of the purchase.
    pub(super) fn holding_payment_of(&self, id: BookingId) -> Vec<&StoredOrder> {
        let member = self.members.iter().find(|member| member.order.id == id);
        let reached = member.map(|member| self.reached_by_payment(member, is_credited));
        reached.into_iter().flatten().map(|member| &member.order).collect()
    }
}

const fn is_credited(link: &Link) -> bool {
    link.credited > 0
}

/// A booking that a chargeback may reach.
struct Holder<'a> {
    order: &'a StoredOrder,
    /// The amount that a move brought. It is unlimited where the booking's own payments may be the disputed ones.
    credited: u64,
}

impl Purchase {
    fn holders<'a>(&'a self) -> Vec<Holder<'a>> {
        let holder = |member: &'a Member| {
            let origin = member.origin.as_ref().filter(|_| member.order.id != self.named().id);
            let credited = origin.map_or(u64::MAX, |origin| origin.link.credited);
            Holder { order: &member.order, credited }
        };
        let named = &self.members[self.named];
        self.reached_by_payment(named, is_credited).into_iter().map(holder).collect()
    }
}

impl Holder<'_> {
    fn part(&self, reference: &str) -> Option<&Chargeback> {
        movements::chargebacks(self.order).find(|part| part.order.reference == reference)
    }

    fn is_full(&self) -> bool {
        movements::chargebacks(self.order).count() >= CHARGEBACKS_MAX
    }

    fn charged_back(&self) -> u64 {
        Totals::of(self.order).charged_back
    }

    /// Returns the money that was neither paid back, carried on nor charged back.
    fn kept(&self) -> u64 {
        self.not_paid_back().saturating_sub(self.charged_back())
    }

    /// Returns the part of the booking's chargebacks whose money another one keeps, since its refund deducted that part.
    fn kept_by_others(&self) -> u64 {
        let has_shifts = !self.order.ledger.chargeback_shifts.is_empty();
        if has_shifts { self.charged_back().saturating_sub(self.not_paid_back()) } else { 0 }
    }

    fn not_paid_back(&self) -> u64 {
        let paid: u64 = movements::payments(self.order).map(|payment| payment.amount).sum();
        let settled = movements::refunds(self.order).filter(|refund| !refund.is_owed());
        let gone = settled.map(|refund| refund.amount).sum();
        paid.saturating_sub(gone).min(self.credited)
    }

    /// Returns the booking's disputable share of the charge.
    fn share(&self, disputable: Disputable) -> u64 {
        let StoredOrder { booking, ledger, .. } = self.order;
        let paid_back = movements::refunds(booking)
            .filter(|_| disputable == Disputable::Remainder)
            .filter(|refund| !refund.is_owed() && !refund.is_at_desk())
            .filter(|refund| ledger.payout(refund.number).is_none())
            .map(|refund| refund.amount);
        let carried_on = moved_to(booking, ledger).into_iter().map(|link| link.carried.provider);
        booking.extras.charged.saturating_sub(paid_back.chain(carried_on).sum())
    }

    fn room(&self, disputable: Disputable) -> Room {
        let kept = self.kept();
        let left_of = |disputable| self.share(disputable).saturating_sub(self.charged_back());

        // A bank knows nothing of the money that the desk has paid out.
        let may_exceed_kept =
            disputable == Disputable::WholeCharge || !self.order.ledger.payouts.is_empty();
        let is_charged = self.order.extras.charged > 0;

        Room {
            booking: self.order.id,
            first: if is_charged { kept.min(left_of(Disputable::Remainder)) } else { kept },
            most: if may_exceed_kept { kept.max(left_of(disputable)) } else { kept },
        }
    }
}

/// The amounts of a chargeback that a booking can take.
struct Room {
    booking: BookingId,
    /// No booking takes more than this while another has taken less.
    first: u64,
    most: u64,
}

fn has_terms_of(part: &Chargeback, order: &ChargebackOrder) -> bool {
    (&part.order.reason, part.order.void) == (&order.reason, order.void)
}

/// Returns the rooms of the bookings that can still take a part of a chargeback, and the most that they may take together.
fn rooms_for(holders: &[Holder<'_>], reference: &str, disputable: Disputable) -> (Vec<Room>, u64) {
    let open = holders.iter().filter(|holder| {
        holder.order.state.was_sold() && !holder.is_full() && holder.part(reference).is_none()
    });
    let rooms: Vec<_> = open.map(|holder| holder.room(disputable)).collect();

    let kept: u64 = holders.iter().map(Holder::kept).sum();
    let kept = kept.saturating_sub(holders.iter().map(Holder::kept_by_others).sum());
    let shares: u64 = holders.iter().map(|holder| holder.share(disputable)).sum();
    let at_provider = shares.saturating_sub(holders.iter().map(Holder::charged_back).sum());

    let limit = kept.max(at_provider).min(rooms.iter().map(|room| room.most).sum());
    (rooms, limit)
}

/// Divides an amount in proportion, so that a partial chargeback reaches all tickets, as it does in a single booking.
/// Each part depends only on what is left, so a step that is interrupted and repeated arrives at the same parts.
fn spread(amount: u64, rooms: &[Room]) -> Vec<(BookingId, u64)> {
    let mut weights: u64 = rooms.iter().map(|room| room.first).sum();
    let mut within = amount.min(weights);
    let mut beyond = amount - within;

    let mut parts = Vec::new();
    for &Room { booking, first, most } in rooms {
        let part = u128::from(within) * u128::from(first) / u128::from(weights.max(1));
        let part = u64::try_from(part).unwrap_or(first);
        let extra = beyond.min(most - first);

        weights -= first;
        within -= part;
        beyond -= extra;
        parts.extend((part + extra > 0).then_some((booking, part + extra)));
    }
    parts
}
