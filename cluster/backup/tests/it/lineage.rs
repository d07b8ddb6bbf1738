//! Simulated clusters of one shard that share a location: which one is restored, and what retention leaves.

use bytes::Bytes;
use jiff::Timestamp;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_cluster_backup::catalog::{Catalog, name_at};
use rowlock_cluster_backup::keys::Recipients;
use rowlock_cluster_backup::lineage::member::Observed;
use rowlock_cluster_backup::lineage::records::{self, Restore};
use rowlock_cluster_backup::lineage::superseded::{self, Reading};
use rowlock_cluster_backup::lineage::{
    History, Identity, Origin, State, Stores, discard, succession,
};
use rowlock_cluster_backup::log_archive::inspect::{Inspection, Known};
use rowlock_cluster_backup::log_archive::{Archive, Covered, FOLDER, Segment};
use rowlock_cluster_backup::prune::{Deletions, Policy};
use rowlock_cluster_backup::switch::{End, Seal, Successor, Switch};
use rowlock_cluster_backup::time::{At, from_ms, to_ms};
use rowlock_cluster_backup::{MANIFEST, Manifest, SUMS, Shard, file_of, source};
use rowlock_location::Location;
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::v1;

const STEP_MS: u64 = 60_000;

#[derive(Clone, Debug, Default)]
struct Cluster {
    /// Tells the test whose a backup is. The manifest has it as the term, which lineage ignores.
    number: u64,
    id: String,
    stores: Vec<(u64, u64)>,
    index: u64,
    revision: u64,
    clock: Timestamp,
    origin: Option<Origin>,
    is_sealed: bool,
    /// Last index in the location.
    saved: Option<u64>,
}

struct World {
    location: Location,
    now_ms: u64,
    /// True while the programs of a release write.
    is_release: bool,
}

impl World {
    fn new(is_release: bool) -> Self {
        Self { location: Location::in_memory(), now_ms: 0, is_release }
    }

    fn tick(&mut self) -> Timestamp {
        self.now_ms += STEP_MS;
        from_ms(self.now_ms)
    }

    async fn catalog(&self) -> Catalog {
        Catalog::read(&self.location).await.unwrap()
    }

    fn bootstrap(&mut self, id: &str) -> Cluster {
        let number = to_ms(self.tick());
        Cluster {
            number,
            id: id.to_owned(),
            stores: vec![(1, number)],
            index: 1,
            ..Cluster::default()
        }
    }

    /// Returns a cluster with a backup at index 11, and an archive up to 21.
    async fn selling(&mut self, id: &str) -> Cluster {
        let mut cluster = self.bootstrap(id);
        self.sell(&mut cluster, 10);
        self.back_up(&mut cluster).await;
        self.sell(&mut cluster, 10);
        self.archive(&mut cluster).await;
        cluster
    }

    fn sell(&mut self, cluster: &mut Cluster, count: u64) {
        cluster.index += count;
        cluster.revision += count;
        cluster.clock = self.tick();
    }

    async fn history(&self, cluster: &Cluster) -> History {
        let stores = Stores::of(cluster.stores.clone());
        let identity = Identity {
            id: stores.id(&cluster.id),
            name: None,
            first_seen: from_ms(self.now_ms),
            predecessor: cluster.origin.clone(),
            stores,
            nodes: vec!["node".to_owned()],
            is_empty: cluster.revision == 0,
            is_sealed: cluster.is_sealed,
            events: Some(cluster.revision % REVISIONS_SKIPPED),
            accepted_loss: None,
            archive_interval_s: None,
        };
        let shards = vec![Some((cluster.index, cluster.revision))];
        Observed { cluster: cluster.id.clone(), identity, shards, diverged_from: Vec::new() }
            .history(&self.catalog().await)
    }

