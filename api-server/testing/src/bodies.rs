//! The usual venue and event of tests, as bodies of requests.

use serde_json::{Value, json};

/// Returns `body` with the members of `changes` in place of its own.
pub fn changed(mut body: Value, changes: &Value) -> Value {
    body.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    body
}

/// A venue whose hall has a floor for four people to stand on.
pub fn venue_with_floor() -> Value {
    let mut body = venue_body();
    body["seatMapCompanion"] = json!({
        "version": 1,
        "focus": {"x": 150, "y": 200},
        "areas": [{"name": "Pit", "category": "Floor", "capacity": 4,
            "x": 0, "y": 120, "width": 300, "height": 60}],
        "wheelchair": [{"section": "BALCONY", "row": "A", "seats": ["1"]}],
    });
    body
}

/// Two sections of one row each; three seats at 80.00, two at 250.00.
pub fn plan() -> Value {
    let seat = |number: u32, guid: &str, category: &str| {
        json!({
            "seat_number": number.to_string(),
            "seat_guid": guid,
            "position": {"x": number * 50, "y": 0},
            "category": category,
        })
    };
    json!({
        "name": "Small hall",
        "categories": [
            {"name": "Balcony", "color": "#2196F3"},
            {"name": "Floor", "color": "#F44336"},
        ],
        "zones": [
            {"name": "BALCONY", "position": {"x": 0, "y": 0}, "rows": [{
                "position": {"x": 0, "y": 0}, "row_number": "A", "row_number_position": "start",
                "seats": [seat(1, "b1", "Balcony"), seat(2, "b2", "Balcony"), seat(3, "b3", "Balcony")],
            }]},
            {"name": "FLOOR", "position": {"x": 0, "y": 100}, "rows": [{
                "position": {"x": 0, "y": 0}, "row_number": "B", "row_number_position": "start",
                "seats": [seat(1, "f1", "Floor"), seat(2, "f2", "Floor")],
            }]},
        ],
        "size": {"width": 300, "height": 200},
    })
}

pub fn venue_body() -> Value {
    json!({
        "name": "Town Hall", "city": "New York", "country": "US", "address": "1 Main Street",
        "latitude": 40.7505, "longitude": -73.9934, "seatMap": plan(),
    })
}

pub fn event_body(venue: &str) -> Value {
    json!({
        "name": "Dvořák: New World", "description": "A symphony", "category": "music",
        "venueId": venue, "date": "2099-12-15T19:00:00Z", "saleStartDate": "2020-01-01T00:00:00Z",
        "currency": "USD", "prices": {"Balcony": 80.00, "Floor": 250.00},
    })
}

/// One of the balcony's three seats, which cost 80.00.
pub fn seat(number: u32) -> Value {
    json!({"section": "BALCONY", "row": "A", "number": number.to_string()})
}
