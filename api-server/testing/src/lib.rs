//! Code that the API server's tests and the fault suite share: an HTTP server that behaves like Stripe
//! ([`stripe_double`]), a mail server, a webhook endpoint, a server's payments without HTTP ([`simulated_payments`]), the
//! [`order_model`], and the [`transcript`] format of requests.
//!
//! Must not: be a dependency of a program that is shipped.
#![expect(clippy::unwrap_used, reason = "an unexpected answer fails a test by a panic")]

// First, so that the other modules see its macros.
#[macro_use]
pub mod transcript;

pub mod bodies;
pub mod injected_bugs;
pub mod mime;
pub mod order_model;
pub mod pdf;
pub mod simulated_payments;
pub mod smtp_double;
pub mod stripe_double;
pub mod webhook_double;