    async fn back_up(&mut self, cluster: &mut Cluster) -> Manifest {
        let (began, Cluster { number, index, revision, clock, .. }) =
            (self.tick(), cluster.clone());
        let (file, sha256) = (file_of(0), String::new());
        let shard = Shard {
            shard: 0,
            term: number,
            index,
            revision,
            clock,
            cluster_version: 2,
            file,
            bytes: 0,
            sha256,
        };
        let lineage = Some(self.history(cluster).await.identity).filter(|_| !self.is_release);
        let manifest =
            Manifest { lineage, ..Manifest::new(cluster.id.clone(), began, vec![shard]) };
        let manifest = manifest.encrypted_for(Vec::new());
        let ((text, sums), files) =
            (manifest.texts().unwrap(), self.location.folder(&name_at(began)).unwrap());
        files.put(SUMS, sums.into_bytes()).await.unwrap();
        files.put(MANIFEST, text).await.unwrap();
        cluster.saved = Some(index);
        manifest
    }

    async fn archive(&mut self, cluster: &mut Cluster) {
        let (until_ms, mut name) = (to_ms(self.tick()), cluster.id.clone());
        if !self.is_release {
            let history = self.history(cluster).await;
            records::put(&self.location, &history.name, &history.identity).await.unwrap();
            name = history.name;
        }
        let files = self.location.folder(FOLDER).unwrap().folder(&name).unwrap();
        let first = cluster.saved.replace(cluster.index).unwrap() + 1;
        if first <= cluster.index {
            let entries = (first..=cluster.index).map(|_| Bytes::new()).collect();
            let part = v1::LogPart { first, entries, until_ms, ..v1::LogPart::default() };
            let (segment, stored) = Segment::encode(&part, &Recipients::default()).unwrap();
            files.put(&segment.path(), stored).await.unwrap();
        }
        Archive::write_covered(
            &files,
            &[Covered { index: cluster.index, until_ms, checksum: None }],
        )
        .await
        .unwrap();
    }

    async fn restore(&mut self, old: &Cluster, id: &str, may_write: bool) -> Cluster {
        let origin = Some(Origin {
            cluster: old.id.clone(),
            is_copy: false,
            moment: old.clock.max(self.history(old).await.began()),
        });
        let (index, revision) = (old.index, old.revision + REVISIONS_SKIPPED);
        let new = Cluster { index, revision, clock: old.clock, origin, ..self.bootstrap(id) };
        if may_write && !self.is_release {
            let (own, predecessor) = (self.history(&new).await, self.history(old).await.name);
            let record = Restore {
                id: own.identity.id,
                predecessor,
                at: self.tick(),
                is_fork: false,
                nodes: own.identity.nodes,
            };
            records::put(&self.location, &own.name, &record).await.unwrap();
        }
        new
    }

    async fn reading(&self, cluster: &Cluster) -> Reading {
        Reading::of(&self.catalog().await, &self.history(cluster).await)
    }

    async fn take_over(&mut self, old: &mut Cluster, id: &str) -> Cluster {
        old.is_sealed = true;
        self.archive(old).await;
        let switch = Switch::of(&self.location, &self.history(old).await.name).unwrap();
        let ends = vec![End { shard: 0, index: old.index, revision: old.revision }];
        switch.put("1", &Seal { paused: Some(self.tick()), ends }).await.unwrap();
        let (seal, served) = ("1".to_owned(), Some(self.tick()));
        switch
            .put(id, &Successor { seal, nodes: Vec::new(), is_decided: true, served })
            .await
            .unwrap();
        self.restore(old, id, true).await
    }

    async fn prune(&mut self) {
        let (catalog, policy) =
            (self.catalog().await, Policy { keep_days: None, keep_last: Some(1) });
        Deletions::of(&catalog, policy, self.tick()).carry_out().await.unwrap();
    }

