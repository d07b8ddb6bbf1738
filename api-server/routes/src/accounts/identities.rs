//! The OpenID Connect identities that can sign in to an account.

use api_app::app::Call;
use api_app::auth::identities::{self, Identity};
use api_base::problem::Problem;
use api_base::time;
use api_http::{Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;

endpoints! {
    list: SignedIn, NoKeys, NoBody, Safe;
    remove: SignedIn, NoKeys, NoBody, Keyed;
}

/// A user of an OpenID Connect issuer. One that was stored without its details has only its `id`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Identity)]
pub(crate) struct IdentityView {
    id: String,
    issuer: Option<String>,
    /// The `sub` of the issuer's tokens.
    subject: Option<String>,
    /// The address that the issuer gave when the identity was linked.
    email: Option<String>,
    linked_at: Option<String>,
}

impl IdentityView {
    pub(crate) fn of(Identity { id, issuer, subject, email, linked_ms, .. }: Identity) -> Self {
        Self {
            id: format!("{id:032x}"),
            issuer,
            subject,
            email,
            linked_at: linked_ms.map(time::rfc3339),
        }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Identities)]
struct IdentitiesView {
    identities: Vec<IdentityView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List my OpenID Connect identities.
///
/// Each of them can sign in to the account without its password.
#[utoipa::path(get, path = "/users/me/identities", tag = "accounts",
    params(Paging),
    responses((status = 200, description = "All of them, the oldest first", body = IdentitiesView)))]
pub(crate) async fn list(
    Call { app, caller, .. }: Call,
    paging: Paging,
) -> Result<Response, Problem> {
    let all = identities::list(&app, caller.user).await?.into_iter().map(IdentityView::of);
    let (identities, next_cursor) = paging.page(all, |identity| identity.id.clone())?;
    Ok(reply::json(StatusCode::OK, &IdentitiesView { identities, next_cursor }))
}

/// Remove an OpenID Connect identity.
///
/// The account's other sessions end. The identity can only be linked again on the shop's account page.
#[utoipa::path(delete, path = "/users/me/identities/{identityId}", tag = "accounts",
    responses((status = 204, description = "The identity can't sign in to the account"),
        (status = 403, description = "not-allowed: the account has neither a password nor another identity")))]
pub(crate) async fn remove(call: Call, Path(id): Path<String>) -> Result<StatusCode, Problem> {
    identities::remove(&call, &id).await?;
    Ok(StatusCode::NO_CONTENT)
}
