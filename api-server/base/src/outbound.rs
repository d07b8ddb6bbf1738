//! HTTP and HTTPS calls to other services, limited in time and in response size. Once a request was sent, an error does
//! not say whether the other side has acted on it.
//!
//! TLS is rustls with ring (no C++ to build) and the machine's own root certificates. Where users choose the address,
//! only public ones are called ([`Outbound::public_only`]). Redirects are not followed.

mod public;

use std::time::Duration;

use axum::http::{Request, Response, StatusCode};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};

use self::public::{Resolver, is_name_or_public_address};
use crate::trace;

const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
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
    client: Client<HttpsConnector<HttpConnector<Resolver>>, Full<Bytes>>,
    public_only: bool,
}

impl Outbound {
    /// Creates a client. Fails if `tls` is set and this machine has no root certificates.
    pub fn new(tls: bool) -> std::io::Result<Self> {
        Self::build(tls, false)
    }

    /// Returns a client that never connects to a private network address, even if a host name resolves to one.
    pub fn public_only(tls: bool) -> std::io::Result<Self> {
        Self::build(tls, true)
    }

    fn build(tls: bool, public_only: bool) -> std::io::Result<Self> {
        let mut http = HttpConnector::new_with_resolver(Resolver::new(public_only));
        http.enforce_http(false);
        http.set_nodelay(true);
        http.set_connect_timeout(Some(CONNECT_TIME_MAX));
        #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
        let provider = rustls::crypto::ring::default_provider();
        let builder = HttpsConnectorBuilder::new();
        let builder = if tls {
            builder.with_provider_and_native_roots(provider)?
        } else {
            let roots = rustls::RootCertStore::empty();
            let config = rustls::ClientConfig::builder_with_provider(provider.into())
                .with_safe_default_protocol_versions()
                .map_err(std::io::Error::other)?
                .with_root_certificates(roots)
                .with_no_client_auth();
            builder.with_tls_config(config)
        };
        let connector = builder.https_or_http().enable_http1().wrap_connector(http);
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIME_MAX)
            .build(connector);
        Ok(Self { client, public_only })
    }

    /// Returns true if this client may call `host`, as far as is known without a DNS lookup.
    pub fn can_call_host(&self, host: &str) -> bool {
        !self.public_only || is_name_or_public_address(host)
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
        let call = async {
            let answer = self.client.request(request).await;
            let answer = answer.map_err(|error| match error.is_connect() {
                true => Error::Unreachable(format_error_chain(&error)),
                false => Error::Broken(format_error_chain(&error)),
            })?;
            let (head, body) = answer.into_parts();
            let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
            let body = body.map_err(|error| Error::Broken(format_error_chain(error.as_ref())))?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        let call =
            async { tokio::time::timeout(time, call).await.unwrap_or(Err(Error::Timeout(time))) };
        trace::client_span(|| span_name.into(), call).await
    }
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