    /// Returns the number of the cluster that is restored, and its last index.
    async fn chosen(&self, from: Option<&str>, at: Option<u64>) -> Result<(u64, u64), String> {
        let (from_cluster, at) = (from.map(str::to_owned), at.map(|ms| At::Time(from_ms(ms))));
        let (catalog, args) =
            (self.catalog().await, source::Args { from_cluster, at, ..Default::default() });
        let reach = source::choose(&catalog, &args).map_err(|error| error.to_string())?.reach;
        let shard = &reach.backup.manifest.shards[0];
        Ok((shard.term, reach.chains.first().map_or(shard.index, |chain| chain.last)))
    }

    async fn is_whole(&self, cluster: &Cluster) -> bool {
        let id = self.history(cluster).await.identity.id;
        self.chosen(Some(&id), None).await == Ok((cluster.number, cluster.saved.unwrap()))
    }

    /// Returns true if the cluster's backup service would report a fault of its history.
    async fn is_contested(&self, cluster: &Cluster) -> bool {
        let name = self.history(cluster).await.name;
        Inspection::of(&self.location, &name, &mut Known::default()).await.unwrap().is_contested
    }

    async fn states(&self) -> Vec<State> {
        self.catalog().await.histories().iter().map(|it| it.state).collect()
    }
}

#[tokio::test]
async fn take_over_by_a_release_is_followed() {
    let mut world = World::new(true);
    let mut old = world.selling("aa").await;
    let mut new = world.take_over(&mut old, "bb").await;
    world.prune().await;
    assert_eq!(world.chosen(None, None).await, Ok((old.number, 21)));
    assert!(world.catalog().await.default_doubt().unwrap().contains("bb was restored from it"));
    world.back_up(&mut new).await;
    world.archive(&mut new).await;
    let both_covered = world.now_ms;
    world.back_up(&mut old).await;
    world.archive(&mut old).await;
    assert_eq!(world.chosen(None, Some(both_covered)).await, Ok((new.number, 21)));
    world.prune().await;
    assert_eq!(world.chosen(None, None).await, Ok((new.number, 21)));
    assert_eq!(world.catalog().await.backups.len(), 1);
}

#[tokio::test]
async fn location_of_a_release_is_continued_by_its_cluster_and_not_by_an_empty_one() {
    let mut world = World::new(true);
    let mut real = world.selling("aa").await;
    world.is_release = false;
    // Leases have carried its log past the real one's.
    let mut empty = Cluster { index: 99, ..world.bootstrap("aa") };
    assert_eq!(world.back_up(&mut empty).await.format, 3);
    world.archive(&mut empty).await;
    let refused = world.chosen(None, Some(world.now_ms)).await.unwrap_err();
    assert!(refused.contains("it is empty"), "{refused}");
    world.prune().await;
    assert_eq!(world.chosen(None, None).await, Ok((real.number, 21)));
    let manifest = world.back_up(&mut real).await;
    assert_eq!((manifest.format, manifest.history()), (2, "aa"));
    assert_eq!(world.states().await, [State::Current, State::Empty]);
}

#[tokio::test]
async fn histories_that_a_release_mixed_in_one_folder_are_separated() {
    let mut world = World::new(true);
    let real = world.selling("aa").await;
    let (end, mut empty) = (from_ms(world.now_ms), world.bootstrap("aa"));
    // An API server has registered its consumers.
    (empty.index, empty.revision, empty.clock) = (5, 4, world.tick());
    world.back_up(&mut empty).await;
    for _ in 0..3 {
        empty.index += 9;
        world.archive(&mut empty).await;
        world.back_up(&mut empty).await;
        world.prune().await;
        assert_eq!(world.chosen(None, None).await, Ok((real.number, 21)));
        let catalog = world.catalog().await;
        assert_eq!((catalog.windows()[0].until, catalog.problems()), (end, vec![]));
    }
}

