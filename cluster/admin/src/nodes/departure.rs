//! Ends the certificates of a node that has left the cluster, and those of its machine if that is lost.
//!
//! A node is also replaced when only its disk has failed, and the machine's API server then goes on selling. So the
//! other certificates of a machine are revoked only if the operator says that it is lost, or if it shows no sign of
//! life. Otherwise they are named, with the command that ends them.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::{self, Folder, Inventory};
use rowlock_cluster_base::error::causes;
use rowlock_proto::v1;
use rowlock_registry::presence;
use rowlock_tls::{Identity, Role};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::advice::{apply_command, other_secrets, revoke_command};
use super::certs_dir;
use super::revoked_machines::share_revocations;
use crate::certs::machine::Machine;
use crate::certs::{Authority, ca_cert, folder};

const ANSWER_WAIT: Duration = Duration::from_secs(3);

/// The state of a machine whose node has left the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Lost,
    Kept,
    /// The machine counts as lost if it shows no sign of life.
    Unknown,
}

/// Revokes the certificates that end with a node, or says how to. The node has left either way.
pub async fn revoke(
    context: &Context,
    certs: Option<&Path>,
    node: u64,
    fate: Fate,
) -> anyhow::Result<()> {
    let Some(tls) = context.tls()? else { return Ok(()) };
    let dir = certs_dir(context, certs);
    let folder = folder::of_cluster(&dir);
    let machines = folder.as_ref().map(Machine::all_in).unwrap_or_default();
    let machine = machines.into_iter().find(|it| it.node == Some(node));

    let is_lost = match (fate, folder.as_ref().and_then(|it| it.inventory.as_ref())) {
        (Fate::Lost, _) => true,
        (Fate::Unknown, Some(inventory)) => is_silent(context, inventory, node).await,
        (Fate::Unknown, None) | (Fate::Kept, _) => false,
    };

    let ended = Authority::open(&dir).and_then(|authority| {
        anyhow::ensure!(
            authority.cluster() == tls.identity().cluster(),
            "it is another cluster's CA"
        );
        end_certificates(&authority, node, machine.as_ref(), is_lost)
    });
    let note = match (ended, &folder) {
        (Ok(ended), Some(folder)) => describe(&ended, machine.as_ref(), context, folder),
        (Ok(ended), None) if !ended.revoked.is_empty() => format!(
            "The certificate of node {node} is revoked: copy {} to every node and API server",
            ca_cert(&dir).display()
        ),
        (Err(error), Some(_)) => format!(
            "warning: nothing was revoked for node {node} ({}). Correct that, and repeat this command",
            causes(&error)
        ),
        (outcome, None) => {
            tracing::debug!(?outcome, "revoke the node's certificate");
            format!(
                "If node {node} had a certificate, revoke it where the cluster's CA is, and copy ca.crt to every node \
                 and API server: rowctl cert revoke node {node}"
            )
        }
    };
    if !note.is_empty() {
        context.reporter.note(&note);
    }
    if is_lost && let (Some(folder), Some(machine)) = (&folder, &machine) {
        share_revocations(folder, context.reporter);
        other_secrets(context, folder, &machine.name)
            .iter()
            .for_each(|it| context.reporter.note(it));
    }

    if machine.is_none() && fate == Fate::Lost {
        context.reporter.note(&format!(
            "warning: no machine is known to have had node {node}. Look for its other certificates with `rowctl cert \
             list`, and end each with `rowctl cert revoke`"
        ));
    }
    Ok(())
}

/// The certificates of a node's machine after the node has left.
#[derive(Debug, PartialEq, Eq)]
pub struct Ended {
    pub revoked: Vec<Identity>,
    pub valid: Vec<Identity>,
}

