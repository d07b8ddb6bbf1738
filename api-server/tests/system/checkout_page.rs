//! The checkout, the waiting room and the waitlist in a real browser, also where things go wrong.

use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::Server;
use crate::seat_map_page::{concert, until};
use crate::support::seat_map::server;
use crate::support::waiting::{at, guarded, sold_out};

const EMAIL: &str = "document.querySelector('[name=email]').value";
/// True if the message and the button that pays are both on the screen.
const BESIDE_THE_BUTTON: &str = "[...document.querySelectorAll('#pay #message, #pay button.main')]
  .map((it) => it.getBoundingClientRect()).filter(({ top, bottom }) => top > 0 && bottom < innerHeight).length === 2";

/// Stands in for Stripe's script, and notes the amount that its form was told.
const STRIPE: &str = "window.Stripe = () => ({
  elements: ({ amount }) => ({
    create: () => ({ on: (_, ready) => ready(), mount: () => { window.told = amount; } }),
    update: ({ amount }) => { window.told = amount; },
    submit: async () => ({}),
  }),
  createPaymentMethod: async () => ({ paymentMethod: { id: 'pm_card_visa' } }),
})";
/// The real script is never fetched.
const LOOPBACK_ONLY: [&str; 2] =
    ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];

async fn seats_in(server: &Server, event: &str, status: &str) -> Vec<String> {
    http!(server, anyone GET "/events/{event}/seats?status={status}").texts("/seats/*/id")
}

#[tokio::test]
async fn guest_changes_seats_types_address_and_card_on_one_page() {
    let server = server();
    let event = concert(&server).await;
    let mut phone = Browser::with(Screen::Phone, &LOOPBACK_ONLY).await;
    phone.open(&format!("{}/events/{event}", server.serve().await)).await;
    phone.click("Best seats").await;
    phone.see("$99.00 · 2 tickets").await;
    phone.click("Go to checkout").await;
    phone.see("Your seats are reserved for").await;
    phone.see("Includes Booking fee $3.00").await;
    phone.see("Pay $99.00").await;
    assert_eq!(seats_in(&server, &event, "RESERVED").await.len(), 2);
    phone.check("checkout").await;
    phone.fill("Email", "ann@exmaple.com").await;

    // Going back shows the reserved seats as chosen, and another choice replaces them.
    phone.run("history.back()").await;
    phone.see("You have 2 seats reserved").await;
    phone.see("$99.00 · 2 tickets").await;
    phone.check("back-at-the-event").await;
    phone.click("One more").await;
    phone.see("3 tickets").await;
    phone.click("Go to checkout").await;
    phone.see("Pay $148.50").await;
    assert_eq!(seats_in(&server, &event, "RESERVED").await.len(), 3);

    phone.fill("Ticket type for", "Concession · $25.50").await;
    phone.see("Pay $124.50").await;
    phone.click("Do you have a promotion code?").await;
    phone.fill("Promotion code", "wrong").await;
    phone.click("Apply").await;
    phone.see("That code isn't valid.").await;
    phone.see("Did you mean ann@example.com?").await;
    phone.check("checkout-questions").await;
    phone.click("Did you mean").await;
    assert_eq!(phone.run(EMAIL).await, "ann@example.com");

    phone.click("Test card: declined").await;
    phone.click("Pay $").await;
    phone.see("Your card was declined and you haven't been charged.").await;
    until(&mut phone, BESIDE_THE_BUTTON).await;
    phone.check("declined").await;
    phone.fill("Email", "ann@example.org").await;
    phone.click("Test card: needs 3-D Secure").await;
    phone.click("Pay $").await;
    phone.see("Do you confirm a payment of $124.50?").await;
    phone.check("bank").await;
    phone.click("Refuse it").await;
    phone.see("Your bank didn't confirm the payment").await;
    phone.click("Pay $124.50").await;
    phone.see("Thank you").await;
    phone.see("ann@example.org").await;
    assert_eq!(seats_in(&server, &event, "SOLD").await.len(), 3);

    // The provider's card form follows a change of the total, without being loaded again.
    let (_psp, server) = Server::with_stripe(true).await;
    let event = server.event().await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
    server.set(&event, "ticket-types", types).await;
    phone.call("Page.addScriptToEvaluateOnNewDocument", json!({"source": STRIPE})).await;
    phone.open(&format!("{}/events/{event}?seats=0", server.serve().await)).await;
    phone.click("Go to checkout").await;
    phone.see("Pay $80.00").await;
    phone.fill("Email", "ann@example.org").await;
    phone.fill("Ticket type for", "Child").await;
    phone.see("Pay $40.00").await;
    assert_eq!(phone.run("window.told").await, 4_000);
    phone.click("Pay $40.00").await;
    phone.see("Thank you").await;
}

