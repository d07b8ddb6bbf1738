//! Makes the runs of the plan, keeps each result at once, and prints the tables.
//!
//! A turn that fails is noted and the others go on: a quiet machine is hard to get. The exit code is then 1.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use clap::builder::PossibleValuesParser;

use crate::plan::{self, Design, Only, Part, Turn};
use crate::proxy::{self, Proxy};
use crate::results::{Line, Measured, Purchases, Run, Writer};
use crate::servers::{self, PORTS, PROGRAMS, REPLICAS, Site};
use crate::table;

const ROUND_TRIP: Duration = Duration::from_millis(2);
const REPORTS: [&str; 3] = ["core_report", "scale_report", "search_report"];
/// Free memory that a further million of holds needs: three replicas take 1.3 GiB, and reading it back takes more.
const MILLION_GIB: f64 = 3.0;
/// Usual seconds on two cores, for the estimate: of a run beside its measured time, a million, and a report.
const OVERHEAD_S: u64 = 4;
const MILLION_S: u64 = 35;
const REPORT_S: u64 = 60;
const PURCHASES_S: u64 = 25;
const PEAK_S: u64 = 70;
const REFUNDS_S: u64 = 80;
const EARLIER_SALE_S: u64 = 20;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Seconds of a run.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=999))]
    seconds: u64,
    /// Rounds of the parts `purchase`, `peak`, `refunds`, `local`, `delayed` and `feeds`.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=999))]
    rounds: u16,
    /// Parts (purchase to reports), designs (rowlock to redis) and loads to run, with commas. Of a kind that is not named,
    /// all run. The previous release runs in `delayed` and `millions` only if it is named.
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(plan::words()))]
    only: Vec<String>,
    /// Folder with rowctl, rowlock-node and rowlock-api. Its rowctl loads the previous release too [default:
    /// target/release].
    #[arg(long, value_name = "DIR")]
    programs: Option<PathBuf>,
    /// The same programs of the build to compare with [default: target/previous-release].
    #[arg(long, value_name = "DIR")]
    previous: Option<PathBuf>,
    /// File to which each result is added at once. The tables show all that it has [default: a new one in target/bench].
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// First of the 14 ports of 127.0.0.1 that the servers use.
    #[arg(long, default_value_t = 25901, value_parser = clap::value_parser!(u16).range(1..=i64::from(u16::MAX - PORTS)))]
    port: u16,
    /// Empty folder for the servers' data.
    #[arg(long, hide = true)]
    data: PathBuf,
    /// Cargo's build folder.
    #[arg(long, hide = true)]
    target: PathBuf,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<()> {
    let began = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
    let or_built = |given: &Option<PathBuf>, name: &str| {
        given.clone().unwrap_or_else(|| args.target.join(name))
    };
    let site = Site {
        data: args.data.clone(),
        programs: or_built(&args.programs, "release"),
        previous: or_built(&args.previous, "previous-release"),
        port: args.port,
        seconds: args.seconds,
    };
    for folder in [Some(&site.programs), args.previous.as_ref()].into_iter().flatten() {
        let (name, programs) = (folder.display(), PROGRAMS.join(", "));
        anyhow::ensure!(has_programs(folder), "{name} lacks one of {programs}");
    }
    let only = Only(&args.only);
    let mut turns = plan::turns(only, args.rounds.into());
    let reports = if only.has_part(plan::REPORTS) { &REPORTS[..] } else { &[] };
    anyhow::ensure!(!turns.is_empty() || !reports.is_empty(), "--only leaves nothing to run");

    let file = or_built(&args.results, &format!("bench/{began}.jsonl"));
    let results = Writer::open(&file)?;
    leave_out_missing(&site, &mut turns, &results)?;
    eprintln!(
        "This takes about {} minutes. Results are kept in {}.",
        expected_s(&turns, args.seconds, reports).div_ceil(60),
        file.display()
    );
    describe(&site, &turns, &results)?;
    site.link_rowctl()?;
    if turns.iter().any(|turn| turn.part == Part::Delayed) {
        let (proxy, measured) = Proxy::calibrated(ROUND_TRIP, REPLICAS)?;
        site.serve(proxy)?;
        results.note(format!(
            "Round trip between replicas through the idle proxy: {:.2} ms. Clients pass it without delay.",
            measured.as_secs_f64() * 1e3
        ))?;
    }

    let mut failures = 0;
    for turn in &turns {
        if let Err(error) = take_turn(&site, turn, began, &results) {
            failures += 1;
            let Turn { part, round, design, .. } = turn;
            results.note(format!("FAILED: {design}, {part:?}, round {round}: {error:#}"))?;
        }
        site.clear()?;
    }
    table::print(&[file])?;
    for report in reports {
        let program = site.programs.join(report);
        println!("\n{report}:");
        failures += u32::from(!site.command(program).status()?.success());
    }
    anyhow::ensure!(failures == 0, "{failures} turns or reports failed");
    Ok(())
}

fn has_programs(folder: &Path) -> bool {
    PROGRAMS.iter().all(|program| folder.join(program).is_file())
}

fn leave_out_missing(site: &Site, turns: &mut Vec<Turn>, results: &Writer) -> anyhow::Result<()> {
    let mut leave_out = |is_it: fn(Design) -> bool, why: &str| {
        let count = turns.extract_if(.., |turn| is_it(turn.design)).count();
        if count > 0 { results.note(why.to_owned()) } else { Ok(()) }
    };
    if !has_programs(&site.previous) {
        let why = "The previous release is left out: scripts/previous-release has not built it, \
                   or its commit is not in this clone.";
        leave_out(|design| design == Design::Previous, why)?;
    }
    let installed = "command -v redis-server && ls /usr/lib/postgresql/*/bin/postgres";
    if servers::run(Command::new("sh").args(["-c", installed])).is_err() {
        let why = "To compare with PostgreSQL and Redis: apt-get install postgresql redis-server";
        leave_out(|design| !design.is_rowlock(), why)?;
    }
    Ok(())
}

