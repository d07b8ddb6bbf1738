//! The API's view of a ticket.

use api_app::access::{self, Permission};
use api_app::app::App;
use api_app::identity::caller::Caller;
use api_app::layout::{Layout, SeatLabel};
use api_app::tickets::friends;
use api_app::tickets::printed::code_payload;
use api_base::time;
use api_domain::places::ticket_type_name;
use api_domain::status::TicketStatus;
use api_domain::ticket::{Context, Ticket};
use api_http::path::BASE;
use rowlock_client::types::{Booking, UserId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::schema::values;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TicketView {
    ticket_id: String,
    event_id: String,
    /// The number of the place in the booking.
    place: u32,
    /// A place in a standing area has the name of the area as its section, and no row or number.
    seat: SeatLabel,
    /// Name of the ticket type, such as Child. Missing if the event has no ticket types.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
    #[schema(value_type = values::TicketStatus)]
    status: TicketStatus,
    /// The status that the holder of a TRANSFERRED ticket sees. Only shown to the event's sellers, in a single booking.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<values::TicketStatus>)]
    holder_status: Option<TicketStatus>,
    /// The address without an account to which the buyer has sent the ticket, and from which they can take it back.
    /// Only shown in a single booking.
    #[serde(skip_serializing_if = "Option::is_none")]
    sent_to: Option<String>,
    /// When the ticket was redeemed at a door. Not shown to a user who has transferred the ticket.
    #[serde(skip_serializing_if = "Option::is_none")]
    redeemed_at: Option<String>,
    /// When the visitor was checked out. The ticket is `VALID` for coming back, but stays used for returns, exchanges
    /// and transfers.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_at: Option<String>,
    /// The content of the QR code. Missing if the ticket is void or under review, or if the viewer has transferred it.
    /// A ticket that a chargeback has voided keeps its code, which works again if the chargeback is reversed.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    /// The QR code as a data URI of a PNG image.
    #[serde(skip_serializing_if = "Option::is_none")]
    qr_code: Option<String>,
    /// URL of the ticket as a PDF. Change its `format` parameter to get other formats.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) download_url: Option<String>,
    /// True if the ticket was paid in test mode. A shop that takes real money refuses it at the door.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    test: bool,
}

impl TicketView {
    /// Removes the code, the QR image and the download link, each of which would admit at the door.
    pub(crate) fn without_code(self) -> Self {
        Self { code: None, qr_code: None, download_url: None, ..self }
    }
}

/// Returns these tickets as `viewer` may see them.
pub(crate) fn ticket_views<'a>(
    app: &App,
    tickets: impl Iterator<Item = Ticket<'a>>,
    layout: &Layout,
    viewer: UserId,
) -> Vec<TicketView> {
    tickets.map(|ticket| ticket_view(app, ticket, layout, viewer)).collect()
}

/// Adds the addresses to which the buyer has sent these tickets. A failed read leaves them out.
pub(crate) async fn add_friends(app: &App, booking: &Booking, tickets: &mut [TicketView]) {
    for (view, ticket) in tickets.iter_mut().zip(Ticket::as_stored(booking)) {
        view.sent_to = friends::sent_by_buyer(app, ticket).await.and_then(|friend| friend.address);
    }
}

/// Tells the event's sellers which transferred tickets are used or void, so that they can explain a door's refusal.
pub(crate) async fn add_holder_statuses(
    app: &App,
    caller: &Caller,
    booking: &Booking,
    context: &Context,
    tickets: &mut [TicketView],
) {
    let has_transfers = Ticket::as_stored(booking).any(|ticket| !ticket.is_with_buyer());
    if !has_transfers
        || !access::is_allowed_best_effort(app, caller, Permission::Sell, booking.event).await
    {
        return;
    }

    for (view, ticket) in tickets.iter_mut().zip(Ticket::all(booking, context)) {
        view.holder_status = (!ticket.is_with_buyer()).then(|| ticket.status_for(ticket.holder()));
    }
}

pub(crate) fn ticket_view(
    app: &App,
    ticket: Ticket<'_>,
    layout: &Layout,
    viewer: UserId,
) -> TicketView {
    let id = ticket.id();
    let status = ticket.status_for(viewer);
    // The code grants admission, so a user who transferred the ticket must not see its new code.
    let has_code = ticket.holder() == viewer && ticket.has_code();
    let payload = code_payload(ticket);
    TicketView {
        ticket_id: id.to_string(),
        event_id: ticket.booking.event.to_string(),
        place: ticket.place.number,
        seat: SeatLabel::of_place(layout, ticket.place.kind),
        ticket_type: ticket_type_name(ticket.place.ticket_type),
        status,
        holder_status: None,
        redeemed_at: ticket.admission().filter(|_| has_code).map(|it| time::rfc3339(it.at_ms)),
        sent_to: None,
        left_at: ticket.left_ms().filter(|_| status == TicketStatus::Valid).map(time::rfc3339),
        code: has_code.then(|| app.tickets.code(&payload)),
        qr_code: has_code.then(|| app.tickets.png_data_url(&payload)),
        download_url: has_code
            .then(|| app.link(&format!("{BASE}/tickets/{id}/download?format=pdf"))),
        test: payload.test,
    }
}
