//! Leaving is not undoing: who came, who is inside, and what a used ticket can still do.

use serde_json::{Value, json};

use crate::harness::{Reply, Server};

/// Alice has two tickets, which she may return until the event begins.
struct Evening {
    server: Server,
    event: String,
    paid: Reply,
}

impl Evening {
    async fn new() -> Self {
        let (server, event) = Server::with_event().await;
        http!(server, "organiser" PUT "/events/{event}/refund-policy" {"hoursBefore": 0} => 200);
        let paid = server.buy(&event, "alice").await;
        Self { server, event, paid }
    }

    fn ticket(&self, place: usize, field: &str) -> &str {
        self.paid.text_at(&format!("/tickets/{place}/{field}"))
    }

    async fn scan(&self, way: &str, place: usize, key: &str) {
        http!(self.server, "door" POST "/tickets/{way}" key key {"code": self.ticket(place, "code"), "door": "North"}
            => 200);
    }

    async fn undo(&self, place: usize) -> Reply {
        http!(self.server, "door" POST ("/tickets/{}/unredeem", self.ticket(place, "ticketId")))
    }

    async fn change(&self, what: &str, who: &str, body: Value) -> Reply {
        http!(self.server, who POST ("/bookings/{}/{what}", self.paid.text_at("/bookingId")) with body)
    }

    /// Returns how many came, and how many are inside.
    async fn counts(&self) -> (u64, u64) {
        let counts = http!(self.server, "door" GET ("/events/{}/admissions", self.event));
        (counts.at("/admitted").as_u64().unwrap(), counts.at("/inside").as_u64().unwrap())
    }
}

#[tokio::test]
async fn p7_undo_leaves_an_admission_that_follows_its_check() {
    let evening = Evening::new().await;
    let server = &evening.server;
    let undo = format!("/tickets/{}/unredeem?scanId=first", evening.ticket(0, "ticketId"));
    evening.scan("redeem", 0, "first").await;

    let gate = crate::crash_points::CrashPoint::new(0);
    *server.cluster.faults.before_command.lock().unwrap() = Some(gate.clone());
    let come_back = async {
        gate.stopped().await;
        *server.cluster.faults.before_command.lock().unwrap() = None;
        evening.scan("leave", 0, "out").await;
        evening.scan("redeem", 0, "second").await;
        gate.open();
    };
    let (undone, ()) = tokio::join!(async { http!(server, "door" POST undo) }, come_back);

    check!(undone => 409 "ticket-redeemed");
    assert_eq!(evening.counts().await, (1, 1));
}

#[tokio::test]
async fn p7_undo_that_names_a_scan_ends_no_other_admission() {
    let evening = Evening::new().await;
    let (server, event) = (&evening.server, &evening.event);
    let ticket = evening.ticket(0, "ticketId");
    let undo = |scan: &str| format!("/tickets/{ticket}/unredeem?scanId={scan}");

    // An offline door has admitted a copy.
    evening.scan("redeem", 0, "first").await;
    let copy = json!({"scanId": "copy", "code": evening.ticket(0, "code"), "door": "West", "scannedAt": "2020-01-01T19:00:00Z"});
    http!(server, "door" POST "/events/{event}/scans" {"scans": [copy]} => .results[0].status == "CONFLICT");
    let undo_copy = undo("copy");
    http!(server, "door" POST undo_copy => 409 "ticket-redeemed", .door == "North", .redeemedAt is "string");

    // The visitor leaves, and comes back.
    let undo_first = undo("first");
    evening.scan("leave", 0, "out").await;
    http!(server, "door" POST undo_first => 409 "ticket-not-redeemed");
    evening.scan("redeem", 0, "second").await;
    http!(server, "door" POST undo_first => 409 "ticket-redeemed");
    assert_eq!(evening.counts().await, (1, 1));

    let undo_second = undo("second");
    for _ in 0..2 {
        http!(server, "door" POST undo_second key "undo" => 200, .status == "VALID");
    }
    assert_eq!(evening.counts().await, (1, 0));
}

#[tokio::test]
async fn transferred_ticket_refuses_its_listed_version_and_shows_its_use_only_to_sellers() {
    let Evening { server, event, paid } = Evening::new().await;
    let ticket = paid.text_at("/tickets/0/ticketId");
    http!(server, "alice" POST "/tickets/{ticket}/send" {"email": "friend@example.com"} => 200);

    http!(server, "door" POST "/tickets/redeem" {"ticketId": ticket, "ticketVersion": 0, "door": "North"}
        => 409 "ticket-replaced");
    let list =
        http!(server, "door" GET "/events/{event}/door-list" => .tickets[0].ticketId == ticket);
    let version = list.at("/tickets/0/version");
    http!(server, "door" POST "/tickets/redeem" {"ticketId": ticket, "ticketVersion": version, "door": "North"} => 200);

    http!(server, "organiser" GET "/bookings/{paid}"
        => .tickets[0].status == "TRANSFERRED", .tickets[0].holderStatus == "REDEEMED", .tickets[1].holderStatus == null);
    http!(server, "alice" GET "/bookings/{paid}" => .tickets[0].status == "TRANSFERRED", .tickets[0].holderStatus == null);
}

