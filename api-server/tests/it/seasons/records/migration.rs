//! Seasons from before cluster version 5 get their typed records, and lose nothing.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use api_app::auth::orders::booking_of_token;
use api_app::operations;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::seasons::{DateSeason, SeasonChannel, SeasonHoldFilter, Subscription};
use rowlock_client::terms::Channel;
use rowlock_client::types::EventId;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_facts::attributes::keys::season::{NAME, PAUSED};
use rowlock_facts::attributes::keys::season_list::LAST_DATES;
use rowlock_facts::attributes::names::{SeasonList, SeasonRecord};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::seasons::interruptions::copy_of;
use crate::seasons::renewal_changes::offer_to_ann;
use crate::seasons::renewals::{hold_first_date, pay};
use crate::support::seasons::{DAY_MS, Season, body, dates, in_days, renewal_tokens, subscriber};

fn old_server() -> Server {
    Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {})
}

async fn adopt(server: &Server) {
    Box::pin(operations::round(&server.app, Duration::ZERO)).await;
}

fn date_ids(season: &Season<'_>) -> Vec<EventId> {
    season.events.iter().map(|event| event.parse().unwrap()).collect()
}

async fn list_of(season: &Season<'_>) -> SeasonList {
    let first = season.server.app.inventory.event(date_ids(season)[0]).await.unwrap();
    SeasonList::of(first.value.spec.organisation)
}

/// Requires the season's own record and that of each date, and returns the subscription of each lead.
async fn typed_records(season: &Season<'_>) -> Vec<Subscription> {
    let inventory = &season.server.app.inventory;
    let facts = inventory.season(&season.id).await.unwrap().value.expect("the season's record");
    assert_eq!((facts.name.as_str(), &facts.dates), ("Sundays", &date_ids(season)));

    let (id, channel) = (season.id.clone(), "Sundays".to_owned());
    let owed = [DateSeason { season: id.clone(), channel, ..DateSeason::default() }];
    let filter = SeasonHoldFilter { season: id, only_leads: true, ..SeasonHoldFilter::default() };

    let mut subscriptions = Vec::new();
    for date in facts.dates {
        assert_eq!(inventory.date_seasons(date).await.unwrap().value, owed);
        let (leads, _) = inventory.season_holds(date, &filter, 0, 0).await.unwrap().value;
        subscriptions.extend(leads.into_iter().map(|it| it.subscription.expect("a lead's record")));
    }
    subscriptions
}

/// Requires that no date and no list names a season, and that all seats are on sale.
async fn assert_no_trace(season: &Season<'_>) {
    let app = &season.server.app;
    for date in date_ids(season) {
        assert_eq!(app.fresh_attributes(date).await.unwrap().ids(SEASONS).unwrap(), [""; 0]);
        assert_eq!(app.inventory.date_seasons(date).await.unwrap().value, []);
    }

    assert!(app.fresh_attributes(list_of(season).await).await.unwrap().is_empty());
    assert_eq!(season.states().await, vec!["AAAAA"; season.events.len()]);
}

async fn answers(season: &Season<'_>) -> Vec<Value> {
    let mut answers = Vec::new();
    for page in ["", "/subscribers", "/subscribers?renewing=true"] {
        let reply = http!(season.server, "organiser" GET ("/seasons/{}{page}", season.id) => 200);
        answers.push(reply.at("").clone());
    }
    answers
}

