//! Signing in and out, and registering.

use api_app::accounts::{self, Registration};
use api_app::app::App;
use api_app::auth::sessions::{self, Session};
use api_app::http::{Caller, IdempotencyKey};
use api_base::i18n::t;
use api_base::query::{Query, encode};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};

use crate::email_links::form_with_error;
use crate::redirects::{redirect, safe_next_path};
use crate::visitor::{SubmittedForm, Visitor};
use crate::{selection, template};

pub(crate) async fn sign_in_form(visitor: Visitor, query: Query) -> Response {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let content = sign_in_content(&visitor, next, "");
    template::page(&visitor, StatusCode::OK, t!("Sign in"), &content)
}

fn sign_in_content(visitor: &Visitor, next: &str, email: &str) -> Markup {
    let content = html! {
        form.stack method="post" action="/sign-in" {
            (template::form_token_field(visitor))
            input type="hidden" name="next" value=(next);
            label { (t!("Email")) input type="email" name="email" required autocomplete="username" value=(email); }
            label { (t!("Password")) input type="password" name="password" required autocomplete="current-password"; }
            button.main type="submit" { (t!("Sign in")) }
        }
        div.stack.tight {
            p { a href={ "/forgotten-password?next=" (encode(next)) } { (t!("Forgotten your password?")) } }
            p { (t!("New here? ")) a href={ "/register?next=" (encode(next)) } { (t!("Register")) } }
            p { (t!("Bought without an account? ")) a href="/find-booking" { (t!("Find your booking")) } }
        }
    };
    template::card(t!("Sign in"), &content)
}

pub(crate) async fn sign_in(State(app): State<App>, form_data: SubmittedForm) -> Response {
    let (next, email) = (safe_next_path(form_data.get("next")), form_data.get("email"));
    match accounts::sign_in(&app, email, form_data.password(), &IdempotencyKey(None)).await {
        Ok(session) => finish_sign_in(&app, &form_data.visitor, &session, next).await,
        Err(problem) => {
            let form = sign_in_content(&form_data.visitor, next, email);
            form_with_error(&form_data.visitor, &problem, t!("Sign in"), &form)
        }
    }
}

pub(crate) async fn register_form(visitor: Visitor, query: Query) -> Response {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let content = register_content(&visitor, next, ["", "", ""]);
    template::page(&visitor, StatusCode::OK, t!("Register"), &content)
}

fn register_content(visitor: &Visitor, next: &str, [first, last, email]: [&str; 3]) -> Markup {
    let content = html! {
        form.stack method="post" action="/register" {
            (template::form_token_field(visitor))
            input type="hidden" name="next" value=(next);
            label { (t!("Email")) input type="email" name="email" required autocomplete="username" value=(email); }
            label { (t!("Password, at least eight characters"))
                input type="password" name="password" required minlength="8" autocomplete="new-password"; }
            label { (t!("First name")) (template::optional_marker())
                input name="first_name" autocomplete="given-name" value=(first); }
            label { (t!("Last name")) (template::optional_marker())
                input name="last_name" autocomplete="family-name" value=(last); }
            button.main type="submit" { (t!("Register")) }
        }
        p { (t!("Have an account? ")) a href={ "/sign-in?next=" (encode(next)) } { (t!("Sign in")) } }
    };
    template::card(t!("Register"), &content)
}

pub(crate) async fn register(State(app): State<App>, form_data: SubmittedForm) -> Response {
    let next = safe_next_path(form_data.get("next"));
    let (first, last, email) =
        (form_data.get("first_name"), form_data.get("last_name"), form_data.get("email"));
    let registration = Registration {
        email: email.to_owned(),
        password: form_data.password(),
        first_name: first.to_owned(),
        last_name: last.to_owned(),
        phone: String::new(),
    };
    let request = IdempotencyKey(None).request("", "POST /auth/register");
    match accounts::register(&app, registration, &request).await {
        Ok(session) => finish_sign_in(&app, &form_data.visitor, &session, next).await,
        Err(problem) => {
            let content = register_content(&form_data.visitor, next, [first, last, email]);
            form_with_error(&form_data.visitor, &problem, t!("Register"), &content)
        }
    }
}

async fn finish_sign_in(app: &App, visitor: &Visitor, session: &Session, next: &str) -> Response {
    let next = match app.tokens.verify(&session.access) {
        Ok(token) => {
            selection::path_after_sign_in(app, visitor, &Caller::from_token(token), next).await
        }
        Err(_) => next.to_owned(),
    };
    let mut response = redirect(&next);
    visitor.start_session(&mut response, &session.access);
    response
}

pub(crate) async fn sign_out(State(app): State<App>, form_data: SubmittedForm) -> Response {
    if let Some(caller) = &form_data.visitor.caller
        && let Err(problem) = sessions::end(&app, caller, false).await
    {
        tracing::warn!(code = problem.code().as_str(), "failed to end a session");
    }
    let mut response = form_data.visitor.with_csrf_cookie(redirect("/"));
    form_data.visitor.end_session(&mut response);
    form_data.visitor.clear_hold_cookie(&mut response);
    // Also forget guest bookings, or the next person at this computer would see their tickets.
    form_data.visitor.clear_order_tokens(&mut response);
    response
}
