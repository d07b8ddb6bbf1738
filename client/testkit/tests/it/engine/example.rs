//! The example API server.

use axum::body::Body;
use axum::http::Request;
use futures_util::StreamExt as _;
use serde_json::{Value, json};
use tower::ServiceExt as _;

use super::*;

#[expect(dead_code, reason = "its `main` is not called")]
#[path = "../../../../examples/shop.rs"]
mod shop;

#[tokio::test]
async fn example_shop_sells_and_refunds_a_seat_in_under_200_lines() {
    assert!(include_str!("../../../../examples/shop.rs").lines().count() < 200);
    let app = shop::open(TestCluster::start().await.client().into()).await.unwrap();
    let send = async |customer: &str, method: &str, path: &str| {
        let body = json!({ "cart": "1", "seats": [["Stalls", "A", "12"]] }).to_string();
        let request = Request::builder().method(method).uri(path).header("customer", customer);
        let request = request.header("content-type", "application/json").body(Body::from(body));
        let (head, body) = app.clone().oneshot(request.unwrap()).await.unwrap().into_parts();
        let body = body.into_data_stream().next().await.unwrap().unwrap();
        let body: Value =
            serde_json::from_slice(body.strip_prefix(b"data:").unwrap_or(&body)).unwrap();
        (head.status.as_u16(), body)
    };
    let (status, held) = send("alice", "POST", "/orders").await;
    assert_eq!(
        (status, &held["total"], &held["seats"][0]["number"]),
        (201, &json!(4500), &json!("12"))
    );
    assert_eq!(
        send("bob", "GET", "/seats").await.1["seats"][11],
        json!([held["seats"][0], "Held"])
    );
    for (customer, method, path, expected) in [
        ("bob", "POST", "/orders", (409, "seat-taken")),
        ("bob", "DELETE", "/orders/ID", (404, "booking-not-found")),
        ("alice", "GET", "/orders/nonsense", (404, "booking-not-found")),
        ("alice", "POST", "/orders/ID/pay", (200, "Confirmed")),
        ("alice", "DELETE", "/orders/ID", (409, "booking-state-conflict")),
        ("alice", "POST", "/orders/ID/refund", (200, "Refunded")),
        ("alice", "POST", "/orders/ID/pay", (410, "Refunded")),
        ("alice", "GET", "/orders/ID", (200, "Refunded")),
        ("carol", "POST", "/orders", (201, "Held")),
    ] {
        let (status, body) =
            send(customer, method, &path.replace("ID", held["id"].as_str().unwrap())).await;
        assert_eq!(
            (status, body.get("code").unwrap_or(&body["state"]).as_str().unwrap()),
            expected
        );
    }
}
