//! An event's page: its poster and details around its `Sale`.

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::brand::seller::Seller;
use api_app::pictures::Poster;
use api_app::{seasons, venues};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use api_base::{money, time};
use api_http::Path;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::Event;

use crate::browse::sale::{Sale, Shown};
use crate::browse::{dates, season_offers};
use crate::layout::links::with_links;
use crate::layout::organiser;
use crate::layout::template::{self, Notice, Page};
use crate::selection::{Selection, alternative};
use crate::session::visitor::Visitor;
use crate::web;

/// Modules that the page's script imports.
const MODULES: [&str; 16] = [
    "shared/dom.js",
    "shared/format.js",
    "shared/gestures.js",
    "shared/map-labels.js",
    "shared/outlines.js",
    "shared/places.js",
    "shared/seat-map.js",
    "shared/section-step.js",
    "shared/texts.js",
    "shop/cart.js",
    "shop/choosing.js",
    "shop/full-screen.js",
    "shop/hall.js",
    "shop/list.js",
    "shop/offers.js",
    "shop/section-offers.js",
];

pub(crate) async fn show(
    app: App,
    mut visitor: Visitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    let notice = Notice::of_flash(visitor.flash.take().as_deref());
    let (app, visitor, notice) = (&app, &visitor, notice.as_ref());
    let (id, selection) = (find::event_id(&id)?, &Selection::of_query(&query));
    // Read fresh seat states after a form was refused, so that the page shows the visitor why.
    let reads = MaxAge::default_for(visitor.needs_fresh_reads || notice.is_some()).reads(app, id);
    let sale = Sale::read(&reads, visitor, selection).await?;
    let event = sale.event();
    let (seller, address) = (Seller::of(app, event).await, address_of(app, event).await);
    let gone =
        alternative::notice(visitor, &sale.selection, (&sale.seats(), &sale.layout), &sale.prices);
    let dates = dates::choice(app, visitor, event).await;
    let next = dates::next_instead_of(app, &sale).await;
    let seasons = Box::pin(season_offers::links(seasons::of_event(app, id))).await;
    let is_adding = query.get("add") == Some("date") && !sale.own.is_empty();
    let content = html! {
        @if !is_adding { (sale.own.notice()) }
        @if let Some(gone) = gone { (gone) } @else { (template::optional_notice(notice)) }
        (render_hero(visitor, &sale, &address))
        @if is_adding {
            p.notice.add-date { span { strong { (t!("Choose another date.")) } " " (t!("Your seats for this one stay reserved.")) } }
        }
        (dates)
        (seasons)
        (sale.obstacles(visitor))
        @if let Some(next) = next {
            p { a.button.main href={ "/events/" (next.id) } {
                (t!("Next date: {0}", time::display_at_venue(next.date_ms, &event.spec.time_zone)))
            } }
        }
        @if sale.is_ahead() {
            (sale.picker(visitor, Shown::InShop))
            (picker_script())
        }
        (render_details(&sale, &address, seller.as_ref()))
    };
    let page = Page::new(&event.spec.name).preview_of(event).style("shop/event.css");
    Ok(reads.with_age_header(page.render(visitor, Notice::status_of(notice), &content)))
}

pub(super) fn picker_script() -> Markup {
    let links = web::Links::current();
    html! {
        // The browser fetches the modules in parallel, instead of one after another.
        @for module in MODULES { link rel="modulepreload" href=(links.to(module)); }
        script type="module" src=(links.to("shop/event.js")) {}
    }
}

/// Returns the hall's street and city; only the city if it has no street, or can't be read now.
async fn address_of(app: &App, event: &Event) -> String {
    let street = venues::street_of(app, event).await;
    with_city(street.trim(), &event.spec.city)
}

