//! Finds refunds and exchanges of a purchase's remaining dates that have reached only some dates ([`dates_change`]).
//!
//! These cases are no problems:
//! - Staff have changed dates one by one: those refunds and exchanges don't have the keys of parts.
//! - The change is in progress: the purchase's root has an open operation.
//! - It ends during the check: the dates are read again after the operations.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::buyers::Order;
use rowlock_client::key::is_part_key;
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};
use rowlock_facts::dates_change::{self, Date, Kind};
use rowlock_proto::v1::{self, PurchaseMember};
use rowlock_proto::{BookingId, RequestKey};

use super::{CONCURRENT_READS_MAX, Finding, is_busy};

pub(super) const ADVICE: &str = "A restore, or a request that an earlier release left interrupted, can do that. API servers finish most \
                      such changes after a restore, so verify again then. Otherwise refund or exchange the remaining dates again. For \
                      an amount, refund its share on each booking that is named.";

/// Returns the purchases that have a part of a refund or an exchange. Each has its root first.
pub fn with_parts(shards: &[v1::SharesReply]) -> Vec<Vec<BookingId>> {
    let listed = shards.iter().flat_map(|shard| &shard.members);
    let members: BTreeMap<&[u8], &PurchaseMember> =
        listed.map(|member| (&member.booking[..], member)).collect();

    let is_part = |key: &[u8]| RequestKey::from_slice(key).is_some_and(is_part_key);
    let roots = members.values().filter(|member| !members.contains_key(&member.origin[..]));

    let mut purchases = Vec::new();
    for &root in roots {
        // A booking has only one origin, so none is met twice.
        let mut purchase = vec![root];
        let mut next = 0;
        while let Some(&member) = purchase.get(next) {
            let linked = member.links.iter().filter_map(|link| members.get(&link.booking[..]));
            purchase.extend(linked.copied().filter(|linked| linked.origin == member.booking));
            next += 1;
        }

        if purchase.iter().flat_map(|member| &member.change_keys).any(|key| is_part(key)) {
            let ids = purchase.iter().filter_map(|member| BookingId::from_slice(&member.booking));
            purchases.push(ids.collect());
        }
    }
    purchases
}

/// Returns a finding for each divided purchase.
pub async fn divided(
    client: &Client,
    purchases: &[Vec<BookingId>],
    coming: &[Event],
) -> Result<Vec<Finding>, Error> {
    let coming = &BTreeSet::from_iter(coming.iter().map(|event| event.id));

    let mut found = Vec::new();
    for purchase in purchases {
        let Some(root) = purchase.first() else { continue };
        if compare(client, purchase, coming).await?.is_empty()
            || is_busy(client, (root.slot(), root.0)).await?
        {
            continue;
        }

        let finding = compare(client, purchase, coming).await?;
        found.extend((!finding.is_empty()).then_some(finding));
    }
    Ok(found)
}

async fn compare(
    client: &Client,
    purchase: &[BookingId],
    coming: &BTreeSet<EventId>,
) -> Result<Finding, Error> {
    let reads = Vec::from_iter(purchase.iter().map(|&id| Date::read(client, id)));
    let dates: Vec<Date> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
    let name = |is_exchange: bool| if is_exchange { "an exchange" } else { "a refund" };

    let mut lines = Vec::new();
    for divided in dates_change::divided(&dates) {
        let (change, reached) =
            (name(matches!(divided.mark.kind, Kind::Exchange { .. })), divided.reached);
        lines.extend(divided.missed.iter().map(|missed| {
            format!(
                "booking {missed} has missed {change} of the remaining dates, which {reached} has"
            )
        }));
    }

    let is_coming = |order: &Order| coming.contains(&order.event);
    for suspected in dates_change::suspected(&dates, is_coming) {
        let (change, missed, reached) =
            (name(suspected.is_exchange), suspected.missed, suspected.reached);
        lines.push(format!(
            "booking {missed} seems to have missed {change} of the remaining dates, which {reached} has"
        ));
    }
    Ok(lines)
}
