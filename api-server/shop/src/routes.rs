//! Every path of the shop, each with its audience, API keys, body limit and idempotency.
//!
//! Pages that show ticket codes or personal data, move money or join an organisation check the session afresh. Requests
//! count towards the same rate limits as those of the API.
//!
//! A form is answered with a redirect, a `Flash` or a problem, never with a page. If its effect depends on what its page
//! showed, it carries a `Shown`.

use api_app::accounts::export::PersonalData;
use api_app::pictures::FOLDER;
use api_base::problem::Problem;
use api_http::audience::{Anyone, LinkReader};
use api_http::route::Route;
use api_http::routes;
use axum::http::Method;
use axum::response::Response;
use serde_json::Value;

use crate::account::{email_links, identities, invitation, personal_data, sign_in};
use crate::browse::{dates, embed, event, events, hall, hold, renewal, season};
use crate::checkout::three_d_secure;
use crate::layout::organiser::{self, DeskUser};
use crate::layout::{language, message};
use crate::orders::extractors::{OrderOwner, OwnerForm};
use crate::orders::payment::{self, PayerForm};
use crate::orders::ticket_audience::{
    HolderForm, HolderVisitor, ReceiptVisitor, TicketForm, TicketVisitor,
};
use crate::orders::{
    booking, booking_page, guest, hold_again, my_tickets, new_codes, payment_return, promotion,
    returns, season_cards, season_passes, ticket_files, ticket_link, ticket_pages,
};
use crate::session::audience::{
    AccountForm, AnyForm, AnyVisitor, EmbedForm, EmbedVisitor, Identified, InviteeForm, IssuerForm,
    ReturningVisitor,
};
use crate::session::flash::MESSAGE_PATH;
use crate::session::redirects::{self, RETURN_PATH};
use crate::site::{notices, pictures, reference};
use crate::waiting::waiting_page::{CustomerForm, GuestForm, WaitingVisitor};
use crate::waiting::{waiting_room, waitlist};
use crate::web;

