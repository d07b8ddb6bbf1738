//! Finds the lead that a renewal has got on a later date, after the cancellation of its first.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::types::{BookingState, RequestKey, UserId};

use super::records::subscription;
use super::{Season, holds};
use crate::app::App;
use crate::request::Request;

/// Returns the key of the lead that replaces a cancelled one. It is stored, so it must not change.
pub(crate) fn lead_key(season: &Season, guest: UserId) -> RequestKey {
    Request::of_season(&season.id, format!("next date of {guest}")).key()
}

/// Returns the latest lead that has replaced `old`, in any state. Only the released lead of a renewal costs a query.
pub(crate) async fn successor(
    app: &App,
    old: &StoredOrder,
) -> Result<Option<StoredOrder>, Problem> {
    let record = old.ledger.season.as_deref().filter(|it| it.renewal && it.lead.is_none());
    let Some(record) = record.filter(|_| old.state == BookingState::Released) else {
        return Ok(None);
    };

    let Some(season) = Box::pin(Season::cached(app, &record.season)).await? else {
        return Ok(None);
    };

    // A move records its date before it holds anything there.
    let moved_to = subscription::read(app, &season, old).await?.next_date;
    if moved_to.is_none_or(|date| date == old.event) {
        return Ok(None);
    }

    // The repeat of a hold only reads it, so it is no effect of the request.
    let app = &app.for_attempt(None);
    let mut same = SeasonDate::default();
    (same.season, same.renewal) = (season.id.clone(), true);
    (same.seats, same.standing) = (record.seats.clone(), record.standing.clone());

    let later = Vec::from_iter(season.dates.iter().rev().take_while(|date| date.id != old.event));
    for date in later {
        let hold =
            SeasonHold::new(old.user, season.name.clone(), season.shares(date), same.clone());
        let repeat = (hold, lead_key(&season, old.user));
        if let Some(lead) = Box::pin(holds::earlier_booking(app, date.id, repeat)).await? {
            return Ok(Some(lead));
        }
    }
    Ok(None)
}
