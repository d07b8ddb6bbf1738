//! Conditions that a plan leaves as they are, and consequences that need no consent.

use rowlock_cluster_init::Service;
use rowlock_proto::version::ClusterVersion;

use super::members::Members;
use super::step::{Guard, Step};
use crate::cluster::{Cluster, NodeState};
use crate::facts::{Facts, Failure, Found, Installation, Reason};
use crate::package::Release;

/// The changes that the API servers of this release refuse below the newest cluster version. `upgrades.md` and the
/// changelog have the same lines.
const WAITING_CHANGES: &[&str] = &[
    "a refund or an exchange of the remaining dates of a purchase",
    "a correction or deletion of the buyer, or new codes, for a purchase of several bookings",
    "deleting an account",
    "a message to an event's ticket holders",
    "adding dates to a run, changing several of its dates, or importing several events at once",
    "changing a hall's seating plan, or the details of a hall that has coming events",
    "changing a renewal's places, substitutes or prices, or a season's prices or concessions while renewals are open",
    "changing the ticket types of a season's date",
    "deleting a season",
    "offering a list of renewals in the background, which the desk sends in batches instead",
];

pub(super) fn all(facts: &Facts, members: &Members, steps: &[Step]) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(cluster) = &facts.cluster {
        warnings.extend(of_nodes(cluster, members, steps));
    }

    for machine in facts.machines.iter().filter(|it| it.has_left()) {
        let why = match &machine.found {
            Ok(_) | Err(Failure::Succeeded) => continue,
            Err(
                Failure::Unreachable(why)
                | Failure::LoginRefused(why)
                | Failure::NoRoot(why)
                | Failure::Unusable(why),
            ) => why.as_str(),
            Err(Failure::HostKey { .. }) => "its host key is not the known one",
        };
        warnings.push(format!(
            "machine {} can't be cleared ({why}). If it still exists, stop its services. If others may get its disks, \
             run `rowctl keys rotate`, and change the credentials that it had",
            machine.name
        ));
    }

    for (machine, found) in facts.reached() {
        for file in &found.wrong_keys {
            let name = &machine.name;
            warnings.push(format!(
                "machine {name} has a wrong {file}, which is kept as {file}.replaced-TIME"
            ));
        }
    }

    let stops_only_server = |step: &Step| {
        matches!(step, Step::Restart { service: Service::Api, guard: Guard::None, .. })
    };
    if steps.iter().any(stops_only_server) {
        warnings.push("the shop is down while its only API server restarts".to_owned());
    }

    warnings.extend(of_waiting_changes(facts, steps));
    warnings.extend(of_api_servers(facts, steps));
    warnings.extend(of_lost_hosts(facts));
    warnings
}

/// Lists the changes that work now, and that the new API servers will refuse until the upgrade is finalised.
fn of_waiting_changes(facts: &Facts, steps: &[Step]) -> Option<String> {
    // No node answers if the cluster was stopped for the upgrade, so its data has to show the version.
    let has_older_data = |found: &Found| {
        found.data.is_some() && found.data_version < ClusterVersion::NEWEST.number()
    };
    let is_unfinalized = match &facts.cluster {
        Some(cluster) => cluster.is_unfinalized,
        None => facts.reached().any(|(_, found)| has_older_data(found)),
    };

    let package = facts.request.package.as_ref();
    let is_going_back = package.is_some_and(|package| package.release < Release::own());

    let brings_new_server = |step: &Step| match step {
        Step::Restart { service: Service::Api, reason: Reason::Program, .. } => true,
        Step::InstallPackage { machine, .. } => {
            facts.machines.iter().any(|it| it.name == *machine && it.runs.contains(&Service::Api))
        }
        _ => false,
    };
    if !is_unfinalized || is_going_back || !steps.iter().any(brings_new_server) {
        return None;
    }

    let changes = WAITING_CHANGES.join("\n  - ");
    Some(format!(
        "once the API servers have restarted, these changes are refused until you run `rowctl upgrade finalize{}`:\n  - {changes}",
        facts.cluster_flags
    ))
}

fn of_api_servers(facts: &Facts, steps: &[Step]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (machine, found) in facts.reached().filter(|(it, _)| it.runs.contains(&Service::Api)) {
        let (name, unit) = (machine.name.as_str(), found.unit(Service::Api));
        let is_handled = steps.iter().any(|it| it.subject() == (Some(name), Some(Service::Api)));
        if unit.is_running && !unit.is_ready && !is_handled {
            warnings.push(format!(
                "the API server of machine {name} runs, but is not ready: see `rowctl doctor`"
            ));
        }
    }

    if facts.pending.proxied_urls.is_some() && !facts.api_urls.is_empty() {
        warnings
            .push(format!("your proxy will need these API servers: {}", facts.api_urls.join(" ")));
    }
    warnings
}

/// Names the keys and the pictures that a machine's earlier host has taken with it.
fn of_lost_hosts(facts: &Facts) -> Vec<String> {
    let mut warnings = Vec::new();
    for machine in &facts.machines {
        let name = &machine.name;
        let is_empty = machine.found.as_ref().is_ok_and(|it| it.installation == Installation::None);
        let was_installed = machine.was_listed && !machine.awaits_first_install;

        if facts.replacement(name).is_some() || matches!(machine.found, Err(Failure::Succeeded)) {
            warnings.push(format!(
                "if others may get the old disks of machine {name}, run `rowctl keys rotate`, and change the credentials \
                 that it had"
            ));
        } else if is_empty && was_installed && !machine.has_left() && !machine.runs_node() {
            warnings.push(format!(
                "machine {name} has no installation, and gets the private keys that the folder has for it. If it was \
                 rebuilt, run this command with `--replace {name}`, which revokes them"
            ));
        }
    }

    for name in &facts.pending.lost_pictures {
        warnings.push(format!(
            "the pictures were only on the host of machine {name}. If that was rebuilt, the shop has no posters until you \
             unpack them from the backups"
        ));
    }
    warnings
}

fn of_nodes(cluster: &Cluster, members: &Members, steps: &[Step]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (id, node) in cluster.nodes.iter().filter(|(id, _)| members.is_unknown(**id)) {
        warnings.push(format!(
            "the folder does not know node {id} at {}, so it stays as it is. Add its machine to the file, or drain and \
             remove it with `rowctl node`",
            node.address
        ));
    }

    for (machine, id) in &members.ids {
        let Some(node) = cluster.nodes.get(id) else { continue };
        if node.is_draining {
            warnings.push(format!(
                "node {id} is drained. To use it again, run `rowctl node drain {id} --undo`"
            ));
        }

        let is_handled =
            steps.iter().any(|it| it.subject() == (Some(machine.as_str()), Some(Service::Node)));
        match node.state {
            _ if is_handled => {}
            NodeState::Up => {}
            NodeState::Silent => {
                warnings.push(format!(
                    "node {id} runs, but does not answer. If it hangs, add `--restart {machine}`"
                ));
            }
            NodeState::Wiped | NodeState::Suspended => {
                warnings.push(format!(
                    "node {id} takes no part because of its data: see `rowctl doctor`"
                ));
            }
        }
    }
    warnings
}
