//! A machine's systemd units, and the script that installs them. The units are the package's, with its own paths.

use super::file::Service;
use super::plan::is_bucket;
use super::settings::{HEADER, Settings, shared_dirs};

const NODE: &str = include_str!("../../../deploy/systemd/rowlock-node.service");
const API: &str = include_str!("../../../deploy/systemd/rowlock-api.service");
const BACKUP: &str = include_str!("../../../deploy/systemd/rowlock-backup-run.service");
const INSTALL: &str = include_str!("install.sh");

/// `machine` is given if it shares its host.
pub(super) fn unit_name(service: Service, machine: Option<&str>) -> String {
    let name = if service == Service::Backup { "backup-run" } else { service.name() };
    match machine {
        Some(machine) => format!("rowlock-{name}-{machine}.service"),
        None => format!("rowlock-{name}.service"),
    }
}

impl Settings<'_> {
    pub(super) fn unit_name(&self, service: Service) -> String {
        unit_name(service, self.machine.shares_host.then_some(self.machine.name.as_str()))
    }

    fn data_dir(&self, service: Service) -> Option<String> {
        (service != Service::Backup).then(|| format!("{}/{}", self.data, service.name()))
    }

    fn bootstrap_file(&self) -> String {
        format!("{}/node/bootstrap.conf", self.data)
    }

    pub(super) fn unit(&self, service: Service) -> String {
        let Self { plan, config, data, .. } = self;
        let (template, start) = match service {
            Service::Node => (
                NODE,
                format!(
                    "EnvironmentFile={config}/node.conf\n\
                     # The first installation of a new cluster writes this file.\n\
                     EnvironmentFile=-{}\n\
                     ExecStart=rowlock-node --data {data}/node $ROWLOCK_NODE_FLAGS $ROWLOCK_NODE_BOOTSTRAP",
                    self.bootstrap_file()
                ),
            ),
            Service::Api => (
                API,
                format!(
                    "EnvironmentFile={config}/api.env\nExecStart=rowlock-api --config {config}/api.toml"
                ),
            ),
            Service::Backup => (
                BACKUP,
                format!("EnvironmentFile={config}/backup.conf\nExecStart=rowctl backup run"),
            ),
        };
        let shared = shared_dirs(plan, service).into_iter().map(|(_, dir)| dir);
        let dirs: Vec<_> = self.data_dir(service).into_iter().chain(shared).collect();
        let each = |key: &str| dirs.iter().map(|dir| format!("\n{key}={dir}")).collect::<String>();
        let (mut unit, mut comment) = (HEADER.to_owned(), String::new());
        for line in template.lines() {
            let line = match line.split('=').next().unwrap_or_default() {
                key if key.starts_with('#') => {
                    comment += &format!("{line}\n");
                    continue;
                }
                "Group" | "EnvironmentFile" | "StateDirectory" | "StateDirectoryMode"
                | "ReadWritePaths" => {
                    comment.clear();
                    continue;
                }
                // This unit may meet programs that never notify: `install_units` in the script has the details.
                "Type" => {
                    comment.clear();
                    "# `install` links Type=notify from the package, if its programs support it."
                        .to_owned()
                }
                "User" => format!("User={}", plan.file.install.user),
                "Wants" => format!("{line}{}", each("RequiresMountsFor")),
                "After" => line.replace("rowlock-node.service", &self.unit_name(Service::Node)),
                "ExecStart" => format!("{start}{}", each("ReadWritePaths")),
                _ => line.to_owned(),
            };
            unit += &format!("{}{line}\n", std::mem::take(&mut comment));
        }
        unit
    }

    /// `files` are those in the folder `config`.
    pub(super) fn install_script(&self, cluster: &str, files: &[&str]) -> String {
        let Self { plan, machine, config, .. } = self;
        let runs = || machine.runs.iter().copied();
        let shared = runs().flat_map(|it| shared_dirs(plan, it)).map(|(_, dir)| dir);
        let others = [Service::Node, Service::Api, Service::Backup]
            .into_iter()
            .filter(|it| !machine.runs.contains(it));
        let node = runs().find(|it| *it == Service::Node);
        let values = [
            ("@CLUSTER@", cluster.to_owned()),
            ("@MACHINE@", machine.name.clone()),
            ("@USER@", plan.file.install.user.clone()),
            ("@CONFIG@", config.clone()),
            ("@FILES@", files.join(" ")),
            ("@IS_REHEARSAL@", plan.is_rehearsal().to_string()),
            ("@UNIT_DIR@", plan.file.install.unit_dir.clone()),
            ("@UNITS@", words(runs().map(|it| self.unit_name(it)))),
            ("@DATA_DIRS@", words(runs().filter_map(|it| self.data_dir(it)))),
            ("@SHARED_DIRS@", words(shared)),
            ("@PICTURES@", words(plan.pictures.clone().filter(|it| !is_bucket(it)))),
            ("@BOOTSTRAP@", self.bootstrap_file()),
            ("@NODE@", machine.node.to_string()),
            ("@NODE_UNIT@", self.unit_name(Service::Node)),
            ("@NODE_DATA@", words(node.and_then(|it| self.data_dir(it)))),
            ("@OTHER_UNITS@", words(others.map(|it| self.unit_name(it)))),
        ];
        values.iter().fold(INSTALL.to_owned(), |script, (mark, value)| script.replace(mark, value))
    }
}

fn words(all: impl IntoIterator<Item = String>) -> String {
    all.into_iter().collect::<Vec<_>>().join(" ")
}
