//! An archive of the change feeds, and audits that read it.

use rowlock_client::key::request_key;
use rowlock_client::subject::user_id;

use crate::support::SELL_OUT;
use crate::support::playground::Playground;
use crate::support::sale::make_events;

/// Archives the feeds, and returns the number of changes that were written.
pub(crate) fn archive(dir: &str, cluster: &Playground) -> u64 {
    let shards = cluster.json(&format!("feed archive {dir} --once"));
    shards.as_array().unwrap().iter().map(|shard| shard["written"].as_u64().unwrap()).sum()
}

#[tokio::test]
async fn archive_stores_the_feeds_and_serves_audits() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 2");
    let client = cluster.client().await;
    let event = make_events(&client, 4, 500).await[0];

    assert!(archive("archive", &cluster) > 4);
    cluster.json(SELL_OUT);
    assert!(archive("archive", &cluster) > 250);
    let checked = cluster.json("feed check archive");
    for shard in checked.as_array().unwrap() {
        assert_eq!((&shard["from"], &shard["changes"]), (&1.into(), &shard["to"]), "{shard}");
    }
    let verified = cluster.json(&format!("audit verify {event} --from archive"));
    assert_eq!(verified["matches"], true);
    let show = format!("audit show {event} --at-revision {}", verified["revision"]);
    let shown = cluster.json(&format!("{show} --from archive"));
    assert_eq!(shown, cluster.json(&show));
    assert_eq!(shown["state"], "Published");

    cluster.run("feed check .").exits(1).notes("holds no archive");
}

#[tokio::test]
async fn audit_shows_old_and_new_prices_with_their_author_and_no_control_characters() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 1");
    let client = cluster.client().await;
    let event = make_events(&client, 1, 20).await[0];
    let spec = client.event(event).await.unwrap().value.spec;

    let olga = user_id("olga");
    for price in [1_000, 10] {
        let prices = vec![price; spec.prices.len()];
        client.reprice(event, prices, olga, request_key()).await.unwrap();
    }
    client.pause_sales(event, "storm\u{1b}[2J\u{202e}", olga, request_key()).await.unwrap();

    let [old, new] = ["10.00", "0.10"].map(|price| format!("{price} {}", spec.currency));
    for verb in ["show", "settings"] {
        let output = cluster.run(&format!("audit {verb} {event}")).exits(0);
        let text = &output.stdout;
        let line = text.lines().find(|line| line.contains(&new)).expect(text);
        assert!(line.contains(&old) && line.contains(&olga.to_string()), "{text}");
        assert!(text.contains("storm") && !text.contains(['\u{1b}', '\u{202e}', '{']), "{text}");
    }

    let shown = cluster.json(&format!("audit show {event}"));
    assert_eq!(shown["matches"], true);
    let trail = shown["trail"].as_array().unwrap();
    let line = trail.iter().rfind(|line| line["command"] == "reprice").unwrap();
    assert!(line["change"].as_str().unwrap().contains(&format!("from {old} to {new}.")), "{line}");
}
