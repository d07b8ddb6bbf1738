//! Power cuts at any moment: while a store is opened, written, compacted, or takes a snapshot.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use indicatif::ProgressBar;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::durability::DurabilityChecker;
use super::report::Report;
use super::run::{OPEN_MAX, Outcome, Run, Start};
use super::{Bench, Mode, bar, mark_of};
use crate::disk::Disk;

/// Power cuts of one store. Then a fresh one begins, so that the first minutes of a store are tested too.
const CUTS_PER_STORE: u64 = 40;
/// One cut in this many comes while the store is being opened.
const EARLY: u32 = 6;
const EARLY_MS_MAX: u64 = 40;
/// A store's first cut comes within this time after its mark appears, while that is still being made durable.
const MARKING_US_MAX: u64 = 3_000;
const MARK_POLL_INTERVAL: Duration = Duration::from_micros(100);
/// The other cuts come after fewer acknowledgements than this.
const LINES_MAX: u64 = 250;

pub(super) fn run(
    bench: &Bench<'_>,
    mode: Mode,
    cuts: u64,
    report: &mut Report,
) -> anyhow::Result<()> {
    let bar = bar(cuts, "power cuts", mode)?;
    let mut random = StdRng::seed_from_u64(bench.seed);
    let (mut done, mut stores) = (0, 0);
    while done < cuts {
        stores += 1;
        let dir = bench.dir.join(format!("{}-{stores}", mode.as_str()));
        let mut store = Store {
            bench,
            mode,
            disk: Disk::image(dir.clone())?,
            checker: DurabilityChecker::default(),
            runs: 0,
            undecided: 0,
            report: &mut *report,
        };
        let (made, is_whole) = store.live(CUTS_PER_STORE.min(cuts - done), &mut random, &bar)?;
        done += made;
        store.report.acknowledged += store.checker.kept().iter().sum::<u64>();
        drop(store);
        if is_whole {
            clear(&dir)?;
        }
    }
    bar.finish_and_clear();
    Ok(())
}

fn clear(dir: &Path) -> anyhow::Result<()> {
    fs::remove_dir(dir).with_context(|| format!("remove {}", dir.display()))?;
    fs::remove_file(dir.with_extension("img")).context("remove an image")
}

/// A store from its first opening on.
struct Store<'a> {
    bench: &'a Bench<'a>,
    mode: Mode,
    disk: Disk,
    checker: DurabilityChecker,
    runs: u64,
    /// Power cuts since the last opening that came to its end.
    undecided: u64,
    report: &'a mut Report,
}

impl Store<'_> {
    /// Cuts the power `cuts` times, or until something is wrong. Returns the number of cuts, and true if everything
    /// was there in the end.
    fn live(
        &mut self,
        cuts: u64,
        random: &mut StdRng,
        bar: &ProgressBar,
    ) -> anyhow::Result<(u64, bool)> {
        for cut in 0..cuts {
            let run = self.start(random.random(), false)?;
            if cut == 0 && self.mode == Mode::Shipped {
                self.await_mark();
                std::thread::sleep(Duration::from_micros(random.random_range(0..MARKING_US_MAX)));
            } else if random.random_ratio(1, EARLY) {
                let moment = Duration::from_millis(random.random_range(0..EARLY_MS_MAX));
                std::thread::sleep(moment);
            } else {
                let opened = run.opened(&mut self.checker);
                if !self.decide(opened) {
                    return Ok((cut, false));
                }
                run.listen(&mut self.checker, random.random_range(0..LINES_MAX))?;
            }
            let start_ns = self.bench.timeline.now_ns();
            run.freeze()?;
            if random.random() {
                self.write_back_mark()?;
            }
            self.disk.power_off()?;
            let opened = run.end(&mut self.checker)?;
            self.disk.power_on()?;
            self.bench.timeline.fault("power-cut", format!("opening {}", self.runs), start_ns);
            if opened.is_some_and(|opened| !self.decide(opened)) {
                return Ok((cut, false));
            }
            self.undecided += 1;
            bar.inc(1);
        }
        let run = self.start(false, true)?;
        let opened = run.opened(&mut self.checker);
        Ok((cuts, self.decide(opened)))
    }

    /// Waits until a new store begins to write its mark. If it never does, its next opening reports why.
    fn await_mark(&self) {
        let mark = mark_of(&self.disk.data());
        let deadline = Instant::now() + OPEN_MAX;
        while !mark.exists() && Instant::now() < deadline {
            std::thread::sleep(MARK_POLL_INTERVAL);
        }
    }

    /// The kernel may write the mark to disk at any time, and before the log. Only then would a mark that leads show.
    fn write_back_mark(&self) -> anyhow::Result<()> {
        match fs::File::open(mark_of(&self.disk.data())) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            opened => opened.and_then(|mark| mark.sync_data()).context("sync the store's mark"),
        }
    }

    fn start(&mut self, drop_rest: bool, look: bool) -> anyhow::Result<Run> {
        self.runs += 1;
        let dir = self.disk.data();
        let (mode, run) = (self.mode, self.runs);
        Run::start(self.bench, &self.checker, &Start { dir: &dir, mode, run, drop_rest, look })
    }

    /// Reports what an opening has shown about the cuts before it. Returns false if something was missing.
    fn decide(&mut self, opened: Outcome) -> bool {
        let label = format!("store {}, opening {}", self.disk.data().display(), self.runs);
        let count = std::mem::take(&mut self.undecided);
        // A store that does not open is a finding even without a cut before it.
        let count = if opened == Outcome::Whole { count } else { count.max(1) };
        self.report.cut(self.mode, &opened, count, &label);
        self.report.explain(self.bench.timeline.now_ns(), &self.checker);
        opened == Outcome::Whole
    }
}
