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
//! Invariant: in each series and year, every number from 1 to the latest is assigned exactly once.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::backup::restores;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, OrganisationId, UserId};
use rowlock_proto::shard::hash64;
use rowlock_proto::version::ClusterVersion;
pub use rowlock_types::organisations::RunningNumber;
use rowlock_types::{Answer, Reply, SYSTEM};

use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// A series is `restores:19 seconds:35 random:10`. Only the last two parts are printed.
const RESTORES_SHIFT: u32 = 45;
const RANDOM_BITS: u32 = 10;

/// Identifies a receipt by its booking and its position among the booking's receipts.
pub type Numbered = (BookingId, u32);

/// The receipt numbers of one seller.
#[derive(Clone, Debug, Default)]
pub struct Series {
    receipts: BTreeMap<Numbered, RunningNumber>,
    /// The last number given in each series and year.
    last: BTreeMap<(u64, u16), u32>,
}

impl Series {
    pub(crate) fn put(&mut self, receipt: Numbered, given: RunningNumber) {
        self.receipts.insert(receipt, given);
        let last = self.last.entry((given.series, given.year)).or_default();
        *last = given.number.max(*last);
    }

    pub(crate) fn get(&self, receipt: Numbered) -> Option<RunningNumber> {
        self.receipts.get(&receipt).copied()
    }

    pub(crate) fn receipts(&self) -> impl Iterator<Item = Numbered> + '_ {
        self.receipts.keys().copied()
    }

    /// Returns the series of the next number: the latest one, unless a restore may have lost some of its numbers.
    fn current(&self, outbox: &Outbox) -> u64 {
        let latest = self.last.last_key_value().map_or(0, |(&(series, _), _)| series);
        let restores = restores(outbox.revision);
        let last_lossy = outbox.lossless.last_lossy(outbox.revision);
        if outbox.version < ClusterVersion::V2 || latest >> RESTORES_SHIFT >= last_lossy {
            return latest;
        }
        // The random bits tell two restores apart even if the backup's clock is ahead of both.
        let random = hash64(&outbox.key.to_bytes()) % (1 << RANDOM_BITS);
        let name =
            (((outbox.clock.now_ms / 1_000) << RANDOM_BITS) | random) % (1 << RESTORES_SHIFT);
        (restores << RESTORES_SHIFT) | name
    }

    fn has_gaps(&self) -> bool {
        let given: BTreeSet<RunningNumber> = self.receipts.values().copied().collect();
        let counted = self.last.iter().flat_map(|(&(series, year), &last)| {
            (1..=last).map(move |number| RunningNumber { series, year, number })
        });
        given.len() != self.receipts.len() || !given.into_iter().eq(counted)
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
        let numbers = self.series.entry(seller).or_default();
        if numbers.get((booking, place)).is_none() {
            let series = numbers.current(outbox);
            let number = numbers.last.get(&(series, year)).map_or(1, |last| last + 1);
            numbers.put((booking, place), RunningNumber { series, year, number });
            outbox.touch(RecordKey::ReceiptNumber(seller, booking, place));
        }
        Ok(Reply::Done)
    }

    /// Returns the numbers of one booking's receipts, by their positions.
    pub(crate) fn receipt_numbers(
        &self,
        seller: OrganisationId,
        id: BookingId,
    ) -> Vec<(u32, RunningNumber)> {
        let receipts = self.series.get(&seller).map(|series| &series.receipts);
        let its =
            receipts.into_iter().flat_map(|receipts| receipts.range((id, 0)..=(id, u32::MAX)));
        its.map(|(&(_, place), &given)| (place, given)).collect()
    }
}

pub(super) fn audit(directory: &Directory, found: &mut Vec<String>) {
    for (seller, _) in directory.series.iter().filter(|(_, series)| series.has_gaps()) {
        found.push(format!("{seller}: the running numbers of its papers have gaps"));
    }
}
