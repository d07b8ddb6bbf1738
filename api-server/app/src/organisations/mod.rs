//! Organisations: creation, changes, invitations and membership. The API and the shop's pages both use this module.
//!
//! Non-members get "organisation not found". Administrators have the rights of owners, and act as the cluster.

pub mod authors;
pub mod brands;
pub mod webhooks;

use api_base::i18n::Language;
use api_base::problem::Problem;
use rowlock_client::organisations::{
    Invitation, Legal, MemberRole, Organisation, OrganisationOrder,
};
use rowlock_client::types::{OrganisationId, Position, RequestKey, ShardId, UserId};
use rowlock_client::{Answered, Error, Principal, key};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::organisation::KEEP_CODES;
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::{self, find};
use crate::app::{App, Call};
use crate::auth::person::{check_email, check_name};
use crate::auth::secrets::{InvitationToken, hash};
use crate::auth::{emails, sessions};
use crate::fields;
use crate::identity::caller::Caller;
use crate::limits::rate_limit::{self, Policy};
use crate::request::Request;
use crate::tokens::Role;

const INVITATION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

/// An organisation that the caller may change.
#[derive(Debug)]
pub struct ManagedOrganisation {
    pub organisation: Organisation,
    /// The position at which it was read.
    pub at: Position,
    /// The principal of the caller's commands.
    pub(crate) principal: Principal,
}

impl ManagedOrganisation {
    fn new(found: Answered<Organisation>, principal: Principal) -> Self {
        Self { organisation: found.value, at: found.at, principal }
    }

    async fn change(
        &self,
        app: &App,
        order: OrganisationOrder,
        key: RequestKey,
    ) -> Result<Position, Problem> {
        change(app, self.organisation.id, order, self.principal, key).await
    }
}

pub const fn role_name(role: MemberRole) -> &'static str {
    match role {
        MemberRole::Owner => "owner",
        MemberRole::Manager => "manager",
        MemberRole::Seller => "seller",
        MemberRole::Door => "door",
    }
}

pub fn parse_role(text: &str) -> Result<MemberRole, Problem> {
    let all = [MemberRole::Owner, MemberRole::Manager, MemberRole::Seller, MemberRole::Door];
    let known = all.into_iter().find(|role| role_name(*role) == text);
    known.ok_or_else(|| Problem::field("role", "must be owner, manager, seller or door"))
}

/// Returns the organisation if the caller is one of its members or an administrator.
pub async fn find(app: &App, caller: &Caller, id: &str) -> Result<Answered<Organisation>, Problem> {
    let found =
        find::organisation(app, id.parse().map_err(|_| Problem::organisation_not_found())?).await?;
    let sees = caller.role == Role::Admin || found.value.role_of(caller.user).is_some();
    if sees { Ok(found) } else { Err(Problem::organisation_not_found()) }
}

/// Returns the organisation if the caller is an owner or an administrator, with the principal to use for changing it.
pub async fn find_as_owner(
    app: &App,
    caller: &Caller,
    id: &str,
) -> Result<ManagedOrganisation, Problem> {
    let found = find(app, caller, id).await?;
    let principal: Principal = match found.value.role_of(caller.user) {
        Some(MemberRole::Owner) => caller.user.into(),
        Some(_) | None if caller.role == Role::Admin => Principal::seller(caller.user),
        Some(_) | None => {
            let what = "only owners of the organisation can do this";
            return Err(Problem::new(ErrorCode::NotAllowed, what));
        }
    };
    // The session must be active, since the members and keys that an owner adds outlast the session.
    sessions::require_active(app, caller).await?;
    Ok(ManagedOrganisation::new(found, principal))
}

/// Like `find_as_owner`, but also allows managers. The core lets only owners make changes, so this returns a seller
/// principal, which has full rights.
pub async fn find_as_manager(
    app: &App,
    caller: &Caller,
    id: &str,
) -> Result<ManagedOrganisation, Problem> {
    let found = find(app, caller, id).await?;
    let is_manager =
        matches!(found.value.role_of(caller.user), Some(MemberRole::Owner | MemberRole::Manager));
    if !is_manager && caller.role != Role::Admin {
        let what = "only owners and managers of the organisation can do this";
        return Err(Problem::new(ErrorCode::NotAllowed, what));
    }
    // The session must be active, since the webhooks that a manager sets up outlast the session.
    sessions::require_active(app, caller).await?;
    Ok(ManagedOrganisation::new(found, Principal::seller(caller.user)))
}

pub async fn find_as_admin(
    app: &App,
    caller: &Caller,
    id: &str,
) -> Result<ManagedOrganisation, Problem> {
    access::require_admin(caller)?;
    find_as_owner(app, caller, id).await
}

