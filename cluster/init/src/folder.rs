//! Writes the folder of a cluster: its keys once, and the machines' folders at each run.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rowlock_cluster_admin::certs::{self, Authority, CA_DAYS, DAYS, Listed, State, write_secret};
use rowlock_cluster_backup::keys;
use rowlock_cluster_base::context::saved::Entry;
use rowlock_location::make_private;
use rowlock_tls::{Identity, Role};
use serde::{Deserialize, Serialize};

use super::file::Service;
use super::plan::{ClusterPlan, Machine};
use super::settings::{API_KEYS, RECIPIENTS, Settings};

pub(super) const RECORD: &str = "cluster.json";
pub(super) const BACKUP_KEY: &str = "backup.key";
/// In a machine's folder until its first installation, which then begins an empty cluster.
pub(super) const BOOTSTRAP: &str = "bootstrap";
const NEW_NODE: &str = "set `node` to the id that `rowctl node add` or `replace` printed";
const OPERATOR: &str = "admin";

/// The facts that are fixed once a cluster has started.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    name: String,
    pub(super) cluster: String,
    pub(super) shards: usize,
    pub(super) replicas: usize,
    /// The nodes that the cluster began with, by id. All others join it.
    pub(super) founders: BTreeMap<usize, Founder>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Founder {
    machine: String,
    pub(super) endpoint: String,
    data: String,
}

impl Record {
    /// Describes a new cluster, which has `shards` unless the plan says otherwise.
    pub(super) fn new(plan: &ClusterPlan, shards: usize) -> anyhow::Result<Self> {
        plan.check_node_ids()?;
        let founder = |it: &Machine| {
            let data = Settings::new(plan, it).data;
            (it.node, Founder { machine: it.name.clone(), endpoint: it.endpoint(), data })
        };
        Ok(Self {
            name: plan.file.name.clone(),
            cluster: hex::encode(rand::random::<[u8; 16]>()),
            shards: plan.file.shards.unwrap_or(shards),
            replicas: plan.replicas,
            founders: plan.running(Service::Node).map(founder).collect(),
        })
    }

    /// Reads a folder's record, gives the plan's nodes their ids, and refuses a plan that contradicts it.
    pub(super) fn read(
        dir: &Path,
        plan: &mut ClusterPlan,
        warnings: &mut Vec<String>,
    ) -> anyhow::Result<Self> {
        let path = dir.join(RECORD);
        let mut record: Self = serde_json::from_str(&read(&path)?)
            .with_context(|| format!("read {}", path.display()))?;
        let (Self { name, shards, replicas, founders, .. }, file) = (&mut record, &plan.file);
        ensure!(
            *name == file.name
                && file.shards.is_none_or(|it| it == *shards)
                && file.replicas.is_none_or(|it| it == *replicas),
            "{} has the cluster {name} with {shards} shards of {replicas} replicas, and these can't change: for a new \
             cluster, choose another --dir",
            dir.display()
        );
        for (machine, given) in plan.machines.iter_mut().zip(&file.machines) {
            if machine.runs.contains(&Service::Node) && given.node.is_none() {
                let founder = founders.iter().find(|(_, it)| it.machine == machine.name);
                machine.node = *founder.map(|(id, _)| id).with_context(|| {
                    format!("machine {} has a new node: {NEW_NODE}", machine.name)
                })?;
            }
        }
        plan.check_node_ids()?;
        for machine in plan.running(Service::Node) {
            let (id, endpoint, data) =
                (machine.node, machine.endpoint(), Settings::new(plan, machine).data);
            let Some(founder) = founders.get_mut(&id) else { continue };
            ensure!(
                founder.data == data,
                "node {id} has its data in {}, and this file would start it in {data}: keep its data-dir, and \
                 whether it shares a host",
                founder.data
            );
            if founder.endpoint != endpoint {
                warnings.push(format!("node {id} has moved: a running cluster needs `rowctl node set-address {id} {endpoint}`"));
                founder.endpoint = endpoint;
            }
        }
        Ok(record)
    }
}

/// Refuses to issue a certificate for a name whose last one was revoked.
fn check_unrevoked(known: &[Listed], identity: &Identity, machine: &str) -> anyhow::Result<()> {
    let has = |state| {
        known.iter().any(|it| it.state == state && it.certificate.identity.as_ref() == Ok(identity))
    };
    let (role, name) = (identity.role(), identity.name());
    let replace = if role == Role::Node {
        format!(" If it has a new node, {NEW_NODE}.")
    } else {
        String::new()
    };
    let scope = if role == Role::Operator { " --scope backup" } else { "" };
    ensure!(
        has(State::Current) || !has(State::Revoked),
        "machine {machine} has the revoked certificate of {role} {name}.{replace} To use the name again, run \
         `rowctl cert issue {role} {name}{scope}` in the cluster's folder"
    );
    Ok(())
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
pub(super) fn context(dir: &Path, plan: &ClusterPlan) -> Entry {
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
pub(super) fn create(dir: &Path, plan: &ClusterPlan, record: &Record) -> anyhow::Result<()> {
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
    Ok(())
}

/// The texts that the cluster file names by their paths.
pub(super) struct Attached {
    pub(super) api_files: BTreeMap<String, String>,
    pub(super) recipients: Option<String>,
}

/// Writes each machine's folder anew, and issues the certificates that are missing.
pub(super) fn write_machines(
    dir: &Path,
    plan: &ClusterPlan,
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
    let (known, mut folders) = (certs::list(&dir.join("certs"))?, Vec::new());
    for machine in &plan.machines {
        let settings = Settings::new(plan, machine);
        let mut config = BTreeMap::from([("tls/ca.crt".to_owned(), ca.clone())]);
        let mut add = |name: &str, text: String| config.insert(name.to_owned(), text);
        for service in &machine.runs {
            let (role, name) = match service {
                Service::Node => {
                    add("node.conf", settings.node(record)?);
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
            let identity = authority.identity(role, &name)?;
            // A machine with a new node succeeds the one whose certificates were revoked, and gets new keys.
            let is_successor = machine.runs.contains(&Service::Node)
                && certs::machine::is_new_node(&known, &machine.node.to_string());
            if !is_successor {
                check_unrevoked(&known, &identity, &machine.name)?;
            }
            let issued = authority.provide(&identity)?;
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
        let script = settings.install_script(&record.cluster, &files);
        write_script(&folder.join("install"), &script)?;
    }
    write(&dir.join(RECORD), &serde_json::to_string_pretty(record)?)
}
