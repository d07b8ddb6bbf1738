//! Callers who hold, release, pay, read, transfer, scan and refund over HTTP, and compete for the same few bookings.
//!
//! Owns: the requests, their repeats, and `history.tickets.jsonl`. Must not: check an answer; Porcupine does.
//!
//! Invariants:
//! - A request is repeated under its key until it succeeds or is refused, or the run ends. Some are sent again later.
//! - A slow copy stays open while the next goes to another server, so a paused server gets to it after later requests.
//! - A caller, payment or rival has at most one open request a server, and events are brief. Both bound the search.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_app::tokens::Role;
use api_testing::stripe_double::Psp;
use hyper::Method;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::types::User;
use rowlock_client::{Client, Error, key};
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::money::unbalanced;
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_checker::tickets::Line;
use rowlock_jepsen_checker::tickets::model::{Action, Request, Response, SEATS};
use rowlock_proto::{EventId, UserId};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::driver::{self, Driver, Events, Failed, RunningWorkload, WorkloadEnv};
use super::retry::{PAUSE, insist};
use super::web::{Ask, CARD, Web, words};
use super::{money, stage};

const CALLERS: usize = 6;
/// Events in use at a time. Each has callers of its own, since the search grows steeply with their number.
const OPEN_EVENTS: usize = 2;
const USERS: usize = 3;
/// Steps after which the next event is opened.
const STEPS_MAX: u32 = 150;
const PAUSE_MS: Range<u64> = 10..120;
/// Wait for an answer before a copy goes to another server.
const WAIT_MAX: Duration = Duration::from_millis(300);
/// Longer than any run, since the model has no expiry.
const HOLD_TTL_MS: u64 = 60 * 60 * 1_000;

struct Tickets {
    web: Arc<Web>,
    foreign: Arc<Events>,
    users: Vec<String>,
    next_key: AtomicU64,
    known: Mutex<BTreeMap<EventId, Known>>,
}

/// The callers' knowledge of an event. It may be out of date, which makes for requests that must be refused.
#[derive(Default)]
struct Known {
    bookings: BTreeMap<u64, Booking>,
    changes: Vec<Request>,
}

struct Booking {
    id: String,
    buyer: usize,
    total: Value,
    is_payment_sent: bool,
    tickets: Vec<Ticket>,
    has_ended: bool,
}

struct Ticket {
    id: String,
    holder: usize,
    /// The codes that reads have shown, the latest last.
    codes: Vec<String>,
    /// Key of the latest request that showed the holder. Repeats of earlier ones say nothing about it.
    key: u64,
}

/// A caller's open requests. Each returns its server, and its key if the answer was definite.
#[derive(Default)]
struct Open {
    requests: JoinSet<(usize, Option<u64>)>,
    servers: BTreeSet<usize>,
}

type Shared = driver::Shared<Tickets>;
type Caller = driver::Caller<Tickets, Open>;

/// Starts the callers. They add their events to `foreign`.
pub async fn start(
    env: &WorkloadEnv,
    web: &Arc<Web>,
    psp: &Arc<Psp>,
    foreign: Arc<Events>,
) -> Result<RunningWorkload, Failed> {
    let mut driver = prepare(env, web, foreign).await?;
    for _ in 0..OPEN_EVENTS {
        driver.shared.open(env.client(0), driver.random.random()).await?;
    }
    for number in 0..CALLERS {
        let caller = driver.caller(number, Open::default());
        driver.callers.spawn(caller.work(number % OPEN_EVENTS));
    }
    let psp = Arc::clone(psp);
    Ok(driver.ending_with(|shared, client, deadline| async move {
        shared.settle(&client, &psp, deadline).await?;
        shared.read_all(deadline).await
    }))
}

