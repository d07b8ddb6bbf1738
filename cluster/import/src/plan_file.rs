//! Reads a seating plan from a file.

use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail};
use rowlock_client::plan::layout::Arrangement;
use rowlock_client::plan::text::Encoding;
use rowlock_client::plan::{Plan, PlanErrors, companion, csv, pretix};

use crate::text;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct PlanFile {
    /// A plan in pretix's seating-plan JSON, or a list of seats as CSV or as a workbook (xlsx, ods).
    file: PathBuf,
    /// Format of the file; without it, the file's extension decides.
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// The encoding of files that are not UTF-8 and have no byte order mark, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<Encoding>,
    /// The sheet of a workbook that has several.
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// JSON beside a pretix plan: areas with a capacity, accessible seats, tables, the focus.
    #[arg(long)]
    companion: Option<PathBuf>,
    /// CSV: column mapping, as section=HEADER,row=HEADER,seat=HEADER and further last-seat,
    /// grid-row, grid-column, x, y, category, kind, capacity, wheelchair, companion, restricted-view;
    /// seats instead of seat for runs such as 1-12. Known headers need not be named, and ignore=HEADER leaves a column out.
    #[arg(long)]
    columns: Option<csv::ColumnRules>,
    /// CSV: price categories by section, prefix:N (of the section's name), column:HEADER, or single.
    #[arg(long)]
    category_by: Option<csv::CategoryRule>,
    /// CSV without coordinates: how the zones are arranged: field, grid or auto.
    #[arg(long, default_value = "auto")]
    arrange: Arrangement,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    Pretix,
    Csv,
}

/// Returns the plan, and the columns that it was read by.
pub(super) fn read(args: &PlanFile) -> anyhow::Result<(Plan, Vec<csv::KnownColumn>)> {
    let refused = |errors| {
        anyhow!("{errors}").context(format!("{} is refused, nothing changed", args.file.display()))
    };
    let mut columns = Vec::new();
    let plan = match format(args)? {
        Format::Pretix => read_pretix(args)?.map_err(refused)?,
        Format::Csv => {
            if args.companion.is_some() {
                bail!("--companion applies only to a pretix plan");
            }
            let mut rules = args.columns.clone().unwrap_or_default();
            if let Some(rule) = &args.category_by {
                rules
                    .set_category_rule(rule.clone())
                    .map_err(|reason| anyhow!("--category-by {reason}"))?;
            }
            rules.mapping.arrangement = args.arrange;
            let list = text::read_table(
                &args.file,
                csv::CSV_BYTES_MAX,
                args.encoding,
                args.sheet.as_deref(),
            )?;
            let (plan, known) = rules.parse_text(&list).map_err(refused)?;
            columns = known;
            plan
        }
    };
    Ok((plan, columns))
}

fn read_pretix(args: &PlanFile) -> anyhow::Result<Result<Plan, PlanErrors>> {
    if args.columns.is_some() || args.category_by.is_some() || args.sheet.is_some() {
        bail!("--columns, --category-by and --sheet apply only to seat lists");
    }
    let json = |file: &Path, bytes_max: usize| text::read(file, bytes_max as u64, args.encoding);
    let plan = json(&args.file, pretix::JSON_BYTES_MAX)?;
    let Some(file) = &args.companion else { return Ok(pretix::parse_plan(&plan)) };
    let companion = companion::Companion::parse(&json(file, companion::JSON_BYTES_MAX)?);
    Ok(companion.and_then(|companion| pretix::parse_with(&plan, Some(&companion))))
}

fn format(args: &PlanFile) -> anyhow::Result<Format> {
    if let Some(format) = args.format {
        return Ok(format);
    }
    let ending = args.file.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
    match ending.to_ascii_lowercase().as_str() {
        "json" => Ok(Format::Pretix),
        "csv" | "tsv" | "txt" | "xlsx" | "xlsm" | "ods" => Ok(Format::Csv),
        _ => Err(unknown_format(&args.file)),
    }
}

fn unknown_format(file: &Path) -> anyhow::Error {
    anyhow!(
        "{} does not end in .json, .csv, .xlsx or .ods: set its format with --format",
        file.display()
    )
}
