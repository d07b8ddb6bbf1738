//! Tests of `src/power/story.rs`.

use rowlock_core::{Config, State};
use rowlock_jepsen_real::power::story::batch;
use rowlock_proto::shard::ShardId;

#[test]
fn entries_hold_seats_and_some_are_refused() {
    let mut state = State::new(Config::default());
    let (mut done, mut refused) = (0, 0);
    for index in 0..100 {
        let batch = batch(ShardId(0), index);
        for command in &batch.commands {
            match state.apply(batch.stamp_ms, index, command).answer {
                Ok(_) => done += 1,
                Err(_) => refused += 1,
            }
        }
    }
    assert!(done > 50 && refused > 50, "{done} done, {refused} refused");
}
