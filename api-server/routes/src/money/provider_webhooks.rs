//! Webhooks that payment providers call.

use api_app::app::Call;
use api_app::money::payment::provider_webhooks;
use api_base::problem::Problem;
use api_http::body::Upload;
use api_http::reply;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    stripe: Anyone, NoKeys, KiB(256), Unkeyed, rate_limit: Unlimited;
    paypal: Anyone, NoKeys, KiB(256), Unkeyed, rate_limit: Only(Policy::ProviderWebhook);
}

#[derive(Serialize, ToSchema)]
struct WebhookReceipt {
    received: bool,
}

/// Receive a webhook from Stripe.
///
/// Only Stripe calls this. Its signature (`Stripe-Signature`) is checked, and messages may come
/// twice, late and in any order.
#[utoipa::path(post, path = "/webhooks/stripe", tag = "providers", request_body = serde_json::Value,
    params(("Stripe-Signature" = String, Header, description = "`t=…,v1=…`")),
    responses((status = 200, description = "Received", body = WebhookReceipt),
        (status = 400, description = "malformed: not an event, or the signature can't be read"),
        (status = 403, description = "not-allowed: not signed by Stripe, or too old"),
        (status = 404, description = "not-found: this server takes no webhooks of Stripe"),
        (status = 413, description = "too-large"),
        (status = 503, description = "payment-provider-down: send it again")))]
pub(crate) async fn stripe(
    call: Call<()>,
    headers: HeaderMap,
    mut body: Upload,
) -> Result<Response, Problem> {
    let signature = headers.get("stripe-signature").and_then(|value| value.to_str().ok());
    let signature = signature.ok_or_else(|| Problem::malformed("Stripe-Signature is missing"))?;
    let body = body.bytes().await?;
    provider_webhooks::receive(&call, "stripe", signature, &body).await?;
    Ok(reply::json(StatusCode::OK, &WebhookReceipt { received: true }))
}

/// Receive a webhook from PayPal.
///
/// Only PayPal calls this. Its signature (`PAYPAL-TRANSMISSION-SIG`) is checked if the webhook's id is configured. The
/// server confirms each message's content with PayPal, so messages may safely arrive twice, late or out of order.
#[utoipa::path(post, path = "/webhooks/paypal", tag = "providers", request_body = serde_json::Value,
    responses((status = 200, description = "Received", body = WebhookReceipt),
        (status = 400, description = "malformed: not an event"),
        (status = 403, description = "not-allowed: not signed by PayPal"),
        (status = 404, description = "not-found: this server takes no webhooks of PayPal"),
        (status = 413, description = "too-large"),
        (status = 503, description = "payment-provider-down: send it again")))]
pub(crate) async fn paypal(
    call: Call<()>,
    headers: HeaderMap,
    mut body: Upload,
) -> Result<Response, Problem> {
    // The body comes first, or a few slow senders would hold all permits.
    let body = body.bytes().await?;
    let _permit = provider_webhooks::admit_unsigned(&call.app).await?;
    let header_value =
        |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("");
    let signature = [
        "paypal-transmission-id",
        "paypal-transmission-time",
        "paypal-transmission-sig",
        "paypal-cert-url",
    ];
    provider_webhooks::receive(&call, "paypal", &signature.map(header_value).join("|"), &body)
        .await?;
    Ok(reply::json(StatusCode::OK, &WebhookReceipt { received: true }))
}
