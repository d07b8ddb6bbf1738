//! A place for files: a directory, or a prefix in an object store that speaks S3.
//!
//! Invariants:
//! - A file appears whole and durable, or not at all.
//! - Credentials come from the environment, under AWS's names, or from [`set_variables`]. Without them nothing
//!   is tried: left to itself, `object_store` would ask the instance metadata service.
//! - A bucket that fails is asked again for as long as [`Retry`] says. One that refuses a request is not.

mod connector;
mod failure;
mod requests;
mod retry;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{env, fmt};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::buffered::BufWriter;
use object_store::client::HttpConnector;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path as Key;
use object_store::{ClientOptions, ObjectMeta, ObjectStore, ObjectStoreExt as _};

pub use self::failure::{described, is_refusal};
use self::requests::{Bucket, Requests};
pub use self::retry::Retry;

/// The region of a bucket whose variables name none.
pub const DEFAULT_REGION: &str = "us-east-1";
const SCHEME: &str = "s3://";
/// Size of the parts of a large file. S3 takes 10,000 of them.
const PART_BYTES: usize = 16 << 20;
const PARTS_IN_FLIGHT: usize = 2;
/// Overrides the period of [`Retry::LONG`].
const RETRY_VARIABLE: &str = "ROWLOCK_STORE_RETRY_SECONDS";

/// The variables that take the place of the environment's, by the URL at and below which they apply.
static VARIABLES: Mutex<BTreeMap<String, BTreeMap<String, String>>> = Mutex::new(BTreeMap::new());

/// A folder of a file system or of a bucket. Clones are cheap.
#[derive(Clone)]
pub struct Location {
    store: Arc<dyn ObjectStore>,
    prefix: Key,
    /// The URL, or the absolute path.
    name: String,
    dir: Option<PathBuf>,
}

impl fmt::Debug for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Returns the text if it is a URL rather than a directory.
pub fn url(place: &Path) -> Option<&str> {
    place.to_str().filter(|text| text.contains("://"))
}

/// Returns the name of a place, which is the same from every working directory.
pub fn name_of(place: &Path) -> anyhow::Result<String> {
    Ok(match url(place) {
        Some(url) => url.trim_end_matches('/').to_owned(),
        None => std::path::absolute(place)?.components().collect::<PathBuf>().display().to_string(),
    })
}

/// Creates a directory that only its owner can read.
pub fn make_private(dir: &Path) -> anyhow::Result<()> {
    let made = DirBuilder::new().recursive(true).mode(0o700).create(dir);
    made.with_context(|| format!("create {}", dir.display()))
}

impl Location {
    /// Opens `s3://bucket/prefix`, or a directory that exists.
    pub fn open(place: &Path) -> anyhow::Result<Self> {
        Self::open_with(place, Retry::LONG)
    }

    /// Like [`Self::open`], with other limits of waiting.
    pub fn open_with(place: &Path, retry: Retry) -> anyhow::Result<Self> {
        if let Some(url) = url(place) {
            return Self::bucket_with(url, |name| variable(url, name), retry, connector::Connector);
        }
        ensure!(place.is_dir(), "there is no directory {}", place.display());
        let store = LocalFileSystem::new_with_prefix(place).map_err(described)?;
        let store = Arc::new(store.with_fsync(true).with_automatic_cleanup(true));
        let dir = Some(place.to_owned());
        Ok(Self { store, prefix: Key::default(), name: name_of(place)?, dir })
    }

    /// Returns an empty place in memory, for tests.
    pub fn in_memory() -> Self {
        let store = Arc::new(InMemory::new());
        Self { store, prefix: Key::default(), name: "memory".to_owned(), dir: None }
    }

    /// Opens a place, and creates it if it is a directory.
    pub fn create(place: &Path) -> anyhow::Result<Self> {
        Self::create_with(place, Retry::LONG)
    }

    /// Like [`Self::create`], with other limits of waiting.
    pub fn create_with(place: &Path, retry: Retry) -> anyhow::Result<Self> {
        if url(place).is_none() {
            make_private(place)?;
        }
        Self::open_with(place, retry)
    }

    /// Opens `s3://bucket/prefix`.
    pub fn bucket(url: &str) -> anyhow::Result<Self> {
        Self::bucket_from(url, |name| variable(url, name))
    }

    /// Like [`Self::bucket`], with the variables of `named` instead of the environment's.
    pub fn bucket_from(url: &str, named: impl Fn(&str) -> Option<String>) -> anyhow::Result<Self> {
        Self::bucket_with(url, named, Retry::LONG, connector::Connector)
    }

