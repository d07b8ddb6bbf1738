//! The waiting room of an event: admits users to the sale in a fair order.
//!
//! ```text
//! opened ──> entries for the draw ──> drawing ──────────────> admitting ──> closed
//!            from draw_opens_ms       from opens_ms, until    from then on
//!            to opens_ms              the seed is known
//! ```
//!
//! P8. Users who enter before `opens_ms` are in the draw; later ones come behind it, first in, first out. Entries are
//! numbered from 0 in the order of the log. The commitment to the secret is in the feed before the first entry; the
//! public value is fixed after the last one; `draw` says how the two make an order. If the secret is not revealed in
//! time, the seed is made of the commitment and the public value: then the holder of the secret had a choice of two
//! orders, which the feed shows.
//!
//! The code handles these failures:
//! - A user enters twice, or a message arrives twice: the user keeps one position and gets the same answer.
//! - A user leaves and comes back: before the draw to the same entry, after it to the end of the line.
//! - The leader crashes, or its clock goes back: admission goes by the replicated clock, and the rate by what was
//!   admitted, which is in the state.
//! - A million users: an entry is sixteen bytes and a bit; a position, and how many are ahead, is computed when asked
//!   for.
//!
//! Invariants (`audit`):
//! - Positions are 0 to the number of entries; entries and positions belong to one another one to one.
//! - Positions before `head` were admitted, or left. Positions of those who wait are dense: 1, 2, 3, ...
//! - `passes` are of positions before `head`; a user has at most one entry that waits or shops.

pub(crate) mod close;
pub(crate) mod draw;
pub(crate) mod holes;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::ids::UserId;
use rowlock_types::waiting_room::{BURST_MS, Drawn, Phase, QueueRules};

use self::draw::Draw;
use self::holes::Holes;

/// Number of entries in one state record.
pub(crate) const ENTRIES_PER_BLOCK: u32 = 256;
/// Number of entries whose `left` bits are stored in one record.
pub(crate) const LEFT_PER_BLOCK: u32 = 8_192;
/// Number of positions whose passes are stored in one record.
pub(crate) const PASSES_PER_BLOCK: u32 = 256;

/// Permission for an admitted user to shop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Pass {
    pub entry: u32,
    /// Expiry time of the pass, as shown to the user. The pass actually expires twice the clock bound later.
    pub until_ms: u64,
}

/// Counters of a waiting room, written apart from entries and passes.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Counters {
    /// Number of draw entries that were scanned so far. If a scanned entry left before the draw, its position is in
    /// `holes`.
    pub placed: u32,
    /// The first position that was not admitted yet.
    pub head: u32,
    /// Accumulated admission credit, in units of 1/60,000 of an admission, since the rate is per minute and time is in
    /// milliseconds.
    pub credit: u64,
    pub credited_ms: u64,
    /// Users that were ever admitted.
    pub admitted: u64,
}

/// A user's latest entry, and the number of entries that the user has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Latest {
    pub entry: u32,
    pub entries: u8,
}

#[derive(Clone, Debug)]
pub struct WaitingRoom {
    pub rules: QueueRules,
    pub phase: Phase,
    pub drawn: Drawn,
    pub counters: Counters,
    /// The user of each entry, by entry number.
    pub entries: Vec<UserId>,
    /// Bits by entry number: set if the user gave up while waiting.
    pub left: Vec<u64>,
    /// Passes that have not ended, by position.
    pub passes: BTreeMap<u32, Pass>,

    // Derived; rebuilt after a load.
    pub(crate) by_user: BTreeMap<UserId, Latest>,
    /// Positions of the users who left. Positions in the draw are added only once they have been computed.
    pub(crate) holes: Holes,
    /// The expiry time and the position of each pass, earliest first.
    pub(crate) ends: BTreeSet<(u64, u32)>,
    /// Number of entries that wait.
    pub(crate) waiting: u32,
    pub(crate) draw: Option<Draw>,
}

/// Converts a number of entries to `u32`. It fits, since entry numbers are `u32`.
pub(crate) fn count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

