//! Uploaded logos and posters, kept in a directory or object store that all servers share.
//!
//! Invariants:
//! - Only files that this server encoded are stored and served, never an upload's own bytes.
//! - A file's name has the hash of its content, so it never changes, and an upload can be repeated.
//! - A name is handed out only after both sizes are stored.
//! - One picture is decoded at a time. The budget of bodies bounds those that wait.

mod colours;
mod convert;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::problem::Problem;
use bytes::Bytes;
use futures_util::StreamExt as _;
use rowlock_location::Location;
use rowlock_proto::ErrorCode;
use sha2::{Digest as _, Sha256};
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;

pub use self::convert::Kind;

/// Path below which pictures are served.
pub const FOLDER: &str = "/pictures/";
/// Size of the cache of files. When it is full, all are evicted.
const CACHE_BYTES_MAX: usize = 32 << 20;
const HASH_BYTES: usize = 16;
/// Ending of the second file of a picture: a poster for cards, or a logo on white.
const SMALL: &str = "-small.jpg";
/// Longest wait of an email or a PDF for its logo.
const LOGO_TIME_MAX: Duration = Duration::from_secs(3);

/// A stored picture. Its name, such as `HASH-1600x900.jpg`, has all that a page needs to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Picture {
    name: String,
    pub width: u32,
    pub height: u32,
}

impl Picture {
    pub fn parse(name: &str) -> Option<Self> {
        let stem = name.strip_suffix(".jpg").or_else(|| name.strip_suffix(".png"))?;
        let (hash, size) = stem.split_once('-')?;
        let (width, height) = size.split_once('x')?;
        let (width, height): (u16, u16) = (width.parse().ok()?, height.parse().ok()?);
        let is_hash = hash.len() == 2 * HASH_BYTES && hash.bytes().all(|it| it.is_ascii_hexdigit());
        let is_valid = is_hash && width > 0 && height > 0;
        is_valid.then(|| Self { name: name.to_owned(), width: width.into(), height: height.into() })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    fn small_name(&self) -> String {
        format!("{}{SMALL}", self.name.rsplit_once('.').map_or("", |(stem, _)| stem))
    }

    pub fn path(&self) -> String {
        format!("{FOLDER}{}", self.name)
    }

    pub fn small_path(&self) -> String {
        format!("{FOLDER}{}", self.small_name())
    }
}

/// The picture that an event's `imageUrl` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Poster {
    Uploaded(Picture),
    /// The URL of a picture on another server.
    Elsewhere(String),
}

impl Poster {
    /// Returns `None` unless pages may show the picture. An upload is recognised under any host name, so that it
    /// survives a change of the public URL.
    pub fn of(image_url: &str) -> Option<Self> {
        match image_url.rsplit_once(FOLDER).and_then(|(_, name)| Picture::parse(name)) {
            Some(picture) => Some(Self::Uploaded(picture)),
            None => {
                image_url.starts_with("https://").then(|| Self::Elsewhere(image_url.to_owned()))
            }
        }
    }

    /// Returns the address for a card in a list.
    pub fn card(&self) -> String {
        match self {
            Self::Uploaded(picture) => picture.small_path(),
            Self::Elsewhere(url) => url.clone(),
        }
    }

    /// Returns the address for the event's page.
    pub fn page(&self) -> String {
        match self {
            Self::Uploaded(picture) => picture.path(),
            Self::Elsewhere(url) => url.clone(),
        }
    }

    /// Returns the width and height of [`page`](Self::page), if they are known.
    pub const fn size(&self) -> Option<(u32, u32)> {
        match self {
            Self::Uploaded(picture) => Some((picture.width, picture.height)),
            Self::Elsewhere(_) => None,
        }
    }

    /// Returns the absolute address of [`card`](Self::card).
    pub fn url(&self, base_url: &str) -> String {
        let base = if self.size().is_some() { base_url } else { "" };
        format!("{base}{}", self.card())
    }
}

/// A logo for emails and PDFs: a baseline RGB JPEG on white.
#[derive(Clone, Debug)]
pub struct PrintedLogo {
    pub jpeg: Bytes,
    pub width: u32,
    pub height: u32,
}

#[derive(Debug, Default)]
struct Cache {
    files: HashMap<String, Bytes>,
    bytes: usize,
}

