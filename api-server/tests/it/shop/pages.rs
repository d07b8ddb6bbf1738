//! The shop, as a browser without scripts meets it.

use axum::http::{Method, header};
use serde_json::json;

use crate::harness::{Reply, Server};
use crate::psp::PUBLISHABLE_KEY;
use crate::support::transcript::Call;

/// A browser: it keeps cookies and follows only the redirect to the outcome of a form.
#[derive(Clone)]
pub(crate) struct Browser<'a> {
    server: &'a Server,
    cookies: Vec<(String, String)>,
}

impl<'a> Browser<'a> {
    pub(crate) fn new(server: &'a Server) -> Self {
        Self { server, cookies: Vec::new() }
    }

    async fn send(&mut self, method: Method, path: &str, form: Option<String>) -> Reply {
        let cookies: Vec<String> =
            self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut call = Call::new(method, "", path, "").header("accept", "text/html");
        if let Some(form) = form {
            call = call.header("content-type", "application/x-www-form-urlencoded").raw(form);
        }
        let reply = self.server.send_call(call.header("cookie", &cookies.join("; "))).await;
        for cookie in reply.headers.get_all(header::SET_COOKIE) {
            let cookie = check!(cookie.to_str().unwrap() => has ["HttpOnly", "SameSite=Lax"]);
            let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
            assert!(cookie.len() < 4_096, "browsers drop {name}");
            self.cookies.retain(|(known, _)| known != name);
            self.cookies.push((name.to_owned(), value.to_owned()));
        }
        reply
    }

    pub(crate) async fn open(&mut self, path: &str) -> Reply {
        self.send(Method::GET, path, None).await
    }

    pub(crate) async fn submit(&mut self, page: &Reply, path: &str, fields: &str) -> Reply {
        let token = field(&page.text, "form_token");
        let nonce = field(&page.text, "nonce");
        let form = format!("form_token={token}&nonce={nonce}&{fields}");
        self.post(path, form).await
    }

    pub(super) async fn post(&mut self, path: &str, form: String) -> Reply {
        let mut reply = check!(self.send(Method::POST, path, Some(form)).await => 303);
        let is_flash =
            |(name, value): &(String, String)| name.ends_with("flash") && !value.is_empty();
        while reply.status == 303 && self.cookies.iter().any(is_flash) {
            reply = self.open(&location(&reply)).await;
        }
        reply
    }
}

/// Value of the first field with this name; empty if there is none.
pub(crate) fn field(page: &str, name: &str) -> String {
    let start = format!("name=\"{name}\" value=\"");
    let rest = page.split_once(&start).map_or("", |(_, rest)| rest);
    rest.split('"').next().unwrap_or("").to_owned()
}

pub(crate) fn location(reply: &Reply) -> String {
    check!(reply => 303);
    reply.headers[header::LOCATION].to_str().unwrap().to_owned()
}

#[tokio::test]
async fn visitor_finds_books_pays_and_gets_tickets() {
    let (server, event) = Server::with_event().await;
    server.until_found("", 1).await;
    let seats = server.seats(&event).await;
    let mut browser = Browser::new(&server);
    let list = http!(browser, GET "/?q=dvorak");
    let path = format!("/events/{event}");
    check!(list => has path);
    let page = http!(browser, GET path => has [seats[4], "type=\"checkbox\""]);

    // Customers who want it in their account sign in first, and come back.
    http!(browser, POST "{path}/hold" from page with ("seat={}&account=1", seats[0])
        => 303, header["location"] starts "/sign-in?next=%2Fevents");
    sign_up(&mut browser, "ann", &path).await;

    let page = http!(browser, GET path);
    let fields = format!("seat={}&seat={}", seats[0], seats[1]);
    let held = http!(browser, POST "{path}/hold" from page with fields);
    let booking = location(&held);
    // An impatient user submits the form twice.
    http!(browser, POST "{path}/hold" from page with fields => redirects booking);

    let checkout = http!(browser, GET booking => has ["$160.00", "id=\"countdown\""]);
    let declined = http!(browser, POST "{booking}/pay" from checkout with "method=pm_card_visa_chargeDeclined"
        => 402, has ["declined", "Pay $160.00"]);
    // When the countdown ends, the page goes to the booking and does not send the payment again.
    check!(declined => has format!("data-then=\"{booking}\""));
    http!(browser, POST "{booking}/pay" from declined with "method=pm_card_visa" => redirects booking);
    let tickets = http!(browser, GET booking
        => text counts {"data:image/png": 2}, has "can't be refunded", lacks "name=\"place\"");
    let ticket = tickets.text.split_once("href=\"/tickets/").unwrap().1.split('"').next().unwrap();
    http!(browser, GET ("/tickets/{}", ticket.trim_end_matches("/send")) => 200);

    // The event's page says that seats are gone.
    let page = http!(browser, GET path);
    http!(browser, POST "{path}/hold" from page with fields => 409, has "have just gone");
}

