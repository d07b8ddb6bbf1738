//! A real Redis on loopback. The tests of `cluster` include this file too.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

pub(crate) const PASSWORD: &str = "correct-horse-store";

/// A running server, which is killed when this is dropped.
pub(crate) struct Redis {
    process: Child,
    port: u16,
    _dir: tempfile::TempDir,
}

impl Redis {
    /// Starts an empty server, and waits until it listens.
    pub(crate) fn start(port: u16) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut process = Command::new("../.ci/tool")
            .args(["redis-server", "--bind", "127.0.0.1", "--save", ""])
            .args(["--port", &port.to_string(), "--requirepass", PASSWORD, "--dir"])
            .arg(dir.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut log = BufReader::new(process.stdout.as_mut().unwrap()).lines();
        let is_ready = log.any(|line| line.unwrap().contains("Ready to accept connections"));
        assert!(is_ready, "redis-server has ended");
        Self { process, port, _dir: dir }
    }

    pub(crate) fn url(port: u16) -> String {
        format!("redis://:{PASSWORD}@127.0.0.1:{port}")
    }

    /// Runs a command that answers with a status, a number or one line, and returns that.
    pub(crate) fn command(&self, command: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        write!(stream, "AUTH {PASSWORD}\r\n{command}\r\n").unwrap();
        let mut lines = BufReader::new(stream).lines().map(Result::unwrap).skip(1);
        let line = lines.next().unwrap();
        assert!(!line.starts_with('-'), "{command}: {line}");
        if line.starts_with('$') { lines.next().unwrap() } else { line[1..].to_owned() }
    }

    /// Sends a signal, such as `STOP`.
    pub(crate) fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.process.id());
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
