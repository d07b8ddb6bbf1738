//! Speed and size of the bare inventory core, as one line of JSON: a map of 20,000 seats, two seats
//! a hold, one thread, no log and no disk.
//!
//! Bytes are the file sizes of a compacted RocksDB with a node's options: seats by their column, bookings by their
//! blocks, each kind in a database of its own. Requests and users are random numbers, as real ones are, so they don't
//! compress.
//!
//! Memory is the growth of the process, as the kernel counts it, when events are added: first events with a full
//! column of seats and almost no bookings, then sold-out ones.
#![allow(
    clippy::disallowed_methods,
    reason = "a benchmark reads a clock, which the store must not"
)]

mod memory;

use std::process::Stdio;
use std::time::{Duration, Instant};

use rowlock_core::{Config, RecordKey, State};
use rowlock_proto::ids::{EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::shard::{ShardId, hash64, mix64};
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::engine::rocks::RocksEngine;
use rowlock_raft_store::engine::{Batch, Engine as _};
use rowlock_raft_store::keys::{self, Generation, Space};
use rowlock_types::waiting_room::{Admission, Phase, QueueRules};
use rowlock_types::{Cart, Command, CommandKind, EventSpec, QueueCommand, Reply, SYSTEM, Wanted};
use sha2::{Digest as _, Sha256};

use self::memory::resident;

/// The allocator that nodes use.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const ROWS: u32 = 200;
const SEATS_PER_ROW: u32 = 100;
const SEATS: u32 = ROWS * SEATS_PER_ROW;
/// Events that are sold out, each once.
const EVENTS: u32 = 20;
/// Events that are sold out by requests for the best two seats.
const BEST_EVENTS: u32 = 10;
/// Events with the same map of which nothing is sold.
const UNTOUCHED: u32 = 1_000;
/// Events for measuring the memory of seats, and sold-out events for measuring that of bookings.
const COLUMNS: u32 = 1_000;
const SOLD_OUT: u32 = 20;
/// Seats whose owners fit into one page of memory.
const SEATS_PER_PAGE: usize = 1_000;
/// Argument that asks for the memory report only.
const MEMORY_ALONE: &str = "memory";
/// Size of records at which they are written as one batch.
const BATCH_BYTES: usize = 1 << 20;
/// Commands of one log entry, as a busy leader forms them.
const BATCH: usize = 64;
const STAMP_MS: u64 = 1_800_000_000_000;

fn hall() -> SeatMap {
    let seat = |row: u32, number: u32| Seat {
        label: number.to_string(),
        x_mm: i32::try_from(number * 550).expect("a hall is not that wide"),
        y_mm: i32::try_from(row * 900).expect("a hall is not that deep"),
        category: u8::from(row >= ROWS / 2),
        flags: 0,
    };
    let row = |row: u32| Row {
        label: row.to_string(),
        shape: Shape::Line,
        seats: (1..=SEATS_PER_ROW).map(|number| seat(row, number)).collect(),
    };
    SeatMap {
        width_mm: SEATS_PER_ROW * 550,
        height_mm: ROWS * 900,
        focus_mm: None,
        categories: [("Front", 0x0033_66cc), ("Back", 0x0099_ccff)]
            .map(|(name, colour)| Category { name: name.to_owned(), colour })
            .into(),
        sections: vec![Section { name: "Hall".to_owned(), rows: (1..=ROWS).map(row).collect() }],
        areas: Vec::new(),
    }
}

/// Entries of the waiting room that is measured.
const ENTRIES: u32 = 1_000_000;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

struct Core {
    state: State,
    index: u64,
}

impl Core {
    fn new() -> Outcome<Self> {
        let mut core = Self { state: State::new(Config::default()), index: 0 };
        core.apply(CommandKind::RaiseVersion { version: ClusterVersion::NEWEST.number() })?;
        Ok(core)
    }

    fn apply(&mut self, kind: CommandKind) -> Outcome<Reply> {
        self.index += 1;
        let command =
            Command { principal: SYSTEM, by: None, key: RequestKey(self.index.into()), kind };
        let applied = self.state.apply(STAMP_MS, self.index, &command);
        applied.answer.map_err(|refusal| format!("refused: {refusal}").into())
    }

    /// Applies commands in batches and returns the time taken. All must be granted.
    fn sell(&mut self, commands: &[Command]) -> Duration {
        timed(|| {
            for batch in commands.chunks(BATCH) {
                self.index += 1;
                for command in batch {
                    let applied = self.state.apply(STAMP_MS, self.index, command);
                    assert!(applied.answer.is_ok(), "refused while there were seats");
                }
                drop(self.state.take_changes());
            }
        })
    }

    fn on_sale(&mut self, event: EventId, map: SeatMapHash) -> Outcome<()> {
        let spec = EventSpec {
            name: "On-sale".to_owned(),
            description: String::new(),
            category: "concert".to_owned(),
            venue: VenueId(1),
            venue_name: "Hall".to_owned(),
            city: "Town".to_owned(),
            country: "Land".to_owned(),
            position_e6: None,
            date_ms: STAMP_MS * 2,
            sale_start_ms: 0,
            currency: *b"EUR",
            prices: vec![8_000, 5_000],
            image_url: String::new(),
            hold_ttl_ms: 600_000,
            max_seats_per_user: 0,
            map,
            time_zone: String::new(),
            organisation: None,
        };
        self.apply(CommandKind::CreateEvent { event, spec: Box::new(spec) })?;
        self.apply(CommandKind::PublishEvent { event })?;
        Ok(())
    }
}

/// Holds of neighbouring pairs that sell the event out, in an order that looks random.
fn holds(event: EventId) -> Vec<Command> {
    let mut pairs: Vec<u32> = (0..SEATS / 2).collect();
    pairs.sort_by_key(|&pair| mix64(hash64(&event.to_bytes()) ^ u64::from(pair)));
    let wide = |salt: u64, pair: u32| {
        let high = mix64(hash64(&event.to_bytes()) ^ (salt << 32) ^ u64::from(pair));
        u128::from(high) << 64 | u128::from(mix64(high))
    };
    let hold = |pair: u32| Command {
        principal: UserId(wide(1, pair)),
        by: None,
        key: RequestKey(wide(2, pair)),
        kind: CommandKind::HoldSeats { event, seats: vec![pair * 2, pair * 2 + 1] },
    };
    pairs.into_iter().map(hold).collect()
}

/// Requests for the best two, until the event is sold out.
fn best_holds(event: EventId) -> Vec<Command> {
    let best = Wanted { quantity: 2, ..Wanted::default() };
    let cart = Cart { best: Some(best), ..Cart::default() };
    let hold = |mut hold: Command| {
        hold.kind = CommandKind::HoldCart { event, cart: Box::new(cart.clone()) };
        hold
    };
    holds(event).into_iter().map(hold).collect()
}

fn timed(work: impl FnOnce()) -> Duration {
    let began = Instant::now();
    work();
    began.elapsed()
}

fn record_bytes(state: &State, wanted: impl Fn(RecordKey) -> bool) -> usize {
    let keys = state.record_keys().into_iter().filter(|&key| wanted(key));
    keys.filter_map(|key| Some(key.to_bytes().len() + state.encode_record(key)?.len())).sum()
}

/// Returns the size of the files that hold the records of the wanted kinds.
fn disk_bytes(state: &State, wanted: impl Fn(RecordKey) -> bool) -> Outcome<u64> {
    let dir = tempfile::tempdir()?;
    let engine = RocksEngine::open(dir.path())?;
    let prefix = keys::generation(ShardId(0), Generation::FIRST);
    let mut batch = Batch::default();
    for key in state.record_keys().into_iter().filter(|&key| wanted(key)) {
        let Some(bytes) = state.encode_record(key) else { continue };
        batch.put(Space::State, &[&prefix[..], &key.to_bytes()].concat(), &bytes);
        if batch.size() > BATCH_BYTES {
            engine.write(&std::mem::take(&mut batch))?;
        }
    }
    engine.write(&batch)?;
    Ok(engine.compacted_bytes(Space::State)?)
}

/// Returns the disk space of events that nobody has bought from, all of one map, which is counted too.
fn untouched_bytes(map: SeatMapHash) -> Outcome<u64> {
    let mut core = Core::new()?;
    let bytes = hall().encode()?;
    core.apply(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes })?;
    for number in 0..UNTOUCHED {
        core.on_sale(EventId(u128::from(mix64(number.into())) << 64 | 9), map)?;
        core.state.take_changes();
    }
    disk_bytes(&core.state, |_| true)
}

