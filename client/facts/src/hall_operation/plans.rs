//! Compares the dates of a hall with the plan that it has, and with the one that it is to get.

use std::sync::{Arc, Mutex, PoisonError};

use rowlock_client::plan::PlanErrors;
use rowlock_client::plan::change::{DateComparison, PlanChange, Renames};
use rowlock_client::plan_changes::PlanPreview;
use rowlock_client::types::Event;
use rowlock_client::{Client, Error};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{ErrorCode, SeatMapHash};

/// The plans of a hall before and after a change.
#[derive(Debug)]
pub struct Plans {
    pub hall: SeatMap,
    pub edited: SeatMap,
    pub renames: Renames,
    /// Most dates have the map of the date before.
    latest: Mutex<Option<Arc<Comparison>>>,
}

#[derive(Debug)]
struct Comparison {
    map: SeatMapHash,
    current: Arc<SeatMap>,
    changes: DateComparison,
}

/// A date, compared with the edited plan and with its bookings.
#[derive(Debug)]
pub enum Checked {
    /// The date has the edited plan.
    Done,
    OwnPlan,
    /// The date's sale has ended for good.
    Closed,
    /// The edited plan can't be matched with the date's seats.
    Unmatched(PlanErrors),
    /// The date's map and its change, which may have refusals.
    Previewed(Arc<SeatMap>, Box<PlanPreview>),
}

impl Plans {
    pub fn new(hall: SeatMap, edited: SeatMap, renames: Renames) -> Arc<Self> {
        Arc::new(Self { hall, edited, renames, latest: Mutex::default() })
    }

    pub async fn check(self: &Arc<Self>, client: &Client, date: &Event) -> Result<Checked, Error> {
        let comparison = self.compare(client, date).await?;
        let change = match comparison.changes.choose(&client.removed_seats(date.id).await?) {
            None => return Ok(Checked::OwnPlan),
            Some(Err(errors)) => return Ok(Checked::Unmatched(errors)),
            Some(Ok(change)) => change,
        };
        let preview = Box::pin(client.preview_plan(date, change)).await?;

        let keeps_seats = preview.change.removed.is_empty() && preview.restored.is_empty();
        if keeps_seats && preview.change.map == *comparison.current {
            return Ok(Checked::Done);
        }
        if preview.refusals.first().is_some_and(|it| it.code == ErrorCode::EventStateConflict) {
            return Ok(Checked::Closed);
        }
        Ok(Checked::Previewed(Arc::clone(&comparison.current), Box::new(preview)))
    }

    async fn compare(
        self: &Arc<Self>,
        client: &Client,
        date: &Event,
    ) -> Result<Arc<Comparison>, Error> {
        let map = date.spec.map;
        let latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(known) = latest.filter(|it| it.map == map) {
            return Ok(known);
        }

        let current = Arc::new(client.seat_map_of(date).await?);
        let plans = Arc::clone(self);
        let compare = move || {
            let changes = DateComparison::new(&current, &plans.hall, &plans.edited, &plans.renames);
            Arc::new(Comparison { map, current, changes })
        };
        let comparison = run_blocking(compare).await?;

        *self.latest.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(&comparison));
        Ok(comparison)
    }

    /// Matches the edited plan with a map that has its labels already.
    pub(super) async fn without_renames(
        self: &Arc<Self>,
        current: SeatMap,
    ) -> Result<Result<PlanChange, PlanErrors>, Error> {
        let plans = Arc::clone(self);
        run_blocking(move || PlanChange::between(&current, &plans.edited, &Renames::default()))
            .await
    }

    /// Matches the edited plan with that of the hall.
    pub(super) async fn of_hall(self: &Arc<Self>) -> Result<Result<PlanChange, PlanErrors>, Error> {
        let plans = Arc::clone(self);
        run_blocking(move || PlanChange::between(&plans.hall, &plans.edited, &plans.renames)).await
    }
}

/// A plan of 200,000 seats would stall the async runtime.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    let failed = |error| Error::Unavailable { reason: format!("compare the plans: {error}") };
    tokio::task::spawn_blocking(work).await.map_err(failed)
}
