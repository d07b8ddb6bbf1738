//! The seat inventory: one deterministic state machine per shard.
//!
//! Owns: seats and their owners. The entry point is `apply(stamp, index, command) -> answer`, which also produces
//! changes and dirty records.
//! Must not: do I/O, wait, read a clock, use randomness, floats or unordered maps, log, or fail. A refusal is an
//! ordinary answer.
//!
//! # One log, one order
//!
//! An event lives in one shard, and Raft gives all replicas of that shard the same commands in the same order. Each
//! replica applies them one at a time to its own `State`. Seats therefore need no locks: when two buyers want one seat,
//! the log decides who came first, and the second command finds the seat taken.
//!
//! This works only if every replica computes the same result, also when it replays the log after a restart. That is the
//! reason for the restrictions above. Anything from outside, such as the time or the result of a charge, must arrive
//! through the log.
//!
//! A command has three results:
//!
//! - The *answer* is a reply or a refusal. Followers have no caller, and usually skip building it.
//! - *Changes* describe the effect to readers of the feed. Each has the next *revision* of the shard.
//! - *Dirty records* are the parts of the state that must be written again. `raft-store` collects and writes them.
//!
//! There is no rollback. A rule first checks everything that could refuse its command, and only then grants it. The
//! code that changes owners asserts again that the seats are free, so a wrong rule halts the shard instead of selling a
//! seat twice. P1 to P11 name the promises in `docs/concepts/guarantees.md`.
//!
//! # Example: two buyers, one seat
//!
//! Ann and Bob both want seat 8, at an event whose holds last ten minutes.
//!
//! ```text
//!    stamp  command                       answer          effect
//! 1  12:00  Ann: HoldSeats 7, 8 (key a)   booking 1       booking 1 is Held until 12:10, and owns 7 and 8
//! 2  12:00  Bob: HoldSeats 8, 9 (key b)   SeatTaken: 8    seat 9 stays free
//! 3  12:01  Ann: HoldSeats 7, 8 (key a)   booking 1       none
//! 4  12:09  Ann: BeginPayment             attempt 1       booking 1 is Paying
//! 5  12:09  Ann: AttachIntent, attempt 1  done            the server may now charge Ann's card
//! 6  12:11  Bob: HoldSeats 8, 9 (key c)   SeatTaken: 8    seat 9 stays free
//! 7  12:11  Ann: ConfirmPayment           booking 1       booking 1 is Confirmed; 7 and 8 are sold
//! ```
//!
//! In step 2 Bob gets neither seat, because a hold is all or nothing. Step 3 is a retry after a lost reply. In step 6
//! Ann's ten minutes are over, but a booking in payment keeps its seats. Had she not begun to pay, Bob's command would
//! have ended her hold and taken seat 8. The next three sections explain these steps.
//!
//! # Retries
//!
//! A client that times out can't know whether its command was applied, so it sends the command again under the same
//! idempotency key. A booking stores the key and a fingerprint of the request that created it. A retry gets the first
//! answer, and a different request under that key is refused (P4). Most refusals of holds are remembered for up to ten
//! minutes, which is why Bob uses a new key for a new try. Keys are replicated, so a new leader knows them.
//!
//! # Time and expiry
//!
//! The leader puts a *stamp* on each log entry, and the shard's *clock* is the greatest stamp applied so far. A hold is
//! due when that clock reaches its promised end plus twice the permitted error of a node's clock. With this margin, a
//! new leader whose clock is ahead can't end a hold early (P5).
//!
//! The core has no timers. The leader proposes `ExpireDue` to *retire* due holds: to mark them as expired and free
//! their places. A command that needs those places does not wait for the sweep, and retires the holds itself. The work
//! for each log entry is bounded, so that a mass expiry can't stall the shard.
//!
//! # Payments
//!
//! A charge happens at a provider, so it can't be atomic with a log entry. The *payment fence* orders the two instead
//! (P6). `BeginPayment` stops the expiry and numbers the attempt. `AttachIntent` records the provider's ID for the
//! charge before any money moves, so if the server crashes, another one can ask the provider for the outcome.
//! `ConfirmPayment` or `FailPayment` ends the attempt. A slow server that names an older attempt is refused.
//!
//! Refunds follow the same order: one command records the money as owed, and another settles it once it is paid.
//!
//! # Memory and disk
//!
//! A shard may have more events and users than fit in memory, but the core can't read the disk. It tells its caller
//! what to load instead: `State::missing_for` names the rows that a command needs, and `State::apply_unless_cold` names
//! an evicted event without applying anything. Replicas evict independently, so no answer may depend on what is cached.
//!
//! # Old logs
//!
//! A log that an earlier release wrote must replay to the same state, so a rule that changes keeps its older form. The
//! shard's *cluster version*, which only a log entry raises, decides between the two. `replay.rs` names each such rule,
//! and other code asks for it by that name: `self.outbox.rules().desk_has_own_end()`.
//!
//! # Reading order
//!
//! 1. `seats/mod.rs` and `seats/ownership.rs`: the states of a booking, and the only code that changes an owner.
//! 2. `state/mod.rs` and `state/dispatch.rs`: the path from `State::apply` to a command's rule.
//! 3. `sales/hold.rs`: a complete rule. `sales/cart.rs` and `sales/best_available.rs` build on it.
//! 4. `clock.rs` and `events/expiry.rs`: the end of a hold.
//! 5. `payments/fence.rs` and `payments/refunds.rs`: charges and refunds.
//! 6. `events/requests.rs` and `state/requests.rs`: retries of organisers' commands, and of multi-step requests.
//! 7. `record_key/table.rs` and `state/stored/mod.rs`: the conversion to records and back.
//!
//! # Layers
//!
//! A module imports from, and calls, only the modules below it:
//!
//! ```text
//! state              `State`: dispatch, sweeps over events, queries, records, eviction, invariants, injected bugs
//! division           the records of a cluster, divided among more shards
//! codec              the stored bytes
//! payments           the payment fence (P6), refunds, exchanges, chargebacks
//! tickets            transfer and admission (P7)
//! sales              holds, carts, commands of terms, the waiting room (P8) and the waitlist
//! events             `Event` with all its data, and `Context`, through which rules change it; expiry (P5)
//! seats              who owns which seat, and the states of a booking (P1, P2)
//! directory, feed, cluster       users and organisations; consumers; the cluster's record. They know no event
//! outbox, request, restores, clock, cached, small_map, dirty, table, record_key, fault_injection
//! replay             the rules that differ between cluster versions
//! ```
//!
//! `state` looks up a command's event once, and passes it to the rule in a `Context`. Why a seat can't be sold twice
//! (P1), and why a group is granted whole (P2), is shown in [`seats`].
//!
//! # Invariants
//!
//! [`State::audit`] checks these in full:
//! - The clock never goes back; it is the greatest stamp seen.
//! - Revisions are dense: every change has the next one.
//! - An event's `deadlines` are exactly those of its `Held` bookings. A hold whose deadline is not after the clock is
//!   *due*: it counts as ended for every reader, and for every command that touches its seats.
//! - What is derived (counts, indexes, deadlines) follows from the records alone.
//! - An event that is cold (`state/eviction.rs`) is read back before a command or a reader wants it. So are
//!   the [`rows`] of users.

