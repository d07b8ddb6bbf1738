//! Prices, the counter and the reports of the desk, in a real browser.

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;

/// Checks the page as it is, and as narrow as a phone.
async fn check_both(page: &mut Browser, name: &str) {
    let size = |width: u32, height: u32| json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
    page.check(name).await;
    page.call("Emulation.setDeviceMetricsOverride", size(390, 1600)).await;
    page.check(&format!("{name}-narrow")).await;
    page.call("Emulation.setDeviceMetricsOverride", size(1280, 860)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_theatre_sets_prices_with_one_save_sells_without_fees_and_reads_its_report() {
    let server = Server::new();
    let pounds =
        json!({"name": "The Tempest", "currency": "GBP", "prices": {"Balcony": 24, "Floor": 8}});
    let event = server.event_with(&server.venue().await, pounds).await;
    let added =
        http!(server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-16T19:00:00Z"]});
    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Shifts").await;
    page.run(&format!("location.hash = '#/events/{event}/prices'")).await;
    set_prices(&mut page, &server, &event).await;
    let other = format!("/events/{}/terms", added.text_at("/dates/0/eventId"));
    http!(server, "organiser" GET other => .ticketTypes[1].prices.Balcony == 16.0);
    sell(&mut page).await;

    let seats = server.seats(&event).await;
    let guest = json!({"seatIds": [seats[4]], "buyer": {"name": "Bo Lund"}});
    let guest = http!(server, "organiser" POST "/events/{event}/bookings" with guest);
    let give = format!("/bookings/{guest}/confirm-direct");
    let given = http!(server, "organiser" POST give {"tender": "complimentary", "reason": "Press"});
    http!(server, "organiser" POST "/tickets/redeem" {"code": given.at("/tickets/0/code"), "door": "Main"} => 200);
    read_reports(&mut page).await;

    // A sold seat opens its order. All three in the balcony are sold.
    page.run(&format!("location.hash = '#/events/{event}/sell'")).await;
    page.click("Choose from a list").await;
    page.click("Seat 2,").await;
    page.see("Change seats").await;

    // The clerk goes from one date's counter to another's.
    page.run(&format!("location.hash = '#/events/{event}/sell'")).await;
    page.see("Balcony £24.00").await;
    page.click("Other dates").await;
    page.see("Wed, Dec 16").await;
    page.check("other-dates").await;
    page.click("Wed, Dec 16").await;
    page.see("Wed, Dec 16, 2099").await;
    page.see("New sale").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_page_explains_a_chargeback_refunds_the_rest_and_deletes_a_buyer() {
    let server = Server::new();
    let euros = json!({"currency": "EUR", "prices": {"Balcony": 30, "Floor": 30}});
    let event = server.event_with(&server.venue().await, euros).await;
    let paid = server.buy(&event, "alice").await;
    let ticket = paid.text_at("/tickets/1/ticketId");
    http!(server, "alice" POST "/tickets/{ticket}/send" {"email": "friend@example.com"} => 200);
    let chargeback =
        json!({"reference": "arn-1", "amount": 20, "reason": "Unknown", "voidTickets": true});
    http!(server, "organiser" POST "/bookings/{paid}/chargebacks" with chargeback => 200);

    let mut page = Browser::at_desk(&server, Screen::Desktop).await;
    page.see("Shifts").await;
    page.run(&format!("location.hash = '#/orders/{paid}'")).await;
    page.see("seat 1 Barred by a chargeback").await;
    page.see("seat 2 Barred by a chargeback With a friend").await;
    page.see("Paid in all €60.00 Charged back -€20.00").await;
    let offers_resend = "document.body.innerText.includes('Send the tickets again')";
    assert_eq!(page.run(offers_resend).await, false);
    page.check("order-charged-back").await;

    page.click("Refund").await;
    page.see("2 tickets: €40.00 back").await;
    page.fill("Reason", "Ill").await;
    page.fill("How is it refunded?", "In cash").await;
    page.click("Refund").await;
    page.see("€40.00 is refunded.").await;
    page.see("In cash Paid €40.00").await;

    // This buyer has no email address, and so no link with which to delete their data.
    let cart = json!({"bestAvailable": {"quantity": 1}, "buyer": {"name": "Bo Lund"}});
    let held = http!(server, "organiser" POST "/events/{event}/bookings" with cart);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" {"tender": "cash", "amount": 30, "reference": "R-1"} => 200);
    page.run(&format!("location.hash = '#/orders/{held}'")).await;
    page.see("Bo Lund").await;
    page.click("Delete the buyer's data").await;
    page.click("Delete the data").await;
    page.see("The buyer's data is deleted.").await;
    http!(server, "organiser" GET "/bookings/{held}" => .status == "CONFIRMED", .buyer.name == null);
}

async fn set_prices(page: &mut Browser, server: &Server, event: &str) {
    page.click("Add a ticket type").await;
    page.fill("Ticket type 2", "Concession").await;
    page.fill("Concession, Balcony", "16").await;
    page.click("Add a fee").await;
    page.fill("How much", "1.505").await;
    page.click("Add a tax").await;
    page.fill("Percent", "25").await;
    page.click("Buyers can return tickets themselves").await;
    page.click("Buyers can send tickets to friends").await;
    page.see("Unsaved changes").await;
    assert_eq!(page.run("document.querySelectorAll('main [type=submit]').length").await, 1);
    page.click("Overview").await;
    page.see("Leave without saving?").await;
    page.check("unsaved-prices").await;
    page.click("Keep editing").await;
    page.see("Unsaved changes").await;

    // One part is refused. Nothing that was typed is lost, and the next Save sends the rest.
    page.click("Save").await;
    page.see("Not saved: Fees.").await;
    page.see("Already saved: Ticket types, Taxes.").await;
    assert_eq!(page.run("location.hash").await, format!("#/events/{event}/prices"));
    page.check("prices-refused").await;
    page.fill("How much", "1.50").await;
    page.click("Save").await;
    page.see("Done for 1 date.").await;
    page.click("Close").await;
    page.see("Saved. It applies to new orders.").await;
    http!(server, "organiser" GET "/events/{event}/terms"
        => .ticketTypes[1].prices == {"Balcony": 16.0, "Floor": 8.0}, .taxes[0].percent == 25.0,
           .fees[0].perPlace == 1.5, .refundPolicy.hoursBefore == 48);
    http!(server, "organiser" GET "/events/{event}/transfers" => .allowed == false);
    page.run("scrollTo(0, 0)").await;
    check_both(page, "prices").await;

    page.fill("Standard, Balcony", "99").await;
    page.click("Sell").await;
    page.click("Discard changes").await;
}

async fn sell(page: &mut Browser) {
    page.click("One fewer: Standard").await;
    page.click("One more: Concession").await;
    page.fill("Category", "Balcony").await;
    check_both(page, "sell").await;
    page.click("Reserve the best seats").await;
    page.see("To pay £40.00").await;
    let in_view = "{ const { top, bottom } = document.querySelector('.stays [type=submit]').getBoundingClientRect(); \
                   top > 0 && bottom <= innerHeight }";
    assert_eq!(page.run(in_view).await, true);
    page.check("pay-without-fee").await;
    page.click("Paid £40.00").await;
    page.click("Next sale").await;

    page.click("One fewer: Standard").await;
    page.fill("Category", "Balcony").await;
    page.click("Charge the booking fee").await;
    page.click("Reserve the best seats").await;
    page.click("Card").await;
    page.click("Paid £25.50").await;
    page.see("1 ticket for £25.50").await;
}

async fn read_reports(page: &mut Browser) {
    page.click("Overview").await;
    page.see("sold 3 on the guest list 1").await;
    page.see(
        "Cash £40.00 Card at the desk £25.50 Total £65.50 VAT 25 % -£13.10 Without tax £52.40",
    )
    .await;
    page.see("Concession 1 £16.00").await;
    page.see("Code for your website").await;
    assert_eq!(page.run("document.querySelectorAll('main a[href^=\"/door/\"]').length").await, 1);
    check_both(page, "overview").await;
    page.click("Who came").await;
    page.see("Bo Lund").await;
    page.check("who-came").await;

    page.click("Reports").await;
    page.click("All time").await;
    page.see("All events · All time").await;
    page.see("3 tickets sold · 1 guest").await;
    page.see("VAT 25 % £65.50 £0.00 £65.50 £52.40 £13.10").await;
    page.see("Card at the desk £25.50 £0.00 £25.50").await;
    check_both(page, "report").await;
    page.click("Last year").await;
    page.see("Nothing was sold or refunded in these days.").await;
    page.fill("Events", "The Tempest (all dates)").await;
    page.see("The Tempest (all dates) · ").await;
    page.click("All time").await;
    page.see("3 tickets sold").await;
}
