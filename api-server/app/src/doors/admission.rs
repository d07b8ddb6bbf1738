//! Admission at the door: redeems each ticket once, checks visitors out, and undoes mistakes.
//!
//! The repeat of a scan succeeds even if its ticket was refunded or replaced since (P4). That answer only reads, and
//! needs the same caller, key and ticket. So it admits nobody, and any other scan of that ticket is still refused.

use api_base::problem::Problem;
use api_base::time;
use api_documents::tickets::{self, Payload};
use api_domain::card::CardRefusal;
use api_domain::movements::is_voided_by_chargeback;
use api_domain::moves::was_moved;
use api_domain::places::{PlaceKind, ticket_item, ticket_type_name};
use api_domain::purchase::DateCommand;
use api_domain::ticket::{Refusal, Ticket};
use rowlock_client::buyers::ReplacementCause;
use rowlock_client::doors::{Attendance, RecordedScan};
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, TicketId};
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::holding::StaffTicket;
use crate::access::{self, Permission, find, load, moves, purchases};
use crate::app::{App, Call, Unchecked};
use crate::doors::cards::{KnownCard, Subscriber};
use crate::doors::lost_tickets;
use crate::doors::names::read_name;
use crate::doors::old_barcodes::{self, Resolved};
use crate::identity::caller::Caller;
use crate::layout::SeatLabel;
use crate::money::payment::after_restore;
use crate::operations;
use crate::purchase::apply_to_date;
use crate::request::Request;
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
    /// The version that the door's list has of a ticket that is named by its id.
    pub listed_version: Option<u32>,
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
        Err(problem) => Box::pin(answer_refused(call, scan, problem)).await,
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
        Err(problem) => Box::pin(answer_refused(call, scan, problem)).await,
        scanned => scanned,
    }
}

async fn answer_refused(
    call: &Call,
    scan: DoorScan<'_>,
    problem: Problem,
) -> Result<Scanned, Problem> {
    match Box::pin(repeat_or_refuse(call, scan, problem)).await {
        Err(problem) => Err(Box::pin(name_subscriber(call, scan, problem)).await),
        repeated => repeated,
    }
}

