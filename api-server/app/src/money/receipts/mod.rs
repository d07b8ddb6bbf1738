//! Receipts and credit notes: what was sold, by whom, to whom, and what was paid.
//!
//! ```text
//!   booking --content.rs--> receipt content --stored--> the event's shard: the first of each stays
//!                                            '--numbered--> the seller's shard --pdf.rs--> PDF
//! ```
//!
//! A receipt is issued when the receipts of its booking are first requested. The client crate calls a receipt a
//! `Paper`. The code handles these failures:
//! - The server dies between the two shards: the receipt is stored before it is numbered, so no number lacks a receipt,
//!   and the next request completes it.
//! - Two servers issue the same receipt, or a request comes again: the first one stays, and has one number.
//! - The event is rescheduled, the organisation renamed, or places are returned: the receipt stores its final text, so
//!   it doesn't change.
//! - A chargeback cuts a refund that has its credit note, and is reversed: the next credit note deducts the first.
//! - A restore keeps a number and loses its receipt, since their shards were saved at different moments: a receipt that
//!   is stored after a restore is numbered under a key of its own, so it can't inherit that number.

mod content;
mod lines;
mod moved;
mod pdf;
pub mod statement;

use crate::download::Download;
use api_base::query::Query;
use api_domain::movements;
use api_domain::owner::StoredOrder;
use rowlock_client::Answered;
use rowlock_client::ledger::Ledger;
use rowlock_client::money::Paper;
use rowlock_client::types::{Booking, BookingId, Event, EventId, OrganisationId};
use rowlock_proto::ErrorCode;
use rowlock_proto::backup::restores;

use api_base::problem::Problem;
use api_base::time;

pub(crate) use self::content::Content;
pub use self::content::Subject;
use self::lines::{History, Notes, RefundNote};
use crate::access::find;
use crate::app::App;
use crate::money::bill;
use crate::tickets::printed;

/// A refund's note is stored at this key plus the refund's number. The keys of receipts are lower.
const FIRST_NOTE: u32 = 3 << 16;
/// Limit of notes of one booking, which share its room with the receipts.
const NOTES_MAX: u32 = 128;

/// A receipt that has its number.
#[derive(Debug)]
pub struct Issued {
    pub subject: Subject,
    /// The receipt's number, such as `2026-00017`.
    pub number: String,
    /// Number of the receipt that a credit note is for.
    pub corrects: Option<String>,
    pub content: Content,
}

impl Issued {
    /// Prints the receipt of a booking for `event`. Only the logo is not stored with it: that is the seller's current one.
    pub async fn pdf(self, app: &App, event: EventId) -> Result<Vec<u8>, Problem> {
        let organisation = app.cached_event(event).await?.spec.organisation;
        let logo = printed::logo(app, &app.brand(organisation).await).await;
        app.render(move || pdf::pdf(&self, logo.as_ref())).await
    }
}

/// Returns the organisation that numbers the event's receipts. 0 stands for the operator of this server.
fn seller_id_of(event: &Event) -> OrganisationId {
    event.spec.organisation.unwrap_or(OrganisationId(0))
}

/// Returns true if the event's seller is known.
fn has_seller(app: &App, event: &Event) -> bool {
    event.spec.organisation.is_some() || !app.seller.is_empty()
}

/// Returns the payments and refunds of a booking that get a receipt.
pub fn subjects(app: &App, booking: &Booking, ledger: &Ledger, event: &Event) -> Vec<Subject> {
    let due =
        if has_seller(app, event) { content::due_receipts(booking, ledger) } else { Vec::new() };
    due.into_iter().map(|due| due.subject).collect()
}

/// Returns the key under which a receipt is numbered.
fn number_key(subject: Subject, content: &Content) -> u32 {
    // The keys of subjects have 18 bits.
    subject.key() | (u32::from(content.restores) << 20)
}