/// Returns the memory of a seat in a sold-out event, and of a booking with its indexes, in bytes. To be called first
/// in a process: memory that was freed before would be reused, and not be counted.
fn memory(map: SeatMapHash) -> Outcome<serde_json::Value> {
    let mut core = Core::new()?;
    let data = hall().encode()?;
    core.apply(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data })?;
    let mut events = (1..).map(|number: u32| EventId(u128::from(mix64(number.into())) << 64 | 9));
    let mut grown_by = |count: u32, fill: &dyn Fn(&mut Core, EventId)| -> Outcome<f64> {
        let mut before = 0.0;
        // The first event also takes memory for the work itself, so it is not counted.
        for (number, event) in (0..=count).zip(&mut events) {
            core.on_sale(event, map)?;
            fill(&mut core, event);
            core.state.take_dirty();
            core.state.take_changes();
            if number == 0 {
                before = resident()?;
            }
        }
        Ok((resident()? - before) / f64::from(count))
    };
    // The owners of all seats are one column. The kernel allocates memory page by page, so each page gets an owner.
    let column = grown_by(COLUMNS, &|core, event| {
        let seats = (0..SEATS - 1).step_by(SEATS_PER_PAGE).chain([SEATS - 1]).collect();
        let (principal, key) = (UserId(1), RequestKey(1));
        let kind = CommandKind::HoldSeats { event, seats };
        core.sell(&[Command { principal, by: None, key, kind }]);
    })?;
    let sold_out = grown_by(SOLD_OUT, &|core, event| {
        core.sell(&holds(event));
    })?;
    let per_booking = (sold_out - column) / f64::from(SEATS / 2);
    Ok(serde_json::json!({
        "bytes_per_seat_sold": (column / f64::from(SEATS) * 100.0).round() / 100.0,
        "bytes_per_booking": per_booking.round(),
    }))
}

