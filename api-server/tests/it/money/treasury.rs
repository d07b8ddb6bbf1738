//! The treasurer's report, and sales at the desk without fees.

use std::sync::atomic::Ordering;

use rowlock_core::ARCHIVE_AFTER_MS;
use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::world::World;

const DAY_MS: u64 = 24 * 3_600_000;
const MONEY: [&str; 4] = ["sales", "refunds", "chargebacks", "total"];

/// Sells a seat at the desk without fees, and returns the booking's id.
async fn sell(server: &Server, event: &str, seat: &str, sale: Value) -> String {
    let hold = json!({"seatIds": [seat], "withoutFees": true});
    let held = http!(server, "organiser" POST "/events/{event}/bookings" with hold => success);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with sale => success);
    held.id()
}

fn paid(tender: &str, amount: f64) -> Value {
    json!({"tender": tender, "amount": amount, "reference": "till-1"})
}

fn today(server: &Server, zone: &str) -> String {
    api_base::time::day(server.cluster.clock_ms(), zone)
}

/// Returns each row as a line of text, with these of its fields.
fn lines(rows: &Value, fields: &[&str]) -> Vec<String> {
    let cell = |it: &Value| match it.as_f64() {
        Some(number) => number.to_string(),
        None => it.as_str().unwrap_or("-").to_owned(),
    };
    let line = |row: &Value| fields.iter().map(|it| cell(&row[it])).collect::<Vec<_>>().join(" ");
    rows.as_array().unwrap().iter().map(line).collect()
}

/// Returns the report, after checking that each of its tables adds up to the total.
async fn report(server: &Server, query: &str) -> Reply {
    let report = http!(server, "organiser" GET "/reports/treasurer?{query}" => success);
    let cents = |it: &Value| (it.as_f64().unwrap() * 100.0).round();
    for tables in report.list("/currencies") {
        for table in ["tenders", "taxes", "ticketTypes", "events", "days"] {
            for field in MONEY {
                let rows = tables[table].as_array().unwrap().iter();
                let sum: f64 = rows.map(|row| cents(&row[field])).sum();
                assert_eq!(sum, cents(&tables["total"][field]), "{table} {field}: {}", report.text);
            }
        }
    }
    report
}

