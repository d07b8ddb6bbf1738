//! Stops a server after some of its commands, and lets another server's background work finish what it has left.
//!
//! ```text
//!   server.stop_after(2);
//!   http!(server, "organiser" POST "/bookings/{ticket}/refund" {…} => 503);
//!   server.recover().await;
//! ```

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::money::payment::reconcile::reconcile_all;
use api_app::notify::{self, Notifier, Transport};
use api_app::orders::renewals;
use api_base::email::{Confirmation, Email, Failure, Fault, Mailer};
use futures_util::future::BoxFuture;
use rowlock_client::consume::Handle as _;
use rowlock_client::operations::{Lease, OperationFilter, Runner};
use rowlock_client::types::ShardId;
use rowlock_client::user_lists::UserLists;

use crate::harness::{Server, until};

/// The background work runs as if this much time had passed, so that all leases of a stopped server have ended.
const AHEAD: Duration = Duration::from_secs(3_600);
/// Limit of the rounds of one recovery. Only work that fails again and again reaches it.
const ROUNDS_MAX: usize = 40;

/// Decides whether a server still has any effect, and counts its effects.
#[derive(Debug)]
pub(crate) struct Switch {
    commands_left: AtomicU64,
    commands_sent: AtomicU64,
    emails_sent: AtomicU64,
    has_refused: AtomicBool,
    /// For each shard, the revision up to which recoveries have followed the feed.
    revisions: Mutex<BTreeMap<ShardId, u64>>,
}

impl Default for Switch {
    fn default() -> Self {
        Self {
            commands_left: AtomicU64::new(u64::MAX),
            commands_sent: AtomicU64::new(0),
            emails_sent: AtomicU64::new(0),
            has_refused: AtomicBool::new(false),
            revisions: Mutex::default(),
        }
    }
}

impl Switch {
    /// Returns false if the server has stopped. Otherwise it counts the command.
    pub(crate) fn admit_command(&self) -> bool {
        let left = self.commands_left.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1));
        self.record(left.is_ok(), &self.commands_sent)
    }

    fn admit_email(&self) -> bool {
        self.record(self.commands_left.load(SeqCst) > 0, &self.emails_sent)
    }

    fn record(&self, is_admitted: bool, count: &AtomicU64) -> bool {
        if is_admitted {
            count.fetch_add(1, SeqCst);
        } else {
            self.has_refused.store(true, SeqCst);
        }
        is_admitted
    }

    /// Returns a mailer that fails while the server is stopped.
    pub(crate) fn guard(self: &Arc<Self>, mailer: Arc<dyn Mailer>) -> Arc<dyn Mailer> {
        Arc::new(GuardedMailer { mailer, switch: Arc::clone(self) })
    }
}

#[derive(Debug)]
struct GuardedMailer {
    mailer: Arc<dyn Mailer>,
    switch: Arc<Switch>,
}

fn stopped<'a, T: Send + 'a>() -> BoxFuture<'a, Result<T, Failure>> {
    Box::pin(async { Err(Fault::Unavailable.because("the test has stopped the server")) })
}

impl Mailer for GuardedMailer {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        if self.switch.admit_email() { self.mailer.send(email) } else { stopped() }
    }

    fn begin_sending(&self, email: Email) -> BoxFuture<'_, Result<Confirmation, Failure>> {
        if self.switch.admit_email() { self.mailer.begin_sending(email) } else { stopped() }
    }

    fn concurrency(&self) -> usize {
        self.mailer.concurrency()
    }

    fn is_configured(&self) -> bool {
        self.mailer.is_configured()
    }
}

impl Server {
    /// Lets this server send so many further commands. From the last one on it acts as if it had died: its commands fail,
    /// and it sends no email. Other servers of the cluster are not affected.
    pub(crate) fn stop_after(&self, commands: u64) {
        self.switch.has_refused.store(false, SeqCst);
        self.switch.commands_left.store(commands, SeqCst);
    }

    /// Returns true if the last [`Self::stop_after`] has prevented a command or an email.
    pub(crate) fn was_interrupted(&self) -> bool {
        self.switch.has_refused.load(SeqCst)
    }

