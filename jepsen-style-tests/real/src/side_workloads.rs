//! The workloads that run beside the carts.
//!
//! Owns: starting the workloads, with API servers if one needs them, and ending them in order. Must not: know what any
//! of them does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_client::Client;
use rowlock_jepsen_base::history::faults::Fault;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_workload::driver::{Failed, RunningWorkload, WorkloadEnv};
use rowlock_jepsen_workload::watch::{BACK_MAX, Followers};
use rowlock_jepsen_workload::{
    accounts, conservation, crowd, http, money, office, queue, seat_register, standalone, tickets,
    user_list, waitlist,
};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

use super::api_tier::{ApiOptions, ApiTier};

/// See the module.
#[derive(Debug)]
pub struct SideWorkloads {
    workloads_running: Vec<(Workload, RunningWorkload)>,
    followers: Followers,
    /// `None` if no workload uses HTTP.
    pub api_tier: Option<Arc<ApiTier>>,
    api_faults: JoinSet<Vec<Fault>>,
}

impl SideWorkloads {
    /// Starts the chosen workloads, and always the followers of the change feed. `keeps_feed` is true if nodes keep all
    /// of the feed for as long as the run is.
    pub async fn start(
        mut env: WorkloadEnv,
        chosen: &[Workload],
        api: &ApiOptions,
        keeps_feed: bool,
    ) -> anyhow::Result<Self> {
        // If little of the feed is kept, some followers come too late for what they ask.
        let back_max = if keeps_feed { BACK_MAX } else { u64::MAX };
        let followers =
            Followers::start(&env, chosen.contains(&Workload::Watch).then_some(back_max))?;
        let mut api_faults = JoinSet::new();
        let mut api_tier = None;
        if chosen.iter().any(|workload| workload.is_over_http()) {
            let started = api_tier.insert(ApiTier::start(&env, api).await?);
            env.web = Some(Arc::clone(&started.web));
            if !api.faults.is_empty() {
                api_faults.spawn(Arc::clone(started).disturb(env.clone(), api.faults.clone()));
            }
        }
        let mut workloads_running = Vec::new();
        let services = api_tier.as_ref().map(|tier| http::Services {
            web: Arc::clone(&tier.web),
            psp: Arc::clone(&tier.psp),
            mail: Arc::clone(&tier.mail),
            foreign: Arc::default(),
        });
        let services = || services.as_ref().expect("a workload over HTTP has API servers");
        for &workload in chosen {
            let running = match workload {
                // Every run has these anyway: the carts, which write the history itself, and followers of the feed.
                Workload::Cart | Workload::Watch => continue,
                Workload::Crowd => crowd::start(&env).await?,
                Workload::Waitlist => waitlist::start(&env).await?,
                Workload::Queue => queue::start(&env).await?,
                Workload::Conservation => conservation::start(&env).await?,
                Workload::UserList => user_list::start(&env).await?,
                Workload::SeatRegister => seat_register::start(&env).await?,
                Workload::Office => office::start(&env).await?,
                Workload::Accounts => accounts::start(&env)?,
                Workload::Standalone(name) => (standalone::named(name)?.start)(&env)?,
                Workload::Http(name, _) => (http::named(name)?.start)(&env, services()).await?,
                Workload::Tickets => {
                    let http::Services { web, psp, foreign, .. } = services();
                    tickets::start(&env, web, psp, Arc::clone(foreign)).await?
                }
                Workload::Money => {
                    let http::Services { web, psp, foreign, .. } = services();
                    let parts = money::start(&env, web, psp, Arc::clone(foreign)).await?;
                    workloads_running.extend(parts.map(|part| (workload, part)));
                    continue;
                }
            };
            workloads_running.push((workload, running));
        }
        Ok(Self { workloads_running, followers, api_tier, api_faults })
    }

    /// Waits until all callers have gone, and no API server is killed or paused any more. Returns these faults.
    pub async fn leave(&mut self) -> Result<Vec<Fault>, JoinError> {
        for (_, running) in &mut self.workloads_running {
            running.leave().await?;
        }
        Ok(self.api_faults.join_next().await.transpose()?.unwrap_or_default())
    }

    /// Reads the final state of all workloads, and stops the API servers. Returns failed reads, and what the servers
    /// did wrong.
    pub async fn read_last(&mut self, client: &Client, limit: Duration) -> Vec<String> {
        let mut findings = Vec::new();
        if let Some(api_tier) = &self.api_tier {
            findings.extend(api_tier.revive().await);
        }
        for (workload, running) in &mut self.workloads_running {
            if let Err(error) = running.read_last(client, Instant::now() + limit).await {
                findings.push(format!("final reads of workload {workload} failed: {error}"));
            }
        }
        if let Some(api_tier) = &self.api_tier {
            findings.extend(api_tier.close().await);
        }
        // Both `revive` and `close` report the panics in a server's log.
        findings.sort_unstable();
        findings.dedup();
        findings
    }

    /// Waits until followers have received the last revisions, and closes the records. Returns the workloads whose
    /// followers have not.
    pub async fn close(
        self,
        ends: &BTreeMap<u32, u64>,
        limit: Duration,
    ) -> std::io::Result<Vec<String>> {
        let mut findings = Vec::new();
        for (workload, running) in self.workloads_running {
            match running.close(ends, limit).await {
                Ok(_) => {}
                Err(Failed::Io(error)) => return Err(error),
                Err(error) => findings.push(format!("{workload}: {error}")),
            }
        }
        self.followers.finish(ends, limit).await?;
        Ok(findings)
    }
}
