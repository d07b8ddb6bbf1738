//! A store that has lost files, or parts of them, opens whole or is refused and left unchanged.

use std::collections::BTreeMap;
use std::fs;
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rowlock_proto::ShardId;
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::engine::mark::Marking;
use rowlock_raft_store::engine::rocks::{RocksEngine, Setup};
use rowlock_raft_store::engine::{Batch, Engine as _};
use rowlock_raft_store::keys::{self, NodeRow, Space};
use rowlock_raft_store::store::{self, Config, Store, Tuning};
use rowlock_raft_store::{checksum, manual_driver};
use tempfile::TempDir;

use super::replica::{Replica, STORY, entry, identity, manual_flush, run};

const MARK: &str = "store.mark";
/// Shows that the store has had a mark. Release 0.3.0 does not write this file.
const MARKED: &str = "store/MARKED";
/// Each entry leaves a row under this number in every column family, which shows the writes that a store has.
const NO_GROUP: ShardId = ShardId(9_999);
const PAGE_BYTES: usize = 4 << 10;

/// The files of a data directory, by their relative paths.
type Image = BTreeMap<String, Vec<u8>>;

/// Of an open store, this reads what a killed process would leave.
fn read_image(data: &Path) -> Image {
    let mut image = Image::new();
    for dir in [data.to_owned(), data.join("store")] {
        for path in fs::read_dir(dir).into_iter().flatten().map(|file| file.unwrap().path()) {
            if let Ok(bytes) = fs::read(&path) {
                image.insert(path.strip_prefix(data).unwrap().display().to_string(), bytes);
            }
        }
    }
    image
}

