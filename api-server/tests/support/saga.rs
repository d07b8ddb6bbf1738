//! P6 over all combinations of crashes and provider faults.
//!
//! A server crashes at each point of a payment, while the provider succeeds, declines, or loses
//! requests or responses. A second server takes over and crashes at each point of that. A third
//! finishes, and then the crashed servers resume. Or only one server crashes, and meanwhile the
//! event is cancelled or the seats are resold.
//!
//! The provider's ledger decides: a confirmed booking was charged its price once. For any other
//! booking no money is kept, and none stays authorised.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api_app::money::payment::reconcile::run_round_ahead;
use api_payments::provider::Provider;
use api_payments::saga::attached_intent_id;
use futures_util::future::LocalBoxFuture;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, BookingState, DirectSale, Tender};
use rowlock_testing::slices;
use serde_json::json;

use crate::crash_points::{CrashPoint, CrashingProvider, ProviderFault};
use crate::harness::{Server, TIMEOUT};
use crate::psp::{Account, Psp};

/// More points than any payment has.
pub(crate) const POINTS_MAX: u32 = 40;
/// Time between two rounds of the reconciler. By then everything is due: payments that a server left open, and those
/// that the customer did not answer.
pub(crate) const LATER: Duration = Duration::from_secs(7_200);
/// Longer than any hold or payment lasts.
pub(crate) const PAST_ALL_MS: u64 = 24 * 3_600_000;
pub(crate) const PRICE: u64 = 16_000;

/// Behaviour of the provider while it creates an intent, and after that.
pub(crate) const PROVIDER_FAULTS: [(ProviderFault, ProviderFault); 5] = [
    (ProviderFault::None, ProviderFault::None),
    (ProviderFault::None, ProviderFault::RequestLost),
    (ProviderFault::None, ProviderFault::ResponseLost),
    (ProviderFault::RequestLost, ProviderFault::None),
    (ProviderFault::ResponseLost, ProviderFault::None),
];

/// Behaviour of the customer's bank and the customer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scenario {
    Pays,
    Declines,
    /// The customer is asked, and confirms or refuses.
    Challenged(bool),
    /// The customer is asked, and never answers.
    IgnoresChallenge,
}

/// Actions of others while a payment is open.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Meanwhile {
    Nothing,
    /// The organiser cancels the event.
    Cancelled,
    /// The time of a hold that was not paid runs out, and somebody else buys the seats.
    Resold,
}

/// Number of faults in one payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FaultCount {
    /// One server dies.
    OneCrash,
    /// The server that goes on with the payment dies as well, or others cancel or buy meanwhile.
    More,
}

/// A provider from outside: how it is reached, what its ledger says, and how its customers answer.
pub(crate) trait Bank: Sync {
    /// Forgets everything from before.
    fn fresh(&self) -> impl Future<Output = ()> + Send;
    fn client(&self, apart: bool) -> impl Future<Output = Arc<dyn Provider>> + Send;
    /// Returns the provider's name for this story's payment method.
    fn method(&self, scenario: Scenario) -> impl Future<Output = String> + Send;
    fn account(&self, booking: &str) -> impl Future<Output = Account> + Send;
    /// Lets all customers who were asked confirm, or refuse if not `done`.
    fn answer(&self, done: bool) -> impl Future<Output = ()> + Send;
}

/// One payment, and the servers that die during it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Case {
    pub(crate) scenario: Scenario,
    pub(crate) apart: bool,
    pub(crate) faults: (ProviderFault, ProviderFault),
    pub(crate) meanwhile: Meanwhile,
    /// The point at which the first server dies.
    pub(crate) dies_at: u32,
    pub(crate) second: Option<Second>,
}

/// The second server, which goes on with the payment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Second {
    /// Behaviour of the provider towards this server.
    pub(crate) fault: ProviderFault,
    pub(crate) dies_at: u32,
    /// The first server wakes while the second is dead, and not only once a third one is done.
    pub(crate) early: bool,
}