#![deny(clippy::float_arithmetic, clippy::indexing_slicing, clippy::wildcard_enum_match_arm)]

mod cached;
mod clock;
mod cluster;
pub mod codec;
pub mod directory;
mod dirty;
pub mod division;
pub mod events;
pub mod fault_injection;
pub mod feed;
mod outbox;
pub mod payments;
pub mod record_key;
mod replay;
mod request;
mod restores;
pub mod sales;
pub mod seats;
mod small_map;
mod state;
mod table;
pub mod testing;
pub mod tickets;

pub use self::clock::Config;
pub use self::cluster::ClusterRecord;
pub use self::events::expiry::RETIRED_PER_ENTRY_MAX;
pub use self::events::lifecycle::Lifecycle;
pub use self::events::retention::{ARCHIVE_AFTER_MS, KEPT_MS, Retention};
pub use self::events::revenue::Revenue;
pub use self::payments::cancellation::RefundLine;
pub use self::record_key::RecordKey;
pub use self::request::PAGE_MAX;
pub use self::restores::LosslessRestores;
pub use self::seats::blocked::Blocked;
pub use self::seats::booking::{Booking, Extras, Payment, Place, Places};
pub use self::small_map::SmallMap;
pub use self::state::eviction::ColdEventReader;
pub use self::state::invariants::AUDIT_EVERY;
pub use self::state::query::seasons::SeasonHolds;
pub use self::state::query::seat_state;
pub use self::state::query::unfinished_money::MoneyFilter;
pub use self::state::requests::JOURNAL_REQUESTS_MAX;
pub use self::state::stored::captured::Captured;
pub use self::state::{State, rows};
pub use rowlock_types::terms::Price;
