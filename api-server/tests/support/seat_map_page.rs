//! A server for tests of the seat map and the checkout.

use axum::http::Method;
use serde_json::Value;

use crate::harness::Server;

/// A server with an `http` address, so that browsers keep its cookies without TLS.
pub(crate) fn server() -> Server {
    Server::with(|options| options.public_url = "http://localhost".to_owned())
}

pub(crate) async fn put(server: &Server, event: &str, part: &str, body: Value) {
    let path = format!("/events/{event}/{part}");
    let set = server.call(Method::PUT, &path, "organiser", "", Some(body)).await;
    assert!(set.status.is_success(), "{}", set.text);
}
