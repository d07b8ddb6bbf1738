//! Workloads that have their callers and their checker in one file.
//!
//! Owns: their registry, which `sim`, `soak`, `run` and `check` read. Must not: know what any of them does.
//!
//! A file is named after its workload, and has two functions: `step`, which each caller repeats, and `check`, which gets
//! the recorded calls. Only the variant `standalone` adds them to a seed, so a new one changes no other seed's run.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::path::Path;

use futures_util::future::BoxFuture;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::history::{self, Asked};
use rowlock_jepsen_checker::analysis::{self, Analysis};
use rowlock_jepsen_checker::record::{Call, Line, path_of};
use rowlock_jepsen_checker::{Violation, witness};
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};

macro_rules! register {
    ($(mod $name:ident;)+) => {
        $(mod $name;)+

        pub const ALL: &[Standalone] = &[$(Standalone {
            name: stringify!($name),
            start: |env| start(stringify!($name), env, |caller| Box::pin($name::step(caller))),
            check: |record, found| check(stringify!($name), record, $name::check, found),
        }),+];
    };
}

register! {
    mod claims;
}

const CALLERS: usize = 6;
const PACE: Pace = Pace::After(20..300);

/// `S` is the state that all callers of the workload share. It begins as its default.
type Caller<S = ()> = driver::Caller<S>;
type Check<A, T> = fn(&[Call<A, T>]) -> Vec<Violation>;

/// A registered workload.
#[derive(Debug)]
pub struct Standalone {
    pub name: &'static str,
    pub start: fn(&WorkloadEnv) -> Result<RunningWorkload, Failed>,
    /// Checks the lines of a record, and adds the results to an analysis.
    pub check: fn(&[Value], &mut Analysis) -> io::Result<()>,
}

pub fn named(name: &str) -> Result<&'static Standalone, Failed> {
    let found = ALL.iter().find(|it| it.name == name);
    found.ok_or_else(|| Failed::Other(format!("workload {name} is not registered")))
}

/// Like [`analysis::analyze`], and also checks the records of all registered workloads.
pub fn analyze(path: &Path, ends: &BTreeMap<u32, u64>) -> Result<Analysis, history::Error> {
    let mut found = analysis::analyze(path, ends)?;
    for workload in ALL {
        if let Some(record) = history::lines(&path_of(path, workload.name))? {
            found.cases.count(workload.name, "records", 1);
            (workload.check)(&record, &mut found)?;
        }
    }
    for workload in super::http::ALL {
        (workload.check)(path, &mut found)?;
    }
    Ok(found)
}

fn start<S: Default + Send + Sync + 'static, R: Debug + Send + 'static>(
    name: &str,
    env: &WorkloadEnv,
    step: fn(&mut Caller<S>) -> BoxFuture<'_, R>,
) -> Result<RunningWorkload, Failed> {
    let salt =
        name.bytes().fold(0, |salt, byte| rowlock_proto::shard::mix64(salt ^ u64::from(byte)));
    let mut driver = Driver::new(env, env.record(name)?, salt, S::default());
    driver.spawn(CALLERS, &PACE, step);
    Ok(driver.ending_with(|_, _, _| async { Ok(()) }))
}

fn check<A: DeserializeOwned + Debug, T: DeserializeOwned + Debug>(
    name: &'static str,
    record: &[Value],
    check: Check<A, T>,
    found: &mut Analysis,
) -> io::Result<()> {
    let lines: Vec<Line<A, T, ()>> =
        record.iter().map(Line::deserialize).collect::<Result<_, _>>()?;
    let misplaced = witness::calls(&lines);
    let (mut calls, mut done) = (Vec::new(), 0);
    for line in lines {
        let Line::Call(call) = line else { continue };
        let (start_ns, end_ns, outcome) = (call.start_ns, call.end_ns, call.end.outcome());
        done += usize::from(found.hear(Asked { start_ns, end_ns, outcome }));
        calls.push(call);
    }
    found.answered.insert(Workload::Standalone(name), done);
    found.violations.extend(check(&calls).into_iter().chain(misplaced));
    if done == 0 {
        let idle = Violation::new(name, "no call succeeded".to_owned());
        found.violations.push(Violation { undecided: true, ..idle });
    }
    Ok(())
}
