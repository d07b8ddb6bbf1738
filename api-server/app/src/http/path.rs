//! Paths of the API: their common prefix, and the parameters of a route. An unreadable parameter is answered with a
//! problem document, like any other error.

use api_base::problem::Problem;
use axum::extract::{FromRequestParts, MatchedPath, Request};
use axum::http::request::Parts;
use serde::de::DeserializeOwned;

/// Base path of the API.
pub const BASE: &str = "/api/v1";

/// Returns the route as the router names it, without the API's base; empty if there is none.
pub(crate) fn route_of(request: &Request) -> &str {
    let route = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    route.strip_prefix(BASE).unwrap_or(route)
}

#[derive(Debug)]
pub struct Path<T>(pub T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let read = axum::extract::Path::<T>::from_request_parts(parts, state).await;
        let axum::extract::Path(value) =
            read.map_err(|_| Problem::malformed("the path is not text in UTF-8"))?;
        Ok(Self(value))
    }
}
