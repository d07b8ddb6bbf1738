//! A renewal keeps its terms, whether attributes or a typed record store them.

use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::operations;
use api_app::seasons::records::subscription;
use rowlock_client::operations::OperationFilter;
use rowlock_client::seasons::Subscription;
use rowlock_client::types::BookingId;
use rowlock_facts::attributes::keys::renewal::REFERENCE;
use rowlock_facts::attributes::names::RenewalRecord;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::seasons::cancelled_dates::{run_upkeep, statuses};
use crate::seasons::renewal_changes::seat;
use crate::seasons::renewals::pay;
use crate::support::seasons::{Season, in_days, renewal_tokens, subscriber};

/// The state of the upgrade after the offer. Only [`Self::Typed`] has made the offer at version 5.
#[derive(Clone, Copy, Debug)]
enum Data {
    NotFinalised,
    Finalised,
    Migrated,
    Typed,
}

impl Data {
    const ALL: [Self; 4] = [Self::NotFinalised, Self::Finalised, Self::Migrated, Self::Typed];

    fn server(self) -> Server {
        match self {
            Self::Typed => Server::new(),
            _ => Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {}),
        }
    }

    async fn upgrade(self, server: &Server) {
        if matches!(self, Self::Finalised | Self::Migrated) {
            server.cluster.finalize().await;
        }
        if matches!(self, Self::Migrated) {
            operations::round(&server.app, Duration::ZERO).await;
        }
    }
}

/// Offers seat 1 to Ann, with a reference, and with seat 3 as its substitute on the last of four dates.
async fn offer_with_terms(server: &Server, data: Data) -> (Season<'_>, String, BookingId) {
    let season = Season::of_dates(server, 4).await;
    let mut ann = subscriber("ann", &[1]);
    ann["reference"] = json!("customer 17");
    let substitutes =
        json!([{"eventId": season.events[3], "seat": seat(1), "substitute": seat(3)}]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [ann], "substitutes": substitutes} => .kept == 1);

    let token = renewal_tokens(server, "ann").await.remove(0);
    let lead = booking_of_token(&token).unwrap();
    data.upgrade(server).await;
    (season, token, lead)
}

/// Cancels the first date, and returns Ann's new token and lead.
async fn move_on(season: &Season<'_>, old: &str) -> (String, BookingId) {
    season.cancel(0).await;
    run_upkeep(season).await;

    let tokens = renewal_tokens(season.server, "ann").await;
    let token = tokens.into_iter().find(|it| it != old).unwrap();
    let lead = booking_of_token(&token).unwrap();
    (token, lead)
}

async fn subscription_of(season: &Season<'_>, lead: BookingId) -> Subscription {
    let app = &season.server.app;
    let stored = api_app::seasons::Season::read(app, &season.id).await.unwrap().value;
    let lead = app.inventory.order(lead).await.unwrap().value;
    subscription::read(app, &stored, &lead).await.unwrap()
}

#[tokio::test]
async fn moved_renewal_keeps_its_reference_and_its_substitute() {
    for data in Data::ALL {
        let server = &data.server();
        let (season, old, _) = Box::pin(offer_with_terms(server, data)).await;
        let (token, lead) = Box::pin(move_on(&season, &old)).await;

        http!(server, "organiser" GET "/bookings/{lead}/renewal"
            => has "customer 17", .substitutes[0].substitute.seatNumber == "3");
        check!(pay(server, &token, 75.0).await => 200);

        let sold = Vec::from_iter(season.states().await[1..].iter().map(|it| it.find('S')));
        assert_eq!(sold, [Some(0), Some(0), Some(2)], "{data:?}");
    }
}

