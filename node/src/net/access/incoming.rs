//! Accepts new connections and runs their TLS handshakes.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, future};
use rowlock_tls::{Connection, Refused};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::Access;

/// Concurrent handshakes: clients that begin one and send nothing more must not shut out the others.
const HANDSHAKES_MAX: usize = 1024;
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(5);
/// A refused client retries several times a second, so it is logged only once in this interval.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
const LOGGED_MAX: usize = 1000;

/// Returns the connections that pass the handshake.
pub(crate) fn incoming(
    access: Arc<Access>,
    connections: impl Stream<Item = io::Result<TcpStream>>,
) -> impl Stream<Item = io::Result<Connection>> {
    let logged = Arc::new(LoggedRefusals::default());
    connections
        .map(move |tcp| handshake(Arc::clone(&access), Arc::clone(&logged), tcp))
        .buffer_unordered(HANDSHAKES_MAX)
        .filter_map(future::ready)
}

async fn handshake(
    access: Arc<Access>,
    logged: Arc<LoggedRefusals>,
    tcp: io::Result<TcpStream>,
) -> Option<io::Result<Connection>> {
    let tcp = match tcp {
        Ok(tcp) => tcp,
        Err(error) => return Some(Err(error)),
    };
    let Some(tls) = &access.tls else {
        return Some(Ok(Connection::plain(tcp).counted(&access.plain)));
    };
    // A connection that was closed already has no address.
    let address = tcp.peer_addr().ok()?;
    let connection = tokio::time::timeout(HANDSHAKE_TIME_MAX, tls.accept(tcp)).await;
    match connection {
        Ok(Ok(connection)) => Some(Ok(connection.counted(&access.plain))),
        Ok(Err(refused)) => {
            if !refused.why.is_empty() && logged.is_new(address.ip(), &refused, Instant::now()) {
                let Refused { who, why } = refused;
                let who = who.unwrap_or_else(|| "somebody without a certificate".to_owned());
                tracing::warn!(%address, who, why, "caller refused");
            }
            None
        }
        Err(_timeout) => None,
    }
}

/// Refusals that were logged recently, to suppress repeats.
#[derive(Debug, Default)]
pub struct LoggedRefusals(Mutex<HashMap<(IpAddr, Refused), Instant>>);

impl LoggedRefusals {
    pub fn is_new(&self, from: IpAddr, refused: &Refused, now: Instant) -> bool {
        let mut logged = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() >= LOGGED_MAX {
            logged.retain(|_, last| now.duration_since(*last) < LOG_INTERVAL);
        }
        let key = (from, refused.clone());
        let is_new = logged.get(&key).is_none_or(|last| now.duration_since(*last) >= LOG_INTERVAL);
        if is_new && logged.len() < LOGGED_MAX {
            logged.insert(key, now);
        }
        is_new
    }
}
