//! Adds the typed records of a season that an earlier release has stored as attributes. The attributes stay.
//!
//! ```text
//!   New ──> Completing ──> Subscribing ──> Recording ──> finished
//!    │      (renewals)     (each date)     (each date)
//!    └──> finished, once a season that was half created or half deleted is cleared
//! ```
//!
//! The operation has the season to itself, and can be repeated at any time. The code handles these failures:
//! - The server crashes: the operation goes on with its page. Readers convert the attributes of what has no record yet.
//! - A subscription is changed meanwhile: the change writes the record, and the migration replaces none.
//! - A date is changed before its renewals hold it: the dates get their records last, so its guard waits for the migration.
//! - A restore has put a date back to another moment than its season: the date's record differs from the season's facts,
//!   which count.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::{BoxFuture, try_join_all};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::key::request_key;
use rowlock_client::operations::OperationFilter;
use rowlock_client::seasons::{DateSeason, SeasonBooking, Subscription};
use rowlock_client::types::{BookingState, EventId, EventState, OrganisationId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_proto::{ErrorCode, Slot};
use serde::{Deserialize, Serialize};

use super::{dates, facts, subscription};
use crate::app::App;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::request::Request;
use crate::seasons::removal::{self, Footprint};
use crate::seasons::{
    Season, holds, leads_page, leftovers, renewal_amendment, setup, subject_of, unless_refused,
};

const CONCURRENT_WRITES_MAX: usize = 64;

impl App {
    /// Gives the seasons of a date their typed records, unless they have them. Returns false if the date has a season, and
    /// the upgrade is not finalised. An operation on one of those seasons must not call it, since it would wait for itself.
    pub(crate) fn migrate_seasons_of(&self, date: EventId) -> BoxFuture<'_, Result<bool, Problem>> {
        let migrating = async move {
            let mut ids = self.fresh_attributes(date).await?.ids(SEASONS)?;
            if ids.is_empty() {
                return Ok(true);
            }

            let records = self.inventory.date_seasons(date).await?.value;
            ids.retain(|id| records.iter().all(|record| record.season != *id));
            for id in ids {
                let organisation = self.cached_event(date).await?.spec.organisation;
                if !MigrateSeason::new(&id, organisation, &[date]).perform(self).await? {
                    return Ok(false);
                }
            }
            Ok(true)
        };
        migrating.boxed()
    }
}

/// Like [`App::migrate_seasons_of`], for all dates of one season.
pub(crate) async fn ensure(app: &App, season: &Season) -> Result<bool, Problem> {
    if is_current(app, &season.id).await? {
        return Ok(true);
    }
    MigrateSeason::new(&season.id, season.next().spec.organisation, &[]).perform(app).await
}

/// True if a season has its typed record, and each of its dates has the record that follows from it.
pub(crate) async fn is_current(app: &App, id: &str) -> Result<bool, Error> {
    let stored = app.inventory.season(id).await?.value;
    let Some(facts) = stored.filter(facts::exists) else { return Ok(false) };

    let reads = Vec::from_iter(facts.dates.iter().map(|&date| dates::read(app, date, id)));
    let wanted = dates::record_of(id, &facts);
    Ok(try_join_all(reads).await?.iter().all(|record| record.as_ref() == Some(&wanted)))
}

/// Returns the subjects in the shard of this slot that an operation has to itself.
pub(crate) async fn busy_subjects(app: &App, slot: Slot) -> Result<BTreeSet<u128>, Error> {
    if !operations::is_available(app, slot).await? {
        return Ok(BTreeSet::new());
    }

    let shard = app.inventory.shard_of(slot);
    let open = app.inventory.operations(shard, &OperationFilter::default()).await?;
    Ok(open.iter().filter(|it| it.is_exclusive).map(|operation| operation.subject).collect())
}

/// Completes one page of a season's renewals, and returns the start of the next.
///
/// An earlier release or a restore can leave a renewal that holds only its first date, has other places on some dates,
/// or lacks a corrected price.
pub(crate) async fn complete_renewals(
    app: &App,
    season: &Season,
    after: u32,
) -> Result<Option<u32>, Problem> {
    let (Some((date, _)), Some(_)) = (season.renewals, season.renewal_deadline_ms()) else {
        return Ok(None);
    };

    // A lead's own operation leaves it complete, but the dates must not get their records before that.
    let (mut leads, next) = leads_page(app, &season.id, date, after).await?;
    let busy = busy_subjects(app, date.slot()).await?;
    if leads.iter().any(|lead| busy.contains(&lead.order.id.0) && holds::is_incomplete(&lead.order))
    {
        return Err(Problem::new(ErrorCode::Unavailable, "a renewal is being completed"));
    }
    leads.retain(|lead| is_renewal(&lead.order) && !busy.contains(&lead.order.id.0));

    let orders = Vec::from_iter(leads.iter().map(|lead| lead.order.clone()));
    let refused = Box::pin(renewal_amendment::repair_all(app, season, &orders)).await?;
    if refused > 0 {
        let season = season.id.as_str();
        tracing::warn!(season, refused, "some renewals can't be held on all dates");
    }

    Box::pin(mark_declined(app, season, date, &leads)).await?;
    Ok(next)
}

