//! Holds that all end at one moment of the measured time, to see whether the load stalls.

use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream};
use rowlock_client::types::EventId;
use serde::Serialize;

use super::path::{Caller, Held};

/// Holds that are made at once.
const IN_FLIGHT_MAX: usize = 256;
/// Time for making the holds, before the measured time begins.
pub const MAKING_MS: u64 = 4_000;
/// Time from the end that customers were told until the last hold is removed, with room for the sweeper.
const WINDOW: Duration = Duration::from_secs(3);

/// Result of holds that end together.
#[derive(Clone, Debug, Serialize)]
pub struct Ending {
    /// Holds that ended.
    pub ending: u64,
    /// Time between the first and the last end.
    pub ending_within_ms: u64,
    /// The longest time without any answer to a hold: while they ended, and at any other time.
    pub longest_gap_ending_ms: f64,
    pub longest_gap_else_ms: f64,
}

/// When they end.
#[derive(Clone, Copy, Debug)]
pub struct Ends {
    pub count: u64,
    pub first: Instant,
    pub last: Instant,
}

/// Holds `count` pairs of `event`, each for `ttl`.
pub async fn hold(
    callers: &[Caller],
    event: EventId,
    count: u32,
    ttl: Duration,
) -> anyhow::Result<Ends> {
    let began = Instant::now();
    let held = (0..count).zip(callers.iter().cycle()).map(|(pair, caller)| async move {
        match caller.hold(event, [pair * 2, pair * 2 + 1]).await {
            Held::Yes(_) => Ok(()),
            other => Err(anyhow::anyhow!("could not create a hold for --ending: {other:?}")),
        }
    });
    let mut held = stream::iter(held).buffer_unordered(IN_FLIGHT_MAX);
    while let Some(held) = held.next().await {
        held?;
    }
    Ok(Ends { count: count.into(), first: began + ttl, last: Instant::now() + ttl })
}

impl Ends {
    /// Finds the longest gaps between answers.
    pub fn look(&self, mut answers: Vec<Instant>) -> Ending {
        answers.sort_unstable();
        let (mut ending, mut other) = (Duration::ZERO, Duration::ZERO);
        for pair in answers.windows(2) {
            let &[before, after] = pair else { continue };
            let meanwhile = after >= self.first && before <= self.last + WINDOW;
            let longest = if meanwhile { &mut ending } else { &mut other };
            *longest = (*longest).max(after - before);
        }
        let ms = |gap: Duration| (gap.as_secs_f64() * 1e5).round() / 1e2;
        let within = self.last.saturating_duration_since(self.first).as_millis();
        Ending {
            ending: self.count,
            ending_within_ms: u64::try_from(within).unwrap_or(u64::MAX),
            longest_gap_ending_ms: ms(ending),
            longest_gap_else_ms: ms(other),
        }
    }
}
