//! Carries out one step: on this computer (`folder`), on a machine (`machines`, `services`), or at the `nodes`.
//!
//! Invariant: each step can be interrupted at any point. The next plan then has it again, or what remains of it.

mod folder;
mod machines;
mod nodes;
mod services;

use std::path::Path;

use rowlock_cluster_backup::log_archive::follow::forget;
use rowlock_cluster_backup::service::wait::until_protected;

pub(crate) use self::nodes::undo_drains;
pub(crate) use self::services::failure_of;
use crate::plan::Step;
use crate::workspace::Workspace;

pub(crate) async fn take(workspace: &mut Workspace, step: &Step) -> anyhow::Result<()> {
    match step {
        Step::SendRevocations { machines } => machines::send_revocations(workspace, machines).await,
        Step::Renew { identities } => folder::renew(workspace, identities),
        Step::ReplaceNode { old, endpoint, .. } => {
            Box::pin(nodes::replace(workspace, *old, endpoint)).await
        }
        Step::AddNode { endpoint, .. } => Box::pin(nodes::add(workspace, endpoint)).await,
        Step::Rekey { machine } => folder::rekey(workspace, machine),
        Step::WriteFolder => {
            folder::write(workspace)?;
            machines::mark_all(workspace).await
        }
        Step::InstallPackage { machine, .. } => machines::install_package(workspace, machine).await,
        Step::Install { machine } => machines::install(workspace, machine).await,
        Step::Start { machine, service } => {
            Box::pin(services::start(workspace, machine, *service)).await
        }
        Step::Restart { machine, service, reason, guard } => {
            Box::pin(services::restart(workspace, machine, *service, *reason, *guard)).await
        }
        Step::Stop { machine, service, guard } => {
            Box::pin(services::stop(workspace, machine, *service, *guard)).await
        }
        Step::SetAddress { node, endpoint } => {
            Box::pin(nodes::set_address(workspace, *node, endpoint)).await
        }
        Step::Await { machine, service } => {
            Box::pin(services::await_start(workspace, machine, *service)).await
        }
        Step::UndoDrain { node } => Box::pin(nodes::undo_drain(workspace, *node)).await,
        Step::RaiseVersion => Box::pin(nodes::raise_version(workspace)).await,
        Step::AwaitReplicas { nodes } => Box::pin(nodes::await_replicas(workspace, nodes)).await,
        Step::RemoveNodes { nodes } => Box::pin(nodes::remove(workspace, nodes)).await,
        Step::Uninstall { machine } => machines::uninstall(workspace, machine).await,
        Step::AwaitBackup => {
            Box::pin(await_backup(workspace)).await?;
            workspace.facts.pending.awaits_backup = false;
            workspace.save_pending()
        }
        Step::ForgetArchive { location } => {
            let context = workspace.live_context();
            Box::pin(forget(&context.endpoints, location)).await?;
            workspace.facts.pending.old_locations.remove(location);
            workspace.save_pending()
        }
        Step::Revoke { unused, superseded } => folder::revoke(workspace, unused, superseded),
        Step::Forget => folder::forget(workspace),
    }
}

/// Waits until the backups alone can restore the cluster with its present keys.
pub(crate) async fn await_backup(workspace: &Workspace) -> anyhow::Result<()> {
    let inventory = &workspace.rendered()?.inventory;
    if inventory.machines.iter().all(|it| it.backup.is_none()) {
        return Ok(());
    }

    let location = rowlock_location::name_of(Path::new(&inventory.backup.location))?;
    Box::pin(until_protected(&workspace.live_context(), &location)).await
}