/// Takes the steps of one event one after the other, and returns their record. Without faults, the seed decides it.
pub async fn run_in_sequence(env: &WorkloadEnv, web: &Arc<Web>) -> Result<Vec<Line>, Failed> {
    let Driver { shared, mut random, .. } = prepare(env, web, Arc::default()).await?;
    shared.open(env.client(0), random.random()).await?;
    let event = shared.events.last().expect("an event was opened");
    for _ in 0..STEPS_MAX {
        for request in shared.state.choose(event, &mut random) {
            // The number of copies depends on the timing, so they draw from numbers of their own.
            let (mut open, mut random) = (Open::default(), env.random(request.key));
            open.repeat(&shared, event, request, &mut random).await;
            open.requests.join_all().await;
        }
    }
    shared.read_all(env.end()).await?;
    Ok(shared.record.lines()?)
}

async fn prepare(
    env: &WorkloadEnv,
    web: &Arc<Web>,
    foreign: Arc<Events>,
) -> Result<Driver<Tickets>, Failed> {
    let mut users = Vec::new();
    for number in 0..USERS {
        let email = format!("holder-{number}@example.org");
        let id = key::user_id_for_email(&email);
        register(env.client(0), id, email, Instant::now() + stage::MAKE_MAX).await?;
        users.push(id.to_string());
    }
    let state = Tickets {
        web: Arc::clone(web),
        foreign,
        users,
        next_key: AtomicU64::new(1),
        known: Mutex::default(),
    };
    Ok(Driver::new(env, env.record(Workload::Tickets.as_str())?, 0x7469_636b_6574, state))
}

/// Tickets can be transferred only to users who exist.
pub(super) async fn register(
    client: &Client,
    id: UserId,
    email: String,
    deadline: Instant,
) -> Result<(), Error> {
    let key = key::request_key();
    let user = User {
        email,
        password_hash: "unused".to_owned(),
        first_name: String::new(),
        last_name: String::new(),
        phone: String::new(),
        created_ms: 0,
    };
    insist(deadline, || client.register_user(id, user.clone(), id, key)).await.map(drop)
}

impl Caller {
    async fn work(mut self, group: usize) {
        let mut background = JoinSet::new();
        while !self.is_over() {
            if self.shared.events.is_used_up(STEPS_MAX)
                && self.shared.open(&self.client, self.random.random()).await.is_err()
            {
                self.shared.events.use_up(STEPS_MAX);
            }
            let events = self.shared.events.all();
            let event = *events[group..]
                .iter()
                .step_by(OPEN_EVENTS)
                .next_back()
                .expect("each group has an event");
            self.shared.events.use_up(1);
            let requests = self.shared.state.choose(event, &mut self.random);
            // A rival would break up a sequence of requests.
            if let [request] = &requests[..]
                && let Some(rival) = self.shared.state.rival(event, request, &mut self.random)
            {
                self.spawn(&mut background, event, rival);
            }
            for request in requests {
                let is_new = !lock(&self.shared.state.known)[&event].changes.contains(&request);
                if is_new && matches!(request.action, Action::Pay { .. }) {
                    // A payment whose server was killed waits for the reconciler, and would stall its caller.
                    self.spawn(&mut background, event, request);
                } else {
                    self.local.repeat(&self.shared, event, request, &mut self.random).await;
                }
            }
            self.rest(PAUSE_MS).await;
        }
        self.local.requests.join_all().await;
        background.join_all().await;
    }

    /// Repeats a request in a task of its own.
    fn spawn(&mut self, tasks: &mut JoinSet<()>, event: EventId, request: Request) {
        let shared = Arc::clone(&self.shared);
        let mut random = StdRng::seed_from_u64(self.random.random());
        tasks.spawn(async move {
            let mut open = Open::default();
            open.repeat(&shared, event, request, &mut random).await;
            open.requests.join_all().await;
        });
    }
}

