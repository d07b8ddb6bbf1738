//! Tests of `src/group/gather.rs`.

use std::time::Duration;

use rowlock_node::group::gather::{COMMANDS_ENOUGH, Gather, Round, WAIT_MAX, Wait};
use tokio::time::Instant;

const ENTRY: Duration = Duration::from_millis(1);

fn after(answered: usize, queued: usize, ended: Instant) -> Gather {
    let mut gather = Gather::default();
    gather.record_round(Round { began: ended - ENTRY, ended, answered, queued });
    gather
}

/// Runs 160 entries of 20 commands, during each of which 10 come. While the proposer waits, one comes each `gap`.
/// Returns the number of entries that waited.
fn waits(gather: &mut Gather, now: &mut Instant, gap: Duration) -> usize {
    let mut waits = 0;
    for _ in 0..160 {
        let began = *now;
        *now += ENTRY;
        gather.record_round(Round { began, ended: *now, answered: 20, queued: 10 });
        if let Some(Wait { commands, .. }) = gather.wait(10, *now) {
            *now += gap * u32::try_from(commands - 10).unwrap();
            gather.record_wait(commands, *now);
            waits += 1;
        }
    }
    waits
}

#[test]
fn entry_waits_for_most_callers_unless_they_are_few_or_enough_or_gone() {
    let now = Instant::now() + ENTRY;
    let wanted = |answered, queued, commands, idle: Duration| {
        after(answered, queued, now).wait(commands, now + idle).map(|wait| wait.commands)
    };
    let wait = after(20, 4, now).wait(4, now);
    assert_eq!(wait, Some(Wait { commands: 18, until: now + WAIT_MAX }));
    assert_eq!(wanted(32, 32, 32, Duration::ZERO), Some(48), "two half crowds become one");
    assert_eq!(wanted(1000, 0, 1, Duration::ZERO), Some(COMMANDS_ENOUGH));
    assert_eq!(wanted(20, 4, 18, Duration::ZERO), None);
    assert_eq!(wanted(1, 0, 1, Duration::ZERO), None, "a single caller");
    assert_eq!(wanted(2, 2, 2, Duration::ZERO), None, "a few callers");
    assert_eq!(wanted(64, 0, 1, 10 * ENTRY), None, "the crowd has left");
    assert_eq!(Gather::default().wait(1, now), None);
}

#[test]
fn entries_wait_only_while_answers_cause_commands() {
    let (mut gather, mut now) = (Gather::default(), Instant::now());
    let (steady, echo) = (ENTRY / 10, ENTRY / 40);
    assert_eq!(waits(&mut gather, &mut now, steady), 1 + 10, "the first, and the probes");
    waits(&mut gather, &mut now, echo);
    assert_eq!(waits(&mut gather, &mut now, echo), 160);
    waits(&mut gather, &mut now, steady);
    assert_eq!(waits(&mut gather, &mut now, steady), 10);
}
