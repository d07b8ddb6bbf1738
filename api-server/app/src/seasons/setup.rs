//! Sets a season up, and changes its sale.
//!
//! The code handles these failures:
//! - A seat is taken on one date: it is kept on none.
//! - A seat is sold while the others are being kept: the rest is kept without it.
//! - The server crashes: there is no season yet. Its first date has its id, so any retry completes it.
//!   Without one, the kept seats go on sale at their time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::money::{self, Decimal};
use api_base::problem::Problem;
use api_base::time;
use api_domain::places::PlaceKind;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::combined::BOOKINGS_MAX;
use rowlock_client::terms::Channel;
use rowlock_client::types::{Event, EventId, SeatState};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::keys::event::{SEASONS, SOLD_BY_API};
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::keys::{SEASON_ID_PREFIX, season as key};
use rowlock_facts::attributes::names::{SeasonList, SeasonRecord};
use rowlock_facts::attributes::values::Concession;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::steps;
use rowlock_types::SEATS_PER_BLOCKING_MAX;
use rowlock_types::attributes::KEYS_MAX;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use super::{Season, concessions, deadline, leftovers, stock};
use crate::access::{self, Permission};
use crate::app::{App, Call};
use crate::events::details::parse_prices_in;
use crate::events::open_renewals::OpenRenewals;
use crate::fields::{CODE_BYTES_MAX, check_id, parse_time, parse_time_or_zero};
use crate::layout::{Layout, SeatLabel, indexes_of_sections};

/// Attempts to keep seats, each without those that buyers took before it.
const KEEP_TRIES: usize = 20;
const CONCESSIONS_MAX: usize = 8;

/// Prices by ticket type, and then by category.
type ConcessionPrices = BTreeMap<String, BTreeMap<String, Decimal>>;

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

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SeasonChange {
    /// For new season tickets. Refused while renewals are open, unless `repriceRenewals` is true.
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Decimal>>,
    /// Replaces all concessions. One that an open renewal has can't be removed, and its price needs `repriceRenewals`.
    #[schema(value_type = Option<BTreeMap<String, BTreeMap<String, f64>>>)]
    concessions: Option<ConcessionPrices>,
    /// If true, open renewals cost the new `prices` and `concessions` too, unless they have their own.
    reprice_renewals: Option<bool>,
    sale_start_date: Option<String>,
    /// A time that has passed gives the kept seats to the sale of single tickets, for good.
    keep_until: Option<String>,
    /// Stops the online sale. Renewals and the desk go on.
    paused: Option<bool>,
}

pub(crate) fn stored_prices(
    field: &str,
    given: &BTreeMap<String, Decimal>,
    layout: &Layout,
    currency: &str,
) -> Result<Vec<u64>, Problem> {
    let (prices, step) =
        (parse_prices_in(field, given, layout, currency)?, steps(currency.as_bytes()).charged);
    if prices.iter().any(|it| it % step != 0) {
        return Err(Problem::field(
            field,
            format!("must be multiples of {}", money::decimal(step, currency)),
        ));
    }
    Ok(prices)
}

