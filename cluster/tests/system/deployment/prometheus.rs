//! A real Prometheus watches a cluster that was installed from the example file, with the settings that `init` wrote.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use jiff::Timestamp;
use rowlock_testing::{Deadline, Process, ports};
use serde_json::{Value, json};

use crate::support::host::Host;
use crate::support::http_client;
use crate::support::shop::{Shop, buy_two, text};

/// A query may have no result if it contains one of these texts.
const MAY_BE_ABSENT: [&str; 4] = [
    // The example has no rate limit store.
    "rowlock_rate_limit_store_",
    // The example has no message broker.
    "rowlock_dead_letters_total",
    "rowlock_missed_changes_total",
    // A route has a series only for the statuses that it has answered with.
    r#"status=~"5..""#,
];

/// These alerts judge the machine, which other tests keep busy. They may be pending.
const ALERTS_OF_THE_MACHINE: [&str; 5] =
    ["DiskAlmostFull", "DiskSlow", "LockContentionHigh", "NodeSlow", "NodeStarved"];

/// Offsets from the first reserved port. Nodes and API servers take one port for each machine, and the bucket takes two.
const API_PORT: u16 = 1;
const NODE_PORT: u16 = 3;
const NODE_METRICS_PORT: u16 = 6;
const BUCKET_PORT: u16 = 9;
const PROMETHEUS_PORT: u16 = 11;

/// Returns the example file with one address for all machines, free ports, and the bucket's variables.
fn cluster_file(host: &Host, address: Ipv4Addr, first_port: u16, variables: &str) -> String {
    let example = host.run("rowctl cluster init --example").exits(0).stdout;
    let mut file: toml::Table = example.parse().unwrap();

    for (index, machine) in (0..).zip(file["machines"].as_array_mut().unwrap()) {
        let machine = machine.as_table_mut().unwrap();
        machine["address"] = address.to_string().into();

        let mut offsets = vec![("node-port", NODE_PORT), ("node-metrics-port", NODE_METRICS_PORT)];
        if machine["runs"].as_array().unwrap().iter().any(|it| it.as_str() == Some("api")) {
            offsets.push(("api-port", API_PORT));
        }
        for (name, offset) in offsets {
            machine.insert(name.to_owned(), i64::from(first_port + offset + index).into());
        }
    }

    let variables: BTreeMap<_, _> = variables.lines().filter_map(|it| it.split_once('=')).collect();
    for table in ["backup", "api"] {
        if let Some(env) = file[table].get_mut("env") {
            *env = variables.clone().into();
        }
    }
    file["api"]["env"]["AWS_ACCESS_KEY_ID"] = super::init::SECOND_S3_KEY.into();
    file["api"]["public-url"] = format!("http://{address}:{}", first_port + API_PORT).into();
    file.to_string()
}

/// Installs the machines, starts their services, and waits until these API servers are ready.
async fn install(host: &Host, api_urls: &[String]) -> Vec<Process> {
    host.run("rowctl cluster init cluster.toml").exits(0);
    for machine in ["a", "b", "c"] {
        host.run(&format!("shop/machines/{machine}/install")).exits(0);
    }
    let mut services: Vec<_> = host.enabled().iter().map(|unit| host.start(unit, "")).collect();

    let deadline = Deadline::default();
    for url in api_urls {
        loop {
            let reply = http_client().get(format!("{url}/readyz")).send().await;
            if reply.is_ok_and(|reply| reply.status() == 200) {
                break;
            }

            let logs: Vec<_> = services.iter_mut().map(|it| it.running().to_string()).collect();
            deadline.pause(logs.join("\n")).await;
        }
    }
    services
}

