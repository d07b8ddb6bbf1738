//! The steps of a plan, and the questions that come before them.

use std::fmt;

use rowlock_cluster_admin::majority::named;
use rowlock_cluster_init::Service;
use rowlock_proto::version::ClusterVersion;
use rowlock_tls::Identity;

use crate::facts::Reason;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Copies `ca.crt`, and nothing else.
    SendRevocations {
        machines: Vec<String>,
    },
    Renew {
        identities: Vec<Identity>,
    },
    ReplaceNode {
        old: u64,
        machine: String,
        endpoint: String,
    },
    AddNode {
        machine: String,
        endpoint: String,
    },
    /// Gives a successor other keys than its predecessor had.
    Rekey {
        machine: String,
    },
    /// Also gives all machines the folder's newest mark.
    WriteFolder,
    InstallPackage {
        machine: String,
        version: String,
    },
    Install {
        machine: String,
    },
    /// Includes the installation of the machine's files, as does a restart.
    Start {
        machine: String,
        service: Service,
    },
    Restart {
        machine: String,
        service: Service,
        reason: Reason,
        guard: Guard,
    },
    Stop {
        machine: String,
        service: Service,
        guard: Guard,
    },
    SetAddress {
        node: u64,
        endpoint: String,
    },
    /// Waits until a service that was started works.
    Await {
        machine: String,
        service: Service,
    },
    UndoDrain {
        node: u64,
    },
    /// Raises the shards to the minimum cluster version, which leaves the way back open.
    RaiseVersion,
    AwaitReplicas {
        nodes: Vec<u64>,
    },
    /// Removes nodes after moving their replicas away.
    RemoveNodes {
        nodes: Vec<u64>,
    },
    Uninstall {
        machine: String,
    },
    AwaitBackup,
    ForgetArchive {
        location: String,
    },
    Revoke {
        unused: Vec<Identity>,
        superseded: Vec<Identity>,
    },
    /// Drops the former machines and the finished replacements from the folder.
    Forget,
}

/// The condition that must hold at the moment that a service stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    None,
    /// Every shard has a majority that has caught up without this node.
    Majority,
    /// The shards have too few replicas for that, so they only must work until then.
    Selling,
    /// Another API server is ready, or this one is not.
    OtherServer,
}

/// A consequence to which the operator must agree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Question {
    RemoveMachine(String),
    RemoveService(String, Service),
    Replace(String),
    InterruptSales,
    RestartUnchecked,
    StartReplaced,
    /// Contains the new addresses of the API servers.
    MoveShop(Vec<String>),
}

pub(crate) const fn title(service: Service) -> &'static str {
    match service {
        Service::Node => "the node",
        Service::Api => "the API server",
        Service::Backup => "the backup service",
    }
}

impl Step {
    /// Returns its name in JSON.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::SendRevocations { .. } => "send-revocations",
            Self::Renew { .. } => "renew",
            Self::ReplaceNode { .. } => "replace-node",
            Self::AddNode { .. } => "add-node",
            Self::Rekey { .. } => "rekey",
            Self::WriteFolder => "write-folder",
            Self::InstallPackage { .. } => "install-package",
            Self::Install { .. } => "install",
            Self::Start { .. } => "start",
            Self::Restart { .. } => "restart",
            Self::Stop { .. } => "stop",
            Self::SetAddress { .. } => "set-address",
            Self::Await { .. } => "await",
            Self::UndoDrain { .. } => "undo-drain",
            Self::RaiseVersion => "raise-version",
            Self::AwaitReplicas { .. } => "await-replicas",
            Self::RemoveNodes { .. } => "remove-nodes",
            Self::Uninstall { .. } => "uninstall",
            Self::AwaitBackup => "await-backup",
            Self::ForgetArchive { .. } => "forget-archive",
            Self::Revoke { .. } => "revoke",
            Self::Forget => "forget",
        }
    }

    /// Returns the machine that it is about, if that is a single one, and likewise the service.
    pub fn subject(&self) -> (Option<&str>, Option<Service>) {
        match self {
            Self::Start { machine, service }
            | Self::Restart { machine, service, .. }
            | Self::Stop { machine, service, .. }
            | Self::Await { machine, service } => (Some(machine.as_str()), Some(*service)),
            Self::ReplaceNode { machine, .. }
            | Self::AddNode { machine, .. }
            | Self::Rekey { machine }
            | Self::InstallPackage { machine, .. }
            | Self::Install { machine }
            | Self::Uninstall { machine } => (Some(machine.as_str()), None),
            Self::SendRevocations { .. }
            | Self::Renew { .. }
            | Self::WriteFolder
            | Self::SetAddress { .. }
            | Self::UndoDrain { .. }
            | Self::RaiseVersion
            | Self::AwaitReplicas { .. }
            | Self::RemoveNodes { .. }
            | Self::AwaitBackup
            | Self::ForgetArchive { .. }
            | Self::Revoke { .. }
            | Self::Forget => (None, None),
        }
    }

    /// Returns true if it only completes a start or a restart, and so needs no line of its own.
    pub const fn is_minor(&self) -> bool {
        matches!(self, Self::Await { .. } | Self::UndoDrain { .. })
    }
}

