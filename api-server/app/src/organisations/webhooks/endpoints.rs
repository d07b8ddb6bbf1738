//! Creates, changes, tests and deletes an organisation's webhook endpoints.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::Position;
use rowlock_client::organisations::OrganisationOrder;
use rowlock_client::types::OrganisationId;
use rowlock_client::webhooks::{Endpoint, SECRETS_MAX, Webhook};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::{concurrency, pauses};
use crate::access::find::organisation;
use crate::app::{App, Call};
use crate::delivery::webhook_sender::message::{KINDS, Message};
use crate::delivery::webhook_sender::{Sender, Target};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::organisations::{ManagedOrganisation, Mandate};
use crate::request::Request;

/// Time after a rotation during which messages are also signed with the previous secret.
const SECRET_OVERLAP_MS: u64 = 24 * 60 * 60 * 1_000;
/// Maximum attempts at an update that conflicts with concurrent ones.
const ATTEMPTS_MAX: usize = 4;

/// A webhook as the cluster had it at a position.
#[derive(Debug)]
pub struct StoredWebhook {
    organisation: OrganisationId,
    pub id: u128,
    pub webhook: Webhook,
    pub at: Position,
}

impl StoredWebhook {
    fn target(&self) -> Target {
        let endpoint = self.webhook.endpoint.clone();
        Target { organisation: self.organisation, webhook: self.id, endpoint }
    }

    /// Returns the newest signing secret.
    pub fn secret(&self, app: &App) -> Option<String> {
        app.webhooks.as_ref()?.secret_text(&self.target())
    }
}

fn require_webhook_sender(app: &App) -> Result<&Sender, Problem> {
    let detail = "webhooks are disabled on this server";
    app.webhooks.as_deref().ok_or_else(|| Problem::new(ErrorCode::Unavailable, detail))
}

fn validate_types(mut types: Vec<String>) -> Result<Vec<String>, Problem> {
    types.sort_unstable();
    types.dedup();
    if types.iter().any(|kind| !KINDS.contains(&kind.as_str())) {
        return Err(Problem::field(
            "types",
            format!("must contain only these types: {}", KINDS.join(", ")),
        ));
    }
    Ok(types)
}

pub fn find(found: &ManagedOrganisation, id: &str) -> Result<StoredWebhook, Problem> {
    let id = u128::from_str_radix(id, 16).ok();
    let existing = found.organisation.webhooks.iter().find(|(known, _)| Some(*known) == id);
    let missing =
        || Problem::new(ErrorCode::NotFound, "the organisation has no webhook with this id");
    let (id, webhook) = existing.cloned().ok_or_else(missing)?;
    Ok(StoredWebhook { organisation: found.organisation.id, id, webhook, at: found.at })
}

pub async fn create(
    call: &Call,
    found: &ManagedOrganisation,
    url: String,
    types: Vec<String>,
    at_once: Option<u8>,
) -> Result<StoredWebhook, Problem> {
    require_webhook_sender(&call.app)?.check(&url)?;
    let kinds = validate_types(types)?;
    concurrency::validate(at_once)?;

    let (app, request, webhook) = (&call.app, &call.request, call.request.id());
    let Some(at_once) = at_once else {
        return create_endpoint((app, request), found, webhook, url, kinds).await;
    };

    let edit = Edit::Create { url, kinds };
    let goal = ChangeWebhook { mandate: found.mandate(), webhook, edit, at_once };
    operations::perform(app, Origin::of(call), goal).await?;
    find(&found.read_again(app).await?, &format!("{webhook:x}"))
}

async fn create_endpoint(
    (app, request): (&App, &Request),
    found: &ManagedOrganisation,
    id: u128,
    url: String,
    kinds: Vec<String>,
) -> Result<StoredWebhook, Problem> {
    // If the webhook exists already, this request is a retry.
    if let Ok(existing) = find(found, &format!("{id:x}")) {
        let endpoint = &existing.webhook.endpoint;
        let differs = endpoint.edition == 1 && (endpoint.url != url || endpoint.kinds != kinds);
        return if differs { Err(Problem::key_reused()) } else { Ok(existing) };
    }
    let endpoint = Endpoint { edition: 1, url, kinds, enabled: true, secrets: vec![(id, 0)] };
    let order = OrganisationOrder::SetWebhook(id, Some(endpoint.clone()));
    let at = found.change(app, order, request.step_key()).await?;
    let webhook = Webhook { endpoint, late: Vec::new(), taken_ms: 0, deliveries: Vec::new() };
    Ok(StoredWebhook { organisation: found.organisation.id, id, webhook, at })
}

/// Applies `change` to the current version of an endpoint, and retries after a concurrent update.
async fn update_endpoint(
    (app, request): (&App, &Request),
    mut found: ManagedOrganisation,
    id: &str,
    change: impl Fn(&mut Endpoint) + Send + Sync,
) -> Result<StoredWebhook, Problem> {
    if app.was_applied(request.key()) {
        return find(&found, id);
    }
    for attempt in 0..ATTEMPTS_MAX {
        if attempt > 0 {
            found = ManagedOrganisation::new(
                organisation(app, found.organisation.id).await?,
                found.principal,
            );
        }
        let mut stored = find(&found, id)?;
        let endpoint = &mut stored.webhook.endpoint;
        let before = endpoint.clone();
        change(endpoint);
        if *endpoint == before {
            return Ok(stored);
        }
        endpoint.edition = before.edition.saturating_add(1);
        let order = OrganisationOrder::SetWebhook(stored.id, Some(endpoint.clone()));
        match found.change(app, order, request.key()).await {
            Err(problem) if problem.code() == ErrorCode::IdempotencyKeyReused => {}
            at => return Ok(StoredWebhook { at: at?, ..stored }),
        }
    }
    let detail = "the webhook was not changed because of concurrent updates; try again";
    Err(Problem::new(ErrorCode::Overloaded, detail))
}

