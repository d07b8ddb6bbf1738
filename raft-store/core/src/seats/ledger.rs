//! Money of a booking besides its one payment through the fence.
//!
//! Most bookings have none of it. Invariants, of a booking that was paid:
//! - Money is conserved: the amount charged equals the price of the places owned, plus refunds, return fees, and
//!   chargebacks for places that were given up.
//! - A provider is never asked to pay back more than it charged; the rest is paid at the desk.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::imports::IMPORTED;
use rowlock_types::ledger::{Payout, RefundDetail};
use rowlock_types::money::combined::CombinedOrder;
use rowlock_types::money::seasons::SeasonDate;
use rowlock_types::money::{Chargeback, ChargebackShift, Paper, Receipt, RefundReport};
use rowlock_types::moves::{Funds, Move, MoveState};
use rowlock_types::{Refund, Refusal, Tender};

use super::booking::{Booking, Place};

/// A completed exchange, stored to recognise retries of its request (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Exchanged {
    pub key: RequestKey,
    pub fingerprint: u64,
    /// Number of the refund that it led to.
    pub refund: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Money {
    /// Receipts in the order of payment. If the booking was sold directly, the first is the sale.
    pub receipts: Vec<Receipt>,
    /// True if the booking was sold without a payment provider.
    pub direct: bool,
    /// Amount that the provider charged; known once an exchange changed the price.
    pub charged: Option<u64>,
    /// Numbers of the refunds that are paid at the desk; in order.
    pub desk_refunds: Vec<u32>,
    pub chargebacks: Vec<Chargeback>,
    /// Part of the deductible chargebacks that was set off against places that the booking gave up.
    pub absorbed: u64,
    /// Fees that the seller kept, under the refund policy, when the customer returned places.
    pub return_fees: u64,
    /// Places that came by an exchange, with their prices; numbered after the granted ones. Both together are at most
    /// `PLACES_EVER_MAX`.
    pub added: Vec<(Place, u64)>,
    /// Completed exchanges, at most `EXCHANGES_MAX`.
    pub exchanges: Vec<Exchanged>,
    /// Issued receipts and records of sent messages, at most `DOCUMENTS_MAX` of each. Their positions are distinct.
    pub documents: Vec<Paper>,
    /// Cash rounding and refunds of an amount. Only cluster version 2 sets them.
    pub adjustments: Adjustments,
    /// Only cluster version 3 sets them.
    pub links: Links,
    /// Parts of chargebacks that were given to other bookings or taken from them, from cluster version 4 on. One for each
    /// chargeback, other booking and direction; at most `SHIFTS_MAX`.
    pub chargeback_shifts: Vec<ChargebackShift>,
    /// Attempts to pay refunds, oldest first, from cluster version 4 on. A refund has at most `FAILURES_MAX` failed ones,
    /// and one that is pending while it is owed.
    pub refund_reports: Vec<RefundReport>,
    /// True if the text of the direct sale reads like that of a move, although it is none. Only cluster version 5 sets it.
    pub is_no_move: bool,
}

/// What ties a booking's money to its places and to other bookings.
// The order of the fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Default, bincode::Encode, bincode::Decode)]
pub struct Links {
    /// At most one for each refund, in order.
    pub refunds: Vec<RefundDetail>,
    /// The move onto the booking, if any, and then those away from it; at most `MOVES_MAX`.
    pub moves: Vec<Move>,
    /// If present, `Money::charged` is a share of the charge that was made for this other booking.
    pub charged_for: Option<BookingId>,
    /// The clerk who held the booking, if it was given to a customer since.
    pub held_by: Option<UserId>,
    /// Present while the booking is being paid together with others, and once it was.
    pub combined: Option<Box<CombinedOrder>>,
    /// Present if the booking is a date of a season ticket.
    pub season: Option<Box<SeasonDate>>,
}

/// Changes to the price of a sold booking that don't come from its places, and the tenders of its refunds.
// The order of the fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Default, bincode::Encode, bincode::Decode)]
pub struct Adjustments {
    /// Step to which the sale was rounded for cash, or 0. The price stays rounded to it when places come and go, so
    /// coins can pay every refund.
    pub cash_step: u64,
    /// Sum by which the cash payments for exchanges were rounded.
    pub rounding: i64,
    /// Sum that refunds of an amount took off the price, here or before a move onto this booking.
    pub reduction: u64,
    /// Numbers of the refunds of an amount, in order; at most `AMOUNT_REFUNDS_MAX`, and one more if one was split.
    pub amount_refunds: Vec<u32>,
    /// Refunds that were paid with a named tender; at most one for each refund.
    pub payouts: Vec<Payout>,
}

