//! Everything that a plan is made of. None of it is a secret.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_cluster_admin::diagnosis::succession::Succession;
use rowlock_cluster_init::Service;
use rowlock_tls::Identity;

use crate::cluster::Cluster;
use crate::package::{Package, Release};
use crate::pending::{Pending, Replacement};

#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The machines of the cluster file in its order, followed by those that were removed from it.
    pub machines: Vec<Machine>,
    /// `None` if no node answers.
    pub cluster: Option<Cluster>,
    /// True if a node has answered at any time during this run.
    pub has_answered: bool,
    /// True if a machine has a wrong key, and the cluster has not said which keys sign.
    pub lacks_key_record: bool,
    /// True if a raise of the cluster version has yet to copy the desks' ends. `None` until the cluster has said so.
    pub are_desk_ends_due: Option<bool>,
    /// The API servers of the file.
    pub api_urls: Vec<String>,
    pub replicas: usize,
    /// True if the folder has the files that follow from the cluster file.
    pub is_folder_current: bool,
    /// The script of a folder that was made for a restore, until that has succeeded.
    pub restore_script: Option<String>,
    /// The backup location's facts about a successor, or the reason why it can't be read. `None` until they are needed.
    pub succession: Option<Result<Succession, String>>,
    /// True if the context with the cluster's name leads to another cluster.
    pub has_lost_its_context: bool,
    /// The flags that select this cluster in an advised command, each after a space.
    pub cluster_flags: String,
    pub certificates: Certificates,
    pub pending: Pending,
    pub request: Request,
}

/// The part of the command line that is still to be done.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub restarts: BTreeSet<(String, Service)>,
    pub replacements: BTreeSet<String>,
    pub renews_certificates: bool,
    pub package: Option<Package>,
}

#[derive(Clone, Debug, Default)]
pub struct Certificates {
    /// The identities whose certificates need renewal.
    pub ending: Vec<Identity>,
    /// No service of the file has these names.
    pub unused: Vec<Identity>,
    /// The earlier certificates of these names are a predecessor's, or allow too much.
    pub superseded: Vec<Identity>,
}

#[derive(Clone, Debug)]
pub struct Machine {
    pub name: String,
    /// Equal for machines that share a host.
    pub host: String,
    /// Empty if it has left the file.
    pub runs: BTreeSet<Service>,
    /// The id of the node that it runs, or that it ran last, as the file and the folder know it.
    pub node: Option<u64>,
    pub endpoint: Option<String>,
    /// True if the file gives it another address than the folder has.
    pub has_moved: bool,
    /// True if the folder had it before this run.
    pub was_listed: bool,
    /// The command that installs it by hand.
    pub install_command: String,
    /// True until its first installation from the folder of a new cluster.
    pub awaits_first_install: bool,
    /// True if one of its certificates is to be renewed.
    pub renews: bool,
    /// True if a certificate with its name is to be revoked.
    pub has_unused_certificate: bool,
    pub found: Result<Found, Failure>,
}

/// The reason why there is no session with a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    Unreachable(String),
    HostKey {
        destination: String,
        has_changed: bool,
    },
    LoginRefused(String),
    NoRoot(String),
    /// The machine can be reached, but not locked or examined.
    Unusable(String),
    /// The machine was removed from the cluster file, and another one uses its host and directories.
    Succeeded,
}

/// The state of a machine, compared with the folder.
#[derive(Clone, Debug, Default)]
pub struct Found {
    pub installation: Installation,
    /// The file with its mark, if that shows a newer state than the folder has ever had.
    pub newer_state: Option<String>,
    pub has_newest_mark: bool,
    /// The path of its `ca.crt`, if somebody has put a CA into that which the folder lacks.
    pub unknown_ca: Option<String>,
    /// True if the folder has revoked a certificate that it last gave to this machine.
    pub is_revoked: bool,
    /// The node whose data it has.
    pub data: Option<u64>,
    /// The cluster version that a program must support to open that data.
    pub data_version: u32,
    pub may_bootstrap: bool,
    /// The path of `rowctl`.
    pub program: Option<String>,
    pub architecture: Option<String>,
    pub package: Option<String>,
    pub has_other_ca: bool,
    pub has_other_certificates: bool,
    /// True if `install` would change anything.
    pub needs_install: bool,
    /// Key files that are wrong by mistake. They are moved aside.
    pub wrong_keys: Vec<String>,
    /// A key file with a key that the folder lacks, and that may be in use on purpose.
    pub unknown_keys: Option<String>,
    pub units: BTreeMap<Service, Unit>,
    /// The values that it was installed with, where the file has others.
    pub installed_with: BTreeMap<FixedSetting, String>,
}

