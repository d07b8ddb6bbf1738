//! Builds the commands that findings advise. Each runs as printed on the operator's computer.
//!
//! | the cluster has | a service is reached by | and is started by |
//! |---|---|---|
//! | an inventory | `ssh` to its machine, with its unit's name | `rowctl cluster apply` |
//! | a playground | its files in the playground's directory | `rowctl playground` |
//! | the Helm chart's addresses | `kubectl`, in its pod | Kubernetes |
//! | none of these | `ssh` to the host in its address, with the package's unit | `systemctl` |
//!
//! Invariant: text from a node, a server or a file enters a command only through [`quoted`].

use std::collections::BTreeSet;
use std::net::IpAddr;

use rowlock_cluster_base::context::inventory::{BackupService, Machine};

use super::api_servers::ApiServer;
use super::chart::Chart;
use super::facts::{Facts, quoted};
use super::target::SUCCESSOR_DIR;

const NODE_UNIT: &str = "rowlock-node";
const API_UNIT: &str = "rowlock-api";
const NODE_DATA_DIR: &str = "/var/lib/rowlock/node";
const LOG_LINES: u32 = 30;

#[derive(Clone, Copy)]
pub(super) struct Commands<'a> {
    facts: &'a Facts,
}

/// A node, an API server or a backup service, with the place where it runs.
pub(super) struct Service<'a> {
    commands: Commands<'a>,
    process: Process,
    /// `None` unless the inventory has this service.
    machine: Option<&'a Machine>,
    /// The destination for `ssh`. `None` on this computer, and if the host is not known.
    ssh: Option<String>,
    unit: String,
    /// `None` outside Kubernetes.
    pod: Option<Pod<'a>>,
}

struct Pod<'a> {
    chart: Chart<'a>,
    workload: String,
    /// `None` if it is not known which of the workload's pods is meant.
    name: Option<String>,
}

impl Pod<'_> {
    /// Returns a command of `kubectl` for this pod. Given a workload, `kubectl` takes any of its pods.
    fn kubectl(&self, verb: &str, rest: &str) -> String {
        let object = self.name.as_ref().unwrap_or(&self.workload);
        self.chart.kubectl(&format!("{verb} {object} {rest}"))
    }

    fn on_workload(&self, verb: &str) -> String {
        self.chart.kubectl(&format!("{verb} {}", self.workload))
    }

    fn await_start(&self) -> String {
        match self.name {
            Some(_) => self.kubectl("wait", "--for condition=Ready --timeout 5m"),
            None => self.on_workload("rollout status --timeout 5m"),
        }
    }

    fn restart(&self) -> String {
        match &self.name {
            Some(name) => self.chart.kubectl(&format!("delete {name}")),
            None => self.on_workload("rollout restart"),
        }
    }
}

#[derive(Clone, Copy)]
enum Process {
    /// Contains the node's id, if that is known.
    Node(Option<u64>),
    /// Contains the server's number, if the cluster file or the playground lists it.
    Api(Option<usize>),
    Backup,
}

impl<'a> Commands<'a> {
    pub(super) const fn new(facts: &'a Facts) -> Self {
        Self { facts }
    }

    pub(super) fn rowctl(self, arguments: &str) -> String {
        format!("rowctl {arguments}{}", self.facts.target.flags)
    }

    /// Returns a command of `rowctl cert`, which needs the CA's folder instead of the cluster.
    pub(super) fn cert(self, arguments: &str) -> String {
        match &self.facts.target.playground {
            Some(dir) => format!("rowctl cert {arguments} --data {dir}"),
            None => format!("rowctl cert {arguments}{}", self.certs_flag()),
        }
    }

    /// Returns a rowctl command that needs both the cluster and its CA.
    pub(super) fn rowctl_with_ca(self, arguments: &str) -> String {
        self.rowctl(&format!("{arguments}{}", self.certs_flag()))
    }

    fn certs_flag(self) -> String {
        self.facts.target.ca_dir.as_ref().map(|dir| format!(" --certs {dir}")).unwrap_or_default()
    }

    /// Returns the command that makes the cluster match its file.
    pub(super) fn apply(self) -> String {
        self.rowctl("cluster apply")
    }

    /// Returns the command that installs a package on all machines. Only the operator knows its file.
    pub(super) fn upgrade(self) -> String {
        self.rowctl("cluster apply --package FILE.deb")
    }

    /// Returns the command that writes the folder of a successor on this cluster's own machines.
    pub(super) fn init_successor(self) -> String {
        // A guess could name the file of another cluster, and so restore that one's backups.
        let file = self.facts.target.folder.cluster_file.as_deref().unwrap_or("CLUSTER-FILE");
        self.init_successor_from(file)
    }

