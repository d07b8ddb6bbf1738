//! Lock on the machine: real nodes answer in time only where no other test keeps all cores busy.

use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

static MACHINE: RwLock<()> = RwLock::new(());

/// Lock for tests that run real processes and check the timing of their answers.
pub(crate) fn alone() -> RwLockWriteGuard<'static, ()> {
    // A failed test leaves no broken state behind.
    MACHINE.write().unwrap_or_else(PoisonError::into_inner)
}

/// Lock for tests with long computations, which may run side by side.
pub(crate) fn beside_others() -> RwLockReadGuard<'static, ()> {
    MACHINE.read().unwrap_or_else(PoisonError::into_inner)
}
