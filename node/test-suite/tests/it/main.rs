#![cfg(test)]
//! Whole nodes in one process, over real sockets and real disks, driven by a bare gRPC client.

mod accounts;
mod audit;
mod cluster;
mod consumers;
mod exchange;
mod failure;
mod feed_lag;
mod feed_spread;
mod holds;
mod integrity;
mod leaders_together;
mod maintenance;
mod members;
mod organisations;
mod shared_reads;
mod staging;
mod threads;
mod transport;
mod unit;
mod user_lists;
mod versions;
mod watch;