/// Returns the memory report of a separate process, so that timed work in this one finds no memory ready for reuse.
fn memory_report() -> Outcome<serde_json::Value> {
    let mut report = std::process::Command::new(std::env::current_exe()?);
    let output = report.arg(MEMORY_ALONE).stderr(Stdio::inherit()).output()?;
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// A waiting room with a million entries, of which every tenth leaves before the draw.
fn queue_report(map: SeatMapHash) -> Outcome<serde_json::Value> {
    let event = EventId(77);
    let mut core = Core::new()?;
    let bytes = hall().encode()?;
    core.apply(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes })?;
    core.on_sale(event, map)?;
    let secret = [9; 32];
    let rules = QueueRules {
        draw_opens_ms: STAMP_MS + 1,
        opens_ms: STAMP_MS + 2,
        reveal_by_ms: u64::MAX,
        commitment: Sha256::digest(secret).into(),
        public_source: String::new(),
        token_ms: 3_600_000,
        admission: Admission { rate_per_minute: 60_000, ..Admission::default() },
    };
    core.apply(CommandKind::Queue(QueueCommand::Open { event, rules: Box::new(rules) }))?;
    let mut at_ms = STAMP_MS + 1;
    let user = |entry: u32| UserId(u128::from(mix64(entry.into())) << 64 | u128::from(entry));
    let ask = |core: &mut Core, at_ms: u64, principal: UserId, command: QueueCommand| {
        core.index += 1;
        let command =
            Command { principal, by: None, key: RequestKey(0), kind: CommandKind::Queue(command) };
        let applied = core.state.apply(at_ms, core.index, &command);
        drop(core.state.take_changes());
        applied.answer.map_err(|refusal| format!("refused: {refusal}"))
    };
    let mut failed = Ok(Reply::Done);
    let joined = timed(|| {
        for entry in 0..ENTRIES {
            failed = ask(&mut core, at_ms, user(entry), QueueCommand::Join { event });
        }
    });
    failed?;
    for entry in (0..ENTRIES).step_by(10) {
        ask(&mut core, at_ms, user(entry), QueueCommand::Leave { event })?;
    }
    at_ms += 1;
    ask(&mut core, at_ms, SYSTEM, QueueCommand::FixPublicValue { event, value: vec![1] })?;
    let (mut longest, mut steps) = (Duration::ZERO, 0);
    let mut draw = Some(QueueCommand::Reveal { event, secret });
    while core.state.queue(event).is_some_and(|queue| queue.phase != Phase::Admitting) {
        let command = draw.take().unwrap_or(QueueCommand::Step { event });
        let mut answer = Ok(Reply::Done);
        longest = longest.max(timed(|| answer = ask(&mut core, at_ms, SYSTEM, command)));
        answer?;
        steps += 1;
    }
    let mut ahead = 0_u64;
    let looked = timed(|| {
        for entry in 0..ENTRIES {
            let place = core.state.queue_place(event, user(entry));
            ahead += place.map_or(0, |place| place.ahead.into());
        }
    });
    let bytes = record_bytes(&core.state, |key| {
        key.to_bytes().first().is_some_and(|tag| (16..=19).contains(tag))
    });
    at_ms += 1_000;
    let mut answer = Ok(Reply::Done);
    let step = QueueCommand::Step { event };
    let admitting = timed(|| answer = ask(&mut core, at_ms, SYSTEM, step));
    let waiting = core.state.queue(event).map_or(0, |queue| queue.waiting);
    assert_eq!(waiting, ENTRIES - ENTRIES / 10 - 1_000, "{answer:?}");
    let violations = core.state.audit();
    assert!(violations.is_empty(), "{violations:?}");
    let closing = timed(|| answer = ask(&mut core, at_ms, SYSTEM, QueueCommand::Close { event }));
    answer?;
    let each = |spent: Duration| (spent.as_secs_f64() / f64::from(ENTRIES) * 1e9).round();
    let ms = |spent: Duration| (spent.as_secs_f64() * 1e5).round() / 1e2;
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    let bytes = (bytes as f64 / f64::from(ENTRIES) * 100.0).round() / 100.0;
    Ok(serde_json::json!({
        "entries": ENTRIES,
        "join_ns": each(joined),
        "position_ns": each(looked),
        "draw_commands": steps,
        "draw_longest_command_ms": ms(longest),
        "admit_1000_ms": ms(admitting),
        "close_ms": ms(closing),
        "bytes_per_entry": bytes,
        "mean_ahead": ahead / u64::from(waiting.max(1)),
    }))
}

