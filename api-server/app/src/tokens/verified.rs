//! Cache of recently verified tokens. Verifying a signature takes 0.1 ms, more than all other work for a small
//! request, and a page sends the same token many times.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use crate::hash::sha256;

/// Number of tokens in one generation. Two generations are kept, which take about 25 megabytes for access tokens.
pub const GENERATION_MAX: usize = 50_000;

/// Returns the cache key of a token that is presented for `purpose`.
pub fn digest(purpose: &str, token: &str) -> [u8; 32] {
    sha256(&[purpose.as_bytes(), [0_u8].as_slice(), token.as_bytes()])
}

/// Digests of tokens that were valid apart from their expiry, each with a `T` that includes that expiry.
#[derive(Debug)]
pub struct Verified<T>(pub Mutex<Generations<T>>);

#[derive(Debug)]
pub struct Generations<T> {
    pub young: HashMap<[u8; 32], T>,
    pub old: HashMap<[u8; 32], T>,
}

impl<T> Default for Verified<T> {
    fn default() -> Self {
        Self(Mutex::new(Generations { young: HashMap::new(), old: HashMap::new() }))
    }
}

impl<T: Clone> Verified<T> {
    pub fn get(&self, digest: &[u8; 32]) -> Option<T> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = known.young.get(digest) {
            return Some(value.clone());
        }
        let value = known.old.remove(digest)?;
        known.add(*digest, value.clone());
        Some(value)
    }

    pub fn add(&self, digest: [u8; 32], value: T) {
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
