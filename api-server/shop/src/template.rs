//! The page template: head, header and footer, and components that many pages share.

use api_base::i18n::{self, Language, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::time;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

use crate::visitor::{FORM_TOKEN, Visitor};
use crate::web;

/// A countdown shorter than this many seconds shows its end time without the date.
const SOON_S: u64 = 12 * 60 * 60;

/// A countdown shorter than this many seconds shows its end time only if scripts are off.
const SHORT_S: u64 = 60 * 60;

/// The path that a self-refreshing page loads next, and the delay before it does.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refresh<'a> {
    pub(crate) path: &'a str,
    pub(crate) after_s: u64,
}

/// A message to show above a page, and the status of that page.
#[derive(Clone, Debug)]
pub(crate) struct Notice {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl From<&Problem> for Notice {
    fn from(problem: &Problem) -> Self {
        let text = i18n::refusal(problem.code, &problem.detail);
        Self { status: problem.status(), text }
    }
}

impl Notice {
    pub(crate) fn status_of(notice: Option<&Self>) -> StatusCode {
        notice.map_or(StatusCode::OK, |notice| notice.status)
    }
}

/// Renders the HTML document. `here` is the path to return to after a change of language.
fn render_document(
    title: &str,
    next: Option<Refresh<'_>>,
    header: &Markup,
    here: Option<&str>,
    content: &Markup,
) -> Markup {
    let links = web::Links::current();
    html! {
        (DOCTYPE)
        html lang=(Language::current().tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Rowlock" }
                link rel="stylesheet" href=(links.to("shared/rowlock.css"));
                link rel="stylesheet" href=(links.to("shop/shop.css"));
                link rel="icon" type="image/svg+xml" href=(links.to("shared/icon.svg"));
                script type="module" src=(links.to("shop/page.js")) {}
                // The browser refreshes by itself only if scripts are off. Otherwise the script
                // checks for changes before it reloads.
                @if let Some(Refresh { path, after_s }) = next {
                    noscript { meta http-equiv="refresh" content={ (after_s) ";url=" (path) }; }
                }
            }
            body {
                a.skip href="#main" { (t!("Skip to content")) }
                header.top {
                    a.brand href="/" {
                        img src=(links.to("shared/icon.svg")) alt="" width="26" height="26";
                        span { "Rowlock" }
                    }
                    nav aria-label=(t!("Account")) { (header) }
                }
                main.page #main data-next=[next.map(|next| next.path)] data-after=[next.map(|next| next.after_s)] {
                    (content)
                }
                footer.foot {
                    @if let Some(here) = here {
                        @for language in Language::ALL.into_iter().filter(|it| *it != Language::current()) {
                            a href={ "/language/" (language.tag()) "?next=" (encode(here)) }
                                lang=(language.tag()) hreflang=(language.tag()) rel="nofollow" { (language.name()) }
                        }
                    }
                    a href="/find-booking" { (t!("Find your booking")) }
                    a href="/reference" { (t!("Developers")) }
                }
            }
        }
    }
}

/// Renders a page for `visitor`.
pub(crate) fn page(
    visitor: &Visitor,
    status: StatusCode,
    title: &str,
    content: &Markup,
) -> Response {
    refreshing_page(visitor, status, title, None, content)
}

/// Like `page`, but the browser loads `next` after a delay.
pub(crate) fn refreshing_page(
    visitor: &Visitor,
    status: StatusCode,
    title: &str,
    next: Option<Refresh<'_>>,
    content: &Markup,
) -> Response {
    let held = visitor.held.map(|(booking, _)| format!("/bookings/{booking}"));
    let held = held.filter(|held| *held != visitor.here);
    let account = html! {
        @if let Some(held) = held { a.held href=(held) { (t!("Your seats")) } }
        @match &visitor.account {
            Some(_) => {
                a href="/bookings" { (t!("My tickets")) }
                form method="post" action="/sign-out" {
                    (form_token_field(visitor))
                    button.text type="submit" { (t!("Sign out")) }
                }
            }
            None => {
                @let next = encode(&visitor.here);
                a href={ "/sign-in?next=" (next) } { (t!("Sign in")) }
                a href={ "/register?next=" (next) } { (t!("Register")) }
            }
        }
    };
    let document = render_document(title, next, &account, Some(&visitor.here), content);
    visitor.with_csrf_cookie((status, document).into_response())
}

/// Renders a titled card, the usual container of a form.
pub(crate) fn card(title: &str, content: &Markup) -> Markup {
    html! {
        section.card.narrow.stack {
            h1 { (title) }
            (content)
        }
    }
}

pub(crate) fn form_token_field(visitor: &Visitor) -> Markup {
    html! { input type="hidden" name=(FORM_TOKEN) value=(visitor.form_token); }
}

/// Renders a hidden field that identifies one submission of a form, so that a form that is sent
/// twice is carried out once.
pub(crate) fn nonce_field() -> Markup {
    html! { input type="hidden" name="nonce" value=(format_nonce(rand::random())); }
}

/// Formats a nonce in hex, with a leading letter. Without the letter, one nonce in 18,000 would consist only of digits
/// and could be rejected as a card number.
fn format_nonce(random: [u8; 8]) -> String {
    format!("n{}", hex::encode(random))
}

/// Renders a countdown and its end time in `zone`. At zero the browser loads the path `then`
/// instead of reloading, because reloading the response to a form would submit the form again.
pub(crate) fn countdown(until_ms: u64, zone: &str, left_s: u64, then: &str) -> Markup {
    let format_time = if left_s < SOON_S { time::display_time } else { time::display };
    let until = t!(" (until {0})", format_time(until_ms, zone));
    html! {
        strong.number #countdown data-then=(then) {
            (left_s / 60) ":" (format!("{:02}", left_s % 60))
        }
        (t!(" minutes"))
        // A short countdown shows its end time only if scripts are off, because then it doesn't count down.
        @if left_s < SHORT_S { noscript { (until) } } @else { (until) }
    }
}

/// Renders the marker of an optional field.
pub(crate) fn optional_marker() -> Markup {
    html! { span.soft { (t!(" (optional)")) } }
}

/// Renders an error page. The visitor is unknown here, so the link in the header must suit both
/// signed-in and anonymous visitors.
pub(crate) fn error_page(title: &str, detail: &str) -> Markup {
    let content = html! {
        p { (to_sentence(detail)) }
        p { a.button.main href="/" { (t!("All events")) } }
    };
    let header = html! { a href="/bookings" { (t!("My tickets")) } };
    render_document(title, None, &header, None, &card(title, &content))
}

/// Renders a warning for the top of a page.
pub(crate) fn notice(text: &str) -> Markup {
    html! { p.notice.warn.above role="alert" { (to_sentence(text)) } }
}

/// Renders the notice, if there is one.
pub(crate) fn optional_notice(notice: Option<&Notice>) -> Markup {
    html! { @if let Some(notice) = notice { (self::notice(&notice.text)) } }
}

/// Turns an error detail into a sentence, with a capital letter and a full stop.
fn to_sentence(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().map(|character| character.to_uppercase().to_string());
    let end = if text.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{}{}{end}", first.unwrap_or_default(), chars.as_str())
}

#[cfg(test)]
mod tests {
    use api_app::http::card_in_text;

    use super::*;

    #[test]
    fn nonce_is_never_mistaken_for_a_card_number() {
        let random = [0x42; 8];
        assert!(card_in_text(&hex::encode(random)));
        assert!(!card_in_text(&format_nonce(random)));
    }
}
