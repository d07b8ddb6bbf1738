//! Gives an event the seating plan of a file.

use anyhow::{Context as _, anyhow};
use rowlock_client::key::request_key;
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::plan::{Plan, longest_row};
use rowlock_client::plan_changes::{Effect, PlanPreview};
use rowlock_client::types::EventId;
use rowlock_client::{CLUSTER, Error};
use rowlock_cluster_base::context::Context;
use rowlock_facts::{hall_changes, hall_renames};
use rowlock_proto::seat_map::{SeatMap, flag};
use serde::Serialize;

use crate::plan_file::{self, PlanFile};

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
    let (renames, plan) = (args.edit.renames()?, args.edit.read_plan()?);
    let client = context.connect().await?;
    let event = client.event(args.event).await.context("find the event")?.value;
    let current = client.seat_map_of(&event).await.context("fetch the seat map")?;
    let change = PlanChange::between(&current, &plan.map, &renames)
        .map_err(|errors| anyhow!("{errors}").context("the plan is refused, nothing changed"))?;
    let preview =
        client.preview_plan(&event, change).await.context("check the plan against the bookings")?;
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

    match Box::pin(client.change_plan(&preview, CLUSTER, request_key())).await {
        Ok(_) => Ok(Report { changed: true, ..report }),
        Err(Error::Unknown) => Err(anyhow!(
            "the plan may have changed; --dry-run without --rename shows what still differs from the file"
        )),
        Err(error) => Err(error).context("change the plan"),
    }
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
