//! Carries calls from a client thread to the Raft thread, and their answers back.
//!
//! ```text
//!   client thread                      Raft thread
//!   decode ══ batches of calls ══════> Intake ──> groups
//!   encode <═ batches of answers ═════ relay <────'
//! ```
//!
//! A client thread only decodes and encodes. Groups check, queue and answer each call on the Raft thread, whichever
//! thread has its connection. So no entry is applied between a query's check of the seal or of staleness and its read.
//!
//! Waking another thread costs more than a hold. Each stream therefore has two tasks on the Raft thread, which deal with
//! single calls and answers there, and only whole batches cross.

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::inventory::{Decoded, Intake, Service};
use crate::group::{Answer, Answers};

/// Limits of the calls that cross together. Decoded calls are large, so a longer message crosses in parts.
pub const PART_CALLS_MAX: usize = 1024;
pub const PART_BYTES_MAX: usize = 1 << 20;
/// Batches of one stream that may wait for the other thread, in each direction.
const BATCHES_WAITING_MAX: usize = 16;

/// The runtime of the Raft thread. A request has this extension if a client thread serves it.
#[derive(Clone, Debug)]
pub(crate) struct RaftThread(pub(crate) Handle);

impl RaftThread {
    /// Passes a single call to its group.
    pub(super) fn take_call(&self, service: Service, call: Decoded) {
        self.0.spawn(async move { Intake::new(&service).take(call) });
    }

    /// Returns the queue for the calls of one stream. It closes if the Raft thread ends, or a call panics there.
    pub(super) fn take_calls(&self, service: Service) -> mpsc::Sender<Vec<Decoded>> {
        let (sender, parts) = mpsc::channel(BATCHES_WAITING_MAX);
        self.0.spawn(pass_to_groups(service, parts));
        sender
    }

    /// Returns the answers of one stream, in batches of up to `batch_max`.
    pub(super) fn relay(&self, answers: Answers, batch_max: usize) -> mpsc::Receiver<Vec<Answer>> {
        let (sender, batches) = mpsc::channel(BATCHES_WAITING_MAX);
        self.0.spawn(relay_answers(answers, batch_max, sender));
        batches
    }
}

/// Returns how many of the first encoded calls cross together. The first always fits.
pub fn count_in_part(calls: &[Bytes]) -> usize {
    let mut bytes = 0;
    let fits = |call: &&Bytes| {
        bytes += call.len();
        bytes <= PART_BYTES_MAX
    };
    calls.iter().take(PART_CALLS_MAX).take_while(fits).count().max(1).min(calls.len())
}

async fn pass_to_groups(service: Service, mut parts: mpsc::Receiver<Vec<Decoded>>) {
    let mut calls_since_yield = 0;
    while let Some(calls) = parts.recv().await {
        calls_since_yield += calls.len();
        take_all(&service, calls);

        // Another thread refills the queue meanwhile, so a busy stream could otherwise hold up Raft.
        if calls_since_yield >= PART_CALLS_MAX {
            calls_since_yield = 0;
            tokio::task::yield_now().await;
        }
    }
}

fn take_all(service: &Service, calls: Vec<Decoded>) {
    let mut intake = Intake::new(service);
    for call in calls {
        intake.take(call);
    }
}

/// This task runs after the proposer has answered a whole entry. While the client does not read, it waits, and further
/// answers count as unread.
async fn relay_answers(mut answers: Answers, batch_max: usize, sender: mpsc::Sender<Vec<Answer>>) {
    let mut last_count = 0;
    loop {
        let mut batch = Vec::with_capacity(last_count);
        last_count = answers.take(&mut batch, batch_max).await;
        if last_count == 0 || sender.send(batch).await.is_err() {
            return;
        }
    }
}
