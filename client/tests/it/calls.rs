use std::sync::{Arc, Mutex};
use std::time::Duration;

use rowlock_client::trace::{Called, Followed, Follower};
use rowlock_client::types::{
    BookingId, Cart, ErrorCode, EventId, ExchangeOrder, Exchanged, SeatMapHash, UserId,
};
use rowlock_client::{Client, Error, Position, key};
use rowlock_proto::v1;
use rowlock_proto::v1::retry::Kind;

use crate::fake::{self, Do, Scripts, grant, is_probe, retry};

async fn hold(client: &Client, seat: u32) -> Result<Vec<u32>, Error> {
    let answer = client.hold(EventId(1), &[seat], UserId(1), key::request_key()).await;
    answer.map(|done| done.value.seats)
}

fn each(mut answer: impl FnMut(&v1::Call) -> v1::Answer + Send + 'static) -> Scripts {
    // On a slow machine, the client may look for another leader at any time.
    let mut answer = move |call: &v1::Call| {
        if is_probe(call) { retry(call, Kind::Unavailable, 0) } else { answer(call) }
    };
    Scripts::calls(move |calls| Do::Answer(calls.iter().map(&mut answer).collect()))
}

#[tokio::test]
async fn answers_find_their_calls_in_any_order() {
    const CALLS: u32 = 50;
    // Keeps every call back until all are there, then answers the last first.
    let mut waiting = Vec::new();
    let client = fake::cluster(vec![Scripts::calls(move |calls| {
        waiting.extend(calls);
        if waiting.len() < CALLS as usize {
            return Do::Answer(Vec::new());
        }
        Do::Answer(waiting.drain(..).rev().map(|call| grant(&call)).collect())
    })])
    .await;
    let held = futures_util::future::join_all((0..CALLS).map(|seat| hold(&client, seat))).await;
    for (seat, held) in (0..).zip(held) {
        assert_eq!(held, Ok(vec![seat]));
    }
}

#[tokio::test]
async fn a_command_of_a_broken_stream_is_repeated_with_its_key() {
    let keys = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&keys);
    let client = fake::cluster(vec![Scripts::calls(move |calls| {
        let mut seen = seen.lock().unwrap();
        seen.extend(calls.iter().map(fake::key));
        if seen.len() == 1 { Do::Drop } else { Do::Answer(calls.iter().map(grant).collect()) }
    })])
    .await;
    assert_eq!(hold(&client, 3).await, Ok(vec![3]));
    let keys = keys.lock().unwrap();
    assert_eq!(keys.len(), 2);
    assert_eq!(keys[0], keys[1]);
}

#[tokio::test]
async fn overloaded_refusal_does_not_settle_a_command_in_doubt() {
    let overloaded = |call: &v1::Call| {
        let refusal =
            v1::Refusal { code: ErrorCode::Overloaded.number().into(), ..Default::default() };
        v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Refusal(refusal)) }
    };

    // The first attempt is delayed, and takes the seat after the second was refused.
    let mut attempts = 0;
    let delaying = each(move |call| {
        attempts += 1;
        match attempts {
            1 => retry(call, Kind::UnknownOutcome, 0),
            2 => overloaded(call),
            _ => grant(call),
        }
    });
    let client = fake::cluster(vec![delaying]).await;
    assert_eq!(hold(&client, 3).await, Ok(vec![3]));

    let client = fake::cluster(vec![each(overloaded)]).await;
    assert_eq!(hold(&client, 3).await.unwrap_err().code(), Some(ErrorCode::Overloaded));
}

#[tokio::test]
async fn a_lost_command_is_unknown_and_one_never_taken_is_unavailable() {
    // Longer than it may take to send anything.
    const TIMEOUT: Duration = Duration::from_secs(2);
    let silent = fake::cluster(vec![Scripts::calls(|_| Do::Answer(Vec::new()))]).await;
    let silent = silent.with_call_timeout(TIMEOUT);
    let doubt = fake::cluster(vec![each(|call| retry(call, Kind::UnknownOutcome, 0))]).await;
    let doubt = doubt.with_call_timeout(TIMEOUT);
    let lost = tokio::join!(hold(&silent, 0), hold(&doubt, 0));
    assert_eq!(lost, (Err(Error::Unknown), Err(Error::Unknown)));

    // A caller that is told to come back after its timeout gives up at once, with nothing under way.
    let busy = fake::cluster(vec![each(|call| {
        let kind = Kind::Overloaded.into();
        let retry = v1::Retry { kind, retry_after_ms: 60_000, ..v1::Retry::default() };
        v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Retry(retry)) }
    })])
    .await;
    let busy = busy.with_call_timeout(TIMEOUT);
    assert!(matches!(hold(&busy, 0).await, Err(Error::Unavailable { .. })));
}