impl Open {
    /// Sends copies of a request until one has a definite answer. A change is then kept for late repeats.
    async fn repeat(
        &mut self,
        shared: &Arc<Shared>,
        event: EventId,
        request: Request,
        random: &mut StdRng,
    ) {
        while Instant::now() < shared.env.end() {
            let idle = (0..shared.state.web.servers()).filter(|it| !self.servers.contains(it));
            if let Some(server) = idle.choose(random) {
                let (shared, request) = (Arc::clone(shared), request.clone());
                self.servers.insert(server);
                self.requests.spawn(async move {
                    (server, shared.send(server, event, &request).await.then_some(request.key))
                });
            }
            // Some copies race one another.
            let next =
                Instant::now() + if random.random_bool(0.1) { Duration::ZERO } else { WAIT_MAX };
            while let Ok(Some(ended)) = timeout_at(next, self.requests.join_next()).await {
                let (server, answered) = ended.expect("sending a request does not panic");
                self.servers.remove(&server);
                if answered == Some(request.key) {
                    if !request.action.is_read() {
                        lock(&shared.state.known).entry(event).or_default().changes.push(request);
                    }
                    return;
                }
            }
        }
    }
}

impl Shared {
    async fn open(&self, client: &Client, random: u128) -> Result<(), Error> {
        let map = stage::plain_map(u32::try_from(SEATS).expect("there are few seats"));
        let event = stage::publish_with_ttl(client, &map, HOLD_TTL_MS, random).await?;
        lock(&self.state.known).insert(event, Known::default());
        self.state.foreign.add(event);
        self.events.add(event);
        Ok(())
    }

    /// Sends and records one copy. Returns true if the answer is definite, and otherwise false after a pause.
    async fn send(&self, server: usize, event: EventId, request: &Request) -> bool {
        let ask = self.state.to_http(event, request);
        let start_ns = self.env.clock.now_ns();
        let mut end = self.state.web.ask_at(server, &ask).await.end;
        // Another copy is still paying.
        if end.is_refused_as("payment-in-progress") {
            end = End::Unknown;
        }
        let shown = end.clone().and_then(|body| Some(response(&request.action, &body)));
        self.record.ended(Call { start_ns, way: Way::Http, ..Call::new(event, request, shown) });
        match end {
            End::Done(body) => _ = self.state.learn(event, request, &body),
            End::Refused(_) => {}
            End::Undecided | End::Unknown => {
                tokio::time::sleep(2 * PAUSE).await;
                return false;
            }
        }
        true
    }

    /// Waits until the provider has kept the price of each sold booking, and nothing else.
    async fn settle(&self, client: &Client, psp: &Psp, deadline: Instant) -> Result<(), Failed> {
        psp.fail_randomly(0, &[]);
        let events = self.events.all();
        loop {
            let bookings = insist(deadline, || money::bookings(client, &events)).await?;
            let mut accounts = money::accounts(psp);
            accounts.retain(|id, _| bookings.iter().any(|booking| booking.id == *id));
            let wrong: Vec<String> =
                unbalanced(&bookings, &accounts).into_iter().map(|it| it.what).collect();
            if wrong.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(Failed::Other(wrong.join("; ")));
            }
            tokio::time::sleep(10 * PAUSE).await;
        }
    }

    /// Reads all seats and the tickets that are left, so that the history shows a late or lost effect.
    async fn read_all(&self, deadline: Instant) -> Result<(), Failed> {
        let mut reads = Vec::new();
        for (&event, known) in lock(&self.state.known).iter() {
            reads.push((event, Action::ReadSeats));
            for (&key, booking) in known.bookings.iter().filter(|(_, it)| !it.has_ended) {
                for (place, ticket) in booking.tickets.iter().enumerate() {
                    reads.push((
                        event,
                        Action::ReadTicket { ticket: (key, place), user: ticket.holder },
                    ));
                }
            }
        }
        for (server, (event, action)) in reads.into_iter().enumerate() {
            let request = self.state.request(action);
            while !self.send(server, event, &request).await {
                if Instant::now() >= deadline {
                    return Err(Failed::Other(format!("no answer to {request:?}")));
                }
            }
        }
        Ok(())
    }
}

impl Tickets {
    fn request(&self, action: Action) -> Request {
        Request { key: self.next_key.fetch_add(1, Ordering::Relaxed), action }
    }

