//! Waiting rooms as other programs see them: the manual's script for the draw, and the desk in a browser.

use std::process::Command;

use rowlock_testing::{Deadline, Process};
use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::support::waiting::{MINUTE_MS, at, enter, guarded, place};

/// Runs the script in the manual with the data that the API publishes.
async fn computed_outside(url: &str) -> Vec<(u64, u64)> {
    let manual = include_str!("../../../docs/sell/on-sales.md");
    let script = manual.split_once("```python\n").unwrap().1.split_once("```").unwrap().0;
    let python =
        Process::start(Command::new("python3").args(["-c", script, url]).env("no_proxy", "*"));
    let lines = python.finish_by(Deadline::default()).await.exits(0).stdout;
    let words = lines.lines().map(|line| line.split(' ').collect::<Vec<_>>());
    words.map(|words| (words[1].parse().unwrap(), words[3].parse().unwrap())).collect()
}

#[tokio::test]
async fn p8_draw_order_can_be_recomputed_from_public_values() {
    for is_revealed in [true, false] {
        let (server, event) = Server::with_event().await;
        let path = format!("/events/{event}/queue");
        let draw = json!({"opensAt": at(10), "publicSource": "a beacon"});
        let rules = json!({"opensAt": at(60), "draw": draw, "admission": {"maxShopping": 1}});
        let opened = http!(server, "organiser" POST path with rules);
        server.cluster.advance(11 * MINUTE_MS);
        let people: Vec<_> = (0..23).map(|number| format!("person-{number}")).collect();
        for who in &people {
            check!(enter(&server, &event, who).await => 201);
        }
        server.cluster.advance(50 * MINUTE_MS);
        http!(server, "organiser" PUT "{path}/public-value" {"publicValue": "00c0ffee"} => 200);
        if is_revealed {
            http!(server, "organiser" POST "{path}/reveal" {"secret": opened.at("/secret")} => 200);
        } else {
            server.cluster.advance(11 * MINUTE_MS);
        }
        let mut told = Vec::new();
        for who in &people {
            let place = place(&server, &event, who).await;
            // The first in line is shopping already.
            let position = place.at("/position").as_u64().unwrap_or(0);
            told.push((place.at("/entry").as_u64().unwrap(), position));
        }
        let published = format!("{}/api/v1{path}", server.serve().await);
        assert_eq!(computed_outside(&published).await, told);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_changes_one_admission_setting_and_keeps_the_others() {
    let server = Server::new();
    let event = guarded(&server, json!({"admission": {"maxShopping": 5, "passSeconds": 60}})).await;
    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Shifts").await;
    page.run(&format!("location.hash = '#/events/{event}/waiting-room'")).await;

    page.fill("People a minute", "40").await;
    page.click("Change").await;
    page.see("40 people a minute are let in.").await;
    page.click("Let nobody in for now").await;
    page.see("Let people in again").await;

    let queue = http!(server, "organiser" GET "/events/{event}/queue" => 200);
    let expected =
        json!({"ratePerMinute": 40, "maxShopping": 5, "passSeconds": 60, "paused": true});
    assert_eq!(*queue.at("/admission"), expected);
}
