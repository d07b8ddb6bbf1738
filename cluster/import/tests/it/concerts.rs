//! Tests of `src/concerts.rs`.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::plan::season;
use rowlock_cluster_import::concerts::{Terms, drafts};
use rowlock_cluster_import::draft::{VenueDetails, VenueDraft, event_id};
use rowlock_cluster_import::nyphil::Concert;
use rowlock_cluster_import::{Refused, hall};
use rowlock_proto::VenueId;

fn concert(number: usize, venue: &str) -> Concert {
    Concert {
        programme: "p-1".to_owned(),
        number,
        place: format!("concert {number} of programme p-1"),
        name: "Beethoven".to_owned(),
        description: String::new(),
        venue: venue.to_owned(),
        city: "New York".to_owned(),
        country: "United States".to_owned(),
        begins: "2030-01-02T20:00:00Z".parse().expect("a time"),
        day: "2030-01-02".parse().expect("a day"),
        time_zone: "America/New_York".to_owned(),
        time_unknown: false,
        listed: None,
    }
}

fn terms(venues: &str, prices: &str) -> Terms {
    Terms {
        venues: venues.parse().expect("a rule"),
        prices: Some(prices.parse().expect("a rule")),
        currency: "USD".parse().expect("a currency"),
        sale_start: "90d-before".parse().expect("a rule"),
        hold_ttl_ms: 600_000,
        seats_per_user_max: 0,
        category: "concert".to_owned(),
    }
}

#[test]
fn a_hall_is_drawn_once_for_each_venue() {
    let concerts = [concert(0, "A"), concert(1, "A"), concert(2, "B"), concert(3, "C")];
    let terms = terms("A=300;B=100", "base=80,step=-15");
    let drafts = drafts(&concerts, &terms, &BTreeMap::new(), 0).expect("right rules");
    let seats: Vec<_> = drafts.venues.values().map(|venue| venue.doc.capacity).collect();
    assert_eq!(seats.iter().sum::<u32>(), 400);
    let prices: Vec<_> = drafts.events.iter().map(|event| event.spec.prices.as_slice()).collect();
    assert_eq!(prices, [&[8_000, 6_500, 5_000][..], &[8_000, 6_500, 5_000], &[8_000]]);
    let ids: BTreeSet<_> = drafts.events.iter().map(|event| event.id).collect();
    assert_eq!(ids.len(), 3);
    let refused: Vec<_> = drafts.refused.iter().map(Refused::to_string).collect();
    assert_eq!(refused, ["concert 3 of programme p-1: --map-by-venue has no entry for 'C'"]);
    for event in &drafts.events {
        assert_eq!(event.spec.map, drafts.venues[&event.spec.venue].doc.map);
        assert_eq!(event.spec.date_ms - event.spec.sale_start_ms, 90 * 24 * 3_600_000);
    }
}

#[test]
fn rule_for_an_unknown_name_is_refused() {
    let check = |venues: &str, prices: &str, expected: &str| {
        let error = drafts(&[concert(0, "A")], &terms(venues, prices), &BTreeMap::new(), 0)
            .expect_err("a wrong rule");
        assert_eq!(error, expected);
    };
    check(
        "*=300",
        "Parkett=120,*=40",
        "no seat map has a category 'Parkett'; there are Balcony, Gallery, Stalls",
    );
    let venue = VenueId(5);
    check(&format!("*={venue}"), "*=40", &format!("there is no venue {venue}"));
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
    let terms = terms(&format!("*={id}"), "Stalls=1.5");
    let drafts = drafts(&[concert(0, "A")], &terms, &existing, 0).expect("right rules");
    assert!(drafts.venues.is_empty());
    let spec = &drafts.events[0].spec;
    assert_eq!((spec.venue_name.as_str(), spec.city.as_str()), ("Ours", "Here"));
    assert_eq!(spec.prices, [150]);
}

#[test]
fn event_of_a_season_keeps_the_id_that_released_programs_gave_it() {
    let hall = season::Hall::new(&hall::draw(10).expect("a hall"), jiff::tz::TimeZone::UTC);
    let text = "date,time,name,price\n2027-03-27,19:30,Gala,20\n";
    let import = season::import(text, &season::Options::new("EUR"), |_| Ok(hall.clone()));
    let event = import.expect("a table").events.remove(0).expect("an event");
    let released = event_id("nyphil", "season 2027-03-27 19:30:00 Gala", 0, VenueId(7));
    assert_eq!(event.id(VenueId(7), None), released);
}
