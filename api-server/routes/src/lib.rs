//! The HTTP API, with one file per resource.
//!
//! Each file lists its handlers with `endpoints!`. The router and the OpenAPI document are both built from those lists.

mod api_keys;
mod areas;
mod auth;
pub mod best_available;
mod blocked;
pub mod booking_view;
pub mod bookings;
mod brands;
pub mod buyers;
mod cancellations;
mod capacities;
mod cart;
mod channels;
mod chargebacks;
pub mod codes;
mod dates;
mod desk;
pub mod door_list;
mod doors;
mod endpoint;
mod event_bookings;
mod events;
mod exchanges;
pub mod export;
mod fields;
mod fuzz;
mod grace_period;
pub mod holds;
mod imports;
mod late_sales;
mod lifecycle;
mod live;
mod managed_event;
mod messages;
mod moves;
pub mod new_codes;
mod old_barcodes;
pub mod openapi;
mod order_imports;
mod order_search;
mod organisation_keys;
mod organisation_webhooks;
pub mod organisations;
mod parameters;
mod payments;
pub mod promotions;
mod provider_webhooks;
mod quotes;
pub mod receipts;
mod refund_policy;
mod refunds;
mod reschedule;
mod resources;
pub mod return_quotes;
mod risk;
mod risk_view;
mod sales;
mod scans;
pub mod search;
pub mod seat_ids;
mod seat_maps;
mod seating_plans;
pub mod seats;
mod shifts;
mod staff_events;
mod sums;
mod taxes;
mod terms;
pub mod three_d_secure;
pub mod ticket_downloads;
pub mod ticket_links;
mod ticket_types;
pub mod tickets;
pub mod transfers;
mod treasury;
mod upload;
pub mod user_bookings;
mod user_view;
mod users;
pub mod values;
mod venues;
mod waiting_room;
pub mod waiting_room_positions;
pub mod waitlist;

use api_app::app::App;
use api_app::http::path::BASE;
use axum::Router;
use axum::routing::MethodRouter;

pub use self::fuzz::body_kinds;
pub use self::openapi::openapi;
use self::resources::RESOURCES;
pub use self::search::response_body as search_response_body;

pub fn routes() -> impl Iterator<Item = (String, MethodRouter<App>)> {
    RESOURCES.iter().chain([&openapi::RESOURCE]).flat_map(|resource| (resource.routes)())
}

/// Returns the router of all endpoints, under [`BASE`]. Their paths are written in full, because a nested router would
/// rewrite the URI of every request.
pub fn api() -> Router<App> {
    routes().fold(Router::new(), |api, (path, route)| api.route(&format!("{BASE}{path}"), route))
}
