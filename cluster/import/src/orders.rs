//! Imports the orders that another system has sold for an event.

use std::path::PathBuf;

use anyhow::{Context as _, anyhow, ensure};
use rowlock_client::CLUSTER;
use rowlock_client::imports::{BATCH_ORDERS_MAX, Import};
use rowlock_client::plan::money;
use rowlock_client::plan::orders::{BYTES_MAX, FIELDS, Problem};
use rowlock_client::plan::table::Mapping;
use rowlock_client::plan::text::Encoding;
use rowlock_cluster_base::context::Context;
use rowlock_proto::EventId;
use serde::Serialize;

use crate::text;

#[derive(Clone, Debug, clap::Args)]
pub struct ImportArgs {
    /// The table, as CSV or xlsx.
    file: PathBuf,
    /// The event that the tickets are for. It may still be a draft.
    #[arg(long)]
    event: EventId,
    /// Column mapping, such as "order=Ref,barcode=#7,email=-": a header, a column's number, or - for none.
    ///
    /// The meanings are order, barcode, price, section, row, seat, area, quantity, type, status, currency, event, date,
    /// name, firstname, lastname, email, phone, address, postcode, city, country, attendee, time and ignore. In place of
    /// price, unitprice, total or ordertotal say that the amount is for one ticket, its line or its order.
    #[arg(long, value_name = "RULE", value_parser = |text: &str| Mapping::parse(text, FIELDS))]
    columns: Option<Mapping>,
    /// The encoding of files that are not UTF-8 and have no byte order mark, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<Encoding>,
    /// The sheet of a workbook that has several.
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Check the file against the event, list every problem, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Serialize)]
pub struct Report {
    pub dry_run: bool,
    pub event: String,
    pub event_name: String,
    pub orders: usize,
    pub tickets: usize,
    pub barcodes: usize,
    /// A decimal number, such as `79.50`.
    pub total_amount: String,
    pub currency: String,
    pub cancelled_lines: usize,
    pub left_out_lines: usize,
    pub imported: usize,
    pub already_imported: usize,
    pub remaining: usize,
    /// Each as `MEANING=HEADER`.
    pub columns: Vec<String>,
    pub unused_columns: Vec<String>,
    pub notes: Vec<String>,
    /// The notes that may mean wrong tickets or money.
    pub warnings: Vec<String>,
    pub problem_count: usize,
    pub problems: Vec<ProblemRow>,
}

#[derive(Debug, Serialize)]
pub struct ProblemRow {
    pub(crate) line: u64,
    pub(crate) column: Option<String>,
    pub(crate) header: Option<String>,
    pub(crate) code: &'static str,
    pub(crate) detail: String,
    #[serde(skip)]
    pub text: String,
}

impl ProblemRow {
    fn of(problem: Problem) -> Self {
        let text = problem.to_string();
        let (column, header) = problem.column.map(|it| (it.letter, it.header)).unzip();
        Self {
            line: problem.line,
            column,
            header,
            code: problem.code.as_str(),
            detail: problem.reason,
            text,
        }
    }
}

pub async fn import(args: ImportArgs, context: &Context) -> anyhow::Result<Report> {
    let ImportArgs { file, event, columns, encoding, sheet, dry_run } = args;
    let text = text::read_table(&file, BYTES_MAX as u64, encoding, sheet.as_deref())?;
    ensure!(
        text.len() <= BYTES_MAX,
        "{} has more than {} MiB; split it",
        file.display(),
        BYTES_MAX >> 20
    );
    let client = context.connect().await?;
    let event = client.event(event).await.with_context(|| format!("read event {event}"))?.value;
    let map = client.seat_map_of(&event).await.context("read the seat map")?;
    let terms = client.terms_summary(event.id).await.context("read the event's days")?.value;
    let days = Vec::from_iter(terms.capacities.iter().filter_map(|(capacity, _)| capacity.day));

    let mapping = columns.unwrap_or_default();
    let mut import = Import::read_with_days(&text, &mapping, &event, &map, &days)
        .map_err(|errors| anyhow!("{errors}").context(format!("read {}", file.display())))?;
    drop(text);
    client.check_import(&mut import).await.context("check the orders")?;
    if !dry_run {
        let progress = context.reporter.progress("importing orders");
        progress.set_length(import.counts.remaining() as u64);
        loop {
            let sent = client.import_next(&mut import, BATCH_ORDERS_MAX, CLUSTER).await;
            let imported = import.counts.imported;
            progress.set_position(imported as u64);
            if !sent.with_context(|| {
                format!("stopped after {imported} orders; run this again to continue")
            })? {
                break;
            }
        }
        progress.finish_and_clear();
    }
    let Import { list, counts, .. } = import;
    Ok(Report {
        dry_run,
        event: event.id.to_string(),
        event_name: event.spec.name,
        orders: counts.orders,
        tickets: counts.tickets,
        barcodes: counts.barcodes,
        total_amount: money::format(counts.total, &event.spec.currency),
        currency: event.spec.currency,
        cancelled_lines: list.cancelled,
        left_out_lines: list.left_out,
        imported: counts.imported,
        already_imported: counts.already_imported,
        remaining: counts.remaining(),
        columns: list.columns.iter().map(|it| format!("{}={}", it.field, it.header)).collect(),
        unused_columns: list.unused,
        notes: list.notes,
        warnings: list.warnings,
        problem_count: list.problem_count,
        problems: list.problems.into_iter().map(ProblemRow::of).collect(),
    })
}
