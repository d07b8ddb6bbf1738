//! The `Presence` service: the API servers that have announced themselves to this node.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prost::Message as _;
use rowlock_proto::v1;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::service::serve;

pub const AGE_MAX: Duration = Duration::from_secs(600);
/// Beyond it, the server that has been silent for the longest time is evicted.
pub const SERVERS_MAX: usize = 500;
const ANNOUNCEMENT_BYTES_MAX: usize = 4_096;

type Servers = BTreeMap<String, (Instant, v1::ApiServer)>;

/// Implements the `Presence` service.
#[derive(Debug, Default)]
pub struct Service(Mutex<Servers>);

impl Service {
    /// Larger requests are not decoded. Up to this size, the caller is told the limit of an announcement.
    pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * ANNOUNCEMENT_BYTES_MAX;

    fn lock(&self) -> MutexGuard<'_, Servers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn add(&self, server: v1::ApiServer, now: Instant) {
        let mut servers = self.lock();
        servers.insert(server.name.clone(), (now, server));
        if servers.len() > SERVERS_MAX {
            let oldest = servers.values().map(|(at, _)| *at).min();
            servers.retain(|_, (at, _)| Some(*at) != oldest);
        }
    }

    pub fn list(&self, now: Instant) -> v1::ApiServers {
        let mut servers = self.lock();
        servers.retain(|_, (at, _)| now - *at < AGE_MAX);
        let aged = servers.values().map(|(at, server)| v1::ApiServer {
            age_ms: u64::try_from((now - *at).as_millis()).unwrap_or(u64::MAX),
            ..server.clone()
        });
        v1::ApiServers { servers: aged.collect() }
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
        self.add(server, Instant::now());
        Ok(Response::new(self.list(Instant::now())))
    }

    async fn list_api_servers(
        &self,
        _request: Request<v1::ListApiServersRequest>,
    ) -> Result<Response<v1::ApiServers>, Status> {
        Ok(Response::new(self.list(Instant::now())))
    }
}
