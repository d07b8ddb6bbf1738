//! Ticket downloads: HTML, PDF, QR images, wallet passes and calendar entries.

use std::time::Duration;

use api_app::app::App;
use api_app::http::{Caller, Path, reply};
use api_app::language::print_language;
use api_app::layout::{Layout, SeatLabel};
use api_app::seller::Seller;
use api_app::{access, find};
use api_base::i18n::{Language, t};
use api_base::places::{BookedPlace, are_tickets_withheld, places, ticket_item};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::ticket_days::{DaysByType, TicketDays};
use api_base::time;
use api_documents::tickets::calendar::{self, Entry};
use api_documents::tickets::pdf::{self, PageSize};
use api_documents::tickets::printed::PrintedTicket;
use api_documents::tickets::wallet::PassDetails;
use api_documents::tickets::{self, RenderError, apple};
use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingState, Event, EventState, TicketId, UserId};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::endpoint::endpoints;
use crate::tickets::{TicketView, code_payload, is_void, require_valid_ticket, ticket_view};
use crate::values;

endpoints![download_ticket, download_booking];

/// Download a ticket.
#[utoipa::path(get, path = "/tickets/{ticketId}/download", tag = "tickets",
    security(("bearer" = [])),
    params(("ticketId" = String, Path),
        ("format" = Option<values::TicketFormat>, Query, description = "html by default. Wallets only work where they are set up"),
        ("paper" = Option<values::Paper>, Query, description = "a4 by default")),
    responses((status = 200, description = "The ticket", content(
            (String = "text/html"), (Vec<u8> = "application/pdf"), (String = "image/svg+xml"),
            (Vec<u8> = "image/png"), (String = "text/calendar"),
            (Vec<u8> = "application/vnd.apple.pkpass"),
            (serde_json::Value = "application/json"))),
        (status = 404, description = "ticket-not-found"),
        (status = 409, description = "ticket-void"),
        (status = 422, description = "invalid: unknown format or paper size")))]
pub(crate) async fn download_ticket(
    State(app): State<App>,
    caller: Caller,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    let format = query.get("format").unwrap_or("html");
    let paper = parse_paper_size(&query)?;
    if format == "html" {
        return ticket_page(&app, &caller, &id, false).await;
    }
    let ticket: TicketId = id.parse().map_err(|_| Problem::ticket_not_found())?;
    let (Answered { value: booking, .. }, holder) =
        access::ticket_with_holder(&app, ticket, &caller).await?;
    let found = app.inventory.event(booking.event).await?;
    let number = u32::from(ticket.item());
    let by_type = DaysByType::read(&app.inventory, &booking).await?;
    let days = by_type.of(places(&booking).filter(|place| place.number == number));
    if format == "ics"
        && was_holder_at_cancelled_event(&booking, &found.value, holder, Some(number))
    {
        return Ok(calendar_response(
            &found,
            &days,
            &id,
            vec![t!("Booking {0}", booking.id.reference())],
        ));
    }
    let event = &found.value;
    let place = require_valid_ticket(&booking, ticket, holder)?;
    let layout = find::layout_of(&app, booking.event).await?;
    let language = print_language(&app, event).await;
    let printed =
        language.sync_scope(|| printable_ticket(&app, event, &booking, &layout, (place, &days)));
    match format {
        "pdf" => language.sync_scope(|| {
            let title = format!("{} · {}", printed.event, printed.place());
            pdf_response(&[printed], &title, paper, &id)
        }),
        "svg" => {
            let drawn = tickets::svg(&printed.code).map_err(render_failed)?;
            Ok(attachment("image/svg+xml", &format!("{id}.svg"), drawn.into_bytes()))
        }
        "png" => {
            let drawn = tickets::png(&printed.code).map_err(render_failed)?;
            Ok(attachment("image/png", &format!("{id}.png"), drawn))
        }
        "google-wallet" => {
            let wallet = app.wallet.as_ref().ok_or_else(|| {
                Problem::field("format", "can't be google-wallet: this server has no key for it")
            })?;
            let visit = wallet_details(event, (place, &days), &printed);
            let link = wallet.link(&visit, time::now_ms() / 1_000).await.map_err(|error| {
                tracing::error!(%error, "failed to create a Google Wallet pass");
                let detail =
                    "Google Wallet does not take the ticket now; the ticket is valid without it";
                Problem::new(ErrorCode::Unavailable, detail)
            })?;
            let mut response = reply::json(StatusCode::OK, &json!({"saveUrl": link}));
            let no_store = HeaderValue::from_static("private, no-store");
            response.headers_mut().insert(header::CACHE_CONTROL, no_store);
            Ok(response)
        }
        "apple-wallet" => {
            let wallet = app.apple_wallet.as_ref().ok_or_else(|| {
                Problem::field(
                    "format",
                    "can't be apple-wallet: this server has no certificate for it",
                )
            })?;
            let now = Duration::from_millis(time::now_ms());
            let pass = wallet.pass(&wallet_details(event, (place, &days), &printed), now).map_err(
                |error| {
                    tracing::error!(%error, "failed to create an Apple Wallet pass");
                    Problem::internal()
                },
            )?;
            Ok(attachment(apple::MEDIA_TYPE, &format!("{id}.pkpass"), pass))
        }
        "ics" => {
            let notes =
                language.sync_scope(|| vec![printed.place(), t!("Booking {0}", printed.reference)]);
            Ok(calendar_response(&found, &days, &id, notes))
        }
        _ => {
            let detail = "must be html, pdf, svg, png, ics, google-wallet or apple-wallet";
            Err(Problem::field("format", detail))
        }
    }
}

