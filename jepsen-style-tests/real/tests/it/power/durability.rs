//! Tests of `src/power/durability.rs`.

use rowlock_jepsen_real::power::durability::{DurabilityChecker, ReplicaReport};

fn kept(from: u64, next: u64, term: u64) -> ReplicaReport {
    ReplicaReport::Kept { shard: 1, from, next, term }
}

fn found(vote: u64, next: u64, terms: &[(u64, u64)]) -> ReplicaReport {
    ReplicaReport::Found { shard: 1, vote, first: 0, next, terms: terms.to_vec() }
}

#[test]
fn acknowledged_entries_must_survive() {
    let mut checker = DurabilityChecker::default();
    for report in [ReplicaReport::Voted { shard: 1, term: 3 }, kept(0, 5, 3), kept(5, 6, 4)] {
        assert_eq!(checker.record(&report), None);
    }
    assert_eq!(checker.kept(), [0, 6, 0]);
    // The store may have more than was acknowledged.
    assert_eq!(checker.record(&found(3, 7, &[(0, 3), (5, 4)])), None);
    for (report, word) in [
        (found(2, 6, &[(0, 3), (5, 4)]), "voted"),
        (found(3, 5, &[(0, 3)]), "acknowledged"),
        (found(3, 6, &[(0, 3)]), "entry 5"),
        (ReplicaReport::State { shard: 1, next: 6, digest: String::new() }, "does not match"),
    ] {
        let wrong = checker.record(&report).unwrap();
        assert!(wrong.contains(word), "{wrong}");
    }
}
