//! An organisation's API keys, for clients such as tills, scanners and its website.

use api_app::accounts::api_keys::{self, KeyRing};
use api_app::app::Call;
use api_app::organisations::{self, ManagedOrganisation, authors, role_name};
use api_base::problem::Problem;
use api_http::path::Item;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use rowlock_client::organisations::{GrantKind, MemberRole};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::accounts::api_keys::{ApiKeyQuota, ApiKeyView, ApiKeysView, NewApiKey};
use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;
use crate::views::author::AuthorView;

endpoints! {
    list: OrganisationOwner, NoKeys, NoBody, Safe;
    create: OrganisationOwner, NoKeys, KiB(64), Keyed;
    revoke: OrganisationOwner, NoKeys, NoBody, KeyedWithBody;
    set_policy: OrganisationOwner, NoKeys, KiB(64), KeyedWithBody;
    set_quota: OrganisationAdministrator, NoKeys, KiB(64), KeyedWithBody;
    remove_quota: OrganisationAdministrator, NoKeys, NoBody, KeyedWithBody;
}

/// An API key of an organisation to create.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewOrganisationApiKey {
    /// Name of the key, shown in lists.
    #[schema(min_length = 1, max_length = 64)]
    name: String,
    #[schema(value_type = Vec<values::Scope>, min_items = 1)]
    scopes: Vec<String>,
    #[schema(value_type = values::OrganisationKeyRole)]
    role: Option<String>,
    /// When the key expires. If omitted, it never expires.
    expires_at: Option<String>,
    /// Makes the key a door link, which works for this event only. Its role must be `door`, and its only scope
    /// `tickets:redeem`.
    event_id: Option<String>,
    /// The caller's password. Required if the caller signed in with a password more than ten minutes ago, because a key
    /// outlives the session. The organisation's `api-key-policy` can lift this rule.
    #[schema(max_length = 1024)]
    password: Option<String>,
}

/// Create an API key for an organisation.
///
/// The key lets a program act on behalf of the organisation, with the key's role and scopes. All owners get an email
/// about it. An organisation can have at most 16 keys; at that limit, a new one replaces a door link that has expired.
#[utoipa::path(post, path = "/organisations/{organisationId}/api-keys", tag = "organisations",
    request_body = NewOrganisationApiKey,
    responses((status = 201, description = "The key", body = ApiKeyView),
        (status = 403, description = "not-allowed: for owners; or the password is missing or wrong"),
        (status = 409, description = "api-key-limit-reached"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(
    call: Call,
    found: ManagedOrganisation,
    body: Json<NewOrganisationApiKey>,
) -> Result<Response, Problem> {
    let NewOrganisationApiKey { name, scopes, role, expires_at, event_id, password } = body.value;
    // API keys must not manage members, so a key can't have the owner role.
    let role = match organisations::parse_role(role.as_deref().unwrap_or(""))? {
        MemberRole::Owner => {
            return Err(Problem::field(
                "role",
                "must be manager, seller or door; an API key can't be an owner",
            ));
        }
        role @ (MemberRole::Manager | MemberRole::Seller | MemberRole::Door) => role,
    };
    let grant = NewApiKey { name, scopes, role: None, expires_at, event_id, password: None };
    let grant = grant.validate(role_name(role))?;
    let (key, token) = api_keys::create_for_organisation(&call, &found, grant, password).await?;
    Ok(ApiKeyView::created(key, token))
}

/// List the API keys of an organisation.
///
/// The keys themselves are only shown when they are created.
#[utoipa::path(get, path = "/organisations/{organisationId}/api-keys", tag = "organisations",
    params(Paging),
    responses((status = 200, description = "All of them", body = ApiKeysView)))]
pub(crate) async fn list(
    call: Call,
    found: ManagedOrganisation,
    paging: Paging,
) -> Result<Response, Problem> {
    let mut authors = authors::of(&call.app, &found.organisation, GrantKind::ApiKey).await?;
    let mut api_keys = Vec::new();
    for key in KeyRing::of_organisation(&found).list(&call.app).await? {
        let author = authors.remove(&key.id);
        let mut view = ApiKeyView::of(key);
        view.created_by = author.map(AuthorView::of);
        api_keys.push(view);
    }
    let require_password =
        Some(api_keys::requires_password(&call.app, found.organisation.id).await?);
    let view = ApiKeysView::of(api_keys, require_password, &paging)?;
    Ok(reply::json_at(StatusCode::OK, found.at, &view))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewApiKeyPolicy {
    /// Whether a new key needs a password or a recent sign-in.
    require_password: bool,
    /// The caller's password. Required to lift the rule, if the caller has one.
    password: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct ApiKeyPolicyView {
    /// Whether a new key needs a password or a recent sign-in.
    require_password: bool,
}

/// Set whether new API keys of an organisation need a password.
///
/// By default they do, ten minutes after the sign-in. Lift the rule for a program that creates keys with a session that
/// it refreshes. A stolen session of an owner can then create keys too. All owners still get an email about each key.
#[utoipa::path(put, path = "/organisations/{organisationId}/api-key-policy", tag = "organisations",
    request_body = NewApiKeyPolicy,
    responses((status = 200, description = "The policy", body = ApiKeyPolicyView),
        (status = 403, description = "not-allowed: for owners; or the password is missing or wrong")))]
pub(crate) async fn set_policy(
    call: Call,
    found: ManagedOrganisation,
    body: Json<NewApiKeyPolicy>,
) -> Result<Response, Problem> {
    let NewApiKeyPolicy { require_password, password } = body.value;
    api_keys::set_requires_password(&call, &found, require_password, password).await?;
    Ok(reply::json(StatusCode::OK, &ApiKeyPolicyView { require_password }))
}

/// Revoke an API key of an organisation.
#[utoipa::path(delete, path = "/organisations/{organisationId}/api-keys/{keyId}", tag = "organisations",
    responses((status = 204, description = "The key is revoked"),
        (status = 404, description = "organisation-not-found, api-key-not-found")))]
pub(crate) async fn revoke(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    Ok(reply::no_content(KeyRing::of_organisation(&found).revoke(&call, &id).await?))
}

/// Give an API key of an organisation its own quota.
///
/// For administrators. The quota replaces the limits per user and per address for requests with the key, on all API
/// servers within five seconds. Limits of single actions, such as sending emails, still apply.
#[utoipa::path(put, path = "/organisations/{organisationId}/api-keys/{keyId}/quota", tag = "organisations",
    request_body = ApiKeyQuota,
    responses((status = 200, description = "The key", body = ApiKeyView),
        (status = 404, description = "organisation-not-found, api-key-not-found")))]
pub(crate) async fn set_quota(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
    body: Json<ApiKeyQuota>,
) -> Result<Response, Problem> {
    let keys = KeyRing::of_organisation(&found);
    let key = keys.set_quota(&call, &id, Some(body.value.validate()?)).await?;
    Ok(reply::json(StatusCode::OK, &ApiKeyView::of(key)))
}

/// Remove the quota of an API key of an organisation.
///
/// For administrators. The usual limits apply to the key again.
#[utoipa::path(delete, path = "/organisations/{organisationId}/api-keys/{keyId}/quota", tag = "organisations",
    responses((status = 204, description = "The key has no quota of its own"),
        (status = 404, description = "organisation-not-found, api-key-not-found")))]
pub(crate) async fn remove_quota(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    KeyRing::of_organisation(&found).set_quota(&call, &id, None).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
