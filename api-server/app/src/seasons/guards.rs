//! Refuses changes to one date that would take seats from its seasons.
//!
//! A renewal that is offered at the same moment may be missed. It then can't be paid until the change is undone.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use rowlock_client::types::EventId;
use rowlock_proto::ErrorCode;

use super::holds::is_open_renewal;
use super::subscribers::PAGE_BOOKINGS;
use super::{Season, of_event};
use crate::access::booking_pages::read_orders;
use crate::app::App;
use crate::layout::SeatLabel;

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
    if seats.is_empty() {
        return Ok(());
    }
    let seats = BTreeSet::from_iter(seats.iter().copied());
    for cached in of_event(app, event).await? {
        let season = Season::read(app, &cached.id).await?.value;
        let first = season.next();
        let mut next = (season.renewal_deadline_ms().is_some() && first.id != event).then_some(0);
        while let Some(after) = next {
            let orders;
            (orders, next) = read_orders(app, first.id, after, PAGE_BOOKINGS).await?;
            let kept = orders.iter().filter(|it| is_open_renewal(it)).find_map(|order| {
                let record = order.ledger.season.as_ref().filter(|it| it.season == season.id)?;
                Some((order.id.reference(), *record.seats.iter().find(|it| seats.contains(it))?))
            });
            if let Some((order, seat)) = kept {
                let SeatLabel { section, row, seat_number, .. } =
                    SeatLabel::of(&*app.layout_of(first).await?, seat);
                let detail = format!(
                    "{section}, row {row}, seat {seat_number} is kept for renewal {order}; cancel that first"
                );
                return Err(Problem::new(ErrorCode::SeatTaken, detail));
            }
        }
    }
    Ok(())
}
