//! Promises of the runbooks that the workloads' own checkers can't see.
//!
//! - Every shard sells while a zone is lost or a node is rebuilt, and after each runbook.
//! - A sealed cluster answers nothing, and its log stays where the successor took it over.
//! - A sale that reached the survivor of a lost majority is in the cluster that is restored from it.
//! - After a renewal, every server uses its new certificate.
//!
//! The workloads go on across a take-over, so their checkers find whatever it loses. An answer's revision tells which
//! cluster gave it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_base::history::{Operation, Outcome};
use rowlock_proto::backup::restores;
use serde::{Deserialize, Serialize};

use super::cases::Cases;
use super::{Violation, describe, record};

const CHECK: &str = "recovery";
/// Renewals are counted apart, so that a verdict shows how many servers were looked at.
pub const CERTIFICATES: &str = "certificates";
const REPORTED_MAX: usize = 5;

/// One observation during a runbook.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A purchase that was repeated for a long time.
    Sale { shard: u32, at_ns: u64, when: String, error: Option<String> },
    /// A shard of a cluster that has handed over.
    Sealed {
        shard: u32,
        /// The seal was complete at this time.
        at_ns: u64,
        /// The successor has the changes up to this revision.
        revision: u64,
        /// Revision after a restart of the old nodes, and more requests.
        last_revision: u64,
        /// True if it then refused a command and a query as sealed.
        refuses: bool,
    },
    /// An event's paid bookings before a majority was lost, and in the restored cluster.
    Survived { event: String, acknowledged: BTreeSet<String>, restored: BTreeSet<String> },
    /// A server after a renewal. Certificates are known by their expiry, in seconds since 1970.
    Renewed {
        server: String,
        at_ns: u64,
        /// The fault during which the files were replaced.
        during: Kind,
        old_expiry_s: u64,
        new_expiry_s: u64,
        /// Of the last certificate that the server showed in a long wait for the new one.
        used_expiry_s: Option<u64>,
    },
}

/// Returns the path of the record, which lies beside the history.
pub fn path_of(history: &Path) -> PathBuf {
    record::path_of(history, CHECK)
}

pub fn check(lines: &[Line], operations: &[Operation], cases: &mut Cases) -> Vec<Violation> {
    let mut found = Vec::new();
    for line in lines {
        if matches!(line, Line::Renewed { .. }) {
            cases.count(CERTIFICATES, "servers", 1);
        } else {
            cases.count(CHECK, "observations", 1);
        }

        match line {
            Line::Renewed { server, at_ns, during, old_expiry_s, new_expiry_s, used_expiry_s } => {
                let fault = renewal_fault(*old_expiry_s, *new_expiry_s, *used_expiry_s);
                found.extend(fault.map(|fault| {
                    let what = format!("after a renewal during {during}, {server} {fault}");
                    Violation::new(CERTIFICATES, what).at(*at_ns).with("renewal", line)
                }));
            }
            Line::Sale { shard, at_ns, when, error } => found.extend(error.iter().map(|error| {
                let what = format!("shard {shard} sold nothing {when}: {error}");
                Violation::new(CHECK, what).at(*at_ns)
            })),
            &Line::Sealed { shard, at_ns, revision, last_revision, refuses } => {
                let mut tell = |what: String| {
                    let what =
                        format!("shard {shard} was sealed at revision {revision}, but {what}");
                    found.push(Violation::new(CHECK, what).at(at_ns).with("seal", line));
                };
                if last_revision > revision {
                    tell(format!("went on to {last_revision}"));
                }
                if !refuses {
                    tell("did not refuse requests after a restart".to_owned());
                }
                let is_late = |operation: &&Operation| {
                    operation.at.is_some_and(|at| {
                        (at.shard, restores(at.revision)) == (shard, restores(revision))
                            && (at.revision > revision || operation.invoke_ns > at_ns)
                    })
                };
                for operation in operations.iter().filter(is_late).take(REPORTED_MAX) {
                    tell(format!("answered later: {}", describe(operation)));
                }
                found.extend(unread(revision, operations).filter(|_| shard == 0));
            }
            Line::Survived { event, acknowledged, restored } => {
                let lost = Vec::from_iter(acknowledged.difference(restored).take(REPORTED_MAX));
                if !lost.is_empty() {
                    let what = format!("event {event} lacks sales that the survivor had: {lost:?}");
                    found.push(
                        Violation::new(CHECK, what)
                            .with("acknowledged", acknowledged)
                            .with("restored", restored),
                    );
                }
            }
        }
    }
    found
}

fn renewal_fault(old_s: u64, new_s: u64, used_s: Option<u64>) -> Option<&'static str> {
    match used_s {
        _ if new_s <= old_s => Some("got no certificate that lasts longer"),
        None => Some("showed no certificate"),
        Some(used_s) if used_s == new_s => None,
        Some(used_s) if used_s == old_s => Some("still uses the old certificate"),
        Some(_) => Some("uses neither the old certificate nor the new one"),
    }
}

/// The other checkers say nothing about a take-over unless the history has answers from before and after it.
fn unread(sealed: u64, operations: &[Operation]) -> Option<Violation> {
    let done = operations.iter().filter(|it| it.outcome == Outcome::Done).filter_map(|it| it.at);
    let sides: BTreeSet<bool> = done.map(|at| restores(at.revision) > restores(sealed)).collect();
    let what = "the history does not have answers from both sides of a take-over";
    (sides.len() < 2).then(|| Violation::new("coverage", what.to_owned()))
}
