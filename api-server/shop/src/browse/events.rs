//! The list of events with the search above it: the home page, and an organisation's page. A run has one card.

use api_app::app::App;
use api_app::events::{prices, search};
use api_app::pictures::Poster;
use api_base::i18n::{many, t};
use api_base::money::{self, Decimal};
use api_base::position::with_age;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use api_base::time;
use api_domain::now::Now;
use api_domain::status::EventStatus;
use api_http::Path;
use api_search::{Availability, Hit, SearchQuery, Sort};
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::future::join_all;
use maud::{Markup, html};
use rowlock_client::types::{Event, OrganisationId};

use crate::browse::no_tickets::{Shortage, Stage};
use crate::browse::{art, season_offers};
use crate::layout::organiser;
use crate::layout::template::Page;
use crate::session::redirects::redirect;
use crate::session::visitor::Visitor;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// The fields of the search form, besides the words.
const FILTERS: [&str; 5] = ["city", "category", "date_from", "date_to", "price_max"];
/// Number of cards on a page. It fills the last row, with up to four in a row.
const CARDS: usize = 24;

/// Lists an organisation's events. A former short name redirects to the present one.
pub(crate) async fn of_organisation(
    app: App,
    visitor: Visitor,
    Path(name): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    if name.eq_ignore_ascii_case(&visitor.brand.slug) || name.parse::<OrganisationId>().is_ok() {
        return list(app, visitor, query).await;
    }
    let query = visitor.here.find('?').map_or("", |at| &visitor.here[at..]);
    Ok(redirect(&(visitor.brand.home_path() + query)))
}

pub(crate) async fn list(app: App, visitor: Visitor, query: Query) -> Result<Response, Problem> {
    let mut search_query = scoped(&app, &visitor, &with_period(&app, &visitor, &query).await?)?;
    if query.get("sort").is_none() {
        search_query.sort = Sort::Date;
    }
    if query.get("limit").is_none() {
        search_query.limit = CARDS;
    }
    let found = search::run(&app, search_query.clone()).await?;
    let mut cards = join_all(found.hits.iter().map(|hit| result_card(&app, hit))).await;
    let (choices, home) = (filter_choices(&app, &visitor).await?, visitor.home());
    let is_searched = ["q", "when"].iter().chain(&FILTERS).any(|name| query.get(name).is_some());
    if !is_searched && search_query.page == 1 {
        let events = Vec::from_iter(found.hits.iter().map(|hit| hit.id));
        Box::pin(season_offers::add_cards(&app, visitor.storefront, &events, &mut cards)).await;
    }
    let content = html! {
        @if visitor.storefront.is_some() { (organiser::banner(&visitor)) } @else { h1 { (t!("Events")) } }
        (search_form(&home, &query, choices))
        p.unseen #found role="status" {}
        div.stack.wide #results data-found=(many!(found.total, "{0} event", "{0} events")) {
            (period_links(&home, &query))
            @if cards.is_empty() {
                p.empty {
                    @if !is_searched {
                        (t!("Nothing is on sale yet. Please look again soon."))
                    } @else {
                        @if query.get("date_from").is_some() {
                            (t!("No events match your search. "))
                        } @else {
                            (t!("No upcoming events match your search. "))
                        }
                        a href=(home) { (t!("Clear filters")) }
                    }
                }
            } @else {
                ul.plain.posters { @for card in &cards { li { (card) } } }
            }
            (pagination_links(&home, &query, &search_query, found.total))
        }
    };
    let title =
        if visitor.storefront.is_some() { visitor.brand.name.as_str() } else { t!("Events") };
    let page = Page::new(title).style("shop/home.css").script("shop/search.js");
    Ok(with_age(page.render(&visitor, StatusCode::OK, &content), app.index.age()))
}

/// Parses a search, and keeps it to the organisation whose page this is.
fn scoped(app: &App, visitor: &Visitor, query: &Query) -> Result<SearchQuery, Problem> {
    let mut search_query = SearchQuery::parse(query, app.index.now().ms())?;
    search_query.organisation = visitor.storefront.or(search_query.organisation);
    search_query.by_run = true;
    Ok(search_query)
}

/// Returns the first and the last day of a period, counted from today. `weekday` is 0 on Monday.
pub fn days_of(period: &str, weekday: u64) -> Option<(u64, u64)> {
    const FRIDAY: u64 = 4;
    const SUNDAY: u64 = 6;
    match period {
        "today" => Some((0, 0)),
        "weekend" => Some((FRIDAY.saturating_sub(weekday), SUNDAY - weekday)),
        "week" => Some((0, 6)),
        _ => None,
    }
}