#[tokio::test]
async fn the_leader_is_followed_and_remembered() {
    let asked = Arc::new(Mutex::new(0));
    let count = Arc::clone(&asked);
    let follower = each(move |call| {
        *count.lock().unwrap() += 1;
        retry(call, Kind::NotLeader, 2)
    });
    let client = fake::cluster(vec![follower, each(grant)]).await;
    for seat in 0..5 {
        assert_eq!(hold(&client, seat).await, Ok(vec![seat]));
    }
    assert_eq!(*asked.lock().unwrap(), 1);
}

#[tokio::test]
async fn command_to_a_silent_leader_is_repeated_with_its_key_at_the_leader_that_a_probe_finds() {
    let calls = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&calls);
    let silent = Scripts::calls(move |calls| {
        seen.lock().unwrap().extend(calls);
        Do::Answer(Vec::new())
    });
    let seen = Arc::clone(&calls);
    let successor = Scripts::calls(move |calls| {
        let answer = |call: &v1::Call| {
            let confirmed = Some(v1::answer::Body::Result(v1::QueryReply::default()));
            let confirmed = v1::Answer { id: call.id, at: None, body: confirmed };
            if is_probe(call) { confirmed } else { grant(call) }
        };
        seen.lock().unwrap().extend(calls.iter().cloned());
        Do::Answer(calls.iter().map(answer).collect())
    });

    let client = fake::cluster(vec![silent, successor]).await;
    assert_eq!(hold(&client, 3).await, Ok(vec![3]));

    let calls = calls.lock().unwrap();
    let keys: Vec<_> = calls.iter().filter(|call| !is_probe(call)).map(fake::key).collect();
    assert!(calls.iter().any(is_probe));
    assert!(matches!(&keys[..], [first, second] if first == second), "{keys:?}");
}

#[tokio::test]
async fn call_finds_a_shard_whose_known_nodes_are_all_gone() {
    let (client, _gone) = fake::moved_cluster(vec![each(grant)]).await;
    assert_eq!(hold(&client, 3).await, Ok(vec![3]));
}

#[tokio::test]
async fn call_reaches_the_majority_past_an_old_leader_and_its_follower() {
    // An old leader that has restarted knows no leader, and does not report the shard as down.
    for down in [true, false] {
        let old_leader = each(move |call| {
            let retry = v1::Retry { kind: Kind::Unavailable.into(), down, ..v1::Retry::default() };
            v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Retry(retry)) }
        });
        let follower_of = |leader| each(move |call| retry(call, Kind::NotLeader, leader));
        let nodes = vec![old_leader, follower_of(1), follower_of(5), follower_of(5), each(grant)];
        assert_eq!(hold(&fake::cluster(nodes).await, 3).await, Ok(vec![3]));
    }
}

#[tokio::test]
async fn a_refusal_is_final_and_names_its_seats_and_its_place() {
    let client = fake::cluster(vec![each(|call| v1::Answer {
        id: call.id,
        at: Some(v1::Position { shard: 2, index: 9, revision: 7, ..v1::Position::default() }),
        body: Some(v1::answer::Body::Refusal(v1::Refusal {
            code: ErrorCode::SeatTaken.number().into(),
            seats: vec![4],
            ..v1::Refusal::default()
        })),
    })])
    .await;
    let Err(Error::Refused(refusal)) = hold(&client, 4).await else { panic!("a refusal") };
    assert_eq!((refusal.code, refusal.seats), (ErrorCode::SeatTaken, vec![4]));
    let at = refusal.at.expect("it was decided in a log");
    assert_eq!((at.shard, at.index, at.revision), (2, 9, 7));
}

