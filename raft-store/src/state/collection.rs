//! Finds the accounts that have expired sessions or links, by reading their rows from disk.
//!
//! The read holds no lock, and passes by the user cache and the engine's block cache. Rows may be a flush behind the
//! state, which is harmless: see the core's `accounts/collection.rs`.

use rowlock_core::RecordKey;
use rowlock_core::codec::AccountRecord;
use rowlock_proto::ids::UserId;

use crate::engine::keys::{self, KeyRange, Space};
use crate::state::group::{Corruption, Group};
use crate::state::residency::Error;

/// Bytes of rows in one page: some 700 accounts with one session each.
const PAGE_BYTES: usize = 128 << 10;

/// The result of reading a page of accounts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountPage {
    /// Number of accounts that were read.
    pub scanned: u64,
    pub with_garbage: Vec<UserId>,
    /// The first account of the next page; `None` after the last page.
    pub next: Option<UserId>,
}

impl Group {
    pub(crate) fn account_page(&self, from: UserId, now_ms: u64) -> Result<AccountPage, Error> {
        let generation = self.read().generation;
        let prefix = keys::generation(self.id, generation);
        let key_of = |user| [&prefix[..], &RecordKey::Account(user).to_bytes()[..]].concat();
        let corrupt = |corruption| self.disk.raise_damage("read accounts", corruption);
        let user_of =
            |key: &[u8]| match key.strip_prefix(&prefix[..]).and_then(RecordKey::from_bytes) {
                Some(RecordKey::Account(user)) => Ok(user),
                _ => Err(corrupt(Corruption::Key)),
            };
        let KeyRange { to, .. } = KeyRange::prefix(&key_of(UserId(u128::MAX)));
        let range = KeyRange { from: key_of(from), to };
        let found = self.disk.view()?.rows(Space::State, &range, PAGE_BYTES)?;
        self.check_generation(generation)?;
        let mut with_garbage = Vec::new();
        for (key, bytes) in &found.rows {
            let user = user_of(key)?;
            let account = AccountRecord::decode(bytes).map_err(|source| {
                corrupt(Corruption::Record { key: RecordKey::Account(user), source })
            })?;
            if account.garbage(now_ms) > 0 {
                with_garbage.push(user);
            }
        }
        let next = found.next.as_deref().map(user_of).transpose()?;
        Ok(AccountPage { scanned: found.rows.len() as u64, with_garbage, next })
    }
}
