//! Plain HTTP/1.1 connections to one API server. A request is written as it is given, and its answer is read on the
//! caller's task. A general client needs as much CPU time for a request as the server that it is meant to measure.
//!
//! The code handles these failures:
//! - The server has closed an idle connection: it is dropped before anything is sent on it.
//! - A request fails or times out: its connection is dropped, so that no later request reads its answer.
//! - An answer is malformed, too large, or has no length: the request fails.

use std::io::ErrorKind;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const REQUEST_TIME_MAX: Duration = Duration::from_secs(10);
const HEADERS_MAX: usize = 48;
const ANSWER_BYTES_USUAL: usize = 4 << 10;
const ANSWER_BYTES_MAX: usize = 1 << 20;
const NO_CONTENT: u16 = 204;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("connect to the API server")]
    Unsent(#[source] std::io::Error),
    /// The request may have been carried out.
    #[error("get the API server's answer")]
    Unanswered(#[source] anyhow::Error),
}

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    bytes: Vec<u8>,
    head_bytes: usize,
    pub is_last: bool,
}

impl Answer {
    pub fn body(&self) -> &[u8] {
        &self.bytes[self.head_bytes..]
    }
}

/// The connections to one server, shared by its callers: an open loop has thousands, of which few ask at once.
#[derive(Debug)]
pub struct Connections {
    pub(super) address: String,
    idle: Mutex<Vec<TcpStream>>,
}

impl Connections {
    pub fn new(address: String) -> Self {
        Self { address, idle: Mutex::default() }
    }

    /// Sends a whole request, head and body, and returns its answer.
    pub async fn send(&self, request: &str) -> Result<Answer, Error> {
        let exchange = async {
            let mut stream = match self.take_idle() {
                Some(stream) => stream,
                None => self.connect().await.map_err(Error::Unsent)?,
            };
            let answer = exchange(&mut stream, request).await.map_err(Error::Unanswered)?;
            if !answer.is_last {
                self.lock_idle().push(stream);
            }
            Ok(answer)
        };
        let answered = tokio::time::timeout(REQUEST_TIME_MAX, exchange).await;
        answered.map_err(|elapsed| Error::Unanswered(elapsed.into()))?
    }

    async fn connect(&self) -> std::io::Result<TcpStream> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    fn take_idle(&self) -> Option<TcpStream> {
        // This makes no system call unless the runtime has seen the socket become readable.
        let is_open = |stream: &TcpStream| {
            stream.try_read(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
        };
        std::iter::from_fn(|| self.lock_idle().pop()).find(is_open)
    }

    pub fn lock_idle(&self) -> MutexGuard<'_, Vec<TcpStream>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn exchange(stream: &mut TcpStream, request: &str) -> anyhow::Result<Answer> {
    stream.write_all(request.as_bytes()).await?;
    let mut bytes = Vec::with_capacity(ANSWER_BYTES_USUAL);
    loop {
        anyhow::ensure!(stream.read_buf(&mut bytes).await? > 0, "the connection was closed");
        anyhow::ensure!(bytes.len() <= ANSWER_BYTES_MAX, "the answer is too large");
        if let Some(answer) = take_answer(&mut bytes)? {
            return Ok(answer);
        }
    }
}

/// Takes the answer out of `bytes` once it is complete.
pub fn take_answer(bytes: &mut Vec<u8>) -> anyhow::Result<Option<Answer>> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(head_bytes) = head.parse(bytes)? else { return Ok(None) };
    let header = |name: &str| {
        head.headers.iter().find(|it| it.name.eq_ignore_ascii_case(name)).map(|it| it.value)
    };
    let status = head.code.context("the answer has no status")?;
    let body_bytes: usize = match header("content-length") {
        Some(length) => str::from_utf8(length)?.parse()?,
        None if status == NO_CONTENT => 0,
        None => anyhow::bail!("the response has no Content-Length"),
    };
    let is_last = header("connection").is_some_and(|it| it.eq_ignore_ascii_case(b"close"));
    let is_complete = bytes.len() - head_bytes >= body_bytes;
    Ok(is_complete.then(|| Answer { status, bytes: std::mem::take(bytes), head_bytes, is_last }))
}
