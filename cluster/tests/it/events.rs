//! `rowctl event list`, `show`, `pause` and `resume`.

use std::collections::BTreeSet;

use rowlock_client::types::{ErrorCode, EventId, EventPatch, UserId};
use rowlock_client::{CLUSTER, Client, key};
use rowlock_testing::run;
use serde_json::{Value, json};

use crate::support::Rowctl;
use crate::support::playground::Playground;
use crate::support::sale::make_events;
use crate::support::shop::text;

fn ids(page: &Value) -> Vec<String> {
    page["events"].as_array().unwrap().iter().map(|it| text(it, "/id").to_owned()).collect()
}

async fn hold(client: &Client, event: EventId, seat: u32) -> Option<ErrorCode> {
    let held = client.hold(event, &[seat], UserId(7), key::request_key()).await;
    held.err().map(|error| error.code().unwrap())
}

#[tokio::test]
async fn pages_list_each_event_of_all_shards_once() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 2");
    assert_eq!(cluster.run("event list").exits(0).stdout, "no events\n");
    // One of the two shards has more events than a query reads.
    let made = make_events(&cluster.client().await, 1_050, 10).await;

    let mut page = cluster.json("event list --limit 350");
    let mut pages = vec![ids(&page)];
    while let Some(next) = page["next"].as_str() {
        page = cluster.json(&format!("event list --limit 350 --after {next}"));
        pages.push(ids(&page));
    }

    assert_eq!(Vec::from_iter(pages.iter().map(Vec::len)), [350; 3]);
    let listed = pages.concat();
    assert_eq!(ids(&cluster.json("event list --limit 10000")), listed);
    cluster.run("event list").exits(0).says(&format!("--after {}", listed[99]));
    assert_eq!(BTreeSet::from_iter(listed), made.iter().map(EventId::to_string).collect());
}

#[tokio::test]
async fn list_selects_by_name_state_organisation_and_shard() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 2");
    let client = cluster.client().await;
    let made = make_events(&client, 6, 10).await;
    let name = Some("Die Zauberflöte\u{202e}".to_owned());
    let patch = EventPatch { name, ..EventPatch::default() };
    client.update_event(made[0], patch, CLUSTER, key::request_key()).await.unwrap();
    client.end_sales(made[1], CLUSTER, key::request_key()).await.unwrap();
    let listed = |flags: &str| ids(&cluster.json(&format!("event list {flags}")));

    assert_eq!(listed("--name FLÖTE"), [made[0].to_string()]);
    assert_eq!(listed("--state ended"), [made[1].to_string()]);
    assert!(listed("--organisation org-62ahhkdb8vsqa3n02pmtnj453j").is_empty());
    let in_shard = made.iter().filter(|event| client.shard_of(event.slot()).0 == 1);
    assert_eq!(
        BTreeSet::from_iter(listed("--shard 1")),
        in_shard.map(EventId::to_string).collect()
    );

    // An organiser's text must not rearrange the operator's terminal.
    cluster.run("event list").exits(0).says("Die Zauberflöte\u{fffd}");
    cluster.run("event list --shard 2").exits(1).notes("there is no shard 2");
    cluster.run("event list --limit 0").exits(2);
}

#[tokio::test]
async fn paused_sale_refuses_holds_until_it_is_resumed_and_both_are_audited() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 1");
    let client = cluster.client().await;
    let event = make_events(&client, 1, 100).await[0];
    assert_eq!(hold(&client, event, 0).await, None);

    let paused = cluster.json(&format!("event pause {event} --reason Maintenance"));
    assert!(paused["state"] == "paused" && paused["state_before"] == "published", "{paused}");
    assert_eq!(hold(&client, event, 1).await, Some(ErrorCode::SalePaused));
    let shown = cluster.json(&format!("event show {event}"));
    assert!(shown["state"] == "paused" && shown["pause_reason"] == "Maintenance", "{shown}");
    assert_eq!(
        shown["places"],
        json!({"total": 100, "free": 99, "held": 1, "sold": 0, "blocked": 0})
    );
    cluster
        .run(&format!("event show {event}"))
        .exits(0)
        .says("Maintenance")
        .says("99 free, 1 held");

    cluster.run(&format!("event resume {event}")).exits(0).says("is resumed");
    cluster.run(&format!("event resume {event}")).exits(0).says("was not paused");
    assert_eq!(hold(&client, event, 1).await, None);

    cluster.logged(1, &["an operator's commands", "operator/", "PauseSales 1"]);
    cluster.logged(1, &["an operator's commands", "operator/", "ResumeSales 1"]);
    cluster.run(&format!("audit show {event}")).exits(0).says("pause-sales").says("resume-sales");
}

#[tokio::test]
async fn pause_that_cannot_be_done_says_why_and_changes_nothing() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 1");
    let client = cluster.client().await;
    let made = make_events(&client, 2, 10).await;
    let (event, ended) = (made[0], made[1]);
    client.end_sales(ended, CLUSTER, key::request_key()).await.unwrap();

    let pause = |event: EventId, reason: &str| {
        run(cluster.command(&format!("event pause {event}")).args(["--reason", reason]))
    };
    pause(ended, "Storm").exits(1).notes("the sale has ended");
    pause(key::event_id(), "Storm").exits(1).notes("there is no event");
    pause(event, " ").exits(2).notes("must not be empty");
    pause(event, &"x".repeat(256)).exits(2).notes("at most 255 bytes");

    cluster.json("cert issue read-only screen");
    let read_only = Rowctl::at(&cluster.dir, &cluster.addr(1))
        .with_certificate("playground/certs", "read-only-screen");
    for line in [format!("event pause {event} --reason Storm"), "event list".to_owned()] {
        read_only.run(&line).exits(1).notes("read-only");
    }
    assert_eq!(hold(&client, event, 0).await, None);

    client.schedule_cancellation(event, 600_000, CLUSTER, key::request_key()).await.unwrap();
    cluster.run(&format!("event resume {event}")).exits(1).notes("take the cancellation back");
    assert!(cluster.json(&format!("event show {event}"))["cancels"].is_string());
}