#[tokio::test]
async fn guest_gets_expired_seats_again_and_waits_with_an_email_address_alone() {
    let server = server();
    let event = server.event_with(&server.venue().await, json!({"holdSeconds": 100})).await;
    let (full, _) = sold_out(&server).await;
    let url = server.serve().await;
    let mut page = Browser::start(Screen::Desktop).await;
    page.open(&format!("{url}/events/{event}?seats=0.1")).await;
    page.click("Go to checkout").await;
    page.see("Time is nearly up. Need longer?").await;
    page.see("Reserved 1:").await;
    page.check("time-nearly-up").await;
    page.fill("Email", "bea@example.org").await;
    page.click("I need more time").await;
    page.see("Time is nearly up. Checkout").await;

    // The page goes on by itself when its clock reaches zero.
    server.cluster.advance(200_000);
    page.run("Date.now = ((now) => () => now() + 200_000)(Date.now); 0").await;
    page.see("Your reservation has expired").await;
    page.check("expired").await;
    page.click("Reserve these seats again").await;
    page.see("Pay $160.00").await;
    let dark = json!({"features": [{"name": "prefers-color-scheme", "value": "dark"}]});
    page.call("Emulation.setEmulatedMedia", dark).await;
    page.click("Deutsch").await;
    page.see("Wohin sollen wir Ihre Tickets schicken?").await;
    page.check("checkout-german-dark").await;
    assert_eq!(page.run(EMAIL).await, "bea@example.org");
    page.call("Emulation.setEmulatedMedia", json!({"features": []})).await;
    page.click("English").await;
    page.see("Pay $160.00").await;

    let first = seats_in(&server, &event, "RESERVED").await.remove(0);
    server.cluster.advance(101_000);
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [first]} => 201);
    page.reload().await;
    page.see("Sorry, A1 has just gone.").await;
    page.check("expired-and-taken").await;
    page.click("Take A2 and A3 · $160.00").await;
    page.click("Cancel order").await;
    page.see("Best seats").await;

    page.open(&format!("{url}/events/{full}/waitlist")).await;
    page.fill("Email", "cem@example.org").await;
    page.check("waitlist").await;
    page.click("Join the waitlist").await;
    page.see("You are number 1 on the list").await;
    page.click("Sign out").await;
    page.see("Sign in").await;

    let wanted =
        guarded(&server, json!({"opensAt": at(20), "admission": {"maxShopping": 5}})).await;
    page.open(&format!("{url}/events/{wanted}")).await;
    page.see("You only need an email address").await;
    page.check("guarded").await;
    page.click("To the waiting room").await;
    page.fill("Email", "bea@example.org").await;
    page.see("Opens in 1").await;
    page.check("waiting-room").await;
    page.click("Get ready").await;
    page.see("You are ready").await;
    server.cluster.advance(20 * 60_000);
    page.reload().await;
    page.click("Enter the waiting room").await;
    page.see("It is your turn").await;
    page.check("turn").await;
    page.click("Choose your seats").await;
    page.click("Best seats").await;
    page.click("Go to checkout").await;
    page.click("Pay $").await;
    page.see("Thank you").await;
}
