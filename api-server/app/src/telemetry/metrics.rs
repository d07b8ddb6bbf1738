//! Metrics of this server. Names follow the reference design, so that its dashboards and alerts work.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use api_payments::traffic::Traffic;
use api_search::lag::LagSnapshot;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use rowlock_client::operations::Operation;
use rowlock_client::tls::Expiry;
use rowlock_client::types::{EventId, ShardId};
use rowlock_proto::build;

/// Label for all HTTP methods that no route has.
pub const UNKNOWN: &str = "other";

/// The counters of these outcomes start at 0, because Prometheus sees no increase in the first sample of a series.
const WEBHOOK_OUTCOMES: [&str; 4] = ["taken", "refused", "unanswered", "lost"];
const PAYMENT_OUTCOMES: [&str; 13] = [
    "paid",
    "declined",
    "action_required",
    "overtaken",
    "refunded",
    "open",
    "too_late",
    "paid_back",
    "refunded_elsewhere",
    "charged_back",
    "restore_refund_recorded",
    "restore_unresolved",
    "refund_failed",
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BuildLabels {
    version: &'static str,
    commit: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
#[expect(non_camel_case_types, reason = "the labels are written as they are named here")]
pub enum BookingStatus {
    attempt,
    success,
    /// Seats taken, sale closed and the like: a normal refusal, not a failure of the system.
    refused,
    failed,
    /// The hold expired: nobody paid in time.
    expired,
}

impl BookingStatus {
    const ALL: [Self; 5] =
        [Self::attempt, Self::success, Self::refused, Self::failed, Self::expired];
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BookingLabels {
    status: BookingStatus,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    method: &'static str,
    route: &'static str,
    status: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct EventLabels {
    event_id: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    outcome: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ProviderCallLabels {
    provider: &'static str,
    operation: &'static str,
    work: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ProviderLabels {
    provider: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ConsumerLabels {
    consumer: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct TaskLabels {
    task: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CertificateLabels {
    certificate: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabels {
    kind: String,
}

#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    bookings: Family<BookingLabels, Counter>,
    /// The counters of `bookings` by status, each from its first use on.
    booking_counters: [OnceLock<Counter>; BookingStatus::expired as usize + 1],
    booking_seconds: Histogram,
    lock_seconds: Histogram,
    requests: Family<RequestLabels, Counter>,
    request_seconds: Histogram,
    available: Family<EventLabels, Gauge>,
    payments: Family<OutcomeLabels, Counter>,
    payment_seconds: Histogram,
    provider_up: Family<ProviderLabels, Gauge>,
    provider_calls: Family<ProviderCallLabels, Counter>,
    provider_rate_limits: Family<ProviderLabels, Counter>,
    refunds_owed: Gauge,
    payments_unresolved: Gauge,
    payments_unresolved_age: Gauge,
    restore_pending: Gauge,
    task_panics: Family<TaskLabels, Counter>,
    ready: Gauge,
    overloaded: Gauge,
    streams: Gauge,
    keys_missing: Gauge,
    api_servers: Gauge,
    leases_held: Family<ConsumerLabels, Gauge>,
    webhooks: Family<OutcomeLabels, Counter>,
    skipped_changes: Family<ConsumerLabels, Counter>,
    certificates: Family<CertificateLabels, Gauge>,
    search: SearchMetrics,
    operations: OperationMetrics,
    pub(crate) email: EmailMetrics,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::default();
        let bookings = Family::<BookingLabels, Counter>::default();
        for status in BookingStatus::ALL {
            bookings.get_or_create(&BookingLabels { status }).inc_by(0);
        }
        let booking_seconds = Histogram::new(exponential_buckets(0.001, 2.0, 14));
        let lock_seconds = Histogram::new(exponential_buckets(0.001, 2.0, 14));
        let requests = Family::default();
        let request_seconds = Histogram::new(exponential_buckets(0.001, 2.0, 14));
        let available = Family::default();
        let payments = counters_at_zero(&PAYMENT_OUTCOMES);
        let payment_seconds = Histogram::new(exponential_buckets(0.01, 2.0, 12));
        let provider_up = Family::default();
        let refunds_owed = Gauge::default();
        let task_panics = Family::default();
        let webhooks = counters_at_zero(&WEBHOOK_OUTCOMES);
        registry.register("bookings", "Booking attempts by outcome", bookings.clone());
        registry.register(
            "booking_duration_seconds",
            "Time taken to hold seats",
            booking_seconds.clone(),
        );
        registry.register(
            "lock_acquisition_duration_seconds",
            "Time until the cluster gave the seats of a hold to its caller",
            lock_seconds.clone(),
        );
        registry.register("http_requests", "Requests answered", requests.clone());
        registry.register(
            "http_request_duration_seconds",
            "Time taken to answer",
            request_seconds.clone(),
        );
        registry.register("available_seats", "Seats left of hot events", available.clone());
        registry.register("payments", "Payments by outcome", payments.clone());
        registry.register(
            "payment_duration_seconds",
            "How long customers wait for the answer to a payment, including the provider's time",
            payment_seconds.clone(),
        );
        registry.register(
            "payment_provider_up",
            "0 while the payment provider is silent and not asked",
            provider_up.clone(),
        );
        registry.register(
            "refunds_owed",
            "Bookings that money has to go back for, as far as this server knows",
            refunds_owed.clone(),
        );
        let provider_calls = Family::default();
        let what = "HTTP calls to a payment provider, retries included";
        registry.register("payment_provider_calls", what, provider_calls.clone());
        let provider_rate_limits = Family::default();
        let what = "Calls that a payment provider has refused with 429";
        registry.register("payment_provider_rate_limits", what, provider_rate_limits.clone());
        let (payments_unresolved, payments_unresolved_age) = (Gauge::default(), Gauge::default());
        registry.register(
            "payments_unresolved",
            "Payment attempts that have been open for 30 seconds at a provider that this server does not have",
            payments_unresolved.clone(),
        );
        registry.register(
            "payments_unresolved_age_seconds",
            "Time since a server noticed the oldest unresolved payment",
            payments_unresolved_age.clone(),
        );
        let restore_pending = Gauge::default();
        let what =
            "1 until the payments since the restored moment are compared with the provider's";
        registry.register("rowlock_restore_pending", what, restore_pending.clone());
        let what = "Panics of background tasks, which begin again after each";
        registry.register("rowlock_task_panics", what, task_panics.clone());
        let ready = Gauge::default();
        let what = "1 while this server answers /readyz with 200";
        registry.register("rowlock_api_ready", what, ready.clone());
        let overloaded = Gauge::default();
        let what =
            "1 while new requests are refused, because those at work wait too long for a processor";
        registry.register("rowlock_overloaded", what, overloaded.clone());
        let streams = Gauge::default();
        let what = "Open streams of seats and of places in waiting rooms; a server takes 8,000";
        registry.register("rowlock_streams", what, streams.clone());
        let api_servers = Gauge::default();
        let what = "Running API servers that this one knows of, including itself";
        registry.register("rowlock_api_servers", what, api_servers.clone());
        let leases_held = Family::default();
        let what = "Shards in which this server holds the lease of a consumer";
        registry.register("rowlock_leases_held", what, leases_held.clone());
        let keys_missing = Gauge::default();
        let what = "Keys that the cluster's API servers sign with, and that this one lacks";
        registry.register("rowlock_keys_missing", what, keys_missing.clone());
        let what = "Calls to webhooks by outcome";
        registry.register("webhook_deliveries", what, webhooks.clone());
        let skipped_changes = register_skipped_changes(&mut registry);
        let certificates = Family::default();
        registry.register(
            "rowlock_certificate_expiration_timestamp_seconds",
            "When the certificate that nodes are shown (own) and that of their CA (ca) end, in seconds since 1970",
            certificates.clone(),
        );
        let build_info = Family::<BuildLabels, Gauge>::default();
        let labels = BuildLabels { version: build::VERSION, commit: build::commit() };
        build_info.get_or_create(&labels).set(1);
        registry.register(
            "rowlock_build_info",
            "Always 1: the labels name the program",
            build_info,
        );
        let search = SearchMetrics::new(&mut registry);
        let operations = OperationMetrics::new(&mut registry);
        let email = EmailMetrics::new(&mut registry);
        Self {
            registry,
            bookings,
            booking_counters: Default::default(),
            booking_seconds,
            lock_seconds,
            requests,
            request_seconds,
            available,
            payments,
            payment_seconds,
            provider_up,
            provider_calls,
            provider_rate_limits,
            refunds_owed,
            payments_unresolved,
            payments_unresolved_age,
            restore_pending,
            task_panics,
            ready,
            overloaded,
            streams,
            keys_missing,
            api_servers,
            leases_held,
            webhooks,
            skipped_changes,
            certificates,
            search,
            operations,
            email,
        }
    }
}

fn register_skipped_changes(registry: &mut Registry) -> Family<ConsumerLabels, Counter> {
    let skipped_changes = Family::<ConsumerLabels, Counter>::default();
    for consumer in ["letters", "texts", "webhooks"] {
        skipped_changes.get_or_create(&ConsumerLabels { consumer: consumer.to_owned() }).inc_by(0);
    }

    let what = "Changes whose emails, SMS or webhooks were not sent, because the feed lacked them";
    registry.register("rowlock_skipped_changes", what, skipped_changes.clone());
    skipped_changes
}

fn counters_at_zero(outcomes: &[&'static str]) -> Family<OutcomeLabels, Counter> {
    let counters = Family::<OutcomeLabels, Counter>::default();
    for &outcome in outcomes {
        counters.get_or_create(&OutcomeLabels { outcome }).inc_by(0);
    }
    counters
}

impl Metrics {
    pub fn count_booking(&self, status: BookingStatus) {
        self.booking_counter(status).inc();
    }

    fn booking_counter(&self, status: BookingStatus) -> &Counter {
        let look_up = || self.bookings.get_or_create(&BookingLabels { status }).clone();
        self.booking_counters[status as usize].get_or_init(look_up)
    }

    /// Counts holds that were made here and have expired.
    pub(crate) fn count_expired_holds(&self, holds: u64) {
        self.booking_counter(BookingStatus::expired).inc_by(holds);
    }

    pub fn record_booking_duration(&self, took: Duration) {
        self.booking_seconds.observe(took.as_secs_f64());
    }

    pub fn record_hold_duration(&self, took: Duration) {
        self.lock_seconds.observe(took.as_secs_f64());
    }

    pub fn count_payment(&self, outcome: &'static str) {
        debug_assert!(PAYMENT_OUTCOMES.contains(&outcome), "{outcome}");
        self.payments.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    pub(crate) fn record_payment_duration(&self, took: Duration) {
        self.payment_seconds.observe(took.as_secs_f64());
    }

    pub fn record_request(
        &self,
        method: &'static str,
        route: &'static str,
        status: u16,
        took: Duration,
    ) {
        self.requests.get_or_create(&RequestLabels { method, route, status }).inc();
        self.request_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn set_refunds_owed(&self, bookings: usize) {
        self.refunds_owed.set(i64::try_from(bookings).unwrap_or(i64::MAX));
    }

    pub(crate) fn set_payments_unresolved(&self, attempts: usize, oldest: Duration) {
        self.payments_unresolved.set(i64::try_from(attempts).unwrap_or(i64::MAX));
        self.payments_unresolved_age.set(i64::try_from(oldest.as_secs()).unwrap_or(i64::MAX));
    }

    /// Counts the open operations of a shard. Pass none once this server no longer tends the shard.
    pub(crate) fn set_operations(&self, shard: ShardId, open: &[Operation], now_ms: u64) {
        self.operations.set(shard, open, now_ms);
    }

    pub(crate) fn set_restore_pending(&self, is_pending: bool) {
        self.restore_pending.set(i64::from(is_pending));
    }

    /// Adds `times` to the panic counter of a background task.
    pub fn count_panics(&self, task: &'static str, times: u64) {
        self.task_panics.get_or_create(&TaskLabels { task }).inc_by(times);
    }

    pub fn set_ready(&self, is_ready: bool) {
        self.ready.set(i64::from(is_ready));
    }

    pub(crate) fn set_overloaded(&self, is_overloaded: bool) {
        self.overloaded.set(i64::from(is_overloaded));
    }

    pub fn set_api_servers(&self, count: u32) {
        self.api_servers.set(count.into());
    }

    pub(crate) fn add_leases_held(&self, consumer: &str, leases: i64) {
        let labels = ConsumerLabels { consumer: consumer.to_owned() };
        self.leases_held.get_or_create(&labels).inc_by(leases);
    }

    pub fn set_keys_missing(&self, count: usize) {
        self.keys_missing.set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    pub fn set_open_streams(&self, open: usize) {
        self.streams.set(i64::try_from(open).unwrap_or(i64::MAX));
    }

    /// Counts a webhook call by its outcome, or a loss of messages for an endpoint.
    pub fn count_webhook(&self, outcome: &'static str) {
        debug_assert!(WEBHOOK_OUTCOMES.contains(&outcome), "{outcome}");
        self.webhooks.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    pub(crate) fn count_skipped_changes(&self, consumer: &'static str, changes: u64) {
        self.skipped_changes
            .get_or_create(&ConsumerLabels { consumer: consumer.to_owned() })
            .inc_by(changes);
    }

    /// Adds the calls that a provider has made since the last scrape.
    pub fn count_provider_calls(&self, traffic: &Traffic) {
        let (provider, counts) = (traffic.provider, traffic.take_counts());
        for ((operation, work), calls) in counts.calls {
            let labels = ProviderCallLabels { provider, operation, work: work.as_str() };
            self.provider_calls.get_or_create(&labels).inc_by(calls);
        }

        let labels = ProviderLabels { provider };
        self.provider_rate_limits.get_or_create(&labels).inc_by(counts.rate_limited);
    }

    pub fn set_provider_up(&self, provider: &'static str, up: bool) {
        self.provider_up.get_or_create(&ProviderLabels { provider }).set(i64::from(up));
    }

    pub fn set_certificate_expiry(&self, expiry: Option<Expiry>) {
        let Some(Expiry { own_unix_s, ca_unix_s }) = expiry else { return };
        for (certificate, at) in [("own", own_unix_s), ("ca", ca_unix_s)] {
            let gauge = self.certificates.get_or_create(&CertificateLabels { certificate });
            gauge.set(i64::try_from(at).unwrap_or(i64::MAX));
        }
    }

    /// Renders all metrics for a scrape. `hot` lists the events whose available seats are reported.
    pub fn render(&self, hot: &[(EventId, u32)], search: &LagSnapshot) -> String {
        self.search.set(search);
        self.available.clear();
        for &(event, available) in hot {
            let labels = EventLabels { event_id: event.to_string() };
            self.available.get_or_create(&labels).set(i64::from(available));
        }
        let mut text = String::new();
        if let Err(error) = encode(&mut text, &self.registry) {
            tracing::error!(%error, "encoding metrics failed");
        }
        text
    }
}

/// Metrics of the rate limit store. Clones share their values.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoreMetrics {
    pub(crate) store_up: Gauge,
    pub(crate) store_calls: Counter,
    pub(crate) store_waits: Counter,
}

impl StoreMetrics {
    /// Adds these metrics to `all`. A server without a store has none, so that no alert fires for it.
    pub(crate) fn new(all: &mut Metrics) -> Self {
        let (metrics, registry) = (Self::default(), &mut all.registry);
        let what = "0 while the rate limit store is down, and this server counts on its own";
        registry.register("rowlock_rate_limit_store_up", what, metrics.store_up.clone());
        let what = "Calls to the rate limit store, including one heartbeat a second";
        registry.register("rowlock_rate_limit_store_calls", what, metrics.store_calls.clone());
        let what = "Times that a request waited for the rate limit store";
        registry.register("rowlock_rate_limit_store_waits", what, metrics.store_waits.clone());
        metrics
    }
}

/// Metrics of outgoing emails. Clones share their values.
#[derive(Clone, Debug, Default)]
pub(crate) struct EmailMetrics {
    emails: Family<OutcomeLabels, Counter>,
    queued: Gauge,
    /// Emails in the cluster that wait for the mail server, and for a budget.
    shared: [Gauge; 2],
    shared_by_shard: Arc<Mutex<BTreeMap<u32, [u64; 2]>>>,
}

impl EmailMetrics {
    fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        // The counters start at 0, so that the first failure shows as an increase.
        for outcome in ["sent", "failed", "deferred", "rejected", "dropped"] {
            metrics.emails.get_or_create(&OutcomeLabels { outcome }).inc_by(0);
        }
        let what = "Attempts to send an email by outcome, and emails that were dropped";
        registry.register("rowlock_emails", what, metrics.emails.clone());
        let what = "Emails that an earlier release left in this server's folder, and that the cluster has not taken yet";
        registry.register("rowlock_emails_queued", what, metrics.queued.clone());
        let [queued, delayed] = metrics.shared.clone();
        let what =
            "Emails in the cluster's queue that wait for the mail server; each server reports all";
        registry.register("rowlock_shared_emails_queued", what, queued);
        let what = "Entries in the cluster's queue that an organisation's budget has delayed; each server reports all";
        registry.register("rowlock_shared_emails_delayed", what, delayed);
        metrics
    }

    pub(crate) fn count(&self, outcome: &'static str) {
        self.emails.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    pub(crate) fn set_shared(&self, shard: u32, counts: [u64; 2]) {
        let mut by_shard = self.shared_by_shard.lock().unwrap_or_else(PoisonError::into_inner);
        by_shard.insert(shard, counts);
        for (at, gauge) in self.shared.iter().enumerate() {
            gauge.set(by_shard.values().map(|it| it[at]).sum::<u64>().cast_signed());
        }
    }

    pub(crate) fn add_queued(&self, emails: i64) {
        self.queued.inc_by(emails);
    }

    pub(crate) fn queued(&self) -> i64 {
        self.queued.get()
    }
}

/// Metrics of the operations in the shards that this server tends.
#[derive(Debug, Default)]
struct OperationMetrics {
    operations_open: Family<KindLabels, Gauge>,
    operations_overdue: Family<KindLabels, Gauge>,
    /// Each shard's part of the gauges, by kind.
    counted: Mutex<BTreeMap<ShardId, BTreeMap<String, OperationCounts>>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct OperationCounts {
    open: i64,
    overdue: i64,
}

impl OperationMetrics {
    fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let what = "Unfinished changes of several records, in the shards that this server tends";
        registry.register("rowlock_operations_open", what, metrics.operations_open.clone());
        let what = "Open operations that have made no progress for two minutes, in the shards that this server tends";
        registry.register("rowlock_operations_overdue", what, metrics.operations_overdue.clone());
        metrics
    }

    fn set(&self, shard: ShardId, open: &[Operation], now_ms: u64) {
        let mut counted = self.counted.lock().unwrap_or_else(PoisonError::into_inner);

        // A kind stays listed, so that its gauges fall to 0 when its last operation ends.
        let of_shard = counted.entry(shard).or_default();
        of_shard.values_mut().for_each(|counts| *counts = OperationCounts::default());
        for operation in open {
            let counts = of_shard.entry(operation.kind.clone()).or_default();
            counts.open += 1;
            counts.overdue += i64::from(operation.is_overdue(now_ms));
        }

        let mut totals: BTreeMap<&String, OperationCounts> = BTreeMap::new();
        for (kind, counts) in counted.values().flatten() {
            let total = totals.entry(kind).or_default();
            total.open += counts.open;
            total.overdue += counts.overdue;
        }

        for (kind, total) in totals {
            let labels = KindLabels { kind: kind.clone() };
            self.operations_open.get_or_create(&labels).set(total.open);
            self.operations_overdue.get_or_create(&labels).set(total.overdue);
        }
    }
}

/// Metrics of the search index, such as how far it is behind the cluster.
#[derive(Debug)]
struct SearchMetrics {
    lag: Gauge<f64, AtomicU64>,
    silence: Gauge<f64, AtomicU64>,
    visible: Histogram,
    documents: Gauge,
}

impl SearchMetrics {
    fn new(registry: &mut Registry) -> Self {
        let (lag, silence): (Gauge<f64, AtomicU64>, Gauge<f64, AtomicU64>) = Default::default();
        let visible = Histogram::new(exponential_buckets(0.01, 2.0, 12));
        let documents = Gauge::default();
        let what =
            "Age of the oldest change of an event that searches don't show yet; 0 if there is none";
        registry.register("rowlock_search_lag_seconds", what, lag.clone());
        let what = "Longest time since any shard was last heard from";
        registry.register("rowlock_search_silence_seconds", what, silence.clone());
        let what = "Time from a change of an event to the moment when searches showed it";
        registry.register("rowlock_search_visible_seconds", what, visible.clone());
        registry.register(
            "rowlock_search_documents",
            "Events that can be found",
            documents.clone(),
        );
        Self { lag, silence, visible, documents }
    }

    fn set(&self, now: &LagSnapshot) {
        self.lag.set(now.behind.as_secs_f64());
        self.silence.set(now.since_heartbeat.as_secs_f64());
        for took in &now.delays {
            self.visible.observe(took.as_secs_f64());
        }
        self.documents.set(i64::try_from(now.documents).unwrap_or(i64::MAX));
    }
}
