//! Test doubles for the API server's tests and the fault suite: an HTTP server that behaves like Stripe
//! ([`stripe_double`]), and a server's payments without HTTP ([`simulated_payments`]).
//!
//! Must not: be a dependency of a program that is shipped.

pub mod simulated_payments;
pub mod stripe_double;
