//! Changes the seating plan of an event (decision 0095).

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::Answered;
use rowlock_client::plan::PlanErrors;
use rowlock_client::plan::change::{DateComparison, PlanChange, Renames};
use rowlock_client::plan_changes::{PlanPreview, SEATS_MAX};
use rowlock_client::types::{Event, EventState, Position};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::{hall_changes, hall_renames, incomplete_renewals};
use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::replace_map::{CLOSED, ReplaceMap};
use super::seating_plans::{ParsedPlan, Source, invalid_plan};
use crate::app::{App, Call};
use crate::layout::Layout;
use crate::operations::{self, Origin};

/// The whole edited plan, in one of the formats of `POST /venues`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EditedPlan {
    #[schema(value_type = Option<Object>)]
    seat_map: Option<Box<RawValue>>,
    #[schema(value_type = Option<Object>)]
    seat_map_companion: Option<Box<RawValue>>,
    seat_list: Option<String>,
    columns: Option<String>,
    category_by: Option<String>,
    /// Labels that have changed. Without an entry, a seat with a new label counts as removed and added, unless it
    /// differs only in case.
    #[serde(default)]
    renames: Vec<Rename>,
    /// The `seatMapHash` of the plan that was edited. The change is refused if there is another by now.
    based_on: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Rename {
    /// A section; a section and a row; or a section, a row and a seat number.
    #[schema(min_items = 1, max_items = 3)]
    old: Vec<String>,
    /// As many parts as `old`.
    #[schema(min_items = 1, max_items = 3)]
    new: Vec<String>,
    /// True if the only part is the name of a standing area.
    #[serde(default)]
    area: bool,
}

fn parse_renames(renames: Vec<Rename>) -> Result<Renames, Problem> {
    renames.into_iter().enumerate().try_fold(
        Renames::default(),
        |all, (at, Rename { old, new, area })| {
            let all = match (area, &old[..], &new[..]) {
                (true, [old], [new]) => Some(all.area(old, new)),
                (true, ..) => None,
                (false, ..) => all.label(old, new),
            };
            let detail = "must have equally many parts in old and new: 1 to 3, or 1 for an area";
            all.ok_or_else(|| Problem::field(&format!("renames[{at}]"), detail))
        },
    )
}

#[derive(Debug)]
pub struct Preview {
    pub current: Arc<Layout>,
    pub plan: PlanPreview,
    pub notes: Vec<String>,
    pub not_kept: Vec<SeatsNotKept>,
}

/// Added seats that go on sale as single tickets, although a season keeps seats of the event.
#[derive(Debug)]
pub struct SeatsNotKept {
    pub season_id: String,
    pub season_name: String,
    pub count: usize,
}

/// Returns the added seats for each season that still keeps seats. A season does not store the sections that it was asked
/// to keep, so the seats of every section count.
pub(super) async fn seats_not_kept(
    app: &App,
    plan: &PlanPreview,
) -> Result<Vec<SeatsNotKept>, Problem> {
    if plan.change.added.is_empty() && plan.restored.is_empty() {
        return Ok(Vec::new());
    }
    let seasons = app.fresh_attributes(plan.event).await?.entries(SEASONS)?;
    if seasons.is_empty() {
        return Ok(Vec::new());
    }

    let terms = app.inventory.terms(plan.event, 0, 0).await?;
    let now_ms = time::now(terms.at).ms();

    let mut not_kept = Vec::new();
    for (season_id, season_name) in seasons {
        let channel = terms.value.channels.iter().find(|(it, ..)| it.name == season_name);
        let Some((channel, _, kept)) = channel else { continue };

        let restored = plan.restored.iter().filter(|&seat| !kept.contains(seat));
        let count = plan.change.added.len() + restored.count();
        if count > 0 && !channel.released && channel.closes_ms > now_ms {
            not_kept.push(SeatsNotKept { season_id, season_name, count });
        }
    }
    Ok(not_kept)
}

/// An edited plan that has been parsed.
pub(super) struct Edit {
    pub(super) plan: ParsedPlan,
    pub(super) based_on: Option<String>,
    pub(super) renames: Renames,
    /// The field of the request that has the plan.
    field: &'static str,
}

impl EditedPlan {
    pub(super) async fn parse(self, app: &App) -> Result<Edit, Problem> {
        if self.seat_map.is_none() && self.seat_list.is_none() {
            return Err(Problem::field("seatMap", "is missing; send either seatMap or seatList"));
        }

        let renames = parse_renames(self.renames)?;
        let field = if self.seat_list.is_some() { "seatList" } else { "seatMap" };
        let source = Source {
            map: self.seat_map,
            companion: self.seat_map_companion,
            list: self.seat_list,
            columns: self.columns,
            category_by: self.category_by,
            is_verbatim: false,
        };
        let plan = app.parse_import(move || source.parse()).await?;
        Ok(Edit { plan, based_on: self.based_on, renames, field })
    }
}

