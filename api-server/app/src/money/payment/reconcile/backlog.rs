//! The bookings that the reconciler has to check, and the time of each check. It is only in memory: a new holder of a
//! shard's lease rebuilds it by a scan.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use api_payments::saga::ResumeReason;
use rowlock_client::types::{
    Booking, BookingId, Change, ChangeDetail, ChangeKind, EventId, MoneyChange, ShardId,
};
use rowlock_client::{Answered, exchange};
use rowlock_facts::attributes::values::UnresolvedPayment;
use rowlock_proto::Slot;
use tokio::time::Instant;

use super::gauges::{Count, Gauges};
use super::refund_share::RefundShare;
use super::{RETRY_AFTER, ROUND_INTERVAL, Reconciler};
use crate::app::App;
use crate::app::payment_quota::is_start_of_charge;
use crate::money::payment::refunds::Unfinished;

/// Age at which an open payment counts as abandoned.
pub const STALE_AFTER: Duration = Duration::from_secs(30);
/// Limit of bookings that are settled in one round.
pub const SETTLED_MAX: usize = 250;
/// Longest time that a customer has to authenticate, measured by this server's clock from the first check of the
/// payment.
const AUTHENTICATE_TIME_MAX: Duration = Duration::from_secs(3_600);
/// Longest pause between two checks of a payment that waits for its customer. A webhook or the return page usually ends it
/// sooner.
const CUSTOMER_PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub struct Backlog {
    /// Open payments and owed refunds, and the time of the next check of each.
    pub payments: BTreeMap<BookingId, Instant>,
    attempts: BTreeMap<BookingId, OpenAttempt>,
    /// Bookings that owe a refund.
    owing: BTreeSet<BookingId>,
    /// Bookings whose refunds were all pending at the provider at the last check. They raise no alert, since an
    /// operator can do nothing about them, but such a refund may still fail.
    accepted: BTreeSet<BookingId>,
    /// Bookings that wait for another program, each with the time at which this server noticed it, in milliseconds since 1970.
    foreign: BTreeMap<BookingId, (Unfinished, u64)>,
    /// Bookings whose foreign attempt the cluster has put into the feed.
    reported: BTreeSet<BookingId>,
    pub(super) has_recorded_marks: bool,
    pub(super) refund_share: RefundShare,
    /// Events to scan, since they have bookings that this server has not seen in the feed.
    pub(super) events: VecDeque<EventId>,
    /// Shards whose events with unfinished money still have to be listed, each with the last one so far.
    pub(super) shards: BTreeMap<ShardId, Option<EventId>>,
    /// Shards whose events were all listed since this server began to reconcile them.
    pub(super) listed: BTreeSet<ShardId>,
    /// Open payments that a scan has found, until their next check.
    pub(super) unchecked: BTreeSet<BookingId>,
    pub(super) gauges: Gauges,
}

/// The latest payment attempt of a booking that this server knows.
#[derive(Debug)]
struct OpenAttempt {
    number: u32,
    /// The attempt is left to its own server until then.
    stale_at: Instant,
    /// The end of the customer's time to authenticate, from the first check on.
    deadline: Option<Instant>,
    /// The last pause, once a check has found the payment waiting for its customer.
    customer_pause: Option<Duration>,
}

impl OpenAttempt {
    fn new(number: u32) -> Self {
        let stale_at = Instant::now() + STALE_AFTER;
        Self { number, stale_at, deadline: None, customer_pause: None }
    }
}

/// The order in which bookings are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    /// The payment may hold seats that others could buy.
    MayBeAbandoned,
    AwaitsCustomer,
    Refund,
}

impl Backlog {
    fn remove(&mut self, booking: BookingId) {
        self.payments.remove(&booking);
        self.attempts.remove(&booking);
        self.foreign.remove(&booking);
        self.reported.remove(&booking);
        self.owing.remove(&booking);
        self.accepted.remove(&booking);
        self.unchecked.remove(&booking);
    }

