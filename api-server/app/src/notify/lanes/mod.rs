//! Follows a shard's feed in three lanes, so that a ticket never waits behind a mass mailing, and a waitlist offer behind
//! neither (decision 0105).
//!
//! ```text
//!   feed       ...|== the consumer's batch ==|-------- later changes -------->
//!   personal      |  at once                 | reads ahead while another lane sends
//!   automatic     |  at once                 | reads ahead while another lane sends
//!   mass          |  after `personal`        |
//! ```
//!
//! All lanes run under the lease of one consumer. Its position means that every notification up to it is sent, which
//! `rowctl backup seal` and the alerts rely on. A quick batch of tickets needs no reading ahead.
//!
//! The code handles these failures:
//! - The server stops: the lanes begin no further booking, send or queue the emails of the open ones, and record how far
//!   they have got. Only then is the lease given back.
//! - The server dies, or loses its lease: each lane's bookmark tells the next server what to skip.
//! - The preferred server waits for the lease: it gets it once the consumer has caught up with all lanes, so that it
//!   repeats nothing even if a bookmark could not be written.
//! - A mailing fails again and again: it is retried in its lane, and the faster ones go on.
//! - Tickets and offers keep coming, so that one of their lanes is always sending: the automatic lane stops reading
//!   ahead after a while (`Round::is_overdue`), and the consumer gets to its next batch.
//! - Two lanes write to one buyer: each email is written from the booking as it is then, under the booking's lock. So the
//!   later email is never the older one, and no tickets follow a cancellation.
//! - The cluster is restored: the lanes go on in the changes that the backup has kept, and read ahead into the new ones.
//! - The feed is compacted: the consumer skips to the oldest change, and the lanes go on from there.

mod class;
mod lane;
mod round;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join};
use rowlock_client::Error;
use rowlock_client::consume::Handle;
use rowlock_client::types::{Change, ShardId};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use self::class::Class;
use self::lane::Lane;
use self::round::Round;
use super::bookmarks::Bookmarks;
use super::{Notifier, Transport, stopping};
use crate::app::App;

/// Limit of changes per batch. At most this many changes are handled twice in each lane after a server dies. A purchase
/// is four or five, and a batch must have several windows of emails, since each ends with the wait for its slowest.
const STEP_MAX: usize = 1_024;
/// Offers wait this long for a batch of tickets. Reading ahead opens a second feed, which most batches are too short for.
const READ_AHEAD_DELAY: Duration = Duration::from_secs(1);
/// Time that open notifications get after a stop. Running requests get as long, so stop timeouts allow for it.
pub const FINISH_TIME_MAX: Duration = Duration::from_secs(20);

/// Sends the notifications of one shard by one transport. Clones share the keys of what was sent.
#[derive(Clone, Debug)]
pub struct Lanes {
    notifier: Notifier,
    shard: ShardId,
    bookmarks: Bookmarks,
    /// False until the bookmarks are read under the current lease.
    has_resumed: bool,
    /// Locked while a batch is being sent or recorded.
    busy: Arc<Mutex<()>>,
    personal: Lane,
    automatic: Lane,
    mass: Lane,
}

impl Lanes {
    pub fn new(app: App, transport: Transport, shard: ShardId, stop: CancellationToken) -> Self {
        let bookmarks = Bookmarks::new(app.inventory.clone(), transport.consumer(), shard);
        let mut notifier = Notifier::new(app, transport);
        notifier.stop = stop;

        let [personal, automatic, mass] = [Class::Personal, Class::Automatic, Class::Mass]
            .map(|class| Lane::new(class, shard, &notifier, &bookmarks));
        Self {
            notifier,
            shard,
            bookmarks,
            has_resumed: false,
            busy: Arc::default(),
            personal,
            automatic,
            mass,
        }
    }

