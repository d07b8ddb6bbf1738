//! The HTTP API, with one file per resource.
//!
//! [`endpoints`] lists everything that the API serves. The router is built from that list, and a
//! test compares it with the OpenAPI document.

mod api_keys;
mod areas;
mod auth;
mod best_available;
mod blocked;
pub mod booking_view;
pub mod bookings;
pub mod buyers;
mod capacities;
mod cart;
mod channels;
mod chargebacks;
mod codes;
mod desk;
mod door_list;
mod doors;
mod event_bookings;
mod events;
mod exchanges;
mod fields;
mod fuzz;
mod holds;
mod import_csv;
mod imports;
mod late_sales;
mod lifecycle;
mod live;
mod managed_event;
mod messages;
mod openapi;
mod organisation_keys;
mod organisation_webhooks;
mod organisations;
mod payments;
pub mod promotions;
mod provider_webhooks;
pub mod receipts;
mod refund_policy;
mod refunds;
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
mod ticket_types;
pub mod tickets;
mod user_bookings;
mod user_view;
mod users;
pub mod values;
mod venues;
mod waiting_room;
pub mod waiting_room_positions;
pub mod waitlist;

use api_app::app::App;
use api_app::http::handler::{delete, get, patch, post, put};
use axum::Router;
use axum::http::Method;
use axum::routing::MethodRouter;

pub use self::fuzz::body_kinds;
pub use self::openapi::openapi;
pub use self::search::response_body as search_response_body;

/// One method of one path of the API.
struct Endpoint {
    #[cfg_attr(not(test), expect(dead_code, reason = "what the OpenAPI document is held against"))]
    method: Method,
    path: &'static str,
    route: MethodRouter<App>,
}

