//! Gives a member another role, or removes them. The owners are then asked to review what the member has created.

use api_base::problem::Problem;
use rowlock_client::organisations::{MemberRole, Organisation, OrganisationOrder};
use rowlock_client::types::{OrganisationId, Position, UserId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{ManagedOrganisation, Mandate, authors, parse_role, record_membership, role_name};
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::emails;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;

pub async fn set_role(
    call: &Call,
    found: &ManagedOrganisation,
    user: UserId,
    role: MemberRole,
) -> Result<Position, Problem> {
    change_member(call, found, user, Some(role)).await
}

pub async fn remove_member(
    call: &Call,
    found: &ManagedOrganisation,
    user: UserId,
) -> Result<Position, Problem> {
    change_member(call, found, user, None).await
}

async fn change_member(
    call: &Call,
    found: &ManagedOrganisation,
    user: UserId,
    new: Option<MemberRole>,
) -> Result<Position, Problem> {
    // Before the upgrade is finalised, an earlier attempt may have made the change, and failed at the email. The old role
    // is unknown then, and the highest one makes the longest list.
    let is_unknown = call.app.is_resumed();
    let old = if is_unknown { Some(MemberRole::Owner) } else { found.organisation.role_of(user) };

    let goal = ChangeMember::new(found.mandate(), user, old, new);
    operations::perform(&call.app, Origin::of(call), goal).await?;
    Ok(found.read_again(&call.app).await?.at)
}

/// Fails if the user is the last owner of an organisation with other members.
pub(crate) async fn check_can_leave_all(app: &App, user: UserId) -> Result<(), Problem> {
    check_not_needed(&find::organisations_of(app, user).await?, user)
}

fn check_not_needed(all: &[Organisation], user: UserId) -> Result<(), Problem> {
    let Some(owned) = all.iter().find(|organisation| organisation.needs(user)) else {
        return Ok(());
    };
    let what = "the last owner can't leave or change role; make another member an owner first";
    Err(name_organisation(owned.id, Problem::new(ErrorCode::LastOwner, what)))
}

fn name_organisation(id: OrganisationId, problem: Problem) -> Problem {
    let is_last = problem.code() == ErrorCode::LastOwner;
    if is_last { problem.with("organisationId", json!(id.to_string())) } else { problem }
}

/// Removes a user from all organisations when the account is deleted, and is safe to repeat. If the user is the last owner
/// of an organisation with other members, this fails before any removal.
pub(crate) async fn leave_all(app: &App, request: &Request, user: UserId) -> Result<(), Problem> {
    let all = find::organisations_of(app, user).await?;
    check_not_needed(&all, user)?;

    for organisation in &all {
        let mandate = Mandate { organisation: organisation.id.0, as_seller: true };
        let goal = ChangeMember::new(mandate, user, organisation.role_of(user), None);

        // Another owner may have left since the check.
        let left = operations::perform(app, Origin { key: request.key(), by: user }, goal).await;
        left.map_err(|problem| name_organisation(organisation.id, problem))?;
    }
    Ok(())
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ChangeMember {
    mandate: Mandate,
    user: u128,
    /// The names of the roles; `None` stands for no membership.
    old_role: Option<String>,
    new_role: Option<String>,
}

impl ChangeMember {
    fn new(
        mandate: Mandate,
        user: UserId,
        old: Option<MemberRole>,
        new: Option<MemberRole>,
    ) -> Self {
        let [old_role, new_role] = [old, new].map(|role| Some(role_name(role?).to_owned()));
        Self { mandate, user: user.0, old_role, new_role }
    }
}

impl ShortChange for ChangeMember {
    const NAME: &'static str = "change-member";

    fn record(&self) -> Subject {
        self.mandate.id().into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        Some(self.mandate.id())
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let user = UserId(self.user);
        if let Some(role) = &self.new_role {
            // The member has got this role already, or another one since. A late runner must not give rights back.
            if run.is_resumed {
                let now =
                    find::organisation(&run.app, self.mandate.id()).await?.value.role_of(user);
                if now.is_some_and(|now| Some(role_name(now)) != self.old_role.as_deref()) {
                    return Ok(());
                }
            }

            let order = OrganisationOrder::SetRole(user, parse_role(role)?);
            return self.mandate.change(run, order).await.map(drop);
        }

        let at = self.mandate.change(run, OrganisationOrder::Remove(user)).await?;
        record_membership(&run.app, user, self.mandate.id(), at, false).await;
        Ok(())
    }

    async fn announce(&self, Run { app, key, .. }: &Run) -> Result<(), Problem> {
        let Some(old) = &self.old_role else { return Ok(()) };
        let roles = (parse_role(old)?, self.new_role.as_deref().map(parse_role).transpose()?);

        let organisation = find::organisation(app, self.mandate.id()).await?.value;
        let review = authors::request_review(app, organisation, UserId(self.user), roles);
        emails::with_stable_ids(*key, review).await
    }
}
