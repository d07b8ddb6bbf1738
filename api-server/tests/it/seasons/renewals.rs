//! Renewals, from an earlier season and from a table.

use std::sync::Arc;

use api_app::auth::orders::booking_of_token;
use api_app::orders::renewals::upkeep;
use rowlock_client::CLUSTER;
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::types::{BookingId, Buyer, EventId, RequestKey, UserId};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::harness::{Reply, Server, cash, visa};
use crate::support::seasons::{DAY_MS, Season, dates, in_days, renewal_tokens, subscriber};

pub(super) async fn pay(server: &Server, token: &str, amount: f64) -> Reply {
    http!(server, bearer(token) POST ("/bookings/{}/payment", booking_of_token(token).unwrap()) with visa(amount))
}

/// Holds the first seat for Ann on the first date alone, as earlier releases have left some offers.
pub(super) async fn hold_first_date(season: &Season<'_>) -> BookingId {
    let server = season.server;
    check!(season.offer(&json!([subscriber("bo", &[3])])).await => .kept == 1);
    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;

    let mut date = SeasonDate::default();
    (date.season, date.renewal, date.seats) = (season.id.clone(), true, vec![0]);
    let mut hold =
        SeasonHold::new(UserId(77), stored.name.clone(), stored.shares(stored.next()), date);
    hold.until_ms = stored.renewal_deadline_ms().unwrap();
    hold.buyer = Some(Buyer { email: "ann@example.org".to_owned(), ..Buyer::default() });
    let held = server.app.inventory.hold_for_season(stored.next().id, hold, CLUSTER, RequestKey(7));
    held.await.unwrap().value.id
}

#[tokio::test]
async fn renewal_that_holds_only_its_first_date_can_be_changed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let lead = hold_first_date(&season).await;

    let places = subscriber("ann", &[2])["places"].take();
    http!(server, "organiser" PATCH "/bookings/{lead}/renewal"
        {"places": places, "prices": {"Balcony": 50, "Floor": 300}, "renewUntil": in_days(server, 12)} => 200);
    assert_eq!(season.states().await, ["ARRAA"; 3]);

    server.cluster.advance(11 * DAY_MS);
    http!(server, "organiser" POST "/bookings/{lead}/confirm-direct" with cash(50) => 200);
}

#[tokio::test]
async fn p5_seats_are_kept_until_the_deadline_and_then_go_on_sale() {
    let server = &Server::new();
    let season = Season::open(server).await;
    // Subscribers keep their seats, however many a new buyer may have.
    http!(server, "organiser" PATCH ("/events/{}", season.events[1]) {"maxSeatsPerUser": 1} => 200);
    let list = json!([subscriber("ann", &[1, 2]), subscriber("bo", &[3])]);
    check!(season.offer(&list).await => .kept == 2);
    assert_eq!(season.states().await, ["RRRAA"; 3]);
    check!(season.hold("cy", &[2]).await => 409 "seat-taken");
    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"prices": {"Balcony": 1, "Floor": 1}} => 422 "invalid");
    let (ann, bo) = (renewal_tokens(server, "ann").await, renewal_tokens(server, "bo").await);
    server.cluster.advance(9 * DAY_MS);
    check!(pay(server, &ann[0], 200.0).await => 200);
    http!(server, "organiser" GET ("/seasons/{}/subscribers?renewing=true", season.id) => .subscribers len 1, .subscribers[0].name == "bo");
    server.cluster.advance(DAY_MS + 60_000);
    check!(pay(server, &bo[0], 100.0).await => .code == "booking-expired");
    http!(server, "organiser" POST ("/seasons/{}/renewals?dryRun=true", season.id) {"renewUntil": in_days(server, 1), "subscribers": list}
        => .code == "channel-closed");
    let last = &season.events[2];
    http!(server, "cy" POST "/bookings" {"eventId": last, "seatIds": [server.seats(last).await[2]]} => 201);
}

