//! The append stream to one follower: requests go in, results come out.
//!
//! Polling the results also sends the requests, so no separate task is needed. Raft offers requests for the whole log
//! at once, so the bytes in flight are limited here.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::Stream;
use openraft::errors::{RPCError, Unreachable};
use openraft::raft::AppendEntriesRequest;
use rowlock_proto::v1;
use rowlock_proto::v1::frame::Kind;
use rowlock_raft_store::types::{LogId, TypeConfig};
use tokio::sync::mpsc;

use super::peer::{self, Exchange, Peer, Waiting};
use super::transport::{Appended, Requests, Route};
use super::wire;

/// With at least this many bytes in flight, no further request is sent until one is answered.
pub const IN_FLIGHT_BYTES_MAX: usize = 8 << 20;
/// The stream fails if the follower lags by more entries. The leader can't purge entries that a stream still needs, so
/// a slow follower would fill the leader's disk. After the failure the log is purged, and the follower gets a snapshot.
pub const MISSING_ENTRIES_MAX: u64 = 100_000;

/// Returns the number of committed entries that the follower does not have before this request.
pub fn missing(request: &AppendEntriesRequest<TypeConfig>) -> u64 {
    let next = |id: &Option<LogId>| id.as_ref().map_or(0, |id| id.index + 1);
    next(&request.leader_commit).saturating_sub(next(&request.prev_log_id))
}

/// Requests that were sent and not answered yet. Each has one answer, and they come in order.
#[derive(Debug, Default)]
pub struct InFlight {
    sizes: VecDeque<usize>,
    bytes: usize,
}

impl InFlight {
    pub const fn is_full(&self) -> bool {
        self.bytes >= IN_FLIGHT_BYTES_MAX
    }

    pub fn sent(&mut self, bytes: usize) {
        self.sizes.push_back(bytes);
        self.bytes += bytes;
    }

    pub fn answered(&mut self) {
        self.bytes -= self.sizes.pop_front().unwrap_or_default();
    }
}

/// The results of one append stream.
pub(super) struct Appends {
    peer: Arc<Peer>,
    route: Route,
    exchange: Exchange,
    /// `None`: all requests are sent, and END after them.
    requests: Option<Requests>,
    in_flight: InFlight,
    answers: mpsc::UnboundedReceiver<v1::Frame>,
    ended: bool,
}

impl Appends {
    pub(super) fn open(
        peer: Arc<Peer>,
        route: Route,
        requests: Requests,
    ) -> Result<Self, peer::Error> {
        let (sender, answers) = mpsc::unbounded_channel();
        let exchange = peer.open(Waiting::Many(sender))?;
        let in_flight = InFlight::default();
        Ok(Self {
            peer,
            route,
            exchange,
            requests: Some(requests),
            in_flight,
            answers,
            ended: false,
        })
    }

    fn send(&self, kind: Kind, body: bytes::Bytes) -> Result<(), peer::Error> {
        let frame = self.route.frame(kind, self.exchange.number, body);
        self.exchange.out.try_send(frame).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => peer::Error::Full,
            mpsc::error::TrySendError::Closed(_) => peer::Error::Closed,
        })
    }

    fn fail(&mut self, why: &dyn ToString) -> Poll<Option<Appended>> {
        self.ended = true;
        Poll::Ready(Some(Err(RPCError::Unreachable(Unreachable::from_string(why.to_string())))))
    }
}

impl Stream for Appends {
    type Item = Appended;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Appended>> {
        if self.ended {
            return Poll::Ready(None);
        }

        while !self.in_flight.is_full()
            && let Some(requests) = self.requests.as_mut()
        {
            let sent = match Pin::new(requests).poll_next(cx) {
                Poll::Ready(Some(request)) if missing(&request) > MISSING_ENTRIES_MAX => {
                    return self
                        .fail(&"the follower is too far behind, and will receive a snapshot");
                }
                Poll::Ready(Some(request)) => {
                    let body = wire::encode_append(&request);
                    self.in_flight.sent(body.len());
                    self.send(Kind::Append, body)
                }
                Poll::Ready(None) => {
                    self.requests = None;
                    self.send(Kind::End, bytes::Bytes::new())
                }
                Poll::Pending => break,
            };
            if let Err(error) = sent {
                return self.fail(&error);
            }
        }

        // The follower knows a stream only by its requests, so it never ends one that had none. Raft waits for the end
        // before it opens the next.
        if self.requests.is_none() && self.in_flight.sizes.is_empty() {
            self.ended = true;
            return Poll::Ready(None);
        }

        let Some(frame) = std::task::ready!(self.answers.poll_recv(cx)) else {
            return self.fail(&peer::Error::Closed);
        };
        match frame.kind() {
            Kind::Append => {
                self.in_flight.answered();
                match wire::decode_appended(frame.body) {
                    Ok(result) => Poll::Ready(Some(Ok(result))),
                    Err(error) => self.fail(&error),
                }
            }
            Kind::End => {
                self.ended = true;
                Poll::Ready(None)
            }
            Kind::Reject => self.fail(&peer::Error::Rejected),
            Kind::Unspecified
            | Kind::Vote
            | Kind::PreVote
            | Kind::TransferLeader
            | Kind::ReadIndex => self.fail(&"unexpected frame kind in an append stream"),
        }
    }
}

impl Drop for Appends {
    /// Sends END if it was not sent yet: until then, the other side keeps the exchange.
    fn drop(&mut self) {
        self.peer.forget(&self.exchange);
        if self.requests.is_some() && self.send(Kind::End, bytes::Bytes::new()).is_err() {
            self.peer.abort_connection(&self.exchange);
        }
    }
}
