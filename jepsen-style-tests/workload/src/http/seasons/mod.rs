//! Buyers of season tickets and of single ones compete for a few seats on the real API servers. Then a date may be cancelled.
//! One more caller offers renewals.
//!
//! Owns: the requests, and `history.seasons.jsonl`. Must not: judge an outcome.

mod renewals;

use std::collections::BTreeMap;
use std::time::Duration;

use api_app::tokens::Role;
use futures_util::future::join_all;
use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::types::{BookingState, EventId};
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::{Call, End};
pub(super) use rowlock_jepsen_checker::seasons::check;
use rowlock_jepsen_checker::seasons::{Ask, Date, ObservedOrder, faults_of};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::Services;
use crate::driver::{Caller, Driver, Failed, RunningWorkload, WorkloadEnv};
use crate::web::organiser::{Organiser, REPEAT_MAX, Request, list, text};

pub(super) const ABOUT: &str =
    "season tickets and single ones that compete for seats, renewals, and a cancelled date";

/// The callers that sell season tickets.
const CALLERS: usize = 2;
const DATES: usize = 3;
/// Buyers of each seat, who ask at the same time.
const RIVALS: usize = 3;
const SEATS: usize = 8;
const HOLD_SECONDS: u64 = 600;
const POLL_PAUSE: Duration = Duration::from_millis(500);

pub(super) async fn start(
    env: &WorkloadEnv,
    services: &Services,
) -> Result<RunningWorkload, Failed> {
    let mut driver = Driver::new(env, env.record("seasons")?, 0x7365_6173_6f6e, services.clone());
    for number in 0..=CALLERS {
        let mut caller = driver.caller(number, ());
        driver.callers.spawn(async move {
            loop {
                let start_ns = caller.shared.env.clock.now_ns();
                let orders = if number < CALLERS {
                    Box::pin(sell(&mut caller)).await
                } else {
                    Box::pin(renewals::renew(&mut caller)).await
                };
                let end = orders.map_or_else(End::Refused, End::Done);
                let call = Call::new(caller.name(), Ask::Sale, end);
                caller.shared.record.ended(Call { start_ns, ..call });
                if caller.is_over() {
                    return;
                }
            }
        });
    }
    Ok(driver.ending_with(|_, _, _| async { Ok(()) }))
}

/// Returns the answer to a request that was accepted.
async fn send(caller: &Caller<Services>, who: &str, line: String, body: Value) -> Option<Value> {
    let (shared, start_ns) = (&caller.shared, caller.shared.env.clock.now_ns());
    let web = &shared.state.web;
    let (end, copies) = Request::new(&web.token(who, Role::Customer), &line, body).send(web).await;
    let answer = end.done().cloned();
    let call = Call {
        start_ns,
        ..Call::new(who, Ask::Request(line), end.and_then(|_| Some(Vec::<ObservedOrder>::new())))
    };
    // Only a single copy has a deadline.
    shared.record.ended(if copies == 1 { Call { way: Way::Http, ..call } } else { call });
    answer
}

/// Returns the booking, if it was held and paid.
async fn buy(
    caller: &Caller<Services>,
    who: String,
    (line, body): (String, Value),
    method: &str,
) -> Option<String> {
    let held = send(caller, &who, line, body).await?;
    let (id, payment) = (
        text(&held["bookingId"]),
        json!({"paymentMethodId": method, "amount": held["totalAmount"]}),
    );
    send(caller, &who, format!("POST /bookings/{id}/payment"), payment).await.map(|_| id)
}

/// Creates a season. Returns its id, and the ids of the seats on each date.
async fn create_season(
    Services { web, foreign, .. }: &Services,
    organiser: &Organiser,
) -> Result<(String, BTreeMap<EventId, Vec<String>>), String> {
    let staff = |line: String, body| Request::new(&organiser.staff, line, body).done(web);
    let mut seats = BTreeMap::new();
    for _ in 0..DATES {
        let event: EventId = organiser
            .draft("Season", HOLD_SECONDS)
            .await?
            .parse()
            .map_err(|_| "an event has no id")?;
        foreign.add(event);
        staff(format!("POST /events/{event}/publish"), Value::Null).await?;
        let all = staff(format!("GET /events/{event}/seats"), Value::Null).await?;
        seats.insert(event, Vec::from_iter(list(&all["seats"]).map(|it| text(&it["id"]))));
    }
    // Dates of one time are ordered by their ids.
    let ids = Vec::from_iter(seats.keys().map(EventId::to_string));
    let season =
        json!({"name": "Season", "eventIds": ids, "prices": {"Balcony": 100, "Floor": 100}});
    let season = text(&staff("POST /seasons".to_owned(), season).await?["id"]);
    Ok((season, seats))
}

