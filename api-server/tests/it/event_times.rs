//! The times of an event: the ends of its sale, a new date, and the days that its tickets show.

use api_app::notify::{Notifier, Transport};
use api_app::tokens::Role;
use api_base::time;
use axum::http::Method;
use rowlock_client::consume::Handle as _;
use rowlock_client::types::ShardId;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::browser::{self, Screen};
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, venue_with_floor};
use crate::{pages, pdf};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

struct Show {
    server: Server,
    event: String,
    pit: String,
}

impl Show {
    /// An event in Stockholm on Friday, 2 January 2099 at 18:00.
    async fn on(server: Server) -> Self {
        let mut venue = venue_with_floor();
        venue["timeZone"] = json!("Europe/Stockholm");
        let venue = server.post("/venues", "organiser", venue).await;
        let date = json!({"date": "2099-01-02T18:00:00+01:00"});
        let event = server.event_with(venue.text_at("/id"), date).await;
        let areas = server.get(&format!("/events/{event}/seats"), "").await;
        Self { pit: areas.text_at("/areas/0/id").to_owned(), server, event }
    }

    async fn new() -> Self {
        Self::on(Server::new()).await
    }

    /// The same event as a festival that lasts until Saturday night.
    async fn festival() -> Self {
        let show = Self::new().await;
        let types = ["Day 1", "Day 2", "Pass"].map(|name| json!({"name": name}));
        show.put("ticket-types", json!({"ticketTypes": types})).await;
        let day = |name: &str, date: &str| json!({"name": name, "places": 9, "ticketTypes": [name, "Pass"], "date": date});
        let days = [day("Day 1", "2099-01-02"), day("Day 2", "2099-01-03")];
        show.put("capacities", json!({"capacities": days})).await;
        show.put("times", json!({"endDate": "2099-01-03T23:00:00+01:00"})).await;
        show.put("sale-end", json!({"saleEndDate": "2099-01-03T20:00:00+01:00"})).await;
        show
    }

    fn path(&self, rest: &str) -> String {
        format!("/events/{}{rest}", self.event)
    }

    async fn try_put(&self, name: &str, body: Value) -> Reply {
        let path = self.path(&format!("/{name}"));
        self.server.call(Method::PUT, &path, "organiser", "", Some(body)).await
    }

    async fn put(&self, name: &str, body: Value) -> Reply {
        expect(200, self.try_put(name, body).await)
    }

    async fn move_to(&self, date: &str) -> Reply {
        let body = Some(json!({"date": date}));
        expect(200, self.server.call(Method::PATCH, &self.path(""), "organiser", "", body).await)
    }

    fn advance_to(&self, at: &str) {
        self.server.cluster.advance(time::parse(at).unwrap() - self.server.cluster.clock_ms());
    }

    fn in_ms(&self, ms: u64) -> String {
        time::rfc3339(self.server.cluster.clock_ms() + ms)
    }

    fn cart(&self, types: &[&str]) -> Value {
        let mut area = json!({"areaId": self.pit, "quantity": types.len().max(1)});
        if !types.is_empty() {
            area["ticketTypes"] = json!(types);
        }
        json!({"areas": [area]})
    }

    async fn online(&self, types: &[&str]) -> Reply {
        let mut cart = self.cart(types);
        cart["eventId"] = json!(self.event);
        self.server.post("/bookings", "anna", cart).await
    }

    async fn buy(&self, types: &[&str]) -> Reply {
        self.server.pay(&expect(201, self.online(types).await), "anna").await
    }

    async fn at_desk(&self, types: &[&str]) -> Reply {
        self.server.post(&self.path("/bookings"), "organiser", self.cart(types)).await
    }

    async fn confirm(&self, held: &Reply, sale: Value) -> Reply {
        let path = format!("/bookings/{}/confirm-direct", held.text_at("/bookingId"));
        self.server.post(&path, "organiser", sale).await
    }

    async fn download(&self, paid: &Reply, format: &str) -> String {
        let ticket = paid.text_at("/tickets/0/ticketId");
        let path = format!("/tickets/{ticket}/download?format={format}");
        expect(200, self.server.get(&path, "anna").await).text
    }

    /// Sends the `count` emails for the whole feed, and returns the one with this subject.
    async fn email(&self, count: usize, subject: &str) -> String {
        let changes = self.server.cluster.changes(0).await;
        let mut notifier = Notifier::new(self.server.app.clone(), Transport::Email);
        notifier.changes(ShardId(0), &changes).await.unwrap();
        self.server
            .until_emails(count)
            .await
            .into_iter()
            .find(|it| it.contains(subject))
            .expect(subject)
    }
}

