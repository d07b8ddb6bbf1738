//! API keys: permission for programs to act for a user or an organisation.
//!
//! A key and its secret are derived from the request that created them, so a retry would create the same key. A revoked
//! key therefore leaves a tombstone, which prevents a retry from reissuing a leaked key.
//!
//! Invariant: at most [`API_KEYS_MAX`] keys are valid or expired, and at most [`REVOKED_MAX`] are tombstones of
//! revoked ones.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::Refusal;
use rowlock_types::accounts::ApiKey;

use crate::cached::{allocation, tree_bytes};

/// Limit of keys of one user or organisation.
pub(crate) const API_KEYS_MAX: usize = 16;
/// Limit of tombstones. Beyond it, the oldest is dropped.
const REVOKED_MAX: usize = 64;

/// API keys and tombstones, by number.
pub(crate) type Keys = BTreeMap<u128, ApiKey>;

/// Returns the keys that are not revoked.
pub(crate) fn active(keys: &Keys) -> Vec<(u128, ApiKey)> {
    let here = keys.iter().filter(|(_, key)| !key.is_tombstone());
    here.map(|(&number, key)| (number, key.clone())).collect()
}

/// Grants or revokes a key. Returns true if the keys changed.
pub(crate) fn change(
    keys: &mut Keys,
    now_ms: u64,
    number: u128,
    grant: Option<&ApiKey>,
) -> Result<bool, Refusal> {
    let known = keys.get(&number);
    match grant {
        Some(grant) if known == Some(grant) => Ok(false),
        Some(_) if known.is_some() => Err(Refusal::of(ErrorCode::IdempotencyKeyReused)),
        Some(_) if active(keys).len() >= API_KEYS_MAX => {
            let refusal = Refusal::of(ErrorCode::ApiKeyLimitReached);
            Err(Refusal { limit: API_KEYS_MAX as u64, ..refusal })
        }
        Some(grant) => Ok(keys.insert(number, grant.clone()).is_none()),
        None if known.is_none_or(ApiKey::is_tombstone) => Ok(false),
        None => {
            revoke(keys, now_ms, number);
            Ok(true)
        }
    }
}

/// Revokes all keys, because the organisation has no members left or the account has a new owner.
pub(crate) fn revoke_all(keys: &mut Keys, now_ms: u64) {
    for (number, _) in active(keys) {
        revoke(keys, now_ms, number);
    }
}

fn revoke(keys: &mut Keys, now_ms: u64, number: u128) {
    keys.insert(number, ApiKey::tombstone(now_ms));
    let left = keys.iter().filter(|(_, key)| key.is_tombstone());
    let first = left.clone().map(|(&number, key)| (key.until_ms, number)).min();
    if let Some((_, first)) = first.filter(|_| left.count() > REVOKED_MAX) {
        keys.remove(&first);
    }
}

/// Returns the estimated memory that the keys take.
pub(super) fn heap_bytes(keys: &Keys) -> usize {
    let texts = |key: &ApiKey| {
        let texts = [&key.name, &key.role].into_iter().chain(&key.scopes);
        let scopes = allocation(key.scopes.capacity() * size_of::<String>());
        scopes + texts.map(|text| allocation(text.capacity())).sum::<usize>()
    };
    tree_bytes::<(u128, ApiKey)>(keys.len()) + keys.values().map(texts).sum::<usize>()
}

/// Returns true if there are more keys than allowed.
pub(crate) fn exceeds_limits(keys: &Keys) -> bool {
    let here = active(keys).len();
    here > API_KEYS_MAX || keys.len() - here > REVOKED_MAX
}
