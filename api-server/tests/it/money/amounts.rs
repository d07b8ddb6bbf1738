//! Several taxes, waived fees, cash rounding, refunds of an amount and in another tender, and reports that add up.

use serde_json::{Value, json};

use crate::harness::{Reply, Server};

/// An event with three seats in the balcony and two on the floor.
struct Office {
    server: Server,
    event: String,
    seats: Vec<String>,
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

fn column(rows: &Value, name: &str) -> Vec<f64> {
    rows.as_array().unwrap().iter().map(|row| number(&row[name])).collect()
}

fn canadian_taxes(additional: Option<bool>) -> Value {
    let mut second = json!({"name": "QST", "percent": 9.975, "included": false});
    if let Some(additional) = additional {
        second["additional"] = json!(additional);
    }
    json!({"taxes": [{"name": "GST", "percent": 5, "included": false}, second]})
}

impl Office {
    async fn new(currency: &str, balcony: u32) -> Self {
        let server = Server::new();
        let venue = server.venue().await;
        let prices = json!({"currency": currency, "prices": {"Balcony": balcony, "Floor": 250}});
        let event = server.event_with(&venue, prices).await;
        let seats = server.seats(&event).await;
        Self { server, event, seats }
    }

    async fn put(&self, what: &str, body: Value) -> Reply {
        http!(self.server, "organiser" PUT ("/events/{}/{what}", self.event) with body)
    }

    async fn hold(&self, seats: &[usize]) -> Reply {
        let seats: Vec<&String> = seats.iter().map(|&seat| &self.seats[seat]).collect();
        http!(self.server, "alice" POST "/bookings" {"eventId": self.event, "seatIds": seats} => 201)
    }

    async fn bought(&self, seats: &[usize]) -> Reply {
        let held = self.hold(seats).await;
        self.server.pay(&held, "alice").await;
        held
    }

    async fn promote(&self, booking: &Reply, promotion: Value) -> Reply {
        let code = json!({"code": promotion["code"]});
        http!(self.server, "organiser" POST ("/events/{}/promotions", self.event) with promotion => 201);
        http!(self.server, "alice" POST "/bookings/{booking}/promotion" with code => 200)
    }

    async fn open_shift(&self, currency: &str) {
        http!(self.server, "organiser" POST "/shifts" {"currency": currency, "cashFloat": 100} => 201);
    }

    async fn expected_cash(&self) -> f64 {
        number(http!(self.server, "organiser" GET "/shifts").at("/shifts/0/expected"))
    }

    /// Asserts that the rows of every grouping add up to the total, and returns the report by category.
    async fn report(&self) -> Value {
        let by = async |by: &str| {
            let path = format!("/reports/sales?events={}&by={by}", self.event);
            http!(self.server, "organiser" GET path => 200).at("/events/0").clone()
        };
        let cents = |amounts: Vec<f64>| amounts.iter().map(|it| (it * 100.0).round()).sum::<f64>();
        for grouping in ["day", "category", "ticket-type"] {
            let report = by(grouping).await;
            for name in ["tickets", "gross", "refunded", "chargedBack", "net", "returnFees"] {
                let total = cents(vec![number(&report["total"][name])]);
                let name = if name == "gross" && grouping != "day" { "income" } else { name };
                assert_eq!(cents(column(&report["rows"], name)), total, "{name}: {report}");
            }
        }
        let report = by("tax").await;
        if let Some(taxes) = report.get("taxes") {
            // The lines are the prices of what is sold, which a chargeback does not change.
            let total = ["net", "chargedBack"].map(|name| number(&report["total"][name]));
            let total = cents(total.to_vec());
            assert_eq!(cents(column(taxes, "gross")), total, "{report}");
        }
        by("category").await
    }
}

#[tokio::test]
async fn second_tax_is_charged_if_additional_and_named_as_unreachable_otherwise() {
    let office = Office::new("CAD", 100).await;
    let set = check!(office.put("taxes", canadian_taxes(None)).await
        => 200, .warnings[0] starts "taxes[1] (QST) is never charged");
    check!(office.put("taxes", json!({"taxes": set.at("/taxes")})).await => 200);
    let prices = format!("/events/{}/prices", office.event);
    http!(office.server, "alice" GET prices => .taxes[1].unreachable == true);
    check!(office.hold(&[0]).await => .totalAmount == 105.0);
    check!(office.put("taxes", canadian_taxes(Some(false))).await => 422 "invalid");

    check!(office.put("taxes", canadian_taxes(Some(true))).await => 200, json omits "warnings");
    http!(office.server, "alice" GET prices => .taxes[1].additional == true);
    let bought = check!(office.bought(&[1]).await
        => .totalAmount == 114.98, .taxes[*].tax == [5.0, 9.98]);
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" {"amount": 11.5, "reason": "x"}
        => 200, .refunds[0].taxes[*].tax == [0.5, 1.0]);
    office.report().await;
}

