//! Replays recorded logs. They must always lead to the same state, since a command's effect is part of the format.
//!
//! A changed effect shows here as a different digest, and must be gated on a new cluster version. `UPDATE=1` records
//! the scripts that have no log yet. It never records one again, even if its script has changed.

use std::collections::BTreeMap;
use std::path::Path;

use rowlock_core::codec;
use rowlock_core::{Config, State};

use super::fixture::BOUND_MS;
use super::goldens::file::{self, Entry, Layout, hex, unhex};
use super::goldens::world_of;
use super::script::world_after;

const FILE: &str = "tests/goldens/v1-logs.txt";

/// Scripts and golden states whose logs are recorded. Together they cover every area of the core.
///
/// A restore is not a log entry. The log of a script that has one is replayed as if there had been no restore.
const SCRIPTS: &[&str] = &[
    "access.txt",
    "buyers_limits.txt",
    "cancel_refunds.txt",
    "capture.txt",
    "channels.txt",
    "chargeback_shifts.txt",
    "check_out.txt",
    "check_out_passes.txt",
    "desk_end.txt",
    "doors.txt",
    "email_queue.txt",
    "exchange_paid.txt",
    "expired_days.txt",
    "expiry.txt",
    "failed_late_refund.txt",
    "grace_period.txt",
    "grace_period_repeats.txt",
    "grace_period_states.txt",
    "grace_period_waiting.txt",
    "if_held.txt",
    "late_success.txt",
    "moves.txt",
    "organisations.txt",
    "promotion_refund.txt",
    "purchase_changes.txt",
    "queue.txt",
    "reduced_moves.txt",
    "refund.txt",
    "refund_reports.txt",
    "refund_reports_and_chargebacks.txt",
    "renewals.txt",
    "reschedule.txt",
    "season_cards.txt",
    "transfer_restored.txt",
    "unresolved_payments.txt",
    "v3-combined.txt",
    "v3-plan-changes.txt",
    "v3-seasons.txt",
    "v4-chargeback-shifts.txt",
    "v4-purchases.txt",
    "v4-refund-reports.txt",
    "v4-removed-and-restored.txt",
    "v4-renewals.txt",
    "waitlist.txt",
];

/// `log NAME`, then the log's entries and `digest HEX`, each on a line.
pub(crate) const LOGS: Layout = Layout {
    parse: |lines| {
        let log = |lines: &[&str]| {
            let name = lines[0].strip_prefix("log ").expect("log NAME");
            (name.to_owned(), lines[1..].join("\n"))
        };
        lines.chunk_by(|_, next| !next.starts_with("log ")).map(log).collect()
    },
    print: |(name, log)| format!("log {name}\n{log}\n"),
};

fn record(script: &str) -> String {
    let world = world_of(script).unwrap_or_else(|| world_after(script));
    let entries: Vec<String> = world.log.iter().map(|entry| hex(entry)).collect();
    format!("{}\ndigest {}", entries.join("\n"), hex(&world.state.digest()))
}

/// Applies the entries of a log. Returns the log with the digest that they lead to now.
fn replay(script: &str, log: &str) -> String {
    let (entries, _) = log.rsplit_once("\ndigest ").expect("a log ends with its digest");
    let mut state = State::new(Config { clock_bound_ms: BOUND_MS });
    for (index, entry) in (1..).zip(entries.lines()) {
        let batch = codec::decode_batch(&unhex(entry)).expect(script);
        for command in &batch.commands {
            state.apply(batch.stamp_ms, index, command);
        }
    }
    assert_eq!(state.audit(), Vec::<String>::new(), "{script}");
    format!("{entries}\ndigest {}", hex(&state.digest()))
}

#[test]
fn recorded_logs_replay_to_their_recorded_digests() {
    let path = Path::new(FILE);
    let mut recorded: BTreeMap<_, _> = file::read(path, &LOGS).into_iter().collect();
    let replayed = |&script: &&str| {
        let log = recorded.remove(script).unwrap_or_else(|| record(script));
        (script.to_owned(), replay(script, &log))
    };
    let logs: Vec<Entry> = SCRIPTS.iter().map(replayed).collect();
    file::check(path, &LOGS, &logs);
}