/// Returns the query with the days of its period `when`, if it has one and names no days itself.
async fn with_period(app: &App, visitor: &Visitor, query: &Query) -> Result<Query, Problem> {
    let Some(period) = period_of(query) else { return Ok(query.clone()) };
    // The visitor's time zone is unknown, so that of the next event stands for it.
    let next = scoped(app, visitor, &Query::parse("limit=1")?)?;
    let next = search::run(app, next).await?.hits.pop();
    let zone = next.map(|hit| hit.card.parse().time_zone).unwrap_or_default();
    let now_ms = app.index.now().ms();
    let ahead_ms = i64::from(time::utc_offset_min(now_ms, &zone)) * 60_000;
    let today = now_ms.saturating_add_signed(ahead_ms) / DAY_MS;
    // The first of January 1970 was a Thursday.
    let Some((first, last)) = days_of(period, (today + 3) % 7) else {
        return Err(Problem::field("when", "must be today, weekend or week"));
    };
    let day = |ahead: u64| time::day((today + ahead) * DAY_MS, "");
    let query = Query::parse(&query.with("date_to", &day(last)))?;
    // Without a first day, the search leaves out what is over.
    if first == 0 { Ok(query) } else { Query::parse(&query.with("date_from", &day(first))) }
}

fn period_of(query: &Query) -> Option<&str> {
    query.get("when").filter(|_| query.get("date_from").or(query.get("date_to")).is_none())
}

/// Returns the cities and the categories to choose from.
async fn filter_choices(app: &App, visitor: &Visitor) -> Result<[Vec<String>; 2], Problem> {
    if visitor.storefront.is_none() {
        let (cities, categories) = app.index.filter_choices();
        return Ok([cities, categories].map(Vec::from_iter));
    }
    let all = scoped(app, visitor, &Query::parse("facets=true&limit=1")?)?;
    let facets = search::run(app, all).await?.facets;
    let facets = facets.map(|it| [it.cities, it.categories]).unwrap_or_default();
    Ok(facets.map(|counts| {
        let mut names: Vec<String> = counts.into_iter().map(|(name, _)| name).collect();
        names.sort_unstable();
        names
    }))
}

fn search_form(home: &str, query: &Query, [cities, categories]: [Vec<String>; 2]) -> Markup {
    let chosen = |name: &str| query.get(name).unwrap_or("");
    let choice = |label: &str, name: &str, any: &str, all: &[String]| {
        html! {
            @if all.len() > 1 || !chosen(name).is_empty() {
                label { (label) select name=(name) {
                    option value="" { (any) }
                    @for it in all { option value=(it) selected[it == chosen(name)] { (it) } }
                } }
            }
        }
    };
    html! {
        form.search method="get" action=(home) role="search" {
            input type="search" name="q" value=(chosen("q")) maxlength="200" autocomplete="off"
                placeholder=(t!("Artist, work, venue…")) aria-label=(t!("Search"));
            button.main type="submit" { (t!("Search")) }
            @if let Some(period) = period_of(query) { input type="hidden" name="when" value=(period); }
            details open[FILTERS.iter().any(|name| query.get(name).is_some())] {
                summary { (t!("More filters")) }
                div.filters {
                    (choice(t!("City"), "city", t!("Anywhere"), &cities))
                    (choice(t!("Category"), "category", t!("All"), &categories))
                    label { (t!("From")) input type="date" name="date_from" value=(chosen("date_from")); }
                    label { (t!("To")) input type="date" name="date_to" value=(chosen("date_to")); }
                    label { (t!("Price up to")) input type="number" name="price_max" min="0" step="any" value=(chosen("price_max")); }
                }
            }
        }
    }
}

fn period_links(home: &str, query: &Query) -> Markup {
    let periods = [
        ("", t!("Any date")),
        ("today", t!("Today")),
        ("weekend", t!("This weekend")),
        ("week", t!("Next 7 days")),
    ];
    let link = |period: &str| {
        let kept = ["q", "city", "category", "price_max"].map(|name| (name, query.get(name)));
        let all = kept.into_iter().chain([("when", Some(period).filter(|it| !it.is_empty()))]);
        let pairs = all.filter_map(|(name, value)| Some(format!("{name}={}", encode(value?))));
        let pairs = pairs.collect::<Vec<_>>().join("&");
        if pairs.is_empty() { home.to_owned() } else { format!("{home}?{pairs}") }
    };
    let has_days = query.get("date_from").or(query.get("date_to")).is_some();
    let current = (!has_days).then(|| period_of(query).unwrap_or(""));
    html! {
        nav.periods aria-label=(t!("When")) {
            @for (period, words) in periods {
                a href=(link(period)) aria-current=[(current == Some(period)).then_some("true")] { (words) }
            }
        }
    }
}

