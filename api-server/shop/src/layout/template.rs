//! The page template: head, header and footer, and components that many pages share.

use api_app::brand::Brand;
use api_app::pictures::{Picture, Poster};
use api_base::i18n::{self, Language, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::time;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use rowlock_client::types::Event;

use crate::layout::theme;
use crate::session::flash::Flash;
use crate::session::visitor::{FORM_TOKEN, SHOWN_TO, Visitor};
use crate::web;

/// Longest description in a link preview.
const DESCRIPTION_CHARS_MAX: usize = 200;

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
    pub(crate) fn of_flash(flash: Option<&Flash>) -> Option<Self> {
        flash
            .filter(|it| !it.text.is_empty())
            .map(|it| Self { status: it.status(), text: it.text.clone() })
    }

    pub(crate) fn flash(&self) -> Flash {
        Flash::new(self.status, &self.text)
    }

    pub(crate) fn status_of(notice: Option<&Self>) -> StatusCode {
        notice.map_or(StatusCode::OK, |notice| notice.status)
    }
}

/// The summary that messengers and search engines show of a link.
#[derive(Debug)]
struct Preview {
    description: String,
    /// Path of the page, without the query.
    path: String,
    poster: Option<Poster>,
}

/// A page's frame: all but its content.
#[derive(Debug, Default)]
pub(crate) struct Page<'a> {
    title: &'a str,
    styles: Vec<&'static str>,
    scripts: Vec<&'static str>,
    next: Option<Refresh<'a>>,
    clock: Option<Markup>,
    preview: Option<Preview>,
}

impl<'a> Page<'a> {
    pub(crate) fn new(title: &'a str) -> Self {
        Self { title, ..Self::default() }
    }

    /// Adds a style sheet of `web/`.
    pub(crate) fn style(mut self, file: &'static str) -> Self {
        self.styles.push(file);
        self
    }

    /// Adds a module of `web/`.
    pub(crate) fn script(mut self, file: &'static str) -> Self {
        self.scripts.push(file);
        self
    }

    pub(crate) fn refresh(self, next: Option<Refresh<'a>>) -> Self {
        Self { next, ..self }
    }

    /// Shows the page's own clock in the header, instead of the link to the reservation.
    pub(crate) fn clock(self, clock: Markup) -> Self {
        Self { clock: Some(clock), ..self }
    }

    pub(crate) fn preview_of(self, event: &Event) -> Self {
        let spec = &event.spec;
        let date = time::display_at_venue(spec.date_ms, &spec.time_zone);
        let description =
            format!("{date} · {}, {}. {}", spec.venue_name, spec.city, spec.description);
        let (path, poster) = (format!("/events/{}", event.id), Poster::of(&spec.image_url));
        Self { preview: Some(Preview { description, path, poster }), ..self }
    }

    pub(crate) fn render(
        mut self,
        visitor: &Visitor,
        status: StatusCode,
        content: &Markup,
    ) -> Response {
        let brand = &visitor.brand;
        let path = visitor.here.split('?').next();
        if visitor.storefront.is_some()
            && path.is_some_and(|it| it == "/" || it == brand.home_path())
        {
            let description =
                if brand.about.is_empty() { t!("Tickets for our events") } else { &brand.about };
            let path = if brand.host.is_empty() { brand.home_path() } else { "/".to_owned() };
            self.preview =
                Some(Preview { description: description.to_owned(), path, poster: None });
        }
        let held = visitor.held.iter().find(|it| it.left_s() > 0).filter(|_| self.clock.is_none());
        if held.is_some() {
            self.scripts.push("shop/reserved.js");
        }
        let header = html! {
            @if let Some(clock) = &self.clock { div.held { (clock) } }
            @if let Some(held) = held {
                a.held href={ "/bookings/" (held.booking) } {
                    @let left_s = held.left_s();
                    (t!("Reserved")) " " strong.number data-left=(left_s) { (left_s / 60) ":" (format!("{:02}", left_s % 60)) }
                }
            }
            nav aria-label=(t!("Account")) {
                a href=(visitor.in_shop("/bookings")) { (t!("My tickets")) }
                @if visitor.account.is_some() {
                    a href=(visitor.in_shop("/account")) { (t!("Account")) }
                    form method="post" action="/sign-out" {
                        (form_token_field(visitor))
                        button.text type="submit" { (t!("Sign out")) }
                    }
                } @else {
                    a href={ "/sign-in?next=" (encode(&visitor.here)) } { (t!("Sign in")) }
                }
            }
        };
        let document = self.document(Some(visitor), brand, &header, content);
        let status = visitor.flash.as_ref().map_or(status, |flash| flash.status());
        visitor.with_csrf_cookie((status, document).into_response())
    }

