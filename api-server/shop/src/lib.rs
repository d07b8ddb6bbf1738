//! The shop's server-rendered pages.
//!
//! They work without scripts, which only add live seat updates and countdowns.
//!
//! Owns: the pages and their forms. Must not: do anything that the API can't; both call the same
//! functions. A session is the API's access token in an `HttpOnly` cookie, and every form carries a
//! CSRF token.

mod account;
mod booking;
mod booking_page;
mod card_form;
mod checkout;
mod email_links;
mod event;
mod events;
mod extractors;
mod guest;
mod hall;
mod invitation;
mod language;
mod my_tickets;
mod new_codes;
mod order_summary;
mod payment;
mod payment_return;
mod personal_data;
mod receipt_address;
mod redirects;
mod reference;
mod returns;
mod seat_picker;
mod selection;
mod template;
mod three_d_secure;
mod ticket_types;
mod visitor;
mod waiting_page;
mod waiting_room;
mod waitlist;
pub mod web;

use api_app::app::App;
use api_app::http::handler::{get, post};
use api_app::http::path::BASE;
use api_app::http::rate_limit;
use api_app::risk_checks;
use api_base::i18n::{Language, refusal, t};
use api_base::problem::MEDIA_TYPE;
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use rowlock_proto::ErrorCode;
use serde_json::Value;

pub use self::redirects::RETURN_PATH;

const PROBLEM_BYTES_MAX: usize = 256 << 10;

/// Returns the router of the shop's pages. Page requests count towards the same per-user and
/// per-address rate limits as API requests.
pub fn router(app: &App) -> Router<App> {
    Router::new()
        .route("/", get(events::list))
        .route("/events/{eventId}", get(event::show))
        .route("/events/{eventId}/hall/{hash}", get(hall::show))
        .route("/events/{eventId}/hold", get(redirects::to_parent).merge(post(event::hold)))
        .route("/events/{eventId}/queue", get(waiting_room::show))
        .route(
            "/events/{eventId}/queue/enter",
            get(redirects::to_parent).merge(post(waiting_room::enter)),
        )
        .route(
            "/events/{eventId}/queue/leave",
            get(redirects::to_parent).merge(post(waiting_room::leave)),
        )
        .route("/events/{eventId}/waitlist", get(waitlist::show))
        .route(
            "/events/{eventId}/waitlist/join",
            get(redirects::to_parent).merge(post(waitlist::join)),
        )
        .route(
            "/events/{eventId}/waitlist/leave",
            get(redirects::to_parent).merge(post(waitlist::leave)),
        )
        .route(
            "/events/{eventId}/waitlist/accept",
            get(redirects::to_parent).merge(post(waitlist::accept)),
        )
        .route("/bookings", get(my_tickets::list))
        .route("/bookings/{bookingId}", get(booking::show))
        .route("/bookings/{bookingId}/tickets.pdf", get(booking::tickets_pdf))
        .route("/bookings/{bookingId}/visit.ics", get(booking::calendar_entry))
        .route("/bookings/{bookingId}/receipt.pdf", get(booking::receipt))
        .route(
            "/bookings/{bookingId}/extend",
            get(redirects::to_parent).merge(post(booking::extend)),
        )
        .route("/bookings/{bookingId}/pay", get(redirects::to_parent).merge(post(payment::pay)))
        .route(
            "/bookings/{bookingId}/buyer",
            get(redirects::to_parent).merge(post(guest::set_buyer)),
        )
        .route(
            "/bookings/{bookingId}/address",
            get(redirects::to_parent).merge(post(receipt_address::set)),
        )
        .route(
            "/bookings/{bookingId}/promotion",
            get(redirects::to_parent).merge(post(booking::set_promotion)),
        )
        .route(
            "/bookings/{bookingId}/ticket-types",
            get(ticket_types::show).merge(post(ticket_types::set)),
        )
        .route(
            "/bookings/{bookingId}/release",
            get(redirects::to_parent).merge(post(booking::release)),
        )
        .route(
            "/bookings/{bookingId}/return",
            get(redirects::to_parent).merge(post(booking::return_tickets)),
        )
        .route(
            "/bookings/{bookingId}/new-codes",
            get(new_codes::form).merge(post(new_codes::renew)),
        )
        .route("/bookings/{bookingId}/data", get(personal_data::booking))
        .route("/bookings/{bookingId}/export.json", get(personal_data::download))
        .route(
            "/bookings/{bookingId}/forget",
            get(redirects::to_parent).merge(post(personal_data::delete_buyer)),
        )
        .route("/account", get(personal_data::account))
        .route("/account/export.json", get(personal_data::download))
        .route(
            "/account/verify",
            get(redirects::to_parent).merge(post(personal_data::resend_verification)),
        )
        .route(
            "/account/delete",
            get(redirects::to_parent).merge(post(personal_data::delete_account)),
        )
        .route("/orders/{token}", get(guest::open))
        .route("/find-booking", get(guest::find_form).merge(post(guest::find)))
        .route(RETURN_PATH, get(payment_return::resume))
        .route("/tickets/{ticketId}", get(booking::show_ticket))
        .route(
            "/sandbox/challenges/{paymentId}",
            get(three_d_secure::show).merge(post(three_d_secure::answer)),
        )
        .route("/reference", get(reference::show))
        .route("/language/{language}", get(language::choose))
        .route("/sign-in", get(account::sign_in_form).merge(post(account::sign_in)))
        .route("/register", get(account::register_form).merge(post(account::register)))
        .route("/sign-out", get(redirects::to_parent).merge(post(account::sign_out)))
        .route("/verify-email", get(email_links::verify_form).merge(post(email_links::verify)))
        .route(
            "/forgotten-password",
            get(email_links::forgotten_form).merge(post(email_links::request_reset)),
        )
        .route("/reset-password", get(email_links::reset_form).merge(post(email_links::reset)))
        .route("/join", get(invitation::form).merge(post(invitation::accept)))
        .layer((
            from_fn_with_state(app.clone(), visitor::identify_caller),
            from_fn_with_state(app.limiter.clone(), rate_limit::layer),
            from_fn_with_state(app.clone(), risk_checks::layer),
        ))
}

