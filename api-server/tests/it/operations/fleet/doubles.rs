//! The nodes, the payment provider and the mail server of an installation. They count what its servers ask of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_base::email::{Email, Failure, Fault, Mailer};
use api_payments::provider::{
    Activity, Answer, Charge, FraudSignals, Intent, NewIntent, NewRefund, Provider,
};
use api_payments::sandbox::Sandbox;
use futures_util::TryStreamExt as _;
use futures_util::future::BoxFuture;
use prost::Message as _;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_node::grpc::presence::Service;
use rowlock_proto::v1;
use rowlock_registry::presence::{self, Announcer};
use rowlock_testkit::node::LocalNode;
use tokio::time::{Instant, sleep};

pub(super) const SHARDS: u16 = 4;
/// The mail server defers each email to this domain once.
pub(super) const GREYLISTING_DOMAIN: &str = "greylisting.example";
/// Time that a call takes to the node. Commands that are sent in the same millisecond thus share a log entry, in whatever
/// order their tasks run.
const LATENCY: Duration = Duration::from_millis(1);

/// The load that all servers together have caused.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) provider_calls: usize,
    /// Commands that entered a log, whether they were refused or not.
    pub(super) commands: usize,
    /// Shard and index of each log entry with such a command.
    pub(super) entries: BTreeSet<(u32, u64)>,
    /// Requests for a lease that the leader refused without a log entry.
    pub(super) refused_requests: usize,
    pub(super) queries: usize,
    /// Number of queries that read a queue of emails.
    pub(super) email_polls: usize,
    /// Encoded size of all calls and their answers.
    pub(super) call_bytes: usize,
    pub(super) feed_messages: usize,
    pub(super) feed_bytes: usize,
}

pub(super) type SharedCounts = Arc<Mutex<Counts>>;

impl Counts {
    fn add_call(&mut self, call: &v1::Call, answer: &v1::Answer) {
        self.call_bytes += call.encoded_len() + answer.encoded_len();

        if let Some(v1::call::Body::Query(query)) = &call.body {
            let is_email_poll = matches!(query.kind, Some(v1::query::Kind::GetEmailQueue(_)));
            self.queries += 1;
            self.email_polls += usize::from(is_email_poll);
        } else if let Some(at) = &answer.at {
            self.commands += 1;
            self.entries.insert((at.shard, at.index));
        } else {
            self.refused_requests += 1;
        }
    }
}

/// The `Presence` services of the nodes that are up, by address.
#[derive(Clone, Debug, Default)]
pub(super) struct Nodes {
    pub(super) services: Arc<Mutex<BTreeMap<String, Service>>>,
    /// Addresses of the nodes that were asked for their roster.
    pub(super) asked: Arc<Mutex<Vec<String>>>,
}

impl Nodes {
    pub(super) fn at(addrs: &[&str]) -> Self {
        let services = addrs.iter().map(|&addr| (addr.to_owned(), Service::default())).collect();
        Self { services: Arc::new(Mutex::new(services)), ..Self::default() }
    }

    pub(super) fn announcer(&self) -> Announcer {
        Announcer::over(Box::new(self.clone()))
    }

    pub(super) fn take_asked(&self) -> Vec<String> {
        std::mem::take(&mut *self.asked.lock().unwrap())
    }
}

impl presence::Transport for Nodes {
    fn announce(
        &mut self,
        requests: Vec<(String, v1::ApiServer)>,
    ) -> BoxFuture<'_, Vec<(String, v1::ApiServers)>> {
        let mut answers = Vec::new();
        for (addr, server) in requests {
            if server.fleet.as_ref().is_some_and(|fleet| fleet.known_roster.is_some()) {
                self.asked.lock().unwrap().push(addr.clone());
            }
            if let Some(service) = self.services.lock().unwrap().get(&addr) {
                answers.push((addr, service.answer(server, Instant::now())));
            }
        }
        Box::pin(std::future::ready(answers))
    }
}

/// The servers' way to the node.
#[derive(Debug)]
pub(super) struct CountingNode {
    pub(super) node: Arc<LocalNode>,
    pub(super) counts: SharedCounts,
    /// Shards whose calls get no answer.
    pub(super) unreachable: Mutex<Vec<u32>>,
}

impl Transport for CountingNode {
    fn call(&self, _: &str, call: v1::Call, _: Instant) -> Carried<'_, Result<v1::Answer, Broken>> {
        Box::pin(async move {
            sleep(LATENCY).await;
            let shard = call.slot % u32::from(SHARDS);
            let is_lost = self.unreachable.lock().unwrap().contains(&shard);
            if is_lost {
                return Err(Broken::Sent);
            }

            let answer = Box::pin(self.node.serve(call.clone())).await?;
            self.counts.lock().unwrap().add_call(&call, &answer);
            Ok(answer)
        })
    }

    fn map(&self, addr: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        Transport::map(&*self.node, addr)
    }

    fn watch(&self, _: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        let shared = Arc::clone(&self.counts);
        let count = move |batch: &v1::WatchBatch| {
            let mut counts = shared.lock().unwrap();
            counts.feed_messages += 1;
            counts.feed_bytes += batch.encoded_len();
        };

        Box::pin(async move {
            let batches = Box::pin(self.node.follow(request)).await?;
            Ok(Feed::new(batches.inspect_ok(count)))
        })
    }
}

#[derive(Debug)]
pub(super) struct CountingProvider {
    pub(super) sandbox: Sandbox,
    pub(super) counts: SharedCounts,
}

impl CountingProvider {
    /// Counts a call, and returns the sandbox that answers it.
    fn counted(&self) -> &Sandbox {
        self.counts.lock().unwrap().provider_calls += 1;
        &self.sandbox
    }
}

impl Provider for CountingProvider {
    fn name(&self) -> &'static str {
        self.sandbox.name()
    }
    fn is_test(&self) -> bool {
        self.sandbox.is_test()
    }
    fn supports_method(&self, method: &str) -> bool {
        self.sandbox.supports_method(method)
    }
    fn owns(&self, id: &str) -> bool {
        self.sandbox.owns(id)
    }
    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        self.sandbox.offered_methods()
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        self.counted().create(new)
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.counted().confirm(intent)
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.counted().cancel(intent)
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.counted().retrieve(intent)
    }
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        self.counted().find_intents(request, last)
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        self.counted().refund(new)
    }
    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        self.counted().charge_of(intent)
    }
    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        self.counted().activity(since_ms, cursor)
    }
    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        self.counted().fraud_signals(intent)
    }
}

/// Remembers emails by their Message-IDs.
#[derive(Debug, Default)]
pub(super) struct MailServer {
    pub(super) deferred: Mutex<BTreeSet<String>>,
    pub(super) accepted: Mutex<Vec<String>>,
}

impl Mailer for MailServer {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        let is_greylisted = email.to.ends_with(GREYLISTING_DOMAIN);
        let id = email.dedup_key.unwrap_or_default();

        let result = if is_greylisted && self.deferred.lock().unwrap().insert(id.clone()) {
            Err(Fault::Deferred.because("451 4.7.1"))
        } else {
            self.accepted.lock().unwrap().push(id);
            Ok(())
        };
        Box::pin(std::future::ready(result))
    }
}
