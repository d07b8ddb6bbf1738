//! Registration, signing in and out, email verification and password reset.

use api_app::accounts::{self, Registration, issuer_accounts};
use api_app::app::Call;
use api_app::auth::emails;
use api_app::auth::password_reset;
use api_app::auth::sessions::{self, Session};
use api_app::notify::lookups;
use api_app::tokens::code_flow::SignInAttempt;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::repeats::Repeats;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::accounts::user_view::UserView;
use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    register: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::Register);
    login: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::SignIn), compares_bodies: false,
        on_repeat: ByHandler;
    start_at_issuer: Anyone, NoKeys, KiB(64), Unkeyed, session: ByRoute;
    finish_at_issuer: Anyone, NoKeys, KiB(64), Unkeyed, session: ByRoute, rate_limit: Also(Policy::SignIn);
    refresh: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, compares_bodies: false, on_repeat: ByHandler;
    logout: SignedIn, NoKeys, NoBody, KeyedWithBody, session: ByRoute, on_repeat: ByHandler;
    verify_email: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute;
    request_password_reset: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::Mail);
    confirm_password_reset: Anyone, NoKeys, KiB(64), Keyed, session: ByRoute, rate_limit: Also(Policy::SignIn);
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = NewAccount)]
pub(crate) struct Register {
    email: String,
    #[schema(min_length = 8, max_length = 256)]
    password: String,
    #[serde(default)]
    #[schema(max_length = 100)]
    first_name: Option<String>,
    #[serde(default)]
    #[schema(max_length = 100)]
    last_name: Option<String>,
    #[serde(default)]
    #[schema(max_length = 20)]
    phone: Option<String>,
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct Login {
    email: String,
    password: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TokenRefresh {
    refresh_token: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Tokens)]
pub(crate) struct TokenView {
    access_token: String,
    refresh_token: String,
    /// Seconds until the access token expires.
    expires_in: u64,
    #[schema(value_type = values::TokenType)]
    token_type: &'static str,
    user: UserView,
}

impl TokenView {
    pub(crate) fn of(session: Session) -> Self {
        Self {
            user: UserView::of(&session.user),
            access_token: session.access,
            refresh_token: session.refresh,
            expires_in: session.expires_in_s,
            token_type: "Bearer",
        }
    }
}

/// Create an account.
///
/// The response has tokens, so the new user is signed in.
#[utoipa::path(post, path = "/auth/register", tag = "accounts", request_body = Register,
    responses((status = 201, description = "The account and its tokens", body = TokenView),
        (status = 409, description = "email-taken")))]
pub(crate) async fn register(call: Call<()>, body: Json<Register>) -> Result<Response, Problem> {
    let Register { email, password, first_name, last_name, phone } = body.value;
    let registration = Registration {
        email,
        password,
        first_name: first_name.unwrap_or_default(),
        last_name: last_name.unwrap_or_default(),
        phone: phone.unwrap_or_default(),
    };
    let session = accounts::register(&call.app, registration, &call.request).await?;
    Ok(reply::json(StatusCode::CREATED, &TokenView::of(session)))
}

/// Sign in.
///
/// The response has an access token and a refresh token. Send the access token as `Authorization: Bearer` with all
/// other requests, and use the refresh token to get a new access token. A user can have at most 16 sessions; signing in
/// once more ends the least recently used one.
#[utoipa::path(post, path = "/auth/login", tag = "accounts", request_body = Login,
    responses((status = 200, description = "Tokens", body = TokenView),
        (status = 401, description = "wrong-credentials; session-ended: the session that this request had started"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn login(call: Call<()>, body: Json<Login>) -> Result<Response, Problem> {
    let Login { email, password } = body.value;
    let session = accounts::sign_in(&call.app, &email, password, &call.request).await?;
    Ok(reply::json(StatusCode::OK, &TokenView::of(session)))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewIssuerSignIn {
    /// Your page to which the issuer sends the user back. It must be registered there for the shop's client.
    redirect_uri: String,
    /// Makes the issuer ask even a user who is still signed in there. Send it after a sign-out.
    reauthenticate: Option<bool>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = IssuerSignIn)]
struct IssuerSignInView {
    /// The issuer's name for users.
    name: String,
    /// Send the user's browser here.
    authorization_url: String,
    /// A secret. Keep it with that browser until the user is back.
    attempt: String,
}

/// Start a sign-in with OpenID Connect.
///
/// This is the authorization code flow with PKCE, at the issuer that the operator has set up.
#[utoipa::path(post, path = "/auth/oidc/start", tag = "accounts", request_body = NewIssuerSignIn,
    responses((status = 200, description = "Where to send the user", body = IssuerSignInView),
        (status = 404, description = "not-found: this server has no issuer for sign-in"),
        (status = 503, description = "unavailable: the issuer does not answer")))]
