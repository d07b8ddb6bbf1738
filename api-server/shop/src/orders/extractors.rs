//! The forms of a booking: their audience, and the answers to them.

use api_app::access;
use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_http::audience;
use api_http::incoming::Incoming;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, Event};

use crate::checkout::cart::OtherDate;
use crate::checkout::promotion::REFUSED_FIELD;
use crate::checkout::shown;
use crate::layout::feedback::{self, Part};
use crate::layout::shown::Shown;
use crate::session::flash::Flash;
use crate::session::redirects::{redirect, redirect_to_sign_in};
use crate::session::visitor::{SubmittedForm, Visitor};

/// The entries of the payment's form that are stored only when the buyer pays.
const PAYMENT_FIELDS: [&str; 4] = ["email", "name", "address", "method"];

/// A submitted form about a booking, from a visitor who may act on that booking.
#[derive(Debug)]
pub(crate) struct BookingForm {
    pub(crate) booking: Booking,
    pub(crate) ledger: Box<Ledger>,
    /// The booking's event, if it was read with it.
    pub(crate) event: Option<Box<Event>>,
    pub(crate) caller: Caller,
    pub(crate) form_data: SubmittedForm,
}

audience! {
    /// The owner of the booking, with a form. A visitor whose session has ended is sent to the sign-in page.
    pub(crate) OwnerForm: Optional, |incoming| -> Result<(App, BookingForm), Response> {
        let form_data = SubmittedForm::of_page(incoming).await?;
        let caller = form_data.visitor.caller.clone();
        BookingForm::admit(incoming, form_data, caller).await
    }
}

/// An order, and the visitor who owns it.
#[derive(Debug)]
pub(crate) struct OwnOrder {
    pub(crate) order: Answered<StoredOrder>,
    pub(crate) caller: Caller,
    pub(crate) visitor: Visitor,
}

audience! {
    /// The owner of the booking. An unknown visitor is sent to the sign-in page.
    pub(crate) OrderOwner: Optional, |incoming| -> Result<(App, OwnOrder), Response> {
        let mut visitor = Visitor::identify(incoming).await?;
        let caller = visitor.caller.clone().ok_or_else(|| redirect_to_sign_in(&visitor.here))?;
        let found = visitor.find_order(&incoming.app, incoming.parameter("bookingId")).await?;
        let order = access::require_own_order(&incoming.app, found, &caller).await?;
        Ok((incoming.app.clone(), OwnOrder { order, caller, visitor }))
    }
}

impl BookingForm {
    /// Accepts the form if `caller` owns the booking that the path names.
    pub(super) async fn admit(
        incoming: &mut Incoming,
        mut form_data: SubmittedForm,
        caller: Option<Caller>,
    ) -> Result<(App, Self), Response> {
        let id = incoming.parameter("bookingId");
        let caller = caller.ok_or_else(|| redirect_to_sign_in(&format!("/bookings/{id}")))?;
        let found = form_data.visitor.find_order(&incoming.app, id).await?;
        let StoredOrder { booking, ledger, related, .. } =
            access::require_own_order(&incoming.app, found, &caller).await?.value;
        let event = related.map(|it| Box::new(it.event));
        incoming.resolve_booking(booking.id);
        form_data.request = incoming.request(&caller.subject)?;
        Ok((incoming.app.clone(), Self { booking, ledger, event, caller, form_data }))
    }

    pub(crate) fn call(&self, app: &App) -> Call {
        Call {
            app: app.clone(),
            caller: self.caller.clone(),
            request: self.form_data.request.clone(),
        }
    }

    /// Returns the call for another date that the form names.
    pub(crate) fn call_for(&self, app: &App, date: &OtherDate) -> Call {
        Call {
            app: app.clone(),
            caller: date.owner.clone(),
            request: self.form_data.request.for_part(date.hold.id),
        }
    }

    pub(crate) fn path(&self) -> String {
        format!("/bookings/{}", self.booking.id)
    }

    /// Leads to the booking's page, which shows the outcome and what was entered.
    pub(crate) fn show(&self, flash: Flash) -> Response {
        let mut flash = flash.keeping(&self.form_data, &["code"]);
        if flash.find(REFUSED_FIELD).is_none() {
            flash = flash.keeping(&self.form_data, &[REFUSED_FIELD]);
        }
        // Ticks name seats by their position, which means another seat once the places have changed.
        if !shown::places(&self.booking).differs_from(&self.form_data) {
            flash = flash.keeping(&self.form_data, &["drop"]);
        }
        flash.keeping(&self.form_data, &PAYMENT_FIELDS).at(&self.path())
    }

    /// Like [`Self::show`], after the form's code or ticks were applied, so that only the buyer's details are kept.
    pub(crate) fn show_done(&self, flash: Flash) -> Response {
        flash.keeping(&self.form_data, &PAYMENT_FIELDS).unless_empty(&self.path())
    }

    /// Leads to the booking's page. An error stands in the part of the checkout that it is about.
    pub(crate) fn respond<T>(&self, part: Part, done: Result<T, Problem>) -> Response {
        let Err(problem) = done else { return redirect(&self.path()) };
        let explain =
            if part == Part::Payment { feedback::of_payment } else { feedback::of_change };
        self.show(explain(&problem).flash().in_part(part))
    }

    /// Returns the refusal of a form whose page did not show these facts.
    pub(crate) fn refuse_if_stale(&self, now: &Shown) -> Option<Response> {
        now.differs_from(&self.form_data)
            .then(|| self.show(Shown::refusal().in_part(Part::Tickets)))
    }
}
