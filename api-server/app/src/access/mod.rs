//! Authorisation for events, venues, bookings and tickets. Every route that shows a draft, manages, sells for others,
//! reads other users' bookings or admits ticket holders checks permissions here, and nowhere else.
//!
//! Resources without an organisation are open to the roles in a token: organiser, door, administrator. Resources of an
//! organisation are open to administrators and to its members, by their role there; other token roles grant nothing. An
//! organisation's API key has its own role in the organisation; a user's API key has no role in any. A door
//! link is a key whose role counts for one event only.
//!
//! A desk sale belongs to the event's organiser. Its user, the clerk, has rights to it only while they may sell.
//!
//! A refusal does not reveal whether the resource exists: it says "not found" if the token's role has the permission,
//! and "not allowed" otherwise.

pub mod booking_pages;
pub mod find;
pub mod friend;
pub mod holding;
pub mod load;
pub mod max_age;
pub mod moves;
pub mod operations;
pub mod order;
pub mod purchases;
pub mod shop;
pub mod sold_by;

use std::sync::Arc;
use std::time::Duration;

use api_base::problem::Problem;
use api_domain::owner::{Claim, Owner, StoredOrder};
pub use api_search::EventScope;
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{
    Booking, Event, EventId, EventState, OrganisationId, TicketId, VenueEntry,
};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::app::App;
use crate::identity::caller::Caller;
use crate::identity::scopes::Scope;
use crate::tokens::Role;

/// Timeout of an optional permission check. If it expires, the caller is treated as not having the permission.
const OPTIONAL_CHECK_TIME_MAX: Duration = Duration::from_millis(250);

/// A permission to act for an organiser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Editing events with their prices and terms, refunding, and reading reports.
    Manage,
    /// Selling at a desk, and exchanging the places of any user's booking.
    Sell,
    /// Admitting ticket holders, and reading how many were admitted.
    Admit,
}

impl Permission {
    /// True if a token with this role has the permission for resources without an organisation.
    const fn is_granted_to_role(self, role: Role) -> bool {
        match (self, role) {
            (_, Role::Organiser | Role::Admin) | (Self::Admit, Role::Door) => true,
            (_, Role::Customer | Role::Founder) | (Self::Manage | Self::Sell, Role::Door) => false,
        }
    }

    const fn is_granted_to_member(self, role: MemberRole) -> bool {
        match (self, role) {
            (_, MemberRole::Owner | MemberRole::Manager)
            | (Self::Sell, MemberRole::Seller)
            | (Self::Admit, MemberRole::Door) => true,
            (Self::Manage | Self::Admit, MemberRole::Seller)
            | (Self::Manage | Self::Sell, MemberRole::Door) => false,
        }
    }

    pub fn not_allowed(self) -> Problem {
        let role = match self {
            Self::Manage | Self::Sell => "organiser",
            Self::Admit => "door",
        };
        let what =
            format!("this requires the role {role}, or a matching role in the owning organisation");
        Problem::new(ErrorCode::NotAllowed, what)
    }

    /// Returns the problem for a caller who lacks the permission, or names a resource that doesn't exist.
    fn denial_for(self, caller: &Caller, missing: Problem) -> Problem {
        if caller.event.is_some() {
            let what = "a door link can only admit visitors to its own event";
            return Problem::new(ErrorCode::NotAllowed, what);
        }
        if self.is_granted_to_role(caller.role) { missing } else { self.not_allowed() }
    }
}

/// True if the caller has the permission in `organisation`; `None` stands for resources without one.
pub async fn is_allowed(
    app: &App,
    caller: &Caller,
    permission: Permission,
    organisation: Option<OrganisationId>,
) -> Result<bool, Problem> {
    Ok(caller.event.is_none() && has_role(app, caller, permission, organisation).await?)
}

async fn has_role(
    app: &App,
    caller: &Caller,
    permission: Permission,
    organisation: Option<OrganisationId>,
) -> Result<bool, Problem> {
    // A guest link grants no staff permissions, even if the booking was sold at the desk and so belongs to a clerk.
    if caller.order.is_some() {
        return Ok(false);
    }
    match organisation {
        Some(id) if caller.role != Role::Admin => {
            if let Some((own, role)) = caller.organisation_role {
                return Ok(own == id && permission.is_granted_to_member(role));
            }
            if caller.scopes.is_some() {
                return Ok(false);
            }
            let organisation = app.members.get(&app.inventory, id).await?;
            let role = organisation.and_then(|organisation| organisation.role_of(caller.user));
            Ok(role.is_some_and(|role| permission.is_granted_to_member(role)))
        }
        Some(_) | None => Ok(permission.is_granted_to_role(caller.role)),
    }
}

