//! Emails that carry tickets, and their link that needs no password.

use std::sync::Arc;

use api_app::email_queue::Priority;
use api_base::email::Email;
use api_documents::tickets;
use axum::body::Body;
use axum::http::{Method, Request, header};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::browser::{Browser, Screen};
use crate::cluster::Cluster;
use crate::guests::settle;
use crate::harness::{Reply, Server, venue_with_floor};
use crate::mime::Part;
use crate::pdf;

const ANN: &str = "ann@example.com";

/// A theatre with a logo, terms and an event. Ann has an account, and so has the clerk.
struct Theatre {
    server: Server,
    event: String,
    seats: Vec<String>,
}

#[track_caller]
fn done(reply: Reply) -> Reply {
    assert!(reply.status.is_success(), "{}", reply.text);
    reply
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

/// Draws three arches.
fn logo() -> Vec<u8> {
    let pixel = |index: u32| {
        let (x, y) = (index % 300 % 100, index / 300);
        let distance = x.abs_diff(50).pow(2) + 50_u32.saturating_sub(y).pow(2);
        if (26 * 26..46 * 46).contains(&distance) { [122, 31, 61] } else { [255; 3] }
    };
    let mut bytes = Vec::new();
    let mut encoder = png::Encoder::new(&mut bytes, 300, 90);
    encoder.set_color(png::ColorType::Rgb);
    let pixels: Vec<u8> = (0..300 * 90).flat_map(pixel).collect();
    encoder.write_header().unwrap().write_image_data(&pixels).unwrap();
    bytes
}

impl Theatre {
    async fn new(name: &str) -> Self {
        let server = Server::new();
        for who in ["ann", "bob", "organiser"] {
            server.add_user(who).await;
        }
        let change = async |method, path: String, body| {
            done(server.call(method, &path, "organiser", "", Some(body)).await)
        };
        let made =
            change(Method::POST, "/organisations".into(), json!({"name": "Quay Theatre"})).await;
        let (id, path) = (made.text_at("/id"), format!("/organisations/{}", made.text_at("/id")));
        let legal = json!({"legalName": "Quay Theatre Ltd", "address": "2 Dock Lane\nBristol BS1 4DA",
            "email": "box@quay.example", "termsUrl": "https://quay.example/terms"});
        change(Method::PATCH, path.clone(), legal).await;
        change(Method::PATCH, format!("{path}/brand"), json!({"colour": "#7a1f3d"})).await;
        let upload = Request::put(format!("/api/v1{path}/logo"))
            .header(header::AUTHORIZATION, format!("Bearer {}", server.token_of("organiser")))
            .header(header::CONTENT_TYPE, "image/png");
        done(server.raw(upload.body(Body::from(logo())).unwrap()).await);
        let mut venue = venue_with_floor();
        venue["seatMapCompanion"]["areas"][0]["capacity"] = json!(200);
        let venue = change(Method::POST, "/venues".into(), venue).await;
        let event = json!({"organisationId": id, "name": name});
        let event = server.event_by("organiser", venue.text_at("/id"), event).await;
        let doors = json!({"doorsDate": "2099-12-15T18:30:00Z"});
        change(Method::PUT, format!("/events/{event}/times"), doors).await;
        let policy = json!({"hoursBefore": 24});
        change(Method::PUT, format!("/events/{event}/refund-policy"), policy).await;
        let seats = server.seats(&event).await;
        Self { server, event, seats }
    }

    /// Ann pays for a hold, from a browser that asks for `language` unless that is empty.
    async fn pay(&self, held: &Reply, card: &str, language: &str) -> Reply {
        let body = json!({"paymentMethodId": card, "amount": held.at("/totalAmount")});
        let mut request = Request::post(format!("/api/v1{}/payment", path_of(held)))
            .header(header::AUTHORIZATION, format!("Bearer {}", self.server.token_of("ann")))
            .header(header::CONTENT_TYPE, "application/json");
        if !language.is_empty() {
            request = request.header(header::ACCEPT_LANGUAGE, language);
        }
        self.server.raw(request.body(Body::from(body.to_string())).unwrap()).await
    }

    async fn hold(&self, seats: &[usize]) -> Reply {
        let seats: Vec<_> = seats.iter().map(|&seat| &self.seats[seat]).collect();
        done(
            self.server
                .post("/bookings", "ann", json!({"eventId": self.event, "seatIds": seats}))
                .await,
        )
    }

    async fn buy(&self, seats: &[usize]) -> Reply {
        done(self.pay(&self.hold(seats).await, "pm_card_visa", "").await)
    }

    /// Sends the emails for the whole feed, and returns those to `to` whose subject begins so.
    async fn emails(&self, to: &str, subject: &str) -> Vec<Part> {
        settle(&self.server).await;
        let all = self.server.emails().into_iter().map(|email| Part::parse(&email));
        all.filter(|it| {
            it.header("To") == format!("<{to}>") && it.header("Subject").starts_with(subject)
        })
        .collect()
    }

    async fn email(&self, to: &str, subject: &str) -> Part {
        let mut found = self.emails(to, subject).await;
        assert_eq!(found.len(), 1, "{subject} to {to}");
        found.remove(0)
    }
}

fn path_of(order: &Reply) -> String {
    format!("/bookings/{}", order.text_at("/bookingId"))
}

/// Returns the token of an email's link that needs no password.
fn token(email: &Part) -> String {
    let text = email.text("text/plain");
    let (_, rest) = text.split_once("https://shop.example/t/").expect("a link");
    rest.split_whitespace().next().unwrap().to_owned()
}

/// Asserts that an email's pictures and PDF have the codes of these tickets, and no others.
#[track_caller]
fn assert_carries(email: &Part, expected: &[&Value]) {
    let pictures: Vec<_> = email.all("image/png").iter().map(|it| it.bytes.clone()).collect();
    let drawn = |ticket: &&Value| tickets::png(ticket["code"].as_str().unwrap()).unwrap();
    assert!(pictures == expected.iter().map(drawn).collect::<Vec<_>>(), "other codes");
    let printed = pdf::text(&email.text("application/pdf"));
    let ids: Vec<_> = printed.lines().filter(|line| line.starts_with("tkt-")).collect();
    assert_eq!(ids, expected.iter().map(|it| it["ticketId"].as_str().unwrap()).collect::<Vec<_>>());
}

/// Shows an email as a mail program does, in a window that has room for all of it.
async fn show(browser: &mut Browser, email: &Part, width: u32, name: &str) {
    let window = |height: &Value| json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": true});
    browser.call("Emulation.setDeviceMetricsOverride", window(&json!(400))).await;
    let write = format!(
        "document.open(); document.write({}); document.close(); \
         Promise.all([...document.images].map((it) => it.decode())).then(() => document.documentElement.scrollHeight)",
        json!(email.page())
    );
    let height = browser.run(&write).await;
    browser.call("Emulation.setDeviceMetricsOverride", window(&height)).await;
    assert_eq!(browser.run("innerWidth").await, width, "{name} is wider than the window");
    browser.check(name).await;
}

/// Reads a code with the door's own decoder. `draw` is a script that paints it on `pen`, 500 pixels square.
async fn scan(door: &mut Browser, draw: &str) -> String {
    let script = format!(
        "(async () => {{ const pen = new OffscreenCanvas(500, 500).getContext('2d'); \
         pen.fillStyle = '#fff'; pen.fillRect(0, 0, 500, 500); pen.fillStyle = '#000'; {draw}; \
         const decoder = new Worker('/door/decoder.js'); \
         decoder.postMessage({{picture: pen.getImageData(0, 0, 500, 500)}}); \
         return new Promise((done) => {{ decoder.onmessage = ({{data}}) => done(data[0]); }}); }})()"
    );
    door.run(&script).await.as_str().expect("a code").to_owned()
}

/// Returns a script that paints the code on the last page of a PDF, from the rectangles that it consists of.
fn draw_from_pdf(file: &str) -> String {
    let (_, figure) = file.rsplit_once("/Figure <<").expect("a picture");
    let rectangles =
        figure.split_once("EMC").unwrap().0.lines().filter_map(|it| it.strip_suffix(" re"));
    let calls: Vec<_> =
        rectangles.map(|it| format!("pen.fillRect({})", it.replace(' ', ","))).collect();
    format!("pen.translate(40, 40); pen.scale(7, 7); {}", calls.join(";"))
}

#[tokio::test]
async fn ticket_email_shows_in_a_browser_and_its_attached_codes_are_admitted() {
    let theatre = Theatre::new("The Tempest").await;
    let (server, event) = (&theatre.server, &theatre.event);
    let paid = theatre.buy(&[0, 1]).await;
    let email = theatre.email(ANN, "Your tickets: The Tempest").await;
    assert_eq!(email.header("From"), "\"Quay Theatre\" <noreply@localhost>");
    assert_eq!(email.header("Reply-To"), "box@quay.example");
    let (doors, street) = ("Doors open: 18:30 UTC", "1 Main Street, New York");
    let facts = [doors, street, "Sold by Quay Theatre Ltd", "2 Dock Lane", "14 Dec 2099, 19:00"];
    let printed = email.text("application/pdf");
    for text in
        [email.text("text/plain"), email.text("text/html"), pdf::text(&printed).replace('\n', " ")]
    {
        assert_has(&text, &facts);
        assert_has(&text, &["https://quay.example/terms", paid.text_at("/bookingReference")]);
    }
    assert_has(&printed, &["/DCTDecode"]);
    assert_has(&email.text("text/calendar"), &["DTSTART:20991215T190000Z", "1 Main Street"]);
    let receipt = done(server.get(&(path_of(&paid) + "/receipt.pdf"), "ann").await).text;
    let words = pdf::text(&receipt);
    assert!(receipt.contains("/DCTDecode") && words.contains(ANN), "{words}");
    let day = |start: &str| words.lines().find_map(|it| it.strip_prefix(start)).expect(start);
    assert!(day("Date: ").contains(' ') && day("Paid online, ").contains(' '), "{words}");

    let mut phone = Browser::start(Screen::Phone).await;
    show(&mut phone, &email, 390, "email-tickets").await;
    phone.see("Row A · Seat 2").await;
    let pictures = phone.run("[...document.images].map((it) => it.alt)").await;
    assert_eq!(
        (pictures[0].as_str(), pictures.as_array().unwrap().len()),
        (Some("Quay Theatre"), 3)
    );
    show(&mut phone, &email, 900, "email-tickets-wide").await;

    // An exchange at the desk sends new tickets, and a refund in cash promises no transfer.
    let exchange = json!({"give": [theatre.seats[1]], "seatIds": [theatre.seats[2]]});
    done(server.post(&(path_of(&paid) + "/exchange"), "organiser", exchange).await);
    let changed = done(server.get(&path_of(&paid), "ann").await);
    let new = theatre.email(ANN, "Your seats have changed").await;
    show(&mut phone, &new, 390, "email-exchange").await;
    phone.see("Row A · Seat 3").await;
    let sell = async |sale: Value| {
        let held = done(server.post(&format!("/events/{event}/bookings"), "organiser", sale).await);
        let cash =
            json!({"tender": "cash", "amount": held.at("/totalAmount"), "reference": "till"});
        done(server.post(&(path_of(&held) + "/confirm-direct"), "organiser", cash).await)
    };
    sell(json!({"seatIds": [theatre.seats[3]]})).await;
    let sold =
        sell(json!({"seatIds": [theatre.seats[4]], "buyer": {"name": "Cy Park", "email": "cy@example.org"}})).await;
    let receipt = done(server.get(&(path_of(&sold) + "/receipt.pdf"), "organiser").await).text;
    assert_has(&pdf::text(&receipt), &["Buyer\nCy Park\ncy@example.org"]);
    let refund = json!({"reason": "Can't attend", "tender": "cash"});
    done(server.post(&(path_of(&sold) + "/refund"), "organiser", refund).await);
    show(&mut phone, &theatre.email("cy@example.org", "Your refund").await, 390, "email-refund")
        .await;
    phone.see("The organiser has refunded $250.00 to you.").await;
    assert!(theatre.emails("organiser@example.com", "").await.is_empty(), "the clerk gets none");

    // The first email's link needs no password, and has lost the ticket that was exchanged.
    let url = server.serve().await;
    let window = json!({"width": 390, "height": 844, "deviceScaleFactor": 1, "mobile": true});
    let wide = json!({"width": 1280, "height": 860, "deviceScaleFactor": 1, "mobile": false});
    phone.call("Emulation.setDeviceMetricsOverride", wide).await;
    phone.open(&format!("{url}/t/{}", token(&email))).await;
    phone.see("1 ticket from your email is no longer valid").await;
    phone.see("Row A · Seat 1 (wheelchair space)").await;
    phone.check("ticket-link-wide").await;
    phone.call("Emulation.setDeviceMetricsOverride", window).await;
    phone.check("ticket-link").await;
    for (file, path) in [
        ("ticket.pdf", "download"),
        ("ticket-phone.pdf", "download?paper=phone"),
        ("receipt.pdf", "receipt.pdf"),
    ] {
        let path = format!("/api/v1{}/{path}", path_of(&paid));
        phone.keep_download(file, &path, &server.token_of("ann")).await;
    }

    let key = server.token_of("admin");
    phone.open(&format!("{url}/door/#key={key}&event={event}&door=North")).await;
    phone.click("Start scanning").await;
    phone.see("0 of 3 are in").await;
    let picture = format!(
        "const image = new Image(); image.src = {}; await image.decode(); pen.drawImage(image, 0, 0)",
        json!(email.all("image/png")[0].data_url())
    );
    let from_picture = scan(&mut phone, &picture).await;
    let from_pdf = scan(&mut phone, &draw_from_pdf(&new.text("application/pdf"))).await;
    assert_eq!(from_picture, paid.text_at("/tickets/0/code"));
    assert_eq!(from_pdf, changed.text_at("/tickets/1/code"));
    phone.type_keys(&format!("{from_pdf}\r")).await;
    phone.see("Come in").await;
    let redeem = async |code: &str| {
        server.post("/tickets/redeem", "admin", json!({"code": code, "door": "North"})).await
    };
    redeem(&from_pdf).await.problem(409, "ticket-redeemed");

    done(server.post(&(path_of(&paid) + "/new-codes"), "ann", json!({})).await);
    phone.open(&format!("{url}/t/{}", token(&email))).await;
    phone.see("Look for a newer email").await;
    phone.check("ticket-link-outdated").await;
    redeem(&from_picture).await.problem(409, "ticket-replaced");
}

#[tokio::test]
async fn link_shows_the_tickets_of_its_email_and_allows_nothing_else() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    let paid = theatre.buy(&[0, 1]).await;
    let own = token(&theatre.email(ANN, "Your tickets").await);
    let open = async |token: &str| server.get(&format!("/ticket-links/{token}"), "").await;
    let linked = done(open(&own).await);
    assert_eq!(linked.at("/tickets/1/code"), paid.at("/tickets/1/code"));
    assert_eq!(linked.headers[header::CACHE_CONTROL], "private, no-store");
    assert!(!linked.text.contains("ann@") && !linked.text.contains("80.00"), "{}", linked.text);

    // The token is no credential, and can't be changed to name other tickets.
    for (method, path) in
        [(Method::GET, path_of(&paid)), (Method::POST, path_of(&paid) + "/new-codes")]
    {
        server.call_with(method, &path, &own, "", None).await.problem(401, "not-signed-in");
    }
    let page =
        async |path: String| server.raw(Request::get(path).body(Body::empty()).unwrap()).await;
    assert_eq!(page(format!("/orders/{own}")).await.status, 404);
    assert!(!done(page(format!("/t/{own}")).await).text.contains("<form"));
    assert!(done(page(format!("/t/{own}/tickets.pdf?paper=phone")).await).text.starts_with("%PDF"));
    let shorter = &own[..own.len() - 4];
    for wrong in ["rwt1.", shorter, &format!("{own}AgAA"), &format!("{own}{}", "A".repeat(4_000))] {
        open(wrong).await.problem(404, "ticket-not-found");
    }

    // A ticket that is sent on leaves the sender's link and later emails. The friend's link has only that one.
    let ticket = paid.text_at("/tickets/1/ticketId");
    done(
        server
            .post(&format!("/tickets/{ticket}/send"), "ann", json!({"email": "cy@example.org"}))
            .await,
    );
    let left = done(open(&own).await);
    assert_eq!((left.at("/tickets/1"), left.at("/noLongerValid")), (&Value::Null, &json!(1)));
    let gift = theatre.email("cy@example.org", "A ticket for you").await;
    let given = done(open(&token(&gift)).await);
    assert_eq!(
        (given.text_at("/tickets/0/ticketId"), given.at("/tickets/1")),
        (ticket, &Value::Null)
    );
    assert_carries(&gift, &[given.at("/tickets/0")]);
    assert!(!gift.text("text/plain").contains("/tickets/"), "a friend can't sign in");
    let before = server.emails().len();
    done(server.call(Method::POST, &(path_of(&paid) + "/resend"), "ann", "", None).await);
    server.until_emails(before + 1).await;
    let sent = theatre.emails(ANN, "Your tickets").await;
    assert_eq!(sent.len(), 2);
    sent.iter().for_each(|email| assert_carries(email, &[paid.at("/tickets/0")]));

    done(
        server
            .post(&(path_of(&paid) + "/refund"), "organiser", json!({"reason": "asked for"}))
            .await,
    );
    assert_eq!(done(open(&token(&gift)).await).at("/tickets"), &json!([]));
    server.get(&format!("/ticket-links/{own}/download"), "").await.problem(404, "ticket-not-found");
}

