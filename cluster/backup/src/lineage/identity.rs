//! The facts by which a history is recognised. None of them depends on the cluster version.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

const ID_BYTES: usize = 8;

/// A history, as a manifest or an archiver describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// Derived from the stores, so that programs which meet a new cluster at once agree on it. Survivors don't know it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The name in the location. `None` if the writer did not look it up, as for a single backup.
    pub name: Option<String>,
    pub first_seen: Timestamp,
    /// `None` after a bootstrap.
    pub predecessor: Option<Origin>,
    pub stores: Stores,
    /// Addresses of the nodes.
    pub nodes: Vec<String>,
    /// True if the cluster was never seen with an event or a venue.
    pub is_empty: bool,
    pub is_sealed: bool,
    /// The most events that it was seen with, by which operators tell histories apart. A stored record may lack the count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<u64>,
    /// The last `rowctl node accept-loss` before the history began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted_loss: Option<Timestamp>,
    /// The longest interval that its log was archived at, in seconds, if that is more than one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive_interval_s: Option<u64>,
}

/// The state that a cluster was restored from, as its nodes remember it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub cluster: String,
    pub moment: Timestamp,
    /// True for a playground or a rehearsal, which does not take the place of `cluster`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copy: bool,
}

impl Identity {
    /// Returns true if this is the cluster of `earlier` after an accepted loss, which lets it use log indexes again.
    pub(super) fn has_lost_writes_of(&self, earlier: &Self) -> bool {
        self.accepted_loss > earlier.accepted_loss
            && self.stores.matches(&earlier.stores) != Some(false)
    }

    /// Adds a later description of the same history.
    pub(super) fn update(&mut self, later: &Self) {
        if self.name.is_none()
            && (later.name.is_some() || self.stores.0.is_empty())
            && !later.id.is_empty()
        {
            (self.id, self.name) = (later.id.clone(), later.name.clone());
        }
        self.first_seen = self.first_seen.min(later.first_seen);
        self.predecessor = self.predecessor.take().or_else(|| later.predecessor.clone());
        for (node, stores) in &later.stores.0 {
            self.stores.0.entry(*node).or_default().extend(stores.iter().cloned());
        }
        self.is_empty &= later.is_empty;
        self.events = self.events.max(later.events);
        self.archive_interval_s = self.archive_interval_s.max(later.archive_interval_s);
        if !later.nodes.is_empty() {
            (self.nodes, self.is_sealed) = (later.nodes.clone(), later.is_sealed);
        }
    }
}

pub(super) fn id_of(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..ID_BYTES])
}

/// The incarnations that each node's store has had. A store draws one at random when it is created.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stores(BTreeMap<u64, BTreeSet<String>>);

impl Stores {
    /// Takes pairs of node and incarnation. The earliest programs and stores have none, and give 0.
    pub fn of(pairs: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let mut stores = Self::default();
        for (node, incarnation) in pairs.into_iter().filter(|(_, incarnation)| *incarnation != 0) {
            stores.0.entry(node).or_default().insert(format!("{incarnation:016x}"));
        }
        stores
    }

    /// Returns true if both belong to one history; `None` if they have no node in common.
    pub fn matches(&self, other: &Self) -> Option<bool> {
        self.0.iter().filter_map(|(node, own)| Some(!own.is_disjoint(other.0.get(node)?))).max()
    }

    pub fn id(&self, cluster: &str) -> String {
        id_of(&format!("{cluster}{}", self.0.values().flatten().next().map_or("", String::as_str)))
    }
}
