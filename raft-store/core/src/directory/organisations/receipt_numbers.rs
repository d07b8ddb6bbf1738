//! Running numbers of receipts and credit notes, by seller and year, without gaps.
//!
//! A receipt's number never changes. Only receipts that are already stored get one (`payments/receipts.rs`). The code
//! handles these failures:
//! - The answer is lost, or two servers number the same receipt: the receipt keeps its first number.
//! - Last year's receipt is numbered in January: it gets the next number of last year.
//! - A restore loses numbers that customers hold: nobody knows how many, so the seller's next receipt begins a new
//!   series. The revision tells that there was a restore, so this also works for a seller that is created later, and
//!   once a shard that was restored under version 1 is finalised.
//! - The same backup is restored twice: a series is named by the time of its first receipt, and by random bits.
//!
//! Numbers are in the shard of the seller's id. Receipts that belong to no organisation have numbers of their own,
//! under the id 0.
//!
//! Numbers are read from disk on demand. A seller's last numbers are derived from them, and stored in the node's index.
//!
//! Invariant: in each series and year, every number from 1 to the latest is assigned exactly once.

use std::collections::BTreeMap;

use rowlock_proto::backup::restores;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, OrganisationId, UserId};
use rowlock_proto::shard::{hash64, mix64};
pub use rowlock_types::organisations::RunningNumber;
use rowlock_types::{Answer, Reply, SYSTEM};

use crate::cached::{Weigh, allocation};
use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;
use crate::small_map::SmallMap;

/// A series is `restores:19 seconds:35 random:10`. Only the last two parts are printed.
const RESTORES_SHIFT: u32 = 45;
const RANDOM_BITS: u32 = 10;
/// First byte of the keys of [`LastNumbers`] in the node's index.
const INDEX_TAG: u8 = 64;

/// Identifies a receipt by its booking and its position among the booking's receipts.
pub type Numbered = (BookingId, u32);

/// The numbers of one booking's receipts, by their positions.
pub(crate) type Numbers = SmallMap<u32, RunningNumber>;

impl Weigh for Numbers {
    fn heap_bytes(&self) -> usize {
        allocation(self.allocated_bytes())
    }
}

/// The last number that a seller gave in each series and year.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastNumbers(SmallMap<(u64, u16), u32>);

impl Weigh for LastNumbers {
    fn heap_bytes(&self) -> usize {
        allocation(self.0.allocated_bytes())
    }
}

impl LastNumbers {
    fn get(&self, series: u64, year: u16) -> u32 {
        self.0.get(&(series, year)).copied().unwrap_or(0)
    }

    pub(crate) fn raise(&mut self, RunningNumber { series, year, number }: RunningNumber) {
        self.0.insert((series, year), number.max(self.get(series, year)));
    }

    /// Returns the series of the next number: the latest one, unless a restore may have lost some of its numbers.
    fn current_series(&self, outbox: &Outbox) -> u64 {
        let latest = self.0.iter().last().map_or(0, |(&(series, _), _)| series);
        let restores = restores(outbox.revision);
        let last_lossy = outbox.lossless.last_lossy(outbox.revision);
        if !outbox.rules().restore_begins_receipt_series() || latest >> RESTORES_SHIFT >= last_lossy
        {
            return latest;
        }
        // The random bits tell two restores apart even if the backup's clock is ahead of both.
        let random = hash64(&outbox.key.to_bytes()) % (1 << RANDOM_BITS);
        let name =
            (((outbox.clock.now_ms / 1_000) << RANDOM_BITS) | random) % (1 << RESTORES_SHIFT);
        (restores << RESTORES_SHIFT) | name
    }

    pub(crate) fn index_key(seller: OrganisationId) -> Vec<u8> {
        [&[INDEX_TAG][..], &seller.to_bytes()].concat()
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (&(series, year), number) in self.0.iter() {
            bytes.extend(series.to_be_bytes());
            bytes.extend(year.to_be_bytes());
            bytes.extend(number.to_be_bytes());
        }
        bytes
    }

