//! Shared parts of the pages of the waiting room and the waitlist: how they are shown, and how their forms are read and
//! answered.

use std::sync::Arc;

use api_app::access;
use api_app::app::App;
use api_app::http::{Caller, Path};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::time;
use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use rowlock_client::types::Event;
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

use crate::frame::{self, Next, Notice};
use crate::redirects::sign_in_first;
use crate::visitor::{Sent, Visitor};

/// The content for a visitor who waits, and the time after which it may have changed.
#[derive(Debug)]
pub(crate) struct Told {
    pub(crate) title: &'static str,
    pub(crate) words: Markup,
    pub(crate) after_s: Option<u64>,
}

/// Returns the page of `event` at `path`, with the refusal if it answers a form.
pub(crate) fn page(
    visitor: &Visitor,
    event: &Event,
    path: &str,
    told: &Told,
    refusal: Option<&Problem>,
) -> Response {
    let notice = refusal.map(said);
    let card = html! {
        div.stack.tight {
            h2 { a.quiet href={ "/events/" (event.id) } { (event.spec.name) } }
            p.strong { (time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)) }
            p.soft { (event.spec.venue_name) ", " (event.spec.city) }
        }
        (told.words)
    };
    let content = html! { (frame::told(notice.as_ref())) (frame::card(told.title, &card)) };
    let next = told.after_s.map(|after_s| Next { path, after_s });
    frame::changing_page(visitor, Notice::status_of(notice.as_ref()), told.title, next, &content)
}

/// Words a refusal for these pages, since some details only make sense in the API.
fn said(refusal: &Problem) -> Notice {
    let words = match refusal.code {
        ErrorCode::QueueNotOpen => t!("The waiting room is not open yet."),
        ErrorCode::WaitlistNotNeeded => {
            t!("Such places are on sale now: choose them on the event's page.")
        }
        _ => return Notice::from(refusal),
    };
    Notice { status: refusal.status(), words: words.to_owned() }
}

/// A form of one of these pages, from somebody who is signed in.
#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) event: Arc<Event>,
    pub(crate) caller: Caller,
    pub(crate) sent: Sent,
}

impl FromRequest<App> for Asked {
    /// A problem, or a redirect to the sign-in page: a session can end while its user reads.
    type Rejection = Response;

    async fn from_request(request: Request, app: &App) -> Result<Self, Response> {
        let uri = request.uri().clone();
        let (Path(id), sent) =
            <(Path<String>, Sent) as FromRequest<App>>::from_request(request, app).await?;
        let event = access::cached_visible_event(app, &id, sent.visitor.caller.as_ref()).await;
        let event = event.map_err(IntoResponse::into_response)?;
        let Some(caller) = sent.visitor.caller.clone() else {
            // The path of a form's answer is right below its page.
            let page = uri.path().rsplit_once('/').map_or("/", |(page, _)| page);
            return Err(sign_in_first(page));
        };
        Ok(Self { event, caller, sent })
    }
}

/// Turns a refusal into `None`: there is no such thing.
pub(crate) fn there<T>(found: Result<Answered<T>, Error>) -> Result<Option<Answered<T>>, Problem> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(Error::Refused(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Returns a form for giving something up, in two steps, so that no place is lost by a slip.
pub(crate) fn way_out(
    visitor: &Visitor,
    action: &str,
    name: &str,
    warning: &str,
    button: &str,
) -> Markup {
    html! {
        details {
            summary { (name) }
            form.stack.tight method="post" action=(action) {
                (frame::form_token(visitor))
                p { (warning) }
                div { button type="submit" { (button) } }
            }
        }
    }
}
