//! The shop's server-rendered pages.
//!
//! They work without scripts, which only add live seat updates and countdowns.
//!
//! Owns: the pages and their forms. Must not: do anything that the API can't; both call the same
//! functions. A session is the API's access token in an `HttpOnly` cookie, and every form carries a
//! CSRF token.

mod account;
pub mod alternative;
mod booking;
mod booking_page;
mod buyer;
mod card_form;
mod checkout;
mod checkout_bill;
mod dates;
pub mod email_field;
mod email_links;
mod embed;
pub mod event;
pub mod events;
mod extractors;
mod feedback;
mod guest;
mod guest_account;
pub mod hall;
mod hold;
mod invitation;
mod language;
mod lapsed;
mod my_tickets;
mod new_codes;
mod notices;
mod offers;
mod order_page;
mod order_summary;
mod organiser;
mod payment;
mod payment_return;
mod personal_data;
pub mod pictures;
mod reader;
mod redirects;
pub mod reference;
mod reservation;
mod returns;
mod sale;
mod seat_picker;
mod selection;
mod storefront;
pub mod template;
pub mod theme;
mod three_d_secure;
mod ticket_cards;
mod ticket_link;
mod ticket_pages;
mod ticket_types;
mod visitor;
mod waiting_page;
mod waiting_room;
mod waitlist;
pub mod web;

use api_app::app::App;
use api_app::http::handler::{get, post};
use axum::Router;
use axum::middleware::from_fn_with_state;

pub use self::reader::Reader;
pub use self::redirects::RETURN_PATH;

/// Returns the routes that the embed calls from other websites. They take no cookies.
pub fn embed_router(app: &App) -> Router<App> {
    Router::new()
        .route("/events/{eventId}/embed", get(embed::show).merge(post(embed::submit)))
        .layer(from_fn_with_state(app.clone(), visitor::layer))
}

/// Returns the router of the shop's pages. Page requests count towards the same per-user and
/// per-address rate limits as API requests.
pub fn router(app: &App) -> Router<App> {
    Router::new()
        .route("/", get(events::list))
        .route("/events/{eventId}", get(event::show))
        .route("/events/{eventId}/hall/{hash}", get(hall::show))
        .route("/events/{eventId}/hold", get(redirects::to_parent).merge(post(hold::submit)))
        .route("/events/{eventId}/queue", get(waiting_room::show))
        .route(
            "/events/{eventId}/queue/enter",
            get(redirects::to_parent).merge(post(waiting_room::enter)),
        )
        .route(
            "/events/{eventId}/queue/guest",
            get(redirects::to_parent).merge(post(waiting_room::enter_as_guest)),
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
            "/events/{eventId}/waitlist/guest",
            get(redirects::to_parent).merge(post(waitlist::join_as_guest)),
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
            get(redirects::to_parent).merge(post(booking::set_buyer)),
        )
        .route(
            "/bookings/{bookingId}/address",
            get(redirects::to_parent).merge(post(booking::set_buyer)),
        )
        .route(
            "/bookings/{bookingId}/promotion",
            get(redirects::to_parent).merge(post(booking::set_promotion)),
        )
        .route(
            "/bookings/{bookingId}/ticket-types",
            get(redirects::to_parent).merge(post(booking::set_ticket_types)),
        )
        .route(
            "/bookings/{bookingId}/release",
            get(redirects::to_parent).merge(post(booking::release)),
        )
        .route("/bookings/{bookingId}/return", get(returns::choose).merge(post(returns::confirm)))
        .route(
            "/bookings/{bookingId}/return-sum",
            get(redirects::to_parent).merge(post(returns::ask)),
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
        .route("/t/{token}", get(ticket_link::show))
        .route("/t/{token}/tickets.pdf", get(ticket_link::pdf))
        .route("/t/{token}/visit.ics", get(ticket_link::calendar_entry))
        .route("/find-booking", get(guest::find_form).merge(post(guest::find)))
        .route(RETURN_PATH, get(payment_return::resume))
        .route("/tickets/{ticketId}", get(ticket_pages::show))
        .route(
            "/tickets/{ticketId}/send",
            get(ticket_pages::send_form).merge(post(ticket_pages::send)),
        )
        .route(
            "/tickets/{ticketId}/take-back",
            get(redirects::to_parent).merge(post(ticket_pages::take_back)),
        )
        .route(
            "/sandbox/challenges/{paymentId}",
            get(three_d_secure::show).merge(post(three_d_secure::answer)),
        )
        .route("/o/{organisation}", get(events::list))
        .route("/o/{organisation}/privacy", get(notices::privacy))
        .route("/o/{organisation}/withdrawal", get(notices::withdrawal))
        .route("/o/{organisation}/accessibility", get(notices::accessibility))
        .route("/privacy", get(notices::privacy))
        .route("/withdrawal", get(notices::withdrawal))
        .route("/accessibility", get(notices::accessibility))
        .route("/preview", post(organiser::start_preview))
        .route("/reference", get(reference::show))
        .route("/language/{language}", get(language::choose))
        .route("/sign-in", get(account::sign_in_form).merge(post(account::sign_in)))
        .route("/sign-in/oidc", get(account::start_at_issuer))
        .route(account::CALLBACK_PATH, get(account::finish_at_issuer))
        .route("/register", get(account::register_form).merge(post(account::register)))
        .route("/sign-out", get(redirects::to_parent).merge(post(account::sign_out)))
        .route("/verify-email", get(email_links::verify_form).merge(post(email_links::verify)))
        .route(
            "/forgotten-password",
            get(email_links::forgotten_form).merge(post(email_links::request_reset)),
        )
        .route("/reset-password", get(email_links::reset_form).merge(post(email_links::reset)))
        .route("/join", get(invitation::form).merge(post(invitation::accept)))
        .layer(from_fn_with_state(app.clone(), visitor::layer))
}
