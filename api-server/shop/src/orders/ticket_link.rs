//! The page behind a link from an email, which shows that email's tickets without a password.

use api_app::access::find;
use api_app::app::App;
use api_app::tickets::downloads::{self, Document};
use api_app::tickets::links::{self, LinkedTickets};
use api_app::tickets::printed::Printer;
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::{Path, reply};
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::Answered;

use crate::layout::template;
use crate::orders::ticket_cards::{Card, Tickets};
use crate::session::visitor::Visitor;

pub(crate) async fn show(
    app: App,
    mut visitor: Visitor,
    Path(token): Path<String>,
) -> Result<Response, Problem> {
    let linked = links::open(&app, &token).await?.value;
    let event = find::event_unless_known(&app, &linked.order, linked.event.as_deref()).await?;
    let printer = Box::pin(Printer::read(&app, event, linked.order.booking.clone())).await?;
    let valid = linked.valid().into_iter();
    let cards: Vec<_> = valid.map(|it| Card::new(&app, it, &printer.layout, it.holder())).collect();
    visitor.brand = printer.brand.clone();
    let content = if cards.is_empty() {
        without_tickets(&printer)
    } else {
        let path = format!("/t/{token}");
        let tickets = Tickets { app: &app, printer: &printer, cards: &cards, path: &path };
        html! {
            div.paid {
                div.stack {
                    h1 { (t!("Your tickets")) }
                    @if linked.no_longer_valid() > 0 {
                        p.notice.warn {
                            (many!(
                                linked.no_longer_valid(),
                                "{0} ticket from your email is no longer valid, and isn't shown.",
                                "{0} tickets from your email are no longer valid, and aren't shown."
                            ))
                        }
                    }
                    (tickets.render(&visitor, |_| html! {}))
                }
                div.stack { (tickets.directions()) }
            }
        }
    };
    let mut page = template::page(&visitor, StatusCode::OK, t!("Your tickets"), &content);
    page.headers_mut().insert("x-robots-tag", HeaderValue::from_static("noindex"));
    Ok(page)
}

fn without_tickets(printer: &Printer) -> Markup {
    let content = html! {
        p { (template::to_sentence(downloads::why_no_code(&printer.event, &printer.booking).1)) }
        a.button.main href="/bookings" { (t!("My tickets")) }
    };
    template::card(&printer.event.spec.name, &content)
}

pub(crate) async fn pdf(
    app: App,
    found: Answered<LinkedTickets>,
    query: Query,
) -> Result<Response, Problem> {
    downloads::of_link(&app, &found.value, Document::pdf(&query)?).await.map(reply::download)
}

pub(crate) async fn calendar_entry(
    app: App,
    found: Answered<LinkedTickets>,
) -> Result<Response, Problem> {
    downloads::of_link(&app, &found.value, Document::Calendar).await.map(reply::download)
}