impl Money {
    /// Returns true if nothing happened except that receipts were issued and refunds described.
    pub(crate) fn has_only_documents(&self) -> bool {
        let links = Links { refunds: self.links.refunds.clone(), ..Links::default() };
        let (documents, refund_reports) = (self.documents.clone(), self.refund_reports.clone());
        *self == Self { documents, links, refund_reports, ..Self::default() }
    }

    /// Returns the receipt of the sale, if the booking was sold without a provider.
    pub fn sale(&self) -> Option<&Receipt> {
        self.receipts.first().filter(|_| self.direct)
    }

    /// Returns the sum of the chargebacks that were not reversed.
    pub fn standing_chargebacks(&self) -> u64 {
        let standing = self.chargebacks.iter().filter(|it| it.reversed_ms.is_none());
        sum(standing.map(|it| it.amount))
    }
}

fn sum(amounts: impl Iterator<Item = u64>) -> u64 {
    amounts.fold(0, u64::saturating_add)
}

impl Booking {
    /// Returns true if the payment arrived after the seats were gone, and is not refunded yet. Once made, that refund
    /// is recorded as the booking's only one.
    pub(crate) fn owes_late_refund(&self) -> bool {
        let refunded = self.extras.as_ref().is_some_and(|extras| !extras.refunds.is_empty());
        self.state == BookingState::RefundDue && !refunded
    }

    pub fn money_mut(&mut self) -> &mut Money {
        self.money.get_or_insert_default()
    }

    pub(crate) fn links(&self) -> Option<&Links> {
        self.money.as_deref().map(|money| &money.links)
    }

    /// Returns the clerk who held the booking, if it was given to a customer since.
    pub(crate) fn held_by(&self) -> Option<UserId> {
        self.links()?.held_by
    }

    /// Returns the request that made the booking (P4).
    pub(crate) fn hold_request(&self) -> (UserId, RequestKey) {
        (self.held_by().unwrap_or(self.user), self.key)
    }

    pub(crate) fn moves(&self) -> &[Move] {
        self.links().map_or(&[], |links| &links.moves)
    }

    pub(crate) fn incoming_move(&self) -> Option<&Move> {
        self.moves().first().filter(|it| it.plan.new == self.id)
    }

    /// Returns true if the booking's payment attempt is a move that is not settled.
    pub(crate) fn awaits_move(&self) -> bool {
        self.incoming_move().is_some_and(|it| it.state == MoveState::Pending)
    }

    pub(crate) fn combined(&self) -> Option<&CombinedOrder> {
        self.links()?.combined.as_deref()
    }

    pub(crate) fn season(&self) -> Option<&SeasonDate> {
        self.links()?.season.as_deref()
    }

    /// Refuses a date of a season ticket. Otherwise one date, or other places, could be had at the season's price.
    pub(crate) fn check_no_season(&self) -> Result<(), Refusal> {
        self.season().map_or(Ok(()), |_| Err(Refusal::of(ErrorCode::SeasonIndivisible)))
    }

    /// Returns the order for several dates that the booking's running payment attempt belongs to.
    pub(crate) fn open_order(&self) -> Option<&CombinedOrder> {
        self.combined().filter(|it| it.payment.is_none())
    }

    /// Returns the money that each move took to another booking.
    pub(crate) fn carried_away(&self) -> impl Iterator<Item = &Funds> {
        self.moves().iter().filter(|it| it.plan.old == self.id).map(|it| &it.funds)
    }

    /// Returns the part of the provider's charge that other bookings have now.
    pub(crate) fn shares_given(&self) -> u64 {
        sum(self.carried_away().map(|funds| funds.provider))
    }

    pub(crate) fn next_refund(&self) -> u32 {
        u32::try_from(self.refunds().len()).unwrap_or(u32::MAX)
    }

    /// Returns what a bank can still take of a charge for which the desk has paid refunds, and 0 for any other. The
    /// bank knows only of refunds that the provider paid.
    pub(crate) fn disputable_despite_payouts(&self, total: u64) -> u64 {
        let money = self.money.as_deref().filter(|it| !it.adjustments.payouts.is_empty());
        let Some(money) = money else { return 0 };
        let paid = (0_u32..).zip(self.refunds()).filter(|(number, refund)| {
            !refund.reference.is_empty()
                && !money.desk_refunds.contains(number)
                && money.adjustments.payouts.iter().all(|it| it.refund != *number)
        });
        let gone = paid
            .map(|(_, it)| it.amount)
            .chain([self.shares_given(), money.standing_chargebacks()]);
        self.charged_by_provider(total).saturating_sub(sum(gone))
    }

