//! A renewal belongs to its email address: who finds it, who erases it, and what its link shows once it has ended.

use api_app::auth::orders::{booking_of_token, current_token};
use serde_json::json;

use super::{account, email_with};
use crate::harness::{Server, visa};
use crate::shop::pages::Browser;
use crate::support::seasons::{DAY_MS, Season, renewal_tokens, subscriber};

const ANN: &str = "ann@example.org";

struct Offer<'a> {
    season: Season<'a>,
    token: String,
    path: String,
}

impl<'a> Offer<'a> {
    async fn to_ann(server: &'a Server) -> Self {
        let season = Season::open(server).await;
        check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
        let token = renewal_tokens(server, "ann").await.remove(0);
        let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
        Self { season, token, path }
    }

    async fn held_date_count(&self) -> usize {
        self.season.states().await.iter().filter(|seats| seats.starts_with('R')).count()
    }

    /// Follows the link, and checks that its page has this title and asks for no payment.
    async fn assert_ended(&self, title: &str) {
        let mut browser = Browser::new(self.season.server);
        browser.open(&format!("/orders/{}", self.token)).await;
        let page = browser.open(&self.path).await;
        check!(page => has [title, "contact the box office"], lacks "id=\"pay\"");
    }
}

async fn browser_of_ann(server: &Server) -> Browser<'_> {
    let mut browser = Browser::new(server);
    let page = browser.open("/sign-in").await;
    browser.submit(&page, "/sign-in", "email=ann%40example.org&password=correct+horse").await;
    browser
}

#[tokio::test]
async fn verified_account_finds_and_exports_its_open_renewal() {
    let server = &Server::new();
    let Offer { token, .. } = Offer::to_ann(server).await;
    let ann = account(server, ANN).await;

    http!(server, token_in(ann) GET "/users/me/export" => .bookings len 1, lacks token);
    http!(server, token_in(ann) GET "/users/me/guest-bookings" => .bookings == []);
    http!(server, token_in(ann) GET "/users/me/guest-bookings?includeRenewals=true"
        => .bookings len 1, .bookings[0].orderToken == token);

    let mut browser = browser_of_ann(server).await;
    http!(browser, GET "/bookings" => has ["Sundays", "Not paid yet", token]);
}

#[tokio::test]
async fn verified_account_reads_changes_and_pays_its_renewal_and_no_other_account_does() {
    let server = &Server::new();
    let Offer { season, path, .. } = Offer::to_ann(server).await;
    let (ann, bo) = (account(server, ANN).await, account(server, "bo@example.org").await);
    let places = json!([{"section": "BALCONY", "row": "A", "seatNumber": "2"}]);

    http!(server, token_in(bo) GET "{path}" => 404 "booking-not-found");
    http!(server, token_in(bo) PATCH "{path}/renewal" {"places": places} => 404 "booking-not-found");
    http!(server, token_in(bo) POST "{path}/payment" with visa(100.0) => 404 "booking-not-found");
    http!(server, token_in(bo) DELETE "{path}/season" => 404 "booking-not-found");

    http!(server, token_in(ann) GET "{path}" => 200);
    http!(server, token_in(ann) PATCH "{path}/renewal" {"substitutes": []} => 403 "not-allowed");
    http!(server, token_in(ann) PATCH "{path}/renewal" {"places": places} => 200);
    http!(server, token_in(ann) POST "{path}/payment" with visa(100.0) => 200);
    http!(server, token_in(ann) GET "{path}/season" => .cards len 1);
    assert_eq!(season.states().await, ["BSAAA"; 3]);
}

#[tokio::test]
async fn only_the_account_of_the_corrected_address_declines_a_renewal() {
    let server = &Server::new();
    let offer = Offer::to_ann(server).await;
    let path = &offer.path;
    let (ann, bo) = (account(server, ANN).await, account(server, "bo@example.org").await);
    http!(server, "organiser" PUT "{path}/buyer" {"email": "bo@example.org"} => success);

    http!(server, token_in(ann) DELETE "{path}/season" => 404 "booking-not-found");
    http!(server, token_in(bo) DELETE "{path}/season" => 204);
    assert_eq!(offer.held_date_count().await, 0);
}

