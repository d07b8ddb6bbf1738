//! The number of messages that an endpoint wants at once. It is an attribute of the organisation.

use api_base::problem::Problem;
use rowlock_facts::attributes::keys::organisation::WEBHOOK_CONCURRENCY;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::OrganisationId;

use crate::operations::Run;
use crate::organisations::Mandate;

pub const MAX: u8 = 32;

/// Returns a webhook's setting, from the attributes of its organisation.
pub fn of(attributes: &AttributesOf<OrganisationId>, webhook: u128) -> u8 {
    attributes.get_or_log(WEBHOOK_CONCURRENCY.of(&webhook)).unwrap_or(1).clamp(1, MAX)
}

pub(super) fn validate(concurrency: Option<u8>) -> Result<(), Problem> {
    match concurrency {
        None | Some(1..=MAX) => Ok(()),
        Some(_) => Err(Problem::field("concurrency", format!("must be 1 to {MAX}"))),
    }
}

pub(super) async fn set(
    run: &Run,
    mandate: Mandate,
    (webhook, concurrency): (u128, u8),
) -> Result<(), Problem> {
    let (app, id) = (&run.app, mandate.id());
    if of(&app.fresh_attributes(id).await?, webhook) == concurrency {
        return Ok(());
    }
    let value = Some(concurrency).filter(|it| *it > 1);
    let patch = Patch::default().set_or_remove(WEBHOOK_CONCURRENCY.of(&webhook), value);
    Ok(app.set_attributes(id, patch, mandate.principal(run), run.request.step_key()).await?)
}