/// Adds the city to a street address, unless a part after the street already ends with it.
pub fn with_city(street: &str, city: &str) -> String {
    if street.split([',', '\n']).skip(1).any(|part| part.trim().ends_with(city)) {
        return street.to_owned();
    }
    if street.is_empty() { city.to_owned() } else { format!("{street}, {city}") }
}

/// Renders the poster, the name, when and where, and the lowest price.
fn render_hero(visitor: &Visitor, sale: &Sale, address: &str) -> Markup {
    let (spec, life) = (&sale.event().spec, &sale.event().life);
    let range = sale.prices.range(&sale.sellable).filter(|_| sale.is_ahead());
    html! {
        header.hero {
            @if let Some(poster) = Poster::of(&spec.image_url) {
                img.glow src=(poster.card()) alt="";
                img.poster src=(poster.card()) alt="" width=[poster.size().map(|it| it.0)] height=[poster.size().map(|it| it.1)];
            }
            div.what {
                h1 { (spec.name) }
                p.when { (time::display_at_venue(spec.date_ms, &spec.time_zone))
                    @if life.doors_before_ms != 0 {
                        " " span.soft.nowrap { (t!("Doors")) " " (time::clock(spec.date_ms.saturating_sub(life.doors_before_ms), &spec.time_zone)) }
                    }
                }
                p { (spec.venue_name) span.soft { ", " (address) } }
                div.soft { (organiser::link(visitor)) }
                (sale.scarcity())
            }
            @if let Some((lowest, highest)) = range {
                @let price = money::display_short(lowest, &spec.currency);
                p.from {
                    strong { @if highest > lowest { (t!("from {0}", price)) } @else { (price) } }
                    span.soft.small { (t!("including all fees")) }
                }
            }
        }
    }
}

/// Renders the details that the head omits. They go below the seats, so that the seats come first on
/// a phone.
fn render_details(sale: &Sale, address: &str, seller: Option<&Seller>) -> Markup {
    let event = sale.event();
    let (spec, life) = (&event.spec, &event.life);
    let clock = |ms| time::display_time(ms, &spec.time_zone);
    let place = format!("{}, {address}, {}", spec.venue_name, spec.country);
    let map = match spec.position_e6 {
        Some((latitude, longitude)) => {
            let (latitude, longitude) = (format_degrees(latitude), format_degrees(longitude));
            format!("?mlat={latitude}&mlon={longitude}#map=17/{latitude}/{longitude}")
        }
        None => format!("search?query={}", encode(&format!("{address}, {}", spec.country))),
    };
    html! {
        section.about {
            div.stack {
                h2 { (t!("About the event")) }
                @if !spec.description.is_empty() { p.lines { (with_links(&spec.description)) } }
                @if sale.may_hold() && sale.layout.seat_count() > 0 {
                    p.soft { (t!("Not enough seats together? "))
                        a href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) } }
                }
            }
            div.card.stack.tight {
                dl.facts {
                    @if life.doors_before_ms != 0 {
                        dt { (t!("Doors")) } dd { (clock(spec.date_ms.saturating_sub(life.doors_before_ms))) }
                    }
                    dt { (t!("Begins")) } dd { (time::display(spec.date_ms, &spec.time_zone)) }
                    @if life.lasts_ms != 0 {
                        dt { (t!("Ends")) } dd { (clock(spec.date_ms.saturating_add(life.lasts_ms))) }
                    }
                    dt { (t!("Where")) }
                    dd { (place) " · "
                        a href={ "https://www.openstreetmap.org/" (map) } target="_blank" rel="noopener noreferrer" { (t!("Map")) } }
                }
                @if let Some(seller) = seller { p.small.soft { (seller.name()) } (seller.terms()) }
            }
        }
    }
}

/// Formats microdegrees as decimal degrees.
fn format_degrees(millionths: i64) -> String {
    let sign = if millionths < 0 { "-" } else { "" };
    let millionths = millionths.unsigned_abs();
    format!("{sign}{}.{:06}", millionths / 1_000_000, millionths % 1_000_000)
}
