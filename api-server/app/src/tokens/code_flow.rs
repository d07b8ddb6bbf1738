//! Sign-in at an OpenID Connect issuer, by the authorization code flow with PKCE (Core 1.0, section 3.1; RFC 7636).
//!
//! No server remembers an attempt. Its client keeps a random seed, from which every server derives the same `state`,
//! `nonce` and code verifier. The code handles these attacks and failures:
//! - A stranger makes a browser finish the stranger's own sign-in: the `state` does not fit that browser's seed.
//! - A code leaks from a URL or a log: the issuer asks for the verifier, which needs the seed.
//! - An ID token of another attempt or another client is slipped in: its `nonce`, `aud` or `azp` is wrong.
//! - The issuer keeps the address out of the ID token: it is read from the UserInfo endpoint, for the same `sub` only.

use std::sync::Arc;

use api_base::outbound::{self, Outbound};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::secret::Secret;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, header};
use http_body_util::Full;
use oauth2::basic::{
    BasicErrorResponse, BasicErrorResponseType, BasicRevocationErrorResponse,
    BasicTokenIntrospectionResponse, BasicTokenType,
};
use oauth2::{
    AsyncHttpClient, AuthType, AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    ExtraTokenFields, HttpRequest, HttpResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RequestTokenError, Scope, StandardRevocableToken, StandardTokenResponse, TokenResponse as _,
    TokenUrl,
};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Tokens;
use super::oidc::{self, ANSWER_TIME_MAX, Endpoints, ExternalUser, Issuers, Profile};

/// The parameters of an authorization request in which issuers differ.
#[derive(Debug)]
pub struct Parameters {
    /// The scopes besides `openid`.
    pub scopes: Vec<String>,
    /// True if the issuer is to answer with a form instead of a redirect.
    pub is_form_post: bool,
    /// The `prompt` that keeps the issuer from signing its last user in unasked.
    pub prompt: String,
}

impl Default for Parameters {
    fn default() -> Self {
        Self {
            scopes: vec!["email".to_owned(), "profile".to_owned()],
            is_form_post: false,
            prompt: "login".to_owned(),
        }
    }
}

#[derive(Debug, Deserialize, Serialize)]
struct IdToken {
    id_token: String,
}

impl ExtraTokenFields for IdToken {}

type Client = oauth2::Client<
    BasicErrorResponse,
    StandardTokenResponse<IdToken, BasicTokenType>,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
>;

#[derive(Debug)]
struct Http(Outbound);

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = outbound::Error;
    type Future = BoxFuture<'c, Result<HttpResponse, outbound::Error>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move {
            let request = request.map(|body| Full::new(Bytes::from(body)));
            Ok(self.0.exchange(request, ANSWER_TIME_MAX).await?.map(Vec::from))
        })
    }
}

/// The secrets of one attempt to sign in.
#[expect(missing_debug_implementations, reason = "the secrets must not be printed")]
pub struct SignInAttempt {
    /// The secret that the client keeps until the issuer sends the user back.
    pub seed: String,
    state: String,
    nonce: String,
    verifier: String,
    redirect_url: RedirectUrl,
}

impl SignInAttempt {
    /// Starts an attempt, after which the issuer sends the user to `redirect_url`.
    pub fn new(tokens: &Tokens, redirect_url: &str) -> Result<Self, Problem> {
        Self::resume(tokens, redirect_url, &hex::encode(rand::random::<[u8; 32]>()))
    }

    pub fn resume(tokens: &Tokens, redirect_url: &str, seed: &str) -> Result<Self, Problem> {
        let parts = [seed.as_bytes(), redirect_url.as_bytes()];
        let derive = |purpose| hex::encode(tokens.derive_secret(purpose, &parts));
        Ok(Self {
            seed: seed.to_owned(),
            state: derive("oidc state"),
            nonce: derive("oidc nonce"),
            verifier: derive("oidc verifier"),
            redirect_url: RedirectUrl::new(redirect_url.to_owned())
                .map_err(|_| Problem::field("redirectUri", "is not an absolute URL"))?,
        })
    }

