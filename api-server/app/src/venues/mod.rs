//! Venues and their seating plans.

pub(crate) mod edit;
pub mod hall_plans;
pub mod own_plans;
pub mod plan_changes;
pub(crate) mod replace_map;
pub mod seating_plans;

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_base::words::SearchWords;
use rowlock_client::types::{Event, EventId, Venue, VenueEntry, VenueId};
use rowlock_client::{Answered, Error};
use rowlock_facts::hall_operation::capacity_of;
use rowlock_proto::ErrorCode;
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use self::edit::{Details, EditVenue};
use self::seating_plans::{ParsedPlan, Source};
use crate::access::{self, Permission};
use crate::app::{App, Call};
use crate::fields::{self, check_length};
use crate::operations::{self, Origin};

/// Maximum bytes of an address.
const ADDRESS_BYTES_MAX: usize = 1_024;
/// Longest wait for the hall's street address. The hall may lie in another shard, whose trouble must not stop this sale.
const STREET_TIME_MAX: Duration = Duration::from_millis(500);

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewVenue {
    #[schema(min_length = 1, max_length = 255)]
    name: String,
    #[schema(min_length = 1, max_length = 255)]
    city: String,
    #[schema(min_length = 1, max_length = 255)]
    country: String,
    #[schema(max_length = 1024)]
    address: Option<String>,
    #[schema(minimum = -90, maximum = 90)]
    latitude: Option<f64>,
    #[schema(minimum = -180, maximum = 180)]
    longitude: Option<f64>,
    /// An IANA time zone such as Europe/Berlin. Tickets and emails show times in it. UTC by
    /// default.
    time_zone: Option<String>,
    /// A seating plan in the format of pretix, with `name`, `categories`, `zones` and `size`. Required
    /// unless there is a `seatList`.
    #[schema(value_type = Option<Object>)]
    seat_map: Option<Box<RawValue>>,
    /// Elements that a pretix plan can't express: standing areas, accessible seats, tables and the focus point.
    #[schema(value_type = Option<Object>)]
    seat_map_companion: Option<Box<RawValue>>,
    /// Instead of `seatMap`: a list of seats as CSV, one seat a line, with columns for section, row
    /// and seat.
    seat_list: Option<String>,
    /// With `seatList`: which column means what, as `section=Block,row=Reihe,seat=Nr`, and further `seats` (for runs
    /// such as 1-12), `last-seat`, `category`, `kind`, `capacity`, `x`, `y`, `grid-row`, `grid-column`, `wheelchair`,
    /// `companion` and `restricted-view`. Known headers need not be named, and `ignore=HEADER` leaves a column out.
    columns: Option<String>,
    /// With `seatList`: the source of price categories, `section`, `prefix:N` (of the section's name), `column:HEADER`
    /// or `single`.
    category_by: Option<String>,
    /// The organisation that owns the venue. It can't be changed later. Only that organisation can hold events at the
    /// venue.
    organisation_id: Option<String>,
}

fn parse_degrees(field: &str, value: f64, limit: f64) -> Result<i64, Problem> {
    if !value.is_finite() || value.abs() > limit {
        return Err(Problem::field(field, format!("must be between -{limit} and {limit}")));
    }
    #[expect(clippy::cast_possible_truncation, reason = "at most 180 million")]
    let e6 = (value * 1e6).round() as i64;
    Ok(e6)
}

fn parse_coordinates(
    latitude: Option<f64>,
    longitude: Option<f64>,
) -> Result<Option<(i64, i64)>, Problem> {
    match (latitude, longitude) {
        (Some(latitude), Some(longitude)) => Ok(Some((
            parse_degrees("latitude", latitude, 90.0)?,
            parse_degrees("longitude", longitude, 180.0)?,
        ))),
        (None, None) => Ok(None),
        (Some(_), None) => Err(Problem::field("longitude", "is required with latitude")),
        (None, Some(_)) => Err(Problem::field("latitude", "is required with longitude")),
    }
}

/// Validates a time zone and returns its stored form, which is empty for UTC.
fn parse_time_zone(name: &str) -> Result<String, Problem> {
    let zone = time::canonical_zone(name).ok_or_else(|| {
        Problem::field("timeZone", "must be an IANA time zone such as Europe/Berlin or UTC")
    })?;
    Ok(if zone == "UTC" { String::new() } else { zone })
}

/// Checks the name, city, country and address of a venue.
fn check_text_fields(name: &str, city: &str, country: &str, address: &str) -> Result<(), Problem> {
    fields::check_name("name", name)?;
    fields::check_name("city", city)?;
    fields::check_name("country", country)?;
    check_length("address", address, ADDRESS_BYTES_MAX)
}

/// The parameters of a request for a new venue. They are no part of its body, so a repeat may have others.
#[derive(Clone, Copy, Debug)]
pub struct CreationOptions {
    pub dry_run: bool,
    /// If true, the labels of a seat list are taken as they are written.
    pub is_verbatim: bool,
}

#[derive(Debug)]
pub enum Creation {
    /// The venue, and the notes on its plan.
    Created(Box<Answered<VenueEntry>>, Vec<String>),
    DryRun(Box<ParsedPlan>),
}

