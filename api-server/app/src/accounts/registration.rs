//! Opens an account, and sends the email that confirms its address.

use api_base::problem::Problem;
use rowlock_client::key;
use rowlock_client::types::User;
use rowlock_proto::{ErrorCode, UserId};
use serde::{Deserialize, Serialize};

use super::session_seed;
use crate::access::find;
use crate::app::App;
use crate::auth::emails;
use crate::auth::person::{check_email, check_name, check_phone};
use crate::auth::sessions::{self, Session};
use crate::identity::passwords;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;

/// Data that a user registers with.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "the password must not be printed")]
pub struct Registration {
    pub email: String,
    pub password: String,
    pub first_name: String,
    pub last_name: String,
    pub phone: String,
}

pub async fn register(
    app: &App,
    registration: Registration,
    request: &Request,
) -> Result<Session, Problem> {
    let Registration { email, password, first_name, last_name, phone } = registration;
    let email = key::normal_email(&email);
    check_email(&email)?;
    passwords::check(&password)?;
    check_name("firstName", &first_name)?;
    check_name("lastName", &last_name)?;
    check_phone(&phone)?;

    // The id and the salt come from the request, so that a retry creates the same account.
    let id = UserId::new(key::email_slot(&email), request.id());
    let password_hash = app.passwords.hash(password, request.salt(email.as_bytes())).await?;
    let user = User { email, password_hash, first_name, last_name, phone, created_ms: 0 };

    // Anybody can send this request, so the usual refusal stores no operation.
    let owner = find::optional(app.inventory.user_by_email(&user.email).await)?;
    if let Some(owner) = owner.map(|found| found.value) {
        if owner.id != id {
            return Err(email_taken_problem());
        }
        let (was, is) = (&owner.user, &user);
        if (&was.first_name, &was.last_name, &was.phone)
            != (&is.first_name, &is.last_name, &is.phone)
        {
            return Err(Problem::key_reused());
        }
    }

    let origin = Origin { key: request.key(), by: id };
    operations::perform(app, origin, RegisterUser { id: id.0, user }).await?;

    let open = async {
        let entry = app.inventory.user(id).await?.value;
        sessions::open(app, entry, 0, session_seed(app, request)).await
    };
    Box::pin(open).await.map_err(Problem::after_side_effect)
}

fn email_taken_problem() -> Problem {
    Problem::new(ErrorCode::EmailTaken, "an account with this email address already exists")
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "User")]
pub(super) struct StoredUser {
    email: String,
    password_hash: String,
    first_name: String,
    last_name: String,
    phone: String,
    created_ms: u64,
}

#[derive(Deserialize, Serialize)]
pub(crate) struct RegisterUser {
    id: u128,
    #[serde(with = "StoredUser")]
    user: User,
}

impl ShortChange for RegisterUser {
    const NAME: &'static str = "register-user";

    fn record(&self) -> Subject {
        UserId(self.id).into()
    }

    fn input(&self) -> u64 {
        operations::fingerprint(self)
    }

    async fn change(&self, Run { app, key, .. }: &Run) -> Result<(), Problem> {
        let (id, user) = (UserId(self.id), &self.user);
        match app.inventory.register_user(id, user.clone(), id, *key).await {
            Err(error) if error.code() == Some(ErrorCode::EmailTaken) => {
                let owner = app.inventory.user_by_email(&user.email).await?.value.id;
                Err(if owner == id { Problem::key_reused() } else { email_taken_problem() })
            }
            registered => Ok(registered.map(drop)?),
        }
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        emails::send_verification(run, UserId(self.id)).await
    }
}
