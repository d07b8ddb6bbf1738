//! The reason why a payment provider has not paid a refund, as managers see it.

use api_app::money::payment::refund_refusals::{RefundRefusal, RefusalKind};
use api_base::time;
use serde::Serialize;
use utoipa::ToSchema;

/// The payment provider's last refusal of a refund.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ProviderRefusalView {
    /// The provider's own code, such as `charge_disputed`. Show it as text: providers add and change their codes.
    reason: String,
    /// True if the provider will never pay the refund, so that you have to. Otherwise the cause may pass, and the
    /// provider is asked every hour.
    for_good: bool,
    refused_at: String,
}

impl ProviderRefusalView {
    pub(crate) fn of(refusal: RefundRefusal) -> Self {
        Self {
            for_good: refusal.kind != RefusalKind::Temporary,
            refused_at: time::rfc3339(refusal.at_ms),
            reason: refusal.reason,
        }
    }
}
