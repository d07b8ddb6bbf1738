//! Refuses a folder, a host or a package with which nothing may be done, and tells what a package means for the plan.

use rowlock_cluster_init::Service;
use rowlock_proto::version::ClusterVersion;

use super::members::Members;
use super::refusal::Refusal;
use crate::cluster::NodeState;
use crate::facts::{Facts, Found, Installation, Machine};
use crate::package::{Package, Release};

pub(super) fn check_folder(facts: &Facts) -> Result<(), Refusal> {
    for (machine, found) in facts.machines.iter().filter_map(Machine::with_found) {
        if let Some(file) = &found.newer_state {
            return Err(Refusal::StaleFolder { machine: machine.name.clone(), file: file.clone() });
        }
        if let Some(file) = &found.unknown_ca {
            return Err(Refusal::UnknownCa { machine: machine.name.clone(), file: file.clone() });
        }
    }
    Ok(())
}

/// Checks that every machine of the file can be reached, and has this cluster or none.
pub(super) fn check_hosts(facts: &Facts) -> Result<(), Refusal> {
    let listed = facts.machines.iter().filter(|it| !it.has_left());
    let failures: Vec<_> =
        listed.filter_map(|it| Some((it.name.clone(), it.found.as_ref().err()?.clone()))).collect();
    if !failures.is_empty() {
        return Err(Refusal::NoAccess(failures));
    }

    for (machine, found) in facts.reached() {
        let is_listed = |name: &str| facts.machine(name).is_some_and(|it| !it.has_left());
        let found = match &found.installation {
            Installation::OtherCluster(what) => what.clone(),
            Installation::OtherMachine(name) if is_listed(name) => format!("machine {name}"),
            Installation::None
            | Installation::Own
            | Installation::Unrecorded
            | Installation::OtherMachine(_) => continue,
        };
        return Err(Refusal::OtherInstallation { machine: machine.name.clone(), found });
    }
    Ok(())
}

/// Refuses a file with another user or other directories than a machine was installed with.
pub(super) fn check_fixed_settings(facts: &Facts) -> Result<(), Refusal> {
    for (machine, found) in facts.reached() {
        if let Some((setting, installed)) = found.installed_with.first_key_value() {
            return Err(Refusal::ChangedSetting {
                machine: machine.name.clone(),
                setting: *setting,
                installed: installed.clone(),
            });
        }
    }
    Ok(())
}

/// Refuses a cluster in which no node has data, since starting its nodes could only begin an empty one.
pub(super) fn check_begun(facts: &Facts) -> Result<(), Refusal> {
    let cluster = facts.cluster.as_ref();
    let is_silent = |node: u64| cluster.is_none_or(|it| it.state_of(node) == NodeState::Silent);
    let mut all = facts.machines.iter().filter_map(Machine::with_found);
    if cluster.is_some_and(|it| it.has_begun) || all.any(|(_, it)| it.data.is_some_and(is_silent)) {
        return Ok(());
    }

    if let Some(script) = &facts.restore_script {
        return Err(Refusal::NotRestored { script: script.clone() });
    }
    if facts.reached().any(|(machine, found)| machine.awaits_first_install || found.may_bootstrap) {
        let commands = facts.reached().map(|(it, _)| it.install_command.clone()).collect();
        return Err(Refusal::NeverInstalled { commands });
    }
    Err(Refusal::AllDataLost)
}

/// Checks that no host gets the keys of a node that lives elsewhere, and that no member's data or key is moved aside.
pub(super) fn check_data(facts: &Facts, members: &Members) -> Result<(), Refusal> {
    for (machine, found) in facts.reached() {
        let name = || machine.name.clone();
        if let Some(file) = &found.unknown_keys {
            return Err(Refusal::UnknownKey { machine: name(), file: file.clone() });
        }

        let is_installed = found.installation == Installation::Own;
        let is_successor = facts.replacement(&machine.name).is_some();
        if machine.has_moved && !machine.runs_node() && !is_installed && !is_successor {
            return Err(Refusal::NewHost { machine: name() });
        }

        let Some(cluster) = &facts.cluster else { continue };
        let own = members.ids.get(&machine.name).copied();

        let is_needed = |node: &u64| {
            let may_stay = !machine.runs_node() && members.leaving.contains_key(node);
            Some(*node) != own
                && cluster.nodes.contains_key(node)
                && !members.replaces(*node)
                && !may_stay
        };
        let has_our_node = machine.runs_node() || found.unit(Service::Node).is_installed;
        if let Some(node) = found.data.filter(|_| has_our_node).filter(is_needed) {
            return Err(Refusal::OtherNodesData { machine: name(), node });
        }

        if own.is_some_and(|node| cluster.has_replicas(node)) && found.data != own && !is_installed
        {
            return Err(Refusal::NewHost { machine: name() });
        }
    }
    Ok(())
}

