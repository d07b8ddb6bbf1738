//! The change feed against what clients were told: an acknowledged change is in it once, at the place that its answer
//! named; a refused one is not; and all followers are shown the same.
//!
//! Relies on revisions and request keys only, not on anything that the client crate has corrected.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rowlock_jepsen_base::history::{Function, Operation, Outcome, Position};
use rowlock_proto::RequestKey;
use rowlock_proto::backup::restores;
use serde::{Deserialize, Serialize};

use super::{Violation, describe};

const CHECK: &str = "feed";
/// One broken replica would fill pages otherwise.
const FINDINGS_MAX: usize = 50;
/// Number of the step that sells, as contained in the key of a confirmation.
pub const CONFIRM_STEP: u128 = 8;
/// The same for a release.
pub const RELEASE_STEP: u128 = 1;
/// For each request that has several commands under one key, their names. Any other key acts in one entry.
const SHARED_KEYS: [&[&str]; 5] = [
    // A move without a recorded plan: the sale, and then the return or the sale's refund.
    &["confirm-direct", "move-out", "refund-booking"],
    // The rejection of an order in a review.
    &["refund-places", "judge-order"],
    // New codes, once for each ticket.
    &["transfer-ticket"],
    // A chargeback and its reversal, once for each order that has a share of the payment.
    &["mark-chargeback"],
    &["reverse-chargeback"],
];

/// One change as one follower received it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Line {
    pub watcher: u64,
    /// Each time that a watcher asks again, a new session begins.
    pub session: u64,
    pub shard: u32,
    /// Revision that the session began behind.
    pub after: u64,
    pub revision: u64,
    /// Index of the log entry that caused it.
    pub index: u64,
    /// The shard's clock at that entry.
    #[serde(default)]
    pub time_ms: u64,
    /// True if the change removes expired holds: any command that meets them does so.
    #[serde(default)]
    pub expired: bool,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key: Option<String>,
    /// The command's name. Its subject follows after a space if a request may send it for several.
    #[serde(default)]
    pub part: String,
    /// First part of the change's SHA-256.
    pub digest: String,
}

impl Line {
    /// Returns true if somebody's request did it. Changes that a shard makes by itself have no key, or an empty one.
    fn is_asked_for(&self) -> bool {
        let nobody = RequestKey(0).to_string();
        !self.expired && self.key.as_ref().is_some_and(|key| *key != nobody)
    }
}

/// Returns the path of the record of a history's followers: beside it.
pub fn path_of(history: &Path) -> PathBuf {
    super::record::path_of(history, "feed")
}

/// Returns the key, as the feed names it, of the command that caused an operation's effect.
fn key_of(operation: &Operation) -> Option<String> {
    let request = operation.value.request_id.as_deref()?;
    let step = match operation.f {
        Function::Hold => 0,
        Function::Release => RELEASE_STEP,
        Function::Confirm => CONFIRM_STEP,
        Function::Read | Function::Expire => return None,
    };
    let base = request.strip_suffix("-release").or_else(|| request.strip_suffix("-confirm"));
    let key: RequestKey = base.unwrap_or(request).parse().ok()?;
    Some(RequestKey(key.0 ^ step).to_string())
}

/// Returns for each shard the revision up to which its feed was followed from the beginning without a gap.
///
/// Changes that are gone on all replicas can't be shown to anybody: a follower then goes on behind them, in a session
/// of its own. The revisions that a take-over skips are no gap, so an acknowledged change among them counts as lost.
fn whole(lines: &[Line]) -> BTreeMap<u32, u64> {
    let mut sessions: BTreeMap<(u32, u64, u64, u64), u64> = BTreeMap::new();
    for line in lines {
        let session = (line.shard, line.after, line.watcher, line.session);
        let last = sessions.entry(session).or_default();
        *last = line.revision.max(*last);
    }
    let (mut whole, mut broken) = (BTreeMap::new(), BTreeSet::new());
    for ((shard, after, ..), last) in sessions {
        let reached = whole.entry(shard).or_insert(0);
        if after > *reached && restores(after) == restores(*reached) {
            broken.insert(shard);
        } else if !broken.contains(&shard) {
            *reached = last.max(*reached);
        }
    }
    whole
}