#[tokio::test]
async fn order_under_review_has_no_codes_in_emails_or_behind_their_link() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    let (rules, strict) = (format!("/events/{}/risk", theatre.event), json!({"lookFrom": 40}));
    done(server.call(Method::PUT, &rules, "organiser", "", Some(strict)).await);
    let paid = done(theatre.pay(&theatre.hold(&[0]).await, "pm_card_riskLevelElevated", "").await);
    assert!(theatre.emails(ANN, "").await.is_empty());
    done(server.call(Method::POST, &(path_of(&paid) + "/resend"), "ann", "", None).await);
    let early = Part::parse(&server.until_emails(1).await[0]);
    assert!(early.all("image/png").is_empty() && early.all("application/").is_empty());
    assert_has(&early.text("text/plain"), &["still checking this order"]);
    let link = format!("/ticket-links/{}", token(&early));
    let waiting = done(server.get(&link, "").await);
    assert_eq!((waiting.at("/tickets"), waiting.at("/underReview")), (&json!([]), &json!(true)));
    server.get(&format!("{link}/download"), "").await.problem(404, "ticket-not-found");
    done(server.post(&(path_of(&paid) + "/judgement"), "organiser", json!({"fine": true})).await);
    let approved = done(server.get(&link, "").await);
    let emails = theatre.emails(ANN, "Your tickets").await;
    let email = emails.iter().find(|it| !it.all("image/png").is_empty()).expect("the tickets");
    assert_carries(email, &[approved.at("/tickets/0")]);
}

