//! Holds fill a node with a small budget, and it recovers as "Low memory" in docs/operate/disasters.md says.

use rowlock_client::key::request_key;
use rowlock_client::types::{Booking, EventId, EventSpec, UserId};
use rowlock_client::{CLUSTER, Client, Error, UnavailableCode};
use rowlock_testing::until;

use crate::support::playground::{connect, free_ports};
use crate::support::sale::make_events;
use crate::support::{rowctl, scrape, start_node};

const BUDGET_BYTES: u64 = 192 << 20;
const SEATS: u32 = 100_000;
/// The owners of these events' seats alone would take more than twice the budget.
const EVENTS_MAX: u64 = 1_500;
const BUYER: UserId = UserId(7);

/// Puts a new event on sale, and keeps it in memory with one hold.
async fn open_sale(client: &Client, event: EventId, spec: &EventSpec) -> Result<Booking, Error> {
    client.create_event(event, spec.clone(), CLUSTER, request_key()).await?;
    client.publish_event(event, CLUSTER, request_key()).await?;

    // The seats are spread over the hall, since the kernel counts only pages that were written to.
    let seats: Vec<u32> = (0..SEATS).step_by(2_000).collect();
    Ok(client.hold(event, &seats, BUYER, request_key()).await?.value)
}

async fn metric(addr: &str, series: &str) -> u64 {
    let metrics = scrape(addr).await;
    let value = metrics.lines().find_map(|line| line.strip_prefix(series));
    value.unwrap().trim().parse().unwrap()
}

#[tokio::test]
async fn full_node_refuses_holds_takes_payments_and_recovers_when_holds_end() {
    let dir = tempfile::tempdir().unwrap();
    let [grpc, metrics] = [(); 2].map(|()| format!("127.0.0.1:{}", free_ports()));
    let flags = format!(
        "--memory {BUDGET_BYTES} --node 1 --cluster {:032} --listen {grpc} --metrics-listen {metrics} \
         --peers 1={grpc} --replicas 1 --bootstrap",
        1
    );
    let _node = start_node(&flags, &dir.path().join("node"));
    let client = connect(grpc.clone(), None).await;
    let spec = client.event(make_events(&client, 1, SEATS).await[0]).await.unwrap().value.spec;

    // The node refuses before it has used up its budget.
    let mut events = (1..=EVENTS_MAX).map(|number| EventId(u128::from(number)));
    let mut holds = Vec::new();
    let refusal = loop {
        let event = events.next().expect("the node refuses in time");
        match open_sale(&client, event, &spec).await {
            Ok(hold) => holds.push(hold),
            Err(error) => break error,
        }
    };
    assert_eq!(refusal.unavailable_code(), Some(UnavailableCode::MemoryLow), "{refusal}");
    let resident_bytes = metric(&metrics, "rowlock_memory_bytes{what=\"resident\"}").await;
    assert!((BUDGET_BYTES / 2..BUDGET_BYTES).contains(&resident_bytes), "{resident_bytes}");
    rowctl(&["doctor", "--endpoints", &grpc])
        .exits(1)
        .says("memory-low")
        .says("192 MiB (--memory)");

    // A buyer who has a hold still gets the seats.
    let sold = holds.remove(0);
    let begun = client.begin_payment(sold.id, sold.total, BUYER, request_key()).await.unwrap();
    let attempt = begun.value.attempt;
    client.attach_intent(sold.id, attempt, "test", CLUSTER, request_key()).await.unwrap();
    client.confirm_payment(sold.id, attempt, "test", CLUSTER, request_key()).await.unwrap();
    let refused = client.hold(sold.event, &[1], BUYER, request_key()).await.unwrap_err();
    assert_eq!(refused.unavailable_code(), Some(UnavailableCode::MemoryLow));

    for hold in &holds {
        client.release(hold.id, BUYER, request_key()).await.unwrap();
    }
    let alarm = "rowlock_alarm{kind=\"memory-low\"}";
    until("the alarm has ended", async || metric(&metrics, alarm).await == 0).await;

    // The room is real, and the event that was evicted first still knows its sale.
    for event in events.take(holds.len() / 8) {
        open_sale(&client, event, &spec).await.unwrap();
    }
    let taken = client.hold(sold.event, &sold.seats[..1], BUYER, request_key()).await.unwrap_err();
    assert_eq!(taken.code(), Some(rowlock_proto::ErrorCode::SeatTaken));
}
