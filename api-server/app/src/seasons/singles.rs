//! The price of single tickets for a season ticket's places, which shows a subscriber what they save.

use std::time::Duration;

use api_domain::places::PlaceKind;
use futures_util::future::try_join_all;
use rowlock_client::Error;
use rowlock_client::types::Event;
use tokio::time::timeout;

use crate::access::max_age::MaxAge;
use crate::app::App;
use crate::events::prices::{PriceList, read_terms};

/// A checkout or an email does without the saving rather than wait for another shard.
const READ_TIME_MAX: Duration = Duration::from_secs(1);

/// Returns the full price of these places on all these dates, or `None` if it can't be read now.
pub async fn total(app: &App, dates: &[&Event], places: &[PlaceKind]) -> Option<u64> {
    let reads = Vec::from_iter(dates.iter().map(|date| Box::pin(of_date(app, date, places))));
    let totals = timeout(READ_TIME_MAX, try_join_all(reads)).await.ok()?.ok()?;
    Some(totals.iter().sum())
}

async fn of_date(app: &App, date: &Event, places: &[PlaceKind]) -> Result<u64, Error> {
    let layout = app.layout_of(date).await?;
    let reads = MaxAge::default_for(false).reads(app, date.id);
    let prices = PriceList::on_sale(date, read_terms(&reads, date.id).await?);

    // Several dates can share a fee per order, so counting it would overstate the saving.
    let categories = places.iter().map(|&place| layout.category_of(place).unwrap_or(0) as usize);
    let priced = Vec::from_iter(categories.map(|it| (it, prices.face_value(it, ""))));
    Ok(prices.without_order_fees(&priced))
}
