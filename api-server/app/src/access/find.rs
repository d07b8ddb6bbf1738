//! Looks resources up by their API ids, and returns the API's "not found" problems. Permissions are checked in
//! `access`, not here.

use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::stream::{self, StreamExt};
use rowlock_client::organisations::Organisation;
use rowlock_client::terms::AccessCode;
use rowlock_client::types::{
    Booking, BookingId, Event, EventId, OrganisationId, TicketId, UserId, VenueEntry, VenueId,
};
use rowlock_client::{Answered, Error};
use rowlock_proto::{BookingReference, ErrorCode};

use crate::app::App;
use crate::layout::Layout;

/// Limit of concurrent reads of one user's organisations.
const READS_MAX: usize = 16;

/// Returns `None` if the cluster refused a read, which means that the resource doesn't exist.
pub fn optional<T>(read: Result<T, Error>) -> Result<Option<T>, Error> {
    match read {
        Err(Error::Refused(_)) => Ok(None),
        read => read.map(Some),
    }
}

pub fn event_id(id: &str) -> Result<EventId, Problem> {
    id.parse().map_err(|_| Problem::event_not_found())
}

/// Returns the event in any state, even a draft.
pub(crate) async fn event(app: &App, id: &str) -> Result<Answered<Event>, Problem> {
    match app.inventory.event(event_id(id)?).await {
        Ok(found) => Ok(found),
        Err(Error::Refused(_)) => Err(Problem::event_not_found()),
        Err(error) => Err(error.into()),
    }
}

/// Returns the event of a booking, as it is now.
pub async fn event_of(app: &App, booking: &Booking) -> Result<Event, Problem> {
    Ok(app.inventory.event(booking.event).await?.value)
}

/// Returns the event that was read with an order, or else reads it.
pub async fn event_with(app: &App, order: &StoredOrder) -> Result<Event, Error> {
    event_unless_known(app, order, order.related.as_ref().map(|it| &it.event)).await
}

/// Reads the event of a booking, unless this request has done so.
pub async fn event_unless_known(
    app: &App,
    booking: &Booking,
    known: Option<&Event>,
) -> Result<Event, Error> {
    match known {
        Some(event) => Ok(event.clone()),
        None => Ok(app.inventory.event(booking.event).await?.value),
    }
}

/// Returns a layout that has all places of a booking, even if the plan has only just got them.
pub async fn layout_for(app: &App, booking: &Booking) -> Result<Arc<Layout>, Problem> {
    let layout = layout_of(app, booking.event).await?;
    if layout.covers(booking) {
        return Ok(layout);
    }
    app.events.evict(booking.event);
    Box::pin(layout_of(app, booking.event)).await
}

/// Returns the layout of an event's seats. It follows a change of the plan once the feed has brought that.
pub async fn layout_of(app: &App, event: EventId) -> Result<Arc<Layout>, Problem> {
    let map = match app.cached_event(event).await {
        Ok(known) => known.spec.map,
        // A missing event gets the same response as a draft, whose existence is secret.
        Err(Error::Refused(_)) => return Err(Problem::event_not_found()),
        Err(error) => return Err(error.into()),
    };
    Ok(app.layout(event.slot(), map).await?)
}

pub async fn venue(app: &App, id: &str) -> Result<Answered<VenueEntry>, Problem> {
    let id: VenueId = id.parse().map_err(|_| Problem::venue_not_found())?;
    match app.replicas.venue(id).await {
        Ok(found) => Ok(found),
        Err(Error::Refused(_)) => Err(Problem::venue_not_found()),
        Err(error) => Err(error.into()),
    }
}

/// Returns the booking with this id or reference, without checking who owns it.
pub async fn booking(app: &App, id: &str) -> Result<Answered<Booking>, Problem> {
    Ok(order(app, id).await?.map(|order| order.booking))
}

