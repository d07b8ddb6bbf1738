//! Installs a cluster by the manual, destroys it, and recovers it from the bucket by the manual.

use std::collections::BTreeMap;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use jiff::Timestamp;
use rowlock_testing::{Output, PATIENCE, Process, eventually, ports};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use crate::support::host::{Host, manual};
use crate::support::shop::{Shop, text, venue};
use crate::support::{http_client, is_ready};

/// The services end before their directory is deleted.
struct Site {
    services: Vec<(String, Process)>,
    host: Host,
}

impl Site {
    /// Follows a section of the manual, which may have `commands_max` commands. The programs are there already.
    async fn by_manual(
        host: Host,
        heading: &str,
        commands_max: usize,
        file: &str,
        apis: [u16; 2],
    ) -> Self {
        let (commands, mut services) = (manual(heading, "sh"), Vec::new());
        assert!(commands.lines().count() <= commands_max && !commands.contains([';', '&', '|']));
        for line in commands.lines().filter(|it| !it.starts_with("sudo apt install")) {
            if line.starts_with("editor cluster.toml") {
                host.write_cluster_file(file);
            } else if line.ends_with("for each machine") {
                for machine in ["/a/", "/b/", "/c/"] {
                    host.run(&line.replace("/a/", machine).replace("10.0.0.1", "mock")).exits(0);
                }
                services
                    .extend(host.enabled().into_iter().map(|it| (it.clone(), host.start(&it, ""))));
            } else if line.starts_with("rowctl doctor") {
                eventually(|| host.run(line), Output::is_success);
            } else {
                host.run(line).exits(0);
            }
        }
        assert_eq!(services.len(), 6);
        let mut site = Self { services, host };
        for (unit, port) in ["api-a", "api-b"].into_iter().zip(apis) {
            site.service(unit).until(async |_| is_ready(port).await).await;
        }
        site.service("backup").until(async |it| it.text().contains("made a backup")).await;
        site
    }

    fn service(&mut self, name: &str) -> &mut Process {
        &mut self.services.iter_mut().find(|(unit, _)| unit.contains(name)).unwrap().1
    }
}

/// The key that `.ci/servers/s3-server` has for API servers.
pub(super) const SECOND_S3_KEY: &str = "GKaaaaaaaaaaaaaaaaaaaaaaaa";

/// Returns the manual's file with this host's addresses and the bucket's variables.
fn cluster_file(port: u16, variables: &str) -> String {
    let mut file: toml::Table = manual("A cluster with systemd", "toml").parse().unwrap();
    for (index, machine) in (0..).zip(file["machines"].as_array_mut().unwrap()) {
        let machine = machine.as_table_mut().unwrap();
        machine["address"] = "127.0.0.1".into();
        let ports =
            [("node-port", 2), ("node-metrics-port", 5), ("api-port", 0), ("api-metrics-port", 10)];
        for (name, offset) in ports.into_iter().take(if index < 2 { 4 } else { 2 }) {
            machine.insert(name.to_owned(), i64::from(port + offset + index).into());
        }
    }
    let variables: BTreeMap<_, _> = variables.lines().filter_map(|it| it.split_once('=')).collect();
    file["backup"]["env"] = variables.clone().into();
    file["api"]["env"] = variables.into();
    file["api"]["env"]["AWS_ACCESS_KEY_ID"] = SECOND_S3_KEY.into();
    file["api"]["public-url"] = format!("http://127.0.0.1:{port}").into();
    file["api"].as_table_mut().unwrap().insert("webhook-anywhere".to_owned(), true.into());
    file.to_string()
}

pub(super) fn poster() -> Vec<u8> {
    let mut file = Vec::new();
    let mut writer = png::Encoder::new(&mut file, 16, 16).write_header().unwrap();
    writer.write_image_data(&Vec::from_iter(0..=255)).unwrap();
    writer.finish().unwrap();
    file
}

pub(super) async fn download(url: &str) -> bytes::Bytes {
    let reply = http_client().get(url).send().await.unwrap();
    reply.error_for_status().unwrap().bytes().await.unwrap()
}

