//! Keeps a machine from inheriting the private keys of an earlier one with its name.
//!
//! The certificates of API servers and backup services have the machine's name, and the earlier machine may have been
//! lost with them. They stay valid until they are revoked, since only a disk may have been replaced. `rowctl doctor`
//! reports them until then.

use std::collections::BTreeSet;
use std::path::Path;

use rowlock_cluster_admin::certs::{self, Authority};
use rowlock_tls::Role;

use super::file::Service;
use super::plan::{ClusterPlan, Machine};
use super::record::{KnownMachine, Record};
use super::render::Rendered;
use super::{certificates, folder};

/// Returns the serial numbers, in hex, of the certificates in the folders of those machines that `plan` replaces.
pub(super) fn serials(
    dir: &Path,
    old: &Record,
    plan: &ClusterPlan,
) -> anyhow::Result<BTreeSet<String>> {
    let mut serials = BTreeSet::new();
    for machine in &plan.machines {
        if !old.machines.get(&machine.name).is_some_and(|known| is_successor(machine, known)) {
            continue;
        }

        for listed in certs::list(&folder::of_machine(dir, &machine.name).join("config/tls"))? {
            if listed.certificate.identity.as_ref().is_ok_and(|it| it.role() != Role::Node) {
                serials.insert(hex::encode(&listed.certificate.serial));
            }
        }
    }
    Ok(serials)
}

/// A node's id belongs to its disk. Without a node, only the address tells two machines apart.
fn is_successor(machine: &Machine, known: &KnownMachine) -> bool {
    match known.node.filter(|_| machine.runs.contains(&Service::Node)) {
        Some(node) => node != machine.node,
        None => known.address.as_ref().is_some_and(|address| *address != machine.address),
    }
}

/// Gives a new key to each service that would get a predecessor's. A repetition changes nothing.
pub(super) fn replace_keys(dir: &Path, preview: &Rendered) -> anyhow::Result<()> {
    let authority = Authority::open(&certificates::folder(dir))?;

    for identity in preview.machines.values().flat_map(|it| &it.identities) {
        let Some(current) = authority.current(identity)? else { continue };
        let serial = &current.certificate.serial;
        if preview.record.predecessor_serials.contains(&hex::encode(serial)) {
            authority.rekey(identity, serial)?;
        }
    }
    Ok(())
}
