//! A client's view of a cluster in which nothing fails.

use bytes::Bytes;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, command, query, query_reply, reply};
use rowlock_proto::{ErrorCode, v1};

use crate::cluster::{Cluster, Decided, channel, hold, until, user};

fn code(refusal: &v1::Refusal) -> ErrorCode {
    ErrorCode::from_number(refusal.code).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seats_are_held_once_and_freed_on_release() {
    let cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(1, 600_000).await;

    let key = client.key();
    let (at, first) = client.command(event.slot(), key.clone(), hold(event, &[3, 4])).await;
    let Decided::Reply(reply::Kind::Booking(booking)) = first else { panic!("{first:?}") };
    assert_eq!(booking.seats, [3, 4]);
    assert_eq!(booking.total, 8000);
    assert_eq!(booking.expires_ms, booking.created_ms + 600_000);
    assert!(at.index > 0 && at.term > 0 && at.first_index == 0);

    // P4: a repeated request gets the answer of the first one.
    let (again_at, again) = client.command(event.slot(), key.clone(), hold(event, &[3, 4])).await;
    let Decided::Reply(reply::Kind::Booking(again)) = again else { panic!("{again:?}") };
    assert_eq!(again.booking, booking.booking);
    assert_eq!(again_at.first_index, at.index);
    let (_, other) = client.command(event.slot(), key, hold(event, &[5, 6])).await;
    let Decided::Refusal(refusal) = other else { panic!("{other:?}") };
    assert_eq!(code(&refusal), ErrorCode::IdempotencyKeyReused);

    let key = client.key();
    let (_, taken) = client.command(event.slot(), key, hold(event, &[4, 5])).await;
    let Decided::Refusal(refusal) = taken else { panic!("{taken:?}") };
    assert_eq!((code(&refusal), refusal.seats), (ErrorCode::SeatTaken, vec![4]));
    assert_eq!(client.seats(event).await[3..6], [1, 1, 0]);

    let release = v1::ReleaseHold { booking: booking.booking };
    client.done(event.slot(), command::Kind::ReleaseHold(release)).await;
    assert_eq!(client.seats(event).await[3..6], [0, 0, 0]);
}

/// Commands and queries about an evicted event wait in the cold-event queue until it is loaded.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn evicted_event_is_loaded_for_commands_and_queries() {
    let cluster = Cluster::start_without_cache(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(6, 600_000).await;
    let count = async |what: &str| {
        cluster.metric(1, "rowlock_event_cache{", &format!("what=\"{what}\"")).await
    };
    for round in 1..=2 {
        // From the second round on the event is on disk when this arrives.
        let booking = client.hold(event, &[3, 4]).await;
        assert_eq!(client.seats(event).await[3..6], [1, 1, 0]);
        let release = v1::ReleaseHold { booking: booking.booking };
        client.done(event.slot(), command::Kind::ReleaseHold(release)).await;
        until("the event to leave memory", async || count("cold_events").await == 1).await;
        let loads = count("loads").await;
        assert_eq!(client.seats(event).await[3..6], [0, 0, 0]);
        assert!(count("loads").await > loads, "round {round}");
        until("the event to leave memory", async || count("cold_events").await == 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_command_is_refused_before_the_log() {
    let cluster = Cluster::start(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(2, 600_000).await;
    let refused = async |client: &mut crate::cluster::Client, principal, kind| {
        let command = v1::Command { principal, by: Bytes::new(), key: client.key(), kind };
        let (at, decided) = client.execute(event.slot(), call::Body::Command(command)).await;
        assert_eq!(at.index, 0);
        let Decided::Refusal(refusal) = decided else { panic!("{decided:?}") };
        code(&refusal)
    };
    let repeated = refused(&mut client, user(1), Some(hold(event, &[1, 1]))).await;
    assert_eq!(repeated, ErrorCode::SeatRepeated);
    let none = refused(&mut client, user(1), Some(hold(event, &[]))).await;
    assert_eq!(none, ErrorCode::NoSeats);
    let nobody = refused(&mut client, Bytes::new(), Some(hold(event, &[1]))).await;
    assert_eq!(nobody, ErrorCode::Malformed);
    // Only the cluster itself may act in another user's name.
    let (principal, by) = (user(1), user(2));
    let kind = Some(hold(event, &[1]));
    let command = v1::Command { principal, by, key: client.key(), kind };
    let (_, decided) = client.execute(event.slot(), call::Body::Command(command)).await;
    let Decided::Refusal(refusal) = decided else { panic!("{decided:?}") };
    assert_eq!(code(&refusal), ErrorCode::Malformed);
    assert_eq!(refused(&mut client, user(1), None).await, ErrorCode::Malformed);
    let internal = command::Kind::ExpireDue(v1::ExpireDue { max: 1 });
    assert_eq!(refused(&mut client, user(1), Some(internal)).await, ErrorCode::NotAllowed);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p5_a_hold_ends_by_itself_and_never_early() {
    let cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(3, 1_000).await;
    let began = std::time::Instant::now();
    let booking = client.hold(event, &[10, 11]).await;
    let mut held_for = None;
    until("the hold's end", async || {
        let free = client.seats(event).await[10] == 0;
        if free {
            held_for = Some(began.elapsed());
        }
        free
    })
    .await;
    let held_for = held_for.unwrap();
    // The simulation and the fault suite check the upper bound.
    assert!(held_for.as_millis() >= 1000, "{held_for:?}");
    let get = v1::GetBooking { booking: booking.booking, ..v1::GetBooking::default() };
    let found = client.query(event.slot(), query::Kind::GetBooking(get)).await;
    let query_reply::Kind::Booking(found) = found else { panic!("{found:?}") };
    assert_eq!(found.state(), v1::BookingState::Expired);
    client.hold(event, &[10, 11]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p2_seat_exchange_is_atomic() {
    let cluster = Cluster::start(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(4, 600_000).await;
    let booking = client.hold(event, &[3, 4]).await;
    client.hold(event, &[5]).await;
    let exchange = |give: &[u32], seats: &[u32]| {
        let take = Some(v1::HoldCart { seats: seats.to_vec(), ..v1::HoldCart::default() });
        let order = v1::ExchangePlaces { give: give.to_vec(), take, ..Default::default() };
        let kind = Some(v1::money_command::Kind::Exchange(order));
        command::Kind::Money(v1::MoneyCommand { booking: booking.booking.clone(), kind })
    };
    let key = client.key();
    let (_, taken) = client.command(event.slot(), key, exchange(&[0], &[5, 6])).await;
    let Decided::Refusal(refusal) = taken else { panic!("{taken:?}") };
    assert_eq!((code(&refusal), refusal.seats), (ErrorCode::SeatTaken, vec![5]));
    assert_eq!(client.seats(event).await[3..8], [1, 1, 1, 0, 0]);
    // One of the booking's own seats is chosen again, and gets another number.
    let (key, request) = (client.key(), exchange(&[0, 1], &[4, 6]));
    for _ in 0..2 {
        let (_, done) = client.command(event.slot(), key.clone(), request.clone()).await;
        let Decided::Reply(reply::Kind::Booking(moved)) = done else { panic!("{done:?}") };
        assert_eq!((moved.seats, moved.numbers), (vec![4, 6], vec![2, 3]));
        assert_eq!(client.seats(event).await[3..8], [0, 1, 1, 1, 0]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blocked_seats_are_listed_with_their_reasons() {
    let cluster = Cluster::start(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(5, 600_000).await;
    let (slot, id) = (event.slot(), Bytes::copy_from_slice(&event.to_bytes()));
    for (seats, reason) in [(vec![4, 7], "camera"), (vec![5], "broken")] {
        let block = v1::BlockSeats { event: id.clone(), seats, reason: reason.to_owned() };
        client.done(slot, command::Kind::BlockSeats(block)).await;
    }
    let floor = |count| {
        let reason = "stage".to_owned();
        command::Kind::BlockPlaces(v1::BlockPlaces { event: id.clone(), area: 0, count, reason })
    };
    client.done(slot, floor(3)).await;
    let key = client.key();
    let (_, many) = client.command(slot, key, floor(6)).await;
    let Decided::Refusal(refusal) = many else { panic!("{many:?}") };
    assert_eq!((code(&refusal), refusal.limit), (ErrorCode::NotEnoughSeats, 5));
    let get = query::Kind::GetBlocked(v1::GetBlocked { event: id.clone() });
    let found = client.query(slot, get).await;
    let query_reply::Kind::Blocked(blocked) = found else { panic!("{found:?}") };
    let seats: Vec<_> = blocked.seats.into_iter().map(|it| (it.reason, it.seats)).collect();
    assert_eq!(seats, [("broken".to_owned(), vec![5]), ("camera".to_owned(), vec![4, 7])]);
    let places: Vec<_> = blocked.places.iter().map(|it| (it.area, it.count, &*it.reason)).collect();
    assert_eq!(places, [(0, 3, "stage")]);
    assert_eq!(client.seats(event).await[3..8], [0, 3, 3, 0, 3]);
    let unblock = v1::UnblockSeats { event: id, seats: vec![4, 5, 7] };
    client.done(slot, command::Kind::UnblockSeats(unblock)).await;
    client.hold(event, &[4, 5, 7]).await;
}

/// Followers answer queries either as up to date as the leader, or within the staleness that the query allows.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p9_follower_reads_respect_the_staleness_bound() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(7, 600_000).await;
    let ask = async |cluster: &Cluster, node: u64, age_max_ms: u32| {
        let get = v1::GetSeats { event: Bytes::copy_from_slice(&event.to_bytes()) };
        let kind = Some(query::Kind::GetSeats(get));
        let query = v1::Query { stale: true, age_max_ms: Some(age_max_ms), kind };
        let call = v1::Call {
            id: 1,
            slot: event.slot().number().into(),
            timeout_ms: 3_000,
            trace: None,
            body: Some(call::Body::Query(query)),
        };
        let answer = InventoryClient::new(channel(cluster.addr(node))).execute(call).await;
        let answer = answer.unwrap().into_inner();
        let age_ms = answer.at.and_then(|at| at.age_ms);
        match answer.body.unwrap() {
            answer::Body::Result(found) => match found.kind.unwrap() {
                query_reply::Kind::Seats(seats) => Some((seats.states, age_ms)),
                other => panic!("{other:?}"),
            },
            _ => None,
        }
    };
    for seat in 0..20 {
        client.hold(event, &[seat]).await;
        for node in 1..=3 {
            // During an election there is no leader, so no follower can answer.
            if let Some((states, _)) = ask(&cluster, node, 0).await {
                assert_eq!(states[seat as usize], 1, "node {node} lacks what was acknowledged");
            }
        }
    }
    for node in 1..=3 {
        until("a follower's answer", async || ask(&cluster, node, 0).await.is_some()).await;
    }
    // Without a majority there is no up-to-date answer, but a query that allows staleness still gets one, with its age.
    cluster.stop(1);
    cluster.stop(2);
    until("a shard that is down", async || ask(&cluster, 3, 0).await.is_none()).await;
    let (states, age_ms) = ask(&cluster, 3, 3_600_000).await.expect("it has old seats");
    assert!(states[..20].iter().all(|state| *state == 1) && age_ms.is_some());
    assert_eq!(ask(&cluster, 3, 1).await, None, "what is older than wanted is not shown");
}
