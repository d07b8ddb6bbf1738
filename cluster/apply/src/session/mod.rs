//! One connection to a machine, which lasts for the whole run.
//!
//! Owns: starting `agent.sh` there as root (`launch`), its requests and replies, and its description of the machine
//! ([`report`]). Must not: decide anything.
//!
//! Invariants:
//! - Files travel over the session's standard input, so no secret is in a command line.
//! - The agent ends when this process does, however that happens. The machine's lock ends with it.

mod launch;
pub(crate) mod report;

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_init::Site;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::facts::Failure;

const GREETING: &str = "rowlock-agent";
const CONNECT_TIME_MAX: Duration = Duration::from_secs(60);
/// Longer than a service may take to stop and to start.
const CALL_TIME_MAX: Duration = Duration::from_secs(300);
/// For the transfer and the installation of a package.
pub(crate) const LONG_CALL_TIME_MAX: Duration = Duration::from_secs(1_800);
/// The agent ends after two minutes without a line.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(20);
const REPLY_BYTES_MAX: usize = 64 << 20;
const SHOWN_LINES_MAX: usize = 20;

#[derive(Debug)]
pub(crate) struct Session {
    machine: String,
    requests: mpsc::Sender<Request>,
}

struct Request {
    line: String,
    body: Arc<Vec<u8>>,
    reply: oneshot::Sender<Result<Reply, String>>,
}

pub(crate) struct Reply {
    pub(crate) status: i32,
    pub(crate) output: String,
}

impl Session {
    pub(crate) async fn open(site: &Site) -> Result<Self, Failure> {
        let (requests, queue) = mpsc::channel();
        let (opened, outcome) = oneshot::channel();

        // A thread also keeps the session alive while this one waits for an answer from the terminal.
        let own = site.clone();
        std::thread::spawn(move || match Connection::open(&own) {
            Ok(connection) => {
                opened.send(Ok(())).ok();
                connection.serve(&queue);
            }
            Err(failure) => {
                opened.send(Err(failure)).ok();
            }
        });

        match timeout(CONNECT_TIME_MAX, outcome).await {
            Ok(Ok(result)) => result.map(|()| Self { machine: site.name.clone(), requests }),
            Ok(Err(_)) | Err(_) => Err(Failure::Unreachable("it does not answer".to_owned())),
        }
    }

    /// Sends a request that must succeed, and returns its output.
    pub(crate) async fn call(&self, line: &str) -> anyhow::Result<String> {
        self.call_within(line, CALL_TIME_MAX).await
    }

    pub(crate) async fn call_within(&self, line: &str, wait: Duration) -> anyhow::Result<String> {
        let Reply { status, output } = self.exchange(line, Arc::default(), wait).await?;
        ensure!(status == 0, "machine {} answers:\n{}", self.machine, last_lines(&output));
        Ok(output)
    }

    /// Sends a request that may fail.
    pub(crate) async fn attempt(&self, line: &str) -> anyhow::Result<Reply> {
        self.exchange(line, Arc::default(), CALL_TIME_MAX).await
    }

    /// Copies files to the machine, in place of those that it has received before.
    pub(crate) async fn send(&self, files: Vec<(String, Arc<Vec<u8>>)>) -> anyhow::Result<()> {
        self.call("clear").await?;
        for (name, body) in files {
            self.add(&name, body).await?;
        }
        Ok(())
    }

    /// Copies one more file to the machine.
    pub(crate) async fn add(&self, name: &str, body: Arc<Vec<u8>>) -> anyhow::Result<()> {
        let line = format!("receive {} {name}", body.len());
        self.exchange(&line, body, LONG_CALL_TIME_MAX).await.map(drop)
    }