#[tokio::test]
async fn shop_shows_prices_with_the_taxes_on_top() {
    let office = Office::new("CAD", 20).await;
    check!(office.put("taxes", canadian_taxes(Some(true))).await => 200);
    office.server.until("/events/search", |found| found.text.contains(&office.event)).await;
    http!(office.server, anyone GET root "/" => has "from CA$23<");
    http!(office.server, anyone GET root ("/events/{}", office.event) => has "Prices include GST 5 %, QST 9.975 %.");
}

#[tokio::test]
async fn waived_fee_leaves_nothing_to_pay_for_a_free_ticket() {
    let office = Office::new("EUR", 50).await;
    let fees = json!({"fees": [{"name": "Service", "perPlace": 0.3, "waivedIfFree": true}]});
    check!(office.put("fees", fees).await => 200, .fees[0].waivedIfFree == true);
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Baby", "percent": 0}]});
    check!(office.put("ticket-types", types).await => 200);
    let held = check!(office.hold(&[0]).await => .totalAmount == 50.3);
    check!(office.promote(&held, json!({"code": "GUEST", "percent": 100})).await => .totalAmount == 0.0);
    http!(office.server, "alice" POST "/bookings/{held}/confirm-direct" {"tender": "free"} => 200);
    http!(office.server, "bob" POST "/bookings"
        {"eventId": office.event, "seatIds": [office.seats[1]], "ticketTypes": ["Baby"]} => 201, .totalAmount == 0.0);
}

#[tokio::test]
async fn exchange_keeps_the_price_within_a_category_and_ticket_type() {
    let office = Office::new("EUR", 50).await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
    check!(office.put("ticket-types", types).await => 200);
    let bought = office.bought(&[0]).await;
    for (price, seat) in [(65, 1), (30, 2)] {
        check!(office.put("prices", json!({"prices": {"Balcony": price, "Floor": 250}})).await => 200);
        http!(office.server, "organiser" POST "/bookings/{bought}/exchange" {"seatIds": [office.seats[seat]]}
            => 200, .totalAmount == 50.0, json omits "refunds");
    }
    let child = json!({"seatIds": [office.seats[2]], "ticketTypes": ["Child"]});
    http!(office.server, "organiser" POST "/bookings/{bought}/exchange" with child => 200, .refunds[0].amount == 35.0);
    office.report().await;
}

#[tokio::test]
async fn card_sales_paid_back_in_cash_lower_the_expected_cash() {
    let office = Office::new("EUR", 50).await;
    office.open_shift("EUR").await;
    let held = office.hold(&[0]).await;
    let card = json!({"tender": "card", "amount": 50, "reference": "terminal-1"});
    http!(office.server, "organiser" POST "/bookings/{held}/confirm-direct" with card => 200);
    http!(office.server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill"} => 200);
    for _ in 0..2 {
        http!(office.server, "organiser" POST "/bookings/{held}/refunds/0/settle"
            {"reference": "till-1", "tender": "cash"} => 200, .refunds[0].tender == "cash");
        assert_eq!(office.expected_cash().await, 50.0);
    }
    let online = office.bought(&[1]).await;
    http!(office.server, "organiser" POST "/bookings/{online}/refund" {"reason": "ill", "tender": "cash"}
        => 200, .refunds[0].status == "PAID", .refunds[0].paidBy == "DESK");
    assert_eq!((office.expected_cash().await, office.server.ledger_lines("refund")), (0.0, 0));
}

#[tokio::test]
async fn cash_in_swiss_francs_is_rounded_to_five_centimes() {
    let office = Office::new("CHF", 35).await;
    check!(office.put("fees", json!({"fees": [{"name": "Service", "percent": 2.5}]})).await => 200);
    http!(office.server, anyone GET ("/events/{}/prices", office.event) => .cashStep == 0.05);
    office.open_shift("CHF").await;
    let held = office.hold(&[0]).await;
    let sale = |tender: &str| json!({"tender": tender, "amount": 35.9, "reference": "till-1"});
    http!(office.server, "organiser" POST "/bookings/{held}/confirm-direct" with sale("card") => 422 "amount-mismatch");
    let sold = http!(office.server, "organiser" POST "/bookings/{held}/confirm-direct" with sale("cash") => 200);
    let sums = ["/totalAmount", "/paidAmount", "/cashRounding"].map(|it| number(sold.at(it)));
    assert_eq!((sums, office.expected_cash().await), ([35.9, 35.9, 0.02], 135.9));
    office.report().await;
    let back = http!(office.server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill", "tender": "cash"}
        => 200);
    assert_eq!((number(back.at("/refunds/0/amount")), office.expected_cash().await), (35.9, 100.0));
}

#[tokio::test]
async fn refund_of_an_amount_keeps_the_tickets_and_never_exceeds_the_payment() {
    let office = Office::new("EUR", 50).await;
    let bought = office.bought(&[0, 1]).await;
    let amount = |amount: f64| json!({"amount": amount, "reason": "pillar"});
    http!(office.server, "alice" POST "/bookings/{bought}/refund" with amount(10.0) => 403 "not-allowed");
    let with_places = json!({"amount": 1, "places": [0], "reason": "x"});
    let without_tender = json!({"reference": "till-1", "reason": "x"});
    for wrong in [amount(0.0), amount(-1.0), amount(0.001), with_places, without_tender] {
        http!(office.server, "organiser" POST "/bookings/{bought}/refund" with wrong => 422 "invalid");
    }
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" with amount(10.0)
        => 200, .status == "CONFIRMED", .refunds[0].status == "PAID", .totalAmount == 90.0, .remainingAmount == 90.0,
           .priceReduction == 10.0, .tickets len 2);
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" with amount(90.01)
        => 422 "refund-too-much", .refundable == 90.0);
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" {"reason": "ill"}
        => 200, .refunds[*].amount == [10.0, 90.0]);
    assert_eq!(office.server.ledger_lines("refund"), 2);
}

