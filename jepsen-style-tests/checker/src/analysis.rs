//! Checks a history and the records beside it, from the files alone.
//!
//! Owns: which record goes to which check. Must not: talk to a cluster.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::Path;

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::workloads::{WEB_CARTS, WEB_CROWD, Workload};
use rowlock_jepsen_base::history::{self, Asked, Entry, Operation, Outcome};
use serde::de::DeserializeOwned;

use crate::cases::Cases;
use crate::coverage::{self, Counts};
use crate::deadline::{self, Timed, Way};
use crate::feed::{self, Evidence};
use crate::record::{self, Line};
use crate::{
    Violation, accounts, blind, conservation, crowd, money, office, queue, recovery, restore,
    tickets, user_list, waitlist, witness,
};

/// Result of checking a history.
#[derive(Debug, Default)]
pub struct Analysis {
    pub operations: Vec<Operation>,
    pub violations: Vec<Violation>,
    /// Number of calls done, or feed lines shown, of each workload that has a record.
    pub answered: BTreeMap<Workload, usize>,
    pub counts: Counts,
    pub cases: Cases,
    /// When callers asked and were answered, over all workloads.
    pub asked: Vec<Asked>,
}

/// Runs every check. `ends` are the last revisions of the shards, as far as they are known.
pub fn analyze(path: &Path, ends: &BTreeMap<u32, u64>) -> Result<Analysis, history::Error> {
    let faults = FaultLog::read(&FaultLog::path_of(path))?;
    let mut found = Analysis::default();
    found.take(Workload::Cart, &history::read(path)?)?;
    let registers = record::path_of(path, Workload::SeatRegister.as_str());
    if registers.is_file() {
        found.take(Workload::SeatRegister, &history::read(&registers)?)?;
    }
    let shown = history::lines::<feed::Line>(&feed::path_of(path))?;
    let evidence = shown.as_deref().map(Evidence::of).unwrap_or_default();
    crate::forget_times(&mut found.operations, &faults);
    let Analysis { operations, violations, cases, .. } = &mut found;
    violations.extend(crate::check_without_search(operations, &faults, &evidence, cases));
    cases.count("blind", "events", crate::by_key(operations).len());
    violations.extend(blind::check(operations));
    if let Some(lines) = history::lines(&record::path_of(path, restore::RECORD))? {
        let feed = shown.as_deref().unwrap_or_default();
        violations.extend(restore::check(&lines, operations, feed, cases));
    }
    if let Some(lines) = history::lines(&record::path_of(path, restore::sales::RECORD))? {
        violations.extend(restore::sales::check(&lines, cases));
    }
    if let Some(lines) = shown {
        found.cases.count("feed", "shards", feed::shards(&lines));
        found.violations.extend(feed::check(&lines, &found.operations, ends));
        found.answered.insert(Workload::Watch, lines.len());
    }
    if let Some(lines) = history::lines::<crowd::Line>(&crowd::path_of(path))? {
        let done = found.crowd(&lines, Way::Cluster);
        found.answered.insert(Workload::Crowd, done);
    }
    found.read(path, Workload::Waitlist, waitlist::check, waitlist::Ask::is_work)?;
    found.read(path, Workload::Queue, queue::check, queue::Ask::is_work)?;
    found.read(path, Workload::Money, money::check, money::Ask::is_work)?;
    found.read(path, Workload::Conservation, conservation::check, conservation::Ask::is_work)?;
    found.read(path, Workload::UserList, user_list::check, user_list::Ask::is_work)?;
    found.read(path, Workload::Office, office::check, office::Ask::is_work)?;
    found.read(path, Workload::Accounts, accounts::check, |_| true)?;
    let porcupine = |lines: &[tickets::Line]| tickets::check(lines, path, tickets::SEARCH_MAX);
    found.read(path, Workload::Tickets, porcupine, |_| true)?;
    let web = record::path_of(path, WEB_CARTS);
    if web.is_file() {
        found.over_http(&web, &faults)?;
    }
    let crowd_over_http = record::path_of(path, WEB_CROWD);
    if let Some(lines) = history::lines::<crowd::Line>(&crowd_over_http)? {
        let done = found.crowd(&lines, Way::Http);
        found.violations.extend(coverage::unheard("the crowd over HTTP", lines.len(), done));
    }
    let runbooks = history::lines(&recovery::path_of(path))?.unwrap_or_default();
    found.violations.extend(recovery::check(&runbooks, &found.operations, &mut found.cases));
    found.cases.count("deadline", "calls", found.asked.len());
    // A single simulation may get little done because of its faults.
    if faults.recorded && faults.unrest.is_empty() {
        found.violations.extend(coverage::check(found.counts, &faults));
    }
    Ok(found)
}