pub(crate) async fn start_at_issuer(
    call: Call<()>,
    body: Json<NewIssuerSignIn>,
) -> Result<Response, Problem> {
    let flow = issuer_accounts::code_flow(&call.app)?;
    let attempt = SignInAttempt::new(&call.app.tokens, &body.value.redirect_uri)?;
    let authorization_url =
        flow.authorization_url(&attempt, body.value.reauthenticate == Some(true)).await?;
    let view =
        IssuerSignInView { name: flow.name.clone(), authorization_url, attempt: attempt.seed };
    Ok(reply::json(StatusCode::OK, &view))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct IssuerAnswer {
    /// The same as at the start.
    redirect_uri: String,
    /// The secret from the start.
    attempt: String,
    /// This and `code` are the parameters with which the issuer sent the user back.
    state: String,
    code: String,
}

/// Finish a sign-in with OpenID Connect.
///
/// The first sign-in creates an account without a password. An existing account with the user's email address is used
/// only if both it and the issuer have verified the address. A code works once: after a failure, start again.
#[utoipa::path(post, path = "/auth/oidc/finish", tag = "accounts", request_body = IssuerAnswer,
    responses((status = 200, description = "Tokens", body = TokenView),
        (status = 401, description = "not-signed-in: the state, the code or the ID token is wrong"),
        (status = 404, description = "not-found: this server has no issuer for sign-in"),
        (status = 409, description = "email-taken"),
        (status = 422, description = "invalid: the issuer gave no email address"),
        (status = 429, description = "rate-limited"),
        (status = 503, description = "unavailable: the issuer does not answer")))]
pub(crate) async fn finish_at_issuer(
    call: Call<()>,
    body: Json<IssuerAnswer>,
) -> Result<Response, Problem> {
    let IssuerAnswer { redirect_uri, attempt, state, code } = body.value;
    let attempt = SignInAttempt::resume(&call.app.tokens, &redirect_uri, &attempt)?;
    let session =
        issuer_accounts::sign_in(&call.app, &call.request, &attempt, &state, &code, None).await?;
    Ok(reply::json(StatusCode::OK, &TokenView::of(session)))
}

/// Get new tokens for a refresh token.
///
/// Each refresh token can be used once, and the response has its successor. A retry gets the same response for ten
/// seconds, or, with an Idempotency-Key, for as long as the successor is unused. Any later reuse of a token ends the
/// session.
#[utoipa::path(post, path = "/auth/refresh", tag = "accounts", request_body = TokenRefresh,
    responses((status = 200, description = "Tokens", body = TokenView),
        (status = 401, description = "not-signed-in, session-ended")))]
pub(crate) async fn refresh(call: Call<()>, body: Json<TokenRefresh>) -> Result<Response, Problem> {
    let session = sessions::refresh(&call.app, &body.value.refresh_token, &call.request).await?;
    Ok(reply::json(StatusCode::OK, &TokenView::of(session)))
}

/// Sign out.
///
/// Ends the session of this token, or all sessions of the user. Their access tokens then get `session-ended`. Other
/// servers may accept them for holds, waiting rooms and scans for ten more seconds.
#[utoipa::path(post, path = "/auth/logout", tag = "accounts",
    params(("everywhere" = Option<bool>, Query, description = "true: end all sessions of the user")),
    responses((status = 204, description = "Signed out"),
        (status = 401, description = "not-signed-in; session-ended: an ended session can't end others")))]
pub(crate) async fn logout(
    call: Call,
    query: Query,
    repeats: Repeats,
) -> Result<Response, Problem> {
    let everywhere = query.flag("everywhere")?;
    let end = |call: Call| async move {
        let ended = sessions::end(&call.app, &call.caller, everywhere).await;
        ended.map(|()| StatusCode::NO_CONTENT).into_response()
    };
    // The same key from another session must end that one too.
    let session = call.caller.session.unwrap_or(0).to_be_bytes();
    Ok(repeats.serve(call, &session, end).await)
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct EmailVerification {
    /// The token from the link in the email.
    token: String,
}

/// Verify an email address.
///
/// The token comes from the link in the email. It proves only access to the mailbox, and somebody other than the
/// account's owner may have opened the link. Before you send the token, make sure that the person is signed in to the
/// account or knows its password.
#[utoipa::path(post, path = "/auth/verify-email", tag = "accounts", request_body = EmailVerification,
    responses((status = 204, description = "The address is verified"),
        (status = 422, description = "link-unknown, idempotency-key-reused")))]
pub(crate) async fn verify_email(
    call: Call<()>,
    body: Json<EmailVerification>,
) -> Result<Response, Problem> {
    emails::verify(&call.app, &body.value.token).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct PasswordResetRequest {
    email: String,
}

/// Send an email to reset a password.
///
/// The answer is the same whether the account exists or not.
#[utoipa::path(post, path = "/auth/password-reset", tag = "accounts", request_body = PasswordResetRequest,
    responses((status = 202, description = "If the account exists, an email is on its way"),
        (status = 422, description = "idempotency-key-reused"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn request_password_reset(
    call: Call<()>,
    body: Json<PasswordResetRequest>,
) -> Result<Response, Problem> {
    lookups::request_reset(&call.app, &body.value.email, "/").await?;
    Ok(StatusCode::ACCEPTED.into_response())
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct PasswordReset {
    /// The token from the link in the email.
    token: String,
    #[schema(min_length = 8, max_length = 256)]
    password: String,
}

/// Set a new password with the token from the email.
///
/// Ends all sessions, revokes all API keys of the account, and removes its phone number.
#[utoipa::path(post, path = "/auth/password-reset/confirm", tag = "accounts", request_body = PasswordReset,
    responses((status = 204, description = "The password is changed"),
        (status = 422, description = "link-unknown, invalid, idempotency-key-reused")))]
pub(crate) async fn confirm_password_reset(
    call: Call<()>,
    body: Json<PasswordReset>,
) -> Result<Response, Problem> {
    let PasswordReset { token, password } = body.value;
    password_reset::reset(&call.app, &token, password, &call.request).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
