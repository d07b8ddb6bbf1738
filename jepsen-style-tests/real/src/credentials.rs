//! The certificates of one cluster, from a CA of its own. Each process has the role that it has in production.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_tls::{Files, Role, Tls};

const DAYS: u32 = 365;
const NAME: &str = "fault-suite";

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
        Authority::create(dir, cluster, DAYS)?;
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
    let Issued { cert, key, .. } = authority.issue(&authority.identity(role, name)?, &[], DAYS)?;
    // Each holder has a copy, as on a machine of its own: replacing it changes nothing for the others.
    let ca = cert.with_extension("ca");
    std::fs::copy(dir.join("ca.crt"), &ca)?;
    Ok(Files { ca, cert, key })
}

fn flags(Files { ca, cert, key }: &Files) -> Vec<String> {
    let files = [("ca", ca), ("cert", cert), ("key", key)];
    files.iter().map(|(name, path)| format!("--tls-{name}={}", path.display())).collect()
}
