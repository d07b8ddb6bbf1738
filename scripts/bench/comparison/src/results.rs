//! The file of results: a line of JSON for each run and each note, written as soon as it is known.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

use crate::plan::{Design, Part};

/// Fields of a run that are shown. The JSON of `rowctl workload` has these among others.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) clients: u64,
    pub(crate) holds_ok: u64,
    pub(crate) holds_per_s: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) double_sales: u64,
    pub(crate) cpu_us_per_hold: f64,
    pub(crate) worked_on_s: Option<f64>,
    /// An earlier `rowctl` does not report it.
    pub(crate) generator_us_per_hold: Option<f64>,
    /// Only runs with feed readers have this figure and the next.
    pub(crate) raft_us_per_hold: Option<f64>,
    pub(crate) busiest_raft_us_per_hold: Option<f64>,
    /// Only runs at a fixed rate have this figure.
    pub(crate) offered_per_s: Option<u64>,
    /// Requests that were dropped because no client was free.
    #[serde(default)]
    pub(crate) not_sent: u64,
    /// Requests without an answer in time. These and the next are missing from the latencies.
    #[serde(default)]
    pub(crate) unknown: u64,
    /// Requests that no node could decide.
    #[serde(default)]
    pub(crate) unavailable: u64,
    /// The benchmark adds this figure to the runs of the part `memory`.
    pub(crate) node_peak_mib: Option<f64>,
}

/// Fields of a run of `rowctl workload purchase` that are shown.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Purchases {
    pub(crate) failed: u64,
    pub(crate) purchases_per_s: f64,
    pub(crate) total: Cost,
    pub(crate) steps: Vec<Cost>,
    pub(crate) hold_p99_ms: f64,
    pub(crate) payment_p99_ms: f64,
    pub(crate) email_lag_max_ms: f64,
    pub(crate) refunds_s: Option<f64>,
}

/// The cost of one purchase, or of one of its steps.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) step: Option<String>,
    pub(crate) cpu_us: f64,
    pub(crate) api_cpu_us: f64,
    pub(crate) commands: f64,
    pub(crate) entries: f64,
    pub(crate) queries: f64,
    pub(crate) bytes: f64,
}

/// A run, and its place in the benchmark. It is written with all that the load generator printed, and read as a [`Run`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Measured<R = Run> {
    pub(crate) part: Part,
    /// The benchmark's start in seconds since 1970, and the number of the round. Ratios compare runs of one round.
    pub(crate) round: (u64, usize),
    pub(crate) load: String,
    pub(crate) design: Design,
    pub(crate) run: R,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Line<R = Run> {
    /// A sentence for the readers of the tables.
    Note(String),
    Measured(Measured<R>),
    Purchases(Measured<Purchases>),
}

#[derive(Debug)]
pub(crate) struct Writer(File);

impl Writer {
    /// Earlier lines of the file are kept.
    pub(crate) fn open(path: &Path) -> anyhow::Result<Self> {
        let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
        let file = folder.and_then(|()| File::options().create(true).append(true).open(path));
        file.map(Self).with_context(|| format!("open {}", path.display()))
    }

    pub(crate) fn write(&self, line: &Line<serde_json::Value>) -> anyhow::Result<()> {
        let line = serde_json::to_string(line)? + "\n";
        (&self.0).write_all(line.as_bytes()).context("write a result")
    }

    /// Keeps a note, and shows it at once.
    pub(crate) fn note(&self, note: String) -> anyhow::Result<()> {
        eprintln!("{note}");
        self.write(&Line::Note(note))
    }
}

pub(crate) fn parse(text: &str) -> anyhow::Result<Vec<Line>> {
    let line = |line| serde_json::from_str(line).with_context(|| format!("no result: {line}"));
    text.lines().map(line).collect()
}
