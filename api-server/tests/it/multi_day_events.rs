//! An event of two days: passes and tickets for a day share the hall's capacity, and are valid on their days.

use api_app::tokens::Role;
use axum::http::Method;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};
use serde_json::{Value, json};

use crate::browser::{self, Screen};
use crate::harness::{Reply, Server};
use crate::pages::{Browser, location};

struct Festival {
    server: Server,
    event: String,
    pit: String,
}

impl Festival {
    /// The hall takes three people a day. One day is today, the other tomorrow.
    async fn new() -> Self {
        let server = Server::new();
        let (event, pit) = server.event_with_floor().await;
        let festival = Self { server, event, pit };
        let types = ["Friday", "Saturday", "Weekend pass"].map(|name| json!({"name": name}));
        let set = festival.put("ticket-types", json!({"ticketTypes": types})).await;
        assert_eq!(set.status, 200, "{}", set.text);
        let set = festival.put("capacities", festival.days(3).await).await;
        assert_eq!(set.status, 200, "{}", set.text);
        assert_eq!(set.at("/capacities/1/available"), 3);
        festival
    }

    async fn put(&self, name: &str, body: Value) -> Reply {
        let path = format!("/events/{}/{name}", self.event);
        self.server.call(Method::PUT, &path, "organiser", "", Some(body)).await
    }

    async fn days(&self, places: u32) -> Value {
        let event = self.server.get(&format!("/events/{}", self.event), "").await;
        let zone = TimeZone::get(event.text_at("/timeZone")).unwrap();
        let now = i64::try_from(self.server.cluster.clock_ms()).unwrap();
        let now = Timestamp::from_millisecond(now).unwrap().to_zoned_datetime(zone).datetime();
        // A night belongs to the day before.
        let today = now.checked_sub(6.hours()).unwrap().date();
        let day = |name: &str, date: jiff::civil::Date| {
            let types = [name, "Weekend pass"];
            json!({"name": name, "places": places, "ticketTypes": types, "date": date.to_string()})
        };
        let days = [day("Friday", today), day("Saturday", today.tomorrow().unwrap())];
        json!({"capacities": days})
    }

    async fn hold(&self, who: &str, quantity: usize, ticket_type: &str) -> Reply {
        let types = vec![ticket_type; quantity];
        let areas = json!([{"areaId": self.pit, "quantity": quantity, "ticketTypes": types}]);
        let body = json!({"eventId": self.event, "areas": areas});
        self.server.post("/bookings", who, body).await
    }

    /// Tickets that are left of each type.
    async fn left(&self) -> Vec<u64> {
        let prices = self.server.get(&format!("/events/{}/prices", self.event), "").await;
        let types = prices.at("/ticketTypes").as_array().unwrap().iter();
        types.map(|it| it["available"].as_u64().unwrap()).collect()
    }

    async fn scan(&self, paid: &Reply, ticket: usize) -> Reply {
        let ticket = paid.text_at(&format!("/tickets/{ticket}/ticketId"));
        let body = json!({"ticketId": ticket, "door": "North"});
        self.server.post("/tickets/redeem", "door", body).await
    }
}

