//! Every form of the shop, sent from a stale tab, does what it showed or nothing, and is answered by a redirect.

use std::collections::BTreeSet;

use axum::http::Method;
use serde_json::json;

use crate::browser::{Browser, Screen};
use crate::harness::{Server, listen, wait_for};
use crate::support::issuer_sign_in::client_of_new_issuer;
use crate::support::seasons::{Season, renewal_tokens, subscriber};
use crate::support::waiting::{guarded, sold_out};

const OUT_OF_DATE: &str = "That page was out of date, so nothing was changed.";
const OTHER_ACCOUNT: &str = "Another account has signed in";
const PASSWORD: &str = "password=correct+horse";
/// No page of the shop has a form for these: the desk's script calls one, and an OpenID issuer's page the other.
const WITHOUT_FORM: [&str; 2] = ["/preview", "/sign-in/oidc/callback"];

/// Two tabs of one browser. Each step is taken in the one that is in front.
struct Tabs {
    server: Server,
    url: String,
    page: Browser,
    /// The routes whose forms were sent from a stale tab.
    covered: BTreeSet<&'static str>,
}

impl Tabs {
    async fn await_next_page(&mut self) {
        let is_loaded = "!window.isOld && document.readyState === 'complete' && !document.querySelector('#pay[aria-busy]')";
        self.page.until("the next page", is_loaded).await;
    }

    async fn open(&mut self, path: &str) {
        self.page.run("window.isOld = true").await;
        self.page.open(&format!("{}{path}", self.url)).await;
        self.await_next_page().await;
    }

    /// Opens a page, and leaves it to go stale behind the other tab, which opens `other`.
    async fn leave(&mut self, path: &str, other: &str) {
        self.open(path).await;
        self.page.switch_tab().await;
        self.open(other).await;
    }

    async fn text(&mut self, script: &str) -> String {
        self.page.run(script).await.as_str().expect(script).to_owned()
    }

    /// Fills in and sends the form whose action, or that of one of its buttons, ends like `route`.
    async fn send(&mut self, route: &str, fields: &str) {
        let pattern: Vec<_> =
            route.split('/').map(|it| if it.starts_with('{') { "[^/]+" } else { it }).collect();
        let script = format!(
            "((sender) => {{
                const button = sender?.matches('button') ? sender : null;
                const form = button?.form ?? sender;
                if (!form || form.querySelector('button.main:disabled')) return null;
                for (const [name, value] of new URLSearchParams('{fields}')) {{
                    const choice = [...form.elements].find((it) => it.matches(`:is([type=radio], [type=checkbox])[name=${{name}}][value='${{value}}']`));
                    if (choice) choice.checked = true; else form.elements[name].value = value;
                }}
                form.noValidate = true;
                window.isOld = !sender.hasAttribute('data-quiet');
                window.send = () => form.requestSubmit(button);
                return window.isOld ? 'page' : 'quiet';
            }})([...document.querySelectorAll('form, [formaction]')].find((it) => new RegExp('{}$').test(it.getAttribute('formaction') ?? it.getAttribute('action'))))",
            pattern.join("/")
        );
        let kind = self.page.until(route, &script).await;
        self.page.run("send()").await;
        self.await_next_page().await;
        let redirects =
            self.page.run("performance.getEntriesByType('navigation')[0].redirectCount").await;
        assert!(kind == "quiet" || redirects != 0, "{route} did not redirect");
    }

    /// Sends a form from the tab that was left behind.
    async fn stale(&mut self, route: &'static str, fields: &str, outcome: &str) {
        self.page.switch_tab().await;
        self.send(route, fields).await;
        self.page.see(outcome).await;
        self.covered.insert(route);
    }

    /// Sends the same form from both tabs.
    async fn twice(&mut self, path: &str, route: &'static str, fields: [&str; 2], outcome: &str) {
        self.leave(path, path).await;
        self.send(route, fields[0]).await;
        self.stale(route, fields[1], outcome).await;
    }

    /// Holds seats in the other tab, and returns the path of the order.
    async fn choose_elsewhere(&mut self, event: &str, seats: &str) -> String {
        self.page.switch_tab().await;
        self.open_choice(event, seats).await;
        self.send("/hold", "").await;
        self.text("location.pathname").await
    }

    async fn open_choice(&mut self, event: &str, seats: &str) {
        self.open(&format!("/events/{event}?seats={seats}")).await;
        self.page.see("· 2 tickets").await;
    }

    async fn expect_seats(&self, event: &str, states: &str) {
        let all =
            http!(self.server, "organiser" GET "/events/{event}/seats").texts("/seats/*/status");
        assert_eq!(all.iter().map(|it| &it[..1]).collect::<String>(), states);
    }

    async fn sign_in(&mut self, name: &str) {
        self.open("/sign-in").await;
        self.send("/sign-in", &format!("email={name}@example.org&{PASSWORD}")).await;
    }

    /// Returns the link to a page from an email to Ann.
    async fn link(&self, path: &str) -> String {
        let find = |email: &String| {
            let at = email
                .find(&format!("{path}?token="))
                .filter(|_| email.contains("ann@example.org"))?;
            email[at..].split_whitespace().next().map(str::to_owned)
        };
        wait_for(path, async || self.server.emails().iter().find_map(find)).await
    }
}

