//! Gives a venue and its coming dates the seating plan of a file (decision 0095).
//!
//! All dates are checked first, and none changes if one is refused. The venue changes last, so a run that is repeated
//! after an interruption still recognises the dates that have its old plan.

use anyhow::{Context as _, anyhow};
use jiff::Timestamp;
use rowlock_client::key::request_key;
use rowlock_client::plan::PlanErrors;
use rowlock_client::plan::change::{DateComparison, PlanChange, Renames};
use rowlock_client::plan_changes::PlanPreview;
use rowlock_client::types::{ErrorCode, Event, EventState, Venue, VenueId};
use rowlock_client::{CLUSTER, Client};
use rowlock_cluster_base::context::Context;
use rowlock_facts::attributes::values::HallChange;
use rowlock_facts::hall_changes::{self, History};
use rowlock_facts::hall_renames;
use rowlock_proto::SeatMapHash;
use rowlock_proto::seat_map::SeatMap;
use serde::Serialize;

use crate::plan_changes::{self, EditArgs};

#[derive(Clone, Debug, clap::Args)]
pub struct ChangeArgs {
    /// The venue's id.
    venue: VenueId,
    #[command(flatten)]
    edit: EditArgs,
}

#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub changed: bool,
    /// Number of the dates that prevent the change.
    pub conflicts: usize,
    /// In order of time.
    pub dates: Vec<Date>,
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Date {
    pub event: String,
    pub name: String,
    pub outcome: Outcome,
    /// The reason if the plan can't be matched with the date's seats.
    pub error: Option<String>,
    pub change: Option<plan_changes::Report>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Pending,
    Changed,
    /// The date had the edited plan already.
    Done,
    OwnPlan,
    /// The date's sale has ended for good.
    Closed,
    Refused,
}

/// A date, compared with the edited plan and with its bookings.
enum Checked {
    /// The date needs no change, or is left out.
    Skipped(Outcome),
    Unmatched(PlanErrors),
    /// The preview may have refusals.
    Previewed(Box<(PlanPreview, plan_changes::Report)>),
}

struct Edit<'a> {
    client: &'a Client,
    venue: VenueId,
    /// The plan that the venue has.
    hall: SeatMap,
    edited: SeatMap,
    renames: Renames,
    /// Most dates have the map of the date before.
    latest: Option<(SeatMapHash, SeatMap, DateComparison)>,
}

pub async fn change(args: &ChangeArgs, context: &Context) -> anyhow::Result<Report> {
    let (renames, plan) = (args.edit.renames()?, args.edit.read_plan()?);
    let client = context.connect().await?;
    let venue = client.venue(args.venue).await.context("find the venue")?.value.venue;
    let bytes =
        client.seat_map(args.venue.slot(), venue.map).await.context("fetch the seat map")?;
    let hall = SeatMap::decode(&bytes).context("read the seat map")?;

    let refused = "the plan is refused, nothing changed";
    let latest_plans = if hall == plan.map {
        let plans = Box::pin(hall_changes::latest_plans(&client, args.venue)).await;
        plans.context("read the venue's latest change")?
    } else {
        PlanChange::between(&hall, &plan.map, &renames)
            .map_err(|errors| anyhow!("{errors}").context(refused))?;
        None
    };
    hall_renames::check(&hall, &plan.map, &renames, latest_plans.as_ref())
        .map_err(|refusal| anyhow!("the renames {refusal}").context(refused))?;

    let mut edit =
        Edit { client: &client, venue: args.venue, hall, edited: plan.map, renames, latest: None };
    let dates = Box::pin(edit.check_dates(context)).await?;
    let conflicts = dates.iter().filter(|it| it.outcome == Outcome::Refused).count();
    if args.edit.dry_run || conflicts > 0 {
        return Ok(Report { changed: false, conflicts, dates, notes: plan.notes });
    }

    let changes = Vec::from_iter(dates.iter().filter_map(|it| it.change.as_ref()));
    plan_changes::confirm_risks(&changes, &args.edit, context)?;

    let unfinished = "some dates may have changed; the same command finishes the rest";
    let dates = Box::pin(edit.change_dates(context)).await.context(unfinished)?;
    Box::pin(edit.change_venue()).await.context(unfinished)?;
    Ok(Report { changed: true, conflicts, dates, notes: plan.notes })
}

