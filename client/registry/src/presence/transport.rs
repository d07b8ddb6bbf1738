//! Carries announcements to the nodes.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use rowlock_proto::v1;
use rowlock_proto::v1::presence_client::PresenceClient;
use rowlock_tls::Dialer;
use tonic::transport::{Channel, Endpoint};

const ANSWER_WAIT: Duration = Duration::from_secs(1);

/// A way to reach the nodes. Tests bring one to nodes in memory.
pub trait Transport: Debug + Send + Sync {
    /// Sends each announcement to the node at its address. Returns the answers that came in time, with their addresses.
    fn announce(
        &mut self,
        requests: Vec<(String, v1::ApiServer)>,
    ) -> BoxFuture<'_, Vec<(String, v1::ApiServers)>>;
}

#[derive(Debug)]
pub(super) struct Grpc {
    dialer: Dialer,
    /// Connections to the nodes that answered last time.
    channels: BTreeMap<String, Channel>,
}

impl Grpc {
    pub(super) const fn new(dialer: Dialer) -> Self {
        Self { dialer, channels: BTreeMap::new() }
    }

    async fn call_all(
        &mut self,
        requests: Vec<(String, v1::ApiServer)>,
    ) -> Vec<(String, v1::ApiServers)> {
        let calls = requests.into_iter().map(|(addr, server)| {
            tokio::time::timeout(ANSWER_WAIT, Box::pin(self.call(addr, server)))
        });
        let answered = join_all(calls).await;

        self.channels.clear();
        let mut answers = Vec::new();
        for (addr, channel, answer) in answered.into_iter().flatten().flatten() {
            self.channels.insert(addr.clone(), channel);
            answers.push((addr, answer));
        }
        answers
    }

    async fn call(
        &self,
        addr: String,
        server: v1::ApiServer,
    ) -> Option<(String, Channel, v1::ApiServers)> {
        let channel = match self.channels.get(&addr) {
            Some(channel) => channel.clone(),
            None => {
                let endpoint = Endpoint::from_shared(format!("http://{addr}")).ok()?;
                self.dialer.connect(&endpoint).await.ok()?
            }
        };
        let answer = PresenceClient::new(channel.clone()).announce(server).await.ok()?;
        Some((addr, channel, answer.into_inner()))
    }
}

impl Transport for Grpc {
    fn announce(
        &mut self,
        requests: Vec<(String, v1::ApiServer)>,
    ) -> BoxFuture<'_, Vec<(String, v1::ApiServers)>> {
        Box::pin(self.call_all(requests))
    }
}