fn wallet_details<'a>(
    event: &Event,
    (place, days): (BookedPlace<'_>, &TicketDays),
    printed: &'a PrintedTicket,
) -> PassDetails<'a> {
    let local = |ms| time::local_rfc3339(ms, &event.spec.time_zone);
    let attendances = days.attendances(event);
    let starts = local(attendances.first().map_or(event.spec.date_ms, |it| it.starts_ms));
    let last = attendances.last().filter(|_| !days.is_whole_event());
    let ends = last.map(|it| local(it.starts_ms.saturating_add(it.duration_ms)));
    PassDetails { event: event.id.to_string(), starts, ends, version: place.version(), printed }
}

/// Download all tickets of a booking.
///
/// One file with the tickets that the caller holds. The tickets of a desk sale are available to all of the event's
/// sellers.
#[utoipa::path(get, path = "/bookings/{bookingId}/download", tag = "bookings",
    security(("bearer" = [])),
    params(("bookingId" = String, Path, description = "An id or a booking reference"),
        ("format" = Option<values::BookingFormat>, Query, description = "pdf by default"),
        ("paper" = Option<values::Paper>, Query, description = "a4 by default")),
    responses((status = 200, description = "The tickets", content(
            (Vec<u8> = "application/pdf"), (String = "text/calendar"))),
        (status = 404, description = "booking-not-found"),
        (status = 409, description = "booking-state-conflict: it has no tickets, or not yet"),
        (status = 422, description = "invalid: unknown format or paper size")))]
pub(crate) async fn download_booking(
    State(app): State<App>,
    caller: Caller,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    booking_file(
        &app,
        &caller,
        &id,
        query.get("format").unwrap_or("pdf"),
        parse_paper_size(&query)?,
    )
    .await
}

/// Returns the ticket's page, for its holder. `in_shop` adds a link back to the shop, which a saved file can't have.
pub async fn ticket_page(
    app: &App,
    caller: &Caller,
    id: &str,
    in_shop: bool,
) -> Result<Response, Problem> {
    let ticket: TicketId = id.parse().map_err(|_| Problem::ticket_not_found())?;
    let (Answered { value: booking, .. }, holder) =
        access::ticket_with_holder(app, ticket, caller).await?;
    let place = require_valid_ticket(&booking, ticket, holder)?;
    let event = app.inventory.event(booking.event).await?.value;
    let layout = find::layout_of(app, booking.event).await?;
    let view = ticket_view(app, &booking, &layout, place, holder);
    let seller = Seller::of(app, &event).await;
    // A user who received the ticket by transfer can't see the booking.
    let is_buyer = booking.user == caller.user;
    let back = if is_buyer { format!("/bookings/{}", booking.id) } else { "/bookings".to_owned() };
    let back = in_shop.then_some(back);
    let when =
        DaysByType::read(&app.inventory, &booking).await?.of([place]).display_at_venue(&event);
    Ok(render_ticket((&event, &when), &booking, &view, seller.as_ref(), back.as_deref())
        .into_response())
}

