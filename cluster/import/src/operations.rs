//! Stores and takes over the operations whose steps are in `rowlock_facts`.
//!
//! This program runs them itself, since a cluster may have no API servers. If it is interrupted, an API server finishes the
//! operation, and so does the next command of the same kind.

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Operation, OperationFilter, Runner};
use rowlock_client::transport::requests::Attempt;
use rowlock_client::{Client, Error};
pub(crate) use rowlock_facts::import_operation::is_refusal;
use rowlock_proto::shard::hash64;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, RequestKey, Slot};

pub(crate) const UNFINISHED: &str =
    "the change has begun; an API server finishes it, and so does the same command";

pub(crate) fn now_ms() -> u64 {
    u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0)
}

fn runner() -> Runner {
    Runner { holder: hash64(&request_key().to_bytes()).max(1), now_ms: now_ms() }
}

/// True if the shard of this slot has finalised the version that brought operations.
pub(crate) async fn are_available(client: &Client, slot: Slot) -> anyhow::Result<bool> {
    let version = client.cluster_version(client.shard_of(slot)).await;
    Ok(version.context("read the cluster version")? >= ClusterVersion::V5)
}

pub(crate) async fn begin(client: &Client, draft: Operation) -> Result<Lease, Error> {
    Lease::begin(client, draft, runner()).await
}

/// Takes over an operation. Its present runner, if any, then stops.
pub(crate) async fn take(client: &Client, found: Operation) -> Result<Lease, Error> {
    Lease::take(client, found, runner()).await
}

/// Returns the open operations of a subject, with their goals.
pub(crate) async fn open(
    client: &Client,
    (slot, subject): (Slot, u128),
) -> anyhow::Result<Vec<Operation>> {
    let filter = OperationFilter { subject: Some(subject), ..OperationFilter::default() };
    let failed = "list the unfinished changes";

    let mut open = Vec::new();
    for listed in client.operations(client.shard_of(slot), &filter).await.context(failed)? {
        let found = client.operation(listed.id).await.context(failed)?.value;
        open.extend(found.filter(Operation::is_open));
    }
    Ok(open)
}

/// Returns the client for an operation's steps. All its runners share a journal, so that the shards skip a command that
/// another one has sent.
pub(crate) async fn with_journal(client: &Client, operation: &Operation) -> Result<Client, Error> {
    let attempt = Attempt::begin(client, operation.id.slot(), RequestKey(operation.nonce)).await?;
    Ok(client.for_attempt(Some(attempt)))
}

/// Ends an operation that has changed nothing, in the form that API servers read.
pub(crate) async fn refuse(lease: &mut Lease, refusal: &Error) -> Result<(), Error> {
    let code = refusal.code().map_or(0, |code| u32::from(code.number()));
    let stored = serde_json::json!({"code": code, "detail": refusal.to_string(), "members": {}});
    lease
        .refuse(stored.to_string().into_bytes(), refusal.code().unwrap_or(ErrorCode::Invalid))
        .await
}
