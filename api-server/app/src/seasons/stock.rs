//! The places that are free on all remaining dates of a season, and their prices.

use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use futures_util::future::try_join_all;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::terms::{EventTerms, PriceRules};
use rowlock_client::types::{Booking, BookingState, Event, SeatState, Seats};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::keys;
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;

use super::holds::{ended, may_be_of_season, places};
use super::renewal_terms::RenewalTerms;
use super::{Season, concessions};
use crate::app::App;
use crate::caches::seats::SeatSnapshot;
use crate::events::prices::PriceList;
use crate::layout::Layout;

/// True if the place is among the first `seats` seats or `areas` areas, which all dates began with.
pub(super) const fn is_common((seats, areas): (u32, u32), place: PlaceKind) -> bool {
    match place {
        PlaceKind::Seat(seat) => seat < seats,
        PlaceKind::Area(area) => area < areas,
    }
}

/// The plans of the remaining dates, which may have been changed one by one.
#[derive(Debug)]
pub(crate) struct Plans {
    pub(crate) next: Arc<Layout>,
    /// This list omits plans that are equal to `next`.
    others: Vec<Arc<Layout>>,
    common: (u32, u32),
}

impl Plans {
    pub(crate) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let next = season.next();
        let others = season.remaining().filter(|it| it.spec.map != next.spec.map);
        let others = Vec::from_iter(others.map(|it| app.layout_of(it)));
        Ok(Self {
            next: app.layout_of(next).await?,
            others: try_join_all(others).await?,
            common: season.common,
        })
    }

    pub(crate) fn check(&self, record: &SeasonDate) -> Result<(), Problem> {
        if !places(record).all(|it| self.agree_on(it)) {
            return Err(Problem::new(
                ErrorCode::SeatTaken,
                "a place is not the same in the seating plans of all dates",
            ));
        }
        Ok(())
    }

    /// True if all dates have the seat, but not under one label.
    fn is_renamed(&self, seat: u32) -> bool {
        fn label(layout: &Layout, seat: u32) -> Option<[&str; 3]> {
            let place = layout.place(seat)?;
            Some([place.section.name.as_str(), place.row.label.as_str(), place.seat.label.as_str()])
        }

        is_common(self.common, PlaceKind::Seat(seat))
            && self.others.iter().any(|other| label(other, seat) != label(&self.next, seat))
    }

    /// True if the place is the same on all dates, and has one category.
    fn agree_on(&self, place: PlaceKind) -> bool {
        self.others.iter().all(|it| {
            is_common(self.common, place) && it.category_of(place) == self.next.category_of(place)
        })
    }
}

/// Counts the seats whose labels differ between the remaining dates of a season.
pub async fn renamed_seat_count(app: &App, season: &Season) -> Result<usize, Error> {
    let plans = Plans::read(app, season).await?;
    Ok((0..season.common.0).filter(|&seat| plans.is_renamed(seat)).count())
}

/// Returns the seats of each remaining date, as a subscriber may have them.
pub(crate) async fn seats_by_date(
    app: &App,
    season: &Season,
) -> Result<Vec<Answered<Seats>>, Error> {
    let reads = Vec::from_iter(
        season.remaining().map(|it| app.replicas.channel_seats(it.id, &season.name)),
    );
    try_join_all(reads).await
}

/// Returns the channels of a date's other seasons, whose kept seats this one may sell too. A season shares none while its
/// subscribers can still renew, or while its sale is paused or has yet to open, since their offers may be to come.
pub(super) async fn shared_channels(
    app: &App,
    season: &Season,
    date: &Event,
) -> Result<Vec<String>, Error> {
    let mut others = Box::pin(super::others_of_event(app, date.id, season)).await?;
    others.retain(|other| {
        other.kept_until_ms > season.now_ms
            && other.opens_ms <= season.now_ms
            && !other.is_paused
            && other.renewals.is_none_or(|(_, until_ms)| until_ms <= season.now_ms)
    });
    if others.is_empty() || app.version_of(date.id).await? < ClusterVersion::V4 {
        return Ok(Vec::new());
    }
    Ok(others.into_iter().map(|other| other.name).collect())
}

/// Returns the channels of other seasons onto whose kept seats staff may reseat this booking.
pub(crate) async fn shared_with(app: &App, booking: &Booking) -> Result<Vec<String>, Problem> {
    if booking.state != BookingState::Confirmed
        || !may_be_of_season(booking)
        || app.attributes(booking.event).await?.ids(keys::event::SEASONS)?.len() < 2
    {
        return Ok(Vec::new());
    }

    let order = app.inventory.order(booking.id).await?.value;
    let Some(record) = order.ledger.season.as_deref() else { return Ok(Vec::new()) };
    let season = Box::pin(Season::read(app, &record.season)).await?.value;
    let date = app.cached_event(booking.event).await?;
    Ok(shared_channels(app, &season, &date).await?)
}

