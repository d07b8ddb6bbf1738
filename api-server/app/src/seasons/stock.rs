//! The places that are free on all remaining dates of a season, and their prices.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use futures_util::future::try_join_all;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::seasons::Substitute;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::{Booking, BookingState, Event, EventId, SeatState, Seats};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::keys;
use rowlock_proto::ErrorCode;
use serde_json::json;

use super::holds::{ended, may_be_of_season, on_date, places};
use super::renewal_terms::RenewalTerms;
use super::subscribers::SubscribedPlace;
use super::{Season, concessions};
use crate::app::App;
use crate::caches::seats::SeatSnapshot;
use crate::events::prices::PriceList;
use crate::layout::{Layout, SeatLabel};

/// True if the place is among the first `seats` seats or `areas` areas, which all dates began with.
pub(super) const fn is_common((seats, areas): (u32, u32), place: PlaceKind) -> bool {
    match place {
        PlaceKind::Seat(seat) => seat < seats,
        PlaceKind::Area(area) => area < areas,
    }
}

/// True if two dates of a season have gained the same place under this index. One of them may have renamed or moved it.
pub(super) fn is_same_place(one: &Layout, other: &Layout, place: PlaceKind) -> bool {
    match place {
        PlaceKind::Seat(seat) => {
            one.place(seat).zip(other.place(seat)).is_some_and(|(one, other)| {
                let has_same_label = one.section.name == other.section.name
                    && one.row.label == other.row.label
                    && one.seat.label == other.seat.label;
                has_same_label
                    || (one.seat.x_mm, one.seat.y_mm) == (other.seat.x_mm, other.seat.y_mm)
            })
        }
        PlaceKind::Area(area) => {
            !one.area_name(area).is_empty() && one.area_name(area) == other.area_name(area)
        }
    }
}

/// The plans of the remaining dates, which may have been changed one by one.
#[derive(Clone, Debug)]
pub(crate) struct Plans {
    pub(crate) next: Arc<Layout>,
    /// This list omits plans that are equal to `next`.
    others: Vec<Arc<Layout>>,
    dates: Vec<(Arc<Event>, Arc<Layout>)>,
    common: (u32, u32),
}

impl Plans {
    pub(crate) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let next = season.next();
        let reads = Vec::from_iter(season.remaining().map(|it| app.layout_of(it)));
        let layouts = try_join_all(reads).await?;
        let dates = Vec::from_iter(season.remaining().cloned().zip(layouts));

