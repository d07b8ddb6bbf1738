//! Conditions that a plan leaves as they are, and consequences that need no consent.

use rowlock_cluster_init::Service;

use super::members::Members;
use super::step::{Guard, Step};
use crate::cluster::{Cluster, NodeState};
use crate::facts::{Facts, Failure};

pub(super) fn all(facts: &Facts, members: &Members, steps: &[Step]) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(cluster) = &facts.cluster {
        warnings.extend(of_nodes(cluster, members, steps));
    }

    for machine in facts.machines.iter().filter(|it| it.has_left()) {
        let why = match &machine.found {
            Ok(_) | Err(Failure::Succeeded) => continue,
            Err(Failure::Unreachable(why) | Failure::NoRoot(why)) => why.as_str(),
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
