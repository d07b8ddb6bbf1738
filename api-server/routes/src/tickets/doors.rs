//! Admission at the door: redeems each ticket once, checks visitors out, and undoes mistakes.

use api_app::access::find;
use api_app::access::holding::StaffTicket;
use api_app::app::{App, Call, Unchecked};
use api_app::doors::admission::{self, DoorScan, Presented, Scanned};
use api_app::fields::{check_text, parse_time};
use api_app::layout::SeatLabel;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::status::AdmissionStatus;
use api_http::{Json, card_in_text, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    redeem: Scanner, Scope(TicketsRedeem), KiB(64), Keyed, session: Cached, rate_limit: Door,
        cards: Cards::OutsideCodes, is_essential: true, on_repeat: ByHandler;
    leave: Scanner, Scope(TicketsRedeem), KiB(64), Keyed, session: Cached, rate_limit: Door,
        cards: Cards::OutsideCodes, on_repeat: ByHandler;
    unredeem: TicketDoor, Scope(TicketsRedeem), NoBody, Keyed, rate_limit: Door;
}

pub(crate) const DOOR_BYTES_MAX: usize = 64;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Scan {
    /// The content of the ticket's QR code, or a season card or the old barcode of an imported ticket, which need `eventId`. Exactly one of `code`, `ticketId` and `bookingReference` is required.
    code: Option<String>,
    /// The id of the ticket, for visitors who can't show their code.
    ticket_id: Option<String>,
    /// With `ticketId`: the ticket's `version` in the door list in which the visitor's name was found. If the ticket has
    /// had a new holder or a new code since, it is refused as `ticket-replaced`.
    ticket_version: Option<u32>,
    /// The reference of the booking, for visitors who can't show their code. If the booking has several
    /// tickets, the answer lists them. With `eventId`, the reference on a season card finds its buyer's booking of that date.
    booking_reference: Option<String>,
    /// Name of the door.
    door: String,
    /// The event that this door admits visitors to. A ticket for another event is refused, and stays valid. With a
    /// door link, it is the link's event by default.
    event_id: Option<String>,
}

impl Scan {
    fn parse(&self) -> Result<DoorScan<'_>, Problem> {
        check_text("door", &self.door, DOOR_BYTES_MAX)?;
        let ticket = match (&self.code, &self.ticket_id, &self.booking_reference) {
            (Some(code), None, None) => {
                Presented::Code { code, looks_like_card: card_in_text(code) }
            }
            (None, Some(id), None) => Presented::TicketId(id),
            (None, None, Some(reference)) => Presented::BookingReference(reference),
            _ => {
                let detail = "exactly one of code, ticketId and bookingReference is required";
                return Err(Problem::invalid(detail));
            }
        };
        Ok(DoorScan {
            ticket,
            listed_version: self.ticket_version,
            door: &self.door,
            event: self.event_id.as_deref(),
        })
    }
}

/// A scan of a visitor who leaves. The ticket is named as for an admission.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ExitScan {
    /// The content of the ticket's QR code, or a season card or the old barcode of an imported ticket, which need `eventId`. Exactly one of `code`, `ticketId` and `bookingReference` is required.
    code: Option<String>,
    ticket_id: Option<String>,
    booking_reference: Option<String>,
    /// Name of the door.
    door: String,
    /// The event of this door. A ticket for another event is refused.
    event_id: Option<String>,
    /// Time of the scan by the door's own clock, if it was made offline. It then can't end a later day's admission, nor
    /// one that began at another door in a later second.
    scanned_at: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct AdmissionView {
    ticket_id: String,
    event_id: String,
    booking_reference: String,
    seat: SeatLabel,
    /// Name of the ticket type, such as Child. Missing if the event has no ticket types.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
    #[schema(value_type = values::AdmissionStatus)]
    status: AdmissionStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    redeemed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    door: Option<String>,
    /// Only in the repeat of a scan whose ticket was voided or replaced since: the code with which a new scan would be
    /// refused, such as `ticket-void`. `status` then only says whether this scan's admission still stands.
    #[serde(skip_serializing_if = "Option::is_none")]
    later_refusal: Option<String>,
}

