//! Operations on a folder with a CA and its certificates.

use std::path::{Path, PathBuf};

use rowlock_cluster_base::error::Usage;
use rowlock_tls::{Certificate, Role};
use serde::Serialize;

use crate::certs::{self, Authority, Issued, State};

/// Remaining validity from which `list` says that a certificate expires soon, and the alert fires.
const SOON_S: i64 = 30 * 24 * 60 * 60;

#[derive(Debug, Serialize)]
pub struct Shown {
    pub role: Option<&'static str>,
    pub name: String,
    pub cluster: Option<String>,
    pub state: &'static str,
    #[serde(skip)]
    pub has_expired: bool,
    pub expires: String,
    pub hosts: Vec<String>,
    pub certificate: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<bool>,
}

impl Shown {
    fn new(certificate: Certificate, path: PathBuf, state: State) -> Self {
        let left_s = i64::try_from(certificate.expires_unix_s).unwrap_or(i64::MAX)
            - jiff::Timestamp::now().as_second();
        let has_expired = state == State::Current && left_s <= 0;
        let state = match left_s {
            _ if state == State::Revoked => "revoked",
            _ if state == State::Replaced => "replaced",
            ..=0 => "expired",
            1..SOON_S => "ends soon",
            SOON_S.. => "good",
        };
        let Certificate { identity, subject, expires, hosts, .. } = certificate;
        let identity = identity.ok();
        Self {
            role: identity.as_ref().map(|it| it.role().as_str()),
            name: identity.as_ref().map_or(subject, |it| it.name().to_owned()),
            cluster: identity.map(|it| it.cluster().to_owned()),
            state,
            has_expired,
            expires,
            hosts,
            certificate: path,
            key: None,
            new: None,
        }
    }
}

impl From<Issued> for Shown {
    fn from(issued: Issued) -> Self {
        let shown = Self::new(issued.certificate, issued.cert, State::Current);
        Self { key: Some(issued.key), new: Some(issued.is_new), ..shown }
    }
}

#[derive(Debug, Serialize)]
pub struct Made {
    pub cluster: String,
    pub ca: PathBuf,
    pub new: bool,
}

#[derive(Debug, Serialize)]
pub struct Revoked {
    pub revoked: String,
    pub ca: PathBuf,
}

/// Creates the CA of `cluster`, or of a new cluster, unless the folder has it.
pub fn create_ca(dir: &Path, cluster: Option<String>, days: u32) -> anyhow::Result<Made> {
    let cluster = match cluster {
        Some(cluster) => cluster.to_ascii_lowercase(),
        // An existing CA stays, and says which cluster it belongs to.
        None => match Authority::open(dir) {
            Ok(there) => there.cluster().to_owned(),
            Err(_) => hex::encode(rand::random::<[u8; 16]>()),
        },
    };
    if let Err(error) = rowlock_tls::Identity::new(&cluster, Role::Node, "1") {
        return Err(Usage(error.to_string()).into());
    }
    let (_, new) = Authority::create(dir, &cluster, days)?;
    Ok(Made { cluster, ca: dir.join("ca.crt"), new })
}

pub fn issue(
    dir: &Path,
    role: Role,
    name: &str,
    hosts: &[String],
    days: u32,
) -> anyhow::Result<Shown> {
    let authority = Authority::open(dir)?;
    let issued = authority.issue(&authority.identity(role, name)?, hosts, days)?;
    Ok(issued.into())
}

/// Without `hosts`, the new certificate has those of the old one.
pub fn renew(
    dir: &Path,
    role: Role,
    name: &str,
    hosts: &[String],
    days: u32,
) -> anyhow::Result<Shown> {
    let authority = Authority::open(dir)?;
    let hosts = (!hosts.is_empty()).then_some(hosts);
    let issued = authority.renew(&authority.identity(role, name)?, hosts, days)?;
    Ok(issued.into())
}

/// Passes each certificate to `renewed` at once, so that the caller knows of it even if a later one fails.
pub fn renew_all(
    dir: &Path,
    days: u32,
    renewed: impl Fn(&Shown) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let authority = Authority::open(dir)?;
    let there = certs::list(dir)?.into_iter().filter(|it| it.state == State::Current);
    for identity in there.filter_map(|it| it.certificate.identity.ok()) {
        renewed(&authority.renew(&identity, None, days)?.into())?;
    }
    Ok(())
}

pub fn revoke(dir: &Path, role: Role, name: &str) -> anyhow::Result<Revoked> {
    let authority = Authority::open(dir)?;
    let identity = authority.identity(role, name)?;
    let ca = authority.revoke(&identity)?;
    Ok(Revoked { revoked: identity.to_string(), ca })
}

pub fn list(dir: &Path) -> anyhow::Result<Vec<Shown>> {
    Ok(certs::list(dir)?
        .into_iter()
        .map(|it| Shown::new(it.certificate, it.path, it.state))
        .collect())
}
