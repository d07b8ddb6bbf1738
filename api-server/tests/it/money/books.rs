//! Receipts and both reports after chargebacks, moves, and refunds of different ticket types.

use rowlock_client::terms::Tax;
use rowlock_client::types::{BookingId, ChargebackOrder, EventId, Named};
use rowlock_client::{CLUSTER, key};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::old_records;
use super::receipt_contents::text;
use crate::cluster::Cluster;
use crate::harness::{Reply, Server};

/// The references of chargebacks that take back 120.00 together, the amount of each, and its net amount and tax.
const CHARGEBACKS: [(&[&str], u32, &str); 2] =
    [(&["a"], 120, "$100.00|$20.00"), (&["a", "b"], 60, "$50.00|$10.00")];

fn prices() -> Value {
    json!({"prices": {"Balcony": 60, "Floor": 90}})
}

/// An event with these [`prices`], which include 20 % of tax.
async fn event(server: &Server) -> String {
    let event = server.event_with(&server.venue().await, prices()).await;
    server.set(&event, "taxes", json!({"taxes": [{"name": "VAT", "percent": 20}]})).await;
    event
}

/// The same event in a cluster of an old version.
async fn old_event(cluster: &Cluster) -> EventId {
    let event = old_records::publish_event(cluster, prices()).await;
    let name = "VAT".to_owned();
    let vat = Tax { name, rate: 20_000, included: true, categories: Vec::new(), fees: Vec::new() };
    cluster.set_taxes(event, vec![vat], CLUSTER, key::request_key()).await.unwrap();
    event
}

async fn tables(server: &Server) -> Value {
    http!(server, "organiser" GET "/reports/treasurer" => 200).at("/currencies/0").clone()
}

async fn charge_back(server: &Server, order: &Reply, reference: &str, amount: u32) {
    http!(server, "organiser" POST "/bookings/{order}/chargebacks"
        {"reference": reference, "amount": amount, "reason": "fraud"} => 200);
}

async fn hold(server: &Server, event: &str, seats: &[usize]) -> Reply {
    let all = server.seats(event).await;
    let seats = Vec::from_iter(seats.iter().map(|&it| &all[it]));
    http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": seats} => 201)
}

/// Checks the credit notes of `count` reversed chargebacks, and that the report has no money or tax left.
async fn check_refunds_of_reversals(server: &Server, order: &str, count: usize, tax: &str) {
    for number in 1..=count {
        check!(text(server, order, &format!("?refund={number}")).await => has format!("VAT 20 % on {tax}"));
    }
    check!(tables(server).await => .total.refunds == 120.0, .total.tax == 0.0, .total.totalWithoutTax == 0.0,
        .total.ticketsSold == 2, .total.ticketsReturned == 2, .taxes[*].kind == ["rate"]);
}

#[tokio::test]
async fn refund_after_a_reversed_chargeback_has_the_tax_of_its_sale() {
    for (cases, amount, tax) in CHARGEBACKS {
        let server = Server::new();
        let event = event(&server).await;
        let order = server.buy(&event, "alice").await;
        for case in cases {
            charge_back(&server, &order, case, amount).await;
        }
        http!(server, "organiser" POST "/events/{event}/cancel" => 200);
        check!(tables(&server).await => .total.total == 0.0, .total.tax == 0.0);

        for (count, case) in (1..).zip(cases) {
            server.cluster.advance(1_000);
            http!(server, "organiser" POST "/bookings/{order}/chargebacks/{case}/reverse" => 200);
            check!(text(&server, &order.id(), &format!("?refund={count}")).await => has format!("VAT 20 % on {tax}"));
        }
        check_refunds_of_reversals(&server, &order.id(), cases.len(), tax).await;
    }
}

#[tokio::test]
async fn refund_of_a_reversal_that_version_2_stored_has_the_tax_of_its_sale() {
    for (cases, amount, tax) in CHARGEBACKS {
        let cluster = Cluster::at_version(ClusterVersion::V2);
        let event = old_event(&cluster).await;
        let order = old_records::sell_online(&cluster, event, &[0, 1]).await;
        for &case in cases {
            let (reference, reason) = (case.to_owned(), "fraud".to_owned());
            let taken =
                ChargebackOrder { reference, amount: u64::from(amount) * 100, reason, void: false };
            cluster.mark_chargeback(order, taken, CLUSTER, key::request_key()).await.unwrap();
        }
        cluster.cancel_event(event, CLUSTER, key::request_key()).await.unwrap();

        for (number, case) in (1..).zip(cases) {
            cluster.advance(1_000);
            cluster.reverse_chargeback(order, case, CLUSTER, key::request_key()).await.unwrap();
            let refund = format!("re_{number}");
            cluster
                .settle_refund(order, number, &refund, CLUSTER, key::request_key())
                .await
                .unwrap();
        }
        cluster.finalize().await;

        let server = Server::resumed(cluster, "");
        check_refunds_of_reversals(&server, &order.to_string(), cases.len(), tax).await;
    }
}

