//! A season from its setup to its renewal, in a real browser.

use std::time::Duration;

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::support::seasons::{Season, dates, in_days, renewal_tokens, subscriber};
use crate::support::seat_map::server;

#[tokio::test]
async fn season_of_eight_dates_is_set_up_bought_and_refunds_a_cancelled_date() {
    let server = server();
    let events = dates(&server, &server.venue().await, 8).await;
    server.until_found("", 8).await;
    // Seven entries.
    let mut desk = Browser::at_desk(&server, Screen::Desktop).await;
    desk.click("Seasons").await;
    desk.click("New season").await;
    desk.fill("Name", "Sundays").await;
    desk.click("All or none").await;
    desk.fill("Balcony", "200").await;
    desk.fill("Floor", "200").await;
    desk.see("8 chosen").await;
    desk.see("Single tickets: $").await;
    desk.check("season-new").await;
    desk.click("Create season").await;
    desk.see("0 of 5 sold").await;
    desk.see("Reserved and sold seats include single tickets").await;
    desk.check("season-overview").await;

    let mut phone = Browser::start(Screen::Phone).await;
    phone.open(&format!("{}/events/{}", server.serve().await, events[3])).await;
    phone.click("Sundays").await;
    phone.see("Dates of this season").await;
    phone.click("Best seats").await;
    phone.check("season-map").await;
    phone.click("Go to checkout").await;
    phone.fill("Email", "bea@example.org").await;
    phone.check("season-checkout").await;
    phone.click("Pay $400.00").await;
    phone.see("Season card").await;
    phone.check("season-cards").await;

    let sold = http!(server, "organiser" GET ("/events/{}/bookings", events[3]));
    let intent = server
        .cluster
        .booking_now(sold.text_at("/bookings/0/bookingId").parse().unwrap())
        .await
        .intent;
    let refunded = async || server.provider().charge_of(&intent).await.unwrap().refunded();
    http!(server, "organiser" POST ("/events/{}/cancel", events[3]) => success);
    server.reconcile_until(Duration::from_secs(3_600), async || refunded().await > 0).await;
    assert_eq!(refunded().await, 5_000);
    phone.run("document.querySelector('.order-dates > ul > li:nth-child(4) > a').click()").await;
    phone.see("This event was cancelled").await;
    phone.see("$50.00").await;
    phone.check("season-cancelled-date").await;
}

#[tokio::test]
async fn subscriber_of_the_desk_renews_in_two_taps() {
    let server = server();
    let old = Season::open(&server).await;
    let new = Season::of(
        &server,
        dates(&server, &server.venue().await, 3).await,
        json!({"name": "Next Sundays"}),
    )
    .await;
    let mut desk = Browser::at_desk(&server, Screen::Desktop).await;
    desk.click("Seasons").await;
    desk.see("Next Sundays").await;
    desk.check("season-list").await;
    desk.run(&format!("location.hash = '#/seasons/{}/sell'", old.id)).await;
    desk.click("Choose from a list").await;
    desk.run("document.querySelector('.seat-list button').click()").await;
    desk.check("season-sell").await;
    desk.click("Reserve on all dates").await;
    desk.see("To pay $100.00").await;
    desk.see("BALCONY, row A, seat 1").await;
    assert_eq!(desk.run("/Total|No name/.test(document.body.innerText)").await, false);
    desk.run("document.querySelector('[name=email]').value = 'ann@example.org'").await;
    desk.check("season-desk-payment").await;
    desk.click("Paid $100.00").await;
    desk.see("Print season cards").await;
    desk.see("Share of this date").await;
    desk.run(&format!("location.hash = '#/seasons/{}/renewals'", new.id)).await;
    desk.see("Subscribers from").await;
    desk.click("Next").await;
    desk.fill("Deadline", &in_days(&server, 10)[..16]).await;
    desk.click("Check the list").await;
    desk.click("Offer the renewals").await;
    desk.see("Show the subscribers").await;
    desk.check("season-renewals").await;
    desk.click("Show the subscribers").await;
    desk.see("ann@example.org").await;
    desk.check("season-subscribers").await;

    let mut phone = Browser::start(Screen::Phone).await;
    phone
        .open(&format!(
            "{}/orders/{}",
            server.serve().await,
            renewal_tokens(&server, "ann").await[0]
        ))
        .await;
    phone.see("Renew your season ticket").await;
    phone.check("season-renewal").await;
    phone.click("Pay $100.00").await;
    phone.see("Season card").await;
    assert_eq!(new.states().await, ["SAAAA"; 3]);
}

