//! Tests of `src/schedule.rs`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;
use rowlock_client::plan::season;
use rowlock_cluster_import::draft::{VenueDetails, VenueDraft, event_id};
use rowlock_cluster_import::schedule::{Terms, drafts};
use rowlock_cluster_import::{Refused, hall};
use rowlock_proto::VenueId;

/// Returns the events of a table whose halls all have one category.
fn events(table: &str) -> Vec<season::Event> {
    let hall = season::Hall::new(&hall::draw(10).expect("a hall"), TimeZone::UTC);
    let import = season::import(table, &season::Options::new("USD"), |_| Ok(hall.clone()));
    import.expect("a table").events.into_iter().map(|line| line.expect("an event")).collect()
}

fn terms(venues: &str) -> Terms {
    Terms {
        venues: venues.parse().expect("a rule"),
        currency: "USD".parse().expect("a currency"),
        sale_start: "90d-before".parse().expect("a rule"),
        hold_ttl_ms: 600_000,
        seats_per_user_max: 0,
        category: "concert".to_owned(),
    }
}

#[test]
fn a_hall_is_drawn_once_for_each_venue() {
    let events = events(
        "date,time,name,hall,price\n\
         2030-01-02,20:00,Gala,A,80\n\
         2030-01-03,20:00,Gala,A,80\n\
         2030-01-02,20:00,Gala,B,80\n\
         2030-01-02,20:00,Gala,C,80\n",
    );
    let drafts = drafts(&events, &terms("A=150;B=100"), &BTreeMap::new(), 0);

    let seats: u32 = drafts.venues.values().map(|venue| venue.doc.capacity).sum();
    assert_eq!(seats, 250);
    let ids: BTreeSet<_> = drafts.events.iter().map(|event| event.id).collect();
    assert_eq!(ids.len(), 3);
    let refused: Vec<_> = drafts.refused.iter().map(Refused::to_string).collect();
    assert_eq!(refused, ["line 5: --map-by-venue has no entry for 'C'"]);
    for event in &drafts.events {
        assert_eq!(event.spec.map, drafts.venues[&event.spec.venue].doc.map);
        assert_eq!(event.spec.date_ms - event.spec.sale_start_ms, 90 * 24 * 3_600_000);
    }
}

#[test]
fn existing_venue_provides_seats_and_location() {
    let map = hall::draw(10).expect("a hall");
    let details = VenueDetails {
        name: "Ours".to_owned(),
        city: "Here".to_owned(),
        ..VenueDetails::default()
    };
    let venue = VenueDraft::new(details, map).expect("a valid map");
    let id = venue.id;
    let existing = BTreeMap::from([(id, venue)]);

    let events = events("date,time,name,price\n2030-01-02,20:00,Gala,1.50\n");
    let drafts = drafts(&events, &terms(&format!("*={id}")), &existing, 0);

    assert!(drafts.venues.is_empty());
    let spec = &drafts.events[0].spec;
    assert_eq!((spec.venue_name.as_str(), spec.city.as_str()), ("Ours", "Here"));
    assert_eq!(spec.prices, [150]);
}

#[test]
fn event_of_a_season_keeps_the_id_that_released_programs_gave_it() {
    let events = events("date,time,name,price\n2027-03-27,19:30,Gala,20\n");
    let released = event_id("nyphil", "season 2027-03-27 19:30:00 Gala", 0, VenueId(7));
    assert_eq!(events[0].id(VenueId(7), None), released);
}
