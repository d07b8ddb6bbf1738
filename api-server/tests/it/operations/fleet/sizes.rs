//! The same story in fleets of 1 and 20 servers, and in one `SLICE` of 200. The test prints its counts, from which the
//! manual's sizing page computes larger fleets.

use std::collections::BTreeSet;
use std::time::Duration;

use api_app::app::App;
use api_app::organisations::webhooks::retries::ROUND_PAUSE_MAX;
use api_app::tokens::{Role, Tokens};
use api_testing::transcript::Call;
use axum::Router;
use ed25519_dalek::SigningKey;
use rowlock_client::key::request_key;
use rowlock_client::subject;
use rowlock_client::types::OrganisationId;
use rowlock_testing::slices;
use serde_json::{Value, json};
use tokio::time::sleep;
use tower::ServiceExt as _;

use super::doubles::{Counts, GREYLISTING_DOMAIN, SHARDS};
use super::installation::{Installation, metrics};
use crate::harness::{Reply, TOKEN_SEED, changed, event_body, venue_body};

/// The size of fleet for which the sizing page computes the load.
const COMPUTED_SERVERS: usize = 500;

const ACCEPTED_CARD: &str = "pm_card_visa";
const CHALLENGED_CARD: &str = "pm_card_threeDSecure2Required";
const SEATS: usize = 10;
/// Purchases for an event that takes place, of which half have their email deferred, and for one that is cancelled.
const KEPT_PURCHASES: usize = 6;
const CANCELLED_PURCHASES: usize = 6;

/// Longer than a handover, and than the pause after which the retries of webhooks acknowledge the last changes.
const SETTLING: Duration = ROUND_PAUSE_MAX.saturating_add(Duration::from_secs(5));
const START_INTERVAL: Duration = Duration::from_millis(7);
/// Buyers come one at a time, so that their commands share no log entries and hide none of the background work.
const BUYER_INTERVAL: Duration = Duration::from_millis(1_100);
/// Time after the cancellation, in which the refunds are paid and the buyers in 3-D Secure are checked.
const AFTERMATH: Duration = Duration::from_secs(25);

/// A server's HTTP API.
struct Api(Router);

impl Api {
    fn of(app: &App) -> Self {
        Self(rowlock_api_server::router(app.clone()))
    }

    async fn send_call(&self, call: Call) -> Reply {
        let (request, line) = call.into_request();
        let (parts, body) = self.0.clone().oneshot(request).await.unwrap().into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        Reply::new(line, parts, &bytes)
    }

    /// Lets a guest hold a seat and pay for it. Returns when the next buyer is due.
    async fn buy(&self, event: &Event, seat: usize, domain: &str, card: &str) {
        let email = format!("buyer-{}-{seat}@{domain}", event.number);
        let order =
            json!({"eventId": event.id, "seatIds": [event.seats[seat]], "buyer": {"email": email}});
        let held = http!(self, anyone POST "/bookings" with order => 201);

        let payment = json!({"paymentMethodId": card, "amount": held.at("/totalAmount")});
        let paid = http!(self, token_in(held) POST "/bookings/{held}/payment" with payment);
        assert_eq!(paid.status.as_u16(), if card == CHALLENGED_CARD { 202 } else { 200 });
        sleep(BUYER_INTERVAL).await;
    }
}

struct Event {
    number: usize,
    id: String,
    seats: Vec<String>,
}

fn admin_token() -> String {
    Tokens::new(&SigningKey::from_bytes(&TOKEN_SEED)).access_token("admin", Role::Admin)
}

/// Returns the usual venue, with a first row of [`SEATS`] seats.
fn venue_with_long_row() -> Value {
    let seat = |number: usize| {
        json!({
            "seat_number": number.to_string(),
            "seat_guid": format!("b{number}"),
            "position": {"x": number * 25, "y": 0},
            "category": "Balcony",
        })
    };

    let mut venue = venue_body();
    venue["seatMap"]["zones"][0]["rows"][0]["seats"] = (1..=SEATS).map(seat).collect();
    venue
}

