//! Emails that carry tickets, and their link that needs no password.

use std::sync::Arc;

use api_documents::tickets;
use rowlock_client::types::RequestKey;
use serde_json::{Value, json};

use crate::harness::Server;
use crate::mime::Part;
use crate::pdf;
use crate::support::ticket_emails::{ANN, Theatre, token};

/// Asserts that an email's pictures and PDF have the codes of these tickets, and no others.
#[track_caller]
fn assert_carries(email: &Part, expected: &[&Value]) {
    let pictures: Vec<_> = email.all("image/png").iter().map(|it| it.bytes.clone()).collect();
    let drawn = |ticket: &&Value| tickets::png(ticket["code"].as_str().unwrap()).unwrap();
    assert!(pictures == expected.iter().map(drawn).collect::<Vec<_>>(), "other codes");
    let printed = pdf::text(&email.text("application/pdf"));
    let ids: Vec<_> = printed.lines().filter(|line| line.starts_with("tkt-")).collect();
    assert_eq!(ids, expected.iter().map(|it| it["ticketId"].as_str().unwrap()).collect::<Vec<_>>());
}

#[tokio::test]
async fn p7_email_written_in_the_middle_of_a_renewal_is_followed_by_one_with_all_new_codes() {
    let theatre = Theatre::new("Tosca").await;
    let (paid, inventory) = (theatre.buy(&[0, 1]).await, &theatre.server.app.inventory);
    let id = paid.id().parse().unwrap();
    let ann = inventory.booking(id).await.unwrap().value.user;
    inventory.transfer_ticket(id, 0, 0, ann, ann, RequestKey(7)).await.unwrap();
    let early = theatre.email(ANN, "New ticket codes").await;
    inventory.transfer_ticket(id, 1, 0, ann, ann, RequestKey(7)).await.unwrap();
    let mut later = theatre.emails(ANN, "New ticket codes").await;
    later.retain(|it| it.all("image/png")[1].bytes != early.all("image/png")[1].bytes);
    assert_eq!(later.len(), 1);
    let order = http!(theatre.server, "ann" GET "/bookings/{paid}" => success);
    assert_carries(&later[0], &[order.at("/tickets/0"), order.at("/tickets/1")]);
}

#[tokio::test]
async fn p7_code_and_link_of_a_transfer_that_a_restore_lost_stay_invalid_after_the_next() {
    let before = Theatre::new("Tosca").await;
    let paid = before.buy(&[0]).await;
    let ticket = paid.text_at("/tickets/0/ticketId");
    let backup = before.server.cluster.restored().await;

    // The mistyped address gets the ticket, and the restore undoes that.
    http!(before.server, "ann" POST "/tickets/{ticket}/send" {"email": "cy@example.net"} => success);
    let lost_link = token(&before.email("cy@example.net", "A ticket for you").await);
    let lost = http!(before.server, anyone GET "/ticket-links/{lost_link}" => success);

    let server = Server::over(backup, Arc::clone(&before.server.app.provider));
    let restored_at = server.cluster.revision().await;
    for _ in 0..2 {
        http!(server, "ann" POST "/tickets/{ticket}/send" key "k" {"email": "cy@example.org"} => success);
    }
    server.send_emails_after(restored_at).await;
    let mut emails = server.emails().into_iter().map(|email| Part::parse(&email));
    let link = token(&emails.find(|email| email.header("To") == "<cy@example.org>").unwrap());
    let sent = http!(server, anyone GET "/ticket-links/{link}" => success, .tickets len 1);

    http!(server, anyone GET "/ticket-links/{lost_link}" => .tickets[0] == null);
    for code in [lost.at("/tickets/0/code"), paid.at("/tickets/0/code")] {
        http!(server, "organiser" POST "/tickets/redeem" {"code": code, "door": "A"} => 409 "ticket-replaced");
    }
    http!(server, "organiser" POST "/tickets/redeem" {"code": sent.at("/tickets/0/code"), "door": "A"} => 200);
}

