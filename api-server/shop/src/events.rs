//! The list of events, and the search above it.

use std::sync::Arc;

use api_app::app::App;
use api_app::max_age::MaxAge;
use api_app::taxes::Taxes;
use api_base::i18n::t;
use api_base::money::{self, Decimal};
use api_base::position::with_age;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::{events, time};
use api_routes::search;
use api_search::{Availability, Hit, SearchQuery, Sort};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::Event;

use crate::template;
use crate::visitor::Visitor;

pub(crate) async fn list(
    State(app): State<App>,
    visitor: Visitor,
    query: Query,
) -> Result<Response, Problem> {
    let mut search_query = SearchQuery::parse(&query, time::now_ms())?;
    if query.get("sort").is_none() {
        search_query.sort = Sort::Date;
    }
    let found = search::run(&app, search_query.clone()).await?;
    let mut cards = Vec::with_capacity(found.hits.len());
    for hit in &found.hits {
        // If the event can't be read, its data in the search index is enough to show it.
        let event = app.events.get(&app.replicas, hit.id).await.ok();
        cards.push((hit, event));
    }
    let prices = cards.iter().map(|(hit, event)| price_range(&app, hit, event.as_deref()));
    let prices = futures_util::future::join_all(prices).await;
    let content = html! {
        h1 { (t!("Events")) }
        (search_form(&app, &query))
        (result_list(&cards, &prices, query.get("date_from").is_some()))
        (pagination_links(&query, &search_query, found.total))
    };
    let page = template::page(&visitor, StatusCode::OK, t!("Events"), &content);
    Ok(with_age(page, app.index.age()))
}

fn search_form(app: &App, query: &Query) -> Markup {
    let (cities, categories) = app.index.filter_choices();
    let chosen = |name: &str| query.get(name).unwrap_or("").to_owned();
    let filters = ["city", "category", "date_from", "date_to", "price_max"];
    let is_filtered = filters.iter().any(|name| !chosen(name).is_empty());
    html! {
        form.search method="get" action="/" role="search" {
            input type="search" name="q" value=(chosen("q")) placeholder=(t!("Artist, work, venue…")) aria-label=(t!("Search"));
            button.main type="submit" { (t!("Search")) }
            details open[is_filtered] {
                summary { (t!("City, date and price")) }
                div.filters {
                    label { (t!("City")) select name="city" {
                        option value="" { (t!("Anywhere")) }
                        @for city in &cities { option value=(city) selected[*city == chosen("city")] { (city) } }
                    } }
                    label { (t!("Category")) select name="category" {
                        option value="" { (t!("All")) }
                        @for category in &categories {
                            option value=(category) selected[*category == chosen("category")] { (category) }
                        }
                    } }
                    label { (t!("From")) input type="date" name="date_from" value=(chosen("date_from")); }
                    label { (t!("To")) input type="date" name="date_to" value=(chosen("date_to")); }
                    label { (t!("Price up to")) input type="number" name="price_max" min="0" step="any" value=(chosen("price_max")); }
                }
            }
        }
    }
}

/// Search results, each with the event's current data if that could be read.
type Cards<'a> = [(&'a Hit, Option<Arc<Event>>)];

/// Returns the lowest and the highest price of an event with the taxes that come on top. Returns `None` if none do, or
/// if they can't be read.
async fn price_range(app: &App, hit: &Hit, event: Option<&Event>) -> Option<(u64, u64)> {
    let (id, reads) = (hit.id, MaxAge::default_for(false).reads(app, hit.id));
    let terms = reads.read(|client| async move { client.terms_with_price_rules(id, 0, 0).await });
    let terms = terms.await.ok()?.value;
    let taxes = Some(Taxes::of(&terms)).filter(|taxes| taxes.has_any_on_top())?;
    let layout = app.layouts.get(&app.inventory, id.slot(), event?.spec.map).await.ok()?;
    // The cached event may have old prices.
    let spec = reads.read(|client| async move { client.event(id).await }).await.ok()?.value.spec;
    let taxed = |category: u8| {
        let price = *spec.prices.get(usize::from(category))?;
        Some(taxes.price_with_taxes(price, category.into(), &spec.currency))
    };
    let prices: Vec<u64> = layout.categories_with_places().into_iter().filter_map(taxed).collect();
    Some((*prices.iter().min()?, *prices.iter().max()?))
}