/// Ends with a guest's paid order of the second and third seat, and returns its path.
async fn checkout(tabs: &mut Tabs, event: &str) -> String {
    const PAY: &str = "/bookings/{bookingId}/pay";
    let email = "email=gus@example.org";
    tabs.open_choice(event, "0.1").await;
    let order = tabs.choose_elsewhere(event, "3.4").await;
    tabs.stale("/events/{eventId}/hold", "", "Pay $160.00").await;
    tabs.expect_seats(event, "RRAAA").await;

    tabs.choose_elsewhere(event, "1.2").await;
    tabs.stale(PAY, email, "Your order has changed, and you haven't been charged.").await;
    tabs.page.check("order-has-changed").await;
    tabs.choose_elsewhere(event, "0.1").await;
    tabs.stale("/bookings/{bookingId}/release", "", OUT_OF_DATE).await;
    tabs.choose_elsewhere(event, "1.2").await;
    tabs.page.switch_tab().await;
    tabs.page.fill("Ticket type for", "Child").await;
    tabs.page.see(OUT_OF_DATE).await;
    tabs.page.see("Pay $160.00").await;
    tabs.covered.insert("/bookings/{bookingId}/ticket-types");
    tabs.expect_seats(event, "ARRAA").await;

    tabs.twice(&order, "/bookings/{bookingId}/promotion", ["code=HALF", "code=TENTH"], OUT_OF_DATE)
        .await;
    tabs.twice(&order, "/bookings/{bookingId}/extend", ["", ""], "Pay $80.00").await;

    // Back from the bank leads to the checkout, also after a declined card.
    tabs.send(PAY, &format!("{email}&method=pm_card_visa_chargeDeclined")).await;
    tabs.send(PAY, "method=pm_card_threeDSecure2Required").await;
    let bank = tabs.text("location.pathname + location.search").await;
    tabs.page.run("history.back()").await;
    tabs.page.see("Pay $80.00").await;
    tabs.twice(
        &bank,
        "/sandbox/challenges/{paymentId}",
        ["answer=no", "answer=yes"],
        "Your bank didn't confirm",
    )
    .await;
    assert_eq!(tabs.server.ledger_lines("succeed"), 0);

    tabs.leave(&order, &order).await;
    tabs.page.fill("Ticket type for", "Child").await;
    tabs.page.see("Pay $60.00").await;
    tabs.send(PAY, "").await;
    tabs.stale(PAY, "", "This order is already paid").await;
    assert_eq!(tabs.server.ledger_lines("succeed"), 1);
    tabs.expect_seats(event, "ASSAA").await;
    order
}

