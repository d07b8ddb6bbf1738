//! Receives the buyers' emails: from the playground's folder, or as a mail server that takes its time.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use std::{fs, io};

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Emails that are still missing after this long without any count as lost.
const SILENCE_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) at: SystemTime,
    pub(super) bytes: usize,
}

/// The first email to each address.
#[derive(Clone, Debug, Default)]
struct Arrivals(Arc<Mutex<BTreeMap<String, Arrival>>>);

impl Arrivals {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Arrival>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, to: String, arrival: Arrival) {
        self.lock().entry(to).or_insert(arrival);
    }
}

#[derive(Debug)]
pub(super) struct Inbox {
    arrivals: Arrivals,
    /// The folder, and the names in it that are read.
    folder: Option<(PathBuf, BTreeSet<OsString>)>,
    // Dropping it ends the mail server.
    _server: JoinSet<()>,
}

impl Inbox {
    /// Takes the files that appear in `folder` from now on.
    pub(super) fn of_folder(folder: PathBuf) -> io::Result<Self> {
        let known =
            fs::read_dir(&folder)?.map(|it| Ok(it?.file_name())).collect::<io::Result<_>>()?;
        Ok(Self {
            arrivals: Arrivals::default(),
            folder: Some((folder, known)),
            _server: JoinSet::new(),
        })
    }

    /// Listens on loopback, and accepts each email after `delay`.
    pub(super) async fn listen(port: u16, delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
        let (arrivals, mut server) = (Arrivals::default(), JoinSet::new());
        let shared = arrivals.clone();
        server.spawn(async move {
            let mut sessions = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                while sessions.try_join_next().is_some() {}
                sessions.spawn(smtp_session(stream, delay, shared.clone()));
            }
        });
        Ok(Self { arrivals, folder: None, _server: server })
    }

    pub(super) fn arrival(&self, address: &str) -> Option<Arrival> {
        self.arrivals.lock().get(address).copied()
    }

    /// Waits for an email to each of the addresses, for as long as any arrive.
    pub(super) async fn wait_for(&mut self, mut addresses: Vec<&str>) -> io::Result<()> {
        let mut last = Instant::now();
        loop {
            self.read_folder()?;
            let before = addresses.len();
            addresses.retain(|address| self.arrival(address).is_none());
            if addresses.len() < before {
                last = Instant::now();
            }
            if addresses.is_empty() || last.elapsed() > SILENCE_MAX {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn read_folder(&mut self) -> io::Result<()> {
        let Some((folder, known)) = &mut self.folder else { return Ok(()) };
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let path = entry.path();
            if path.extension().is_some_and(|it| it == "eml") && known.insert(entry.file_name()) {
                let (email, at) = (fs::read(&path)?, entry.metadata()?.modified()?);
                let mut lines = email.split(|&byte| byte == b'\n');
                if let Some(to) = lines.find(|line| line.starts_with(b"To:")).and_then(address_in) {
                    self.arrivals.add(to, Arrival { at, bytes: email.len() });
                }
            }
        }
        Ok(())
    }
}

/// Returns what stands in angle brackets.
fn address_in(line: &[u8]) -> Option<String> {
    Some(str::from_utf8(line).ok()?.split_once('<')?.1.split_once('>')?.0.to_owned())
}

/// Speaks as much SMTP as an API server needs.
async fn smtp_session(stream: TcpStream, delay: Duration, arrivals: Arrivals) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (mut stream, mut line, mut to) = (BufReader::new(stream), Vec::new(), None);
    stream.write_all(b"220 rowctl\r\n").await?;
    while read_line(&mut stream, &mut line).await? {
        if line.starts_with(b"RCPT") {
            to = address_in(&line);
        } else if line.starts_with(b"QUIT") {
            return stream.write_all(b"221 bye\r\n").await;
        } else if line.starts_with(b"DATA") {
            stream.write_all(b"354 go on\r\n").await?;
            let mut bytes = 0;
            while line != b".\r\n" {
                if !read_line(&mut stream, &mut line).await? {
                    return Ok(());
                }
                bytes += line.len();
            }
            tokio::time::sleep(delay).await;
            if let Some(to) = to.take() {
                arrivals.add(to, Arrival { at: SystemTime::now(), bytes });
            }
        }
        stream.write_all(b"250 ok\r\n").await?;
    }
    Ok(())
}

/// Returns false at the end of the stream.
async fn read_line(stream: &mut BufReader<TcpStream>, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    Ok(stream.read_until(b'\n', line).await? > 0)
}
