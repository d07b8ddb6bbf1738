//! The subscriber of a renewal: their address, their link, and the emails that follow the offer.

use std::time::Duration;

use api_app::auth::orders::{booking_of_token, bookings_of_address};
use api_app::notify::send_queued;
use api_app::orders::renewals::upkeep;
use api_testing::mime::Part;
use rowlock_client::types::EventId;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::renewals::pay;
use crate::cluster::Cluster;
use crate::harness::{Server, cash};
use crate::support::seasons::{DAY_MS, Season, in_days, renewal_tokens, subscriber};
use crate::support::transfers::emails_to;

/// Returns Ann's token, and the path of her renewal.
async fn offer_to_ann(season: &Season<'_>) -> (String, String) {
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 1);
    let token = renewal_tokens(season.server, "ann").await.remove(0);
    let path = format!("/bookings/{}", booking_of_token(&token).unwrap());
    (token, path)
}

/// Runs the periodic job and the queue, and returns the texts of all emails whose subject begins like this.
pub(super) async fn texts_after_upkeep(season: &Season<'_>, subject: &str) -> Vec<String> {
    let app = &season.server.app;
    let first: EventId = season.events[0].parse().unwrap();
    upkeep::round(app, app.inventory.shard_of(first.slot())).await.unwrap();

    // A mailing queues its emails in one round, and they are sent in the next.
    for _ in 0..2 {
        send_queued(app, Duration::from_secs(1)).await;
    }
    let emails = season.server.emails().into_iter().map(|email| Part::parse(&email));
    let wanted = emails.filter(|email| email.header("Subject").starts_with(subject));
    wanted.map(|email| email.text("text/plain")).collect()
}

#[tokio::test]
async fn renewals_that_share_an_address_are_all_offered_and_listed_under_it() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([1, 2, 3].map(|seat| subscriber("office", &[seat])));
    check!(season.offer(&list).await => .kept == 3);

    let found = bookings_of_address(&server.app, "office@example.org", 10).await.unwrap();
    assert_eq!(found.len(), 3);
}

#[tokio::test]
async fn correction_and_erasure_reach_all_dates_that_were_stored_with_the_buyer() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (_, path) = offer_to_ann(&season).await;
    let ticket = http!(server, "organiser" GET "{path}/season" => 200);
    let last = ticket.text_at("/dates/2/bookingId");

    // An offer gives the buyer only to its lead, but stored data has renewals with the buyer on every date.
    let dates = ticket.texts("/dates/*/bookingId");
    let lead = server.cluster.booking_now(dates[0].parse().unwrap()).await;
    for date in &dates[1..] {
        let buyer = lead.extras.buyer.as_deref().cloned();
        server.cluster.set_buyer(date.parse().unwrap(), buyer, lead.user).await.unwrap();
    }

    http!(server, "organiser" PUT "{path}/buyer" {"email": "anna@example.org"} => success);
    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == "anna@example.org");
    assert_eq!(bookings_of_address(&server.app, "anna@example.org", 10).await.unwrap().len(), 1);

    http!(server, "organiser" DELETE "{path}/buyer" => success);
    http!(server, "organiser" GET "/bookings/{last}" => .buyer.email == null);
}

#[tokio::test]
async fn erased_renewal_stays_open_without_emails_and_is_paid_at_the_desk() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season).await;
    let ticket = http!(server, "organiser" GET "{path}/season" => 200);

    http!(server, "organiser" DELETE ("/bookings/{}/buyer", ticket.text_at("/dates/2/bookingId")) => success);
    assert_eq!(season.states().await, ["RAAAA"; 3]);
    for booking in ticket.texts("/dates/*/bookingId") {
        http!(server, "organiser" GET "/bookings/{booking}" => 200, lacks "ann@example.org");
    }
    http!(server, bearer(token) GET "{path}/season" => 401);

    http!(server, "organiser" POST ("/seasons/{}/reminders", season.id) with json!({}) => 202);
    assert!(texts_after_upkeep(&season, "Reminder").await.is_empty());

    // The list still has her, and must not bring her details back.
    check!(season.offer(&json!([subscriber("ann", &[1])])).await => .kept == 0, .repeated == 1);
    http!(server, "organiser" GET "{path}" => .buyer.email == null);

    http!(server, "organiser" POST "{path}/confirm-direct" with cash(100) => 200);
    assert_eq!(season.states().await, ["SAAAA"; 3]);
}

