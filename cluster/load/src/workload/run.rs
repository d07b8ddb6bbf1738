//! The clients of a workload, from the first call to the last.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rowlock_client::types::{BookingId, EventId};

use super::path::{Caller, Held, Won};
use super::schedule::Schedule;
use super::seats::{Cursor, InTurn, Wanted};
use super::worst::WorstSecond;

/// Largest latency that is recorded as such: a minute.
const LATENCY_US_MAX: u64 = 60_000_000;
/// Pause after an answer that decided nothing, so that an outage is not made worse.
const UNAVAILABLE_PAUSE: Duration = Duration::from_millis(20);
/// Delay from which a request of an open loop is late. Timers have steps of a millisecond, so a few don't count.
const LATE: Duration = Duration::from_millis(10);

/// Source of the clients' next seats.
#[derive(Clone, Debug)]
pub enum Source {
    /// Each pair once.
    Cursor(Arc<Cursor>),
    /// All want the seats of one event.
    Hot { event: EventId, seats: u32 },
    /// All want the best pair of one event, and of the next when there is none.
    Best(Arc<InTurn>),
}

/// Results of all clients.
#[derive(Debug)]
pub struct Seen {
    pub ok: u64,
    pub refused: u64,
    pub unknown: u64,
    pub unavailable: u64,
    /// Payments and releases after a win that failed.
    pub after_failed: u64,
    /// Latency of calls that were decided.
    pub latency_us: Histogram<u64>,
    /// Latency of calls that found no node that could decide.
    pub unavailable_us: Histogram<u64>,
    /// Of all calls.
    pub worst: WorstSecond,
    /// Requests of an open loop that were sent later than they were due.
    pub late: u64,
    /// True if a client found nothing left to ask for.
    pub sold_out: bool,
    /// When the last call came back.
    pub ended: Instant,
    /// Bookings that were acknowledged and kept.
    pub kept: Vec<(BookingId, Vec<u32>)>,
    /// Times at which holds were answered, if that is wanted.
    pub answers: Vec<Instant>,
}

impl Seen {
    pub fn new() -> anyhow::Result<Self> {
        let latency_us = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3)?;
        Ok(Self {
            ok: 0,
            refused: 0,
            unknown: 0,
            unavailable: 0,
            after_failed: 0,
            unavailable_us: latency_us.clone(),
            worst: WorstSecond::new(latency_us.clone()),
            latency_us,
            late: 0,
            sold_out: false,
            ended: Instant::now(),
            kept: Vec::new(),
            answers: Vec::new(),
        })
    }
}

/// State that all clients share.
#[derive(Debug)]
pub struct Shared {
    pub stop: AtomicBool,
    /// Shared by all clients: a histogram takes 140 KB, and an open loop has thousands of clients.
    pub seen: Mutex<Seen>,
    /// True if the times of answers to holds are kept: a day's load has billions.
    pub keeps_answers: bool,
    /// Times at which requests are due. `None`: clients ask again as soon as they are answered.
    pub schedule: Option<Schedule>,
}

impl Shared {
    pub fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Next step of a client with seats that it got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum After {
    Keep,
    Confirm,
    Release,
}

/// Runs one client until it is told to stop or nothing is left.
pub async fn client(caller: Caller, source: Source, after: After, shared: Arc<Shared>) {
    let mut wanted = match &source {
        Source::Hot { seats, .. } => Wanted::new(*seats),
        Source::Cursor(_) | Source::Best(_) => Wanted::new(0),
    };
    // A request that found an event sold out, and is sent again for the next event.
    let mut again = None;
    while !shared.stop.load(Ordering::Relaxed) {
        let due = match (&shared.schedule, again.take()) {
            (None, _) => None,
            (Some(_), Some(due)) => Some(due),
            (Some(schedule), None) => {
                let Some(due) = schedule.next(Instant::now()) else { break };
                tokio::time::sleep_until(due.into()).await;
                shared.seen().late += u64::from(due.elapsed() > LATE);
                Some(due)
            }
        };
        let next = match &source {
            Source::Cursor(cursor) => cursor.next().map(|(event, seats)| (event, Some(seats))),
            Source::Hot { event, .. } => wanted.pick().map(|seats| (*event, Some(seats))),
            Source::Best(events) => events.current().map(|event| (event, None)),
        };
        let Some((event, seats)) = next else {
            shared.seen().sold_out = true;
            break;
        };
        let began = due.unwrap_or_else(Instant::now);
        let held = match seats {
            Some(seats) => caller.hold(event, seats).await,
            None => caller.hold_best(event, 2).await,
        };
        let answered = Instant::now();
        let took_us = u64::try_from((answered - began).as_micros()).unwrap_or(u64::MAX);
        {
            let mut seen = shared.seen();
            seen.worst.record(answered, took_us);
            if shared.keeps_answers {
                seen.answers.push(answered);
            }
            if matches!(held, Held::Yes(_)) {
                seen.ok += 1;
                seen.latency_us.saturating_record(took_us);
            }
        }
        match held {
            Held::Yes(won) => {
                follow(&caller, after, &won, &shared).await;
                if after != After::Release {
                    wanted.gone(&won.seats);
                    shared.seen().kept.push((won.booking, won.seats));
                }
            }
            Held::No(taken) => {
                if let Source::Best(events) = &source {
                    // No pair is left: the event is sold out, which does not count as a refusal.
                    events.sold_out(event);
                    again = due;
                    continue;
                }
                let mut seen = shared.seen();
                seen.refused += 1;
                seen.latency_us.saturating_record(took_us);
                if after != After::Release {
                    wanted.gone(&taken);
                }
            }
            Held::Unknown => shared.seen().unknown += 1,
            Held::Unavailable => {
                {
                    let mut seen = shared.seen();
                    seen.unavailable += 1;
                    seen.unavailable_us.saturating_record(took_us);
                }
                if due.is_none() {
                    tokio::time::sleep(UNAVAILABLE_PAUSE).await;
                }
            }
        }
    }
    shared.seen().ended = Instant::now();
}

async fn follow(caller: &Caller, after: After, won: &Won, shared: &Shared) {
    let followed = match after {
        After::Keep => Ok(()),
        After::Confirm => caller.confirm(won).await,
        After::Release => caller.release(won).await,
    };
    if let Err(error) = followed {
        tracing::warn!("payment or release failed: {error:#}");
        shared.seen().after_failed += 1;
    }
}