#[tokio::test]
async fn desk_shows_the_refused_rows_of_a_list_that_was_sent_elsewhere() {
    let server = server();
    let season = Season::open(&server).await;
    let list = [subscriber("ann", &[1]), subscriber("bo", &[1])];
    http!(server, "organiser" POST ("/seasons/{}/renewal-lists", season.id)
        {"renewUntil": in_days(&server, 10), "subscribers": list} => 202);

    let mut desk = Browser::at_desk(&server, Screen::Phone).await;
    desk.see("Seasons").await;
    desk.run(&format!("location.hash = '#/seasons/{}/renewals'", season.id)).await;
    desk.see("Renewals offered: 1").await;
    desk.click("Left out: 1").await;
    desk.see("Subscriber 2").await;
}

#[tokio::test]
async fn phone_offers_renewals_from_a_spreadsheet_and_says_who_gets_no_email() {
    let server = server();
    let season = Season::open(&server).await;
    let mut desk = Browser::at_desk(&server, Screen::Phone).await;
    desk.see("Seasons").await;
    desk.run(&format!("location.hash = '#/seasons/{}/renewals'", season.id)).await;
    desk.see("CSV file").await;

    let table = "Name,Email,Section,Row,Chair\nAnn Berg,ann@example.org,BALCONY,A,1\n\
                 Jo Wu,,BALCONY,A,2\nMax Lost,max@example.org,BALCONY,Z,1\n";
    let choose = format!(
        "{{ const files = new DataTransfer(); files.items.add(new File([{}], 'table.csv')); \
         const input = document.querySelector('[type=file]'); input.files = files.files; \
         input.dispatchEvent(new Event('change', {{bubbles: true}})); }}",
        json!(table)
    );
    desk.run(&choose).await;
    desk.fill("Which column has the seat?", "Chair").await;
    desk.see("Max Lost: line 4").await;
    desk.click("Next").await;
    desk.fill("Deadline", &in_days(&server, 10)[..16]).await;
    desk.click("Check the list").await;
    desk.see("Those with an email address get a link to pay").await;
    desk.see("Without an email address: Jo Wu.").await;
    desk.check("renewals-checked").await;
    desk.click("Offer the renewals").await;
    desk.see("Renewals offered: 2").await;

    // The page moves up when the notice of the operation goes, so a tap before that could miss.
    desk.until("the end of the notice", "document.querySelector('.operations').hidden").await;
    desk.click("Show the subscribers").await;
    desk.see("No email address").await;
    desk.click("Actions").await;
    desk.click("Remind all").await;
    desk.see("with their link: 1 of 2.").await;
    desk.click("Cancel").await;

    // The head has a range of dates, and not the time of the first.
    let facts = desk.run("document.querySelector('.season-head p').innerText").await;
    let facts = facts.as_str().unwrap();
    assert!(facts.starts_with("3 dates") && !facts.contains(':'), "{facts}");

    desk.click("Sell").await;
    desk.fill("How many?", "1").await;
    desk.click("Reserve the best seats").await;
    desk.see("To pay").await;
    desk.click("← Sundays").await;
    desk.click("← All seasons").await;
    desk.see("0 of 5 sold, 2 reserved").await;
    desk.check("season-list-phone").await;
}

/// Picks a seat of a section's first row from the list below the map of the open dialog.
async fn pick(desk: &mut Browser, section: &str, number: u32) {
    desk.click("Choose from a list").await;
    desk.fill("Section", section).await;
    desk.click(&format!("Seat {number},")).await;
}

async fn change_renewal(desk: &mut Browser, action: &str) {
    desk.click("Change renewal").await;
    desk.click(action).await;
}

