//! Prints season cards.

use api_base::problem::Problem;
use api_documents::tickets::pdf::PageSize;
use api_documents::tickets::printed::PrintedTicket;
use api_payments::test_mode::is_test_payment;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, Event};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::brand::language::print_language;
use crate::download::Download;
use crate::identity::caller::Caller;
use crate::seasons::cards::{Card, SeasonCards};
use crate::seasons::holds::SeasonTicket;
use crate::seasons::no_season_ticket;
use crate::tickets::printed::Printer;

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
