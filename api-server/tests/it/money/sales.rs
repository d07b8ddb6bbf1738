//! Sales reports.

use serde_json::{Value, json};

use crate::harness::{Server, cash, venue_body};
use crate::money::refunds::event_with_policy;

/// Alice bought two seats and a place to stand, and gave one seat back; Bob got a seat for nothing, and Carol only
/// holds one. Returns the event.
async fn sold() -> (Server, String) {
    let (server, event, floor) = Server::with_floor().await;
    let seats = server.seats(&event).await;
    let body = json!({"eventId": event, "seatIds": seats[..2],
        "areas": [{"areaId": floor, "quantity": 1}]});
    let booked = http!(server, "alice" POST "/bookings" with body);
    server.pay(&booked, "alice").await;
    http!(server, "organiser" POST "/bookings/{booked}/refund" {"seatIds": [seats[1]], "reason": "ill"} => 200);
    let free = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[2]]});
    http!(server, "organiser" POST "/bookings/{free}/confirm-direct" {"tender": "complimentary", "reason": "press"}
        => 200);
    http!(server, "carol" POST "/bookings" {"eventId": event, "seatIds": [seats[3]]} => 201);
    (server, event)
}

#[tokio::test]
async fn sales_report_totals_match_event_revenue() {
    let (server, event) = sold().await;
    let money = http!(server, "organiser" GET "/events/{event}/money");
    let report = http!(server, "organiser" GET "/reports/sales?events={event}" => 200);
    let total = check!(report.at("/events/0/total").clone() => .bookings == 2, .complimentary == 1, .tickets == 3);
    let (gross, back) = (total["gross"].as_f64().unwrap(), total["refunded"].as_f64().unwrap());
    assert!((total["net"].as_f64().unwrap() - (gross - back)).abs() < 1e-9, "{total}");
    assert_eq!(back, money.at("/refunded").as_f64().unwrap());
    assert!(gross > back && back > 0.0, "{total}");
    agrees(&total, &money.json);

    http!(server, "organiser" GET "/reports/sales?events={event}&by=day"
        => .events[0].rows[*].gross == [total["gross"]], .events[0].rows[*].net == [total["net"]]);

    let by_category = http!(server, "organiser" GET "/reports/sales?events={event}&by=category");
    let rows = by_category.list("/events/0/rows");
    let tickets: u64 = rows.iter().map(|row| row["tickets"].as_u64().unwrap()).sum();
    assert_eq!(tickets, 3, "{}", by_category.text);
    assert!(rows.iter().all(|row| row.get("bookings").is_none()), "{}", by_category.text);
}

/// Asserts that the sums of a report match those of the event.
#[track_caller]
fn agrees(total: &Value, money: &Value) {
    let of = |sums: &Value, name: &str| {
        let amount = sums[name].as_f64().unwrap_or_else(|| panic!("{name} of {sums}"));
        (amount * 100.0).round()
    };
    let taken = ["provider", "cash", "card", "invoice"].map(|name| of(money, name));
    assert_eq!(of(total, "gross"), taken.iter().sum::<f64>(), "{total} {money}");
    for name in ["refunded", "chargedBack"] {
        assert_eq!(of(total, name), of(money, name), "{name}: {total} {money}");
    }
    let gone = of(money, "refunded") + of(money, "chargedBack");
    assert_eq!(of(total, "net"), of(total, "gross") - gone, "{total}");
    check!(total => .bookings == money["bookingsSold"], .complimentary == money["complimentary"]);
}