/// Prices include 25 % of tax, and the fee of 6 includes 20 %.
///
/// | day | | online | cash | card |
/// |---|---|---:|---:|---:|
/// | first | an adult and a child on the web | 132 | | |
/// | | an adult at the desk, and a guest | | 80 | |
/// | third | the child's ticket is refunded | -46 | | |
/// | | the adult moves to the floor | | | 170 |
/// | | and gets something back | | -10 | |
/// | | the bank takes back a part of the web order | -20 | | |
#[tokio::test]
async fn report_counts_money_on_its_day_and_agrees_with_receipts_and_shifts() {
    let (server, event, seats) = Server::with_seats().await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "=Child", "percent": 50}]});
    server.set(&event, "ticket-types", types).await;
    server.set(&event, "fees", json!({"fees": [{"name": "Fee", "perPlace": 6}]})).await;
    let taxes = json!({"taxes": [
        {"name": "VAT", "percent": 20, "fees": ["Fee"]}, {"name": "VAT", "percent": 25},
    ]});
    server.set(&event, "taxes", taxes).await;
    http!(server, "organiser" POST "/shifts" {"currency": "USD", "cashFloat": 0} => success);

    let cart = json!({"eventId": event, "seatIds": seats[..2], "ticketTypes": ["Adult", "=Child"]});
    let held = http!(server, "alice" POST "/bookings" with cart => success);
    server.pay(&held, "alice").await;
    let web = held.text_at("/bookingId");
    let desk = sell(&server, &event, &seats[2], paid("cash", 80.0)).await;
    sell(&server, &event, &seats[4], json!({"tender": "complimentary", "reason": "Press"})).await;
    let zone = report(&server, "").await.text_at("/timeZone").to_owned();
    let first_day = today(&server, &zone);
    let before = report(&server, &format!("to={first_day}")).await.json;

    server.cluster.advance(2 * DAY_MS);
    http!(server, "organiser" POST "/bookings/{web}/refund" {"seatIds": [seats[1]], "reason": "ill"} => success);
    let move_up = json!({"seatIds": [seats[3]], "paid": paid("card", 170.0)});
    http!(server, "organiser" POST "/bookings/{desk}/exchange" with move_up => success);
    http!(server, "organiser" POST "/bookings/{desk}/refund" {"amount": 10, "reason": "pillar", "tender": "cash"}
        => success);
    let taken = json!({"reference": "arn-1", "amount": 20, "reason": "fraudulent"});
    http!(server, "organiser" POST "/bookings/{web}/chargebacks" with taken => success);
    let third_day = today(&server, &zone);

    // A period that is over stays as it was.
    let first = check!(report(&server, &format!("to={first_day}")).await => json == before);
    let table = |report: &Reply, name: &str, fields: &[&str]| {
        lines(report.at(&format!("/currencies/0/{name}")), fields)
    };
    let by_type = ["name", "ticketsSold", "ticketsReturned", "guestTickets", "sales", "refunds"];
    let by_rate = ["percent", "sales", "refunds", "taxOnSales", "taxOnRefunds", "total"];
    assert_eq!(table(&first, "ticketTypes", &by_type), ["=Child 1 0 0 46 0", "Adult 2 0 1 166 0"]);
    assert_eq!(table(&first, "taxes", &by_rate), ["20 12 0 2 0 12", "25 200 0 40 0 200"]);

    let third = report(&server, &format!("from={third_day}&to={third_day}")).await;
    assert_eq!(table(&third, "ticketTypes", &by_type), ["=Child 0 1 0 0 46", "Adult 0 0 0 170 10"]);
    let rates = ["20 0 6 0 1 -6", "25 170 50 34 10 120", "- 0 0 0 0 -20"];
    assert_eq!(table(&third, "taxes", &by_rate), rates);

    let all = report(&server, "").await;
    let tenders = table(&all, "tenders", &["tender", "sales", "refunds", "chargebacks"]);
    assert_eq!(tenders, ["online 132 46 20", "cash 80 10 0", "card 170 0 0"]);
    let shifts = http!(server, "organiser" GET "/shifts");
    assert_eq!(lines(shifts.at("/shifts"), &["cash", "cashRefunds", "card"]), ["80 10 170"]);
    let mut on_paper = [0.0; 2];
    for booking in [web, &desk] {
        let issued = http!(server, "organiser" GET "/bookings/{booking}/receipts" => success);
        for paper in issued.list("/receipts") {
            on_paper[usize::from(paper["kind"] != "RECEIPT")] += paper["amount"].as_f64().unwrap();
        }
    }
    let total = |field: &str| all.at("/currencies/0/total")[field].as_f64().unwrap();
    assert_eq!([total("sales"), total("refunds")], on_paper);
    check!(report(&server, "").await => json == all.json); // issuing receipts changes nothing

    let csv = http!(server, "organiser" GET "/reports/treasurer?format=csv" => success).text;
    let start = "Table,Name,Currency,Tickets sold,Tickets returned,Guest tickets,Sales,Refunds,Chargebacks,Total,\
        Tax on sales,Tax on refunds,Tax,Total without tax\r\n\
        Total,,USD,3,1,1,382.00,56.00,20.00,306.00,76.00,11.00,65.00,241.00\r\n\
        Tax rate,VAT 20 %,USD,,,,12.00,6.00,0.00,6.00,2.00,1.00,1.00,5.00\r\n";
    assert!(csv.starts_with(start), "{csv}");
    assert!(csv.contains("Ticket type,'=Child,USD,1,1,0,46.00,46.00,0.00,0.00,,,,\r\n"), "{csv}");
}

#[tokio::test]
async fn desk_refund_is_owed_until_it_is_paid_and_overlapping_taxes_add_up() {
    let (server, event, seats) = Server::with_seats().await;
    let taxes = json!({"taxes": [
        {"name": "GST", "percent": 5, "included": false},
        {"name": "PST", "percent": 10, "included": false, "additional": true},
    ]});
    server.set(&event, "taxes", taxes).await;
    let booking = sell(&server, &event, &seats[0], paid("card", 92.0)).await;
    let query = format!("event={event}");
    let sold = report(&server, &query).await;
    let taxes = lines(sold.at("/currencies/0/taxes"), &["kind", "total", "tax"]);
    assert_eq!(taxes, ["rate 84 4", "rate 88 8", "overlap -80 0"]);

    let tenders = async || {
        let report = report(&server, &query).await;
        lines(report.at("/currencies/0/tenders"), &["tender", "sales", "refunds"])
    };
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => success);
    assert_eq!(tenders().await, ["card 92 0", "owed 0 92"]);
    http!(server, "organiser" POST "/bookings/{booking}/refunds/0/settle" {"reference": "till-1"} => success);
    assert_eq!(tenders().await, ["card 92 92"]);
    let days = ["ticketsSold", "ticketsReturned", "total", "tax"];
    assert_eq!(lines(report(&server, &query).await.at("/currencies/0/days"), &days), ["1 1 0 0"]);
}

