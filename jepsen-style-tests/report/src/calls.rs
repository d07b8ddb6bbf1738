//! The calls of all workloads in one form, for listing them beside a finding.

use std::path::Path;

use rowlock_jepsen_base::history::workloads::{WEB_CROWD, Workload};
use rowlock_jepsen_base::history::{self, Asked, Operation, Outcome};
use rowlock_jepsen_checker::record::{Line, path_of};
use rowlock_jepsen_checker::{Violation, crowd};
use serde::{Deserialize as _, Serialize};
use serde_json::Value;

/// Most calls that are listed for one finding.
const LISTED_MAX: usize = 400;

/// One call, with its request and answer as text.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Call {
    /// The event, or whatever else its workload is about.
    of: String,
    /// The booking or user that it names.
    #[serde(skip)]
    subject: Option<String>,
    start_ns: u64,
    end_ns: Option<u64>,
    outcome: Outcome,
    text: String,
}

impl Call {
    pub fn of_operation(operation: &Operation) -> Self {
        let value = serde_json::to_string(&operation.value).unwrap_or_default();
        Self {
            of: operation.key.clone(),
            subject: operation.value.booking.clone(),
            start_ns: operation.invoke_ns,
            end_ns: operation.return_ns,
            outcome: operation.outcome,
            text: format!("{:?} {value}", operation.f),
        }
    }

    /// Returns `None` for lines that are no calls, such as changes in the feed.
    pub fn of_line(line: &Value) -> Option<Self> {
        if let Ok(Line::<Value, Value, Value>::Call(call)) = Line::deserialize(line) {
            let text = format!("{} → {}", call.ask, serde_json::to_string(&call.end).ok()?);
            let (start_ns, end_ns, outcome) =
                (call.start_ns, Some(call.end_ns), call.end.outcome());
            let subject = call.ask.get("subject").and_then(Value::as_str).map(str::to_owned);
            return Some(Self { of: call.of, subject, start_ns, end_ns, outcome, text });
        }
        let crowd::Line { event, booking, start_ns, end_ns, outcome, .. } =
            crowd::Line::deserialize(line).ok()?;
        Some(Self {
            of: event,
            subject: booking,
            start_ns,
            end_ns: Some(end_ns),
            outcome,
            text: line.to_string(),
        })
    }

    pub fn asked(&self) -> Option<Asked> {
        Some(Asked { start_ns: self.start_ns, end_ns: self.end_ns?, outcome: self.outcome })
    }
}

/// Returns the operations of a history, and the calls in the records of these workloads.
pub fn read<'a>(
    path: &Path,
    operations: &[Operation],
    workloads: impl Iterator<Item = &'a Workload>,
) -> std::io::Result<Vec<Call>> {
    let mut calls: Vec<Call> = operations.iter().map(Call::of_operation).collect();
    for name in workloads.map(|it| it.as_str()).chain([WEB_CROWD]) {
        let record = history::lines(&path_of(path, name))?.unwrap_or_default();
        calls.extend(record.iter().filter_map(Call::of_line));
    }
    Ok(calls)
}

/// Returns the calls on the subjects that a finding mentions, by their start. Of too many, the nearest in time stay.
pub(super) fn related<'a>(calls: &'a [Call], violation: &Violation) -> Vec<&'a Call> {
    let is_mentioned = |call: &&Call| {
        call.subject
            .iter()
            .chain([&call.of])
            .any(|name| !name.is_empty() && violation.what.contains(name))
    };
    let mut related: Vec<&Call> = calls.iter().filter(is_mentioned).collect();
    related.sort_by_key(|call| call.start_ns.abs_diff(violation.at_ns.unwrap_or(u64::MAX)));
    related.truncate(LISTED_MAX);
    related.sort_by_key(|call| call.start_ns);
    related
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finding_that_names_a_booking_lists_only_its_calls() {
        let calls = ["b-1", "b-2"].map(|subject| {
            let ask = json!({"request": "release", "subject": subject});
            let call =
                json!({"of": "e-1", "ask": ask, "end": "unknown", "start_ns": 1, "end_ns": 2});
            Call::of_line(&json!({ "call": call })).unwrap()
        });
        let listed = |what: &str| related(&calls, &Violation::new("ledger", what.to_owned())).len();
        assert_eq!(["b-2 is lost", "e-1 is oversold", "b-3 is lost"].map(listed), [1, 2, 0]);
    }
}
