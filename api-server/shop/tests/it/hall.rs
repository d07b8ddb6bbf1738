use api_app::availability::Availability;
use api_app::layout::Layout;
use api_http::gzip;
use flate2::Compression;
use rowlock_api_server_shop::browse::hall::{Numbers, delta_encode, to_json};
use rowlock_client::types::SeatState;
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};

/// Builds an arena of 20,000 seats in arcs, spaced as regularly as in a real arena.
fn sample_arena() -> SeatMap {
    let seat = |row: u32, place: u32| {
        let (row, place) = (f64::from(row), f64::from(place));
        let (angle, radius) = (place / 125.0 * std::f64::consts::TAU, 20_000.0 + row * 850.0);
        #[expect(clippy::cast_possible_truncation, reason = "a hall is small")]
        let at = |factor: f64| (factor * radius) as i32 + 90_000;
        (at(angle.cos()), at(angle.sin()))
    };
    let rows = |section: u32| {
        (0..40).map(move |row| Row {
            label: (row + 1).to_string(),
            shape: Shape::Line,
            seats: (0..25)
                .map(|place| {
                    let (x_mm, y_mm) = seat(row, section % 5 * 25 + place);
                    let category = u8::from(row > 20);
                    let label = (place + 1).to_string();
                    Seat { label, x_mm, y_mm, category, flags: 0 }
                })
                .collect(),
        })
    };
    let section =
        |number: u32| Section { name: format!("Block {number}"), rows: rows(number).collect() };
    let category = |name: &str| Category { name: name.to_owned(), colour: 0x0033_6699 };
    SeatMap {
        width_mm: 180_000,
        height_mm: 180_000,
        focus_mm: Some((90_000, 90_000)),
        categories: vec![category("Lower"), category("Upper")],
        sections: (0..20).map(section).collect(),
        areas: Vec::new(),
    }
}

#[test]
fn a_map_of_20000_seats_is_small() {
    let layout = Layout::new(sample_arena());
    assert_eq!(layout.map.seat_count(), 20_000);
    let packed = gzip::compress(&to_json(&layout).unwrap(), Compression::best()).len();
    assert!(packed < 120_000, "{packed}");
}

#[test]
fn regular_seat_numbers_are_encoded_as_start_and_step() {
    let of = |labels: &[&'static str]| Numbers::of(labels.to_vec());
    assert_eq!(of(&["7"]), Numbers::Counted(7, 1));
    assert_eq!(of(&["9", "7", "5"]), Numbers::Counted(9, -2));
    for named in [&["1", "2", "4"][..], &["01", "02"], &["A1"], &[]] {
        assert_eq!(of(named), Numbers::Named(named.to_vec()));
    }
}

#[test]
fn positions_are_delta_encoded() {
    assert_eq!(delta_encode([1_000, 1_500, 1_495, -20].into_iter()), [100, 50, -1, -151]);
}

#[test]
fn availability_counts_by_section_and_category_and_has_a_bit_for_each_seat() {
    let layout = Layout::new(sample_arena());
    let mut states = vec![SeatState::Available; 20_000];
    for (seat, state) in [(0, SeatState::Held), (9, SeatState::Sold), (1_999, SeatState::Blocked)] {
        states[seat] = state;
    }
    let available = Availability::of(&layout, &states);
    assert_eq!(available.by_section[..3], [998, 999, 1_000]);
    assert_eq!(Vec::from_iter(available.by_category), [(0, 10_498), (1, 9_499)]);
    // The bytes fe, fd and ff.
    assert!(available.bitmap.starts_with("/v3/") && available.bitmap.len() == 3_336);
}
