//! The order of a plan: first what adds, then what restarts, then what removes, and last what revokes.

use rowlock_cluster_init::Service;

use super::Plan;
use super::members::Members;
use super::refusal::Refusal;
use super::services::Planner;
use super::step::{Guard, Question, Step};
use crate::cluster::Cluster;
use crate::facts::{Facts, FixedSetting, Installation};

pub(super) fn plan(facts: &Facts, members: &Members) -> Result<Plan, Refusal> {
    let mut planner = Planner::new(facts, members);
    planner.plan.steps.extend(revocations(facts));
    if !facts.certificates.ending.is_empty() {
        planner.push(Step::Renew { identities: facts.certificates.ending.clone() });
    }

    let Some(cluster) = &facts.cluster else { return planner.revive() };
    planner.check_addresses(cluster)?;
    planner.add_nodes(cluster)?;
    planner.rekey();
    planner.write_folder();

    planner.start_all()?;
    planner.await_replicas(cluster);

    // The shards of a lost node can't spare another one until its replicas are elsewhere.
    planner.remove_nodes(cluster, false);
    planner.restart_all()?;
    planner.remove_nodes(cluster, true);

    // Machines that keep other services, but lose their node, have waited until now.
    planner.are_nodes_removed = true;
    planner.start_all()?;
    planner.restart_all()?;

    planner.remove_machines()?;
    if planner.postpones_backups {
        planner.revoke();
        planner.postpones_backups = false;
        planner.start_all()?;
        planner.finish_backups();
    } else {
        planner.finish_backups();
        planner.revoke();
    }
    Ok(planner.plan)
}

pub(super) fn revocations(facts: &Facts) -> Option<Step> {
    let outdated = facts.reached().filter(|(_, found)| {
        matches!(found.installation, Installation::Own | Installation::Unrecorded)
            && found.has_other_ca
            && !found.is_ahead()
            // The services could not read a `ca.crt` that belongs to another user.
            && !found.installed_with.contains_key(&FixedSetting::User)
    });
    let machines: Vec<_> = outdated.map(|(machine, _)| machine.name.clone()).collect();
    (!machines.is_empty()).then_some(Step::SendRevocations { machines })
}

