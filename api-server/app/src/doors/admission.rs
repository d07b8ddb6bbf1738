//! Admission at the door: redeems each ticket once, checks visitors out, and undoes mistakes.
//!
//! The repeat of a scan succeeds even if its ticket was refunded or replaced since (P4). That answer only reads, and
//! needs the same caller, key and ticket. So it admits nobody, and any other scan of that ticket is still refused.

use api_base::problem::Problem;
use api_base::time;
use api_documents::tickets::{self, Payload};
use api_domain::moves::was_moved;
use api_domain::places::{PlaceKind, ticket_item, ticket_type_name};
use api_domain::purchase::DateCommand;
use api_domain::ticket::{Refusal, Ticket};
use rowlock_client::buyers::ReplacementCause;
use rowlock_client::doors::{Attendance, RecordedScan};
use rowlock_client::types::{Booking, BookingId, EventId, TicketId};
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::holding::StaffTicket;
use crate::access::{self, Permission, find, load, moves};
use crate::app::{App, Call, Unchecked};
use crate::doors::old_barcodes;
use crate::identity::caller::Caller;
use crate::layout::SeatLabel;
use crate::money::payment::after_restore;
use crate::purchase::apply_to_date;
use crate::tickets::printed::code_payload;

const CODE_BYTES_MAX: usize = 512;

/// Time within which door staff can undo an admission. It is short, because later they no longer remember who went in.
const UNDO_WINDOW_MS: u64 = 10 * 60 * 1_000;

/// The way in which a visitor's ticket is identified.
#[derive(Clone, Copy, Debug)]
pub enum Presented<'a> {
    Code { code: &'a str, looks_like_card: bool },
    TicketId(&'a str),
    BookingReference(&'a str),
}

#[derive(Clone, Copy, Debug)]
pub struct DoorScan<'a> {
    pub ticket: Presented<'a>,
    pub door: &'a str,
    /// The event that the door expects.
    pub event: Option<&'a str>,
}

impl DoorScan<'_> {
    /// A door link expects its own event by default.
    fn expected_event(&self, caller: &Caller) -> Option<String> {
        self.event.map(str::to_owned).or_else(|| caller.event.map(|event| event.to_string()))
    }
}

/// A ticket after a scan.
#[derive(Debug)]
pub struct Scanned {
    pub ticket: TicketId,
    pub booking: Answered<Booking>,
    pub place: PlaceKind,
    pub ticket_type: Option<String>,
    /// The door and the time of its admission.
    pub admission: Option<(String, u64)>,
    /// For the repeat of a success, the refusal that a new scan would get.
    pub later_refusal: Option<ErrorCode>,
}

impl Scanned {
    pub fn of(StaffTicket { id, booking }: StaffTicket) -> Result<Self, Problem> {
        let ticket = Ticket::find_stored(&booking.value, id).ok_or(Refusal::Void)?;
        Ok(Self {
            ticket: id,
            place: ticket.place.kind,
            ticket_type: ticket_type_name(ticket.place.ticket_type),
            admission: ticket.admission().map(|it| (it.door.to_owned(), it.at_ms)),
            later_refusal: None,
            booking,
        })
    }
}

pub async fn redeem(call: &Call<Unchecked>, scan: DoorScan<'_>) -> Result<Scanned, Problem> {
    let call = &call.to_check();
    match admit(call, scan).await.and_then(Scanned::of) {
        Err(problem) => Box::pin(repeat_or_refuse(call, scan, problem)).await,
        scanned => scanned,
    }
}

/// Checks a visitor out. `seen_ms` is the time of a scan that was made offline.
pub async fn leave(
    call: &Call<Unchecked>,
    scan: DoorScan<'_>,
    seen_ms: Option<u64>,
) -> Result<Scanned, Problem> {
    let call = &call.to_check();
    match check_out(call, scan, seen_ms).await.and_then(Scanned::of) {
        Err(problem) => Box::pin(repeat_or_refuse(call, scan, problem)).await,
        scanned => scanned,
    }
}