#[tokio::test]
async fn p4_check_changes_nothing_and_a_repeat_offers_only_what_is_missing() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let single = server.book(&season.events[2], "dee").await;
    let list = json!([
        subscriber("ann", &[3]),
        subscriber("bo", &[3]),
        subscriber("cy", &[9]),
        subscriber("di", &[1]),
        subscriber("e d", &[2])
    ]);
    let (path, revision) =
        (format!("/seasons/{}/renewals", season.id), server.cluster.revision().await);
    let checked = http!(server, "organiser" POST "{path}?dryRun=true" {"renewUntil": in_days(server, 10), "subscribers": list} => .kept == 1);
    assert_eq!(
        checked.texts("/refused/*/code"),
        ["seat-taken", "seat-unknown", "seat-taken", "invalid"]
    );
    http!(server, "organiser" POST path {"renewUntil": in_days(server, 31), "subscribers": list} => 422 "invalid", .field == "renewUntil");
    assert_eq!(server.cluster.revision().await, revision);
    check!(season.offer(&list).await => .kept == 1, .refused == checked.at("/refused"));
    http!(server, "dee" DELETE "/bookings/{single}" => 204);
    check!(season.offer(&list).await => .kept == 1, .repeated == 1);
    assert_eq!(renewal_tokens(server, "ann").await.len(), 1);
}

#[tokio::test]
async fn last_season_lists_its_own_seats_but_none_that_were_disputed_or_given_up() {
    let server = &Server::new();
    server.add_user("alice").await;
    let old = Season::open(server).await;
    let tickets =
        [old.buy("alice", &[0, 1]).await, old.buy("bob", &[3]).await, old.buy("cy", &[4]).await];
    let path = |who: usize, date| {
        format!("/bookings/{}", tickets[who].text_at(&format!("/dates/{date}/bookingId")))
    };
    http!(server, "organiser" POST ("{}/exchange", path(0, 2)) {"givePlaces": [0], "seatIds": [server.seats(&old.events[2]).await[2]]} => 200);
    http!(server, "organiser" POST ("{}/refund", path(0, 2)) {"places": [1], "reason": "ill"} => 200);
    http!(server, "organiser" POST ("{}/chargebacks", path(1, 0)) {"reference": "arn", "amount": 300, "reason": "fraud"} => success);
    for date in [0, 1, 2] {
        http!(server, "organiser" POST ("{}/refund", path(2, date)) {"reason": "moved away"} => 200);
    }
    let list =
        http!(server, "organiser" GET ("/seasons/{}/subscribers", old.id) => .subscribers len 1);
    let new = Season::open(server).await;
    check!(new.offer(list.at("/subscribers")).await => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "alice").await[0], 200.0).await => 200);
    assert_eq!(new.states().await, ["SSAAA"; 3]);
}

#[tokio::test]
async fn table_is_grouped_by_subscriber_and_one_without_email_renews_at_the_desk() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = format!("/seasons/{}", season.id);
    let table = "Vorname;Name;E-Mail;Block;Reihe;Platz\nAnn;Ek;Ann@example.org;BALCONY;A;1\nBo;Berg;;BALCONY;A;3\nAnn;Ek;ann@example.org;BALCONY;A;2\nCy;Lund;;FLOOR;Z;1";
    let list = http!(server, "organiser" POST "{path}/read-subscribers" {"table": table}
        => .subscribers len 2, .subscribers[0].name == "Ann Ek", .subscribers[0].places len 2, .problems len 1);
    http!(server, "organiser" POST "{path}/read-subscribers" {"table": "Row,Seat\nA,1"} => 422 "invalid");
    let block = "Customer no,Name,Renew,Section,Row,Seat\rK7,Di Moe,no,BALCONY,A,2-3\r";
    http!(server, "organiser" POST "{path}/read-subscribers" {"table": block}
        => .subscribers[0].name == "Di Moe", .subscribers[0].places len 2, .warnings len 1);
    check!(season.offer(list.at("/subscribers")).await => .kept == 2);
    let open = http!(server, "organiser" GET "{path}/subscribers?renewing=true");
    let of = |name| {
        open.list("/subscribers").iter().find(|it| it["name"] == name).unwrap()["reference"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    http!(server, "organiser" POST ("/bookings/{}/confirm-direct", of("Bo Berg")) with cash(100) => 200);
    http!(server, "organiser" GET ("/bookings/{}/season", of("Bo Berg")) => .cards len 1);
    http!(server, "organiser" DELETE ("/bookings/{}/season", of("Ann Ek")) => 204);
    check!(season.free().await => .availableSeatIds len 4);
}

#[tokio::test]
async fn cancelled_first_date_stops_the_sale_until_the_renewals_are_offered_again() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
    season.offer(&list).await;
    let first = renewal_tokens(server, "ann").await.remove(0);
    http!(server, bearer(first) GET ("/bookings/{}/season", booking_of_token(&first).unwrap()) => .dates len 3);
    season.cancel(0).await;
    check!(season.hold("cy", &[1]).await => 409 "sale-paused");
    check!(season.offer(&list).await => .kept == 2);
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "PAUSED");
    let second = renewal_tokens(server, "ann").await.into_iter().find(|it| *it != first).unwrap();
    check!(pay(server, &second, 66.66).await => 200);
}

