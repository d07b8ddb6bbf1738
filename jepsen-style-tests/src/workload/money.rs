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

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use api_app::tokens::Role;
use api_testing::stripe_double::{Fault, WEBHOOK_SECRET, signature};
use hyper::Method;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rowlock_client::types::SeatId;
use rowlock_client::{Client, Error};
use rowlock_proto::EventId;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::api_tier::ApiTier;
use super::crowd::over_http::Crowd;
use super::harness::{Events, Failed, PAUSE, Record, RunningWorkload, WorkloadEnv, last};
use super::web_cart::Carts;
use super::{booking_state, stage, web};
use crate::checker::deadline::Way;
use crate::checker::money::{Account, Ask, Booking, Response, unbalanced};
use crate::checker::record::{Call, End, Line, path_of};
use crate::history;
use crate::recorder::Clock;

const NAME: &str = "money";
/// Name of the record of the carts over HTTP.
pub const CARTS: &str = "web";
const SHOPPERS: u64 = 8;
const SEATS: u32 = 80;
/// Payments after which the next event is opened: with fewer free seats, most shoppers would be refused.
const SOLD_MAX: u32 = 50;
const SEATS_PER_BOOKING_MAX: usize = 2;
const TRIES_MAX: u32 = 4;
const PAUSE_MS: std::ops::Range<u64> = 50..600;
const GOOD: &str = "pm_card_visa";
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

struct Shared {
    record: Arc<Record>,
    events: Events,
    api_tier: Arc<ApiTier>,
}

/// Opens the first event, and lets the shoppers in.
pub async fn start(env: &WorkloadEnv, api_tier: &Arc<ApiTier>) -> Result<RunningWorkload, Failed> {
    let mut random = StdRng::seed_from_u64(env.seed ^ 0x6d6f_6e65_7900);
    api_tier.psp.fail_randomly(random.random(), MOODS);
    let record = env.record(NAME)?;
    let shared = Arc::new(Shared {
        record: Arc::clone(&record),
        events: Events::default(),
        api_tier: Arc::clone(api_tier),
    });
    let client = env.clients.first().cloned();
    let client = client.ok_or_else(|| Failed::Other("there is no node".to_owned()))?;
    shared.open(&client, random.random()).await?;
    let mut callers = JoinSet::new();
    let mut draw = || StdRng::seed_from_u64(random.random());
    callers.spawn(Arc::clone(&shared).notify(draw(), env.until));
    for (_, client) in (0..SHOPPERS).zip(env.clients.iter().cycle()) {
        let (shared, client, random) = (Arc::clone(&shared), client.clone(), draw());
        let home = env.clock.at(env.until);
        callers.spawn(Shopper { shared, client, random, home }.run());
    }
    let path = path_of(&env.history, CARTS);
    let carts = Carts::start(env, &api_tier.web, &path, &mut callers).await?;
    let crowd = Crowd::start(env, &api_tier.web, &mut callers).await?;
    let last = last(move |client, _| async move { shared.settle(&client, carts, crowd).await });
    Ok(RunningWorkload { record: Some(record), callers, follower: None, last: Some(last) })
}

impl Shared {
    fn clock(&self) -> Clock {
        self.record.clock()
    }

    async fn open(&self, client: &Client, random: u128) -> Result<(), Error> {
        self.events.add(stage::publish(client, &stage::plain_map(SEATS), random).await?);
        Ok(())
    }

