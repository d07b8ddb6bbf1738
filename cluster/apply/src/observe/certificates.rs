//! Finds the certificates that are to be renewed or revoked.

use std::collections::BTreeSet;

use anyhow::Context as _;
use rowlock_cluster_admin::certs::folder::SOON_S;
use rowlock_cluster_admin::certs::machine::{self, scope_of};
use rowlock_cluster_admin::certs::{self, Authority, Issued, Listed, State};
use rowlock_tls::{Identity, Role, Scope};

use crate::facts::{Certificates, Facts};
use crate::plan::Members;
use crate::workspace::{OPERATOR, Workspace};

/// The certificates of the folder that are not revoked.
struct Valid {
    authority: Authority,
    listed: Vec<Listed>,
}

impl Valid {
    fn of(&self, identity: &Identity) -> Vec<&Listed> {
        self.listed.iter().filter(|it| it.certificate.identity.as_ref() == Ok(identity)).collect()
    }

    fn is_to_renew(&self, identity: &Identity, renews_all: bool) -> bool {
        let current = self.of(identity).into_iter().find(|it| it.state == State::Current);
        current.is_some_and(|it| {
            let issued = Issued {
                certificate: it.certificate.clone(),
                identity: identity.clone(),
                cert: it.path.clone(),
                key: it.path.with_extension("key"),
                is_new: false,
            };
            renews_all || self.authority.needs_refresh(&issued, SOON_S)
        })
    }

    fn has_any_of(&self, identity: &Identity, serials: &BTreeSet<String>) -> bool {
        self.of(identity).iter().any(|it| serials.contains(&hex::encode(&it.certificate.serial)))
    }

    /// A stored certificate of the backup service may have all rights of an operator.
    fn allows_too_much(&self, identity: &Identity) -> bool {
        scope_of(identity) == Scope::Backup
            && self.of(identity).iter().any(|it| it.certificate.scope == Scope::Unrestricted)
    }
}

pub(super) fn note(workspace: &mut Workspace) -> anyhow::Result<()> {
    let dir = workspace.certs();
    let mut listed = certs::list(&dir)?;
    listed.retain(|it| it.state != State::Revoked);
    let valid = Valid { authority: Authority::open(&dir)?, listed };

    let Workspace { rendered, facts, members, .. } = workspace;
    let rendered = rendered.as_ref().context("no files were rendered")?;
    let renews_all = facts.request.renews_certificates;
    let mut found =
        Certificates { unused: of_former_nodes(&valid, facts, members), ..Certificates::default() };

    let mut flags = Vec::new();
    for machine in &facts.machines {
        let wanted =
            rendered.machines.get(&machine.name).map_or(&[][..], |it| it.identities.as_slice());
        let ending = wanted.iter().filter(|it| valid.is_to_renew(it, renews_all));
        let ending: Vec<Identity> = ending.cloned().collect();

        let mut unused = machine::Machine { name: machine.name.clone(), node: None }
            .identities(&valid.authority)?;
        unused.retain(|it| !wanted.contains(it) && !valid.of(it).is_empty());

        let replacement = facts.replacement(&machine.name);
        let is_superseded = |it: &&Identity| {
            // Until it has new keys, a successor has the current certificate of its predecessor.
            let own = replacement.map(|it| usize::from(it.has_new_keys));
            valid.allows_too_much(it)
                || valid.has_any_of(it, &rendered.inventory.predecessor_serials)
                || (it.role() != Role::Node && own.is_some_and(|own| valid.of(it).len() > own))
        };
        found.superseded.extend(wanted.iter().filter(is_superseded).cloned());

        flags.push((!ending.is_empty(), !unused.is_empty()));
        found.ending.extend(ending);
        found.unused.extend(unused);
    }

    let operator = valid.authority.identity(Role::Operator, OPERATOR)?;
    if valid.is_to_renew(&operator, renews_all) {
        found.ending.push(operator);
    }

    for (machine, (renews, has_unused)) in facts.machines.iter_mut().zip(flags) {
        (machine.renews, machine.has_unused_certificate) = (renews, has_unused);
    }
    facts.certificates = found;
    Ok(())
}

/// Returns the nodes with a valid certificate that have left, or are about to. An id is never given out again.
fn of_former_nodes(valid: &Valid, facts: &Facts, members: &Members) -> Vec<Identity> {
    let Some(cluster) = &facts.cluster else { return Vec::new() };
    let is_former = |id: u64| match cluster.nodes.contains_key(&id) {
        true => members.leaving.contains_key(&id) || members.replaces(id),
        false => id <= cluster.last_node,
    };

    let mut former = Vec::new();
    for identity in valid.listed.iter().filter_map(|it| it.certificate.identity.as_ref().ok()) {
        let is_own_node =
            identity.role() == Role::Node && identity.cluster() == valid.authority.cluster();
        if is_own_node && identity.name().parse().is_ok_and(is_former) && !former.contains(identity)
        {
            former.push(identity.clone());
        }
    }
    former
}