#[tokio::test]
async fn link_cannot_change_the_address_and_can_be_replaced() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (old, path) = offer_to_ann(&season).await;
    http!(server, bearer(old) PUT "{path}/buyer" {"name": "ann", "email": "bo@example.org"} => 403 "not-allowed");

    let replaced = http!(server, bearer(old) POST "{path}/new-codes" => 200);
    http!(server, bearer(old) GET "{path}/season" => 401);
    let new = replaced.text_at("/orderToken").to_owned();
    check!(pay(server, &new, 100.0).await => 200);

    let ticket = http!(server, bearer(new) GET "{path}/season" => .cards len 1);
    http!(server, "organiser" POST "/tickets/redeem"
        {"code": ticket.text_at("/cards/0/code"), "eventId": season.events[0], "door": "North"} => success);
}

#[tokio::test]
async fn reminder_and_lapse_are_sent_once_to_those_who_have_not_answered() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let list = json!([subscriber("ann", &[1]), subscriber("bo", &[2])]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": list, "remindDaysBefore": 3, "message": "Welcome back"} => .kept == 2);
    check!(pay(server, &renewal_tokens(server, "bo").await[0], 100.0).await => 200);
    assert!(texts_after_upkeep(&season, "Reminder").await.is_empty());

    server.cluster.advance(7 * DAY_MS + 60_000);
    for _ in 0..2 {
        let reminders = texts_after_upkeep(&season, "Reminder").await;
        assert_eq!(reminders.len(), 1);
        assert!(reminders[0].contains("Hello ann,") && reminders[0].contains("Welcome back"));

        // Three single tickets cost $240, and the season ticket $100.
        let text = Vec::from_iter(reminders[0].split_whitespace()).join(" ");
        for owed in ["You save $140", "keep fewer, or decline", "unless their date is cancelled"] {
            assert!(text.contains(owed), "{text}");
        }
    }

    server.cluster.advance(3 * DAY_MS);
    for _ in 0..2 {
        assert_eq!(texts_after_upkeep(&season, "Your renewal has expired").await.len(), 1);
    }
}

#[tokio::test]
async fn lapse_of_long_ago_is_not_announced() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_ann(&season).await;

    server.cluster.advance(13 * DAY_MS);
    assert!(texts_after_upkeep(&season, "Your renewal has expired").await.is_empty());
}

#[tokio::test]
async fn staff_remind_one_or_all_and_their_change_is_announced_once() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season).await;
    season.offer(&json!([subscriber("bo", &[2])])).await;
    let (reminders, lead) =
        (format!("/seasons/{}/reminders", season.id), booking_of_token(&token).unwrap());

    http!(server, "organiser" POST "{reminders}" {"bookingId": lead.to_string()} => 202);
    assert_eq!(texts_after_upkeep(&season, "Reminder").await.len(), 1);
    http!(server, "organiser" POST "{reminders}" with json!({}) => 202);
    assert_eq!(texts_after_upkeep(&season, "Reminder").await.len(), 3);

    let later = in_days(server, 12);
    for _ in 0..2 {
        http!(server, "organiser" PATCH "{path}/renewal" {"renewUntil": later} => 200);
        assert_eq!(texts_after_upkeep(&season, "Your renewal has changed").await.len(), 1);
    }
}

#[tokio::test]
async fn offer_and_season_ticket_name_each_substitute_with_its_date() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seat = |number: &str| json!({"section": "BALCONY", "row": "A", "seatNumber": number});
    let substitutes = json!([
        {"eventId": season.events[0], "seat": seat("1"), "substitute": seat("2")},
        {"eventId": season.events[2], "seat": seat("1"), "substitute": seat("3")},
    ]);
    http!(server, "organiser" POST ("/seasons/{}/renewals", season.id)
        {"renewUntil": in_days(server, 10), "subscribers": [subscriber("ann", &[1])], "substitutes": substitutes}
        => .kept == 1);
    check!(pay(server, &renewal_tokens(server, "ann").await[0], 100.0).await => 200);
    server.send_emails().await;

    let stored = api_app::seasons::Season::read(&server.app, &season.id).await.unwrap().value;
    let in_one_line = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    for subject in ["Renew", "Your season ticket"] {
        let text = in_one_line(&texts_after_upkeep(&season, subject).await[0]);
        assert_eq!(text.matches("instead of BALCONY, row A, seat 1").count(), 2, "{text}");

        for (date, seat) in [(0, 2), (2, 3)] {
            let spec = &stored.dates[date].spec;
            let when = api_base::time::display_at_venue(spec.date_ms, &spec.time_zone);
            let owed = format!("On {when}, you have BALCONY, row A, seat {seat}");
            assert!(text.contains(&in_one_line(&owed)), "{text}");
        }
    }
}

