//! Notification triggers: selects the changes that users are notified of, and checks that they still apply. This module
//! does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use api_domain::movements::{self, Refund, is_voided_by, lifted_at, standing_chargebacks};
use api_domain::moves::{RefundKind, moved_to, refund_kind};
use api_domain::owner::{Owner, StoredOrder};
use api_domain::purchase::is_part_key;
use api_domain::ticket::{Ticket, are_tickets_withheld, last_holder};
use rowlock_client::budgets::DAY_MS;
use rowlock_client::ledger::Ledger;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{
    Booking, BookingId, BookingState, Change, ChangeKind, Event, EventId, EventState, MoneyChange,
    RequestKey, UserId,
};
use rowlock_client::waitlist::WaitlistChange;
use rowlock_client::{CLUSTER, exchange, imports, moves, plan_changes, seasons};
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};

use super::people::Person;
use super::ticket_change::TicketChange;
use crate::seasons::holds::is_open_renewal;

/// The command that cancels an event, at once or at the end of its grace period.
const CANCEL_COMMAND: &str = "cancel-event";
/// A promised refund that is paid later than this gets an email of its own, since the buyer may be waiting for it.
const PROMPT_REFUND_MS_MAX: u64 = DAY_MS;

/// Reason for a notification. The queue of emails stores its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum Trigger {
    /// The booking was sold, so the user has tickets.
    Sold,
    /// The tickets are sent again, at somebody's request. `nonce` keeps mail programs from dropping it as a duplicate.
    Resent {
        nonce: u64,
        /// True if staff have returned all tickets to their buyer.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_recall: bool,
    },
    /// Places are held for the user: from the waitlist, or to renew a season ticket.
    Offered,
    /// A ticket was transferred to the user.
    Received { place: u32, version: u32 },
    /// Places were returned, because the event was cancelled or for another reason, and `amount` is owed.
    Refunded { refund: u32, amount: u64 },
    /// A refund that was owed is paid.
    PaidBack { refund: u32 },
    /// The payment arrived after the places were no longer available, and is refunded.
    TooLate,
    /// The event was moved to another date.
    Rescheduled(Reschedule),
    /// Tickets were exchanged, renewed, passed on, made void or taken back.
    Changed(TicketChange),
    /// A chargeback may have made the tickets void.
    Disputed {
        revision: u64,
        /// The hash of its reference, if it voids them only by completing the whole price.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        completing: Option<u64>,
    },
    /// A chargeback was reversed.
    Reinstated { revision: u64, at_ms: u64 },
}

/// Reason for an email about a renewal after its offer. The queue of emails stores its names. `nonce` tells two emails of
/// one kind apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum News {
    Reminder {
        nonce: u64,
    },
    /// Staff have changed the renewal's places, prices or deadline, or have cancelled one of its further dates.
    Changed {
        nonce: u64,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_lost_date: bool,
    },
    /// The season has other prices, which concerns the renewals that have none of their own.
    Repriced {
        nonce: u64,
        /// Has the `News::category_bit` of each category whose price has changed.
        categories: u64,
        /// The same for each of the season's concessions, by position.
        #[serde(default)]
        concessions: [u64; 8],
    },
    Lapsed {
        deadline_ms: u64,
    },
    /// The renewal has ended, since cancellations have left its season fewer than two dates.
    TooFewDates,
    /// Staff have ended the renewal. Only stored from cluster version 5 on.
    Withdrawn {
        with_season: bool,
    },
}

impl News {
    pub(crate) const fn of_change(nonce: u64) -> Self {
        Self::Changed { nonce, has_lost_date: false }
    }

    /// Categories from the 64th on share a bit.
    pub(crate) fn category_bit(category: u32) -> u64 {
        1 << category.min(u64::BITS - 1)
    }

    /// Returns a key that is unique to this email about a renewal, or to this mailing for a season.
    pub(super) fn dedup_key(self, subject: impl Display) -> String {
        let (kind, number) = match self {
            Self::Reminder { nonce } => ("reminder", nonce),
            Self::Changed { nonce, .. } => ("changed", nonce),
            Self::Repriced { nonce, .. } => ("repriced", nonce),
            Self::Lapsed { deadline_ms } => ("lapsed", deadline_ms),
            Self::TooFewDates => ("ended", 0),
            Self::Withdrawn { .. } => ("withdrawn", 0),
        };
        format!("offer-{kind}-{subject}-{number:016x}")
    }
}

