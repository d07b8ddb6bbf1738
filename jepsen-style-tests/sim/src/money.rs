//! Shoppers who pay through API servers, a provider that answers badly, and servers that die at any
//! step of a payment.
//!
//! P6 is checked at the end, by the provider's own ledger: a confirmed booking was charged once, at its price, and no
//! money was kept for any other. The answers to shoppers are checked, too: a shopper who was told that a payment
//! succeeded has the seats.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_testing::simulated_payments::Payments;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::types::Booking;
use rowlock_client::{Client, key};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::money::{self, Ask, Response};
use rowlock_jepsen_checker::record::{Call, End, Line};
use rowlock_jepsen_workload::money::bookings;
use rowlock_jepsen_workload::record::end_of;
use rowlock_jepsen_workload::stage::SEATS;
use rowlock_proto::{ErrorCode, EventId, RequestKey, UserId};
use rowlock_raft_store::runtime::Machine;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::provider::{DECLINED, FlakyProvider};
use super::world::World;

/// Timeout for an answer to a payment.
const PATIENCE: Duration = Duration::from_secs(12);
const RECONCILE_EVERY: Duration = Duration::from_secs(3);
const TRIES_MAX: u32 = 4;
const PAUSE_MS: std::ops::Range<u64> = 5..700;
/// Longest time for everything that was left behind to be settled: a payment counts as abandoned after 30 s, and the
/// provider sometimes does not answer.
const SETTLED_MAX: Duration = Duration::from_secs(600);
const READ_MAX: Duration = Duration::from_secs(60);

#[derive(Debug)]
struct Server {
    client: Client,
    running: Option<(Machine, Payments)>,
}

/// The API servers of a simulation.
#[derive(Debug)]
pub struct Desk {
    provider: FlakyProvider,
    events: Vec<EventId>,
    servers: Mutex<Vec<Server>>,
    /// Requests of shoppers, and the answers.
    response: Mutex<Vec<money::Line>>,
}

impl Desk {
    /// One server beside each client.
    pub fn open(clients: &[Client], events: Vec<EventId>, seed: u64) -> Arc<Self> {
        let servers =
            clients.iter().map(|client| Server { client: client.clone(), running: None }).collect();
        let (provider, servers) = (FlakyProvider::new(seed), Mutex::new(servers));
        let desk = Arc::new(Self { provider, events, servers, response: Mutex::default() });
        (0..clients.len()).for_each(|number| desk.start(number));
        desk
    }

    fn server<T>(&self, number: usize, look: impl FnOnce(&mut Server) -> T) -> T {
        let mut servers = lock(&self.servers);
        let number = number % servers.len();
        look(&mut servers[number])
    }

    /// Starts a server, unless it runs. It looks for payments that others left behind.
    pub fn start(&self, number: usize) {
        self.server(number, |server| {
            if server.running.is_some() {
                return;
            }
            let payments = Payments::new(server.client.clone(), Arc::new(self.provider.clone()));
            let machine = Machine::default();
            let (reconciling, events) = (payments.clone(), self.events.clone());
            drop(tokio::spawn(machine.clone().run(async move {
                loop {
                    tokio::time::sleep(RECONCILE_EVERY).await;
                    reconciling.reconcile(&events).await;
                }
            })));
            server.running = Some((machine, payments));
        });
    }

    /// Kills a server in the middle of its work. Returns true if it ran.
    pub fn kill(&self, number: usize) -> bool {
        self.server(number, |server| {
            let Some((machine, _)) = server.running.take() else { return false };
            machine.cut_power();
            true
        })
    }

    /// Pauses a server in the middle of its work, until its machine is resumed. `None`: it did not run.
    pub fn pause(&self, number: usize) -> Option<Machine> {
        self.server(number, |server| {
            let (machine, _) = server.running.as_ref()?;
            machine.pause();
            Some(machine.clone())
        })
    }

    /// Charges that the provider has in its ledger.
    pub fn charges(&self) -> u32 {
        self.provider.accounts().values().map(|account| account.charges).sum()
    }

    pub fn start_all(&self) {
        let count = lock(&self.servers).len();
        (0..count).for_each(|number| self.start(number));
    }

    /// Records a request of a shopper about `booking`. Its time does not matter here.
    fn tell(&self, booking: &Booking, ask: Ask, end: End<Response>) {
        lock(&self.response).push(Line::Call(Call::new(booking.event, ask, end)));
    }

