//! A date of a season keeps its sale and its terms while subscribers need them. The season goes on once one has ended.

use rowlock_client::key::request_key;
use rowlock_client::types::{EventId, EventPatch};
use rowlock_client::{CLUSTER, Error};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::concessions::season_with_concession;
use super::renewals::pay;
use crate::cluster::Cluster;
use crate::harness::Server;
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};

#[derive(Clone, Copy)]
enum Ending {
    Hand,
    Clock,
    EarlierDate,
}

const ENDINGS: [Ending; 3] = [Ending::Hand, Ending::Clock, Ending::EarlierDate];

/// Returns a season whose only renewal is paid, and whose first date has stopped selling before the deadline.
async fn season_without_first_date(server: &Server, ending: Ending) -> Season<'_> {
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);

    let first = format!("/events/{}", season.events[0]);
    match ending {
        Ending::Hand => http!(server, "organiser" POST "{first}/end" => success),
        Ending::Clock => http!(server, "organiser" PUT "{first}/sale-end"
            {"saleEndDate": in_days(server, 1), "deskSaleEndDate": in_days(server, 1)} => 200),
        Ending::EarlierDate => {
            http!(server, "organiser" PATCH first {"date": in_days(server, 1)} => 200)
        }
    };
    server.cluster.advance(2 * DAY_MS);
    season
}

#[tokio::test]
async fn shop_and_desk_sell_the_other_dates() {
    for ending in ENDINGS {
        let server = &Server::new();
        let season = season_without_first_date(server, ending).await;

        http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
        check!(season.buy("alice", &[1]).await => .totalMinor == 6_666, .dates len 2);

        let seats = server.seats(&season.events[1]).await;
        http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
            {"seatIds": [seats[2]]} => 201, .dates len 2);
    }
}

#[tokio::test]
async fn further_offer_does_not_pause_the_season() {
    for ending in ENDINGS {
        let server = &Server::new();
        let season = season_without_first_date(server, ending).await;

        let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
        check!(season.offer(&list).await => .kept == 1, .repeated == 1, .refused len 0);
        http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
    }
}

#[tokio::test]
async fn cancellation_of_the_following_date_does_not_stop_the_season() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);

    http!(server, "organiser" POST ("/events/{}/end", season.events[0]) => success);
    season.cancel(1).await;
    http!(server, anyone GET ("/seasons/{}", season.id) => .status == "ON_SALE");
}

#[tokio::test]
async fn program_cannot_end_or_shorten_a_sale_under_an_open_renewal() {
    let server = &Server::new();
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let (client, tomorrow_ms) = (&server.cluster, server.cluster.clock_ms() + DAY_MS);

    for date in &season.events {
        http!(server, "organiser" POST "/events/{date}/end"
            => 409 "event-state-conflict", .detail has "can be renewed until");

        let id: EventId = date.parse().unwrap();
        let dates = (client.event(id).await.unwrap().value.spec.date_ms, tomorrow_ms);
        let earlier = EventPatch { date_ms: Some(tomorrow_ms), ..EventPatch::default() };
        let answers = [
            client.end_sales(id, CLUSTER, request_key()).await,
            client.set_sale_end(id, tomorrow_ms, CLUSTER, request_key()).await,
            client.reschedule_event(id, dates, Vec::new(), CLUSTER, request_key()).await,
            client.update_event(id, earlier, CLUSTER, request_key()).await,
        ];

        for answer in answers {
            let Err(Error::Refused(refusal)) = answer else { panic!("{answer:?}") };
            assert_eq!(refusal.code, ErrorCode::EventStateConflict);
            assert!(refusal.limit > tomorrow_ms, "{refusal:?}");
        }
    }

    server.cluster.advance(2 * DAY_MS);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);
}

#[tokio::test]
async fn program_cannot_take_a_seasons_channel_or_concession_from_a_date() {
    let server = &Server::new();
    let season = season_with_concession(server).await;
    let (client, id) = (&server.cluster, season.events[1].parse::<EventId>().unwrap());
    let mut terms = client.terms(id, 0, 0).await.unwrap().value;
    let (channel, adult) = (terms.channels.remove(0).0, terms.ticket_types.remove(0).0);

    let codes = vec!["sunday-code".to_owned()];
    let answers = [
        client.release_channel(id, &channel.name, CLUSTER, request_key()).await,
        client.add_codes(id, &channel.name, 0, codes, CLUSTER, request_key()).await,
        client.put_channel(id, channel, CLUSTER, request_key()).await,
        client.set_ticket_types(id, vec![adult], CLUSTER, request_key()).await,
    ];

    for answer in answers {
        assert_eq!(answer.unwrap_err().code(), Some(ErrorCode::SeasonIndivisible));
    }
}

#[tokio::test]
async fn dates_are_protected_before_finalising_too() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);

    let date = format!("/events/{}", season.events[1]);
    http!(server, "organiser" POST "{date}/end" => 409 "event-state-conflict");
    http!(server, "organiser" PUT "{date}/ticket-types" {"ticketTypes": []} => 409 "upgrade-not-finalized");
}

#[tokio::test]
async fn open_renewal_keeps_its_seats_if_a_program_has_ended_the_sale_before_finalising() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1])]);
    check!(season.offer(&list).await => .kept == 1);
    let renewal = http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200);

    let first: EventId = season.events[0].parse().unwrap();
    server.app.inventory.end_sales(first, CLUSTER, request_key()).await.unwrap();
    check!(season.offer(&json!([subscriber("bo", &[2])])).await => .kept == 1);
    assert_eq!(season.states().await[1..], ["RRAAA"; 2]);

    // Staff can give it the dates that remain.
    http!(server, "organiser" DELETE ("/bookings/{}/season", renewal.text_at("/subscriptions/0/bookingId")) => 204);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": list, "again": true} => .kept == 1);
}
