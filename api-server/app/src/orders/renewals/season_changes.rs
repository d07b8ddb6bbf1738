//! Changes a season's prices and times, with its channels and its open renewals.
//!
//! ```text
//!   New ──> Checked ──> Recorded ──> finished
//!                          └─ a second operation reprices the renewals after the first page
//! ```
//!
//! The code handles these failures:
//! - The server crashes: the operation goes on. It has stored which prices differ before it replaces them.
//! - An offer overlaps: both are exclusive operations on the season, so the check and the repricing see all its renewals.
//! - A renewal is being paid: it keeps its price. If that payment fails, it gets the new one when it is opened.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::{EventId, OrganisationId};
use rowlock_client::{Answered, Principal};
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};

use crate::app::{App, Call};
use crate::notify::renewals::{self, News};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::seasons::records::{dates, facts};
use crate::seasons::setup::{self, SeasonChange, Settings};
use crate::seasons::{self, Season, deadline, renewal_amendment, subject_of, unless_refused};

pub async fn change(
    call: &Call,
    season: &Season,
    change: SeasonChange,
) -> Result<Answered<Season>, Problem> {
    let Call { app, caller, request } = call;
    let settings = Box::pin(Settings::parse(app, season, &change)).await?;

    if settings.name_prices() || settings.kept_until_ms.is_some() {
        let priced = settings.priced(season);
        let goal = ChangeSeason {
            season: season.id.clone(),
            organisation: season.stored_organisation(),
            reprices_renewals: news_of_prices(season, &priced, 0).is_some(),
            settings,
        };
        operations::perform(app, Origin::of(call), goal).await?;
    } else {
        // One command suffices, and a pause must not wait for a long offer.
        let origin = (Principal::seller(caller.user), request.key());
        facts::update_once(app, &season.id, origin, |facts| settings.apply(season, facts)).await?;
    }
    Season::read(app, &season.id).await
}

/// Returns the news for open renewals, if there may be any and a price differs.
fn news_of_prices(old: &Season, new: &Season, nonce: u64) -> Option<News> {
    let categories = changed_categories(&old.prices, &new.prices);
    let concessions: [u64; 8] = std::array::from_fn(|at| {
        let Some(after) = new.concessions.get(at) else { return 0 };
        let before = old.concession(&after.name);
        before.map_or(0, |before| changed_categories(&before.prices, &after.prices))
    });

    let differs = categories != 0 || concessions != [0; 8];
    let news = News::Repriced { nonce, categories, concessions };
    (differs && old.renewal_deadline_ms().is_some()).then_some(news)
}

fn changed_categories(old: &[u64], new: &[u64]) -> u64 {
    let mut categories = 0;
    for (category, (before, after)) in (0..).zip(old.iter().zip(new)) {
        if before != after {
            categories |= News::category_bit(category);
        }
    }
    categories
}

/// Gives one page of renewals the season's prices. Returns the start of the next page.
async fn reprice_page(
    app: &App,
    season: &Season,
    date: EventId,
    after: u32,
) -> Result<Option<u32>, Problem> {
    let (leads, next) = seasons::renewals_page(app, &season.id, date, after).await?;
    Box::pin(renewal_amendment::repair_all(app, season, &leads)).await?;
    Ok(next)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ChangeSeason {
    season: String,
    organisation: Option<u128>,
    settings: Settings,
    /// True if open renewals could be affected when the request was checked.
    reprices_renewals: bool,
}

/// The later phases have the news that open renewals are owed.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    New,
    Checked(Option<News>),
    Recorded(Option<News>),
}

impl ChangeSeason {
    async fn record(&self, run: &Run, season: &Season) -> Result<(), Problem> {
        if let Some(until_ms) = self.settings.kept_until_ms {
            Box::pin(setup::keep_until(run, season, until_ms)).await?;
        }

        let origin = (Principal::seller(run.by), run.request.key());
        facts::update_once(&run.app, &season.id, origin, |it| self.settings.apply(season, it))
            .await?;

        // The facts have changed, so the operation must not be refused from here on.
        if self.settings.name_concessions() {
            unless_refused(Box::pin(dates::follow_facts(run, &season.id)).await)?;
        }
        Ok(())
    }

    async fn follow_up(
        &self,
        run: &Run,
        season: &Season,
        news: Option<News>,
    ) -> Result<(), Problem> {
        let app = &run.app.without_record();
        if self.settings.kept_until_ms.is_some() {
            Box::pin(deadline::settle(app, season)).await?;
        }
        let Some((news, (date, _))) = news.zip(season.renewals) else { return Ok(()) };

        // Most seasons have one page of renewals, whose new prices the answer can then rely on.
        if let Some(after) = Box::pin(reprice_page(app, season, date, 0)).await? {
            let (season, organisation) = (self.season.clone(), self.organisation);
            let rest = RepriceRenewals { season, organisation, date: date.0, after };
            let origin = Origin { key: run.request.for_part("rest").key(), by: run.by };
            operations::start(app, origin, rest).await?;
        }
        Box::pin(renewals::queue_for_all(app, season, news)).await
    }

    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let Some(season) = Season::read_if_exists(&run.app, &self.season).await? else {
            return Ok(Next::Refused(seasons::not_found()));
        };

        let (next, done) = match *phase {
            Phase::New => {
                if let Err(problem) = Box::pin(self.settings.check_prices(&run.app, &season)).await
                {
                    return Next::refused_unless_outage(problem);
                }
                let (priced, nonce) = (self.settings.priced(&season), hash64(&run.key.to_bytes()));
                (Phase::Checked(news_of_prices(&season, &priced, nonce)), 1)
            }
            Phase::Checked(news) => {
                if let Err(problem) = Box::pin(self.record(run, &season)).await {
                    return Next::refused_unless_outage(problem);
                }
                (Phase::Recorded(news), 2)
            }
            Phase::Recorded(news) => {
                unless_refused(Box::pin(self.follow_up(run, &season, news)).await)?;
                return Ok(Next::Finished(()));
            }
        };

        *phase = next;
        Ok(Next::Continue { done, total: 3 })
    }
}

impl Goal for ChangeSeason {
    const KIND: &'static str = "change-season";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn fingerprint(&self) -> u64 {
        operations::fingerprint(&self.settings)
    }

    /// The time until which seats are kept is a deadline, which can't wait.
    fn waits_for_upgrade(&self) -> bool {
        self.reprices_renewals
    }

    fn early_outcome(&self, phase: &Phase) -> Option<()> {
        matches!(phase, Phase::Recorded(_)).then_some(())
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(phase, run).boxed()
    }
}

/// Gives the renewals after the first page the prices that their season has by then.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RepriceRenewals {
    season: String,
    organisation: Option<u128>,
    /// The date of the leads. If it is cancelled, their new ones get the season's prices anyway.
    date: u128,
    after: u32,
}

impl Goal for RepriceRenewals {
    const KIND: &'static str = "reprice-renewals";
    /// The start of the next page.
    type State = Option<u32>;
    type Outcome = ();

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// It changes only renewals, each in an operation of its own, and may take minutes.
    fn is_exclusive(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        cursor: &'a mut Option<u32>,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            let app = &run.app.without_record();
            let Some(season) = Season::read_if_exists(app, &self.season).await? else {
                return Ok(Next::Finished(()));
            };

            let after = cursor.unwrap_or(self.after);
            *cursor = Box::pin(reprice_page(app, &season, EventId(self.date), after)).await?;
            Ok(cursor.map_or(Next::Finished(()), |done| Next::Continue { done, total: 0 }))
        };
        step.boxed()
    }
}