    /// Returns the command that writes the folder of a successor, which has a new id and a new CA.
    pub(super) fn init_successor_from(self, file: &str) -> String {
        let dir = self.facts.target.folder.successor_dir.as_deref().unwrap_or(SUCCESSOR_DIR);
        format!("rowctl cluster init {file} --restore --dir {dir}{}", self.identity_flag())
    }

    pub(super) const fn has_inventory(self) -> bool {
        self.facts.target.inventory.is_some()
    }

    /// Returns the location of the backups: that of the inventory, or else the only one that the nodes know.
    pub(super) fn location(self) -> String {
        let listed = self.facts.target.inventory.as_ref().map(|it| it.backup.location.as_str());
        if let Some(location) = listed.filter(|location| !location.is_empty()) {
            return quoted(location);
        }

        let archives = self.facts.later.readings().flat_map(|(_, reading)| {
            reading.metrics.series("rowlock_log_archive_covered_timestamp_seconds")
        });
        let reported: BTreeSet<&str> = archives.map(|series| series.label("location")).collect();
        match reported.first() {
            Some(location) if reported.len() == 1 => quoted(location),
            Some(_) | None => "LOCATION".to_owned(),
        }
    }

    /// Returns the flag, after a space, with which a command encrypts as the backup service does.
    pub(super) fn recipient_flag(self) -> String {
        let file = self.facts.target.folder.backup_recipient.as_ref();
        file.map(|file| format!(" --recipient {file}")).unwrap_or_default()
    }

    /// Returns the flag, after a space, with which a command decrypts backups.
    pub(super) fn identity_flag(self) -> String {
        let file = self.facts.target.folder.backup_key.as_ref();
        file.map(|file| format!(" --identity {file}")).unwrap_or_default()
    }

    fn machines(self) -> impl Iterator<Item = &'a Machine> + use<'a> {
        self.facts.target.inventory.iter().flat_map(|inventory| &inventory.machines)
    }

    fn listed(self, process: Process, machine: &'a Machine, unit: &str) -> Service<'a> {
        let (ssh, unit) = (machine.ssh.clone(), quoted(unit));
        Service { commands: self, process, machine: Some(machine), ssh, unit, pod: None }
    }

    fn unlisted(self, process: Process, host: Option<&str>, unit: &str) -> Service<'a> {
        let ssh = host.filter(|host| !is_this_computer(host)).map(str::to_owned);
        let pod = self.pod(process, host);
        Service { commands: self, process, machine: None, ssh, unit: unit.to_owned(), pod }
    }

    fn pod(self, process: Process, host: Option<&str>) -> Option<Pod<'a>> {
        let target = &self.facts.target;
        let is_elsewhere = target.inventory.is_some() || target.playground.is_some();
        let chart = Chart::of(self.facts).filter(|_| !is_elsewhere)?;
        let component = match process {
            Process::Node(_) => "node",
            Process::Api(_) => "api",
            Process::Backup => "backup",
        };

