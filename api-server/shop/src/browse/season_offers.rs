//! The seasons that other pages offer: as a card in the list of events, and on the page of each date.

use std::time::Duration;

use api_app::app::App;
use api_app::pictures::Poster;
use api_app::seasons::{self, Season, SeasonStatus};
use api_base::i18n::t;
use api_base::time;
use futures_util::future::join_all;
use maud::{Markup, html};
use rowlock_client::Error;
use rowlock_client::types::{EventId, OrganisationId};
use tokio::time::timeout;

use crate::browse::art;
use crate::browse::season_prices::SeasonPrices;
use crate::layout::collage;

/// A page does without its seasons, or their prices, rather than wait for another shard.
const READ_TIME_MAX: Duration = Duration::from_millis(250);

async fn on_sale(seasons: impl Future<Output = Result<Vec<Season>, Error>>) -> Vec<Season> {
    let found = timeout(READ_TIME_MAX, seasons).await;
    let mut seasons = found.ok().and_then(Result::ok).unwrap_or_default();
    seasons.retain(|season| season.status() == SeasonStatus::OnSale);
    seasons
}

/// Adds cards for seasons to those of `events`, each before its first date. An organisation's page gets all of its seasons.
pub(super) async fn add_cards(
    app: &App,
    organisation: Option<OrganisationId>,
    events: &[EventId],
    cards: &mut Vec<Markup>,
) {
    let mut found = match organisation {
        Some(id) => on_sale(Box::pin(seasons::of_organisation(app, id))).await,
        None => {
            let reads = events.iter().map(|&id| on_sale(Box::pin(seasons::of_event(app, id))));
            let reads = Vec::from_iter(reads);
            join_all(reads).await.concat()
        }
    };
    found.sort_by(|one, other| one.id.cmp(&other.id));
    found.dedup_by(|one, other| one.id == other.id);

    // The last is inserted first, so that the positions of the others stay right.
    found.sort_by_key(|season| std::cmp::Reverse(position(season, events)));
    let reads = Vec::from_iter(found.iter().map(|season| card(app, season)));
    let rendered = join_all(reads).await;
    for (season, markup) in found.iter().zip(rendered) {
        cards.insert(position(season, events), markup);
    }
}

fn position(season: &Season, events: &[EventId]) -> usize {
    let first = events.iter().position(|id| season.dates.iter().any(|date| date.id == *id));
    first.unwrap_or(events.len())
}

pub(super) fn posters(season: &Season) -> Vec<String> {
    collage::posters(season.remaining().map(|date| &**date))
}

/// Returns the number and the period of the remaining dates.
pub(super) fn period(season: &Season) -> String {
    let times = Vec::from_iter(season.remaining().map(|date| date.spec.date_ms));
    let (Some(&first_ms), Some(&last_ms)) = (times.iter().min(), times.iter().max()) else {
        return t!("{0} dates", season.dates.len());
    };
    let days = time::display_days(first_ms, last_ms, &season.next().spec.time_zone);
    if times.len() == 1 { days } else { format!("{} · {days}", t!("{0} dates", times.len())) }
}

async fn card(app: &App, season: &Season) -> Markup {
    let prices = timeout(READ_TIME_MAX, Box::pin(SeasonPrices::read(app, season))).await;
    let price = prices.ok().and_then(Result::ok).and_then(|prices| prices.lowest());
    let (spec, posters) = (&season.next().spec, posters(season));
    html! {
        a.show href={ "/seasons/" (season.id) } {
            @if posters.len() > 1 {
                (collage::render(&posters))
            } @else {
                (art::render(Poster::of(&spec.image_url), &season.name, (spec.date_ms, spec.time_zone.as_str())))
            }
            h2 { (season.name) }
            span.when { (period(season)) }
            span.soft { (spec.venue_name) ", " (spec.city) }
            span.line {
                @if let Some(price) = price { span.strong { (price) } }
                span.badge.good { (t!("Season ticket")) }
            }
        }
    }
}

/// Renders a small card for each of the seasons that is on sale.
pub(super) async fn links(seasons: impl Future<Output = Result<Vec<Season>, Error>>) -> Markup {
    let seasons = on_sale(seasons).await;
    html! {
        @for season in &seasons {
            a.season-link href={ "/seasons/" (season.id) } {
                span.fan { @for poster in posters(season) { img src=(poster) alt="" loading="lazy"; } }
                span.words {
                    strong { (season.name) } " "
                    span.soft { (t!("Season ticket: the same seat on {0} dates", season.remaining().count())) }
                }
            }
        }
    }
}
