//! Buckets whose server is a function, with paused time.

use std::io;
use std::sync::Mutex;

use futures_util::future::{self, BoxFuture};
use http_body_util::StreamBody;
use hyper::body::Frame;
use object_store::client::{
    HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use tokio::io::AsyncWriteExt as _;
use tokio::time::Instant;

use super::*;

const MINUTE: Duration = Duration::from_secs(60);
const FILE: &str = "0123456789";

type Answer = Result<HttpResponse, HttpError>;
type Handler = dyn FnMut(&HttpRequest) -> Answer + Send;
type Variables<'a> = &'a [(&'a str, Option<&'a str>)];

#[derive(Clone)]
struct Server(Arc<Mutex<Handler>>);

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Server")
    }
}

impl HttpConnector for Server {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

impl HttpService for Server {
    fn call<'a: 'call, 'call>(
        &'a self,
        request: HttpRequest,
    ) -> BoxFuture<'call, Result<HttpResponse, HttpError>> {
        Box::pin(future::ready(self.0.lock().unwrap()(&request)))
    }
}

/// Returns an environment with all settings but those that are overridden.
fn environment(changed: Variables<'_>) -> impl Fn(&str) -> Option<String> {
    let usual = [
        ("AWS_ACCESS_KEY_ID", Some("id")),
        ("AWS_SECRET_ACCESS_KEY", Some("secret")),
        ("AWS_ENDPOINT_URL", Some("http://127.0.0.1:1")),
    ];
    move |name| changed.iter().chain(&usual).find(|(it, _)| *it == name)?.1.map(str::to_owned)
}

/// Opens a bucket, which sends no request.
fn open(url: &str, changed: Variables<'_>) -> anyhow::Result<Location> {
    Location::bucket_with(url, environment(changed), Retry::LONG, connector::Connector)
}

fn bucket(retry: Retry, handler: impl FnMut(&HttpRequest) -> Answer + Send + 'static) -> Location {
    let server = Server(Arc::new(Mutex::new(handler)));
    Location::bucket_with("s3://b", environment(&[]), retry, server).unwrap()
}

fn answer(status: u16, body: &str) -> Answer {
    let head = hyper::Response::builder().status(status).header("etag", "1");
    Ok(head.header("content-length", body.len()).body(body.to_owned().into()).unwrap())
}

fn error(status: u16, code: &str) -> Answer {
    answer(status, &format!("<Error><Code>{code}</Code><Message>No.</Message><Id>7</Id></Error>"))
}

fn reset() -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, io::Error::from(io::ErrorKind::ConnectionReset))
}

fn success(request: &HttpRequest) -> Answer {
    answer(
        200,
        match request.uri().query() {
            None => FILE,
            Some("delete") => "<Result><Deleted><Key>f</Key></Deleted></Result>",
            Some(_) => "<Result><UploadId>1</UploadId><ETag>1</ETag></Result>",
        },
    )
}

/// Sends three bytes of the range that was asked for, and then breaks off unless they were the last.
fn partial(request: &HttpRequest, etag: usize) -> Answer {
    let range = request.headers().get("range").map(|it| it.to_str().unwrap());
    let from: usize = range.map_or(0, |it| it[6..].split('-').next().unwrap().parse().unwrap());
    let piece = Frame::data(Bytes::from(&FILE[from..FILE.len().min(from + 3)]));
    let frames = [Ok(piece)].into_iter().chain((from + 3 < FILE.len()).then(|| Err(reset())));
    let body = StreamBody::new(stream::iter(frames));
    let head = hyper::Response::builder()
        .status(range.map_or(200, |_| 206))
        .header("etag", etag)
        .header("content-length", FILE.len() - from)
        .header("content-range", format!("bytes {from}-9/10"));
    Ok(head.body(HttpResponseBody::new(body)).unwrap())
}

async fn upload_in_parts(bucket: &Location) -> anyhow::Result<()> {
    let mut writer = BufWriter::with_capacity(Arc::clone(&bucket.store), bucket.key("f")?, 4);
    writer.put(FILE.into()).await.map_err(described)?;
    writer.shutdown().await.map_err(described)
}

/// Makes every kind of request, and returns the errors.
async fn errors(bucket: &Location) -> Vec<anyhow::Error> {
    let results = [
        bucket.put("f", FILE.into()).await,
        bucket.get("f").await.map(|file| assert_eq!(file.unwrap(), FILE.as_bytes())),
        bucket.folders().await.map(drop),
        bucket.files().try_next().await.map(drop),
        bucket.delete(["f".to_owned()]).await,
        upload_in_parts(bucket).await,
    ];
    results.into_iter().filter_map(Result::err).collect()
}

