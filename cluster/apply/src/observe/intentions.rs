//! Records pending work that later steps could not derive from the facts. The record is saved before the next step.

use std::path::Path;

use rowlock_cluster_base::context::inventory::{Folder, Inventory};
use rowlock_cluster_init::{Service, read_variables};
use rowlock_location::name_of;

use super::Reports;
use crate::cluster::NodeState;
use crate::facts::{Facts, Installation, Machine};
use crate::pending::Replacement;
use crate::workspace::Workspace;

const LOCATION: &str = "ROWLOCK_BACKUP_LOCATION";
const RECIPIENTS: &str = "backup.key.pub";

/// Notes the nodes that `--replace` means, and lets successors have new certificates.
pub(super) fn note_replacements(workspace: &mut Workspace) {
    let Workspace { facts, setup, old_inventory, .. } = workspace;

    let mut new = Vec::new();
    for machine in facts.machines.iter().filter(|it| facts.request.replacements.contains(&it.name))
    {
        let node = machine.node.filter(|_| machine.runs_node());
        let is_new = match facts.pending.replacements.get(&machine.name) {
            None => true,
            Some(earlier) => earlier.node != node && has_lost_data(facts, machine),
        };
        new.extend(
            is_new.then(|| (machine.name.clone(), Replacement { node, has_new_keys: false })),
        );
    }
    facts.pending.replacements.extend(new);

    for machine in facts.machines.iter().filter(|it| !it.has_left()) {
        let old = old_inventory
            .as_ref()
            .map(|all| all.machines.iter().find(|it| it.name == machine.name));
        let gains_api = old.is_some_and(|old| old.is_none_or(|it| it.api.is_none()));
        let gains_backup = old.is_some_and(|old| old.is_none_or(|it| it.backup.is_none()));

        for (service, is_gained) in [(Service::Api, gains_api), (Service::Backup, gains_backup)] {
            if is_gained || facts.replacement(&machine.name).is_some() {
                setup.allow_new_certificate(&machine.name, service);
            }
        }
    }
}

/// Returns true if the successor of an unfinished replacement was lost too.
fn has_lost_data(facts: &Facts, machine: &Machine) -> bool {
    let (Some(cluster), Some(node), Ok(found)) = (&facts.cluster, machine.node, &machine.found)
    else {
        return false;
    };
    cluster.has_replicas(node)
        && (found.data != Some(node) || cluster.state_of(node) == NodeState::Wiped)
}

/// Notes that the backups get another place or key, while the machines still show the old ones.
pub(super) fn note_backups(workspace: &mut Workspace, reports: &Reports) -> anyhow::Result<()> {
    let Workspace { rendered: Some(rendered), dir, facts, differences, .. } = workspace else {
        return Ok(());
    };
    let Some(files) =
        rendered.machines.values().find(|it| it.startups.contains_key(&Service::Backup))
    else {
        return Ok(());
    };
    let wanted = name_of(Path::new(&rendered.inventory.backup.location))?;

    // The machine with the old service may be lost.
    let recorded = Folder::read(dir).ok().and_then(|it| it.inventory);
    let mut locations: Vec<String> = recorded.map(|it| it.backup.location).into_iter().collect();
    let mut has_new_key = false;

    let all = facts.machines.iter().filter_map(Machine::with_found);
    for (machine, _) in
        all.filter(|(_, it)| !matches!(it.installation, Installation::OtherCluster(_)))
    {
        let Some(Ok(report)) = reports.get(&machine.name) else { continue };
        let state = report.unit(Service::Backup);
        if !state.is_ours() {
            continue;
        }

        locations.extend(state.value(LOCATION).map(str::to_owned));
        locations
            .extend(report.file("backup.conf").and_then(|it| read_variables(it).remove(LOCATION)));
        let wanted_key = files.config.get(RECIPIENTS).map(String::as_str);
        has_new_key |= report.file(RECIPIENTS).is_some_and(|it| Some(it) != wanted_key);
    }

    let has_new_store = differences.iter().any(|it| {
        it.file == "backup.conf"
            && it.setting.as_ref().is_some_and(|name| name.starts_with("AWS_ENDPOINT_URL"))
    });
    let names =
        locations.iter().filter(|it| !it.is_empty()).filter_map(|it| name_of(Path::new(it)).ok());
    let old: Vec<String> = names.filter(|it| *it != wanted).collect();

    let pending = &mut facts.pending;
    pending.awaits_backup |= has_new_key || has_new_store || !old.is_empty();
    pending.old_locations.extend(old);
    pending.old_locations.remove(&wanted);
    Ok(())
}

/// Notes the tasks that will be left to the operator, while the folder and the machines still show them.
pub(super) fn note_advice(workspace: &mut Workspace) {
    let Workspace { rendered: Some(rendered), dir, facts, sites, setup, old_inventory, .. } =
        workspace
    else {
        return;
    };
    facts.pending.has_new_monitoring |= !rendered.has_monitoring_in(dir);

    let urls = |inventory: &Inventory| -> Vec<String> {
        inventory.machines.iter().filter_map(|it| Some(it.api.as_ref()?.url.clone())).collect()
    };
    let new = urls(&rendered.inventory);
    let old = facts.pending.proxied_urls.take().or_else(|| old_inventory.as_ref().map(urls));
    facts.pending.proxied_urls = old.filter(|it| *it != new);
    facts.api_urls = new;

    for site in sites.iter().filter(|it| it.keeps_pictures && !setup.pictures_moved) {
        let is_rebuilt = facts.reached().filter(|(machine, _)| machine.host == site.host()).all(
            |(machine, found)| {
                found.installation == Installation::None && !machine.awaits_first_install
            },
        );
        if is_rebuilt {
            facts.pending.lost_pictures.insert(site.name.clone());
        }
    }
}

/// Drops the entries of services and nodes that are gone.
pub(super) fn drop_obsolete(workspace: &mut Workspace) {
    let Facts { machines, cluster, pending, .. } = &mut workspace.facts;

    pending.starting.retain(|(name, service)| {
        machines.iter().any(|it| it.name == *name && it.runs.contains(service))
    });
    let starting = &pending.starting;
    pending.failed_backups.retain(|name| {
        let own = machines.iter().find(|it| it.name == *name && it.runs.contains(&Service::Backup));
        let is_starting = starting.contains(&(name.clone(), Service::Backup));
        own.and_then(Machine::with_found)
            .is_some_and(|(_, found)| is_starting || !found.unit(Service::Backup).is_running)
    });
    if let Some(cluster) = cluster {
        pending.drained.retain(|node| cluster.nodes.contains_key(node));
    }
}
