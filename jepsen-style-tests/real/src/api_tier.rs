//! The API servers of a run, which all callers over HTTP share, and the payment provider and mail server behind them.
//!
//! Owns: the servers' keys and command lines, and their faults. Must not: send them requests.
//!
//! Invariant: every killed server is started again and every paused one resumed, so that all run in the end.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use api_app::tokens::Tokens;
use api_testing::stripe_double::{API_KEY, Psp, WEBHOOK_SECRET};
use ed25519_dalek::SigningKey;
use nix::sys::signal::Signal;
use rand::RngExt as _;
use rowlock_jepsen_base::history::faults::{Fault, Kind};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::retry::PAUSE;
use rowlock_jepsen_workload::web::Web;
use rowlock_jepsen_workload::web::mail_server::MailServer;
use tokio::sync::Mutex;

use crate::process::Process;
use crate::supervisor;

pub const SERVERS: u64 = 2;
/// Seed of the key that signs tokens and tickets: nobody else trusts it.
const SEED: [u8; 32] = [0x51; 32];
const START_MAX: Duration = Duration::from_secs(60);
/// Time without faults in a round of all kinds, and the duration of a fault.
const CALM_MS: Range<u64> = 3_000..9_000;
const LASTS_MS: Range<u64> = 200..2_500;
/// In a shorter run a kind might be left out: starting the servers takes a while, and its turn may come late.
pub const LENGTH_MIN: Duration = Duration::from_secs(20);

/// Settings of the API servers.
#[derive(Clone, Debug, Default)]
pub struct ApiOptions {
    /// Folder of their logs and keys.
    pub dir: PathBuf,
    /// Addresses at which clients dial the nodes.
    pub endpoints: Vec<String>,
    /// Further flags of every server.
    pub flags: Vec<String>,
    /// Faults that hit them now and then.
    pub faults: Vec<Kind>,
    /// The program that they begin with, if it is not the one beside this program.
    pub program: Option<PathBuf>,
    /// True for a restored copy of the run's cluster. It gets one server, which must not call the run's webhooks.
    pub is_copy: bool,
}

/// See the module.
#[derive(Debug)]
pub struct ApiTier {
    pub web: Arc<Web>,
    /// Answers correctly unless it is told otherwise.
    pub psp: Arc<Psp>,
    pub mail: Arc<MailServer>,
    /// Held during each fault of a server, and by a runbook that allows none.
    pub fault_turn: Mutex<()>,
    servers: Mutex<Vec<Process>>,
}

impl ApiTier {
    /// Starts the provider and the servers.
    pub async fn start(env: &WorkloadEnv, options: &ApiOptions) -> anyhow::Result<Arc<Self>> {
        let psp = Arc::new(Psp::start().await?);
        let mail =
            Arc::new(MailServer::start(env.clock, env.random(0x6d61_696c), env.until).await?);
        let key = |name: &str| options.dir.join(format!("{name}.key"));
        for (name, text) in
            [("signing", &*hex::encode(SEED)), ("provider", API_KEY), ("webhooks", WEBHOOK_SECRET)]
        {
            std::fs::write(key(name), text)?;
        }
        let program =
            options.program.clone().map_or_else(|| supervisor::sibling("rowlock-api"), Ok)?;
        let capture = if env.random(0x6672_6f6e_7400).random() { "apart" } else { "at-once" };
        let (count, webhooks) = if options.is_copy {
            (1, format!("--webhook-dir={}", options.dir.join("webhooks").display()))
        } else {
            (SERVERS, "--webhook-anywhere".to_owned())
        };
        let addresses = supervisor::free_ports(count, env.seed ^ 0x6170_6900)?;
        let mut endpoints = options.endpoints.clone();
        let mut servers = Vec::new();
        for (number, listen) in addresses.iter().enumerate() {
            let flags = vec![
                format!("--listen={listen}"),
                format!("--cluster-endpoints={}", endpoints.join(",")),
                "--rate-limit=false".to_owned(),
                // By default, a ticket's sixth transfer within an hour would stall its caller.
                "--quota=mail-account=1000/1m".to_owned(),
                "--seller=Town Hall Ltd".to_owned(),
                format!("--token-key={}", key("signing").display()),
                format!("--ticket-key={}", key("signing").display()),
                format!("--data={}", options.dir.join(format!("api-{number}")).display()),
                format!("--smtp-url={}", mail.url),
                "--mail-from=shop@shop.example".to_owned(),
                "--public-url=http://shop.example".to_owned(),
                format!("--webhook-key={}", key("signing").display()),
                webhooks.clone(),
                "--payment=stripe".to_owned(),
                format!("--stripe-key-file={}", key("provider").display()),
                format!("--stripe-url={}", psp.url),
                format!("--stripe-capture={capture}"),
                format!("--stripe-webhook-secret-file={}", key("webhooks").display()),
            ];
            let flags = [flags, options.flags.clone()].concat();
            let mut server = Process::new(&options.dir, format!("api-{number}"), &program, flags);
            server.start()?;
            servers.push(server);
            // Each server begins with another node.
            endpoints.rotate_left(1);
        }
        let tokens = Tokens::new(&SigningKey::from_bytes(&SEED));
        let web = Arc::new(Web::new(tokens, addresses)?);
        Ok(Arc::new(Self {
            web,
            psp,
            mail,
            fault_turn: Mutex::default(),
            servers: Mutex::new(servers),
        }))
    }

