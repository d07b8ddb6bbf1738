//! API keys of the caller.

use api_app::accounts::api_keys::{self, Key, KeyRing};
use api_app::app::{App, Call};
use api_app::fields::{check_text, parse_time};
use api_app::identity::scopes::Scope;
use api_app::limits::rate_limit::Quota;
use api_app::tokens::Role;
use api_base::problem::Problem;
use api_base::time;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rowlock_client::accounts::ApiKey;
use rowlock_client::subject;
use rowlock_client::types::UserId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;
use crate::views::author::AuthorView;

endpoints! {
    list: SignedIn, NoKeys, NoBody, Safe;
    create: SignedIn, NoKeys, KiB(64), Keyed;
    revoke: SignedIn, NoKeys, NoBody, KeyedWithBody;
    list_of_user: Administrator, NoKeys, NoBody, Safe;
    revoke_of_user: Administrator, NoKeys, NoBody, KeyedWithBody;
    set_quota: Administrator, NoKeys, KiB(64), KeyedWithBody;
    remove_quota: Administrator, NoKeys, NoBody, KeyedWithBody;
}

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
            return Err(Problem::field(
                "scopes",
                format!("must contain one or more of these scopes, and no others: {known}"),
            ));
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

/// An API key's own rate limit. It replaces the limits per user and per address for requests with the key.
#[derive(Deserialize, Serialize, ToSchema)]
pub(crate) struct ApiKeyQuota {
    /// Number of requests that are allowed in each period.
    #[schema(minimum = 1, maximum = 1_000_000)]
    requests: u32,
    /// Length of the period.
    #[schema(minimum = 1, maximum = 86_400)]
    seconds: u32,
}

impl ApiKeyQuota {
    pub(crate) fn validate(&self) -> Result<Quota, Problem> {
        Quota::checked(self.requests, self.seconds).ok_or_else(|| {
            let (field, max) = match Quota::checked(self.requests, 1) {
                None => ("requests", Quota::REQUESTS_MAX),
                Some(_) => ("seconds", Quota::WINDOW_S_MAX),
            };
            Problem::field(field, format!("must be from 1 to {max}"))
        })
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
    /// The key's own rate limit, if an administrator has given it one.
    #[serde(skip_serializing_if = "Option::is_none")]
    quota: Option<ApiKeyQuota>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) created_by: Option<AuthorView>,
    /// The secret key, to be sent as `Authorization: Bearer`. It is returned only when the key is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
}

impl ApiKeyView {
    pub(crate) fn of(Key { id, grant: key, quota }: Key) -> Self {
        let event_id = api_keys::event_of(&key).map(|event| event.to_string());
        let redeem = || vec![Scope::TicketsRedeem.as_str().to_owned()];
        Self {
            id: format!("{id:032x}"),
            name: key.name,
            role: key.role,
            scopes: if event_id.is_some() { redeem() } else { key.scopes },
            event_id,
            expires_at: (key.until_ms != 0).then(|| time::rfc3339(key.until_ms)),
            quota: quota.map(|it| ApiKeyQuota { requests: it.requests(), seconds: it.window_s() }),
            created_by: None,
            key: None,
        }
    }

    pub(crate) fn list(keys: Vec<Key>) -> Vec<Self> {
        keys.into_iter().map(Self::of).collect()
    }

