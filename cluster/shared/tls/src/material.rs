//! The certificate files of a process, read and checked against one another.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, RootCertStore};

use crate::certificate::{self, Certificate, Identity};
use crate::explain::explain;
use crate::revoked_name::RevokedName;

/// Files with a process's certificates, all in PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The CA's certificates and its revocation lists.
    pub ca: PathBuf,
    /// The process's own certificate, followed by intermediate ones if there are any.
    pub cert: PathBuf,
    /// The key of that certificate.
    pub key: PathBuf,
}

/// Environment variables that name the files, for all programs but API servers.
const ENVIRONMENT: [&str; 3] = ["ROWLOCK_TLS_CA", "ROWLOCK_TLS_CERT", "ROWLOCK_TLS_KEY"];

impl Files {
    /// Returns the files that the environment names, or `None` if no variable is set.
    pub fn from_env(read: impl Fn(&str) -> Option<OsString>) -> Result<Option<Self>, Error> {
        let named = ENVIRONMENT.map(|name| read(name).filter(|it| !it.is_empty()));
        match named.map(|name| name.map(PathBuf::from)) {
            [None, None, None] => Ok(None),
            [Some(ca), Some(cert), Some(key)] => Ok(Some(Self { ca, cert, key })),
            _ => Err(Error::Environment),
        }
    }
}

/// Reason why files can't be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{} must be set together: set all of them, or none", ENVIRONMENT.join(", "))]
    Environment,
    #[error("read {path}")]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{path} is not PEM: {why}")]
    Form { path: PathBuf, why: String },
    #[error("{path} has no {what}")]
    Lacks { path: PathBuf, what: &'static str },
    #[error("{path}: {why}")]
    Certificate { path: PathBuf, why: certificate::Error },
    #[error("{cert} and {key} don't belong together: {why}")]
    Key { cert: PathBuf, key: PathBuf, why: String },
    #[error("{ca} can't be used: {why}")]
    Ca { ca: PathBuf, why: String },
    #[error("{cert} expired on {on}; `rowctl cert renew` makes a new one")]
    Expired { cert: PathBuf, on: String },
    #[error("{ca} does not accept {cert}: {why}")]
    Stranger { ca: PathBuf, cert: PathBuf, why: String },
    #[error("{cert} is for {is}, not for {wanted}")]
    Wrong { cert: PathBuf, is: String, wanted: String },
}

/// Contents of the files at one time.
pub(crate) struct Material {
    pub(crate) provider: Arc<CryptoProvider>,
    /// Verifies chains of both clients and servers: a node uses one certificate in both roles.
    pub(crate) trusted: Arc<dyn ClientCertVerifier>,
    revoked_names: Vec<RevokedName>,
    pub(crate) own: Arc<CertifiedKey>,
    pub(crate) identity: Identity,
    pub(crate) certificate: Certificate,
    /// Expiry of the CA certificate that expires first.
    pub(crate) ca_expires_unix_s: u64,
}

impl Material {
    pub(crate) fn load(files: &Files) -> Result<Self, Error> {
        let Files { ca, cert, key } = files;
        #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
        let provider = Arc::new(ring::default_provider());

        let bytes = read(ca)?;
        let authorities: Vec<CertificateDer<'static>> = sections(ca, &bytes)?;
        let revoked: Vec<CertificateRevocationListDer<'static>> = sections(ca, &bytes)?;
        let revoked_names = RevokedName::all_in(&String::from_utf8_lossy(&bytes))
            .map_err(|why| Error::Ca { ca: ca.clone(), why: why.to_string() })?;
        let mut roots = RootCertStore::empty();
        let mut ca_expires_unix_s = u64::MAX;
        for authority in authorities {
            let parsed = Certificate::read(&authority)
                .map_err(|why| Error::Certificate { path: ca.clone(), why })?;
            ca_expires_unix_s = ca_expires_unix_s.min(parsed.expires_unix_s);
            let added = roots.add(authority);
            added.map_err(|why| Error::Ca { ca: ca.clone(), why: why.to_string() })?;
        }
        if roots.is_empty() {
            return Err(Error::Lacks { path: ca.clone(), what: "certificate" });
        }
        let trusted =
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
                .with_crls(revoked)
                .only_check_end_entity_revocation()
                .allow_unknown_revocation_status()
                .build()
                .map_err(|why| Error::Ca { ca: ca.clone(), why: why.to_string() })?;

        let chain: Vec<CertificateDer<'static>> = sections(cert, &read(cert)?)?;
        let Some((leaf, intermediates)) = chain.split_first() else {
            return Err(Error::Lacks { path: cert.clone(), what: "certificate" });
        };
        let invalid = |why| Error::Certificate { path: cert.clone(), why };
        let certificate = Certificate::read(leaf).map_err(invalid)?;
        let identity = certificate.identity.clone().map_err(invalid)?;
        let now = UnixTime::now();
        if certificate.expires_unix_s < now.as_secs() {
            return Err(Error::Expired { cert: cert.clone(), on: certificate.expires });
        }
        verify(&*trusted, &revoked_names, leaf, intermediates, now).map_err(|why| {
            Error::Stranger { ca: ca.clone(), cert: cert.clone(), why: explain(&why) }
        })?;

        let private = match PrivateKeyDer::from_pem_slice(&read(key)?) {
            Ok(private) => private,
            Err(pem::Error::NoItemsFound) => {
                return Err(Error::Lacks { path: key.clone(), what: "private key" });
            }
            Err(why) => return Err(Error::Form { path: key.clone(), why: why.to_string() }),
        };
        warn_if_world_readable(key);
        let own = CertifiedKey::from_der(chain, private, &provider).map_err(|why| Error::Key {
            cert: cert.clone(),
            key: key.clone(),
            why: why.to_string(),
        })?;
        let own = Arc::new(own);
        Ok(Self { provider, trusted, revoked_names, own, identity, certificate, ca_expires_unix_s })
    }

    /// Fails unless a CA has signed the certificate, and it is neither out of date nor revoked.
    pub(crate) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        verify(&*self.trusted, &self.revoked_names, leaf, intermediates, now)
    }
}

fn verify(
    trusted: &dyn ClientCertVerifier,
    revoked_names: &[RevokedName],
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<(), rustls::Error> {
    trusted.verify_client_cert(leaf, intermediates, now)?;
    let certificate = Certificate::read(leaf).map_err(|_| CertificateError::BadEncoding)?;
    if revoked_names.iter().any(|name| name.covers(&certificate)) {
        return Err(CertificateError::Revoked.into());
    }
    Ok(())
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(|source| Error::Read { path: path.to_owned(), source })
}

/// Parses all sections of one type in a PEM file.
fn sections<T: PemObject>(path: &Path, bytes: &[u8]) -> Result<Vec<T>, Error> {
    let found: Result<_, _> = T::pem_slice_iter(bytes).collect();
    found.map_err(|why| Error::Form { path: path.to_owned(), why: why.to_string() })
}

#[cfg(unix)]
fn warn_if_world_readable(key: &Path) {
    use std::os::unix::fs::PermissionsExt as _;
    let is_world_readable =
        std::fs::metadata(key).is_ok_and(|file| file.permissions().mode() & 0o007 != 0);
    if is_world_readable {
        let path = key.display();
        tracing::warn!(%path, "every user of this machine can read a key; set its mode to 0600");
    }
}

#[cfg(not(unix))]
const fn warn_if_world_readable(_key: &Path) {}
