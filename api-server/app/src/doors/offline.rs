//! Scans that doors made offline, and upload later.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_documents::tickets::Payload;
use api_domain::movements::is_voided_by_chargeback;
use futures_util::{StreamExt, TryStreamExt, stream};
use rowlock_client::Position;
use rowlock_client::doors::{Scan, ScanOutcome};
use rowlock_client::types::{Booking, EventId, TicketId};
use rowlock_proto::ErrorCode;

use crate::access::find;
use crate::access::load::payment_mode;
use crate::app::{App, Call};
use crate::doors::admission::{names_old_seat, read_code};
use crate::doors::old_barcodes;
use crate::request::Request;

/// Maximum concurrent booking lookups.
const CONCURRENT_LOOKUPS_MAX: usize = 16;
/// A version that no ticket has. Until cluster version 5 is in force, the cluster would accept a ticket whose whole price
/// was charged back, so its scan is sent with this one. The cluster then recognises a repeat, or else records a conflict
/// without using up the ticket.
const VOID_VERSION: u32 = u32::MAX;

#[derive(Clone, Copy, Debug)]
pub struct UploadedScan<'a> {
    pub id: &'a str,
    pub code: &'a str,
    pub door: &'a str,
    pub seen_ms: u64,
}

#[derive(Debug)]
pub struct Verdict {
    pub outcome: ScanOutcome,
    pub ticket: Option<TicketId>,
    /// The ticket's event, if it is not the door's.
    pub other_event: Option<EventId>,
}

/// Returns a verdict for each scan, and the position of the command unless all were refused without one.
pub async fn merge(
    call: &Call,
    event: EventId,
    scans: &[UploadedScan<'_>],
) -> Result<(Vec<Verdict>, Option<Position>), Problem> {
    let Call { app, caller, request } = call;
    let stubs = read_codes(app, event, scans).await?;
    let bookings = find_bookings(app, event, &stubs).await?;
    let mut verdicts = Vec::with_capacity(scans.len());
    let mut submitted = BTreeMap::new();
    for (scan, stub) in scans.iter().zip(stubs) {
        let other_event = stub.map(|stub| stub.event).filter(|&other| other != event);
        let mut verdict = Verdict { outcome: ScanOutcome::Unknown, ticket: None, other_event };
        if let Some(stub) = stub.filter(|_| other_event.is_none())
            && let Some(booking) = bookings.get(&stub.ticket)
        {
            verdict.ticket = Some(stub.ticket);
            if payment_mode(app).check(booking, stub.test).is_err() {
                verdict.outcome = ScanOutcome::Void;
            } else if names_old_seat(&stub, booking) {
                verdict.outcome = ScanOutcome::Replaced;
            } else {
                let is_void = is_voided_by_chargeback(booking);
                if is_void {
                    verdict.outcome = ScanOutcome::Void;
                }
                let scan = Scan {
                    key: Request::of_scan(&caller.subject, scan.id).key(),
                    booking: booking.id,
                    place: stub.ticket.item().into(),
                    version: if is_void { VOID_VERSION } else { stub.version },
                    door: scan.door.to_owned(),
                    seen_ms: scan.seen_ms,
                };
                submitted.insert(verdicts.len(), scan);
            }
        }
        verdicts.push(verdict);
    }
    if submitted.is_empty() {
        return Ok((verdicts, None));
    }
    let (indexes, scans): (Vec<_>, Vec<_>) = submitted.into_iter().unzip();
    let merged = app.inventory.merge_scans(event, scans, caller.user, request.key()).await;
    let merged = merged.map_err(|error| Problem::of_event(error, event))?;
    for (index, outcome) in indexes.into_iter().zip(merged.value) {
        let verdict = &mut verdicts[index];
        if verdict.outcome != ScanOutcome::Void || outcome == ScanOutcome::Repeat {
            verdict.outcome = outcome;
        }
    }
    Ok((verdicts, Some(merged.at)))
}

/// Decodes our own codes, and looks up the others among the event's old barcodes and season cards.
async fn read_codes(
    app: &App,
    event: EventId,
    scans: &[UploadedScan<'_>],
) -> Result<Vec<Option<Payload>>, Problem> {
    let mut stubs: Vec<_> = scans.iter().map(|scan| read_code(app, scan.code)).collect();
    let unread =
        scans.iter().map(|scan| scan.code).zip(&mut stubs).filter(|(_, stub)| stub.is_none());
    let (codes, unread): (Vec<_>, Vec<_>) = unread.unzip();
    if !codes.is_empty() {
        let found = old_barcodes::resolve(app, event, &codes).await?;
        unread.into_iter().zip(found).for_each(|(stub, found)| {
            *stub = found.map(|found| found.payload);
        });
    }
    Ok(stubs)
}

/// Returns the bookings of the scanned tickets, by ticket id.
async fn find_bookings(
    app: &App,
    event: EventId,
    stubs: &[Option<Payload>],
) -> Result<BTreeMap<TicketId, Booking>, Problem> {
    let ours = stubs.iter().flatten().filter(|stub| stub.event == event);
    let tickets: BTreeSet<TicketId> = ours.map(|stub| stub.ticket).collect();
    let looked_up = stream::iter(tickets).map(|ticket| async move {
        match find::booking_of_ticket(app, ticket).await {
            Ok(found) => Ok(Some((ticket, found.value))),
            Err(problem) if problem.code == ErrorCode::TicketNotFound => Ok(None),
            Err(problem) => Err(problem),
        }
    });
    let found: Vec<_> = looked_up.buffer_unordered(CONCURRENT_LOOKUPS_MAX).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}
