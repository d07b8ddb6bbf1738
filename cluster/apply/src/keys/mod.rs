//! `rowctl keys rotate` and `rowctl keys retire` for a cluster with a folder. Each changes the folder's keys, and lets
//! the loop of `rowctl cluster apply` bring that to the machines.
//!
//! ```text
//!   rotate:  made ──> accepted by all servers ──> in the backups ──> signing, and the old key accepted
//!   retire:  accepted ──> moved to keys/retired ──> on no machine
//! ```
//!
//! Invariants:
//! - No server signs with a key that another server or the backups lack.
//! - A repetition finishes the same keys, and makes no others.
//! - No key is deleted.

mod retire;
mod rotate;

use anyhow::bail;
use rowlock_cluster_base::context::Context;

pub use self::retire::retire;
pub use self::rotate::{KeyKind, NewKey, Rotated, rotate, save_backup_key};
use crate::args::Args;
use crate::reconcile;
use crate::workspace::Workspace;

/// Refuses a cluster that does not match its file, unless the caller `resumes` its own change.
async fn require_applied(workspace: &mut Workspace, resumes: bool) -> anyhow::Result<()> {
    let plan = Box::pin(reconcile::first_plan(workspace, false)).await?;
    if resumes || plan.steps.is_empty() {
        return Ok(());
    }

    let steps: Vec<_> = plan.steps.iter().map(|it| format!("  {it}")).collect();
    bail!(
        "the cluster does not match its file. Nothing was changed. First run `rowctl cluster apply`, whose steps are:\n{}",
        steps.join("\n")
    )
}

async fn open(context: &Context) -> anyhow::Result<Workspace> {
    Box::pin(Workspace::open(&Args::default(), context)).await
}