#[tokio::test]
async fn email_for_the_largest_order_is_bounded_and_names_stay_text() {
    let theatre = Theatre::new("<img src=x> & \"Co\"").await;
    let server = &theatre.server;
    let seats = server.get(&format!("/events/{}/seats", theatre.event), "").await;
    let areas = json!([{"areaId": seats.at("/areas/0/id"), "quantity": 100}]);
    let held = done(
        server.post("/bookings", "ann", json!({"eventId": theatre.event, "areas": areas})).await,
    );
    done(theatre.pay(&held, "pm_card_visa", "").await);
    let email = theatre.email(ANN, "Your tickets").await;
    let (html, bytes) = (email.text("text/html"), server.emails()[0].len());
    assert_eq!(email.all("image/png").len(), 10);
    assert_eq!(email.text("application/pdf").matches("/Type /Page\n").count(), 100);
    assert_has(&html, &["the first 10 of your 100 tickets", "&lt;img src=x&gt; &amp;"]);
    // Gmail cuts off HTML of more than 102 kB.
    assert!(html.len() < 60_000 && bytes < 3_000_000, "{} of {bytes}", html.len());
    assert!(!html.contains("<img src=x") && !html.contains("src=\"http"), "{html}");
    let calendar = format!("/ticket-links/{}/download?format=ics", token(&email));
    assert_eq!(
        done(server.get(&calendar, "").await).text.replace("\r\n ", "").matches("Pit").count(),
        100
    );
}

