//! One `Exchange` stream to one node, shared by every caller.
//!
//! Callers put calls into a queue; the stream takes all that are ready in one message whenever the transport can send;
//! answers find their callers by id. One task per node reads answers, reconnects and watches the deadlines: a call has
//! no task, channel or timer of its own. Calls and answers stay encoded here ([`batch`]).
//!
//! Invariants:
//! - A call that was never put into a message was not sent: [`Broken::Unsent`] is certain.
//! - Every call of a stream that ended is told so at once, also if the runtime of the task is shut down.

mod calls;
mod slab;

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use prost::Message as _;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::{batch, v1};
use rowlock_tls::Dialer;
use tokio::sync::Notify;
use tokio::time::Instant;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

pub use calls::Broken;
pub(crate) use calls::EncodedCall;
use calls::{Calls, alarm_of};

use crate::transport::feed_codec::{EncodedBatch, FeedCodec, WATCH};

/// Shortest time between two searches for calls past their deadlines, each of which reads all calls.
const EXPIRY_PAUSE: Duration = Duration::from_millis(4);
/// Largest number of calls that wait to be sent to one node.
const QUEUE_MAX: usize = 65_536;
/// A connection that took this long to fail has timed out.
const QUICK_FAILURE_MAX: Duration = Duration::from_secs(1);
const RECONNECT_PAUSE_MIN: Duration = Duration::from_millis(20);
const RECONNECT_PAUSE_MAX: Duration = Duration::from_millis(500);
/// A peer that vanished without closing is detected after both together.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(1);
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// Largest message read: seat maps and lists travel in parts far below it.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// The end of an attempt.
pub(crate) type Attempted = Result<Box<v1::Answer>, Broken>;

/// Outcome of the last attempt to connect. Unless it is `Up`, calls fail at once instead of waiting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Health {
    #[default]
    Up,
    Down,
    /// The node refuses this client, for this cause. Connecting goes on, since certificates are read again.
    Denied(String),
}

#[derive(Debug, Default)]
struct State {
    calls: Calls,
    /// Time of the next search for calls past their deadlines or reminders. It is not moved when a call is answered, so
    /// under load there are only a few searches a second. `None`: no call is open.
    alarm: Option<Instant>,
    /// Waker of the stream, while it waits for calls.
    sender: Option<Waker>,
    /// Number of the current stream; an older one takes no more calls.
    epoch: u64,
    health: Health,
    closed: bool,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    alarm_moved: Notify,
    closing: Notify,
}

impl Shared {
    /// Nothing that can panic runs under the lock, so a poisoned state is consistent.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a call, which the stream sends when the tasks that are ready have run.
    fn push(
        &self,
        attempt: EncodedCall,
        deadline: Instant,
        reminder: Option<Instant>,
    ) -> Result<Pending<'_>, Broken> {
        let mut state = self.lock();
        if state.health != Health::Up || state.closed || state.calls.queue_len() >= QUEUE_MAX {
            return Err(Broken::Unsent);
        }

        let id = state.calls.push(attempt, deadline, reminder);
        let due = alarm_of(deadline, reminder);
        let is_earliest = state.alarm.is_none_or(|alarm| due < alarm);
        if is_earliest {
            state.alarm = Some(due);
        }

        // The lock is released before any task is woken, since both tasks take it first.
        let sender = state.sender.take();
        drop(state);
        if is_earliest {
            self.alarm_moved.notify_one();
        }
        if let Some(sender) = sender {
            sender.wake();
        }
        Ok(Pending { shared: self, id, ended: false })
    }

    /// Fails all calls, and ends the current stream.
    fn fail(&self) {
        let callers = {
            let mut state = self.lock();
            state.epoch += 1;
            if state.health == Health::Up {
                state.health = Health::Down;
            }
            state.calls.break_off_all()
        };
        callers.into_iter().for_each(Waker::wake);
    }

    /// Fails all calls as unsent, since the node checks the caller's role before it reads any.
    fn deny(&self, cause: &str) {
        {
            let mut state = self.lock();
            state.epoch += 1;
            state.health = Health::Denied(cause.to_owned());
            state.calls.mark_unsent();
        }
        self.fail();
    }

    /// Ends calls at their deadlines, and wakes callers at their reminders. Never returns.
    async fn watch_deadlines(&self) {
        loop {
            let alarm = self.lock().alarm;
            let moved = self.alarm_moved.notified();
            match alarm {
                None => moved.await,
                Some(alarm) => {
                    if tokio::time::timeout_at(alarm, moved).await.is_err() {
                        self.expire(Instant::now());
                    }
                }
            }
        }
    }

    fn expire(&self, now: Instant) {
        let callers = {
            let mut state = self.lock();
            let mut callers = state.calls.break_off(|deadline| deadline <= now);
            callers.extend(state.calls.remind(now));
            state.alarm = state.calls.next_alarm().map(|alarm| alarm.max(now + EXPIRY_PAUSE));
            callers
        };
        callers.into_iter().for_each(Waker::wake);
    }
}

