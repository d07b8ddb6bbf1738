//! A playground's certificates: its nodes and API servers use TLS as those of a real cluster do.

use std::path::PathBuf;

use rowlock_cluster_admin::certs::Authority;
use rowlock_cluster_base::context::Directory;
use rowlock_cluster_base::context::state::{OPERATOR, OperatorFiles, PlaygroundPlan};
use rowlock_tls::{Files, Role};

/// Name in the certificate that all API servers share.
pub const API: &str = "playground";
const CA_DAYS: u32 = 3650;
/// Long enough, since these certificates are never copied, and nobody watches when they expire.
const DAYS: u32 = 3650;

/// Makes the certificates that don't exist yet.
pub fn ensure(directory: &Directory, plan: &PlaygroundPlan) -> anyhow::Result<()> {
    let (authority, _) = Authority::create(&directory.certs(), &plan.cluster, CA_DAYS)?;
    let hosts = ["127.0.0.1".to_owned(), "localhost".to_owned()];
    for node in 1..=plan.nodes {
        authority.issue(&authority.identity(Role::Node, &node.to_string())?, &hosts, DAYS)?;
    }
    authority.issue(&authority.identity(Role::Api, API)?, &[], DAYS)?;
    authority.issue(&authority.identity(Role::Operator, OPERATOR)?, &[], DAYS)?;
    Ok(())
}

/// Returns the TLS flags of a process of the playground.
pub fn flags(directory: &Directory, plan: &PlaygroundPlan, role: Role, name: &str) -> Vec<String> {
    if !plan.tls {
        return Vec::new();
    }
    let Files { ca, cert, key } = directory.tls_files(role, name);
    let flag = |name: &str, path: PathBuf| format!("--{name}={}", path.display());
    vec![flag("tls-ca", ca), flag("tls-cert", cert), flag("tls-key", key)]
}

/// Returns the operator's files for `playground.json`.
pub fn operator_files(directory: &Directory) -> OperatorFiles {
    let Files { ca, cert, key } = directory.tls_files(Role::Operator, OPERATOR);
    OperatorFiles { ca, cert, key }
}
