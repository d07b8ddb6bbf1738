//! Pages for the links in emails: verifying an address and resetting a password.
//!
//! Opening a link changes nothing, because mail scanners open links too. The user has to press a
//! button.

use api_app::app::App;
use api_app::auth::emails;
use api_app::auth::password_reset;
use api_app::notify::lookups;
use api_base::i18n::t;
use api_base::query::{Query, encode};
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};

use crate::layout::template::{self, Notice};
use crate::session::flash::Flash;
use crate::session::redirects::safe_next_path;
use crate::session::visitor::{SubmittedForm, Visitor};

fn success(title: &str, text: &str, next: &str) -> Response {
    Flash::success(text).on_own_page(
        title,
        t!("Sign in"),
        &format!("/sign-in?next={}", encode(next)),
    )
}

/// Renders the form that verifies an address. It asks for the account's password, unless the
/// visitor is signed in to that account.
fn verify_form_content(visitor: &Visitor, token: &str, is_signed_in: bool) -> Markup {
    let content = html! {
        p {
            (t!("Confirm your email address only if you opened the account yourself. Tickets that friends send to \
                 this address then go to that account."))
        }
        form.stack method="post" action="/verify-email" {
            (template::form_token_field(visitor))
            input type="hidden" name="token" value=(token);
            @if !is_signed_in {
                label { (t!("Password of the account"))
                    input type="password" name="password" required autocomplete="current-password"; }
            }
            button.main type="submit" { (t!("Yes, confirm my address")) }
        }
        p.small {
            (t!("If this wasn't you, or you don't know the password, "))
            a href="/forgotten-password" { (t!("reset the password here")) }
            (t!(". That signs everybody else out of the account."))
        }
    };
    template::card(t!("Did you open an account here?"), &content)
}

fn is_signed_in(visitor: &Visitor, token: &str) -> bool {
    let user = visitor.caller.as_ref().map(|caller| caller.user);
    user.is_some() && user == emails::user_of_token(token)
}

pub(crate) async fn verify_form(_: App, visitor: Visitor, query: Query) -> Response {
    let token = query.get("token").unwrap_or("");
    let content = verify_form_content(&visitor, token, is_signed_in(&visitor, token));
    template::page(&visitor, StatusCode::OK, t!("Your address"), &content)
}

pub(crate) async fn verify(app: App, form_data: SubmittedForm) -> Response {
    let (token, visitor) = (form_data.get("token"), &form_data.visitor);
    let verified =
        emails::verify_as_holder(&app, token, visitor.caller.as_ref(), form_data.password()).await;
    let title = t!("Your address");
    match verified {
        Ok(()) => success(title, t!("Thank you. Your address is confirmed."), "/"),
        Err(problem) => {
            Notice::from(&problem).flash().at(&format!("/verify-email?token={}", encode(token)))
        }
    }
}

fn forgotten_form_content(visitor: &Visitor, next: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/forgotten-password" {
            (template::form_token_field(visitor))
            input type="hidden" name="next" value=(next);
            label { (t!("Email")) input type="email" name="email" required autocomplete="username"; }
            button.main type="submit" { (t!("Send me a link")) }
        }
    };
    template::card(t!("Forgotten password"), &content)
}

pub(crate) async fn forgotten_form(_: App, visitor: Visitor) -> Response {
    let content = forgotten_form_content(&visitor, &visitor.here);
    template::page(&visitor, StatusCode::OK, t!("Forgotten password"), &content)
}

pub(crate) async fn request_reset(app: App, form_data: SubmittedForm) -> Response {
    let (next, title) = (safe_next_path(form_data.get("next")), t!("Forgotten password"));
    match lookups::request_reset(&app, form_data.get("email"), next).await {
        Ok(()) => {
            let text = t!("If there is an account with this address, a link is on its way there.");
            success(title, text, next)
        }
        Err(problem) => {
            Notice::from(&problem).flash().at(&format!("/forgotten-password?next={}", encode(next)))
        }
    }
}

fn reset_form_content(visitor: &Visitor, token: &str, next: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/reset-password" {
            (template::form_token_field(visitor))
            input type="hidden" name="token" value=(token);
            input type="hidden" name="next" value=(next);
            label { (t!("Password, at least eight characters"))
                input type="password" name="password" required minlength="8" autocomplete="new-password"; }
            button.main type="submit" { (t!("Set the password")) }
        }
    };
    template::card(t!("A new password"), &content)
}

pub(crate) async fn reset_form(_: App, visitor: Visitor, query: Query) -> Response {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let content = reset_form_content(&visitor, query.get("token").unwrap_or(""), next);
    template::page(&visitor, StatusCode::OK, t!("A new password"), &content)
}

pub(crate) async fn reset(app: App, form_data: SubmittedForm) -> Response {
    let (token, next) = (form_data.get("token"), safe_next_path(form_data.get("next")));
    let title = t!("A new password");
    match password_reset::reset(&app, token, form_data.password(), &form_data.request).await {
        Ok(()) => {
            let text = t!("Your new password is set, and you are signed out everywhere.");
            success(title, text, next)
        }
        Err(problem) => {
            let page = format!("/reset-password?token={}&next={}", encode(token), encode(next));
            Notice::from(&problem).flash().at(&page)
        }
    }
}
