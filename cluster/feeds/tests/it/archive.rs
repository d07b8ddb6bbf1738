//! Tests of `src/archive/mod.rs`.

use std::fs;

use prost::Message as _;
use rowlock_client::types::{Change, ShardId, Slot};
use rowlock_cluster_feeds::archive::segment::{Damage, Segment, name, segments};
use rowlock_cluster_feeds::archive::writer::Writer;
use rowlock_cluster_feeds::archive::{Archive, check};
use rowlock_proto::v1;

const SHARD: ShardId = ShardId(3);

fn change(revision: u64) -> Change {
    let command = "hold-seats".to_owned();
    let encoded = v1::Change { revision, command, ..v1::Change::default() }.encode_to_vec();
    Change::decode(&encoded).unwrap()
}

fn changes(revisions: std::ops::RangeInclusive<u64>) -> Vec<Change> {
    revisions.map(change).collect()
}

fn archive(dir: &tempfile::TempDir) -> Archive {
    Archive::open_to_write(dir.path(), [7; 16]).unwrap()
}

fn read(archive: &Archive, after: u64) -> Vec<u64> {
    archive.changes(SHARD, after).unwrap().map(|change| change.unwrap().revision).collect()
}

#[test]
fn folders_are_counted_only_in_the_archive_of_another_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(&dir);
    Writer::open(&archive.shard(SHARD)).unwrap();
    // Of five shards, the slot is in the one whose folder was copied. Of four, it is in the first.
    let shard_of = |cluster| archive.shard_of(Slot::new(8).unwrap(), cluster, SHARD).unwrap();
    assert_eq!([shard_of([7; 16]), shard_of([8; 16])], [SHARD, ShardId(0)]);
}

#[test]
fn changes_are_read_from_any_revision_across_segments() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(&dir);
    let mut writer = Writer::open(&archive.shard(SHARD)).unwrap().with_full(50);
    assert_eq!(writer.append(&changes(1..=10)).unwrap(), 10);
    assert_eq!(writer.append(&changes(6..=12)).unwrap(), 2, "some came again");
    assert!(segments(&archive.shard(SHARD)).unwrap().len() > 2);
    for after in 0..=12 {
        assert_eq!(read(&archive, after), (after + 1..=12).collect::<Vec<_>>());
    }
    let found = check(&archive).unwrap();
    assert!(found[0].is_clean(), "{found:?}");
    assert_eq!((found[0].from, found[0].to, found[0].changes), (1, 12, 12));
}

#[test]
fn truncated_segment_resumes_after_its_last_complete_change() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(&dir);
    let shard = archive.shard(SHARD);
    Writer::open(&shard).unwrap().append(&changes(1..=3)).unwrap();
    let path = shard.join(name(1));
    let whole = fs::read(&path).unwrap();
    let one = whole.len() / 3;
    for len in 0..whole.len() {
        fs::write(&path, &whole[..len]).unwrap();
        let left = (len / one) as u64;
        assert_eq!(read(&archive, 0), (1..=left).collect::<Vec<_>>(), "cut at {len}");
        let mut writer = Writer::open(&shard).unwrap();
        assert_eq!(writer.last(), left);
        writer.append(&changes(1..=3)).unwrap();
        assert_eq!(fs::read(&path).unwrap(), whole);
    }
}

#[test]
fn gaps_and_corruption_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(&dir);
    let shard = archive.shard(SHARD);
    let mut writer = Writer::open(&shard).unwrap();
    writer.append(&changes(1..=3)).unwrap();
    writer.append(&changes(8..=9)).unwrap();
    assert_eq!(check(&archive).unwrap()[0].gaps, [(4, 7)]);
    assert_eq!(read(&archive, 2), [3, 8, 9]);

    let path = shard.join(name(1));
    let mut bytes = fs::read(&path).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&path, &bytes).unwrap();
    let problems = &check(&archive).unwrap()[0].problems;
    assert_eq!(problems, &[format!("{} was modified after it was completed", name(1))]);

    bytes[1] ^= 0xff;
    fs::write(&path, &bytes).unwrap();
    assert_eq!(Segment::open(1, &path).unwrap().advance(), Err(Damage::Changed(1)));
    assert!(archive.changes(SHARD, 0).unwrap().any(|change| change.is_err()));
}

#[test]
fn archive_refuses_another_cluster_and_a_second_writer() {
    let dir = tempfile::tempdir().unwrap();
    let held = archive(&dir);
    let second = Archive::open_to_write(dir.path(), [7; 16]).unwrap_err();
    assert!(second.to_string().contains("another process"), "{second}");
    drop(held);
    let other = Archive::open_to_write(dir.path(), [8; 16]).unwrap_err();
    assert!(other.to_string().contains("belongs to cluster"), "{other}");
    assert!(Archive::open(dir.path()).is_ok());
    assert!(Archive::open(&dir.path().join("elsewhere")).is_err());
}
