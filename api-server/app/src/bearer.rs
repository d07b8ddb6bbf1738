//! The layer that authenticates the caller, once per request: by a token of ours or of another issuer, or by an API
//! key.

use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::api_keys;
use crate::app::App;
use crate::auth::orders::{self, GuestAccess};
use crate::auth::secrets::{is_api_key, is_order_token};
use crate::auth::sessions;
use crate::http::caller::Credentials;
use crate::http::path::BASE;
use crate::http::scopes::{Requirement, SessionCheck, requirement, session_check};
use crate::http::{Caller, rate_limit};
use crate::tokens::Invalid;

/// Checks the bearer token, and adds the resulting `Credentials` to the request.
pub async fn layer(State(app): State<App>, mut request: Request, next: Next) -> Response {
    let credentials = match bearer_token(request.headers()) {
        None => Credentials::Missing,
        Some(token) if is_api_key(token) => {
            if let Err(problem) = rate_limit::check_api_key(&app.limiter, &request) {
                return problem.into_response();
            }
            match api_keys::authenticate(&app, token).await {
                Ok(Some(caller)) => check_scopes(caller, &request),
                Ok(None) => Credentials::Invalid("the key is not valid here"),
                // The key lookup failed, so it is unknown whether the key is valid.
                Err(problem) => return problem.into_response(),
            }
        }
        Some(token) if is_order_token(token) => {
            if let Err(problem) = rate_limit::check_api_key(&app.limiter, &request) {
                return problem.into_response();
            }
            match orders::authenticate(&app, token).await {
                Ok(Some(access)) => check_order_token(access, &request),
                Ok(None) => Credentials::Invalid("the token is not valid, or not any more"),
                Err(problem) => return problem.into_response(),
            }
        }
        Some(token) => match (app.tokens.verify(token), &app.issuers) {
            (Ok(claims), _) => Credentials::Valid(Caller::from_claims(claims)),
            (Err(Invalid::Forged), Some(issuers)) => match issuers.verify(token).await {
                Ok(external) => Credentials::Valid(Caller::from_external(external)),
                Err(error) => Credentials::Invalid(error.message()),
            },
            (Err(error), _) => Credentials::Invalid(error.message()),
        },
    };
    request.extensions_mut().insert(credentials);
    next.run(request).await
}

/// Withdraws the credentials of callers whose session has ended or whose account was deleted. Public routes then serve
/// them as they serve anybody. Runs after the rate limits, since it asks the cluster.
pub async fn session_layer(State(app): State<App>, mut request: Request, next: Next) -> Response {
    if let Some(Credentials::Valid(caller)) = request.extensions().get::<Credentials>()
        && sessions::can_end(caller)
    {
        let is_active = match session_check(request.method(), route_of(&request)) {
            SessionCheck::ByRoute => true,
            SessionCheck::Cached => sessions::was_active_lately(&app, caller).await,
            SessionCheck::Fresh => match sessions::is_active(&app, caller).await {
                Ok(is_active) => is_active,
                Err(problem) => return problem.into_response(),
            },
        };
        if !is_active {
            request.extensions_mut().insert(Credentials::SessionEnded);
        }
    }
    next.run(request).await
}

/// Returns the route as the router names it, without the API's base.
fn route_of(request: &Request) -> &str {
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    path.strip_prefix(BASE).unwrap_or(path)
}

fn check_order_token(access: GuestAccess, request: &Request) -> Credentials {
    let path = request.uri().path();
    let path = path.strip_prefix(BASE).unwrap_or(path);
    // The export has only this booking.
    let is_about = |order| path == "/users/me/export" || orders::is_path_of_booking(path, order);
    if !access.caller.order.is_some_and(is_about) {
        Credentials::OutOfScope("this token is for one booking only".to_owned())
    } else if access.allows(request.method(), path) {
        Credentials::Valid(access.caller)
    } else {
        Credentials::OutOfScope("what was bought at the desk is changed there".to_owned())
    }
}

fn check_scopes(caller: Caller, request: &Request) -> Credentials {
    let has = |scope| caller.scopes.as_ref().is_some_and(|scopes| scopes.contains(&scope));
    match requirement(request.method(), route_of(request)) {
        Requirement::Nothing => Credentials::Valid(caller),
        Requirement::Scope(scope) if has(scope) => Credentials::Valid(caller),
        Requirement::Scope(scope) => {
            Credentials::OutOfScope(format!("this needs a key with the scope {}", scope.as_str()))
        }
        Requirement::Person => {
            Credentials::OutOfScope("this is not for keys of programs".to_owned())
        }
    }
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().unwrap_or("");
    let (scheme, token) = value.split_once(' ').unwrap_or((value, ""));
    Some(if scheme.eq_ignore_ascii_case("bearer") { token.trim() } else { "" })
}
