//! Finds the seats that a request names for one date of a purchase on its other dates.
//!
//! Labels alone would not do: a past date keeps its labels when the hall's rows are renamed, and a subscriber may have a
//! substitute for one date.

use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use api_domain::purchase::Purchase;
use rowlock_client::Error;
use rowlock_client::types::{Event, EventId};

use super::Season;
use super::hall_history::HallHistory;
use super::holds::substitutes_of;
use super::records::subscription;
use super::stock::{is_common, is_same_place};
use crate::app::App;

/// Returns each seat that has a substitute on the date of this booking, with that substitute.
pub(crate) fn substituted_seats(order: &StoredOrder) -> Vec<(u32, u32)> {
    let Some(record) = order.ledger.season.as_deref() else { return Vec::new() };
    let seats = substitutes_of(order).into_iter().filter_map(|pair| match pair {
        (PlaceKind::Seat(own), PlaceKind::Seat(held)) => Some((own, held)),
        (PlaceKind::Area(_), _) | (_, PlaceKind::Area(_)) => None,
    });
    seats.filter(|(_, held)| !record.seats.contains(held)).collect()
}

#[derive(Debug)]
pub(crate) struct SameSeats {
    /// The event of the booking that the request names.
    named: Event,
    season: Option<Season>,
}

impl SameSeats {
    pub(crate) async fn read(app: &App, purchase: &Purchase) -> Result<Self, Error> {
        let named = app.inventory.event(purchase.named().event).await?.value;
        let season = match purchase.root().ledger.season.as_deref() {
            Some(record) => Box::pin(Season::cached(app, &record.season)).await?,
            None => None,
        };
        Ok(Self { named, season })
    }

    /// Replaces each substitute among these seats of the named booking by the seat that it stands for.
    pub(crate) async fn own_seats(
        &self,
        app: &App,
        named: &StoredOrder,
        seats: &[u32],
    ) -> Result<Vec<u32>, Error> {
        let mut substituted = substituted_seats(named);

        // An earlier attempt of the request may have taken the substitute out of the booking.
        let is_gone = |seat: &u32| !named.seats.contains(seat);
        let is_renewal = named.ledger.season.as_ref().is_some_and(|record| record.renewal);
        if let Some(season) = &self.season
            && is_renewal
            && seats.iter().any(is_gone)
        {
            let agreed = subscription::read(app, season, named).await?.substitutes;
            let gone = agreed.iter().filter(|it| it.date == named.event && is_gone(&it.seat));
            substituted.extend(gone.map(|it| (it.own_seat, it.seat)));
        }

        let own_seat = |&seat: &u32| {
            let found = substituted.iter().find(|(_, substitute)| *substitute == seat);
            found.map_or(seat, |(own, _)| *own)
        };
        Ok(seats.iter().map(own_seat).collect())
    }

    /// Returns the index that each of these seats of the named booking's plan has on another date.
    pub(crate) async fn on(
        &self,
        app: &App,
        date: EventId,
        seats: &[u32],
    ) -> Result<Vec<Option<u32>>, Error> {
        if seats.is_empty() {
            return Ok(Vec::new());
        }
        let date = app.inventory.event(date).await?.value;
        if date.spec.map == self.named.spec.map {
            return Ok(seats.iter().copied().map(Some).collect());
        }

        let (from, to) = (app.layout_of(&self.named).await?, app.layout_of(&date).await?);
        let mut today = None;
        if date.spec.venue == self.named.spec.venue {
            let hall = Box::pin(HallHistory::read(app, date.spec.venue)).await?;
            let from_today = Box::pin(hall.layout_today(app, &self.named)).await?;
            today = from_today.zip(Box::pin(hall.layout_today(app, &date)).await?);
        }

        let has_both = |season: &&Season| {
            [self.named.id, date.id].iter().all(|&id| season.dates.iter().any(|it| it.id == id))
        };
        let common = self.season.as_ref().filter(has_both).map(|season| season.common);

        let find = |&seat: &u32| {
            let place = PlaceKind::Seat(seat);
            if common.is_some_and(|it| is_common(it, place) || is_same_place(&from, &to, place)) {
                return Some(seat);
            }
            let found = match &today {
                Some((from_today, to_today)) => to_today.same_seat(from_today, seat),
                None => to.same_seat(&from, seat),
            };
            found.filter(|&seat| to.place(seat).is_some())
        };
        Ok(seats.iter().map(find).collect())
    }
}
