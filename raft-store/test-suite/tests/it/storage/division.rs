//! A division's rounds, and the shards that begin with them. The core's model compares the answers of divided clusters.

mod owed_changes;

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::EntryPayload as Payload;
use openraft::storage::RaftStateMachine as _;
use rowlock_core::{State, division};
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, UserId};
use rowlock_proto::shard::{ShardId, Slot};
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::engine::Engine;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::snapshot::{Divider, Error, Restore, Round, SnapshotReceiver};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{Group, Identity, Store};
use rowlock_raft_store::types::{Entry, ReplicaLocation};
use rowlock_types::{
    AccountCommand, Batch, Command, CommandKind, ConsumerCommand, LifeCommand, OrganisationCommand,
    User,
};

use super::replica::{
    identity, log_id, manual_flush, newest_version, payload, replica_id, run, system,
};
use crate::fixture;

const LOSSY: Restore = Restore { moment_ms: 77, now_ms: 99, is_lossless: false, old_cluster: None };
const LOSSLESS: Restore = Restore { is_lossless: true, ..LOSSY };
const SELLER: OrganisationId = OrganisationId(5);

/// The chunks of one round, for each new shard.
type Chunks = BTreeMap<ShardId, Vec<Vec<u8>>>;

fn events() -> impl Iterator<Item = EventId> {
    (1..=12).map(EventId)
}

/// All shards of a cluster, in one store.
struct Cluster {
    groups: Vec<Group>,
    engine: Arc<dyn Engine>,
    _store: Store,
}

impl Cluster {
    fn open(engine: Arc<dyn Engine>, shards: u32) -> Self {
        let replicas = (0..shards).map(|shard| (ShardId(shard), replica_id(1))).collect();
        let identity = Identity { replicas, ..identity(1) };
        let store = Store::open_on(Arc::clone(&engine), identity, manual_flush()).unwrap();
        Self { groups: store.groups().unwrap().into_values().collect(), engine, _store: store }
    }

    /// Returns a cluster with events on sale. Its shards differ in revision, log index and clock.
    async fn selling(engine: Arc<dyn Engine>, shards: u32) -> Self {
        Self::selling_at(fixture::NEWEST, engine, shards).await
    }

