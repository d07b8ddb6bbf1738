//! Many callers and few seats. Each seat is a register that is held, given back, read, and now and then sold, always
//! one seat at a time.
//!
//! Owns: the callers, and the record in `history.seat-register.jsonl`, in the format of the run's own history. Must
//! not: check answers.
//!
//! Invariant: no operation but the last reads is about more than one seat, so that each seat can be checked
//! by itself.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::JoinSet;

use super::choice::Workload;
use super::harness::{Failed, RunningWorkload, WorkloadEnv, last};
use super::stage::{Bounds, HOLDS_END, Stages, UNKNOWNS_MAX};
use super::{CallerProfile, Shared, Worker, final_read};
use crate::checker::record::path_of;
use crate::recorder::Recorder;

const CALLERS: u32 = 10;
/// Pause of one caller between calls, on average.
const PACE: Duration = Duration::from_millis(60);
/// About 150 operations a seat.
const BOUNDS: Bounds = Bounds { operations: 1_200, unknowns: UNKNOWNS_MAX, open: 1, seats: 8 };
/// Most holds are released at once: one that is left to expire blocks its seat for seconds.
const PROFILE: CallerProfile = CallerProfile { seats_max: 1, sent_max: 1, left_alone: 0.02 };

/// Opens the first event, and lets the callers in.
pub async fn start(env: &WorkloadEnv) -> Result<RunningWorkload, Failed> {
    let mut random = StdRng::seed_from_u64(env.seed ^ 0x7265_6769_7374_6572);
    let path = path_of(&env.history, Workload::SeatRegister.as_str());
    let recorder = Recorder::create(&path, env.clock);
    let recorder = recorder.map_err(|error| Failed::Other(error.to_string()))?;
    let client = env.clients.first();
    let client = client.ok_or_else(|| Failed::Other("there is no node".to_owned()))?;
    let shared = Arc::new(Shared {
        recorder,
        stages: Stages::prepare(client, BOUNDS, &mut || random.random()).await?,
        profile: PROFILE,
        processes: AtomicU64::new(0),
        pace: PACE,
        until: env.until,
    });
    let mut callers = JoinSet::new();
    for _ in 0..CALLERS {
        let worker = Worker::new(Arc::clone(&shared), env.clients.clone(), random.random());
        callers.spawn(worker.run());
    }
    let last = last(move |client, deadline| async move {
        tokio::time::sleep(HOLDS_END).await;
        let Shared { recorder, stages, processes, .. } = &*shared;
        final_read::read_all(&client, recorder, stages, processes, deadline).await?;
        let shared = Arc::try_unwrap(shared);
        let shared = shared.map_err(|_| Failed::Other("a caller is left".to_owned()))?;
        shared.recorder.finish().map_err(|error| Failed::Other(error.to_string()))
    });
    Ok(RunningWorkload { record: None, callers, follower: None, last: Some(last) })
}
