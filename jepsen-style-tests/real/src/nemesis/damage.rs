//! Damage to the files of nodes: bits that are wrong, parts that are missing.
//!
//! At most as many nodes are damaged at once as a majority can spare. Each must refuse to start, or stop once it meets
//! the damage, and the others go on without them. Then `rowctl node repair` rebuilds them.
//!
//! Checksums find all of this damage. `loss.rs` has the losses that leave every checksum right.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_raft_store::engine::rocks::RocksEngine;
use tokio::time::Instant;

use super::refusal::{Refusal, await_refusal};
use super::runbooks::{Site, repair};
use super::{Aim, Error, Targets};
use crate::admin;
use crate::supervisor::Cluster;

/// Longest time for a damaged node to refuse.
const REFUSE_MAX: Duration = Duration::from_secs(8);
/// Time in which a node reads what it needs to start. Only after it does the time count in which the node may run on
/// damage that it has not met.
const START_MAX: Duration = Duration::from_secs(2);
/// Longest time for a node to serve, and to write enough to be damaged.
const WRITTEN_MAX: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(200);
/// Leaves blocks of valid records behind the damage, so that it hits synced data and not a last, unfinished write.
const WAL_BYTES_MIN: u64 = 192 << 10;
const SST_BYTES_MIN: u64 = 1 << 10;
const MANIFEST_BYTES_MIN: u64 = 256;
/// Files are lost in blocks of this size.
const BLOCK_BYTES: u64 = 4 << 10;

/// The place of one damage.
#[derive(Debug)]
pub struct Damage {
    node: u64,
    path: PathBuf,
    at: u64,
}

fn least(kind: Kind) -> u64 {
    match kind {
        Kind::BitFlipWal | Kind::TruncateWal => WAL_BYTES_MIN,
        Kind::BitFlipManifest => MANIFEST_BYTES_MIN,
        _ => SST_BYTES_MIN,
    }
}

fn is_target(name: &str, kind: Kind) -> bool {
    match kind {
        Kind::BitFlipWal | Kind::TruncateWal => name.ends_with(".log"),
        Kind::BitFlipManifest => name.starts_with("MANIFEST-"),
        _ => name.ends_with(".sst"),
    }
}