/// Move of an event to another date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct Reschedule {
    /// Revision of the change. It distinguishes two reschedules between the same dates.
    pub revision: u64,
    /// Time of the change. Later buyers saw the new date, and are not notified.
    pub at_ms: u64,
    /// 0 if the recipient may not know the earlier date.
    pub from_ms: u64,
    pub to_ms: u64,
}

/// The revision, the author, the time and the request of a change.
#[derive(Clone, Copy, Debug)]
pub struct Cause {
    pub revision: u64,
    pub by: UserId,
    pub at_ms: u64,
    pub key: Option<RequestKey>,
}

/// The triggers in a batch of changes, without duplicates.
#[derive(Debug, Default)]
pub struct Batch {
    pub bookings: BTreeMap<(BookingId, Trigger), Cause>,
    /// Rescheduled events, whose ticket holders are all notified. Only the last date counts.
    pub reschedules: BTreeMap<EventId, Reschedule>,
    /// Events with a new plan, and the revision of the last change.
    pub(super) plans: BTreeMap<EventId, u64>,
    /// Cancelled events, which open renewals may have had, and the revision of that change.
    pub(super) cancellations: BTreeMap<EventId, u64>,
    /// Waitlist entries that were passed over, and the revision of that change.
    pub(super) passed_over: BTreeMap<PassedOver, u64>,
}

/// A waitlist entry that was skipped, since its user has reached the purchase limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PassedOver {
    pub event: EventId,
    pub entry: u32,
    pub user: UserId,
}

impl PassedOver {
    /// Returns a key that is unique to this entry.
    pub(super) fn dedup_key(self) -> String {
        format!("turn-{}-{}", self.event, self.entry)
    }
}

impl Batch {
    pub fn of<'a>(changes: impl IntoIterator<Item = &'a Change>) -> Self {
        let mut batch = Self::default();
        for change in changes {
            for (booking, it) in
                TicketChange::of(change).into_iter().chain(TicketChange::of_refund(change))
            {
                batch.add(change, booking, Trigger::Changed(it));
            }

            // Exchanges also sell, refund and transfer, but they have the notification above. The buyers of imported
            // orders have their tickets already.
            if [exchange::COMMAND, imports::COMMAND].contains(&change.command.as_str()) {
                continue;
            }

            if let ChangeKind::Terms { event, change: moved } = &change.kind
                && let TermsChange::DateMoved { from_ms, to_ms } = *moved
            {
                let (revision, at_ms) = (change.revision, change.time_ms);
                batch.reschedules.insert(*event, Reschedule { revision, at_ms, from_ms, to_ms });
            }
            if let ChangeKind::Waitlist { event, change: in_waitlist } = &change.kind
                && let WaitlistChange::PassedOver { user, entry } = *in_waitlist
            {
                let skipped = PassedOver { event: *event, entry, user };
                batch.passed_over.insert(skipped, change.revision);
            }
            // The change of a hall announces its parts itself.
            if let ChangeKind::EventChanged { event, .. } = change.kind
                && change.command == plan_changes::COMMAND
                && !change.key.is_some_and(is_part_key)
            {
                batch.plans.insert(event, change.revision);
            }
            if let ChangeKind::EventChanged { event, .. } = change.kind
                && change.command == CANCEL_COMMAND
            {
                batch.cancellations.insert(event, change.revision);
            }
            if !TicketChange::is_renewal(change)
                && let Some((booking, trigger)) = booking_trigger(change)
            {
                batch.add(change, booking, trigger);
            }
        }
        batch
    }

    fn add(&mut self, change: &Change, booking: BookingId, trigger: Trigger) {
        // A request that changes several dates sends each person one email for all (`purchases` and `holders`).
        let is_sent_by_request = matches!(
            trigger,
            Trigger::Refunded { .. }
                | Trigger::PaidBack { .. }
                | Trigger::Changed(
                    TicketChange::Renewed { .. }
                        | TicketChange::Exchanged { .. }
                        | TicketChange::ExchangedForHolder { .. }
                        | TicketChange::Refunded { .. }
                )
        );
        if !(is_sent_by_request && change.key.is_some_and(is_part_key)) {
            let (revision, at_ms, key) = (change.revision, change.time_ms, change.key);
            let cause = Cause { revision, by: author(change), at_ms, key };
            self.bookings.insert((booking, trigger), cause);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.bookings.is_empty()
            && self.reschedules.is_empty()
            && self.plans.is_empty()
            && self.cancellations.is_empty()
            && self.passed_over.is_empty()
    }
}

fn author(change: &Change) -> UserId {
    change.principal.unwrap_or(UserId(0))
}