/// Like `find_as_owner`, but also allows `member` to remove themselves.
pub async fn find_for_removal(
    call: &Call,
    id: &str,
    member: UserId,
) -> Result<ManagedOrganisation, Problem> {
    if member != call.caller.user {
        return find_as_owner(&call.app, &call.caller, id).await;
    }
    Ok(ManagedOrganisation::new(find(&call.app, &call.caller, id).await?, member.into()))
}

/// Parses a cursor into a shard and the organisation after which the page starts.
pub fn parse_cursor(text: &str, shards: u32) -> Result<(ShardId, Option<OrganisationId>), Problem> {
    let unknown = || Problem::field("cursor", "must be the nextCursor of an earlier response");
    let (shard, after) = text.split_once('.').map_or((text, None), |(it, after)| (it, Some(after)));
    let shard: u32 = shard.parse().map_err(|_| unknown())?;
    let after = after.map(str::parse).transpose().map_err(|_| unknown())?;
    if shard < shards { Ok((ShardId(shard), after)) } else { Err(unknown()) }
}

/// Returns a page of all organisations, and the cursor of the next page.
pub async fn list(
    app: &App,
    cursor: Option<&str>,
    limit: u32,
) -> Result<(Answered<Vec<Organisation>>, Option<String>), Problem> {
    let shards = app.inventory.shard_count();
    let (shard, after) = parse_cursor(cursor.unwrap_or("0"), shards)?;
    let page = app.inventory.organisations_of(shard, after, limit).await?;
    let next = match page.value.items.last().filter(|_| page.value.more) {
        Some(last) => Some(format!("{}.{}", shard.0, last.id)),
        None => Some(shard.0 + 1).filter(|next| *next < shards).map(|next| next.to_string()),
    };
    Ok((page.map(|page| page.items), next))
}

fn check_organisation_name(name: &str) -> Result<(), Problem> {
    fields::check_name("name", name)?;
    check_name("name", name)
}

/// Creates an organisation with the caller as its first owner.
pub async fn create(call: &Call, name: String) -> Result<Answered<Organisation>, Problem> {
    let Call { app, caller, request } = call;
    check_organisation_name(&name)?;
    // A founder's token creates only one organisation: the id is derived from the token, so a second is refused.
    let request = match (caller.role, caller.token_issued_s) {
        (Role::Founder, Some(issued_s)) => &Request::of_founder(&caller.subject, issued_s),
        _ => request,
    };
    let id = OrganisationId(request.id());
    let made =
        app.inventory.create_organisation(id, &name, caller.user, caller.user, request.key());
    let made = made.await.map_err(|error| match error {
        Error::Refused(refusal)
            if caller.role == Role::Founder && refusal.code == ErrorCode::IdempotencyKeyReused =>
        {
            let what = "this token has already created an organisation; ask the server's operator for \
                        another one";
            Problem::new(ErrorCode::NotAllowed, what)
        }
        error => error.into(),
    })?;
    // The organisation may be cached as missing, if it was requested before it was created.
    app.members.invalidate(id);
    record_membership(app, caller.user, id, made.at, true).await;
    find::organisation(app, id).await
}

/// A change of an organisation's settings. `None` keeps a setting as it is.
#[derive(Debug)]
pub struct Change {
    pub name: Option<String>,
    /// All legal details, including those that stay the same.
    pub legal: Legal,
    pub language: Option<String>,
    pub keep_codes: Option<bool>,
}

/// Changes the name, the legal details, the language and `keepCodes`, each with a command of its own.
pub async fn update(
    call: &Call,
    mut found: ManagedOrganisation,
    change: Change,
) -> Result<ManagedOrganisation, Problem> {
    let Call { app, request, .. } = call;
    let Change { name, legal, language, keep_codes } = change;

    let language = language.unwrap_or_else(|| found.organisation.language.clone());
    if !language.is_empty() && !Language::ALL.iter().any(|it| it.tag() == language) {
        let detail = "must be en or de, or empty to use the language of the venue's country";
        return Err(Problem::field("language", detail));
    }
    if let Some(name) = name {
        check_organisation_name(&name)?;
        let order = OrganisationOrder::Rename(name.clone());
        found.at = found.change(app, order, request.step_key()).await?;
        found.organisation.name = name;
    }
    if legal != found.organisation.legal {
        let order = OrganisationOrder::SetLegal(Box::new(legal.clone()));
        found.at = found.change(app, order, request.key()).await?;
        found.organisation.legal = legal;
    }
    if language != found.organisation.language {
        let order = OrganisationOrder::SetLanguage(language.clone());
        found.at = found.change(app, order, request.step_key()).await?;
        found.organisation.language = language;
    }
    let id = found.organisation.id;
    if let Some(keeps) = keep_codes
        && keeps != keeps_codes(app, id).await?
    {
        let patch = Patch::default().set_flag(KEEP_CODES, keeps);
        app.set_attributes(id, patch, found.principal, request.step_key()).await?;
    }
    Ok(found)
}