/// Buys a seat as a guest. Returns the hold, and the ticket's code.
pub(super) async fn buy(shop: &Shop, event: &str, seat: &str) -> (Value, String) {
    let buyer = json!({"email": "guest@example.org", "name": "Gil"});
    let held = shop
        .post("/bookings", "", json!({"eventId": event, "seatIds": [seat], "buyer": buyer}), 201)
        .await;
    let (pay, token) =
        (format!("/bookings/{}/payment", text(&held, "/bookingId")), text(&held, "/orderToken"));
    let paid =
        shop.post(&pay, token, json!({"paymentMethodId": "pm_card_visa", "amount": 80}), 200).await;
    let ticket = shop.get(&format!("/tickets/{}", text(&paid, "/tickets/0/ticketId")), token).await;
    (held, text(&ticket, "/code").to_owned())
}

/// Opens the link of a guest's email as a browser does, and returns the page.
pub(super) async fn open_link(server: &str, token: &str) -> String {
    let browser = rowlock_cluster_base::socket::http().redirect(reqwest::redirect::Policy::none());
    let browser = browser.build().unwrap();
    let reply = browser.get(format!("{server}/orders/{token}")).send().await.unwrap();
    let cookies = reply.headers().get_all("set-cookie").iter();
    let cookies: Vec<_> = cookies.filter_map(|it| it.to_str().unwrap().split(';').next()).collect();
    let page = browser.get(format!("{server}{}", reply.headers()["location"].to_str().unwrap()));
    let page = page.header("cookie", cookies.join("; ")).send().await.unwrap();
    page.error_for_status().unwrap().text().await.unwrap()
}

/// Receives webhooks until one names the booking, and checks their signatures.
async fn receive_webhook(listener: &TcpListener, secret: &str, booking: &Value) {
    let key = STANDARD.decode(secret.strip_prefix("whsec_").unwrap()).unwrap();
    let mut body = String::new();
    while !body.contains(text(booking, "/bookingId")) {
        let accepted = tokio::time::timeout(PATIENCE, listener.accept()).await;
        let (mut stream, mut head) = (BufReader::new(accepted.unwrap().unwrap().0), String::new());
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        let headers: BTreeMap<_, _> = head.lines().filter_map(|it| it.split_once(": ")).collect();
        body.clear();
        let length = headers["content-length"].parse().unwrap();
        (&mut stream).take(length).read_to_string(&mut body).await.unwrap();
        stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").await.unwrap();
        let signed = format!("{}.{}.{body}", headers["webhook-id"], headers["webhook-timestamp"]);
        let mac = Hmac::<sha2::Sha256>::new_from_slice(&key).unwrap().chain_update(signed);
        let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
        assert_eq!(headers["webhook-signature"], expected);
    }
}

fn check_pictures_in_directory(file: &str, key: &str, picture: &str) {
    let host = Host::new();
    host.write("key", key);
    host.write_cluster_file(
        &file.replace("[api]", &format!("[api]\npictures = '{}'", host.path("shared").display())),
    );
    host.run("rowctl cluster init --restore --identity key; shop/machines/a/install").exits(0);
    assert!(host.path("shared").join(picture).is_file());
}

fn replace_third_node(mut site: Site, file: &str) {
    const UNIT: &str = "rowlock-node-c.service";
    site.services.retain(|(unit, _)| unit != UNIT);
    site.host.write_cluster_file(&file.replace("name = \"c\"", "name = 'c'\nnode = 4"));
    // The machine still answers, so its backup service keeps its certificate.
    eventually(|| site.host.run("rowctl node replace 3 --yes"), Output::is_success)
        .says("rowctl cluster apply --context shop")
        .notes("Revoked: node/3.")
        .notes("rowctl cert revoke --machine c --context shop");
    site.host.run("rm -r var/machine-c; rowctl cluster init; restored/machines/c/install").exits(0);
    site.host.start(UNIT, "").ready(|_| site.host.run("rowctl status").is_success());
}

