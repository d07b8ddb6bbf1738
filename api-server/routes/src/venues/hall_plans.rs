//! Changes of a venue's seating plan, together with its coming events.

use api_app::app::Call;
use api_app::venues::hall_plans::{self, DateOutcome, HallPreview, Progress};
use api_app::venues::plan_changes::{EditedPlan, Preview};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{Event, VenueEntry};
use rowlock_proto::seat_map::SeatMap;
use serde::Serialize;
use utoipa::ToSchema;

use super::plan_changes::{PreviewView, RefusalView};
use crate::endpoint::endpoints;

endpoints! {
    change: VenueManager, Scope(EventsEdit), MiB(32), KeyedWithBody, cards: Cards::Whole, values: ValueLimit::PLAN;
}

const AFFECTED_PER_DATE_MAX: usize = 200;

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = VenuePlanChange)]
struct HallChangeView {
    /// Number of events that have yet to change. They do so by themselves. To wait for them, send the request again.
    remaining: usize,
    /// Events that keep their plan, because they have refused the change after it had begun. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    left_out: Vec<LeftOutView>,
    /// Only with `dryRun`.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<HallPreviewView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = VenuePlanLeftOut)]
struct LeftOutView {
    event_id: String,
    refusal: RefusalView,
}

/// The preview of a change of a venue's plan. The numbers count the venue's seats.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = VenuePlanPreview)]
struct HallPreviewView {
    /// Send it with the change.
    based_on: String,
    added: usize,
    removed: usize,
    renamed: usize,
    moved: usize,
    recategorised: usize,
    remarked: usize,
    standing_before: u64,
    standing_after: u64,
    /// Number of events that prevent the change.
    conflicts: usize,
    /// The coming events that you manage, in order of time.
    dates: Vec<HallDateView>,
    notes: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = VenuePlanDate)]
struct HallDateView {
    event_id: String,
    name: String,
    date: String,
    /// `pending`: it will change. `done`: it has the edited plan. `refused`: it prevents the change. `own-plan` and
    /// `closed`: it stays as it is, because it has a plan of its own, or its sale has ended for good.
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<RefusalView>,
    /// It lists the first 200 affected seats.
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<PreviewView>,
}

impl HallDateView {
    fn of((event, outcome): (Event, DateOutcome<PreviewView>)) -> Self {
        let (outcome, refusal, change) = match outcome {
            DateOutcome::Pending(change) => ("pending", None, Some(change)),
            DateOutcome::Done => ("done", None, None),
            DateOutcome::OwnPlan => ("own-plan", None, None),
            DateOutcome::Closed => ("closed", None, None),
            DateOutcome::Refused(problem, change) => {
                let refusal = RefusalView { code: problem.code().as_str(), detail: problem.detail };
                ("refused", Some(refusal), change)
            }
        };
        Self {
            event_id: event.id.to_string(),
            date: time::rfc3339(event.spec.date_ms),
            name: event.spec.name,
            outcome,
            refusal,
            change,
        }
    }
}

impl HallChangeView {
    fn of(found: HallPreview<PreviewView>) -> Self {
        let remaining = found.count_remaining();
        let HallPreview { based_on, current, change, notes, dates, .. } = found;
        let dates = Vec::from_iter(dates.into_iter().map(HallDateView::of));
        let standing = |map: &SeatMap| map.areas.iter().map(|it| u64::from(it.capacity)).sum();
        let preview = HallPreviewView {
            based_on: based_on.to_string(),
            added: change.added.len(),
            removed: change.removed.len(),
            renamed: change.renamed.len(),
            moved: change.moved.len(),
            recategorised: change.recategorised.len(),
            remarked: change.remarked.len(),
            standing_before: standing(&current.map),
            standing_after: standing(&change.map),
            conflicts: dates.iter().filter(|it| it.refusal.is_some()).count(),
            dates,
            notes,
        };
        Self { remaining, left_out: Vec::new(), preview: Some(preview) }
    }
}

/// Change the seating plan of a venue and its coming events.
///
/// Each event changes as with `PUT /events/{eventId}/seat-map`, and events that you create later get the new plan. Events
/// with a plan of their own stay as they are. If one event would be refused, none changes, and `conflictingEventId` names it.
///
/// A change that has begun finishes by itself, with the venue last. If it takes over ten seconds, the answer counts the
/// `remaining` events. Repeat the request until that is 0 to get the result.
#[utoipa::path(put, path = "/venues/{venueId}/seat-map", tag = "venues", request_body = EditedPlan,
    params(("dryRun" = Option<bool>, Query, description = "true: only report what would change, and what prevents it")),
    responses((status = 200, description = "The progress, or with `dryRun` the preview", body = HallChangeView),
        (status = 409, description = "seat-taken, prices-in-use, capacity-in-use, quota-kept, seat-map-changed, \
            event-state-conflict, cancellation-pending, upgrade-not-finalized"),
        (status = 422, description = "invalid, seat-map-invalid")))]
pub(crate) async fn change(
    call: Call,
    venue: Answered<VenueEntry>,
    query: Query,
    body: Json<EditedPlan>,
) -> Result<Response, Problem> {
    let dry_run = query.flag("dryRun")?;
    let _permit = call.app.acquire_plan_permit().await?;
    if dry_run {
        let describe = |it: Preview| PreviewView::of(it, AFFECTED_PER_DATE_MAX);
        let found =
            Box::pin(hall_plans::preview(&call, &venue.value, body.value, describe)).await?;
        return Ok(reply::json_at(StatusCode::OK, venue.at, &HallChangeView::of(found)));
    }

    let changed = Box::pin(hall_plans::change(&call, venue.value.id, body.value)).await?;
    let Progress { remaining, left_out } = changed.value;
    let left_out = left_out.into_iter().map(|(event_id, problem)| LeftOutView {
        event_id,
        refusal: RefusalView { code: problem.code().as_str(), detail: problem.detail },
    });

    let view = HallChangeView { remaining, left_out: left_out.collect(), preview: None };
    Ok(reply::json_at(StatusCode::OK, changed.at, &view))
}
