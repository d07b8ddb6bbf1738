//! Transport from a server to the node, with injected faults.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use rowlock_client::consume::Handle as _;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::types::ShardId;
use rowlock_client::user_lists::UserLists;
use rowlock_proto::v1;
use rowlock_proto::v1::account_command::Kind as Account;
use rowlock_proto::v1::call::Body;
use rowlock_proto::v1::command::Kind as Command;
use rowlock_proto::v1::money_command::Kind as Money;
use rowlock_proto::v1::query::Kind as Query;
use tokio::sync::oneshot;

use super::Cluster;
use super::recovery::Switch;
use crate::crash_points::CrashPoint;

/// Message of a panic: words such as only a user knows.
pub(crate) const PANIC: &str = "opensesame, said ann@example.org";
/// Longest pause that a client makes when a node asks for it. A client whose calls may take no longer than this gives
/// up at once instead.
pub(super) const RETRY_MAX: Duration = Duration::from_secs(2);

/// Age of the data that a lagging follower has.
pub(crate) const BEHIND_MS: u32 = 900;

/// Faults injected between servers and the cluster, and a count of what was asked.
#[derive(Debug)]
pub(crate) struct Faults {
    /// Number of event listings; an index without data makes one.
    pub(crate) listed: AtomicU64,
    /// Number of reads of the rules for an event's buyers.
    pub(crate) rules_read: AtomicU64,
    /// Number of reads of a booking, an event or attributes.
    pub(crate) orders_read: AtomicU64,
    /// Number of kept seats that the answers about events' terms have listed.
    pub(crate) kept_seats_read: AtomicUsize,
    /// The kind of each query and command since [`Self::record_calls`], and true if it is a stale query.
    recorded: Mutex<Option<Vec<(String, bool)>>>,
    /// Number of further event listings that panic.
    pub(crate) panics: AtomicU64,
    /// While set, everything is unavailable.
    pub(crate) down: AtomicBool,
    /// Number of further calls until everything is unavailable.
    pub(crate) calls_left: AtomicU64,
    /// Number of further commands until they fail. Unlike the number of queries, it does not depend on timing.
    pub(crate) commands_left: AtomicU64,
    /// While set, nobody can read an organisation's members.
    pub(crate) organisations_down: AtomicBool,
    /// The next read of an organisation is answered only once this receives a message, with the data from before.
    pub(crate) late: Mutex<Option<oneshot::Receiver<()>>>,
    /// While set, the list of lost sales can't be read.
    pub(crate) lost_sales_down: AtomicBool,
    /// While set, seat maps can't be read.
    pub(crate) maps_down: AtomicBool,
    /// This booking can't be read, as if its shard were down.
    pub(crate) unreadable_booking: Mutex<Option<rowlock_proto::BookingId>>,
    /// Verdicts on this booking are refused, as if it were missing.
    pub(crate) refused_verdict: Mutex<Option<rowlock_proto::BookingId>>,
    /// Bookings behind this number can't be read.
    pub(crate) readable: AtomicU32,
    /// While set, the answer to a command that attaches an intent is lost, and the cluster is unavailable from then
    /// on.
    pub(crate) lose_attach: AtomicBool,
    /// Each command passes here before it is sent.
    pub(crate) before_command: Mutex<Option<Arc<CrashPoint>>>,
    /// The next request with a key stops here once it has read what earlier attempts did.
    pub(crate) after_begin: Mutex<Option<Arc<CrashPoint>>>,
    /// The next step or outcome of a request with a key stops here before it is sent.
    pub(crate) before_step: Mutex<Option<Arc<CrashPoint>>>,
    /// The next command that sets a buyer, begins a payment or moves money stops here before it is sent.
    pub(crate) before_order_change: Mutex<Option<Arc<CrashPoint>>>,
    /// The next command that stores the link of an email stops here before it is sent.
    pub(crate) before_link: Mutex<Option<Arc<CrashPoint>>>,
    /// Each command that holds or amends a date of a season ticket passes here before it is sent.
    pub(crate) before_season_hold: Mutex<Option<Arc<CrashPoint>>>,
    /// While set, the outcomes of requests can't be stored.
    pub(crate) lose_outcomes: AtomicBool,
    /// Largest number of changes that feeds send together.
    pub(crate) changes_at_once: AtomicUsize,
    /// The inventory as seen by a follower that is [`BEHIND_MS`] behind.
    pub(crate) follower: Mutex<Option<Cluster>>,
}