/// Returns the ticket if this request has scanned it before, and `problem` otherwise.
async fn repeat_or_refuse(
    call: &Call,
    scan: DoorScan<'_>,
    problem: Problem,
) -> Result<Scanned, Problem> {
    // Only these refusals can follow a success. `Invalid` asks to choose a booking's ticket.
    use ErrorCode::{Invalid, OrderUnderReview, TicketReplaced, TicketVoid};
    let Call { app, caller, request } = call;
    let code = problem.code();
    if !request.repeatable
        || !matches!(code, TicketVoid | TicketReplaced | OrderUnderReview | Invalid)
    {
        return Err(problem);
    }
    let (named, booking) = match scan.ticket {
        Presented::Code { code, looks_like_card } => {
            let event = scan.expected_event(caller);
            let id =
                ticket_by_code(app, caller, code, looks_like_card, event.as_deref()).await?.ticket;
            (Some(id), access::booking_of_ticket(app, id, caller, Permission::Admit).await?)
        }
        Presented::TicketId(id) => {
            let found = StaffTicket::find(app, id.trim(), caller, Permission::Admit).await?;
            (Some(found.id), found.booking)
        }
        Presented::BookingReference(reference) => {
            (None, access::booking(app, reference.trim(), caller, Permission::Admit).await?)
        }
    };
    // A reference names no ticket of a booking that has several.
    let is_single = Ticket::as_stored(&booking.value).filter(Ticket::is_issued).count() <= 1;
    let mut earlier = earlier_scans(call, booking.value.id).await?.into_iter();
    let (ticket, first) =
        earlier.find(|it| named.map_or(is_single, |named| named == it.0)).ok_or(problem)?;
    Ok(Scanned {
        ticket,
        booking,
        place: if first.is_seat {
            PlaceKind::Seat(first.index)
        } else {
            PlaceKind::Area(first.index)
        },
        ticket_type: ticket_type_name(&first.ticket_type),
        admission: (first.at_ms != 0).then_some((first.door, first.at_ms)),
        later_refusal: Some(code),
    })
}

/// Returns the tickets that this request has scanned before. Nodes of earlier releases know of none.
async fn earlier_scans(
    Call { app, request, .. }: &Call,
    id: BookingId,
) -> Result<Vec<(TicketId, RecordedScan)>, Error> {
    let found = find::optional(app.inventory.recorded_scans(id, request.key()).await)?;
    let all = found.into_iter().flat_map(|it| it.value);
    Ok(all.map(|it| (id.ticket(ticket_item(it.place)), it)).collect())
}

async fn admit(call: &Call, scan: DoorScan<'_>) -> Result<StaffTicket, Problem> {
    let Call { app, caller, request } = call;
    let (Payload { ticket: id, version, .. }, booking) = resolve_scan(call, scan).await?;
    let admitted = app.inventory.redeem_ticket(
        booking.id,
        id.item().into(),
        version,
        scan.door,
        caller.user,
        request.key(),
    );
    match admitted.await {
        Err(error) if error.code() == Some(ErrorCode::TicketReplaced) => {
            Err(Box::pin(replaced_problem(app, id, version)).await)
        }
        Ok(booking) => Ok(StaffTicket { id, booking }),
        Err(error) => {
            Err(explain_move(app, booking.id, Some(id.item().into()), error.into()).await)
        }
    }
}

