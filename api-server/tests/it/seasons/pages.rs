//! The shop's pages of a season, of its dates, and of a subscriber's order.

use serde_json::json;

use crate::harness::{Reply, Server};
use crate::support::seasons::{DAY_MS, Season, Subscriber, dates, in_days};

/// A guest who has bought the first balcony seat for all dates.
struct Guest<'a> {
    server: &'a Server,
    ticket: Reply,
}

impl<'a> Guest<'a> {
    async fn new(season: &Season<'a>) -> Self {
        let server = season.server;
        let seats = server.seats(&season.events[0]).await;
        let ticket = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
            {"seatIds": [seats[0]], "buyer": {"email": "bea@example.org"}} => 201);
        server.pay_as(&ticket, ticket.token()).await;
        Self { server, ticket }
    }

    async fn open(&self, path: &str) -> Reply {
        let token = self.ticket.token();
        let cookie = format!("__Host-rowlock_order={token}; rowlock_order={token}");
        http!(self.server, anyone GET root "{path}" ["cookie": cookie] => 200)
    }

    async fn order(&self) -> Reply {
        self.open(&format!("/bookings/{}", self.ticket.id())).await
    }
}

/// Returns a booking's page, as Alice sees it.
async fn page_of(server: &Server, booking: &str) -> Reply {
    let token = server.token_of("alice");
    let cookie = format!("__Host-rowlock_session={token}; rowlock_session={token}");
    http!(server, anyone GET root "/bookings/{booking}" ["cookie": cookie] => 200)
}

/// Returns the line that an order's page marks as the next date.
fn next_line(page: &Reply) -> &str {
    let rest = page.text.split_once("id=\"next-date\"").unwrap().1;
    rest.split_once("</li>").unwrap().0
}

#[tokio::test]
async fn date_whose_seats_are_kept_for_subscribers_is_not_sold_out() {
    let server = &Server::new();
    let events = dates(server, &server.venue().await, 2).await;
    let season = Season::of(server, events, json!({"keepUntil": in_days(server, 20)})).await;

    for end in ["", "/embed"] {
        http!(server, anyone GET root ("/events/{}{end}", season.events[0])
            => has "Single tickets from", lacks "Sold out");
    }
}

#[tokio::test]
async fn event_whose_online_sale_has_ended_is_not_over() {
    let server = &Server::new();
    let event = dates(server, &server.venue().await, 1).await.remove(0);
    http!(server, "organiser" POST "/events/{event}/end" {} => 200);

    http!(server, anyone GET root "/events/{event}"
        => has "Online sales have ended; ask at the box office", lacks "is over");
}

#[tokio::test]
async fn season_is_among_the_events_and_its_page_shows_the_saving() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let path = format!("/seasons/{}", season.id);
    server.until_found("", 3).await;

    let home = http!(server, anyone GET root "/" => 200);
    assert_eq!(home.text.matches(&path).count(), 1);

    // Three single tickets cost $240 on the balcony, and $750 on the floor.
    http!(server, anyone GET root "{path}"
        => has ["from $100", "$240", "$140", "$750", "Save up to $450 a seat", "#season-seats"]);
}

#[tokio::test]
async fn subscribers_page_has_one_bill_and_marks_the_next_date() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let guest = Guest::new(&season).await;

    let page = check!(guest.order().await => has ["Season card", "Total for 3 dates", "$100.00"]);
    assert_eq!(page.text.matches("class=\"total\"").count(), 1);
    // Only the line of the first date unfolds on this page.
    assert!(next_line(&page).contains("<details>"));

    let second = guest.ticket.text_at("/dates/1/bookingId");
    http!(server, "organiser" POST "/bookings/{second}/refund" {"reason": "ill"} => 200);
    check!(guest.order().await => has ["Refunded", "Total for 2 dates", "$66.67"]);

    server.cluster.advance(31 * DAY_MS);
    let third = guest.ticket.text_at("/dates/2/bookingId");
    let page = guest.order().await;
    let token = next_line(&page).split_once("/orders/").unwrap().1.split_once('"').unwrap().0;
    assert_eq!(api_app::auth::orders::booking_of_token(token).unwrap().to_string(), third);
}

#[tokio::test]
async fn subscribers_bill_has_the_price_paid_and_each_refund() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let guest = Guest::new(&season).await;

    let [second, third] =
        [1, 2].map(|date| guest.ticket.text_at(&format!("/dates/{date}/bookingId")));
    http!(server, "organiser" POST "/bookings/{second}/refund" {"amount": 5, "reason": "noise"} => 200);
    check!(guest.order().await => has ["-$5.00", "Total for 3 dates", "$95.00"], lacks "$28.33");

    http!(server, "organiser" POST "/bookings/{third}/refund" {"reason": "ill"} => 200);
    check!(guest.order().await => has ["-$5.00", "-$33.33", "Total for 2 dates", "$61.67"]);
}

