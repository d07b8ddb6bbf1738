//! The channel that a deleted season leaves on each date, and its reuse by a new season of the same name.
//!
//! The cluster neither removes a channel nor opens a released one again. So a deletion empties the channel, and gives it a
//! closing time that has long passed. An empty channel is not released at its closing time.

use api_base::problem::Problem;
use rowlock_client::seasons::SeasonChannel;
use rowlock_client::terms::Channel;
use rowlock_client::types::EventId;
use rowlock_types::SEATS_PER_BLOCKING_MAX;

use super::records::dates;
use super::unless_refused;
use crate::app::App;
use crate::operations::Run;

/// The closing time that tells a deleted season's channel from an organiser's own. It is stored, so it must not change.
pub(super) const CLOSED_MS: u64 = 1;

/// Gives the seats of a season's channel to the sale of single tickets. A date that is over or cancelled refuses, and
/// sells nothing any more.
pub(super) async fn leave(run: &Run, date: EventId, id: &str, name: &str) -> Result<(), Problem> {
    let Run { app, request, by, .. } = run;
    let channels = app.inventory.terms(date, 0, 0).await?.value.channels;
    let Some((_, _, kept)) = channels.into_iter().find(|it| it.0.name == name) else {
        return Ok(());
    };

    for seats in kept.chunks(SEATS_PER_BLOCKING_MAX) {
        unless_refused(app.inventory.free_seats(date, seats, *by, request.step_key()).await)?;
    }

    let close = SeasonChannel::KeepUntil { closes_ms: CLOSED_MS };
    unless_refused(dates::change_channel(run, date, (id, name), close).await)?;
    Ok(())
}

/// True if a deleted season may have left this channel. A released one has lost its seats before the deletion.
pub(super) fn is_leftover(channel: &Channel) -> bool {
    let has_no_rules =
        channel.opens_ms == 0 && channel.places_max == 0 && channel.quotas.is_empty();
    has_no_rules && (channel.released || channel.closes_ms == CLOSED_MS)
}

pub(super) async fn channel_of(
    app: &App,
    date: EventId,
    name: &str,
) -> Result<Option<Channel>, Problem> {
    let channels = app.inventory.terms_summary(date).await?.value.channels;
    Ok(channels.into_iter().map(|(channel, ..)| channel).find(|it| it.name == name))
}