#[tokio::test]
async fn renewal_is_changed_by_the_desk_and_by_its_subscriber() {
    let server = server();
    let season = Season::open(&server).await;
    check!(season.offer(&json!([subscriber("ann", &[1, 2])])).await => .kept == 1);
    let mut desk = Browser::at_desk(&server, Screen::Desktop).await;
    desk.see("Seasons").await;
    desk.run(&format!("location.hash = '#/seasons/{}/subscribers'", season.id)).await;

    change_renewal(&mut desk, "Withdraw").await;
    desk.see("Withdraw this renewal?").await;
    desk.click("Withdraw").await;
    desk.click("Offer again").await;
    desk.fill("New deadline", &in_days(&server, 11)[..16]).await;
    desk.click("Offer again").await;
    desk.see("The renewal is offered").await;

    change_renewal(&mut desk, "Change seats").await;
    pick(&mut desk, "BALCONY", 3).await;
    desk.check("renewal-seats").await;
    desk.click("Save").await;
    desk.see("The renewal costs $300.00").await;

    change_renewal(&mut desk, "Correct the price").await;
    desk.fill("Balcony", "90").await;
    desk.click("Save").await;
    desk.see("The renewal costs $270.00").await;

    change_renewal(&mut desk, "Substitute for one date").await;
    pick(&mut desk, "FLOOR", 2).await;
    desk.check("renewal-substitute").await;
    desk.click("Save").await;
    desk.see("Download as table").await;
    assert!(season.states().await[0].ends_with('R'));

    desk.click("Renewals").await;
    desk.fill("New deadline", &in_days(&server, 14)[..16]).await;
    desk.click("Extend all deadlines").await;
    desk.see("Renewals that are open until").await;
    desk.check("renewal-deadlines").await;
    desk.click("Overview").await;
    desk.see("only to the seats that were kept or offered for renewal").await;

    let token = renewal_tokens(&server, "ann").await.pop().unwrap();
    let mut phone = Browser::start(Screen::Phone).await;
    phone.open(&format!("{}/orders/{token}", server.serve().await)).await;
    phone.see("instead of BALCONY · row A · seat 1").await;
    let bill = phone.run("document.querySelector('#order .bill').innerText").await;
    assert!(!bill.as_str().unwrap().contains("FLOOR"), "{bill}");
    let charges = server.ledger_lines("succeed");
    phone.click("Renew fewer seats").await;
    phone.run("document.querySelector('[name=drop]').click()").await;
    phone.see("New total: $180.00").await;
    phone.check("renewal-fewer").await;
    phone.click("Pay $").await;
    phone.see("because you have ticked seats").await;
    phone.see("New total: $180.00").await;
    phone.check("renewal-fewer-asked").await;
    assert_eq!(server.ledger_lines("succeed"), charges);
    phone.click("Give up the ticked seats").await;
    phone.see("Pay $180.00").await;
    phone.see("You have given up the others.").await;

    phone.click("Choose other seats").await;
    phone.see("· 2 season tickets").await;
    phone.see("Your seats so far").await;
    phone.see("Taken").await;
    assert_eq!(
        phone.run("document.querySelector('.bar > [type=submit].main') === null").await,
        true
    );
    phone.check("renewal-map").await;
    let map = phone.run("location.origin + location.pathname").await;
    phone.open(&format!("{}?seats=0", map.as_str().unwrap())).await;
    phone.see("· 1 season ticket").await;
    phone.see("instead of Row A").await;
    assert_eq!(
        phone.run("document.querySelector('.bar > [type=submit].main') === null").await,
        false
    );
    phone.click("Take these seats").await;
    phone.click("Pay $90.00").await;
    phone.see("Season card").await;
    for date in season.states().await {
        assert_eq!(Vec::from_iter(date.match_indices('S')), [(0, "S")]);
    }
}

#[tokio::test]
async fn desk_refunds_one_date_and_then_reseats_and_refunds_those_that_remain() {
    let server = server();
    let season = Season::open(&server).await;
    let ticket = season.buy("alice", &[0]).await;
    let mut desk = Browser::at_desk(&server, Screen::Desktop).await;
    desk.see("Seasons").await;
    desk.run(&format!("location.hash = '#/orders/{}'", ticket.text_at("/dates/0/bookingId"))).await;

    desk.click("Refund").await;
    desk.see("All 3 remaining dates").await;
    desk.check("season-which-dates").await;
    desk.click("This date").await;
    desk.fill("Reason", "Ill").await;
    desk.click("Refund").await;
    desk.see("This date has no tickets left").await;

    desk.click("Change seats").await;
    desk.click("Choose from a list").await;
    desk.click("Seat 2,").await;
    desk.see("2 dates").await;
    desk.check("season-reseat").await;
    desk.click("Change seats").await;
    desk.see("Refund an amount").await;
    assert_eq!(season.states().await, ["AAAAA", "ASAAA", "ASAAA"]);
    desk.see("Next season: BALCONY, row A, seat 2").await;

    desk.click("Refund").await;
    desk.click("All 2 remaining dates").await;
    desk.see("2 tickets: $66.66 back").await;
    desk.fill("Reason", "Moved away").await;
    desk.check("season-refund").await;
    desk.click("Refund").await;
    desk.see("$66.66 is refunded").await;
    assert_eq!(season.states().await, ["AAAAA"; 3]);
}
