//! A CA for operators who have none, and the certificates that it issued: a folder of PEM files.
//!
//! ```text
//! DIR/ca.crt, ca.key            the CA. ca.crt also lists what was revoked: every process needs it
//! DIR/node-1.crt, node-1.key    what a process needs beside it
//! DIR/issued/                   a copy of each certificate that was issued and is not revoked
//! DIR/revoked/                  certificates that don't count any more
//! ```
//!
//! Owns: the folder. Must not: say who may do what (the node does).
//!
//! Invariants:
//! - A key is readable by its owner only, from its first byte on.
//! - While a file is replaced, readers see either the old one or the new one.
//! - Each step can be repeated after a crash.
//! - Revoking a name ends all its certificates: those in the folder by their serial numbers, and all others by the
//!   start of their validity ([`rowlock_tls::RevokedName`]). A certificate that is issued later begins later.
//! - Each certificate has a new key, and no renewal removes a restriction.

mod files;
pub mod folder;
pub mod machine;
mod revocation;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};
use rowlock_tls::{Certificate, Identity, Role, Scope};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use time::OffsetDateTime;

/// Default validity of the CA, and of the certificates that it issues.
pub const CA_DAYS: u32 = 3650;
pub const DAYS: u32 = 365;
pub const DAY_S: i64 = 24 * 60 * 60;
pub use files::{revoked_serials, write_secret};

/// Certificates are backdated, since the clocks of machines differ: a new one must be valid at once on all of them.
const BACKDATED_S: i64 = 60 * 60;
/// Prefix of the CA's name, before the id of its cluster and a number of its own. The list of revoked certificates is
/// found by this name, so two CAs must not share it, for example while one replaces the other.
const SUBJECT: &str = "Rowlock CA ";
pub const ISSUED_DIR: &str = "issued";
const REVOKED_DIR: &str = "revoked";

/// A certificate with the files that it is in.
#[derive(Clone, Debug)]
pub struct Issued {
    pub certificate: Certificate,
    pub identity: Identity,
    pub cert: PathBuf,
    pub key: PathBuf,
    /// False if the certificate existed already.
    pub is_new: bool,
}

/// A CA that can issue certificates, and its folder.
pub struct Authority {
    dir: PathBuf,
    cluster: String,
    subject: String,
    pub expires_unix_s: i64,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("dir", &self.dir).finish_non_exhaustive()
    }
}

pub fn now_s() -> i64 {
    jiff::Timestamp::now().as_second()
}

fn moment(unix_s: i64) -> anyhow::Result<OffsetDateTime> {
    OffsetDateTime::from_unix_timestamp(unix_s)
        .context("the validity period is out of range: use fewer --days")
}

fn params(common_name: &str, from_s: i64, to_s: i64) -> anyhow::Result<CertificateParams> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = moment(from_s)?;
    params.not_after = moment(to_s)?;
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

