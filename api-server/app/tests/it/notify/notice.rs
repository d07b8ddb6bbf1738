//! Tests of `src/notify/notice.rs`.

use rowlock_api_server_app::notify::notice::Queued;

#[test]
fn stored_notices_of_every_kind_are_read_and_written_unchanged() {
    let date = r#"{"revision":1,"at_ms":2,"from_ms":0,"to_ms":4}"#;
    let triggers = r#""Sold" "Offered" "TooLate" {"Resent":{"nonce":1}} {"Received":{"place":1,"version":2}}
            {"Refunded":{"refund":1,"amount":2}} {"PaidBack":{"refund":1}} {"Rescheduled":DATE}
            {"Disputed":{"revision":1}} {"Reinstated":{"revision":1,"at_ms":2}}
            {"Changed":{"Exchanged":{"index":1}}} {"Changed":{"ExchangedForHolder":{"index":1,"holder":2}}}
            {"Changed":{"Renewed":{"holder":1,"version":2,"request":3}}}
            {"Changed":{"Renamed":{"revision":1,"holder":2}}}
            {"Changed":{"PassedOn":{"place":1,"version":2,"by":3}}}
            {"Changed":{"Voided":{"place":1}}} {"Changed":{"Refunded":{"place":1}}}"#;
    let order =
        r#"{"Order":{"booking":1,"trigger":TRIGGER,"by":2,"recipient":3,"is_admitted":true}}"#;
    let event = r#"{"NewDate":{"event":1,"reschedule":DATE,"after":2}}"#.to_owned();
    for json in triggers.split_whitespace().map(|it| order.replace("TRIGGER", it)).chain([event]) {
        let json = json.replace("DATE", date);
        let written = serde_json::from_str::<Queued>(&json).expect(&json).json();
        assert_eq!(written, json);
    }
}
