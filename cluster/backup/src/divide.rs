//! Divides the shards of a backup among those of a new cluster, in rounds.
//!
//! ```text
//!   backup, log archive --> rowlock-node divide-backup --rows--> staged on every replica --begin--> serves
//! ```
//!
//! `rowlock-node` keeps the old shards in a scratch store, since rowctl must not link the storage engine. The first round
//! sends all rows, and each later one those that the log has changed since. Staged rows serve nobody and bind the nodes
//! to nothing, so a division that breaks off is simply done again.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_cluster_admin as admin;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::v1;
use rowlock_proto::v1::backup_client::BackupClient;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tonic::transport::Channel;

use super::{Manifest, restore, source, time};

/// Replicas that are sent rows at a time.
const STREAMS_MAX: usize = 64;
/// Time for which a node that can't be reached is tried again.
const RETRY_WAIT_MAX: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const ERRORS: &str = "errors";

/// Entries of an old shard for one round, as `source::fetch_log` writes them.
#[derive(Debug, Serialize)]
pub(super) struct Log {
    pub(super) shard: u32,
    pub(super) file: PathBuf,
}

/// Position of an old shard after a round.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Position {
    pub revision: u64,
    /// Index of the last entry that was read.
    pub passed: u64,
}

/// Answer of `rowlock-node divide-backup` to one round.
#[derive(Deserialize)]
struct Round {
    round: u64,
    /// By new shard.
    files: Vec<PathBuf>,
    old: Vec<Position>,
}

#[derive(Debug)]
struct Replica {
    shard: u32,
    node: u64,
    client: BackupClient<Channel>,
}

/// A division in progress. Dropping it ends `rowlock-node`, and deletes its files.
#[derive(Debug)]
pub(super) struct Division {
    child: Child,
    requests: ChildStdin,
    answers: BufReader<ChildStdout>,
    work: source::PrivateDir,
    replicas: Vec<Replica>,
    /// Number of shards of the new cluster.
    shards: u32,
    /// Tells the rows of this division from those of another.
    run: Bytes,
    round: u64,
}

impl Division {
    /// Prepares to divide the plain backup in `dir`. Only the shards in `left` are sent.
    pub(super) async fn start(
        map: &v1::ClusterMap,
        left: &[u32],
        (dir, manifest): (&Path, &Manifest),
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let connect =
            async |node: &v1::NodeEntry| anyhow::Ok((node.node, admin::backup(&node.addr).await?));
        let clients = try_join_all(map.nodes.iter().map(connect)).await?;
        let clients: BTreeMap<_, _> = clients.into_iter().collect();
        let mut replicas = Vec::new();
        for entry in map.shards.iter().filter(|entry| left.contains(&entry.shard)) {
            for node in entry.replicas.iter().map(|replica| replica.node) {
                let client = clients
                    .get(&node)
                    .with_context(|| format!("node {node} is not in the cluster map"))?;
                replicas.push(Replica { shard: entry.shard, node, client: client.clone() });
            }
        }
        let (work, shards) = (source::private_dir(scratch)?, u32::try_from(map.shards.len())?);
        let store = work.path().join("store");
        fs::create_dir(&store)?;
        let mut command = Command::new(process::beside("rowlock-node")?);
        command.args(["divide-backup", "--shards", &shards.to_string(), "--scratch"]).arg(store);
        command.args(manifest.shards.iter().map(|shard| dir.join(&shard.file)));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        command.stderr(fs::File::create(work.path().join(ERRORS))?);
        let mut child = command.spawn().context("start rowlock-node")?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (requests, answers) = pipes.context("can't open pipes to rowlock-node")?;
        let (answers, run) = (BufReader::new(answers), rand::random::<[u8; 16]>().to_vec().into());
        Ok(Self { child, requests, answers, work, replicas, shards, run, round: 0 })
    }