fn endpoints() -> Vec<Endpoint> {
    let at = |method: Method, path, route| Endpoint { method, path, route };
    vec![
        at(Method::GET, "/openapi.json", get(openapi::openapi_json)),
        at(Method::POST, "/auth/register", post(auth::register)),
        at(Method::POST, "/auth/login", post(auth::login)),
        at(Method::POST, "/auth/refresh", post(auth::refresh)),
        at(Method::POST, "/auth/logout", post(auth::logout)),
        at(Method::POST, "/auth/verify-email", post(auth::verify_email)),
        at(Method::POST, "/auth/password-reset", post(auth::request_password_reset)),
        at(Method::POST, "/auth/password-reset/confirm", post(auth::confirm_password_reset)),
        at(Method::POST, "/auth/booking-links", post(buyers::send_links)),
        at(Method::GET, "/users/me", get(users::me)),
        at(Method::PATCH, "/users/me", patch(users::update)),
        at(Method::DELETE, "/users/me", delete(users::delete)),
        at(Method::POST, "/users/me/password", post(users::change_password)),
        at(Method::POST, "/users/me/verification", post(users::request_verification)),
        at(Method::POST, "/users/me/phone-code", post(users::send_phone_code)),
        at(Method::GET, "/users/me/api-keys", get(api_keys::list)),
        at(Method::POST, "/users/me/api-keys", post(api_keys::create)),
        at(Method::DELETE, "/users/me/api-keys/{keyId}", delete(api_keys::revoke)),
        at(Method::GET, "/users/{userId}/api-keys", get(api_keys::list_of_user)),
        at(Method::DELETE, "/users/{userId}/api-keys/{keyId}", delete(api_keys::revoke_of_user)),
        at(Method::GET, "/users/me/bookings", get(user_bookings::list)),
        at(Method::GET, "/users/me/guest-bookings", get(buyers::list_guest_bookings)),
        at(Method::GET, "/users/me/organisations", get(organisations::mine)),
        at(Method::GET, "/organisations", get(organisations::list)),
        at(Method::POST, "/organisations", post(organisations::create)),
        at(Method::GET, "/organisations/{organisationId}", get(organisations::get)),
        at(Method::PATCH, "/organisations/{organisationId}", patch(organisations::update)),
        at(Method::GET, "/organisations/{organisationId}/members", get(organisations::members)),
        at(
            Method::PUT,
            "/organisations/{organisationId}/members/{userId}",
            put(organisations::set_role),
        ),
        at(
            Method::DELETE,
            "/organisations/{organisationId}/members/{userId}",
            delete(organisations::remove),
        ),
        at(
            Method::GET,
            "/organisations/{organisationId}/invitations",
            get(organisations::invitations),
        ),
        at(
            Method::POST,
            "/organisations/{organisationId}/invitations",
            post(organisations::invite),
        ),
        at(
            Method::DELETE,
            "/organisations/{organisationId}/invitations/{invitationId}",
            delete(organisations::withdraw),
        ),
        at(
            Method::GET,
            "/organisations/{organisationId}/events",
            get(staff_events::of_organisation),
        ),
        at(Method::GET, "/organisations/{organisationId}/api-keys", get(organisation_keys::list)),
        at(
            Method::POST,
            "/organisations/{organisationId}/api-keys",
            post(organisation_keys::create),
        ),
        at(
            Method::DELETE,
            "/organisations/{organisationId}/api-keys/{keyId}",
            delete(organisation_keys::revoke),
        ),
        at(
            Method::GET,
            "/organisations/{organisationId}/webhooks",
            get(organisation_webhooks::list),
        ),
        at(
            Method::POST,
            "/organisations/{organisationId}/webhooks",
            post(organisation_webhooks::create),
        ),
        at(
            Method::GET,
            "/organisations/{organisationId}/webhooks/{webhookId}",
            get(organisation_webhooks::get),
        ),
        at(
            Method::PATCH,
            "/organisations/{organisationId}/webhooks/{webhookId}",
            patch(organisation_webhooks::update),
        ),
        at(
            Method::DELETE,
            "/organisations/{organisationId}/webhooks/{webhookId}",
            delete(organisation_webhooks::remove),
        ),
        at(
            Method::POST,
            "/organisations/{organisationId}/webhooks/{webhookId}/rotate-secret",
            post(organisation_webhooks::rotate),
        ),
        at(
            Method::POST,
            "/organisations/{organisationId}/webhooks/{webhookId}/test",
            post(organisation_webhooks::test),
        ),
        at(Method::POST, "/invitations/accept", post(organisations::accept)),
        at(Method::GET, "/venues", get(venues::list)),
        at(Method::POST, "/venues", post(venues::create)),
        at(Method::GET, "/venues/{venueId}", get(venues::get)),
        at(Method::PATCH, "/venues/{venueId}", patch(venues::update)),
        at(Method::GET, "/venues/{venueId}/seat-map", get(seat_maps::get)),
        at(Method::GET, "/events/search", get(search::search)),
        at(Method::GET, "/events", get(staff_events::mine)),
        at(Method::POST, "/events", post(events::create)),
        at(Method::POST, "/events/import", post(imports::import)),
        at(Method::GET, "/events/{eventId}", get(events::get)),
        at(Method::PATCH, "/events/{eventId}", patch(events::update)),
        at(Method::POST, "/events/{eventId}/publish", post(events::publish)),
        at(Method::POST, "/events/{eventId}/cancel", post(events::cancel)),
        at(Method::POST, "/events/{eventId}/pause", post(lifecycle::pause)),
        at(Method::POST, "/events/{eventId}/resume", post(lifecycle::resume)),
        at(Method::POST, "/events/{eventId}/end", post(lifecycle::end)),
        at(Method::PUT, "/events/{eventId}/sale-end", put(lifecycle::set_end)),
        at(Method::PUT, "/events/{eventId}/times", put(lifecycle::set_times)),
        at(Method::GET, "/events/{eventId}/bookings", get(event_bookings::list)),
        at(Method::POST, "/events/{eventId}/bookings", post(desk::hold)),
        at(Method::GET, "/events/{eventId}/refunds", get(refunds::list)),
        at(Method::GET, "/events/{eventId}/seats", get(seats::list)),
        at(Method::GET, "/events/{eventId}/seats/state", get(live::state)),
        at(Method::GET, "/events/{eventId}/seats/stream", get(live::stream)),
        at(Method::GET, "/events/{eventId}/seats/socket", get(live::socket)),
        at(Method::GET, "/events/{eventId}/money", get(desk::revenue)),
        at(Method::GET, "/events/{eventId}/admissions", get(scans::admissions)),
        at(Method::GET, "/events/{eventId}/door-list", get(door_list::list)),
        at(Method::POST, "/events/{eventId}/messages", post(messages::send)),
        at(Method::POST, "/events/{eventId}/scans", post(scans::merge)),
        at(Method::GET, "/events/{eventId}/terms", get(terms::get)),
        at(Method::PUT, "/events/{eventId}/limits", put(terms::set_limits)),
        at(Method::PUT, "/events/{eventId}/refund-policy", put(refund_policy::set)),
        at(Method::DELETE, "/events/{eventId}/refund-policy", delete(refund_policy::remove)),
        at(Method::PUT, "/events/{eventId}/fees", put(terms::set_fees)),
        at(Method::GET, "/events/{eventId}/prices", get(ticket_types::prices)),
        at(Method::PUT, "/events/{eventId}/prices", put(terms::reprice)),
        at(Method::PUT, "/events/{eventId}/ticket-types", put(ticket_types::set)),
        at(Method::PUT, "/events/{eventId}/capacities", put(capacities::set)),
        at(Method::PUT, "/events/{eventId}/taxes", put(taxes::set)),
        at(Method::POST, "/events/{eventId}/promotions", post(promotions::add)),
        at(Method::DELETE, "/events/{eventId}/promotions/{code}", delete(promotions::close)),
        at(Method::PUT, "/events/{eventId}/channels/{channel}", put(channels::put)),
        at(Method::DELETE, "/events/{eventId}/channels/{channel}", delete(channels::release)),
        at(
            Method::POST,
            "/events/{eventId}/channels/{channel}/seats",
            post(channels::allocate_seats),
        ),
        at(Method::POST, "/events/{eventId}/channels/{channel}/codes", post(channels::add_codes)),
        at(Method::POST, "/events/{eventId}/free-seats", post(channels::deallocate_seats)),
        at(Method::POST, "/events/{eventId}/revoke-codes", post(channels::revoke_codes)),
        at(Method::GET, "/events/{eventId}/blocked", get(blocked::list)),
        at(Method::POST, "/events/{eventId}/block-seats", post(blocked::block)),
        at(Method::POST, "/events/{eventId}/unblock-seats", post(blocked::unblock)),
        at(Method::PUT, "/events/{eventId}/blocked-places", put(blocked::block_places)),
        at(Method::GET, "/events/{eventId}/risk", get(risk::get)),
        at(Method::PUT, "/events/{eventId}/risk", put(risk::set)),
        at(Method::GET, "/events/{eventId}/risk/orders", get(risk::orders)),
        at(Method::POST, "/events/{eventId}/queue", post(waiting_room::open)),
        at(Method::GET, "/events/{eventId}/queue", get(waiting_room::get)),
        at(Method::DELETE, "/events/{eventId}/queue", delete(waiting_room::close)),
        at(Method::PUT, "/events/{eventId}/queue/admission", put(waiting_room::set_admission)),
        at(
            Method::PUT,
            "/events/{eventId}/queue/public-value",
            put(waiting_room::fix_public_value),
        ),
        at(Method::POST, "/events/{eventId}/queue/reveal", post(waiting_room::reveal)),
        at(Method::POST, "/events/{eventId}/queue/place", post(waiting_room_positions::join)),
        at(Method::GET, "/events/{eventId}/queue/place", get(waiting_room_positions::mine)),
        at(Method::DELETE, "/events/{eventId}/queue/place", delete(waiting_room_positions::leave)),
        at(Method::GET, "/events/{eventId}/queue/stream", get(waiting_room_positions::stream)),
        at(Method::GET, "/events/{eventId}/queue/socket", get(waiting_room_positions::socket)),
        at(Method::POST, "/events/{eventId}/waitlist", post(waitlist::join)),
        at(Method::GET, "/events/{eventId}/waitlist", get(waitlist::mine)),
        at(Method::DELETE, "/events/{eventId}/waitlist", delete(waitlist::leave)),
        at(Method::PUT, "/events/{eventId}/waitlist", put(waitlist::set)),
        at(Method::POST, "/events/{eventId}/waitlist/accept", post(waitlist::accept)),
        at(Method::GET, "/events/{eventId}/waitlist/entries", get(waitlist::entries)),
        at(Method::POST, "/bookings", post(bookings::create)),
        at(Method::GET, "/bookings/{bookingId}", get(bookings::get)),
        at(Method::DELETE, "/bookings/{bookingId}", delete(bookings::release)),
        at(Method::POST, "/bookings/{bookingId}/resend", post(buyers::resend)),
        at(Method::PUT, "/bookings/{bookingId}/buyer", put(buyers::set)),
        at(Method::DELETE, "/bookings/{bookingId}/buyer", delete(buyers::remove)),
        at(Method::GET, "/bookings/{bookingId}/download", get(ticket_downloads::booking)),
        at(Method::GET, "/bookings/{bookingId}/receipt.pdf", get(receipts::download)),
        at(Method::GET, "/bookings/{bookingId}/receipts", get(receipts::list)),
        at(Method::POST, "/bookings/{bookingId}/chargebacks", post(chargebacks::record)),
        at(
            Method::POST,
            "/bookings/{bookingId}/chargebacks/{reference}/reverse",
            post(chargebacks::reverse),
        ),
        at(Method::POST, "/bookings/{bookingId}/confirm-direct", post(desk::confirm)),
        at(Method::POST, "/bookings/{bookingId}/exchange", post(exchanges::exchange)),
        at(Method::POST, "/bookings/{bookingId}/extend", post(holds::extend)),
        at(Method::POST, "/bookings/{bookingId}/release", post(holds::release)),
        at(Method::POST, "/bookings/{bookingId}/judgement", post(risk::review)),
        at(Method::POST, "/bookings/{bookingId}/payment", post(payments::pay)),
        at(Method::POST, "/bookings/{bookingId}/promotion", post(promotions::apply)),
        at(Method::DELETE, "/bookings/{bookingId}/promotion", delete(promotions::remove)),
        at(Method::POST, "/bookings/{bookingId}/refund", post(refunds::refund)),
        at(Method::POST, "/bookings/{bookingId}/refunds/{number}/settle", post(refunds::settle)),
        at(Method::POST, "/payments/{paymentId}/authenticate", post(three_d_secure::authenticate)),
        at(Method::POST, "/tickets/redeem", post(doors::redeem)),
        at(Method::POST, "/tickets/leave", post(doors::leave)),
        at(Method::GET, "/tickets/{ticketId}", get(tickets::get)),
        at(Method::GET, "/tickets/{ticketId}/download", get(ticket_downloads::ticket)),
        at(Method::POST, "/tickets/{ticketId}/transfer", post(tickets::transfer)),
        at(Method::POST, "/tickets/{ticketId}/void", post(scans::void)),
        at(Method::POST, "/tickets/{ticketId}/unredeem", post(doors::unredeem)),
        at(Method::GET, "/reports/sales", get(sales::report)),
        at(Method::GET, "/shifts", get(shifts::list)),
        at(Method::POST, "/shifts", post(shifts::open)),
        at(Method::POST, "/shifts/close", post(shifts::close)),
        at(Method::POST, "/webhooks/stripe", post(provider_webhooks::stripe)),
        at(Method::POST, "/webhooks/paypal", post(provider_webhooks::paypal)),
    ]
}

/// Returns the router of all endpoints. Their paths are relative to [`BASE`](api_app::http::path::BASE).
pub fn api() -> Router<App> {
    endpoints().into_iter().fold(Router::new(), |api, it| api.route(it.path, it.route))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_endpoint_is_in_the_openapi_document() {
        let document = openapi();
        let mut described = BTreeSet::new();
        for (path, item) in document["paths"].as_object().unwrap() {
            for method in item.as_object().unwrap().keys() {
                if ["get", "post", "patch", "delete", "put"].contains(&method.as_str()) {
                    described.insert((method.to_uppercase(), path.clone()));
                }
            }
        }
        let served: BTreeSet<_> = endpoints()
            .iter()
            .map(|endpoint| (endpoint.method.to_string(), endpoint.path.to_owned()))
            .collect();
        assert_eq!(described, served);
    }
}
