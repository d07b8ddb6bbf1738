//! The saved contexts: they lead to the folder of a known cluster, and a new cluster gets one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_cluster_base::context::overriding_variable;
use rowlock_cluster_base::context::saved::{Contexts, Entry};

use super::certificates::{self, OPERATOR};
use super::file::{ClusterFile, Machine, Port, Service};
use super::plan::ClusterPlan;
use super::record::{Record, full_path};
use super::rehearsal;

/// Returns the context with which the operator reaches the cluster.
pub(super) fn entry(dir: &Path, plan: &ClusterPlan) -> Entry {
    let file = |name: &str| Some(certificates::folder(dir).join(name));
    Entry {
        data: None,
        endpoints: plan.endpoints(),
        tls_ca: file("ca.crt"),
        tls_cert: file(&format!("operator-{OPERATOR}.crt")),
        tls_key: file(&format!("operator-{OPERATOR}.key")),
    }
}

fn folder_behind(entry: &Entry) -> Option<(&Path, Record)> {
    let dir = entry.tls_ca.as_ref()?.parent()?.parent()?;
    Some((dir, Record::read(dir).ok()?))
}

/// Returns the folder and the record behind a context, if they are those of a cluster called `name`.
fn cluster_behind<'a>(entry: &'a Entry, name: &str) -> Option<(&'a Path, Record)> {
    folder_behind(entry).filter(|(_, record)| record.name == name && !record.is_rehearsal)
}

/// Returns the folder of the rehearsal that a file describes. Such a file has the real cluster's name, and may have its
/// path, so the machines decide.
fn rehearsal_of(file: &ClusterFile, contexts: &BTreeMap<String, Entry>) -> Option<PathBuf> {
    let name = &file.content.name;
    let has_its_node =
        |entry: &Entry| file.content.machines.iter().any(|it| has_node_on(entry, it));
    if contexts.values().any(|it| cluster_behind(it, name).is_some() && has_its_node(it)) {
        return None;
    }

    // The newest rehearsal has the context of this name.
    let name = rehearsal::name_of(name);
    contexts.get(&name).into_iter().chain(contexts.values()).find_map(|entry| {
        let (dir, record) = folder_behind(entry)?;
        let is_its_file = record.cluster_file(dir).is_some_and(|it| is_same_file(&it, &file.path));
        let is_its_rehearsal = record.is_rehearsal && record.name == name;
        (is_its_rehearsal && (is_its_file || has_its_node(entry))).then(|| shortened(dir))
    })
}

/// Refuses to move the real cluster in `dir` onto the machines of a rehearsal.
pub(super) fn check_not_of_rehearsal(
    file: &ClusterFile,
    record: &Record,
    dir: &Path,
) -> anyhow::Result<()> {
    let endpoints = record.machines.values().filter_map(|it| it.endpoint.clone()).collect();
    let own = Entry { endpoints, ..Entry::default() };
    if file.content.machines.iter().any(|it| has_node_on(&own, it)) {
        return Ok(());
    }

    if let Some(copy) = rehearsal_of(file, &Contexts::read()?.contexts) {
        bail!(
            "{} describes a rehearsal, and {} is the folder of the real cluster. Nothing was changed. For the \
             rehearsal, use --dir {}",
            word(&file.path),
            word(dir),
            word(&copy)
        );
    }
    Ok(())
}

/// Returns the addresses of the machines of the real cluster called `name`, as far as this computer knows them.
pub(super) fn machines_of(name: &str) -> anyhow::Result<BTreeSet<String>> {
    let contexts = Contexts::read()?.contexts;
    let renamed = || contexts.values().find(|it| cluster_behind(it, name).is_some());
    let Some(entry) = contexts.get(name).or_else(renamed) else { return Ok(BTreeSet::new()) };

    let mut places: BTreeSet<_> =
        entry.endpoints.iter().map(|it| rehearsal::place_of_node(it)).collect();
    let folder = entry.tls_ca.as_deref().map(Folder::of_ca).transpose()?.flatten();
    for machine in folder.into_iter().flat_map(|it| it.inventory).flat_map(|it| it.machines) {
        let hosts = machine.ssh.iter().chain([&machine.address]);
        places.extend(hosts.filter_map(|it| rehearsal::place_of_host(it)));
    }
    Ok(places)
}

/// Returns true if the context with a cluster's name leads to another cluster of that name, as it does after a restore.
pub(super) fn has_lost_its_name(own: &Record) -> bool {
    let contexts = Contexts::read().unwrap_or_default().contexts;
    let named = contexts.get(&own.name).and_then(|entry| cluster_behind(entry, &own.name));
    named.is_some_and(|(_, record)| record.cluster != own.cluster)
}

