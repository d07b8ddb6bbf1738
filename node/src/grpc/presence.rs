//! The `Presence` service: the API servers that have announced themselves to this node.
//!
//! An announcement costs the same however many servers run.

mod roster;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prost::Message as _;
use rowlock_proto::v1;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use self::roster::{Member, Roster};
use super::service::serve;

pub const AGE_MAX: Duration = Duration::from_secs(600);
/// Beyond it, the server that has been silent for the longest time is evicted. There is room for 500 servers and their
/// replacements, twice over.
pub const SERVERS_MAX: usize = 2_000;
/// Every running server announces itself within this time. A roster that is younger may lack some.
pub const WARM_UP: Duration = Duration::from_secs(5);
const ANNOUNCEMENT_BYTES_MAX: usize = 4_096;
/// A shard has no more consumers than this.
const CONSUMERS_MAX: usize = 64;
/// Shortest time between two searches for silent servers.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
struct Servers {
    /// The last announcement of each server, without its `fleet`.
    announcements: BTreeMap<String, (Instant, v1::ApiServer)>,
    /// The servers that are running.
    roster: Roster,
    first_heard: Option<Instant>,
    swept: Option<Instant>,
}

impl Servers {
    fn add(&mut self, server: v1::ApiServer, consumers: Vec<v1::ApiServerConsumer>, now: Instant) {
        self.first_heard.get_or_insert(now);
        if server.stopped {
            self.roster.remove(&server.name);
        } else {
            let member = Member { heard: now, setup: server.setup.clone(), consumers };
            self.roster.put(&server.name, member);
        }
        self.announcements.insert(server.name.clone(), (now, server));

        if self.announcements.len() > SERVERS_MAX {
            let oldest = self.announcements.iter().min_by_key(|(_, (at, _))| *at);
            if let Some(name) = oldest.map(|(name, _)| name.clone()) {
                self.announcements.remove(&name);
                self.roster.remove(&name);
            }
        }
    }

    fn list(&mut self, now: Instant) -> v1::ApiServers {
        self.announcements.retain(|_, (at, _)| now - *at < AGE_MAX);
        let aged = self.announcements.values().map(|(at, server)| v1::ApiServer {
            age_ms: u64::try_from((now - *at).as_millis()).unwrap_or(u64::MAX),
            ..server.clone()
        });
        v1::ApiServers { servers: aged.collect(), fleet: None }
    }

    fn fleet(&mut self, known: Option<v1::RosterVersion>, now: Instant) -> v1::FleetReply {
        if self.swept.is_none_or(|swept| now - swept >= SWEEP_INTERVAL) {
            self.roster.remove_silent(now);
            self.swept = Some(now);
        }

        let has_roster = self.first_heard.is_some_and(|first| now - first >= WARM_UP);
        let roster = known.filter(|_| has_roster).map(|known| self.roster.update_from(known));
        v1::FleetReply { setups: self.roster.setups(), has_roster, roster }
    }
}

/// Implements the `Presence` service.
#[derive(Debug, Default)]
pub struct Service(Mutex<Servers>);

impl Service {
    /// Larger requests are not decoded. Up to this size, the caller is told the limit of an announcement.
    pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * ANNOUNCEMENT_BYTES_MAX;

    fn lock(&self) -> MutexGuard<'_, Servers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an announcement, and returns its answer.
    pub fn answer(&self, mut server: v1::ApiServer, now: Instant) -> v1::ApiServers {
        let request = server.fleet.take().unwrap_or_default();

        let mut servers = self.lock();
        servers.add(server, request.consumers, now);
        let fleet = servers.fleet(request.known_roster, now);
        v1::ApiServers { servers: Vec::new(), fleet: Some(fleet) }
    }

    pub fn list(&self, now: Instant) -> v1::ApiServers {
        self.lock().list(now)
    }
}

serve! {
    v1::presence_server::Presence;

    announce(v1::ApiServer) -> v1::ApiServers;
    list_api_servers(v1::ListApiServersRequest) -> v1::ApiServers;
}

impl Service {
    async fn announce(
        &self,
        request: Request<v1::ApiServer>,
    ) -> Result<Response<v1::ApiServers>, Status> {
        let server = request.into_inner();
        if server.name.is_empty() || server.encoded_len() > ANNOUNCEMENT_BYTES_MAX {
            return Err(Status::invalid_argument(format!(
                "an announcement must have a name, and at most {ANNOUNCEMENT_BYTES_MAX} bytes"
            )));
        }
        if server.fleet.as_ref().is_some_and(|fleet| fleet.consumers.len() > CONSUMERS_MAX) {
            return Err(Status::invalid_argument(format!(
                "an announcement has more than {CONSUMERS_MAX} consumers"
            )));
        }
        Ok(Response::new(self.answer(server, Instant::now())))
    }

    async fn list_api_servers(
        &self,
        _request: Request<v1::ListApiServersRequest>,
    ) -> Result<Response<v1::ApiServers>, Status> {
        Ok(Response::new(self.list(Instant::now())))
    }
}