#[tokio::test]
async fn open_renewals_move_to_the_next_date_when_theirs_is_cancelled() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
    check!(season.offer(&list).await => .kept == 2);
    let old = renewal_tokens(server, "ann").await.remove(0);
    let declined = booking_of_token(&renewal_tokens(server, "bo").await[0]).unwrap();
    http!(server, "organiser" DELETE "/bookings/{declined}/season" => 204);
    season.cancel(0).await;

    let first: EventId = season.events[0].parse().unwrap();
    let shard = server.app.inventory.shard_of(first.slot());
    for _ in 0..2 {
        upkeep::round(&server.app, shard).await.unwrap();
    }
    for date in season.states().await.iter().skip(1) {
        assert_eq!(date.rfind('R'), Some(0), "only Ann's seat is held");
    }
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
    check!(season.offer(&json!([list[0]])).await => .kept == 0, .repeated == 1);

    let mut new = renewal_tokens(server, "ann").await;
    new.retain(|token| *token != old);
    new.dedup();
    assert_eq!(new.len(), 1);
    check!(pay(server, &new[0], 66.66).await => 200);
}

#[tokio::test]
async fn incomplete_renewal_sends_no_email_and_outlasts_a_date_that_refuses() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let last = &season.events[2];
    let seats = &server.seats(last).await[..1];
    http!(server, "organiser" POST "/events/{last}/block-seats" {"seatIds": seats, "reason": "camera"} => success);
    let lead = hold_first_date(&season).await;
    assert!(renewal_tokens(server, "ann").await.is_empty());
    http!(server, "organiser" GET "/bookings/{lead}/season" => 409 "seat-taken");

    http!(server, "organiser" POST "/events/{last}/unblock-seats" {"seatIds": seats} => success);
    http!(server, "organiser" GET "/bookings/{lead}/season" => 200, .dates len 3);
}

#[tokio::test]
async fn standing_places_of_a_renewal_are_held_on_all_dates() {
    let server = &Server::new();
    let venue = http!(server, "organiser" POST "/venues" with api_testing::bodies::venue_with_floor() => 201).id();
    let season = Season::of(server, dates(server, &venue, 2).await, json!({})).await;
    let area = season.free().await;
    let place = json!({"section": area.at("/areas/0/name")});
    for _ in 0..2 {
        check!(season.offer(&json!([{"email": "ann@example.org", "places": [place, place]}])).await => .refused len 0);
    }
    http!(server, "organiser" GET ("/events/{}/seats", season.events[1]) => .areas[0].available == area.at("/areas/0/available").as_u64().unwrap() - 2);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 600.0).await => 200);
}

