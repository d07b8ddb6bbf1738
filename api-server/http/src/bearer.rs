//! Authenticates the caller, once per request: by a token of ours or of another issuer, or by an API key.
//!
//! The futures that ask the cluster or an issuer are boxed, so that they don't enlarge the future of every request.

use api_app::access::find;
use api_app::accounts::api_keys;
use api_app::auth::orders::{self, GuestAccess};
use api_app::auth::secrets::{is_api_key, is_order_token};
use api_app::auth::sessions;
use api_app::identity::caller::Caller;
use api_app::identity::scopes::Scope;
use api_app::limits::rate_limit::{self, KeyQuota, Policy};
use api_app::tokens::Invalid;
use api_base::problem::Problem;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use rowlock_proto::{BookingId, ErrorCode};

use crate::incoming::{Credentials, Incoming, origin};
use crate::path::BASE;
use crate::rules::{Keys, OrderLinks, Rules, SessionCheck};

/// Checks the bearer token, and adds the resulting `Credentials` to the request. Returns the quota of a key that has
/// its own. Fails only if it stays unknown whether the token is valid.
pub async fn authenticate(incoming: &mut Incoming) -> Result<Option<KeyQuota>, Problem> {
    let Incoming { app, parts, route, credentials, read_order, .. } = incoming;
    let mut own_quota = None;
    *credentials = match bearer_token(&parts.headers) {
        None => Credentials::Missing,
        Some(token) if is_api_key(token) => {
            // Each key, even an invented one, costs a call to the cluster before the caller is known.
            rate_limit::check_address(&app.limiter, Policy::Key, origin(parts)).await?;
            match Box::pin(api_keys::authenticate(app, token)).await? {
                Some((caller, quota)) => {
                    own_quota = quota;
                    // `customers::resolve` checks a shop's key again, once it knows whom the key acts for.
                    let of_shop = route
                        .rules
                        .shops
                        .scope()
                        .filter(|&it| caller.is_organisation_key() && caller.has_scope(it));
                    check_scopes(caller, of_shop.map_or(route.rules.keys, Keys::Scope))
                }
                None => Credentials::Invalid("the API key is unknown, expired or revoked"),
            }
        }
        Some(token) if is_order_token(token) => {
            rate_limit::check_address(&app.limiter, Policy::Key, origin(parts)).await?;
            // Whoever has the ended link must not be able to guess the request's key.
            let may_repeat = route.rules.order_links == OrderLinks::Renewal
                && parts
                    .headers
                    .get("idempotency-key")
                    .is_some_and(|key| key.len() >= orders::KEY_CHARS_MIN);
            match Box::pin(orders::authenticate_for(app, token, may_repeat)).await? {
                Some(access) => {
                    let checked = check_order_token(&access, parts, &route.rules);
                    // A change may first wait for a copy of itself, and must then see what that did.
                    *read_order = parts.method.is_safe().then_some(access.order);
                    checked
                }
                None => Credentials::Invalid("the booking token is invalid, or was replaced"),
            }
        }
        Some(token) => match (app.tokens.verify(token), &app.issuers) {
            (Ok(access), _) => Credentials::Valid(Caller::from_token(access)),
            (Err(Invalid::Forged), Some(issuers)) => match Box::pin(issuers.verify(token)).await {
                Ok(external) => Credentials::Valid(Caller::from_external(external)),
                Err(error) => Credentials::Invalid(error.message()),
            },
            (Err(error), _) => Credentials::Invalid(error.message()),
        },
    };
    Ok(own_quota)
}

/// Withdraws the credentials of callers whose session has ended or whose account was deleted. Public routes then serve
/// them as they serve anybody.
pub async fn check_session(incoming: &mut Incoming) -> Result<(), Problem> {
    let Incoming { app, route, credentials, .. } = incoming;
    if let Some(caller) = credentials.valid().filter(|caller| sessions::can_end(caller)) {
        let is_active = match route.rules.session {
            SessionCheck::ByRoute => true,
            SessionCheck::Cached => sessions::was_active_lately(app, caller).await,
            SessionCheck::Fresh => Box::pin(sessions::is_active(app, caller)).await?,
        };
        if !is_active {
            *credentials = Credentials::SessionEnded;
        }
    }
    Ok(())
}

/// Gives a user the credentials of their renewal's link, after the path's booking was hidden from them. A renewal belongs
/// to a guest, so the audience must then be asked again. Returns the `denial` to everybody else.
pub(crate) async fn act_as_subscriber(
    incoming: &mut Incoming,
    denial: Problem,
) -> Result<(), Problem> {
    let Incoming { app, parts, route, credentials, parameters, .. } = incoming;
    let user = credentials.valid().filter(|caller| caller.is_signed_in());
    let named = parameters.iter().find(|(name, _)| name == "bookingId");
    let (Some(user), Some((_, id)), ErrorCode::BookingNotFound) = (user, named, denial.code())
    else {
        return Err(denial);
    };

    let order = find::order(app, id).await?;
    let Some(access) = orders::access_of_subscriber(app, user, order).await? else {
        return Err(denial);
    };
    *credentials = check_order_change(&access, parts, &route.rules);
    Ok(())
}

/// True if the link of this order counts for the request's path.
pub fn is_about_order(order: BookingId, parts: &Parts, rules: &Rules) -> bool {
    let path = parts.uri.path();
    rules.order_links == OrderLinks::AnyPath
        || orders::is_path_of_booking(path.strip_prefix(BASE).unwrap_or(path), order)
}

/// Returns the credentials that a valid link of an order gives on a route of the API or the shop.
pub fn check_order_token(access: &GuestAccess, parts: &Parts, rules: &Rules) -> Credentials {
    if access.caller.order.is_some_and(|order| is_about_order(order, parts, rules)) {
        check_order_change(access, parts, rules)
    } else {
        Credentials::OutOfScope("this token is for one booking only".to_owned())
    }
}

/// Returns the credentials that a link gives on a route about its own order.
fn check_order_change(access: &GuestAccess, parts: &Parts, rules: &Rules) -> Credentials {
    if !access.is_read_only
        || parts.method.is_safe()
        || matches!(rules.order_links, OrderLinks::AlsoDesk | OrderLinks::Renewal)
    {
        Credentials::Valid(access.caller.clone())
    } else {
        Credentials::OutOfScope(
            "this booking was sold at the desk; ask the desk to change it".to_owned(),
        )
    }
}

pub(crate) fn check_scopes(caller: Caller, keys: Keys) -> Credentials {
    match keys {
        Keys::AnyKey => Credentials::Valid(caller),
        Keys::Scope(scope) if caller.has_scope(scope) => Credentials::Valid(caller),
        Keys::Scope(scope) => Credentials::OutOfScope(format!(
            "this route requires an API key with the scope {}",
            scope.granted_by().map(Scope::as_str).collect::<Vec<_>>().join(" or ")
        )),
        Keys::NoKeys => Credentials::OutOfScope(
            "this route does not accept API keys; sign in as a user".to_owned(),
        ),
    }
}

pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().unwrap_or("");
    let (scheme, token) = value.split_once(' ').unwrap_or((value, ""));
    Some(if scheme.eq_ignore_ascii_case("bearer") { token.trim() } else { "" })
}
