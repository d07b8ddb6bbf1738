//! Whole guest purchases through a playground's shop, and what they cost its servers.
//!
//! One group of buyers takes each step together, so that its cost can be told apart. Their commands share more log
//! entries than usual. So the total comes from a second group, who go at their own pace. Doors open later in both.
//!
//! Invariant: it uses only pages, routes and metrics that the previous release has too.

pub mod browser;
mod buyer;
pub mod cost;
mod inbox;
mod refunds;

use std::time::Duration;

use anyhow::Context as _;
use clap::ValueEnum as _;
use futures_util::{StreamExt as _, stream};
use rowlock_client::types::EventId;
use rowlock_client::{Client, key};
use rowlock_cluster_admin::token::{self, Role};
use rowlock_cluster_base::context::{Context, state};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_base::signals::Signals;
use rowlock_cluster_import::hall::LOAD_SEATS_MAX;
use serde::Serialize;
use tokio::time::Instant;

use self::browser::Browser;
use self::buyer::Buyer;
pub use self::buyer::Step;
pub use self::cost::Cost;
use self::cost::Servers;
use self::inbox::Inbox;
use super::{Kind, audit, measure, setup};

const PURCHASES_DEFAULT: u32 = 400;
const PURCHASES_MAX: u32 = 100_000;
const SEATS_DEFAULT: u32 = 20_000;
const CLIENTS_DEFAULT: u64 = 16;
/// Purchases before the measurement, which load fonts and fill caches.
const WARM_UP: usize = 4;
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default, PartialEq, Eq, clap::Args)]
#[group(id = "purchase")]
pub struct Args {
    /// Purchase: number of buyers who take each step together, and of those who go at their own pace [default: 400].
    /// With --rate, there are only the latter, for --seconds.
    #[arg(long, conflicts_with = "rate", value_parser = clap::value_parser!(u32).range(1..=i64::from(PURCHASES_MAX)))]
    purchases: Option<u32>,
    /// Purchase: seats of the hall [default: 20000].
    #[arg(long, value_parser = clap::value_parser!(u32).range(100..=i64::from(LOAD_SEATS_MAX)))]
    seats: Option<u32>,
    /// Purchase: leave out the steps after this one.
    #[arg(long, value_enum, value_name = "STEP")]
    last_step: Option<Step>,
    /// Purchase: be the mail server of a playground that was started with this --smtp-port.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    smtp_port: Option<u16>,
    /// Purchase: time that this mail server takes for each email [default: 200].
    #[arg(long, requires = "smtp_port", value_name = "MS", value_parser = clap::value_parser!(u64).range(..=10_000))]
    smtp_delay_ms: Option<u64>,
    /// Purchase: cancel the events afterwards, and measure the time until all buyers are refunded.
    #[arg(long)]
    cancel: bool,
}

/// Result of the workload. All but `steps` is about the buyers who went at their own pace.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    pub workload: Kind,
    pub purchases: usize,
    /// Buyers who stopped at a step, or got no email. Here both groups count.
    pub failed: usize,
    /// Purchases a second, without the door.
    pub purchases_per_s: f64,
    /// The cost of one purchase.
    pub total: Cost,
    pub steps: Vec<StepCost>,
    pub hold_p99_ms: f64,
    pub payment_p99_ms: f64,
    /// Time from the answer to a payment until its email was written or accepted.
    pub email_lag_p50_ms: f64,
    pub email_lag_max_ms: f64,
    pub double_sales: u64,
    /// With `--cancel`, the time until all buyers of both groups were refunded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refunds_s: Option<f64>,
}

#[derive(Clone, Debug, Serialize)]
pub struct StepCost {
    pub step: Step,
    #[serde(flatten)]
    pub cost: Cost,
}

