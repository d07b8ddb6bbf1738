//! Joining a running cluster: the new node fetches the settings that founding nodes get from flags.
//!
//! An operator has added the node to the cluster record first (`rowctl node add`). Once it has joined, all settings
//! are in its data directory, and `--join` and `--join-token` are ignored.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::{NodeId, v1};
use rowlock_tls::token::{Pem, Token};
use rowlock_tls::{Files, Role, Tls};
use tokio::time::{Instant, sleep, timeout};

use crate::base::args::{Args, TlsMode};
use crate::base::config::{ClusterId, Peers};
use crate::base::meta::{self, Layout};
use crate::net;

/// Every node learns of a new one within a second, but machines may take longer to start.
const WAIT_MAX: Duration = Duration::from_secs(30);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(250);

/// File in the data directory with the rest of a join token. The certificate and its key have files of their own, so
/// that they can be renewed.
const TOKEN: &str = "join-token";

/// Fills in the arguments that `--join` and `--join-token` leave out. Without these flags, changes nothing.
pub fn complete_args(args: Args) -> anyhow::Result<Args> {
    let args = match &args.join_token {
        Some(path) => {
            let token = unpack(path, &args.data)?;
            with_token(args, &token)?
        }
        None => args,
    };
    let (Some(node), Some(cluster), false) = (args.node, args.cluster, args.join.is_empty()) else {
        return Ok(args);
    };

    // A node that has joined before restarts from its data directory, even if no other node is up.
    let own = meta::stored_layout(&args.data).filter(|(own, _)| own.0 == node);
    let stored = meta::load_record(&args.data).context("read the cluster's record")?;
    if let (Some((_, layout)), Some(record)) = (own, stored) {
        return Ok(with_cluster_settings(args, layout, &record));
    }

    let tls = open_tls(&args, cluster)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let joiner = Joiner { node, cluster, tls: tls.as_ref() };
    let (layout, record) = runtime.block_on(joiner.fetch_from_any(&args.join))?;

    meta::save_record(&args.data, &record).context("save the cluster record")?;
    Ok(with_cluster_settings(args, layout, &record))
}

fn read(path: &Path) -> anyhow::Result<Option<Token>> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text.parse().with_context(|| format!("read {}", path.display()))?)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
    }
}

/// Unpacks a token into the data directory, where it is found from then on.
pub fn unpack(path: &Path, data: &Path) -> anyhow::Result<Token> {
    let given = read(path)?;
    // Stored directories may have an empty file, left by a crash while it was written in place.
    let stored_path = data.join(TOKEN);
    let is_empty = fs::metadata(&stored_path).is_ok_and(|file| file.len() == 0);
    let stored = if is_empty { None } else { read(&stored_path)? };

    if let Some(stored) = stored {
        let is_same =
            |given: &Token| (given.node, &given.cluster) == (stored.node, &stored.cluster);
        if !given.as_ref().is_none_or(is_same) {
            bail!(
                "{} belongs to node {}: delete it if that node is gone, or choose another --data",
                data.display(),
                stored.node
            );
        }
        return Ok(stored);
    }

    let given = given.with_context(|| format!("{} does not exist", path.display()))?;
    fs::create_dir_all(data).with_context(|| format!("create {}", data.display()))?;

    let pem = given.pem.as_ref().map(|Pem { cert, key, ca }| [cert, key, ca]);
    for (name, text) in PEM_FILES.into_iter().zip(pem.into_iter().flatten()) {
        write(data, name, text)?;
    }

    let token = Token { pem: None, ..given };
    // Written last: once this file exists, the token is complete.
    write(data, TOKEN, &token.to_string())?;
    Ok(token)
}

/// The node's certificate, its key, and the CA's certificate.
const PEM_FILES: [&str; 3] = ["node.crt", "node.key", "ca.crt"];

/// Writes a file that only this user can read. After a crash, it is whole or absent.
fn write(folder: &Path, name: &str, text: &str) -> anyhow::Result<()> {
    let path = folder.join(name);
    let temporary = path.with_added_extension("new");
    let written = || {
        let mut options = OpenOptions::new();
        let mut file =
            options.write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;

        fs::rename(&temporary, &path)?;
        fs::File::open(folder)?.sync_all()
    };
    written().with_context(|| format!("write {}", path.display()))
}

