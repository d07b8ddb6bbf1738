//! Garbage collection of expired sessions and links, also of users who never come back.
//!
//! The leader walks the account rows on disk, and names those that have garbage in `CollectAccounts`. Apply decides
//! anew, by the replicated clock. The code handles these failures:
//! - The leader read an outdated row, or its clock is ahead: a session that is live by the log's clock stays.
//! - The command comes twice, or names a deleted or unknown user: it changes nothing.
//! - The request that started a collected session is repeated: the session has left a tombstone. Tombstones stay until
//!   the password changes, since a sign-in can be repeated with its idempotency key at any time.
//! - The request that issued or used a link is repeated: a link is its own tombstone, so it stays for [`LINK_KEPT_MS`]
//!   after its end. Its secret is random, so only a client's own retries can bring it again.
//!
//! Collection adds no change to the feed, and changes nothing that a query shows.

use rowlock_proto::ids::UserId;
use rowlock_types::Reply;

use super::{Account, Link};
use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;

/// Time for which an expired link still recognises repeated requests (P4).
pub const LINK_KEPT_MS: u64 = 24 * 60 * 60 * 1_000;

const fn is_garbage(link: &Link, now_ms: u64) -> bool {
    link.until_ms.saturating_add(LINK_KEPT_MS) <= now_ms
}

impl Account {
    /// Returns the number of sessions and links that a collection at `now_ms` drops.
    pub fn garbage(&self, now_ms: u64) -> usize {
        let sessions = self.sessions.iter().filter(|(_, session)| session.until_ms <= now_ms);
        sessions.count() + self.links.iter().filter(|(_, link)| is_garbage(link, now_ms)).count()
    }
}

impl Directory {
    /// Drops the garbage of some accounts, and returns its count.
    pub(crate) fn collect_accounts(&mut self, outbox: &mut Outbox, users: &[UserId]) -> Reply {
        let (now_ms, mut dropped) = (outbox.clock.now_ms, 0);
        for &user in users {
            // Unlike `get`, this does not count as a use, so the account is among the first to be evicted.
            let Some(account) = self.accounts.get_mut(&user) else { continue };
            let garbage = account.garbage(now_ms);
            if garbage > 0 {
                account.end_sessions(|session| session.until_ms <= now_ms);
                account.links.retain(|_, link| !is_garbage(link, now_ms));
                outbox.touch(RecordKey::Account(user));
                dropped += garbage;
            }
        }
        Reply::Expired { retired: u32::try_from(dropped).unwrap_or(u32::MAX), more: false }
    }
}