/// Returns the pages and their forms. `openapi` returns the document that the page `/reference` shows, and
/// `export` renders personal data as the API's JSON file.
pub fn pages(
    openapi: fn() -> &'static Value,
    export: fn(PersonalData) -> Result<Response, Problem>,
) -> Vec<Route> {
    let download = move |app, visitor| personal_data::download(app, visitor, export);
    let reference = move |app, visitor| reference::show(app, visitor, openapi);
    let mut pages = routes! {
        GET "/" => events::list: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/events/{eventId}" => event::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/events/{eventId}/hall/{hash}" => hall::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/events/{eventId}/queue" => waiting_room::show: WaitingVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/events/{eventId}/waitlist" => waitlist::show: WaitingVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/runs/{runId}" => dates::open_run: Anyone, NoKeys, NoBody, Safe;
        GET "/seasons/{seasonId}" => season::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET MESSAGE_PATH => message::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/bookings" => my_tickets::list: AnyVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}" => booking_page::show: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/renewal" => renewal::show: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/bank" => payment::bank: OrderOwner, NoKeys, NoBody, Safe, is_essential: true;
        GET "/bookings/{bookingId}/tickets.pdf" => ticket_files::pdf: HolderVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/season.ics" => season_cards::calendar: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/season-cards.pdf" => season_cards::pdf: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/season-pass" => season_passes::pass: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/visit.ics" => ticket_files::calendar_entry: HolderVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/pass/{wallet}" => ticket_files::pass_of_order: HolderVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/receipt.pdf" => ticket_files::receipt: ReceiptVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/statement.pdf" => ticket_files::statement: ReceiptVisitor, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/return" => returns::choose: OrderOwner, NoKeys, NoBody, Safe;
        POST "/bookings/{bookingId}/return" => returns::confirm: OwnerForm, NoKeys, KiB(64),
            Nonce("POST /bookings/{bookingId}/refund");
        GET "/bookings/{bookingId}/new-codes" => new_codes::form: Identified, NoKeys, NoBody, Safe;
        POST "/bookings/{bookingId}/new-codes" => new_codes::renew: HolderForm, NoKeys, KiB(64),
            Nonce("POST /bookings/{bookingId}/new-codes"), order_links: OrderLinks::Renewal;
        GET "/bookings/{bookingId}/data" => personal_data::booking: OrderOwner, NoKeys, NoBody, Safe;
        GET "/bookings/{bookingId}/export.json" => download: Identified, NoKeys, NoBody, Safe;
        GET "/account" => personal_data::account: Identified, NoKeys, NoBody, Safe;
        GET "/account/export.json" => download: Identified, NoKeys, NoBody, Safe;
        GET "/orders/{token}" => guest::open: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/t/{token}" => ticket_link::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/t/{token}/tickets.pdf" => ticket_link::pdf: LinkReader, NoKeys, NoBody, Safe;
        GET "/t/{token}/visit.ics" => ticket_link::calendar_entry: LinkReader, NoKeys, NoBody, Safe;
        GET "/t/{token}/pass/{wallet}" => ticket_files::pass_of_link: LinkReader, NoKeys, NoBody, Safe;
        GET "/find-booking" => guest::find_form: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/find-booking" => guest::find: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached,
            rate_limit: Also(Policy::Mail);
        GET RETURN_PATH => payment_return::resume: AnyVisitor, NoKeys, NoBody, Unkeyed, order_links: OrderLinks::AnyPath;
        GET "/tickets/{ticketId}" => ticket_pages::show: TicketVisitor, NoKeys, NoBody, Safe;
        GET "/tickets/{ticketId}/send" => ticket_pages::send_form: TicketVisitor, NoKeys, NoBody, Safe;
        POST "/tickets/{ticketId}/send" => ticket_pages::send: TicketForm, NoKeys, KiB(64),
            Nonce("POST /tickets/{ticketId}/send"), order_links: OrderLinks::AlsoDesk;
        GET "/sandbox/challenges/{paymentId}" => three_d_secure::show: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/sandbox/challenges/{paymentId}" => three_d_secure::answer: AnyForm, NoKeys, KiB(64), Unkeyed,
            session: Cached;
        GET "/o/{organisation}" => events::of_organisation: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/o/{organisation}/privacy" => notices::privacy: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/o/{organisation}/withdrawal" => notices::withdrawal: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/o/{organisation}/accessibility" => notices::accessibility: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/privacy" => notices::privacy: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/withdrawal" => notices::withdrawal: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET "/accessibility" => notices::accessibility: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/preview" => organiser::start_preview: DeskUser, NoKeys, NoBody, Unkeyed, session: Cached;
        GET "/language/{language}" => language::choose: Anyone, NoKeys, NoBody, Safe;
        GET "/sign-in" => sign_in::sign_in_form: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/sign-in" => sign_in::sign_in: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached,
            rate_limit: Also(Policy::SignIn);
        GET "/sign-in/oidc" => sign_in::start_at_issuer: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        GET sign_in::CALLBACK_PATH => sign_in::finish_at_issuer: ReturningVisitor, NoKeys, NoBody, Unkeyed,
            rate_limit: Also(Policy::SignIn);
        POST sign_in::CALLBACK_PATH => sign_in::relay_answer: IssuerForm, NoKeys, KiB(64), Unkeyed;
        GET "/register" => sign_in::register_form: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/register" => sign_in::register: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached,
            rate_limit: Also(Policy::Register);
        GET "/verify-email" => email_links::verify_form: AnyVisitor, NoKeys, NoBody, Safe;
        POST "/verify-email" => email_links::verify: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached;
        GET "/forgotten-password" => email_links::forgotten_form: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/forgotten-password" => email_links::request_reset: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached,
            rate_limit: Also(Policy::Mail);
        GET "/reset-password" => email_links::reset_form: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
        POST "/reset-password" => email_links::reset: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached,
            rate_limit: Also(Policy::SignIn);
        GET "/join" => invitation::form: Identified, NoKeys, NoBody, Safe;
        POST "/join" => invitation::accept: InviteeForm, NoKeys, KiB(64), Unkeyed;
        GET "/reference" => reference: AnyVisitor, NoKeys, NoBody, Safe, session: Cached;
    };
    for action in actions() {
        let path = &action.declaration.path;
        pages.push(
            api_http::route!(Method::GET, path, redirects::to_parent; Anyone, NoKeys, NoBody, Safe),
        );
        pages.push(action);
    }
    pages
}

