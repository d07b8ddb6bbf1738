//! Collects expired sessions and links: each leader walks its shard's accounts on disk, a page every second, and
//! proposes `CollectAccounts` for those that have garbage.
//!
//! Correctness does not depend on it, since an expired session or link is refused anyway. It handles these failures:
//! - A proposal is lost, or a page can't be read: the next pass finds the accounts again.
//! - Leaders change or restart more often than a pass takes: a walk begins at a random account, so none is starved.
//! - The disk is slow: the walk has a task of its own, and does not delay the sweeper.
//! - The shard is below the minimum cluster version, and may refuse the command: nothing is read until it is raised.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_proto::shard::mix64;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ShardId, UserId};
use rowlock_types::accounts::COLLECT_ACCOUNTS_MAX;
use rowlock_types::{CommandKind, Reply};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{Answer, Body, Group, Groups};
use crate::base::clock::Clock;

/// Pause between two pages of a shard.
const INTERVAL: Duration = Duration::from_secs(1);
/// Pause after a shard's last page.
const PASS_PAUSE: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(2);

/// The collector of all groups of a node.
#[derive(Clone, Debug)]
pub(crate) struct Collector {
    pub(crate) groups: Arc<Groups>,
    pub(crate) clock: Arc<Clock>,
}

impl Collector {
    pub(crate) async fn run(self, shutdown: CancellationToken) {
        shutdown.run_until_cancelled(self.walk()).await;
    }

    async fn walk(&self) {
        // Each shard's next account, and the earliest time to read it.
        let mut walks: BTreeMap<ShardId, (UserId, Instant)> = BTreeMap::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            for group in self.groups.iter() {
                let Some(now_ms) = self.stamp_ms(&group) else { continue };
                let anywhere = (UserId(u128::from(mix64(now_ms)) << 64), Instant::now());
                let (from, at) = walks.entry(group.shard()).or_insert(anywhere);
                if *at > Instant::now() {
                    continue;
                }
                match collect_page(&group, *from, now_ms).await {
                    Some(next) => *from = next,
                    None => (*from, *at) = (UserId(0), Instant::now() + PASS_PAUSE),
                }
            }
        }
    }

    /// Walks all accounts of every group that this node leads, without a pause.
    pub(crate) async fn pass(&self) {
        for group in self.groups.iter() {
            let mut next = Some(UserId(0));
            while let Some((from, now_ms)) = next.zip(self.stamp_ms(&group)) {
                next = collect_page(&group, from, now_ms).await;
            }
        }
    }

    /// Returns the stamp that a command would get, or `None` if this node can't collect in the group now.
    fn stamp_ms(&self, group: &Group) -> Option<u64> {
        if !group.is_leader() || group.state().version() < ClusterVersion::MINIMUM {
            return None;
        }
        self.clock.stamp_ms(self.clock.now(), &group.nodes())
    }
}

/// Collects the page of accounts that begins at `from`. Returns the start of the next page, if the pass goes on.
async fn collect_page(group: &Group, from: UserId, now_ms: u64) -> Option<UserId> {
    let state = group.state().clone();
    let (sender, page) = oneshot::channel();
    let read = move || drop(sender.send(state.account_page(from, now_ms)));
    group.state().run_blocking(read).await;
    let page = match page.await.ok()? {
        Ok(page) => page,
        Err(error) => {
            tracing::warn!(shard = %group.shard(), %error, "reading accounts for garbage collection failed");
            return None;
        }
    };
    group.metrics.accounts_scanned.inc_by(page.scanned);
    for users in page.with_garbage.chunks(COLLECT_ACCOUNTS_MAX) {
        let kind = CommandKind::CollectAccounts { users: users.to_vec() };
        let answer = group.propose_own(kind, 0, TIMEOUT);
        // Only one command is under way at a time, so that collection yields to a busy shard.
        let answer = tokio::time::timeout(TIMEOUT, answer).await;
        let Ok(Ok(Answer { body: Body::Reply(Reply::Expired { retired, .. }), .. })) = answer
        else {
            break;
        };
        group.metrics.accounts_collected.inc_by(retired.into());
    }
    page.next
}