    async fn selling_at(version: u32, engine: Arc<dyn Engine>, shards: u32) -> Self {
        let mut cluster = Self::open(engine, shards);
        for slot in cluster.slots() {
            cluster.apply(slot, CommandKind::RaiseVersion { version }).await;
        }
        for event in events() {
            let data = fixture::map_bytes(8);
            let (map, slot) = (fixture::map_hash(&data), event.slot());
            cluster.apply(slot, CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data }).await;
            let spec = Box::new(fixture::spec(map));
            cluster.apply(slot, CommandKind::CreateEvent { event, spec }).await;
            cluster.apply(slot, CommandKind::PublishEvent { event }).await;
        }
        cluster.hold(EventId(1), 0).await;
        cluster
    }

    fn count(&self) -> u32 {
        u32::try_from(self.groups.len()).unwrap()
    }

    fn shard_of(&self, slot: Slot) -> ShardId {
        division::shard_of(slot.number(), self.count())
    }

    fn at(&self, slot: Slot) -> &StateHandle {
        &self.groups[self.shard_of(slot).0 as usize].state
    }

    fn states(&self) -> Vec<StateHandle> {
        self.groups.iter().map(|group| group.state.clone()).collect()
    }

    /// Returns a slot of each shard.
    fn slots(&self) -> Vec<Slot> {
        (0..).map_while(Slot::new).take(self.groups.len()).collect()
    }

    async fn apply(&mut self, slot: Slot, kind: CommandKind) {
        self.apply_command(slot, system(kind)).await;
    }

    async fn apply_command(&mut self, slot: Slot, command: Command) {
        let shard = self.shard_of(slot);
        let group = &mut self.groups[shard.0 as usize];
        let index = group.state.applied_index().map_or(0, |index| index + 1);
        let batch = Batch { stamp_ms: index * 100, commands: vec![command] };
        let entry = Entry { log_id: log_id(2, index), payload: Payload::Normal(payload(&batch)) };
        manual_driver::apply(&mut group.machine, vec![entry]).await.unwrap();
    }

    async fn hold(&mut self, event: EventId, seat: u32) {
        let kind = CommandKind::HoldSeats { event, seats: vec![seat] };
        let principal = UserId(1 + u128::from(seat));
        self.apply_command(event.slot(), Command { principal, ..system(kind) }).await;
    }

    async fn register(&mut self, user: UserId, address: u128) {
        let doc = Box::new(User {
            email: format!("{address}@example.org"),
            password_hash: String::new(),
            first_name: String::new(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        });
        self.apply(user.slot(), CommandKind::RegisterUser { user, doc }).await;
    }

    /// Numbers one more receipt, and returns its series and number.
    async fn number_receipt(&mut self, place: u32) -> (u64, u32) {
        let (organisation, booking) = (SELLER, BookingId(1));
        let number =
            OrganisationCommand::NumberPaper { organisation, booking, paper: place, year: 2026 };
        self.apply(SELLER.slot(), CommandKind::Organisation(number)).await;
        // The command has loaded the row, and nothing has evicted it since.
        let numbers = self.at(SELLER.slot()).read(|state| state.receipt_numbers(SELLER, booking));
        let (_, given) = numbers.unwrap().pop().unwrap();
        (given.series, given.number)
    }

    fn receivers(&self) -> Vec<SnapshotReceiver> {
        self.groups.iter().map(|group| group.state.receive_snapshot()).collect()
    }

    async fn begin(&mut self, receivers: Vec<SnapshotReceiver>, restore: Restore) {
        for (group, receiver) in self.groups.iter_mut().zip(receivers) {
            let members = BTreeMap::from([(1, ReplicaLocation::default())]);
            let (_, snapshot) = receiver.finish_as_bootstrap(members, restore).unwrap();
            group.machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
            assert_eq!(group.state.audit().unwrap(), Vec::<String>::new());
        }
    }

    /// Divides this cluster in one round.
    async fn divided(&self, shards: u32, restore: Restore) -> Self {
        let mut divider = Divider::new(Arc::clone(&self.engine), self.count(), shards).unwrap();
        let mut new = Self::open(Arc::new(MemEngine::new()), shards);
        let mut receivers = new.receivers();
        stage(&mut receivers, &round(&mut divider, &self.states()).unwrap().1);
        new.begin(receivers, restore).await;
        new
    }

    /// Restores this cluster without a division.
    async fn restored(&self) -> Self {
        let mut new = Self::open(Arc::new(MemEngine::new()), self.count());
        let mut receivers = new.receivers();
        for (state, receiver) in self.states().iter().zip(&mut receivers) {
            let (_, mut reader) = state.save().unwrap();
            while let Some(chunk) = reader.next_chunk().unwrap() {
                receiver.push(&chunk).unwrap();
            }
        }
        new.begin(receivers, LOSSY).await;
        new
    }

    fn greatest<T: Ord>(&self, of: impl Fn(&StateHandle) -> T) -> T {
        self.states().iter().map(of).max().unwrap()
    }
}

fn round(divider: &mut Divider, old: &[StateHandle]) -> Result<(Round, Chunks), Error> {
    let mut chunks = Chunks::new();
    let round = divider.round(old, &mut |shard, chunk| {
        chunks.entry(shard).or_default().push(chunk.to_vec());
        Ok(())
    })?;
    Ok((round, chunks))
}

fn stage(receivers: &mut [SnapshotReceiver], chunks: &Chunks) {
    for (receiver, chunks) in receivers.iter_mut().zip(chunks.values()) {
        receiver.start_round();
        for chunk in chunks {
            receiver.push(chunk).unwrap();
        }
    }
}