        let others = dates.iter().filter(|(date, _)| date.spec.map != next.spec.map);
        let others = Vec::from_iter(others.map(|(_, layout)| Arc::clone(layout)));
        Ok(Self { next: app.layout_of(next).await?, others, dates, common: season.common })
    }

    /// Returns the plan of a remaining date, or else that of the next one.
    pub(crate) fn of(&self, date: EventId) -> &Layout {
        let found = self.dates.iter().find(|(event, _)| event.id == date);
        found.map_or(&*self.next, |(_, layout)| &**layout)
    }

    pub(crate) fn check(&self, record: &SeasonDate) -> Result<(), Problem> {
        self.check_places(places(record), &[])
    }

    /// Refuses a place that a date lacks, or has in another category unless a substitute stands in for it there.
    pub(crate) fn check_places(
        &self,
        places: impl Iterator<Item = PlaceKind>,
        substitutes: &[Substitute],
    ) -> Result<(), Problem> {
        for place in places.filter(|&place| !self.agree_on(place)) {
            let refusal = |date: &Event, fault: &str| {
                let label = SeatLabel::of_place(&self.next, place);
                let name = match place {
                    PlaceKind::Seat(_) => {
                        format!("{}, row {}, seat {}", label.section, label.row, label.seat_number)
                    }
                    PlaceKind::Area(_) => label.section,
                };
                on_date(Problem::new(ErrorCode::SeatTaken, format!("{name} {fault}")), date)
            };
            if let Some((date, _)) = self.dates.iter().find(|(_, plan)| !self.has(plan, place)) {
                return Err(refusal(
                    date,
                    "was not added to this date's plan as it was to the others",
                ));
            }

            let category = self.category_of(place, substitutes);
            let mut dates = self.dates_on(place, substitutes);
            if let Some((date, _)) = dates.find(|(_, plan)| plan.category_of(place) != category) {
                let problem = refusal(date, "has another category than on the other dates");
                let own = SubscribedPlace::of(&self.next, place, String::new());
                return Err(match place {
                    PlaceKind::Seat(_) => problem
                        .with("conflictingEventId", json!(date.id.to_string()))
                        .with("seat", json!(own)),
                    PlaceKind::Area(_) => problem,
                });
            }
        }
        Ok(())
    }

    /// Returns the dates on which no substitute stands in for the place.
    fn dates_on<'a>(
        &'a self,
        place: PlaceKind,
        substitutes: &'a [Substitute],
    ) -> impl Iterator<Item = &'a (Arc<Event>, Arc<Layout>)> {
        self.dates.iter().filter(move |(date, _)| {
            !substitutes
                .iter()
                .any(|it| it.date == date.id && PlaceKind::Seat(it.own_seat) == place)
        })
    }

    /// Returns the category that decides a place's price: the one that it has on most dates without a substitute.
    pub(super) fn category_of(&self, place: PlaceKind, substitutes: &[Substitute]) -> Option<u32> {
        if self.others.is_empty() {
            return self.next.category_of(place);
        }

        let dates = self.dates_on(place, substitutes);
        let categories = Vec::from_iter(dates.filter_map(|(_, plan)| plan.category_of(place)));
        let count = |category: u32| categories.iter().filter(|&&other| other == category).count();
        let usual = categories.iter().copied().min_by_key(|&category| Reverse(count(category)));
        usual.or_else(|| self.next.category_of(place))
    }

    /// True if this plan has the place of the next date.
    fn has(&self, plan: &Layout, place: PlaceKind) -> bool {
        is_common(self.common, place) || is_same_place(&self.next, plan, place)
    }

    /// True if all dates have the seat, but not under one label.
    fn is_renamed(&self, seat: u32) -> bool {
        fn label(layout: &Layout, seat: u32) -> Option<[&str; 3]> {
            let place = layout.place(seat)?;
            Some([place.section.name.as_str(), place.row.label.as_str(), place.seat.label.as_str()])
        }

        self.others.iter().all(|other| self.has(other, PlaceKind::Seat(seat)))
            && self.others.iter().any(|other| label(other, seat) != label(&self.next, seat))
    }

    /// True if the place is the same on all dates, and has one category.
    fn agree_on(&self, place: PlaceKind) -> bool {
        self.others
            .iter()
            .all(|it| self.has(it, place) && it.category_of(place) == self.next.category_of(place))
    }
}

/// Counts the seats whose labels differ between the remaining dates of a season.
pub async fn renamed_seat_count(app: &App, season: &Season) -> Result<usize, Error> {
    let plans = Plans::read(app, season).await?;
    Ok(plans.next.seats().filter(|&(seat, _)| plans.is_renamed(seat)).count())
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

/// Like [`seats_by_date`], with the seats that other seasons share. Also returns the seats that any date has only from them.
pub(crate) async fn seats_with_shared(
    app: &App,
    season: &Season,
) -> Result<(Vec<Answered<Seats>>, BTreeSet<u32>), Error> {
    let mut dates = seats_by_date(app, season).await?;
    let mut shared = BTreeSet::new();
    for Answered { value: date, .. } in &mut dates {
        let before = date.states.clone();
        Box::pin(add_shared_seats(app, season, date)).await?;

        let states = (0..).zip(before.iter().zip(&date.states));
        shared.extend(states.filter(|(_, (old, new))| old != new).map(|(seat, _): (u32, _)| seat));
    }
    Ok((dates, shared))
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
    let terms = app.replicas.terms_summary(date.id).await?.value;
    Ok(share_prices(season, date, concession, terms))
}

/// Returns the prices of a date's share of the season. A subscriber pays the date's taxes, but neither its fees nor the
/// prices of its ticket types.
pub fn share_prices(
    season: &Season,
    date: &Event,
    concession: &str,
    mut terms: EventTerms,
) -> PriceList {
    terms.fees.clear();
    terms.ticket_types.clear();
    let mut priced = date.clone();
    priced.spec.prices = season.shares_of(date, concession);
    PriceList::of(&priced, &terms)
}
