//! The verdict on the histories of the order model.
//!
//! Owns: the format of `history.orders.jsonl`. Must not: judge an answer. The model does that while it runs, since each
//! step depends on the answers before it, and the record has its result.

use serde::{Deserialize, Serialize};

use super::Violation;
use super::cases::Cases;
use super::record::{Call, End};

const CHECK: &str = "orders";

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
    /// The loss that left the next state undecided.
    pub undecided: Option<String>,
    /// The changes and the emails.
    pub log: Vec<String>,
    /// The model's orders, if the history ended early.
    pub state: String,
}

pub fn check(calls: &[Call<Ask, Response>], cases: &mut Cases) -> Vec<Violation> {
    let (mut found, mut checked) = (Vec::new(), 0);
    for Call { of, end, end_ns, .. } in calls {
        let End::Done(Response::Ended(ended)) = end else { continue };
        let undecided = usize::from(ended.undecided.is_some());
        cases.count(
            CHECK,
            "states",
            ended.checked + undecided + usize::from(ended.failed.is_some()),
        );
        cases.tolerate(CHECK, undecided);
        checked += ended.checked;
        if let Some(difference) = &ended.failed {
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
