//! After a restore: compares the payments since the restored moment with the provider's.
//!
//! A restore registers the consumer `restore-MOMENT` in each shard. The server that has its lease reads the provider's
//! charges and refunds since the earliest moment, records lost refunds (`lost_refunds`), lists charges that no booking
//! has (`unmatched`), and unregisters the consumer. It starts no refund for a lost charge.
//!
//! `rowctl lost-sale search` asks for the same in a running cluster, with the consumer `restore-MOMENT-REQUESTED` in the
//! first shard. A lost booking's number may be in use again there, so bookings are found only by their whole id.
//!
//! Only the server that reconciles the first shard asks for the lease. The others just keep reading the markers.
//!
//! The code handles these failures:
//! - The server dies: the name of the lease's holder has the progress, and the next holder continues there.
//! - The server lacks a provider that others have, and would find none of its payments: it leaves the work to them.
//! - A slow server works on after its lease ended: recording a refund twice changes nothing.
//! - The provider or the cluster does not answer: the page is read again after a pause.
//! - A ticket is scanned, or a booking refunded, before its turn: [`check_booking`] compares that booking first.
//! - A payment was under way in the backup, and was charged and refunded since: it is finished first.
//! - A hold of the backup was paid and refunded since: it is released, because paying it again would find that charge.
//! - The cluster is restored again before this is done: both consumers are in it, and the earlier moment counts.
//! - Shards end at different times: the earliest marker moves to the first shard, which also has the list. So no backup
//!   has an incomplete list without its marker.
//! - A lost payment succeeds, or shows at the provider, only after the comparison: its webhook lists it.
//! - More is lost during a comparison, in pages that it has read: each search is carried out in full, one at a time.
//! - A sale is made meanwhile: its booking has the intent before the charge, and is read after the charge.

use std::fmt;
use std::time::Duration;

