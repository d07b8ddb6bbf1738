//! Previews of seating plans before a venue is created from them.

use serde_json::{Value, json};

use crate::harness::{Server, venue_body};

const LIST: &str =
    "Block;Reihe;Platz;Kategorie\nParkett;1;1;A\nParkett;1;2;A\nParkett;2;1;B\nRang;1;1;B\n";

/// The usual venue with other places.
fn venue(members: Value) -> Value {
    let mut body = venue_body();
    body.as_object_mut().unwrap().remove("seatMap");
    body.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
    body
}

#[tokio::test]
async fn seat_list_is_previewed_and_then_creates_venue() {
    let server = Server::new();
    let body = venue(json!({"seatList": LIST}));
    let seen = http!(server, "organiser" POST "/venues?dryRun=true" with body
        => 200, .columns == {"category": "Kategorie", "row": "Reihe", "seat": "Platz", "section": "Block"},
           .seatMap.sections[0].name == "Parkett", .bestRows len 3);
    http!(server, "organiser" GET "/venues" => .total == 0);

    let made = http!(server, "organiser" POST "/venues" with body => 201, .capacity == 4);
    http!(server, anyone GET "/venues/{made}/seat-map" => json == seen.at("/seatMap"));
}

#[tokio::test]
async fn plan_needs_exactly_one_format_and_errors_name_the_field() {
    let server = Server::new();
    http!(server, "organiser" POST "/venues" with venue(json!({})) => 400 "malformed", .field == "seatMap");
    http!(server, "organiser" POST "/venues" {..venue_body(), "seatList": LIST} => 422 "invalid");
    let bad = venue(json!({"seatList": "Block;Reihe;Platz\nParkett;1;1\nParkett;1;1\n"}));
    http!(server, "organiser" POST "/venues?dryRun=true" with bad => 422 "seat-map-invalid", .field == "seatList");
    http!(server, "alice" POST "/venues?dryRun=true" with venue(json!({"seatList": LIST})) => 403 "not-allowed");
}

/// A venue with a seat list as the libraries write it. Each label names a section, its row, its seat and its category.
fn venue_of_labels(labels: &[&str]) -> Value {
    let mut list = "section,row,seat,category,capacity\n".to_owned();
    for label in labels {
        let cell = format!("\"{}\",", label.replace('"', "\"\""));
        list.push_str(&cell.repeat(4));
        list.push_str("\"\"\n");
    }
    venue(json!({"seatList": list}))
}

#[tokio::test]
async fn verbatim_seat_list_keeps_labels_that_have_a_meaning_in_spreadsheets() {
    let server = Server::new();
    let labels = [
        "1-2", "12-Jan", "007", "1.0", "1e+05", "None", "#REF!", "=\"7\"", "Ａ列", "A  B", "Box",
        "box",
    ];
    let body = venue_of_labels(&labels);
    http!(server, "organiser" POST "/venues" with body => 422 "seat-map-invalid");

    let made =
        http!(server, "organiser" POST "/venues?verbatim=true" with body => 201, .capacity == 12);
    let map = http!(server, anyone GET "/venues/{made}/seat-map" => 200);
    for field in ["name", "rows/0/label", "rows/0/seats/0/seatNumber", "rows/0/seats/0/category"] {
        assert_eq!(map.texts(&format!("/sections/*/{field}")), labels, "{field}");
    }
}

#[tokio::test]
async fn verbatim_seat_list_refuses_empty_unprintable_and_repeated_labels() {
    let server = Server::new();
    let empty = venue(json!({"seatList": "section,row,seat,category,capacity\nA,A,\" \",A,\n"}));
    for body in [empty, venue_of_labels(&["A", "B\tC"]), venue_of_labels(&["A", "A "])] {
        http!(server, "organiser" POST "/venues?verbatim=true" with body => 422 "seat-map-invalid");
    }
}

#[tokio::test]
async fn p4_venue_that_is_repeated_as_verbatim_stays_the_first_one() {
    let server = Server::new();
    let body = venue_of_labels(&["Stalls", "1.0"]);
    let made = http!(server, "organiser" POST "/venues" key "k" with body => 201);

    http!(server, "organiser" POST "/venues?verbatim=true" key "k" with body => 201, .id == made.id());
    http!(server, anyone GET "/venues/{made}/seat-map" => .sections[*].name == ["Stalls", "1"]);
}

#[tokio::test]
async fn refused_seat_list_names_its_headers_and_is_read_with_the_desks_rules() {
    let server = Server::new();
    let list = "Wing,Tier,Chair,Wheelchair\nEast,A,1,ask\n";
    http!(server, "organiser" POST "/venues?dryRun=true" with venue(json!({"seatList": list}))
        => 422 "seat-map-invalid", .headers == ["Wing", "Tier", "Chair", "Wheelchair"]);

    let columns = r#""section=Wing","row=Tier","seat=Chair","ignore=Tier","ignore=Wheelchair""#;
    http!(server, "organiser" POST "/venues?dryRun=true" with venue(json!({"seatList": list, "columns": columns}))
        => 200, .columns.row == "Tier", .columns.wheelchair == null);
}

#[tokio::test]
async fn seat_list_out_of_order_is_sorted_with_a_note_or_refused() {
    let server = Server::new();
    let list = |seats: &[u32]| {
        let lines = String::from_iter(seats.iter().map(|seat| format!("Stalls,A,{seat}\n")));
        venue(json!({"seatList": format!("section,row,seat\n{lines}")}))
    };

    let made = http!(server, "organiser" POST "/venues" with list(&[10, 11, 7, 8, 9]) => 201, has "were sorted");
    let map = http!(server, anyone GET "/venues/{made}/seat-map" => 200);
    assert_eq!(map.texts("/sections/0/rows/0/seats/*/seatNumber"), ["7", "8", "9", "10", "11"]);

    http!(server, "organiser" POST "/venues" with list(&[1, 3, 5, 2, 4, 6])
        => 422 "seat-map-invalid", has "which seats are neighbours");
    let both =
        venue(json!({"seatList": LIST, "columns": "category=Block", "categoryBy": "single"}));
    http!(server, "organiser" POST "/venues" with both => 422, .field == "categoryBy");
}
