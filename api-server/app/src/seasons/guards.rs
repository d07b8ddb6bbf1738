//! Refuses changes to the channel that a season has on one of its dates.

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
