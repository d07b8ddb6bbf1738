//! Seasons: the same places on several dates of one hall, at one price (decision 0097).
//!
//! [`records`] stores a season's facts. Each date has a channel with the season's name, in which seats may be kept for
//! subscribers. A season ticket is an order for all remaining dates (P11).
//!
//! Invariants:
//! - The dates never change, and neither does their order. The first that remains is held first, so buyers compete there.
//! - A season exists only once every date has its channel.
//! - A date whose sale has ended is left out of new season tickets. Only the desk sells it after the end of its online sale.

pub mod cards;
pub mod concessions;
pub mod creation;
pub(crate) mod deadline;
pub(crate) mod hall_history;
pub mod holds;
mod labels;
mod leftovers;
pub mod records;
pub(crate) mod release;
pub mod removal;
pub(crate) mod renewal_amendment;
pub mod renewal_fate;
pub(crate) mod renewal_moves;
pub(crate) mod renewal_terms;
pub(crate) mod same_seats;
pub mod setup;
pub mod singles;
pub mod stock;
pub mod subscribers;
pub mod subscriptions;
pub mod table;

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::StoredOrder;
use futures_util::future::try_join_all;
use rowlock_client::seasons::{SeasonBooking, SeasonFacts, SeasonHoldFilter};
use rowlock_client::types::{Event, EventId, EventState, OrganisationId};
use rowlock_client::{Answered, Error};
use rowlock_facts::attributes::Holder as _;
use rowlock_facts::attributes::keys;
use rowlock_facts::attributes::names::{SeasonList, SeasonRecord};
use rowlock_facts::attributes::values::Concession;
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::steps;
use serde::Serialize;
use utoipa::ToSchema;

use self::records::facts;
use crate::access::{self, Permission};
use crate::app::App;
use crate::identity::caller::Caller;
use crate::operations::Subject;

/// Each renewal sends the commands of all its dates at once. Other buyers wait behind these.
pub(crate) const CONCURRENT_RENEWALS_MAX: usize = 16;

/// Returns the subject of the operations that change a whole season.
pub(crate) fn subject_of(season: &str) -> Subject {
    let holder = SeasonRecord::of(season).stored();
    Subject::new(holder.slot(), holder.row().map_or(0, |(_, id)| id))
}

/// Turns a refusal into `None`, for a step after an operation's decision. An outage stays an error, so that it is retried.
pub(crate) fn unless_refused<T>(
    result: Result<T, impl Into<Problem>>,
) -> Result<Option<T>, Problem> {
    match result.map_err(Into::<Problem>::into) {
        Err(problem) if problem.status().is_server_error() => Err(problem),
        other => Ok(other.ok()),
    }
}

/// Returns a page of the leads that a date has of a season, in any state, and the start of the next page.
pub(crate) async fn leads_page(
    app: &App,
    season: &str,
    date: EventId,
    after: u32,
) -> Result<(Vec<SeasonBooking>, Option<u32>), Error> {
    let filter = SeasonHoldFilter {
        season: season.to_owned(),
        only_leads: true,
        ..SeasonHoldFilter::default()
    };
    Ok(app.inventory.season_holds(date, &filter, after, subscribers::PAGE_BOOKINGS).await?.value)
}

/// Like [`leads_page`], for the leads of renewals.
pub(crate) async fn renewals_page(
    app: &App,
    season: &str,
    date: EventId,
    after: u32,
) -> Result<(Vec<StoredOrder>, Option<u32>), Error> {
    let (leads, next) = leads_page(app, season, date, after).await?;
    let mut orders = Vec::from_iter(leads.into_iter().map(|lead| lead.order));
    orders.retain(|order| order.ledger.season.as_deref().is_some_and(|record| record.renewal));
    Ok((orders, next))
}

pub(crate) fn not_found() -> Problem {
    Problem::new(ErrorCode::SeasonNotFound, "there is no season with this id")
}

pub fn no_season_ticket() -> Problem {
    Problem::new(ErrorCode::SeasonNotFound, "the booking is not a date of a season ticket")
}

