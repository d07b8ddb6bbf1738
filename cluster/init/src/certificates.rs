//! The certificates of the machines' services, in the folder `certs`.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use rowlock_cluster_admin::certs::machine::is_new_node;
use rowlock_cluster_admin::certs::{Authority, CA_DAYS, DAYS, Listed, State};
use rowlock_tls::{Identity, Role};

use super::file::Service;
use super::plan::{Machine, NEW_NODE};

/// Name in the certificate of the operator.
pub(super) const OPERATOR: &str = "admin";

pub(super) fn folder(dir: &Path) -> PathBuf {
    dir.join("certs")
}

/// Returns the identity in the certificate of a machine's service.
pub(super) fn identity_of(
    cluster: &str,
    machine: &Machine,
    service: Service,
) -> anyhow::Result<Identity> {
    let (role, name) = match service {
        Service::Node => (Role::Node, machine.node.to_string()),
        Service::Api => (Role::Api, machine.name.clone()),
        Service::Backup => (Role::Operator, format!("backup-{}", machine.name)),
    };
    Ok(Identity::new(cluster, role, &name)?)
}

/// Returns the path of a certificate or of its key, by the ending `crt` or `key`.
pub(super) fn path_of(dir: &Path, identity: &Identity, ending: &str) -> PathBuf {
    folder(dir).join(format!("{}-{}.{ending}", identity.role(), identity.name()))
}

/// Refuses a name whose last certificate was revoked, so that it gets no new one by accident.
pub(super) fn check_unrevoked(
    known: &[Listed],
    identity: &Identity,
    machine: &Machine,
) -> anyhow::Result<()> {
    // A machine with a new node succeeds the one whose certificates were revoked, and gets new keys.
    if machine.runs.contains(&Service::Node) && is_new_node(known, &machine.node.to_string()) {
        return Ok(());
    }

    let has = |state: State| {
        known.iter().any(|it| it.state == state && it.certificate.identity.as_ref() == Ok(identity))
    };

    let (role, name) = (identity.role(), identity.name());
    let replace = if role == Role::Node {
        format!(" If it has a new node, {NEW_NODE}.")
    } else {
        String::new()
    };
    let scope = if role == Role::Operator { " --scope backup" } else { "" };
    ensure!(
        has(State::Current) || !has(State::Revoked),
        "machine {0} has the revoked certificate of {role} {name}.{replace} To use the name again, run \
         `rowctl cert issue {role} {name}{scope}` in the cluster's folder. For a successor of the machine, run \
         `rowctl cluster apply --replace {0}`",
        machine.name
    );
    Ok(())
}

/// Creates the CA of a new cluster, and the operator's certificate.
pub(super) fn create_authority(dir: &Path, cluster: &str) -> anyhow::Result<()> {
    let (authority, _) = Authority::create(&folder(dir), cluster, CA_DAYS)?;
    authority.issue(&authority.identity(Role::Operator, OPERATOR)?, &[], DAYS)?;
    Ok(())
}

/// Issues the certificates that are missing. Fails if one has expired.
pub(super) fn issue<'a>(
    dir: &Path,
    identities: impl IntoIterator<Item = &'a Identity>,
) -> anyhow::Result<()> {
    let authority = Authority::open(&folder(dir))?;

    // A node comes last, so that its machine still counts as a successor if this breaks off.
    let mut identities: Vec<_> = identities.into_iter().collect();
    identities.sort_by_key(|it| it.role() == Role::Node);
    for identity in identities {
        authority.provide(identity)?;
    }
    Ok(())
}
