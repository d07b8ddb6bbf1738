//! The cluster that a command works on, named by its nodes' addresses, a playground's directory or a saved context.
//!
//! Owns: finding the nodes and the operator's certificate ([`Context`]), and the files in which a playground describes
//! itself ([`Directory`], [`state`]).

mod choice;
mod directory;
pub mod inventory;
pub mod saved;
pub mod state;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::Context as _;
use rowlock_client::{Client, Config};
use rowlock_tls::{Dialer, Files, Tls};

pub use self::choice::{Flags, Sources, overriding_variable};
pub use self::directory::Directory;
use self::inventory::Folder;
use crate::reporter::Reporter;

/// Environment variable that names the nodes for a whole session, as `--endpoints` does for one command.
pub const ENDPOINTS: &str = "ROWLOCK_ENDPOINTS";
const PLAYGROUND: &str = "data/playground";

/// Timeout for a cluster's answer: nodes that were just started load their data first.
const CONNECT_WAIT: Duration = Duration::from_secs(15);
/// Added to errors: nodes with TLS don't answer callers without it.
pub const WITHOUT_TLS: &str =
    " without TLS (if the nodes use TLS, pass --tls-ca, --tls-cert and --tls-key)";

/// The cluster to ask, and where progress is reported.
#[derive(Clone, Debug)]
pub struct Context {
    pub reporter: Reporter,
    pub data: Option<PathBuf>,
    pub endpoints: Vec<String>,
    /// Certificate files for connections to nodes at `endpoints`.
    pub tls: Option<Files>,
    /// The saved context that all of this comes from.
    pub named: Option<String>,
}

impl Context {
    /// The playground's directory, given or default.
    pub fn directory(&self) -> Directory {
        Directory::new(self.data.as_deref().unwrap_or(Path::new(PLAYGROUND)))
    }

    /// The folder with the CA of a cluster that is no playground: that of its context, or else `certs`.
    pub fn certs(&self) -> PathBuf {
        let own = self.named.as_ref().and(self.tls.as_ref()).and_then(|it| it.ca.parent());
        own.filter(|dir| dir.join("ca.key").exists()).unwrap_or(Path::new("certs")).to_owned()
    }

    /// The folder that `rowctl cluster init` wrote for this cluster, found by the path of the CA's certificate.
    pub fn folder(&self) -> anyhow::Result<Option<Folder>> {
        match &self.tls {
            Some(files) if !self.endpoints.is_empty() => Folder::of_ca(&files.ca),
            _ => Ok(None),
        }
    }

    /// The folder of this cluster, if it is a rehearsal: a restored copy that must not touch its original.
    pub fn rehearsal_dir(&self) -> Option<&Path> {
        let files = self.tls.as_ref().filter(|_| !self.endpoints.is_empty())?;
        Folder::dir_of_ca(&files.ca).filter(|dir| Folder::is_rehearsal(dir))
    }

    /// The token key in the folder that `rowctl cluster init` wrote for a context, or else the playground's.
    pub fn token_key(&self) -> PathBuf {
        match self.named.is_some() && self.data.is_none() {
            true => self.certs().with_file_name("keys").join("token.key"),
            false => self.directory().token_key(),
        }
    }

    /// Addresses of the cluster's nodes.
    pub fn endpoints(&self) -> anyhow::Result<Vec<String>> {
        if !self.endpoints.is_empty() {
            if let Some(name) = &self.named {
                self.tls().with_context(|| format!("use context {name}"))?;
            }
            return Ok(self.endpoints.clone());
        }
        let directory = self.directory();
        let running = state::read(&directory)?.with_context(|| {
            format!(
                "no playground found in {}: name the cluster with --data or --endpoints, or with --context",
                directory.root().display()
            )
        })?;
        Ok(running.nodes.into_iter().map(|node| node.grpc).collect())
    }

    /// The operator's certificate. `None`: the cluster has no TLS, as far as this side knows.
    pub fn tls(&self) -> anyhow::Result<Option<Tls>> {
        let files = match self.endpoints.is_empty() {
            true => state::operator(&self.directory())?,
            false => self.tls.clone(),
        };
        files.map(Tls::open).transpose().context("read the operator's certificate")
    }

    pub async fn connect(&self) -> anyhow::Result<Client> {
        let (endpoints, tls) = (self.endpoints()?, self.tls()?);
        let config = Config { endpoints, connect_timeout: CONNECT_WAIT, ..Config::default() };
        let hint = if tls.is_none() { WITHOUT_TLS } else { "" };
        let client = Client::connect_by(config, &dialer(tls)).await;
        client.with_context(|| format!("connect to the cluster{hint}"))
    }
}

/// Returns this process's dialer. Commands pass nodes on by their recorded addresses, so every connection must know the
/// endpoints through which those can be reached.
pub fn dialer(tls: Option<Tls>) -> Dialer {
    static SHARED: LazyLock<Dialer> = LazyLock::new(Dialer::default);
    SHARED.with_tls(tls)
}
