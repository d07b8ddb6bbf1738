//! Revocation of all certificates of a name, whatever their serial numbers.
//!
//! A revocation list names serial numbers, and a CA may not know all that it has issued. So the CA's file has one more
//! line for each revoked name. The line is outside the PEM sections, where other programs ignore it:
//!
//! ```text
//! Revoked: rowlock://CLUSTER/operator/bob 1797836400 CN=Rowlock CA …
//! ```

use std::fmt;

use crate::certificate::{Certificate, Identity};

const PREFIX: &str = "Revoked: ";

/// The certificates that one CA issued for one name, up to a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevokedName {
    pub identity: Identity,
    /// Certificates whose validity begins in this second or earlier are revoked. Later ones are valid.
    pub begun_by_unix_s: u64,
    /// Subject of the CA. A file has two CAs while one replaces the other, and each revokes only its own certificates.
    pub issuer: String,
}

/// A line that begins like a revocation, but can't be read as one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the line {0:?} is damaged")]
pub struct Damaged(String);

impl RevokedName {
    /// Reads all revoked names in the text of a CA's file.
    pub fn all_in(text: &str) -> Result<Vec<Self>, Damaged> {
        let lines = text.lines().filter(|line| Self::is_line(line));
        lines.map(|line| Self::parse(line).ok_or_else(|| Damaged(line.to_owned()))).collect()
    }

    /// Returns true if a line of a CA's file is about a revoked name.
    pub fn is_line(line: &str) -> bool {
        line.starts_with(PREFIX)
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.strip_prefix(PREFIX)?.trim_end().splitn(3, ' ');
        Some(Self {
            identity: Identity::from_uri(words.next()?)?.ok()?,
            begun_by_unix_s: words.next()?.parse().ok()?,
            issuer: words.next()?.to_owned(),
        })
    }

    pub fn covers(&self, certificate: &Certificate) -> bool {
        certificate.identity.as_ref() == Ok(&self.identity)
            && certificate.issuer == self.issuer
            && certificate.begins_unix_s <= self.begun_by_unix_s
    }
}

impl fmt::Display for RevokedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{} {} {}", self.identity.uri(), self.begun_by_unix_s, self.issuer)
    }
}