    /// Returns the requests of a caller's next step.
    fn choose(&self, event: EventId, random: &mut StdRng) -> Vec<Request> {
        let mut known = lock(&self.known);
        let Known { bookings, changes } = known.entry(event).or_default();
        let takes_ended = random.random_bool(0.1);
        let booking =
            bookings.iter_mut().filter(|(_, it)| takes_ended || !it.has_ended).choose(random);
        match (random.random_range(0..100), booking) {
            (0..15, _) => changes.choose(random).cloned().into_iter().collect(),
            (15..25, _) => vec![self.request(Action::ReadSeats)],
            (25..37, _) | (_, None) => {
                let first = random.random_range(0..SEATS);
                let seats = (first..SEATS).take(random.random_range(1..=2)).collect();
                vec![self.request(Action::Hold { user: random.random_range(0..USERS), seats })]
            }
            (_, Some((&key, booking))) => self.choose_for(key, booking, random),
        }
    }

    fn choose_for(&self, booking: u64, known: &mut Booking, random: &mut StdRng) -> Vec<Request> {
        let one = |action| vec![self.request(action)];
        let roll = random.random_range(0..100);
        let Some((place, held)) = known.tickets.iter().enumerate().choose(random) else {
            return match roll {
                0..70 if !known.is_payment_sent => {
                    known.is_payment_sent = true;
                    one(Action::Pay { booking })
                }
                70..80 => one(Action::Release { booking }),
                80..85 => one(Action::Refund { booking, include_used: false }),
                _ => one(Action::ReadBooking { booking }),
            };
        };
        let ticket = (booking, place);
        let from =
            if random.random_bool(0.9) { held.holder } else { random.random_range(0..USERS) };
        let to = (from + random.random_range(1..USERS)) % USERS;
        let read = Action::ReadTicket { ticket, user: from };
        let code =
            if random.random_bool(0.7) { held.codes.last() } else { held.codes.choose(random) };
        match (roll, code) {
            (0..15, _) => one(Action::Transfer { ticket, from, to }),
            // There and back, and then the first request again, which must leave the ticket where it is.
            (15..30, _) => {
                let there = self.request(Action::Transfer { ticket, from, to });
                let back = self.request(Action::Transfer { ticket, from: to, to: from });
                vec![there.clone(), back, there, self.request(read)]
            }
            (30..42, _) => one(Action::Refund { booking, include_used: random.random() }),
            (42..45, _) => one(Action::Release { booking }),
            (45..50, _) => one(Action::ReadBooking { booking }),
            (50..75, Some(code)) => one(Action::Scan { ticket, code: code.clone() }),
            _ => one(read),
        }
    }

    /// P7: returns a request under another key that conflicts with a new scan or transfer, to be sent at the same time.
    /// By chance alone, two callers seldom meet between a server's read of a ticket and its write.
    fn rival(&self, event: EventId, request: &Request, random: &mut StdRng) -> Option<Request> {
        let known = lock(&self.known);
        let known = known.get(&event).filter(|it| !it.changes.contains(request))?;
        let action = match (&request.action, random.random_range(0..100)) {
            (Action::Scan { .. }, 0..70) => request.action.clone(),
            (&Action::Scan { ticket: (booking, _), .. }, 70..80) => {
                Action::Refund { booking, include_used: false }
            }
            (&Action::Transfer { ticket, from, to }, 0..30) => {
                let to = (0..USERS).find(|&user| user != from && user != to)?;
                Action::Transfer { ticket, from, to }
            }
            (&Action::Transfer { ticket, .. }, 30..60) => {
                let code = known.bookings[&ticket.0].tickets[ticket.1].codes.last()?.clone();
                Action::Scan { ticket, code }
            }
            _ => return None,
        };
        Some(self.request(action))
    }

