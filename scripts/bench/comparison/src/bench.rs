//! Makes the runs of the plan, keeps each result at once, and prints the tables.
//!
//! A turn that fails is noted and the others go on: a quiet machine is hard to get. The exit code is then 1.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use clap::builder::PossibleValuesParser;

use crate::plan::{self, Design, Load, Only, Part, Turn};
use crate::proxy::{self, Proxy};
use crate::rates::{self, Rates};
use crate::results::{Line, Measured, Purchases, Run, Writer};
use crate::servers::{self, PORTS, PROGRAMS, REPLICAS, Servers, Site};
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
const MEMORY_S: u64 = 15;
const EARLIER_SALE_S: u64 = 20;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Seconds of a run. In the part `rate`, a run lasts at least 6.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=999))]
    seconds: u64,
    /// Rounds of the parts `purchase`, `peak`, `refunds`, `local`, `delayed`, `rate`, `memory` and `feeds`.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=999))]
    rounds: u16,
    /// Parts (purchase to reports), designs (rowlock to redis) and loads to run, with commas. Of a kind that is not named,
    /// all run. The previous release runs in `delayed`, `rate` and `millions` only if it is named.
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(plan::words()))]
    only: Vec<String>,
    /// Requests a second of the three loads of the part `rate` [default: three quarters of PostgreSQL's holds a second
    /// with 64 clients].
    #[arg(long, value_name = "ONSALE,SPREAD,ROW")]
    rates: Option<Rates>,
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
    /// Start no API server, and leave out the loads that need one.
    #[arg(long)]
    without_api: bool,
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
        has_api: !args.without_api,
    };
    for folder in [Some(&site.programs), args.previous.as_ref()].into_iter().flatten() {
        let (name, programs) = (folder.display(), PROGRAMS.join(", "));
        anyhow::ensure!(has_programs(&site, folder), "{name} lacks one of {programs}");
    }
    let only = Only(&args.only);
    let mut turns = plan::turns(only, args.rounds.into());
    if args.without_api {
        for turn in &mut turns {
            turn.loads.retain(|load| !load.needs_api());
        }
        turns.retain(|turn| !turn.loads.is_empty());
    }
    let reports = if only.has_part(plan::REPORTS) { &REPORTS[..] } else { &[] };
    anyhow::ensure!(!turns.is_empty() || !reports.is_empty(), "--only leaves nothing to run");

    let file = or_built(&args.results, &format!("bench/{began}.jsonl"));
    let results = Writer::open(&file)?;
    leave_out_missing(&site, args.rates.is_some(), &mut turns, &results)?;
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
    let mut rates = args.rates.clone().unwrap_or_default();
    for of_part in turns.chunk_by(|one, next| one.part == next.part) {
        if of_part[0].part == Part::Rate && args.rates.is_none() {
            let measured = measure_rates(&site, &of_part[0].loads, &results);
            site.clear()?;
            match measured {
                Ok(measured) => rates = measured,
                Err(error) => {
                    failures += 1;
                    results.note(format!("FAILED: measuring PostgreSQL's rates: {error:#}"))?;
                    continue;
                }
            }
        }

        for turn in of_part {
            if let Err(error) = take_turn(&site, turn, &rates, began, &results) {
                failures += 1;
                let Turn { part, round, design, .. } = turn;
                results.note(format!("FAILED: {design}, {part:?}, round {round}: {error:#}"))?;
            }
            site.clear()?;
        }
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

fn has_programs(site: &Site, folder: &Path) -> bool {
    let mut needed = PROGRAMS.iter().filter(|program| site.has_api || **program != "rowlock-api");
    needed.all(|program| folder.join(program).is_file())
}

fn leave_out_missing(
    site: &Site,
    has_rates: bool,
    turns: &mut Vec<Turn>,
    results: &Writer,
) -> anyhow::Result<()> {
    let mut leave_out = |is_it: fn(&Turn) -> bool, why: &str| {
        let count = turns.extract_if(.., |turn| is_it(turn)).count();
        if count > 0 { results.note(why.to_owned()) } else { Ok(()) }
    };
    if !has_programs(site, &site.previous) {
        let why = "The previous release is left out: scripts/build/previous-release has not built it, \
                   or its commit is not in this clone.";
        leave_out(|turn| turn.design == Design::Previous, why)?;
    }
    let installed = "command -v redis-server && ls /usr/lib/postgresql/*/bin/postgres";
    if servers::run(Command::new("sh").args(["-c", installed])).is_err() {
        let why = "To compare with PostgreSQL and Redis: apt-get install postgresql redis-server";
        leave_out(|turn| !turn.design.is_rowlock(), why)?;
        if !has_rates {
            let why = "The part `rate` is left out: without PostgreSQL, it needs --rates.";
            leave_out(|turn| turn.part == Part::Rate, why)?;
        }
    }
    Ok(())
}

fn expected_s(turns: &[Turn], seconds: u64, reports: &[&str]) -> u64 {
    let run = |turn: &Turn| match turn.part {
        Part::Purchase => PURCHASES_S,
        Part::Peak => PEAK_S,
        Part::Refunds => REFUNDS_S,
        Part::Rate => rates::run_s(seconds) + OVERHEAD_S,
        Part::Memory => MEMORY_S,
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

/// Reads a line such as `MemTotal: 1024 kB` from a file of `/proc`.
fn read_kib(path: &str, name: &str) -> anyhow::Result<f64> {
    let text = fs::read_to_string(path).with_context(|| format!("read {path}"))?;
    let kib: Option<f64> = field(&text, name).and_then(|it| it.strip_suffix(" kB")?.parse().ok());
    kib.with_context(|| format!("{path} has no {name}"))
}

fn memory_gib(name: &str) -> anyhow::Result<f64> {
    Ok(read_kib("/proc/meminfo", name)? / f64::from(1 << 20))
}

/// Returns the most resident memory that any node has had since its start.
fn node_peak_mib(servers: &Servers<'_>) -> anyhow::Result<f64> {
    let mut peak_kib = 0.0_f64;
    for pid in servers.node_pids()? {
        peak_kib = peak_kib.max(read_kib(&format!("/proc/{pid}/status"), "VmHWM")?);
    }
    Ok(peak_kib / 1024.0)
}

fn warm_up(servers: &Servers<'_>, part: Part) -> anyhow::Result<()> {
    let Some(arguments) = part.earlier_sale() else { return Ok(()) };
    servers::check(&servers.load(arguments)?).context(arguments)
}

/// Runs `loads` on PostgreSQL as the part `local` does, and derives the rates of the part `rate` from the results.
fn measure_rates(site: &Site, loads: &[Load], results: &Writer) -> anyhow::Result<Rates> {
    eprintln!("Rate: measuring PostgreSQL with 64 clients");
    let servers = site.start(Design::Postgres, Part::Rate)?;
    warm_up(&servers, Part::Rate)?;

    let mut rates = Rates::default();
    for &load in loads {
        let output = servers.load(&format!("{} --clients 64", load.arguments))?;
        servers::check(&output).context(load.arguments)?;
        let run: Run = serde_json::from_slice(&output.stdout).context(load.arguments)?;

        let rate = rates.derive(load, run.holds_per_s);
        results.note(format!(
            "The fixed rate of the {} load is {rate} requests/s. With 64 clients, PostgreSQL reached {:.0} holds/s.",
            load.name, run.holds_per_s
        ))?;
    }
    Ok(rates)
}

fn take_turn(
    site: &Site,
    turn: &Turn,
    rates: &Rates,
    began: u64,
    results: &Writer,
) -> anyhow::Result<()> {
    let &Turn { part, round, design, .. } = turn;
    eprintln!("{part:?}, round {round}: {design}");
    let before = proxy::delayed_connections();
    let servers = site.start(design, part)?;
    if part == Part::Delayed {
        let links = proxy::delayed_connections() - before;
        anyhow::ensure!(links >= 2, "the proxy has recognised {links} connections of replicas");
        eprintln!("  {links} connections between replicas are delayed");
    }
    warm_up(&servers, part)?;
    for (done, load) in turn.loads.iter().enumerate() {
        if part == Part::Millions && memory_gib("MemAvailable")? < MILLION_GIB {
            return results.note(format!(
                "{design}: the on-sale ends after {done} million, with less than {MILLION_GIB} GiB of memory free."
            ));
        }
        let arguments = if part == Part::Rate {
            rates.arguments(*load, site.seconds)?
        } else {
            load.arguments.to_owned()
        };
        let started = Instant::now();
        let output = servers.load(&arguments)?;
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
            let mut run: serde_json::Value = serde_json::from_str(last)?;
            if part == Part::Memory {
                run["node_peak_mib"] = node_peak_mib(&servers)?.into();
            }
            let load = load.name.to_owned();
            let measured = Measured { part, round: (began, round), load, design, run };
            results.write(&Line::Measured(measured))?;
        }
        servers::check(&output).with_context(|| arguments.clone())?;
        let run = run.with_context(|| format!("{arguments}: no result: {last}"))?;
        eprintln!(
            "  {arguments}: {:.0} holds/s, p99 {:.1} ms, {:.1} µs (took {:.1} s)",
            run.holds_per_s,
            run.p99_ms,
            run.cpu_us_per_hold,
            started.elapsed().as_secs_f64()
        );
    }
    Ok(())
}
