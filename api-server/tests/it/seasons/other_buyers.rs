//! Season tickets of which a date was moved: to another person, or after the buyer was erased.

use serde_json::{Value, json};

use crate::harness::{Reply, Server, cash};
use crate::orders::moves::hold;
use crate::support::seasons::Season;

/// A season ticket that the desk has sold.
struct Sale<'a> {
    season: Season<'a>,
    dates: Vec<String>,
    card: String,
}

impl<'a> Sale<'a> {
    async fn to(server: &'a Server, buyer: Value) -> Self {
        let season = Season::open(server).await;
        let seats = server.seats(&season.events[0]).await;
        let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
            {"seatIds": seats[..1], "buyer": buyer} => 201);
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);

        let ticket = http!(server, "organiser" GET "/bookings/{held}/season" => 200);
        let date = |at| ticket.text_at(&format!("/dates/{at}/bookingId")).to_owned();
        Self {
            season,
            dates: (0..3).map(date).collect(),
            card: ticket.text_at("/cards/0/code").to_owned(),
        }
    }

    /// Moves the second date to another event, and returns the new booking.
    async fn move_second_date(&self, buyer: Option<Value>) -> Reply {
        let server = self.season.server;
        let new = hold(server, &[0]).await;
        if let Some(buyer) = buyer {
            http!(server, "organiser" PUT "/bookings/{new}/buyer" with buyer => 200);
        }

        http!(server, "organiser" POST ("/bookings/{}/move", self.dates[1])
            {"toBookingId": new.id(), "carryPayment": true, "tender": "cash", "reference": "till"} => 200);
        new
    }

    async fn scan_first_card(&self, event: &str) -> Reply {
        http!(self.season.server, "organiser" POST "/tickets/redeem" {"code": self.card, "eventId": event, "door": "North"})
    }
}

#[tokio::test]
async fn correction_ends_the_card_of_a_date_that_was_moved_after_an_erasure() {
    let server = &Server::new();
    let sale = Sale::to(server, json!({"name": "Al Aho", "email": "wrong@example.org"})).await;
    let first = &sale.dates[0];
    http!(server, "organiser" DELETE "/bookings/{first}/buyer" => success);
    let moved = sale.move_second_date(None).await;

    http!(server, "organiser" PUT "/bookings/{first}/buyer" {"email": "right@example.org"} => 200);

    for event in [moved.text_at("/eventId"), sale.season.events[2].as_str()] {
        check!(sale.scan_first_card(event).await => 409, .cardReason == "REPLACED");
    }
    http!(server, "organiser" GET "/bookings/{first}/season" => .cards len 1, .cards[0].eventIds len 3);
}

#[tokio::test]
async fn two_buyers_stay_apart_after_both_were_erased() {
    let server = &Server::new();
    let sale = Sale::to(server, json!({"name": "Al Aho", "email": "al@example.org"})).await;
    let bea = json!({"name": "Bea Berg", "email": "bea@example.org"});
    let given = sale.move_second_date(Some(bea.clone())).await;
    for booking in [sale.dates[0].clone(), given.id()] {
        http!(server, "organiser" DELETE "/bookings/{booking}/buyer" => success);
    }

    http!(server, "organiser" PUT "/bookings/{given}/buyer" with bea => 200);

    http!(server, "organiser" GET ("/bookings/{}", sale.dates[2]) => 200, lacks "bea@example.org");
    check!(sale.scan_first_card(&sale.season.events[2]).await => 200);
}

#[tokio::test]
async fn new_codes_give_no_card_to_somebody_who_was_given_one_date() {
    for other in [json!({"name": "Ivo Ek"}), json!({"name": "Gus Ek", "email": "gus@example.org"})]
    {
        let server = &Server::new();
        let sale = Sale::to(server, json!({"name": "Hannah Holm"})).await;
        let given = sale.move_second_date(Some(other)).await;

        http!(server, "organiser" POST "/bookings/{given}/new-codes" => 200);

        let cards = http!(server, "organiser" GET "/bookings/{given}/season-cards.pdf");
        assert!(cards.status.is_client_error(), "{}", cards.status);
        check!(sale.scan_first_card(&sale.season.events[2]).await => 200);
    }
}
