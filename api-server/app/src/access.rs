//! Access to events, venues, bookings and tickets. Every route that shows a draft, manages, sells for others, reads
//! what others bought or admits them asks here, and nowhere else.
//!
//! Things of no organisation are open to callers whose token says so: organisers, doors, administrators. Things of an
//! organisation are open to its members, by their role there, and to administrators; any other role in a token counts
//! for nothing. Programs with a key of the organisation have a role there too; a user's own keys don't reach into
//! organisations.
//!
//! A refusal does not reveal whether the thing exists: it says "not found" if the caller's token would be enough
//! elsewhere, and "not allowed" otherwise.

use std::sync::Arc;
use std::time::Duration;

use api_base::problem::Problem;
use api_search::Share;
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{
    Booking, Event, EventId, EventState, OrganisationId, TicketId, VenueEntry,
};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::app::App;
use crate::find;
use crate::http::Caller;
use crate::http::scopes::Scope;
use crate::tokens::Role;

/// Timeout for reading the caller's other permissions: after it, they are served without them.
const ASIDE_TIME_MAX: Duration = Duration::from_millis(250);

/// An action in an organiser's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// Events with their prices and terms, refunds, reports.
    Manage,
    /// Sales at a desk, and exchanges, whoever holds the booking.
    Sell,
    /// Admission with tickets, and the number of people admitted.
    Admit,
}

impl Act {
    /// Returns true if a token with this role is enough for it where there is no organisation.
    const fn is_for(self, role: Role) -> bool {
        match (self, role) {
            (_, Role::Organiser | Role::Admin) | (Self::Admit, Role::Door) => true,
            (_, Role::Customer | Role::Founder) | (Self::Manage | Self::Sell, Role::Door) => false,
        }
    }

    const fn is_for_member(self, role: MemberRole) -> bool {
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
        let what = format!("this needs the role {role}, or one in the organisation whose it is");
        Problem::new(ErrorCode::NotAllowed, what)
    }

    /// Returns the problem for a caller who may not do this, or who names nothing that exists.
    fn hidden_from(self, caller: &Caller, missing: Problem) -> Problem {
        if self.is_for(caller.role) { missing } else { self.not_allowed() }
    }
}

/// Returns true if the caller may do this with things of `organisation`, or of no organisation.
pub async fn may(
    app: &App,
    caller: &Caller,
    act: Act,
    organisation: Option<OrganisationId>,
) -> Result<bool, Problem> {
    // A booking sold at the desk belongs to the clerk, but its link doesn't carry the clerk's rights.
    if caller.order.is_some() {
        return Ok(false);
    }
    match organisation {
        Some(id) if caller.role != Role::Admin => {
            if let Some((own, role)) = caller.works_for {
                return Ok(own == id && act.is_for_member(role));
            }
            if caller.scopes.is_some() {
                return Ok(false);
            }
            let organisation = app.members.of(&app.inventory, id).await?;
            let role = organisation.and_then(|organisation| organisation.role_of(caller.user));
            Ok(role.is_some_and(|role| act.is_for_member(role)))
        }
        Some(_) | None => Ok(act.is_for(caller.role)),
    }
}

/// Like `may`, for an event by its id. The cached event will do, since its organisation never changes.
pub async fn may_with(
    app: &App,
    caller: &Caller,
    act: Act,
    event: EventId,
) -> Result<bool, Problem> {
    let event = app.events.get(&app.inventory, event).await?;
    may(app, caller, act, event.spec.organisation).await
}

/// Like `may_with`, for answers that the caller gets in any case, but that show more to organisers. Returns false if
/// the permission can't be read, as when the organisation's shard has no leader.
pub async fn may_besides(app: &App, caller: &Caller, act: Act, event: EventId) -> bool {
    let asked = tokio::time::timeout(ASIDE_TIME_MAX, may_with(app, caller, act, event));
    matches!(asked.await, Ok(Ok(true)))
}

/// Returns what was found, if the caller may do this with its event. `missing` is the problem for things that don't
/// exist.
async fn only<T>(
    app: &App,
    caller: &Caller,
    act: Act,
    found: Result<Answered<T>, Problem>,
    event: fn(&T) -> EventId,
    missing: Problem,
) -> Result<Answered<T>, Problem> {
    match found {
        Ok(found) => {
            if may_with(app, caller, act, event(&found.value)).await? {
                return Ok(found);
            }
        }
        Err(problem) if problem.code() == missing.code() => {}
        Err(problem) => return Err(problem),
    }
    Err(act.hidden_from(caller, missing))
}

