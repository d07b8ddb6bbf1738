//! Writes the folder of a cluster: its keys once, and the machines' folders at each run.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rowlock_location::make_private;
use rowlock_tls::Role;
use serde::{Deserialize, Serialize};

use super::file::Service;
use super::plan::{Machine, Plan};
use super::settings::{API_KEYS, RECIPIENTS, Settings};
use crate::admin::certs::{Authority, CA_DAYS, DAYS, write_secret};
use crate::backup::keys;
use crate::context::saved::Entry;

pub(super) const RECORD: &str = "cluster.json";
pub(super) const BACKUP_KEY: &str = "backup.key";
const OPERATOR: &str = "admin";

/// The facts that are fixed once a cluster has started.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    name: String,
    pub(super) cluster: String,
    pub(super) shards: usize,
    replicas: usize,
    /// The machine, address and data directory of each node, in the order of their ids.
    nodes: Vec<[String; 3]>,
    pub(super) is_restore: bool,
}

impl Record {
    /// Describes a new cluster, which has `shards` unless the plan says otherwise.
    pub(super) fn new(plan: &Plan, shards: usize, is_restore: bool) -> Self {
        let node = |it: &Machine| [it.name.clone(), it.endpoint(), Settings::new(plan, it).data];
        Self {
            name: plan.file.name.clone(),
            cluster: hex::encode(rand::random::<[u8; 16]>()),
            shards: plan.file.shards.unwrap_or(shards),
            replicas: plan.replicas,
            nodes: plan.running(Service::Node).map(node).collect(),
            is_restore,
        }
    }

    /// Reads a folder's record, and refuses a plan that contradicts it.
    pub(super) fn read(dir: &Path, plan: &Plan) -> anyhow::Result<Self> {
        let path = dir.join(RECORD);
        let was: Self = serde_json::from_str(&read(&path)?)
            .with_context(|| format!("read {}", path.display()))?;
        let now = Self::new(plan, was.shards, was.is_restore);
        for (was, now) in was.facts().into_iter().zip(now.facts()) {
            ensure!(
                was == now,
                "{} has a cluster with {was}, and the file has {now}. For a new cluster, choose another --dir. The \
                 nodes of a running one are changed with `rowctl node`",
                dir.display()
            );
        }
        Ok(was)
    }

    fn facts(&self) -> impl IntoIterator<Item = String> {
        let node = |(id, [machine, addr, data]): (usize, &[String; 3])| {
            format!("node {id} on machine {machine} at {addr} in {data}")
        };
        let whole = [
            format!("the name {}", self.name),
            format!("{} nodes", self.nodes.len()),
            format!("{} shards", self.shards),
            format!("{} replicas", self.replicas),
        ];
        whole.into_iter().chain((1..).zip(&self.nodes).map(node))
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}

/// Writes a file that only this user can read, and its folder.
pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    path.parent().map(make_private).transpose()?;
    write_secret(path, text)
}

pub(super) fn write_script(path: &Path, text: &str) -> anyhow::Result<()> {
    write(path, text)?;
    Ok(fs::set_permissions(path, Permissions::from_mode(0o700))?)
}

pub(super) fn of_machine(dir: &Path, machine: &Machine) -> PathBuf {
    dir.join("machines").join(&machine.name)
}

/// Returns the operator's way to the cluster.
pub(super) fn context(dir: &Path, plan: &Plan) -> Entry {
    let file = |name: &str| Some(dir.join("certs").join(name));
    Entry {
        data: None,
        endpoints: plan.endpoints(),
        tls_ca: file("ca.crt"),
        tls_cert: file(&format!("operator-{OPERATOR}.crt")),
        tls_key: file(&format!("operator-{OPERATOR}.key")),
    }
}

/// Gives a new folder its CA, and the keys that no backup has supplied.
pub(super) fn create(dir: &Path, plan: &Plan, record: &Record) -> anyhow::Result<()> {
    let (authority, _) = Authority::create(&dir.join("certs"), &record.cluster, CA_DAYS)?;
    authority.issue(&authority.identity(Role::Operator, OPERATOR)?, &[], DAYS)?;
    for path in API_KEYS.map(|key| dir.join(format!("keys/{key}.key"))) {
        if !path.exists() {
            write(&path, &format!("{}\n", hex::encode(rand::random::<[u8; 32]>())))?;
        }
    }
    if plan.file.backup.recipients.is_empty() && !dir.join(RECIPIENTS).exists() {
        keys::generate(&dir.join(BACKUP_KEY))?;
    }
    write(&dir.join(RECORD), &serde_json::to_string_pretty(record)?)
}

/// The texts that the cluster file names by their paths.
pub(super) struct Attached {
    pub(super) api_files: BTreeMap<String, String>,
    pub(super) recipients: Option<String>,
}

/// Writes each machine's folder anew, and issues the certificates that are missing.
pub(super) fn write_machines(
    dir: &Path,
    plan: &Plan,
    record: &Record,
    attached: &Attached,
) -> anyhow::Result<()> {
    let kept = |name: &str| {
        read(&dir.join(name)).context("keys are made only once, so put this file back")
    };
    let recipients = attached.recipients.clone().map_or_else(|| kept(RECIPIENTS), Ok)?;
    let mut api_files = attached.api_files.clone();
    for key in API_KEYS {
        api_files.insert(format!("{key}.key"), kept(&format!("keys/{key}.key"))?);
    }
    let (ca, authority) = (kept("certs/ca.crt")?, Authority::open(&dir.join("certs"))?);
    let mut folders = Vec::new();
    for machine in &plan.machines {
        let settings = Settings::new(plan, machine);
        let mut config = BTreeMap::from([("tls/ca.crt".to_owned(), ca.clone())]);
        let mut add = |name: &str, text: String| config.insert(name.to_owned(), text);
        for service in &machine.runs {
            let (role, name) = match service {
                Service::Node => {
                    add("node.conf", settings.node(&record.cluster, record.shards)?);
                    (Role::Node, machine.node.to_string())
                }
                Service::Api => {
                    add("api.toml", settings.api()?);
                    add("api.env", settings.api_variables());
                    add(RECIPIENTS, recipients.clone());
                    for (name, text) in &api_files {
                        add(name, text.clone());
                    }
                    (Role::Api, machine.name.clone())
                }
                Service::Backup => {
                    add("backup.conf", settings.backup());
                    add(RECIPIENTS, recipients.clone());
                    (Role::Operator, format!("backup-{}", machine.name))
                }
            };
            let issued = authority.issue(&authority.identity(role, &name)?, &[], DAYS)?;
            add(&format!("tls/{role}.crt"), read(&issued.cert)?);
            add(&format!("tls/{role}.key"), read(&issued.key)?);
        }
        folders.push((settings, config));
    }
    for (settings, config) in folders {
        let folder = of_machine(dir, settings.machine);
        // A service that the machine no longer runs must not leave its keys.
        for part in ["config", "systemd"].map(|it| folder.join(it)).iter().filter(|it| it.exists())
        {
            fs::remove_dir_all(part).with_context(|| format!("delete {}", part.display()))?;
        }
        for &service in &settings.machine.runs {
            write(
                &folder.join("systemd").join(settings.unit_name(service)),
                &settings.unit(service),
            )?;
        }
        for (name, text) in &config {
            write(&folder.join("config").join(name), text)?;
        }
        let files: Vec<_> = config.keys().map(String::as_str).collect();
        let script = settings.install_script(&record.cluster, record.is_restore, &files);
        write_script(&folder.join("install"), &script)?;
    }
    Ok(())
}
