//! Full prices, and the checkout as a browser without scripts meets it.

use rowlock_client::types::Buyer;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::crash_points::CrashPoint;
use crate::events::run_changes::run;
use crate::harness::{Reply, Server};
use crate::shop::pages::{Browser, field, location, sign_up};

/// A guest at an event with three seats at $80 and two at $250.
#[derive(Clone)]
struct Guest<'a> {
    server: &'a Server,
    browser: Browser<'a>,
    event: String,
    seats: Vec<String>,
}

/// Returns the fields by which a form says what its page showed.
fn shown(page: &Reply, action: &str) -> String {
    let form = page.text.split_once(&format!(" action=\"{action}\"")).expect(action).1;
    let values = form.split_once("</form>").unwrap().0.split("name=\"shown\" value=\"").skip(1);
    values.map(|rest| ["&shown=", rest.split_once('"').unwrap().0].concat()).collect()
}

impl<'a> Guest<'a> {
    async fn new(server: &'a Server) -> Self {
        let event = server.event().await;
        Self { server, browser: Browser::new(server), seats: server.seats(&event).await, event }
    }

    /// Submits the event's form with these seats, such as `0.1`.
    async fn choose(&mut self, seats: &str) -> Reply {
        let page = http!(self.browser, GET("/events/{}", self.event));
        http!(self.browser, POST ("/events/{}/hold", self.event) from page with "seats={seats}")
    }

    /// Holds the seats, and returns the checkout with its path.
    async fn checkout(&mut self, seats: &str) -> (String, Reply) {
        let path = location(&self.choose(seats).await);
        let page = http!(self.browser, GET path);
        (path, page)
    }

    /// Submits the checkout with the hidden fields that it has, and `fields`.
    async fn pay(&mut self, (path, page): &(String, Reply), fields: &str) -> Reply {
        let hidden = ["total", "checked"].map(|it| format!("{it}={}", field(&page.text, it)));
        let shown = shown(page, &format!("{path}/pay"));
        http!(self.browser, POST "{path}/pay" from page with ("{fields}&method=pm_card_visa&{}{shown}", hidden.join("&")))
    }

    /// Returns the first letter of each seat's status.
    async fn states(&self) -> String {
        let listed = http!(self.server, anyone GET ("/events/{}/seats", self.event));
        let seats = listed.list("/seats");
        seats.iter().map(|seat| &seat["status"].as_str().unwrap()[..1]).collect()
    }

    async fn lose(&self, seat: usize) {
        http!(self.server, "bob" POST "/bookings" {"eventId": self.event, "seatIds": [self.seats[seat]]} => 201);
    }
}

#[tokio::test]
async fn full_prices_and_quotes_equal_the_totals_of_bookings() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let (event, seats) = (guest.event.clone(), guest.seats.clone());
    let types = json!([{"name": "Adult"}, {"name": "Child", "percent": 33.33}, {"name": "Baby", "percent": 0}]);
    server.set(&event, "ticket-types", json!({"ticketTypes": types})).await;
    let fees = json!([
        {"name": "Service", "perPlace": 1.5, "waivedIfFree": true},
        {"name": "Order", "perBooking": 1.95, "waivedIfFree": true},
        {"name": "Levy", "percent": 7.25, "categories": ["Floor"]},
    ]);
    server.set(&event, "fees", json!({"fees": fees})).await;
    let taxes = json!([
        {"name": "GST", "percent": 5, "included": false},
        {"name": "QST", "percent": 9.975, "included": false, "additional": true},
    ]);
    server.set(&event, "taxes", json!({"taxes": taxes})).await;
    let prices = http!(server, "ann" GET "/events/{event}/prices"
        => .prices.Balcony == 80.0, .fullPrices.Balcony == 95.94);
    check!(prices => .fullPriceRange.min == prices.at("/fullPrices/Balcony"));

    let category = |seat: usize| if seat < 3 { "Balcony" } else { "Floor" };
    let orders: [&[(usize, usize)]; 5] =
        [&[(0, 0)], &[(3, 1)], &[(1, 2)], &[(0, 0), (1, 0)], &[(0, 1), (1, 2), (3, 0), (4, 1)]];
    for order in orders {
        let name = |at: usize| types[at]["name"].as_str().unwrap();
        let query =
            order.iter().map(|it| format!("category={}&ticketType={}", category(it.0), name(it.1)));
        let query = query.collect::<Vec<_>>().join("&");
        let quote = http!(server, "ann" GET "/events/{event}/quote?{query}");
        let ids: Value = order.iter().map(|it| seats[it.0].as_str()).collect();
        let names: Value = order.iter().map(|it| name(it.1)).collect();
        let held = http!(server, "ann" POST "/bookings" {"eventId": event, "seatIds": ids, "ticketTypes": names}
            => 201);
        check!(quote => .totalAmount == held.at("/totalAmount"));
        if let [(seat, at)] = order {
            let full = prices.at(&format!("/ticketTypes/{at}/fullPrices/{}", category(*seat)));
            assert_eq!(full, held.at("/totalAmount"), "{query}");
        }
        http!(server, "ann" DELETE "/bookings/{held}");
    }
    http!(server, anyone GET "/events/{event}/quote?category=Pit" => 422 "invalid");
    http!(server, anyone GET "/events/{event}/quote?category=Floor&category=Floor&ticketType=Child" => 422 "invalid");
    http!(server, anyone GET ("/events/{event}/quote?{}", "category=Floor&".repeat(101)) => 422 "invalid");
    http!(server, anyone GET "/events/{event}/quote?category=Floor&ticketType=Dog" => 422 "ticket-type-unknown");

    let (_, checkout) = guest.checkout("0").await;
    check!(checkout => 200, has ["Pay $95.94", "Includes Service", "Includes GST 5 %"]);
}

