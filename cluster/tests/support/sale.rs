//! Sales through the client, which go on while a test disturbs the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use indicatif::ProgressBar;
use rowlock_client::types::{BookingId, EventId, UserId};
use rowlock_client::{Client, Error, key};
use rowlock_cluster_load::workload::setup;
use tokio::task::JoinHandle;

const SEATS: u32 = 2_000;

pub(crate) async fn make_events(client: &Client, count: usize, seats: u32) -> Vec<EventId> {
    setup::events(client, count, seats, &ProgressBar::hidden()).await.unwrap()
}

pub(crate) async fn stored_bookings(client: &Client, events: &[EventId]) -> BTreeSet<BookingId> {
    let mut stored = BTreeSet::new();
    for &event in events {
        stored.extend(client.all_bookings(event).await.unwrap().into_iter().map(|it| it.id));
    }
    stored
}

/// Holds one seat after another in the background.
pub(crate) struct Sale {
    stop: Arc<AtomicBool>,
    task: JoinHandle<Calls>,
    client: Client,
    events: Vec<EventId>,
}

#[derive(Default)]
pub(crate) struct Calls {
    pub(crate) held: Vec<BookingId>,
    /// Calls without a known outcome.
    pub(crate) unknown: usize,
}

impl Sale {
    pub(crate) async fn start(client: Client, events: usize, pause: Duration) -> Self {
        let events = make_events(&client, events, SEATS).await;
        let stop = Arc::new(AtomicBool::new(false));
        let task = tokio::spawn(sell(client.clone(), events.clone(), pause, Arc::clone(&stop)));
        Self { stop, task, client, events }
    }

    /// Ends the sale, and checks that every acknowledged hold is stored.
    pub(crate) async fn finish(self) -> Calls {
        self.stop.store(true, Ordering::Relaxed);
        let calls = self.task.await.unwrap();
        let stored = stored_bookings(&self.client, &self.events).await;
        assert!(!calls.held.is_empty() && calls.held.iter().all(|id| stored.contains(id)));
        calls
    }
}

async fn sell(
    client: Client,
    events: Vec<EventId>,
    pause: Duration,
    stop: Arc<AtomicBool>,
) -> Calls {
    let mut calls = Calls::default();
    let seats = (0..SEATS).flat_map(|seat| events.iter().map(move |&event| (event, seat)));
    for (event, seat) in seats.collect::<Vec<_>>() {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        match client.hold(event, &[seat], UserId(7), key::request_key()).await {
            Ok(booking) => calls.held.push(booking.value.id),
            Err(Error::Unknown) => calls.unknown += 1,
            Err(error) => panic!("seat {seat}: {error}"),
        }
        tokio::time::sleep(pause).await;
    }
    calls
}
