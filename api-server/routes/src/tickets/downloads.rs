//! Ticket downloads: HTML, PDF, QR images, wallet passes and calendar entries.

use api_app::access::find;
use api_app::access::holding::{Holding, NamedTicket};
use api_app::app::{App, Call};
use api_app::layout::SeatLabel;
use api_app::tickets::downloads::{self, Document, Format};
use api_app::tickets::printed::{Printer, code_payload};
use api_base::i18n::{Language, t};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::ticket_days::TicketDays;
use api_domain::places::ticket_type_name;
use api_http::reply;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use serde_json::json;

use crate::endpoint::endpoints;
use crate::schema::file::FileBytes;
use crate::schema::values;

endpoints! {
    download_ticket: TicketHolder, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
    download_booking: BookingHolder, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
}

/// Download a ticket.
#[utoipa::path(get, path = "/tickets/{ticketId}/download", tag = "tickets",
    params(("format" = Option<values::TicketFormat>, Query, description = "html by default. Wallets only work where they are set up"),
        ("paper" = Option<values::Paper>, Query, description = "a4 by default")),
    responses((status = 200, description = "The ticket", content(
            (String = "text/html"), (FileBytes = "application/pdf"), (String = "image/svg+xml"),
            (FileBytes = "image/png"), (String = "text/calendar"),
            (FileBytes = "application/vnd.apple.pkpass"),
            (serde_json::Value = "application/json"))),
        (status = 409, description = "ticket-void"),
        (status = 422, description = "invalid: unknown format or paper size")))]
pub(crate) async fn download_ticket(
    Call { app, .. }: Call,
    named: NamedTicket,
    query: Query,
) -> Result<Response, Problem> {
    let pdf = Document::pdf(&query)?;
    let format = match query.get("format").unwrap_or("html") {
        "html" => return Ok(ticket_page(&app, &named).await?.into_response()),
        "google-wallet" => {
            let link = downloads::google_wallet_link(&app, &named).await?;
            return Ok(reply::private(reply::json(StatusCode::OK, &json!({"saveUrl": link}))));
        }
        "pdf" => Format::Document(pdf),
        "ics" => Format::Document(Document::Calendar),
        "svg" => Format::Svg,
        "png" => Format::Png,
        "apple-wallet" => Format::AppleWallet,
        _ => {
            let detail = "must be html, pdf, svg, png, ics, google-wallet or apple-wallet";
            return Err(Problem::field("format", detail));
        }
    };
    downloads::of_ticket(&app, &named, format).await.map(reply::download)
}

/// Download all tickets of a booking.
///
/// One file with the tickets that the caller holds. The tickets of a desk sale are available to all of the event's
/// sellers.
#[utoipa::path(get, path = "/bookings/{bookingId}/download", tag = "bookings",
    params(("format" = Option<values::BookingFormat>, Query, description = "pdf by default"),
        ("atDesk" = Option<bool>, Query, description = "For sellers: act on the buyer's tickets, even if the caller holds other tickets of the booking"),
        ("paper" = Option<values::Paper>, Query, description = "a4 by default")),
    responses((status = 200, description = "The tickets", content(
            (FileBytes = "application/pdf"), (String = "text/calendar"))),
        (status = 409, description = "booking-state-conflict: it has no tickets, or not yet"),
        (status = 422, description = "invalid: unknown format or paper size")))]
pub(crate) async fn download_booking(
    call: Call,
    mut holding: Holding,
    query: Query,
) -> Result<Response, Problem> {
    if query.flag("atDesk")? {
        Box::pin(holding.serve_buyer(&call.app, &call.caller)).await?;
    }

    downloads::of_order(&call.app, &holding, Document::from_query(&query)?)
        .await
        .map(reply::download)
}

/// Renders a ticket as a printable, self-contained page.
async fn ticket_page(app: &App, named: &NamedTicket) -> Result<Markup, Problem> {
    let ticket = downloads::to_show(app, named).await?;
    let booking = ticket.booking;
    let event = find::event_unless_known(app, booking, named.holding.event.as_deref()).await?;
    let printer = Box::pin(Printer::read(app, event, booking.clone())).await?;
    let Printer { event, layout, seller, .. } = &printer;
    let seat = SeatLabel::of_place(layout, ticket.place.kind);
    let when = TicketDays::of([ticket]).display_at_venue(event);
    let payload = code_payload(ticket);
    let spec = &event.spec;
    let style = "body{font:16px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:30rem;padding:0 1rem;color:#1c1b22}\
                 article{border:2px solid #1c1b22;border-radius:12px;padding:1.5rem}\
                 h1{font-size:1.4rem;line-height:1.25;text-wrap:balance;margin:0 0 .25rem}\
                 img{display:block;margin:1rem auto .5rem;width:min(100%,280px)}.show{text-align:center;margin:0 0 1rem}\
                 dl{display:flex;flex-wrap:wrap;gap:.5rem 2rem;border-top:1px solid #ccc;padding-top:1rem;margin:0 0 1rem}\
                 dt{color:#666;font-size:.85rem}dd{margin:0;font-size:1.4rem;line-height:1.2;font-weight:700}\
                 .test{background:#b3261e;color:#fff;text-align:center;font-weight:700;letter-spacing:.3em;border-radius:6px;margin:0 0 1rem}\
                 small{display:block;color:#666;overflow-wrap:anywhere}";
    Ok(html! {
        (DOCTYPE)
        html lang=(Language::current().tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (t!("Ticket")) " · " (spec.name) }
                link rel="icon" href="data:,";
                style { (maud::PreEscaped(style)) }
            }
            body {
                main {
                    article {
                        @if payload.test { p.test { "TEST" } }
                        h1 { (spec.name) }
                        strong { (when) }
                        div { (spec.venue_name) ", " (spec.city) }
                        img src=(app.tickets.png_data_url(&payload)) alt=(t!("The ticket's QR code"));
                        p.show { (t!("Show this code at the door.")) " " strong { (printer.condition(ticket.place)) } }
                        dl {
                            div { dt { (t!("Section")) } dd { (seat.section) } }
                            @if !seat.row.is_empty() {
                                div { dt { (t!("Row")) } dd { (seat.row) } }
                                div { dt { (t!("Seat")) } dd { (seat.number_with_notes) } }
                            }
                            @if let Some(ticket_type) = ticket_type_name(ticket.place.ticket_type) {
                                div { dt { (t!("Ticket")) } dd { (ticket_type) } }
                            }
                        }
                        @if let Some(seller) = seller { small { (seller.name()) } }
                        small { (t!("Order {0}", booking.id.reference())) }
                        small { (ticket.id()) }
                    }
                }
            }
        }
    })
}