#[tokio::test]
async fn migration_ends_whole_wherever_its_server_stops() {
    let first = &old_server();
    let season = Season::of_dates(first, 2).await;
    first.add_user("alice").await;
    season.buy("alice", &[3]).await;

    let mut ann = subscriber("ann", &[1]);
    ann["reference"] = json!("customer 17");
    check!(season.offer(&json!([ann, subscriber("bo", &[2])])).await => .kept == 2);
    let token = renewal_tokens(first, "ann").await.remove(0);
    let declined = booking_of_token(&renewal_tokens(first, "bo").await[0]).unwrap();
    http!(first, "organiser" DELETE "/bookings/{declined}/season" => 204);

    let before = answers(&season).await;
    first.cluster.finalize().await;

    for commands in 0.. {
        let server = &copy_of(first);
        let season = season.on(server);
        server.skip_feeds().await;

        server.stop_after(commands);
        adopt(server).await;
        let was_interrupted = server.was_interrupted();
        assert_eq!(answers(&season).await, before, "after {commands} commands");
        Box::pin(server.recover()).await;

        let subscriptions = typed_records(&season).await;
        let mut found =
            Vec::from_iter(subscriptions.iter().map(|it| (&*it.reference, it.is_declined)));
        found.sort_unstable();
        assert_eq!(found, [("", false), ("", true), ("customer 17", false)]);

        let attributes = server.app.fresh_attributes(SeasonRecord::of(&season.id)).await.unwrap();
        assert_eq!(attributes.text(NAME), Some("Sundays"));
        assert_eq!(answers(&season).await, before, "after {commands} commands");
        assert_eq!(server.emails().len(), 0);

        if !was_interrupted {
            check!(pay(server, &token, 100.0).await => 200);
            break;
        }
    }
}

#[tokio::test]
async fn change_of_a_date_migrates_its_season_and_completes_its_offers_on_the_spot() {
    let server = &old_server();
    let season = Season::open(server).await;
    hold_first_date(&season).await;
    server.cluster.finalize().await;

    http!(server, "organiser" PUT ("/events/{}/channels/Sundays", season.events[2]) {} => 409 "season-indivisible");
    assert_eq!(season.states().await, ["RARAA"; 3]);
    assert_eq!(typed_records(&season).await.len(), 2);

    let (inventory, last) = (&server.app.inventory, date_ids(&season)[2]);
    let ended = inventory.end_sales(last, CLUSTER, request_key()).await;
    assert_eq!(ended.unwrap_err().code(), Some(ErrorCode::EventStateConflict));
    let released = inventory.release_channel(last, "Sundays", CLUSTER, request_key()).await;
    assert_eq!(released.unwrap_err().code(), Some(ErrorCode::SeasonIndivisible));
}

#[tokio::test]
async fn archived_season_that_its_list_has_dropped_is_migrated() {
    let server = &old_server();
    let season = Season::of_dates(server, 2).await;
    server.add_user("alice").await;
    season.buy("alice", &[0]).await;

    let unlist = Patch::default().remove(LAST_DATES.of(&season.id));
    server
        .app
        .set_attributes(list_of(&season).await, unlist, CLUSTER, request_key())
        .await
        .unwrap();
    server.cluster.advance(400 * DAY_MS);
    server.cluster.finalize().await;

    adopt(server).await;
    assert_eq!(typed_records(&season).await, [Subscription::default()]);
}

#[tokio::test]
async fn change_between_finalising_and_the_migration_is_kept() {
    let server = &old_server();
    let season = Season::kept(server).await;
    server.cluster.finalize().await;

    http!(server, "organiser" PATCH ("/seasons/{}", season.id) {"paused": true, "keepUntil": in_days(server, 25)} => 200);
    adopt(server).await;

    typed_records(&season).await;
    http!(server, "organiser" GET ("/seasons/{}", season.id) => .status == "PAUSED");
    server.cluster.advance(21 * DAY_MS);
    assert_eq!(season.states().await, ["BBBAA"; 3]);
}

#[tokio::test]
async fn adoption_reads_no_event_once_nothing_is_left() {
    let server = &old_server();
    let season = Season::open(server).await;
    server.cluster.finalize().await;
    adopt(server).await;

    let cost = async || {
        server.until_indexed().await;
        let reads = || server.cluster.faults.orders_read.load(SeqCst);
        let (reads_before, (commands_before, _)) = (reads(), server.effects());
        adopt(server).await;
        (reads() - reads_before, server.effects().0 - commands_before)
    };
    let (reads, commands) = cost().await;
    assert_eq!(commands, 0);

    Season::of(server, dates(server, &server.venue().await, 8).await, json!({})).await;
    assert_eq!(cost().await, (reads, 0));
    typed_records(&season).await;
}

