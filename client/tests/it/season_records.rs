//! The queries of seasons' records, against a node of 0.3.0, which ignores their fields.

use rowlock_client::Client;
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::types::{BookingId, BookingLocator, EventId};
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::wire::IntoWire as _;
use rowlock_proto::{Slot, v1};

use crate::fake::{self, Do, Scripts};

const EVENT: EventId = EventId(7);
/// The season of each booking of the event, from number 1 on. An empty one stands for a single ticket.
const SEASONS: [&str; 5] = ["ssn-1", "", "ssn-2", "", "ssn-1"];

fn booking_id(seq: u32) -> BookingId {
    BookingId::new(BookingLocator::new(Slot::new(5).unwrap(), 1, seq).unwrap(), 1)
}

fn booking((seq, season): (u32, &str)) -> v1::Booking {
    let date = v1::SeasonDate { season: season.to_owned(), ..v1::SeasonDate::default() };
    let ledger = v1::Ledger { season: Some(date), ..v1::Ledger::default() };
    v1::Booking {
        booking: booking_id(seq).into_wire(),
        event: EVENT.into_wire(),
        user: 1_u128.into_wire(),
        state: v1::BookingState::Confirmed.into(),
        currency: "EUR".to_owned(),
        ledger: (!season.is_empty()).then_some(ledger),
        ..v1::Booking::default()
    }
}

fn find(query: Query) -> Found {
    match query {
        Query::GetAttributes(_) => Found::Attributes(v1::Attributes::default()),
        Query::ListBookings(list) => {
            let mut rest = (1..).zip(SEASONS).skip(list.after_seq as usize);
            let bookings = rest.by_ref().take(list.limit as usize).map(booking).collect();
            Found::Bookings(v1::BookingList { bookings, more: rest.next().is_some() })
        }
        other => panic!("a query that the test does not expect: {other:?}"),
    }
}

async fn client_of_old_node() -> Client {
    let answer = |call: v1::Call| {
        let Some(v1::call::Body::Query(query)) = call.body else { panic!("no query") };
        let body = v1::answer::Body::Result(v1::QueryReply { kind: query.kind.map(find) });
        v1::Answer { id: call.id, at: Some(v1::Position::default()), body: Some(body) }
    };
    let script = Scripts::calls(move |calls| Do::Answer(calls.into_iter().map(answer).collect()));
    fake::cluster(vec![script]).await
}

#[tokio::test]
async fn old_node_has_no_records() {
    let client = client_of_old_node().await;
    assert_eq!(client.season("ssn-1").await.unwrap().value, None);
    assert_eq!(client.date_seasons(EVENT).await.unwrap().value, []);
    assert_eq!(client.subscription(booking_id(1)).await.unwrap().value, None);
}

#[tokio::test]
async fn pages_of_an_old_node_are_filtered_and_continue_after_an_empty_one() {
    let client = client_of_old_node().await;
    let filter = SeasonHoldFilter { season: "ssn-1".to_owned(), ..SeasonHoldFilter::default() };

    let (mut pages, mut next) = (Vec::new(), Some(0));
    while let Some(after_seq) = next {
        let (found, after) = client.season_holds(EVENT, &filter, after_seq, 2).await.unwrap().value;
        pages.push(Vec::from_iter(found.iter().map(|it| it.order.id)));
        next = after;
    }
    assert_eq!(pages, [vec![booking_id(1)], Vec::new(), vec![booking_id(5)]]);
}
