//! The clients of a load, and the setup of their database.

use std::io::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use hdrhistogram::Histogram;
use rand::RngExt as _;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::cpu::Meter;
use crate::locks::Locked;
use crate::postgres::{self, Connection, Hold, Job};
use crate::rates::RATE_MAX;
use crate::results::Run;
use crate::schedule::Schedule;

/// Connections that the clients of the locking design share: more were slower on two cores.
const LOCKED_CONNECTIONS: usize = 16;
const ONSALE_SEATS: u64 = 20_000;
/// Events of an on-sale that can sell out in a second, at most.
const ONSALE_EVENTS_PER_S: u64 = 5;
const SPREAD_EVENTS: u64 = 1_000;
const FEW_SEATS: u64 = 500;
/// Bits of a seat's id for its index in the event.
const SEAT_BITS: u32 = 20;
/// Longest latency that is recorded: a minute.
const LATENCY_US_MAX: u64 = 60_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    /// One event of 20,000 seats, the next when it is sold out.
    Onsale,
    /// 1,000 events of 500 seats.
    Spread,
    /// 500 seats that all clients want.
    Hotseats,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[arg(value_enum)]
    kind: Kind,
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    clients: u64,
    /// Send this number of requests a second, however long the answers take. Latency counts from the moment when a
    /// request was due, and includes the wait for a free client.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=RATE_MAX))]
    rate: Option<u64>,
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=999))]
    seconds: u64,
    /// Hotseats: give seats back at once.
    #[arg(long)]
    release: bool,
    /// The PostgreSQL primary, such as "host=127.0.0.1 user=bench". All tables of its database are dropped.
    #[arg(long)]
    postgres: String,
    /// Lock seats in this Redis first, such as redis://127.0.0.1, and book each hold by itself.
    #[arg(long)]
    redis: Option<String>,
    /// Ids of the processes whose CPU time counts, including the processes that they start.
    #[arg(long, value_delimiter = ',', required = true)]
    pids: Vec<u32>,
}

/// Method by which a client holds seats.
#[derive(Clone, Debug)]
enum Way {
    Batches(mpsc::Sender<Job>),
    Locks(Locked),
}

impl Way {
    async fn hold(&self, hold: Hold) -> anyhow::Result<bool> {
        match self {
            Self::Batches(queue) => ask(queue, |answer| Job::Hold(hold, answer)).await,
            Self::Locks(locked) => locked.hold(hold).await,
        }
    }

    async fn release(&self, hold: Hold) -> anyhow::Result<()> {
        match self {
            Self::Batches(queue) => ask(queue, |answer| Job::Release(hold, answer)).await.map(drop),
            Self::Locks(locked) => locked.release(hold).await,
        }
    }
}

/// The seats of a load, in the order in which `rowctl workload` asks for them.
#[derive(Debug)]
struct Seats {
    kind: Kind,
    events: u64,
    per_event: u64,
    next: AtomicU64,
}

impl Seats {
    fn of(args: &Args) -> Self {
        let (events, per_event) = match args.kind {
            Kind::Onsale => {
                let offered = args.rate.unwrap_or(0).div_ceil(ONSALE_SEATS / 2);
                (args.seconds * ONSALE_EVENTS_PER_S.max(offered) + 1, ONSALE_SEATS)
            }
            Kind::Spread => (SPREAD_EVENTS, FEW_SEATS),
            Kind::Hotseats => (1, FEW_SEATS),
        };
        Self { kind: args.kind, events, per_event, next: AtomicU64::new(0) }
    }

    /// Two seats of one event; `None` when all are sold.
    fn next(&self) -> Option<[i64; 2]> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let pairs = self.per_event / 2;
        let (event, pair) = match self.kind {
            Kind::Onsale => (number / pairs, number % pairs),
            Kind::Spread => (number % self.events, number / self.events),
            Kind::Hotseats => return self.any_two(),
        };
        if event >= self.events || pair >= pairs {
            return None;
        }
        let first = i64::try_from((event << SEAT_BITS) + 2 * pair).ok()?;
        Some([first, first + 1])
    }

    fn any_two(&self) -> Option<[i64; 2]> {
        let mut random = rand::rng();
        let first = random.random_range(0..self.per_event);
        let second = (first + random.random_range(1..self.per_event)) % self.per_event;
        Some([i64::try_from(first).ok()?, i64::try_from(second).ok()?])
    }
}

/// Results of all clients.
#[derive(Debug)]
struct Seen {
    won: u64,
    latency_us: Histogram<u64>,
    /// When the last answer came.
    ended: Instant,
}

async fn ask(
    queue: &mpsc::Sender<Job>,
    job: impl FnOnce(oneshot::Sender<bool>) -> Job,
) -> anyhow::Result<bool> {
    let (answer, answered) = oneshot::channel();
    queue.send(job(answer)).await.ok().context("a transaction failed")?;
    answered.await.context("a transaction failed")
}

