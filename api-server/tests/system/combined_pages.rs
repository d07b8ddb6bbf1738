//! One order for two dates, in the shop and at the desk, in a real browser.

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::support::seat_map::server;

async fn two_dates(server: &Server) -> [String; 2] {
    let first = server
        .event_with(&server.venue().await, json!({"prices": {"Balcony": 40, "Floor": 40}}))
        .await;
    http!(server, "organiser" POST "/events/{first}/dates" {"dates": ["2099-12-16T19:00:00Z"], "publish": true} => success);
    let dates =
        server.until(&format!("/events/{first}/dates"), |it| it.list("/dates").len() == 2).await;
    [first, dates.text_at("/dates/1/id").to_owned()]
}

#[tokio::test]
async fn guest_adds_a_date_and_pays_once() {
    let server = server();
    let [first, _] = two_dates(&server).await;
    let mut phone = Browser::start(Screen::Phone).await;
    phone.open(&format!("{}/events/{first}", server.serve().await)).await;
    phone.click("Best seats").await;
    phone.click("Go to checkout").await;
    phone.click("Add another date").await;
    phone.see("Choose another date.").await;
    phone.click("Wed 16 Dec").await;
    phone
        .until(
            "the second date",
            &format!("!location.pathname.includes('{first}') && page.sees('Tap the map')"),
        )
        .await;
    phone.click("Best seats").await;
    phone.click("Go to checkout").await;
    phone.see("Total for 2 dates").await;
    phone.fill("Email", "bea@example.org").await;
    phone.check("two-dates-checkout").await;
    phone.click("Pay $160.00").await;
    phone.see("Dates of this order").await;
    phone.check("two-dates-tickets").await;
    assert_eq!(server.ledger_lines("succeed"), 1);
    http!(server, anyone GET "/events/{first}/seats?status=SOLD" => .seats len 2);
}

#[tokio::test]
async fn guest_has_one_code_for_two_dates_and_gets_both_again_after_they_expire() {
    let server = server();
    let dates = two_dates(&server).await;
    let url = server.serve().await;
    let mut phone = Browser::start(Screen::Phone).await;
    for date in &dates {
        http!(server, "organiser" POST "/events/{date}/promotions" {"code": "TENTH", "percent": 10} => 201);
        phone.open(&format!("{url}/events/{date}?seats=0.1")).await;
        phone.click("Go to checkout").await;
        phone.see("Where should we send").await;
        server.cluster.advance(240_000);
    }
    phone.fill("Email", "bea@example.org").await;
    phone.click("Do you have a promotion code?").await;
    phone.fill("Promotion code", "tenth").await;
    phone.click("Pay $160.00").await;
    phone.see("because your code is not applied").await;
    phone.check("code-not-applied").await;
    phone.click("Apply").await;
    phone.see("Pay $144.00").await;
    phone.check("two-dates-with-code").await;

    for (ms, words, picture) in [
        (180_000, "Your reservation for 1 date has expired", "one-date-expired"),
        (240_000, "You haven't been charged.", "two-dates-expired"),
    ] {
        server.cluster.advance(ms);
        server.venue().await;
        phone.reload().await;
        phone.see(words).await;
        phone.check(picture).await;
    }
    phone.click("Reserve these seats again").await;
    phone.see("Pay $144.00").await;

    // Enter in a field of the payment pays.
    phone.fill("Email", "bea@example.org").await;
    phone.type_keys("\r").await;
    phone.see("Dates of this order").await;
}

#[tokio::test]
async fn clerk_sells_two_dates_for_one_sum() {
    let server = server();
    let dates = two_dates(&server).await;
    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Halls").await;
    for date in &dates {
        page.run(&format!("location.hash = '#/events/{date}/sell'")).await;
        page.click("Reserve the best seats").await;
        page.see("Add another date").await;
    }
    page.click("Tue, Dec 15").await;
    page.check("two-dates-at-desk").await;
    page.click("Paid $160.00").await;
    page.see("Next sale").await;
    page.check("two-dates-sold").await;
    page.click("Tue, Dec 15").await;
    page.see("Paid together with").await;
    for date in dates {
        http!(server, "organiser" GET "/events/{date}/money" => .cash == 80.0);
    }
}
