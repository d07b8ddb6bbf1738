//! The node's calls: which roles may make them, and which are logged in the audit log.
//!
//! To add a call, add a line: `unaudited` if it needs no audit record, or else `audited` with the type of its
//! request (for a stream, of the first message).

use std::fmt::Debug;

use prost::Message;
use rowlock_proto::v1;
use rowlock_tls::Role::{self, Api, Node, Operator, ReadOnly};

/// It has a name, since the frames also arrive without gRPC.
pub(super) const RAFT_FRAMES: Call = unaudited("Raft/Frames", &[Node]);
/// It has a name, since it also decides who may have a connection relayed.
pub(super) const GET_MAP: Call = unaudited("Inventory/GetMap", &[Node, Api, Operator, ReadOnly]);

pub const CALLS: &[Call] = &[
    RAFT_FRAMES,
    unaudited("Raft/Snapshot", &[Node]),
    // Operators' commands are counted by kind instead, in command_audit.rs.
    unaudited("Inventory/Exchange", &[Api, Operator]),
    unaudited("Inventory/Execute", &[Api, Operator]),
    unaudited("Inventory/Watch", &[Api, Operator]),
    GET_MAP,
    unaudited("Cluster/Status", &[Node, Operator, ReadOnly]),
    unaudited("Cluster/ReplicaDigest", &[Operator, ReadOnly]),
    unaudited("Cluster/Audit", &[Operator, ReadOnly]),
    unaudited("Cluster/ListShares", &[Operator, ReadOnly]),
    unaudited("Cluster/Clock", &[Node, Operator, ReadOnly]),
    audited::<v1::TransferLeaderRequest>("Cluster/TransferLeader", &[Node, Operator]),
    audited::<v1::DrainLeadersRequest>("Cluster/DrainLeaders", &[Operator]),
    audited::<v1::CompactRequest>("Cluster/Compact", &[Operator]),
    audited::<v1::SetTakeOverRequest>("Cluster/SetTakeOver", &[Operator]),
    audited::<v1::AcceptTimeRequest>("Cluster/AcceptTime", &[Operator]),
    audited::<v1::RaiseVersionRequest>("Cluster/RaiseVersion", &[Operator]),
    audited::<v1::StopRequest>("Cluster/Stop", &[Operator]),
    unaudited("Diagnosis/Metrics", &[Operator, ReadOnly]),
    // Rates of events tell how well they sell.
    unaudited("Diagnosis/BusiestEvents", &[Operator]),
    audited::<v1::CollectRequest>("Diagnosis/Collect", &[Operator]),
    unaudited("Diagnosis/GetLogLevel", &[Operator, ReadOnly]),
    audited::<v1::SetLogLevelRequest>("Diagnosis/SetLogLevel", &[Operator]),
    unaudited("Presence/Announce", &[Api, Operator]),
    unaudited("Presence/ListApiServers", &[Operator, ReadOnly]),
    unaudited("Members/Look", &[Node, Operator, ReadOnly]),
    audited::<v1::ChangeRequest>("Members/Change", &[Node, Operator]),
    // Only other nodes call it.
    unaudited("Members/OpenReplica", &[Node]),
    audited::<v1::SaveShardRequest>("Backup/Save", &[Operator]),
    unaudited("Backup/Survey", &[Operator]),
    audited::<v1::SaveSurvivorRequest>("Backup/SaveSurvivor", &[Operator]),
    audited::<v1::ClaimRestoreRequest>("Backup/ClaimRestore", &[Operator]),
    audited::<v1::RestorePart>("Backup/Restore", &[Operator]),
    audited::<v1::StagePart>("Backup/Stage", &[Operator]),
    audited::<v1::BeginRequest>("Backup/Begin", &[Operator]),
    audited::<v1::BackupFinished>("Backup/Finished", &[Operator]),
    audited::<v1::FollowLogRequest>("LogArchive/Follow", &[Operator]),
    // An archiver reports every few seconds.
    unaudited("LogArchive/Report", &[Operator]),
    unaudited("Backup/ReportSuccessor", &[Operator]),
    audited::<v1::ForgetArchiveRequest>("LogArchive/Forget", &[Operator]),
    audited::<v1::SetSealRequest>("LogArchive/SetSeal", &[Operator]),
    audited::<v1::ReadLogRequest>("Repair/ReadLog", &[Operator]),
    audited::<v1::PrepareSkipRequest>("Repair/PrepareSkip", &[Operator]),
    audited::<v1::EmptyEntryRequest>("Repair/EmptyEntry", &[Operator]),
    audited::<v1::RebuildPart>("Repair/RebuildReplica", &[Operator]),
    unaudited("Repair/Check", &[Operator, ReadOnly]),
    unaudited("Repair/DigestAtCut", &[Node]),
    unaudited("Repair/ReportComparison", &[Node]),
    unaudited("Repair/ExchangeMarks", &[Node]),
    audited::<v1::AcceptLossRequest>("Repair/AcceptLoss", &[Operator]),
    audited::<v1::DiscardForkRequest>("Repair/DiscardFork", &[Operator]),
];

const PACKAGE: &str = "/rowlock.v1.";

#[derive(Debug)]
pub struct Call {
    /// Service and method.
    pub name: &'static str,
    pub roles: &'static [Role],
    /// Formats a request for the audit log. `None` if the call changes nothing.
    pub describe: Option<fn(&[u8]) -> String>,
}

const fn unaudited(name: &'static str, roles: &'static [Role]) -> Call {
    Call { name, roles, describe: None }
}

const fn audited<M: Message + Default + Debug>(name: &'static str, roles: &'static [Role]) -> Call {
    Call { name, roles, describe: Some(describe::<M>) }
}

fn describe<M: Message + Default + Debug>(bytes: &[u8]) -> String {
    M::decode(bytes).map_or_else(|_| "unreadable".to_owned(), |message| format!("{message:?}"))
}

/// Looks a call up by the path of its HTTP request.
pub fn find(path: &str) -> Option<&'static Call> {
    let name = path.strip_prefix(PACKAGE)?;
    CALLS.iter().find(|call| call.name == name)
}