    /// Counts the backlog by shard. A shard of which nothing is known yet is left out.
    pub(super) fn count_by_shard(&self, app: &App) -> BTreeMap<ShardId, Count> {
        let shard_of = |slot: Slot| app.inventory.shard_of(slot);
        let mut counts: BTreeMap<ShardId, Count> = BTreeMap::new();

        for &shard in &self.listed {
            counts.entry(shard).or_default().is_scanned = !self.shards.contains_key(&shard);
        }
        for event in &self.events {
            counts.entry(shard_of(event.slot())).or_default().is_scanned = false;
        }
        for booking in &self.unchecked {
            counts.entry(shard_of(booking.slot())).or_default().has_unchecked_attempts = true;
        }

        for booking in self.owing.difference(&self.accepted) {
            counts.entry(shard_of(booking.slot())).or_default().refunds_owed += 1;
        }
        for (&booking, &(what, noticed_ms)) in &self.foreign {
            if let Unfinished::ForeignAttempt(attempt) = what {
                let payment = UnresolvedPayment { booking, attempt, noticed_ms };
                counts.entry(shard_of(booking.slot())).or_default().unresolved.push(payment);
            }
        }
        counts
    }

    /// Returns the entry of this attempt, which replaces that of any other.
    fn attempt(&mut self, booking: BookingId, number: u32) -> &mut OpenAttempt {
        let known = self.attempts.entry(booking).or_insert_with(|| OpenAttempt::new(number));
        if known.number != number {
            *known = OpenAttempt::new(number);
        }
        known
    }

    /// True if the booking may be waiting for a refund, and is not being checked at the moment.
    fn waits_for_refund(&self, booking: BookingId) -> bool {
        self.foreign.contains_key(&booking)
            || (self.owing.contains(&booking) && self.payments.contains_key(&booking))
    }

    fn urgency(&self, booking: BookingId, now: Instant) -> Urgency {
        let has_time_left = |attempt: &OpenAttempt| {
            attempt.customer_pause.is_some() && attempt.deadline.is_some_and(|end| now < end)
        };
        if self.owing.contains(&booking) {
            Urgency::Refund
        } else if self.attempts.get(&booking).is_some_and(has_time_left) {
            Urgency::AwaitsCustomer
        } else {
            Urgency::MayBeAbandoned
        }
    }
}

impl Reconciler {
    #[deny(clippy::wildcard_enum_match_arm, reason = "a new kind of change must be decided here")]
    pub(super) fn observe(&self, change: &Change) {
        match &change.kind {
            // The new places of an exchange are paid for, but a refund of the old ones may still be owed.
            ChangeKind::SeatsSold { .. } if change.command == exchange::COMMAND => {}
            ChangeKind::PaymentStarted { booking, attempt, .. } => {
                // An attempt without a charge waits for another booking, and its customer may have paid already.
                let after = if is_start_of_charge(change) { STALE_AFTER } else { ROUND_INTERVAL };

                // A scan or a check may be ahead of the feed, and its next check must not be put off.
                if self.knows_attempt(*booking, *attempt) {
                    self.schedule_check_within(*booking, after);
                } else {
                    self.note_attempt(*booking, *attempt);
                    self.schedule_check(*booking, after);
                }
            }
            ChangeKind::Money { booking, change: MoneyChange::PaymentCommitted { .. } } => {
                self.schedule_check(*booking, STALE_AFTER);
            }
            ChangeKind::RefundOwed { booking, .. } | ChangeKind::PlacesRefunded { booking, .. } => {
                self.schedule_check(*booking, ROUND_INTERVAL);
                self.lock_backlog().owing.insert(*booking);
            }
            ChangeKind::Money { booking, .. }
                if matches!(change.detail(), Some(ChangeDetail::RefundFailed { .. })) =>
            {
                self.schedule_check(*booking, ROUND_INTERVAL);
                self.lock_backlog().owing.insert(*booking);
            }
            ChangeKind::PaymentFailed { booking, .. } | ChangeKind::SeatsSold { booking, .. } => {
                self.lock_backlog().remove(*booking);
            }
            // Another server or a clerk has settled it, and the next check may be an hour away.
            ChangeKind::RefundSettled { booking, .. }
                if self.lock_backlog().waits_for_refund(*booking) =>
            {
                self.schedule_check(*booking, ROUND_INTERVAL);
            }
            ChangeKind::EventChanged { .. }
            | ChangeKind::RefundSettled { .. }
            | ChangeKind::SeatsHeld { .. }
            | ChangeKind::SeatsReturned(_)
            | ChangeKind::HoldsExpired(_)
            | ChangeKind::IntentAttached { .. }
            | ChangeKind::VenuePut { .. }
            | ChangeKind::UserChanged { .. }
            | ChangeKind::Organisation(_)
            | ChangeKind::SeatMapSealed { .. }
            | ChangeKind::PlacesChanged { .. }
            | ChangeKind::HoldExtended { .. }
            | ChangeKind::SeatsBlocked { .. }
            | ChangeKind::SeatsUnblocked { .. }
            | ChangeKind::PlacesBlocked { .. }
            | ChangeKind::TicketTransferred { .. }
            | ChangeKind::TicketRedeemed { .. }
            | ChangeKind::TicketUnredeemed { .. }
            | ChangeKind::Queue { .. }
            | ChangeKind::Money { .. }
            | ChangeKind::Waitlist { .. }
            | ChangeKind::Terms { .. }
            | ChangeKind::TicketVoided { .. }
            | ChangeKind::ScanConflict { .. }
            | ChangeKind::Consumer { .. }
            | ChangeKind::Other => {}
            _ => {}
        }
    }

