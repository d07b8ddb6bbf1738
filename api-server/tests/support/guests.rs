//! The steps of a purchase without an account.

use api_app::notify::{Notifier, Transport};
use axum::http::Method;
use rowlock_client::consume::Handle as _;
use rowlock_client::types::ShardId;
use rowlock_client::user_lists::UserLists;
use serde_json::json;

use crate::harness::{Reply, Server};

pub(crate) async fn holds(
    server: &Server,
    event: &str,
    seats: &[&String],
    email: &str,
    key: &str,
) -> Reply {
    let buyer = json!({"email": email, "name": "Bea Berg"});
    let body = json!({"eventId": event, "seatIds": seats, "buyer": buyer});
    server.call(Method::POST, "/bookings", "", key, Some(body)).await
}

pub(crate) async fn pays(server: &Server, held: &Reply) -> Reply {
    let path = format!("/bookings/{}/payment", held.text_at("/bookingId"));
    let body = json!({"paymentMethodId": "pm_card_visa", "amount": held.at("/totalAmount")});
    let paid =
        server.call_with(Method::POST, &path, held.text_at("/orderToken"), "", Some(body)).await;
    assert_eq!(paid.status, 200, "{}", paid.text);
    paid
}

/// Does the background work of API servers: sends emails, and updates the lists of what somebody has.
pub(crate) async fn settle(server: &Server) {
    let changes = server.cluster.changes(0).await;
    let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
    notifier.changes(ShardId(0), &changes).await.unwrap();
    let mut lists = UserLists::new(server.app.inventory.clone());
    lists.changes(ShardId(0), &changes).await.unwrap();
}
