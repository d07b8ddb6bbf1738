//! Organisations: creation, changes, invitations and membership. The API and the shop's pages both use this module.
//!
//! Non-members get "organisation not found". Administrators have the rights of owners, and act as the cluster.

pub mod authors;
pub mod brands;
pub(crate) mod invitations;
pub(crate) mod members;
pub(crate) mod settings;
pub mod webhooks;

use api_base::problem::Problem;
use rowlock_client::organisations::{MemberRole, Organisation, OrganisationOrder};
use rowlock_client::types::{OrganisationId, Position, RequestKey, ShardId, UserId};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

pub use self::invitations::{accept, invite, withdraw_invitation};
pub(crate) use self::members::{check_can_leave_all, leave_all};
pub use self::members::{remove_member, set_role};
pub use self::settings::{Change, Settings, keeps_codes, update};
use crate::access::{self, find};
use crate::app::{App, Call};
use crate::auth::person::check_name;
use crate::auth::sessions;
use crate::fields;
use crate::identity::caller::Caller;
use crate::operations::Run;
use crate::request::Request;
use crate::tokens::Role;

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

    /// Reads the organisation again, after a change.
    async fn read_again(&self, app: &App) -> Result<Self, Problem> {
        let found = find::organisation(app, self.organisation.id).await;
        Ok(Self::new(found.map_err(Problem::after_side_effect)?, self.principal))
    }

    pub(crate) const fn mandate(&self) -> Mandate {
        Mandate { organisation: self.organisation.id.0, as_seller: self.principal.by.is_some() }
    }
}

/// The organisation that an operation changes, and the rights with which its author does so. Goals store it.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Mandate {
    organisation: u128,
    /// True if the author has the cluster's rights. Otherwise the core checks their role.
    as_seller: bool,
}

impl Mandate {
    pub(crate) const fn id(self) -> OrganisationId {
        OrganisationId(self.organisation)
    }

    fn principal(self, run: &Run) -> Principal {
        if self.as_seller { Principal::seller(run.by) } else { run.by.into() }
    }

    pub(crate) async fn change(
        self,
        run: &Run,
        order: OrganisationOrder,
    ) -> Result<Position, Problem> {
        change(&run.app, self.id(), order, self.principal(run), run.request.step_key()).await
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