impl Default for Faults {
    fn default() -> Self {
        Self {
            listed: AtomicU64::new(0),
            rules_read: AtomicU64::new(0),
            orders_read: AtomicU64::new(0),
            kept_seats_read: AtomicUsize::new(0),
            recorded: Mutex::new(None),
            panics: AtomicU64::new(0),
            down: AtomicBool::new(false),
            calls_left: AtomicU64::new(u64::MAX),
            commands_left: AtomicU64::new(u64::MAX),
            organisations_down: AtomicBool::new(false),
            late: Mutex::new(None),
            before_command: Mutex::new(None),
            after_begin: Mutex::new(None),
            before_step: Mutex::new(None),
            before_order_change: Mutex::new(None),
            before_link: Mutex::new(None),
            before_season_hold: Mutex::new(None),
            lose_outcomes: AtomicBool::new(false),
            lost_sales_down: AtomicBool::new(false),
            maps_down: AtomicBool::new(false),
            unreadable_booking: Mutex::new(None),
            refused_verdict: Mutex::new(None),
            readable: AtomicU32::new(u32::MAX),
            lose_attach: AtomicBool::new(false),
            changes_at_once: AtomicUsize::new(usize::MAX),
            follower: Mutex::new(None),
        }
    }
}

/// Decrements a count; false if it was 0 already.
fn take(count: &AtomicU64) -> bool {
    count.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
}

fn asks_for_lost_sales(get: &v1::GetAttributes) -> bool {
    let holder = get.holder.as_ref().and_then(|holder| holder.kind.as_ref());
    matches!(holder, Some(v1::attribute_holder::Kind::Name(name)) if name.starts_with(b"lostsale"))
}

/// Returns the name of a call's query or command, such as `GetBooking`.
fn kind_of(body: &Body) -> String {
    let text = match body {
        Body::Query(query) => format!("{:?}", query.kind),
        Body::Command(command) => format!("{:?}", command.kind),
    };
    text.trim_start_matches("Some(").chars().take_while(char::is_ascii_alphanumeric).collect()
}

impl Faults {
    /// Records the calls of all servers from now on, and forgets any earlier ones.
    pub(crate) fn record_calls(&self) {
        *self.recorded.lock().unwrap() = Some(Vec::new());
    }

    pub(crate) fn recorded_calls(&self) -> Vec<String> {
        let calls = self.recorded.lock().unwrap().clone().unwrap_or_default();
        calls.into_iter().map(|(kind, _)| kind).collect()
    }

    /// Returns the recorded commands and linearizable queries, which need an answer of the other replicas.
    pub(crate) fn recorded_calls_with_a_round(&self) -> Vec<String> {
        let calls = self.recorded.lock().unwrap().clone().unwrap_or_default();
        calls.into_iter().filter(|(_, is_stale)| !is_stale).map(|(kind, _)| kind).collect()
    }

    /// Returns true if nobody can answer the call.
    fn prevents(&self, body: &Body) -> bool {
        if let Some(calls) = self.recorded.lock().unwrap().as_mut() {
            calls.push((kind_of(body), matches!(body, Body::Query(query) if query.stale)));
        }

        let is_lost = match body {
            Body::Query(query) => match &query.kind {
                Some(Query::ListEvents(_)) => {
                    self.listed.fetch_add(1, Ordering::SeqCst);
                    assert!(!take(&self.panics), "{PANIC}");
                    false
                }
                Some(Query::GetBuyerRules(_)) => {
                    self.rules_read.fetch_add(1, Ordering::SeqCst);
                    false
                }
                Some(Query::GetBooking(get)) => {
                    self.orders_read.fetch_add(1, Ordering::SeqCst);
                    let unreadable = *self.unreadable_booking.lock().unwrap();
                    unreadable.is_some_and(|id| get.booking[..] == id.to_bytes())
                }
                Some(Query::GetAttributes(get)) if asks_for_lost_sales(get) => {
                    self.lost_sales_down.load(Ordering::SeqCst)
                }
                Some(Query::GetAttributes(_) | Query::GetEvent(_)) => {
                    self.orders_read.fetch_add(1, Ordering::SeqCst);
                    false
                }
                Some(Query::GetOrganisation(_)) => self.organisations_down.load(Ordering::SeqCst),
                Some(Query::GetSeatMap(_)) => self.maps_down.load(Ordering::SeqCst),
                Some(Query::ListBookings(list)) => {
                    list.after_seq >= self.readable.load(Ordering::SeqCst)
                }
                _ => false,
            },
            Body::Command(command) => {
                let is_outcome = matches!(command.kind, Some(Command::FinishRequest(_)));
                (is_outcome && self.lose_outcomes.load(Ordering::SeqCst))
                    || !take(&self.commands_left)
            }
        };
        is_lost || !take(&self.calls_left) || self.down.load(Ordering::SeqCst)
    }

    /// Returns the lagging follower, if the query accepts an answer that old.
    fn follower_for(&self, body: &Body) -> Option<Cluster> {
        let Body::Query(query) = body else { return None };
        let takes_it = query.stale && query.age_max_ms.is_some_and(|max_ms| max_ms > BEHIND_MS);
        self.follower.lock().unwrap().clone().filter(|_| takes_it)
    }
}

