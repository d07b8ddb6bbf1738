//! Checks a cluster file, and fills in its defaults.
//!
//! Invariant: names, addresses and directories of a [`ClusterPlan`] have no character that a shell or systemd interprets.
//! Other text has no control character, or goes only into TOML.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::path::Path;

use anyhow::{Context as _, anyhow, bail, ensure};
use rowlock_cluster_base::context::saved::check_name;
use rowlock_location::Location;
use rowlock_proto::placement::parse_zone;
use rowlock_proto::shard::SLOTS;

use super::file::{self, File, Service, Variables};

/// The limits of `rowlock-node`.
const MACHINES_MAX: usize = 999;
const REPLICAS_MAX: usize = 7;
/// Services have no right to listen on lower ports.
const PORT_MIN: u16 = 1024;
/// A misspelt variable would be ignored, and Rowlock's others would override the file's settings.
const VARIABLES: &str = "AWS_ENDPOINT_URL AWS_REGION AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN \
    AWS_ENDPOINT_URL_S3 AWS_DEFAULT_REGION AWS_DISABLE_BULK_DELETE AWS_EC2_METADATA_DISABLED AWS_ROLE_ARN \
    AWS_WEB_IDENTITY_TOKEN_FILE ROWLOCK_STORE_RETRY_SECONDS ROWLOCK_LOG";
const LOOPBACK: &str = "localhost";

pub(super) struct ClusterPlan {
    pub(super) file: File,
    pub(super) machines: Vec<Machine>,
    pub(super) replicas: usize,
    /// `None` without API servers.
    pub(super) pictures: Option<String>,
}

pub(super) struct Machine {
    pub(super) name: String,
    /// An IPv6 address has its brackets.
    pub(super) address: String,
    /// Equal for machines that share a host.
    host: String,
    pub(super) shares_host: bool,
    pub(super) zone: Option<String>,
    pub(super) runs: BTreeSet<Service>,
    /// The id of its node, if it runs one.
    pub(super) node: usize,
    pub(super) node_listen: SocketAddr,
    pub(super) node_metrics: SocketAddr,
    pub(super) api_listen: SocketAddr,
    pub(super) api_metrics: Option<SocketAddr>,
}

impl Machine {
    fn new(given: &file::Machine, earlier: &[Self]) -> anyhow::Result<Self> {
        check_name(&given.name)?;
        let is_taken = earlier.iter().any(|it| it.name.eq_ignore_ascii_case(&given.name));
        ensure!(!is_taken, "another machine has this name");
        let (address, ip) = parse_address(&given.address)?;
        let host = if ip.is_loopback() { LOOPBACK.to_owned() } else { address.clone() };
        let runs = BTreeSet::from_iter(given.runs.clone().unwrap_or_else(|| vec![Service::Node]));
        ensure!(!runs.is_empty(), "`runs` is empty: list \"node\", \"api\" or \"backup\"");
        let running = |service| earlier.iter().filter(move |it| it.runs.contains(&service));
        let listen = |service: Service, port: Option<NonZeroU16>, first: u16| {
            let name = service.name();
            ensure!(
                port.is_none() || runs.contains(&service),
                "it has a port for {name:?}, which is not in its `runs`"
            );
            let next =
                first + u16::try_from(running(service).filter(|it| it.host == host).count())?;
            let port = port.map_or(next, NonZeroU16::get);
            ensure!(port >= PORT_MIN, "port {port} needs root: use {PORT_MIN} or higher");
            Ok(SocketAddr::new(given.listen.unwrap_or(ip), port))
        };
        let api_metrics = given.api_metrics_port.map(|port| listen(Service::Api, Some(port), 0));
        Ok(Self {
            name: given.name.clone(),
            zone: given.zone.as_deref().map(parse_zone).transpose().map_err(|it| anyhow!(it))?,
            node: given.node.unwrap_or_else(|| running(Service::Node).count() + 1),
            node_listen: listen(Service::Node, given.node_port, 6800)?,
            node_metrics: listen(Service::Node, given.node_metrics_port, 6900)?,
            api_listen: listen(Service::Api, given.api_port, 8080)?,
            api_metrics: api_metrics.transpose()?,
            shares_host: false,
            address,
            host,
            runs,
        })
    }