fn expected_s(turns: &[Turn], seconds: u64, reports: &[&str]) -> u64 {
    let run = |turn: &Turn| match turn.part {
        Part::Purchase => PURCHASES_S,
        Part::Peak => PEAK_S,
        Part::Refunds => REFUNDS_S,
        Part::Millions => MILLION_S,
        Part::Local | Part::Delayed | Part::Feeds | Part::Extras => seconds + OVERHEAD_S,
    };
    let runs: u64 = turns.iter().map(|turn| run(turn) * turn.loads.len() as u64).sum();
    let earlier_sales = turns.iter().filter_map(|turn| turn.part.earlier_sale()).count();
    runs + EARLIER_SALE_S * earlier_sales as u64 + REPORT_S * reports.len() as u64
}

/// Notes the machine and the programs.
fn describe(site: &Site, turns: &[Turn], results: &Writer) -> anyhow::Result<()> {
    let printed = |command: &mut Command| servers::run(command).unwrap_or_default();
    let cpus = printed(Command::new("lscpu").env("LC_ALL", "C"));
    let file_system = printed(Command::new("df").arg("--output=fstype").arg(&site.data));
    results.note(format!(
        "{} cores of {} and {:.0} GiB, for servers and clients together. Data on {}. Seconds of a run: {}.",
        std::thread::available_parallelism()?,
        field(&cpus, "Model name").unwrap_or("an unknown processor"),
        memory_gib("MemTotal")?,
        file_system.lines().nth(1).unwrap_or("an unknown file system"),
        site.seconds,
    ))?;
    let runs = |design: &Design| turns.iter().any(|turn| turn.design == *design);
    for design in [Design::Rowlock, Design::Previous].into_iter().filter(runs) {
        let node = site.programs_of(design).join("rowlock-node");
        let libraries = printed(Command::new("ldd").arg(&node));
        let linked = libraries.split_whitespace().find(|word| word.starts_with("librocksdb"));
        let version = printed(Command::new(&node).arg("--version"));
        let version = version.lines().next().unwrap_or_default();
        let rocksdb = linked.unwrap_or("RocksDB compiled in");
        results.note(format!("{design}: {version}, with {rocksdb}."))?;
    }
    if runs(&Design::Postgres) {
        let newest = "$(ls /usr/lib/postgresql/*/bin/postgres | sort -V | tail -1) --version";
        let version = printed(Command::new("sh").args(["-c", newest]));
        results.note(format!("{}: {version}.", Design::Postgres))?;
    }
    Ok(())
}

/// Returns the value of the line `name: value`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(':')).map(str::trim)
}

fn memory_gib(name: &str) -> anyhow::Result<f64> {
    let text = fs::read_to_string("/proc/meminfo")?;
    let kib: Option<f64> = field(&text, name).and_then(|it| it.strip_suffix(" kB")?.parse().ok());
    Ok(kib.with_context(|| format!("/proc/meminfo has no {name}"))? / f64::from(1 << 20))
}

fn take_turn(site: &Site, turn: &Turn, began: u64, results: &Writer) -> anyhow::Result<()> {
    let &Turn { part, round, design, .. } = turn;
    eprintln!("{part:?}, round {round}: {design}");
    let before = proxy::delayed_connections();
    let servers = site.start(design, part)?;
    if part == Part::Delayed {
        let links = proxy::delayed_connections() - before;
        anyhow::ensure!(links >= 2, "the proxy has recognised {links} connections of replicas");
        eprintln!("  {links} connections between replicas are delayed");
    }
    if let Some(arguments) = part.earlier_sale() {
        servers::check(&servers.load(arguments)?).context(arguments)?;
    }
    for (done, load) in turn.loads.iter().enumerate() {
        if part == Part::Millions && memory_gib("MemAvailable")? < MILLION_GIB {
            return results.note(format!(
                "{design}: the on-sale ends after {done} million, with less than {MILLION_GIB} GiB of memory free."
            ));
        }
        let started = Instant::now();
        let output = servers.load(load.arguments)?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let last = printed.lines().last().unwrap_or_default();
        if part.has_purchases() {
            // A run in which purchases failed belongs in the table too.
            if let Ok(run) = serde_json::from_str::<Purchases>(last) {
                eprintln!(
                    "  {}: {:.0} µs, {} queries",
                    load.name, run.total.cpu_us, run.total.queries
                );
                let load = load.name.to_owned();
                results.write(&Line::Purchases(Measured {
                    part,
                    round: (began, round),
                    load,
                    design,
                    run,
                }))?;
            }
            servers::check(&output).context(load.arguments)?;
            continue;
        }
        // A run that sold a seat twice fails, and belongs in the table.
        let run = serde_json::from_str::<Run>(last);
        if run.is_ok() {
            let (load, run) = (load.name.to_owned(), serde_json::from_str(last)?);
            let measured = Measured { part, round: (began, round), load, design, run };
            results.write(&Line::Measured(measured))?;
        }
        servers::check(&output).context(load.arguments)?;
        let run = run.with_context(|| format!("{}: no result: {last}", load.arguments))?;
        eprintln!(
            "  {}: {:.0} holds/s, p99 {:.1} ms, {:.1} µs (took {:.1} s)",
            load.arguments,
            run.holds_per_s,
            run.p99_ms,
            run.cpu_us_per_hold,
            started.elapsed().as_secs_f64()
        );
    }
    Ok(())
}