/// Without the cluster's record of keys, a key file that differs on all API servers must be taken for the one that signs.
pub(super) fn check_keys(facts: &Facts) -> Result<(), Refusal> {
    let servers: Vec<_> =
        facts.reached().filter(|(_, it)| it.unit(Service::Api).is_installed).collect();
    let Some((machine, first)) = servers.first().filter(|_| facts.lacks_key_record) else {
        return Ok(());
    };

    let is_everywhere =
        |file: &&String| servers.iter().all(|(_, it)| it.wrong_keys.contains(*file));
    match first.wrong_keys.iter().find(is_everywhere) {
        Some(file) => {
            Err(Refusal::UnknownKey { machine: machine.name.clone(), file: file.clone() })
        }
        None => Ok(()),
    }
}

/// Refuses programs from before the previous release. The handshake keeps their nodes apart from this release's, so the
/// first restart would cost a replica, and the second the majority.
pub(super) fn check_releases(facts: &Facts) -> Result<(), Refusal> {
    let is_too_old = |release: &Release| *release < Release::PREVIOUS;
    let package = facts.request.package.as_ref();
    if let Some(package) = package.filter(|it| is_too_old(&it.release)) {
        return Err(Refusal::OldPackage { version: package.version.clone() });
    }

    // A package may have been installed under a node that still runs.
    for (id, node) in facts.cluster.iter().flat_map(|it| &it.nodes) {
        if let Some(release) = node.release.filter(is_too_old) {
            return Err(Refusal::OldPrograms { place: format!("node {id}"), release });
        }
    }

    // Services that are stopped get the package before they start.
    for (machine, found) in facts.installed().chain(facts.reached()) {
        let is_running = found.units.values().any(|it| it.is_running);
        let would_start = package.is_none() && !machine.has_left();
        if let Some(release) = found.release().filter(is_too_old)
            && (is_running || would_start)
        {
            let place = format!("machine {}", machine.name);
            return Err(Refusal::OldPrograms { place, release });
        }
    }
    Ok(())
}

pub(super) fn check_programs(facts: &Facts) -> Result<(), Refusal> {
    let Some(package) = &facts.request.package else {
        return match facts.reached().find(|(_, found)| found.program.is_none()) {
            Some((machine, _)) => Err(Refusal::NoPackage { machine: machine.name.clone() }),
            None => Ok(()),
        };
    };

    for (machine, found) in facts.reached() {
        if let Some(why) = misfit(package, found) {
            return Err(Refusal::WrongPackage { machine: machine.name.clone(), why });
        }
        if found.data_version > package.release.cluster_version_max() {
            let version = package.version.clone();
            return Err(Refusal::Finalised { version, required: found.data_version });
        }
    }

    let mut nodes = facts.cluster.iter().flat_map(|it| &it.nodes);
    match nodes.find(|(_, it)| it.state == NodeState::Suspended) {
        Some((node, _)) if is_rollback(facts) => Err(Refusal::StoreInDoubt { node: *node }),
        Some(_) | None => Ok(()),
    }
}

fn misfit(package: &Package, found: &Found) -> Option<String> {
    match (&found.architecture, &found.program) {
        (None, _) => Some("it has no dpkg".to_owned()),
        (Some(own), _) if *own != package.architecture => {
            Some(format!("it is for {}, and the machine has {own}", package.architecture))
        }
        (_, Some(path)) if found.has_local_programs() => {
            Some(format!("{path} would hide its programs"))
        }
        (Some(_), Some(_) | None) => None,
    }
}

/// Returns true if a node runs a later release than the package has.
pub(super) fn is_rollback(facts: &Facts) -> bool {
    let mut releases =
        facts.cluster.iter().flat_map(|it| it.nodes.values()).filter_map(|it| it.release);
    facts.request.package.as_ref().is_some_and(|package| releases.any(|it| it > package.release))
}

/// Returns true if the API servers will need a higher cluster version than the shards have.
pub(super) fn needs_raise(facts: &Facts) -> bool {
    let is_due = match &facts.cluster {
        Some(cluster) => cluster.is_below_minimum || facts.are_desk_ends_due == Some(true),
        None => facts.reached().any(|(_, found)| {
            found.data.is_some() && found.data_version < ClusterVersion::MINIMUM.number()
        }),
    };

    // The previous release sells without the raise, and its leaders refuse it while any node is down. So the raise must
    // not stand in the way of a rollback, or of a repair on that release.
    let gets_this_release = match &facts.request.package {
        Some(package) => package.release.is_current(),
        None => facts.reached().any(|(_, found)| found.release().is_none_or(Release::is_current)),
    };
    is_due && gets_this_release
}