    async fn exchange(
        &self,
        line: &str,
        body: Arc<Vec<u8>>,
        wait: Duration,
    ) -> anyhow::Result<Reply> {
        let machine = &self.machine;
        let lost = || format!("the connection to machine {machine} was lost");

        let (reply, answer) = oneshot::channel();
        self.requests
            .send(Request { line: line.to_owned(), body, reply })
            .ok()
            .with_context(lost)?;

        let answer = timeout(wait, answer).await.ok();
        let answer = answer.with_context(|| format!("machine {machine} does not answer"))?;
        answer.ok().with_context(lost)?.map_err(|why| anyhow!("{}: {why}", lost()))
    }
}

/// Returns the end of a machine's output, indented and safe for a terminal.
pub(crate) fn last_lines(output: &str) -> String {
    let lines: Vec<_> = output.lines().map(|line| format!("  {}", printable(line))).collect();
    lines[lines.len().saturating_sub(SHOWN_LINES_MAX)..].join("\n")
}

/// The process that leads to the agent.
struct Connection {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    errors: File,
}

impl Connection {
    fn open(site: &Site) -> Result<Self, Failure> {
        let mut connection = Self::spawn(site).map_err(|error| {
            let program = if site.ssh.is_some() { "ssh" } else { "sh" };
            Failure::Unreachable(format!("{program} can't be run: {error}"))
        })?;

        if connection.greet(site).is_ok() {
            return Ok(connection);
        }
        let (status, errors) = connection.end();
        Err(launch::failure(site, status, &errors))
    }

    fn spawn(site: &Site) -> io::Result<Self> {
        let errors = tempfile::tempfile()?;
        let mut command = launch::command(site);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors.try_clone()?);

        let mut child = command.spawn()?;
        let input = child.stdin.take().expect("the input is a pipe");
        let output = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        Ok(Self { child, input, output, errors })
    }

    fn greet(&mut self, site: &Site) -> io::Result<()> {
        self.input.write_all(launch::opening(site).as_bytes())?;

        // A login shell may print lines of its own.
        while self.read_line()? != GREETING {}
        Ok(())
    }

    fn serve(mut self, queue: &mpsc::Receiver<Request>) {
        loop {
            match queue.recv_timeout(HEARTBEAT_INTERVAL) {
                Ok(Request { line, body, reply }) => match self.exchange(&line, &body) {
                    Ok(answer) => {
                        reply.send(Ok(answer)).ok();
                    }
                    Err(_) => {
                        let (_, errors) = self.end();
                        reply.send(Err(launch::reason(&errors))).ok();
                        return;
                    }
                },
                // The next request reports a broken connection.
                Err(RecvTimeoutError::Timeout) => {
                    self.input.write_all(b"\n").ok();
                }
                Err(RecvTimeoutError::Disconnected) => {
                    self.end();
                    return;
                }
            }
        }
    }

    fn exchange(&mut self, line: &str, body: &[u8]) -> io::Result<Reply> {
        self.input.write_all(format!("{line}\n").as_bytes())?;
        self.input.write_all(body)?;

        let head = self.read_line()?;
        let (status, length) = parse_head(&head).ok_or(io::ErrorKind::InvalidData)?;
        let mut output = vec![0; length];
        self.output.read_exact(&mut output)?;
        Ok(Reply { status, output: String::from_utf8_lossy(&output).into_owned() })
    }

    fn read_line(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        if self.output.read_until(b'\n', &mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(String::from_utf8_lossy(&line).trim_end().to_owned())
    }

    /// Closes the connection. Returns the exit status of its process, and the errors that this has printed.
    fn end(self) -> (Option<i32>, String) {
        let Self { mut child, input, output, mut errors } = self;
        drop((input, output));
        let status = child.wait().ok().and_then(|it| it.code());

        let mut text = Vec::new();
        errors.rewind().and_then(|()| errors.read_to_end(&mut text)).ok();
        (status, String::from_utf8_lossy(&text).into_owned())
    }
}

fn parse_head(head: &str) -> Option<(i32, usize)> {
    let (status, length) = head.split_once(' ')?;
    let length: usize = length.parse().ok()?;
    (length <= REPLY_BYTES_MAX).then_some((status.parse().ok()?, length))
}
