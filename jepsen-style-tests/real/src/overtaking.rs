//! Delays packets, each by a time of its own, so that later ones overtake them.
//!
//! Owns: a queue of packets, which go back to the kernel when their delay is over, and the rule that leads into it.
//! Must not: look into packets, or stop any but those of the given ports.
//!
//! Invariant: however it ends, packets pass as before, and no delayed packet is lost.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nfq::{Queue, Verdict};

use crate::namespaces::command;

/// Any number is free, since the run has a network of its own.
const NUMBER: u16 = 7;
const WAIT_MAX: Duration = Duration::from_millis(12);
const LOOK_EVERY: Duration = Duration::from_micros(300);
/// Most packets that are delayed at one time; any more are lost.
const WAITING_MAX: u32 = 16_384;
const PROBE_MAX: Duration = Duration::from_secs(2);

/// See the module.
#[derive(Debug)]
pub struct Overtaking {
    ports: Vec<u16>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<io::Result<u64>>>,
}

/// Adds (`-A`) or deletes (`-D`) the rules that lead packets of these ports into the queue.
fn lead(verb: &str, ports: &[u16]) -> Result<(), String> {
    let number = NUMBER.to_string();
    for port in ports {
        for side in ["--dport", "--sport"] {
            let port = port.to_string();
            let packets = [verb, "INPUT", "-p", "tcp", side, &port];
            let target = ["-j", "NFQUEUE", "--queue-num", &number, "--queue-bypass"];
            command("iptables", &[&packets[..], &target[..]].concat())?;
        }
    }
    Ok(())
}

impl Overtaking {
    /// Starts to delay packets to and from these ports.
    pub fn begin(ports: &[u16]) -> Result<Self, String> {
        let queue = open().map_err(|error| format!("failed to open the packet queue: {error}"))?;
        let stop = Arc::new(AtomicBool::new(false));
        let reported = Arc::clone(&stop);
        let thread = Some(std::thread::spawn(move || hold_back(queue, &reported)));
        let overtaking = Self { ports: ports.to_vec(), stop, thread };
        lead("-A", ports)?;
        Ok(overtaking)
    }

    /// Ends the delays. Returns the number of packets that were delayed.
    pub fn end(mut self) -> Result<u64, String> {
        self.close()
    }

    fn close(&mut self) -> Result<u64, String> {
        let Some(thread) = self.thread.take() else { return Ok(0) };
        // The rules are deleted first: packets that are in the queue by then are released.
        let opened = lead("-D", &self.ports);
        self.stop.store(true, Ordering::Relaxed);
        let held = thread.join().map_err(|_| "the queue of packets panicked".to_owned())?;
        opened?;
        held.map_err(|error| format!("queue of packets: {error}"))
    }

    /// Checks that packets can be queued here: a connection must come about through the queue.
    pub fn probe() -> Result<(), String> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        let address = listener.as_ref().map_err(ToString::to_string)?.local_addr();
        let address = address.map_err(|error| error.to_string())?;
        let overtaking = Self::begin(&[address.port()])?;
        let connected = TcpStream::connect_timeout(&address, PROBE_MAX);
        let held = overtaking.end()?;
        connected.map_err(|error| format!("no connection through the queue: {error}"))?;
        if held == 0 { Err("no packet came into the queue".to_owned()) } else { Ok(()) }
    }
}

impl Drop for Overtaking {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::warn!(error, "failed to remove the rules that delay packets");
        }
    }
}

fn open() -> io::Result<Queue> {
    let mut queue = Queue::open()?;
    queue.bind(NUMBER)?;
    // Nobody needs the content of packets.
    queue.set_copy_range(NUMBER, 0)?;
    queue.set_queue_max_len(NUMBER, WAITING_MAX)?;
    queue.set_nonblocking(true);
    Ok(queue)
}

/// Takes packets from the queue, and releases each when its own delay is over.
fn hold_back(mut queue: Queue, stop: &AtomicBool) -> io::Result<u64> {
    let mut waiting = BTreeMap::new();
    let mut taken = 0;
    loop {
        let stops = stop.load(Ordering::Relaxed);
        loop {
            match queue.recv() {
                Ok(packet) => {
                    let wait = WAIT_MAX.mul_f64(rand::random_range(0.0..1.0));
                    taken += 1;
                    waiting.insert((Instant::now() + wait, taken), packet);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        let now = Instant::now();
        while let Some(first) = waiting.first_entry()
            && (stops || first.key().0 <= now)
        {
            let mut packet = first.remove();
            packet.set_verdict(Verdict::Accept);
            queue.verdict(packet)?;
        }
        if stops {
            return Ok(taken);
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