#[tokio::test]
async fn predecessor_expires_only_after_a_recorded_restore_that_it_did_not_outlive() {
    for (is_release, may_write, sells_on, left) in [
        (false, true, false, 1),
        (true, true, false, 2),
        (false, false, false, 2),
        (false, true, true, 2),
    ] {
        let mut world = World::new(is_release);
        let mut old = world.selling("aa").await;
        let mut new = world.restore(&old, "bb", may_write).await;
        if sells_on {
            world.sell(&mut old, 1);
            world.archive(&mut old).await;
        }
        world.back_up(&mut new).await;
        world.prune().await;
        assert_eq!(world.chosen(None, None).await, Ok((new.number, 21)));
        assert_eq!(world.catalog().await.backups.len(), left);
        assert_eq!(
            world.chosen(Some("aa"), None).await.ok(),
            (left == 2).then_some((old.number, old.index))
        );
    }
}

#[tokio::test]
async fn history_outlives_its_stores_but_not_a_rollback_or_a_bootstrap() {
    let mut world = World::new(false);
    let real = world.selling("aa").await;
    let (repaired, replaced, wiped) = (vec![(1, real.number), (1, 7)], vec![(2, 7)], vec![(1, 7)]);
    for (stores, index, is_same) in [
        (repaired, 50, true),
        (replaced, 50, true),
        (wiped, 50, false),
        (real.stores.clone(), 15, false),
    ] {
        let cluster = Cluster { stores, index, ..real.clone() };
        assert_eq!(world.history(&cluster).await.name == "aa", is_same, "{cluster:?}");
    }
}

#[tokio::test]
async fn second_bootstrap_with_a_few_sales_needs_a_choice() {
    let mut world = World::new(false);
    let real = world.selling("aa").await;
    let mut second = world.bootstrap("aa");
    world.sell(&mut second, 1);
    let name = world.back_up(&mut second).await.history().to_owned();
    assert!(world.chosen(None, None).await.unwrap_err().contains("bootstrapped again"));
    assert_eq!(world.chosen(Some("aa"), None).await, Ok((real.number, 21)));
    assert_eq!(world.chosen(Some(&name), None).await, Ok((second.number, 2)));
    discard(&world.location, "aa").await.unwrap();
    world.prune().await;
    assert_eq!(world.states().await, [State::Current]);
    assert!(world.is_whole(&real).await);
}

#[tokio::test]
async fn second_restore_of_a_backup_supersedes_the_first() {
    let mut world = World::new(false);
    let lost = world.selling("aa").await;
    world.restore(&lost, "bb", true).await;
    world.restore(&lost, "cc", true).await;
    let catalog = world.catalog().await;
    let successors =
        ["aa", "bb", "cc"].map(|name| superseded::successor(&catalog, name).unwrap_or_default());
    assert_eq!(successors, ["cc", "cc", ""]);
}

fn sealed_for(successor: &str) -> Reading {
    Reading { successor: Some(successor.to_owned()), ..Reading::default() }
}

#[tokio::test]
async fn p1_seal_is_lifted_only_once_every_successor_is_abandoned() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    assert_eq!(world.reading(&old).await, Reading::default());

    world.restore(&old, "bb", true).await;
    let last = world.restore(&old, "cc", true).await;
    assert_eq!(world.reading(&last).await, Reading::default());

    discard(&world.location, "cc").await.unwrap();
    assert_eq!(world.reading(&old).await, sealed_for("bb"));

    discard(&world.location, "bb").await.unwrap();
    let abandoned = ["bb", "cc"].map(str::to_owned).into();
    assert_eq!(world.reading(&old).await, Reading { successor: None, abandoned });
}

#[tokio::test]
async fn damaged_record_that_could_change_the_result_neither_seals_nor_lifts() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    world.restore(&old, "bb", true).await;
    let folder = world.location.folder(".lineage").unwrap();

    folder.put("restore-cc", b"{".to_vec()).await.unwrap();
    assert_eq!(world.reading(&old).await, sealed_for("bb"));

    discard(&world.location, "bb").await.unwrap();
    assert_eq!(world.reading(&old).await, Reading::default());

    folder.put("abandoned-bb", b"{".to_vec()).await.unwrap();
    assert_eq!(world.reading(&old).await, Reading::default());
}

