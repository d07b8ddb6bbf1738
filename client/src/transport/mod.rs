//! Carries calls and feeds to nodes, on the client's own streams or on a [`Transport`] that the caller provides.
//!
//! Owns: connections, the cached shard map, routing and retries, and the decoding of answers. Must not: know what a
//! command does.
//!
//! The rest of this page explains the internals. The crate's front page has all that a caller needs.
//!
//! A *call* is one command or query, and an *attempt* is one try to send it to one node. Leaders change, replicas move
//! and connections break, so a call may need several attempts. This module hides that, except for one fact which the
//! caller must know: whether a command that got no answer may still have taken effect.
//!
//! # Routing
//!
//! Every id carries one of 4,096 *slots*. The cluster's map assigns each slot to a shard, and lists the nodes that have
//! the shard's replicas. The client caches the map, with a guess at each shard's leader. All calls share that guess, so
//! one call's redirect spares the following calls theirs.
//!
//! The cache is only a hint. A node that can't serve a call says so, and an outdated map therefore costs time, but
//! never gives a wrong answer. A call fetches the map again if a node no longer has the shard, or names a leader that
//! the map doesn't list for it. Nodes that were shut down can't redirect anyone, so the map is also fetched, in the
//! background, when most replicas of a shard are unreachable.
//!
//! A node that can't be reached at its recorded address is reached through another node, by `rowlock_tls::Dialer`. That
//! happens below gRPC, when a connection is opened, so nothing in this module depends on it. Once the direct way works
//! again, the relayed connection breaks, and its calls are repeated as after any broken stream.
//!
//! # Batching
//!
//! All callers share one gRPC stream to each node. A caller puts its attempt into the connection's queue. Whenever the
//! stream can send, it takes the queued attempts, up to 1,024, as one message. No timer waits for a batch to fill: a
//! lone call leaves at once, and batches grow with the load. Answers come in any order, and find their callers by id.
//!
//! A call is encoded once for all its attempts, and each answer is decoded by its own caller. Generated messages have
//! the size of their largest variant, so decoded batches would be expensive to copy. One task for each node reads the
//! answers, reconnects, and watches all deadlines with a single timer.
//!
//! # Retries
//!
//! A reply or a refusal ends the call. Any other outcome goes to `Route`, which chooses the next step. It has no I/O
//! and reads no clock, so its rules are tested without a cluster.
//!
//! | outcome of the attempt | next step | may have taken effect |
//! |---|---|---|
//! | another node leads | that node, unless it has just failed | no |
//! | no leader is known, or the node is unavailable | the next replica | no |
//! | the node has no replica of the shard | fetch the map | no |
//! | overloaded | the same node, after a pause | no |
//! | the shard has been down for seconds | the next replica; give up the third time, unless in doubt | no |
//! | low disk space, or a sealed cluster | give up | no |
//! | timeout or broken stream, while still queued | the next replica | no |
//! | timeout or broken stream, after sending | the next replica | **yes** |
//! | the node proposed it, and doesn't know the result | the next replica | **yes** |
//! | no answer yet, and another node has become the leader | that node | **yes** |
//!
//! An attempt has 2 seconds, so that one silent node can't use up the default 10 seconds of a call. Pauses double from
//! 5 to 400 ms, with jitter, unless a node asks for a longer one. While a call seeks a leader, its first half second
//! of pauses are at most 25 ms each, because a failover may be over within 100 ms.
//!
//! A leader that has lost power is replaced before those 2 seconds are over. So once an attempt has waited for 500 ms,
//! the client asks a follower for the leader, five times a second for all such calls together. The attempt is given up
//! only if another node proves that it leads.
//!
//! # Unknown outcomes
//!
//! The last three rows put a command *in doubt*. Sending it again is safe, because every attempt has the same request
//! key. Only a reply, or a refusal other than `overloaded`, settles it: a later attempt that fails says nothing about
//! the first, which may still wait in a leader's log. A call without an answer returns `Error::Unknown` if it is in
//! doubt, and `Error::Unavailable` otherwise. A query changes nothing, and is never in doubt.
//!
//! This relies on the connection: an attempt counts as sent from the moment at which it is put into a message, and one
//! that expires in the queue is never sent afterwards.
//!
//! `Route` remembers a doubt for one call. `retry::Retry` carries it across the calls of one command. `requests` covers
//! a request of several commands, which may be repeated at another server.
//!
//! # Example: a hold during a failover
//!
//! The shard has replicas on nodes 1, 2 and 3, and node 1 leads. A caller holds seat 7 under the key K.
//!
//! ```text
//! attempt  node  event                                      outcome              next step
//! 1        1     commits the hold, crashes before replying  Lost { sent: true }  in doubt; next replica, at once
//! 2        2     knows no leader yet                        NotLeader            next replica, after a pause
//! 3        3     has heard that node 2 won the election     NotLeader, names 2   node 2, after a pause
//! 4        2     finds K in the replicated state            the booking          done
//! ```
//!
//! Had the hold been lost with node 1, attempt 4 would have made it. Either way there is one booking. If the deadline
//! had passed before attempt 4, the call would have returned `Error::Unknown`, although attempts 2 and 3 did nothing.
//!
//! # Reads from followers
//!
//! A query that accepts an older answer goes to a follower first. The slot and the client's position in its fleet
//! choose the follower, so the readers of one event are spread over all of them. If it can't answer within 500 ms, the
//! leader is asked, and the follower is avoided for 5 seconds. Followers lag by different amounts, so
//! `Client::from_replicas` remembers the highest revision read in each slot, and asks for the current state if an
//! answer is behind it.
//!
//! # Reading order
//!
//! 1. `calls.rs` turns a typed method into a call, and `wire.rs` reads the answer.
//! 2. `client.rs` has the loop of attempts, `Client::repeat`.
//! 3. `route.rs` chooses each next step, and `shard_map.rs` the node. `probe.rs` finds a silent leader's successor.
//! 4. `connection/calls.rs` has the states of an attempt, and `connection.rs` the stream around them. `link.rs` lets a
//!    simulation replace that stream.
//! 5. `retry.rs` and `requests.rs` build on single calls.
//! 6. `shared_feed.rs`, `feed_codec.rs` and `feed_message.rs` carry the change feed, on streams of its own.
//!    `feed_balance.rs` chooses their replicas.

pub(crate) mod calls;
pub(crate) mod client;
pub(crate) mod connection;
mod feed_balance;
pub(crate) mod feed_codec;
pub(crate) mod feed_message;
pub(crate) mod freshness;
mod link;
mod probe;
pub mod requests;
pub mod retry;
pub(crate) mod route;
pub(crate) mod shard_map;
pub(crate) mod shared_feed;
pub(crate) mod wire;

/// The messages that a [`Transport`] carries.
#[doc(no_inline)]
pub use rowlock_proto::v1;

pub use self::link::{Broken, Carried, Feed, Status, Transport};
