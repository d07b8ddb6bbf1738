//! Converts the events of a schedule to drafts: with a venue, and the operator's terms of sale.
//!
//! Pure: it gets the existing venues, and returns those that have to be made.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rowlock_client::plan::season;
use rowlock_client::types::EventSpec;
use rowlock_proto::VenueId;

use super::currency::Currency;
use super::draft::{EventDraft, VenueDetails, VenueDraft};
use super::sale::SaleRule;
use super::venue_rule::{Seating, VenueRule};
use super::{Refused, hall};

/// An operator's settings for events, which the schedule does not have.
#[derive(Clone, Debug)]
pub struct Terms {
    pub venues: VenueRule,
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

/// Returns drafts of `events`. Those with problems are among the refused.
pub fn drafts(
    events: &[season::Event],
    terms: &Terms,
    existing: &BTreeMap<VenueId, VenueDraft>,
    now_ms: u64,
) -> Drafts {
    let mut drafts = Drafts::default();
    // Drawn halls are kept: drawing one costs more than a look-up, and most events are in few of them.
    let mut drawn: BTreeMap<&str, VenueDraft> = BTreeMap::new();

    for event in events {
        let venue = match terms.venues.seating(&event.hall) {
            Some(Seating::Drawn { seats }) => match drawn.entry(event.hall.as_str()) {
                Entry::Occupied(entry) => Ok(&*entry.into_mut()),
                Entry::Vacant(entry) => draw(event, seats).map(|venue| &*entry.insert(venue)),
            },
            Some(Seating::Existing(id)) => {
                existing.get(&id).ok_or_else(|| format!("there is no venue {id}"))
            }
            None => Err(format!("--map-by-venue has no entry for '{}'", event.hall)),
        };

        match venue.and_then(|venue| event_draft(event, terms, venue, now_ms)) {
            Ok(draft) => drafts.events.push(draft),
            Err(reason) => {
                drafts.refused.push(Refused { what: format!("line {}", event.line), reason });
            }
        }
    }

    drafts.venues = drawn.into_values().map(|venue| (venue.id, venue)).collect();
    drafts
}

fn draw(event: &season::Event, seats: u32) -> Result<VenueDraft, String> {
    let map = hall::draw(seats).ok_or_else(|| format!("can't generate a hall of {seats} seats"))?;
    let details = VenueDetails {
        name: event.hall.clone(),
        time_zone: event.zone.iana_name().unwrap_or_default().to_owned(),
        ..VenueDetails::default()
    };
    VenueDraft::new(details, map).map_err(|error| error.to_string())
}

fn event_draft(
    event: &season::Event,
    terms: &Terms,
    venue: &VenueDraft,
    now_ms: u64,
) -> Result<EventDraft, String> {
    let date_ms = u64::try_from(event.begins.as_millisecond())
        .map_err(|_| "events before 1970 can't be imported; correct the date".to_owned())?;
    let spec = EventSpec {
        name: event.name.clone(),
        description: String::new(),
        category: terms.category.clone(),
        venue: venue.id,
        venue_name: venue.doc.name.clone(),
        city: venue.doc.city.clone(),
        country: venue.doc.country.clone(),
        date_ms,
        sale_start_ms: terms.sale_start.start_ms(date_ms, &venue.doc.time_zone, now_ms)?,
        currency: terms.currency.as_str().to_owned(),
        prices: event.prices.clone(),
        image_url: String::new(),
        hold_ttl_ms: terms.hold_ttl_ms,
        max_seats_per_user: terms.seats_per_user_max,
        map: venue.doc.map,
        position_e6: venue.doc.position_e6,
        time_zone: venue.doc.time_zone.clone(),
        organisation: None,
    };
    Ok(EventDraft { id: event.id(venue.id, None), spec })
}
