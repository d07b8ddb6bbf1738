//! Sets a new password with the token from a reset email.

use api_base::problem::Problem;
use rowlock_client::accounts::{PasswordProof, SecretHash};
use rowlock_client::types::UserId;
use serde::{Deserialize, Serialize};

use super::emails::invalid_link_problem;
use super::identities;
use super::secrets::{EmailToken, hash};
use crate::app::App;
use crate::identity::passwords;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;

/// Sets the password. The cluster also revokes the account's sessions, API keys and phone number, since somebody else
/// may have registered or stolen the account. Its identities end too.
pub async fn reset(
    app: &App,
    token: &str,
    password: String,
    request: &Request,
) -> Result<(), Problem> {
    passwords::check(&password)?;
    let EmailToken { user, secret } =
        EmailToken::parse(token.trim()).ok_or_else(invalid_link_problem)?;
    let password_hash = app.passwords.hash(password, request.salt(&user.to_bytes())).await?;
    let goal = ResetPassword { user: user.0, password_hash, link: hash(&secret) };

    // Without identities, a reset is one command.
    if identities::entries(app, user).await?.is_empty() {
        return Box::pin(goal.apply(app, request)).await;
    }
    operations::perform(app, Origin { key: request.key(), by: user }, goal).await
}

#[derive(Deserialize, Serialize)]
pub(crate) struct ResetPassword {
    user: u128,
    password_hash: String,
    link: SecretHash,
}

impl ResetPassword {
    async fn apply(&self, app: &App, request: &Request) -> Result<(), Problem> {
        let (user, proof) = (UserId(self.user), PasswordProof::Link(self.link));
        let changed = app.inventory.set_password(user, self.password_hash.clone(), proof).await;
        match changed.map_err(Problem::from) {
            Err(problem) if problem.status().is_client_error() => {
                return Err(invalid_link_problem());
            }
            changed => changed?,
        };

        let unlinked = Box::pin(identities::end_after_reset(app, request, user)).await;
        app.sessions.invalidate(user);
        unlinked.map_err(|error| Problem::from(error).after_side_effect())
    }
}

impl ShortChange for ResetPassword {
    const NAME: &'static str = "reset-password";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        UserId(self.user).into()
    }

    fn input(&self) -> u64 {
        operations::fingerprint(self)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        self.apply(&run.app, &run.request).await
    }
}