#[tokio::test]
async fn dry_run_counts_standing_places_on_every_date_and_across_the_list() {
    let server = &Server::new();
    let venue = http!(server, "organiser" POST "/venues" with api_testing::bodies::venue_with_floor() => 201).id();
    let kept = json!({"keepUntil": in_days(server, 20)});
    let season = Season::of(server, dates(server, &venue, 2).await, kept).await;

    // A single buyer leaves three of the four places on the second date.
    let last = &season.events[1];
    let seats = http!(server, "organiser" GET "/events/{last}/seats" => .areas[0].available == 4);
    http!(server, "alice" POST "/bookings"
        {"eventId": last, "areas": [{"areaId": seats.at("/areas/0/id"), "quantity": 1}]} => 201);

    let standing = |name: &str, count: usize| json!({"email": format!("{name}@example.org"), "places": vec![json!({"section": "Pit"}); count]});
    let list = json!([standing("ann", 2), standing("bo", 2), standing("cy", 1)]);
    let path = format!("/seasons/{}/renewals?dryRun=true", season.id);
    let until = in_days(server, 10);
    let checked = http!(server, "organiser" POST "{path}" {"renewUntil": until, "subscribers": list}
        => 200, .kept == 2, .refused len 1, .refused[0].index == 1, .refused[0].code == "not-enough-seats");

    let next_batch = json!([standing("di", 1)]);
    http!(server, "organiser" POST "{path}"
        {"renewUntil": until, "subscribers": next_batch, "standingCounts": checked.at("/standingCounts")}
        => 200, .kept == 0, .refused len 1);

    check!(season.offer(&list).await => .kept == 2, .refused len 1, .refused[0].index == 1);
    assert_eq!(renewal_tokens(server, "ann").await.len(), 1);
    let mut emails = server.emails().into_iter().map(|it| api_testing::mime::Part::parse(&it));
    let offer = emails.find(|it| it.header("To").contains("ann@")).unwrap();
    assert!(offer.text("text/plain").contains("2 × Pit"));

    // A subscriber whose places are held already is not counted again.
    http!(server, "organiser" DELETE ("/bookings/{}/season", booking_of_token(&renewal_tokens(server, "cy").await[0]).unwrap()) => success);
    let longer = json!([standing("ann", 2), standing("cy", 1), standing("di", 1)]);
    http!(server, "organiser" POST "{path}" {"renewUntil": until, "subscribers": longer}
        => 200, .repeated == 1, .kept == 1, .refused len 1, .refused[0].code == "booking-expired");
}

#[tokio::test]
async fn changes_to_a_later_date_cannot_take_the_seat_of_a_renewal() {
    let server = &Server::new();
    let season = Season::open(server).await;
    season.offer(&json!([subscriber("ann", &[3])])).await;
    let (date, seats) =
        (format!("/events/{}", season.events[1]), server.seats(&season.events[1]).await);
    http!(server, "organiser" DELETE "{date}/channels/Sundays" => .code == "season-indivisible");
    http!(server, "organiser" PUT "{date}/channels/Sundays" {} => .code == "season-indivisible");
    http!(server, "organiser" POST "{date}/channels/Sundays/codes" {"count": 1} => .code == "season-indivisible");
    http!(server, "organiser" POST "{date}/free-seats" {"seatIds": [seats[2]]} => success);
    http!(server, "cy" POST "/bookings" {"eventId": season.events[1], "seatIds": [seats[2]]} => 409 "seat-taken");
    http!(server, "organiser" POST "{date}/block-seats" {"seatIds": [seats[2]], "reason": "camera"} => 409 "seat-taken");
    let plan = "section,row,seat,last-seat,category\nBALCONY,A,1,2,Balcony\nFLOOR,B,1,2,Floor";
    http!(server, "organiser" PUT "{date}/seat-map" {"seatList": plan}
        => 409 "seat-taken");
    http!(server, "organiser" POST "{date}/block-seats" {"seatIds": [seats[0]], "reason": "camera"} => success);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);
}

#[tokio::test]
async fn settings_copied_from_another_date_cannot_take_the_seat_of_a_renewal() {
    let server = &Server::new();
    let first = dates(server, &server.venue().await, 1).await.remove(0);
    let added = http!(server, "organiser" POST "/events/{first}/dates"
        {"dates": [in_days(server, 37), in_days(server, 44)], "publish": true} => 200);
    let season = Season::of(server, added.texts("/dates/*/eventId"), json!({})).await;
    check!(season.offer(&json!([subscriber("ann", &[1, 2])])).await => .kept == 1);
    let (date, seats) = (format!("/events/{first}"), server.seats(&first).await);

    http!(server, "organiser" POST "{date}/block-seats" {"seatIds": [seats[2]], "reason": "pillar"} => success);
    http!(server, "organiser" POST "{date}/dates/apply" {"parts": ["blocked"]} => .failed == 0);
    http!(server, "organiser" POST "{date}/block-seats" {"seatIds": [seats[0]], "reason": "camera"} => success);
    http!(server, "organiser" POST "{date}/dates/apply" {"parts": ["blocked"]} => .failed == 2);

    http!(server, "organiser" PUT "{date}/channels/Press" {} => success);
    http!(server, "organiser" POST "{date}/channels/Press/seats" {"seatIds": [seats[1]]} => success);
    http!(server, "organiser" POST "{date}/dates/apply" {"parts": ["channels"]} => .failed == 2);
    http!(server, "organiser" DELETE "{date}/channels/Press" => success);

    // A channel with the season's name would replace the season's own.
    http!(server, "organiser" PUT "{date}/channels/Sundays" {} => success);
    http!(server, "organiser" POST "{date}/dates/apply" {"parts": ["channels"]} => .failed == 2, has "belongs to a season");

    check!(pay(server, &renewal_tokens(server, "ann").await[0], 200.0).await => 200);
}

