//! Shoppers who hold and pay through API servers, at a provider that answers badly.
//!
//! Owns: the provider's moods, its webhooks, what shoppers ask, and the record in `history.money.jsonl`. Must
//! not: check the ledger.
//!
//! ```text
//! shoppers --HTTP--> API servers, now and then killed --gRPC--> proxies --> nodes
//!                        |  ^
//!                        v  | webhooks: twice, late, in any order, or never
//!                     provider: breaks off, hangs, answers late, does it much later
//! ```
//!
//! Invariant: in the end the provider behaves, until every payment is settled or the time for it is up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use api_app::tokens::Role;
use api_testing::stripe_double::{Fault, Psp, WEBHOOK_SECRET, signature};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::{Client, Error};
use rowlock_jepsen_base::history;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::money::{Account, Ask, Booking, Response, unbalanced};
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_proto::EventId;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::cart::booking_state;
use super::crowd::over_http;
use super::driver::{self, Driver, Events, Failed, Pace, RunningWorkload, WorkloadEnv};
use super::retry::{PAUSE, insist};
use super::web::{self, CARD, Held, Web, words};
use super::{stage, web_cart};

const NAME: &str = "money";
const SHOPPERS: usize = 8;
const SEATS: u32 = 80;
/// Payments after which the next event is opened: with fewer free seats, most shoppers would be refused.
const SOLD_MAX: u32 = 50;
const SEATS_PER_BOOKING_MAX: usize = 2;
const TRIES_MAX: u32 = 4;
const PAUSE_MS: std::ops::Range<u64> = 50..600;
const DECLINED: &str = "pm_card_visa_chargeDeclined";
/// Faults of the provider, each with its number of calls in a thousand.
const MOODS: &[(u32, Fault)] = &[
    (30, Fault::Lost),
    (30, Fault::DoneUnanswered),
    (10, Fault::DoneHung),
    (20, Fault::Broken),
    (40, Fault::Slow(Duration::from_secs(2))),
    (20, Fault::Late(Duration::from_secs(4))),
    (10, Fault::Late(Duration::from_secs(25))),
];
const WEBHOOK_DELAY_MS: std::ops::Range<u64> = 0..4_000;
/// The reconciler looks at abandoned payments after half a minute, and again after ten seconds.
const SETTLED_MAX: Duration = Duration::from_secs(150);

struct Money {
    web: Arc<Web>,
    psp: Arc<Psp>,
    /// Events of another workload, which checks their part of the ledger itself.
    foreign: Arc<Events>,
}

type Shared = driver::Shared<Money>;
type Shopper = driver::Caller<Money>;

/// Starts the shoppers, and the carts and the crowd over HTTP, which pay at the same provider. Their final states must be
/// read in this order.
pub async fn start(
    env: &WorkloadEnv,
    web: &Arc<Web>,
    psp: &Arc<Psp>,
    foreign: Arc<Events>,
) -> Result<[RunningWorkload; 3], Failed> {
    let money = Money { web: Arc::clone(web), psp: Arc::clone(psp), foreign };
    let mut driver = Driver::new(env, env.record(NAME)?, 0x6d6f_6e65_7900, money);
    psp.fail_randomly(driver.random.random(), MOODS);
    driver.shared.open(env.client(0), driver.random.random()).await?;
    let provider = driver.caller(0, ());
    driver.callers.spawn(provider.shared.notify(provider.random));
    driver.spawn(SHOPPERS, &Pace::After(PAUSE_MS), |shopper| Box::pin(shopper.step()));
    let (carts, cart_events) = web_cart::start(env, web).await?;
    let (crowd, crowd_events) = over_http::start(env, web).await?;
    let shoppers = driver.ending_with(|shared, client, _| async move {
        shared.settle(&client, &[shared.events.all(), cart_events(), crowd_events()].concat()).await
    });
    Ok([shoppers, carts, crowd])
}

impl Shared {
    async fn open(&self, client: &Client, random: u128) -> Result<(), Error> {
        self.events.add(stage::publish(client, &stage::plain_map(SEATS), random).await?);
        Ok(())
    }