/// Names the new date in the refusal of a void ticket, if its place was moved. Without a place, any of the booking's counts.
async fn explain_move(app: &App, id: BookingId, place: Option<u32>, problem: Problem) -> Problem {
    if problem.code() != ErrorCode::TicketVoid {
        return problem;
    }
    let Ok(Answered { value: old, .. }) = Box::pin(app.inventory.order(id)).await else {
        return problem;
    };
    let all = Box::pin(moves::destinations(app, &old, &old.ledger)).await.unwrap_or_default();
    let is_meant = |to: &&moves::Destination| {
        place.is_none_or(|place| was_moved(&old, &old.ledger, &to.places, place))
    };
    let Some(to) = all.iter().rfind(is_meant) else { return problem };
    let (spec, reference) = (&to.event.spec, to.order.id.reference().to_string());
    let date = time::rfc3339(spec.date_ms);
    let detail = format!("the ticket was moved to {date}, and booking {reference} replaces it");
    let moved = json!({"bookingReference": reference, "eventId": to.event.id.to_string(), "eventDate": date});
    Problem::new(ErrorCode::TicketVoid, detail).with("movedTo", moved)
}

/// Returns the refusal of an old code, with the reason for its replacement if that is known.
async fn replaced_problem(app: &App, id: TicketId, version: u32) -> Problem {
    let order = find::order_of_ticket(app, id).await;
    let (reason, detail) = match order.map(|it| it.value.access.cause(id.item().into(), version)) {
        Ok(ReplacementCause::Transferred) => ("TRANSFERRED", "the ticket was passed on"),
        Ok(ReplacementCause::Renewed) => ("NEW_CODES", "the ticket got a new code on request"),
        Ok(ReplacementCause::AddressChanged) => (
            "ADDRESS_CHANGED",
            "the ticket got a new code when the buyer's email address was changed",
        ),
        Ok(ReplacementCause::Recalled) => {
            ("RECALLED", "the organiser returned the ticket to its buyer")
        }
        Ok(_) | Err(_) => {
            return Problem::new(ErrorCode::TicketReplaced, "the ticket has a newer code");
        }
    };
    Problem::new(ErrorCode::TicketReplaced, detail).with("reason", json!(reason))
}

async fn check_out(
    call: &Call,
    scan: DoorScan<'_>,
    seen_ms: Option<u64>,
) -> Result<StaffTicket, Problem> {
    let Call { app, caller, request } = call;
    let (Payload { ticket: id, version, .. }, booking) = resolve_scan(call, scan).await?;
    if Ticket::find_stored(&booking, id).is_some_and(|it| it.place.version() != version) {
        return Err(Box::pin(replaced_problem(app, id, version)).await);
    }
    let place = id.item().into();
    let key = request.key();
    let mut out =
        app.inventory.check_out_ticket(booking.id, place, seen_ms, caller.user, key).await;
    // Under cluster version 1 the visitor must still be able to come back. Its nodes don't know the command.
    if let Some(ErrorCode::UpgradeNotFinalized | ErrorCode::Malformed) =
        out.as_ref().err().and_then(Error::code)
    {
        out = app.inventory.unredeem_ticket(booking.id, place, caller.user, key).await;
    }
    Ok(StaffTicket { id, booking: out? })
}

/// Undoes an admission that was a mistake.
pub async fn undo(
    call: &Call,
    ticket: StaffTicket,
    event: Option<&str>,
) -> Result<StaffTicket, Problem> {
    let Call { app, caller, request } = call;
    let StaffTicket { id, booking: Answered { value: ref booking, at } } = ticket;
    if let Some(admission) = Ticket::find_stored(booking, id).and_then(|it| it.admission())
        && time::now(at).ms() > admission.at_ms.saturating_add(UNDO_WINDOW_MS)
        && !access::is_allowed_for_event(app, caller, Permission::Manage, booking.event).await?
    {
        let detail = "the admission is more than ten minutes old; only an organiser can undo it";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    if let Some(expected) = event {
        require_event(app, caller, booking.event, expected).await?;
    }
    // A retry of an undo that already succeeded must not undo a later admission.
    if request.repeatable && app.idempotency_cache.was_applied(request.key(), at).await? {
        return Ok(ticket);
    }
    let undone =
        app.inventory.unredeem_ticket(booking.id, id.item().into(), caller.user, request.key());
    let booking = match undone.await {
        Ok(undone) => undone,
        // The refusal may only mean that another server has just applied this same request.
        Err(refused) => {
            let now = access::booking_of_ticket(app, id, caller, Permission::Admit);
            Box::pin(app.idempotency_cache.replay_or_refuse(request, refused, now)).await?
        }
    };
    Ok(StaffTicket { id, booking })
}

/// Voids a ticket permanently.
pub async fn void(call: &Call, ticket: &StaffTicket, reason: &str) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let booking = ticket.booking.value.id;
    let place = ticket.id.item().into();
    let command = DateCommand::Void { place, reason: reason.to_owned() };
    Ok(apply_to_date(app, booking, command, caller.user.into(), request.key()).await?.booking.at)
}

