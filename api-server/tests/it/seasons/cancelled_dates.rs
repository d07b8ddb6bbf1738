//! Open, declined and lapsed renewals, when dates of their season are cancelled.

use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::orders::renewals::upkeep;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::types::{EventId, ShardId, UserId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal::SUBSTITUTES;
use rowlock_facts::attributes::names::RenewalRecord;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use super::interruptions::copy_of;
use super::renewal_holders::{
    assert_not_told, assert_told, inbox, offer_to, offer_unsent, texts_after_upkeep,
};
use super::renewals::{hold_first_date, pay};
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash, until};
use crate::shop::pages::Browser;
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};

pub(super) async fn run_upkeep(season: &Season<'_>) {
    let app = &season.server.app;
    api_app::operations::round(app, Duration::ZERO).await;
    for event in &season.events {
        let event: EventId = event.parse().unwrap();
        upkeep::round(app, app.inventory.shard_of(event.slot())).await.unwrap();
    }
}

/// Returns the statuses of the table's rows, which are ordered by name.
pub(super) async fn statuses(season: &Season<'_>) -> Vec<String> {
    http!(season.server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200)
        .texts("/subscriptions/*/status")
}

/// Returns the path of the renewal in somebody's row of the table.
async fn path_of(season: &Season<'_>, name: &str) -> String {
    let table =
        http!(season.server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200);
    let row = table.list("/subscriptions").iter().find(|row| row["name"] == name).unwrap();
    format!("/bookings/{}", row["bookingId"].as_str().unwrap())
}

async fn page_of(server: &Server, token: &str) -> Reply {
    let mut browser = Browser::new(server);
    browser.open(&format!("/orders/{token}")).await;
    browser.open(&format!("/bookings/{}", booking_of_token(token).unwrap())).await
}

async fn offer_again(season: &Season<'_>, subscriber: &Value) -> Reply {
    http!(season.server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(season.server, 10), "subscribers": [subscriber], "again": true})
}

/// Offers seats to Ann, Bo and Cy, of whom Cy declines. Returns the list, and the tokens of Ann and Cy.
async fn offer_to_three(season: &Season<'_>) -> (Value, String, String) {
    let server = season.server;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2]), subscriber("cy", &[3])]);
    check!(season.offer(&list).await => .kept == 3);

    let ann = renewal_tokens(server, "ann").await.remove(0);
    let cy = renewal_tokens(server, "cy").await.remove(0);
    http!(server, bearer(cy) DELETE ("/bookings/{}/season", booking_of_token(&cy).unwrap()) => 204);
    (list, ann, cy)
}

#[tokio::test]
async fn offer_to_one_subscriber_leaves_the_others_to_their_move() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let (list, old, _) = offer_to_three(&season).await;
    season.cancel(0).await;
    assert_eq!(statuses(&season).await, ["OPEN", "OPEN", "DECLINED"]);

    check!(offer_again(&season, &list[2]).await => .kept == 1);
    check!(offer_again(&season, &list[1]).await => .kept == 1);
    assert_eq!(season.states().await[1..], ["RRRAA"; 3]);
    assert_eq!(statuses(&season).await, ["OPEN"; 3]);

    // A later deadline for a renewal that has moved does not stop the others either.
    let bo = path_of(&season, "bo").await;
    http!(server, "organiser" PATCH "{bo}/renewal" {"renewUntil": in_days(server, 12)} => 200);
    run_upkeep(&season).await;
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");

    let new = renewal_tokens(server, "ann").await.into_iter().find(|it| *it != old).unwrap();
    check!(pay(server, &new, 75.0).await => 200);
    assert_eq!(statuses(&season).await, ["PAID", "OPEN", "OPEN"]);
}

#[tokio::test]
async fn renewal_that_a_list_moves_keeps_its_changes_and_has_one_row() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let list = json!([subscriber("ann", &[1])]);
    check!(season.offer(&list).await => .kept == 1);
    let places = subscriber("ann", &[3])["places"].take();
    let old = path_of(&season, "ann").await;
    http!(server, "organiser" PATCH "{old}/renewal" {"places": places} => 200);

    season.cancel(0).await;
    check!(season.offer(&list).await => .kept == 1, .refused len 0);
    // The seat of the list stays kept for subscribers until the deadline.
    assert_eq!(season.states().await[1..], ["BARAA"; 3]);

    let new = path_of(&season, "ann").await;
    http!(server, "organiser" PUT "{new}/buyer" {"email": "berg@example.org"} => success);
    assert_eq!(statuses(&season).await, ["OPEN"]);
}