/// Outcome of a run.
pub(crate) struct Ran {
    pub(crate) died: bool,
    pub(crate) second_died: bool,
    /// Work that the first server left open, if any.
    pub(crate) left: Option<String>,
}

/// A booking of alice, and what must be true of it in the end.
pub(crate) struct PaymentFixture<'a, B> {
    pub(crate) bank: &'a B,
    /// A server that does not die.
    pub(crate) alive: Server,
    pub(crate) event: String,
    pub(crate) booking: String,
    /// Name of the case, for messages of failed assertions.
    pub(crate) what: String,
    pub(crate) answers: Option<bool>,
}

impl<'a, B: Bank> PaymentFixture<'a, B> {
    pub(crate) async fn new(bank: &'a B, apart: bool, answers: Option<bool>, what: String) -> Self {
        bank.fresh().await;
        let alive = Server::with_provider(bank.client(apart).await).without_search();
        let event = alive.event().await;
        let booking = alive.book(&event, "alice").await.id();
        Self { bank, alive, event, booking, what, answers }
    }

    /// Another server of the same cluster, which dies at a point.
    pub(crate) fn crashing_server(
        &self,
        (create, fault): (ProviderFault, ProviderFault),
        at: u32,
    ) -> (Arc<CrashPoint>, Server) {
        let gate = CrashPoint::new(at);
        let inner = Arc::clone(&self.alive.app.provider);
        let gated = CrashingProvider { inner, gate: Arc::clone(&gate), create, fault };
        let server = Server::over(self.alive.cluster.crashing_at(&gate), Arc::new(gated));
        (gate, server.without_search())
    }

    pub(crate) fn id(&self) -> BookingId {
        self.booking.parse().unwrap()
    }

    pub(crate) async fn state(&self) -> BookingState {
        self.alive.cluster.booking_now(self.id()).await.state
    }

    /// Returns the work still to do, by the log and by the provider; `None`: nothing.
    pub(crate) async fn left_open(&self) -> Option<String> {
        let booking = self.alive.cluster.booking_now(self.id()).await;
        let account = self.bank.account(&self.booking).await;
        let is_open = match booking.state {
            BookingState::Paying | BookingState::Capturing => true,
            BookingState::Confirmed => {
                booking.extras.refunds.iter().any(|it| it.reference.is_empty())
            }
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::RefundDue
            | BookingState::Refunded => {
                account.charged != account.refunded
                    || booking.owes_late()
                    || booking.extras.refunds.iter().any(|it| it.reference.is_empty())
            }
        };
        let intent = match attached_intent_id(&booking.intent) {
            Some(intent) => {
                format!("{:?}", self.alive.provider().retrieve(intent).await.unwrap().state)
            }
            None => "none".to_owned(),
        };
        // Without the ids of this one payment.
        let intent = intent.split(['(', '{']).next().unwrap_or_default().to_owned();
        let log = (booking.state, booking.attempt, booking.intent.is_empty());
        is_open.then(|| format!("{log:?} {intent} {account:?}"))
    }

    /// Lets the customer answer, if asked, and `server` look after what was left behind.
    pub(crate) async fn reconcile(&self, server: &Server, round: u32) {
        if let Some(done) = self.answers {
            self.bank.answer(done).await;
        }
        run_round_ahead(&server.reconciler, &server.app, LATER * round).await;
        tokio::task::yield_now().await;
    }

    /// Lets the living server finish everything.
    pub(crate) async fn settle(&self) {
        let settled = async {
            for round in 1.. {
                self.reconcile(&self.alive, round).await;
                if self.left_open().await.is_none() {
                    break;
                }
            }
        };
        let in_time = tokio::time::timeout(TIMEOUT, settled).await;
        assert!(in_time.is_ok(), "{}: open: {:?}", self.what, self.left_open().await);
    }

