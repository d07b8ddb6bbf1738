//! A purchase of one date pays nothing for the support of several dates: its queries and commands stay within limits.
//!
//! The counts are those of one request without an `Idempotency-Key`, on a server whose caches have the event. The calls
//! that write emails are left out.

use std::sync::Arc;

use api_base::email::NullMailer;

use self::Operation::*;
use crate::harness::{Reply, Server, cash};
use crate::support::guests::{holds, pays};
use crate::support::transfers::{ANN, BEN, scan};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Hold,
    Payment,
    Reading,
    Admission,
    Correction,
    NewCodes,
    Refund,
    RefundAfterChargeback,
    DeskPayout,
    Exchange,
    Transfer,
    Export,
    Erasure,
    Chargeback,
    Reversal,
}

/// The most calls for an order of two seats. A guest's request begins with the read that checks their link.
const LIMITS: [(Operation, usize); 15] = [
    // The hold, and its buyer.
    (Hold, 2),
    // The link and the order; then beginning, attaching and confirming the payment.
    (Payment, 5),
    // The link, which brings the order, and the event.
    (Reading, 2),
    // The order, and the admission.
    (Admission, 2),
    // These changes are operations, so that their emails survive a crash. Each costs eleven calls: the cluster version, which
    // is read only once; a search for an open operation; the beginning, the journal, two phases and the end; and four reads.
    //
    // The order, the email budget and the buyer; four calls to list the order for the new address, and one to look for the
    // old one's list; the order, the visits and the event for the response.
    (Correction, 11 + 11),
    // The link, two reads of the order and the codes; the visits and the event for the email and for the response; the order.
    (NewCodes, 11 + 9),
    // The order, the refund, its note and its settlement; the ledger for the response.
    (Refund, 5),
    // Likewise, and a search for other shares of the charge.
    (RefundAfterChargeback, 6),
    // The order and the settlement; the ledger for the response.
    (DeskPayout, 3),
    // The order and the exchange; the event and the ledger for the response.
    (Exchange, 4),
    // The link, the order, the event, the rule for transfers twice, a search for an account, and a search for a
    // friend that was stored without a kind; then adding the friend, indexing them, and the transfer. Their operation
    // takes the cluster version, its beginning, the journal and its end, and the order is read for the response.
    (Transfer, 15),
    // The link, and the order.
    (Export, 2),
    // The operation; the link, the order, the queued emails, the buyer, a look for the address's list, and the order again.
    (Erasure, 11 + 6),
    // The order, a search for linked orders and the command; the event and the ledger for the response.
    (Chargeback, 5),
    (Reversal, 5),
];

async fn charge_back(server: &Server, order: &Reply) {
    http!(server, "organiser" POST "/bookings/{order}/chargebacks"
        {"reference": "case", "amount": 10, "reason": "fraud", "voidTickets": false} => 200);
}

async fn refund(server: &Server, order: &Reply) {
    http!(server, "organiser" POST "/bookings/{order}/refund" {"reason": "ill"} => 200);
}

/// Carries out an operation and what it needs before. The recording begins anew with its last request.
async fn carry_out(server: &Server, event: &str, seats: &[String], operation: Operation) {
    let faults = &server.cluster.faults;

    faults.record_calls();
    let held = check!(holds(server, event, &[&seats[0], &seats[1]], ANN, "").await => 201);
    if operation == Hold {
        return;
    }

    faults.record_calls();
    let paid = pays(server, &held).await;
    if operation == Payment {
        return;
    }

    if matches!(operation, RefundAfterChargeback | Reversal) {
        charge_back(server, &held).await;
    }

    faults.record_calls();
    match operation {
        Hold | Payment => unreachable!("they are done"),
        Reading => {
            http!(server, token_in(held) GET "/bookings/{held}" => 200);
        }
        Admission => {
            check!(scan(server, paid.text_at("/tickets/0/code")).await => 200);
        }
        Correction => {
            http!(server, "organiser" PUT "/bookings/{held}/buyer" {"email": BEN} => 200);
        }
        NewCodes => {
            http!(server, token_in(held) POST "/bookings/{held}/new-codes" => 200);
        }
        Refund | RefundAfterChargeback => refund(server, &held).await,
        DeskPayout => {
            let sale = http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seats[2]]} => 201);
            http!(server, "organiser" POST "/bookings/{sale}/confirm-direct" with cash(80) => 200);
            refund(server, &sale).await;

            faults.record_calls();
            http!(server, "organiser" POST "/bookings/{sale}/refunds/0/settle" {"reference": "till", "tender": "cash"} => 200);
        }
        Exchange => {
            http!(server, "organiser" POST "/bookings/{held}/exchange" {"give": [seats[0]], "seatIds": [seats[2]]} => 200);
        }
        Transfer => {
            let ticket = paid.text_at("/tickets/0/ticketId");
            http!(server, token_in(held) POST "/tickets/{ticket}/send" {"email": BEN} => 200);
        }
        Export => {
            http!(server, token_in(held) GET "/users/me/export" => 200);
        }
        Erasure => {
            http!(server, token_in(held) DELETE "/bookings/{held}/buyer" => 204);
        }
        Chargeback => charge_back(server, &held).await,
        Reversal => {
            http!(server, "organiser" POST "/bookings/{held}/chargebacks/case/reverse" => 200);
        }
    }
}

async fn calls_of(operation: Operation) -> Vec<String> {
    let (first, event, seats) = Server::with_seats().await;
    first.stop_indexer();

    // This server has never seen the event as a draft, so its caches are right without the feed. Without a mail
    // server it writes no emails. A transfer needs one, but leaves its email to the feed.
    let server = &Server::of_cluster(&first.cluster, |options| {
        if operation != Transfer {
            options.mailer = Arc::new(NullMailer);
        }
    });
    server.stop_indexer();

    // Another guest's purchase fills the caches.
    let other = holds(server, &event, &[&seats[3]], "other@example.org", "").await;
    pays(server, &other).await;

    Box::pin(carry_out(server, &event, &seats, operation)).await;
    server.cluster.faults.recorded_calls()
}

#[tokio::test]
async fn purchase_of_one_date_stays_within_its_limits_of_calls() {
    let mut report = Vec::new();
    let mut wrong = Vec::new();
    for (operation, limit) in LIMITS {
        let calls = Box::pin(calls_of(operation)).await;
        report.push(format!(
            "{operation:?}: {} of at most {limit}: {}",
            calls.len(),
            calls.join(" ")
        ));

        // Every operation needs the inventory, so an empty recording is a fault of the test.
        if !(1..=limit).contains(&calls.len()) {
            wrong.push(operation);
        }
    }

    assert!(wrong.is_empty(), "wrong counts for {wrong:?}:\n{}", report.join("\n"));
}
