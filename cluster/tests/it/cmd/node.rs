//! Tests of `src/cmd/node.rs`.

use rowlock_cluster::cmd::node::text;
use rowlock_cluster_admin::nodes;

use super::fixture::view;

#[test]
fn node_list_shows_actual_and_desired_replicas() {
    let shown = text(&nodes::nodes(&view()));
    let words = |line: usize| {
        shown.lines().nth(line).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    };
    assert_eq!(words(1), "1 h:1 up 2 2 1 -");
    assert_eq!(words(3), "3 h:3 draining 2 1 0 -");
    assert_eq!(words(4), "4 h:4 up 1 1 0 -");
}
