//! Matches promotion and access codes as people type them: case and surrounding whitespace don't count.
//!
//! The cluster compares codes byte by byte. When it doesn't know a code, this module looks for the one that
//! is meant among the event's codes, and the request is sent again with that one.

use std::collections::{BTreeMap, BTreeSet};

use api_app::app::App;
use api_app::http::idempotency::Request;
use api_base::invisible::is_invisible;
use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::terms::AccessCode;
use rowlock_client::types::{EventId, RequestKey};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::late_sales;

/// Access codes per read; the cluster has the same limit.
const PAGE: u32 = 1_000;

/// Folds the case. Upper case comes first, since `ß` becomes `SS` there and nothing in lower case.
fn plain(code: &str) -> String {
    trimmed(code).to_uppercase().to_lowercase()
}

/// Removes whitespace and invisible characters around a code: copied text often has some.
fn trimmed(code: &str) -> &str {
    code.trim_matches(|letter: char| letter.is_whitespace() || is_invisible(letter))
}

/// Finds the code that matches `typed`. If several do, one that still works comes first.
fn meant(typed: &str, codes: impl Iterator<Item = (String, bool)>) -> Option<String> {
    let wanted = plain(typed);
    let same = codes.filter(|(code, _)| plain(code) == wanted);
    same.min_by_key(|&(_, is_over)| is_over).map(|(code, _)| code)
}

/// Finds the promotion whose code matches `typed`, and returns its exact code.
pub(crate) async fn promotion(
    app: &App,
    event: EventId,
    typed: &str,
) -> Result<Option<String>, Error> {
    let promotions = app.inventory.terms(event, 0, 1).await?.value.promotions;
    Ok(meant(typed, promotions.into_iter().map(|(it, _)| (it.code, it.closed))))
}

async fn access_codes(app: &App, event: EventId) -> Result<Vec<AccessCode>, Error> {
    let mut codes = Vec::new();
    loop {
        let after = u32::try_from(codes.len()).unwrap_or(u32::MAX);
        let terms = app.inventory.terms(event, after, PAGE).await?.value;
        let is_last = !terms.more_codes || terms.codes.is_empty();
        codes.extend(terms.codes);
        if is_last {
            return Ok(codes);
        }
    }
}

/// Letters of codes that the server makes: none that people take for another.
const LETTERS: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
/// Fifty bits: nobody guesses one of a million codes.
const LETTERS_EACH: usize = 10;

/// Makes as many codes as are asked for, the same for a repeated request.
pub(crate) fn make(app: &App, request: &Request, count: usize) -> Vec<String> {
    let code = |number: usize| {
        let parts: [&[u8]; 2] = [&request.seed(), &number.to_be_bytes()];
        let random = app.tokens.derive_secret("codes", &parts);
        let letter = |byte: &u8| char::from(LETTERS[usize::from(byte % 32)]);
        random.iter().take(LETTERS_EACH).map(letter).collect()
    };
    (0..count).map(code).collect()
}

/// Returns the access code, and the request key, for a second try of a refused hold: if the cluster doesn't know
/// the code as it was typed, or if the event has begun and is still on sale.
pub(crate) async fn instead(
    app: &App,
    event: EventId,
    typed: &str,
    request: &Request,
    refused: &Error,
) -> Result<Option<(String, RequestKey)>, Error> {
    let Error::Refused(refusal) = refused else { return Ok(None) };
    let code = match refusal.code {
        ErrorCode::AccessCodeUnknown => {
            let codes = access_codes(app, event).await?.into_iter();
            meant(typed, codes.map(|it| (it.code, it.revoked))).filter(|code| code != typed)
        }
        // A refusal without a time means that the organiser ended the sale.
        ErrorCode::SaleClosed if typed.is_empty() && refusal.limit != 0 => {
            late_sales::is_sold(app, event).await?.then(|| late_sales::CODE.to_owned())
        }
        _ => None,
    };
    // The cluster remembers the refusal under the first key, and would repeat it.
    let key = request.with_body(&[1; 32]).key();
    Ok(code.map(|code| (code, key)))
}

