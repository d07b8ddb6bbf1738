//! `rowctl order import`: takes over the orders that another system has sold for an event.

use std::fmt::Write as _;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_import::orders::{self, ImportArgs, Report};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Import the orders that another system has sold for an event, with their old barcodes.
    ///
    /// The table has a line for each ticket: old order number, section, row and seat or a standing area, price paid and
    /// barcode. The buyer, the ticket type and a status are optional. It may have 32 MiB and 100,000 tickets.
    ///
    /// The whole file is checked first, and nothing is imported while it has a problem. Can be repeated: orders are
    /// recognised by their numbers, so an interrupted import goes on, and a later export adds only its new orders. No
    /// email or receipt is made.
    Import(ImportArgs),
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Verb::Import(args) = args.command;
    let report = orders::import(args, context).await?;
    output.show(&report, describe)?;
    Ok(report.problem_count == 0)
}

fn describe(report: &Report) -> String {
    let Report { event_name, orders, tickets, barcodes, total_amount, currency, .. } = report;
    let Report { imported, already_imported, remaining, problem_count, .. } = report;
    let mut lines = vec![format!("columns: {}", report.columns.join(", "))];
    if !report.unused_columns.is_empty() {
        lines.push(format!("not read: {}", report.unused_columns.join(", ")));
    }
    let mut sums = format!(
        "{event_name}: {orders} orders with {tickets} tickets and {barcodes} barcodes, for {total_amount} {currency} in total"
    );
    if report.cancelled_lines > 0 {
        write!(sums, "; {} cancelled lines are left out", report.cancelled_lines).ok();
    }
    if report.left_out_lines > 0 {
        write!(sums, "; {} lines are left out, as the warnings say", report.left_out_lines).ok();
    }
    lines.push(sums);
    let notes = report.notes.iter().filter(|note| !report.warnings.contains(note));
    lines.extend(notes.map(|note| format!("note: {note}")));
    lines.extend(report.warnings.iter().map(|warning| format!("warning: {warning}")));
    let caution = if report.warnings.is_empty() { "" } else { ", but read the warnings" };
    lines.extend(report.problems.iter().map(|problem| problem.text.clone()));
    lines.push(match (problem_count, imported) {
        (0, _) if report.dry_run => format!(
            "dry run: no problems{caution}; {remaining} orders would be imported, and {already_imported} were imported before"
        ),
        (0, _) => format!("imported {imported} orders; {already_imported} were imported before"),
        (_, 0) => format!("problems: {problem_count}; nothing was imported"),
        (_, _) => format!("imported {imported} orders; {remaining} were refused, since the event changed meanwhile"),
    });
    lines.join("\n")
}
