//! The results as tables in Markdown.

mod feeds;
mod memory;
mod purchases;
mod rate;

use std::io::Write as _;
use std::path::PathBuf;

use anyhow::Context as _;

use crate::plan::{Design, Part};
use crate::results::{self, Line, Measured, Run};

const FIGURES: &str = "\
| load | clients | design | runs | holds/s (range) | p50 ms | p99 ms | servers' CPU µs | generator's CPU µs | works on, s | double sales |
|---|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|
";
const RATIOS: &str = "\
| load | clients | holds/s ÷ PostgreSQL's | p99 ÷ PostgreSQL's | servers' CPU ÷ previous release's | holds/s ÷ previous release's |
|---|--:|--:|--:|--:|--:|
";
const TOGETHER: &str = "\
| load, with leaders together | clients | holds/s ÷ PostgreSQL's | holds/s ÷ that with spread leaders |
|---|--:|--:|--:|
";
const MILLIONS: &str = "\
| design | million | holds | holds/s | p99 ms | servers' CPU µs | ÷ the first million's | double sales |
|---|--:|--:|--:|--:|--:|--:|--:|
";
const METHOD: &str = "\
Figures are medians of the runs. A ratio is the median of the rounds' ratios, with their range. CPU time is for each
hold. The servers are three nodes and an API server, or three PostgreSQL servers and Redis, from the start of a load
until they have been idle for a second. The generator is the process of all clients: one `rowctl`, with its client
library, loads both releases of Rowlock. The proxy is counted in neither.
";

type Figure = fn(&Run) -> Option<f64>;

pub(crate) fn print(files: &[PathBuf]) -> anyhow::Result<()> {
    let mut lines = Vec::new();
    for file in files {
        let context = || format!("read {}", file.display());
        let text = std::fs::read_to_string(file).with_context(context)?;
        lines.extend(results::parse(&text).with_context(context)?);
    }
    std::io::stdout().write_all(markdown(&lines).as_bytes()).context("write the tables")
}

fn markdown(lines: &[Line]) -> String {
    let (mut notes, mut all, mut bought) = (Vec::new(), Vec::new(), Vec::new());
    for line in lines {
        match line {
            Line::Note(note) => notes.push(note),
            Line::Measured(measured) => all.push(measured),
            Line::Purchases(measured) => bought.push(measured),
        }
    }
    let notes = groups(&notes, |note| note);
    let mut text: String = notes.iter().map(|same| format!("- {}\n", same[0])).collect();
    text += &purchases::markdown(&bought);
    if !all.is_empty() {
        text = text + "\n" + METHOD;
    }
    for runs in groups(&all, |measured| measured.part) {
        let (title, tables) = match runs[0].part {
            Part::Local => {
                ("No delay between replicas", figures(&runs) + &ratios(&runs) + &together(&runs))
            }
            Part::Delayed => {
                ("Replicas behind the delaying proxy", figures(&runs) + &ratios(&runs))
            }
            Part::Rate => ("Latency at an equal rate", rate::markdown(&runs)),
            Part::Memory => ("Memory after an equal number of holds", memory::markdown(&runs)),
            Part::Feeds => ("Many readers of the feed", figures(&runs) + &feeds::markdown(&runs)),
            Part::Millions => ("One on-sale, in which no hold ends", millions(&runs)),
            Part::Purchase | Part::Peak | Part::Refunds => continue,
            Part::Extras => ("Other designs and loads", figures(&runs)),
        };
        text += &format!("\n## {title}\n{tables}");
    }
    text
}

/// Groups the items of equal keys, in the order of their first.
fn groups<'a, T, K: PartialEq>(items: &[&'a T], key: impl Fn(&'a T) -> K) -> Vec<Vec<&'a T>> {
    let mut groups: Vec<Vec<&T>> = Vec::new();
    for &item in items {
        match groups.iter_mut().find(|group| key(group[0]) == key(item)) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups
}

fn by_load<'a>(runs: &[&'a Measured]) -> Vec<Vec<&'a Measured>> {
    groups(runs, |measured| (&measured.load, measured.run.clients))
}

