//! "My tickets": a visitor's bookings, and tickets transferred to them.

use std::sync::Arc;

use api_app::app::App;
use api_app::auth::orders;
use api_base::i18n::{many, t};
use api_base::places::ticket_item;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{BookingState, Event};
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
        all.push((listing, app.events.get(&app.inventory, listing.event).await?));
    }
    // The first page also lists bookings that were made as a guest with the account's email address.
    let mut guest = Vec::new();
    if page == 1 {
        for (listing, token) in
            orders::guest_bookings_of_account(&app, &caller, PAGE_BOOKINGS).await?.value
        {
            let event = app.events.get(&app.inventory, listing.event).await?;
            guest.push((listing, token, event));
        }
    }
    let content = html! {
        h1 { (t!("My tickets")) }
        @if all.is_empty() && guest.is_empty() {
            p.empty { (t!("You have no tickets yet. New ones may take a moment to show up here.")) }
        }
        ul.plain.events {
            @for (listing, event) in &all { li { (booking_card(listing, event, listing_path(listing))) } }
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
                @for (listing, token, event) in &guest {
                    li { (booking_card(listing, event, format!("/orders/{token}"))) }
                }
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

fn booking_card(listing: &Listing, event: &Arc<Event>, link: String) -> Markup {
    let spec = &event.spec;
    let (label, class) = state_badge(listing.state);
    html! {
        a.event href=(link) {
            (events::date_icon(spec.date_ms, &spec.time_zone))
            span.what {
                span.title { (spec.name) }
                span { (time::display_at_venue(spec.date_ms, &spec.time_zone)) }
                span.soft { (spec.venue_name) ", " (spec.city) }
            }
            span.price {
                span.strong { (many!(listing.places, "{0} ticket", "{0} tickets")) }
                span class={ "badge " (class) } { (label) }
            }
        }
    }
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
