//! Queries nodes about themselves directly, past all proxies.
//!
//! Owns: status, digests and audits, which nodes there are and where replicas are, and the comparison of replicas. Must
//! not: be used by the workload.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::diagnosis_client::DiagnosisClient;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::v1::repair_client::RepairClient;
use rowlock_tls::Tls;
use tonic::Code;
use tonic::transport::server::Connected as _;
use tonic::transport::{Channel, Endpoint};

/// Timeout of one question.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// A digest waits at the node for the index that it is asked for.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(100);

/// Why a node did not answer.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

/// The address at which a node listens, with the certificate of an operator of its cluster.
#[derive(Clone, Debug)]
pub struct Address {
    pub socket: SocketAddr,
    pub tls: Option<Tls>,
}

impl Address {
    pub async fn connect(&self) -> anyhow::Result<Channel> {
        let endpoint = Endpoint::from_shared(format!("http://{self}"))?;
        Ok(Box::pin(rowlock_tls::connect(&endpoint, self.tls.as_ref())).await?)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.socket.fmt(f)
    }
}

async fn within<T>(
    timeout: Duration,
    answer: impl Future<Output = anyhow::Result<T>>,
) -> Result<T, Error> {
    match tokio::time::timeout(timeout, answer).await {
        Ok(answer) => answer.map_err(|error| Error(format!("{error:#}"))),
        Err(_) => Err(Error("the request timed out".to_owned())),
    }
}

/// Retries until there is an answer or the deadline passes: one timeout says little about a busy node.
async fn insist<T, F: Future<Output = Result<T, Error>>>(
    deadline: Instant,
    ask: impl Fn() -> F,
) -> Result<T, Error> {
    loop {
        match ask().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL).await,
            answer => return answer,
        }
    }
}

/// Returns a node's status.
pub async fn status(address: &Address) -> Result<v1::StatusReply, Error> {
    let request = v1::StatusRequest {};
    let ask = async { Ok(ClusterClient::new(address.connect().await?).status(request).await?) };
    Ok(within(ANSWER_TIMEOUT, ask).await?.into_inner())
}

/// Returns the text of a node's metrics.
pub async fn metrics(address: &Address) -> Result<String, Error> {
    let request = v1::MetricsRequest {};
    let ask = async { Ok(DiagnosisClient::new(address.connect().await?).metrics(request).await?) };
    Ok(within(DIGEST_TIMEOUT, ask).await?.into_inner().text)
}

/// Returns the expiry of the certificate that a node presents in a new handshake, in seconds since 1970.
pub async fn presented_expiry(address: &Address) -> Result<u64, Error> {
    let handshake = async {
        let tls = address.tls.as_ref().context("the cluster has no TLS")?;
        // A gRPC channel hides the certificate. The node closes this connection, since an operator may send no frames.
        let connection = Box::pin(tls.connect_framed(&address.to_string())).await?;
        let expiry = connection.and_then(|connection| connection.connect_info().expires_unix_s());
        expiry.context("the handshake shows no certificate")
    };
    within(DIGEST_TIMEOUT, handshake).await
}

/// Has a node check its files and compare its replicas, after which its alarms are current. Returns the reason if the
/// node gave up.
pub async fn check(address: &Address) -> Option<String> {
    let mut client = RepairClient::new(address.connect().await.ok()?);
    let status = client.check(v1::CheckRequest {}).await.err()?;
    (status.code() == Code::Aborted).then(|| status.message().to_owned())
}

/// Transfers a shard's leadership to another node, as an operator would.
pub async fn transfer(address: &Address, shard: u32, to_node: u64) -> Result<(), Error> {
    let request = v1::TransferLeaderRequest { shard, to_node };
    let ask =
        async { Ok(ClusterClient::new(address.connect().await?).transfer_leader(request).await?) };
    within(DIGEST_TIMEOUT, ask).await.map(drop)
}

/// One node's view of the cluster, and of the shards that it leads.
async fn look(address: &Address) -> Result<v1::LookReply, Error> {
    let request = v1::LookRequest { epoch: None };
    let ask = async { Ok(MembersClient::new(address.connect().await?).look(request).await?) };
    Ok(within(ANSWER_TIMEOUT, ask).await?.into_inner())
}

/// Changes the cluster's members through any of its nodes. Each change may be repeated.
pub async fn change(
    nodes: &BTreeMap<u64, Address>,
    change: v1::change_request::Change,
    limit: Duration,
) -> Result<v1::ChangeReply, Error> {
    let deadline = Instant::now() + limit;
    let ask = || async {
        let mut last = Error("the cluster has no nodes".to_owned());
        for address in nodes.values() {
            let request = v1::ChangeRequest { change: Some(change.clone()), from: None };
            let asked = async {
                Ok(MembersClient::new(address.connect().await?).change(request).await?.into_inner())
            };
            match within(DIGEST_TIMEOUT, asked).await {
                Ok(reply) => return Ok(reply),
                Err(error) => last = error,
            }
        }
        Err(last)
    };
    insist(deadline, ask).await
}

