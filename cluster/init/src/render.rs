//! Makes all files of a cluster's folder in memory, from the plan, the record and the folder's keys. Writes nothing.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fmt, fs};

use anyhow::Context as _;
use rowlock_cluster_admin::certs::{self, Listed};
use rowlock_cluster_base::context::inventory::Inventory;
use rowlock_tls::Identity;

use super::file::Service;
use super::plan::{ClusterPlan, Machine};
use super::record::Record;
use super::settings::{API_KEYS, Attachments, RECIPIENTS, Settings};
use super::startup::{Startup, variables_file};
use super::{certificates, inventory};

/// The name of the script in a machine's folder.
pub(super) const INSTALL: &str = "install";

/// The contents that a cluster's folder should have.
#[derive(Debug)]
pub struct Rendered {
    pub(super) record: Record,
    pub inventory: Inventory,
    /// By the machine's name.
    pub machines: BTreeMap<String, MachineFiles>,
    pub warnings: Vec<String>,
}

impl Rendered {
    /// Returns all that the machines get, for the folder's history.
    pub(super) fn state(&self) -> String {
        let mut state = String::new();
        for (machine, files) in &self.machines {
            state += &format!("\0{machine}\0{}", files.install_script);
            for (name, text) in files.config.iter().chain(&files.units) {
                state += &format!("\0{name}\0{text}");
            }
        }
        state
    }
}

/// The contents of a machine's folder.
#[derive(Default)]
pub struct MachineFiles {
    /// The settings, keys and certificates, by their paths below the machine's `config-dir`.
    pub config: BTreeMap<String, String>,
    /// The systemd units, by name.
    pub units: BTreeMap<String, String>,
    pub install_script: String,
    pub startups: BTreeMap<Service, Startup>,
    /// The identities in the certificates of its services.
    pub identities: Vec<Identity>,
    /// The identities that have no certificate yet. Their files in `config` are empty.
    pub unissued: Vec<Identity>,
}

/// Leaves out the texts, which have secrets.
impl fmt::Debug for MachineFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.config.keys();
        formatter.debug_struct("MachineFiles").field("config", &names).finish_non_exhaustive()
    }
}

/// `record` must describe `plan` already.
pub(super) fn render(
    dir: &Path,
    plan: &ClusterPlan,
    record: Record,
    attachments: &Attachments,
    warnings: Vec<String>,
) -> anyhow::Result<Rendered> {
    let keys = Keys::read(dir, attachments)?;

    let mut machines = BTreeMap::new();
    for machine in &plan.machines {
        let files = machine_files(&Settings::new(plan, machine), &record, &keys)?;
        machines.insert(machine.name.clone(), files);
    }

    let inventory = inventory::describe(plan, &record);
    Ok(Rendered { record, inventory, machines, warnings })
}

/// The keys and certificates that machines get copies of.
struct Keys<'a> {
    dir: &'a Path,
    ca: String,
    certificates: Vec<Listed>,
    /// The public keys of the backups.
    recipients: String,
    /// The API servers' keys, and the files that `[api]` names.
    api_files: BTreeMap<String, String>,
}

impl<'a> Keys<'a> {
    fn read(dir: &'a Path, attachments: &Attachments) -> anyhow::Result<Self> {
        let kept = |name: &str| {
            read(&dir.join(name)).context("keys are made only once, so put this file back")
        };

        let recipients = attachments.recipients.clone().map_or_else(|| kept(RECIPIENTS), Ok)?;

        let mut api_files = attachments.api_files.clone();
        for key in API_KEYS {
            api_files.insert(format!("{key}.key"), kept(&format!("keys/{key}.key"))?);
        }

        let ca = kept("certs/ca.crt")?;
        let certificates = certs::list(&certificates::folder(dir))?;
        Ok(Self { dir, ca, certificates, recipients, api_files })
    }
}

fn machine_files(
    settings: &Settings<'_>,
    record: &Record,
    keys: &Keys<'_>,
) -> anyhow::Result<MachineFiles> {
    let mut files = MachineFiles::default();
    files.config.insert("tls/ca.crt".to_owned(), keys.ca.clone());

    for &service in &settings.machine.runs {
        let identity = certificates::identity_of(&record.cluster, settings.machine, service)?;
        let (mut own, unit) =
            (service_files(settings, service, record, keys)?, settings.unit(service));
        files.startups.insert(service, Startup::add_to(&mut own, service, &unit, &identity));

        files.config.extend(own);
        files.units.insert(settings.unit_name(service), unit);
        add_certificate(&mut files, settings.machine, service, identity, keys)?;
    }

    // The files with the hashes are installed last, so that no service starts with a new hash and old settings.
    let mut names: Vec<_> = files.config.keys().map(String::as_str).collect();
    names.sort_by_key(|name| Service::ALL.into_iter().any(|it| variables_file(it) == *name));
    files.install_script = settings.install_script(&record.cluster, &names);
    Ok(files)
}

fn service_files(
    settings: &Settings<'_>,
    service: Service,
    record: &Record,
    keys: &Keys<'_>,
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    match service {
        Service::Node => {
            files.insert("node.conf".to_owned(), settings.node(record)?);
        }
        Service::Api => {
            files.insert("api.toml".to_owned(), settings.api()?);
            files.insert("api.env".to_owned(), settings.api_variables());
            files.insert(RECIPIENTS.to_owned(), keys.recipients.clone());
            files.extend(keys.api_files.clone());
        }
        Service::Backup => {
            files.insert("backup.conf".to_owned(), settings.backup());
            files.insert(RECIPIENTS.to_owned(), keys.recipients.clone());
        }
    }
    Ok(files)
}

fn add_certificate(
    files: &mut MachineFiles,
    machine: &Machine,
    service: Service,
    identity: Identity,
    keys: &Keys<'_>,
) -> anyhow::Result<()> {
    if !machine.new_services.contains(&service) {
        certificates::check_unrevoked(&keys.certificates, &identity, machine)?;
    }

    let is_issued = certificates::path_of(keys.dir, &identity, "crt").exists();
    // The services' settings name these files.
    let stem = if service == Service::Backup { "operator" } else { service.name() };
    for ending in ["crt", "key"] {
        let path = certificates::path_of(keys.dir, &identity, ending);
        let text = if is_issued { read(&path)? } else { String::new() };
        files.config.insert(format!("tls/{stem}.{ending}"), text);
    }

    if !is_issued {
        files.unissued.push(identity.clone());
    }
    files.identities.push(identity);
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
}
