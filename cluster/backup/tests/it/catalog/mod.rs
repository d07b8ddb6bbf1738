//! Locations with made-up backups and segments: what they can restore, and what retention leaves.

mod merging;

use std::fs;
use std::path::PathBuf;

use bytes::Bytes;
use jiff::Timestamp;
use rowlock_cluster_backup::catalog::{Catalog, name_at};
use rowlock_cluster_backup::keys::{Identities, Recipients};
use rowlock_cluster_backup::log_archive::recipients::{self, ArchiveRecipients};
use rowlock_cluster_backup::log_archive::{Archive, Covered, FOLDER, Segment};
use rowlock_cluster_backup::prune::{Deletions, Policy};
use rowlock_cluster_backup::time::{At, from_ms, to_ms};
use rowlock_cluster_backup::{
    MANIFEST, Manifest, SUMS, Shard, file_of, lineage, source, stored_file_of, survivor, switch,
};
use rowlock_location::Location;
use rowlock_proto::v1;
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A location for clusters of one shard. Times are in days.
struct Place(TempDir);

impl Place {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn location(&self) -> Location {
        Location::open(self.0.path()).unwrap()
    }

    fn backup(&self, cluster: &str, day: u64, index: u64) -> PathBuf {
        let began = from_ms(day * DAY_MS);
        let dir = self.0.path().join(name_at(began));
        let (text, sums) = manifest(cluster, began, index, 1).texts().unwrap();
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join(file_of(0)), "").unwrap();
        fs::write(dir.join(MANIFEST), text).unwrap();
        fs::write(dir.join(SUMS), sums).unwrap();
        dir
    }

    fn survivor(&self, cluster: &str, day: u64, index: u64) -> PathBuf {
        let dir = self.backup(cluster, day, index);
        let survivor = Some(survivor::Report { warning: String::new(), shards: Vec::new() });
        let (text, sums) = Manifest { survivor, ..Manifest::read(&dir).unwrap() }.texts().unwrap();
        fs::write(dir.join(MANIFEST), text).unwrap();
        fs::write(dir.join(SUMS), sums).unwrap();
        dir
    }

    fn archive(&self, cluster: &str) -> Location {
        self.location().folder(FOLDER).unwrap().folder(cluster).unwrap()
    }

    async fn segment(&self, cluster: &str, first: u64, last: u64, day: u64) -> PathBuf {
        self.segment_in_term(cluster, (first, last), day, 1).await
    }

    async fn segment_in_term(
        &self,
        cluster: &str,
        (first, last): (u64, u64),
        day: u64,
        term: u64,
    ) -> PathBuf {
        let entry = |index| Bytes::from([term, 1, index].map(u64::to_be_bytes).concat());
        let part = v1::LogPart {
            cluster: hex::decode(cluster).unwrap().into(),
            first,
            entries: (first..=last).map(entry).collect(),
            until_ms: day * DAY_MS,
            ..v1::LogPart::default()
        };
        let (segment, stored) = Segment::encode(&part, &Recipients::default()).unwrap();
        self.archive(cluster).put(&segment.path(), stored).await.unwrap();
        self.archive(cluster).dir().unwrap().join(segment.path())
    }

    async fn covered(&self, cluster: &str, index: u64, day: u64) {
        let covered = [Covered { index, until_ms: day * DAY_MS, checksum: None }];
        Archive::write_covered(&self.archive(cluster), &covered).await.unwrap();
    }

    async fn catalog(&self) -> Catalog {
        Catalog::read(&self.location()).await.unwrap()
    }

    async fn windows(&self) -> Vec<(u64, u64)> {
        let windows = self.catalog().await.windows();
        windows.iter().map(|it| (to_ms(it.from) / DAY_MS, to_ms(it.until) / DAY_MS)).collect()
    }

    /// Returns the day of the chosen backup, the day that it is replayed to, and the first indexes of the segments.
    async fn choose(&self, day: Option<u64>, of: &str) -> Result<(u64, u64, Vec<u64>), String> {
        let args = source::Args {
            at: day.map(|day| At::Time(from_ms(day * DAY_MS))),
            from_cluster: Some(of.to_owned()),
            ..source::Args::default()
        };
        let catalog = self.catalog().await;
        let choice = source::choose(&catalog, &args).map_err(|error| error.to_string())?;
        let began = choice.reach.backup.manifest.began;
        let at_ms = to_ms(choice.ends()[0].until);
        let segments = choice.estimates().flat_map(|plan| plan.segments);
        Ok((to_ms(began) / DAY_MS, at_ms / DAY_MS, segments.map(|it| it.first).collect()))
    }

    /// Returns the source and index of the shard's end in a restore without a time, and the entries left behind.
    async fn end(&self) -> (source::Source, u64, u64) {
        let (catalog, args) =
            (self.catalog().await, source::Args { allow_partial: true, ..source::Args::default() });
        let choice = source::choose(&catalog, &args).unwrap();
        let end = choice.plans(&Identities::default()).await.unwrap().remove(0).end;
        (end.source, end.index, end.left_behind)
    }

    /// Returns the days of the backups that are left, and the first indexes of the segments.
    async fn prune(&self, day: u64, days: Option<u16>, last: Option<u32>) -> [Vec<u64>; 2] {
        let (catalog, policy) = (self.catalog().await, Policy { keep_days: days, keep_last: last });
        Deletions::of(&catalog, policy, from_ms(day * DAY_MS)).carry_out().await.unwrap();
        let left = self.catalog().await;
        [
            left.backups.iter().map(|it| to_ms(it.manifest.began) / DAY_MS).collect(),
            left.archives.values().flat_map(Archive::all).map(|it| it.first).collect(),
        ]
    }
}

