//! The layer that authenticates the caller, once a request: by a token of ours or of another issuer, or by an API key.

use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::api_keys;
use crate::app::App;
use crate::auth::orders::{self, Visit};
use crate::auth::secrets::{is_api_key, is_order};
use crate::auth::sessions;
use crate::http::caller::Presented;
use crate::http::path::BASE;
use crate::http::scopes::{Need, needed, needs_session};
use crate::http::{Caller, rate_limit};
use crate::tokens::Invalid;

/// Reads the bearer token.
pub async fn layer(State(app): State<App>, mut request: Request, next: Next) -> Response {
    let presented = match bearer(request.headers()) {
        None => Presented::Nothing,
        Some(token) if is_api_key(token) => {
            if let Err(problem) = rate_limit::of_key(&app.limiter, &request) {
                return problem.into_response();
            }
            match api_keys::caller(&app, token).await {
                Ok(Some(caller)) => within_scopes(caller, &request),
                Ok(None) => Presented::Invalid("the key is not valid here"),
                // The key can't be checked now.
                Err(problem) => return problem.into_response(),
            }
        }
        Some(token) if is_order(token) => {
            if let Err(problem) = rate_limit::of_key(&app.limiter, &request) {
                return problem.into_response();
            }
            match orders::visit(&app, token).await {
                Ok(Some(visit)) => within_order(visit, &request),
                Ok(None) => Presented::Invalid("the token is not valid, or not any more"),
                Err(problem) => return problem.into_response(),
            }
        }
        Some(token) => match (app.tokens.verify(token), &app.issuers) {
            (Ok(claims), _) => Presented::Valid(Caller::of(claims)),
            (Err(Invalid::Forged), Some(issuers)) => match issuers.verify(token).await {
                Ok(outsider) => Presented::Valid(Caller::from_outside(outsider)),
                Err(error) => Presented::Invalid(error.words()),
            },
            (Err(error), _) => Presented::Invalid(error.words()),
        },
    };
    request.extensions_mut().insert(presented);
    next.run(request).await
}

/// Refuses callers whose session has ended, where a token is not enough. Runs after the rate limits, since it asks the
/// cluster.
pub async fn session_layer(State(app): State<App>, request: Request, next: Next) -> Response {
    if let Some(Presented::Valid(caller)) = request.extensions().get::<Presented>()
        && needs_session(request.method(), route_of(&request))
        && let Err(problem) = sessions::must_live(&app, caller).await
    {
        return problem.into_response();
    }
    next.run(request).await
}

/// Returns the route as the router names it, without the API's base.
fn route_of(request: &Request) -> &str {
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    path.strip_prefix(BASE).unwrap_or(path)
}

fn within_order(Visit { caller, only_reads }: Visit, request: &Request) -> Presented {
    let path = request.uri().path();
    let path = path.strip_prefix(BASE).unwrap_or(path);
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    if !caller.order.is_some_and(|order| orders::is_about(path, order)) {
        Presented::Outside("this token is for one booking only".to_owned())
    } else if only_reads && !reads {
        Presented::Outside("what was bought at the desk is changed there".to_owned())
    } else {
        Presented::Valid(caller)
    }
}

fn within_scopes(caller: Caller, request: &Request) -> Presented {
    let has = |scope| caller.scopes.as_ref().is_some_and(|scopes| scopes.contains(&scope));
    match needed(request.method(), route_of(request)) {
        Need::Nothing => Presented::Valid(caller),
        Need::Scope(scope) if has(scope) => Presented::Valid(caller),
        Need::Scope(scope) => {
            Presented::Outside(format!("this needs a key with the scope {}", scope.as_str()))
        }
        Need::Person => Presented::Outside("this is not for keys of programs".to_owned()),
    }
}

fn bearer(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().unwrap_or("");
    let (scheme, token) = value.split_once(' ').unwrap_or((value, ""));
    Some(if scheme.eq_ignore_ascii_case("bearer") { token.trim() } else { "" })
}