#[tokio::test]
async fn codes_can_be_typed_in_the_shop() {
    let (server, venue) = Server::with_venue().await;
    let opens = json!({"saleStartDate": "2099-12-01T00:00:00Z"});
    let event = server.event_with(&venue, opens).await;
    let path = format!("/events/{event}");
    http!(server, "organiser" PUT "{path}/channels/Fans" {"opensAt": "2020-01-01T00:00:00Z"} => success);
    http!(server, "organiser" POST "{path}/channels/Fans/codes" {"codes": ["Fan-1"]} => success);
    http!(server, "organiser" POST "{path}/promotions" {"code": "Half", "percent": 50} => success);
    let mut browser = Browser::new(&server);
    sign_up(&mut browser, "ann", &path).await;
    http!(browser, GET path => has "access code", lacks "Go to checkout");
    let presale = http!(browser, GET "{path}?code=fan-1" => has "Go to checkout");
    let seat = format!("seat={}", server.seats(&event).await[0]);
    let hold = format!("{path}/hold");
    http!(browser, POST hold from presale with "{seat}&code=fan-2" => 403);
    let booking = location(&http!(browser, POST hold from presale with "{seat}&code=fan-1"));

    let checkout = http!(browser, GET booking);
    http!(browser, POST "{booking}/promotion" from checkout with "code=none" => 422, has "Pay $80.00");
    http!(browser, POST "{booking}/promotion" from checkout with "code=HALF" => redirects booking);
    let cheaper = http!(browser, GET booking => has "Pay $40.00");
    http!(browser, POST "{booking}/promotion" from cheaper => redirects booking);
    http!(browser, GET booking => has "Pay $80.00");
}

#[tokio::test]
async fn lines_add_up_to_the_total_before_and_after_payment() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/fees"
        {"fees": [{"name": "Service", "perPlace": 2.5}, {"name": "Order", "perBooking": 1.95}]} => 200);
    let mut browser = Browser::new(&server);
    http!(browser, GET "/events/{event}"
        => has "Prices include Service ($2.50 per ticket), Order ($1.95, once per order).");
    let booking = held(&mut browser, &event).await;
    let checkout = http!(browser, GET booking
        => has ["$82.50", "Includes Service", "$5.00", "Order", "$1.95", "$166.95"]);
    http!(browser, POST "{booking}/pay" from checkout with "method=pm_card_visa" => redirects booking);
    http!(browser, GET booking => has ["$82.50", "Includes Service", "$5.00", "Order", "$1.95", "$166.95"]);
}

#[tokio::test]
async fn buyer_can_return_a_ticket() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/refund-policy" {"hoursBefore": 24, "perPlace": 5} => 200);
    let mut browser = Browser::new(&server);
    let booking = held(&mut browser, &event).await;
    let checkout = http!(browser, GET booking => has "minus $5.00 per ticket");
    http!(browser, POST "{booking}/pay" from checkout with "method=pm_card_visa" => redirects booking);
    let tickets = http!(browser, GET booking);
    http!(browser, POST "{booking}/return" from tickets => 422, has "Choose the tickets");
    http!(browser, POST "{booking}/return" from tickets with "place=1" => redirects booking);
    // An impatient user submits the form twice.
    http!(browser, POST "{booking}/return" from tickets with "place=1" => redirects booking);
    http!(browser, GET booking => text counts {"data:image/png": 1}, has "$75.00 was refunded to you.");
    assert_eq!(server.ledger_lines("refund"), 1);
}