#[tokio::test(start_paused = true)]
async fn every_request_outlasts_four_minutes_of_faults() {
    let faults: [fn() -> Answer; 6] = [
        || error(503, "SlowDown"),
        || error(400, "RequestTimeout"),
        || answer(502, "<html>"),
        || answer(429, ""),
        || Err(reset()),
        || Err(HttpError::new(HttpErrorKind::Timeout, io::Error::from(io::ErrorKind::TimedOut))),
    ];
    for fault in faults {
        let mut first_attempts = BTreeMap::new();
        let bucket = bucket(Retry::LONG, move |request| {
            let name = format!("{} {}", request.method(), request.uri());
            let since = first_attempts.entry(name).or_insert_with(Instant::now);
            if since.elapsed() < 4 * MINUTE { fault() } else { success(request) }
        });
        let errors = errors(&bucket).await;
        assert!(errors.is_empty(), "{errors:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn completion_with_an_error_in_its_body_is_repeated() {
    let mut fault = Some(error(200, "InternalError"));
    let bucket = bucket(Retry::LONG, move |request| {
        fault
            .take_if(|_| request.uri().query() == Some("uploadId=1"))
            .unwrap_or_else(|| success(request))
    });
    upload_in_parts(&bucket).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn refusal_with_the_status_200_is_no_empty_listing_and_no_upload() {
    let bucket = bucket(Retry::LONG, |request| match request.uri().query() {
        Some(query) if query.contains("list-type") || query == "uploadId=1" => {
            answer(200, "<?xml version=\"1.0\"?>\n<Error><Code>AccessDenied</Code></Error>")
        }
        _ => success(request),
    });

    assert!(is_refusal(&bucket.folders().await.unwrap_err()));
    assert!(is_refusal(&bucket.files().try_next().await.unwrap_err()));
    assert!(is_refusal(&upload_in_parts(&bucket).await.unwrap_err()));
}

#[tokio::test(start_paused = true)]
async fn completion_whose_answer_was_lost_succeeds_only_if_its_object_exists() {
    for (is_lost, tag, is_complete) in [
        (true, Some("\"ab-3\""), true),
        (true, Some("\"ab-7\""), false),
        (true, None, false),
        (false, Some("\"ab-3\""), false),
    ] {
        let mut lost = is_lost.then(reset);
        let bucket = bucket(Retry::LONG, move |request| {
            if request.method() == "HEAD" {
                assert!(request.headers().contains_key("authorization"));
                let head = hyper::Response::builder().status(tag.map_or(404, |_| 200));
                let head = head.header("etag", tag.unwrap_or_default());
                return Ok(head.body(String::new().into()).unwrap());
            }
            if request.method() == "POST" && request.uri().query() == Some("uploadId=1") {
                return lost.take().map_or_else(|| error(404, "NoSuchUpload"), Err);
            }
            success(request)
        });

        let uploaded = upload_in_parts(&bucket).await;
        assert_eq!(uploaded.is_ok(), is_complete, "{is_lost} {tag:?}: {uploaded:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn lasting_outage_fails_after_the_period() {
    // `object_store` reads the real clock, on which only a period of zero ends without waiting.
    let retry = Retry { period: Duration::ZERO, ..Retry::LONG };

    let errors = errors(&bucket(retry, |_| error(503, "SlowDown"))).await;

    assert_eq!(errors.len(), 6);
    for error in errors {
        assert!(
            format!("{error:#}").ends_with("the store answered 503 SlowDown (No)"),
            "{error:#}"
        );
        assert!(!is_refusal(&error));
    }
}

#[tokio::test(start_paused = true)]
async fn refusal_comes_at_once_with_the_way_out() {
    let began = Instant::now();
    for (status, code, advice) in [
        (404, "NoSuchBucket", "check the bucket's name"),
        (403, "SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY"),
        (400, "AuthorizationHeaderMalformed", "AWS_REGION"),
        (301, "PermanentRedirect", "AWS_REGION"),
        (403, "RequestTimeTooSkewed", "clock"),
        (501, "NotImplemented", "501 NotImplemented (No)"),
    ] {
        let errors = errors(&bucket(Retry::LONG, move |_| error(status, code))).await;
        assert_eq!(errors.iter().filter(|it| is_refusal(it)).count(), 6, "{errors:?}");
        for text in errors.iter().map(|error| format!("{error:#}")) {
            assert!(text.contains(advice) && text.len() < 160 && !text.contains('<'), "{text}");
        }
    }
    let untrusted = bucket(Retry::LONG, |_| {
        let error = rustls::Error::from(rustls::CertificateError::UnknownIssuer);
        Err(HttpError::new(HttpErrorKind::Connect, io::Error::other(io::Error::other(error))))
    });
    assert!(is_refusal(&untrusted.get("f").await.unwrap_err()));
    assert_eq!(bucket(Retry::LONG, |_| error(404, "NoSuchKey")).get("f").await.unwrap(), None);
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn broken_download_resumes() {
    let bucket = bucket(Retry::LONG, |request| partial(request, 1));
    assert_eq!(bucket.get("f").await.unwrap().unwrap(), FILE.as_bytes());
}

#[tokio::test(start_paused = true)]
async fn download_never_joins_two_versions_of_a_file() {
    let mut requests = 0;
    let bucket = bucket(Retry::LONG, move |request| {
        requests += 1;
        partial(request, requests)
    });
    bucket.get("f").await.unwrap_err();
}

#[tokio::test]
async fn bulk_delete_fails_for_a_locked_file_but_not_for_a_missing_one() {
    for (code, is_ok) in [("NoSuchKey", true), ("AccessDenied", false)] {
        let error = format!("<Error><Key>f</Key><Code>{code}</Code><Message>No</Message></Error>");
        let bucket =
            bucket(Retry::LONG, move |_| answer(200, &format!("<Result>{error}</Result>")));
        assert_eq!(bucket.delete(["f".to_owned()]).await.is_ok(), is_ok);
    }
}

#[tokio::test]
async fn uploads_have_the_signed_checksum_that_object_lock_needs() {
    let bucket = bucket(Retry::LONG, |request| {
        if request.method() == "PUT" {
            let header = |name: &str| request.headers()[name].to_str().unwrap();
            assert!(header("authorization").contains("SignedHeaders=content-md5;"));
            let is_part = request.uri().query().is_some();
            assert!(is_part || header("content-md5") == "eB5eJF1ptWaXm4bijSPyxw==");
        }
        success(request)
    });
    assert!(errors(&bucket).await.is_empty());
}

#[test]
fn bucket_without_credentials_or_with_a_bad_name_is_refused() {
    let refused = |url, changed| format!("{:#}", open(url, changed).unwrap_err());
    let none = [("AWS_ACCESS_KEY_ID", None), ("AWS_SECRET_ACCESS_KEY", None)];
    assert!(refused("s3://b", &none).contains("lacks AWS_ACCESS_KEY_ID"));
    assert!(refused("s3://b", &none[1..]).contains("lacks AWS_SECRET_ACCESS_KEY"));
    assert!(refused("s3://b", &[("AWS_ACCESS_KEY_ID", Some("id\r"))]).contains("control"));
    assert!(refused("s3:///p", &[]).contains("lacks a valid bucket name"));
    assert!(refused("s3://a b", &[]).contains("lacks a valid bucket name"));
    assert!(refused("s3://b", &[(RETRY_VARIABLE, Some("5m"))]).contains("number of seconds"));
    assert!(refused("gs://b", &[]).contains("must be s3://bucket"));
}

#[test]
fn bucket_with_all_variables_of_a_role_needs_no_keys() {
    let none = [("AWS_ACCESS_KEY_ID", None), ("AWS_SECRET_ACCESS_KEY", None)];
    let role = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Some("http://127.0.0.1:1")),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Some("token")),
    ];
    open("s3://b", &[&none[..], &role].concat()).unwrap();
    open("s3://b", &[&none[..], &role[..1]].concat()).unwrap_err();
    for name in ROLE_VARIABLES.into_iter().flatten() {
        name.to_lowercase().parse::<object_store::aws::AmazonS3ConfigKey>().unwrap();
    }
}

#[test]
fn names_keep_their_characters() {
    let bucket = open("s3://b/a b/", &[]).unwrap();
    assert_eq!(bucket.to_string(), "s3://b/a b");
    assert_eq!(bucket.key("day=1/ä.x").unwrap().to_string(), "a b/day=1/ä.x");
    assert_eq!(open("s3://b", &[]).unwrap().key("x").unwrap().to_string(), "x");
}