/// Refuses a new rehearsal that would take the context of something else than an earlier rehearsal.
pub(super) fn check_rehearsal_name(name: &str) -> anyhow::Result<()> {
    let contexts = Contexts::read()?.contexts;
    let Some(entry) = contexts.get(name) else { return Ok(()) };

    let is_deleted = entry.tls_ca.as_ref().is_some_and(|ca| !ca.exists());
    ensure!(
        is_deleted || folder_behind(entry).is_some_and(|(_, record)| record.is_rehearsal),
        "the context {name} belongs to a cluster that is no rehearsal. Nothing was written. Rename that context, or \
         add --no-context"
    );
    Ok(())
}

/// Returns the folder of the cluster that a file describes. The context with the cluster's name decides, and otherwise
/// one that was renamed.
pub(super) fn find_folder(file: &ClusterFile) -> anyhow::Result<Option<PathBuf>> {
    let name = &file.content.name;
    let contexts = Contexts::read()?.contexts;

    if let Some(dir) = rehearsal_of(file, &contexts) {
        return Ok(Some(dir));
    }

    let mut found = BTreeSet::new();
    for (context, entry) in &contexts {
        let Some((dir, record)) = cluster_behind(entry, name) else { continue };

        let is_its_file = is_file_of(file, dir, &record, entry);
        if is_its_file && context == name {
            return Ok(Some(shortened(dir)));
        }
        if is_its_file {
            found.insert(shortened(dir));
        }
    }

    let shown: Vec<_> = found.iter().map(|dir| word(dir)).collect();
    ensure!(
        found.len() <= 1,
        "several folders have a cluster {name}: choose one of {} with --dir",
        shown.join(", ")
    );
    Ok(found.pop_first())
}

/// Returns true if a file describes the cluster in `dir`, whose nodes `entry` has. The file of a staging cluster may have
/// the same name as production's, and must not change its folder.
fn is_file_of(file: &ClusterFile, dir: &Path, record: &Record, entry: &Entry) -> bool {
    match record.cluster_file(dir) {
        Some(recorded) if full_path(&file.path).is_some() => is_same_file(&recorded, &file.path),
        Some(_) | None => file.content.machines.iter().any(|it| has_node_on(entry, it)),
    }
}

/// Refuses a folder that only its name links to a file, if it was written from another file with other nodes.
pub(super) fn check_is_folder_of(file: &ClusterFile, dir: &Path) -> anyhow::Result<()> {
    if !Record::exists_in(dir) {
        return Ok(());
    }

    let record = Record::read(dir)?;
    let of_founders = record.founders.values().map(|it| it.endpoint.clone());
    let of_machines = record.machines.values().filter_map(|it| it.endpoint.clone());
    let nodes = Entry { endpoints: of_founders.chain(of_machines).collect(), ..Entry::default() };
    if is_file_of(file, dir, &record, &nodes) || has_same_nodes(file, &record) {
        return Ok(());
    }

    let (path, dir) = (word(&file.path), word(dir));
    bail!(
        "{dir} has a cluster that was set up from another file than {path}. Nothing was changed. To update it from \
         this file, use --dir {dir}. For a second, empty cluster, give it another name"
    )
}

/// Returns true if a file has exactly the nodes of a record. One common host is not enough, since staging may share it.
fn has_same_nodes(file: &ClusterFile, record: &Record) -> bool {
    let mut endpoints: Vec<_> =
        record.machines.values().filter_map(|it| it.endpoint.clone()).collect();
    if endpoints.is_empty() {
        endpoints.extend(record.founders.values().map(|it| it.endpoint.clone()));
    }

    let runs_node =
        |it: &&Machine| it.runs.as_ref().is_none_or(|runs| runs.contains(&Service::Node));
    let machines: Vec<_> = file.content.machines.iter().filter(runs_node).collect();
    let is_in_file = |endpoint: &String| {
        let node = Entry { endpoints: vec![endpoint.clone()], ..Entry::default() };
        machines.iter().any(|it| has_node_on(&node, it))
    };

    machines.len() == endpoints.len() && endpoints.iter().all(is_in_file)
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    fs::canonicalize(one).is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
}

fn has_node_on(entry: &Entry, machine: &Machine) -> bool {
    let mut endpoints = entry.endpoints.iter().filter_map(|it| it.rsplit_once(':'));
    endpoints.any(|(host, port)| {
        host.trim_matches(['[', ']']).eq_ignore_ascii_case(&machine.address)
            && machine.port(Port::Node).is_none_or(|given| port.parse::<u16>() == Ok(given))
    })
}

