//! Live seats and consumers.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::StreamExt as _;
use rowlock_client::terms::Channel;
use rowlock_client::types::ChangeKind;

use super::*;

#[tokio::test(start_paused = true)]
async fn seats_come_as_a_snapshot_and_then_as_differences() {
    let (shop, order) = Shop::with_hold().await;
    let mut seats = shop.show.seats();
    let first = seats.next().await.unwrap().unwrap();
    assert_eq!(
        (first.is_snapshot, first.seats.len(), first.seats[1].1),
        (true, 12, SeatState::Held)
    );
    let mut next = async || {
        let update = seats.next().await.unwrap().unwrap();
        assert!(!update.is_snapshot);
        let seats =
            update.seats.iter().map(|(it, state)| format!("{}{} {state:?}", it.row, it.number));
        let areas = update.areas.iter().map(|(name, free)| format!("{name} {free}"));
        seats.chain(areas).collect::<Vec<_>>().join(", ")
    };
    drop(order.pay(&Bank::new(Status::Charged)).await.unwrap());
    assert_eq!(next().await, "A1 Sold, A2 Sold");
    shop.request("b").seat("Stalls", "B", "1").area("Pit", 2).await.unwrap();
    shop.cluster.set_reachable(false);
    tokio::time::timeout(Duration::from_secs(40), next()).await.unwrap_err();
    shop.cluster.set_reachable(true);
    assert_eq!(next().await, "B1 Held, Pit 3");
    shop.cluster.advance(PAST_HOLD).await;
    assert_eq!(next().await, "B1 Available, Pit 5");
    let (client, press) =
        (shop.engine.client(), Channel { name: "press".into(), ..Channel::default() });
    client.put_channel(order.event, press, CLUSTER, request_key()).await.unwrap();
    client.keep_seats(order.event, "press", &[5], CLUSTER, request_key()).await.unwrap();
    assert_eq!(next().await, "A6 Blocked");
    client.release_channel(order.event, "press", CLUSTER, request_key()).await.unwrap();
    assert_eq!(next().await, "A6 Available");
}

#[tokio::test(start_paused = true)]
async fn consumer_gets_a_failed_change_again_and_resumes_after_a_restart() {
    let (shop, first) = Shop::with_hold().await;
    let fails = AtomicBool::new(true);
    let run = async || {
        let seen = std::sync::Mutex::new(Vec::new());
        let handler = |notice| {
            let mut result = Ok(());
            if let Notice::Changed { change, .. } = notice
                && let ChangeKind::SeatsHeld { booking, .. } = change.kind
            {
                seen.lock().unwrap().push(booking);
                if fails.swap(false, Ordering::Relaxed) {
                    result = Err("the mail server is down".into());
                }
            }
            std::future::ready(result)
        };
        tokio::time::timeout(Duration::from_secs(5), shop.engine.consume("tickets", handler))
            .await
            .unwrap_err();
        seen.into_inner().unwrap()
    };
    assert_eq!(run().await, [first.id, first.id]);
    let second = shop.request("second").best(1).await.unwrap();
    shop.cluster.advance(Duration::from_mins(1)).await;
    assert_eq!(run().await, [second.id]);
    assert_eq!(code(shop.engine.consume("Box Office", |_| async { Ok(()) }).await), Code::Invalid);
}
