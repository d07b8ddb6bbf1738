//! Offers three renewals while rivals ask for their seats. One is amended and paid, one stays open, and one lapses.

use api_base::time;
use rowlock_client::types::EventId;
use rowlock_jepsen_checker::seasons::{ObservedOrder, faults_of};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{POLL_PAUSE, buy, create_season, observe};
use crate::driver::Caller;
use crate::http::Services;
use crate::web::organiser::{Organiser, REPEAT_MAX, ROW, Request, SECTION};

/// Seats, by their index.
const OLD_SEAT: u32 = 0;
const OPEN_SEAT: u32 = 1;
const LAPSING_SEAT: u32 = 2;
const NEW_SEAT: u32 = 3;
/// Longer than any run, with all its clock jumps.
const LONG_OFFER_MS: u64 = 30 * 86_400_000;
const SHORT_OFFER_MS: u64 = 3_000;

fn places(seat: u32) -> Value {
    json!([{"section": SECTION, "row": ROW, "seatNumber": (seat + 1).to_string()}])
}

fn offer(seats: &[u32], until_ms: u64) -> Value {
    let subscriber = |&seat: &u32| json!({"name": format!("Seat {seat}"), "places": places(seat)});
    let subscribers = Vec::from_iter(seats.iter().map(subscriber));
    json!({"renewUntil": time::rfc3339(until_ms), "subscribers": subscribers})
}

/// Repeats a step until it succeeds, since an unfinished copy of a request can make the next one fail.
async fn repeat<T, F: Future<Output = Result<T, String>>>(
    deadline: Instant,
    step: impl Fn() -> F,
) -> Result<T, String> {
    loop {
        let outcome = Box::pin(step()).await;
        if outcome.is_ok() || Instant::now() >= deadline {
            return outcome;
        }
        sleep(POLL_PAUSE).await;
    }
}

async fn cluster_time_ms(caller: &Caller<Services>, event: EventId) -> Result<u64, String> {
    let found = caller.client.event(event).await.map_err(|error| error.to_string())?;
    Ok(time::now(found.at).ms())
}

/// Returns the id of the booking that has a seat on the first date.
async fn lead_with(caller: &Caller<Services>, first: EventId, seat: u32) -> Result<String, String> {
    let page = caller.client.orders(first, 0, 500).await.map_err(|error| error.to_string())?;
    let lead = page.value.items.iter().find(|it| it.state.owns_seats() && it.seats == [seat]);
    lead.map(|it| it.id.to_string()).ok_or_else(|| format!("seat {seat} is not offered"))
}

/// Returns the orders of a new season, once they have settled.
pub(super) async fn renew(caller: &mut Caller<Services>) -> Result<Vec<ObservedOrder>, String> {
    caller.rest(1_000..4_000).await;
    let name = caller.name();
    let caller = &*caller;
    let services = &caller.shared.state;
    let organiser = Organiser::create(&services.web, &name).await?;
    let staff = |line: &str, body: Value| {
        Request::new(&organiser.staff, line.to_owned(), body).done(&services.web)
    };
    let (season, seats) = Box::pin(create_season(services, &organiser)).await?;
    let events = Vec::from_iter(seats.keys().copied());
    let (first, deadline) = (events[0], caller.shared.env.end() + REPEAT_MAX / 2);

    let offering = format!("POST /seasons/{season}/renewals");
    let now_ms = repeat(deadline, || cluster_time_ms(caller, first)).await?;
    let long_offer = offer(&[OLD_SEAT, OPEN_SEAT], now_ms + LONG_OFFER_MS);
    repeat(deadline, || async {
        let answer = staff(&offering, long_offer.clone()).await?;
        if answer["refused"] == json!([]) { Ok(()) } else { Err(answer.to_string()) }
    })
    .await?;
    let paying = repeat(deadline, || lead_with(caller, first, OLD_SEAT)).await?;
    let open = repeat(deadline, || lead_with(caller, first, OPEN_SEAT)).await?;

    // A fault may delay this offer past its deadline, so it may be refused.
    let now_ms = repeat(deadline, || cluster_time_ms(caller, first)).await?;
    drop(staff(&offering, offer(&[LAPSING_SEAT], now_ms + SHORT_OFFER_MS)).await);

    let amending = format!("PATCH /bookings/{paying}/renewal");
    repeat(deadline, || staff(&amending, json!({"places": places(NEW_SEAT)}))).await?;

    let mut paid = vec![paying.clone()];
    for seat in [OLD_SEAT, OPEN_SEAT, NEW_SEAT, LAPSING_SEAT] {
        let body = json!({"seatIds": [seats[&first][seat as usize]]});
        let request = (format!("POST /seasons/{season}/bookings"), body);
        let rival = format!("{season}-{seat}");
        paid.extend(Box::pin(buy(caller, rival, request, "pm_card_visa")).await);
        sleep(2 * POLL_PAUSE).await;
    }

    // The offer counts as paid whatever the answers are, since it must be payable.
    let payment = format!("POST /bookings/{paying}/confirm-direct");
    loop {
        let card = json!({"amount": 100, "tender": "card", "reference": "till"});
        drop(staff(&payment, card).await);

        let mut found = observe(caller, &events, None, &paid).await;
        for order in found.iter_mut().flatten() {
            if order.lead == paying {
                order.offered_seats = vec![NEW_SEAT];
            } else if order.lead == open {
                order.offered_seats = vec![OPEN_SEAT];
            }
        }
        if found.as_ref().is_ok_and(|it| faults_of(it).is_empty()) || Instant::now() >= deadline {
            return found.map_err(|error| error.to_string());
        }
        sleep(POLL_PAUSE).await;
    }
}
