//! `rowctl event`: lists, shows and imports events, pauses their sale, and changes their seating plans.

use std::fmt;

use jiff::Timestamp;
use rowlock_client::types::EventId;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::events::{
    self, ChangedSale, Event, ListArgs, Page, Places, SaleChange, State,
};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{fields, row, table};
use rowlock_cluster_import::events::{ImportArgs, Report, import};
use rowlock_cluster_import::plan_changes;

use crate::cmd::output::Output;

/// Refusals that a report shows as text.
const REFUSED_SHOWN_MAX: usize = 20;
/// The limit of the cluster, and of the API.
const REASON_BYTES_MAX: usize = 255;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List events with their state and their places, by shard.
    ///
    /// It needs no API server, and leaves out archived events. Times are those at the venue. Exits with 1 if a shard does
    /// not answer, and lists the events of the others.
    List(ListArgs),
    /// Show an event, with the state of its sale and its places.
    Show {
        /// The event's id.
        event: EventId,
    },
    /// Pause the online sale of an event.
    ///
    /// New holds are refused. Existing ones can still be paid, the desk goes on selling, and tickets stay valid. The
    /// organiser can resume the sale too.
    Pause {
        /// The event's id.
        event: EventId,
        /// The reason, which buyers and the organiser see.
        #[arg(long, value_name = "TEXT", value_parser = reason)]
        reason: String,
    },
    /// Resume a paused sale, also one that the organiser has paused.
    Resume {
        /// The event's id.
        event: EventId,
    },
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

fn reason(text: &str) -> Result<String, String> {
    if text.trim().is_empty() {
        return Err("must not be empty".to_owned());
    }
    if text.len() > REASON_BYTES_MAX {
        return Err(format!("must be at most {REASON_BYTES_MAX} bytes long"));
    }
    Ok(text.to_owned())
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.command {
        Verb::List(args) => {
            let page = events::list(context, &args).await?;
            output.show(&page, list)?;
            Ok(page.unavailable_shards.is_empty())
        }
        Verb::Show { event } => {
            output.show(&events::show(context, event).await?, details)?;
            Ok(true)
        }
        Verb::Pause { event, reason } => {
            let pause = SaleChange::Pause { reason: &reason };
            output.show(&events::change_sale(context, event, pause).await?, changed_sale)?;
            Ok(true)
        }
        Verb::Resume { event } => {
            let changed = events::change_sale(context, event, SaleChange::Resume).await?;
            output.show(&changed, changed_sale)?;
            Ok(true)
        }
        Verb::Import(args) => {
            let report = import(&args, context).await?;
            output.show(&report, |report| fmt::from_fn(|f| write_import(report, f)).to_string())?;
            // Refused events stay refused when the import is run again: a person must look.
            Ok(report.refused.is_empty())
        }
        Verb::ChangePlan(args) => {
            let report = plan_changes::change(&args, context).await?;
            output.show(&report, |report| {
                fmt::from_fn(|f| write_plan_change(report, f)).to_string()
            })?;
            Ok(report.conflicts == 0)
        }
    }
}

fn local_time(event: &Event, time: Timestamp) -> String {
    event.clock.format(time.as_millisecond().cast_unsigned(), "%Y-%m-%d %H:%M %:z")
}

fn list(page: &Page) -> String {
    let rows = page.events.iter().map(|it| {
        let Places { free, held, sold, .. } = it.places;
        let (starts, name) = (local_time(it, it.starts), printable(&it.name));
        row![it.id, it.shard, it.state.as_str(), starts, free, held, sold, name]
    });
    let head = ["EVENT", "SHARD", "STATE", "STARTS", "FREE", "HELD", "SOLD", "NAME"];
    let mut parts =
        vec![if page.events.is_empty() { "no events".to_owned() } else { table(&head, rows) }];

    for it in &page.unavailable_shards {
        parts.push(format!(
            "The events of shard {} are missing ({}). Run `rowctl doctor`.",
            it.shard, it.error
        ));
    }
    if let Some(next) = &page.next {
        parts.push(format!("There are more. To see them, repeat the command with --after {next}"));
    }
    parts.join("\n\n")
}

fn details(event: &Event) -> String {
    let shown = |time| local_time(event, time);
    let Places { total, free, held, sold, blocked } = event.places;
    let places = format!("{total}: {free} free, {held} held, {sold} sold, {blocked} blocked");

    fields([
        ("Event", Some(event.id.clone())),
        ("Name", Some(printable(&event.name))),
        ("State", Some(event.state.as_str().to_owned())),
        ("Reason", event.pause_reason.as_deref().map(printable)),
        ("Cancels", event.cancels.map(shown)),
        ("Archived", event.archived.map(shown)),
        ("Shard", Some(event.shard.to_string())),
        ("Organiser", event.organisation.clone()),
        ("Venue", Some(format!("{} ({})", event.venue, printable(&event.venue_name)))),
        ("Starts", Some(shown(event.starts))),
        ("Sale from", Some(shown(event.sale_starts))),
        ("Sale until", event.sale_ends.map(shown)),
        ("Places", Some(places)),
    ])
}

fn changed_sale(sale: &ChangedSale) -> String {
    let outcome = match (sale.state == State::Paused, sale.state_before == State::Paused) {
        (true, false) => format!("is paused; resume it with `rowctl event resume {}`", sale.id),
        (true, true) => "was paused already, and now has this reason".to_owned(),
        (false, true) => "is resumed".to_owned(),
        (false, false) => "was not paused".to_owned(),
    };
    format!("the online sale of '{}' {outcome}", printable(&sale.name))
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
