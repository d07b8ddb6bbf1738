//! API keys of the caller.

use api_app::app::App;
use api_app::http::scopes::Scope;
use api_app::http::{Caller, IdempotencyKey, Json, Path, reply};
use api_app::tokens::Role;
use api_app::{accounts, api_keys};
use api_base::problem::Problem;
use api_base::time;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rowlock_client::accounts::ApiKey;
use rowlock_client::subject;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::fields::{check_text, parse_time};
use crate::values;

endpoints![list, create, revoke, list_of_user, revoke_of_user];

/// Maximum bytes of a key's name; the core has the same limit.
const NAME_BYTES_MAX: usize = 64;

/// An API key to create.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewApiKey {
    /// Name of the key, shown in lists.
    #[schema(min_length = 1, max_length = 64)]
    pub(crate) name: String,
    /// Permissions of the key. At least one is required.
    #[schema(value_type = Vec<values::Scope>, min_items = 1)]
    pub(crate) scopes: Vec<String>,
    /// Role of the key. It defaults to the caller's role, and can't have more rights than that role.
    #[schema(value_type = Option<values::UserRole>)]
    pub(crate) role: Option<String>,
    /// When the key expires. If omitted, it never expires.
    pub(crate) expires_at: Option<String>,
    /// Makes the key a door link, which works for this event only. Its role must be `door`, and its only scope
    /// `tickets:redeem`.
    pub(crate) event_id: Option<String>,
    /// The caller's password. Required if the caller signed in more than ten minutes ago, because a key outlives the
    /// session.
    #[schema(max_length = 1024)]
    pub(crate) password: Option<String>,
}

