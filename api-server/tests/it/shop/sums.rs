//! The checkout keeps, applies and charges what the buyer has chosen, or says why it can't.

use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::shop::pages::{Browser, location, sign_up};
use crate::support::seasons::{Season, renewal_tokens, subscriber};

const EMAIL: (&str, &str) = ("email", "bea@example.org");
const AGAIN: &str = "Reserve these seats again";
const MINUTE_MS: u64 = 60_000;

/// A buyer, and events on 15 December and the following days. Holds last ten minutes, and the first seats cost $80.
struct Shop<'a> {
    server: &'a Server,
    browser: Browser<'a>,
    events: Vec<String>,
}

fn path_of(page: &Reply) -> String {
    page.request.strip_prefix("GET ").unwrap().to_owned()
}

impl<'a> Shop<'a> {
    async fn new(server: &'a Server, dates: usize) -> Self {
        let (venue, mut events) = (server.venue().await, Vec::new());
        for day in 15..15 + dates {
            let date = json!({"date": format!("2099-12-{day}T19:00:00Z")});
            events.push(server.event_with(&venue, date).await);
        }
        Self { server, browser: Browser::new(server), events }
    }

    /// Adds the code TENTH, which takes 10 % off.
    async fn add_code(&self, date: usize, more: Value) {
        let code = api_testing::bodies::changed(json!({"code": "TENTH", "percent": 10}), &more);
        http!(self.server, "organiser" POST ("/events/{}/promotions", self.events[date]) with code => 201);
    }

    /// Submits a date's form with these fields, and returns the next page.
    async fn choose(&mut self, date: usize, fields: &str) -> Reply {
        let page = http!(self.browser, GET("/events/{}", self.events[date]));
        let reply =
            http!(self.browser, POST ("/events/{}/hold", self.events[date]) from page with fields);
        if reply.status == 303 { self.browser.open(&location(&reply)).await } else { reply }
    }

    async fn hold(&mut self, date: usize) -> Reply {
        self.choose(date, "seats=0.1").await
    }

    async fn apply(&mut self, page: &Reply, code: &str) -> Reply {
        self.browser.press(page, "Apply", &[("code", code)]).await
    }

    async fn reload_after(&mut self, minutes: u64, page: &Reply) -> Reply {
        self.server.cluster.advance(minutes * MINUTE_MS);
        // The clock advances with the next command.
        self.server.venue().await;
        self.browser.open(&path_of(page)).await
    }

    async fn pay(&mut self, page: &Reply) -> Reply {
        self.browser.press(page, "Pay", &[EMAIL]).await
    }

    async fn expect_revenue(&self, amounts: &[f64]) {
        for (event, amount) in self.events.iter().zip(amounts) {
            http!(self.server, "organiser" GET "/events/{event}/money" => .provider == amount);
        }
    }

    async fn lose_first_seat(&self, date: usize) {
        let (event, seats) = (&self.events[date], self.server.seats(&self.events[date]).await);
        http!(self.server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    }
}

#[tokio::test]
async fn code_discounts_every_date_of_a_checkout() {
    for has_account in [false, true] {
        let server = Server::new();
        let mut shop = Shop::new(&server, 2).await;
        if has_account {
            sign_up(&mut shop.browser, "ann", "/").await;
        }
        shop.add_code(0, json!({})).await;
        shop.add_code(1, json!({})).await;
        shop.hold(0).await;
        let page = shop.hold(1).await;

        let cheaper =
            check!(shop.apply(&page, "tenth").await => 200, has "Pay $288.00", lacks "only for");
        check!(shop.apply(&page, "tenth").await => 200, has "Pay $288.00");
        let page = check!(shop.browser.press(&cheaper, "Remove", &[]).await => has "Pay $320.00");

        let page = shop.apply(&page, "TENTH").await;
        check!(shop.pay(&page).await => has "is confirmed");
        shop.expect_revenue(&[144.0, 144.0]).await;
    }
}

#[tokio::test]
async fn dates_that_refuse_a_code_are_named_and_can_have_their_own() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 3).await;
    shop.add_code(0, json!({})).await;
    shop.add_code(1, json!({"minPlaces": 3})).await;
    shop.add_code(2, json!({"code": "HALF", "percent": 50})).await;
    shop.hold(0).await;
    shop.hold(1).await;
    let page = shop.hold(2).await;

    check!(shop.apply(&page, "NONE").await => 422, has ["That code isn't valid", "Pay $480.00"]);
    let page = check!(shop.apply(&page, "TENTH").await => 200, has "Pay $464.00");
    let message = page.text.split_once("id=\"message\"").unwrap().1.split_once("</p>").unwrap().0;
    check!(message => has ["16 Dec", "is for more tickets", "17 Dec", "is for other dates"], lacks "15 Dec");

    let page = check!(shop.reload_after(0, &page).await => has "only for Tue 15 Dec");
    let page =
        check!(shop.apply(&page, "HALF").await => has ["Pay $384.00", "only for Thu 17 Dec"]);
    shop.pay(&page).await;
    shop.expect_revenue(&[144.0, 160.0, 80.0]).await;
}

