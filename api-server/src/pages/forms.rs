//! Checks that pages about bookings begin with: the visitor, and their right to act on the booking.

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use rowlock_client::types::Booking;

use super::booking_page::render;
use super::frame::Notice;
use super::visitor::{Sent, Visitor};
use super::ways::{go_to, sign_in_first};
use crate::access;
use crate::app::App;
use crate::http::{Caller, Path};
use crate::problem::Problem;

/// A visitor who is signed in or has a booking. All others have to sign in first, and come back.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) visitor: Visitor,
    pub(super) caller: Caller,
}

impl FromRequestParts<App> for Known {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, Response> {
        let visitor = Visitor::from_request_parts(parts, app).await;
        let visitor = visitor.map_err(IntoResponse::into_response)?;
        match visitor.caller.clone() {
            Some(caller) => Ok(Self { visitor, caller }),
            None => Err(sign_in_first(&visitor.here)),
        }
    }
}

/// A form about a booking, from a visitor who may act on the booking.
#[derive(Debug)]
pub(super) struct Order {
    pub(super) booking: Booking,
    pub(super) caller: Caller,
    pub(super) sent: Sent,
}

impl FromRequest<App> for Order {
    /// A problem, or a redirect to the sign-in page: a session can end while its user reads.
    type Rejection = Response;

    async fn from_request(request: Request, app: &App) -> Result<Self, Response> {
        let (Path(id), sent) =
            <(Path<String>, Sent) as FromRequest<App>>::from_request(request, app).await?;
        let Some(caller) = sent.visitor.caller.clone() else {
            return Err(sign_in_first(&format!("/bookings/{id}")));
        };
        let booking = access::own_booking(app, &id, &caller).await;
        let booking = booking.map_err(IntoResponse::into_response)?.value;
        Ok(Self { booking, caller, sent })
    }
}

impl Order {
    pub(super) fn path(&self) -> String {
        format!("/bookings/{}", self.booking.id)
    }

    /// Redirects to the booking after a success, or shows the booking with the refusal.
    pub(super) async fn answer<T>(
        &self,
        app: &App,
        done: Result<T, Problem>,
    ) -> Result<Response, Problem> {
        let Err(problem) = done else { return Ok(go_to(&self.path())) };
        let (visitor, id) = (&self.sent.visitor, self.booking.id.to_string());
        let page = render(app, visitor, &self.caller, &id, Some(&Notice::from(&problem))).await;
        // If the booking can't be read now, the first problem is the one to show: the request may have been carried
        // out.
        page.or(Err(problem))
    }
}