    fn document(
        &self,
        visitor: Option<&Visitor>,
        brand: &Brand,
        header: &Markup,
        content: &Markup,
    ) -> Markup {
        let links = web::Links::current();
        let own_icon = brand.organisation.is_none().then(|| links.to("shared/icon.svg"));
        let (next, colours) = (self.next, theme::css(brand));
        html! {
            (DOCTYPE)
            html lang=(Language::current().tag()) {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.title) @if self.title != brand.name { " · " (brand.name) } }
                    @if let Some(preview) = &self.preview { (preview.render(self.title, brand)) }
                    @for file in ["shared/rowlock.css", "shop/shop.css"].iter().chain(&self.styles) {
                        link rel="stylesheet" href=(links.to(file));
                    }
                    @if !colours.is_empty() { style { (PreEscaped(&colours)) } }
                    @if let Some(colour) = brand.header_colour { meta name="theme-color" content=(colour); }
                    link rel="icon" href=(own_icon.clone().unwrap_or_else(|| theme::icon(brand)));
                    @for file in ["shop/page.js"].iter().chain(&self.scripts) {
                        script type="module" src=(links.to(file)) {}
                    }
                    // The browser refreshes by itself only if scripts are off. Otherwise the script
                    // checks for changes before it reloads.
                    @if let Some(Refresh { path, after_s }) = next {
                        noscript { meta http-equiv="refresh" content={ (after_s) ";url=" (path) }; }
                    }
                }
                body {
                    a.skip href="#main" { (t!("Skip to content")) }
                    header.top {
                        a.brand href=(visitor.map_or_else(|| "/".to_owned(), Visitor::home)) {
                            @if let Some(icon) = &own_icon { img src=(icon) alt="" width="26" height="26"; }
                            @if let Some(logo) = &brand.logo {
                                img.logo src=(logo.path()) alt="" width=(logo.width) height=(logo.height);
                            }
                            // A wide logo has the name in it.
                            span.unseen[brand.logo.as_ref().is_some_and(|it| it.width > 2 * it.height)] { (brand.name) }
                        }
                        (header)
                    }
                    main.page #main data-next=[next.map(|next| next.path)] data-after=[next.map(|next| next.after_s)] {
                        (optional_notice(Notice::of_flash(visitor.and_then(|it| it.flash.as_deref())).as_ref()))
                        (content)
                    }
                    (footer(visitor, brand))
                }
            }
        }
    }
}

impl Preview {
    fn render(&self, title: &str, brand: &Brand) -> Markup {
        let words = self.description.split_whitespace().collect::<Vec<_>>().join(" ");
        let description = match words.char_indices().nth(DESCRIPTION_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &words[..end]),
            None => words,
        };
        let url = format!("{}{}", brand.base_url, self.path);
        let uploaded = |it: &Picture| {
            (format!("{}{}", brand.base_url, it.path()), Some((it.width, it.height)))
        };
        let image = match &self.poster {
            Some(Poster::Uploaded(picture)) => Some(uploaded(picture)),
            Some(Poster::Elsewhere(url)) => Some((url.clone(), None)),
            None => brand.logo.as_ref().map(uploaded),
        };
        html! {
            meta name="description" content=(description);
            link rel="canonical" href=(url);
            meta property="og:type" content="website";
            meta property="og:site_name" content=(brand.name);
            meta property="og:title" content=(title);
            meta property="og:description" content=(description);
            meta property="og:url" content=(url);
            @if let Some((image, size)) = image {
                meta property="og:image" content=(image);
                @if let Some((width, height)) = size {
                    meta property="og:image:width" content=(width);
                    meta property="og:image:height" content=(height);
                }
            }
            meta name="twitter:card" content=(if self.poster.is_some() { "summary_large_image" } else { "summary" });
        }
    }
}

