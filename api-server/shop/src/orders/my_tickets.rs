//! "My tickets": an account's orders and the tickets that were sent to it, and the guest orders of this browser.

use std::time::Duration;

use api_app::app::App;
use api_app::pictures::Poster;
use api_app::seasons::cards::SeasonCards;
use api_app::tickets::overview::{Listed, Overview, Relation};
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::status::BookingStatus;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::BookingId;
use tokio::time::timeout;

use crate::layout::date_icon::date_icon;
use crate::layout::template;
use crate::orders::{dates, history};
use crate::session::visitor::Visitor;

const PAGE_MAX: u32 = 10_000;
/// An order stays among the upcoming ones for this long after its end, which many events only estimate.
const LINGER_MS: u64 = 12 * 60 * 60 * 1_000;
/// A season ticket is listed date by date rather than wait for another shard.
const SEASON_TIME_MAX: Duration = Duration::from_secs(1);

/// An order in the list.
struct Entry {
    starts_ms: u64,
    is_upcoming: bool,
    card: Markup,
}

pub(crate) async fn list(app: App, visitor: Visitor, query: Query) -> Result<Response, Problem> {
    let page = query.number("page")?.unwrap_or(1).clamp(1, PAGE_MAX);
    let Overview { orders, has_more, shown_before, has_guest_orders } =
        Overview::read(&app, visitor.account.as_ref(), visitor.order_tokens(), page).await?;
    let entries = Box::pin(entries(&app, &visitor, orders, &shown_before)).await;
    let (mut upcoming, past): (Vec<_>, Vec<_>) = entries.into_iter().partition(|it| it.is_upcoming);
    upcoming.sort_by_key(|entry| entry.starts_ms);
    let cards = |entries: &[Entry]| html! { ul.plain.stack.tight { @for entry in entries { li { (entry.card) } } } };
    let content = html! {
        div.my-tickets.stack.wide {
            h1 { (t!("My tickets")) }
            @if !upcoming.is_empty() {
                (cards(&upcoming))
            } @else if visitor.account.is_some() && page == 1 {
                p.soft { (t!("You have no upcoming tickets. New ones may take a moment to show up here.")) }
            }
            @if !past.is_empty() { section.stack { h2 { (t!("Earlier orders")) } (cards(&past)) } }
            @if page > 1 || has_more {
                nav.line.apart aria-label=(t!("Pages")) {
                    @if page > 1 { a.button href={ "/bookings?page=" (page - 1) } { (t!("← Newer")) } }
                    @if has_more { a.button href={ "/bookings?page=" (page + 1) } { (t!("Older →")) } }
                }
            }
            @if visitor.account.is_none() { (guest_help(&visitor, has_guest_orders)) }
        }
    };
    Ok(template::page(&visitor, StatusCode::OK, t!("My tickets"), &content))
}

/// Renders the ways to tickets that this browser does not know.
fn guest_help(visitor: &Visitor, has_orders: bool) -> Markup {
    html! {
        section.card.stack {
            h2 { @if has_orders { (t!("Looking for other tickets?")) } @else { (t!("Looking for your tickets?")) } }
            form.stack method="post" action="/find-booking" {
                (template::form_token_field(visitor))
                p { (t!("Enter the address that you bought with, and we will send you the links to your orders.")) }
                label { (t!("Email")) input type="email" name="email" required autocomplete="email"; }
                div { button.main[!has_orders] type="submit" { (t!("Send me the links")) } }
            }
            p { (t!("Have an account? ")) a href={ "/sign-in?next=" (visitor.in_shop("/bookings")) } { (t!("Sign in")) } }
        }
        @if has_orders {
            form.small.soft method="post" action="/sign-out" {
                (template::form_token_field(visitor))
                (t!("Not your own device? "))
                button.text type="submit" { (t!("Remove these orders from it")) }
            }
        }
    }
}

/// Returns an entry for each order, and one for all dates of a season ticket.
async fn entries(
    app: &App,
    visitor: &Visitor,
    orders: Vec<Listed>,
    shown_before: &[BookingId],
) -> Vec<Entry> {
    let mut entries = Vec::new();
    let mut covered = Vec::new();
    let mut may_wait = true;
    for listed in &orders {
        if listed.season_date.is_some() && covered.contains(&listed.id) {
            continue;
        }

        let mut season = None;
        if may_wait && let Some(date) = &listed.season_date {
            let read = Box::pin(SeasonCards::read(app, &date.booking, &date.ledger));
            let found = timeout(SEASON_TIME_MAX, read).await;
            may_wait = found.is_ok();
            season = found.ok().and_then(Result::ok).flatten();
        }
        let Some(season) = season else {
            entries.push(entry(listed));
            continue;
        };

        // The first date's page shows the whole purchase, but a guest may have only another date's link.
        let lead = season.ticket.lead();
        let link = if visitor.account.as_ref().is_some_and(|it| it.user == lead.user) {
            format!("/bookings/{}", lead.id)
        } else {
            let listed_lead = orders.iter().find(|it| it.id == lead.id && it.season_date.is_some());
            link_of(listed_lead.unwrap_or(listed))
        };
        covered.extend(season.dates.iter().map(|(order, _)| order.id));
        if season.dates.iter().all(|(order, _)| !shown_before.contains(&order.id)) {
            entries.push(season_entry(listed, &season, &link));
        }
    }
    entries
}

