//! Tests of `src/hall.rs`.

use rowlock_cluster_import::hall::{
    HALL_SEATS_MAX, LOAD_SEATS_MAX, draw, draw_for_load, row_label,
};

#[test]
fn largest_hall_of_a_workload_is_a_valid_map() {
    let map = draw_for_load(LOAD_SEATS_MAX).expect("a hall");
    assert_eq!(map.seat_count(), 100_000);
    map.encode().expect("a valid map");
}

#[test]
fn a_hall_has_the_seats_that_were_asked_for() {
    for seats in [1, 7, 199, 200, 800, 2_738, HALL_SEATS_MAX] {
        let map = draw(seats).expect("a hall");
        assert_eq!(map.seat_count(), seats as usize);
        map.encode().expect("a valid map");
        let inside = |at: i32, size: u32| u32::try_from(at).is_ok_and(|at| at < size);
        for (_, _, _, seat) in map.seats() {
            assert!(inside(seat.x_mm, map.width_mm), "{seat:?}");
            assert!(inside(seat.y_mm, map.height_mm), "{seat:?}");
        }
    }
    assert_eq!(draw(0), None);
    assert_eq!(draw(HALL_SEATS_MAX + 1), None);
}

#[test]
fn rows_are_called_like_columns_of_a_sheet() {
    let labels: Vec<_> = [0, 25, 26, 51, 52].map(row_label).to_vec();
    assert_eq!(labels, ["A", "Z", "AA", "AZ", "BA"]);
}