    pub(crate) fn adjustments(&self) -> Option<&Adjustments> {
        self.money.as_deref().map(|money| &money.adjustments)
    }

    /// Returns the receipt of the sale, if the booking was sold without a provider.
    pub fn direct_sale(&self) -> Option<&Receipt> {
        self.money.as_ref()?.sale()
    }

    /// Returns true if the booking was sold in another system.
    pub fn is_imported(&self) -> bool {
        self.user == IMPORTED && self.direct_sale().is_some()
    }

    pub fn is_complimentary(&self) -> bool {
        self.direct_sale().is_some_and(|sale| sale.tender == Tender::Complimentary)
    }

    pub(crate) fn refunds(&self) -> &[Refund] {
        self.extras.as_ref().map_or(&[][..], |extras| &extras.refunds)
    }

    pub(crate) fn refund_reports(&self) -> &[RefundReport] {
        self.money.as_deref().map_or(&[], |money| &money.refund_reports)
    }

    /// Returns the amount that a provider charged for the booking. `total` is the price of its remaining places.
    pub fn charged_by_provider(&self, total: u64) -> u64 {
        let money = self.money.as_deref();
        if !self.was_charged() || money.is_some_and(|money| money.direct) {
            return 0;
        }
        if let Some(charged) = money.and_then(|money| money.charged) {
            return charged;
        }
        match self.extras.as_deref().filter(|extras| !extras.refunds.is_empty()) {
            Some(extras) => extras.charged,
            None => total,
        }
    }

    /// Returns a provider's charge less its refunds, paid or owed, the shares of other bookings, and chargebacks.
    pub fn left_at_provider(&self, total: u64) -> u64 {
        let desk = self.money.as_deref().map_or(&[][..], |money| &money.desk_refunds);
        let by_provider =
            (0_u32..).zip(self.refunds()).filter(|(number, _)| !desk.contains(number));
        let gone = sum(by_provider.map(|(_, refund)| refund.amount).chain([self.shares_given()]));
        let charged_back = self.deductible_chargebacks();
        self.charged_by_provider(total).saturating_sub(gone).saturating_sub(charged_back)
    }

    /// Returns the charged-back amount that is not yet set off against anything.
    pub(crate) fn chargeback_to_offset(&self) -> u64 {
        let absorbed = self.money.as_ref().map_or(0, |money| money.absorbed);
        self.deductible_chargebacks().saturating_sub(absorbed)
    }

    pub(crate) fn chargeback_shifts(&self) -> &[ChargebackShift] {
        self.money.as_deref().map_or(&[], |money| &money.chargeback_shifts)
    }

    /// Returns the charged-back amount that reduces this booking's refunds: its own, plus what it has taken from other
    /// bookings, less what it has given to them.
    pub(crate) fn deductible_chargebacks(&self) -> u64 {
        self.deductible_of(|_| true)
    }

    /// Like `deductible_chargebacks`, for those whose reference `counts`.
    pub(crate) fn deductible_of(&self, counts: impl Fn(&str) -> bool) -> u64 {
        let own = self.money.iter().flat_map(|money| &money.chargebacks);
        let own = own.filter(|part| part.reversed_ms.is_none() && counts(&part.reference));

        let shifted = |is_taken: bool| {
            let shifts = self.chargeback_shifts().iter().filter(|shift| {
                !shift.is_reversed && counts(&shift.reference) && (shift.to == self.id) == is_taken
            });
            sum(shifts.map(|shift| shift.amount))
        };
        sum(own.map(|part| part.amount))
            .saturating_add(shifted(true))
            .saturating_sub(shifted(false))
    }

    /// Returns true if a chargeback has voided the booking's tickets and has not been reversed.
    pub fn is_voided_by_chargeback(&self) -> bool {
        let all = self.money.iter().flat_map(|money| &money.chargebacks);
        all.into_iter().any(|it| it.void && it.reversed_ms.is_none())
    }

    /// Returns true if the booking was ever paid for, even if it was refunded since.
    pub(crate) const fn was_charged(&self) -> bool {
        match self.state {
            BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue => true,
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Released
            | BookingState::Expired => false,
        }
    }

    /// Returns the price of the places that the booking has bought and still owns.
    pub(crate) const fn price_of_owned_places(&self, total: u64) -> u64 {
        match self.state {
            BookingState::Confirmed => total,
            BookingState::Held
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => 0,
        }
    }
}
