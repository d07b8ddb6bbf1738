//! Tests of `src/workload/purchase/cost.rs`.

use rowlock_cluster_load::workload::purchase::cost::sum_of;

#[test]
fn metric_is_summed_over_its_labels_without_those_of_longer_names() {
    let text = "# TYPE a counter\na{shard=\"0\"} 3\na{shard=\"1\"} 4\na_b{shard=\"0\"} 100\n";
    assert_eq!(sum_of(text, "a").to_string(), "7");
}
