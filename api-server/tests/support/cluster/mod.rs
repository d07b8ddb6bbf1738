//! The real inventory in this process: one node, normally with one shard, on a disk in memory and by a clock that tests move.
//!
//! Owns: the transport to the test kit's node, with the faults that tests inject (`transport`). Must not: know a rule
//! of the inventory.
//!
//! ```text
//!   server ──> client ──> FaultyTransport ──> LocalNode ──> node ──> Raft ──> state
//!   test   ──> client ─────────────────────────^
//! ```
//!
//! - Its tasks run on the runtime of the test, and end with the last handle.
//! - Everything that is due by the clock is done before a call is served, and after each command.

pub(crate) mod recovery;
mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use futures_util::FutureExt as _;
use rowlock_client::organisations::{MemberRole, OrganisationOrder};
use rowlock_client::transport::Transport;
use rowlock_client::types::{Booking, BookingId, Change, OrganisationId, ShardId, User, UserId};
use rowlock_client::{CLUSTER, Client, Config, key, subject};
use rowlock_core::rows::{Family, Scan};
use rowlock_core::{RecordKey, State};
use rowlock_proto::version::ClusterVersion;
use rowlock_testkit::node::{ADDRESS, LocalNode};

use self::recovery::Switch;
pub(crate) use self::transport::{BEHIND_MS, Faults, PANIC};
use self::transport::{FaultyTransport, RETRY_MAX};
use crate::crash_points::CrashPoint;

/// Cheap to clone; all clones share one inventory. Used as a client, it is not affected by faults.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    site: Arc<LocalNode>,
    client: Client,
    /// Faults injected into the calls of servers.
    pub(crate) faults: Arc<Faults>,
    /// Point at which a server with this handle dies.
    gate: Option<Arc<CrashPoint>>,
}

impl Deref for Cluster {
    type Target = Client;
    fn deref(&self) -> &Client {
        &self.client
    }
}

/// Returns a client over `way`, whose calls fail at once if nobody answers.
fn client(way: Arc<dyn Transport>) -> Client {
    let endpoints = vec![ADDRESS.to_owned()];
    let config = Config { endpoints, call_timeout: RETRY_MAX, ..Config::default() };
    let connected = Client::over(way, config, 1).now_or_never();
    connected.expect("the map is there at once").expect("a map")
}

impl Cluster {
    /// Creates an empty inventory whose clock shows the current time.
    pub(crate) fn new() -> Self {
        Self::at_version(ClusterVersion::NEWEST)
    }

    /// Creates an empty inventory at a cluster version.
    pub(crate) fn at_version(version: ClusterVersion) -> Self {
        let now_ms = jiff::Timestamp::now().as_millisecond();
        Self::on(LocalNode::new(u64::try_from(now_ms).unwrap(), version))
    }

    /// Creates an empty inventory of several shards. The methods that read its state directly see only the first.
    pub(crate) fn with_shards(count: u16) -> Self {
        let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap();
        Self::on(LocalNode::with_shards(now_ms, ClusterVersion::NEWEST, count))
    }

    /// Raises the cluster version to the newest.
    pub(crate) async fn finalize(&self) {
        self.site.finalize().await;
    }

    fn on(site: LocalNode) -> Self {
        let site = Arc::new(site);
        let client = client(Arc::clone(&site) as Arc<dyn Transport>);
        Self { site, client, faults: Arc::default(), gate: None }
    }

    /// Another inventory, which begins with all that this one has.
    pub(crate) fn copy(&self) -> Self {
        Self::on(self.site.copy())
    }

    /// A new cluster that was restored from a backup of this one as it is now.
    pub(crate) async fn restored(&self) -> Self {
        Self::on(self.site.restored().await)
    }

    /// The same inventory for a server that dies at `gate`.
    pub(crate) fn crashing_at(&self, gate: &Arc<CrashPoint>) -> Self {
        Self { gate: Some(Arc::clone(gate)), ..self.clone() }
    }

    /// Returns the client by which a server reaches the cluster.
    pub(crate) fn server_client(&self) -> Client {
        self.switched_client(Arc::default())
    }

    /// The same, for a server that `switch` can stop.
    pub(crate) fn switched_client(&self, switch: Arc<Switch>) -> Client {
        client(Arc::new(FaultyTransport::new(self.clone(), switch)))
    }

    pub(crate) fn clock_ms(&self) -> u64 {
        self.site.clock_ms()
    }

    /// Moves the cluster's clock forward.
    pub(crate) fn advance(&self, ms: u64) {
        self.site.advance(ms);
    }

    pub(crate) async fn booking_now(&self, id: BookingId) -> Booking {
        self.client.booking(id).await.unwrap().value
    }