impl Edit {
    /// Matches the edited plan with a map. Call it on a blocking thread.
    fn compare(&self, current: &SeatMap) -> Result<PlanChange, Problem> {
        self.compare_with(current, &self.renames)
    }

    /// Matches the edited plan with that of a hall, as [`hall_renames::check`] allows. Call it on a blocking thread.
    pub(super) fn compare_hall(
        &self,
        hall: &SeatMap,
        latest: Option<&[SeatMap; 2]>,
    ) -> Result<PlanChange, Problem> {
        // A repeat finds the seats under their new labels.
        let change = if *hall == self.plan.map {
            self.compare_with(hall, &Renames::default())?
        } else {
            self.compare(hall)?
        };

        hall_renames::check(hall, &self.plan.map, &self.renames, latest)
            .map_err(|refusal| Problem::field("renames", refusal))?;
        Ok(change)
    }

    fn compare_with(&self, current: &SeatMap, renames: &Renames) -> Result<PlanChange, Problem> {
        PlanChange::between(current, &self.plan.map, renames)
            .map_err(|errors| self.refusal(&errors))
    }

    /// Matches the edited plan of a hall with the map of one of its dates. Call it on a blocking thread.
    pub(super) fn compare_date(&self, current: &SeatMap, hall: &SeatMap) -> DateComparison {
        DateComparison::new(current, hall, &self.plan.map, &self.renames)
    }

    pub(super) fn refusal(&self, errors: &PlanErrors) -> Problem {
        invalid_plan(self.field, errors)
    }

    /// Compares a change with the event's sales. Every dry run and every change passes through here.
    pub(super) async fn check(
        &self,
        app: &App,
        event: &Event,
        change: PlanChange,
    ) -> Result<PlanPreview, Problem> {
        if incomplete_renewals::may_lose_places(&app.layout_of(event).await?.map, &change) {
            app.hold_renewals_on(event.id).await?;
        }

        let plan = Box::pin(app.inventory.preview_plan(event, change)).await?;
        if plan.change.removed.len() > SEATS_MAX {
            let detail =
                format!("lacks more than {SEATS_MAX} seats; remove them in several changes");
            return Err(Problem::field(self.field, detail));
        }
        Ok(plan)
    }
}

pub async fn preview(app: &App, event: &Event, edited: EditedPlan) -> Result<Preview, Problem> {
    if event.state == EventState::Cancelled {
        return Err(Problem::new(ErrorCode::EventStateConflict, CLOSED));
    }
    if edited.based_on.as_ref().is_some_and(|it| *it != event.spec.map.to_string()) {
        let detail = "the event's plan has changed since basedOn; read it, and edit it again";
        return Err(Problem::new(ErrorCode::SeatMapChanged, detail));
    }

    let edit = edited.parse(app).await?;
    let current = app.layout_of(event).await?;
    let compare = move || Ok((edit.compare(&current.map)?, current, edit));
    let (change, current, edit) = app.parse_import(compare).await?;

    let plan = edit.check(app, event, change).await?;
    let not_kept = Box::pin(seats_not_kept(app, &plan)).await?;
    Ok(Preview { current, plan, notes: edit.plan.notes, not_kept })
}

pub async fn change(
    call: &Call,
    event: Answered<Event>,
    edited: EditedPlan,
) -> Result<Position, Problem> {
    let (Call { app, caller, request }, Answered { value: mut event, at }) = (call, event);
    if app.is_replay() {
        return Ok(at);
    }

    // A repeat would find the seats under their new labels.
    let id = event.id;
    if operations::earlier::<ReplaceMap>(app, id.into(), request.key(), 0).await?.is_some() {
        return Ok(app.inventory.event(id).await?.at);
    }
    if app.was_applied(request.key()) {
        // The first attempt came before the upgrade was finalised, so nobody else takes its last step.
        let edited = EditedPlan { renames: Vec::new(), based_on: None, ..edited };
        let rest = preview(app, &event, edited).await.map_err(Problem::after_side_effect)?;
        let restored = app.inventory.restore_seats(&rest.plan, caller.user).await;
        return restored.map(|()| at).map_err(|error| Problem::from(error).after_side_effect());
    }
    if operations::settle(app, id.into()).await? {
        event = app.inventory.event(id).await?.value;
    }

    let Preview { current, plan, .. } = preview(app, &event, edited).await?;
    plan.check().map_err(|error| Problem::of_event(error, id))?;

    let has_renames = !hall_renames::renamed(&current.map, &plan.change.map).is_empty();
    let (principal, key) = (caller.user.into(), request.step_key());
    Box::pin(hall_changes::record_before_own_change(
        &app.inventory,
        &event,
        has_renames,
        principal,
        key,
    ))
    .await?;

    let goal = Box::pin(ReplaceMap::prepare(call, &event, plan)).await?;
    operations::perform(app, Origin::of(call), goal).await?;
    Ok(app.inventory.event(id).await?.at)
}
