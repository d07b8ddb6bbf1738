//! Buying by the map of the hall, in a real browser.

use std::time::Duration;

use serde_json::{Value, json};

use crate::browser::{Browser, Screen};
use crate::harness::{Server, TIMEOUT};

/// A server with an `http` address, so that browsers keep its cookies without TLS.
pub(crate) fn server() -> Server {
    Server::with(|options| options.public_url = "http://localhost".to_owned())
}

/// Registers by the page's form, and goes on to `path`.
pub(crate) async fn register(page: &mut Browser, url: &str, path: &str) {
    page.open(&format!("{url}/register?next={path}")).await;
    until(page, "document.querySelector('[name=password]') !== null").await;
    for (name, value) in [("email", "ann@example.org"), ("password", "correct horse")] {
        page.run(&format!("document.querySelector('[name={name}]').value = '{value}'")).await;
    }
    press(page, "main form button").await;
}

/// Waits until the page is loaded and `script` returns true: before its style sheets have come, things are in other
/// places. Where scripts are switched off, a page can't wait by itself.
async fn until(page: &mut Browser, script: &str) {
    let is_so = format!("document.readyState === 'complete' && ({script})");
    let looking = async {
        while page.run(&is_so).await != true {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, looking).await.expect(script);
}

async fn press(page: &mut Browser, selector: &str) {
    let middle = format!(
        "(() => {{ const it = document.querySelector('{selector}'); it.scrollIntoView({{ block: 'center' }}); \
         const {{ x, y, width, height }} = it.getBoundingClientRect(); \
         return [x + width / 2, y + height / 2]; }})()"
    );
    let at = page.run(&middle).await;
    page.draw().await;
    page.press(number(&at[0]), number(&at[1])).await;
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap()
}

/// Position on the screen of the seat that the map describes with these words.
pub(crate) async fn find(page: &mut Browser, words: &str) -> (f64, f64) {
    let canvas = "(({ x, y, width, height }) => [x, y, width, height])\
                  (document.querySelector('#map canvas').getBoundingClientRect())";
    let canvas = page.run(canvas).await;
    let [left, top, width, height] = [0, 1, 2, 3].map(|at| number(&canvas[at]));
    for line in 0..40 {
        for place in 0..40 {
            let x = left + width * (f64::from(place) + 0.5) / 40.0;
            let y = top + height * (f64::from(line) + 0.5) / 40.0;
            page.point(x, y).await;
            let tip = "document.querySelector('.tip:not([hidden])')?.textContent ?? ''";
            if page.run(tip).await.as_str().unwrap().contains(words) {
                return (x, y);
            }
        }
    }
    panic!("the map shows no {words}");
}

#[tokio::test]
async fn visitor_buys_from_seat_map_on_a_phone() {
    let server = server();
    let event = server.event().await;
    let (url, path) = (server.serve().await, format!("/events/{event}"));
    let mut phone = Browser::start(Screen::Phone).await;
    register(&mut phone, &url, &path).await;
    phone.see("Best seats").await;
    phone.check("event").await;

    // One seat is chosen on the map, which shows its details before.
    phone.click("One fewer").await;
    let (x, y) = find(&mut phone, "FLOOR, row B, seat 2 · $250.00").await;
    phone.press(x, y).await;
    phone.see("$250.00 · 1 ticket").await;
    // Somebody else buys it; the seat beside it is offered.
    let seats = server.seats(&event).await;
    let quicker = json!({"eventId": event, "seatIds": [seats[4]]});
    assert_eq!(server.post("/bookings", "bob", quicker).await.status, 201);
    phone.see("Somebody was quicker: FLOOR, row B, seat 2").await;
    phone.check("event-lost").await;
    phone.click("Take FLOOR, row B, seat 1").await;
    phone.see("$250.00 · 1 ticket").await;

    // The best two together, in one tap.
    phone.click("Remove FLOOR, row B, seat 1").await;
    phone.click("One more").await;
    phone.click("Best seats").await;
    phone.see("$160.00 · 2 tickets").await;
    phone.check("event-chosen").await;
    phone.click("Go to checkout").await;
    phone.see("Checkout").await;
    phone.see("$160.00").await;
    phone.check("checkout").await;
    phone.click("Pay $160.00").await;
    phone.see("Your tickets").await;
    phone.check("tickets").await;
}

#[tokio::test]
async fn visitor_buys_from_seat_list_without_scripts() {
    let server = server();
    let event = server.event().await;
    let (url, path) = (server.serve().await, format!("/events/{event}"));
    let mut phone = Browser::start(Screen::Phone).await;
    phone.call("Emulation.setScriptExecutionDisabled", json!({"value": true})).await;
    register(&mut phone, &url, &path).await;
    until(&mut phone, "document.querySelector('.seat') !== null").await;
    assert_eq!(phone.run("document.querySelector('canvas') === null").await, true);
    press(&mut phone, ".seat input:enabled").await;
    press(&mut phone, ".bar button").await;
    until(&mut phone, "document.querySelector('h1')?.innerText === 'Checkout'").await;
    press(&mut phone, "form.pay button").await;
    until(&mut phone, "document.querySelector('h1')?.innerText === 'Your tickets'").await;
}

#[tokio::test]
async fn seat_list_is_navigable_with_arrow_keys() {
    let server = server();
    let event = server.event().await;
    let url = server.serve().await;
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/events/{event}")).await;
    page.see("Best seats").await;
    page.check("event").await;
    page.click("Choose from a list").await;
    page.run("document.querySelector('[data-place][tabindex=\"0\"]').focus()").await;
    for (key, text, code) in [("ArrowDown", "", 40), ("ArrowRight", "", 39), (" ", " ", 32)] {
        page.key(key, text, code).await;
    }
    page.see("FLOOR, row B, seat 2").await;
    page.see("$250.00 · 1 ticket").await;
}
