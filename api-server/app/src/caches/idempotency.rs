//! Idempotency cache: keys of the requests that the change feeds report as applied. It lets any server recognise a
//! retried request (P4).
//!
//! Most repeats are recognised by the state itself: a hold has its key, new things have ids that are derived from it,
//! and a refund has its number. For some effects the state does not record the request, or not for ever: an extended
//! hold, an undone redemption, a ticket that was passed on, or the original body of an event or a venue that was edited
//! since. The change feeds do record the request's key, and every server reads the feeds anyway. The code handles these
//! failures:
//! - The feed lags behind the state: the lookup waits until the feed reaches the caller's revision.
//! - Another server applied the request before this one started: the recent part of each feed is replayed at startup.
//! - The feed lacks the request, after a restore or on a new replica: the state has the keys of creations and transfers.
//!   Records that were stored under cluster version 1 lack them, so there the caller decides by what can't have changed.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::problem::Problem;
use rowlock_client::types::{Change, ChangeKind, Position, RequestKey, ShardId, Slot, UserId};
use rowlock_client::{Answered, Client, Error};
use rowlock_proto::ErrorCode;
use tokio::sync::Notify;

use crate::request::Request;

/// Limit of cached keys; the oldest are evicted.
pub const KEYS_MAX: usize = 65_536;
/// Timeout for a feed to catch up with the state.
const FEED_TIME_MAX: Duration = Duration::from_secs(3);
/// Name of the command whose `VenuePut` changes never create a venue.
const SET_ATTRIBUTES: &str = "set-attributes";
/// Name of the command that creates an event. It distinguishes the creation from later `EventChanged` changes.
pub const CREATE_EVENT: &str = "create-event";
/// The first 32 bits of the key of a venue's edit. The feed tells an edit from a creation by nothing else.
const EDIT_KEY: u128 = 0xed17_ed17;

/// Marks a key as that of a command that edits a venue.
pub fn venue_edit_key(key: RequestKey) -> RequestKey {
    RequestKey((EDIT_KEY << 96) | (key.0 >> 32))
}

/// Returns the key under which the cache knows a transfer together with its recipient.
pub(crate) const fn transfer_key(key: RequestKey, to: UserId) -> RequestKey {
    RequestKey(key.0 ^ to.0)
}

#[derive(Debug, Default)]
pub struct IdempotencyCache {
    applied: Mutex<Applied>,
    advanced: Notify,
}

#[derive(Debug, Default)]
pub struct Applied {
    pub keys: HashSet<RequestKey>,
    pub order: VecDeque<(RequestKey, Option<u128>)>,
    /// Ids of the venues, events and tickets whose creation or transfer has its key in `keys`.
    subjects: HashSet<u128>,
    /// The revision up to which the feed of each shard was read.
    revisions: BTreeMap<u32, u64>,
}

impl IdempotencyCache {
    pub fn lock_applied(&self) -> MutexGuard<'_, Applied> {
        self.applied.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn observe(&self, change: &Change) {
        let Some(key) = change.key else { return };
        if let ChangeKind::TicketTransferred { to, .. } = change.kind {
            self.insert(transfer_key(key, to), None);
        }
        let subject = match &change.kind {
            ChangeKind::HoldExtended { .. } | ChangeKind::TicketUnredeemed { .. } => None,
            ChangeKind::TicketTransferred { booking, place, .. } => {
                u8::try_from(*place).ok().map(|item| booking.ticket(item).0)
            }
            ChangeKind::VenuePut { .. } if change.command == SET_ATTRIBUTES => return,
            ChangeKind::VenuePut { venue } if key.0 >> 96 != EDIT_KEY => Some(venue.0),
            ChangeKind::EventChanged { event, .. } if change.command == CREATE_EVENT => {
                Some(event.0)
            }
            _ => return,
        };
        self.insert(key, subject);
    }

    fn insert(&self, key: RequestKey, subject: Option<u128>) {
        let mut applied = self.lock_applied();
        if !applied.keys.insert(key) {
            return;
        }
        applied.subjects.extend(subject);
        applied.order.push_back((key, subject));
        if applied.order.len() > KEYS_MAX
            && let Some((oldest, subject)) = applied.order.pop_front()
        {
            applied.keys.remove(&oldest);
            if let Some(subject) = subject {
                applied.subjects.remove(&subject);
            }
        }
    }

    /// Records that the shard's feed was read up to `revision`.
    pub fn advance_to(&self, shard: ShardId, revision: u64) {
        self.lock_applied().revisions.insert(shard.0, revision);
        self.advanced.notify_waiters();
    }

    /// Returns true if the request with this key had taken effect by position `at`.
    pub async fn was_applied(&self, key: RequestKey, at: Position) -> Result<bool, Problem> {
        let reading = async {
            loop {
                let advanced = self.advanced.notified();
                {
                    let applied = self.lock_applied();
                    if applied.keys.contains(&key) {
                        return true;
                    }
                    if applied.revisions.get(&at.shard).is_some_and(|&read| read >= at.revision) {
                        return false;
                    }
                }
                advanced.await;
            }
        };
        tokio::time::timeout(FEED_TIME_MAX, reading).await.map_err(|_| {
            let what =
                "the server cannot tell yet whether this request was already applied; retry with the same Idempotency-Key";
            Problem::new(ErrorCode::Unavailable, what).retry_after(1)
        })
    }

    /// Returns whether the request with this key created a venue or an event, or transferred a ticket, by position
    /// `at`. `subject` is that thing's slot and id. Returns `None` if neither the state nor the feed has any such request.
    pub async fn is_request_of(
        &self,
        inventory: &Client,
        (slot, subject): (Slot, u128),
        key: RequestKey,
        at: Position,
    ) -> Result<Option<bool>, Problem> {
        let stored = inventory.request_key_of(slot, subject).await?;
        if stored == Some(key) || self.was_applied(key, at).await? {
            return Ok(Some(true));
        }
        Ok((stored.is_some() || self.lock_applied().subjects.contains(&subject)).then_some(false))
    }

    /// Handles the cluster's refusal of a possible retry. Returns the current state, read by `now`, if the same
    /// request was applied before; otherwise returns the refusal.
    pub async fn replay_or_refuse<T>(
        &self,
        request: &Request,
        refused: Error,
        now: impl Future<Output = Result<Answered<T>, Problem>>,
    ) -> Result<Answered<T>, Problem> {
        if !request.repeatable || refused.code().is_none() {
            return Err(refused.into());
        }
        let now = now.await?;
        if self.was_applied(request.key(), now.at).await? { Ok(now) } else { Err(refused.into()) }
    }
}