#[tokio::test]
async fn p1_cluster_whose_disks_were_rolled_back_keeps_its_successor() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    world.restore(&old, "bb", true).await;

    let rolled_back = Cluster { index: 5, revision: 4, ..old };
    assert_ne!(world.history(&rolled_back).await.name, "aa");
    assert_eq!(world.reading(&rolled_back).await, sealed_for("bb"));
}

#[tokio::test]
async fn predecessor_whose_restore_has_a_later_time_does_not_seal() {
    let mut world = World::new(false);
    let first = world.selling("aa").await;
    let mut second = world.restore(&first, "bb", true).await;
    world.back_up(&mut second).await;
    let third = world.restore(&second, "cc", true).await;

    let (id, at) = (world.history(&second).await.identity.id, world.tick());
    let nodes = vec!["node".to_owned()];
    let late = Restore { id, predecessor: "aa".to_owned(), at, is_fork: false, nodes };
    records::put(&world.location, "bb", &late).await.unwrap();
    assert_eq!(world.reading(&third).await, Reading::default());
}

#[tokio::test]
async fn growing_archive_shows_that_a_cluster_without_known_addresses_runs() {
    let mut world = World { now_ms: to_ms(Timestamp::now()), ..World::new(true) };
    let mut old = world.selling("aa").await;
    let catalog = world.catalog().await;
    world.archive(&mut old).await;
    assert!(succession::grows(&catalog, &catalog.lineage.histories[0]).await.is_some());
}

#[tokio::test]
async fn damaged_record_is_reported_and_lets_no_history_expire() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    let mut new = world.restore(&old, "bb", true).await;
    world.back_up(&mut new).await;
    world.location.put(".lineage/abandoned-bb", b"{".to_vec()).await.unwrap();
    world.prune().await;
    assert!(world.catalog().await.problems()[0].contains("abandoned-bb is damaged"));
    assert!(world.is_whole(&old).await && world.is_whole(&new).await);
}

#[tokio::test]
async fn backup_by_a_machine_whose_clock_is_behind_is_chosen_and_kept() {
    let mut world = World::new(false);
    let mut cluster = world.selling("aa").await;
    world.sell(&mut cluster, 5);
    world.now_ms = 0;
    world.back_up(&mut cluster).await;
    world.prune().await;
    assert!(world.is_whole(&cluster).await);
}

#[tokio::test]
async fn random_lineages_keep_every_branch_and_choose_the_selling_cluster() {
    for seed in 0..60 {
        let (mut random, mut world) = (StdRng::seed_from_u64(seed), World::new(seed % 3 == 0));
        let mut real = world.selling("00").await;
        world.is_release = false;
        world.back_up(&mut real).await;
        // Sealed or empty clusters whose timers still run, and clusters that sold after they were restored.
        let (mut idle, mut forks) = (Vec::<Cluster>::new(), Vec::new());
        for step in 1..25 {
            let id = format!("{step:02}");
            match random.random_range(0..10) {
                0 => drop(world.back_up(&mut real).await),
                1 => {
                    world.sell(&mut real, 3);
                    world.archive(&mut real).await;
                }
                2 => {
                    let new = world.take_over(&mut real, &id).await;
                    idle.push(std::mem::replace(&mut real, new));
                    world.back_up(&mut real).await;
                }
                3 => {
                    let new = world.restore(&real, &id, random.random()).await;
                    let mut old = std::mem::replace(&mut real, new);
                    if random.random() {
                        world.sell(&mut old, 2);
                        world.archive(&mut old).await;
                        forks.push(old);
                    }
                    world.back_up(&mut real).await;
                }
                4 => idle.push(world.bootstrap(if random.random() { &real.id } else { &id })),
                5..8 if !idle.is_empty() => {
                    let at = random.random_range(..idle.len());
                    idle[at].index += 20;
                    world.back_up(&mut idle[at]).await;
                    world.archive(&mut idle[at]).await;
                }
                _ => world.prune().await,
            }
            assert_eq!(
                world.chosen(None, None).await,
                Ok((real.number, real.index)),
                "seed {seed}, step {step}"
            );
        }
        for fork in &forks {
            assert!(world.is_whole(fork).await, "seed {seed}: {fork:?}");
        }
    }
}

