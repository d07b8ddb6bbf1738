//! "More shards" of docs/operate/sizing.md: a new cluster takes over, and the run goes on with it.
//!
//! The workloads keep their clients, which get the new certificates and find the new nodes at the old addresses. The
//! number of shards stays, since several workloads follow one shard's feed.

use std::fs;

use rand::RngExt as _;
use rowlock_client::{Client, UnavailableCode};
use rowlock_jepsen_checker::recovery::Line;
use rowlock_jepsen_workload::retry::PAUSE;
use rowlock_proto::{EventId, RequestKey, UserId};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{Operator, STEP_MAX, Site, eventually, found, succeeded};
use crate::admin;
use crate::nemesis::{Error, Targets};
use crate::recovery::tool::Rowctl;
use crate::supervisor::Cluster;

const READY: &str = "The new cluster is ready";
const STAGING_STEPS: &[&str] = &["dividing", "staged up to", READY];
const SEAL_STEPS: &[&str] = &["stopping sales", "all nodes are sealed"];
const BEGINNING_STEPS: &[&str] = &["starting the new cluster", "the new cluster is serving"];
/// Parts of the messages after which the manual says to wait, and to seal again.
const LAGS: [&str; 3] =
    ["before the consumers had finished", "consumers are", "have yet to accept messages"];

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
    let new = operator.start_successor(cluster).await?;
    let at_new = at_old.at(&new);

    let command = ["backup", "restore", "--take-over", &location];
    if let Some(exit) = operator.interrupt(&at_new, &command, STAGING_STEPS).await.map_err(found)? {
        return Err(found(format!("the take-over ended before the seal: {}", exit.stderr)));
    }
    let mut standby = at_new.spawn(&command)?;
    if !standby.says(READY, STEP_MAX).await {
        return Err(found(format!("the take-over is not ready: {:?}", standby.ended(PAUSE).await)));
    }
    let mut second = Operator::new(site, operator.random.random());
    let begin = async {
        standby.says(BEGINNING_STEPS[0], 6 * STEP_MAX).await;
        match second.kill_at(standby, BEGINNING_STEPS).await.transpose() {
            Some(exit) => succeeded(exit),
            None => match at_new.run(&command).await {
                // At a terminal, a warning is a question, and sales would wait for its answer.
                Ok(exit) if exit.stderr.contains("warning:") => {
                    Err(found(format!("the repeated take-over warns: {}", exit.stderr)))
                }
                exit => succeeded(exit),
            },
        }
    };
    let (sealed_ns, taken) = tokio::try_join!(operator.seal(&at_old, &location), begin)?;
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
    /// Seals the cluster, and returns a time at which that was done. An interrupted seal is repeated or first undone.
    async fn seal(&mut self, rowctl: &Rowctl, location: &str) -> Result<u64, Error> {
        // The lease of an API server that was killed earlier must run out.
        let mut command = vec!["backup", "seal", location, "--drain-seconds=90"];
        command.extend(self.site.lists_lag.then_some("--abandon=user-lists"));
        let (clock, deadline) = (self.site.record.clock(), Instant::now() + 3 * STEP_MAX);
        let undoes = self.random.random_ratio(1, 3);
        let mut ended = self.interrupt(rowctl, &command, SEAL_STEPS).await.map_err(found)?;
        if ended.is_none() && undoes && !self.undo(rowctl, location).await? {
            return Ok(clock.now_ns());
        }
        loop {
            let exit = match ended.take() {
                Some(exit) => exit,
                None => rowctl.run(&command).await.map_err(found)?,
            };
            if !LAGS.iter().any(|lag| exit.stderr.contains(lag)) || Instant::now() >= deadline {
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
