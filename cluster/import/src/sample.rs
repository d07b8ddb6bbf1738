//! The data that a playground starts with: a hall of our own, a real stadium, real programmes, an invented theatre.
//!
//! `assets/sample/ORIGIN.md` has the source and licence of each file. Dates are moved to lie ahead of the day it is
//! loaded; ids don't depend on the day, so loading it again changes nothing.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow};
use futures_util::future::join_all;
use indicatif::ProgressBar;
use jiff::civil::{Time, Weekday};
use jiff::{SignedDuration, Timestamp};
use rowlock_client::plan::layout::Arrangement;
use rowlock_client::plan::prices::PriceRule;
use rowlock_client::plan::table::{Mapping, Table};
use rowlock_client::plan::{csv, pretix, season};
use rowlock_client::types::{EventSpec, OrganisationId};
use rowlock_client::{Client, Error, key, subject};
use rowlock_facts::attributes::keys::event::RUN;
use rowlock_facts::attributes::{self, Patch};
use rowlock_proto::seat_map::flag;
use rowlock_proto::{ErrorCode, EventId};

use super::currency::Currency;
use super::draft::{EventDraft, VenueDetails, VenueDraft, event_id};
use super::load::{Loaded, load as load_drafts};

const HALL: &str = include_str!("../../assets/sample/concert-hall.json");
const STADIUM: &str = include_str!("../../assets/sample/baseball-stadium.csv");
const CONCERTS: &str = include_str!("../../assets/sample/concerts.csv");

const HALL_ZONE: &str = "America/New_York";
const HALL_CURRENCY: &str = "USD";
const STADIUM_ZONE: &str = "Asia/Taipei";

pub const DAY_MS: u64 = 24 * 3_600_000;
/// Days until the first concert.
const FIRST_CONCERT_DAYS: i64 = 14;
/// Concerts later than this are not on sale yet.
const ON_SALE_DAYS: u64 = 90;
/// The sale of those later concerts opens so many days before each.
const LATER_SALE_DAYS: u64 = 30;
/// Time between the start of the sale and the load: a node's clock may be behind ours.
const SALE_BEGAN_MS: u64 = 60_000;
const HOLD_TTL_MS: u64 = 600_000;
/// Limit per user of the last game, as an example.
const GAME_SEATS_PER_USER_MAX: u32 = 4;

/// Subject of the user who owns the theatre, and whom the playground's link to the desk signs in.
pub const OWNER: &str = "organiser";
pub const THEATRE: OrganisationId = OrganisationId(0x5a3c_71d2_9e08_4b6f_a1c4_d7e2_30b9_8f65);
const THEATRE_NAME: &str = "Quay Theatre";
const THEATRE_ZONE: &str = "Europe/London";
const THEATRE_SEATS: u32 = 320;
/// Distance of the stage from the upper edge of the theatre's map.
const THEATRE_STAGE_MM: i32 = 7_700;
/// The play runs from Thursday to Saturday for so many weeks.
const RUN_WEEKS: i64 = 4;
/// Name, category and description.
const PLAY: [&str; 3] = [
    "The Tempest",
    "theatre",
    "A shipwreck, an island and a magician's last spell: Shakespeare's late play, in an invented production.",
];
/// The theatre's other events, by their days after the play's first.
const ONE_NIGHT: [(i64, [&str; 3]); 2] = [
    (10, ["Harbour Lights", "concert", "An invented evening of jazz standards."]),
    (24, ["Songs of the Sea", "concert", "An invented concert of shanties and ballads."]),
];

#[derive(Debug)]
pub struct Sample {
    pub venues: Vec<VenueDraft>,
    pub events: Vec<EventDraft>,
}

impl Sample {
    pub fn now() -> anyhow::Result<Self> {
        drafts(Timestamp::now())
    }