/// Runs the workload, and returns whether every purchase was completed and kept.
pub async fn run(
    args: &measure::Args,
    context: &Context,
    show: impl FnOnce(&Summary) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    let running = state::read(&context.directory())?.filter(|_| context.endpoints.is_empty());
    let running = running.filter(|it| !it.apis.is_empty()).ok_or_else(|| {
        Usage(
            "the purchase workload requires a playground with an API server: name one with --data"
                .to_owned(),
        )
    })?;
    let own = &args.purchase;
    let count =
        args.rate.map_or(own.purchases.unwrap_or(PURCHASES_DEFAULT).into(), |it| it * args.seconds);
    if count > PURCHASES_MAX.into() {
        usage!("--rate times --seconds must be at most {PURCHASES_MAX} purchases");
    }
    let last = own.last_step.unwrap_or(Step::Scans);
    if own.cancel && last < Step::Payment {
        usage!("--cancel measures refunds, so --last-step must be payment or later");
    }
    let count = usize::try_from(count)?;
    let client = context.connect().await?.with_call_timeout(REQUEST_TIME_MAX);
    super::builds::warn_of_development_builds(context).await?;

    let http = rowlock_cluster_base::socket::http().redirect(reqwest::redirect::Policy::none());
    let http = http.timeout(REQUEST_TIME_MAX).build()?;
    let inbox = match own.smtp_port {
        Some(port) => {
            let delay = Duration::from_millis(own.smtp_delay_ms.unwrap_or(200));
            Inbox::listen(port, delay).await.with_context(|| format!("listen at port {port}"))?
        }
        None => Inbox::of_folder(context.directory().mail()).context(
            "read the playground's emails; if it was started with --smtp-port, pass that here too",
        )?,
    };
    let door =
        token::read_key(&context.directory().token_key())?.sign(Role::Door, "workload-door")?;
    let usual_clients = if args.rate.is_some() { count as u64 } else { CLIENTS_DEFAULT };
    let mut shop = Shop {
        servers: Servers {
            http: http.clone(),
            nodes: running.nodes.iter().map(|it| it.pid).collect(),
            apis: running.apis.iter().map(|it| it.pid).collect(),
            metrics: metrics_addresses(&running.nodes).await?,
        },
        inbox,
        door,
        steps: Step::value_variants().iter().copied().filter(|step| *step <= last).collect(),
        clients: usize::try_from(args.clients.unwrap_or(usual_clients))?,
    };

    let all = WARM_UP + if args.rate.is_some() { count } else { 2 * count };
    let seats = own.seats.unwrap_or(SEATS_DEFAULT);
    let progress = context.reporter.progress("making events");
    let events = setup::events(&client, all.div_ceil(seats as usize / 2), seats, &progress).await;
    let events = events.context("create the test events")?;
    progress.finish_and_clear();
    let pairs = events
        .iter()
        .flat_map(|&event| (0..seats / 2).map(move |it| (event, [2 * it, 2 * it + 1])));
    // New addresses, since a guest who has bought before costs less.
    let run = key::request_key().0 >> 64;
    let buyers = pairs.zip(running.apis.iter().cycle()).take(all).enumerate();
    let buyers = buyers.map(|(number, ((event, seats), api))| {
        let email = format!("buyer-{number}-{run:x}@example.org");
        Buyer::new(Browser::new(http.clone(), &api.http), event, seats, email)
    });

    let buyers = buyers.collect();
    let measured = async {
        let (mut summary, is_clean) =
            shop.measure(context, (&client, &events), buyers, (count, args.rate)).await?;
        if own.cancel {
            context.reporter.note("waiting for the refunds");
            let took = refunds::cancel_and_wait(&client, &events).await?;
            summary.refunds_s = Some((took.as_secs_f64() * 10.0).round() / 10.0);
        }
        anyhow::Ok((summary, is_clean))
    };
    let measured =
        Signals::catch()?.cancel(Box::pin(measured)).await.context("interrupted").flatten();
    let is_cancelled = own.cancel && measured.is_ok();
    let outcome = measured.and_then(|(summary, is_clean)| show(&summary).map(|()| is_clean));
    if !args.keep
        && !is_cancelled
        && let Err(error) =
            setup::end(&client.with_call_timeout(Duration::from_secs(3)), &events).await
    {
        context.reporter.note(&format!("some events of the load are still on sale: {error:#}"));
    }
    outcome
}

/// Asks each node where it serves its metrics, which no other knows.
async fn metrics_addresses(nodes: &[state::NodeProcess]) -> anyhow::Result<Vec<String>> {
    let mut addresses = Vec::new();
    for node in nodes {
        let map =
            rowlock_cluster_admin::client(vec![node.grpc.clone()], REQUEST_TIME_MAX).await?.map();
        let own = map.nodes.into_iter().map(|it| it.metrics_addr).find(|it| !it.is_empty());
        addresses.push(own.with_context(|| format!("node {} serves no metrics", node.id))?);
    }
    Ok(addresses)
}

struct Shop {
    servers: Servers,
    inbox: Inbox,
    /// Token of the door's staff.
    door: String,
    steps: Vec<Step>,
    clients: usize,
}

