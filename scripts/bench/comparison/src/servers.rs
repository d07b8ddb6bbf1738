//! The servers of one turn: starts them, gives the command that loads them, and ends them.
//!
//! `scripts/bench/holds` knows the three names in the data folder, to end what is left after an interruption.

use std::fs::{self, Permissions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;

use crate::plan::{Design, Part};
use crate::proxy::Proxy;

pub(crate) const PROGRAMS: [&str; 3] = ["rowctl", "rowlock-node", "rowlock-api"];
/// Programs that connect to other replicas: nodes, and PostgreSQL's standbys.
pub(crate) const REPLICAS: &[&str] = &["rowlock-node", "postgres"];
/// Longest time for one command, beside the time that it measures.
const OVERHEAD_S_MAX: u64 = 600;
/// Two seconds after its start, an API server reads all bookings once, to find open payments. That is no cost of a hold.
const START_UP: Duration = Duration::from_millis(2_500);

// Ports, from the first.
const NODES: [u16; 3] = [0, 1, 2];
const API: u16 = 3;
/// Then two standbys.
const PRIMARY: u16 = 4;
const REDIS: u16 = 7;
/// Distance from a server's port to that of the proxy in front of it.
const FRONT: u16 = 8;
const SMTP: u16 = FRONT + PRIMARY + 1;
pub(crate) const PORTS: u16 = SMTP + 1;
/// At 200 ms for each email, the peak needs 34 connections.
const SMTP_CONNECTIONS: &str = "64";
const PROVIDER_DELAY_MS: &str = "500";
const CLIENT_THREADS: &str = "2";

/// Programs, folder and ports that all turns share.
#[derive(Debug)]
pub(crate) struct Site {
    pub(crate) data: PathBuf,
    pub(crate) programs: PathBuf,
    pub(crate) previous: PathBuf,
    pub(crate) port: u16,
    pub(crate) seconds: u64,
    pub(crate) has_api: bool,
}

/// Servers that run.
#[derive(Debug)]
pub(crate) struct Servers<'a> {
    site: &'a Site,
    design: Design,
    /// Distance from the servers' ports to those that callers use.
    front: u16,
    /// Processes of PostgreSQL and Redis, with commas.
    pids: String,
    /// The flag that names the port of the mail server, if emails are not written to files.
    smtp: Option<String>,
}

/// Fields of `playground.json` that are used.
#[derive(Debug, Deserialize)]
struct Playground {
    nodes: Vec<Node>,
}

#[derive(Debug, Deserialize)]
struct Node {
    pid: u32,
}

impl Site {
    /// Links the `rowctl` that loads and ends playgrounds.
    pub(crate) fn link_rowctl(&self) -> anyhow::Result<()> {
        let rowctl = std::path::absolute(self.programs.join("rowctl"))?;
        symlink(rowctl, self.data.join("rowctl")).context("link rowctl")
    }

    pub(crate) fn programs_of(&self, design: Design) -> &Path {
        if design == Design::Previous { &self.previous } else { &self.programs }
    }

    /// Puts the proxy in front of the nodes and the primary.
    pub(crate) fn serve(&self, proxy: Proxy) -> anyhow::Result<()> {
        for server in NODES.into_iter().chain([PRIMARY]).map(|server| self.port + server) {
            let front = TcpListener::bind((Ipv4Addr::LOCALHOST, server + FRONT));
            proxy.serve(
                front.with_context(|| format!("listen at port {}", server + FRONT))?,
                server,
            );
        }
        Ok(())
    }

