//! A visitor's seat selection survives signing in, and other buyers taking some of the seats.

use serde_json::json;

use crate::harness::{Reply, Server};
use crate::shop::pages::{Browser, field, location, sign_up};

/// `text` as a field of a form.
fn encoded(text: &str) -> String {
    let message = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(message).collect()
}

/// Returns the address to which a form or a link leads after signing in.
fn next(page: &Reply) -> String {
    let next = field(&page.text, "next").replace("&amp;", "&");
    assert!(!next.is_empty(), "{}", page.text);
    next
}

/// Registers with the form on `page`, and returns the address that follows.
async fn register(browser: &mut Browser<'_>, page: &Reply, name: &str) -> String {
    let who = format!("email={name}%40example.org&password=correct+horse");
    let fields = format!("{who}&next={}", encoded(&next(page)));
    location(&http!(browser, POST "/register" from page with fields))
}

/// Opens the form for users without an account, by the link on the sign-in page.
async fn new_here(browser: &mut Browser<'_>, sign_in: &str) -> Reply {
    let form = http!(browser, GET sign_in);
    let link = form.text.split_once("New here? <a href=\"").unwrap().1.split('"').next().unwrap();
    http!(browser, GET link)
}

/// Returns true if the page shows the seat as chosen.
fn is_chosen(page: &Reply, seat: &str) -> bool {
    let (_, rest) = page.text.split_once(&format!("value=\"{seat}\"")).expect("the seat");
    rest.split('>').next().is_some_and(|tag| tag.contains(" checked"))
}

#[tokio::test]
async fn selection_is_held_after_visitor_registers() {
    let (server, event, floor) = Server::with_floor().await;
    let (path, seats) = (format!("/events/{event}"), server.seats(&event).await);
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET path);
    let fields = format!("seat={}&seat={}&{floor}=1&account=1", seats[1], seats[2]);
    let sign_in = location(&http!(browser, POST "{path}/hold" from page with fields));
    let form = new_here(&mut browser, &sign_in).await;
    let wish = next(&form);
    let booking = register(&mut browser, &form, "ann").await;
    assert!(booking.starts_with("/bookings/"), "{booking}");
    http!(browser, GET booking => has ["seat 2", "seat 3", "Pit", "$410.00"]);

    // The same address, opened in another browser, only chooses the seats: it holds nothing for a user who signs in
    // there.
    let mut other = Browser::new(&server);
    let form = http!(other, GET("/register?next={}", encoded(&wish)));
    let led = register(&mut other, &form, "bob").await;
    assert!(led.starts_with(&path) && !led.contains("hold="), "{led}");
    http!(other, GET led => has "Sorry, A2 and A3 have just gone.");
}

#[tokio::test]
async fn a_forgotten_password_leads_back_to_the_seats() {
    let (server, event, seats) = Server::with_seats().await;
    sign_up(&mut Browser::new(&server), "ann", "/").await;
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/events/{event}");
    let held =
        http!(browser, POST "/events/{event}/hold" from page with ("seat={}&account=1", seats[4]));
    let form = http!(browser, GET(location(&held)));
    let link = form.text.split_once("href=\"/forgotten-password").unwrap().1;
    let form = http!(browser, GET("/forgotten-password{}", link.split('"').next().unwrap()));
    let fields = format!("email=ann%40example.org&next={}", encoded(&next(&form)));
    http!(browser, POST "/forgotten-password" from form with fields);
    let emails = server.until_emails(2).await;
    let start = "https://shop.example/reset-password";
    let link = emails.iter().find_map(|message| message.split_once(start)).expect("a letter").1;
    let form = http!(browser, GET("/reset-password{}", link.split_whitespace().next().unwrap()));
    let (token, back) = (field(&form.text, "token"), encoded(&next(&form)));
    let fields = format!("token={token}&next={back}&password=battery+staple");
    let done = http!(browser, POST "/reset-password" from form with fields);
    let (_, link) = done.text.split_once("main\" href=\"/sign-in").expect("a way on");
    let form = http!(browser, GET("/sign-in{}", link.split('"').next().unwrap()));
    let who = format!("email=ann%40example.org&password=battery+staple&next={back}");
    let booking = location(&http!(browser, POST "/sign-in" from form with who));
    http!(browser, GET booking => has "$250.00");
}

#[tokio::test]
async fn slower_buyer_keeps_the_rest_of_their_selection() {
    let (server, event, floor) = Server::with_floor().await;
    let (path, seats) = (format!("/events/{event}"), server.seats(&event).await);
    let mut browser = Browser::new(&server);
    sign_up(&mut browser, "ann", &path).await;
    let page = http!(browser, GET path);
    http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[2]]} => 201);
    let refused = http!(browser, POST "{path}/hold" from page with ("seat={}&seat={}&{floor}=2", seats[1], seats[2])
        => 409, has "Sorry, A3 has just gone.");
    assert!(is_chosen(&refused, &seats[1]) && !is_chosen(&refused, &seats[2]));
    let (_, standing) = refused.text.split_once(&format!("name=\"{floor}\"")).unwrap();
    assert!(standing.split('>').next().unwrap().contains("value=\"2\""), "{standing}");
}

#[tokio::test]
async fn header_links_return_to_current_page() {
    let server = Server::new();
    let path = format!("/events/{}?section=BALCONY", server.event().await);
    let mut browser = Browser::new(&server);
    http!(browser, GET path => has format!("/sign-in?next={}", page_link(&path)));
    http!(browser, GET ("/sign-in?next={}", encoded(&path)) => has format!("/register?next={}", page_link(&path)));
}

/// A path as it stands in a link.
fn page_link(path: &str) -> String {
    encoded(path).replace("%2D", "-")
}

#[tokio::test]
async fn visitor_chooses_ticket_type_for_each_place() {
    let (server, event, seats) = Server::with_seats().await;
    let child =
        json!({"name": "Child", "percent": 50, "condition": "up to <15>", "maxPerBooking": 1});
    http!(server, "organiser" PUT "/events/{event}/ticket-types" {"ticketTypes": [{"name": "Adult"}, child]} => 200);

    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/events/{event}");
    let chosen = format!("seat={}&seat={}", seats[0], seats[1]);
    let booking = location(&http!(browser, POST "/events/{event}/hold" from page with chosen));
    let checkout = http!(browser, GET booking => has ["up to &lt;15&gt;; 1 at most", "Child · $40.00", "Pay $160.00"]);
    let types = format!("{booking}/ticket-types");
    http!(browser, POST types from checkout with "type=Child&type=Child" => 409, has "at most 1 of “Child”");
    http!(browser, POST types from checkout with "type=Child" => 422);
    http!(browser, POST types from checkout with "type=Adult&type=Child" => redirects booking);
    http!(browser, GET booking => has "Pay $120.00");

    // The child's ticket moves to another seat.
    let page = http!(browser, GET "/events/{event}");
    let chosen = format!("seat={}&seat={}", seats[0], seats[2]);
    http!(browser, POST "/events/{event}/hold" from page with chosen => redirects booking);
    http!(browser, GET booking => has "Pay $120.00");

    // Types in the event's form are kept while the visitor signs in.
    let mut other = Browser::new(&server);
    let page = http!(other, GET "/events/{event}");
    let chosen = format!("seat={}&seat={}&type=Adult&type=Child&account=1", seats[3], seats[4]);
    let sign_in = location(&http!(other, POST "/events/{event}/hold" from page with chosen));
    let form = new_here(&mut other, &sign_in).await;
    let booking = register(&mut other, &form, "ann").await;
    http!(other, GET booking => has "Pay $375.00");
}