/// Signs up, and is sent on to `next`.
pub(crate) async fn sign_up(browser: &mut Browser<'_>, name: &str, next: &str) {
    let form = http!(browser, GET "/register?next={next}");
    let who = format!("email={name}%40example.org&password=correct+horse&first_name=Ann");
    http!(browser, POST "/register" from form with "next={next}&{who}" => redirects next);
}

/// Signs up, and holds two seats. Returns the booking's path.
pub(crate) async fn held(browser: &mut Browser<'_>, event: &str) -> String {
    let seats = browser.server.seats(event).await;
    let path = format!("/events/{event}");
    sign_up(browser, "ann", &path).await;
    let page = http!(browser, GET path);
    let fields = format!("seat={}&seat={}", seats[0], seats[1]);
    location(&http!(browser, POST "{path}/hold" from page with fields))
}

/// Signs up, holds two seats, and sends a card that the bank asks about. Returns the booking's path and the bank's
/// page.
async fn at_the_bank(browser: &mut Browser<'_>) -> (String, Reply) {
    let event = browser.server.event().await;
    let booking = held(browser, &event).await;
    let checkout = http!(browser, GET booking);
    let asked = http!(browser, POST "{booking}/pay" from checkout with "method=pm_card_threeDSecure2Required");
    let bank = location(&asked);
    assert!(bank.starts_with("/sandbox/challenges/pi_"), "{bank}");
    let guess = bank.split('?').next().unwrap();
    http!(browser, GET "{guess}?secret=guess" => 404);
    let page = http!(browser, GET bank => has ["$160.00", "no money"]);
    (booking, page)
}

#[tokio::test]
async fn sandbox_simulates_three_d_secure_challenge() {
    for (answer, shown) in [("yes", "is confirmed"), ("no", "Your bank didn't confirm the payment")]
    {
        let server = Server::new();
        let mut browser = Browser::new(&server);
        let (booking, page) = at_the_bank(&mut browser).await;
        let action = page.text.split_once("action=\"/sandbox").unwrap().1;
        http!(browser, POST ("/sandbox{}", action.split('"').next().unwrap()) from page
            with ("secret={}&answer={answer}", field(&page.text, "secret")) => redirects booking);
        http!(browser, GET booking => has shown);
    }
}

const POLICY: &str = "content-security-policy";

#[tokio::test]
async fn card_form_and_challenge_are_hosted_by_provider() {
    const SCRIPT: &str = "src=\"https://js.stripe.com/basil/stripe.js\"";
    for (answer, shown) in [(true, "is confirmed"), (false, "data-card-key")] {
        let (psp, server) = Server::with_stripe(true).await;
        let mut browser = Browser::new(&server);
        let booking = held(&mut browser, &server.event().await).await;
        let checkout = http!(browser, GET booking
            => has [SCRIPT, "id=\"card\""], has format!("data-card-key=\"{PUBLISHABLE_KEY}\""),
               has "data-amount=\"16000\" data-currency=\"usd\" data-capture=\"manual\"", lacks "type=\"radio\"",
               header[POLICY] has "script-src 'self' https://js.stripe.com ");
        http!(browser, GET "/" => header[POLICY] lacks "stripe"); // it is for the checkout alone

        let method = "pm_card_threeDSecure2Required";
        let asked = http!(browser, POST "{booking}/pay" from checkout with "method={method}"
            => 200, has [SCRIPT, "data-secret=\"pi_"], header[POLICY] has "frame-src https://js.stripe.com ");
        assert_eq!(field(&asked.text, "method"), method);
        psp.authenticate_all(answer);
        // As the page's script does once the bank has its answer: the same payment again.
        http!(browser, POST "{booking}/pay" from asked with "method={method}" => status if answer { 303 } else { 402 });
        http!(browser, GET booking => has shown);
    }
}

#[tokio::test]
async fn free_booking_needs_no_card() {
    let (_psp, server) = Server::with_stripe(true).await;
    let free = json!({"prices": {"Balcony": 0, "Floor": 0}});
    let event = server.event_with(&server.venue().await, free).await;
    let mut browser = Browser::new(&server);
    let booking = held(&mut browser, &event).await;
    let checkout = http!(browser, GET booking
        => lacks "id=\"card\"", header[POLICY] lacks "stripe");
    // An impatient user submits the form twice.
    for _ in 0..2 {
        http!(browser, POST "{booking}/pay" from checkout => redirects booking);
    }
    http!(browser, GET booking => has "is confirmed", text counts {"data:image/png": 2});
}