#[tokio::test]
async fn choosing_again_replaces_the_reservation_or_leaves_it_whole() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let (order, _) = guest.checkout("0.1").await;
    for _ in 0..2 {
        check!(guest.choose("1.2").await => redirects order);
        assert_eq!(guest.states().await, "ARRAA");
    }
    guest.lose(4).await;
    check!(guest.choose("3.4").await => 409, has ["B2 has just gone", "You have 2 seats reserved", "Take "]);
    check!(guest.choose("").await => 422);
    assert_eq!(guest.states().await, "ARRAR");

    // A hold can be exchanged 32 times. After that it is released, and another is made.
    let mut last = order.clone();
    for turn in 0..33 {
        last = location(&guest.choose(["0.1", "1.2"][turn % 2]).await);
    }
    assert_ne!(last, order);
    assert_eq!(guest.states().await, "RRAAR");

    // Seats that are paid for are never given up.
    let checkout = (last.clone(), guest.browser.open(&last).await);
    check!(guest.pay(&checkout, "email=bea%40example.org").await => redirects last);
    let (next, page) = guest.checkout("3").await;
    assert_eq!(guest.states().await, "SSARR");

    // A hold in payment is not touched.
    let bank = "email=bea%40example.org&method=pm_card_threeDSecure2Required";
    check!(location(&guest.browser.submit(&page, &format!("{next}/pay"), bank).await) => has "challenges");
    check!(guest.choose("2.3").await => 409, has "A payment for your reserved seats is still open");
    check!(guest.choose("3").await => redirects next);
}

#[tokio::test]
async fn only_the_total_that_was_shown_is_charged() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
    server.set(&guest.event, "ticket-types", types).await;
    let stale = guest.checkout("0").await;
    let checkout = guest.checkout("0.1").await;
    check!(guest.pay(&stale, "email=bea%40example.org").await => 409, has ["Your order has changed", "Pay $160.00"]);
    let cheaper = check!(guest.pay(&checkout, "email=bea%40example.org&type=Adult&type=Child").await
        => 422, has ["Your total has changed", "Pay $120.00", "bea@example.org"]);
    assert_eq!(guest.states().await, "RRAAA");
    let order = checkout.0;
    check!(guest.pay(&(order.clone(), cheaper), "email=bea%40example.org").await => redirects order);
    assert_eq!(guest.states().await, "SSAAA");
    http!(guest.browser, POST "{order}/ticket-types" from (checkout.1) with "type=Child&type=Child" => 422);
}

#[tokio::test]
async fn first_ticket_type_that_is_over_its_limit_gives_way_to_the_next() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let types = json!([{"name": "Early", "percent": 50, "maxPerBooking": 1}, {"name": "Regular"}]);
    server.set(&guest.event, "ticket-types", json!({"ticketTypes": types})).await;
    check!(&guest.checkout("0.1").await.1 => 200, has "Pay $120.00");
    check!(&guest.checkout("0.1.2").await.1 => 200, has "Pay $200.00");
}