/// Creates an organisation with a webhook, and puts four events on sale.
async fn open_shop(installation: &Installation) -> Vec<Event> {
    let (organisation, owner) = (OrganisationId(70), subject::user_id("olga"));
    let client = installation.own_client().await;
    client.create_organisation(organisation, "Acme", owner, owner, request_key()).await.unwrap();

    let (api, admin) = (Api::of(&installation.servers[0].0), admin_token());
    let types = ["booking.confirmed", "booking.refunded"];
    let webhook = json!({"url": "https://acme.example/hook", "types": types});
    http!(api, bearer(admin) POST "/organisations/{organisation}/webhooks" with webhook => 201);

    let owned = json!({"organisationId": organisation.to_string()});
    let hall = changed(venue_with_long_row(), &owned);
    let venue = http!(api, bearer(admin) POST "/venues" with hall => 201).id();

    let mut events = Vec::new();
    for number in 0..4 {
        // The id follows from the key, so each fleet has its events in the same shards.
        let request = format!("event-{number}");
        let body = changed(event_body(&venue), &owned);
        let id = http!(api, bearer(admin) POST "/events" key request with body => 201).id();
        http!(api, bearer(admin) POST "/events/{id}/publish" => 200);

        let seats = http!(api, anyone GET "/events/{id}/seats").texts("/seats/*/id");
        events.push(Event { number, id, seats });
    }
    events
}

async fn sell_and_cancel(installation: &Installation, events: &[Event]) {
    let [first, second, kept, cancelled] = events else { panic!("there are four events") };
    let (api, admin) = (Api::of(&installation.servers.last().unwrap().0), admin_token());

    for seat in 0..SEATS {
        Box::pin(api.buy(first, seat, "example.org", CHALLENGED_CARD)).await;
        Box::pin(api.buy(second, seat, "example.org", CHALLENGED_CARD)).await;
    }
    for seat in 0..KEPT_PURCHASES {
        let domain = if seat < KEPT_PURCHASES / 2 { GREYLISTING_DOMAIN } else { "example.org" };
        Box::pin(api.buy(kept, seat, domain, ACCEPTED_CARD)).await;
    }
    for seat in 0..CANCELLED_PURCHASES {
        Box::pin(api.buy(cancelled, seat, "example.org", ACCEPTED_CARD)).await;
    }

    Box::pin(installation.make_deferred_emails_due()).await;
    http!(api, bearer(admin) POST ("/events/{}/cancel", cancelled.id) {} => 200);
    sleep(AFTERMATH).await;
}

fn assert_each_email_was_sent_once(installation: &Installation) {
    let accepted = installation.mail_server.accepted.lock().unwrap();
    assert_eq!(BTreeSet::from_iter(accepted.iter()).len(), accepted.len(), "{accepted:?}");

    let count = |kind: &str| accepted.iter().filter(|id| id.starts_with(kind)).count();
    assert_eq!(count("tickets-"), KEPT_PURCHASES + CANCELLED_PURCHASES, "{accepted:?}");
    assert_eq!(count("refund-"), CANCELLED_PURCHASES, "{accepted:?}");
    assert_eq!(installation.mail_server.deferred.lock().unwrap().len(), KEPT_PURCHASES / 2);
}

fn assert_each_webhook_was_sent_once(installation: &Installation) {
    let sent_by = |app: &App| {
        let text = metrics(app);
        let name = "webhook_deliveries_total{outcome=\"taken\"} ";
        let count = text.lines().find_map(|line| line.strip_prefix(name));
        count.map_or(0, |count| count.parse::<usize>().unwrap())
    };
    let sent: usize = installation.servers.iter().map(|(app, _)| sent_by(app)).sum();

    // A message's file is named by its id, so a repeat would only replace it.
    let distinct = std::fs::read_dir(installation.webhook_dir()).unwrap().count();
    let expected = KEPT_PURCHASES + 2 * CANCELLED_PURCHASES;
    assert_eq!((sent, distinct), (expected, expected));
}

/// The load of one fleet in the two parts of the story.
struct Load {
    servers: usize,
    idle: Counts,
    busy: Counts,
}

async fn play_story(servers: usize, idle_time: Duration) -> Load {
    let mut installation = Installation::new();
    installation.start_server().await;
    let events = Box::pin(open_shop(&installation)).await;
    sleep(SETTLING).await;

    for _ in 1..servers {
        installation.start_server().await;
        sleep(START_INTERVAL).await;
    }
    sleep(SETTLING).await;
    installation.assert_holders(servers.min(SHARDS.into())).await;
    let knows_all = |app: &App| usize::try_from(app.fleet.size()) == Ok(servers);
    assert!(installation.servers.iter().all(|(app, _)| knows_all(app)));

    let idle = installation.count_for(idle_time).await;
    Box::pin(sell_and_cancel(&installation, &events)).await;
    let busy = installation.take_counts();

    assert_each_email_was_sent_once(&installation);
    assert_each_webhook_was_sent_once(&installation);
    assert_eq!(installation.refunds_paid(), CANCELLED_PURCHASES);
    Load { servers, idle, busy }
}

