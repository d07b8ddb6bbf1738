//! Creates a season: its entry in the organiser's list, its record and a channel on each date, and last its facts.
//!
//! The code handles these failures:
//! - A seat is taken on one date: it is kept on none.
//! - A seat is sold while the others are being kept: the rest is kept without it.
//! - The server crashes: the operation goes on. The first date has the season's id, so a repeat finds it.
//! - A date refuses the channel: the operation takes the season off the other dates, and frees the seats that they kept.
//! - The upgrade is finalised meanwhile: the migration may take the season for abandoned, so its dates are set up again.

use std::collections::BTreeMap;
use std::sync::Arc;

use api_base::money::Decimal;
use api_base::problem::Problem;
use api_base::time;
use api_domain::places::PlaceKind;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, try_join_all};
use rowlock_client::combined::BOOKINGS_MAX;
use rowlock_client::seasons::SeasonFacts;
use rowlock_client::types::{Event, EventId, OrganisationId, SeatState};
use rowlock_client::{Answered, Principal};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::SEASON_ID_PREFIX;
use rowlock_facts::attributes::keys::event::{SEASONS, SOLD_BY_API};
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::names::SeasonList;
use rowlock_facts::attributes::values::Concession;
use rowlock_proto::{ErrorCode, RequestKey};
use rowlock_types::attributes::KEYS_MAX;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use super::records::{dates as date_records, facts, typed_concessions};
use super::removal::Footprint;
use super::setup::{self, ConcessionPrices};
use super::{Season, leftovers, stock, subject_of, unless_refused};
use crate::access::{self, Permission};
use crate::app::{App, Call};
use crate::fields::{CODE_BYTES_MAX, check_id, parse_time_or_zero};
use crate::layout::{Layout, SeatLabel, indexes_of_sections};
use crate::operations::{self, Goal, Next, Origin, Run, StoredRefusal, Subject};

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewSeason {
    /// Also the name of its channel in each date's reports.
    #[schema(min_length = 1, max_length = 64)]
    name: String,
    /// Future events with one organiser, currency, hall and seating plan. They can't be changed later.
    #[schema(min_items = 2, max_items = 32)]
    event_ids: Vec<String>,
    /// The price of all dates, for each category that has places. Each date adds its taxes, and none of its fees.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Decimal>,
    /// Prices like `prices` for up to 8 ticket types, by name. Every date must have these types, and none as its first.
    /// None may exceed `prices`.
    #[schema(value_type = Option<BTreeMap<String, BTreeMap<String, f64>>>)]
    concessions: Option<ConcessionPrices>,
    /// Start of the online sale; at once if omitted. The dates' own starts don't apply.
    sale_start_date: Option<String>,
    /// Until then, seats that are free on all dates are sold only as season tickets. If omitted, none are kept.
    keep_until: Option<String>,
    /// The sections whose seats are kept; all if omitted. Standing places are not kept, but held from the offer of a renewal on.
    keep_sections: Option<Vec<String>>,
}

/// Returns the dates in order, if the caller manages them all, and the time.
async fn find_dates(
    Call { app, caller, .. }: &Call,
    ids: &[String],
) -> Result<(Vec<Arc<Event>>, u64), Problem> {
    if !(2..=BOOKINGS_MAX).contains(&ids.len()) {
        return Err(Problem::field("eventIds", format!("must have 2 to {BOOKINGS_MAX} events")));
    }
    let (mut dates, mut now_ms) = (Vec::new(), 0);
    for id in ids {
        let found = access::event(app, id, caller, Permission::Manage).await?;
        now_ms = time::now(found.at).ms();
        dates.push(Arc::new(found.value));
    }
    dates.sort_by_key(|it| (it.spec.date_ms, it.id));
    Ok((dates, now_ms))
}

/// True if the plans have the same categories, and the same labels for the places that all dates have.
fn are_labelled_alike(first: &Layout, other: &Layout, (seats, areas): (u32, u32)) -> bool {
    let label = |layout, place| {
        let SeatLabel { section, row, seat_number, .. } = SeatLabel::of_place(layout, place);
        (section, row, seat_number)
    };
    let mut places = (0..seats).map(PlaceKind::Seat).chain((0..areas).map(PlaceKind::Area));
    first.map.categories.iter().map(|it| &it.name).eq(other
        .map
        .categories
        .iter()
        .map(|it| &it.name))
        && places.all(|it| label(first, it) == label(other, it))
}