/// Returns the venue, if the caller may manage things of its organisation, or of no organisation if it has none.
pub async fn venue(app: &App, id: &str, caller: &Caller) -> Result<Answered<VenueEntry>, Problem> {
    match find::venue(app, id).await {
        Ok(found) => {
            if may(app, caller, Act::Manage, found.value.venue.organisation).await? {
                return Ok(found);
            }
        }
        Err(problem) if problem.code() == ErrorCode::VenueNotFound => {}
        Err(problem) => return Err(problem),
    }
    Err(Act::Manage.hidden_from(caller, Problem::venue_not_found()))
}

/// Returns the event in any state, if the caller may do this with it.
pub async fn event(
    app: &App,
    id: &str,
    caller: &Caller,
    act: Act,
) -> Result<Answered<Event>, Problem> {
    let found = find::event(app, id).await;
    only(app, caller, act, found, |event| event.id, Problem::event_not_found()).await
}

/// Returns the booking of any user, if the caller may do this with its event.
pub async fn booking(
    app: &App,
    id: &str,
    caller: &Caller,
    act: Act,
) -> Result<Answered<Booking>, Problem> {
    let found = find::booking(app, id).await;
    only(app, caller, act, found, |booking| booking.event, Problem::booking_not_found()).await
}

/// Returns the booking of a ticket, if the caller may do this with its event.
pub async fn booking_of(
    app: &App,
    ticket: TicketId,
    caller: &Caller,
    act: Act,
) -> Result<Answered<Booking>, Problem> {
    let found = find::booking_of(app, ticket).await;
    only(app, caller, act, found, |booking| booking.event, Problem::ticket_not_found()).await
}

/// Returns the caller's booking with this id or reference. Bookings of other users seem not to exist.
pub async fn own_booking(
    app: &App,
    id: &str,
    caller: &Caller,
) -> Result<Answered<Booking>, Problem> {
    match find::booking(app, id).await {
        Ok(found) if !caller.has(&found.value) => Err(Problem::booking_not_found()),
        found => found,
    }
}

/// Returns the booking for reading, to its holder and to callers that may do this with its event.
pub async fn booking_to_see(
    app: &App,
    id: &str,
    caller: &Caller,
    act: Act,
) -> Result<Answered<Booking>, Problem> {
    let found = find::booking(app, id).await?;
    if caller.has(&found.value) || may_with(app, caller, act, found.value.event).await? {
        return Ok(found);
    }
    Err(Problem::booking_not_found())
}

/// Returns the booking, and true if the caller may do this with its event. All other callers have to hold the booking.
/// If the permission can't be read, holders are still served, unless `takes` says that the request depends on it.
pub async fn own_booking_or(
    app: &App,
    id: &str,
    caller: &Caller,
    act: Act,
    takes: bool,
) -> Result<(Answered<Booking>, bool), Problem> {
    let found = find::booking(app, id).await?;
    let holds = caller.has(&found.value);
    let may = match may_with(app, caller, act, found.value.event).await {
        Err(_) if holds && !takes => false,
        may => may?,
    };
    if may || holds { Ok((found, may)) } else { Err(Problem::booking_not_found()) }
}

/// True if the caller manages the event. API keys need a scope for events.
async fn manages(app: &App, caller: Option<&Caller>, event: &Event) -> Result<bool, Problem> {
    let is_about_events = |caller: &&Caller| {
        let mut scopes = caller.scopes.iter().flatten();
        caller.scopes.is_none()
            || scopes.any(|scope| matches!(scope, Scope::EventsRead | Scope::EventsWrite))
    };
    match caller.filter(is_about_events) {
        Some(caller) => may(app, caller, Act::Manage, event.spec.organisation).await,
        None => Ok(false),
    }
}

/// Refuses drafts to callers that don't manage them. All other events are public.
pub async fn must_see(app: &App, caller: Option<&Caller>, event: &Event) -> Result<(), Problem> {
    if event.state != EventState::Draft || manages(app, caller, event).await? {
        return Ok(());
    }
    Err(Problem::event_not_found())
}

/// The event, if `caller` may see it.
pub async fn event_to_see(
    app: &App,
    id: &str,
    caller: Option<&Caller>,
) -> Result<Answered<Event>, Problem> {
    let found = find::event(app, id).await?;
    must_see(app, caller, &found.value).await?;
    Ok(found)
}

/// Like `event_to_see`, but returns the cached event if there is one, since waiting clients ask often.
pub async fn known_event(
    app: &App,
    id: &str,
    caller: Option<&Caller>,
) -> Result<Arc<Event>, Problem> {
    if let Ok(known) = app.events.get(&app.inventory, find::event_id(id)?).await
        && must_see(app, caller, &known).await.is_ok()
    {
        return Ok(known);
    }
    Ok(Arc::new(event_to_see(app, id, caller).await?.value))
}