/// Closes the connection when it is dropped.
#[derive(Debug)]
struct Open(Arc<Shared>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.lock().closed = true;
        self.0.closing.notify_one();
        self.0.fail();
    }
}

/// The encoded answer to a call that was queued.
struct Pending<'a> {
    shared: &'a Shared,
    id: u64,
    ended: bool,
}

impl Pending<'_> {
    /// Waits for the end of the call. Returns `None` if its reminder comes first.
    async fn until_reminder(&mut self) -> Option<Result<Bytes, Broken>> {
        let (shared, id) = (self.shared, self.id);
        let outcome = poll_fn(|context| {
            let mut state = shared.lock();
            if let Poll::Ready(outcome) = state.calls.poll(id, context.waker()) {
                return Poll::Ready(Some(outcome));
            }
            if state.calls.has_reminder(id) { Poll::Pending } else { Poll::Ready(None) }
        })
        .await;

        self.ended = outcome.is_some();
        outcome
    }
}

impl Future for Pending<'_> {
    type Output = Result<Bytes, Broken>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = self.shared.lock().calls.poll(self.id, context.waker());
        self.ended = outcome.is_ready();
        outcome
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if !self.ended {
            self.shared.lock().calls.abandon(self.id);
        }
    }
}

/// Connection to one node. Ends its task when dropped.
#[derive(Debug)]
pub(crate) struct Connection {
    open: Open,
    channel: Channel,
}

impl Connection {
    /// Starts connecting in the background. `addr` is `host:port`.
    pub(crate) fn open(addr: &str, dialer: &Dialer) -> Result<Self, tonic::transport::Error> {
        let channel = dialer.channel(&endpoint(addr)?);
        let shared = Arc::new(Shared::default());
        tokio::spawn(run(endpoint(addr)?, dialer.clone(), Open(Arc::clone(&shared))));
        Ok(Self { open: Open(shared), channel })
    }

    pub(crate) fn health(&self) -> Health {
        self.open.0.lock().health.clone()
    }

    /// Opens a feed, which has a stream of its own.
    pub(crate) async fn watch(
        &self,
        request: v1::WatchRequest,
    ) -> Result<tonic::Streaming<EncodedBatch>, Status> {
        let grpc = tonic::client::Grpc::new(self.channel.clone());
        let mut grpc = grpc.max_decoding_message_size(MESSAGE_BYTES_MAX);
        grpc.ready().await.map_err(|error| Status::from_error(error.into()))?;

        let request = tonic::Request::new(request);
        let path = PathAndQuery::from_static(WATCH);
        Ok(grpc.server_streaming(request, path, FeedCodec).await?.into_inner())
    }

    /// Returns the node's cluster map, without a new handshake.
    pub(crate) async fn map(&self) -> Option<v1::ClusterMap> {
        let mut node = InventoryClient::new(self.channel.clone());
        node.get_map(v1::GetMapRequest {}).await.ok().map(tonic::Response::into_inner)
    }

    /// Sends one attempt of a call, and waits for its answer until `deadline`.
    pub(crate) async fn call(&self, attempt: EncodedCall, deadline: Instant) -> Attempted {
        decode(self.open.0.push(attempt, deadline, None)?.await?)
    }

