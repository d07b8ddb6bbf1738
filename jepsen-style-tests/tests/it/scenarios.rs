//! Faults that the simulation has found, each as a story of its own: the plans of seeds change whenever something is
//! added to them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_payments::provider::{Answer, Intent, NewIntent, NewRefund, Provider};
use api_testing::simulated_payments::Payments;
use rowlock_client::Client;
use rowlock_client::types::{Booking, BookingState};
use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_checker::feed;
use rowlock_jepsen_real::api_tier::ApiOptions;
use rowlock_jepsen_real::side_workloads::SideWorkloads;
use rowlock_jepsen_sim as sim;
use rowlock_jepsen_sim::provider::FlakyProvider;
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::stage::{Bounds, make};
use rowlock_proto::{EventId, RequestKey, UserId};
use rowlock_raft_store::runtime::Machine;
use tokio::time::Instant;

const USER: UserId = UserId(7);
/// Long enough for a server to finish what others left behind.
const A_WHILE: Duration = Duration::from_secs(120);

/// A provider that works correctly, except for the faults that a test sets.
#[derive(Clone, Debug)]
struct Staged {
    books: FlakyProvider,
    /// Calls about this intent never get an answer.
    deaf_to: Arc<Mutex<String>>,
    /// Server that freezes once its intent is made, and dies once that is charged.
    victim: Arc<Mutex<Option<Machine>>>,
}

impl Staged {
    fn new() -> Self {
        Self { books: FlakyProvider::fair(), deaf_to: Arc::default(), victim: Arc::default() }
    }
}

impl Provider for Staged {
    fn name(&self) -> &'static str {
        "staged"
    }
    fn is_test(&self) -> bool {
        true
    }
    fn supports_method(&self, _method: &str) -> bool {
        true
    }
    fn offered_methods(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }
    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        Box::pin(async move {
            let made = self.books.create(new).await;
            if let Some(victim) = &*self.victim.lock().unwrap() {
                victim.pause();
            }
            // Here it stands.
            tokio::task::yield_now().await;
            made
        })
    }
    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(async move {
            let charged = self.books.confirm(intent).await;
            if let Some(victim) = self.victim.lock().unwrap().take() {
                victim.cut_power();
            }
            tokio::task::yield_now().await;
            charged
        })
    }
    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        self.books.cancel(intent)
    }
    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        if *self.deaf_to.lock().unwrap() == intent {
            return Box::pin(std::future::pending());
        }
        self.books.retrieve(intent)
    }
    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        self.books.find_intents(request, last)
    }
    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        self.books.refund(new)
    }
}

/// Runs `tell` on a simulated cluster with one event.
fn story(tell: impl AsyncFnOnce(Client, EventId)) {
    let ((), panics) = sim::in_virtual_time(1, async {
        let (_world, client) = sim::calm(1).await.unwrap();
        let event = make(&client, Bounds::default(), 9).await.unwrap().event;
        tell(client, event).await;
    });
    assert_eq!(panics, Vec::<String>::new());
}

async fn hold(client: &Client, event: EventId, seat: u32) -> Booking {
    let key = RequestKey(u128::from(seat) + 1);
    client.hold(event, &[seat], USER, key).await.unwrap().value
}

/// Runs the reconciler of one server repeatedly, to find what others left behind.
async fn reconcile(payments: &Payments, event: EventId) {
    let until = Instant::now() + A_WHILE;
    let rounds = async {
        while Instant::now() < until {
            tokio::time::sleep(Duration::from_secs(2)).await;
            payments.reconcile(&[event]).await;
        }
    };
    // A round that does not end is abandoned. The test then sees what it left undone.
    tokio::time::timeout_at(until, rounds).await.ok();
}

async fn state(client: &Client, booking: &Booking) -> BookingState {
    client.booking(booking.id).await.unwrap().value.state
}

