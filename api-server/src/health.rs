//! Health checks and metrics, for monitoring systems.

use api_app::app::Call;
use api_app::limits::address;
use api_base::problem::Problem;
use api_http::incoming::origin;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use rowlock_proto::ErrorCode;
use rowlock_proto::v1::api_server_health::Readiness;

use crate::readiness;

/// Liveness probe: succeeds as long as the process runs.
pub(crate) async fn healthz(_: Call<()>) -> &'static str {
    "ok\n"
}

/// Readiness probe: succeeds if this server has read every shard once, some shard answers, and the server is not about
/// to stop. The server stays ready while only some shards answer. Any node relays its calls to the others, so a shard
/// that does not answer this server would hardly answer another.
pub(crate) async fn readyz(Call { app, .. }: Call<()>) -> Result<String, Problem> {
    let unavailable = readiness::check(&app).await.map_err(|reason| {
        let detail = match reason {
            Readiness::Stopping => "this server is stopping",
            Readiness::IndexLost => {
                "this server has lost its search index; restart it to rebuild the index"
            }
            Readiness::IndexBuilding => "this server is still building its search index",
            Readiness::NoShard => "no shard of the cluster answers",
            Readiness::Unknown | Readiness::Ready => "this server is not ready",
        };
        Problem::new(ErrorCode::Unavailable, detail)
    })?;

    let unavailable = unavailable.iter().map(|shard| format!("shard {shard} does not answer\n"));
    Ok(std::iter::once("ready\n".to_owned()).chain(unavailable).collect())
}

/// Serves /metrics on the shop's public address, but only to local clients, and only if no separate metrics address is
/// configured. The metrics contain the organisers' confidential sales and refusal figures.
pub(crate) async fn local_metrics(call: Call<()>, parts: Parts) -> Response {
    if call.app.has_metrics_listener || !address::is_local_request(origin(&parts)) {
        return Problem::page_not_found().into_response();
    }
    metrics(call).await
}

pub(crate) async fn metrics(call: Call<()>) -> Response {
    let app = call.app.clone();
    app.metrics.set_ready(readyz(call).await.is_ok());

    for (provider, is_up) in app.provider.health() {
        app.metrics.set_provider_up(provider, is_up);
    }
    for traffic in app.provider.traffic() {
        app.metrics.count_provider_calls(traffic);
    }
    app.metrics.set_certificate_expiry(app.inventory.certificate_expiry());
    app.metrics.set_open_streams(app.broadcasters.open_streams());
    let own = app.metrics.render(&app.index.hot_events(), &app.index.lag());
    let mut response = (rowlock_process::metrics::text() + &own).into_response();
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8"),
    );
    response
}
