//! Cache of recently verified tokens. Verifying a signature takes 0.1 ms, more than all other work for a small
//! request, and a page sends the same token many times.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use sha2::{Digest as _, Sha256};

/// Number of tokens in one generation. Two generations are kept, which take about 25 megabytes for access tokens.
const GENERATION_MAX: usize = 50_000;

/// Returns the cache key of a token that is presented for `purpose`.
pub(crate) fn digest(purpose: &str, token: &str) -> [u8; 32] {
    Sha256::new().chain_update(purpose).chain_update([0]).chain_update(token).finalize().into()
}

/// Digests of tokens that were valid apart from their expiry, each with a `T` that includes that expiry.
#[derive(Debug)]
pub(crate) struct Verified<T>(Mutex<Generations<T>>);

#[derive(Debug)]
struct Generations<T> {
    young: HashMap<[u8; 32], T>,
    old: HashMap<[u8; 32], T>,
}

impl<T: Clone> Verified<T> {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Generations { young: HashMap::new(), old: HashMap::new() }))
    }

    pub(crate) fn get(&self, digest: &[u8; 32]) -> Option<T> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = known.young.get(digest) {
            return Some(value.clone());
        }
        let value = known.old.remove(digest)?;
        known.add(*digest, value.clone());
        Some(value)
    }

    pub(crate) fn add(&self, digest: [u8; 32], value: T) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).add(digest, value);
    }
}

impl<T> Generations<T> {
    fn add(&mut self, digest: [u8; 32], value: T) {
        if self.young.len() >= GENERATION_MAX {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert(digest, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eviction_bounds_memory_and_keeps_tokens_in_use() {
        let (verified, used) = (Verified::<u64>::new(), digest("a", "used"));
        verified.add(used, 7);
        for number in 0..3 * GENERATION_MAX {
            verified.add(digest("a", &number.to_string()), 1);
            if number % 10_000 == 0 {
                assert_eq!(verified.get(&used), Some(7));
            }
        }
        assert_eq!(verified.get(&digest("a", "0")), None);
        let known = verified.0.lock().unwrap();
        assert!(known.young.len() + known.old.len() <= 2 * GENERATION_MAX);
    }
}
