//! "More shards" of docs/operate/sizing.md: a new cluster takes over, and the run goes on with it.
//!
//! The workloads keep their clients, which get the new certificates and find the new nodes at the old addresses. The
//! number of shards stays, since several workloads follow one shard's feed.

use std::fs;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rowlock_client::{Client, UnavailableCode};
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::recovery::Line;
use rowlock_jepsen_workload::retry::PAUSE;
use rowlock_proto::{EventId, RequestKey, UserId};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{Operator, STEP_MAX, Site, busiest_leader, eventually, found, succeeded};
use crate::admin;
use crate::nemesis::{Error, Targets};
use crate::recovery::tool::{Exit, Rowctl, Running};
use crate::supervisor::Cluster;

const READY: &str = "The new cluster is ready";
const STAGING_STEPS: &[&str] = &["dividing", "staged up to", READY];
const SEAL_STEPS: &[&str] = &["stopping sales", "all nodes are sealed"];
const BEGINNING_STEPS: &[&str] = &["starting the new cluster", "the new cluster is serving"];
/// Parts of the messages after which the manual says to wait, and to seal again.
const LAGS: [&str; 3] =
    ["before the consumers had finished", "consumers are", "have yet to accept messages"];

/// The part of a take-over in which a second fault strikes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// A new node is killed, and loses the data that it has been sent.
    Staging,
    /// An old leader is killed while sales are paused.
    Sealing,
    /// A new node is killed when there is no way back.
    Beginning,
}

const PHASES: [Phase; 3] = [Phase::Staging, Phase::Sealing, Phase::Beginning];

pub(crate) async fn take_over(cluster: &mut Cluster, site: &Site, seed: u64) -> Targets {
    // The runbook needs the old API servers, which send the last emails and webhooks.
    let _calm = match &site.api_tier {
        Some(tier) => Some(tier.fault_turn.lock().await),
        None => None,
    };
    let mut operator = Operator::new(site, seed);
    let location = cluster.layout().data.join("take-over").display().to_string();
    admin::settled(&cluster.direct_addresses(), cluster.shards(), STEP_MAX).await.map_err(found)?;
    let at_old = Rowctl::of(cluster)?;
    operator.run(&at_old, &["backup", "create", "--add", &location], &[]).await?;
    succeeded(at_old.run(&["backup", "archive", "--once", &location]).await)?;
    let archiver = at_old.spawn(&["backup", "archive", &location])?;
    let mut new = operator.start_successor(cluster).await?;
    let at_new = at_old.at(&new);
    let is_struck = site.accompanying.contains(&Kind::KillInTakeOver);
    let struck_in = PHASES.choose(&mut operator.random).copied().filter(|_| is_struck);

    let command = ["backup", "restore", "--take-over", &location];
    if let Some(exit) = operator.interrupt(&at_new, &command, STAGING_STEPS).await.map_err(found)? {
        return Err(found(format!("the take-over ended before the seal: {}", exit.stderr)));
    }
    if struck_in == Some(Phase::Staging) {
        Box::pin(operator.strike_staging(&mut new, at_new.spawn(&command)?)).await?;
    }
    let mut standby = at_new.spawn(&command)?;
    if !standby.says(READY, STEP_MAX).await {
        return Err(found(format!("the take-over is not ready: {:?}", standby.ended(PAUSE).await)));
    }
    let mut second = Operator::new(site, operator.random.random());
    let begin = async {
        standby.says(BEGINNING_STEPS[0], 6 * STEP_MAX).await;
        // This phase also makes up for a seal that was too quick to be struck.
        let is_due = is_struck && lock(&site.second_faults).is_empty();
        let ended = if is_due {
            Box::pin(second.strike_beginning(&mut new, standby)).await?
        } else {
            second.kill_at(standby, BEGINNING_STEPS).await.map_err(found)?
        };
        match ended {
            Some(exit) => succeeded(Ok(exit)),
            None => match at_new.run(&command).await {
                // At a terminal, a warning is a question, and sales would wait for its answer.
                Ok(exit) if exit.stderr.contains("warning:") => {
                    Err(found(format!("the repeated take-over warns: {}", exit.stderr)))
                }
                exit => succeeded(exit),
            },
        }
    };
    let struck_old = (struck_in == Some(Phase::Sealing)).then_some(&mut *cluster);
    let seal = Box::pin(operator.seal(&at_old, &location, struck_old));
    let (sealed_ns, taken) = tokio::try_join!(seal, begin)?;
    archiver.kill().await;

    // From here on, callers over HTTP buy from the new cluster while all others still ask the old one.
    if let Some(tier) = &site.api_tier {
        let endpoints = Vec::from_iter(new.client_addresses().values().map(ToString::to_string));
        let mut flags = new.credentials().api_flags();
        flags.push(format!("--cluster-endpoints={}", endpoints.join(",")));
        tier.restart_with(&flags).await.map_err(found)?;
    }
    operator.observe_sealed(cluster, &taken, sealed_ns).await?;
    let old_nodes = cluster.ids();
    move_clients(cluster, new, site).await?;
    operator.expect_sales("after a take-over").await;
    succeeded(at_new.run(&["verify"]).await)?;
    fs::remove_dir_all(location)?;
    Ok(old_nodes)
}