#[tokio::test]
async fn new_prices_are_announced_only_to_those_who_pay_them() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_ann(&season).await;

    // Ann sits on the balcony.
    for (balcony, owed) in [(100, 0), (80, 1)] {
        http!(server, "organiser" PATCH ("/seasons/{}", season.id)
            {"prices": {"Balcony": balcony, "Floor": 250}, "repriceRenewals": true} => 200);
        assert_eq!(texts_after_upkeep(&season, "Your renewal has changed").await.len(), owed);
    }
}

#[tokio::test]
async fn staff_correct_the_address_through_any_date_of_a_renewal() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season).await;
    let ticket = http!(server, "organiser" GET "{path}/season" => 200);
    let last = ticket.text_at("/dates/2/bookingId");

    http!(server, "organiser" PUT "/bookings/{last}/buyer" {"email": "anna@example.org"}
        => 200, .buyer.email == "anna@example.org");
    http!(server, "organiser" GET "{path}" => .buyer.email == "anna@example.org");
    http!(server, bearer(token) GET "{path}/season" => 401);
}

#[tokio::test]
async fn reminders_to_one_subscriber_share_the_daily_limit_of_the_booking() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let (token, path) = offer_to_ann(&season).await;
    let reminders = format!("/seasons/{}/reminders", season.id);
    let lead = booking_of_token(&token).unwrap().to_string();

    for _ in 0..5 {
        http!(server, "organiser" POST "{reminders}" {"bookingId": lead} => 202);
    }
    http!(server, "organiser" POST "{reminders}" {"bookingId": lead}
        => 429 "rate-limited", .violatedPolicies[0] == "booking-emails");
    http!(server, "organiser" POST "{path}/resend" => 429 "rate-limited");
}

#[tokio::test]
async fn reminders_to_all_subscribers_have_a_daily_limit_that_retries_do_not_use_up() {
    let server = &Server::new();
    let season = Season::open(server).await;
    offer_to_ann(&season).await;
    let reminders = format!("/seasons/{}/reminders", season.id);

    for _ in 0..2 {
        http!(server, "organiser" POST "{reminders}" key "k1" with json!({}) => 202);
    }
    for _ in 0..4 {
        http!(server, "organiser" POST "{reminders}" with json!({}) => 202);
    }
    http!(server, "organiser" POST "{reminders}" with json!({})
        => 429 "rate-limited", .violatedPolicies[0] == "season-reminders");
}

/// Lets the background work finish, and returns the emails to somebody, each as its subject and text in one line.
pub(super) async fn inbox(server: &Server, name: &str) -> Vec<String> {
    Box::pin(server.recover()).await;
    let emails = emails_to(server, &format!("{name}@example.org"));
    let read = |email: &String| {
        let email = Part::parse(email);
        let text = format!("{} {}", email.header("Subject"), email.text("text/plain"));
        Vec::from_iter(text.split_whitespace()).join(" ")
    };
    emails.iter().map(read).collect()
}

/// Offers a seat to each of these, and sends the offers. Returns the paths of their renewals.
pub(super) async fn offer_to<const N: usize>(season: &Season<'_>, names: [&str; N]) -> [String; N] {
    let paths = offer_unsent(season, names).await;
    Box::pin(season.server.recover()).await;
    paths
}

/// Like [`offer_to`], while the offers still wait in the feed.
pub(super) async fn offer_unsent<const N: usize>(
    season: &Season<'_>,
    names: [&str; N],
) -> [String; N] {
    let list = Vec::from_iter((1..).zip(names).map(|(seat, name)| subscriber(name, &[seat])));
    check!(season.offer(&json!(list)).await => .kept == N);

    let table = http!(season.server, "organiser" GET ("/seasons/{}/subscriptions", season.id));
    names.map(|name| {
        let row = table.list("/subscriptions").iter().find(|row| row["name"] == name).unwrap();
        format!("/bookings/{}", row["bookingId"].as_str().unwrap())
    })
}

