//! A run as buyers meet it: the date that its address opens, and the labels of its dates.

use api_base::problem::Problem;
use api_domain::status::EventStatus;
use api_search::RunDate;
use futures_util::future::join_all;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::keys::event::RUN;
use tokio::time::timeout;

use crate::access::max_age::MaxAge;
use crate::app::App;
use crate::app::sellable;
use crate::brand::READ_TIME_MAX;
pub use crate::caches::values::DateLabel;
use crate::events::prices::PriceList;

/// Returns the published dates of the run that has this id, or this event.
pub async fn dates(app: &App, id: EventId) -> Vec<RunDate> {
    let mut dates = app.index.shop_dates_of_run(id);
    // The index forgets an archived date, but links to it remain.
    if dates.is_empty()
        && let Some(run) = app.attributes_or_empty(id).await.get_or_log(RUN)
    {
        dates = app.index.shop_dates_of_run(run);
    }
    dates.retain(|it| it.status != EventStatus::Draft);
    dates
}

/// Returns the first date that is on sale; or else the first that will be; or else the first that is sold out.
pub fn next_date(dates: &[RunDate]) -> Option<RunDate> {
    let offered = dates.iter().filter(|it| it.is_offered());
    offered
        .min_by_key(|it| (it.status != EventStatus::OnSale, it.status == EventStatus::SoldOut))
        .copied()
}

/// Returns the event that the address of a run opens. After the run, that is its last date.
pub async fn current(app: &App, id: EventId) -> EventId {
    let dates = dates(app, id).await;
    let last = dates.iter().rfind(|it| it.status != EventStatus::Cancelled).copied();
    next_date(&dates).or(last).map_or(id, |it| it.id)
}

/// Returns the label of each date. One that can't be read now is empty.
pub async fn labels(app: &App, dates: &[RunDate]) -> Vec<DateLabel> {
    let label = |id| async move {
        let found = timeout(READ_TIME_MAX, app.date_labels.get(id, || read_label(app, id))).await;
        found.ok().and_then(Result::ok).unwrap_or_default()
    };
    join_all(dates.iter().map(|it| label(it.id)).collect::<Vec<_>>()).await
}

async fn read_label(app: &App, id: EventId) -> Result<DateLabel, Problem> {
    let event = app.inventory.event(id).await?.value;
    let prices = PriceList::read(&MaxAge::CURRENT.reads(app, id), &event).await?;
    let categories = sellable::read(app, &app.inventory, &event).await?;
    Ok(DateLabel { prices: prices.range(&categories), name: event.spec.name })
}
