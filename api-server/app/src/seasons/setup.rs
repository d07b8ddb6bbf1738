//! A season's prices, times and kept seats: the checks and steps that its creation, its changes and its offers share.

use std::collections::{BTreeMap, BTreeSet};

use api_base::money::{self, Decimal};
use api_base::problem::Problem;
use api_base::time;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::Error;
use rowlock_client::seasons::{SeasonChannel, SeasonFacts};
use rowlock_client::types::{Event, EventId};
use rowlock_facts::attributes::values::Concession;
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::steps;
use rowlock_types::SEATS_PER_BLOCKING_MAX;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::deadline::OpenRenewals;
use super::records::{dates, typed_concessions};
use super::{Season, concessions, leftovers};
use crate::app::App;
use crate::events::details::parse_prices_in;
use crate::fields::parse_time;
use crate::layout::Layout;
use crate::operations::Run;

/// Attempts to keep seats, each without those that buyers took before it.
const KEEP_TRIES: usize = 20;
const CONCESSIONS_MAX: usize = 8;

/// Prices by ticket type, and then by category.
pub(super) type ConcessionPrices = BTreeMap<String, BTreeMap<String, Decimal>>;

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
pub(super) async fn stored_concessions(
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

pub(crate) fn no_longer_kept() -> Problem {
    let detail = "the season's seats have gone on sale as single tickets, and can't be kept again";
    Problem::new(ErrorCode::ChannelClosed, detail)
}

/// Makes the season's channels keep their seats until this time. It refuses before any date changes, or skips the dates
/// that refuse, since a date whose seats have gone on sale meanwhile can't keep them again.
pub(crate) async fn keep_until(run: &Run, season: &Season, until_ms: u64) -> Result<(), Problem> {
    let dates = Vec::from_iter(season.remaining());
    if until_ms > season.now_ms && !run.is_resumed {
        let reads = dates.iter().map(|date| leftovers::channel_of(&run.app, date.id, &season.name));
        let reads = Vec::from_iter(reads);
        if try_join_all(reads).await?.iter().flatten().any(|channel| channel.released) {
            return Err(no_longer_kept());
        }
    }

    let refusals = put_channels(run, season, until_ms).await?;
    let have_all_refused = refusals.len() == dates.len();
    refusals.into_iter().next().filter(|_| have_all_refused).map_or(Ok(()), Err)
}

/// Gives each remaining date the season's channel, which keeps its seats until this time. Returns the dates' refusals.
pub(super) async fn put_channels(
    run: &Run,
    season: &Season,
    until_ms: u64,
) -> Result<Vec<Problem>, Problem> {
    let puts = Vec::from_iter(
        season.remaining().map(|date| Box::pin(put_channel(run, season, date, until_ms))),
    );

    let mut refusals = Vec::new();
    for problem in join_all(puts).await.into_iter().filter_map(Result::err) {
        if problem.status().is_server_error() {
            return Err(problem);
        }
        refusals.push(problem);
    }
    Ok(refusals)
}

pub(super) async fn put_channel(
    run: &Run,
    season: &Season,
    date: &Event,
    until_ms: u64,
) -> Result<(), Problem> {
    let keep = SeasonChannel::KeepUntil { closes_ms: until_ms.min(date.spec.date_ms) };
    match dates::change_channel(run, date.id, (&season.id, &season.name), keep).await {
        Ok(()) => Ok(()),
        Err(error) if error.code() == Some(ErrorCode::ChannelExists) => {
            // The channel has closed for good, which is all that a past time asks for.
            if (1..=season.now_ms).contains(&until_ms) { Ok(()) } else { Err(no_longer_kept()) }
        }
        Err(error) => Err(Problem::of_event(error, date.id)),
    }
}

/// Keeps seats for the season on all remaining dates. Returns those that a date has lost meanwhile.
pub(crate) async fn keep(
    run: &Run,
    season: &Season,
    seats: &[u32],
) -> Result<BTreeSet<u32>, Problem> {
    let mut lost = BTreeSet::new();
    for seats in seats.chunks(SEATS_PER_BLOCKING_MAX) {
        let dates =
            Vec::from_iter(season.remaining().map(|it| keep_on(run, it.id, &season.name, seats)));
        lost.extend(try_join_all(dates).await?.into_iter().flatten());
    }
    Ok(lost)
}

pub(crate) async fn keep_on(
    run: &Run,
    date: EventId,
    channel: &str,
    seats: &[u32],
) -> Result<BTreeSet<u32>, Problem> {
    let app = run.app.without_record();
    let mut lost = BTreeSet::new();
    for _ in 0..KEEP_TRIES {
        let rest = Vec::from_iter(seats.iter().copied().filter(|it| !lost.contains(it)));
        if rest.is_empty() {
            return Ok(lost);
        }
        match app.inventory.keep_seats(date, channel, &rest, run.by, run.request.step_key()).await {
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

/// A [`SeasonChange`] whose fields are parsed, as the goal of an operation stores it.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Settings {
    prices: Option<Vec<u64>>,
    concessions: Option<Vec<Concession>>,
    reprices_renewals: bool,
    opens_ms: Option<u64>,
    is_paused: Option<bool>,
    pub(crate) kept_until_ms: Option<u64>,
}

impl Settings {
    pub(crate) async fn parse(
        app: &App,
        season: &Season,
        change: &SeasonChange,
    ) -> Result<Self, Problem> {
        let mut settings = Self {
            reprices_renewals: change.reprice_renewals == Some(true),
            is_paused: change.paused,
            ..Self::default()
        };

        if let Some(given) = &change.prices {
            let (layout, next) = (app.layout_of(season.next()).await?, season.next());
            settings.prices = Some(stored_prices("prices", given, &layout, &next.spec.currency)?);
        }
        if let Some(given) = &change.concessions {
            settings.concessions = Some(stored_concessions(app, season, given).await?);
        }
        if let Some(text) = &change.sale_start_date {
            settings.opens_ms = Some(parse_time("saleStartDate", text)?);
        }
        if let Some(text) = &change.keep_until {
            settings.kept_until_ms = Some(parse_time("keepUntil", text)?.max(1));
        }
        Ok(settings)
    }

    pub(crate) const fn name_prices(&self) -> bool {
        self.prices.is_some() || self.concessions.is_some()
    }

    /// Returns the season with these prices.
    pub(crate) fn priced(&self, season: &Season) -> Season {
        let mut priced = season.clone();
        if let Some(prices) = &self.prices {
            priced.prices.clone_from(prices);
        }
        if let Some(concessions) = &self.concessions {
            priced.concessions.clone_from(concessions);
        }
        priced
    }

    pub(crate) async fn check_prices(&self, app: &App, season: &Season) -> Result<(), Problem> {
        if !self.name_prices() {
            return Ok(());
        }

        let priced = self.priced(season);
        check_below_full_price(&priced.prices, &priced.concessions)?;
        Box::pin(check_repricing(app, season, &priced, self.reprices_renewals)).await
    }

    pub(crate) const fn name_concessions(&self) -> bool {
        self.concessions.is_some()
    }

    pub(crate) fn apply(&self, season: &Season, facts: &mut SeasonFacts) {
        if let Some(prices) = &self.prices {
            facts.prices.clone_from(prices);
        }
        if let Some(sold) = &self.concessions {
            facts.concessions = typed_concessions(&concessions::to_stored(season, sold));
        }

        facts.opens_ms = self.opens_ms.unwrap_or(facts.opens_ms);
        facts.is_paused = self.is_paused.unwrap_or(facts.is_paused);
        facts.kept_until_ms = self.kept_until_ms.unwrap_or(facts.kept_until_ms);
    }
}

pub(super) fn check_below_full_price(
    prices: &[u64],
    concessions: &[Concession],
) -> Result<(), Problem> {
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
