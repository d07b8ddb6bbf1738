//! Records the calls of parts whose checks need no record, so that a report can list them beside a finding.

use std::fmt::{Debug, Display};
use std::io::Write as _;

use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_workload::record::Record;
use serde::Serialize;

/// Enough of an answer for its ids and its state.
const SHOWN_BYTES: usize = 240;

#[derive(Clone, Debug, Serialize)]
struct Ask {
    request: &'static str,
    /// The booking or user. A report lists the call beside each finding that names it.
    subject: String,
}

/// A call that has begun. It is recorded when it is dropped, so one whose caller dies has an unknown outcome.
#[derive(Debug)]
pub(super) struct OpenCall<'a> {
    record: &'a Record,
    call: Call<Ask, String>,
}

impl<'a> OpenCall<'a> {
    pub(super) fn begin(
        record: &'a Record,
        of: impl Display,
        request: &'static str,
        subject: impl Display,
    ) -> Self {
        let call = Call::new(of, Ask { request, subject: subject.to_string() }, End::Unknown);
        Self { record, call: Call { start_ns: record.clock().now_ns(), ..call } }
    }

    pub(super) fn end(mut self, end: End<String>) {
        self.call.end = end;
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        self.record.ended(self.call.clone());
    }
}

/// Returns the beginning of an answer as text.
pub(super) fn shown(answer: &impl Debug) -> String {
    let mut text = [0; SHOWN_BYTES];
    // A full buffer ends the formatting with an error.
    drop(write!(&mut text[..], "{answer:?}"));
    String::from_utf8_lossy(&text).trim_end_matches('\0').to_owned()
}
