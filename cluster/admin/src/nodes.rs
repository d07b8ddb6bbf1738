//! Adds, drains, removes and replaces nodes.

pub mod advice;
pub mod departure;
pub mod revoked_machines;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;
use rowlock_tls::Role;
use rowlock_tls::token::{Pem, Token};
use serde::Serialize;

use super::diagnosis::facts::{ask, quoted};
use crate::certs::{Authority, folder, write_secret};
use crate::diagnosis::stalled_archives;
use crate::members::{View, wait, warn_of_zones};
use crate::{maintenance, majority};

/// The default of `rowctl cert issue`.
const CERTIFICATE_DAYS: u32 = 365;

#[derive(Debug, Serialize)]
pub struct Node {
    pub id: u64,
    pub addr: String,
    pub up: bool,
    pub draining: bool,
    /// Shards that have a replica there.
    pub replicas: usize,
    /// Shards that should have one.
    pub wanted: usize,
    pub leads: usize,
    /// True if its replicas were placed elsewhere, since it did not answer for too long.
    pub dead: bool,
    pub zone: Option<String>,
    /// Known only while the node is up.
    pub leaders_drained: bool,
}

/// A node that is to be started.
#[derive(Debug, Serialize)]
pub struct Expected {
    pub node: u64,
    pub addr: String,
    /// Command that makes the node's token, to be run where the cluster's CA is.
    pub token: String,
    /// Command that starts the node with the token.
    pub start: String,
    /// Command that does both instead, if `rowctl cluster init` has set the cluster up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<String>,
    /// The other nodes have zones, so this one needs one too.
    #[serde(skip)]
    pub has_zones: bool,
}

#[derive(Debug, Serialize)]
pub struct Made {
    pub node: u64,
    pub file: PathBuf,
}

#[derive(Debug)]
pub struct Listed {
    pub nodes: Vec<Node>,
    /// What to do, if a shard has lost its majority.
    pub advice: Option<String>,
}

pub async fn list(context: &Context) -> anyhow::Result<Listed> {
    let view = View::read(&context.endpoints()?).await?;
    Ok(Listed { nodes: nodes(&view), advice: majority::advice(&view.lost) })
}

pub async fn add(context: &Context, addr: &str) -> anyhow::Result<Expected> {
    let add = Change::Add(v1::AddNode { addr: addr.to_owned() });
    expect(context, &crate::change(&context.endpoints()?, add).await?, addr)
}

/// Replaces a lost node with a new one at `addr`, or at the same address.
pub async fn replace(
    context: &Context,
    node: u64,
    addr: Option<String>,
) -> anyhow::Result<Expected> {
    let endpoints = context.endpoints()?;
    let addr = match addr {
        Some(addr) => addr,
        None => address(&View::read(&endpoints).await?, node)?,
    };
    let replace = Change::Replace(v1::ReplaceNode { node, addr: addr.clone() });
    expect(context, &crate::change(&endpoints, replace).await?, &addr)
}

pub async fn write_join_token(
    context: &Context,
    node: u64,
    certs: Option<&Path>,
    to: Option<PathBuf>,
) -> anyhow::Result<Made> {
    let endpoints = context.endpoints()?;
    let view = View::read(&endpoints).await?;
    let resolved = resolve(&address(&view, node)?).await;
    let token = token(&view, node, &resolved, pem(context, certs, node)?)?;
    let file = to.unwrap_or_else(|| format!("node-{node}.token").into());
    write_secret(&file, &token.to_string())?;
    Ok(Made { node, file })
}

pub async fn drain(context: &Context, node: u64, undo: bool, no_wait: bool) -> anyhow::Result<()> {
    let endpoints = context.endpoints()?;
    if !undo {
        stalled_archives::warn(&endpoints, context.reporter).await;
    }
    let drain = Change::Drain(v1::DrainNode { node, undo });
    let before = View::read(&endpoints).await?;
    warn_of_zones(&before, &crate::change(&endpoints, drain).await?, context.reporter);
    if undo && before.leaders_drained.contains(&node) {
        maintenance::drain_leaders(context, node, true, true).await?;
    }
    if !undo && !no_wait {
        let has_left = |view: &View, shard| !view.is_on(shard, node);
        wait(&endpoints, "draining", has_left, context.reporter).await?;
    }
    Ok(())
}

pub async fn remove(context: &Context, node: u64) -> anyhow::Result<()> {
    crate::change(&context.endpoints()?, Change::Remove(v1::RemoveNode { node })).await.map(drop)
}

pub async fn set_address(context: &Context, node: u64, addr: &str) -> anyhow::Result<()> {
    let set = v1::SetAddress { node, addr: addr.to_owned() };
    crate::change(&context.endpoints()?, Change::SetAddress(set)).await.map(drop)
}

fn address(view: &View, node: u64) -> anyhow::Result<String> {
    let known = view.record.nodes.iter().find(|known| known.node == node);
    let lost = || {
        anyhow::anyhow!(
            "there is no node {node}: if it was replaced before, name the new one's address"
        )
    };
    Ok(known.ok_or_else(lost)?.addr.clone())
}