#[tokio::test]
async fn an_exchange_says_what_is_owed_if_anything_is() {
    let client = fake::cluster(vec![each(|call| {
        let id = wire_id(BookingId(9).to_bytes());
        let Some(v1::call::Body::Command(command)) = &call.body else { panic!("a command") };
        let Some(v1::command::Kind::Money(money)) = &command.kind else { panic!("of money") };
        let Some(v1::money_command::Kind::Exchange(order)) = &money.kind else {
            panic!("exchange")
        };
        let view = v1::Booking {
            booking: id,
            event: wire_id(EventId(1).to_bytes()),
            user: wire_id(UserId(1).to_bytes()),
            state: v1::BookingState::Confirmed.into(),
            seats: order.take.clone().unwrap().seats,
            numbers: vec![7],
            ..v1::Booking::default()
        };
        let owed = v1::RefundDecided { booking: Some(view.clone()), refund: 3 };
        let kind = match order.give.as_slice() {
            [] => v1::reply::Kind::Booking(view),
            _ => v1::reply::Kind::Refund(owed),
        };
        let reply = v1::Reply { kind: Some(kind) };
        v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Reply(reply)) }
    })])
    .await;
    for (give, refund) in [(vec![], None), (vec![2], Some(3))] {
        let take = Cart { seats: vec![5], ..Cart::default() };
        let order = ExchangeOrder { give, take, ..ExchangeOrder::default() };
        let key = key::request_key();
        let done = client.exchange_places(BookingId(9), EventId(1), order, UserId(1), key).await;
        let Exchanged { booking, refund: owed } = done.unwrap().value;
        assert_eq!((owed, booking.seats, booking.extras.numbers), (refund, vec![5], vec![7]));
    }
}

fn wire_id(bytes: [u8; 16]) -> bytes::Bytes {
    bytes::Bytes::copy_from_slice(&bytes)
}

#[derive(Debug, Default)]
struct Heard(Mutex<Vec<Called>>);

impl Follower for Heard {
    fn called(&self, call: &Called) {
        self.0.lock().unwrap().push(call.clone());
    }
}

#[tokio::test]
async fn nodes_are_told_of_a_request_that_is_followed_and_who_follows_it_what_it_took() {
    let told = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&told);
    let client = fake::cluster(vec![each(move |call| {
        seen.lock().unwrap().push(call.trace.clone());
        if seen.lock().unwrap().len() == 1 {
            return retry(call, Kind::Overloaded, 0);
        }
        let at = v1::Position { shard: 3, queued_us: 40, applied_us: 900, ..Default::default() };
        v1::Answer { at: Some(at), ..grant(call) }
    })])
    .await;
    let heard = Arc::new(Heard::default());
    let names = ("00-1-2-01".to_owned(), "request-7".to_owned());
    let request = Followed::new(names.0.clone(), names.1.clone(), Arc::clone(&heard) as _);
    assert_eq!(request.scope(hold(&client, 3)).await, Ok(vec![3]));
    assert_eq!(hold(&client, 4).await, Ok(vec![4]));
    let trace = v1::Trace { traceparent: names.0, request: names.1 };
    let told = told.lock().unwrap();
    assert_eq!(*told, [Some(Box::new(trace.clone())), Some(Box::new(trace)), None]);
    let heard = heard.0.lock().unwrap();
    let [call] = heard.as_slice() else { panic!("{heard:?}") };
    assert_eq!((&*call.what, call.shard, call.attempts), ("HoldSeats", 3, 2));
    let times = (Duration::from_micros(40), Duration::from_micros(900));
    assert_eq!((call.queued, call.applied), times);
    assert_eq!(call.error, None);
}

#[tokio::test]
async fn queries_go_to_followers_and_to_the_leader_only_if_those_can_not_say() {
    let asked = Arc::new(Mutex::new(Vec::new()));
    let node = |id: u64, knows: bool| {
        let asked = Arc::clone(&asked);
        each(move |call| {
            let Some(v1::call::Body::Query(query)) = &call.body else { panic!("a query") };
            asked.lock().unwrap().push((id, query.stale, query.age_max_ms));
            if !knows {
                return retry(call, Kind::NotLeader, 1);
            }
            let found = v1::query_reply::Kind::Flag(v1::Flag { value: true });
            let reply = v1::QueryReply { kind: Some(found) };
            let at = v1::Position { age_ms: Some(300), ..v1::Position::default() };
            v1::Answer { id: call.id, at: Some(at), body: Some(v1::answer::Body::Result(reply)) }
        })
    };
    let client = fake::cluster(vec![node(1, true), node(2, false)]).await;
    let age = async |client: &Client| {
        let found = client.has_seat_map(EventId(1).slot(), SeatMapHash([1; 32])).await;
        found.unwrap().at.age_ms
    };
    assert_eq!(age(&client.from_replicas(Duration::from_secs(2))).await, Some(300));
    assert_eq!(age(&client.from_replicas(Duration::ZERO)).await, None, "nothing is missing");
    assert_eq!(age(&client).await, None);
    let old = [(2, true, Some(2_000)), (1, true, Some(2_000))];
    // A follower that could not answer is not asked for a while.
    let current = [(1, true, Some(0)), (1, false, None)];
    assert_eq!(*asked.lock().unwrap(), [&old[..], &current[..]].concat());
}

