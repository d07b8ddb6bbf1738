//! Samples for the golden files of payments, refunds, receipts and imported orders.

pub(super) mod adjustments;
pub(super) mod chargeback_shifts;
pub(super) mod combined;
pub(super) mod exchange;
pub(super) mod imports;
pub(super) mod money;
pub(super) mod moves;
pub(super) mod purchases;
pub(super) mod receipts;
pub(super) mod refund_reports;
pub(super) mod renewals;
mod reservations;
pub(super) mod returns;
mod season_records;
pub(super) mod seasons;
