//! Orders that another system has sold, and their old barcodes.

use rowlock_client::imports::barcode_hash;
use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::support::orders::SOLD;

const HEADER: &str = "Order,Section,Row,Seat,Area,Price,Barcode,Name,Email\n";

struct Takeover {
    server: Server,
    event: String,
}

impl Takeover {
    async fn new() -> Self {
        let server = Server::new().without_search();
        let (event, _) = server.event_with_floor().await;
        Self { server, event }
    }

    async fn imported() -> Self {
        let it = Self::new().await;
        assert_eq!(counts(&it.send("", SOLD).await), [3, 0, 0]);
        it
    }

    async fn send_as(&self, who: &str, query: &str, file: &[u8]) -> Reply {
        let path = format!("/events/{}/bookings/import?{query}", self.event);
        http!(self.server, who POST path ["content-type": "text/csv"] raw file.to_vec())
    }

    async fn send(&self, query: &str, file: &str) -> Reply {
        self.send_as("organiser", query, file.as_bytes()).await
    }

    async fn get(&self, path: &str) -> Reply {
        http!(self.server, "organiser" GET (path.replace("{event}", &self.event)) => 200)
    }

    async fn post(&self, path: &str, body: Value) -> Reply {
        let path = path.replace("{event}", &self.event);
        http!(self.server, "organiser" POST path with body => success)
    }

    /// Returns the path of the booking with an old order number.
    async fn booking(&self, number: &str) -> String {
        let found = check!(self.get(&format!("/events/{{event}}/bookings?q={number}")).await
            => .bookings[0].oldOrderNumber == number);
        format!("/bookings/{}", found.text_at("/bookings/0/bookingId"))
    }

    async fn scan(&self, action: &str, code: &str) -> Reply {
        http!(self.server, "door" POST "/tickets/{action}" {"code": code, "eventId": self.event, "door": "North"})
    }

    async fn is_on_door_list(&self, barcode: &str) -> bool {
        let hash = barcode_hash(self.event.parse().unwrap(), barcode);
        let list = self.get("/events/{event}/door-list").await;
        list.at("/tickets").to_string().contains(&hex::encode(hash))
    }

    async fn changes(&self) -> usize {
        self.server.cluster.changes(0).await.len()
    }
}

/// Returns the orders that were imported now, that were imported before, and that remain.
#[track_caller]
fn counts(reply: &Reply) -> [u64; 3] {
    check!(reply => 200);
    ["/imported", "/alreadyImported", "/remaining"].map(|it| reply.at(it).as_u64().unwrap())
}

fn problems(reply: &Reply) -> Vec<String> {
    let text = |it: &Value| it.as_str().unwrap_or("-").to_owned();
    let all = reply.at("/problems").as_array().expect(&reply.text).iter();
    all.map(|it| format!("{} {} {}", it["line"], text(&it["header"]), text(&it["code"]))).collect()
}

#[tokio::test]
async fn dry_run_names_every_problem_and_a_file_with_one_imports_nothing() {
    let it = Takeover::new().await;
    let seat = &it.server.seats(&it.event).await[0];
    http!(it.server, "alice" POST "/bookings" {"eventId": it.event, "seatIds": [seat]} => 201);
    let before = it.changes().await;
    let file = format!(
        "{HEADER}1,BALCONY,A,1,,70,A,,\n2,BALCONY,A,9,,70,B,,\n3,BALCONY,A,2,,70,4.00638E+12,,\n\
         4,BALCONY,A,3,,70,C,,\n5,FLOOR,B,1,,70,C,,\n6,FLOOR,B,2,,much,D,,\n7,,,,Pit,20,E,,\n"
    );
    let checked = check!(it.send("dryRun=true", &file).await => 200);
    let expected = [
        "2 Seat seat-taken",
        "3 Seat seat-unknown",
        "4 Barcode invalid",
        "6 Barcode barcode-taken",
        "7 Price invalid",
    ];
    assert_eq!(problems(&checked), expected, "{}", checked.text);
    let refused = check!(it.send("", &file).await => 422 "invalid");
    assert_eq!(problems(&refused), expected);

    let good = format!("{HEADER}7,,,,Pit,20,E,,\n");
    assert_eq!(counts(&it.send("dryRun=true", &good).await), [0, 0, 1]);
    for misspelt in ["dryrun=true", "dry_run=true", "dryRun"] {
        check!(it.send(misspelt, &good).await => 422 "invalid");
    }
    assert_eq!(it.changes().await, before);
}

