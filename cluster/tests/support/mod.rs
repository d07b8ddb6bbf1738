//! Runs the programs for `tests/it` and `tests/system`.
#![allow(dead_code, reason = "each of the two test binaries uses a part")]

pub(crate) mod host;
pub(crate) mod mock_store;
pub(crate) mod playground;
pub(crate) mod sale;
pub(crate) mod shop;

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use rowlock_testing::{Output, Process, eventually, run};
use serde_json::Value;

/// Runs `rowctl` to its end.
pub(crate) fn rowctl(args: &[&str]) -> Output {
    run(Command::new(env!("CARGO_BIN_EXE_rowctl")).args(args))
}

/// Holds and pays for all seats of a new event. It ends as soon as they are sold.
pub(crate) const SELL_OUT: &str = "workload hotseats --clients 4 --seconds 300";

/// Runs `rowctl` against one cluster. Command lines are split at spaces, so they name files relative to `dir`.
pub(crate) struct Rowctl {
    pub(crate) dir: PathBuf,
    flags: Vec<String>,
}

impl Rowctl {
    /// Names the playground in `data`, and works in the folder above it.
    pub(crate) fn on(data: &Path) -> Self {
        Self {
            dir: data.parent().unwrap().to_owned(),
            flags: vec![format!("--data={}", data.display())],
        }
    }

    pub(crate) fn at(dir: &Path, endpoints: &str) -> Self {
        Self { dir: dir.to_owned(), flags: vec![format!("--endpoints={endpoints}")] }
    }

    pub(crate) fn with_certificate(mut self, folder: &str, name: &str) -> Self {
        self.flags.extend(tls_flags(folder, name).split(' ').map(str::to_owned));
        self
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rowctl"));
        command.args(line.split_whitespace()).args(&self.flags).current_dir(&self.dir);
        command
    }

    pub(crate) fn run(&self, line: &str) -> Output {
        run(&mut self.command(line))
    }

    /// Returns the result of a command that must succeed.
    #[track_caller]
    pub(crate) fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --output json")).exits(0).json()
    }

    /// Starts a command that prints JSON.
    pub(crate) fn spawn(&self, line: &str) -> Process {
        Process::start(self.command(line).arg("--output=json"))
    }

    /// Repeats a command until it succeeds.
    #[track_caller]
    pub(crate) fn retry(&self, line: &str) {
        eventually(|| self.run(line), Output::is_success);
    }

    /// Runs `rowctl doctor`, and returns its first fault, or null.
    pub(crate) fn first_fault(&self) -> Value {
        let output = self.run("doctor --output json");
        let report = output.json();
        let fault = Some(&report["findings"][0]).filter(|it| it["severity"] == "fault");
        output.exits(fault.is_some().into());
        fault.cloned().unwrap_or_default()
    }

    /// Runs the curing steps of a finding in a shell, as they are printed.
    #[track_caller]
    pub(crate) fn cure(&self, finding: &Value) {
        let steps = finding["steps"].as_array().unwrap().iter();
        let cures: Vec<_> = steps.filter(|step| step["kind"] == "cure").collect();
        assert!(!cures.is_empty(), "{finding}");

        let programs = Path::new(env!("CARGO_BIN_EXE_rowctl")).parent().unwrap();
        let path = format!("{}:/usr/bin:/bin", programs.display());
        for cure in cures {
            let mut shell = Command::new("sh");
            shell.args(["-c", cure["run"].as_str().unwrap()]);
            run(shell.current_dir(&self.dir).env("PATH", &path)).exits(0);
        }
    }

    /// Runs `rowctl doctor` until its first fault is of this kind, and returns that. `None` waits for a healthy cluster.
    pub(crate) fn await_diagnosis(&self, kind: Option<&str>) -> Value {
        eventually(|| self.first_fault(), |fault| fault["kind"].as_str() == kind)
    }
}

pub(crate) fn tls_flags(folder: &str, name: &str) -> String {
    format!("--tls-ca {folder}/ca.crt --tls-cert {folder}/{name}.crt --tls-key {folder}/{name}.key")
}

/// Starts a node in the parent folder of `data`, and waits until it listens if `flags` say where. Its log is beside
/// `data`, with the ending `.log`.
pub(crate) fn start_node(flags: &str, data: &Path) -> Process {
    let mut command = Command::new(beside("rowlock-node"));
    command
        .args(flags.split_whitespace())
        .arg("--data")
        .arg(data)
        .current_dir(data.parent().unwrap());
    let mut node = Process::with_log(&mut command, &data.with_extension("log"));
    if let Some(listen) = flags.split_whitespace().skip_while(|flag| *flag != "--listen").nth(1) {
        node.ready(|_| TcpStream::connect(listen).is_ok());
    }
    node
}

/// Returns the path of a binary that was built beside `rowctl`.
pub(crate) fn beside(name: &str) -> PathBuf {
    Path::new(env!("CARGO_BIN_EXE_rowctl")).with_file_name(name)
}

/// Fails unless the servers were built there too. Cargo builds only this package's own binary for its tests.
pub(crate) fn require_servers() {
    for path in ["rowlock-node", "rowlock-api"].map(beside) {
        assert!(path.is_file(), "{} is missing: run `make build`", path.display());
    }
}

/// Returns a client that reuses no connection. Tests block their runtime while they run programs, so a pool would not
/// notice that the server has closed an idle one.
pub(crate) fn http_client() -> reqwest::Client {
    rowlock_cluster_base::socket::http().pool_max_idle_per_host(0).build().unwrap()
}

/// Returns the metrics of the server at `addr`.
pub(crate) async fn scrape(addr: &str) -> String {
    let reply = http_client().get(format!("http://{addr}/metrics")).send().await;
    reply.unwrap().text().await.unwrap()
}

/// Returns true if the API server at this port is ready.
pub(crate) async fn is_ready(port: u16) -> bool {
    let reply = http_client().get(format!("http://127.0.0.1:{port}/readyz")).send().await;
    reply.is_ok_and(|reply| reply.status() == 200)
}
