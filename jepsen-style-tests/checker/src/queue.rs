//! The waiting room, by the change feed and by what callers were told (P8).
//!
//! The feed alone determines who must be admitted next: first the entries of the draw, in the order computed from the
//! secret and the public value, then the others in the order they came. Nobody is admitted faster than the rate,
//! nobody holds without a pass, and nobody has two places.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::record::{self, Call, End, Seen};
use super::{Fields, Findings, Violation};

const CHECK: &str = "queue";
const MINUTE_MS: u64 = 60_000;
/// Unused admissions can be made up for within this time.
const BURST_MS: u64 = 5_000;
/// A pass is valid for this much longer than was told: twice the clock bound.
const GRACE_MS: u64 = 500;
const NANOS_PER_MILLI: u64 = 1_000_000;
/// Refusal of a user without a pass.
pub const PASS_NEEDED: &str = "queue-pass-needed";

/// A recorded request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    Join {
        user: String,
    },
    Look {
        user: String,
    },
    /// Gives up a place, or a pass.
    Leave {
        user: String,
    },
    /// Places of the event, with a pass or without.
    Hold {
        user: String,
    },
    /// Pays, which ends the pass.
    Pay {
        user: String,
    },
    /// Final check that nobody waits any more.
    Last,
}

impl Ask {
    /// Returns true for requests of users, and false for those that only complete the record.
    pub const fn is_work(&self) -> bool {
        !matches!(self, Self::Last)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    InDraw,
    Waiting,
    Admitted,
    Over,
    Left,
}

/// A place as its user was told.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Place {
    pub entry: u32,
    pub standing: Standing,
    /// Counts from 1. 0: not known, or not waiting.
    pub position: u32,
}

/// Numbers in the rules with which an event's room was opened.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Rules {
    pub commitment: Vec<u8>,
    pub rate_per_minute: u64,
    /// 0: any number.
    pub shopping_max: usize,
    pub pass_ms: u64,
}

/// Change of the event, as in the feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    Opened(Rules),
    Joined {
        user: String,
        entry: u32,
    },
    Left {
        entry: u32,
    },
    /// Entries below this number are drawn.
    EntriesClosed(u32),
    PublicValueFixed(Vec<u8>),
    Drawn {
        secret: Option<Vec<u8>>,
        seed: Vec<u8>,
    },
    Admitted {
        entries: Vec<u32>,
        until_ms: u64,
    },
    PassesEnded(Vec<u32>),
    /// A user has places of the event from now on.
    Held {
        user: String,
    },
}

pub type Line = record::Line<Ask, Option<Place>, Change>;
type Event<'a> = record::Event<'a, Ask, Option<Place>, Change>;

/// Returns everything that contradicts the order, the rate, or what callers were told.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (name, event) in record::by_event(lines) {
        let mut findings = Findings::new(CHECK, format!("event {name}"));
        let mut room = Room::default();
        for seen in &event.seen {
            room.see(seen, &mut findings.tell());
            findings.explain(None, || room.fields());
        }
        room.promises(&event, &mut findings.tell());
        findings.explain(None, || room.fields());
        callers(&event, room.rules.pass_ms, &mut findings.tell());
        found.extend(findings.found);
    }
    found
}

/// The room as reconstructed from the feed.
#[derive(Default)]
struct Room<'a> {
    rules: Rules,
    /// Users by entry.
    users: BTreeMap<u32, &'a str>,
    /// Entries that are still in the draw, until it is made.
    in_draw: BTreeSet<u32>,
    drawn: Option<u32>,
    is_drawn: bool,
    value: &'a [u8],
    /// Waiting entries, by place in the line.
    line: BTreeMap<u32, u32>,
    /// End of each pass, by entry.
    passes: BTreeMap<u32, u64>,
    /// Number of admissions that are due, times `MINUTE_MS`.
    credit: u64,
    credited_ms: u64,
}

pub fn hash(parts: &[&[u8]]) -> Vec<u8> {
    let mut hash = Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().to_vec()
}