/// Effects of requests whose callers were not told, known from a feed that was followed without a hole.
#[derive(Debug, Default)]
pub struct Evidence {
    /// Revision up to which every change of a shard is known.
    whole: BTreeMap<u32, u64>,
    effects: BTreeMap<(u32, String), Position>,
}

impl Evidence {
    pub fn of(lines: &[Line]) -> Self {
        let mut effects = BTreeMap::new();
        for line in lines {
            let Some(key) = line.key.clone().filter(|_| line.is_asked_for()) else { continue };
            let Line { shard, index, revision, time_ms: log_time_ms, .. } = *line;
            // Not recorded, and not needed here: commands are compared by the other fields.
            let term = 0;
            let at = Position { shard, term, index, revision, log_time_ms };
            let known = effects.entry((shard, key)).or_insert(at);
            // One command may cause several changes; the last one completes it.
            let is_later = index == known.index && revision > known.revision;
            if is_later || index < known.index {
                *known = at;
            }
        }
        // Records from before times were kept say too little.
        let is_timed = lines.iter().all(|line| line.time_ms > 0);
        Self { whole: if is_timed { whole(lines) } else { BTreeMap::new() }, effects }
    }

    /// Returns true if all changes up to `revision` are known.
    pub fn knows(&self, shard: u32, revision: u64) -> bool {
        self.whole.get(&shard).is_some_and(|to| *to >= revision)
    }

    /// Returns the position at which a request took effect.
    pub fn place(&self, shard: u32, key: &str) -> Option<Position> {
        self.effects.get(&(shard, key.to_owned())).copied()
    }

    /// Returns the feed's key of the request by which an operation takes effect.
    pub fn key_of(operation: &Operation) -> Option<String> {
        key_of(operation)
    }
}

/// Returns the number of shards that [`check`] looks at.
pub fn shards(lines: &[Line]) -> usize {
    lines.iter().map(|line| line.shard).collect::<BTreeSet<_>>().len()
}

