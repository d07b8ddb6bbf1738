//! Finds divided purchases: those in which a change of the buyer or the codes has reached only some bookings, and which
//! nobody is going to finish.
//!
//! These cases are no problems:
//! - A change is in progress: the root has an open operation, or shows the change as pending.
//! - A change begins or finishes between the reads of two shards, or a replica lags: a purchase counts only if a second
//!   round shows the same epochs. These include the root's, which every change raises before it finishes.
//! - A moved booking has never followed a change: it has those that its origin had at the move.
//! - A restore has lost a booking, or its link: only bookings that name each other are compared. `shares.rs` reports
//!   the money of the others.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, PurchaseMember};

use super::shares::{PROBLEMS_MAX, busy_subjects};

const ADVICE: &str = "A restore can divide a purchase, so that old codes, links or an old address work again on some dates. \
                      API servers repair most of these when they start, so verify again then. Otherwise have a manager correct \
                      the buyer of the booking that is behind, with `recallTickets`. If it has no buyer details, give it new \
                      codes instead.";

/// A purchase whose bookings have different epochs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Divided {
    /// Each booking with the epoch of the last change that it has, the root first.
    pub epochs: Vec<(BookingId, u32)>,
}

impl Divided {
    /// Describes each booking that is behind.
    pub fn describe(&self) -> Vec<String> {
        let Some(&(ahead, highest)) = self.epochs.iter().rev().max_by_key(|(_, epoch)| epoch)
        else {
            return Vec::new();
        };

        let behind = self.epochs.iter().filter(|(_, epoch)| *epoch < highest);
        let describe = |(booking, epoch): &(BookingId, u32)| {
            format!(
                "booking {booking} has missed a change of its purchase: it is at epoch {epoch}, and {ahead} at {highest}"
            )
        };
        behind.map(describe).collect()
    }
}

/// Returns the first of the bookings that are behind, and what to do about them.
pub(super) fn problems(divided: &BTreeSet<Divided>) -> Vec<String> {
    let advice = (!divided.is_empty()).then(|| ADVICE.to_owned());
    divided.iter().flat_map(Divided::describe).take(PROBLEMS_MAX).chain(advice).collect()
}

type Members<'a> = BTreeMap<&'a [u8], &'a PurchaseMember>;

/// Returns the purchases that one round of reads shows as divided.
pub fn divided(shards: &[v1::SharesReply]) -> BTreeSet<Divided> {
    let listed = shards.iter().flat_map(|shard| &shard.members);
    let members: Members<'_> = listed.map(|member| (&member.booking[..], member)).collect();

    let is_root = |member: &&PurchaseMember| {
        let origin = members.get(&member.origin[..]);
        origin.is_none_or(|origin| origin.links.iter().all(|link| link.booking != member.booking))
    };
    let busy = busy_subjects(shards);
    let roots = members.values().copied().filter(is_root);
    let at_rest = roots.filter(|root| !busy.contains(&root.booking[..]));
    at_rest.filter_map(|root| compare(root, &members)).collect()
}

fn compare(root: &PurchaseMember, members: &Members<'_>) -> Option<Divided> {
    if root.has_pending_change {
        return None;
    }

    // Each booking comes with the epoch that moves have brought to it. It has only one origin, so none is met twice.
    let mut unvisited = vec![(root, 0)];
    let mut epochs = Vec::new();
    while let Some((member, inherited)) = unvisited.pop() {
        epochs.push((BookingId::from_slice(&member.booking)?, member.epoch.max(inherited)));

        for link in &member.links {
            let linked = members.get(&link.booking[..]).copied();
            if let Some(linked) = linked.filter(|linked| linked.origin == member.booking) {
                let passed_on = if link.is_move { link.epoch.max(inherited) } else { 0 };
                unvisited.push((linked, passed_on));
            }
        }
    }

    let is_whole = epochs.iter().all(|&(_, epoch)| epoch == root.epoch);
    (!is_whole).then_some(Divided { epochs })
}
