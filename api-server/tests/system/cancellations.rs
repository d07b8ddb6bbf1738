//! Cancelling with a grace period at the desk, in a browser.

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::support::cancellations::{Sale, Theatre};

async fn open_desk(sale: &Sale, screen: Screen) -> Browser {
    let mut page = Browser::at_desk(&sale.server, screen).await;
    page.see("Events").await;
    page.run(&format!("location.hash = '#/events/{}'", sale.event)).await;
    page
}

/// Cancels and takes it back, then cancels for a day and leaves the notice on the screen.
async fn cancel_twice(sale: &Sale, screen: Screen) -> Browser {
    let mut page = open_desk(sale, screen).await;
    page.click("Cancel the event").await;
    page.see("Sales stop now.").await;
    page.check("cancel").await;
    page.click("Cancel the event and refund").await;
    page.see("This event will be cancelled in").await;
    let found = sale.server.cluster.event(sale.event.parse().unwrap()).await;
    let pending = found.unwrap().value.cancellation.unwrap();
    assert_eq!(pending.deadline_ms - pending.requested_ms, 900_000);
    page.check("grace-period").await;
    page.click("Take back").await;
    page.see("On sale").await;
    assert_eq!(sale.booking_status().await, "CONFIRMED");

    page.click("Cancel the event").await;
    page.fill("Time to take it back", "None").await;
    page.see("This is final").await;
    page.fill("Time to take it back", "24 hours").await;
    page.click("Cancel the event and refund").await;
    page.see("This event will be cancelled in 23 h").await;
    page
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_takes_a_cancellation_back_and_cancels_now_by_phone() {
    let sale = Sale::on(Server::new()).await;
    let mut page = cancel_twice(&sale, Screen::Phone).await;
    page.click("Cancel now").await;
    page.see("This is final").await;
    page.check("cancel-now").await;
    page.click("Cancel the event and refund").await;
    page.see("Cancelled").await;
    assert_eq!(sale.booking_status().await, "REFUNDED");
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_shows_the_end_of_a_grace_period_without_a_reload() {
    let sale = Sale::on(Server::new()).await;
    let mut page = cancel_twice(&sale, Screen::Desktop).await;
    sale.server.cluster.advance(86_400_000);
    page.see("Cancelled").await;
    page.check("cancelled").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_says_that_cancelling_without_a_grace_period_is_final() {
    let sale = Sale::on(Server::new()).await;
    let mut page = open_desk(&sale, Screen::Desktop).await;
    page.click("Cancel the event").await;
    page.fill("Time to take it back", "None").await;
    page.see("This is final").await;
    page.check("cancel-final").await;
    page.click("Cancel the event and refund").await;
    page.see("Cancelled").await;
    assert_eq!(sale.booking_status().await, "REFUNDED");
}

#[tokio::test(flavor = "multi_thread")]
async fn owner_sets_a_minimum_and_the_desk_offers_nothing_shorter() {
    let Theatre { server, organisation, event } = Theatre::with_minimum(0).await;
    let (url, token) = (server.serve().await, server.token_of("olga"));
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/desk/#token={token}")).await;
    page.see("Events").await;

    page.run("location.hash = '#/team'").await;
    page.fill("Minimum time to take a cancellation back", "1 hour").await;
    page.click("Save").await;
    server.until_as(&organisation, "olga", |it| it.at("/minGraceSeconds") == 3_600).await;

    page.run(&format!("location.hash = '#/events/{event}'")).await;
    page.click("Cancel the event").await;
    page.see("Your organisation requires at least 1 hour.").await;
    let choices = "[...document.querySelectorAll('dialog option')].map((it) => it.text).join()";
    assert_eq!(page.run(choices).await, "1 hour,24 hours");
    page.check("cancel-minimum").await;
    page.fill("Time to take it back", "24 hours").await;
    page.click("Cancel the event and refund").await;

    page.click("Cancel now").await;
    page.see("You can skip the rest from").await;
    page.click("All right").await;
    http!(server, "olga" GET "/events/{event}" => .status == "PAUSED");

    server.cluster.advance(3_601_000);
    page.click("Cancel now").await;
    page.see("This is final").await;
    page.click("Cancel the event and refund").await;
    page.see("Cancelled").await;
}
