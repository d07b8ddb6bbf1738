//! Reads what the operator's computer knows of a cluster: its folder, its playground and its certificates.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use rowlock_cluster_base::context::inventory::{Folder, Inventory};
use rowlock_cluster_base::context::state::{self, PlaygroundPlan, Running};
use rowlock_cluster_base::context::{Context, ENDPOINTS};
use rowlock_registry::{KeyFiles, Kind, PublicKey, Secrets};
use rowlock_tls::{Certificate, Expiry, Files, Identity, Scope};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::facts::quoted;
use crate::certs::{self, Authority, Listed, State};

/// The file that marks a folder which was written for a take-over.
pub const TAKE_OVER_MARK: &str = "restore.take-over";
pub(super) const SUCCESSOR_DIR: &str = "successor";

/// The flags and paths that select this cluster, which the commands in findings repeat. All paths are quoted for a shell.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// Directory of a playground.
    pub playground: Option<String>,
    /// Settings and processes of that playground.
    pub processes: Option<(PlaygroundPlan, Running)>,
    /// Flags that select the cluster, each after a space. Those that the environment gives are left out.
    pub flags: String,
    /// Role and name of the operator's certificate, as `rowctl cert` takes them, and its expiry.
    pub certificate: Option<(String, Expiry)>,
    /// The cluster's id, as that certificate has it.
    pub cluster: Option<String>,
    /// Folder with the key of the cluster's CA, unless it is a playground's or on another computer.
    pub ca_dir: Option<String>,
    /// True if the operator uses the certificate in that folder, so that a renewal needs no copying.
    pub is_certificate_in_ca_dir: bool,
    /// The certificates of that folder that are not revoked.
    pub issued: Vec<Issued>,
    pub inventory: Option<Inventory>,
    pub folder: FolderFiles,
    /// The error, if the cluster's folder or that of its CA can't be read. The cluster is examined without it then.
    pub unreadable: Option<String>,
}

/// A certificate in the CA's folder.
#[derive(Clone, Debug)]
pub struct Issued {
    pub role: &'static str,
    pub name: String,
    pub scope: Scope,
    pub expires_unix_s: u64,
    /// False if it was renewed since. It is still valid then.
    pub is_current: bool,
    /// True if an earlier machine had it, whose name a successor has taken.
    pub is_of_predecessor: bool,
}

/// The contents of the folder that `rowctl cluster init` wrote, besides its inventory and certificates.
#[derive(Clone, Debug, Default)]
pub struct FolderFiles {
    pub backup_key: Option<String>,
    pub backup_recipient: Option<String>,
    pub restore_script: Option<String>,
    /// True if the folder was written for a restore, whether or not that has run.
    pub is_for_restore: bool,
    pub is_for_take_over: bool,
    /// True if the inventory's backup location is a directory that this computer has.
    pub has_backup_dir: bool,
    /// A name for the folder of a successor that is free in the working directory.
    pub successor_dir: Option<String>,
    /// The file that the folder was last written from. Set by a caller that can read the folder's record.
    pub cluster_file: Option<String>,
    /// Names of all machines that have a folder. Some may have left the cluster file.
    pub machines: BTreeSet<String>,
    /// Ids of the API servers' keys.
    pub key_ids: BTreeSet<String>,
}

impl Target {
    pub(crate) fn of(context: &Context) -> anyhow::Result<Self> {
        let own = match context.tls() {
            Ok(tls) => tls.map(|tls| (tls.identity(), tls.expiry())),
            Err(error) => Some(context.tls.as_ref().and_then(expired_certificate).ok_or(error)?),
        };
        let mut target = Self::default();
        if let Some((identity, expiry)) = own {
            let holder = format!("{} {}", identity.role(), quoted(identity.name()));
            target.certificate = Some((holder, expiry));
            target.cluster = Some(identity.cluster().to_owned());
        }

        if context.endpoints.is_empty() {
            let directory = context.directory();
            let dir = quoted_path(directory.root());
            if context.data.is_some() {
                target.flags = format!(" --data {dir}");
            }
            target.playground = Some(dir);
            target.processes = state::read_plan(&directory)?.zip(state::read(&directory)?);
            return Ok(target);
        }

        target.flags = flags(context);
        let read = target.read_folder(context).and(target.read_certificates(context));
        target.unreadable = read.err().map(|error| format!("{error:#}"));
        Ok(target)
    }

    pub(super) fn is_rehearsal(&self) -> bool {
        self.inventory.as_ref().is_some_and(|inventory| inventory.is_rehearsal)
    }

    /// Returns true if the operator's certificate has expired, so that no node can be asked.
    pub(super) fn is_locked_out(&self, now: Timestamp) -> bool {
        self.certificate.as_ref().is_some_and(|(_, expiry)| is_past(expiry.own_unix_s, now))
    }

    fn read_folder(&mut self, context: &Context) -> anyhow::Result<()> {
        if let Some(Folder { dir, inventory }) = context.folder()? {
            self.folder = FolderFiles::read(&dir, inventory.as_ref());
            self.inventory = inventory;
        }
        Ok(())
    }

