//! The metrics of all programs. They are read from the code that registers them, since a registry does not show a
//! metric with labels before its first sample.

use std::collections::BTreeSet;

use super::page;

struct Metric {
    name: String,
    kind: String,
    labels: Vec<String>,
    help: String,
}

impl Metric {
    fn new(name: &str, kind: &str, labels: Vec<String>, help: &str) -> Self {
        let kind = kind.to_lowercase();
        let name = if kind == "counter" { format!("{name}_total") } else { name.to_owned() };
        Self { name, kind, labels, help: help.trim_end_matches('.').to_owned() }
    }
}

/// Returns the name and type of each field that `source` declares.
fn fields(source: &str) -> impl Iterator<Item = (&str, &str)> {
    source.lines().filter_map(|line| line.trim().trim_start_matches("pub(crate) ").split_once(": "))
}

/// Returns the type of a field, or the expression that makes a variable, which begins with its type.
fn type_of(name: &str, source: &str) -> Option<String> {
    if let Some((_, declared)) = fields(source).find(|(field, _)| *field == name) {
        return Some(declared.to_owned());
    }
    let (_, made) = source.split_once(&format!("let {name} = "))?;
    Some(made.lines().next()?.replace("::<", "<"))
}

/// Returns the metrics that a file registers. Each is registered from a field, whose type gives its kind and labels.
fn registered(path: &str, prefix: &str) -> Vec<Metric> {
    let source = page::read(path);
    let metric = |(at, _)| {
        let (before, call) = source.split_at(at);
        let call = call.split(".clone()").next().unwrap();
        // A metric that never changes is moved into the registry, and has a variable instead of a field.
        let arguments = call.split(");").next().unwrap().trim_end();
        let call = arguments.strip_suffix(',').unwrap_or(call);
        let name = call.split('"').nth(1).unwrap();
        // The help text is an argument, or a variable that is set just before the call.
        let argument = call.split(");").next().unwrap().split('"').nth(3);
        let help = argument.or_else(|| before.rsplit('"').nth(1)).unwrap();
        let field = call.rsplit(['.', ' ']).next().unwrap();
        let declared = type_of(field, &source).unwrap_or_else(|| panic!("{path} lacks {field}"));
        let kind = ["Counter", "Gauge", "Histogram"].into_iter().find(|it| declared.contains(it));
        let mut labels = Vec::new();
        if let Some((set, _)) = declared.strip_prefix("Family<").and_then(|it| it.split_once(',')) {
            let (_, body) = source.split_once(&format!("struct {set} {{")).expect(set);
            labels.extend(
                fields(body.split('}').next().unwrap()).map(|(name, _)| format!("`{name}`")),
            );
        }
        Metric::new(&format!("{prefix}{name}"), kind.expect(name), labels, help)
    };
    source.match_indices("registry.register(").map(metric).collect()
}

/// Returns the metrics of the node's table: a row has the help text as its comment, the name and the type.
fn of_node() -> Vec<Metric> {
    let source = page::read("node/src/base/metrics.rs");
    let block = |start: &str| source.split_once(start).expect(start).1.split('}').next().unwrap();
    let mut help = String::new();
    let mut metrics = Vec::new();
    for line in block("\nmetrics! {\n").lines().map(str::trim) {
        if let Some(comment) = line.strip_prefix("///") {
            help += comment;
            continue;
        }
        let (name, declared) = line.split_once(": ").expect(line);
        let kind = ["Counter", "Gauge", "Histogram"].into_iter().find(|it| declared.contains(it));
        let set = declared.strip_prefix("Family<").and_then(|it| it.split(',').next());
        let labels = set.map_or("", |set| block(&format!(" {set} {{"))).split(',').flat_map(fields);
        let labels = labels.map(|(label, _)| format!("`{label}`")).collect();
        metrics.push(Metric::new(
            &format!("rowlock_{name}"),
            kind.expect(name),
            labels,
            help.trim(),
        ));
        help.clear();
    }
    metrics
}

fn of_process() -> Vec<Metric> {
    let metric = |text: &str| {
        let mut lines = text.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let (_, kind) = lines.next().unwrap().rsplit_once(' ').unwrap();
        Metric::new(name, kind, Vec::new(), help)
    };
    rowlock_process::metrics::text().split("# HELP ").skip(1).map(metric).collect()
}

fn by_program() -> [(&'static str, Vec<Metric>); 4] {
    [
        ("rowlock-node", of_node()),
        ("rowlock-api", registered("api-server/app/src/telemetry/metrics.rs", "")),
        ("rowctl", registered("cluster/feeds/src/publish/metrics.rs", "rowlock_")),
        ("process", of_process()),
    ]
}

/// Returns the series of all programs, by their names in Prometheus.
pub(crate) fn all_exported() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for Metric { name, kind, .. } in by_program().into_iter().flat_map(|(_, metrics)| metrics) {
        let endings: &[&str] =
            if kind == "histogram" { &["_bucket", "_sum", "_count"] } else { &[""] };
        names.extend(endings.iter().map(|ending| format!("{name}{ending}")));
    }
    names
}

/// Prometheus would rename such a label to `exported_cluster`. On targets without the label, it would mislead the alerts.
#[test]
fn no_metric_has_the_target_label_cluster() {
    for metric in by_program().into_iter().flat_map(|(_, metrics)| metrics) {
        assert!(!metric.labels.iter().any(|label| label == "`cluster`"), "{}", metric.name);
    }
}

#[test]
fn metrics_page_matches_registered_metrics() {
    let parts = by_program().map(|(program, mut metrics)| {
        metrics.sort_by(|a, b| a.name.cmp(&b.name));
        let row = |it: Metric| [format!("`{}`", it.name), it.kind, it.labels.join(", "), it.help];
        (
            program,
            page::table(["metric", "type", "labels", "meaning"], metrics.into_iter().map(row)),
        )
    });
    page::check("metrics.md", &parts);
}
