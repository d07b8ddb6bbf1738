//! Daily budgets of sellers. They are in the shard of the seller's id, so that all API servers count together.
//!
//! The code handles these failures:
//! - One of several charges is over its limit: none is counted.
//! - A command arrives twice: each counter remembers its newest items (P4).
//! - Counters pile up: each command deletes more counters of past days than it can create.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::budgets::{CHARGES_MAX, Charge, Counter, DAY_MS};
use rowlock_types::{Answer, Refusal, Reply, SYSTEM};

use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::require;

/// Counters by their day since 1970, seller and id.
pub(crate) type Budgets = BTreeMap<(u64, OrganisationId, u64), Counter>;

impl Directory {
    /// Counts all charges or none. A refusal's `limit` is the position of the first charge that is over its limit.
    pub(super) fn spend_budget(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        seller: OrganisationId,
        charges: &[Charge],
    ) -> Answer {
        require(principal == SYSTEM, ErrorCode::NotAllowed)?;
        let (today, unused) = (outbox.clock.now_ms / DAY_MS, Counter::default());
        for (limit, charge) in (0..).zip(charges) {
            let counter = self.budgets.get(&(today, seller, charge.counter)).unwrap_or(&unused);
            if !counter.allows(charge) {
                return Err(Refusal { limit, ..Refusal::of(ErrorCode::RateLimited) });
            }
        }
        for charge in charges {
            self.budgets.entry((today, seller, charge.counter)).or_default().add(charge);
            outbox.touch(RecordKey::Budget(today, seller, charge.counter));
        }
        for _ in 0..2 * CHARGES_MAX {
            let past = self.budgets.first_entry().filter(|oldest| oldest.key().0 < today);
            let Some(((day, seller, counter), _)) = past.map(|it| it.remove_entry()) else { break };
            outbox.touch(RecordKey::Budget(day, seller, counter));
        }
        Ok(Reply::Done)
    }
}
