//! Many callers and few seats. Each seat is a register that is held, given back, read, and now and then sold, always
//! one seat at a time.
//!
//! Owns: the callers, and the record in `history.seat-register.jsonl`, in the format of the run's own history. Must
//! not: check answers.
//!
//! Invariant: no operation but the last reads is about more than one seat, so that each seat can be checked
//! by itself.

use std::time::Duration;

use rand::RngExt as _;
use rowlock_jepsen_base::history::workloads::Workload;

use super::cart::{CallerProfile, Carts, Worker};
use super::driver::{Driver, Failed, RunningWorkload, WorkloadEnv};
use super::record::Record;
use super::stage::{Bounds, HOLDS_END, Stages, UNKNOWNS_MAX};

const CALLERS: u32 = 10;
/// Pause of one caller between calls, on average.
const PACE: Duration = Duration::from_millis(60);
/// About 150 operations a seat.
const BOUNDS: Bounds = Bounds { operations: 1_200, unknowns: UNKNOWNS_MAX, open: 1, seats: 8 };
/// Most holds are released at once: one that is left to expire blocks its seat for seconds.
const PROFILE: CallerProfile = CallerProfile { seats_max: 1, sent_max: 1, left_alone: 0.02 };

/// Opens the first event, and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, Record::in_memory(env.clock), 0x7265_6769_7374_6572, ());
    let stages = Stages::prepare(env.client(0), BOUNDS, &mut driver.random).await?;
    let carts = Carts::new(env.recorder(Workload::SeatRegister.as_str())?, stages);
    for _ in 0..CALLERS {
        let worker = Worker::new(&carts, PROFILE, env.clients.clone(), driver.random.random());
        driver.callers.spawn(worker.run(PACE, env.end()));
    }
    Ok(driver.ending_with(|_, client, deadline| async move {
        tokio::time::sleep(HOLDS_END).await;
        carts.finish(&client, deadline).await
    }))
}
