//! Sends one attempt of a request that `object_store` makes, and tells it whether another may succeed.
//!
//! - A bucket with Object Lock refuses an upload without a checksum. Stores differ in the `x-amz-checksum` headers that
//!   they take, so it is `Content-MD5`, which S3 has always had.
//! - Each attempt is signed anew, since signatures and temporary credentials expire during a long outage.
//! - No request is conditional, so repeating one that had succeeded does no harm. But some stores forget an upload in
//!   parts once it is complete. If they refuse the repeat of its completion, the object itself shows the result.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::future::BoxFuture;
use http_body_util::BodyExt as _;
use hyper::Method;
use md5::{Digest as _, Md5};
use object_store::ClientOptions;
use object_store::aws::{AmazonS3, AwsAuthorizer};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpService,
};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::retry::Retry;

/// Every request to the bucket has this header, and no request for credentials.
const PAYLOAD_HASH: &str = "x-amz-content-sha256";
/// The SHA-256 of an empty body.
const EMPTY_HASH: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// An upload of this size takes no longer than a read.
const SMALL_BYTES_MAX: usize = 128 << 10;
const WARN_INTERVAL: Duration = Duration::from_secs(20);

/// State that all requests to a bucket share.
#[derive(Debug)]
pub(crate) struct Bucket {
    region: String,
    retry: Retry,
    /// Has the credentials. It is built after its clients, and owns them.
    pub(crate) store: OnceLock<Weak<AmazonS3>>,
    warned_at: Mutex<Option<Instant>>,
    /// The URLs of the uploads in parts that an attempt may have completed although it failed.
    doubtful_uploads: Mutex<BTreeSet<String>>,
}

impl Bucket {
    pub(crate) fn new(region: String, retry: Retry) -> Self {
        Self {
            region,
            retry,
            store: OnceLock::new(),
            warned_at: Mutex::default(),
            doubtful_uploads: Mutex::default(),
        }
    }

    /// Tells the operator why nothing happens, unless the request soon ends with its own error.
    fn warn(&self, server: &str, failure: &Failure) {
        let mut warned_at = self.warned_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = warned_at.is_none_or(|at| at.elapsed() >= WARN_INTERVAL);
        if is_due && self.retry.period >= WARN_INTERVAL {
            tracing::warn!("waiting for {server}: {failure}");
            *warned_at = Some(Instant::now());
        }
    }

    /// Notes a failed completion, and returns true if an earlier attempt may have succeeded.
    fn may_be_complete(&self, upload_url: String, failure: &Failure) -> bool {
        let mut doubtful = self.doubtful_uploads.lock().unwrap_or_else(PoisonError::into_inner);
        if failure.is_transient {
            doubtful.insert(upload_url);
            return false;
        }
        doubtful.remove(&upload_url) && failure.code == "NoSuchUpload"
    }

    async fn sign(&self, request: &mut HttpRequest) -> object_store::Result<()> {
        let hash = request.headers().get(PAYLOAD_HASH).and_then(|it| hex::decode(it).ok());
        let Some((hash, store)) = hash.zip(self.store.get().and_then(Weak::upgrade)) else {
            return Ok(());
        };
        let credential = store.credentials().get_credential().await?;
        AwsAuthorizer::new(&credential, "s3", &self.region).try_authorize(request, Some(&hash))
    }
}

/// Wraps a connector, and each client that it makes.
#[derive(Debug)]
pub(crate) struct Requests<T> {
    pub(crate) connector: T,
    pub(crate) bucket: Arc<Bucket>,
}

impl<T: HttpConnector> HttpConnector for Requests<T> {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // A read timeout also runs while the request's body is sent, so large uploads need a client without one.
        let retry = self.bucket.retry;
        let for_reads = options.clone().with_read_timeout(retry.read_timeout);
        let for_uploads = options.clone().with_timeout(retry.upload_timeout);

        Ok(HttpClient::new(Sender {
            reads: self.connector.connect(&for_reads)?,
            uploads: self.connector.connect(&for_uploads)?,
            bucket: Arc::clone(&self.bucket),
        }))
    }
}