/// Returns the place of each of `entries` entries, by number: twenty rounds shift columns by lines and lines by
/// columns of a slightly larger grid, and are repeated until the result is a place that exists.
pub fn places(seed: &[u8], entries: u32) -> Vec<u32> {
    let columns = (1..).map(|half| 2 * half).find(|wide| wide * wide >= entries).unwrap_or(2);
    let lines = entries.div_ceil(columns).max(1);
    let shift = |round: u8, by: u32, modulus: u32| {
        let hash = hash(&[seed, &[round], &by.to_be_bytes()]);
        let head = hash.iter().take(8).fold(0, |sum: u64, &byte| (sum << 8) | u64::from(byte));
        u32::try_from(head % u64::from(modulus)).unwrap_or(0)
    };
    let turn = |at: u32| {
        let (mut column, mut line) = (at % columns, at / columns);
        for round in 0..20 {
            if round % 2 == 0 {
                column = (column + shift(round, line, columns)) % columns;
            } else {
                line = (line + shift(round, column, lines)) % lines;
            }
        }
        line * columns + column
    };
    let place = |entry: u32| {
        let mut at = turn(entry);
        while at >= entries {
            at = turn(at);
        }
        at
    };
    (0..entries).map(place).collect()
}

impl<'a> Room<'a> {
    fn fields(&self) -> Fields<'_> {
        vec![
            ("rules", &self.rules),
            ("in the draw", &self.in_draw),
            ("line", &self.line),
            ("passes", &self.passes),
        ]
    }

    fn see(&mut self, seen: &'a Seen<Change>, tell: &mut impl FnMut(String)) {
        match &seen.change {
            Change::Opened(rules) => self.rules = rules.clone(),
            Change::Joined { user, entry } => self.joined(user, *entry, tell),
            Change::Left { entry } => {
                let waited = self.line.iter().find(|(_, it)| *it == entry).map(|(&at, _)| at);
                let waited = waited.map(|at| self.line.remove(&at)).is_some();
                if !waited && !self.in_draw.remove(entry) {
                    tell(format!("entry {entry} left but was not waiting"));
                }
            }
            Change::EntriesClosed(entries) => {
                if *entries as usize != self.users.len() {
                    tell(format!("the draw has {entries} entries, expected {}", self.users.len()));
                }
                self.drawn = Some(*entries);
                self.is_drawn = *entries == 0;
            }
            Change::PublicValueFixed(value) => {
                if self.drawn.is_none() || !self.value.is_empty() {
                    tell("the public value was fixed before entries closed, or twice".to_owned());
                }
                self.value = value;
            }
            Change::Drawn { secret, seed } => self.draw(secret.as_deref(), seed, tell),
            Change::Admitted { entries, until_ms } => {
                self.admitted(entries, *until_ms, seen.time_ms, tell);
            }
            Change::PassesEnded(entries) => {
                for entry in entries {
                    if self.passes.remove(entry).is_none() {
                        tell(format!("a pass ended for entry {entry}, which had none"));
                    }
                }
            }
            Change::Held { user } => {
                let mut passes = self.passes.iter();
                let good = passes.any(|(entry, until_ms)| {
                    self.users.get(entry) == Some(&user.as_str())
                        && seen.time_ms < until_ms + GRACE_MS
                });
                if !good {
                    tell(format!("{user} holds without a pass at {} ms", seen.time_ms));
                }
            }
        }
    }

    fn joined(&mut self, user: &'a str, entry: u32, tell: &mut impl FnMut(String)) {
        let mut live = self.in_draw.iter().chain(self.line.values()).chain(self.passes.keys());
        if let Some(other) = live.find(|other| self.users.get(*other) == Some(&user)) {
            tell(format!("{user} has the entries {other} and {entry} at once"));
        }
        // A user who left before the draw may come back to the same entry.
        let next = u32::try_from(self.users.len()).unwrap_or(u32::MAX);
        let back = self.drawn.is_none() && self.users.get(&entry) == Some(&user);
        if entry != next && !back {
            tell(format!("{user} got entry {entry} where {next} is the next"));
        }
        self.users.insert(entry, user);
        if self.drawn.is_some() {
            self.line.insert(entry, entry);
        } else {
            self.in_draw.insert(entry);
        }
    }

    fn draw(&mut self, secret: Option<&[u8]>, seed: &[u8], tell: &mut impl FnMut(String)) {
        let commitment = &self.rules.commitment;
        let ours = match secret {
            Some(secret) => {
                if hash(&[secret]) != *commitment {
                    tell("the secret is not the one that was committed to".to_owned());
                }
                hash(&[secret, self.value])
            }
            None => hash(&[b"secret not revealed", commitment, self.value]),
        };
        if ours != seed {
            tell("the seed does not follow from the secret and the public value".to_owned());
        }
        let places = places(&ours, self.drawn.unwrap_or(0));
        let stand = std::mem::take(&mut self.in_draw);
        let placed = stand.iter().filter_map(|&entry| Some((*places.get(entry as usize)?, entry)));
        self.line.extend(placed);
        self.is_drawn = true;
    }

    fn admitted(
        &mut self,
        entries: &[u32],
        until_ms: u64,
        now_ms: u64,
        tell: &mut impl FnMut(String),
    ) {
        if !self.is_drawn {
            tell(format!("entries {entries:?} were let in before the draw"));
        }
        for &entry in entries {
            let first = self.line.pop_first().map(|(_, first)| first);
            if first != Some(entry) {
                tell(format!("entry {entry} was admitted, but the first in line was {first:?}"));
            }
            self.passes.insert(entry, until_ms);
        }
        let rate = self.rules.rate_per_minute;
        let most = (rate * BURST_MS).max(MINUTE_MS);
        let passed_ms = now_ms.saturating_sub(self.credited_ms);
        let credit = rate.saturating_mul(passed_ms).saturating_add(self.credit).min(most);
        let spent = entries.len() as u64 * MINUTE_MS;
        if rate > 0 && spent > credit {
            tell(format!(
                "{} were let in at {now_ms} ms, faster than {rate} a minute",
                entries.len()
            ));
        }
        (self.credit, self.credited_ms) = (credit.saturating_sub(spent), now_ms);
        let most = self.rules.shopping_max;
        if most > 0 && self.passes.len() > most {
            tell(format!(
                "{} users are shopping at {now_ms} ms; the limit is {most}",
                self.passes.len()
            ));
        }
    }

    /// Checks the answers to callers against the feed.
    fn promises(&self, event: &Event<'_>, tell: &mut impl FnMut(String)) {
        let users: BTreeSet<&str> = self.users.values().copied().collect();
        let mut asked: BTreeMap<&str, bool> = BTreeMap::new();
        for call in &event.calls {
            let (Ask::Join { user } | Ask::Look { user } | Ask::Leave { user }) = &call.ask else {
                continue;
            };
            if let Some(Some(place)) = call.end.done()
                && self.users.get(&place.entry) != Some(&user.as_str())
            {
                tell(format!("the feed does not have {place:?} of {user}"));
            }
            if matches!(call.ask, Ask::Join { .. }) {
                *asked.entry(user).or_default() |= call.end.may_be_done();
            }
        }
        for (user, _) in asked.iter().filter(|(user, may)| !**may && users.contains(*user)) {
            tell(format!("{user} was refused, but is in the waiting room"));
        }
    }
}