/// Requires that somebody has got the offer, and then one email that has all these texts.
pub(super) async fn assert_told(server: &Server, name: &str, owed: &[&str]) {
    let emails = inbox(server, name).await;
    assert_eq!(emails.len(), 2, "{name} has {emails:#?}");
    let is_owed = |email: &String| owed.iter().all(|text| email.contains(text));
    assert!(emails.iter().any(is_owed), "{name} has {emails:#?}");
}

/// Requires that no email about their renewal has followed somebody's offer. An erasure has a confirmation of its own.
pub(super) async fn assert_not_told(server: &Server, name: &str) {
    let emails = inbox(server, name).await;
    let is_news = |email: &String| email.starts_with("Your renewal");
    assert!(!emails.iter().any(is_news), "{name} has {emails:#?}");
}

#[tokio::test]
async fn withdrawal_is_emailed_once_but_not_after_a_refusal_or_an_erasure() {
    for version in [ClusterVersion::V4, ClusterVersion::V5] {
        let server = &Server::of_cluster(&Cluster::at_version(version), |_| {});
        let season = Season::open(server).await;
        let [ann, bo, cy] = offer_to(&season, ["ann", "bo", "cy"]).await;

        let offer = inbox(server, "bo").await.remove(0);
        let token = offer.split_once("/orders/").unwrap().1.split(' ').next().unwrap().to_owned();
        http!(server, bearer(token) DELETE "{bo}/season" => 204);
        http!(server, "organiser" DELETE "{cy}/buyer" => success);
        for path in [&ann, &bo, &cy] {
            http!(server, "organiser" DELETE "{path}/season" => 204);
        }

        assert_told(server, "ann", &["Your renewal was withdrawn: Sundays", "seat 1"]).await;
        for name in ["bo", "cy"] {
            assert_not_told(server, name).await;
        }
    }
}

#[tokio::test]
async fn withdrawal_is_not_emailed_to_a_subscriber_who_is_erased_while_it_waits() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let [ann] = offer_to(&season, ["ann"]).await;

    http!(server, "organiser" DELETE "{ann}/season" => 204);
    http!(server, "organiser" DELETE "{ann}/buyer" => success);
    assert_not_told(server, "ann").await;
}

#[tokio::test]
async fn subscriber_whose_offer_was_never_sent_hears_nothing_of_its_end() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let [ann, _] = offer_unsent(&season, ["ann", "bo"]).await;

    http!(server, "organiser" DELETE "{ann}/season" => 204);
    http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 204);
    for name in ["ann", "bo"] {
        assert_eq!(inbox(server, name).await, [""; 0]);
    }
}

#[tokio::test]
async fn offer_that_an_earlier_release_may_have_sent_counts_as_sent() {
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let season = Season::open(server).await;
    let [ann] = offer_unsent(&season, ["ann"]).await;
    server.skip_feeds().await;
    server.cluster.finalize().await;

    http!(server, "organiser" DELETE "{ann}/season" => 204);
    let emails = inbox(server, "ann").await;
    assert!(emails.len() == 1 && emails[0].starts_with("Your renewal was withdrawn"), "{emails:?}");
}

#[tokio::test]
async fn deletion_of_a_season_is_emailed_to_each_open_renewal_once() {
    // After the cancellation of their first date, the renewals hold only the others.
    for is_interrupted in [false, true] {
        let server = &Server::new();
        let season = Season::open(server).await;
        let [_, bo, cy] = offer_to(&season, ["ann", "bo", "cy"]).await;
        http!(server, "organiser" DELETE "{bo}/season" => 204);
        http!(server, "organiser" DELETE "{cy}/buyer" => success);
        Box::pin(server.recover()).await;
        if is_interrupted {
            season.cancel(0).await;
        }

        http!(server, "organiser" DELETE ("/seasons/{}", season.id) => 204);
        assert_told(server, "ann", &["Your renewal was withdrawn", "no longer offered"]).await;
        assert_told(server, "bo", &["The box office has withdrawn"]).await;
        assert_not_told(server, "cy").await;
    }
}
