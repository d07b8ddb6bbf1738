//! A run in the shop: its address, and the choice of dates on their pages.

use api_app::access::find;
use api_app::app::{App, Call};
use api_app::runs::public;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::status::EventStatus;
use api_http::Path;
use api_search::{Availability, RunDate};
use axum::http::Uri;
use axum::response::Response;
use futures_util::future::join_all;
use maud::{Markup, html};
use rowlock_client::types::Event;

use crate::browse::no_tickets::Shortage;
use crate::browse::sale::Sale;
use crate::session::redirects::redirect;
use crate::session::visitor::Visitor;

/// Number of dates around the present one that show their names and prices, which cost reads.
const LABELS_MAX: usize = 60;

/// Redirects from the page or the embed of a run to that of its next date.
pub(crate) async fn open_run(
    Call { app, .. }: Call<()>,
    Path(id): Path<String>,
    uri: Uri,
) -> Result<Response, Problem> {
    let event = public::current(&app, find::event_id(&id)?).await;
    let embed = if uri.path().ends_with("/embed") { "/embed" } else { "" };
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    Ok(redirect(&format!("/events/{event}{embed}{query}")))
}

/// Returns the next date of the run, if this one is over or cancelled.
pub(crate) async fn next_instead_of(app: &App, sale: &Sale) -> Option<RunDate> {
    if sale.is_ahead() {
        return None;
    }
    let mut dates = public::dates(app, sale.event().id).await;
    // The index may be behind.
    dates.retain(|it| it.id != sale.event().id);
    public::next_date(&dates)
}

/// Renders a link to each date of the event's run that is still to come. It is empty unless there is another.
pub(crate) async fn choice(app: &App, visitor: &Visitor, event: &Event) -> Markup {
    let mut dates = app.index.shop_dates_of_run(event.id);
    dates.retain(RunDate::is_offered);
    if dates.iter().all(|date| date.id == event.id) {
        return html! {};
    }
    let first =
        dates.partition_point(|it| it.date_ms < event.spec.date_ms).saturating_sub(LABELS_MAX / 2);
    let labels = public::labels(app, &dates[first..dates.len().min(first + LABELS_MAX)]).await;
    let reads = Vec::from_iter(dates.iter().map(|date| state_of(app, date)));
    let states = join_all(reads).await;
    let names = || labels.iter().map(|it| it.name.as_str()).filter(|it| !it.is_empty());
    let usual = names()
        .min_by_key(|name| (names().filter(|it| it != name).count(), name.len()))
        .unwrap_or("");
    let (zone, price) =
        (&event.spec.time_zone, |minor| money::display_short(minor, &event.spec.currency));
    html! {
        nav.dates aria-label=(t!("Dates")) {
            @for (at, date) in dates.iter().enumerate() {
                @let [weekday, ..] = time::calendar_parts(date.date_ms, zone);
                @let label = at.checked_sub(first).and_then(|at| labels.get(at));
                @let name = label.map_or("", |it| own_name(&it.name, usual));
                @let is_reserved = visitor.held.iter().any(|it| it.event == date.id && it.left_s() > 0);
                @let state = if is_reserved { t!("Reserved") } else { states[at].as_str() };
                a.gone[date.available == 0] href={ "/events/" (date.id) } aria-current=[(date.id == event.id).then_some("page")] {
                    b { (weekday) " " (time::short_day(date.date_ms, zone)) } " "
                    span { (time::clock(date.date_ms, zone)) }
                    @if let Some((lowest, highest)) = label.and_then(|it| it.prices).filter(|_| date.available != 0) {
                        " " span { (price(lowest)) @if highest > lowest { "–" (price(highest)) } }
                    }
                    @if !name.is_empty() { " " span.own-name title=(name) { (name) } }
                    @if !state.is_empty() { " " em { (state) } }
                }
            }
        }
    }
}

/// Returns what sets a date's name apart from the usual one, such as `gala night` of `Hamlet (gala night)`.
fn own_name<'a>(name: &'a str, usual: &str) -> &'a str {
    let added = name.strip_prefix(usual).filter(|rest| !rest.starts_with(char::is_alphanumeric));
    let own = added.unwrap_or(name).trim_start_matches([' ', ',', ':', '-', '–', '—', '·']);
    own.strip_prefix('(').and_then(|it| it.strip_suffix(')')).unwrap_or(own)
}

async fn state_of(app: &App, date: &RunDate) -> String {
    let state = match (date.status, date.availability) {
        (EventStatus::SoldOut, _) if date.places.free == 0 && date.places.held == 0 => {
            t!("Sold out")
        }
        (EventStatus::SoldOut, _) => {
            let Ok(event) = Box::pin(app.cached_event(date.id)).await else { return String::new() };
            let shortage = Shortage::of_counts(app, &event, date.places, app.index.now().ms());
            return Box::pin(shortage).await.label(&event.spec.time_zone);
        }
        (EventStatus::Upcoming, _) => t!("Soon"),
        (EventStatus::Paused, _) => t!("Paused"),
        (_, Availability::Low) if is_scarce(date) => t!("Few left"),
        _ => "",
    };
    state.to_owned()
}

fn is_scarce(date: &RunDate) -> bool {
    Availability::of(date.available, date.places.total_without_allocated()) == Availability::Low
}
