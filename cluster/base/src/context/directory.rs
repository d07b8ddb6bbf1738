//! The layout of a playground's directory.

use std::path::{Path, PathBuf};

use rowlock_tls::{Files, Role};

/// Paths in a playground's directory.
#[derive(Clone, Debug)]
pub struct Directory(PathBuf);

impl Directory {
    /// Normalises the path, so that a directory always has the same name: processes are recognised by their data
    /// directory.
    pub fn new(root: &Path) -> Self {
        let absolute = std::path::absolute(root).unwrap_or_else(|_| root.to_owned());
        // A path that does not exist yet can't be resolved; the part of it that exists can.
        for ancestor in absolute.ancestors() {
            if let Ok(real) = std::fs::canonicalize(ancestor)
                && let Ok(rest) = absolute.strip_prefix(ancestor)
            {
                return Self(real.components().chain(rest.components()).collect());
            }
        }
        Self(absolute)
    }
    pub fn root(&self) -> &Path {
        &self.0
    }
    pub fn state(&self) -> PathBuf {
        self.0.join("playground.json")
    }
    /// Returns the path of the cluster's initial settings, which a node needs to start again.
    pub fn plan(&self) -> PathBuf {
        self.0.join("plan.json")
    }
    pub fn secrets(&self) -> PathBuf {
        self.0.join("secrets")
    }
    pub fn token_key(&self) -> PathBuf {
        self.secrets().join("token.key")
    }
    pub fn ticket_key(&self) -> PathBuf {
        self.secrets().join("ticket.key")
    }
    pub fn webhook_key(&self) -> PathBuf {
        self.secrets().join("webhook.key")
    }
    /// The CA, and a certificate for each node, the API servers and the operator.
    pub fn certs(&self) -> PathBuf {
        self.0.join("certs")
    }
    pub fn tls_files(&self, role: Role, name: &str) -> Files {
        let file = |ending: &str| self.certs().join(format!("{role}-{name}.{ending}"));
        Files { ca: self.certs().join("ca.crt"), cert: file("crt"), key: file("key") }
    }
    pub fn ledger(&self) -> PathBuf {
        self.0.join("sandbox-ledger.jsonl")
    }
    /// Emails to users, one file each.
    pub fn mail(&self) -> PathBuf {
        self.0.join("mail")
    }
    /// Webhook messages that a restored playground did not send.
    pub fn webhooks(&self) -> PathBuf {
        self.0.join("webhooks")
    }
    /// Searches and views of events, counted by hour.
    pub fn visits(&self) -> PathBuf {
        self.0.join("visits")
    }
    /// Uploaded logos and posters, which all API servers share.
    pub fn pictures(&self) -> PathBuf {
        self.0.join("pictures")
    }
    pub fn node(&self, id: u64) -> PathBuf {
        self.0.join(format!("node-{id}"))
    }
    pub fn node_log(&self, id: u64) -> PathBuf {
        self.0.join(format!("node-{id}.log"))
    }
    /// Returns the data directory of API server `number`: it has nothing that can't be made anew.
    pub fn api(&self, number: usize) -> PathBuf {
        self.0.join(format!("api-{number}"))
    }
    pub fn api_log(&self, number: usize) -> PathBuf {
        self.0.join(format!("api-{number}.log"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_is_the_same_before_and_after_creation() {
        let place = tempfile::tempdir().unwrap();
        let real = place.path().canonicalize().unwrap();
        let link = real.join("link");
        std::os::unix::fs::symlink(&real, &link).unwrap();
        let expected = real.join("new/pg");
        assert_eq!(Directory::new(&link.join("new/pg")).root(), expected);
        std::fs::create_dir_all(&expected).unwrap();
        assert_eq!(Directory::new(&link.join("new/pg")).root(), expected);
        assert_eq!(Directory::new(&real.join("new/../new/pg/")).root(), expected);
    }

    #[test]
    fn relative_path_is_resolved_from_the_working_directory() {
        let here = std::env::current_dir().unwrap().canonicalize().unwrap();
        assert_eq!(Directory::new(Path::new("nowhere/pg")).root(), here.join("nowhere/pg"));
    }
}