#[tokio::test]
async fn mistyped_address_is_questioned_once_before_the_payment() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let checkout = guest.checkout("0").await;
    check!(guest.pay(&checkout, "email=bea&name=Bea").await => 422, has ["Enter your email", "value=\"Bea\""]);
    let asked = check!(guest.pay(&checkout, "email=bea%40gmail.con").await
        => 422, has ["Did you mean bea@gmail.com?", "value=\"bea@gmail.con\""]);
    assert_eq!(guest.states().await, "RAAAA");
    let order = checkout.0;
    check!(guest.pay(&(order.clone(), asked), "email=bea%40gmail.con").await => redirects order);
}

#[tokio::test]
async fn payment_whose_answer_was_lost_can_be_repeated_only_from_its_browser() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let checkout = guest.checkout("0").await;
    let (before, email) = (guest.browser.clone(), "email=bea%40example.org");
    check!(guest.pay(&checkout, email).await => redirects checkout.0);

    let mut stranger = Browser::new(&server);
    let page = http!(stranger, GET "/sign-in");
    let copied = format!("{email}&method=pm_card_visa");
    http!(stranger, POST ("{}/pay", checkout.0) from page with copied => 303, header["location"] starts "/sign-in");

    guest.browser = before;
    check!(guest.pay(&checkout, "email=ann%40example.org").await => 303, header["location"] starts "/sign-in");
    check!(guest.pay(&checkout, email).await => redirects checkout.0);
    http!(guest.browser, GET (checkout.0) => 200, has "is confirmed");
    assert_eq!(server.ledger_lines("succeed"), 1);
}

#[tokio::test]
async fn stale_checkout_with_other_seats_or_another_date_pays_nothing() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let (stale, email) = (guest.checkout("0").await, "email=bea%40example.org");
    let checkout = guest.checkout("1").await;
    check!(guest.pay(&stale, email).await => 409, has ["Your order has changed", "bea@example.org"]);
    http!(server, "organiser" PATCH ("/events/{}", guest.event) {"date": "2099-12-24T19:00:00Z"} => 200);
    let page = check!(guest.pay(&checkout, email).await => 409, has "24 Dec");
    assert_eq!(guest.states().await, "ARAAA");

    // Another tab is at the bank, with another address.
    let checkout = (checkout.0, page);
    check!(guest.pay(&checkout, "email=ann%40example.org&method=pm_card_threeDSecure2Required").await => 303);
    let page = check!(guest.pay(&checkout, email).await => 409, has "go to ann@example.org", lacks "been charged");
    assert_eq!(server.ledger_lines("succeed"), 0);
    check!(guest.pay(&(checkout.0, page), "").await => redirects stale.0);
}

#[tokio::test]
async fn seats_that_change_just_before_the_payment_begins_are_not_paid() {
    let gate = CrashPoint::new(0);
    let server = Server::resumed(Cluster::new().crashing_at(&gate), "");
    let mut guest = Guest::new(&server).await;
    sign_up(&mut guest.browser, "ann", "/").await;
    let checkout = guest.checkout("0").await;
    let mut tab = Guest {
        browser: guest.browser.clone(),
        event: guest.event.clone(),
        seats: Vec::new(),
        server: &server,
    };
    let (refused, ()) = tokio::join!(guest.pay(&checkout, ""), async {
        gate.stopped().await;
        check!(tab.choose("1").await => redirects checkout.0);
        gate.open();
    });
    check!(refused => 409, has ["Your order has changed", "been charged"]);
    assert_eq!(guest.states().await, "ARAAA");
    check!(guest.pay(&(checkout.0.clone(), refused), "").await => redirects checkout.0);
    assert_eq!((guest.states().await.as_str(), server.ledger_lines("succeed")), ("ASAAA", 1));
}

#[tokio::test]
async fn stale_checkout_of_a_paid_order_leads_to_its_tickets() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let stale = guest.checkout("0").await;
    let checkout = guest.checkout("0.1").await;
    check!(guest.pay(&checkout, "email=bea%40example.org").await => redirects checkout.0);
    check!(guest.pay(&stale, "email=bea%40example.org").await => 200, has "already paid", lacks "been charged");
    http!(guest.browser, POST ("{}/pay", stale.0) from (stale.1) with "total=1" => 200, lacks "been charged");
    assert_eq!(server.ledger_lines("succeed"), 1);
}