async fn is_name_taken(app: &App, season: &Season, date: EventId) -> Result<bool, Problem> {
    let Some(channel) = leftovers::channel_of(app, date, &season.name).await? else {
        return Ok(false);
    };
    let mut namesakes = app.fresh_attributes(date).await?.entries(SEASONS)?;
    namesakes.retain(|(_, name)| *name == season.name);
    if namesakes.is_empty() {
        return Ok(!leftovers::is_leftover(&channel));
    }
    Ok(namesakes.iter().all(|(id, _)| *id != season.id))
}

/// Returns the id of the season that has this name and first date, or is to have them. The successor of a deleted season
/// gets another id, since the keys of renewals follow from it.
async fn id_of(call: &Call, first: EventId, name: &str) -> Result<String, Problem> {
    let Call { app, request, .. } = call;
    for (id, known) in app.fresh_attributes(first).await?.entries(SEASONS)? {
        if known == name {
            let facts = facts::read(app, &id).await?;
            if facts.is_none_or(|facts| facts.dates.first() == Some(&first)) {
                return Ok(id);
            }
        }
    }

    let mut hash = Sha256::new().chain_update(first.to_bytes()).chain_update(name);
    if leftovers::channel_of(app, first, name).await?.is_some() {
        hash = hash.chain_update(request.id().to_be_bytes());
    }
    Ok(format!("{SEASON_ID_PREFIX}{}", hex::encode(&hash.finalize()[..12])))
}