/// Like `booking`, and says whether it is a desk sale.
pub async fn order(app: &App, id: &str) -> Result<Answered<StoredOrder>, Problem> {
    let found = if let Ok(id) = id.parse::<BookingId>() {
        app.inventory.order(id).await
    } else if let Ok(BookingReference(locator)) = id.parse() {
        app.inventory.order_by_locator(locator).await
    } else {
        return Err(Problem::booking_not_found());
    };
    match found {
        Err(Error::Refused(_)) => Err(Problem::booking_not_found()),
        found => Ok(found?),
    }
}

/// An order that this request has just read, if there is one. It may be another than the one that is wanted.
pub type ReadOrder = Option<Box<Answered<StoredOrder>>>;

/// Like `order`, for an audience. Returns `read` if it has the id. The result usually has its event too.
pub async fn order_of_request(
    app: &App,
    id: &str,
    read: ReadOrder,
) -> Result<Answered<StoredOrder>, Problem> {
    let Ok(booking) = id.parse::<BookingId>() else { return order(app, id).await };
    match read.filter(|it| it.value.id == booking) {
        Some(read) => Ok(*read),
        None => optional(app.inventory.order_with_event(booking).await)?
            .ok_or_else(Problem::booking_not_found),
    }
}

/// Returns an order with its event from a follower, whose answer is as current as the leader's.
pub async fn order_at_replica(app: &App, id: BookingId) -> Result<Answered<StoredOrder>, Error> {
    app.replicas.order_with_event(id).await
}

/// Returns the booking of the ticket, without checking who owns it.
pub async fn booking_of_ticket(app: &App, ticket: TicketId) -> Result<Answered<Booking>, Problem> {
    Ok(order_of_ticket(app, ticket).await?.map(|order| order.booking))
}

pub(crate) async fn order_of_ticket(
    app: &App,
    ticket: TicketId,
) -> Result<Answered<StoredOrder>, Problem> {
    match app.inventory.order_by_locator(ticket.locator()).await {
        // The whole ticket id must match, since it contains a part that can't be guessed from another ticket's id.
        Ok(found) if found.value.id.ticket(ticket.item()) == ticket => Ok(found),
        Ok(_) | Err(Error::Refused(_)) => Err(Problem::ticket_not_found()),
        Err(error) => Err(error.into()),
    }
}

pub async fn organisation(
    app: &App,
    id: OrganisationId,
) -> Result<Answered<Organisation>, Problem> {
    match app.inventory.organisation(id).await {
        Ok(found) => Ok(found),
        Err(Error::Refused(_)) => Err(Problem::organisation_not_found()),
        Err(error) => Err(error.into()),
    }
}

pub async fn cached_organisation(
    app: &App,
    id: OrganisationId,
) -> Result<Option<Arc<Organisation>>, Error> {
    app.members.get(&app.inventory, id).await
}

pub async fn organiser_of_event(app: &App, id: EventId) -> Result<Option<OrganisationId>, Error> {
    Ok(app.events.get(&app.replicas, id).await?.spec.organisation)
}

/// Returns the organisations that the user is a member of.
pub async fn organisations_of(app: &App, user: UserId) -> Result<Vec<Organisation>, Problem> {
    let noted = app.inventory.memberships(user).await?.value;
    let reads = noted.into_iter().map(|id| organisation(app, id));
    let read: Vec<_> = stream::iter(reads).buffered(READS_MAX).collect().await;
    let mut organisations = Vec::with_capacity(read.len());
    for found in read {
        match found {
            Ok(found) if found.value.role_of(user).is_some() => organisations.push(found.value),
            Ok(_) => {}
            Err(problem) if problem.code() == ErrorCode::OrganisationNotFound => {}
            Err(problem) => return Err(problem),
        }
    }
    Ok(organisations)
}

/// Access codes per read; the cluster has the same limit.
const PAGE_CODES: u32 = 1_000;

pub async fn access_codes(app: &App, event: EventId) -> Result<Vec<AccessCode>, Error> {
    let mut codes = Vec::new();
    loop {
        let after = u32::try_from(codes.len()).unwrap_or(u32::MAX);
        let terms = app.inventory.terms(event, after, PAGE_CODES).await?.value;
        let is_last = !terms.more_codes || terms.codes.is_empty();
        codes.extend(terms.codes);
        if is_last {
            return Ok(codes);
        }
    }
}