#[tokio::test]
async fn refused_payment_redirects_and_its_message_shows_once() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let checkout = guest.checkout("0").await;
    let refused =
        guest.pay(&checkout, &format!("email=bea&name=Bea&address={}", "x".repeat(9_000))).await;
    assert_eq!(refused.request, format!("GET {}", checkout.0));
    check!(refused => 422, has ["id=\"message\"", "value=\"Bea\""]);
    http!(guest.browser, GET (checkout.0) => 200, lacks "id=\"message\"");
    let declined =
        guest.pay(&checkout, "email=bea%40example.org&method=pm_card_visa_chargeDeclined").await;
    assert_eq!(check!(&declined => 402).request, refused.request);
}

#[tokio::test]
async fn guest_pays_for_two_dates_as_shown_also_after_a_lost_answer() {
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let (first, (earlier, _)) = (guest.event.clone(), guest.checkout("0.1").await);
    guest.event = server.event().await;
    let stale = guest.checkout("0.1").await;
    guest.event = first;
    guest.checkout("1.2").await;
    let fields = format!("email=bea%40example.org&with={}", field(&stale.1.text, "with"));
    check!(guest.pay(&stale, &fields).await => 409, has "Your order has changed");

    let later = stale.0;
    let checkout = (later.clone(), http!(guest.browser, GET later));
    check!(guest.clone().pay(&checkout, &fields).await => redirects later);
    check!(guest.pay(&checkout, &fields).await => redirects later);
    assert_eq!((guest.states().await.as_str(), server.ledger_lines("succeed")), ("ASSAA", 1));
    http!(guest.browser, GET earlier => has ["Your tickets", "Dates of this order", &later]);
}

#[tokio::test]
async fn reservations_of_two_dates_are_both_remembered_until_one_is_given_up() {
    let server = Server::new();
    let [first, second, _] = run(&server).await;
    let mut guest = Guest { event: first.clone(), ..Guest::new(&server).await };
    let (earlier, _) = guest.checkout("0.1").await;
    guest.event = second;
    let (later, page) = guest.checkout("0.1").await;
    http!(guest.browser, GET "/events/{first}" => has ["You have 2 seats reserved", "data-own=\"0.1\""]);
    check!(page => has ["Tue 15 Dec", "Total for 2 dates", "Pay $320.00"]);
    assert_eq!(page.text.matches("class=\"total\"").count(), 1);
    assert_eq!(page.text.matches("Remove this date").count(), 2);

    // Each date has its own refund rule, and none stands for the whole payment.
    let (order, payment) = page.text.split_once("id=\"pay\"").unwrap();
    assert_eq!(order.matches("refund-rule").count(), 2);
    assert!(!payment.contains("be refunded") && !payment.contains("Refunds until"), "{payment}");

    let release = format!("{earlier}/release");
    http!(guest.browser, POST release from page with ("next={later}{}", shown(&page, &release)) => redirects later);
    http!(guest.browser, GET ("/events/{}", guest.event) => has "You have 2 seats reserved");
    http!(guest.browser, GET later => lacks "2 dates");
    guest.event = first;
    assert_eq!(guest.states().await, "AAAAA");
}

#[tokio::test]
async fn clock_of_a_reservation_follows_a_cluster_that_is_ahead() {
    let server = Server::new();
    server.cluster.advance(3_600_000);
    let mut guest = Guest::new(&server).await;
    let (_, page) = guest.checkout("0").await;
    check!(page => lacks "data-clock>1:");
    let page = http!(guest.browser, GET "/bookings");
    let left = page.text.split_once("data-left=\"").unwrap().1.split_once('"').unwrap().0;
    assert!(left.parse::<u64>().unwrap() <= 600, "{left}");
}

#[tokio::test]
async fn order_is_an_earlier_one_once_the_clusters_clock_has_passed_its_date() {
    const CENTURY_MS: u64 = 100 * 365 * 24 * 60 * 60 * 1_000;
    let server = Server::new();
    let mut guest = Guest::new(&server).await;
    let checkout = guest.checkout("0").await;
    guest.pay(&checkout, "email=bea%40example.org").await;
    http!(guest.browser, GET "/bookings" => has "1 ticket", lacks "Earlier orders");
    server.cluster.advance(CENTURY_MS);
    // The clock advances with the next command.
    server.venue().await;
    http!(guest.browser, GET "/bookings" => has "Earlier orders");
}

