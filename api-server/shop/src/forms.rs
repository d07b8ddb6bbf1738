//! Checks that pages about bookings begin with: the visitor, and their right to act on the booking.

use api_app::access;
use api_app::app::App;
use api_app::http::{Caller, Path};
use api_base::problem::Problem;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use rowlock_client::types::Booking;

use crate::booking_page::render;
use crate::frame::Notice;
use crate::redirects::{go_to, sign_in_first};
use crate::visitor::{Sent, Visitor};

/// A visitor who is signed in or has a booking. All others have to sign in first, and come back.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) visitor: Visitor,
    pub(crate) caller: Caller,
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
pub(crate) struct Order {
    pub(crate) booking: Booking,
    pub(crate) caller: Caller,
    pub(crate) sent: Sent,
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
    pub(crate) fn path(&self) -> String {
        format!("/bookings/{}", self.booking.id)
    }

    /// Redirects to the booking after a success, or shows the booking with the refusal.
    pub(crate) async fn answer<T>(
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