/// `rowctl event change-plan` takes this path.
#[tokio::test]
async fn client_cannot_take_the_seat_of_a_renewal_until_that_is_cancelled() {
    let server = &Server::new();
    let (season, client) = (Season::open(server).await, &server.app.inventory);
    season.offer(&json!([subscriber("ann", &[3])])).await;
    let event = client.event(season.events[1].parse().unwrap()).await.unwrap().value;
    let current = client.seat_map_of(&event).await.unwrap();
    let mut edited = current.clone();
    edited.sections[0].rows[0].seats.pop();
    let change = PlanChange::between(&current, &edited, &Renames::default()).unwrap();

    let renewal = booking_of_token(&renewal_tokens(server, "ann").await[0]).unwrap();
    let refusal = client.block_seats(event.id, &[2], "camera", CLUSTER, RequestKey(7)).await;
    assert_eq!(refusal.unwrap_err().code(), Some(ErrorCode::SeatTaken));
    let preview = client.preview_plan(&event, change.clone()).await.unwrap();
    assert_eq!(preview.affected.len(), 1);
    assert!(preview.affected[0].is_renewal);

    http!(server, "organiser" DELETE "/bookings/{renewal}/season" => 204);
    assert!(client.preview_plan(&event, change).await.unwrap().affected.is_empty());
}

#[tokio::test]
async fn declined_renewal_is_reported_as_such_and_erased_on_all_dates() {
    let server = &Server::new();
    let (season, list) = (Season::open(server).await, json!([subscriber("ann", &[1])]));
    season.offer(&list).await;
    let token = renewal_tokens(server, "ann").await.remove(0);
    let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
    let ticket = http!(server, bearer(token) GET "{path}/season" => .dates len 3);
    http!(server, "organiser" DELETE "{path}/season" => 204);
    check!(season.offer(&list).await => .repeated == 0, .refused[0].code == "booking-expired");
    http!(server, "organiser" DELETE "{path}/buyer" => success);
    http!(server, "organiser" GET ("/bookings/{}", ticket.text_at("/dates/2/bookingId")) => .buyer.email == null);
}

#[tokio::test]
async fn further_dates_store_no_buyer_and_their_erasure_reaches_the_lead() {
    let server = &Server::new();
    let season = Season::open(server).await;
    season.offer(&json!([subscriber("ann", &[1])])).await;
    let lead = booking_of_token(&renewal_tokens(server, "ann").await[0]).unwrap();
    let ticket = http!(server, "organiser" GET "/bookings/{lead}/season" => 200);
    let last = ticket.text_at("/dates/2/bookingId");

    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == null);
    http!(server, "organiser" DELETE "/bookings/{last}/buyer" => success);
    http!(server, "organiser" GET "/bookings/{lead}" => .buyer.email == null);
}

#[tokio::test]
async fn corrected_address_gets_the_link_and_can_get_it_again() {
    let server = &Server::new();
    let season = Season::open(server).await;
    season.offer(&json!([subscriber("typo", &[1])])).await;
    let booking = booking_of_token(&renewal_tokens(server, "typo").await[0]).unwrap();
    http!(server, "organiser" PUT "/bookings/{booking}/buyer" {"email": "ann@example.org"} => success);
    http!(server, "organiser" POST "/bookings/{booking}/resend" => success);
    // The old address has the offer, and a notice of the change.
    server.until_emails(4).await;
    let tokens = renewal_tokens(server, "ann").await;
    assert_eq!(tokens.len(), 3, "two, and the offer, for which the test reads the feed again");
    check!(pay(server, &tokens[0], 100.0).await => 200);
}

