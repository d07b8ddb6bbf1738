//! Tests of `src/nemesis/upgrade.rs`.

use std::collections::BTreeMap;

use rowlock_jepsen_real::nemesis::upgrade::{Build, Step, steps};

#[test]
fn nodes_go_forward_back_and_forward_and_only_then_is_the_upgrade_finalised() {
    for count in [1, 3, 5] {
        let nodes: Vec<u64> = (1..=count).collect();
        let mut builds: BTreeMap<u64, Vec<Build>> = BTreeMap::new();
        for step in steps(&nodes) {
            match step {
                Step::Node(node, build) => builds.entry(node).or_default().push(build),
                Step::FinalizeTooEarly => assert_eq!(builds.len() + 1, nodes.len()),
                Step::Finalize => {
                    let all = [Build::New, Build::Old, Build::New];
                    assert!(nodes.iter().all(|node| builds[node] == all), "{builds:?}");
                }
                _ => {}
            }
        }
    }
}