fn is_renewal(order: &StoredOrder) -> bool {
    order.ledger.season.as_deref().is_some_and(|record| record.renewal)
}

/// Ends the renewals of which an earlier release has only released the lead. Without the mark, such a renewal would look
/// open once all its dates are cancelled.
async fn mark_declined(
    app: &App,
    season: &Season,
    date: EventId,
    leads: &[SeasonBooking],
) -> Result<(), Problem> {
    let declined = Vec::from_iter(leads.iter().filter(|SeasonBooking { order, subscription }| {
        let is_released = order.state == BookingState::Released;
        subscription.is_none() && is_released && order.extras.buyer.is_some()
    }));

    // The date is read after the leads, since a cancellation in between would have released the open ones too.
    if declined.is_empty() || app.inventory.event(date).await?.value.state == EventState::Cancelled
    {
        return Ok(());
    }

    let request = Request::of_season(&season.id, "declined".to_owned());
    for lead in declined {
        if Box::pin(subscription::of(app, season, lead)).await?.is_declined {
            continue;
        }

        let parts = lead.order.ledger.season.as_deref().map_or(&[][..], |record| &record.parts);
        Box::pin(holds::release_parts(app, &request, parts)).await?;

        let decline = |subscription: &mut Subscription| subscription.is_declined = true;
        Box::pin(subscription::update(app, season, &lead.order, CLUSTER.into(), decline)).await?;
    }
    Ok(())
}

/// Gives one page of a date's leads their subscriptions, and returns the start of the next.
async fn add_subscriptions(
    app: &App,
    season: &Season,
    date: EventId,
    after: u32,
) -> Result<Option<u32>, Problem> {
    let (mut leads, next) = leads_page(app, &season.id, date, after).await?;
    leads.retain(|lead| lead.subscription.is_none());

    let work = Vec::from_iter(leads.iter().map(|it| Box::pin(add_subscription(app, season, it))));
    stream::iter(work).buffered(CONCURRENT_WRITES_MAX).try_collect::<()>().await?;
    Ok(next)
}

async fn add_subscription(app: &App, season: &Season, lead: &SeasonBooking) -> Result<(), Problem> {
    let converted = subscription::of(app, season, lead).await?;

    // A refusal means that the lead has got a newer record, or that its expired hold was deleted.
    let put =
        app.inventory.put_subscription(lead.order.id, None, converted, CLUSTER, request_key());
    unless_refused(put.await).map(drop)
}

/// Gives a date the season's record, and whatever else a restore or an interrupted deletion has taken from it.
async fn record_on_date(
    run: &Run,
    season: &Season,
    position: usize,
    record: &DateSeason,
) -> Result<(), Problem> {
    let (app, date) = (&run.app, &season.dates[position]);
    if !app.fresh_attributes(date.id).await?.has(SEASONS.of(&season.id)) {
        let mark = Patch::default().set(SEASONS.of(&season.id), season.name.clone());
        unless_refused(app.set_attributes(date.id, mark, CLUSTER, run.request.step_key()).await)?;
    }

    if season.includes(date) && leftovers::channel_of(app, date.id, &season.name).await?.is_none() {
        unless_refused(
            Box::pin(setup::put_channel(run, season, date, season.kept_until_ms)).await,
        )?;
    }

    if dates::read(app, date.id, &season.id).await?.as_ref() != Some(record) {
        dates::put(run, date.id, record).await?;
    }
    Ok(())
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct MigrateSeason {
    season: String,
    organisation: Option<u128>,
    /// Dates that name the season. If it has no facts, only these can be cleared.
    found_on: Vec<u128>,
}

/// `after` is the start of the next page of bookings, and `date` a position among the season's dates.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    New,
    Completing {
        after: u32,
    },
    Subscribing {
        date: u32,
        after: u32,
    },
    Recording,
}

impl MigrateSeason {
    pub(crate) fn new(
        id: &str,
        organisation: Option<OrganisationId>,
        found_on: &[EventId],
    ) -> Self {
        Self {
            season: id.to_owned(),
            organisation: organisation.map(|organisation| organisation.0),
            found_on: found_on.iter().map(|date| date.0).collect(),
        }
    }