#[tokio::test]
async fn chargeback_of_a_desk_sale_keeps_its_tender_and_is_credited_once() {
    let server = Server::new();
    let order = hold(&server, &event(&server).await, &[0]).await;
    http!(server, "organiser" POST "/bookings/{order}/confirm-direct" {"tender": "card", "amount": 60, "reference": "t"} => 200);
    http!(server, "organiser" POST "/bookings/{order}/refund" {"reason": "ill"} => 200);
    http!(server, "organiser" GET "/bookings/{order}/receipts" => .receipts[*].amount == [60.0, 60.0]);
    charge_back(&server, &order, "a", 60).await;
    check!(tables(&server).await => .tenders[*].tender == ["card"], .total.total == 0.0, .total.tax == 0.0);
    http!(server, "organiser" POST "/bookings/{order}/chargebacks/a/reverse" => 200);
    http!(server, "organiser" GET "/bookings/{order}/receipts" => .receipts[*].amount == [60.0, 60.0, 0.0]);
    check!(text(&server, &order.id(), "?refund=1").await => has "Refunded with another credit note", lacks "VAT ");
}

/// Checks the documents of a move from tickets of 120.00 to tickets of 150.00, whose difference was paid in cash.
async fn check_receipts_of_move(server: &Server, old: BookingId, new: BookingId) {
    let [from, to] = [old, new].map(|id| id.reference().to_string());
    check!(text(server, &old.to_string(), "?refund=0").await => lacks "Refunded",
        has [format!("Moved to order {to}|Set against that order: $120.00"), "VAT 20 % on $100.00|$20.00"]);
    check!(text(server, &new.to_string(), "").await => has ["Total|$150.00", "VAT 20 % on $125.00|$25.00"],
        has format!("Moved from order {from}|Set against that order: $120.00|Paid in cash"), text ends ": $30.00");
    http!(server, "organiser" GET "/bookings/{new}/receipts"
        => .receipts len 1, .receipts[0].moved == {"bookingReference": from, "amount": 120.0});
}

#[tokio::test]
async fn receipts_of_a_move_name_the_other_order_and_only_the_cash_that_changed_hands() {
    for carries in [false, true] {
        let server = Server::new();
        let old = server.buy(&event(&server).await, "alice").await;
        let new = hold(&server, &event(&server).await, &[0, 3]).await;
        let mut body = json!({"toBookingId": new.id(), "tender": "cash"});
        if carries {
            body["carryPayment"] = json!(true);
        }
        http!(server, "organiser" POST "/bookings/{old}/move" with body => 200);

        check_receipts_of_move(&server, old.id().parse().unwrap(), new.id().parse().unwrap()).await;
    }
}

#[tokio::test]
async fn receipts_of_a_move_that_version_2_stored_name_the_other_order() {
    let cluster = Cluster::at_version(ClusterVersion::V2);
    let (first, second) = (old_event(&cluster).await, old_event(&cluster).await);
    let old = old_records::sell_online(&cluster, first, &[0, 1]).await;
    let new = old_records::move_by_texts(&cluster, old, second, &[0, 3]).await;
    cluster.finalize().await;

    check_receipts_of_move(&Server::resumed(cluster, ""), old, new).await;
}

#[tokio::test]
async fn carried_move_is_neither_a_sale_nor_a_refund_in_the_reports() {
    let server = Server::new();
    let (first, second) = (event(&server).await, event(&server).await);
    let old = server.buy(&first, "alice").await;
    let new = hold(&server, &second, &[0, 1]).await;
    http!(server, "organiser" POST "/bookings/{old}/move" {"toBookingId": new.id(), "carryPayment": true} => 200);
    check!(tables(&server).await => .tenders[*].tender == ["online"], .total.sales == 120.0, .total.refunds == 0.0,
        .total.movedIn == 120.0, .total.movedOut == 120.0, .total.taxOnSales == 20.0, .total.taxOnRefunds == 0.0,
        .total.ticketsSold == 2, .total.ticketsReturned == 0);
    let sales = format!("/reports/sales?events={first},{second}");
    http!(server, "organiser" GET "{sales}&by=day" => .events[*].rows[0].gross == [0.0, 120.0],
        .events[*].rows[0].refunded == [0.0, 0.0], .events[*].total.movedOut == [120.0, null]);
    http!(server, "organiser" GET "{sales}&format=csv" => has [",moved_in,moved_out\r\n", ",0.00,120.00\r\n"]);
    http!(server, "organiser" GET "/reports/treasurer?format=csv" => has [",Moved in,Moved out\r\n", ",120.00,120.00\r\n"]);
}

/// The amount alone can't tell these tickets apart, and a refund over gRPC leaves no note for its credit note.
#[tokio::test]
async fn refund_counts_for_the_ticket_type_of_its_recorded_place() {
    let server = Server::new();
    let event = event(&server).await;
    server
        .set(
            &event,
            "ticket-types",
            json!({"ticketTypes": [{"name": "Adult"}, {"name": "Member"}]}),
        )
        .await;
    let seats = server.seats(&event).await;
    let order = http!(server, "alice" POST "/bookings"
        {"eventId": event, "seatIds": seats[..3], "ticketTypes": ["Adult", "Member", "Adult"]} => 201);
    http!(server, "alice" POST "/bookings/{order}/release" {"places": [0]} => 200);
    server.pay(&http!(server, "alice" GET "/bookings/{order}"), "alice").await;
    let place = Named { places: &[1], seats: &[] };
    server
        .cluster
        .refund_places(
            order.id().parse().unwrap(),
            place,
            "ill",
            false,
            CLUSTER,
            key::request_key(),
        )
        .await
        .unwrap();
    http!(server, "organiser" GET "/reports/sales?events={event}&by=ticket-type" => .events[0].rows[*].refunded == [0.0, 60.0]);
    check!(tables(&server).await => .ticketTypes[*].refunds == [0.0, 60.0], .ticketTypes[*].ticketsReturned == [0, 1]);
    check!(text(&server, &order.id(), "?refund=0").await => has "seat 2, Member|1|$60.00");
}
