//! Looks at the folder, the machines and the nodes, and makes a plan of what it finds. Changes none of them.
//!
//! Observation has two parts, because a machine's files depend on the ids of the nodes. The first finds
//! those ids. The second renders the files, and compares each `machine` and the `certificates` with them.

mod certificates;
mod intentions;
mod machine;
mod trust;

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use rowlock_cluster_admin::certs::ca_cert;
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::diagnosis::target::TAKE_OVER_MARK;
use rowlock_cluster_admin::upgrade::minimum;
use rowlock_cluster_base::error::causes;
use rowlock_cluster_init::{History, Site, pending_restore, read_succession};
use rowlock_registry::{Kind, Record, Stored};
use tokio::time::timeout;

use self::machine::Reference;
use crate::facts::{Failure, Found, Machine};
use crate::key_files;
use crate::plan::{self, Plan};
use crate::session::report::Report;
use crate::workspace::Workspace;

/// The record of keys needs a majority, which a repair must not wait for.
const KEY_RECORD_WAIT_MAX: Duration = Duration::from_secs(5);

/// A machine with a dying disk may never answer.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(60);

type Reports = BTreeMap<String, Result<Report, Failure>>;

/// Updates the workspace's facts. They are there also if the plan is refused, but may lack their second part then.
pub(crate) async fn plan(workspace: &mut Workspace) -> anyhow::Result<Plan> {
    let (reports, cluster) =
        tokio::join!(read_machines(workspace), Box::pin(workspace.ask_cluster()));
    describe_machines(workspace, &reports)?;
    workspace.facts.cluster = cluster?;
    workspace.facts.has_answered |= workspace.facts.cluster.is_some();
    intentions::note_replacements(workspace);

    workspace.members = plan::find_members(&workspace.facts)?;
    for (machine, id) in &workspace.members.ids {
        workspace.setup.set_node_id(machine, usize::try_from(*id)?)?;
    }
    workspace.rendered = Some(workspace.setup.render()?);

    compare_machines(workspace, &reports)?;
    certificates::note(workspace)?;
    intentions::note_backups(workspace, &reports)?;
    intentions::note_advice(workspace);
    intentions::drop_obsolete(workspace);
    Box::pin(protect_signing_keys(workspace)).await?;
    Box::pin(look_for_successor(workspace)).await?;
    Box::pin(look_for_unfinished_raise(workspace)).await;

    Ok(plan::plan(&workspace.facts)?)
}

/// The failure of one machine is only its own, so that the others still get revocations.
async fn read_machines(workspace: &Workspace) -> Reports {
    let asked = workspace.sessions.iter().map(|(name, session)| async move {
        let report = match session {
            Ok(session) => match session.call_within("observe", REPORT_WAIT_MAX).await {
                Ok(output) => Ok(Report::parse(&output)),
                Err(error) => Err(Failure::Unusable(causes(&error))),
            },
            Err(failure) => Err(failure.clone()),
        };
        (name.clone(), report)
    });
    join_all(asked).await.into_iter().collect()
}

fn describe_machines(workspace: &mut Workspace, reports: &Reports) -> anyhow::Result<()> {
    let ca_file = ca_cert(&workspace.certs());
    let reference = Reference {
        cluster: workspace.setup.cluster_id(),
        history: History::read(&workspace.dir)?,
        ca: fs::read_to_string(&ca_file).with_context(|| format!("read {}", ca_file.display()))?,
    };

    let mut machines = Vec::new();
    for site in &workspace.sites {
        let found = match reports.get(&site.name).context("a machine was not asked")? {
            Ok(report) => Ok(machine::describe(site, report, &reference)),
            Err(failure) => Err(failure.clone()),
        };
        let mut listed = workspace.old_inventory.iter().flat_map(|it| &it.machines);
        machines.push(machine_of(site, listed.any(|it| it.name == site.name), found));
    }

    let script = pending_restore(&workspace.dir);
    let flag = if workspace.dir.join(TAKE_OVER_MARK).exists() { " --take-over" } else { "" };
    workspace.facts.restore_script = script.map(|it| quoted(&it.to_string_lossy()) + flag);
    workspace.facts.machines = machines;
    Ok(())
}

