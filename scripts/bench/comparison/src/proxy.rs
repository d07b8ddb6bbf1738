//! A TCP proxy that puts a distance between replicas.
//!
//! It stands in front of every server. Nodes tell clients the addresses that they use for each other, so clients pass it
//! too, in every design. It delays a connection only if a replica opened it, which it looks up in `/proc`.
//!
//! Each direction has two threads: one reads and notes when the bytes are due, the other sleeps until then and writes.
//! So later bytes don't wait for earlier ones, as on a wire. Tokio's timers have steps of a millisecond, and would not do.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::Context as _;

const CHUNK_BYTES_MAX: usize = 256 * 1024;
/// Chunks on their way in one direction. More make the sender wait.
const CHUNKS_MAX: usize = 1_024;
const PINGS: usize = 101;

static DELAYED: AtomicUsize = AtomicUsize::new(0);

/// Returns the number of connections that were opened by replicas so far.
pub(crate) fn delayed_connections() -> usize {
    DELAYED.load(Ordering::Relaxed)
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Proxy {
    /// Time for which bytes are held in each direction.
    delay: Duration,
    /// Names of the programs whose connections are delayed.
    replicas: &'static [&'static str],
}

impl Proxy {
    /// Returns a proxy that comes close to `round_trip`, and the round trip that was measured through it.
    pub(crate) fn calibrated(
        round_trip: Duration,
        replicas: &'static [&'static str],
    ) -> anyhow::Result<(Self, Duration)> {
        // Sockets and wake-ups take time of their own. A busy machine must not shorten the delay by much.
        let late = measure(round_trip / 2)?.saturating_sub(round_trip).min(round_trip / 4);
        let delay = (round_trip - late) / 2;
        Ok((Self { delay, replicas }, measure(delay)?))
    }

    /// Forwards the connections of `front` to the port `server` of this machine, until the process ends.
    pub(crate) fn serve(self, front: TcpListener, server: u16) {
        thread::spawn(move || {
            for caller in front.incoming().flatten() {
                // Callers try again when a server is not up yet, and see all other failures themselves.
                self.forward(caller, server).ok();
            }
        });
    }

    fn forward(self, caller: TcpStream, server: u16) -> io::Result<()> {
        let server = TcpStream::connect((Ipv4Addr::LOCALHOST, server))?;
        let delay = is_opened_by(&caller, self.replicas)?.then_some(self.delay);
        DELAYED.fetch_add(usize::from(delay.is_some()), Ordering::Relaxed);
        join(caller, server, delay)
    }
}

/// Returns true if the other end of this connection belongs to a process with one of these names.
fn is_opened_by(accepted: &TcpStream, names: &[&str]) -> io::Result<bool> {
    let port = |port: u16| format!(":{port:04X}");
    let (theirs, ours) = (port(accepted.peer_addr()?.port()), port(accepted.local_addr()?.port()));
    let sockets = fs::read_to_string("/proc/net/tcp")?;
    let socket = sockets.lines().find_map(|line| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let [_, local, remote, _, _, _, _, _, _, inode, ..] = fields[..] else { return None };
        let is_it = local.ends_with(&theirs) && remote.ends_with(&ours) && inode != "0";
        is_it.then(|| PathBuf::from(format!("socket:[{inode}]")))
    });
    // The caller has gone, or its line moved while the list was read. To guess could leave a link without its delay.
    let socket = socket.ok_or(io::ErrorKind::NotFound)?;
    let processes = fs::read_dir("/proc")?.flatten().map(|entry| entry.path());
    let is_named = |process: &PathBuf| {
        fs::read_to_string(process.join("comm")).is_ok_and(|name| names.contains(&name.trim_end()))
    };
    let folders = processes.filter(is_named).filter_map(|it| fs::read_dir(it.join("fd")).ok());
    let mut open = folders.flatten().flatten().filter_map(|file| fs::read_link(file.path()).ok());
    Ok(open.any(|file| file == socket))
}

/// Passes bytes both ways in the background.
fn join(one: TcpStream, other: TcpStream, delay: Option<Duration>) -> io::Result<()> {
    for (from, to) in [(one.try_clone()?, other.try_clone()?), (other, one)] {
        to.set_nodelay(true)?;
        let Some(delay) = delay else {
            thread::spawn(move || {
                each_chunk(&from, |chunk| (&to).write_all(chunk).is_ok());
                to.shutdown(Shutdown::Write).ok();
            });
            continue;
        };
        let (wire, arrivals) = mpsc::sync_channel(CHUNKS_MAX);
        thread::spawn(move || {
            each_chunk(&from, |chunk| wire.send((Instant::now() + delay, chunk.to_vec())).is_ok());
        });
        thread::spawn(move || {
            for (due, chunk) in arrivals {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                if (&to).write_all(&chunk).is_err() {
                    break;
                }
            }
            to.shutdown(Shutdown::Write).ok();
        });
    }
    Ok(())
}

/// Reads until the stream ends or `take` returns false.
fn each_chunk(mut from: &TcpStream, mut take: impl FnMut(&[u8]) -> bool) {
    let mut buffer = vec![0; CHUNK_BYTES_MAX];
    while let Ok(count @ 1..) = from.read(&mut buffer)
        && take(&buffer[..count])
    {}
}

/// Returns both ends of a new connection: the one that opened it, and the one that accepted it.
fn pair() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let opened = TcpStream::connect(listener.local_addr()?)?;
    Ok((opened, listener.accept()?.0))
}

/// Returns the median round trip of a byte that is delayed both ways.
fn measure(delay: Duration) -> anyhow::Result<Duration> {
    let ((mut near, front), (back, far)) = (pair()?, pair()?);
    join(front, back, Some(delay))?;
    thread::spawn(move || each_chunk(&far, |chunk| (&far).write_all(chunk).is_ok()));
    let ping = |_| {
        let began = Instant::now();
        near.write_all(&[0]).and_then(|()| near.read_exact(&mut [0])).map(|()| began.elapsed())
    };
    let times: io::Result<Vec<Duration>> = (0..PINGS).map(ping).collect();
    let mut times = times.context("measure the proxy's round trip")?;
    times.sort_unstable();
    Ok(times[PINGS / 2])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_arrive_whole_and_in_order_and_then_the_end() {
        let sent: Vec<u8> = (0..=250).cycle().take(3 * CHUNK_BYTES_MAX).collect();
        for delay in [None, Some(Duration::from_millis(1))] {
            let ((mut near, front), (back, mut far)) = (pair().unwrap(), pair().unwrap());
            join(front, back, delay).unwrap();
            let mut arrived = Vec::new();
            thread::scope(|scope| {
                let sent = &sent;
                scope.spawn(move || near.write_all(sent).unwrap());
                far.read_to_end(&mut arrived).unwrap();
            });
            assert!(arrived == sent, "{} bytes with {delay:?}", arrived.len());
        }
    }

    #[test]
    fn round_trip_has_the_delay_of_both_directions() {
        assert!(measure(Duration::from_micros(500)).unwrap() >= Duration::from_millis(1));
    }

    #[test]
    fn caller_is_known_by_the_name_of_its_process() {
        let own = fs::read_to_string("/proc/self/comm").unwrap();
        let (_opened, accepted) = pair().unwrap();
        assert!(is_opened_by(&accepted, &["another", own.trim_end()]).unwrap());
        assert!(!is_opened_by(&accepted, &["another"]).unwrap());
    }
}
