//! The verdict on the histories of the order model.
//!
//! Owns: the format of `history.orders.jsonl`. Must not: judge an answer. The model does that while it runs, since each
//! step depends on the answers before it, and the record has its result.
//!
//! Invariant: the loss of a payment's risk score is undecided only if a fault can explain it.

use rowlock_jepsen_base::history::faults::FaultLog;
use serde::{Deserialize, Serialize};

use super::Violation;
use super::cases::Cases;
use super::expiry::SETTLE_NS;
use super::record::{Call, End};

const CHECK: &str = "orders";
/// A payment that took this long may have given up on the cluster or the provider, even without a fault.
const TIMEOUT_NS: u64 = 5_000_000_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// One copy of a request. Reads have an empty key.
    Request { server: usize, line: String, key: String },
    /// A whole history.
    History,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    Ended(Ended),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Ended {
    /// Number of states in which all views agreed with the model.
    pub checked: usize,
    /// The difference from the model in the next state.
    pub failed: Option<String>,
    /// The loss of a risk score, which left the next state undecided.
    pub undecided: Option<String>,
    /// True if the payment provider had faults, which the fault log does not list.
    #[serde(default)]
    pub provider_fails: bool,
    /// The changes and the emails.
    pub log: Vec<String>,
    /// The model's orders, if the history ended early.
    pub state: String,
}

/// Returns true if a fault can have caused the loss that ended `history`.
fn is_explained(
    history: &Call<Ask, Response>,
    ended: &Ended,
    calls: &[Call<Ask, Response>],
    faults: &FaultLog,
) -> bool {
    let has_fault = |from_ns: u64, to_ns: u64| {
        !faults.quiet(from_ns.saturating_sub(SETTLE_NS), to_ns)
            || faults.may_kill_api(from_ns, to_ns)
    };
    let mut payments = calls.iter().filter(|it| {
        it.of == history.of
            && matches!(&it.ask, Ask::Request { line, .. } if line.ends_with("/payment"))
    });
    ended.provider_fails
        || payments.any(|it| {
            has_fault(it.start_ns, it.end_ns) || it.end_ns.saturating_sub(it.start_ns) >= TIMEOUT_NS
        })
}

pub fn check(
    calls: &[Call<Ask, Response>],
    faults: &FaultLog,
    cases: &mut Cases,
) -> Vec<Violation> {
    let (mut found, mut checked) = (Vec::new(), 0);
    for call in calls {
        let Call { of, end: End::Done(Response::Ended(ended)), end_ns, .. } = call else {
            continue;
        };
        let stop = ended.failed.as_ref().or(ended.undecided.as_ref());
        let is_undecided = ended.undecided.is_some() && is_explained(call, ended, calls, faults);
        cases.count(CHECK, "states", ended.checked + usize::from(stop.is_some()));
        cases.tolerate(CHECK, usize::from(is_undecided));
        checked += ended.checked;
        if let Some(difference) = stop.filter(|_| !is_undecided) {
            let what = format!(
                "{of} differs from the order model at step {}: {difference}",
                ended.checked
            );
            let state = [("steps", &ended.log.join("\n")), ("orders", &ended.state)];
            found.push(Violation::new(CHECK, what).at(*end_ns).with_state(state));
        }
    }
    if checked == 0 && found.is_empty() {
        found.push(Violation::new("coverage", "the order model checked no state".to_owned()));
    }
    found
}
