//! The ways out of a suspension.
//!
//! ```text
//!   in doubt ── the node's own order, or `node repair` ──┬──> new replicas in an empty store; the old one is kept
//!   forked ──── `node repair --discard-fork` ────────────┘
//!   either ──── `node accept-loss`, if no repair is possible ──> the store opens as it is; a copy is kept
//! ```
//!
//! Catching up would not be enough for a store in doubt: it may have forgotten a vote too, and so needs new replica ids.

use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::engine::mark::Marking;
use rowlock_raft_store::store::{self, Store, Tuning};

use super::repair::{self, Release};
use super::suspension::Suspension;
use super::{Integrity, kept_stores};
use crate::base::meta::{Map, read_checked, write_checked};

const INTERVAL: Duration = Duration::from_millis(500);
const ORDER_WAIT_MAX: Duration = Duration::from_secs(15);
/// The file with the time of the last automatic repair, in milliseconds since 1970.
const LAST_REPAIR: &str = "last-automatic-repair";
/// A machine that loses writes again and again needs a person.
const REPAIR_PAUSE_MS: u64 = 24 * 3_600_000;

impl Integrity {
    pub(super) fn suspension(&self) -> MutexGuard<'_, Option<Suspension>> {
        self.suspension.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Describes the suspension for peers and operators.
    pub(crate) fn reported_suspension(&self) -> Option<v1::Suspension> {
        let Suspension { reason, incarnation, fork, obstacle, is_unusable, .. } =
            self.suspension().clone()?;
        let data = &self.parts.data;
        let can_be_repaired = self.check_majority(&self.parts.map.borrow()).is_ok();

        Some(v1::Suspension {
            reason,
            incarnation,
            fork: fork.map(Into::into),
            obstacle,
            can_be_repaired,
            is_unusable,
            data_dir: std::path::absolute(data).as_ref().unwrap_or(data).display().to_string(),
        })
    }

    /// A suspended node has no connections, so a peer counts if it answers and has data, and a shard only if it has had
    /// a leader.
    fn check_majority(&self, map: &Map) -> Result<(), String> {
        repair::check_peers(map, self.parts.here, |_| true)?;

        let mut own =
            map.shards.iter().filter(|shard| map.wanted(shard.id).contains(&self.parts.here.0));
        match own.find(|shard| shard.index.is_none()) {
            Some(shard) => Err(format!("shard {} has no leader", shard.id)),
            None => Ok(()),
        }
    }

    /// Orders the repair if that is allowed, and ends once no shard needs the store.
    pub(super) async fn await_repair(&self) {
        let here = self.parts.here;
        loop {
            tokio::time::sleep(INTERVAL).await;
            let fork = self.suspension().as_ref().and_then(|suspension| suspension.fork);
            if fork.is_some_and(|fork| !fork.is_discarded) {
                continue;
            }

            let cluster = self.parts.store.identity().cluster;
            let replies = repair::look(cluster, self.parts.peers.all_members()).await;
            match repair::release(here, &replies) {
                // Without a saved record, the new store would begin with the ids of the founding replicas.
                Release::Released(record)
                    if self.parts.map.borrow().record.epoch >= record.epoch =>
                {
                    return self.parts.released.cancel();
                }
                Release::Needed if fork.is_none() => {
                    let ordered = self.order_repair(&replies).await;
                    self.set_obstacle(ordered.err().map(|error| format!("{error:#}")));
                }
                Release::Released(_) | Release::Pending | Release::Needed => {
                    self.set_obstacle(None)
                }
            }
        }
    }

    fn set_obstacle(&self, obstacle: Option<String>) {
        let mut suspension = self.suspension();
        let Some(suspension) = suspension.as_mut() else { return };

        if let Some(obstacle) = obstacle.as_ref().filter(|&new| *new != suspension.obstacle) {
            tracing::warn!(obstacle, "the store is not repaired automatically");
        }
        suspension.obstacle = obstacle.unwrap_or_default();
    }

