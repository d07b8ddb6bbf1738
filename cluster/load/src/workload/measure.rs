//! A whole workload: makes the events, drives the load, reads everything back, and ends the sale.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use hdrhistogram::Histogram;
use rowlock_client::Client;
use rowlock_client::types::EventId;
use rowlock_cluster_admin::token;
use rowlock_cluster_base::context::{Context, state};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_base::signals::Signals;

use crate::workload::connections::Connections;
use crate::workload::cpu::{Cost, Meter};
use crate::workload::ending::{self, Ending, Ends};
use crate::workload::feed_readers::{RaftCost, Readers};
use crate::workload::path::Caller;
use crate::workload::run::{self, After, Seen, Shared, Source};
use crate::workload::schedule::Schedule;
use crate::workload::seats::{Cursor, InTurn, SeatOrder};
use crate::workload::{Kind, Open, Summary, Via, audit, purchase, setup};

const ONSALE_SEATS: u32 = 20_000;
/// Largest number of on-sale events that can be sold out in a second.
const ONSALE_EVENTS_PER_S: u64 = 9;
const ONSALE_EVENTS_MAX: u64 = 600;
const SPREAD_EVENTS: usize = 1_000;
const SPREAD_SEATS: u32 = 500;
const HOT_SEATS: u32 = 500;
const CLIENTS_MAX: u64 = 10_000;
/// Far more than a machine takes.
const RATE_MAX: u64 = 1_000_000;
const SECONDS_MAX: u64 = 24 * 3_600;
const TICK: Duration = Duration::from_millis(100);
/// Timeout for calls that are not measured: reading a sold-out event takes some time, and a shard may just have lost
/// its leader.
const UNMEASURED_MAX: Duration = Duration::from_secs(60);
/// Timeout for ending an event after the load has failed: the cluster may be gone.
const END_WAIT_AFTER_FAILURE: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The load to generate.
    #[arg(value_enum)]
    pub kind: Kind,
    /// Number of concurrent clients [default: 64, with --rate 10000; purchase: 16, with --rate all].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=CLIENTS_MAX))]
    pub(super) clients: Option<u64>,
    /// Send this number of requests a second, however long the answers take. Latency counts from the moment when a
    /// request was due. Without this flag, each client sends its next request when the last was answered.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=RATE_MAX))]
    pub(super) rate: Option<u64>,
    /// Seconds to measure. A workload that sells out ends earlier.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=SECONDS_MAX))]
    pub(super) seconds: u64,
    /// Send requests to nodes with the client library, or to API servers over HTTP.
    #[arg(long, value_enum, default_value = "client")]
    via: Via,
    /// Hotseats: release each hold immediately instead of paying.
    #[arg(long)]
    release: bool,
    /// Onsale: let this many holds expire together halfway through the run, and report the longest gap between
    /// answers.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    ending: Option<u32>,
    /// Onsale and besta: sell this number of events, of 10,000 pairs each [default: more than the time allows].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=ONSALE_EVENTS_MAX))]
    events: Option<u64>,
    /// Measure the CPU time of the playground's servers, until they have finished the work that the load left.
    #[arg(long)]
    until_idle: bool,
    /// Follow the change feed on this number of connections to a playground's nodes, and measure the CPU time of their
    /// Raft threads.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=500))]
    feed_readers: Option<u16>,
    /// Leave the events on sale afterwards.
    #[arg(long)]
    pub(super) keep: bool,
    /// Don't ask before loading a cluster that is not a playground. Without a terminal, nothing is asked anyway.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) purchase: purchase::Args,
}

impl Args {
    /// Refuses flags that belong to another kind of load.
    pub fn check(&self) -> anyhow::Result<()> {
        if self.release && self.kind != Kind::Hotseats {
            usage!("--release applies only to the hotseats workload");
        }
        if self.ending.is_some() && self.kind != Kind::Onsale {
            usage!("--ending applies only to the onsale workload");
        }
        if self.events.is_some() && !matches!(self.kind, Kind::Onsale | Kind::Besta) {
            usage!("--events applies only to the onsale and besta workloads");
        }
        if self.feed_readers.is_some() && self.kind == Kind::Purchase {
            usage!("--feed-readers does not apply to the purchase workload");
        }
        if self.purchase != purchase::Args::default() && self.kind != Kind::Purchase {
            usage!(
                "--purchases, --seats, --last-step, --smtp-port and --cancel apply only to the purchase workload"
            );
        }
        Ok(())
    }