#[expect(clippy::print_stdout, reason = "its one line of output")]
fn main() -> Outcome<()> {
    let bytes = hall().encode()?;
    let map = SeatMapHash(Sha256::digest(&bytes).into());
    if std::env::args().nth(1).as_deref() == Some(MEMORY_ALONE) {
        println!("{}", memory(map)?);
        return Ok(());
    }
    let mut core = Core::new()?;
    core.apply(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes })?;
    let mut spent = Duration::ZERO;
    let untouched = untouched_bytes(map)?;
    for number in 0..EVENTS {
        let event = EventId(u128::from(number) << 64 | 7);
        core.on_sale(event, map)?;
        core.state.take_dirty();
        core.state.take_changes();
        spent += core.sell(&holds(event));
    }
    let sold = disk_bytes(&core.state, |key| matches!(key, RecordKey::Seats(..)))?;
    let booked = disk_bytes(&core.state, |key| matches!(key, RecordKey::Bookings(..)))?;
    let mut spent_best = Duration::ZERO;
    for number in EVENTS..EVENTS + BEST_EVENTS {
        let event = EventId(u128::from(number) << 64 | 7);
        core.on_sale(event, map)?;
        spent_best += core.sell(&best_holds(event));
    }
    let violations = core.state.audit();
    assert!(violations.is_empty(), "{violations:?}");
    let seats = f64::from(SEATS * EVENTS);
    let bookings = seats / 2.0;
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    let ratio = |bytes: u64, of: f64| (bytes as f64 / of * 1e4).round() / 1e4;
    let best = f64::from(SEATS * BEST_EVENTS) / 2.0;
    let report = serde_json::json!({
        "holds_per_s": (bookings / spent.as_secs_f64()).round(),
        "best_available_per_s": (best / spent_best.as_secs_f64()).round(),
        "bytes_per_seat_untouched": ratio(untouched, f64::from(SEATS) * f64::from(UNTOUCHED)),
        "bytes_per_seat_sold": ratio(sold, seats),
        "bytes_per_booking": ratio(booked, bookings),
        "memory": memory_report()?,
        "queue": queue_report(map)?,
    });
    println!("{report}");
    Ok(())
}
