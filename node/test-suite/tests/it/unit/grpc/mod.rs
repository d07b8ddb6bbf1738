//! Tests of `src/grpc`.

mod answer_bytes;
mod command;
mod exchange;
mod feeds;
mod members;
mod presence;
mod raft_thread;
