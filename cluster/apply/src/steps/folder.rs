//! The steps that change only this computer.

use std::fs;

use anyhow::Context as _;
use rowlock_cluster_admin::certs::{Authority, ca_cert};
use rowlock_cluster_base::context::saved::{Contexts, Entry};
use rowlock_cluster_base::error::causes;
use rowlock_cluster_init::Service;
use rowlock_tls::{Identity, Role};

use crate::kill_points;
use crate::workspace::{Workspace, is_same_file};

pub(super) fn write(workspace: &Workspace) -> anyhow::Result<()> {
    // This comes first, because nothing would show later that it was left out.
    if let Err(error) = update_contexts(workspace) {
        workspace
            .reporter()
            .note(&format!("warning: the context keeps its old addresses: {}", causes(&error)));
    }
    workspace.setup.write()?;

    // The file is still there if a machine was installed from a copy of its folder.
    if workspace.facts.cluster.as_ref().is_some_and(|it| it.has_begun) {
        for file in workspace.sites.iter().map(|it| it.bootstrap_file()).filter(|it| it.exists()) {
            fs::remove_file(&file).with_context(|| format!("delete {}", file.display()))?;
        }
    }
    kill_points::pass("the folder is written");
    Ok(())
}

fn update_contexts(workspace: &Workspace) -> anyhow::Result<()> {
    let nodes = workspace.rendered()?.inventory.machines.iter().filter_map(|it| it.node.as_ref());
    let endpoints: Vec<String> = nodes.map(|it| it.endpoint.clone()).collect();

    let ca = ca_cert(&workspace.certs());
    let is_outdated = |entry: &Entry| {
        entry.endpoints != endpoints
            && entry.tls_ca.as_ref().is_some_and(|it| is_same_file(it, &ca))
    };
    if !Contexts::read()?.contexts.values().any(is_outdated) {
        return Ok(());
    }

    Contexts::change(|saved| {
        for entry in saved.contexts.values_mut().filter(|it| is_outdated(it)) {
            entry.endpoints.clone_from(&endpoints);
        }
        Ok(())
    })
}

/// The old certificates stay valid, so that no connection ends.
pub(super) fn renew(workspace: &mut Workspace, identities: &[Identity]) -> anyhow::Result<()> {
    let authority = Authority::open(&workspace.certs())?;
    for identity in identities {
        succeed(&authority, identity)?;
    }
    workspace.facts.request.renews_certificates = false;
    Ok(())
}

/// A new node has a name of its own, so only the other services could inherit a key.
pub(super) fn rekey(workspace: &mut Workspace, machine: &str) -> anyhow::Result<()> {
    let authority = Authority::open(&workspace.certs())?;
    let files = workspace.rendered()?.machines.get(machine).context("the machine has no files")?;
    for identity in files.identities.iter().filter(|it| it.role() != Role::Node) {
        succeed(&authority, identity)?;
    }

    if let Some(replacement) = workspace.facts.pending.replacements.get_mut(machine) {
        replacement.has_new_keys = true;
    }
    workspace.save_pending()
}

/// A name without a certificate gets one when the folder is written.
fn succeed(authority: &Authority, identity: &Identity) -> anyhow::Result<()> {
    if let Some(current) = authority.current(identity)? {
        authority.rekey(identity, &current.certificate.serial)?;
    }
    Ok(())
}

/// Every machine has its current certificates by now, or a plan would have begun with their installation.
pub(super) fn revoke(
    workspace: &Workspace,
    unused: &[Identity],
    superseded: &[Identity],
) -> anyhow::Result<()> {
    let authority = Authority::open(&workspace.certs())?;
    authority.revoke_all(unused)?;

    for identity in superseded {
        if let Some(current) = authority.current(identity)? {
            authority.revoke_replaced(identity, &current.certificate.serial)?;
        }
    }
    Ok(())
}

pub(super) fn forget(workspace: &mut Workspace) -> anyhow::Result<()> {
    workspace.setup.forget_former_machines()?;
    workspace.setup.write()?;

    let Workspace { sites, sessions, facts, context, .. } = workspace;
    for site in sites.iter_mut().filter(|it| !it.runs.contains(&Service::Node)) {
        site.node = None;
        site.endpoint = None;
    }
    sites.retain(|it| !it.runs.is_empty());
    sessions.retain(|name, _| sites.iter().any(|it| it.name == *name));
    context.endpoints = sites.iter().filter_map(|it| it.endpoint.clone()).collect();

    facts.request.replacements.clear();
    facts.pending.replacements.clear();
    workspace.save_pending()
}