    /// Delivers the provider's webhooks to random servers at random times: some never, some twice.
    async fn notify(self: Arc<Self>, mut random: StdRng, until: Duration) {
        let mut response = 0;
        let mut underway = JoinSet::new();
        while self.clock().elapsed() < until {
            let news = self.api_tier.psp.events_after(response);
            response += news.len();
            for event in news {
                for _ in 0..random.random_range(0..=2) {
                    let (shared, event) = (Arc::clone(&self), event.to_string());
                    let delay = Duration::from_millis(random.random_range(WEBHOOK_DELAY_MS));
                    let server = random.random_range(0..self.api_tier.web.servers());
                    underway.spawn(async move {
                        tokio::time::sleep(delay).await;
                        let now = SystemTime::now().duration_since(UNIX_EPOCH);
                        let now_s = now.unwrap_or_default().as_secs();
                        let signed = signature(WEBHOOK_SECRET, now_s, &event);
                        shared.api_tier.web.notify(server, &signed, &event).await
                    });
                }
            }
            while underway.try_join_next().is_some() {}
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Waits until every payment is settled, and records the ledger.
    async fn settle(&self, client: &Client, carts: Carts, crowd: Crowd) -> Result<(), Failed> {
        self.api_tier.psp.fail_randomly(0, &[]);
        let deadline = Instant::now() + SETTLED_MAX;
        let start_ns = self.clock().now_ns();
        let others = carts.events().into_iter().chain(crowd.events());
        let events: Vec<EventId> = self.events.all().into_iter().chain(others).collect();
        let (bookings, accounts) = loop {
            let bookings = bookings(client, &events).await;
            let accounts = self.accounts();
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
        self.write("all", Ask::Books, end, start_ns, None);
        carts.finish(client).await?;
        crowd.finish(client).await
    }

    fn accounts(&self) -> BTreeMap<String, Account> {
        let accounts = self.api_tier.psp.accounts().into_iter();
        let same = |(booking, it): (String, api_testing::stripe_double::Account)| {
            let (charges, charged, refunded) = (it.charges, it.charged, it.refunded);
            (booking, Account { charges, charged, refunded, set_aside: it.authorised })
        };
        accounts.map(same).collect()
    }

    fn write(
        &self,
        of: &str,
        ask: Ask,
        end: End<Response>,
        start_ns: u64,
        at: Option<history::Position>,
    ) {
        let (of, end_ns) = (of.to_owned(), self.clock().now_ns());
        self.record.write(&Line::<_, _, ()>::Call(Call {
            of,
            ask,
            end,
            start_ns,
            end_ns,
            at,
            way: Way::Http,
        }));
    }
}

async fn bookings(client: &Client, events: &[EventId]) -> Result<Vec<Booking>, Error> {
    let mut found = Vec::new();
    for &event in events {
        for booking in client.all_bookings(event).await? {
            let state = booking_state(booking.state);
            found.push(Booking { id: booking.id.to_string(), state, total: booking.total });
        }
    }
    Ok(found)
}

struct Shopper {
    shared: Arc<Shared>,
    client: Client,
    random: StdRng,
    /// No new request starts after this time.
    home: Instant,
}

/// A shopper's hold.
struct Held {
    event: EventId,
    subject: String,
    booking: String,
    total: Value,
}

impl Shopper {
    async fn run(mut self) {
        while !self.is_late() {
            if self.shared.events.is_used_up(SOLD_MAX) {
                let opened = self.shared.open(&self.client, self.random.random()).await;
                if opened.is_err() {
                    self.shared.events.use_up(SOLD_MAX);
                }
            }
            if let Some(held) = self.hold().await {
                self.shop(&held).await;
            }
            self.rest().await;
        }
    }

    fn is_late(&self) -> bool {
        Instant::now() >= self.home
    }

    async fn rest(&mut self) {
        tokio::time::sleep(Duration::from_millis(self.random.random_range(PAUSE_MS))).await;
    }

    fn key(&mut self) -> String {
        format!("{:032x}", self.random.random::<u128>())
    }

    /// Sends one request to a random server. `response` extracts what is recorded of the answer; `None` if it can't be the
    /// answer to this request.
    async fn ask(
        &mut self,
        of: EventId,
        what: Ask,
        ask: &web::Ask<'_>,
        response: impl Fn(&Value) -> Option<Response>,
    ) -> End<Value> {
        let start_ns = self.shared.clock().now_ns();
        let web::Answer { end, at, .. } =
            self.shared.api_tier.web.ask(self.random.random_range(0..16), ask).await;
        let shown = match &end {
            End::Done(value) => response(value).map_or(End::Unknown, End::Done),
            End::Refused(code) => End::Refused(code.clone()),
            End::Undecided => End::Undecided,
            End::Unknown => End::Unknown,
        };
        self.shared.write(&of.to_string(), what, shown, start_ns, at);
        end
    }

    async fn hold(&mut self) -> Option<Held> {
        let event = self.shared.events.last()?;
        let subject = format!("shopper-{}", self.key());
        let count = self.random.random_range(1..=SEATS_PER_BOOKING_MAX);
        let from = self.random.random_range(0..SEATS - 2);
        let seats: Vec<String> =
            (from..).take(count).map(|seat| SeatId::new(event, seat).to_string()).collect();
        let ask = web::Ask {
            method: Method::POST,
            path: "/bookings".to_owned(),
            subject: &subject,
            role: Role::Customer,
            key: self.key(),
            body: Some(json!({"eventId": event.to_string(), "seatIds": seats})),
        };
        let response =
            |response: &Value| Some(Response::Booking(response["bookingId"].as_str()?.to_owned()));
        let mut answer = self.ask(event, Ask::Hold, &ask, response).await;
        if matches!(answer, End::Unknown | End::Undecided) && !self.is_late() {
            // The same request again, at a random server.
            answer = self.ask(event, Ask::Hold, &ask, response).await;
        }
        let End::Done(value) = answer else { return None };
        let booking = value["bookingId"].as_str()?.to_owned();
        let total = value["totalAmount"].clone();
        Some(Held { event, subject, booking, total })
    }

    async fn shop(&mut self, held: &Held) {
        let mut method = if self.random.random_bool(0.25) { DECLINED } else { GOOD };
        let mut key = self.key();
        for _ in 0..self.random.random_range(0..=TRIES_MAX) {
            // Answers may take long. A payment that has begun is settled without its shopper.
            if self.is_late() {
                return;
            }
            let ask = web::Ask {
                method: Method::POST,
                path: format!("/bookings/{}/payment", held.booking),
                subject: &held.subject,
                role: Role::Customer,
                key: key.clone(),
                body: Some(json!({"paymentMethodId": method, "amount": held.total})),
            };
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
                End::Refused(code) if code == "card-declined" => (method, key) = (GOOD, self.key()),
                End::Refused(code) if code == "booking-expired" => return,
                // The next turn sends the same request again, to a random server.
                End::Refused(_) | End::Undecided | End::Unknown => {}
            }
            self.rest().await;
        }
        // Some give their seats back, whatever became of the payment.
        if self.random.random_bool(0.3) {
            let ask = web::Ask {
                method: Method::DELETE,
                path: format!("/bookings/{}", held.booking),
                subject: &held.subject,
                role: Role::Customer,
                key: self.key(),
                body: None,
            };
            let what = Ask::Release { booking: held.booking.clone() };
            self.ask(held.event, what, &ask, |_| Some(Response::Nothing)).await;
        }
    }

    /// An organiser gives the money back, and the seats go back on sale.
    async fn refund(&mut self, held: &Held) {
        let ask = web::Ask {
            method: Method::POST,
            path: format!("/bookings/{}/refund", held.booking),
            subject: "organiser",
            role: Role::Organiser,
            key: self.key(),
            body: Some(json!({"reason": "can't come"})),
        };
        let what = Ask::Refund { booking: held.booking.clone() };
        self.ask(held.event, what, &ask, |_| Some(Response::Nothing)).await;
    }
}
