//! The machines of a plan, with their addresses, node ids and directories.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::{Context as _, anyhow, bail, ensure};
use rowlock_cluster_base::context::saved::check_name;
use rowlock_proto::placement::parse_zone;

use super::addresses::{self, LOOPBACK, Resolver};
use super::{ClusterPlan, MACHINES_MAX, ports};
use crate::file::{self, File, Install, Port, Service};
use crate::record::{KnownMachine, Record};

pub(crate) struct Machine {
    pub(crate) name: String,
    /// An IPv6 address has its brackets.
    pub(crate) address: String,
    /// Equal for machines that share a host.
    pub(crate) host: String,
    /// True if its directories and units carry its name. A machine keeps them when others join or leave its host.
    pub(crate) shares_host: bool,
    /// `None` for this computer.
    pub(crate) ssh: Option<String>,
    pub(crate) zone: Option<String>,
    pub(crate) runs: BTreeSet<Service>,
    /// The id of its node, if it runs one.
    pub(crate) node: usize,
    /// True if its node is new to an existing cluster, which has yet to give it an id.
    pub(crate) needs_node_id: bool,
    /// Services that succeed others of the same name, and so may get a certificate after a revocation.
    pub(crate) new_services: BTreeSet<Service>,
    /// `None` to listen on all addresses, since its own is a name.
    listen: Option<IpAddr>,
    /// True if that name has only IPv6 addresses.
    pub(crate) is_ipv6_only: bool,
    /// True if the file names the port for its API server's metrics.
    pub(crate) has_given_metrics_port: bool,
    /// The ports of the services that it runs.
    pub(super) ports: BTreeMap<Port, u16>,
    /// The part of `ports` that it got by its position among the machines of its host.
    pub(crate) default_ports: BTreeMap<Port, u16>,
}

/// Plans the machines of a file, in its order.
pub(super) fn plan(file: &File, record: Option<&Record>) -> anyhow::Result<Vec<Machine>> {
    ensure!(file.machines.len() <= MACHINES_MAX, "there are more than {MACHINES_MAX} machines");

    let mut machines = Vec::new();
    for given in &file.machines {
        let machine = Machine::new(given, &machines, &file.install, record);
        machines.push(machine.with_context(|| format!("machine {:?}", given.name))?);
    }

    let has_backup = machines.iter().any(|it| it.runs.contains(&Service::Backup));
    let first_node = machines.iter_mut().find(|it| it.runs.contains(&Service::Node));
    let first_node =
        first_node.context("no machine runs a node: add \"node\" to the `runs` of three")?;
    if !has_backup && file.isolation.is_none() {
        first_node.runs.insert(Service::Backup);
    }

    let has_remote = machines.iter().any(|it| !it.is_local());
    if let Some(local) = machines.iter().find(|it| it.is_local() && has_remote) {
        bail!("machine {} has a loopback address, which the other hosts can't reach", local.name);
    }

    choose_directories(&mut machines, &file.install, record)?;
    ports::complete(&mut machines)?;
    Ok(machines)
}

/// Gives new machines that share a host their own directories. Known machines stay where their data is.
fn choose_directories(
    machines: &mut [Machine],
    install: &Install,
    record: Option<&Record>,
) -> anyhow::Result<()> {
    let hosts: Vec<String> = machines.iter().map(|it| it.host.clone()).collect();
    let plain_dir = install.data_dir.trim_end_matches('/');
    let mut plain_dir_users = BTreeMap::new();

    for machine in machines {
        let known = record.and_then(|it| it.machines.get(&machine.name));
        machine.shares_host = match known.map(|it| it.data_dir.as_str()) {
            Some(dir) if dir == plain_dir => false,
            Some(dir) if dir == subdirectory(plain_dir, &machine.name) => true,
            Some(_) | None => hosts.iter().filter(|it| **it == machine.host).count() > 1,
        };

        if !machine.shares_host
            && let Some(other) = plain_dir_users.insert(machine.host.clone(), machine.name.clone())
        {
            bail!(
                "machines {other} and {} both have their data in {plain_dir}, so they can't share a host: replace \
                 one of them by a machine with a new name",
                machine.name
            );
        }
    }
    Ok(())
}

fn subdirectory(dir: &str, machine: &str) -> String {
    format!("{dir}/machine-{machine}")
}