    pub(crate) async fn assert_ledger(&self, when: &str, meanwhile: Meanwhile) {
        let (state, account) = (self.state().await, self.bank.account(&self.booking).await);
        let wanted = match state {
            BookingState::Confirmed => {
                Account { charges: 1, charged: PRICE, refunded: 0, authorised: 0 }
            }
            // The booking may have been paid before the event was cancelled or the seats were resold.
            BookingState::Released | BookingState::Refunded | BookingState::RefundDue
                if meanwhile != Meanwhile::Nothing && account.charges == 1 =>
            {
                Account { charges: 1, charged: PRICE, refunded: PRICE, authorised: 0 }
            }
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::Paying
            | BookingState::Capturing
            | BookingState::RefundDue
            | BookingState::Refunded => Account::default(),
        };
        assert_eq!(account, wanted, "{}, {when}: {state:?}", self.what);
    }

    pub(crate) async fn cancel_event(&self) {
        http!(self.alive, "organiser" POST ("/events/{}/cancel", self.event) => 200);
    }

    /// Lets all holds and payments time out, and Bob buy the same seats at the desk.
    pub(crate) async fn resell(&self) -> BookingId {
        self.alive.cluster.advance(PAST_ALL_MS);
        let booked = self.alive.book(&self.event, "bob").await;
        assert_eq!(booked.status, 201, "{}: {}", self.what, booked.text);
        let bobs: BookingId = booked.id().parse().unwrap();
        let (reference, reason) = ("till-1".to_owned(), String::new());
        let sale = DirectSale { tender: Tender::Cash, amount: PRICE, reference, reason };
        let sold = self.alive.cluster.confirm_direct(bobs, sale, CLUSTER, request_key());
        sold.await.unwrap();
        bobs
    }
}

/// Waits until a server stops at its crash point; `None` if its work ends before that.
pub(crate) async fn until_dead<'a, T>(
    what: &str,
    gate: &CrashPoint,
    mut work: LocalBoxFuture<'a, T>,
) -> Option<LocalBoxFuture<'a, T>> {
    let died = async {
        tokio::select! {
            () = gate.stopped() => true,
            _ = &mut work => false,
        }
    };
    let died = tokio::time::timeout(TIMEOUT, died).await;
    died.unwrap_or_else(|_| panic!("{what}: it neither ends nor dies")).then_some(work)
}

/// Wakes a dead server, which goes on where it was and has to finish.
pub(crate) async fn wake<T>(what: &str, gate: &CrashPoint, sleeper: Option<LocalBoxFuture<'_, T>>) {
    if let Some(work) = sleeper {
        gate.open();
        let woken = tokio::time::timeout(TIMEOUT, work).await;
        assert!(woken.is_ok(), "{what}: woken, it hangs");
    }
}

pub(crate) async fn run(bank: &impl Bank, case: Case) -> Ran {
    let answers = match case.scenario {
        Scenario::Challenged(done) => Some(done),
        Scenario::Pays | Scenario::Declines | Scenario::IgnoresChallenge => None,
    };
    let scene = PaymentFixture::new(bank, case.apart, answers, format!("{case:?}")).await;
    let what = scene.what.as_str();
    let method = bank.method(case.scenario).await;
    let (gate, first) = scene.crashing_server(case.faults, case.dies_at);
    let body = json!({"paymentMethodId": method, "amount": 160.0});
    let path = format!("/bookings/{}/payment", scene.booking);
    let mut sleeper = until_dead(what, &gate, Box::pin(first.post(&path, "alice", body))).await;
    if case.meanwhile == Meanwhile::Cancelled {
        scene.cancel_event().await;
    }

    let left = scene.left_open().await;
    let second = case.second.map(|it| scene.crashing_server((it.fault, it.fault), it.dies_at));
    let mut second_sleeper = None;
    if let Some((gate, server)) = &second {
        let scene = &scene;
        let goes_on = async move {
            for round in 1.. {
                scene.reconcile(server, round).await;
                // Once the server has found something to do, it has done what it could.
                if gate.passed() > 0 {
                    break;
                }
            }
        };
        second_sleeper = until_dead(what, gate, Box::pin(goes_on)).await;
    }
    let (died, second_died) = (sleeper.is_some(), second_sleeper.is_some());

    if case.second.is_some_and(|it| it.early) {
        tokio::join!(wake(what, &gate, sleeper.take()), scene.settle());
    }
    scene.settle().await;
    scene.assert_ledger("left behind", case.meanwhile).await;
    let resells =
        case.meanwhile == Meanwhile::Resold && scene.state().await != BookingState::Confirmed;
    let bobs = if resells { Some(scene.resell().await) } else { None };
    wake(what, &gate, sleeper).await;
    if let Some((gate, _)) = &second {
        wake(what, gate, second_sleeper).await;
    }
    scene.settle().await;
    scene.assert_ledger("woken", case.meanwhile).await;
    if let Some(bobs) = bobs {
        assert_eq!(
            scene.alive.cluster.booking_now(bobs).await.state,
            BookingState::Confirmed,
            "{what}"
        );
        assert_ne!(scene.state().await, BookingState::Confirmed, "{what}: sold twice");
    }
    Ran { died, second_died, left }
}

