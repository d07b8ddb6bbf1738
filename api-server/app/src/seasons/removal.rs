//! Deletes a season of which nothing was sold.
//!
//! The code handles these failures:
//! - A buyer pays meanwhile: their hold can't be released, so the season stays, and is paused.
//! - The server crashes: the season's record is deleted last, so a repeat finishes the work.

use api_base::problem::Problem;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::types::{BookingId, BookingState};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::keys::season as key;
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::names::{SeasonList, SeasonRecord};
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;

use super::subscribers::PAGE_BOOKINGS;
use super::{Season, leftovers};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::app::{App, Call};

const CONCURRENT_RELEASES_MAX: usize = 256;

/// Returns the season's unpaid holds, those of the first date first. Refuses if one is sold or in payment.
async fn unpaid_holds(app: &App, season: &Season) -> Result<Vec<BookingId>, Problem> {
    let mut holds = Vec::new();
    for date in &season.dates {
        let mut next = Some(0);
        while let Some(after) = next {
            let mut orders;
            (orders, next) = read_orders(app, date.id, after, PAGE_BOOKINGS).await?;
            orders.retain(|it| it.ledger.season.as_ref().is_some_and(|it| it.season == season.id));

            for order in orders {
                if order.state == BookingState::Held {
                    holds.push(order.id);
                } else if !matches!(order.state, BookingState::Released | BookingState::Expired) {
                    return Err(Problem::new(
                        ErrorCode::BookingStateConflict,
                        "a season ticket is sold or being paid; pause the season instead",
                    ));
                }
            }
        }
    }
    Ok(holds)
}

async fn release(Call { app, request, .. }: &Call, hold: BookingId) -> Result<(), Error> {
    optional(Box::pin(app.inventory.release(hold, CLUSTER, request.step_key())).await).map(drop)
}

/// Withdraws the season's renewals and other holds, and gives its kept seats to the sale of single tickets.
pub async fn delete(call: &Call, season: &Season) -> Result<(), Problem> {
    // Each step can be repeated, and must be: the organiser may have resumed the sale since an attempt that failed.
    let call = &Call { app: call.app.without_record_unless_replay(), ..call.clone() };
    let Call { app, caller, request } = call;

    let holds = unpaid_holds(app, season).await?;
    let pause = Patch::default().set_flag(key::PAUSED, true);
    app.set_attributes(SeasonRecord::of(&season.id), pause, caller.user, request.step_key())
        .await?;

    for chunk in holds.chunks(PAGE_BOOKINGS as usize) {
        let releases = Vec::from_iter(chunk.iter().map(|&hold| release(call, hold)));
        stream::iter(releases).buffered(CONCURRENT_RELEASES_MAX).try_collect::<()>().await?;
    }
    if !unpaid_holds(app, season).await?.is_empty() {
        return Err(Problem::new(
            ErrorCode::BookingStateConflict,
            "a season ticket was held meanwhile; the season is paused, so try again",
        ));
    }

    for date in &season.dates {
        Box::pin(leftovers::leave(call, date.id, &season.name)).await?;
        let unmark = Patch::default().remove(SEASONS.of(&season.id));
        app.set_attributes(date.id, unmark, caller.user, request.step_key()).await?;
    }
    let list = SeasonList::of(season.next().spec.organisation);
    let unlist = Patch::default().remove(LAST_DATES.of(&season.id));
    app.set_attributes(list, unlist, caller.user, request.step_key()).await?;

    let stored = app.fresh_attributes(SeasonRecord::of(&season.id)).await?;
    let erase = Patch::between(&stored, &AttributesOf::default());
    Ok(app
        .set_attributes(SeasonRecord::of(&season.id), erase, caller.user, request.step_key())
        .await?)
}
