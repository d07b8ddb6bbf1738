//! The certificates of the machines that `rowctl cluster init` sets up: one for each service.
//!
//! A certificate is replaced in two steps, so that its service never lacks a valid one:
//!
//! 1. [`Authority::refresh`] or [`Authority::rekey`] makes a new key and certificate. The old ones stay valid.
//! 2. Once the machine has them, [`Authority::revoke_replaced`] ends all earlier ones.
//!
//! Each step can be interrupted and repeated.

use rowlock_cluster_base::context::inventory::Folder;
use rowlock_tls::{Identity, Role, Scope};

use super::{Authority, DAYS, Issued, Listed, files, now_s};

const BACKUP_PREFIX: &str = "backup-";

/// A machine, as far as its certificates name it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    pub name: String,
    pub node: Option<u64>,
}

impl Machine {
    /// Returns the machines of a cluster's folder, and those that have left their files in it.
    pub fn all_in(folder: &Folder) -> Vec<Self> {
        let listed = folder.inventory.iter().flat_map(|inventory| &inventory.machines);
        let mut all: Vec<_> = listed
            .map(|it| Self { name: it.name.clone(), node: it.node.as_ref().map(|node| node.id) })
            .collect();

        // The inventory lacks the machines that were taken out of the file, and may itself be missing.
        let dir = folder.dir.join("machines");
        let entries = std::fs::read_dir(&dir).into_iter().flatten().flatten();
        let mut names: Vec<_> =
            entries.filter_map(|it| it.file_name().into_string().ok()).collect();
        names.sort();
        for name in names {
            if all.iter().any(|it| it.name == name) {
                continue;
            }

            let certificate = files::read(&dir.join(&name).join("config/tls/node.crt")).ok();
            let node = certificate.and_then(|it| it.identity.ok()?.name().parse::<u64>().ok());
            // A machine that was renamed has kept its node.
            let node = node.filter(|id| all.iter().all(|it| it.node != Some(*id)));
            all.push(Self { name, node });
        }
        all
    }

    /// Returns the names in its certificates. They include services that it does not run, since it may have run them.
    pub fn identities(&self, authority: &Authority) -> anyhow::Result<Vec<Identity>> {
        let mut identities = Vec::new();
        if let Some(node) = self.node {
            identities.push(authority.identity(Role::Node, &node.to_string())?);
        }
        identities.push(authority.identity(Role::Api, &self.name)?);
        identities
            .push(authority.identity(Role::Operator, &format!("{BACKUP_PREFIX}{}", self.name))?);
        Ok(identities)
    }
}

/// Returns the scope that the certificate of a machine's service should have.
pub fn scope_of(identity: &Identity) -> Scope {
    let is_backup = identity.role() == Role::Operator && identity.name().starts_with(BACKUP_PREFIX);
    if is_backup { Scope::Backup } else { Scope::Unrestricted }
}

/// Returns true if a node has never had a certificate. Its machine may then be the successor of a revoked one.
pub fn is_new_node(known: &[Listed], node: &str) -> bool {
    let mut identities = known.iter().filter_map(|it| it.certificate.identity.as_ref().ok());
    !identities.any(|it| it.role() == Role::Node && it.name() == node)
}

impl Authority {
    /// Revokes all certificates of a machine, and returns their names. A successor of the same name gets new keys.
    pub fn revoke_machine(&self, machine: &Machine) -> anyhow::Result<Vec<Identity>> {
        self.revoke_all(&machine.identities(self)?)
    }

    /// Returns the certificate of a machine's service. If there is none, issues one with the service's scope.
    pub fn provide(&self, identity: &Identity) -> anyhow::Result<Issued> {
        match self.current(identity)? {
            Some(_) => self.issue(identity, &[], DAYS),
            None => self.make(identity, scope_of(identity), &[], DAYS),
        }
    }

    /// Returns true if a certificate expires within the given seconds, or allows more than its service needs.
    pub fn needs_refresh(&self, current: &Issued, within_s: i64) -> bool {
        let expires_s = i64::try_from(current.certificate.expires_unix_s).unwrap_or(i64::MAX);
        // No certificate outlasts its CA, so another one would end at the same time.
        let can_last_longer = expires_s < self.expires_unix_s;
        let ends_soon = expires_s - now_s() <= within_s && can_last_longer;

        ends_soon || current.certificate.scope != narrowed_scope(current)
    }

    /// Renews a certificate that [needs it](Self::needs_refresh), and otherwise returns it. Fails for a revoked name.
    pub fn refresh(&self, identity: &Identity, within_s: i64) -> anyhow::Result<Issued> {
        let current = self.require_current(identity)?;
        if !self.needs_refresh(&current, within_s) {
            return Ok(current);
        }
        self.succeed(&current)
    }

    /// Makes a new key and certificate, unless the one with the serial number `old` was replaced already. It also
    /// gives one to a name that has none, or that was revoked.
    pub fn rekey(&self, identity: &Identity, old: &[u8]) -> anyhow::Result<Issued> {
        match self.current(identity)? {
            Some(current) if current.certificate.serial == old => self.succeed(&current),
            Some(current) => Ok(current),
            None => self.make(identity, scope_of(identity), &[], DAYS),
        }
    }

    fn succeed(&self, current: &Issued) -> anyhow::Result<Issued> {
        self.renew_with_scope(&current.identity, Some(narrowed_scope(current)), None, DAYS)
    }
}

/// A restriction is added where the service needs one, and never removed.
fn narrowed_scope(current: &Issued) -> Scope {
    match current.certificate.scope {
        Scope::Unrestricted => scope_of(&current.identity),
        scope @ (Scope::Backup | Scope::Unknown) => scope,
    }
}
