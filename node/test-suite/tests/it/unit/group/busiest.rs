//! Tests of `src/group/busiest.rs`.

use rowlock_node::group::busiest::{Busiest, KEYS_MAX, WINDOW};
use rowlock_node::group::queue::Share;
use rowlock_proto::EventId;
use rowlock_types::Subject;
use tokio::time::Instant;

fn record(busiest: &Busiest, events: impl IntoIterator<Item = u128>, now: Instant) {
    busiest.record(events.into_iter().map(|it| Some(Subject::Event(EventId(it)))), now);
}

fn rates(busiest: &Busiest, now: Instant) -> Vec<(u128, f64)> {
    let event_of = |share| if let Share::Event(event) = share { Some(event) } else { None };
    busiest.rates(now, event_of).into_iter().map(|(event, rate)| (event.0, rate)).collect()
}

#[test]
fn rates_cover_two_windows_and_then_expire() {
    let start = Instant::now();
    let busiest = Busiest::new(start);
    record(&busiest, [1, 1, 2, 1], start);
    record(&busiest, [1, 1, 1], start + WINDOW);
    assert_eq!(rates(&busiest, start + WINDOW), [(1, 3.0), (2, 0.5)]);
    assert_eq!(rates(&busiest, start + 2 * WINDOW), [(1, 1.5)]);
    assert_eq!(rates(&busiest, start + 3 * WINDOW), []);
}

#[test]
fn busy_event_is_found_among_more_events_than_fit() {
    let now = Instant::now();
    let busiest = Busiest::new(now);
    // Event 0 has every hundredth command, and all other events have one.
    let events = (1..=100_000).map(|it| if it % 100 == 0 { 0 } else { it });
    record(&busiest, events, now);
    let rates = rates(&busiest, now);
    assert!(rates.len() <= KEYS_MAX);
    let (event, commands) = (rates[0].0, rates[0].1 * WINDOW.as_secs_f64());
    assert!(event == 0 && (900.0..=1_000.0).contains(&commands), "{event}: {commands}");
}