#[tokio::test]
async fn unverified_account_neither_finds_nor_erases_a_renewal() {
    let server = &Server::new();
    let offer = Offer::to_ann(server).await;
    let path = &offer.path;
    let other = http!(server, anyone POST "/auth/register" {"email": ANN, "password": "correct horse"} => 201);

    http!(server, token_in(other) GET "/users/me/export" => .bookings == []);
    http!(server, token_in(other) GET "/users/me/guest-bookings?includeRenewals=true" => .bookings == []);
    http!(server, token_in(other) GET "{path}/season" => 404);
    let mut browser = browser_of_ann(server).await;
    http!(browser, GET "/bookings" => 200, lacks "Sundays");

    http!(server, token_in(other) DELETE "/users/me" {"password": "correct horse"} => 204);
    http!(server, "organiser" GET "{path}" => .buyer.email == ANN);
    assert_eq!(offer.held_date_count().await, 3);
}

#[tokio::test]
async fn deleted_account_ends_and_erases_its_open_renewal() {
    let server = &Server::new();
    let offer = Offer::to_ann(server).await;
    let Offer { season, token, path } = &offer;
    let ann = account(server, ANN).await;

    http!(server, token_in(ann) DELETE "/users/me" {"password": "correct horse"} => 204);
    assert_eq!(offer.held_date_count().await, 0);
    http!(server, bearer(token) GET "{path}" => 401);
    http!(server, "organiser" GET "{path}" => 200, lacks ANN);
    http!(server, "organiser" GET ("/seasons/{}/subscriptions", season.id) => 200, lacks ANN);
    assert_eq!(server.app.inventory.guest(ANN).await, Ok(None));
}

#[tokio::test]
async fn link_of_a_renewal_stays_ended_when_its_address_comes_back() {
    let server = &Server::new();
    let Offer { token, path, .. } = Offer::to_ann(server).await;
    for email in ["bo@example.org", ANN] {
        http!(server, "organiser" PUT "{path}/buyer" {"name": "ann", "email": email} => success);
        http!(server, bearer(token) GET "{path}" => 401);
    }

    let lead = server.app.inventory.order(booking_of_token(&token).unwrap()).await.unwrap().value;
    let current = current_token(&server.app, &lead).unwrap();
    http!(server, bearer(current) POST "{path}/payment" with visa(100.0) => 200);
    http!(server, bearer(current) GET "{path}/season" => .cards len 1);
    http!(server, bearer(token) GET "{path}" => 401);
}

#[tokio::test]
async fn booking_links_include_an_open_renewal() {
    let server = &Server::new();
    let Offer { token, .. } = Offer::to_ann(server).await;

    http!(server, anyone POST "/auth/booking-links" {"email": ANN} => 202);
    check!(email_with(server, ANN, "Subject: Your orders").await => has ["Sundays", token]);
}

#[tokio::test]
async fn page_of_an_ended_renewal_says_who_has_ended_it() {
    let server = &Server::new();
    let declined = Offer::to_ann(server).await;
    http!(server, bearer(declined.token) DELETE ("{}/season", declined.path) => 204);
    declined.assert_ended("You have declined this renewal").await;

    let server = &Server::new();
    let withdrawn = Offer::to_ann(server).await;
    http!(server, "organiser" DELETE ("{}/season", withdrawn.path) => 204);
    withdrawn.assert_ended("The box office has withdrawn this renewal").await;
}

#[tokio::test]
async fn page_of_a_deleted_seasons_renewal_says_that_it_was_withdrawn() {
    let server = &Server::new();
    let offer = Offer::to_ann(server).await;

    http!(server, "organiser" DELETE ("/seasons/{}", offer.season.id) => 204);
    offer.assert_ended("The box office has withdrawn this renewal").await;
}

#[tokio::test]
async fn page_of_a_lapsed_renewal_says_that_it_has_expired() {
    let server = &Server::new();
    let offer = Offer::to_ann(server).await;

    server.cluster.advance(10 * DAY_MS + 60_000);
    http!(server, bearer(offer.token) POST ("{}/payment", offer.path) with visa(100.0) => .code == "booking-expired");
    offer.assert_ended("Your renewal has expired").await;
}
