//! Tests of `src/sample.rs`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::civil::Weekday;
use rowlock_client::plan::companion::Companion;
use rowlock_client::plan::pretix;
use rowlock_cluster_import::hall;
use rowlock_cluster_import::sample::{DAY_MS, Sample, drafts, shifted_concerts};

fn sample(now: &str) -> Sample {
    drafts(now.parse().expect("a time")).expect("a right sample")
}

#[test]
fn the_sample_is_ahead_of_the_day_it_is_loaded() {
    for now in ["2025-01-01T00:00:00Z", "2026-11-24T21:00:00Z", "2031-07-15T12:00:00Z"] {
        let sample = sample(now);
        let now_ms = now.parse::<Timestamp>().expect("a time").as_millisecond().cast_unsigned();
        assert_eq!(sample.venues[0].doc.capacity, 1_324);
        assert_eq!(sample.venues[1].doc.capacity, 12_851);
        assert_eq!(sample.events.len(), 51);
        let ahead = sample.events.iter().map(|event| event.spec.date_ms);
        assert!(ahead.min().expect("events") > now_ms + 10 * DAY_MS, "{now}");
        let on_sale = |venue: usize| {
            let id = sample.venues[venue].id;
            let at = sample.events.iter().filter(move |event| event.spec.venue == id);
            at.filter(|event| event.spec.sale_start_ms < now_ms).count()
        };
        assert!(on_sale(0) >= 20, "concerts on sale");
        assert!(on_sale(0) < 34, "concerts to come");
        assert_eq!(on_sale(1), 3, "games on sale");
        assert_eq!(on_sale(2), 14, "the theatre's events");
    }
}

#[test]
fn ids_do_not_depend_on_the_day() {
    let ids =
        |now: &str| -> BTreeSet<_> { sample(now).events.iter().map(|event| event.id).collect() };
    let first = ids("2026-01-01T00:00:00Z");
    assert_eq!(first.len(), 51);
    assert_eq!(first, ids("2029-06-01T00:00:00Z"));
}

#[test]
fn every_shipped_plan_is_the_same_map_after_its_export() {
    let sample = sample("2026-11-24T21:00:00Z");
    for map in sample.venues[..2].iter().map(|venue| &venue.map) {
        let export = pretix::export("Hall", map).expect("a map that can be written");
        // The format has whole units, and the stadium's size is not a whole number of them.
        let size = ["the last millimetres of its size"];
        assert!(
            export.dropped.iter().all(|it| size.contains(&it.as_str())),
            "{:?}",
            export.dropped
        );
        let companion = Companion::parse(&export.companion).expect("its companion");
        let again = pretix::parse_with(&export.plan, Some(&companion)).expect("the plan").map;
        assert_eq!(again.encode(), map.encode(), "the bytes that the hash is of");
    }
    // An export is read again before it is given away.
    for hall in [7, 800, 2_738].map(|seats| hall::draw(seats).expect("a hall")) {
        let export = pretix::export("Hall", &hall).expect("a map that can be written");
        assert_eq!(
            export.dropped.last().map(String::as_str),
            Some("that the seats at the front are the best")
        );
        assert!(export.dropped.len() <= 2, "{:?}", export.dropped);
    }
    let stage = sample.venues[0].map.focus_mm;
    assert_eq!(stage, Some((22_140, 5_400)), "where the hall's plan says Stage");
}

#[test]
fn concerts_keep_their_weekday_and_hour() {
    let zone = rowlock_client::zones::find("America/New_York").expect("a zone");
    let sample = sample("2026-11-24T21:00:00Z");
    let first = sample.events.iter().map(|event| event.spec.date_ms).min().expect("events");
    let first = Timestamp::from_millisecond(first.cast_signed()).expect("a time");
    let concerts = shifted_concerts("2026-11-24T21:00:00Z".parse().expect("a time"));
    let concerts = concerts.expect("concerts");
    assert!(concerts.iter().any(|concert| concert.begins >= first));
    // 12 September 2024, 7:30 in the evening, was a Thursday.
    let opening = zone.to_datetime(concerts[0].begins);
    assert_eq!(opening.weekday(), Weekday::Thursday);
    assert_eq!((opening.hour(), opening.minute()), (19, 30));
}
