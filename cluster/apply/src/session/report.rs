//! A machine as its agent describes it.

use std::collections::BTreeMap;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_cluster_init::Service;
use serde::Deserialize;

use crate::facts::FixedSetting;

/// Every unit that `init` writes names that command.
const UNIT_MARK: &str = "rowctl cluster init";

#[derive(Default)]
pub(crate) struct Report {
    /// The path of `rowctl`.
    pub(crate) program: Option<String>,
    /// `None` without dpkg.
    pub(crate) architecture: Option<String>,
    /// The version of the package, if it is completely installed.
    pub(crate) package: Option<String>,
    /// By their paths below the `config-dir`.
    files: BTreeMap<String, String>,
    pub(crate) data: Option<NodeData>,
    /// True if its node may begin an empty cluster.
    pub(crate) may_bootstrap: bool,
    pub(crate) units: BTreeMap<Service, UnitState>,
    /// The values that differ from the file's.
    pub(crate) installed_with: BTreeMap<FixedSetting, String>,
}

/// Leaves out the files, which have secrets.
impl fmt::Debug for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Report").field("files", &self.files.keys()).finish_non_exhaustive()
    }
}

/// The part of a node's `node.json` that says whose data it has.
#[derive(Debug, Deserialize)]
pub(crate) struct NodeData {
    pub(crate) cluster: String,
    pub(crate) node: u64,
    /// The cluster version that a program must support to open it.
    pub(crate) format: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct UnitState {
    pub(crate) text: Option<String>,
    /// systemd's properties, and some variables of the running process.
    values: BTreeMap<String, String>,
}

impl UnitState {
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    pub(crate) fn is_running(&self) -> bool {
        self.value("ActiveState") == Some("active")
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.value("UnitFileState") == Some("enabled")
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.is_running() && self.value("Status") == Some("200")
    }

    /// Returns true if an API server runs, and has not answered the probe at all.
    pub(crate) fn is_silent(&self) -> bool {
        self.is_running() && self.value("Status").is_none_or(str::is_empty)
    }

    pub(crate) fn is_ours(&self) -> bool {
        self.text.as_ref().is_some_and(|text| text.contains(UNIT_MARK))
    }

    /// Returns the id of the present run, which differs after each start.
    pub(crate) fn run(&self) -> &str {
        self.value("InvocationID").unwrap_or_default()
    }
}

impl Report {
    /// Ignores lines that it does not know, such as the warnings of a command.
    pub(crate) fn parse(output: &str) -> Self {
        let mut report = Self::default();
        for line in output.lines() {
            report.add(line);
        }
        report
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (key, rest) = line.split_once(' ').unwrap_or((line, ""));
        let (name, value) = rest.split_once(' ').unwrap_or((rest, ""));
        let service = Service::ALL.into_iter().find(|it| it.name() == name);

        match key {
            "program" if !rest.is_empty() => self.program = Some(rest.to_owned()),
            "architecture" => self.architecture = Some(rest.to_owned()),
            "package" if name == "installed" => self.package = Some(value.to_owned()),
            "file" => {
                self.files.insert(name.to_owned(), decoded(value)?);
            }
            "data" => self.data = serde_json::from_str(&decoded(rest)?).ok(),
            "bootstrap" => self.may_bootstrap = true,
            "installed-with" => {
                let setting = FixedSetting::ALL.into_iter().find(|it| it.key() == name)?;
                self.installed_with.insert(setting, value.to_owned());
            }
            "unit-file" => self.units.entry(service?).or_default().text = decoded(value),
            "unit" => {
                let (name, value) = value.split_once('=')?;
                let unit = self.units.entry(service?).or_default();
                unit.values.insert(name.to_owned(), value.to_owned());
            }
            _ => {}
        }
        Some(())
    }

    pub(crate) fn file(&self, name: &str) -> Option<&str> {
        self.files.get(name).map(String::as_str)
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.files.keys().any(|name| name.ends_with(".key"))
    }

    pub(crate) fn unit(&self, service: Service) -> UnitState {
        self.units.get(&service).cloned().unwrap_or_default()
    }

    /// Returns the SHA-256 that each file had when it was installed, by its path.
    pub(crate) fn installed_sums(&self) -> BTreeMap<&str, &str> {
        let lines = self.file("installed.sha256").unwrap_or_default().lines();
        lines.filter_map(|line| line.split_once("  ")).map(|(sum, name)| (name, sum)).collect()
    }

    /// Returns true if `install` has put a changed file or unit back during this run of a service.
    pub(crate) fn was_repaired(&self, name: &str, run: &str) -> bool {
        let lines = self.file("installed.repaired").unwrap_or_default().lines();
        let mut entries = lines.filter_map(|line| line.split_once(' '));
        entries.any(|(file, runs)| file == name && runs.split_whitespace().any(|it| it == run))
    }
}

fn decoded(text: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&STANDARD.decode(text).ok()?).into_owned())
}
