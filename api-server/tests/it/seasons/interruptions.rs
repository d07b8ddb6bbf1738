//! Changes of seasons and renewals whose server stops after each of their commands. Nobody repeats the request.

use std::sync::Arc;

use api_app::auth::orders::booking_of_token;
use api_testing::mime::Part;
use rowlock_client::CLUSTER;
use rowlock_client::combined::OrderShare;
use rowlock_client::key::request_key;
use rowlock_proto::ErrorCode;
use serde_json::json;

use super::renewal_changes::{offer_to_ann, seat, stop_after};
use super::renewals::pay;
use crate::harness::{Reply, Server};
use crate::support::seasons::{DAY_MS, Season, body, dates, in_days, subscriber};

/// Returns a server of another cluster, which begins with all that this one has.
pub(super) fn copy_of(server: &Server) -> Server {
    Server::over(server.cluster.copy(), Arc::clone(&server.app.provider))
}

fn count_emails(server: &Server, subject: &str) -> usize {
    let emails = server.emails().into_iter().map(|email| Part::parse(&email));
    emails.filter(|email| email.header("Subject").starts_with(subject)).count()
}

/// Interrupts `request` at each command in turn, and lets another server recover. `check` learns whether the request has
/// begun, which it has once its first command has stored the operation.
async fn interrupt(
    season: &Season<'_>,
    request: impl AsyncFn(&Season<'_>) -> Reply,
    check: impl AsyncFn(&Season<'_>, bool),
) {
    for commands in 0.. {
        let server = &copy_of(season.server);
        let season = season.on(server);
        server.skip_feeds().await;

        server.stop_after(commands);
        let reply = Box::pin(request(&season)).await;
        let was_interrupted = server.was_interrupted();
        Box::pin(server.recover()).await;

        Box::pin(check(&season, commands > 0)).await;
        if !was_interrupted {
            assert!(reply.status.is_success(), "{}", reply.status);
            return;
        }
    }
}

#[tokio::test]
async fn offer_holds_all_dates_and_emails_every_subscriber() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);

    let check = async |season: &Season<'_>, has_begun: bool| {
        let (states, emails) = if has_begun { ("RRAAA", 2) } else { ("AAAAA", 0) };
        assert_eq!(season.states().await, [states; 3]);
        assert_eq!(count_emails(season.server, "Renew"), emails);
    };
    Box::pin(interrupt(&season, async |season| season.offer(&list).await, check)).await;
}

#[tokio::test]
async fn change_of_seat_price_and_deadline_reaches_all_dates_with_one_email() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1]).await;
    let change = json!({"places": [seat(2)], "prices": {"Balcony": 50, "Floor": 300}, "renewUntil": in_days(server, 12)});

    let request = async |season: &Season<'_>| http!(season.server, "organiser" PATCH "{path}/renewal" with change);
    let check = async |season: &Season<'_>, has_begun: bool| {
        let (states, price) = if has_begun { ("BRAAA", 50.0) } else { ("RAAAA", 100.0) };
        assert_eq!(season.states().await, [states; 3]);
        assert_eq!(count_emails(season.server, "Your renewal has changed"), usize::from(has_begun));

        if has_begun {
            season.server.cluster.advance(11 * DAY_MS);
        }
        check!(pay(season.server, &token, price).await => 200);
    };
    Box::pin(interrupt(&season, request, check)).await;
}

#[tokio::test]
async fn seat_that_a_buyer_takes_during_a_change_leaves_the_old_one_on_all_dates() {
    let first = &Server::new();
    let season = Season::open(first).await;
    let (token, path) = offer_to_ann(&season, &[2]).await;
    let last = &season.events[2];
    let wanted = first.seats(last).await.remove(0);

    for commands in 1.. {
        let server = &copy_of(first);
        server.stop_after(commands);
        http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(1)]});
        let was_interrupted = server.was_interrupted();

        let rival =
            http!(server.sibling(), "dee" POST "/bookings" {"eventId": last, "seatIds": [wanted]});
        Box::pin(server.recover()).await;

        let owed =
            if rival.status.is_success() { ["ARAAA", "ARAAA", "RRAAA"] } else { ["RBAAA"; 3] };
        assert_eq!(season.on(server).states().await, owed, "after {commands} commands");
        check!(pay(server, &token, 100.0).await => 200);
        if !was_interrupted {
            break;
        }
    }
}

/// A program that calls the cluster takes this path.
#[tokio::test]
async fn p11_cluster_begins_no_payment_while_a_renewal_is_being_changed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season, &[1]).await;
    let (inventory, lead) = (&server.app.inventory, booking_of_token(&token).unwrap());

    let mut shares = Vec::new();
    for id in http!(server, "organiser" GET "{path}/season").texts("/dates/*/bookingId") {
        let order = inventory.order(id.parse().unwrap()).await.unwrap().value;
        shares.push(OrderShare::new(order.id, order.total));
    }

    let gate = stop_after(server, 0);
    let change = async {
        http!(server, bearer(token) PATCH "{path}/renewal" {"places": [seat(2)]} => 200);
    };
    let payment = async {
        gate.stopped().await;
        let refusal =
            inventory.begin_order(lead, &shares, CLUSTER, request_key()).await.unwrap_err();
        assert_eq!(refusal.code(), Some(ErrorCode::BookingStateConflict));
        gate.open();
    };
    tokio::join!(Box::pin(change), Box::pin(payment));

    inventory.begin_order(lead, &shares, CLUSTER, request_key()).await.unwrap();
}

