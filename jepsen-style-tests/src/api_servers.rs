//! The API servers of a run: processes of the shipped binary, on the clients' side of the proxies.
//!
//! Owns: their keys, ports, command lines and processes. Must not: decide when one dies, or ask anything.
//!
//! Invariants:
//! - A process that ends without having been killed is a finding.
//! - Dropping this kills what it started, and nothing else.

use std::fs::{self, OpenOptions};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use api_app::tokens::Tokens;
use api_base::signing_keys;
use api_testing::stripe_double::{API_KEY, WEBHOOK_SECRET};
use tokio::process::{Child, Command};

use crate::supervisor::{self, free_ports};

/// Seed of the key that signs tokens and tickets: nobody else trusts it.
const SEED: &str = "5151515151515151515151515151515151515151515151515151515151515151";

/// Errors of the servers.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Supervisor(#[from] supervisor::Error),
    #[error("start or end an API server")]
    Io(#[from] io::Error),
    #[error(transparent)]
    Key(#[from] signing_keys::Error),
}

/// Settings of the servers.
#[derive(Clone, Debug)]
pub struct Layout {
    /// Folder of their logs and keys.
    pub dir: PathBuf,
    /// The program that they begin with, if it is not the one beside this program.
    pub program: Option<PathBuf>,
    /// Nodes as clients see them.
    pub endpoints: Vec<String>,
    /// Address of the payment provider.
    pub provider: String,
    /// True: authorise first and capture later. False: capture at once.
    pub capture_apart: bool,
    pub seed: u64,
}

#[derive(Debug)]
struct Server {
    listen: SocketAddr,
    program: PathBuf,
    child: Option<Child>,
}

/// See the module.
#[derive(Debug)]
pub struct ApiServers {
    layout: Layout,
    servers: Vec<Server>,
}

impl ApiServers {
    /// Starts `count` servers.
    pub fn start(layout: Layout, count: u64) -> Result<Self, Error> {
        let program =
            layout.program.clone().map_or_else(|| supervisor::sibling("rowlock-api"), Ok)?;
        for (name, text) in [("signing", SEED), ("provider", API_KEY), ("webhooks", WEBHOOK_SECRET)]
        {
            fs::write(key_path(&layout.dir, name), text)?;
        }
        let ports = free_ports(count, layout.seed ^ 0x6170_6900)?;
        let servers = ports
            .into_iter()
            .map(|listen| Server { listen, program: program.clone(), child: None })
            .collect();
        let mut all = Self { layout, servers };
        for number in 0..all.servers.len() {
            all.restart(number)?;
        }
        Ok(all)
    }

    /// Makes tokens that the servers accept.
    pub fn tokens(&self) -> Result<Tokens, Error> {
        Ok(Tokens::new(&signing_keys::load(&key_path(&self.layout.dir, "signing"))?))
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.servers.iter().map(|server| server.listen).collect()
    }

    /// Starts a server that is not running. It keeps no state from its previous run.
    pub fn restart(&mut self, number: usize) -> Result<(), Error> {
        let layout = &self.layout;
        let Some(server) = self.servers.get_mut(number) else { return Ok(()) };
        if server.child.is_some() {
            return Ok(());
        }
        let log =
            OpenOptions::new().create(true).append(true).open(log_path(&layout.dir, number))?;
        // Each server begins with another node.
        let mut endpoints = layout.endpoints.clone();
        let turn = number % endpoints.len().max(1);
        endpoints.rotate_left(turn);
        let key = |name| key_path(&layout.dir, name);
        let capture = if layout.capture_apart { "apart" } else { "at-once" };
        let child = Command::new(&server.program)
            .arg(format!("--listen={}", server.listen))
            .arg(format!("--cluster-endpoints={}", endpoints.join(",")))
            .arg("--rate-limit=false")
            .arg("--token-key")
            .arg(key("signing"))
            .arg("--ticket-key")
            .arg(key("signing"))
            .arg("--payment=stripe")
            .arg("--stripe-key-file")
            .arg(key("provider"))
            .arg(format!("--stripe-url={}", layout.provider))
            .arg(format!("--stripe-capture={capture}"))
            .arg("--stripe-webhook-secret-file")
            .arg(key("webhooks"))
            .env_remove("ROWLOCK_LOG")
            .env_remove("RUST_LOG")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()?;
        server.child = Some(child);
        Ok(())
    }

    /// Sets the program that a server runs from its next start on.
    pub fn set_program(&mut self, number: usize, program: &Path) {
        if let Some(server) = self.servers.get_mut(number) {
            program.clone_into(&mut server.program);
        }
    }

    /// SIGKILL, and waits until the process is gone.
    pub async fn kill(&mut self, number: usize) -> Result<(), Error> {
        let server = self.servers.get_mut(number);
        if let Some(mut child) = server.and_then(|server| server.child.take()) {
            child.kill().await?;
        }
        Ok(())
    }

    /// Servers that ended although nobody killed them, and threads that panicked.
    pub fn findings(&mut self) -> Vec<String> {
        let mut found = Vec::new();
        for (number, server) in self.servers.iter_mut().enumerate() {
            let log = log_path(&self.layout.dir, number);
            if let Some(child) = &mut server.child
                && let Ok(Some(status)) = child.try_wait()
            {
                server.child = None;
                let tail = supervisor::tail(&log);
                found.push(format!("API server {number} ended by itself ({status}): {tail}"));
            }
            let text = fs::read_to_string(log).unwrap_or_default();
            let panics = text.lines().filter(|line| line.contains("panicked at"));
            found.extend(panics.map(|line| format!("API server {number}: {line}")));
        }
        found
    }
}

fn key_path(dir: &Path, name: &str) -> PathBuf {
    dir.join(format!("{name}.key"))
}

fn log_path(dir: &Path, number: usize) -> PathBuf {
    dir.join(format!("api-{number}.log"))
}
