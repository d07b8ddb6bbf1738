//! The cards of a season ticket, on an order's page and as a PDF, and its calendar file.

use api_app::app::App;
use api_app::identity::caller::Caller;
use api_app::seasons::cards::SeasonCards;
use api_app::tickets::season_cards;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::order::Order;
use api_http::reply;
use api_payments::test_mode::is_test_payment;
use axum::response::Response;
use maud::{Markup, html};

use crate::orders::extractors::OwnOrder;
use crate::orders::season_passes;
use crate::orders::ticket_cards::{OFFLINE_MS, link_hash};
use crate::session::visitor::Visitor;

/// Renders the cards that the caller may see. It is empty if there are none.
pub(super) fn render(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    own: &Order,
    season: &SeasonCards,
) -> Markup {
    let (ticket, cards) = (&season.ticket, season.shown_to(caller));
    let until_ms = season
        .dates
        .iter()
        .map(|it| it.1.spec.date_ms.saturating_add(it.1.life.lasts_ms + OFFLINE_MS))
        .max();
    let holder = own.extras.buyer.as_deref().map_or("", |buyer| buyer.name.as_str());
    html! {
        @if !cards.is_empty() {
            ul.plain.tickets tabindex="0" aria-label=(t!("Season card")) data-offline-until=[until_ms] data-link=[link_hash(visitor, own.id)] {
                @for (index, card) in cards.iter().enumerate() {
                    @let seat = &card.seat;
                    li.ticket.season-card {
                        div.ticket-event { h2 { (card.title()) } p { (ticket.name()) } div { (card.period()) } }
                        div.ticket-seat {
                            p.ticket-place {
                                @if seat.row.is_empty() { (seat.section) } @else { (t!("Row {0} · Seat {1}", seat.row, seat.number_with_notes)) }
                            }
                            p {
                                @if !seat.row.is_empty() { (seat.section) @if !holder.is_empty() { " · " } }
                                strong { (holder) }
                            }
                        }
                        img src=(card.picture()) alt=(t!("Code of the ticket for {0}", seat.display_text())) width="240" height="240";
                        p.ticket-number.line.apart.small.soft {
                            span { (t!("Card {0} of {1}", index + 1, cards.len())) }
                            @if is_test_payment(&ticket.lead().intent) { span.test { "TEST" } }
                            span { (ticket.lead().id.reference()) }
                        }
                        div.online.stack.tight { (season_passes::links(app, own.id, card)) }
                    }
                }
            }
            @if cards.len() > 1 { p.swipe.small.soft aria-hidden="true" { (t!("Swipe for the next card")) } }
            p.small.soft { (t!("Show the same card at the door on every date.")) }
            div.season-files {
                a.button href={ "/bookings/" (own.id) "/season-cards.pdf" } { (t!("Print the season cards (PDF)")) }
                a.button href={ "/bookings/" (own.id) "/season.ics" } { (t!("Add all dates to your calendar")) }
            }
        }
    }
}

pub(crate) async fn calendar(
    app: App,
    OwnOrder { order, caller, .. }: OwnOrder,
) -> Result<Response, Problem> {
    let own = &order.value;
    let file = Box::pin(season_cards::download_calendar(&app, (own, &own.ledger), &caller)).await?;
    Ok(reply::download(file))
}

pub(crate) async fn pdf(
    app: App,
    OwnOrder { order, caller, .. }: OwnOrder,
) -> Result<Response, Problem> {
    let own = &order.value;
    Box::pin(season_cards::download(&app, (own, &own.ledger), &caller)).await.map(reply::download)
}
