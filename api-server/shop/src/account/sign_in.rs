//! Signing in and out, with a password or at an OpenID Connect issuer, and registering.

use api_app::accounts::{self, Registration, issuer_accounts};
use api_app::app::{App, Call};
use api_app::auth::sessions::{self, Session};
use api_app::brand;
use api_app::identity::caller::Caller;
use api_app::tokens::code_flow::SignInAttempt;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use maud::{Markup, html};

use crate::layout::template::{self, Notice, form_with_error};
use crate::selection;
use crate::session::redirects::{redirect, safe_next_path};
use crate::session::visitor::{SubmittedForm, Visitor};

/// The path to which the issuer sends users back. Operators register it there, so it can't change.
pub(crate) const CALLBACK_PATH: &str = "/sign-in/oidc/callback";
const REGISTRATION: [&str; 3] = ["first_name", "last_name", "email"];

pub(crate) async fn sign_in_form(app: App, visitor: Visitor, query: Query) -> Response {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let content = sign_in_content(&app, &visitor, next, visitor.entered("email").unwrap_or(""));
    template::page(&visitor, StatusCode::OK, t!("Sign in"), &content)
}

fn sign_in_content(app: &App, visitor: &Visitor, next: &str, email: &str) -> Markup {
    let content = html! {
        (issuer_button(app, next))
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
            p { (t!("Bought without an account? ")) a href="/find-booking" { (t!("Find your order")) } }
        }
    };
    template::card(t!("Sign in"), &content)
}

pub(crate) async fn sign_in(app: App, form_data: SubmittedForm) -> Response {
    let (next, email) = (safe_next_path(form_data.get("next")), form_data.get("email"));
    match accounts::sign_in(&app, email, form_data.password(), &form_data.request).await {
        Ok(session) => finish_sign_in(&app, &form_data.visitor, &session, next).await,
        Err(problem) => {
            let flash = Notice::from(&problem).flash().keeping(&form_data, &["email"]);
            flash.at(&format!("/sign-in?next={}", encode(next)))
        }
    }
}

/// Renders a link, since the Content-Security-Policy lets no form lead to another site.
fn issuer_button(app: &App, next: &str) -> Markup {
    html! {
        @if let Some(flow) = &app.code_flow {
            a.button href={ "/sign-in/oidc?next=" (encode(next)) } rel="nofollow" { (t!("Continue with {0}", flow.name)) }
            p.or.small.soft { (t!("or with your email address")) }
        }
    }
}

fn sign_in_failed(app: &App, visitor: &Visitor, problem: &Problem, next: &str) -> Response {
    form_with_error(visitor, problem, t!("Sign in"), &sign_in_content(app, visitor, next, ""))
}

/// Returns the callback on the host name that the request was sent to, since only that gets the visitor's cookies.
async fn callback_url(app: &App, headers: &HeaderMap) -> String {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or("");
    let organisation = brand::organisation_at_host(app, host).await;
    app.brand(organisation).await.base_url + CALLBACK_PATH
}

/// Sends the visitor to the issuer.
pub(crate) async fn start_at_issuer(
    app: App,
    visitor: Visitor,
    headers: HeaderMap,
    query: Query,
) -> Result<Response, Problem> {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let attempt = SignInAttempt::new(&app.tokens, &callback_url(&app, &headers).await)?;
    let reauthenticate = visitor.account.is_some() || visitor.has_signed_out(&headers);
    Ok(match issuer_accounts::code_flow(&app)?.authorization_url(&attempt, reauthenticate).await {
        Ok(url) => {
            let mut response = visitor.with_csrf_cookie(redirect(&url));
            visitor.set_sign_in_cookie(&mut response, Some((&attempt.seed, next)));
            response
        }
        Err(problem) => sign_in_failed(&app, &visitor, &problem, next),
    })
}

