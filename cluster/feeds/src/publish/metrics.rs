//! Metrics of publishing, and the port that serves them. Nodes report how far a broker is behind:
//! `rowlock_consumer_lag_seconds`.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;

const TEXT: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const HEAD_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    published: Counter,
    failures: Counter,
    dead_letters: Counter,
    missed: Counter,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("rowlock");
        let (published, failures) = (Counter::default(), Counter::default());
        let (dead_letters, missed) = (Counter::default(), Counter::default());
        registry.register("published_events", "Events that the broker stored", published.clone());
        let what = "Attempts to publish that failed as a whole, and are repeated";
        registry.register("publish_failures", what, failures.clone());
        let what = "Events that the broker refused for good";
        registry.register("dead_letters", what, dead_letters.clone());
        let what = "Changes that were gone from the feed before they could be published";
        registry.register("missed_changes", what, missed.clone());
        Self { registry, published, failures, dead_letters, missed }
    }
}

impl Metrics {
    /// Counts events that the broker has stored, and those that it refused for good.
    pub(super) fn stored(&self, events: u64, refused: u64) {
        self.published.inc_by(events);
        self.dead_letters.inc_by(refused);
    }

    pub(super) fn failed(&self) {
        self.failures.inc();
    }

    pub(super) fn missed(&self, changes: u64) {
        self.missed.inc_by(changes);
    }

    fn answer(&self, path: &str) -> Response<Full<Bytes>> {
        let (status, text) = match path {
            "/metrics" => {
                let mut text = String::new();
                match encode(&mut text, &self.registry) {
                    Ok(()) => (StatusCode::OK, text),
                    Err(_) => (StatusCode::INTERNAL_SERVER_ERROR, String::new()),
                }
            }
            "/healthz" => (StatusCode::OK, "ok\n".to_owned()),
            _ => (StatusCode::NOT_FOUND, "not found: use /metrics or /healthz\n".to_owned()),
        };
        let mut response = Response::new(Full::new(Bytes::from(text)));
        *response.status_mut() = status;
        let kind = if path == "/metrics" { TEXT } else { "text/plain" };
        response.headers_mut().insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static(kind));
        response
    }
}

/// Serves the metrics until it is dropped.
pub async fn serve(listener: TcpListener, metrics: Arc<Metrics>) {
    loop {
        let connection = match listener.accept().await {
            Ok((connection, _)) => TokioIo::new(connection),
            Err(error) => {
                tracing::warn!(%error, "accept a connection");
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        let metrics = Arc::clone(&metrics);
        let answer = service_fn(move |request: Request<Incoming>| {
            let response = metrics.answer(request.uri().path());
            async move { Ok::<_, Infallible>(response) }
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(HEAD_TIME_MAX);
        tokio::spawn(async move {
            if let Err(error) = http.serve_connection(connection, answer).await {
                tracing::debug!(%error, "answer a request for metrics");
            }
        });
    }
}