#[derive(Debug)]
struct Sender {
    reads: HttpClient,
    uploads: HttpClient,
    bucket: Arc<Bucket>,
}

impl HttpService for Sender {
    fn call<'a, 'call>(
        &'a self,
        request: HttpRequest,
    ) -> BoxFuture<'call, Result<HttpResponse, HttpError>>
    where
        'a: 'call,
        Self: 'call,
    {
        Box::pin(self.send(request))
    }
}

impl Sender {
    async fn send(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.method() == Method::PUT && request.headers().contains_key(PAYLOAD_HASH) {
            add_checksum(&mut request).await?;
        }
        let signed = self.bucket.sign(&mut request).await;
        signed.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;

        let failure = match self.attempt(request.clone()).await {
            Ok(response) => return Ok(response),
            Err(failure) => failure,
        };

        let is_completion = request.method() == Method::POST
            && request.uri().query().is_some_and(|query| query.starts_with("uploadId="));
        if is_completion
            && self.bucket.may_be_complete(request.uri().to_string(), &failure)
            && let Some(response) = self.find_completed(&request).await
        {
            return Ok(response);
        }

        if failure.is_transient {
            let server = request.uri().authority().and_then(|it| it.as_str().rsplit('@').next());
            self.bucket.warn(server.unwrap_or_default(), &failure);
        }
        Err(failure.into())
    }

    /// Returns the answer that `completion` would have got, if its object exists.
    async fn find_completed(&self, completion: &HttpRequest) -> Option<HttpResponse> {
        let url = completion.uri().to_string();
        let (object, _) = url.split_once('?')?;
        let head = hyper::Request::head(object).header(PAYLOAD_HASH, EMPTY_HASH);
        let head = head.body(HttpRequestBody::empty()).ok()?;

        let found = self.call(head).await.ok().filter(|it| it.status().is_success())?;
        let tag = found.headers().get("etag")?.to_str().ok()?.trim_matches('"');

        // The tag of an upload in parts ends in their number. Another number means an earlier object.
        let parts =
            String::from_utf8_lossy(completion.body().as_bytes()?).matches("<Part>").count();
        let tagged_parts = tag.rsplit_once('-').and_then(|(_, count)| count.parse::<usize>().ok());
        if tagged_parts.is_some_and(|tagged| tagged != parts) || tag.contains(['<', '&']) {
            return None;
        }

        let result = "CompleteMultipartUploadResult";
        let body = format!("<{result}><ETag>\"{tag}\"</ETag></{result}>");
        Some(HttpResponse::new(body.into()))
    }

    async fn attempt(&self, request: HttpRequest) -> Result<HttpResponse, Failure> {
        let broken = |error: HttpError| Failure::of_connection(&error);
        let is_download = request.method().is_safe() && request.uri().query().is_none();
        let may_be_missing = is_download || request.method() == Method::DELETE;
        let is_slow =
            request.body().content_length() > SMALL_BYTES_MAX || request.method() == Method::POST;

        let client = if is_slow { &self.uploads } else { &self.reads };
        let response = client.execute(request).await.map_err(broken)?;
        if is_download && response.status().is_success() {
            return Ok(response);
        }
        // Other answers are small. Reading them here repeats a listing that breaks off.
        let (head, body) = response.into_parts();
        let body = body.bytes().await.map_err(broken)?;
        match Failure::of_response(head.status, &String::from_utf8_lossy(&body), may_be_missing) {
            Some(failure) => Err(failure),
            None => Ok(HttpResponse::from_parts(head, body.into())),
        }
    }
}

async fn add_checksum(request: &mut HttpRequest) -> Result<(), HttpError> {
    let (mut body, mut hash) = (request.body().clone(), Md5::new());
    while let Some(frame) = body.frame().await {
        hash.update(frame?.into_data().unwrap_or_default());
    }
    let value = BASE64_STANDARD.encode(hash.finalize());
    request.headers_mut().insert("content-md5", value.parse().expect("Base64 is a header value"));
    Ok(())
}