/// Wanted and actual places of all replicas.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Places {
    /// Newest record that any node has.
    pub record: v1::ClusterRecord,
    /// By shard. Missing: nobody leads it, or its members are being changed.
    pub led: BTreeMap<u32, Led>,
}

/// A shard as its leader sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Led {
    pub leader: u64,
    /// Nodes that have a replica with a vote.
    pub nodes: BTreeSet<u64>,
    index: u64,
}

impl Places {
    pub fn learn(&mut self, said: v1::LookReply) {
        if let Some(record) = said.record
            && (self.record.nodes.is_empty() || record.epoch > self.record.epoch)
        {
            self.record = record;
        }
        for shard in said.led {
            let known = self.led.get(&shard.shard).map(|led| led.index);
            if known < Some(shard.index) {
                let voters = shard.members.iter().filter(|member| member.votes);
                let nodes = voters.map(|member| member.node).collect();
                let led = Led { leader: said.node, nodes, index: shard.index };
                self.led.insert(shard.shard, led);
            }
        }
    }

    /// Fails if a replica is not where the record of `epoch`, or a newer one, wants it.
    pub fn check(&self, epoch: u64) -> Result<(), Error> {
        if self.record.epoch < epoch {
            return Err(Error(format!("no node knows the record of epoch {epoch}")));
        }
        for (shard, wanted) in (0_u32..).zip(&self.record.placements) {
            let wanted: BTreeSet<u64> = wanted.nodes.iter().copied().collect();
            let has = self.led.get(&shard).map(|led| &led.nodes);
            if has != Some(&wanted) {
                return Err(Error(format!("shard {shard} is on {has:?}, not on {wanted:?}")));
            }
        }
        Ok(())
    }
}

/// Waits until every shard has its replicas on the nodes that should have them, by the record of `epoch` or a newer
/// one.
pub async fn moved(
    nodes: &BTreeMap<u64, Address>,
    epoch: u64,
    limit: Duration,
) -> Result<Places, Error> {
    let all = || async {
        let mut places = Places::default();
        for address in nodes.values() {
            places.learn(look(address).await?);
        }
        places.check(epoch).map(|()| places)
    };
    insist(Instant::now() + limit, all).await
}

/// Waits until the record has the zone of every node, and replicas are placed accordingly.
pub async fn zoned(nodes: &BTreeMap<u64, Address>, limit: Duration) -> Result<(), Error> {
    let all = || async {
        let record = moved(nodes, 1, Duration::ZERO).await?.record;
        let missing = record.nodes.iter().find(|it| it.zone.is_empty());
        missing.map_or(Ok(()), |it| Err(Error(format!("node {} has no zone", it.node))))
    };
    insist(Instant::now() + limit, all).await?;
    tidied(nodes, limit).await
}

/// Waits until no node has a replica that it should not have: one that has left its shard falls behind the others.
pub async fn tidied(nodes: &BTreeMap<u64, Address>, limit: Duration) -> Result<(), Error> {
    let record = moved(nodes, 0, limit).await?.record;
    let all = || async {
        for (&node, address) in nodes {
            for replica in status(address).await?.replicas {
                let shard = replica.shard;
                let place = usize::try_from(shard).ok().and_then(|it| record.placements.get(it));
                if !place.is_some_and(|place| place.nodes.contains(&node)) {
                    return Err(Error(format!("node {node} still has a replica of shard {shard}")));
                }
            }
        }
        Ok(())
    };
    insist(Instant::now() + limit, all).await
}

async fn digest(address: &Address, shard: u32, min_index: u64) -> Result<v1::DigestReply, Error> {
    let request = v1::DigestRequest { shard, min_index, timeout_ms: 10_000 };
    let ask =
        async { Ok(ClusterClient::new(address.connect().await?).replica_digest(request).await?) };
    Ok(within(DIGEST_TIMEOUT, ask).await?.into_inner())
}

async fn audit(address: &Address, shard: u32) -> Result<v1::AuditReply, Error> {
    let request = v1::AuditRequest { shard };
    let ask = async { Ok(ClusterClient::new(address.connect().await?).audit(request).await?) };
    Ok(within(DIGEST_TIMEOUT, ask).await?.into_inner())
}