#[tokio::test]
async fn declined_and_withdrawn_renewals_stay_so_through_two_cancellations() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let (list, _, cy) = offer_to_three(&season).await;
    season.cancel(0).await;
    let bo = path_of(&season, "bo").await;
    http!(server, "organiser" DELETE "{bo}/season" => 204);

    for date in [None, Some(1)] {
        if let Some(date) = date {
            season.cancel(date).await;
        }
        run_upkeep(&season).await;
        assert_eq!(statuses(&season).await, ["OPEN", "DECLINED", "DECLINED"]);
        check!(season.offer(&list).await => .kept == 0, .repeated == 1, .refused len 2);
    }
    check!(page_of(server, &cy).await => has "You have declined this renewal", lacks "new link");
    check!(offer_again(&season, &list[2]).await => .kept == 1);
}

#[tokio::test]
async fn lapsed_renewal_of_a_cancelled_date_is_offered_again_only_on_request() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1])]);
    check!(season.offer(&list).await => .kept == 1);
    server.cluster.advance(10 * DAY_MS + 60_000);
    season.cancel(0).await;

    assert_eq!(statuses(&season).await, ["LAPSED"]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 2), "subscribers": list, "late": true}
        => .kept == 0, .refused[0].code == "booking-expired");
}

#[tokio::test]
async fn renewals_of_two_cancelled_dates_move_together() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let (list, ..) = offer_to_three(&season).await;
    season.cancel(0).await;
    check!(season.offer(&json!([list[1]])).await => .kept == 1);

    season.cancel(1).await;
    run_upkeep(&season).await;
    assert_eq!(season.states().await[2..], ["RRBAA"; 2]);
    assert_eq!(statuses(&season).await, ["OPEN", "OPEN", "DECLINED"]);
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
}

#[tokio::test]
async fn cancellation_that_leaves_one_date_ends_the_renewals_and_frees_their_seats() {
    for cancelled in [0, 1] {
        let server = &Server::new();
        let season = Season::of_dates(server, 2).await;
        let (_, ann, _) = offer_to_three(&season).await;
        season.cancel(cancelled).await;

        for _ in 0..2 {
            assert_eq!(texts_after_upkeep(&season, "Your renewal has ended").await.len(), 2);
        }
        assert_eq!(statuses(&season).await, ["LAPSED", "LAPSED", "DECLINED"]);
        check!(page_of(server, &ann).await => has "too few dates remain", lacks "new link");

        let left = &season.events[1 - cancelled];
        http!(server, "dee" POST "/bookings" {"eventId": left, "seatIds": [server.seats(left).await[0]]} => 201);
    }
}

#[tokio::test]
async fn offer_that_its_email_completes_has_the_own_seat_and_its_price() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;

    // The balcony seat that the lead holds stands for the first seat on the floor.
    let patch = Patch::default().set(SUBSTITUTES, vec![0, 3, 0]);
    let record = RenewalRecord::of(UserId(77));
    server.app.set_attributes(record, patch, CLUSTER, request_key()).await.unwrap();
    hold_first_date(&season).await;

    let token = renewal_tokens(server, "ann").await.remove(0);
    let texts = texts_after_upkeep(&season, "Renew").await;
    let offer = texts.iter().find(|text| text.contains(&token)).unwrap();
    let offer = Vec::from_iter(offer.split_whitespace()).join(" ");
    assert!(offer.contains("instead of FLOOR") && offer.contains("300.00"), "{offer}");
    check!(pay(server, &token, 300.0).await => 200);
}

#[tokio::test]
async fn renewal_that_was_declined_with_only_its_first_date_does_not_stop_the_season() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    let lead = hold_first_date(&season).await;
    server.app.inventory.release(lead, CLUSTER, request_key()).await.unwrap();
    server.cluster.finalize().await;
    run_upkeep(&season).await;

    season.cancel(0).await;
    run_upkeep(&season).await;
    assert_eq!(statuses(&season).await, ["DECLINED", "OPEN"]);
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
}