#[tokio::test]
async fn form_without_valid_csrf_token_is_refused() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    let fields = "form_token=wrong&email=a%40example.org&password=correct+horse".to_owned();
    check!(browser.post("/register", fields).await => 403, has "<h1>");
    assert_eq!(server.cluster.sizes().await[2], 0);
}

#[tokio::test]
async fn oversized_form_is_refused() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/sign-in");
    http!(browser, POST "/sign-in" from page with ("{}", "a&".repeat(2_000)) => 413);
    http!(browser, POST "/sign-in" from page with ("email={}", "a".repeat(64 << 10)) => 413);
    http!(browser, POST "/sign-in" from page with ("{}&email=ann%40example.org&password=x", "a&".repeat(1_000)) => 401);
}

#[tokio::test]
async fn sign_in_does_not_redirect_to_other_sites() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    for next in ["https://evil.example/", "//evil.example", "/\\evil.example"] {
        let page = http!(browser, GET "/sign-in?next={next}");
        assert_eq!(field(&page.text, "next"), "/", "{next}");
    }
}

#[tokio::test]
async fn unknown_path_returns_html_not_found_page() {
    let server = Server::new();
    http!(Browser::new(&server), GET "/events/evt-nowhere" => 404, header["content-type"] starts "text/html");
    http!(Browser::new(&server), GET "/?limit=9999" => 422);
}

/// The link to `path` that one of the emails has, and its token as a form sends it.
fn link(emails: &[String], path: &str) -> (String, String) {
    let token = crate::accounts::emails::token(emails, &path[1..]);
    (format!("{path}?token={token}"), format!("token={token}"))
}

/// Bea has the address; somebody else opened the account with it, and would get what friends send her.
#[tokio::test]
async fn an_address_is_verified_only_by_the_holder_of_the_account() {
    let server = Server::new();
    let made = http!(server, anyone POST "/auth/register" {"email": "bea@example.org", "password": "correct horse"});
    let (path, token) = link(&server.until_emails(1).await, "/verify-email");
    let mut bea = Browser::new(&server);
    let page = http!(bea, GET path => has "name=\"password\"");
    for password in ["", "&password=", "&password=a+guess+of+hers"] {
        http!(bea, POST "/verify-email" from page with "{token}{password}" => 403, has "href=\"/forgotten-password\"");
    }
    // An account of her own does not verify the address either.
    let register = http!(bea, GET "/register");
    http!(bea, POST "/register" from register with "email=other%40example.org&password=battery+staple" => 303);
    http!(bea, POST "/verify-email" from page with token => 403);
    http!(server, token_in(made) GET "/users/me" => .emailVerified == false);

    http!(bea, POST "/verify-email" from page with "{token}&password=correct+horse" => 200);
    http!(server, token_in(made) GET "/users/me" => .emailVerified == true);
}

#[tokio::test]
async fn emailed_link_resets_password() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/register");
    http!(browser, POST "/register" from page with "email=ann%40example.org&password=correct+horse" => 303);
    let (path, token) = link(&server.until_emails(1).await, "/verify-email");
    let page = http!(browser, GET path => 200);
    http!(browser, POST "/verify-email" from page with token => has "Thank you");

    let page = http!(browser, GET "/forgotten-password");
    http!(browser, POST "/forgotten-password" from page with "email=ann%40example.org" => has "on its way");
    let (path, token) = link(&server.until_emails(2).await, "/reset-password");
    let page = http!(browser, GET path);
    let weak = http!(browser, POST "/reset-password" from page with "{token}&password=short"
        => 422);
    http!(browser, POST "/reset-password" from weak with "{token}&password=battery+staple" => 200);
    http!(browser, POST "/reset-password" from page with "{token}&password=battery+staple" => 422);
    let page = http!(browser, GET "/sign-in");
    http!(browser, POST "/sign-in" from page with "email=ann%40example.org&password=battery+staple" => 303);
}