pub async fn update(
    call: &Call,
    found: ManagedOrganisation,
    id: &str,
    url: Option<String>,
    types: Option<Vec<String>>,
    enabled: Option<bool>,
    at_once: Option<u8>,
) -> Result<StoredWebhook, Problem> {
    if let Some(url) = &url {
        require_webhook_sender(&call.app)?.check(url)?;
    }
    let kinds = match types {
        Some(types) => Some(validate_types(types)?),
        None => None,
    };
    concurrency::validate(at_once)?;

    let (app, settings) = (&call.app, Settings { url, kinds, enabled });
    let Some(at_once) = at_once else {
        let change = |endpoint: &mut Endpoint| settings.apply(endpoint);
        return update_endpoint((app, &call.request), found, id, change).await;
    };

    let (webhook, edit) = (find(&found, id)?.id, Edit::Update(settings));
    let goal = ChangeWebhook { mandate: found.mandate(), webhook, edit, at_once };
    operations::perform(app, Origin::of(call), goal).await?;
    find(&found.read_again(app).await?, id)
}

/// New settings of an endpoint. `None` keeps one as it is.
#[derive(Deserialize, Serialize)]
struct Settings {
    url: Option<String>,
    kinds: Option<Vec<String>>,
    enabled: Option<bool>,
}

impl Settings {
    fn apply(&self, endpoint: &mut Endpoint) {
        if let Some(url) = &self.url {
            endpoint.url.clone_from(url);
        }
        if let Some(kinds) = &self.kinds {
            endpoint.kinds.clone_from(kinds);
        }
        endpoint.enabled = self.enabled.unwrap_or(endpoint.enabled);
    }
}

#[derive(Deserialize, Serialize)]
enum Edit {
    Create { url: String, kinds: Vec<String> },
    Update(Settings),
    Delete,
}

/// Changes an endpoint together with its concurrency, which is an attribute of the organisation.
#[derive(Deserialize, Serialize)]
pub(crate) struct ChangeWebhook {
    mandate: Mandate,
    webhook: u128,
    edit: Edit,
    at_once: u8,
}

impl ShortChange for ChangeWebhook {
    const NAME: &'static str = "change-webhook";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        self.mandate.id().into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        Some(self.mandate.id())
    }

    fn input(&self) -> u64 {
        operations::fingerprint(&(&self.edit, self.at_once))
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (app, request, webhook) = (&run.app, &run.request, self.webhook);
        let principal = self.mandate.principal(run);
        let found =
            ManagedOrganisation::new(organisation(app, self.mandate.id()).await?, principal);
        let set_concurrency = || concurrency::set(run, self.mandate, (webhook, self.at_once));

        match &self.edit {
            Edit::Create { url, kinds } => {
                create_endpoint((app, request), &found, webhook, url.clone(), kinds.clone())
                    .await?;
                set_concurrency().await
            }
            Edit::Update(settings) => {
                let change = |endpoint: &mut Endpoint| settings.apply(endpoint);
                update_endpoint((app, request), found, &format!("{webhook:x}"), change).await?;
                set_concurrency().await
            }
            // Neither command can be refused. A repeat of the request finds the webhook until both are done.
            Edit::Delete => {
                set_concurrency().await?;
                let order = OrganisationOrder::SetWebhook(webhook, None);
                found.change(app, order, request.key()).await.map(drop)
            }
        }
    }
}

pub async fn rotate_secret(
    call: &Call,
    found: ManagedOrganisation,
    id: &str,
) -> Result<StoredWebhook, Problem> {
    require_webhook_sender(&call.app)?;
    let next = call.request.id();
    let until_ms = time::now_ms().saturating_add(SECRET_OVERLAP_MS);
    let change = |endpoint: &mut Endpoint| {
        // If the new secret is already there, this request is a retry and must not rotate again.
        if endpoint.secrets.iter().any(|(existing, _)| *existing == next) {
            return;
        }
        if let Some((_, end_ms)) = endpoint.secrets.last_mut() {
            *end_ms = until_ms;
        }
        endpoint.secrets.push((next, 0));
        let old = endpoint.secrets.len().saturating_sub(SECRETS_MAX);
        endpoint.secrets.drain(..old);
    };
    update_endpoint((&call.app, &call.request), found, id, change).await
}

pub async fn delete(
    call: &Call,
    found: &ManagedOrganisation,
    id: &str,
) -> Result<Position, Problem> {
    let webhook = find(found, id)?.id;
    let goal = ChangeWebhook { mandate: found.mandate(), webhook, edit: Edit::Delete, at_once: 1 };
    operations::perform(&call.app, Origin::of(call), goal).await?;
    Ok(found.read_again(&call.app).await?.at)
}

/// Sends a test message. Returns the HTTP status of the response, or 0 if there was none.
pub async fn test(call: &Call, found: &ManagedOrganisation, id: &str) -> Result<u32, Problem> {
    let target = find(found, id)?.target();
    let message = Message::test(time::now_ms());
    let status = require_webhook_sender(&call.app)?.send(&target, &message).await;

    if status != 0 {
        Box::pin(pauses::share(&call.app, &target, call.request.step_key())).await;
    }
    Ok(status)
}