    pub(super) fn is_local(&self) -> bool {
        self.host == LOOPBACK
    }

    pub(super) fn endpoint(&self) -> String {
        format!("{}:{}", self.address, self.node_listen.port())
    }

    fn listeners(&self) -> impl Iterator<Item = (&'static str, SocketAddr)> {
        let all = [
            (Service::Node, "node-port", Some(self.node_listen)),
            (Service::Node, "node-metrics-port", Some(self.node_metrics)),
            (Service::Api, "api-port", Some(self.api_listen)),
            (Service::Api, "api-metrics-port", self.api_metrics),
        ];
        let used = all.into_iter().filter(|(service, ..)| self.runs.contains(service));
        used.filter_map(|(_, setting, addr)| Some((setting, addr?)))
    }
}

/// Returns an address as it stands before a port, and the IP address to listen on.
fn parse_address(text: &str) -> anyhow::Result<(String, IpAddr)> {
    if let Ok(ip) = text.parse().map(|ip: IpAddr| ip.to_canonical()) {
        ensure!(
            !ip.is_unspecified() && !ip.is_multicast(),
            "other machines can't connect to {ip}: give this machine's own address"
        );
        return Ok((if ip.is_ipv6() { format!("[{ip}]") } else { ip.to_string() }, ip));
    }
    let is_label = |label: &str| {
        label.starts_with(|it: char| it.is_ascii_alphanumeric())
            && label.chars().all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    ensure!(
        text.split('.').all(is_label) && text.contains(|it: char| it.is_ascii_alphabetic()),
        "{text:?} is not an IP address or a host name; a port belongs in `node-port` or `api-port`"
    );
    let name = text.to_ascii_lowercase();
    let ip = if name == LOOPBACK { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED };
    Ok((name, ip.into()))
}

pub(super) fn check_dir(dir: &str) -> anyhow::Result<()> {
    let is_plain = dir.chars().all(|it| it.is_ascii_alphanumeric() || "/-_.".contains(it));
    let is_direct = dir.split('/').all(|part| part != ".." && part != ".");
    ensure!(
        dir.starts_with('/') && Path::new(dir).parent().is_some() && is_plain && is_direct,
        "{dir:?} is not a valid directory: use an absolute path below /, of letters, digits, '-', '_' and '.'"
    );
    Ok(())
}

pub(super) fn is_bucket(place: &str) -> bool {
    rowlock_location::url(Path::new(place)).is_some()
}

/// Opens a bucket with the file's variables alone, as the machines will. Sends no request.
pub(super) fn open_bucket(url: &str, env: &Variables) -> anyhow::Result<Location> {
    Location::bucket_from(url, |name| env.get(name).filter(|it| !it.is_empty()).cloned())
}

fn check_place(place: &str, env: &Variables, table: &str) -> anyhow::Result<()> {
    for (name, value) in env {
        let is_own = ["AWS_", "ROWLOCK_"].iter().any(|it| name.to_uppercase().starts_with(it));
        let is_name = name.starts_with(|it: char| it.is_ascii_alphabetic())
            && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        ensure!(is_name, "{name:?} in {table} is not the name of a variable");
        ensure!(
            !is_own || VARIABLES.split(' ').any(|it| it == name),
            "{name} can't be set in {table}: choose among {VARIABLES}"
        );
        ensure!(!value.contains(char::is_control), "{name} in {table} has a control character");
        ensure!(value.trim() == value, "{name} in {table} begins or ends with a space");
        ensure!(!value.contains('…'), "{name} in {table} is still the example's: fill it in");
    }
    if !is_bucket(place) {
        return check_dir(place);
    }
    ensure!(!place.contains(char::is_control), "{place:?} has a control character");
    open_bucket(place, env).map(drop).with_context(|| format!("with the variables in {table}"))
}

impl ClusterPlan {
    pub(super) fn new(file: File) -> anyhow::Result<Self> {
        check_name(&file.name).context("name")?;
        check_name(&file.install.user).context("install.user")?;
        check_dir(&file.install.config_dir).context("install.config-dir")?;
        check_dir(&file.install.data_dir).context("install.data-dir")?;
        check_dir(&file.install.unit_dir).context("install.unit-dir")?;
        check_place(&file.backup.location, &file.backup.env, "[backup.env]")
            .context("backup.location")?;
        let machines = machines(&file.machines)?;
        let nodes = machines.iter().filter(|it| it.runs.contains(&Service::Node)).count();
        let (replicas, most) = (file.replicas.unwrap_or(nodes.min(3)), nodes.min(REPLICAS_MAX));
        ensure!(
            (1..=most).contains(&replicas),
            "replicas must be between 1 and {most} with these machines, not {replicas}"
        );
        if let Some(shards) = file.shards.filter(|it| !(1..=usize::from(SLOTS)).contains(it)) {
            bail!("shards must be between 1 and {SLOTS}, not {shards}");
        }
        let mut plan = Self { file, machines, replicas, pictures: None };
        let zoned = plan.running(Service::Node).find(|it| it.zone.is_some());
        if let Some((a, b)) = zoned.zip(plan.running(Service::Node).find(|it| it.zone.is_none())) {
            bail!("machine {} has a zone and {} has none: give every node one", a.name, b.name);
        }
        if plan.running(Service::Api).next().is_some() {
            plan.pictures = Some(plan.choose_pictures().context("api.pictures")?);
        } else {
            let is_unused = plan.file.api.settings.is_empty() && plan.file.api.pictures.is_none();
            ensure!(is_unused, "[api] has settings, but no machine has \"api\" in its `runs`");
        }
        Ok(plan)
    }

    pub(super) fn running(&self, service: Service) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(move |it| it.runs.contains(&service))
    }

    pub(super) fn check_node_ids(&self) -> anyhow::Result<()> {
        let mut names = BTreeMap::new();
        for Machine { name, node, .. } in self.running(Service::Node) {
            ensure!(
                (1..=MACHINES_MAX).contains(node),
                "machine {name}: `node` must be between 1 and {MACHINES_MAX}"
            );
            if let Some(other) = names.insert(node, name) {
                bail!(
                    "machines {other} and {name} both have node {node}: give each its own `node`"
                );
            }
        }
        Ok(())
    }

    pub(super) fn endpoints(&self) -> Vec<String> {
        self.running(Service::Node).map(Machine::endpoint).collect()
    }

    fn hosts(&self, services: &[Service]) -> usize {
        let machines = services.iter().flat_map(|it| self.running(*it));
        machines.map(|it| &it.host).collect::<BTreeSet<_>>().len()
    }

    pub(super) fn uses_sandbox(&self) -> bool {
        let settings = ["payment", "payment-former"].map(|it| self.file.api.settings.get(it));
        settings.into_iter().flatten().any(|it| it.to_string().contains("sandbox"))
    }

    fn choose_pictures(&self) -> anyhow::Result<String> {
        let File { api, backup, install, .. } = &self.file;
        let location = backup.location.trim_end_matches('/');
        let pictures = match (&api.pictures, location.strip_prefix("s3://")) {
            (Some(given), _) => {
                let (a, b) = (Path::new(given), Path::new(location));
                let overlaps = a.starts_with(b) || b.starts_with(a);
                ensure!(
                    !overlaps,
                    "{given} overlaps the backup location: choose a place beside it"
                );
                given.clone()
            }
            (None, Some(path)) if path.contains('/') => format!("{location}-pictures"),
            (None, Some(_)) => format!("{location}/pictures"),
            (None, None) if self.hosts(&[Service::Api, Service::Backup]) == 1 => {
                format!("{}/pictures", install.data_dir)
            }
            (None, None) => bail!(
                "API servers and backups run on several hosts, and need one place for pictures: set this to a \
                 directory that all of them mount, or to s3://bucket/prefix"
            ),
        };
        // The backup service reads them too.
        check_place(&pictures, &backup.env, "[backup.env]")?;
        api.env.iter().try_for_each(|env| check_place(&pictures, env, "[api.env]"))?;
        Ok(pictures)
    }

    /// Returns the risks of a plan that is valid.
    pub(super) fn warnings(&self) -> Vec<String> {
        let File { api, backup, install, .. } = &self.file;
        let zones: BTreeSet<_> = self.running(Service::Node).flat_map(|it| &it.zone).collect();
        let dirs = [&install.config_dir, &install.data_dir, &backup.location];
        let is_hidden = |dir: &String| {
            ["/home", "/root", "/tmp", "/var/tmp"].iter().any(|it| Path::new(dir).starts_with(it))
        };
        let sends_mail = ["smtp-url", "mail-dir"].iter().any(|it| api.settings.contains_key(*it));
        let risks = [
            (
                self.pictures.is_some() && !sends_mail,
                "no emails are sent, not even tickets: set api.smtp-url",
            ),
            (self.replicas < 3, "with fewer than three replicas, losing one node stops sales"),
            (
                self.hosts(&[Service::Node]) < self.running(Service::Node).count(),
                "nodes share a host, and will fail together",
            ),
            (
                (1..3).contains(&zones.len()),
                "with fewer than three zones, losing one can stop sales",
            ),
            (
                !is_bucket(&backup.location),
                "the backup location is a directory: mount another machine's disk there",
            ),
            (
                dirs.into_iter().chain(&self.pictures).any(is_hidden),
                "the units hide home and temporary directories: under systemd, use others",
            ),
            (
                self.uses_sandbox()
                    && self.hosts(&[Service::Api]) > 1
                    && !api.settings.contains_key("sandbox-ledger"),
                "each host knows only its own test payments: set api.sandbox-ledger to a shared file",
            ),
        ];
        risks.into_iter().filter(|(applies, _)| *applies).map(|(_, it)| it.to_owned()).collect()
    }
}