fn machine_of(site: &Site, was_listed: bool, found: Result<Found, Failure>) -> Machine {
    let script = quoted(&site.folder.join("install").to_string_lossy());
    Machine {
        name: site.name.clone(),
        host: site.host().to_owned(),
        runs: site.runs.clone(),
        node: site.node,
        endpoint: site.endpoint.clone(),
        has_moved: site.has_moved,
        was_listed,
        install_command: match &site.ssh {
            Some(destination) => format!("{script} --ssh {destination}"),
            None => format!("sudo {script}"),
        },
        awaits_first_install: site.bootstrap_file().exists(),
        renews: false,
        has_unused_certificate: false,
        found,
    }
}

fn compare_machines(workspace: &mut Workspace, reports: &Reports) -> anyhow::Result<()> {
    let Workspace { dir, sites, rendered, facts, differences, .. } = workspace;
    let rendered = rendered.as_ref().context("no files were rendered")?;
    facts.is_folder_current = rendered.is_written_in(dir)?;

    differences.clear();
    for (site, machine) in sites.iter().zip(&mut facts.machines) {
        let report = reports.get(&site.name).and_then(|it| it.as_ref().ok());
        let files = rendered.machines.get(&site.name);
        if let (Some(report), Some(files), Ok(found)) = (report, files, &mut machine.found) {
            differences.extend(machine::compare(found, site, report, files));
        }
    }
    Ok(())
}

/// Reads the backup location at most once in a run. Nodes learn of a successor only from a backup service that runs.
async fn look_for_successor(workspace: &mut Workspace) -> anyhow::Result<()> {
    if workspace.facts.succession.is_some() || !workspace.facts.needs_succession() {
        return Ok(());
    }

    // A restore is recorded where the backups have gone so far. The file may have newer credentials for that place.
    let new = &workspace.rendered()?.inventory;
    let old = workspace.old_inventory.as_ref().unwrap_or(new);
    let mut read = Box::pin(read_succession(&old.backup, &new.cluster)).await;
    if read.is_err() && new.backup.location == old.backup.location && new.backup != old.backup {
        read = Box::pin(read_succession(&new.backup, &new.cluster)).await;
    }

    workspace.facts.succession = Some(read.map_err(|error| causes(&error)));
    Ok(())
}

/// A run that was interrupted after the last shard has left versions that look complete.
async fn look_for_unfinished_raise(workspace: &mut Workspace) {
    let facts = &workspace.facts;
    let first_shard = facts.cluster.as_ref().and_then(|it| it.shards.first());
    let can_answer = first_shard.is_some_and(|it| it.leader.is_some());

    // A raise of this run either finishes the copy or ends the run, so one "no" holds for good.
    if can_answer && facts.are_desk_ends_due != Some(false) {
        let endpoints = workspace.live_context().endpoints;
        workspace.facts.are_desk_ends_due = minimum::are_desk_ends_due(&endpoints).await;
    }
}

/// A machine's other key is no mistake if the cluster signs with a key that the folder lacks.
async fn protect_signing_keys(workspace: &mut Workspace) -> anyhow::Result<()> {
    workspace.facts.lacks_key_record = false;
    if workspace.facts.reached().all(|(_, found)| found.wrong_keys.is_empty()) {
        return Ok(());
    }
    let Ok(Ok(record)) = timeout(KEY_RECORD_WAIT_MAX, Box::pin(read_key_record(workspace))).await
    else {
        workspace.facts.lacks_key_record = true;
        return Ok(());
    };

    for kind in Kind::ALL {
        let Some(signing) = record.expected.get(&kind).map(|it| it.id()) else { continue };
        let own = key_files::read(&workspace.dir, kind)?;
        if own.iter().any(|key| key_files::id(key).as_ref() == Some(&signing)) {
            continue;
        }

        let file = format!("{kind}.key");
        for found in workspace.facts.machines.iter_mut().filter_map(|it| it.found.as_mut().ok()) {
            if found.wrong_keys.contains(&file) {
                found.unknown_keys = Some(file.clone());
            }
        }
    }
    Ok(())
}

/// Reads the cluster's record of the API servers' keys.
pub(crate) async fn read_key_record(workspace: &Workspace) -> anyhow::Result<Record> {
    let context = workspace.live_context();
    let client = Box::pin(context.connect()).await?;
    Ok(Box::pin(Stored::read(&client)).await?.record)
}
