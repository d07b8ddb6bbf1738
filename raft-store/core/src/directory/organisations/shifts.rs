//! Shifts at the desk. A clerk starts with a float in the drawer, sells, and counts the cash at the end.
//!
//! ```text
//!   shard of an event    OpenTill --> each payment and refund at the desk is added to the till of its clerk
//!   shard of the seller  OpenShift (sums of all tills, float) --> open --CloseShift (sums again, count)--> closed
//! ```
//!
//! A shift's revenue is the difference between its closing and opening sums. The code handles these failures:
//! - An answer is lost: a shift stores the keys of the requests that opened and closed it, to recognise retries.
//! - Two shifts share a drawer: a clerk has one open shift of a seller and currency.
//! - The clerk sells while the shift is being closed: the sale is counted at most once in the shift's totals.
//! - Events are archived, and feeds are truncated: tills are stored apart from both.
//! - Old logs have desk sales without tills: only an opened till counts sales, so replaying them gives the same state.
//!
//! Invariants:
//! - A till only grows.
//! - At most one shift of a clerk, seller and currency is open.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, RequestKey, UserId};
use rowlock_types::shifts::{Opening, Till};
pub use rowlock_types::shifts::{Shift, ShiftEnd};
use rowlock_types::{Answer, Reply, invalid};

use crate::cached::{Weigh, tree_bytes};
use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// Limit of shifts in one answer.
pub const SHIFTS_MAX: usize = 1_000;

/// Identifies a till by seller, clerk and currency. The seller is 0 for events without an organisation.
pub type TillKey = (OrganisationId, UserId, [u8; 3]);
pub(crate) type Tills = BTreeMap<TillKey, Till>;

/// Shifts of one seller, by the keys of the requests that opened them. They are read from disk together.
pub type Shifts = BTreeMap<RequestKey, Shift>;

impl Weigh for Shifts {
    fn heap_bytes(&self) -> usize {
        tree_bytes::<(RequestKey, Shift)>(self.len())
    }
}

impl Directory {
    /// Opens a clerk's till. From now on, it totals the clerk's desk payments and refunds in this shard.
    pub(super) fn open_till(&mut self, outbox: &mut Outbox, key: TillKey) -> Answer {
        if let Entry::Vacant(entry) = self.tills.entry(key) {
            entry.insert(Till::default());
            outbox.touch(RecordKey::Till(key.0, key.1, key.2));
        }
        Ok(Reply::Done)
    }

    pub(super) fn open_shift(
        &mut self,
        outbox: &mut Outbox,
        seller: OrganisationId,
        opening: &Opening,
    ) -> Answer {
        let key = outbox.key;
        let Opening { clerk, currency, float, before } = *opening;
        let shifts = self.shifts.or_default(seller);
        if let Some(known) = shifts.get(&key) {
            // A retry may carry newer sums of the tills, so `before` is not compared.
            let same = (known.clerk, known.currency, known.float) == (clerk, currency, float);
            return if same { Ok(Reply::Done) } else { refuse(ErrorCode::IdempotencyKeyReused) };
        }
        let is_open = |it: &Shift| it.end.is_none() && (it.clerk, it.currency) == (clerk, currency);
        if shifts.values().any(is_open) {
            return refuse(ErrorCode::ShiftOpen);
        }
        let opened_ms = outbox.clock.now_ms;
        shifts.insert(key, Shift { clerk, currency, opened_ms, float, before, end: None });
        outbox.touch(RecordKey::Shift(seller, key));
        Ok(Reply::Done)
    }

    pub(super) fn close_shift(
        &mut self,
        outbox: &mut Outbox,
        seller: OrganisationId,
        shift: RequestKey,
        after: Till,
        counted: u64,
    ) -> Answer {
        let (key, at_ms) = (outbox.key, outbox.clock.now_ms);
        let known = self.shifts.get_mut(&seller).and_then(|shifts| shifts.get_mut(&shift));
        let Some(known) = known else { return refuse(ErrorCode::ShiftNotOpen) };
        if let Some(end) = known.end {
            return match (end.key == key, end.counted == counted) {
                (true, true) => Ok(Reply::Done),
                (true, false) => refuse(ErrorCode::IdempotencyKeyReused),
                (false, _) => refuse(ErrorCode::ShiftNotOpen),
            };
        }
        if known.before.sums().iter().zip(after.sums()).any(|(before, after)| after < *before) {
            return Err(invalid("the sums of a till never shrink"));
        }
        known.end = Some(ShiftEnd { key, at_ms, after, counted });
        outbox.touch(RecordKey::Shift(seller, shift));
        Ok(Reply::Done)
    }

    /// Tills of a seller in this shard.
    pub(crate) fn tills(&self, seller: OrganisationId) -> Vec<(UserId, [u8; 3], Till)> {
        let first = (seller, UserId(0), [0; 3]);
        let last = (seller, UserId(u128::MAX), [u8::MAX; 3]);
        let its = self.tills.range(first..=last);
        its.map(|(&(_, clerk, currency), &till)| (clerk, currency, till)).collect()
    }

    /// Returns the shifts that were opened in this period, of one clerk or of all, the newest first.
    pub(crate) fn shifts(
        &self,
        seller: OrganisationId,
        clerk: Option<UserId>,
        (from_ms, until_ms): (u64, u64),
    ) -> Vec<(RequestKey, Shift)> {
        let all = self.shifts.get(&seller).into_iter().flatten();
        let is_wanted = |it: &Shift| {
            clerk.is_none_or(|clerk| clerk == it.clerk)
                && (from_ms..until_ms).contains(&it.opened_ms)
        };
        let mut found: Vec<(RequestKey, Shift)> =
            all.filter(|(_, it)| is_wanted(it)).map(|(&key, &it)| (key, it)).collect();
        // If a clerk opened several shifts in the same millisecond, the one that is still open must be the newest.
        found.sort_unstable_by_key(|(key, it)| {
            (std::cmp::Reverse(it.opened_ms), it.end.is_some(), *key)
        });
        found.truncate(SHIFTS_MAX);
        found
    }
}

pub(super) fn audit(directory: &Directory, found: &mut Vec<String>) {
    for (&seller, shifts) in directory.shifts.in_memory() {
        audit_shifts(seller, shifts, found);
    }
}

pub(crate) fn audit_shifts(seller: OrganisationId, shifts: &Shifts, found: &mut Vec<String>) {
    let open = shifts.values().filter(|it| it.end.is_none());
    let mut clerks = BTreeSet::new();
    if !open.map(|it| (it.clerk, it.currency)).all(|it| clerks.insert(it)) {
        found.push(format!("{seller}: a clerk has two open shifts"));
    }
}

/// Changes the till of the clerk who sent the command, if that till is open.
pub(crate) fn change_till(
    tills: &mut Tills,
    outbox: &mut Outbox,
    (seller, currency): (OrganisationId, [u8; 3]),
    change: impl FnOnce(&mut Till),
) {
    let clerk = outbox.principal;
    if let Some(till) = tills.get_mut(&(seller, clerk, currency)) {
        change(till);
        outbox.touch(RecordKey::Till(seller, clerk, currency));
    }
}
