//! The sums that a seller and a manager are shown at the desk, in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::support::box_office::{BUYER, BoxOffice};

/// Opens the page Change seats, and chooses the first free seat of a section.
async fn choose_seat(page: &mut Browser, section: &str) {
    page.click("Change seats").await;
    page.click("Choose from a list").await;
    let choose = format!(
        "{{ const it = document.querySelector('details select'); it.value = '{section}';
        it.dispatchEvent(new Event('change')); document.querySelector('.seat-list button:enabled').click(); }}"
    );
    page.run(&choose).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn seller_charges_the_fee_only_by_choice() {
    let office = BoxOffice::open().await;
    let path = format!("/events/{}/sell", office.event);
    let mut page = Browser::at_desk_as(office.server(), "sam", &path).await;

    page.see("Balcony $26.00").await;
    page.fill("Category", "Balcony").await;
    page.click("Reserve the best seats").await;
    page.click("Paid $52.00").await;
    page.click("Next sale").await;

    page.fill("Category", "Floor").await;
    page.click("Charge the booking fee").await;
    page.click("Reserve the best seats").await;
    page.see("To pay $23.00").await;
    page.check("seller-charges-fee").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn manager_pays_the_exact_refund_of_an_exchange_out_of_the_drawer() {
    let office = BoxOffice::open().await;
    office.open_shift("max").await;
    let sold = office.sell("max", &office.seats[..3], "cash", json!({"email": BUYER})).await;
    let mut page = Browser::at_desk_as(office.server(), "max", &format!("/orders/{sold}")).await;

    // The refund includes the fees of the two tickets.
    page.click("Refund").await;
    page.click("BALCONY, row A, seat 1").await;
    page.see("2 tickets: $55.00 back").await;
    page.check("refund-with-fees").await;
    page.click("Cancel").await;

    choose_seat(&mut page, "FLOOR").await;
    page.see("The buyer gets $71.00 back.").await;
    page.see("You pay $71.00 now.").await;
    page.check("exchange-paid-out").await;
    page.click("Change, and refund").await;
    page.see("In cash Paid $71.00").await;
    assert_eq!(office.expected_cash("max").await, 111.5);
}

#[tokio::test(flavor = "multi_thread")]
async fn seller_is_told_not_to_pay_the_refund_of_an_exchange() {
    let office = BoxOffice::open().await;
    office.open_shift("sam").await;
    let sold = office.sell("sam", &office.seats[..1], "cash", json!({"email": BUYER})).await;
    let mut page = Browser::at_desk_as(office.server(), "sam", &format!("/orders/{sold}")).await;

    choose_seat(&mut page, "FLOOR").await;
    page.see("The buyer gets $16.00 back.").await;
    page.see("Don't hand over $16.00").await;
    page.check("exchange-owed").await;
    page.click("Change seats").await;
    page.see("Refund owed: $16.00").await;
    assert_eq!(office.expected_cash("sam").await, 127.5);
}

#[tokio::test(flavor = "multi_thread")]
async fn seller_confirms_again_if_the_difference_to_pay_has_changed() {
    let office = BoxOffice::open().await;
    office.open_shift("sam").await;
    let sold = office.sell("sam", &office.seats[3..4], "cash", json!({"email": BUYER})).await;
    let mut page = Browser::at_desk_as(office.server(), "sam", &format!("/orders/{sold}")).await;

    choose_seat(&mut page, "BALCONY").await;
    page.see("Difference to pay $16.00").await;
    http!(office.server(), "max" PUT ("/events/{}/prices", office.event) {"prices": {"Balcony": 30, "Floor": 10}} => 200);
    page.click("Paid, change seats").await;
    page.see("The sum has changed. Check it, and confirm again. Difference to pay $20.00").await;
    page.check("exchange-dearer").await;

    page.click("Paid, change seats").await;
    page.see("The old tickets stop working").await;
    assert_eq!(office.expected_cash("sam").await, 131.5);
}

#[tokio::test(flavor = "multi_thread")]
async fn cancellation_names_buyers_without_an_address_and_orders_show_who_is_owed() {
    let office = BoxOffice::open().await;
    let (server, event, seats) = (office.server(), &office.event, &office.seats);
    office.sell("sam", &seats[..1], "cash", json!({"name": "Ann", "phone": "+4312345678"})).await;
    office.sell("sam", &seats[3..4], "invoice", json!({"name": "Bo", "email": BUYER})).await;
    let mut page = Browser::at_desk_as(server, "max", &format!("/events/{event}")).await;

    page.click("Cancel the event").await;
    page.see("Orders without an email address: 1.").await;
    page.see("Ann · +4312345678").await;
    page.fill("Time to take it back", "None").await;
    page.check("cancel-without-address").await;
    page.click("Cancel the event and refund").await;
    page.see("The event is cancelled.").await;
    let owed = format!("/events/{event}/bookings?owed=true");
    server.until_as(&owed, "max", |reply| reply.list("/bookings").len() == 2).await;

    page.run(&format!("location.hash = '#/events/{event}/orders'")).await;
    page.see("Refund owed: $27.50 Cash").await;
    page.see("Refund owed: $11.50 Invoice").await;
    page.check("orders-owed").await;
}
