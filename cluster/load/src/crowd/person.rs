//! One person: enters the waiting room, keeps its page open, buys when it is their turn, or doesn't.

use std::time::Duration;

use reqwest::{Method, Response};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::http::Caller;
use super::{End, Part, Seen, now_ms};

/// The sandbox's test card that always works.
const PAYMENT_METHOD: &str = "pm_card_visa";
const SEATS: u32 = 2;
/// Pause after a stream ended: another server may answer by then.
const COME_BACK: Duration = Duration::from_secs(1);

/// A person's intention, chosen by number: most people buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Intention {
    Buy,
    GiveBack,
    GiveUp,
}

const fn intention(number: u32) -> Intention {
    match number % 20 {
        0..14 => Intention::Buy,
        14..17 => Intention::GiveBack,
        _ => Intention::GiveUp,
    }
}

/// One in this many people tries to buy before its turn.
const IMPATIENT: u32 = 50;

/// Simulates one person. Returns their observations.
pub async fn live(caller: Caller, part: &Part, number: u32) -> Seen {
    let mut seen = Seen { number, ..Seen::default() };
    let share = u64::from(number - part.first) * part.within_ms / u64::from(part.count.max(1));
    let wait_ms = (part.from_ms + share).saturating_sub(now_ms());
    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
    let room = format!("/events/{}/queue", part.event);
    let began = Instant::now();
    let entered = caller.json(Method::POST, &format!("{room}/place"), None).await;
    let Some((201, place)) = entered else { return seen };
    seen.enter_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    seen.entry = place["entry"].as_u64().and_then(|entry| u32::try_from(entry).ok());
    seen.end = End::Waiting;
    if number.is_multiple_of(IMPATIENT) {
        let held = hold(&caller, part).await;
        if held.as_ref().is_some_and(|(status, _)| *status == 201) {
            // The request may have been repeated at busy servers until the person's turn had come.
            let place = caller.json(Method::GET, &format!("{room}/place"), None).await;
            seen.admitted_ms = place.and_then(|(_, place)| admitted_ms(&place, part));
            seen.jumped = seen.admitted_ms.is_none();
        }
        seen.stopped = held.is_some_and(|(_, answer)| answer["code"] == "queue-pass-needed");
    }
    let stream = format!("{room}/stream?token={}", place["token"].as_str().unwrap_or_default());
    let left = Duration::from_millis(part.until_ms.saturating_sub(now_ms()));
    let turn = tokio::time::timeout(left, wait(&caller, &stream, part, &mut seen));
    if turn.await.is_ok() {
        seen.end = shop(&caller, part, &room, intention(number)).await;
    }
    seen
}

/// Returns the time at which the person with this place was admitted.
fn admitted_ms(place: &Value, part: &Part) -> Option<u64> {
    let until = place["expiresAt"].as_str().filter(|_| place["status"] == "ADMITTED")?;
    let until: jiff::Timestamp = until.parse().ok()?;
    u64::try_from(until.as_millisecond()).ok()?.checked_sub(part.pass_ms)
}

/// Keeps the page open until it is this person's turn.
async fn wait(caller: &Caller, stream: &str, part: &Part, seen: &mut Seen) {
    loop {
        if let Some(answer) = caller.ask(Method::GET, stream, None).await
            && follow(answer, part, seen).await
        {
            return;
        }
        tokio::time::sleep(COME_BACK).await;
    }
}

/// Reads the stream. Returns true when it is this person's turn, and false if the stream ended.
async fn follow(mut answer: Response, part: &Part, seen: &mut Seen) -> bool {
    let mut rest: Vec<u8> = Vec::new();
    while let Ok(Some(chunk)) = answer.chunk().await {
        rest.extend_from_slice(&chunk);
        while let Some(end) = rest.iter().position(|&byte| byte == b'\n') {
            let line: Vec<u8> = rest.drain(..=end).collect();
            let Some(data) = line.strip_prefix(b"data:") else { continue };
            let place: Value = serde_json::from_slice(data).unwrap_or_default();
            seen.places += 1;
            if let Some(admitted_ms) = admitted_ms(&place, part) {
                seen.heard_ms = Some(now_ms().saturating_sub(admitted_ms));
                seen.admitted_ms = Some(admitted_ms);
                return true;
            }
        }
        // Frees unused memory, since a page may be open for an hour.
        rest.shrink_to(0);
    }
    false
}

async fn hold(caller: &Caller, part: &Part) -> Option<(u16, Value)> {
    let best = json!({"eventId": part.event, "bestAvailable": {"quantity": SEATS}});
    caller.json(Method::POST, "/bookings", Some(&best)).await
}

async fn shop(caller: &Caller, part: &Part, room: &str, intention: Intention) -> End {
    if intention == Intention::GiveUp {
        let left = caller.ask(Method::DELETE, &format!("{room}/place"), None).await;
        return if left.is_some_and(|it| it.status().is_success()) {
            End::GaveUp
        } else {
            End::Failed
        };
    }
    let Some((status, booking)) = hold(caller, part).await else { return End::Failed };
    if status != 201 {
        let wish = json!({"seatsRequested": SEATS});
        let waitlist = format!("/events/{}/waitlist", part.event);
        let joined = caller.ask(Method::POST, &waitlist, Some(&wish)).await;
        let joined = joined.is_some_and(|it| it.status().is_success());
        return if joined { End::OnWaitlist } else { End::Failed };
    }
    let path = format!("/bookings/{}", booking["bookingId"].as_str().unwrap_or_default());
    if intention == Intention::GiveBack {
        let released = caller.ask(Method::DELETE, &path, None).await;
        let released = released.is_some_and(|it| it.status().is_success());
        return if released { End::GaveBack } else { End::Failed };
    }
    let payment =
        json!({"paymentMethodId": PAYMENT_METHOD, "amount": booking["totalAmount"].clone()});
    match caller.json(Method::POST, &format!("{path}/payment"), Some(&payment)).await {
        Some((200, paid)) if paid["status"] == "CONFIRMED" => End::Bought,
        _ => End::Failed,
    }
}
