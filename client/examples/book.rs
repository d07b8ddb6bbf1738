//! Holds seats and pays for them with a provider that charges nothing.
//!
//! Without arguments it books the best two seats of the next event in the playground of `make up`:
//!
//! ```sh
//! cargo run -p rowlock-client --example book
//! ```
//!
//! For other seats or another cluster, give a node, an event's id, a section, a row and seat numbers. `ROWLOCK_TLS_CA`,
//! `ROWLOCK_TLS_CERT` and `ROWLOCK_TLS_KEY` then name the certificates:
//!
//! ```sh
//! cargo run -p rowlock-client --example book -- 127.0.0.1:7001 "$EVENT" Stalls C 11 12
//! ```

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use rowlock_client::life::LATE_REFUND;
use rowlock_client::retry::Retry;
use rowlock_client::tls::{Files, Tls};
use rowlock_client::types::{
    Best, Booking, BookingState, Cart, Confirmed, ErrorCode, Event, EventState, RequestKey, UserId,
};
use rowlock_client::{Client, Config, Error, key, seat_map, subject};

type Failure = Box<dyn std::error::Error>;

/// Time for which a command is repeated.
const RETRY_LIMIT: Duration = Duration::from_secs(60);
const QUANTITY: u32 = 2;

#[tokio::main(flavor = "current_thread")]
#[expect(clippy::print_stdout, reason = "it shows what it does")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (client, event) = match arguments.as_slice() {
        [] => {
            let client = connect_to_playground(Path::new("data/playground")).await?;
            let event = next_on_sale(&client).await?;
            (client, event)
        }
        [node, event, _section, _row, _seat, ..] => {
            let config = Config { endpoints: vec![node.clone()], ..Config::default() };
            let client = Client::connect(config).await?;
            let event = client.event(event.parse()?).await?.value;
            (client, event)
        }
        _ => return Err("usage: book [NODE EVENT SECTION ROW SEAT...]".into()),
    };

    // Calls name a seat by its index in the event's map.
    let map = client.seat_map_of(&event).await?;
    let labels = |seats: &[u32]| {
        let named = map.seats().filter(|(index, ..)| seats.contains(index));
        let labels = named.map(|(_, section, row, seat)| {
            format!("{}, row {}, seat {}", section.name, row.label, seat.label)
        });
        labels.collect::<Vec<_>>().join("; ")
    };
    let mut cart = Cart::default();
    if let [_, _, section, row, numbers @ ..] = arguments.as_slice() {
        for number in numbers {
            let seat = seat_map::index_of(&map, section, row, number);
            cart.seats.push(seat.ok_or(format!("{section}, row {row} has no seat {number}"))?);
        }
    } else {
        cart.best = Some(Best { quantity: QUANTITY, ..Best::default() });
    }

    let user = subject::customer_id("my-shop", "alice");
    let held = match decided(|key| client.hold_cart(event.id, cart.clone(), user, key)).await {
        Ok(held) => held.value,
        Err(Error::Refused(refusal)) if refusal.code == ErrorCode::SeatTaken => {
            return Err(format!("taken: {}", labels(&refusal.seats)).into());
        }
        Err(error) => return Err(error.into()),
    };
    println!("held   {} for {} {} (in the smallest unit)", held.id, held.total, held.currency);

    let sold = pay(&client, &held, user).await?;
    println!("bought {} for \"{}\" ({})", labels(&sold.seats), event.spec.name, event.id);
    Ok(())
}

/// Connects with the addresses and certificates that a playground lists in its directory.
async fn connect_to_playground(directory: &Path) -> Result<Client, Failure> {
    const HINT: &str = "run `make up`, and this example from the repository's root";
    let path = directory.join("playground.json");
    let state = std::fs::read(&path).map_err(|it| format!("{}: {it}; {HINT}", path.display()))?;
    let state: serde_json::Value = serde_json::from_slice(&state)?;
    let nodes = state["nodes"].as_array().into_iter().flatten();
    let endpoints = nodes.filter_map(|node| node["grpc"].as_str()).map(str::to_owned).collect();
    let file = |name| state["tls"][name].as_str().unwrap_or_default().into();
    let files = Files { ca: file("ca"), cert: file("cert"), key: file("key") };
    let tls = state.get("tls").map(|_| Tls::open(files)).transpose()?;
    let client = Client::connect_checked(Config { endpoints, ..Config::default() }, tls).await;
    Ok(client.map_err(|error| format!("{error}; {HINT}"))?)
}

async fn next_on_sale(client: &Client) -> Result<Event, Failure> {
    let now_ms = u64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?;
    let on_sale = client.events().await?.into_iter().filter(|event| {
        event.state == EventState::Published
            && (event.spec.sale_start_ms..event.spec.date_ms).contains(&now_ms)
            && event.counts.available >= QUANTITY
    });
    let next = on_sale.min_by_key(|event| event.spec.date_ms);
    Ok(next.ok_or("no event is on sale; start a new playground with --sample")?)
}

/// Pays for a hold. In this order a crash at any point leaves neither a charge without seats nor seats without a
/// charge.
async fn pay(client: &Client, held: &Booking, user: UserId) -> Result<Booking, Failure> {
    let begun = decided(|key| client.begin_payment(held.id, held.total, user, key)).await?.value;
    if begun.booking.state == BookingState::Confirmed {
        return Ok(begun.booking);
    }
    let attempt = begun.attempt;
    let payment = provider::create(held, attempt);
    decided(|key| client.attach_intent(held.id, attempt, &payment, user, key)).await?;

    if let Err(reason) = provider::charge(&payment) {
        decided(|key| client.fail_payment(held.id, attempt, &reason, user, key)).await?;
        return Err(format!("not paid: {reason}; the seats are still held").into());
    }
    let confirm = |key| client.confirm_payment(held.id, attempt, &payment, user, key);
    match decided(confirm).await?.value {
        Confirmed::Sold(booking) => Ok(booking),
        Confirmed::RefundDue(_) => {
            let refund = provider::refund(&payment);
            decided(|key| client.settle_refund(held.id, LATE_REFUND, &refund, user, key)).await?;
            Err("the seats were gone when the payment came; the money goes back".into())
        }
    }
}

/// Repeats a command under one key until it is done or refused.
async fn decided<T, F>(command: impl Fn(RequestKey) -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let key = key::request_key();
    Retry::new().run(RETRY_LIMIT, || command(key)).await
}

/// Stands for your payment provider. It accepts every card and charges nothing.
mod provider {
    use rowlock_client::types::{Booking, EXTERNAL_INTENT_PREFIX};

    /// Prepares a payment and returns its id. Nothing is charged yet.
    pub(super) fn create(held: &Booking, attempt: u32) -> String {
        // The prefix tells API servers that the payment is the shop's own.
        format!("{EXTERNAL_INTENT_PREFIX}{}-{attempt}", held.id)
    }

    /// An error means that nothing was charged, and nothing will be. A timeout is not such an error.
    pub(super) fn charge(_payment: &str) -> Result<(), String> {
        Ok(())
    }

    /// Returns the id of the refund.
    pub(super) fn refund(payment: &str) -> String {
        format!("{payment}-refund")
    }
}
