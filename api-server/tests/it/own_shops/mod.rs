//! Sales through an organisation's own shop, with its own customers and payment provider.

mod checkout;
mod holds;
mod payments;
mod recovery;
mod references;
mod refunds;
mod repeats;
mod rights;

use serde_json::json;

use crate::harness::Server;
use crate::support::own_shop::OwnShop;

/// Longer than a hold, and than the time to pay it.
const HOUR_MS: u64 = 3_600_000;

/// Returns a server, a shop whose customers may have two seats each, and the path of its event.
async fn open() -> (Server, OwnShop, String) {
    let server = Server::new();
    let shop = OwnShop::open(&server, json!({"maxSeatsPerUser": 2})).await;
    let event = format!("/events/{}", shop.event);
    (server, shop, event)
}
