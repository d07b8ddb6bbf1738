//! Reads the replicas of a node whose shards have lost their majority, for a backup.
//!
//! A write is acknowledged once a majority has it in its log, but a follower learns of that only with the next message,
//! and a restarted node forgets it. So the saved state includes the whole log. The replica must not apply entries that
//! may be uncommitted, since its peers may still return. All work is therefore done on a copy of the store: a checkpoint
//! of a running node's, or the copied files of a stopped node's. `rowctl` runs `rowlock-node read-survivor` for the
//! latter, since it links no storage engine.
//!
//! The code handles these failures:
//! - The directory belongs to a running node, whose files change while they are copied: it is refused.
//! - One replica is damaged: the store is opened anew for each shard, so the others can still be read.
//! - The store is in doubt, or its newest log is damaged: it is read as far as it goes, and the caller is told.
//! - The store lacks writes before its last ones: it is refused, since its state would be wrong.
//! - A running node's tables are deleted, so no checkpoint can link them: the shard's rows are copied instead.
//! - An entry halts the replica: the state before it is saved, and the caller is told.
//! - The process dies: a running node deletes the old checkpoint at its next start.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufWriter, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures_util::{FutureExt as _, stream};
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use openraft::storage::RaftStateMachine as _;
use prost::Message as _;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId, backup, v1};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::engine::mark::Marking;
use rowlock_raft_store::engine::wal;
use rowlock_raft_store::log::history::Committed;
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::reserve::{Level, is_lack_of_resources};
use rowlock_raft_store::snapshot::{BackupPoint, SnapshotReader};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{self, Identity, Store, Tuning};
use rowlock_raft_store::types::LogId;
use sha2::{Digest as _, Sha256};
use tokio::sync::OwnedMutexGuard;

use crate::base::change_bytes::change_bytes;
use crate::base::meta::{self, IdentityFile, Layout};
use crate::base::version::VersionStore as _;
use crate::health::integrity::{Suspension, kept_stores};
use crate::net::wire;

/// The subcommand's name, given as the first argument.
pub const NAME: &str = "read-survivor";
/// Directory of a running node's checkpoint, in its data directory.
const CHECKPOINT: &str = "survivor-checkpoint";
/// A running node has the same shard in memory already, so the copy gets little.
const EVENT_CACHE_BYTES: u64 = 64 << 20;
const OPEN_FILES_MAX: u32 = 256;

#[derive(Clone, Debug, clap::Parser)]
#[command(name = "rowlock-node read-survivor", about = "Reads a stopped node's data for a backup")]
pub struct Args {
    /// Data directory of the stopped node. It is not changed.
    #[arg(long)]
    data: PathBuf,
    /// Directory for the copy of its store.
    #[arg(long)]
    copy: PathBuf,
    /// Print the parts of this shard from the copy. Without this flag: make the copy, and print its survey.
    #[arg(long)]
    shard: Option<u32>,
    /// Survey the existing copy, with the checksum of this entry. Repeat it for each shard.
    #[arg(long, conflicts_with = "shard")]
    entry_index: Vec<u64>,
}

/// Prints protobuf messages, each framed as a chunk.
pub fn run(args: &Args) -> anyhow::Result<()> {
    if let Ok(version) = IdentityFile(args.data.clone()).load() {
        version.check(ClusterVersion::NEWEST)?;
    }
    let (node, layout) = meta::stored_layout(&args.data).context(
        "not a node's data directory: it has no readable node.json. If that file is lost, see \
         \"A lost identity file\" in docs/operate/disasters.md",
    )?;
    let copy = StoreCopy { dir: args.copy.clone(), node, layout };
    let mut out = BufWriter::new(std::io::stdout().lock());
    match args.shard {
        None if !args.entry_index.is_empty() => {
            backup::write_chunk(&copy.survey(&args.entry_index)?.encode_to_vec(), &mut out)?;
        }
        None => {
            copy_files(&args.data.join("store"), &copy.dir)?;
            let loss = copy.prepare(&args.data)?;

            let doubt = copy.doubt_about(&args.data).unwrap_or_default();
            let survey = v1::SurveyReply {
                is_forked: doubt.fork.is_some(),
                doubt: loss.unwrap_or(doubt.reason),
                discarded_stores: discarded_stores(&args.data),
                ..copy.survey(&[])?
            };
            backup::write_chunk(&survey.encode_to_vec(), &mut out)?;
        }
        Some(shard) => {
            let Saved { first, mut reader } = copy.save(ShardId(shard))?;
            backup::write_chunk(&first.encode_to_vec(), &mut out)?;
            while let Some(chunk) = reader.next_chunk()? {
                let part = v1::SavedPart { chunk, ..v1::SavedPart::default() };
                backup::write_chunk(&part.encode_to_vec(), &mut out)?;
            }
        }
    }
    Ok(out.flush()?)
}