    /// Like [`Self::call`], but starts `give_up` if there is no answer at `slow_at`. If that ends first, returns its
    /// output. The attempt must then count as sent.
    pub(crate) async fn call_unless<'a, T>(
        &self,
        attempt: EncodedCall,
        deadline: Instant,
        slow_at: Instant,
        give_up: impl FnOnce() -> BoxFuture<'a, T>,
    ) -> Result<Attempted, T> {
        let mut pending = match self.open.0.push(attempt, deadline, Some(slow_at)) {
            Ok(pending) => pending,
            Err(broken) => return Ok(Err(broken)),
        };

        let encoded = match pending.until_reminder().await {
            Some(encoded) => encoded,
            None => unless(pending, give_up()).await?,
        };
        Ok(encoded.and_then(decode))
    }
}

/// Waits for `answer`, or returns the output of `give_up` if that comes first.
pub(crate) async fn unless<A, T>(
    answer: impl Future<Output = A>,
    give_up: BoxFuture<'_, T>,
) -> Result<A, T> {
    tokio::select! {
        biased;
        answer = answer => Ok(answer),
        reason = give_up => Err(reason),
    }
}

fn decode(encoded: Bytes) -> Attempted {
    // Decoded in place: an answer is too large to move.
    let mut answer = Box::<v1::Answer>::default();
    answer.merge(encoded).map_err(|error| {
        tracing::debug!(%error, "a node's answer can't be decoded");
        Broken::Sent
    })?;
    Ok(answer)
}

pub(crate) fn endpoint(addr: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{addr}"))?
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .max_frame_size(batch::FRAME_BYTES_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES))
}

/// The connection's task. Only it ends calls, so the connection is closed if the task is dropped.
async fn run(endpoint: Endpoint, dialer: Dialer, open: Open) {
    tokio::select! {
        biased;
        () = open.0.closing.notified() => {}
        () = open.0.watch_deadlines() => {}
        () = keep_stream(&endpoint, &dialer, &open.0) => {}
    }
}

/// Opens one stream after the other. Never returns.
async fn keep_stream(endpoint: &Endpoint, dialer: &Dialer, shared: &Arc<Shared>) {
    let mut pause = RECONNECT_PAUSE_MIN;
    loop {
        let began = Instant::now();
        match open_stream(endpoint, dialer, shared).await {
            Ok((_connection, batches)) => {
                shared.lock().health = Health::Up;
                if let Err(status) = read_answers(batches, shared).await {
                    tracing::debug!(uri = %endpoint.uri(), %status, "stream to node broke");
                }
                shared.fail();
            }
            Err(status) if status.code() == Code::PermissionDenied => shared.deny(status.message()),
            Err(status) => {
                tracing::debug!(uri = %endpoint.uri(), %status, "node can't be reached");
                shared.fail();

                // A probe tells a wrong certificate from an outage, so that calls need not retry in vain.
                let addr = endpoint.uri().authority().map_or("", |authority| authority.as_str());
                // A node that timed out would not answer the probe either.
                let mistake = match began.elapsed() < QUICK_FAILURE_MAX {
                    true => Box::pin(rowlock_tls::diagnose(addr, dialer.tls())).await,
                    false => None,
                };
                let mistake = mistake.or_else(|| dialer.denial(addr));
                shared.lock().health = mistake.map_or(Health::Down, Health::Denied);
            }
        }

        // After a stream that lasted a while, the pauses start from the shortest again.
        pause = if began.elapsed() > RECONNECT_PAUSE_MAX { RECONNECT_PAUSE_MIN } else { pause * 2 };
        pause = pause.min(RECONNECT_PAUSE_MAX);
        tokio::time::sleep(pause).await;
    }
}

/// The id of a [`v1::Answer`]. Its caller decodes the rest.
#[derive(prost::Message)]
struct AnswerId {
    #[prost(uint64, tag = "1")]
    id: u64,
}

type Answers = tonic::Streaming<batch::Incoming>;

/// Connects, and returns once the node has accepted the stream. The channel must outlive the stream.
async fn open_stream(
    endpoint: &Endpoint,
    dialer: &Dialer,
    shared: &Arc<Shared>,
) -> Result<(Channel, Answers), Status> {
    let channel = dialer.connect(endpoint).await;
    let channel = channel.map_err(|error| Status::from_error(error.into()))?;

    let epoch = {
        let mut state = shared.lock();
        // After a denial, calls fail until the node accepts a stream: sending them would only put them in doubt.
        if state.health == Health::Down {
            state.health = Health::Up;
        }
        state.epoch
    };

    let calls = tonic::Request::new(Outgoing { shared: Arc::clone(shared), epoch });
    let mut grpc =
        tonic::client::Grpc::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
    grpc.ready().await.map_err(|error| Status::from_error(error.into()))?;

    let path = PathAndQuery::from_static(batch::EXCHANGE);
    Ok((channel, grpc.streaming(calls, path, batch::Codec).await?.into_inner()))
}

