//! The reasons why there is no plan. Each says what to do next.

use rowlock_cluster_admin::diagnosis::facts::quoted;

use crate::facts::{Failure, FixedSetting};
use crate::package::Release;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "this folder is out of date: machine {machine} was last changed from a newer copy of it, or from one with other \
         changes. This one could bring back revoked certificates, and take machines and keys away. Use that copy. Only \
         if it is lost, delete {file} on each machine, and revoke again what it had revoked"
    )]
    StaleFolder { machine: String, file: String },
    #[error(
        "{file} on machine {machine} has a CA that this folder lacks. If the CA was replaced, put the new one with its \
         certificates into the folder's `certs`, or this command would bring back the old one. If the machine's file is \
         wrong, delete it"
    )]
    UnknownCa { machine: String, file: String },
    #[error("{}", superseded(.successor, .flags))]
    Superseded { successor: String, flags: String },
    #[error("{}", abandoned(.history, .flags))]
    Abandoned { history: String, flags: String },
    #[error(
        "this cluster is sealed for a take-over, so this command starts none of its services. Use the context or the \
         folder of its successor. To finish the seal or to go back on purpose, start any stopped node with `systemctl`. \
         Then run `rowctl backup seal{flags}` again, or with --undo, as docs/operate/more-shards.md describes"
    )]
    Sealed { flags: String },
    #[error("{}", no_access(.0))]
    NoAccess(Vec<(String, Failure)>),
    #[error(
        "the host of machine {machine} has {found}. This may be the wrong folder: a restored cluster has a new one, \
         which this command finds by its context if you leave out --dir. Otherwise correct the machine's `address` or \
         `ssh`. Clear that host only if nothing on it is in use"
    )]
    OtherInstallation { machine: String, found: String },
    #[error("{}", changed_setting(.machine, .setting.key(), .setting.harm(), .installed))]
    ChangedSetting { machine: String, setting: FixedSetting, installed: String },
    #[error(
        "machine {machine} has the data of node {node}, which is a member of the cluster. If the machine was only \
         renamed, give it `node = {node}`"
    )]
    OtherNodesData { machine: String, node: u64 },
    #[error(
        "the cluster has never run, and this command creates none. If it should begin empty, install its machines:\n  {}\n\
         If it has had data, restore it instead: see `rowctl cluster init --restore`",
        .commands.join("\n  ")
    )]
    NeverInstalled { commands: Vec<String> },
    #[error(
        "no node has any data. If this cluster has never served, run each machine's `install`, and then {script}, or \
         wait for its end. If it has served, that script lacks the later sales: mount the machines' disks, or else \
         restore the backups into a new folder with `rowctl cluster init --restore`"
    )]
    NotRestored { script: String },
    #[error(
        "no node has any data, and this command creates no cluster. If the machines' disks are not mounted, mount them. \
         Otherwise restore the backups into a new folder with `rowctl cluster init --restore`"
    )]
    AllDataLost,
    #[error(
        "machine {machine} lacks the installation and the data that it had. If it was rebuilt, or is another host, add \
         `--replace {machine}`"
    )]
    NewHost { machine: String },
    #[error(
        "{file} on machine {machine} has a key that the folder lacks, and that may have signed tickets or tokens. Add \
         it to that file in the folder's `keys`. To give it up instead, move the machine's file away"
    )]
    UnknownKey { machine: String, file: String },
    #[error("machine {machine} lacks Rowlock's programs: add `--package FILE.deb`")]
    NoPackage { machine: String },
    #[error("the package does not fit machine {machine}: {why}")]
    WrongPackage { machine: String, why: String },
    #[error(
        "the package {version} is too old for this rowctl, which installs release {} or later",
        Release::PREVIOUS
    )]
    OldPackage { version: String },
    #[error(
        "{place} has release {release}, which can't run beside this one, so there is no rolling upgrade. Make a backup, \
         and stop all of Rowlock's services on all machines with `systemctl stop`. Then run this command with \
         `--package FILE.deb`, which installs the programs, starts the nodes, raises the cluster version, and starts \
         the API servers"
    )]
    OldPrograms { place: String, release: Release },
    #[error(
        "the package {version} can't open the data of cluster version {required}, which is finalised. The only way back \
         is a restore"
    )]
    Finalised { version: String, required: u32 },
    #[error(
        "the store of node {node} is in doubt, and the previous release may let it vote. Follow `rowctl doctor` before \
         you go back"
    )]
    StoreInDoubt { node: u64 },
    #[error(
        "node {node} of machine {machine} has left the cluster. Take the machine out of the file, or give it a new node \
         with `--replace {machine}`"
    )]
    NotMember { machine: String, node: u64 },
    #[error(
        "the cluster has no node {node}, and chooses new ids itself: remove `node` from machine {machine}"
    )]
    UnknownNode { machine: String, node: u64 },
    #[error(
        "node {node} of machine {machine} works, so it is not replaced. To move it to another host, give that a new \
         name in the file, and take {machine} out"
    )]
    NodeWorks { machine: String, node: u64 },
    #[error(
        "machine {machine} has the address of node {node}. If it was only renamed, give it `node = {node}`. Otherwise \
         choose another address or `node-port`"
    )]
    AddressTaken { machine: String, node: u64 },
    #[error(
        "no node of the running cluster would stay. First add the new machines, and then remove the old ones. If all \
         are lost, restore the backups with `rowctl cluster init --restore`"
    )]
    NoNodeStays,
    #[error(
        "each shard has {replicas} replicas, and only {nodes} nodes would be left: add a machine with a node"
    )]
    TooFewNodes { replicas: usize, nodes: usize },
    #[error(
        "node {node} is at {address}, and its address can change only while the other nodes have a majority of every \
         shard. Give machine {machine} that address again, or add a new machine and then remove this one"
    )]
    AddressFixed { machine: String, node: u64, address: String },
    #[error(
        "without the node of machine {machine}, a shard would lose its majority{}",
        down_nodes(.down)
    )]
    NoMajority { machine: String, down: Vec<(u64, Option<String>)> },
    #[error(
        "the API server of machine {machine} is the only one that is ready. First get that of machine {other} working, \
         for example with `--restart {other}`"
    )]
    LastApiServer { machine: String, other: String },
    #[error(
        "the nodes run, but none answers this computer. `rowctl doctor` may say why. If they hang, add `--restart` with \
         a machine's name"
    )]
    NoAnswer,
    #[error(
        "no node answers this computer, but the API server of machine {machine} is ready, so the cluster works. A restart \
         could stop its sales. Run this command where the nodes' ports can be reached"
    )]
    OutOfReach { machine: String },
    #[error(
        "the API server of machine {machine} may be serving, although it does not answer at the address in its api.toml, \
         and no other is ready. Get another one working, or add `--restart {machine}`"
    )]
    SilentApiServer { machine: String },
    #[error(
        "the API server of machine {machine} has the new settings and is not ready, so no other gets them. Read its log, \
         and correct the file. If it hangs, add `--restart {machine}`"
    )]
    UnprovenSettings { machine: String },
}

