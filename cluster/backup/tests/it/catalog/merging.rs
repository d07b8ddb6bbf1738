//! Merging of segments, with the failures that `merge.rs` lists, and listing from a backup on.

use std::fs;
use std::path::PathBuf;

use indicatif::ProgressBar;
use prost::Message as _;
use rowlock_cluster_backup::catalog::Catalog;
use rowlock_cluster_backup::keys::Identities;
use rowlock_cluster_backup::log_archive::Archive;
use rowlock_cluster_backup::log_archive::merge::{Merged, merge_past_hours};
use rowlock_cluster_backup::source;
use rowlock_cluster_backup::time::{At, from_ms};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::v1;

use super::{DAY_MS, Place};

/// Returns a location with a backup, and a file for each of the entries 1 to 5.
async fn five_segments() -> (Place, Vec<PathBuf>) {
    let (place, mut files) = (Place::new(), Vec::new());
    place.backup("aa", 10, 0);
    for index in 1..=5 {
        files.push(place.segment("aa", index, index, 11).await);
    }
    (place, files)
}

async fn merge(catalog: &Catalog) -> Merged {
    let mut merged = Merged::default();
    merged.archive(catalog, &catalog.archives["aa"], 20 * DAY_MS, &ProgressBar::hidden()).await;
    merged
}

async fn ranges(place: &Place) -> Vec<(u64, u64)> {
    place.catalog().await.archives["aa"].all().map(|it| (it.first, it.last)).collect()
}

/// Reads the log as a restore does, and returns its last index.
async fn replay(catalog: &Catalog) -> anyhow::Result<u64> {
    let (archive, mut next) = (&catalog.archives["aa"], 1);
    for segment in archive.chain(0, 0).segments {
        for part in archive.parts(segment, &Identities::default()).await? {
            let part = v1::LogPart::decode(&*part)?;
            assert!(part.first <= next);
            next = next.max(part.first + part.entries.len() as u64);
        }
    }
    Ok(next - 1)
}

/// Merges, and puts `originals` back as if they had not been deleted. Returns the file of the replacement.
async fn interrupted_merge(place: &Place, originals: &[PathBuf]) -> PathBuf {
    let saved: Vec<_> = originals.iter().map(|file| fs::read(file).unwrap()).collect();
    merge(&place.catalog().await).await;
    let name = place.catalog().await.archives["aa"].all().next().unwrap().path();
    originals.iter().zip(saved).for_each(|(file, bytes)| fs::write(file, bytes).unwrap());
    place.archive("aa").dir().unwrap().join(name)
}

#[tokio::test]
async fn merge_ends_at_backups_hours_gaps_and_recent_segments() {
    let (place, _) = five_segments().await;
    place.backup("aa", 11, 2);
    // The first is of a second archiver.
    for (first, last, day) in
        [(4, 6, 11), (7, 7, 12), (8, 8, 12), (10, 10, 12), (11, 11, 20), (12, 12, 20), (13, 13, 20)]
    {
        place.segment("aa", first, last, day).await;
    }
    let windows = place.windows().await;
    for written in [3, 0] {
        assert_eq!(merge(&place.catalog().await).await.segments_written, written);
        assert_eq!(
            ranges(&place).await,
            [(1, 2), (3, 6), (7, 8), (10, 10), (11, 11), (12, 12), (13, 13)]
        );
    }
    assert_eq!(place.windows().await, windows);
    assert_eq!(replay(&place.catalog().await).await.unwrap(), 8);
}

#[tokio::test]
async fn merge_that_died_while_deleting_restores_and_is_finished_by_the_next() {
    for left in [0..4, 0..1, 1..3, 3..4] {
        let (place, files) = five_segments().await;
        interrupted_merge(&place, &files[left.clone()]).await;
        assert_eq!(replay(&place.catalog().await).await.unwrap(), 5);
        let merged = merge(&place.catalog().await).await;
        assert_eq!((merged.segments_written, merged.segments_deleted), (0, left.len()));
        assert_eq!(ranges(&place).await, [(1, 4), (5, 5)]);
    }
}

