//! Three shards become twelve on six nodes, by the commands of `docs/operate/by-hand.md`, while people buy over HTTP.
//!
//! `ROWLOCK_GROW_BOOKINGS` sets the number of paid bookings from before the backup. With `--nocapture`, the test prints
//! the pause.

use std::cell::{Cell, RefCell};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use reqwest::Method;
use rowlock_testing::{Deadline, Output, Process, ports, until};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::shop::{Shop, signed_in, text, venue};
use crate::support::{beside, http_client, start_node, tls_flags};

const MANUAL: &str = include_str!("../../../../docs/operate/by-hand.md");
const POLL: Duration = Duration::from_millis(50);
/// Seats of each event.
const SEATS: usize = 100;
/// Events whose answers are compared. They fall into several old and new shards.
const QUIET_EVENTS: usize = 4;

/// A shell whose environment names one cluster.
struct Terminal {
    dir: PathBuf,
    variables: Vec<(&'static str, String)>,
}

impl Terminal {
    fn new(dir: &Path, endpoints: String, tls: [String; 3]) -> Self {
        let names = ["ROWLOCK_TLS_CA", "ROWLOCK_TLS_CERT", "ROWLOCK_TLS_KEY"];
        let variables = names.into_iter().zip(tls).chain([("ROWLOCK_ENDPOINTS", endpoints)]);
        Self { dir: dir.to_owned(), variables: variables.collect() }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rowctl"));
        command.args(line.replace("$LOCATION", "backups").split(' ')).args(["--output", "json"]);
        if line.starts_with("backup seal") && !line.contains("--undo") {
            // The machine may be busy with other tests.
            command.args(["--drain-seconds", "100", "--yes"]);
        }
        // A killed restore leaves its scratch files.
        command.env("TMPDIR", &self.dir).envs(self.variables.clone());
        command.current_dir(&self.dir);
        command
    }

    /// Starts a command of the manual.
    fn spawn(&self, line: &str) -> Process {
        assert!(MANUAL.contains(&format!("rowctl {line}")), "the manual lacks `rowctl {line}`");
        Process::start(&mut self.command(line))
    }

    async fn by_the_manual(&self, line: &str) -> Value {
        self.spawn(line).finish_by(Deadline::default()).await.exits(0).json()
    }

    /// Runs any command, while the buyers go on.
    async fn run(&self, line: &str) -> Output {
        Process::start(&mut self.command(line)).finish_by(Deadline::default()).await
    }

    /// Starts the take-over, and waits until it is ready for the seal.
    async fn standby(&self) -> Process {
        let mut standby = self.spawn("backup restore --take-over $LOCATION");
        standby.until(async |it| it.stderr.contains("The new cluster is ready")).await;
        standby
    }
}

/// A request that was acknowledged.
struct Acknowledged {
    path: String,
    token: String,
    key: String,
    body: Value,
    answer: Value,
}

/// Buyers behind a load balancer that knows the API servers of both clusters.
struct Buyers {
    /// The old server's port, and the new one's.
    ports: [u16; 2],
    /// Index of the server that answered last.
    server: Cell<usize>,
    http: reqwest::Client,
    organiser: String,
    venue: String,
    /// Seats that nobody has asked for, with their events.
    free: RefCell<Vec<(String, String)>>,
    keys: Cell<u64>,
    /// Holds that were paid.
    sold: RefCell<Vec<Acknowledged>>,
    /// Time of the last acknowledgement, and the longest time between two.
    gap: Cell<(Instant, Duration)>,
}

impl Buyers {
    /// Repeats a request with the same key until one of the servers decides it.
    async fn post(&self, path: &str, token: &str, body: Value) -> Acknowledged {
        let key = format!("key-{}", self.keys.replace(self.keys.get() + 1));
        let (path, token) = (path.to_owned(), token.to_owned());
        let request = Acknowledged { path, token, key, body, answer: Value::Null };
        Acknowledged { answer: self.send(&request).await, ..request }
    }

