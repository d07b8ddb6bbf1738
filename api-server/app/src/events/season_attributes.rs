//! The limits that a season's attributes set for its dates. They lie below `seasons`, because a change of one date has to
//! consult them.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::types::{Event, EventId};
use rowlock_facts::attributes::keys;
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_proto::ErrorCode;

use super::open_renewals::OpenRenewals;
use crate::app::App;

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
    for (id, name) in attributes.entries(keys::event::SEASONS)? {
        let season = app.fresh_attributes(SeasonRecord::of(&id)).await?;
        let deadline_ms = season.get(keys::season::RENEW_UNTIL)?.unwrap_or(0);
        let found = app.inventory.event(event).await?;
        let (date, now_ms) = (found.value.spec, time::now(found.at).ms());
        if date.date_ms <= now_ms || deadline_ms <= ends_ms.max(now_ms) {
            continue;
        }

        let deadline_ms = Box::pin(OpenRenewals::read(app, &id)).await?.until_ms;
        if deadline_ms > ends_ms {
            let deadline = time::display(deadline_ms, &date.time_zone);
            let detail = format!(
                "{name} can be renewed until {deadline}; this date can't take place or end its sale before that"
            );
            return Err(Problem::new(ErrorCode::EventStateConflict, detail));
        }
    }
    Ok(())
}