/// Returns the targets of forms whose page is the parent path.
fn actions() -> Vec<Route> {
    routes! {
        POST "/events/{eventId}/hold" => hold::submit: AnyForm, NoKeys, KiB(64), Nonce("POST /bookings"), session: Cached,
            rate_limit: Guests;
        POST "/seasons/{seasonId}/hold" => season::submit: AnyForm, NoKeys, KiB(64), Nonce("POST /bookings"), session: Cached,
            rate_limit: Guests;
        POST "/events/{eventId}/queue/enter" => waiting_room::enter: CustomerForm, NoKeys, KiB(64), Unkeyed,
            session: Cached;
        POST "/events/{eventId}/queue/guest" => waiting_room::enter_as_guest: GuestForm, NoKeys, KiB(64), Unkeyed,
            session: Cached, rate_limit: Also(Policy::Register);
        POST "/events/{eventId}/queue/leave" => waiting_room::leave: CustomerForm, NoKeys, KiB(64), Unkeyed,
            session: Cached;
        POST "/events/{eventId}/waitlist/join" => waitlist::join: CustomerForm, NoKeys, KiB(64), Unkeyed, session: Cached;
        POST "/events/{eventId}/waitlist/guest" => waitlist::join_as_guest: GuestForm, NoKeys, KiB(64), Unkeyed,
            session: Cached, rate_limit: Also(Policy::Register);
        POST "/events/{eventId}/waitlist/leave" => waitlist::leave: CustomerForm, NoKeys, KiB(64), Unkeyed, session: Cached;
        POST "/events/{eventId}/waitlist/accept" => waitlist::accept: CustomerForm, NoKeys, KiB(64), Unkeyed,
            session: Cached;
        POST "/bookings/{bookingId}/extend" => booking::extend: OwnerForm, NoKeys, KiB(64), Unkeyed;
        POST "/bookings/{bookingId}/hold-again" => hold_again::submit: OwnerForm, NoKeys, KiB(64), Nonce("POST /bookings"),
            rate_limit: Guests;
        POST "/bookings/{bookingId}/pay" => payment::pay: PayerForm, NoKeys, KiB(64),
            Nonce("POST /bookings/{bookingId}/payment"), is_essential: true;
        POST "/bookings/{bookingId}/promotion" => promotion::submit: OwnerForm, NoKeys, KiB(64), Unkeyed,
            rate_limit: Guests;
        POST "/bookings/{bookingId}/ticket-types" => booking::set_ticket_types: OwnerForm, NoKeys, KiB(64), Unkeyed;
        POST "/bookings/{bookingId}/renewal/hold" => renewal::submit: OwnerForm, NoKeys, KiB(64), Unkeyed;
        POST "/bookings/{bookingId}/release" => booking::release: OwnerForm, NoKeys, KiB(64), Unkeyed;
        POST "/bookings/{bookingId}/return-sum" => returns::ask: OwnerForm, NoKeys, KiB(64), Unkeyed;
        POST "/bookings/{bookingId}/forget" => personal_data::delete_buyer: OwnerForm, NoKeys, KiB(64), Unkeyed,
            order_links: OrderLinks::AlsoDesk;
        POST "/account/verify" => personal_data::resend_verification: AccountForm, NoKeys, KiB(64), Unkeyed;
        POST "/account/unlink" => identities::unlink: AccountForm, NoKeys, KiB(64), Unkeyed;
        POST "/account/delete" => personal_data::delete_account: AccountForm, NoKeys, KiB(64), Unkeyed;
        POST "/tickets/{ticketId}/take-back" => ticket_pages::take_back: TicketForm, NoKeys, KiB(64), Unkeyed,
            order_links: OrderLinks::AlsoDesk;
        POST "/sign-out" => sign_in::sign_out: AnyForm, NoKeys, KiB(64), Unkeyed, session: Cached;
    }
}

/// Returns the routes that the embed calls from other websites. It holds as a guest, also if the request has a session.
pub fn embed() -> Vec<Route> {
    routes! {
        GET "/events/{eventId}/embed" => embed::show: EmbedVisitor, NoKeys, NoBody, Safe;
        GET "/runs/{runId}/embed" => dates::open_run: Anyone, NoKeys, NoBody, Safe;
        POST "/events/{eventId}/embed" => embed::submit: EmbedForm, NoKeys, KiB(64), Nonce("POST /bookings"),
            rate_limit: Also(Policy::Guest);
    }
}

/// Returns the scripts, styles and pictures of pages.
pub fn files() -> Vec<Route> {
    let mut files = web::routes();
    files.extend(routes! {
        GET format!("{FOLDER}{{name}}") => pictures::show: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
    });
    files
}
