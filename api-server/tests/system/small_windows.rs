//! Maps and tickets in the windows that phones and laptops leave to a page, and tickets without a network.

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::seat_map_page::{browser, concert, game, tap_seat, until, until_drawn};
use crate::support::seasons::Season;
use crate::support::seat_map::server;
use crate::support::transfers::{BEN, Order, emailed_link};

async fn window(screen: Screen, width: u32, height: u32) -> Browser {
    let mut page = browser(screen).await;
    let size =
        json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < height});
    page.call("Emulation.setDeviceMetricsOverride", size).await;
    page
}

async fn assert_in_view(page: &mut Browser, selector: &str) {
    let it = format!("document.querySelector('{selector}')");
    until(page, &format!("{it} !== null")).await;
    page.draw().await;
    let below =
        page.run(&format!("{it}.getBoundingClientRect().bottom + scrollY - innerHeight")).await;
    assert!(below.as_f64().unwrap() <= 0.0, "{selector} ends {below} px below the window");
}

#[tokio::test]
async fn map_on_a_laptop_is_wholly_in_view_with_row_names() {
    let server = server();
    let (event, url) = (concert(&server).await, server.serve().await);
    let mut page = window(Screen::Desktop, 1366, 680).await;
    page.open(&format!("{url}/events/{event}")).await;
    assert_in_view(&mut page, "canvas").await;
    until_drawn(&mut page, 12, "/^[A-Z]$/.test(text)").await;
    page.tab_to("Best seats").await;
    page.type_keys("\r").await;
    page.key("Tab", "", 9).await;
    assert_eq!(page.run("document.activeElement.textContent").await, "Go to checkout");

    page.open(&format!("{url}/desk/#token={}", server.token_of("organiser"))).await;
    page.see("Dvořák").await;
    page.run(&format!("location.hash = '#/events/{event}/sell'")).await;
    assert_in_view(&mut page, "canvas").await;
    until_drawn(&mut page, 12, "/^[A-Z]$/.test(text)").await;
}

/// Asserts that the text of each such element takes at most so many lines.
async fn assert_lines(page: &mut Browser, selector: &str, lines_max: u64) {
    let script = format!(
        "Math.max(...[...document.querySelectorAll('{selector}')].map((it) => {{
            const range = new Range();
            range.selectNodeContents(it);
            return range.getClientRects().length;
        }}))"
    );
    let lines = page.run(&script).await.as_u64().unwrap();
    assert!(lines <= lines_max, "{selector} has {lines} lines");
}

#[tokio::test]
async fn season_shows_its_title_and_plays_first_and_then_its_whole_map() {
    let server = server();
    let season = Season::open(&server).await;
    let url = format!("{}/seasons/{}", server.serve().await, season.id);

    let mut laptop = window(Screen::Desktop, 1366, 680).await;
    laptop.open(&url).await;
    until(&mut laptop, "document.querySelector('.picker.ready') !== null").await;
    assert_lines(&mut laptop, "h1", 1).await;
    assert_in_view(&mut laptop, ".plays > li:last-child h3").await;

    laptop.click("Choose seats").await;
    let is_map_in_view = "(({ top, bottom }) => top >= document.querySelector('.top').offsetHeight \
                          && bottom <= innerHeight)(document.querySelector('#map').getBoundingClientRect())";
    until(&mut laptop, is_map_in_view).await;

    let mut phone = window(Screen::Phone, 390, 664).await;
    phone.open(&url).await;
    until(&mut phone, "document.querySelector('.picker')?.dataset.counter === 'below'").await;
    assert_lines(&mut phone, ".savings tbody th", 1).await;
    assert_eq!(phone.run("document.querySelector('.bar').checkVisibility()").await, false);
}

#[tokio::test]
async fn first_screen_of_a_phone_has_a_way_to_buy_in_the_shop_and_at_the_desk() {
    let server = server();
    let (event, url) = (concert(&server).await, server.serve().await);
    let mut phone = window(Screen::Phone, 390, 664).await;
    phone.open(&format!("{url}/")).await;
    until(&mut phone, "document.querySelector('.search')?.offsetHeight <= 48").await;
    phone.check("home").await;

    phone.open(&format!("{url}/events/{event}")).await;
    assert_in_view(&mut phone, ".many > button").await;
    phone.click("Best seats").await;
    // The map shows the chosen seats with their numbers, above the cart.
    until_drawn(&mut phone, 20, "/^[0-9]+$/.test(text)").await;
    let is_above_cart = "document.querySelector('#map').getBoundingClientRect().bottom \
                         <= document.querySelector('.bar').getBoundingClientRect().top";
    until(&mut phone, is_above_cart).await;
    until(&mut phone, "document.querySelector('.legend').offsetHeight < 60").await;
    let are_buttons_below_seats = "document.querySelector('.tools').getBoundingClientRect().top \
                                   >= document.querySelector('canvas').getBoundingClientRect().bottom - 1";
    until(&mut phone, are_buttons_below_seats).await;

    phone.open(&format!("{url}/desk/#token={}", server.token_of("organiser"))).await;
    phone.see("Dvořák").await;
    phone.run(&format!("location.hash = '#/events/{event}/sell'")).await;
    let begins_high = "document.querySelector('canvas')?.getBoundingClientRect().top < 400";
    until(&mut phone, begins_high).await;
    phone.check("sell").await;
}