fn manifest(cluster: &str, began: Timestamp, index: u64, cluster_version: u32) -> Manifest {
    let shard = Shard {
        shard: 0,
        term: 1,
        index,
        revision: index,
        clock: began,
        cluster_version,
        file: file_of(0),
        bytes: 0,
        sha256: hex::encode(Sha256::digest("")),
    };
    Manifest::new(cluster.to_owned(), began, vec![shard])
}

#[tokio::test]
async fn overlapping_segments_and_idle_time_make_one_window() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    assert_eq!(place.choose(None, "").await, Ok((10, 10, vec![])));
    assert!(place.choose(Some(10), "").await.unwrap_err().contains("has no log archive"));
    // Two archivers cut the log differently.
    for (first, last, day) in [(1, 8, 11), (3, 6, 10), (7, 12, 12), (9, 15, 14), (13, 15, 14)] {
        place.segment("aa", first, last, day).await;
    }
    place.backup("aa", 13, 13);
    place.covered("aa", 15, 20).await;
    assert_eq!(place.windows().await, [(10, 20)]);
    assert_eq!(place.choose(Some(12), "").await, Ok((10, 12, vec![1, 7])));
    assert_eq!(place.choose(Some(18), "").await, Ok((13, 18, vec![9])));
    assert_eq!(place.choose(None, "").await, Ok((13, 20, vec![9])));
    for day in [9, 21] {
        let refused = place.choose(Some(day), "").await.unwrap_err();
        let covers = "from 1970-01-11T00:00:00.000Z to 1970-01-21T00:00:00.000Z";
        assert!(refused.contains(covers), "{refused}");
    }
}

#[tokio::test]
async fn gap_is_named_until_a_backup_heals_it() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    place.segment("aa", 6, 8, 11).await;
    let last = place.segment("aa", 12, 15, 14).await;
    place.covered("aa", 15, 20).await;
    assert_eq!(place.choose(Some(11), "").await, Ok((10, 11, vec![6])));
    for day in [Some(12), None] {
        let refused = place.choose(day, "").await.unwrap_err();
        assert!(refused.contains("entries 9 to 11 of shard 0 are missing"), "{refused}");
    }
    assert_eq!(place.catalog().await.problems().len(), 1);
    place.backup("aa", 13, 11);
    assert_eq!(place.windows().await, [(10, 11), (13, 20)]);
    assert!(place.catalog().await.problems().is_empty());

    // Without its last segment, the shard must not look idle.
    fs::remove_file(last).unwrap();
    assert!(place.choose(Some(15), "").await.unwrap_err().contains("entries 12 to 15"));
}

