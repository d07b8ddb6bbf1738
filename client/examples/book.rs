//! Books seats by section, row and number, as on their tickets, and pays for them in test mode:
//!
//! ```sh
//! cargo run -p rowlock-client --example book -- \
//!     127.0.0.1:7001 "$EVENT" "Stalls Centre" A 11 12
//! ```
//!
//! The arguments are a node of a playground, an event's id, a section, a row and seat numbers.

use rowlock_client::types::{
    Booking, BookingState, Confirmed, ErrorCode, EventId, RequestKey, UserId,
};
use rowlock_client::{Client, Config, Error, key, seat_map, subject};

type Failure = Box<dyn std::error::Error>;

/// Largest number of tries of a payment's step. Each takes as long as a call may: ten seconds.
const TRIES_MAX: usize = 6;

#[tokio::main(flavor = "current_thread")]
#[expect(clippy::print_stdout, reason = "it shows what it does")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [node, event, section, row, numbers @ ..] = arguments.as_slice() else {
        return Err("usage: book NODE EVENT SECTION ROW SEAT...".into());
    };
    let config = Config { endpoints: vec![node.clone()], ..Config::default() };
    let client = Client::connect(config).await?;

    // Converts "row A, seat 12" to the index by which calls name a seat.
    let event = client.event(event.parse::<EventId>()?).await?.value;
    let map = client.seat_map_of(&event).await?;
    let mut seats = Vec::new();
    for number in numbers {
        let seat = seat_map::index_of(&map, section, row, number);
        seats.push(seat.ok_or_else(|| format!("{section}, row {row} has no seat {number}"))?);
    }

    let user = subject::user_id("alice");
    let held = match client.hold(event.id, &seats, user, key::request_key()).await {
        Ok(held) => held.value,
        Err(Error::Refused(refusal)) if refusal.code == ErrorCode::SeatTaken => {
            let taken = numbers.iter().zip(&seats).filter(|(_, seat)| refusal.seats.contains(seat));
            let taken: Vec<_> = taken.map(|(number, _)| number.as_str()).collect();
            return Err(format!("taken: {section}, row {row}, seat {}", taken.join(", ")).into());
        }
        Err(error) => return Err(error.into()),
    };
    println!("held   {} for {} {} (in the smallest unit)", held.id, held.total, held.currency);

    let sold = pay(&client, &held, user).await?;
    println!("bought {}, {} seats for \"{}\"", sold.id, sold.seats.len(), event.spec.name);
    Ok(())
}

/// Pays for a hold. In this order a crash at any point leaves neither a charge without seats nor seats without a
/// charge.
async fn pay(client: &Client, held: &Booking, user: UserId) -> Result<Booking, Failure> {
    let begun = decided(|key| client.begin_payment(held.id, held.total, user, key)).await?.value;
    if begun.booking.state == BookingState::Confirmed {
        return Ok(begun.booking);
    }
    let attempt = begun.attempt;
    let payment = provider::create(held);
    decided(|key| client.attach_intent(held.id, attempt, &payment, user, key)).await?;

    if let Err(reason) = provider::charge(&payment) {
        decided(|key| client.fail_payment(held.id, attempt, &reason, user, key)).await?;
        return Err(format!("not paid: {reason}; the seats are still held").into());
    }
    let confirm = |key| client.confirm_payment(held.id, attempt, &payment, user, key);
    match decided(confirm).await?.value {
        Confirmed::Sold(booking) => Ok(booking),
        Confirmed::RefundDue(_) => {
            provider::refund(&payment);
            Err("the seats were gone when the payment came; the money goes back".into())
        }
    }
}

/// Repeats a command under one key until its outcome is known.
async fn decided<T, F>(command: impl Fn(RequestKey) -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let key = key::request_key();
    for _ in 1..TRIES_MAX {
        match command(key).await {
            Err(Error::Unknown | Error::Unavailable { .. }) => {}
            known => return known,
        }
    }
    command(key).await
}

/// Stands for your payment provider. It accepts every card and charges nothing.
mod provider {
    use rowlock_client::types::Booking;

    /// Prepares a payment and returns its id. Nothing is charged yet.
    pub(super) fn create(held: &Booking) -> String {
        format!("play-money-{}", held.id)
    }

    pub(super) fn charge(_payment: &str) -> Result<(), String> {
        Ok(())
    }

    pub(super) fn refund(_payment: &str) {}
}
