//! The switch from a cluster to its successor: the records by which `rowctl backup seal` and `restore --take-over` agree.
//!
//! ```text
//!   old cluster:  sells ......................| drains | sealed for good
//!   seal:                    checks, waits --> seals --> copies the last entries, records each shard's end
//!   take-over:    stages the backup, follows the archive ....................--> last round, begins
//!
//!   log-archive/CLUSTER/switch/seal-ID             a seal; with the ends of all shards once it is complete
//!                              undone-ID           that seal is void, for good
//!                              standby-CLUSTER     how far a take-over has followed, and the seals that it has seen
//!                              successor-CLUSTER   that cluster takes over
//! ```
//!
//! The two commands talk to one cluster each, with that cluster's certificates, and meet only in the location.
//!
//! | what can go wrong | guard |
//! |---|---|
//! | An API server or a sweeper of the old cluster goes on, or its nodes come back | Every node has the seal on its disk |
//! | The archive lacks the last entries | The seal records each shard's last index and revision, which its leader confirms after all nodes are sealed. The take-over must replay to exactly these |
//! | The new cluster serves or sweeps too early | Its rows are only staged until then |
//! | An ordinary restore begins the new cluster meanwhile | It finds the standby's record, and refuses |
//! | The old cluster is sealed before the new one is ready, or that died | The seal waits for a standby that has seen it, and is up to date |
//! | Emails, webhooks or feed archives are behind | Consumers must keep up before sales stop, and reach the end before the last entry. The sealed cluster is checked again, also for webhook endpoints that lag |
//! | The seal fails while sales are stopped | It undoes itself |
//! | `seal` is killed | The nodes stay as they are. The next run continues the same seal, or undoes it |
//! | `restore` is killed | The next run stages again, and begins the shards that are left. They get the same rows |
//! | The seal is undone while the successor begins | Each writes its own record, and then reads the other's: at most one goes on |
//! | Two clusters take over | Likewise |
//! | The seal is undone after the take-over, or after a plain restore | Only if the operator names the successor, and none of its nodes listens |

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use futures_util::TryStreamExt as _;
use jiff::Timestamp;
use rowlock_location::Location;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::log_archive;

const FOLDER: &str = "switch";
const UNDONE: &str = "undone";

/// A kind of file, of which there is one for each seal or cluster.
pub trait Record: Serialize + DeserializeOwned {
    const KIND: &'static str;
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seal {
    /// Start of the pause; `None` while the cluster still sells.
    pub paused: Option<Timestamp>,
    /// By shard. Empty until the archive has everything.
    pub ends: Vec<End>,
}

/// The end of a sealed shard. Later entries have no commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    pub shard: u32,
    pub index: u64,
    pub revision: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Standby {
    /// Seals that were recorded before its last round.
    pub(super) seen: BTreeSet<String>,
    /// Last staged index of each old shard. Empty until the backup is staged.
    pub(super) passed: Vec<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Successor {
    pub seal: String,
    /// Addresses of its nodes.
    pub nodes: Vec<String>,
    /// False while it may still give way to an undo, or to another successor.
    pub is_decided: bool,
    /// End of the pause.
    pub served: Option<Timestamp>,
}

impl Record for Seal {
    const KIND: &'static str = "seal";
}

impl Record for Standby {
    const KIND: &'static str = "standby";
}

impl Record for Successor {
    const KIND: &'static str = "successor";
}

/// All records of one old cluster, by the id of their seal or cluster.
#[derive(Debug, Default)]
pub struct Records {
    pub(super) seals: BTreeMap<String, Seal>,
    pub(super) undone: BTreeSet<String>,
    pub(super) standbys: BTreeMap<String, Standby>,
    pub successors: BTreeMap<String, Successor>,
}

impl Records {
    /// Returns the seals that are not undone.
    pub(super) fn valid_seals(&self) -> impl Iterator<Item = (&String, &Seal)> {
        self.seals.iter().filter(|(id, _)| !self.undone.contains(*id))
    }

    /// Returns the seal that a successor may take over from.
    pub fn complete_seal(&self) -> Option<(&String, &Seal)> {
        self.valid_seals().filter(|(_, it)| !it.ends.is_empty()).max_by_key(|(_, it)| it.paused)
    }
}

/// The folder with the records of one old cluster.
#[derive(Clone, Debug)]
pub struct Switch(Location);

impl Switch {
    pub fn of(location: &Location, cluster: &str) -> anyhow::Result<Self> {
        Ok(Self(location.folder(log_archive::FOLDER)?.folder(cluster)?.folder(FOLDER)?))
    }

    pub async fn read(&self) -> anyhow::Result<Records> {
        let names: Vec<String> = self.0.files().map_ok(|(name, _)| name).try_collect().await?;
        let mut records = Records::default();
        for (kind, id) in names.iter().filter_map(|name| name.split_once('-')) {
            match kind {
                UNDONE => records.undone.extend([id.to_owned()]),
                Seal::KIND => records.seals.extend(self.get(id).await?),
                Standby::KIND => records.standbys.extend(self.get(id).await?),
                Successor::KIND => records.successors.extend(self.get(id).await?),
                _ => {}
            }
        }
        Ok(records)
    }

    async fn get<R: Record>(&self, id: &str) -> anyhow::Result<Option<(String, R)>> {
        let name = format!("{}-{id}", R::KIND);
        let Some(text) = self.0.get(&name).await? else { return Ok(None) };
        let damaged = || format!("{}/{name} is damaged", self.0);
        Ok(Some((id.to_owned(), serde_json::from_slice(&text).with_context(damaged)?)))
    }

    pub async fn put<R: Record>(&self, id: &str, record: &R) -> anyhow::Result<()> {
        self.0.put(&format!("{}-{id}", R::KIND), serde_json::to_vec(record)?).await
    }

    pub(super) async fn delete<R: Record>(&self, id: &str) -> anyhow::Result<()> {
        self.0.delete([format!("{}-{id}", R::KIND)]).await
    }

    /// Makes `cluster` the successor. Returns false if its seal was undone, and fails if another cluster takes over.
    pub async fn decide(&self, cluster: &str, record: &Successor) -> anyhow::Result<bool> {
        self.put(cluster, &Successor { is_decided: false, ..record.clone() }).await?;
        let records = self.read().await?;
        let other = records.successors.keys().find(|other| *other != cluster);
        if other.is_none() && records.valid_seals().any(|(id, _)| *id == record.seal) {
            self.put(cluster, &Successor { is_decided: true, ..record.clone() }).await?;
            return Ok(true);
        }
        self.delete::<Successor>(cluster).await?;
        other.map_or(Ok(false), |other| Err(taken_over_by(other)))
    }

    /// Makes seals void. Returns the successors, which may have been quicker: the old cluster must stay sealed for them.
    pub async fn undo(
        &self,
        seals: &BTreeSet<String>,
    ) -> anyhow::Result<BTreeMap<String, Successor>> {
        for id in seals {
            self.0.put(&format!("{UNDONE}-{id}"), Vec::new()).await?;
        }
        Ok(self.read().await?.successors)
    }
}

pub(super) fn taken_over_by(successor: &str) -> anyhow::Error {
    anyhow::anyhow!(
        "cluster {successor} has taken over already, and two successors would sell the same seats. If it is lost, \
         restore its own backup, or this one without --take-over"
    )
}