/// Returns all receipts of a booking, in the order of their subjects. Issues those that are due. A booking that
/// was sold without money has none.
pub async fn of_order(app: &App, found: &Answered<StoredOrder>) -> Result<Vec<Issued>, Problem> {
    let StoredOrder { booking, ledger, .. } = &found.value;
    let event = find::event_with(app, &found.value).await?;
    let due = content::due_receipts(booking, ledger);
    if due.is_empty() {
        return if booking.state.was_sold() { Ok(Vec::new()) } else { Err(nothing_paid_problem()) };
    }
    if !has_seller(app, &event) {
        let what = "receipts are unavailable because no seller is configured; the operator must set `seller`";
        return Err(Problem::new(ErrorCode::BookingStateConflict, what));
    }
    let stored = app.inventory.not_before(found.at).papers(booking.id).await?.value;
    let seller = seller_id_of(&event);
    // Numbering is safe to repeat, so a first receipt needs no look at the numbers before it.
    let is_first = stored.is_empty();
    let receipts = store_missing_receipts(app, (found, stored), &event, &due).await?;
    let mut numbers = match is_first {
        true => Vec::new(),
        false => app.inventory.receipt_numbers(seller, booking.id).await?.value,
    };
    let has_number = |place| numbers.iter().any(|it| it.place == place);
    let rest: Vec<_> =
        receipts.iter().filter(|(it, content)| !has_number(number_key(*it, content))).collect();

    let mut numbered_at = None;
    for (subject, content) in rest {
        let receipt = (booking.id, number_key(*subject, content));
        numbered_at = Some(app.inventory.number_paper(seller, receipt, content.year()).await?.at);
    }
    if let Some(at) = numbered_at {
        numbers = app.inventory.not_before(at).receipt_numbers(seller, booking.id).await?.value;
    }

    let number_of = |subject: Subject, content: &Content| {
        let number = numbers.iter().find(|it| it.place == number_key(subject, content));
        number.map(ToString::to_string)
    };
    let sale = receipts.iter().find(|(subject, _)| *subject == Subject::Sale);
    let sale = sale.and_then(|(subject, content)| number_of(*subject, content));
    let issued = receipts.into_iter().filter_map(|(subject, content)| {
        let corrects = sale.clone().filter(|_| matches!(subject, Subject::Refund(_)));
        Some(Issued { subject, number: number_of(subject, &content)?, corrects, content })
    });
    Ok(issued.collect())
}

/// Returns the receipts that are stored with a booking, without issuing any.
pub(crate) async fn stored(
    app: &App,
    booking: &Booking,
) -> Result<Vec<(Subject, Content)>, Problem> {
    decode_receipts(app.inventory.papers(booking.id).await?.value)
}

fn nothing_paid_problem() -> Problem {
    Problem::new(ErrorCode::BookingStateConflict, "there is no receipt, since nothing was paid")
}

/// Records the lines that a refund took off the bill, and the fee that was kept, for its credit note. Call it after each command that
/// may have made a refund, with the booking before and after it. A failure only makes the credit note less detailed.
pub async fn note_refund(app: &App, before: &Booking, after: &Booking) {
    let number = u32::try_from(before.extras.refunds.len()).unwrap_or(u32::MAX);
    if after.extras.refunds.len() <= before.extras.refunds.len() || number >= NOTES_MAX {
        return;
    }
    let stored = async {
        let event = app.cached_event(before.event).await?;
        let layout = find::layout_for(app, before).await?;
        let fees = bill::load_fees_for_bill(app, before).await;
        let (_, language) = content::seller(app, &event).await?;
        let note = language.sync_scope(|| RefundNote::new(before, after, &layout, &fees));
        let content = serde_json::to_vec(&note).map_err(|error| serde_problem(&error))?;
        app.inventory.keep_paper(before.id, Paper { place: FIRST_NOTE + number, content }).await?;
        Ok::<_, Problem>(())
    };
    if let Err(problem) = Box::pin(stored).await {
        let (booking, code) = (before.id, problem.code().as_str());
        tracing::info!(%booking, code, "the credit note of a refund will not itemise its fees");
    }
}

/// Stores the receipts that are due for a paid booking. Call it before an exchange into more expensive places, because
/// afterwards the taxes can't be attributed to the individual payments.
pub async fn store_due(app: &App, id: BookingId) -> Result<(), Problem> {
    let found = &app.inventory.order_with_event(id).await?;
    let event = find::event_with(app, &found.value).await?;
    let StoredOrder { booking, ledger, .. } = &found.value;
    let due =
        if has_seller(app, &event) { content::due_receipts(booking, ledger) } else { Vec::new() };
    if due.is_empty() {
        Ok(())
    } else {
        let stored = app.inventory.not_before(found.at).papers(booking.id).await?.value;
        store_missing_receipts(app, (found, stored), &event, &due).await.map(drop)
    }
}

