//! Chooses the number of client threads from the cores that the process may use.

use std::num::NonZero;

/// Upper limit of `--client-threads`.
pub const CLIENT_THREADS_MAX: u16 = 64;
/// One Raft thread can't keep more client threads busy.
const DEFAULT_MAX: u16 = 8;
/// Raft's thread and the writers of the log and the state need two cores. Unless further ones are free, passing calls
/// between threads only adds work.
const CORES_MIN: usize = 4;

/// Returns the cores that the CPU affinity and the quota of the cgroup leave to this process.
pub(crate) fn available() -> usize {
    std::thread::available_parallelism().map_or(1, NonZero::get)
}

/// Returns the default of `--client-threads`.
pub fn client_threads(cores: usize) -> u16 {
    if cores < CORES_MIN {
        return 0;
    }
    u16::try_from(cores / 2).map_or(DEFAULT_MAX, |half| half.min(DEFAULT_MAX))
}
