//! The door's page in a real browser: a camera that sees tickets, and a network that is lost.

use std::io::Write as _;
use std::path::Path;

use axum::http::Method;
use qrcode::{Color, EcLevel, QrCode};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::browser::{Browser, Screen};
use crate::harness::Server;

/// Width and height of the film's frames, and frames per second.
const EDGE: usize = 400;
const A_SECOND: usize = 5;

/// Writes a film in which a code is held before the camera.
fn film(path: &Path, code: &str) {
    let code = QrCode::with_error_correction_level(code, EcLevel::M).unwrap();
    let (squares, width) = (code.to_colors(), code.width());
    let size = EDGE / (width + 8);
    let margin = (EDGE - width * size) / 2;
    let mut picture = vec![235; EDGE * EDGE];
    for (place, _) in squares.iter().enumerate().filter(|(_, it)| **it == Color::Dark) {
        let (left, top) = (margin + place % width * size, margin + place / width * size);
        for line in top..top + size {
            picture[line * EDGE + left..line * EDGE + left + size].fill(16);
        }
    }
    let mut film = std::io::BufWriter::new(std::fs::File::create(path).unwrap());
    writeln!(film, "YUV4MPEG2 W{EDGE} H{EDGE} F{A_SECOND}:1 Ip A1:1 C420").unwrap();
    // Long enough that a code that comes again is another scan.
    for (picture, seconds) in [(vec![200; EDGE * EDGE], 3), (picture, 2)] {
        for _ in 0..seconds * A_SECOND {
            film.write_all(b"FRAME\n").unwrap();
            film.write_all(&picture).unwrap();
            film.write_all(&vec![128; EDGE * EDGE / 2]).unwrap();
        }
    }
}

/// A network between a browser and a server. While it is down, connections hang instead of failing.
struct Network {
    url: String,
    works: watch::Sender<bool>,
}

impl Network {
    async fn to(server: &str) -> Self {
        let server = server.trim_start_matches("http://").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (works, seen) = watch::channel(true);
        tokio::spawn(async move {
            while let Ok((browser, _)) = listener.accept().await {
                tokio::spawn(carry(browser, server.clone(), seen.clone()));
            }
        });
        Self { url, works }
    }
}

async fn carry(mut browser: TcpStream, server: String, mut works: watch::Receiver<bool>) {
    if *works.borrow_and_update() {
        let mut server = TcpStream::connect(server).await.unwrap();
        tokio::select! {
            _ = tokio::io::copy_bidirectional(&mut browser, &mut server) => return,
            lost = works.wait_for(|works| !works) => { lost.unwrap(); }
        }
    }
    // Held open in silence until there is a network again.
    works.wait_for(|works| *works).await.ok();
}

#[tokio::test]
async fn p7_a_door_scans_goes_offline_and_sends_later() {
    let server = Server::new();
    let event = server.event().await;
    let booked = server.book(&event, "alice").await;
    let paid = server.pay(&booked, "alice").await;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ticket.y4m");
    film(&path, paid.text_at("/tickets/1/code"));
    let network = Network::to(&server.serve().await).await;
    let film = format!("--use-file-for-fake-video-capture={}", path.display());
    let options = ["--use-fake-device-for-media-stream", &film];
    let mut phone = Browser::with(Screen::Phone, &options).await;
    let key = server.token_of("door");
    phone.open(&format!("{}/door/#key={key}&event={event}&door=North", network.url)).await;
    phone.see("Dvořák: New World").await;
    phone.check("door-choose").await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;

    // One ticket is admitted by the server.
    phone.type_keys(&format!("{}\r", paid.text_at("/tickets/0/code"))).await;
    phone.see("Come in").await;
    phone.check("door-come-in").await;
    let path = format!("/events/{event}/admissions");
    let counts = server.get(&path, "door").await;
    assert_eq!(counts.at("/doors"), &json!([{"door": "North", "admitted": 1}]), "{}", counts.text);

    // The other one is admitted by the phone alone, which gets no answer.
    network.works.send_replace(false);
    phone.allow("videoCapture").await;
    phone.click("Start the camera").await;
    phone.see("Checked by this phone").await;
    phone.check("door-come-in-offline").await;
    phone.see("1 scan not sent").await;
    phone.check("door-offline").await;
    // The film begins again.
    phone.see("Already in").await;
    phone.check("door-already-in").await;
    assert_eq!(server.get(&path, "door").await.at("/admitted"), 1);

    // The scan is sent once the network is back, and counts once.
    network.works.send_replace(true);
    let counts = server.until_as(&path, "door", |reply| reply.at("/admitted") == 2).await;
    assert_eq!(counts.at("/doors"), &json!([{"door": "North", "admitted": 2}]), "{}", counts.text);
    phone.see("2 of 2 are in").await;
}