/// Middleware that selects the reader's language for pages, emails and documents; API responses
/// don't depend on it. It also renders errors outside the API as HTML for clients that accept it.
pub async fn problem_as_page(request: Request, next: Next) -> Response {
    let language = Language::from_headers(request.headers());
    let wants_page = !request.uri().path().starts_with(BASE)
        && request
            .headers()
            .get(header::ACCEPT)
            .and_then(|value| value.to_str().ok())
            .is_some_and(|accept| accept.contains("text/html"));
    let response = language.scope(next.run(request)).await;
    let is_problem = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes() == MEDIA_TYPE.as_bytes());
    if !wants_page || !is_problem {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let read = axum::body::to_bytes(body, PROBLEM_BYTES_MAX).await.unwrap_or_default();
    let problem: Value = serde_json::from_slice(&read).unwrap_or_default();
    let member = |name: &str| problem.get(name).and_then(Value::as_str).unwrap_or("").to_owned();
    let code = ErrorCode::ALL.iter().find(|code| code.as_str() == member("code"));
    let page = language.sync_scope(|| {
        if parts.status == StatusCode::NOT_FOUND {
            return template::error_page(
                t!("Page not found"),
                t!("The link may be old or incomplete."),
            );
        }
        let detail =
            code.map_or_else(|| member("detail"), |code| refusal(*code, &member("detail")));
        let title =
            if language == Language::English { member("title") } else { t!("Sorry").to_owned() };
        template::error_page(&title, &detail)
    });
    let kind = HeaderValue::from_static("text/html; charset=utf-8");
    parts.headers.insert(header::CONTENT_TYPE, kind);
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(page.into_string()))
}