#[tokio::test]
async fn link_shows_the_tickets_of_its_email_and_allows_nothing_else() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    let paid = theatre.buy(&[0, 1]).await;
    let own = token(&theatre.email(ANN, "Your tickets").await);
    let open = async |token: &str| http!(server, anyone GET "/ticket-links/{token}");
    check!(open(&own).await => success, .tickets[1].code == paid.at("/tickets/1/code"),
        header["cache-control"] == "private, no-store", lacks ["ann@", "80.00"]);

    // The token is no credential, and can't be changed to name other tickets.
    http!(server, bearer(own) GET "/bookings/{paid}" => 401 "not-signed-in");
    http!(server, bearer(own) POST "/bookings/{paid}/new-codes" => 401 "not-signed-in");
    http!(server, anyone GET root "/orders/{own}" => 404);
    http!(server, anyone GET root "/t/{own}" => success, lacks "<form");
    http!(server, anyone GET root "/t/{own}/tickets.pdf?paper=phone" => success, text starts "%PDF");
    let shorter = &own[..own.len() - 4];
    for wrong in ["rwt1.", shorter, &format!("{own}AgAA"), &format!("{own}{}", "A".repeat(4_000))] {
        check!(open(wrong).await => 404 "ticket-not-found");
    }

    // A ticket that is sent on leaves the sender's link and later emails. The friend's link has only that one.
    let ticket = paid.text_at("/tickets/1/ticketId");
    http!(server, "ann" POST "/tickets/{ticket}/send" {"email": "cy@example.org"} => success);
    check!(open(&own).await => success, .tickets[1] == null, .noLongerValid == 1);
    let gift = theatre.email("cy@example.org", "A ticket for you").await;
    let given = check!(open(&token(&gift)).await => success, .tickets[0].ticketId == ticket, .tickets[1] == null);
    assert_carries(&gift, &[given.at("/tickets/0")]);
    check!(gift.text("text/plain") => lacks "/tickets/"); // a friend can't sign in
    let before = server.emails().len();
    http!(server, "ann" POST "/bookings/{paid}/resend" => success);
    server.until_emails(before + 1).await;
    let sent = theatre.emails(ANN, "Your tickets").await;
    assert_eq!(sent.len(), 2);
    sent.iter().for_each(|email| assert_carries(email, &[paid.at("/tickets/0")]));

    http!(server, "organiser" POST "/bookings/{paid}/refund" {"reason": "asked for"} => success);
    check!(open(&token(&gift)).await => success, .tickets == []);
    http!(server, anyone GET "/ticket-links/{own}/download" => 404 "ticket-not-found");
}

#[tokio::test]
async fn order_under_review_has_no_codes_in_emails_or_behind_their_link() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    http!(server, "organiser" PUT ("/events/{}/risk", theatre.event) {"lookFrom": 40} => success);
    let paid = check!(theatre.pay(&theatre.hold(&[0]).await, "pm_card_riskLevelElevated", "").await => success);
    assert!(theatre.emails(ANN, "").await.is_empty());
    http!(server, "ann" POST "/bookings/{paid}/resend" => success);
    let early = Part::parse(&server.until_emails(1).await[0]);
    assert!(early.all("image/png").is_empty() && early.all("application/").is_empty());
    check!(early.text("text/plain") => has "still checking this order");
    let link = format!("/ticket-links/{}", token(&early));
    http!(server, anyone GET link => success, .tickets == [], .underReview == true);
    http!(server, anyone GET "{link}/download" => 404 "ticket-not-found");
    http!(server, "organiser" POST "/bookings/{paid}/judgement" {"fine": true} => success);
    let approved = http!(server, anyone GET link => success);
    let emails = theatre.emails(ANN, "Your tickets").await;
    let email = emails.iter().find(|it| !it.all("image/png").is_empty()).expect("the tickets");
    assert_carries(email, &[approved.at("/tickets/0")]);
}

#[tokio::test]
async fn email_for_the_largest_order_is_bounded_and_names_stay_text() {
    let theatre = Theatre::new("<img src=x> & \"Co\"").await;
    let server = &theatre.server;
    let seats = http!(server, anyone GET ("/events/{}/seats", theatre.event));
    let areas = json!([{"areaId": seats.at("/areas/0/id"), "quantity": 100}]);
    let held = http!(server, "ann" POST "/bookings" {"eventId": theatre.event, "areas": areas}
        => success);
    check!(theatre.pay(&held, "pm_card_visa", "").await => success);
    let email = theatre.email(ANN, "Your tickets").await;
    let (html, bytes) = (email.text("text/html"), server.emails()[0].len());
    assert_eq!(email.all("image/png").len(), 10);
    assert_eq!(email.text("application/pdf").matches("/Type /Page\n").count(), 100);
    check!(html => has ["the first 10 of your 100 tickets", "&lt;img src=x&gt; &amp;"]);
    // Gmail cuts off HTML of more than 102 kB.
    assert!(html.len() < 60_000 && bytes < 3_000_000, "{} of {bytes}", html.len());
    assert!(!html.contains("<img src=x") && !html.contains("src=\"http"), "{html}");
    let calendar = format!("/ticket-links/{}/download?format=ics", token(&email));
    let unfolded = http!(server, anyone GET calendar => success).text.replace("\r\n ", "");
    check!(unfolded => text counts {"Pit": 100});
}

#[tokio::test]
async fn emails_and_tickets_are_in_the_language_of_the_purchase() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    let german = check!(theatre.pay(&theatre.hold(&[1]).await, "pm_card_visa", "de-AT,en;q=0.5").await => success);
    let email = theatre.email(ANN, "Ihre Tickets: Tosca").await;
    check!(email.text("text/html") => has ["lang=\"de\"", "Dienstag, 15. Dezember 2099"]);
    let download = http!(server, "ann" GET "/bookings/{german}/download" => success).text;
    check!(pdf::text(&email.text("application/pdf")) => has "Reihe A · Platz 2");
    check!(pdf::text(&download) => has "Reihe A · Platz 2");
    http!(server, "organiser" POST "/bookings/{german}/refund" {"reason": "asked for"} => success);
    theatre.email(ANN, "Ihre Erstattung").await;

    // The language of the last attempt counts.
    let held = theatre.hold(&[2]).await;
    check!(theatre.pay(&held, "pm_card_chargeDeclined", "de").await => 402);
    check!(theatre.pay(&held, "pm_card_visa", "fr").await => success);
    theatre.email(ANN, "Your tickets: Tosca").await;
}