/// A table without rows is left out.
fn table(head: &str, rows: &[Vec<String>]) -> String {
    let rows: String = rows.iter().map(|cells| format!("| {} |\n", cells.join(" | "))).collect();
    if rows.is_empty() { rows } else { format!("\n{head}{rows}") }
}

fn median_of(runs: &[&Measured], figure: Figure) -> String {
    let values = runs.iter().filter_map(|measured| figure(&measured.run));
    Spread::of(values.collect()).map(|it| format!("{:.1}", it.median)).unwrap_or_default()
}

/// Compares each of `runs` with the `other` design's run of the same round, among those of the `load`.
fn ratio_to(other: Design, runs: &[&Measured], load: &[&Measured], figure: Figure) -> String {
    let ratios = runs.iter().filter(|own| own.design != other).filter_map(|own| {
        let paired = load.iter().find(|it| it.design == other && it.round == own.round);
        Some(figure(&own.run)? / figure(&paired?.run)?)
    });
    let spread = Spread::of(ratios.collect());
    spread.map(|it| it.show(|ratio| format!("{ratio:.2}"))).unwrap_or_default()
}

fn figures(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for mut load in by_load(runs) {
        load.sort_by_key(|measured| measured.design);
        for runs in groups(&load, |measured| measured.design) {
            // `None` unless every run has the figure.
            let spread = |figure: fn(&Run) -> Option<f64>| {
                Spread::of(runs.iter().map(|it| figure(&it.run)).collect::<Option<_>>()?)
            };
            let median = |figure| spread(figure).map(|it| format!("{:.1}", it.median));
            let cells = [
                Some(runs[0].load.clone()),
                Some(runs[0].run.clients.to_string()),
                Some(runs[0].design.to_string()),
                Some(runs.len().to_string()),
                spread(|run| Some(run.holds_per_s)).map(|it| it.show(grouped)),
                median(|run| Some(run.p50_ms)),
                median(|run| Some(run.p99_ms)),
                median(|run| Some(run.cpu_us_per_hold)),
                median(|run| run.generator_us_per_hold),
                median(|run| run.worked_on_s).or(Some("over 60".to_owned())),
                Some(runs.iter().map(|it| it.run.double_sales).sum::<u64>().to_string()),
            ];
            rows.push(cells.map(Option::unwrap_or_default).to_vec());
        }
    }
    table(FIGURES, &rows)
}

fn ratios(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for load in by_load(runs) {
        let ratio = |other: Design, figure: fn(&Run) -> f64| {
            let rounds = groups(&load, |measured| measured.round).into_iter();
            let ratios = rounds.filter_map(|round| {
                let of = |design| Some(figure(&round.iter().find(|it| it.design == design)?.run));
                Some(of(Design::Rowlock)? / of(other)?)
            });
            Spread::of(ratios.collect()).map(|it| it.show(|ratio| format!("{ratio:.2}")))
        };
        let ratios = [
            ratio(Design::Postgres, |run| run.holds_per_s),
            ratio(Design::Postgres, |run| run.p99_ms),
            ratio(Design::Previous, |run| run.cpu_us_per_hold),
            ratio(Design::Previous, |run| run.holds_per_s),
        ];
        if ratios.iter().any(Option::is_some) {
            let name = [load[0].load.clone(), load[0].run.clients.to_string()];
            rows.push(name.into_iter().chain(ratios.map(Option::unwrap_or_default)).collect());
        }
    }
    table(RATIOS, &rows)
}

fn together(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for load in by_load(runs) {
        let ratio = |other: Design| {
            let rounds = groups(&load, |measured| measured.round).into_iter();
            let ratios = rounds.filter_map(|round| {
                let of =
                    |design| Some(round.iter().find(|it| it.design == design)?.run.holds_per_s);
                Some(of(Design::Together)? / of(other)?)
            });
            Spread::of(ratios.collect()).map(|it| it.show(|ratio| format!("{ratio:.2}")))
        };

        let ratios = [ratio(Design::Postgres), ratio(Design::Rowlock)];
        if ratios.iter().any(Option::is_some) {
            let name = [load[0].load.clone(), load[0].run.clients.to_string()];
            rows.push(name.into_iter().chain(ratios.map(Option::unwrap_or_default)).collect());
        }
    }
    table(TOGETHER, &rows)
}