/// Returns the text and CSS class of the status badge. The text is empty if the event is on sale with many tickets left.
async fn sale_badge(
    app: &App,
    availability: Availability,
    event: Option<&Event>,
    now: Now,
) -> (String, &'static str) {
    let left = u32::from(availability != Availability::SoldOut);
    let status = event.map(|event| EventStatus::of(event, left, now.ms()));
    let (label, class) = match (status, event) {
        (Some(EventStatus::Upcoming), Some(event)) => {
            let opens = time::short_day(event.spec.sale_start_ms, &event.spec.time_zone);
            return (t!("On sale from {0}", opens), "");
        }
        (Some(EventStatus::Paused), _) => (t!("Sale paused"), ""),
        (Some(EventStatus::Cancelled), _) => (t!("Cancelled"), "danger"),
        (Some(EventStatus::Ended), Some(event)) => (Stage::of(event, now.ms()).badge(), ""),
        (Some(EventStatus::SoldOut), Some(event)) => {
            let shortage = Shortage::read(app, event, now.ms()).await;
            return (shortage.label(&event.spec.time_zone), "");
        }
        _ => match without_allocated(app, availability, event) {
            Availability::High => ("", ""),
            Availability::Medium => (t!("Selling fast"), "warn"),
            Availability::Low => (t!("Few left"), "danger"),
            Availability::SoldOut => (t!("Sold out"), ""),
        },
    };
    (label.to_owned(), class)
}

/// Corrects a level that counts the places which are kept for channels as taken.
fn without_allocated(app: &App, indexed: Availability, event: Option<&Event>) -> Availability {
    let places = event.map(|event| app.index.places_of(event));
    match places.filter(|it| it.allocated.is_some() && it.on_public_sale() > 0) {
        Some(places) if indexed != Availability::SoldOut => {
            Availability::of(places.on_public_sale(), places.total_without_allocated())
        }
        Some(_) | None => indexed,
    }
}

async fn result_card(app: &App, hit: &Hit) -> Markup {
    let card = hit.card.parse();
    let (begins_ms, zone) = (time::parse(&card.date).unwrap_or(0), &card.time_zone);
    // A run's card leads to the first of its matching dates that can be bought.
    let run = hit.run.filter(|run| run.dates > 1);
    let on_sale = run.and_then(|run| {
        let mut dates = app.index.shop_dates_of_run(hit.id).into_iter();
        dates.find(|it| {
            it.status == EventStatus::OnSale && (run.first_ms..=run.last_ms).contains(&it.date_ms)
        })
    });
    let (id, availability) =
        on_sale.map_or((hit.id, hit.availability), |it| (it.id, it.availability));
    // If the event can't be read, its data in the search index is enough to show it.
    let event = search::event_of_hit(app, id).await;
    let minor =
        |it: &money::Amount| Decimal::from_text(it.digits()).minor(&card.currency).unwrap_or(0);
    let range = Box::pin(prices::range_of(app, id)).await;
    let (min, max) =
        range.unwrap_or_else(|| (minor(&card.price_range.min), minor(&card.price_range.max)));
    let [min, max] = [min, max].map(|price| money::display_short(price, &card.currency));
    let (label, class) =
        Box::pin(sale_badge(app, availability, event.as_deref(), app.index.now())).await;
    let poster = card.image_url.as_deref().and_then(Poster::of);
    let first_ms = run.map_or(begins_ms, |run| run.first_ms);
    html! {
        a.show href={ "/events/" (id) } {
            (art::render(poster, &card.name, (first_ms, zone.as_str())))
            h2 { (card.name) }
            span.when {
                @if let Some(run) = run {
                    (t!("{0} dates", run.dates)) " · " (time::display_days(run.first_ms, run.last_ms, zone))
                } @else {
                    (time::display_at_venue(begins_ms, zone))
                }
            }
            span.soft { (card.venue) ", " (card.city) }
            span.line {
                span.strong { @if max == min { (min) } @else { (t!("from {0}", min)) } }
                @if !label.is_empty() { span class={ "badge " (class) } { (label) } }
            }
        }
    }
}

fn pagination_links(home: &str, query: &Query, search_query: &SearchQuery, total: usize) -> Markup {
    let pages = total.div_ceil(search_query.limit);
    let link = |page: usize| format!("{home}?{}", query.with("page", &page.to_string()));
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