/// Plays the story on a runtime of its own, whose end stops all of the fleet's tasks.
fn measure(servers: usize, idle_time: Duration) -> Load {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().start_paused(true).build().unwrap();
    runtime.block_on(Box::pin(play_story(servers, idle_time)))
}

/// One number of the table.
#[derive(Clone, Copy)]
enum Cell {
    /// The number differs between fleets only by chance.
    Steady(usize),
    /// Each server adds to the number.
    Growing(usize),
}

/// Returns the numbers of one row of the table.
fn columns(servers: usize, counts: &Counts) -> [Cell; 8] {
    [
        Cell::Steady(counts.provider_calls),
        Cell::Steady(counts.commands),
        Cell::Steady(counts.entries.len()),
        Cell::Growing(counts.queries),
        Cell::Growing(counts.email_polls),
        Cell::Growing(counts.call_bytes),
        Cell::Steady(counts.feed_messages / servers),
        Cell::Steady(counts.feed_bytes / servers),
    ]
}

fn row(part: &str, fleet: &str, cells: [Cell; 8]) -> String {
    let texts = cells.map(|(Cell::Steady(number) | Cell::Growing(number))| number.to_string());
    format!("| {part} | {fleet} | {} |\n", texts.join(" | "))
}

/// Returns the table's rows for one part of the story. The last row continues the growth between the two largest fleets,
/// and repeats the steady numbers of the largest.
fn rows(part: &str, loads: &[Load], counts_of: impl Fn(&Load) -> &Counts) -> String {
    let numbers = |load: &Load| columns(load.servers, counts_of(load));
    let mut text = String::new();
    for load in loads {
        text.push_str(&row(part, &load.servers.to_string(), numbers(load)));
    }

    let [.., smaller, larger] = loads else { panic!("there are several fleets") };
    let (added, further) = (larger.servers - smaller.servers, COMPUTED_SERVERS - larger.servers);
    let mut computed = numbers(larger);
    for pair in computed.iter_mut().zip(numbers(smaller)) {
        if let (Cell::Growing(number), Cell::Growing(before)) = pair {
            let growth = number.saturating_sub(before);
            *number += growth * further / added;
        }
    }

    text.push_str(&row(part, &format!("{COMPUTED_SERVERS}, computed"), computed));
    text
}

/// Returns the counts as a Markdown table.
fn table(loads: &[Load]) -> String {
    let head = "| part | servers | provider calls | commands | log entries | queries \
        | of these, for queued emails | bytes of calls | feed messages to each server \
        | feed bytes to each server |";
    let rule = "|---".repeat(10);

    let idle = rows("idle", loads, |load| &load.idle);
    let busy = rows("busy", loads, |load| &load.busy);
    format!("{head}\n{rule}|\n{idle}{busy}")
}

/// Asserts that the greatest count is at most 20 % above the least.
fn assert_alike(what: &str, loads: &[Load], count: impl Fn(&Load) -> usize) {
    let counts: Vec<usize> = loads.iter().map(count).collect();
    let least = counts.iter().copied().min().unwrap();
    assert!(counts.iter().all(|&count| count <= least + least / 5), "{what}: {counts:?}");
}

#[test]
fn provider_calls_and_log_entries_do_not_grow_with_the_fleet() {
    let is_long = slices::has_long_case(1);
    let sizes: &[usize] = if is_long { &[1, 20, 200] } else { &[1, 20] };
    // In a large fleet, some reads come only every five minutes.
    let idle_time = Duration::from_secs(if is_long { 300 } else { 20 });

    let loads: Vec<Load> = sizes.iter().map(|&servers| measure(servers, idle_time)).collect();
    println!("{SHARDS} shards, idle for {idle_time:?}\n{}", table(&loads));

    assert!(loads.iter().all(|load| load.idle.provider_calls == 0));
    assert_alike("idle commands", &loads, |load| load.idle.commands);
    assert_alike("idle log entries", &loads, |load| load.idle.entries.len());
    assert_alike("provider calls", &loads, |load| load.busy.provider_calls);
    assert_alike("commands", &loads, |load| load.busy.commands);
    assert_alike("log entries", &loads, |load| load.busy.entries.len());

    // Each server makes some queries for itself, but fewer in a larger fleet.
    let single = &loads[0];
    for Load { servers, idle, busy } in &loads {
        assert_eq!(idle.refused_requests + busy.refused_requests, 0, "{servers} servers");
        assert!(idle.email_polls <= 4 * single.idle.email_polls, "{servers} servers");
        assert!(idle.queries <= (*servers).min(40) * single.idle.queries, "{servers} servers");
        assert!(busy.queries <= (*servers).min(40) * single.busy.queries, "{servers} servers");
    }
}