#[tokio::test]
async fn a_follower_that_is_silent_holds_nobody_up_and_writes_are_remembered() {
    let silent = Scripts::calls(|_| Do::Answer(Vec::new()));
    let leader = each(|call| match &call.body {
        Some(v1::call::Body::Command(_)) => grant(call),
        _ => {
            let found = v1::query_reply::Kind::Flag(v1::Flag { value: true });
            let reply = v1::QueryReply { kind: Some(found) };
            v1::Answer { id: call.id, at: None, body: Some(v1::answer::Body::Result(reply)) }
        }
    });
    let client = fake::cluster(vec![leader, silent]).await;
    let (slot, began) = (EventId(1).slot(), std::time::Instant::now());
    let readers = client.from_replicas(Duration::from_secs(2));
    for _ in 0..20 {
        assert!(readers.has_seat_map(slot, SeatMapHash([1; 32])).await.unwrap().value);
    }
    // If the follower were asked each time, this would take ten seconds.
    assert!(began.elapsed() < Duration::from_secs(8), "{:?}", began.elapsed());
    assert_eq!(client.since_write(slot), None);
    let before = std::time::Instant::now();
    hold(&client, 3).await.unwrap();
    assert!(readers.since_write(slot).unwrap() <= before.elapsed());
}

#[tokio::test]
async fn p9_read_after_a_position_is_repeated_with_a_round_if_the_node_is_behind() {
    // Each case: the node's shard and index, whether it refuses, and the flag `stale` of each query that it must get.
    let cases = [
        (0, 7, false, vec![true]),
        (0, 8, true, vec![true]),
        (0, 6, false, vec![true, false]),
        (0, 6, true, vec![true, false]),
        (1, 9, false, vec![true, false]),
    ];

    for (shard, index, refuses, expected) in cases {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&asked);
        let leader = each(move |call| {
            let Some(v1::call::Body::Query(query)) = &call.body else { panic!("a query") };
            seen.lock().unwrap().push(query.stale);

            let body = if refuses && query.stale {
                v1::answer::Body::Refusal(v1::Refusal::default())
            } else {
                let found = v1::query_reply::Kind::Flag(v1::Flag { value: query.stale });
                v1::answer::Body::Result(v1::QueryReply { kind: Some(found) })
            };
            let at = v1::Position { shard, index, age_ms: Some(300), ..v1::Position::default() };
            v1::Answer { id: call.id, at: Some(at), body: Some(body) }
        });
        // If the follower were asked, its answer would end the call.
        let follower = each(|call| {
            let at = v1::Position { index: 9, ..v1::Position::default() };
            let body = v1::answer::Body::Refusal(v1::Refusal::default());
            v1::Answer { id: call.id, at: Some(at), body: Some(body) }
        });
        let client = fake::cluster(vec![leader, follower]).await;

        let client = client.not_before(Position { index: 7, ..Position::default() });
        let found = client.has_seat_map(EventId(1).slot(), SeatMapHash([1; 32])).await;
        assert_eq!(*asked.lock().unwrap(), expected, "at {index} of shard {shard}");

        // The caller gets the last answer.
        let is_first = expected.len() == 1;
        let last = (!(refuses && is_first)).then_some((is_first, None));
        assert_eq!(found.ok().map(|found| (found.value, found.at.age_ms)), last);
    }
}

#[tokio::test]
async fn answers_of_followers_do_not_go_back_in_time() {
    let asked = Arc::new(Mutex::new(Vec::new()));
    let follower = {
        let asked = Arc::clone(&asked);
        each(move |call| {
            let Some(v1::call::Body::Query(query)) = &call.body else { panic!("a query") };
            let mut asked = asked.lock().unwrap();
            asked.push(query.age_max_ms);
            // The second answer comes from a replica that is behind the first.
            let revision = [9, 7, 10][asked.len() - 1];
            let found = v1::query_reply::Kind::Flag(v1::Flag { value: true });
            let reply = v1::QueryReply { kind: Some(found) };
            let at = v1::Position { revision, age_ms: Some(300), ..v1::Position::default() };
            v1::Answer { id: call.id, at: Some(at), body: Some(v1::answer::Body::Result(reply)) }
        })
    };
    let client = fake::cluster(vec![each(grant), follower]).await;
    let readers = client.from_replicas(Duration::from_secs(2));
    let mut seen = Vec::new();
    for _ in 0..2 {
        let found = readers.has_seat_map(EventId(1).slot(), SeatMapHash([1; 32])).await.unwrap();
        seen.push((found.at.revision, found.at.age_ms));
    }
    assert_eq!(seen, [(9, Some(300)), (10, None)]);
    assert_eq!(*asked.lock().unwrap(), [Some(2_000), Some(2_000), Some(0)]);
}
