//! Bugs that tests inject, one at a time, to check that the model and the fault suite find them.
//!
//! In a build with [`HAS_TEST_HOOKS`], a test selects a bug for its thread with [`inject`]. In any other, such as the
//! one that ships, every hook compiles to nothing.
//!
//! No rule names a bug. A [`RuleBug`] takes effect through one of these hooks:
//!
//! | hook | called by | the bug |
//! |---|---|---|
//! | `State::intercept` | `State::apply` | changes the command, or the state before or after it |
//! | `hooks::skips_check` | `require` and `reject` in `request.rs` | disables the check with one error code |
//! | `hooks::loses_write` | `Outbox::touch`, `Outbox::touch_block` | leaves one kind of record unwritten |
//! | the others in `hooks.rs` | one algorithm each | changes an input of that algorithm |
//!
//! This folder is in the bottom layer. The first hook needs all of `State`, so it is in `state/fault_injection/`.
//!
//! To add a bug, add it to [`RuleBug`], to `RuleBug::ALL`, and to the table of one hook.

pub(crate) mod hooks;
mod rule_bug;

use rowlock_proto::build::{HAS_TEST_HOOKS, require_test_hooks};

pub use self::rule_bug::RuleBug;

/// A bug that a test can inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// A bug in the rules of the inventory.
    Rule(RuleBug),
    /// `update-user` does not declare the user's row.
    RowUndeclared,
    /// The same without the check of declarations, as in a shipped program: only replicas that lack the row halt.
    RowUndeclaredUnchecked,
    /// A vote counts before it is durable.
    VoteNotAwaited,
    /// An append counts before it is durable.
    AppendNotAwaited,
    /// A leader answers a read without confirming that it still leads.
    ReadUnconfirmed,
    /// Batches are stamped with the node's own wall clock, which was not checked.
    ClockUnchecked,
    /// The last row of each part of a snapshot is lost.
    SnapshotRowLost,
    /// A snapshot loses the group's membership.
    MembersForgotten,
    /// State is flushed as if less had been applied, so entries are applied again after a restart.
    AppliedBehind,
    /// A failed disk sync is retried, and the retry's success is trusted.
    SyncRetried,
    /// The change feed silently skips changes that a replica does not have in memory.
    FeedGapped,
    /// Each new leader gives every hold its full duration again.
    HoldsRenewed,
    /// A snapshot lacks the keys of granted requests.
    SnapshotKeysLost,
    /// A store that has a replica's ID is accepted as that replica, even if its disk was wiped.
    StrangerTrusted,
    /// A leader proposes commands that need a later cluster version than the one in force.
    GateForgotten,
    /// A follower that does not respond counts as having the entries, so replies are sent before a majority has them.
    SilenceCounted,
    /// A store opens, and votes, although it has less than its mark says that it had synced.
    MarkIgnored,
}

thread_local! {
    static INJECTED: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

/// Injects one bug, or none, in this thread.
#[inline]
#[track_caller]
pub fn inject(bug: Option<Bug>) {
    require_test_hooks();
    INJECTED.set(bug);
}

#[inline]
fn injected() -> Option<Bug> {
    if HAS_TEST_HOOKS { INJECTED.get() } else { None }
}

/// Injects the bug of this name in this thread, for tests of real processes. Without hooks, `name` is not called.
#[inline]
pub fn inject_named(name: impl FnOnce() -> Option<String>) {
    if HAS_TEST_HOOKS && name().as_deref() == Some("row-undeclared") {
        inject(Some(Bug::RowUndeclaredUnchecked));
    }
}

/// Returns true if this thread has injected `bug`.
#[inline]
pub fn is_injected(bug: Bug) -> bool {
    injected() == Some(bug)
}

/// Returns the injected bug, if it is one in the rules.
#[inline]
pub(crate) fn injected_rule_bug() -> Option<RuleBug> {
    if let Some(Bug::Rule(bug)) = injected() { Some(bug) } else { None }
}