impl Refusal {
    /// Returns true if the refusal may be temporary, because an election, a start or high load can cause it.
    pub const fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::NoMajority { .. }
                | Self::LastApiServer { .. }
                | Self::NoAnswer
                | Self::OutOfReach { .. }
                | Self::SilentApiServer { .. }
                | Self::UnprovenSettings { .. }
                | Self::NodeWorks { .. }
                | Self::AddressFixed { .. }
        )
    }
}

fn superseded(successor: &str, flags: &str) -> String {
    format!(
        "cluster {successor} was restored in place of this one, and both would sell the same seats. Keep this cluster \
         stopped, and use the context or the folder of that one. To go back on purpose, and lose all that it has sold, \
         stop it for good, run `rowctl backup abandon {}{flags}`, and repeat this command. If this cluster's backups \
         have expired, first start only its nodes with `systemctl`, and run `rowctl backup create{flags}`. If the \
         nodes stay sealed, lift that with `rowctl backup archive --once{flags}`",
        quoted(successor)
    )
}

fn abandoned(history: &str, flags: &str) -> String {
    format!(
        "this cluster is abandoned in its backup location, so another one may sell the same seats. Keep this cluster \
         stopped, and use the context or the folder of that one: see `rowctl context list`. To use this cluster again, \
         stop the other for good, run `rowctl backup abandon --undo {}{flags}`, and repeat this command",
        quoted(history)
    )
}

fn changed_setting(machine: &str, key: &str, harm: &str, installed: &str) -> String {
    format!(
        "machine {machine} was installed with {installed}, and the file has another `install.{key}`. {harm}. Put the \
         earlier value back. Another one needs a new cluster: see `rowctl cluster init --restore`"
    )
}

fn down_nodes(down: &[(u64, Option<String>)]) -> String {
    if down.is_empty() {
        return ", because it has fewer than three replicas. See \"A lost majority\" in the manual"
            .to_owned();
    }

    let line = |(node, machine): &(u64, Option<String>)| match machine {
        Some(name) => format!(
            "\n  Node {node} is down. If it hangs, add `--restart {name}`. If its data is lost, run `rowctl node repair \
             {node}`, or add `--replace {name}`."
        ),
        None => format!(
            "\n  Node {node} is down, and no machine of the file has it. Start or remove it."
        ),
    };
    down.iter().map(line).collect()
}

fn no_access(failures: &[(String, Failure)]) -> String {
    let lines: Vec<_> = failures.iter().map(|(machine, it)| explain(machine, it)).collect();
    lines.join("\n")
}

fn explain(machine: &str, failure: &Failure) -> String {
    match failure {
        Failure::Unreachable(why) => format!(
            "machine {machine} can't be reached: {why}\n  If it is gone for good, take it out of the cluster file, and \
             name any successor there."
        ),
        Failure::HostKey { destination, has_changed } => {
            let host = destination.rsplit_once('@').map_or(destination.as_str(), |(_, host)| host);
            let (fault, forget) = match has_changed {
                true => ("has changed", format!("ssh-keygen -R {} && ", quoted(host))),
                false => ("is unknown", String::new()),
            };
            format!(
                "the host key of machine {machine} {fault}. On its console, print the fingerprint with\n  \
                 ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub\nand accept the key here only if it has the same:\n  \
                 {forget}ssh -o StrictHostKeyChecking=ask {} true",
                quoted(destination)
            )
        }
        Failure::LoginRefused(why) => format!(
            "machine {machine} refuses the login: {why}\n  Name the right user in `install.ssh-user` or the machine's \
             `ssh`, and check that ssh has that user's key."
        ),
        Failure::NoRoot(why) => format!(
            "machine {machine} needs root, or sudo without a password: {why}\n  Allow that in its sudoers, or name \
             another user in `ssh` or `install.ssh-user`."
        ),
        Failure::Unusable(why) => why.clone(),
        Failure::Succeeded => format!("another machine has the host of machine {machine}"),
    }
}
