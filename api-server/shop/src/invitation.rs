//! The page of an invitation into an organisation: signed in with the address that it went to, a button
//! accepts it.

use api_app::app::App;
use api_app::organisations;
use api_base::i18n::t;
use api_base::query::{Query, encode};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};

use crate::email_links::refused;
use crate::forms::Known;
use crate::visitor::{Sent, Visitor};
use crate::{frame, redirects};

fn content(visitor: &Visitor, token: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/join" {
            (frame::form_token(visitor))
            input type="hidden" name="token" value=(token);
            button.main type="submit" { (t!("Accept the invitation")) }
        }
    };
    frame::card(t!("An invitation"), &content)
}

pub(crate) async fn form(Known { visitor, .. }: Known, query: Query) -> Response {
    let content = content(&visitor, query.get("token").unwrap_or(""));
    frame::page(&visitor, StatusCode::OK, t!("An invitation"), &content)
}

pub(crate) async fn accept(State(app): State<App>, sent: Sent) -> Response {
    let (visitor, token) = (&sent.visitor, sent.get("token"));
    let Some(caller) = &visitor.caller else {
        return redirects::sign_in_first(&format!("/join?token={}", encode(token)));
    };
    match organisations::accept(&app, caller, token).await {
        Ok(joined) => {
            let content = html! {
                p { (t!("You are now one of the team of {0}.", joined.value.name)) }
                p { a.button.main href="/desk/" { (t!("Go to the desk")) } }
            };
            let title = t!("Welcome");
            frame::page(visitor, StatusCode::OK, title, &frame::card(title, &content))
        }
        Err(problem) => refused(visitor, &problem, t!("An invitation"), &content(visitor, token)),
    }
}
