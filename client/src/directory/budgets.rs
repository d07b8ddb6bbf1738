//! Daily budgets of sellers, which all API servers share.

use rowlock_proto::v1::organisation_command::Kind as Ask;
use rowlock_proto::{OrganisationId, v1};
pub use rowlock_types::budgets::{Charge, Counter, DAY_MS};

use super::organisations::command;
use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::CLUSTER;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, done};

#[doc(hidden)]
impl Client {
    /// Adds to counters of a seller, all or none. They begin at 0 at midnight UTC. `seller` is `OrganisationId(0)` for
    /// events that belong to no organisation.
    ///
    /// Refused with `RateLimited` if a counter would pass its limit: the refusal's `limit` is the position of that
    /// charge.
    pub async fn spend_budget(
        &self,
        seller: OrganisationId,
        charges: &[Charge],
    ) -> Result<Answered<()>, Error> {
        let ask = Ask::SpendBudget(v1::SpendBudget { charges: charges.to_vec().into_wire() });
        self.write(seller.slot(), CLUSTER, key::request_key(), command(seller, ask), done).await
    }
}