/// Makes those seats of a date available that another season keeps and shares.
async fn add_shared_seats(app: &App, season: &Season, date: &mut Seats) -> Result<(), Error> {
    for channel in shared_channels(app, season, &date.event).await? {
        let shared = app.replicas.channel_seats(date.event.id, &channel).await?.value;
        for (state, other) in date.states.iter_mut().zip(shared.states) {
            if other == SeatState::Available {
                *state = other;
            }
        }
    }
    Ok(())
}

/// Returns the next date's seats, of which only those are available that are so on all dates. Its name and prices are
/// those of a season ticket.
pub async fn seats(app: &App, season: &Season) -> Result<SeatSnapshot, Problem> {
    let mut dates = seats_by_date(app, season).await?;
    let shared =
        Vec::from_iter(dates.iter_mut().map(|date| add_shared_seats(app, season, &mut date.value)));
    try_join_all(shared).await?;
    free_on_all(app, season, dates, "").await
}

/// The seats that a renewal can get, at its own prices.
#[derive(Debug)]
pub struct RenewalSeats {
    pub seats: SeatSnapshot,
    /// True if its places have different concessions. The prices are then the full ones.
    pub has_mixed_types: bool,
}

/// Like [`seats`], for a change of the renewal that `lead` leads. It can't take seats that other seasons keep.
pub async fn seats_for_renewal(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<RenewalSeats, Problem> {
    let terms = Box::pin(RenewalTerms::read(app, season, lead)).await?;
    let priced = terms.map_or_else(|| season.clone(), |terms| terms.priced_season());

    let types = concessions::of_order(season, lead);
    let has_mixed_types = types.iter().any(|name| Some(name) != types.first());
    let concession = types.first().filter(|_| !has_mixed_types).map_or("", String::as_str);

    let dates = seats_by_date(app, season).await?;
    let seats = free_on_all(app, &priced, dates, concession).await?;
    Ok(RenewalSeats { seats, has_mixed_types })
}

async fn free_on_all(
    app: &App,
    season: &Season,
    dates: Vec<Answered<Seats>>,
    concession: &str,
) -> Result<SeatSnapshot, Problem> {
    let mut dates = dates.into_iter();
    let mut all = dates.next().ok_or_else(ended)?;
    let (Seats { states, event }, plans) = (&mut all.value, Plans::read(app, season).await?);
    for Answered { value: date, .. } in dates {
        for (state, other) in
            states.iter_mut().zip(date.states).filter(|it| *it.0 == SeatState::Available)
        {
            *state = other;
        }
        for (area, other) in event.areas.iter_mut().zip(&date.event.areas) {
            area.blocked += area.available().saturating_sub(other.available());
        }
    }
    for (_, state) in (0..).zip(states).filter(|it| !plans.agree_on(PlaceKind::Seat(it.0))) {
        *state = SeatState::Blocked;
    }
    for (_, area) in (0..).zip(&mut event.areas).filter(|it| !plans.agree_on(PlaceKind::Area(it.0)))
    {
        area.blocked += area.available();
    }
    (event.spec.name, event.spec.prices) =
        (season.name.clone(), prices(app, season, concession).await?);
    Ok(SeatSnapshot::new(all))
}

/// Returns the price of the remaining dates by category, with the taxes that each adds. An empty `concession` stands for
/// the full price.
pub async fn prices(app: &App, season: &Season, concession: &str) -> Result<Vec<u64>, Error> {
    let reads =
        Vec::from_iter(season.remaining().map(|it| prices_of_date(app, season, it, concession)));
    let dates = try_join_all(reads).await?;
    Ok((0..season.prices.len())
        .map(|category| dates.iter().map(|it| it.full(category)).sum())
        .collect())
}

async fn prices_of_date(
    app: &App,
    season: &Season,
    date: &Event,
    concession: &str,
) -> Result<PriceList, Error> {
    let (terms, rules) = app.replicas.terms_with_price_rules(date.id, 0, 0).await?.value;
    Ok(share_prices(season, date, concession, (terms, &rules)))
}

/// Returns the prices of a date's share of the season. A subscriber pays the date's taxes, but neither its fees nor the
/// prices of its ticket types.
pub fn share_prices(
    season: &Season,
    date: &Event,
    concession: &str,
    (mut terms, rules): (EventTerms, &PriceRules),
) -> PriceList {
    terms.fees.clear();
    terms.ticket_types.clear();
    let mut priced = date.clone();
    priced.spec.prices = season.shares_of(date, concession);
    PriceList::of(&priced, &terms, rules)
}