impl Bank for Psp {
    async fn fresh(&self) {}
    async fn client(&self, apart: bool) -> Arc<dyn Provider> {
        Arc::new(Self::client(self, apart))
    }
    async fn method(&self, scenario: Scenario) -> String {
        let method = match scenario {
            Scenario::Pays => "pm_card_visa",
            Scenario::Declines => "pm_card_visa_chargeDeclined",
            Scenario::Challenged(_) | Scenario::IgnoresChallenge => "pm_card_threeDSecure2Required",
        };
        method.to_owned()
    }
    async fn account(&self, booking: &str) -> Account {
        Self::account(self, booking)
    }
    async fn answer(&self, done: bool) {
        self.authenticate_all(done);
    }
}

/// Runs all combinations with a provider, or with [`FaultCount::More`] their `SLICE`. Returns how many there were.
pub(crate) async fn over_all(bank: &impl Bank, stories: &[Scenario], trouble: FaultCount) -> u32 {
    let all = [Meanwhile::Nothing, Meanwhile::Cancelled, Meanwhile::Resold];
    let disturbed = match trouble {
        FaultCount::OneCrash => &all[..1],
        FaultCount::More => &all[..],
    };
    let provider_faults = match trouble {
        FaultCount::OneCrash => PROVIDER_FAULTS.to_vec(),
        FaultCount::More => slices::or_usual(PROVIDER_FAULTS, PROVIDER_FAULTS),
    };

    let mut runs = 0;
    for &scenario in stories {
        for apart in [true, false] {
            for &meanwhile in disturbed {
                let goes_on = trouble == FaultCount::More && meanwhile == Meanwhile::Nothing;
                // The next server's work depends on what it finds: it goes on from each find once.
                let mut finds = BTreeSet::new();
                for &faults in &provider_faults {
                    for dies_at in 0.. {
                        assert!(dies_at < POINTS_MAX, "a payment without an end");
                        let case =
                            Case { scenario, apart, faults, meanwhile, dies_at, second: None };
                        let ran = run(bank, case).await;
                        runs += 1;
                        if goes_on && ran.left.is_some_and(|left| finds.insert(left)) {
                            runs += over_all_seconds(bank, case).await;
                        }
                        if !ran.died {
                            break;
                        }
                    }
                }
            }
        }
    }
    runs
}

/// The second server dies at each of its points, under every provider fault.
pub(crate) async fn over_all_seconds(bank: &impl Bank, case: Case) -> u32 {
    let mut runs = 0;
    for fault in [ProviderFault::None, ProviderFault::RequestLost, ProviderFault::ResponseLost] {
        for early in [false, true] {
            for dies_at in 0.. {
                assert!(dies_at < POINTS_MAX, "a recovery without an end");
                let second = Some(Second { fault, dies_at, early });
                runs += 1;
                if !run(bank, Case { second, ..case }).await.second_died {
                    break;
                }
            }
        }
    }
    runs
}
