//! Compression of replies, for clients that accept gzip.
//!
//! Pages show what a link reflects beside a form's token, and browsers send their cookies with requests that other
//! sites cause. The sizes of compressed answers would then reveal the token (BREACH), so only
//! [some pages](is_safe_for_page) are compressed. The API needs a bearer token, which no other site can make a browser send.

use std::io::Write as _;

use api_app::app::App;
use api_base::problem::Problem;
use axum::body::{Body, HttpBody as _, to_bytes};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;

/// Smaller answers take only a few packets anyway.
const LARGE_BYTES: u64 = 16 << 10;
/// Level for answers that are compressed as they are sent. Level 1 uses fixed Huffman codes, which suit JSON badly.
const QUICK: Compression = Compression::new(2);

/// True if the request's `Accept-Encoding` allows gzip.
pub fn is_accepted(request: &HeaderMap) -> bool {
    let values = request.get_all(header::ACCEPT_ENCODING).iter();
    values.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(',')).any(|one| {
        let mut parts = one.split(';').map(str::trim);
        let is_gzip = parts.next().is_some_and(|name| name.eq_ignore_ascii_case("gzip"));
        // `gzip;q=0` means that the client refuses gzip.
        is_gzip && !parts.any(|part| part.strip_prefix("q=").is_some_and(|q| q.parse() == Ok(0.0)))
    })
}

/// True if no other site can use the size of this page to guess a secret. Without cookies, each answer has a new form
/// token. With them, the browser must say that no other site has caused the request. It must have no query either, since a
/// page that another site has opened may reload itself.
pub fn is_safe_for_page(uri: &Uri, request: &HeaderMap) -> bool {
    let is_own =
        request.get("sec-fetch-site").is_some_and(|it| it == "same-origin" || it == "none");
    !request.contains_key(header::COOKIE) || (is_own && uri.query().is_none())
}

pub fn compress(bytes: &[u8], level: Compression) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::with_capacity(bytes.len() / 3), level);
    let written = packed.write_all(bytes).and_then(|()| packed.finish());
    written.expect("writing to memory does not fail")
}

/// Compresses `bytes` on a blocking thread.
pub async fn compress_quickly(app: &App, bytes: Bytes) -> Result<Vec<u8>, Problem> {
    app.render(move || compress(&bytes, QUICK)).await
}

/// Says that the body of `response` is compressed.
pub fn mark(response: &mut Response) {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.remove(header::CONTENT_LENGTH);

    // A reply that caches may store has its `Vary` from `cache.rs` already.
    headers.entry(header::VARY).or_insert(HeaderValue::from_static("accept-encoding"));
}

/// False for formats that are compressed already.
pub fn is_compressible(media_type: &str) -> bool {
    !matches!(media_type, "image/png" | "image/jpeg" | "font/woff2")
}

/// True for a large answer in JSON, CSV or HTML that is complete, and not compressed yet.
pub fn is_worthwhile(response: &Response) -> bool {
    let headers = response.headers();
    let is_text = |kind: &HeaderValue| {
        ["application/json", "text/csv", "text/html"]
            .iter()
            .any(|it| kind.as_bytes().starts_with(it.as_bytes()))
    };
    response.status() == StatusCode::OK
        && response.body().size_hint().exact().is_some_and(|bytes| bytes >= LARGE_BYTES)
        && headers.get(header::CONTENT_TYPE).is_some_and(is_text)
        && !headers.contains_key(header::CONTENT_ENCODING)
}

/// Compresses an answer for which that [is worthwhile](is_worthwhile).
pub async fn compress_response(app: &App, mut response: Response) -> Response {
    let body = to_bytes(std::mem::take(response.body_mut()), usize::MAX).await;
    let Ok(body) = body else { return Problem::internal().into_response() };
    match compress_quickly(app, body).await {
        Ok(compressed) => *response.body_mut() = Body::from(compressed),
        Err(problem) => return problem.into_response(),
    }
    mark(&mut response);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_used_only_if_accepted() {
        let asks = |value: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static(value));
            is_accepted(&headers)
        };
        assert!(asks("gzip") && asks("br, GZIP;q=0.5, deflate"));
        assert!(!asks("br") && !asks("gzip;q=0, identity") && !asks("gzip; q=0.0"));
        assert!(!is_accepted(&HeaderMap::new()));
    }
}
