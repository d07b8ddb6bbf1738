//! Pages that links in letters lead to: to verify an address, or to set a new password.
//!
//! Opening a link changes nothing: programs that look into mail open links too. A button does.

use api_app::app::App;
use api_app::auth::emails;
use api_app::http::IdempotencyKey;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_proto::ErrorCode;

use crate::frame::{self, Notice};
use crate::redirects::next_path;
use crate::visitor::{Sent, Visitor};

fn done(visitor: &Visitor, title: &str, words: &str, next: &str) -> Response {
    let content = html! {
        p { (words) }
        p { a href={ "/sign-in?next=" (encode(next)) } { (t!("Sign in")) } }
    };
    frame::page(visitor, StatusCode::OK, title, &frame::card(title, &content))
}

/// Returns the form again, with the refusal above it.
pub(crate) fn refused(
    visitor: &Visitor,
    problem: &Problem,
    title: &str,
    form: &Markup,
) -> Response {
    let notice = Notice::from(problem);
    let content = html! { (frame::notice(&notice.words)) (form) };
    frame::page(visitor, notice.status, title, &content)
}

/// Asks for the account's password, unless the visitor is signed in to it.
fn verify_content(visitor: &Visitor, token: &str, is_signed_in: bool) -> Markup {
    let content = html! {
        p {
            (t!("Confirm your email address only if you opened the account yourself. Tickets that friends send to \
                 this address then go to that account."))
        }
        form.stack method="post" action="/verify-email" {
            (frame::form_token(visitor))
            input type="hidden" name="token" value=(token);
            @if !is_signed_in {
                label { (t!("Password of the account"))
                    input type="password" name="password" required autocomplete="current-password"; }
            }
            button.main type="submit" { (t!("Yes, confirm my address")) }
        }
        p.small {
            (t!("It was not you, or you don't know the password? "))
            a href="/forgotten-password" { (t!("Set a new one")) }
            (t!(". That signs everybody else out of the account."))
        }
    };
    frame::card(t!("Did you open an account here?"), &content)
}

fn is_signed_in(visitor: &Visitor, token: &str) -> bool {
    let user = visitor.caller.as_ref().map(|caller| caller.user);
    user.is_some() && user == emails::user_of_token(token)
}

pub(crate) async fn verify_form(visitor: Visitor, query: Query) -> Response {
    let token = query.get("token").unwrap_or("");
    let content = verify_content(&visitor, token, is_signed_in(&visitor, token));
    frame::page(&visitor, StatusCode::OK, t!("Your address"), &content)
}

pub(crate) async fn verify(State(app): State<App>, sent: Sent) -> Response {
    let (token, visitor) = (sent.get("token"), &sent.visitor);
    let verified =
        emails::verify_as_holder(&app, token, visitor.caller.as_ref(), sent.password()).await;
    let title = t!("Your address");
    match verified {
        Ok(()) => done(visitor, title, t!("Thank you. Your address is confirmed."), "/"),
        Err(problem) => {
            // The session may have ended since the page was shown.
            let asks = problem.code() == ErrorCode::NotAllowed;
            let content = verify_content(visitor, token, !asks && is_signed_in(visitor, token));
            refused(visitor, &problem, title, &content)
        }
    }
}

fn forgotten_content(visitor: &Visitor, next: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/forgotten-password" {
            (frame::form_token(visitor))
            input type="hidden" name="next" value=(next);
            label { (t!("Email")) input type="email" name="email" required autocomplete="username"; }
            button.main type="submit" { (t!("Send me a link")) }
        }
    };
    frame::card(t!("Forgotten password"), &content)
}

pub(crate) async fn forgotten_form(visitor: Visitor) -> Response {
    let content = forgotten_content(&visitor, &visitor.here);
    frame::page(&visitor, StatusCode::OK, t!("Forgotten password"), &content)
}

pub(crate) async fn forgotten(State(app): State<App>, sent: Sent) -> Response {
    let (next, title) = (next_path(sent.get("next")), t!("Forgotten password"));
    match emails::send_reset(&app, sent.get("email"), next) {
        Ok(()) => {
            let words = t!("If there is an account with this address, a link is on its way there.");
            done(&sent.visitor, title, words, next)
        }
        Err(problem) => {
            refused(&sent.visitor, &problem, title, &forgotten_content(&sent.visitor, next))
        }
    }
}

fn reset_content(visitor: &Visitor, token: &str, next: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/reset-password" {
            (frame::form_token(visitor))
            input type="hidden" name="token" value=(token);
            input type="hidden" name="next" value=(next);
            label { (t!("Password, at least eight characters"))
                input type="password" name="password" required minlength="8" autocomplete="new-password"; }
            button.main type="submit" { (t!("Set the password")) }
        }
    };
    frame::card(t!("A new password"), &content)
}

pub(crate) async fn reset_form(visitor: Visitor, query: Query) -> Response {
    let next = next_path(query.get("next").unwrap_or("/"));
    let content = reset_content(&visitor, query.get("token").unwrap_or(""), next);
    frame::page(&visitor, StatusCode::OK, t!("A new password"), &content)
}

pub(crate) async fn reset(State(app): State<App>, sent: Sent) -> Response {
    let (token, next) = (sent.get("token"), next_path(sent.get("next")));
    let (request, title) =
        (IdempotencyKey(None).request("", "POST /reset-password"), t!("A new password"));
    match emails::reset(&app, token, sent.password(), &request).await {
        Ok(()) => {
            let words = t!("Your new password is set, and you are signed out everywhere.");
            done(&sent.visitor, title, words, next)
        }
        Err(problem) => {
            refused(&sent.visitor, &problem, title, &reset_content(&sent.visitor, token, next))
        }
    }
}