    /// Logs the `error` with which the issuer sent the user back. It is not shown, since anybody can put it into a link.
    pub fn failure(&self, answer: &Query) -> Problem {
        let [state, error, description] =
            ["state", "error", "error_description"].map(|name| answer.get(name).unwrap_or(""));
        let reason = format!("{error:.64}: {description:.300}");
        let is_cancelled = ["access_denied", "user_cancelled_authorize"].contains(&error);
        if is_cancelled || self.seed.is_empty() || state != self.state {
            tracing::info!(?reason, "a sign-in at the issuer was cancelled");
        } else {
            tracing::warn!(
                ?reason,
                "the issuer refused a sign-in; check --oidc-scopes and --oidc-response-mode"
            );
        }
        Problem::new(ErrorCode::NotSignedIn, "signing in was cancelled or refused")
    }
}

/// The issuer at which users can sign in, and this shop as its client.
#[derive(Debug)]
pub struct CodeFlow {
    /// The issuer's name for users.
    pub name: String,
    pub parameters: Parameters,
    issuer: Issuers,
    client_id: String,
    /// A public client has no secret, and relies on PKCE alone.
    client_secret: Option<Secret>,
    http: Http,
}

fn refused(reason: &str) -> Problem {
    tracing::info!(reason, "a sign-in at the issuer was refused");
    not_signed_in()
}

/// Like [`refused`], for a fault that no visitor can cause or repair.
fn misconfigured(reason: &str) -> Problem {
    tracing::warn!(
        reason,
        "a sign-in at the issuer failed; check the --oidc settings and the client's secret"
    );
    not_signed_in()
}

fn not_signed_in() -> Problem {
    Problem::new(
        ErrorCode::NotSignedIn,
        "signing in did not work, or took too long; please try again",
    )
}

fn unavailable(reason: &str) -> Problem {
    tracing::warn!(reason, "the OpenID Connect issuer is unavailable or misconfigured");
    Problem::new(
        ErrorCode::Unavailable,
        "the sign-in service can't be reached; please try again later",
    )
}

impl CodeFlow {
    /// Without a `name`, users see the issuer's host.
    pub fn new(
        issuer: &str,
        name: Option<String>,
        client_id: String,
        client_secret: Option<Secret>,
        outbound: Outbound,
    ) -> Result<Self, oidc::Error> {
        let host = || issuer.split('/').nth(2).unwrap_or(issuer).to_owned();
        let documents = Arc::new(outbound.clone());
        Ok(Self {
            name: name.unwrap_or_else(host),
            parameters: Parameters::default(),
            issuer: Issuers::new(&[issuer.to_owned()], vec![client_id.clone()], documents)?,
            client_id,
            client_secret,
            http: Http(outbound),
        })
    }

    async fn endpoints(&self) -> Result<Endpoints, Problem> {
        let endpoints = self.issuer.endpoints().await;
        endpoints.ok_or_else(|| {
            unavailable("the issuer's discovery document is missing or has no https endpoints")
        })
    }

    fn client(&self, attempt: &SignInAttempt) -> Client {
        let client = Client::new(ClientId::new(self.client_id.clone()))
            .set_redirect_uri(attempt.redirect_url.clone());
        match &self.client_secret {
            Some(secret) => client.set_client_secret(ClientSecret::new(secret.reveal().to_owned())),
            None => client,
        }
    }

