//! Pages that are rendered in the browser, such as the organisers' desk: the files of `web/`, which use the API like
//! any other client.
//!
//! Owns: how these files are served. `web/NAME/index.html` is the page `/NAME/`. It refers to its scripts and styles
//! as `/web/…` and is sent with `/web/VERSION/…` instead. The version depends on the content of all files, so browsers
//! cache them indefinitely. Must not: put anything into a page that depends on the caller.
//!
//! `/embed.js` is `web/embed/embed.js`, with its links versioned in the same way. Any origin may load these files.
//!
//! A release has the files built in. A development build checks the folder on each request; only the list of pages is
//! fixed when the server starts.

pub mod folder;
mod listing;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use api_app::app::Call;
use api_base::problem::Problem;
use api_base::zone_table;
use api_http::audience::Anyone;
use api_http::cache::{self, CachePolicy};
use api_http::route::Route;
use api_http::{Path, gzip, routes};
use axum::http::{HeaderMap, HeaderValue, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use bytes::Bytes;
use flate2::Compression;
use sha2::{Digest as _, Sha256};

use self::folder::Folder;

// The generated file defines `FOLDER`, the path of `web/` in a development build, and `EMBEDDED`, the relative path and
// contents of every file in a release build.
include!(concat!(env!("OUT_DIR"), "/web.rs"));

const PAGE: &str = "/index.html";
/// The script that other websites include.
const EMBED: &str = "embed/embed.js";
/// Prefix of scripts and styles in a page.
const LINK: &str = "\"/web/";
const VERSION_CHARS: usize = 16;
/// This file is not in `web/`. It is computed from the rules that are compiled in.
const ZONES: &str = "shared/time-zones.json";

static ZONES_FILE: LazyLock<File> = LazyLock::new(|| File::new(ZONES, zone_table::json().into()));

/// Content security policy: everything except event images comes from this server, and inline
/// scripts can't run.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; font-src 'self'; \
                      img-src 'self' https: data: blob:; media-src 'self' blob:; manifest-src 'self'; \
                      worker-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Returns the content security policy for a file: [`POLICY`], with exceptions for some pages.
fn content_security_policy(file: &str) -> HeaderValue {
    match file.split('/').next() {
        // The door page decodes QR codes with WebAssembly.
        Some("door") => {
            let policy =
                POLICY.replace("script-src 'self'", "script-src 'self' 'wasm-unsafe-eval'");
            HeaderValue::from_str(&policy).unwrap_or(HeaderValue::from_static(POLICY))
        }
        _ => HeaderValue::from_static(POLICY),
    }
}

#[derive(Debug)]
pub struct File {
    kind: &'static str,
    pub bytes: Bytes,
    /// The hash of `bytes`.
    pub tag: String,
    gzipped: OnceLock<Bytes>,
}

impl File {
    fn new(name: &str, bytes: Bytes) -> Self {
        let tag = hex::encode(&Sha256::digest(&bytes)[..VERSION_CHARS / 2]);
        Self { kind: content_type(name), bytes, tag, gzipped: OnceLock::new() }
    }

    pub fn gzipped(&self) -> Bytes {
        self.gzipped.get_or_init(|| gzip::compress(&self.bytes, Compression::best()).into()).clone()
    }
}

#[derive(Debug)]
pub struct Site {
    pub version: String,
    pub files: BTreeMap<String, File>,
}

impl Site {
    /// Builds the site from `files`, which must be sorted by name, so that all servers with the
    /// same files compute the same version.
    fn new(files: Vec<(String, Bytes)>) -> Self {
        // A release may change nothing but the rules of time zones, which browsers cache with the files.
        let mut hash = Sha256::new_with_prefix(env!("CARGO_PKG_VERSION"));
        for (name, bytes) in &files {
            hash.update(name);
            hash.update((bytes.len() as u64).to_be_bytes());
            hash.update(bytes);
        }
        let version = hex::encode(&hash.finalize()[..VERSION_CHARS / 2]);
        let file = |(name, bytes): (String, Bytes)| {
            let bytes = match std::str::from_utf8(&bytes) {
                Ok(text) if name.ends_with(PAGE) || name == EMBED => {
                    text.replace(LINK, &format!("{LINK}{version}/")).into()
                }
                _ => bytes,
            };
            let file = File::new(&name, bytes);
            (name, file)
        };
        let files = files.into_iter().map(file).collect();
        Self { version, files }
    }
}

#[derive(Debug)]
pub enum Source {
    Embedded(Arc<Site>),
    Disk(Folder),
}

impl Source {
    pub fn new(folder: Option<&str>, embedded: &[(&str, &'static [u8])]) -> Self {
        if let Some(path) = folder {
            return Self::Disk(Folder::new(path.into()));
        }
        let files = embedded.iter().map(|&(name, bytes)| (name.to_owned(), bytes.into()));
        Self::Embedded(Arc::new(Site::new(files.collect())))
    }

    pub fn site(&self) -> Result<Arc<Site>, folder::Error> {
        match self {
            Self::Embedded(site) => Ok(Arc::clone(site)),
            Self::Disk(folder) => folder.site(),
        }
    }
}

static SOURCE: LazyLock<Source> = LazyLock::new(|| Source::new(FOLDER, EMBEDDED));

/// Fails if this is a development build whose folder can't be read.
pub fn check() -> Result<(), folder::Error> {
    SOURCE.site().map(drop)
}

fn site() -> Result<Arc<Site>, Problem> {
    SOURCE.site().map_err(|error| {
        tracing::error!(error = &error as &dyn std::error::Error, "failed to read the web assets");
        Problem::internal()
    })
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or("") {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "json" | "webmanifest" => "application/json",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "wasm" => "application/wasm",
        "woff2" => "font/woff2",
        _ => "text/plain; charset=utf-8",
    }
}

/// Builds versioned URLs for the files of `web/`, which browsers may cache for ever.
#[derive(Debug)]
pub(crate) struct Links(Option<Arc<Site>>);

impl Links {
    /// Returns the links for the current files. In a development build each call lists the folder,
    /// so reuse the result for several links.
    pub(crate) fn current() -> Self {
        Self(site().ok())
    }

    pub(crate) fn to(&self, name: &str) -> String {
        match &self.0 {
            Some(site) => format!("/web/{}/{name}", site.version),
            None => format!("/web/{name}"),
        }
    }
}

pub(crate) fn routes() -> Vec<Route> {
    let mut routes = routes! {
        GET "/web/{*path}" => serve_asset: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
        GET "/tickets-worker.js" => serve_worker: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
        GET "/embed.js" => serve_embed: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
    };
    let site = site();
    let names = site.iter().flat_map(|site| site.files.keys());
    for page in names.filter_map(|name| name.strip_suffix(PAGE)) {
        routes.extend(routes! {
            GET format!("/{page}") => add_slash: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
            GET format!("/{page}/") => serve_page: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
            GET format!("/{page}/{{*path}}") => serve_page: Anyone, NoKeys, NoBody, Safe, rate_limit: Unlimited;
        });
    }
    routes
}

async fn add_slash(_: Call<()>, uri: Uri) -> Redirect {
    Redirect::to(&format!("{}/", uri.path()))
}

/// Serves a page, or a file that has to be below the page's own path, such as a service worker.
async fn serve_page(_: Call<()>, uri: Uri, headers: HeaderMap) -> Result<Response, Problem> {
    let name = uri.path().trim_start_matches('/');
    let index = name.strip_suffix('/').map(|page| format!("{page}{PAGE}"));
    unversioned_file_response(&headers, index.as_deref().unwrap_or(name))
}

async fn serve_asset(
    _: Call<()>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let site = site()?;
    let (version, rest) = path.split_once('/').unwrap_or(("", &path));
    if version == site.version {
        return Ok(file_response(&site, &headers, rest, CachePolicy::Forever));
    }
    // The requesting page may have come from a server with another version. Serve this server's file, but don't let the
    // browser cache it permanently under the other version's URL.
    let is_version =
        version.len() == VERSION_CHARS && version.bytes().all(|byte| byte.is_ascii_hexdigit());
    Ok(file_response(&site, &headers, if is_version { rest } else { &path }, CachePolicy::Private))
}

async fn serve_embed(_: Call<()>, headers: HeaderMap) -> Result<Response, Problem> {
    Ok(file_response(&*site()?, &headers, EMBED, CachePolicy::Minutes))
}

/// Serves the service worker for offline tickets. It controls only paths below its own, so it lies at the root.
async fn serve_worker(_: Call<()>, headers: HeaderMap) -> Result<Response, Problem> {
    unversioned_file_response(&headers, "shop/tickets-worker.js")
}

/// Sends a file whose URL has no version.
fn unversioned_file_response(request: &HeaderMap, name: &str) -> Result<Response, Problem> {
    Ok(file_response(&*site()?, request, name, CachePolicy::Private))
}

fn file_response(site: &Site, request: &HeaderMap, name: &str, keep: CachePolicy) -> Response {
    let file = if name == ZONES { Some(&*ZONES_FILE) } else { site.files.get(name) };
    let Some(file) = file else { return Problem::page_not_found().into_response() };

    let is_gzipped = gzip::is_accepted(request) && gzip::is_compressible(file.kind);
    let body = if is_gzipped { file.gzipped() } else { file.bytes.clone() };
    let mut response = ([(header::CONTENT_TYPE, file.kind)], body).into_response();
    if is_gzipped {
        gzip::mark(&mut response);
    }

    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(header::CONTENT_SECURITY_POLICY, content_security_policy(name));
    cache::apply_to_file(request, response, &format!("\"{}\"", file.tag), keep)
}
