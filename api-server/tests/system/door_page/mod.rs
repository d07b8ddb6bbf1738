//! The door's page in a real browser: a camera that sees tickets, and a network that is lost.

mod answers;
mod uploads;
mod verdicts;

use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use qrcode::{Color, EcLevel, QrCode};
use serde_json::json;
use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::browser::{Browser, Screen};
use crate::harness::{Reply, Server, listen};
use crate::support::door_links::House;
use crate::support::live_provider::Live;
use crate::support::orders::{NAMES, SEARCHES};
use crate::support::seasons::Season;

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
        let (listener, url) = listen().await;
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

/// Opens the page of the north door at `url`, up to the choice of the event.
async fn open_door(page: &mut Browser, server: &Server, url: &str, event: &str) {
    let key = server.token_of("door");
    page.open(&format!("{url}/door/#key={key}&event={event}&door=North")).await;
    page.see("Dvořák: New World").await;
}

#[tokio::test]
async fn p7_a_door_scans_goes_offline_and_sends_later() {
    let (server, event) = Server::with_event().await;
    let paid = server.buy(&event, "alice").await;
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("ticket.y4m");
    film(&path, paid.text_at("/tickets/1/code"));
    let network = Network::to(&server.serve().await).await;
    let film = format!("--use-file-for-fake-video-capture={}", path.display());
    let options = ["--use-fake-device-for-media-stream", &film];
    let mut phone = Browser::with(Screen::Phone, &options).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.check("door-choose").await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;

    // One ticket is admitted by the server.
    phone.type_keys(&format!("{}\r", paid.text_at("/tickets/0/code"))).await;
    phone.see("Come in").await;
    phone.check("door-come-in").await;
    let path = format!("/events/{event}/admissions");
    http!(server, "door" GET path => .doors == [{"door": "North", "admitted": 1, "inside": 1}]);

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
    http!(server, "door" GET path => .admitted == 1);

    // The scan is sent once the network is back, and counts once.
    network.works.send_replace(true);
    check!(server.until_as(&path, "door", |reply| reply.at("/admitted") == 2).await
        => .doors == [{"door": "North", "admitted": 2, "inside": 2}]);
    phone.see("2 of 2 are in").await;
}

#[tokio::test]
async fn p7_offline_door_refuses_what_the_server_has_refused_also_after_a_reload() {
    let (server, event) = Server::with_event().await;
    let paid = server.buy(&event, "alice").await;
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;

    // The phone's list has both tickets as valid.
    let [used, refunded] = [0, 1].map(|place| paid.text_at(&format!("/tickets/{place}/code")));
    let south = json!({"code": used, "door": "South", "eventId": event});
    http!(server, "door" POST "/tickets/redeem" with south => 200);
    http!(server, "door" POST "/tickets/redeem" with south => 409, .ticketId == paid.at("/tickets/0/ticketId"));
    http!(server, "organiser" POST "/bookings/{paid}/refund" {"places": [1], "reason": "ill"} => 200);

    let scan_both = async |phone: &mut Browser| {
        for (code, verdict) in [(used, "Already in"), (refunded, "Not valid")] {
            phone.type_keys(&format!("{code}\r")).await;
            phone.see(verdict).await;
            phone.click("Next").await;
        }
    };
    scan_both(&mut phone).await;

    network.works.send_replace(false);
    phone.run("dispatchEvent(new Event('offline'))").await;
    scan_both(&mut phone).await;

    phone.reload().await;
    phone.see("are in").await;
    phone.run("dispatchEvent(new Event('offline'))").await;
    scan_both(&mut phone).await;
}