/// Replaces access codes by the exact ones that match them. Unknown codes stay as typed.
pub(crate) async fn as_made(
    app: &App,
    event: EventId,
    typed: Vec<String>,
) -> Result<Vec<String>, Error> {
    let codes = access_codes(app, event).await?;
    let exact: BTreeSet<&str> = codes.iter().map(|it| it.code.as_str()).collect();
    // In reverse, so that the first of several matches wins.
    let by_plain: BTreeMap<String, &str> =
        codes.iter().rev().map(|it| (plain(&it.code), it.code.as_str())).collect();
    let made = |code: String| match by_plain.get(&plain(&code)) {
        Some(&made) if !exact.contains(code.as_str()) => made.to_owned(),
        _ => code,
    };
    Ok(typed.into_iter().map(made).collect())
}

/// The codes that an event has, by their folded form.
pub(crate) struct Taken(BTreeMap<String, Vec<String>>);

impl Taken {
    pub(crate) async fn promotions(app: &App, event: EventId) -> Result<Self, Error> {
        let promotions = app.inventory.terms(event, 0, 1).await?.value.promotions;
        Ok(Self::of(promotions.into_iter().map(|(it, _)| it.code)))
    }

    pub(crate) async fn access_codes(app: &App, event: EventId) -> Result<Self, Error> {
        Ok(Self::of(access_codes(app, event).await?.into_iter().map(|it| it.code)))
    }

    fn of(codes: impl Iterator<Item = String>) -> Self {
        let mut taken: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for code in codes {
            taken.entry(plain(&code)).or_default().push(code);
        }
        Self(taken)
    }

    /// Adds a code and returns it without surrounding whitespace. Refuses one that differs from another only in
    /// case or whitespace. An exact repeat passes: the cluster decides if it is the same request.
    pub(crate) fn add(&mut self, typed: &str) -> Result<String, Problem> {
        let same = self.0.entry(plain(typed)).or_default();
        if let Some(known) = same.iter().find(|it| *it == typed || *it == trimmed(typed)) {
            return Ok(known.clone());
        }
        if let Some(other) = same.first() {
            let what =
                format!("the code {other:?} exists; upper and lower case make no difference");
            return Err(Problem::new(ErrorCode::CodeExists, what).with("name", json!(other)));
        }
        same.push(trimmed(typed).to_owned());
        Ok(trimmed(typed).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capitals_and_blanks_make_no_other_code() {
        for typed in ["Summer20", "SUMMER20", " summer20\u{a0}", "summer20\u{200b}\n"] {
            assert_eq!(plain(typed), "summer20");
        }
        assert_eq!(plain("Straße"), plain("STRASSE"));
        assert_ne!(plain("SUMMER 20"), plain("SUMMER20"));
        let codes = || [("A ".to_owned(), true), ("a".to_owned(), false)].into_iter();
        assert_eq!(meant(" A", codes()).as_deref(), Some("a"));
        assert_eq!(meant("b", codes()), None);
    }

    #[test]
    fn a_code_that_exists_is_kept_as_it_is() {
        let mut taken =
            Taken::of(["Winter ".to_owned(), "A".to_owned(), "a".to_owned()].into_iter());
        assert_eq!(taken.add("Winter ").unwrap(), "Winter ");
        assert_eq!(taken.add("Winter").unwrap_err().code(), ErrorCode::CodeExists);
        assert_eq!(taken.add("a").unwrap(), "a");
        assert_eq!(taken.add(" New ").unwrap(), "New");
        assert_eq!(taken.add("New").unwrap(), "New");
        assert_eq!(taken.add("NEW").unwrap_err().code(), ErrorCode::CodeExists);
    }
}