/// True if a date has a channel of this name that can keep no seats any more.
async fn has_released_channel(app: &App, season: &Season) -> Result<bool, Problem> {
    for date in &season.dates {
        if leftovers::channel_of(app, date.id, &season.name).await?.is_some_and(|it| it.released) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn check_dates(app: &App, season: &Season, layouts: &[Arc<Layout>]) -> Result<(), Problem> {
    let first = &season.dates[0].spec;
    for (at, date) in season.dates.iter().enumerate() {
        let fault = if season.dates[..at].iter().any(|it| it.id == date.id) {
            "is listed twice"
        } else if !season.includes(date) {
            "is over or cancelled"
        } else if (date.spec.organisation, &date.spec.currency)
            != (first.organisation, &first.currency)
        {
            "has another organiser or currency than the first date"
        } else if date.spec.venue != first.venue {
            "is in another hall than the first date"
        } else if date.spec.map != first.map
            && !are_labelled_alike(&layouts[0], &layouts[at], season.common)
        {
            "has other names for its seats or categories than the first date"
        } else if app.fresh_attributes(date.id).await?.has(SOLD_BY_API) {
            "is sold by an own shop, which can't sell season tickets"
        } else if Box::pin(is_name_taken(app, season, date.id)).await? {
            "has a season or channel of this name; choose another name"
        } else {
            continue;
        };
        let when = time::display(date.spec.date_ms, &date.spec.time_zone);
        return Err(Problem::field(
            "eventIds",
            format!("has {} ({when}), which {fault}", date.spec.name),
        ));
    }
    Ok(())
}

fn already_exists() -> Problem {
    Problem::new(ErrorCode::AlreadyExists, "these dates have a season of this name")
        .with("field", "name".into())
}

pub async fn create(call: &Call, new: NewSeason) -> Result<Answered<Season>, Problem> {
    let Call { app, request, .. } = call;
    let (dates, now_ms) = find_dates(call, &new.event_ids).await?;
    check_id("name", &new.name, CODE_BYTES_MAX)?;

    let id = Box::pin(id_of(call, dates[0].id, &new.name)).await?;
    match facts::read(app, &id).await? {
        None => {
            let goal = Box::pin(plan(call, id.clone(), (dates, now_ms), new)).await?;
            Box::pin(carry_out(call, goal)).await?;
        }
        Some(known) if known.request.0 == request.id() => {}
        Some(_) => return Err(already_exists()),
    }
    Season::read(app, &id).await
}

async fn carry_out(call: &Call, goal: CreateSeason) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let was_stored = facts::is_typed(app, &goal.season.id).await?;
    operations::perform(app, Origin::of(call), goal.clone()).await?;

    // An operation that was not stored has not had the season to itself.
    if !was_stored && facts::is_typed(app, &goal.season.id).await? {
        let origin = Origin { key: request.for_part("again").key(), by: caller.user };
        operations::perform(app, origin, CreateSeason { repeats_dates: true, ..goal }).await?;
    }
    Ok(())
}

/// Checks a new season, and returns the goal that creates it.
async fn plan(
    Call { app, request, .. }: &Call,
    id: String,
    (dates, now_ms): (Vec<Arc<Event>>, u64),
    new: NewSeason,
) -> Result<CreateSeason, Problem> {
    let layouts = try_join_all(Vec::from_iter(dates.iter().map(|it| app.layout_of(it)))).await?;
    let fewest = |count: fn(&Layout) -> usize| {
        let fewest = layouts.iter().map(|layout| count(layout)).min().unwrap_or(0);
        u32::try_from(fewest).unwrap_or(u32::MAX)
    };

    let first = &dates[0].spec;
    let mut goal = CreateSeason {
        season: Footprint {
            id,
            name: new.name,
            dates: dates.iter().map(|date| date.id.0).collect(),
            organisation: first.organisation.map(|id| id.0),
        },
        prices: setup::stored_prices("prices", &new.prices, &layouts[0], &first.currency)?,
        concessions: Vec::new(),
        common: (fewest(Layout::seat_count), fewest(|layout| layout.map.areas.len())),
        opens_ms: parse_time_or_zero("saleStartDate", new.sale_start_date.as_deref())?,
        kept_until_ms: parse_time_or_zero("keepUntil", new.keep_until.as_deref())?,
        kept_seats: Vec::new(),
        request: request.id(),
        repeats_dates: false,
    };
    let season = Season::of(&goal.season.id, goal.facts(), dates, now_ms);
    check_dates(app, &season, &layouts).await?;

    let keeps_seats = new.keep_until.is_some() || new.keep_sections.is_some();
    if Box::pin(has_released_channel(app, &season)).await? {
        if keeps_seats {
            let fault = "can't be set, since the seats that were kept under this name have gone on sale; \
                         omit it, or choose another name";
            return Err(Problem::field("keepUntil", fault));
        }
        goal.kept_until_ms = now_ms;
    }

    if let Some(given) = &new.concessions {
        goal.concessions = setup::stored_concessions(app, &season, given).await?;
        setup::check_below_full_price(&goal.prices, &goal.concessions)?;
    }
    if keeps_seats {
        let seats = seats_to_keep(app, &season, &layouts[0], new.keep_sections.as_deref()).await?;
        let ranges = seats.chunk_by(|seat, next| seat + 1 == *next);
        goal.kept_seats = ranges.filter_map(|it| Some((*it.first()?, *it.last()?))).collect();
    }
    Ok(goal)
}

async fn seats_to_keep(
    app: &App,
    season: &Season,
    layout: &Layout,
    sections: Option<&[String]>,
) -> Result<Vec<u32>, Problem> {
    if season.kept_until_ms <= season.now_ms {
        return Err(Problem::field("keepUntil", "must be a time in the future"));
    }
    let chosen =
        sections.map(|it| indexes_of_sections("keepSections", it, &layout.map)).transpose()?;
    let states = stock::seats(app, season).await?.seats.value.states;
    let sections = (0..)
        .zip(layout.sections())
        .filter(|(at, _)| chosen.as_ref().is_none_or(|it| it.contains(at)));
    let seats = sections.flat_map(|(_, (_, seats))| seats.indexes.clone());
    Ok(seats
        .filter(|&it| states.get(it) == Some(&SeatState::Available))
        .flat_map(u32::try_from)
        .collect())
}

/// A full list drops the season that ended first, which keeps its address.
async fn add_to_list(run: &Run, season: &Season) -> Result<(), Problem> {
    let (Run { app, request, .. }, by) = (run, Principal::seller(run.by));
    let list = SeasonList::of(season.next().spec.organisation);
    let listed = app.fresh_attributes(list).await?.entries(LAST_DATES)?;
    let mut patch = Patch::default()
        .set_or_remove(LAST_DATES.of(&season.id), season.dates.last().map(|it| it.spec.date_ms));
    if listed.len() >= KEYS_MAX && listed.iter().all(|(id, _)| *id != season.id) {
        let first = listed.iter().map(|(id, ends_ms)| (*ends_ms, id)).min();
        let full = || {
            Problem::invalid(format!(
                "an organiser can have {KEYS_MAX} seasons that have not ended"
            ))
        };
        let (_, ended) = first.filter(|&(ends_ms, _)| ends_ms < season.now_ms).ok_or_else(full)?;
        patch = patch.remove(LAST_DATES.of(ended));
    }
    Ok(app.set_attributes(list, patch, by, request.step_key()).await?)
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct CreateSeason {
    season: Footprint,
    prices: Vec<u64>,
    concessions: Vec<Concession>,
    /// The numbers of seats and areas that all dates have.
    common: (u32, u32),
    opens_ms: u64,
    kept_until_ms: u64,
    /// The first and the last seat of each range, since a stadium's seats would not fit one by one.
    kept_seats: Vec<(u32, u32)>,
    /// The id of the request, by which the season's record recognises a repeat.
    request: u128,
    /// True if the dates are set up even if the season exists.
    repeats_dates: bool,
}

impl CreateSeason {
    fn facts(&self) -> SeasonFacts {
        SeasonFacts {
            name: self.season.name.clone(),
            dates: self.season.dates.iter().copied().map(EventId).collect(),
            prices: self.prices.clone(),
            concessions: typed_concessions(&self.concessions),
            common_seats: self.common.0,
            common_areas: self.common.1,
            opens_ms: self.opens_ms,
            kept_until_ms: self.kept_until_ms,
            request: RequestKey(self.request),
            ..SeasonFacts::default()
        }
    }

    async fn set_up_dates(&self, run: &Run) -> Result<(), Problem> {
        let (Run { app, request, .. }, by) = (run, Principal::seller(run.by));
        let (id, facts) = (&self.season.id, self.facts());
        let record = date_records::record_of(id, &facts);

        let (mut dates, mut now_ms) = (Vec::new(), 0);
        for &date in &self.season.dates {
            let found = app.inventory.event(EventId(date)).await?;
            now_ms = time::now(found.at).ms();
            dates.push(Arc::new(found.value));
        }
        let season = Season::of(id, facts, dates, now_ms);

        add_to_list(run, &season).await?;
        for date in &season.dates {
            let mark = Patch::default().set(SEASONS.of(id), season.name.clone());
            app.set_attributes(date.id, mark, by, request.step_key()).await?;

            // The mark comes first, so that the migration finds a date whose shard is finalised later.
            if operations::is_available(app, date.id.slot()).await? {
                date_records::put(run, date.id, &record).await?;
            }
        }

        let refusals = setup::put_channels(run, &season, self.kept_until_ms).await?;
        if let Some(refusal) = refusals.into_iter().next() {
            return Err(refusal);
        }
        let seats = Vec::from_iter(self.kept_seats.iter().flat_map(|&(first, last)| first..=last));
        setup::keep(run, &season, &seats).await.map(drop)
    }

    async fn set_up(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.set_up_dates(run)).await?;

        let by = Principal::seller(run.by);
        Ok(Box::pin(facts::create(&run.app, &self.season.id, by, &self.facts())).await?)
    }

    async fn step(
        &self,
        refusal: &mut Option<StoredRefusal>,
        run: &Run,
    ) -> Result<Next<()>, Problem> {
        if let Some(known) = facts::read(&run.app, &self.season.id).await? {
            if known.request.0 != self.request {
                return Ok(Next::Refused(already_exists()));
            }
            if self.repeats_dates {
                unless_refused(Box::pin(self.set_up_dates(run)).await)?;
            }
            return Ok(Next::Finished(()));
        }

        if let Some(refusal) = refusal.take() {
            Box::pin(self.season.clear(run)).await?;
            return Ok(Next::Refused(refusal.into()));
        }

        match Box::pin(self.set_up(run)).await {
            Ok(()) => Ok(Next::Finished(())),
            Err(problem) if problem.status().is_server_error() => Err(problem),
            Err(problem) => {
                *refusal = Some(StoredRefusal::from(&problem));
                Ok(Next::Continue { done: 1, total: 2 })
            }
        }
    }
}

impl Goal for CreateSeason {
    const KIND: &'static str = "create-season";
    /// A date's refusal, once the operation has given up.
    type State = Option<StoredRefusal>;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject_of(&self.season.id)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.season.organisation.map(OrganisationId)
    }

    /// A season does not exist before its last step, and a repeat completes the others.
    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        refusal: &'a mut Self::State,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(refusal, run).boxed()
    }
}
