//! Counts of what the nodes' caches did. A run with a tiny cache shows nothing unless rows come and go.

use std::ops::AddAssign;

use serde::Serialize;

use crate::Violation;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Counts {
    /// Rows that were read from disk.
    pub loads: u64,
    pub evictions: u64,
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.loads += other.loads;
        self.evictions += other.evictions;
    }
}

impl Counts {
    /// Adds up the shards of one cache in the text of a node's metrics.
    pub fn of_metrics(text: &str, metric: &str) -> Self {
        let sum = |what: &str| -> u64 {
            let label = format!("what=\"{what}\"");
            let lines = text.lines().filter(|line| line.starts_with(metric));
            let values = lines.filter(|line| line.contains(&label));
            values.filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok()).sum()
        };
        Self { loads: sum("loads"), evictions: sum("evictions") }
    }

    /// Returns a violation unless rows were both loaded and evicted.
    pub fn idle(self) -> Option<Violation> {
        let Self { loads, evictions } = self;
        let what = format!("the tiny user cache had {loads} loads and {evictions} evictions");
        (loads == 0 || evictions == 0).then(|| Violation::new("coverage", what))
    }
}