impl NewApiKey {
    /// Validates the request and returns a key with `role`. The caller fills in the secret.
    pub(crate) fn validate(self, role: &str) -> Result<ApiKey, Problem> {
        let Self { name, mut scopes, role: _, expires_at, event_id, password: _ } = self;
        check_text("name", &name, NAME_BYTES_MAX)?;
        scopes.sort_unstable();
        scopes.dedup();
        if scopes.is_empty() || scopes.iter().any(|scope| Scope::parse(scope).is_none()) {
            let known = Scope::ALL.map(Scope::as_str).join(", ");
            return Err(Problem::field("scopes", format!("must have at least one of {known}")));
        }
        if let Some(id) = event_id {
            let event =
                id.parse().map_err(|_| Problem::field("eventId", "is not the id of an event"))?;
            if role != Role::Door.as_str() || scopes != [Scope::TicketsRedeem.as_str()] {
                let what = "needs the role door, and tickets:redeem as the only scope";
                return Err(Problem::field("eventId", what));
            }
            scopes = vec![api_keys::door_link_scope(event)];
        }
        let until_ms = expires_at.as_deref().map_or(Ok(0), |text| parse_time("expiresAt", text))?;
        Ok(ApiKey { secret: [0; 32], name, role: role.to_owned(), scopes, until_ms })
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ApiKeyView {
    id: String,
    name: String,
    #[schema(value_type = values::ApiKeyRole)]
    role: String,
    #[schema(value_type = Vec<values::Scope>)]
    scopes: Vec<String>,
    expires_at: Option<String>,
    /// The only event for which the key works, if it is a door link.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_id: Option<String>,
    /// The secret key, to be sent as `Authorization: Bearer`. It is returned only when the key is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
}

impl ApiKeyView {
    pub(crate) fn of(id: u128, key: ApiKey, text: Option<String>) -> Self {
        let event_id = api_keys::event_of(&key).map(|event| event.to_string());
        let redeem = || vec![Scope::TicketsRedeem.as_str().to_owned()];
        Self {
            id: format!("{id:032x}"),
            name: key.name,
            role: key.role,
            scopes: if event_id.is_some() { redeem() } else { key.scopes },
            event_id,
            expires_at: (key.until_ms != 0).then(|| time::rfc3339(key.until_ms)),
            key: text,
        }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ApiKeysView {
    pub(crate) api_keys: Vec<ApiKeyView>,
}

/// Create an API key.
///
/// The key lets a program act on behalf of the caller, within the key's scopes. A user can have at most 16 keys.
#[utoipa::path(post, path = "/users/me/api-keys", tag = "accounts", security(("bearer" = [])),
    request_body = NewApiKey,
    params(("Idempotency-Key" = Option<String>, Header, description = "Makes it safe to repeat the request")),
    responses((status = 201, description = "The key", body = ApiKeyView),
        (status = 401, description = "not-signed-in, session-ended"),
        (status = 403, description = "not-allowed: more than the caller may do, or the password is missing or wrong"),
        (status = 409, description = "api-key-limit-reached"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(
    State(app): State<App>,
    caller: Caller,
    key: IdempotencyKey,
    mut body: Json<NewApiKey>,
) -> Result<Response, Problem> {
    let request = key.request(&caller.subject, "POST /users/me/api-keys");
    app.recent_requests.check(&request, body.fingerprint)?;
    let role = match body.value.role.as_deref() {
        None if body.value.event_id.is_some() => Role::Door,
        None if caller.role == Role::Founder => Role::Customer,
        None => caller.role,
        Some(role) => Role::parse(role)
            .ok_or_else(|| Problem::field("role", "must be customer, door, organiser or admin"))?,
    };
    let password = body.value.password.take();
    let grant = body.value.validate(role.as_str())?;
    accounts::reauthenticate(&app, &caller, password).await?;
    let (grant, key) = api_keys::create(&app, &caller, &request, role, grant).await?;
    let view = ApiKeyView::of(request.id(), grant, Some(key));
    Ok(reply::json(StatusCode::CREATED, &view))
}

/// List my API keys.
///
/// The keys themselves are only shown when they are created.
#[utoipa::path(get, path = "/users/me/api-keys", tag = "accounts", security(("bearer" = [])),
    responses((status = 200, description = "All of them", body = ApiKeysView)))]
pub(crate) async fn list(State(app): State<App>, caller: Caller) -> Result<Response, Problem> {
    let all = api_keys::list(&app, caller.user).await?.into_iter();
    let api_keys = all.map(|(id, key)| ApiKeyView::of(id, key, None)).collect();
    Ok(reply::json(StatusCode::OK, &ApiKeysView { api_keys }))
}

/// Revoke an API key.
#[utoipa::path(delete, path = "/users/me/api-keys/{keyId}", tag = "accounts",
    security(("bearer" = [])), params(("keyId" = String, Path)),
    responses((status = 204, description = "The key is revoked"),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn revoke(
    State(app): State<App>,
    caller: Caller,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    api_keys::revoke(&app, caller.user, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// List the API keys of a user.
///
/// For administrators.
#[utoipa::path(get, path = "/users/{userId}/api-keys", tag = "accounts", security(("bearer" = [])),
    params(("userId" = String, Path, description = "An id, or the subject of a token")),
    responses((status = 200, description = "All of them", body = ApiKeysView),
        (status = 403, description = "not-allowed: needs the role admin")))]
pub(crate) async fn list_of_user(
    State(app): State<App>,
    caller: Caller,
    Path(user): Path<String>,
) -> Result<Response, Problem> {
    require_admin(&caller)?;
    let all = api_keys::list(&app, subject::user_id(&user)).await?.into_iter();
    let api_keys = all.map(|(id, key)| ApiKeyView::of(id, key, None)).collect();
    Ok(reply::json(StatusCode::OK, &ApiKeysView { api_keys }))
}

/// Revoke an API key of a user.
///
/// For administrators.
#[utoipa::path(delete, path = "/users/{userId}/api-keys/{keyId}", tag = "accounts",
    security(("bearer" = [])),
    params(("userId" = String, Path, description = "An id, or the subject of a token"),
        ("keyId" = String, Path)),
    responses((status = 204, description = "The key is revoked"),
        (status = 403, description = "not-allowed: needs the role admin"),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn revoke_of_user(
    State(app): State<App>,
    caller: Caller,
    Path((user, id)): Path<(String, String)>,
) -> Result<Response, Problem> {
    require_admin(&caller)?;
    api_keys::revoke(&app, subject::user_id(&user), &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn require_admin(caller: &Caller) -> Result<(), Problem> {
    match caller.role {
        Role::Admin => Ok(()),
        Role::Customer | Role::Founder | Role::Organiser | Role::Door => {
            Err(Problem::new(ErrorCode::NotAllowed, "this needs the role admin"))
        }
    }
}