    /// Returns a command that is ended if it hangs.
    pub(crate) fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new("timeout");
        let limit = (self.seconds + OVERHEAD_S_MAX).to_string();
        command
            .args(["--foreground", "--verbose", "--kill-after=10", &limit])
            .arg(program.as_ref());
        command
    }

    fn rowctl(&self, program: &Path) -> Command {
        let mut command = self.command(program);
        command.arg("--data").arg(self.data.join("rowlock"));
        command
    }

    fn peers(&self, action: &str) -> Command {
        let mut command = self.command("scripts/bench/peers");
        command.arg(action).arg(self.data.join("peers"));
        command
    }

    pub(crate) fn start(&self, design: Design, part: Part) -> anyhow::Result<Servers<'_>> {
        let is_delayed = part == Part::Delayed;
        let smtp = (part == Part::Peak).then(|| format!("--smtp-port={}", self.port + SMTP));
        let front = if is_delayed { FRONT } else { 0 };
        let port = |offset: u16| (self.port + offset).to_string();
        let mut pids = String::new();
        if design.is_rowlock() {
            let programs = std::path::absolute(self.programs_of(design))?;
            let programs = if is_delayed { self.behind_proxy(&programs)? } else { programs };
            let shards = if design == Design::OneShard { "1" } else { "3" };
            // Each release starts its servers with the flags that they know.
            let mut start = self.rowctl(&programs.join("rowctl"));
            start.args(["playground", "--detach", "--shards", shards]).args(&smtp);
            start.args((!self.has_api).then_some("--apis=0"));
            start.args((design == Design::Together).then_some("--leaders-together"));
            // The previous release refuses variables that it does not know.
            if part == Part::Peak {
                start.env("ROWLOCK_API_SMTP_CONNECTIONS", SMTP_CONNECTIONS);
            } else if part == Part::Refunds {
                start.env("ROWLOCK_API_SANDBOX_DELAY_MS", PROVIDER_DELAY_MS);
            } else if part == Part::Feeds && design == Design::Rowlock {
                start.env("ROWLOCK_CLIENT_THREADS", CLIENT_THREADS);
            }
            run(start.args(["--grpc-port", &port(NODES[0]), "--http-port", &port(API)]))?;
            std::thread::sleep(START_UP);
        } else {
            fs::create_dir(self.data.join("peers"))?;
            pids = run(self.peers("start").args([port(PRIMARY), port(PRIMARY + front)]))?;
        }
        Ok(Servers { site: self, design, front, pids, smtp })
    }

    /// Returns a folder of programs whose nodes know each other by the proxy's addresses. A playground has no flag for
    /// that, but starts the `rowlock-node` that lies beside its `rowctl`.
    fn behind_proxy(&self, programs: &Path) -> anyhow::Result<PathBuf> {
        let folder = self.data.join("programs");
        fs::create_dir(&folder)?;
        // `rowctl` sees through a symbolic link to itself.
        let (rowctl, copy) = (programs.join("rowctl").canonicalize()?, folder.join("rowctl"));
        fs::hard_link(&rowctl, &copy).or_else(|_| fs::copy(&rowctl, &copy).map(drop))?;
        symlink(programs.join("rowlock-api"), folder.join("rowlock-api"))?;
        fs::create_dir(folder.join("real"))?;
        symlink(programs.join("rowlock-node"), folder.join("real/rowlock-node"))?;
        let peers = NODES.map(|n| format!("{}=127.0.0.1:{}", n + 1, self.port + FRONT + n));
        let script = format!(
            "#!/bin/bash\nexec \"${{0%/*}}/real/rowlock-node\" \"${{@/#1=127.0.0.1:*/{}}}\"\n",
            peers.join(",")
        );
        let node = folder.join("rowlock-node");
        fs::write(&node, script)?;
        fs::set_permissions(&node, Permissions::from_mode(0o755))?;
        Ok(folder)
    }

    /// Ends all servers, also those of a start that failed, and removes their data.
    pub(crate) fn clear(&self) -> anyhow::Result<()> {
        if self.data.join("rowlock").exists() {
            run(self.rowctl(&self.data.join("rowctl")).args(["playground", "stop"]))?;
        }
        if self.data.join("peers").exists() {
            run(&mut self.peers("stop"))?;
        }
        let folders = ["rowlock", "peers", "programs"].map(|name| self.data.join(name));
        folders.iter().filter(|folder| folder.exists()).try_for_each(fs::remove_dir_all)?;
        // The next contestant must not share the disk with what this one left unwritten.
        run(self.command("sync").arg("--file-system").arg(&self.data)).map(drop)
    }
}

impl Servers<'_> {
    /// Runs a load generator, which prints a line of JSON.
    pub(crate) fn load(&self, arguments: &str) -> anyhow::Result<Output> {
        let site = self.site;
        let mut command;
        if self.design.is_rowlock() {
            command = site.rowctl(&site.data.join("rowctl"));
            command
                .args(["--output", "json", "workload", "--until-idle", "--keep"])
                .args(&self.smtp);
        } else {
            let port = site.port + PRIMARY + self.front;
            let primary = format!("host=127.0.0.1 port={port} user=bench dbname=postgres");
            command = site.command(std::env::current_exe()?);
            command.args(["load", "--pids", &self.pids, "--postgres", &primary]);
        }
        if self.design == Design::Redis {
            command.args(["--redis", &format!("redis://127.0.0.1:{}", site.port + REDIS)]);
        }
        command.args(arguments.split(' '));
        if !arguments.contains("--seconds") {
            command.args(["--seconds", &site.seconds.to_string()]);
        }
        command.output().context("start the load")
    }

    /// Returns the process ids of Rowlock's nodes.
    pub(crate) fn node_pids(&self) -> anyhow::Result<Vec<u32>> {
        let path = self.site.data.join("rowlock/playground.json");
        let context = || format!("read {}", path.display());
        let text = fs::read_to_string(&path).with_context(context)?;
        let playground: Playground = serde_json::from_str(&text).with_context(context)?;
        Ok(playground.nodes.iter().map(|node| node.pid).collect())
    }
}

/// Returns what a command printed.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().with_context(|| format!("start {command:?}"))?;
    check(&output).with_context(|| format!("{command:?}"))?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

pub(crate) fn check(output: &Output) -> anyhow::Result<()> {
    let errors = String::from_utf8_lossy(&output.stderr).trim().replace('\n', "; ");
    anyhow::ensure!(output.status.success(), "{}: {errors}", output.status);
    Ok(())
}
