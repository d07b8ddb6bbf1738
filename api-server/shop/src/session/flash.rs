//! The outcome of a form, on its way to the page that shows it.
//!
//! Every form is answered by a redirect, so that Back and Reload never send it again. Any server may get the request that
//! follows, so the outcome travels in a signed cookie. It is for one path, and is shown once.

use std::collections::BTreeMap;

use api_app::app::App;
use api_base::query::encode;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use super::redirects::redirect;
use super::visitor::{Cookies, SubmittedForm};

/// The page for an outcome that has no other.
pub(crate) const MESSAGE_PATH: &str = "/message";
const COOKIE: &str = "rowlock_flash";
const SECONDS: u64 = 60;
/// Proxies commonly allow 4 KiB for all headers of a response.
const JSON_BYTES_MAX: usize = 1_800;
const TEXT_BYTES_MAX: usize = 600;

/// The part of the checkout that a message is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Part {
    Page,
    Tickets,
    /// The seats that a subscriber has ticked to give up.
    TickedSeats,
    Promotion,
    Buyer,
    Payment,
    /// A payment that was refused because the order has changed. Its message stands above the places.
    ChangedOrder,
    /// Names the settings that a new hold has lost from the one that it replaces, or the reason for its refusal.
    NewHold,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Flash {
    status: u16,
    /// Empty if the outcome has only values.
    pub(crate) text: String,
    pub(crate) part: Part,
    /// Entries of the form, and anything else that the page needs. Never a password.
    values: BTreeMap<String, String>,
}

impl Flash {
    pub(crate) fn new(status: StatusCode, text: &str) -> Self {
        let text = text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
        Self { status: status.as_u16(), text, part: Part::Page, values: BTreeMap::new() }
    }

    pub(crate) fn success(text: &str) -> Self {
        Self::new(StatusCode::OK, text)
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.status).unwrap_or_default()
    }

    pub(crate) fn in_part(self, part: Part) -> Self {
        Self { part, ..self }
    }

    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        self.values.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Keeps what was entered into these fields. Several values of a field are kept as lines.
    pub(crate) fn keeping(self, form: &SubmittedForm, names: &[&str]) -> Self {
        let sent = names.iter().filter(|name| form.find(name).is_some());
        sent.fold(self, |flash, name| flash.with(name, form.get_all(name).join("\n").trim()))
    }

    pub(crate) fn find(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    pub(crate) fn get(&self, name: &str) -> &str {
        self.find(name).unwrap_or("")
    }

    /// Answers a form with this outcome on the page at `path`. The response has the outcome's status for the metrics,
    /// until `Reader::finish` makes it a redirect.
    pub(crate) fn at(self, path: &str) -> Response {
        (self.status(), axum::Extension(self), redirect(path)).into_response()
    }

    /// Like [`Self::at`], but only redirects if there is nothing to show.
    pub(crate) fn unless_empty(self, path: &str) -> Response {
        if self.text.is_empty() && self.values.is_empty() { redirect(path) } else { self.at(path) }
    }

    /// Answers a form with this outcome on a page of its own, whose button leads to `next`.
    pub(crate) fn on_own_page(self, title: &str, button: &str, next: &str) -> Response {
        self.with("title", title)
            .with("button", button)
            .at(&format!("{MESSAGE_PATH}?next={}", encode(next)))
    }

    /// Sets the cookie for the page at `location`. The longest values are left out until it fits.
    pub(crate) fn store(mut self, app: &App, location: &str, response: &mut Response) {
        let json = loop {
            let json = serde_json::to_vec(&self).expect("texts and numbers are valid JSON");
            let longest = self.values.values().map(String::len).max();
            let Some(longest) = longest.filter(|_| json.len() > JSON_BYTES_MAX) else { break json };
            self.values.retain(|_, value| value.len() < longest);
        };
        let path = location.split_once('?').map_or(location, |(path, _)| path);
        let value = URL_SAFE_NO_PAD.encode(json);
        let signed = format!("{value}.{}", signature(app, path, &value));
        Cookies::of(app).set(response, COOKIE, &signed, Some(SECONDS));
    }

    /// Returns the outcome that waits for the page at `path`.
    pub(crate) fn read(app: &App, headers: &HeaderMap, path: &str) -> Option<Box<Self>> {
        let cookie = Cookies::of(app).get(headers, COOKIE)?;
        let (value, _) =
            cookie.split_once('.').filter(|(value, sent)| *sent == signature(app, path, value))?;
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(value).ok()?).ok()
    }

    pub(crate) fn clear(app: &App, response: &mut Response) {
        Cookies::of(app).set(response, COOKIE, "", Some(0));
    }
}

fn signature(app: &App, path: &str, value: &str) -> String {
    hex::encode(&app.tokens.derive_secret("flash", &[path.as_bytes(), value.as_bytes()])[..16])
}