fn machines(given: &[file::Machine]) -> anyhow::Result<Vec<Machine>> {
    ensure!(given.len() <= MACHINES_MAX, "there are more than {MACHINES_MAX} machines");
    let mut machines = Vec::new();
    let mut on_host = BTreeMap::<String, usize>::new();
    for given in given {
        let machine =
            Machine::new(given, &machines).with_context(|| format!("machine {:?}", given.name))?;
        *on_host.entry(machine.host.clone()).or_default() += 1;
        machines.push(machine);
    }
    for machine in &mut machines {
        machine.shares_host = on_host[&machine.host] > 1;
    }
    let has_backup = machines.iter().any(|it| it.runs.contains(&Service::Backup));
    let first = machines.iter_mut().find(|it| it.runs.contains(&Service::Node));
    let first = first.context("no machine runs a node: add \"node\" to the `runs` of three")?;
    first.runs.extend((!has_backup).then_some(Service::Backup));
    if let Some(local) = machines.iter().find(|it| it.is_local() && on_host.len() > 1) {
        bail!("machine {} has a loopback address, which the other hosts can't reach", local.name);
    }
    check_ports(&machines)?;
    Ok(machines)
}

fn check_ports(machines: &[Machine]) -> anyhow::Result<()> {
    let mut used = BTreeMap::<_, Vec<(IpAddr, String)>>::new();
    for machine in machines {
        for (setting, addr) in machine.listeners() {
            let (ip, port) = (addr.ip(), addr.port());
            let user = format!("{setting} of machine {}", machine.name);
            let others = used.entry((&machine.host, port)).or_default();
            let collides =
                |other: IpAddr| other == ip || other.is_unspecified() || ip.is_unspecified();
            if let Some((_, other)) = others.iter().find(|(other, _)| collides(*other)) {
                bail!("{other} and {user} are both {port} on one host: change one of them");
            }
            others.push((ip, user));
        }
    }
    Ok(())
}
