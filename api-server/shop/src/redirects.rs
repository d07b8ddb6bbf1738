//! Redirects from page to page.

use api_base::query::encode;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};

/// The shop's own page to which providers and banks send customers back.
pub const RETURN_PATH: &str = "/paid";

/// Returns the page to show after signing in: only ever a path of ours.
pub(crate) fn next_path(wanted: &str) -> &str {
    let ours = wanted.starts_with('/')
        && !wanted.starts_with("//")
        && wanted.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if ours { wanted } else { "/" }
}

/// Sends the visitor on to `path` by GET.
pub(crate) fn go_to(path: &str) -> Response {
    let path = if path.is_empty() { "/" } else { path };
    let location = HeaderValue::from_str(path).unwrap_or(HeaderValue::from_static("/"));
    let mut response = StatusCode::SEE_OTHER.into_response();
    response.headers_mut().insert(header::LOCATION, location);
    response
}

/// Redirects from the address of a form's answer to the page with the form. Browsers open such addresses when they
/// return to a page after a while.
pub(crate) async fn up(uri: Uri) -> Response {
    go_to(uri.path().rsplit_once('/').map_or("/", |(page, _)| page))
}

/// Redirects to the sign-in page, and from there to `path`.
pub(crate) fn sign_in_first(path: &str) -> Response {
    go_to(&format!("/sign-in?next={}", encode(path)))
}
