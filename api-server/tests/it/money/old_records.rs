//! Writes events, sales and moves under an old cluster version, as stored data has them. Only the client touches such a
//! cluster, since the API server needs it raised first.

use rowlock_client::key::request_key;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{BookingId, Buyer, DirectSale, EventId, Tender};
use rowlock_client::{CLUSTER, Principal, subject};
use rowlock_types::stored_texts::{credit_reference, move_origin, moved_reason};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::support::transfers::ANN;

/// Publishes an event that differs from the usual one in `changes`. It is copied from another cluster, where an API
/// server has encoded its seat map.
pub(crate) async fn publish_event(cluster: &Cluster, changes: Value) -> EventId {
    let model = Server::new();
    let id: EventId = model.event_with(&model.venue().await, changes).await.parse().unwrap();
    let mut spec = model.cluster.event(id).await.unwrap().value.spec;
    spec.sale_start_ms = spec.sale_start_ms.min(cluster.clock_ms());
    let venue = model.cluster.venue(spec.venue).await.unwrap().value;
    let map = model.cluster.seat_map(id.slot(), spec.map).await.unwrap();

    let organiser = subject::user_id("organiser");
    for slot in [venue.id.slot(), id.slot()] {
        cluster.put_seat_map(slot, &map, organiser).await.unwrap();
    }
    cluster.put_venue(venue.id, venue.venue, organiser, request_key()).await.unwrap();
    cluster.create_event(id, spec, organiser, request_key()).await.unwrap();
    cluster.publish_event(id, organiser, request_key()).await.unwrap();
    id
}

/// Holds seats as `who`, with Ann as their buyer. Returns the booking and its price.
async fn hold(cluster: &Cluster, event: EventId, seats: &[u32], who: &str) -> (BookingId, u64) {
    let user = subject::user_id(who);
    let held = cluster.hold(event, seats, user, request_key()).await.unwrap().value;

    let buyer = Buyer { email: ANN.to_owned(), ..Buyer::default() };
    cluster.set_buyer(held.id, Some(buyer), user).await.unwrap();
    (held.id, held.total)
}

/// Sells seats online to Alice, whose tickets go to Ann's address.
pub(crate) async fn sell_online(cluster: &Cluster, event: EventId, seats: &[u32]) -> BookingId {
    let (id, price) = hold(cluster, event, seats, "alice").await;
    let intent = format!("pi_{id}");

    cluster.begin_payment(id, price, CLUSTER, request_key()).await.unwrap();
    cluster.attach_intent(id, 1, &intent, CLUSTER, request_key()).await.unwrap();
    cluster.confirm_payment(id, 1, &intent, CLUSTER, request_key()).await.unwrap();
    id
}

/// Moves an order as cluster version 2 stored it: a sale and a return in cash, which name each other only in their texts.
/// Returns the new order.
pub(crate) async fn move_by_texts(
    cluster: &Cluster,
    old: BookingId,
    event: EventId,
    seats: &[u32],
) -> BookingId {
    let seller = Principal::seller(subject::user_id("organiser"));
    let (new, amount) = hold(cluster, event, seats, "organiser").await;

    let reference = move_origin(None, old.reference());
    let sale = DirectSale { tender: Tender::Cash, amount, reference, reason: String::new() };
    cluster.confirm_direct(new, sale, seller, request_key()).await.unwrap();

    let mut refund = BookingRefund::default();
    refund.reason = moved_reason("en", "22 December 2099", new.reference());
    refund.paid = Some((Tender::Cash, credit_reference(new.reference())));
    cluster.refund_booking(old, refund, seller, request_key()).await.unwrap();
    new
}