#[tokio::test]
async fn stadium_on_a_phone_leads_from_a_list_of_sections_to_one_whole_section() {
    let server = server();
    let event = game(&server).await;
    let mut phone = window(Screen::Phone, 390, 664).await;
    phone.open(&format!("{}/events/{event}", server.serve().await)).await;
    phone.see("Best seats").await;
    assert_eq!(phone.run("document.querySelectorAll('.by-section li').length > 20").await, true);
    phone.run("[...document.querySelectorAll('.by-section button')].find((it) => it.textContent.startsWith('東下C')).click()").await;
    phone.see("All sections").await;
    until_drawn(&mut phone, 1, "text.includes('↑')").await;
    phone.check("stadium-section").await;
    phone.click("Best seats").await;
    phone.see("$150.00 · 2 tickets").await;
    check!(phone.run("document.querySelector('.where').textContent").await => json has "東下C");
    phone.click("All sections").await;
    tap_seat(&mut phone, "西上B · from $45").await;
    until(&mut phone, "document.querySelector('.section-step').innerText.includes('西上B')").await;
}

/// Waits until the device has this many offline copies.
async fn until_copies(page: &mut Browser, count: usize) {
    let copies = "caches.open('rowlock-tickets').then((it) => it.keys())";
    until(page, &format!("{copies}.then((all) => all.length === {count})")).await;
}

#[tokio::test]
async fn tickets_open_offline_until_their_link_ends_or_the_visitor_signs_out() {
    let server = Server::with(|options| options.public_url = "http://localhost".to_owned());
    let name = json!({"name": "The Most Excellent and Lamentable Tragedy of Romeo and Juliet, with an Introduction"});
    let order = Order::of(&server, server.event_with(&server.venue().await, name).await).await;
    check!(order.send(2, BEN).await => success);
    let link = emailed_link(&server, BEN).await;
    let network = Network::to(&server.serve().await).await;
    let (own, friends) =
        (format!("{}/orders/{}", network.url, order.token), format!("{}/t/{link}", network.url));
    let mut phone = window(Screen::Phone, 390, 664).await;
    for url in [&own, &friends] {
        phone.open(url).await;
        assert_in_view(&mut phone, ".ticket-place").await;
        assert_in_view(&mut phone, ".ticket img").await;
        phone.see("Saved on this device").await;
    }

    network.is_up.send_replace(false);
    phone.open(&own).await;
    phone.see("Offline copy").await;
    phone.see("Row A · Seat 1").await;
    assert_in_view(&mut phone, ".ticket img").await;
    check!(phone.run("document.body.innerHTML").await => json lacks ["@example.org", "form_token", "$"]);
    phone.open(&format!("{}/bookings", network.url)).await;
    phone.see("Tickets on this device").await;
    phone.run("document.querySelector('a:last-child').click()").await;
    phone.see("Ticket 1 of 1").await;

    network.is_up.send_replace(true);
    check!(order.take_back(2).await => success);
    phone.open(&friends).await;
    until_copies(&mut phone, 1).await;
    phone.open(&format!("{}/bookings", network.url)).await;
    phone.click("Remove these orders from it").await;
    until(&mut phone, "location.pathname === '/'").await;
    until_copies(&mut phone, 0).await;
}

/// A proxy that can be cut. A page's emulated loss of network does not reach its service worker.
struct Network {
    url: String,
    is_up: tokio::sync::watch::Sender<bool>,
}

impl Network {
    async fn to(server: &str) -> Self {
        let (listener, url) = crate::harness::listen().await;
        let (is_up, state) = tokio::sync::watch::channel(true);
        let address = server.trim_start_matches("http://").to_owned();
        tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let mut far = tokio::net::TcpStream::connect(&address).await.unwrap();
                let mut state = state.clone();
                tokio::spawn(async move {
                    tokio::select! {
                        biased;
                        _ = state.wait_for(|is_up| !is_up) => {}
                        _ = tokio::io::copy_bidirectional(&mut near, &mut far) => {}
                    }
                });
            }
        });
        Self { url, is_up }
    }
}
