//! The seal of a cluster that has a successor: its nodes propose no commands any more, so that the two never sell the
//! same seats. `rowctl backup seal` sets it on every node for a take-over. A node also seals itself when `rowctl` reports
//! that a backup location has a cluster which was restored in place of this one.
//!
//! ```text
//!   open --> draining --> sealed        while draining, only the consumers of the feeds may write
//!     ^---------'-----------'           undone, by the seal's own id
//!
//!   open <--> superseded                by reports; the stage is `sealed`, and the id names the successor
//! ```
//!
//! It is a file in the data directory rather than replicated state, so it works under every cluster version and is in no
//! backup. The code handles these failures:
//! - A command was queued before the seal: the proposer asks just before it proposes.
//! - An entry is in flight: [`Seal::change`] returns after its answers, so the log then has all that was acknowledged.
//! - An API server was forgotten: it can read nothing to act on at the payment provider, and is no longer ready.
//! - The node restarts: the file is read before any group runs. If it is damaged, the node does not start.
//! - The node has lost the file: it counts as sealed from its handshake with a sealed peer, which precedes any election.
//! - A node was away when a successor's seal was lifted: it does not pass on a stored seal until a report confirms it,
//!   and asks for no leadership. If it has run all along, the peers that have lifted theirs don't follow it.
//! - Two operators seal at once: a seal never goes back to draining, and another one never replaces it.
//! - A report reaches a node with an operator's seal: it changes nothing, so no report can lift that seal.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::PoisonError;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use rowlock_proto::v1::seal::Stage;
use rowlock_proto::{NodeId, v1};
use rowlock_types::access::UserKind;
use rowlock_types::risk::RiskCommand;
use rowlock_types::{
    CommandKind as Kind, MoneyCommand as Money, OrganisationCommand as Organisation, stored_texts,
};
use tokio::sync::{Mutex, RwLock, RwLockReadGuard};

use crate::base::meta::{read_checked, write_checked};
use crate::group::Query;

const SEALED: &str = "sealed";
/// It is not raised together with `sealed`, which tells a backup that the successor lacks no sale.
const SUPERSEDED: &str = "superseded";
pub(crate) const ALARMS: [&str; 2] = [SEALED, SUPERSEDED];
pub const FILE: &str = "sealed";
/// The id of a seal that a report has set is this, and the successor's name. An operator's is random.
const SUCCESSOR_PREFIX: &[u8] = b"successor ";

/// See the module.
#[derive(Debug, Default)]
pub struct Seal {
    /// The stage of `current`, for readers that must not wait.
    pub stage: AtomicI32,
    pub current: Mutex<v1::Seal>,
    /// The report that has set `current`, likewise.
    successor: std::sync::Mutex<Option<v1::SuccessorReport>>,
    /// True while `current` is a successor's seal from the disk that no report has repeated.
    is_unconfirmed: AtomicBool,
    /// True if the last change of `current` was a report that lifted it.
    was_lifted: AtomicBool,
    /// Held for reading by each proposer that has an entry in flight.
    pub proposing: RwLock<()>,
    /// Peers that were sealed when they connected, while this node was not.
    pub sealed_peers: std::sync::Mutex<BTreeSet<NodeId>>,
    pub has_sealed_peer: AtomicBool,
}

impl Seal {
    /// Reads the stored seal, if there is one.
    pub async fn load(&self, data: &Path) -> io::Result<()> {
        let Some(seal) = read_checked::<v1::Seal>(data, FILE)? else { return Ok(()) };
        if seal.stage() == Stage::Open {
            return Err(io::Error::other("the file is damaged"));
        }
        tracing::warn!("the cluster is sealed: this node proposes no commands");
        self.is_unconfirmed.store(report_of(&seal).is_some(), Ordering::SeqCst);
        self.publish(&seal);
        *self.current.lock().await = seal;
        Ok(())
    }