/// A backup has each shard from another moment, so its dates can be older or newer than their season.
#[tokio::test]
async fn dates_that_differ_after_a_restore_follow_their_season() {
    let first = &old_server();
    let season = Season::open(first).await;
    first.cluster.finalize().await;
    adopt(first).await;

    let (inventory, ids) = (&first.app.inventory, date_ids(&season));
    inventory.remove_date_season(ids[1], &season.id, CLUSTER, request_key()).await.unwrap();
    let mut closed = inventory.date_seasons(ids[2]).await.unwrap().value.remove(0);
    closed.is_closed = true;
    let put =
        inventory.put_date_season(ids[2], closed, SeasonChannel::Unchanged, CLUSTER, request_key());
    put.await.unwrap();

    let server = &Server::over(first.cluster.restored().await, Arc::clone(&first.app.provider));
    let season = season.on(server);
    adopt(server).await;

    typed_records(&season).await;
    check!(season.hold("cy", &[0]).await => 201);
}

#[tokio::test]
async fn season_that_was_half_created_before_finalising_is_cleared() {
    let first = &old_server();
    let events = dates(first, &first.venue().await, 2).await;
    let mut new = body(&events);
    new["keepUntil"] = json!(in_days(first, 20));

    for commands in 1.. {
        let server = &copy_of(first);
        let mut season = Season { server, id: String::new(), events: events.clone() };
        server.skip_feeds().await;

        server.stop_after(commands);
        http!(server, "organiser" POST "/seasons" with new);
        let was_interrupted = server.was_interrupted();
        server.cluster.finalize().await;
        Box::pin(server.recover()).await;

        // The organiser can begin again under the same name.
        if http!(server, "organiser" GET "/seasons" => 200).list("/seasons").is_empty() {
            assert_no_trace(&season).await;
            http!(server, "organiser" POST "/seasons" with new => 201);
        }
        season.id = http!(server, "organiser" GET "/seasons").text_at("/seasons/0/id").to_owned();
        typed_records(&season).await;
        assert_eq!(season.states().await, ["BBBBB"; 2]);

        if !was_interrupted {
            break;
        }
    }
}

async fn pause_by_attribute(season: &Season<'_>) {
    let (record, pause) = (SeasonRecord::of(&season.id), Patch::default().set_flag(PAUSED, true));
    season.server.app.set_attributes(record, pause, CLUSTER, request_key()).await.unwrap();
}

/// Takes the first `steps` of those by which release 0.3.0 took a season off its dates: two for each.
async fn delete_as_before(season: &Season<'_>, steps: usize) {
    let app = &season.server.app;
    pause_by_attribute(season).await;

    for step in 0..steps {
        let date = date_ids(season)[step / 2];
        if step % 2 == 0 {
            app.inventory.free_seats(date, &[0, 1, 2], CLUSTER, request_key()).await.unwrap();
            let closed = Channel { name: "Sundays".to_owned(), closes_ms: 1, ..Channel::default() };
            app.inventory.put_channel(date, closed, CLUSTER, request_key()).await.unwrap();
        } else {
            let unmark = Patch::default().remove(SEASONS.of(&season.id));
            app.set_attributes(date, unmark, CLUSTER, request_key()).await.unwrap();
        }
    }
}

#[tokio::test]
async fn season_that_was_half_deleted_before_finalising_is_deleted() {
    let first = &old_server();
    let season = Season::kept(first).await;

    for steps in 1..=6 {
        let server = &copy_of(first);
        let season = season.on(server);
        delete_as_before(&season, steps).await;
        server.cluster.finalize().await;

        adopt(server).await;
        assert_no_trace(&season).await;
        http!(server, "organiser" GET ("/seasons/{}", season.id) => 404);
    }
}

#[tokio::test]
async fn deletion_that_only_paused_a_season_and_released_a_lead_leaves_no_hold_of_that_renewal() {
    let server = &old_server();
    let season = Season::open(server).await;
    let (token, _) = offer_to_ann(&season, &[1]).await;
    check!(season.offer(&json!([subscriber("bo", &[2])])).await => .kept == 1);

    pause_by_attribute(&season).await;
    let lead = booking_of_token(&token).unwrap();
    server.app.inventory.release(lead, CLUSTER, request_key()).await.unwrap();
    server.cluster.finalize().await;

    adopt(server).await;
    assert_eq!(season.states().await, ["BRAAA"; 3]);
    http!(server, "organiser" GET ("/seasons/{}", season.id) => .status == "PAUSED");
}