    /// Sends a request to pay. Returns the answer, or `None` if there was none.
    async fn pay(
        &self,
        number: usize,
        booking: &Booking,
        method: &'static str,
        name: u128,
    ) -> Option<Result<(), ErrorCode>> {
        let paid = self.ask_to_pay(number, booking, method, name).await;
        let end = match paid {
            Some(Ok(())) => End::Done(Response::Nothing),
            Some(Err(ErrorCode::Unavailable | ErrorCode::Overloaded)) => End::Undecided,
            Some(Err(code)) if code.http_status() < 500 => End::Refused(code.as_str().to_owned()),
            Some(Err(_)) | None => End::Unknown,
        };
        self.tell(booking, Ask::Pay { booking: booking.id.to_string() }, end);
        paid
    }

    async fn ask_to_pay(
        &self,
        number: usize,
        booking: &Booking,
        method: &'static str,
        name: u128,
    ) -> Option<Result<(), ErrorCode>> {
        let (machine, payments) = self.server(number, |server| server.running.clone())?;
        let (sender, answer) = oneshot::channel();
        let (id, user) = (booking.id, booking.user);
        drop(tokio::spawn(machine.run(async move {
            let paid = payments.pay(id, user, method, name).await;
            // The caller may have gone away; the server goes on all the same.
            sender.send(paid.map(|_| ())).ok();
        })));
        tokio::time::timeout(PATIENCE, answer).await.ok()?.ok()
    }
}

/// Holds and pays until `until`, again and again. Some shoppers are impatient, and send the same request to two
/// servers at once.
pub async fn shop(desk: Arc<Desk>, client: Client, number: u64, seed: u64, until: Instant) {
    let mut random = StdRng::seed_from_u64(seed ^ (number << 40) ^ 0x7368_6f70);
    while Instant::now() < until {
        let pause = Duration::from_millis(random.random_range(PAUSE_MS));
        tokio::time::sleep(pause).await;
        let Some(&event) = desk.events.get(random.random_range(0..desk.events.len())) else {
            return;
        };
        let seat = random.random_range(0..SEATS);
        let user = UserId(random.random());
        let held = client.hold(event, &[seat], user, RequestKey(random.random())).await;
        let Ok(held) = held else { continue };
        let booking = held.value;
        desk.tell(&booking, Ask::Hold, End::Done(Response::Booking(booking.id.to_string())));
        let mut method = if random.random_bool(0.25) { DECLINED } else { "card" };
        let mut name = random.random();
        for _ in 0..random.random_range(0..=TRIES_MAX) {
            let server = random.random_range(0..16);
            if random.random_bool(0.3) {
                let (desk, booking) = (Arc::clone(&desk), booking.clone());
                let other = server + 1;
                // Nobody waits for its answer.
                let ask = Ask::Pay { booking: booking.id.to_string() };
                desk.tell(&booking, ask, End::Unknown);
                drop(tokio::spawn(
                    async move { desk.ask_to_pay(other, &booking, method, name).await },
                ));
            }
            match desk.pay(server, &booking, method, name).await {
                Some(Ok(())) => break,
                // Another card, which is another request.
                Some(Err(ErrorCode::CardDeclined)) => (method, name) = ("card", random.random()),
                // The same request again, at another server.
                Some(Err(_)) | None => {}
            }
            tokio::time::sleep(Duration::from_millis(random.random_range(PAUSE_MS))).await;
        }
        // Some give their seats back, whatever became of the payment.
        if random.random_bool(0.1) {
            let released = client.release(booking.id, user, key::request_key()).await;
            let end = end_of(&released, |()| Response::Nothing);
            desk.tell(&booking, Ask::Release { booking: booking.id.to_string() }, end);
        }
    }
}

/// Waits until no payment is in progress, and compares all bookings with the provider's ledger, and with the answers to
/// shoppers.
pub async fn verify(world: &World, desk: &Desk, client: &Client) {
    let deadline = Instant::now() + SETTLED_MAX;
    loop {
        let bookings = match bookings(&client.with_call_timeout(READ_MAX), &desk.events).await {
            Ok(bookings) => bookings,
            Err(error) => return world.find(format!("P6: the bookings can't be read: {error}")),
        };
        let accounts = desk.provider.accounts();
        if money::unbalanced(&bookings, &accounts).is_empty() || Instant::now() >= deadline {
            let mut response = lock(&desk.response).clone();
            let end = End::Done(Response::Books { bookings, accounts });
            response.push(Line::Call(Call::new("all", Ask::Books, end)));
            return money::check(&response).into_iter().for_each(|found| world.find(found.what));
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
}
