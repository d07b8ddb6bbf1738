//! The tables of whole purchases.

use super::{Spread, groups, table};
use crate::plan::{Design, Part};
use crate::results::{Cost, Measured, Purchases};

const METHOD: &str = "\
Figures are medians of the runs, for one purchase. A ratio is the median of the rounds' ratios, with their range. CPU time
is that of three nodes and an API server until they are idle. Buyers take a single step together, and a whole purchase
at their own pace.
";
const COSTS: &str = "\
| load | design | CPU ms | of that API server | commands | entries | queries | kB | CPU ÷ previous release's |
|---|---|--:|--:|--:|--:|--:|--:|--:|
";
const TIMES: &str = "\
| load | design | purchases/s | hold p99 ms | payment p99 ms | latest email ms | failed | refunds s |
|---|---|--:|--:|--:|--:|--:|--:|
";

type Run = Measured<Purchases>;

pub(super) fn markdown(runs: &[&Run]) -> String {
    if runs.is_empty() {
        return String::new();
    }
    let (mut costs, mut times) = (Vec::new(), Vec::new());
    for mut load in groups(runs, |it| &it.load) {
        load.sort_by_key(|it| it.design);
        let first = load[0];
        let steps = &first.run.steps;
        for (index, step) in steps.iter().enumerate().filter(|_| steps.len() > 1) {
            let name = step.step.as_deref().unwrap_or_default();
            costs.extend(cost_rows(name, &load, |run| run.steps.get(index)));
        }
        costs.extend(cost_rows(&first.load, &load, |run| Some(&run.total)));
        if first.part != Part::Purchase || steps.len() > 1 {
            times.extend(groups(&load, |it| it.design).iter().map(|runs| time_row(runs)));
        }
    }
    format!("\n## Purchases\n\n{METHOD}{}{}", table(COSTS, &costs), table(TIMES, &times))
}

fn median(values: impl Iterator<Item = f64>) -> String {
    Spread::of(values.collect()).map(|it| format!("{:.1}", it.median)).unwrap_or_default()
}

/// Returns a row for each design.
fn cost_rows(
    name: &str,
    load: &[&Run],
    cost: impl Fn(&Purchases) -> Option<&Cost>,
) -> Vec<Vec<String>> {
    let figures: [fn(&Cost) -> f64; 6] = [
        |it| it.cpu_us / 1e3,
        |it| it.api_cpu_us / 1e3,
        |it| it.commands,
        |it| it.entries,
        |it| it.queries,
        |it| it.bytes / 1e3,
    ];
    let ratio = |own: &&Run| {
        let before = load.iter().find(|it| it.design == Design::Previous && it.round == own.round);
        let before = before.filter(|_| own.design != Design::Previous)?;
        Some(cost(&own.run)?.cpu_us / cost(&before.run)?.cpu_us)
    };
    let row = |runs: Vec<&Run>| {
        let mut row = vec![name.to_owned(), runs[0].design.to_string()];
        row.extend(
            figures.map(|figure| median(runs.iter().filter_map(|it| cost(&it.run)).map(figure))),
        );
        let ratios = Spread::of(runs.iter().filter_map(ratio).collect());
        row.push(ratios.map(|it| it.show(|ratio| format!("{ratio:.2}"))).unwrap_or_default());
        row
    };
    groups(load, |it| it.design).into_iter().map(row).collect()
}

fn time_row(runs: &[&Run]) -> Vec<String> {
    let of = |figure: fn(&Purchases) -> f64| median(runs.iter().map(|it| figure(&it.run)));
    vec![
        runs[0].load.clone(),
        runs[0].design.to_string(),
        of(|it| it.purchases_per_s),
        of(|it| it.hold_p99_ms),
        of(|it| it.payment_p99_ms),
        of(|it| it.email_lag_max_ms),
        runs.iter().map(|it| it.run.failed).sum::<u64>().to_string(),
        median(runs.iter().filter_map(|it| it.run.refunds_s)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(round: usize, design: Design, cpu_us: f64) -> Run {
        let cost = |step: Option<&str>| Cost {
            step: step.map(str::to_owned),
            cpu_us,
            api_cpu_us: 1_000.0,
            commands: 9.0,
            entries: 4.0,
            queries: 20.0,
            bytes: 50_000.0,
        };
        let run = Purchases {
            failed: 0,
            purchases_per_s: 100.0,
            total: cost(None),
            steps: vec![cost(Some("hold")), cost(Some("payment"))],
            hold_p99_ms: 5.0,
            payment_p99_ms: 30.0,
            email_lag_max_ms: 400.0,
            refunds_s: Some(41.0),
        };
        Measured { part: Part::Purchase, round: (7, round), load: "whole".to_owned(), design, run }
    }

    #[test]
    fn cpu_time_is_compared_within_each_round() {
        use Design::{Previous, Rowlock};
        let runs = [
            run(1, Previous, 4e4),
            run(1, Rowlock, 8e3),
            run(2, Rowlock, 24e3),
            run(2, Previous, 8e4),
        ];
        let text = markdown(&Vec::from_iter(&runs));
        for name in ["hold", "whole"] {
            let row = format!(
                "| {name} | Rowlock | 16.0 | 1.0 | 9.0 | 4.0 | 20.0 | 50.0 | 0.25 (0.20 to 0.30) |"
            );
            assert!(text.contains(&row), "{text}");
        }
        assert!(
            text.contains("| whole | previous release | 100.0 | 5.0 | 30.0 | 400.0 | 0 | 41.0 |"),
            "{text}"
        );
    }
}