    /// Returns the only response that shows a key's token.
    pub(crate) fn created(key: Key, token: String) -> Response {
        reply::json(StatusCode::CREATED, &Self { key: Some(token), ..Self::of(key) })
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ApiKeysView {
    api_keys: Vec<ApiKeyView>,
    /// Only for an organisation: whether a new key needs a password or a recent sign-in.
    #[serde(skip_serializing_if = "Option::is_none")]
    require_password: Option<bool>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

impl ApiKeysView {
    pub(crate) fn of(
        all: Vec<ApiKeyView>,
        require_password: Option<bool>,
        paging: &Paging,
    ) -> Result<Self, Problem> {
        let (api_keys, next_cursor) = paging.page(all, |key| key.id.clone())?;
        Ok(Self { api_keys, require_password, next_cursor })
    }
}

/// Create an API key.
///
/// The key lets a program act on behalf of the caller, within the key's scopes. A user can have at most 16 keys.
#[utoipa::path(post, path = "/users/me/api-keys", tag = "accounts", request_body = NewApiKey,
    responses((status = 201, description = "The key", body = ApiKeyView),
        (status = 401, description = "not-signed-in, session-ended"),
        (status = 403, description = "not-allowed: more than the caller may do, or the password is missing or wrong"),
        (status = 409, description = "api-key-limit-reached"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(call: Call, mut body: Json<NewApiKey>) -> Result<Response, Problem> {
    let role = match body.value.role.as_deref() {
        None if body.value.event_id.is_some() => Role::Door,
        None if call.caller.role == Role::Founder => Role::Customer,
        None => call.caller.role,
        Some(role) => Role::parse(role)
            .ok_or_else(|| Problem::field("role", "must be customer, door, organiser or admin"))?,
    };
    let password = body.value.password.take();
    let grant = body.value.validate(role.as_str())?;
    let (key, token) = api_keys::create(&call, role, grant, password).await?;
    Ok(ApiKeyView::created(key, token))
}

/// List my API keys.
///
/// The keys themselves are only shown when they are created.
#[utoipa::path(get, path = "/users/me/api-keys", tag = "accounts",
    params(Paging),
    responses((status = 200, description = "All of them", body = ApiKeysView)))]
pub(crate) async fn list(
    Call { app, caller, .. }: Call,
    paging: Paging,
) -> Result<Response, Problem> {
    list_response(&app, caller.user, &paging).await
}

async fn list_response(app: &App, user: UserId, paging: &Paging) -> Result<Response, Problem> {
    let api_keys = ApiKeyView::list(KeyRing::of_user(app, user).await?.list(app).await?);
    Ok(reply::json(StatusCode::OK, &ApiKeysView::of(api_keys, None, paging)?))
}

/// Revoke an API key.
#[utoipa::path(delete, path = "/users/me/api-keys/{keyId}", tag = "accounts",
    responses((status = 204, description = "The key is revoked"),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn revoke(call: Call, Path(id): Path<String>) -> Result<Response, Problem> {
    KeyRing::of_user(&call.app, call.caller.user).await?.revoke(&call, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// List the API keys of a user.
///
/// For administrators.
#[utoipa::path(get, path = "/users/{userId}/api-keys", tag = "accounts",
    params(("userId" = String, Path, description = "An id, or the subject of a token"), Paging),
    responses((status = 200, description = "All of them", body = ApiKeysView)))]
pub(crate) async fn list_of_user(
    call: Call,
    Path(user): Path<String>,
    paging: Paging,
) -> Result<Response, Problem> {
    list_response(&call.app, subject::user_id(&user), &paging).await
}

/// Revoke an API key of a user.
///
/// For administrators.
#[utoipa::path(delete, path = "/users/{userId}/api-keys/{keyId}", tag = "accounts",
    params(("userId" = String, Path, description = "An id, or the subject of a token")),
    responses((status = 204, description = "The key is revoked"),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn revoke_of_user(
    call: Call,
    Path((user, id)): Path<(String, String)>,
) -> Result<Response, Problem> {
    KeyRing::of_user(&call.app, subject::user_id(&user)).await?.revoke(&call, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Give an API key of a user its own quota.
///
/// For administrators. The quota replaces the limits per user and per address for requests with the key, on all API
/// servers within five seconds. Limits of single actions, such as sending emails, still apply.
#[utoipa::path(put, path = "/users/{userId}/api-keys/{keyId}/quota", tag = "accounts", request_body = ApiKeyQuota,
    params(("userId" = String, Path, description = "An id, or the subject of a token")),
    responses((status = 200, description = "The key", body = ApiKeyView),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn set_quota(
    call: Call,
    Path((user, id)): Path<(String, String)>,
    body: Json<ApiKeyQuota>,
) -> Result<Response, Problem> {
    let keys = KeyRing::of_user(&call.app, subject::user_id(&user)).await?;
    let key = keys.set_quota(&call, &id, Some(body.value.validate()?)).await?;
    Ok(reply::json(StatusCode::OK, &ApiKeyView::of(key)))
}

/// Remove the quota of an API key of a user.
///
/// For administrators. The usual limits apply to the key again.
#[utoipa::path(delete, path = "/users/{userId}/api-keys/{keyId}/quota", tag = "accounts",
    params(("userId" = String, Path, description = "An id, or the subject of a token")),
    responses((status = 204, description = "The key has no quota of its own"),
        (status = 404, description = "api-key-not-found")))]
pub(crate) async fn remove_quota(
    call: Call,
    Path((user, id)): Path<(String, String)>,
) -> Result<Response, Problem> {
    let keys = KeyRing::of_user(&call.app, subject::user_id(&user)).await?;
    keys.set_quota(&call, &id, None).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