/// Checks the successive answers to each caller: places only move up, and a pass lasts.
fn callers(event: &Event<'_>, pass_ms: u64, tell: &mut impl FnMut(String)) {
    let mut before: BTreeMap<&str, (&Place, u64)> = BTreeMap::new();
    // Earliest possible end of each pass, for users who know that they have one.
    let mut passes: BTreeMap<&str, u64> = BTreeMap::new();
    for call in &event.calls {
        match &call.ask {
            Ask::Join { user } | Ask::Look { user } => {
                let Some(Some(place)) = call.end.done() else { continue };
                let earlier = before.insert(user, (place, call.start_ns));
                let Some((earlier, at_ns)) = earlier.filter(|(it, _)| it.entry == place.entry)
                else {
                    continue;
                };
                let waited = matches!(earlier.standing, Standing::InDraw | Standing::Waiting);
                if place.standing == Standing::Admitted && waited {
                    passes.insert(user, at_ns + pass_ms * NANOS_PER_MILLI);
                }
                let waits = place.standing == Standing::Waiting;
                let back = waits && earlier.position > 0 && earlier.position < place.position;
                if back || (waits && !waited && earlier.standing != Standing::Left) {
                    tell(format!(
                        "{user} moved back in line: was told {earlier:?}, then {place:?}"
                    ));
                }
            }
            Ask::Leave { user } | Ask::Pay { user } => {
                passes.remove(user.as_str());
            }
            Ask::Hold { user } => lasts(call, passes.get(user.as_str()), tell),
            Ask::Last => {}
        }
    }
}

fn lasts(call: &Call<Ask, Option<Place>>, until: Option<&u64>, tell: &mut impl FnMut(String)) {
    let refused = matches!(&call.end, End::Refused(code) if code == PASS_NEEDED);
    if refused && until.is_some_and(|until_ns| call.end_ns < *until_ns) {
        tell(format!("a hold was refused despite a valid pass: {call:?}"));
    }
}
