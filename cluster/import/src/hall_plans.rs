//! Gives a venue and its coming dates the seating plan of a file (decision 0095).
//!
//! The change is the operation of [`hall_operation`].

use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Operation, draft, is_fenced};
use rowlock_client::plan::change::PlanChange;
use rowlock_client::types::{Event, VenueId};
use rowlock_client::{CLUSTER, Client};
use rowlock_cluster_base::context::Context;
use rowlock_facts::hall_operation::{
    self, ANNOUNCEMENT_KIND, Announcement, Checked, Goal, Plans, Reach, State, Step,
};
use rowlock_facts::{hall_changes, hall_renames, incomplete_renewals};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{OrganisationId, RequestKey, UserId};
use serde::Serialize;

use crate::operations::{self, UNFINISHED, now_ms};
use crate::plan_changes::{self, EditArgs};

/// The consumer of the change feed that API servers register if they send emails.
const EMAIL_CONSUMER: &str = "letters";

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
    /// Number of the dates that prevent the change, or that it has left out.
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
    /// The reason if the plan can't be matched with the date's seats, or the date has refused it during the change.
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

pub async fn change(args: &ChangeArgs, context: &Context) -> anyhow::Result<Report> {
    let (renames, plan) = (args.edit.renames()?, args.edit.read_plan()?);
    let client = context.connect().await?;
    if !args.edit.dry_run {
        Box::pin(finish_earlier_change(&client, args.venue, context)).await?;
    }

    let entry = client.venue(args.venue).await.context("find the venue")?.value;
    let bytes =
        client.seat_map(args.venue.slot(), entry.venue.map).await.context("fetch the seat map")?;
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

    let plans = Plans::new(hall, plan.map, renames);
    let events = hall_operation::coming_dates(&client, args.venue, now_ms()).await;
    let events = events.context("list the events")?;
    let mut dates = Box::pin(check_dates(&client, &plans, &events, context)).await?;
    let conflicts = count_refused(&dates);
    if args.edit.dry_run || conflicts > 0 {
        return Ok(Report { changed: false, conflicts, dates, notes: plan.notes });
    }

    let changes = Vec::from_iter(dates.iter().filter_map(|it| it.change.as_ref()));
    plan_changes::confirm_risks(&changes, &args.edit, context)?;

    let bytes = plans.edited.encode().context("encode the seat map")?;
    let edited = client.put_seat_map(args.venue.slot(), &bytes, CLUSTER).await;
    let edited = edited.context("store the seat map")?;
    let named = events.iter().zip(&dates);
    let named = named.filter(|(_, date)| matches!(date.outcome, Outcome::Pending | Outcome::Done));
    let named = Vec::from_iter(named.map(|(event, _)| event));
    let goal = Goal::new(&entry, edited, plans.renames.clone(), &named, Reach::AllOrganisations);

    let lease = begin(&client, &goal).await?;
    let outcome = Box::pin(run(&client, lease, context)).await.context(UNFINISHED)?;
    if let Some(conflict) = outcome.refusal {
        let subject = conflict.event_id.as_deref().unwrap_or("the venue");
        return Err(anyhow!("{subject}: {}", conflict.error()).context(refused));
    }

    mark_changed(&mut dates, &outcome);
    Ok(Report { changed: true, conflicts: count_refused(&dates), dates, notes: plan.notes })
}

fn count_refused(dates: &[Date]) -> usize {
    dates.iter().filter(|it| it.outcome == Outcome::Refused).count()
}

/// Takes over the venue's open change of plan, if it has one. Its present runner, if any, then stops.
async fn finish_earlier_change(
    client: &Client,
    venue: VenueId,
    context: &Context,
) -> anyhow::Result<()> {
    if !operations::are_available(client, venue.slot()).await? {
        bail!("this change needs cluster version 5; run `rowctl upgrade finalize` first");
    }

    let open = operations::open(client, (venue.slot(), venue.0)).await?;
    let Some(found) = open.into_iter().find(|it| it.is_exclusive) else { return Ok(()) };
    if found.kind != hall_operation::KIND {
        bail!("an API server is changing the venue; try again once it has finished");
    }

    let failed = "finish an earlier change of the venue's plan; run the command again";
    let lease = operations::take(client, found).await.context(failed)?;
    Box::pin(run(client, lease, context)).await.context(failed).map(drop)
}

fn state_of(operation: &Operation) -> anyhow::Result<State> {
    match operation.standing.state.as_slice() {
        [] => Ok(State::default()),
        stored => serde_json::from_slice(stored).context("read the state of the change"),
    }
}

