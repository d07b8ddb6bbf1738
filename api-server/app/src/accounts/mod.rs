//! Accounts: registration, sign-in, profiles, password changes, API keys, the export of personal data, and deletion.

pub mod api_keys;
pub(crate) mod deletion;
pub mod export;
pub mod issuer_accounts;
mod key_quotas;
pub(crate) mod password_change;
pub(crate) mod registration;

use api_base::problem::Problem;
use rowlock_client::accounts::Account;
use rowlock_client::types::{User, UserEntry};
use rowlock_client::{Answered, Error, key};
use rowlock_proto::{ErrorCode, UserId};

pub use self::deletion::delete;
pub use self::password_change::change_password;
pub use self::registration::{Registration, register};
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::sessions::{self, Session, check_password};
use crate::identity::caller::Caller;
use crate::identity::passwords::BYTES_MAX;
use crate::limits::rate_limit::{self, Policy};
use crate::request::Request;

pub async fn sign_in(
    app: &App,
    email: &str,
    password: String,
    request: &Request,
) -> Result<Session, Problem> {
    let email = key::normal_email(email);
    rate_limit::check_account(&app.limiter, Policy::SignInAccount, &email).await?;
    let found_id = find::optional(app.inventory.user_by_email(&email).await)?.map(|it| it.value.id);
    if password.len() > BYTES_MAX {
        return Err(wrong_credentials_problem());
    }
    // Unknown addresses get a lookup too, so that the response time doesn't reveal which addresses exist. The
    // password's version is read before its hash, so that no session starts if the password changes in between.
    let id = found_id.unwrap_or_else(|| UserId(rand::random()));
    let passwords = app.inventory.account(id).await?.value.passwords;
    let found = find::optional(app.inventory.user(id).await)?.map(|it| it.value);
    let hash = found.as_ref().map(|entry| entry.user.password_hash.clone());
    match (app.passwords.verify(password, hash).await?, found) {
        (true, Some(user)) => {
            let request = request.for_subject(&email);
            let opened = sessions::open(app, user, passwords, session_seed(app, &request)).await;
            opened.map_err(|problem| {
                let changed = problem.code() == ErrorCode::CredentialsChanged;
                if changed { wrong_credentials_problem() } else { problem }
            })
        }
        (true | false, _) => {
            // Never log the address: people type their password there.
            tracing::info!(user = found_id.map(tracing::field::display), "a sign-in was refused");
            Err(wrong_credentials_problem())
        }
    }
}

/// A registered user, and the state of their account.
#[derive(Debug)]
pub struct Profile {
    pub entry: UserEntry,
    pub account: Account,
}

impl Profile {
    pub async fn read(app: &App, user: UserId) -> Result<Answered<Self>, Error> {
        let found = app.inventory.user(user).await?;
        let account = app.inventory.account(user).await?.value;
        Ok(found.map(|entry| Self { entry, account }))
    }
}

/// Returns the caller's profile; `None` for a user of an external identity provider, who has no account.
pub async fn profile(call: &Call) -> Result<Option<Answered<Profile>>, Problem> {
    let Call { app, caller, .. } = call;
    if caller.event.is_some() && caller.organisation_role.is_none() {
        return Err(Problem::new(
            ErrorCode::NotAllowed,
            "a door link can't read the account of the user who created it",
        ));
    }
    let found = find::optional(Profile::read(app, caller.user).await)?;
    if found.is_some() {
        sessions::require_active(app, caller).await?;
    } else if app.inventory.account(caller.user).await?.value.deleted {
        return Err(Problem::new(ErrorCode::UserNotFound, "the account was deleted"));
    }
    Ok(found)
}

/// Returns the seed of a session: a repeated request gets the same seed, and only our servers can derive it.
fn session_seed(app: &App, request: &Request) -> [u8; 32] {
    app.tokens.derive_secret("session", &[&request.bytes(3)])
}

/// Time after signing in during which users aren't asked for their password again.
const RECENT_SIGN_IN_MS: u64 = 10 * 60 * 1_000;

/// Returns false for an account that a sign-in at an issuer has made, until its user sets a password by email.
pub const fn has_password(user: &User) -> bool {
    !user.password_hash.is_empty()
}

/// True if the caller's session is alive, and began a moment ago.
pub async fn has_signed_in_recently(app: &App, caller: &Caller) -> Result<bool, Problem> {
    let account = app.inventory.account(caller.user).await?;
    let session = account.value.sessions.iter().find(|it| Some(it.session) == caller.session);
    let age_ms = session.map(|it| account.at.log_time_ms.saturating_sub(it.started_ms));
    Ok(age_ms.is_some_and(|age_ms| age_ms < RECENT_SIGN_IN_MS))
}

fn sign_in_again_problem() -> Problem {
    Problem::new(ErrorCode::NotAllowed, "this action requires a recent sign-in; sign in again")
}

/// Requires the password again unless the user signed in recently. Call it before an action whose effect outlasts the
/// session, since somebody else may be using the user's device.
async fn reauthenticate(
    app: &App,
    caller: &Caller,
    password: Option<String>,
) -> Result<(), Problem> {
    // Tokens without a session were not issued by a password sign-in, so there is no password to ask for. Ended
    // sessions are refused by a separate check.
    let Some(session) = caller.session else { return Ok(()) };
    let account = app.inventory.account(caller.user).await?;
    let session = account.value.sessions.iter().find(|it| it.session == session);
    let Some(session) = session else { return Ok(()) };
    let is_fresh = account.at.log_time_ms.saturating_sub(session.started_ms) < RECENT_SIGN_IN_MS;
    if is_fresh && password.is_none() {
        return Ok(());
    }
    let entry = app.inventory.user(caller.user).await?.value;
    if !has_password(&entry.user) {
        return if is_fresh { Ok(()) } else { Err(sign_in_again_problem()) };
    }
    check_password(app, &entry, password.ok_or_else(missing_password_problem)?).await
}

/// Like [`reauthenticate`], but a recent sign-in replaces the password only for an account that has none.
pub(crate) async fn require_password(
    app: &App,
    caller: &Caller,
    password: Option<String>,
) -> Result<(), Problem> {
    if password.is_none()
        && caller.session.is_some()
        && has_password(&app.inventory.user(caller.user).await?.value.user)
    {
        return Err(missing_password_problem());
    }
    reauthenticate(app, caller, password).await
}

fn missing_password_problem() -> Problem {
    let what = "this action requires your password; send it in the field password";
    Problem::new(ErrorCode::NotAllowed, what).with("field", "password".into())
}

fn wrong_credentials_problem() -> Problem {
    Problem::new(ErrorCode::WrongCredentials, "the email address or the password is wrong")
}