/// Refuses concessions that a remaining date could not sell.
async fn stored_concessions(
    app: &App,
    season: &Season,
    given: &ConcessionPrices,
) -> Result<Vec<Concession>, Problem> {
    if given.is_empty() {
        return Ok(Vec::new());
    }
    if given.len() > CONCESSIONS_MAX {
        return Err(Problem::field(
            "concessions",
            format!("must have at most {CONCESSIONS_MAX} types"),
        ));
    }

    for date in Vec::from_iter(season.remaining()) {
        let types = app.inventory.terms_summary(date.id).await?.value.ticket_types;
        for name in given.keys() {
            let fault = match types.iter().position(|(it, _)| it.name == *name) {
                None => "is no ticket type",
                Some(0) => "is the full price, as the first ticket type",
                Some(_) => continue,
            };
            let when = time::display(date.spec.date_ms, &date.spec.time_zone);
            let detail = format!("has {name:.64}, which {fault} of {} ({when})", date.spec.name);
            return Err(Problem::field("concessions", detail));
        }
    }

    let (layout, currency) = (app.layout_of(season.next()).await?, &season.next().spec.currency);
    let mut concessions = Vec::new();
    for (name, prices) in given {
        let prices = stored_prices("concessions", prices, &layout, currency)?;
        concessions.push(Concession { name: name.clone(), prices });
    }
    Ok(concessions)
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
            let dates = app.fresh_attributes(SeasonRecord::of(&id)).await?.get(key::DATES)?;
            if dates.is_none_or(|dates| dates.first() == Some(&first)) {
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

pub async fn create(call: &Call, new: NewSeason) -> Result<Answered<Season>, Problem> {
    let Call { app, caller, request } = call;
    let (dates, now_ms) = find_dates(call, &new.event_ids).await?;
    check_id("name", &new.name, CODE_BYTES_MAX)?;
    let id = Box::pin(id_of(call, dates[0].id, &new.name)).await?;
    match app.fresh_attributes(SeasonRecord::of(&id)).await?.get(key::REQUEST)? {
        None => {}
        Some(known) if known == request.id() => return Season::read(app, &id).await,
        Some(_) => {
            return Err(Problem::new(
                ErrorCode::AlreadyExists,
                "these dates have a season of this name",
            )
            .with("field", "name".into()));
        }
    }
    let layouts = try_join_all(Vec::from_iter(dates.iter().map(|it| app.layout_of(it)))).await?;
    let fewest = |count: fn(&Layout) -> usize| {
        let fewest = layouts.iter().map(|layout| count(layout)).min().unwrap_or(0);
        u32::try_from(fewest).unwrap_or(u32::MAX)
    };
    let mut stored = AttributesOf::default()
        .with(key::NAME, new.name)
        .with(key::DATES, dates.iter().map(|date| date.id).collect())
        .with(
            key::PRICES,
            stored_prices("prices", &new.prices, &layouts[0], &dates[0].spec.currency)?,
        )
        .with(key::SEATS, fewest(Layout::seat_count))
        .with(key::AREAS, fewest(|layout| layout.map.areas.len()))
        .with(key::OPENS, parse_time_or_zero("saleStartDate", new.sale_start_date.as_deref())?)
        .with(key::KEPT_UNTIL, parse_time_or_zero("keepUntil", new.keep_until.as_deref())?)
        .with(key::REQUEST, request.id());
    let mut season = Season::of(&id, &stored, dates, now_ms)?;
    check_dates(app, &season, &layouts).await?;
    if Box::pin(has_released_channel(app, &season)).await? {
        if new.keep_until.is_some() || new.keep_sections.is_some() {
            let fault = "can't be set, since the seats that were kept under this name have gone on sale; \
                         omit it, or choose another name";
            return Err(Problem::field("keepUntil", fault));
        }
        season.kept_until_ms = now_ms;
        stored = stored.with(key::KEPT_UNTIL, now_ms);
    }
    if let Some(given) = new.concessions.as_ref().filter(|it| !it.is_empty()) {
        let concessions = stored_concessions(app, &season, given).await?;
        check_below_full_price(&season.prices, &concessions)?;
        stored = stored.with(key::CONCESSIONS, concessions);
    }
    let mut seats = Vec::new();
    if new.keep_until.is_some() || new.keep_sections.is_some() {
        seats = seats_to_keep(app, &season, &layouts[0], new.keep_sections.as_deref()).await?;
    }
    add_to_list(call, &season).await?;
    let finish = async {
        for date in &season.dates {
            let mark = Patch::default().set(SEASONS.of(&id), season.name.clone());
            app.set_attributes(date.id, mark, caller.user, request.step_key()).await?;
        }
        put_channels(call, &season, season.kept_until_ms).await?;
        keep(call, &season, &seats).await?;
        let patch = Patch::between(&AttributesOf::default(), &stored).only_if(key::REQUEST, None);
        app.set_attributes(SeasonRecord::of(&id), patch, caller.user, request.step_key()).await?;
        Season::read(app, &id).await
    };
    Box::pin(finish).await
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
async fn add_to_list(Call { app, caller, request }: &Call, season: &Season) -> Result<(), Problem> {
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
    Ok(app.set_attributes(list, patch, caller.user, request.step_key()).await?)
}

pub(crate) fn no_longer_kept() -> Problem {
    let detail = "the season's seats have gone on sale as single tickets, and can't be kept again";
    Problem::new(ErrorCode::ChannelClosed, detail)
}

/// Gives each remaining date the season's channel, which keeps its seats until this time.
pub(crate) async fn put_channels(
    call: &Call,
    season: &Season,
    until_ms: u64,
) -> Result<(), Problem> {
    let puts = Vec::from_iter(
        season.remaining().map(|date| Box::pin(put_channel(call, season, date, until_ms))),
    );
    join_all(puts).await.into_iter().collect()
}

async fn put_channel(
    call: &Call,
    season: &Season,
    date: &Event,
    until_ms: u64,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let channel = Channel {
        name: season.name.clone(),
        closes_ms: until_ms.min(date.spec.date_ms),
        ..Channel::default()
    };

    match app.inventory.put_channel(date.id, channel, caller.user, request.step_key()).await {
        Ok(_) => Ok(()),
        Err(error) if error.code() == Some(ErrorCode::ChannelExists) => {
            // The channel has closed for good, which is all that a past time asks for.
            if (1..=season.now_ms).contains(&until_ms) { Ok(()) } else { Err(no_longer_kept()) }
        }
        Err(error) => Err(Problem::of_event(error, date.id)),
    }
}

/// Keeps seats for the season on all remaining dates. Returns those that a date has lost meanwhile.
pub(crate) async fn keep(
    call: &Call,
    season: &Season,
    seats: &[u32],
) -> Result<BTreeSet<u32>, Problem> {
    let mut lost = BTreeSet::new();
    for seats in seats.chunks(SEATS_PER_BLOCKING_MAX) {
        let dates =
            Vec::from_iter(season.remaining().map(|it| keep_on(call, it.id, &season.name, seats)));
        lost.extend(try_join_all(dates).await?.into_iter().flatten());
    }
    Ok(lost)
}

pub(crate) async fn keep_on(
    call: &Call,
    date: EventId,
    channel: &str,
    seats: &[u32],
) -> Result<BTreeSet<u32>, Problem> {
    let (Call { app, caller, request }, mut lost) = (call, BTreeSet::new());
    for _ in 0..KEEP_TRIES {
        let rest = Vec::from_iter(seats.iter().copied().filter(|it| !lost.contains(it)));
        if rest.is_empty() {
            return Ok(lost);
        }
        match app.inventory.keep_seats(date, channel, &rest, caller.user, request.step_key()).await
        {
            Ok(_) => return Ok(lost),
            Err(Error::Refused(refusal)) if !refusal.seats.is_empty() => lost.extend(refusal.seats),
            Err(error) => return Err(Problem::of_event(error, date)),
        }
    }
    Err(Problem::new(
        ErrorCode::SeatTaken,
        "buyers keep taking the seats; pause the sale of the dates, and try again",
    ))
}

pub async fn change(
    call: &Call,
    season: &Season,
    change: SeasonChange,
) -> Result<Answered<Season>, Problem> {
    let (Call { app, caller, request }, next) = (call, season.next());
    let mut patch = Patch::default();
    let mut priced = season.clone();
    if let Some(given) = &change.prices {
        priced.prices =
            stored_prices("prices", given, &*app.layout_of(next).await?, &next.spec.currency)?;
        patch = patch.set(key::PRICES, priced.prices.clone());
    }
    if let Some(given) = &change.concessions {
        priced.concessions = stored_concessions(app, season, given).await?;
        let stored =
            Some(concessions::to_stored(season, &priced.concessions)).filter(|it| !it.is_empty());
        patch = patch.set_or_remove(key::CONCESSIONS, stored);
    }
    if !patch.is_empty() {
        check_below_full_price(&priced.prices, &priced.concessions)?;
        let reprices = change.reprice_renewals == Some(true);
        Box::pin(check_repricing(app, season, &priced, reprices)).await?;
    }
    if let Some(text) = &change.sale_start_date {
        patch = patch.set(key::OPENS, parse_time("saleStartDate", text)?);
    }
    if let Some(is_paused) = change.paused {
        patch = patch.set_flag(key::PAUSED, is_paused);
    }
    if let Some(text) = &change.keep_until {
        let until_ms = parse_time("keepUntil", text)?.max(1);
        // Other renewals hold their seats themselves.
        if until_ms < season.kept_until_ms
            && until_ms < Box::pin(OpenRenewals::read(app, &season.id)).await?.incomplete_until_ms
        {
            return Err(Problem::field(
                "keepUntil",
                "must not be before the deadline of renewals that don't hold all their dates yet; \
                 try again in five minutes, or offer them again",
            ));
        }
        put_channels(call, season, until_ms).await?;
        patch = patch.set(key::KEPT_UNTIL, until_ms);
    }
    app.set_attributes(SeasonRecord::of(&season.id), patch, caller.user, request.key()).await?;

    let changed = Season::read(app, &season.id).await?;
    if change.keep_until.is_none() {
        return Ok(changed);
    }
    Box::pin(deadline::settle(app, &changed.value)).await?;
    Season::read(app, &season.id).await
}

fn check_below_full_price(prices: &[u64], concessions: &[Concession]) -> Result<(), Problem> {
    let is_dearer = |it: &&Concession| it.prices.iter().zip(prices).any(|(own, full)| own > full);
    let Some(dearer) = concessions.iter().find(is_dearer) else { return Ok(()) };
    let fault = format!("has {:.64}, which would cost more than the full price", dearer.name);
    Err(Problem::field("concessions", fault))
}

/// Refuses new prices that would reach open renewals unasked, or that these could not be given.
async fn check_repricing(
    app: &App,
    old: &Season,
    new: &Season,
    reprices: bool,
) -> Result<(), Problem> {
    let changed = Vec::from_iter(old.concessions.iter().filter(|it| !new.concessions.contains(it)));
    let added =
        Vec::from_iter(new.concessions.iter().filter(|it| old.concession(&it.name).is_none()));
    if old.prices == new.prices && changed.is_empty() && added.is_empty() {
        return Ok(());
    }

    let open = Box::pin(OpenRenewals::read(app, &old.id)).await?;
    let unasked = "can't change before the deadline of the renewals, which were offered at them; \
                   send repriceRenewals to change those too";
    if open.exist() && old.prices != new.prices && !reprices {
        return Err(Problem::field("prices", unasked));
    }
    // A place with the full price has the type that was its date's first, and would turn into this concession.
    if let Some(concession) = added.into_iter().find(|it| open.may_have_type(&it.name)) {
        let fault = format!(
            "can't add {:.64} while an open renewal may have that type at the full price",
            concession.name
        );
        return Err(Problem::field("concessions", fault));
    }
    for concession in changed.into_iter().filter(|it| open.may_have_type(&it.name)) {
        if new.concession(&concession.name).is_none() {
            let fault = format!("must keep {:.64}, which an open renewal has", concession.name);
            return Err(Problem::field("concessions", fault));
        }
        if !reprices {
            return Err(Problem::field("concessions", unasked));
        }
    }

    let unsold = Box::pin(concessions::unsold(app, new)).await?;
    concessions::check_sold(&unsold, |name| open.may_have_type(name))
}
