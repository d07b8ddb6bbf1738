//! `rowctl venue`: imports a seating plan as a venue, exports it, and changes it together with the venue's dates.

use std::fmt;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_import::hall_plans;
use rowlock_cluster_import::venues::{self, ExportArgs, ImportArgs, Outcome, Report};

use crate::cmd::event::write_plan_effects;
use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Import a seating plan as a venue. Can be repeated.
    Import(Box<ImportArgs>),
    /// Write a venue's seat map as a plan in pretix's format. Details that the format can't hold are reported, and
    /// written to the companion.
    Export(ExportArgs),
    /// Change the seating plan of a venue and of all its coming dates, also after sales.
    ///
    /// Seats are matched as by `rowctl event change-plan`. A date keeps its plan if it was changed separately, or if its
    /// sale has ended for good. Exits with 1, and changes nothing, if one date can't take the change. After an
    /// interruption, an API server finishes the change, and so does the same command.
    ChangePlan(Box<hall_plans::ChangeArgs>),
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.command {
        Verb::Import(args) => output.show(&venues::import(&args, context).await?, |report| {
            fmt::from_fn(|f| write_import(report, f)).to_string()
        })?,
        Verb::ChangePlan(args) => {
            let report = Box::pin(hall_plans::change(&args, context)).await?;
            output.show(&report, |report| {
                fmt::from_fn(|f| write_plan_change(report, f)).to_string()
            })?;
            return Ok(report.conflicts == 0);
        }
        Verb::Export(args) => {
            let export = venues::export(&args, context).await?;
            if args.to.is_none() {
                output.line(&export.plan)?;
            }
            let destination = match &args.companion {
                Some(file) => format!("kept in {}", file.display()),
                None => "lost without --companion".to_owned(),
            };
            for what in export.dropped {
                output.note(&format!("not in the plan: {what}; {destination}"));
            }
        }
    }
    Ok(true)
}

fn write_import(report: &Report, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for note in &report.notes {
        writeln!(f, "note: {note}")?;
    }
    let outcome = match report.outcome {
        Outcome::Created => "created",
        Outcome::Updated => "updated",
        Outcome::AlreadyThere => "already there",
        Outcome::DryRun => "dry run, nothing changed",
    };
    write!(f, "{}: {} seats in {} sections", report.name, report.seats, report.sections)?;
    if report.areas > 0 {
        write!(f, ", {} areas, {} people", report.areas, report.capacity)?;
    }
    writeln!(f)?;
    writeln!(f, "categories: {}", report.categories.join(", "))?;
    if !report.columns.is_empty() {
        let columns = report.columns.iter().map(|(meaning, header)| format!("{meaning}={header}"));
        writeln!(f, "columns: {}", columns.collect::<Vec<_>>().join(", "))?;
    }
    if let Some(row) = &report.longest_row {
        writeln!(f, "longest row: {row}")?;
    }
    if !report.best_rows.is_empty() {
        writeln!(f, "sold first as best available: {}", report.best_rows.join("; "))?;
    }
    write!(f, "{} ({outcome})", report.id)
}

fn write_plan_change(report: &hall_plans::Report, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    for note in &report.notes {
        writeln!(f, "note: {note}")?;
    }
    for date in &report.dates {
        let outcome = match date.outcome {
            hall_plans::Outcome::Pending => "would change",
            hall_plans::Outcome::Changed => "changed",
            hall_plans::Outcome::Done => "has the plan already",
            hall_plans::Outcome::OwnPlan => "keeps a plan of its own",
            hall_plans::Outcome::Closed => "keeps its plan, since its sale has ended",
            hall_plans::Outcome::Refused if report.changed => "keeps its plan",
            hall_plans::Outcome::Refused => "prevents the change",
        };
        writeln!(f, "{} ({}): {outcome}", date.event, date.name)?;
        if let Some(error) = &date.error {
            writeln!(f, "refused: {error}")?;
        }
        if let Some(change) = &date.change {
            write_plan_effects(change, f)?;
        }
    }

    match (report.changed, report.conflicts) {
        (true, 0) => f.write_str("the plan has changed"),
        (true, refused) => write!(
            f,
            "the plan has changed; dates that have refused it meanwhile: {refused}; use `rowctl event change-plan` for them"
        ),
        (false, 0) => f.write_str("nothing changed: this was a dry run"),
        (false, refused) => write!(f, "nothing changed; dates that prevent it: {refused}"),
    }
}