/// Adds the name, the seat and any chargeback to the refusal of a season card, since door staff can't read them from its
/// code. They are left out if they can't be read.
async fn name_subscriber(
    Call { app, caller, .. }: &Call,
    scan: DoorScan<'_>,
    mut problem: Problem,
) -> Problem {
    let Presented::Code { code, .. } = scan.ticket else { return problem };
    // Any other status means that the code is unknown, or that the cluster can't answer.
    if problem.status().as_u16() != 409 {
        return problem;
    }
    let event = scan.expected_event(caller);
    let found = ticket_by_code(app, caller, code, false, event.as_deref()).await;
    let Ok(Resolved { payload, card: Some(card) }) = found else { return problem };

    if card.is_charged_back && card.refusal.is_none() && problem.code() == ErrorCode::TicketVoid {
        problem = problem.with("cardReason", json!(CardRefusal::ChargedBack.name()));
    }

    let name = match card.subscriber {
        Subscriber::Named(name) => name,
        Subscriber::Account(user) => {
            read_name(app, user).await.map(|(_, name)| name).unwrap_or_default()
        }
    };
    if !name.is_empty() {
        problem = problem.with("name", json!(name));
    }
    if let (Some(place), Ok(layout)) = (card.place, find::layout_of(app, payload.event).await) {
        problem = problem.with("seat", json!(SeatLabel::of_place(&layout, place)));
    }
    problem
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
    let event = scan.expected_event(caller);
    let mut is_card = false;
    let (named, booking) = match scan.ticket {
        Presented::Code { code, looks_like_card } => {
            let found =
                ticket_by_code(app, caller, code, looks_like_card, event.as_deref()).await?;
            let id = found.payload.ticket;
            is_card = found.card.is_some();
            (Some(id), access::booking_of_ticket(app, id, caller, Permission::Admit).await?)
        }
        Presented::TicketId(id) => {
            let found = StaffTicket::find(app, id.trim(), caller, Permission::Admit).await?;
            (Some(found.id), found.booking)
        }
        Presented::BookingReference(reference) => {
            (None, booking_by_reference(app, caller, reference, event.as_deref()).await?)
        }
    };
    // A reference names no ticket of a booking that has several.
    let is_single = Ticket::as_stored(&booking.value).filter(Ticket::is_issued).count() <= 1;
    let mut earlier = earlier_scans(call, booking.value.id).await?.into_iter();
    // A card may have followed an exchange since.
    let is_exchanged =
        |id: TicketId| is_card && booking.value.extras.gone.contains(&id.item().into());
    let is_meant = |id: TicketId| named.map_or(is_single, |named| named == id || is_exchanged(id));
    let (ticket, first) = earlier.find(|it| is_meant(it.0)).ok_or(problem)?;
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

/// Returns the tickets that this request has scanned before.
async fn earlier_scans(
    Call { app, request, .. }: &Call,
    id: BookingId,
) -> Result<Vec<(TicketId, RecordedScan)>, Error> {
    let scans = app.inventory.recorded_scans(id, request.key()).await?.value;
    Ok(scans.into_iter().map(|it| (id.ticket(ticket_item(it.place)), it)).collect())
}

async fn admit(call: &Call, scan: DoorScan<'_>) -> Result<StaffTicket, Problem> {
    let Call { app, caller, request } = call;
    let (Payload { ticket: id, version, .. }, booking) = resolve_scan(call, scan, Way::In).await?;

    // Until cluster version 5 is in force, the cluster would admit a ticket whose whole price was charged back.
    if is_voided_by_chargeback(&booking) {
        let place = Some(id.item().into());
        return Err(Box::pin(explain_move(app, booking.id, place, Refusal::Void.into())).await);
    }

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
            // A door that could not read the code itself needs the id to remember the refusal.
            let problem = explain_move(app, booking.id, Some(id.item().into()), error.into()).await;
            Err(problem.with("ticketId", json!(id.to_string())))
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
    let cause = order.map(|it| it.value.access.cause(id.item().into(), version));
    match cause.ok().and_then(describe_cause) {
        Some((reason, detail)) => {
            Problem::new(ErrorCode::TicketReplaced, detail).with("reason", json!(reason))
        }
        None => Problem::new(ErrorCode::TicketReplaced, "the ticket has a newer code"),
    }
}

/// Returns the published name of a cause, and its description.
const fn describe_cause(cause: ReplacementCause) -> Option<(&'static str, &'static str)> {
    Some(match cause {
        ReplacementCause::Transferred => ("TRANSFERRED", "the ticket was passed on"),
        ReplacementCause::Renewed => ("NEW_CODES", "the ticket got a new code on request"),
        ReplacementCause::AddressChanged => (
            "ADDRESS_CHANGED",
            "the ticket got a new code when the buyer's email address was changed",
        ),
        ReplacementCause::Recalled => {
            ("RECALLED", "the organiser returned the ticket to its buyer")
        }
        _ => return None,
    })
}

async fn card_problem(app: &App, card: &KnownCard, refusal: &CardRefusal) -> Problem {
    let detail = match refusal {
        CardRefusal::Replaced => "the season card was replaced by a newer one",
        CardRefusal::Ended => "the season card has ended for this date; its ticket has a new code",
        CardRefusal::WithFriend => "the season card's ticket for this date was passed on",
        CardRefusal::Refunded => "the season card's ticket for this date was refunded",
        CardRefusal::Moved => "the season card's ticket was moved to another date",
        CardRefusal::Exchanged => {
            "the season card's seat was exchanged for this date, and the card stands for no new one"
        }
        CardRefusal::ChargedBack => "a chargeback has made the season card's ticket void",
        CardRefusal::Ticket(refusal) => return refusal.clone().into(),
    };

    let mut problem = Problem::new(refusal.code(), detail);
    if *refusal == CardRefusal::Moved {
        problem = explain_move(app, card.booking, Some(card.ticket.item().into()), problem).await;
    }
    if let Some((reason, _)) = describe_cause(card.cause) {
        problem = problem.with("reason", json!(reason));
    }
    problem.with("cardReason", json!(refusal.name()))
}

/// Returns the time to record for an exit that `door` saw while it was offline.
///
/// A door that uploads an admission with [`redeem`] can't date it, so its exit seems to come first. At an event with several
/// days, such an admission may instead be that of another day.
async fn exit_ms(
    app: &App,
    (booking, id): (&Booking, TicketId),
    door: &str,
    seen_ms: u64,
) -> Result<u64, Error> {
    let admission = Ticket::find_stored(booking, id).and_then(|it| it.admission());
    let own_later = admission.filter(|it| it.door == door && it.at_ms > seen_ms);
    let Some(admitted_ms) = own_later.map(|it| it.at_ms) else { return Ok(seen_ms) };

    let capacities = app.inventory.terms_summary(booking.event).await?.value.capacities;
    let has_days = capacities.iter().any(|(it, _)| it.day.is_some());
    Ok(if has_days { seen_ms } else { admitted_ms })
}

/// Returns the version of the code with which a ticket's visitor came in, if it was replaced while they were inside.
async fn entry_version(
    app: &App,
    booking: BookingId,
    ticket: TicketId,
) -> Result<Option<u32>, Error> {
    Ok(app.inventory.order(booking).await?.value.access.entry_version(ticket.item().into()))
}

async fn check_out(
    call: &Call,
    scan: DoorScan<'_>,
    seen_ms: Option<u64>,
) -> Result<StaffTicket, Problem> {
    let Call { app, caller, request } = call;
    let (Payload { ticket: id, version, .. }, booking) = resolve_scan(call, scan, Way::Out).await?;
    if Ticket::find_stored(&booking, id).is_some_and(|it| it.place.version() != version)
        && Box::pin(entry_version(app, booking.id, id)).await? != Some(version)
    {
        return Err(Box::pin(replaced_problem(app, id, version)).await);
    }
    let seen_ms = match seen_ms {
        Some(seen_ms) => Some(Box::pin(exit_ms(app, (&booking, id), scan.door, seen_ms)).await?),
        None => None,
    };

    let place = id.item().into();
    let booking = app
        .inventory
        .check_out_ticket(booking.id, place, seen_ms, caller.user, request.key())
        .await?;
    Ok(StaffTicket { id, booking })
}

/// Undoes an admission that was a mistake. With `scan_id`, only the admission of that scan is undone.
pub async fn undo(
    call: &Call,
    ticket: StaffTicket,
    event: Option<&str>,
    scan_id: Option<&str>,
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
    if let Some(scan_id) = scan_id
        && !Box::pin(is_current_admission(call, booking.id, id, scan_id)).await?
    {
        return Box::pin(repeat_or_refuse_undo(call, booking.id, id)).await;
    }

    // The cluster checks the scan again, since another may have admitted the ticket meanwhile. It can't until the upgrade
    // is finalised.
    let (place, by, key) = (id.item().into(), caller.user, request.key());
    let undone = match scan_id.map(|scan_id| Request::of_scan(&caller.subject, scan_id).key()) {
        Some(scan) if operations::is_available(app, id.slot()).await? => {
            app.inventory.undo_admission(booking.id, place, scan, by, key).await
        }
        Some(_) | None => app.inventory.unredeem_ticket(booking.id, place, by, key).await,
    };
    let booking = match undone {
        Ok(undone) => undone,
        // The refusal may only mean that another server has just applied this same request.
        Err(refused) => {
            let now = access::booking_of_ticket(app, id, caller, Permission::Admit);
            Box::pin(app.idempotency_cache.replay_or_refuse(request, refused, now)).await?
        }
    };
    Ok(StaffTicket { id, booking })
}

/// True if the caller's scan made the ticket's current admission.
async fn is_current_admission(
    Call { app, caller, .. }: &Call,
    booking: BookingId,
    ticket: TicketId,
    scan_id: &str,
) -> Result<bool, Error> {
    let key = Request::of_scan(&caller.subject, scan_id).key();
    let scans = app.inventory.recorded_scans(booking, key).await?.value;

    let is_current =
        |scan: &RecordedScan| scan.at_ms != 0 && booking.ticket(ticket_item(scan.place)) == ticket;
    Ok(scans.iter().any(is_current))
}

/// Answers the undo of a scan that has no current admission. It succeeds only if this same request ended the admission.
async fn repeat_or_refuse_undo(
    call: &Call,
    booking: BookingId,
    id: TicketId,
) -> Result<StaffTicket, Problem> {
    let Call { app, caller, .. } = call;
    let is_repeat = earlier_scans(call, booking).await?.iter().any(|it| it.0 == id);
    let current = access::booking_of_ticket(app, id, caller, Permission::Admit).await?;
    if is_repeat {
        return Ok(StaffTicket { id, booking: current });
    }

    let ticket = Ticket::find_stored(&current.value, id).ok_or(Refusal::Void)?;
    let Some(other) = ticket.admission() else {
        return Err(Problem::new(ErrorCode::TicketNotRedeemed, "the ticket is not redeemed"));
    };
    Err(Refusal::Used { at_ms: other.at_ms, door: other.door.to_owned() }.into())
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

/// The direction in which a visitor passes the door.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    In,
    Out,
}

/// Returns the version that a refused season card stands for at an exit. It has one if it ended while its visitor was inside.
async fn exit_version(app: &App, card: &KnownCard, way: Way) -> Result<Option<u32>, Error> {
    let has_ended = matches!(card.refusal, Some(CardRefusal::Replaced | CardRefusal::Ended));
    if way == Way::In || !has_ended {
        return Ok(None);
    }
    entry_version(app, card.booking, card.ticket).await
}

/// Returns the scanned ticket and its booking. Refuses tickets for another event.
async fn resolve_scan(
    call: &Call,
    scan: DoorScan<'_>,
    way: Way,
) -> Result<(Payload, Booking), Problem> {
    let Call { app, caller, .. } = call;
    let expected = scan.expected_event(caller);
    let event_id = expected.as_deref();
    let mut may_have_followed = matches!(scan.ticket, Presented::BookingReference(_));
    let stub = match scan.ticket {
        Presented::Code { code, looks_like_card } => {
            let mut found = ticket_by_code(app, caller, code, looks_like_card, event_id).await?;
            if let Some(card) = &found.card {
                if let Some(refusal) = &card.refusal {
                    match Box::pin(exit_version(app, card, way)).await? {
                        Some(version) => found.payload.version = version,
                        None => return Err(Box::pin(card_problem(app, card, refusal)).await),
                    }
                }
                may_have_followed = card.may_have_followed;
            }
            found.payload
        }
        Presented::TicketId(id) => {
            let found = StaffTicket::find(app, id.trim(), caller, Permission::Admit).await?;
            let (booking, place) = (&found.booking.value, found.id.item().into());
            match Ticket::find_stored(booking, found.id) {
                Some(ticket) => {
                    let current = code_payload(ticket);
                    Payload { version: scan.listed_version.unwrap_or(current.version), ..current }
                }
                None => {
                    return Err(
                        explain_move(app, booking.id, Some(place), Refusal::Void.into()).await
                    );
                }
            }
        }
        Presented::BookingReference(reference) => {
            Box::pin(ticket_by_reference(app, caller, reference, event_id)).await?
        }
    };
    if let Some(id) = event_id {
        require_event(app, caller, stub.event, id).await?;
    }
    let found = match access::booking_of_ticket(app, stub.ticket, caller, Permission::Admit).await {
        Ok(found) => found,
        Err(problem) => {
            return Err(Box::pin(lost_tickets::explain(app, caller, &stub, problem)).await);
        }
    };
    after_restore::check_booking(app, &found).await;
    let booking = found.value;
    load::payment_mode(app).check(&booking, stub.test)?;
    // After an exchange, a reference or a card stands for a new ticket, which the repeat of an earlier scan must not use up.
    let is_for_earlier = may_have_followed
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
) -> Result<Resolved, Problem> {
    match (read_code(app, code), event) {
        (Some(payload), _) => Ok(Resolved { payload, card: None }),
        (None, Some(event)) => Box::pin(ticket_by_old_barcode(app, caller, code, event)).await,
        (None, None) if looks_like_card => {
            let detail = "the code looks like a card number; the barcode of an imported ticket needs eventId";
            Err(Problem::new(ErrorCode::CardNumberRefused, detail).with("field", json!("code")))
        }
        (None, None) => Err(invalid_code(code)),
    }
}

/// Finds a ticket by a season card, or by the barcode that another system printed. Such a code does not name its event.
async fn ticket_by_old_barcode(
    app: &App,
    caller: &Caller,
    code: &str,
    event: &str,
) -> Result<Resolved, Problem> {
    // Everybody else learns nothing about which barcodes exist.
    let Ok(event) = find::event_id(event) else { return Err(invalid_code(code)) };
    if !may_admit_to(app, caller, event).await? {
        return Err(invalid_code(code));
    }
    let found = old_barcodes::resolve(app, event, &[code]).await?;
    found.into_iter().flatten().next().ok_or_else(|| invalid_code(code))
}

/// False also if the event does not exist.
async fn may_admit_to(app: &App, caller: &Caller, event: EventId) -> Result<bool, Problem> {
    match access::is_allowed_for_event(app, caller, Permission::Admit, event).await {
        Err(problem) if problem.code() == ErrorCode::EventNotFound => Ok(false),
        allowed => allowed,
    }
}

fn invalid_code(code: &str) -> Problem {
    let detail = if tickets::looks_like_code(code) {
        "the ticket code is invalid or was misread; codes are case-sensitive, so check the scanner's keyboard settings"
    } else {
        "the code is not a ticket code of this shop"
    };
    Problem::new(ErrorCode::TicketNotFound, detail)
}

/// Finds a booking by its reference. A season card has the reference of its first date, so on another date that stands for
/// the buyer's booking of that date.
async fn booking_by_reference(
    app: &App,
    caller: &Caller,
    reference: &str,
    event: Option<&str>,
) -> Result<Answered<Booking>, Problem> {
    let named = find::order(app, reference.trim()).await;

    if let (Ok(named), Some(Ok(event))) = (&named, event.map(find::event_id))
        && named.value.ledger.season.is_some()
        && (named.value.event != event || named.value.state == BookingState::Refunded)
        // A door link has no right to the first date.
        && may_admit_to(app, caller, event).await?
    {
        let purchase = purchases::of(app, named.value.clone()).await?;
        if let Some(id) = purchase.buyers_booking_of(event).map(|order| order.id) {
            return Ok(app.inventory.booking(id).await?);
        }
    }

    let named = named.map(|named| named.map(|order| order.booking));
    access::require_booking(app, named, caller, Permission::Admit).await
}

/// Finds a booking by its reference and returns its only ticket. If it has several, the request
/// must name one: otherwise a retry would admit the next ticket.
async fn ticket_by_reference(
    app: &App,
    caller: &Caller,
    reference: &str,
    event: Option<&str>,
) -> Result<Payload, Problem> {
    let booking = booking_by_reference(app, caller, reference, event).await?.value;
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