    /// Puts the sample in place, after [`found_theatre`]. It can be repeated.
    pub async fn load(&self, client: &Client, progress: &ProgressBar) -> anyhow::Result<Loaded> {
        let loaded = load_drafts(client, self.venues.iter(), &self.events, true, progress)
            .await
            .context("load the sample data")?;
        if let Some(refused) = loaded.refused.first() {
            return Err(anyhow!("{refused}").context("load the sample data"));
        }
        self.join_runs(client).await.context("join the sample's dates")?;
        Ok(loaded)
    }

    /// Returns true if an earlier start has loaded the theatre, which comes after its pictures.
    pub async fn is_there(&self, client: &Client) -> bool {
        let Some(theatre) = self.venues.last() else { return false };
        client.venue(theatre.id).await.is_ok()
    }

    /// Makes a run of all events that share a name.
    async fn join_runs(&self, client: &Client) -> Result<(), Error> {
        let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for event in &self.events {
            by_name.entry(&event.spec.name).or_default().push(event.id);
        }
        let dates = by_name.values().filter(|dates| dates.len() > 1).flat_map(|dates| {
            dates.iter().map(|date| {
                let patch = Patch::default().set(RUN, dates[0]);
                let owner = subject::user_id(OWNER);
                attributes::write(client, *date, patch, owner, key::request_key())
            })
        });
        // A date of an earlier start may have been archived since.
        let mut errors = join_all(dates).await.into_iter().filter_map(Result::err);
        let failed = errors.find(|error| error.code() != Some(ErrorCode::EventNotFound));
        failed.map_or(Ok(()), Err)
    }
}

/// Creates the theatre's organisation, unless it is there.
pub async fn found_theatre(client: &Client) -> anyhow::Result<()> {
    match client.organisation(THEATRE).await {
        Err(error) if error.code() == Some(ErrorCode::OrganisationNotFound) => {}
        found => return found.map(drop).context("look for the sample's theatre"),
    }
    let owner = subject::user_id(OWNER);
    let made = client.create_organisation(THEATRE, THEATRE_NAME, owner, owner, key::request_key());
    let made = made.await.context("create the sample's theatre")?;
    let noted = client.note_membership(owner, THEATRE, made.at.revision, true).await;
    noted.map(drop).context("create the sample's theatre")
}

pub fn drafts(now: Timestamp) -> anyhow::Result<Sample> {
    let now_ms = u64::try_from(now.as_millisecond()).context("read the clock")?;
    let (hall, stadium) = (hall()?, stadium()?);
    let mut events = concerts(&hall, now, now_ms)?;
    events.extend(games(&stadium, now, now_ms)?);
    let theatre = theatre()?;
    events.extend(season(&theatre, now, now_ms)?);
    Ok(Sample { venues: vec![hall, stadium, theatre], events })
}

fn theatre() -> anyhow::Result<VenueDraft> {
    let details = VenueDetails {
        name: THEATRE_NAME.to_owned(),
        city: "Bristol".to_owned(),
        country: "United Kingdom".to_owned(),
        address: "1 Harbour Street".to_owned(),
        time_zone: THEATRE_ZONE.to_owned(),
        ..VenueDetails::default()
    };
    let mut map = super::hall::draw(THEATRE_SEATS).context("draw the sample theatre")?;
    map.focus_mm = Some((i32::try_from(map.width_mm / 2)?, THEATRE_STAGE_MM));
    let last_row = map.sections.first_mut().and_then(|stalls| stalls.rows.last_mut());
    if let Some([left, beside_left, .., beside_right, right]) = last_row.map(|it| &mut *it.seats) {
        (left.flags, right.flags) = (flag::WHEELCHAIR, flag::WHEELCHAIR);
        (beside_left.flags, beside_right.flags) = (flag::COMPANION, flag::COMPANION);
    }
    let mut theatre = VenueDraft::new(details, map).context("draw the sample theatre")?;
    theatre.doc.organisation = Some(THEATRE);
    Ok(theatre)
}