fn write_image(image: &Image) -> TempDir {
    let data = TempDir::new().unwrap();
    for (name, bytes) in image {
        let path = data.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    data
}

/// Returns the image with another content of one file. `None`: the file is deleted.
fn with_file(image: &Image, name: &str, content: Option<&Vec<u8>>) -> Image {
    let mut changed = image.clone();
    changed.remove(name);
    changed.extend(content.map(|content| (name.to_owned(), content.clone())));
    changed
}

fn config(data: &Path, node: u64, marking: Marking) -> Config {
    let tuning = Tuning { marking, ..manual_flush() };
    Config { dir: data.join("store"), identity: identity(node), tuning }
}

fn open_as(data: &Path, marking: Marking, setup: Setup) -> Result<Replica, store::Error> {
    Replica::of(Store::open_with(config(data, 1, marking), setup)?, 1)
}

/// Returns the mark of a store that `node` has just created.
fn mark_of_new_store(node: u64) -> Vec<u8> {
    let data = TempDir::new().unwrap();
    drop(Store::open(config(data.path(), node, Marking::Checked)).unwrap());
    fs::read(data.path().join(MARK)).unwrap()
}

fn open(data: &Path) -> Result<Replica, store::Error> {
    open_as(data, Marking::Checked, Setup::default())
}

fn acknowledge(replica: &mut Replica, indexes: Range<u64>) {
    for index in indexes {
        let mut batch = Batch::default();
        for space in Space::ALL {
            batch.put(space, &keys::log(NO_GROUP, index), &[]);
        }
        replica.store.engine().write(&batch).unwrap();

        run(replica.append(vec![entry(index)])).unwrap();
    }
}

fn indexes(mut replica: Replica) -> Vec<u64> {
    run(manual_driver::entries(&mut replica.log))
        .unwrap()
        .iter()
        .map(|entry| entry.log_id.index)
        .collect()
}

/// Returns the offsets at which the records of a short log or manifest begin.
fn record_starts(bytes: &[u8]) -> Vec<usize> {
    let next = |&at: &usize| {
        Some(at + 7 + usize::from(u16::from_le_bytes([*bytes.get(at + 4)?, *bytes.get(at + 5)?])))
    };
    std::iter::successors(Some(0), next).take_while(|&at| at < bytes.len()).collect()
}

/// Returns the damaged versions of a file. `None`: it is deleted.
fn damages(name: &str, bytes: &[u8], older: Option<&Vec<u8>>) -> Vec<(String, Option<Vec<u8>>)> {
    let mut all = vec![("deleted".to_owned(), None), ("emptied".to_owned(), Some(Vec::new()))];
    all.extend(
        older
            .filter(|older| *older != bytes)
            .map(|older| ("older version".to_owned(), Some(older.clone()))),
    );
    let Some(last) = bytes.len().checked_sub(1) else { return all };

    let has_records = name.ends_with(".log") || name.contains("MANIFEST");
    let mut ends = if has_records { record_starts(bytes) } else { vec![bytes.len() / 2] };
    if has_records {
        ends.extend([last, last / PAGE_BYTES * PAGE_BYTES]);
    }
    for end in ends {
        let mut zeroed = bytes.to_vec();
        zeroed[end..].fill(0);
        all.push((format!("zeroed from {end}"), Some(zeroed)));
        all.push((format!("cut at {end}"), Some(bytes[..end].to_vec())));
    }

    let mut flipped = bytes.to_vec();
    flipped[last] ^= 1;
    all.push(("last byte flipped".to_owned(), Some(flipped)));
    all
}

/// Returns the versions of a mark that prove nothing. `None`: it is deleted.
fn lost_marks(mark: &[u8]) -> Vec<(&'static str, Option<Vec<u8>>)> {
    vec![
        ("deleted", None),
        ("emptied", Some(Vec::new())),
        ("zeroed", Some(vec![0; mark.len()])),
        ("cut in half", Some(mark[..mark.len() / 2].to_vec())),
        ("of another node", Some(mark_of_new_store(2))),
    ]
}

/// Returns the versions of a mark with a wrong bit in one of its two slots.
fn marks_with_one_bad_slot(mark: &[u8]) -> Vec<(&'static str, Option<Vec<u8>>)> {
    let flipped_at = |offset: usize| {
        let mut flipped = mark.to_vec();
        flipped[offset] ^= 1;
        Some(flipped)
    };
    vec![
        ("wrong in the first slot", flipped_at(20)),
        ("wrong in the second slot", flipped_at(PAGE_BYTES + 20)),
    ]
}

/// Starts on a directory that has this damaged image. Returns true if it was refused.
fn check_start(data: &Path, image: &Image, case: &str) -> bool {
    match open(data) {
        Ok(replica) => {
            assert_eq!(indexes(replica), Vec::from_iter(0..STORY), "{case}");
            false
        }
        Err(error) => {
            assert!(error.is_damage(), "{case}: {error:?}");
            assert!(read_image(data) == *image, "{case}: a file has changed after {error:?}");
            true
        }
    }
}

/// Starts twice on a damaged image. Returns true if it was refused.
fn check_two_starts(image: &Image, case: &str) -> bool {
    let data = write_image(image);
    let [first, second] =
        [1, 2].map(|start| check_start(data.path(), image, &format!("{case}, start {start}")));

    assert_eq!(first, second, "{case}");
    if first {
        check_acceptance(data.path(), case);
    }
    first
}

/// An operator may accept a store that has lost its end, but none whose column families end at different writes.
fn check_acceptance(data: &Path, case: &str) {
    let Ok(store) = Store::open(config(data, 1, Marking::Accepted)) else { return };

    let rows = (0..STORY).flat_map(|index| Space::ALL.map(|space| (space, index)));
    let found = rows.map(|(space, index)| store.engine().get(space, &keys::log(NO_GROUP, index)));
    // Checksums find damage inside a table only when it is read.
    let Ok(found) = found.collect::<Result<Vec<_>, _>>() else { return };
    assert!(found.is_sorted_by_key(Option::is_none), "{case}: the accepted store has a gap");
}

/// Damages each file of an image in every way, alone and together with the mark, and all of them together.
fn check_every_damage(sound: &Image, older: &Image) {
    assert!(!check_two_starts(sound, "no damage"));
    let mut bad_marks = lost_marks(&sound[MARK]);
    bad_marks.extend(marks_with_one_bad_slot(&sound[MARK]));

    let check_with_bad_marks = |image: &Image, case: &str| {
        for (damage, mark) in &bad_marks {
            let image = with_file(image, MARK, mark.as_ref());
            check_start(write_image(&image).path(), &image, &format!("{case}, mark {damage}"));
        }
    };

    for (name, bytes) in sound.iter().filter(|(name, _)| !name.contains("/LO")) {
        for (damage, content) in damages(name, bytes, older.get(name)) {
            let image = with_file(sound, name, content.as_ref());
            let case = format!("{name} {damage}");

            check_two_starts(&image, &case);
            if name != MARK {
                check_with_bad_marks(&image, &case);
            }
        }
    }

    for (case, image) in [("no store", Image::new()), ("older store", older.clone())] {
        assert!(check_two_starts(&with_file(&image, MARK, sound.get(MARK)), case));
    }
    check_with_bad_marks(older, "older store");
}

/// Lives through the story, with a restart and optionally a flush. Returns the replica and an earlier image.
fn live(data: &Path, keeps_logs: bool) -> (Replica, Image) {
    acknowledge(&mut open(data).unwrap(), 0..28);

    let mut replica =
        open_as(data, Marking::Checked, Setup { keeps_logs, ..Setup::default() }).unwrap();
    acknowledge(&mut replica, 28..32);
    let older = read_image(data);
    if !keeps_logs {
        replica.store.engine().compact().unwrap();
    }

    acknowledge(&mut replica, 32..STORY);
    (replica, older)
}

#[test]
fn p3_killed_store_with_any_damaged_file_is_whole_or_refused_and_unchanged() {
    let data = TempDir::new().unwrap();
    let (_replica, older) = live(data.path(), false);
    check_every_damage(&read_image(data.path()), &older);
}

#[test]
fn p3_closed_store_with_any_damaged_file_is_whole_or_refused_and_unchanged() {
    let data = TempDir::new().unwrap();
    let (replica, older) = live(data.path(), false);
    replica.store.close().unwrap();
    drop(replica);
    check_every_damage(&read_image(data.path()), &older);
}

#[test]
fn p3_store_with_an_older_log_and_any_damaged_file_is_whole_or_refused_and_unchanged() {
    let data = TempDir::new().unwrap();
    let (_replica, older) = live(data.path(), true);
    let image = read_image(data.path());

    assert_eq!(image.keys().filter(|name| name.ends_with(".log")).count(), 2);
    check_every_damage(&image, &older);
}

#[test]
fn p3_store_that_has_never_flushed_with_any_damaged_file_is_whole_or_refused_and_unchanged() {
    let data = TempDir::new().unwrap();
    let mut replica = open(data.path()).unwrap();
    acknowledge(&mut replica, 0..2);
    let older = read_image(data.path());
    run(replica.append((2..STORY).map(entry).collect())).unwrap();

    check_every_damage(&read_image(data.path()), &older);
}

#[test]
fn p3_store_without_its_own_mark_is_in_doubt_until_the_mark_is_back_or_it_is_accepted() {
    let data = TempDir::new().unwrap();
    let (replica, _) = live(data.path(), false);
    replica.store.write_row(NodeRow::Starts, &[]).unwrap();
    replica.store.sync().unwrap();
    let sound = read_image(data.path());

    let mut marks = lost_marks(&sound[MARK]);
    marks.push(("of the node's earlier store", Some(mark_of_new_store(1))));
    for (damage, mark) in marks {
        let image = with_file(&sound, MARK, mark.as_ref());
        let of_release_0_3 = with_file(&image, MARKED, None);

        for image in [image, of_release_0_3] {
            let data = write_image(&image);
            let Err(refusal) = open(data.path()) else { panic!("opens with its mark {damage}") };
            assert!(refusal.doubt().is_some(), "mark {damage}: {refusal:?}");

            drop(open_as(data.path(), Marking::Accepted, Setup::default()).unwrap());
            assert_eq!(indexes(open(data.path()).unwrap()), Vec::from_iter(0..STORY));
        }
    }

    assert!(!check_two_starts(&with_file(&sound, MARKED, None), "a sound store of 0.3.0"));
    for (damage, mark) in marks_with_one_bad_slot(&sound[MARK]) {
        assert!(!check_two_starts(&with_file(&sound, MARK, mark.as_ref()), damage));
    }
}

#[test]
fn p3_damaged_mark_without_a_store_begins_no_new_store() {
    let image = Image::from([(MARK.to_owned(), vec![0; 2 * PAGE_BYTES])]);
    assert_eq!(open(write_image(&image).path()).err().unwrap().doubt(), Some(&Doubt::Emptied));
}

#[test]
fn p3_store_that_got_its_first_mark_in_an_upgrade_is_in_doubt_without_that_mark_and_its_log() {
    let data = TempDir::new().unwrap();
    acknowledge(&mut open_as(data.path(), Marking::Off, Setup::default()).unwrap(), 0..10);
    let mut replica = open(data.path()).unwrap();
    replica.store.write_row(NodeRow::Starts, &[]).unwrap();
    acknowledge(&mut replica, 10..STORY);

    let mut image = read_image(data.path());
    image.retain(|name, _| name != MARK && !name.ends_with(".log"));
    assert!(check_two_starts(&image, "no mark and no log"));
}

#[test]
fn p3_store_without_an_incarnation_is_in_doubt_with_the_mark_of_another_such_store() {
    let [own, other] = [1, 2].map(|node| {
        let mut batch = Batch::default();
        batch.put_with(Space::Meta, &keys::identity(), |out| {
            checksum::wrap(1, out, |out| {
                out.extend(identity(node).cluster);
                out.extend(node.to_be_bytes());
            });
        });

        let data = TempDir::new().unwrap();
        let engine = RocksEngine::open(&data.path().join("store")).unwrap();
        engine.write(&batch).unwrap();
        engine.sync().unwrap();
        drop(engine);

        drop(Store::open(config(data.path(), node, Marking::Checked)).unwrap());
        data
    });
    let check = || Store::check(&config(own.path(), 1, Marking::Checked));
    check().unwrap();

    fs::copy(other.path().join(MARK), own.path().join(MARK)).unwrap();
    assert!(check().unwrap_err().doubt().is_some());
}

#[test]
fn power_cut_while_the_first_mark_is_written_puts_no_store_in_doubt() {
    let data = TempDir::new().unwrap();
    acknowledge(&mut open_as(data.path(), Marking::Off, Setup::default()).unwrap(), 0..STORY);
    drop(open(data.path()).unwrap());

    // This file is created only after the mark is durable.
    let image = with_file(&read_image(data.path()), MARKED, None);
    let mut unfinished = damages(MARK, &image[MARK], None);
    unfinished.push(("only its length".to_owned(), Some(vec![0; 2 * PAGE_BYTES])));
    unfinished.push(("complete".to_owned(), Some(image[MARK].clone())));

    for (step, mark) in unfinished {
        assert!(!check_two_starts(&with_file(&image, MARK, mark.as_ref()), &step), "{step}");
    }
}

#[test]
fn mark_that_is_overwritten_under_an_idle_store_is_written_anew() {
    for content in [vec![0; 2 * PAGE_BYTES], mark_of_new_store(2)] {
        let data = TempDir::new().unwrap();
        let (replica, _) = live(data.path(), false);
        replica.store.engine().secure_mark().unwrap();
        let sound = fs::read(data.path().join(MARK)).unwrap();

        fs::write(data.path().join(MARK), &content).unwrap();
        replica.store.engine().secure_mark().unwrap();

        let image = read_image(data.path());
        assert!(image[MARK] != content && image[MARK].len() == sound.len());
        assert!(!check_two_starts(&image, "killed a moment later"));
    }
}

#[test]
fn p3_restarted_store_with_a_shortened_manifest_is_never_accepted_with_a_gap() {
    let data = TempDir::new().unwrap();
    for indexes in [0..10, 10..20, 20..STORY] {
        let mut replica = open(data.path()).unwrap();
        replica.store.write_row(NodeRow::Starts, &[]).unwrap();
        acknowledge(&mut replica, indexes);
    }

    let sound = read_image(data.path());
    let (name, manifest) = sound.iter().rfind(|(name, _)| name.contains("MANIFEST")).unwrap();
    for end in record_starts(manifest) {
        let mut image = sound.clone();
        image.insert(name.clone(), manifest[..end].to_vec());
        check_two_starts(&image, &format!("cut at {end}"));

        image.remove(MARK);
        check_acceptance(write_image(&image).path(), &format!("cut at {end}, without a mark"));
    }
}

#[test]
fn p3_old_copy_with_its_mark_that_is_unpacked_over_the_store_is_refused() {
    let data = TempDir::new().unwrap();
    acknowledge(&mut open(data.path()).unwrap(), 0..10);
    let older = read_image(data.path());
    for indexes in [10..20, 20..STORY] {
        acknowledge(&mut open(data.path()).unwrap(), indexes);
    }

    let mut image = read_image(data.path());
    image.extend(older);
    assert!(check_two_starts(&image, "old files beside newer ones"));

    let refusal = open(write_image(&image).path()).unwrap_err();
    let Some(Doubt::OldCurrent { newest }) = refusal.doubt() else { panic!("{refusal}") };
    image.insert("store/CURRENT".to_owned(), format!("{newest}\n").into_bytes());
    assert!(!check_two_starts(&image, "after the advice"));
}

#[test]
fn old_copy_that_is_unpacked_over_a_running_store_is_named_as_the_cause() {
    let data = TempDir::new().unwrap();
    acknowledge(&mut open(data.path()).unwrap(), 0..10);
    let older = read_image(data.path());
    let replica = open(data.path()).unwrap();
    let current = fs::read_to_string(data.path().join("store/CURRENT")).unwrap();

    for (name, bytes) in older {
        fs::write(data.path().join(name), bytes).unwrap();
    }

    let expected = Doubt::OldCurrent { newest: current.trim_end().to_owned() };
    assert_eq!(replica.store.close().unwrap_err().doubt(), Some(&expected));
}

#[test]
fn files_of_other_programs_are_no_damage() {
    let data = TempDir::new().unwrap();
    let (replica, _) = live(data.path(), false);
    for name in ["store/rsync.log", "store/MANIFEST-000005.txt"] {
        fs::write(data.path().join(name), "copied 12 files, no errors\n").unwrap();
    }

    replica.store.engine().check_files(&mut |_| ControlFlow::Continue(())).unwrap();
    assert_eq!(indexes_after_restart(replica, data.path()), Vec::from_iter(0..STORY));
}

#[test]
fn p3_store_without_a_mark_is_never_created_over_its_tables() {
    let data = TempDir::new().unwrap();
    drop(live(data.path(), false));

    let mut image = read_image(data.path());
    image.retain(|name, _| name != MARK && name != "store/CURRENT");
    assert!(check_two_starts(&image, "no mark and no CURRENT"));
}

#[test]
fn writes_and_repairs_by_a_release_without_marks_put_no_store_in_doubt() {
    let data = TempDir::new().unwrap();
    let earlier_release = || open_as(data.path(), Marking::Off, Setup::default()).unwrap();
    acknowledge(&mut earlier_release(), 0..10);
    acknowledge(&mut open(data.path()).unwrap(), 10..20);
    acknowledge(&mut earlier_release(), 20..30);
    assert_eq!(indexes(open(data.path()).unwrap()).len(), 30);

    fs::remove_dir_all(data.path().join("store")).unwrap();
    acknowledge(&mut earlier_release(), 0..2);
    for _ in 0..2 {
        assert_eq!(indexes(open(data.path()).unwrap()), [0, 1]);
    }
}

#[test]
fn accepted_store_gets_a_lower_mark_but_a_missing_one_is_not_accepted() {
    let data = TempDir::new().unwrap();
    let (_replica, mut older) = live(data.path(), true);
    older.insert(MARK.to_owned(), read_image(data.path())[MARK].clone());
    let data = write_image(&older);
    let accept = || open_as(data.path(), Marking::Accepted, Setup::default());

    assert!(matches!(open(data.path()).unwrap_err().doubt(), Some(Doubt::BelowMark { .. })));
    drop(accept().unwrap());
    assert_eq!(indexes(open(data.path()).unwrap()).len(), 32);

    fs::remove_dir_all(data.path().join("store")).unwrap();
    assert_eq!(accept().unwrap_err().doubt(), Some(&Doubt::Emptied));
}

#[test]
fn p3_log_and_mark_that_are_deleted_or_cut_under_a_running_store_are_saved_from_memory() {
    let ways: [fn(&Path) -> std::io::Result<()>; 3] = [
        |path| fs::remove_file(path),
        |path| fs::write(path, ""),
        |path| fs::File::options().write(true).open(path)?.set_len(100),
    ];
    for clean_up in ways {
        let data = TempDir::new().unwrap();
        let (mut replica, _) = live(data.path(), false);
        replica.store.engine().secure_mark().unwrap();
        for name in
            read_image(data.path()).keys().filter(|name| name.ends_with(".log") || *name == MARK)
        {
            clean_up(&data.path().join(name)).unwrap();
        }

        // This gives a log that was cut short its length again.
        acknowledge(&mut replica, STORY..STORY + 1);
        replica.store.close().unwrap();
        drop(replica);
        assert!(!read_image(data.path())[MARK].is_empty());
        assert_eq!(indexes(open(data.path()).unwrap()), Vec::from_iter(0..=STORY));
    }
}

fn newest_log(data: &Path) -> (fs::File, Vec<u8>) {
    let (name, bytes) =
        read_image(data).into_iter().rfind(|(name, _)| name.ends_with(".log")).unwrap();
    (fs::File::options().write(true).open(data.join(name)).unwrap(), bytes)
}

fn indexes_after_restart(replica: Replica, data: &Path) -> Vec<u64> {
    replica.store.close().unwrap();
    drop(replica);
    indexes(open(data).unwrap())
}

#[test]
fn p3_log_that_loses_only_its_latest_writes_is_saved_from_memory() {
    // At the start of a record, in its head, and in its payload.
    for kept_bytes in [0, 3, 10] {
        for later_entries in [0, 1] {
            let data = TempDir::new().unwrap();
            let (mut replica, _) = live(data.path(), false);
            replica.store.engine().secure_mark().unwrap();
            let (log, seen) = newest_log(data.path());

            acknowledge(&mut replica, STORY..STORY + 5);
            log.set_len(seen.len() as u64 + kept_bytes).unwrap();
            let end = STORY + 5 + later_entries;
            acknowledge(&mut replica, STORY + 5..end);

            assert_eq!(indexes_after_restart(replica, data.path()), Vec::from_iter(0..end));
        }
    }
}

#[test]
fn p3_log_in_which_the_file_check_finds_damage_is_saved_from_memory() {
    let data = TempDir::new().unwrap();
    let (mut replica, _) = live(data.path(), false);
    acknowledge(&mut replica, STORY..STORY + 20);
    replica.store.engine().secure_mark().unwrap();

    let (log, bytes) = newest_log(data.path());
    log.write_all_at(&[bytes[10] ^ 1], 10).unwrap();
    let checked = replica.store.engine().check_files(&mut |_| ControlFlow::Continue(()));
    assert!(checked.unwrap_err().is_unreadable());

    assert_eq!(indexes_after_restart(replica, data.path()), Vec::from_iter(0..STORY + 20));
}

#[test]
fn sound_log_is_not_flushed_wherever_its_blocks_divide_a_batch() {
    const BLOCK_BYTES: usize = 32 << 10;
    let data = TempDir::new().unwrap();
    let mut replica = open(data.path()).unwrap();
    let (log, _) = newest_log(data.path());

    // Each filler ends one byte further from the end of its block.
    for (index, distance) in (0..).zip(30..80) {
        let used = usize::try_from(log.metadata().unwrap().len()).unwrap() % BLOCK_BYTES;
        let mut filler = Batch::default();
        filler.put(Space::Log, &keys::log(NO_GROUP, 0), &vec![0; BLOCK_BYTES - used - distance]);
        replica.store.engine().write(&filler).unwrap();

        acknowledge(&mut replica, index..index + 1);
        replica.store.engine().secure_mark().unwrap();
    }

    assert!(!read_image(data.path()).keys().any(|name| name.ends_with(".sst")));
}

#[test]
fn p3_store_whose_flush_of_a_deleted_log_fails_opens_again_with_all_writes() {
    let data = TempDir::new().unwrap();
    let (replica, _) = live(data.path(), false);
    replica.store.engine().secure_mark().unwrap();

    // RocksDB can't create a table where a directory has its name.
    let tables = (0..200).map(|number| data.path().join(format!("store/{number:06}.sst")));
    let obstacles: Vec<_> = tables.filter(|table| fs::create_dir(table).is_ok()).collect();
    for name in read_image(data.path()).keys().filter(|name| name.ends_with(".log")) {
        fs::remove_file(data.path().join(name)).unwrap();
    }

    let fault = replica.store.close().unwrap_err();
    assert_eq!(fault.doubt(), None);
    drop(replica);

    for obstacle in obstacles {
        fs::remove_dir(obstacle).unwrap();
    }
    assert_eq!(indexes(open(data.path()).unwrap()), Vec::from_iter(0..STORY));
}

#[test]
fn p3_store_whose_directory_is_deleted_stops_acknowledging() {
    let data = TempDir::new().unwrap();
    let mut replica = open(data.path()).unwrap();
    acknowledge(&mut replica, 0..2);

    fs::remove_dir_all(data.path().join("store")).unwrap();
    let mut faults = replica.store.faults();
    let fault = run(faults.wait_for(Option::is_some)).unwrap().clone().unwrap();

    assert!(fault.doubt().is_some(), "{fault:?}");
    run(replica.append(vec![entry(2)])).unwrap_err();
}