#[tokio::test]
async fn date_that_is_added_after_the_code_gets_it_too() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 2).await;
    shop.add_code(0, json!({})).await;
    shop.add_code(1, json!({})).await;
    let page = shop.hold(0).await;
    shop.apply(&page, "TENTH").await;

    check!(shop.hold(1).await => has "Pay $288.00");
}

#[tokio::test]
async fn reserving_again_keeps_the_code_the_types_and_the_buyer() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 1).await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
    server.set(&shop.events[0], "ticket-types", types).await;
    shop.add_code(0, json!({"maxUses": 1})).await;
    let page = shop.choose(0, "seats=0.1&type=Child&type=Adult").await;
    let page = check!(shop.apply(&page, "TENTH").await => has "Pay $108.00");
    let entries =
        [EMAIL, ("name", "Bea"), ("address", "Quay 1"), ("method", "pm_card_visa_chargeDeclined")];
    check!(shop.browser.press(&page, "Pay", &entries).await => 402);

    let lapsed = shop.reload_after(11, &page).await;
    let page = check!(shop.browser.press(&lapsed, AGAIN, &[]).await
        => 200, has ["Pay $108.00", "bea@example.org", "Bea, Quay 1"], lacks "id=\"message\"");
    let repeat = shop.browser.press(&lapsed, AGAIN, &[]).await;
    assert_eq!(path_of(&repeat), path_of(&page));

    // The nearest seats stand in for one that has gone, on the same terms.
    shop.reload_after(11, &page).await;
    shop.lose_first_seat(0).await;
    let lapsed = check!(shop.reload_after(0, &page).await => has "Take A2 and A3 · $120.00");
    let page = check!(shop.browser.press(&lapsed, "Take", &[]).await => has ["Pay $108.00", "Bea, Quay 1"]);
    shop.pay(&page).await;
    shop.expect_revenue(&[108.0]).await;
}

#[tokio::test]
async fn reserving_again_says_what_it_could_not_keep() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 1).await;
    let event = shop.events[0].clone();
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
    server.set(&event, "ticket-types", types).await;
    shop.add_code(0, json!({})).await;
    let page = shop.choose(0, "seats=0.1&type=Child&type=Adult").await;
    let page = shop.apply(&page, "TENTH").await;

    let lapsed = shop.reload_after(11, &page).await;
    http!(server, "organiser" DELETE "/events/{event}/promotions/TENTH" => success);
    let page = check!(shop.browser.press(&lapsed, AGAIN, &[]).await
        => has ["Your code TENTH is no longer valid", "Pay $120.00"]);

    let lapsed = shop.reload_after(11, &page).await;
    server.set(&event, "ticket-types", json!({"ticketTypes": [{"name": "Adult"}]})).await;
    let page = check!(shop.browser.press(&lapsed, AGAIN, &[]).await
        => has ["The ticket types have changed", "Pay $160.00"]);

    let lapsed = shop.reload_after(11, &page).await;
    server.set(&event, "fees", json!({"fees": [{"name": "Service", "perPlace": 1.5}]})).await;
    check!(shop.browser.press(&lapsed, AGAIN, &[]).await => has "changed from $160.00 to $163.00");
}

#[tokio::test]
async fn other_seats_keep_the_code_or_say_why_not() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 1).await;
    shop.add_code(0, json!({"minPlaces": 2})).await;
    let page = shop.hold(0).await;
    let page = shop.apply(&page, "TENTH").await;

    shop.reload_after(11, &page).await;
    check!(shop.choose(0, "seats=1.2").await => has "Pay $144.00");
    check!(shop.choose(0, "seats=2").await => has ["Your code TENTH is for more tickets", "Pay $80.00"]);
}

#[tokio::test]
async fn date_that_expires_is_named_in_the_checkout_and_can_be_held_again() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 2).await;
    shop.add_code(0, json!({})).await;
    let first = shop.hold(0).await;
    shop.apply(&first, "TENTH").await;
    shop.reload_after(6, &first).await;
    let both = check!(shop.hold(1).await => has "Pay $304.00");

    let expired = ["for 1 date has expired", "Tue 15 Dec", "Pay $160.00"];
    let page = shop.reload_after(5, &both).await;
    for words in expired {
        check!(&page => has words);
    }
    check!(shop.pay(&both).await => 409, has expired[0]);
    check!(shop.reload_after(0, &first).await => has ["Your reservation has expired", "Wed 16 Dec", "still reserved"]);

    let page =
        check!(shop.browser.press(&page, AGAIN, &[]).await => has "Pay $304.00", lacks "expired");
    shop.pay(&page).await;
    shop.expect_revenue(&[144.0, 160.0]).await;
}

#[tokio::test]
async fn expired_date_stays_named_until_it_is_removed() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 2).await;
    let first = shop.hold(0).await;
    shop.reload_after(11, &first).await;

    let page = check!(shop.hold(1).await => has ["has expired", "Tue 15 Dec"]);
    check!(shop.browser.press(&page, "Remove this date", &[]).await => 200, has "Pay $160.00", lacks "15 Dec");
}

