//! Finds the operations that a caller may see: their own, and those of the organisations for which they may sell.
//!
//! The code handles these cases:
//! - A shard does not answer: a list has the other shards' operations, and says that it is incomplete. Operations are
//!   most likely to be overdue just then.
//! - A shard has not finalised the version that brought operations: it has none, and is not asked for them.

use std::cmp::Reverse;
use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_domain::status::OperationStatus;
use futures_util::future::join_all;
use rowlock_client::operations::{Operation, OperationFilter, OperationId};
use rowlock_client::types::{OrganisationId, ShardId};
use rowlock_proto::ErrorCode;
use tokio::time::timeout;

use super::{Permission, is_allowed};
use crate::app::App;
use crate::identity::caller::Caller;
use crate::operations::shard_has_operations;
use crate::tokens::Role;

/// Time after which a list does without a shard.
const SHARD_TIME_MAX: Duration = Duration::from_secs(2);
/// Time for which an operation is listed after it was refused or has skipped a part. It outlasts a weekend and a holiday.
const ATTENTION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

#[derive(Debug)]
pub struct Listed {
    /// The open ones come first, from the oldest. The ended ones follow, from the latest.
    pub operations: Vec<Operation>,
    /// False if a shard has not answered.
    pub is_complete: bool,
}

pub const fn status_of(operation: &Operation, now_ms: u64) -> OperationStatus {
    let standing = &operation.standing;
    if standing.is_refused {
        OperationStatus::Refused
    } else if standing.is_finished {
        OperationStatus::Finished
    } else if operation.is_overdue(now_ms) {
        OperationStatus::Overdue
    } else if standing.holder == 0 && standing.failure.is_empty() && standing.due_ms > now_ms {
        OperationStatus::Waiting
    } else {
        OperationStatus::Running
    }
}

/// Returns the id of the record that an operation changes, if it has one that users know.
pub async fn subject_of(app: &App, operation: &Operation) -> Option<String> {
    app.inventory.subject_of(operation).await
}

/// Returns an operation, open or finished. One that the caller may not see is reported as not found.
pub async fn find(app: &App, caller: &Caller, id: &str) -> Result<Operation, Problem> {
    let missing = || Problem::new(ErrorCode::NotFound, "you have no operation with this id");
    let id: OperationId = id.parse().map_err(|_| missing())?;
    if !shard_has_operations(app, app.inventory.shard_of(id.slot())).await? {
        return Err(missing());
    }

    let operation = app.inventory.operation(id).await?.value.ok_or_else(missing)?;
    if may_see(app, caller, &operation).await? { Ok(operation) } else { Err(missing()) }
}

/// Returns the open operations that the caller may see. With an `organisation`, only its own. `with_failed` adds those that
/// were recently refused, or have skipped a part.
pub async fn list(
    app: &App,
    caller: &Caller,
    organisation: Option<OrganisationId>,
    with_failed: bool,
) -> Listed {
    let failed_since_ms = if with_failed { time::now_ms().saturating_sub(ATTENTION_MS) } else { 0 };
    let filter = OperationFilter { organisation, failed_since_ms, ..OperationFilter::default() };
    let shards = (0..app.inventory.shard_count()).map(ShardId);
    let reads =
        shards.map(|shard| timeout(SHARD_TIME_MAX, Box::pin(list_in(app, caller, shard, &filter))));

    let mut found = Listed { operations: Vec::new(), is_complete: true };
    for read in join_all(Vec::from_iter(reads)).await {
        match read {
            Ok(Ok(operations)) => found.operations.extend(operations),
            Ok(Err(_)) | Err(_) => found.is_complete = false,
        }
    }

    found.operations.sort_unstable_by_key(|operation| {
        (!operation.is_open(), Reverse(operation.finished_ms), operation.begun_ms, operation.id)
    });
    found
}

async fn list_in(
    app: &App,
    caller: &Caller,
    shard: ShardId,
    filter: &OperationFilter,
) -> Result<Vec<Operation>, Problem> {
    if !shard_has_operations(app, shard).await? {
        return Ok(Vec::new());
    }

    let mut visible = Vec::new();
    for operation in app.inventory.operations(shard, filter).await? {
        // An administrator sees every account's operations, whose refusals concern only their authors.
        let is_others = operation.organisation.is_none() && operation.by != caller.user;
        if (operation.is_open() || !is_others) && may_see(app, caller, &operation).await? {
            visible.push(operation);
        }
    }
    Ok(visible)
}

async fn may_see(app: &App, caller: &Caller, operation: &Operation) -> Result<bool, Problem> {
    // A link acts as its order's user, who may be a clerk. It must not show what that clerk has done elsewhere.
    if caller.order.is_some() || caller.event.is_some() {
        return Ok(false);
    }
    if caller.user == operation.by || caller.role == Role::Admin {
        return Ok(true);
    }

    // Without an organisation, it may be a change of somebody's account, which is no business of organisers.
    if operation.organisation.is_none() {
        return Ok(false);
    }
    is_allowed(app, caller, Permission::Sell, operation.organisation).await
}