impl Analysis {
    /// Takes the operations of a history, which are checked together with those of all others.
    fn take(&mut self, workload: Workload, entries: &[Entry]) -> Result<(), history::Error> {
        self.violations.extend(deadline::check(entries, Way::Cluster));
        self.asked.extend(history::asked(entries));
        let operations = history::operations(entries)?;
        let done = self.count(&operations);
        self.answered.insert(workload, done);
        self.operations.extend(operations);
        Ok(())
    }

    /// Counts the requests of callers, without the reads that end a run. Returns the number of requests that were
    /// done.
    fn count(&mut self, operations: &[Operation]) -> usize {
        let mut done = 0;
        for operation in operations.iter().filter(|operation| !operation.value.last) {
            self.counts.count(operation.outcome);
            done += usize::from(operation.outcome == Outcome::Done);
        }
        done
    }

    /// Carts over HTTP. Their answers don't name the place within a log entry, so they can't be replayed; the rest of
    /// their positions is checked.
    fn over_http(&mut self, path: &Path, faults: &FaultLog) -> Result<(), history::Error> {
        let entries = history::read(path)?;
        self.violations.extend(deadline::check(&entries, Way::Http));
        self.asked.extend(history::asked(&entries));
        let operations = history::operations(&entries)?;
        let done = self.count(&operations);
        self.violations.extend(coverage::unheard("carts over HTTP", operations.len(), done));
        self.violations.extend(crate::check_answers(&operations, faults, &mut self.cases));
        self.cases.count("blind", "events", crate::by_key(&operations).len());
        self.violations.extend(witness::places(&operations));
        self.violations.extend(blind::check(&operations));
        Ok(())
    }

    /// Checks the record of a crowd. Returns the number of its requests that were done.
    fn crowd(&mut self, lines: &[crowd::Line], way: Way) -> usize {
        use crowd::Function::{Last, Open};
        self.cases.count("crowd", "records", 1);
        self.violations.extend(crowd::check(lines));
        self.violations.extend(deadline::crowd(lines, way));
        self.violations.extend(witness::crowd(lines));
        let mut done = 0;
        for line in lines.iter().filter(|line| !matches!(line.f, Open | Last)) {
            let asked =
                Asked { start_ns: line.start_ns, end_ns: line.end_ns, outcome: line.outcome };
            done += usize::from(self.hear(asked));
        }
        done
    }

    /// Counts a request. Returns true if it was done.
    pub fn hear(&mut self, asked: Asked) -> bool {
        self.counts.count(asked.outcome);
        self.asked.push(asked);
        asked.outcome == Outcome::Done
    }

    /// Checks the record of a workload, if there is one. `is_work` is true for requests of users, and false for those
    /// that only complete the record.
    fn read<A, T, C>(
        &mut self,
        history: &Path,
        workload: Workload,
        check: impl Fn(&[Line<A, T, C>]) -> Vec<Violation>,
        is_work: fn(&A) -> bool,
    ) -> std::io::Result<()>
    where
        A: Debug + Timed,
        T: Debug,
        Line<A, T, C>: DeserializeOwned,
    {
        let path = record::path_of(history, workload.as_str());
        let Some(lines) = history::lines::<Line<A, T, C>>(&path)? else { return Ok(()) };
        if workload == Workload::Tickets {
            self.cases.count(tickets::CHECK, "events", record::by_event(&lines).len());
        } else {
            self.cases.count(workload.as_str(), "records", 1);
        }
        self.violations.extend(check(&lines));
        // A user's list is put together from several shards: it has no position in any of them. Tickets are
        // judged by real time alone.
        if !matches!(workload, Workload::UserList | Workload::Tickets) {
            self.violations.extend(witness::calls(&lines));
        }
        let mut done = 0;
        for line in &lines {
            let Line::Call(call) = line else { continue };
            if is_work(&call.ask) {
                self.violations.extend(deadline::call(call));
                let (start_ns, end_ns, outcome) = (call.start_ns, call.end_ns, call.end.outcome());
                done += usize::from(self.hear(Asked { start_ns, end_ns, outcome }));
            }
        }
        self.answered.insert(workload, done);
        Ok(())
    }
}
