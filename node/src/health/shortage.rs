//! A node's lack of disk space or memory, and the commands that it therefore refuses.

use rowlock_proto::v1;
use rowlock_raft_store::reserve::Level;
use rowlock_types::{CommandKind, Growth, MoneyCommand};

use crate::group::Retry;

/// The resources that one node lacks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shortage {
    pub(super) disk: Level,
    pub(super) is_memory_low: bool,
}

impl Shortage {
    pub(super) const fn of_peer(report: &v1::NodeHealth) -> Self {
        let disk = match (report.disk_exhausted, report.disk_low) {
            (true, _) => Level::Exhausted,
            (false, true) => Level::Low,
            (false, false) => Level::Normal,
        };
        Self { disk, is_memory_low: report.memory_low }
    }

    /// Returns the severity, by which nodes are compared as leaders.
    pub(super) fn level(self) -> Level {
        if self.is_memory_low { self.disk.max(Level::Low) } else { self.disk }
    }

    /// Returns the answer to a command that this node has no room for.
    pub(super) fn refusal(self, command: &CommandKind) -> Option<Retry> {
        let (refused_from, takes_memory) = match command.growth() {
            Growth::Grows => (Level::Low, !completes_a_sale(command)),
            Growth::Upkeep => (Level::Exhausted, false),
        };

        if self.disk >= refused_from {
            Some(Retry::DiskLow)
        } else {
            (self.is_memory_low && takes_memory).then_some(Retry::MemoryLow)
        }
    }
}

/// Returns true if a command begins to pay for a hold, or queues an email such as its tickets. The holds that exist bound
/// such payments, and an event can leave memory only once its holds have ended. The queue has a limit of its own.
const fn completes_a_sale(command: &CommandKind) -> bool {
    matches!(
        command,
        CommandKind::BeginPayment { .. }
            | CommandKind::Money(MoneyCommand::BeginOrder { .. } | MoneyCommand::JoinOrder { .. })
            | CommandKind::Email(_)
    )
}