/// Like `is_allowed`, for an event by its id. A cached event is sufficient, since an event's organisation never
/// changes.
pub async fn is_allowed_for_event(
    app: &App,
    caller: &Caller,
    permission: Permission,
    event: EventId,
) -> Result<bool, Problem> {
    if caller.event.is_some_and(|own| own != event) {
        return Ok(false);
    }
    let event = app.cached_event(event).await?;
    has_role(app, caller, permission, event.spec.organisation).await
}

/// Like `is_allowed_for_event`, for public responses that show extra data to organisers. Returns false if the
/// permission can't be read, for example while the organisation's shard has no leader.
pub async fn is_allowed_best_effort(
    app: &App,
    caller: &Caller,
    permission: Permission,
    event: EventId,
) -> bool {
    let check = tokio::time::timeout(
        OPTIONAL_CHECK_TIME_MAX,
        is_allowed_for_event(app, caller, permission, event),
    );
    matches!(check.await, Ok(Ok(true)))
}

/// Returns the resource if the caller has the permission for its event. `missing` is the problem for a resource that
/// doesn't exist.
pub(crate) async fn authorise_resource<T>(
    app: &App,
    caller: &Caller,
    permission: Permission,
    found: Result<Answered<T>, Problem>,
    event: fn(&T) -> EventId,
    missing: Problem,
) -> Result<Answered<T>, Problem> {
    match found {
        Ok(found) => {
            if is_allowed_for_event(app, caller, permission, event(&found.value)).await? {
                return Ok(found);
            }
        }
        Err(problem) if problem.code() == missing.code() => {}
        Err(problem) => return Err(problem),
    }
    Err(permission.denial_for(caller, missing))
}

/// Returns the venue, if the caller may manage it.
pub async fn venue(app: &App, id: &str, caller: &Caller) -> Result<Answered<VenueEntry>, Problem> {
    match find::venue(app, id).await {
        Ok(found) => {
            if is_allowed(app, caller, Permission::Manage, found.value.venue.organisation).await? {
                return Ok(found);
            }
        }
        Err(problem) if problem.code() == ErrorCode::VenueNotFound => {}
        Err(problem) => return Err(problem),
    }
    Err(Permission::Manage.denial_for(caller, Problem::venue_not_found()))
}

