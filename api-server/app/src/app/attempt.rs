//! The attempt that an [`App`] carries: one arrival of a request that may change something.
//!
//! The router gives it to the handler's `App`. Each command through that handle, or a clone of it, counts as an effect of
//! the request, and is recorded as one of its steps if the router serves its repeats (P4). Other work needs another handle:
//!
//! | the work | its handle |
//! |---|---|
//! | runs in a task of its own | the one from `spawn` |
//! | is shared with other requests, or has no effect for the caller | `for_attempt(None)` |
//! | belongs to the request, but recognises its own repeats | `without_record` |

use std::sync::Arc;

use rowlock_client::transport::requests::Attempt;
use rowlock_proto::RequestKey;
use tokio::task::JoinHandle;

use crate::app::App;

impl App {
    /// Returns a handle whose commands belong to `attempt`, or with `None` to no request.
    #[must_use]
    pub(crate) fn for_attempt(&self, attempt: Option<Attempt>) -> Self {
        Self { inventory: self.inventory.for_attempt(attempt), shared: Arc::clone(&self.shared) }
    }

    /// Makes the further commands of this handle belong to `attempt`. Its earlier clones stay as they are.
    pub fn set_attempt(&mut self, attempt: Attempt) {
        self.inventory = self.inventory.for_attempt(Some(attempt));
    }

    /// Returns a handle whose commands count as effects of the request, but are neither skipped nor refused as repeats.
    #[must_use]
    pub(crate) fn without_record(&self) -> Self {
        self.for_attempt(self.inventory.attempt().map(Attempt::without_record))
    }

    /// Like [`Self::without_record`], except that the repeat of a success still changes nothing.
    #[must_use]
    pub(crate) fn without_record_unless_replay(&self) -> Self {
        if self.is_replay() { self.clone() } else { self.without_record() }
    }

    /// Runs `work` in a task of its own, with a handle that has no attempt. The task may outlive the request, whose
    /// steps the cluster refuses once it is finished. A caller that awaits the task must report its effects itself.
    pub(crate) fn spawn<F>(&self, work: impl FnOnce(Self) -> F) -> JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        tokio::spawn(work(self.for_attempt(None)))
    }

    /// True while a request that has succeeded before runs again. It must then do nothing outside the cluster.
    pub(crate) fn is_replay(&self) -> bool {
        self.inventory.attempt().is_some_and(Attempt::is_replay)
    }

    /// True if the cluster has recorded that an earlier attempt of the request applied any command.
    pub(crate) fn is_resumed(&self) -> bool {
        self.inventory.attempt().is_some_and(Attempt::is_resumed)
    }

    /// True if the cluster has recorded that an earlier attempt of the request applied a command under `key`.
    pub(crate) fn was_applied(&self, key: RequestKey) -> bool {
        self.inventory.attempt().is_some_and(|attempt| attempt.has_applied(key))
    }
}