    /// Returns a future that ends after the stop, once the lease can be given back.
    pub(super) fn until_stopped(&self) -> BoxFuture<'static, ()> {
        let (stop, busy) = (self.notifier.stop.clone(), Arc::clone(&self.busy));
        let stopped = async move {
            stop.cancelled().await;
            drop(busy.lock().await);
        };
        stopped.boxed()
    }

    async fn resume(&mut self) -> Result<(), Error> {
        let stored = self.bookmarks.read().await?;
        let newest = self.notifier.app.inventory.consumers(self.shard).await?.at.revision;
        for lane in [&mut self.personal, &mut self.automatic, &mut self.mass] {
            lane.resume(&stored, newest);
        }
        self.has_resumed = true;
        Ok(())
    }

    /// Like [`Self::send`], but a stop limits its time, and makes it record its progress.
    async fn send_until_stop(&mut self, changes: &[Change]) -> Result<(), Error> {
        let _work = self.notifier.app.email_queue.begin_work();
        let stop = self.notifier.stop.clone();

        let time_is_up = async {
            stop.cancelled().await;
            tokio::time::sleep(FINISH_TIME_MAX).await;
        };
        let result = tokio::select! {
            biased;
            result = self.send(changes).boxed() => result,
            () = time_is_up => Err(stopping()),
        };

        if stop.is_cancelled() && self.has_resumed {
            self.personal.record_progress().await;
            self.automatic.record_progress().await;
            self.mass.record_progress().await;
        }
        result
    }

    /// Sends the notifications of `changes`, and those of later changes that come up meanwhile.
    async fn send(&mut self, changes: &[Change]) -> Result<(), Error> {
        if !self.has_resumed {
            self.resume().await?;
        }

        let round = Round::new(&self.notifier.stop);
        let round = &round;

        let Self { personal, automatic, mass, .. } = self;
        let (has_automatic, has_mailing) = (automatic.has_work(changes), mass.has_work(changes));

        // A lane without work must not keep the round going, or the personal lane would read ahead for nothing.
        let main_work = round.begin_work();
        let automatic_work = has_automatic.then(|| round.begin_work());

        let tickets_and_mailing = async move {
            // The consumer can retry a failure only once the other lane has finished.
            if has_automatic {
                personal.finish(changes, round).await?;
            } else {
                personal.send(changes).await?;
            }

            let mailing = async move {
                let result = mass.finish(changes, round).await;
                round.begin_overtime();
                drop(main_work);
                result
            };
            join(mailing.boxed(), personal.read_ahead(round).boxed()).await.0
        };

        let offers = async move {
            let result = automatic.finish(changes, round).await;
            drop(automatic_work);

            if result.is_ok() {
                if !has_mailing {
                    round.unless_over(tokio::time::sleep(READ_AHEAD_DELAY)).await;
                }
                automatic.read_ahead(round).await;
            }
            result
        };

        let (first, second) = join(tickets_and_mailing.boxed(), offers.boxed()).await;
        first.and(second)
    }
}

impl Handle for Lanes {
    type Error = Error;

    const STEP_MAX: usize = STEP_MAX;
    // One sale at a time would fall thousands of changes behind.
    const MERGES_BACKLOG: bool = true;
    const BEGIN: Option<u64> = Notifier::BEGIN;
    // Each email is written from the booking as it is then, and no ticket may wait for another shard's mailing.
    const KEEPS_ORDER: bool = false;

    fn lease_began(&mut self, _: ShardId) {
        self.has_resumed = false;
    }

    fn furthest_revision(&self, _: ShardId) -> Option<u64> {
        [&self.personal, &self.automatic, &self.mass].into_iter().map(Lane::furthest_revision).max()
    }

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        let busy = Arc::clone(&self.busy).lock_owned().await;
        if !self.notifier.stop.is_cancelled() {
            let result = self.send_until_stop(changes).boxed().await;
            if result.is_ok() || !self.notifier.stop.is_cancelled() {
                return result;
            }
        }

        // The consumer drops this call when it gives back the lease. It would log an error as a failure, and try again.
        drop(busy);
        std::future::pending().await
    }

    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        self.notifier.read_anew(shard, oldest).await
    }
}