    fn to_http(&self, event: EventId, request: &Request) -> Ask<'_> {
        let known = lock(&self.known);
        let bookings = &known[&event].bookings;
        let get = |path, user: usize| {
            Ask::get(path, &self.users[user], format!("{event}-{}", request.key))
        };
        let post = |ask, body| Ask { method: Method::POST, body: Some(body), ..ask };
        let of_booking = |booking: &u64, rest: &str| {
            get(format!("/bookings/{}{rest}", bookings[booking].id), bookings[booking].buyer)
        };
        let of_ticket = |(booking, place): &(u64, usize), rest: &str, user| {
            get(format!("/tickets/{}{rest}", bookings[booking].tickets[*place].id), user)
        };
        match &request.action {
            Action::Hold { user, seats } => {
                let seats: Vec<u32> = seats.iter().filter_map(|&it| it.try_into().ok()).collect();
                post(get("/bookings".to_owned(), *user), words::order_of_seats(event, &seats))
            }
            Action::Release { booking } => {
                Ask { method: Method::DELETE, ..of_booking(booking, "") }
            }
            Action::Pay { booking } => {
                let body = json!({"paymentMethodId": CARD, "amount": bookings[booking].total});
                post(of_booking(booking, "/payment"), body)
            }
            Action::Refund { booking, include_used } => {
                let body = json!({"reason": "can't come", "includeUsed": include_used});
                Ask {
                    subject: "admin",
                    role: Role::Admin,
                    ..post(of_booking(booking, "/refund"), body)
                }
            }
            Action::Transfer { ticket, from, to } => {
                post(of_ticket(ticket, "/transfer", *from), json!({"userId": self.users[*to]}))
            }
            Action::Scan { code, .. } => {
                let scan = post(
                    get("/tickets/redeem".to_owned(), 0),
                    json!({"code": code, "door": "north"}),
                );
                Ask { subject: "door", role: Role::Door, ..scan }
            }
            Action::ReadSeats => get(format!("/events/{event}/seats"), 0),
            Action::ReadBooking { booking } => of_booking(booking, ""),
            Action::ReadTicket { ticket, user } => of_ticket(ticket, "", *user),
        }
    }

    /// Takes the ids and codes for later requests from a successful answer.
    fn learn(&self, event: EventId, request: &Request, body: &Value) -> Option<()> {
        let mut known = lock(&self.known);
        let bookings = &mut known.get_mut(&event)?.bookings;
        match &request.action {
            Action::Hold { user, .. } => {
                bookings.entry(request.key).or_insert_with(|| Booking {
                    id: text(&body["bookingId"]),
                    buyer: *user,
                    total: body["totalAmount"].clone(),
                    is_payment_sent: false,
                    tickets: Vec::new(),
                    has_ended: false,
                });
            }
            Action::Pay { booking } => {
                let booking = bookings.get_mut(booking).filter(|it| it.tickets.is_empty())?;
                for ticket in body["tickets"].as_array()? {
                    let id = text(&ticket["ticketId"]);
                    booking.tickets.push(Ticket {
                        id,
                        holder: booking.buyer,
                        codes: Vec::new(),
                        key: 0,
                    });
                }
            }
            Action::Release { booking } | Action::Refund { booking, .. } => {
                bookings.get_mut(booking)?.has_ended = true;
            }
            Action::Transfer { ticket: (booking, place), to: user, .. }
            | Action::ReadTicket { ticket: (booking, place), user } => {
                let ticket = bookings
                    .get_mut(booking)?
                    .tickets
                    .get_mut(*place)
                    .filter(|it| it.key < request.key)?;
                (ticket.holder, ticket.key) = (*user, request.key);
                ticket.codes.extend(body["code"].as_str().map(str::to_owned));
            }
            Action::Scan { .. } | Action::ReadSeats | Action::ReadBooking { .. } => {}
        }
        Some(())
    }
}

/// A missing field becomes an empty text, which the model rejects.
fn text(field: &Value) -> String {
    field.as_str().unwrap_or_default().to_owned()
}

fn response(action: &Action, body: &Value) -> Response {
    let status = text(&body["status"]);
    match action {
        Action::Hold { .. } | Action::ReadBooking { .. } => {
            Response::Booking { id: text(&body["bookingId"]), status }
        }
        Action::ReadTicket { .. } => Response::Ticket { status, code: text(&body["code"]) },
        Action::ReadSeats => {
            let seats = body["seats"].as_array().into_iter().flatten();
            Response::Seats(seats.map(|seat| text(&seat["status"])).collect())
        }
        Action::Release { .. }
        | Action::Pay { .. }
        | Action::Refund { .. }
        | Action::Transfer { .. }
        | Action::Scan { .. } => Response::Nothing,
    }
}
