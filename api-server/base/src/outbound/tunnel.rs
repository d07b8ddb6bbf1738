//! Calls to user-supplied URLs through a proxy.
//!
//! `reqwest` would give the proxy the host's name. The proxy would look it up again, and the name's owner could answer
//! that lookup with a private address. So the tunnel is opened to the address that was checked, and only TLS and the
//! request inside it carry the name.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::BoxError;
use axum::http::Uri;
use axum::http::uri::Scheme;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tower::{Service, ServiceExt as _};

use super::public::Guard;
use super::{CONNECT_TIME_MAX, IDLE_TIME_MAX};

/// A client for the URLs that have a proxy.
#[derive(Clone, Debug)]
pub(super) struct Tunnels {
    proxies: Arc<Matcher>,
    client: Client<HttpsConnector<Connector>, Full<Bytes>>,
}

impl Tunnels {
    pub(super) fn new(proxies: Matcher, guard: Guard, tls: ClientConfig) -> Self {
        let (proxies, tls) = (Arc::new(proxies), Arc::new(tls));
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let to_proxy = HttpsConnector::from((tcp, Arc::clone(&tls)));
        let connector = Connector { proxies: Arc::clone(&proxies), guard, to_proxy };
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIME_MAX)
            .build(HttpsConnector::from((connector, tls)));
        Self { proxies, client }
    }

    /// Returns the client if `uri` is reached through a proxy.
    pub(super) fn client_for(
        &self,
        uri: &Uri,
    ) -> Option<&Client<HttpsConnector<Connector>, Full<Bytes>>> {
        self.proxies.intercept(uri).map(|_| &self.client)
    }
}

type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;

/// Opens a tunnel to a public address of a URL's host.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    proxies: Arc<Matcher>,
    guard: Guard,
    to_proxy: HttpsConnector<HttpConnector>,
}

impl Connector {
    async fn open(self, uri: Uri) -> Result<Stream, BoxError> {
        let proxy = self.proxies.intercept(&uri).ok_or("no proxy is configured for this URL")?;
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.to_proxy);
        if let Some(login) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(login.clone());
        }
        let port =
            uri.port_u16().unwrap_or(if uri.scheme() == Some(&Scheme::HTTP) { 80 } else { 443 });
        let mut addresses = self.guard.addresses(uri.host().unwrap_or("")).await?;
        // The proxy's network is unknown, and more of them reach IPv4.
        addresses.sort_by_key(IpAddr::is_ipv6);
        let mut failure = BoxError::from("the host name does not resolve to an IP address");
        for address in addresses {
            let target: Uri = SocketAddr::new(address, port).to_string().parse()?;
            match tokio::time::timeout(CONNECT_TIME_MAX, tunnel.clone().oneshot(target)).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => failure = error.into(),
                Err(_) => failure = "the proxy does not answer".into(),
            }
        }
        Err(failure)
    }
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Stream, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().open(uri))
    }
}