/// Fills in the arguments from a token.
fn with_token(args: Args, token: &Token) -> anyhow::Result<Args> {
    let [cert, key, ca] =
        PEM_FILES.map(|name| Some(args.data.join(name)).filter(|path| path.exists()));
    let listen = match args.listen {
        Some(listen) => listen,
        None => token.listen.parse().with_context(|| format!("listen at {}", token.listen))?,
    };

    Ok(Args {
        node: Some(token.node),
        cluster: Some(token.cluster.parse()?),
        listen: Some(listen),
        join: token.join.clone(),
        tls_ca: ca,
        tls_cert: cert,
        tls_key: key,
        ..args
    })
}

/// Opens this node's certificates. Returns `None` without TLS.
fn open_tls(args: &Args, cluster: ClusterId) -> anyhow::Result<Option<Tls>> {
    let files = args.tls_ca.clone().zip(args.tls_cert.clone()).zip(args.tls_key.clone());
    let Some(((ca, cert), key)) = files else { return Ok(None) };

    let tls = Tls::open(Files { ca, cert, key }).context("read the certificates")?;
    tls.check(&cluster.to_string(), Role::Node)?;
    Ok(Some(if args.tls == TlsMode::Optional { tls.optional() } else { tls }))
}

fn with_cluster_settings(args: Args, layout: Layout, record: &v1::ClusterRecord) -> Args {
    let mut peers: BTreeMap<NodeId, String> =
        record.nodes.iter().map(|node| (NodeId(node.node), node.addr.clone())).collect();

    // A removed node may still start: it learns of its removal from the others.
    if let (Some(node), Some(listen)) = (args.node, args.listen) {
        peers.entry(NodeId(node)).or_insert_with(|| listen.to_string());
    }

    Args {
        peers: Some(Peers(peers)),
        shards: Some(layout.shards),
        replicas: layout.replicas,
        clock_bound_ms: layout.clock_bound_ms,
        bootstrap: false,
        ..args
    }
}

/// A new node's identity and credentials.
struct Joiner<'a> {
    node: u64,
    cluster: ClusterId,
    tls: Option<&'a Tls>,
}

impl Joiner<'_> {
    /// Tries the nodes in turn, until one has this node in its cluster record.
    async fn fetch_from_any(&self, join: &[String]) -> anyhow::Result<(Layout, v1::ClusterRecord)> {
        let began = Instant::now();
        loop {
            let mut last_error = None;
            for addr in join {
                match self.fetch_from(addr).await {
                    Ok(found) => return Ok(found),
                    Err(error) => last_error = Some(error.context(format!("join through {addr}"))),
                }
            }

            if began.elapsed() > WAIT_MAX {
                return Err(last_error
                    .unwrap_or_else(|| anyhow::anyhow!("--join requires at least one address")));
            }
            sleep(PAUSE).await;
        }
    }

    async fn fetch_from(&self, addr: &str) -> anyhow::Result<(Layout, v1::ClusterRecord)> {
        let mut members =
            MembersClient::new(net::channel(addr, self.tls).context("invalid address")?);
        let response =
            timeout(RESPONSE_TIMEOUT, members.look(v1::LookRequest { epoch: None })).await;
        let response = response.context("the node does not answer")?;
        let reply = response.map_err(|status| anyhow::anyhow!(status.message().to_owned()))?;

        let v1::LookReply { cluster, record, shards, replicas, clock_bound_ms, .. } =
            reply.into_inner();
        if cluster[..] != self.cluster.0 {
            bail!("that node belongs to another cluster: check --cluster and --join");
        }

        let record = record.context("the node sent no cluster record")?;
        if record.epoch == 0 || !record.nodes.iter().any(|node| node.node == self.node) {
            let node = self.node;
            bail!(
                "node {node} is not a member of the cluster: add it with `rowctl node add` first"
            );
        }

        Ok((Layout { cluster: self.cluster, shards, replicas, clock_bound_ms }, record))
    }
}