#[tokio::test]
async fn door_admits_by_keyboard_scanner_and_by_name() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    let paid = server.buy(&event, "alice").await;
    let mut desk = Browser::start(Screen::Desktop).await;
    open_door(&mut desk, &server, &server.serve().await, &event).await;
    desk.click("Start scanning").await;
    desk.see("0 of 2 are in").await;
    desk.check("door-scanning").await;
    // Typing works wherever the focus is, and whatever the field holds.
    let code = paid.text_at("/tickets/0/code");
    desk.type_keys(&format!("smith{code}\r")).await;
    desk.see("BALCONY · row A · seat 1").await;
    desk.type_keys("4006381333931\r").await;
    desk.see("This isn't one of our tickets.").await;
    let swap_case = |it: char| {
        if it.is_uppercase() { it.to_ascii_lowercase() } else { it.to_ascii_uppercase() }
    };
    let with_caps_lock: String = code.chars().map(swap_case).collect();
    desk.type_keys(&format!("de la 4006381333931{with_caps_lock}\r")).await;
    desk.see("Already in").await;
    desk.see("· North").await;
    desk.click("Next").await;

    // The page's script finds the same names as the server.
    let (names, searches) = (json!(NAMES), json!(SEARCHES));
    let compare = format!(
        "import(new URL('../shared/words.js', document.querySelector('script[src]').src)).then((words) => \
         {searches}.map(([typed]) => [typed, {names}.flatMap((name, at) => \
         words.searchWords(typed).every((word) => words.has(words.record([name]), word)) ? [at] : [])]))"
    );
    assert_eq!(desk.run(&compare).await, searches);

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
    let (server, event) = Server::with_event().await;
    let paid = server.buy(&event, "alice").await;
    let mut phone = Browser::with(Screen::Phone, &["--use-fake-device-for-media-stream"]).await;
    open_door(&mut phone, &server, &server.serve().await, &event).await;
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
    http!(server, "door" GET "/events/{event}/admissions" => .admitted == 1);
}

#[tokio::test]
async fn offline_door_knows_ticket_types_counts_and_who_left_by_another_door() {
    let (server, event) = Server::with_event().await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Concession", "condition": "With a student card"}]});
    http!(server, "organiser" PUT "/events/{event}/ticket-types" with types => 200);
    let seats = server.seats(&event).await;
    let cart =
        json!({"eventId": event, "seatIds": &seats[..2], "ticketTypes": ["Concession", "Adult"]});
    let booked = http!(server, "alice" POST "/bookings" with cart);
    let paid = server.pay(&booked, "alice").await;
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;
    let code = paid.text_at("/tickets/0/code");
    phone.type_keys(&format!("{code}\r")).await;
    phone.see("Come in Concession Check: With a student card").await;
    phone.check("door-concession").await;
    let apart = "{ const top = (it) => document.querySelector(it).getBoundingClientRect().top; top('.next') - top('.undo') }";
    assert!(phone.run(apart).await.as_f64().unwrap() > 600.0, "Undo is near Next");
    phone.click("Next").await;
    let header = phone.run("document.querySelector('.place .small').innerText").await;
    assert!(header.as_str().unwrap().contains(':'), "the header has no time: {header}");
    http!(server, "door" POST "/tickets/leave" {"code": code, "door": "South", "eventId": event} => 200);
    phone.click("Dvořák: New World").await;
    phone.click("Update the list").await;
    phone.see("The list is up to date.").await;
    phone.run("dispatchEvent(new Event('online'))").await;
    phone.see("0 of 2 are in · 1 came").await;

    network.works.send_replace(false);
    phone.type_keys(&format!("{code}\r")).await;
    phone.see("Checked by this phone").await;
    phone.see("Come in Concession Check: With a student card").await;
    phone.see("1 of 2 are in").await;
    phone.reload().await;
    phone.see("1 of 2 are in").await;
    phone.run("dispatchEvent(new Event('offline'))").await;

    // The other visitor comes and leaves while the phone is offline.
    let second = format!("{}\r", paid.text_at("/tickets/1/code"));
    phone.type_keys(&second).await;
    phone.see("Come in Adult").await;
    phone.see("2 of 2 are in").await;
    phone.run("document.querySelector('.way').click()").await;
    phone.type_keys(&second).await;
    phone.see("See you later").await;
    phone.see("1 of 2 are in · 2 came").await;
    network.works.send_replace(true);
    phone.run("dispatchEvent(new Event('online'))").await;
    let counts = format!("/events/{event}/admissions");
    let is_sent = |it: &Reply| it.at("/admitted") == 2 && it.at("/inside") == 1;
    server.until_as(&counts, "door", is_sent).await;
}

