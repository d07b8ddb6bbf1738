//! Ends the open renewals of a season once cancellations have left it fewer than two dates, and frees its kept seats.
//!
//! The code handles these failures:
//! - The server crashes, or the queue of emails is full: the season keeps its deadline until all is done, so the next round
//!   goes on. An email that was queued but not recorded is repeated with the same Message-ID.
//! - All dates are cancelled: only the mark of a refusal tells a declined renewal from an open one.
//! - A renewal is being paid: it is left alone, and visited again in the next round.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::seasons::{SeasonChannel, SeasonFacts};
use rowlock_client::types::{BookingState, EventState, OrganisationId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal;
use rowlock_facts::attributes::names::RenewalRecord;
use serde::{Deserialize, Serialize};

use super::{CONCURRENT_RENEWALS_MAX, next_date};
use crate::access::find::optional;
use crate::app::App;
use crate::notify::renewals::{self, News};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::request::Request;
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::records::{dates, facts, subscription};
use crate::seasons::renewal_fate::Fate;
use crate::seasons::{Season, SeasonStatus, renewal_moves, renewals_page, subject_of};

pub(super) fn is_due(season: &Season) -> bool {
    season.status() == SeasonStatus::Ended
        && season.renewal_deadline_ms().is_some()
        && season.dates.iter().any(|date| date.state == EventState::Cancelled)
}

pub(super) async fn end_all(app: &App, season: &Season) -> Result<(), Problem> {
    let mut left = 0_usize;
    for date in next_date::dates_with_leads(season) {
        let mut next = Some(0);
        while let Some(after) = next {
            let leads;
            (leads, next) = renewals_page(app, &season.id, date.id, after).await?;

            let work =
                Vec::from_iter(leads.iter().map(|lead| Box::pin(end_one(app, season, lead))));
            let outcomes: Vec<_> =
                stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
            left += outcomes.iter().filter(|outcome| !matches!(outcome, Ok(true))).count();
        }
    }
    if left > 0 {
        let season = season.id.as_str();
        tracing::warn!(season, left, "some renewals of a season with too few dates are still open");
        return Ok(());
    }

    let goal = EndSeason { season: season.id.clone(), organisation: season.stored_organisation() };
    operations::perform(app, Origin { key: request_key(), by: CLUSTER }, goal).await
}

/// Frees the kept seats, which no season ticket can take any more, and ends the season's deadlines.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct EndSeason {
    season: String,
    organisation: Option<u128>,
}

impl ShortChange for EndSeason {
    const NAME: &'static str = "end-season";
    const ANNOUNCES: bool = false;
    /// It writes the dates' records, so it must not overlap with a deletion.
    const IS_EXCLUSIVE: bool = true;

    fn record(&self) -> Subject {
        subject_of(&self.season)
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let Some(season) = Season::read_if_exists(&run.app, &self.season).await? else {
            return Ok(());
        };

        let names = (season.id.as_str(), season.name.as_str());
        for date in Vec::from_iter(season.remaining()) {
            optional(dates::change_channel(run, date.id, names, SeasonChannel::Release).await)?;
        }

        let end = |facts: &mut SeasonFacts| {
            facts.renew_until_ms = season.now_ms;
            facts.kept_until_ms = facts.kept_until_ms.min(season.now_ms);
        };
        Ok(facts::update(&run.app, &season.id, CLUSTER.into(), end).await?)
    }
}

/// Returns true if nothing is left to do for this lead.
async fn end_one(app: &App, season: &Season, lead: &StoredOrder) -> Result<bool, Problem> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(true) };
    match Box::pin(Fate::of(app, season, lead, record)).await? {
        Fate::Current if lead.state != BookingState::Held => {
            return Ok(!matches!(lead.state, BookingState::Paying | BookingState::Capturing));
        }
        Fate::Current | Fate::Waiting | Fate::Unknown => Box::pin(tell_once(app, lead)).await?,
        // An earlier round may have released only some of its dates.
        Fate::TooFewDates => {}
        Fate::Moved => {
            // A move that has got no lead leaves nobody else to tell the subscriber.
            let is_declined = Box::pin(subscription::read(app, season, lead)).await?.is_declined;
            if is_declined || Box::pin(renewal_moves::successor(app, lead)).await?.is_some() {
                return Ok(true);
            }
            Box::pin(tell_once(app, lead)).await?;
        }
        Fate::Declined | Fate::Lapsed => return Ok(true),
    }

    let ticket = Box::pin(SeasonTicket::read(app, lead)).await?.ok_or_else(Problem::internal)?;
    let request = Request::of_season(&season.id, lead.id.to_string());
    Box::pin(holds::release_dates(app, &request, &ticket)).await?;
    Ok(true)
}

/// Queues the email that takes the place of the one at the deadline. Its record tells this renewal from a declined one.
async fn tell_once(app: &App, lead: &StoredOrder) -> Result<(), Problem> {
    let stored = app.fresh_attributes(RenewalRecord::of(lead.user)).await?;
    if stored.get(renewal::NOTIFIED)?.unwrap_or(0) >= lead.expires_ms {
        return Ok(());
    }

    renewals::queue(app, lead, News::TooFewDates).await?;
    let patch = Patch::default().set(renewal::NOTIFIED, lead.expires_ms);
    Ok(app.set_attributes(RenewalRecord::of(lead.user), patch, CLUSTER, request_key()).await?)
}
