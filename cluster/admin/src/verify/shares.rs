//! Checks that the shares of each charge add up: every booking has received exactly what another has given up.
//!
//! Each shard's audit checks that a booking gives and refunds no more than it has. These cases are no problems:
//! - A move or an order for several dates (P11) is in progress: its holds list their shares as pending, given yet or not.
//! - A move finishes between the reads of two shards, or a replica lags: a difference counts only if a second round
//!   shows it too. That round reads the most advanced replica of each shard.
//! - One of the two events is archived: nodes list those too.
//! - A restore lost the giver, and the receiver was refunded since: nothing is left to repair.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, anyhow};
use futures_util::future::try_join_all;
use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, ChargeShare};

/// Limit of one shard's list. It allows more than ten million shares.
const REPLY_BYTES_MAX: usize = 1 << 30;
pub(super) const PROBLEMS_MAX: usize = 100;
const ADVICE: &str = "A restore can divide a move, or an order for several dates. API servers repair that when they start, so verify again then. \
                      If a booking still has money that it was not given, refund it.";

/// Returns the first of the unmatched shares, and what to do about them.
pub(super) fn problems(unmatched: BTreeSet<String>) -> Vec<String> {
    let advice = (!unmatched.is_empty()).then(|| ADVICE.to_owned());
    unmatched.into_iter().take(PROBLEMS_MAX).chain(advice).collect()
}

/// Returns each shard's latest list among the first `replicas_max` that answer. A replica may just have moved away.
pub(super) async fn read(
    endpoints: &[String],
    replicas_max: usize,
) -> anyhow::Result<Vec<v1::SharesReply>> {
    let map = &crate::map(endpoints).await?;
    let reads = map.shards.iter().map(|entry| async move {
        let (mut replies, mut failure) = (Vec::new(), anyhow!("it has no replica"));
        for node in &map.nodes {
            if replies.len() < replicas_max && entry.replicas.iter().any(|it| it.node == node.node)
            {
                match list(&node.addr, entry.shard).await {
                    Ok(reply) => replies.push(reply),
                    Err(error) => failure = error,
                }
            }
        }
        let latest =
            replies.into_iter().max_by_key(|it| (it.revision, it.applied_index)).ok_or(failure);
        latest.with_context(|| format!("list the shares of charges in shard {}", entry.shard))
    });
    try_join_all(reads).await
}

async fn list(addr: &str, shard: u32) -> anyhow::Result<v1::SharesReply> {
    let mut node = crate::node(addr).await?.max_decoding_message_size(REPLY_BYTES_MAX);
    let reply = node.list_shares(v1::SharesRequest { shard }).await;
    Ok(reply.map_err(crate::status_error)?.into_inner())
}

/// Returns the subjects of all open operations. Their changes are under way, so their bookings may differ.
pub(super) fn busy_subjects(shards: &[v1::SharesReply]) -> BTreeSet<&[u8]> {
    let open = shards.iter().flat_map(|shard| &shard.operations);
    open.map(|operation| &operation.subject[..]).collect()
}

/// Describes each share that only one of its two bookings has.
pub fn differences(shards: &[v1::SharesReply]) -> BTreeSet<String> {
    // A booking receives at most one share.
    let mut received =
        BTreeMap::from_iter(shards.iter().flat_map(|it| &it.received).map(|it| (&it.to, it)));
    let mut found = BTreeSet::new();
    for given in shards.iter().flat_map(|it| &it.given) {
        if received.get(&given.to).is_some_and(|it| accounts_for(it, given)) {
            received.remove(&given.to);
        } else {
            found.insert(describe(given, "given up but not received"));
        }
    }
    let open = received.into_values().filter(|it| !it.is_pending && !it.is_refunded);
    found.extend(open.map(|it| describe(it, "received but not given up")));
    found
}

fn accounts_for(received: &ChargeShare, given: &ChargeShare) -> bool {
    let is_same_charge =
        (received.provider, &received.charged_for) == (given.provider, &given.charged_for);
    (&received.from, received.total) == (&given.from, given.total)
        && (is_same_charge || received.is_pending || received.is_refunded)
}

fn describe(share: &ChargeShare, fault: &str) -> String {
    let name = |id: &[u8]| BookingId::from_slice(id).map(|id| id.to_string()).unwrap_or_default();
    let charge = match share.provider {
        0 => String::new(),
        part => format!(", of which {part} were charged for {}", name(&share.charged_for)),
    };
    format!(
        "the share from booking {} to {} was {fault}: {} minor units{charge}",
        name(&share.from),
        name(&share.to),
        share.total
    )
}