impl Machine {
    fn new(
        given: &file::Machine,
        earlier: &[Self],
        install: &Install,
        record: Option<&Record>,
    ) -> anyhow::Result<Self> {
        check_name(&given.name)?;
        let is_taken = earlier.iter().any(|it| it.name.eq_ignore_ascii_case(&given.name));
        ensure!(!is_taken, "another machine has this name");

        let runs = BTreeSet::from_iter(given.runs.clone().unwrap_or_else(|| vec![Service::Node]));
        ensure!(!runs.is_empty(), "`runs` is empty: list \"node\", \"api\" or \"backup\"");

        let (address, ip) = addresses::parse(&given.address)?;
        let is_local = ip.is_some_and(|it| it.is_loopback());
        let host = if is_local { LOOPBACK.to_owned() } else { address.clone() };

        let default_ssh = (!is_local).then(|| address.trim_matches(['[', ']']));
        let ssh = match given.ssh.as_deref().or(default_ssh) {
            Some(text) => Some(addresses::ssh_destination(text, install.ssh_user.as_deref())?),
            None => None,
        };

        let known = record.and_then(|it| it.machines.get(&given.name));
        let node = given.node.or(known.and_then(|it| it.node));
        let earlier_nodes = earlier.iter().filter(|it| it.runs.contains(&Service::Node)).count();

        // At another address, the old ports may be taken.
        let unmoved: Option<&KnownMachine> =
            known.filter(|it| it.address.as_ref() == Some(&address));
        let mut ports = ports::given(given, &runs)?;
        let mut default_ports = unmoved.map(|it| it.default_ports.clone()).unwrap_or_default();
        default_ports.retain(|port, _| runs.contains(&port.service()) && !ports.contains_key(port));
        ports.extend(default_ports.clone());

        Ok(Self {
            name: given.name.clone(),
            shares_host: false,
            new_services: BTreeSet::new(),
            zone: given.zone.as_deref().map(parse_zone).transpose().map_err(|it| anyhow!(it))?,
            node: node.unwrap_or(earlier_nodes + 1),
            needs_node_id: record.is_some() && runs.contains(&Service::Node) && node.is_none(),
            listen: given.listen.or(ip),
            is_ipv6_only: unmoved.is_some_and(|it| it.is_ipv6_only),
            has_given_metrics_port: given.api_metrics_port.is_some(),
            address,
            host,
            ssh,
            runs,
            ports,
            default_ports,
        })
    }

    pub(crate) fn is_local(&self) -> bool {
        self.host == LOOPBACK
    }

    /// Returns the address without the brackets of IPv6.
    pub(crate) fn bare_address(&self) -> &str {
        self.address.trim_matches(['[', ']'])
    }

    /// Returns its part of one of the directories in `[install]`.
    pub(crate) fn own_dir(&self, dir: &str) -> String {
        let dir = dir.trim_end_matches('/');
        if self.shares_host { subdirectory(dir, &self.name) } else { dir.to_owned() }
    }

    /// A machine without IPv6 can't listen on `::`, so only a name that needs it gets that.
    pub(crate) fn listen_ip(&self) -> IpAddr {
        match (self.listen, self.is_ipv6_only) {
            (Some(ip), _) => ip,
            (None, true) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            (None, false) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        }
    }

    /// Returns the socket address of a service that the machine runs.
    pub(crate) fn listener(&self, port: Port) -> SocketAddr {
        SocketAddr::new(self.listen_ip(), self.ports.get(&port).copied().unwrap_or_default())
    }

    fn address_of(&self, port: Port) -> String {
        format!("{}:{}", self.address, self.listener(port).port())
    }

    pub(crate) fn endpoint(&self) -> String {
        self.address_of(Port::Node)
    }

    pub(crate) fn api_url(&self) -> String {
        format!("http://{}", self.address_of(Port::Api))
    }

    /// Returns the host and port to scrape. If `listen` names another interface than `address`, the metrics are there.
    pub(crate) fn metrics_target(&self, port: Port) -> String {
        let listener = self.listener(port);
        let is_remote_loopback = listener.ip().is_loopback() && !self.is_local();
        if listener.ip().is_unspecified() || is_remote_loopback {
            self.address_of(port)
        } else {
            listener.to_string()
        }
    }
}

impl ClusterPlan {
    /// Finds the machines whose names have only IPv6 addresses. A name that can't be resolved keeps its last result.
    pub(crate) fn resolve_names(&mut self, resolver: Resolver) {
        let named = self.machines.iter().filter(|it| it.listen.is_none());
        let resolved = addresses::resolve(named.map(|it| it.address.clone()).collect(), resolver);

        for machine in &mut self.machines {
            if let Some(found) = resolved.get(&machine.address) {
                machine.is_ipv6_only = found.iter().all(IpAddr::is_ipv6);
            }
        }
    }
}
