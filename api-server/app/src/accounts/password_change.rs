//! Changes the password of a user who knows the current one.

use api_base::problem::Problem;
use rowlock_client::accounts::PasswordProof;
use rowlock_proto::{ErrorCode, UserId};
use serde::{Deserialize, Serialize};

use super::session_seed;
use crate::app::Call;
use crate::auth::emails::{self, Change};
use crate::auth::sessions::{self, Session, check_password};
use crate::identity::passwords;
use crate::operations::{self, Origin, Run, ShortChange, Subject};

/// Sets a new password. Ends all sessions, and starts a new one. With `revoke_keys`, all API keys of the user are revoked.
pub async fn change_password(
    call: &Call,
    current: String,
    new: String,
    revoke_keys: bool,
) -> Result<Session, Problem> {
    let Call { app, caller, request } = call;
    let user = caller.user;
    passwords::check(&new)?;
    let password_hash = app.passwords.hash(new, request.salt(&user.to_bytes())).await?;

    let mut goal = ChangePassword { user: user.0, password_hash, version: 0, revoke_keys };
    let earlier =
        operations::earlier::<ChangePassword>(app, goal.record(), request.key(), goal.input());
    let was_done = Box::pin(earlier).await?.is_some();

    goal.version = app.inventory.account(user).await?.value.passwords;
    let entry = app.inventory.user(user).await?.value;

    // The salt is derived from the request, so an equal hash means that this request has set it before.
    let is_new = entry.user.password_hash != goal.password_hash;
    if is_new {
        if was_done || app.is_resumed() {
            let detail =
                "the password was changed again after this request; sign in with the latest one";
            return Err(Problem::new(ErrorCode::CredentialsChanged, detail));
        }
        check_password(app, &entry, current).await?;
    }

    let version = goal.version + u32::from(is_new);
    if !was_done {
        operations::perform(app, Origin::of(call), goal).await?;
    }
    sessions::open(app, entry, version, session_seed(app, request))
        .await
        .map_err(Problem::after_side_effect)
}

#[derive(Deserialize, Serialize)]
pub(crate) struct ChangePassword {
    user: u128,
    password_hash: String,
    /// The version of the password that the user has given.
    version: u32,
    revoke_keys: bool,
}

impl ShortChange for ChangePassword {
    const NAME: &'static str = "change-password";

    fn record(&self) -> Subject {
        UserId(self.user).into()
    }

    fn input(&self) -> u64 {
        operations::fingerprint(&(&self.password_hash, self.revoke_keys))
    }

    async fn change(&self, Run { app, .. }: &Run) -> Result<(), Problem> {
        let user = UserId(self.user);
        if app.inventory.user(user).await?.value.user.password_hash != self.password_hash {
            let proof = PasswordProof::Passwords(self.version);
            app.inventory.set_password(user, self.password_hash.clone(), proof).await?;
        }
        app.sessions.invalidate(user);

        // The keys are read only now, since one may have been created while the password was checked.
        if self.revoke_keys {
            for (id, _) in app.inventory.account(user).await?.value.api_keys {
                app.inventory.set_api_key(user, id, None).await?;
            }
        }
        Ok(())
    }

    async fn announce(&self, Run { app, key, .. }: &Run) -> Result<(), Problem> {
        let user = UserId(self.user);
        let keys = app.inventory.account(user).await?.value.api_keys.len();

        let change = Change::PasswordChanged(if self.revoke_keys { 0 } else { keys });
        emails::with_stable_ids(*key, emails::send_change_alert(app, user, change)).await
    }
}