#[tokio::test]
async fn report_covers_archived_events_a_run_and_each_currency() {
    const ZONE: &str = "Pacific/Kiritimati";
    let server = Server::new();
    let venue = server.venue_with(json!({"timeZone": ZONE})).await;
    let soon = api_base::time::rfc3339(server.cluster.clock_ms() + DAY_MS);
    let first = server.event_with(&venue, json!({"date": soon})).await;
    let added = http!(server, "organiser" POST "/events/{first}/dates" {"dates": ["2099-12-16T19:00:00Z"]} => success);
    let second = added.text_at("/dates/0/eventId").to_owned();
    let other = server.event_with(&venue, json!({})).await;
    let in_euros = server.event_with(&venue, json!({"currency": "EUR"})).await;
    for event in [&first, &second, &other, &in_euros] {
        sell(&server, event, &server.seats(event).await[0], paid("cash", 80.0)).await;
    }
    let day = today(&server, ZONE);
    server.cluster.advance(ARCHIVE_AFTER_MS + 2 * DAY_MS);
    server.until_as("/events", "organiser", |reply| reply.at("/pagination/total") == 3).await;

    check!(report(&server, &format!("from={day}&to={day}")).await
        => .timeZone == ZONE, .currencies[*].currency == ["EUR", "USD"], .currencies[1].total.total == 240.0);
    check!(report(&server, &format!("run={second}")).await => .currencies[0].events[*].eventId == [first, second]);
    check!(report(&server, &format!("run={other}")).await => .currencies[0].events[*].eventId == [other]);
    // These two time zones never have the same date.
    check!(report(&server, &format!("from={day}&timeZone=Pacific/Pago_Pago")).await => .currencies == []);
}

#[tokio::test]
async fn report_is_for_managers_and_refuses_bad_periods() {
    let world = World::of_organisation().await;
    let get =
        async |query: &str, who: &str| http!(world.server, who GET "/reports/treasurer?{query}");
    let own = format!("organisationId={}", world.organisation);
    let events = check!(get(&own, "max").await => success).texts("/currencies/0/events/*/eventId");
    assert!(events.contains(&world.event), "{events:?}");
    check!(get("", "organiser").await => success, lacks world.event);
    for query in [own.clone(), format!("run={}", world.event), format!("event={}", world.event)] {
        for who in ["sam", "rival"] {
            assert!(get(&query, who).await.status.is_client_error(), "{query} {who}");
        }
    }
    check!(get(&format!("{own}&from=2027-02-29"), "max").await => 422 "invalid", .field == "from");
    check!(get(&format!("{own}&to=2027-03-01T00:00:00Z"), "max").await => 422 "invalid", .field == "to");
    check!(get(&format!("{own}&from=2027-03-02&to=2027-03-01"), "max").await => 422 "invalid", .field == "to");
    check!(get(&format!("{own}&timeZone=Atlantis"), "max").await => 422 "invalid", .field == "timeZone");
    check!(get(&format!("{own}&run=a"), "max").await => 422 "invalid", .field == "run");
}

#[tokio::test]
async fn desk_hold_has_fees_unless_it_asks_for_none() {
    let server = Server::new();
    let event = server.event().await;
    let (seats, path) = (server.seats(&event).await, format!("/events/{event}/bookings"));
    let hold = async |seat: usize, key: &str, without: Option<bool>| {
        let cart = json!({"seatIds": [seats[seat]], "withoutFees": without});
        http!(server, "organiser" POST path key key with cart)
    };
    check!(hold(0, "", Some(true)).await => success, .totalAmount == 80.0);
    let fees = json!({"fees": [{"name": "Fee", "perPlace": 1.5}]});
    server.set(&event, "fees", fees).await;

    let held = check!(hold(1, "k1", Some(true)).await => success, .totalAmount == 80.0);
    check!(hold(1, "k1", Some(true)).await
        => success, .bookingId == held.at("/bookingId"), .totalAmount == held.at("/totalAmount"));
    check!(hold(2, "", None).await => success, .totalAmount == 81.5);
}

#[tokio::test]
async fn report_on_a_quiet_day_reads_no_event_and_misses_no_later_change() {
    let (server, venue) = Server::with_venue().await;
    let mut sales = Vec::new();
    for _ in 0..10 {
        sales.push(server.buy(&server.event_with(&venue, json!({})).await, "alice").await);
    }
    server.cluster.advance(2 * DAY_MS);
    let day = format!("from={}", today(&server, ""));
    check!(report(&server, &day).await => .currencies == []);

    let faults = &server.cluster.faults;
    let listed = faults.listed.load(Ordering::SeqCst);
    faults.readable.store(0, Ordering::SeqCst);
    check!(report(&server, &day).await => .currencies == []);
    assert_eq!(faults.listed.load(Ordering::SeqCst), listed);
    faults.readable.store(u32::MAX, Ordering::SeqCst);

    let other = server.sibling();
    other.buy(&other.event_with(&venue, json!({})).await, "alice").await;
    http!(other, "organiser" POST ("/bookings/{}/refund", sales[0]) {"amount": 5, "reason": "pillar"} => 200);
    http!(other, "organiser" POST ("/bookings/{}/chargebacks", sales[1]) {"reference": "a", "amount": 7, "reason": "b"} => 200);
    check!(report(&server, &day).await => .currencies[0].events len 3, .currencies[0].total.total == 148.0);
}