#[tokio::test]
async fn interrupted_import_continues_and_a_repeat_changes_nothing() {
    let it = Takeover::new().await;
    assert_eq!(counts(&it.send("limit=1", SOLD).await), [1, 0, 2]);
    assert_eq!(counts(&it.send("", SOLD).await), [2, 1, 0]);
    let before = it.changes().await;
    assert_eq!(counts(&it.send("", SOLD).await), [0, 3, 0]);
    for (old, new, problem) in [
        ("200.00", "201.00", "4 Price order-differs"),
        ("FLOOR,B,1", "FLOOR,B,2", "4 Seat order-differs"),
        ("P-2", "P-3", "6 Barcode order-differs"),
        ("bo@example", "bob@example", "4 Email order-differs"),
    ] {
        let refused = check!(it.send("", &SOLD.replace(old, new)).await => 422 "invalid");
        assert_eq!(problems(&refused), [problem], "{}", refused.text);
    }
    let renumbered = it.send("", &SOLD.replace("OLD-2", "OLD-9")).await;
    assert_eq!(problems(&renumbered), ["4 Barcode barcode-taken", "4 Seat seat-taken"]);
    assert_eq!(it.changes().await, before);
    let seat = &it.server.seats(&it.event).await[0];
    http!(it.server, "alice" POST "/bookings" {"eventId": it.event, "seatIds": [seat]} => 409);
}

#[tokio::test]
async fn two_imports_at_once_sell_each_place_once() {
    let it = Takeover::new().await;
    let (first, second) = tokio::join!(it.send("", SOLD), it.send("", SOLD));
    assert_eq!(counts(&first)[0] + counts(&second)[0], 3);
    check!(it.get("/events/{event}/admissions").await => .sold == 5);
}

#[tokio::test]
async fn rights_are_checked_before_the_file_is_read() {
    let it = Takeover::new().await;
    let garbage = b"\x00\xff\"";
    check!(it.send_as("alice", "columns=nonsense", garbage).await => 403 "not-allowed");
    check!(it.send_as("door", "columns=nonsense", garbage).await => 403 "not-allowed");
    assert!(it.send_as("organiser", "", garbage).await.status.is_client_error());
}

#[tokio::test]
async fn encoding_is_that_of_the_query_or_else_the_charset() {
    let it = Takeover::new().await;
    let path = format!("/events/{}/bookings/import", it.event);
    let file: &[u8] = b"Order,Area,Price,Barcode,Name\r\n17,Pit,12.50,X1,Ann B\xe4r\r\n";

    check!(it.send_as("organiser", "", file).await
        => 400 "malformed", .detail has "\"Ann Bär\" in windows-1252");
    http!(it.server, "organiser" POST path ["content-type": "text/csv; charset=windows-1252"] raw file
        => 200, .imported == 1);
    check!(it.get("/events/{event}/bookings?q=17").await => has "Ann Bär");

    http!(it.server, "organiser" POST "{path}?encoding=windows-1252" ["content-type": "text/csv; charset=utf-8"] raw file
        => 200, .alreadyImported == 1);
}

#[tokio::test]
async fn columns_are_mapped_by_hand() {
    let it = Takeover::new().await;
    let file = "Foo;Bar;Baz;Qux\n17;Pit;12,50;X1\n";
    check!(it.send("", file).await => 422 "invalid", .headers == ["Foo", "Bar", "Baz", "Qux"]);
    let mapped = it.send("columns=order=Foo,area=Bar,price=Baz,barcode=%234", file).await;
    assert_eq!((counts(&mapped), mapped.at("/totalAmount")), ([1, 0, 0], &json!(12.5)));
}

#[tokio::test]
async fn import_causes_no_message_or_receipt_and_is_reported_apart() {
    let it = Takeover::new().await;
    it.post("/shifts", json!({"currency": "USD", "cashFloat": 0})).await;
    it.send("", SOLD).await;
    it.server.send_emails().await;
    assert_eq!(it.server.emails(), [""; 0]);
    check!(it.get("/shifts").await => .shifts[0].sales == 0);
    let booking = it.booking("OLD-1").await;
    check!(it.get(&booking).await => .buyer.email == "ann@example.com", .totalAmount == 105.5, .receipts == null);
    http!(it.server, "organiser" GET "{booking}/receipt.pdf" => 409);

    check!(it.get("/events/{event}/money").await => .imported == 345.5, .invoice == 0.0);
    check!(it.get("/reports/sales?events={event}&by=category").await => .events[0].rows[*].imported == [105.5, 240.0]);
    check!(it.get("/reports/sales?events={event}&format=csv").await => has ",imported\r\n", text ends ",345.50\r\n");
    check!(it.get("/reports/sales?events={event}&by=tax&format=csv").await => has ",(imported),");
}

#[tokio::test]
async fn refund_is_owed_by_the_organiser_and_a_repeat_does_not_undo_it() {
    let it = Takeover::imported().await;
    let booking = it.booking("OLD-2").await;
    it.post(&format!("{booking}/refund"), json!({"reason": "ill"})).await;
    check!(it.get(&booking).await.at("/refunds/0").clone() => .amount == 200.0, .paidBy == "DESK");
    check!(it.get("/events/{event}/money").await => .owed == 200.0);
    assert_eq!(counts(&it.send("", SOLD).await), [0, 3, 0]);
    check!(it.get("/events/{event}/admissions").await => .sold == 4);
    it.post(&format!("{booking}/refunds/0/settle"), json!({"reference": "bank-1"})).await;
    check!(it.get("/events/{event}/money").await => .owed == 0.0);
    assert_eq!(it.server.ledger_lines("refund"), 0);
}