    fn bucket_with(
        url: &str,
        named: impl Fn(&str) -> Option<String>,
        mut retry: Retry,
        connector: impl HttpConnector,
    ) -> anyhow::Result<Self> {
        let path = url
            .strip_prefix(SCHEME)
            .context("the location must be s3://bucket or s3://bucket/prefix")?;
        let path = path.trim_end_matches('/');
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        let fits = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
        if bucket.is_empty() || !bucket.chars().all(fits) {
            bail!("{url} lacks a valid bucket name");
        }
        let prefix = Key::parse(prefix).with_context(|| format!("read {url}"))?;
        let needed = |name| {
            let value = named(name).with_context(|| {
                format!(
                    "the environment lacks {name}: {url} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and \
                     outside AWS also AWS_ENDPOINT_URL"
                )
            })?;
            header_safe(name, value)
        };
        let region = named("AWS_REGION").or_else(|| named("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| DEFAULT_REGION.to_owned());
        ensure!(region.chars().all(fits), "AWS_REGION is not a valid region");
        let endpoint = named("AWS_ENDPOINT_URL_S3").or_else(|| named("AWS_ENDPOINT_URL"));
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let uri: hyper::Uri = endpoint.parse().context("read AWS_ENDPOINT_URL")?;
        let server = uri.authority().context("AWS_ENDPOINT_URL is not a valid server URL")?;
        let is_plain = uri.scheme_str() == Some("http");
        let scheme = if is_plain { "http" } else { "https" };
        let endpoint = format!("{scheme}://{server}{}", uri.path());
        reqwest::Url::parse(&endpoint).context("read AWS_ENDPOINT_URL")?;
        let options = ClientOptions::new()
            .with_allow_http(is_plain)
            .with_no_system_certificates(is_plain)
            .with_timeout_disabled();
        if let Some(text) = named(RETRY_VARIABLE).filter(|_| retry == Retry::LONG) {
            let wrong = || format!("{RETRY_VARIABLE} must be a number of seconds, not {text:?}");
            retry.period = Duration::from_secs(text.parse().ok().with_context(wrong)?);
        }
        let shared = Arc::new(Bucket::new(region.clone(), retry));
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_region(region)
            .with_endpoint(endpoint)
            .with_disable_bulk_delete(
                named("AWS_DISABLE_BULK_DELETE").is_some_and(|it| it == "true"),
            )
            .with_retry(retry.config())
            .with_http_connector(Requests { connector, bucket: Arc::clone(&shared) })
            .with_client_options(options);
        if named("AWS_ACCESS_KEY_ID").is_none_or(|it| it.is_empty()) && has_role(&named) {
            for name in ROLE_VARIABLES.into_iter().flatten() {
                if let Some(value) = named(name) {
                    builder = builder.with_config(name.to_lowercase().parse()?, value);
                }
            }
        } else {
            builder = builder
                .with_access_key_id(needed("AWS_ACCESS_KEY_ID")?)
                .with_secret_access_key(needed("AWS_SECRET_ACCESS_KEY")?);
        }
        if let Some(token) = named("AWS_SESSION_TOKEN") {
            builder = builder.with_token(header_safe("AWS_SESSION_TOKEN", token)?);
        }
        install_provider();
        let store = Arc::new(builder.build().map_err(described)?);
        shared.store.get_or_init(|| Arc::downgrade(&store));
        let name = format!("{SCHEME}{path}");
        Ok(Self { store, prefix, name, dir: None })
    }

    /// Returns a folder within this one.
    pub fn folder(&self, name: &str) -> anyhow::Result<Self> {
        Ok(Self {
            store: Arc::clone(&self.store),
            prefix: self.key(name)?,
            name: format!("{}/{name}", self.name),
            dir: self.dir.as_ref().map(|dir| dir.join(name)),
        })
    }

    /// Returns the directory, unless this is in a bucket.
    pub fn dir(&self) -> Option<&Path> {
        self.dir.as_deref()
    }

    fn key(&self, name: &str) -> anyhow::Result<Key> {
        Ok(Key::parse(format!("{}/{name}", self.prefix))?)
    }

    /// Writes a file whole, or leaves the old one.
    pub async fn put(&self, name: &str, body: Vec<u8>) -> anyhow::Result<()> {
        let put = self.store.put(&self.key(name)?, body.into()).await;
        put.map(drop).map_err(described).with_context(|| format!("write {self}/{name}"))
    }

    /// Begins a file of any size. It appears when the writer is shut down.
    pub fn writer(&self, name: &str) -> anyhow::Result<BufWriter> {
        let writer = BufWriter::with_capacity(Arc::clone(&self.store), self.key(name)?, PART_BYTES);
        Ok(writer.with_max_concurrency(PARTS_IN_FLIGHT))
    }

    /// Returns the contents of a file piece by piece; `None` if it is not there.
    pub async fn stream(
        &self,
        name: &str,
    ) -> anyhow::Result<Option<BoxStream<'static, anyhow::Result<Bytes>>>> {
        let what = format!("read {self}/{name}");
        let found = match self.store.get(&self.key(name)?).await {
            Ok(found) => found,
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(described(error).context(what)),
        };
        let pieces = found.into_stream();
        Ok(Some(pieces.map_err(move |error| described(error).context(what.clone())).boxed()))
    }

    /// Returns the contents of a small file; `None` if it is not there.
    pub async fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let Some(mut pieces) = self.stream(name).await? else { return Ok(None) };
        let mut whole = Vec::new();
        while let Some(piece) = pieces.try_next().await? {
            whole.extend_from_slice(&piece);
        }
        Ok(Some(whole))
    }

