//! The door list: lets door staff find visitors by name and recognise used and invalid tickets while offline.

use api_app::app::Call;
use api_app::doors::list::{DoorList, Ended, RefusedCard, refusal};
use api_app::layout::SeatLabel;
use api_app::tickets::printed::code_payload;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::{time, words};
use api_domain::places::ticket_type_name;
use api_domain::status::TicketStatus;
use api_domain::ticket::Ticket;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::terms::Day;
use rowlock_client::types::Event;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    list: EventDoor, Scope(TicketsRedeem), NoBody, Safe, rate_limit: Door;
}

/// Default and largest number of bookings on a page.
const LIMIT: usize = 200;
const LIMIT_MAX: usize = 500;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = DoorList)]
struct ListView {
    /// The tickets, in the order in which they were booked.
    tickets: Vec<DoorListTicketView>,
    /// Tickets that were refunded, exchanged or moved, and cards that no longer admit. An offline door must refuse them.
    /// Missing if the page has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ended: Vec<EndedView>,
    /// The event's ticket types. Missing if it has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ticket_types: Vec<TypeView>,
    /// True if this shop runs in test mode, so that its doors admit test tickets.
    accepts_test_tickets: bool,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = DoorListTicket)]
struct DoorListTicketView {
    ticket_id: String,
    booking_reference: String,
    /// The reference that is printed on the buyer's season cards. Missing if they have none, or it is `bookingReference`.
    #[serde(skip_serializing_if = "Option::is_none")]
    season_reference: Option<String>,
    /// Name of the ticket's current holder. If the name is unknown, this is the part of the email address before the
    /// `@`, or empty.
    name: String,
    /// The name in lower-case Latin letters without accents, for searching. Missing if `name` has no other letters.
    #[serde(skip_serializing_if = "Option::is_none")]
    folded_name: Option<String>,
    seat: SeatLabel,
    /// Name of the ticket type, such as Child. Missing if the event has no ticket types.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
    #[schema(value_type = values::TicketStatus)]
    status: TicketStatus,
    /// The error code that every scan of this ticket gets, such as `ticket-void` or `order-under-review`. Refuse the
    /// ticket for any value, also an unknown one. Missing if only its days, its version and its use matter.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<String>,
    /// Rises with each transfer or new code, after a restore by more than one. Codes with a lower version are no
    /// longer valid.
    version: u32,
    /// Only while the ticket has version 0, and an old barcode or a season card admits instead: the first 16 bytes, in
    /// hexadecimal, of the SHA-256 of the event's id, a colon and the barcode.
    #[serde(skip_serializing_if = "Option::is_none")]
    old_barcode_hash: Option<String>,
    /// Only while a season card admits instead, whatever the ticket's version: its hash, computed like `oldBarcodeHash`.
    #[serde(skip_serializing_if = "Option::is_none")]
    card_hash: Option<String>,
    /// True if it was paid in test mode, which a season card or a name does not show. Missing otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_test: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    redeemed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    door: Option<String>,
    /// True if somebody came in with the ticket, even if they have left since.
    came: bool,
    /// True if the visitor is inside now: they were not checked out, and their day is not over.
    inside: bool,
    /// When the visitor was checked out. Missing once they have come back.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_at: Option<String>,
    /// The days on which the ticket is valid, for one entry each. Missing if it is valid for one entry on any day.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    days: Vec<DayView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = DoorListEnded)]
struct EndedView {
    /// Missing for a season card, and for an old barcode whose ticket is still among `tickets`.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_id: Option<String>,
    /// The hash of a season card or an old barcode, computed like `oldBarcodeHash`. Missing for a ticket that had neither.
    #[serde(skip_serializing_if = "Option::is_none")]
    card_hash: Option<String>,
    /// The reason as an error code, such as `ticket-void` or `ticket-replaced`.
    refusal: String,
    /// For a season card, what became of it or its ticket: REPLACED, ENDED, TRANSFERRED, REFUNDED, MOVED, EXCHANGED or
    /// CHARGEBACK. Missing if `refusal` says it all. Further values may be added.
    #[serde(skip_serializing_if = "Option::is_none")]
    card_reason: Option<&'static str>,
    /// For a season card, the name of its subscriber, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// For a season card, the seat that it stands or stood for on this date, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    seat: Option<SeatLabel>,
}

impl EndedView {
    fn of(ended: Ended) -> Self {
        Self {
            ticket_id: ended.ticket.map(|id| id.to_string()),
            card_hash: ended.card_hash,
            refusal: ended.refusal.as_str().to_owned(),
            card_reason: None,
            name: None,
            seat: None,
        }
    }

