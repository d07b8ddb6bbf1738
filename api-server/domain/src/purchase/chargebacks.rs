//! Spreads a chargeback over the bookings that hold its money now: those that it paid, and those that it was moved to.

use rowlock_client::types::{BookingId, Chargeback, ChargebackOrder};
use rowlock_client::{Principal, Refusal};
use rowlock_proto::ErrorCode;

use super::{Command, Member, Purchase, PurchaseChange, Step};
use crate::movements::{self, Totals};
use crate::moves::{Link, moved_to};
use crate::owner::StoredOrder;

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

    /// Records those parts of a chargeback that are missing. It can also take money that the desk has paid out.
    pub fn charge_back(
        &self,
        order: &ChargebackOrder,
        by: Principal,
    ) -> Result<PurchaseChange, Refusal> {
        let parts = match self.holders().as_slice() {
            [only] => vec![(only.order.id, order.amount)],
            holders => missing_parts(holders, order)?,
        };

        let step = |(booking, amount)| {
            Step::new(booking, by, Command::Chargeback(ChargebackOrder { amount, ..order.clone() }))
        };
        Ok(PurchaseChange::under_one_key(parts.into_iter().map(step).collect()))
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

    /// Returns the booking's share of the charge, less what the provider has paid back.
    fn share(&self) -> u64 {
        let StoredOrder { booking, ledger, .. } = self.order;
        let paid_back = movements::refunds(booking)
            .filter(|refund| !refund.is_owed() && !refund.is_at_desk())
            .filter(|refund| ledger.payout(refund.number).is_none())
            .map(|refund| refund.amount);
        let carried_on = moved_to(booking, ledger).into_iter().map(|link| link.carried.provider);
        booking.extras.charged.saturating_sub(paid_back.chain(carried_on).sum())
    }

    fn room(&self) -> Room {
        let kept = self.kept();
        let at_provider = self.share().saturating_sub(self.charged_back());
        let has_payouts = !self.order.ledger.payouts.is_empty();

        Room {
            booking: self.order.id,
            first: if self.order.extras.charged > 0 { kept.min(at_provider) } else { kept },
            most: if has_payouts { kept.max(at_provider) } else { kept },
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

/// Returns the parts of the chargeback that are not recorded yet.
fn missing_parts(
    holders: &[Holder<'_>],
    order: &ChargebackOrder,
) -> Result<Vec<(BookingId, u64)>, Refusal> {
    let known: Vec<_> = holders.iter().filter_map(|holder| holder.part(&order.reference)).collect();
    let recorded: u64 = known.iter().map(|part| part.order.amount).sum();
    let rest = order.amount.saturating_sub(recorded);

    let open = holders.iter().filter(|holder| holder.part(&order.reference).is_none());
    let rooms: Vec<_> = open.map(|holder| holder.room()).collect();

    let kept: u64 = holders.iter().map(Holder::kept).sum();
    let kept = kept.saturating_sub(holders.iter().map(Holder::kept_by_others).sum());
    let shares: u64 = holders.iter().map(Holder::share).sum();
    let at_provider = shares.saturating_sub(holders.iter().map(Holder::charged_back).sum());
    let limit = kept.max(at_provider).min(rooms.iter().map(|room| room.most).sum());

    let refusal =
        |code, limit| Refusal { code, limit, seats: Vec::new(), detail: String::new(), at: None };
    let is_of_another = |part: &&Chargeback| {
        (&part.order.reason, part.order.void) != (&order.reason, order.void)
            || (rest > 0 && (limit == 0 || part.reversed_ms.is_some()))
    };
    if recorded > order.amount || known.iter().any(is_of_another) {
        return Err(refusal(ErrorCode::IdempotencyKeyReused, 0));
    }
    if rest > limit {
        return Err(refusal(ErrorCode::ChargebackTooMuch, recorded + limit));
    }
    Ok(spread(rest, &rooms))
}

/// Divides an amount in proportion, so that a partial chargeback reaches all tickets, as it does in a single booking.
/// Each part depends only on what is left, so an interrupted request and its repeat arrive at the same parts.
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
