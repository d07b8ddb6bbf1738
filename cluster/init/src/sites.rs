//! The machines that `rowctl cluster apply` works on: those of the cluster file, and those that have left it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::Context as _;

use super::file::{Install, Service};
use super::folder::{self, BOOTSTRAP};
use super::plan::Machine;
use super::record::KnownMachine;
use super::setup::Setup;
use super::units::unit_name;

/// A machine with the way to it, and its places on its host. None of this needs a certificate or a new node's id.
#[derive(Clone, Debug)]
pub struct Site {
    pub name: String,
    /// Without brackets. `None` if the machine has left the file, and the stored record lacks its address.
    pub address: Option<String>,
    /// `None` for this computer.
    pub ssh: Option<String>,
    /// True if the file gives it another address than the record has.
    pub has_moved: bool,
    /// True if it runs an API server, and the record has the pictures in a directory of its host alone.
    pub keeps_pictures: bool,
    /// Empty if it has left the file.
    pub runs: BTreeSet<Service>,
    /// The id of the node that it runs, or that it ran last. `None` for a new node.
    pub node: Option<u64>,
    /// Differs from `node` if the file names another id.
    pub recorded_node: Option<u64>,
    /// The address of that node.
    pub endpoint: Option<String>,
    pub user: String,
    pub config_dir: String,
    pub data_dir: String,
    pub unit_dir: String,
    /// The units of all services, also of those that it does not run.
    pub units: BTreeMap<Service, String>,
    /// Its own folder on this computer.
    pub folder: PathBuf,
}

impl Site {
    /// Returns a name that is equal for machines which share a host.
    pub fn host(&self) -> &str {
        match self.address.as_deref() {
            Some(address) if is_loopback(address) => "localhost",
            Some(address) => address,
            None => "",
        }
    }

    /// Returns the file that lets the machine's first installation begin an empty cluster.
    pub fn bootstrap_file(&self) -> PathBuf {
        self.folder.join(BOOTSTRAP)
    }
}

fn is_loopback(address: &str) -> bool {
    address == "localhost" || address.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

impl Setup {
    pub fn cluster_id(&self) -> &str {
        &self.record.cluster
    }

    pub const fn replicas(&self) -> usize {
        self.record.replicas
    }

    /// Returns true if the file names the keys of the backups, so that the folder's key is not used.
    pub const fn names_recipients(&self) -> bool {
        !self.plan.file.backup.recipients.is_empty()
    }

    /// Returns the machines of the file in its order, and then those that only the record has.
    pub fn sites(&self) -> Vec<Site> {
        let listed = self.plan.machines.iter().map(|it| self.listed_site(it));
        let former = self.record.machines.iter().filter(|(name, _)| !self.lists(name));
        listed.chain(former.map(|(name, known)| self.former_site(name, known))).collect()
    }

    /// Lets a machine's service get a new certificate, although that of an earlier one with its name was revoked.
    pub fn allow_new_certificate(&mut self, name: &str, service: Service) {
        if let Some(machine) = self.plan.machines.iter_mut().find(|it| it.name == name) {
            machine.new_services.insert(service);
        }
    }

    /// Writes the folder, and takes its new record as the base of later changes.
    pub fn commit(&mut self) -> anyhow::Result<()> {
        self.record = self.write()?.record;
        Ok(())
    }

    /// Drops the machines and nodes that the file lacks from the record, and deletes the folders of those machines.
    /// [`Self::commit`] stores the record.
    pub fn forget_former_machines(&mut self) -> anyhow::Result<()> {
        for site in self.sites() {
            if site.runs.is_empty() {
                if site.folder.exists() {
                    fs::remove_dir_all(&site.folder)
                        .with_context(|| format!("delete {}", site.folder.display()))?;
                }
                self.record.machines.remove(&site.name);
            } else if !site.runs.contains(&Service::Node)
                && let Some(known) = self.record.machines.get_mut(&site.name)
            {
                (known.node, known.endpoint) = (None, None);
            }
        }
        Ok(())
    }

    fn lists(&self, name: &str) -> bool {
        self.plan.machines.iter().any(|it| it.name == name)
    }

    /// Returns a machine of which only the places are known.
    fn bare_site(&self, name: &str, shares_host: bool) -> Site {
        let Install { user, config_dir, data_dir, unit_dir, .. } = &self.plan.file.install;
        let own = |dir: &str| match shares_host {
            true => format!("{}/machine-{name}", dir.trim_end_matches('/')),
            false => dir.trim_end_matches('/').to_owned(),
        };
        let unit = |service: Service| (service, unit_name(service, shares_host.then_some(name)));

        let known = self.record.machines.get(name);
        let recorded_node = known.and_then(|it| it.node).map(|id| id as u64);
        Site {
            name: name.to_owned(),
            address: None,
            ssh: None,
            has_moved: false,
            keeps_pictures: false,
            runs: BTreeSet::new(),
            node: recorded_node,
            recorded_node,
            endpoint: known.and_then(|it| it.endpoint.clone()),
            user: user.clone(),
            config_dir: own(config_dir),
            data_dir: own(data_dir),
            unit_dir: unit_dir.clone(),
            units: BTreeMap::from(Service::ALL.map(unit)),
            folder: folder::of_machine(&self.dir, name),
        }
    }

    fn listed_site(&self, machine: &Machine) -> Site {
        let mut site = self.bare_site(&machine.name, machine.shares_host);
        let old_address =
            self.record.machines.get(&machine.name).and_then(|it| it.address.as_ref());

        site.address = Some(machine.bare_address().to_owned());
        site.ssh.clone_from(&machine.ssh);
        site.has_moved = old_address.is_some_and(|it| *it != machine.address);
        site.runs.clone_from(&machine.runs);

        let pictures_host = self.record.pictures.as_ref().and_then(|it| it.host.as_ref());
        site.keeps_pictures = machine.runs.contains(&Service::Api)
            && pictures_host.is_some_and(|host| machine.host == *host);
        if machine.runs.contains(&Service::Node) {
            site.node = (!machine.needs_node_id).then_some(machine.node as u64);
            site.endpoint = Some(machine.endpoint());
        }
        site
    }

    fn former_site(&self, name: &str, known: &KnownMachine) -> Site {
        let shares_host = known.data_dir.ends_with(&format!("/machine-{name}"));
        let mut site = self.bare_site(name, shares_host);
        site.data_dir.clone_from(&known.data_dir);

        // A stored record may have only the addresses of the nodes that founded the cluster.
        let node_host = known.endpoint.as_deref().and_then(|it| Some(it.rsplit_once(':')?.0));
        let address = known.address.as_deref().or(node_host).map(|it| it.trim_matches(['[', ']']));
        let default_ssh = |host: &str| match &self.plan.file.install.ssh_user {
            Some(user) => format!("{user}@{host}"),
            None => host.to_owned(),
        };

        site.address = address.map(str::to_owned);
        site.ssh =
            known.ssh.clone().or_else(|| address.filter(|it| !is_loopback(it)).map(default_ssh));
        site
    }
}