fn season_entry(listed: &Listed, season: &SeasonCards, link: &str) -> Entry {
    let now_ms = listed.now.ms();
    let kept = Vec::from_iter(season.dates.iter().filter(|it| dates::is_kept(it.0.state)));
    let next = kept.iter().copied().find(|it| dates::is_ahead(&it.0, &it.1, now_ms));
    let shown = next.or(kept.last().copied()).map_or(&listed.event, |it| &it.1);

    let spec = &shown.spec;
    let card = html! {
        a.my-order href=(link) {
            (date_icon(spec.date_ms, &spec.time_zone))
            span.my-order-text {
                strong { (season.ticket.name()) }
                @if next.is_some() {
                    span { (t!("Next date: {0}", time::display_at_venue(spec.date_ms, &spec.time_zone))) }
                }
                span.soft { @if next.is_some() { (spec.name) " · " } (spec.venue_name) ", " (spec.city) }
                span.line {
                    span.badge.good[next.is_some()] { (t!("Season ticket")) }
                    @if kept.len() > 1 { span.badge { (t!("{0} dates", kept.len())) } }
                    @if kept.is_empty() {
                        span.badge.danger { (t!("Refunded")) }
                    } @else if BookingStatus::of(season.ticket.lead().state) == BookingStatus::Pending {
                        span.badge.warn { (t!("Not paid yet")) }
                    }
                }
            }
            @if let Some(poster) = Poster::of(&spec.image_url) { img src=(poster.card()) alt="" loading="lazy"; }
        }
    };
    Entry { starts_ms: spec.date_ms, is_upcoming: next.is_some(), card }
}

/// Only the buyer can open an order's page.
fn link_of(listed: &Listed) -> String {
    match &listed.relation {
        Relation::Link(token) => format!("/orders/{token}"),
        Relation::Holder(_) if listed.status == BookingStatus::Refunded => {
            format!("/events/{}", listed.event.id)
        }
        Relation::Holder(_) => format!("/tickets/{}", listed.first_ticket),
        Relation::Buyer => format!("/bookings/{}", listed.id),
    }
}

fn entry(listed: &Listed) -> Entry {
    let Listed { status, event, ticket_count, days, new_dates, now, .. } = listed;
    let (label, class) = match status {
        BookingStatus::Pending => (t!("Not paid yet"), "warn"),
        BookingStatus::Refunded if !new_dates.is_empty() => ("", "moved"),
        BookingStatus::Refunded => (t!("Refunded"), "danger"),
        BookingStatus::Confirmed | BookingStatus::Cancelled | BookingStatus::Expired => ("", ""),
    };
    let is_valid = *status != BookingStatus::Refunded;
    let spec = &event.spec;
    let attendances = days.attendances(event);
    let starts_ms = attendances.first().map_or(spec.date_ms, |it| it.starts_ms);
    let ends_ms =
        attendances.last().map_or(spec.date_ms, |it| it.starts_ms.saturating_add(it.duration_ms));
    let card = html! {
        a.my-order href=(link_of(listed)) {
            (date_icon(starts_ms, &spec.time_zone))
            span.my-order-text {
                strong { (spec.name) }
                span { (days.display_at_venue(event)) }
                span.soft { (spec.venue_name) ", " (spec.city) }
                span.line {
                    span.badge.good[class.is_empty()] { (many!(*ticket_count, "{0} ticket", "{0} tickets")) }
                    @if !label.is_empty() { span class={ "badge " (class) } { (label) } }
                    @for date in new_dates { span.badge { (history::moved_to(&date.event, is_valid)) } }
                }
            }
            @if let Some(poster) = Poster::of(&spec.image_url) { img src=(poster.card()) alt="" loading="lazy"; }
        }
    };
    let is_upcoming = is_valid && ends_ms.saturating_add(LINGER_MS) >= now.ms();
    Entry { starts_ms, is_upcoming, card }
}