        let name = host.and_then(|host| chart.pod(component, host));
        Some(Pod { chart, workload: chart.workload(component), name })
    }

    /// Returns the command that shows the end of the log of a backup service that no inventory lists.
    pub(super) fn unlisted_backup_log(self) -> String {
        match self.pod(Process::Backup, None) {
            Some(pod) => pod.kubectl("logs", &format!("--tail {LOG_LINES}")),
            None => format!("journalctl -u rowlock-backup-run -n {LOG_LINES}"),
        }
    }

    pub(super) fn node(self, id: u64) -> Service<'a> {
        let process = Process::Node(Some(id));
        for machine in self.machines() {
            if let Some(node) = machine.node.as_ref().filter(|node| node.id == id) {
                return self.listed(process, machine, &node.unit);
            }
        }

        let entry = self.facts.map.nodes.iter().find(|entry| entry.node == id);
        self.unlisted(process, entry.map(|entry| host_of(&entry.addr)), NODE_UNIT)
    }

    /// Returns all nodes, as far as they are known without an answer.
    pub(super) fn nodes(self) -> Vec<Service<'a>> {
        let Facts { map, target, silent, .. } = self.facts;
        let mut ids: Vec<u64> = map.nodes.iter().map(|entry| entry.node).collect();
        if ids.is_empty() {
            ids.extend(self.machines().filter_map(|machine| Some(machine.node.as_ref()?.id)));
            ids.extend(target.processes.iter().flat_map(|(plan, _)| 1..=plan.nodes));
        }

        if ids.is_empty() {
            let hosts = silent.iter().map(|(addr, _)| Some(host_of(addr)));
            return hosts.map(|host| self.unlisted(Process::Node(None), host, NODE_UNIT)).collect();
        }
        ids.into_iter().map(|id| self.node(id)).collect()
    }

    pub(super) fn api_server(self, server: &ApiServer) -> Service<'a> {
        let process = Process::Api(server.number);
        let machine = self.machines().find(|it| Some(&it.name) == server.machine.as_ref());
        match machine.and_then(|machine| Some((machine, machine.api.as_ref()?))) {
            Some((machine, api)) => self.listed(process, machine, &api.unit),
            None => self.unlisted(process, server.host.as_deref(), API_UNIT),
        }
    }

    /// Returns an API server of which only the address is known, or nothing.
    pub(super) fn api_server_at(self, host: Option<&str>) -> Service<'a> {
        let process = Process::Api(None);
        let mut there = self.machines().filter(|it| Some(it.address.as_str()) == host);
        match there.find_map(|machine| Some((machine, machine.api.as_ref()?))) {
            Some((machine, api)) => self.listed(process, machine, &api.unit),
            None => self.unlisted(process, host, API_UNIT),
        }
    }

    /// Returns the backup services of the inventory.
    pub(super) fn backup_services(self) -> Vec<Service<'a>> {
        let service = |machine: &'a Machine| {
            let BackupService { unit, .. } = machine.backup.as_ref()?;
            Some(self.listed(Process::Backup, machine, unit))
        };
        self.machines().filter_map(service).collect()
    }

    /// Returns the command that stops and starts a whole playground, whose API servers can't be started alone.
    fn restart_playground(self) -> Option<String> {
        let (plan, running) = self.facts.target.processes.as_ref()?;
        let (_, http_port) = running.apis.first()?.http.rsplit_once(':')?;

        let mut start = format!(
            "playground --detach --nodes {} --shards {} --replicas {} --grpc-port {} --apis {} --http-port {}",
            plan.nodes,
            plan.shards,
            plan.replicas,
            plan.grpc_port,
            running.apis.len(),
            quoted(http_port)
        );
        start.extend(plan.user_cache_mib.map(|mib| format!(" --user-cache-mib {mib}")));
        start.extend(plan.leaders_together.then_some(" --leaders-together"));
        start.extend(running.api_arguments.iter().map(|it| format!(" {}", quoted(it))));
        start.extend((!plan.tls).then_some(" --without-tls"));
        Some(format!("{} && {}", self.rowctl("playground stop"), self.rowctl(&start)))
    }
}