    pub fn schedule_check(&self, booking: BookingId, after: Duration) {
        self.lock_backlog().payments.insert(booking, Instant::now() + after);
    }

    /// Like `schedule_check`, but keeps a check that is already scheduled for an earlier time.
    pub(super) fn schedule_check_within(&self, booking: BookingId, after: Duration) {
        let at = Instant::now() + after;
        let mut open = self.lock_backlog();
        let due = open.payments.entry(booking).or_insert(at);
        *due = at.min(*due);
    }

    pub fn mark_owing(&self, booking: BookingId) {
        self.schedule_check_within(booking, ROUND_INTERVAL);
        self.lock_backlog().owing.insert(booking);
    }

    fn knows_attempt(&self, booking: BookingId, number: u32) -> bool {
        self.lock_backlog().attempts.get(&booking).is_some_and(|known| known.number == number)
    }

    pub(super) fn note_attempt(&self, booking: BookingId, number: u32) {
        self.lock_backlog().attempt(booking, number);
    }

    /// Shortens the wait for an attempt that began at least `age` ago, unless it has ended meanwhile.
    pub(super) fn note_age(&self, booking: BookingId, number: u32, age: Duration) {
        let time_left = STALE_AFTER.saturating_sub(age);
        match self.lock_backlog().attempts.get_mut(&booking) {
            Some(known) if known.number == number => {
                known.stale_at = known.stale_at.min(Instant::now() + time_left);
            }
            Some(_) | None => return,
        }
        self.schedule_check_within(booking, time_left);
    }

    /// Decides how far a check may go with an open payment. The replicated clock of an idle shard does not advance, so the
    /// customer's remaining time is measured with this server's clock.
    pub fn resume_reason(&self, found: &Answered<Booking>, now: Instant) -> ResumeReason {
        let mut open = self.lock_backlog();
        let attempt = open.attempt(found.value.id, found.value.attempt);
        if now < attempt.stale_at {
            return ResumeReason::Poll;
        }

        let left = found.value.payment_deadline_ms.saturating_sub(found.at.log_time_ms);
        let left = Duration::from_millis(left).min(AUTHENTICATE_TIME_MAX);
        let deadline = *attempt.deadline.get_or_insert(now + left);
        match left.is_zero() || deadline <= now {
            true => ResumeReason::Overdue,
            false => ResumeReason::Stale,
        }
    }

    /// Schedules the next check of a payment that waits for its customer. Each pause is twice as long as the last, but
    /// none passes the customer's deadline.
    pub(super) fn wait_for_customer(&self, booking: BookingId) {
        let pause = self.lock_backlog().attempts.get_mut(&booking).map_or(RETRY_AFTER, |attempt| {
            let doubled = attempt.customer_pause.map_or(RETRY_AFTER, |last| last * 2);
            let pause = *attempt.customer_pause.insert(doubled.min(CUSTOMER_PAUSE_MAX));

            let time_left =
                attempt.deadline.map(|end| end.saturating_duration_since(Instant::now()));
            time_left.map_or(pause, |time_left| pause.min(time_left))
        });
        self.schedule_check_within(booking, pause);
    }

