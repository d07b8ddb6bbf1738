//! Cache of recently verified tokens. Verifying a signature takes 0.1 ms, more than all other work for a small
//! request, and a page sends the same token many times.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use sha2::{Digest as _, Sha256};

/// Number of tokens in one generation. Two generations are kept, which take about eight megabytes.
const GENERATION_MAX: usize = 50_000;

/// Returns the cache key of a token that is presented for `purpose`.
pub(crate) fn digest(purpose: &str, token: &str) -> [u8; 32] {
    Sha256::new().chain_update(purpose).chain_update([0]).chain_update(token).finalize().into()
}

/// Digests of tokens that were valid apart from their expiry, each with that expiry in seconds since 1970.
#[derive(Debug, Default)]
pub(crate) struct Verified(Mutex<Generations>);

#[derive(Debug, Default)]
struct Generations {
    young: HashMap<[u8; 32], u64>,
    old: HashMap<[u8; 32], u64>,
}

impl Verified {
    pub(crate) fn expiry(&self, digest: &[u8; 32]) -> Option<u64> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(exp) = known.young.get(digest) {
            return Some(*exp);
        }
        let exp = known.old.remove(digest)?;
        known.add(*digest, exp);
        Some(exp)
    }

    pub(crate) fn add(&self, digest: [u8; 32], exp: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).add(digest, exp);
    }
}

impl Generations {
    fn add(&mut self, digest: [u8; 32], exp: u64) {
        if self.young.len() >= GENERATION_MAX {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert(digest, exp);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eviction_bounds_memory_and_keeps_tokens_in_use() {
        let (verified, used) = (Verified::default(), digest("a", "used"));
        verified.add(used, 7);
        for number in 0..3 * GENERATION_MAX {
            verified.add(digest("a", &number.to_string()), 1);
            if number % 10_000 == 0 {
                assert_eq!(verified.expiry(&used), Some(7));
            }
        }
        assert_eq!(verified.expiry(&digest("a", "0")), None);
        let known = verified.0.lock().unwrap();
        assert!(known.young.len() + known.old.len() <= 2 * GENERATION_MAX);
    }
}
