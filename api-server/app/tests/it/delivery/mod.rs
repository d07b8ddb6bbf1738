//! Tests of `src/delivery`.

mod email_connections;
mod email_queue;
mod webhook_sender;
