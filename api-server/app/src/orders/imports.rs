//! Takes over the orders that another system has sold. `rowctl order import` runs the same steps, which are in the
//! client's `imports` module.

use std::time::Duration;

use api_base::problem::Problem;
use rowlock_client::imports::Import;
use rowlock_client::plan::orders;
use rowlock_client::plan::table::{Mapping, likely_headers};
use rowlock_client::plan::text::{self, Encoding};
use rowlock_client::types::Event;
use rowlock_proto::ErrorCode;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::app::{App, Call};

/// Time after which a request begins no further batch, so that it can answer before its timeout.
const TIME_MAX: Duration = Duration::from_secs(18);
/// Files that one server works on at a time. Each needs several times its size in memory.
static TURNS: Semaphore = Semaphore::const_new(2);

/// A table of orders, and the way to import it.
#[derive(Debug)]
pub struct Job {
    pub bytes: Vec<u8>,
    pub encoding: Option<Encoding>,
    pub mapping: Mapping,
    pub dry_run: bool,
    /// Maximum orders to import. Without it, an import that leaves some out is a failure.
    pub limit: Option<usize>,
    /// The arrival of the request, before its upload.
    pub started: Instant,
}

/// Checks and imports a table. Returns the result, with a problem if the table was refused or only partly imported.
pub async fn import(
    call: &Call,
    event: &Event,
    job: Job,
) -> Result<(Import, Option<Problem>), Problem> {
    let Call { app, caller, request } = call;
    let Job { bytes, encoding, mapping, dry_run, limit, started } = job;
    let _turn = TURNS.acquire().await.map_err(|_| Problem::internal())?;
    let (mut import, fingerprint) = read(app, event, bytes, encoding, mapping).await?;
    if !dry_run {
        app.recent_requests.check(request, fingerprint)?;
    }
    app.inventory.check_import(&mut import).await?;
    if dry_run {
        return Ok((import, None));
    }
    if let Some(first) = import.list.problems.first() {
        let count = import.list.problem_count;
        let detail = format!(
            "nothing was imported; see `problems` ({count} in total), starting with {first}"
        );
        return Ok((import, Some(Problem::new(ErrorCode::Invalid, detail))));
    }
    loop {
        let most = limit.unwrap_or(orders::TICKETS_MAX) - import.counts.imported;
        let sent = app.inventory.import_next(&mut import, most, caller.principal(true)).await;
        let imported = import.counts.imported;
        let sent = sent.map_err(|error| match Problem::from(error) {
            problem if imported == 0 => problem,
            problem => problem.after_side_effect().with("imported", json!(imported)),
        })?;
        if !sent || started.elapsed() >= TIME_MAX {
            break;
        }
    }
    let detail = match import.list.problems.first() {
        Some(first) => format!("the event changed during the import: {first}"),
        None if import.counts.remaining() > 0 && limit.is_none() => {
            "the import timed out; send the file again to import the remaining orders".to_owned()
        }
        None => return Ok((import, None)),
    };
    Ok((import, Some(Problem::new(ErrorCode::ImportIncomplete, detail))))
}

/// Parses the file on a thread that may block. Also returns its hash.
async fn read(
    app: &App,
    event: &Event,
    bytes: Vec<u8>,
    encoding: Option<Encoding>,
    mapping: Mapping,
) -> Result<(Import, [u8; 32]), Problem> {
    let (layout, event) = (app.layout_of(event).await?, event.clone());
    let terms = app.inventory.terms_summary(event.id).await?.value;
    let days = Vec::from_iter(terms.capacities.iter().filter_map(|(capacity, _)| capacity.day));

    let work = move || {
        let text = text::decode(&bytes, encoding)
            .map_err(|errors| Problem::malformed(errors.to_string()))?;
        let import = Import::read_with_days(&text, &mapping, &event, &layout.map, &days);
        let import = import.map_err(|errors| {
            let headers = likely_headers(&text);
            let headers: Vec<&str> = headers.iter().filter(|header| !header.is_empty()).collect();
            Problem::invalid(errors.to_string()).with("headers", json!(headers))
        })?;
        Ok((import, Sha256::digest(&bytes).into()))
    };
    app.parse_import(work).await
}