async fn tickets(tabs: &mut Tabs, event: &str, order: &str) {
    let send = tabs.text("document.querySelector('a[href$=\"/send\"]').pathname").await;
    let friends = ["email=bo@example.org", "email=cy@example.org"];
    tabs.twice(&send, "/tickets/{ticketId}/send", friends, "bo@example.org").await;
    tabs.leave(order, order).await;
    tabs.send("/take-back", "").await;
    tabs.open(&send).await;
    tabs.send("/send", friends[1]).await;
    tabs.stale("/tickets/{ticketId}/take-back", "", OUT_OF_DATE).await;
    tabs.page.see("cy@example.org").await;
    tabs.send("/take-back", "").await;
    tabs.twice(
        &format!("{order}/new-codes"),
        "/bookings/{bookingId}/new-codes",
        ["", ""],
        "have new codes",
    )
    .await;
    tabs.page.check("message").await;

    let choice = format!("{order}/return");
    tabs.leave(&choice, &choice).await;
    let place = tabs.text("'place=' + document.querySelector('[name=place]').value").await;
    tabs.send("/return-sum", &place).await;
    tabs.send("/return", "").await;
    tabs.stale("/bookings/{bookingId}/return-sum", &place, "Return this ticket?").await;
    tabs.expect_seats(event, "AASAA").await;
    tabs.leave(&choice, order).await;
    let send = tabs.text("document.querySelector('a[href$=\"/send\"]').pathname").await;
    tabs.open(&send).await;
    tabs.send("/send", friends[0]).await;
    tabs.stale("/bookings/{bookingId}/return", "", "bo@example.org").await;
    assert_eq!(tabs.server.ledger_lines("refund"), 1);

    tabs.twice("/find-booking", "/find-booking", friends, "on their way").await;
    tabs.twice(
        &format!("{order}/data"),
        "/bookings/{bookingId}/forget",
        ["", ""],
        "Forgotten your password?",
    )
    .await;
}

async fn accounts(tabs: &mut Tabs) {
    let [ann, bea] = ["ann", "bea"].map(|name| format!("email={name}@example.org&{PASSWORD}"));
    tabs.twice("/register?next=/account", "/register", [&bea, &ann], "ann@example.org").await;
    tabs.twice("/sign-in", "/sign-in", [&bea, &ann], OTHER_ACCOUNT).await;
    let made = http!(tabs.server, "organiser" POST "/organisations" {"name": "Town hall"});
    http!(tabs.server, "organiser" POST "/organisations/{made}/invitations" {"email": "ann@example.org", "role": "seller"} => 201);
    let (join, verify) = (tabs.link("/join").await, tabs.link("/verify-email").await);
    // Both accounts have the same password, so only the form can tell them apart.
    let forms = [
        ("/account", "/account/delete", PASSWORD),
        ("/account", "/account/verify", ""),
        ("/account", "/sign-out", ""),
        (&join, "/join", ""),
    ];
    for ((path, route, fields), name) in forms.into_iter().zip(["ann", "bea"].into_iter().cycle()) {
        tabs.open(path).await;
        tabs.page.switch_tab().await;
        tabs.sign_in(name).await;
        tabs.stale(route, fields, OTHER_ACCOUNT).await;
        tabs.open("/account").await;
        tabs.page.see(&format!("{name}@example.org")).await;
    }
    tabs.sign_in("ann").await;
    tabs.leave(&verify, "/account").await;
    tabs.send("/sign-out", "").await;
    tabs.stale("/verify-email", "", "This form has expired").await;
    tabs.page.click("Go back").await;
    tabs.page.see("Password of the account").await;

    tabs.twice(
        "/forgotten-password",
        "/forgotten-password",
        ["email=bea@example.org", "email=ann@example.org"],
        "on its way",
    )
    .await;
    let reset = tabs.link("/reset-password").await;
    tabs.twice(
        &reset,
        "/reset-password",
        ["password=the+first+one", "password=the+second+one"],
        "Set the password",
    )
    .await;
    http!(tabs.server, anyone POST "/auth/login" {"email": "ann@example.org", "password": "the first one"} => 200);

    tabs.open("/sign-in").await;
    tabs.send("/sign-in", "email=ann@example.org&password=the+first+one").await;
    tabs.open("/sign-in/oidc?next=/account").await;
    tabs.twice("/account", "/account/unlink", ["", ""], "Only your password opens this account.")
        .await;
    tabs.send("/sign-out", "").await;
}

