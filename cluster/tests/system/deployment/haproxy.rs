//! `deploy/haproxy/haproxy.cfg` in a real HAProxy, before two API servers with the settings that it asks for.

use std::process::Command;

use rowlock_testing::{Output, Process, Signal, eventually, ports, run};
use serde_json::json;

use crate::support::playground::Playground;
use crate::support::shop::{Shop, event, signed_in};

const HOST: &str = "tickets.example";
/// The limit of one address's connections and requests, in place of the file's.
const OPEN_MAX: usize = 8;

struct Proxy {
    haproxy: Process,
    http: u16,
    https: u16,
    cluster: Playground,
}

impl Proxy {
    fn start() -> Self {
        let cluster = Playground::named("playground");
        let http = ports::reserve(2);
        let https = http + 1;

        let flags = format!("--grpc-port {} --http-port {}", cluster.grpc, cluster.http);
        let mut playground = cluster
            .command(&format!("playground --detach --nodes 1 --apis 2 --rate-limit {flags}"));
        playground.env("ROWLOCK_API_PUBLIC_URL", format!("https://{HOST}:{https}"));
        run(playground.env("ROWLOCK_API_TRUSTED_PROXIES", "127.0.0.1")).exits(0);

        let certificate = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={HOST} \
             -addext subjectAltName=DNS:{HOST} -out tickets.pem -keyout tickets.pem.key"
        );
        run(Command::new("openssl").args(certificate.split(' ')).current_dir(&cluster.dir))
            .exits(0);

        let mut config = std::fs::read_to_string("../deploy/haproxy/haproxy.cfg").unwrap();
        for (example, own) in [
            ("    user haproxy\n    group haproxy\n", String::new()),
            ("maxconn 100000", "maxconn 200".to_owned()),
            (":80,:::80", format!("127.0.0.1:{http}")),
            (":443,:::443", format!("127.0.0.1:{https}")),
            ("/etc/haproxy/tickets.pem", cluster.dir.join("tickets.pem").display().to_string()),
            ("gt 1000", format!("gt {OPEN_MAX}")),
            ("10.0.0.11:8080", format!("127.0.0.1:{}", cluster.http)),
            ("10.0.0.12:8080", format!("127.0.0.1:{}", cluster.http + 1)),
        ] {
            assert!(config.contains(example), "{example}");
            config = config.replace(example, &own);
        }
        let file = cluster.dir.join("haproxy.cfg");
        std::fs::write(&file, config).unwrap();

        // `-dW` makes a warning about the file an error.
        let mut command = Command::new("../.ci/tool");
        let mut haproxy = Process::start(command.args(["haproxy", "-dW", "-db", "-f"]).arg(file));
        haproxy.ready(|_| std::net::TcpStream::connect(("127.0.0.1", https)).is_ok());
        Self { haproxy, http, https, cluster }
    }

    /// Returns the command for a request from the address `127.0.0.{client}`, which prints the response with its head.
    fn curl(&self, client: u8, path: &str) -> Command {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--include", "--no-buffer", "--noproxy", "*"])
            .args(["--cacert", "tickets.pem", "--interface", &format!("127.0.0.{client}")])
            .args(["--resolve", &format!("{HOST}:{}:127.0.0.1", self.https)])
            .arg(format!("https://{HOST}:{}{path}", self.https))
            .current_dir(&self.cluster.dir);
        curl
    }

    fn get(&self, client: u8, path: &str) -> Output {
        run(&mut self.curl(client, path))
    }

    /// Returns the servers, as they are reached without the proxy.
    fn shop(&self) -> Shop {
        Shop::at([self.cluster.http, self.cluster.http + 1])
    }
}

fn header<'a>(response: &'a Output, name: &str) -> &'a str {
    let value = |line: &'a str| line.strip_prefix(name)?.strip_prefix(": ");
    response.stdout.lines().find_map(value).unwrap_or_else(|| panic!("no {name}: {response}"))
}