/// Revokes a node's certificates, and with `is_lost` all others of its machine.
pub fn end_certificates(
    authority: &Authority,
    node: u64,
    machine: Option<&Machine>,
    is_lost: bool,
) -> anyhow::Result<Ended> {
    let revoked = match machine.filter(|_| is_lost) {
        Some(machine) => authority.revoke_machine(machine)?,
        None => authority.revoke_all(&[authority.identity(Role::Node, &node.to_string())?])?,
    };

    let identities = machine.map(|it| it.identities(authority)).transpose()?;
    let mut valid = Vec::new();
    for identity in identities.unwrap_or_default() {
        if authority.has_unrevoked(&identity)? {
            valid.push(identity);
        }
    }
    Ok(Ended { revoked, valid })
}

fn describe(
    ended: &Ended,
    machine: Option<&Machine>,
    context: &Context,
    folder: &Folder,
) -> String {
    let names = |identities: &[Identity]| {
        identities.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };

    let mut lines = Vec::new();
    if !ended.revoked.is_empty() {
        lines.push(format!(
            "Revoked: {}. The machines learn of this with: {}",
            names(&ended.revoked),
            apply_command(context, folder)
        ));
    }
    if let Some(Machine { name, .. }) = machine.filter(|_| !ended.valid.is_empty()) {
        lines.push(format!(
            "Still valid, since machine {name} may be in use: {}. If it is lost or retired, end these before you \
             set up a successor: {}",
            names(&ended.valid),
            revoke_command(context, folder, name)
        ));
    }
    lines.join("\n")
}

/// Returns true if the machine of a node can't be reached, and the cluster does not hear from its API server either.
async fn is_silent(context: &Context, inventory: &Inventory, node: u64) -> bool {
    let has_node = |it: &&inventory::Machine| it.node.as_ref().is_some_and(|it| it.id == node);
    let Some(machine) = inventory.machines.iter().find(has_node) else { return false };
    // Behind a tunnel, all machines are silent.
    if crate::dialer().has_relayed_node() {
        return false;
    }

    let mut addresses = Vec::new();
    addresses.extend(machine.node.as_ref().map(|it| it.endpoint.as_str()));
    addresses.extend(machine.api.as_ref().map(address_of));
    if join_all(addresses.into_iter().map(host_answers)).await.contains(&true) {
        return false;
    }
    if machine.api.is_none() {
        return true;
    }

    // Only this computer may be cut off from the machine.
    let endpoints = context.endpoints().unwrap_or_default();
    let answers = join_all(endpoints.iter().map(|addr| Box::pin(crate::api_servers(addr)))).await;
    let lists: Vec<_> = answers.into_iter().flatten().collect();
    !lists.is_empty() && !may_be_announced(inventory, machine, &presence::merge(lists))
}

/// Returns true if a host accepts or refuses a connection. It runs in both cases.
pub async fn host_answers(address: &str) -> bool {
    match timeout(ANSWER_WAIT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}

/// Returns true if one of the running API servers may be that of `machine`.
pub fn may_be_announced(
    inventory: &Inventory,
    machine: &inventory::Machine,
    announced: &[v1::ApiServer],
) -> bool {
    let others: Vec<_> = inventory.machines.iter().filter(|it| it.name != machine.name).collect();
    let mut running = announced.iter().filter(|it| presence::is_running(it));

    // A server counts as this machine's unless it is known to be another's.
    running.any(|server| !others.iter().any(|other| runs_on(server, other)))
}

/// A server's name is its host name, a slash, and the address that it listens on. That address is 0.0.0.0 if the cluster
/// file has a host name.
fn runs_on(server: &v1::ApiServer, machine: &inventory::Machine) -> bool {
    let (Some(api), Some((host, listen))) = (&machine.api, server.name.rsplit_once('/')) else {
        return false;
    };
    let has_host_name = machine.address == host || machine.address.starts_with(&format!("{host}."));
    listen == address_of(api) || has_host_name
}

fn address_of(api: &inventory::ApiServer) -> &str {
    api.url.trim_start_matches("http://")
}