    /// Returns the number of clients. Those of an open loop wait most of the time, and must not be the bottleneck.
    fn clients(&self) -> u64 {
        let usual = if self.rate.is_some() { CLIENTS_MAX } else { 64 };
        self.clients.unwrap_or(usual)
    }
}

/// Runs a workload, and returns whether the cluster kept its guarantees. `confirm` is called before a cluster that is
/// not a playground is loaded. `show` gets the summary before the sale is ended, which may take long.
pub async fn run(
    args: &Args,
    context: &Context,
    confirm: impl FnOnce() -> anyhow::Result<()>,
    show: impl FnOnce(&Summary) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    if args.feed_readers.is_some() && !context.endpoints.is_empty() {
        usage!("--feed-readers requires a playground: name one with --data");
    }
    if args.until_idle && !context.endpoints.is_empty() {
        usage!("--until-idle requires a playground: name one with --data");
    }
    let client = context.connect().await?;
    let callers = callers(args, context, &client)?;
    if !context.endpoints.is_empty() && !args.yes {
        confirm()?;
    }
    super::builds::warn_of_development_builds(context).await?;

    let client = client.with_call_timeout(UNMEASURED_MAX);
    let (source, after, mut events) = prepare(args, context, &client).await?;
    let mut signals = Signals::catch()?;
    let loaded =
        signals.cancel(load(args, context, &client, callers, source, after, &mut events)).await;
    let outcome = loaded
        .context("interrupted")
        .flatten()
        .and_then(|it| show(&it.summary).map(|()| it.is_clean));
    if !args.keep {
        let client =
            if outcome.is_ok() { client } else { client.with_call_timeout(END_WAIT_AFTER_FAILURE) };
        let ended =
            signals.cancel(setup::end(&client, &events)).await.context("interrupted").flatten();
        // The measurements are valid all the same.
        if let Err(error) = ended {
            context.reporter.note(&format!("some events of the load are still on sale: {error:#}"));
        }
    }
    outcome
}

struct Outcome {
    summary: Summary,
    is_clean: bool,
}

/// Loads `events`, reads them back and reports. Further events that it makes are added to them.
async fn load(
    args: &Args,
    context: &Context,
    client: &Client,
    callers: Vec<Caller>,
    source: Source,
    after: After,
    events: &mut Vec<EventId>,
) -> anyhow::Result<Outcome> {
    let ends = match args.ending {
        Some(count) => Some(ending_holds(args, context, client, &callers, count, events).await?),
        None => None,
    };
    let meter = match args.until_idle {
        true => Some(meter(context).await?),
        false => None,
    };
    let readers = match args.feed_readers {
        Some(count) => Some(Box::pin(Readers::start(context, count.into())).await?),
        None => None,
    };
    context.reporter.note(&format!("measuring for {} s", args.seconds));
    let mut measured = drive(args, context, callers, source.clone(), after).await?;
    if let Some(readers) = readers {
        measured.raft_cost = Some(Box::pin(readers.stop(measured.seen.ok)).await?);
    }
    let cost = match meter {
        Some(meter) => Some(meter.stop(measured.seen.ok).await.context("wait for idle servers")?),
        None => None,
    };
    let touched = match &source {
        Source::Cursor(cursor) => cursor.touched().to_vec(),
        Source::Best(turn) => turn.touched().to_vec(),
        Source::Hot { event, .. } => vec![*event],
    };
    context.reporter.note("verifying the bookings");
    let found = audit::audit(client, &touched, &measured.seen.kept).await?;
    let ending = ends.map(|ends| ends.look(std::mem::take(&mut measured.seen.answers)));
    report(args, context, &measured, found, ending, cost)
}

/// Begins to measure the CPU time of the playground's nodes and API servers.
async fn meter(context: &Context) -> anyhow::Result<Meter> {
    let running = state::read(&context.directory())?.context("the playground was stopped")?;
    let nodes = running.nodes.iter().map(|node| node.pid);
    let pids = nodes.chain(running.apis.iter().map(|api| api.pid)).collect();
    context.reporter.note("waiting for idle servers");
    Meter::start(pids).await.context("wait for idle servers")
}