fn result_list(found: &Cards<'_>, prices: &[Option<(u64, u64)>], has_date_filter: bool) -> Markup {
    html! {
        @if found.is_empty() {
            p.empty {
                @if has_date_filter {
                    (t!("No events match your search. "))
                } @else {
                    (t!("No upcoming events match your search. "))
                }
                a href="/" { (t!("Clear filters")) }
            }
        }
        ul.plain.events {
            @for ((found, event), prices) in found.iter().zip(prices) {
                li { (result_card(found, event.as_deref(), *prices)) }
            }
        }
    }
}

/// Returns whether tickets can be bought, and the text and CSS class of the status badge. The text
/// is empty if the event is on sale with many tickets left.
fn sale_badge(hit: &Hit, event: Option<&Event>) -> (bool, String, &'static str) {
    let left = u32::from(hit.availability != Availability::SoldOut);
    let status = event.map(|event| events::status(event, left, time::now_ms()));
    let (can_buy, label, class) = match (status, event) {
        (Some("UPCOMING"), Some(event)) => {
            let opens = time::short_day(event.spec.sale_start_ms, &event.spec.time_zone);
            return (false, t!("On sale from {0}", opens), "");
        }
        (Some("PAUSED"), _) => (false, t!("Sale paused"), ""),
        (Some("CANCELLED"), _) => (false, t!("Cancelled"), "danger"),
        (Some("ENDED"), Some(event)) if is_in_progress(event) => (false, t!("Now on"), ""),
        (Some("ENDED"), _) => (false, t!("Over"), ""),
        _ => match hit.availability {
            Availability::High => (true, "", ""),
            Availability::Medium => (true, t!("Selling fast"), "warn"),
            Availability::Low => (true, t!("Few left"), "danger"),
            Availability::SoldOut => (false, t!("Sold out"), ""),
        },
    };
    (can_buy, label.to_owned(), class)
}

/// Returns true between the event's start and end.
fn is_in_progress(event: &Event) -> bool {
    let (begins_ms, now_ms) = (event.spec.date_ms, time::now_ms());
    (begins_ms..begins_ms.saturating_add(event.life.lasts_ms)).contains(&now_ms)
}

/// Renders a date as a calendar icon. Screen readers skip it, since the date is also beside it as
/// text.
pub(crate) fn date_icon(ms: u64, zone: &str) -> Markup {
    let [weekday, day, month] = time::calendar_parts(ms, zone);
    html! { span.leaf aria-hidden="true" { span { (weekday) } b { (day) } span { (month) } } }
}

fn result_card(hit: &Hit, event: Option<&Event>, taxed: Option<(u64, u64)>) -> Markup {
    let card = hit.card.parse();
    let minor =
        |it: &money::Amount| Decimal::from_text(it.digits()).minor(&card.currency).unwrap_or(0);
    let (min, max) =
        taxed.unwrap_or_else(|| (minor(&card.price_range.min), minor(&card.price_range.max)));
    let [min, max] = [min, max].map(|price| money::display_short(price, &card.currency));
    let (can_buy, label, class) = sale_badge(hit, event);
    let begins_ms = time::parse(&card.date).unwrap_or(0);
    html! {
        a.event href={ "/events/" (hit.id) } {
            (date_icon(begins_ms, &card.time_zone))
            span.what {
                span.title { (card.name) }
                span { (time::display_at_venue(begins_ms, &card.time_zone)) }
                span.soft { (card.venue) ", " (card.city) }
            }
            span.price {
                span.strong { @if max == min { (min) } @else { (t!("from {0}", min)) } }
                @if !label.is_empty() { span class={ "badge " (class) } { (label) } }
                @if can_buy { span.button { (t!("Tickets")) } }
            }
            @if let Some(picture) = card.image_url.as_deref().filter(|url| url.starts_with("https://")) {
                img.picture src=(picture) alt="" loading="lazy" width="96" height="72";
            }
        }
    }
}

fn pagination_links(query: &Query, search_query: &SearchQuery, total: usize) -> Markup {
    let pages = total.div_ceil(search_query.limit);
    let link = |page: usize| format!("/?{}", query.with("page", &page.to_string()));
    html! {
        @if pages > 1 {
            nav.pages aria-label=(t!("Pages")) {
                @if search_query.page > 1 { a.button href=(link(search_query.page - 1)) { (t!("← Earlier")) } }
                span { (t!("Page {0} of {1}", search_query.page, pages)) }
                @if search_query.page < pages { a.button href=(link(search_query.page + 1)) { (t!("Later →")) } }
            }
        }
    }
}