#[tokio::test]
async fn earlier_restore_or_second_bootstrap_with_the_newest_backup_needs_a_choice() {
    for is_restored in [true, false] {
        let mut world = World::new(false);
        let lost = world.selling("aa").await;
        let mut stray = if is_restored {
            world.restore(&lost, "bb", true).await
        } else {
            world.bootstrap("aa")
        };
        let mut real = world.restore(&lost, "cc", true).await;
        world.back_up(&mut real).await;
        world.sell(&mut stray, 1);
        world.back_up(&mut stray).await;
        assert!(world.chosen(None, None).await.unwrap_err().contains("of cc: choose"));
    }
}

#[tokio::test]
async fn predecessor_stays_while_its_successor_has_no_intact_backup() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    let mut new = world.restore(&old, "bb", true).await;
    world.back_up(&mut new).await;
    let mut catalog = world.catalog().await;
    assert!(catalog.may_expire(&catalog.lineage.histories[0]));
    catalog.backups[1].damage = Some(String::new());
    assert!(!catalog.may_expire(&catalog.lineage.histories[0]));
}

#[tokio::test]
async fn unrelated_cluster_with_data_needs_a_choice_by_the_printed_flags() {
    let mut world = World::new(false);
    let lost = world.selling("aa").await;
    let mut real = world.restore(&lost, "bb", true).await;
    world.back_up(&mut real).await;
    let mut mistake = world.bootstrap("cc");
    world.back_up(&mut mistake).await;

    // An empty cluster is passed over with a warning, and only its own service complains.
    assert_eq!(world.chosen(None, None).await, Ok((real.number, 21)));
    assert!(world.catalog().await.default_doubt().unwrap().contains("cc is newer, but empty"));
    assert_eq!(
        [world.is_contested(&real).await, world.is_contested(&mistake).await],
        [false, true]
    );

    world.sell(&mut mistake, 1);
    world.archive(&mut mistake).await;
    assert!(world.is_contested(&real).await);
    for at in [None, Some(world.now_ms)] {
        let refusal = world.chosen(None, at).await.unwrap_err();
        assert!(refusal.contains("unrelated histories"), "{refusal}");

        let mut offered = Vec::new();
        for line in refusal.lines().filter_map(|it| it.strip_prefix("  --from-cluster ")) {
            let (id, facts) = line.split_once(' ').unwrap();
            let events =
                facts.split_once("events: ").unwrap().1.split_once(", shards: 1").unwrap().0;
            offered.push((world.chosen(Some(id), None).await.unwrap().0, events));
        }
        assert_eq!(offered, [(real.number, "20"), (mistake.number, "1")], "{refusal}");
    }

    discard(&world.location, "cc").await.unwrap();
    assert_eq!(world.chosen(None, None).await, Ok((real.number, 21)));
    assert_eq!(
        [world.is_contested(&real).await, world.is_contested(&mistake).await],
        [false, true]
    );
}

#[tokio::test]
async fn cluster_that_a_release_restored_is_related_and_one_that_it_bootstrapped_is_not() {
    let mut world = World::new(true);
    let old = world.selling("aa").await;
    let mut new = world.restore(&old, "bb", false).await;
    world.back_up(&mut new).await;
    assert_eq!(world.chosen(None, None).await, Ok((new.number, 21)));

    world.selling("cc").await;
    assert!(world.chosen(None, None).await.unwrap_err().contains("unrelated histories"));
}

#[tokio::test]
async fn restored_cluster_that_the_location_does_not_know_yet_is_not_contested() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    let new = world.restore(&old, "bb", false).await;
    let stranger = world.bootstrap("cc");

    let catalog = world.catalog().await;
    assert!(!catalog.is_contested(&world.history(&new).await));
    assert!(catalog.is_contested(&world.history(&stranger).await));
}