fn booking_trigger(change: &Change) -> Option<(BookingId, Trigger)> {
    let (booking, trigger) = match &change.kind {
        // A sale of places in standing areas is reported as `PlacesChanged`, not as `SeatsSold`.
        ChangeKind::SeatsSold { booking, .. }
        | ChangeKind::PlacesChanged { booking, state: BookingState::Confirmed, .. } => {
            (booking, Trigger::Sold)
        }
        ChangeKind::Waitlist { change: WaitlistChange::Offered { booking, .. }, .. } => {
            (booking, Trigger::Offered)
        }
        ChangeKind::SeatsHeld { booking, .. }
            if change.command == seasons::HOLD_COMMAND
                || change.command == seasons::HOLD_WITH_COMMAND
                || change.command == seasons::HOLD_SUBSCRIPTION_COMMAND =>
        {
            (booking, Trigger::Offered)
        }
        ChangeKind::TicketTransferred { booking, place, version, .. } => {
            (booking, Trigger::Received { place: *place, version: *version })
        }
        ChangeKind::PlacesRefunded { booking, refund, amount, .. } => {
            (booking, Trigger::Refunded { refund: *refund, amount: *amount })
        }
        // The email of a move names what the desk has paid out in it.
        ChangeKind::RefundSettled { booking, refund, .. }
            if change.command != moves::OUT_COMMAND =>
        {
            (booking, Trigger::PaidBack { refund: *refund })
        }
        ChangeKind::RefundOwed { booking, .. } => (booking, Trigger::TooLate),
        ChangeKind::Money { booking, change: MoneyChange::ChargedBack(order) } => {
            let completing = (!order.void).then(|| hash64(order.reference.as_bytes()));
            (booking, Trigger::Disputed { revision: change.revision, completing })
        }
        ChangeKind::Money { booking, change: MoneyChange::ChargebackReversed { .. } } => {
            (booking, Trigger::Reinstated { revision: change.revision, at_ms: change.time_ms })
        }
        _ => return None,
    };
    Some((*booking, trigger))
}

impl Trigger {
    /// True if the email carries the recipient's tickets, because they are new, or the printed ones are out of date.
    pub(super) const fn delivers_tickets(self) -> bool {
        match self {
            Self::Sold
            | Self::Resent { .. }
            | Self::Received { .. }
            | Self::Rescheduled(_)
            | Self::Reinstated { .. } => true,
            Self::Changed(change) => change.place().is_none(),
            Self::Offered
            | Self::Refunded { .. }
            | Self::PaidBack { .. }
            | Self::TooLate
            | Self::Disputed { .. } => false,
        }
    }

    pub(super) const fn is_recall(self) -> bool {
        matches!(self, Self::Resent { is_recall: true, .. })
    }

    /// Adds the refund that an exchange has caused to its trigger. It is taken from the order, since a batch can end
    /// between the changes of one command.
    pub(super) fn with_refund_of_exchange(self, order: &StoredOrder, cause: Cause) -> Self {
        let Self::Changed(TicketChange::Exchanged { index, .. }) = self else { return self };
        let key = cause.key.unwrap_or(RequestKey(0));

        let decided = movements::decisions(order, &order.ledger).into_iter().find(|decision| {
            decision.kind == RefundKind::Exchange
                && decision.first.decided_ms == cause.at_ms
                && key_of(&order.ledger, &decision.first) == Some(key)
        });
        let refund = decided.map(|decision| (decision.first.number, decision.amount()));
        Self::Changed(TicketChange::Exchanged { index, refund })
    }

