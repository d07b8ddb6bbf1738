//! Tests of `src/money/treasury/mod.rs`.

use api_base::time;
use rowlock_api_server_app::money::treasury::Period;

#[test]
fn period_has_whole_days_of_its_time_zone() {
    let day = || Some("2027-03-28".to_owned());
    let period = Period { from: day(), to: day(), time_zone: "Europe/Vienna".to_owned() };
    let day_of = |text| period.day_of(time::parse(text).unwrap());
    // The clocks change that day.
    assert_eq!(day_of("2027-03-27T22:59:59Z"), None);
    assert_eq!(day_of("2027-03-27T23:00:00Z"), day());
    assert_eq!(day_of("2027-03-28T21:59:59Z"), day());
    assert_eq!(day_of("2027-03-28T22:00:00Z"), None);
}