    /// Replays `logs`, and stages the rows that changed on every replica. Returns the positions of the old shards.
    pub(super) async fn round(
        &mut self,
        logs: &[Log],
        progress: &ProgressBar,
    ) -> anyhow::Result<Vec<Position>> {
        let to = source::private_dir(self.work.path())?;
        progress.set_message("dividing");
        let Round { round, files, old } = self.divide(logs, to.path()).await?;
        ensure!(
            files.len() == self.shards as usize,
            "rowlock-node wrote {} files, but one for each shard was expected",
            files.len()
        );
        self.round = round;
        let file = |replica: &Replica| files[replica.shard as usize].as_path();
        let sizes = self.replicas.iter().map(|replica| Ok(fs::metadata(file(replica))?.len()));
        progress.reset();
        progress.set_length(sizes.sum::<std::io::Result<u64>>()?);
        progress.set_message("sending");
        let sent = self.replicas.iter().map(|replica| self.stage(replica, file(replica), progress));
        stream::iter(sent).buffer_unordered(STREAMS_MAX).try_collect::<()>().await?;
        Ok(old)
    }

    async fn divide(&mut self, logs: &[Log], to: &Path) -> anyhow::Result<Round> {
        let request = format!("{}\n", serde_json::json!({ "logs": logs, "to": to }));
        let mut answer = String::new();
        let asked = self.requests.write_all(request.as_bytes()).await;
        if asked.is_err() || self.answers.read_line(&mut answer).await? == 0 {
            let ended = self.child.wait().await?;
            let said = fs::read_to_string(self.work.path().join(ERRORS))?;
            bail!("divide the backup: {} (rowlock-node: {ended})", said.trim());
        }
        serde_json::from_str(&answer).context("read the output of rowlock-node")
    }

    async fn stage(
        &self,
        replica: &Replica,
        file: &Path,
        progress: &ProgressBar,
    ) -> anyhow::Result<()> {
        let (Replica { shard, node, .. }, mut failing) = (replica, None);
        let (run, round, shards) = (self.run.clone(), self.round, self.shards);
        let head = v1::StageHead { shard: *shard, run, round, shards };
        loop {
            let first = v1::StagePart { head: Some(head.clone()), ..v1::StagePart::default() };
            let rest =
                restore::chunks(file, progress)?.map(|chunk| v1::StagePart { head: None, chunk });
            let parts = stream::iter([first]).chain(rest);
            let Err(status) = replica.client.clone().stage(parts).await else { return Ok(()) };
            let is_of_the_network = std::error::Error::source(&status).is_some();
            if !is_of_the_network
                || failing.get_or_insert_with(Instant::now).elapsed() > RETRY_WAIT_MAX
            {
                let failed = format!("send shard {shard} to node {node}");
                return Err(admin::status_error(status).context(failed));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Begins all shards with their staged rows. The nodes must have claimed `backup`. `is_complete` says that the old
    /// cluster acknowledged nothing after `moment`.
    pub(super) async fn begin(
        &self,
        backup: &v1::BackupOrigin,
        (moment, is_complete): (Timestamp, bool),
        reporter: Reporter,
    ) -> anyhow::Result<()> {
        let now_unix_ms = time::to_ms(Timestamp::now());
        // All at once: a replica that votes before it has begun gets its whole state again, from the leader.
        let asked = self.replicas.iter().map(async |replica| {
            let request = v1::BeginRequest {
                shard: replica.shard,
                run: self.run.clone(),
                round: self.round,
                backup: Some(backup.clone()),
                moment_unix_ms: time::to_ms(moment),
                now_unix_ms,
                is_complete,
            };
            (replica, replica.client.clone().begin(request).await.err())
        });
        let answers = join_all(asked).await;
        for (Replica { shard, node, .. }, failure) in &answers {
            let Some(status) = failure else { continue };
            let error = admin::status_error(status.clone());
            ensure!(
                answers.iter().any(|(other, failure)| other.shard == *shard && failure.is_none()),
                "initialise shard {shard} on node {node}: {error:#}"
            );
            reporter.note(&format!(
                "node {node} will copy shard {shard} from its leader instead: {error:#}"
            ));
        }
        Ok(())
    }
}