#[track_caller]
fn expect(status: u16, reply: Reply) -> Reply {
    assert_eq!(reply.status, status, "{}", reply.text);
    reply
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[tokio::test]
async fn ends_of_sale_follow_the_date_and_reopen_the_sale() {
    let show = Show::new().await;
    let ends =
        json!({"saleEndDate": "2099-01-02T16:00:00Z", "deskSaleEndDate": "2099-01-02T18:00:00Z"});
    show.put("sale-end", ends).await;
    show.advance_to("2099-01-03T12:00:00Z");
    show.online(&[]).await.problem(409, "sale-closed");
    let moved = show.move_to("2099-07-03T18:00:00+02:00").await;
    let seen = ["/status", "/saleEndDate", "/deskSaleEndDate"].map(|name| moved.text_at(name));
    assert_eq!(seen, ["ON_SALE", "2099-07-03T15:00:00Z", "2099-07-03T17:00:00Z"]);
    expect(201, show.online(&[]).await);
    let earlier = show.move_to("2099-02-01T18:00:00+01:00").await;
    assert_eq!(earlier.text_at("/saleEndDate"), "2099-02-01T16:00:00Z");
}

#[tokio::test]
async fn only_channels_and_promotions_that_last_until_the_start_follow_the_date() {
    let show = Show::new().await;
    show.put("channels/members", json!({"closesAt": "2098-12-01T00:00:00Z"})).await;
    let evening = json!({"opensAt": "2099-01-02T16:00:00Z", "closesAt": "2099-01-02T18:00:00Z"});
    show.put("channels/evening", evening).await;
    for (code, until) in [("EARLY", "2098-12-02T00:00:00Z"), ("ALWAYS", "2099-01-02T17:00:00Z")] {
        let promotion = json!({"code": code, "percent": 10, "until": until});
        expect(201, show.server.post(&show.path("/promotions"), "organiser", promotion).await);
    }
    show.move_to("2099-01-09T18:00:00+01:00").await;
    let terms = show.server.get(&show.path("/terms"), "organiser").await;
    for (name, time) in [
        ("/channels/0/closesAt", "2098-12-01T00:00:00Z"),
        ("/channels/1/opensAt", "2099-01-09T16:00:00Z"),
        ("/channels/1/closesAt", "2099-01-09T18:00:00Z"),
        ("/promotions/0/until", "2098-12-02T00:00:00Z"),
        ("/promotions/1/until", "2099-01-09T17:00:00Z"),
    ] {
        assert_eq!(terms.text_at(name), time, "{name}");
    }
}

#[tokio::test]
async fn end_in_the_past_can_be_corrected_but_an_end_by_hand_cannot() {
    let show = Show::new().await;
    let held = show.online(&[]).await;
    let wrong = show.put("sale-end", json!({"saleEndDate": "2019-01-02T16:00:00Z"})).await;
    assert_eq!((wrong.text_at("/status"), wrong.at("/saleEndIsFinal")), ("ENDED", &Value::Null));
    let right = show.put("sale-end", json!({"saleEndDate": "2099-01-02T16:00:00Z"})).await;
    assert_eq!(right.text_at("/status"), "ON_SALE");
    show.server.pay(&held, "anna").await;

    let ended = show.server.call(Method::POST, &show.path("/end"), "organiser", "", None).await;
    assert_eq!(ended.at("/saleEndIsFinal"), true, "{}", ended.text);
    assert_eq!((ended.text_at("/availability"), ended.at("/availableSeats")), ("HIGH", &json!(8)));
    show.at_desk(&[]).await.problem(409, "sale-closed");
    show.advance_to("2099-01-02T16:30:00Z");
    assert_eq!(show.move_to("2099-03-01T18:00:00Z").await.text_at("/status"), "ENDED");
    let again = show.try_put("sale-end", json!({"saleEndDate": null})).await;
    again.problem(409, "event-state-conflict");
}

#[tokio::test]
async fn desk_sells_to_latecomers_until_the_event_is_over() {
    let show = Show::new().await;
    show.advance_to("2099-01-02T18:00:06+01:00");
    show.online(&[]).await.problem(409, "sale-closed");
    let held = expect(201, show.at_desk(&[]).await);
    expect(
        200,
        show.confirm(&held, json!({"tender": "cash", "amount": 250, "reference": "R1"})).await,
    );
    show.put("times", json!({"endDate": "2099-01-02T20:00:00+01:00"})).await;
    show.advance_to("2099-01-02T20:00:01+01:00");
    let over = show.at_desk(&[]).await;
    over.problem(409, "sale-closed");
    assert_eq!(over.text_at("/closedAt"), "2099-01-02T19:00:00Z");
}

#[tokio::test]
async fn desk_sells_after_the_online_end_until_its_own() {
    let show = Show::new().await;
    let online_end = show.put("sale-end", json!({"saleEndDate": show.in_ms(HOUR_MS)})).await;
    let both = show.put("sale-end", json!({"deskSaleEndDate": show.in_ms(DAY_MS)})).await;
    assert_eq!(both.at("/saleEndDate"), online_end.at("/saleEndDate"));
    show.server.cluster.advance(2 * HOUR_MS);
    show.online(&[]).await.problem(409, "sale-closed");
    let guest = expect(201, show.at_desk(&[]).await);
    let gift = json!({"tender": "complimentary", "reason": "press"});
    expect(200, show.confirm(&guest, gift).await);
    show.put("prices", json!({"prices": {"Balcony": 80, "Floor": 260}})).await;
    let seat = json!({"seatIds": [show.server.seats(&show.event).await[1]]});
    let exchange = format!("/bookings/{}/exchange", guest.text_at("/bookingId"));
    expect(200, show.server.post(&exchange, "organiser", seat).await);
    show.server.cluster.advance(DAY_MS);
    show.at_desk(&[]).await.problem(409, "sale-closed");
    show.put("sale-end", json!({"deskSaleEndDate": null})).await;
    assert_eq!(show.at_desk(&[]).await.at("/totalAmount"), 260.0);
}

#[tokio::test]
async fn sale_that_ended_under_version_1_can_be_reopened_after_the_upgrade() {
    let show = Show::on(Server::resumed(Cluster::at_version(ClusterVersion::V1), "")).await;
    let ends = json!({"saleEndDate": show.in_ms(HOUR_MS), "deskSaleEndDate": show.in_ms(DAY_MS)});
    show.try_put("sale-end", ends).await.problem(409, "upgrade-not-finalized");
    show.put("sale-end", json!({"saleEndDate": show.in_ms(HOUR_MS), "deskSaleEndDate": null}))
        .await;
    show.server.cluster.advance(2 * HOUR_MS);
    show.at_desk(&[]).await.problem(409, "sale-closed");
    let later = json!({"saleEndDate": show.in_ms(DAY_MS)});
    show.try_put("sale-end", later.clone()).await.problem(409, "event-state-conflict");
    show.server.cluster.finalize().await;
    assert_eq!(show.put("sale-end", later).await.text_at("/status"), "ON_SALE");
    expect(201, show.online(&[]).await);
}

#[tokio::test]
async fn moved_festival_admits_and_sells_on_its_new_days() {
    let show = Show::festival().await;
    show.server.add_user("anna").await;
    let paid = show.buy(&["Day 2"]).await;
    let before = show.download(&paid, "ics").await;
    // The clocks change in the night after the new first day.
    show.move_to("2099-03-28T18:00:00+01:00").await;
    let list = show.server.get(&show.path("/door-list"), "door").await;
    let day = json!([{"from": "2099-03-29T04:00:00Z", "until": "2099-03-30T04:00:00Z"}]);
    assert_eq!(list.at("/tickets/0/days"), &day, "{}", list.text);
    assert_has(&show.email(2, "New date").await, &["Sunday, 29 March 2099", "Pit · Day 2"]);
    let after = show.download(&paid, "ics").await;
    let value = |text: &str, name: &str| {
        text.lines().find_map(|line| line.strip_prefix(name)).unwrap().to_owned()
    };
    let sequence = |text: &str| value(text, "SEQUENCE:").parse::<u32>().unwrap();
    assert_eq!(value(&before, "UID:"), value(&after, "UID:"));
    assert!(sequence(&before) < sequence(&after), "{after}");

    show.advance_to("2099-03-29T06:30:00+02:00");
    let scan = json!({"ticketId": paid.text_at("/tickets/0/ticketId"), "door": "North"});
    expect(200, show.server.post("/tickets/redeem", "door", scan).await);
    expect(201, show.online(&["Day 2"]).await);
}

#[tokio::test]
async fn ticket_type_is_neither_offered_nor_sold_after_its_last_day() {
    let show = Show::festival().await;
    show.advance_to("2099-01-03T06:00:01+01:00");
    let refused = show.online(&["Day 1"]).await;
    refused.problem(409, "ticket-type-expired");
    assert_eq!(refused.text_at("/name"), "Day 1");
    show.at_desk(&["Pass", "Day 1"]).await.problem(409, "ticket-type-expired");
    let unnamed = show.buy(&[]).await;
    assert_eq!(unnamed.text_at("/tickets/0/ticketType"), "Day 2");
    let prices = show.server.get(&show.path("/prices"), "organiser").await;
    let types = prices.at("/ticketTypes").as_array().unwrap();
    assert_eq!(types.iter().map(|it| &it["name"]).collect::<Vec<_>>(), ["Day 2", "Pass"]);
    let mut shop = pages::Browser::new(&show.server);
    let page = shop.open(&show.path("")).await;
    let held = shop.submit(&page, &show.path("/hold"), &format!("{}=1", show.pit)).await;
    let asked = shop.open(&pages::location(&held)).await;
    assert!(asked.text.contains("Day 2") && !asked.text.contains("Day 1"), "{}", asked.text);
}

#[tokio::test]
async fn day_ticket_shows_its_own_day_everywhere() {
    let show = Show::festival().await;
    show.server.add_user("anna").await;
    let paid = show.buy(&["Day 2"]).await;
    let email = show.email(1, "Your tickets").await;
    assert_has(&email, &["Saturday, 3 January 2099", "Pit · Day 2"]);
    assert!(!email.contains("Friday"), "{email}");
    let printed = pdf::text(&show.download(&paid, "pdf").await);
    for text in [printed, show.download(&paid, "html").await] {
        assert!(text.contains("Sat 3 Jan 2099") && !text.contains("Fri 2"), "{text}");
    }
    let entry = show.download(&paid, "ics").await;
    assert_has(&entry, &["DTSTART:20990103T050000Z", "DTEND:20990103T220000Z"]);
    let receipt = format!("/bookings/{}/receipt.pdf", paid.text_at("/bookingId"));
    let receipt = pdf::text(&expect(200, show.server.get(&receipt, "anna").await).text);
    assert_has(&receipt, &["Saturday, 3 January 2099"]);

    let pass = show.buy(&["Pass"]).await;
    let printed = pdf::text(&show.download(&pass, "pdf").await);
    assert_has(&printed, &["Fri 2 Jan 2099, 18:00 CET – Sat 3 Jan 2099"]);
    let entry = show.download(&pass, "ics").await;
    assert_has(&entry, &["DTSTART:20990102T170000Z", "DTEND:20990103T220000Z"]);
}

#[tokio::test]
async fn my_tickets_lists_a_day_ticket_with_its_own_day() {
    let show = Show::festival().await;
    let mut shop = pages::Browser::new(&show.server);
    pages::sign_up(&mut shop, "ann", "/").await;
    let login = json!({"email": "ann@example.org", "password": "correct horse"});
    let signed_in = expect(200, show.server.post("/auth/login", "", login).await);
    let user = signed_in.text_at("/user/id");
    let mut cart = show.cart(&["Day 2"]);
    cart["eventId"] = json!(show.event);
    show.server.pay(&expect(201, show.server.post("/bookings", user, cart).await), user).await;
    let page = shop.open("/bookings").await.text;
    assert!(page.contains("Sat 3 Jan 2099") && !page.contains("Fri 2"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_form_moves_both_ends_with_the_date() {
    let show = Show::new().await;
    show.put("sale-end", json!({"saleEndDate": "2019-01-02T17:00:00+01:00"})).await;
    let url = show.server.serve().await;
    let mut page = browser::Browser::start(Screen::Desktop).await;
    let token = show.server.token("organiser", Role::Organiser);
    page.open(&format!("{url}/desk/#token={token}")).await;
    page.see("Events").await;
    page.run(&format!("location.hash = '#/events/{}'", show.event)).await;
    page.see("The online sale has ended.").await;
    page.check("online-sale-ended").await;
    page.click("Change the end of sale").await;
    page.fill("Begins", "2099-01-09T18:00").await;
    let end = page.run("document.querySelector('[name=saleEnd]').value").await;
    assert_eq!(end, "2019-01-09T17:00");
    page.fill("Online sale ends", "2099-01-09T17:00").await;
    page.fill("Desk sale ends", "2099-01-09T19:00").await;
    page.check("ends-of-sale").await;
    page.click("Save").await;
    page.click("Move it").await;
    page.see("Saved.").await;
    let saved = show.server.get(&show.path(""), "organiser").await;
    let seen = ["/status", "/saleEndDate", "/deskSaleEndDate"].map(|name| saved.text_at(name));
    assert_eq!(seen, ["ON_SALE", "2099-01-09T16:00:00Z", "2099-01-09T18:00:00Z"]);
    exchange_at_desk_keeps_the_ticket_type(&show, &mut page).await;
}

async fn exchange_at_desk_keeps_the_ticket_type(show: &Show, page: &mut browser::Browser) {
    show.put("ticket-types", json!({"ticketTypes": [{"name": "Day 1"}, {"name": "Day 2"}]})).await;
    let seat = &show.server.seats(&show.event).await[1];
    let cart = json!({"eventId": show.event, "seatIds": [seat], "ticketTypes": ["Day 2"]});
    let held = expect(201, show.server.post("/bookings", "anna", cart).await);
    show.server.pay(&held, "anna").await;
    page.run(&format!("location.hash = '#/orders/{}'", held.text_at("/bookingReference"))).await;
    page.click("Change seats").await;
    page.click("Choose from a list").await;
    page.run("document.querySelector('.seat-list button:enabled').click()").await;
    assert_eq!(page.run("document.querySelector('.stays select').value").await, "Day 2");
}
