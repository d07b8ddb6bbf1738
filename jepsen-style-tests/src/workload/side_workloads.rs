//! The workloads that run beside the carts.
//!
//! Owns: starting the workloads, with API servers if one needs them, and ending them in order. Must not: know what any
//! of them does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_client::Client;
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

use super::api_tier::ApiTier;
use super::choice::Workload;
use super::harness::{Failed, Record, RunningWorkload, WorkloadEnv};
use super::watch::{BACK_MAX, Followers};
use super::{
    accounts, conservation, crowd, money, office, queue, seat_register, user_list, waitlist,
};
use crate::checker::feed;

/// See the module.
#[derive(Debug)]
pub struct SideWorkloads {
    workloads_running: Vec<(Workload, RunningWorkload)>,
    followers: Followers,
    /// `None` if no workload uses HTTP.
    api_tier: Option<Arc<ApiTier>>,
    deaths: JoinSet<()>,
}

impl SideWorkloads {
    /// Starts the chosen workloads, and always the followers of the change feed.
    pub async fn start(env: &WorkloadEnv, chosen: &[Workload]) -> Result<Self, Failed> {
        let record = Arc::new(Record::create(&feed::path_of(&env.history), env.clock)?);
        let (clients, seed) = (&env.clients, env.seed);
        let followers = if chosen.contains(&Workload::Watch) {
            // If little of the feed is kept, some followers come too late for what they ask.
            let back_max = if env.keeps_feed { BACK_MAX } else { u64::MAX };
            Followers::start(clients, seed, record, back_max)
        } else {
            Followers::who_stay(clients, seed, record)
        };
        let (workloads_running, deaths) = (Vec::new(), JoinSet::new());
        let mut side_workloads = Self { workloads_running, followers, api_tier: None, deaths };
        for &workload in chosen {
            let running = match workload {
                // Every run has these anyway: the carts, which write the history itself, and followers of the feed.
                Workload::Cart | Workload::Watch => continue,
                Workload::Crowd => crowd::start(env).await?,
                Workload::Waitlist => {
                    waitlist::start(env, &side_workloads.api_tier(env).await?.web).await?
                }
                Workload::Queue => {
                    queue::start(env, &side_workloads.api_tier(env).await?.web).await?
                }
                Workload::Money => money::start(env, &side_workloads.api_tier(env).await?).await?,
                Workload::Conservation => {
                    conservation::start(env, &side_workloads.api_tier(env).await?.web).await?
                }
                Workload::UserList => {
                    user_list::start(env, &side_workloads.api_tier(env).await?.web).await?
                }
                Workload::SeatRegister => seat_register::start(env).await?,
                Workload::Office => office::start(env).await?,
                Workload::Accounts => accounts::start(env)?,
            };
            side_workloads.workloads_running.push((workload, running));
        }
        Ok(side_workloads)
    }

    /// Returns the API servers. The first call starts them.
    async fn api_tier(&mut self, env: &WorkloadEnv) -> Result<Arc<ApiTier>, Failed> {
        if let Some(api_tier) = &self.api_tier {
            return Ok(Arc::clone(api_tier));
        }
        let api_tier = ApiTier::start(env).await?;
        if env.kill_apis {
            self.deaths.spawn(Arc::clone(&api_tier).die(env.clone()));
        }
        self.api_tier = Some(Arc::clone(&api_tier));
        Ok(api_tier)
    }

    /// Returns the API servers, if a workload has started them.
    pub fn started_api_tier(&self) -> Option<Arc<ApiTier>> {
        self.api_tier.clone()
    }

    /// Waits until all callers have gone, and no API server is killed any more.
    pub async fn leave(&mut self) -> Result<(), JoinError> {
        for (_, running) in &mut self.workloads_running {
            running.leave().await?;
        }
        while let Some(ended) = self.deaths.join_next().await {
            ended?;
        }
        Ok(())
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
                findings.push(format!("last reads of {workload}: {error}"));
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
                Ok(()) => {}
                Err(Failed::Io(error)) => return Err(error),
                Err(error) => findings.push(format!("{workload}: {error}")),
            }
        }
        self.followers.finish(ends, limit).await?;
        Ok(findings)
    }
}