/// Holds that end in the middle of the measured time.
async fn ending_holds(
    args: &Args,
    context: &Context,
    client: &Client,
    callers: &[Caller],
    count: u32,
    made: &mut Vec<EventId>,
) -> anyhow::Result<Ends> {
    let ttl_ms = ending::MAKING_MS + args.seconds * 500;
    let progress = context.reporter.progress("creating expiring holds");
    let events = setup::events_holding(client, 1, ONSALE_SEATS, ttl_ms, &progress)
        .await
        .context("create the test events")?;
    let event = *events.first().context("no event was made")?;
    made.push(event);
    let ends = ending::hold(callers, event, count, Duration::from_millis(ttl_ms)).await?;
    progress.finish_and_clear();
    Ok(ends)
}

async fn prepare(
    args: &Args,
    context: &Context,
    client: &Client,
) -> anyhow::Result<(Source, After, Vec<EventId>)> {
    let progress = context.reporter.progress("making events");
    let (count, seats) = match args.kind {
        Kind::Onsale | Kind::Besta => {
            let offered = args.rate.unwrap_or(0).div_ceil(u64::from(ONSALE_SEATS / 2));
            let per_s = ONSALE_EVENTS_PER_S.max(offered);
            let count = args.events.unwrap_or((args.seconds * per_s + 2).min(ONSALE_EVENTS_MAX));
            (usize::try_from(count)?, ONSALE_SEATS)
        }
        Kind::Spread => (SPREAD_EVENTS, SPREAD_SEATS),
        Kind::Hotseats => (1, HOT_SEATS),
        Kind::Purchase => anyhow::bail!("purchases are no load of holds"),
    };
    let events =
        setup::events(client, count, seats, &progress).await.context("create the test events")?;
    progress.finish_and_clear();
    let order = match args.kind {
        Kind::Hotseats => {
            let event = *events.first().context("no event was made")?;
            let after = if args.release { After::Release } else { After::Confirm };
            return Ok((Source::Hot { event, seats }, after, events));
        }
        Kind::Besta => {
            let turn = Arc::new(InTurn::new(events.clone()));
            return Ok((Source::Best(turn), After::Keep, events));
        }
        Kind::Onsale | Kind::Purchase => SeatOrder::EventByEvent,
        Kind::Spread => SeatOrder::InTurn,
    };
    let cursor = Arc::new(Cursor::new(events.clone(), seats, order));
    Ok((Source::Cursor(cursor), After::Keep, events))
}

fn callers(args: &Args, context: &Context, client: &Client) -> anyhow::Result<Vec<Caller>> {
    let clients = 0..usize::try_from(args.clients())?;
    match args.via {
        Via::Client => Ok(clients.map(|number| Caller::client(client.clone(), number)).collect()),
        Via::Http => {
            let directory = context.directory();
            let running = state::read(&directory)?.ok_or_else(|| {
                Usage("--via http requires a playground: name one with --data".to_owned())
            })?;
            let apis: Vec<_> =
                running.apis.into_iter().map(|api| Arc::new(Connections::new(api.http))).collect();
            anyhow::ensure!(!apis.is_empty(), "the playground has no API server");
            let key = token::read_key(&directory.token_key())?;
            clients.map(|n| Caller::http(Arc::clone(&apis[n % apis.len()]), &key, n)).collect()
        }
    }
}

/// Measurements of a load.
struct Measured {
    seen: Seen,
    /// Time until the last call returned.
    took: Duration,
    holds_per_s: f64,
    /// Requests of an open loop that were due while no client was free.
    not_sent: u64,
    raft_cost: Option<RaftCost>,
}