fn footer(visitor: Option<&Visitor>, brand: &Brand) -> Markup {
    use api_app::brand::Notice::{Accessibility, Privacy, Withdrawal};
    html! {
        footer.foot {
            @if let Some(visitor) = visitor {
                @for language in Language::ALL.into_iter().filter(|it| *it != Language::current()) {
                    a href={ "/language/" (language.tag()) "?next=" (encode(&visitor.here)) }
                        lang=(language.tag()) hreflang=(language.tag()) rel="nofollow" { (language.name()) }
                }
            }
            a href=(visitor.map_or_else(|| "/find-booking".to_owned(), |it| it.in_shop("/find-booking"))) { (t!("Find your order")) }
            @for notice in [Privacy, Withdrawal, Accessibility] {
                a href=(brand.notice_path(notice)) { (notice.title()) }
            }
            @if brand.organisation.is_none() {
                a href="/reference" { (t!("Developers")) }
            } @else if visitor.is_some_and(|visitor| visitor.at_host.is_none()) {
                a href="/" { (t!("All events")) }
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
    Page::new(title).render(visitor, status, content)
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
    html! {
        input type="hidden" name=(FORM_TOKEN) value=(visitor.form_token);
        @if let Some(account) = &visitor.account { input type="hidden" name=(SHOWN_TO) value=(account.user); }
    }
}

/// Renders a hidden field that identifies one submission of a form, so that a form that is sent
/// twice is carried out once.
pub(crate) fn nonce_field() -> Markup {
    html! { input type="hidden" name="nonce" value=(format_nonce(rand::random())); }
}

/// Formats a nonce in hex, with a leading letter. Without the letter, one nonce in 18,000 would consist only of digits
/// and could be rejected as a card number.
pub fn format_nonce(random: [u8; 8]) -> String {
    format!("n{}", hex::encode(random))
}

/// Renders a countdown and its end time in `zone`. At zero the browser loads the path `then`.
pub(crate) fn countdown(until_ms: u64, zone: &str, left_s: u64, then: &str) -> Markup {
    let format_time = if left_s < SOON_S { time::display_time } else { time::display };
    let until = t!(" (until {0})", format_time(until_ms, zone));
    html! {
        strong.number #countdown data-then=(then) { (clock_digits(left_s)) }
        // A short countdown shows its end time only if scripts are off, because then it doesn't count down.
        @if left_s < SHORT_S { noscript { (until) } } @else { (until) }
    }
}

/// Formats a time that is left as `9:58`, or as `2:09:58` from an hour on.
pub(crate) fn clock_digits(left_s: u64) -> String {
    match left_s / 3_600 {
        0 => format!("{}:{:02}", left_s / 60, left_s % 60),
        hours => format!("{hours}:{:02}:{:02}", left_s / 60 % 60, left_s % 60),
    }
}

/// Renders the marker of an optional field.
pub(crate) fn optional_marker() -> Markup {
    html! { span.soft { (t!(" (optional)")) } }
}

/// Renders an error page. The visitor is unknown here, so the link in the header must suit both
/// signed-in and anonymous visitors.
pub(crate) fn error_page(brand: &Brand, title: &str, detail: &str) -> Markup {
    let content = html! {
        p { (to_sentence(detail)) }
        p { a.button.main href="/" { (t!("All events")) } }
    };
    let header =
        html! { nav aria-label=(t!("Account")) { a href="/bookings" { (t!("My tickets")) } } };
    Page::new(title).document(None, brand, &header, &card(title, &content))
}

/// Renders a warning for the top of a page.
pub(crate) fn notice(text: &str) -> Markup {
    html! { p.notice.warn.above role="alert" { (to_sentence(text)) } }
}

/// Renders the notice, if there is one.
pub(crate) fn optional_notice(notice: Option<&Notice>) -> Markup {
    html! { @if let Some(notice) = notice { (self::notice(&notice.text)) } }
}

/// Renders the form again, with the error above it.
pub(crate) fn form_with_error(
    visitor: &Visitor,
    problem: &Problem,
    title: &str,
    form: &Markup,
) -> Response {
    let refusal = Notice::from(problem);
    let content = html! { (notice(&refusal.text)) (form) };
    page(visitor, refusal.status, title, &content)
}

/// Turns an error detail into a sentence, with a capital letter and a full stop.
pub(crate) fn to_sentence(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().map(|character| character.to_uppercase().to_string());
    let end = if text.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{}{}{end}", first.unwrap_or_default(), chars.as_str())
}
