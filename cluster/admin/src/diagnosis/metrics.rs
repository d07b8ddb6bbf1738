//! Reads the metrics text of a node. The names of metrics are a contract, so nodes of other versions can be read too.

use std::collections::BTreeMap;

/// Labels whose values our code chooses. Operators choose those of others, such as a bucket's address.
const SAFE_LABELS: &[&str] = &[
    "certificate",
    "commit",
    "kind",
    "le",
    "node",
    "outcome",
    "shard",
    "task",
    "thread",
    "version",
    "what",
];
/// The consumers of these jobs are named after settings, as in `api-reconciler.stripe.test` or `api-buyer-expiry.30`.
const JOBS: &[&str] = &["api-buyer-expiry", "api-reconciler"];
const SAFE_JOB_SETTINGS: &[&str] = &["paypal", "sandbox", "stripe", "test"];
/// Consumers of the change feed that are part of the product.
const SAFE_CONSUMERS: &[&str] =
    &["letters", "texts", "user-lists", "user-lists.reading", "webhook-retries", "webhooks"];

/// One sample of a node's metrics.
#[derive(Clone, Debug, Default)]
pub struct Metrics {
    /// Series by the name of their metric.
    series: BTreeMap<String, Vec<Series>>,
}

#[derive(Clone, Debug)]
pub struct Series {
    labels: Vec<(String, String)>,
    pub value: f64,
}

impl Series {
    /// Returns the value of a label, or "" if the series lacks it.
    pub fn label(&self, name: &str) -> &str {
        self.labels.iter().find(|(it, _)| it == name).map_or("", |(_, value)| value)
    }
}

impl Metrics {
    /// Reads the text format. Comments and malformed lines are skipped.
    pub fn parse(text: &str) -> Self {
        let mut metrics = Self::default();
        for (name, series) in text.lines().filter_map(parse_line) {
            metrics.series.entry(name.to_owned()).or_default().push(series);
        }
        metrics
    }

    pub fn series(&self, name: &str) -> &[Series] {
        self.series.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the sum of a metric's series, or `None` if it has none.
    pub fn sum(&self, name: &str) -> Option<f64> {
        self.series(name).iter().map(|series| series.value).reduce(|sum, value| sum + value)
    }

    /// Returns the sums, by shard, of the series that `wanted` selects.
    pub fn by_shard(&self, name: &str, wanted: impl Fn(&Series) -> bool) -> BTreeMap<u32, f64> {
        let mut sums = BTreeMap::new();
        for series in self.series(name).iter().filter(|series| wanted(series)) {
            if let Ok(shard) = series.label("shard").parse() {
                *sums.entry(shard).or_default() += series.value;
            }
        }
        sums
    }

    /// Replaces the values of all labels that are not known to be safe. Different values stay different.
    pub fn redact(&mut self) {
        let mut numbers = BTreeMap::new();
        for (name, value) in self.series.values_mut().flatten().flat_map(|it| &mut it.labels) {
            let is_safe = SAFE_LABELS.contains(&name.as_str())
                || (name == "consumer" && is_safe_consumer(value));
            if !is_safe {
                let next = numbers.len() + 1;
                *value = format!("redacted-{}", numbers.entry(value.clone()).or_insert(next));
            }
        }
    }

    /// Returns the text format, without comments.
    pub fn text(&self) -> String {
        let line = |name: &str, Series { labels, value }: &Series| {
            let labels: Vec<_> =
                labels.iter().map(|(name, it)| format!("{name}=\"{it}\"")).collect();
            match labels.is_empty() {
                true => format!("{name} {value}\n"),
                false => format!("{name}{{{}}} {value}\n", labels.join(",")),
            }
        };
        let lines = self.series.iter().flat_map(|(name, all)| all.iter().map(|it| line(name, it)));
        lines.collect()
    }
}

fn is_safe_consumer(name: &str) -> bool {
    let mut parts = name.split('.');
    let is_job = parts.next().is_some_and(|first| JOBS.contains(&first));
    let is_safe_setting =
        |part: &str| SAFE_JOB_SETTINGS.contains(&part) || part.parse::<u32>().is_ok();

    SAFE_CONSUMERS.contains(&name) || (is_job && parts.all(is_safe_setting))
}

fn parse_line(line: &str) -> Option<(&str, Series)> {
    let is_name = |it: &str| it.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let (series, value) = line.rsplit_once(' ')?;
    let (name, labels) = match series.split_once('{') {
        None => (series, Vec::new()),
        Some((name, "}")) => (name, Vec::new()),
        Some((name, labels)) => {
            let pairs = labels.strip_suffix("\"}")?.split("\",").map(|pair| {
                let (name, value) = pair.split_once("=\"").filter(|(name, _)| is_name(name))?;
                Some((name.to_owned(), value.to_owned()))
            });
            (name, pairs.collect::<Option<_>>()?)
        }
    };
    is_name(name).then_some((name, Series { labels, value: value.parse().ok()? }))
}
