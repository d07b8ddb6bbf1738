//! Readers of the change feed: audits, archives on disk, Parquet files for analytics, and message brokers.

pub mod analytics;
pub mod archive;
pub mod as_of;
pub mod audit;
pub mod consumers;
pub mod follow;
pub mod publish;