impl Operator<'_> {
    /// Kills and restarts a new node, and waits until all answer.
    async fn strike_new_node(&mut self, new: &mut Cluster, moment: &str) -> Result<(), Error> {
        let node = *new.ids().choose(&mut self.random).expect("a cluster has nodes");
        self.strike(new, node, Kind::KillInTakeOver, format!("new node {node} {moment}")).await?;
        admin::settled(&new.direct_addresses(), 0, STEP_MAX).await.map_err(found)
    }

    /// Strikes a take-over before the seal, and ends it: the manual says to run it again.
    async fn strike_staging(
        &mut self,
        new: &mut Cluster,
        mut running: Running,
    ) -> Result<(), Error> {
        let step = STAGING_STEPS.choose(&mut self.random).copied().unwrap_or_default();
        if !self.reaches(&mut running, &[step]).await {
            let exit = running.ended(PAUSE).await;
            return Err(found(format!("the take-over is not ready: {exit:?}")));
        }

        self.strike_new_node(new, "before the seal").await?;
        running.kill().await;
        Ok(())
    }

    /// Strikes a take-over that starts the new cluster. Returns its result, or `None` if it is to be run again.
    async fn strike_beginning(
        &mut self,
        new: &mut Cluster,
        mut running: Running,
    ) -> Result<Option<Exit>, Error> {
        let is_struck = self.reaches(&mut running, &BEGINNING_STEPS[..1]).await;
        if is_struck {
            self.strike_new_node(new, "after the seal").await?;
        }

        let exit = running.ended(2 * STEP_MAX).await.map_err(found)?;
        Ok((exit.is_success || !is_struck).then_some(exit))
    }

    /// Runs a seal, and kills an old leader during the pause. Returns the result of that run.
    async fn strike_seal(
        &mut self,
        old: &mut Cluster,
        rowctl: &Rowctl,
        command: &[&str],
    ) -> Result<Exit, Error> {
        let step = SEAL_STEPS.choose(&mut self.random).copied().unwrap_or_default();
        let deadline = Instant::now() + 2 * STEP_MAX;
        loop {
            let node = busiest_leader(old, None).await?;
            let mut running = rowctl.spawn(command)?;

            // The last step is so short that a further delay could miss it.
            if running.says(step, 2 * STEP_MAX).await && !running.has_ended() {
                let target = format!("old leader {node} during the seal");
                self.strike(old, node, Kind::KillInTakeOver, target).await?;
                let exit = running.ended(2 * STEP_MAX).await.map_err(found)?;
                let nodes = old.direct_addresses();
                admin::settled(&nodes, old.shards(), STEP_MAX).await.map_err(found)?;
                return Ok(exit);
            }

            let exit = running.ended(PAUSE).await.map_err(found)?;
            if !must_wait(&exit) || Instant::now() >= deadline {
                return Ok(exit);
            }
            sleep(10 * PAUSE).await;
        }
    }

    /// Seals the cluster, and returns a time at which that was done. An interrupted seal is repeated or first undone.
    /// With `struck`, a second fault interrupts it, instead of a kill of the command.
    async fn seal(
        &mut self,
        rowctl: &Rowctl,
        location: &str,
        struck: Option<&mut Cluster>,
    ) -> Result<u64, Error> {
        // The lease of an API server that was killed earlier must run out.
        let mut command = vec!["backup", "seal", location, "--drain-seconds=90", "--yes"];
        command.extend(self.site.lists_lag.then_some("--abandon=user-lists"));
        let (clock, deadline) = (self.site.record.clock(), Instant::now() + 3 * STEP_MAX);

        let (mut ended, undoes) = if let Some(old) = struck {
            let exit = Box::pin(self.strike_seal(old, rowctl, &command)).await?;
            // A seal that fails undoes itself, but can't reach a node that is down.
            let asks_for_undo = exit.stderr.contains("--undo");
            (exit.is_success.then_some(exit), asks_for_undo)
        } else {
            let undoes = self.random.random_ratio(1, 3);
            (self.interrupt(rowctl, &command, SEAL_STEPS).await.map_err(found)?, undoes)
        };
        if ended.is_none() && undoes && !self.undo(rowctl, location).await? {
            return Ok(clock.now_ns());
        }
        loop {
            let exit = match ended.take() {
                Some(exit) => exit,
                None => rowctl.run(&command).await.map_err(found)?,
            };
            if !must_wait(&exit) || Instant::now() >= deadline {
                return succeeded(Ok(exit)).map(|_| clock.now_ns());
            }
            sleep(10 * PAUSE).await;
        }
    }

    /// Undoes a seal. Returns false if it was complete, and the successor was quicker.
    async fn undo(&mut self, rowctl: &Rowctl, location: &str) -> Result<bool, Error> {
        let command = ["backup", "seal", "--undo", location];
        // If the undo and the successor meet, both give way. So only the second run tells.
        rowctl.interrupt(&command, &mut self.random).await.map_err(found)?;
        let exit = rowctl.run(&command).await.map_err(found)?;
        if exit.stderr.contains("has taken over") {
            return Ok(false);
        }
        succeeded(Ok(exit))?;
        self.expect_sales("after its seal was undone").await;
        Ok(true)
    }

    /// Restarts the old nodes, and records whether each shard is still sealed where the successor took it over.
    async fn observe_sealed(
        &mut self,
        old: &mut Cluster,
        taken: &Value,
        at_ns: u64,
    ) -> Result<(), Error> {
        if let Some(finding) = old.crashed().pop() {
            return Err(Error::Found(finding));
        }
        for node in old.ids() {
            old.kill(node).await?;
            old.restart(node)?;
        }
        let (nodes, client) = (old.direct_addresses(), &self.site.clients[0]);
        admin::settled(&nodes, old.shards(), STEP_MAX).await.map_err(found)?;
        for (shard, event) in (0_u32..).zip(self.events(client)) {
            let revision = taken["old_shards"][shard as usize]["revision"].as_u64();
            let revision = revision.ok_or_else(|| found(format!("no shard {shard} in {taken}")))?;
            let refuses = refuses_as_sealed(client, event).await;
            let last_revision = admin::revisions(&nodes).await.remove(&shard).unwrap_or(0);
            let line = Line::Sealed { shard, at_ns, revision, last_revision, refuses };
            self.site.record.append(|_| line);
        }
        Ok(())
    }
}