#[tokio::test]
async fn stopped_cluster_has_a_successor_until_that_is_abandoned() {
    let mut world = World::new(false);
    world.selling("a").await;
    let successor_of = |catalog: Catalog, cluster: &str| {
        succession::succession_of(&catalog, cluster).unwrap().successor
    };
    assert_eq!(successor_of(world.catalog().await, "a"), None);

    let at = world.tick();
    let restore = Restore {
        id: "1".to_owned(),
        predecessor: "a".to_owned(),
        at,
        is_fork: false,
        nodes: Vec::new(),
    };
    records::put(&world.location, "b", &restore).await.unwrap();
    assert_eq!(successor_of(world.catalog().await, "a").as_deref(), Some("b"));
    assert_eq!(successor_of(world.catalog().await, "b"), None);

    discard(&world.location, "b").await.unwrap();
    assert_eq!(successor_of(world.catalog().await, "a"), None);

    let catalog = world.catalog().await;
    let abandoned_as =
        |cluster: &str| succession::succession_of(&catalog, cluster).unwrap().abandoned_as;
    assert_eq!((abandoned_as("a"), abandoned_as("b")), (None, Some("b".to_owned())));

    // A damaged record may be that of a successor.
    let folder = world.location.folder(".lineage").unwrap();
    folder.put("restore-c", b"{".to_vec()).await.unwrap();
    succession::succession_of(&world.catalog().await, "a").unwrap_err();
}

#[tokio::test]
async fn copy_with_the_newest_backup_neither_replaces_its_original_nor_casts_doubt() {
    let mut world = World::new(false);
    let mut real = world.selling("aa").await;
    let mut copy = world.restore(&real, "bb", false).await;
    copy.origin.as_mut().unwrap().is_copy = true;
    world.back_up(&mut copy).await;
    assert_eq!(world.states().await, [State::Current, State::Branch]);

    for _ in 0..2 {
        assert_eq!(world.chosen(None, None).await, Ok((real.number, 21)));
        assert_eq!(world.catalog().await.default_doubt(), None);
        world.back_up(&mut real).await;
    }
    assert!(world.is_whole(&copy).await);
}

#[tokio::test]
async fn successor_that_only_backups_or_an_earlier_release_tell_of_neither_seals_nor_lifts() {
    let mut world = World::new(false);
    let old = world.selling("aa").await;
    world.restore(&old, "cc", true).await;
    discard(&world.location, "cc").await.unwrap();

    let mut trial = world.restore(&old, "bb", false).await;
    world.back_up(&mut trial).await;
    assert_eq!(world.reading(&old).await, Reading::default());

    let (id, at) = (world.history(&trial).await.identity.id, world.tick());
    let record = format!(r#"{{"id":"{id}","predecessor":"aa","at":"{at}","is_fork":false}}"#);
    world.location.put(".lineage/restore-bb", record.into_bytes()).await.unwrap();
    assert_eq!(world.reading(&old).await, Reading::default());
}

#[tokio::test(start_paused = true)]
async fn archive_of_a_slow_archiver_is_watched_for_longer() {
    let mut world = World { now_ms: to_ms(Timestamp::now()), ..World::new(false) };
    let mut old = world.selling("aa").await;
    let slow = Identity { archive_interval_s: Some(10), ..world.history(&old).await.identity };
    records::put(&world.location, "aa", &slow).await.unwrap();
    let catalog = world.catalog().await;

    // An archiver with the default interval is given up after 2.5 s of the paused clock.
    let write_late = Box::pin(async {
        tokio::time::sleep(std::time::Duration::from_secs(3)).await;
        world.archive(&mut old).await;
    });
    let watch = Box::pin(succession::grows(&catalog, &catalog.lineage.histories[0]));
    let (sign, ()) = tokio::join!(watch, write_late);
    assert!(sign.is_some());
}
