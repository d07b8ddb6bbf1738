//! Readers of the change feed: audits, archives on disk, Parquet files for analytics, and message brokers.

pub mod analytics;
pub mod archive;
pub(crate) mod as_of;
pub(crate) mod audit;
pub(crate) mod consumers;
pub mod follow;
pub mod publish;
