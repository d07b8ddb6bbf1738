//! Power cuts and flipped bits under the store of a node, thousands of them.
//!
//! Owns: the process that writes ([`replica`]), on a disk of its own that loses power at any moment, and the check
//! of what survives. Must not: start a node; `rowlock-jepsen run` tests what callers notice of a cut.
//!
//! ```text
//! replicas --> store --> ext4 on an image     cut, mounted again, opened again
//!    |
//!    '-- what is durable --> pipe --> checker keeps it outside the image
//! ```
//!
//! Invariants:
//! - Everything was durable before the checker was told of it, so any missing part is a loss.
//! - A cut loses nothing that was synced, so a store that is in doubt after one is a finding.
//! - Every cut and every flip has one `Outcome`.

mod cuts;
pub mod durability;
pub mod flips;
pub mod replica;
pub mod report;
pub mod run;
pub mod story;

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressStyle};
use rowlock_jepsen_report::findings::{self, Timeline};
use rowlock_jepsen_report::{Output, folder};
use rowlock_raft_store::engine::rocks::Recovery;

use crate::namespaces;
use crate::tools::{self, Tool};
pub use report::{Counts, Report, Row};

/// Recovery mode of a store whose write-ahead log is torn or damaged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, ValueEnum)]
pub enum Mode {
    /// The mode that nodes use.
    Shipped,
    /// RocksDB's `kTolerateCorruptedTailRecords` alone.
    TolerateTail,
    /// RocksDB's `kPointInTimeRecovery`, its default.
    PointInTime,
    /// RocksDB's `kAbsoluteConsistency`.
    Absolute,
}

impl Mode {
    const fn recovery(self) -> Recovery {
        match self {
            Self::Shipped => Recovery::Checked,
            Self::TolerateTail => Recovery::TolerateTail,
            Self::PointInTime => Recovery::PointInTime,
            Self::Absolute => Recovery::Absolute,
        }
    }

    const fn as_str(self) -> &'static str {
        match self {
            Self::Shipped => "shipped",
            Self::TolerateTail => "tolerate-tail",
            Self::PointInTime => "point-in-time",
            Self::Absolute => "absolute",
        }
    }
}

/// The command line.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Power cuts in each mode.
    #[arg(long, default_value_t = 200)]
    cuts: u64,
    /// Bits to flip in each mode, one at a time, half of them in the headers of records.
    #[arg(long, default_value_t = 200)]
    flips: u64,
    /// Recovery modes for reading the write-ahead log at the opening. Only `shipped` decides the exit code.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "shipped")]
    mode: Vec<Mode>,
    /// Decides which bits are flipped and, as far as the machine's timing allows, when the power goes. Random unless
    /// given.
    #[arg(long)]
    seed: Option<u64>,
    /// Folder for disks and stores, which keeps those that lost something. A fresh one below the system's temporary
    /// folder unless given.
    #[arg(long)]
    data: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// Common setup of cuts and flips.
struct Bench<'a> {
    /// This program, which is also the one that writes.
    binary: PathBuf,
    dir: &'a Path,
    seed: u64,
    timeline: Timeline,
}

fn mark_of(store: &Path) -> PathBuf {
    store.with_extension("mark")
}

fn bar(length: u64, what: &str, mode: Mode) -> anyhow::Result<ProgressBar> {
    let style = "{bar:40} {pos}/{len} {msg}, {elapsed} elapsed, {eta} left";
    let bar = ProgressBar::new(length).with_style(ProgressStyle::with_template(style)?);
    Ok(bar.with_message(format!("{what} ({})", mode.as_str())))
}

/// Carries out the cuts and flips, and reports what came of them.
pub fn run(args: &Args) -> anyhow::Result<Report> {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let dir = folder(args.data.as_deref(), "power");
    std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
    // Must come before any thread starts: existing threads would stay in the old namespaces.
    let images = namespaces::enter().and_then(|()| tools::images(&dir));
    let binary = std::env::current_exe().context("find this program")?;
    let bench = Bench { binary, dir: &dir, seed, timeline: Timeline::default() };
    let mut report = Report::new(seed, dir.clone());
    if let Err(why) = &images
        && args.cuts > 0
    {
        report.not_run.push(format!("power cuts: {} are unavailable: {why}", Tool::Images));
    }
    let ended = args.mode.iter().try_for_each(|&mode| {
        if images.is_ok() {
            cuts::run(&bench, mode, args.cuts, &mut report)?;
        }
        flips::run(&bench, mode, args.flips, &mut report)?;
        // A mode takes many minutes, so its result is shown even if the next one is interrupted.
        tracing::info!("{} is done\n{}", mode.as_str(), report.table());
        anyhow::Ok(())
    });
    report.violations.extend(ended.as_ref().err().map(|error| bench.timeline.aborted(error)));
    let options = format!("--seed {seed} --cuts {} --flips {}", args.cuts, args.flips);
    findings::write("power", Some(&dir), &options, &report.violations, &bench.timeline);
    ended?;
    if report.ok {
        std::fs::remove_dir_all(&dir).ok();
    }
    Ok(report)
}
