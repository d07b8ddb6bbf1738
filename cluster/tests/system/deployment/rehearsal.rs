//! Rehearses a restore beside a cluster that still sells.

use std::io::ErrorKind;
use std::net::TcpListener;

use reqwest::Method;
use rowlock_client::tls::{Files, Tls};
use rowlock_client::types::ShardId;
use rowlock_testing::{Output, Process, eventually, ports, until};
use serde_json::{Value, json};

use super::init::{buy, download, open_link, poster};
use crate::support::host::Host;
use crate::support::playground::connect;
use crate::support::shop::{Shop, text, venue};
use crate::support::{http_client, is_ready};

/// The services end before their directory is deleted.
struct Machine {
    services: Vec<Process>,
    host: Host,
    /// The API server's port. The node has the next one.
    port: u16,
}

impl Machine {
    /// Writes a cluster file. Those of all machines differ only in their ports and in `[install]`.
    fn new(shared: &Host) -> Self {
        let (host, port) = (Host::new(), ports::reserve(4));
        let (node, node_metrics, api_metrics) = (port + 1, port + 2, port + 3);
        let shared = shared.path("shared");
        let shared = shared.display();
        host.write_cluster_file(&format!(
            "name = 'shop'
            [[machines]]
            name = 'a'
            address = '127.0.0.1'
            runs = ['node', 'api', 'backup']
            api-port = {port}
            node-port = {node}
            node-metrics-port = {node_metrics}
            api-metrics-port = {api_metrics}
            [backup]
            location = '{shared}/backups'
            [api]
            payment = 'sandbox'
            sandbox-ledger = '{shared}/payments/ledger.jsonl'
            pictures = '{shared}/pictures'
            mail-dir = '{shared}/mail'
            webhook-anywhere = true"
        ));
        Self { services: Vec::new(), host, port }
    }

    fn install(&mut self, folder: &str) {
        self.host.run(&format!("{folder}/machines/a/install")).exits(0);
        self.services = self.host.enabled().iter().map(|unit| self.host.start(unit, "")).collect();
    }

    fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    async fn shop(&self) -> Shop {
        until("the API server", async || is_ready(self.port).await).await;
        Shop::at([self.port; 2])
    }

    fn token(&self, context: &str) -> String {
        let line = format!("rowctl token --context {context} --role organiser --subject olga");
        self.host.run(&line).exits(0).stdout.trim().to_owned()
    }
}

/// Publishes an event with a poster. Returns its id, its organisation's id, and the poster's path.
async fn publish(real: &Machine, shop: &Shop, olga: &str) -> (String, String, String) {
    let hall = shop.post("/organisations", olga, json!({"name": "Hall"}), 201).await;
    let hall = text(&hall, "/id").to_owned();

    let upload =
        http_client().post(format!("{}/api/v1/pictures?organisationId={hall}", real.url()));
    let upload = upload.bearer_auth(olga).header("content-type", "image/png").body(poster());
    let picture: Value = upload.send().await.unwrap().json().await.unwrap();
    let path = format!("/pictures/{}", text(&picture, "/url").rsplit('/').next().unwrap());

    let event = json!({
        "name": "Tosca", "description": "An opera", "category": "opera", "organisationId": hall,
        "venueId": venue(shop, olga, 4).await["id"], "date": "2099-12-15T19:00:00Z", "imageUrl": picture["url"],
        "saleStartDate": "2020-01-01T00:00:00Z", "currency": "USD", "prices": {"Stalls": 80},
    });
    let event = text(&shop.post("/events", olga, event, 201).await, "/id").to_owned();
    shop.post(&format!("/events/{event}/publish"), olga, Value::Null, 200).await;
    (event, hall, path)
}

/// Leaves the consumer of servers that take real payments, for which a restored cluster would wait.
async fn pretend_real_provider(real: &Machine) {
    let file = |name: &str| real.host.path(&format!("shop/certs/{name}"));
    let files = Files {
        ca: file("ca.crt"),
        cert: file("operator-admin.crt"),
        key: file("operator-admin.key"),
    };
    let client =
        connect(format!("127.0.0.1:{}", real.port + 1), Some(Tls::open(files).unwrap())).await;
    client.register_consumer(ShardId(0), "api-reconciler.stripe", None).await.unwrap();
}

