//! Carries out payments and refunds: the calls to the cluster and the provider that the saga of `api_payments` decides.
//!
//! Owns: the loop that carries steps out (`drive`), requests to pay ([`pay`]), refunds that bookings owe ([`refunds`]),
//! those that a provider refuses or fails to pay ([`refund_refusals`], `failed_refunds`),
//! payments that other servers left unfinished ([`reconcile`]), webhooks from providers ([`provider_webhooks`]),
//! what no webhook told (`daily_comparison`), payments that a restore lost ([`after_restore`]), and money that no booking
//! takes (`unmatched`, [`lost_sales`]).
//! Must not: use this machine's clock for any decision, except for when to check a payment again and whether a customer
//! took too long to authenticate. The invariants of P6 are listed in `api_payments`.

pub mod after_restore;
pub mod challenges;
pub(crate) mod chargeback_shifts;
pub mod combined;
pub(crate) mod daily_comparison;
mod dispute_lookup;
pub(crate) mod disputes;
mod drive;
mod failed_refunds;
mod lost_refunds;
pub mod lost_sales;
pub mod order_outline;
pub(crate) mod ownership;
mod paid;
pub mod pay;
pub mod provider_webhooks;
pub mod quota;
pub mod reconcile;
mod recorded_refunds;
pub mod refund_note;
pub mod refund_refusals;
pub mod refunds;
mod shares;
pub(crate) mod unfinished;
pub(crate) mod unmatched;
mod webhook_triage;