/// Waits until every shard has one leader that all of its replicas name; otherwise names a shard that has not.
pub async fn settled(
    nodes: &BTreeMap<u64, Address>,
    shards: u32,
    limit: Duration,
) -> Result<(), Error> {
    let all = || async {
        let mut leaders: BTreeMap<u32, BTreeSet<u64>> = BTreeMap::new();
        let mut silent = Vec::new();
        for (&node, address) in nodes {
            match status(address).await {
                Ok(status) => {
                    for replica in status.replicas {
                        leaders.entry(replica.shard).or_default().insert(replica.leader_node);
                    }
                }
                Err(error) => silent.push(format!("node {node}: {error}")),
            }
        }
        let led = |shard: &u32| {
            leaders.get(shard).is_some_and(|named| named.len() == 1 && !named.contains(&0))
        };
        let missing: Vec<u32> = (0..shards).filter(|shard| !led(shard)).collect();
        if silent.is_empty() && missing.is_empty() {
            return Ok(());
        }
        Err(Error(format!("after {limit:?} shards {missing:?} have no agreed leader; {silent:?}")))
    };
    insist(Instant::now() + limit, all).await
}

/// Returns the shards that each node leads.
pub async fn leaders(nodes: &BTreeMap<u64, Address>) -> BTreeMap<u64, BTreeSet<u32>> {
    let mut found: BTreeMap<u64, BTreeSet<u32>> = BTreeMap::new();
    for (&node, address) in nodes {
        let Ok(status) = status(address).await else { continue };
        let leads = status.replicas.iter().filter(|replica| replica.role == "leader");
        found.entry(node).or_default().extend(leads.map(|replica| replica.shard));
    }
    found
}

/// The last revision of each shard that any of its replicas has.
pub async fn revisions(nodes: &BTreeMap<u64, Address>) -> BTreeMap<u32, u64> {
    let mut found = BTreeMap::new();
    for address in nodes.values() {
        let Ok(status) = status(address).await else { continue };
        for replica in status.replicas {
            let last = found.entry(replica.shard).or_insert(0);
            *last = replica.revision.max(*last);
        }
    }
    found
}

/// Waits until the replicas of each shard are at the same index, then compares their digests and checks their
/// invariants. Returns what is wrong.
pub async fn compare(nodes: &BTreeMap<u64, Address>, shards: u32, limit: Duration) -> Vec<String> {
    let mut found = Vec::new();
    let mut hosts: BTreeMap<u32, BTreeMap<u64, Address>> = BTreeMap::new();
    let deadline = Instant::now() + limit;
    for (&node, address) in nodes {
        match insist(deadline, || status(address)).await {
            Ok(status) => {
                // No fault leaves damage behind, so the nodes' own checks must not report any.
                let alarms = status.alarms.iter().filter(|alarm| alarm.kind.starts_with("replica"));
                found.extend(alarms.map(|it| format!("node {node}: {}: {}", it.kind, it.detail)));
                for replica in status.replicas {
                    hosts.entry(replica.shard).or_default().insert(node, address.clone());
                }
            }
            Err(error) => found.push(format!("status of node {node}: {error}")),
        }
    }
    for shard in 0..shards {
        let Some(nodes) = hosts.get(&shard) else {
            found.push(format!("shard {shard} has no replicas"));
            continue;
        };
        if let Err(what) = compare_shard(nodes, shard, limit).await {
            found.push(format!("shard {shard}: {what}"));
        }
        for (&node, address) in nodes {
            match insist(deadline, || audit(address, shard)).await {
                Ok(audit) if audit.violations.is_empty() => {}
                Ok(audit) => {
                    found.push(format!("shard {shard} on node {node}: {:?}", audit.violations));
                }
                Err(error) => found.push(format!("audit of shard {shard} on node {node}: {error}")),
            }
        }
    }
    found
}

async fn compare_shard(
    nodes: &BTreeMap<u64, Address>,
    shard: u32,
    limit: Duration,
) -> Result<(), String> {
    let deadline = Instant::now() + limit;
    let mut min_index = 0;
    loop {
        let mut digests = BTreeMap::new();
        let mut failed = None;
        for (&node, address) in nodes {
            match digest(address, shard, min_index).await {
                Ok(digest) => {
                    min_index = min_index.max(digest.applied_index);
                    digests.insert(node, digest);
                }
                Err(error) => failed = Some(format!("digest of node {node}: {error}")),
            }
        }
        let indexes: BTreeSet<u64> = digests.values().map(|digest| digest.applied_index).collect();
        if failed.is_none() && indexes.len() == 1 {
            let same: BTreeSet<&[u8]> = digests.values().map(|digest| &digest.digest[..]).collect();
            return if same.len() == 1 {
                Ok(())
            } else {
                Err(format!("replicas differ at index {indexes:?}: {digests:?}"))
            };
        }
        if Instant::now() >= deadline {
            return Err(failed.unwrap_or_else(|| format!("applied indexes differ: {indexes:?}")));
        }
    }
}
