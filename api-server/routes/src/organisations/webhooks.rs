//! An organisation's webhook endpoints, which are notified of changes to its events.

use api_app::app::Call;
use api_app::app::restores::RestoreTimes;
use api_app::organisations::webhooks::concurrency;
use api_app::organisations::webhooks::endpoints::{self, StoredWebhook};
use api_app::organisations::{ManagedOrganisation, authors};
use api_base::problem::Problem;
use api_base::time;
use api_http::path::Item;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::organisations::GrantKind;
use rowlock_client::webhooks::{Delivery, Webhook};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;
use crate::views::author::AuthorView;

endpoints! {
    list: OrganisationManager, NoKeys, NoBody, Safe;
    create: OrganisationManager, NoKeys, KiB(64), Keyed;
    get: OrganisationManager, NoKeys, NoBody, Safe;
    update: OrganisationManager, NoKeys, KiB(64), KeyedWithBody;
    remove: OrganisationManager, NoKeys, NoBody, KeyedWithBody;
    rotate: OrganisationManager, NoKeys, NoBody, Keyed;
    test: OrganisationManager, NoKeys, NoBody, KeyedWithBody, on_repeat: FirstResponse;
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewWebhook {
    /// A public https address.
    url: String,
    /// Message types to send. If omitted, all but `hold.expired`, `payment.unresolved` and `refund.owed`.
    #[schema(value_type = Option<Vec<values::WebhookType>>)]
    types: Option<Vec<String>>,
    /// Messages that may be under way at once. Above 1, only those about one booking and its tickets keep their order.
    /// The default is 1.
    #[schema(minimum = 1, maximum = 32)]
    concurrency: Option<u8>,
}

/// Fields that are left out stay as they are.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct WebhookPatch {
    url: Option<String>,
    /// Message types to send. An empty list means all but `hold.expired`, `payment.unresolved` and `refund.owed`.
    #[schema(value_type = Option<Vec<values::WebhookType>>)]
    types: Option<Vec<String>>,
    /// Enables or disables the webhook. Changes that happen while it is disabled are never delivered.
    enabled: Option<bool>,
    /// Messages that may be under way at once. Above 1, only those about one booking and its tickets keep their order.
    #[schema(minimum = 1, maximum = 32)]
    concurrency: Option<u8>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WebhookDeliveryView {
    /// The `webhook-id` of the message, without the `_1`, `_2` and so on of further messages about the same change.
    id: String,
    #[serde(rename = "type")]
    #[schema(value_type = values::WebhookType)]
    kind: String,
    sent_at: String,
    /// HTTP status of the response. Missing if there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u32>,
    /// True if the status was 200 to 299. Other deliveries are retried.
    taken: bool,
}

impl WebhookDeliveryView {
    fn of(it: &Delivery, restores: &RestoreTimes) -> Self {
        Self {
            id: restores.message_id(it.shard, it.revision, 0),
            kind: it.kind.clone(),
            sent_at: time::rfc3339(it.at_ms),
            status: Some(it.status).filter(|status| *status != 0),
            taken: it.was_taken(),
        }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WebhookView {
    id: String,
    url: String,
    /// Message types to send. An empty list means all but `hold.expired`, `payment.unresolved` and `refund.owed`.
    #[schema(value_type = Vec<values::WebhookType>)]
    types: Vec<String>,
    /// Set to false after five days without a successful delivery.
    enabled: bool,
    /// Messages that may be under way at once.
    concurrency: u8,
    /// The time since which messages have been waiting for a successful delivery.
    #[serde(skip_serializing_if = "Option::is_none")]
    late_since: Option<String>,
    /// The last 32 deliveries, newest first.
    deliveries: Vec<WebhookDeliveryView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_by: Option<AuthorView>,
    /// The secret that messages are signed with. It is returned only when it is created or rotated.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<String>,
}

impl WebhookView {
    fn of(id: u128, webhook: &Webhook, concurrency: u8, restores: &RestoreTimes) -> Self {
        let Webhook { endpoint, late, taken_ms: _, deliveries } = webhook;
        Self {
            id: format!("{id:032x}"),
            url: endpoint.url.clone(),
            types: endpoint.kinds.clone(),
            enabled: endpoint.enabled,
            concurrency,
            late_since: late.iter().map(|(_, late)| late.since_ms).min().map(time::rfc3339),
            deliveries: deliveries
                .iter()
                .rev()
                .map(|it| WebhookDeliveryView::of(it, restores))
                .collect(),
            created_by: None,
            secret: None,
        }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WebhooksView {
    webhooks: Vec<WebhookView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct WebhookTestView {
    /// HTTP status of the response. Missing if there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u32>,
    /// True if the status was 200 to 299.
    taken: bool,
}

async fn respond(
    call: &Call,
    status: StatusCode,
    (stored, concurrency): (&StoredWebhook, u8),
    secret: Option<String>,
) -> Result<Response, Problem> {
    let restores = call.app.restore_times(stored.at.revision).await?;
    let view = WebhookView::of(stored.id, &stored.webhook, concurrency, restores);
    Ok(reply::json_at(status, stored.at, &WebhookView { secret, ..view }))
}

/// Create a webhook.
///
/// Its URL is called when something happens to the organisation's events. The answer has the secret
/// that messages are signed with. An organisation has at most 8 webhooks.
#[utoipa::path(post, path = "/organisations/{organisationId}/webhooks", tag = "organisations",
    request_body = NewWebhook,
    responses((status = 201, description = "The webhook", body = WebhookView),
        (status = 409, description = "organisation-full"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(
    call: Call,
    found: ManagedOrganisation,
    body: Json<NewWebhook>,
) -> Result<Response, Problem> {
    let NewWebhook { url, types, concurrency } = body.value;
    let created =
        endpoints::create(&call, &found, url, types.unwrap_or_default(), concurrency).await?;
    respond(
        &call,
        StatusCode::CREATED,
        (&created, concurrency.unwrap_or(1)),
        created.secret(&call.app),
    )
    .await
}

/// List the webhooks of an organisation.
///
/// Each webhook is listed with its most recent deliveries.
#[utoipa::path(get, path = "/organisations/{organisationId}/webhooks", tag = "organisations",
    params(Paging),
    responses((status = 200, description = "All of them", body = WebhooksView)))]
pub(crate) async fn list(
    call: Call,
    found: ManagedOrganisation,
    paging: Paging,
) -> Result<Response, Problem> {
    let mut authors = authors::of(&call.app, &found.organisation, GrantKind::Webhook).await?;
    let restores = call.app.restore_times(found.at.revision).await?;
    let attributes = call.app.fresh_attributes(found.organisation.id).await?;
    let all = found.organisation.webhooks.iter().map(|(id, webhook)| WebhookView {
        created_by: authors.remove(id).map(AuthorView::of),
        ..WebhookView::of(*id, webhook, concurrency::of(&attributes, *id), restores)
    });
    let (webhooks, next_cursor) = paging.page(all, |webhook| webhook.id.clone())?;
    Ok(reply::json_at(StatusCode::OK, found.at, &WebhooksView { webhooks, next_cursor }))
}

/// Get a webhook.
#[utoipa::path(get, path = "/organisations/{organisationId}/webhooks/{webhookId}", tag = "organisations",
    responses((status = 200, description = "The webhook", body = WebhookView),
        (status = 404, description = "organisation-not-found, not-found")))]
pub(crate) async fn get(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    let stored = endpoints::find(&found, &id)?;
    let attributes = call.app.fresh_attributes(found.organisation.id).await?;
    respond(&call, StatusCode::OK, (&stored, concurrency::of(&attributes, stored.id)), None).await
}

/// Change a webhook.
///
/// A webhook that is enabled again gets messages about what happens from then on.
#[utoipa::path(patch, path = "/organisations/{organisationId}/webhooks/{webhookId}",
    tag = "organisations", request_body = WebhookPatch,
    responses((status = 200, description = "The webhook", body = WebhookView),
        (status = 404, description = "organisation-not-found, not-found")))]
pub(crate) async fn update(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
    body: Json<WebhookPatch>,
) -> Result<Response, Problem> {
    let WebhookPatch { url, types, enabled, concurrency } = body.value;
    let attributes = call.app.fresh_attributes(found.organisation.id).await?;
    let changed = endpoints::update(&call, found, &id, url, types, enabled, concurrency).await?;
    let concurrency = concurrency.unwrap_or_else(|| concurrency::of(&attributes, changed.id));
    respond(&call, StatusCode::OK, (&changed, concurrency), None).await
}

/// Delete a webhook.
///
/// Messages that it has not accepted yet are dropped.
#[utoipa::path(delete, path = "/organisations/{organisationId}/webhooks/{webhookId}", tag = "organisations",
    responses((status = 204, description = "The webhook is deleted"),
        (status = 404, description = "organisation-not-found, not-found")))]