pub async fn keeps_codes(app: &App, id: OrganisationId) -> Result<bool, Problem> {
    Ok(app.fresh_attributes(id).await?.has(KEEP_CODES))
}

pub(crate) async fn change(
    app: &App,
    id: OrganisationId,
    order: OrganisationOrder,
    principal: Principal,
    key: RequestKey,
) -> Result<Position, Problem> {
    let changed = app.inventory.change_organisation(id, order, principal, key).await;
    // Invalidate even after an error, since the change may still have been applied.
    app.members.invalidate(id);
    Ok(changed?.at)
}

/// Records the membership in the user's own shard, where lookups start. If that fails, the user-list consumer repairs
/// it.
async fn record_membership(
    app: &App,
    user: UserId,
    id: OrganisationId,
    at: Position,
    member: bool,
) {
    if let Err(error) = app.inventory.note_membership(user, id, at.revision, member).await {
        tracing::debug!(%error, "recording a membership failed");
    }
}

pub async fn set_role(
    call: &Call,
    found: &ManagedOrganisation,
    user: UserId,
    role: MemberRole,
) -> Result<Position, Problem> {
    let at =
        found.change(&call.app, OrganisationOrder::SetRole(user, role), call.request.key()).await?;
    Box::pin(authors::request_review(&call.app, &found.organisation, user, Some(role))).await?;
    Ok(at)
}

pub async fn remove_member(
    call: &Call,
    found: &ManagedOrganisation,
    user: UserId,
) -> Result<Position, Problem> {
    remove(call, &found.organisation, user, found.principal).await
}

/// Removes a member. `principal` is the user, an owner, or the cluster.
async fn remove(
    call: &Call,
    organisation: &Organisation,
    user: UserId,
    principal: Principal,
) -> Result<Position, Problem> {
    let Call { app, request, .. } = call;
    let (id, order) = (organisation.id, OrganisationOrder::Remove(user));
    let at = change(app, id, order, principal, request.step_key()).await?;
    record_membership(app, user, id, at, false).await;
    Box::pin(authors::request_review(app, organisation, user, None)).await?;
    Ok(at)
}

/// Invites somebody by email. A repeated request sends the email again.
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
    let Organisation { id: organisation, ref name, ref language, .. } = found.organisation;
    let invitation = request.id();
    // The secret is derived from the whole request, so that reusing the idempotency key for another invitation is
    // detected.
    let parts: [&[u8]; 4] =
        [&organisation.to_bytes(), &request.seed(), email.as_bytes(), role_name(role).as_bytes()];
    let secret = app.tokens.derive_secret("invitation", &parts);
    let order = OrganisationOrder::Invite {
        invitation,
        email: email.clone(),
        role,
        secret: hash(&secret),
        ttl_ms: INVITATION_MS,
    };
    let at = found.change(app, order, request.key()).await?;
    let token = InvitationToken { organisation, invitation, secret }.text();
    let language = Language::parse(language).unwrap_or_else(Language::current);
    let sent =
        emails::send_invitation(app, email.clone(), (organisation, name), role_name(role), &token);
    language.scope(sent).await?;
    let until_ms = at.log_time_ms.saturating_add(INVITATION_MS);
    Ok((Invitation { id: invitation, email, role, until_ms }, at))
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

/// Removes a user from all organisations when the account is deleted. If the user is the last owner of an organisation
/// with other members, this fails before any removal.
pub(crate) async fn leave_all(call: &Call) -> Result<(), Problem> {
    let user = call.caller.user;
    let all = find::organisations_of(&call.app, user).await?;
    let last_owner = |id: OrganisationId, problem: Problem| {
        let is_last = problem.code() == ErrorCode::LastOwner;
        if is_last { problem.with("organisationId", json!(id.to_string())) } else { problem }
    };
    if let Some(owned) = all.iter().find(|organisation| organisation.needs(user)) {
        let what = "the last owner can't leave or change role; make another member an owner first";
        return Err(last_owner(owned.id, Problem::new(ErrorCode::LastOwner, what)));
    }
    for (before, organisation) in all.iter().enumerate() {
        let left = remove(call, organisation, user, Principal::seller(user)).await;
        left.map_err(|problem| {
            // Another owner may have left since the check.
            let problem = last_owner(organisation.id, problem);
            // After the first removal the request has had an effect, which the error must reflect.
            if before == 0 { problem } else { problem.after_side_effect() }
        })?;
    }
    Ok(())
}
