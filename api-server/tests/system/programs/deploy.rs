//! The alert rules, tested by Prometheus.

use std::process::Command;

use rowlock_testing::run;

#[test]
fn alerts_fire_when_they_should() {
    let promtool = |args: &[&str]| run(Command::new("../.ci/servers/promtool").args(args)).exits(0);
    promtool(&["check", "rules", "../deploy/prometheus/alerts.yml"]);
    promtool(&["test", "rules", "../deploy/prometheus/alerts.test.yml"]);
    promtool(&["test", "rules", "../deploy/prometheus/alerts-slow.test.yml"]);
    promtool(&["test", "rules", "../deploy/prometheus/alerts-clusters.test.yml"]);
}