    /// Moves to `wanted` if the diagram allows it, and returns the seal that is in force.
    pub async fn change(&self, data: &Path, wanted: Option<v1::Seal>) -> io::Result<v1::Seal> {
        if wanted.as_ref().is_some_and(|wanted| wanted.stage() == Stage::Open) {
            self.change_sealed_peers(BTreeSet::clear);
        }

        let mut current = self.current.lock().await;
        let is_allowed = |wanted: &v1::Seal| match (current.stage(), wanted.stage()) {
            (Stage::Open, next) => next != Stage::Open,
            (_, Stage::Open) | (Stage::Draining, Stage::Sealed) => wanted.id == current.id,
            (Stage::Draining | Stage::Sealed, Stage::Draining | Stage::Sealed) => false,
        };
        if let Some(wanted) = wanted.filter(is_allowed) {
            self.store(data, &mut current, wanted)?;
        }
        if current.stage() != Stage::Open {
            drop(self.proposing.write().await);
        }
        Ok(current.clone())
    }

    /// Seals this node for the successor in `report`. Without one, lifts the seal that the same location has caused.
    pub async fn report_successor(
        &self,
        data: &Path,
        report: v1::SuccessorReport,
    ) -> io::Result<()> {
        let v1::SuccessorReport { location, successor } = report;
        let mut current = self.current.lock().await;

        let is_of_this_location = report_of(&current).is_some_and(|it| it.location == location);
        if current.stage() != Stage::Open && !is_of_this_location {
            return Ok(());
        }

        let wanted = if successor.is_empty() {
            v1::Seal::default()
        } else {
            let id = [SUCCESSOR_PREFIX, successor.as_bytes()].concat().into();
            v1::Seal { id, stage: Stage::Sealed.into(), location: location.clone() }
        };
        // An archiver repeats its report every few seconds.
        if wanted == *current {
            self.is_unconfirmed.store(false, Ordering::SeqCst);
            return Ok(());
        }

        self.store(data, &mut current, wanted)?;
        self.was_lifted.store(successor.is_empty(), Ordering::SeqCst);
        // A peer that was followed may be gone when the seal is lifted, and would then keep this node sealed.
        self.change_sealed_peers(BTreeSet::clear);
        if successor.is_empty() {
            tracing::info!(location, "the successor was abandoned: the seal is lifted");
        } else {
            tracing::warn!(
                location,
                successor,
                "another cluster was restored in place of this one: this node is sealed"
            );
        }
        Ok(())
    }

    /// It does not await: a caller may hang up at any await, and memory must agree with the file.
    fn store(&self, data: &Path, current: &mut v1::Seal, wanted: v1::Seal) -> io::Result<()> {
        *current = if wanted.stage() == Stage::Open {
            std::fs::remove_file(data.join(FILE)).or_else(unless_missing)?;
            std::fs::File::open(data)?.sync_all()?;
            v1::Seal::default()
        } else {
            write_checked(data, FILE, &wanted)?;
            wanted
        };
        self.publish(current);
        self.is_unconfirmed.store(false, Ordering::SeqCst);
        self.was_lifted.store(false, Ordering::SeqCst);
        Ok(())
    }

    fn publish(&self, seal: &v1::Seal) {
        let mut successor = self.successor.lock().unwrap_or_else(PoisonError::into_inner);
        *successor = report_of(seal);
        self.stage.store(seal.stage, Ordering::SeqCst);
    }

    /// Returns the report that this node is sealed for.
    pub fn successor(&self) -> Option<v1::SuccessorReport> {
        self.successor.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the guard that a proposer holds from its check of the commands until their answers.
    pub async fn proposing(&self) -> RwLockReadGuard<'_, ()> {
        self.proposing.read().await
    }

    /// Takes on the seal of a peer that connects, unless that may be the one which this node has lifted.
    pub fn follow_peer(&self, peer: NodeId) {
        if self.own_stage() == Stage::Open && !self.was_lifted.load(Ordering::SeqCst) {
            tracing::warn!(%peer, "a peer is sealed: this node proposes no commands either");
            self.change_sealed_peers(|peers| _ = peers.insert(peer));
        }
    }