#[tokio::test]
async fn ticket_whose_visitor_left_stays_used_and_admits_again() {
    let evening = Evening::new().await;
    let (server, event) = (&evening.server, &evening.event);
    evening.scan("redeem", 0, "").await;
    evening.scan("leave", 0, "out").await;
    assert_eq!(evening.counts().await, (1, 0));
    let list = http!(server, "door" GET "/events/{event}/door-list"
        => .tickets[*].status == ["VALID", "VALID"], .tickets[*].came == [true, false],
           .tickets[*].inside == [false, false], .tickets[0].leftAt is "string", .tickets[1].leftAt == null);
    let booking = format!("/bookings/{}", evening.paid.text_at("/bookingId"));
    http!(server, "organiser" GET booking => .tickets[0].leftAt == list.at("/tickets/0/leftAt"));

    for who in ["alice", "organiser"] {
        check!(evening.change("refund", who, json!({"places": [0], "reason": "ill"})).await
            => 409 "ticket-redeemed", lacks "1970");
    }
    let seats = server.seats(event).await;
    let other_seat = json!({"give": [seats[0]], "seatIds": [seats[2]]});
    check!(evening.change("exchange", "alice", other_seat).await => 409 "ticket-redeemed");
    let to = json!({"userId": server.add_user("bob").await.to_string()});
    let transfer = format!("/tickets/{}/transfer", evening.ticket(0, "ticketId"));
    http!(server, "alice" POST transfer with to => 409 "ticket-redeemed");

    // The visitor comes back at an offline door. The repeated check-out does not send them out again.
    let scan = json!({"scanId": "south-1", "code": evening.ticket(0, "code"), "door": "South",
        "scannedAt": "2099-01-01T00:00:00Z"});
    http!(server, "door" POST "/events/{event}/scans" {"scans": [scan]} => .results[0].status == "ADMITTED");
    evening.scan("leave", 0, "out").await;
    assert_eq!(evening.counts().await, (1, 1));
    // Undoing the second admission leaves the first.
    check!(evening.undo(0).await => 200);
    check!(evening.undo(0).await => 409 "ticket-not-redeemed");
    assert_eq!(evening.counts().await, (1, 0));
}

#[tokio::test]
async fn mistaken_scan_that_is_undone_leaves_the_ticket_unused() {
    let evening = Evening::new().await;
    evening.scan("redeem", 0, "").await;
    check!(evening.undo(0).await => 200);
    assert_eq!(evening.counts().await, (0, 0));
    check!(evening.change("refund", "alice", json!({"places": [0], "reason": "ill"})).await => 200);
}

#[tokio::test]
async fn used_ticket_that_is_refunded_came_and_is_not_inside() {
    let evening = Evening::new().await;
    evening.scan("redeem", 0, "").await;
    evening.scan("redeem", 1, "").await;
    let order = json!({"places": [0], "reason": "pillar", "includeUsed": true});
    check!(evening.change("refund", "organiser", order).await => 200);
    assert_eq!(evening.counts().await, (2, 1));
}

#[tokio::test]
async fn p7_late_exit_ends_only_an_admission_that_began_before_it() {
    let evening = Evening::new().await;
    let server = &evening.server;
    let scan = json!({"code": evening.ticket(0, "code"), "door": "North"});
    let admitted = http!(server, "door" POST "/tickets/redeem" with scan => 200);

    http!(server, "door" POST "/tickets/leave" {..scan.clone(), "door": "South", "scannedAt": "2020-01-01T19:00:00Z"}
        => 409 "ticket-not-redeemed");
    assert_eq!(evening.counts().await, (1, 1));
    http!(server, "door" POST "/tickets/redeem" with scan => 409 "ticket-redeemed");

    // A scanner may leave out the fraction of a second.
    let same_second =
        format!("{}Z", &admitted.text_at("/redeemedAt")[.."2020-01-01T19:00:00".len()]);
    http!(server, "door" POST "/tickets/leave" {..scan, "door": "South", "scannedAt": same_second} => 200);
    assert_eq!(evening.counts().await, (1, 0));
}

#[tokio::test]
async fn offline_door_ends_the_admission_that_it_has_uploaded_without_a_time() {
    let evening = Evening::new().await;
    let server = &evening.server;
    let scan = json!({"code": evening.ticket(0, "code"), "door": "North"});

    http!(server, "door" POST "/tickets/redeem" with scan => 200);
    http!(server, "door" POST "/tickets/leave" {..scan, "scannedAt": "2020-01-01T19:00:00Z"} => 200);
    assert_eq!(evening.counts().await, (1, 0));
}