/// Counts who came and who is inside. The shard takes the later of this server's clock and its own.
pub async fn attendance(app: &App, event: EventId) -> Result<Answered<Attendance>, Problem> {
    Ok(app.inventory.attendance(event, time::now_ms()).await?)
}

/// Returns the content of a code, if it is one of ours.
pub(super) fn read_code(app: &App, code: &str) -> Option<Payload> {
    (code.len() <= CODE_BYTES_MAX).then(|| app.tickets.read(code)).flatten()
}

/// A seat exchange invalidates codes that name the old seat.
pub(super) fn names_old_seat(stub: &Payload, booking: &Booking) -> bool {
    Ticket::find_stored(booking, stub.ticket)
        .is_some_and(|it| it.place.kind.seat_in_code() != stub.seat)
}

/// Returns the scanned ticket and its booking. Refuses tickets for another event.
async fn resolve_scan(call: &Call, scan: DoorScan<'_>) -> Result<(Payload, Booking), Problem> {
    let Call { app, caller, .. } = call;
    let expected = scan.expected_event(caller);
    let event_id = expected.as_deref();
    let stub = match scan.ticket {
        Presented::Code { code, looks_like_card } => {
            ticket_by_code(app, caller, code, looks_like_card, event_id).await?
        }
        Presented::TicketId(id) => {
            let found = StaffTicket::find(app, id.trim(), caller, Permission::Admit).await?;
            let (booking, place) = (&found.booking.value, found.id.item().into());
            match Ticket::find_stored(booking, found.id) {
                Some(ticket) => code_payload(ticket),
                None => {
                    return Err(
                        explain_move(app, booking.id, Some(place), Refusal::Void.into()).await
                    );
                }
            }
        }
        Presented::BookingReference(reference) => {
            ticket_by_reference(app, caller, reference, event_id).await?
        }
    };
    if let Some(id) = event_id {
        require_event(app, caller, stub.event, id).await?;
    }
    let found = access::booking_of_ticket(app, stub.ticket, caller, Permission::Admit).await?;
    after_restore::check_booking(app, &found).await;
    let booking = found.value;
    load::payment_mode(app).check(&booking, stub.test)?;
    // After an exchange, a reference stands for a new ticket, which the repeat of an earlier scan must not use up.
    let is_for_earlier = matches!(scan.ticket, Presented::BookingReference(_))
        && Box::pin(earlier_scans(call, booking.id)).await?.iter().any(|it| it.0 != stub.ticket);
    if is_for_earlier || names_old_seat(&stub, &booking) || booking.event != stub.event {
        return Err(Problem::new(
            ErrorCode::TicketReplaced,
            "the ticket was exchanged for another seat",
        )
        .with("reason", json!("EXCHANGED")));
    }
    Ok((stub, booking))
}

async fn ticket_by_code(
    app: &App,
    caller: &Caller,
    code: &str,
    looks_like_card: bool,
    event: Option<&str>,
) -> Result<Payload, Problem> {
    match (read_code(app, code), event) {
        (Some(stub), _) => Ok(stub),
        (None, Some(event)) => Box::pin(ticket_by_old_barcode(app, caller, code, event)).await,
        (None, None) if looks_like_card => {
            let detail = "the code looks like a card number; the barcode of an imported ticket needs eventId";
            Err(Problem::new(ErrorCode::CardNumberRefused, detail))
        }
        (None, None) => Err(invalid_code(code)),
    }
}

