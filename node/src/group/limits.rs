//! Limits on a group's queues and batches. Only tests lower them, so that a light load reaches them.

/// Maximum number of commands in one entry.
pub const BATCH_COMMANDS_MAX: usize = 2048;

/// The limits of one group. Each is at least 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Capacity of the command queue, and of the query queue.
    pub queued_calls: usize,
    /// Commands in one entry.
    pub batch_commands: usize,
    /// Entries in one message to a follower.
    pub append_entries: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { queued_calls: 16_384, batch_commands: BATCH_COMMANDS_MAX, append_entries: 64 }
    }
}