#[test]
fn later_rounds_have_only_the_changed_rows_and_give_the_same_state() {
    run(async {
        let mut divider = Divider::new(Arc::new(MemEngine::new()), 3, 4).unwrap();
        let mut old = Cluster::selling(divider.engine(), 3).await;
        let user = |number: u128| UserId::new(Slot::of(&number.to_be_bytes()), number);
        for number in 0..200 {
            old.register(user(number), number).await;
        }
        let mut new = Cluster::open(Arc::new(MemEngine::new()), 4);
        let mut receivers = new.receivers();
        let (first, chunks) = round(&mut divider, &old.states()).unwrap();
        stage(&mut receivers, &chunks);
        let (idle, chunks) = round(&mut divider, &old.states()).unwrap();
        stage(&mut receivers, &chunks);

        old.hold(EventId(2), 1).await;
        let delete = AccountCommand::DeleteUser { user: user(7) };
        old.apply(user(7).slot(), CommandKind::Account(delete)).await;
        // The new owner of the address comes before the deleted one in the order of rows.
        old.register(UserId::new(user(7).slot(), 0), 7).await;
        let (last, chunks) = round(&mut divider, &old.states()).unwrap();
        // The stream breaks off before its end, and the round is sent again.
        let broken = chunks.iter().map(|(&to, all)| (to, all[..all.len() - 1].to_vec()));
        stage(&mut receivers, &broken.collect());
        stage(&mut receivers, &chunks);
        let rows = [first.rows, idle.rows, last.rows];
        assert!(rows[0] > 250 && rows[1] < 30 && rows[2] < rows[1] + 15, "{rows:?}");
        assert_eq!(round(&mut divider, &old.states()).unwrap().0.rows, idle.rows);

        new.begin(receivers, LOSSY).await;
        let at_once = old.divided(4, LOSSY).await;
        let digests =
            |it: &Cluster| it.states().iter().map(|it| it.digest().unwrap()).collect::<Vec<_>>();
        assert_eq!(digests(&new), digests(&at_once));
        let users = new.states().iter().map(|it| it.read(State::stats).unwrap().users).sum::<u64>();
        assert_eq!(users, 200);
    });
}

#[test]
fn new_shards_continue_after_the_greatest_index_revision_clock_and_version() {
    run(async {
        let mut old = Cluster::selling_at(fixture::NEWEST - 1, Arc::new(MemEngine::new()), 3).await;
        // The backup is taken while the upgrade is being finalised.
        old.apply(Slot::new(1).unwrap(), newest_version()).await;
        let revision = old.greatest(|it| it.progress().revision) + REVISIONS_SKIPPED;
        let index = old.greatest(StateHandle::applied_index);
        let clock_ms = old.greatest(|it| it.progress().clock_ms);
        assert!(old.states().iter().any(|it| it.applied_index() < index));
        for state in old.divided(6, LOSSY).await.states() {
            let progress = state.progress();
            assert_eq!((progress.revision, progress.clock_ms), (revision, clock_ms));
            assert_eq!((state.applied_index(), state.version()), (index, ClusterVersion::NEWEST));
        }
    });
}

#[test]
fn audit_chains_know_where_their_old_shards_ended_after_restores_and_divisions() {
    run(async {
        let mut clusters = vec![Cluster::selling(Arc::new(MemEngine::new()), 2).await];
        for (seat, shards) in (1..).zip([None, Some(3), None, Some(7)]) {
            let old = clusters.last().unwrap();
            let mut new = match shards {
                Some(shards) => old.divided(shards, LOSSY).await,
                None => old.restored().await,
            };
            for event in events() {
                let (before, state) = (old.at(event.slot()), new.at(event.slot()));
                let [before, head] =
                    [before, state].map(|it| it.audit_head(event).unwrap().unwrap());
                assert_eq!((head.head, head.changes), (before.head, before.changes));
                let no = state.read(|state| state.event_number(event)).unwrap().unwrap();
                let restores = state.restores(no).unwrap();
                assert_eq!(
                    (restores.chain.head, restores.chain.changes),
                    (head.head, head.changes)
                );
                let ends = clusters.iter().map(|it| it.at(event.slot()).progress().revision);
                assert_eq!(restores.origin_revisions, ends.collect::<Vec<_>>());
                assert_eq!(
                    restores.backup_revisions.last(),
                    Some(&(head.revision - REVISIONS_SKIPPED))
                );
            }
            new.hold(EventId(seat.into()), seat).await;
            clusters.push(new);
        }
    });
}