impl WaitingRoom {
    pub fn new(rules: QueueRules) -> Self {
        Self {
            rules,
            phase: Phase::Entering,
            drawn: Drawn::default(),
            counters: Counters { placed: 0, head: 0, credit: 0, credited_ms: 0, admitted: 0 },
            entries: Vec::new(),
            left: Vec::new(),
            passes: BTreeMap::new(),
            by_user: BTreeMap::new(),
            holes: Holes::default(),
            ends: BTreeSet::new(),
            waiting: 0,
            draw: None,
        }
    }

    pub fn total(&self) -> u32 {
        count(self.entries.len())
    }

    pub fn has_left(&self, entry: u32) -> bool {
        let word = self.left.get((entry / u64::BITS) as usize);
        word.is_some_and(|word| word >> (entry % u64::BITS) & 1 == 1)
    }

    fn set_left(&mut self, entry: u32, left: bool) {
        let word = (entry / u64::BITS) as usize;
        if word >= self.left.len() {
            self.left.resize(word + 1, 0);
        }
        if let Some(word) = self.left.get_mut(word) {
            let bit = 1 << (entry % u64::BITS);
            *word = if left { *word | bit } else { *word & !bit };
        }
    }

    /// The position of an entry, once it is known.
    pub fn position(&self, entry: u32) -> Option<u32> {
        match (self.phase, &self.draw) {
            (Phase::Entering | Phase::Closed, _) => None,
            _ if entry >= self.drawn.entries => Some(entry),
            (_, Some(draw)) => Some(draw.position(entry)),
            (_, None) => None,
        }
    }

    pub(crate) fn entry_at(&self, position: u32) -> u32 {
        match &self.draw {
            Some(draw) if position < self.drawn.entries => draw.entry(position),
            Some(_) | None => position,
        }
    }

    /// Returns the number of entries that wait before `position`, without walking the line.
    pub(crate) fn count_ahead(&self, position: u32) -> u32 {
        let head = self.counters.head;
        let holes = self.holes.count_before(position) - self.holes.count_before(head);
        (position - head) - holes
    }

    /// Sets the seed, from which all positions follow.
    pub(crate) fn set_seed(&mut self, seed: [u8; 32]) {
        self.drawn.seed = Some(seed);
        self.draw = Some(Draw::new(seed, self.drawn.entries));
    }

    /// Closes entry to the draw. If nobody has entered, admission begins at once.
    pub(crate) fn close_entries(&mut self, now_ms: u64) {
        self.drawn.entries = self.total();
        self.phase = Phase::Drawing;
        if self.drawn.entries == 0 {
            self.begin_admitting(now_ms);
        }
    }

    fn begin_admitting(&mut self, now_ms: u64) {
        self.phase = Phase::Admitting;
        self.counters.credited_ms = now_ms;
    }

    /// Computes the positions of at most `max` users who left before the draw. Admission starts once all of these
    /// positions have been computed.
    pub(crate) fn locate_holes(&mut self, max: u32, now_ms: u64) {
        let mut budget = max;
        while self.counters.placed < self.drawn.entries && budget > 0 {
            let entry = self.counters.placed;
            self.counters.placed += 1;
            if self.has_left(entry) {
                budget -= 1;
                if let Some(position) = self.position(entry) {
                    self.holes.insert(position);
                }
            }
        }
        if self.counters.placed == self.drawn.entries {
            self.begin_admitting(now_ms);
        }
    }

    /// Adds an entry for `user`. The caller has checked that the user is neither waiting nor shopping.
    pub(crate) fn add_entry(&mut self, user: UserId) -> u32 {
        let entry = self.total();
        self.entries.push(user);
        let latest = self.by_user.entry(user).or_insert(Latest { entry, entries: 0 });
        *latest = Latest { entry, entries: latest.entries.saturating_add(1) };
        self.waiting += 1;
        entry
    }

    /// Restores the entry of a user who left before the draw and has now rejoined.
    pub(crate) fn rejoin_draw(&mut self, entry: u32) {
        self.set_left(entry, false);
        self.waiting += 1;
    }

    /// Marks a waiting entry as having left.
    pub(crate) fn mark_left(&mut self, entry: u32) {
        self.set_left(entry, true);
        self.waiting -= 1;
        // If this is a draw entry whose position was not computed yet, `locate_holes` adds it later.
        let known = entry >= self.drawn.entries || entry < self.counters.placed;
        if let Some(position) = self.position(entry).filter(|_| known) {
            self.holes.insert(position);
        }
    }

