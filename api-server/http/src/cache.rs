//! HTTP caching between server and browser: an entity tag for each reply, and how long the reply may be used without
//! revalidation.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use sha2::{Digest as _, Sha256};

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

/// Returns true if the request's `If-None-Match` header matches `tag`.
pub fn matches_etag(request: &HeaderMap, tag: &str) -> bool {
    let values = request.get_all(header::IF_NONE_MATCH).iter();
    values.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(',')).any(|given| {
        let given = given.trim();
        given == "*" || given.strip_prefix("W/").unwrap_or(given) == tag
    })
}

/// Adds the cache headers and the entity tag to `response`. Turns it into a 304 if the caller has this version.
pub fn apply(
    request: &HeaderMap,
    mut response: Response,
    tag: &str,
    policy: CachePolicy,
) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(policy.cache_control()));
    // A reply for an organiser must not be served to others.
    headers.insert(header::VARY, HeaderValue::from_static("authorization, accept"));
    if policy == CachePolicy::Never {
        return response;
    }
    if let Ok(tag) = HeaderValue::from_str(tag) {
        headers.insert(header::ETAG, tag);
    }
    if matches_etag(request, tag) {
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
