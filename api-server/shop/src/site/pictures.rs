//! Serves uploaded pictures. Only requests that miss the cache are rate-limited, since each can cost a call to the store.

use api_app::app::Call;
use api_app::limits::rate_limit::{self, Policy};
use api_base::problem::Problem;
use api_http::Path;
use api_http::cache::{self, CachePolicy};
use api_http::incoming::origin;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse as _, Response};

pub(crate) async fn show(
    Call { app, .. }: Call<()>,
    Path(name): Path<String>,
    parts: Parts,
) -> Result<Response, Problem> {
    if !app.pictures.is_cached(&name) {
        rate_limit::check_address(&app.limiter, Policy::Picture, origin(&parts)).await?;
    }
    let file = app.pictures.file(&name).await?.ok_or_else(Problem::page_not_found)?;
    let kind = if name.ends_with(".png") { "image/png" } else { "image/jpeg" };
    let response = ([(header::CONTENT_TYPE, kind)], file).into_response();
    let tag = format!("\"{name}\"");
    let mut response = cache::apply_to_file(&parts.headers, response, &tag, CachePolicy::Forever);
    // An embedded seat map may draw them on another site.
    let anywhere = HeaderValue::from_static("*");
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, anywhere);
    Ok(response)
}
