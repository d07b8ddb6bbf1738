//! The cards and dates of a season ticket, above the tickets of one of its dates.

use api_app::app::App;
use api_app::auth::orders;
use api_app::identity::caller::Caller;
use api_app::seasons::cards::SeasonCards;
use api_app::tickets::season_cards;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use api_domain::order::Order;
use api_domain::owner::StoredOrder;
use api_http::reply;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::EventState;

use crate::orders::extractors::OwnOrder;
use crate::orders::ticket_cards::{OFFLINE_MS, link_hash};
use crate::session::visitor::Visitor;

/// A guest's link also leads to the other dates, unless they have another address or a newer link.
fn path_of(app: &App, caller: &Caller, season: &SeasonCards, date: &StoredOrder) -> Option<String> {
    if caller.order.is_none() {
        return Some(format!("/bookings/{}", date.id));
    }
    let token = orders::current_token(app, date).filter(|_| season.may_link_to(caller, date))?;
    Some(format!("/orders/{token}"))
}

/// Only the page of the first date shows the cards at once, so that the others begin with their own tickets.
pub(super) async fn render(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    own: &Order,
) -> Option<Markup> {
    let season = SeasonCards::read(app, own, &own.ledger).await.ok()??;
    let (ticket, cards) = (&season.ticket, season.shown_to(caller));
    let until_ms = season
        .dates
        .iter()
        .map(|it| it.1.spec.date_ms.saturating_add(it.1.life.lasts_ms + OFFLINE_MS))
        .max();
    Some(html! {
        details.season open[ticket.lead().id == own.id] {
            summary { (t!("Your season ticket")) ": " (ticket.name()) }
            div.paid {
                @if !cards.is_empty() {
                    div.stack {
                        ul.plain.tickets tabindex="0" aria-label=(t!("Season card")) data-offline-until=[until_ms] data-link=[link_hash(visitor, own.id)] {
                            @for card in &cards {
                                @let seat = &card.seat;
                                li.ticket {
                                    div.ticket-event { h2 { (card.title()) } p { (card.period()) } }
                                    div.ticket-seat {
                                        @if !seat.row.is_empty() { p.ticket-place { (t!("Row {0} · Seat {1}", seat.row, seat.number_with_notes)) } }
                                        p { (seat.section) }
                                    }
                                    img src=(card.picture()) alt=(t!("Code of the ticket for {0}", seat.display_text())) width="240" height="240";
                                    p.ticket-number.small.soft { (t!("Show the same card at the door on every date.")) }
                                    (super::season_passes::links(app, own.id, card))
                                }
                            }
                        }
                        a.button href={ "/bookings/" (own.id) "/season-cards.pdf" } { (t!("Print the season cards (PDF)")) }
                    }
                }
                nav.card.stack.tight aria-label=(t!("Dates of this season")) {
                    h2 { (t!("Dates of this season")) }
                    p.small.soft { (t!("Can't come on a date? Open it in your order, and send its ticket to a friend.")) }
                    ul.plain.stack.tight {
                        @for (date, event) in &season.dates {
                            @let words = format!("{} · {}", time::display_at_venue(event.spec.date_ms, &event.spec.time_zone), event.spec.name);
                            li aria-current=[(date.id == own.id).then_some("page")] {
                                @match path_of(app, caller, &season, date).filter(|_| date.id != own.id) {
                                    Some(path) => { a href=(path) { (words) } }
                                    None => { (words) }
                                }
                                @if event.state == EventState::Cancelled {
                                    " " span.badge { (t!("Cancelled")) }
                                } @else if cards.iter().any(|card| card.dates.iter().all(|it| it.id != event.id)) {
                                    " " span.badge { (t!("Not all cards are valid")) }
                                }
                            }
                        }
                    }
                }
            }
        }
    })
}

pub(crate) async fn pdf(
    app: App,
    OwnOrder { order, caller, .. }: OwnOrder,
) -> Result<Response, Problem> {
    let own = &order.value;
    Box::pin(season_cards::download(&app, (own, &own.ledger), &caller)).await.map(reply::download)
}