/// Returns the files that this kind of fault damages and that are long enough, the newest last.
pub fn targets(dir: &Path, kind: Kind) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    // Earlier repairs keep old stores beside this one, which no node reads.
    for entry in fs::read_dir(dir.join("store"))? {
        let entry = entry?;
        let Ok(about) = entry.metadata() else { continue };
        if is_target(&entry.file_name().to_string_lossy(), kind) && about.len() >= least(kind) {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

const fn is_of_table(kind: Kind) -> bool {
    matches!(kind, Kind::BitFlipSst | Kind::TruncateSst)
}

/// Waits until the node serves and has something to damage. A node that is still starting has logs and a manifest that
/// it is about to replace, and nothing would read their damage.
async fn ready(cluster: &mut Cluster, node: u64, kind: Kind) -> Result<(), Error> {
    let dir = cluster.disk(node)?.data();
    let address = cluster.direct_address(node)?;
    let deadline = Instant::now() + WRITTEN_MAX;
    loop {
        let lack = match admin::status(&address).await {
            Err(error) => format!("does not serve: {error}"),
            // Tables are written by `keep_live_tables` at the latest.
            Ok(_) if is_of_table(kind) || !targets(&dir, kind)?.is_empty() => return Ok(()),
            Ok(_) => "has written too little".to_owned(),
        };
        if Instant::now() >= deadline {
            return Err(Error::Tool(format!("node {node} {lack}")));
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Opens and closes the database of a stopped node, which moves its log into tables and leaves only live ones. A kill
/// during a flush or a compaction leaves tables that the manifest does not name, and RocksDB deletes those unread.
pub async fn keep_live_tables(dir: &Path) -> Result<(), Error> {
    let store = dir.join("store");
    let opened = tokio::task::spawn_blocking(move || RocksEngine::open(&store).map(drop)).await;
    let opened = opened.map_err(|error| Error::Tool(error.to_string()))?;
    opened.map_err(|error| {
        Error::Found(format!("{} does not open before any damage: {error:?}", dir.display()))
    })
}

/// Overwrites a part of a file.
fn overwrite(file: &File, at: u64, with: impl FnOnce(&mut [u8]), length: u64) -> Result<(), Error> {
    let mut part = vec![0; usize::try_from(length).unwrap_or(0)];
    file.read_exact_at(&mut part, at)?;
    with(&mut part);
    Ok(file.write_all_at(&part, at)?)
}

pub fn hurt(dir: &Path, node: u64, kind: Kind, pick: u64) -> Result<Damage, Error> {
    let files = targets(dir, kind)?;
    let chosen = match kind {
        // Older files may never be read again.
        Kind::BitFlipWal | Kind::TruncateWal | Kind::BitFlipManifest => files.last(),
        _ => files.get(usize::try_from(pick % files.len().max(1) as u64).unwrap_or(0)),
    };
    let path =
        chosen.ok_or_else(|| Error::Tool("no file is large enough to corrupt".to_owned()))?.clone();
    let file = OpenOptions::new().read(true).write(true).open(&path)?;
    let length = file.metadata()?.len();
    // Between an eighth and half of the file.
    let place = length / 8 + pick % (length * 3 / 8);
    let at = match kind {
        Kind::TruncateSst => length - 1 - pick % (length / 2),
        Kind::TruncateWal => place / BLOCK_BYTES * BLOCK_BYTES,
        _ => place,
    };
    match kind {
        Kind::TruncateSst => file.set_len(at)?,
        // Zeros in the middle of the log: file systems show them for lost blocks.
        Kind::TruncateWal => overwrite(&file, at, |lost| lost.fill(0), length / 4)?,
        _ => overwrite(&file, at, |byte| byte[0] ^= 1 << (pick >> 32 & 7), 1)?,
    }
    file.sync_all()?;
    Ok(Damage { node, path, at })
}

pub(super) async fn damage(cluster: &mut Cluster, site: &Site, aim: &Aim, kind: Kind) -> Targets {
    let nodes = aim.minority();
    repair::await_peers(cluster).await?;
    for &node in &nodes {
        ready(cluster, node, kind).await?;
    }
    let met = meet(cluster, aim, kind, &nodes).await;
    for &node in &nodes {
        cluster.kill(node).await?;
    }
    let rebuilt = repair::rebuild(cluster, site, &nodes, aim.pick).await;
    met.and(rebuilt).map(|()| nodes)
}

/// Damages the write-ahead log of a running node, which reads it only to check it.
pub(super) async fn damage_running(cluster: &mut Cluster, site: &Site, aim: &Aim) -> Targets {
    let (node, kind) = (aim.at(0), Kind::BitFlipWal);
    repair::await_peers(cluster).await?;
    ready(cluster, node, kind).await?;
    let damage = hurt(&cluster.disk(node)?.data(), node, kind, aim.pick)?;
    repair::find_and_rebuild(cluster, site, (node, &damage.path), aim.pick).await?;
    Ok(vec![node])
}

/// Damages the nodes, starts them, and checks that they notice.
async fn meet(cluster: &mut Cluster, aim: &Aim, kind: Kind, nodes: &[u64]) -> Result<(), Error> {
    let mut damaged = Vec::new();
    for (turn, &node) in (0..).zip(nodes) {
        cluster.kill(node).await?;
        let dir = cluster.disk(node)?.data();
        if is_of_table(kind) {
            keep_live_tables(&dir).await?;
        }
        // Each node is damaged at another place.
        let pick = aim.pick.rotate_left(turn);
        damaged.push(hurt(&dir, node, kind, pick)?);
    }
    for &node in nodes {
        cluster.restart(node)?;
    }
    let started = Instant::now();
    let may_run = kind == Kind::BitFlipSst;
    let patience = if may_run { START_MAX + aim.lasts } else { REFUSE_MAX };
    for Damage { node, path, at } in &damaged {
        let left = patience.saturating_sub(started.elapsed());
        let refusal = await_refusal(cluster, *node, left).await?;
        let file = path.display();
        tracing::info!(node, %file, at, ?refusal, "corrupted a file");
        match refusal {
            Some(Refusal::Exited(status)) if status.success() => {
                let what =
                    format!("node {node} exited with code 0 despite damage in {file} at {at}");
                return Err(Error::Found(what));
            }
            // A node that still runs has not read its damaged blocks, or not yet; the checkers judge its answers.
            Some(_) => {}
            None if may_run => {}
            None => {
                return Err(Error::Found(format!("node {node} ignored damage in {file} at {at}")));
            }
        }
    }
    Ok(())
}
