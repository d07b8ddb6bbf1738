//! A change of a few commands, and its emails. It is an operation of two steps.
//!
//! By default it waits for no other, and both steps run within the request until the upgrade is finalised.

use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::types::OrganisationId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::goal::{Goal, Next, Run, Subject};

/// A simpler form of a [`Goal`].
pub(crate) trait ShortChange: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The operation's [`Goal::KIND`].
    const NAME: &'static str;
    /// False if there is nothing to [`announce`](Self::announce), which saves a step.
    const ANNOUNCES: bool = true;
    /// The operation's [`Goal::is_exclusive`].
    const IS_EXCLUSIVE: bool = false;
    /// The operation's [`Goal::waits_for_upgrade`].
    const NEEDS_UPGRADE: bool = false;

    /// Returns the operation's [`Goal::subject`].
    fn record(&self) -> Subject;

    /// Returns the operation's [`Goal::organisation`].
    fn desk(&self) -> Option<OrganisationId> {
        None
    }

    /// Returns the operation's [`Goal::fingerprint`].
    fn input(&self) -> u64 {
        0
    }

    /// Sends the commands, and must be safe to repeat. A refusal ends the operation, so the only command that can be
    /// refused must come first.
    fn change(&self, run: &Run) -> impl Future<Output = Result<(), Problem>> + Send;

    /// Sends the emails. After a failure the caller gets a success, and this is tried again.
    fn announce(&self, _run: &Run) -> impl Future<Output = Result<(), Problem>> + Send {
        std::future::ready(Ok(()))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    Changing,
    /// The commands are never sent again, however long the emails wait. They could undo a later change.
    Announcing,
}

impl<C: ShortChange> Goal for C {
    const KIND: &'static str = C::NAME;
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.record()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.desk()
    }

    fn is_exclusive(&self) -> bool {
        C::IS_EXCLUSIVE
    }

    fn fingerprint(&self) -> u64 {
        self.input()
    }

    fn waits_for_upgrade(&self) -> bool {
        C::NEEDS_UPGRADE
    }

    fn early_outcome(&self, phase: &Phase) -> Option<()> {
        (*phase == Phase::Announcing).then_some(())
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            if *phase == Phase::Announcing {
                return self.announce(run).await.map(Next::Finished);
            }

            if let Err(problem) = self.change(run).await {
                return Next::refused_unless_outage(problem);
            }
            *phase = Phase::Announcing;
            Ok(if C::ANNOUNCES { Next::Continue { done: 1, total: 2 } } else { Next::Finished(()) })
        };
        step.boxed()
    }
}