#[tokio::test]
async fn cluster_from_the_manual_comes_back_from_its_bucket_and_key() {
    let (store, port) = (tempfile::tempdir().unwrap(), ports::reserve(12));
    let mut garage = Command::new("../.ci/servers/s3-server");
    let mut garage = Process::start(garage.arg(store.path()).arg((port + 8).to_string()));
    let variables = garage.ready(|it| it.stdout.ends_with("\n\n")).stdout;
    let (file, apis) = (cluster_file(port, &variables), [port, port + 1]);
    let (shop, server) = (Shop::at(apis), format!("http://127.0.0.1:{port}"));
    let old = Site::by_manual(Host::new(), "A cluster with systemd", 10, &file, apis).await;

    // All of this happens after the only full backup.
    let token = old.host.run("rowctl token --context shop --role organiser --subject olga");
    let olga = token.stdout.trim();
    let hall = shop.post("/organisations", olga, json!({"name": "Hall"}), 201).await;
    let (hall, receiver) = (text(&hall, "/id"), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let webhook = json!({"url": format!("http://{}/", receiver.local_addr().unwrap()), "types": ["booking.confirmed"]});
    let webhook = shop.post(&format!("/organisations/{hall}/webhooks"), olga, webhook, 201).await;
    let upload = http_client().post(format!("{server}/api/v1/pictures?organisationId={hall}"));
    let upload = upload.bearer_auth(olga).header("content-type", "image/png").body(poster());
    let picture: Value = upload.send().await.unwrap().json().await.unwrap();
    let name = text(&picture, "/url").rsplit('/').next().unwrap();
    let shown = download(text(&picture, "/url")).await;
    let event = json!({
        "name": "Tosca", "description": "An opera", "category": "opera", "organisationId": hall,
        "venueId": venue(&shop, olga, 4).await["id"], "date": "2099-12-15T19:00:00Z", "imageUrl": picture["url"],
        "saleStartDate": "2020-01-01T00:00:00Z", "currency": "USD", "prices": {"Stalls": 80},
    });
    let event = shop.post("/events", olga, event, 201).await;
    let event = text(&event, "/id");
    shop.post(&format!("/events/{event}/publish"), olga, Value::Null, 200).await;
    let seats = shop.seats(event).await;
    let (order, code) = buy(&shop, event, &seats[0]).await;
    let sold = Timestamp::now();
    receive_webhook(&receiver, text(&webhook, "/secret"), &order).await;
    let list = format!("set -a\n{variables}rowctl backup list s3://backups/shop --output json");
    eventually(
        || old.host.run(&list).json(),
        |listed| {
            listed["restorable"][0]["until"]
                .as_str()
                .is_some_and(|it| it.parse::<Timestamp>().unwrap() >= sold)
        },
    );
    let unpack = format!(
        "set -a\n{variables}rowctl backup unpack s3://backups/shop --identity shop/backup.key --pictures-to saved
        test -f saved/{name}"
    );
    eventually(|| old.host.run(&unpack), Output::is_success);

    let host = Host::new();
    host.write("backup.key", &old.host.read("shop/backup.key"));
    drop(old);
    host.write_cluster_file(&file);
    host.run("rowctl cluster init").exits(1).notes("has backups of cluster");
    host.run("rowctl cluster init --dir second --new-cluster; rowctl context delete shop")
        .exits(0)
        .notes("a location of its own");
    host.run("rowctl cluster init --restore").exits(1).notes("--identity");
    host.run("rowctl backup keygen other; rowctl cluster init --restore --identity other")
        .exits(1)
        .notes("wrong key");
    host.write_cluster_file(&format!("shards = 2\n{file}"));
    host.run("rowctl cluster init --restore --identity backup.key").exits(1).notes("has 3 shards");
    check_pictures_in_directory(&file, &host.read("backup.key"), name);
    // The old pictures have survived in the bucket. With another place, they must come from the backups.
    let file = file.replace("[api]", "[api]\npictures = 's3://backups/new pictures $HOME'");
    let new = Site::by_manual(host, "Recovering from the bucket", 5, &file, apis).await;

    let page = open_link(&server, text(&order, "/orderToken")).await;
    assert!(page.contains("Tosca") && page.contains("BKG-"), "{page}");
    shop.post("/tickets/redeem", olga, json!({"code": code, "door": "North"}), 200).await;
    let restored = shop.get(&format!("/events/{event}"), "").await;
    assert_eq!(download(text(&restored, "/imageUrl")).await, shown);
    let (next, _) = buy(&shop, event, &seats[1]).await;
    receive_webhook(&receiver, text(&webhook, "/secret"), &next).await;
    eventually(|| new.host.run("rowctl doctor"), Output::is_success);
    new.host.run("grep -r AGE-SECRET-KEY restored etc").exits(1);
    new.host.run("grep -qFf restored/backup.key.pub backup.key").exits(0);
    new.host
        .run("restored/restore --take-over --from-cluster none")
        .exits(1)
        .notes("keys and shards");
    replace_third_node(new, &file);
}