/// Redeem a ticket at the door.
///
/// A request with the same Idempotency-Key counts as the same scan. A ticket for several days admits once on each day.
///
/// The refusal `ticket-replaced` has a `reason` if that is known: TRANSFERRED, NEW_CODES, ADDRESS_CHANGED, RECALLED or
/// EXCHANGED.
///
/// The refusal of a season card has the subscriber's `name` and their `seat`, if those are known. If the card is at fault, or
/// its ticket is gone or charged back, it also has a `cardReason`: REPLACED, ENDED, TRANSFERRED, REFUNDED, MOVED, EXCHANGED
/// or CHARGEBACK.
#[utoipa::path(post, path = "/tickets/redeem", tag = "tickets", request_body = Scan,
    responses((status = 200, description = "The ticket is redeemed", body = AdmissionView),
        (status = 404, description = "ticket-not-found, booking-not-found, event-not-found"),
        (status = 409, description = "ticket-of-another-event (with eventId, eventName and eventDate), \
            ticket-redeemed (with door and redeemedAt), ticket-not-today (with validFrom, if it is valid later), \
            ticket-replaced, ticket-void, payment-not-captured"),
        (status = 422, description = "invalid (with tickets, if the booking has several), idempotency-key-reused")))]
pub(crate) async fn redeem(call: Call<Unchecked>, body: Json<Scan>) -> Result<Response, Problem> {
    admission_response(&call.app, admission::redeem(&call, body.value.parse()?).await?).await
}

/// Check a visitor out, so that they can re-enter.
///
/// The ticket becomes valid for another admission, and no longer counts as `inside`. It still counts as `admitted`, and
/// stays used for returns, refunds, exchanges and transfers. To undo a mistaken scan, use `unredeem` instead.
#[utoipa::path(post, path = "/tickets/leave", tag = "tickets", request_body = ExitScan,
    responses((status = 200, description = "The ticket is valid for re-entry", body = AdmissionView),
        (status = 404, description = "ticket-not-found, booking-not-found, event-not-found"),
        (status = 409, description = "ticket-of-another-event (with eventId, eventName and eventDate), \
            ticket-not-redeemed, ticket-replaced, ticket-void, payment-not-captured"),
        (status = 422, description = "invalid (with tickets, if the booking has several), idempotency-key-reused")))]
pub(crate) async fn leave(
    call: Call<Unchecked>,
    body: Json<ExitScan>,
) -> Result<Response, Problem> {
    let ExitScan { code, ticket_id, booking_reference, door, event_id, scanned_at } = body.value;
    let seen_ms = scanned_at.map(|time| parse_time("scannedAt", &time)).transpose()?;
    let scan = Scan { code, ticket_id, ticket_version: None, booking_reference, door, event_id };
    admission_response(&call.app, admission::leave(&call, scan.parse()?, seen_ms).await?).await
}

/// Undo a redemption that was a mistake.
///
/// Door staff can undo a redemption for ten minutes, and organisers at any time. It undoes the current admission only:
/// if the visitor was inside before and has left, the ticket stays used.
#[utoipa::path(post, path = "/tickets/{ticketId}/unredeem", tag = "tickets",
    params(("eventId" = Option<String>, Query, description = "The event that it is about: a ticket of another one \
            is refused, and stays used"),
        ("scanId" = Option<String>, Query, description = "The caller's scan to undo: its Idempotency-Key, or its \
            scanId in an upload. The admission of any other scan stays, and is named in the refusal")),
    responses((status = 200, description = "The ticket is valid again", body = AdmissionView),
        (status = 403, description = "not-allowed: this needs the role door, and after ten minutes organiser or admin"),
        (status = 404, description = "ticket-not-found, event-not-found"),
        (status = 409, description = "ticket-of-another-event (with eventId, eventName and eventDate), \
            ticket-not-redeemed, ticket-redeemed (with door and redeemedAt, if scanId names another scan), \
            ticket-void, payment-not-captured")))]
pub(crate) async fn unredeem(
    call: Call,
    ticket: StaffTicket,
    query: Query,
) -> Result<Response, Problem> {
    let scan_id = query.restriction("scanId")?;
    let undone = admission::undo(&call, ticket, query.get("eventId"), scan_id).await?;
    admission_response(&call.app, Scanned::of(undone)?).await
}

async fn admission_response(app: &App, scanned: Scanned) -> Result<Response, Problem> {
    let Answered { value: booking, at } = scanned.booking;
    let layout = find::layout_for(app, &booking).await.map_err(Problem::after_side_effect)?;
    let (door, at_ms) = scanned.admission.unzip();
    let view = AdmissionView {
        ticket_id: scanned.ticket.to_string(),
        event_id: booking.event.to_string(),
        booking_reference: booking.id.reference().to_string(),
        seat: SeatLabel::of_place(&layout, scanned.place),
        ticket_type: scanned.ticket_type,
        status: if door.is_some() { AdmissionStatus::Redeemed } else { AdmissionStatus::Valid },
        redeemed_at: at_ms.map(time::rfc3339),
        door,
        later_refusal: scanned.later_refusal.map(|code| code.as_str().to_owned()),
    };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}
