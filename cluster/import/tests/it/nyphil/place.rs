//! Tests of `src/nyphil/place.rs`.

use rowlock_cluster_import::nyphil::place::{COUNTRIES, Place, STATES, find};

fn check(location: &str, city: &str, country: &str, zone: Option<&'static str>) {
    let (city, country) = (city.to_owned(), country.to_owned());
    assert_eq!(find(location), Place { city, country, zone });
}

#[test]
fn places_are_found_by_state_or_country() {
    check("Manhattan, NY", "New York", "United States", Some("America/New_York"));
    check("Vail, CO", "Vail", "United States", Some("America/Denver"));
    check("Stuttgart, W. GERMANY", "Stuttgart", "Germany", Some("Europe/Berlin"));
    check("Incheon, South Korea", "Incheon", "South Korea", Some("Asia/Seoul"));
    check("Hong Kong, CHINA", "Hong Kong", "China", Some("Asia/Shanghai"));
    check("Singapore", "Singapore", "Singapore", Some("Asia/Singapore"));
    check("Atlantis", "Atlantis", "Atlantis", None);
}

#[test]
fn every_zone_is_one_that_is_known() {
    let zones = STATES.iter().map(|row| row.1).chain(COUNTRIES.iter().map(|row| row.2));
    for zone in zones {
        rowlock_client::zones::find(zone).expect(zone);
    }
}