    /// Returns the numbers of the commands and of the emails that this server has sent.
    pub(crate) fn effects(&self) -> (u64, u64) {
        (self.switch.commands_sent.load(SeqCst), self.switch.emails_sent.load(SeqCst))
    }

    /// Runs another server's background work until nothing is open. Its emails appear in [`Self::emails`]. Afterwards this
    /// server works again.
    ///
    /// The first recovery sends the emails of the whole feed, and each later one continues from there.
    pub(crate) async fn recover(&self) {
        self.until_idle().await;

        let successor = self.successor();
        for _ in 0..ROUNDS_MAX {
            if !Box::pin(self.run_round(&successor)).await {
                self.switch.commands_left.store(u64::MAX, SeqCst);
                return;
            }
        }
        panic!("the background work never ends, so an operation or an email keeps failing");
    }

    /// Takes all open operations from their runners, as if their leases had ended.
    pub(crate) async fn end_leases(&self) {
        let inventory = &self.app.inventory;
        for shard in self.shards() {
            for listed in inventory.operations(shard, &OperationFilter::default()).await.unwrap() {
                let open = inventory.operation(listed.id).await.unwrap().value.unwrap();
                let runner = Runner { holder: 1, now_ms: api_base::time::now_ms() };
                let mut lease = Lease::take(inventory, open, runner).await.unwrap();
                lease.fail("paused").await.unwrap();
            }
        }
    }

    /// Waits for all that this server goes on doing after it has answered its requests.
    pub(crate) async fn until_idle(&self) {
        drop(self.app.finish_requests().await);
        api_app::operations::until_idle(&self.app).await;
        self.app.email_queue.until_finished().await;
    }

    /// Waits until the search index has all changes so far. A server finds the dates of a run or a hall there.
    pub(crate) async fn until_indexed(&self) {
        for (shard, newest) in self.newest_revisions().await {
            until("the index", async || self.app.index.position(shard) >= Some(newest)).await;
        }
    }

    /// Makes the next recovery pass over the changes so far, as if their emails had been sent.
    pub(crate) async fn skip_feeds(&self) {
        let newest = self.newest_revisions().await;
        *self.switch.revisions.lock().unwrap() = newest;
    }

    async fn newest_revisions(&self) -> BTreeMap<ShardId, u64> {
        let mut revisions = BTreeMap::new();
        for shard in self.shards() {
            revisions.insert(shard, self.cluster.revision_of(shard).await);
        }
        revisions
    }

    fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.cluster.shard_count()).map(ShardId)
    }

    /// Returns false if the round has found nothing to do.
    async fn run_round(&self, successor: &Self) -> bool {
        let app = &successor.app;
        let revisions = self.newest_revisions().await;
        successor.until_indexed().await;

        // Each round reports an own shop's open payment again, so the reconciler counts only if it changes a feed.
        Box::pin(reconcile_all(app, AHEAD)).await;
        let effects = successor.effects();

        Box::pin(api_app::operations::round(app, AHEAD)).await;
        for shard in self.shards() {
            Box::pin(renewals::upkeep::round(app, shard)).await.unwrap();
            Box::pin(self.consume_feed(successor, shard)).await;
        }

        Box::pin(notify::send_queued(app, AHEAD)).await;
        successor.until_idle().await;

        successor.effects() != effects || self.newest_revisions().await != revisions
    }

    async fn consume_feed(&self, successor: &Self, shard: ShardId) {
        let after = self.switch.revisions.lock().unwrap().get(&shard).copied().unwrap_or(0);
        let newest = self.cluster.revision_of(shard).await;

        let (mut feed, mut changes) = (self.cluster.watch(shard, after), Vec::new());
        while feed.after() < newest {
            changes.extend(feed.next().await.unwrap().changes);
        }

        let mut notifier = Notifier::new(successor.app.clone(), Transport::Email);
        Box::pin(notifier.changes(shard, &changes)).await.unwrap();
        let mut lists = UserLists::new(successor.app.inventory.clone());
        Box::pin(lists.changes(shard, &changes)).await.unwrap();

        self.switch.revisions.lock().unwrap().insert(shard, feed.after());
    }
}
