//! The sales funnel as Parquet files: DuckDB reads them, and finds the same amounts as the API.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::sync::mpsc;
use std::time::{Duration, UNIX_EPOCH};

use rowlock_testing::run;
use serde_json::{Value, json};

use crate::backups::lost_majority::files;
use crate::support::playground::{Playground, free_ports};
use crate::support::shop::{Shop, event, text};

fn ask(query: &str) -> Vec<Value> {
    run(Command::new("../.ci/servers/duckdb").arg(query)).exits(0).json_lines()
}

/// Minor units as the API writes them.
fn amount(minor: &Value) -> Value {
    json!(minor.as_f64().unwrap() / 100.0)
}

/// Checks everything that was sold in the playground, which is quiet now.
pub(crate) async fn agrees(shop: &Shop, organiser: &str, cluster: &Playground) {
    let dir = cluster.dir.join("analytics");
    let visits = cluster.dir.join("counted");
    fs::create_dir_all(visits.join("2026-12-01")).unwrap();
    let seen = "{\"hour_ms\": 1796083200000, \"what\": \"looked at\", \"campaign\": \"spring\", \"count\": 3}\n";
    fs::write(visits.join("2026-12-01/api.jsonl"), seen).unwrap();
    let to = dir.display();
    let export = "feed export analytics --visits counted --once";
    assert!(cluster.json(export)["changes"].as_u64().unwrap() > 50);

    let steps = format!("'{to}/steps/*/*.parquet'");
    let total = |by: &str| {
        format!(
            "select {by} as name, sum(count) filter (step = 'paid') as bookings,
                sum(case step when 'paid' then places when 'exchanged' then places
                    when 'refunded' then -places else 0 end) as tickets,
                sum(received) as gross, sum(returned) filter (step = 'refunded') as refunded
            from {steps} where currency is not null group by all order by all"
        )
    };
    let events = ask(&total("event_id"));
    let sold: Vec<&Value> = events.iter().filter(|it| it["gross"] != 0).collect();
    assert!(sold.len() > 3, "{events:?}");
    let ids: Vec<&str> = sold.iter().map(|event| text(event, "/name")).collect();
    let path = format!("/reports/sales?by=day&events={}", ids.join(","));
    let report = shop.get(&path, organiser).await;
    for (found, said) in sold.iter().zip(report["events"].as_array().unwrap()) {
        let said = &said["total"];
        let refunded =
            if found["refunded"].is_null() { json!(0.0) } else { amount(&found["refunded"]) };
        assert_eq!(
            (&found["bookings"], &found["tickets"], amount(&found["gross"]), refunded),
            (&said["bookings"], &said["tickets"], said["gross"].clone(), said["refunded"].clone()),
            "{found} {said}"
        );
    }
    let mut by_day: BTreeMap<String, f64> = BTreeMap::new();
    for row in
        report["events"].as_array().unwrap().iter().flat_map(|it| it["rows"].as_array().unwrap())
    {
        *by_day.entry(text(row, "/name").to_owned()).or_default() += row["gross"].as_f64().unwrap();
    }
    let days = ask(&total("strftime(time, '%Y-%m-%d')"));
    let days = days.iter().filter(|it| it["gross"] != 0);
    let days: BTreeMap<String, f64> = days
        .map(|it| (text(it, "/name").to_owned(), amount(&it["gross"]).as_f64().unwrap()))
        .collect();
    assert_eq!(days, by_day);

    // Seats sold by hour, of the bookings that are still valid.
    let (mut by_hour, mut standing) = (BTreeMap::new(), Vec::new());
    for event in &ids {
        let page = shop.get(&format!("/events/{event}/bookings"), organiser).await;
        let booked = page["bookings"].as_array().unwrap().iter();
        for booked in booked.filter(|it| it["status"] == "CONFIRMED") {
            let id = text(booked, "/bookingId");
            let seen = shop.get(&format!("/bookings/{id}"), organiser).await;
            let hour = text(&seen, "/confirmedAt")[..13].to_owned();
            *by_hour.entry(hour).or_default() += seen["seats"].as_array().unwrap().len();
            standing.push(format!("'{id}'"));
        }
    }
    let hours = ask(&format!(
        "select strftime(time, '%Y-%m-%dT%H') as hour, sum(places)::int as seats from {steps}
        where step = 'paid' and booking_id in ({}) group by all",
        standing.join(",")
    ));
    let seats = |row: &Value| usize::try_from(row["seats"].as_u64().unwrap()).unwrap();
    let hours: BTreeMap<String, usize> =
        hours.iter().map(|row| (text(row, "/hour").to_owned(), seats(row))).collect();
    assert_eq!(hours, by_hour);

    // Steps that people reached, and the channel and campaign they came through.
    let funnel = ask(&format!("select step, sum(count) as count from {steps} group by all"));
    let count = |step: &str| {
        funnel.iter().find(|it| it["step"] == step).map_or(0, |it| it["count"].as_i64().unwrap())
    };
    assert_eq!(
        ["looked at", "queued", "admitted", "let in"].map(count),
        [3, 2, 2, 2],
        "{funnel:?}"
    );
    assert!(count("held") >= count("paid") && count("paid") == 5, "{funnel:?}");
    let presale = format!(
        "select channel, campaign, received, price_category from {steps} where channel is not null and step = 'paid'"
    );
    let presale = ask(&presale);
    let whole: i64 = presale.iter().map(|it| it["received"].as_i64().unwrap()).sum();
    assert_eq!(
        (&presale[0]["channel"], &presale[0]["campaign"], whole),
        (&json!("Friends"), &json!("HALF"), 4_000)
    );

    // Files that are made again are the same.
    let contents = || -> BTreeMap<_, _> {
        files(&dir.join("steps")).into_iter().map(|(path, (bytes, _))| (path, bytes)).collect()
    };
    let before = contents();
    fs::remove_dir_all(dir.join("steps")).unwrap();
    cluster.json(export);
    let after = contents();
    assert!(before == after && before.len() > 1, "{:?}", after.keys());
}

