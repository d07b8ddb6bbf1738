//! gRPC channels to exactly one address, as nodes use among themselves. Other callers use a `Dialer`.

use std::io;

use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint, Error, Uri};

use crate::connection::Connection;
use crate::tls::Tls;

/// Returns a channel that connects on first use.
pub fn channel(endpoint: &Endpoint, tls: Option<&Tls>) -> Channel {
    match tls {
        None => endpoint.connect_lazy(),
        Some(tls) => {
            let tls = tls.clone();
            let connector = tower::service_fn(move |uri| dial(tls.clone(), uri));
            endpoint.connect_with_connector_lazy(connector)
        }
    }
}

/// Connects, and returns the channel.
pub async fn connect(endpoint: &Endpoint, tls: Option<&Tls>) -> Result<Channel, Error> {
    match tls {
        None => endpoint.connect().await,
        Some(tls) => {
            let tls = tls.clone();
            let connector = tower::service_fn(move |uri| dial(tls.clone(), uri));
            endpoint.connect_with_connector(connector).await
        }
    }
}

async fn dial(tls: Tls, uri: Uri) -> io::Result<TokioIo<Connection>> {
    let address = uri.authority().map_or("", |authority| authority.as_str());
    tls.connect(address).await.map(TokioIo::new)
}
