//! Reads a JSON body. Checks type, size, depth, card numbers, syntax and fields in this order, each with its own error.

mod fields;
mod messages;

use std::time::Duration;

use api_base::problem::Problem;
use axum::body::{Body, BodyDataStream};
use axum::extract::{FromRequest, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use rowlock_proto::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::de::StrRead;
use serde_path_to_error::Track;
use sha2::{Digest, Sha256};
use tokio::runtime::{Handle, RuntimeFlavor};

use self::fields::{FieldPath, RequestSchema, UNKNOWN_MAX};
use super::numbers::strip_zero_fractions;
use super::scan::{Cards, DEPTH_MAX, Found, scan};

pub use self::fields::{resembles, with_ignored_fields};

pub const BODY_BYTES_MAX: usize = 64 << 10;
pub const BOOKING_BYTES_MAX: usize = 512 << 10;
pub const IMPORT_BYTES_MAX: usize = 4 << 20;
pub const VENUE_BYTES_MAX: usize = 32 << 20;
/// Number of bytes of an oversized body that are read and discarded, so that the client can receive the error
/// response.
const DRAIN_BYTES_MAX: usize = 40 << 20;
const DRAIN_TIME_MAX: Duration = Duration::from_secs(5);

/// A JSON body of at most `MAX` bytes.
#[derive(Debug)]
pub struct Json<T, const MAX: usize = BODY_BYTES_MAX> {
    pub value: T,
    /// SHA-256 of the body. It distinguishes a retry from a different request with the same idempotency key.
    pub fingerprint: [u8; 32],
}

impl<T: DeserializeOwned, S: Send + Sync, const MAX: usize> FromRequest<S> for Json<T, MAX> {
    type Rejection = Problem;

    async fn from_request(request: Request, _state: &S) -> Result<Self, Problem> {
        let (parts, body) = request.into_parts();
        check_content_type(&parts.headers)?;
        let bytes = read(body, MAX).await?;
        let cards = card_search(parts.uri.path(), MAX);
        let decode = || {
            let value = parse(&bytes, cards, Some(&parts))?;
            Ok(Self { value, fingerprint: Sha256::digest(&bytes).into() })
        };
        // Other tasks move to another thread while megabytes are parsed. The parser itself can't move, because it
        // reports ignored fields to its task.
        let is_slow = bytes.len() > BOOKING_BYTES_MAX
            && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
        if is_slow { tokio::task::block_in_place(decode) } else { decode() }
    }
}

fn card_search(path: &str, bytes_max: usize) -> Cards {
    if bytes_max == VENUE_BYTES_MAX {
        Cards::Whole
    } else if ["/tickets/redeem", "/tickets/leave", "/scans"].iter().any(|end| path.ends_with(end))
    {
        Cards::OutsideCodes
    } else {
        Cards::Within
    }
}

fn check_content_type(headers: &HeaderMap) -> Result<(), Problem> {
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let essence = value.unwrap_or("").split(';').next().unwrap_or("").trim();
    let json = essence.eq_ignore_ascii_case("application/json")
        || essence
            .to_ascii_lowercase()
            .strip_prefix("application/")
            .is_some_and(|rest| rest.ends_with("+json"));
    if json {
        Ok(())
    } else {
        Err(Problem::new(
            ErrorCode::UnsupportedMediaType,
            "the body must be sent as Content-Type: application/json",
        ))
    }
}

/// Reads the whole body, and fails if it has more than `max` bytes.
pub async fn read(body: Body, max: usize) -> Result<Bytes, Problem> {
    let mut stream = body.into_data_stream();
    let mut bytes = BytesMut::new();
    while let Some(chunk) = stream.next().await {
        let chunk = chunk.map_err(|_| Problem::malformed("the body is incomplete"))?;
        if bytes.len() + chunk.len() > max {
            Box::pin(drain(stream, bytes.len() + chunk.len())).await;
            let what = format!("the body may have {max} bytes here");
            return Err(Problem::new(ErrorCode::TooLarge, what).with("maxBytes", max.into()));
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes.freeze())
}

/// Reads and drops the rest of a body, up to a limit. `seen` bytes of it have been read before.
async fn drain(mut stream: BodyDataStream, mut seen: usize) {
    let reading = async {
        while let Some(Ok(chunk)) = stream.next().await {
            seen += chunk.len();
            if seen > DRAIN_BYTES_MAX {
                break;
            }
        }
    };
    if tokio::time::timeout(DRAIN_TIME_MAX, reading).await.is_err() {
        tracing::debug!("draining a refused body timed out");
    }
}

/// Returns the request if `check` has passed. Otherwise returns its problem at once, and drops the body in the background:
/// most clients only read the response once they have sent everything.
pub fn admit<T>(request: Request, check: Result<T, Problem>) -> Result<(Request, T), Problem> {
    match check {
        Ok(passed) => Ok((request, passed)),
        Err(problem) => {
            tokio::spawn(drain(request.into_body().into_data_stream(), 0));
            Err(problem)
        }
    }
}

/// True if `bytes` are a valid body of type `T`.
pub fn parses_as<T: DeserializeOwned>(bytes: &[u8]) -> bool {
    parse::<T>(bytes, Cards::Within, None).is_ok()
}

/// The deserializer of all bodies. Its type must not depend on the body's, as it would with a closure in a generic
/// function: the code for strings, numbers and lists would then be compiled again for each kind of body.
type Deserializer<'a, 'de> = serde_path_to_error::Deserializer<
    'a,
    'a,
    serde_ignored::Deserializer<
        'a,
        'a,
        &'a mut serde_json::Deserializer<StrRead<'de>>,
        OnUnknown<'a>,
    >,
>;
type OnUnknown<'a> = &'a mut dyn FnMut(serde_ignored::Path<'_>);

/// Checks and deserializes a body. It is compiled once for each `T`, so all code that doesn't need `T` belongs in
/// [`check`].
fn parse<T: DeserializeOwned>(
    bytes: &[u8],
    cards: Cards,
    request: Option<&Parts>,
) -> Result<T, Problem> {
    let mut value = None;
    check(bytes, cards, request, &mut |json| {
        value = Some(T::deserialize(json)?);
        Ok(())
    })?;
    Ok(value.expect("a body only passes the checks if it was deserialized"))
}

/// Checks the body before and after `deserialize` reads it. The schema of `request` is only looked up in the OpenAPI
/// document if there is an error or an unknown field.
fn check(
    bytes: &[u8],
    cards: Cards,
    request: Option<&Parts>,
    deserialize: &mut dyn FnMut(Deserializer<'_, '_>) -> serde_json::Result<()>,
) -> Result<(), Problem> {
    let schema = || request.and_then(RequestSchema::of);
    let text =
        std::str::from_utf8(bytes).map_err(|_| Problem::malformed("the body is not UTF-8"))?;
    // Some editors and shells begin every file with a byte order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim().is_empty() {
        return Err(Problem::malformed("the body is empty; a JSON object is expected"));
    }
    scan(text, cards).map_err(|found| match found {
        Found::TooDeep => Problem::malformed(format!("the body nests deeper than {DEPTH_MAX}")),
        Found::CardNumber => Problem::new(
            ErrorCode::CardNumberRefused,
            "the body has what looks like a card number; send a payment method's id instead",
        ),
    })?;
    // Arrays are refused here, because serde would accept an array's items as the struct's fields.
    if text.trim_start().starts_with('[') {
        let object = schema().map_or_else(|| "an object".to_owned(), |it| it.describe_object(&[]));
        return Err(Problem::malformed(format!("expected {object}, not an array")));
    }
    let text = strip_zero_fractions(text);
    let mut json = serde_json::Deserializer::from_str(&text);
    let mut unknown: Vec<FieldPath> = Vec::new();
    let mut record_unknown = |path: serde_ignored::Path<'_>| {
        if unknown.len() < UNKNOWN_MAX {
            unknown.push(fields::path_of(&path));
        }
    };
    let mut record_unknown: OnUnknown<'_> = &mut record_unknown;
    let mut track = Track::new();
    let known = serde_ignored::Deserializer::new(&mut json, &mut record_unknown);
    let outcome = deserialize(Deserializer::new(known, &mut track));
    // Reports a misspelt field first: that helps more than "missing field".
    if !unknown.is_empty() {
        fields::ignore_or_refuse(&unknown, schema().as_ref())?;
    }
    if let Err(error) = outcome {
        let error = serde_path_to_error::Error::new(track.path(), error);
        return Err(messages::problem(error, schema().as_ref()));
    }
    json.end().map_err(|error| Problem::malformed(error.to_string()))
}