/// Returns true if a seal has failed only because consumers lag.
fn must_wait(seal: &Exit) -> bool {
    LAGS.iter().any(|lag| seal.stderr.contains(lag))
}

/// Sends a command and a query about an event that does not exist. A shard that says so has decided them.
async fn refuses_as_sealed(client: &Client, event: EventId) -> bool {
    let deadline = Instant::now() + STEP_MAX;
    loop {
        let command = client.cancel_event(event, UserId(event.0), RequestKey(event.0)).await;
        let (Err(command), Err(query)) = (command, client.seats(event).await) else { return false };
        let errors = [command, query];
        if errors.iter().all(|it| it.unavailable_code() == Some(UnavailableCode::Sealed)) {
            return true;
        }
        if errors.iter().any(|it| it.code().is_some()) || Instant::now() >= deadline {
            return false;
        }
        sleep(PAUSE).await;
    }
}

/// Stops the old nodes, and leads the workloads' clients to the new ones. No client meets a node of the wrong CA, which
/// would end its feeds.
async fn move_clients(cluster: &mut Cluster, new: Cluster, site: &Site) -> Result<(), Error> {
    for node in cluster.ids() {
        cluster.kill(node).await?;
    }
    if let Some((to, from)) = site.files.as_ref().zip(new.credentials().api_files()) {
        for (from, to) in [(&from.ca, &to.ca), (&from.key, &to.key), (&from.cert, &to.cert)] {
            fs::copy(from, to)?;
        }
        let expiry = new.client(0).await?.certificate_expiry();
        let have_read = async || site.clients.iter().all(|it| it.certificate_expiry() == expiry);
        if !eventually(have_read).await {
            return Err(found("clients did not read their new certificates"));
        }
    }
    Ok(cluster.give_way_to(new).await?)
}
