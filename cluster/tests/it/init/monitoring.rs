//! The ports for metrics, and the files that tell Prometheus and other commands about the machines.

use serde_json::json;

use super::{INIT, api_setting, example, example_on, initialised, json_in};
use crate::support::host::Host;

#[test]
fn prometheus_gets_the_alerts_and_every_server_with_the_name_of_its_cluster() {
    let host = initialised(&example());
    let group = |machine: &str, target: &str| {
        let labels = json!({"cluster": "shop", "machine": machine});
        json!({"targets": [target], "labels": labels})
    };

    let nodes = [("a", "10.0.0.1:6900"), ("b", "10.0.0.2:6900"), ("c", "10.0.0.3:6900")];
    let nodes = nodes.map(|(machine, target)| group(machine, target));
    assert_eq!(json_in(&host, "shop/prometheus/targets/shop-node.json"), json!(nodes));

    let api_servers = [group("a", "10.0.0.1:8900"), group("b", "10.0.0.2:8900")];
    assert_eq!(json_in(&host, "shop/prometheus/targets/shop-api.json"), json!(api_servers));
    assert_eq!(api_setting(&host, "b", "metrics-listen"), "10.0.0.2:8900");

    let alerts = std::fs::read_to_string("../deploy/prometheus/alerts.yml").unwrap();
    assert_eq!(host.read("shop/prometheus/alerts.yml"), alerts);
    assert_eq!(host.run("find shop/prometheus ! -perm -004").exits(0).stdout, "");
}

#[test]
fn default_port_for_api_metrics_yields_to_the_ports_of_the_file() {
    let file = example_on("10.0.0.1").replace("\"c\",", "'c', node-metrics-port = 8900,");
    let host = initialised(&file);
    assert_eq!(api_setting(&host, "a", "metrics-listen"), "10.0.0.1:8901");
    assert_eq!(api_setting(&host, "b", "metrics-listen"), "10.0.0.1:8902");
}

#[test]
fn inventory_and_advice_have_the_destinations_for_ssh() {
    let host = Host::new();
    let file = example().replace("\"a\",", "'a', ssh = 'root@gate-a',");
    let file = file.replace("\"b\",", "'b', ssh = 'alias_b',").replace("10.0.0.3", "fd00::3");
    host.write("cluster.toml", &format!("{file}[install]\nssh-user = 'admin'\n"));
    host.run(INIT)
        .exits(0)
        .says("a/install --ssh root@gate-a\n")
        .says("b/install --ssh admin@alias_b\n")
        .says("c/install --ssh admin@fd00::3\n");

    let machines = json_in(&host, "shop/inventory.json")["machines"].take();
    let api = json!({"url": "http://10.0.0.1:8080", "metrics": "10.0.0.1:8900", "unit": "rowlock-api.service"});
    assert_eq!(machines[0]["api"], api);
    let node = json!({"id": 3, "endpoint": "[fd00::3]:6800", "metrics": "[fd00::3]:6900", "unit": "rowlock-node.service"});
    assert_eq!(machines[2]["node"], node);
    assert_eq!(machines[2]["ssh"], "admin@fd00::3");
    assert_eq!(machines[2]["backup"]["unit"], "rowlock-backup-run.service");
}