/// Returns the event in any state, if the caller has the permission for it.
pub async fn event(
    app: &App,
    id: &str,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<Event>, Problem> {
    let found = find::event(app, id).await;
    authorise_resource(app, caller, permission, found, |event| event.id, Problem::event_not_found())
        .await
}

/// Returns the booking of any user, if the caller has the permission for its event.
pub async fn booking(
    app: &App,
    id: &str,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<Booking>, Problem> {
    require_booking(app, find::booking(app, id).await, caller, permission).await
}

/// Like [`booking`], with its ledger.
pub async fn stored_order(
    app: &App,
    id: &str,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<StoredOrder>, Problem> {
    let found = find::order(app, id).await;
    let missing = Problem::booking_not_found();
    authorise_resource(app, caller, permission, found, |order| order.event, missing).await
}

/// Like [`booking`], for one that was just looked up.
pub(crate) async fn require_booking(
    app: &App,
    found: Result<Answered<Booking>, Problem>,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<Booking>, Problem> {
    authorise_resource(
        app,
        caller,
        permission,
        found,
        |booking| booking.event,
        Problem::booking_not_found(),
    )
    .await
}

/// Returns the booking of a ticket, if the caller has the permission for its event.
pub async fn booking_of_ticket(
    app: &App,
    ticket: TicketId,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<Booking>, Problem> {
    let found = find::booking_of_ticket(app, ticket).await;
    let missing = match caller.role {
        // The text is the same whether or not the ticket exists.
        Role::Door | Role::Organiser => Problem::new(
            ErrorCode::TicketNotFound,
            "there is no ticket with this id, or this token is not valid for its event: the events of an \
             organisation need one of its members, API keys or door links",
        ),
        Role::Admin | Role::Customer | Role::Founder => Problem::ticket_not_found(),
    };
    authorise_resource(app, caller, permission, found, |booking| booking.event, missing).await
}

/// True if the booking is the caller's. A desk sale is its clerk's only while the clerk may sell for the event.
pub async fn owns(app: &App, caller: &Caller, order: &StoredOrder) -> Result<bool, Problem> {
    if let Some(linked) = caller.order {
        return Ok(linked == order.id);
    }
    match Owner::of(order).claim_of(caller.user) {
        Claim::None => Ok(false),
        Claim::Own => Ok(true),
        Claim::WhileSeller => {
            is_allowed_for_event(app, caller, Permission::Sell, order.event).await
        }
    }
}

/// Returns the caller's booking with this id or reference. Another user's booking is reported as not found.
pub async fn own_booking(
    app: &App,
    id: &str,
    caller: &Caller,
) -> Result<Answered<Booking>, Problem> {
    let found = require_own_order(app, find::order(app, id).await?, caller).await?;
    Ok(found.map(|order| order.booking))
}

/// Like `own_booking`, for an order that was just read.
pub async fn require_own_order(
    app: &App,
    found: Answered<StoredOrder>,
    caller: &Caller,
) -> Result<Answered<StoredOrder>, Problem> {
    if owns(app, caller, &found.value).await? {
        Ok(found)
    } else {
        Err(Problem::booking_not_found())
    }
}

/// Returns an order that was just read, if the caller owns it or has the permission for its event. Use it only for reads.
pub async fn require_visible_order(
    app: &App,
    found: Answered<StoredOrder>,
    caller: &Caller,
    permission: Permission,
) -> Result<Answered<StoredOrder>, Problem> {
    if owns(app, caller, &found.value).await?
        || is_allowed_for_event(app, caller, permission, found.value.event).await?
    {
        return Ok(found);
    }
    Err(Problem::booking_not_found())
}

/// True if the caller manages the event. API keys need a scope for events.
async fn can_manage_event(
    app: &App,
    caller: Option<&Caller>,
    event: &Event,
) -> Result<bool, Problem> {
    let is_about_events = |caller: &&Caller| {
        let mut scopes = caller.scopes.iter().flatten();
        caller.scopes.is_none()
            || scopes.any(|scope| matches!(scope, Scope::EventsRead | Scope::EventsEdit))
    };
    match caller.filter(is_about_events) {
        Some(caller) => is_allowed(app, caller, Permission::Manage, event.spec.organisation).await,
        None => Ok(false),
    }
}

/// Refuses drafts to callers that don't manage them. All other events are public.
pub async fn require_visible(
    app: &App,
    caller: Option<&Caller>,
    event: &Event,
) -> Result<(), Problem> {
    if event.state != EventState::Draft || Box::pin(can_manage_event(app, caller, event)).await? {
        return Ok(());
    }
    Err(Problem::event_not_found())
}

/// Returns the event, if `caller` may see it.
pub async fn visible_event(
    app: &App,
    id: &str,
    caller: Option<&Caller>,
) -> Result<Answered<Event>, Problem> {
    let found = find::event(app, id).await?;
    require_visible(app, caller, &found.value).await?;
    Ok(found)
}

/// Like `visible_event`, but returns the cached event if there is one, since waiting clients poll often.
pub async fn cached_visible_event(
    app: &App,
    id: &str,
    caller: Option<&Caller>,
) -> Result<Arc<Event>, Problem> {
    if let Ok(cached) = app.cached_event(find::event_id(id)?).await
        && require_visible(app, caller, &cached).await.is_ok()
    {
        return Ok(cached);
    }
    Ok(Arc::new(Box::pin(visible_event(app, id, caller)).await?.value))
}

/// Converts the cluster's error for a request about an event to a problem. Only callers that manage the event learn
/// that it is a draft.
pub async fn refusal_problem(app: &App, caller: &Caller, event: EventId, error: Error) -> Problem {
    let hidden = match error.code() {
        Some(ErrorCode::EventNotFound) => true,
        Some(ErrorCode::EventStateConflict) => {
            let manages = is_allowed_for_event(app, caller, Permission::Manage, event);
            !Box::pin(manages).await.unwrap_or(false)
        }
        Some(_) | None => false,
    };
    if hidden { Problem::event_not_found() } else { Problem::of_event(error, event) }
}

/// Returns the sets of events that the caller may find in a staff search; `None` means all events.
pub async fn event_scopes(app: &App, caller: &Caller) -> Result<Option<Vec<EventScope>>, Problem> {
    if caller.role == Role::Admin {
        return Ok(None);
    }
    let mut event_scopes = Vec::new();
    // Every staff role has `Admit`, so this checks for any staff role.
    if Permission::Admit.is_granted_to_role(caller.role) {
        event_scopes.push(EventScope {
            organisation: None,
            drafts: Permission::Manage.is_granted_to_role(caller.role),
        });
    }
    let share = |id, role| EventScope {
        organisation: Some(id),
        drafts: Permission::Manage.is_granted_to_member(role),
    };
    if let Some((id, role)) = caller.organisation_role {
        event_scopes.push(share(id, role));
    } else if caller.scopes.is_none() {
        let all = find::organisations_of(app, caller.user).await?;
        let own = all.iter().filter_map(|it| Some(share(it.id, it.role_of(caller.user)?)));
        event_scopes.extend(own);
    }
    Ok(Some(event_scopes))
}

/// Returns the scope of an organisation's events that the caller may see. Non-members get "organisation not found".
pub async fn organisation_scope(
    app: &App,
    caller: &Caller,
    id: &str,
) -> Result<EventScope, Problem> {
    let id: OrganisationId = id.parse().map_err(|_| Problem::organisation_not_found())?;
    let organisation = Some(id);
    let drafts = is_allowed(app, caller, Permission::Manage, organisation).await?;
    let has_role = drafts
        || is_allowed(app, caller, Permission::Sell, organisation).await?
        || is_allowed(app, caller, Permission::Admit, organisation).await?;
    // Administrators may do everything, but the organisation has to exist.
    if !has_role || app.members.get(&app.inventory, id).await?.is_none() {
        return Err(Problem::organisation_not_found());
    }
    Ok(EventScope { organisation, drafts })
}

/// Fails unless the caller may manage something. Routes check this before they read a large body.
/// Returns the first organisation that the caller manages, or `None` if their role is enough.
pub async fn require_any_management(
    app: &App,
    caller: &Caller,
) -> Result<Option<OrganisationId>, Problem> {
    let permission = Permission::Manage;
    if permission.is_granted_to_role(caller.role) {
        return Ok(None);
    }
    let organisations = match caller.organisation_role {
        Some((own, _)) => vec![own],
        None if caller.scopes.is_some() => Vec::new(),
        // The user's own shard lists the user's organisations.
        None => app.inventory.memberships(caller.user).await?.value,
    };
    for organisation in organisations {
        if is_allowed(app, caller, permission, Some(organisation)).await? {
            return Ok(Some(organisation));
        }
    }
    Err(permission.not_allowed())
}

/// Refuses callers who may not create organisations.
pub fn require_founder(caller: &Caller) -> Result<(), Problem> {
    if caller.role == Role::Founder || Permission::Manage.is_granted_to_role(caller.role) {
        return Ok(());
    }
    let what = "creating an organisation requires the role founder; ask the server's operator for a token from \
                `rowctl token --role founder`";
    Err(Problem::new(ErrorCode::NotAllowed, what))
}

pub fn require_admin(caller: &Caller) -> Result<(), Problem> {
    if caller.role == Role::Admin {
        return Ok(());
    }
    Err(Problem::new(ErrorCode::NotAllowed, "this request requires the role admin"))
}

/// Returns the organisation that will own a new resource. Fails unless the caller may manage that organisation.
pub async fn authorise_owner(
    app: &App,
    caller: &Caller,
    named: Option<&str>,
) -> Result<Option<OrganisationId>, Problem> {
    // An organisation's key can create nothing elsewhere, so it need not name its own.
    let own = caller.organisation_role.map(|(id, _)| id.to_string());
    authorise_organisation(app, caller, Permission::Manage, named.or(own.as_deref())).await
}

/// Returns the organisation that a request names (`None` if it names none). Fails unless the caller has the permission
/// in it.
pub async fn authorise_organisation(
    app: &App,
    caller: &Caller,
    permission: Permission,
    named: Option<&str>,
) -> Result<Option<OrganisationId>, Problem> {
    const FIELD: &str = "organisationId";
    let organisation: Option<OrganisationId> = named
        .map(|id| id.parse().map_err(|_| Problem::field(FIELD, "is not the id of an organisation")))
        .transpose()?;
    if !is_allowed(app, caller, permission, organisation).await? {
        let problem = permission.not_allowed();
        return Err(if named.is_some() { problem.with("field", json!(FIELD)) } else { problem });
    }
    // Administrators may do everything, but the organisation has to exist.
    if let Some(id) = organisation
        && app.members.get(&app.inventory, id).await?.is_none()
    {
        let what = "there is no organisation with this id";
        let problem = Problem::new(ErrorCode::OrganisationNotFound, what);
        return Err(problem.with("field", json!(FIELD)));
    }
    Ok(organisation)
}
