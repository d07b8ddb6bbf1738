//! Rendering and form handling shared by the waiting room and waitlist pages.

use std::sync::Arc;

use api_app::access;
use api_app::app::{App, Call};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use api_http::audience;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::Event;
use rowlock_proto::ErrorCode;

use crate::layout::shown::Shown;
use crate::layout::template::{self, Notice, Page, Refresh};
use crate::session::redirects::{redirect, redirect_to_sign_in};
use crate::session::visitor::{SubmittedForm, Visitor};

/// The content of a waiting page, and the seconds after which to refresh it.
#[derive(Debug)]
pub(crate) struct PageContent {
    pub(crate) title: &'static str,
    pub(crate) body: Markup,
    pub(crate) after_s: Option<u64>,
}

/// Renders the waiting room or waitlist page of `event` at `path`.
pub(crate) fn page(
    visitor: &Visitor,
    event: &Event,
    path: &str,
    page_content: &PageContent,
) -> Response {
    let card = html! {
        div.stack.tight {
            h2 { a.quiet href={ "/events/" (event.id) } { (event.spec.name) } }
            p.strong { (time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)) }
            p.soft { (event.spec.venue_name) ", " (event.spec.city) }
        }
        (page_content.body)
    };
    let content = template::card(page_content.title, &card);
    let next = page_content.after_s.map(|after_s| Refresh { path, after_s });
    let page = Page::new(page_content.title).style("shop/checkout.css").refresh(next);
    page.render(visitor, StatusCode::OK, &content)
}

/// Converts a refusal to a notice, replacing details that only make sense in the API.
fn refusal_notice(refusal: &Problem) -> Notice {
    let text = match refusal.code {
        ErrorCode::QueueNotOpen => t!("The waiting room is not open yet."),
        ErrorCode::WaitlistNotNeeded => {
            t!("Such tickets are available now: choose them on the event's page.")
        }
        ErrorCode::NotAllowed => {
            t!("Confirm your email address first: open the link in our email.")
        }
        _ => return Notice::from(refusal),
    };
    Notice { status: refusal.status(), text: text.to_owned() }
}

/// A form that was submitted on the waiting room or waitlist page.
#[derive(Debug)]
pub(crate) struct WaitingForm {
    pub(crate) event: Arc<Event>,
    pub(crate) form_data: SubmittedForm,
}

impl WaitingForm {
    /// Leads back to the page at `path`, which shows the refusal and what was entered.
    pub(crate) fn refuse(&self, path: &str, notice: &Notice) -> Response {
        let fields = ["email", "quantity", "category", "together", "accessible"];
        notice.flash().keeping(&self.form_data, &fields).at(path)
    }

    pub(crate) fn respond<T>(&self, path: &str, done: Result<T, Problem>) -> Response {
        done.map_or_else(|problem| self.refuse(path, &refusal_notice(&problem)), |_| redirect(path))
    }
}

/// A visitor of the waiting room or waitlist page.
#[derive(Debug)]
pub(crate) struct WaitingVisit {
    pub(crate) event: Event,
    pub(crate) visitor: Visitor,
}

audience! {
    /// Any visitor who can see the event.
    pub(crate) WaitingVisitor: Optional, |incoming| -> Result<(App, WaitingVisit), Problem> {
        let visitor = Visitor::identify(incoming).await?;
        let found = access::visible_event(&incoming.app, incoming.parameter("eventId"), visitor.caller.as_ref()).await?;
        access::sold_by::require_page(&incoming.app, found.value.id).await?;
        Ok((incoming.app.clone(), WaitingVisit { event: found.value, visitor }))
    }
}

audience! {
    /// Any visitor with a form, if the event is public.
    pub(crate) GuestForm: Optional, |incoming| -> Result<(App, WaitingForm), Problem> {
        let form_data = SubmittedForm::of_page(incoming).await?;
        let event = access::cached_visible_event(&incoming.app, incoming.parameter("eventId"), None).await?;
        access::sold_by::require_page(&incoming.app, event.id).await?;
        Ok((incoming.app.clone(), WaitingForm { event, form_data }))
    }
}

audience! {
    /// A signed-in user who can see the event, with a form. Others are sent to the sign-in page.
    pub(crate) CustomerForm: Optional, |incoming| -> Result<(Call, WaitingForm), Response> {
        let form_data = SubmittedForm::of_page(incoming).await?;
        let caller = form_data.visitor.caller.clone();
        let id = incoming.parameter("eventId");
        let event = access::cached_visible_event(&incoming.app, id, caller.as_ref()).await?;
        let Some(caller) = caller else {
            // A form's page is the parent of its action path.
            let page = incoming.parts.uri.path().rsplit_once('/').map_or("/", |(page, _)| page);
            return Err(redirect_to_sign_in(page));
        };
        let call = Call { app: incoming.app.clone(), caller, request: form_data.request.clone() };
        Ok((call, WaitingForm { event, form_data }))
    }
}

/// Renders a two-step form for leaving, so that a stray click can't cost the visitor their
/// position.
pub(crate) fn leave_form(
    visitor: &Visitor,
    (action, shown): &(String, Shown),
    name: &str,
    warning: &str,
    button: &str,
) -> Markup {
    html! {
        details {
            summary { (name) }
            form.stack.tight method="post" action=(action) {
                (template::form_token_field(visitor))
                (shown)
                p { (warning) }
                div { button type="submit" { (button) } }
            }
        }
    }
}