impl Shop {
    /// The last `count` buyers go at their own pace, and begin at this `rate` if there is one.
    async fn measure(
        &mut self,
        context: &Context,
        (client, events): (&Client, &[EventId]),
        mut buyers: Vec<Buyer>,
        (count, rate): (usize, Option<u64>),
    ) -> anyhow::Result<(Summary, bool)> {
        let (first, rest) = buyers.split_at_mut(WARM_UP);
        let (together, free) = rest.split_at_mut(rest.len() - count);
        context.reporter.note("warming up");
        self.whole(first, None).await?;
        if let Some(failure) = first.iter_mut().find_map(|it| it.failure.take()) {
            return Err(failure.context("a first purchase failed"));
        }
        let mut steps = Vec::new();
        for step in if together.is_empty() { Vec::new() } else { self.steps.clone() } {
            context.reporter.note(&format!("measuring the step {step}"));
            let (cost, _) = self.take(together, &[step], None).await?;
            steps.push(StepCost { step, cost: cost.for_one_of(count) });
        }
        context.reporter.note("measuring whole purchases");
        let (total, took) = self.whole(free, rate).await?;
        let purchases = free.iter().filter(|it| it.failure.is_none()).count();
        let lag = |it: &Buyer| {
            Some(self.inbox.arrival(&it.email)?.at.duration_since(it.paid?.1).unwrap_or_default())
        };
        let [hold_p99_ms, payment_p99_ms, email_lag_p50_ms, email_lag_max_ms] = [
            percentile_ms(free.iter().filter_map(|it| it.hold_took), 99),
            percentile_ms(free.iter().filter_map(|it| Some(it.paid?.0)), 99),
            percentile_ms(free.iter().filter_map(lag), 50),
            percentile_ms(free.iter().filter_map(lag), 100),
        ];

        context.reporter.note("verifying the bookings");
        let kept =
            Vec::from_iter(buyers.iter().filter_map(|it| Some((it.booking?, it.seats.to_vec()))));
        let found = audit::audit(client, events, &kept).await?;
        let failures = Vec::from_iter(buyers.iter().filter_map(|it| it.failure.as_ref()));
        if let Some(first) = failures.first() {
            context
                .reporter
                .note(&format!("{} purchases failed, the first at {first:#}", failures.len()));
        }
        let violations = found.violations();
        violations.iter().for_each(|what| context.reporter.note(what));
        let summary = Summary {
            workload: Kind::Purchase,
            purchases,
            failed: failures.len(),
            purchases_per_s: (purchases as f64 * 10.0 / took.as_secs_f64()).round() / 10.0,
            total: total.for_one_of(purchases),
            steps,
            hold_p99_ms,
            payment_p99_ms,
            email_lag_p50_ms,
            email_lag_max_ms,
            double_sales: found.double_sales,
            refunds_s: None,
        };
        Ok((summary, failures.is_empty() && violations.is_empty()))
    }

    /// Lets the buyers take all steps at their own pace. Returns their cost, and the time that they took in the shop.
    async fn whole(
        &mut self,
        buyers: &mut [Buyer],
        rate: Option<u64>,
    ) -> anyhow::Result<(Cost, Duration)> {
        let (at_door, in_shop): (Vec<_>, Vec<_>) =
            self.steps.iter().partition(|it| **it == Step::Scans);
        let (mut cost, took) = self.take(buyers, &in_shop, rate).await?;
        if !at_door.is_empty() {
            cost = cost + self.take(buyers, &at_door, None).await?.0;
        }
        Ok((cost, took))
    }

    /// Returns the cost of these steps of all buyers, and the time until the last was answered.
    async fn take(
        &mut self,
        buyers: &mut [Buyer],
        steps: &[Step],
        rate: Option<u64>,
    ) -> anyhow::Result<(Cost, Duration)> {
        let Self { servers, inbox, door, clients, .. } = self;
        if steps.contains(&Step::Scans) {
            stream::iter(&mut *buyers).for_each_concurrent(*clients, Buyer::read_codes).await;
        }
        let (mut took, mut bytes, door) = (Duration::ZERO, 0, door.as_str());
        let work = async {
            let began = Instant::now();
            let numbered = stream::iter((0_u64..).zip(&mut *buyers));
            let buy = async |(number, buyer): (u64, &mut Buyer)| {
                let Some(rate) = rate else { return buyer.take(steps, door).await };
                let due = began + Duration::from_micros(number * 1_000_000 / rate);
                tokio::time::sleep_until(due).await;
                // The wait for a free client belongs to the first latency that is reported.
                let late = due.elapsed();
                buyer.take(steps, door).await;
                buyer.hold_took = buyer.hold_took.map(|took| took + late);
            };
            numbered.for_each_concurrent(*clients, buy).await;
            took = began.elapsed();
            bytes = buyers.iter_mut().map(|it| std::mem::take(&mut it.browser.received)).sum();
            if steps.contains(&Step::Payment) {
                bytes += await_emails(inbox, buyers).await.context("read the emails")?;
            }
            Ok(())
        };
        let cost = servers.cost_of(work).await?;
        Ok((Cost { bytes: bytes as f64, ..cost }, took))
    }
}

/// Waits for the emails of those who have paid, and returns their size. A buyer without one has failed.
async fn await_emails(inbox: &mut Inbox, buyers: &mut [Buyer]) -> std::io::Result<usize> {
    let paid = buyers.iter().filter(|it| it.paid.is_some());
    inbox.wait_for(paid.map(|it| it.email.as_str()).collect()).await?;
    let mut bytes = 0;
    for buyer in buyers.iter_mut().filter(|it| it.paid.is_some()) {
        match inbox.arrival(&buyer.email) {
            Some(email) => bytes += email.bytes,
            None => buyer.failure = Some(anyhow::anyhow!("the ticket email, which did not arrive")),
        }
    }
    Ok(bytes)
}

/// Returns 0 if there are no times.
fn percentile_ms(times: impl Iterator<Item = Duration>, percent: usize) -> f64 {
    let mut times: Vec<_> = times.collect();
    times.sort_unstable();
    let time = times.get((times.len() * percent).div_ceil(100).saturating_sub(1));
    time.map_or(0.0, |time| (time.as_secs_f64() * 1e4).round() / 10.0)
}
