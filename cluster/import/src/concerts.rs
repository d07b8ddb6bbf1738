//! Converts concerts of a catalogue to our events: with seats, prices and the start of sales.
//!
//! Pure: it gets the existing venues, and returns those that have to be made.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::plan::prices::PriceRule;
use rowlock_client::types::EventSpec;
use rowlock_proto::VenueId;

use super::currency::Currency;
use super::draft::{EventDraft, VenueDetails, VenueDraft, event_id};
use super::nyphil::Concert;
use super::sale::SaleRule;
use super::venue_rule::{Seating, VenueRule};
use super::{Refused, hall};

/// An operator's settings for events, which the catalogue does not have.
#[derive(Clone, Debug)]
pub struct Terms {
    pub venues: VenueRule,
    /// `None` if each concert has its own.
    pub prices: Option<PriceRule>,
    pub currency: Currency,
    pub sale_start: SaleRule,
    pub hold_ttl_ms: u64,
    /// 0: no limit.
    pub seats_per_user_max: u32,
    /// Category of the events in search.
    pub category: String,
}

/// Venues and events to put in place.
#[derive(Debug, Default)]
pub struct Drafts {
    /// Venues to make, by id.
    pub venues: BTreeMap<VenueId, VenueDraft>,
    pub events: Vec<EventDraft>,
    pub refused: Vec<Refused>,
}

/// The namespace of the ids of these events.
const CATALOGUE: &str = "nyphil";

/// Returns drafts of `concerts`. Fails if a rule itself is wrong; concerts with problems are among the refused.
pub fn drafts(
    concerts: &[Concert],
    terms: &Terms,
    existing: &BTreeMap<VenueId, VenueDraft>,
    now_ms: u64,
) -> Result<Drafts, String> {
    let mut drafts = Drafts::default();
    let mut categories = BTreeSet::new();
    // Drawn halls are kept: drawing one costs more than a look-up, and most concerts are in few of them.
    let mut drawn: BTreeMap<(&str, &str), VenueDraft> = BTreeMap::new();
    for concert in concerts {
        let place = (concert.venue.as_str(), concert.city.as_str());
        let venue = match terms.venues.seating(&concert.venue) {
            Some(Seating::Drawn { seats }) => match drawn.entry(place) {
                Entry::Occupied(entry) => Ok(&*entry.into_mut()),
                Entry::Vacant(entry) => draw(concert, seats).map(|venue| &*entry.insert(venue)),
            },
            Some(Seating::Existing(id)) => match existing.get(&id) {
                Some(venue) => Ok(venue),
                None => return Err(format!("there is no venue {id}")),
            },
            None => Err(format!("--map-by-venue has no entry for '{}'", concert.venue)),
        };
        let draft = venue.and_then(|venue| {
            categories.extend(venue.map.categories.iter().map(|category| category.name.clone()));
            event(concert, terms, venue, now_ms)
        });
        match draft {
            Ok(draft) => drafts.events.push(draft),
            Err(reason) => drafts.refused.push(Refused { what: concert.place.clone(), reason }),
        }
    }
    drafts.venues = drawn.into_values().map(|venue| (venue.id, venue)).collect();
    let unknown: Vec<_> = terms
        .prices
        .iter()
        .flat_map(PriceRule::names)
        .filter(|&name| !categories.contains(name))
        .collect();
    if !concerts.is_empty() && !unknown.is_empty() {
        return Err(format!(
            "no seat map has a category '{}'; there are {}",
            unknown.join("' or '"),
            categories.into_iter().collect::<Vec<_>>().join(", ")
        ));
    }
    Ok(drafts)
}

fn draw(concert: &Concert, seats: u32) -> Result<VenueDraft, String> {
    let map = hall::draw(seats).ok_or_else(|| format!("can't generate a hall of {seats} seats"))?;
    let details = VenueDetails {
        name: concert.venue.clone(),
        city: concert.city.clone(),
        country: concert.country.clone(),
        time_zone: concert.time_zone.clone(),
        ..VenueDetails::default()
    };
    VenueDraft::new(details, map).map_err(|error| error.to_string())
}

fn event(
    concert: &Concert,
    terms: &Terms,
    venue: &VenueDraft,
    now_ms: u64,
) -> Result<EventDraft, String> {
    let date_ms = u64::try_from(concert.begins.as_millisecond()).map_err(|_| {
        "concerts before 1970 can't be imported: move them with --shift-years".to_owned()
    })?;
    let (id, prices) = match (&concert.listed, &terms.prices) {
        (Some(listed), _) => (listed.id(venue.id, None), listed.prices.clone()),
        (None, Some(rule)) => (
            event_id(CATALOGUE, &concert.programme, concert.number, venue.id),
            rule.prices(&venue.map.categories, terms.currency.as_str())?,
        ),
        (None, None) => return Err("the event has no prices: set them with --prices".to_owned()),
    };
    let spec = EventSpec {
        name: concert.name.clone(),
        description: concert.description.clone(),
        category: terms.category.clone(),
        venue: venue.id,
        venue_name: venue.doc.name.clone(),
        city: venue.doc.city.clone(),
        country: venue.doc.country.clone(),
        date_ms,
        sale_start_ms: terms.sale_start.start_ms(date_ms, &venue.doc.time_zone, now_ms)?,
        currency: terms.currency.as_str().to_owned(),
        prices,
        image_url: String::new(),
        hold_ttl_ms: terms.hold_ttl_ms,
        max_seats_per_user: terms.seats_per_user_max,
        map: venue.doc.map,
        position_e6: venue.doc.position_e6,
        time_zone: venue.doc.time_zone.clone(),
        organisation: None,
    };
    Ok(EventDraft { id, spec, map_bytes: venue.map_bytes.clone() })
}