/// Returns the series selectors of a query, such as `up{job="a"}`.
fn selectors(query: &str) -> Vec<&str> {
    const BEFORE_LABELS: [&str; 4] = ["by", "on", "group_left", "group_right"];
    const OPERATORS: [&str; 4] = ["and", "or", "unless", "offset"];
    let is_part = |it: char| it.is_ascii_alphanumeric() || it == '_';

    let mut found = Vec::new();
    let mut rest = query;
    while let Some(start) = rest.find(is_part) {
        rest = &rest[start..];
        let (word, after) = rest.split_at(rest.find(|it| !is_part(it)).unwrap_or(rest.len()));
        if BEFORE_LABELS.contains(&word) {
            rest = after.split_once(')').unwrap().1;
            continue;
        }

        let end = if after.starts_with('{') { rest.find('}').unwrap() + 1 } else { word.len() };
        let is_function = after.starts_with('(') || after.starts_with(" by ");
        let is_number = word.starts_with(|it: char| it.is_ascii_digit());
        if !is_function && !is_number && !OPERATORS.contains(&word) {
            found.push(&rest[..end]);
        }
        rest = &rest[end..];
    }
    found
}

/// Returns the dashboard's queries as Grafana sends them for the example's cluster.
fn dashboard_queries() -> Vec<String> {
    let dashboard = fs::read_to_string("../deploy/grafana/rowlock.json").unwrap();
    let dashboard = dashboard.replace("$cluster", "shop").replace("$__rate_interval", "1m");
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();

    let panels = dashboard["panels"].as_array().unwrap();
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    targets.map(|target| text(target, "/expr").to_owned()).collect()
}

struct Prometheus {
    process: Process,
    http: reqwest::Client,
    url: String,
}

impl Prometheus {
    /// Starts Prometheus with a copy of the generated settings, which scrapes and evaluates every second.
    fn start(host: &Host, port: u16) -> Self {
        const TIMES: [&str; 3] = ["scrape_interval", "scrape_timeout", "evaluation_interval"];
        let shorten = |line: &str| match line.split_once(':') {
            Some((key, _)) if TIMES.contains(&key.trim()) => format!("{key}: 1s"),
            Some(_) | None => line.to_owned(),
        };
        let generated = host.read("shop/prometheus/prometheus.yml");
        let lines: Vec<_> = generated.lines().map(shorten).collect();
        let settings = host.write("shop/prometheus/quick.yml", &lines.join("\n"));

        let mut command = Command::new("../.ci/tool");
        command.arg("prometheus").arg(format!("--web.listen-address=127.0.0.1:{port}"));
        command.arg(format!("--config.file={}", settings.display()));
        command.arg(format!("--storage.tsdb.path={}", host.path("tsdb").display()));
        let mut process = Process::start(&mut command);
        process.ready(|it| it.stderr.contains("Server is ready to receive web requests"));

        Self { process, http: http_client(), url: format!("http://127.0.0.1:{port}/api/v1") }
    }

    async fn get(&self, path: &str, parameters: &[(&str, &str)]) -> Value {
        let request = self.http.get(format!("{}/{path}", self.url)).query(parameters);
        let mut reply: Value = request.send().await.unwrap().json().await.unwrap();
        assert_eq!(reply["status"], "success", "{path} {parameters:?}: {reply}");
        reply["data"].take()
    }

    async fn rules(&self) -> Vec<Value> {
        let reply = self.get("rules", &[]).await;
        let groups = reply["groups"].as_array().unwrap();
        groups.iter().flat_map(|group| group["rules"].as_array().unwrap()).cloned().collect()
    }

    /// Waits until the targets are the example's three nodes and two API servers, and all are up.
    async fn await_targets(&mut self) {
        let node = ["shop", "rowlock-node", "up"];
        let api = ["shop", "rowlock-api", "up"];

        let deadline = Deadline::default();
        loop {
            let reply = self.get("targets", &[]).await;
            let mut targets = Vec::new();
            for target in reply["activeTargets"].as_array().unwrap() {
                let fields = ["/labels/cluster", "/labels/job", "/health"];
                targets.push(fields.map(|pointer| text(target, pointer)));
            }
            targets.sort_unstable();
            if targets == [api, api, node, node, node] {
                return;
            }

            deadline.pause(format!("{reply:#}\n{}", self.process.running())).await;
        }
    }

