//! Tests of `src/analytics/table.rs`.

use std::fs;

use rowlock_cluster_feeds::analytics::Row;
use rowlock_cluster_feeds::analytics::table::write;

#[test]
fn unfinished_file_is_hidden_from_readers_of_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    let rows = [Ok(Row::default()), Err(anyhow::anyhow!("interrupted"))];
    write(&dir.path().join("shard-0000.parquet"), rows.into_iter()).unwrap_err();
    let names: Vec<_> =
        fs::read_dir(dir.path()).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(names, [".shard-0000.parquet.next"]);
}