async fn drive(
    args: &Args,
    context: &Context,
    callers: Vec<Caller>,
    source: Source,
    after: After,
) -> anyhow::Result<Measured> {
    let progress = context.reporter.progress("holds");
    progress.set_length(args.seconds);
    let began = Instant::now();
    let shared = Arc::new(Shared {
        stop: AtomicBool::new(false),
        seen: Mutex::new(Seen::new()?),
        keeps_answers: args.ending.is_some(),
        schedule: args.rate.map(|rate| Schedule::new(began, rate, args.seconds)),
    });
    let deadline = began + Duration::from_secs(args.seconds);
    let tasks: Vec<_> = callers
        .into_iter()
        .map(|caller| {
            let client = run::client(caller, source.clone(), after, Arc::clone(&shared));
            tokio::spawn(client)
        })
        .collect();
    // Ends early when every client has found nothing left.
    while Instant::now() < deadline && !tasks.iter().all(tokio::task::JoinHandle::is_finished) {
        let left = deadline.saturating_duration_since(Instant::now());
        tokio::time::sleep(TICK.min(left)).await;
        progress.set_position(began.elapsed().as_secs());
        progress.set_message(format!("{} holds", shared.seen().ok));
    }
    shared.stop.store(true, Ordering::Relaxed);
    let in_time = (shared.seen().ok, began.elapsed());
    let not_sent = shared.schedule.as_ref().map_or(0, |schedule| schedule.end(Instant::now()));
    for task in tasks {
        task.await.context("a client failed")?;
    }
    progress.finish_and_clear();
    let seen = std::mem::replace(&mut *shared.seen(), Seen::new()?);
    let took = seen.ended.saturating_duration_since(began);
    // An open loop leaves thousands of calls in flight, the last of which can take ten seconds more.
    let (holds, time) = if args.rate.is_some() { in_time } else { (seen.ok, took) };
    #[expect(clippy::cast_precision_loss, reason = "counts far below 2^52")]
    let holds_per_s = holds as f64 / time.as_secs_f64().max(f64::MIN_POSITIVE);
    Ok(Measured { seen, took, holds_per_s, not_sent, raft_cost: None })
}

fn report(
    args: &Args,
    context: &Context,
    measured: &Measured,
    found: audit::Found,
    ending: Option<Ending>,
    cost: Option<Cost>,
) -> anyhow::Result<Outcome> {
    let Measured { seen, took, .. } = measured;
    let seconds = took.as_secs_f64();
    #[expect(clippy::cast_precision_loss, reason = "at most a minute in microseconds")]
    let to_ms = |us: u64| us as f64 / 1_000.0;
    let ms = |of: &Histogram<u64>, q| to_ms(of.value_at_quantile(q));
    let quantile = |q| ms(&seen.latency_us, q);
    let round = |value: f64, places: f64| (value * places).round() / places;
    let summary = Summary {
        workload: args.kind,
        via: args.via,
        clients: usize::try_from(args.clients())?,
        seconds: round(seconds, 1_000.0),
        holds_ok: seen.ok,
        holds_refused: seen.refused,
        unknown: seen.unknown,
        holds_per_s: round(measured.holds_per_s, 10.0),
        p50_ms: quantile(0.5),
        p99_ms: quantile(0.99),
        p999_ms: quantile(0.999),
        worst_second_p99_ms: to_ms(seen.worst.p99_us()),
        max_ms: to_ms(seen.worst.max_us),
        double_sales: found.double_sales,
        ending,
        open: args.rate.map(|offered_per_s| Open {
            offered_per_s,
            late: seen.late,
            not_sent: measured.not_sent,
            unavailable: seen.unavailable,
            unavailable_p50_ms: ms(&seen.unavailable_us, 0.5),
            unavailable_p99_ms: ms(&seen.unavailable_us, 0.99),
        }),
        cost,
        raft_cost: measured.raft_cost,
    };
    // Clients stop before the time is over only when nothing is left for them.
    if seen.sold_out && *took < Duration::from_secs(args.seconds) {
        let way_on = match args.kind {
            Kind::Hotseats => "; use --release to keep the workload running",
            Kind::Onsale | Kind::Spread | Kind::Besta | Kind::Purchase => "",
        };
        context.reporter.note(&format!("sold out after {seconds:.1} s{way_on}"));
    }
    let violations = found.violations();
    violations.iter().for_each(|what| context.reporter.note(what));
    for (count, what) in [
        (seen.unavailable, "calls failed because no node was available"),
        (seen.after_failed, "payments or releases failed"),
    ] {
        if count > 0 {
            context.reporter.note(&format!("{count} {what}"));
        }
    }
    Ok(Outcome { summary, is_clean: violations.is_empty() })
}