/// Returns a path below the working directory as a relative one.
fn shortened(dir: &Path) -> PathBuf {
    let relative = std::env::current_dir().ok().and_then(|here| dir.strip_prefix(here).ok());
    relative.filter(|it| !it.as_os_str().is_empty()).unwrap_or(dir).to_owned()
}

fn word(path: &Path) -> String {
    quoted(&path.to_string_lossy())
}

/// Refuses a new cluster with the name of a known one.
pub(super) fn check_name_is_free(name: &str) -> anyhow::Result<()> {
    const SECOND: &str = "For a second, empty cluster, give it another name, or add --new-cluster";
    let contexts = Contexts::read()?.contexts;

    let own = contexts.get(name).filter(|it| it.data.is_none());
    if own.is_some_and(|entry| cluster_behind(entry, name).is_none()) {
        bail!(
            "the context {name} belongs to a cluster whose folder was not found. Nothing was written. If the folder \
             has moved, name it with --dir. To recover the cluster from its backups, add --restore. {SECOND}"
        );
    }

    let known = own.into_iter().chain(contexts.values()).find_map(|it| cluster_behind(it, name));
    if let Some((dir, _)) = known {
        let dir = word(&shortened(dir));
        bail!(
            "the cluster {name} exists already, in {dir}. Nothing was written. To update it from this file, use \
             --dir {dir}. {SECOND}"
        );
    }
    Ok(())
}

/// The context that leads to a folder.
pub(super) struct Saved {
    pub(super) name: String,
    /// True if it was created. It is selected then, unless it is a rehearsal's.
    pub(super) is_new: bool,
}

/// Updates the contexts of a folder, or adds one and selects it. Only a new folder takes the name from another cluster.
pub(super) fn save(
    dir: &Path,
    plan: &ClusterPlan,
    is_new_folder: bool,
    warnings: &mut Vec<String>,
) -> anyhow::Result<Option<Saved>> {
    let name = &plan.file.name;
    let entry = entry(&fs::canonicalize(dir)?, plan);

    Contexts::change(|saved| {
        let all = &mut saved.contexts;
        for known in all.values_mut().filter(|it| it.tls_ca == entry.tls_ca) {
            known.endpoints.clone_from(&entry.endpoints);
        }

        if !is_new_folder {
            if all.get(name).is_some_and(|known| has_moved_to(known, &entry)) {
                all.insert(name.clone(), entry.clone());
            }
            let own = own_context(all, name, &entry);
            if all.contains_key(name) && own.as_ref() != Some(name) {
                warnings.push(format!("the context {name} does not lead to {}", word(dir)));
            }
            if own.is_some() || all.contains_key(name) {
                return Ok(own.map(|name| Saved { name, is_new: false }));
            }
        }

        // A take-over still needs the old cluster's context, unless this folder has taken the place of its own.
        let replaced = all.insert(name.clone(), entry.clone());
        if let Some(old) = replaced.filter(|it| it.tls_ca != entry.tls_ca) {
            let old_name = name_for_earlier(all, name);
            warnings.push(format!("the earlier context {name} is now named {old_name}"));
            all.insert(old_name, old);
        }

        // Commands without --context must go on reaching the real cluster.
        if !plan.is_rehearsal() {
            warnings.extend(overriding_variable());
            saved.select(name)?;
        }
        Ok(Some(Saved { name: name.clone(), is_new: true }))
    })
}

/// Returns true if a context has lost its files, and has nodes of the same cluster as `entry`.
fn has_moved_to(known: &Entry, entry: &Entry) -> bool {
    known.tls_ca.as_ref().is_some_and(|ca| !ca.exists())
        && known.endpoints.iter().any(|it| entry.endpoints.contains(it))
}

/// Returns the name of a context with the CA of `entry`, and prefers the cluster's own name.
fn own_context(all: &BTreeMap<String, Entry>, name: &str, entry: &Entry) -> Option<String> {
    let mut candidates = all.get_key_value(name).into_iter().chain(all);
    candidates.find(|(_, known)| known.tls_ca == entry.tls_ca).map(|(name, _)| name.clone())
}

/// Returns `NAME-old`, then `NAME-old-2` and so on, so that a higher number is always a newer cluster.
fn name_for_earlier(all: &BTreeMap<String, Entry>, name: &str) -> String {
    let first = format!("{name}-old");
    let number_of = |context: &String| match context.strip_prefix(first.as_str())? {
        "" => Some(1),
        rest => rest.strip_prefix('-')?.parse::<u32>().ok(),
    };

    match all.keys().filter_map(number_of).max() {
        Some(highest) => format!("{first}-{}", u64::from(highest) + 1),
        None => first,
    }
}
