//! Tests of `admin/src/diagnosis/load.rs`.

use std::time::Duration;

use rowlock_cluster_admin::diagnosis::load::{Load, Node, busiest};
use rowlock_cluster_admin::diagnosis::metrics::Metrics;
use rowlock_proto::v1;
use serde_json::json;

use crate::diagnosis::findings::{healthy, reading};

/// Returns the metrics of node 1, which leads shard 0, after it has worked steadily for `seconds`.
fn after(seconds: u32) -> Metrics {
    let lines = [
        ("process_cpu_seconds_total", 0.5),
        ("rowlock_commands_total{shard=\"0\",outcome=\"done\"}", 900.0),
        ("rowlock_commands_total{shard=\"0\",outcome=\"refused\"}", 100.0),
        ("rowlock_commands_total{shard=\"0\",outcome=\"overloaded\"}", 7.0),
        ("rowlock_shard_entries_total{shard=\"0\"}", 100.0),
        ("rowlock_shard_queue_wait_seconds_total{shard=\"0\"}", 0.3),
        ("rowlock_log_sync_seconds_count", 200.0),
        ("rowlock_log_sync_seconds_sum", 0.4),
    ];
    let lines = lines.map(|(name, rate)| format!("{name} {}\n", rate * f64::from(seconds)));
    let lag = "rowlock_follower_lag_entries{shard=\"0\",node=\"2\"} 1\n\
                   rowlock_follower_lag_entries{shard=\"0\",node=\"3\"} 40\n";
    Metrics::parse(&(lines.concat() + lag))
}

fn load(earlier_s: u32, later_s: u32) -> Load {
    let mut facts = healthy();
    for (round, seconds) in [(&mut facts.earlier, earlier_s), (&mut facts.later, later_s)] {
        let node = reading(round, 1);
        (node.metrics, node.sampled) = (after(seconds), Duration::from_secs(seconds.into()));
    }
    Load::between(&facts.map, &facts.earlier, &facts.later, facts.now)
}

#[test]
fn rates_are_differences_over_the_time_of_the_node() {
    let load = load(10, 12);
    let Node { cpu_percent, sync_ms, commands_per_s, .. } = load.nodes[0];
    assert_eq!([cpu_percent, sync_ms, commands_per_s], [50.0, 2.0, 1e3].map(Some));
    let expected = json!({"id": 0, "leader": 1, "commands_per_s": 1e3, "overloaded_per_s": 7.0,
            "queue": 0, "queue_wait_ms": 3.0, "lag_entries": 40, "lag_node": 3});
    assert_eq!(json!(load.shards[0]), expected);
}

#[test]
fn restarted_and_old_nodes_have_no_rates() {
    let load = load(10, 1);
    assert!(load.nodes.iter().all(|node| node.alive && node.commands_per_s.is_none()));
    assert!(load.shards.iter().all(|shard| shard.commands_per_s.is_none()));
}

#[test]
fn events_of_two_leaders_are_added_up_and_their_names_cleaned() {
    let event = |id: u8, commands_per_s| v1::BusyEvent {
        event: vec![id; 16].into(),
        shard: 0,
        name: format!("\u{1b}{id}"),
        commands_per_s,
    };
    let reported = [event(1, 5.0), event(2, 4.0), event(3, 1.0), event(2, 3.0)];
    let events = busiest(reported.into_iter(), 2);
    let found: Vec<_> = events.iter().map(|it| (it.name.as_str(), it.commands_per_s)).collect();
    assert_eq!(found, [("\u{fffd}2", 7.0), ("\u{fffd}1", 5.0)]);
}