    pub(crate) fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let mut last = Self::default();
        while !bytes.is_empty() {
            let (series, rest) = bytes.split_first_chunk()?;
            let (year, rest) = rest.split_first_chunk()?;
            let (number, rest) = rest.split_first_chunk()?;
            let key = (u64::from_be_bytes(*series), u16::from_be_bytes(*year));
            last.0.insert(key, u32::from_be_bytes(*number));
            bytes = rest;
        }
        Some(last)
    }
}

/// A summary of one seller's numbers, which may come in any order. Its size does not depend on their count.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    last: LastNumbers,
    /// The count of the numbers in each series and year, and the sum of their hashes.
    sums: BTreeMap<(u64, u16), (u32, u64)>,
}

impl Tally {
    pub(crate) fn add(&mut self, given: RunningNumber) {
        self.last.raise(given);
        let (count, sum) = self.sums.entry((given.series, given.year)).or_default();
        (*count, *sum) = (count.saturating_add(1), sum.wrapping_add(mix64(given.number.into())));
    }

    pub(crate) fn audit(&self, seller: OrganisationId, found: &mut Vec<String>) {
        let is_whole = |(&(series, year), &(count, sum)): (&(u64, u16), &(u32, u64))| {
            count == self.last.get(series, year)
                && sum == (1..=u64::from(count)).map(mix64).fold(0, u64::wrapping_add)
        };
        if !self.sums.iter().all(is_whole) {
            found.push(format!("{seller}: its receipt numbers have gaps"));
        }
    }
}

impl Directory {
    pub(super) fn number_receipt(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        seller: OrganisationId,
        (booking, place): Numbered,
        year: u16,
    ) -> Answer {
        if principal != SYSTEM {
            return refuse(ErrorCode::NotAllowed);
        }
        let known = self.receipt_numbers.get(&(seller, booking));
        if known.is_some_and(|numbers| numbers.contains_key(&place)) {
            return Ok(Reply::Done);
        }
        let mut last = self.last_numbers.get(&seller).cloned().unwrap_or_default();
        let series = last.current_series(outbox);
        let given = RunningNumber { series, year, number: last.get(series, year) + 1 };
        last.raise(given);
        outbox.index_rows.insert(LastNumbers::index_key(seller), Some(last.to_bytes()));
        self.last_numbers.insert(seller, last);
        self.receipt_numbers.or_default((seller, booking)).insert(place, given);
        outbox.touch(RecordKey::ReceiptNumber(seller, booking, place));
        Ok(Reply::Done)
    }

    /// Adds a stored number to a state that has all its rows in memory.
    pub(crate) fn load_receipt_number(
        &mut self,
        seller: OrganisationId,
        (booking, place): Numbered,
        given: RunningNumber,
    ) {
        self.last_numbers.or_default(seller).raise(given);
        self.receipt_numbers.or_default((seller, booking)).insert(place, given);
    }

    /// Returns the numbers of one booking's receipts, by their positions.
    pub(crate) fn receipt_numbers(
        &self,
        seller: OrganisationId,
        id: BookingId,
    ) -> Vec<(u32, RunningNumber)> {
        let its = self.receipt_numbers.get(&(seller, id)).into_iter().flat_map(SmallMap::iter);
        its.map(|(&place, &given)| (place, given)).collect()
    }
}

/// Looks for gaps, if all numbers are in memory. Otherwise `audit_rows` does.
pub(super) fn audit(directory: &Directory, found: &mut Vec<String>) {
    if !directory.receipt_numbers.is_complete() {
        return;
    }
    let mut tallies: BTreeMap<OrganisationId, Tally> = BTreeMap::new();
    for (&(seller, _), numbers) in directory.receipt_numbers.all() {
        numbers.values().for_each(|&given| tallies.entry(seller).or_default().add(given));
    }
    tallies.iter().for_each(|(&seller, tally)| tally.audit(seller, found));
}
