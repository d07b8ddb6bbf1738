//! The table of latencies at a fixed rate.

use super::{grouped, groups, median_of, ratio_to, table};
use crate::plan::Design;
use crate::results::{Measured, Run};

const METHOD: &str = "
Latency counts from the moment when a request was due. It includes refusals, but not the requests that were dropped
unsent or got no decision. These and the double sales are sums of all runs.
";
const HEAD: &str = "\
| load | requests/s | design | runs | p50 ms | p99 ms | p99 ÷ PostgreSQL's | not sent | no decision | double sales |
|---|--:|---|--:|--:|--:|--:|--:|--:|--:|
";

pub(super) fn markdown(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for mut load in groups(runs, |measured| (&measured.load, measured.run.offered_per_s)) {
        load.sort_by_key(|measured| measured.design);
        for runs in groups(&load, |measured| measured.design) {
            let sum = |count: fn(&Run) -> u64| {
                grouped(runs.iter().map(|it| count(&it.run)).sum::<u64>() as f64)
            };
            let first = runs[0];
            rows.push(vec![
                first.load.clone(),
                first.run.offered_per_s.map(|rate| grouped(rate as f64)).unwrap_or_default(),
                first.design.to_string(),
                runs.len().to_string(),
                median_of(&runs, |run| Some(run.p50_ms)),
                median_of(&runs, |run| Some(run.p99_ms)),
                ratio_to(Design::Postgres, &runs, &load, |run| Some(run.p99_ms)),
                sum(|run| run.not_sent),
                sum(|run| run.unknown + run.unavailable),
                sum(|run| run.double_sales),
            ]);
        }
    }
    format!("{METHOD}{}", table(HEAD, &rows))
}
