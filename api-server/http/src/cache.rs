//! HTTP caching by browsers and shared caches: `Cache-Control`, `Vary`, `ETag`, and the 304.
//!
//! A reply has the same `Vary` and `ETag` whether it is compressed, plain or a 304 (RFC 9110, 12.5.5 and 15.4.5). Every
//! tag is therefore weak, since a strong tag stands for exact bytes. No route evaluates `If-Match` or `If-Range`, which
//! would need strong tags.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use sha2::{Digest as _, Sha256};

use crate::gzip;

/// An organiser's reply must not be served to others, and `Accept` chooses the format of a seat map.
const VARY_OF_API: HeaderValue = HeaderValue::from_static("authorization, accept, accept-encoding");
const VARY_OF_FILE: HeaderValue = HeaderValue::from_static("accept-encoding");

/// Time for which a reply may be cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CachePolicy {
    /// For lists and details: the number of places left may be a few seconds old, as on any screen.
    Seconds,
    /// Replies that hardly ever change.
    Minutes,
    /// Replies whose URL is derived from their content, so that they never change.
    Forever,
    /// Only the caller's own cache may store the reply, and must revalidate it on each use.
    Private,
    /// Replies that must never be cached, such as current seat states.
    Never,
}

impl CachePolicy {
    const fn cache_control(self) -> &'static str {
        match self {
            Self::Seconds => "public, max-age=5, stale-while-revalidate=30",
            Self::Minutes => "public, max-age=300, stale-while-revalidate=3600",
            Self::Forever => "public, max-age=31536000, immutable",
            Self::Private => "private, no-cache",
            Self::Never => "no-store",
        }
    }

    /// Returns `Private` for authenticated callers, since organisers see more, and `self` for all others.
    pub const fn or_private_if(self, is_private: bool) -> Self {
        if is_private { Self::Private } else { self }
    }
}

/// Returns the entity tag of a body.
pub(crate) fn etag(body: &[u8]) -> String {
    let hash = Sha256::digest(body);
    let (head, _) = hash.split_at(16);
    format!("\"{}\"", hex::encode(head))
}

/// Returns true if the request's `If-None-Match` header matches `tag`, which is quoted and has no `W/`.
pub fn matches_etag(request: &HeaderMap, tag: &str) -> bool {
    let is_match = |given: &str| given.strip_prefix("W/").unwrap_or(given) == tag;

    let lines = request.get_all(header::IF_NONE_MATCH).iter().filter_map(|line| line.to_str().ok());
    lines
        .flat_map(|line| line.split(','))
        .map(str::trim)
        .any(|given| given == "*" || is_match(given))
}

/// Adds the cache headers to a reply of the API. Turns it into a 304 if the caller has the version `tag`.
pub fn apply(request: &HeaderMap, response: Response, tag: &str, policy: CachePolicy) -> Response {
    apply_varying(request, response, tag, policy, Some(VARY_OF_API))
}

/// Does the same as [`apply`] for a file that is equal for all callers. The response must have its `Content-Type`, and
/// its `Content-Encoding` if it is compressed.
pub fn apply_to_file(
    request: &HeaderMap,
    response: Response,
    tag: &str,
    policy: CachePolicy,
) -> Response {
    // Pictures and fonts get no `Vary`, since some CDNs don't cache an uncompressed reply that has one.
    let media_type = response.headers().get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
    let vary = media_type.is_none_or(gzip::is_compressible).then_some(VARY_OF_FILE);
    apply_varying(request, response, tag, policy, vary)
}

fn apply_varying(
    request: &HeaderMap,
    mut response: Response,
    tag: &str,
    policy: CachePolicy,
    vary: Option<HeaderValue>,
) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(policy.cache_control()));
    if let Some(vary) = vary {
        headers.insert(header::VARY, vary);
    }
    if policy == CachePolicy::Never {
        return response;
    }

    if let Ok(weak_tag) = HeaderValue::try_from(format!("W/{tag}")) {
        headers.insert(header::ETAG, weak_tag);
    }

    if matches_etag(request, tag) {
        // A cache copies the headers of a 304 to its stored reply, whose encoding may be another.
        headers.remove(header::CONTENT_ENCODING);
        headers.remove(header::CONTENT_TYPE);
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        *response.body_mut() = Body::empty();
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etag_matches_in_lists_and_in_weak_form() {
        let tag = etag(b"text");
        let matches = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::IF_NONE_MATCH, HeaderValue::from_str(value).unwrap());
            matches_etag(&headers, &tag)
        };
        assert!(matches(&tag) && matches("*") && matches(&format!("W/{tag}")));
        assert!(matches(&format!("\"other\", {tag}")));
        assert!(!matches("\"other\"") && !matches("text"));
        assert!(!matches_etag(&HeaderMap::new(), &tag));
    }
}
