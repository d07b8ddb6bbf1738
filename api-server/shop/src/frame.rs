//! The frame of every page: its head, header and footer, and parts that many pages have.

use api_base::i18n::{self, Language, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::time;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};

use crate::visitor::{FORM_TOKEN, Visitor};
use crate::web;

/// Times closer than this are shown without their day.
const SOON_S: u64 = 12 * 60 * 60;

/// Countdowns shorter than this show minutes only.
const SHORT_S: u64 = 60 * 60;

/// The page that replaces a page which changes by itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Next<'a> {
    pub(crate) path: &'a str,
    pub(crate) after_s: u64,
}

/// A message to show above a page, and the status of that page.
#[derive(Clone, Debug)]
pub(crate) struct Notice {
    pub(crate) status: StatusCode,
    pub(crate) words: String,
}

impl From<&Problem> for Notice {
    fn from(problem: &Problem) -> Self {
        let words = i18n::refusal(problem.code, &problem.detail);
        Self { status: problem.status(), words }
    }
}

impl Notice {
    pub(crate) fn status_of(notice: Option<&Self>) -> StatusCode {
        notice.map_or(StatusCode::OK, |notice| notice.status)
    }
}

/// `here`: the path to return to in another language.
fn document(
    title: &str,
    next: Option<Next<'_>>,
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
                // Only without scripts: a script first checks whether there is another page, and may know a better
                // time.
                @if let Some(Next { path, after_s }) = next {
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

/// A page for `visitor`.
pub(crate) fn page(
    visitor: &Visitor,
    status: StatusCode,
    title: &str,
    content: &Markup,
) -> Response {
    changing_page(visitor, status, title, None, content)
}

/// Like `page`, but another page replaces it after a while.
pub(crate) fn changing_page(
    visitor: &Visitor,
    status: StatusCode,
    title: &str,
    next: Option<Next<'_>>,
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
                    (form_token(visitor))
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
    let document = document(title, next, &account, Some(&visitor.here), content);
    visitor.remember((status, document).into_response())
}

/// A page whose only content is a card, as those of forms are.
pub(crate) fn card(title: &str, content: &Markup) -> Markup {
    html! {
        section.card.narrow.stack {
            h1 { (title) }
            (content)
        }
    }
}

pub(crate) fn form_token(visitor: &Visitor) -> Markup {
    html! { input type="hidden" name=(FORM_TOKEN) value=(visitor.form_token); }
}

/// Identifies one submission of a form, so that a form that is sent twice is carried out once.
pub(crate) fn nonce() -> Markup {
    html! { input type="hidden" name="nonce" value=(nonce_of(rand::random())); }
}

/// Begins with a letter, since one in 18,000 random values is all digits and would pass for a card number.
fn nonce_of(random: [u8; 8]) -> String {
    format!("n{}", hex::encode(random))
}

/// Shows the minutes and seconds left and the end by the clock of a time zone, and names the page to show then. A page
/// that answers a form can't be reloaded itself: that would send the form once more.
pub(crate) fn countdown(until_ms: u64, zone: &str, left_s: u64, then: &str) -> Markup {
    let written = if left_s < SOON_S { time::display_time } else { time::display };
    let until = t!(" (until {0})", written(until_ms, zone));
    html! {
        strong.number #countdown data-then=(then) {
            (left_s / 60) ":" (format!("{:02}", left_s % 60))
        }
        (t!(" minutes"))
        // Visitors who see the minutes run have no use for the time at the venue.
        @if left_s < SHORT_S { noscript { (until) } } @else { (until) }
    }
}

/// Returns the mark after the name of an optional field.
pub(crate) fn optional() -> Markup {
    html! { span.soft { (t!(" (optional)")) } }
}

/// Returns a page that says what went wrong. It doesn't know who is signed in, so its link has to suit everybody.
pub(crate) fn problem(title: &str, detail: &str) -> Markup {
    let content = html! {
        p { (sentence(detail)) }
        p { a.button.main href="/" { (t!("All events")) } }
    };
    let header = html! { a href="/bookings" { (t!("My tickets")) } };
    document(title, None, &header, None, &card(title, &content))
}

/// Returns a message for the top of a page.
pub(crate) fn notice(text: &str) -> Markup {
    html! { p.notice.warn.above role="alert" { (sentence(text)) } }
}

/// Returns the message of a refusal, if there was one.
pub(crate) fn told(notice: Option<&Notice>) -> Markup {
    html! { @if let Some(told) = notice { (self::notice(&told.words)) } }
}

/// Details are written as parts of sentences; pages show them as whole ones.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|letter| letter.to_uppercase().to_string());
    let end = if text.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{}{}{end}", first.unwrap_or_default(), letters.as_str())
}

#[cfg(test)]
mod tests {
    use api_app::http::card_in_text;

    use super::*;

    #[test]
    fn no_nonce_passes_for_a_card_number() {
        let random = [0x42; 8];
        assert!(card_in_text(&hex::encode(random)));
        assert!(!card_in_text(&nonce_of(random)));
    }
}
