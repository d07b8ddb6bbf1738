//! Functions that the rules share to refuse a request, fingerprint it, or read a page.

use std::ops::Bound;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_proto::shard::hash64;
use rowlock_types::{Answer, Refusal, SYSTEM};

use crate::fault_injection::hooks;

/// Most items on one page.
pub const PAGE_MAX: usize = 1_000;

pub(crate) fn refuse(code: ErrorCode) -> Answer {
    Err(Refusal::of(code))
}

/// Refuses with `code` unless `condition` holds.
pub(crate) fn require(condition: bool, code: ErrorCode) -> Result<(), Refusal> {
    if condition { Ok(()) } else { reject(Refusal::of(code)) }
}

/// Fails a check with this refusal. Unlike a plain `Err`, it lets tests disable the check by its error code.
pub(crate) fn reject(refusal: Refusal) -> Result<(), Refusal> {
    if hooks::skips_check(refusal.code) { Ok(()) } else { Err(refusal) }
}

/// Returns a hash of a request's content, to distinguish a retry from a different request with the same key.
pub(crate) fn fingerprint(tag: u8, numbers: impl Iterator<Item = u64>) -> u64 {
    numbers.fold(hash64(&[tag]), |hash, number| {
        rowlock_proto::shard::mix64(hash ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    })
}

/// Refuses every principal but `SYSTEM`. API servers authenticate organisers, and send their commands as `SYSTEM`.
pub(crate) fn check_seller(principal: UserId) -> Result<(), Refusal> {
    require(principal == SYSTEM, ErrorCode::NotAllowed)
}

/// Returns the range of the keys after `key`, or of all keys.
pub(crate) fn after<K: Copy>(key: Option<K>) -> (Bound<K>, Bound<K>) {
    (key.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)
}