/// Reads one stream to its end.
async fn read_answers(mut batches: Answers, shared: &Shared) -> Result<(), Status> {
    let mut ids = Vec::new();
    let mut callers = Vec::new();

    while let Some(batch::Incoming { messages }) = batches.message().await? {
        for answer in &messages {
            let answer = AnswerId::decode(&answer[..]);
            ids.push(answer.map_err(|error| Status::internal(error.to_string()))?.id);
        }

        // One lock serves the whole batch. Decoding and waking happen outside it.
        {
            let mut state = shared.lock();
            let answers = ids.drain(..).zip(messages);
            callers.extend(answers.filter_map(|(id, answer)| state.calls.answer(id, answer)));
        }
        callers.drain(..).for_each(Waker::wake);
    }
    Ok(())
}

/// The sending half of a stream: polled by the transport whenever it can send.
#[derive(Debug)]
struct Outgoing {
    shared: Arc<Shared>,
    epoch: u64,
}

impl Stream for Outgoing {
    type Item = batch::Outgoing;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut state = self.shared.lock();
        if state.epoch != self.epoch {
            return Poll::Ready(None);
        }

        let Some(batch) = state.calls.next_batch() else {
            state.sender = Some(context.waker().clone());
            return Poll::Pending;
        };
        Poll::Ready(Some(batch))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn attempt() -> EncodedCall {
        EncodedCall { slot: 0, timeout_ms: 1, trace: None, body: Bytes::new() }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_end_at_their_own_deadlines_in_any_order() {
        let (shared, began) = (Arc::new(Shared::default()), Instant::now());
        let watcher = Arc::clone(&shared);
        tokio::spawn(async move { watcher.watch_deadlines().await });
        let call = async |after_ms, timeout_ms| {
            tokio::time::sleep(Duration::from_millis(after_ms)).await;
            let deadline = Instant::now() + Duration::from_millis(timeout_ms);
            assert_eq!(shared.push(attempt(), deadline, None).unwrap().await, Err(Broken::Unsent));
            began.elapsed().as_millis()
        };
        let ended = tokio::join!(call(0, 2000), call(10, 500), call(20, 2000), call(3000, 5));
        assert_eq!(ended, (2000, 510, 2020, 3005));
    }

    #[tokio::test(start_paused = true)]
    async fn reminder_wakes_the_caller_and_the_call_goes_on_until_its_deadline() {
        let (shared, began) = (Arc::new(Shared::default()), Instant::now());
        let watcher = Arc::clone(&shared);
        tokio::spawn(async move { watcher.watch_deadlines().await });
        let after = |ms| began + Duration::from_millis(ms);

        let mut short = shared.push(attempt(), after(100), Some(after(500))).unwrap();
        let mut slow = shared.push(attempt(), after(2000), Some(after(500))).unwrap();
        assert_eq!(short.until_reminder().await, Some(Err(Broken::Unsent)));
        assert_eq!(slow.until_reminder().await, None);
        assert_eq!(began.elapsed().as_millis(), 500);
        assert_eq!(slow.await, Err(Broken::Unsent));
        assert_eq!(began.elapsed().as_millis(), 2000);
    }

    #[test]
    fn calls_end_when_the_runtime_of_the_connection_is_shut_down() {
        // The runtime never runs, so nothing is connected.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let connection = {
            let _entered = runtime.enter();
            Connection::open("127.0.0.1:1", &Dialer::default()).unwrap()
        };
        let deadline = Instant::now() + Duration::from_secs(60);
        let mut queued = Box::pin(connection.call(attempt(), deadline));
        assert_eq!((&mut queued).now_or_never(), None);
        drop(runtime);
        assert_eq!(queued.now_or_never(), Some(Err(Broken::Unsent)));
        assert_eq!(connection.call(attempt(), deadline).now_or_never(), Some(Err(Broken::Unsent)));
    }
}
