//! Disables an endpoint that is gone or keeps failing, and tells the organisation's owners.
//!
//! The core disables an endpoint itself when a report shows five days of failures. A server that died after such a report
//! would never send the email, so the server foresees that outcome, and disables the endpoint in an operation instead.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::organisations::OrganisationOrder;
use rowlock_client::types::{OrganisationId, RequestKey};
use rowlock_client::webhooks::{Endpoint, Report, Webhook};
use rowlock_client::{Answered, CLUSTER, Error};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::access::find;
use crate::app::App;
use crate::auth::emails;
use crate::delivery::webhook_sender::Target;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::organisations;

/// Time that a report may take to reach the core.
const REPORT_DELAY_MS: u64 = 10_000;

/// Disables this `edition` of an endpoint. Returns false if the owner has edited or removed it meanwhile.
pub(super) async fn disable(app: &App, target: &Target, edition: u32) -> Result<bool, Error> {
    // Every shard's dispatcher derives the same key, so the owners get one email.
    let origin = Origin { key: RequestKey(target.webhook ^ u128::from(edition)), by: CLUSTER };
    let (organisation, webhook) = (target.organisation.0, target.webhook);

    match operations::perform(app, origin, DisableWebhook { organisation, webhook, edition }).await
    {
        Ok(()) => Ok(true),
        Err(problem) if problem.status().is_client_error() => Ok(false),
        Err(problem) => Err(Error::Unavailable { reason: problem.code().as_str().to_owned() }),
    }
}

/// Returns the edition of an endpoint that `report` would disable.
pub(super) async fn edition_ended_by(
    app: &App,
    target: &Target,
    report: &Report,
) -> Result<Option<u32>, Error> {
    let Some(found) = read(app, target.organisation, target.webhook).await? else {
        return Ok(None);
    };
    let Webhook { endpoint, late, taken_ms, deliveries } = found.value;
    let (edition, is_enabled) = (endpoint.edition, endpoint.enabled);

    let late = late.into_iter().collect();
    let mut stored = rowlock_types::webhooks::Webhook { endpoint, late, taken_ms, deliveries };
    let arrival_ms = time::now(found.at).ms() + REPORT_DELAY_MS;
    Ok((is_enabled && stored.apply_report(arrival_ms, report)).then_some(edition))
}

/// Tells the owners if a report has disabled the endpoint after all, since it took longer than foreseen.
pub(super) async fn announce_if_disabled(app: &App, target: &Target) -> Result<(), Error> {
    let organisation = app.members.get(&app.inventory, target.organisation).await?;
    let is_disabled = organisation.is_some_and(|it| {
        it.webhooks.iter().any(|(id, known)| *id == target.webhook && !known.endpoint.enabled)
    });

    if target.endpoint.enabled && is_disabled {
        disable(app, target, target.endpoint.edition).await?;
    }
    Ok(())
}

async fn read(
    app: &App,
    organisation: OrganisationId,
    webhook: u128,
) -> Result<Option<Answered<Webhook>>, Error> {
    let found = find::optional(app.inventory.organisation(organisation).await)?;
    Ok(found.and_then(|Answered { value, at }| {
        let (_, value) = value.webhooks.into_iter().find(|(id, _)| *id == webhook)?;
        Some(Answered { value, at })
    }))
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct DisableWebhook {
    organisation: u128,
    webhook: u128,
    edition: u32,
}

impl ShortChange for DisableWebhook {
    const NAME: &'static str = "disable-webhook";

    fn record(&self) -> Subject {
        OrganisationId(self.organisation).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        Some(OrganisationId(self.organisation))
    }

    async fn change(&self, Run { app, request, .. }: &Run) -> Result<(), Problem> {
        let id = OrganisationId(self.organisation);
        let missing = || Problem::new(ErrorCode::NotFound, "the webhook was removed");
        let endpoint = read(app, id, self.webhook).await?.ok_or_else(missing)?.value.endpoint;

        // The core takes this only as the next edition, or as a repeat.
        let edition = self.edition.saturating_add(1);
        let disabled = Endpoint { enabled: false, edition, ..endpoint };
        let order = OrganisationOrder::SetWebhook(self.webhook, Some(disabled));
        organisations::change(app, id, order, CLUSTER.into(), request.key()).await.map(drop)
    }

    async fn announce(&self, Run { app, key, .. }: &Run) -> Result<(), Problem> {
        let organisation = find::organisation(app, OrganisationId(self.organisation)).await?.value;
        let known = organisation.webhooks.iter().find(|(id, _)| *id == self.webhook);
        let Some((_, webhook)) = known.filter(|(_, it)| !it.endpoint.enabled) else {
            return Ok(());
        };

        let notice = emails::send_webhook_disabled(app, &organisation, &webhook.endpoint.url);
        emails::with_stable_ids(*key, notice).await
    }
}
