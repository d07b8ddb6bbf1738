//! Keeps the pauses that endpoints ask for (`Retry-After`) in their organisation's attributes. The server that gets such
//! an answer is usually not the one that retries.

use api_base::time;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::keys::organisation::WEBHOOK_PAUSED_UNTIL;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::{OrganisationId, RequestKey};

use crate::app::App;
use crate::delivery::webhook_sender::Target;

/// Returns the time before which an endpoint must not be called, or 0. `attributes` are those of its organisation.
pub(super) fn until_ms(
    app: &App,
    target: &Target,
    attributes: &AttributesOf<OrganisationId>,
) -> u64 {
    let stored_ms = attributes.get_or_log(WEBHOOK_PAUSED_UNTIL.of(&target.webhook));
    known_here_ms(app, target).max(stored_ms.unwrap_or(0))
}

fn known_here_ms(app: &App, target: &Target) -> u64 {
    app.webhooks.as_ref().map_or(0, |sender| sender.paused_until_ms(target))
}

/// Stores the pause of the answer that this server has just got from an endpoint. An answer without one ends the pause.
pub(super) async fn share(app: &App, target: &Target, key: RequestKey) {
    // After a failure, the endpoint is called early once more, and can ask again.
    if let Err(error) = store(app, target, key).await {
        let organisation = target.organisation;
        tracing::debug!(%organisation, %error, "storing a webhook's pause failed");
    }
}

async fn store(app: &App, target: &Target, key: RequestKey) -> Result<(), Error> {
    let stored = app.fresh_attributes(target.organisation).await?;
    let now_ms = time::now_ms();

    // Pauses that are over are removed, since their webhooks may be gone.
    let mut wanted = stored.clone();
    for (webhook, end_ms) in stored.entries(WEBHOOK_PAUSED_UNTIL)? {
        if webhook == target.webhook || end_ms <= now_ms {
            wanted = wanted.without(WEBHOOK_PAUSED_UNTIL.of(&webhook));
        }
    }
    let end_ms = known_here_ms(app, target);
    if end_ms > now_ms {
        wanted = wanted.with(WEBHOOK_PAUSED_UNTIL.of(&target.webhook), end_ms);
    }

    app.set_attributes(target.organisation, Patch::between(&stored, &wanted), CLUSTER, key).await
}