async fn waiting(tabs: &mut Tabs) {
    let guest = "email=dee@example.org";
    let event = guarded(&tabs.server, json!({"admission": {"paused": true}})).await;
    let room = format!("/events/{event}/queue");
    tabs.twice(&room, "/events/{eventId}/queue/guest", [guest; 2], "You are number 1").await;
    // An open stream would update the page, unlike that of a tab that is asleep.
    tabs.page
        .call(
            "Page.addScriptToEvaluateOnNewDocument",
            json!({"source": "EventSource = class extends EventTarget {}"}),
        )
        .await;
    tabs.leave(&room, &room).await;
    tabs.send("/leave", "").await;
    tabs.send("/enter", "").await;
    tabs.stale("/events/{eventId}/queue/leave", "", OUT_OF_DATE).await;
    tabs.send("/leave", "").await;
    tabs.twice(&room, "/events/{eventId}/queue/enter", ["", ""], "You are number 1").await;
    tabs.send("/sign-out", "").await;

    let (event, all) = sold_out(&tabs.server).await;
    let list = format!("/events/{event}/waitlist");
    tabs.twice(
        &list,
        "/events/{eventId}/waitlist/guest",
        ["email=eve@example.org"; 2],
        "You are number 1",
    )
    .await;
    tabs.send("/leave", "").await;
    tabs.twice(&list, "/events/{eventId}/waitlist/join", ["quantity=2", "quantity=3"], "2 tickets")
        .await;
    http!(tabs.server, "carol" DELETE "/bookings/{all}" => 204);
    tabs.page.switch_tab().await;
    tabs.stale("/events/{eventId}/waitlist/leave", "", OUT_OF_DATE).await;
    tabs.page.see("There are tickets for you").await;
    tabs.leave(&list, &list).await;
    tabs.send("/leave", "").await;
    tabs.stale("/events/{eventId}/waitlist/accept", "", "You declined the offer").await;
    tabs.expect_seats(&event, "AAAAA").await;
}

/// The embed's date is cancelled while it shows a choice of seats.
async fn run(tabs: &mut Tabs) {
    let event = tabs.server.event().await;
    let added = http!(tabs.server, "organiser" POST "/events/{event}/dates" {"dates": ["2099-12-16T19:00", "2099-12-17T19:00"]});
    let dates = added.texts("/dates/*/eventId");
    tabs.open("/privacy").await;
    let embed = format!(
        "document.body.innerHTML = '<rowlock-event run={event}></rowlock-event>'; import('/embed.js').then(() => 0)"
    );
    tabs.page.run(&embed).await;
    tabs.page.click("Best seats").await;
    tabs.page.see("· 2 tickets").await;
    http!(tabs.server, "organiser" POST "/events/{event}/cancel" => 200);
    tabs.page.click("Go to checkout").await;
    tabs.page.see("is cancelled. This is the next date.").await;
    tabs.expect_seats(&dates[0], "AAAAA").await;
    tabs.covered.insert("/events/{eventId}/embed");

    tabs.page.click("Best seats").await;
    tabs.page.click("Go to checkout").await;
    tabs.page.see("Your seats are reserved").await;
    tabs.choose_elsewhere(&dates[1], "0.1").await;
    tabs.page.see("Total for 2 dates").await;
    tabs.page.check("two-dates").await;
    tabs.send("/release", "").await;
    tabs.stale("/bookings/{bookingId}/pay", "email=gus@example.org", "Your order is cancelled")
        .await;
    tabs.expect_seats(&dates[0], "AAAAA").await;
    tabs.expect_seats(&dates[1], "RRAAA").await;
}

