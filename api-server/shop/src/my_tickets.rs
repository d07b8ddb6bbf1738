//! "My tickets": a visitor's bookings, and tickets transferred to them.

use api_app::app::App;
use api_app::auth::orders;
use api_base::i18n::{many, t};
use api_base::places::{places, ticket_item};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::ticket_days::{DaysByType, TicketDays};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::BookingState;
use rowlock_client::user_lists::Listing;

use crate::extractors::IdentifiedVisitor;
use crate::{events, template};

/// Bookings on one page.
const PAGE_BOOKINGS: u32 = 20;
const PAGE_MAX: u32 = 10_000;

pub(crate) async fn list(
    State(app): State<App>,
    IdentifiedVisitor { visitor, caller }: IdentifiedVisitor,
    query: Query,
) -> Result<Response, Problem> {
    let page = query.number("page")?.unwrap_or(1).clamp(1, PAGE_MAX);
    let found = app
        .inventory
        .user_list(caller.user, None, (page - 1) * PAGE_BOOKINGS, PAGE_BOOKINGS)
        .await?
        .value;
    let mut all = Vec::with_capacity(found.items.len());
    for listing in &found.items {
        all.push(booking_card(&app, listing, listing_path(listing)).await?);
    }
    // The first page also lists bookings that were made as a guest with the account's email address.
    let mut guest = Vec::new();
    if page == 1 {
        for (listing, token) in
            orders::guest_bookings_of_account(&app, &caller, PAGE_BOOKINGS).await?.value
        {
            guest.push(booking_card(&app, &listing, format!("/orders/{token}")).await?);
        }
    }
    let content = html! {
        h1 { (t!("My tickets")) }
        @if all.is_empty() && guest.is_empty() {
            p.empty { (t!("You have no tickets yet. New ones may take a moment to show up here.")) }
        }
        ul.plain.events {
            @for card in &all { li { (card) } }
        }
        @if page > 1 || found.more {
            nav.pages aria-label=(t!("Pages")) {
                @if page > 1 { a.button href={ "/bookings?page=" (page - 1) } { (t!("← Newer")) } }
                @if found.more { a.button href={ "/bookings?page=" (page + 1) } { (t!("Older →")) } }
            }
        }
        @if !guest.is_empty() {
            h2 { (t!("Bought without signing in")) }
            ul.plain.events {
                @for card in &guest { li { (card) } }
            }
        }
        p.small { a href="/account" { (t!("Your account and your data")) } }
    };
    Ok(template::page(&visitor, StatusCode::OK, t!("My tickets"), &content))
}

fn listing_path(listing: &Listing) -> String {
    // Only the buyer can open a booking's page, so a transferred ticket links to its own page.
    match listing.tickets.first() {
        Some(&place) if !listing.buyer => {
            format!("/tickets/{}", listing.booking.ticket(ticket_item(place)))
        }
        Some(_) | None => format!("/bookings/{}", listing.booking),
    }
}

/// Returns the days on which the listed tickets are valid.
async fn listed_days(app: &App, listing: &Listing) -> Result<TicketDays, Problem> {
    if listing.state != BookingState::Confirmed {
        return Ok(TicketDays::default());
    }
    let booking = app.inventory.booking(listing.booking).await?.value;
    let by_type = DaysByType::read(&app.inventory, &booking).await?;
    let listed =
        places(&booking).filter(|it| listing.buyer || listing.tickets.contains(&it.number));
    Ok(by_type.of(listed))
}

async fn booking_card(app: &App, listing: &Listing, link: String) -> Result<Markup, Problem> {
    let event = app.events.get(&app.inventory, listing.event).await?;
    let (spec, days) = (&event.spec, listed_days(app, listing).await?);
    let starts_ms = days.attendances(&event).first().map_or(spec.date_ms, |it| it.starts_ms);
    let (label, class) = state_badge(listing.state);
    Ok(html! {
        a.event href=(link) {
            (events::date_icon(starts_ms, &spec.time_zone))
            span.what {
                span.title { (spec.name) }
                span { (days.display_at_venue(&event)) }
                span.soft { (spec.venue_name) ", " (spec.city) }
            }
            span.price {
                span.strong { (many!(listing.places, "{0} ticket", "{0} tickets")) }
                span class={ "badge " (class) } { (label) }
            }
        }
    })
}

/// Returns the text and CSS class of the badge for a booking's state.
fn state_badge(state: BookingState) -> (&'static str, &'static str) {
    match state {
        BookingState::Held | BookingState::Paying | BookingState::Capturing => {
            (t!("Not paid yet"), "warn")
        }
        BookingState::Confirmed => (t!("Tickets"), "good"),
        BookingState::Released | BookingState::Expired => (t!("Not bought"), ""),
        BookingState::RefundDue | BookingState::Refunded => (t!("Refunded"), ""),
    }
}