#[tokio::test]
async fn door_admits_old_barcodes_online_and_offline() {
    let (server, event, _) = Server::with_floor().await;
    let orders = json!({"orderList": crate::support::orders::SOLD});
    http!(server, "organiser" POST "/events/{event}/bookings/import" with orders => 200);
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.click("Start scanning").await;
    phone.see("0 of 5 are in").await;
    phone.type_keys("0040063813339\r").await;
    phone.see("BALCONY · row A · seat 1").await;

    network.works.send_replace(false);
    phone.type_keys("4111111111111111\r").await;
    phone.see("Checked by this phone").await;
    phone.see("FLOOR · row B · seat 1").await;
    phone.type_keys("0040063813339\r").await;
    phone.see("Already in").await;
    phone.click("Next").await;
    // Another door admits the same ticket meanwhile.
    http!(server, "door" POST "/tickets/redeem" {"code": "4111111111111111", "door": "South", "eventId": event} => 200);
    network.works.send_replace(true);
    phone.run("dispatchEvent(new Event('online'))").await;
    phone.see("1 to check").await;
    phone.click("Recent").await;
    phone.see("Let in twice").await;
    let first = phone.run("document.querySelector('.recent li').innerText").await;
    assert!(first.as_str().unwrap().contains("FLOOR · row B · seat 1"), "{first}");
    phone.check("door-let-in-twice").await;

    // Only the first scan has an admission of its own. Undo on the copy would end the other door's.
    let undoable = "[...document.querySelectorAll('.recent li:has(button)')].map((it) => it.innerText.includes('BALCONY'))";
    assert_eq!(phone.run(undoable).await, json!([true]));

    // The visitor checks out and is admitted at another door. Undoing the first scan must not end that admission.
    let south = json!({"code": "0040063813339", "door": "South", "eventId": event});
    http!(server, "door" POST "/tickets/leave" with south => 200);
    http!(server, "door" POST "/tickets/redeem" with south => 200);
    phone.click("Undo").await;
    phone.run("dispatchEvent(new Event('online'))").await;
    phone.see("1 to check").await;
    phone.click("Recent").await;
    phone.see("Not undone: the ticket stays used").await;
    http!(server, "door" POST "/tickets/redeem" with south => 409 "ticket-redeemed", .door == "South");
}

#[tokio::test]
async fn offline_door_of_a_live_shop_refuses_a_season_card_from_test_mode() {
    let server = Server::new();
    let season = Season::open(&server).await;
    let ticket = season.buy("alice", &[0]).await;
    let live = Server::over(server.cluster.clone(), Arc::new(Live));
    let network = Network::to(&live.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &live, &network.url, &season.events[1]).await;
    phone.click("Start scanning").await;
    phone.see("0 of 1").await;
    network.works.send_replace(false);
    phone.type_keys(&format!("{}\r", ticket.text_at("/cards/0/code"))).await;
    phone.see("This is a test ticket").await;

    // A card that was sold after the list was read has no signature to check.
    let later = season.buy("bob", &[1]).await;
    phone.type_keys(&format!("{}\r", later.text_at("/cards/0/code"))).await;
    phone.see("can't be checked offline. Ask for this date's ticket.").await;
}

#[tokio::test]
async fn offline_door_refuses_a_refunded_ticket_after_a_reload() {
    let (server, event) = Server::with_event().await;
    let paid = server.buy(&event, "alice").await;
    http!(server, "organiser" POST "/bookings/{paid}/refund" {"places": [0], "reason": "ill"} => 200);
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.click("Start scanning").await;
    phone.see("0 of 1").await;
    phone.run("navigator.serviceWorker.ready.then(() => true)").await;

    network.works.send_replace(false);
    phone.reload().await;
    phone.see("0 of 1").await;
    phone.run("dispatchEvent(new Event('offline'))").await;

    phone.type_keys(&format!("{}\r", paid.text_at("/tickets/0/code"))).await;
    phone.see("This ticket is no longer valid.").await;
    phone.type_keys(&format!("{}\r", paid.text_at("/tickets/1/code"))).await;
    phone.see("Come in").await;
}