#[tokio::test]
async fn offer_after_an_earlier_date_is_reopened_leaves_the_other_renewals_alone() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let sale_end = format!("/events/{}/sale-end", season.events[0]);
    http!(server, "organiser" PUT "{sale_end}" {"saleEndDate": in_days(server, 1)} => 200);
    server.cluster.advance(2 * DAY_MS);
    let (list, ann, _) = offer_to_three(&season).await;

    http!(server, "organiser" PUT "{sale_end}" {"saleEndDate": in_days(server, 20)} => 200);
    check!(offer_again(&season, &list[2]).await => .kept == 1);
    assert_eq!(season.states().await[1..], ["RRRAA"; 3]);
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
    check!(pay(server, &ann, 75.0).await => 200);
}

#[tokio::test]
async fn extension_and_reminder_say_that_renewals_are_about_to_move() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, ann, _) = offer_to_three(&season).await;
    season.cancel(0).await;

    let extension = http!(server, "organiser" PATCH ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 12)} => 409);
    let reminder = http!(server, "organiser" POST ("/seasons/{}/reminders", season.id)
        {"bookingId": booking_of_token(&ann).unwrap().to_string()} => 409);
    for refusal in [extension, reminder] {
        assert!(refusal.text_at("/detail").contains("moved to the next"));
    }
}

#[tokio::test]
async fn old_address_of_a_waiting_renewal_hears_of_the_season_and_of_no_tickets() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_three(&season).await;
    season.cancel(0).await;
    let ann = path_of(&season, "ann").await;
    http!(server, "organiser" PUT "{ann}/buyer" {"email": "berg@example.org"} => success);

    until("the email", async || server.emails().iter().any(|it| it.contains("Another address")))
        .await;
    let texts = texts_after_upkeep(&season, "Another address").await;
    assert!(texts[0].contains("Your renewal of Sundays"), "{texts:?}");
}

#[tokio::test]
async fn email_with_the_new_link_names_the_cancellation() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_three(&season).await;
    season.cancel(0).await;
    run_upkeep(&season).await;
    server.send_emails().await;

    let mut offers = texts_after_upkeep(&season, "Renew").await;
    offers.retain(|text| text.contains("The first date of your renewal is cancelled"));
    assert_eq!(offers.len(), 2);
}

#[tokio::test]
async fn seats_of_a_moving_renewal_are_never_free() {
    let first = Server::new();
    let season = Season::open(&first).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    season.cancel(0).await;
    for event in &season.events[1..] {
        let seats = &first.seats(event).await[..1];
        http!(first, "organiser" POST "/events/{event}/free-seats" {"seatIds": seats} => success);
    }

    for commands in 0.. {
        let server = &copy_of(&first);
        let season = season.on(server);
        server.skip_feeds().await;
        server.stop_after(commands);
        drop(upkeep::round(&server.app, ShardId(0)).await);
        let was_interrupted = server.was_interrupted();
        assert_eq!(season.states().await[1..], ["RAAAA"; 2], "after {commands} commands");

        server.recover().await;
        run_upkeep(&season).await;
        let tokens = renewal_tokens(server, "ann").await;
        assert_eq!(tokens.len(), 1, "after {commands} commands");
        check!(pay(server, &tokens[0], 66.66).await => 200);
        if !was_interrupted {
            break;
        }
    }
}

#[tokio::test]
async fn renewal_whose_deadline_passes_before_its_move_is_announced_as_lapsed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_three(&season).await;
    season.cancel(0).await;
    server.cluster.advance(10 * DAY_MS + 60_000);

    for _ in 0..2 {
        assert_eq!(texts_after_upkeep(&season, "Your renewal has expired").await.len(), 2);
    }
    assert_eq!(statuses(&season).await, ["LAPSED", "LAPSED", "DECLINED"]);
}

#[tokio::test]
async fn open_renewals_are_told_when_all_dates_are_cancelled_at_once() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_three(&season).await;
    for date in 0..3 {
        season.cancel(date).await;
    }

    assert_eq!(texts_after_upkeep(&season, "Your renewal has ended").await.len(), 2);
    assert_eq!(statuses(&season).await, ["LAPSED", "LAPSED", "DECLINED"]);
}