/// Returns two tabs of an account, and their checkout of the first seat.
async fn two_tabs(server: &Server, price: u32) -> (Guest<'_>, Guest<'_>, (String, Reply)) {
    let prices = json!({"prices": {"Balcony": price, "Floor": 250}});
    let event = server.event_with(&server.venue().await, prices).await;
    let mut tab = Guest { server, browser: Browser::new(server), seats: Vec::new(), event };
    sign_up(&mut tab.browser, "ann", "/").await;
    let checkout = tab.checkout("0").await;
    (tab.clone(), tab, checkout)
}

/// Runs `quick` after `slow` has read the order, and before it changes it. Returns the response to `slow`.
async fn overtaken(
    server: &Server,
    slow: impl Future<Output = Reply>,
    quick: impl Future<Output = Reply>,
) -> Reply {
    let change = async {
        check!(quick.await => 303);
    };
    overtaken_by(server, slow, change).await
}

async fn overtaken_by(
    server: &Server,
    slow: impl Future<Output = Reply>,
    change: impl Future<Output = ()>,
) -> Reply {
    let gate = CrashPoint::new(0);
    *server.cluster.faults.before_order_change.lock().unwrap() = Some(gate.clone());
    let (reply, ()) = tokio::join!(slow, async {
        gate.stopped().await;
        change.await;
        gate.open();
    });
    reply
}

#[tokio::test]
async fn payment_that_another_tab_has_just_begun_for_other_seats_is_not_joined() {
    let server = Server::new();
    let (mut slow, mut quick, checkout) = two_tabs(&server, 80).await;
    let bank = "method=pm_card_threeDSecure2Required";
    let other = async {
        let checkout = quick.checkout("1").await;
        quick.pay(&checkout, bank).await
    };
    let paying = Box::pin(slow.pay(&checkout, bank));
    check!(overtaken(&server, paying, Box::pin(other)).await => 409, has "Your order has changed");
}

#[tokio::test]
async fn free_order_whose_seats_another_tab_has_just_changed_is_not_confirmed() {
    let server = Server::new();
    let (mut slow, mut quick, checkout) = two_tabs(&server, 0).await;
    let page = check!(overtaken(&server, slow.pay(&checkout, ""), quick.choose("1")).await
        => 409, has "Your order has changed");
    assert_eq!(slow.states().await, "ARAAA");
    check!(slow.pay(&(checkout.0, page), "").await => 303);
    assert_eq!(slow.states().await, "ASAAA");
}

#[tokio::test]
async fn order_whose_address_has_just_changed_is_not_paid() {
    for price in [80, 0] {
        let server = Server::new();
        let (mut slow, _, checkout) = two_tabs(&server, price).await;
        let id = checkout.0.strip_prefix("/bookings/").unwrap().parse().unwrap();
        let user = server.cluster.booking_now(id).await.user;
        let buyer = Buyer { email: "cy@example.org".to_owned(), ..Buyer::default() };
        let change = async {
            server.cluster.set_buyer(id, Some(buyer), user).await.unwrap();
        };
        check!(overtaken_by(&server, slow.pay(&checkout, ""), change).await => 409, has "Your order has changed");
        assert_eq!(slow.states().await, "RAAAA");
    }
}

#[tokio::test]
async fn seats_that_another_tab_has_just_paid_are_not_exchanged() {
    let server = Server::new();
    let (mut slow, mut quick, checkout) = two_tabs(&server, 80).await;
    check!(overtaken(&server, slow.choose("1"), quick.pay(&checkout, "")).await => 303);
    assert_eq!(slow.states().await, "SRAAA");
}

#[tokio::test]
async fn order_that_another_tab_has_just_paid_keeps_its_address() {
    let server = Server::new();
    let (mut slow, mut quick, checkout) = two_tabs(&server, 80).await;
    let first = quick.pay(&checkout, "email=bea%40example.org");
    let page = overtaken(&server, slow.pay(&checkout, "email=cy%40example.org"), first).await;
    http!(server, "organiser" GET (checkout.0) => .buyer.email == "bea@example.org");
    check!(page => has "already paid");
}