#[tokio::test]
async fn emails_and_tickets_are_in_the_language_of_the_purchase() {
    let theatre = Theatre::new("Tosca").await;
    let server = &theatre.server;
    let german =
        done(theatre.pay(&theatre.hold(&[1]).await, "pm_card_visa", "de-AT,en;q=0.5").await);
    let email = theatre.email(ANN, "Ihre Tickets: Tosca").await;
    assert_has(&email.text("text/html"), &["lang=\"de\"", "Dienstag, 15. Dezember 2099"]);
    let download = done(server.get(&(path_of(&german) + "/download"), "ann").await).text;
    for file in [email.text("application/pdf"), download] {
        assert_has(&pdf::text(&file), &["Reihe A · Platz 2"]);
    }
    done(
        server
            .post(&(path_of(&german) + "/refund"), "organiser", json!({"reason": "asked for"}))
            .await,
    );
    theatre.email(ANN, "Ihre Erstattung").await;

    // The language of the last attempt counts.
    let held = theatre.hold(&[2]).await;
    assert_eq!(theatre.pay(&held, "pm_card_chargeDeclined", "de").await.status, 402);
    done(theatre.pay(&held, "pm_card_visa", "fr").await);
    theatre.email(ANN, "Your tickets: Tosca").await;
}

#[tokio::test]
async fn purchase_in_german_under_cluster_version_1_gets_its_tickets_in_the_fallback_language() {
    let other = Server::new().without_search();
    let server =
        Server::over(Cluster::at_version(ClusterVersion::V1), Arc::clone(&other.app.provider));
    server.add_user("ann").await;
    let event = server.event_with(&server.venue().await, json!({"name": "Tosca"})).await;
    let theatre = Theatre { seats: server.seats(&event).await, server, event };
    let paid = done(theatre.pay(&theatre.hold(&[0]).await, "pm_card_visa", "de").await);
    assert_carries(&theatre.email(ANN, "Your tickets").await, &[paid.at("/tickets/0")]);
}

#[tokio::test]
async fn queue_that_is_short_of_room_keeps_the_text_of_an_email() {
    let server = Server::new().without_search();
    let (to, text, html) = (ANN.to_owned(), "The link".to_owned(), Some("x".repeat(17 << 20)));
    let email = Email { to, text, html, ..Email::default() };
    server.app.email_queue.submit(email, Priority::Personal).await.unwrap();
    let sent = Part::parse(&server.until_emails(1).await[0]);
    assert_eq!((sent.text("text/plain").as_str(), sent.all("text/html").len()), ("The link", 0));
}
