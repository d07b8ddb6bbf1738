//! Gives an event the seating plan of a file.
//!
//! The change is the operation of [`plan_operation`]. A file can't show whether two labels were swapped already, so the event
//! records the last change. The same command then leaves its renames out.

use anyhow::{Context as _, anyhow, bail};
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Operation, draft};
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::plan::{Plan, longest_row};
use rowlock_client::plan_changes::{Effect, PlanPreview};
use rowlock_client::types::EventId;
use rowlock_client::{CLUSTER, Client, Error};
use rowlock_cluster_base::context::Context;
use rowlock_facts::attributes::keys::event::PLAN_CHANGE;
use rowlock_facts::attributes::{self, Patch};
use rowlock_facts::plan_operation::{self, Goal};
use rowlock_facts::{hall_changes, hall_renames, incomplete_renewals};
use rowlock_proto::SeatMapHash;
use rowlock_proto::seat_map::{SeatMap, flag};
use rowlock_proto::shard::hash64;
use serde::Serialize;

use crate::operations::{self, UNFINISHED, is_refusal};
use crate::plan_file::{self, PlanFile};

const REPEATED: &str = "the event has had these renames already, so they are left out; \
                        to swap labels back, change the plan twice, with a temporary label in between";

#[derive(Clone, Debug, clap::Args)]
pub struct ChangeArgs {
    /// The event's id.
    event: EventId,
    #[command(flatten)]
    edit: EditArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct EditArgs {
    #[command(flatten)]
    plan: PlanFile,
    /// A new label, as SECTION, SECTION/ROW or SECTION/ROW/SEAT. Write \/ for a slash in a name. Can be repeated.
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"])]
    rename: Vec<String>,
    /// A new name of a standing area. Can be repeated.
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"])]
    rename_area: Vec<String>,
    /// List the booked seats that would be affected, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Don't ask before booked seats, marks or withheld seats are affected. Required for that without a terminal.
    #[arg(long)]
    yes: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub changed: bool,
    pub added: usize,
    pub removed: usize,
    pub renamed: usize,
    pub moved: usize,
    pub recategorised: usize,
    /// Seats that gain or lose a mark.
    pub remarked: usize,
    /// Places in standing areas, before and after.
    pub standing: [u64; 2],
    /// Number of the affected seats, and of other causes, that prevent the change.
    pub conflicts: usize,
    pub refusals: Vec<Refused>,
    pub affected: Vec<Affected>,
    pub withheld: Vec<Withheld>,
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Affected {
    pub booking: String,
    pub effect: &'static str,
    /// Section, row and number.
    pub before: [String; 3],
    pub after: [String; 3],
    pub marks_before: Vec<&'static str>,
    pub marks_after: Vec<&'static str>,
    /// True if the seat is kept for a subscriber's renewal.
    pub renewal: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct Refused {
    pub code: &'static str,
    pub detail: String,
}

/// A removed seat that is withheld from the public sale.
#[derive(Clone, Debug, Serialize)]
pub struct Withheld {
    pub seat: [String; 3],
    /// `blocked` or `channel`.
    pub kind: &'static str,
    /// The reason of the block, or the channel's name.
    pub name: String,
}

fn marks(flags: u8) -> Vec<&'static str> {
    let all = [
        (flag::WHEELCHAIR, "wheelchair"),
        (flag::COMPANION, "companion"),
        (flag::RESTRICTED_VIEW, "restricted-view"),
    ];
    all.into_iter().filter(|(bit, _)| flags & bit != 0).map(|(_, name)| name).collect()
}

fn label_parts(label: &str) -> Vec<String> {
    // No argument has a NUL.
    label.replace("\\/", "\0").split('/').map(|it| it.replace('\0', "/")).collect()
}

impl EditArgs {
    /// Reads the edited plan. In a dry run, a note shows one row in full, so that its order can be checked.
    pub(crate) fn read_plan(&self) -> anyhow::Result<Plan> {
        let (mut plan, _) = plan_file::read(&self.plan)?;
        let row = longest_row(&plan.map).filter(|_| self.dry_run);
        plan.notes.extend(row.map(|row| format!("the longest row is {row}")));
        Ok(plan)
    }

    pub(crate) fn renames(&self) -> anyhow::Result<Renames> {
        let areas = self.rename_area.as_chunks().0.iter();
        let renames = areas.fold(Renames::default(), |all, [from, to]| all.area(from, to));
        self.rename.as_chunks().0.iter().try_fold(renames, |all, [from, to]| {
            all.label(label_parts(from), label_parts(to)).with_context(|| {
                format!("--rename {from:?} {to:?}: both must be SECTION, SECTION/ROW or SECTION/ROW/SEAT")
            })
        })
    }
}

pub async fn change(args: &ChangeArgs, context: &Context) -> anyhow::Result<Report> {
    let (mut renames, mut plan) = (args.edit.renames()?, args.edit.read_plan()?);
    let client = context.connect().await?;
    let is_stored = operations::are_available(&client, args.event.slot()).await?;
    if is_stored && !args.edit.dry_run {
        Box::pin(finish_earlier_change(&client, args.event)).await?;
    }

    let event = client.event(args.event).await.context("find the event")?.value;
    let edited = plan.map.encode().context("encode the seat map")?;
    let request = hash64(&[edited.as_slice(), &serde_json::to_vec(&renames)?].concat());
    let stored = attributes::read(&client, event.id).await.context("read the last change")?;
    let is_repeat = stored.get_or_log(PLAN_CHANGE) == Some(record_of(request, event.spec.map));
    if is_repeat && renames != Renames::default() {
        renames = Renames::default();
        plan.notes.push(REPEATED.to_owned());
    }

    let current = client.seat_map_of(&event).await.context("fetch the seat map")?;
    let change = PlanChange::between(&current, &plan.map, &renames)
        .map_err(|errors| anyhow!("{errors}").context("the plan is refused, nothing changed"))?;
    let mut preview =
        client.preview_plan(&event, change).await.context("check the plan against the bookings")?;
    Box::pin(incomplete_renewals::check_plan(&client, &current, &mut preview))
        .await
        .context("check the plan against the renewals")?;
    let report = report(&current, &preview, plan.notes);
    if args.edit.dry_run || report.conflicts > 0 {
        return Ok(report);
    }

    confirm_risks(&[&report], &args.edit, context)?;

    let has_renames = !hall_renames::renamed(&current, &preview.change.map).is_empty();
    Box::pin(hall_changes::record_before_own_change(
        &client,
        &event,
        has_renames,
        CLUSTER.into(),
        request_key(),
    ))
    .await
    .context("record which changes of its hall the event has followed")?;

    let goal = Box::pin(Goal::prepare(&client, &event, preview, CLUSTER)).await;
    let goal = goal.context("store the seat map")?;
    let patch = Patch::default().set(PLAN_CHANGE, record_of(request, goal.new_map()));
    let recorded = attributes::write(&client, event.id, patch, CLUSTER, request_key()).await;
    recorded.context("record the change")?;

    if is_stored {
        let lease = begin(&client, &goal).await?;
        Box::pin(run(&client, lease)).await.context(UNFINISHED)?.context("change the plan")?;
    } else {
        let changed = Box::pin(goal.carry_out(&client, CLUSTER, request_key())).await;
        changed.context("change the plan (it is safe to run the command again)")?;
    }
    Ok(Report { changed: true, ..report })
}

/// Returns the value of [`PLAN_CHANGE`]. It matches the event only once the event has `map`, and until its next change.
fn record_of(request: u64, map: SeatMapHash) -> u64 {
    hash64(&[request.to_be_bytes().as_slice(), &map.0].concat())
}

/// Takes over the event's open change of plan, if it has one.
async fn finish_earlier_change(client: &Client, event: EventId) -> anyhow::Result<()> {
    let open = operations::open(client, (event.slot(), event.0)).await?;
    let Some(found) = open.into_iter().find(|it| it.is_exclusive) else { return Ok(()) };
    if found.kind != plan_operation::KIND {
        bail!("an API server is changing the event; try again once it has finished");
    }

    // If that change is refused, it has changed nothing, and this one goes on.
    let failed = "finish an earlier change of the event's plan; run the command again";
    let lease = operations::take(client, found).await.context(failed)?;
    Box::pin(run(client, lease)).await.context(failed).map(drop)
}

async fn begin(client: &Client, goal: &Goal) -> anyhow::Result<Lease> {
    let (event, stored) = (goal.event(), serde_json::to_vec(goal)?);
    let operation = Operation {
        organisation: goal.organisation(),
        ..draft((event.slot(), event.0), request_key(), CLUSTER, plan_operation::KIND, stored)
    };
    operations::begin(client, operation).await.context("begin the change; run the command again")
}

/// Takes an operation to its end. The inner error is the event's refusal.
async fn run(client: &Client, mut lease: Lease) -> anyhow::Result<Result<(), Error>> {
    let operation = lease.operation();
    let goal: Goal = serde_json::from_slice(&operation.goal)?;
    let (user, key) = (operation.by, operation.key);
    let steps = operations::with_journal(client, operation).await?;

    let changed = lease.keep_during(Box::pin(goal.carry_out(&steps, user, key))).await;
    match &changed {
        Ok(()) => lease.finish(serde_json::to_vec(&())?).await?,
        Err(refusal) if is_refusal(refusal) => operations::refuse(&mut lease, refusal).await?,
        Err(error) => return Err(error.clone().into()),
    }
    Ok(changed)
}

/// Asks before changes that affect booked seats, marks or withheld seats.
pub(crate) fn confirm_risks(
    reports: &[&Report],
    args: &EditArgs,
    context: &Context,
) -> anyhow::Result<()> {
    let affected = reports.iter().flat_map(|it| &it.affected);
    let booked = affected.filter(|it| it.effect != Effect::Remarked.as_str()).count();
    let remarked: usize = reports.iter().map(|it| it.remarked).sum();
    let withheld: usize = reports.iter().map(|it| it.withheld.len()).sum();

    let risks = [
        (booked, "booked seats are renamed or moved", "; the holders of renamed ones get an email"),
        (remarked, "seats gain or lose a mark, such as wheelchair space", ""),
        (
            withheld,
            "blocked seats or seats of channels are removed",
            "; added seats are on public sale",
        ),
    ];
    let risks = risks.iter().filter(|(count, ..)| *count > 0);
    let warnings =
        Vec::from_iter(risks.map(|(count, what, more)| format!("{what} ({count}){more}")));
    if warnings.is_empty() {
        return Ok(());
    }
    context.reporter.confirm(&warnings.join("\nwarning: "), "Change the plan?", args.yes)
}

pub(crate) fn report(current: &SeatMap, preview: &PlanPreview, notes: Vec<String>) -> Report {
    let change = &preview.change;
    let maps = [current, &change.map];
    let seats = maps.map(|map| Vec::from_iter(map.seats()));
    let labels = |index: u32| {
        seats.each_ref().map(|seats| {
            let (_, section, row, seat) = seats[index as usize];
            [&section.name, &row.label, &seat.label].map(String::clone)
        })
    };

    let affected = preview.affected.iter().map(|it| {
        let [before, after] = labels(it.seat);
        let [marks_before, marks_after] =
            seats.each_ref().map(|seats| marks(seats[it.seat as usize].3.flags));
        Affected {
            booking: it.booking.reference().to_string(),
            effect: it.effect.as_str(),
            before,
            after,
            marks_before,
            marks_after,
            renewal: it.is_renewal,
        }
    });
    let refusals = preview.refusals.iter();
    let refusals = refusals.map(|it| Refused { code: it.code.as_str(), detail: it.detail.clone() });

    let mut withheld = Vec::new();
    for group in &preview.withheld {
        let kind = if group.is_channel { "channel" } else { "blocked" };
        for &index in &group.seats {
            let [seat, _] = labels(index);
            withheld.push(Withheld { seat, kind, name: group.name.clone() });
        }
    }

    Report {
        changed: false,
        added: change.added.len() + preview.restored.len(),
        removed: change.removed.len(),
        renamed: change.renamed.len(),
        moved: change.moved.len(),
        recategorised: change.recategorised.len(),
        standing: maps.map(|map| map.areas.iter().map(|it| u64::from(it.capacity)).sum()),
        remarked: change.remarked.len(),
        conflicts: preview.conflicts(),
        refusals: refusals.collect(),
        withheld,
        affected: affected.collect(),
        notes,
    }
}