    fn of_card(card: RefusedCard<'_>, list: &DoorList) -> Self {
        Self {
            ticket_id: None,
            card_hash: Some(card.hash),
            refusal: card.refusal.code().as_str().to_owned(),
            card_reason: card.refusal.name(),
            name: (!card.name.is_empty()).then(|| card.name.to_owned()),
            seat: card.place.map(|place| SeatLabel::of_place(&list.layout, place)),
        }
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = DoorListTicketType)]
struct TypeView {
    name: String,
    /// The condition that the door should check, such as a student card. May be empty.
    condition: String,
}

#[derive(Serialize, ToSchema)]
#[schema(as = DoorListDay)]
struct DayView {
    from: String,
    until: String,
}

impl DoorListTicketView {
    fn of(ticket: Ticket<'_>, list: &DoorList) -> Self {
        let day = |day: Day| DayView {
            from: time::rfc3339(day.from_ms),
            until: time::rfc3339(day.until_ms),
        };
        let Ticket { booking, place, .. } = ticket;
        let holder = ticket.holder();
        let name = list.holder_name(ticket);
        Self {
            ticket_id: ticket.id().to_string(),
            booking_reference: booking.id.reference().to_string(),
            season_reference: list.season_lead(ticket).map(|lead| lead.reference().to_string()),
            folded_name: name
                .contains(|it: char| it.is_alphabetic() && !it.is_ascii())
                .then(|| words::fold(&name)),
            name,
            seat: SeatLabel::of_place(&list.layout, place.kind),
            ticket_type: ticket_type_name(place.ticket_type),
            status: ticket.status_for(holder),
            refusal: refusal(ticket).map(|code| code.as_str().to_owned()),
            version: place.version(),
            old_barcode_hash: list.first_code_hash(ticket),
            card_hash: list.card_hash(ticket),
            is_test: code_payload(ticket).test,
            redeemed_at: ticket.admission().map(|it| time::rfc3339(it.at_ms)),
            door: ticket.admission().map(|it| it.door.to_owned()),
            came: ticket.is_used(),
            inside: ticket.is_inside(),
            left_at: ticket.left_ms().map(time::rfc3339),
            days: ticket.days().iter().copied().map(day).collect(),
        }
    }
}

/// List the tickets of an event for a door.
///
/// The list includes the holders' names, so that door staff can find visitors who can't show a code. An offline door
/// also uses it to recognise tickets that were already used, or are no longer valid.
#[utoipa::path(get, path = "/events/{eventId}/door-list", tag = "tickets",
    params(("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("limit" = Option<usize>, Query, minimum = 1, maximum = 500, description = "How many bookings a page has; 200 by default")),
    responses((status = 200, description = "Tickets of paid bookings", body = ListView)))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    event: Answered<Event>,
    query: Query,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let after: u32 = query.cursor()?.unwrap_or(0);

    let list = DoorList::read(&app, event, after, limit).await?;
    let next_cursor = list.next.map(|next| next.to_string());
    let tickets = list.tickets().map(|ticket| DoorListTicketView::of(ticket, &list)).collect();
    let cards = list.refused_cards().map(|card| EndedView::of_card(card, &list));
    let ended = list.ended().into_iter().map(EndedView::of).chain(cards).collect();
    let accepts_test_tickets = list.accepts_test_tickets;
    let types = list.terms.ticket_types.iter();
    let types =
        types.map(|(it, _)| TypeView { name: it.name.clone(), condition: it.condition.clone() });
    let view = ListView {
        tickets,
        ended,
        ticket_types: types.collect(),
        accepts_test_tickets,
        next_cursor,
    };
    Ok(reply::private(reply::json(StatusCode::OK, &view)))
}
