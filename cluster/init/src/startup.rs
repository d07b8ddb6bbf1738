//! Gives each service a hash of all that it reads only at its start.
//!
//! The hash is a variable in the service's environment. So `/proc` shows which settings a running process has, whoever
//! has installed others since.

use std::collections::BTreeMap;

use rowlock_tls::Identity;
use sha2::{Digest as _, Sha256};

use super::file::Service;
use super::variables;

/// Lines with the addresses of nodes. A service needs these only to find the cluster, which then tells it of changes.
const ADDRESS_LINES: [&str; 4] =
    ["  --join ", "  --peers ", "cluster-endpoints = ", "ROWLOCK_ENDPOINTS="];
const HASH_BYTES: usize = 16;

/// The part of a machine's files that a service reads only at its start. Certificates are read again while it runs.
#[derive(Clone, Debug)]
pub struct Startup {
    pub hash: String,
    /// The paths below the machine's `config-dir`.
    pub files: Vec<String>,
}

impl Startup {
    pub const VARIABLE: &str = "ROWLOCK_SETTINGS_HASH";

    /// Hashes a service's files and its unit, and adds the result to its file of variables.
    pub(super) fn add_to(
        files: &mut BTreeMap<String, String>,
        service: Service,
        unit: &str,
        identity: &Identity,
    ) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(format!("{identity}\0{unit}"));
        for (name, text) in &*files {
            let is_address = |line: &str| ADDRESS_LINES.iter().any(|it| line.starts_with(it));
            let lines: Vec<_> = text.lines().filter(|line| !is_address(line)).collect();
            hasher.update(format!("\0{name}\0{}", lines.join("\n")));
        }
        let hash = hex::encode(&hasher.finalize()[..HASH_BYTES]);

        let line = variables::to_text([(Self::VARIABLE, &hash)]);
        files.entry(variables_file(service).to_owned()).or_default().push_str(&line);
        Self { hash, files: files.keys().cloned().collect() }
    }
}

/// Returns the file from which systemd takes a service's environment.
pub(super) const fn variables_file(service: Service) -> &'static str {
    match service {
        Service::Node => "node.conf",
        Service::Api => "api.env",
        Service::Backup => "backup.conf",
    }
}