    /// Returns the refund that the trigger is about.
    pub(super) fn refund(self, booking: &Booking) -> Option<Refund<'_>> {
        let (Self::Refunded { refund, .. } | Self::PaidBack { refund }) = self else { return None };
        movements::refund(booking, refund)
    }

    pub(super) fn refund_kind(self, booking: &Booking, ledger: &Ledger) -> Option<RefundKind> {
        Some(refund_kind(booking, ledger, &self.refund(booking)?))
    }

    /// Returns the refund's parts as they are now: provider and desk may each pay one, and a chargeback may cut them.
    pub(super) fn refund_parts(self, booking: &Booking) -> Vec<Refund<'_>> {
        if let Self::Changed(TicketChange::Exchanged { refund: Some((refund, amount)), .. }) = self
        {
            return Self::Refunded { refund, amount }.refund_parts(booking);
        }

        let Some(first) = self.refund(booking) else { return Vec::new() };
        let mut parts = vec![first];
        if let Self::Refunded { amount, .. } = self {
            let later = movements::refunds(booking).filter(|it| it.number > first.number);
            for part in later.take_while(|it| it.was_decided_with(&first)) {
                if parts.iter().map(|it| it.amount).sum::<u64>() < amount {
                    parts.push(part);
                }
            }
        }
        parts
    }

    /// True for the refund with which an event's cancellation ends the order.
    pub(super) fn is_cancellation(self, booking: &Booking, ledger: &Ledger, event: &Event) -> bool {
        matches!(self, Self::Refunded { .. })
            && event.state == EventState::Cancelled
            && self.refund_kind(booking, ledger) == Some(RefundKind::Cancellation)
    }

    /// Returns the trigger about a refund's payment, if the provider has paid it before its first email is written.
    pub(super) fn once_paid(self, order: &StoredOrder) -> Self {
        let Self::Refunded { refund, .. } = self else { return self };
        let parts = self.refund_parts(order);
        let is_paid = parts.first().is_some_and(|first| first.amount > 0 && !first.is_at_desk())
            && parts.iter().all(|part| !part.is_owed());

        let is_requested = self.refund_kind(order, &order.ledger).is_some_and(is_requested);
        if is_paid && is_requested { Self::PaidBack { refund } } else { self }
    }

    /// True if an API server has promptly paid a refund that the email about its decision announces.
    pub(super) fn is_promised_payment(self, order: &StoredOrder, cause: Cause) -> bool {
        let paid = self.refund(order).filter(|_| matches!(self, Self::PaidBack { .. }));
        let Some(refund) = paid else { return false };

        let ledger = &order.ledger;
        let is_promised = match refund_kind(order, ledger, &refund) {
            RefundKind::Cancellation | RefundKind::Move | RefundKind::LatePayment => true,
            // The money of a move that a restore has undone is refunded under this kind too.
            RefundKind::MoveSurplus => {
                let new = refund.counterpart(ledger);
                moved_to(order, ledger).iter().any(|link| Some(link.order) == new)
            }
            // The email with the new seats names the refund, unless it is about several dates.
            RefundKind::Exchange => !key_of(ledger, &refund).is_some_and(is_part_key),
            kind => is_requested(kind),
        };
        let is_prompt = cause.at_ms.saturating_sub(refund.decided_ms) <= PROMPT_REFUND_MS_MAX;
        is_promised && is_prompt && cause.by == CLUSTER && !refund.is_at_desk()
    }

    /// Returns the same trigger for all places of one person that a refund takes, so that they share an email.
    pub(super) fn for_person(self, order: &StoredOrder, person: &Person) -> Self {
        let Self::Changed(change @ TicketChange::Refunded { .. }) = self else { return self };
        let mut places = change.places(&order.ledger).into_iter();
        let first = places.find(|&place| person.is(last_holder(order, place)));
        first.map_or(self, |place| Self::Changed(TicketChange::Refunded { place }))
    }

    fn still_applies(self, order: &StoredOrder, event: &Event) -> bool {
        let ledger = &order.ledger;
        let is_sold =
            event.state != EventState::Cancelled && order.state == BookingState::Confirmed;
        match self {
            // Tickets that wait for a review are sent once they are approved.
            Self::Sold => is_sold && !are_tickets_withheld(order),
            Self::Changed(change) if change.needs_no_notice(order, Owner::of(order)) => false,
            Self::Changed(TicketChange::Refunded { .. }) => true,
            Self::Resent { .. } | Self::Offered if is_open_renewal(order) => true,
            Self::Resent { .. } | Self::Changed(_) | Self::Received { .. } => is_sold,
            Self::Offered => order.state == BookingState::Held && ledger.season.is_none(),
            Self::Refunded { .. } if self.once_paid(order) != self => true,
            Self::Refunded { .. } => {
                let parts = self.refund_parts(order);
                // Any other refund that is paid by now gets only the email that says so.
                let is_owed = parts.iter().any(|it| it.is_owed() && it.amount > 0);
                match self.refund_kind(order, ledger) {
                    Some(RefundKind::Cancellation | RefundKind::Move) => true,
                    Some(RefundKind::Amount) => is_owed,
                    // A lower chargeback may follow the reversal at once, so the provider's part is announced when it is paid.
                    Some(RefundKind::ChargebackWon) => {
                        parts.iter().any(|it| it.is_owed() && it.amount > 0 && it.is_at_desk())
                    }
                    _ => is_owed || parts.iter().all(|it| it.amount == 0),
                }
            }
            Self::PaidBack { .. } => self
                .refund(order)
                .is_some_and(|it| it.amount > 0 && !it.is_owed() && !is_set_against(&it, ledger)),
            Self::TooLate => order.state == BookingState::RefundDue,
            Self::Rescheduled(Reschedule { at_ms, to_ms, .. }) => {
                is_sold && order.confirmed_ms <= at_ms && event.spec.date_ms == to_ms
            }
            Self::Disputed { completing: None, .. } => {
                is_sold && standing_chargebacks(order).any(|it| it.order.void)
            }
            Self::Disputed { completing: Some(hash), .. } => {
                is_sold && has_completed_price(order, hash)
            }
            Self::Reinstated { at_ms, .. } => {
                is_sold && !are_tickets_withheld(order) && lifted_at(order, at_ms).is_some()
            }
        }
    }

    /// Returns the users to notify, which are none if the trigger no longer applies.
    pub(super) fn recipients(self, order: &StoredOrder, event: &Event) -> BTreeSet<UserId> {
        if !self.still_applies(order, event) {
            return BTreeSet::new();
        }
        let valid = Ticket::as_stored(order).filter(|it| !it.is_void());
        let everybody = Ticket::as_stored(order).map(|it| it.holder()).chain([order.user]);
        match self {
            Self::Received { place, version } => {
                let sent =
                    valid.filter(|it| (it.place.number, it.place.version()) == (place, version));
                sent.map(|it| it.holder()).collect()
            }
            Self::Changed(change) => [change.recipient(order)].into(),
            Self::Rescheduled(_) => valid.flat_map(|it| [it.holder(), order.user]).collect(),
            Self::Reinstated { .. } => valid.map(|it| it.holder()).collect(),
            Self::Disputed { .. } => everybody.collect(),
            Self::Refunded { .. } if self.is_cancellation(order, &order.ledger, event) => {
                everybody.collect()
            }
            Self::Sold
            | Self::Resent { .. }
            | Self::Offered
            | Self::Refunded { .. }
            | Self::PaidBack { .. }
            | Self::TooLate => [order.user].into(),
        }
    }

    /// Returns a key that is unique to this notification, and the same if its change is delivered again.
    pub(super) fn dedup_key(self, booking: &Booking, recipient: UserId) -> String {
        let id = booking.id;
        let name = match self {
            Self::Sold => format!("tickets-{id}"),
            Self::Resent { nonce, .. } => format!("tickets-{id}-{nonce:016x}"),
            Self::Offered => format!("offer-{id}"),
            Self::Received { place, version } => format!("ticket-{id}-{place}-{version}"),
            Self::Refunded { refund, .. } => format!("refund-{id}-{refund}"),
            Self::PaidBack { refund } => format!("paid-back-{id}-{refund}"),
            Self::Changed(change) => change.dedup_key(booking),
            Self::Disputed { revision, .. } => format!("disputed-{id}-{revision}"),
            Self::Reinstated { revision, .. } => format!("reinstated-{id}-{revision}"),
            Self::TooLate => format!("too-late-{id}"),
            Self::Rescheduled(Reschedule { revision, .. }) => format!("moved-{id}-{revision}"),
        };
        if recipient == booking.user { name } else { format!("{name}-{recipient}") }
    }
}