/// `DRAFT`: a date is not published. `INTERRUPTED`: the date that held the renewals is gone, and they have yet to move.
/// `PAUSED`: the season or one of its dates is not on sale. `ENDED`: fewer than two dates remain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SeasonStatus {
    Draft,
    Upcoming,
    OnSale,
    Paused,
    Interrupted,
    Ended,
}

#[derive(Clone, Debug)]
pub struct Season {
    pub id: String,
    pub name: String,
    /// At least two.
    pub dates: Vec<Arc<Event>>,
    /// The price of all dates, by category.
    pub prices: Vec<u64>,
    pub concessions: Vec<Concession>,
    /// Concessions that are no longer sold, and that subscribers may have bought.
    removed_concessions: Vec<String>,
    /// Start of the online sale, and end of the time in which seats are kept for subscribers; each may be 0.
    pub opens_ms: u64,
    pub kept_until_ms: u64,
    pub is_paused: bool,
    is_being_deleted: bool,
    /// The date that holds the renewals, and their latest deadline.
    pub renewals: Option<(EventId, u64)>,
    /// Numbers of seats and areas in the plan that all dates had. Later ones may differ between dates.
    common: (u32, u32),
    /// True if the remaining dates are those that the desk sells.
    is_at_desk: bool,
    pub(crate) now_ms: u64,
}

impl Season {
    fn of(id: &str, facts: SeasonFacts, dates: Vec<Arc<Event>>, now_ms: u64) -> Self {
        let (concessions, removed_concessions) =
            concessions::from_stored(records::plain_concessions(&facts.concessions));
        Self {
            id: id.to_owned(),
            name: facts.name,
            dates,
            prices: facts.prices,
            concessions,
            removed_concessions,
            is_at_desk: false,
            opens_ms: facts.opens_ms,
            kept_until_ms: facts.kept_until_ms,
            is_paused: facts.is_paused,
            is_being_deleted: facts.is_being_deleted,
            renewals: facts.renewal_date.map(|date| (date, facts.renew_until_ms)),
            common: (facts.common_seats, facts.common_areas),
            now_ms,
        }
    }

    pub async fn read(app: &App, id: &str) -> Result<Answered<Self>, Problem> {
        let facts = Box::pin(facts::read(app, id)).await?.ok_or_else(not_found)?;
        let reads = Vec::from_iter(facts.dates.iter().map(|&date| app.replicas.event(date)));
        let found = try_join_all(reads).await?;

        let at = found.first().ok_or_else(not_found)?.at;
        let dates = found.into_iter().map(|it| Arc::new(it.value)).collect();
        Ok(Answered { value: Self::of(id, facts, dates, time::now(at).ms()), at })
    }

    /// Returns `None` if the season was deleted.
    pub(crate) async fn read_if_exists(app: &App, id: &str) -> Result<Option<Self>, Problem> {
        match Box::pin(Self::read(app, id)).await {
            Err(problem) if problem.code() == ErrorCode::SeasonNotFound => Ok(None),
            read => Ok(Some(read?.value)),
        }
    }

    /// Refuses a hold or a payment before any date does, so that the answer names the reason.
    pub(crate) fn check_not_being_deleted(&self) -> Result<(), Problem> {
        if self.is_being_deleted {
            return Err(Problem::new(ErrorCode::SalePaused, "the season is being deleted"));
        }
        Ok(())
    }

    /// Returns the id of its organisation, as the goal of an operation stores it.
    pub(crate) fn stored_organisation(&self) -> Option<u128> {
        self.next().spec.organisation.map(|id| id.0)
    }

    pub(crate) fn is_cancelled(&self, date: EventId) -> bool {
        self.dates.iter().any(|it| it.id == date && it.state == EventState::Cancelled)
    }

    /// Returns the season as it was a moment ago, mostly without a read.
    pub async fn cached(app: &App, id: &str) -> Result<Option<Self>, Error> {
        let Some(facts) = facts::cached(app, id).await? else { return Ok(None) };
        let reads = Vec::from_iter(facts.dates.iter().map(|&date| app.cached_event(date)));
        let dates = try_join_all(reads).await?;
        Ok(Some(Self::of(id, facts, dates, app.index.now().ms())))
    }

