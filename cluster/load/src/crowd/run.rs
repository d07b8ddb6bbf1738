//! Opens a waiting room, starts the processes of the crowd, makes the draw, and checks the result.

use std::process::Stdio;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use reqwest::Method;
use rowlock_client::types::EventId;
use rowlock_cluster_admin::token::{self, Role};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::state::{self, Running};
use rowlock_cluster_base::error::{Usage, usage};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::crowd::check::{self, Wrong};
use crate::crowd::http::Caller;
use crate::crowd::order::{Draw, seed};
use crate::crowd::{End, Part, Seen, now_ms, person, subject};
use crate::workload::{cpu, setup};

const PEOPLE_MAX: u64 = 1_000_000;
const SECONDS_MAX: u64 = 3_600;
/// Files that a process needs besides its connections.
const OTHER_FILES: u64 = 500;
/// Open pages that one API server takes.
const PAGES_PER_API: u64 = 8_000;
/// Time from the request to open the room until it opens.
const OPENS_IN_MS: u64 = 5_000;
/// Time between the last arrival and the draw.
const DRAW_AFTER_MS: u64 = 5_000;
/// Time for the last people who were let in to buy.
const LAST_MS: u64 = 20_000;
const PASS_S: u64 = 900;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Number of simulated buyers. Each keeps a page open.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=PEOPLE_MAX))]
    people: u64,
    /// Seconds within which all arrive. Their order is drawn after that.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=SECONDS_MAX))]
    within: u64,
    /// Seconds for which buyers are admitted after the draw.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=SECONDS_MAX))]
    seconds: u64,
    /// Number of buyers admitted per minute.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate_per_minute: u32,
    /// Seats of the event.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u32).range(1..=20_000))]
    seats: u32,
    /// Task of one process of several, as JSON.
    #[arg(long, hide = true)]
    pub part: Option<String>,
}

/// Result of the run.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    pub people: u64,
    pub api_servers: usize,
    /// People who entered, and those of them who were let in.
    pub entered: u64,
    pub admitted: u64,
    pub bought: u64,
    pub gave_back: u64,
    pub gave_up: u64,
    pub on_waitlist: u64,
    pub waiting: u64,
    pub failed: u64,
    /// Time from the request to enter until its answer.
    pub enter_p50_ms: u64,
    pub enter_p99_ms: u64,
    /// Time from a person's admission until their page shows it.
    pub heard_p50_ms: u64,
    pub heard_p99_ms: u64,
    /// Messages to each person.
    pub(crate) messages_each: f64,
    /// Memory of the API servers for each open page.
    pub page_kib: f64,
    /// Processors that were busy, first while people arrived, then while they were let in.
    pub nodes_cpu: [f64; 2],
    pub apis_cpu: [f64; 2],
    /// People who tried to buy before their turn, and were refused.
    pub stopped: u64,
    #[serde(flatten)]
    pub wrong: Wrong,
}

fn playground(context: &Context) -> anyhow::Result<(Running, token::TokenKey)> {
    let directory = context.directory();
    let running =
        state::read(&directory)?.filter(|running| !running.apis.is_empty()).ok_or_else(|| {
            Usage(
                "rowctl crowd requires a playground with API servers: name one with --data"
                    .to_owned(),
            )
        })?;
    let key = token::read_key(&directory.token_key())?;
    Ok((running, key))
}

/// Runs a crowd, and returns whether the room kept its rules. `show` gets the summary before the event's sale is
/// ended, which may fail.
pub async fn run(
    args: &Args,
    context: &Context,
    show: impl FnOnce(&Summary) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    let (running, key) = playground(context)?;
    let room = PAGES_PER_API * running.apis.len() as u64;
    if args.people > room {
        let more = args.people.div_ceil(PAGES_PER_API);
        usage!(
            "{} people need {more} API servers: start the playground with --apis {more}",
            args.people
        );
    }
    let client = context.connect().await?;
    let progress = context.reporter.progress("making the event");
    let events =
        setup::events(&client, 1, args.seats, &progress).await.context("create the test events")?;
    progress.finish_and_clear();
    let event = *events.first().context("no event was made")?;
    let organiser = caller(&running, 0, key.sign(Role::Organiser, "crowd")?, u64::MAX)?;
    let times = Times::of(args);
    let secret = open(&organiser, event, args, &times).await?;
    let before = Servers::look(&running)?;
    let children = start(args, context, &running, event, &times)?;

    context.reporter.note("simulated buyers are arriving");
    sleep_until(times.draw_ms).await;
    let arrived = Servers::look(&running)?;
    let queue = client.queue(event).await?.value;
    context.reporter.note(&format!(
        "{} buyers have entered the waiting room; drawing their order",
        queue.entries
    ));
    let public_value: [u8; 32] = rand::random();
    draw(&organiser, event, &secret, &public_value).await?;
    let people = collect(children).await?;
    let over = Servers::look(&running)?;

    context.reporter.note("verifying the bookings");
    let queue = client.queue(event).await?.value;
    let expected = seed(&secret, &public_value);
    anyhow::ensure!(
        queue.seed == Some(expected),
        "the waiting room's seed does not match the draw"
    );
    let draw = Draw { seed: expected, entries: queue.drawn };
    let bookings = client.all_bookings(event).await?;
    let (without_turn, double_sales) = check::bookings(&bookings, &people, PASS_S * 1_000);
    let jumped = people.iter().filter(|seen| seen.jumped).count() as u64;
    let out_of_order = check::out_of_order(&draw, &people);
    let wrong = Wrong { out_of_order, without_turn: without_turn + jumped, double_sales };
    let summary = summary(&people, wrong, [&before, &arrived, &over]);
    let summary = Summary { api_servers: running.apis.len(), ..summary };
    show(&summary)?;
    setup::end(&client, &events).await?;
    Ok(summary.wrong == Wrong::default())
}