#[tokio::test]
async fn changed_or_renamed_files_of_the_archive_are_named() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    let file = place.segment("aa", 6, 8, 11).await;
    place.covered("aa", 8, 20).await;
    let covered = place.archive("aa").dir().unwrap().join("covered");
    let text = fs::read_to_string(&covered).unwrap();
    fs::write(&covered, text.replacen("1728", "1928", 1)).unwrap();
    assert_eq!(place.windows().await, [(10, 11)]);
    assert!(place.choose(None, "").await.unwrap_err().contains("covered is damaged"));

    let error = async || {
        let catalog = place.catalog().await;
        let archive = &catalog.archives["aa"];
        let keys = Identities::default();
        archive.parts(archive.all().next().unwrap(), &keys).await.unwrap_err().to_string()
    };
    let renamed = file.to_str().unwrap().replace("-000000000008-", "-000000000009-");
    fs::rename(&file, &renamed).unwrap();
    assert!(error().await.contains("does not match its file name: it was renamed"));
    fs::write(&renamed, "other").unwrap();
    assert!(error().await.contains(&format!("{renamed} is damaged")));
}

#[tokio::test]
async fn clusters_in_one_location_are_not_mixed() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    place.segment("aa", 6, 9, 15).await;
    // A restored cluster goes on with indexes that the old one has used too.
    place.segment("bb", 8, 20, 18).await;
    assert_eq!(place.windows().await, [(10, 15)]);
    assert!(place.choose(None, "").await.unwrap_err().contains("cluster bb was archived after"));
    assert_eq!(place.choose(None, "a").await, Ok((10, 15, vec![6])));
    place.backup("bb", 14, 9);
    assert!(place.choose(Some(14), "").await.unwrap_err().contains("--from-cluster"));
    assert_eq!(place.choose(Some(14), "bb").await, Ok((14, 14, vec![8])));
    assert_eq!(place.choose(Some(12), "").await, Ok((10, 12, vec![6])));
}

#[tokio::test]
async fn retention_keeps_the_newest_backup_and_the_log_of_all_kept_ones() {
    let place = Place::new();
    place.backup("aa", 1, 100);
    place.segment("aa", 101, 110, 2).await;
    place.covered("aa", 110, 3).await;
    for (day, index) in [(10, 5), (20, 12), (30, 25)] {
        place.backup("bb", day, index);
    }
    for (first, last, day) in [(1, 10, 15), (11, 20, 25), (21, 30, 35)] {
        place.segment("bb", first, last, day).await;
    }
    let [broken, running] = [5, 35].map(|day| {
        let dir = place.0.path().join(name_at(from_ms(day * DAY_MS)) + ".partial");
        fs::create_dir(&dir).unwrap();
        dir
    });
    let foreign = place.0.path().join("notes");
    fs::create_dir(&foreign).unwrap();

    assert_eq!(place.prune(36, Some(40), None).await, [vec![1, 10, 20, 30], vec![101, 1, 11, 21]]);
    assert_eq!([broken.exists(), running.exists(), foreign.exists()], [false, true, true]);
    lineage::abandon(place.0.path(), "aa", false, |_| Ok(())).await.unwrap();
    assert_eq!(place.prune(36, Some(10), Some(2)).await, [vec![20, 30], vec![11, 21]]);
    assert!(!place.archive("aa").dir().unwrap().exists(), "an ended cluster expires");
    assert_eq!(place.windows().await, [(20, 35)]);

    let unreadable = place.backup("bb", 19, 11);
    fs::write(unreadable.join(MANIFEST), "{").unwrap();
    assert_eq!(place.prune(99, Some(0), None).await, [vec![30], vec![11, 21]]);
    fs::remove_dir_all(unreadable).unwrap();
    assert_eq!(place.prune(99, Some(0), None).await, [vec![30], vec![21]]);
}

#[tokio::test]
async fn longer_log_of_survivor_and_archive_is_chosen_unless_a_time_is_given() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    place.survivor("aa", 11, 4);
    assert_eq!(place.end().await, (source::Source::Backup, 5, 0));
    place.segment("aa", 6, 9, 12).await;
    place.survivor("aa", 13, 8);
    assert_eq!(place.end().await, (source::Source::Archive, 9, 0));
    place.survivor("aa", 14, 12);
    place.survivor("aa", 15, 11);
    assert_eq!(place.end().await, (source::Source::Survivor, 12, 0));
    assert_eq!(place.choose(Some(12), "").await, Ok((10, 12, vec![6])));

    // Another cluster's survivor does not compete, however long its log is.
    let latest = place.choose(None, "").await.unwrap();
    place.survivor("bb", 2, 99);
    assert_eq!(place.choose(None, "aa").await, Ok(latest));
}

