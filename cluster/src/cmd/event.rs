//! `rowctl event`: imports events, and changes their seating plans.

use std::fmt;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_import::events::{self, ImportArgs, Report};
use rowlock_cluster_import::plan_changes;

use crate::cmd::output::Output;

/// Refusals that a report shows as text.
const REFUSED_SHOWN_MAX: usize = 20;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Import a schedule from a table.
    ///
    /// A table (CSV, xlsx or ods) has one line for each event, with columns such as date, time and name, or
    /// home and away, and also hall, and "price A" for category A. Times are in the hall's time zone.
    ///
    /// Can be repeated: an existing event is published if requested, and not changed otherwise. After an interruption, an
    /// API server finishes the import, and so does the next import.
    ///
    /// Programs can use the API instead: POST /api/v1/events, or POST /api/v1/events/import for up
    /// to 500 at once.
    Import(Box<ImportArgs>),
    /// Change the seating plan of one event, also after sales.
    ///
    /// Seats are matched by section, row and number. A seat with another label counts as removed and added, unless
    /// --rename names it. Sold tickets keep their codes and prices. Exits with 1, and changes nothing, if a booked seat
    /// would be removed or get another category, or if a standing area or a quota would lack places. After an interruption,
    /// an API server finishes the change, and so does the same command, which renames no seat twice.
    ChangePlan(Box<plan_changes::ChangeArgs>),
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let args = match args.command {
        Verb::Import(args) => args,
        Verb::ChangePlan(args) => {
            let report = plan_changes::change(&args, context).await?;
            output.show(&report, |report| {
                fmt::from_fn(|f| write_plan_change(report, f)).to_string()
            })?;
            return Ok(report.conflicts == 0);
        }
    };
    let report = events::import(&args, context).await?;
    output.show(&report, |report| fmt::from_fn(|f| write_import(report, f)).to_string())?;
    // Refused events stay refused when the import is run again: a person must look.
    Ok(report.refused.is_empty())
}

fn write_import(report: &Report, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    if !report.columns.is_empty() {
        writeln!(f, "columns: {}", report.columns.join(", "))?;
    }
    for event in report.events.iter().flatten() {
        writeln!(f, "{event}")?;
    }
    for note in &report.notes {
        writeln!(f, "note: {note}")?;
    }
    for [first, second] in report.clashes.iter().take(REFUSED_SHOWN_MAX) {
        writeln!(
            f,
            "warning: {first} and {second} overlap in one hall, and both sell all its seats"
        )?;
    }
    if let more @ 1.. = report.clashes.len().saturating_sub(REFUSED_SHOWN_MAX) {
        writeln!(f, "warning: and {more} more")?;
    }
    for refused in report.refused.iter().take(REFUSED_SHOWN_MAX) {
        writeln!(f, "refused: {refused}")?;
    }
    if let more @ 1.. = report.refused.len().saturating_sub(REFUSED_SHOWN_MAX) {
        writeln!(f, "refused: and {more} more")?;
    }
    let done = if report.dry_run { "would be created" } else { "created" };
    writeln!(
        f,
        "venues: {} {done}, {} already there",
        report.venues_created, report.venues_already_there
    )?;
    write!(
        f,
        "events: {} of {} {done}, {} already there, {} published, {} refused, {} left out",
        report.events_created,
        report.concerts,
        report.events_already_there,
        report.published,
        report.refused.len(),
        report.left_out
    )
}

/// Writes the effects of a change, and the reasons that prevent it.
pub(super) fn write_plan_effects(
    report: &plan_changes::Report,
    f: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    let plan_changes::Report {
        added,
        removed,
        renamed,
        moved,
        recategorised,
        standing: [before, after],
        ..
    } = report;
    for note in &report.notes {
        writeln!(f, "note: {note}")?;
    }
    for it in &report.affected {
        let to = if it.effect == "renamed" {
            format!(" to {}", it.after.join("/"))
        } else {
            String::new()
        };
        write!(f, "{}: {} {}{to}", it.booking, it.before.join("/"), it.effect)?;
        if it.marks_before != it.marks_after {
            let [old, new] = [&it.marks_before, &it.marks_after].map(|marks| marks.join(", "));
            write!(f, "; marks [{new}] instead of [{old}]")?;
        }
        writeln!(f, "{}", if it.renewal { "; kept for a renewal" } else { "" })?;
    }
    for it in &report.withheld {
        writeln!(f, "{} removed, with its setting ({}: {})", it.seat.join("/"), it.kind, it.name)?;
    }
    writeln!(
        f,
        "seats: {added} added, {removed} removed, {renamed} renamed, {moved} moved, {recategorised} recategorised"
    )?;
    if report.remarked > 0 {
        writeln!(f, "seats that gain or lose a mark: {}", report.remarked)?;
    }
    if before != after {
        writeln!(f, "standing places: {after} instead of {before}")?;
    }
    for it in &report.refusals {
        writeln!(f, "refused: {}", it.detail)?;
    }
    Ok(())
}

fn write_plan_change(report: &plan_changes::Report, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    write_plan_effects(report, f)?;

    let has_booked_conflict =
        report.affected.iter().any(|it| matches!(it.effect, "removed" | "recategorised"));
    f.write_str(match (report.changed, report.conflicts) {
            (true, _) => "the plan has changed",
            (false, 0) => "nothing changed: this was a dry run",
            (false, _) if !has_booked_conflict => "nothing changed",
            (false, _) => "nothing changed: exchange or refund the removed seats first, and keep the category of booked ones",
        })
}