#[test]
fn only_a_lossless_restore_lets_consumers_receipts_and_cancellations_go_on() {
    run(async {
        let mut old = Cluster::selling(Arc::new(MemEngine::new()), 2).await;
        let event = EventId(3);
        let cancel = LifeCommand::ScheduleCancellation { event, grace_ms: 60_000 };
        old.apply(event.slot(), CommandKind::Life(cancel)).await;
        assert_eq!(old.number_receipt(0).await, (0, 1));
        for slot in old.slots() {
            // The second registration is a change that only the second consumer has passed.
            for name in ["behind", "done"].map(str::to_owned) {
                let register = ConsumerCommand::Register { name, after: None };
                old.apply(slot, CommandKind::Consumer(register)).await;
            }
            let (name, holder) = ("done".to_owned(), "api".to_owned());
            let lease = ConsumerCommand::Lease { name, holder, ttl_ms: 60_000 };
            old.apply(slot, CommandKind::Consumer(lease)).await;
        }
        let deadline = |it: &Cluster| {
            let view = it.at(event.slot()).read(|state| state.event(event)).unwrap();
            view.unwrap().cancellation.unwrap().deadline_ms
        };
        let assert_consumers = |cluster: &Cluster, expected: &[(&str, bool)]| {
            for state in cluster.states() {
                let (all, revision) =
                    (state.read(State::consumers).unwrap(), state.progress().revision);
                let found = all.iter().map(|it| (it.name.as_str(), it.position == revision));
                assert_eq!(found.collect::<Vec<_>>(), expected);
                assert!(all.iter().all(|it| it.lease.is_none()));
            }
        };

        let mut lossless = old.divided(5, LOSSLESS).await.divided(6, LOSSLESS).await;
        assert_consumers(&lossless, &[("behind", false), ("done", true)]);
        assert_eq!(deadline(&lossless), deadline(&old));
        assert_eq!(lossless.number_receipt(1).await, (0, 2));

        let mut lossy = lossless.divided(7, LOSSY).await;
        assert_consumers(&lossy, &[("behind", false), ("done", false), ("restore-77", true)]);
        assert!(deadline(&lossy) > deadline(&old));
        // A later lossless restore must not hide the loss.
        let (series, number) = lossy.divided(7, LOSSLESS).await.number_receipt(2).await;
        assert!(series > 0 && number == 1);
        let (series, _) = lossy.number_receipt(2).await;
        assert_eq!(lossy.divided(8, LOSSLESS).await.number_receipt(3).await, (series, 2));
    });
}

#[test]
fn shards_that_are_mixed_up_or_too_many_are_refused() {
    run(async {
        let old = Cluster::selling(Arc::new(MemEngine::new()), 3).await;
        let divider = |from, to| Divider::new(Arc::clone(&old.engine), from, to);
        let mut states = old.states();
        states.swap(0, 1);
        for states in [&states[..], &old.states()[..2]] {
            let mut divider = divider(u32::try_from(states.len()).unwrap(), 4).unwrap();
            let refused = round(&mut divider, states).unwrap_err();
            assert!(
                matches!(refused, Error::Division(division::Error::Misplaced { .. })),
                "{refused}"
            );
        }
        for to in [2, 4_097] {
            assert!(matches!(divider(3, to), Err(Error::Division(division::Error::Count { .. }))));
        }
    });
}
