//! Tests of `src/backup/restored_from.rs`.

use rowlock_node::backup::restored_from::{claim, read};
use rowlock_proto::v1::BackupOrigin;

#[test]
fn concurrent_claims_all_get_the_first_backup() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    assert_eq!(read(data).unwrap(), None);
    let origin = |id| BackupOrigin { id: vec![id; 32].into(), ..BackupOrigin::default() };
    let claimed = std::thread::scope(|scope| {
        let threads = [1, 2, 3, 4].map(|id| scope.spawn(move || claim(data, origin(id))));
        threads.map(|thread| thread.join().unwrap().unwrap())
    });
    let recorded = read(data).unwrap().unwrap();
    assert!(claimed.iter().all(|it| *it == recorded), "{claimed:?}");
}