/// The theatre's season, from the first Thursday that is more than ten days away.
fn season(theatre: &VenueDraft, now: Timestamp, now_ms: u64) -> anyhow::Result<Vec<EventDraft>> {
    let zone = rowlock_client::zones::find(THEATRE_ZONE).context("find the theatre's time zone")?;
    let start =
        now.checked_add(SignedDuration::from_hours(10 * 24)).context("schedule the sample play")?;
    let first = zone.to_datetime(start).date().nth_weekday(1, Weekday::Thursday)?;
    let prices = rule("base=32,step=-7")?.prices(&theatre.map.categories, "GBP");
    let prices = prices.map_err(|error| anyhow!(error))?;
    let run = (0..RUN_WEEKS).flat_map(|week| 7 * week..7 * week + 3).map(|days| (days, PLAY));
    let date = |(number, (days, [name, category, description])): (usize, (i64, [&str; 3]))| {
        let day = first.checked_add(jiff::Span::new().try_days(days)?)?;
        let begins = zone.to_timestamp(day.to_datetime(Time::constant(19, 30, 0, 0)))?;
        let spec = EventSpec {
            name: name.to_owned(),
            description: description.to_owned(),
            category: category.to_owned(),
            currency: "GBP".to_owned(),
            prices: prices.clone(),
            ..spec_at(theatre, begins, now_ms)?
        };
        let id = event_id("sample theatre", "season", number, theatre.id);
        anyhow::Ok(EventDraft { id, spec })
    };
    run.chain(ONE_NIGHT).enumerate().map(date).collect()
}

/// Returns an event that is on sale at the venue, without name and prices.
fn spec_at(venue: &VenueDraft, begins: Timestamp, now_ms: u64) -> anyhow::Result<EventSpec> {
    Ok(EventSpec {
        name: String::new(),
        description: String::new(),
        category: String::new(),
        venue: venue.id,
        venue_name: venue.doc.name.clone(),
        city: venue.doc.city.clone(),
        country: venue.doc.country.clone(),
        date_ms: u64::try_from(begins.as_millisecond()).context("schedule the sample events")?,
        sale_start_ms: now_ms - SALE_BEGAN_MS,
        currency: String::new(),
        prices: Vec::new(),
        image_url: String::new(),
        hold_ttl_ms: HOLD_TTL_MS,
        max_seats_per_user: 0,
        map: venue.doc.map,
        position_e6: venue.doc.position_e6,
        time_zone: venue.doc.time_zone.clone(),
        organisation: venue.doc.organisation,
    })
}

fn hall() -> anyhow::Result<VenueDraft> {
    let map = pretix::parse(HALL).context("read the sample hall")?;
    let details = VenueDetails {
        name: "Sample Concert Hall".to_owned(),
        city: "New York".to_owned(),
        country: "United States".to_owned(),
        time_zone: HALL_ZONE.to_owned(),
        ..VenueDetails::default()
    };
    VenueDraft::new(details, map).context("read the sample hall")
}

fn stadium() -> anyhow::Result<VenueDraft> {
    let mapping = csv::ColumnMapping {
        // West or east, lower or upper: the first two characters of a zone.
        categories: csv::CategoryRule::SectionPrefix(2),
        arrangement: Arrangement::Field,
        ..csv::ColumnMapping::default()
    };
    let map = csv::parse(STADIUM.as_bytes(), &mapping).context("read the sample stadium")?;
    let details = VenueDetails {
        name: "Rakuten Taoyuan Baseball Stadium".to_owned(),
        city: "Taoyuan".to_owned(),
        country: "Taiwan".to_owned(),
        position_e6: Some((25_000_500, 121_200_300)),
        time_zone: STADIUM_ZONE.to_owned(),
        ..VenueDetails::default()
    };
    VenueDraft::new(details, map).context("read the sample stadium")
}

