//! Money that clerks take at the desk, and their shifts.
//!
//! Each shard adds up the money that a clerk takes for its events, from the clerk's first shift on. A shift records
//! the sums of all shards when it begins and when it ends; the difference is what it took.

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::future::try_join_all;
use rowlock_proto::v1::organisation_command::Kind as Ask;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{OrganisationId, RequestKey, ShardId, UserId, v1};
pub use rowlock_types::shifts::{ShiftEnd, Till};

use super::organisations::command;
use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::CLUSTER;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, case, done};

/// The most shifts that a node sends in one answer.
const PAGE_SHIFTS: usize = 1_000;

/// Sums of a seller's clerks, by clerk and currency.
pub type Tills = BTreeMap<(UserId, String), Till>;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Shift)]
pub struct Shift {
    /// The key of the request that opened it.
    #[wire(name = shift)]
    pub id: RequestKey,
    pub clerk: UserId,
    pub currency: String,
    pub opened_ms: u64,
    /// Cash in the drawer at the beginning.
    #[wire(name = float_amount)]
    pub float: u64,
    pub before: Till,
    /// `None` while it is open.
    pub end: Option<ShiftEnd>,
}

#[doc(hidden)]
impl Client {
    /// Returns what the clerks of a seller took since their first shift. The seller is `OrganisationId(0)` for events
    /// that belong to no organisation.
    pub async fn tills(&self, seller: OrganisationId) -> Result<Tills, Error> {
        let ask = async |shard| {
            let organisation = seller.into_wire();
            let kind = Query::GetTills(v1::GetTills { organisation });
            let found =
                self.read(self.slot_of(shard)?, kind, case!(Found::Tills(all) => all.tills));
            Ok::<Vec<(UserId, String, Till)>, Error>(found.await?.value)
        };
        let mut tills = Tills::new();
        let all = try_join_all((0..self.shard_count()).map(ShardId).map(ask)).await?;
        for (clerk, currency, sums) in all.into_iter().flatten() {
            let till = tills.entry((clerk, currency)).or_default();
            *till = till.combine(sums, u64::saturating_add);
        }
        Ok(tills)
    }

    /// Opens a shift with this amount of cash in the drawer. `key` becomes its id. Refused with `shift-open` if the
    /// clerk has one already.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    pub async fn open_shift(
        &self,
        seller: OrganisationId,
        clerk: UserId,
        currency: &str,
        float: u64,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let open = async |shard| {
            let till = v1::OpenTill { clerk: clerk.into_wire(), currency: currency.to_owned() };
            let command = command(seller, Ask::OpenTill(till));
            self.write(self.slot_of(shard)?, CLUSTER, key::request_key(), command, done).await
        };
        try_join_all((0..self.shard_count()).map(ShardId).map(open)).await?;
        let before = self.tills(seller).await?.remove(&(clerk, currency.to_owned()));
        let opening = v1::OpenShift {
            clerk: clerk.into_wire(),
            currency: currency.to_owned(),
            float_amount: float,
            before: before.into_wire(),
        };
        let command = command(seller, Ask::OpenShift(opening));
        self.write(seller.slot(), CLUSTER, key, command, done).await
    }

    /// Closes a shift with this amount of cash in the drawer. Refused with `shift-not-open` if another request closed
    /// it.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    pub async fn close_shift(
        &self,
        seller: OrganisationId,
        shift: &Shift,
        counted: u64,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let of = (shift.clerk, shift.currency.clone());
        // A restore can lose sales of another shard that the shift's opening sums include.
        let now = self.tills(seller).await?.remove(&of).unwrap_or_default();
        let after = Some(now.combine(shift.before, u64::max)).into_wire();
        let closing = v1::CloseShift { shift: shift.id.into_wire(), after, counted };
        let command = command(seller, Ask::CloseShift(closing));
        self.write(seller.slot(), CLUSTER, key, command, done).await
    }

    /// Returns the shifts of one clerk, or of all, that were opened in this period: the newest first.
    pub async fn shifts(
        &self,
        seller: OrganisationId,
        clerk: Option<UserId>,
        mut opened_ms: Range<u64>,
    ) -> Result<Answered<Vec<Shift>>, Error> {
        let mut all = Vec::new();
        loop {
            let Answered { value: mut page, at } =
                self.newest_shifts(seller, clerk, opened_ms.clone()).await?;
            let Some(oldest_ms) = page.get(PAGE_SHIFTS - 1).map(|shift| shift.opened_ms) else {
                all.append(&mut page);
                return Ok(Answered { value: all, at });
            };

            // A full page may end amid the shifts of one millisecond, so the next page reads those again. If it has no
            // others, that would never end.
            let newer = page.partition_point(|shift| shift.opened_ms > oldest_ms);
            if newer > 0 {
                page.truncate(newer);
            }
            opened_ms.end = oldest_ms + u64::from(newer > 0);
            all.append(&mut page);
        }
    }

    async fn newest_shifts(
        &self,
        seller: OrganisationId,
        clerk: Option<UserId>,
        opened_ms: Range<u64>,
    ) -> Result<Answered<Vec<Shift>>, Error> {
        let kind = Query::ListShifts(v1::ListShifts {
            organisation: seller.into_wire(),
            clerk: clerk.into_wire(),
            from_ms: opened_ms.start,
            until_ms: opened_ms.end,
        });
        self.read(seller.slot(), kind, case!(Found::Shifts(all) => all.shifts)).await
    }
}
