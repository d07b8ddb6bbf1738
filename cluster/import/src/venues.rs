//! Imports a seating plan as a venue, and exports a venue's seat map as a plan.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, bail};
use rowlock_client::plan::{best_rows, csv, longest_row, pretix};
use rowlock_client::types::VenueId;
use rowlock_client::zones;
use rowlock_cluster_base::context::Context;
use rowlock_proto::SeatMapHash;
use rowlock_proto::seat_map::SeatMap;
use serde::Serialize;

use crate::draft::{VenueDetails, VenueDraft, degrees_e6};
use crate::load::{VenueLoaded, load_venue};
use crate::plan_file::{self, PlanFile};

/// Number of best rows that a report names.
const BEST_ROWS_SHOWN: usize = 3;

#[derive(Clone, Debug, clap::Args)]
pub struct ExportArgs {
    /// The venue's id.
    pub venue: VenueId,
    /// File for the plan, instead of standard output.
    #[arg(long)]
    pub to: Option<PathBuf>,
    /// File for everything that the plan's format can't express.
    #[arg(long)]
    pub companion: Option<PathBuf>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ImportArgs {
    #[command(flatten)]
    plan: PlanFile,
    /// The venue's name; without it, the plan's own.
    #[arg(long)]
    name: Option<String>,
    /// The venue's city.
    #[arg(long, default_value = "")]
    city: String,
    /// The venue's country.
    #[arg(long, default_value = "")]
    country: String,
    /// The venue's street address.
    #[arg(long, default_value = "")]
    address: String,
    /// In degrees, north is positive.
    #[arg(long, requires = "longitude", allow_hyphen_values = true, value_parser = latitude)]
    latitude: Option<i64>,
    /// In degrees, east is positive.
    #[arg(long, requires = "latitude", allow_hyphen_values = true, value_parser = longitude)]
    longitude: Option<i64>,
    /// Time zone of the venue, such as Europe/Berlin: tickets show its local time. UTC unless given.
    #[arg(long, default_value = "", hide_default_value = true, value_parser = time_zone)]
    time_zone: String,
    /// Read and check, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

fn latitude(text: &str) -> Result<i64, String> {
    degrees_e6(text, 90)
}

fn longitude(text: &str) -> Result<i64, String> {
    degrees_e6(text, 180)
}

fn time_zone(text: &str) -> Result<String, String> {
    match zones::find(text) {
        Ok(zone) => Ok(zone.iana_name().unwrap_or(text).to_owned()),
        Err(_) if text.is_empty() => Ok(String::new()),
        Err(_) => Err("unknown time zone: expected a name such as Europe/Berlin".to_owned()),
    }
}

/// Result of an import of a venue.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub id: String,
    pub outcome: Outcome,
    pub name: String,
    pub seats: usize,
    pub sections: usize,
    pub areas: usize,
    /// People that fit: seats, and places in areas.
    pub capacity: u32,
    pub categories: Vec<String>,
    /// SHA-256 of the seat map.
    pub map: String,
    pub map_bytes: usize,
    /// Contents of the file that the map can't hold.
    pub notes: Vec<String>,
    /// Headers of the columns that were read from a seat list, by their meaning.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<&'static str, String>,
    /// Rows that are sold first as "best available".
    pub best_rows: Vec<String>,
    /// All seats of the longest row, in the order in which they are sold as neighbours.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub longest_row: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Created,
    Updated,
    AlreadyThere,
    DryRun,
}

pub async fn import(args: &ImportArgs, context: &Context) -> anyhow::Result<Report> {
    let (notes, columns, draft) = read(args)?;
    let outcome = if args.dry_run {
        Outcome::DryRun
    } else {
        let client = context.connect().await?;
        let loaded = load_venue(&client, &draft).await.context("save the venue")?;
        match loaded {
            VenueLoaded::Created => Outcome::Created,
            VenueLoaded::Updated => Outcome::Updated,
            VenueLoaded::Unchanged => Outcome::AlreadyThere,
        }
    };
    Ok(report(notes, columns, &draft, outcome))
}

/// Returns a venue's plan, and writes the files that `args` names.
pub async fn export(args: &ExportArgs, context: &Context) -> anyhow::Result<pretix::Export> {
    let client = context.connect().await?;
    let venue = client.venue(args.venue).await.context("find the venue")?.value.venue;
    let bytes =
        client.seat_map(args.venue.slot(), venue.map).await.context("fetch the seat map")?;
    let map = SeatMap::decode(&bytes).context("read the seat map")?;
    let export = pretix::export(&venue.name, &map)
        .map_err(|errors| anyhow!("{errors}").context("can't export the venue"))?;
    // The companion is written first: a plan without it would look complete.
    for (file, text) in [(&args.companion, &export.companion), (&args.to, &export.plan)] {
        if let Some(file) = file {
            std::fs::write(file, text).with_context(|| format!("write {}", file.display()))?;
        }
    }
    Ok(export)
}

fn report(
    notes: Vec<String>,
    columns: Vec<csv::KnownColumn>,
    draft: &VenueDraft,
    outcome: Outcome,
) -> Report {
    let SeatMapHash(hash) = draft.doc.map;
    let best = best_rows(&draft.map, BEST_ROWS_SHOWN).into_iter().map(|best| {
        if best.first_seat == best.last_seat {
            return format!("{}, row {}, seat {}", best.section, best.row, best.first_seat);
        }
        format!(
            "{}, row {}, seats {} to {}",
            best.section, best.row, best.first_seat, best.last_seat
        )
    });
    Report {
        id: draft.id.to_string(),
        outcome,
        name: draft.doc.name.clone(),
        seats: draft.map.seat_count(),
        sections: draft.map.sections.len(),
        areas: draft.map.areas.len(),
        capacity: draft.doc.capacity,
        categories: draft.map.categories.iter().map(|category| category.name.clone()).collect(),
        map: hex::encode(hash),
        map_bytes: draft.map_bytes.len(),
        notes,
        columns: columns.into_iter().map(|column| (column.meaning, column.header)).collect(),
        best_rows: best.collect(),
        longest_row: longest_row(&draft.map),
    }
}

/// The notes of the plan, the columns it was read by, and the venue that it makes.
fn read(args: &ImportArgs) -> anyhow::Result<(Vec<String>, Vec<csv::KnownColumn>, VenueDraft)> {
    let (plan, columns) = plan_file::read(&args.plan)?;
    let name = args.name.clone().unwrap_or_else(|| plan.name.clone());
    if name.trim().is_empty() {
        bail!("the plan has no name; give the venue one with --name");
    }
    let details = VenueDetails {
        name,
        city: args.city.clone(),
        country: args.country.clone(),
        address: args.address.clone(),
        position_e6: args.latitude.zip(args.longitude),
        time_zone: args.time_zone.clone(),
    };
    let draft = VenueDraft::new(details, plan.map).context("encode the seat map")?;
    Ok((plan.notes, columns, draft))
}