#[tokio::test]
async fn own_price_joins_the_terms_of_an_earlier_release_and_moves_with_them() {
    for data in [Data::Finalised, Data::Migrated, Data::Typed] {
        let server = &data.server();
        let (season, old, lead) = Box::pin(offer_with_terms(server, data)).await;
        http!(server, "organiser" PATCH "/bookings/{lead}/renewal" {"prices": {"Balcony": 40, "Floor": 300}} => 200);

        let (token, lead) = Box::pin(move_on(&season, &old)).await;
        http!(server, "organiser" GET "/bookings/{lead}/renewal"
            => has "customer 17", .hasOwnPrices == true, .substitutes len 1);
        check!(pay(server, &token, 30.0).await => 200);
    }
}

#[tokio::test]
async fn withdrawal_through_either_lead_ends_both() {
    for data in Data::ALL {
        for named in [0, 1] {
            let server = &data.server();
            let (season, token, old) = Box::pin(offer_with_terms(server, data)).await;
            let leads = [old, Box::pin(move_on(&season, &token)).await.1];

            http!(server, "organiser" DELETE ("/bookings/{}/season", leads[named]) => 204);
            for lead in leads {
                assert!(subscription_of(&season, lead).await.is_withdrawn, "{data:?} {named}");
            }

            season.cancel(1).await;
            run_upkeep(&season).await;
            assert_eq!(statuses(&season).await, ["DECLINED"], "{data:?} {named}");
        }
    }
}

#[tokio::test]
async fn erasure_through_either_lead_removes_every_copy_of_the_reference() {
    for data in Data::ALL {
        for named in [0, 1] {
            let server = &data.server();
            let (season, token, old) = Box::pin(offer_with_terms(server, data)).await;
            let leads = [old, Box::pin(move_on(&season, &token)).await.1];

            http!(server, "organiser" DELETE ("/bookings/{}/buyer", leads[named]) => success);
            for lead in leads {
                assert_eq!(subscription_of(&season, lead).await.reference, "", "{data:?} {named}");
            }

            let guest = server.app.inventory.order(old).await.unwrap().value.user;
            let attributes = server.app.fresh_attributes(RenewalRecord::of(guest)).await.unwrap();
            assert!(!attributes.has(REFERENCE), "{data:?} {named}");
        }
    }
}

#[tokio::test]
async fn places_that_staff_have_set_outlast_the_upgrade() {
    let server = &Data::NotFinalised.server();
    let (_season, token, lead) = Box::pin(offer_with_terms(server, Data::NotFinalised)).await;
    check!(pay(server, &token, 100.0).await => 200);
    http!(server, "organiser" PUT "/bookings/{lead}/subscription" {"places": [seat(2)]} => 200);

    server.cluster.finalize().await;
    http!(server, "organiser" GET "/bookings/{lead}/subscription" => .places[*].seatNumber == ["2"]);
    operations::round(&server.app, Duration::ZERO).await;
    http!(server, "organiser" GET "/bookings/{lead}/subscription" => .places[*].seatNumber == ["2"]);
}

#[tokio::test]
async fn work_on_all_renewals_stores_no_outcome_for_each() {
    let server = &Server::new();
    let (season, token, lead) = Box::pin(offer_with_terms(server, Data::Typed)).await;
    let path = format!("/seasons/{}", season.id);
    http!(server, "organiser" PATCH "{path}/renewals" {"renewUntil": in_days(server, 12)} => .extended == 1);
    http!(server, "organiser" PATCH "{path}" {"prices": {"Balcony": 80, "Floor": 300}, "repriceRenewals": true} => 200);
    Box::pin(move_on(&season, &token)).await;

    let client = &server.app.inventory;
    let filter = OperationFilter {
        subject: Some(lead.0),
        with_finished: true,
        ..OperationFilter::default()
    };
    let mut kinds = Vec::new();
    for listed in client.operations(client.shard_of(lead.slot()), &filter).await.unwrap() {
        let stored = client.operation(listed.id).await.unwrap().value.unwrap();
        assert!(stored.standing.state.is_empty(), "{}", stored.kind);
        kinds.push(stored.kind);
    }
    kinds.sort();
    assert_eq!(kinds, ["amend-renewal", "change-renewal", "move-renewal"]);
}