    /// Gives up the seal of a peer that no longer has one.
    pub fn forget_peer(&self, peer: NodeId) {
        self.change_sealed_peers(|peers| _ = peers.remove(&peer));
    }

    fn change_sealed_peers(&self, change: impl FnOnce(&mut BTreeSet<NodeId>)) {
        let mut peers = self.sealed_peers.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut peers);
        self.has_sealed_peer.store(!peers.is_empty(), Ordering::SeqCst);
    }

    /// A seal that was taken on from a peer is not passed on, or two nodes could keep each other sealed.
    pub fn is_sealed_here(&self) -> bool {
        self.own_stage() == Stage::Sealed
    }

    /// Returns true if peers should take on this node's seal.
    pub fn is_announced(&self) -> bool {
        self.is_sealed_here() && !self.is_unconfirmed.load(Ordering::SeqCst)
    }

    pub fn stage(&self) -> Stage {
        match self.own_stage() {
            Stage::Open if self.has_sealed_peer.load(Ordering::SeqCst) => Stage::Sealed,
            own => own,
        }
    }

    fn own_stage(&self) -> Stage {
        Stage::try_from(self.stage.load(Ordering::SeqCst)).unwrap_or(Stage::Sealed)
    }

    pub fn is_set(&self) -> bool {
        self.stage() != Stage::Open
    }

    pub fn refuses(&self, command: &Kind) -> bool {
        match self.stage() {
            Stage::Open => false,
            Stage::Draining => !is_of_a_consumer(command),
            Stage::Sealed => true,
        }
    }

    /// P6: a sealed cluster's state is outdated once its successor sells, and an API server that read it would cancel
    /// or refund payments by it. Only the queries of `rowctl backup` are answered.
    pub fn refuses_query(&self, query: &Query) -> bool {
        self.stage() == Stage::Sealed
            && !matches!(query, Query::Consumers | Query::Organisations { .. } | Query::Stats)
    }

    pub fn alarm(&self) -> Option<v1::Alarm> {
        if let Some(v1::SuccessorReport { location, successor }) = self.successor() {
            let detail = format!(
                "cluster {successor} was restored from the backups in {location}, so this one is sealed"
            );
            return Some(v1::Alarm { kind: SUPERSEDED.to_owned(), detail, shard: None });
        }

        let detail = match self.stage() {
            Stage::Open => return None,
            Stage::Draining => "`rowctl backup seal` has stopped sales, and is not done",
            Stage::Sealed if !self.is_sealed_here() => "another node is sealed, so this one is too",
            Stage::Sealed => "`rowctl backup seal` has ended all writes",
        };
        Some(v1::Alarm { kind: SEALED.to_owned(), detail: detail.to_owned(), shard: None })
    }
}

/// Returns the report that has set `seal`; `None` for an operator's seal.
fn report_of(seal: &v1::Seal) -> Option<v1::SuccessorReport> {
    let name = seal.id.strip_prefix(SUCCESSOR_PREFIX)?;
    let successor = String::from_utf8_lossy(name).into_owned();
    Some(v1::SuccessorReport { location: seal.location.clone(), successor })
}

fn unless_missing(error: io::Error) -> io::Result<()> {
    if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) }
}

/// Returns true for the commands by which consumers work off their feeds.
fn is_of_a_consumer(command: &Kind) -> bool {
    // The consumer of users' lists registers a user for each guest, under a name that no address has.
    matches!(command, Kind::RegisterUser { doc, .. } if stored_texts::user_kind(&doc.email) == UserKind::Guest)
        || matches!(command, Kind::AddUser { kind, .. } if **kind == UserKind::Guest)
        // Before tickets are emailed, the other dates of a sold order follow its lead, and the sale is scored.
        || matches!(command, Kind::Money(Money::SettlePart { .. } | Money::RefundPart { .. }))
        || matches!(command, Kind::Risk(RiskCommand::Note { .. }))
        || matches!(
            command,
            Kind::Consumer(_)
                | Kind::Email(_)
                | Kind::UserList(_)
                | Kind::Organisation(Organisation::Note(_) | Organisation::ReportWebhook { .. })
        )
}