#[tokio::test]
async fn door_admits_by_keyboard_scanner_and_by_name() {
    let server = Server::new();
    let event = server.event().await;
    server.add_user("alice").await;
    let booked = server.book(&event, "alice").await;
    let paid = server.pay(&booked, "alice").await;
    let url = server.serve().await;
    let mut desk = Browser::start(Screen::Desktop).await;
    let key = server.token_of("door");
    desk.open(&format!("{url}/door/#key={key}&event={event}&door=North")).await;
    // The button moves down when the event is there.
    desk.see("Dvořák: New World").await;
    desk.click("Start scanning").await;
    desk.see("0 of 2 are in").await;
    desk.check("door-scanning").await;
    // Typing works wherever the focus is.
    let code = paid.text_at("/tickets/0/code");
    desk.type_keys(&format!("{code}\r")).await;
    desk.see("BALCONY · row A · seat 1").await;
    desk.type_keys(&format!("{code}\r")).await;
    desk.see("Already in").await;
    desk.see("· North").await;
    desk.click("Next").await;

    desk.type_keys("alice").await;
    desk.see("row A · seat 2").await;
    desk.check("door-search").await;
    desk.click("Let in").await;
    desk.see("Come in").await;
    let path = format!("/events/{event}/admissions");
    server.until_as(&path, "door", |reply| reply.at("/admitted") == 2).await;
    // A mistake is taken back.
    desk.click("Undo").await;
    server.until_as(&path, "door", |reply| reply.at("/admitted") == 1).await;

    // The browser closes the page's storage. The next scan still has a verdict.
    let close = "new Promise((done) => { \
                 indexedDB.deleteDatabase('rowlock-door').onsuccess = () => done(true); })";
    assert_eq!(desk.run(close).await, true);
    desk.type_keys(&format!("{code}\r")).await;
    desk.see("Already in").await;
}

/// A page with the tickets of one booking shows all their codes.
#[tokio::test]
async fn of_two_codes_in_the_picture_the_middle_one_is_scanned() {
    let server = Server::new();
    let event = server.event().await;
    let booked = server.book(&event, "alice").await;
    let paid = server.pay(&booked, "alice").await;
    let url = server.serve().await;
    let mut phone = Browser::with(Screen::Phone, &["--use-fake-device-for-media-stream"]).await;
    let key = server.token_of("door");
    phone.open(&format!("{url}/door/#key={key}&event={event}&door=North")).await;
    phone.see("Dvořák: New World").await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;
    // Stands for the decoder that browsers on phones have.
    let codes = json!([paid.at("/tickets/0/code"), paid.at("/tickets/1/code")]);
    let decoder = format!(
        "globalThis.BarcodeDetector = class {{ \
         static getSupportedFormats = async () => ['qr_code']; \
         detect = async ({{ videoWidth: width, videoHeight: height }}) => \
         {codes}.map((rawValue, place) => ({{ \
         rawValue, boundingBox: {{ x: 100 - 100 * place, y: 0, width, height }} }})); }}; 0"
    );
    phone.run(&decoder).await;
    phone.allow("videoCapture").await;
    phone.click("Start the camera").await;
    phone.see("row A · seat 2").await;
    // Many more pictures show both.
    phone.run("new Promise((done) => setTimeout(done, 1000))").await;
    let counts = server.get(&format!("/events/{event}/admissions"), "door").await;
    assert_eq!(counts.at("/admitted"), 1, "{}", counts.text);
}

#[tokio::test]
async fn offline_door_knows_from_door_list_who_left_by_another_door() {
    let server = Server::new();
    let event = server.event().await;
    let booked = server.book(&event, "alice").await;
    let paid = server.pay(&booked, "alice").await;
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    let key = server.token_of("door");
    phone.open(&format!("{}/door/#key={key}&event={event}&door=North", network.url)).await;
    phone.see("Dvořák: New World").await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;
    let code = paid.text_at("/tickets/0/code");
    phone.type_keys(&format!("{code}\r")).await;
    phone.see("Come in").await;
    let body = json!({"code": code, "door": "South", "eventId": event});
    let left = server.post("/tickets/leave", "door", body).await;
    assert_eq!(left.status, 200, "{}", left.text);
    phone.click("Dvořák: New World").await;
    phone.click("Update the list").await;
    phone.see("The list is up to date.").await;

    network.works.send_replace(false);
    phone.type_keys(&format!("{code}\r")).await;
    phone.see("Checked by this phone").await;
    phone.see("Come in").await;
}

#[tokio::test]
async fn door_page_shows_expected_visitors() {
    let server = Server::new();
    let event = server.event().await;
    server.add_user("alice").await;
    let booked = server.book(&event, "alice").await;
    let path = format!("/events/{event}/door-list");
    assert_eq!(server.get(&path, "door").await.at("/tickets"), &json!([]));
    let paid = server.pay(&booked, "alice").await;
    let body = json!({"ticketId": paid.text_at("/tickets/0/ticketId"), "door": "North"});
    assert_eq!(server.post("/tickets/redeem", "door", body).await.status, 200);
    let list = server.get(&path, "door").await;
    assert_eq!(list.at("/acceptsTestTickets"), true);
    let [first, second] = [0, 1].map(|place| list.at(&format!("/tickets/{place}")).clone());
    assert_eq!((&first["name"], &first["status"]), (&json!("alice@…"), &json!("REDEEMED")));
    assert_eq!((&first["door"], &second["status"]), (&json!("North"), &json!("VALID")));
    assert_eq!(first["bookingReference"], *paid.at("/bookingReference"));
    server.call(Method::GET, &path, "alice", "", None).await.problem(403, "not-allowed");
    server.get(&format!("{path}?cursor=x"), "door").await.problem(422, "invalid");
}
