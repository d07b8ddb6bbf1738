//! The API servers that run now. Each announces itself to every node, so the list needs no majority.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_proto::v1;
use rowlock_proto::v1::presence_client::PresenceClient;
use rowlock_tls::Tls;
use tonic::transport::{Channel, Endpoint};

/// Pause between two announcements.
pub const INTERVAL: Duration = Duration::from_secs(2);
const SILENCE_MS_MAX: u64 = 10_000;
const ANSWER_WAIT: Duration = Duration::from_secs(1);

pub const fn is_running(server: &v1::ApiServer) -> bool {
    server.age_ms <= SILENCE_MS_MAX
}

/// Returns the newest announcement of each server, unless it has stopped in order.
pub fn merge(lists: impl IntoIterator<Item = v1::ApiServers>) -> Vec<v1::ApiServer> {
    let mut all: Vec<_> = lists.into_iter().flat_map(|list| list.servers).collect();
    all.sort_by(|one, other| (&one.name, one.age_ms).cmp(&(&other.name, other.age_ms)));
    all.dedup_by(|one, other| one.name == other.name);
    all.retain(|server| !server.stopped);
    all
}

/// A server's connections for its announcements.
#[derive(Debug)]
pub struct Announcer {
    tls: Option<Tls>,
    channels: BTreeMap<String, Channel>,
}

impl Announcer {
    pub const fn new(tls: Option<Tls>) -> Self {
        Self { tls, channels: BTreeMap::new() }
    }

    /// Announces a server to the nodes at these addresses. Returns all servers, or `None` if no node answered.
    pub async fn announce(
        &mut self,
        nodes: Vec<String>,
        server: &v1::ApiServer,
    ) -> Option<Vec<v1::ApiServer>> {
        let calls = nodes
            .into_iter()
            .map(|addr| tokio::time::timeout(ANSWER_WAIT, Box::pin(self.call(addr, server))));
        let answers = join_all(calls).await.into_iter().flatten().flatten();
        let (channels, lists): (BTreeMap<_, _>, Vec<_>) = answers.unzip();
        self.channels = channels;
        (!lists.is_empty()).then(|| merge(lists))
    }

    async fn call(
        &self,
        addr: String,
        server: &v1::ApiServer,
    ) -> Option<((String, Channel), v1::ApiServers)> {
        let channel = match self.channels.get(&addr) {
            Some(channel) => channel.clone(),
            None => {
                let endpoint = Endpoint::from_shared(format!("http://{addr}")).ok()?;
                rowlock_tls::connect(&endpoint, self.tls.as_ref()).await.ok()?
            }
        };
        let list = PresenceClient::new(channel.clone()).announce(server.clone()).await.ok()?;
        Some(((addr, channel), list.into_inner()))
    }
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
            merge([stale, fresh].map(|servers| v1::ApiServers { servers })),
            [server("a", 5, false)]
        );
    }
}
