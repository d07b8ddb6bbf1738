//! The API servers that run now. Each announces itself to every node, so the list needs no majority.

mod announcer;
mod transport;

use std::time::Duration;

use rowlock_proto::v1;

pub use self::announcer::{Announcer, Heard, Roster};
pub use self::transport::Transport;

/// Pause between two announcements.
pub const INTERVAL: Duration = Duration::from_secs(2);
const SILENCE_MS_MAX: u64 = 10_000;

pub const fn is_running(server: &v1::ApiServer) -> bool {
    server.age_ms <= SILENCE_MS_MAX
}

/// Returns the newest announcement of each server.
pub fn newest(lists: impl IntoIterator<Item = v1::ApiServers>) -> Vec<v1::ApiServer> {
    let mut all: Vec<_> = lists.into_iter().flat_map(|list| list.servers).collect();
    all.sort_by(|one, other| (&one.name, one.age_ms).cmp(&(&other.name, other.age_ms)));
    all.dedup_by(|older, newest| older.name == newest.name);
    all
}

/// Returns the newest announcement of each server, unless it has stopped in order.
pub fn merge(lists: impl IntoIterator<Item = v1::ApiServers>) -> Vec<v1::ApiServer> {
    let mut all = newest(lists);
    all.retain(|server| !server.stopped);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_that_missed_an_announcement_does_not_count() {
        let server = |name: &str, age_ms, stopped| v1::ApiServer {
            name: name.to_owned(),
            age_ms,
            stopped,
            ..Default::default()
        };
        let stale = vec![server("a", 60_000, false), server("b", 60_000, false)];
        let fresh = vec![server("a", 5, false), server("b", 5, true)];
        assert_eq!(
            merge([stale, fresh].map(|servers| v1::ApiServers { servers, fleet: None })),
            [server("a", 5, false)]
        );
    }
}
