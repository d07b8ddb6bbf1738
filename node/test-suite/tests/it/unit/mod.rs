//! Tests of single modules, in the same folders as their source.

mod backup;
mod base;
mod group;
mod grpc;
mod health;
mod membership;
mod monitoring;
mod net;
