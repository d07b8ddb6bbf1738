//! The short form of a report, with which `rowctl status` and `top` end. It comes from the same checks as `doctor`'s.

use jiff::Timestamp;
use serde::Serialize;

use super::{Report, Severity};
use crate::diagnosis::api_servers::{self, ApiServer};
use crate::diagnosis::commands::Commands;
use crate::diagnosis::facts::Facts;

#[derive(Debug, Serialize)]
pub struct Summary {
    pub api_servers: Vec<ApiServer>,
    /// Causes come before their effects.
    pub faults: Vec<Fault>,
    #[serde(skip)]
    now: Timestamp,
    /// The command that says more.
    #[serde(skip)]
    doctor: String,
}

#[derive(Debug, Serialize)]
pub struct Fault {
    pub kind: String,
    what: String,
}

impl Summary {
    pub fn of(facts: &Facts) -> Self {
        let Report { mut findings, api_servers, .. } = Report::of(facts);
        findings.retain(|finding| finding.severity == Severity::Fault);
        // One round of answers can't tell a lasting lack of a leader from an election.
        if facts.earlier.0.is_empty() {
            findings.retain(|finding| finding.kind != "no-leader");
        }

        let faults = findings.into_iter().map(|it| Fault { kind: it.kind, what: it.what });
        Self {
            api_servers,
            faults: faults.collect(),
            now: facts.now,
            doctor: Commands::new(facts).rowctl("doctor"),
        }
    }

    /// Formats up to `rows_max` API servers, followed by a blank line. Without any, the text is empty.
    pub fn api_servers_text(&self, rows_max: usize) -> String {
        api_servers::text(&self.api_servers, self.now, rows_max)
    }

    /// Returns one line. It never calls the cluster healthy, since `doctor` checks more. `has_problems` is true if the
    /// caller has shown something that may pass by itself.
    pub fn verdict(&self, has_problems: bool) -> String {
        let doctor = &self.doctor;
        let Some((first, others)) = self.faults.split_first() else {
            return match has_problems {
                true => format!("If this lasts, run `{doctor}`."),
                false => format!("A quick check finds no fault. `{doctor}` checks more."),
            };
        };

        let more = match others.len() {
            0 => String::new(),
            1 => ", and 1 more fault".to_owned(),
            count => format!(", and {count} more faults"),
        };
        format!("Not healthy: {}{more}. Run `{doctor}`.", first.what)
    }
}