    /// Returns the address of the issuer's page on which the user signs in. To `reauthenticate`, the issuer asks even a
    /// user who is still signed in there.
    pub async fn authorization_url(
        &self,
        attempt: &SignInAttempt,
        reauthenticate: bool,
    ) -> Result<String, Problem> {
        let url = AuthUrl::new(self.endpoints().await?.authorization_endpoint);
        let url = url.map_err(|_| unavailable("authorization_endpoint is not a valid URL"))?;
        let verifier = PkceCodeVerifier::new(attempt.verifier.clone());
        let client = self.client(attempt).set_auth_uri(url);
        let Parameters { scopes, is_form_post, prompt } = &self.parameters;
        let (mut url, _) = client
            .authorize_url(|| CsrfToken::new(attempt.state.clone()))
            .add_scope(Scope::new("openid".to_owned()))
            .add_scopes(scopes.iter().filter(|it| *it != "openid").cloned().map(Scope::new))
            .add_extra_param("nonce", attempt.nonce.as_str())
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        if *is_form_post {
            url.query_pairs_mut().append_pair("response_mode", "form_post");
        }
        if reauthenticate {
            url.query_pairs_mut().append_pair("prompt", prompt);
        }
        Ok(url.to_string())
    }

    /// Redeems the `code` with which the issuer sent the user back, and returns the user.
    pub(crate) async fn finish(
        &self,
        attempt: &SignInAttempt,
        state: &str,
        code: &str,
    ) -> Result<ExternalUser, Problem> {
        if attempt.seed.is_empty() || state != attempt.state {
            return Err(refused("the state does not match this sign-in attempt"));
        }
        let endpoints = self.endpoints().await?;
        let url = TokenUrl::new(endpoints.token_endpoint);
        let url = url.map_err(|_| unavailable("token_endpoint is not a valid URL"))?;
        // HTTP Basic is the default, and some issuers refuse a request that tries both ways.
        let methods = &endpoints.token_endpoint_auth_methods_supported;
        let is_basic = methods.is_empty() || methods.iter().any(|it| it == "client_secret_basic");
        let auth = if is_basic { AuthType::BasicAuth } else { AuthType::RequestBody };
        let client = self.client(attempt).set_token_uri(url).set_auth_type(auth);
        let answer = client
            .exchange_code(AuthorizationCode::new(code.to_owned()))
            .set_pkce_verifier(PkceCodeVerifier::new(attempt.verifier.clone()))
            .request_async(&self.http)
            .await;
        let answer = answer.map_err(|error| match error {
            RequestTokenError::ServerResponse(error)
                if *error.error() == BasicErrorResponseType::InvalidGrant =>
            {
                refused(&error.to_string())
            }
            RequestTokenError::ServerResponse(error) => misconfigured(&error.to_string()),
            RequestTokenError::Request(error) => unavailable(&error.to_string()),
            RequestTokenError::Parse(..) | RequestTokenError::Other(_) => {
                unavailable("the token endpoint's answer can't be read")
            }
        })?;
        let verified = self.issuer.verify_with_claims(&answer.extra_fields().id_token).await;
        let (mut user, claims) = verified.map_err(|invalid| misconfigured(invalid.message()))?;
        if claims.get("nonce").and_then(Value::as_str) != Some(attempt.nonce.as_str()) {
            return Err(refused("the nonce does not match this sign-in attempt"));
        }
        if claims.get("azp").is_some_and(|party| party.as_str() != Some(self.client_id.as_str())) {
            return Err(refused("the ID token was issued to another client"));
        }
        let is_complete = user.profile.email.is_some() && user.profile.email_verified.is_some();
        if let Some(url) = endpoints.userinfo_endpoint.filter(|_| !is_complete)
            && let Some(info) = self.user_info(&url, answer.access_token().secret()).await
            && info.get("sub") == claims.get("sub")
            && info.contains_key("email")
        {
            // The profile is replaced as a whole, so that `email_verified` is about the address beside it.
            let denied = user.profile.email_verified.filter(|is_verified| !is_verified);
            user.profile = Profile::of(&info);
            user.profile.email_verified = denied.or(user.profile.email_verified);
        }
        Ok(user)
    }

    async fn user_info(&self, url: &str, access_token: &str) -> Option<Map<String, Value>> {
        let request = Request::get(url)
            .header(header::ACCEPT, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {access_token}"));
        let request = request.body(Full::default()).ok()?;
        let (status, body) = self.http.0.send(request, ANSWER_TIME_MAX).await.ok()?;
        serde_json::from_slice(&body).ok().filter(|_| status.is_success())
    }
}