/// Returns the commands that start a node that was added.
fn expect(context: &Context, reply: &v1::ChangeReply, addr: &str) -> anyhow::Result<Expected> {
    let node = reply.node;
    let cluster = match (&context.named, context.endpoints.is_empty()) {
        (Some(name), _) => format!("--context {}", quoted(name)),
        (None, true) => format!("--data {}", quoted(&context.directory().root().to_string_lossy())),
        (None, false) => format!("--endpoints {}", quoted(&context.endpoints.join(","))),
    };
    // The other nodes let anybody in, too.
    let is_open = context.tls()?.is_none() && !listen(addr, &[]).ip().is_loopback();
    let open = if is_open { " --let-anybody-in" } else { "" };
    let has_zones = reply.record.iter().flat_map(|it| &it.nodes).any(|it| !it.zone.is_empty());
    Ok(Expected {
        node,
        addr: addr.to_owned(),
        token: format!("rowctl {cluster} node join-token {node}"),
        start: format!(
            "rowlock-node --data /var/lib/rowlock/node --join-token node-{node}.token{open}"
        ),
        apply: apply_command(context),
        has_zones,
    })
}

/// Returns the command that installs changes on the machines, if the context has a folder.
pub fn apply_command(context: &Context) -> Option<String> {
    let folder = context.folder().ok().flatten()?;
    Some(advice::apply_command(context, &folder))
}

/// Returns the IP addresses of `HOST:PORT`, or none if this computer can't find them in time.
async fn resolve(addr: &str) -> Vec<IpAddr> {
    let lookup = async { anyhow::Ok(tokio::net::lookup_host(addr).await?) };
    ask(lookup).await.into_iter().flatten().map(|it| it.ip()).collect()
}

/// Returns the address that a node with this address listens on. A name is no address to listen on, and was `resolved`.
pub fn listen(addr: &str, resolved: &[IpAddr]) -> SocketAddr {
    // A machine without IPv6 can't listen on `::`, so only a name that needs it gets that.
    let is_ipv6_only = !resolved.is_empty() && resolved.iter().all(IpAddr::is_ipv6);
    let any = if is_ipv6_only {
        IpAddr::V6(Ipv6Addr::UNSPECIFIED)
    } else {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED)
    };

    let port = addr.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    addr.parse().unwrap_or_else(|_| SocketAddr::new(any, port.unwrap_or(0)))
}

/// All that a node needs to join.
pub fn token(
    view: &View,
    node: u64,
    resolved: &[IpAddr],
    pem: Option<Pem>,
) -> anyhow::Result<Token> {
    let addr = address(view, node)?;
    let others = view.record.nodes.iter().filter(|other| other.node != node && !other.draining);
    Ok(Token {
        cluster: view.cluster.clone(),
        node,
        listen: listen(&addr, resolved).to_string(),
        join: others.map(|other| other.addr.clone()).collect(),
        pem,
    })
}

fn certs_dir(context: &Context, given: Option<&Path>) -> PathBuf {
    given.map_or_else(|| folder::of_context(context), Path::to_owned)
}

/// Returns the certificate of a node, with its key and the CA's certificate. Makes the certificate if it does not
/// exist.
fn pem(context: &Context, certs: Option<&Path>, node: u64) -> anyhow::Result<Option<Pem>> {
    if context.tls()?.is_none() {
        return Ok(None);
    }
    let dir = certs_dir(context, certs);
    let file = |ending: &str| dir.join(format!("{}-{node}.{ending}", Role::Node));
    let (cert, key) = (file("crt"), file("key"));
    // Files of another CA may be put there.
    if !(cert.exists() && key.exists()) {
        let authority = Authority::open(&dir)?;
        authority.issue(
            &authority.identity(Role::Node, &node.to_string())?,
            &[],
            CERTIFICATE_DAYS,
        )?;
    }
    let read = |path: &Path| {
        std::fs::read_to_string(path).with_context(|| format!("read {}", path.display()))
    };
    Ok(Some(Pem { cert: read(&cert)?, key: read(&key)?, ca: read(&dir.join("ca.crt"))? }))
}

pub fn nodes(view: &View) -> Vec<Node> {
    let count = |is_it: &dyn Fn(u32) -> bool| view.all().filter(|&shard| is_it(shard)).count();
    let node = |node: &v1::ClusterNode| {
        let id = node.node;
        let has = |shard: u32| match view.leaderless.get(&shard) {
            Some(nodes) => nodes.contains(&id),
            None => view.shards.contains_key(&shard) && view.is_on(shard, id),
        };
        Node {
            id,
            addr: node.addr.clone(),
            up: view.up.contains(&id),
            draining: node.draining,
            replicas: count(&has),
            wanted: count(&|shard| view.wanted(shard).contains(&id)),
            leads: count(&|shard| view.shards.get(&shard).is_some_and(|(leader, _)| *leader == id)),
            dead: node.dead,
            zone: view.zone(id),
            leaders_drained: view.leaders_drained.contains(&id),
        }
    };
    view.record.nodes.iter().map(node).collect()
}