#[tokio::test]
async fn sales_report_includes_return_fees_exchanges_and_chargebacks() {
    let server = Server::new();
    let event = event_with_policy(&server, "2099-12-15T19:00:00Z").await;
    let seats = server.seats(&event).await;
    let check = async |sums: [f64; 5]| {
        let shown = http!(server, "organiser" GET "/reports/sales?events={event}");
        let total = shown.at("/events/0/total");
        agrees(total, &http!(server, "organiser" GET "/events/{event}/money").json);
        let names = ["gross", "refunded", "chargedBack", "net", "returnFees"];
        assert_eq!(names.map(|name| total[name].as_f64().unwrap()), sums, "{total}");
        http!(server, "organiser" GET "/reports/sales?events={event}&by=day" => .events[0].total == total);
        http!(server, "organiser" GET "/reports/sales?events={event}&by=category" => .events[0].total == total);
        let by_day = http!(server, "organiser" GET "/reports/sales?events={event}&by=day");
        let rows = by_day.list("/events/0/rows");
        for (name, sum) in names.iter().zip(sums) {
            let of_days: f64 = rows.iter().map(|row| row[name].as_f64().unwrap()).sum();
            assert!((of_days - sum).abs() < 1e-9, "{name}: {}", by_day.text);
        }
        let table = http!(server, "organiser" GET "/reports/sales?events={event}&format=csv");
        let cells = sums.map(|sum| format!("{sum:.2}")).join(",");
        check!(table => text ends format!(",{cells}\r\n"));
    };
    // Given back by the policy, one place after the other: an eighth of each is kept.
    let alice = http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": seats[..2]}
        => 201);
    server.pay(&alice, "alice").await;
    check([160.0, 0.0, 0.0, 160.0, 0.0]).await;
    http!(server, "alice" POST "/bookings/{alice}/refund" {"places": [0], "reason": "ill"} => 200);
    check([160.0, 70.0, 0.0, 90.0, 10.0]).await;
    http!(server, "alice" POST "/bookings/{alice}/refund" {"reason": "ill"} => 200);
    check([160.0, 140.0, 0.0, 20.0, 20.0]).await;
    // Sold at the desk, and refunded in part by the organiser.
    let bob = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": seats[..2]}
        => 201);
    http!(server, "organiser" POST "/bookings/{bob}/confirm-direct" with cash(160) => 200);
    http!(server, "organiser" POST "/bookings/{bob}/refund" {"places": [1], "reason": "x"} => 200);
    check([320.0, 220.0, 0.0, 100.0, 20.0]).await;
    // Exchanged for something cheaper, and then for something dearer, which is paid at the desk.
    let (balcony, floor) = (&seats[1], seats.last().unwrap());
    let carol = http!(server, "carol" POST "/bookings" {"eventId": event, "seatIds": [floor]}
        => 201);
    server.pay(&carol, "carol").await;
    http!(server, "organiser" POST "/bookings/{carol}/exchange" {"seatIds": [balcony]} => 200);
    check([570.0, 390.0, 0.0, 180.0, 20.0]).await;
    let paid = json!({"tender": "card", "amount": 170, "reference": "till-2"});
    http!(server, "organiser" POST "/bookings/{carol}/exchange" {"seatIds": [floor], "paid": paid} => 200);
    check([740.0, 390.0, 0.0, 350.0, 20.0]).await;
    // The whole remaining amount is charged back; a refund after that pays nothing.
    let taken = json!({"reference": "arn-7", "amount": 250, "reason": "fraudulent"});
    http!(server, "organiser" POST "/bookings/{carol}/chargebacks" with taken => 200);
    check([740.0, 390.0, 250.0, 100.0, 20.0]).await;
    http!(server, "organiser" POST "/bookings/{carol}/refund" {"reason": "x"} => 200);
    check([740.0, 390.0, 250.0, 100.0, 20.0]).await;
}

#[tokio::test]
async fn sales_report_exports_as_csv() {
    let (server, event) = sold().await;
    let path = format!("/reports/sales?events={event}&format=csv");
    let report = http!(server, "organiser" GET path
        => header["content-type"] == "text/csv; charset=utf-8; header=present");
    let lines: Vec<&str> = report.text.split("\r\n").collect();
    let names = "event,name,currency,bookings,complimentary,tickets,gross,refunded,charged_back,net,\
        return_fees";
    assert_eq!((lines.len(), lines[0]), (3, names), "{}", report.text);
    assert!(lines[1].starts_with(&format!("{event},")), "{}", report.text);
    http!(server, "organiser" GET "{path}&by=day" => text starts "event,name,day,currency,bookings,");
    let by_category = http!(server, "organiser" GET "{path}&by=category"
        => text starts "event,name,category,currency,tickets,gross,income,");
    let last: Vec<_> = by_category.text.lines().filter_map(|it| it.rsplit(',').next()).collect();
    assert_eq!(last, ["list_price", "80.00", "250.00"]);
}

#[tokio::test]
async fn csv_for_excel_has_chosen_separator_and_byte_order_mark() {
    let (server, event) = sold().await;
    for path in [format!("/reports/sales?events={event}"), format!("/events/{event}/bookings?")] {
        let table = http!(server, "organiser" GET "{path}&format=csv&separator=;");
        let mut lines = table.text.lines();
        let (names, first) = (lines.next().unwrap(), lines.next().unwrap());
        assert!(names.starts_with('\u{feff}') && names.contains(";currency"), "{names}");
        assert!(first.contains(",00;"), "{first}");
        http!(server, "organiser" GET "{path}&separator=;" => 422 "invalid");
    }
}

#[tokio::test]
async fn report_days_use_venue_time_zone() {
    let server = Server::new();
    // These two time zones never have the same date.
    for zone in ["Pacific/Kiritimati", "Pacific/Pago_Pago"] {
        let venue = http!(server, "organiser" POST "/venues" {..venue_body(), "timeZone": zone});
        let event = server.event_with(venue.text_at("/id"), json!({})).await;
        server.buy(&event, "alice").await;
        let report = http!(server, "organiser" GET "/reports/sales?events={event}&by=day");
        let now_ms = i64::try_from(server.cluster.clock_ms()).unwrap();
        let now = jiff::Timestamp::from_millisecond(now_ms).unwrap();
        let now = now.to_zoned_datetime(rowlock_client::zones::find(zone).unwrap());
        check!(report => .events[0].rows[0].name == now.date().to_string());
    }
}

#[tokio::test]
async fn report_requires_existing_events() {
    let (server, event) = Server::with_event().await;
    for odd in ["", "?events=", "?events=,", &format!("?events={event}&by=hour")] {
        http!(server, "organiser" GET "/reports/sales{odd}" => 422 "invalid");
    }
    http!(server, "organiser" GET "/reports/sales?events={event}&format=xml" => 422 "invalid");
    http!(server, "organiser" GET "/reports/sales?events=evt-7" => 404 "event-not-found");
    http!(server, "organiser" GET "/reports/sales?events={event},{event}"
        => .events len 2, .events[0].total.net == 0.0);
}