#[tokio::test]
async fn an_invitation_is_accepted_by_a_button_after_signing_in() {
    let server = Server::new();
    let made = http!(server, "organiser" POST "/organisations" {"name": "Town hall"});
    http!(server, "organiser" POST "/organisations/{made}/invitations" {"email": "ann@example.org", "role": "seller"}
        => 201);
    let message = server.until_emails(1).await.remove(0);
    let (_, link) = message.split_once("https://shop.example").expect("a link");
    let link = link.split_whitespace().next().unwrap();

    let mut browser = Browser::new(&server);
    let sign_in = location(&browser.open(link).await);
    let register = http!(browser, GET(sign_in.replace("/sign-in", "/register")));
    let next = field(&register.text, "next");
    let fields = format!("email=ann%40example.org&password=correct+horse&next={next}");
    let back = location(&http!(browser, POST "/register" from register with fields));
    assert_eq!(back, link);
    let page = http!(browser, GET back);
    let token = field(&page.text, "token");
    http!(browser, POST "/join" from page with "token={token}" => has "one of the team of Town hall");
}

#[tokio::test]
async fn cookies_are_secure_if_shop_uses_tls() {
    for (url, is_secure) in [("https://shop.example", true), ("http://localhost:8080", false)] {
        let server = Server::with(|options| options.public_url = url.to_owned());
        let mut browser = Browser::new(&server);
        let page = http!(browser, GET "/register");
        let made = http!(browser, POST "/register" from page with "email=ann%40example.org&password=correct+horse"
            => redirects "/");
        for reply in [&page, &made] {
            let cookie = reply.headers[header::SET_COOKIE].to_str().unwrap();
            assert_eq!(cookie.starts_with("__Host-"), is_secure, "{cookie}");
            assert_eq!(cookie.contains("; Secure"), is_secure, "{cookie}");
        }
    }
}

/// Another host of the domain can set cookies for the whole domain, and can get the form token for such a cookie from
/// us.
#[tokio::test]
async fn csrf_cookie_without_host_prefix_is_ignored() {
    let server = Server::new();
    let page = http!(Browser::new(&server), GET "/sign-in");
    let cookie = page.headers[header::SET_COOKIE].to_str().unwrap();
    let (_, cookie) = cookie.split(';').next().unwrap().split_once('=').unwrap();
    let form = format!("form_token={}&email=eve&password=x", field(&page.text, "form_token"));
    let sent = async |name: &str| {
        let kind = "application/x-www-form-urlencoded";
        http!(server, anyone POST root "/sign-in"
            ["content-type": kind, "cookie": format!("{name}={cookie}")] raw form.clone())
    };
    check!(sent("__Host-rowlock_forms").await => redirects "/sign-in?next=%2F"); // it is good where it belongs
    check!(sent("rowlock_forms").await => 403 "not-allowed");
}

#[tokio::test]
async fn a_card_number_in_a_form_is_refused() {
    let server = Server::new();
    let mut browser = Browser::new(&server);
    let form = http!(browser, GET "/register");
    let who = "email=ann%40example.org&password=correct+horse&first_name=4242+4242+4242+4242";
    http!(browser, POST "/register" from form with who => 422, has "card number");
}

#[tokio::test]
async fn paused_sale_is_not_shown_as_ended() {
    let (server, event) = Server::with_event().await;
    let path = format!("/events/{event}");
    http!(server, "organiser" POST "{path}/pause" {"reason": "The storm has to pass."} => 200);
    http!(Browser::new(&server), GET path => has ["The sale is paused", "The storm has to pass."], lacks "is over");
}

#[tokio::test]
async fn visitor_can_buy_standing_places() {
    let (server, event, floor) = Server::with_floor().await;
    let path = format!("/events/{event}");
    let mut browser = Browser::new(&server);
    sign_up(&mut browser, "ann", &path).await;
    let page = http!(browser, GET path => has [format!("name=\"{floor}\""), "4 available"]);
    for wrong in [format!("{floor}=some"), format!("{floor}=0")] {
        http!(browser, POST "{path}/hold" from page with wrong => 422);
    }
    let booking = location(&http!(browser, POST "{path}/hold" from page with "{floor}=2"));
    http!(browser, GET booking => has ["$500.00", "Pit"]);
    // Another choice replaces the first.
    let seat = &server.seats(&event).await[1];
    let both = http!(browser, POST "{path}/hold" from page with "seat={seat}&{floor}=1");
    http!(browser, GET (location(&both)) => has "$330.00");
}
