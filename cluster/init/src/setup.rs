//! A cluster file together with the folder of its cluster.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rowlock_cluster_base::reporter::Reporter;

use super::file::{ClusterFile, Service, fault_in};
use super::plan::{ClusterPlan, Resolver};
use super::predecessors;
use super::record::{FileLink, Record};
use super::render::{self, Rendered};
use super::settings::Attachments;
use super::{certificates, changes, contexts, folder, rehearsal, server_checks};

/// A checked cluster file, and the folder that is to match it. Only [`Setup::write`] changes anything.
pub struct Setup {
    pub(super) dir: PathBuf,
    file: PathBuf,
    pub(super) plan: ClusterPlan,
    /// The record as it was before this run.
    pub(super) record: Record,
    attachments: Attachments,
    /// True if the operator has copied the pictures to the place that the file gives them.
    pub pictures_moved: bool,
    /// True if a new folder is for the successor of a cluster that still runs.
    pub(super) takes_over: bool,
}

/// Leaves out the plan, which has secrets.
impl fmt::Debug for Setup {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Setup").field("dir", &self.dir).finish_non_exhaustive()
    }
}

impl Setup {
    /// Checks a file for the existing cluster in `dir`.
    pub fn open(
        mut file: ClusterFile,
        dir: &Path,
        resolver: Resolver,
        reporter: Reporter,
    ) -> anyhow::Result<Self> {
        let record = Record::read_complete(dir, &file.content)?;
        if record.is_rehearsal {
            file.content = rehearsal::isolate(file.content, &record.cluster);
        } else {
            contexts::check_not_of_rehearsal(&file, &record, dir)?;
        }

        changes::check_same_cluster(&record, &file.content, dir)?;
        let setup = Self::new(file, dir, Some(record), resolver, reporter)?;
        rehearsal::check_machines(&setup.plan, &setup.record.original_machines)?;
        Ok(setup)
    }

    /// Plans a new rehearsal from the file of a real cluster, whose machines were changed.
    pub(super) fn new_rehearsal(
        mut file: ClusterFile,
        dir: &Path,
        resolver: Resolver,
        reporter: Reporter,
    ) -> anyhow::Result<Self> {
        let original_machines = contexts::machines_of(&file.content.name)?;
        let cluster = changes::new_cluster_id();
        file.content = rehearsal::isolate(file.content, &cluster);

        let mut setup = Self::new(file, dir, None, resolver, reporter)?;
        rehearsal::check_machines(&setup.plan, &original_machines)?;
        setup.record.cluster = cluster;
        setup.record.original_machines = original_machines;
        Ok(setup)
    }

    /// Without a record, plans a new cluster. Its folder needs keys before it can be rendered.
    pub(super) fn new(
        file: ClusterFile,
        dir: &Path,
        record: Option<Record>,
        resolver: Resolver,
        reporter: Reporter,
    ) -> anyhow::Result<Self> {
        let ClusterFile { path, content } = file;
        let fault = |error: anyhow::Error| fault_in(&path, &error);

        let mut plan = ClusterPlan::new(content, record.as_ref()).map_err(fault)?;
        server_checks::check(&plan, reporter).map_err(fault)?;
        let base = path.parent().unwrap_or(Path::new(""));
        let attachments = Attachments::read(&plan, base).map_err(fault)?;
        plan.resolve_names(resolver);

        let record = match record {
            Some(record) => record,
            None => changes::first_record(&plan)?,
        };
        Ok(Self {
            dir: dir.to_owned(),
            file: path,
            plan,
            record,
            attachments,
            pictures_moved: false,
            takes_over: false,
        })
    }

    /// Returns true if this computer has given the cluster's context to another cluster, which may be its successor.
    pub fn has_lost_its_context(&self) -> bool {
        contexts::has_lost_its_name(&self.record)
    }

    /// Returns the machines whose nodes are new to the cluster. Each needs [`Self::set_node_id`] before rendering.
    pub fn new_nodes(&self) -> Vec<String> {
        let new = self.plan.machines.iter().filter(|it| it.needs_node_id);
        new.map(|it| it.name.clone()).collect()
    }

    /// Gives a machine's node the id that the cluster has chosen. [`Self::write`] records it.
    pub fn set_node_id(&mut self, name: &str, id: usize) -> anyhow::Result<()> {
        let mut nodes = self.plan.machines.iter_mut().filter(|it| it.runs.contains(&Service::Node));
        let machine = nodes.find(|it| it.name == name);
        let machine = machine.with_context(|| format!("no machine {name:?} runs a node"))?;

        machine.node = id;
        machine.needs_node_id = false;
        Ok(())
    }

    /// Returns the files that the folder should have, or refuses a change that would leave stored state behind.
    pub fn render(&self) -> anyhow::Result<Rendered> {
        let mut warnings = self.plan.warnings();

        let mut record =
            changes::next_record(&self.record, &self.plan, self.pictures_moved, &mut warnings)?;
        warnings.extend(self.changed_user());
        record.file = FileLink::new(&self.dir, &self.file);
        record.predecessor_serials.extend(predecessors::serials(
            &self.dir,
            &self.record,
            &self.plan,
        )?);

        render::render(&self.dir, &self.plan, record, &self.attachments, warnings)
    }

    /// Only warns, because the folder can't know which user the machines have. `apply` asks them.
    fn changed_user(&self) -> Option<String> {
        let new = &self.plan.file.install.user;
        let old = self.record.user.as_ref().filter(|it| *it != new)?;

        // A founder's `install` deletes this file. A restored folder never has it, so its machines may be installed.
        let is_installed =
            |name: &str| !folder::of_machine(&self.dir, name).join(folder::BOOTSTRAP).exists();
        self.record.founders.values().any(|it| is_installed(&it.machine)).then(|| {
            format!(
                "`install.user` has changed from {old} to {new}. The data and keys of an installed machine \
                 belong to the user that it was installed with, so `rowctl cluster apply` refuses any other"
            )
        })
    }

    /// Issues the missing certificates, and writes the folder. Returns the files that it has then.
    pub fn write(&self) -> anyhow::Result<Rendered> {
        // Rendering makes its refusals before anything has changed.
        let preview = self.render()?;
        predecessors::replace_keys(&self.dir, &preview)?;
        certificates::issue(&self.dir, preview.machines.values().flat_map(|it| &it.identities))?;

        let rendered = self.render()?;
        folder::write_all(&self.dir, &rendered)?;
        Ok(rendered)
    }
}
