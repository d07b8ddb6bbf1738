//! Tests of `src/sample.rs`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use rowlock_client::plan::companion::Companion;
use rowlock_client::plan::pretix;
use rowlock_cluster_import::hall;
use rowlock_cluster_import::sample::{DAY_MS, Sample, drafts};
use sha2::{Digest as _, Sha256};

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

/// With any other id, a playground that 0.3.0 has filled would get that event a second time.
#[test]
fn ids_are_those_of_released_programs_on_any_day() {
    let released = "c3df6b07d077d42a8adb7278e6fbe5c069cc536adb522c0f87881ce7032937bf";
    for now in ["2026-01-01T00:00:00Z", "2029-06-01T00:00:00Z"] {
        let ids: BTreeSet<_> = sample(now).events.iter().map(|it| it.id.to_string()).collect();
        assert_eq!(ids.len(), 51);

        let listed = Vec::from_iter(ids).join(" ");
        assert_eq!(hex::encode(Sha256::digest(listed.as_bytes())), released, "{listed}");
    }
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
    let begins = |index: usize| {
        let date_ms = sample.events[index].spec.date_ms;
        let begins = Timestamp::from_millisecond(date_ms.cast_signed()).expect("a time");
        zone.to_datetime(begins).to_string()
    };

    // The schedule has Thursday, 12 September 2024, and Friday, 20 December. Both move by 117 weeks, and across a
    // change of the clocks.
    assert_eq!(begins(0), "2026-12-10T19:30:00");
    assert_eq!(begins(33), "2027-03-19T19:30:00");
}

#[test]
fn concert_has_the_name_prices_and_description_of_its_line() {
    let sample = sample("2026-11-24T21:00:00Z");
    let concert = &sample.events[4];

    assert_eq!(concert.id.to_string(), "evt-1qh856c205j5qyzcx1q5hzwv6w");
    assert_eq!(concert.spec.name, "Williams: Jaws");
    assert_eq!(concert.spec.currency, "USD");
    assert_eq!(concert.spec.prices, [14_500, 9_500, 6_200, 11_000]);
    assert_eq!(
        Vec::from_iter(concert.spec.description.lines()),
        [
            "New York Philharmonic, season 2024-25 (Non-Subscription)",
            "Conductor: Anthony Parnther",
            "John Williams: Jaws"
        ]
    );
}
