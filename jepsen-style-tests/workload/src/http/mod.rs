//! Workloads that need real API servers. Every run has them by default.
//!
//! Owns: their registry, which `run` and `check` read. Must not: know what any of them does.
//!
//! A module is named after its workload and its record. It has a description `ABOUT`, a function `start`, and a function
//! `check`, which gets the recorded calls and faults, and counts its cases.

use std::io;
use std::path::Path;
use std::sync::Arc;

use api_testing::stripe_double::Psp;
use futures_util::future::BoxFuture;
use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::history::{self, Asked};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::{Call, Line, path_of};
use serde::de::DeserializeOwned;

use super::driver::{Events, Failed, RunningWorkload, WorkloadEnv};
use super::web::Web;
use super::web::mail_server::MailServer;

macro_rules! register {
    ($(mod $name:ident;)*) => {
        $(mod $name;)*

        pub const ALL: &[Registered] = &[$({
            const WORKLOAD: Workload = Workload::Http(stringify!($name), $name::ABOUT);
            Registered {
                workload: WORKLOAD,
                start: |env, services| Box::pin($name::start(env, services)),
                check: |history, found| check(WORKLOAD, history, $name::check, found),
            }
        }),*];
    };
}

register! {
    mod delivery;
    mod engine;
    mod orders;
    mod seasons;
}

/// The API servers of a run, and the test doubles that they call.
#[derive(Clone, Debug)]
pub struct Services {
    pub web: Arc<Web>,
    pub psp: Arc<Psp>,
    pub mail: Arc<MailServer>,
    /// Events whose payments the `money` workload leaves to others.
    pub foreign: Arc<Events>,
}

type Starting<'a> = BoxFuture<'a, Result<RunningWorkload, Failed>>;

/// A registered workload.
#[derive(Debug)]
pub struct Registered {
    pub workload: Workload,
    pub start: for<'a> fn(&'a WorkloadEnv, &'a Services) -> Starting<'a>,
    /// Checks its record beside a history, if there is one, and adds the results to an analysis.
    pub check: fn(&Path, &mut Analysis) -> io::Result<()>,
}

pub fn workloads() -> impl Iterator<Item = Workload> {
    ALL.iter().map(|it| it.workload)
}

pub fn named(name: &str) -> Result<&'static Registered, Failed> {
    let found = ALL.iter().find(|it| it.workload.as_str() == name);
    found.ok_or_else(|| Failed::Other(format!("workload {name} is not registered")))
}

fn check<A: DeserializeOwned, T: DeserializeOwned>(
    workload: Workload,
    history: &Path,
    check: impl Fn(&[Call<A, T>], &FaultLog, &mut Cases) -> Vec<Violation>,
    found: &mut Analysis,
) -> io::Result<()> {
    let record = path_of(history, workload.as_str());
    let Some(lines) = history::lines::<Line<A, T, ()>>(&record)? else { return Ok(()) };
    let (mut calls, mut done) = (Vec::new(), 0);
    for line in lines {
        let Line::Call(call) = line else { continue };
        // The other lines only complete the record.
        if call.way == Way::Http {
            let (start_ns, end_ns, outcome) = (call.start_ns, call.end_ns, call.end.outcome());
            done += usize::from(found.hear(Asked { start_ns, end_ns, outcome }));
        }
        calls.push(call);
    }
    found.answered.insert(workload, done);
    let faults = FaultLog::read(&FaultLog::path_of(history))?;
    found.violations.extend(check(&calls, &faults, &mut found.cases));
    Ok(())
}