/// Turns an issuer's form into the usual redirect. Browsers send no cookies with another site's POST, but do with the
/// GET that follows.
pub(crate) async fn relay_answer(app: App, answer: Query) -> Result<Response, Problem> {
    issuer_accounts::code_flow(&app)?;
    let pair = |name| Some(format!("{name}={}", encode(answer.get(name)?)));
    let pairs: Vec<_> =
        ["state", "code", "error", "error_description"].into_iter().filter_map(pair).collect();
    Ok(redirect(&format!("{CALLBACK_PATH}?{}", pairs.join("&"))))
}

/// Receives the visitor whom the issuer sends back.
pub(crate) async fn finish_at_issuer(
    Call { app, request, .. }: Call<()>,
    visitor: Visitor,
    headers: HeaderMap,
    query: Query,
) -> Result<Response, Problem> {
    issuer_accounts::code_flow(&app)?;
    let (seed, next) = visitor.sign_in_cookie(&headers).unwrap_or_default();
    let next = safe_next_path(&next);
    let attempt = SignInAttempt::resume(&app.tokens, &callback_url(&app, &headers).await, &seed)?;
    let session = match query.get("state").zip(query.get("code")) {
        Some((state, code)) => {
            let signed_in = visitor.account.as_ref().map(|it| it.user);
            issuer_accounts::sign_in(&app, &request, &attempt, state, code, signed_in).await
        }
        None => Err(attempt.failure(&query)),
    };
    let mut response = match session {
        Ok(session) => {
            let mut response = finish_sign_in(&app, &visitor, &session, next).await;
            visitor.note_signed_out(&mut response, false);
            response
        }
        Err(problem) => {
            // The page's own links must not lead back to this address.
            let mut visitor = visitor.clone();
            next.clone_into(&mut visitor.here);
            sign_in_failed(&app, &visitor, &problem, next)
        }
    };
    visitor.set_sign_in_cookie(&mut response, None);
    Ok(response)
}

pub(crate) async fn register_form(app: App, visitor: Visitor, query: Query) -> Response {
    let next = safe_next_path(query.get("next").unwrap_or("/"));
    let content = register_content(
        &app,
        &visitor,
        next,
        REGISTRATION.map(|name| visitor.entered(name).unwrap_or("")),
    );
    template::page(&visitor, StatusCode::OK, t!("Register"), &content)
}

fn register_content(
    app: &App,
    visitor: &Visitor,
    next: &str,
    [first, last, email]: [&str; 3],
) -> Markup {
    let content = html! {
        (issuer_button(app, next))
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

pub(crate) async fn register(app: App, form_data: SubmittedForm) -> Response {
    let next = safe_next_path(form_data.get("next"));
    let [first, last, email] = REGISTRATION.map(|name| form_data.get(name));
    let registration = Registration {
        email: email.to_owned(),
        password: form_data.password(),
        first_name: first.to_owned(),
        last_name: last.to_owned(),
        phone: String::new(),
    };
    match accounts::register(&app, registration, &form_data.request).await {
        Ok(session) => finish_sign_in(&app, &form_data.visitor, &session, next).await,
        Err(problem) => {
            let flash = Notice::from(&problem).flash().keeping(&form_data, &REGISTRATION);
            flash.at(&format!("/register?next={}", encode(next)))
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

pub(crate) async fn sign_out(app: App, form_data: SubmittedForm) -> Response {
    if let Some(caller) = &form_data.visitor.caller
        && let Err(problem) = sessions::end(&app, caller, false).await
    {
        tracing::warn!(code = problem.code().as_str(), "failed to end a session");
    }
    let mut response = form_data.visitor.with_csrf_cookie(redirect("/"));
    form_data.visitor.end_session(&mut response);
    if app.code_flow.is_some() {
        form_data.visitor.note_signed_out(&mut response, true);
    }
    form_data.visitor.clear_hold_cookie(&mut response);
    // Also forget guest bookings, or the next person at this computer would see their tickets.
    form_data.visitor.clear_order_tokens(&mut response);
    response
}