    /// Waits until each query has had a result.
    async fn await_results(&self, mut queries: BTreeSet<&str>) {
        let deadline = Deadline::default();
        loop {
            for query in queries.clone() {
                let reply = self.get("query", &[("query", query)]).await;
                let may_be_absent = MAY_BE_ABSENT.iter().any(|part| query.contains(part));
                if may_be_absent || !reply["result"].as_array().unwrap().is_empty() {
                    queries.remove(query);
                }
            }
            if queries.is_empty() {
                return;
            }

            deadline.pause(format!("these queries have no result: {queries:#?}")).await;
        }
    }

    /// Waits until each rule has been evaluated again, and has no alert. Most alerts fire only after minutes, so a
    /// pending one counts too.
    async fn await_no_alerts(&self) {
        let began = Timestamp::now();
        let is_quiet = |rule: &Value| {
            let evaluated: Timestamp = text(rule, "/lastEvaluation").parse().unwrap();
            let may_be_pending = ALERTS_OF_THE_MACHINE.contains(&text(rule, "/name"));
            let is_excused = may_be_pending && rule["state"] == "pending";
            evaluated > began
                && rule["health"] == "ok"
                && (rule["state"] == "inactive" || is_excused)
        };

        let deadline = Deadline::default();
        loop {
            let mut rules = self.rules().await;
            rules.retain(|rule| !is_quiet(rule));
            if rules.is_empty() {
                return;
            }

            deadline.pause(format!("{:#}", Value::Array(rules))).await;
        }
    }
}

#[test]
fn selectors_are_extracted_from_a_query() {
    let query = r#"sum by (cluster, le) (rate(a{b=~"c|d"}[5m])) > on (cluster) group_left () e offset 1d or time() - f"#;
    assert_eq!(selectors(query), [r#"a{b=~"c|d"}"#, "e", "f"]);
}

#[tokio::test]
async fn generated_settings_give_every_alert_and_panel_its_metrics() {
    let (host, first_port) = (Host::new(), ports::reserve(PROMETHEUS_PORT + 1));
    let mut bucket = Command::new("../.ci/servers/s3-server");
    bucket.arg(host.path("bucket")).arg((first_port + BUCKET_PORT).to_string());
    let mut bucket = Process::start(&mut bucket);
    let variables = bucket.ready(|it| it.stdout.ends_with("\n\n")).stdout;

    // The API servers serve metrics at their default ports, so the cluster needs a loopback address of its own.
    let [high, low] = first_port.to_be_bytes();
    let address = Ipv4Addr::new(127, high, low, 1);
    host.write_cluster_file(&cluster_file(&host, address, first_port, &variables));
    let api_urls =
        [0, 1].map(|index| format!("http://{address}:{}", first_port + API_PORT + index));
    let _services = install(&host, &api_urls).await;

    // The task `keys` counts as failing until the first keys are saved, which would keep an alert pending for minutes.
    host.run("rowctl backup wait").exits(0);
    let mut prometheus = Prometheus::start(&host, first_port + PROMETHEUS_PORT);

    // Events and routes have series only once they are used.
    let shop = Shop::at_urls(api_urls);
    let token = host.run("rowctl token --context shop --role organiser --subject olga").exits(0);
    buy_two(&shop, token.stdout.trim()).await;
    let mistyped = json!({"email": "anna@example.org", "password": "correct horse batery"});
    shop.post("/auth/login", "", mistyped, 401).await;

    prometheus.await_targets().await;

    let rules = prometheus.rules().await;
    let shipped = fs::read_to_string("../deploy/prometheus/alerts.yml").unwrap();
    assert_eq!(rules.len(), shipped.matches("- alert: ").count());

    let panels = dashboard_queries();
    let mut queries: BTreeSet<&str> = panels.iter().map(String::as_str).collect();
    queries.extend(rules.iter().flat_map(|rule| selectors(text(rule, "/query"))));
    prometheus.await_results(queries).await;

    prometheus.await_no_alerts().await;
}
