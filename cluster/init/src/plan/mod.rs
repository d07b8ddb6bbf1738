//! Checks a cluster file, and fills in its defaults. Where the record of an existing cluster has a value, that is the
//! default.
//!
//! Invariant: names, addresses, ssh destinations and directories of a [`ClusterPlan`] have no character that a shell or
//! systemd interprets. Other text has no control character, or goes only into TOML.

mod addresses;
mod machines;
mod pictures;
mod places;
mod ports;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail, ensure};
use rowlock_cluster_base::context::saved::check_name;
use rowlock_proto::shard::SLOTS;

pub use self::addresses::{Resolver, system_resolver};
pub(crate) use self::machines::Machine;
pub(crate) use self::places::{check_dir, is_bucket, open_bucket};
use crate::file::{File, Install, Service, Variables};
use crate::record::Record;
use crate::variables;

/// The limits of `rowlock-node`.
const MACHINES_MAX: usize = 999;
const REPLICAS_MAX: usize = 7;

pub(crate) const NEW_NODE: &str =
    "set `node` to the id that `rowctl node add` or `replace` printed";

pub(crate) struct ClusterPlan {
    pub(crate) file: File,
    /// In the order of the file.
    pub(crate) machines: Vec<Machine>,
    pub(crate) replicas: usize,
    /// `None` without API servers.
    pub(crate) pictures: Option<String>,
}

impl ClusterPlan {
    /// `record` is `None` for a new cluster.
    pub(crate) fn new(file: File, record: Option<&Record>) -> anyhow::Result<Self> {
        check_install(&file.install)?;
        places::check(&file.backup.location, &file.backup.env, "[backup.env]")
            .context("backup.location")?;

        let machines = machines::plan(&file, record)?;
        let nodes = machines.iter().filter(|it| it.runs.contains(&Service::Node)).count();

        let replicas = file.replicas.unwrap_or(nodes.min(3));
        let replicas_max = nodes.min(REPLICAS_MAX);
        ensure!(
            (1..=replicas_max).contains(&replicas),
            "replicas must be between 1 and {replicas_max} with these machines, not {replicas}"
        );
        if let Some(shards) = file.shards.filter(|it| !(1..=usize::from(SLOTS)).contains(it)) {
            bail!("shards must be between 1 and {SLOTS}, not {shards}");
        }

        let mut plan = Self { file, machines, replicas, pictures: None };
        plan.check_zones()?;

        if plan.running(Service::Api).next().is_some() {
            let recorded = record.and_then(|it| it.pictures.as_ref()).map(|it| it.place.as_str());
            plan.pictures = Some(plan.choose_pictures(recorded).context("api.pictures")?);
            plan.check_api_credentials()?;
        } else {
            let is_unused = plan.file.api.settings.is_empty() && plan.file.api.pictures.is_none();
            ensure!(is_unused, "[api] has settings, but no machine has \"api\" in its `runs`");
        }
        Ok(plan)
    }

    fn check_zones(&self) -> anyhow::Result<()> {
        let with_zone = self.running(Service::Node).find(|it| it.zone.is_some());
        let without_zone = self.running(Service::Node).find(|it| it.zone.is_none());
        if let Some((a, b)) = with_zone.zip(without_zone) {
            bail!("machine {} has a zone and {} has none: give every node one", a.name, b.name);
        }
        Ok(())
    }

    /// API servers face the public, and whoever breaks into one must not be able to delete the backups.
    fn check_api_credentials(&self) -> anyhow::Result<()> {
        let File { api, backup, .. } = &self.file;
        let has_key_of_backups =
            api.env.as_ref().is_some_and(|env| variables::share_credentials(env, &backup.env));
        ensure!(
            !(has_key_of_backups && is_bucket(&backup.location)),
            "[api.env] repeats the credentials of [backup.env], which can delete all backups: give it a key that \
             reaches only {}",
            self.pictures
                .as_deref()
                .filter(|place| is_bucket(place))
                .unwrap_or("the pictures, or none")
        );

        let Some(place) = self.pictures.as_deref().filter(|place| is_bucket(place)) else {
            return Ok(());
        };

        ensure!(
            api.env.is_some() || !variables::has_credentials(&backup.env),
            "API servers need credentials for the pictures, and those of [backup.env] can delete all backups: add a \
             table [api.env] with a key that reaches only {place}"
        );
        Ok(())
    }

    pub(crate) fn check_node_ids(&self) -> anyhow::Result<()> {
        if let Some(machine) = self.machines.iter().find(|it| it.needs_node_id) {
            bail!(
                "machine {} has a new node: add it with `rowctl cluster apply`, or {NEW_NODE}",
                machine.name
            );
        }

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

    pub(crate) const fn is_rehearsal(&self) -> bool {
        self.file.isolation.is_some()
    }

    pub(crate) fn running(&self, service: Service) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(move |it| it.runs.contains(&service))
    }

    pub(crate) fn endpoints(&self) -> Vec<String> {
        self.running(Service::Node).map(Machine::endpoint).collect()
    }

    /// Returns the hosts that run any of these services.
    fn hosts(&self, services: &[Service]) -> BTreeSet<&str> {
        let machines = services.iter().flat_map(|it| self.running(*it));
        machines.map(|it| it.host.as_str()).collect()
    }

    /// Returns the variables of the API servers. If they need a bucket and have none of their own, they
    /// get those of the backups, which then have no credentials.
    pub(crate) fn api_variables(&self) -> Option<&Variables> {
        let needs_bucket = self.pictures.as_deref().is_some_and(is_bucket);
        self.file.api.env.as_ref().or(needs_bucket.then_some(&self.file.backup.env))
    }

    pub(crate) fn api_text(&self, setting: &str) -> Option<String> {
        self.file.api.settings.get(setting)?.as_str().map(str::to_owned)
    }

    fn uses_sandbox(&self) -> bool {
        let settings = ["payment", "payment-former"].map(|it| self.file.api.settings.get(it));
        settings.into_iter().flatten().any(|it| it.to_string().contains("sandbox"))
    }

    /// Returns the ledger of test payments, which the servers of one host share.
    pub(crate) fn sandbox_ledger(&self) -> Option<String> {
        let default = format!("{}/sandbox/ledger.jsonl", self.file.install.data_dir);
        self.api_text("sandbox-ledger").or_else(|| self.uses_sandbox().then_some(default))
    }
}

fn check_install(install: &Install) -> anyhow::Result<()> {
    check_name(&install.user).context("install.user")?;
    if let Some(user) = &install.ssh_user {
        addresses::check_ssh_user(user).context("install.ssh-user")?;
    }

    check_dir(&install.config_dir).context("install.config-dir")?;
    check_dir(&install.data_dir).context("install.data-dir")?;
    check_dir(&install.unit_dir).context("install.unit-dir")
}
