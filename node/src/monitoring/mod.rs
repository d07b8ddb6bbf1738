//! Reports on the node for Prometheus and for health probes.
//!
//! Owns: the metrics port, and the sampling of gauges from the layers below. Must not: change anything but metrics.

mod api_servers;
mod gauges;
pub mod http;
mod lost_sales;
