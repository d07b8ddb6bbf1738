//! Organisers' messages to ticket holders: they name their author, and have a budget.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use api_base::email::Email;
use api_payments::sandbox::Sandbox;
use clap::Parser as _;
use rowlock_api_server::config::Config;
use rowlock_client::types::OrganisationId;
use rowlock_client::{CLUSTER, key};
use serde_json::json;

use crate::harness::{Reply, Server};
use crate::support::brands::found;
use crate::support::event_times::Show;

/// Returns an event of the organisation (empty: none), and the booking of its one ticket holder.
async fn event_with_holder(server: &Server, venue: &str, organisation: &str) -> (String, String) {
    let mut changes = json!({"name": "Tosca"});
    if !organisation.is_empty() {
        changes["organisationId"] = json!(organisation);
    }
    let event = server.event_with(venue, changes).await;
    let paid = server.buy(&event, "alice").await;
    (event, paid.id())
}

async fn write(server: &Server, event: &str, text: impl ToString) -> Reply {
    http!(server, "organiser" POST "/events/{event}/messages" {"subject": "News", "text": text.to_string()})
}

#[track_caller]
fn assert_over(reply: &Reply, policy: &str) {
    check!(reply => 429 "rate-limited", .violatedPolicies[0] == policy, header["retry-after"] != null);
}

#[tokio::test]
async fn message_names_the_organiser_and_replies_go_to_them() {
    let server = Server::new();
    server.add_user("alice").await;
    server.add_user("organiser").await;
    let apex = found(&server, "Apex").await;
    let (event, _) = event_with_holder(&server, &server.venue().await, &apex).await;
    check!(write(&server, &event, "First").await => .sent == 1);
    http!(server, "organiser" PATCH "/organisations/{apex}" {"email": "box@apex.example"});
    check!(write(&server, &event, "Second").await => .sent == 1);
    let emails = server.until_emails(2).await;
    for (text, address) in [("First", "organiser@example.com"), ("Second", "box@apex.example")] {
        let body = format!("\r\n\r\nFrom Apex, because you have tickets for Tosca:\r\n\r\n{text}");
        check!(emails.iter().find(|email| email.contains(&body)).expect(text)
            => has [format!("\r\nReply-To: {address}\r\n"), format!("write to {address}.\r\n")]);
    }
}

#[tokio::test]
async fn holder_of_a_free_ticket_gets_messages() {
    let server = Server::new();
    server.add_user("alice").await;
    let free = json!({"prices": {"Balcony": 0, "Floor": 0}});
    let event = server.event_with(&server.venue().await, free).await;
    let held = server.book(&event, "alice").await;
    http!(server, "alice" POST "/bookings/{held}/confirm-direct" {"tender": "free"} => 200);
    check!(write(&server, &event, "Hello").await => .sent == 1);
}

#[tokio::test]
async fn budgets_of_event_organisation_and_booking_hold_across_servers() {
    let one = Server::new();
    let other = Server::over(one.cluster.clone(), Arc::new(Sandbox::open(&one.ledger()).unwrap()));
    one.add_user("alice").await;
    let (apex, venue) = (found(&one, "Apex").await, one.venue().await);
    let mut last = (String::new(), String::new());
    for round in 0..4 {
        last = event_with_holder(&one, &venue, &apex).await;
        for (number, server) in (0..5).zip([&one, &other].into_iter().cycle()) {
            check!(write(server, &last.0, 5 * round + number).await => .sent == 1);
        }
        assert_over(&write(&other, &last.0, "one more").await, "event-messages");
        check!(write(&other, &last.0, 5 * round).await => .skipped == 1);
    }
    let (event, _) = event_with_holder(&one, &venue, &apex).await;
    assert_over(&write(&one, &event, "one more").await, "organisation-messages");
    // A text counts once for the organisation, however many events get it.
    check!(write(&one, &event, 0).await => .sent == 1);
    let (foreign, _) = event_with_holder(&one, &venue, "").await;
    check!(write(&one, &foreign, "one more").await => .sent == 1);
    let path = format!("/bookings/{}/resend", last.1);
    for server in [&one, &other, &one, &other, &one] {
        http!(server, "organiser" POST path => 202);
    }
    assert_over(&http!(other, "organiser" POST path), "booking-emails");
    let body = json!({"seatIds": [one.seats(&event).await[2]]});
    let held = http!(one, "organiser" POST "/events/{event}/bookings" with body);
    let path = format!("/bookings/{held}");
    http!(one, "organiser" POST "{path}/confirm-direct" {"tender": "complimentary", "reason": "press"});
    let path = format!("{path}/buyer");
    let send_to = async |number: u32| http!(one, "organiser" PUT path {"email": format!("guest-{number}@example.org")});
    for number in 0..10 {
        check!(send_to(number).await => 200);
    }
    assert_over(&send_to(10).await, "booking-addresses");
}

