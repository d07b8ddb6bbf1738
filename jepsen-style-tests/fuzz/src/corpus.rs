//! Valid inputs to begin with: the golden files of the formats, and output of the encoders.

use rowlock_core::{Config, RecordKey, State};

/// Golden files that pin the format, each a state with records of its kinds.
const GOLDENS: &[&str] = &[
    include_str!("../../../raft-store/core/tests/goldens/v1.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-accounts.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-blocked.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-buyers.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-capacities.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-cluster.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-consumers.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-corrected.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-desk.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-doors.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-exchange.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-languages.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-life.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-money.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-organisations.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-papers.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-places.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-queue.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-requests.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-retention.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-returns.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-risk.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-shifts.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-terms.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-texts.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-types.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-user-lists.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-waitlist.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-webhooks.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v1-zones.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-buyer-rules.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-budgets.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-collection.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-grace-period.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-adjustments.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-attributes.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-imports.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v2-sale-ends.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-access.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-combined.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-consumers.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-email-queue.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-moves.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-numbering.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-plan-changes.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-requests.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v3-seasons.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v4-chargeback-shifts.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v4-purchases.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v4-refund-reports.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v4-removed-and-restored.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v4-renewals.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v5-operations.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v5-reservations.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v5-season-records.txt"),
    include_str!("../../../raft-store/core/tests/goldens/v5-settings-history.txt"),
];

/// Golden files without a state: a batch for every command, and a feed row for every kind of change.
pub(super) const EVERY_COMMAND: &str =
    include_str!("../../../raft-store/core/tests/goldens/v1-every-command.txt");
pub(super) const EVERY_CHANGE: &str =
    include_str!("../../../raft-store/core/tests/goldens/v1-every-change.txt");

/// Returns all values of a golden file.
pub(super) fn values(golden: &'static str) -> impl Iterator<Item = Vec<u8>> {
    lines(golden).map(|(_, bytes)| bytes)
}

/// Name and bytes of each line of a file.
fn lines(golden: &'static str) -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    golden.lines().filter_map(|line| {
        let (name, bytes) = line.split_once(" = ")?;
        Some((name, hex::decode(bytes).ok()?))
    })
}

/// Returns all values whose names begin with `prefix`.
pub(super) fn named(prefix: &str) -> Vec<Vec<u8>> {
    let all = GOLDENS.iter().flat_map(|golden| lines(golden));
    all.filter(|(name, _)| name.starts_with(prefix)).map(|(_, bytes)| bytes).collect()
}

/// Rows of a state: key and value.
pub(super) type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// The rows of each file's state.
pub(super) fn states() -> Vec<Rows> {
    let row = |(name, value): (&str, Vec<u8>)| {
        Some((hex::decode(name.strip_prefix("record ")?).ok()?, value))
    };
    GOLDENS.iter().map(|golden| lines(golden).filter_map(row).collect()).collect()
}

/// Loads a state from rows.
pub(super) fn load(rows: &Rows) -> Result<State, String> {
    let mut state = State::new(Config::default());
    for (key, value) in rows {
        let key = RecordKey::from_bytes(key).ok_or("a key of no record")?;
        state.load_record(key, value).map_err(|error| error.to_string())?;
    }
    state.finish_load().map_err(|error| error.to_string())?;
    Ok(state)
}

/// A field of a protobuf message: a number, or bytes.
pub(super) fn number(field: u32, value: u64) -> Vec<u8> {
    let mut out = varint(u64::from(field) << 3);
    out.extend(varint(value));
    out
}

pub(super) fn bytes(field: u32, value: &[u8]) -> Vec<u8> {
    let mut out = varint((u64::from(field) << 3) | 2);
    out.extend(delimited(value));
    out
}

/// Returns a message with its length in front.
pub(super) fn delimited(value: &[u8]) -> Vec<u8> {
    let mut out = varint(value.len() as u64);
    out.extend_from_slice(value);
    out
}

fn varint(mut value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    while value > 0x7f {
        out.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.push(value.to_le_bytes()[0]);
    out
}

/// Returns messages that have one field each, numbered by `fields`. The field holds one of `ids` as in the messages of
/// our services, alone or with other values. The target leaves out messages without a meaning.
pub(super) fn messages(fields: &[u32], ids: &[&[u8]]) -> Vec<Vec<u8>> {
    let mut bodies = vec![Vec::new(), number(1, 3)];
    for id in ids {
        let id = bytes(1, id);
        for rest in [Vec::new(), number(2, 2), bytes(2, &[0, 1]), bytes(2, b"text"), bytes(3, b"r")]
        {
            bodies.push([id.clone(), rest].concat());
        }
    }
    let nested = (1..=12).flat_map(|field| bodies.iter().map(move |body| bytes(field, body)));
    let all: Vec<Vec<u8>> = bodies.iter().cloned().chain(nested).collect();
    fields.iter().flat_map(|&field| all.iter().map(move |body| bytes(field, body))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Complete logs have another format.
    const LOGS: [&str; 2] = ["v1-logs.txt", "v4-released-rules.txt"];

    #[test]
    fn no_golden_file_is_left_out() {
        let files = std::fs::read_dir("../../raft-store/core/tests/goldens")
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        let used = GOLDENS.len() + [EVERY_COMMAND, EVERY_CHANGE].len();
        assert_eq!(files.filter(|name| LOGS.iter().all(|logs| name != logs)).count(), used);
    }
}