/// Copies the files of a store that no process has open.
fn copy_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    let running = "its node is running: stop it, or ask it with --endpoints instead of --node-data";
    ensure!(!is_locked(from)?, running);
    fs::create_dir_all(to).with_context(|| format!("create {}", to.display()))?;
    for entry in fs::read_dir(from).with_context(|| format!("read {}", from.display()))? {
        let (path, name) = entry.map(|entry| (entry.path(), entry.file_name()))?;
        if path.is_file() {
            // Unlike `fs::copy`, this makes writable copies of write-protected files.
            let copy =
                || std::io::copy(&mut File::open(&path)?, &mut File::create(to.join(&name))?);
            copy().with_context(|| format!("copy {} to {}", path.display(), to.display()))?;
        }
    }
    ensure!(!is_locked(from)?, running);
    Ok(())
}

/// Returns the highest number among the files with this prefix and suffix.
fn newest_file(store: &Path, prefix: &str, suffix: &str) -> std::io::Result<Option<u64>> {
    let mut newest = None;
    for entry in fs::read_dir(store)? {
        let name = entry?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_prefix(prefix)?.strip_suffix(suffix));
        newest = newest.max(digits.and_then(|digits| digits.parse::<u64>().ok()));
    }
    Ok(newest)
}

/// Makes the copy of a damaged store fit to be opened, as far as that leaves a state that the store once had. Returns
/// what was lost in doing so.
fn mend(copy: &Path) -> std::io::Result<Option<String>> {
    let current = copy.join("CURRENT");
    let named = fs::read_to_string(&current).unwrap_or_default();
    if !named.strip_suffix('\n').is_some_and(|name| copy.join(name).is_file())
        && let Some(number) = newest_file(copy, "MANIFEST-", "")?
    {
        fs::write(current, format!("MANIFEST-{number:06}\n"))?;
    }

    // Cutting an older log would leave a hole before later writes.
    let Some(number) = newest_file(copy, "", ".log")? else { return Ok(None) };
    let name = format!("{number:06}.log");
    let is_cut = wal::cut_at_damage(&copy.join(&name))?;
    Ok(is_cut
        .then(|| format!("the store's file {name} is damaged, and was read only up to the damage")))
}

/// Returns true if another process holds RocksDB's lock on the store. Takes no lock itself.
fn is_locked(store: &Path) -> anyhow::Result<bool> {
    let file = match File::open(store.join("LOCK")) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        opened => opened.with_context(|| format!("read {}", store.display()))?,
    };
    let l_type = libc::F_WRLCK.try_into()?;
    let mut lock = libc::flock { l_type, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 };
    fcntl(&file, FcntlArg::F_GETLK(&mut lock)).context("test the store's lock")?;
    Ok(lock.l_type != libc::c_short::try_from(libc::F_UNLCK)?)
}

/// Returns the stores of all nodes that the cluster record in `data` lists as discarded. A survivor is read without its
/// record too.
pub(crate) fn discarded_stores(data: &Path) -> Vec<u64> {
    let record = meta::load_record(data).ok().flatten().unwrap_or_default();
    record.nodes.into_iter().flat_map(|node| node.discarded_stores).collect()
}

/// Describes a replica's log. Read `committed` before `last`, so that it is not ahead.
pub(crate) fn surviving(
    shard: ShardId,
    committed: &[Committed],
    last: LogId,
    state: &StateHandle,
    entry_indexes: &[u64],
) -> v1::SurvivingReplica {
    // A deposed leader rightly has other entries after its last committed one.
    let is_committed = |index: &u64| committed.last().is_some_and(|last| *index <= last.id.index);
    let wanted = entry_indexes.get(shard.0 as usize).copied().filter(is_committed);

    v1::SurvivingReplica {
        shard: shard.0,
        term: last.leader_id.term,
        leader: last.leader_id.node_id,
        index: last.index,
        error: String::new(),
        committed: wire::encode_history(committed),
        entry_checksum: wanted.and_then(|index| entry_checksum(state, index)),
    }
}