    /// Runs the migration to its end. Returns false if a shard of the season has not finalised the upgrade.
    pub(crate) async fn perform(self, app: &App) -> Result<bool, Problem> {
        // The key is new each time, since a restore can keep a finished migration and lose its records in another shard.
        let origin = Origin { key: request_key(), by: CLUSTER };

        // The migration is no effect of the request that needs it, so that request has certainly changed nothing.
        match operations::perform(&app.for_attempt(None), origin, self).await {
            Ok(()) => Ok(true),
            Err(problem) if problem.code() == ErrorCode::UpgradeNotFinalized => Ok(false),
            Err(problem) if problem.code() == ErrorCode::UnknownOutcome => {
                Err(Problem::new(ErrorCode::Unavailable, "a season is being upgraded; try again"))
            }
            Err(problem) => Err(problem),
        }
    }

    /// Clears what an interrupted creation has left. It stored the prices last, so it can't be finished.
    async fn clear_unfinished(&self, run: &Run) -> Result<(), Problem> {
        let mut footprint = Footprint {
            id: self.season.clone(),
            name: String::new(),
            dates: Vec::new(),
            organisation: self.organisation,
        };

        for &date in &self.found_on {
            let attributes = run.app.fresh_attributes(EventId(date)).await?;
            if let Some(name) = attributes.get(SEASONS.of(&self.season))? {
                footprint.name = name;
                footprint.dates.push(date);
            }
        }
        footprint.erase(run).await
    }

    /// Returns false if nothing is left to migrate.
    async fn begin(&self, run: &Run, season: &Season) -> Result<bool, Problem> {
        // Each shard of a season's dates asks for its migration, and another may have come first.
        if is_current(&run.app, &season.id).await? {
            return Ok(false);
        }

        for date in &season.dates {
            if !operations::is_available(&run.app, date.id.slot()).await? {
                let detail = "a date of the season lies in a shard without cluster version 5";
                return Err(Problem::new(ErrorCode::UpgradeNotFinalized, detail));
            }
        }

        if Box::pin(removal::was_interrupted(&run.app, season)).await? {
            Box::pin(Footprint::of(season).erase(run)).await?;
            return Ok(false);
        }

        facts::update(&run.app.without_record(), &season.id, CLUSTER.into(), |_| {}).await?;
        tracing::info!(season = season.id.as_str(), "migrating a season");
        Ok(true)
    }

    async fn record_on_dates(&self, run: &Run, season: &Season) -> Result<(), Problem> {
        let Some(facts) = facts::read(&run.app, &season.id).await? else { return Ok(()) };
        let record = dates::record_of(&self.season, &facts);

        for position in 0..season.dates.len() {
            Box::pin(record_on_date(run, season, position, &record)).await?;
        }
        Ok(())
    }

    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        // Each write of a page is conditional or an operation of its own, so the pages need not fill the journal.
        let app = &run.app.without_record();
        let season = match Season::read_if_exists(app, &self.season).await {
            Ok(Some(season)) => season,
            Ok(None) => return Box::pin(self.clear_unfinished(run)).await.map(Next::Finished),
            Err(problem) => return Next::refused_unless_outage(problem),
        };
        let date_count = u32::try_from(season.dates.len()).unwrap_or(u32::MAX);

        *phase = match *phase {
            Phase::New => match Box::pin(self.begin(run, &season)).await {
                Ok(true) => Phase::Completing { after: 0 },
                Ok(false) => return Ok(Next::Finished(())),
                Err(problem) => return Next::refused_unless_outage(problem),
            },
            Phase::Completing { after } => {
                let completed = Box::pin(complete_renewals(app, &season, after)).await;
                match unless_refused(completed)?.flatten() {
                    Some(after) => Phase::Completing { after },
                    None => Phase::Subscribing { date: 0, after: 0 },
                }
            }
            Phase::Subscribing { date, after } => {
                let id = season.dates[date as usize].id;
                match Box::pin(add_subscriptions(app, &season, id, after)).await? {
                    Some(after) => Phase::Subscribing { date, after },
                    None if date + 1 < date_count => {
                        Phase::Subscribing { date: date + 1, after: 0 }
                    }
                    None => Phase::Recording,
                }
            }
            Phase::Recording => {
                return Box::pin(self.record_on_dates(run, &season)).await.map(Next::Finished);
            }
        };

        let done = match *phase {
            Phase::New | Phase::Completing { .. } => 0,
            Phase::Subscribing { date, .. } => date + 1,
            Phase::Recording => date_count + 1,
        };
        Ok(Next::Continue { done, total: date_count + 2 })
    }
}

impl Goal for MigrateSeason {
    const KIND: &'static str = "migrate-season";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(phase, run).boxed()
    }
}
