//! Moving an event at the desk, in a browser.

use api_app::tokens::Role;
use serde_json::json;

use crate::browser;
use crate::browser::Screen;
use crate::support::event_times::{Show, expect};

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
