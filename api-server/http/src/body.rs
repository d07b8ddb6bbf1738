//! Reads a JSON body. Checks type, size, shape, card numbers, syntax and fields in this order, each with its own error.

mod fields;
mod messages;

use crate::incoming::{Declaration, Incoming};
use crate::rules::{Cards, OnRepeat, ValueLimit};
use axum::http::HeaderValue;
use std::sync::{Arc, OnceLock};

use api_app::hash::sha256;
use api_base::problem::Problem;
use axum::http::header;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use rowlock_proto::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::de::StrRead;
use serde_path_to_error::Track;
use sha2::{Digest, Sha256};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::time::{Instant, timeout_at};

use self::fields::{FieldPath, RequestSchema, UNKNOWN_MAX};
use crate::cards;
use crate::claim::{Claim, FREE_BYTES};
use crate::drain::{Unread, drain};
use crate::numbers::strip_zero_fractions;
use crate::scan::{DEPTH_MAX, Found, STRING_BYTES_MAX, scan};

pub use self::fields::with_ignored_fields;

/// Size above which a body is parsed on a thread that other tasks have left.
const SLOW_BYTES: usize = 512 << 10;

/// A JSON body.
#[derive(Debug)]
pub struct Json<T> {
    pub value: T,
    /// SHA-256 of the body. It distinguishes a retry from a different request with the same idempotency key.
    pub fingerprint: [u8; 32],
}

/// A body that is still unread, so that a handler can refuse a request before megabytes arrive.
#[derive(Debug)]
pub struct Upload {
    body: Unread,
    deadline: Instant,
    /// The length that the client has stated.
    length: Option<usize>,
    claim: Option<Arc<Claim>>,
    route: &'static Declaration,
    content_type: Option<HeaderValue>,
    hash: Option<UploadHash>,
    cards: Cards,
}

/// Tells the router the hash of an upload, once the handler has read it.
#[derive(Clone, Debug, Default)]
pub(crate) struct UploadHash(pub(crate) Arc<OnceLock<[u8; 32]>>);

impl Upload {
    pub fn take(incoming: &mut Incoming) -> Self {
        let content_type = incoming.parts.headers.get(header::CONTENT_TYPE).cloned();
        let length = incoming.body_length();
        let is_hashed =
            incoming.key.is_some() && incoming.route.rules.on_repeat == OnRepeat::AfterHandler;
        let rules = &incoming.route.rules;
        let is_shop = incoming.credentials.valid().is_some_and(|caller| {
            caller.shop.is_some() || rules.shops.scope().is_some_and(|it| caller.has_scope(it))
        });
        let exempts_ids = is_shop && rules.cards != Cards::OutsideResults;
        Self {
            cards: if exempts_ids { Cards::OutsideIds } else { rules.cards },
            hash: is_hashed
                .then(|| incoming.parts.extensions.get_or_insert_default::<UploadHash>().clone()),
            body: std::mem::take(&mut incoming.body),
            deadline: incoming.body_deadline,
            length,
            claim: incoming.claim(),
            route: incoming.route,
            content_type,
        }
    }

    /// Reads the body, up to the limit that its route declares. A large one first waits for room in the budget.
    pub async fn bytes(&mut self) -> Result<Bytes, Problem> {
        let mut stream = std::mem::take(&mut self.body.0).into_data_stream();
        let (mut bytes, mut chunk) = (BytesMut::new(), Bytes::new());
        let mut hashing = self.hash.take().map(|it| (it, Sha256::new()));
        loop {
            let seen = bytes.len() + chunk.len();
            if let Err(problem) = self.make_room(seen).await {
                drop(bytes);
                Box::pin(drain(stream, seen)).await;
                return Err(problem);
            }
            // A large buffer is allocated once, since one that grows would exceed its reservation.
            if seen > FREE_BYTES {
                bytes.reserve(self.length.unwrap_or(self.route.rules.body.bytes()) - bytes.len());
            }
            bytes.extend_from_slice(&chunk);
            if let Some((_, hasher)) = &mut hashing {
                hasher.update(&chunk);
            }
            let arrived = timeout_at(self.deadline, stream.next()).await;
            let late = |_| Problem::new(ErrorCode::Unavailable, "the body did not arrive in time");
            let Some(next) = arrived.map_err(late)? else {
                if let Some((hash, hasher)) = hashing {
                    hash.0.get_or_init(|| hasher.finalize().into());
                }
                return Ok(bytes.freeze());
            };
            chunk = next.map_err(|_| Problem::malformed("the body is incomplete"))?;
        }
    }