/// Times of the phases, in milliseconds since 1970.
struct Times {
    opens_ms: u64,
    draw_ms: u64,
    until_ms: u64,
}

impl Times {
    fn of(args: &Args) -> Self {
        let opens_ms = now_ms() + OPENS_IN_MS;
        let draw_ms = opens_ms + args.within * 1_000 + DRAW_AFTER_MS;
        Self { opens_ms, draw_ms, until_ms: draw_ms + args.seconds * 1_000 }
    }
}

fn time(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.unwrap_or_default().to_string()
}

async fn sleep_until(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms.saturating_sub(now_ms()))).await;
}

/// Returns a client of the API server with this number.
fn caller(
    running: &Running,
    number: usize,
    token: String,
    until_ms: u64,
) -> anyhow::Result<Caller> {
    let api = running.apis.get(number).context("there is no API server")?;
    let http = rowlock_cluster_base::socket::http().build()?;
    Ok(Caller { http, base: format!("http://{}/api/v1", api.http), token, until_ms })
}

/// Opens the waiting room, and gives the secret of its draw.
async fn open(
    organiser: &Caller,
    event: EventId,
    args: &Args,
    times: &Times,
) -> anyhow::Result<Vec<u8>> {
    let source = "32 bytes that rowctl draws after entries have closed";
    let room = json!({
        "opensAt": time(times.draw_ms),
        "draw": {"opensAt": time(times.opens_ms), "publicSource": source},
        "admission": {"ratePerMinute": args.rate_per_minute, "passSeconds": PASS_S},
    });
    let path = format!("/events/{event}/queue");
    let opened = done(organiser.json(Method::POST, &path, Some(&room)).await)?;
    hex::decode(opened["secret"].as_str().unwrap_or_default()).context("read the draw's secret")
}

/// Makes the draw. Entries close by the cluster's clock, which may be a moment behind.
async fn draw(
    organiser: &Caller,
    event: EventId,
    secret: &[u8],
    public_value: &[u8],
) -> anyhow::Result<()> {
    const TRIES_MAX: u32 = 50;
    let path = format!("/events/{event}/queue");
    let value = json!({"publicValue": hex::encode(public_value)});
    let mut tries = 0;
    loop {
        let fixed =
            organiser.json(Method::PUT, &format!("{path}/public-value"), Some(&value)).await;
        match done(fixed) {
            Ok(_) => break,
            Err(error) if tries >= TRIES_MAX => return Err(error),
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
        tries += 1;
    }
    let secret = json!({"secret": hex::encode(secret)});
    done(organiser.json(Method::POST, &format!("{path}/reveal"), Some(&secret)).await)?;
    Ok(())
}

fn done(answer: Option<(u16, Value)>) -> anyhow::Result<Value> {
    let (status, answer) = answer.context("the API server does not answer")?;
    anyhow::ensure!((200..300).contains(&status), "{status}: {answer}");
    Ok(answer)
}

/// Starts as many processes as it takes for each to have a connection for each of its people.
fn start(
    args: &Args,
    context: &Context,
    running: &Running,
    event: EventId,
    times: &Times,
) -> anyhow::Result<Vec<Child>> {
    let (_, files) = getrlimit(Resource::RLIMIT_NOFILE).context("read the limit of open files")?;
    let each = files.saturating_sub(OTHER_FILES).max(1);
    let parts = args.people.div_ceil(each);
    let program = std::env::current_exe().context("find this program")?;
    let mut children = Vec::new();
    let (mut first, mut left) = (0, args.people);
    for number in 0..parts {
        let count = left.div_ceil(parts - number);
        let part = Part {
            event: event.to_string(),
            first: u32::try_from(first)?,
            count: u32::try_from(count)?,
            from_ms: times.opens_ms + 1_000,
            within_ms: args.within * 1_000,
            until_ms: times.until_ms,
            pass_ms: PASS_S * 1_000,
            apis: running.apis.iter().map(|api| api.http.clone()).collect(),
        };
        let child = Command::new(&program)
            .args(["--output", "json", "--data"])
            .arg(context.directory().root())
            .args(["crowd", "--part", &serde_json::to_string(&part)?])
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        children.push(child.context("start a worker process")?);
        (first, left) = (first + count, left - count);
    }
    Ok(children)
}

async fn collect(children: Vec<Child>) -> anyhow::Result<Vec<Seen>> {
    let mut people = Vec::new();
    for output in join_all(children.into_iter().map(Child::wait_with_output)).await {
        let output = output.context("wait for a worker process")?;
        anyhow::ensure!(output.status.success(), "a worker process failed");
        let part: Vec<Seen> =
            serde_json::from_slice(&output.stdout).context("parse a worker process's results")?;
        people.extend(part);
    }
    Ok(people)
}

/// Runs the people of one process, and returns their observations.
pub async fn people(part: &Part, context: &Context) -> anyhow::Result<Vec<Seen>> {
    let (_, key) = playground(context)?;
    let (_, files) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, files, files).context("raise the limit of open files")?;
    let http = rowlock_cluster_base::socket::http().build()?;
    let mut lives = Vec::new();
    for number in part.first..part.first + part.count {
        let api = &part.apis[number as usize % part.apis.len()];
        let caller = Caller {
            http: http.clone(),
            base: format!("http://{api}/api/v1"),
            token: key.sign(Role::Customer, &subject(number))?,
            until_ms: part.until_ms + LAST_MS,
        };
        let part = part.clone();
        lives.push(tokio::spawn(async move { person::live(caller, &part, number).await }));
    }
    let seen: Result<Vec<Seen>, _> = join_all(lives).await.into_iter().collect();
    seen.context("a simulated buyer failed")
}

