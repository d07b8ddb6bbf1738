//! The attributes that store a season. They lie below `seasons`, because a change of one date has to consult them.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::types::{Event, EventId};
use rowlock_proto::ErrorCode;

use crate::app::App;
use crate::app::attributes::Holder;

/// Begins a season's id. Each date has an attribute with that id as its key, and the season's name as its value.
pub const ID_PREFIX: &str = "ssn-";

/// Keys of a season's attributes. They are stored, so they never change. Lists are separated by spaces.
pub(crate) mod key {
    pub(crate) const NAME: &str = "name";
    pub(crate) const DATES: &str = "dates";
    pub(crate) const PRICES: &str = "prices";
    pub(crate) const SEATS: &str = "seats";
    pub(crate) const AREAS: &str = "areas";
    pub(crate) const OPENS: &str = "opens";
    pub(crate) const KEPT_UNTIL: &str = "kept-until";
    pub(crate) const PAUSED: &str = "paused";
    pub(crate) const RENEWAL_DATE: &str = "renewal-date";
    pub(crate) const RENEW_UNTIL: &str = "renew-until";
    pub(crate) const REQUEST: &str = "request";
}

pub(crate) fn holder(id: &str) -> Holder {
    Holder::name("season", id)
}

/// Returns the time from which no season ticket can include this date: its start, or an earlier end of its sale.
pub(crate) fn season_sale_end_ms(date: &Event) -> u64 {
    match date.life.sale_ends_ms {
        0 => date.spec.date_ms,
        ends_ms => ends_ms.min(date.spec.date_ms),
    }
}

/// Refuses to end the sale of a coming date at `ends_ms` if subscribers may still renew after that.
pub(crate) async fn require_sale_until_deadline(
    app: &App,
    event: EventId,
    ends_ms: u64,
) -> Result<(), Problem> {
    let attributes = app.attributes(event).await?;
    for (id, name) in Vec::from_iter(attributes.iter().filter(|it| it.0.starts_with(ID_PREFIX))) {
        let deadline_ms: u64 =
            app.fresh_attributes(holder(id)).await?.parse(key::RENEW_UNTIL).unwrap_or(0);
        let found = app.inventory.event(event).await?;
        let (date, now_ms) = (found.value.spec, time::now(found.at).ms());
        if date.date_ms > now_ms && deadline_ms > ends_ms.max(now_ms) {
            let deadline = time::display(deadline_ms, &date.time_zone);
            let detail = format!(
                "{name} can be renewed until {deadline}; this date can't take place or end its sale before that"
            );
            return Err(Problem::new(ErrorCode::EventStateConflict, detail));
        }
    }
    Ok(())
}
