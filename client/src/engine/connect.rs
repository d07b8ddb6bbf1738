//! The engine itself: its connection, and the loops through which all its calls pass.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_tls::{Files, Tls};

use super::ConnectError;
use super::error::{Error, Raw};
use super::identity::Key;
use super::labels::LabelCache;
use crate::model::error::Error as CallError;
use crate::transport::client::{Client, Config};
use crate::transport::retry::{Retry, decides};

const TIMEOUT: Duration = Duration::from_secs(30);
/// Number of the latest commands in doubt that are remembered.
const DOUBTS_MAX: usize = 4_096;

/// A connection to a cluster. Connect once and clone it: clones share their connections and cached seat maps.
#[derive(Clone)]
pub struct Engine {
    pub(super) client: Client,
    pub(super) timeout: Duration,
    pub(super) labels: Arc<LabelCache>,
    doubts: Arc<Mutex<VecDeque<Key>>>,
}

/// Settings of a connection; see [`Engine::builder`].
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    endpoints: Vec<String>,
    files: Option<Files>,
}

impl Builder {
    /// Uses these certificates. The default is those that `ROWLOCK_TLS_CA`, `ROWLOCK_TLS_CERT` and `ROWLOCK_TLS_KEY`
    /// name, or no TLS if they are not set.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// use rowlock_client::tls::Files;
    ///
    /// let files = Files { ca: "ca.crt".into(), cert: "shop.crt".into(), key: "shop.key".into() };
    /// let engine = Engine::builder(["node-1:7001"]).tls(files).connect().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None here: [`Self::connect`] reads the files.
    pub fn tls(self, files: Files) -> Self {
        Self { files: Some(files), ..self }
    }

    /// Connects to the cluster.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// match Engine::builder(["node-1:7001"]).connect().await {
    ///     Ok(_) => println!("connected"),
    ///     Err(ConnectError::Unreachable(why)) => println!("try again later: {why}"),
    ///     Err(mistake) => return Err(mistake.into()),
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`ConnectError::Unreachable`] if no node answers for five seconds. A wrong address, file, certificate or role
    /// fails at once, with its cause.
    pub async fn connect(self) -> Result<Engine, ConnectError> {
        let files = match self.files {
            Some(files) => Some(files),
            None => Files::from_env(|name| std::env::var_os(name))?,
        };
        let config = Config { endpoints: self.endpoints, ..Config::default() };
        let has_files = files.is_some();
        match Client::connect_checked(config, files.map(Tls::open).transpose()?).await {
            Err(ConnectError::Tls(cause)) if !has_files => Err(ConnectError::Tls(format!(
                "{cause}; set ROWLOCK_TLS_CA, ROWLOCK_TLS_CERT and ROWLOCK_TLS_KEY, or call Builder::tls"
            ))),
            connected => connected.map(Engine::from),
        }
    }
}

impl Engine {
    /// Begins a connection to nodes given as `host:port`. One running node is enough: it names the others.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example() -> Result<(), BoxError> {
    /// let engine = Engine::builder(["node-1:7001", "node-2:7001"]).connect().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None here: [`Builder::connect`] checks the addresses.
    pub fn builder(endpoints: impl IntoIterator<Item: Into<String>>) -> Builder {
        Builder { endpoints: endpoints.into_iter().map(Into::into).collect(), files: None }
    }

    /// Returns an engine that repeats unanswered calls for this long, instead of 30 seconds. So do the events and
    /// orders that it returns. A call that has begun may take [`Config::call_timeout`] more.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine) -> Result<(), BoxError> {
    /// let patient = engine.with_timeout(std::time::Duration::from_secs(300));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// Returns the client underneath, for promotions, waiting rooms, doors and all else.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, order: Order, alice: Customer) -> Result<(), BoxError> {
    /// let key = Key::of("order-88/promotion");
    /// engine.client().apply_promotion(order.id, "SPRING", alice.into(), key.into()).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// None. The client's commands need [`Retry`].
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Repeats a query until it is answered, or the timeout has passed.
    pub(super) async fn read<T, F: Future<Output = Raw<T>>>(
        &self,
        query: impl FnMut() -> F,
    ) -> Result<T, Error> {
        Retry::new().run(self.timeout, query).await.map_err(Error::from_query)
    }

    /// Keeps a doubt from one call to the next: while a command may be under way, its repeat is never "not done".
    pub(super) fn keep_doubt(&self, command: Key, error: CallError) -> CallError {
        if decides(&error) {
            return error;
        }
        let mut doubts = self.doubts.lock().unwrap_or_else(PoisonError::into_inner);
        if doubts.contains(&command) {
            return CallError::Unknown;
        }
        if error == CallError::Unknown {
            doubts.truncate(DOUBTS_MAX - 1);
            doubts.push_front(command);
        }
        error
    }
}

impl From<Client> for Engine {
    fn from(client: Client) -> Self {
        Self { client, timeout: TIMEOUT, labels: Arc::default(), doubts: Arc::default() }
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
