//! The files of a season ticket: its cards, its calendar, and the posters of its emails.

use std::sync::Arc;

use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::ticket_days::TicketDays;
use api_base::time;
use api_documents::pdf::Logo;
use api_documents::tickets::calendar::{self, Entry};
use api_documents::tickets::pdf::PageSize;
use api_documents::tickets::printed::PrintedTicket;
use api_domain::owner::{StoredOrder, buyer_email};
use api_payments::test_mode::is_test_payment;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, Event, EventState};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::brand::language::print_language;
use crate::download::Download;
use crate::identity::caller::Caller;
use crate::pictures::Poster;
use crate::seasons::cards::{Card, SeasonCards};
use crate::seasons::holds::SeasonTicket;
use crate::seasons::no_season_ticket;
use crate::tickets::printed::Printer;

/// Each poster is attached to every email.
const POSTERS_MAX: usize = 3;

pub(crate) fn printed(card: &Card, ticket: &SeasonTicket, printer: &Printer) -> PrintedTicket {
    let (spec, seat) = (&printer.event.spec, card.seat.clone());
    PrintedTicket {
        event: ticket.name().to_owned(),
        when: card.period(),
        venue: spec.venue_name.clone(),
        street: printer.street.clone(),
        city: spec.city.clone(),
        section: seat.section,
        row: seat.row,
        seat: seat.number_with_notes,
        ticket_type: card.title(),
        condition: printer.condition_of(&card.ticket_type),
        reference: ticket.lead().id.reference().to_string(),
        code: card.code.clone(),
        test: is_test_payment(&ticket.lead().intent),
        ..PrintedTicket::default()
    }
}

pub(crate) fn file_name(ticket: &SeasonTicket) -> String {
    format!("season-{}.pdf", ticket.lead().id.reference())
}

/// Returns the first different posters of these dates that were uploaded. An email loads nothing from other servers.
pub(crate) async fn posters(app: &App, dates: &[&Event]) -> Vec<Logo> {
    let mut seen: Vec<&str> = Vec::new();
    let mut posters = Vec::new();
    for date in dates {
        let address = date.spec.image_url.as_str();
        if seen.len() == POSTERS_MAX || seen.contains(&address) {
            continue;
        }
        let Some(Poster::Uploaded(picture)) = Poster::of(address) else { continue };
        seen.push(address);

        let found = app.pictures.logo_for_print(&Some(picture)).await;
        posters.extend(found.map(|it| Logo { jpeg: it.jpeg, width: it.width, height: it.height }));
    }
    posters
}

/// Returns a calendar file with those `dates` that have tickets. A later file of one date replaces that date's entry.
pub(crate) fn calendar_file(
    ticket: &SeasonTicket,
    dates: &[(StoredOrder, Arc<Event>)],
    printer: &Printer,
) -> Option<Download> {
    // The further dates are confirmed a moment after the lead, and its email may be written in between.
    let dates = dates.iter().filter(|(order, _)| order.state.owns_seats());
    let locations = Vec::from_iter(dates.clone().map(|(_, date)| {
        if date.spec.venue_name == printer.event.spec.venue_name {
            printer.location()
        } else {
            format!("{}, {}", date.spec.venue_name, date.spec.city)
        }
    }));
    let entries = Vec::from_iter(dates.zip(&locations).map(|((order, date), location)| Entry {
        uid: format!("{}@rowlock", order.id.reference()),
        revision: date.revision,
        created_ms: time::now_ms(),
        attendances: TicketDays::default().attendances(date),
        event: &date.spec.name,
        location,
        notes: vec![ticket.name().to_owned(), t!("Order {0}", order.id.reference())],
        cancelled: date.state == EventState::Cancelled,
    }));

    (!entries.is_empty()).then(|| Download {
        name: format!("{}.ics", ticket.lead().id.reference()),
        media_type: "text/calendar; charset=utf-8",
        bytes: calendar::ics_of_all(&entries).into_bytes(),
    })
}

/// Returns the calendar of all dates that have the buyer of `own`, if the caller may see the cards.
pub async fn download_calendar(
    app: &App,
    (own, ledger): (&Booking, &Ledger),
    caller: &Caller,
) -> Result<Download, Problem> {
    let season = SeasonCards::read(app, own, ledger).await?;
    let season =
        season.filter(|it| !it.shown_to(caller).is_empty()).ok_or_else(no_season_ticket)?;
    let event = Event::clone(&*app.cached_event(own.event).await?);
    let printer = Box::pin(Printer::read(app, event, own.clone())).await?;

    let mut dates = season.dates.clone();
    dates.retain(|(order, _)| buyer_email(order) == buyer_email(own));
    calendar_file(&season.ticket, &dates, &printer).ok_or_else(no_season_ticket)
}

/// Returns the cards that the caller may see as a PDF.
pub async fn download(
    app: &App,
    (own, ledger): (&Booking, &Ledger),
    caller: &Caller,
) -> Result<Download, Problem> {
    let season = SeasonCards::read(app, own, ledger).await?.ok_or_else(no_season_ticket)?;
    let (ticket, cards) = (&season.ticket, season.shown_to(caller));
    if cards.is_empty() {
        let detail = "there is no card to show: it is unpaid, no longer valid, or was bought online by somebody else";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    let event = Event::clone(&*app.cached_event(own.event).await?);
    let language = print_language(app, &event, own, None).await;
    let printer = Box::pin(Printer::read(app, event, own.clone())).await?;
    let pages = || cards.iter().map(|it| printed(it, ticket, &printer)).collect();
    let render = language.sync_scope(|| printer.pdf_of(pages(), true, PageSize::A4));
    let bytes = app.render(move || language.sync_scope(render)).await?.map_err(|error| {
        tracing::error!(%error, "failed to render season cards");
        Problem::internal()
    })?;
    Ok(Download { media_type: "application/pdf", name: file_name(ticket), bytes })
}