    /// Returns the body's SHA-256 without keeping it in memory; `None` if it is incomplete or too large.
    pub(crate) async fn hash_and_discard(mut self) -> Option<[u8; 32]> {
        let mut stream = std::mem::take(&mut self.body.0).into_data_stream();
        let mut hasher = Sha256::new();
        let mut seen = 0;

        while let Some(chunk) = timeout_at(self.deadline, stream.next()).await.ok()? {
            let chunk = chunk.ok()?;
            seen += chunk.len();
            if seen > self.route.rules.body.bytes() {
                drain(stream, seen).await;
                return None;
            }
            hasher.update(&chunk);
        }
        Some(hasher.finalize().into())
    }

    async fn make_room(&mut self, seen: usize) -> Result<(), Problem> {
        let limit = self.route.rules.body;
        let max = limit.bytes();
        if self.length.unwrap_or(seen) > max {
            let what = format!("the body must be at most {max} bytes");
            return Err(Problem::new(ErrorCode::TooLarge, what).with("maxBytes", max.into()));
        }
        if self.length.is_some_and(|length| seen > length) {
            return Err(Problem::malformed("the body is longer than its Content-Length"));
        }
        let Some(claim) = &self.claim else { return Ok(()) };
        claim.cover(limit, self.length, seen).await
    }

    pub async fn json<T: DeserializeOwned>(mut self) -> Result<Json<T>, Problem> {
        check_content_type(self.content_type.as_ref())?;
        let bytes = self.bytes().await?;
        self.decode(&bytes)
    }

    /// Like `json`, for bytes that were read already.
    pub(crate) fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<Json<T>, Problem> {
        check_content_type(self.content_type.as_ref())?;
        let decode = || {
            let value = parse(bytes, self.cards, Some(self.route))?;
            Ok(Json { value, fingerprint: sha256(&[bytes]) })
        };
        // Other tasks move to another thread while megabytes are parsed. The parser itself can't move, because it
        // reports ignored fields to its task.
        let is_slow = bytes.len() > SLOW_BYTES
            && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
        if is_slow { tokio::task::block_in_place(decode) } else { decode() }
    }
}

fn check_content_type(value: Option<&HeaderValue>) -> Result<(), Problem> {
    let value = value.and_then(|value| value.to_str().ok());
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
    route: Option<&Declaration>,
) -> Result<T, Problem> {
    let mut value = None;
    check(bytes, cards, route, &mut |json| {
        value = Some(T::deserialize(json)?);
        Ok(())
    })?;
    Ok(value.expect("a body only passes the checks if it was deserialized"))
}

/// Checks the body before and after `deserialize` reads it. The schema of `route` is only looked up in the OpenAPI
/// document if there is an error or an unknown field.
fn check(
    bytes: &[u8],
    cards: Cards,
    route: Option<&Declaration>,
    deserialize: &mut dyn FnMut(Deserializer<'_, '_>) -> serde_json::Result<()>,
) -> Result<(), Problem> {
    let schema = || route.and_then(RequestSchema::of);
    let text =
        std::str::from_utf8(bytes).map_err(|_| Problem::malformed("the body is not UTF-8"))?;
    // Some editors and shells begin every file with a byte order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim().is_empty() {
        return Err(Problem::malformed("the body is empty; a JSON object is expected"));
    }
    let limit = route.map_or(ValueLimit::USUAL, |route| route.rules.values);
    let too_large = |detail: String| Problem::new(ErrorCode::TooLarge, detail);
    scan(text, cards, limit).map_err(|found| match found {
        Found::TooManyValues => too_large(format!("the body has more than {} values", limit.total)),
        Found::TooManyItems => {
            too_large(format!("a list or object has more than {} items", limit.items))
        }
        Found::StringTooLong => {
            too_large(format!("a string is longer than {STRING_BYTES_MAX} bytes"))
        }
        Found::TooDeep => Problem::malformed(format!("the body nests deeper than {DEPTH_MAX}")),
        Found::CardNumber(path) => cards::refusal(
            &fields::display_path(&path),
            "send a payment method's id instead of a card, or put a letter before a long number",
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