    fn read_certificates(&mut self, context: &Context) -> anyhow::Result<()> {
        let (Some(files), Some(cluster)) = (&context.tls, self.cluster.clone()) else {
            return Ok(());
        };
        let beside_ca = folder_of(&files.ca);
        let has_ca = |dir: &&Path| Authority::open(dir).is_ok_and(|ca| ca.cluster() == cluster);
        let ca_dir = [beside_ca, Path::new("certs")].into_iter().find(has_ca);
        self.ca_dir = ca_dir.map(quoted_path);
        self.is_certificate_in_ca_dir = ca_dir == Some(folder_of(&files.cert));

        // The key of a cluster's CA may be kept elsewhere, and its folder still has the certificates.
        let Some(dir) = ca_dir.or(self.inventory.is_some().then_some(beside_ca)) else {
            return Ok(());
        };
        for Listed { certificate, state, .. } in certs::list(dir)? {
            let Ok(identity) = &certificate.identity else { continue };
            if state != State::Revoked && identity.cluster() == cluster {
                let serial = hex::encode(&certificate.serial);
                let is_of_predecessor =
                    self.inventory.iter().any(|it| it.predecessor_serials.contains(&serial));
                self.issued.push(Issued {
                    role: identity.role().as_str(),
                    name: identity.name().to_owned(),
                    scope: certificate.scope,
                    expires_unix_s: certificate.expires_unix_s,
                    is_current: state == State::Current,
                    is_of_predecessor,
                });
            }
        }
        Ok(())
    }
}

impl FolderFiles {
    /// A file that is missing or can't be read only makes the advice less exact.
    fn read(dir: &Path, inventory: Option<&Inventory>) -> Self {
        let existing = |name: &str| {
            let path = dir.join(name);
            path.is_file().then(|| quoted_path(&path))
        };
        let machines = std::fs::read_dir(dir.join("machines")).into_iter().flatten().flatten();

        let key_file = |kind: Kind| (kind, vec![dir.join(format!("keys/{kind}.key"))]);
        let keys = Secrets::read(&KeyFiles::from(Kind::ALL.map(key_file))).unwrap_or_default();

        Self {
            backup_key: existing("backup.key"),
            backup_recipient: existing("backup.key.pub"),
            // A script that has run would restore the predecessor's history, without this cluster's sales.
            restore_script: existing("restore").filter(|_| !dir.join("restore.done").exists()),
            is_for_restore: dir.join("restore").is_file(),
            is_for_take_over: dir.join(TAKE_OVER_MARK).exists(),
            has_backup_dir: inventory.is_some_and(|it| Path::new(&it.backup.location).is_dir()),
            successor_dir: free_successor_dir(Path::new(".")),
            cluster_file: None,
            machines: machines.map(|it| it.file_name().to_string_lossy().into_owned()).collect(),
            key_ids: keys.public().values().flatten().map(PublicKey::id).collect(),
        }
    }
}

/// Returns the first of `successor`, `successor-2` and so on that `parent` lacks.
pub fn free_successor_dir(parent: &Path) -> Option<String> {
    let numbered = (2..u16::MAX).map(|number| format!("{SUCCESSOR_DIR}-{number}"));
    let mut names = std::iter::once(SUCCESSOR_DIR.to_owned()).chain(numbered);
    names.find(|name| !parent.join(name).exists())
}

fn quoted_path(path: &Path) -> String {
    quoted(&path.to_string_lossy())
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn is_past(unix_s: u64, now: Timestamp) -> bool {
    i64::try_from(unix_s).is_ok_and(|time| time < now.as_second())
}

/// Reads a certificate that TLS refuses to load. Returns `None` unless its expiry is the reason.
fn expired_certificate(files: &Files) -> Option<(Identity, Expiry)> {
    let read = |path: &Path| Certificate::read(&CertificateDer::from_pem_file(path).ok()?).ok();
    let (own, ca) = (read(&files.cert)?, read(&files.ca)?);

    let expiry = Expiry { own_unix_s: own.expires_unix_s, ca_unix_s: ca.expires_unix_s };
    is_past(expiry.own_unix_s, Timestamp::now()).then_some((own.identity.ok()?, expiry))
}

/// Returns the flags that name a cluster that is no playground.
pub fn flags(context: &Context) -> String {
    if let Some(name) = &context.named {
        return format!(" --context {}", quoted(name));
    }

    let mut given = vec![("endpoints", ENDPOINTS, PathBuf::from(context.endpoints.join(",")))];
    if let Some(files) = context.tls.clone() {
        given.push(("tls-ca", "ROWLOCK_TLS_CA", files.ca));
        given.push(("tls-cert", "ROWLOCK_TLS_CERT", files.cert));
        given.push(("tls-key", "ROWLOCK_TLS_KEY", files.key));
    }

    given
        .retain(|(_, name, value)| std::env::var_os(name).is_none_or(|it| Path::new(&it) != value));
    given.iter().map(|(flag, _, value)| format!(" --{flag} {}", quoted_path(value))).collect()
}