#[tokio::test]
async fn damaged_replacement_is_not_needed_and_is_written_again() {
    let (place, files) = five_segments().await;
    let replacement = interrupted_merge(&place, &files).await;
    let whole = fs::read(&replacement).unwrap();
    fs::write(&replacement, &whole[..whole.len() - 1]).unwrap();
    assert_eq!(replay(&place.catalog().await).await.unwrap(), 5);
    assert_eq!(merge(&place.catalog().await).await.problems.len(), 1);
    assert_eq!(fs::read(&replacement).unwrap(), whole);
    assert_eq!(ranges(&place).await, [(1, 4), (5, 5)]);
}

#[tokio::test]
async fn damaged_or_renamed_segment_is_reported_and_nothing_is_deleted() {
    let (place, files) = five_segments().await;
    fs::write(&files[2], "other").unwrap();
    assert!(merge(&place.catalog().await).await.problems.first().unwrap().contains("is damaged"));
    assert_eq!(ranges(&place).await.len(), 5);

    let (place, _) = five_segments().await;
    let file = interrupted_merge(&place, &[]).await;
    fs::rename(&file, file.to_str().unwrap().replace("-000000000004-", "-000000000005-")).unwrap();
    assert!(replay(&place.catalog().await).await.unwrap_err().to_string().contains("renamed"));
}

#[tokio::test]
async fn restore_finds_segments_that_were_merged_after_its_listing() {
    let (place, _) = five_segments().await;
    let first = place.catalog().await;
    merge(&first).await;
    let second = place.catalog().await;
    let last = place.segment("aa", 6, 6, 11).await;
    let third = place.catalog().await;
    merge(&third).await;
    assert_eq!(ranges(&place).await, [(1, 5), (6, 6)]);
    assert_eq!((replay(&first).await.unwrap(), replay(&second).await.unwrap()), (5, 5));
    fs::remove_file(last).unwrap();
    assert!(replay(&third).await.unwrap_err().to_string().ends_with("is missing"));
}

#[tokio::test]
async fn merges_beside_one_another_or_a_prune_lose_nothing() {
    let (place, _) = five_segments().await;
    let earlier = place.catalog().await;
    place.segment("aa", 6, 6, 11).await;
    let later = place.catalog().await;
    let (a, b, c) = tokio::join!(merge(&earlier), merge(&earlier), merge(&later));
    assert!([a, b, c].iter().all(|it| it.problems.is_empty()));
    assert_eq!(replay(&place.catalog().await).await.unwrap(), 6);

    let (place, _) = five_segments().await;
    place.backup("aa", 11, 2);
    let listed = place.catalog().await;
    place.prune(12, None, Some(1)).await;
    assert!(merge(&listed).await.problems.is_empty());
    assert_eq!(ranges(&place).await, [(3, 4), (5, 5)]);
}

#[tokio::test]
async fn archiver_merges_only_past_hours() {
    let (place, _) = five_segments().await;
    place.backup("aa", 11, 5);
    let location = place.location();
    for (day, written) in [(11, 0), (12, 1)] {
        let merged = merge_past_hours(&location, "aa", day * DAY_MS + 1).await.unwrap();
        assert_eq!(merged.segments_written, written);
    }
}

#[tokio::test]
async fn listing_goes_back_only_to_the_segment_that_continues_the_index() {
    let place = Place::new();
    for (first, last) in [(1, 9_000), (9_001, 10_000), (9_890, 9_891), (10_001, 10_002)] {
        place.segment("aa", first, last, 11).await;
    }
    for (index, listed) in [(10_000, 1), (9_900, 3), (8_000, 4), (11_000, 3)] {
        let archive = Archive::read_from(&place.location(), "aa", &[index]).await.unwrap();
        assert_eq!((archive.all().count(), archive.chain(0, index).gap), (listed, None), "{index}");
    }
}

#[tokio::test]
async fn restore_lists_from_its_backup_on_unless_it_is_refused() {
    let place = Place::new();
    for day in [10, 20, 30] {
        place.backup("aa", day, day * 100);
        place.segment("aa", day * 100 + 1, day * 100 + 1_000, day + 9).await;
    }
    for (day, listed) in [(None, 1), (Some(35), 1), (Some(25), 2), (Some(50), 3)] {
        let at = day.map(|day| At::Time(from_ms(day * DAY_MS)));
        let args = source::Args { at, ..source::Args::default() };
        let catalog = source::read_catalog(place.0.path(), &args, Reporter::SILENT).await.unwrap();
        assert_eq!(catalog.archives["aa"].all().count(), listed, "{day:?}");
    }
}