    /// Gives the first ticket of one booking a new code, as a program with the client can. The links of the purchase's other
    /// bookings stay valid.
    pub(crate) async fn renew_first_code(&self, booking: &str) {
        let Booking { id, user, .. } = self.booking_now(booking.parse().unwrap()).await;
        self.transfer_ticket(id, 0, 0, user, user, key::request_key()).await.unwrap();
    }

    async fn read<T>(&self, query: impl FnOnce(&State) -> T) -> T {
        self.site.state().await.read(query).unwrap()
    }

    /// Makes one pass of the collection of sessions and links. Returns the number of accounts that still have any.
    pub(crate) async fn collect_accounts(&self) -> usize {
        self.site.collect_accounts().await;
        let state = self.site.state().await;
        state.flush().unwrap();
        state.account_page(UserId(0), u64::MAX).unwrap().with_garbage.len()
    }

    /// Returns the revision of the last change.
    pub(crate) async fn revision(&self) -> u64 {
        self.read(State::revision).await
    }

    pub(crate) async fn revision_of(&self, shard: ShardId) -> u64 {
        self.site.state_of(shard).await.read(State::revision).unwrap()
    }

    /// All changes after a revision.
    pub(crate) async fn changes(&self, after: u64) -> Vec<Change> {
        let (mut feed, mut changes) = (self.watch(ShardId(0), after), Vec::new());
        while feed.after() < self.revision().await {
            changes.extend(feed.next().await.unwrap().changes);
        }
        changes
    }

    /// Numbers of venues, events, users and bookings: what bad input must not change.
    pub(crate) async fn sizes(&self) -> [u64; 4] {
        let stats = self.read(State::stats).await;
        [stats.venues, stats.events, stats.users, stats.bookings]
    }

    /// Returns all records that a refused request must not change. Left out are seat maps, which are named by their
    /// content; answers that are kept for repeated requests; positions of consumers, and copies in users' records; and
    /// tills, which count for nobody until a shift names them.
    pub(crate) async fn records(&self) -> BTreeMap<RecordKey, Vec<u8>> {
        let read = self.site.state().await.scan_rows(|rows| {
            let (mut scan, mut all) = (Scan::new(Family::Records, &[]), BTreeMap::new());
            while let Some((key, bytes)) = scan.next(rows)? {
                all.insert(RecordKey::from_bytes(&key).unwrap(), bytes);
            }
            Ok(all)
        });
        let mut all = read.unwrap();
        all.retain(|key, _| {
            !matches!(
                key,
                RecordKey::Shard
                    | RecordKey::Chain(_)
                    | RecordKey::MapPart(..)
                    | RecordKey::Refusals(..)
                    | RecordKey::Requests(_)
| RecordKey::Journal(_)
                    | RecordKey::JournalAge(..)
                    // An account's address is noted before its payment. Block 0 has the organiser's rules.
                    | RecordKey::AddressNotes(_, 1..)
                    | RecordKey::Consumers
                    | RecordKey::ConsumerRequests
                    | RecordKey::UserList(..)
                    | RecordKey::Memberships(_)
                    | RecordKey::Till(..)
            )
        });
        all
    }

    /// Returns the keys whose records changed since [`Self::records`] returned `before`.
    pub(crate) async fn changed_since(
        &self,
        before: &BTreeMap<RecordKey, Vec<u8>>,
    ) -> Vec<RecordKey> {
        let now = self.records().await;
        let keys: BTreeSet<_> = before.keys().chain(now.keys()).copied().collect();
        keys.into_iter().filter(|key| before.get(key) != now.get(key)).collect()
    }

    /// Creates an account for a user whose tokens are made by the tests.
    pub(crate) async fn add_user(&self, name: &str, password_hash: &str) -> UserId {
        let id = subject::user_id(name);
        let user = User {
            email: format!("{name}@example.org"),
            password_hash: password_hash.to_owned(),
            first_name: name.to_owned(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: self.clock_ms(),
        };
        self.register_user(id, user, id, key::request_key()).await.unwrap();
        id
    }

    /// Creates an organisation with these members, the first of whom is its owner.
    pub(crate) async fn add_organisation(
        &self,
        number: u128,
        members: &[(UserId, MemberRole)],
    ) -> OrganisationId {
        let (id, key) = (OrganisationId(number), key::request_key);
        let ((owner, _), others) = members.split_first().unwrap();
        self.create_organisation(id, "Acme", *owner, *owner, key()).await.unwrap();
        for ((user, role), invitation) in others.iter().zip(1_u128..) {
            let secret = [7; 32];
            let email = format!("{invitation}@example.org");
            let invite = OrganisationOrder::Invite {
                invitation,
                email,
                role: *role,
                secret,
                ttl_ms: 60_000,
            };
            self.change_organisation(id, invite, CLUSTER, key()).await.unwrap();
            let accept = OrganisationOrder::Accept { invitation, secret, user: *user };
            self.change_organisation(id, accept, *user, key()).await.unwrap();
        }
        id
    }
}
