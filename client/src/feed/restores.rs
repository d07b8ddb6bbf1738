//! Calls that concern a cluster that was restored from a backup.

use std::fmt;

use rowlock_proto::backup::{REVISIONS_SKIPPED, restores};
pub use rowlock_proto::lost_sales::{LostSale, LostSaleState, MoneyKind};
use rowlock_proto::lost_sales::{PER_PAGE, page_name};
use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, ErrorCode, EventId, OrganisationId, RequestKey, Slot, v1};

use crate::feed::audit::AuditHead;
use crate::inventory::attributes::{AttributePatch, Holder};
use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::principal::CLUSTER;
use crate::model::types::{Answered, RefundDecided};
use crate::sales::money::money;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, UNEXPECTED, case};

/// The running number of a receipt or a credit note. It prints as `2026-00017`, or in a series that began after a
/// restore as `2026-R1MZ3K9QXA-00001`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = PaperNumber)]
#[non_exhaustive]
pub struct ReceiptNumber {
    /// Index of the receipt among those of its booking.
    pub place: u32,
    /// 0 until the first restore.
    pub series: u64,
    pub year: u32,
    /// From 1, without gaps in its series and year.
    pub number: u32,
}

impl fmt::Display for ReceiptNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
        let Self { series, year, number, .. } = *self;
        if series == 0 {
            return write!(f, "{year}-{number:05}");
        }
        let digit = |place: u32| char::from(DIGITS[((series >> (5 * place)) & 31) as usize]);
        let name: String = (0..9).rev().map(digit).collect();
        write!(f, "{year}-R{name}-{number:05}")
    }
}

/// The restores of an event's shard. Each ends the old cluster's history at the backup's last revision, and continues
/// it 2^40 revisions later.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restores {
    /// The last revision of each backup that was restored, oldest first. If the restore divided the shards, it is the
    /// greatest revision of all.
    pub backup_revisions: Vec<u64>,
    /// The event's head at the last restore, with the revision at which the new cluster began. `None` if the shard was
    /// never restored, or last by a program that recorded no heads.
    pub head: Option<AuditHead>,
    /// For each restore, the last revision of the shard that had the event before. Empty if the node does not say.
    origin_revisions: Vec<u64>,
    /// For every restore, the id of the cluster that was backed up, if it is known.
    backup_clusters: Vec<Option<[u8; 16]>>,
}

impl Restores {
    /// Returns for each restore the revision at which the old shard ended, and the one at which the new shard began.
    fn gaps(&self) -> impl Iterator<Item = (u64, u64)> {
        self.backup_revisions.iter().enumerate().map(|(number, &last)| {
            let ended = self.origin_revisions.get(number).copied().unwrap_or(last);
            (ended, last + REVISIONS_SKIPPED)
        })
    }

    /// Returns true if the old cluster made the change with this revision after its backup, so that it is lost.
    pub fn is_lost(&self, revision: u64) -> bool {
        self.gaps().any(|(ended, began)| (ended + 1..=began).contains(&revision))
    }

    /// Returns the id of the earlier cluster that made the change with this revision. `None` if this cluster made it, or
    /// if the restore recorded no id.
    pub fn earlier_cluster(&self, revision: u64) -> Option<[u8; 16]> {
        *self.backup_clusters.get(usize::try_from(restores(revision)).ok()?)?
    }

    /// Returns the revision after which the history continues: `revision` itself, unless a backup ended there.
    pub fn continues_after(&self, revision: u64) -> u64 {
        self.gaps().fold(revision, |at, (ended, began)| if at == ended { began } else { at })
    }
}

impl Client {
    /// Returns the running numbers of a booking's receipts.
    pub async fn receipt_numbers(
        &self,
        seller: OrganisationId,
        booking: BookingId,
    ) -> Result<Answered<Vec<ReceiptNumber>>, Error> {
        let (organisation, booking) = (seller.into_wire(), booking.into_wire());
        let query = v1::GetPaperNumbers { organisation, booking, all_series: true };
        let kind = Query::GetPaperNumbers(query);
        self.read(seller.slot(), kind, case!(Found::PaperNumbers(all) => all.numbers)).await
    }
}