#[tokio::test]
async fn organiser_refunds_a_used_ticket_only_on_request() {
    let office = Office::new("EUR", 50).await;
    let bought = office.bought(&[0, 1]).await;
    let code = http!(office.server, "alice" GET "/bookings/{bought}").at("/tickets/0/code").clone();
    http!(office.server, "door" POST "/tickets/redeem" {"code": code, "door": "A"} => 200);
    let used = |include: bool| json!({"places": [0], "reason": "no sound", "includeUsed": include});
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" with used(false) => 409 "ticket-redeemed");
    http!(office.server, "alice" POST "/bookings/{bought}/refund" with used(true) => 403 "not-allowed");
    http!(office.server, "organiser" POST "/bookings/{bought}/refund" with used(true)
        => 200, .refunds[0].amount == 50.0);
    http!(office.server, "door" POST "/tickets/redeem" {"code": code, "door": "A"} => 409 "ticket-void");
}

#[tokio::test]
async fn report_rows_carry_their_discounts_fees_and_refunds() {
    let office = Office::new("EUR", 100).await;
    let fees = json!({"fees": [{"name": "Restoration", "perPlace": 5, "categories": ["Floor"]}]});
    check!(office.put("fees", fees).await => 200);
    check!(office.put("taxes", json!({"taxes": [{"name": "VAT", "percent": 19}]})).await => 200);
    check!(office.put("refund-policy", json!({"hoursBefore": 0, "perPlace": 3})).await => 200);
    let held = office.hold(&[0, 1, 3]).await;
    let half = json!({"code": "HALF", "percent": 50, "categories": ["Balcony"]});
    office.server.pay(&office.promote(&held, half).await, "alice").await;
    check!(office.report().await => .rows[*].gross == [100.0, 255.0], .rows[*].listPrice == [200.0, 250.0]);

    http!(office.server, "organiser" POST "/bookings/{held}/exchange" {"givePlaces": [0], "seatIds": [office.seats[2]]}
        => 200);
    http!(office.server, "alice" POST "/bookings/{held}/refund" {"places": [2], "reason": "ill"} => 200);
    http!(office.server, "organiser" POST "/bookings/{held}/refund" {"amount": 10, "reason": "pillar"} => 200);
    let taken = json!({"reference": "case-1", "amount": 20, "reason": "not recognised"});
    http!(office.server, "organiser" POST "/bookings/{held}/chargebacks" with taken => 200);
    check!(office.report().await => .rows[*].income == [100.0, 255.0], .rows[*].refunded == [10.0, 252.0],
        .rows[*].net == [70.0, 3.0], .rows[*].gross == [90.0, 0.0], .rows[*].listPrice == [200.0, 0.0]);
    http!(office.server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill"} => 200);
    office.report().await;
}