/// A setting of `[install]` that can't change on an installed machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FixedSetting {
    User,
    ConfigDir,
    UnitDir,
}

impl FixedSetting {
    pub const ALL: [Self; 3] = [Self::User, Self::ConfigDir, Self::UnitDir];

    pub const fn key(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::ConfigDir => "config-dir",
            Self::UnitDir => "unit-dir",
        }
    }

    /// Says why a change is refused.
    pub(crate) const fn harm(self) -> &'static str {
        match self {
            Self::User => "Its services could not read their data and keys",
            Self::ConfigDir => "Its keys would stay behind in the earlier directory",
            Self::UnitDir => "Its earlier units would stay, and could hide the new ones",
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Installation {
    #[default]
    None,
    Own,
    /// The host has keys of this cluster, but no file says whose they are.
    Unrecorded,
    /// The host has the installation of another machine of this cluster.
    OtherMachine(String),
    /// The host has another cluster's installation, which the text describes.
    OtherCluster(String),
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Unit {
    /// True if the machine has a unit from `init` for the service.
    pub is_installed: bool,
    pub is_running: bool,
    /// True for an API server that is ready. Always false for other services.
    pub is_ready: bool,
    /// True for a running API server that has not answered the probe, and so may be ready or not.
    pub is_silent: bool,
    pub outdated: Option<Reason>,
}

/// The reason for a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    Requested,
    Program,
    Settings,
    /// The service may have started with a file that was changed on its machine.
    LocalChange,
    /// The service still calls a node that is leaving the cluster.
    Nodes,
}

impl Facts {
    /// Returns true if no node has answered although one runs. A busy moment may be the only cause.
    pub fn are_running_nodes_silent(&self) -> bool {
        self.cluster.is_none()
            && self.reached().any(|(_, found)| found.unit(Service::Node).is_running)
    }

    /// Returns true if a plan may start a service, or if an alarm may name a successor that was abandoned since.
    pub fn needs_succession(&self) -> bool {
        let has_stopped_service = self
            .reached()
            .any(|(machine, found)| machine.runs.iter().any(|it| !found.unit(*it).is_running));
        let is_in_doubt = |it: &Cluster| it.successor.is_some() || !it.has_working_majority();

        has_stopped_service || self.cluster.as_ref().is_none_or(is_in_doubt)
    }

    /// Returns the replacement of a machine by one of the same name. Without the flag, it goes on only if the old node
    /// is gone already.
    pub fn replacement(&self, machine: &str) -> Option<&Replacement> {
        let replacement = self.pending.replacements.get(machine)?;
        let has_left =
            |node: u64| self.cluster.as_ref().is_some_and(|it| !it.nodes.contains_key(&node));

        let goes_on =
            self.request.replacements.contains(machine) || replacement.node.is_none_or(has_left);
        goes_on.then_some(replacement)
    }

    /// Returns the machines of the file that have a session.
    pub fn reached(&self) -> impl Iterator<Item = (&Machine, &Found)> {
        self.machines.iter().filter(|it| !it.has_left()).filter_map(Machine::with_found)
    }

    /// Returns the machines that have a session and their own installation, also those that have left the file.
    pub fn installed(&self) -> impl Iterator<Item = (&Machine, &Found)> {
        let all = self.machines.iter().filter_map(Machine::with_found);
        all.filter(|(_, found)| found.installation == Installation::Own)
    }

    pub fn machine(&self, name: &str) -> Option<&Machine> {
        self.machines.iter().find(|it| it.name == name)
    }
}

impl Machine {
    pub fn has_left(&self) -> bool {
        self.runs.is_empty()
    }

    pub fn runs_node(&self) -> bool {
        self.runs.contains(&Service::Node)
    }

    pub fn with_found(&self) -> Option<(&Self, &Found)> {
        Some((self, self.found.as_ref().ok()?))
    }
}

impl Found {
    /// Returns true if the machine shows that the folder is out of date.
    pub const fn is_ahead(&self) -> bool {
        self.newer_state.is_some() || self.unknown_ca.is_some()
    }

    /// Returns true if programs that no package has installed come first in its path.
    pub fn has_local_programs(&self) -> bool {
        self.program.as_ref().is_some_and(|path| path.starts_with("/usr/local/"))
    }

    /// Returns the release that its services would start with. Only a package tells it.
    pub fn release(&self) -> Option<Release> {
        Release::parse(self.package.as_ref().filter(|_| !self.has_local_programs())?)
    }

    pub fn unit(&self, service: Service) -> Unit {
        self.units.get(&service).copied().unwrap_or_default()
    }
}
