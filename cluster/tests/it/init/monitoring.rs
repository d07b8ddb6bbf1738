//! The ports for metrics, and the files that tell Prometheus and other commands about the machines.

use rowlock_testing::ports;
use serde_json::json;

use super::{INIT, api_setting, example, example_on, initialised, json_in};
use crate::support::host::Host;
use crate::support::{is_ready, scrape};

#[track_caller]
fn check_default_port(host: &Host, machine: &str, address: &str) {
    let config = |name: &str| host.read(&format!("shop/machines/{machine}/config/{name}"));
    assert!(config("api.env").contains(&format!("ROWLOCK_EXTRA_METRICS_LISTEN=\"{address}\"\n")));
    assert!(
        !config("api.toml").contains("metrics-listen")
            && !config("api.env").contains("ROWLOCK_API_")
    );
}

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
    check_default_port(&host, "b", "10.0.0.2:8900");

    let alerts = std::fs::read_to_string("../deploy/prometheus/alerts.yml").unwrap();
    assert_eq!(host.read("shop/prometheus/alerts.yml"), alerts);
    assert_eq!(host.run("find shop/prometheus ! -perm -004").exits(0).stdout, "");
}

#[test]
fn default_port_for_api_metrics_yields_to_the_ports_of_the_file() {
    let file = example_on("10.0.0.1").replace("\"c\",", "'c', node-metrics-port = 8900,");
    let host = initialised(&file);
    check_default_port(&host, "a", "10.0.0.1:8901");
    check_default_port(&host, "b", "10.0.0.1:8902");
}

#[test]
fn given_port_for_api_metrics_is_the_only_one() {
    let host = initialised(&example().replace("\"a\",", "'a', api-metrics-port = 9200,"));
    assert_eq!(api_setting(&host, "a", "metrics-listen"), "10.0.0.1:9200");
    assert!(!host.read("shop/machines/a/config/api.env").contains("METRICS"));
}

#[tokio::test]
async fn default_port_leaves_the_metrics_at_the_shops_address_and_may_be_taken() {
    let (host, port) = (Host::new(), ports::reserve(4));
    host.write_cluster_file(&format!(
        "name = 'shop'\n[[machines]]\nname = 'a'\naddress = '127.0.0.1'\nruns = ['node', 'api']\napi-port = {port}\n\
         node-port = {}\nnode-metrics-port = {}\n[backup]\nlocation = '{}'\n[api]\npayment = 'none'",
        port + 1,
        port + 2,
        host.path("backups").display()
    ));
    host.run("rowctl cluster init; shop/machines/a/install").exits(0);
    let _node = host.start("rowlock-node.service", "");

    // The default port is not among those that this test has reserved.
    let (shop, extra) = (format!("127.0.0.1:{port}"), format!("127.0.0.1:{}", port + 3));
    let wrapper = format!("env ROWLOCK_EXTRA_METRICS_LISTEN={extra}");
    let taken = std::net::TcpListener::bind(&extra).unwrap();
    let mut server = host.start("rowlock-api.service", &wrapper);
    server.until(async |_| is_ready(port).await).await;
    drop((server, taken));

    let mut server = host.start("rowlock-api.service", &wrapper);
    server.until(async |_| is_ready(port).await).await;
    for address in [shop, extra] {
        assert!(scrape(&address).await.contains("rowlock_api_ready"), "{address}");
    }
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
