//! The times of an event at the desk, in a browser.

use api_base::time;
use serde_json::json;

use crate::browser::{self, Screen};
use crate::support::event_times::Show;

#[tokio::test(flavor = "multi_thread")]
async fn desk_form_moves_both_ends_with_the_date() {
    let show = Show::new().await;
    show.put("sale-end", json!({"saleEndDate": "2019-01-02T17:00:00+01:00"})).await;
    let mut page = browser::Browser::at_desk(&show.server, Screen::Desktop).await;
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
    http!(show.server, "organiser" GET (show.path(""))
        => .status == "ON_SALE", .saleEndDate == "2099-01-09T16:00:00Z", .deskSaleEndDate == "2099-01-09T18:00:00Z");
    exchange_at_desk_keeps_the_ticket_type(&show, &mut page).await;
}

async fn exchange_at_desk_keeps_the_ticket_type(show: &Show, page: &mut browser::Browser) {
    show.put("ticket-types", json!({"ticketTypes": [{"name": "Day 1"}, {"name": "Day 2"}]})).await;
    let seat = &show.server.seats(&show.event).await[1];
    let cart = json!({"eventId": show.event, "seatIds": [seat], "ticketTypes": ["Day 2"]});
    let held = http!(show.server, "anna" POST "/bookings" with cart => 201);
    show.server.pay(&held, "anna").await;
    page.run(&format!("location.hash = '#/orders/{}'", held.text_at("/bookingReference"))).await;
    page.click("Change seats").await;
    page.click("Choose from a list").await;
    page.run("document.querySelector('.seat-list button:enabled').click()").await;
    assert_eq!(page.run("document.querySelector('.stays select').value").await, "Day 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_shows_the_halls_clock_whatever_the_browser_knows() {
    let show = Show::new().await;
    http!(show.server, "organiser" POST "/shifts" {"currency": "USD", "cashFloat": 0} => 201);
    let mut page = browser::Browser::at_desk(&show.server, Screen::Desktop).await;
    page.call("Emulation.setTimezoneOverride", json!({"timezoneId": "Pacific/Auckland"})).await;
    page.see("Events").await;

    // Every format that would ask the browser about a zone fails from here on.
    let only_utc = "{ const Own = Intl.DateTimeFormat; Intl.DateTimeFormat = function (locale, options) { \
        if (options?.timeZone !== 'UTC') throw new Error('asked the browser'); return new Own(locale, options); }; 0 }";
    page.run(only_utc).await;
    for (path, words) in [("shifts", "Since "), ("reports", "Europe/Stockholm"), ("events", "6:00")]
    {
        page.run(&format!("location.hash = '#/{path}'")).await;
        page.see(words).await;
    }

    // Browsers' databases disagree about the first two zones.
    let module = "import(document.querySelector('link[href$=\"format.js\"]').href)";
    for zone in ["America/Vancouver", "Africa/Casablanca", "Australia/Lord_Howe", "Europe/Dublin"] {
        for instant in ["2027-02-21T02:30:00Z", "2027-07-21T02:30:00Z", "2140-03-30T12:00:00Z"] {
            let on_ticket = time::local_rfc3339(time::parse(instant).unwrap(), zone);
            let there_and_back = format!(
                "{module}.then((it) => [it.local('{instant}', '{zone}'), it.moment('{on_ticket}', '{zone}')])"
            );
            assert_eq!(
                page.run(&there_and_back).await,
                json!([on_ticket[..16], instant]),
                "{zone}"
            );
        }
    }
}