/// Renders a ticket as a printable, self-contained page. `back` is the link to the shop.
fn render_ticket(
    (event, when): (&Event, &str),
    booking: &Booking,
    view: &TicketView,
    seller: Option<&Seller>,
    back: Option<&str>,
) -> Markup {
    let spec = &event.spec;
    let style = "body{font:16px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:30rem;padding:0 1rem;color:#1c1b22}\
                 article{border:2px solid #1c1b22;border-radius:12px;padding:1.5rem}\
                 h1{font-size:1.4rem;line-height:1.25;text-wrap:balance;margin:0 0 .25rem}\
                 img{display:block;margin:1rem auto .5rem;width:min(100%,280px)}.show{text-align:center;margin:0 0 1rem}\
                 dl{display:flex;flex-wrap:wrap;gap:.5rem 2rem;border-top:1px solid #ccc;padding-top:1rem;margin:0 0 1rem}\
                 dt{color:#666;font-size:.85rem}dd{margin:0;font-size:1.4rem;line-height:1.2;font-weight:700}\
                 .test{background:#b3261e;color:#fff;text-align:center;font-weight:700;letter-spacing:.3em;border-radius:6px;margin:0 0 1rem}\
                 small{display:block;color:#666;overflow-wrap:anywhere}\
                 nav{margin:1rem;text-align:center}a{color:#1f5f4a}@media print{nav{display:none}}";
    html! {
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
                @if let Some(back) = back {
                    nav {
                        a href=(back) { (t!("← My tickets")) } " · "
                        a href={ "/bookings/" (booking.id) "/new-codes" } { (t!("Get new codes")) }
                    }
                }
                main {
                    article {
                        @if view.test { p.test { "TEST" } }
                        h1 { (spec.name) }
                        strong { (when) }
                        div { (spec.venue_name) ", " (spec.city) }
                        @if let Some(code) = &view.qr_code {
                            img src=(code) alt=(t!("The ticket's QR code"));
                            p.show { (t!("Show this code at the door.")) }
                        }
                        dl {
                            div { dt { (t!("Section")) } dd { (view.seat.section) } }
                            @if !view.seat.row.is_empty() {
                                div { dt { (t!("Row")) } dd { (view.seat.row) } }
                                div { dt { (t!("Seat")) } dd { (view.seat.number_with_notes) } }
                            }
                            @if let Some(ticket_type) = &view.ticket_type {
                                div { dt { (t!("Ticket")) } dd { (ticket_type) } }
                            }
                        }
                        @if let Some(seller) = seller { small { (seller.name()) } }
                        small { (t!("Booking {0}", booking.id.reference())) }
                        small { (view.ticket_id) }
                    }
                }
            }
        }
    }
}

