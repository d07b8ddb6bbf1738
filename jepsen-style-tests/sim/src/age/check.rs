//! Checks that keys, holds, sessions and events last as long as the manual says. Pure.
//!
//! - Nothing ends before its time, and a sale never ends.
//! - Nothing that has ended comes back.
//! - At the last look, nothing has outlived its time.

use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::record::{self, End, by_event};
use serde::{Deserialize, Serialize};

pub const CHECK: &str = "age";

/// The span in which something must end, in true milliseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Lifetime {
    pub kept_until_ms: u64,
    pub ended_by_ms: u64,
}

/// The answer to a look. Days may pass between its two times.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sight {
    pub has_ended: bool,
    pub asked_ms: u64,
    pub answered_ms: u64,
}

impl Sight {
    pub(super) const fn outlives(self, lifetime: Lifetime) -> bool {
        !self.has_ended && self.asked_ms > lifetime.ended_by_ms
    }
}

/// One look at an item. The looks at one item don't overlap.
pub type Line = record::Line<Lifetime, Sight, ()>;

/// Returns the first violation of each item.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    if lines.is_empty() {
        return vec![Violation::new(CHECK, "nothing was looked at".to_owned())];
    }
    let first_of = |(item, looks): (&str, record::Event<'_, Lifetime, Sight, ()>)| {
        let mut had_ended = false;
        looks.calls.iter().enumerate().find_map(|(place, call)| {
            let is_last = place + 1 == looks.calls.len();
            let what = match call.end.done() {
                Some(it) if it.has_ended && it.answered_ms < call.ask.kept_until_ms => {
                    "ended early"
                }
                Some(it) if had_ended && !it.has_ended => "came back after its end",
                Some(it) if is_last && it.outlives(call.ask) => "has outlived its time",
                None if matches!(call.end, End::Refused(_)) => "can't be read",
                None if is_last => "can't be read in the end",
                sight => {
                    had_ended |= sight.is_some_and(|it| it.has_ended);
                    return None;
                }
            };
            let what = format!("{item} {what}: {:?}, {:?}", call.ask, call.end);
            Some(
                Violation::new(CHECK, what)
                    .at(call.end_ns)
                    .with("lifetime", &call.ask)
                    .with("had ended", &had_ended),
            )
        })
    };
    by_event(lines).into_iter().filter_map(first_of).collect()
}
