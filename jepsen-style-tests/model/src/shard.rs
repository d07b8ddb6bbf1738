//! The inventory as a part of models: the product's own `State::apply`, called once for each command in each state.
//!
//! A state is named by the hash of its records and its clock. Two paths to the same bookings lead to one state, so the
//! number of changes is left out; so is the log's index, which is the same for all commands here and only says where
//! an answer was first given.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use rowlock_core::codec::encode_batch;
use rowlock_core::{Config, RecordKey, State};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_workload::stage;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{BookingId, EventId, OperationId, RequestKey, SeatMapHash, UserId};
use rowlock_types::operations::Operation;
use rowlock_types::{Answer, BookingView, Command, CommandKind, EventSpec, Reply, SYSTEM};
use sha2::{Digest as _, Sha256};

const EVENT: EventId = EventId(1);
const INDEX: u64 = 1;
pub(super) const PRICE: u64 = 2_500;
/// Duration of the hold that is paid for.
const HOLD_MS: u64 = 600_000;
pub(super) const BUYER: UserId = UserId(1);
const RIVAL: UserId = UserId(2);

/// Names a state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct At(u64);

/// Visible facts of a state.
#[derive(Debug)]
pub(super) struct Look {
    /// The booking that is paid for.
    pub(super) booking: BookingView,
    /// Its hold has expired, and nobody has cleared it.
    pub(super) due: bool,
    /// Invariants of the inventory that don't hold.
    pub(super) wrong: Vec<String>,
}

#[derive(Debug)]
struct Known {
    state: State,
    look: Arc<Look>,
}

#[derive(Debug, Default)]
struct Table {
    known: HashMap<At, Known>,
    /// Result of each command, by the state that it was applied to.
    applied: HashMap<(At, Vec<u8>), (At, Arc<Answer>)>,
}

/// One seat on sale, and who has it on hold.
#[derive(Debug)]
pub(super) struct Shard {
    pub(super) start: At,
    booking: BookingId,
    table: Mutex<Table>,
}

impl Shard {
    /// Returns a shard in which the buyer holds the seat since `now_ms`.
    pub(super) fn with_a_hold(now_ms: u64) -> Self {
        Self::new(
            now_ms,
            (EVENT, PRICE),
            BUYER,
            CommandKind::HoldSeats { event: EVENT, seats: vec![0] },
        )
    }

    /// Returns a shard whose event has one seat at `price`, which `holder` has taken with the command `hold`.
    pub(super) fn new(
        now_ms: u64,
        seat: (EventId, u64),
        holder: UserId,
        hold: CommandKind,
    ) -> Self {
        Self::after(Vec::new(), now_ms, seat, holder, hold)
    }

    /// Like [`Self::new`], with commands that the hold needs first.
    pub(super) fn after(
        preparations: Vec<CommandKind>,
        now_ms: u64,
        (event, price): (EventId, u64),
        holder: UserId,
        hold: CommandKind,
    ) -> Self {
        let mut state = State::new(Config::default());
        let data = stage::plain_map(1).encode().expect("a map of one seat");
        let map = SeatMapHash(Sha256::digest(&data).into());
        let mut apply = |principal, key, kind| {
            let command = Command { principal, by: None, key: RequestKey(key), kind };
            state.apply(now_ms, INDEX, &command).answer.expect("the shard is made ready")
        };

        // These commands have no key, so that no command of a model is taken for a repeat of one.
        let opening = [
            CommandKind::RaiseVersion { version: ClusterVersion::NEWEST.number() },
            CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data },
            CommandKind::CreateEvent { event, spec: Box::new(spec(map, price)) },
            CommandKind::PublishEvent { event },
        ];
        for kind in opening.into_iter().chain(preparations) {
            apply(SYSTEM, 0, kind);
        }

        let held = apply(holder, 1, hold);
        let Reply::Booking(held) = held else { panic!("a hold is answered by its booking") };
        let mut table = Table::default();
        let start = table.learn(state, held.booking);
        Self { start, booking: held.booking, table: Mutex::new(table) }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        lock(&self.table)
    }

    pub(super) const fn booking(&self) -> BookingId {
        self.booking
    }

    pub(super) fn look(&self, at: At) -> Arc<Look> {
        Arc::clone(&self.table().known[&at].look)
    }

    pub(super) fn operation(&self, at: At, id: OperationId) -> Option<Operation> {
        self.table().known[&at].state.operation(id).operations.pop()
    }

    /// Applies a command of the buyer, or one on the buyer's behalf.
    pub(super) fn buyer(
        &self,
        at: &mut At,
        now_ms: u64,
        key: u8,
        kind: CommandKind,
    ) -> Arc<Answer> {
        self.apply(at, now_ms, BUYER, key, kind)
    }

    /// Another user tries to hold the seat.
    pub(super) fn rival(&self, at: &mut At, now_ms: u64) -> Arc<Answer> {
        self.apply(at, now_ms, RIVAL, 1, CommandKind::HoldSeats { event: EVENT, seats: vec![0] })
    }

    /// Applies a command that a leader proposes by itself.
    pub(super) fn system(&self, at: &mut At, now_ms: u64, kind: CommandKind) -> Arc<Answer> {
        self.apply(at, now_ms, SYSTEM, 1, kind)
    }

    pub(super) fn apply(
        &self,
        at: &mut At,
        now_ms: u64,
        principal: UserId,
        key: u8,
        kind: CommandKind,
    ) -> Arc<Answer> {
        let command = Command { principal, by: None, key: RequestKey(key.into()), kind };
        let asked = (*at, encode_batch(now_ms, std::iter::once(&command)).to_vec());
        let mut table = self.table();
        if let Some((next, answer)) = table.applied.get(&asked) {
            *at = *next;
            return Arc::clone(answer);
        }
        let mut state = table.known[&*at].state.clone();
        let answer = Arc::new(state.apply(now_ms, INDEX, &command).answer);
        *at = table.learn(state, self.booking);
        table.applied.insert(asked, (*at, Arc::clone(&answer)));
        answer
    }
}

impl Table {
    fn learn(&mut self, mut state: State, booking: BookingId) -> At {
        let wrong = state.audit();
        drop((state.take_changes(), state.take_dirty()));
        let mut hash = Sha256::new();
        hash.update(state.clock_ms().to_le_bytes());
        for key in state.record_keys().into_iter().filter(|key| *key != RecordKey::Shard) {
            let bytes = state.encode_record(key).unwrap_or_default();
            hash.update(key.to_bytes());
            hash.update((bytes.len() as u64).to_le_bytes());
            hash.update(&bytes);
        }
        let [a, b, c, d, e, f, g, h, ..]: [u8; 32] = hash.finalize().into();
        let at = At(u64::from_le_bytes([a, b, c, d, e, f, g, h]));
        self.known.entry(at).or_insert_with(|| {
            let booking = state.booking(booking).expect("a booking that was made stays");
            let due = state.stats().holds_due > 0;
            Known { look: Arc::new(Look { booking, due, wrong }), state }
        });
        at
    }
}

fn spec(map: SeatMapHash, price: u64) -> EventSpec {
    // The date is long after all that happens here.
    EventSpec { date_ms: 1_000 * HOLD_MS, prices: vec![price], ..stage::core_spec(map, HOLD_MS) }
}