/// Returns the paths of Ann's renewal before and after its move.
async fn move_renewal_of_ann(season: &Season<'_>) -> (String, String) {
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let old = path_of(season, "ann").await;
    season.cancel(0).await;
    run_upkeep(season).await;

    let new = path_of(season, "ann").await;
    assert_ne!(old, new);
    (old, new)
}

#[tokio::test]
async fn withdrawal_of_the_old_order_ends_the_renewal_that_has_moved() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (old, _) = move_renewal_of_ann(&season).await;

    http!(server, "organiser" DELETE "{old}/season" => 204);
    assert_eq!(season.states().await[1..], ["BAAAA"; 2]);
    assert_eq!(statuses(&season).await, ["DECLINED"]);
}

#[tokio::test]
async fn withdrawal_of_the_old_order_is_refused_once_the_new_one_is_paid() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (old, new) = move_renewal_of_ann(&season).await;
    http!(server, "organiser" POST "{new}/confirm-direct" with cash(66.66) => 200);

    http!(server, "organiser" DELETE "{old}/season" => 409 "booking-state-conflict");
    assert_eq!(season.states().await[1..], ["SAAAA"; 2]);
}

#[tokio::test]
async fn erasure_of_the_old_order_reaches_the_renewal_that_has_moved() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (old, new) = move_renewal_of_ann(&season).await;

    http!(server, "organiser" DELETE "{old}/buyer" => success);
    for path in [old, new] {
        http!(server, "organiser" GET "{path}" => 200, lacks "ann@example.org");
    }
}

#[tokio::test]
async fn withdrawal_of_a_renewal_that_waits_or_has_moved_is_emailed_once() {
    for has_moved in [false, true] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let [old] = offer_to(&season, ["ann"]).await;
        season.cancel(0).await;
        if has_moved {
            Box::pin(server.recover()).await;
        }

        let before = server.emails().len();
        http!(server, "organiser" DELETE "{old}/season" => 204);
        let emails = inbox(server, "ann").await;
        assert_eq!(emails.len(), before + 1, "{emails:#?}");
        assert!(emails.iter().any(|email| email.contains("was withdrawn")), "{emails:#?}");
    }
}

#[tokio::test]
async fn open_renewal_that_loses_a_later_date_is_emailed_its_new_price() {
    for (version, grace_seconds) in
        [(ClusterVersion::V4, 0), (ClusterVersion::V5, 0), (ClusterVersion::V5, 600)]
    {
        let server = &Server::of_cluster(&Cluster::at_version(version), |_| {});
        let season = Season::of_dates(server, 4).await;
        let [_, bo, cy] = offer_to(&season, ["ann", "bo", "cy"]).await;
        http!(server, "organiser" DELETE "{bo}/season" => 204);
        http!(server, "organiser" DELETE "{cy}/buyer" => success);

        http!(server, "organiser" POST ("/events/{}/cancel", season.events[2]) {"graceSeconds": grace_seconds} => success);
        server.cluster.advance(3_600_000);
        until("the cancellation", async || {
            http!(server, "organiser" GET ("/events/{}", season.events[2])).at("/status")
                == "CANCELLED"
        })
        .await;

        assert_told(server, "ann", &["A date of this season is cancelled", "75.00 for 3 dates"])
            .await;
        assert_told(server, "bo", &["was withdrawn"]).await;
        assert_not_told(server, "cy").await;
    }
}

#[tokio::test]
async fn loss_of_a_later_date_has_no_email_beside_a_new_link_or_the_end_of_the_renewal() {
    for (cancelled, owed) in [
        (&[2, 0][..], "The first date of your renewal is cancelled"),
        (&[1, 2, 3][..], "too few dates remain"),
    ] {
        let server = &Server::new();
        let season = Season::of_dates(server, 4).await;
        offer_to(&season, ["ann"]).await;
        for &date in cancelled {
            season.cancel(date).await;
        }
        assert_told(server, "ann", &[owed]).await;
    }
}

#[tokio::test]
async fn offer_that_follows_the_cancellation_of_a_later_date_is_the_only_email() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    season.cancel(2).await;
    offer_unsent(&season, ["ann"]).await;

    let emails = inbox(server, "ann").await;
    assert!(emails.len() == 1 && emails[0].contains("75.00 for 3 dates"), "{emails:?}");
}