    /// Returns the season if the caller may see all its dates.
    pub async fn visible(
        app: &App,
        id: &str,
        caller: Option<&Caller>,
    ) -> Result<Answered<Self>, Problem> {
        let found = Self::read(app, id).await?;
        for date in &found.value.dates {
            let is_hidden = |problem: Problem| {
                if problem.code() == ErrorCode::EventNotFound { not_found() } else { problem }
            };
            access::require_visible(app, caller, date).await.map_err(is_hidden)?;
        }
        Ok(found)
    }

    /// Returns the season if the caller has the permission for its dates.
    pub async fn find(
        app: &App,
        id: &str,
        caller: &Caller,
        permission: Permission,
    ) -> Result<Answered<Self>, Problem> {
        let found = Self::read(app, id).await;
        access::authorise_resource(app, caller, permission, found, |it| it.next().id, not_found())
            .await
    }

    /// Returns the season as the desk sells it: with the dates whose online sale has run out.
    pub async fn at_desk(&self, app: &App) -> Result<Self, Error> {
        let mut season = self.clone();
        for date in &self.dates {
            if self.includes_at(date, true) && !self.includes_at(date, false) {
                season.is_at_desk = Box::pin(self.desk_sells(app, date)).await?;
                if !season.is_at_desk {
                    break;
                }
            }
        }
        Ok(season)
    }

    /// True if the cluster lets the desk sell a season ticket for a date whose online sale has ended.
    async fn desk_sells(&self, app: &App, date: &Event) -> Result<bool, Error> {
        let ends_ms = app.inventory.event(date.id).await?.value.desk_ends_ms;
        Ok(!(1..=self.now_ms).contains(&ends_ms))
    }

    /// Returns the season as it is sold to the buyer of this hold.
    pub(crate) async fn for_hold(&self, app: &App, lead: &StoredOrder) -> Result<Self, Error> {
        if lead.desk { self.at_desk(app).await } else { Ok(self.clone()) }
    }

    /// True if a new season ticket includes this date.
    pub fn includes(&self, date: &Event) -> bool {
        self.includes_at(date, self.is_at_desk)
    }

    fn includes_at(&self, date: &Event, is_at_desk: bool) -> bool {
        let has_run_out = (1..=self.now_ms).contains(&date.life.sale_ends_ms);
        let is_sold = if has_run_out {
            is_at_desk
        } else {
            date.state != EventState::Ended && !self.precedes_renewals(date)
        };
        is_sold && date.state != EventState::Cancelled && date.spec.date_ms > self.now_ms
    }

    /// True if the open renewals begin with a later date. This one had left the season when they were offered, and may
    /// have been reopened or postponed since. It stays out, since all leads must be on the next date.
    fn precedes_renewals(&self, date: &Event) -> bool {
        let position = |id: EventId| self.dates.iter().position(|it| it.id == id);
        self.renewals.is_some_and(|(first, until_ms)| {
            until_ms > self.now_ms && position(date.id) < position(first)
        })
    }

    pub fn remaining(&self) -> impl Iterator<Item = &Arc<Event>> {
        self.dates.iter().filter(|it| self.includes(it))
    }

    /// Returns the first remaining date, or else the first.
    pub fn next(&self) -> &Event {
        self.remaining().next().unwrap_or(&self.dates[0])
    }

    /// Returns the deadline of the renewals, unless it has passed.
    pub fn renewal_deadline_ms(&self) -> Option<u64> {
        self.renewals.map(|it| it.1).filter(|&until_ms| until_ms > self.now_ms)
    }

    /// True if the date that holds the renewals is cancelled, and they may have yet to move. A date that leaves the season
    /// in another way has none that are open, since its sale can't end before their deadline.
    fn has_lost_renewal_date(&self) -> bool {
        let Some((id, until_ms)) = self.renewals else { return false };
        until_ms > self.now_ms && self.is_cancelled(id)
    }

