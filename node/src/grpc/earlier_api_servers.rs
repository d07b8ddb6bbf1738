//! Recognises API servers of the previous release, which must be gone before the newest cluster version is finalised.
//!
//! A server asks for the lease of the users' lists as `api-PID-RANDOM-vVERSION`, with the newest version that it
//! supports. It may leave that lease to other servers and never ask, so `rowctl` also reads its announcements.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;
use tokio::time::Instant;

/// The stream of a machine that lost power stays open, so silence counts as having stopped.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The latest request of an earlier API server. Its stream owns it, so that it ends with the stream.
#[derive(Debug)]
pub(super) struct LastSeen {
    address: Option<IpAddr>,
    pid: u32,
    at: Instant,
}

/// The earlier API servers that are connected to this node.
#[derive(Clone, Debug, Default)]
pub(crate) struct EarlierApiServers(Arc<Mutex<Vec<Weak<LastSeen>>>>);

impl EarlierApiServers {
    /// Records the caller if the call shows that it is an earlier API server.
    pub(super) fn record(&self, call: &v1::Call, address: Option<IpAddr>) -> Option<Arc<LastSeen>> {
        let seen = Arc::new(LastSeen { address, pid: pid_of(call)?, at: Instant::now() });
        let mut all = self.lock();
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&seen));
        Some(seen)
    }

    pub(super) fn list(&self) -> Vec<v1::EarlierApiServer> {
        let all = self.lock();
        let live = all.iter().filter_map(Weak::upgrade).filter(|it| it.at.elapsed() < SILENCE_MAX);
        let distinct: BTreeSet<_> = live.map(|it| (it.address, it.pid)).collect();
        let servers = distinct.into_iter().map(|(address, pid)| v1::EarlierApiServer {
            address: address.map(|it| it.to_string()).unwrap_or_default(),
            pid,
        });
        servers.collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Weak<LastSeen>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn pid_of(call: &v1::Call) -> Option<u32> {
    let Some(v1::call::Body::Command(command)) = &call.body else { return None };
    let Some(v1::command::Kind::Consumer(consumer)) = &command.kind else { return None };
    let Some(v1::consumer_command::Kind::Lease(lease)) = &consumer.kind else { return None };

    let (pid, rest) = lease.holder.strip_prefix("api-")?.split_once('-')?;
    let (random, number) = rest.split_once("-v")?;
    let version = ClusterVersion::of(number.parse().ok()?);

    let is_api_server = consumer.name == "user-lists" && random.len() == 16;
    pid.parse().ok().filter(|_| is_api_server && version < ClusterVersion::NEWEST)
}
