//! The named consumers whose leases only choose the API server for a job.
//!
//! Their holders read the state whenever they begin, so such a consumer may lag or be removed without a loss. Its name
//! continues, after dots, with the settings that servers must share to take turns.

/// Continues with the payment providers, as in `api-reconciler.paypal.stripe`, and in test mode with [`TEST_MODE`].
pub const RECONCILER: &str = "api-reconciler";
pub const TEST_MODE: &str = "test";
/// Continues with the days for which buyers are kept, as in `api-buyer-expiry.365`.
pub const BUYER_EXPIRY: &str = "api-buyer-expiry";

pub fn is_job_consumer(name: &str) -> bool {
    matches!(name.split('.').next(), Some(RECONCILER | BUYER_EXPIRY))
}
