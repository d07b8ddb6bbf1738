//! Tests of `src/publish/nats.rs`.

use rowlock_cluster_feeds::publish::Event;
use rowlock_cluster_feeds::publish::nats::waves;
use serde_json::json;

#[test]
fn events_of_one_booking_are_never_in_flight_together() {
    let event = |id: &str, subject: &str| -> Event {
        let json_event = json!({"specversion": "1.0", "id": id, "source": "", "type": "", "subject": subject,
                "time": "", "datacontenttype": "", "sequence": "", "data": {}});
        serde_json::from_value(json_event).unwrap()
    };
    let of = [("1", "a"), ("2", "b"), ("3", "a"), ("4", "a"), ("5", "b")];
    let events = of.map(|(id, subject)| event(id, subject));
    let ids = |wave: Vec<&Event>| wave.iter().map(|it| it.id.clone()).collect::<String>();
    let waves: Vec<String> = waves(&events).into_iter().map(ids).collect();
    assert_eq!(waves, ["12", "35", "4"]);
}