    /// Delivers the provider's webhooks to random servers at random times: some never, some twice.
    async fn notify(self: Arc<Self>, mut random: StdRng) {
        let mut response = 0;
        let mut underway = JoinSet::new();
        while Instant::now() < self.env.end() {
            let news = self.state.psp.events_after(response);
            response += news.len();
            for event in news {
                for _ in 0..random.random_range(0..=2) {
                    let (shared, event) = (Arc::clone(&self), event.to_string());
                    let delay = Duration::from_millis(random.random_range(WEBHOOK_DELAY_MS));
                    let server = random.random_range(0..self.state.web.servers());
                    underway.spawn(async move {
                        tokio::time::sleep(delay).await;
                        let now = SystemTime::now().duration_since(UNIX_EPOCH);
                        let now_s = now.unwrap_or_default().as_secs();
                        let signed = signature(WEBHOOK_SECRET, now_s, &event);
                        shared.state.web.notify(server, &signed, &event).await
                    });
                }
            }
            while underway.try_join_next().is_some() {}
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Waits until every payment is settled, and records the ledger.
    async fn settle(&self, client: &Client, events: &[EventId]) -> Result<(), Failed> {
        self.state.psp.fail_randomly(0, &[]);
        let deadline = Instant::now() + SETTLED_MAX;
        let foreign = self.state.foreign.all();
        let foreign = insist(deadline, || bookings(client, &foreign)).await?;
        let foreign: BTreeSet<String> = foreign.into_iter().map(|booking| booking.id).collect();
        let start_ns = self.env.clock.now_ns();
        let (bookings, accounts) = loop {
            let bookings = bookings(client, events).await;
            let mut accounts = accounts(&self.state.psp);
            accounts.retain(|booking, _| !foreign.contains(booking));
            let settled = |bookings: &[Booking]| {
                let held = |booking: &Booking| booking.state == history::BookingState::Held;
                unbalanced(bookings, &accounts).is_empty() && !bookings.iter().any(held)
            };
            match bookings {
                Ok(bookings) if settled(&bookings) || Instant::now() >= deadline => {
                    break (bookings, accounts);
                }
                Err(error) if Instant::now() >= deadline => return Err(error.into()),
                Ok(_) | Err(_) => tokio::time::sleep(10 * PAUSE).await,
            }
        };
        let end = End::Done(Response::Books { bookings, accounts });
        self.record.ended(Call { start_ns, way: Way::Http, ..Call::new("all", Ask::Books, end) });
        Ok(())
    }
}

/// Returns the provider's ledger by booking, as the checker takes it.
pub(super) fn accounts(psp: &Psp) -> BTreeMap<String, Account> {
    let accounts = psp.accounts().into_iter();
    let same = |(booking, it): (String, api_testing::stripe_double::Account)| {
        let (charges, charged, refunded) = (it.charges, it.charged, it.refunded);
        (booking, Account { charges, charged, refunded, set_aside: it.authorised })
    };
    accounts.map(same).collect()
}

/// Reads all bookings of the events, as the checker takes them.
pub async fn bookings(client: &Client, events: &[EventId]) -> Result<Vec<Booking>, Error> {
    let mut found = Vec::new();
    for &event in events {
        for booking in client.all_bookings(event).await? {
            let state = booking_state(booking.state);
            found.push(Booking { id: booking.id.to_string(), state, total: booking.total });
        }
    }
    Ok(found)
}

impl Shopper {
    async fn step(&mut self) {
        if self.shared.events.is_used_up(SOLD_MAX) {
            let opened = self.shared.open(&self.client, self.random.random()).await;
            if opened.is_err() {
                self.shared.events.use_up(SOLD_MAX);
            }
        }
        if let Some(held) = self.hold().await {
            self.shop(&held).await;
        }
    }

    /// Sends one request to any server. `response` extracts what is recorded of the answer; `None` if it can't be the
    /// answer to this request.
    async fn ask(
        &mut self,
        of: EventId,
        what: Ask,
        ask: &web::Ask<'_>,
        response: impl Fn(&Value) -> Option<Response>,
    ) -> End<Value> {
        let start_ns = self.shared.env.clock.now_ns();
        let web::Answer { end, at, .. } = self.shared.state.web.ask(ask).await;
        let call = Call::new(of, what, end.clone().and_then(|value| response(&value)));
        self.shared.record.ended(Call { start_ns, at, way: Way::Http, ..call });
        end
    }

    async fn hold(&mut self) -> Option<Held> {
        let event = self.shared.events.last()?;
        let subject = format!("shopper-{}", self.name());
        let count = self.random.random_range(1..=SEATS_PER_BOOKING_MAX);
        let from = self.random.random_range(0..SEATS - 2);
        let seats: Vec<u32> = (from..).take(count).collect();
        let ask = web::Ask::hold(&subject, self.name(), words::order_of_seats(event, &seats));
        let response =
            |response: &Value| Some(Response::Booking(response["bookingId"].as_str()?.to_owned()));
        let mut answer = self.ask(event, Ask::Hold, &ask, response).await;
        if matches!(answer, End::Unknown | End::Undecided) && !self.is_over() {
            // The same request again, at any server.
            answer = self.ask(event, Ask::Hold, &ask, response).await;
        }
        Held::of(event, subject, answer.done()?)
    }

    async fn shop(&mut self, held: &Held) {
        let mut method = if self.random.random_bool(0.25) { DECLINED } else { CARD };
        let mut key = self.name();
        for _ in 0..self.random.random_range(0..=TRIES_MAX) {
            // Answers may take long. A payment that has begun is settled without its shopper.
            if self.is_over() {
                return;
            }
            let ask = held.pay(method, key.clone());
            let what = Ask::Pay { booking: held.booking.clone() };
            let response =
                |response: &Value| (response["status"] == "CONFIRMED").then_some(Response::Nothing);
            match self.ask(held.event, what, &ask, response).await {
                End::Done(_) => {
                    self.shared.events.use_up(1);
                    if self.random.random_bool(0.2) {
                        self.refund(held).await;
                    }
                    return;
                }
                // Another card makes it another request, with a key of its own.
                End::Refused(code) if code == "card-declined" => {
                    (method, key) = (CARD, self.name())
                }
                End::Refused(code) if code == "booking-expired" => return,
                // The next turn sends the same request again, to any server.
                End::Refused(_) | End::Undecided | End::Unknown => {}
            }
            self.rest(PAUSE_MS).await;
        }
        // Some give their seats back, whatever became of the payment.
        if self.random.random_bool(0.3) {
            let ask = held.release(self.name());
            let what = Ask::Release { booking: held.booking.clone() };
            self.ask(held.event, what, &ask, |_| Some(Response::Nothing)).await;
        }
    }

    /// An organiser gives the money back, and the seats go back on sale.
    async fn refund(&mut self, held: &Held) {
        let path = format!("/bookings/{}/refund", held.booking);
        let ask = web::Ask::post(&path, "organiser", self.name(), json!({"reason": "can't come"}));
        let ask = web::Ask { role: Role::Organiser, ..ask };
        let what = Ask::Refund { booking: held.booking.clone() };
        self.ask(held.event, what, &ask, |_| Some(Response::Nothing)).await;
    }
}
