//! HTTP and HTTPS calls to other services, limited in time and in response size. Once a request was sent, an error does
//! not say whether the other side has acted on it.
//!
//! TLS is rustls with ring (no C++ to build) and the machine's own root certificates. Where users choose the address,
//! only public ones are called ([`Outbound::public_only`]). Redirects are not followed, and no request is repeated.
//! `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` are read when a client is made. They never apply to
//! loopback.

mod public;
#[cfg(test)]
mod tests;
mod tunnel;

use std::io;
use std::time::Duration;

use axum::BoxError;
use axum::body::HttpBody;
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, header};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::ConfigBuilderExt as _;
use hyper_util::client::proxy::matcher::Matcher;
use reqwest::{Client, ClientBuilder, Url, redirect, retry};
use rowlock_proto::loopback::is_loopback;
use rustls::{ClientConfig, RootCertStore};

use self::public::Guard;
use self::tunnel::Tunnels;
use crate::trace;

/// Timeout for the lookup, the proxy's tunnel and the handshakes. It is shorter than that of any call, so that callers
/// learn that nothing was sent.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Limit of a response body's size.
const ANSWER_BYTES_MAX: usize = 1 << 20;
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no answer in {0:?}")]
    Timeout(Duration),
    /// The connection could not be established, so nothing was sent.
    #[error("no connection: {0}")]
    Unreachable(String),
    #[error("the connection broke: {0}")]
    Broken(String),
}

/// A cheap handle; connections are kept and shared.
#[derive(Clone, Debug)]
pub struct Outbound {
    client: Client,
    /// The client for hosts on this machine, if `client` may use a proxy.
    loopback: Option<Client>,
    /// Set if only public addresses may be called.
    guard: Option<(Guard, Tunnels)>,
}

impl Outbound {
    /// Creates a client. Fails if `tls` is set and this machine has no root certificates.
    pub fn new(tls: bool) -> io::Result<Self> {
        let tls = tls_config(tls)?;
        let loopback = client(tls.clone()).no_proxy().build().map_err(io::Error::other)?;
        Ok(Self { loopback: Some(loopback), ..Self::from_parts(client(tls), None)? })
    }

    /// Returns a client that never connects to a private network address, even if a host name resolves to one, and
    /// never has a proxy connect to one.
    pub fn public_only(tls: bool) -> io::Result<Self> {
        Self::guarded(tls, Guard::system(), Matcher::from_env())
    }

    fn guarded(tls: bool, guard: Guard, proxies: Matcher) -> io::Result<Self> {
        let tls = tls_config(tls)?;
        let direct = client(tls.clone()).no_proxy().dns_resolver(guard.clone());
        Self::from_parts(direct, Some((guard.clone(), Tunnels::new(proxies, guard, tls))))
    }

    fn from_parts(client: ClientBuilder, guard: Option<(Guard, Tunnels)>) -> io::Result<Self> {
        Ok(Self { client: client.build().map_err(io::Error::other)?, loopback: None, guard })
    }

    /// Returns true if this client may call `host`, as far as is known without a DNS lookup.
    pub fn can_call_host(&self, host: &str) -> bool {
        self.guard.as_ref().is_none_or(|(guard, _)| guard.allows_host(host))
    }

    /// Sends a request, and returns the status and body of the answer.
    pub async fn send(
        &self,
        request: Request<Full<Bytes>>,
        time: Duration,
    ) -> Result<(StatusCode, Bytes), Error> {
        let answer = self.exchange(request, time).await?;
        Ok((answer.status(), answer.into_body()))
    }

    /// Sends a request, and returns the whole response, including its headers.
    pub async fn exchange(
        &self,
        request: Request<Full<Bytes>>,
        time: Duration,
    ) -> Result<Response<Bytes>, Error> {
        if !self.can_call_host(request.uri().host().unwrap_or("")) {
            return Err(Error::Unreachable("the address is not public".to_owned()));
        }
        // The span's name omits path and query, since they may contain secrets.
        let span_name = format!("{} {}", request.method(), request.uri().host().unwrap_or(""));
        let call = Box::pin(tokio::time::timeout(time, self.call(request)));
        let call = async { call.await.unwrap_or(Err(Error::Timeout(time))) };
        trace::client_span(|| span_name.into(), call).await
    }

    async fn call(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Bytes>, Error> {
        add_usual_headers(&mut request);

        let tunnels = self.guard.as_ref().map(|(_, tunnels)| tunnels);
        if let Some(client) = tunnels.and_then(|tunnels| tunnels.client_for(request.uri())) {
            let answer = client.request(request).await;
            return read(answer.map_err(|error| failure(error.is_connect(), &error))?).await;
        }
        let (head, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let url = Url::parse(&head.uri.to_string()).map_err(|error| failure(true, &error))?;
        let loopback = self.loopback.as_ref().filter(|_| url.host_str().is_some_and(is_loopback));
        let client = loopback.unwrap_or(&self.client);
        let request = client.request(head.method, url).headers(head.headers);
        let answer = request.body(body.to_bytes()).send().await.map_err(|error| {
            // The URL is left out, since it may contain secrets.
            failure(error.is_connect() || error.is_builder(), &error.without_url())
        })?;
        read(Response::<reqwest::Body>::from(answer)).await
    }
}

/// Adds the headers without which some firewalls and servers refuse a request.
fn add_usual_headers(request: &mut Request<Full<Bytes>>) {
    let may_have_body = [Method::POST, Method::PUT, Method::PATCH].contains(request.method());
    let is_empty = request.body().is_end_stream();

    let headers = request.headers_mut();
    headers.entry(header::USER_AGENT).or_insert(HeaderValue::from_static("Rowlock"));
    // Hyper states the length only of a body that is not empty.
    if may_have_body && is_empty {
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from_static("0"));
    }
}

/// Returns the settings for TLS. Without `has_roots`, no server is trusted.
fn tls_config(has_roots: bool) -> io::Result<ClientConfig> {
    #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
    let provider = rustls::crypto::ring::default_provider();
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    let config = match has_roots {
        true => config.with_native_roots()?,
        false => config.with_root_certificates(RootCertStore::empty()),
    };
    Ok(config.with_no_client_auth())
}

fn client(tls: ClientConfig) -> ClientBuilder {
    Client::builder()
        .tls_backend_preconfigured(tls)
        .http1_only()
        .redirect(redirect::Policy::none())
        .retry(retry::never())
        .connect_timeout(CONNECT_TIME_MAX)
        .pool_idle_timeout(IDLE_TIME_MAX)
}

async fn read<B>(answer: Response<B>) -> Result<Response<Bytes>, Error>
where
    B: HttpBody<Data = Bytes>,
    B::Error: Into<BoxError>,
{
    let (head, body) = answer.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
    let body = body.map_err(|error| failure(false, error.as_ref()))?;
    Ok(Response::from_parts(head, body.to_bytes()))
}

fn failure(is_unsent: bool, error: &(dyn std::error::Error + 'static)) -> Error {
    let text = format_error_chain(error);
    if is_unsent { Error::Unreachable(text) } else { Error::Broken(text) }
}

/// Returns an error's text with those of its causes.
fn format_error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}