fn millions(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for sale in groups(runs, |measured| (measured.design, measured.round)) {
        for (million, Measured { design, run, .. }) in (1..).zip(&sale) {
            rows.push(vec![
                design.to_string(),
                format!("{million}"),
                grouped(run.holds_ok as f64),
                grouped(run.holds_per_s),
                format!("{:.1}", run.p99_ms),
                format!("{:.1}", run.cpu_us_per_hold),
                format!("{:.2}", run.cpu_us_per_hold / sale[0].run.cpu_us_per_hold),
                run.double_sales.to_string(),
            ]);
        }
    }
    table(MILLIONS, &rows)
}

/// Median and range of some figures.
#[derive(Clone, Copy, Debug)]
struct Spread {
    median: f64,
    min: f64,
    max: f64,
}

impl Spread {
    fn of(mut values: Vec<f64>) -> Option<Self> {
        values.sort_by(f64::total_cmp);
        let (min, max) = (*values.first()?, *values.last()?);
        let median = f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2]);
        Some(Self { median, min, max })
    }

    fn show(self, number: fn(f64) -> String) -> String {
        let [median, min, max] = [self.median, self.min, self.max].map(number);
        if min == max { median } else { format!("{median} ({min} to {max})") }
    }
}

/// 31946.3 becomes 31,946.
fn grouped(number: f64) -> String {
    let digits = format!("{number:.0}");
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn line(part: &str, round: usize, design: &str, [holds_per_s, p99, cpu]: [f64; 3]) -> String {
        let run = json!({
            "via": "client", "clients": 64, "holds_ok": 1_000_000, "holds_per_s": holds_per_s,
            "p50_ms": 1.0, "p99_ms": p99, "double_sales": 0, "cpu_us_per_hold": cpu,
            "worked_on_s": 0.4, "generator_us_per_hold": 5.0,
        });
        let measured = json!({"part": part, "round": [7, round], "load": "spread", "design": design, "run": run});
        json!({ "measured": measured }).to_string()
    }

    /// Adds `fields` to the run of a line.
    fn with(fields: &str, line: &str) -> String {
        line.replace(r#""run":{"#, &format!(r#""run":{{{fields},"#))
    }

    fn printed(lines: &[String]) -> String {
        markdown(&results::parse(&lines.join("\n")).unwrap())
    }

    fn rows(lines: &[String], start: &str) -> Vec<String> {
        printed(lines).lines().filter(|row| row.starts_with(start)).map(str::to_owned).collect()
    }

    #[test]
    fn ratio_is_the_median_of_the_ratios_of_complete_rounds() {
        let lines = [
            line("local", 1, "postgres", [400.0, 4.0, 70.0]),
            line("local", 1, "previous", [450.0, 9.0, 80.0]),
            line("local", 1, "rowlock", [900.0, 2.0, 40.0]),
            line("local", 2, "rowlock", [31_946.3, 3.0, 50.0]),
            line("local", 2, "postgres", [10_000.0, 2.0, 60.0]),
            line("local", 3, "postgres", [1_000.0, 5.0, 90.0]),
            line("local", 3, "rowlock", [1_000.0, 6.0, 45.0]),
        ];
        // The medians of the rates are equal.
        let expected = [
            "| spread | 64 | Rowlock | 3 | 1,000 (900 to 31,946) | 1.0 | 3.0 | 45.0 | 5.0 | 0.4 | 0 |",
            "| spread | 64 | previous release | 1 | 450 | 1.0 | 9.0 | 80.0 | 5.0 | 0.4 | 0 |",
            "| spread | 64 | PostgreSQL, batched | 3 | 1,000 (400 to 10,000) | 1.0 | 4.0 | 70.0 | 5.0 | 0.4 | 0 |",
            "| spread | 64 | 2.25 (1.00 to 3.19) | 1.20 (0.50 to 1.50) | 0.50 | 2.00 |",
        ];
        assert_eq!(rows(&lines, "| spread"), expected);
    }

    #[test]
    fn runs_of_different_parts_or_benchmarks_make_no_ratio() {
        let lines = [
            line("local", 1, "rowlock", [900.0, 2.0, 40.0]),
            line("delayed", 1, "postgres", [400.0, 4.0, 70.0]),
            line("local", 1, "postgres", [400.0, 4.0, 70.0]).replace("[7,", "[8,"),
        ];
        assert_eq!(rows(&lines, "## ").len(), 2);
        assert!(!printed(&lines).contains('÷'));
    }

    #[test]
    fn p99_is_compared_within_a_round_at_the_same_rate_and_lost_requests_show() {
        let run = |round, design, p99, fields| {
            with(fields, &line("rate", round, design, [9e3, p99, 40.0]))
        };
        let lines = [
            run(1, "rowlock", 2.0, r#""offered_per_s":9000,"unknown":1,"unavailable":2"#),
            run(1, "postgres", 4.0, r#""offered_per_s":9000,"not_sent":1200"#),
            run(2, "postgres", 6.0, r#""offered_per_s":9000,"not_sent":34"#),
            run(2, "rowlock", 9.0, r#""offered_per_s":9000"#),
            run(2, "previous", 7.0, r#""offered_per_s":500"#),
        ];
        let expected = [
            "| spread | 9,000 | Rowlock | 2 | 1.0 | 5.5 | 1.00 (0.50 to 1.50) | 0 | 3 | 0 |",
            "| spread | 9,000 | PostgreSQL, batched | 2 | 1.0 | 5.0 |  | 1,234 | 0 | 0 |",
            "| spread | 500 | previous release | 1 | 1.0 | 7.0 |  | 0 | 0 | 0 |",
        ];
        assert_eq!(rows(&lines, "| spread"), expected);
    }

    #[test]
    fn memory_is_compared_with_the_previous_release_within_a_round() {
        let run = |round, design, mib: u32| {
            let measured = line("memory", round, design, [9e3, 2.0, 40.0]);
            with(&format!(r#""node_peak_mib":{mib}"#), &measured)
        };
        let lines = [
            run(1, "previous", 200),
            run(1, "rowlock", 220),
            run(2, "rowlock", 270),
            run(2, "previous", 300),
        ];
        let own = "| Rowlock | 2 | 1,000,000 | 245.0 | 1.00 (0.90 to 1.10) |";
        assert_eq!(rows(&lines, "| Rowlock"), [own]);
        assert_eq!(rows(&lines, "| previous"), ["| previous release | 2 | 1,000,000 | 250.0 |  |"]);
    }

    #[test]
    fn each_million_is_compared_with_the_first() {
        let lines = [20.0, 30.0, 22.0].map(|cpu| line("millions", 1, "rowlock", [9e3, 2.0, cpu]));
        let last = "| Rowlock | 3 | 1,000,000 | 9,000 | 2.0 | 22.0 | 1.10 | 0 |";
        assert_eq!(rows(&lines, "| Rowlock")[2], last);
    }

    #[test]
    fn one_bad_run_shows_beside_the_medians() {
        let good = line("local", 1, "rowlock", [900.0, 2.0, 40.0]);
        let bad = good.replace("0.4", "null").replace("\"double_sales\":0", "\"double_sales\":2");
        let rows = rows(&[good.clone(), bad, good], "| spread");
        assert!(rows[0].ends_with("| over 60 | 2 |"), "{rows:?}");
    }

    #[test]
    fn repeated_note_is_printed_once() {
        let note = json!({"note": "Two cores."}).to_string();
        assert_eq!(printed(&[note.clone(), note]), "- Two cores.\n");
    }

    #[test]
    fn line_that_is_no_result_is_named() {
        let error = results::parse("spread\tRowlock").unwrap_err().to_string();
        assert!(error.contains("spread\tRowlock"), "{error}");
    }
}