/// Creates a venue, or in a dry run only parses its plan. `fingerprint` is that of the request's body.
pub async fn create(
    call: &Call,
    new: NewVenue,
    fingerprint: [u8; 32],
    CreationOptions { dry_run, is_verbatim }: CreationOptions,
) -> Result<Creation, Problem> {
    let Call { app, caller, request } = call;
    let organisation = access::authorise_owner(app, caller, new.organisation_id.as_deref()).await?;
    if !dry_run {
        app.recent_requests.check(request, fingerprint)?;
    }
    let address = new.address.unwrap_or_default();
    check_text_fields(&new.name, &new.city, &new.country, &address)?;
    let position_e6 = parse_coordinates(new.latitude, new.longitude)?;
    let time_zone = new.time_zone.as_deref().map(parse_time_zone).transpose()?.unwrap_or_default();
    let source = Source {
        map: new.seat_map,
        companion: new.seat_map_companion,
        list: new.seat_list,
        columns: new.columns,
        category_by: new.category_by,
        is_verbatim,
    };
    let read = app.parse_import(move || source.parse()).await?;
    if dry_run {
        return Ok(Creation::DryRun(Box::new(read)));
    }
    let (capacity, bytes) = (capacity_of(&read.map), read.bytes);
    let id = VenueId(request.id());

    // A seat map that no venue uses is no effect for the caller.
    let outside_request = app.inventory.for_attempt(None);
    let hash = outside_request.put_seat_map(id.slot(), &bytes, caller.user).await?;

    let venue = Venue {
        name: new.name,
        city: new.city,
        country: new.country,
        address,
        position_e6,
        map: hash,
        capacity,
        time_zone,
        organisation,
    };
    let entry = VenueEntry { id, venue };
    let key = request.with_body(&fingerprint).key();
    // The id is derived from the request. If a venue with this id exists but has other contents, either this is a retry
    // and the venue was edited since, or the key was reused with another body.
    let created = match app.inventory.venue(id).await {
        Ok(found) if found.value == entry => found,
        Ok(found) => {
            let subject = (id.slot(), id.0);
            let known = app.idempotency_cache.is_request_of(&app.inventory, subject, key, found.at);
            // If the first key is unknown, the bodies are compared in their plan and owner, which rarely change.
            let first = &found.value.venue;
            if !known.await?.unwrap_or((first.map, first.organisation) == (hash, organisation)) {
                return Err(Problem::key_reused());
            }
            found
        }
        Err(Error::Refused(_)) => {
            let doc = entry.venue.clone();
            let put = app.inventory.put_venue(id, doc, caller.user, key).await?;
            put.map(|()| entry)
        }
        Err(error) => return Err(error.into()),
    };
    Ok(Creation::Created(Box::new(created), read.notes))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VenueChange {
    #[schema(min_length = 1, max_length = 255)]
    name: Option<String>,
    #[schema(min_length = 1, max_length = 255)]
    city: Option<String>,
    #[schema(min_length = 1, max_length = 255)]
    country: Option<String>,
    /// An empty string removes the address.
    #[schema(max_length = 1024)]
    address: Option<String>,
    /// Must be given together with `longitude`.
    #[schema(minimum = -90, maximum = 90)]
    latitude: Option<f64>,
    #[schema(minimum = -180, maximum = 180)]
    longitude: Option<f64>,
    /// An IANA time zone such as Europe/Berlin.
    time_zone: Option<String>,
}

/// Changes a venue, and the location of the caller's upcoming events at it.
pub async fn update(
    call: &Call,
    entry: VenueEntry,
    change: VenueChange,
) -> Result<Answered<VenueEntry>, Problem> {
    let app = &call.app;
    let VenueEntry { id, venue } = entry;
    let details = Details {
        name: change.name,
        city: change.city,
        country: change.country,
        address: change.address,
        position_e6: parse_coordinates(change.latitude, change.longitude)?,
        time_zone: change.time_zone.as_deref().map(parse_time_zone).transpose()?,
    };
    let venue = details.applied_to(venue);
    check_text_fields(&venue.name, &venue.city, &venue.country, &venue.address)?;

    let goal = EditVenue {
        venue: id.0,
        organisation: venue.organisation.map(|id| id.0),
        details,
        events: managed_events(call, id).await?.into_iter().map(|id| id.0).collect(),
    };
    operations::perform(app, Origin::of(call), goal).await?;
    Ok(app.inventory.venue(id).await?)
}

/// Returns the coming events of a venue that the caller manages. Any organisation can use a venue that has no owner, and
/// one organisation must not change the location or the seats on another's tickets.
async fn managed_events(call: &Call, venue: VenueId) -> Result<Vec<EventId>, Problem> {
    let Call { app, caller, .. } = call;
    let found = app.index.events_at_venue(venue, time::now_ms()..u64::MAX).map_err(|error| {
        tracing::error!(%error, "failed to search for a venue's events");
        Problem::internal()
    })?;

    let mut managed = Vec::new();
    for id in found.into_keys() {
        match access::is_allowed_for_event(app, caller, Permission::Manage, id).await {
            Ok(true) => managed.push(id),
            Ok(false) => {}
            Err(problem) if problem.code() == ErrorCode::EventNotFound => {}
            Err(problem) => return Err(problem),
        }
    }
    Ok(managed)
}

/// Returns the venues that the caller manages and whose name or city matches `text`, ordered by name.
pub async fn search(call: &Call, text: &str) -> Result<Vec<VenueEntry>, Problem> {
    let Call { app, caller, .. } = call;
    let words = SearchWords::new(text);
    let mut matching = Vec::new();
    for entry in app.inventory.venues().await? {
        let venue = &entry.venue;
        if words.matches(&[venue.name.as_str(), venue.city.as_str()], &[])
            && access::is_allowed(app, caller, Permission::Manage, venue.organisation).await?
        {
            matching.push(entry);
        }
    }
    matching.sort_by(|a, b| (&a.venue.name, a.id).cmp(&(&b.venue.name, b.id)));
    Ok(matching)
}

/// Returns the street address of an event's venue. It is empty if there is none, or it can't be read now.
pub async fn street_of(app: &App, event: &Event) -> String {
    app.street_within(event, STREET_TIME_MAX).await
}