#[tokio::test]
async fn deposed_leader_with_a_longer_log_loses_to_the_archive() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    place.segment_in_term("aa", (6, 9), 12, 2).await;
    place.survivor("aa", 13, 20);
    assert_eq!(place.end().await, (source::Source::Archive, 9, 0));
    let in_one_term = |leader, index| source::LogId { term: 2, leader: Some(leader), index };
    assert!(!in_one_term(1, 20).includes(in_one_term(2, 9)));
}

#[tokio::test]
async fn entries_after_a_gap_are_left_behind_unless_a_survivor_has_them() {
    let place = Place::new();
    place.backup("aa", 10, 5);
    place.segment("aa", 6, 8, 11).await;
    place.segment("aa", 12, 15, 14).await;
    assert_eq!(place.end().await, (source::Source::Archive, 8, 7));
    place.survivor("aa", 15, 10);
    assert_eq!(place.end().await, (source::Source::Survivor, 10, 5));
    assert!(place.choose(None, "").await.unwrap_err().contains("--allow-partial"));
    place.survivor("aa", 16, 15);
    assert_eq!(place.choose(None, "").await, Ok((10, 16, vec![])));
}

#[tokio::test]
async fn retention_keeps_an_ordinary_backup_and_its_log_beside_a_survivors() {
    let place = Place::new();
    place.backup("aa", 5, 2);
    place.segment("aa", 3, 5, 9).await;
    place.backup("aa", 10, 5);
    place.segment("aa", 6, 7, 11).await;
    place.segment("aa", 8, 9, 12).await;
    place.survivor("aa", 13, 7);
    assert_eq!(place.prune(20, None, Some(1)).await, [vec![10, 13], vec![6, 8]]);
    place.backup("bb", 14, 9);
    assert_eq!(place.prune(20, None, Some(2)).await, [vec![10, 13, 14], vec![6, 8]]);
    assert_eq!(place.prune(20, None, Some(1)).await, [vec![10, 13, 14], vec![6, 8]]);
    lineage::abandon(place.0.path(), "aa", false, |_| Ok(())).await.unwrap();
    assert_eq!(place.prune(20, None, Some(1)).await, [vec![14], vec![]]);
}

#[tokio::test]
async fn retention_spares_recent_segments_while_a_take_over_follows() {
    let place = Place::new();
    place.segment("aa", 3, 5, 9).await;
    place.backup("aa", 10, 5);
    let records = switch::Switch::of(&place.location(), "aa").unwrap();
    records.put("bb", &switch::Standby::default()).await.unwrap();
    assert_eq!(place.prune(10, None, Some(1)).await, [vec![10], vec![3]]);
    assert_eq!(place.prune(12, None, Some(1)).await, [vec![10], vec![]]);
}

#[tokio::test]
async fn newest_recipients_are_those_of_the_archive_or_else_of_the_last_backup() {
    let place = Place::new();
    for (day, key) in [(1, "first"), (2, "second")] {
        let dir = place.backup("aa", day, day * 10);
        let mut manifest = Manifest::read(&dir).unwrap().encrypted_for(vec![key.to_owned()]);
        manifest.shards[0].file = stored_file_of(0, true);
        let (text, sums) = manifest.texts().unwrap();
        fs::write(dir.join(MANIFEST), text).unwrap();
        fs::write(dir.join(SUMS), sums).unwrap();
    }
    let newest = async || {
        let catalog = place.catalog().await;
        recipients::newest(&catalog, &catalog.backups[0]).await.unwrap()
    };
    assert_eq!(newest().await, ["second"]);

    place.segment("aa", 21, 22, 3).await;
    let (archive, names) = (place.archive("aa"), vec!["third".to_owned()]);
    ArchiveRecipients::record(&archive, names, from_ms(3 * DAY_MS)).await.unwrap();
    assert_eq!(newest().await, ["third"]);
}
