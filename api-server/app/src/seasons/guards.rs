//! Refuses changes to one date that would take seats from its seasons.

use api_base::problem::Problem;
use rowlock_client::types::EventId;
use rowlock_proto::ErrorCode;

use super::of_event;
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

/// Refuses seats that a renewal holds on another date, because they look free on this one.
pub(crate) async fn require_no_renewal(
    app: &App,
    event: EventId,
    seats: &[u32],
) -> Result<(), Problem> {
    Ok(Box::pin(app.inventory.require_no_renewal(event, seats)).await?)
}