impl Service<'_> {
    /// Returns the name of its machine in the cluster file.
    pub(super) fn machine(&self) -> Option<&str> {
        self.machine.map(|machine| machine.name.as_str())
    }

    fn playground(&self) -> Option<&str> {
        self.commands.facts.target.playground.as_deref()
    }

    /// Returns a command that runs these commands on the service's machine as root, each whether or not the last failed.
    pub(super) fn run(&self, commands: &[&str]) -> String {
        // A terminal lets `sudo` ask for a password.
        self.run_with("ssh -t", commands)
    }

    fn run_with(&self, ssh: &str, commands: &[&str]) -> String {
        if self.playground().is_some() {
            return commands.join("; ");
        }
        if let Some(pod) = &self.pod {
            let each = commands.iter().map(|command| pod.kubectl("exec", &format!("-- {command}")));
            return each.collect::<Vec<_>>().join("; ");
        }

        // A machine that is reached as root may not have `sudo`.
        let is_root = self.ssh.as_ref().is_some_and(|destination| destination.starts_with("root@"));
        let sudo = if is_root { "" } else { "sudo " };
        let each: Vec<_> = commands.iter().map(|command| format!("{sudo}{command}")).collect();
        let script = each.join("; ");
        let Some(destination) = &self.ssh else { return script };

        // The script passes through two shells.
        let is_plain = script.split(' ').all(|word| quoted(word) == word);
        let script = if is_plain { script } else { quoted(&script) };
        let end_of_flags = if destination.starts_with('-') { " --" } else { "" };
        format!("{ssh}{end_of_flags} {} {script}", quoted(destination))
    }

    /// systemd refuses to start a unit that has failed too often, until that is reset.
    fn systemctl(&self, verb: &str) -> String {
        let reset = format!("systemctl reset-failed {}", self.unit);
        self.run(&[&reset, &format!("systemctl {verb} {}", self.unit)])
    }

    /// Returns the command for a service that does not run. With an inventory, it also puts its files back.
    pub(super) fn start(&self) -> String {
        // Kubernetes starts it again by itself, and deleting a pod that runs after all could cost a majority.
        if let Some(pod) = &self.pod {
            return pod.await_start();
        }

        match (self.playground(), self.process) {
            (Some(_), Process::Node(Some(id))) => {
                self.commands.rowctl(&format!("playground restart-node --node {id}"))
            }
            (Some(_), _) => self.restart(),
            (None, _) if self.machine.is_some() => self.commands.apply(),
            (None, _) => self.systemctl("start"),
        }
    }

    /// Returns the command for a service that may still run. With an inventory, it also puts its files back.
    pub(super) fn restart(&self) -> String {
        match self.machine() {
            Some(name) => {
                self.commands.rowctl(&format!("cluster apply --restart {}", quoted(name)))
            }
            None => self.restart_at_once(),
        }
    }

    /// Returns the command that restarts a service without waiting for a majority. A playground's node is resumed.
    pub(super) fn restart_at_once(&self) -> String {
        let processes = self.commands.facts.target.processes.as_ref();
        let in_playground = match self.process {
            Process::Node(id) => {
                let mut nodes = processes.into_iter().flat_map(|(_, running)| &running.nodes);
                let node = nodes.find(|node| Some(node.id) == id);
                node.map(|node| format!("kill -CONT {}", node.pid))
            }
            Process::Api(Some(_)) => self.commands.restart_playground(),
            Process::Api(None) | Process::Backup => None,
        };
        let in_pod = self.pod.as_ref().map(Pod::restart);
        in_playground.or(in_pod).unwrap_or_else(|| self.systemctl("restart"))
    }

    /// Returns the command that stops a service, and keeps it from starting at the next boot.
    pub(super) fn disable(&self) -> String {
        match self.playground() {
            Some(_) => self.commands.rowctl("playground stop"),
            None => self.stop_with("disable --now"),
        }
    }

    /// Returns the command that stops an API server.
    pub(super) fn stop(&self) -> String {
        // The deployment replaces its pods by those of its own release, and sells meanwhile.
        if let Some(pod) = &self.pod {
            return pod.restart();
        }

        let processes = self.commands.facts.target.processes.as_ref();
        let process = match (processes, self.process) {
            (Some((_, running)), Process::Api(Some(number))) => running.apis.get(number - 1),
            _ => None,
        };
        process.map_or_else(|| self.stop_with("stop"), |api| format!("kill {}", api.pid))
    }

    fn stop_with(&self, verb: &str) -> String {
        match &self.pod {
            Some(pod) => pod.on_workload("scale --replicas 0"),
            None => self.run(&[&format!("systemctl {verb} {}", self.unit)]),
        }
    }

    /// Returns the command that opens an editor for the unit's settings.
    pub(super) fn edit_unit(&self) -> String {
        match &self.pod {
            Some(pod) => pod.on_workload("edit"),
            None => self.run(&[&format!("systemctl edit {}", self.unit)]),
        }
    }

    /// Returns the command that shows the end of its log.
    pub(super) fn log(&self) -> String {
        if let Some(pod) = &self.pod {
            return pod.kubectl("logs", &format!("--tail {LOG_LINES}"));
        }

        let Some(dir) = self.playground() else {
            return self.run(&[&format!("journalctl -u {} -n {LOG_LINES} --no-pager", self.unit)]);
        };

        let name = match self.process {
            Process::Node(Some(id)) => format!("node-{id}"),
            Process::Api(Some(number)) => format!("api-{number}"),
            Process::Node(None) | Process::Api(None) | Process::Backup => "*".to_owned(),
        };
        format!("tail -n {LOG_LINES} {dir}/{name}.log")
    }

    /// Returns a node's data directory, quoted for a shell.
    pub(super) fn data_dir(&self) -> String {
        match (self.playground(), self.machine, self.process) {
            (Some(dir), _, Process::Node(Some(id))) => format!("{dir}/node-{id}"),
            (_, Some(machine), _) => quoted(&format!("{}/node", machine.data_dir)),
            _ => NODE_DATA_DIR.to_owned(),
        }
    }

    /// Returns the command that copies a directory of the service into a new one here. `None` if rowctl can read it
    /// where it is.
    pub(super) fn fetch(&self, dir: &str, to: &str) -> Option<String> {
        if self.playground().is_some() || (self.ssh.is_none() && self.machine.is_none()) {
            return None;
        }

        // A terminal would change the bytes.
        let pack = self.run_with("ssh", &[&format!("tar -C {} -cf - .", quoted(dir))]);
        Some(format!("mkdir -m 700 {to} && {pack} | tar -C {to} -xf -"))
    }

    /// Returns the command that gives a node's place to a new one.
    pub(super) fn replace(&self, node: u64) -> String {
        match self.machine() {
            Some(name) => {
                self.commands.rowctl(&format!("cluster apply --replace {}", quoted(name)))
            }
            None => self.commands.rowctl_with_ca(&format!("node replace {node}")),
        }
    }
}

/// Returns the host in `HOST:PORT`, without brackets.
fn host_of(addr: &str) -> &str {
    addr.rsplit_once(':').map_or(addr, |(host, _)| host).trim_matches(['[', ']'])
}

fn is_this_computer(host: &str) -> bool {
    ["", "localhost"].contains(&host) || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}