/// Updater of users' lists, and the revision that it has reached.
#[derive(Debug)]
struct Lists {
    lists: UserLists,
    revision: u64,
}

/// See the module documentation.
#[derive(Debug)]
pub(super) struct FaultyTransport {
    cluster: Cluster,
    switch: Arc<Switch>,
    lists: tokio::sync::Mutex<Lists>,
}

/// Returns the command of a call, also if it is sent as a step of a request or under a condition.
fn command_of(body: &Body) -> Option<&Command> {
    let Body::Command(command) = body else { return None };
    innermost(command)
}

fn innermost(command: &v1::Command) -> Option<&Command> {
    match command.kind.as_ref()? {
        Command::RequestStep(step) => innermost(step.command.as_ref()?),
        Command::IfHeld(condition) => innermost(condition.command.as_ref()?),
        Command::WithSharedSeats(shared) => innermost(shared.command.as_ref()?),
        kind => Some(kind),
    }
}

/// Makes a verdict on `booking` name one that does not exist.
fn spoil_verdict(command: &mut v1::Command, booking: rowlock_proto::BookingId) {
    match &mut command.kind {
        Some(Command::RequestStep(step)) => {
            if let Some(inner) = &mut step.command {
                spoil_verdict(inner, booking);
            }
        }
        Some(Command::Risk(risk)) => {
            if let Some(v1::risk_command::Kind::Judge(judge)) = &mut risk.kind
                && judge.booking[..] == booking.to_bytes()
            {
                let missing = rowlock_proto::BookingId(booking.0 ^ 1);
                judge.booking = missing.to_bytes().into_iter().collect();
            }
        }
        _ => {}
    }
}

fn is_step_of_payment(body: &Body) -> bool {
    match command_of(body) {
        Some(
            Command::BeginPayment(_)
            | Command::AttachIntent(_)
            | Command::ConfirmPayment(_)
            | Command::FailPayment(_)
            | Command::SettleRefund(_)
            | Command::HoldForSeason(_)
            | Command::HoldForSeasonWith(_)
            | Command::LinkSeason(_)
            | Command::Terms(_),
        ) => true,
        Some(Command::Season(season)) => !matches!(
            season.kind,
            Some(
                v1::season_command::Kind::PutSeason(_)
                    | v1::season_command::Kind::PutSubscription(_)
            )
        ),
        Some(Command::Money(money)) => matches!(
            money.kind,
            Some(
                Money::CommitAuthorized(_)
                    | Money::BeginOrder(_)
                    | Money::JoinOrder(_)
                    | Money::PrepareOrder(_)
                    | Money::SellOrder(_)
                    | Money::SettlePart(_)
            )
        ),
        _ => false,
    }
}

fn is_attachment(body: &Body) -> bool {
    matches!(body, Body::Command(command) if matches!(command.kind, Some(Command::AttachIntent(_))))
}

/// Returns true for queries of a user's lists over all events, which a follower of the feed keeps up to date.
fn is_of_lists(body: &Body) -> bool {
    let Body::Query(query) = body else { return false };
    matches!(query.kind, Some(Query::GetUserList(_) | Query::GetMemberships(_)))
}

fn is_of_organisation(body: &Body) -> bool {
    matches!(body, Body::Query(query) if matches!(query.kind, Some(Query::GetOrganisation(_))))
}

fn is_begin(body: &Body) -> bool {
    matches!(body, Body::Query(query) if matches!(query.kind, Some(Query::GetRequest(_))))
}

fn count_kept_seats(answer: &v1::Answer) -> usize {
    let Some(v1::answer::Body::Result(reply)) = &answer.body else { return 0 };
    let Some(v1::query_reply::Kind::EventTerms(terms)) = &reply.kind else { return 0 };
    terms.channels.iter().map(|channel| channel.kept.len()).sum()
}

/// Returns an answer that clients don't retry.
fn unavailable() -> v1::Answer {
    let mut retry = v1::Retry { retry_after_ms: u32::MAX, ..v1::Retry::default() };
    retry.set_kind(v1::retry::Kind::Unavailable);
    v1::Answer { id: 0, at: None, body: Some(v1::answer::Body::Retry(retry)) }
}

impl FaultyTransport {
    pub(super) fn new(cluster: Cluster, switch: Arc<Switch>) -> Self {
        let lists = Lists { lists: UserLists::new(cluster.client.clone()), revision: 0 };
        Self { cluster, switch, lists: tokio::sync::Mutex::new(lists) }
    }

    async fn pass_gate(&self) {
        if let Some(gate) = &self.cluster.gate {
            gate.pass().await;
        }
    }

