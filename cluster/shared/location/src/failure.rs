//! Failed requests to an object store: whether another attempt may succeed, and a message for the operator.

use std::error::Error;
use std::{fmt, io, iter};

use anyhow::anyhow;
use hyper::StatusCode;
use object_store::client::{HttpError, HttpErrorKind};

/// Longest quotation of a store's own message.
const QUOTED_CHARS_MAX: usize = 200;
/// S3 also sends these with the status 200 or 400.
const TRANSIENT_CODES: [&str; 3] = ["InternalError", "SlowDown", "RequestTimeout"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) text: String,
    pub(crate) is_transient: bool,
    /// The store's error code, such as `NoSuchUpload`; empty if it sent none.
    pub(crate) code: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Error for Failure {}

impl From<Failure> for HttpError {
    fn from(failure: Failure) -> Self {
        // `object_store` repeats every request that fails with the first kind, and none with the second.
        let kind =
            if failure.is_transient { HttpErrorKind::Request } else { HttpErrorKind::Unknown };
        Self::new(kind, failure)
    }
}

impl Failure {
    /// Describes a connection that could not be made, or broke.
    pub(crate) fn of_connection(error: &(dyn Error + 'static)) -> Self {
        use rustls::Error::{InvalidCertificate, InvalidMessage};
        let root = causes(error).last().unwrap_or(error);
        match causes(error).find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
            Some(InvalidCertificate(_) | InvalidMessage(_)) => Self {
                text: format!(
                    "TLS failed ({root}): check AWS_ENDPOINT_URL, and set SSL_CERT_FILE for a private CA"
                ),
                is_transient: false,
                code: String::new(),
            },
            _ => Self {
                text: format!("the connection failed: {root}"),
                is_transient: true,
                code: String::new(),
            },
        }
    }

    /// Returns `None` for a success, and for a file that is not there if it `may_be_missing`.
    pub(crate) fn of_response(
        status: StatusCode,
        body: &str,
        may_be_missing: bool,
    ) -> Option<Self> {
        let code = element(body, "Code").unwrap_or_default();
        let is_transient = TRANSIENT_CODES.contains(&&*code)
            || matches!(status.as_u16(), 408 | 429 | 500 | 502..=504 | 509 | 520..=599);
        let advice = match (status.as_u16(), &*code) {
            _ if is_transient => "",
            (_, "NoSuchBucket") => ": check the bucket's name, or create it",
            (200..=299, _) if !is_error_document(body) => return None,
            (404, _) if may_be_missing => return None,
            (301, _) | (404, "") | (_, "AuthorizationHeaderMalformed") => {
                ": check AWS_REGION and AWS_ENDPOINT_URL"
            }
            (_, "RequestTimeTooSkewed") => ": correct this machine's clock",
            (_, "ExpiredToken" | "InvalidToken") => ": renew AWS_SESSION_TOKEN",
            (401 | 403, _) => {
                ": check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and what the bucket allows them"
            }
            _ => "",
        };
        let name =
            if code.is_empty() { status.canonical_reason().unwrap_or_default() } else { &code };
        let message = element(body, "Message").map(|it| format!(" ({it})")).unwrap_or_default();
        let text = format!("the store answered {} {name}{message}{advice}", status.as_u16());
        Some(Self { text, is_transient, code })
    }
}

/// An error can come with the status 200. `object_store` would read it as a listing without files.
fn is_error_document(body: &str) -> bool {
    let root = body.split_once("?>").map_or(body, |(_declaration, root)| root);
    root.trim_start().starts_with("<Error")
}

/// Returns the text of an element of an error document. Proxies send other bodies, so nothing else is parsed.
fn element(body: &str, name: &str) -> Option<String> {
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    let text = rest.split_once('<')?.0.trim().trim_end_matches('.');
    Some(text.chars().filter(|it| !it.is_control()).take(QUOTED_CHARS_MAX).collect())
}

/// Returns an error and its causes. The source of an I/O error skips the error that it wraps.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |&cause| match cause.downcast_ref::<io::Error>() {
        Some(io) => io.get_ref().map(|inner| -> &(dyn Error + 'static) { inner }),
        None => cause.source(),
    })
}

/// Flattens an error of the store, whose text repeats its causes, except for the last.
pub fn described(error: impl Error + 'static) -> anyhow::Error {
    if let Some(failure) = causes(&error).find_map(|cause| cause.downcast_ref::<Failure>()) {
        return failure.clone().into();
    }
    let text = error.to_string();
    let text = text.trim_start_matches("Generic S3 error: ");
    match causes(&error).skip(1).last().map(ToString::to_string).filter(|it| !text.contains(it)) {
        Some(root) => anyhow!("{text}: {root}"),
        None => anyhow!("{text}"),
    }
}

/// Returns true if a bucket refused a request for a reason that waiting does not cure.
pub fn is_refusal(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Failure>().is_some_and(|failure| !failure.is_transient)
}
