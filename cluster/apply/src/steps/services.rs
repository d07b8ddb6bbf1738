//! Starts, restarts and stops one service, and waits until it works.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use rowlock_cluster_init::Service;
use tokio::time::Instant;

use super::{machines, nodes};
use crate::facts::{Machine, Reason};
use crate::kill_points;
use crate::plan::{Guard, title};
use crate::session::last_lines;
use crate::wait::{BRIEF, LONG, Obstacle, Wait};
use crate::workspace::Workspace;

/// The backup service tells nobody that it works. A store that refuses it ends it within this time.
const BACKUP_WATCH: Duration = Duration::from_secs(2);

pub(super) async fn start(
    workspace: &mut Workspace,
    machine: &str,
    service: Service,
) -> anyhow::Result<()> {
    machines::install(workspace, machine).await?;
    kill_points::pass(&format!("{machine}: the files for {} are installed", title(service)));

    start_unit(workspace, machine, service).await
}

pub(super) async fn restart(
    workspace: &mut Workspace,
    machine: &str,
    service: Service,
    reason: Reason,
    guard: Guard,
) -> anyhow::Result<()> {
    // A refusal here leaves the machine as it was.
    Box::pin(await_guard(workspace, machine, guard)).await?;

    // Besides copying files, `install` fits the units to a new program, and mends owners and modes.
    let found = workspace.facts.machine(machine).and_then(|it| it.found.as_ref().ok());
    if matches!(reason, Reason::Program | Reason::Requested)
        || found.is_none_or(|it| it.needs_install)
    {
        machines::install(workspace, machine).await?;
    }
    kill_points::pass(&format!("{machine}: the files for {} are installed", title(service)));

    if service == Service::Node && guard != Guard::None {
        let node = node_of(workspace, machine)?;
        Box::pin(nodes::drain_leaders(workspace, node)).await?;
        kill_points::pass(&format!("{machine}: the leaders are drained"));
    }

    Box::pin(await_guard(workspace, machine, guard)).await?;
    end_unit(workspace, machine, service, "stop").await?;
    kill_points::pass(&format!("{machine}: {} is stopped", title(service)));

    start_unit(workspace, machine, service).await
}

pub(super) async fn stop(
    workspace: &Workspace,
    machine: &str,
    service: Service,
    guard: Guard,
) -> anyhow::Result<()> {
    Box::pin(await_guard(workspace, machine, guard)).await?;
    end_unit(workspace, machine, service, "disable").await
}

async fn end_unit(
    workspace: &Workspace,
    machine: &str,
    service: Service,
    request: &str,
) -> anyhow::Result<()> {
    let _stopping = workspace.reporter().spinner("stopping");
    let request = format!("{request} {}", workspace.unit_name(machine, service)?);
    workspace.session(machine)?.call(&request).await.map(drop)
}

async fn start_unit(
    workspace: &mut Workspace,
    machine: &str,
    service: Service,
) -> anyhow::Result<()> {
    let key = (machine.to_owned(), service);
    workspace.facts.request.restarts.remove(&key);
    workspace.facts.pending.starting.insert(key);
    workspace.save_pending()?;

    let request = format!("start {}", workspace.unit_name(machine, service)?);
    match workspace.session(machine)?.attempt(&request).await?.status {
        0 => Ok(()),
        _ => Err(failure_of(workspace, machine, service).await),
    }
}

/// Returns the error for a service that has not started, or has ended again.
pub(crate) async fn failure_of(
    workspace: &Workspace,
    machine: &str,
    service: Service,
) -> anyhow::Error {
    let log = async {
        let request = format!("log {}", workspace.unit_name(machine, service)?);
        workspace.session(machine)?.call(&request).await
    };
    let log = log.await.map_or_else(|_| "  (it can't be read)".to_owned(), |it| last_lines(&it));
    anyhow!(
        "{} of machine {machine} does not keep running. The last lines of its log are:\n{log}",
        title(service)
    )
}

pub(super) async fn await_start(
    workspace: &mut Workspace,
    machine: &str,
    service: Service,
) -> anyhow::Result<()> {
    let outcome = Box::pin(watch(workspace, machine, service)).await;

    // After a failure too, or the next run would wait again before it repairs anything.
    workspace.facts.pending.starting.remove(&(machine.to_owned(), service));
    workspace.save_pending()?;
    outcome
}

async fn watch(workspace: &Workspace, machine: &str, service: Service) -> anyhow::Result<()> {
    let mut wait = Wait::new(workspace.reporter(), "starting");
    let (began, mut first_run) = (Instant::now(), None);

    loop {
        let state = workspace.unit_state(machine, service).await?;
        let first_run: &String = first_run.get_or_insert_with(|| state.run().to_owned());
        if !state.is_running() || state.run() != first_run.as_str() {
            return Err(failure_of(workspace, machine, service).await);
        }

        let obstacle = match service {
            Service::Node => {
                let cluster = Box::pin(workspace.ask_cluster()).await?;
                nodes::obstacle_of(cluster.as_ref(), node_of(workspace, machine)?, machine)?
            }
            Service::Api => (!state.is_ready()).then(|| {
                Obstacle::new(format!("the API server of machine {machine} is not ready"), LONG)
            }),
            Service::Backup => (began.elapsed() < BACKUP_WATCH)
                .then(|| Obstacle::new("the backup service is starting".to_owned(), BRIEF)),
        };
        let Some(obstacle) = obstacle else { return Ok(()) };
        wait.pause(obstacle).await?;
    }
}

fn node_of(workspace: &Workspace, machine: &str) -> anyhow::Result<u64> {
    workspace.members.ids.get(machine).copied().context("the machine has no node")
}

/// Asks again whether a service may stop, since the plan only expects that.
async fn await_guard(workspace: &Workspace, machine: &str, guard: Guard) -> anyhow::Result<()> {
    let mut wait = Wait::new(workspace.reporter(), "waiting for the other machines");
    loop {
        let why = match guard {
            Guard::None => None,
            Guard::Majority => {
                lack_of_majority(workspace, Some(node_of(workspace, machine)?)).await?
            }
            Guard::Selling => lack_of_majority(workspace, None).await?,
            Guard::OtherServer => {
                let is_last = is_last_ready_server(workspace, machine).await?;
                is_last.then(|| "no other API server is ready".to_owned())
            }
        };
        let Some(why) = why else { return Ok(()) };
        wait.pause(Obstacle::new(
            format!("machine {machine} can't be spared, because {why}"),
            BRIEF,
        ))
        .await?;
    }
}

async fn lack_of_majority(
    workspace: &Workspace,
    without: Option<u64>,
) -> anyhow::Result<Option<String>> {
    Ok(match Box::pin(workspace.ask_cluster()).await? {
        Some(cluster) => cluster.lack_of_majority(without),
        None => Some("no node answers".to_owned()),
    })
}

async fn is_last_ready_server(workspace: &Workspace, machine: &str) -> anyhow::Result<bool> {
    let has_server =
        |it: &&Machine| it.found.as_ref().is_ok_and(|found| found.unit(Service::Api).is_installed);
    for other in workspace.facts.machines.iter().filter(has_server).filter(|it| it.name != machine)
    {
        if workspace.unit_state(&other.name, Service::Api).await.is_ok_and(|it| it.is_ready()) {
            return Ok(false);
        }
    }

    // The probe misses a server that is busy, or whose api.toml has changed.
    let own = workspace.unit_state(machine, Service::Api).await?;
    let is_requested =
        workspace.facts.request.restarts.contains(&(machine.to_owned(), Service::Api));
    Ok(own.is_ready() || (own.is_silent() && !is_requested))
}
