//! Tests of `src/publish`.

mod dead_letters;
mod failover;
mod kafka;
mod nats;
