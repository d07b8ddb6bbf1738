//! Seals a cluster in whose place another one was restored, and lifts that seal.
//!
//! Both need evidence from a reading of the location that has just succeeded:
//! - A successor that is not abandoned seals, if its restore has recorded that. Any other only keeps a seal in force. A
//!   restored playground or a rehearsal is no successor.
//! - Only the record that the successor is abandoned lifts the seal. A location that is emptied or damaged does not.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_cluster_admin as admin;
use rowlock_location::Location;
use rowlock_proto::v1;
use tokio::time::timeout;
use tonic::metadata::MetadataValue;

use super::member::ANSWER_WAIT_MAX;
use super::{History, cluster_of};
use crate::catalog::Catalog;

/// Nodes ignore a report without this metadata.
const SEALS_KEY: &str = "rowlock-seals";

/// The state of one cluster's seal, as read from a location.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The history that the cluster must be sealed for.
    pub successor: Option<String>,
    /// A seal for one of these histories must be lifted.
    pub abandoned: BTreeSet<String>,
}

impl Reading {
    /// Takes the history of a running cluster, which may be new to the location.
    pub fn of(catalog: &Catalog, own: &History) -> Self {
        let (lineage, stores) = (&catalog.lineage, &own.identity.stores);

        // An accepted loss or a rollback of the disks begins a new history, which must not escape the old one's successor.
        let mut histories = lineage.candidates(cluster_of(&own.name), stores);
        histories.retain(|it| it.identity.stores.matches(stores) == Some(true));
        histories.insert(0, lineage.get(&own.name).unwrap_or(own));
        Self::of_any(catalog, &histories)
    }

    /// Without asking its leaders, it is unknown which history with that id is the cluster's, so all count.
    fn of_cluster(catalog: &Catalog, cluster: &str) -> Self {
        let pruned = History::named(cluster, Timestamp::UNIX_EPOCH);
        let mut histories: Vec<&History> =
            catalog.lineage.histories.iter().filter(|it| cluster_of(&it.name) == cluster).collect();
        if histories.is_empty() {
            histories.push(&pruned);
        }
        Self::of_any(catalog, &histories)
    }

    fn of_any<'a>(catalog: &'a Catalog, histories: &[&'a History]) -> Self {
        let lineage = &catalog.lineage;
        let sealing = |own: &&'a History| {
            successors(catalog, own).into_iter().rfind(|it| it.seals_predecessor)
        };
        let successor = histories.iter().find_map(sealing);
        let has_successor = histories.iter().any(|own| !successors(catalog, own).is_empty());

        match successor {
            Some(_) if lineage.may_lack_abandoned => Self::default(),
            Some(successor) => Self { successor: Some(successor.name.clone()), ..Self::default() },
            // A record that can't be read may be that of another successor.
            None if has_successor || !lineage.problems.is_empty() => Self::default(),
            None => Self { successor: None, abandoned: lineage.abandoned.clone() },
        }
    }

    /// Seals the nodes, or lifts their seals. One that is down learns of a seal from its peers, or from a later report.
    pub(super) async fn report(&self, map: &v1::ClusterMap, location: &Location) {
        let nodes = map.nodes.iter();

        if let Some(successor) = &self.successor {
            let report = v1::SuccessorReport {
                location: location.to_string(),
                successor: successor.clone(),
            };
            join_all(nodes.map(|node| send(&node.addr, report.clone()))).await;
        } else if !self.abandoned.is_empty() {
            join_all(nodes.map(|node| lift(&node.addr, |_| self.clone()))).await;
        }
    }
}

/// Lifts the seals that abandoned histories have caused at `nodes`. Returns the addresses of those that had one.
pub(super) async fn lift_all(catalog: &Catalog, nodes: &BTreeSet<String>) -> Vec<String> {
    let read = |cluster: &str| Reading::of_cluster(catalog, cluster);
    let lifted =
        nodes.iter().map(|addr| async move { lift(addr, read).await.map(|()| addr.clone()) });
    join_all(lifted).await.into_iter().flatten().collect()
}

/// Returns `None` if nothing was lifted. `read` gets the id of the node's cluster.
async fn lift(addr: &str, read: impl Fn(&str) -> Reading) -> Option<()> {
    let status = timeout(ANSWER_WAIT_MAX, admin::status(addr)).await.ok()?.ok()?;
    if !read(&hex::encode(&status.cluster)).abandoned.contains(&status.successor) {
        return None;
    }

    // The computer that has set the seal may have had another name for the location.
    let location = status.successor_location;
    send(addr, v1::SuccessorReport { location, successor: String::new() }).await
}

async fn send(addr: &str, report: v1::SuccessorReport) -> Option<()> {
    let mut request = tonic::Request::new(report);
    request.metadata_mut().insert(SEALS_KEY, MetadataValue::from_static("1"));

    let sent = async { admin::backup(addr).await.ok()?.report_successor(request).await.ok() };
    timeout(ANSWER_WAIT_MAX, sent).await.ok()?.map(drop)
}

/// Returns a history that may sell the same seats as the history `name`.
pub fn successor(catalog: &Catalog, name: &str) -> Option<String> {
    successors(catalog, catalog.lineage.get(name)?).pop().map(|it| it.name.clone())
}

/// Returns all histories that stand in the place of `own`, since they were restored from it or, later, from a relative.
/// Its descendants come last. One may be listed twice.
pub(super) fn successors<'a>(catalog: &'a Catalog, own: &'a History) -> Vec<&'a History> {
    let lineage = &catalog.lineage;
    let is_later = |it: &&History| {
        !it.is_abandoned
            && it.restore.as_ref().is_some_and(|restore| restore.at > own.began())
            && lineage.root(it) == lineage.root(own)
    };
    let descendants = lineage.descendants(&own.name).map(|(it, _)| it);
    let mut found: Vec<&History> =
        lineage.histories.iter().filter(is_later).chain(descendants).collect();

    // A wrong clock, or a name that is used again, could make a cluster's predecessor look like its successor.
    let predecessor = own.predecessor.as_ref().and_then(|name| lineage.get(name));
    let ancestors: Vec<&History> =
        predecessor.into_iter().flat_map(|it| lineage.ancestry(it)).collect();
    found.retain(|it| !it.is_copy() && ancestors.iter().all(|ancestor| ancestor.name != it.name));
    found
}