#[tokio::test]
async fn date_that_is_cancelled_is_named_in_the_checkout() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 2).await;
    shop.hold(0).await;
    let both = shop.hold(1).await;
    http!(server, "organiser" POST ("/events/{}/cancel", shop.events[0]) => success);

    check!(shop.reload_after(0, &both).await => has ["Tue 15 Dec", "not on sale now", "Pay $160.00"], lacks AGAIN);
}

#[tokio::test]
async fn all_dates_that_have_expired_are_named_and_held_again() {
    for has_account in [false, true] {
        let server = Server::new();
        let mut shop = Shop::new(&server, 8).await;
        if has_account {
            sign_up(&mut shop.browser, "ann", "/").await;
        }
        let mut page = shop.hold(0).await;
        for date in 1..8 {
            page = shop.hold(date).await;
        }

        let lapsed = shop.reload_after(11, &page).await;
        for day in 15..23 {
            check!(&lapsed => has format!(" {day} Dec"));
        }
        let mut without_answer = shop.browser.clone();
        let page = check!(shop.browser.press(&lapsed, AGAIN, &[]).await => has "Pay $1,280.00");
        let repeat = check!(without_answer.press(&lapsed, AGAIN, &[]).await => has "Pay $1,280.00");
        assert_eq!(path_of(&repeat), path_of(&page));

        shop.pay(&page).await;
        shop.expect_revenue(&[160.0; 8]).await;
    }
}

#[tokio::test]
async fn date_whose_seat_goes_meanwhile_is_named_and_the_others_are_held_again() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 2).await;
    shop.hold(0).await;
    let both = shop.hold(1).await;
    let lapsed = shop.reload_after(11, &both).await;
    shop.lose_first_seat(0).await;

    let page = check!(shop.browser.press(&lapsed, AGAIN, &[]).await
        => has ["Tue 15 Dec", "A1 has just gone", "Pay $160.00"]);
    check!(shop.browser.press(&page, "Take", &[]).await => has "Pay $320.00", lacks "expired");
}

#[tokio::test]
async fn ninth_date_is_refused_and_pushes_no_other_out_of_the_checkout() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 9).await;
    let mut page = shop.hold(0).await;
    for date in 1..8 {
        page = shop.hold(date).await;
    }

    check!(shop.hold(8).await => 422, has "too many dates");
    check!(shop.reload_after(0, &page).await => has "Total for 8 dates");
}

#[tokio::test]
async fn paying_asks_about_a_code_that_was_only_typed() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 1).await;
    shop.add_code(0, json!({})).await;
    let page = shop.hold(0).await;

    let asked = shop.browser.press(&page, "Pay", &[EMAIL, ("code", "TENTH")]).await;
    assert_eq!(server.ledger_lines("succeed"), 0);
    check!(&asked => 422, has ["your code is not applied", "value=\"TENTH\""]);

    let page = check!(shop.browser.press(&asked, "Apply", &[]).await => has ["Pay $144.00", "bea@example.org"]);
    shop.pay(&page).await;
    shop.expect_revenue(&[144.0]).await;
}

#[tokio::test]
async fn code_that_was_refused_does_not_hold_up_the_payment_until_it_is_corrected() {
    let server = Server::new();
    let mut shop = Shop::new(&server, 1).await;
    let page = shop.hold(0).await;
    let page = check!(shop.apply(&page, "TENHT").await => 422, has "value=\"TENHT\"");

    let corrected = shop.browser.press(&page, "Pay", &[EMAIL, ("code", "TENTH")]).await;
    check!(corrected => 422, has "your code is not applied");

    let declined = [EMAIL, ("method", "pm_card_visa_chargeDeclined")];
    let page = check!(shop.browser.press(&page, "Pay", &declined).await => 402);
    check!(shop.browser.press(&page, "Pay", &[("method", "pm_card_visa")]).await => has "is confirmed");
}

#[tokio::test]
async fn paying_for_a_renewal_asks_about_ticked_seats() {
    let server = Server::new();
    let season = Season::open(&server).await;
    check!(season.offer(&json!([subscriber("ida", &[1, 2])])).await => .kept == 1);
    let token = renewal_tokens(&server, "ida").await.remove(0);
    let mut browser = Browser::new(&server);
    let order = location(&http!(browser, GET "/orders/{token}"));
    let page = http!(browser, GET order => has "Pay $200.00");

    // The tick also outlasts a refusal that comes before the question.
    let refused =
        check!(browser.press(&page, "Pay", &[("drop", "0"), ("email", "ida")]).await => 422);
    let asked = browser.press(&refused, "Pay", &[("email", "ida@example.org")]).await;
    assert_eq!(server.ledger_lines("succeed"), 0);
    check!(&asked => 422, has "you have ticked seats");
    assert_eq!(season.states().await, ["RRAAA"; 3]);

    let page =
        check!(browser.press(&asked, "Give up the ticked seats", &[]).await => has "Pay $100.00");
    check!(browser.press(&page, "Pay", &[]).await => has "is confirmed");
    // The seat that was given up stays in the season's stock.
    assert_eq!(season.states().await, ["BSAAA"; 3]);
}