impl Edit<'_> {
    async fn coming_dates(&self) -> anyhow::Result<Vec<Event>> {
        let now_ms = u64::try_from(Timestamp::now().as_millisecond()).context("read the clock")?;
        let mut dates = self.client.events().await.context("list the events")?;
        dates.retain(|it| {
            let is_over = it.state == EventState::Cancelled || it.life.archived_ms != 0;
            it.spec.venue == self.venue && it.spec.date_ms >= now_ms && !is_over
        });
        dates.sort_by_key(|it| (it.spec.date_ms, it.id));
        Ok(dates)
    }

    async fn check_dates(&mut self, context: &Context) -> anyhow::Result<Vec<Date>> {
        let events = self.coming_dates().await?;
        let bar = context.reporter.progress("checking dates");
        bar.set_length(events.len() as u64);

        let mut dates = Vec::new();
        for event in &events {
            let checked = self.check(event).await.with_context(|| format!("check {}", event.id))?;
            dates.push(describe(event, checked));
            bar.inc(1);
        }
        bar.finish_and_clear();
        Ok(dates)
    }

    /// Checks each date again, since the previews of all dates would not fit in memory, and sales have gone on.
    async fn change_dates(&mut self, context: &Context) -> anyhow::Result<Vec<Date>> {
        let events = self.coming_dates().await?;
        let bar = context.reporter.progress("changing dates");
        bar.set_length(events.len() as u64);

        let history = Box::pin(History::read(self.client, self.venue)).await?;
        let after = if self.hall == self.edited { None } else { Some(self.put_after().await?) };

        let mut dates = Vec::new();
        for event in &events {
            let checked = self.check(event).await.with_context(|| format!("check {}", event.id))?;
            let needs_record = match &checked {
                Checked::Previewed(_) if after.is_some() => {
                    let (principal, key) = (CLUSTER.into(), request_key());
                    Box::pin(history.prepare_date(self.client, event, principal, key)).await?
                }
                Checked::Skipped(Outcome::Done) => {
                    Box::pin(history.is_followed_by(self.client, event)).await?
                }
                Checked::Previewed(_) | Checked::Skipped(_) | Checked::Unmatched(_) => false,
            };

            let changed = self.change_date(event, checked).await;
            let date = changed.with_context(|| format!("change {}", event.id))?;
            if let Some(after) = after.filter(|_| needs_record) {
                let map = self.client.event(event.id).await?.value.spec.map;
                let followed = history.with_next(map, after);
                Box::pin(hall_changes::record_followed(
                    self.client,
                    event.id,
                    followed,
                    CLUSTER.into(),
                    request_key(),
                ))
                .await?;
            }
            dates.push(date);
            bar.inc(1);
        }
        bar.finish_and_clear();
        Ok(dates)
    }

    async fn change_date(&self, event: &Event, checked: Checked) -> anyhow::Result<Date> {
        match checked {
            Checked::Skipped(outcome) => Ok(Date::of(event, outcome)),
            Checked::Unmatched(errors) => Err(errors.into()),
            Checked::Previewed(found) => {
                let (preview, report) = *found;
                Box::pin(self.client.change_plan(&preview, CLUSTER, request_key())).await?;
                let change = Some(plan_changes::Report { changed: true, ..report });
                Ok(Date { change, ..Date::of(event, Outcome::Changed) })
            }
        }
    }

    async fn check(&mut self, event: &Event) -> anyhow::Result<Checked> {
        let known = match self.latest.take().filter(|it| it.0 == event.spec.map) {
            Some(known) => known,
            None => {
                let current = self.client.seat_map_of(event).await?;
                let changes =
                    DateComparison::new(&current, &self.hall, &self.edited, &self.renames);
                (event.spec.map, current, changes)
            }
        };
        let client = self.client;
        let (_, current, changes) = &*self.latest.insert(known);

        let change = match changes.choose(&client.removed_seats(event.id).await?) {
            None => return Ok(Checked::Skipped(Outcome::OwnPlan)),
            Some(Err(errors)) => return Ok(Checked::Unmatched(errors)),
            Some(Ok(change)) => change,
        };
        let preview = Box::pin(client.preview_plan(event, change)).await?;

        let keeps_seats = preview.change.removed.is_empty() && preview.restored.is_empty();
        if keeps_seats && preview.change.map == *current {
            return Ok(Checked::Skipped(Outcome::Done));
        }
        if preview.refusals.first().is_some_and(|it| it.code == ErrorCode::EventStateConflict) {
            return Ok(Checked::Skipped(Outcome::Closed));
        }
        let report = plan_changes::report(current, &preview, Vec::new());
        Ok(Checked::Previewed(Box::new((preview, report))))
    }

    /// Stores the new plan in which each place keeps its index.
    async fn put_after(&self) -> anyhow::Result<SeatMapHash> {
        let change = PlanChange::between(&self.hall, &self.edited, &self.renames)?;
        let bytes = change.map.encode().context("encode the seat map")?;
        Ok(self.client.put_seat_map(self.venue.slot(), &bytes, CLUSTER).await?)
    }

    /// Records the change, so that the lists of subscribers follow it also for the dates that it has left out.
    async fn record_change(&self) -> anyhow::Result<()> {
        let after = self.put_after().await?;
        let before = self.client.venue(self.venue).await?.value.venue.map;
        let at_ms = u64::try_from(Timestamp::now().as_millisecond()).context("read the clock")?;

        let request = request_key();
        let change = HallChange { at_ms, request, before, after };
        hall_changes::record(self.client, self.venue, change, CLUSTER.into(), request).await?;
        Ok(())
    }

    /// Gives the venue the plan as it was edited, without the removed seats that the maps of its dates keep.
    async fn change_venue(&self) -> anyhow::Result<()> {
        if self.hall == self.edited {
            return Ok(());
        }
        Box::pin(self.record_change()).await.context("record the change")?;

        let bytes = self.edited.encode().context("encode the seat map")?;
        let map = self.client.put_seat_map(self.venue.slot(), &bytes, CLUSTER).await?;
        let seats = u32::try_from(self.edited.seat_count()).unwrap_or(u32::MAX);
        let capacity =
            self.edited.areas.iter().fold(seats, |sum, area| sum.saturating_add(area.capacity));

        // Its name or address may have changed meanwhile.
        let venue = Venue { map, capacity, ..self.client.venue(self.venue).await?.value.venue };
        self.client.put_venue(self.venue, venue, CLUSTER, request_key()).await?;
        Ok(())
    }
}

impl Date {
    fn of(event: &Event, outcome: Outcome) -> Self {
        let (event, name) = (event.id.to_string(), event.spec.name.clone());
        Self { event, name, outcome, error: None, change: None }
    }
}

fn describe(event: &Event, checked: Checked) -> Date {
    match checked {
        Checked::Skipped(outcome) => Date::of(event, outcome),
        Checked::Unmatched(errors) => {
            Date { error: Some(errors.to_string()), ..Date::of(event, Outcome::Refused) }
        }
        Checked::Previewed(found) => {
            let (_, report) = *found;
            let outcome = if report.conflicts == 0 { Outcome::Pending } else { Outcome::Refused };
            Date { change: Some(report), ..Date::of(event, outcome) }
        }
    }
}
