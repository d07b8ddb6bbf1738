//! Tests of `src/venue_rule.rs`.

use rowlock_cluster_import::venue_rule::{Seating, VenueRule};
use rowlock_proto::ids::VenueId;

#[test]
fn named_rule_takes_precedence_over_the_wildcard() {
    let venue = VenueId(7);
    let rule: VenueRule = format!("Hall, The=2200; Park={venue};*=300").parse().expect("a rule");
    assert_eq!(rule.seating("Hall, The"), Some(Seating::Drawn { seats: 2_200 }));
    assert_eq!(rule.seating("Park"), Some(Seating::Existing(venue)));
    assert_eq!(rule.seating("Elsewhere"), Some(Seating::Drawn { seats: 300 }));
    assert_eq!(rule.existing().collect::<Vec<_>>(), [venue]);
    let only: VenueRule = "Park=10".parse().expect("a rule");
    assert_eq!(only.seating("Elsewhere"), None);
    for wrong in ["", "Park", "Park=0", "Park=20001", "Park=-1", "Park=x", "A=1;A=2"] {
        wrong.parse::<VenueRule>().expect_err(wrong);
    }
}