    async fn order_repair(&self, replies: &[v1::LookReply]) -> anyhow::Result<()> {
        let here = self.parts.here;
        let data = &self.parts.data;
        let map = Arc::clone(&self.parts.map.borrow());
        self.check_majority(&map).map_err(anyhow::Error::msg)?;

        ensure!(self.parts.repairs_automatically, "the node runs with --no-automatic-repair");
        let last_ms: Option<u64> = read_checked(data, LAST_REPAIR)?;
        ensure!(
            last_ms.is_none_or(|last_ms| self.now_ms().abs_diff(last_ms) >= REPAIR_PAUSE_MS),
            "the node was repaired less than a day ago: find out why it loses data"
        );
        ensure!(
            kept_stores::has_room_for_another(data)?,
            "the disk has no room for a second store"
        );
        // The leader checks this again, where two orders can't race.
        repair::check_automatic(&map, here).map_err(anyhow::Error::msg)?;

        // The store in memory is listed too, which shows other nodes that this one is being repaired.
        let mut stores = repair::stores_with_members(here, replies);
        stores.insert(self.parts.store.incarnation().0);
        let order = v1::RepairNode { node: here.0, stores: stores.into_iter().collect() };
        let request =
            v1::ChangeRequest { change: Some(Change::RepairAutomatically(order)), from: None };

        let leader = replies.iter().find(|reply| !reply.led.is_empty());
        let mut leader = leader
            .and_then(|reply| self.parts.peers.members(NodeId(reply.node)))
            .context("no leader answers")?;
        let answer = tokio::time::timeout(ORDER_WAIT_MAX, leader.change(request))
            .await
            .context("the order timed out")?;
        answer.map_err(|status| anyhow!("{}", status.message()))?;

        tracing::warn!("ordered the repair of this node's store");
        Ok(write_checked(data, LAST_REPAIR, &self.now_ms())?)
    }

    /// Allows the repair of a store whose history has forked.
    pub(crate) async fn discard_fork(&self, polled: &Map) -> anyhow::Result<()> {
        let _alone = self.deciding.lock().await;
        let mut suspension = self.suspension().clone().unwrap_or_default();
        let fork = suspension.fork.as_mut().context("the node's history has not forked")?;
        self.check_majority(polled).map_err(anyhow::Error::msg)?;

        fork.is_discarded = true;
        suspension.save(&self.parts.data).context("record the decision")?;
        *self.suspension() = Some(suspension);
        tracing::warn!("an operator discarded this node's side of a fork");
        Ok(())
    }

    /// Starts the node again on its store as it is.
    pub(crate) async fn accept_loss(&self, polled: &Map) -> anyhow::Result<()> {
        let _alone = self.deciding.lock().await;
        let here = self.parts.here;
        let mut suspension = self
            .suspension()
            .clone()
            .with_context(|| format!("the store of node {here} is not in doubt"))?;
        ensure!(
            self.check_majority(polled).is_err(),
            "every shard has a healthy majority without node {here}, so no loss has to be accepted: run `{}`",
            repair::command(here)
        );

        let data = self.parts.data.clone();
        let config = store::Config {
            dir: data.join(kept_stores::STORE),
            identity: self.parts.store.identity(),
            tuning: Tuning { marking: Marking::Accepted, ..Tuning::default() },
        };
        let now_ms = self.now_ms();
        let reopen = self.parts.reopen.clone();

        // On a thread of its own, this is finished even if the caller leaves.
        let accepting = tokio::task::spawn_blocking(move || {
            Store::check(&config).context(
                "the store can't be opened, and nothing was changed: see \"A store in doubt\" in docs/operate/disasters.md",
            )?;
            // RocksDB is about to delete the files that it does not need.
            kept_stores::keep_copy(&data, now_ms).context("keep a copy of the store")?;

            suspension.is_accepted = true;
            suspension.save(&data).context("record the decision")?;
            tracing::warn!(
                "an operator accepted this node's store, although it may lack acknowledged writes"
            );
            reopen.cancel();
            anyhow::Ok(())
        });
        accepting.await?
    }
}
