//! The seal of a cluster that hands over to a successor: its nodes propose no commands any more, so that the two never
//! sell the same seats. `rowctl backup seal` sets it on every node.
//!
//! ```text
//!   open --> draining --> sealed        while draining, only the consumers of the feeds may write
//!     ^---------'-----------'           undone, by the seal's own id
//! ```
//!
//! It is a file in the data directory rather than replicated state, so it works under every cluster version and is in no
//! backup. The code handles these failures:
//! - A command was queued before the seal: the proposer asks just before it proposes.
//! - An entry is in flight: [`Seal::change`] returns after its answers, so the log then has all that was acknowledged.
//! - An API server was forgotten: it can read nothing to act on at the payment provider, and is no longer ready.
//! - The node restarts: the file is read before any group runs. If it is damaged, the node does not start.
//! - The node has lost the file: it counts as sealed from its handshake with a sealed peer, which precedes any election.
//! - Two operators seal at once: a seal never goes back to draining, and another one never replaces it.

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
    CommandKind as Kind, MoneyCommand as Money, OrganisationCommand as Organisation, legacy,
};
use tokio::sync::{Mutex, RwLock, RwLockReadGuard};

use crate::base::meta::{read_checked, write_checked};
use crate::group::Query;

pub(crate) const ALARM: &str = "sealed";
pub const FILE: &str = "sealed";

/// See the module.
#[derive(Debug, Default)]
pub struct Seal {
    /// The stage of `current`, for readers that must not wait.
    pub stage: AtomicI32,
    pub current: Mutex<v1::Seal>,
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
        self.stage.store(seal.stage, Ordering::SeqCst);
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
            // No await follows until memory agrees with the file, since the caller may hang up at any of them.
            *current = if wanted.stage() == Stage::Open {
                std::fs::remove_file(data.join(FILE)).or_else(unless_missing)?;
                std::fs::File::open(data)?.sync_all()?;
                v1::Seal::default()
            } else {
                write_checked(data, FILE, &wanted)?;
                wanted
            };
            self.stage.store(current.stage, Ordering::SeqCst);
        }
        if current.stage() != Stage::Open {
            drop(self.proposing.write().await);
        }
        Ok(current.clone())
    }

    /// Returns the guard that a proposer holds from its check of the commands until their answers.
    pub async fn proposing(&self) -> RwLockReadGuard<'_, ()> {
        self.proposing.read().await
    }

    /// Takes on the seal of a peer that connects.
    pub fn follow_peer(&self, peer: NodeId) {
        if self.own_stage() == Stage::Open {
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

    pub(crate) fn alarm(&self) -> Option<v1::Alarm> {
        let detail = match self.stage() {
            Stage::Open => return None,
            Stage::Draining => "`rowctl backup seal` has stopped sales, and is not done",
            Stage::Sealed => "`rowctl backup seal` has ended all writes",
        };
        Some(v1::Alarm { kind: ALARM.to_owned(), detail: detail.to_owned(), shard: None })
    }
}

fn unless_missing(error: io::Error) -> io::Result<()> {
    if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) }
}

/// Returns true for the commands by which consumers work off their feeds.
fn is_of_a_consumer(command: &Kind) -> bool {
    // The consumer of users' lists registers a user for each guest, under a name that no address has.
    matches!(command, Kind::RegisterUser { doc, .. } if legacy::user_kind(&doc.email) == UserKind::Guest)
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
