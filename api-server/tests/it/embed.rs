//! An event's seat map on another website.

use axum::Router;
use axum::body::Body;
use axum::extract::Path;
use axum::http::{Request, header};
use axum::response::Html;
use axum::routing::get;
use serde_json::json;

use crate::browser::Screen;
use crate::harness::{Reply, Server, event_body};
use crate::seat_map_page::{browser, concert, put, server, tap_map, tap_seat};
use crate::waiting_room::guarded;

/// Taps that a purchase may take, among them that into the field for the email address.
const TAPS_MAX: u32 = 8;
const NONCE: &str = "n0123456789abcdef";

/// Serves a theatre's website, whose page `/EVENT` embeds that event. Its policy is strict, its styles are hostile, and
/// its host name makes it another site than the shop.
async fn website(shop: &str) -> String {
    const STYLE: &str = "html { font-size: 62.5% } body { margin: 0 auto; padding: 12px; max-width: 1100px; font: 1.8rem serif } \
                         button, p, h2 { color: red; letter-spacing: 3px }";
    let shop = shop.to_owned();
    let page = async move |Path(event): Path<String>| {
        let policy = format!(
            "default-src 'none'; img-src 'self'; style-src 'nonce-own'; script-src {shop}; connect-src {shop}"
        );
        let page = format!(
            "<!doctype html><html lang=en-GB><meta charset=utf-8><meta name=viewport content='width=device-width'>\
             <title>Quay Theatre</title><style nonce=own>{STYLE}</style><main><h1>Quay Theatre</h1>\
             <script src='{shop}/embed.js' async></script>\
             <rowlock-event event='{event}'><a href='{shop}/events/{event}'>Tickets</a></rowlock-event></main>"
        );
        ([(header::CONTENT_SECURITY_POLICY, policy)], Html(page))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://localhost:{}", listener.local_addr().unwrap().port());
    let router = Router::new().route("/{event}", get(page));
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    url
}

async fn taken_seats(server: &Server, event: &str) -> usize {
    let state = server.get(&format!("/events/{event}/seats/state"), "").await;
    state.text_at("/seats").chars().filter(|letter| *letter != 'A').count()
}

#[tokio::test]
async fn guest_buys_from_another_website_at_the_first_price_shown() {
    let server = server();
    let event = concert(&server).await;
    let site = website(&server.serve().await).await;
    let mut phone = browser(Screen::Phone).await;
    phone.open(&format!("{site}/{event}")).await;
    phone.see("Best seats").await;
    phone.see("Stalls $25.50").await;
    phone.check("embed").await;
    let cookies = phone.call("Storage.getCookies", json!({})).await;
    assert_eq!(cookies["cookies"], json!([]));
    assert_eq!(
        phone.run("[frames.length, document.documentElement.lang]").await,
        json!([0, "en-GB"])
    );

    let mut taps = 2;
    phone.click("Thu 17 Dec").await;
    phone.see("17 Dec 2099, 19:30").await;
    phone.see("Best seats").await;
    tap_map(&mut phone, 0.5, 0.45).await;
    phone.see("Done").await;
    for (seat, sum) in [(10, "$25.50 · 1 ticket"), (11, "$51.00 · 2 tickets")] {
        taps += 1;
        tap_seat(&mut phone, &format!("Stalls Centre, row K, seat {seat} ·")).await;
        phone.see(sum).await;
    }
    phone.check("embed-chosen").await;
    for words in ["Go to checkout", "Email"] {
        taps += 1;
        phone.click(words).await;
    }
    phone.fill("Email", "ann@example.org").await;
    taps += 1;
    phone.click("Pay $51.00").await;
    phone.see("Thank you").await;
    assert!(taps <= TAPS_MAX, "{taps} taps");
    phone.note(&format!("two seats by hand from another website: {taps} taps"));
    let ledger = std::fs::read_to_string(server.ledger()).unwrap();
    assert!(ledger.contains(r#""amount":5100,"#), "{ledger}");

    // A fee per order is charged once. Coming back shows the reserved seats, and choosing again replaces them.
    let small = server.event().await;
    put(&server, &small, "fees", json!({"fees": [{"name": "Order", "perBooking": 2}]})).await;
    phone.open(&format!("{site}/{small}")).await;
    phone.click("Best seats").await;
    phone.see("$502.00 · 2 tickets").await;
    phone.click("Go to checkout").await;
    phone.see("Pay $502.00").await;
    phone.run("history.back()").await;
    phone.see("$502.00 · 2 tickets").await;
    phone.click("BALCONY, row A, seats 1, 2").await;
    phone.click("Go to checkout").await;
    phone.see("Pay $162.00").await;
    assert_eq!(taken_seats(&server, &small).await, 2);

    let venue = server.venue().await;
    let draft = server.post("/events", "organiser", event_body(&venue)).await;
    let later = server.event_with(&venue, json!({"saleStartDate": "2099-12-01T00:00:00Z"})).await;
    let full = server.event_with(&venue, json!({})).await;
    let all = json!({"eventId": full, "seatIds": server.seats(&full).await});
    server.pay(&server.post("/bookings", "bob", all).await, "bob").await;
    let waiting = guarded(&server, json!({"admission": {"maxShopping": 5}})).await;
    phone.open(&format!("{site}/{}", draft.text_at("/id"))).await;
    phone.see("Tickets aren't on sale yet").await;
    phone.check("embed-draft").await;
    for (event, words, name) in [
        (later, "The sale opens on", "embed-upcoming"),
        (full, "Join the waitlist", "embed-sold-out"),
        (waiting, "waiting room", "embed-waiting-room"),
    ] {
        let change =
            format!("document.querySelector('rowlock-event').setAttribute('event', '{event}')");
        phone.run(&change).await;
        phone.see(words).await;
        phone.see("Full screen").await;
        phone.check(name).await;
    }
}

async fn submit(server: &Server, event: &str, form: &str) -> Reply {
    let request = Request::post(format!("/events/{event}/embed"))
        .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    let reply = server.raw(request.body(Body::from(form.to_owned())).unwrap()).await;
    assert_eq!(reply.headers[header::ACCESS_CONTROL_ALLOW_ORIGIN], "*");
    assert!(!reply.headers.contains_key(header::SET_COOKIE));
    reply
}

#[tokio::test]
async fn embed_holds_once_and_its_token_never_opens_tickets() {
    let server = server();
    let event = server.event().await;
    let form = format!("nonce={NONCE}&seats=0.1");
    let held = submit(&server, &event, &form).await;
    let token = held.text_at("/token");
    assert_eq!(held.text_at("/next"), format!("/orders/{token}"));
    assert_eq!(submit(&server, &event, &form).await.text, held.text);
    for (form, status) in [("nonce=n9876543210abcdef&seats=1.2", 409), ("nonce=n1&seats=3", 422)] {
        let refused = submit(&server, &event, form).await;
        assert_eq!(refused.status, status, "{}", refused.text);
        assert!(refused.text_at("/message").ends_with('.'));
    }
    assert_eq!(taken_seats(&server, &event).await, 2);

    let mut buyer = crate::pages::Browser::new(&server);
    let order = crate::pages::location(&buyer.open(held.text_at("/next")).await);
    let checkout = buyer.open(&order).await;
    let fields = "email=ann%40example.org&method=pm_card_visa";
    assert_eq!(buyer.submit(&checkout, &format!("{order}/pay"), fields).await.status, 303);
    let again = submit(&server, &event, &form).await;
    let link = again.at("/next").as_str().unwrap_or(held.text_at("/next"));
    assert_eq!(crate::pages::Browser::new(&server).open(link).await.status, 404);

    let data = buyer.open(&format!("{order}/data")).await;
    assert_eq!(buyer.submit(&data, &format!("{order}/forget"), "").await.status, 200);
    let after_deletion = crate::pages::Browser::new(&server).open(held.text_at("/next")).await;
    assert_eq!(after_deletion.status, 404, "the token works again without a buyer");
}

#[tokio::test]
async fn website_that_saw_the_checkout_and_knows_the_address_cannot_repeat_the_payment() {
    let server = server();
    let event = server.event().await;
    let held = submit(&server, &event, &format!("nonce={NONCE}&seats=0.1")).await;
    let [mut site, mut buyer] = [(); 2].map(|()| crate::pages::Browser::new(&server));
    let order = crate::pages::location(&site.open(held.text_at("/next")).await);
    let seen = site.open(&order).await;
    // Choosing other seats in the shop does not make the hold its own.
    let choice = site.open(&format!("/events/{event}")).await;
    let changed = site.submit(&choice, &format!("/events/{event}/hold"), "seats=1.2").await;
    assert_eq!(crate::pages::location(&changed), order);

    buyer.open(held.text_at("/next")).await;
    let checkout = buyer.open(&order).await;
    let (pay, fields) = (format!("{order}/pay"), "email=ann%40example.org&method=pm_card_visa");
    assert_eq!(crate::pages::location(&buyer.submit(&checkout, &pay, fields).await), order);
    let repeated = site.submit(&seen, &pay, fields).await;
    assert!(crate::pages::location(&repeated).starts_with("/sign-in"));
    assert_eq!(site.open(&order).await.status, 303);
    assert_eq!(buyer.open(&order).await.status, 200);
}

#[tokio::test]
async fn embed_token_ends_when_the_desk_sells_its_hold() {
    let server = server();
    let held = submit(&server, &server.event().await, &format!("nonce={NONCE}&seats=0.1")).await;
    let mut site = crate::pages::Browser::new(&server);
    let order = crate::pages::location(&site.open(held.text_at("/next")).await);
    let sale = json!({"tender": "cash", "amount": 160, "reference": "till-1"});
    let sold = server.post(&format!("{order}/confirm-direct"), "organiser", sale).await;
    assert_eq!(sold.status, 200, "{}", sold.text);
    assert_eq!(site.open(held.text_at("/next")).await.status, 404);
}

#[tokio::test]
async fn embed_ignores_the_session_of_the_shop() {
    let server = server();
    let draft = server.post("/events", "organiser", event_body(&server.venue().await)).await;
    let cookie = format!("rowlock_session={}", server.token_of("organiser"));
    for (end, status) in [("", 200), ("/embed", 404)] {
        let request = Request::get(format!("/events/{}{end}", draft.text_at("/id")));
        let reply =
            server.raw(request.header(header::COOKIE, &cookie).body(Body::empty()).unwrap()).await;
        assert_eq!(reply.status, status, "{end}");
        let policy = reply.headers[header::CONTENT_SECURITY_POLICY].to_str().unwrap();
        assert!(policy.contains("frame-ancestors 'none'"), "{policy}");
    }
}

#[tokio::test]
async fn embed_carries_the_choice_to_the_shop_if_the_event_needs_an_account() {
    let server = server();
    let event = server.event().await;
    put(&server, &event, "limits", json!({"accountsOnly": true})).await;
    let sent = submit(&server, &event, &format!("nonce={NONCE}&seats=0.1")).await;
    assert_eq!(sent.text_at("/next"), format!("/events/{event}?seats=0.1"));
    assert_eq!(taken_seats(&server, &event).await, 0);
}