/// Returns the checksum that a log archive records of its last entry.
fn entry_checksum(state: &StateHandle, index: u64) -> Option<u32> {
    let entries = state.log_entries(index, index + 1).ok()?;
    let entry = entries.first().filter(|entry| entry.log_id.index == index)?;

    let hash = Sha256::digest(raft_bytes::encode_entry(entry));
    Some(u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
}

/// The state of a shard after its whole log.
pub(crate) struct Saved {
    /// Has the moment, and no chunk.
    pub(crate) first: v1::SavedPart,
    pub(crate) reader: SnapshotReader,
}

/// A copy of a node's store, which may be changed.
#[derive(Debug)]
struct StoreCopy {
    dir: PathBuf,
    node: NodeId,
    layout: Layout,
}

impl StoreCopy {
    fn identity(&self) -> Identity {
        Identity { cluster: self.layout.cluster.0, node: self.node, replicas: BTreeMap::new() }
    }

    /// Returns the reason why a node would not use the original of this copy.
    fn doubt_about(&self, data: &Path) -> Option<Suspension> {
        Suspension::load(data).ok().flatten().or_else(|| {
            let tuning = Tuning {
                marking: Marking::Checked,
                open_files_max: OPEN_FILES_MAX,
                ..Tuning::default()
            };
            let original =
                store::Config { dir: data.join("store"), identity: self.identity(), tuning };
            Some(Suspension::of(Store::check(&original).err()?.doubt()?, None))
        })
    }

    /// Mends and checks the new copy of the closed store in `data`. Returns what the mending lost.
    fn prepare(&self, data: &Path) -> anyhow::Result<Option<String>> {
        let loss = mend(&self.dir).context("prepare the copy")?;

        let check = || Store::check_copy(&self.config(), &data.join("store"));
        match check() {
            Err(store::Error::InDoubt(Doubt::OldCurrent { newest })) => {
                fs::write(self.dir.join("CURRENT"), format!("{newest}\n"))
                    .context("prepare the copy")?;
                check()?;
            }
            checked => checked?,
        }
        Ok(loss)
    }

    fn open(&self) -> anyhow::Result<Store> {
        Store::open(self.config()).context("open the store")
    }

    fn config(&self) -> store::Config {
        let Self { dir, layout, .. } = self;
        let identity = self.identity();
        // The clock bound and the encoding of changes decide what the entries do, so they must be the node's.
        let tuning = Tuning {
            inventory: rowlock_core::Config { clock_bound_ms: layout.clock_bound_ms },
            change_bytes: ChangeBytes(change_bytes),
            flush_interval_ms: None,
            event_cache_bytes: EVENT_CACHE_BYTES,
            open_files_max: OPEN_FILES_MAX,
            ..Tuning::default()
        };
        store::Config { dir: dir.clone(), identity, tuning }
    }

    fn group(&self, shard: ShardId) -> anyhow::Result<(Store, store::Group)> {
        let store = self.open()?;
        let replica = store.identity().replicas.get(&shard).copied();
        let group =
            store.group(shard, replica.context("this node has no replica of the shard")?)?;
        Ok((store, group))
    }

    fn survey(&self, entry_indexes: &[u64]) -> anyhow::Result<v1::SurveyReply> {
        let (shards, incarnation) =
            self.open().map(|it| (it.identity().replicas, it.incarnation()))?;
        let replicas = shards.into_keys().filter_map(|shard| match self.group(shard) {
            Ok((store, group)) => {
                let committed = store.histories().remove(&shard).unwrap_or_default();
                let last = group.log.last()?;
                Some(surviving(shard, &committed, last, &group.state, entry_indexes))
            }
            Err(error) => {
                let error = format!("{error:#}");
                Some(v1::SurvivingReplica { shard: shard.0, error, ..Default::default() })
            }
        });
        Ok(v1::SurveyReply {
            node: self.node.0,
            cluster: Bytes::copy_from_slice(&self.layout.cluster.0),
            shards: self.layout.shards,
            replicas: replicas.collect(),
            incarnation: incarnation.0,
            ..v1::SurveyReply::default()
        })
    }

    fn save(&self, shard: ShardId) -> anyhow::Result<Saved> {
        let (mut store, mut group) = self.group(shard)?;
        let mut halted = String::new();
        if let Err(error) = apply_log(&mut group, u64::MAX) {
            let at = group.state.halted().ok_or(error)?;
            halted = at.to_string();
            // The state in memory is unusable, but the one on disk is from before the entry.
            drop((group, store));
            (store, group) = self.group(shard)?;
            apply_log(&mut group, at.index)?;
        }
        let (point, reader) = group.state.save()?;
        let cluster_version = group.state.version().number();
        store.close()?;
        let moment = Some(saved_moment(point));
        let first = v1::SavedPart { moment, halted, cluster_version, chunk: Bytes::new() };
        Ok(Saved { first, reader })
    }
}

/// Applies the entries of the log that the state lacks, up to but not including the index `end`.
fn apply_log(group: &mut store::Group, end: u64) -> anyhow::Result<()> {
    let end = end.min(group.log.last().map_or(0, |last| last.index + 1));
    loop {
        let next = group.state.applied_index().map_or(0, |index| index + 1);
        if next >= end {
            return Ok(());
        }
        let entries = group.state.log_entries(next, end)?;
        let first = entries.first().map(|entry| entry.log_id.index);
        ensure!(first == Some(next), "entry {next} is missing from the log");
        let entries = stream::iter(entries.into_iter().map(|entry| Ok((entry, None))));
        let applying = group.machine.apply(entries);
        match tokio::runtime::Handle::try_current() {
            // In a running node, other threads read the rows that the entries need.
            Ok(runtime) => runtime.block_on(applying)?,
            Err(_) => applying.now_or_never().context("applying entries did not finish")??,
        }
        group.state.flush()?;
    }
}

/// Reads the committed log entries that the closed store in `data` remembers. It skips unreadable shards.
pub(crate) fn histories_of_closed(
    data: &Path,
    node: NodeId,
    layout: Layout,
) -> anyhow::Result<kept_stores::Histories> {
    let copy = StoreCopy { dir: data.join(CHECKPOINT), node, layout };
    let read = || {
        kept_stores::copy_store(data, &copy.dir).context("copy the store")?;
        copy.prepare(data)?;

        let shards = copy.open()?.identity().replicas;
        let mut histories = BTreeMap::new();
        for shard in shards.into_keys() {
            match copy.group(shard) {
                Ok((store, _open_group)) => histories.extend(store.histories()),
                Err(error) if is_lack_of_resources(error.as_ref()) => return Err(error),
                Err(_) => {}
            }
        }
        Ok(histories)
    };

    delete_checkpoint(data);
    let histories = read();
    delete_checkpoint(data);
    histories
}

/// A checkpoint of a running node's store. It is deleted when this is dropped.
#[derive(Debug)]
pub(crate) struct Checkpoint {
    copy: StoreCopy,
    /// There is one checkpoint at a time.
    _turn: OwnedMutexGuard<()>,
}

impl Checkpoint {
    /// Copies the store that a suspended node keeps closed.
    pub(crate) fn of_closed(
        data: &Path,
        node: NodeId,
        layout: Layout,
        turn: OwnedMutexGuard<()>,
    ) -> anyhow::Result<Self> {
        delete_checkpoint(data);
        let checkpoint =
            Self { copy: StoreCopy { dir: data.join(CHECKPOINT), node, layout }, _turn: turn };

        kept_stores::copy_store(data, &checkpoint.copy.dir).context("copy the store")?;
        checkpoint.copy.prepare(data)?;
        Ok(checkpoint)
    }

    pub(crate) fn survey(&self, entry_indexes: &[u64]) -> anyhow::Result<v1::SurveyReply> {
        self.copy.survey(entry_indexes)
    }

    /// Saves a shard. Keep the checkpoint until the shard is read.
    pub(crate) fn into_saved(self, shard: ShardId) -> anyhow::Result<(Saved, Self)> {
        Ok((self.copy.save(shard)?, self))
    }

    /// Makes a checkpoint, and saves a shard from it. Keep the checkpoint until the shard is read.
    pub(crate) fn save(
        store: &Store,
        data: &Path,
        layout: Layout,
        shard: ShardId,
        turn: OwnedMutexGuard<()>,
    ) -> anyhow::Result<(Saved, Self)> {
        delete_checkpoint(data);
        // A checkpoint flushes the memtables, and a flush on a full disk stops the node.
        ensure!(
            store.disk_usage().level == Level::Normal,
            "the node's disk is too full for a checkpoint: make room outside its data directory. Keep the node running, \
             since it may have the last handles of deleted files"
        );
        let copy = StoreCopy { dir: data.join(CHECKPOINT), node: store.identity().node, layout };
        let checkpoint = Self { copy, _turn: turn };

        let dir = &checkpoint.copy.dir;
        let linked = store.checkpoint(dir).context("make a checkpoint of the store");
        let error = match linked.and_then(|()| checkpoint.copy.save(shard)) {
            Ok(saved) => return Ok((saved, checkpoint)),
            Err(error) => error,
        };

        tracing::warn!(%shard, error = format!("{error:#}"), "the store's files are unusable: copying the replica's rows");
        delete(dir);
        store.copy_shard(shard, dir).context("copy the replica's rows")?;
        checkpoint.into_saved(shard)
    }
}

impl Drop for Checkpoint {
    fn drop(&mut self) {
        delete(&self.copy.dir);
    }
}

/// Deletes a checkpoint that a crash has left behind.
pub(crate) fn delete_checkpoint(data: &Path) {
    delete(&data.join(CHECKPOINT));
}

fn delete(dir: &Path) {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, "failed to delete a checkpoint of the store");
        }
        Ok(()) | Err(_) => {}
    }
}

pub(crate) fn saved_moment(point: BackupPoint) -> v1::SavedMoment {
    let BackupPoint { term, index, revision, clock_ms } = point;
    v1::SavedMoment { term, index, revision, clock_ms }
}
