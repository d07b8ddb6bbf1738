//! Tests of `src/nemesis/upgrade.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_real::nemesis::upgrade::{Build, START_VERSIONS, Step, steps};

#[test]
fn all_nodes_go_back_between_the_raise_to_the_minimum_and_finalising() {
    for (count, from) in [1, 3, 5].into_iter().flat_map(|it| START_VERSIONS.map(|from| (it, from)))
    {
        let nodes: Vec<u64> = (1..=count).collect();
        let mut builds: BTreeMap<u64, Build> = nodes.iter().map(|&it| (it, Build::Old)).collect();
        let (mut is_raised, mut was_rolled_back, mut is_finalized) = (false, false, false);

        for step in steps(&nodes, from) {
            let old_count = builds.values().filter(|&&build| build == Build::Old).count();
            was_rolled_back |= is_raised && old_count == nodes.len();

            match step {
                Step::Node(node, build) => assert_ne!(builds.insert(node, build), Some(build)),
                Step::FinalizeTooEarly => assert_eq!(old_count, 1),
                Step::RaiseToMinimum => is_raised = old_count == 0,
                Step::Api(_, Build::New) => assert!(is_raised, "it would wait for the minimum"),
                Step::Finalize => is_finalized = was_rolled_back && old_count == 0,
                Step::Api(_, Build::Old) | Step::InForce(_) | Step::OldProgramRefuses(_) => {}
            }
        }

        assert!(is_finalized, "{count} nodes from version {from}");
    }
}
