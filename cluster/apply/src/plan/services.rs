//! Plans the installations, starts and restarts, and keeps track of what they will have brought about.

use std::collections::BTreeSet;
use std::mem;

use rowlock_cluster_init::Service;

use super::Plan;
use super::guards::{is_rollback, needs_raise};
use super::members::Members;
use super::refusal::Refusal;
use super::step::{Guard, Question, Step};
use crate::cluster::{Cluster, NodeState};
use crate::facts::{Facts, Found, Installation, Machine, Reason};

/// With fewer replicas, a shard needs all of them.
const REPLICAS_WITH_A_SPARE: usize = 3;

/// A machine of the file.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) machine: &'a Machine,
    found: &'a Found,
}

impl<'a> Target<'a> {
    pub(super) fn name(self) -> String {
        self.machine.name.clone()
    }

    fn key(self, service: Service) -> (&'a str, Service) {
        (self.machine.name.as_str(), service)
    }

    /// Returns true if its next installation takes this service away.
    fn drops(self, service: Service) -> bool {
        !self.machine.runs.contains(&service) && self.found.unit(service).is_installed
    }
}

/// A plan in the making. The fields below it describe the state after its last step.
pub(super) struct Planner<'a> {
    pub(super) facts: &'a Facts,
    pub(super) members: &'a Members,
    pub(super) plan: Plan,
    pub(super) working_nodes: BTreeSet<u64>,
    pub(super) ready_servers: BTreeSet<&'a str>,
    pub(super) are_nodes_removed: bool,
    /// True while a backup service that has failed to start must wait for all other work.
    pub(super) postpones_backups: bool,
    /// True until the cluster version is raised. An API server that starts before that does not become ready.
    awaits_raise: bool,
    hosts_with_package: BTreeSet<&'a str>,
    installed: BTreeSet<&'a str>,
    started: BTreeSet<(&'a str, Service)>,
    stopped: BTreeSet<(&'a str, Service)>,
    /// Services that were started, and that no step waits for yet.
    unawaited: BTreeSet<(&'a str, Service)>,
    drained: BTreeSet<u64>,
    readdressed: BTreeSet<u64>,
}

impl<'a> Planner<'a> {
    pub(super) fn new(facts: &'a Facts, members: &'a Members) -> Self {
        let nodes = facts.cluster.iter().flat_map(|it| &it.nodes);
        let all = facts.machines.iter().filter_map(Machine::with_found);
        let ready = all.filter(|(_, found)| found.unit(Service::Api).is_ready);

        // A service that moves must work in its new place before the old one ends.
        let mut hosts = facts.machines.iter().filter_map(Machine::with_found);
        let has_backups = hosts.any(|(_, found)| found.unit(Service::Backup).is_running);

        let mut planner = Self {
            facts,
            members,
            plan: Plan::default(),
            working_nodes: nodes
                .filter(|(_, it)| it.state == NodeState::Up)
                .map(|(id, _)| *id)
                .collect(),
            ready_servers: ready.map(|(it, _)| it.name.as_str()).collect(),
            are_nodes_removed: false,
            postpones_backups: !has_backups && !facts.pending.failed_backups.is_empty(),
            awaits_raise: needs_raise(facts),
            hosts_with_package: BTreeSet::new(),
            installed: BTreeSet::new(),
            started: BTreeSet::new(),
            stopped: BTreeSet::new(),
            unawaited: facts
                .pending
                .starting
                .iter()
                .map(|(name, it)| (name.as_str(), *it))
                .collect(),
            drained: facts.pending.drained.clone(),
            readdressed: BTreeSet::new(),
        };
        planner.unawaited.retain(|(name, _)| !members.joins(name));
        planner
    }

    pub(super) fn push(&mut self, step: Step) {
        self.plan.steps.push(step);
    }

    pub(super) fn targets(&self) -> std::vec::IntoIter<Target<'a>> {
        let facts = self.facts;
        let all: Vec<_> =
            facts.reached().map(|(machine, found)| Target { machine, found }).collect();
        all.into_iter()
    }

    /// Leaves out the machines whose installation would stop a node that is still a member.
    fn free_targets(&self) -> Vec<Target<'a>> {
        let is_member =
            |node: u64| self.facts.cluster.as_ref().is_none_or(|it| it.nodes.contains_key(&node));
        let is_held =
            |it: &Target<'_>| it.drops(Service::Node) && it.found.data.is_some_and(is_member);
        self.targets().filter(|it| self.are_nodes_removed || !is_held(it)).collect()
    }

    pub(super) fn node_of(&self, target: Target<'a>) -> Option<u64> {
        self.members.ids.get(&target.machine.name).copied()
    }

    pub(super) fn is_running(&self, target: Target<'a>, service: Service) -> bool {
        let key = target.key(service);
        self.started.contains(&key)
            || (target.found.unit(service).is_running && !self.stopped.contains(&key))
    }

    /// Returns true if a service runs, and needs no restart.
    pub(super) fn is_current(&self, target: Target<'a>, service: Service) -> bool {
        self.is_running(target, service) && self.restart_reason(target, service).is_none()
    }

    fn restart_reason(&self, target: Target<'a>, service: Service) -> Option<Reason> {
        let is_old_process =
            self.is_running(target, service) && !self.started.contains(&target.key(service));
        if !is_old_process || !target.machine.runs.contains(&service) {
            None
        } else if self.is_requested(target, service) {
            Some(Reason::Requested)
        } else if self.new_package(target).is_some() {
            Some(Reason::Program)
        } else {
            target.found.unit(service).outdated
        }
    }

    fn is_requested(&self, target: Target<'a>, service: Service) -> bool {
        self.facts.request.restarts.contains(&(target.name(), service))
    }

    fn new_package(&self, target: Target<'a>) -> Option<String> {
        let version = &self.facts.request.package.as_ref()?.version;
        (target.found.package.as_ref() != Some(version)).then(|| version.clone())
    }

    /// Returns a machine's node and its address in the file, if the cluster's record has another.
    pub(super) fn new_address(&self, target: Target<'a>) -> Option<(u64, String)> {
        let (node, endpoint) = (self.node_of(target)?, target.machine.endpoint.as_ref()?);
        let known = self.facts.cluster.as_ref()?.nodes.get(&node)?;
        (known.address != *endpoint).then(|| (node, endpoint.clone()))
    }

    /// Plans all that must come before an installation of a machine's files.
    fn prepare(&mut self, target: Target<'a>) -> Result<(), Refusal> {
        // New settings must not meet an old program.
        if let Some(version) = self.new_package(target)
            && self.hosts_with_package.insert(target.machine.host.as_str())
        {
            self.push(Step::InstallPackage { machine: target.name(), version });
        }

        if target.drops(Service::Api) {
            self.plan.questions.insert(Question::RemoveService(target.name(), Service::Api));
            if self.is_running(target, Service::Api) {
                let guard = self.guard_api(&target.machine.name)?;
                self.stop(target, Service::Api, guard);
            }
        }
        self.installed.insert(target.machine.name.as_str());
        Ok(())
    }

    pub(super) fn stop(&mut self, target: Target<'a>, service: Service, guard: Guard) {
        self.stopped.insert(target.key(service));
        if service == Service::Api {
            self.ready_servers.remove(target.machine.name.as_str());
        }
        self.push(Step::Stop { machine: target.name(), service, guard });
    }

    fn install(&mut self, target: Target<'a>) -> Result<(), Refusal> {
        if !self.installed.contains(target.machine.name.as_str()) {
            self.prepare(target)?;
            self.push(Step::Install { machine: target.name() });
        }
        Ok(())
    }

    fn start(&mut self, target: Target<'a>, service: Service) -> Result<(), Refusal> {
        // Without data, a node may only join a cluster that is known to run.
        let has_begun = self.facts.cluster.as_ref().is_some_and(|it| it.has_begun);
        let has_data = target.found.data.is_some() && target.found.data == self.node_of(target);
        let may_start = has_begun || has_data || !target.machine.runs_node();

        let is_postponed = match service {
            Service::Node => false,
            Service::Api => self.awaits_raise,
            Service::Backup => self.postpones_backups,
        };

        if may_start && !is_postponed && !self.is_running(target, service) {
            self.prepare(target)?;
            self.push(Step::Start { machine: target.name(), service });
            self.note_start(target, service);
        }
        Ok(())
    }

    fn restart(&mut self, target: Target<'a>, service: Service) -> Result<(), Refusal> {
        let Some(reason) = self.restart_reason(target, service) else { return Ok(()) };
        let guard = match service {
            Service::Node => self.guard_node(target)?,
            Service::Api => self.guard_api(&target.machine.name)?,
            Service::Backup => Guard::None,
        };
        if service == Service::Api && reason == Reason::Settings && self.works(target, service) {
            self.check_new_settings()?;
        }

        self.prepare(target)?;
        self.push(Step::Restart { machine: target.name(), service, reason, guard });
        self.note_start(target, service);
        Ok(())
    }

    /// Refuses to spread settings with which an API server has not become ready.
    fn check_new_settings(&self) -> Result<(), Refusal> {
        let is_stuck = |it: &Target<'a>| {
            it.machine.runs.contains(&Service::Api)
                && self.is_current(*it, Service::Api)
                && !self.works(*it, Service::Api)
        };
        match self.targets().find(is_stuck) {
            Some(stuck) => Err(Refusal::UnprovenSettings { machine: stuck.name() }),
            None => Ok(()),
        }
    }

    fn note_start(&mut self, target: Target<'a>, service: Service) {
        self.started.insert(target.key(service));
        self.unawaited.insert(target.key(service));
    }

    /// Starts the nodes that the cluster has, with no other service, and before the folder is written.
    pub(super) fn start_member_nodes(&mut self) -> Result<(), Refusal> {
        let is_member = |it: &Target<'a>| {
            it.machine.runs_node()
                && it.found.installation == Installation::Own
                && !self.members.joins(&it.machine.name)
        };
        let targets: Vec<_> = self.targets().filter(is_member).collect();

        for &target in &targets {
            self.start(target, Service::Node)?;
        }
        self.restart_hung_nodes(&targets)?;
        self.settle(&[Service::Node]);
        Ok(())
    }

    /// Starts all stopped services before it waits for any, because they may need one another.
    pub(super) fn start_all(&mut self) -> Result<(), Refusal> {
        // A new node needs a running one to join, and an API server ends only after another has started.
        let mut targets = self.free_targets();
        targets
            .sort_by_key(|it| (it.drops(Service::Api), it.found.installation != Installation::Own));

        // A service that can't start must not keep them from the other machines.
        self.install_certificates(&targets)?;

        for &target in &targets {
            if target.drops(Service::Api) {
                self.settle(&[Service::Api]);
            }
            for &service in &target.machine.runs {
                self.start(target, service)?;
            }
        }
        self.restart_hung_nodes(&targets)?;
        self.settle(&Service::ALL);
        Ok(())
    }

    /// Helps running services that may take no part until they get new certificates.
    fn install_certificates(&mut self, targets: &[Target<'a>]) -> Result<(), Refusal> {
        for &target in targets {
            let is_own = target.found.installation == Installation::Own;
            let loses_service = Service::ALL.into_iter().any(|it| target.drops(it));
            let has_new_keys = target.machine.renews || target.found.has_other_certificates;

            // With a joiner, the folder may still lack certificates that this machine needs.
            if has_new_keys && is_own && !loses_service && self.members.joiners.is_empty() {
                self.install(target)?;
            }
        }
        Ok(())
    }

    fn restart_hung_nodes(&mut self, targets: &[Target<'a>]) -> Result<(), Refusal> {
        for &target in targets {
            if self.needs_no_guard(target) {
                self.restart(target, Service::Node)?;
            }
        }
        Ok(())
    }

    /// Restarts one service at a time, in the order of an upgrade, and installs the files that need no restart.
    pub(super) fn restart_all(&mut self) -> Result<(), Refusal> {
        let mut services = Service::ALL;
        if is_rollback(self.facts) {
            services.reverse();
        }

        for service in services {
            if service == Service::Api {
                self.raise_version()?;
            }

            // Failing services come first, since the others may need them.
            let mut targets = self.free_targets();
            targets.sort_by_key(|it| (self.works(*it, service), !self.is_requested(*it, service)));
            for target in targets {
                self.restart(target, service)?;
                self.settle(&[service]);
            }
        }

        for target in self.free_targets() {
            let is_successor =
                self.facts.replacement(&target.machine.name).is_some_and(|it| !it.has_new_keys);
            if target.found.needs_install || target.machine.renews || is_successor {
                self.install(target)?;
            }
        }
        Ok(())
    }

    /// Raises the cluster version if that is due, and goes on with the API servers that have waited for it.
    fn raise_version(&mut self) -> Result<(), Refusal> {
        if !mem::take(&mut self.awaits_raise) {
            return Ok(());
        }
        self.push(Step::RaiseVersion);

        for target in self.targets() {
            if self.is_current(target, Service::Api) && !self.works(target, Service::Api) {
                self.unawaited.insert(target.key(Service::Api));
            }
        }
        self.start_all()
    }

    fn works(&self, target: Target<'a>, service: Service) -> bool {
        match service {
            Service::Node => {
                self.node_of(target).is_some_and(|it| self.working_nodes.contains(&it))
            }
            Service::Api => self.ready_servers.contains(target.machine.name.as_str()),
            Service::Backup => true,
        }
    }

    /// Completes the starts of these services, also those of an earlier run.
    fn settle(&mut self, services: &[Service]) {
        for target in self.targets() {
            if let Some((node, endpoint)) = self.new_address(target)
                && self.is_current(target, Service::Node)
                && self.readdressed.insert(node)
            {
                self.push(Step::SetAddress { node, endpoint });
            }
        }

        for &service in services {
            if service == Service::Api && self.awaits_raise {
                continue;
            }
            for target in self.targets() {
                if self.is_current(target, service) && self.unawaited.remove(&target.key(service)) {
                    self.await_service(target, service);
                }
            }
        }

        for target in self.targets() {
            if let Some(node) = self.node_of(target)
                && self.works(target, Service::Node)
                && self.is_current(target, Service::Node)
                && self.drained.remove(&node)
            {
                self.push(Step::UndoDrain { node });
            }
        }
    }

    fn await_service(&mut self, target: Target<'a>, service: Service) {
        match (service, self.node_of(target)) {
            (Service::Node, Some(node)) => {
                self.working_nodes.insert(node);
            }
            (Service::Api, _) => {
                self.ready_servers.insert(target.machine.name.as_str());
            }
            (Service::Node | Service::Backup, _) => {}
        }
        self.push(Step::Await { machine: target.name(), service });
    }

    /// Returns true if a node does not answer, and the cluster may be unable to meet any condition without it.
    fn needs_no_guard(&self, target: Target<'a>) -> bool {
        let Some(node) = self.node_of(target) else { return false };
        let is_requested = self.is_requested(target, Service::Node);

        match &self.facts.cluster {
            // A cluster that has just answered is busy, or cut off from this computer.
            None => is_requested && !self.facts.has_answered,
            Some(cluster) if cluster.state_of(node) != NodeState::Silent => false,
            Some(cluster) => {
                let is_needed =
                    !cluster.is_majority(&self.working_nodes) && !cluster.is_working(node);
                is_needed && (is_requested || self.facts.replicas < REPLICAS_WITH_A_SPARE)
            }
        }
    }

    fn guard_node(&mut self, target: Target<'a>) -> Result<Guard, Refusal> {
        let facts = self.facts;
        let Some(node) = self.node_of(target) else { return Ok(Guard::None) };
        let Some(cluster) = &facts.cluster else {
            if let Some(&machine) = self.ready_servers.first() {
                return Err(Refusal::OutOfReach { machine: machine.to_owned() });
            }
            self.plan.questions.insert(Question::RestartUnchecked);
            return Ok(Guard::None);
        };
        if self.needs_no_guard(target) {
            return Ok(Guard::None);
        }

        let mut needed = self.working_nodes.clone();
        let guard = if facts.replicas < REPLICAS_WITH_A_SPARE {
            self.plan.questions.insert(Question::InterruptSales);
            Guard::Selling
        } else {
            needed.remove(&node);
            Guard::Majority
        };

        match cluster.is_majority(&needed) {
            true => Ok(guard),
            false => Err(self.no_majority(cluster, target.name(), node)),
        }
    }

    pub(super) fn no_majority(&self, cluster: &Cluster, machine: String, node: u64) -> Refusal {
        let machine_of = |id: u64| {
            self.members.ids.iter().find(|(_, it)| **it == id).map(|(name, _)| name.clone())
        };
        let down =
            cluster.nodes.keys().filter(|id| **id != node && !self.working_nodes.contains(*id));
        Refusal::NoMajority { machine, down: down.map(|id| (*id, machine_of(*id))).collect() }
    }

    pub(super) fn guard_api(&self, machine: &str) -> Result<Guard, Refusal> {
        let is_other =
            |it: &Target<'_>| it.machine.name != machine && it.machine.runs.contains(&Service::Api);
        let has_ready_other = self.ready_servers.iter().any(|it| *it != machine);

        let found = self.facts.machine(machine).and_then(|it| it.found.as_ref().ok());
        let may_serve = found.is_some_and(|it| it.unit(Service::Api).is_silent)
            && !self.facts.request.restarts.contains(&(machine.to_owned(), Service::Api));

        match self.targets().find(is_other) {
            _ if has_ready_other => Ok(Guard::OtherServer),
            None => Ok(Guard::None),
            Some(other) if self.ready_servers.contains(machine) => {
                Err(Refusal::LastApiServer { machine: machine.to_owned(), other: other.name() })
            }
            Some(_) if may_serve => Err(Refusal::SilentApiServer { machine: machine.to_owned() }),
            Some(_) => Ok(Guard::OtherServer),
        }
    }
}