#[tokio::test]
async fn withdrawal_frees_all_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;

    let request =
        async |season: &Season<'_>| http!(season.server, "organiser" DELETE "{path}/season");
    let check = async |season: &Season<'_>, has_begun: bool| {
        assert_eq!(season.states().await, [if has_begun { "BAAAA" } else { "RAAAA" }; 3]);
    };
    Box::pin(interrupt(&season, request, check)).await;
}

#[tokio::test]
async fn extension_of_all_renewals_reaches_all_dates_with_one_email() {
    let server = &Server::new();
    let season = Season::of_dates(server, 2).await;
    offer_to_ann(&season, &[1]).await;
    let later = in_days(server, 12);

    let request = async |season: &Season<'_>| http!(season.server, "organiser" PATCH ("/seasons/{}/renewals", season.id) {"renewUntil": later});
    let check = async |season: &Season<'_>, has_begun: bool| {
        assert_eq!(count_emails(season.server, "Your renewal has changed"), usize::from(has_begun));
        season.server.cluster.advance(11 * DAY_MS);
        assert_eq!(season.states().await, [if has_begun { "RAAAA" } else { "AAAAA" }; 2]);
    };
    Box::pin(interrupt(&season, request, check)).await;
}

#[tokio::test]
async fn corrected_price_reaches_all_bookings_with_one_email() {
    let server = &Server::new();
    let season = Season::of_dates(server, 2).await;
    let (_, path) = offer_to_ann(&season, &[1]).await;
    let bookings = http!(server, "organiser" GET "{path}/season").texts("/dates/*/bookingId");

    let request = async |season: &Season<'_>| {
        http!(season.server, "organiser" PATCH ("/seasons/{}", season.id)
            {"prices": {"Balcony": 80, "Floor": 300}, "repriceRenewals": true})
    };
    let check = async |season: &Season<'_>, has_begun: bool| {
        let share = if has_begun { 4_000 } else { 5_000 };
        for booking in &bookings {
            http!(season.server, "organiser" GET "/bookings/{booking}" => .totalMinor == share);
        }
        assert_eq!(count_emails(season.server, "Your renewal has changed"), usize::from(has_begun));
    };
    Box::pin(interrupt(&season, request, check)).await;
}

#[tokio::test]
async fn new_season_exists_with_its_kept_seats_or_not_at_all() {
    let server = &Server::new();
    let events = dates(server, &server.venue().await, 2).await;
    let mut new = body(&events);
    new["keepUntil"] = json!(in_days(server, 20));
    let season = Season { server, id: String::new(), events };

    let request =
        async |season: &Season<'_>| http!(season.server, "organiser" POST "/seasons" with new);
    let check = async |season: &Season<'_>, has_begun: bool| {
        assert_eq!(season.states().await, [if has_begun { "BBBBB" } else { "AAAAA" }; 2]);
        let listed = http!(season.server, "organiser" GET "/seasons" => 200);
        assert_eq!(listed.list("/seasons").len(), usize::from(has_begun));
    };
    Box::pin(interrupt(&season, request, check)).await;
}

#[tokio::test]
async fn season_that_one_date_refuses_leaves_no_trace_on_the_others() {
    let server = &Server::new();
    let events = dates(server, &server.venue().await, 2).await;
    for number in 0..100 {
        http!(server, "organiser" PUT ("/events/{}/channels/Agency{number}", events[1]) {} => success);
    }

    let mut new = body(&events);
    new["keepUntil"] = json!(in_days(server, 20));
    http!(server, "organiser" POST "/seasons" with new => 409 "terms-full");

    let date: rowlock_client::types::EventId = events[0].parse().unwrap();
    let marks = server.app.fresh_attributes(date).await.unwrap();
    assert!(marks.ids(rowlock_facts::attributes::keys::event::SEASONS).unwrap().is_empty());
    http!(server, "organiser" GET "/seasons" => .seasons len 0);
}

#[tokio::test]
async fn deletion_ends_the_season_with_its_renewals_and_kept_seats() {
    let server = &Server::new();
    let season = Season::kept(server).await;
    offer_to_ann(&season, &[1]).await;

    let request = async |season: &Season<'_>| http!(season.server, "organiser" DELETE ("/seasons/{}", season.id));
    let check = async |season: &Season<'_>, has_begun: bool| {
        assert_eq!(season.states().await, [if has_begun { "AAAAA" } else { "RBBAA" }; 3]);
        let found = http!(season.server, "organiser" GET ("/seasons/{}", season.id));
        assert_eq!(found.status.is_success(), !has_begun);
    };
    Box::pin(interrupt(&season, request, check)).await;
}
