//! CPU time of a two-seat hold through `engine` and through `Client`, in turns, on a running playground (Linux).
//!
//! Usage: `hold_cost DATA [ROUNDS]`. `scripts/bench/engine` starts the playground. Prints the medians of the rounds,
//! for this process alone and together with the nodes.
#![expect(clippy::print_stdout, reason = "it prints a report")]

use std::collections::HashMap;
use std::hint::black_box;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::engine::{BoxError, Customer, Engine, Event, Key, NewEvent, NewVenue};
use rowlock_client::key::request_key;
use rowlock_client::retry::Retry;
use rowlock_client::subject::customer_id;
use rowlock_client::tls::Files;

const ROWS: u32 = 200;
const ROW_SEATS: u32 = 100;
const HOLDS: u32 = ROWS * ROW_SEATS / 2;
const CALLERS: usize = 64;
const WAYS: [&str; 3] =
    ["`Client`, by index, random key", "`Client`, by label, derived key, `Retry`", "`engine`"];

/// Returns the CPU time of a process's threads, in nanoseconds.
fn cpu_ns(pid: &str) -> Result<f64, BoxError> {
    let mut sum = 0.0;
    for task in std::fs::read_dir(format!("/proc/{pid}/task"))? {
        // A thread may have ended since the listing.
        let stat = std::fs::read_to_string(task?.path().join("schedstat")).unwrap_or_default();
        sum += stat.split_whitespace().next().map_or(Ok(0.0), str::parse)?;
    }
    Ok(sum)
}

/// Holds all seats of an event. Returns the microseconds for a hold: in this process, and with those of the nodes.
async fn sell_out(
    way: usize,
    engine: &Engine,
    show: &Event,
    nodes: &[String],
) -> Result<[f64; 2], BoxError> {
    let labels: Vec<[&str; 3]> = show
        .map
        .seats()
        .map(|(_, section, row, seat)| [&*section.name, &row.label, &seat.label])
        .collect();
    let indexes: HashMap<_, u32> = labels.iter().copied().zip(0..).collect();
    let (client, labels, indexes) = (engine.client(), &labels, &indexes);
    let hold = |number: u32| async move {
        let (name, first) = (number.to_string(), 2 * number);
        let (a, b) = (labels[first as usize], labels[first as usize + 1]);
        if way == 0 {
            let user = customer_id("bench", &name);
            black_box(client.hold(show.id, &[first, first + 1], user, request_key()).await?);
        } else if way == 1 {
            let (seats, user) = ([indexes[&a], indexes[&b]], customer_id("bench", &name));
            let key = Key::of(&name).into();
            let hold = || client.hold(show.id, &seats, user, key);
            black_box(Retry::new().run(Duration::from_secs(30), hold).await?);
        } else {
            let hold = show.hold(Customer::new("bench", &name), Key::of(&name));
            black_box(hold.seat(a[0], a[1], a[2]).seat(b[0], b[1], b[2]).await?);
        }
        Ok::<_, BoxError>(())
    };
    let of_nodes = || nodes.iter().map(|pid| cpu_ns(pid)).sum::<Result<f64, _>>();
    let own = || {
        // The kernel updates a thread's time when it leaves its core.
        std::thread::sleep(Duration::from_micros(1));
        cpu_ns("self")
    };
    let (nodes_before, own_before) = (of_nodes()?, own()?);
    stream::iter(0..HOLDS).map(Ok).try_for_each_concurrent(CALLERS, hold).await?;
    let own = own()? - own_before;
    Ok([own, own + of_nodes()? - nodes_before].map(|ns| ns / f64::from(HOLDS) / 1e3))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), BoxError> {
    let data = PathBuf::from(std::env::args().nth(1).ok_or("usage: hold_cost DATA [ROUNDS]")?);
    let rounds: usize = std::env::args().nth(2).map_or(Ok(21), |it| it.parse())?;
    let playground: serde_json::Value =
        serde_json::from_slice(&std::fs::read(data.join("playground.json"))?)?;
    let nodes = playground["nodes"].as_array().ok_or("the playground has no nodes")?;
    let pids: Vec<_> = nodes.iter().map(|node| node["pid"].to_string()).collect();
    let [ca, cert, key] = ["ca.crt", "api-playground.crt", "api-playground.key"]
        .map(|it| data.join("certs").join(it));
    let endpoints = nodes.iter().filter_map(|node| node["grpc"].as_str());
    let engine = Engine::builder(endpoints).tls(Files { ca, cert, key }).connect().await?;

    let add_row = |hall: NewVenue, row: u32| hall.row("Stalls", &row.to_string(), 1..=ROW_SEATS);
    let hall = (1..=ROWS).fold(NewVenue::new("Arena", "UTC"), add_row);
    let hall = engine.create_venue(Key::of("bench/arena"), hall).await?;
    let new = NewEvent::new("Bench", SystemTime::now() + Duration::from_hours(24), "EUR")
        .price("Stalls", 100);
    let mut times = vec![[[0.0; 2]; WAYS.len()]; rounds.max(1)];
    for (round, times) in times.iter_mut().enumerate() {
        // Each way comes first equally often.
        for way in (round..round + WAYS.len()).map(|turn| turn % WAYS.len()) {
            let show = engine.create_event(hall, request_key().into(), new.clone()).await?;
            times[way] = sell_out(way, &engine, &show, &pids).await?;
        }
    }

    let median = |of: &dyn Fn(&[[f64; 2]; WAYS.len()]) -> f64| {
        let mut values: Vec<f64> = times.iter().map(of).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    println!(
        "| CPU time per hold | caller | engine adds | caller and nodes | engine adds |\n|---|--:|--:|--:|--:|"
    );
    for (way, name) in WAYS.iter().enumerate() {
        let [own, all] = [0, 1].map(|part| {
            let added = median(&|it| 100.0 * (it[2][part] / it[way][part] - 1.0));
            format!("{:.2} µs | {added:+.1} %", median(&|it| it[way][part]))
        });
        println!("| {name} | {own} | {all} |");
    }
    Ok(())
}