fn names(identities: &[Identity]) -> String {
    identities.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let (Some(machine), _) = self.subject() {
            write!(f, "{machine}: ")?;
        }

        match self {
            Self::SendRevocations { machines } => {
                write!(f, "{}: install the list of revoked certificates", machines.join(", "))
            }
            Self::Renew { identities } => {
                write!(f, "renew the certificates of {}", names(identities))
            }
            Self::ReplaceNode { old, endpoint, .. } => {
                write!(f, "replace node {old} by a new one at {endpoint}")
            }
            Self::AddNode { endpoint, .. } => write!(f, "add a node at {endpoint}"),
            Self::Rekey { .. } => f.write_str("make new keys and certificates"),
            Self::WriteFolder => f.write_str("update the cluster's folder"),
            Self::InstallPackage { version, .. } => write!(f, "install the package {version}"),
            Self::Install { .. } => f.write_str("install its files"),
            Self::Start { service, .. } => write!(f, "start {}", title(*service)),
            Self::Restart { service, reason, .. } => {
                write!(f, "restart {} ({reason})", title(*service))
            }
            Self::Stop { service, .. } => write!(f, "stop {}", title(*service)),
            Self::SetAddress { node, endpoint } => {
                write!(f, "record that node {node} is at {endpoint}")
            }
            Self::Await { service, .. } => write!(f, "wait until {} works", title(*service)),
            Self::UndoDrain { node } => write!(f, "let node {node} lead shards again"),
            Self::RaiseVersion => {
                write!(f, "raise the cluster version to {}", ClusterVersion::MINIMUM)
            }
            Self::AwaitReplicas { nodes } => {
                write!(f, "wait for the replicas of {}", named("node", nodes))
            }
            Self::RemoveNodes { nodes } => write!(f, "drain and remove {}", named("node", nodes)),
            Self::Uninstall { .. } => f.write_str("stop its services, and delete its keys"),
            Self::AwaitBackup => f.write_str("wait for a complete backup"),
            Self::ForgetArchive { location } => write!(f, "end the log archive in {location}"),
            Self::Revoke { unused, superseded } => {
                let all =
                    (!unused.is_empty()).then(|| format!("all certificates of {}", names(unused)));
                let earlier = (!superseded.is_empty())
                    .then(|| format!("the earlier certificates of {}", names(superseded)));
                let parts: Vec<_> = all.into_iter().chain(earlier).collect();
                write!(f, "revoke {}", parts.join(", and "))
            }
            Self::Forget => f.write_str("drop what has left from the folder"),
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Requested => "--restart",
            Self::Program => "new program",
            Self::Settings => "new settings",
            Self::LocalChange => "a file was changed on the machine",
            Self::Nodes => "other nodes",
        })
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemoveMachine(machine) => {
                write!(f, "Machine {machine} leaves the cluster for good. Its data is not deleted.")
            }
            Self::RemoveService(machine, service) => {
                write!(
                    f,
                    "Machine {machine} loses {} for good. Its data is not deleted.",
                    title(*service)
                )
            }
            Self::Replace(machine) => write!(
                f,
                "Machine {machine} begins anew with other keys. Any data of its node is moved aside, and can't return."
            ),
            Self::RestartUnchecked => f.write_str(
                "No node answers this computer, so nothing shows that the cluster can spare one. If it works, sales may stop.",
            ),
            Self::StartReplaced => f.write_str(
                "The context with this cluster's name leads to another cluster. If that one was restored in its place, both \
                 will sell the same seats.",
            ),
            Self::MoveShop(urls) => write!(
                f,
                "No API server keeps its address. The shop is down unless your proxy also knows these: {}",
                urls.join(" ")
            ),
            Self::InterruptSales => {
                f.write_str("With fewer than three replicas, sales stop while a node restarts.")
            }
        }
    }
}