    async fn send(&self, Acknowledged { path, token, key, body, .. }: &Acknowledged) -> Value {
        let deadline = Deadline::default();
        let mut server = self.server.get();
        loop {
            let url = format!("http://127.0.0.1:{}/api/v1{path}", self.ports[server]);
            let request = self.http.post(url).bearer_auth(token).header("Idempotency-Key", key);
            let reply = request.json(body).send().await.unwrap();
            let (status, answer) = (reply.status(), reply.json::<Value>().await.unwrap());
            // A payment that the seal has interrupted stays open until the successor's reconciler ends it.
            if !status.is_server_error() && answer["code"] != "payment-in-progress" {
                assert!(status.is_success(), "{path}: {answer}");
                let (last, longest) = self.gap.get();
                self.gap.set((Instant::now(), longest.max(last.elapsed())));
                self.server.set(server);
                return answer;
            }
            deadline.pause(format!("{path}: {answer}")).await;
            let ready = self.http.get(format!("http://127.0.0.1:{}/readyz", self.ports[1]));
            let ready = ready.timeout(4 * POLL).send().await;
            server = usize::from(ready.is_ok_and(|reply| reply.status().is_success()));
        }
    }

    fn shop(&self) -> Shop {
        Shop::at([self.ports[self.server.get()]; 2])
    }

    /// Publishes an event, and returns it with its seats.
    async fn event(&self) -> (String, Vec<String>) {
        let event = json!({
            "name": format!("Concert {}", self.keys.get()), "description": "A concert", "category": "concert",
            "venueId": self.venue, "date": "2099-12-15T19:00:00Z", "saleStartDate": "2020-01-01T00:00:00Z",
            "currency": "USD", "prices": {"Stalls": 80},
        });
        let id = text(&self.post("/events", &self.organiser, event).await.answer, "/id").to_owned();
        self.post(&format!("/events/{id}/publish"), &self.organiser, json!({})).await;
        let seats = self.shop().seats(&id).await;
        (id, seats)
    }

    /// Holds a seat and pays for it. Returns both requests.
    async fn buy(&self, token: &str, wanted: Value) -> [Acknowledged; 2] {
        let held = self.post("/bookings", token, wanted).await;
        let card = json!({"paymentMethodId": "pm_card_visa", "amount": 80});
        let paid = self.post(&format!("{}/payment", booking(&held)), token, card).await;
        assert_eq!(paid.answer["status"], "CONFIRMED", "{}", paid.answer);
        [held, paid]
    }

    /// Buys any seat. With `is_mailed`, the ticket goes to an address of its own.
    async fn buy_any(&self, token: &str, is_mailed: bool) {
        if self.free.borrow().is_empty() {
            let (event, seats) = self.event().await;
            self.free.borrow_mut().extend(seats.into_iter().map(|seat| (event.clone(), seat)));
        }
        let (event, seat) = self.free.borrow_mut().pop().unwrap();
        let buyer =
            json!({"name": "Ada Buyer", "email": format!("buyer-{}@example.org", self.keys.get())});
        let buyer = is_mailed.then_some(buyer);
        let [held, _] =
            self.buy(token, json!({"eventId": event, "seatIds": [seat], "buyer": buyer})).await;
        self.sold.borrow_mut().push(held);
    }

    async fn sell_for_cash(&self, event: &str, seat: &str) {
        let wanted = json!({"seatIds": [seat]});
        let held = self.post(&format!("/events/{event}/bookings"), &self.organiser, wanted).await;
        let cash = json!({"tender": "cash", "amount": 80, "reference": "till-1"});
        self.post(&format!("{}/confirm-direct", booking(&held)), &self.organiser, cash).await;
    }

    async fn transfer(&self, paid: &Acknowledged, to: &str) -> Acknowledged {
        let path = format!("/tickets/{}/transfer", text(&paid.answer, "/tickets/0/ticketId"));
        self.post(&path, &paid.token, json!({"userId": to})).await
    }

    async fn receipt_number(&self, held: &Acknowledged) -> String {
        let all = self.shop().get(&format!("{}/receipts", booking(held)), &held.token).await;
        text(&all, "/receipts/0/number").to_owned()
    }

