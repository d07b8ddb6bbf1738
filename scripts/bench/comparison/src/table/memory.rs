//! The table of a node's memory after a fixed number of holds.

use super::{Spread, grouped, groups, median_of, ratio_to, table};
use crate::plan::Design;
use crate::results::Measured;

const METHOD: &str = "
The figure is the peak resident memory of the largest of three new nodes, after one on-sale was sold out and read back.
";
const HEAD: &str = "\
| design | runs | holds | a node's peak MiB | ÷ previous release's |
|---|--:|--:|--:|--:|
";

pub(super) fn markdown(runs: &[&Measured]) -> String {
    let mut all = runs.to_vec();
    all.sort_by_key(|measured| measured.design);

    let mut rows = Vec::new();
    for runs in groups(&all, |measured| measured.design) {
        let holds = Spread::of(runs.iter().map(|it| it.run.holds_ok as f64).collect());
        rows.push(vec![
            runs[0].design.to_string(),
            runs.len().to_string(),
            holds.map(|it| it.show(grouped)).unwrap_or_default(),
            median_of(&runs, |run| run.node_peak_mib),
            ratio_to(Design::Previous, &runs, &all, |run| run.node_peak_mib),
        ]);
    }
    format!("{METHOD}{}", table(HEAD, &rows))
}