/// True if the tickets are void with the standing chargeback whose reference has this hash, and not with those before it.
/// So several chargebacks that add up to the price cause one email.
fn has_completed_price(order: &Booking, hash: u64) -> bool {
    let position =
        standing_chargebacks(order).position(|it| hash64(it.order.reference.as_bytes()) == hash);
    let voids = |count: usize| is_voided_by(order, standing_chargebacks(order).take(count));
    position.is_some_and(|earlier| !voids(earlier) && voids(earlier + 1))
}

/// Returns the key of the command that has decided a refund.
fn key_of(ledger: &Ledger, refund: &Refund<'_>) -> Option<RequestKey> {
    ledger.refund_keys.get(refund.number as usize).copied()
}

/// True for the refunds that staff or a buyer ask for.
const fn is_requested(kind: RefundKind) -> bool {
    matches!(
        kind,
        RefundKind::Places
            | RefundKind::Amount
            | RefundKind::Return
            | RefundKind::Exchange
            | RefundKind::Rejection
    )
}

/// True if the refund paid for the new order of a move.
pub(super) fn is_set_against(refund: &Refund<'_>, ledger: &Ledger) -> bool {
    refund.is_carried(ledger)
        || (refund.kind(ledger) == RefundKind::Move && refund.credited_order().is_some())
}