/// Finds an imported ticket by the barcode that another system printed. Such a code does not name its event.
async fn ticket_by_old_barcode(
    app: &App,
    caller: &Caller,
    code: &str,
    event: &str,
) -> Result<Payload, Problem> {
    // Everybody else learns nothing about which barcodes exist.
    let Ok(event) = find::event_id(event) else { return Err(invalid_code(code)) };
    match access::is_allowed_for_event(app, caller, Permission::Admit, event).await {
        Ok(true) => {}
        Err(problem) if problem.code() != ErrorCode::EventNotFound => return Err(problem),
        Ok(false) | Err(_) => return Err(invalid_code(code)),
    }
    let found = old_barcodes::resolve(app, event, &[code]).await?;
    found.into_iter().flatten().next().ok_or_else(|| invalid_code(code))
}

fn invalid_code(code: &str) -> Problem {
    let detail = if tickets::looks_like_code(code) {
        "the ticket code is invalid or was misread; codes are case-sensitive, so check the scanner's keyboard settings"
    } else {
        "the code is not a ticket code of this shop"
    };
    Problem::new(ErrorCode::TicketNotFound, detail)
}

/// Finds a booking by its reference and returns its only ticket. If it has several, the request
/// must name one: otherwise a retry would admit the next ticket.
async fn ticket_by_reference(
    app: &App,
    caller: &Caller,
    reference: &str,
    event: Option<&str>,
) -> Result<Payload, Problem> {
    let booking = access::booking(app, reference.trim(), caller, Permission::Admit).await?.value;
    if let Some(id) = event {
        require_event(app, caller, booking.event, id).await?;
    }
    let tickets: Vec<_> = Ticket::as_stored(&booking).filter(Ticket::is_issued).collect();
    match tickets.as_slice() {
        [] => {
            let void = Problem::new(ErrorCode::TicketVoid, "the booking has no valid ticket");
            Err(explain_move(app, booking.id, None, void).await)
        }
        // The reference must not admit a buyer who has transferred the ticket to somebody else.
        [only] if only.is_with_buyer() => Ok(code_payload(*only)),
        _ => {
            let layout = find::layout_for(app, &booking).await?;
            let ticket = |ticket: &Ticket<'_>| {
                let place = ticket.place;
                json!({
                    "ticketId": ticket.id().to_string(),
                    "seat": SeatLabel::of_place(&layout, place.kind),
                    "ticketType": ticket_type_name(place.ticket_type),
                    "status": ticket.status_for(booking.user),
                })
            };
            let listed: Vec<_> = tickets.iter().map(ticket).collect();
            let detail =
                "is required: choose one of `tickets`, and send it instead of the reference";
            Err(Problem::field("ticketId", detail).with("tickets", json!(listed)))
        }
    }
}

/// Refuses a ticket whose `event` is not the one that the door expects.
async fn require_event(
    app: &App,
    caller: &Caller,
    event: EventId,
    expected: &str,
) -> Result<(), Problem> {
    if find::event_id(expected)? == event {
        return Ok(());
    }
    // Reveal the ticket's event only to callers who may admit visitors to the expected event.
    access::event(app, expected, caller, Permission::Admit).await?;
    let detail = "the ticket is for another event; nothing was changed";
    let problem = Problem::new(ErrorCode::TicketOfAnotherEvent, detail);
    let problem = problem.with("eventId", json!(event.to_string()));
    // The name of the ticket's event helps door staff, but is left out if it can't be read.
    let Ok(other) = app.cached_event(event).await else { return Err(problem) };
    let problem = problem.with("eventName", json!(other.spec.name));
    Err(problem.with("eventDate", json!(time::rfc3339(other.spec.date_ms))))
}