#[tokio::test]
async fn old_barcode_and_new_code_admit_once_together() {
    let it = Takeover::imported().await;
    let booking = it.get(&it.booking("OLD-1").await).await;
    let mut tickets = Vec::new();
    for id in ["/tickets/0/ticketId", "/tickets/1/ticketId"] {
        tickets.push(it.get(&format!("/tickets/{}", booking.text_at(id))).await);
    }
    let new = |place: usize| tickets[place].text_at("/code");
    for near_miss in ["40063813339", "AB-77", "OLD-1"] {
        assert!(it.scan("redeem", near_miss).await.status.is_client_error(), "{near_miss}");
    }
    for (first, second) in [("0040063813339", new(0)), (new(1), "aB-77")] {
        check!(it.scan("redeem", first).await => 200);
        check!(it.scan("redeem", second).await => 409 "ticket-redeemed");
    }
    check!(it.scan("leave", "aB-77").await => 200);
    check!(it.scan("redeem", "aB-77").await => 200);
    check!(it.scan("redeem", "4111111111111111").await => 200);

    let codes = ["P-1", "P-1", "4111111111111111", "P-9"].into_iter().enumerate();
    let scans = codes.map(|(at, code)| {
        json!({"scanId": format!("s{at}"), "code": code, "door": "Cellar", "scannedAt": "2026-11-01T18:00:00Z"})
    });
    check!(it.post("/events/{event}/scans", json!({"scans": Vec::from_iter(scans)})).await
        => .results[*].status == ["ADMITTED", "CONFLICT", "CONFLICT", "UNKNOWN"]);

    let (event, _) = it.server.event_with_floor().await;
    let elsewhere = json!({"code": "P-2", "eventId": event, "door": "North"});
    assert!(it.server.post("/tickets/redeem", "door", elsewhere).await.status.is_client_error());
}

#[tokio::test]
async fn old_barcode_ends_with_the_first_code_of_its_ticket() {
    for end in ["refund", "chargebacks", "exchange", "new-codes", "transfer", "buyer"] {
        let it = Takeover::imported().await;
        let booking = it.booking("OLD-1").await;
        assert!(it.is_on_door_list("aB-77").await);
        let path = format!("{booking}/{end}");
        match end {
            "refund" => drop(it.post(&path, json!({"places": [1], "reason": "ill"})).await),
            "chargebacks" => {
                let body =
                    json!({"reference": "r", "amount": 10, "reason": "fraud", "voidTickets": true});
                it.post(&path, body).await;
                check!(it.get("/events/{event}/door-list").await => .tickets[1].status == "VOID");
            }
            "exchange" => {
                let seats = it.server.seats(&it.event).await;
                it.post(&path, json!({"places": [1], "seatIds": [seats[2]]})).await;
            }
            "new-codes" => drop(it.post(&path, json!({})).await),
            "transfer" => {
                it.server.add_user("zoe").await;
                let ticket = it.get(&booking).await.text_at("/tickets/1/ticketId").to_owned();
                it.post(&format!("/tickets/{ticket}/transfer"), json!({"userId": "zoe"})).await;
            }
            _ => {
                http!(it.server, "organiser" PUT path {"name": "Ann Berg", "email": "berg@example.com"} => 200);
            }
        }
        let refused = it.scan("redeem", "aB-77").await;
        assert!(refused.status.is_client_error(), "{end}: {}", refused.text);
        assert!(!it.is_on_door_list("aB-77").await, "{end}");
        assert!(it.is_on_door_list("P-1").await, "{end}");
    }
}

#[tokio::test]
async fn old_barcode_stays_when_the_buyer_gets_a_first_address() {
    let it = Takeover::imported().await;
    let path = format!("{}/buyer", it.booking("OLD-3").await);
    http!(it.server, "organiser" PUT path {"name": "Cy Lund", "email": "cy@example.com"} => 200);
    check!(it.scan("redeem", "P-1").await => 200);
    assert_eq!(counts(&it.send("", SOLD).await), [0, 3, 0]);
}

#[tokio::test]
async fn order_that_was_imported_without_its_first_name_does_not_differ() {
    let it = Takeover::new().await;
    let file = |first: &str, name: &str| {
        format!(
            "Order,Section,Row,Seat,Price,Barcode,Vorname,Name\n1,BALCONY,A,1,70,A,{first},{name}\n"
        )
    };
    assert_eq!(counts(&it.send("", &file("", "Annesley")).await), [1, 0, 0]);
    assert_eq!(counts(&it.send("", &file("Ann", "Annesley")).await), [0, 1, 0]);
    check!(it.send("", &file("Ann", "Berg")).await => 422 "invalid");
}
