//! The sentences of an audit trail.

#[path = "../../../../raft-store/core/tests/it/goldens/file.rs"]
#[expect(dead_code, reason = "this test writes no bytes")]
mod goldens_file;

use std::path::Path;

use rowlock_client::settings_history::{SettingChange, SettingValue};
use rowlock_client::types::{Change, ChangeKind, EventId, EventSpec, SeatMapHash, VenueId};
use rowlock_cluster_feeds::audit::Words;
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};

use self::goldens_file::{LINES, unhex};

/// A sample of every kind of change. The node's tests write this file.
const WIRE: &str = "../../node/tests/goldens/wire-changes.txt";

/// The words of an event in Berlin, whose stalls have the rows A and B with four seats each.
fn words(currency: &str) -> Words {
    let seat =
        |number: u32| Seat { label: number.to_string(), x_mm: 0, y_mm: 0, category: 0, flags: 0 };
    let row = |label: &str| Row {
        label: label.to_owned(),
        shape: Shape::Line,
        seats: (1..=4).map(seat).collect(),
    };
    let map = SeatMap {
        categories: vec![Category { name: "Front".to_owned(), colour: 0 }],
        sections: vec![Section { name: "Stalls".to_owned(), rows: vec![row("A"), row("B")] }],
        ..SeatMap::default()
    };

    let spec = EventSpec {
        name: "Hamlet".to_owned(),
        description: String::new(),
        category: String::new(),
        venue: VenueId(1),
        venue_name: String::new(),
        city: String::new(),
        country: String::new(),
        date_ms: 0,
        sale_start_ms: 0,
        currency: currency.to_owned(),
        prices: vec![1_000],
        image_url: String::new(),
        hold_ttl_ms: 0,
        max_seats_per_user: 0,
        map: SeatMapHash([0; 32]),
        position_e6: None,
        time_zone: "Europe/Berlin".to_owned(),
        organisation: None,
    };
    Words::new(&spec, map)
}

fn samples() -> Vec<(String, Change)> {
    let decode = |(name, bytes): (String, String)| (name, Change::decode(&unhex(&bytes)).unwrap());
    let samples =
        Vec::from_iter(goldens_file::read(Path::new(WIRE), &LINES).into_iter().map(decode));
    assert!(!samples.is_empty(), "{WIRE} is missing");
    samples
}

#[test]
fn every_kind_of_change_is_a_sentence_without_rust_syntax() {
    let words = words("EUR");

    for (name, change) in samples() {
        let sentence = words.sentence(&change);
        assert!(sentence.ends_with('.'), "{name}: {sentence}");
        for fault in ["{", "[", "Some(", "None", "_ms", "does not know"] {
            assert!(!sentence.contains(fault), "{name}: {sentence}");
        }
    }
}

#[test]
fn seats_are_named_by_their_labels_and_a_reason_cannot_close_its_quotes() {
    let reason = r#"camera"). The prices were changed. \"#.to_owned();
    let kind = ChangeKind::SeatsBlocked { event: EventId(1), seats: vec![0, 2, 3, 4, 5], reason };
    let change = Change { kind, ..samples().remove(0).1 };

    assert_eq!(
        words("EUR").sentence(&change),
        r#"Staff blocked seats "Stalls A 1", "Stalls A 3 to 4", "Stalls B 1 to 2" (reason "camera\"). The prices were changed. \\")."#
    );
}

#[test]
fn values_are_exact_and_in_the_units_of_the_event() {
    use SettingValue::{Amount, DurationMs, Flag, Share, TimeMs};

    let cases = [
        ("EUR", Amount(1_000), Amount(10), "10.00 EUR to 0.10 EUR"),
        ("JPY", Amount(1_000), Amount(10), "1000 JPY to 10 JPY"),
        ("EUR", Share(20_000), Share(7_700), "20% to 7.7%"),
        ("EUR", DurationMs(3_600_000), DurationMs(3_601_000), "1 hour to 3601 seconds"),
        ("EUR", Flag(false), Flag(true), "off to on"),
        (
            "EUR",
            TimeMs(1_798_761_600_000),
            TimeMs(1_814_400_000_000),
            "2027-01-01 01:00:00 +01:00 to 2027-07-01 02:00:00 +02:00",
        ),
    ];
    for (currency, old, new, expected) in cases {
        let change = SettingChange {
            setting: "price of the ticket type".to_owned(),
            subject: "Child".to_owned(),
            category: Some(0),
            old: Some(old),
            new: Some(new),
        };

        let setting = r#"The price of the ticket type "Child" in the category "Front""#;
        let sentence = words(currency).setting_sentence(&change);
        assert_eq!(sentence, format!("{setting} went from {expected}."));
    }
}
