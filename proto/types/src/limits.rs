//! Limits that many commands share, and the checks of texts and prices against them.

use rowlock_proto::seat_map::{self, CATEGORIES_MAX};

use crate::refusal::{Refusal, invalid};

/// Most seats in one hold.
pub const SEATS_PER_HOLD_MAX: usize = 100;
/// Most seats that one command blocks or unblocks.
pub const SEATS_PER_BLOCKING_MAX: usize = 10_000;
/// Longest name, city or similar short text, in bytes.
pub const NAME_BYTES_MAX: usize = 255;
/// Longest name of a ticket type, in bytes. The name is printed on tickets.
pub const TYPE_BYTES_MAX: usize = 64;
/// Longest description, in bytes.
pub const DESCRIPTION_BYTES_MAX: usize = 16_384;
/// Longest URL, payment intent, reason or password hash, in bytes.
pub const TEXT_BYTES_MAX: usize = 1_024;
/// Highest price of a seat, in minor units. The sum of a hundred such prices still can't overflow.
pub const PRICE_MAX: u64 = 100_000_000_000;
pub const HOLD_TTL_MS_MIN: u64 = 1_000;
pub const HOLD_TTL_MS_MAX: u64 = 2 * 60 * 60 * 1_000;
/// Largest part of a seat map upload, in bytes.
pub const MAP_PART_BYTES_MAX: usize = 1 << 20;
/// Most parts in one seat map upload.
pub const MAP_PARTS_MAX: u32 = 64;
/// Most holds that one `ExpireDue` retires, so that it blocks the shard only briefly.
pub const EXPIRE_MAX: u32 = 1_000;
/// Largest cluster record, in bytes: enough for thousands of nodes and shards.
pub const CLUSTER_RECORD_BYTES_MAX: usize = 1 << 20;

const _: () = assert!(seat_map::BYTES_MAX <= MAP_PART_BYTES_MAX * MAP_PARTS_MAX as usize);
const _: () = assert!(PRICE_MAX as u128 * (SEATS_PER_HOLD_MAX as u128) < u64::MAX as u128);

pub fn text(what: &str, text: &str, bytes_max: usize) -> Result<(), Refusal> {
    if text.len() > bytes_max {
        return Err(invalid(format!("{what} is longer than {bytes_max} bytes")));
    }
    Ok(())
}

pub fn required(what: &str, value: &str) -> Result<(), Refusal> {
    if value.trim().is_empty() {
        return Err(invalid(format!("{what} is empty")));
    }
    text(what, value, NAME_BYTES_MAX)
}

/// Checks a list with one price for each category. Only the core knows how many the event has, but by then a list of
/// millions would be in the log.
pub fn prices(prices: &[u64]) -> Result<(), Refusal> {
    if prices.len() > CATEGORIES_MAX {
        return Err(invalid(format!(
            "at most {CATEGORIES_MAX} prices are allowed, one for each category"
        )));
    }

    match prices.iter().find(|&&price| price > PRICE_MAX) {
        Some(price) => Err(invalid(format!("price {price} is over {PRICE_MAX} minor units"))),
        None => Ok(()),
    }
}
