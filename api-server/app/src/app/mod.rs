//! State that all routes share.

pub(crate) mod as_indexed;
mod attempt;
pub mod attributes;
pub mod duties;
mod edit_lock;
pub(crate) mod feed_ages;
pub(crate) mod feed_gaps;
pub mod fleet;
pub(crate) mod job_leases;
pub(crate) mod job_leftovers;
pub(crate) mod operation_runner;
pub mod payment_quota;
pub(crate) mod payment_state;
mod provider_faults;
pub(crate) mod quorum;
pub mod restores;
pub mod sellable;
pub mod supervisor;

use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api_base::email::{Mailer, NullMailer};
use api_base::fault_log::FaultLog;
use api_base::i18n::Language;
use api_base::problem::Problem;
use api_base::sms::SmsSender;
use api_documents::tickets::Signer;
use api_documents::tickets::apple::AppleWallet;
use api_documents::tickets::wallet::Wallet;
use api_payments::paypal::OrderLimits;
use api_payments::provider::Provider;
use api_search::index::Index;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::engine::Engine;
use rowlock_client::types::{Event, EventId, VenueId};
use rowlock_client::{Client, Error};
use rowlock_location::Location;
use rowlock_proto::{SeatMapHash, Slot, UserId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio_util::sync::CancellationToken;

use self::fleet::Fleet;
use crate::app::duties::Duties;
use crate::app::operation_runner::OperationRunner;
use crate::app::payment_quota::PaymentQuota;
use crate::app::payment_state::{PendingRestore, RunningPayments};
use crate::app::quorum::QuorumCheck;
use crate::app::sellable::SellableCache;
use crate::broadcasters::Broadcasters;
use crate::caches::attributes::AttributeCache;
use crate::caches::events::EventCache;
use crate::caches::expiry_tracker::ExpiryTracker;
use crate::caches::idempotency::IdempotencyCache;
use crate::caches::key_quotas::KeyQuotaCache;
use crate::caches::members::OrganisationCache;
use crate::caches::report_index::ReportIndex;
use crate::caches::seat_maps::SeatMapCache;
use crate::caches::seats::SeatCache;
use crate::caches::sessions::SessionCache;
use crate::caches::silent_shards::SilentShards;
use crate::caches::values::{DateLabel, ValueCache};
use crate::delivery::email_budget::{EmailBudget, EmailLimits};
use crate::delivery::email_queue::EmailQueue;
use crate::delivery::webhook_sender::Sender;
use crate::identity::caller::Caller;
use crate::identity::passwords::Passwords;
use crate::layout::{Layout, Layouts};
use crate::limits::address::Network;
use crate::limits::body_budget::BodyBudget;
use crate::limits::guest_holds::GuestHolds;
use crate::limits::overload::Overload;
use crate::limits::proof_of_work::ProofOfWork;
use crate::limits::rate_limit::{Limiter, Quotas, Store, StoreConfig};
use crate::pictures::Pictures;
use crate::request::{RecentRequests, Request};
use crate::risk::Risk;
use crate::telemetry::metrics::{Metrics, StoreMetrics};
use crate::telemetry::request_log::RequestLog;
use crate::telemetry::traces::Traces;
use crate::telemetry::visits::Visits;
use crate::tokens::Tokens;
use crate::tokens::code_flow::CodeFlow;
use crate::tokens::oidc::Issuers;

/// Limit of concurrent requests, most of which wait for other servers. Further requests get a 503 at once. If the CPUs
/// are saturated, `overload` refuses requests before this limit is reached.
const IN_FLIGHT_MAX: u32 = 4_096;

/// Limit of unsigned provider webhooks that are handled at once. Each causes a call to the provider.
const UNSIGNED_WEBHOOKS_MAX: usize = 4;
/// Maximum number of imported files that are parsed at once.
const IMPORTS_MAX: usize = 2;
/// Maximum number of requests that work on an uploaded seating plan at once.
pub const PLAN_REQUESTS_MAX: usize = 4;

/// Default limit of places that guests hold for one event from one IP address. It allows the largest possible order.
pub const GUEST_PLACES_DEFAULT: u32 = 100;

/// Optional parts and settings of a server.
#[derive(Debug)]
pub struct Options {
    /// Enables rate limits by user and address, and lists the proxies whose forwarding headers are trusted. With
    /// `None`, only the limits per account apply, such as those on password guesses and emails.
    pub rate_limit: Option<Vec<Network>>,
    pub quotas: Quotas,
    /// Store in which all servers share their counts; with `None`, each counts on its own.
    pub rate_limit_store: Option<StoreConfig>,
    /// Limit of places that guests hold for one event from one IP address. It needs `rate_limit`.
    pub guest_places_max: u32,
    pub paypal_limits: OrderLimits,
    /// Buyers need a confirmed email address.
    pub verified_buyers: bool,
    /// Number of waiting room entries per minute above which each entry needs a proof of work; `None` means never.
    pub proof_of_work_from: Option<u32>,
    pub mailer: Arc<dyn Mailer>,
    /// Directory in which an earlier release may have left queued emails. They are moved to the cluster.
    pub email_queue_dir: Option<PathBuf>,
    /// Daily limits of the emails that organisers have sent to ticket holders.
    pub email_limits: EmailLimits,
    /// The SMS sender; `None` if this server sends no SMS.
    pub sms_sender: Option<Arc<dyn SmsSender>>,
    pub public_url: String,
    /// Further host names of the installation, which no organisation can take.
    pub other_hosts: Vec<String>,
    /// Store of uploaded pictures; with `None`, uploads are refused.
    pub pictures: Option<Location>,
    /// Prefix of the links in responses, for shops that are hosted elsewhere. If it is empty, links are plain paths.
    pub link_prefix: String,
    /// Other issuers whose tokens are accepted.
    pub issuers: Option<Issuers>,
    /// The issuer at which users can sign in.
    pub code_flow: Option<CodeFlow>,
    /// Makes links that save tickets in Google Wallet.
    pub wallet: Option<Wallet>,
    /// Makes passes for Apple Wallet.
    pub apple_wallet: Option<AppleWallet>,
    /// True if /metrics is served on a separate address.
    pub has_metrics_listener: bool,
    /// Exporter of traces; `None` disables tracing.
    pub traces: Option<Traces>,
    /// Calls the webhooks of organisations.
    pub webhooks: Option<Arc<Sender>>,
    /// Counts searches and page views of events.
    pub visits: Option<Arc<Visits>>,
    /// Seller of events without an organisation, as the lines that are printed on receipts. If it is empty, those
    /// events have no receipts.
    pub seller: String,
}

impl Default for Options {
    fn default() -> Self {
        let public_url = "http://localhost:8080".to_owned();
        Self {
            rate_limit: None,
            quotas: Quotas::default(),
            rate_limit_store: None,
            guest_places_max: GUEST_PLACES_DEFAULT,
            paypal_limits: OrderLimits::default(),
            verified_buyers: false,
            proof_of_work_from: None,
            mailer: Arc::new(NullMailer),
            email_queue_dir: None,
            email_limits: EmailLimits::DEFAULT,
            sms_sender: None,
            public_url,
            other_hosts: Vec::new(),
            pictures: Some(Location::in_memory()),
            link_prefix: String::new(),
            issuers: None,
            code_flow: None,
            wallet: None,
            apple_wallet: None,
            has_metrics_listener: false,
            traces: None,
            webhooks: None,
            visits: None,
            seller: String::new(),
        }
    }
}

/// A cheap handle to the server's state, which all clones share.
#[derive(Clone, Debug)]
pub struct App {
    /// The client for commands. In a request that may change something, it carries the attempt (`attempt.rs`).
    pub inventory: Client,
    shared: Arc<dyn HasParts>,
}

/// Hides the fields of [`Parts`] from the compiler, which would walk them all to prove each handler `Send`.
trait HasParts: std::fmt::Debug + Send + Sync {
    fn parts(&self) -> &Parts;
}

impl HasParts for Parts {
    fn parts(&self) -> &Parts {
        self
    }
}

/// The first argument of a use case. The router makes it for a caller who belongs to the route's audience.
#[derive(Clone, Debug)]
pub struct Call<C = Caller> {
    pub app: App,
    pub caller: C,
    pub request: Request,
}

/// A caller whose right the router could not check, because the body or the query names the resource. Only use cases
/// that check the right themselves accept one.
#[derive(Clone, Debug)]
pub struct Unchecked(Caller);

impl Unchecked {
    pub const fn user(&self) -> UserId {
        self.0.user
    }
}

impl Call {
    pub fn unchecked(self) -> Call<Unchecked> {
        Call { app: self.app, caller: Unchecked(self.caller), request: self.request }
    }
}

impl Call<Unchecked> {
    /// Returns the call for a use case that asks `access` before it acts.
    pub(crate) fn to_check(&self) -> Call {
        Call { app: self.app.clone(), caller: self.caller.0.clone(), request: self.request.clone() }
    }
}

#[derive(Debug)]
pub struct Parts {
    /// Client that reads from followers to take load off the leaders. Its reads are still linearizable. It carries no
    /// attempt, so send no commands through it.
    pub replicas: Client,
    /// Serves shops with their own provider. It repeats no call, since they do that themselves. It carries no
    /// attempt, so its users report the effects of its commands themselves.
    pub(crate) engine: Engine,
    pub provider: Arc<dyn Provider>,
    pub(crate) paypal_limits: OrderLimits,
    pub index: Index,
    pub events: EventCache,
    pub(crate) report_index: ReportIndex,
    pub(crate) silent_shards: SilentShards,
    pub(crate) attribute_cache: AttributeCache,
    pub expiry_tracker: ExpiryTracker,
    pub members: OrganisationCache,
    pub sessions: SessionCache,
    /// Limits concurrent searches to the number of cores.
    pub searches: Arc<Semaphore>,
    /// Permits to parse an imported file, which takes memory in proportion to its size.
    imports: Arc<Semaphore>,
    plan_requests: Arc<Semaphore>,
    /// One permit for each core, to render a document or to compress an answer.
    renderers: Arc<Semaphore>,
    pub tokens: Tokens,
    pub issuers: Option<Issuers>,
    pub code_flow: Option<CodeFlow>,
    pub tickets: Signer,
    pub wallet: Option<Wallet>,
    pub apple_wallet: Option<AppleWallet>,
    pub layouts: Layouts,
    pub broadcasters: Broadcasters,
    pub quorum_check: QuorumCheck,
    pub seat_cache: SeatCache,
    /// Seat cache for callers that accept stale reads.
    pub(crate) stale_seat_cache: SeatCache,
    pub seat_map_cache: SeatMapCache,
    pub(crate) passwords: Passwords,
    pub recent_requests: RecentRequests,
    pub idempotency_cache: IdempotencyCache,
    pub running_payments: RunningPayments,
    pub(crate) operation_runner: OperationRunner,
    pub payment_quota: PaymentQuota,
    /// The shards whose payments this server reconciles. It also finishes their abandoned changes, and with the first shard
    /// it does the work that follows a restore.
    pub reconciled_shards: Duties,
    pub(crate) pending_restore: PendingRestore,
    restore_times: tokio::sync::OnceCell<restores::RestoreTimes>,
    pub limiter: Arc<Limiter>,
    pub(crate) key_quotas: KeyQuotaCache,
    pub(crate) guest_holds: GuestHolds,
    pub buyer_rules: ValueCache<EventId, BuyerRules>,
    pub(crate) date_labels: ValueCache<EventId, DateLabel>,
    /// Changes to seasons are not in the feed, so these live for only five seconds.
    pub(crate) season_facts: ValueCache<u128, Option<rowlock_client::seasons::SeasonFacts>, 5>,
    pub(crate) streets: ValueCache<VenueId, String>,
    pub(crate) venue_maps: ValueCache<VenueId, SeatMapHash>,
    /// The key has the event's map and its number of blocked seats, so a change of the plan needs no eviction.
    pub(crate) removed_seat_counts: ValueCache<(EventId, SeatMapHash, u32), u32>,
    pub(crate) sellable: SellableCache,
    pub verified_buyers: bool,
    pub proof_of_work: ProofOfWork,
    pub risk: Risk,
    /// Send through `email_queue`, which retries.
    pub mailer: Arc<dyn Mailer>,
    pub email_queue: Arc<EmailQueue>,
    pub email_budget: Arc<EmailBudget>,
    pub sms_sender: Option<Arc<dyn SmsSender>>,
    /// Base address of links in emails, without a slash at its end.
    pub public_url: String,
    pub(crate) other_hosts: Vec<String>,
    pub pictures: Pictures,
    link_prefix: String,
    /// One permit for each unsigned webhook that is being handled.
    pub(crate) unsigned_webhook_permits: Semaphore,
    pub metrics: Metrics,
    pub has_metrics_listener: bool,
    pub traces: Option<Traces>,
    pub webhooks: Option<Arc<Sender>>,
    pub visits: Option<Arc<Visits>>,
    pub seller: String,
    pub fleet: Fleet,
    /// Limits concurrent requests: each running request holds one permit, also after its caller has left.
    pub in_flight: Arc<Semaphore>,
    pub body_budget: Arc<BodyBudget>,
    pub overload: Overload,
    pub request_log: RequestLog,
    /// The lasting faults of background work.
    pub faults: FaultLog,
    stopping: CancellationToken,
}

impl App {
    /// Parses an imported file on a blocking thread, once fewer than `IMPORTS_MAX` others are being parsed.
    pub async fn parse_import<T: Send + 'static>(
        &self,
        parse: impl FnOnce() -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        run_blocking(&self.imports, parse).await?
    }

    /// Waits for a permit to work on an uploaded seating plan. A few kilobytes can describe a plan of many megabytes, so
    /// take it before the plan is parsed, and keep it until the response is built.
    pub async fn acquire_plan_permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        Arc::clone(&self.plan_requests).acquire_owned().await.map_err(|_| Problem::internal())
    }

    /// Makes a document in the current language, on a blocking thread. On the threads that serve requests, a few
    /// downloads would look like an overload, and buyers would be refused.
    pub async fn render<T: Send + 'static>(
        &self,
        render: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let language = Language::current();
        run_blocking(&self.renderers, move || language.sync_scope(render)).await
    }

    /// Waits until all requests have ended, also those whose callers have left. New ones are refused from now until the
    /// result is dropped.
    pub async fn finish_requests(&self) -> SemaphorePermit<'_> {
        self.in_flight.acquire_many(IN_FLIGHT_MAX).await.expect("the semaphore is never closed")
    }

    pub fn new(
        inventory: Client,
        provider: Arc<dyn Provider>,
        index: Index,
        tokens: Tokens,
        tickets: Signer,
        options: Options,
    ) -> Self {
        let (mut metrics, mailer) = (Metrics::default(), Arc::clone(&options.mailer));
        let store = options.rate_limit_store.map(|config| {
            let (cluster, secret) =
                (inventory.map().cluster, tokens.derive_secret("rate limits", &[]));
            Arc::new(Store::start(config, cluster, secret, StoreMetrics::new(&mut metrics)))
        });
        let email_budget = Arc::new(EmailBudget::new(options.email_limits));
        let email_queue = EmailQueue::new(
            &tokens,
            mailer,
            Arc::clone(&email_budget),
            metrics.email.clone(),
            options.email_queue_dir,
        );
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let shared = Arc::new(Parts {
            email_queue: Arc::new(email_queue),
            email_budget,
            engine: Engine::from(inventory.clone()).with_timeout(Duration::ZERO),
            replicas: inventory.from_replicas(Duration::ZERO),
            provider,
            paypal_limits: options.paypal_limits,
            index,
            events: EventCache::default(),
            report_index: ReportIndex::default(),
            silent_shards: SilentShards::default(),
            attribute_cache: AttributeCache::default(),
            expiry_tracker: ExpiryTracker::default(),
            members: OrganisationCache::default(),
            sessions: SessionCache::default(),
            searches: Arc::new(Semaphore::new(cores)),
            renderers: Arc::new(Semaphore::new(cores)),
            tokens,
            issuers: options.issuers,
            code_flow: options.code_flow,
            tickets,
            wallet: options.wallet,
            apple_wallet: options.apple_wallet,
            layouts: Layouts::default(),
            broadcasters: Broadcasters::default(),
            quorum_check: QuorumCheck::default(),
            seat_cache: SeatCache::default(),
            stale_seat_cache: SeatCache::default(),
            seat_map_cache: SeatMapCache::default(),
            passwords: Passwords::default(),
            recent_requests: RecentRequests::default(),
            idempotency_cache: IdempotencyCache::default(),
            running_payments: RunningPayments::default(),
            operation_runner: OperationRunner::default(),
            payment_quota: PaymentQuota::default(),
            reconciled_shards: Duties::default(),
            pending_restore: PendingRestore::default(),
            restore_times: tokio::sync::OnceCell::new(),
            limiter: Arc::new(Limiter::new(options.rate_limit, options.quotas, store.clone())),
            key_quotas: KeyQuotaCache::default(),
            guest_holds: GuestHolds::new(options.guest_places_max, store),
            buyer_rules: ValueCache::default(),
            date_labels: ValueCache::default(),
            season_facts: ValueCache::default(),
            streets: ValueCache::default(),
            venue_maps: ValueCache::default(),
            removed_seat_counts: ValueCache::default(),
            sellable: SellableCache::default(),
            verified_buyers: options.verified_buyers,
            proof_of_work: ProofOfWork::new(options.proof_of_work_from),
            risk: Risk::default(),
            mailer: options.mailer,
            sms_sender: options.sms_sender,
            public_url: options.public_url,
            other_hosts: options.other_hosts,
            pictures: Pictures::new(options.pictures),
            link_prefix: options.link_prefix,
            imports: Arc::new(Semaphore::new(IMPORTS_MAX)),
            plan_requests: Arc::new(Semaphore::new(PLAN_REQUESTS_MAX)),
            unsigned_webhook_permits: Semaphore::new(UNSIGNED_WEBHOOKS_MAX),
            metrics,
            has_metrics_listener: options.has_metrics_listener,
            traces: options.traces,
            webhooks: options.webhooks,
            visits: options.visits,
            seller: options.seller,
            fleet: Fleet::default(),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX as usize)),
            body_budget: Arc::default(),
            overload: Overload::default(),
            request_log: RequestLog::default(),
            faults: FaultLog::default(),
            stopping: CancellationToken::new(),
        });
        Self { inventory, shared }
    }

    /// Returns an event from the cache, or else from the cluster.
    pub async fn cached_event(&self, id: EventId) -> Result<Arc<Event>, Error> {
        self.events.get(&self.inventory, id).await
    }

    /// Returns the decoded seat map of an event or venue in this slot.
    pub async fn layout(&self, slot: Slot, map: SeatMapHash) -> Result<Arc<Layout>, Error> {
        self.layouts.get(&self.inventory, slot, map).await
    }

    pub async fn layout_of(&self, event: &Event) -> Result<Arc<Layout>, Error> {
        self.layout(event.id.slot(), event.spec.map).await
    }

    /// Returns the street address of an event's venue. It is empty if there is none, or it can't be read in time.
    pub(crate) async fn street_within(&self, event: &Event, timeout: Duration) -> String {
        let id = event.spec.venue;
        let read = || async {
            let found = self.replicas.with_call_timeout(timeout).venue(id).await;
            found.map(|found| found.value.venue.address)
        };
        self.streets.get(id, read).await.unwrap_or_default()
    }

    /// Returns the link to `path` for use in a response: `path` behind the configured prefix.
    pub fn link(&self, path: &str) -> String {
        format!("{}{path}", self.link_prefix)
    }

    /// Marks the server as stopping, so that its readiness probe fails from now on.
    pub fn stop(&self) {
        self.stopping.cancel();
    }

    pub fn is_stopping(&self) -> bool {
        self.stopping.is_cancelled()
    }

    /// Measures the load, for load shedding, until the server stops.
    pub async fn watch_load(self) {
        self.overload.watch(&self.metrics, &self.stopping).await;
    }

    /// Waits until the server is told to stop.
    pub async fn stopped(&self) {
        self.stopping.cancelled().await;
    }
}

/// Waits for one of the `permits`, and runs `work` on a blocking thread.
async fn run_blocking<T: Send + 'static>(
    permits: &Arc<Semaphore>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    let permit = Arc::clone(permits).acquire_owned().await;
    let running = tokio::task::spawn_blocking(move || {
        // The work goes on if the client leaves, so the permit must stay with it.
        let _permit = permit;
        work()
    });
    running.await.map_err(|_| Problem::internal())
}

impl Deref for App {
    type Target = Parts;
    fn deref(&self) -> &Parts {
        self.shared.parts()
    }
}