    /// Causes these faults in turn, at random times: in any step of a request, and whatever other faults are active.
    pub async fn disturb(self: Arc<Self>, env: WorkloadEnv, kinds: Vec<Kind>) -> Vec<Fault> {
        let mut random = env.random(0x6465_6174_6873);
        let mut faults = Vec::new();
        for &kind in kinds.iter().cycle() {
            let calm = Duration::from_millis(random.random_range(CALM_MS) / kinds.len() as u64);
            if env.clock.elapsed() + calm >= env.until {
                break;
            }
            tokio::time::sleep(calm).await;
            let _turn = self.fault_turn.lock().await;
            let number = random.random_range(0..self.web.servers());
            let lasts = Duration::from_millis(random.random_range(LASTS_MS));
            let start_ns = env.clock.now_ns();
            if let Err(error) = self.interrupt(number, kind, lasts).await {
                tracing::error!(number, %kind, %error, "failed to interrupt an API server");
                break;
            }
            let end_ns = env.clock.now_ns();
            faults.push(Fault { kind, target: format!("api {number}"), start_ns, end_ns });
        }
        faults
    }

    async fn interrupt(&self, number: usize, kind: Kind, lasts: Duration) -> std::io::Result<()> {
        if kind == Kind::PauseApi {
            self.servers.lock().await[number].signal(Signal::SIGSTOP)?;
            tokio::time::sleep(lasts).await;
            return Ok(self.servers.lock().await[number].signal(Signal::SIGCONT)?);
        }
        let killed = self.servers.lock().await[number].kill().await;
        tokio::time::sleep(lasts).await;
        killed.and(self.servers.lock().await[number].start())
    }

    /// Kills a server, and starts another program in its place. Waits until that listens.
    pub async fn replace(&self, number: usize, program: &Path) -> anyhow::Result<()> {
        let mut servers = self.servers.lock().await;
        // Killing would hide that a server has ended by itself.
        if let Some(finding) = findings(&mut servers).pop() {
            anyhow::bail!(finding);
        }
        let Some(server) = servers.get_mut(number) else { return Ok(()) };
        program.clone_into(&mut server.program);
        server.kill().await?;
        server.start()?;
        let address = self.web.server(number);
        let deadline = tokio::time::Instant::now() + START_MAX;
        while tokio::net::TcpStream::connect(address).await.is_err() {
            let is_late = tokio::time::Instant::now() >= deadline;
            let late = is_late.then(|| format!("API server {number} did not start listening"));
            if let Some(finding) = findings(&mut servers).pop().or(late) {
                anyhow::bail!(finding);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Kills all servers, and starts them with other values of these flags.
    pub async fn restart_with(&self, flags: &[String]) -> anyhow::Result<()> {
        for server in self.servers.lock().await.iter_mut() {
            if let Some(finding) = server.crashed() {
                anyhow::bail!(finding);
            }
            flags.iter().for_each(|flag| server.set_flag(flag));
            server.kill().await?;
            server.start()?;
        }
        Ok(())
    }

    /// Returns the lines of the servers' logs that contain `text`.
    pub async fn logged(&self, text: &str) -> Vec<String> {
        let logs: String = self.servers.lock().await.iter().map(Process::log).collect();
        logs.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
    }

    /// Restarts servers that ended by themselves. Returns these, and those that panicked.
    pub async fn revive(&self) -> Vec<String> {
        let mut servers = self.servers.lock().await;
        let mut findings = findings(&mut servers);
        findings.extend(servers.iter_mut().filter_map(|it| Some(it.start().err()?.to_string())));
        findings
    }

    /// Kills all servers: if they went on writing, replicas could not be compared. Returns the same as
    /// [`Self::revive`].
    pub async fn close(&self) -> Vec<String> {
        let mut servers = self.servers.lock().await;
        let mut findings = findings(&mut servers);
        for server in servers.iter_mut() {
            findings.extend(server.kill().await.err().map(|error| error.to_string()));
        }
        findings
    }
}

/// Servers that ended although nobody killed them, and threads that panicked.
fn findings(servers: &mut [Process]) -> Vec<String> {
    servers.iter_mut().flat_map(|it| it.crashed().into_iter().chain(it.panics())).collect()
}
