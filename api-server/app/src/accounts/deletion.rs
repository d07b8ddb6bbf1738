//! Deletes an account and all of its personal data, as one operation. Its bookings stay, under an anonymous id.
//!
//! ```text
//!   Leaving its organisations ──> Erasing its buyers ──> Deleting the user
//!      └─> refused, if one would be left without an owner
//! ```
//!
//! The user goes last, since the verified address leads to the guest orders. The code handles these failures:
//! - The server dies, or a shard does not answer: any server goes on, although the user can no longer ask for it.
//! - An earlier release has deleted the user, and stopped there: a repeat of the request deletes the rest.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_proto::UserId;
use serde::{Deserialize, Serialize};

use super::{has_password, has_signed_in_recently, sign_in_again_problem};
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::identities;
use crate::auth::sessions::check_password;
use crate::delivery::email_queue::Recipient;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::orders::personal_data;
use crate::organisations;
use crate::request::Request;

const PHASES: u32 = 3;

pub async fn delete(call: &Call, password: String) -> Result<(), Problem> {
    let Call { app, caller, .. } = call;
    let user = caller.user;

    // If the account is deleted already, this request is a retry.
    if !app.inventory.account(user).await?.value.deleted {
        let entry = app.inventory.user(user).await?.value;
        if has_password(&entry.user) {
            check_password(app, &entry, password).await?;
        } else if !has_signed_in_recently(app, caller).await? {
            return Err(sign_in_again_problem());
        }
        organisations::check_can_leave_all(app, user).await?;
    }
    operations::perform(app, Origin::of(call), DeleteAccount { user: user.0 }).await
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DeleteAccount {
    user: u128,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    Leaving,
    Erasing,
    Deleting,
}

impl Goal for DeleteAccount {
    const KIND: &'static str = "delete-account";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        UserId(self.user).into()
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            // An account can have more bookings than the journal has steps, and each step reads what is left to do.
            let app = &run.app.without_record();
            let (request, user) = (&run.request, UserId(self.user));

            match *phase {
                Phase::Leaving => {
                    // Another owner may have left since the request was checked.
                    let left = Box::pin(organisations::leave_all(app, request, user)).await;
                    if let Err(problem) = left {
                        return Next::refused_unless_outage(problem);
                    }
                    *phase = Phase::Erasing;
                    Ok(Next::Continue { done: 1, total: PHASES })
                }
                Phase::Erasing => {
                    Box::pin(personal_data::delete_buyers_of_account(app, request, user)).await?;
                    *phase = Phase::Deleting;
                    Ok(Next::Continue { done: 2, total: PHASES })
                }
                Phase::Deleting => {
                    Box::pin(delete_user(app, request, user)).await?;
                    Ok(Next::Finished(()))
                }
            }
        };
        step.boxed()
    }
}

async fn delete_user(app: &App, request: &Request, user: UserId) -> Result<(), Problem> {
    if let Some(found) = find::optional(app.inventory.user(user).await)? {
        for recipient in [Recipient::Address(found.value.user.email), Recipient::User(user)] {
            app.email_queue.erase(&app.inventory, recipient).await?;
        }

        let deleted = app.inventory.delete_user(user).await;
        app.sessions.invalidate(user);
        deleted?;
    }

    Box::pin(identities::delete_all(app, request, user)).await?;
    app.inventory.forget_user_list(user).await?;
    Ok(())
}
