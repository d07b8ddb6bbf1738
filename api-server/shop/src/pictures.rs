//! Serves uploaded pictures. Like scripts and styles, they don't count towards rate limits.

use api_app::app::App;
use api_app::http::Path;
use api_app::http::cache::{self, CachePolicy};
use api_app::http::handler::get;
use api_app::pictures::FOLDER;
use api_base::problem::Problem;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse as _, Response};

pub fn router() -> Router<App> {
    Router::new().route(&format!("{FOLDER}{{name}}"), get(show))
}

async fn show(
    State(app): State<App>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let file = app.pictures.file(&name).await?.ok_or_else(Problem::page_not_found)?;
    let kind = if name.ends_with(".png") { "image/png" } else { "image/jpeg" };
    let response = ([(header::CONTENT_TYPE, kind)], file).into_response();
    let mut response =
        cache::apply(&headers, response, &format!("\"{name}\""), CachePolicy::Forever);
    response.headers_mut().remove(header::VARY);
    // An embedded seat map may draw them on another site.
    let anywhere = HeaderValue::from_static("*");
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, anywhere);
    Ok(response)
}
