//! Rate limits that servers share in a real store.

use std::net::SocketAddr;
use std::time::Duration;

use api_app::limits::rate_limit::{Quotas, StoreConfig};
use api_base::secret::Secret;
use axum::http::Method;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use rowlock_testing::redis::Redis;
use rowlock_testing::{Signal, ports};
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::{Server, TIMEOUT};
use crate::support::rate_limits::left;

const SEARCH: &str = "/events/search";
const UP: &str = "rowlock_rate_limit_store_up";
const CALLS: &str = "rowlock_rate_limit_store_calls_total";
const WAITS: &str = "rowlock_rate_limit_store_waits_total";

/// Returns a server whose windows outlast the test, however slow the machine is.
fn server(cluster: &Cluster, port: u16, call_time_max: Duration) -> Server {
    Server::of_cluster(cluster, |options| {
        let mut store = StoreConfig::new(&Secret::new(Redis::url(port)), None).unwrap();
        store.call_time_max = call_time_max;
        let quotas = ["user=100/1h", "wrong-code=3/1h", "door=2/2s"];
        options.quotas = Quotas::new(&quotas.map(|it| it.parse().unwrap()));
        options.rate_limit = Some(Vec::new());
        options.rate_limit_store = Some(store);
        options.guest_places_max = 3;
    })
}

async fn three_servers() -> (Redis, [Server; 3]) {
    let (port, cluster) = (ports::reserve(1), Cluster::new());
    let redis = Redis::start(port);
    let servers = [(); 3].map(|()| server(&cluster, port, TIMEOUT));
    for server in &servers {
        until_up(server, 1).await;
    }
    (redis, servers)
}

