//! The scope of a certificate: a restriction to a part of what its role allows.
//!
//! It is a second URI among the certificate's alternative names, such as `rowlock-scope:backup`.

const SCHEME: &str = "rowlock-scope:";

/// The part of its role that a certificate may use. The node says which calls each scope allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// The certificate names no scope.
    #[default]
    Unrestricted,
    /// Reading the cluster for backups, and reporting their progress.
    Backup,
    /// A scope of a later release, or a misspelt one. It allows nothing.
    Unknown,
}

impl Scope {
    /// Returns `None` if there is no restriction.
    pub const fn name(self) -> Option<&'static str> {
        match self {
            Self::Unrestricted => None,
            Self::Backup => Some("backup"),
            Self::Unknown => Some("unknown"),
        }
    }

    /// Returns the URI that a certificate with this scope contains.
    pub fn uri(self) -> Option<String> {
        self.name().map(|name| format!("{SCHEME}{name}"))
    }

    /// Narrows the scope by one of a certificate's URIs. No further URI can widen it again.
    pub(crate) fn narrowed_by(self, uri: &str) -> Self {
        // A URI's scheme ignores case, and a restriction must not be lost because a CA has changed that.
        let uri = uri.to_ascii_lowercase();
        match (uri.strip_prefix(SCHEME), self) {
            (None, _) => self,
            (Some("backup"), Self::Unrestricted | Self::Backup) => Self::Backup,
            (Some(_), _) => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificate::Identity;

    fn scope_of(uris: &[&str]) -> Scope {
        uris.iter().fold(Scope::Unrestricted, |scope, uri| scope.narrowed_by(uri))
    }

    #[test]
    fn unknown_scope_is_not_widened_by_a_known_one() {
        assert_eq!(scope_of(&["spiffe://example.org/backup"]), Scope::Unrestricted);
        assert_eq!(scope_of(&["ROWLOCK-SCOPE:backup", "urn:other"]), Scope::Backup);
        assert_eq!(scope_of(&["rowlock-scope:"]), Scope::Unknown);
        assert_eq!(scope_of(&["rowlock-scope:feeds", "rowlock-scope:backup"]), Scope::Unknown);
        assert_eq!(scope_of(&["rowlock-scope:backup", "rowlock-scope:feeds"]), Scope::Unknown);
    }

    /// Every release refuses a certificate with a second URI that begins like an identity.
    #[test]
    fn scope_is_not_taken_for_an_identity() {
        let uri = Scope::Backup.uri().unwrap();
        assert_eq!(uri, "rowlock-scope:backup");
        assert_eq!(Identity::from_uri(&uri), None);
    }
}
