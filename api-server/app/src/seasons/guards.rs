//! Refuses changes to the channel and the ticket types that a season has on one of its dates.

use api_base::problem::Problem;
use rowlock_client::terms::TicketType;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_proto::ErrorCode;

use super::{Season, SeasonStatus, of_event};
use crate::app::App;

pub(crate) async fn require_ordinary_channel(
    app: &App,
    event: EventId,
    channel: &str,
) -> Result<(), Problem> {
    if of_event(app, event).await?.iter().any(|it| it.name == channel) {
        return Err(Problem::new(
            ErrorCode::SeasonIndivisible,
            "this channel belongs to a season; change the season instead",
        ));
    }
    Ok(())
}

/// Refuses ticket types for a coming date that lack a concession of its seasons, or have one first, as the full price.
pub(crate) async fn require_concessions(
    app: &App,
    event: EventId,
    types: &[TicketType],
) -> Result<(), Problem> {
    for id in app.fresh_attributes(event).await?.ids(SEASONS)? {
        let season = match Box::pin(Season::read(app, &id)).await {
            // The season's creation was interrupted.
            Err(problem) if problem.code() == ErrorCode::SeasonNotFound => continue,
            found => found?.value,
        };
        let is_coming =
            season.dates.iter().any(|it| it.id == event && it.spec.date_ms > season.now_ms);
        if !is_coming || season.status() == SeasonStatus::Ended {
            continue;
        }

        for concession in &season.concessions {
            if !types.iter().skip(1).any(|it| it.name == concession.name) {
                let detail = format!(
                    "{:?} is a concession of {}, so it must stay a ticket type, and not the first; \
                     remove it from the season first",
                    concession.name, season.name
                );
                return Err(Problem::new(ErrorCode::SeasonIndivisible, detail));
            }
        }
    }
    Ok(())
}