#[tokio::test]
async fn offline_admission_by_name_is_reported_if_the_ticket_went_to_a_friend() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    let paid = server.buy(&event, "alice").await;
    let network = Network::to(&server.serve().await).await;
    let mut phone = Browser::start(Screen::Phone).await;
    open_door(&mut phone, &server, &network.url, &event).await;
    phone.click("Start scanning").await;
    phone.see("0 of 2 are in").await;
    phone.type_keys("alice").await;
    phone.see("row A · seat 1").await;

    network.works.send_replace(false);
    phone.run("dispatchEvent(new Event('offline'))").await;
    let ticket = paid.text_at("/tickets/0/ticketId");
    http!(server, "alice" POST "/tickets/{ticket}/send" {"email": "friend@example.com"} => 200);
    phone.click("Let in").await;
    phone.see("Checked by this phone").await;
    phone.run("document.querySelector('.next').click()").await;

    network.works.send_replace(true);
    phone.run("dispatchEvent(new Event('online'))").await;
    phone.see("1 to check").await;
    phone.click("Recent").await;
    phone.see("Let in with an old code").await;
    http!(server, "door" GET "/events/{event}/admissions" => .admitted == 0);
}

/// Counts the tickets of the door list that the phone has stored.
const STORED_TICKETS: &str = "new Promise((done) => { indexedDB.open('rowlock-door').onsuccess = ({ target }) => { \
    target.result.transaction('list').objectStore('list').count().onsuccess = (it) => done(it.target.result); }; })";

#[tokio::test(flavor = "multi_thread")]
async fn owner_creates_and_ends_a_door_link_and_the_phone_forgets_the_names() {
    let house = House::new().await;
    let (server, event) = (&house.server, &house.events[0]);
    server.cluster.advance(12 * 60_000);
    server.buy(event, "alice").await;
    let url = server.serve().await;
    let mut page = Browser::start(Screen::Phone).await;
    page.open(&format!("{url}/desk/#token={}", house.token)).await;
    page.see("Next month").await;
    page.run(&format!("location.hash = '#/events/{event}'")).await;
    page.click("Invite helpers").await;
    page.click("Create the link").await;
    page.see("so it needs your password").await;
    page.fill("Your password", "correct horse").await;
    page.check("door-link-password").await;
    page.click("Create the link").await;
    page.see("The link is shown only now").await;
    let link = page.run("document.querySelector('dialog input[readonly]').value").await;
    page.click("Close").await;
    page.see("End now").await;
    page.run("scrollTo(0, document.querySelector('ul.plain.tight').offsetTop - 250)").await;
    page.check("door-card").await;
    page.run("location.hash = '#/team'").await;
    page.see("Door link for Tonight").await;
    page.run("scrollTo(0, document.querySelector('ul.plain.tight').offsetTop - 250)").await;
    page.check("door-links").await;
    page.click("Stop asking for the password").await;
    page.fill("Your password", "correct horse").await;
    page.check("key-password-rule").await;
    page.click("Allow it").await;
    page.see("New links and keys need no password.").await;
    page.click("Ask for the password").await;
    page.see("need a password or a recent sign-in").await;

    // The icon on an iPhone's home screen starts signed out, and takes the whole link.
    page.run("localStorage.clear(); sessionStorage.clear()").await;
    let standalone = json!({"source": "navigator.standalone = true"});
    page.call("Page.addScriptToEvaluateOnNewDocument", standalone).await;
    page.open(&format!("{url}/door/")).await;
    page.fill("Link or key", &format!("{url}/door/")).await;
    page.click("Use this link").await;
    page.see("This link has no key.").await;
    page.fill("Link or key", &format!("For tonight: {}", link.as_str().unwrap())).await;
    page.check("door-paste-link").await;
    page.click("Use this link").await;
    page.see("Tonight").await;
    page.click("Start scanning").await;
    page.see("0 of 2 are in").await;
    assert_eq!(page.run(STORED_TICKETS).await, 2);
    page.click("Tonight").await;
    page.click("Change event or door").await;
    page.see("Town Hall").await;
    page.click("Sign in as somebody else").await;
    page.see("Sign in to scan tickets").await;
    assert_eq!(page.run(STORED_TICKETS).await, 0);

    page.run(&format!("location.href = {link}")).await;
    page.see("Town Hall").await;
    page.click("Start scanning").await;
    page.see("0 of 2 are in").await;
    assert_eq!(page.run(STORED_TICKETS).await, 2);
    page.open(&format!("{url}/desk/#token={}", house.token)).await;
    page.see("Next month").await;
    page.run(&format!("location.hash = '#/events/{event}'")).await;
    page.click("End now").await;
    page.click("End it").await;
    page.see("Main entrance has ended.").await;
    page.open(&format!("{url}/door/")).await;
    page.see("Signed out.").await;
    assert_eq!(page.run(STORED_TICKETS).await, 0);
}