#[tokio::test]
async fn visits_file_whose_copy_failed_is_copied_by_the_next_export() {
    let cluster = Playground::start("--nodes 1 --apis 0");
    let visits = cluster.dir.join("counted");
    fs::create_dir_all(visits.join("2026-12-01")).unwrap();
    let mut counts = fs::File::create(visits.join("2026-12-01/api.jsonl")).unwrap();
    writeln!(counts, r#"{{"hour_ms": 1796083200000, "what": "searched", "count": 3}}"#).unwrap();
    counts.set_modified(UNIX_EPOCH + Duration::from_secs(1)).unwrap();

    // A store below a path, which refuses the first request and accepts the second.
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}/storage/v1/s3", store.local_addr().unwrap());
    let (requested, requests) = mpsc::channel();
    std::thread::spawn(move || {
        for status in ["403 Forbidden", "200 OK"] {
            let mut socket = store.accept().unwrap().0;
            let mut lines = BufReader::new(socket.try_clone().unwrap()).split(b'\n');
            requested.send(String::from_utf8(lines.next().unwrap().unwrap()).unwrap()).unwrap();
            let head = "ETag: \"1\"\r\nContent-Length: 0\r\nConnection: close";
            write!(socket, "HTTP/1.1 {status}\r\n{head}\r\n\r\n").unwrap();
            lines.take_while(Result::is_ok).count();
        }
    });
    // Nothing listens there, and a store on loopback is called directly.
    let proxy = format!("http://127.0.0.1:{}", free_ports());
    let export = || {
        let mut rowctl =
            cluster.command("feed export analytics --once --copy-to s3://sales --visits counted");
        rowctl.env_clear();
        rowctl.envs([("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")]);
        rowctl.env("HTTP_PROXY", &proxy);
        run(rowctl.env("AWS_ENDPOINT_URL", &endpoint)).is_success()
    };
    assert_eq!([export(), export(), export()], [false, true, true]);
    let put = "PUT /storage/v1/s3/sales/steps/day%3D2026-12-01/visits.parquet HTTP/1.1\r";
    assert_eq!(requests.try_iter().collect::<Vec<_>>(), [put, put]);
}

#[tokio::test]
async fn visitor_who_returns_counts_once_if_exits_are_subtracted() {
    let (cluster, shop) = Shop::open();
    let staff = cluster.token("organiser", "organiser");
    let event = event(&shop, &staff).await;
    let seat = json!({"seatIds": [shop.seats(&event).await[0]]});
    let held = shop.post(&format!("/events/{event}/bookings"), &staff, seat, 201).await;
    let confirm = format!("/bookings/{}/confirm-direct", text(&held, "/bookingId"));
    let gift = json!({"tender": "complimentary", "reason": "press"});
    let sold = shop.post(&confirm, &staff, gift, 200).await;
    for path in ["/tickets/redeem", "/tickets/leave", "/tickets/redeem"] {
        let scan = json!({"code": text(&sold, "/tickets/0/code"), "door": "North"});
        shop.post(path, &staff, scan, 200).await;
    }
    for (name, flags, came) in [("plain", "", 2), ("net", "--subtract-exits", 1)] {
        let to = cluster.dir.join(name).display().to_string();
        cluster.json(&format!("feed export {name} --once --name {name} {flags}"));
        let sums = ask(&format!(
            "select sum(count) as count, sum(places) as places from '{to}/steps/*/*.parquet'
            where step like 'let %' group by step order by step"
        ));
        assert_eq!(sums, [came, 1].map(|sum| json!({"count": sum, "places": sum})), "{name}");
    }
}