impl Planner<'_> {
    /// Gets a cluster to answer. The rest is planned once it does.
    fn revive(mut self) -> Result<Plan, Refusal> {
        if self.members.joiners.is_empty() {
            self.write_folder();
            self.start_all()?;
        } else {
            self.start_member_nodes()?;
        }

        if self.plan.steps.is_empty() {
            return Err(Refusal::NoAnswer);
        }
        self.plan.warnings.push("no node answers yet, so further steps may follow".to_owned());
        Ok(self.plan)
    }

    /// Refuses a new address that the cluster could not record, because it needs the node at its old one for that.
    fn check_addresses(&self, cluster: &Cluster) -> Result<(), Refusal> {
        for target in self.targets() {
            let Some((node, _)) = self.new_address(target) else { continue };
            let others = cluster.nodes.keys().copied().filter(|id| {
                *id != node && (self.working_nodes.contains(id) || self.will_start(*id))
            });

            if !self.is_current(target, Service::Node) && !cluster.is_majority(&others.collect()) {
                let address =
                    cluster.nodes.get(&node).map(|it| it.address.clone()).unwrap_or_default();
                return Err(Refusal::AddressFixed { machine: target.name(), node, address });
            }
        }
        Ok(())
    }

    fn will_start(&self, node: u64) -> bool {
        self.targets().any(|it| {
            self.node_of(it) == Some(node)
                && self.new_address(it).is_none()
                && !self.is_running(it, Service::Node)
        })
    }

    fn add_nodes(&mut self, cluster: &Cluster) -> Result<(), Refusal> {
        let (facts, members) = (self.facts, self.members);
        if members.joiners.is_empty() {
            return Ok(());
        }

        // The cluster changes its record only with a majority.
        self.start_member_nodes()?;
        let replaced: Vec<u64> = members.joiners.iter().filter_map(|it| it.replaces).collect();
        self.working_nodes.retain(|id| !replaced.contains(id));

        for joiner in &members.joiners {
            let (machine, endpoint) = (joiner.machine.clone(), joiner.endpoint.clone());
            let Some(old) = joiner.replaces else {
                self.push(Step::AddNode { machine, endpoint });
                continue;
            };

            let owner = facts.machines.iter().find(|it| it.node == Some(old));
            let old_machine = owner.map_or_else(|| machine.clone(), |it| it.name.clone());
            if !cluster.is_majority(&self.working_nodes) {
                return Err(self.no_majority(cluster, old_machine, old));
            }

            // A node that has lost its data may still run, and occupy the address.
            if let Some(target) = self.targets().find(|it| it.machine.name == machine)
                && self.is_running(target, Service::Node)
            {
                self.stop(target, Service::Node, Guard::None);
            }

            self.plan.questions.insert(match owner {
                Some(it) if it.has_left() => Question::RemoveMachine(old_machine),
                Some(it) if !it.runs_node() => Question::RemoveService(old_machine, Service::Node),
                Some(_) | None => Question::Replace(old_machine),
            });
            self.push(Step::ReplaceNode { old, machine, endpoint });
        }

        // The placements still list the replaced nodes instead of their successors.
        self.working_nodes.extend(replaced);
        Ok(())
    }

    fn rekey(&mut self) {
        for target in self.targets() {
            if self.facts.replacement(&target.machine.name).is_some_and(|it| !it.has_new_keys) {
                self.plan.questions.insert(Question::Replace(target.name()));
                self.push(Step::Rekey { machine: target.name() });
            }
        }
    }

    fn write_folder(&mut self) {
        let is_changed = |step: &Step| matches!(step, Step::Renew { .. } | Step::Rekey { .. });
        if !self.facts.is_folder_current
            || !self.members.joiners.is_empty()
            || self.plan.steps.iter().any(is_changed)
            || self.facts.installed().any(|(_, found)| !found.has_newest_mark)
        {
            self.push(Step::WriteFolder);
        }
    }

    fn await_replicas(&mut self, cluster: &Cluster) {
        let members = self.members;
        let is_awaited = |(machine, id): &(&String, &u64)| {
            members.joins(machine)
                || (cluster.is_unfilled(**id) && self.working_nodes.contains(*id))
        };

        let nodes: Vec<u64> = members.ids.iter().filter(is_awaited).map(|(_, id)| *id).collect();
        if !nodes.is_empty() {
            self.push(Step::AwaitReplicas { nodes });
        }
    }

    fn remove_nodes(&mut self, cluster: &Cluster, working: bool) {
        let (facts, members) = (self.facts, self.members);

        let mut nodes = Vec::new();
        for (&id, name) in
            members.leaving.iter().filter(|(id, _)| cluster.is_working(**id) == working)
        {
            self.plan.questions.insert(match facts.machine(name) {
                Some(machine) if !machine.has_left() => {
                    Question::RemoveService(name.clone(), Service::Node)
                }
                Some(_) | None => Question::RemoveMachine(name.clone()),
            });
            nodes.push(id);
        }

        if !nodes.is_empty() {
            // The placements still name them where working nodes will be.
            self.working_nodes.extend(&nodes);
            self.push(Step::RemoveNodes { nodes });
        }
    }

    fn remove_machines(&mut self) -> Result<(), Refusal> {
        let facts = self.facts;
        for machine in facts.machines.iter().filter(|it| it.has_left()) {
            let name = || machine.name.clone();
            let found =
                machine.found.as_ref().ok().filter(|it| it.installation == Installation::Own);
            if found.is_some() || machine.has_unused_certificate {
                self.plan.questions.insert(Question::RemoveMachine(name()));
            }

            let Some(found) = found else { continue };
            if found.unit(Service::Api).is_running {
                let guard = self.guard_api(&machine.name)?;
                self.ready_servers.remove(machine.name.as_str());
                self.push(Step::Stop { machine: name(), service: Service::Api, guard });
            }
            self.push(Step::Uninstall { machine: name() });
        }
        Ok(())
    }

    fn finish_backups(&mut self) {
        let facts = self.facts;
        if facts.pending.awaits_backup {
            self.push(Step::AwaitBackup);
        }
        for location in &facts.pending.old_locations {
            self.push(Step::ForgetArchive { location: location.clone() });
        }
    }

    fn revoke(&mut self) {
        let facts = self.facts;
        let (unused, superseded) = (&facts.certificates.unused, &facts.certificates.superseded);
        if !unused.is_empty() || !superseded.is_empty() {
            self.push(Step::Revoke { unused: unused.clone(), superseded: superseded.clone() });
            let machines = self.targets().map(|it| it.name()).collect();
            self.push(Step::SendRevocations { machines });
        }

        let has_former =
            facts.machines.iter().any(|it| it.has_left() || (!it.runs_node() && it.node.is_some()));
        if has_former || !facts.pending.replacements.is_empty() {
            self.push(Step::Forget);
        }
    }
}
