//! The client's `engine`, against a real node.

mod bank;
mod chargebacks;
mod checkout;
mod checkout_provider;
mod example;
mod holds;
mod payments;
mod references;
mod setup;
mod shards;
mod streams;
mod tickets;

use std::time::Duration;

use rowlock_client::CLUSTER;
use rowlock_client::engine::*;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingState as State, ErrorCode as Code, SeatState, VenueId};
use rowlock_testkit::TestCluster;

use self::bank::Bank;

const PRICE: u64 = 4_500;
/// Past the hold's end and the provider's timeout, but not past the time to authenticate.
const PAST_HOLD: Duration = Duration::from_mins(11);

struct Shop {
    cluster: TestCluster,
    /// It repeats no call.
    engine: Engine,
    hall: VenueId,
    show: Event,
}

fn hall() -> NewVenue {
    NewVenue::new("Odeon", "Europe/Paris")
        .row("Stalls", "A", 1..=6)
        .row("Stalls", "B", 1..=6)
        .area("Pit", 5)
}

fn hamlet(cluster: &TestCluster) -> NewEvent {
    let starts_at = cluster.now() + Duration::from_hours(48);
    NewEvent::new("Hamlet", starts_at, "EUR").price("Stalls", PRICE).price("Pit", 0)
}

fn alice() -> Customer {
    Customer::new("shop", "alice")
}

#[track_caller]
fn code<T: std::fmt::Debug>(result: Result<T, Error>) -> Code {
    let error = result.unwrap_err();
    error.code().unwrap_or_else(|| panic!("not a refusal: {error}"))
}

impl Shop {
    async fn open() -> Self {
        let cluster = TestCluster::start().await;
        let engine = Engine::from(cluster.client()).with_timeout(Duration::ZERO);
        let hall = engine.create_venue(Key::of("hall"), hall()).await.unwrap();
        let show = engine.create_event(hall, Key::of("show"), hamlet(&cluster)).await.unwrap();
        Self { cluster, engine, hall, show }
    }

    fn request(&self, key: &str) -> HoldRequest {
        self.show.hold(alice(), Key::of(key))
    }

    /// Always asks for the same two seats.
    fn pair(&self, key: &str) -> HoldRequest {
        self.request(key).seat("Stalls", "A", "1").seat("Stalls", "A", "2")
    }

    async fn with_hold() -> (Self, Order) {
        let shop = Self::open().await;
        let order = shop.pair("first").await.unwrap();
        (shop, order)
    }

    /// Recovers as a new process would.
    async fn recover(&self, bank: &Bank) -> Recovered {
        Engine::from(self.cluster.client()).recover(bank).await.unwrap()
    }

    fn fail_after_next_command(&self) {
        self.cluster.lose_next_answer();
        self.cluster.set_reachable(false);
    }

    /// Ends all holds and recovers. Checks that charges less refunds equal the seats sold, and returns their number.
    async fn balance(&self, bank: &Bank) -> u32 {
        self.cluster.set_reachable(true);
        self.cluster.advance(2 * PAST_HOLD).await;
        assert_eq!(self.recover(bank).await.open, []);
        assert_eq!(self.recover(bank).await, Recovered::default());
        let counts = self.engine.client().event(self.show.id).await.unwrap().value.counts;
        assert_eq!((counts.held, bank.balance()), (0, u64::from(counts.sold) * PRICE));
        counts.sold
    }
}
