//! `Stage` and `Begin`: every replica of a new shard gets the rows of a division in rounds, and then all begin at once.
//! No snapshot travels between them, so the time from the last round to a leader does not include a transfer.
//!
//! The code handles these failures:
//! - A round is left out, or comes from another run: it is refused, and so is a `Begin` that names another round.
//! - A stream breaks off: the shard can't begin until the round is sent again. Writing its rows twice changes nothing.
//! - The node restarts: the staged rows are deleted when it opens, and only round 0 is accepted.
//! - Replicas would begin with different rows: a run begins a shard only after it has staged at all its replicas. That
//!   replaces the rows of any other run, and is refused by a replica that has begun or is beginning.
//! - Only some replicas begin: they elect a leader, which sends the others a snapshot.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use rowlock_proto::v1;
use rowlock_raft_store::snapshot::{Restore, SnapshotReceiver};
use rowlock_raft_store::types::ReplicaLocation;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tonic::{Status, Streaming};

use super::{Service, blocking, damaged, next, replica};

/// The staged rows of each shard. A call holds its shard's lock to its end.
#[derive(Debug, Default)]
pub(crate) struct Staging(std::sync::Mutex<BTreeMap<u32, Arc<Mutex<Option<Staged>>>>>);

#[derive(Debug)]
struct Staged {
    receiver: SnapshotReceiver,
    members: BTreeMap<u64, ReplicaLocation>,
    run: Bytes,
    round: u64,
    /// False until the round has arrived whole and was checked.
    is_whole: bool,
}

impl Staging {
    async fn lock(&self, shard: u32) -> OwnedMutexGuard<Option<Staged>> {
        let staged = {
            let mut shards = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(shards.entry(shard).or_default())
        };
        staged.lock_owned().await
    }
}

impl Staged {
    /// Returns true if the round of `head` repeats the last one, or follows it.
    fn accepts(&self, head: &v1::StageHead) -> bool {
        let follows = self.is_whole && head.round == self.round + 1;
        self.run == head.run && (follows || head.round == self.round)
    }
}

fn missing_round(shard: u32, round: u64) -> Status {
    Status::failed_precondition(format!(
        "this node lacks round {round} of shard {shard}: it was restarted, or another restore is under way. Run the \
         restore again"
    ))
}

impl Service {
    pub(super) async fn stage_round(
        &self,
        mut parts: Streaming<v1::StagePart>,
    ) -> Result<(), Status> {
        let head = next(&mut parts).await?.and_then(|part| part.head);
        let head = head.ok_or_else(|| {
            Status::invalid_argument("the staging stream must start with a header")
        })?;
        let shards = self.map.borrow().layout.shards;
        if head.shards != shards {
            return Err(Status::failed_precondition(format!(
                "the rows are divided among {} shards, but this cluster has {shards}",
                head.shards
            )));
        }
        let group = replica(&self.groups, head.shard)?;
        let mut guard = self.staging.lock(head.shard).await;
        self.check_unbegun(&group)?;
        if head.round == 0 {
            let members = self.members(&group).await?;
            let (receiver, run) = (group.state().receive_snapshot(), head.run.clone());
            *guard = Some(Staged { receiver, members, run, round: 0, is_whole: false });
        }
        let missing = || missing_round(head.shard, head.round.saturating_sub(1));
        let staged = guard.as_mut().filter(|it| it.accepts(&head)).ok_or_else(missing)?;
        (staged.round, staged.is_whole) = (head.round, false);
        staged.receiver.start_round();
        loop {
            let part = next(&mut parts).await?;
            let part = part.ok_or_else(|| {
                Status::data_loss("the staging stream ended before its last chunk")
            })?;
            let pushed = blocking(move || {
                let pushed = guard.as_mut().map(|it| it.receiver.push(&part.chunk));
                (guard, pushed)
            });
            let (back, pushed) = pushed.await?;
            guard = back;
            if pushed.ok_or_else(missing)?.map_err(|error| damaged(&error))? {
                break;
            }
        }
        let staged = guard.as_mut().ok_or_else(missing)?;
        // Checked here, so that `Begin` waits for no other node.
        self.require_version(staged.receiver.version()).await?;
        staged.is_whole = true;
        Ok(())
    }

    /// Returns the revision at which the shard begins.
    pub(super) async fn begin_staged(self, request: v1::BeginRequest) -> Result<u64, Status> {
        let v1::BeginRequest { shard, round, .. } = request;
        let group = replica(&self.groups, shard)?;
        let mut guard = self.staging.lock(shard).await;
        if let Err(refusal) = self.check_unbegun(&group) {
            // The rows are of no use any more.
            *guard = None;
            return Err(refusal);
        }
        self.check_claim(request.backup.as_ref()).await?;
        let staged = guard.take_if(|it| it.is_whole && it.round == round && it.run == request.run);
        let Staged { receiver, members, .. } = staged.ok_or_else(|| missing_round(shard, round))?;
        let restore = Restore {
            moment_ms: request.moment_unix_ms,
            now_ms: request.now_unix_ms,
            is_lossless: request.is_complete,
            old_cluster: super::cluster_of(request.backup.as_ref()),
        };
        let revision = super::install(&group, receiver, members, restore).await;
        drop(guard);
        revision
    }
}
