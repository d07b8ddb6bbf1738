//! The table of the Raft threads' CPU time under many feed readers.

use super::{Figure, by_load, groups, median_of, ratio_to, table};
use crate::plan::Design;
use crate::results::Measured;

const METHOD: &str = "
Rowlock's nodes have two client threads here. The time of the Raft threads is for each hold, from the start of a load
until all readers have its changes. The readers are part of the generator, and don't decode the changes.
";
const HEAD: &str = "\
| load | clients | design | all Raft threads µs | ÷ previous release's | busiest Raft thread µs | ÷ previous release's |
|---|--:|---|--:|--:|--:|--:|
";

const FIGURES: [Figure; 2] = [|run| run.raft_us_per_hold, |run| run.busiest_raft_us_per_hold];

pub(super) fn markdown(runs: &[&Measured]) -> String {
    let mut rows = Vec::new();
    for mut load in by_load(runs) {
        load.sort_by_key(|measured| measured.design);
        for runs in groups(&load, |measured| measured.design) {
            let Measured { load: name, design, run, .. } = runs[0];
            let mut row = vec![name.clone(), run.clients.to_string(), design.to_string()];
            for figure in FIGURES {
                row.extend([
                    median_of(&runs, figure),
                    ratio_to(Design::Previous, &runs, &load, figure),
                ]);
            }
            rows.push(row);
        }
    }
    format!("{METHOD}{}", table(HEAD, &rows))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Part;
    use crate::results::Run;

    fn run(round: usize, design: Design, all_us: f64, busiest_us: f64) -> Measured {
        let run = Run {
            clients: 64,
            holds_ok: 1_000,
            holds_per_s: 250.0,
            p50_ms: 1.0,
            p99_ms: 2.0,
            double_sales: 0,
            cpu_us_per_hold: 90.0,
            worked_on_s: None,
            generator_us_per_hold: None,
            raft_us_per_hold: Some(all_us),
            busiest_raft_us_per_hold: Some(busiest_us),
            ..Run::default()
        };
        Measured { part: Part::Feeds, round: (7, round), load: "sale".to_owned(), design, run }
    }

    #[test]
    fn time_of_the_raft_threads_is_compared_within_each_round() {
        let runs = [
            run(1, Design::Previous, 40.0, 20.0),
            run(1, Design::Rowlock, 10.0, 8.0),
            run(2, Design::Rowlock, 30.0, 12.0),
            run(2, Design::Previous, 40.0, 30.0),
        ];
        let text = markdown(&Vec::from_iter(&runs));
        for row in [
            "| sale | 64 | Rowlock | 20.0 | 0.50 (0.25 to 0.75) | 10.0 | 0.40 |",
            "| sale | 64 | previous release | 40.0 |  | 25.0 |  |",
        ] {
            assert!(text.contains(row), "{text}");
        }
    }
}
