//! `rowctl venue import`: a seating plan from a file becomes a venue; `rowctl venue export`: a venue's
//! seat map becomes such a file again.

use std::fmt;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_import::venues::{self, ExportArgs, ImportArgs, Outcome, Report};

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
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.command {
        Verb::Import(args) => output.show(&venues::import(&args, context).await?, |report| {
            fmt::from_fn(|f| write_import(report, f)).to_string()
        })?,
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
    if !report.best_rows.is_empty() {
        writeln!(f, "sold first as best available: {}", report.best_rows.join("; "))?;
    }
    write!(f, "{} ({outcome})", report.id)
}