/// Returns the faults of the feed. Shards that nobody followed to `ends`, their last revisions, are reported as such
/// instead.
pub fn check(
    lines: &[Line],
    operations: &[Operation],
    ends: &BTreeMap<u32, u64>,
) -> Vec<Violation> {
    let (mut found, mut gone) = (Vec::new(), Vec::new());
    let whole = whole(lines);
    // `places` are the shards and revisions that the finding is about.
    let mut tell = |places: &[(u32, u64)], what: String| {
        if found.len() < FINDINGS_MAX {
            let shown: Vec<&Line> =
                lines.iter().filter(|it| places.contains(&(it.shard, it.revision))).collect();
            found.push(
                Violation::new(CHECK, what)
                    .with("last revision without a gap, by shard", &whole)
                    .with("changes as followers received them", &shown),
            );
        }
    };
    let mut seen: BTreeMap<(u32, u64), &Line> = BTreeMap::new();
    let mut last: BTreeMap<(u64, u64), u64> = BTreeMap::new();
    for line in lines {
        let session = (line.watcher, line.session);
        let before = last.insert(session, line.revision).unwrap_or(line.after);
        if line.revision != before + 1 {
            tell(
                &[(line.shard, before), (line.shard, before + 1)],
                format!("after revision {before} came {line:?}"),
            );
        }
        let first = seen.entry((line.shard, line.revision)).or_insert(line);
        if (&first.digest, &first.key) != (&line.digest, &line.key) {
            tell(
                &[(line.shard, line.revision)],
                format!("two changes of one revision: {first:?} and {line:?}"),
            );
        }
    }
    let mut followed: BTreeMap<u32, u64> = BTreeMap::new();
    for &(shard, revision) in seen.keys() {
        followed.insert(shard, revision);
    }
    for (shard, to) in &whole {
        let last = followed.get(shard).copied().unwrap_or(0);
        if last > *to {
            gone.push(format!(
                "shard {shard}: what followed revision {to} was gone on all replicas"
            ));
        }
    }
    let mut by_key: BTreeMap<&str, Vec<(u32, u64)>> = BTreeMap::new();
    for (&place, line) in &seen {
        if let Some(key) = line.key.as_ref().filter(|_| line.is_asked_for()) {
            by_key.entry(key).or_default().push(place);
        }
    }
    for (key, places) in &by_key {
        // One command may cause several changes, of which only some name its subject.
        let mut entries: BTreeMap<(u32, u64), &str> = BTreeMap::new();
        for line in places.iter().filter_map(|place| seen.get(place)) {
            let part = entries.entry((line.shard, line.index)).or_default();
            *part = line.part.as_str().max(*part);
        }
        if entries.len() > 1 && !is_one_request(&Vec::from_iter(entries.values().copied())) {
            tell(
                places,
                format!("request {key} took effect in {} entries: {entries:?}", entries.len()),
            );
        }
    }
    for (shard, end) in ends {
        let to = followed.get(shard).copied().unwrap_or(0);
        if to < *end {
            tell(
                &[(*shard, to)],
                format!("shard {shard} is at revision {end}, but was followed to {to} only"),
            );
        }
    }
    // The key of a change behind a gap may be in the gap.
    let known = |operation: &&Operation| {
        let place = operation.at.and_then(|at| Some((whole.get(&at.shard)?, at)));
        gone.is_empty() || place.is_none_or(|(to, at)| at.revision <= *to)
    };
    let operations: Vec<&Operation> = operations.iter().filter(known).collect();
    compare(&operations, &by_key, &mut tell);
    let gave_up = |what| Violation { undecided: true, ..Violation::new(CHECK, what) };
    found.extend(gone.into_iter().map(gave_up));
    found
}

/// Returns true if these are different parts of one request of [`SHARED_KEYS`].
fn is_one_request(parts: &[&str]) -> bool {
    let commands = || parts.iter().filter_map(|part| part.split(' ').next());
    BTreeSet::from_iter(parts).len() == parts.len()
        && SHARED_KEYS.iter().any(|names| commands().all(|it| names.contains(&it)))
}

fn compare(
    operations: &[&Operation],
    by_key: &BTreeMap<&str, Vec<(u32, u64)>>,
    tell: &mut impl FnMut(&[(u32, u64)], String),
) {
    // Keys of which some call may have had an effect.
    let mut possible: BTreeSet<String> = BTreeSet::new();
    for operation in operations {
        let Some(key) = key_of(operation) else { continue };
        if matches!(operation.outcome, Outcome::Done | Outcome::Unknown) {
            possible.insert(key);
        }
    }
    for operation in operations {
        let Some(key) = key_of(operation) else { continue };
        let places = by_key.get(key.as_str()).map_or(&[][..], Vec::as_slice);
        match operation.outcome {
            Outcome::Done => {
                // The answer to a repetition names its current place, not its first.
                let (Some(at), None) = (operation.at, operation.value.first_index) else {
                    continue;
                };
                // The answer to a hold says if it repeats one that was lost. Other commands that are sent again are
                // answered with the place where they stand then.
                let there = |&(shard, revision): &(u32, u64)| {
                    let exact = operation.f == Function::Hold;
                    shard == at.shard
                        && if exact { revision == at.revision } else { revision <= at.revision }
                };
                if !places.iter().any(there) {
                    tell(
                        &[(at.shard, at.revision)],
                        format!(
                            "an acknowledged request is not in the feed, which has {places:?}: {}",
                            describe(operation)
                        ),
                    );
                }
            }
            Outcome::Refused | Outcome::Undecided => {
                if !possible.contains(&key) && !places.is_empty() {
                    tell(
                        places,
                        format!(
                            "a refused request is in the feed at {places:?}: {}",
                            describe(operation)
                        ),
                    );
                }
            }
            Outcome::Unknown => {}
        }
    }
}
