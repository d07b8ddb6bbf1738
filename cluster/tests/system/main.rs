//! System tests on real processes: backups, disasters, growth, brokers and deployments.
#![cfg(test)]

mod access;
mod analytics;
mod archive;
mod backups;
mod box_office;
mod damage;
mod deployment;
mod desk_ends;
mod diagnosis;
mod full_disk;
mod halted_replicas;
mod maintenance;
mod members;
mod minimum_version;
mod money;
mod node_transport;
mod publish;
mod purchases;
mod relay;
mod schema;
mod season;
mod shared_limits;
mod sizing;
mod slow_node;
#[path = "../support/mod.rs"]
mod support;
mod tables;
mod tls_migration;
mod user_lists;
mod zones;
