//! Connections to external servers, with TLS or without.

use std::fmt;
use std::sync::Arc;

use anyhow::Context as _;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite, BufStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// A stream of bytes in both directions.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Duplex for T {}

pub type Socket = BufStream<Box<dyn Duplex>>;

/// Host and port of a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Server {
    pub host: String,
    pub port: u16,
}

impl Server {
    /// Reads `host:port`; `port` is used where none is given. IPv6 addresses stand in brackets.
    pub fn parse(text: &str, port: u16) -> Option<Self> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, number)) if !number.ends_with(']') => (host, number.parse().ok()?),
            Some(_) | None => (text, port),
        };
        let inner = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let fits = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        let is_host = match inner {
            Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.chars().all(fits),
        };
        is_host.then(|| Self { host: inner.unwrap_or(host).to_owned(), port })
    }

    pub async fn connect(&self) -> anyhow::Result<TcpStream> {
        let connection = TcpStream::connect((self.host.as_str(), self.port)).await;
        let connection = connection.with_context(|| format!("connect to {self}"))?;
        connection.set_nodelay(true)?;
        Ok(connection)
    }

    /// Switches to TLS.
    pub async fn secure(
        &self,
        plain: TcpStream,
        config: ClientConfig,
    ) -> anyhow::Result<Box<dyn Duplex>> {
        let name = ServerName::try_from(self.host.clone())?;
        let secured = TlsConnector::from(Arc::new(config)).connect(name, plain).await;
        Ok(Box::new(secured.with_context(|| format!("begin TLS with {}", self.host))?))
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// Begins an HTTP client for a playground's servers. They are on this machine, so it uses no proxy. It trusts the
/// authorities that this machine trusts, and unlike the default of `reqwest` it can be built on a machine that has
/// none.
pub fn http() -> reqwest::ClientBuilder {
    rowlock_location::install_provider();
    let roots = rustls_native_certs::load_native_certs().certs.into_iter();
    let roots = roots.filter(|root| RootCertStore::empty().add(root.clone()).is_ok());
    reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only(roots.filter_map(|root| reqwest::Certificate::from_der(&root).ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_addresses_are_parsed() {
        let read = |text| Server::parse(text, 4222).map(|it| (it.host, it.port));
        assert_eq!(read("nats"), Some(("nats".to_owned(), 4222)));
        assert_eq!(read("10.0.0.1:99"), Some(("10.0.0.1".to_owned(), 99)));
        assert_eq!(read("[::1]:99"), Some(("::1".to_owned(), 99)));
        assert_eq!(read("[::1]"), Some(("::1".to_owned(), 4222)));
        for wrong in ["", ":1", "a b", "host:", "host:99999", "user:word@host", "::1", "host/x"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
