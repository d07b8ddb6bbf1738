//! The threads that take clients' connections off the Raft thread, and the watch on every serving thread.
//!
//! Each thread has a runtime of its own, so a connection stays on one thread, and a stuck thread holds up no other's.
//! They end when the Raft thread does, however it ends. They are joined before the node starts again, since their tasks
//! keep the store open.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use nix::time::ClockId;
use prometheus_client::metrics::counter::Counter;
use rowlock_core::fault_injection;
use tokio::runtime::{Builder, Handle};
use tokio_util::sync::CancellationToken;

use crate::base::metrics::{Metrics, ThreadLabel};
use crate::monitoring::http::{BEAT_INTERVAL, Watchdog};

/// A thread that runs the tasks of one runtime.
#[derive(Clone, Debug)]
pub(super) struct Worker {
    pub(super) label: ThreadLabel,
    pub(super) runtime: Handle,
}

impl Worker {
    /// Describes the calling thread.
    pub(super) fn current(name: &str) -> Self {
        Self { label: ThreadLabel { thread: name.to_owned() }, runtime: Handle::current() }
    }

    /// Starts counting the thread's CPU time, and returns its watchdog.
    pub(super) fn watch(&self, metrics: &Metrics) -> Arc<Watchdog> {
        let watchdog = Arc::new(Watchdog::start());
        let cpu_seconds = metrics.thread_cpu_seconds.get_or_create_owned(&self.label);
        self.runtime.spawn(beat(Arc::clone(&watchdog), cpu_seconds));
        watchdog
    }
}

async fn beat(watchdog: Arc<Watchdog>, cpu_seconds: Counter<f64, AtomicU64>) {
    let mut counted = Duration::ZERO;
    loop {
        watchdog.beat(Instant::now());
        if let Ok(used) = ClockId::CLOCK_THREAD_CPUTIME_ID.now().map(Duration::from) {
            cpu_seconds.inc_by(used.saturating_sub(counted).as_secs_f64());
            counted = used;
        }
        tokio::time::sleep(BEAT_INTERVAL).await;
    }
}

/// The threads of a node with `--client-threads`.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    /// Accepts connections, and runs their TLS handshakes. On a client thread, a peer's handshake could wait behind
    /// clients.
    pub(super) accept: Worker,
    /// At least one.
    pub(super) clients: Vec<Worker>,
}

impl Pool {
    pub(super) fn workers(&self) -> impl Iterator<Item = &Worker> {
        self.clients.iter().chain([&self.accept])
    }
}

/// The running threads of a [`Pool`].
#[derive(Debug, Default)]
pub(super) struct Threads {
    /// `None`: the Raft thread serves all connections.
    pub(super) pool: Option<Pool>,
    running: Vec<JoinHandle<()>>,
}

impl Threads {
    /// Starts threads that run until `end` is cancelled. Without client threads, it starts none.
    pub(super) fn start(client_threads: u16, end: &CancellationToken) -> std::io::Result<Self> {
        let mut threads = Self::default();
        if client_threads == 0 {
            return Ok(threads);
        }

        let accept = threads.add("accept".to_owned(), end.clone())?;
        let mut clients = Vec::new();
        for number in 1..=client_threads {
            clients.push(threads.add(format!("client-{number}"), end.clone())?);
        }
        threads.pool = Some(Pool { accept, clients });
        Ok(threads)
    }

    fn add(&mut self, name: String, end: CancellationToken) -> std::io::Result<Worker> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let label = ThreadLabel { thread: name.clone() };
        let worker = Worker { label, runtime: runtime.handle().clone() };

        // The runtime is dropped on its thread, which drops its tasks and so closes their connections.
        self.running.push(std::thread::Builder::new().name(name).spawn(move || {
            inject_bug();
            runtime.block_on(end.cancelled());
        })?);
        Ok(worker)
    }

    pub(super) fn join(self) -> anyhow::Result<()> {
        let panicked = self.running.into_iter().filter_map(|thread| thread.join().err()).count();
        if panicked == 0 { Ok(()) } else { Err(anyhow!("a client thread panicked")) }
    }
}

/// Injects the bug that a test of real processes names. A bug is in force only on the threads that call this.
pub(super) fn inject_bug() {
    fault_injection::inject_named(|| std::env::var("ROWLOCK_INJECTED_BUG").ok());
}
