//! Sessions: their start, refresh and end.
//!
//! An access token is valid for an hour, while its session lasts. The refresh token is a secret whose hash the cluster
//! stores. Each refresh token can be exchanged for a new one only once. If a used token is presented again later, the
//! session ends, since two parties have it, and one of them should not.

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::accounts::Rotation;
use rowlock_client::types::UserEntry;
use rowlock_proto::{ErrorCode, UserId};
use sha2::{Digest, Sha256};

use super::secrets::{RefreshToken, hash};
use crate::app::App;
use crate::identity::caller::{Caller, session_ended_problem};
use crate::identity::passwords::BYTES_MAX;
use crate::limits::rate_limit::{self, Policy};
use crate::request::Request;
use crate::tokens::{ACCESS_SECONDS, Role};

/// Lifetime of a session that is not used.
const SESSION_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

/// Tokens of a user who has just authenticated.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "the tokens must not be printed")]
pub struct Session {
    pub user: UserEntry,
    pub access: String,
    pub refresh: String,
    pub expires_in_s: u64,
}

impl Session {
    fn new(app: &App, user: UserEntry, refresh: &RefreshToken) -> Self {
        let subject = user.id.to_string();
        Self {
            access: app.tokens.session_access_token(
                &subject,
                Role::Customer,
                Some(refresh.session),
            ),
            refresh: refresh.text(),
            expires_in_s: ACCESS_SECONDS,
            user,
        }
    }
}

/// Starts a session for a user who authenticated with password version `passwords`. The same `seed` makes the same
/// session.
pub(crate) async fn open(
    app: &App,
    user: UserEntry,
    passwords: u32,
    seed: [u8; 32],
) -> Result<Session, Problem> {
    let mut id = [0; 16];
    id.copy_from_slice(&Sha256::digest(seed)[..16]);
    let session = u128::from_be_bytes(id);
    let secret = app.tokens.derive_secret("first refresh secret", &[&seed]);
    let token = RefreshToken { user: user.id, session, secret };
    app.inventory.start_session(user.id, session, hash(&secret), SESSION_MS, passwords).await?;
    Ok(Session::new(app, user, &token))
}

/// Exchanges a refresh token for new tokens. The next refresh token is derived from the old one and the
/// Idempotency-Key, so a repeated request gets the same tokens, as long as the cluster recognises it as a retry.
pub async fn refresh(app: &App, text: &str, request: &Request) -> Result<Session, Problem> {
    let refused = |detail: &str| Problem::new(ErrorCode::NotSignedIn, detail);
    let presented = RefreshToken::parse(text)
        .ok_or_else(|| refused("the token is malformed or was not issued for this server"))?;
    let request_key = request.sent_key().unwrap_or("");
    let next = app
        .tokens
        .derive_secret("next refresh secret", &[&presented.secret, request_key.as_bytes()]);
    let rotation = Rotation {
        from: hash(&presented.secret),
        to: hash(&next),
        ttl_ms: SESSION_MS,
        keyed: request.repeatable,
    };
    if !app.inventory.rotate_session(presented.user, presented.session, rotation).await?.value {
        app.sessions.invalidate(presented.user);
        return Err(session_ended_problem());
    }
    match app.inventory.user(presented.user).await {
        Ok(found) => {
            Ok(Session::new(app, found.value, &RefreshToken { secret: next, ..presented }))
        }
        Err(Error::Refused(_)) => Err(refused("the account was deleted")),
        Err(error) => Err(error.into()),
    }
}

/// Refuses callers who were signed out, or whose account was deleted.
pub async fn require_active(app: &App, caller: &Caller) -> Result<(), Problem> {
    if is_active(app, caller).await? { Ok(()) } else { Err(session_ended_problem()) }
}

/// Returns true if the caller's token can end before it expires. A token that was issued manually has no session, and
/// ends only with the account that it names by id. Keys and guests' links are looked up anyway.
pub fn can_end(caller: &Caller) -> bool {
    caller.session.is_some()
        || (caller.token_issued_s.is_some() && caller.subject.parse::<UserId>().is_ok())
}

/// Returns false if the session of the caller's token has ended, or the account was deleted.
pub async fn is_active(app: &App, caller: &Caller) -> Result<bool, Problem> {
    if !can_end(caller) {
        return Ok(true);
    }
    Ok(app.sessions.read(&app.inventory, caller.user, caller.session).await?)
}

/// Like [`is_active`], but accepts a cached answer, and gives true if the account's shard does not answer: holds and
/// doors must work while another shard is down.
pub async fn was_active_lately(app: &App, caller: &Caller) -> bool {
    !can_end(caller) || app.sessions.get(&app.inventory, caller.user, caller.session).await
}

/// Ends the session of the caller's token, or all sessions of the caller.
pub async fn end(app: &App, caller: &Caller, everywhere: bool) -> Result<(), Problem> {
    if everywhere && !is_active(app, caller).await? {
        // An ended session can't end others. If none is left, this is a repeat.
        let is_done = app.inventory.account(caller.user).await?.value.sessions.is_empty();
        return if is_done { Ok(()) } else { Err(session_ended_problem()) };
    }
    let which = if everywhere { Some(None) } else { caller.session.map(Some) };
    // Tokens that were issued manually have no session.
    if let Some(session) = which {
        app.inventory.end_sessions(caller.user, session).await?;
        app.sessions.invalidate(caller.user);
    }
    Ok(())
}

/// Refuses a password that is not the account's. Each check counts towards the account's limit of sign-in attempts.
pub(crate) async fn check_password(
    app: &App,
    entry: &UserEntry,
    password: String,
) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::SignInAccount, &entry.user.email).await?;
    let hash = Some(entry.user.password_hash.clone());
    if password.len() <= BYTES_MAX && app.passwords.verify(password, hash).await? {
        return Ok(());
    }
    // The status is not 401, because the token is valid and signing in again would not help.
    Err(Problem::new(ErrorCode::NotAllowed, "the password is wrong")
        .with("field", "password".into()))
}
