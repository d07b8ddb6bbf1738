//! Changes of an event's seating plan.

use api_app::app::Call;
use api_app::layout::{Layout, SeatLabel};
use api_app::venues::plan_changes::{self, EditedPlan, Preview};
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::status::BookingStatus;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Event;
use rowlock_proto::SeatId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    change: EventManager, Scope(EventsEdit), MiB(32), KeyedWithBody, cards: Cards::Whole, values: ValueLimit::PLAN;
}

const AFFECTED_MAX: usize = 10_000;

/// The preview of a plan change. The numbers count seats.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = PlanChangePreview)]
struct PreviewView {
    /// Send it with the change.
    based_on: String,
    added: usize,
    removed: usize,
    renamed: usize,
    moved: usize,
    recategorised: usize,
    /// Places in standing areas.
    standing_before: u64,
    standing_after: u64,
    /// Number of the affected seats that prevent the change.
    conflicts: usize,
    affected_count: usize,
    /// The first 10,000 changed seats that are booked, conflicts first.
    affected: Vec<AffectedSeatView>,
    /// Details of the plan that a seat map can't represent.
    notes: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct AffectedSeatView {
    seat_id: String,
    /// `renamed`, `moved`, or the conflicts `removed` and `recategorised`.
    effect: &'static str,
    before: SeatLabel,
    after: SeatLabel,
    booking_id: String,
    booking_reference: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
}

impl PreviewView {
    fn of(Preview { current, plan, notes }: Preview) -> Self {
        let change = plan.change;
        let edited = Layout::new(change.map);
        let standing = |of: &Layout| of.map.areas.iter().map(|it| u64::from(it.capacity)).sum();
        let affected = plan.affected.iter().take(AFFECTED_MAX).map(|it| AffectedSeatView {
            seat_id: SeatId::new(plan.event, it.seat).to_string(),
            effect: it.effect.as_str(),
            before: SeatLabel::of(&current, it.seat),
            after: SeatLabel::of(&edited, it.seat),
            booking_id: it.booking.to_string(),
            booking_reference: it.booking.reference().to_string(),
            status: BookingStatus::of(it.state),
        });
        Self {
            based_on: plan.from.to_string(),
            added: change.added.len() + plan.restored.len(),
            removed: change.removed.len(),
            renamed: change.renamed.len(),
            moved: change.moved.len(),
            recategorised: change.recategorised.len(),
            standing_before: standing(&current),
            standing_after: standing(&edited),
            conflicts: plan.affected.iter().filter(|it| it.effect.is_conflict()).count(),
            affected_count: plan.affected.len(),
            affected: affected.collect(),
            notes,
        }
    }
}

/// Change the seating plan of an event.
///
/// Seats are matched by section, row and number, and keep their ids. Sold tickets keep their codes and prices, and the
/// holders of renamed seats get an email. The venue and its other events stay as they are. Needs cluster version 3.
#[utoipa::path(put, path = "/events/{eventId}/seat-map", tag = "events", request_body = EditedPlan,
    params(("dryRun" = Option<bool>, Query, description = "true: only list the booked seats that are affected")),
    responses((status = 204, description = "The plan has changed"),
        (status = 200, description = "With `dryRun`: what would change", body = PreviewView),
        (status = 409, description = "seat-taken, prices-in-use, capacity-in-use, quota-kept, seat-map-changed, \
            event-state-conflict, cancellation-pending, upgrade-not-finalized"),
        (status = 422, description = "invalid, seat-map-invalid")))]
pub(crate) async fn change(
    call: Call,
    event: Answered<Event>,
    query: Query,
    body: Json<EditedPlan>,
) -> Result<Response, Problem> {
    let dry_run = query.flag("dryRun")?;
    let edited = body.value;
    if dry_run {
        let preview = plan_changes::preview(&call.app, &event.value, edited).await?;
        return Ok(reply::json_at(StatusCode::OK, event.at, &PreviewView::of(preview)));
    }
    Ok(reply::no_content(plan_changes::change(&call, event, edited).await?))
}