#[tokio::test]
async fn passes_and_day_tickets_share_capacity() {
    let festival = Festival::new().await;
    let server = &festival.server;
    let passes = festival.hold("anna", 2, "Weekend pass").await;
    server.pay(&passes, "anna").await;
    assert_eq!(festival.hold("bert", 1, "Saturday").await.status, 201);
    assert_eq!(festival.left().await, [1, 0, 0]);
    let refused = festival.hold("carl", 1, "Saturday").await;
    refused.problem(409, "capacity-reached");
    assert_eq!((refused.text_at("/name"), refused.at("/available")), ("Saturday", &json!(0)));

    // The shop offers what is left.
    let mut browser = Browser::new(server);
    let path = format!("/events/{}", festival.event);
    let page = browser.open(&path).await;
    let chosen = format!("{}=1", festival.pit);
    let booking = location(&browser.submit(&page, &format!("{path}/hold"), &chosen).await);
    let asked = browser.open(&booking).await;
    assert!(asked.text.contains(r#"<option value="Friday" selected>Friday"#), "{}", asked.text);
    let out = r#"<option value="Saturday" disabled>Saturday · $250.00 · Sold out"#;
    assert!(asked.text.contains(out), "{}", asked.text);
    assert_eq!(location(&browser.submit(&asked, &format!("{booking}/release"), "").await), path);

    // Seats are free, but nobody could use them.
    assert_eq!(festival.hold("carl", 1, "Friday").await.status, 201);
    let event = server.get(&path, "").await;
    assert_eq!(event.text_at("/status"), "SOLD_OUT", "{}", event.text);
    let less = festival.put("capacities", festival.days(2).await).await;
    less.problem(409, "capacity-in-use");
    assert_eq!((less.text_at("/name"), less.at("/minPlaces")), ("Friday", &json!(3)));

    // A pass that is refunded frees a ticket for each of its days.
    let refund = format!("/bookings/{}/refund", passes.text_at("/bookingId"));
    let back = server.post(&refund, "organiser", json!({"places": [0], "reason": "ill"})).await;
    assert_eq!(back.status, 200, "{}", back.text);
    assert_eq!(festival.left().await, [1, 1, 1]);
    assert_eq!(festival.hold("dora", 1, "Saturday").await.status, 201);
    assert_eq!(festival.left().await, [1, 0, 0]);
}

#[tokio::test]
async fn standing_area_has_full_capacity_each_day() {
    let festival = Festival::new().await;
    let set = festival.put("capacities", festival.days(9).await).await;
    assert_eq!(set.status, 200, "{}", set.text);
    assert_eq!(festival.hold("anna", 4, "Friday").await.status, 201);
    for ticket_type in ["Friday", "Weekend pass"] {
        let full = festival.hold("bert", 1, ticket_type).await;
        full.problem(409, "capacity-reached");
        assert_eq!((full.text_at("/name"), full.at("/available")), ("Friday", &json!(0)));
    }
    assert_eq!(festival.hold("carl", 4, "Saturday").await.status, 201);
    // The tickets that were sold would not fit on one day.
    let none = festival.put("capacities", json!({"capacities": []})).await;
    none.problem(409, "capacity-in-use");
}

#[tokio::test]
async fn p7_pass_admits_once_per_day() {
    let festival = Festival::new().await;
    let server = &festival.server;
    let pass = server.pay(&festival.hold("anna", 1, "Weekend pass").await, "anna").await;
    let saturday = server.pay(&festival.hold("bert", 1, "Saturday").await, "bert").await;
    assert_eq!(festival.scan(&pass, 0).await.status, 200);
    festival.scan(&pass, 0).await.problem(409, "ticket-redeemed");
    let early = festival.scan(&saturday, 0).await;
    early.problem(409, "ticket-not-today");
    let list = server.get(&format!("/events/{}/door-list", festival.event), "door").await;
    assert_eq!(list.at("/tickets/1/days/0/from"), early.at("/validFrom"), "{}", list.text);

    let opens: Timestamp = early.text_at("/validFrom").parse().unwrap();
    let opens_ms = u64::try_from(opens.as_millisecond()).unwrap();
    let friday = api_base::time::rfc3339(server.cluster.clock_ms());
    server.cluster.advance(opens_ms - server.cluster.clock_ms());
    let counts = async || {
        let counts = server.get(&format!("/events/{}/admissions", festival.event), "door").await;
        json!([counts.at("/admitted"), counts.at("/inside")])
    };
    // Nobody was checked out on Friday, and yet nobody is inside once Saturday's first command has moved the clock.
    assert_eq!(festival.hold("carl", 1, "Saturday").await.status, 201);
    assert_eq!(counts().await, json!([1, 0]));
    let list = server.get(&format!("/events/{}/door-list", festival.event), "door").await;
    assert_eq!(
        json!([list.at("/tickets/0/came"), list.at("/tickets/0/inside")]),
        json!([true, false])
    );
    for ticket in [&pass, &saturday] {
        let let_in = festival.scan(ticket, 0).await;
        assert_eq!(let_in.status, 200, "{}", let_in.text);
        festival.scan(ticket, 0).await.problem(409, "ticket-redeemed");
    }
    let late = json!({"code": pass.at("/tickets/0/code"), "door": "South", "scannedAt": friday});
    server.post("/tickets/leave", "door", late).await.problem(409, "ticket-not-redeemed");
    assert_eq!(counts().await, json!([2, 2]));
}

/// Fills the line of a new capacity.
const FILL: &str = r#"
    const cards = [...document.querySelectorAll("section.card")];
    const card = cards.find((it) => it.querySelector("h2").textContent === "Capacities");
    const line = [...card.querySelectorAll("fieldset")].at(-1);
    const say = (input) => input.dispatchEvent(new Event("input", { bubbles: true }));
    for (const [key, value] of [["name", "Camping"], ["places", "2"]]) {
        const input = line.querySelector(`[name$=".${key}"]`);
        input.value = value;
        say(input);
    }
    const pass = [...line.querySelectorAll("label.check")].find((it) => it.textContent === "Weekend pass");
    pass.click();
"#;

#[tokio::test(flavor = "multi_thread")]
async fn an_organiser_sets_capacities_at_the_desk() {
    let festival = Festival::new().await;
    let server = &festival.server;
    let url = server.serve().await;
    let mut page = browser::Browser::start(Screen::Desktop).await;
    let token = server.token("organiser", Role::Organiser);
    page.open(&format!("{url}/desk/#token={token}")).await;
    page.see("Dvořák: New World").await;
    page.run(&format!("location.hash = '#/events/{}/prices'", festival.event)).await;
    page.click("Add a capacity").await;
    page.run(FILL).await;
    page.check("capacities").await;
    page.click("Save").await;
    page.see("Saved.").await;
    let terms = server.get(&format!("/events/{}/terms", festival.event), "organiser").await;
    let camping =
        json!({"name": "Camping", "places": 2, "available": 2, "ticketTypes": ["Weekend pass"]});
    assert_eq!(terms.at("/capacities/2"), &camping, "{}", terms.text);
    assert!(terms.at("/capacities/0/date").is_string(), "{}", terms.text);
}

#[tokio::test]
async fn invalid_capacity_is_refused() {
    let festival = Festival::new().await;
    let capacity = |changes: Value| {
        let mut one = json!({"name": "Friday", "places": 3, "ticketTypes": ["Friday"]});
        one.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        one
    };
    let set = async |all: Vec<Value>| festival.put("capacities", json!({"capacities": all})).await;
    for (changes, code) in [
        (json!({"name": " "}), "invalid"),
        (json!({"date": "2027-02-29"}), "invalid"),
        (json!({"date": "2027-02-28T10:00:00Z"}), "invalid"),
        (json!({"ticketTypes": []}), "invalid"),
        (json!({"ticketTypes": ["Friday", "Friday"]}), "invalid"),
        (json!({"ticketTypes": ["Sunday"]}), "ticket-type-unknown"),
    ] {
        set(vec![capacity(changes)]).await.problem(422, code);
    }
    set(vec![capacity(json!({})), capacity(json!({}))]).await.problem(422, "invalid");
    set(vec![capacity(json!({})); 33]).await.problem(422, "invalid");
    assert_eq!(festival.left().await, [3, 3, 3]);
    // Without any capacities, types are sold as long as there are places.
    assert_eq!(set(Vec::new()).await.status, 200);
    assert_eq!(festival.hold("anna", 4, "Friday").await.status, 201);
}