#[test]
fn shop_is_served_over_tls_only_and_its_secrets_stay_out_of_the_log() {
    let mut proxy = Proxy::start();

    let home = proxy.get(2, "/").exits(0).says("HTTP/2 200");
    assert_eq!(header(&home, "strict-transport-security"), "max-age=31536000");
    let mut plain = Command::new("curl");
    plain.args(["--silent", "--include", "--noproxy", "*", "--header", &format!("Host: {HOST}")]);
    let plain = run(plain.arg(format!("http://127.0.0.1:{}/events?q=a", proxy.http))).says(" 308 ");
    assert_eq!(header(&plain, "location"), format!("https://{HOST}/events?q=a"));

    // The server answers this route to its own machine, from which the proxy connects here.
    proxy.get(2, "/metrics").says("HTTP/2 404");

    proxy.get(2, "/t/secret-in-path");
    let reset = proxy.get(2, "/reset-password?token=secret-in-query");
    let id = format!("id={}", header(&reset, "x-request-id"));
    let log = proxy.haproxy.ready(|log| log.stdout.contains(&id));
    assert!(!log.text().contains("secret-in"), "{log}");
}

#[test]
fn each_client_has_its_own_rate_limit_and_cannot_forge_another_address() {
    let proxy = Proxy::start();
    let sign_in = |client: u8, number: u8| {
        let body = json!({"email": format!("user{number}@example.org"), "password": "a wrong one"});
        let mut curl = proxy.curl(client, "/api/v1/auth/login");
        curl.args(["--header", &format!("X-Forwarded-For: 192.0.2.{number}")]);
        run(curl.args(["--json", &body.to_string()])).exits(0)
    };

    // An address has 20 tries, which each of the two servers counts by itself.
    let refused = (1..=50).position(|number| sign_in(2, number).stdout.starts_with("HTTP/2 429"));
    assert!(refused.is_some_and(|tries| tries >= 20), "{refused:?}");
    sign_in(3, 1).says("HTTP/2 401");
}

#[tokio::test]
async fn live_streams_pass_at_once_and_one_address_can_open_only_a_few() {
    let proxy = Proxy::start();
    let shop = proxy.shop();
    let event = event(&shop, &proxy.cluster.token("organiser", "olga")).await;
    let stream_path = format!("/api/v1/events/{event}/seats/stream");

    let mut stream = Process::start(&mut proxy.curl(2, &stream_path));
    let mut handshake = proxy.curl(2, &format!("/api/v1/events/{event}/seats/socket"));
    handshake.args(["--http1.1", "-H", "Connection: Upgrade", "-H", "Upgrade: websocket"]);
    handshake.args(["-H", "Sec-WebSocket-Version: 13"]);
    handshake.args(["-H", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="]);
    let mut socket = Process::start(&mut handshake);
    stream.ready(|it| it.stdout.contains("event: state"));
    socket.ready(|it| it.stdout.contains(r#""type":"state""#)).says(" 101 ");

    let wanted = json!({"eventId": event, "seatIds": &shop.seats(&event).await[..1]});
    shop.post("/bookings", &signed_in(&shop, "anna@example.org").await, wanted, 201).await;
    stream.ready(|it| it.stdout.contains("event: change"));
    socket.ready(|it| it.stdout.contains(r#""type":"change""#));

    // Each of these has one connection and one request.
    let open_stream = |_| {
        let mut stream = Process::start(&mut proxy.curl(4, &stream_path));
        stream.ready(|it| it.stdout.contains("event: state"));
        stream
    };
    let streams = Vec::from_iter((0..OPEN_MAX / 2).map(open_stream));
    assert!(!proxy.get(4, "/").stdout.contains("HTTP/2 200"));
    proxy.get(5, "/").says("HTTP/2 200");

    drop(streams);
    eventually(|| proxy.get(4, "/"), |it| it.stdout.contains("HTTP/2 200"));
}

#[test]
fn requests_go_to_the_other_server_when_one_has_died() {
    let proxy = Proxy::start();
    let pid = proxy.cluster.state()["apis"][0]["pid"].as_i64().unwrap();
    let pid = nix::unistd::Pid::from_raw(pid.try_into().unwrap());
    nix::sys::signal::kill(pid, Signal::SIGKILL).unwrap();
    let listens = || std::net::TcpStream::connect(("127.0.0.1", proxy.cluster.http)).is_ok();
    eventually(listens, |listens| !listens);

    for _ in 0..4 {
        proxy.get(2, "/").says("HTTP/2 200");
    }
}
