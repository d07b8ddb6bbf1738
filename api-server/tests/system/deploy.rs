//! The alert rules, tested by Prometheus.

use std::process::Command;

#[test]
fn alerts_fire_when_they_should() {
    let promtool = |args: &[&str]| {
        let output = Command::new("../.ci/promtool").args(args).output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&said));
    };
    promtool(&["check", "rules", "../deploy/prometheus/alerts.yml"]);
    promtool(&["test", "rules", "../deploy/prometheus/alerts.test.yml"]);
    promtool(&["test", "rules", "../deploy/prometheus/alerts-slow.test.yml"]);
}
