//! Paces a wait, shows what it is for, and gives up when nothing moves.

use std::time::Duration;

use anyhow::ensure;
use indicatif::ProgressBar;
use rowlock_cluster_base::reporter::Reporter;
use tokio::time::{Instant, sleep};

/// For a condition that an election or a short start brings about.
pub(crate) const BRIEF: Duration = Duration::from_secs(60);
/// For work that shows no progress until it ends, such as loading data or receiving a snapshot.
pub(crate) const LONG: Duration = Duration::from_secs(15 * 60);

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);
const NOTE_INTERVAL: Duration = Duration::from_secs(10);

/// The reason why a wait goes on.
#[derive(Clone, Debug)]
pub(crate) struct Obstacle {
    pub(crate) why: String,
    /// The work that is left. A lower number than any before it is progress.
    pub(crate) left: u64,
    /// Longest time without progress.
    pub(crate) patience: Duration,
}

impl Obstacle {
    pub(crate) const fn new(why: String, patience: Duration) -> Self {
        Self { why, left: u64::MAX, patience }
    }
}

#[derive(Debug)]
pub(crate) struct Wait {
    reporter: Reporter,
    spinner: ProgressBar,
    began: Instant,
    progressed: Instant,
    least_left: u64,
    patience: Duration,
    note: String,
    noted: Instant,
}

impl Wait {
    pub(crate) fn new(reporter: Reporter, what: &'static str) -> Self {
        let now = Instant::now();
        Self {
            reporter,
            spinner: reporter.spinner(what),
            began: now,
            progressed: now,
            least_left: u64::MAX,
            patience: Duration::ZERO,
            note: String::new(),
            noted: now,
        }
    }

    /// Pauses before the next look, or fails with the obstacle if it has lasted too long.
    pub(crate) async fn pause(&mut self, obstacle: Obstacle) -> anyhow::Result<()> {
        let Obstacle { why, left, patience } = obstacle;
        if left < self.least_left || patience != self.patience {
            (self.progressed, self.least_left, self.patience) = (Instant::now(), left, patience);
        }
        ensure!(self.progressed.elapsed() < patience, "{why}. `rowctl doctor` may say why");

        if why != self.note && self.noted.elapsed() >= NOTE_INTERVAL {
            self.spinner.suspend(|| self.reporter.note(&format!("  waiting: {why}")));
            (self.note, self.noted) = (why, Instant::now());
        }
        sleep((self.began.elapsed() / 5).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        Ok(())
    }
}
