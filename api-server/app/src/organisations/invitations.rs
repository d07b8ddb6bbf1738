//! Invitations to an organisation: sending, withdrawing and accepting them.

use api_base::i18n::Language;
use api_base::problem::Problem;
use rowlock_client::organisations::{Invitation, MemberRole, Organisation, OrganisationOrder};
use rowlock_client::types::{OrganisationId, Position};
use rowlock_client::{Answered, key};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::{ManagedOrganisation, Mandate, change, parse_role, record_membership, role_name};
use crate::access::find;
use crate::app::Call;
use crate::auth::emails;
use crate::auth::person::check_email;
use crate::auth::secrets::{InvitationToken, hash};
use crate::limits::rate_limit::{self, Policy};
use crate::operations::{self, Origin, Run, ShortChange, Subject};

const INVITATION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

/// Invites somebody by email.
pub async fn invite(
    call: &Call,
    found: &ManagedOrganisation,
    email: &str,
    role: MemberRole,
) -> Result<(Invitation, Position), Problem> {
    let Call { app, request, .. } = call;
    emails::require_mailer(app)?;
    let email = key::normal_email(email);
    check_email(&email)?;
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &email).await?;

    let id = request.id();
    let goal = InviteMember {
        mandate: found.mandate(),
        invitation: id,
        email: email.clone(),
        role: role_name(role).to_owned(),
    };
    operations::perform(app, Origin::of(call), goal).await?;

    // The invitation may have been accepted or withdrawn already.
    let ManagedOrganisation { organisation, at, .. } = found.read_again(app).await?;
    let open = organisation.invitations.into_iter().find(|invitation| invitation.id == id);
    let until_ms = at.log_time_ms.saturating_add(INVITATION_MS);
    Ok((open.unwrap_or(Invitation { id, email, role, until_ms }), at))
}

#[derive(Deserialize, Serialize)]
pub(crate) struct InviteMember {
    mandate: Mandate,
    invitation: u128,
    email: String,
    role: String,
}

impl ShortChange for InviteMember {
    const NAME: &'static str = "invite-member";
    // Only the runner that has just stored or confirmed the secret knows that its token works, so that one sends it.
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        self.mandate.id().into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        Some(self.mandate.id())
    }

    fn input(&self) -> u64 {
        operations::fingerprint(&(&self.email, &self.role))
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let Self { mandate, invitation, ref email, ref role } = *self;
        let (app, organisation) = (&run.app, mandate.id());

        // The secret is derived from the whole request, so that reusing the idempotency key for another invitation is
        // detected.
        let parts: [&[u8]; 4] =
            [&organisation.to_bytes(), &run.key.to_bytes(), email.as_bytes(), role.as_bytes()];
        let secret = app.tokens.derive_secret("invitation", &parts);
        let order = OrganisationOrder::Invite {
            invitation,
            email: email.clone(),
            role: parse_role(role)?,
            secret: hash(&secret),
            ttl_ms: INVITATION_MS,
        };

        // The core recognises a repeat by its secret, which the journal would not compare. If the token key has changed
        // since an earlier runner stored the invitation, nobody can send its link any more.
        let (unrecorded, principal) = (app.without_record_unless_replay(), mandate.principal(run));
        if let Err(problem) = change(&unrecorded, organisation, order, principal, run.key).await {
            if run.is_resumed && problem.code() == ErrorCode::IdempotencyKeyReused {
                mandate.change(run, OrganisationOrder::Withdraw(invitation)).await?;
            }
            return Err(problem);
        }

        let Organisation { name, language, .. } =
            find::organisation(app, organisation).await?.value;
        let token = InvitationToken { organisation, invitation, secret }.text();
        let sent = emails::send_invitation(app, email.clone(), (organisation, &name), role, &token);
        let language = Language::parse(&language).unwrap_or_else(Language::current);
        language.scope(emails::with_stable_ids(run.key, sent)).await
    }
}

pub async fn withdraw_invitation(
    call: &Call,
    found: &ManagedOrganisation,
    id: &str,
) -> Result<Position, Problem> {
    // No invitation has a malformed id, so there is nothing to withdraw.
    let Ok(id) = u128::from_str_radix(id, 16) else { return Ok(found.at) };
    found.change(&call.app, OrganisationOrder::Withdraw(id), call.request.key()).await
}

fn invalid_invitation_problem() -> Problem {
    let what =
        "the invitation was used or withdrawn, has expired, or went to another email address";
    Problem::new(ErrorCode::InvitationUnknown, what)
}

/// Accepts an invitation that was emailed to the address of the caller's account.
pub async fn accept(call: &Call, token: &str) -> Result<Answered<Organisation>, Problem> {
    let Call { app, caller, request } = call;
    let token = InvitationToken::parse(token.trim()).ok_or_else(invalid_invitation_problem)?;
    let InvitationToken { organisation: id, invitation, secret } = token;
    let user = find::optional(app.inventory.user(caller.user).await)?;
    let user = user.ok_or_else(invalid_invitation_problem)?.value.user;
    let found = find::optional(app.inventory.organisation(id).await)?;
    let found = found.ok_or_else(invalid_invitation_problem)?;
    let open = found.value.invitations.iter().find(|it| it.id == invitation);
    if open.is_some_and(|open| open.email != user.email) {
        return Err(invalid_invitation_problem());
    }
    // The command is sent even if the invitation is no longer open, since an earlier try of this request may have
    // accepted it.
    let order = OrganisationOrder::Accept { invitation, secret: hash(&secret), user: caller.user };
    let at = change(app, id, order, caller.user.into(), request.step_key()).await;
    let at = at.map_err(|problem| {
        if problem.code() == ErrorCode::InvitationUnknown {
            invalid_invitation_problem()
        } else {
            problem
        }
    })?;
    record_membership(app, caller.user, id, at, true).await;
    find::organisation(app, id).await.map_err(Problem::after_side_effect)
}