#[tokio::test]
async fn renewal_that_one_date_refused_is_released_on_the_others() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let last = &season.events[2];
    let seats = &server.seats(last).await[..1];
    http!(server, "organiser" POST "/events/{last}/block-seats" {"seatIds": seats, "reason": "camera"} => success);
    let lead = hold_first_date(&season).await;
    http!(server, "organiser" GET "/bookings/{lead}/season" => 409 "seat-taken");
    assert_eq!(season.states().await, ["RARAA", "RARAA", "BARAA"]);

    http!(server, "organiser" DELETE "/bookings/{lead}/season" => 204);
    assert_eq!(season.states().await, ["AARAA", "AARAA", "BARAA"]);
}

#[tokio::test]
async fn p4_renewal_paid_before_its_first_date_was_cancelled_is_not_offered_again() {
    let server = &Server::new();
    let venue = http!(server, "organiser" POST "/venues" with api_testing::bodies::venue_with_floor() => 201).id();
    let season = Season::of(server, dates(server, &venue, 3).await, json!({})).await;
    // A standing place has no seat that would be in the way of a second offer.
    let place = json!({"section": season.free().await.at("/areas/0/name")});
    let list = json!([{"email": "ann@example.org", "places": [place]}, {"email": "bo@example.org", "places": [place]}]);
    season.offer(&list).await;
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 300.0).await => 200);
    season.cancel(0).await;
    check!(season.offer(&list).await => .kept == 1, .repeated == 1, .refused len 0);
}

#[tokio::test]
async fn date_stays_on_sale_until_the_deadline_and_one_that_has_ended_is_left_out_of_an_offer() {
    let server = &Server::new();
    let (season, list) = (Season::open(server).await, json!([subscriber("ann", &[1])]));
    season.offer(&list).await;
    let date = format!("/events/{}", season.events[1]);
    http!(server, "organiser" POST "{date}/end" => 409 "event-state-conflict");
    http!(server, "organiser" PATCH date {"date": in_days(server, 9)} => 409 "event-state-conflict");
    http!(server, "organiser" PATCH date {"date": in_days(server, 11)} => 200);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);

    let other = Season::open(server).await;
    http!(server, "organiser" POST ("/events/{}/end", other.events[1]) => success);
    check!(other.offer(&list).await => .kept == 1);
}

#[tokio::test]
async fn sale_end_before_the_deadline_is_refused_when_it_is_set_moved_or_copied() {
    let server = &Server::new();
    let first = dates(server, &server.venue().await, 1).await.remove(0);
    let added = http!(server, "organiser" POST "/events/{first}/dates" {"dates": [in_days(server, 37), in_days(server, 44)]} => 200);
    let events = added.texts("/dates/*/eventId");
    for event in &events {
        http!(server, "organiser" POST "/events/{event}/publish" => success);
    }
    let (season, list) =
        (Season::of(server, events, json!({})).await, json!([subscriber("ann", &[1])]));
    let date = format!("/events/{}", season.events[0]);
    let end_in = |days| json!({"saleEndDate": in_days(server, days)});
    http!(server, "organiser" PUT "{date}/sale-end" with end_in(9) => 200);
    check!(season.offer(&list).await => 422 "invalid", .field == "renewUntil");
    http!(server, "organiser" PUT "{date}/sale-end" with end_in(11) => 200);
    check!(season.offer(&list).await => .kept == 1);

    http!(server, "organiser" PUT "{date}/sale-end" with end_in(9) => 409 "event-state-conflict");
    http!(server, "organiser" PATCH date {"date": in_days(server, 35)} => 409 "event-state-conflict");
    http!(server, "organiser" PUT "/events/{first}/sale-end" with end_in(1) => 200);
    http!(server, "organiser" POST "/events/{first}/dates/apply" {"parts": ["times"]} => .failed == 1);
    server.cluster.advance(9 * DAY_MS + 60_000);
    http!(server, "organiser" PUT ("/events/{}/sale-end", season.events[1]) {"saleEndDate": null} => 200);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);
}

#[tokio::test]
async fn list_that_is_offered_after_a_restore_adds_only_the_lost_renewals() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
    season.offer(&json!([list[0]])).await;
    let restored = &Server::over(server.cluster.restored().await, Arc::clone(&server.app.provider));
    season.offer(&list).await;
    let season = Season { server: restored, ..season };
    check!(season.offer(&list).await => .kept == 1, .repeated == 1, .refused len 0);
    assert_eq!(season.states().await, ["RRAAA"; 3]);
}
