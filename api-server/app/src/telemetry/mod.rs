//! Metrics, the log of requests, traces and counts of page views.

pub mod metrics;
pub mod request_log;
pub mod traces;
pub mod visits;