async fn season(tabs: &mut Tabs) {
    let Season { id, events, .. } = Season::open(&tabs.server).await;
    for seats in ["3.4", "0.1"] {
        tabs.page.switch_tab().await;
        tabs.open(&format!("/seasons/{id}?seats={seats}")).await;
        tabs.page.see("· 2 season tickets").await;
    }
    tabs.send("/hold", "").await;
    tabs.stale("/seasons/{seasonId}/hold", "", "Pay $600.00").await;
    tabs.expect_seats(&events[2], "AAARR").await;
    http!(tabs.server, "organiser" POST ("/events/{}/cancel", events[1]) => success);
    tabs.send("/pay", "email=gus@example.org").await;
    tabs.page.see("Your order has changed").await;
    tabs.page.see("Pay $400.00").await;
    tabs.send("/release", "").await;
    tabs.expect_seats(&events[2], "AAAAA").await;
}

async fn renewal(tabs: &mut Tabs) {
    let season = Season::open(&tabs.server).await;
    check!(season.offer(&json!([subscriber("ida", &[1, 2, 3])])).await => .kept == 1);
    let token = renewal_tokens(&tabs.server, "ida").await.remove(0);

    tabs.open(&format!("/orders/{token}")).await;
    let order = tabs.text("location.pathname").await;
    tabs.twice(&order, "/bookings/{bookingId}/renewal/hold", ["drop=0", "drop=1"], OUT_OF_DATE)
        .await;
    tabs.page.see("Pay $200.00").await;
}

/// Comes last, since it moves the cluster's clock.
async fn expired(tabs: &mut Tabs) {
    let event = tabs.server.event().await;
    let order = tabs.choose_elsewhere(&event, "0.1").await;
    tabs.server.cluster.advance(660_000);
    tabs.server.venue().await;

    tabs.leave(&order, &order).await;
    tabs.open_choice(&event, "1.2").await;
    tabs.send("/hold", "").await;
    tabs.stale("/bookings/{bookingId}/hold-again", "", "Your seats are reserved").await;
    tabs.expect_seats(&event, "ARRAA").await;
}

#[tokio::test]
async fn every_form_sent_from_a_stale_tab_does_what_it_showed_or_nothing() {
    let ((listener, url), issuer) = (listen().await, client_of_new_issuer().await);
    let server =
        Server::with(|options| (options.public_url, options.code_flow) = (url, Some(issuer)));
    // The hold is so short that its page offers more time at once. It can't run out while the cluster's clock is ahead.
    server.cluster.advance(300_000);
    let event = server.event_with(&server.venue().await, json!({"holdSeconds": 120})).await;
    server
        .set(
            &event,
            "ticket-types",
            json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]}),
        )
        .await;
    server.set(&event, "refund-policy", json!({"hoursBefore": 24})).await;
    for (code, percent) in [("HALF", 50), ("TENTH", 10)] {
        http!(server, "organiser" POST "/events/{event}/promotions" {"code": code, "percent": percent} => 201);
    }
    let (url, page) = (server.serve_on(listener), Browser::start(Screen::Desktop).await);
    let tabs = &mut Tabs { server, url, page, covered: BTreeSet::from(WITHOUT_FORM) };
    let order = Box::pin(checkout(tabs, &event)).await;
    Box::pin(tickets(tabs, &event, &order)).await;
    Box::pin(run(tabs)).await;
    Box::pin(season(tabs)).await;
    Box::pin(renewal(tabs)).await;
    Box::pin(accounts(tabs)).await;
    Box::pin(waiting(tabs)).await;
    Box::pin(expired(tabs)).await;

    let posts = rowlock_api_server::declarations().iter().filter(|it| it.method == Method::POST);
    let forms = posts.map(|it| it.path.as_str()).filter(|path| !path.starts_with("/api/"));
    assert_eq!(forms.collect::<BTreeSet<_>>(), tabs.covered, "each form needs a case here");
}
