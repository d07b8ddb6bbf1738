//! Tests of `src/draft.rs`.

use rowlock_cluster_import::draft::{VenueDetails, VenueDraft, degrees_e6, digest, event_id};
use rowlock_cluster_import::hall;

fn venue(name: &str, seats: u32) -> VenueDraft {
    let details =
        VenueDetails { name: name.to_owned(), city: "Here".to_owned(), ..VenueDetails::default() };
    VenueDraft::new(details, hall::draw(seats).expect("a hall")).expect("a valid map")
}

#[test]
fn ids_are_made_from_content() {
    let hall = venue("Hall", 300);
    assert_eq!(hall.id, venue("Hall", 300).id);
    assert_ne!(hall.id, venue("Hall", 301).id);
    assert_ne!(hall.id, venue("Haus", 300).id);
    assert_eq!(hall.doc.capacity, 300);
    let event = |source, number| event_id("test", source, number, hall.id);
    assert_eq!(event("p-1", 0), event("p-1", 0));
    assert_ne!(event("p-1", 0), event("p-1", 1));
    assert_ne!(event("p-1", 0), event("p-2", 0));
    // Moving a letter from one part to the next is another list of parts.
    assert_ne!(digest("d", &[b"ab", b"c"]), digest("d", &[b"a", b"bc"]));
}

#[test]
fn degrees_become_millionths() {
    assert_eq!(degrees_e6("25.000463", 90), Ok(25_000_463));
    assert_eq!(degrees_e6("-73.98", 180), Ok(-73_980_000));
    assert_eq!(degrees_e6("121.20012345", 180), Ok(121_200_123));
    for wrong in ["", "-", "91", "90.000001", "1e1", "x", ".5", "5.", "+5", "--5"] {
        degrees_e6(wrong, 90).expect_err(wrong);
    }
}
