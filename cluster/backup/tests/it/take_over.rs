//! Tests of `src/take_over.rs`.

use rowlock_cluster_backup::divide::Position;
use rowlock_cluster_backup::switch::End;
use rowlock_cluster_backup::take_over::check_complete;

#[test]
fn only_the_sealed_end_of_every_shard_is_complete() {
    let ends = [0, 1].map(|shard| End { shard, index: 9, revision: 5 });
    let check = |passed, revision| {
        let positions = [Position { passed: 9, revision: 5 }, Position { passed, revision }];
        check_complete(&positions, &ends).map_err(|error| error.to_string())
    };
    check(9, 5).unwrap();
    // An election adds an entry without commands.
    check(10, 5).unwrap();
    assert!(check(7, 5).unwrap_err().contains("lacks entries 8 to 9 of shard 1"));
    assert!(check(11, 6).unwrap_err().contains("has written since its seal"));
}
