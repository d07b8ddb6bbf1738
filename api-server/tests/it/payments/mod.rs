//! Payments and their providers.

mod disputes;
pub(crate) mod foreign;
mod known_holds;
mod late_charges;
mod leases;
mod order_outline;
mod paying;
pub(crate) mod paypal;
mod paypal_disputes;
mod paypal_unknown_orders;
mod paypal_webhooks;
mod provider_calls;
pub(crate) mod provider_webhooks;
mod providers;
mod reconcile;
mod reported_issues;
mod slow_provider;
mod stripe;
pub(crate) mod three_d_secure;
mod unmatched_money;
mod whole_units;