#[tokio::test]
async fn messages_and_resent_tickets_share_the_budget_of_emails() {
    let server = Server::with(|options| options.email_limits.seller_emails = 2);
    server.add_user("alice").await;
    let (event, booking) = event_with_holder(&server, &server.venue().await, "").await;
    http!(server, "organiser" POST "/bookings/{booking}/resend" => 202);
    check!(write(&server, &event, "First").await => .sent == 1);
    assert_over(&write(&server, &event, "Second").await, "organisation-emails");
}

#[tokio::test]
async fn server_keeps_the_budget_of_emails_itself_while_the_cluster_cannot_count() {
    let server = Server::with(|options| options.email_limits.seller_emails = 1);
    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);
    let submit = async |seller| {
        let email = Email { to: "ann@example.org".to_owned(), ..Email::default() };
        let seller = Some(OrganisationId(seller));
        server.app.email_queue.submit_for(&server.app.inventory, seller, email).await
    };

    submit(1).await.unwrap();
    // This email would have to wait, and the cluster does not take it.
    submit(1).await.unwrap_err();
    submit(2).await.unwrap();

    assert_eq!(server.emails().len(), 2);
}

#[tokio::test]
async fn budgets_follow_their_flags_and_can_be_lifted() {
    let parse = |flags: &str| {
        let all = format!(
            "rowlock-api --cluster-endpoints 127.0.0.1:1 --token-key a --ticket-key b --payment sandbox \
             --sandbox-ledger c {flags}"
        );
        Config::try_parse_from(all.split(' '))
    };
    let config = parse(
        "--event-messages-per-day none --organiser-messages-per-day 22 --booking-emails-per-day 7 \
         --booking-addresses-per-day 0 --organiser-emails-per-day none --guest-places-max none",
    )
    .unwrap();
    assert_eq!(config.guest_places_max, u32::MAX);
    for wrong in ["--guest-places-max 0", "--booking-emails-per-day many"] {
        assert!(parse(wrong).unwrap_err().to_string().contains("or `none`"), "{wrong}");
    }
    let server = Server::with(|options| options.email_limits = config.email_limits());
    server.add_user("alice").await;
    let (event, booking) = event_with_holder(&server, &server.venue().await, "").await;
    for number in 0..22 {
        check!(write(&server, &event, number).await => .sent == 1);
    }
    assert_over(&write(&server, &event, "one more").await, "organisation-messages");
    for _ in 0..7 {
        http!(server, "organiser" POST "/bookings/{booking}/resend" => 202);
    }
    assert_over(&http!(server, "organiser" POST "/bookings/{booking}/resend"), "booking-emails");
    let body = json!({"seatIds": [server.seats(&event).await[2]]});
    let held = http!(server, "organiser" POST "/events/{event}/bookings" with body);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" {"tender": "complimentary", "reason": "press"});
    let refused =
        http!(server, "organiser" PUT "/bookings/{held}/buyer" {"email": "bea@example.org"});
    assert_over(&refused, "booking-addresses");
}

#[tokio::test]
async fn line_breaks_in_names_of_fees_taxes_and_capacities_become_spaces() {
    let (show, name) = (Show::festival().await, "One\r\ntwo\nthree");
    show.put("fees", json!({"fees": [{"name": name, "perPlace": 1}]})).await;
    show.put("taxes", json!({"taxes": [{"name": name, "percent": 1, "fees": [name]}]})).await;
    let capacity = json!({"name": name, "places": 9, "ticketTypes": ["Pass"]});
    show.put("capacities", json!({"capacities": [capacity]})).await;
    let line = "One two three";
    http!(show.server, "organiser" GET (show.path("/terms"))
        => .fees[0].name == line, .taxes[0].name == line, .taxes[0].fees[0] == line, .capacities[0].name == line);
    check!(show.try_put("taxes", json!({"taxes": [{"name": "\u{7}", "percent": 1}]})).await => 422 "invalid");
}

#[tokio::test]
async fn stored_fee_with_a_line_break_stays_taxed_when_it_is_set_again() {
    let (show, name) = (Show::new().await, "One\ntwo");
    let (cluster, event) = (&show.server.cluster, show.event.parse().unwrap());
    let fees = json!({"fees": [{"name": name, "perPlace": 1}]});
    show.put("fees", fees.clone()).await;
    let mut stored = cluster.terms(event, 0, 0).await.unwrap().value.fees;
    stored[0].name = name.to_owned();
    cluster.set_fees(event, stored, CLUSTER, key::request_key()).await.unwrap();
    show.put("taxes", json!({"taxes": [{"name": "VAT", "percent": 1, "fees": [name]}]})).await;
    check!(show.put("fees", fees).await => .fees[0].name == name);
}
