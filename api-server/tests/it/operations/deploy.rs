//! Alerts, dashboard and documents for operators name only metrics that are exported, and keep clusters apart.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde_json::Value;

use crate::reference::metrics::all_exported;

/// Words of PromQL that stand where a metric could.
const WORDS: [&str; 10] = [
    "by",
    "on",
    "ignoring",
    "without",
    "group_left",
    "group_right",
    "offset",
    "or",
    "and",
    "unless",
];
const AGGREGATIONS: &str = "sum min max avg group stddev stdvar count count_values topk bottomk quantile limitk limit_ratio";
/// PromQL keywords that can drop the label `cluster`, or give one result for all clusters.
const MIX_CLUSTERS: &str =
    "without ignoring absent absent_over_time scalar vector label_replace label_join";
/// Metrics that Prometheus makes itself.
const ITS_OWN: [&str; 1] = ["up"];
/// Keys of a payment's metadata at Stripe, which begin like metrics.
const METADATA_KEYS: [&str; 1] = ["rowlock_reference"];

fn root() -> PathBuf {
    PathBuf::from("..")
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

/// Returns an expression without the parts between `open` and `close`.
fn without(text: &str, open: &str, close: char) -> String {
    let mut parts = text.split(open);
    let mut rest = parts.next().unwrap().to_owned();
    for part in parts {
        rest.push(' ');
        rest.push_str(part.split_once(close).unwrap().1);
    }
    rest
}

/// Returns the metrics that an expression uses.
fn asked(expression: &str) -> BTreeSet<String> {
    let mut text = without(expression, "{", '}');
    for labels in ["by (", "on (", "group_left (", "group_right ("] {
        text = without(&text, labels, ')');
    }
    let mut names = BTreeSet::new();
    let mut rest = text.as_str();
    while let Some(from) = rest.find(|it: char| it.is_ascii_alphanumeric() || it == '_') {
        let word = &rest[from..];
        let to = word.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let (word, after) = word.split_at(to.unwrap_or(word.len()));
        let is_function = after.trim_start().starts_with('(');
        let is_number = word.starts_with(|it: char| it.is_ascii_digit());
        let is_interval = word == "__rate_interval";
        if !is_function && !is_number && !is_interval && !WORDS.contains(&word) {
            names.insert(word.to_owned());
        }
        rest = after;
    }
    names
}

/// Name and expression of each alert.
fn alerts() -> Vec<(String, String)> {
    let text = read("deploy/prometheus/alerts.yml");
    let rules = text.split("- alert: ").skip(1);
    rules
        .map(|rule| {
            let (name, rest) = rule.split_once('\n').unwrap();
            let expression = rest.split_once("expr: |\n").unwrap().1;
            let indent = expression.len() - expression.trim_start().len();
            let lines = expression.lines().take_while(|line| line.starts_with(&" ".repeat(indent)));
            for part in ["severity: ", "summary: ", "runbook: docs/"] {
                assert!(rest.contains(part), "{name} has no {part}");
            }
            (name.to_owned(), lines.collect::<Vec<_>>().join("\n"))
        })
        .collect()
}

fn expressions(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::Object(members) => {
            found.extend(members.get("expr").map(|it| it.as_str().unwrap().to_owned()));
            members.values().for_each(|it| expressions(it, found));
        }
        Value::Array(items) => items.iter().for_each(|it| expressions(it, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Returns each word of an expression with the text that follows it. Label matchers are left out.
fn words(expression: &str) -> Vec<(String, String)> {
    let text = without(expression, "{", '}');
    let is_part = |it: char| it.is_ascii_alphanumeric() || it == '_';

    let mut words = Vec::new();
    let mut rest = text.as_str();
    while let Some(start) = rest.find(is_part) {
        rest = &rest[start..];
        let (word, after) = rest.split_at(rest.find(|it| !is_part(it)).unwrap_or(rest.len()));
        words.push((word.to_owned(), after.to_owned()));
        rest = after;
    }
    words
}

fn is_among(list: &str, word: &str) -> bool {
    list.split(' ').any(|it| it == word)
}

/// Returns true if no series of one cluster can change the result for another. Operators without `on` match all labels,
/// so they keep clusters apart if their operands do.
fn keeps_clusters_apart(expression: &str) -> bool {
    let begins_with_cluster =
        |labels: &str| labels.starts_with(" (cluster)") || labels.starts_with(" (cluster,");

    words(expression).iter().all(|(word, after)| {
        if is_among(AGGREGATIONS, word) {
            after.strip_prefix(" by").is_some_and(begins_with_cluster)
        } else if word == "on" {
            begins_with_cluster(after)
        } else {
            !is_among(MIX_CLUSTERS, word)
        }
    })
}

#[test]
fn expressions_that_mix_clusters_are_recognised() {
    assert!(keeps_clusters_apart("max by (cluster, a) (b{on=\"sum\"}) unless on (cluster) c / d"));

    for expression in [
        "sum(a)",
        "sum by (shard) (a)",
        "sum by (cluster_id) (a)",
        "min by (cluster) (max(a))",
        "sum without (cluster) (a)",
        "a unless on (instance) b",
        "a / ignoring (cluster) b",
        "absent(a)",
    ] {
        assert!(!keeps_clusters_apart(expression), "{expression}");
    }
}

#[test]
fn every_alert_keeps_clusters_apart_and_names_its_cluster() {
    let rules = read("deploy/prometheus/alerts.yml");
    assert!(!rules.contains("- record:"), "this test must learn to read recording rules");
    for line in rules.lines().filter(|line| line.contains("summary: ")) {
        assert!(line.contains("summary: \"{{ with $labels.cluster }}{{ . }}: {{ end }}"), "{line}");
    }

    let cases = read("deploy/prometheus/alerts-clusters.test.yml");
    for (name, expression) in alerts() {
        assert!(
            keeps_clusters_apart(&expression),
            "{name} mixes clusters: put `cluster` first in each `by` and `on`"
        );

        let combines_series = words(&expression)
            .iter()
            .any(|(word, _)| is_among(AGGREGATIONS, word) || is_among("on and or unless", word));
        assert!(
            !combines_series || cases.contains(&format!("alertname=\"{name}\"")),
            "{name} has no case in alerts-clusters.test.yml"
        );
    }
}

#[test]
fn every_query_of_the_dashboard_reads_only_the_chosen_cluster() {
    let dashboard: Value = serde_json::from_str(&read("deploy/grafana/rowlock.json")).unwrap();
    let variables = dashboard["templating"]["list"].as_array().unwrap();
    assert!(variables.iter().any(|variable| variable["name"] == "cluster"));

    let mut queries = Vec::new();
    expressions(&dashboard, &mut queries);
    for query in queries {
        // `asked` skips functions, so this hides each metric that has the matcher.
        let unfiltered = asked(&query.replace("{cluster=\"$cluster\"", "(){"));
        assert!(unfiltered.is_empty(), "{query} reads {unfiltered:?} of all clusters");
    }
}

#[test]
fn metric_names_are_extracted_from_expression() {
    let names = |text| asked(text).into_iter().collect::<Vec<_>>();
    let text = "sum by (le) (rate(a_bucket{x=\"b c\"}[5m])) > 0.10 or b offset 30s == 1";
    assert_eq!(names(text), ["a_bucket", "b"]);
    assert_eq!(
        names("max by (s) (c) - on (s) group_right () rate(d[$__rate_interval])"),
        ["c", "d"]
    );
}

#[test]
fn alerts_and_dashboard_use_only_exported_metrics() {
    let exported = all_exported();
    assert!(exported.contains("bookings_total") && exported.contains("rowlock_entry_seconds_sum"));
    let alerts = alerts();
    let named = |name: &str| alerts.iter().any(|(known, _)| known == name);
    // The design's alerts that this system has, under their names.
    for name in [
        "HighBookingFailureRate",
        "LockContentionHigh",
        "PaymentGatewayDown",
        "DatabaseReplicationLag",
    ] {
        assert!(named(name), "there is no alert {name}");
    }
    let dashboard: Value = serde_json::from_str(&read("deploy/grafana/rowlock.json")).unwrap();
    let mut shown = Vec::new();
    expressions(&dashboard, &mut shown);
    assert!(alerts.len() > 10 && shown.len() > 20);
    for expression in alerts.into_iter().map(|(_, expression)| expression).chain(shown) {
        let asked = asked(&expression);
        assert!(!asked.is_empty(), "{expression} asks for nothing");
        for name in asked.iter().filter(|name| !ITS_OWN.contains(&name.as_str())) {
            assert!(exported.contains(name), "{name} of {expression} is not exported");
        }
    }
}

#[test]
fn every_documented_alert_and_metric_exists() {
    let runbook = read("docs/operate/monitoring.md");
    for (name, _) in alerts() {
        assert!(runbook.contains(&format!("`{name}`")), "nobody is told what to do about {name}");
    }
    let folders = ["docs/operate", "docs/concepts"];
    let pages = folders.iter().flat_map(|folder| std::fs::read_dir(root().join(folder)).unwrap());
    let text: String =
        pages.map(|page| std::fs::read_to_string(page.unwrap().path()).unwrap()).collect();
    let exported = all_exported();
    let is_part = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let is_metric = |word: &&str| word.starts_with("rowlock_") && !METADATA_KEYS.contains(word);
    for word in text.split(|it| !is_part(it)).filter(is_metric) {
        assert!(exported.iter().any(|name| name.starts_with(word)), "{word} is not exported");
    }
}