#[tokio::test]
async fn rehearsal_sells_and_admits_without_touching_the_real_cluster() {
    let store = Host::new();
    let (mut real, mut copy) = (Machine::new(&store), Machine::new(&store));
    real.host.run("rowctl cluster init").exits(0);
    real.install("shop");

    let (real_shop, real_token) = (real.shop().await, real.token("shop"));
    let (event, hall, poster) = publish(&real, &real_shop, &real_token).await;
    let seats = real_shop.seats(&event).await;
    let (order, code) = buy(&real_shop, &event, &seats[0]).await;

    // The real cluster sends nothing of this type, so any call comes from the copy.
    let receiver = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", receiver.local_addr().unwrap());
    let webhook = json!({"url": url, "types": ["ticket.redeemed"]});
    real_shop.post(&format!("/organisations/{hall}/webhooks"), &real_token, webhook, 201).await;
    pretend_real_provider(&real).await;
    real.host.run("rowctl backup create --yes").exits(0);

    copy.host.write("backup.key", &real.host.read("shop/backup.key"));
    let rehearse = "rowctl cluster init --restore --rehearsal --identity backup.key";
    copy.host.write("real.toml", &real.host.read("cluster.toml"));
    copy.host.run(&format!("{rehearse} real.toml")).exits(1).notes("belongs to the real cluster");
    copy.host.run(rehearse).exits(0);
    copy.install("shop-rehearsal");
    assert_eq!(copy.services.len(), 2);
    let restored = copy.host.run("shop-rehearsal/restore").exits(0).says("The rehearsal serves");
    assert!(copy.host.path("shop-rehearsal/restore.done").exists());
    assert!(!restored.stderr.contains("sell the same seats"), "{restored}");

    // The copy lacks this sale.
    buy(&real_shop, &event, &seats[1]).await;
    let ledger = store.read("shared/payments/ledger.jsonl");

    // The copy shows that the backup can be restored.
    let (shop, token) = (copy.shop().await, copy.token("shop-rehearsal"));
    assert!(open_link(&copy.url(), text(&order, "/orderToken")).await.contains("Tosca"));
    let [shown, original] = [&copy, &real].map(|it| format!("{}{poster}", it.url()));
    assert_eq!(download(&shown).await, download(&original).await);
    let (_, test_code) = buy(&shop, &event, &seats[2]).await;

    // The copy reports no missing provider, lost sales or missing backups.
    let run = |line: &str| copy.host.run(&format!("rowctl --context shop-rehearsal {line}"));
    run("lost-sale search --since 2020-01-01T00:00:00Z").exits(0);
    eventually(|| run("lost-sale list"), Output::is_success);
    let doctor = eventually(|| run("doctor"), Output::is_success).says("is a rehearsal");
    for kind in ["lost-sales", "no-recent-backup", "restored-ticket-keys"] {
        assert!(!doctor.stdout.contains(kind), "{doctor}");
    }

    shop.post("/tickets/redeem", &token, json!({"code": code, "door": "North"}), 200).await;

    // Nothing that it signs or sends reaches the real shop.
    let scan = json!({"code": test_code, "door": "North"});
    assert!(
        !real_shop.call(Method::POST, "/tickets/redeem", &real_token, scan).await.0.is_success()
    );
    let (status, _) =
        real_shop.call(Method::POST, "/organisations", &token, json!({"name": "Other"})).await;
    assert_eq!(status, 401);
    eventually(
        || copy.host.run("grep -r ticket.redeemed var/rehearsal-*/webhooks"),
        Output::is_success,
    );
    receiver.set_nonblocking(true).unwrap();
    assert_eq!(receiver.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    assert_eq!(store.read("shared/payments/ledger.jsonl"), ledger);
    for kind in ["ticket", "webhook"] {
        copy.host.write("secret", &real.host.read(&format!("shop/keys/{kind}.key")));
        copy.host.run("grep -rFf secret shop-rehearsal etc").exits(1);
    }

    // The location knows no successor, so the real cluster raises no alarm.
    let record: Value =
        serde_json::from_str(&copy.host.read("shop-rehearsal/cluster.json")).unwrap();
    let id = text(&record, "/cluster");
    store.run(&format!("find shared | grep {id}")).exits(1);
    real.host.run("rowctl backup create --yes").exits(0);
    eventually(|| real.host.run("rowctl doctor"), Output::is_success);
}
