//! The calls and queries that a certificate with a [`Scope`] may make. Its role must allow them too.
//!
//! Whatever is not listed here is refused, so a new call or query is closed to the backup service until it is added.

use rowlock_proto::{ErrorCode, v1};
use rowlock_tls::Scope;
use rowlock_types::Refusal;

/// The calls of `rowctl backup run`, `create` and `archive`. `prune` and `merge` call no node.
const BACKUP_CALLS: &[&str] = &[
    "Inventory/GetMap",
    // `check_body` limits what may be sent on this stream.
    "Inventory/Exchange",
    "Cluster/Status",
    "Diagnosis/Metrics",
    "Members/Look",
    "Backup/Save",
    "Backup/Survey",
    "Backup/SaveSurvivor",
    "Backup/Finished",
    "Backup/ReportSuccessor",
    "LogArchive/Follow",
    "LogArchive/Report",
    "LogArchive/Forget",
];

/// An empty request asks which backup the node was restored from. Any other would bind the node to a backup.
const CLAIM_RESTORE: &str = "Backup/ClaimRestore";

/// The answer of a scope to one gRPC method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permit {
    Granted,
    /// The method may be called only with a request that sets no field.
    EmptyRequestOnly,
    Denied,
}

/// Takes the name of a service and its method, as in the table of calls.
pub fn permit(scope: Scope, call: &str) -> Permit {
    match scope {
        Scope::Unrestricted => Permit::Granted,
        Scope::Backup if BACKUP_CALLS.contains(&call) => Permit::Granted,
        Scope::Backup if call == CLAIM_RESTORE => Permit::EmptyRequestOnly,
        Scope::Backup | Scope::Unknown => Permit::Denied,
    }
}

/// Refuses a command or a query that is outside the scope.
pub fn check_body(scope: Scope, call: &v1::Call) -> Result<(), Refusal> {
    let is_allowed = match scope {
        Scope::Unrestricted => true,
        Scope::Backup => is_query_of_backups(call),
        Scope::Unknown => false,
    };
    if is_allowed {
        return Ok(());
    }

    let detail = denial(scope, "send this command or query");
    Err(Refusal { detail, ..Refusal::of(ErrorCode::NotAllowed) })
}

/// A backup reads the position of each shard, and the record of API servers, which is stored in attributes.
fn is_query_of_backups(call: &v1::Call) -> bool {
    let Some(v1::call::Body::Query(query)) = &call.body else { return false };
    matches!(
        query.kind,
        Some(
            v1::query::Kind::ShardStats(_)
                | v1::query::Kind::GetAttributes(v1::GetAttributes { season_records: false, .. })
        )
    )
}

/// Returns the message for a caller whose scope does not allow `action`.
pub(super) fn denial(scope: Scope, action: &str) -> String {
    let scope = scope.name().unwrap_or_default();
    format!(
        "a certificate with the scope {scope} is not permitted to {action}: use an operator's certificate without a scope"
    )
}
