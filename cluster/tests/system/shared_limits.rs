//! Three API servers of a playground that share their rate limits in a real store.

use std::time::{Duration, Instant};

use crate::redis::{PASSWORD, Redis};
use crate::shop::{Shop, buy_two, token};
use crate::support::playground::{PATIENCE, Running, free_ports, json};
use crate::{http_client, ports, require_servers};

#[tokio::test]
async fn user_gets_100_requests_a_minute_in_total_and_sales_outlive_the_store() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (data, store_port) = (dir.path(), ports::reserve(1));
    let (redis, _running) = (Redis::start(store_port), Running(data));
    let (grpc, http) = (free_ports().to_string(), free_ports());
    let start = ["playground", "--detach", "--nodes", "1", "--apis", "3"];
    let url = Redis::url(store_port);
    let flags =
        ["--grpc-port", &grpc, "--http-port", &http.to_string(), "--rate-limit-store", &url];
    let started = json(&[&start[..], &flags].concat(), data);
    let apis = started["apis"].as_array().unwrap();
    let address =
        |at: usize, path: &str| format!("http://{}{path}", apis[at % 3]["http"].as_str().unwrap());
    let client = http_client();
    let get = async |at: usize, path: &str| {
        client.get(address(at, path)).send().await.unwrap().text().await.unwrap()
    };
    let until_up = async |value: u8| {
        let (line, deadline) =
            (format!("\nrowlock_rate_limit_store_up {value}\n"), Instant::now() + PATIENCE);
        for at in 0..3 {
            while !get(at, "/metrics").await.contains(&line) {
                assert!(Instant::now() < deadline, "{line}");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    };
    until_up(1).await;
    let (ann, mut admitted) = (token(data, "customer", "ann"), 0);
    for at in 0..150 {
        let request = client.get(address(at, "/api/v1/users/me/bookings")).bearer_auth(&ann);
        admitted += u32::from(request.send().await.unwrap().status() == 200);
    }
    assert!((100..=110).contains(&admitted), "{admitted}");
    assert_ne!(redis.command("DBSIZE"), "0");

    redis.signal("KILL");
    buy_two(&Shop::at([http, http + 1]), &token(data, "organiser", "olga")).await;
    until_up(0).await;
    for (number, api) in (1..).zip(apis) {
        let log = std::fs::read_to_string(data.join(format!("api-{number}.log"))).unwrap();
        let arguments = std::fs::read_to_string(format!("/proc/{}/cmdline", api["pid"])).unwrap();
        assert!(log.contains("the rate limit store is down"), "{log}");
        assert!(!log.contains(PASSWORD) && !arguments.contains(PASSWORD), "{log}{arguments}");
    }
}
