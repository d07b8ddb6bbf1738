//! Tests of `src/verify.rs`.

use rowlock_cluster_admin::verify::{Compared, compare};
use rowlock_proto::v1;

#[test]
fn reachable_replicas_are_compared_despite_unreachable_ones() {
    let digest = |revision, applied_index, byte| {
        let digest = vec![byte; 32].into();
        v1::DigestReply { revision, applied_index, digest, log_time_ms: 0 }
    };
    assert_eq!(compare(0, &[]), Compared::Nothing);
    let same = digest(7, 9, 1);
    assert_eq!(compare(0, &[(1, same.clone()), (3, same.clone())]), Compared::Equal(same));
    let for_good = |other| match compare(0, &[(1, digest(7, 9, 1)), (3, other)]) {
        Compared::Differ { for_good, .. } => for_good,
        equal => panic!("{equal:?}"),
    };
    assert!(for_good(digest(7, 9, 2)));
    assert!(!for_good(digest(8, 10, 2)));
    assert!(!for_good(digest(7, 10, 2)));
}
