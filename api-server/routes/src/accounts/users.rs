//! The caller's own account.

use api_app::accounts;
use api_app::app::Call;
use api_app::auth::{emails, phones};
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use rowlock_client::Answered;
use rowlock_client::types::UserPatch;
use serde::Deserialize;
use utoipa::ToSchema;

use crate::accounts::auth::TokenView;
use crate::accounts::user_view::UserView;
use crate::endpoint::endpoints;

endpoints! {
    me: SignedIn, AnyKey, NoBody, Safe, session: ByRoute;
    update: SignedIn, NoKeys, KiB(64), KeyedWithBody;
    delete: SignedIn, NoKeys, KiB(64), KeyedWithBody, session: ByRoute;
    change_password: SignedIn, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::SignIn);
    request_verification: SignedIn, NoKeys, NoBody, KeyedWithBody, rate_limit: Also(Policy::Mail);
    send_phone_code: SignedIn, NoKeys, NoBody, KeyedWithBody, rate_limit: Also(Policy::Mail), on_repeat: FirstResponse;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct UserChange {
    #[schema(max_length = 100)]
    first_name: Option<String>,
    #[schema(max_length = 100)]
    last_name: Option<String>,
    #[schema(max_length = 20)]
    phone: Option<String>,
    /// If true, the user also gets SMS about tickets and waitlists. Enabling this requires a `phoneCode`, and a phone
    /// number that starts with `+` and the country code. Changing the number disables it.
    text_messages: Option<bool>,
    /// The code that `POST /users/me/phone-code` has sent to the phone number.
    phone_code: Option<String>,
}

/// Get my account.
#[utoipa::path(get, path = "/users/me", tag = "accounts",
    responses((status = 200, description = "The account", body = UserView),
        (status = 401, description = "not-signed-in, session-ended"),
        (status = 404, description = "user-not-found: the account was deleted")))]
pub(crate) async fn me(call: Call) -> Result<Response, Problem> {
    let role = Some(call.caller.role.as_str());
    if let Some(Answered { value: profile, at }) = accounts::profile(&call).await? {
        let view = UserView { role, ..UserView::with_account(&profile.entry, &profile.account) };
        return Ok(reply::json_at(StatusCode::OK, at, &view));
    }
    // A user of an external identity provider has no account, so the profile comes from the token.
    let profile = call.caller.profile.map(|profile| *profile).unwrap_or_default();
    let view = UserView {
        id: call.caller.subject,
        role,
        email: profile.email,
        first_name: profile.first_name,
        last_name: profile.last_name,
        phone: profile.phone,
        created_at: None,
        email_verified: profile.email_verified,
        text_messages: None,
    };
    Ok(reply::json(StatusCode::OK, &view))
}

/// Change my account.
///
/// Fields that are left out stay as they are.
#[utoipa::path(patch, path = "/users/me", tag = "accounts", request_body = UserChange,
    responses((status = 200, description = "The account as it is now", body = UserView),
        (status = 401, description = "not-signed-in, session-ended"),
        (status = 404, description = "user-not-found")))]
pub(crate) async fn update(call: Call, body: Json<UserChange>) -> Result<Response, Problem> {
    let UserChange { first_name, last_name, phone, text_messages, phone_code } = body.value;
    let patch = UserPatch { first_name, last_name, phone, password_hash: None };
    let code = phone_code.as_deref().unwrap_or("");
    phones::update_user(&call, patch, text_messages, code).await?;
    me(call).await
}

/// Send a code to my phone number.
///
/// The code is needed to enable text messages. See `phoneCode` of `PATCH /users/me`.
#[utoipa::path(post, path = "/users/me/phone-code", tag = "accounts",
    responses((status = 202, description = "A text message with the code is on its way"),
        (status = 404, description = "user-not-found; not-found: this server sends no text messages"),
        (status = 422, description = "invalid: the account has no phone number that can receive text messages"),
        (status = 429, description = "rate-limited"),
        (status = 503, description = "unavailable: text messages can't be sent now")))]
pub(crate) async fn send_phone_code(call: Call) -> Result<Response, Problem> {
    phones::send_code(&call).await?;
    Ok(StatusCode::ACCEPTED.into_response())
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewPassword {
    current_password: String,
    password: String,
    /// If true, the account's API keys are revoked too. By default they stay valid.
    #[serde(default)]
    revoke_api_keys: bool,
}

/// Change my password.
///
/// Ends all sessions. The response has the tokens of a new session. The user is notified by email.
#[utoipa::path(post, path = "/users/me/password", tag = "accounts", request_body = NewPassword,
    responses((status = 200, description = "Tokens", body = TokenView),
        (status = 403, description = "not-allowed: the current password is wrong"),
        (status = 404, description = "user-not-found"),
        (status = 409, description = "credentials-changed"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn change_password(
    call: Call,
    body: Json<NewPassword>,
) -> Result<Response, Problem> {
    let NewPassword { current_password, password, revoke_api_keys } = body.value;
    let session =
        accounts::change_password(&call, current_password, password, revoke_api_keys).await?;
    Ok(reply::json(StatusCode::OK, &TokenView::of(session)))
}

/// Send an email to verify my address.
#[utoipa::path(post, path = "/users/me/verification", tag = "accounts",
    responses((status = 202, description = "An email is on its way"),
        (status = 404, description = "user-not-found"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn request_verification(call: Call) -> Result<Response, Problem> {
    emails::resend_verification(&call).await?;
    Ok(StatusCode::ACCEPTED.into_response())
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct AccountDeletion {
    /// Empty for an account without a password, whose user must have signed in at the issuer in the last ten minutes.
    password: String,
}

/// Delete my account.
///
/// Deletes the name, email address, phone number and password. If the address is verified, it also deletes the buyer
/// from bookings that were made with it as a guest or at the desk. Bookings stay, under an id that does not identify
/// the user, and so do receipts that were issued. A deletion that has begun is finished, even if the request fails.
#[utoipa::path(delete, path = "/users/me", tag = "accounts", request_body = AccountDeletion,
    responses((status = 204, description = "The account is deleted"),
        (status = 403, description = "not-allowed: the password is wrong"),
        (status = 404, description = "user-not-found"),
        (status = 409, description = "last-owner, upgrade-not-finalized")))]
pub(crate) async fn delete(call: Call, body: Json<AccountDeletion>) -> Result<Response, Problem> {
    accounts::delete(&call, body.value.password).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
