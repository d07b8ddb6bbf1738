//! The API servers of a run, which all callers over HTTP share, and the payment provider behind them.
//!
//! Owns: killing the servers, and starting them again. Must not: send them requests.
//!
//! Invariant: every killed server is started again, so that all of them run when the callers have finished.

use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use api_testing::stripe_double::Psp;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Mutex;

use super::harness::{Failed, PAUSE, WorkloadEnv};
use super::web::Web;
use crate::api_servers::{ApiServers, Error, Layout};
use crate::faults::{Fault, Kind};

const SERVERS: u64 = 2;
const START_MAX: Duration = Duration::from_secs(60);
/// Time until the next server is killed, and until it is started again.
const ALIVE_MS: Range<u64> = 3_000..9_000;
const DEAD_MS: Range<u64> = 200..2_500;
/// In a shorter run no server might die: starting all of them takes a while, and the first kill may come late.
pub const DEATHS_MIN: Duration = Duration::from_secs(20);

/// See the module.
#[derive(Debug)]
pub struct ApiTier {
    pub web: Arc<Web>,
    /// Answers correctly unless it is told otherwise.
    pub psp: Psp,
    servers: Mutex<ApiServers>,
}

impl ApiTier {
    /// Starts the provider and the servers.
    pub async fn start(env: &WorkloadEnv) -> Result<Arc<Self>, Failed> {
        let mut random = StdRng::seed_from_u64(env.seed ^ 0x6672_6f6e_7400);
        let psp = Psp::start().await?;
        let layout = Layout {
            dir: env.history.parent().map(Path::to_owned).unwrap_or_default(),
            program: env.api_program.clone(),
            endpoints: env.endpoints.clone(),
            provider: psp.url.clone(),
            capture_apart: random.random(),
            seed: env.seed,
        };
        let other = |error: Error| Failed::Other(error.to_string());
        let servers = ApiServers::start(layout, SERVERS).map_err(other)?;
        let web = Arc::new(Web::new(servers.tokens().map_err(other)?, servers.addresses())?);
        Ok(Arc::new(Self { web, psp, servers: Mutex::new(servers) }))
    }

    /// Kills servers at random times: in any step of a request, and whatever other faults are active.
    pub async fn die(self: Arc<Self>, env: WorkloadEnv) {
        let mut random = StdRng::seed_from_u64(env.seed ^ 0x6465_6174_6873);
        loop {
            let alive = Duration::from_millis(random.random_range(ALIVE_MS));
            if env.clock.elapsed() + alive >= env.until {
                return;
            }
            tokio::time::sleep(alive).await;
            let number = random.random_range(0..self.web.servers());
            let start_ns = env.clock.now_ns();
            let killed = self.servers.lock().await.kill(number).await;
            tokio::time::sleep(Duration::from_millis(random.random_range(DEAD_MS))).await;
            if let Err(error) = killed.and(self.servers.lock().await.restart(number)) {
                tracing::error!(number, %error, "an API server could not be killed and started");
                return;
            }
            let (kind, end_ns) = (Kind::KillApi, env.clock.now_ns());
            let fault = Fault { kind, target: format!("api {number}"), start_ns, end_ns };
            env.faults.lock().unwrap_or_else(PoisonError::into_inner).push(fault);
        }
    }

    /// Kills a server, and starts another program in its place. Waits until that listens.
    pub async fn replace(&self, number: usize, program: &Path) -> Result<(), Failed> {
        let other = |error: Error| Failed::Other(error.to_string());
        let mut servers = self.servers.lock().await;
        // Killing would hide that a server has ended by itself.
        if let Some(finding) = servers.findings().pop() {
            return Err(Failed::Other(finding));
        }
        servers.set_program(number, program);
        servers.kill(number).await.and_then(|()| servers.restart(number)).map_err(other)?;
        let Some(&address) = servers.addresses().get(number) else { return Ok(()) };
        let deadline = tokio::time::Instant::now() + START_MAX;
        while tokio::net::TcpStream::connect(address).await.is_err() {
            let is_late = tokio::time::Instant::now() >= deadline;
            let late = is_late.then(|| format!("API server {number} does not listen"));
            if let Some(finding) = servers.findings().pop().or(late) {
                return Err(Failed::Other(finding));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Restarts servers that ended by themselves. Returns these, and those that panicked.
    pub async fn revive(&self) -> Vec<String> {
        let mut servers = self.servers.lock().await;
        let mut findings = servers.findings();
        for number in 0..self.web.servers() {
            findings.extend(servers.restart(number).err().map(|error| error.to_string()));
        }
        findings
    }

    /// Kills all servers: if they went on writing, replicas could not be compared. Returns the same as
    /// [`Self::revive`].
    pub async fn close(&self) -> Vec<String> {
        let mut servers = self.servers.lock().await;
        let mut findings = servers.findings();
        for number in 0..self.web.servers() {
            findings.extend(servers.kill(number).await.err().map(|error| error.to_string()));
        }
        findings
    }
}