    pub fn status(&self) -> SeasonStatus {
        if self.remaining().count() < 2 {
            SeasonStatus::Ended
        } else if self.dates.iter().any(|it| it.state == EventState::Draft) {
            SeasonStatus::Draft
        } else if self.has_lost_renewal_date() {
            SeasonStatus::Interrupted
        } else if self.is_paused || self.remaining().any(|it| it.state != EventState::Published) {
            SeasonStatus::Paused
        } else if self.opens_ms > self.now_ms {
            SeasonStatus::Upcoming
        } else {
            SeasonStatus::OnSale
        }
    }

    pub(crate) fn concession(&self, name: &str) -> Option<&Concession> {
        self.concessions.iter().find(|it| it.name == name)
    }

    /// Returns a date's share of each category's price.
    pub fn shares(&self, date: &Event) -> Vec<u64> {
        self.shares_of(date, "")
    }

    /// Like [`Self::shares`], for a ticket type. A type that is no concession has the full prices.
    pub fn shares_of(&self, date: &Event, ticket_type: &str) -> Vec<u64> {
        let prices = self.concession(ticket_type).map_or(&self.prices, |it| &it.prices);
        let at = self.dates.iter().position(|it| it.id == date.id).unwrap_or(0);
        let step = steps(date.spec.currency.as_bytes()).charged;
        prices.iter().map(|&price| share(price, step, at as u64, self.dates.len() as u64)).collect()
    }
}

/// Divides a price evenly, in steps that a provider can refund. The first dates get what is left over.
pub const fn share(price: u64, step: u64, at: u64, dates: u64) -> u64 {
    let steps = price / step;
    (steps / dates + (at < steps % dates) as u64) * step
}

/// Returns the seasons that an event is a date of, as they were a moment ago.
pub async fn of_event(app: &App, event: EventId) -> Result<Vec<Season>, Error> {
    with_ids(app, app.attributes(event).await?.ids(keys::event::SEASONS)?).await
}

/// Like [`of_event`], without `own`. Every hold of a season asks for these, and most dates have no other season.
async fn others_of_event(app: &App, event: EventId, own: &Season) -> Result<Vec<Season>, Error> {
    let mut ids = app.attributes(event).await?.ids(keys::event::SEASONS)?;
    ids.retain(|id| *id != own.id);
    with_ids(app, ids).await
}

/// Returns the seasons of an organisation, drafts too, as they were a moment ago.
pub async fn of_organisation(
    app: &App,
    organisation: OrganisationId,
) -> Result<Vec<Season>, Error> {
    of_seller(app, Some(organisation)).await
}

/// Like [`of_organisation`]. `None` stands for the events that have no organisation.
pub(crate) async fn of_seller(
    app: &App,
    organisation: Option<OrganisationId>,
) -> Result<Vec<Season>, Error> {
    let listed = app.attributes(SeasonList::of(organisation)).await?;
    with_ids(app, listed.ids(keys::season_list::LAST_DATES)?).await
}

async fn with_ids(app: &App, ids: Vec<String>) -> Result<Vec<Season>, Error> {
    let mut seasons = Vec::new();
    for id in &ids {
        seasons.extend(Box::pin(Season::cached(app, id)).await?);
    }
    Ok(seasons)
}

/// Returns the seasons of an organisation that the caller may see, the latest first.
pub async fn list(
    app: &App,
    organisation: Option<OrganisationId>,
    caller: Option<&Caller>,
) -> Result<Vec<Season>, Problem> {
    let listed = app.fresh_attributes(SeasonList::of(organisation)).await?;
    let mut seasons = Vec::new();
    for season in with_ids(app, listed.ids(keys::season_list::LAST_DATES)?).await? {
        let draft = season.dates.iter().find(|it| it.state == EventState::Draft);
        if access::require_visible(app, caller, draft.unwrap_or(&season.dates[0])).await.is_ok() {
            seasons.push(season);
        }
    }
    seasons.sort_by_key(|it| std::cmp::Reverse(it.dates[0].spec.date_ms));
    Ok(seasons)
}
