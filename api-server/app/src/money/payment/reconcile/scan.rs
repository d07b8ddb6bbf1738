//! Finds the payments and refunds that the feed has not shown to this server: those from before its lease, or from a gap.
//! Each shard lists its events with unfinished money. A round reads one page of that list, the bookings of a few events, and
//! the ages of their open payments.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use rowlock_client::Error;
use rowlock_client::money::UnfinishedMoney;
use rowlock_client::types::{
    BookingId, BookingState, Change, ChangeKind, EventId, MoneyChange, ShardId,
};
use rowlock_proto::ErrorCode;

use super::{Reconciler, STALE_AFTER};
use crate::app::App;
use crate::app::feed_ages::{FeedAges, WorkKind};
use crate::money::payment::refunds;

/// Limit of events whose bookings are read in one round.
const EVENTS_MAX: usize = 20;
const PAGE_BOOKINGS: u32 = 500;

const PAYMENTS: WorkKind = WorkKind { begun_by: payment_begun_by, wait_max: STALE_AFTER };

/// A booking, and the number of its open payment attempt.
type Attempt = (BookingId, u32);

impl Reconciler {
    /// Schedules a scan of an event for open payments, which may have started before this server began to follow the
    /// feed.
    pub fn schedule_event_scan(&self, event: EventId) {
        let mut open = self.lock_backlog();
        if !open.events.contains(&event) {
            open.events.push_back(event);
        }
    }

    /// Schedules a scan of a shard whose changes this server has missed: any of its events may owe money, or have open
    /// payments.
    pub(super) fn schedule_shard_scan(&self, shard: ShardId) {
        self.lock_backlog().shards.insert(shard, None);
    }

    pub(super) fn is_scanning(&self) -> bool {
        let open = self.lock_backlog();
        !open.shards.is_empty() || !open.events.is_empty()
    }

    pub(super) async fn continue_scans(&self, app: &App) {
        let shards = std::mem::take(&mut self.lock_backlog().shards);
        for (shard, after) in shards {
            let next = match self.scan_shard_page(app, shard, after).await {
                Ok(None) => {
                    self.lock_backlog().listed.insert(shard);
                    continue;
                }
                Ok(last) => last,
                Err(error) => {
                    tracing::debug!(shard = shard.0, %error, "scanning a shard for payments failed");
                    after
                }
            };
            // Continue after this page, unless a scan from the start was scheduled meanwhile.
            self.lock_backlog().shards.entry(shard).or_insert(next);
        }

        let mut found = Vec::new();
        for _ in 0..EVENTS_MAX {
            let Some(event) = self.lock_backlog().events.pop_front() else { break };
            // A restore may have lost the event since it was listed. Its scan must end too.
            if let Err(error) = self.scan_event(app, event, &mut found).await
                && error.code() != Some(ErrorCode::EventNotFound)
            {
                tracing::debug!(%event, %error, "scanning an event for open payments failed");
                self.schedule_event_scan(event);
                break;
            }
        }
        Box::pin(self.note_ages(app, found)).await;
    }

    async fn note_ages(&self, app: &App, found: Vec<Attempt>) {
        let mut by_shard: BTreeMap<ShardId, Vec<Attempt>> = BTreeMap::new();
        for (booking, number) in found {
            let shard = app.inventory.shard_of(booking.slot());
            by_shard.entry(shard).or_default().push((booking, number));
        }

        let reads = by_shard.iter().map(|(&shard, attempts)| async move {
            let bookings = Vec::from_iter(attempts.iter().map(|(booking, _)| *booking));
            let ages = FeedAges::read(app, shard, PAYMENTS, &bookings).await;
            for &(booking, number) in attempts {
                self.note_age(booking, number, ages.of(booking));
            }
        });
        join_all(Vec::from_iter(reads)).await;
    }

    /// Schedules the scans of one page of a shard's events with unfinished money. Returns the page's last event id if
    /// more pages follow.
    async fn scan_shard_page(
        &self,
        app: &App,
        shard: ShardId,
        after: Option<EventId>,
    ) -> Result<Option<EventId>, Error> {
        let page =
            app.inventory.events_with_unfinished_money(shard, UnfinishedMoney::Any, None, after);
        let page = page.await?.value;

        for event in &page.items {
            self.schedule_event_scan(event.id);
        }
        Ok(page.items.last().filter(|_| page.more).map(|last| last.id))
    }

    /// Schedules the checks of an event's bookings, and adds its open attempts to `found`.
    async fn scan_event(
        &self,
        app: &App,
        event: EventId,
        found: &mut Vec<Attempt>,
    ) -> Result<(), Error> {
        let mut after = 0;
        loop {
            let page = app.inventory.bookings(event, after, PAGE_BOOKINGS).await?.value;
            for booking in &page.items {
                match booking.state {
                    BookingState::Paying | BookingState::Capturing => {
                        self.note_attempt(booking.id, booking.attempt);
                        self.schedule_check_within(booking.id, STALE_AFTER);
                        self.lock_backlog().unchecked.insert(booking.id);
                        found.push((booking.id, booking.attempt));
                    }
                    BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue => {
                        if refunds::owes_refund(booking) {
                            self.mark_owing(booking.id);
                        }
                    }
                    BookingState::Held | BookingState::Released | BookingState::Expired => {}
                }
            }

            match page.items.last() {
                Some(last) if page.more => after = last.id.locator().seq(),
                Some(_) | None => return Ok(()),
            }
        }
    }
}

/// The capture counts as a beginning too, since it may follow minutes after the start, when the buyer has authenticated.
fn payment_begun_by(change: &Change) -> Option<BookingId> {
    if let ChangeKind::PaymentStarted { booking, .. }
    | ChangeKind::Money { booking, change: MoneyChange::PaymentCommitted { .. } } = change.kind
    {
        return Some(booking);
    }
    None
}
