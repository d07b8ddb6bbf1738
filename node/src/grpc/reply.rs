//! Encodes answers as wire messages.
//!
//! Replies derive their conversions. Those here are written by hand: `Answer` belongs to the node's groups.

use rowlock_proto::failure::{
    FailureCode, NEWEST_REVISION_KEY, OLDEST_REVISION_KEY, RESTORE_GAP_KEY,
};
use rowlock_proto::v1;
use rowlock_proto::wire::IntoWire;
use rowlock_raft_store::feed;
use tonic::Status;

use crate::base::meta::Map;
use crate::group::{Answer, Body, NO_LEADER_RETRY_MS, Position, Retry};
use crate::net::access::Counts;

pub(super) fn answer(answer: Answer, map: &Map) -> v1::Answer {
    use v1::answer::Body as Wire;

    let body = match answer.body {
        Body::Reply(done) => Wire::Reply(v1::Reply { kind: done.into_wire() }),
        Body::Found(found) => Wire::Result(found.encode()),
        Body::Refusal(refused) => Wire::Refusal(refused.into_wire()),
        Body::Retry(again) => Wire::Retry(retry(again, map)),
    };

    v1::Answer { id: answer.id, at: answer.at.map(position), body: Some(body) }
}

/// Counts an answer to an operator for the audit log.
pub(super) const fn count(answer: &Answer, counts: &mut Counts) {
    match &answer.body {
        Body::Reply(_) => counts.record_reply(),
        Body::Refusal(_) => counts.record_refusal(),
        Body::Found(_) | Body::Retry(_) => {}
    }
}

pub fn position(at: Position) -> v1::Position {
    v1::Position {
        shard: at.shard.0,
        term: at.term,
        index: at.index,
        offset: at.offset,
        revision: at.revision,
        log_time_ms: at.log_time_ms,
        first_index: at.first_index,
        queued_us: at.queued_us,
        applied_us: at.applied_us,
        age_ms: at.age_ms,
    }
}

fn retry(retry: Retry, map: &Map) -> v1::Retry {
    use v1::retry::Kind;

    let (kind, leader, after_ms) = match retry {
        Retry::NotLeader { leader } => (Kind::NotLeader, Some(leader), 0),
        Retry::WrongNode => (Kind::WrongNode, None, 0),
        Retry::Overloaded { after_ms } => (Kind::Overloaded, None, after_ms),
        Retry::Unavailable { after_ms } => (Kind::Unavailable, None, after_ms),
        // The flag `down` tells clients that the call had no effect, and to give up soon.
        Retry::Down | Retry::DiskLow | Retry::MemoryLow | Retry::Sealed => {
            (Kind::Unavailable, None, NO_LEADER_RETRY_MS)
        }
        Retry::UnknownOutcome => (Kind::UnknownOutcome, None, 0),
    };

    v1::Retry {
        kind: kind.into(),
        leader_node: leader.map_or(0, |node| node.0),
        leader_addr: leader.and_then(|node| map.addr(node)).unwrap_or_default().to_owned(),
        map_epoch: map.record.epoch.max(1),
        retry_after_ms: after_ms,
        down: matches!(retry, Retry::Down | Retry::DiskLow | Retry::MemoryLow | Retry::Sealed),
        // A client that does not know `memory_low` must give up at once too.
        disk_low: matches!(retry, Retry::DiskLow | Retry::MemoryLow),
        sealed: retry == Retry::Sealed,
        memory_low: retry == Retry::MemoryLow,
    }
}

/// Returns the status with which a feed ends: its beginning is not kept any more, or this node can't read its disk.
pub(super) fn feed_error(error: &feed::Error, newest: u64) -> Status {
    let continues_after = |revision: u64| {
        let mut status = Status::failed_precondition("compacted");
        status.metadata_mut().insert(OLDEST_REVISION_KEY, revision.into());
        status.metadata_mut().insert(NEWEST_REVISION_KEY, newest.into());
        FailureCode::FeedCompacted.attach(status)
    };

    match error {
        feed::Error::Compacted(compacted) => continues_after(compacted.oldest),
        // A watcher that keeps a copy of the state must read it again, since the restore may have lost changes.
        feed::Error::RestoreGap { began } => {
            let mut status = continues_after(*began);
            status.metadata_mut().insert(RESTORE_GAP_KEY, 1_u64.into());
            status
        }
        feed::Error::Fault(_) => Status::unavailable("the node is stopping"),
    }
}
