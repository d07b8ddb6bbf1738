//! Refunds, receipts and financial reports.

mod accounting;
mod amounts;
mod books;
mod chargebacks;
mod dry_runs;
mod failed_refunds;
mod manual_refunds;
pub(crate) mod old_records;
mod owed_refunds;
mod receipt_contents;
mod receipts;
pub(crate) mod refunds;
mod refused_refunds;
mod sales;
mod shifts;
mod treasury;
