//! The identity in a certificate: a cluster, a role in it, and a name for logs.
//!
//! It is a URI among the certificate's alternative names, `rowlock://CLUSTER/ROLE/NAME`, so that any CA can issue it.

use std::fmt;
use std::str::FromStr;

use rustls::pki_types::CertificateDer;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use crate::scope::Scope;

const SCHEME: &str = "rowlock://";
const NAME_BYTES_MAX: usize = 64;

/// Role in a cluster. The node's table of calls says what each role may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Node,
    Api,
    Operator,
    ReadOnly,
}

impl Role {
    pub const ALL: [Self; 4] = [Self::Node, Self::Api, Self::Operator, Self::ReadOnly];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Api => "api",
            Self::Operator => "operator",
            Self::ReadOnly => "read-only",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = Error;
    fn from_str(text: &str) -> Result<Self, Error> {
        let role = Self::ALL.into_iter().find(|role| role.as_str() == text);
        role.ok_or_else(|| Error::Role(text.to_owned()))
    }
}

/// Reason why a certificate or a text names no valid identity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("unknown role {0:?}: use node, api, operator or read-only")]
    Role(String),
    #[error("a cluster id must be 32 hexadecimal digits")]
    Cluster,
    #[error("a name must have 1 to {NAME_BYTES_MAX} letters, digits, or the characters .-_@")]
    Name,
    #[error("it names no cluster and role (URI:rowlock://CLUSTER/ROLE/NAME)")]
    Missing,
    #[error("it names more than one cluster and role")]
    Several,
    #[error("it is not an X.509 certificate")]
    Unreadable,
}

/// Identity in a certificate. Displayed as `operator/alice`: a cluster's logs need not repeat the cluster id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    cluster: String,
    role: Role,
    name: String,
}

impl Identity {
    pub fn new(cluster: &str, role: Role, name: &str) -> Result<Self, Error> {
        if cluster.len() != 32 || !cluster.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(Error::Cluster);
        }
        let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".-_@".contains(&byte);
        let is_name = (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(fits);
        // The name is used as a file name, too.
        if !is_name || name.starts_with('.') {
            return Err(Error::Name);
        }
        Ok(Self { cluster: cluster.to_ascii_lowercase(), role, name: name.to_owned() })
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    pub fn role(&self) -> Role {
        self.role
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the identity as the URI that a certificate contains.
    pub fn uri(&self) -> String {
        format!("{SCHEME}{}/{self}", self.cluster)
    }

    pub(crate) fn from_uri(uri: &str) -> Option<Result<Self, Error>> {
        let mut parts = uri.strip_prefix(SCHEME)?.splitn(3, '/');
        let (cluster, role, name) = (parts.next()?, parts.next(), parts.next());
        let (Some(role), Some(name)) = (role, name) else { return Some(Err(Error::Missing)) };
        Some(role.parse().and_then(|role| Self::new(cluster, role, name)))
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.role, self.name)
    }
}

/// Contents of a certificate, not yet verified.
#[derive(Clone, Debug)]
pub struct Certificate {
    pub identity: Result<Identity, Error>,
    pub scope: Scope,
    pub subject: String,
    pub issuer: String,
    pub serial: Vec<u8>,
    /// Start of the certificate's validity.
    pub begins_unix_s: u64,
    pub expires_unix_s: u64,
    /// The same time as readable text, in UTC.
    pub expires: String,
    /// DNS names and IP addresses among the alternative names. Rowlock itself ignores them.
    pub hosts: Vec<String>,
}

impl Certificate {
    pub fn read(der: &CertificateDer<'_>) -> Result<Self, Error> {
        let read = x509_cert::Certificate::from_der(der).map_err(|_| Error::Unreadable)?;
        let read = read.tbs_certificate;
        let names = read.get::<SubjectAltName>().map_err(|_| Error::Unreadable)?;
        let names = names.map_or_else(Vec::new, |(_critical, SubjectAltName(names))| names);
        let (mut hosts, mut identities) = (Vec::new(), Vec::new());
        let mut scope = Scope::Unrestricted;
        for name in &names {
            match name {
                GeneralName::UniformResourceIdentifier(uri) => {
                    identities.extend(Identity::from_uri(uri.as_str()));
                    scope = scope.narrowed_by(uri.as_str());
                }
                GeneralName::DnsName(name) => hosts.push(name.as_str().to_owned()),
                GeneralName::IpAddress(bytes) => hosts.extend(address(bytes.as_bytes())),
                _ => {}
            }
        }
        let identity = match (identities.pop(), identities.is_empty()) {
            (None, _) => Err(Error::Missing),
            (Some(identity), true) => identity,
            (Some(_), false) => Err(Error::Several),
        };
        let expires = read.validity.not_after;
        Ok(Self {
            identity,
            scope,
            subject: read.subject.to_string(),
            issuer: read.issuer.to_string(),
            serial: read.serial_number.as_bytes().to_vec(),
            begins_unix_s: read.validity.not_before.to_unix_duration().as_secs(),
            expires_unix_s: expires.to_unix_duration().as_secs(),
            expires: expires.to_date_time().to_string(),
            hosts,
        })
    }

    /// Returns the identity for logs, or the subject if there is none.
    pub fn who(&self) -> String {
        match &self.identity {
            Ok(identity) => identity.to_string(),
            Err(_) => self.subject.clone(),
        }
    }
}

fn address(bytes: &[u8]) -> Option<String> {
    let v4 = <[u8; 4]>::try_from(bytes).map(|bytes| std::net::IpAddr::from(bytes).to_string());
    let v6 = || <[u8; 16]>::try_from(bytes).map(|bytes| std::net::IpAddr::from(bytes).to_string());
    v4.or_else(|_| v6()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = "000102030405060708090a0b0c0d0e0f";

    #[test]
    fn identity_round_trips_through_its_uri() {
        for role in Role::ALL {
            let identity = Identity::new(CLUSTER, role, "alice@example.org").unwrap();
            assert_eq!(Identity::from_uri(&identity.uri()), Some(Ok(identity)));
        }
        assert_eq!(Identity::from_uri("spiffe://example.org/node"), None);
    }

    #[test]
    fn malformed_identity_uri_is_rejected() {
        let read = |rest: &str| Identity::from_uri(&format!("{SCHEME}{rest}")).unwrap();
        assert_eq!(read(CLUSTER), Err(Error::Missing));
        assert_eq!(read(&format!("{CLUSTER}/king/x")), Err(Error::Role("king".to_owned())));
        for name in ["", "a/b", "..", "a b", &"x".repeat(65)] {
            assert_eq!(read(&format!("{CLUSTER}/api/{name}")), Err(Error::Name), "{name:?}");
        }
        assert_eq!(read("0001/api/x"), Err(Error::Cluster));
    }
}
