//! Flipped bits in a write-ahead log: the store must refuse the log, or have all that was acknowledged.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::durability::DurabilityChecker;
use super::report::Report;
use super::run::{Outcome, Run, Start};
use super::{Bench, Mode, bar, mark_of};

/// Acknowledgements before the store is killed: enough to fill some logs.
const LINES: u64 = 600;
/// Header of a record of the log: checksum, length, kind. See `raft-store/src/engine/wal.rs`.
pub const HEAD_BYTES: usize = 7;
pub const LENGTH_AT: usize = 4;
pub const BLOCK_BYTES: usize = 32 << 10;

/// A log, and the offsets of its records' headers.
struct Log {
    name: PathBuf,
    bytes: Vec<u8>,
    heads: Vec<usize>,
}

pub fn heads(log: &[u8]) -> Vec<usize> {
    let mut heads = Vec::new();
    let mut at = 0;
    while let Some(head) = log.get(at..at + HEAD_BYTES) {
        if BLOCK_BYTES - at % BLOCK_BYTES < HEAD_BYTES {
            at = at.next_multiple_of(BLOCK_BYTES);
            continue;
        }
        heads.push(at);
        let length = u16::from_le_bytes([head[LENGTH_AT], head[LENGTH_AT + 1]]);
        at += HEAD_BYTES + usize::from(length);
    }
    heads
}

fn logs(dir: &Path) -> anyhow::Result<Vec<Log>> {
    let mut logs = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|end| end == "log") {
            let bytes = fs::read(&path)?;
            let heads = heads(&bytes);
            let name = path.file_name().map(PathBuf::from).unwrap_or_default();
            logs.push(Log { name, bytes, heads });
        }
    }
    logs.retain(|log| !log.heads.is_empty());
    logs.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(logs)
}

/// Returns the bits to flip, by log: half of them in record headers, where a bit matters most, with all of the first
/// header.
fn choose(logs: &[Log], flips: u64, random: &mut StdRng) -> BTreeSet<(usize, usize)> {
    let first = (0..logs.len()).flat_map(|log| (0..HEAD_BYTES * 8).map(move |bit| (log, bit)));
    let total = usize::try_from(flips).unwrap_or(usize::MAX);
    let all: usize = logs.iter().map(|log| log.bytes.len() * 8).sum();
    let mut chosen: BTreeSet<_> = first.take(total / 2).collect();
    while chosen.len() < total.min(all / 2) {
        let log = random.random_range(0..logs.len());
        let Log { bytes, heads, .. } = &logs[log];
        let bit = if chosen.len() < total / 2 {
            heads[random.random_range(0..heads.len())] * 8 + random.random_range(0..HEAD_BYTES * 8)
        } else {
            random.random_range(0..bytes.len() * 8)
        };
        chosen.insert((log, bit));
    }
    chosen
}

fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::copy(entry.path(), to.join(entry.file_name()))?;
    }

    if mark_of(from).exists() {
        fs::copy(mark_of(from), mark_of(to))?;
    }
    Ok(())
}

/// Writes a store and kills it at work. Returns the checker that knows what the store had promised.
fn specimen(bench: &Bench<'_>, mode: Mode, dir: &Path) -> anyhow::Result<DurabilityChecker> {
    let mut checker = DurabilityChecker::default();
    let start = Start { dir, mode, run: 1, drop_rest: false, look: false };
    let run = Run::start(bench, &checker, &start)?;
    run.opened(&mut checker);
    run.listen(&mut checker, LINES)?;
    run.end(&mut checker)?;
    Ok(checker)
}

pub(super) fn run(
    bench: &Bench<'_>,
    mode: Mode,
    flips: u64,
    report: &mut Report,
) -> anyhow::Result<()> {
    let bar = bar(flips, "flipped bits", mode)?;
    let mut random = StdRng::seed_from_u64(bench.seed);
    let dir = bench.dir.join(format!("{}-flips", mode.as_str()));
    let checker = specimen(bench, mode, &dir).context("write a store to damage")?;
    let logs = logs(&dir).context("read write-ahead logs")?;
    let damaged = bench.dir.join(format!("{}-damaged", mode.as_str()));
    let look = Start { dir: &damaged, mode, run: 2, drop_rest: false, look: true };
    // Otherwise a refusal might have nothing to do with the damage.
    if mode == Mode::Shipped {
        copy(&dir, &damaged).context("copy a store")?;
        let mut checker = checker.clone();
        let outcome = Run::start(bench, &checker, &look)?.opened(&mut checker);
        anyhow::ensure!(
            outcome == Outcome::Whole,
            "the undamaged store failed its check: {outcome:?}"
        );
        fs::remove_dir_all(&damaged).context("remove a copy")?;
    }
    for (log, bit) in choose(&logs, flips, &mut random) {
        let Log { name, bytes, .. } = &logs[log];
        copy(&dir, &damaged).context("copy a store")?;
        let start_ns = bench.timeline.now_ns();
        let mut bytes = bytes.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        fs::write(damaged.join(name), bytes).context("damage a log")?;
        let mut checker = checker.clone();
        let outcome = Run::start(bench, &checker, &look)?.opened(&mut checker);
        let label = format!("bit {} of byte {} of {}", bit % 8, bit / 8, name.display());
        report.flip(mode, &outcome, &label);
        report.explain(bench.timeline.now_ns(), &checker);
        bench.timeline.fault("flipped-bit", label, start_ns);
        fs::remove_dir_all(&damaged).context("remove a copy")?;
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(())
}
