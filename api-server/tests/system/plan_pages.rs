//! The plan of an event and the history of its seats at the desk, in a real browser.

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;

async fn edit(page: &mut Browser, label: &str, value: &str) {
    page.click("Open in the editor").await;
    page.fill(label, value).await;
    page.click("Review changes").await;
}

#[tokio::test]
async fn rows_are_renamed_shortened_and_lengthened_after_a_sale() {
    let server = Server::new();
    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.click("Halls").await;
    page.click("New hall").await;
    for (label, value) in [
        ("Name", "Studio"),
        ("City", "Graz"),
        ("Country", "Austria"),
        ("Rows", "4"),
        ("Seats in a row", "8"),
    ] {
        page.fill(label, value).await;
    }
    page.click("Save hall").await;
    page.see("New event here").await;
    let venue = page.run("location.hash.split('/')[2]").await;
    let event = server.event_with(venue.as_str().unwrap(), json!({"prices": {"Stalls": 30}})).await;
    server.add_user("alice").await;
    let sold = server.buy(&event, "alice").await;
    page.run(&format!("location.hash = '#/events/{event}'")).await;
    // The hall's page has a button with the same words.
    page.see("Seats now").await;

    page.click("Change seating plan").await;
    page.click("Open in the editor").await;
    page.see("Small grey dots are sold or reserved seats").await;
    page.fill("First row", "B").await;
    page.click("Review changes").await;
    page.see("Becomes Stalls, row B, seat 1").await;
    page.see("Highlighted seats are new").await;
    page.check("plan-renamed").await;
    page.click("Save plan").await;
    page.see("Seats now").await;
    // Each change begins with what the one before has saved.
    for (seats, available) in [("10", 38), ("6", 22), ("11", 42)] {
        page.click("Change seating plan").await;
        edit(&mut page, "Seats in a row", seats).await;
        page.click("Save plan").await;
        page.see("Seats now").await;
        http!(server, anyone GET "/events/{event}/seats?status=AVAILABLE" => .seats len available);
    }
    page.check("plan-changed").await;
    page.click("Change seating plan").await;
    edit(&mut page, "Seats in a row", "1").await;
    page.see("A booked seat can't be removed").await;
    page.check("plan-refused").await;

    page.click("Overview").await;
    page.click("History of a seat").await;
    page.see(sold.text_at("/bookingReference")).await;
    page.see("Stalls, row B, seat 1").await;
    page.check("seat-history").await;
    page.fill("Row", "C").await;
    page.see("Nobody has booked this seat.").await;

    page.run(&format!("location.hash = '#/halls/{}/plan'", venue.as_str().unwrap())).await;
    page.see("This changes the hall").await;
    edit(&mut page, "Rows", "5").await;
    page.see("Keeps its own plan").await;
    page.check("hall-plan").await;
    // The parts add up to the total: a renewal's seat counts once on each date, like any other.
    let summary = "import('/web/desk/plan-preview.js')
        .then(({ effectsOnDates }) => {
            const affected = [{ status: 'CONFIRMED' }, { status: 'PENDING', renewal: true }, { status: 'PENDING', renewal: true }, { status: 'PENDING' }];
            return effectsOnDates(Array(3).fill({ affectedCount: 4, affected })).textContent;
        })";
    let summary = page.run(summary).await;
    let owed = "together: 12Of these: 3 sold, 6 in open renewals, 3 in unpaid orders.";
    assert!(summary.as_str().unwrap().contains(owed), "{summary}");
    page.click("Save plan").await;
    page.see("New event here").await;
    http!(server, anyone GET ("/venues/{}", venue.as_str().unwrap()) => .capacity == 40);

    page.open(&format!("{}/events/{event}", server.serve().await)).await;
    page.see("Best seats").await;
    page.check("plan-in-shop").await;
}
