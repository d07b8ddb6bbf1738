//! Facts of a healthy cluster that matches its file, and ways to change them.

use std::collections::BTreeSet;

use rowlock_cluster_apply::cluster::{Cluster, Node, NodeState, Shard};
use rowlock_cluster_apply::facts::{Facts, Failure, Found, Installation, Machine, Reason, Unit};
use rowlock_cluster_apply::package::{Package, Release};
use rowlock_cluster_apply::pending::Replacement;
use rowlock_cluster_apply::plan::{Plan, Refusal, Step, plan};
use rowlock_cluster_init::Service::{self, Api, Backup};
use rowlock_tls::{Identity, Role};

pub(crate) const NODE: Service = Service::Node;

pub(crate) struct Shop(pub(crate) Facts);

pub(crate) fn identity(role: Role, name: &str) -> Identity {
    Identity::new(&"0".repeat(32), role, name).unwrap()
}

impl Shop {
    /// The example's cluster.
    pub(crate) fn new() -> Self {
        Self::of(&[("a", &[NODE, Api]), ("b", &[NODE, Api]), ("c", &[NODE, Backup])], 3)
    }

    /// Every machine has a node. Shard N has its replicas on node N + 1 and on those after it.
    pub(crate) fn of(machines: &[(&str, &[Service])], replicas: usize) -> Self {
        let mut shop = Self(Facts { replicas, is_folder_current: true, ..Facts::default() });
        let ids: Vec<u64> = (1..).take(machines.len()).collect();
        let mut cluster =
            Cluster { has_begun: true, last_node: ids.len() as u64, ..Cluster::default() };

        for (position, (&id, (name, runs))) in ids.iter().zip(machines).enumerate() {
            shop.add(name, runs);
            shop.machine(name).node = Some(id);

            let found = shop.found(name);
            (found.installation, found.has_newest_mark, found.needs_install) =
                (Installation::Own, true, false);
            (found.data, found.data_version) = (Some(id), 4);
            for &service in *runs {
                let unit = Unit {
                    is_installed: true,
                    is_running: true,
                    is_ready: service == Api,
                    is_silent: false,
                    outdated: None,
                };
                found.units.insert(service, unit);
            }

            cluster.nodes.insert(id, working_node(name));
            let places: BTreeSet<u64> =
                ids.iter().copied().cycle().skip(position).take(replicas).collect();
            cluster.shards.push(Shard {
                leader: Some(id),
                voters: places.clone(),
                caught_up: places.clone(),
                wanted: places,
                ..Shard::default()
            });
        }
        shop.0.cluster = Some(cluster);
        shop
    }

    /// Adds a machine to the file. Its host has only the package.
    pub(crate) fn add(&mut self, name: &str, runs: &[Service]) {
        let found = Found {
            program: Some("/usr/bin/rowctl".to_owned()),
            architecture: Some("amd64".to_owned()),
            package: Some("0.3.0".to_owned()),
            needs_install: true,
            ..Found::default()
        };
        self.0.machines.push(Machine {
            name: name.to_owned(),
            host: name.to_owned(),
            runs: runs.iter().copied().collect(),
            node: None,
            endpoint: runs.contains(&NODE).then(|| format!("{name}:6800")),
            has_moved: false,
            was_listed: false,
            install_command: format!("install {name}"),
            awaits_first_install: false,
            renews: false,
            has_unused_certificate: false,
            found: Ok(found),
        });
    }

    /// Takes a machine out of the file.
    pub(crate) fn remove(&mut self, name: &str) {
        let machine = self.machine(name);
        machine.runs.clear();
        machine.has_unused_certificate = true;
        self.0.certificates.unused.push(identity(Role::Api, name));
        self.0.is_folder_current = false;
    }

    pub(crate) fn machine(&mut self, name: &str) -> &mut Machine {
        self.0.machines.iter_mut().find(|it| it.name == name).unwrap()
    }

    pub(crate) fn found(&mut self, name: &str) -> &mut Found {
        self.machine(name).found.as_mut().unwrap()
    }

    pub(crate) fn unit(&mut self, name: &str, service: Service) -> &mut Unit {
        self.found(name).units.get_mut(&service).unwrap()
    }

    pub(crate) fn cluster(&mut self) -> &mut Cluster {
        self.0.cluster.as_mut().unwrap()
    }

    /// Lets a node hang.
    pub(crate) fn silence(&mut self, id: u64) {
        let node = self.cluster().nodes.get_mut(&id).unwrap();
        (node.state, node.is_reached) = (NodeState::Silent, false);
    }

    pub(crate) fn stop(&mut self, name: &str, service: Service) {
        *self.unit(name, service) = Unit { is_installed: true, ..Unit::default() };
        let node = self.machine(name).node;
        if let Some(id) = node.filter(|_| service == NODE) {
            self.silence(id);
        }
    }

    pub(crate) fn destroy(&mut self, name: &str) {
        self.stop(name, NODE);
        self.machine(name).found = Err(Failure::Unreachable("no route".to_owned()));
    }

    /// Gives a machine a new host, which has only the package.
    pub(crate) fn rebuild(&mut self, name: &str) {
        self.stop(name, NODE);
        let found = self.found(name);
        (found.installation, found.data, found.needs_install) = (Installation::None, None, true);
        found.units.clear();
    }

    /// Changes a setting of a service on all machines.
    pub(crate) fn change(&mut self, service: Service) {
        self.0.is_folder_current = false;
        for found in self.0.machines.iter_mut().filter_map(|it| it.found.as_mut().ok()) {
            if let Some(unit) = found.units.get_mut(&service) {
                unit.outdated = Some(Reason::Settings);
                found.needs_install = true;
            }
        }
    }

    pub(crate) fn request_restart(&mut self, name: &str) {
        let runs = self.machine(name).runs.clone();
        self.0.request.restarts.extend(runs.into_iter().map(|it| (name.to_owned(), it)));
    }

    pub(crate) fn request_replacement(&mut self, name: &str) {
        let node = self.machine(name).node;
        self.0.request.replacements.insert(name.to_owned());
        self.0
            .pending
            .replacements
            .insert(name.to_owned(), Replacement { node, has_new_keys: false });
    }

    pub(crate) fn request_package(&mut self, version: &str) {
        let (release, architecture) = (Release::parse(version).unwrap(), "amd64".to_owned());
        self.0.request.package =
            Some(Package { version: version.to_owned(), release, architecture });
    }

    #[track_caller]
    pub(crate) fn plan(&self) -> Plan {
        plan(&self.0).unwrap()
    }

    #[track_caller]
    pub(crate) fn refusal(&self) -> Refusal {
        plan(&self.0).unwrap_err()
    }

    /// Compares the steps, each as its kind, its machine and its service.
    #[track_caller]
    pub(crate) fn expect(&self, steps: &str) {
        let short = |step: &Step| {
            let (machine, service) = step.subject();
            let words = [Some(step.kind()), machine, service.map(Service::name)];
            words.into_iter().flatten().collect::<Vec<_>>().join(" ")
        };
        let expected: Vec<&str> =
            steps.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
        assert_eq!(self.plan().steps.iter().map(short).collect::<Vec<_>>(), expected);
    }
}

pub(crate) fn working_node(host: &str) -> Node {
    Node {
        address: format!("{host}:6800"),
        state: NodeState::Up,
        is_reached: true,
        ..Node::default()
    }
}
