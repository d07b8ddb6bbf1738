//! Tests of `src/service/tasks.rs`.

use rowlock_cluster_backup::prune::Policy;
use rowlock_cluster_backup::service::tasks::protecting;
use rowlock_cluster_backup::time::from_ms;

#[test]
fn backup_before_the_first_kept_day_stays() {
    let day = |number: u64| from_ms(number * 24 * 60 * 60 * 1_000);
    let wanted = Policy { keep_days: None, keep_last: None };
    let kept = |today| protecting(wanted, day(21), &[0, 7, 14, 21].map(day), day(today))?.keep_last;
    assert_eq!([22, 27, 28].map(kept), [Some(3), Some(3), Some(2)]);
}

#[test]
fn unverified_backups_never_displace_the_verified_one() {
    let kept = |keep_last, verified| {
        let wanted = Policy { keep_days: None, keep_last };
        let policy = protecting(wanted, from_ms(verified), &[1, 2, 3].map(from_ms), from_ms(4))?;
        Some((policy.keep_days, policy.keep_last?))
    };
    assert_eq!(kept(None, 3), Some((Some(14), 1)));
    assert_eq!(kept(Some(2), 3), Some((None, 2)));
    assert_eq!(kept(Some(1), 1), Some((None, 3)));
    assert_eq!(kept(Some(1), 9), None);
}