    /// Brings the lists of all users up to date.
    async fn update_user_lists(&self) {
        let Lists { lists, revision } = &mut *self.lists.lock().await;
        // Updating the lists makes changes, too.
        loop {
            let changes = self.cluster.changes(*revision).await;
            let Some(last) = changes.last() else { return };
            lists.changes(ShardId(0), &changes).await.unwrap();
            *revision = last.revision;
        }
    }

    async fn forward(&self, mut call: v1::Call) -> Result<v1::Answer, Broken> {
        let refused = *self.cluster.faults.refused_verdict.lock().unwrap();
        if let (Some(booking), Some(Body::Command(command))) = (refused, &mut call.body) {
            spoil_verdict(command, booking);
        }

        let Some(body) = &call.body else { return Err(Broken::Unsent) };
        let is_stopped = matches!(body, Body::Command(_)) && !self.switch.admit_command();
        if is_stopped || self.cluster.faults.prevents(body) {
            return Ok(unavailable());
        }
        if let Some(follower) = self.cluster.faults.follower_for(body) {
            let mut answer = follower.site.serve(call).await?;
            if let Some(at) = &mut answer.at {
                at.age_ms = Some(BEHIND_MS);
            }
            return Ok(answer);
        }
        if matches!(body, Body::Command(_)) {
            let gate = self.cluster.faults.before_command.lock().unwrap().clone();
            if let Some(gate) = gate {
                gate.pass().await;
            }
        }
        if let Body::Command(command) = body
            && matches!(command.kind, Some(Command::RequestStep(_) | Command::FinishRequest(_)))
        {
            let gate = self.cluster.faults.before_step.lock().unwrap().take();
            if let Some(gate) = gate {
                gate.pass().await;
            }
        }
        if let Some(
            Command::SetBuyer(_)
            | Command::Purchase(_)
            | Command::BeginPayment(_)
            | Command::Money(_),
        ) = command_of(body)
        {
            let gate = self.cluster.faults.before_order_change.lock().unwrap().take();
            if let Some(gate) = gate {
                gate.pass().await;
            }
        }
        if let Some(Command::Account(account)) = command_of(body)
            && matches!(account.kind, Some(Account::IssueLink(_)))
        {
            let gate = self.cluster.faults.before_link.lock().unwrap().take();
            if let Some(gate) = gate {
                gate.pass().await;
            }
        }
        if let Some(Command::HoldForSeason(_) | Command::AmendSeasonHold(_)) = command_of(body) {
            let gate = self.cluster.faults.before_season_hold.lock().unwrap().clone();
            if let Some(gate) = gate {
                gate.pass().await;
            }
        }
        if is_of_lists(body) {
            self.update_user_lists().await;
        }
        let late =
            is_of_organisation(body).then(|| self.cluster.faults.late.lock().unwrap().take());
        let loses = is_attachment(body) && self.cluster.faults.lose_attach.load(Ordering::SeqCst);
        let begun = is_begin(body).then(|| self.cluster.faults.after_begin.lock().unwrap().take());
        let answer = self.cluster.site.serve(call).await;
        if let Some(Some(gate)) = begun {
            gate.pass().await;
        }
        if let Some(Some(release)) = late {
            // The sender may have gone away.
            release.await.ok();
        }
        if loses {
            self.cluster.faults.down.store(true, Ordering::SeqCst);
            return Err(Broken::Sent);
        }
        answer
    }
}

impl Transport for FaultyTransport {
    fn call(
        &self,
        _: &str,
        call: v1::Call,
        _: tokio::time::Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        let is_step = call.body.as_ref().is_some_and(is_step_of_payment);
        Box::pin(async move {
            if !is_step {
                let answer = self.forward(call).await?;
                let count = count_kept_seats(&answer);
                self.cluster.faults.kept_seats_read.fetch_add(count, Ordering::SeqCst);
                return Ok(answer);
            }
            self.pass_gate().await;
            let answer = self.forward(call).await;
            self.pass_gate().await;
            answer
        })
    }

    fn map(&self, address: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Transport::map(&*self.cluster.site, address)
    }

    fn watch(&self, _: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        let faults = Arc::clone(&self.cluster.faults);
        Box::pin(async move {
            let batches = self.cluster.site.follow(request).await?;
            Ok(Feed::new(batches.flat_map(move |batch| {
                stream::iter(split(batch, faults.changes_at_once.load(Ordering::SeqCst)))
            })))
        })
    }
}

/// Splits a batch into batches of at most `changes_max` changes.
fn split(
    batch: Result<v1::WatchBatch, Status>,
    changes_max: usize,
) -> Vec<Result<v1::WatchBatch, Status>> {
    let batch = match batch {
        Ok(batch) if batch.changes.len() > changes_max => batch,
        batch => return vec![batch],
    };
    let parts = batch.changes.chunks(changes_max);
    parts.map(|part| Ok(v1::WatchBatch { changes: part.to_vec(), ..batch.clone() })).collect()
}