#[doc(hidden)]
impl Client {
    /// Returns the restores of an event's shard, with the event's audit head at the last one.
    pub async fn restores(&self, event: EventId) -> Result<Answered<Restores>, Error> {
        let kind = Query::GetAuditHead(v1::GetAuditHead { event: event.into_wire() });
        self.read(event.slot(), kind, |found| {
            let Found::AuditHead(now) = found else { return Err(UNEXPECTED) };
            let began = now.backup_revisions.last().map(|last| last + REVISIONS_SKIPPED);
            let began = began.filter(|&began| restores(began) == restores(now.revision));
            let head = began.zip(now.restored_head.as_ref().try_into().ok());
            let changes = now.restored_changes;
            let head = head.map(|(revision, head)| AuditHead { head, changes, revision });

            let v1::AuditHead { backup_revisions, origin_revisions, backup_clusters, .. } = now;
            let backup_clusters = backup_clusters.iter().map(|id| id[..].try_into().ok()).collect();
            Ok(Restores { backup_revisions, head, origin_revisions, backup_clusters })
        })
        .await
    }

    /// Returns the list of money that no booking takes, from the entry with the number `from` on. API servers list that
    /// of their own providers.
    pub async fn lost_sales(&self, from: u32) -> Result<Vec<LostSale>, Error> {
        let mut sales = Vec::new();
        for page in from / PER_PAGE.. {
            let page = self.attributes(Holder::Name(page_name(page))).await?;
            let entries = page.iter().filter_map(|(key, value)| LostSale::decode(key, value));
            sales.extend(entries.filter(|it| it.number >= from));
            if page.iter().count() < PER_PAGE as usize {
                break;
            }
        }
        sales.sort_unstable_by_key(|it| it.number);
        Ok(sales)
    }

    /// Replaces an entry of that list, or with `None` appends one, whose number must be the list's length. Returns
    /// false if somebody else has written that entry meanwhile.
    pub async fn put_lost_sale(
        &self,
        old: Option<&LostSale>,
        new: &LostSale,
    ) -> Result<bool, Error> {
        let (key, old) = (new.number.to_string(), old.map(LostSale::encode));
        let patch = AttributePatch::default().only_if(&key, old.as_deref()).set(&key, new.encode());
        let page = Holder::Name(page_name(new.number / PER_PAGE));
        match self.set_attributes(page, patch, CLUSTER, request_key()).await {
            Ok(_) => Ok(true),
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::AlreadyExists => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Records a refund of these places that the provider paid and a restore lost. It is owed until it is settled.
    /// Under a refund policy, the part of the price above `amount` is a return fee.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    pub async fn record_lost_refund(
        &self,
        id: BookingId,
        places: &[u32],
        amount: u64,
        reason: &str,
        key: RequestKey,
    ) -> Result<Answered<RefundDecided>, Error> {
        let lost = v1::LostRefund { places: places.to_vec(), amount, reason: reason.to_owned() };
        let kind = money(id, Deed::RecordRefund(lost));
        self.write(id.slot(), CLUSTER, key, kind, case!(Reply::Refund)).await
    }

    /// Returns the key of the request that created a venue or an event, or that last transferred a ticket. `subject`
    /// is its id, and `slot` the slot of that id. Returns `None` if it was stored without its key.
    pub async fn request_key_of(
        &self,
        slot: Slot,
        subject: u128,
    ) -> Result<Option<RequestKey>, Error> {
        let subject = subject.to_be_bytes().to_vec().into();
        let kind = Query::GetRequestKey(v1::GetRequestKey { subject });
        let read = |found| match found {
            Found::RequestKey(key) => Ok(RequestKey::from_slice(&key)),
            _ => Err(UNEXPECTED),
        };
        Ok(self.read(slot, kind, read).await?.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_names_its_series_only_after_a_restore() {
        let number = |series| ReceiptNumber { place: 0, series, year: 2026, number: 17 };
        assert_eq!(number(0).to_string(), "2026-00017");
        assert_eq!(number((1 << 45) | (31 << 40) | 10).to_string(), "2026-RZ0000000A-00017");
    }

    #[test]
    fn history_skips_the_lost_revisions_of_each_restore() {
        // The second backup was taken before the first restored cluster changed anything.
        let backup_revisions = vec![7, REVISIONS_SKIPPED + 7];
        let restores = Restores { backup_revisions, ..Restores::default() };
        let began = 2 * REVISIONS_SKIPPED + 7;
        assert_eq!([6, 7].map(|it| restores.continues_after(it)), [6, began]);
        let lost = [7, 8, began, began + 1].map(|it| restores.is_lost(it));
        assert_eq!(lost, [false, true, true, false]);
    }

    #[test]
    fn history_of_a_divided_shard_continues_after_the_greatest_revision() {
        let (backup_revisions, origin_revisions) = (vec![9], vec![5]);
        let restores = Restores { backup_revisions, origin_revisions, ..Restores::default() };
        let began = REVISIONS_SKIPPED + 9;
        assert_eq!([4, 5].map(|it| restores.continues_after(it)), [4, began]);
        assert_eq!(
            [5, 6, began, began + 1].map(|it| restores.is_lost(it)),
            [false, true, true, false]
        );
    }
}
