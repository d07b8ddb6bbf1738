//! Announces one API server to all nodes, and follows the roster of one of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rowlock_proto::shard::hash64;
use rowlock_proto::v1;
use rowlock_tls::Dialer;

use super::transport::{Grpc, Transport};

/// The running servers by name, each with the consumers that it runs.
pub type Roster = BTreeMap<String, Vec<v1::ApiServerConsumer>>;

/// Answer of the nodes to one announcement.
#[derive(Debug, Default)]
pub struct Heard {
    /// Setups of the servers that any of the answering nodes takes for running.
    pub setups: BTreeSet<String>,
    /// `None` if the node that was asked gave no roster. The `Arc` stays the same as long as that node's roster does.
    pub roster: Option<Arc<Roster>>,
}

/// One server's side of the `Presence` service.
#[derive(Debug)]
pub struct Announcer {
    transport: Box<dyn Transport>,
    /// Address of the node whose roster is followed.
    source: Option<String>,
    version: v1::RosterVersion,
    roster: Arc<Roster>,
}

impl Announcer {
    pub fn new(dialer: Dialer) -> Self {
        Self::over(Box::new(Grpc::new(dialer)))
    }

    pub fn over(transport: Box<dyn Transport>) -> Self {
        let version = v1::RosterVersion::default();
        Self { transport, source: None, version, roster: Arc::default() }
    }

    /// Announces a server and its consumers to the nodes at these addresses. Returns `None` if no node answered.
    pub async fn announce(
        &mut self,
        nodes: Vec<String>,
        server: &v1::ApiServer,
        consumers: &[v1::ApiServerConsumer],
    ) -> Option<Heard> {
        if self.source.as_ref().is_none_or(|source| !nodes.contains(source)) {
            self.source = choose(&nodes, &server.name);
        }

        let mut requests = Vec::new();
        for addr in nodes {
            let known_roster = (self.source.as_ref() == Some(&addr)).then_some(self.version);
            let fleet = Some(v1::FleetRequest { consumers: consumers.to_vec(), known_roster });
            requests.push((addr, v1::ApiServer { fleet, ..server.clone() }));
        }

        let answers = self.transport.announce(requests).await;
        (!answers.is_empty()).then(|| self.read_answers(answers, &server.name))
    }

    fn read_answers(&mut self, answers: Vec<(String, v1::ApiServers)>, own_name: &str) -> Heard {
        let mut heard = Heard::default();
        let mut with_roster = Vec::new();
        for (addr, answer) in answers {
            let Some(fleet) = answer.fleet else { continue };
            heard.setups.extend(fleet.setups);
            if let Some(update) = fleet.roster {
                heard.roster = Some(self.apply(update));
            }
            if fleet.has_roster {
                with_roster.push(addr);
            }
        }

        if heard.roster.is_none() {
            self.source = choose(&with_roster, own_name);
        }
        heard
    }

    fn apply(&mut self, update: v1::RosterUpdate) -> Arc<Roster> {
        self.version = update.version.unwrap_or_default();
        if update.is_whole {
            self.roster = Arc::default();
        }

        for name in &update.gone {
            Arc::make_mut(&mut self.roster).remove(name);
        }
        for entry in update.running {
            Arc::make_mut(&mut self.roster).insert(entry.name, entry.consumers);
        }
        Arc::clone(&self.roster)
    }
}

/// Chooses a node by the hash of a server's name, so that the servers spread over the nodes.
fn choose(nodes: &[String], server: &str) -> Option<String> {
    let score = |addr: &&String| hash64(format!("{server} {addr}").as_bytes());
    nodes.iter().max_by_key(score).cloned()
}