/// Resources that the servers have used up to a moment.
struct Servers {
    at_ms: u64,
    nodes: Duration,
    apis: Duration,
    apis_kib: u64,
}

impl Servers {
    fn look(running: &Running) -> anyhow::Result<Self> {
        let nodes: Vec<u32> = running.nodes.iter().map(|node| node.pid).collect();
        let apis: Vec<u32> = running.apis.iter().map(|api| api.pid).collect();
        Ok(Self {
            at_ms: now_ms(),
            nodes: cpu::used_by(&nodes).context("measure the nodes' CPU time")?,
            apis: cpu::used_by(&apis).context("measure the API servers' CPU time")?,
            apis_kib: apis.iter().map(|pid| cpu::memory_kib(*pid)).sum::<std::io::Result<u64>>()?,
        })
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts far below 2^52")]
fn summary(people: &[Seen], wrong: Wrong, [before, arrived, over]: [&Servers; 3]) -> Summary {
    let ended = |end| people.iter().filter(|seen| seen.end == end).count() as u64;
    let entered = people.iter().filter(|seen| seen.entry.is_some()).count() as u64;
    let admitted = people.iter().filter(|seen| seen.admitted_ms.is_some()).count() as u64;
    let quantile = |of: fn(&Seen) -> Option<u64>, percent: usize| {
        let mut all: Vec<u64> = people.iter().filter_map(of).collect();
        all.sort_unstable();
        all.get(all.len() * percent / 100).copied().unwrap_or(0)
    };
    let enter = |seen: &Seen| seen.entry.map(|_| seen.enter_ms);
    let round = |value: f64| (value * 100.0).round() / 100.0;
    let cores = |from: &Servers, to: &Servers, of: fn(&Servers) -> Duration| {
        let took = of(to).saturating_sub(of(from)).as_secs_f64();
        round(took * 1_000.0 / (to.at_ms - from.at_ms).max(1) as f64)
    };
    let messages: u64 = people.iter().map(|seen| u64::from(seen.places)).sum();
    Summary {
        people: people.len() as u64,
        api_servers: 0,
        entered,
        admitted,
        bought: ended(End::Bought),
        gave_back: ended(End::GaveBack),
        gave_up: ended(End::GaveUp),
        on_waitlist: ended(End::OnWaitlist),
        waiting: ended(End::Waiting),
        failed: ended(End::Failed) + ended(End::Outside),
        enter_p50_ms: quantile(enter, 50),
        enter_p99_ms: quantile(enter, 99),
        heard_p50_ms: quantile(|seen| seen.heard_ms, 50),
        heard_p99_ms: quantile(|seen| seen.heard_ms, 99),
        messages_each: round(messages as f64 / entered.max(1) as f64),
        page_kib: round(
            arrived.apis_kib.saturating_sub(before.apis_kib) as f64 / entered.max(1) as f64,
        ),
        nodes_cpu: [cores(before, arrived, |it| it.nodes), cores(arrived, over, |it| it.nodes)],
        apis_cpu: [cores(before, arrived, |it| it.apis), cores(arrived, over, |it| it.apis)],
        stopped: people.iter().filter(|seen| seen.stopped).count() as u64,
        wrong,
    }
}
