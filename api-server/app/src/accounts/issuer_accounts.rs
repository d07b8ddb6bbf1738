//! The accounts of users who sign in at an OpenID Connect issuer.
//!
//! The issuer and the token's `sub` name a link to an account. The email address matters only while there is no link.
//! The code handles these attacks and failures:
//! - Somebody gives the issuer another person's address: an existing account is joined only if the issuer has verified
//!   the address.
//! - Somebody registers here with another person's address, and waits for them: the account must have verified it too.
//! - Somebody gets a new account for an unverified address, and its owner takes it over by a password reset: such a
//!   link ends when a password is set.
//! - The server dies halfway: the link, the account and its email are one operation.
//! - Two first sign-ins race: the link is written first, and only if it is unchanged.
//! - The issuer gives an address to somebody else: the account's owner is told of each link, and can remove it.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::accounts::LinkPurpose;
use rowlock_client::key;
use rowlock_client::types::{User, UserEntry, UserId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::identity_link::{UNVERIFIED, USER};
use rowlock_facts::attributes::names::IdentityLink;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::registration::StoredUser;
use crate::access::find;
use crate::app::App;
use crate::auth::emails::{self, Change};
use crate::auth::identities::{self, Identity};
use crate::auth::person::{check_email, check_name};
use crate::auth::secrets::hash;
use crate::auth::sessions::{self, Session};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;
use crate::tokens::code_flow::{CodeFlow, SignInAttempt};
use crate::tokens::oidc::{ExternalUser, Profile};

/// Returns the issuer at which users can sign in.
pub fn code_flow(app: &App) -> Result<&CodeFlow, Problem> {
    let missing = || {
        Problem::new(ErrorCode::NotFound, "OpenID Connect sign-in is not configured on this server")
    };
    app.code_flow.as_ref().ok_or_else(missing)
}

/// Finishes an attempt with the parameters that the issuer sent back, and starts a session. `signed_in` is the user
/// whose session the request has already: only they can link an identity that they removed.
pub async fn sign_in(
    app: &App,
    request: &Request,
    attempt: &SignInAttempt,
    state: &str,
    code: &str,
    signed_in: Option<UserId>,
) -> Result<Session, Problem> {
    let external = Box::pin(code_flow(app)?.finish(attempt, state, code)).await?;
    // The code is spent now, and the link or the account may be written before a later step fails.
    let account = Box::pin(account_of(app, request, &external, signed_in)).await;
    let (user, passwords) = account.map_err(Problem::after_side_effect)?;
    let open = async {
        let session = sessions::open(app, user, passwords, rand::random()).await?;
        let is_linked =
            identities::is_linked(app, session.user.id, IdentityLink::id_of(&external.subject))
                .await?;
        if is_linked { Ok(session) } else { Err(removed_problem()) }
    };
    Box::pin(open).await.map_err(Problem::after_side_effect)
}

fn removed_problem() -> Problem {
    let detail = "this sign-in was unlinked from the account; sign in with the password, and link it again on the account page";
    Problem::new(ErrorCode::EmailTaken, detail)
}

/// Returns the account of an issuer's user, and the version of its password. Joins or creates one if there is no link.
async fn account_of(
    app: &App,
    request: &Request,
    external: &ExternalUser,
    signed_in: Option<UserId>,
) -> Result<(UserEntry, u32), Problem> {
    let ExternalUser { subject, profile } = external;
    let email = profile.email.as_deref().map(key::normal_email);
    let email = email.filter(|email| check_email(email).is_ok());
    let is_verified = profile.email_verified == Some(true);
    let identity = IdentityLink::id_of(subject);
    let link = app.fresh_attributes(IdentityLink::of(identity)).await?;
    let mut unfinished = None;
    if let Some(id) = link.get(USER)? {
        let account = app.inventory.account(id).await?.value;
        match find::optional(app.inventory.user(id).await)?.map(|it| it.value) {
            Some(entry) if account.passwords == 0 || !link.has(UNVERIFIED) => {
                let is_proved = is_verified && email.as_ref() == Some(&entry.user.email);
                if is_proved && account.verified_ms == 0 {
                    mark_verified(app, id).await?;
                }
                return Ok((entry, account.passwords));
            }
            None if !account.deleted => unfinished = Some(id),
            Some(_) | None => {}
        }
    }
    let Some(email) = email else {
        let detail = "the sign-in service did not share an email address; allow it to, or register with a password";
        return Err(Problem::invalid(detail));
    };
    let linked_user = link.get(USER)?.map(|id| id.0);
    let link_to = |id: UserId, passwords, new_user: Option<User>| {
        let (issuer, subject) = subject
            .split_once('#')
            .map(|(issuer, own)| (issuer.to_owned(), own.to_owned()))
            .unzip();
        let (email, linked_ms) = (Some(email.clone()), Some(time::now_ms()));
        let entry =
            Identity { issuer, subject, email, linked_ms, passwords, ..Identity::default() };

        let new_user = new_user.map(NewUser);
        let goal = LinkIdentity { user: id.0, identity, entry, linked_user, is_verified, new_user };
        Box::pin(operations::perform(app, Origin { key: request.step_key(), by: id }, goal))
    };
    if let Some(found) = find::optional(app.inventory.user_by_email(&email).await)? {
        let entry = found.value;
        let account = app.inventory.account(entry.id).await?.value;
        if !is_verified || account.verified_ms == 0 {
            let detail = "an account with this email address already exists; sign in with its password, or reset the password";
            return Err(Problem::new(ErrorCode::EmailTaken, detail));
        }
        if signed_in != Some(entry.id) && identities::was_removed(app, entry.id, identity).await? {
            return Err(removed_problem());
        }
        link_to(entry.id, account.passwords, None).await?;
        return Ok((entry, account.passwords));
    }
    let id = unfinished.filter(|id| id.slot() == key::email_slot(&email));
    let id = id.unwrap_or_else(|| key::user_id_for_email(&email));
    link_to(id, 0, Some(new_user(email.clone(), profile))).await?;
    Ok((app.inventory.user(id).await?.value, 0))
}

/// Joins an issuer's user to an account, or to a new one.
#[derive(Deserialize, Serialize)]
pub(crate) struct LinkIdentity {
    user: u128,
    identity: u128,
    entry: Identity,
    /// The user that the link had when it was read.
    linked_user: Option<u128>,
    /// True if the issuer has verified the address.
    is_verified: bool,
    new_user: Option<NewUser>,
}

#[derive(Deserialize, Serialize)]
struct NewUser(#[serde(with = "StoredUser")] User);

impl ShortChange for LinkIdentity {
    const NAME: &'static str = "link-identity";

    fn record(&self) -> Subject {
        UserId(self.user).into()
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (app, request, user) = (&run.app, &run.request, UserId(self.user));

        // The user may have unlinked the identity or reset the password since, which a late runner must not undo.
        if run.is_resumed {
            let passwords = app.inventory.account(user).await?.value.passwords;
            if passwords != self.entry.passwords
                || identities::was_removed(app, user, self.identity).await?
            {
                return Err(removed_problem());
            }
        }

        // The alert goes first: before the upgrade is finalised, a sign-in that finds the link would tell nobody.
        if self.new_user.is_none() {
            let alert = emails::send_change_alert(app, user, Change::IdentityLinked);
            emails::with_stable_ids(run.key, alert).await?;
        }

        let was_linked = run.is_resumed && identities::is_linked(app, user, self.identity).await?;
        let expected = if was_linked { Some(user) } else { self.linked_user.map(UserId) };
        let patch = Patch::default().only_if(USER, expected).set(USER, user);
        let patch = patch.set_flag(UNVERIFIED, !self.is_verified);
        let entry = Identity { id: self.identity, ..self.entry.clone() };
        Box::pin(identities::link(app, request, user, entry, patch)).await?;

        if let Some(NewUser(new)) = &self.new_user {
            app.inventory.register_user(user, new.clone(), user, request.step_key()).await?;
            if self.is_verified {
                mark_verified(app, user).await?;
            }
        }
        Ok(())
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        if self.new_user.is_none() || self.is_verified {
            return Ok(());
        }
        emails::send_verification(run, UserId(self.user)).await
    }
}

/// Returns a user without a password: no password has an empty hash.
fn new_user(email: String, profile: &Profile) -> User {
    let name =
        |name: &str| if check_name("name", name).is_ok() { name.to_owned() } else { String::new() };
    User {
        email,
        password_hash: String::new(),
        first_name: name(&profile.first_name),
        last_name: name(&profile.last_name),
        phone: String::new(),
        created_ms: 0,
    }
}

/// Marks an account's address as verified, by a link that is used at once instead of being sent.
async fn mark_verified(app: &App, user: UserId) -> Result<(), Problem> {
    const LINK_MS: u64 = 60_000;
    let secret = hash(&rand::random());
    app.inventory.issue_link(user, LinkPurpose::Verify, secret, LINK_MS).await?;
    app.inventory.verify_email(user, secret).await?;
    Ok(())
}