pub(crate) async fn run(args: &Args) -> anyhow::Result<()> {
    anyhow::ensure!(
        args.release == (args.kind == Kind::Hotseats),
        "--release belongs to hotseats, which are not measured without it"
    );
    let database = postgres::connect(&args.postgres).await?;
    let seats = Arc::new(Seats::of(args));
    set_up(&database, &seats).await.context("set up")?;
    let ways = ways(args).await?;
    let meter = Meter::start(args.pids.clone()).await?;

    let latency_us = Histogram::new_with_bounds(1, LATENCY_US_MAX, 3)?;
    let began = Instant::now();
    let seen = Arc::new(Mutex::new(Seen { won: 0, latency_us, ended: began }));
    let until = began + Duration::from_secs(args.seconds);
    let schedule = args.rate.map(|rate| Arc::new(Schedule::new(began, rate, args.seconds)));
    let mut clients = JoinSet::new();
    for (_, way) in (0..args.clients).zip(ways.iter().cycle()) {
        let (seats, seen) = (Arc::clone(&seats), Arc::clone(&seen));
        clients.spawn(client(way.clone(), seats, until, schedule.clone(), seen));
    }

    // The clients end before the time is over if all is sold.
    if let Ok(ended) = tokio::time::timeout_at(until.into(), join(&mut clients)).await {
        ended?;
    }
    let in_time = (seen.lock().unwrap_or_else(PoisonError::into_inner).won, began.elapsed());
    let not_sent = schedule.map_or(0, |schedule| schedule.end(Instant::now()));
    join(&mut clients).await?;
    let seen = Arc::into_inner(seen).context("a client goes on")?;
    let seen = seen.into_inner().unwrap_or_else(PoisonError::into_inner);

    let cost = meter.stop(seen.won).await?;
    let ms = |quantile| seen.latency_us.value_at_quantile(quantile) as f64 / 1_000.0;
    let kept = if args.release { 0 } else { seen.won };
    // As in `rowctl`, the rate of an open loop leaves out the answers that came after the measured time.
    let (holds, time) = if args.rate.is_some() { in_time } else { (seen.won, seen.ended - began) };
    let run = Run {
        clients: args.clients,
        holds_ok: seen.won,
        holds_per_s: holds as f64 / time.as_secs_f64(),
        p50_ms: ms(0.5),
        p99_ms: ms(0.99),
        double_sales: read_back(&database, kept).await?,
        cpu_us_per_hold: cost.cpu_us_per_hold,
        worked_on_s: cost.worked_on_s,
        generator_us_per_hold: Some(cost.generator_us_per_hold),
        offered_per_s: args.rate,
        not_sent,
        ..Run::default()
    };
    writeln!(std::io::stdout(), "{}", serde_json::to_string(&run)?)?;
    anyhow::ensure!(run.double_sales == 0, "{} seats were sold twice", run.double_sales);
    Ok(())
}

async fn set_up(database: &tokio_postgres::Client, seats: &Seats) -> anyhow::Result<()> {
    database.batch_execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public").await?;
    database.batch_execute(include_str!("schema.sql")).await?;
    let (events, per_event) = (seats.events, seats.per_event);
    let fill = format!(
        "INSERT INTO seat (id, price)
         SELECT (event << {SEAT_BITS}) + place, 8000
           FROM generate_series(0::bigint, {events} - 1) AS event,
                generate_series(0, {per_event} - 1) AS place"
    );
    database.batch_execute(&fill).await?;
    // Done before the measured time begins.
    database.batch_execute("VACUUM (FREEZE, ANALYZE) seat").await?;
    database.batch_execute("CHECKPOINT").await?;
    Ok(())
}

async fn ways(args: &Args) -> anyhow::Result<Vec<Way>> {
    let Some(redis) = &args.redis else {
        return Ok(vec![Way::Batches(postgres::batches(&args.postgres).await?)]);
    };
    let mut connections = Vec::with_capacity(LOCKED_CONNECTIONS);
    for _ in 0..LOCKED_CONNECTIONS {
        connections.push(Arc::new(Connection::open(&args.postgres).await?));
    }
    let locked = Locked::open(redis, &connections).await?;
    Ok(locked.into_iter().map(Way::Locks).collect())
}

/// Waits for all clients, or until one fails.
async fn join(clients: &mut JoinSet<anyhow::Result<()>>) -> anyhow::Result<()> {
    while let Some(ended) = clients.join_next().await {
        ended??;
    }
    Ok(())
}

/// Runs one client, until its time is over or nothing is left. Without a `schedule`, it asks again at once.
async fn client(
    way: Way,
    free: Arc<Seats>,
    until: Instant,
    schedule: Option<Arc<Schedule>>,
    seen: Arc<Mutex<Seen>>,
) -> anyhow::Result<()> {
    while Instant::now() < until {
        let due = match &schedule {
            Some(schedule) => {
                let Some(due) = schedule.next(Instant::now()) else { break };
                tokio::time::sleep_until(due.into()).await;
                Some(due)
            }
            None => None,
        };

        let Some(seats) = free.next() else { break };
        let hold = Hold { seats, buyer: rand::random(), booking: rand::random() };
        let began = due.unwrap_or_else(Instant::now);
        let won = way.hold(hold).await?;
        let answered = Instant::now();
        let took_us = u64::try_from((answered - began).as_micros())?;
        {
            let mut seen = seen.lock().unwrap_or_else(PoisonError::into_inner);
            seen.won += u64::from(won);
            seen.latency_us.saturating_record(took_us);
            seen.ended = answered;
        }
        if won && free.kind == Kind::Hotseats {
            way.release(hold).await?;
        }
    }
    Ok(())
}

/// Counts seats that have more than one booking. Fails if acknowledged bookings are missing.
async fn read_back(database: &tokio_postgres::Client, kept: u64) -> anyhow::Result<u64> {
    let bookings = "SELECT count(*) FROM booking WHERE NOT released";
    let bookings: i64 = database.query_one(bookings, &[]).await?.try_get(0)?;
    anyhow::ensure!(
        u64::try_from(bookings)? == kept,
        "{kept} holds were acknowledged, {bookings} are there"
    );
    let twice = "SELECT count(*) FROM (SELECT unnest(seats) FROM booking WHERE NOT released
                                       GROUP BY 1 HAVING count(*) > 1) AS twice";
    let twice: i64 = database.query_one(twice, &[]).await?.try_get(0)?;
    Ok(u64::try_from(twice)?)
}