pub(crate) async fn remove(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    Ok(reply::no_content(endpoints::delete(&call, &found, &id).await?))
}

/// Replace the secret of a webhook.
///
/// For a day messages are signed with both the old and the new secret.
#[utoipa::path(post, path = "/organisations/{organisationId}/webhooks/{webhookId}/rotate-secret",
    tag = "organisations",
    responses((status = 200, description = "The webhook, with its new secret", body = WebhookView),
        (status = 404, description = "organisation-not-found, not-found")))]
pub(crate) async fn rotate(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    let attributes = call.app.fresh_attributes(found.organisation.id).await?;
    let changed = endpoints::rotate_secret(&call, found, &id).await?;
    let concurrency = concurrency::of(&attributes, changed.id);
    respond(&call, StatusCode::OK, (&changed, concurrency), changed.secret(&call.app)).await
}

/// Send a test message to a webhook.
///
/// The message has the type `webhook.test`, and is sent even if the webhook is disabled. The answer
/// says how the URL responded.
#[utoipa::path(post, path = "/organisations/{organisationId}/webhooks/{webhookId}/test", tag = "organisations",
    responses((status = 200, description = "The result", body = WebhookTestView),
        (status = 404, description = "organisation-not-found, not-found")))]
pub(crate) async fn test(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    let status = endpoints::test(&call, &found, &id).await?;
    let taken = (200..300).contains(&status);
    let status = Some(status).filter(|status| *status != 0);
    Ok(reply::json(StatusCode::OK, &WebhookTestView { status, taken }))
}