async fn metric(server: &Server, name: &str) -> u64 {
    let text = server.metrics().await;
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

async fn total(servers: &[Server], name: &str) -> u64 {
    join_all(servers.iter().map(|server| metric(server, name))).await.into_iter().sum()
}

async fn until(what: &str, done: impl AsyncFn() -> bool) {
    let waiting = async {
        while !done().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.expect(what);
}

async fn until_up(server: &Server, value: u64) {
    until(UP, async || metric(server, UP).await == value).await;
}

/// Sends `count` requests of `who`, each to the server that `pick` names, and returns the number that was admitted.
async fn admitted(servers: &[Server], who: &str, count: usize, pick: fn(usize) -> usize) -> usize {
    let (token, mut admitted) = (servers[0].token_of(who), 0);
    for at in 0..count {
        let reply = servers[pick(at)].call_with(Method::GET, SEARCH, &token, "", None).await;
        assert!(reply.status == 200 || reply.status == 429, "{}", reply.text);
        admitted += usize::from(reply.status == 200);
    }
    admitted
}

#[tokio::test]
async fn user_gets_one_quota_from_three_servers_mostly_without_a_round_trip() {
    let (_redis, servers) = three_servers().await;
    let orders: [fn(usize) -> usize; 3] = [|at| at % 3, |_| 0, |at| at / 50];
    for (number, pick) in orders.into_iter().enumerate() {
        let before = total(&servers, WAITS).await;
        let admitted = admitted(&servers, &format!("user-{number}"), 150, pick).await;
        assert!((100..=110).contains(&admitted), "order {number}: {admitted}");
        let waits = total(&servers, WAITS).await - before;
        assert!(waits < 50, "order {number}: {waits}");
    }
    let token = servers[0].token_of("parallel");
    let burst = (0..150).map(|at| servers[at % 3].call_with(Method::GET, SEARCH, &token, "", None));
    let admitted_at_once = join_all(burst).await.iter().filter(|it| it.status == 200).count();
    assert!((100..=110).contains(&admitted_at_once), "{admitted_at_once}");

    let before = total(&servers, CALLS).await;
    assert_eq!(admitted(&servers, "user-0", 300, |at| at % 3).await, 0);
    let calls = total(&servers, CALLS).await - before;
    assert!(calls < 150, "{calls}");
}

#[tokio::test]
async fn headers_show_what_other_servers_have_counted() {
    let (_redis, servers) = three_servers().await;
    assert_eq!(admitted(&servers, "ann", 60, |_| 0).await, 60);
    // Each of these requests is counted, so only a few may be needed.
    until("a lower count", async || left(&servers[1].get(SEARCH, "ann").await, "user") <= 40).await;
    admitted(&servers, "ann", 60, |_| 2).await;
    let refused = check!(servers[2].get(SEARCH, "ann").await => 429 "rate-limited");
    let wait_s = refused.headers["retry-after"].to_str().unwrap();
    assert!((3_400..=3_600).contains(&wait_s.parse::<u32>().unwrap()), "{wait_s}");
    check!(refused => header["ratelimit"] == format!("\"user\";r=0;t={wait_s}").as_str(),
        header["ratelimit-policy"] == "\"user\";q=100;w=3600");

    // The doors' window is short here: the caller is admitted again when it has ended.
    let scan =
        async |at: usize| servers[at].post("/tickets/redeem", "door", json!({})).await.status;
    until("a refusal", async || scan(0).await == 429).await;
    until("a new window", async || scan(1).await != 429).await;
}

#[tokio::test]
async fn small_limits_are_exact_and_the_store_holds_only_expiring_digests() {
    let (redis, servers) = three_servers().await;
    for at in 0..7 {
        let reply =
            http!(servers[at % 3], anyone POST "/auth/password-reset" {"email": "ann@example.org"});
        assert_eq!(reply.status == 429, at >= 5, "{at}: {}", reply.text);
    }

    // A valid code is refunded, also in the store.
    let event = servers[0].event().await;
    http!(servers[0], "organiser" POST "/events/{event}/promotions" {"code": "FAN2027", "percent": 50});
    let held = servers[0].book(&event, "alice").await;
    let path = format!("/bookings/{held}/promotion");
    for _ in 0..5 {
        http!(servers[0], "alice" POST path {"code": "FAN2027"} => 200);
    }
    for (at, expected) in [(0, 422), (1, 422), (2, 422), (1, 429)] {
        http!(servers[at], "alice" POST path {"code": "WRONG"} => status expected);
    }

    let guest = async |at: usize, seats: &[String]| {
        http!(servers[at], anyone POST "/bookings" peer "198.51.100.1:4711"
            {"eventId": event, "seatIds": seats, "buyer": {"email": "bea@example.org"}})
    };
    let seats = servers[0].seats(&event).await;
    let first = check!(guest(0, &seats[2..4]).await => 201);
    check!(guest(1, &seats[3..5]).await => .violatedPolicies[0] == "guest-places");
    http!(servers[2], token_in(first) DELETE "/bookings/{first}" => 204);
    until("the released places", async || guest(1, &seats[3..5]).await.status == 201).await;

    let list = "local all = '' for _, key in ipairs(redis.call('KEYS', '*')) do \
                all = all .. key .. '=' .. redis.call('PTTL', key) .. ' ' end return all";
    let keys = redis.command(&format!("EVAL \"{list}\" 0"));
    let prefix = format!("rowlock:{{{}}}:", hex::encode(servers[0].app.inventory.map().cluster));
    assert!(keys.split_whitespace().count() > 5, "{keys}");
    for (key, life) in keys.split_whitespace().map(|it| it.split_once('=').unwrap()) {
        let name = key.strip_prefix(&prefix).unwrap();
        let is_digest = hex::decode(name).is_ok_and(|bytes| bytes.len() == 16);
        assert!(
            life != "-1" && (is_digest || ["servers", "announcements"].contains(&name)),
            "{key}"
        );
    }
}

#[tokio::test]
async fn server_counts_on_its_own_while_the_store_fails_and_returns_to_it() {
    let port = ports::reserve(1);
    let server = server(&Cluster::new(), port, Duration::from_secs(1));
    // The limit of emails asks the store for every request.
    let limit_holds = async |name: &str| {
        for at in 0..6 {
            let body = json!({"email": format!("{name}@example.org")});
            let from = SocketAddr::from(([198, 51, 100, name.as_bytes()[0]], 4711));
            http!(server, anyone POST "/auth/password-reset" peer "{from}" with body
                => status if at < 5 { 202 } else { 429 });
        }
    };
    let fails = async |name: &str| {
        limit_holds(name).await;
        until_up(&server, 0).await;
    };
    fails("absent").await;
    let redis = Redis::start(port);
    until_up(&server, 1).await;

    let before = metric(&server, WAITS).await;
    redis.signal(Signal::SIGSTOP);
    fails("stopped").await;
    assert!(metric(&server, WAITS).await <= before + 1, "requests go on waiting");
    redis.signal(Signal::SIGCONT);
    until_up(&server, 1).await;

    let nobody = format!("REPLICAOF 127.0.0.1 {}", ports::reserve(1));
    for (name, fault, repair) in [
        ("full", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0"),
        ("read-only", nobody.as_str(), "REPLICAOF NO ONE"),
    ] {
        redis.command(fault);
        fails(name).await;
        redis.command(repair);
        until_up(&server, 1).await;
    }

    drop(redis);
    fails("killed").await;
    let redis = Redis::start(port);
    until_up(&server, 1).await;
    limit_holds("back").await;
    assert!(redis.command("DBSIZE").parse::<u32>().unwrap() > 1);
}

#[tokio::test]
async fn quota_of_a_key_is_shared_too() {
    let (_redis, servers) = three_servers().await;
    let made = http!(servers[0], "alice" POST "/users/me/api-keys" {"name": "till", "scopes": ["events:read"]});
    http!(servers[0], "admin" PUT "/users/alice/api-keys/{made}/quota" {"requests": 10, "seconds": 3_600} => 200);
    for at in 0..12 {
        let reply = http!(servers[at % 3], token_in(made) GET SEARCH);
        assert_eq!(reply.status == 429, at >= 10, "{at}: {}", reply.text);
    }
}

#[tokio::test]
async fn store_that_demands_a_client_certificate_comes_up_once_the_right_one_is_in_its_file() {
    let (port, dir) = (ports::reserve(2), tempfile::tempdir().unwrap());
    let pem = |label: &str, der: &[u8]| {
        format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
    };
    let issue = |name: &str| {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let [cert, key] = ["crt", "key"].map(|it| dir.path().join(name).with_extension(it));
        std::fs::write(&cert, pem("CERTIFICATE", made.cert.der())).unwrap();
        std::fs::write(&key, pem("PRIVATE KEY", &made.signing_key.serialize_der())).unwrap();
        (cert, key)
    };
    let ((cert, key), own) = (issue("store"), issue("api"));
    let redis = Redis::start(port);
    for (name, file) in [("cert", &cert), ("key", &key), ("ca-cert", &cert)] {
        redis.command(&format!("CONFIG SET tls-{name}-file {}", file.display()));
    }
    redis.command(&format!("CONFIG SET tls-port {}", port + 1));
    let store = |scheme, identity| {
        let url = Secret::new(Redis::url(port + 1).replace("redis:", scheme));
        StoreConfig::new(&url, None).unwrap().with_tls(Some(cert.clone()), Some(identity))
    };
    assert!(store("redis:", own.clone()).unwrap_err().to_string().contains("rediss://"));
    let swapped = store("rediss:", (key.clone(), cert.clone())).unwrap_err().to_string();
    assert!(swapped.contains("store.key: it has no CERTIFICATE"), "{swapped}");
    let server = Server::of_cluster(&Cluster::new(), |options| {
        options.rate_limit = Some(Vec::new());
        options.rate_limit_store = Some(store("rediss:", own.clone()).unwrap());
    });
    assert_eq!(metric(&server, UP).await, 0);
    std::fs::copy(&cert, &own.0).unwrap();
    std::fs::copy(&key, &own.1).unwrap();
    until_up(&server, 1).await;
}