    /// Returns the names of the folders directly in this one.
    pub async fn folders(&self) -> anyhow::Result<Vec<String>> {
        let listed = self.store.list_with_delimiter(Some(&self.prefix)).await;
        let listed = listed.map_err(described).with_context(|| format!("list {self}"))?;
        Ok(listed.common_prefixes.iter().filter_map(Key::filename).map(str::to_owned).collect())
    }

    /// Returns the path and size of each file at any depth, in no order.
    pub fn files(&self) -> BoxStream<'static, anyhow::Result<(String, u64)>> {
        self.described_files(self.store.list(Some(&self.prefix)))
    }

    /// Like [`Self::files`], for the paths that sort after `name`. A bucket does not read the others.
    pub fn files_after(
        &self,
        name: &str,
    ) -> anyhow::Result<BoxStream<'static, anyhow::Result<(String, u64)>>> {
        Ok(self.described_files(self.store.list_with_offset(Some(&self.prefix), &self.key(name)?)))
    }

    fn described_files(
        &self,
        listed: BoxStream<'static, object_store::Result<ObjectMeta>>,
    ) -> BoxStream<'static, anyhow::Result<(String, u64)>> {
        let (prefix, what) = (self.prefix.to_string(), format!("list {self}"));
        let files = listed.map(move |file| {
            let file = file.map_err(described).with_context(|| what.clone())?;
            let key: &str = file.location.as_ref();
            let path = key.strip_prefix(&prefix).unwrap_or(key).trim_start_matches('/');
            Ok((path.to_owned(), file.size))
        });
        files.boxed()
    }

    /// Deletes files. One that is not there is no error.
    pub async fn delete(&self, names: impl IntoIterator<Item = String>) -> anyhow::Result<()> {
        let keys = names.into_iter().map(|name| self.key(&name));
        let keys = keys.collect::<anyhow::Result<Vec<_>>>()?;
        let mut deleted = self.store.delete_stream(stream::iter(keys).map(Ok).boxed());
        while let Some(result) = deleted.next().await {
            match result {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                // Some stores report this within a bulk delete, and `object_store` passes it on only as text.
                Err(error) if error.to_string().ends_with("(code: NoSuchKey)") => {}
                Err(error) => return Err(described(error).context(format!("delete in {self}"))),
            }
        }
        Ok(())
    }

    /// Deletes this folder with all that is in it.
    pub async fn delete_all(&self) -> anyhow::Result<()> {
        match self.dir() {
            // A listing hides the temporary files of writers that died.
            Some(dir) if dir.exists() => {
                std::fs::remove_dir_all(dir).with_context(|| format!("delete {self}"))
            }
            Some(_) => Ok(()),
            None => {
                let paths: Vec<_> = self.files().map_ok(|(path, _)| path).try_collect().await?;
                self.delete(paths).await
            }
        }
    }
}

/// Overrides variables of the environment for each URL at or below `place` that this process opens from now on. An empty
/// value hides a variable, and the place `s3://` stands for all buckets.
pub fn set_variables(place: &str, variables: BTreeMap<String, String>) {
    let mut all = VARIABLES.lock().unwrap_or_else(PoisonError::into_inner);
    all.insert(place.to_owned(), variables);
}

/// Returns true if the environment itself has an access key or a role.
pub fn environment_has_credentials() -> bool {
    environment_variable("AWS_ACCESS_KEY_ID").is_some() || has_role(&environment_variable)
}

fn environment_variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn variable(url: &str, name: &str) -> Option<String> {
    let all = VARIABLES.lock().unwrap_or_else(PoisonError::into_inner);

    // A place sorts after the places that contain it, so the nearest comes first here.
    let mut around = all.iter().rev().filter(|(place, _)| Path::new(url).starts_with(place));
    match around.find_map(|(_, variables)| variables.get(name)) {
        Some(value) => (!value.is_empty()).then(|| value.clone()),
        None => environment_variable(name),
    }
}

/// Chooses the cryptography of this process. `reqwest` panics if it builds a client before that.
#[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
pub fn install_provider() {
    // An error means that it is installed already.
    drop(rustls::crypto::ring::default_provider().install_default());
}

/// `object_store` panics on a value that can't stand in an HTTP header.
fn header_safe(name: &str, value: String) -> anyhow::Result<String> {
    ensure!(!value.chars().any(char::is_control), "{name} contains a control character");
    Ok(value)
}

/// The variables by which a platform gives a program a role: EKS by web identity, EKS Pod Identity, and ECS.
const ROLE_VARIABLES: [&[&str]; 3] = [
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
];

/// The role of an EC2 instance has no variables. It must be asked for: elsewhere, a forgotten key would end in a long
/// wait for the metadata service instead of a clear error.
fn has_role(named: &impl Fn(&str) -> Option<String>) -> bool {
    ROLE_VARIABLES.iter().any(|names| names.iter().all(|name| named(name).is_some()))
        || named("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it == "false")
}