/// Returns the problem for a request that an event refuses. Only callers that manage the event learn that it is a
/// draft.
pub async fn refused(app: &App, caller: &Caller, event: EventId, error: Error) -> Problem {
    let hidden = match error.code() {
        Some(ErrorCode::EventNotFound) => true,
        Some(ErrorCode::EventStateConflict) => {
            !may_with(app, caller, Act::Manage, event).await.unwrap_or(false)
        }
        Some(_) | None => false,
    };
    if hidden { Problem::event_not_found() } else { Problem::of_event(error, event) }
}

/// Returns the events that the caller works with. `None`: all events.
pub async fn shares(app: &App, caller: &Caller) -> Result<Option<Vec<Share>>, Problem> {
    if caller.role == Role::Admin {
        return Ok(None);
    }
    let mut shares = Vec::new();
    // Every role that may do anything may admit.
    if Act::Admit.is_for(caller.role) {
        shares.push(Share { organisation: None, drafts: Act::Manage.is_for(caller.role) });
    }
    let share =
        |id, role| Share { organisation: Some(id), drafts: Act::Manage.is_for_member(role) };
    if let Some((id, role)) = caller.works_for {
        shares.push(share(id, role));
    } else if caller.scopes.is_none() {
        let all = find::organisations_of(app, caller.user).await?;
        let its = all.iter().filter_map(|it| Some(share(it.id, it.role_of(caller.user)?)));
        shares.extend(its);
    }
    Ok(Some(shares))
}

/// Returns what the caller may see of an organisation's events. To strangers there is no such organisation.
pub async fn share(app: &App, caller: &Caller, id: &str) -> Result<Share, Problem> {
    let id: OrganisationId = id.parse().map_err(|_| Problem::organisation_not_found())?;
    let organisation = Some(id);
    let drafts = may(app, caller, Act::Manage, organisation).await?;
    let works = drafts
        || may(app, caller, Act::Sell, organisation).await?
        || may(app, caller, Act::Admit, organisation).await?;
    // Administrators may do everything, but the organisation has to exist.
    if !works || app.members.of(&app.inventory, id).await?.is_none() {
        return Err(Problem::organisation_not_found());
    }
    Ok(Share { organisation, drafts })
}

/// Returns true if there may be anything that the caller manages: asked before a large body is read from them.
pub async fn may_manage_any(app: &App, caller: &Caller) -> Result<bool, Problem> {
    if Act::Manage.is_for(caller.role) || caller.scopes.is_some() {
        return Ok(Act::Manage.is_for(caller.role) || caller.works_for.is_some());
    }
    // The user's own shard lists the user's organisations.
    Ok(!app.inventory.memberships(caller.user).await?.value.is_empty())
}

/// True if the caller may create organisations.
pub(crate) fn may_found(caller: &Caller) -> bool {
    caller.role == Role::Founder || Act::Manage.is_for(caller.role)
}

/// Returns the future owner of something new, if the caller may create it for them.
pub async fn owner(
    app: &App,
    caller: &Caller,
    named: Option<&str>,
) -> Result<Option<OrganisationId>, Problem> {
    owner_as(app, caller, Act::Manage, named).await
}

/// Returns the organisation that a request names, or none, if the caller may do this for it.
pub async fn owner_as(
    app: &App,
    caller: &Caller,
    act: Act,
    named: Option<&str>,
) -> Result<Option<OrganisationId>, Problem> {
    const FIELD: &str = "organisationId";
    let organisation: Option<OrganisationId> = named
        .map(|id| id.parse().map_err(|_| Problem::field(FIELD, "is not the id of an organisation")))
        .transpose()?;
    if !may(app, caller, act, organisation).await? {
        let problem = act.not_allowed();
        return Err(if named.is_some() { problem.with("field", json!(FIELD)) } else { problem });
    }
    // Administrators may do everything, but the organisation has to exist.
    if let Some(id) = organisation
        && app.members.of(&app.inventory, id).await?.is_none()
    {
        let what = "there is no organisation with this id";
        let problem = Problem::new(ErrorCode::OrganisationNotFound, what);
        return Err(problem.with("field", json!(FIELD)));
    }
    Ok(organisation)
}

/// Refuses buyers without a confirmed email address, if the shop requires one: otherwise one person could open many
/// accounts with invented addresses, and enter a draw with each.
pub async fn may_buy(app: &App, caller: &Caller) -> Result<(), Problem> {
    let is_customer = matches!(caller.role, Role::Customer | Role::Founder);
    if !app.verified_buyers || !is_customer || caller.works_for.is_some() {
        return Ok(());
    }
    let is_verified = match &caller.profile {
        Some(profile) => profile.email_verified == Some(true),
        None => app.inventory.account(caller.user).await?.value.verified_ms != 0,
    };
    if is_verified {
        return Ok(());
    }
    let what = "confirm your email address first; POST /users/me/verification sends the link again";
    Err(Problem::new(ErrorCode::NotAllowed, what))
}
