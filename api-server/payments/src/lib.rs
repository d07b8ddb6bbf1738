//! Payment providers, and the saga that charges exactly once, and only for seats that the booking gets (P6).
//!
//! Owns: the interface of providers ([`provider`]), the [`sandbox`], [`stripe`] and [`paypal`], several of them at once
//! ([`routed`]), the id prefix of [`test_mode`], a [`circuit_breaker`], the count and pace of calls ([`traffic`]), the
//! order of a payment's steps ([`saga`], pure), and the amount to ask for in a refund ([`refund_plan`], pure). Must not:
//! see a card number, or call the cluster; `api_app::money::payment` carries the steps out.
//!
//! Invariants:
//! - An intent is confirmed at the provider only after it is attached to its attempt in the log.
//! - Authorised money is captured only after the log has committed the booking's seats.
//! - An attempt with an attached intent is failed only after the provider has finally said that it will never be
//!   charged. If the provider no longer knows the intent, that counts only where [`saga::resume_expired`] says so.
//! - A provider's timeout never ends an attempt: the booking stays in payment and keeps its seats.

mod call_timeout;
pub mod circuit_breaker;
pub mod paypal;
pub mod provider;
pub mod refund_plan;
pub mod routed;
pub mod saga;
pub mod sandbox;
pub mod stripe;
pub mod test_mode;
pub mod token_bucket;
pub mod traffic;
