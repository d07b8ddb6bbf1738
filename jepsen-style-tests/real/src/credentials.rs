//! The certificates of one cluster, from a CA of its own. Each process has the role that it has in production.
//!
//! Each holder uses copies of its files, as on a machine of its own: a change in the CA's folder reaches it only when it
//! is installed, and replacing its files changes nothing for the others.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context as _;
use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_tls::{Files, Role, Tls};

pub const DAYS: u32 = 365;
/// No certificate outlasts its CA, and each renewal of a run must last longer than the one before.
const CA_DAYS: u32 = 100 * DAYS;
/// The name of the operator, and of the API servers.
pub const NAME: &str = "fault-suite";
/// Folder of the holders' copies, within that of the CA.
const INSTALLED: &str = "installed";

/// The default is for a cluster without TLS.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    dir: Option<PathBuf>,
    operator: Option<(Files, Tls)>,
    /// Of the API servers, and of the workloads' clients.
    api: Option<(Files, Tls)>,
}

impl Credentials {
    pub fn create(dir: &Path, cluster: &str) -> anyhow::Result<Self> {
        Authority::create(dir, cluster, CA_DAYS)?;
        let open = |role| {
            let files = issue(dir, role, NAME)?;
            anyhow::Ok(Some((files.clone(), Tls::open(files)?)))
        };
        Ok(Self {
            dir: Some(dir.to_owned()),
            operator: open(Role::Operator)?,
            api: open(Role::Api)?,
        })
    }

    /// Returns the folder of the CA.
    pub fn dir(&self) -> Option<&Path> {
        self.dir.as_deref()
    }

    /// Returns the newest certificate that the CA has issued for a holder.
    pub fn newest(&self, role: Role, name: &str) -> anyhow::Result<Issued> {
        let authority = Authority::open(self.dir().context("the cluster has no TLS")?)?;
        let newest = authority.current(&authority.identity(role, name)?)?;
        newest.with_context(|| format!("{role}/{name} has no certificate"))
    }

    pub fn operator(&self) -> Option<Tls> {
        self.operator.as_ref().map(|(_, tls)| tls.clone())
    }

    /// Returns the variables that name the operator's files to `rowctl`.
    pub fn operator_env(&self) -> Vec<(&'static str, OsString)> {
        let Some((Files { ca, cert, key }, _)) = &self.operator else { return Vec::new() };
        vec![
            ("ROWLOCK_TLS_CA", ca.into()),
            ("ROWLOCK_TLS_CERT", cert.into()),
            ("ROWLOCK_TLS_KEY", key.into()),
        ]
    }

    pub fn api(&self) -> Option<Tls> {
        self.api.as_ref().map(|(_, tls)| tls.clone())
    }

    pub fn api_files(&self) -> Option<Files> {
        self.api.as_ref().map(|(files, _)| files.clone())
    }

    pub fn api_flags(&self) -> Vec<String> {
        self.api_files().as_ref().map(flags).unwrap_or_default()
    }

    /// Issues a node's certificate, and returns the flags that name it.
    pub fn node_flags(&self, node: u64) -> anyhow::Result<Vec<String>> {
        let Some(dir) = &self.dir else { return Ok(Vec::new()) };
        Ok(flags(&issue(dir, Role::Node, &node.to_string())?))
    }
}

fn issue(dir: &Path, role: Role, name: &str) -> anyhow::Result<Files> {
    let authority = Authority::open(dir)?;
    let issued = authority.issue(&authority.identity(role, name)?, &[], DAYS)?;

    fs::create_dir_all(dir.join(INSTALLED))?;
    let files = install(&issued)?;
    fs::copy(dir.join("ca.crt"), &files.ca)?;
    Ok(files)
}

/// Copies a certificate and its key over those that their holder uses. Returns the holder's files.
pub fn install(issued: &Issued) -> io::Result<Files> {
    let Issued { identity, .. } = issued;
    let folder = issued.cert.with_file_name(INSTALLED);
    let file =
        |ending: &str| folder.join(format!("{}-{}.{ending}", identity.role(), identity.name()));
    let files = Files { ca: file("ca"), cert: file("crt"), key: file("key") };

    // Both are copied before either is renamed: a process that starts needs a key that matches its certificate.
    let (new_cert, new_key) = (file("crt.new"), file("key.new"));
    fs::copy(&issued.cert, &new_cert)?;
    fs::copy(&issued.key, &new_key)?;
    fs::rename(new_key, &files.key)?;
    fs::rename(new_cert, &files.cert)?;
    Ok(files)
}

fn flags(Files { ca, cert, key }: &Files) -> Vec<String> {
    let files = [("ca", ca), ("cert", cert), ("key", key)];
    files.iter().map(|(name, path)| format!("--tls-{name}={}", path.display())).collect()
}