#[derive(Debug)]
pub struct Pictures {
    /// `None` if this server takes no uploads.
    store: Option<Location>,
    decoder: Arc<Semaphore>,
    cache: Mutex<Cache>,
    latest: watch::Sender<Option<String>>,
}

impl Pictures {
    pub(crate) fn new(store: Option<Location>) -> Self {
        Self {
            store,
            decoder: Arc::new(Semaphore::new(1)),
            cache: Mutex::default(),
            latest: watch::Sender::default(),
        }
    }

    /// Watches the name of this server's latest upload, from which backups learn that the store has changed.
    pub fn latest(&self) -> watch::Receiver<Option<String>> {
        self.latest.subscribe()
    }

    /// Lets any stored picture stand for the latest one, until there is an upload.
    pub async fn find_any(&self) {
        let Some(mut files) = self.store.as_ref().map(Location::files) else { return };
        while let Some(Ok((name, _))) = files.next().await {
            if Picture::parse(&name).is_some() {
                self.latest.send_modify(|latest| *latest = latest.take().or(Some(name)));
                return;
            }
        }
    }

    /// Stores a picture in the sizes of its kind. `file` is only awaited if this server has a store.
    pub async fn upload(
        &self,
        kind: Kind,
        file: impl Future<Output = Result<Bytes, Problem>>,
    ) -> Result<Picture, Problem> {
        let no_store =
            "picture storage is not configured; the server's operator must set --pictures";
        let store =
            self.store.as_ref().ok_or_else(|| Problem::new(ErrorCode::NotAllowed, no_store))?;
        let file = file.await?;
        // The header is checked first, so that a refusal doesn't wait for the decoder.
        let checked = spawn_blocking(move || convert::check(&file).map(|()| file));
        let file = checked.await.map_err(|_| Problem::internal())??;
        let permit = Arc::clone(&self.decoder).acquire_owned().await;
        let converted = spawn_blocking(move || {
            // The work goes on if the client leaves, so the permit must stay with it.
            let _permit = permit;
            convert::convert(&file, kind)
        });
        let converted = converted.await.map_err(|_| Problem::internal())??;
        let convert::Converted { full, extension, small, width, height } = converted;
        let hash = hex::encode(&Sha256::digest(&full)[..HASH_BYTES]);
        let picture =
            Picture { name: format!("{hash}-{width}x{height}.{extension}"), width, height };
        let small_name = picture.small_name();
        tokio::try_join!(store.put(&picture.name, full), store.put(&small_name, small))
            .map_err(|error| store_problem(&format!("{error:#}")))?;
        self.latest.send_replace(Some(picture.name.clone()));
        Ok(picture)
    }

    /// True if [`file`](Self::file) has this file without asking the store.
    pub fn is_cached(&self, name: &str) -> bool {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner).files.contains_key(name)
    }

    /// Returns a file; `None` if there is none of this name.
    pub async fn file(&self, name: &str) -> Result<Option<Bytes>, Problem> {
        let cache = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = cache().files.get(name).cloned();
        let full = name.strip_suffix(SMALL).map(|stem| format!("{stem}.jpg"));
        let is_picture = Picture::parse(full.as_deref().unwrap_or(name)).is_some();
        let Some(store) = self.store.as_ref().filter(|_| is_picture && cached.is_none()) else {
            return Ok(cached);
        };
        let found = store.get(name).await.map_err(|error| store_problem(&format!("{error:#}")))?;
        let Some(file) = found.map(Bytes::from) else { return Ok(None) };
        let mut cache = cache();
        if cache.bytes + file.len() > CACHE_BYTES_MAX {
            *cache = Cache::default();
        }
        cache.bytes += file.len();
        cache.files.insert(name.to_owned(), file.clone());
        Ok(Some(file))
    }

    /// Returns a brand's logo; `None` if it has none, or if the store doesn't answer.
    pub async fn logo_for_print(&self, logo: &Option<Picture>) -> Option<PrintedLogo> {
        let logo = logo.as_ref()?;
        let name = logo.small_name();
        let read = tokio::time::timeout(LOGO_TIME_MAX, Box::pin(self.file(&name)));
        Some(PrintedLogo { jpeg: read.await.ok()?.ok()??, width: logo.width, height: logo.height })
    }
}

fn store_problem(error: &str) -> Problem {
    tracing::warn!(error, "a request to the picture storage failed");
    Problem::new(ErrorCode::Unavailable, "the picture storage is unavailable; try again")
}