/// Returns all of the caller's tickets of a booking as one PDF or calendar entry.
pub async fn booking_file(
    app: &App,
    caller: &Caller,
    id: &str,
    format: &str,
    paper: PageSize,
) -> Result<Response, Problem> {
    let order = find::order(app, id).await?.value;
    let (holder, booking) = (access::holder(app, caller, &order).await?, order.booking);
    let found = app.inventory.event(booking.event).await?;
    let reference = booking.id.reference().to_string();
    let by_type = DaysByType::read(&app.inventory, &booking).await?;
    if format == "ics" && was_holder_at_cancelled_event(&booking, &found.value, holder, None) {
        let had = places(&booking).filter(|place| place.holder(&booking) == holder);
        return Ok(calendar_response(
            &found,
            &by_type.of(had),
            &reference,
            vec![t!("Booking {0}", reference)],
        ));
    }
    let held: Vec<_> = places_held_by(&booking, holder).collect();
    if held.is_empty() && booking.user != holder {
        return Err(Problem::booking_not_found());
    }
    if booking.state != BookingState::Confirmed || held.is_empty() {
        let detail = "the booking has no valid tickets that you hold";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    let event = &found.value;
    let layout = find::layout_of(app, booking.event).await?;
    print_language(app, event).await.sync_scope(|| {
        let printed: Vec<_> = held
            .iter()
            .map(|&place| {
                printable_ticket(app, event, &booking, &layout, (place, &by_type.of([place])))
            })
            .collect();
        match format {
            "pdf" => pdf_response(
                &printed,
                &format!("{} · {reference}", event.spec.name),
                paper,
                &reference,
            ),
            "ics" => {
                let mut notes: Vec<_> = printed.iter().map(PrintedTicket::place).collect();
                notes.push(t!("Booking {0}", reference));
                Ok(calendar_response(&found, &by_type.of(held), &reference, notes))
            }
            _ => Err(Problem::field("format", "must be pdf or ics")),
        }
    })
}

/// Returns true if the event was cancelled and `user` held a ticket of the booking (the ticket for
/// `place`, if that is given). The ticket is void, but the user's calendar entry still needs to
/// show the cancellation.
fn was_holder_at_cancelled_event(
    booking: &Booking,
    event: &Event,
    user: UserId,
    place: Option<u32>,
) -> bool {
    let mut transferred = booking.extras.tickets.iter().filter(|it| it.holder.is_some());
    let had = match place {
        Some(place) => {
            let ticket = transferred.find(|ticket| ticket.place == place);
            ticket.and_then(|ticket| ticket.holder).unwrap_or(booking.user) == user
        }
        None => booking.user == user || transferred.any(|ticket| ticket.holder == Some(user)),
    };
    event.state == EventState::Cancelled && booking.confirmed_ms != 0 && had
}

/// Returns the places whose valid tickets this user holds.
pub(crate) fn places_held_by(
    booking: &Booking,
    user: UserId,
) -> impl Iterator<Item = BookedPlace<'_>> {
    let valid = booking.state == BookingState::Confirmed && !are_tickets_withheld(booking);
    places(booking).filter(move |place| {
        valid && place.holder(booking) == user && !is_void(booking, place.number)
    })
}

pub fn parse_paper_size(query: &Query) -> Result<PageSize, Problem> {
    PageSize::parse(query.get("paper").unwrap_or("a4"))
        .ok_or_else(|| Problem::field("paper", "must be a4 or phone"))
}

fn printable_ticket(
    app: &App,
    event: &Event,
    booking: &Booking,
    layout: &Layout,
    (place, days): (BookedPlace<'_>, &TicketDays),
) -> PrintedTicket {
    let stub = code_payload(booking, place);
    let seat = SeatLabel::of_place(layout, place.kind);
    PrintedTicket {
        event: event.spec.name.clone(),
        when: days.display(event),
        venue: event.spec.venue_name.clone(),
        city: event.spec.city.clone(),
        section: seat.section,
        row: seat.row,
        seat: seat.number_with_notes,
        ticket_type: place.ticket_type.to_owned(),
        reference: booking.id.reference().to_string(),
        ticket: booking.id.ticket(ticket_item(place.number)).to_string(),
        code: app.tickets.code(&stub),
        test: stub.test,
    }
}

fn pdf_response(
    printed: &[PrintedTicket],
    title: &str,
    paper: PageSize,
    name: &str,
) -> Result<Response, Problem> {
    let bytes = pdf::pdf(printed, title, paper).map_err(|error| render_failed(error.into()))?;
    Ok(attachment("application/pdf", &format!("{name}.pdf"), bytes))
}

fn calendar_response(
    found: &Answered<Event>,
    days: &TicketDays,
    name: &str,
    notes: Vec<String>,
) -> Response {
    let event = &found.value;
    let visit = Entry {
        uid: format!("{name}@rowlock"),
        revision: event.revision,
        created_ms: found.at.log_time_ms,
        attendances: days.attendances(event),
        event: &event.spec.name,
        venue: &event.spec.venue_name,
        city: &event.spec.city,
        notes,
        cancelled: event.state == EventState::Cancelled,
    };
    let text = calendar::ics(&visit).into_bytes();
    attachment("text/calendar; charset=utf-8", &format!("{name}.ics"), text)
}

fn render_failed(error: RenderError) -> Problem {
    tracing::error!(%error, "failed to render a ticket");
    Problem::internal()
}

/// Returns a file download. `name` is not escaped, so it must consist of our own ids.
pub(crate) fn attachment(kind: &'static str, name: &str, bytes: Vec<u8>) -> Response {
    let mut response = (StatusCode::OK, bytes).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    if let Ok(disposition) = HeaderValue::from_str(&format!("attachment; filename=\"{name}\"")) {
        headers.insert(header::CONTENT_DISPOSITION, disposition);
    }
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-store"));
    response
}