/// Stores the receipts that are due, and returns all receipts of the booking in the order of their keys.
async fn store_missing_receipts(
    app: &App,
    (found, stored): (&Answered<StoredOrder>, Vec<Paper>),
    event: &Event,
    due: &[content::Due],
) -> Result<Vec<(Subject, Content)>, Problem> {
    let (booking, ledger) = (&found.value.booking, &*found.value.ledger);
    let (notes, receipts) = (decode_notes(&stored), decode_receipts(stored)?);
    let is_new = |subject| !receipts.iter().any(|(known, _)| *known == subject);
    let new: Vec<_> = due.iter().filter(|due| is_new(due.subject)).collect();
    if new.is_empty() {
        return Ok(receipts);
    }
    let layout = find::layout_for(app, booking).await?;
    let fees = bill::load_fees_for_bill(app, booking).await;
    let (seller, language) = content::seller(app, event).await?;
    let buyer = content::buyer(app, &found.value).await?;
    let days = content::days(app, booking).await?;
    let now_ms = time::now(found.at).ms();
    let current = language.sync_scope(|| lines::itemise(booking, &layout, &fees));
    let refunds = movements::refunds(booking).collect();
    let decisions = movements::decisions(booking, ledger);
    let history =
        History { booking, refunds, decisions, ledger, layout: &layout, notes: &notes, current };
    let mut inputs =
        content::Inputs { event, days, history, seller, buyer, language, now_ms, issued: receipts };
    let is_payment = |subject| !matches!(subject, Subject::Refund(_));
    let payments = inputs.issued.iter().filter(|(subject, _)| is_payment(*subject));
    let before: Vec<_> = payments.flat_map(|(_, content)| content.taxes.clone()).collect();
    let is_alone = new.iter().filter(|due| is_payment(due.subject)).count() == 1;
    let restores = u8::try_from(restores(found.at.revision)).unwrap_or(u8::MAX);
    let mut stored_at = found.at;
    for due in new {
        let mut content = inputs.content(due, is_alone.then_some(before.as_slice()));
        content.restores = restores;
        content.moved = Box::pin(moved::of(app, (booking, ledger), due.subject)).await?;
        inputs.issued.push((due.subject, content.clone()));
        let content = serde_json::to_vec(&content).map_err(|error| serde_problem(&error))?;
        let receipt = Paper { place: due.subject.key(), content };
        stored_at = app.inventory.keep_paper(booking.id, receipt).await?.at;
    }
    // Read the receipts back, since a concurrent request may have stored its own version first.
    decode_receipts(app.inventory.not_before(stored_at).papers(booking.id).await?.value)
}

fn decode_receipts(stored: Vec<Paper>) -> Result<Vec<(Subject, Content)>, Problem> {
    let mut receipts = Vec::with_capacity(stored.len());
    for Paper { place, content } in stored {
        let Some(subject) = Subject::from_key(place) else { continue };
        let content: Content = serde_json::from_slice(&content).map_err(|it| serde_problem(&it))?;
        receipts.push((subject, content));
    }
    receipts.sort_by_key(|(subject, _)| subject.key());
    Ok(receipts)
}

fn decode_notes(stored: &[Paper]) -> Notes {
    let note = |paper: &Paper| {
        let number = paper.place.checked_sub(FIRST_NOTE).filter(|number| *number < NOTES_MAX)?;
        Some((number as usize, serde_json::from_slice(&paper.content).ok()?))
    };
    stored.iter().filter_map(note).collect()
}

fn serde_problem(error: &serde_json::Error) -> Problem {
    tracing::error!(%error, "encoding or decoding a receipt failed");
    Problem::internal()
}

/// Returns the PDF that the query of a [`Subject::pdf_path`] names.
pub async fn download(
    app: &App,
    found: &Answered<StoredOrder>,
    query: &Query,
) -> Result<Download, Problem> {
    let subject = match (query.number("refund")?, query.number("payment")?) {
        (Some(refund), _) => Subject::Refund(refund),
        (None, Some(payment)) => Subject::Payment(payment),
        (None, None) => Subject::Sale,
    };
    let all = of_order(app, found).await?;
    if all.is_empty() {
        return Err(nothing_paid_problem());
    }
    let issued = all.into_iter().find(|issued| issued.subject == subject).ok_or_else(|| {
        Problem::new(ErrorCode::RefundNotFound, "the booking has no such refund or payment")
    })?;
    let name = format!("{}.pdf", issued.number);
    let bytes = Box::pin(issued.pdf(app, found.value.event)).await?;
    Ok(Download { media_type: "application/pdf", name, bytes })
}
