//! The identities of an account: the users of an OpenID Connect issuer who can sign in to it.
//!
//! An identity has a link to its account, and the account lists it. They lie in different shards. The code handles these
//! failures:
//! - The server dies between the two: each is listed before it is linked, and unlinked before it is unlisted.
//! - An identity is linked while its account is deleted: whichever of the two finishes last removes the link.
//! - A link has moved on to another account: the first account leaves it alone.
//! - A removed identity signs in again with the account's address: the list remembers the removal.
//! - It signs in while it is removed: sessions end after the link, and the sign-in reads the link after its session began.
//! - A password reset is repeated late: it only ends identities that were linked under an earlier password.

use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::types::UserId;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::identity_link::{UNVERIFIED, USER};
use rowlock_facts::attributes::keys::identity_list::IDENTITIES;
use rowlock_facts::attributes::names::{IdentityLink, IdentityList};
pub use rowlock_facts::attributes::values::Identity;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::app::{App, Call};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;

pub(super) async fn entries(app: &App, user: UserId) -> Result<Vec<Identity>, Error> {
    let listed = app.fresh_attributes(IdentityList::of(user)).await?;
    Ok(listed
        .entries(IDENTITIES)?
        .into_iter()
        .map(|(id, entry)| Identity { id, ..entry })
        .collect())
}

async fn set_entry(
    app: &App,
    request: &Request,
    user: UserId,
    id: u128,
    entry: Option<&Identity>,
) -> Result<(), Error> {
    let patch = Patch::default().set_or_remove(IDENTITIES.of(&id), entry.cloned());
    app.set_attributes(IdentityList::of(user), patch, user, request.step_key()).await
}

pub(crate) async fn is_linked(app: &App, user: UserId, id: u128) -> Result<bool, Error> {
    Ok(app.fresh_attributes(IdentityLink::of(id)).await?.get(USER)? == Some(user))
}

pub(crate) async fn was_removed(app: &App, user: UserId, id: u128) -> Result<bool, Error> {
    Ok(entries(app, user).await?.iter().any(|it| it.id == id && it.is_removed))
}

/// Returns the identities that can sign in to an account, the oldest first.
pub async fn list(app: &App, user: UserId) -> Result<Vec<Identity>, Error> {
    let mut linked = Vec::new();
    for entry in entries(app, user).await? {
        if is_linked(app, user, entry.id).await? {
            linked.push(entry);
        }
    }
    linked.sort_by_key(|it| it.linked_ms);
    Ok(linked)
}

/// Lists an identity with its account, and then applies `patch` to its link.
pub(crate) async fn link(
    app: &App,
    request: &Request,
    user: UserId,
    identity: Identity,
    patch: Patch<IdentityLink>,
) -> Result<(), Error> {
    set_entry(app, request, user, identity.id, Some(&identity)).await?;
    app.set_attributes(IdentityLink::of(identity.id), patch, user, request.step_key()).await?;
    if app.inventory.account(user).await?.value.deleted {
        unlink(app, request, user, identity.id).await?;
        set_entry(app, request, user, identity.id, None).await?;
    }
    Ok(())
}

async fn unlink(app: &App, request: &Request, user: UserId, id: u128) -> Result<(), Error> {
    let own = Patch::default().only_if(USER, Some(user));
    let patch = own.remove(USER).remove(UNVERIFIED);
    match app.set_attributes(IdentityLink::of(id), patch, user, request.step_key()).await {
        Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => Ok(()),
        unlinked => unlinked,
    }
}

/// Removes an identity of the caller, and ends their other sessions, any of which it may have started.
pub async fn remove(call: &Call, id: &str) -> Result<(), Problem> {
    let Call { app, caller, .. } = call;
    let user = caller.user;
    let Ok(id) = u128::from_str_radix(id, 16) else { return Ok(()) };
    if entries(app, user).await?.iter().all(|it| it.id != id) {
        return Ok(());
    }
    let has_password = !app.inventory.user(user).await?.value.user.password_hash.is_empty();
    if !has_password && list(app, user).await?.iter().all(|it| it.id == id) {
        let detail = "this is the only way to sign in to your account; set a password first";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }

    let goal = UnlinkIdentity { user: user.0, identity: id, kept_session: caller.session };
    operations::perform(app, Origin::of(call), goal).await
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct UnlinkIdentity {
    user: u128,
    identity: u128,
    /// The id of the session that has asked for it.
    kept_session: Option<u128>,
}

impl ShortChange for UnlinkIdentity {
    const NAME: &'static str = "unlink-identity";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        UserId(self.user).into()
    }

    async fn change(&self, Run { app, request, .. }: &Run) -> Result<(), Problem> {
        let user = UserId(self.user);
        let removed = Identity { is_removed: true, ..Identity::default() };
        set_entry(app, request, user, self.identity, Some(&removed)).await?;
        unlink(app, request, user, self.identity).await?;

        for other in app.inventory.account(user).await?.value.sessions {
            if Some(other.session) != self.kept_session {
                app.inventory.end_sessions(user, Some(other.session)).await?;
            }
        }
        app.sessions.invalidate(user);
        Ok(())
    }
}

/// Ends the identities of an account whose password was reset. One that still has its address can join it again.
pub(super) async fn end_after_reset(
    app: &App,
    request: &Request,
    user: UserId,
) -> Result<(), Error> {
    let passwords = app.inventory.account(user).await?.value.passwords;
    let mut ended = entries(app, user).await?;
    ended.retain(|entry| !entry.is_removed && entry.passwords < passwords);
    if ended.is_empty() {
        return Ok(());
    }

    // An identity may have signed in since the reset. It stays listed until that session is gone, so a repeat finds it.
    for entry in &ended {
        unlink(app, request, user, entry.id).await?;
    }
    app.inventory.end_sessions(user, None).await?;
    for entry in &ended {
        set_entry(app, request, user, entry.id, None).await?;
    }
    Ok(())
}

/// Deletes the identities of a deleted account. It can be repeated.
pub(crate) async fn delete_all(app: &App, request: &Request, user: UserId) -> Result<(), Error> {
    for id in app.fresh_attributes(IdentityList::of(user)).await?.ids(IDENTITIES)? {
        unlink(app, request, user, id).await?;
        set_entry(app, request, user, id, None).await?;
    }
    Ok(())
}