/// Requests whose callers were not told the outcome are checked by the feed: also in runs that are not about it.
#[test]
fn the_feed_is_on_record_whatever_a_run_is_about() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    story(async |client, event| {
        let env = WorkloadEnv {
            clients: vec![client.clone()],
            seed: 1,
            clock: Clock::start(),
            until: A_WHILE,
            history: Some(path.clone()),
            web: None,
        };
        let side_workloads =
            SideWorkloads::start(env, &[], &ApiOptions::default(), true).await.unwrap();
        let at = client.hold(event, &[0], USER, RequestKey(1)).await.unwrap().at;
        let ends = BTreeMap::from([(at.shard, at.revision)]);
        assert_eq!(side_workloads.close(&ends, A_WHILE).await.unwrap(), Vec::<String>::new());
    });
    let shown = history::lines::<feed::Line>(&feed::path_of(&path)).unwrap().unwrap();
    let key = Some(RequestKey(1).to_string());
    assert!(shown.iter().any(|line| line.key == key), "{shown:?}");
}

/// Returns a booking whose payment was charged by a server that died before it could report that, and the payment's
/// intent.
async fn left_behind(
    client: &Client,
    provider: &Staged,
    event: EventId,
    seat: u32,
) -> (Booking, String) {
    let held = hold(client, event, seat).await;
    let key = |number: u32| RequestKey(u128::from(seat * 100 + number) << 64);
    let begun = client.begin_payment(held.id, held.total, USER, key(1)).await.unwrap().value;
    let new = NewIntent {
        key: held.id.to_string(),
        booking: held.id.to_string(),
        event: event.to_string(),
        user: USER.to_string(),
        reference: held.id.reference().to_string(),
        description: String::new(),
        amount: held.total,
        currency: held.currency.clone(),
        method: "card".to_owned(),
        request: held.id.to_string(),
        fingerprint: String::new(),
        previous: String::new(),
    };
    let intent = provider.create(new).await.unwrap().id;
    client.attach_intent(held.id, begun.attempt, &intent, USER, key(2)).await.unwrap();
    provider.confirm(&intent).await.unwrap();
    (held, intent)
}

/// Regression: the reconciler waited for the provider's answer about a payment without a timeout, and did nothing
/// else.
#[test]
fn p6_a_provider_that_never_answers_holds_up_no_other_payment() {
    story(async |client, event| {
        let provider = Staged::new();
        let mut left = Vec::new();
        for seat in 0..3 {
            left.push(left_behind(&client, &provider, event, seat).await);
        }
        // In the order in which the reconciler looks at them.
        left.sort_by_key(|(booking, _)| booking.id);
        provider.deaf_to.lock().unwrap().clone_from(&left[0].1);
        reconcile(&Payments::new(client.clone(), Arc::new(provider)), event).await;
        let mut states = Vec::new();
        for (booking, _) in &left {
            states.push(state(&client, booking).await);
        }
        use BookingState::{Confirmed, Paying};
        assert_eq!(states, [Paying, Confirmed, Confirmed]);
    });
}

/// Regression: an attempt was abandoned while its server could still wake up, attach its charge, make it, and die.
#[test]
fn p6_a_server_that_wakes_late_charges_nothing_for_an_attempt_that_was_given_up() {
    story(async |client, event| {
        let (provider, machine) = (Staged::new(), Machine::default());
        let booking = hold(&client, event, 0).await;
        *provider.victim.lock().unwrap() = Some(machine.clone());
        let sleeper = Payments::new(client.clone(), Arc::new(provider.clone()));
        let id = booking.id;
        drop(tokio::spawn(machine.clone().run(async move {
            drop(sleeper.pay(id, USER, "card", 1).await);
        })));
        let other = Payments::new(client.clone(), Arc::new(provider.clone()));
        reconcile(&other, event).await;
        assert_eq!(state(&client, &booking).await, BookingState::Expired);
        assert!(!machine.is_on(), "its server stands still");
        machine.resume();
        reconcile(&other, event).await;
        let accounts = provider.books.accounts();
        assert_eq!(accounts[&id.to_string()].charges, 0, "charged without seats: {accounts:?}");
    });
}
