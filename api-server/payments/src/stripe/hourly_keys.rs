//! The idempotency keys of a refund for whose first key Stripe repeats an error. Time is an argument.
//!
//! All servers use the same key during one hour of the clock, so the refund is tried at most once in that hour, and is never
//! paid twice. Stripe has stored these keys, so they must not change.

use std::time::Duration;

use crate::provider::Error;

const HOUR_MS: u64 = 60 * 60 * 1000;
/// Time at the start of each hour in which no key is used. It exceeds the duration of an operation and the clock skew
/// between servers, so that refunds that began in the previous hour have ended.
const HOUR_BEGIN_MS: u64 = 60 * 1000;

/// Returns the key that replaces `first_key` now. P6: it fails while another server may still pay under the last one.
pub(super) fn key(first_key: &str, now_ms: u64) -> Result<String, Error> {
    if now_ms % HOUR_MS < HOUR_BEGIN_MS {
        return Err(Error::Postponed(time_until_next(now_ms)));
    }
    Ok(format!("{first_key}:hour:{}", now_ms / HOUR_MS))
}

/// Returns the time until a new key may be used.
pub(super) const fn time_until_next(now_ms: u64) -> Duration {
    let since_last_ms = (now_ms + HOUR_MS - HOUR_BEGIN_MS) % HOUR_MS;
    Duration::from_millis(HOUR_MS - since_last_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_minute_of_an_hour_is_a_pause_and_no_refusal() {
        let paused = key("k", 7 * HOUR_MS + 15_000);
        assert!(
            matches!(paused, Err(Error::Postponed(wait)) if wait.as_secs() == 45),
            "{paused:?}"
        );

        assert_eq!(key("k", 7 * HOUR_MS + HOUR_BEGIN_MS).unwrap(), "k:hour:7");
        assert_eq!(key("k", 8 * HOUR_MS - 1).unwrap(), "k:hour:7");
        assert_eq!(time_until_next(8 * HOUR_MS - 1_000).as_secs(), 61);
    }
}
