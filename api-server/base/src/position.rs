//! Response headers with the position in the shard's log at which the cluster replied or refused.

use std::time::Duration;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::Response;
use rowlock_client::Position;

use crate::time;

const AGE: &str = "rowlock-age-ms";

pub fn with_position(mut response: Response, position: Position) -> Response {
    insert_position_headers(response.headers_mut(), position);
    response
}

/// Adds the age of the data to a response's headers.
pub fn with_age(mut response: Response, age: Duration) -> Response {
    let age_ms = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
    response.headers_mut().insert(HeaderName::from_static(AGE), HeaderValue::from(age_ms));
    response
}

/// Returns the position in its shard's history at which a reply was made, if its headers say so. The headers omit
/// `offset` and `first_index`.
pub fn position(headers: &HeaderMap) -> Option<Position> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let number = |name: &str| text(name)?.parse::<u64>().ok();
    Some(Position {
        shard: u32::try_from(number("rowlock-shard")?).ok()?,
        term: number("rowlock-term")?,
        index: number("rowlock-index")?,
        offset: 0,
        revision: number("rowlock-revision")?,
        log_time_ms: time::parse(text("rowlock-log-time")?)?,
        first_index: 0,
        age_ms: number(AGE).and_then(|age| u32::try_from(age).ok()),
    })
}

fn insert_position_headers(headers: &mut HeaderMap, at: Position) {
    let mut set = |name, value: u64| {
        headers.insert(HeaderName::from_static(name), HeaderValue::from(value));
    };
    set("rowlock-shard", u64::from(at.shard));
    set("rowlock-term", at.term);
    set("rowlock-index", at.index);
    set("rowlock-revision", at.revision);
    if let Some(age_ms) = at.age_ms {
        set(AGE, age_ms.into());
    }
    let time = HeaderValue::from_str(&time::rfc3339(at.log_time_ms));
    if let Ok(time) = time {
        headers.insert(HeaderName::from_static("rowlock-log-time"), time);
    }
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use axum::response::IntoResponse as _;

    use super::*;

    #[test]
    fn position_round_trips_through_headers() {
        let at = Position {
            shard: 3,
            term: 2,
            index: 70,
            offset: 0,
            revision: 1_000,
            log_time_ms: 1_790_000_000_123,
            first_index: 0,
            age_ms: Some(40),
        };
        let reply = with_position(StatusCode::NO_CONTENT.into_response(), at);
        assert_eq!(position(reply.headers()), Some(at));
        assert_eq!(position(&HeaderMap::new()), None);
    }
}