#[tokio::test]
async fn page_of_each_date_states_the_refund_of_all_remaining_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    http!(server, "organiser" POST ("/bookings/{}/refund", alice.booking(0)) {"dates": "remaining", "reason": "ill"} => 200);

    for date in 0..3 {
        check!(page_of(server, alice.booking(date)).await
            => has ["$100.00 was refunded to you.", "All tickets of this order were returned"],
               text counts {" refunded to you": 1}, lacks "stay valid");
    }
}

#[tokio::test]
async fn page_and_email_of_a_refunded_date_say_that_the_others_stay_valid() {
    for date in [0, 1] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let alice = Subscriber::new(&season, &[0]).await;
        alice.refund(date).await;

        check!(page_of(server, alice.booking(date)).await
            => has ["The tickets for this date were returned", "The tickets for 2 other dates stay valid."],
               lacks "All tickets of this order");

        server.send_emails().await;
        let emails = server.emails().into_iter().map(|it| api_testing::mime::Part::parse(&it));
        let refunds =
            Vec::from_iter(emails.filter(|it| it.header("Subject").starts_with("Your refund")));
        assert!(!refunds.is_empty());
        for email in refunds {
            let text = Vec::from_iter(email.text("text/plain").split_whitespace()).join(" ");
            assert!(text.contains("Your season card stays valid for the other dates."), "{text}");
        }
    }
}

#[tokio::test]
async fn page_tells_refunds_that_are_paid_from_those_that_are_owed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    alice.refund(1).await;
    season.cancel(2).await;

    check!(page_of(server, alice.booking(2)).await
        => has ["$33.33 was refunded to you.", "$33.33 will be refunded to you.", "1 other date stay valid"],
           lacks "your tickets were refunded");
}

#[tokio::test]
async fn subscribers_page_has_a_calendar_of_all_dates_and_begins_with_a_cancelled_one() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let guest = Guest::new(&season).await;

    let path = format!("/bookings/{}/season.ics", guest.ticket.text_at("/dates/0/bookingId"));
    check!(guest.order().await => has [&path]);
    assert_eq!(guest.open(&path).await.text.matches("BEGIN:VEVENT").count(), 3);

    http!(server, "organiser" POST ("/events/{}/cancel", season.events[1]) => success);
    let page = check!(guest.order().await => lacks "Your order is confirmed");
    let (above_cards, _) = page.text.split_once("class=\"next-date\"").unwrap();
    assert!(above_cards.contains(" is cancelled."), "{above_cards}");
}

#[tokio::test]
async fn my_tickets_lists_a_season_once_by_its_name() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let page = Guest::new(&season).await.open("/bookings").await;

    assert_eq!(page.text.matches("class=\"my-order\"").count(), 1);
    check!(page => has ["Sundays", "Season ticket", "3 dates", "Next date"]);
}

#[tokio::test]
async fn seats_that_are_kept_for_subscribers_do_not_make_the_others_scarce() {
    let server = &Server::new();
    let event = dates(server, &server.venue().await, 1).await.remove(0);
    let seats = server.seats(&event).await;
    http!(server, "organiser" PUT "/events/{event}/channels/Sundays" {} => success);
    http!(server, "organiser" POST "/events/{event}/channels/Sundays/seats" {"seatIds": seats[1..]} => success);

    http!(server, anyone GET root "/events/{event}" => 200, lacks "tickets left");
}

#[tokio::test]
async fn accounts_season_with_more_dates_than_a_page_is_listed_once() {
    let server = &Server::new();
    let season = Season::of_dates(server, 21).await;
    server.add_user("alice").await;
    season.buy("alice", &[0]).await;

    let token = server.token_of("alice");
    let cookie = format!("__Host-rowlock_session={token}; rowlock_session={token}");
    for (number, entries) in [(1, 1), (2, 0)] {
        let page =
            http!(server, anyone GET root "/bookings?page={number}" ["cookie": cookie] => 200);
        assert_eq!(page.text.matches("class=\"my-order\"").count(), entries, "page {number}");
    }
}

#[tokio::test]
async fn postponed_date_is_not_the_next_one_on_the_subscribers_page() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let guest = Guest::new(&season).await;
    http!(server, "organiser" PATCH ("/events/{}", season.events[0]) {"date": in_days(server, 60)} => 200);

    let page = guest.order().await;
    let token = next_line(&page).split_once("/orders/").unwrap().1.split_once('"').unwrap().0;
    let next = api_app::auth::orders::booking_of_token(token).unwrap();
    assert_eq!(next.to_string(), guest.ticket.text_at("/dates/1/bookingId"));
}

#[tokio::test]
async fn moved_date_is_not_called_refunded_on_the_subscribers_page() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let other = dates(server, &server.venue().await, 1).await.remove(0);
    alice.move_to(1, &other, 0).await;

    let token = server.token_of("alice");
    let cookie = format!("__Host-rowlock_session={token}; rowlock_session={token}");
    http!(server, anyone GET root ("/bookings/{}", alice.booking(0)) ["cookie": cookie]
        => 200, has "Moved", lacks "Refunded");
}
