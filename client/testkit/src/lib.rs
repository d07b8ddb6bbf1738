//! A real Rowlock node in memory, for tests.
//!
#![doc = include_str!("../README.md")]
#![warn(missing_docs)]

mod network;
#[doc(hidden)]
pub mod node;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rowlock_client::engine::Engine;
use rowlock_client::transport::Transport;
use rowlock_client::{Client, Config};
use rowlock_proto::version::ClusterVersion;

use crate::network::Network;
use crate::node::{ADDRESS, LocalNode};

/// The end of the year 9999, the last that dates can have.
const CLOCK_MAX: Duration = Duration::from_secs(253_402_300_799);

/// An empty cluster of one node, with a clock that the test moves.
///
/// Clones share the node. It stops when the last clone, client and engine are dropped, or with the runtime.
#[derive(Clone, Debug)]
pub struct TestCluster {
    network: Arc<Network>,
    client: Client,
}

impl TestCluster {
    /// Starts a cluster on the current Tokio runtime. Its clock shows the real time, and then stands still.
    ///
    /// # Panics
    ///
    /// Outside a Tokio runtime with timers.
    ///
    /// ```
    /// # use rowlock_testkit::TestCluster;
    /// # #[tokio::main] async fn main() {
    /// let cluster = TestCluster::start().await;
    /// # }
    /// ```
    pub async fn start() -> Self {
        let now_ms = millis(UNIX_EPOCH.elapsed().unwrap_or_default());
        let network = Arc::new(Network::to(LocalNode::new(now_ms, ClusterVersion::NEWEST)));
        network.node.catch_up().await;
        let config = Config { endpoints: vec![ADDRESS.to_owned()], ..Config::default() };
        let client = Box::pin(Client::over(Arc::<Network>::clone(&network), config, 1)).await;
        Self { network, client: client.expect("the node always gives its map") }
    }

    /// Returns a new engine on this cluster, as a shop has it after a restart.
    ///
    /// ```
    /// # use rowlock_client::engine::{Error, Key, NewVenue};
    /// # #[tokio::main] async fn main() -> Result<(), Error> {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// let hall = NewVenue::new("Hall", "Europe/Paris").row("Stalls", "A", 1..=20);
    /// let venue = cluster.engine().create_venue(Key::of("hall"), hall).await?;
    /// # Ok(()) }
    /// ```
    pub fn engine(&self) -> Engine {
        Engine::from(self.client())
    }

    /// Returns a client of this cluster.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), rowlock_client::Error> {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// assert!(cluster.client().events().await?.is_empty());
    /// # Ok(()) }
    /// ```
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the transport of [`Self::client`], for a test that wraps it to inject faults of its own.
    ///
    /// ```
    /// # use rowlock_client::{Client, Config};
    /// # #[tokio::main] async fn main() -> Result<(), rowlock_client::Error> {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// let config = Config { endpoints: vec!["any:1".to_owned()], ..Config::default() };
    /// let client = Client::over(cluster.transport(), config, 0).await?;
    /// # Ok(()) }
    /// ```
    pub fn transport(&self) -> Arc<dyn Transport> {
        Arc::<Network>::clone(&self.network)
    }

    /// Returns the time by the cluster's clock.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # #[tokio::main] async fn main() {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// let tomorrow = cluster.now() + Duration::from_hours(24);
    /// # }
    /// ```
    pub fn now(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_millis(self.network.node.clock_ms())
    }

    /// Moves the cluster's clock forward by whole milliseconds, and returns when everything that became due is done:
    /// holds have expired, sales have ended, and waitlists have their offers. Tokio's clock does not move.
    ///
    /// As in a real cluster, whose clocks may differ, a hold ends half a second after its `expires_at`.
    ///
    /// # Panics
    ///
    /// If the clock would pass the year 9999.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # #[tokio::main] async fn main() {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// let before = cluster.now();
    /// cluster.advance(Duration::from_mins(11)).await;
    /// assert_eq!(cluster.now(), before + Duration::from_mins(11));
    /// # }
    /// ```
    pub async fn advance(&self, time: Duration) {
        let node = &self.network.node;
        let then = Duration::from_millis(node.clock_ms()).saturating_add(time);
        assert!(then <= CLOCK_MAX, "advancing by {time:?} would move the clock past the year 9999");
        node.advance(millis(time));
        node.catch_up().await;
    }

    /// Makes the node apply the next command, and loses its answer. Each further call loses one more.
    ///
    /// The [`Client`] call ends at once with [`Unknown`](rowlock_client::Error::Unknown), and a repeat under the same key
    /// gets the answer. An engine repeats by itself: to leave it in doubt, also call [`Self::set_reachable`]. Reads and the
    /// commands of feed consumers are not affected.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use rowlock_client::engine::{Error, Key, NewEvent, NewVenue, Customer};
    /// # #[tokio::main] async fn main() -> Result<(), Error> {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// let engine = cluster.engine().with_timeout(Duration::from_millis(50));
    /// # let venue = engine.create_venue(Key::of("hall"), NewVenue::new("Hall", "UTC").row("Stalls", "A", 1..=20)).await?;
    /// # let new = NewEvent::new("Hamlet", cluster.now() + Duration::from_hours(24), "EUR").price("Stalls", 4500);
    /// # let id = engine.create_event(venue, Key::of("hamlet"), new).await?.id;
    /// let event = engine.event(id).await?;
    /// cluster.lose_next_answer();
    /// cluster.set_reachable(false);
    /// let held = event.hold(Customer::new("shop", "ann"), Key::of("order-1")).best(2).await;
    /// assert!(matches!(held, Err(Error::InDoubt(_))));
    /// # Ok(()) }
    /// ```
    pub fn lose_next_answer(&self) {
        self.network.faults().answers_to_lose += 1;
    }

    /// Begins or ends an outage, as if the cluster had lost its majority. Reads and commands then fail with
    /// [`Unavailable`](rowlock_client::Error::Unavailable), and change nothing. Feeds stay open.
    ///
    /// After [`Self::lose_next_answer`], the outage begins when that answer is lost.
    ///
    /// ```
    /// # #[tokio::main] async fn main() {
    /// # let cluster = rowlock_testkit::TestCluster::start().await;
    /// cluster.set_reachable(false);
    /// assert!(cluster.client().events().await.is_err());
    /// cluster.set_reachable(true);
    /// assert!(cluster.client().events().await.is_ok());
    /// # }
    /// ```
    pub fn set_reachable(&self, is_reachable: bool) {
        self.network.faults().is_unreachable = !is_reachable;
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