use api_base::fault_log::Fault;
use api_base::time;
use api_payments::provider::{self, ActivePayment, Charge, Intent, IntentState, with_timeout};
use api_payments::saga::{ResumeReason, attached_intent_id};
use api_payments::traffic::Work;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::consumers::Consumer;
use rowlock_client::key::request_key;
use rowlock_client::restores::{LostSale, LostSaleState};
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, ShardId};
use rowlock_client::{Answered, CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::lost_sale_searches::SEARCHED;
use rowlock_facts::attributes::names::LostSaleSearches;
use rowlock_proto::backup::{RESTORE_CONSUMER, restores};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::lost_refunds::{self, Outcome};
use super::lost_sales::{find_booking, has_charge};
use super::ownership::is_foreign;
use super::paid::{is_already_paid, is_in_payment};
use super::quota;
use super::reconcile::{consumer_with_more_providers, reconcile_booking};
use super::shares::Shares;
use super::unmatched::{self, List};
use crate::app::App;
use crate::app::supervisor::supervise;

const WAITING: Fault = Fault::warning(
    "the comparison of payments waits for a server with all providers",
    "the comparison of payments no longer waits for a provider",
);
const RECONCILING: Fault = Fault::warning(
    "reconciling payments after the restore failed; retrying",
    "reconciling payments after the restore works again",
);

/// The comparison begins this long before the restored moment, since the provider's clock may differ from the cluster's.
const MARGIN_MS: u64 = 10 * 60 * 1_000;
const LEASE: Duration = Duration::from_secs(30);
const RENEW_AFTER: Duration = Duration::from_secs(10);
/// Pause after a failure, and while another server has the lease.
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Time between two checks for a new search in a small fleet. The feed usually reports it sooner.
const SEARCH_POLL: Duration = Duration::from_secs(5);
/// Providers repeat a webhook for three days.
const LATE_CHARGE_MS_MAX: u64 = 3 * 24 * 60 * 60 * 1_000;
/// Longest time that a door waits for the provider.
const CHECK_TIME_MAX: Duration = Duration::from_secs(2);
const PAGE_BOOKINGS: u32 = 200;

/// Repairs divided orders for the named search. The caller passes it in, since `orders` imports this module.
pub type CheckMoves = for<'a> fn(&'a App, &'a str) -> BoxFuture<'a, Result<(), Error>>;

/// Reason to read a page again later.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Cluster(#[from] Error),
    #[error(transparent)]
    Provider(#[from] provider::Error),
    #[error("booking {0} is charged, and its payment is not finished yet")]
    StillPaying(BookingId),
    #[error("the consumer {0} names a payment provider that this server lacks")]
    MissingProvider(String),
}

/// A consumer that a restore or a search registered.
#[derive(Debug)]
struct Marker {
    /// Start of the period to compare.
    since_ms: u64,
    shard: ShardId,
    consumer: Consumer,
    is_search: bool,
}

impl Marker {
    fn of(shard: ShardId, consumer: Consumer) -> Option<Self> {
        let mut times = consumer.name.strip_prefix(RESTORE_CONSUMER)?.split('-');
        let moment_ms: u64 = times.next()?.parse().ok()?;
        let requested_ms = times.next().map(str::parse::<u64>).transpose().ok()?;

        let is_search = requested_ms.is_some();
        if times.next().is_some() || (is_search && shard != ShardId(0)) {
            return None;
        }
        Some(Self { since_ms: moment_ms.saturating_sub(MARGIN_MS), shard, consumer, is_search })
    }
}

/// Progress of the comparison, as it is stored in the name of the lease's holder.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    pub compared: u32,
    pub recorded: u32,
    pub unresolved: u32,
    pub next: Cursor,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cursor {
    /// A page of the provider's activity.
    Provider(String),
    /// For a provider that lists no refunds: the bookings after `seq` of the event `after`, or with `seq` 0 those of
    /// the shard's next event.
    Bookings { shard: u32, after: Option<EventId>, seq: u32 },
}

impl Default for Cursor {
    fn default() -> Self {
        Self::Provider(String::new())
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{} ", self.compared, self.recorded, self.unresolved)?;
        match &self.next {
            Cursor::Provider(cursor) => write!(f, "provider:{cursor}"),
            Cursor::Bookings { shard, after, seq } => {
                write!(f, "bookings:{shard}:{seq}:")?;
                after.map_or(Ok(()), |event| write!(f, "{event}"))
            }
        }
    }
}

impl Progress {
    pub fn of_holder(holder: &str) -> Option<Self> {
        let (counts, next) = holder.split_once(' ')?.1.split_once(' ')?;
        let mut counts = counts.split('/').map(|count| count.parse::<u32>().ok());
        let next = match next.split_once(':')? {
            ("provider", cursor) => Cursor::Provider(cursor.to_owned()),
            (_, position) => {
                let (shard, (seq, after)) = position
                    .split_once(':')
                    .and_then(|(shard, it)| Some((shard, it.split_once(':')?)))?;
                let after = after.parse().ok();
                Cursor::Bookings { shard: shard.parse().ok()?, after, seq: seq.parse().ok()? }
            }
        };
        let (compared, recorded, unresolved) = (counts.next()??, counts.next()??, counts.next()??);
        Some(Self { compared, recorded, unresolved, next })
    }

    fn count(&mut self, outcome: Outcome) {
        self.compared += 1;
        self.recorded += u32::from(outcome == Outcome::RefundRecorded);
        self.unresolved += u32::from(outcome == Outcome::Unresolved);
    }
}

/// Runs until `stop`.
pub async fn run(app: App, check_moves: CheckMoves, stop: CancellationToken) {
    supervise(app.clone(), "restore", move |_| {
        let (app, stop) = (app.clone(), stop.clone());
        async move {
            Box::pin(stop.run_until_cancelled(watch(&app, check_moves))).await;
        }
        .boxed()
    })
    .await;
}

async fn watch(app: &App, check_moves: CheckMoves) {
    loop {
        let is_done = read_markers(app).await.is_ok_and(|markers| markers.is_empty());
        if is_done {
            while !has_marker(app).await {
                until_markers_may_differ(app, SEARCH_POLL).await;
            }
        } else if app.reconciled_shards.contains(ShardId(0)) {
            Box::pin(reconcile(app, check_moves)).await;
        } else {
            tokio::select! {
                () = until_markers_may_differ(app, RETRY_AFTER) => {}
                () = app.reconciled_shards.until_on_duty(ShardId(0)) => {}
            }
        }
    }
}

/// Waits until the feed reports a marker, or for an interval that grows with the fleet, since the feed may have a gap.
async fn until_markers_may_differ(app: &App, interval: Duration) {
    let reported = app.pending_restore.markers_changed.notified();
    tokio::time::timeout(app.fleet.poll_interval(interval), reported).await.ok();
}

pub(super) async fn has_marker(app: &App) -> bool {
    let Ok(consumers) = app.inventory.consumers(ShardId(0)).await else { return false };
    consumers.value.into_iter().any(|consumer| Marker::of(ShardId(0), consumer).is_some())
}

/// Returns once no restore or search is left to compare, or after a failure if another server has the first shard.
pub async fn reconcile(app: &App, check_moves: CheckMoves) {
    let server = format!("api-{:08x}", rand::random::<u32>());
    let mut progress = Progress::default();
    let mut marker_name = String::new();
    loop {
        let turn = async {
            let mut markers = read_markers(app).await?.into_iter();
            let Some(marker) = markers.next() else { return Ok(true) };
            if let Some(consumer) = consumer_with_more_providers(app).await? {
                return Err(Failure::MissingProvider(consumer));
            }
            app.faults.succeeded(WAITING, "");

            if marker.shard != ShardId(0) {
                app.inventory.register_consumer(ShardId(0), &marker.consumer.name, None).await?;
                return Ok(false);
            }
            // The earliest restore's marker covers the other restores, and each makes its shard keep the feed.
            for other in markers.filter(|other| !other.is_search) {
                app.inventory.unregister_consumer(other.shard, &other.consumer.name).await?;
            }

            if marker_name != marker.consumer.name {
                marker_name.clone_from(&marker.consumer.name);
                progress = Progress::default();
            }
            // Between two checkpoints there is no lease, so the progress that was read last is kept.
            if let Some(lease) = &marker.consumer.lease {
                progress = Progress::of_holder(&lease.holder).unwrap_or_default();

                // A request could arrive during the holder's checkpoint, and would then take the lease from it.
                let now = time::now(app.inventory.stats(ShardId(0)).await?.at);
                if !lease.holder.starts_with(&server) && !now.has_reached(lease.until_ms) {
                    tokio::time::sleep(RETRY_AFTER).await;
                    return Ok(false);
                }
            }
            let holder = format!("{server} {progress}");
            let (server, marker) = (server.as_str(), &marker);
            let mut turn = Turn { app, marker, server, holder, lease: 0, renewed: Instant::now() };
            turn.renew().await?;
            if marker.is_search {
                Box::pin(turn.prepare_search(check_moves)).await?;
            }
            turn.work(&mut progress).await?;
            Ok::<_, Failure>(false)
        };
        match Box::pin(turn).await {
            Ok(true) => {
                app.faults.succeeded(WAITING, "");
                app.faults.succeeded(RECONCILING, "");
                return;
            }
            Ok(false) => continue,
            // Another server has the lease, or the cluster does not serve yet.
            Err(Failure::Cluster(error)) => {
                tracing::debug!(%error, "payment reconciliation after the restore is delayed; retrying");
            }
            Err(error @ Failure::MissingProvider(_)) => app.faults.failed(WAITING, "", error),
            Err(error) => {
                app.faults.failed(RECONCILING, "", error);
                // The first shard's new reconciler may reach the provider, and needs the marker's lease.
                if !app.reconciled_shards.contains(ShardId(0)) {
                    return;
                }
            }
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Returns the markers of all shards in their order of work, and tells this server's requests whether there is one.
async fn read_markers(app: &App) -> Result<Vec<Marker>, Error> {
    let mut markers = Vec::new();
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let consumers = app.inventory.consumers(shard).await?;
        markers
            .extend(consumers.value.into_iter().filter_map(|consumer| Marker::of(shard, consumer)));
        if restores(consumers.at.revision) == 0 {
            break;
        }
        // Stores the time of the restore while its markers exist.
        app.restore_times(consumers.at.revision).await?;
    }
    // A search that a backup caught half done must not stand in for the comparison after its restore.
    markers.sort_by_key(|marker| (marker.is_search, marker.since_ms, marker.shard));
    app.pending_restore.set(markers.iter().map(|marker| marker.since_ms).min());
    app.metrics.set_restore_pending(!markers.is_empty());
    Ok(markers)
}

/// The work of the server that has the lease.
struct Turn<'a> {
    app: &'a App,
    marker: &'a Marker,
    server: &'a str,
    holder: String,
    lease: u64,
    renewed: Instant,
}

impl Turn<'_> {
    async fn renew(&mut self) -> Result<(), Error> {
        let Marker { shard, consumer, .. } = self.marker;
        let leased = self.app.inventory.lease_consumer(*shard, &consumer.name, &self.holder, LEASE);
        self.lease = leased.await?.value.lease.map_or(0, |lease| lease.number);
        self.renewed = Instant::now();
        Ok(())
    }

    async fn save(&mut self, progress: &Progress) -> Result<(), Error> {
        let (Marker { shard, consumer, .. }, inventory) = (self.marker, &self.app.inventory);
        let (name, holder) = (consumer.name.as_str(), self.holder.as_str());
        // The consumer reads no changes, so the shard need not keep any for it.
        let revision = inventory.consumers(*shard).await?.at.revision;
        inventory.acknowledge(*shard, name, holder, self.lease, revision).await?;
        inventory.yield_consumer(*shard, name, holder, self.lease).await?;
        self.holder = format!("{} {progress}", self.server);
        self.renew().await
    }

    /// Checks the moves, and then has late webhooks list their charges. No charge may be listed before that check,
    /// since it may pay for an order on a shard that lost nothing.
    async fn prepare_search(&mut self, check_moves: CheckMoves) -> Result<(), Error> {
        let (app, marker) = (self.app, self.marker);
        let mut checking = check_moves(app, &marker.consumer.name);
        loop {
            match tokio::time::timeout(RENEW_AFTER, &mut checking).await {
                Ok(checked) => break checked?,
                Err(_) => self.renew().await?,
            }
        }

        let now_ms = time::now(app.inventory.stats(ShardId(0)).await?.at).ms();
        let patch = Patch::default().set(SEARCHED, now_ms);
        app.set_attributes(LostSaleSearches::of_cluster(), patch, CLUSTER, request_key()).await
    }

    async fn work(&mut self, saved: &mut Progress) -> Result<(), Failure> {
        let (app, Marker { since_ms, shard, consumer, .. }) = (self.app, self.marker);
        let (since, mut listed) = (time::rfc3339(*since_ms), List::default());
        let (mut progress, mut logged) = (saved.clone(), Instant::now());
        tracing::info!(
            since,
            compared = progress.compared,
            "reconciling payments after the restore"
        );
        loop {
            let (payments, next) = read_page(app, *since_ms, &progress.next).await?;
            for payment in &payments {
                if self.renewed.elapsed() >= RENEW_AFTER {
                    self.renew().await?;
                }
                progress
                    .count(Box::pin(compare_payment(app, &mut listed, payment, *since_ms)).await?);
            }
            let Some(next) = next else { break };
            progress.next = next;
            if !payments.is_empty() || self.renewed.elapsed() >= RENEW_AFTER {
                self.save(&progress).await?;
                saved.clone_from(&progress);
            }
            if logged.elapsed() >= RENEW_AFTER {
                logged = Instant::now();
                let Progress { compared, recorded, unresolved, .. } = progress;
                tracing::info!(
                    compared,
                    recorded,
                    unresolved,
                    "still reconciling payments after the restore"
                );
            }
        }
        app.inventory.unregister_consumer(*shard, &consumer.name).await?;
        let Progress { compared, recorded, unresolved, .. } = progress;
        if unresolved == 0 {
            tracing::info!(
                since,
                compared,
                recorded,
                unresolved,
                "payments are reconciled after the restore"
            );
        } else {
            tracing::error!(
                since,
                compared,
                recorded,
                unresolved,
                "payments are reconciled after the restore"
            );
        }
        Ok(())
    }
}

/// Returns the payments at `cursor`, and the next cursor.
async fn read_page(
    app: &App,
    since_ms: u64,
    cursor: &Cursor,
) -> Result<(Vec<ActivePayment>, Option<Cursor>), Failure> {
    let first_of = |shard| {
        let is_needed = !app.provider.lists_refunds(None) && shard < app.inventory.shard_count();
        is_needed.then_some(Cursor::Bookings { shard, after: None, seq: 0 })
    };
    let (shard, after, seq) = match cursor {
        Cursor::Provider(cursor) => {
            let turn = quota::await_turn(app, Work::Restore).await;
            let page = turn.run(with_timeout(app.provider.activity(since_ms, cursor))).await?;
            return Ok((page.payments, page.next.map(Cursor::Provider).or_else(|| first_of(0))));
        }
        Cursor::Bookings { shard, after, seq } => (*shard, *after, *seq),
    };
    let event = match after.filter(|_| seq > 0) {
        Some(event) => Some(event),
        None => app.inventory.event_ids_of(ShardId(shard), after, 1).await?.value.items.pop(),
    };
    let Some(event) = event else { return Ok((Vec::new(), first_of(shard + 1))) };
    let mut next = Cursor::Bookings { shard, after: Some(event), seq: 0 };
    // An archived event is over, and reading its bookings would load it from disk.
    if app.inventory.event(event).await?.value.life.archived_ms != 0 {
        return Ok((Vec::new(), Some(next)));
    }
    let page = app.inventory.bookings(event, seq, PAGE_BOOKINGS).await?.value;
    if let Some(last) = page.items.last().filter(|_| page.more) {
        next = Cursor::Bookings { shard, after: Some(event), seq: last.id.locator().seq() };
    }
    let payments = page.items.into_iter().filter(|booking| {
        (booking.state == BookingState::Confirmed || is_in_payment(booking))
            && attached_intent_id(&booking.intent).is_some()
            && !is_foreign(app, booking)
            && !app.provider.lists_refunds(Some(&booking.intent))
    });
    let payments = payments.map(|it| ActivePayment { intent: it.intent, charged_for: None });
    Ok((payments.collect(), Some(next)))
}

/// Returns the provider's answer; `None` if it does not know the payment. Fails if it may answer later.
fn known<T>(answer: Result<T, provider::Error>) -> Result<Option<T>, Failure> {
    use provider::Error::{
        Down, NoIntent, NoResponse, Pending, Postponed, Refused, RefusedForGood,
    };
    match answer {
        Ok(value) => Ok(Some(value)),
        Err(NoIntent(_) | Refused(_) | RefusedForGood(_) | Pending(_)) => Ok(None),
        Err(error @ (NoResponse(_) | Down(_) | Postponed(_))) => Err(error.into()),
    }
}

/// Lists a charge that a provider's webhook names and no booking has, if the cluster was restored or searched recently.
pub(super) async fn check_late_charge(app: &App, intent: String) -> Result<(), Failure> {
    let now = app.inventory.stats(ShardId(0)).await?.at;
    let restored_ms = app.restore_times(now.revision).await?.of(now.revision);
    let searched_ms = app.fresh_attributes(LostSaleSearches::of_cluster()).await?.get(SEARCHED)?;

    if let Some(since_ms) = restored_ms.max(searched_ms)
        && time::now(now).ms() < since_ms + LATE_CHARGE_MS_MAX
    {
        compare_intent(app, &mut List::default(), &intent, since_ms).await?;
    }
    Ok(())
}

async fn compare_payment(
    app: &App,
    listed: &mut List,
    payment: &ActivePayment,
    since_ms: u64,
) -> Result<Outcome, Failure> {
    if let Some(booking) = &payment.charged_for
        && is_already_paid(app, &payment.intent, booking).await.is_ok_and(|is_paid| is_paid)
    {
        return Ok(Outcome::Agrees);
    }

    let turn = quota::await_turn(app, Work::Restore).await;
    turn.run(compare_intent(app, listed, &payment.intent, since_ms)).await
}

async fn compare_intent(
    app: &App,
    listed: &mut List,
    id: &str,
    since_ms: u64,
) -> Result<Outcome, Failure> {
    let Some(intent) = known(with_timeout(app.provider.retrieve(id)).await)? else {
        tracing::warn!(
            intent = id,
            "payment not found at the provider; skipping its reconciliation"
        );
        return Ok(Outcome::Agrees);
    };
    // Other programs may use the provider's account too.
    let Ok(booking) = intent.booking.parse::<BookingId>() else { return Ok(Outcome::Agrees) };
    if intent.state != IntentState::Succeeded {
        return Ok(Outcome::Agrees);
    }
    let charge = known(with_timeout(app.provider.charge_of(&intent.id)).await)?;
    let Some(charge) = charge else { return Ok(Outcome::Agrees) };
    let mut found = find_booking(app, booking).await?;
    if found.as_ref().is_some_and(|it| it.intent == intent.id && is_in_payment(it)) {
        reconcile_booking(app, booking, |_| ResumeReason::Poll).await;
        found = find_booking(app, booking).await?;
        if found.as_ref().is_some_and(is_in_payment) {
            return Err(Failure::StillPaying(booking));
        }
    }
    let outcome = match found {
        Some(found) if found.intent == intent.id && has_charge(&found) => {
            let mut outcome = Outcome::Agrees;
            for booking in Shares::read(app, &found).await?.others.into_iter().chain([found]) {
                outcome = outcome.max(lost_refunds::record(app, booking, &charge, since_ms).await?);
            }
            if outcome == Outcome::Unresolved {
                Box::pin(unmatched::refunds::compare(app, booking, &charge)).await?;
            }
            outcome
        }
        found => report_lost_charge(app, listed, (booking, found), &intent, &charge).await?,
    };
    count(app, outcome);
    Ok(outcome)
}

/// Lists a charge that no booking has, unless it was refunded in full.
async fn report_lost_charge(
    app: &App,
    listed: &mut List,
    (id, found): (BookingId, Option<Booking>),
    intent: &Intent,
    charge: &Charge,
) -> Result<Outcome, Error> {
    let refunded = charge.refunded();
    if refunded > 0 && found.is_some_and(|booking| booking.state == BookingState::Held) {
        match app.inventory.release(id, CLUSTER, request_key()).await {
            Ok(_) | Err(Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }

    let left = charge.amount.saturating_sub(refunded);
    let sale = LostSale::open(&intent.id, id, left, &charge.currency, time::now_ms());
    if left == 0 {
        // The entry may be open in the backup, although its charge was refunded since.
        let known = listed.find(app, &sale).await?;
        if let Some(open) = known.filter(|it| it.state == LostSaleState::Open) {
            unmatched::store(app, &open, LostSaleState::Refunded, "refunded earlier").await?;
        }
        return Ok(Outcome::Agrees);
    }
    tracing::error!(intent = intent.id, booking = %id, reference = %id.reference(), amount = charge.amount,
        refunded, currency = charge.currency, "the restore lost the sale of a charge");
    unmatched::charges::record_event(app, intent).await?;
    listed.add(app, sale).await?;
    Ok(Outcome::Unresolved)
}

fn count(app: &App, outcome: Outcome) {
    match outcome {
        Outcome::Agrees => {}
        Outcome::RefundRecorded => app.metrics.count_payment("restore_refund_recorded"),
        Outcome::Unresolved => app.metrics.count_payment("restore_unresolved"),
    }
}

/// Records the lost refunds of one booking, if the payments are not reconciled yet. Call it before a ticket is admitted
/// or a refund decided. If the provider does not answer in time, the booking stays as it is.
pub async fn check_booking(app: &App, found: &Answered<Booking>) {
    let booking = &found.value;
    if (restores(found.at.revision) == 0 && app.pending_restore.since_ms().is_none())
        || booking.state != BookingState::Confirmed
        || attached_intent_id(&booking.intent).is_none()
        || is_foreign(app, booking)
    {
        return;
    }
    let check = async {
        if !app.pending_restore.is_known() {
            read_markers(app).await?;
        }
        let Some(since_ms) = app.pending_restore.since_ms() else { return Ok(()) };
        if let Some(charge) = known(app.provider.charge_of(&booking.intent).await)? {
            count(app, lost_refunds::record(app, booking.clone(), &charge, since_ms).await?);
        }
        Ok::<(), Failure>(())
    };
    let checked = tokio::time::timeout(CHECK_TIME_MAX, Box::pin(check)).await;
    if let Err(error) =
        checked.unwrap_or_else(|late| Err(provider::Error::no_response(late.to_string()).into()))
    {
        tracing::warn!(booking = %booking.id, %error, "checking a booking for lost refunds failed");
    }
}
