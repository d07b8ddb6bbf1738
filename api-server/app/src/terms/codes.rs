//! Matches promotion and access codes regardless of case and surrounding whitespace.
//!
//! The cluster compares codes byte by byte. When it rejects a code as unknown, this module looks
//! for a match among the event's codes, and the caller retries with the stored spelling.

use std::collections::{BTreeMap, BTreeSet};

use api_base::invisible::is_invisible;
use api_base::problem::Problem;
use rowlock_client::Error;
use rowlock_client::types::{EventId, RequestKey};
use rowlock_proto::ErrorCode;
use serde_json::json;

pub use crate::access::find::access_codes;
use crate::app::App;
use crate::events::late_sales;
use crate::request::Request;

/// Trims and case-folds a code. Converting to upper case first makes `ß` match `SS`.
pub fn normalise(code: &str) -> String {
    trim_code(code).to_uppercase().to_lowercase()
}

/// Removes whitespace and invisible characters around a code: copied text often has some.
fn trim_code(code: &str) -> &str {
    code.trim_matches(|character: char| character.is_whitespace() || is_invisible(character))
}

/// Finds the code that matches `typed`. Each of `codes` comes with a flag that is true if it can no
/// longer be used; if several match, a usable one wins.
pub fn find_match(typed: &str, codes: impl Iterator<Item = (String, bool)>) -> Option<String> {
    let normalised = normalise(typed);
    let same = codes.filter(|(code, _)| normalise(code) == normalised);
    same.min_by_key(|&(_, is_closed)| is_closed).map(|(code, _)| code)
}

/// Finds the promotion whose code matches `typed`, and returns its exact code.
pub async fn find_promotion(
    app: &App,
    event: EventId,
    typed: &str,
) -> Result<Option<String>, Error> {
    let promotions = app.inventory.terms(event, 0, 1).await?.value.promotions;
    Ok(find_match(typed, promotions.into_iter().map(|(it, _)| (it.code, it.closed))))
}

/// Alphabet of generated codes, without look-alike characters.
const ALPHABET: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
/// Ten characters give 50 bits, too many to guess even among a million valid codes.
const CODE_CHARS: usize = 10;

/// Generates `count` codes. A retry of the same request gets the same codes.
pub fn generate(app: &App, request: &Request, count: usize) -> Vec<String> {
    let code = |number: usize| {
        let parts: [&[u8]; 2] = [&request.seed(), &number.to_be_bytes()];
        let random = app.tokens.derive_secret("codes", &parts);
        let character = |byte: &u8| char::from(ALPHABET[usize::from(byte % 32)]);
        random.iter().take(CODE_CHARS).map(character).collect()
    };
    (0..count).map(code).collect()
}

/// Returns the access code and request key with which to retry a refused hold, if there is one: the
/// stored spelling of an unknown code, or the late-sale code once the event has started.
pub async fn code_for_retry(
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
            find_match(typed, codes.map(|it| (it.code, it.revoked))).filter(|code| code != typed)
        }
        // `refusal.limit` is the time at which the sale ended. It is 0 if the organiser ended the sale manually, in
        // which case there is no late sale.
        ErrorCode::SaleClosed if typed.is_empty() && refusal.limit != 0 => {
            Box::pin(late_sales::code(app, event)).await?
        }
        _ => None,
    };
    // The cluster has cached the refusal under the first key, so the retry needs another.
    let key = request.with_body(&[1; 32]).key();
    Ok(code.map(|code| (code, key)))
}

/// Replaces each access code with its stored spelling. Unknown codes stay as typed.
pub async fn canonicalise(
    app: &App,
    event: EventId,
    typed: Vec<String>,
) -> Result<Vec<String>, Error> {
    let codes = access_codes(app, event).await?;
    let exact: BTreeSet<&str> = codes.iter().map(|it| it.code.as_str()).collect();
    // Iterate in reverse, so that the first of several codes with the same normalised form stays in the map.
    let by_normalised: BTreeMap<String, &str> =
        codes.iter().rev().map(|it| (normalise(&it.code), it.code.as_str())).collect();
    let canonical = |code: String| match by_normalised.get(&normalise(&code)) {
        Some(&canonical) if !exact.contains(code.as_str()) => canonical.to_owned(),
        _ => code,
    };
    Ok(typed.into_iter().map(canonical).collect())
}

/// An event's existing codes, keyed by their normalised form.
#[derive(Debug)]
pub struct ExistingCodes(BTreeMap<String, Vec<String>>);

impl ExistingCodes {
    pub async fn promotions(app: &App, event: EventId) -> Result<Self, Error> {
        let promotions = app.inventory.terms(event, 0, 1).await?.value.promotions;
        Ok(Self::of(promotions.into_iter().map(|(it, _)| it.code)))
    }

    pub async fn access_codes(app: &App, event: EventId) -> Result<Self, Error> {
        Ok(Self::of(access_codes(app, event).await?.into_iter().map(|it| it.code)))
    }

    pub fn of(codes: impl Iterator<Item = String>) -> Self {
        let mut existing: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for code in codes {
            existing.entry(normalise(&code)).or_default().push(code);
        }
        Self(existing)
    }

    /// Adds a code and returns it trimmed. Refuses a code that differs from an existing one only in
    /// case or whitespace. An exact duplicate is accepted here, because only the cluster can tell
    /// whether the request is a retry.
    pub fn add(&mut self, typed: &str) -> Result<String, Problem> {
        let same = self.0.entry(normalise(typed)).or_default();
        if let Some(known) = same.iter().find(|it| *it == typed || *it == trim_code(typed)) {
            return Ok(known.clone());
        }
        if let Some(other) = same.first() {
            let detail = format!("the code {other:?} already exists; codes are not case-sensitive");
            return Err(Problem::new(ErrorCode::CodeExists, detail).with("name", json!(other)));
        }
        same.push(trim_code(typed).to_owned());
        Ok(trim_code(typed).to_owned())
    }
}
