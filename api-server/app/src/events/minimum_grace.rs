//! An organisation's minimum grace period for the cancellation of its events.
//!
//! The minimum protects against a hasty or hijacked account, so it must not be possible to switch it off and cancel in the
//! next request. A higher minimum applies at once. A lower one applies only when the former minimum has passed, which takes
//! as long as the grace period that it would save.
//!
//! The minimum is stored in attributes, which servers patch by key, so a server that does not know it can't erase it. Such
//! a server would not enforce it either. So it can be set only under cluster version 5, when no server of 0.3.0 runs.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::Principal;
use rowlock_client::life::CANCELLATION_GRACE_MS_MAX;
use rowlock_client::types::{OrganisationId, Position};
use rowlock_facts::attributes::keys::organisation::{
    FORMER_MIN_GRACE, FORMER_MIN_GRACE_UNTIL, MIN_GRACE,
};
use rowlock_facts::attributes::{AttributesOf, Patch};

use crate::access::find;
use crate::app::App;
use crate::operations::{self, Run};

pub const GRACE_SECONDS_MAX: u64 = CANCELLATION_GRACE_MS_MAX / 1_000;

#[derive(Clone, Copy, Debug, Default)]
pub struct MinimumGrace {
    /// The minimum that the owners have chosen last.
    pub seconds: u64,
    /// A higher minimum that still applies in its place.
    pub former: Option<FormerMinimum>,
}

#[derive(Clone, Copy, Debug)]
pub struct FormerMinimum {
    pub seconds: u64,
    pub until_ms: u64,
}

impl MinimumGrace {
    /// Returns the minimum at the time of the answer `at`. An unreadable one is an error, and never counts as none.
    pub(crate) fn of(
        attributes: &AttributesOf<OrganisationId>,
        at: Position,
    ) -> Result<Self, Problem> {
        let seconds = attributes.get(MIN_GRACE)?.unwrap_or(0);
        let former = FormerMinimum {
            seconds: attributes.get(FORMER_MIN_GRACE)?.unwrap_or(0),
            until_ms: attributes.get(FORMER_MIN_GRACE_UNTIL)?.unwrap_or(0),
        };

        let still_applies = former.seconds > seconds && !time::now(at).has_reached(former.until_ms);
        Ok(Self { seconds, former: still_applies.then_some(former) })
    }

    /// Reads past the cache, since a minimum that another server has just acknowledged must apply.
    pub(crate) async fn read(app: &App, id: OrganisationId, at: Position) -> Result<Self, Problem> {
        Self::of(&app.fresh_attributes(id).await?, at)
    }

    /// Returns the shortest grace period that a cancellation may have now.
    pub(crate) fn seconds_in_force(self) -> u64 {
        self.former.map_or(self.seconds, |former| former.seconds)
    }

    /// Returns the patch that chooses a new minimum.
    fn patch_to(self, seconds: u64, now_ms: u64) -> Patch<OrganisationId> {
        let patch = Patch::default().set_or_remove(MIN_GRACE, (seconds != 0).then_some(seconds));
        if seconds > self.seconds {
            return patch;
        }

        // An earlier lowering may still be waiting. Its time stays, or two small steps would be faster than one large one.
        let earlier_until_ms = self.former.map_or(0, |former| former.until_ms);
        let until_ms = earlier_until_ms.max(now_ms + self.seconds * 1_000);
        patch.set(FORMER_MIN_GRACE, self.seconds_in_force()).set(FORMER_MIN_GRACE_UNTIL, until_ms)
    }
}

/// Refuses a minimum that is too long, or that not every server would enforce.
pub(crate) async fn check(app: &App, id: OrganisationId, seconds: u64) -> Result<(), Problem> {
    if seconds > GRACE_SECONDS_MAX {
        return Err(Problem::field("minGraceSeconds", format!("must be 0 to {GRACE_SECONDS_MAX}")));
    }
    if seconds != 0 && !operations::is_available(app, id.slot()).await? {
        return Err(operations::not_finalised());
    }
    Ok(())
}

/// Stores a new minimum. A repeat finds it stored, and so does not prolong the former one.
pub(crate) async fn set(
    run: &Run,
    id: OrganisationId,
    seconds: u64,
    principal: Principal,
) -> Result<(), Problem> {
    let at = find::organisation(&run.app, id).await?.at;
    let current = MinimumGrace::read(&run.app, id, at).await?;
    if seconds == current.seconds {
        return Ok(());
    }

    let patch = current.patch_to(seconds, time::now(at).ms());
    Ok(run.app.set_attributes(id, patch, principal, run.request.step_key()).await?)
}