async fn check_dates(
    client: &Client,
    plans: &Arc<Plans>,
    events: &[Event],
    context: &Context,
) -> anyhow::Result<Vec<Date>> {
    let bar = context.reporter.progress("checking dates");
    bar.set_length(events.len() as u64);

    let mut dates = Vec::new();
    for event in events {
        let step = || format!("check {}", event.id);
        let mut checked = plans.check(client, event).await.with_context(step)?;
        if let Checked::Previewed(current, preview) = &mut checked {
            let check = incomplete_renewals::check_plan(client, current, preview);
            Box::pin(check).await.with_context(step)?;
        }

        dates.push(describe(event, checked));
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(dates)
}

async fn begin(client: &Client, goal: &Goal) -> anyhow::Result<Lease> {
    let subject = (goal.hall().slot(), goal.hall().0);
    let stored = serde_json::to_vec(goal)?;
    let mut operation = draft(subject, request_key(), CLUSTER, hall_operation::KIND, stored);
    (operation.organisation, operation.fingerprint) = (goal.organisation(), goal.fingerprint());

    operations::begin(client, operation).await.context("begin the change; run the command again")
}

/// Leaves the emails about a change to the API servers. `key` is the same for all runners of the change.
async fn announce(
    client: &Client,
    announcement: &Announcement,
    (key, user): (RequestKey, UserId),
) -> anyhow::Result<()> {
    let (hall, stored) = (VenueId(announcement.hall), serde_json::to_vec(announcement)?);
    let operation = Operation {
        is_exclusive: false,
        organisation: announcement.organisation.map(OrganisationId),
        ..draft((hall.slot(), hall.0), key, user, ANNOUNCEMENT_KIND, stored)
    };

    match operations::begin(client, operation).await {
        Ok(mut lease) => Ok(lease.pause(Vec::new(), now_ms()).await?),
        // An earlier runner has stored it.
        Err(error) if is_fenced(&error) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Takes the remaining steps of a change of plan.
async fn run(
    client: &Client,
    mut lease: Lease,
    context: &Context,
) -> anyhow::Result<hall_operation::Outcome> {
    let operation = lease.operation();
    let goal: Goal = serde_json::from_slice(&operation.goal)?;
    let mut state = state_of(operation)?;

    let (user, key) = (operation.by, RequestKey(operation.nonce));
    let steps = &operations::with_journal(client, operation).await?;

    // Without API servers that send emails, the announcement would stay open for ever.
    let consumers = client.consumers(client.shard_of(operation.id.slot())).await?.value;
    let announces = consumers.iter().any(|consumer| consumer.name == EMAIL_CONSUMER);

    let bar = context.reporter.progress("changing dates");
    loop {
        let step =
            hall_operation::Context { client: steps, user, key, announces, now_ms: now_ms() };
        match lease.keep_during(Box::pin(goal.advance(&mut state, step))).await? {
            Step::Continue { done, total } => {
                lease.save(serde_json::to_vec(&state)?, done, total).await?;
                bar.set_length(total.into());
                bar.set_position(done.into());
            }
            Step::Finished(outcome) => {
                if let Some(announcement) = goal.announcement(&state) {
                    Box::pin(announce(client, &announcement, (key, user))).await?;
                }
                lease.finish_with(serde_json::to_vec(&outcome)?, outcome.first_reason()).await?;
                bar.finish_and_clear();
                return Ok(outcome);
            }
        }
    }
}

fn mark_changed(dates: &mut [Date], outcome: &hall_operation::Outcome) {
    for date in dates {
        let left_out = outcome.left_out.iter().find(|it| it.event_id.as_ref() == Some(&date.event));
        if let Some(conflict) = left_out {
            (date.outcome, date.error) = (Outcome::Refused, Some(conflict.error().to_string()));
        } else if let Some(change) = &mut date.change {
            (date.outcome, change.changed) = (Outcome::Changed, true);
        }
    }
}

fn describe(event: &Event, checked: Checked) -> Date {
    let (outcome, error, change) = match checked {
        Checked::Done => (Outcome::Done, None, None),
        Checked::OwnPlan => (Outcome::OwnPlan, None, None),
        Checked::Closed => (Outcome::Closed, None, None),
        Checked::Unmatched(errors) => (Outcome::Refused, Some(errors.to_string()), None),
        Checked::Previewed(current, preview) => {
            let report = plan_changes::report(&current, &preview, Vec::new());
            let outcome = if report.conflicts == 0 { Outcome::Pending } else { Outcome::Refused };
            (outcome, None, Some(report))
        }
    };
    Date { event: event.id.to_string(), name: event.spec.name.clone(), outcome, error, change }
}