    pub fn pass_of(&self, entry: u32) -> Option<(u32, Pass)> {
        if self.phase != Phase::Admitting {
            return None;
        }
        let position = self.position(entry)?;
        Some((position, *self.passes.get(&position)?))
    }

    pub(crate) fn end_pass(&mut self, position: u32) -> Option<Pass> {
        let pass = self.passes.remove(&position)?;
        self.ends.remove(&(pass.until_ms, position));
        Some(pass)
    }

    /// Adds the admissions that became due since the last call, up to a few seconds' worth.
    pub(crate) fn accrue_credit(&mut self, now_ms: u64) {
        self.counters.credit = self.credit_at(now_ms);
        self.counters.credited_ms = now_ms;
    }

    pub(crate) fn credit_at(&self, now_ms: u64) -> u64 {
        let rate = u64::from(self.rules.admission.rate_per_minute);
        let passed_ms = if self.rules.admission.paused {
            0
        } else {
            now_ms.saturating_sub(self.counters.credited_ms).min(BURST_MS)
        };
        let most = (rate * BURST_MS).max(MINUTE_MS);
        (self.counters.credit + rate * passed_ms).min(most)
    }

    /// Returns how many users may be admitted now, by the rate and by how many are shopping.
    pub(crate) fn count_admissible(&self, credit: u64) -> u32 {
        let admission = self.rules.admission;
        if admission.paused {
            return 0;
        }
        let by_rate = match admission.rate_per_minute {
            0 => u32::MAX,
            _ => u32::try_from(credit / MINUTE_MS).unwrap_or(u32::MAX),
        };
        let by_shopping = match admission.shopping_max {
            0 => u32::MAX,
            most => most.saturating_sub(count(self.passes.len())),
        };
        by_rate.min(by_shopping)
    }

    /// Admits the next users who wait, at most `max`.
    pub(crate) fn admit(&mut self, max: u32, until_ms: u64) -> Vec<(UserId, u32)> {
        let mut admitted = Vec::new();
        while count(admitted.len()) < max && self.waiting > 0 && self.counters.head < self.total() {
            let position = self.counters.head;
            self.counters.head += 1;
            if self.holes.contains(position) {
                continue;
            }
            let entry = self.entry_at(position);
            let Some(&user) = self.entries.get(entry as usize) else { continue };
            self.passes.insert(position, Pass { entry, until_ms });
            self.ends.insert((until_ms, position));
            self.waiting -= 1;
            admitted.push((user, entry));
        }
        if self.rules.admission.rate_per_minute > 0 {
            let spent = u64::from(count(admitted.len())) * MINUTE_MS;
            self.counters.credit = self.counters.credit.saturating_sub(spent);
        }
        self.counters.admitted += u64::from(count(admitted.len()));
        admitted
    }

    /// Rebuilds derived data after the records were loaded. Returns false if the records are inconsistent.
    pub fn rebuild(&mut self) -> bool {
        self.by_user.clear();
        for (entry, &user) in (0..).zip(&self.entries) {
            let latest = self.by_user.entry(user).or_insert(Latest { entry, entries: 0 });
            *latest = Latest { entry, entries: latest.entries.saturating_add(1) };
        }
        self.draw = self.drawn.seed.map(|seed| Draw::new(seed, self.drawn.entries));
        self.ends = self.passes.iter().map(|(&position, pass)| (pass.until_ms, position)).collect();
        self.holes = Holes::default();
        let left = (0..self.total()).filter(|&entry| self.has_left(entry)).collect::<Vec<u32>>();
        let gone = count(left.len());
        for entry in left {
            let known = entry >= self.drawn.entries || entry < self.counters.placed;
            if let Some(position) = self.position(entry).filter(|_| known) {
                self.holes.insert(position);
            }
        }
        let head = self.counters.head;
        // Entries before `head` are subtracted as a whole, so exclude them from the count of entries that left.
        let behind = (gone - self.holes.count_before(head)).checked_add(head);
        let waiting = behind.and_then(|behind| self.total().checked_sub(behind));
        self.waiting = waiting.unwrap_or(0);
        waiting.is_some()
    }
}

/// One minute, the unit of admission rates.
pub(crate) const MINUTE_MS: u64 = 60_000;
