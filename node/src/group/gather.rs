//! Decides how many commands the proposer waits for before it makes an entry. Pure: time is an argument.
//!
//! An entry costs as much as some twenty commands, and callers often send their next command as soon as they are
//! answered. So the next entry waits briefly for most of the callers that the shard has now: those that were just
//! answered, and those that are queued. It does not wait for all, since some go on to other shards, and then every
//! shard would wait for callers that are queued at another.
//!
//! Waiting pays only if answers cause commands. Then commands come faster during a wait than while an entry is in
//! flight. Callers that don't depend on each other's answers come at the same rate at all times, and would only be
//! delayed. So both rates are measured, and the proposer waits only while the first is clearly higher.

use std::time::Duration;

use tokio::time::Instant;

/// Share of the shard's callers that an entry waits for, in percent.
const CALLERS_PERCENT: usize = 75;
/// An entry does not wait for fewer commands than this.
const COMMANDS_MIN: usize = 4;
/// An entry of this many commands does not wait for more.
pub const COMMANDS_ENOUGH: usize = 128;
/// Longest wait after the first command. Timers have steps of a millisecond, so a wait may take one more.
pub const WAIT_MAX: Duration = Duration::from_millis(1);
/// Waiting pays if commands come this many times as fast as while an entry is in flight.
const RATE_RATIO_MIN: f64 = 1.4;
/// While waiting does not pay, one of this many entries waits all the same, to notice a change.
const PROBE_INTERVAL: u64 = 16;
/// Weight of the earlier samples of a rate, each time that one is added.
const DECAY: f64 = 15.0 / 16.0;

/// Arrivals of commands during recent periods of one kind.
#[derive(Clone, Copy, Debug, Default)]
struct Rate {
    commands: f64,
    seconds: f64,
}

impl Rate {
    fn add(&mut self, commands: usize, period: Duration) {
        self.commands = self.commands * DECAY + commands as f64;
        self.seconds = self.seconds * DECAY + period.as_secs_f64();
    }
}

/// An entry whose callers were answered.
#[derive(Clone, Copy, Debug)]
pub struct Round {
    pub began: Instant,
    pub ended: Instant,
    pub answered: usize,
    /// Commands that came while it was in flight.
    pub queued: usize,
}

impl Round {
    /// Returns how long after the round's end its callers may be expected to send their next commands.
    fn horizon(&self) -> Duration {
        self.ended.duration_since(self.began) + WAIT_MAX
    }
}

/// A wait for more commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// Number of commands that ends the wait, including those already queued.
    pub commands: usize,
    pub until: Instant,
}

/// Measurements of one proposer.
#[derive(Debug, Default)]
pub struct Gather {
    last: Option<Round>,
    rounds: u64,
    in_flight: Rate,
    waiting: Rate,
}

impl Gather {
    pub fn record_round(&mut self, round: Round) {
        self.in_flight.add(round.queued, round.ended.duration_since(round.began));
        self.rounds += 1;
        self.last = Some(round);
    }

    /// Returns the wait before the next entry, given the number of queued `commands`. `None`: propose at once.
    pub fn wait(&self, commands: usize, now: Instant) -> Option<Wait> {
        let last = self.last?;
        let enough = ((last.answered + last.queued) * CALLERS_PERCENT / 100).min(COMMANDS_ENOUGH);

        let waits = enough >= COMMANDS_MIN
            && commands < enough
            && now.duration_since(last.ended) <= last.horizon()
            && (self.pays() || self.rounds.is_multiple_of(PROBE_INTERVAL));
        waits.then(|| Wait { commands: enough, until: now + WAIT_MAX })
    }

    /// Records that a wait has ended, with `commands` in all.
    pub fn record_wait(&mut self, commands: usize, now: Instant) {
        let Some(last) = self.last else { return };

        // The period is capped, so that one stall of the machine does not outweigh all other samples.
        let period = now.duration_since(last.ended).min(last.horizon());
        self.waiting.add(commands.saturating_sub(last.queued), period);
    }

    /// Returns true if commands arrive clearly faster during waits than while an entry is in flight.
    fn pays(&self) -> bool {
        let Self { waiting, in_flight, .. } = self;
        // The rates are cross-multiplied, since a period without samples would be a division by zero.
        waiting.commands * in_flight.seconds
            >= RATE_RATIO_MIN * in_flight.commands * waiting.seconds
    }
}