    /// Records whether the last check found all of the booking's owed refunds pending at the provider.
    pub(super) fn set_accepted(&self, booking: BookingId, is_accepted: bool) {
        let mut open = self.lock_backlog();
        if is_accepted {
            open.accepted.insert(booking);
        } else {
            open.accepted.remove(&booking);
        }
    }

    /// Records that the last check found nothing left to do. A new payment or refund may have scheduled another check
    /// meanwhile, and is then kept.
    pub(super) fn mark_settled(&self, booking: BookingId) {
        let mut open = self.lock_backlog();
        open.foreign.remove(&booking);
        open.reported.remove(&booking);
        if !open.payments.contains_key(&booking) {
            open.remove(booking);
        }
    }

    /// Records that a booking waits for another program. Returns true if that has been reported to the cluster.
    pub(super) fn note_foreign(&self, booking: BookingId, what: Unfinished, now_ms: u64) -> bool {
        let mut open = self.lock_backlog();
        if open.foreign.get(&booking).is_none_or(|(known, _)| *known != what) {
            let waits_for = if what == Unfinished::ForeignRefund { "refund" } else { "payment" };
            tracing::info!(%booking, waits_for, "a booking waits for a provider that this server does not have");
            open.foreign.insert(booking, (what, now_ms));
            open.reported.remove(&booking);
        }
        open.reported.contains(&booking)
    }

    pub(super) fn mark_reported(&self, booking: BookingId) {
        self.lock_backlog().reported.insert(booking);
    }

    /// Returns the bookings whose check is due and that are not `busy`, in the order of `refund_share`. Among equals the
    /// longest overdue is first, so that bookings that can never be settled don't starve the others.
    pub fn due_bookings(
        &self,
        now: Instant,
        is_busy: impl Fn(BookingId) -> bool,
    ) -> Vec<BookingId> {
        let mut open = self.lock_backlog();
        let due = open.payments.iter().filter(|(booking, at)| **at <= now && !is_busy(**booking));
        let mut due =
            Vec::from_iter(due.map(|(&booking, &at)| (open.urgency(booking, now), at, booking)));
        due.sort_unstable();

        let payment_count = due.partition_point(|(urgency, ..)| *urgency != Urgency::Refund);
        let bookings = Vec::from_iter(due.into_iter().map(|(.., booking)| booking));
        let (payments, refunds) = bookings.split_at(payment_count);

        let Backlog { refund_share, foreign, .. } = &mut *open;
        let mut order =
            refund_share.arrange(payments, refunds, |booking| foreign.contains_key(&booking));
        order.truncate(SETTLED_MAX);
        order
    }

    /// Removes a booking's check if it is still due. While it waited for its turn, a new payment may have begun, which
    /// must not be ended as abandoned.
    pub fn take_if_due(&self, booking: BookingId, now: Instant) -> bool {
        let mut open = self.lock_backlog();
        let is_taken = open.payments.get(&booking).is_some_and(|at| *at <= now)
            && open.payments.remove(&booking).is_some();

        if is_taken {
            open.unchecked.remove(&booking);
        }

        // A foreign booking usually needs no quota, so it takes nobody's turn.
        if is_taken && !open.foreign.contains_key(&booking) {
            let is_refund = open.owing.contains(&booking);
            open.refund_share.note_check(is_refund);
        }
        is_taken
    }

    /// Drops the bookings and scans of the shards that this server does not reconcile.
    pub(super) fn forget_shards_of_others(&self, app: &App) {
        // The duties are read under the lock, so that the scan of a lease that begins now is scheduled afterwards.
        let mut open = self.lock_backlog();
        let is_own = |slot: Slot| app.reconciled_shards.contains(app.inventory.shard_of(slot));

        open.shards.retain(|shard, _| app.reconciled_shards.contains(*shard));
        open.listed.retain(|shard| app.reconciled_shards.contains(*shard));
        open.events.retain(|event| is_own(event.slot()));
        let of_others = open.payments.keys().copied().filter(|booking| !is_own(booking.slot()));
        for booking in Vec::from_iter(of_others) {
            open.remove(booking);
        }
    }
}