    /// Waits until the load has paid for `more` further bookings.
    async fn await_sales(&self, more: usize) {
        let goal = self.sold.borrow().len() + more;
        until("sales", async || self.sold.borrow().len() >= goal).await;
    }
}

fn booking(held: &Acknowledged) -> String {
    format!("/bookings/{}", text(&held.answer, "/bookingId"))
}

/// Starts six empty nodes with certificates of their own, and an API server with the old one's keys and provider.
async fn start_new(dir: &Path, http: u16) -> (Terminal, Vec<Process>, Process) {
    let port = ports::reserve(6);
    let addresses: Vec<_> = (port..port + 6).map(|port| format!("127.0.0.1:{port}")).collect();
    let tls =
        ["ca.crt", "operator-alice.crt", "operator-alice.key"].map(|it| format!("certs/{it}"));
    let terminal = Terminal::new(dir, addresses.join(","), tls);
    let cluster = text(&terminal.by_the_manual("cert create-ca").await, "/cluster").to_owned();
    let names = (1..=6).map(|node| format!("node {node}"));
    for name in names.chain(["api shop".to_owned(), "operator alice".to_owned()]) {
        terminal.run(&format!("cert issue {name}")).await.exits(0);
    }
    let tls = |name: &str| tls_flags("certs", name);
    let peers: Vec<_> =
        (1..).zip(&addresses).map(|(node, addr)| format!("{node}={addr}")).collect();
    let nodes = (1..).zip(&addresses).map(|(node, addr)| {
        let (name, peers) = (format!("node-{node}"), peers.join(","));
        let flags = format!(
            "--cluster {cluster} --shards 12 --node {node} --listen {addr} --peers {peers} {}",
            tls(&name)
        );
        start_node(&flags, &dir.join(name))
    });
    let nodes = nodes.collect();
    let old = rowlock_cluster_base::context::Directory::new(&dir.join("old"));
    let flags = format!(
        "--listen 127.0.0.1:{http} --cluster-endpoints {} --payment sandbox --rate-limit=false --mail-dir mail {}",
        addresses.join(","),
        tls("api-shop")
    );
    let mut api = Command::new(beside("rowlock-api"));
    api.args(flags.split(' ')).args(["--seller", "Rowlock playground"]);
    api.arg("--token-key").arg(old.token_key()).arg("--ticket-key").arg(old.ticket_key());
    api.arg("--webhook-key").arg(old.webhook_key()).arg("--sandbox-ledger").arg(old.ledger());
    (terminal, nodes, Process::with_log(api.current_dir(dir), &dir.join("api.log")))
}

/// Returns the recipients of all emails to the load's buyers, in order.
fn recipients(dir: &Path) -> Vec<String> {
    let files = ["old/mail", "mail"].into_iter().flat_map(|it| fs::read_dir(dir.join(it)).unwrap());
    let files = files
        .map(|file| file.unwrap().path())
        .filter(|it| it.extension().is_some_and(|it| it == "eml"));
    let to = |mail: String| {
        Some(
            mail.lines().find_map(|line| line.strip_prefix("To: <")?.strip_suffix('>'))?.to_owned(),
        )
    };
    let all = files.filter_map(|file| to(fs::read_to_string(file).unwrap()));
    let mut all: Vec<_> = all.filter(|to| to.starts_with("buyer-")).collect();
    all.sort_unstable();
    all
}

#[tokio::test]
async fn p10_three_shards_become_twelve_under_load_and_lose_nothing() {
    let size = std::env::var("ROWLOCK_GROW_BOOKINGS").map_or(8, |it| it.parse().unwrap());
    let cluster = Playground::named("old");
    cluster.up("").exits(0);
    let Playground { grpc, http, .. } = cluster;
    let dir = &cluster.dir;
    let state = cluster.state();
    let tls = ["/tls/ca", "/tls/cert", "/tls/key"].map(|it| text(&state, it).to_owned());
    let old = Terminal::new(dir, format!("127.0.0.1:{grpc}"), tls);
    let (old_shop, new_shop) = (Shop::at([http; 2]), Shop::at([http + 1; 2]));
    let (organiser, crowd) =
        (cluster.token("organiser", "olga"), cluster.token("customer", "crowd"));
    let venue = text(&venue(&old_shop, &organiser, SEATS).await, "/id").to_owned();
    let buyers = Buyers {
        ports: [http, http + 1],
        server: Cell::new(0),
        http: http_client(),
        organiser: organiser.clone(),
        venue: venue.clone(),
        free: RefCell::default(),
        keys: Cell::new(0),
        sold: RefCell::default(),
        gap: Cell::new((Instant::now(), Duration::ZERO)),
    };
    let history = async |_| {
        for _ in 0..size / 8 {
            buyers.buy_any(&crowd, false).await;
        }
    };
    join_all((0..8).map(history)).await;

    // Each quiet event gets the same three sales: before the backup, while the new cluster follows, and afterwards.
    let anna = signed_in(&old_shop, "anna@example.org").await;
    let ben = signed_in(&old_shop, "ben@example.org").await;
    let mut ids = Vec::new();
    for who in [&anna, &ben] {
        ids.push(text(&old_shop.get("/users/me", who).await, "/id").to_owned());
    }
    let (anna_id, ben_id, mut events) = (&ids[0], &ids[1], Vec::new());
    for _ in 0..QUIET_EVENTS {
        events.push(buyers.event().await);
    }
    let sell = async |round: usize| {
        let mut sales = Vec::new();
        for (event, seats) in &events {
            buyers.sell_for_cash(event, &seats[2 * round]).await;
            let wanted = json!({"eventId": event, "seatIds": [seats[2 * round + 1]]});
            sales.push(buyers.buy(&anna, wanted).await);
        }
        sales
    };
    let float = json!({"currency": "USD", "cashFloat": 100});
    buyers.post("/shifts", &organiser, float.clone()).await;
    let early = sell(0).await;
    let count = json!({"currency": "USD", "counted": 0});
    let closed = buyers.post("/shifts/close", &organiser, count.clone()).await;
    buyers.post("/shifts", &organiser, float).await;
    let given = buyers.transfer(&early[0][1], ben_id).await;
    assert!(buyers.receipt_number(&early[1][0]).await.ends_with("-00001"));

    let is_over = Cell::new(false);
    let load = async {
        // An email takes much longer than a sale, so only some buyers get one.
        for number in (0..).take_while(|_| !is_over.get()) {
            buyers.buy_any(&crowd, number % 4 == 0).await;
            tokio::time::sleep(5 * POLL).await;
        }
    };
    let switch = async {
        old.by_the_manual("backup create --add $LOCATION").await;
        let _archiver = old.spawn("backup archive $LOCATION");
        let _feeds = old.spawn("feed archive feeds");
        let is_registered = async || {
            let all = old.run("feed consumers").await.exits(0).json();
            all.as_array().unwrap().iter().filter(|it| it["name"] == "archive").count() == 3
        };
        until("the feed archive", is_registered).await;
        let refused = old.run("backup seal $LOCATION").await.exits(1);
        refused.notes("no new cluster is ready").notes("is still selling");
        // The operator seals, and goes back.
        old.run("backup seal --no-standby $LOCATION").await.exits(0);
        old_shop.post("/shifts/close", &organiser, count.clone(), 503).await;
        old.run("status").await.exits(1).says("the cluster is sealed");
        old.by_the_manual("backup seal --undo $LOCATION").await;
        buyers.await_sales(2).await;

        let (new, nodes, api) = start_new(dir, http + 1).await;
        drop(new.standby().await);
        new.run("doctor").await.exits(1).says("take-over-unfinished");
        let standby = new.standby().await;
        // P1: both clusters would sell.
        let backup = fs::read_dir(dir.join("backups")).unwrap().map(|it| it.unwrap().path());
        let backup = backup.filter(|it| it.join("manifest.json").exists()).max().unwrap();
        for place in ["$LOCATION", backup.to_str().unwrap()] {
            let refused = new.run(&format!("backup restore {place}")).await.exits(1);
            refused.notes("a take-over into this cluster has started");
        }
        let late = sell(1).await;
        let number = buyers.receipt_number(&late[0][0]).await;
        let mut reads = vec![
            (format!("/venues/{venue}/seat-map"), &organiser),
            ("/shifts".to_owned(), &organiser),
        ];
        for who in [&anna, &ben] {
            reads.extend(["/users/me", "/users/me/bookings"].map(|path| (path.to_owned(), who)));
        }
        for (event, _) in &events {
            let parts = ["", "/seats", "/bookings", "/money", "/terms", "/refunds"];
            reads.extend(parts.map(|part| (format!("/events/{event}{part}"), &organiser)));
        }
        reads.extend(early.iter().chain(&late).map(|[held, _]| (booking(held), &anna)));
        reads.extend(
            [&early[1], &late[0]].map(|[held, _]| (format!("{}/receipts", booking(held)), &anna)),
        );
        reads.push((format!("/tickets/{}", text(&given.answer, "/ticketId")), &ben));
        let mut answers = Vec::new();
        for (path, who) in reads {
            answers.push((old_shop.get(&path, who).await, path, who.clone()));
        }
        let status = new.run("status").await.json();
        assert!(
            status["shards"].as_array().unwrap().iter().all(|it| it["leader"].is_null()),
            "{status}"
        );
        buyers.gap.set((Instant::now(), Duration::ZERO));
        let sealed = old.by_the_manual("backup seal $LOCATION").await;
        let taken = standby.finish_by(Deadline::default()).await.exits(0).json();
        assert_eq!((&sealed["unhandled"], &sealed["shards"]), (&json!({}), &taken["old_shards"]));
        buyers.await_sales(4).await;
        is_over.set(true);
        (new, (nodes, api), late, number, answers, taken)
    };
    let ((), (new, _processes, late, number, answers, taken)) =
        tokio::join!(Box::pin(load), Box::pin(switch));
    let (sold, pause) = (buyers.sold.take(), taken["pause_seconds"].as_f64().unwrap());
    let longest = buyers.gap.get().1.as_secs_f64();
    println!(
        "{} bookings; pause {pause:.1} s; buyers got no answer for {longest:.1} s",
        sold.len()
    );
    assert_eq!((taken["shards"].as_array().unwrap().len(), buyers.server.get()), (12, 1));

    for held in &sold {
        assert_eq!(new_shop.get(&booking(held), &crowd).await["status"], "CONFIRMED");
    }
    for (before, path, who) in answers {
        assert_eq!(new_shop.get(&path, &who).await, before, "{path}");
    }
    // P6: the old server can read no booking to act on at the payment provider.
    let (status, _) = old_shop.call(Method::GET, &booking(&sold[0]), &crowd, Value::Null).await;
    assert_eq!(status, 503);
    for request in [&early[1][1], &late[1][1], &closed, &given] {
        assert_eq!(buyers.send(request).await, request.answer, "{}", request.path);
    }
    for [held, _] in early.iter().chain(&late) {
        assert_eq!(buyers.send(held).await["bookingId"], held.answer["bookingId"]);
    }

    let last = sell(2).await;
    assert!(number.ends_with("-00002"), "{number}");
    assert_eq!(buyers.receipt_number(&last[0][0]).await, number.replace("-00002", "-00003"));
    let shift = buyers.post("/shifts/close", &organiser, count.clone()).await.answer;
    assert_eq!(
        (&closed.answer["sales"], &shift["sales"]),
        (&json!(QUIET_EVENTS), &json!(2 * QUIET_EVENTS))
    );
    assert_eq!(shift["cash"].as_f64(), closed.answer["cash"].as_f64().map(|cash| 2.0 * cash));
    // Only the lists' own rows show tickets that came from others, or left.
    let has = async |paid: &Acknowledged| {
        let list = new_shop.get("/users/me/bookings", &ben).await;
        list.to_string().contains(text(&paid.answer, "/bookingId"))
    };
    assert!(has(&early[0][1]).await);
    let back = format!("/tickets/{}/transfer", text(&given.answer, "/ticketId"));
    buyers.post(&back, &ben, json!({"userId": anna_id})).await;
    buyers.transfer(&early[2][1], ben_id).await;
    until("Ben's list", async || !has(&early[0][1]).await && has(&early[2][1]).await).await;
    let mut addresses: Vec<_> =
        sold.iter().filter_map(|held| held.body["buyer"]["email"].as_str()).collect();
    addresses.sort_unstable();
    until("all emails", async || recipients(dir).len() >= addresses.len()).await;
    assert_eq!(recipients(dir), addresses);
    let log = fs::read_to_string(dir.join("api.log")).unwrap();
    // The seal does not wait for the reconciler, which reads the state in any case.
    let has_reloaded =
        |line: &str| line.contains("reloading the state") && !line.contains("api-reconciler");
    assert!(!log.contains("ERROR") && !log.lines().any(has_reloaded), "{log}");
    for (event, _) in &events {
        let audit = new.run(&format!("audit verify {event} --from feeds")).await.exits(0).json();
        assert_eq!((&audit["matches"], &audit["unchecked"]), (&json!(true), &json!(0)), "{audit}");
    }
    assert_eq!(new.by_the_manual("verify").await["ok"], true);
    new.by_the_manual("backup create --add $LOCATION").await;

    // A forgotten API server sells nothing, also after its nodes have restarted.
    for node in 1..=3 {
        let pid = cluster.pid(node).as_raw();
        cluster.kill(node);
        let restart = format!("playground restart-node --node {node}");
        until("a restart", async || cluster.json(&restart)["pid"] != pid).await;
    }
    old.run("feed consumers").await.exits(0);
    old_shop.post("/shifts/close", &organiser, count, 503).await;
    let doctor = old.run("doctor").await.exits(1).json();
    assert!(
        doctor["findings"].as_array().unwrap().iter().any(|it| it["kind"] == "sealed"),
        "{doctor}"
    );
    old.run("backup seal --undo $LOCATION").await.exits(1).notes("has taken over");
    let sealed = old.run("backup seal $LOCATION").await.exits(0).json();
    assert_eq!(sealed["shards"], taken["old_shards"]);
    let again = new.by_the_manual("backup restore --take-over $LOCATION").await;
    assert_eq!(again["pause_seconds"], taken["pause_seconds"]);
}
