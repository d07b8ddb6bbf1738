//! Translates texts into the language of their reader.
//!
//! English texts are in the code, and are the keys of their translations: `t!("{0} of {1} left", left, total)`.
//! Translations are in `german.json`; those that scripts need too are in `shop/web/shared/german.json`. Tests read the
//! code, and fail if a text has no translation, or is in a page without `t!`.
//!
//! Owns: the choice of each reader's language. Must not: translate texts that users wrote.

use std::collections::HashMap;
use std::fmt::{Display, Write as _};
use std::sync::LazyLock;

use axum::http::{HeaderMap, header};
use rowlock_client::types::Event;
use rowlock_proto::ErrorCode;

/// Cookie with the language that the user chose. Scripts read it too.
pub const COOKIE: &str = "rowlock_language";

tokio::task_local! {
    /// `None` if the request asks for no language.
    static CURRENT: Option<Language>;
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Language {
    #[default]
    English,
    German,
}

/// German texts. Missing ones stay English.
static GERMAN: LazyLock<HashMap<String, String>> = LazyLock::new(|| {
    let files = [include_str!("german.json"), include_str!("../../../shop/web/shared/german.json")];
    let tables = files.map(serde_json::from_str::<HashMap<_, _>>);
    tables.into_iter().flat_map(|table| table.expect("a test reads the tables")).collect()
});

impl Language {
    pub const ALL: [Self; 2] = [Self::English, Self::German];

    /// Returns the language's tag in HTTP and HTML.
    pub const fn tag(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::German => "de",
        }
    }

    /// Returns the language's own name for itself.
    pub const fn name(self) -> &'static str {
        match self {
            Self::English => "English",
            Self::German => "Deutsch",
        }
    }

    /// Parses a language tag and ignores its region: `de-AT` is German.
    pub fn parse(tag: &str) -> Option<Self> {
        let main = tag.trim().split(['-', ';']).next()?;
        Self::ALL.into_iter().find(|it| it.tag().eq_ignore_ascii_case(main))
    }

    /// Returns the language from the language cookie, or else from the `Accept-Language` header. Those who ask only for
    /// other languages get English. Returns `None` if the request names no language, as programs usually don't.
    pub fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let lines = |name| headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
        let cookies = lines(header::COOKIE).flat_map(|line| line.split(';'));
        let chosen = cookies.filter_map(|it| it.trim().strip_prefix(COOKIE)?.strip_prefix('='));
        let asked = || lines(header::ACCEPT_LANGUAGE).flat_map(|line| line.split(','));
        let names_one = || asked().any(|tag| tag.trim().starts_with(char::is_alphabetic));
        chosen.chain(asked()).find_map(Self::parse).or_else(|| names_one().then(Self::default))
    }

    /// Returns the language of the event's venue. `api_app::brand::language::email_language` decides when it is used.
    pub fn of_venue(event: &Event) -> Self {
        const GERMAN: [&str; 5] =
            ["Europe/Berlin", "Europe/Busingen", "Europe/Vaduz", "Europe/Vienna", "Europe/Zurich"];
        if GERMAN.contains(&event.spec.time_zone.as_str()) { Self::German } else { Self::English }
    }

    /// Returns the language of the current task.
    pub fn current() -> Self {
        Self::asked_for().unwrap_or_default()
    }

    /// Like `current`, but returns `None` if the request names no language.
    pub fn asked_for() -> Option<Self> {
        CURRENT.try_with(|language| *language).ok().flatten()
    }

    /// Runs `work` in this language.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        Self::scope_of_request(Some(self), work)
    }

    /// Runs `work` in the language that a request asks for, or else in English.
    pub fn scope_of_request<F: Future>(
        asked_for: Option<Self>,
        work: F,
    ) -> impl Future<Output = F::Output> {
        CURRENT.scope(asked_for, work)
    }

    /// Does the same as [`scope`](Self::scope) for synchronous `work`.
    pub fn sync_scope<T>(self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(Some(self), work)
    }
}

/// Returns the text in the reader's language.
pub fn translate(text: &'static str) -> &'static str {
    lookup(text).unwrap_or(text)
}

fn lookup(text: &str) -> Option<&'static str> {
    match Language::current() {
        Language::English => None,
        Language::German => GERMAN.get(text).map(String::as_str),
    }
}

/// Fills the placeholders `{0}`, `{1}` and so on. Placeholders inside a value are not expanded.
pub fn fill(text: &str, values: &[&dyn Display]) -> String {
    let mut out = String::with_capacity(text.len() + 16 * values.len());
    let mut parts = text.split('{');
    out.push_str(parts.next().unwrap_or(""));
    for part in parts {
        let place = part.split_once('}');
        let value =
            place.and_then(|(place, rest)| Some((values.get(place.parse::<usize>().ok()?)?, rest)));
        match value {
            Some((value, rest)) => {
                write!(out, "{value}{rest}").expect("writing to memory does not fail");
            }
            None => {
                out.push('{');
                out.push_str(part);
            }
        }
    }
    out
}

/// Returns the reason for a refusal in the reader's language. English readers get `detail`, which is the most exact.
/// Others get the translation of `detail` if there is one, or else the general sentence for `code`.
pub fn refusal(code: ErrorCode, detail: &str) -> String {
    let sentence = || lookup(code.as_str()).map(|sentence| fill(sentence, &[&detail]));
    lookup(detail).map(str::to_owned).or_else(sentence).unwrap_or_else(|| detail.to_owned())
}

/// Formats a number with thousands separators: `12,851` in English, `12.851` in German.
pub fn number(value: impl Into<u64>) -> String {
    let digits = value.into().to_string();
    let mark = match Language::current() {
        Language::English => ',',
        Language::German => '.',
    };
    let mut out = String::new();
    for (place, digit) in digits.char_indices() {
        if place > 0 && (digits.len() - place) % 3 == 0 {
            out.push(mark);
        }
        out.push(digit);
    }
    out
}

/// Localises the decimal point: `9.975` stays as it is in English, and becomes `9,975` in German.
pub fn decimal(digits: &str) -> String {
    match Language::current() {
        Language::English => digits.to_owned(),
        Language::German => digits.replace('.', ","),
    }
}

/// Translates a text, and fills the placeholders `{0}`, `{1}` and so on.
#[macro_export]
macro_rules! t {
    ($text:literal) => {
        $crate::i18n::translate($text)
    };
    ($text:literal, $($value:expr),+ $(,)?) => {
        $crate::i18n::fill($crate::i18n::translate($text), &[$(&$value),+])
    };
}

/// Does the same as `t!` for a count, with one text for the singular and one for the plural.
#[macro_export]
macro_rules! many {
    ($count:expr, $one:literal, $others:literal) => {
        match $count {
            1 => $crate::i18n::t!($one, 1),
            count => $crate::i18n::t!($others, count),
        }
    };
}

pub use {many, t};

#[cfg(test)]
mod tests;