/// The concerts, all in our hall. Their dates are moved by whole weeks, so that the first one lies ahead and all keep
/// their weekday.
fn concerts(hall: &VenueDraft, now: Timestamp, now_ms: u64) -> anyhow::Result<Vec<EventDraft>> {
    let concerts = read_concerts(hall).context("read the sample concerts")?;
    let first = concerts.iter().map(|concert| concert.event.begins).min();
    let first = first.context("find a concert in the sample")?;
    let gap_days = now.duration_since(first).as_hours() / 24 + FIRST_CONCERT_DAYS;
    let shift = jiff::Span::new().try_weeks(gap_days.div_euclid(7) + 1)?;

    let mut events = Vec::new();
    for Concert { id, description, event } in concerts {
        let day = event.day.checked_add(shift)?;
        let begins = event.zone.to_timestamp(day.to_datetime(event.time))?;
        let mut spec = EventSpec {
            name: event.name,
            description,
            category: "concert".to_owned(),
            currency: HALL_CURRENCY.to_owned(),
            prices: event.prices,
            ..spec_at(hall, begins, now_ms)?
        };
        if spec.date_ms >= now_ms + ON_SALE_DAYS * DAY_MS {
            spec.sale_start_ms = spec.date_ms - LATER_SALE_DAYS * DAY_MS;
        }
        events.push(EventDraft { id, spec });
    }
    Ok(events)
}

/// A line of the concerts' schedule, with the two columns that an import leaves out.
struct Concert {
    /// An import derives the id from the date. The sample's dates move, so a later start would duplicate its concerts.
    id: EventId,
    description: String,
    event: season::Event,
}

fn read_concerts(hall: &VenueDraft) -> anyhow::Result<Vec<Concert>> {
    let zone = rowlock_client::zones::find(HALL_ZONE).context("find the hall's time zone")?;
    let options = season::Options::new(HALL_CURRENCY);
    let schedule =
        season::import(CONCERTS, &options, |_| Ok(season::Hall::new(&hall.map, zone.clone())))?;

    let (table, (id_column, description_column)) = Table::find(CONCERTS, |headers| {
        let column = |name: &str| Mapping::default().required(headers, name, &[name]);
        Ok((column("id")?, column("description")?))
    })?;

    let mut concerts = Vec::new();
    for (event, line) in schedule.events.into_iter().zip(table.lines()) {
        let line = line?;
        concerts.push(Concert {
            id: line.cell(id_column).parse()?,
            description: line.cell(description_column).into_owned(),
            event: event.map_err(|refusal| anyhow!("{refusal}"))?,
        });
    }
    Ok(concerts)
}

/// Home games, which are invented: the next three Saturdays that are ten days away or more.
fn games(stadium: &VenueDraft, now: Timestamp, now_ms: u64) -> anyhow::Result<Vec<EventDraft>> {
    let zone = rowlock_client::zones::find(STADIUM_ZONE).context("find the stadium's time zone")?;
    let start = now
        .checked_add(SignedDuration::from_hours(10 * 24))
        .context("schedule the sample games")?;
    let saturdays = zone.to_datetime(start).date().nth_weekday(1, Weekday::Saturday)?;
    let currency = currency("TWD")?;
    let prices = rule("base=900,step=-150")?
        .prices(&stadium.map.categories, currency.as_str())
        .map_err(|error| anyhow!(error))?;
    let mut events = Vec::new();
    for game in 0..3 {
        let day = saturdays.checked_add(jiff::Span::new().try_weeks(game)?)?;
        let begins = zone.to_timestamp(day.to_datetime(Time::constant(18, 35, 0, 0)))?;
        let number = usize::try_from(game).context("number the games")?;
        let spec = EventSpec {
            name: format!("Home game {} of the sample season", game + 1),
            description: "An invented baseball game in a real stadium's seats.".to_owned(),
            category: "sports".to_owned(),
            currency: currency.as_str().to_owned(),
            prices: prices.clone(),
            max_seats_per_user: if game == 2 { GAME_SEATS_PER_USER_MAX } else { 0 },
            ..spec_at(stadium, begins, now_ms)?
        };
        let id = event_id("sample games", "home", number, stadium.id);
        events.push(EventDraft { id, spec });
    }
    Ok(events)
}

fn rule(text: &str) -> anyhow::Result<PriceRule> {
    text.parse().map_err(|error: String| anyhow!(error))
}

fn currency(text: &str) -> anyhow::Result<Currency> {
    text.parse().map_err(|error: String| anyhow!(error))
}
