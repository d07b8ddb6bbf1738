//! Tests of `src/analytics/journal.rs`.

use std::fs;

use rowlock_client::types::ShardId;
use rowlock_cluster_feeds::analytics::Row;
use rowlock_cluster_feeds::analytics::journal::{Journal, Step, path, rows};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

fn step(revision: u64, time_ms: u64) -> Step {
    let row = Row { time_ms, step: "held".to_owned(), places: 2, ..Row::default() };
    Step { revision, time_ms, rows: vec![row] }
}

#[test]
fn journal_resumes_after_its_last_complete_line() {
    let dir = tempfile::tempdir().unwrap();
    let shard = ShardId(3);
    let mut journal = Journal::open(dir.path(), shard).unwrap();
    let days = journal.append(&[step(4, 5), step(7, DAY_MS), step(8, DAY_MS + 1)]).unwrap();
    assert_eq!(days, ["1970-01-01", "1970-01-02"]);
    let file = path(dir.path(), "1970-01-02", shard);
    let whole = fs::read_to_string(&file).unwrap();
    fs::write(&file, whole.clone() + "{\"revision\": 9").unwrap();
    let mut journal = Journal::open(dir.path(), shard).unwrap();
    assert_eq!((journal.last(), fs::read_to_string(&file).unwrap()), (8, whole));
    journal.append(&[step(9, DAY_MS + 2)]).unwrap();
    let found: Vec<Row> =
        rows(dir.path(), "1970-01-02", shard).unwrap().map(Result::unwrap).collect();
    assert_eq!(
        found.iter().map(|row| row.time_ms).collect::<Vec<_>>(),
        [DAY_MS, DAY_MS + 1, DAY_MS + 2]
    );
}

#[test]
fn empty_day_does_not_hide_earlier_days() {
    let dir = tempfile::tempdir().unwrap();
    let shard = ShardId(3);
    let days = [step(4, 5), step(7, DAY_MS), step(8, 2 * DAY_MS)];
    Journal::open(dir.path(), shard).unwrap().append(&days).unwrap();
    fs::write(path(dir.path(), "1970-01-02", shard), "").unwrap();
    let newest = path(dir.path(), "1970-01-03", shard);
    // The first byte of an "ü".
    fs::write(&newest, b"{\"revision\": 8, \"\xc3").unwrap();
    assert_eq!(Journal::open(dir.path(), shard).unwrap().last(), 4);
    assert_eq!(fs::read(&newest).unwrap(), b"");
}