/// Returns a P-256 key. rcgen's default is P-384, for which ring has no fast code, so that each handshake costs far more.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// Parameters of the CA, for making it and for signing.
fn authority_params(common_name: &str, to_s: i64) -> anyhow::Result<CertificateParams> {
    let mut params = params(common_name, now_s() - BACKDATED_S, to_s)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

pub fn ca_cert(dir: &Path) -> PathBuf {
    dir.join("ca.crt")
}

pub fn ca_key(dir: &Path) -> PathBuf {
    dir.join("ca.key")
}

impl Authority {
    /// Makes a CA for a cluster. The flag is false if it was there already.
    pub fn create(dir: &Path, cluster: &str, days: u32) -> anyhow::Result<(Self, bool)> {
        if ca_cert(dir).exists() {
            let there = Self::open(dir)?;
            let is_same = there.cluster == cluster;
            ensure!(
                is_same,
                "{} already has the CA of cluster {}: choose another --certs",
                dir.display(),
                there.cluster
            );
            return Ok((there, false));
        }
        files::make_dir(dir)?;
        let key = new_key()?;
        let name = format!("{SUBJECT}{cluster} {:08x}", rand::random::<u32>());
        let params = authority_params(&name, now_s() + i64::from(days) * DAY_S)?;
        let certificate = params.self_signed(&key)?;
        // The certificate is written last: once it exists, so does the CA.
        files::write_key(&ca_key(dir), &key.serialize_der())?;
        files::write(&ca_cert(dir), &files::pem("CERTIFICATE", certificate.der()))?;
        Ok((Self::open(dir)?, true))
    }

    /// Reads a CA that [`Authority::create`] made.
    pub fn open(dir: &Path) -> anyhow::Result<Self> {
        let path = ca_cert(dir);
        let certificate = files::read(&path).with_context(|| {
            format!(
                "no CA found in {}: name its folder with --certs or its cluster with --context, or create one with \
                 `rowctl cert create-ca`",
                dir.display()
            )
        })?;
        let common_name = certificate.subject.strip_prefix("CN=").unwrap_or_default();
        let named = common_name.strip_prefix(SUBJECT).and_then(|it| it.split(' ').next());
        let cluster = named.with_context(|| {
            format!(
                "{} was not made by `rowctl cert create-ca`: issue certificates with the tools of your CA",
                path.display()
            )
        })?;
        let expires_unix_s = i64::try_from(certificate.expires_unix_s)?;
        let path = ca_key(dir);
        let key = PrivateKeyDer::from_pem_file(&path)
            .map_err(|error| anyhow::anyhow!("read the CA's key, {}: {error}", path.display()))?;
        let issuer =
            Issuer::new(authority_params(common_name, expires_unix_s)?, KeyPair::try_from(&key)?);
        let (cluster, subject) = (cluster.to_owned(), certificate.subject.clone());
        Ok(Self { dir: dir.to_owned(), cluster, subject, expires_unix_s, issuer })
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// The identity in a certificate of this cluster.
    pub fn identity(&self, role: Role, name: &str) -> anyhow::Result<Identity> {
        Ok(Identity::new(&self.cluster, role, name)?)
    }

    fn paths(&self, identity: &Identity) -> (PathBuf, PathBuf) {
        let file = |ending| format!("{}-{}.{ending}", identity.role(), identity.name());
        (self.dir.join(file("crt")), self.dir.join(file("key")))
    }

    /// Returns the newest certificate of a name, unless it is revoked or its file was moved away.
    pub fn current(&self, identity: &Identity) -> anyhow::Result<Option<Issued>> {
        let (cert, key) = self.paths(identity);
        if !cert.exists() {
            return Ok(None);
        }

        self.finish_renewal(identity)?;
        let certificate = files::read(&cert)?;
        Ok(Some(Issued { certificate, identity: identity.clone(), cert, key, is_new: false }))
    }

    fn require_current(&self, identity: &Identity) -> anyhow::Result<Issued> {
        self.current(identity)?.with_context(|| {
            format!("{identity} has no certificate: create one with `rowctl cert issue`")
        })
    }

    /// Puts the right certificate beside a key, if a renewal was interrupted after it had written the key.
    fn finish_renewal(&self, identity: &Identity) -> anyhow::Result<()> {
        let (cert, key) = self.paths(identity);
        let Some(public_key) = files::public_half(&key) else { return Ok(()) };
        if files::certifies(&cert, &public_key) {
            return Ok(());
        }

        for Listed { path, state, .. } in self.certificates_of(identity)? {
            if state == State::Replaced && files::certifies(&path, &public_key) {
                return files::write(&cert, &std::fs::read_to_string(&path)?);
            }
        }
        Ok(())
    }

    /// Returns all certificates that the folder has of a name, whatever their state.
    pub fn certificates_of(&self, identity: &Identity) -> anyhow::Result<Vec<Listed>> {
        let mut own = list(&self.dir)?;
        own.retain(|it| it.certificate.identity.as_ref() == Ok(identity));
        Ok(own)
    }

    /// Returns true if a name has a current or a replaced certificate.
    pub fn has_unrevoked(&self, identity: &Identity) -> anyhow::Result<bool> {
        Ok(self.certificates_of(identity)?.iter().any(|it| it.state != State::Revoked))
    }

    /// Issues a certificate, unless the same one exists and stays valid for a while.
    pub fn issue(
        &self,
        identity: &Identity,
        hosts: &[String],
        days: u32,
    ) -> anyhow::Result<Issued> {
        self.issue_with_scope(identity, None, hosts, days)
    }

    /// Like [`Self::issue`]. Without a scope, a new certificate is unrestricted, and an existing one may have any.
    pub fn issue_with_scope(
        &self,
        identity: &Identity,
        scope: Option<Scope>,
        hosts: &[String],
        days: u32,
    ) -> anyhow::Result<Issued> {
        let Some(current) = self.current(identity)? else {
            return self.make(identity, scope.unwrap_or_default(), hosts, days);
        };

        let Issued { certificate, cert, key, .. } = &current;
        if let Some(name) = scope.filter(|it| *it != certificate.scope).and_then(Scope::name) {
            bail!(
                "{} already exists without that scope: replace it with `rowctl cert renew --scope {name}`",
                cert.display()
            );
        }
        let is_same = certificate.hosts == hosts && key.exists();
        if !is_same || i64::try_from(certificate.expires_unix_s)? <= now_s() {
            bail!("{} already exists: replace it with `rowctl cert renew`", cert.display());
        }
        Ok(current)
    }

    /// Makes a new key and certificate for somebody who has one, with the same scope. The old certificate stays valid
    /// until it expires or is revoked.
    pub fn renew(
        &self,
        identity: &Identity,
        hosts: Option<&[String]>,
        days: u32,
    ) -> anyhow::Result<Issued> {
        self.renew_with_scope(identity, None, hosts, days)
    }

    /// Like [`Self::renew`], but with another scope if one is given.
    pub fn renew_with_scope(
        &self,
        identity: &Identity,
        scope: Option<Scope>,
        hosts: Option<&[String]>,
        days: u32,
    ) -> anyhow::Result<Issued> {
        let Issued { certificate: old, cert, .. } = self.require_current(identity)?;
        let scope = scope.unwrap_or(old.scope);
        ensure!(
            scope != Scope::Unknown,
            "{} has a scope that this release does not know: renew it with a newer rowctl",
            cert.display()
        );

        // A stored folder may lack the copy.
        self.keep(identity, &std::fs::read_to_string(&cert)?, &old)?;
        self.make(identity, scope, hosts.unwrap_or(&old.hosts), days)
    }

    fn make(
        &self,
        identity: &Identity,
        scope: Scope,
        hosts: &[String],
        days: u32,
    ) -> anyhow::Result<Issued> {
        // RFC 5280 counts the last second as part of a certificate's validity.
        let wanted_s = now_s() + i64::from(days) * DAY_S - 1;
        let until_s = wanted_s.min(self.expires_unix_s);
        let revoked = self.revoked_names()?.into_iter().find(|name| name.identity == *identity);
        let earliest_s = i64::try_from(revoked.map_or(0, |name| name.begun_by_unix_s + 1))?;
        let from_s = earliest_s.max(now_s() - BACKDATED_S);
        let mut params = params(&identity.to_string(), from_s, until_s)?;
        params.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
        params.subject_alt_names.push(SanType::URI(identity.uri().try_into()?));
        if let Some(uri) = scope.uri() {
            params.subject_alt_names.push(SanType::URI(uri.try_into()?));
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if identity.role() == Role::Node {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        let pair = new_key()?;
        let made = params.signed_by(&pair, &self.issuer)?;
        let (cert, key) = self.paths(identity);
        let (certificate, pem) =
            (Certificate::read(made.der())?, files::pem("CERTIFICATE", made.der()));

        // The copy comes first, so that `finish_renewal` finds the certificate of any key in the folder.
        self.keep(identity, &pem, &certificate)?;
        files::write_key(&key, &pair.serialize_der())?;
        files::write(&cert, &pem)?;
        Ok(Issued { certificate, identity: identity.clone(), cert, key, is_new: true })
    }

    /// Keeps a copy of a certificate, since its own file may be replaced or moved away.
    fn keep(
        &self,
        identity: &Identity,
        pem: &str,
        certificate: &Certificate,
    ) -> anyhow::Result<()> {
        let dir = self.dir.join(ISSUED_DIR);
        files::make_dir(&dir)?;
        files::write(&dir.join(file_of_copy(identity, certificate)), pem)
    }
}

fn file_of_copy(identity: &Identity, certificate: &Certificate) -> String {
    format!("{}-{}-{}.crt", identity.role(), identity.name(), hex::encode(&certificate.serial))
}

/// A certificate that lies in a folder.
#[derive(Clone, Debug)]
pub struct Listed {
    pub certificate: Certificate,
    pub path: PathBuf,
    pub state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Current,
    /// Renewed or moved away, and valid until it expires.
    Replaced,
    Revoked,
}

/// Every certificate of a folder, once, the CA's first.
pub fn list(dir: &Path) -> anyhow::Result<Vec<Listed>> {
    let (mut found, mut serials) = (Vec::new(), BTreeSet::new());
    for (below, state) in
        [("", State::Current), (REVOKED_DIR, State::Revoked), (ISSUED_DIR, State::Replaced)]
    {
        for (path, certificate) in files::certificates(&dir.join(below))? {
            if serials.insert(certificate.serial.clone()) || state != State::Replaced {
                found.push(Listed { certificate, path, state });
            }
        }
    }
    found.sort_by_key(|it| (it.state, it.path != ca_cert(dir), it.path.clone()));
    Ok(found)
}
