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
const WITHHELD_MAX: usize = 20;

/// The preview of a plan change. The numbers count seats.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = PlanChangePreview)]
pub(super) struct PreviewView {
    /// Send it with the change.
    based_on: String,
    added: usize,
    removed: usize,
    renamed: usize,
    moved: usize,
    recategorised: usize,
    /// Seats that gain or lose a mark: wheelchair space, companion seat or restricted view.
    remarked: usize,
    /// Places in standing areas.
    standing_before: u64,
    standing_after: u64,
    /// Number of the affected seats, and of other causes, that prevent the change. If it is 0, the change is accepted,
    /// unless a sale comes between.
    conflicts: usize,
    /// All reasons that prevent the change. It would be answered with the first.
    refusals: Vec<RefusalView>,
    /// Removed seats that are blocked or allocated to a channel. Seats that replace them would be on public sale.
    withheld: Vec<WithheldView>,
    /// Seasons that keep seats of this event, and would not keep the added ones: those go on sale as single tickets. To keep
    /// them, send them to `POST /events/{eventId}/channels/{channel}/seats` after the change, with the season's name.
    not_kept: Vec<NotKeptView>,
    affected_count: usize,
    /// The first 10,000 changed seats that are booked, conflicts first.
    affected: Vec<AffectedSeatView>,
    /// Details of the plan that a seat map can't represent.
    notes: Vec<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = PlanChangeRefusal)]
pub(super) struct RefusalView {
    /// The `code` of the problem that the change would get.
    pub(super) code: &'static str,
    pub(super) detail: String,
}

#[derive(Serialize, ToSchema)]
#[schema(as = WithheldSeats)]
struct WithheldView {
    /// `blocked` or `channel`.
    kind: &'static str,
    /// The reason of the block, or the channel's name.
    name: String,
    count: usize,
    /// The first 20.
    seats: Vec<SeatLabel>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = SeatsNotKept)]
struct NotKeptView {
    season_id: String,
    /// The name of the season, and of its channel.
    name: String,
    /// Number of added seats, in all sections.
    count: usize,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct AffectedSeatView {
    seat_id: String,
    /// `renamed`, `moved`, `remarked`, or the conflicts `removed` and `recategorised`. `before` and `after` always have
    /// the marks.
    effect: &'static str,
    before: SeatLabel,
    after: SeatLabel,
    booking_id: String,
    booking_reference: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    /// True if the seat is kept for a subscriber's renewal.
    renewal: bool,
}

impl PreviewView {
    /// Lists at most `affected_max` booked seats.
    pub(super) fn of(preview: Preview, affected_max: usize) -> Self {
        let Preview { current, plan, notes, not_kept } = preview;
        let conflicts = plan.conflicts();
        let change = plan.change;
        let edited = Layout::new(change.map);
        let standing = |of: &Layout| of.map.areas.iter().map(|it| u64::from(it.capacity)).sum();
        let affected = plan.affected.iter().take(affected_max).map(|it| AffectedSeatView {
            seat_id: SeatId::new(plan.event, it.seat).to_string(),
            effect: it.effect.as_str(),
            before: SeatLabel::of(&current, it.seat),
            after: SeatLabel::of(&edited, it.seat),
            booking_id: it.booking.to_string(),
            booking_reference: it.booking.reference().to_string(),
            status: BookingStatus::of(it.state),
            renewal: it.is_renewal,
        });
        let refusals = plan.refusals.into_iter();
        let refusals = refusals.map(|it| RefusalView { code: it.code.as_str(), detail: it.detail });
        let withheld = plan.withheld.into_iter().map(|it| WithheldView {
            kind: if it.is_channel { "channel" } else { "blocked" },
            count: it.seats.len(),
            seats: it
                .seats
                .iter()
                .take(WITHHELD_MAX)
                .map(|&seat| SeatLabel::of(&current, seat))
                .collect(),
            name: it.name,
        });
        let not_kept = not_kept.into_iter().map(|it| NotKeptView {
            season_id: it.season_id,
            name: it.season_name,
            count: it.count,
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
            remarked: change.remarked.len(),
            conflicts,
            refusals: refusals.collect(),
            withheld: withheld.collect(),
            not_kept: not_kept.collect(),
            affected_count: plan.affected.len(),
            affected: affected.collect(),
            notes,
        }
    }
}

/// Change the seating plan of an event.
///
/// Seats are matched by section, row and number, and keep their ids. Sold tickets keep their codes and prices, and the
/// holders of renamed seats get an email. The venue and its other events stay as they are.
#[utoipa::path(put, path = "/events/{eventId}/seat-map", tag = "events", request_body = EditedPlan,
    params(("dryRun" = Option<bool>, Query, description = "true: only report what would change, and what prevents it")),
    responses((status = 204, description = "The plan has changed"),
        (status = 200, description = "With `dryRun`: what would change", body = PreviewView),
        (status = 409, description = "seat-taken, prices-in-use, capacity-in-use, quota-kept, seat-map-changed, \
            event-state-conflict, cancellation-pending"),
        (status = 422, description = "invalid, seat-map-invalid")))]
pub(crate) async fn change(
    call: Call,
    event: Answered<Event>,
    query: Query,
    body: Json<EditedPlan>,
) -> Result<Response, Problem> {
    let dry_run = query.flag("dryRun")?;
    let edited = body.value;
    let _permit = call.app.acquire_plan_permit().await?;
    if dry_run {
        let preview = plan_changes::preview(&call.app, &event.value, edited).await?;
        return Ok(reply::json_at(
            StatusCode::OK,
            event.at,
            &PreviewView::of(preview, AFFECTED_MAX),
        ));
    }
    Ok(reply::no_content(plan_changes::change(&call, event, edited).await?))
}