async fn sell(caller: &mut Caller<Services>) -> Result<Vec<ObservedOrder>, String> {
    let services = caller.shared.state.clone();
    let organiser = Organiser::create(&services.web, &caller.name()).await?;
    let staff = |line: String, body| Request::new(&organiser.staff, line, body).done(&services.web);
    let (season, seats) = Box::pin(create_season(&services, &organiser)).await?;
    let events = Vec::from_iter(seats.keys().copied());

    let mut paid = Vec::new();
    for (seat, on_first_date) in seats[&events[0]].iter().enumerate().take(SEATS) {
        let wishes = Vec::from_iter((0..RIVALS).map(|rival| {
            let request = match events.get(caller.random.random_range(0..5 * DATES)) {
                Some(event) => (
                    "POST /bookings".to_owned(),
                    json!({"eventId": event.to_string(), "seatIds": [seats[event][seat]]}),
                ),
                None => (
                    format!("POST /seasons/{season}/bookings"),
                    json!({"seatIds": [on_first_date]}),
                ),
            };
            let method = if caller.random.random_ratio(1, 8) {
                "pm_card_visa_chargeDeclined"
            } else {
                "pm_card_visa"
            };
            (format!("{season}-{seat}-{rival}"), request, method)
        }));
        let buyers = Vec::from_iter(
            wishes.into_iter().map(|(who, request, method)| buy(caller, who, request, method)),
        );
        paid.extend(join_all(buyers).await.into_iter().flatten());
        if caller.is_over() {
            break;
        }
        caller.rest(200..1_500).await;
    }
    let cancelled = events.get(caller.random.random_range(0..2 * DATES)).copied();
    if let Some(event) = cancelled {
        staff(format!("POST /events/{event}/cancel"), json!({"graceSeconds": 0})).await?;
    }
    // Reconcilers finish payments and refunds, at the latest after the last fault.
    let deadline = caller.shared.env.end() + REPEAT_MAX / 2;
    loop {
        let found = observe(caller, &events, cancelled, &paid).await;
        if found.as_ref().is_ok_and(|it| faults_of(it).is_empty()) || Instant::now() >= deadline {
            return found.map_err(|error| error.to_string());
        }
        sleep(POLL_PAUSE).await;
    }
}

async fn observe(
    caller: &Caller<Services>,
    events: &[EventId],
    cancelled: Option<EventId>,
    paid: &[String],
) -> Result<Vec<ObservedOrder>, Error> {
    let acknowledged = ObservedOrder { is_acknowledged: true, size: 1, ..ObservedOrder::default() };
    let mut orders = BTreeMap::from_iter(paid.iter().map(|it| (it.clone(), acknowledged.clone())));
    for &event in events {
        for booking in caller.client.orders(event, 0, 500).await?.value.items {
            let season = booking.ledger.season.as_deref();
            let order = orders
                .entry(season.and_then(|it| it.lead).unwrap_or(booking.id).to_string())
                .or_default();
            let was_sold = booking.state.was_sold();
            // Renewals are paid at the desk, so the provider has no charge for them.
            let is_charged = was_sold && season.is_none_or(|it| !it.renewal);
            order.size = if season.is_some() { DATES } else { 1 };
            order.dates.push(Date {
                event: event.to_string(),
                seats: booking.seats.clone(),
                was_sold,
                is_paying: matches!(booking.state, BookingState::Paying | BookingState::Capturing),
                owns_seats: booking.state.owns_seats(),
                share: if is_charged && cancelled != Some(event) {
                    booking.total.cast_signed()
                } else {
                    0
                },
            });
        }
    }
    let accounts = caller.shared.state.psp.accounts();
    let balance = |lead: &str| {
        accounts.get(lead).map_or(0, |it| it.charged.cast_signed() - it.refunded.cast_signed())
    };
    Ok(orders
        .into_iter()
        .map(|(lead, order)| ObservedOrder { balance: balance(&lead), lead, ..order })
        .collect())
}
