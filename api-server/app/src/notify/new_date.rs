//! Notifies all ticket holders of an event that has moved to another date, a page of bookings at a time.
//!
//! The move is one change in the feed, so a bookmark records the last page. A server that takes over continues there.

use futures_util::FutureExt as _;
use rowlock_client::Error;
use rowlock_client::types::EventId;
use tokio::time::Instant;

use super::notice::Queued;
use super::trigger::{Reschedule, Trigger};
use super::{NOBODY, Notifier, PAGE_BOOKINGS, none_if_missing, unavailable};
use crate::access::booking_pages::read_orders;
use crate::delivery::email_queue::{Job, Outcome, Priority};

impl Notifier {
    /// Notifies all users who had tickets when the event was rescheduled.
    pub(super) async fn notify_rescheduled(
        &self,
        event: EventId,
        reschedule: Reschedule,
    ) -> Result<(), Error> {
        let mut next = match &self.bookmarks {
            Some(bookmarks) => bookmarks.next_page(reschedule.revision).await?,
            None => Some(0),
        };
        let (mut outcome, mut last_failed) = (Ok(()), false);

        while let Some(after) = next {
            let began = Instant::now();
            let mut sent;
            (next, sent) = self.notify_page((event, reschedule), after, PAGE_BOOKINGS).await?;
            if sent.is_err() && !last_failed {
                // An email that fails alone moves to the queue at its second attempt, so that the bookmark can pass it.
                (next, sent) = self.notify_page((event, reschedule), after, PAGE_BOOKINGS).await?;
            }

            if matches!(sent, Ok(Outcome::OverBudget))
                && let Some(after) = next.take()
            {
                let rest = Queued::NewDate { event, reschedule, after }.json();
                let job = Job::notice(&event.to_string(), Priority::Delayed, event, rest);
                let delayed = self.app.email_queue.delay(&self.app.inventory, job).await;
                delayed.map_err(|problem| unavailable(problem.code().as_str()))?;
            }

            // One page may fail because of a single recipient, for whom the next page must not wait.
            let is_outage = last_failed && sent.is_err();
            last_failed = sent.is_err();
            outcome = outcome.and(sent.map(drop));
            if is_outage {
                break;
            }

            if outcome.is_ok()
                && let Some(bookmarks) = &self.bookmarks
            {
                bookmarks.set_next_page(reschedule.revision, next).await;
            }
            self.pause_if_overloaded(began).await;
        }
        outcome
    }

    /// Notifies one page of a rescheduled event's bookings. Returns where the next page begins, and how this one went.
    pub(super) async fn notify_page(
        &self,
        (id, reschedule): (EventId, Reschedule),
        after: u32,
        limit: u32,
    ) -> Result<(Option<u32>, Result<Outcome, Error>), Error> {
        let event = none_if_missing(self.app.inventory.event(id).await)?;
        let Some(event) = event.filter(|it| it.spec.date_ms == reschedule.to_ms) else {
            return Ok((None, Ok(Outcome::Done)));
        };
        let (orders, next) = read_orders(&self.app, id, after, limit).await?;

        // A page takes seconds, in which codes can change. So each order is read again when its turn comes.
        let trigger = Trigger::Rescheduled(reschedule);
        let mut tasks = Vec::new();
        for order in orders {
            if !trigger.recipients(&order, &event).is_empty() {
                tasks.push(self.notify(order.id, trigger, NOBODY).boxed());
            }
        }

        let delayed = self.lock_sent_keys().delayed;
        let sent = self.run_until_stop(tasks).await;
        let outcome = match next {
            None => Outcome::Done,
            Some(_) if self.lock_sent_keys().delayed > delayed => Outcome::OverBudget,
            Some(_) => Outcome::Continued,
        };
        Ok((next, sent.map(|()| outcome)))
    }
}
