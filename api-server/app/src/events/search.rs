//! Runs searches of the event index, a limited number at a time.

use std::sync::Arc;

use api_base::problem::Problem;
use api_search::{Found, SearchQuery};
use rowlock_client::types::{Event, EventId};
use tokio::sync::Semaphore;

use crate::app::App;

/// Runs a search on a blocking thread, with at most one search per core.
pub async fn run(app: &App, search_query: SearchQuery) -> Result<Found, Problem> {
    let index = app.clone();
    let searched =
        run_with_permit(&app.searches, move || index.index.search(&search_query)).await?;
    searched.map_err(|error| {
        tracing::error!(%error, "search failed");
        Problem::internal()
    })
}

/// Returns the event of a search result from the cache or a follower, or `None` if it can't be read.
pub async fn event_of_hit(app: &App, id: EventId) -> Option<Arc<Event>> {
    app.events.get(&app.replicas, id).await.ok()
}

/// Runs `job` on a blocking thread once a permit is free. The job holds the permit until it ends,
/// even if the client disconnects: otherwise clients that hang up and retry would occupy all
/// threads.
pub async fn run_with_permit<T: Send + 'static>(
    permits: &Arc<Semaphore>,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    let permit = Arc::clone(permits).acquire_owned().await.map_err(|_| Problem::internal())?;
    let work = move || {
        let done = job();
        drop(permit);
        done
    };
    tokio::task::spawn_blocking(work).await.map_err(|_| Problem::internal())
}
